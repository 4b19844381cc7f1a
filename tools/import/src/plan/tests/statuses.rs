//! What a product's status and its stock status do to an existing item.

use super::check;

const NIGHTLY: &str = "--column=stock= --ids-from-handles=missing";
const DRAFT: &str = "draft A, adjust 1";
const STAYS: &str = "note: stays off sale, since the file lacks its status";

#[test]
fn only_a_stated_status_puts_an_item_on_sale() {
    for flags in ["", "--for-sale=file", "--for-sale=all", "--for-sale=keep"] {
        let flags = format!("{NIGHTLY} {flags}");
        let partial = format!("{flags} --partial");
        let table = [(DRAFT, "1,simple,A,6", &*format!("price 6 + {STAYS}")), ("item A", "1,simple,A,5", "")];
        check(&partial, "ID,Type,SKU,Regular price", &table);
        let table = [
            (DRAFT, "1,simple,A,1,5,", "on sale"),
            (DRAFT, "1,simple,A,,5,", STAYS),
            (DRAFT, "1,variable,P,1,, 2,variation,A,1,5,P", "on sale"),
            (DRAFT, "2,variation,A,1,5,id:1 1,variable,,1,,", "on sale"),
            (DRAFT, "1,variable,P,1,, 2,variation,A,,5,P", STAYS),
            (DRAFT, "1,variable,P,,, 2,variation,A,1,5,P", STAYS),
            (DRAFT, "2,variation,A,1,5,P", STAYS),
            (DRAFT, "2,variation,A,1,5,", STAYS),
            (DRAFT, "2,,A,1,5,P", STAYS),
        ];
        check(&flags, "ID,Type,SKU,Published,Regular price,Parent", &table);
        let table = [
            (DRAFT, "a,true,active,A,5", "on sale"),
            (&format!("item B, {DRAFT}"), "a,,,A,5 a,true,active,B,5", "on sale"),
            (DRAFT, "a,,,A,5", STAYS),
            (DRAFT, "a,true,,A,5", STAYS),
            (DRAFT, "a,,active,A,5", STAYS),
        ];
        check(&flags, "Handle,Published,Status,Variant SKU,Variant Price", &table);
        check(&flags, "Handle,Published,Variant SKU,Variant Price", &[(DRAFT, "a,true,A,5", "on sale")]);
        check(&partial, "Handle,Variant SKU,Variant Price", &[(DRAFT, "a,A,5", STAYS)]);
    }
}

#[test]
fn one_cell_takes_an_item_off_sale() {
    let table = [("item A", "a,,draft,A,5", "off sale"), ("item A", "a,false,,A,5", "off sale")];
    check(NIGHTLY, "Handle,Published,Status,Variant SKU,Variant Price", &table);
    check("--partial", "ID,Type,SKU,Regular price", &[("item A", "1,external,A,5", "off sale")]);
}

