//! Files with the names of items.

use super::{dry_run, read_as, refuses};

const FLAG: &str = "--column name=Title";

fn names(flags: &str, file: impl AsRef<[u8]>) -> String {
    read_as(flags, file, |row| format!("{}|{}", row.id, row.name.as_ref().map_or("", |it| &it.value)))
}

#[test]
fn a_name_is_one_line_without_padding() {
    let file = "sku,price,title\nA,1,\" Cafe\u{301}\r\n  cup\u{a0}\"\nB,2,\n";
    assert_eq!(names(FLAG, file), "A|Café cup\nB|\n");
    assert_eq!(names("", file.replace("title", "Name")), "A|Café cup\nB|\n");
    assert!(dry_run(FLAG, file).starts_with(r#"{"sku":"A","price":"1","stock":null,"name":"Café cup"}"#));
}

#[test]
fn a_variant_of_shopify_gets_its_product_s_title_and_its_own_options() {
    let file = "Handle,Title,Option1 Value,Option2 Value,Variant SKU,Variant Price\n\
                mug,Mug,Blue,XL,A,1\npot,Pot,Default Title,,B,2\nmug,,Red,S,C,3\nmug,,,,,\ncup,,Red,,D,4\n";
    for flags in ["", FLAG] {
        assert_eq!(
            names(&format!("--partial {flags}"), file),
            "A|Mug - Blue / XL\nB|Pot\nC|Mug - Red / S\nD|\n"
        );
    }
}

#[test]
fn a_bad_name_makes_its_row_wrong_only_if_the_flag_asks_for_it() {
    let too_long = format!("A,1,EUR,{}\n", "é".repeat(129));
    let cases: [(&[u8], &str); 4] = [
        (b"A,1,EUR,\x1b[32mMug\n", "control character"),
        (too_long.as_bytes(), "more than 256 bytes"),
        (b"A,1,EUR,\xea\xf0\xf3\xe6\xea\xe0\n", "--encoding"),
        (b"A,1,EUR,Mug\nA,1,GBP,Cup\n", "another name"),
    ];
    for (rows, cause) in cases {
        let file = [b"sku,price,currency,name\n", rows].concat();
        refuses("--column name=name", &file, cause);
        assert!(names("", &file).starts_with("A|\n"), "{cause}");
    }
    let said = dry_run("", &format!("sku,price,currency,name\n{too_long}"));
    assert!(
        said.contains("is left out, since it has more than 256 bytes") && said.ends_with("exit 0\n"),
        "{said}"
    );
}

#[test]
fn a_file_may_have_only_names_unless_its_prices_may_be_overlooked() {
    assert_eq!(names("", "sku,name\nA,Mug\n"), "A|Mug\n");
    assert_eq!(names(FLAG, "sku,title,colour\nA,Mug,red\n"), "A|Mug\n");
    refuses("", "sku,name,colour\nA,Mug,red\n", "give --column name=\"name\" to import no prices");
    refuses(FLAG, "sku,price,name\nA,1,Mug\n", "no column \"Title\"");
}

#[test]
fn a_variation_of_woocommerce_gets_its_attributes_and_no_html() {
    let file = "ID,Type,SKU,Name,Regular price,Parent,Attribute 1 name,Attribute 1 value(s),Attribute 2 value(s)\n\
                2,variation,A,Salt &amp; Pepper,2,id:1,Size,\"1\\,5 l\",Red &amp; blue\n\
                1,variable,,Salt &amp; Pepper,,,Size,\"S, M\",\n\
                3,variation,B,Salt &amp; Pepper - M,2,id:1,Size,M,\n\
                4,simple,R&amp;D,Tom&#8217;s R&D &amp;amp; co,2,,Size,M,\n";
    let expected = "A|Salt & Pepper - 1,5 l, Red & blue\nB|Salt & Pepper - M\nR&amp;D|Tom’s R&D &amp; co\n";
    assert_eq!(names("--partial", file), expected);
    assert_eq!(names("", "sku,name\nA,R&amp;D\n"), "A|R&amp;D\n");
}
