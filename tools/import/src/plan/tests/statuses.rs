//! What a product's status and its stock status do to an existing item.

use super::check;

const NIGHTLY: &str = "--column=stock= --ids-from-handles=missing";
const DRAFT: &str = "draft A, adjust 1";
const STAYS: &str = "note: stays off sale, since the file lacks its status";

#[test]
fn only_a_stated_status_puts_an_item_on_sale() {
    for flags in ["", "--for-sale=file", "--for-sale=all", "--for-sale=keep"] {
        let flags = format!("{NIGHTLY} {flags}");
        let table = [(DRAFT, "1,simple,A,6", &*format!("price 6 + {STAYS}")), ("item A", "1,simple,A,5", "")];
        check(&flags, "ID,Type,SKU,Regular price", &table);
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
        check(&flags, "Handle,Variant SKU,Variant Price", &[(DRAFT, "a,A,5", "")]);
    }
}

#[test]
fn one_cell_takes_an_item_off_sale_and_a_new_item_needs_no_status() {
    let created = "create, price 5, if item v0 + note: has no units";
    let table = [
        ("item A", "a,,draft,A,5", "off sale"),
        ("item A", "a,false,,A,5", "off sale"),
        ("", "a,,,A,5", created),
    ];
    check(NIGHTLY, "Handle,Published,Status,Variant SKU,Variant Price", &table);
    let table = [("item A", "1,external,A,5", "off sale"), ("", "1,variation,A,5", created)];
    check(NIGHTLY, "ID,Type,SKU,Regular price", &table);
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
    check(NIGHTLY, "ID,SKU,In stock?,Regular price", &[(STOCKED, "1,A,0,5", "")]);
    check("", WOOCOMMERCE, &[(STOCKED, MARKED, &format!("reported: has had units + {reported}"))]);
    check("--force-counts", WOOCOMMERCE, &[(STOCKED, MARKED, "set 0 + note: has no units")]);
}