#[test]
fn a_new_item_without_a_status_is_created_off_sale_and_the_report_names_what_is_missing() {
    let shopify = "Handle,Published,Status,Variant SKU,Variant Price";
    let woocommerce = "ID,Type,SKU,Published,Regular price,Parent";
    let no_cell = r#"its product is missing, or a cell in "Published" is empty; export the whole product"#;
    for flags in ["", "--for-sale=all", "--published-only"] {
        for (header, row, cause) in [
            ("Handle,Variant SKU,Variant Price", "a,A,5", r#"no column "Status" or "Published"; export"#),
            ("ID,Type,SKU,Regular price", "1,simple,A,5", r#"no column "Published"; export"#),
            ("ID,Type,SKU,Published,Regular price", "1,variation,A,1,5", r#"no column "Parent""#),
            ("Status,Variant SKU,Variant Price", ",A,5", r#"no column "Handle""#),
            (shopify, "a,true,,A,5", r#"a cell in "Status" or "Published" is empty"#),
            (woocommerce, "1,simple,A,,5,", no_cell),
            (woocommerce, "2,variation,A,1,5,id:1", no_cell),
        ] {
            let created = format!("create, price 5, off sale, if item v0 + reported: {cause}");
            check(&format!("--partial {flags}"), header, &[("", row, &created)]);
        }
    }
    let created = "create, price 5, if item v0";
    check("", shopify, &[("", "a,true,active,A,5", &format!("{created} + note: has no units"))]);
    check(
        "",
        "Variant SKU,Variant Price,for_sale",
        &[("", "A,5,true", &format!("{created} + note: has no units"))],
    );
    check("", "sku,price", &[("", "A,5", created)]);
    check("--published-only", "sku,price,Status", &[("", "A,5,", created)]);
}

const WOOCOMMERCE: &str = "ID,Type,SKU,Published,In stock?,Stock,Regular price,Parent";
const MARKED: &str = "1,simple,A,1,0,,5,";
const STOCKED: &str = "item A, adjust 9";

#[test]
fn a_product_that_a_person_has_marked_as_out_of_stock_is_reported_while_kassa_sells_it() {
    let reported = r#"reported: "A" is marked as out of stock in the file, but is on sale with 9 available units; count it as 0 in"#;
    let table = [
        (STOCKED, MARKED, reported),
        ("item A, adjust 4, adjust 5 at leeds", MARKED, reported),
        ("draft A, adjust 9", MARKED, &format!("on sale + {reported}")),
        (STOCKED, "1,variable,P,1,0,,, 2,variation,A,1,0,,5,P", reported),
        ("item A, adjust 9, commit 2", MARKED, "reported: count it as 0 plus its held and committed units"),
        // Each of the three ways that the report advises.
        ("item A, adjust 9, commit 2, adjust -7", MARKED, ""),
        (STOCKED, "1,simple,A,-1,0,,5,", "off sale"),
        (STOCKED, "1,simple,A,1,1,,5,", ""),
        // WooCommerce has set the mark from a number of its own, or allows backorders.
        (STOCKED, "1,simple,A,1,0,0,5,", ""),
        (STOCKED, "1,variable,P,1,0,0,, 2,variation,A,1,0,,5,P", ""),
        (STOCKED, "2,variation,A,1,0,parent,5,P", ""),
        (STOCKED, "1,simple,A,1,backorder,,5,", ""),
    ];
    check(NIGHTLY, WOOCOMMERCE, &table);
    check(&format!("{NIGHTLY} --stock-status=false"), WOOCOMMERCE, &[(STOCKED, MARKED, "")]);
    check("", WOOCOMMERCE, &[(STOCKED, MARKED, &format!("reported: has had units + {reported}"))]);
    check("--force-counts", WOOCOMMERCE, &[(STOCKED, MARKED, "set 0 + note: has no units")]);
}

#[test]
fn without_the_column_stock_the_report_of_a_mark_asks_for_that_column() {
    let header = "ID,SKU,Published,In stock?,Regular price";
    let reported = r#"reported: is on sale with 9 available units; export the column "Stock""#;
    let table = [
        (STOCKED, "1,A,1,0,5", reported),
        (STOCKED, "1,A,1,1,5", ""),
        (STOCKED, "1,A,0,0,5", "off sale"),
        ("item A", "1,A,1,0,5", ""),
    ];
    check(NIGHTLY, header, &table);
    check("", header, &table);
    check("--stock-status=false", header, &[(STOCKED, "1,A,1,0,5", "")]);
}

#[test]
fn a_product_that_a_person_has_marked_as_in_stock_is_noted_while_kassa_has_none_to_sell() {
    let noted = r#"note: "A" is marked as in stock in the file, but has no units"#;
    let marked = "1,simple,A,1,1,,5,";
    let table = [
        ("item A", marked, noted),
        ("item A, adjust 2, commit 2", marked, noted),
        ("item A", "1,variable,P,1,1,,, 2,variation,A,1,1,,5,P", noted),
        (STOCKED, marked, ""),
        ("item A", MARKED, ""),
        ("item A", "1,simple,A,0,1,,5,", "off sale"),
        // WooCommerce has set the mark from a number of its own.
        ("item A", "1,simple,A,1,1,4,5,", ""),
        ("item A", "1,variable,P,1,1,4,, 2,variation,A,1,1,,5,P", ""),
    ];
    check(NIGHTLY, WOOCOMMERCE, &table);
    check(&format!("{NIGHTLY} --stock-status=false"), WOOCOMMERCE, &[("item A", marked, "")]);
}
