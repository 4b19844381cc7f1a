//! Numbers that may not mean what they say.

use super::{dry_run, read_with, refuses, shown};

#[test]
fn a_plus_sign_is_wrong_in_a_count_or_a_price() {
    refuses("", "sku,stock\nA,+5\n", "write the new total");
    refuses("", "sku,price\nA,+5\n", "write the new total");
    refuses("--currency EUR", "sku,price\nA,€+5\n", "write the new total");
    assert_eq!(shown("sku,price,stock\nA,5E+1,5\n"), "A|50|5\n");
    assert_eq!(shown("customer,balance\nann,+5\n"), "ann|5|\n");
}

#[test]
fn a_barcode_is_no_count() {
    for barcode in ["036000291452", "4006381333931", "14006381333938"] {
        refuses("", format!("sku,stock\nA,{barcode}\n"), "is a barcode");
    }
    for count in ["99999999", "96385074", "4006381333932", "9999999999999"] {
        assert_eq!(shown(format!("sku,stock\nA,{count}\n")), format!("A||{count}\n"));
    }
}

#[test]
fn three_decimals_in_an_export_need_evidence() {
    let file = |other: &str| format!("SKU;Published;Regular price\nA;1;1.200\nB;1;{other}\n");
    for flags in ["", "--currency EUR", "--currency JPY"] {
        refuses(flags, file("950"), "may mean 1.2 or 1200");
    }
    assert_eq!(shown(file("9.50")), "A|1.2|\nB|9.5|\n");
    assert_eq!(read_with("--currency KWD", file("950")), "A|1.2| in KWD\nB|950| in KWD\n");
    assert_eq!(read_with("--decimal comma", file("950")), "A|1200|\nB|950|\n");
}

#[test]
fn an_unedited_cell_of_an_export_is_always_read() {
    let file = |price: &str, count: &str| {
        format!(
            "sku,price,on_hand,version,id_check,exported_price,exported_on_hand\n\
             0042,{price},{count},2,xf3d4897c,1.234,4006381333931\n"
        )
    };
    for flags in ["", "--decimal comma"] {
        assert_eq!(read_with(flags, file("1.234", "4006381333931")), "0042|1.234|4006381333931\n");
    }
    refuses("", file("1.200", "4006381333931"), "may mean 1.2 or 1200");
    refuses("", file("1.234", "036000291452"), "is a barcode");
}

#[test]
fn a_price_below_the_smallest_coin_gets_a_note() {
    let said = dry_run("--currency EUR", "sku,price\nA,2.9555\nB,2.95\n");
    assert!(said.contains("row 2, column \"price\": the price is no multiple of 0.01"), "{said}");
    assert!(said.ends_with("exit 0\n"), "{said}");
}
