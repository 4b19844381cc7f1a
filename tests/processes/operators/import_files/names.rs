//! Files with the names of items.

use super::{dry_run, read_with};

const FLAG: &str = "--column name=Title";

#[test]
fn a_name_is_one_line_without_padding() {
    let file = "sku,price,title\nA,1,\" Cafe\u{301}\r\n  cup\u{a0}\"\nB,2,\n";
    assert_eq!(read_with(FLAG, file), "A|1| called Café cup\nB|2|\n");
    let printed = dry_run(FLAG, file);
    assert!(printed.contains("1 row without a name"), "{printed}");
    assert!(printed.starts_with(r#"{"sku":"A","price":"1","stock":null,"name":"Café cup"}"#));
}

#[test]
fn a_variant_of_shopify_gets_its_product_s_title_and_its_own_options() {
    let file = "Handle,Title,Option1 Value,Option2 Value,Variant SKU,Variant Price\n\
                mug,Mug,Blue,XL,A,1\npot,Pot,Default Title,,B,2\nmug,,Red,S,C,3\nmug,,,,,\ncup,,Red,,D,4\n";
    assert_eq!(
        read_with(FLAG, file),
        "A|1| called Mug - Blue / XL\nB|2| called Pot\nC|3| called Mug - Red / S\nD|4|\n"
    );
}

#[test]
fn a_fault_names_its_cause() {
    let too_long = format!("sku,price,title\nA,1,{}\n", "é".repeat(129));
    let cases: [(&[u8], &str); 6] = [
        (b"sku,price,title\nA,1,\x1b[32mMug\n", "control character"),
        (too_long.as_bytes(), "has 258 bytes; shorten it to 256"),
        (b"sku,price,title\nA,1,\xea\xf0\xf3\xe6\xea\xe0\n", "--encoding"),
        (b"sku,price,name\nA,1,Mug\n", "no column \"Title\""),
        (b"sku,unit price,title\nA,1,Mug\n", "--column price=NAME"),
        (b"sku,price,currency,title\nA,1,EUR,Mug\nA,1,GBP,Cup\n", "another name in row 2"),
    ];
    for (file, cause) in cases {
        let said = read_with(FLAG, file);
        assert!(said.contains(cause), "{said}");
    }
}
