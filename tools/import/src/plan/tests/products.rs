//! What becomes of the products of Shopify and WooCommerce.

use super::check;

const WOOCOMMERCE: &str = "ID,Type,SKU,Name,Published,In stock?,Stock,Regular price";
const SHOPIFY: &str =
    "Handle,Status,Variant SKU,Variant Inventory Tracker,Variant Inventory Qty,Variant Price";
/// The guards against earlier ids must hold with `--partial` too.
const NIGHTLY: &str = "--column=stock= --ids-from-handles=missing --partial";
const CREATED: &str = "create, price 5, if item v0";
const CREATED_OFF_SALE: &str = "create, price 5, off sale, if item v0";

#[test]
fn a_product_without_a_price_or_a_parent_takes_its_item_off_sale() {
    let unpriced = "1,simple,A,,1,1,5,";
    let parent = "1,variable,A,,1,1,,";
    let table = [
        ("item A", unpriced, "off sale"),
        ("item A", parent, "off sale"),
        ("item A", "1,grouped,A,,1,1,,5", "off sale"),
        ("item id:1", "1,variable,,,1,1,,", "off sale"),
        ("item A, recall", unpriced, ""),
        ("", unpriced, ""),
        ("", parent, ""),
        ("item A", &format!("{parent} 2,variation,A,,1,1,5,5"), ""),
        ("item A", &format!("2,simple,A,,1,1,5,5 {unpriced}"), ""),
        ("item A", &format!("{parent} 2,variation,A,,1,1,5,"), "off sale"),
        ("item A, recall", "1,simple,A,,1,1,5,5", "reported: stays off sale"),
    ];
    check(NIGHTLY, WOOCOMMERCE, &table);
    check("--for-sale=all", WOOCOMMERCE, &[("item A", unpriced, ""), ("item A", parent, "")]);
    check("--column=price=Trade --partial", "SKU,Regular price,Trade", &[("item A", "A,5,", "")]);
    check(
        "--column=price= --column=name=Name --partial",
        "SKU,Regular price,Name",
        &[("item A, adjust 1", "A,,Mug", "name Mug")],
    );
}

#[test]
fn the_units_of_an_item_whose_product_becomes_a_parent_are_reported_once() {
    let reported = r#"off sale + reported: "A" is taken off sale with 9 available units, since its product has become a parent"#;
    let parent = "1,variable,A,,1,1,,";
    let table = [
        ("item A, adjust 9", parent, reported),
        (
            "item A, adjust 9, commit 9",
            parent,
            "off sale + reported: 0 available units plus 9 committed units",
        ),
        (
            "item A, adjust 9, hold 2",
            parent,
            "off sale + reported: ship or cancel the old item's open orders first",
        ),
        ("item A", parent, "off sale"),
        ("item A, adjust 9, recall", parent, ""),
        ("item A, adjust 9", "1,simple,A,,1,1,,", "off sale"),
    ];
    check(NIGHTLY, WOOCOMMERCE, &table);
    check(&format!("{NIGHTLY} --for-sale=all"), WOOCOMMERCE, &[("item A, adjust 9", parent, "")]);
    let table = [
        ("item B, item A, adjust 9", "1,A,1,, 2,B,1,5,A", reported),
        ("item A, adjust 9", "1,A,1,,", "off sale"),
    ];
    check(NIGHTLY, "ID,SKU,Published,Regular price,Parent", &table);
}

#[test]
fn an_id_whose_products_are_all_unpublished_takes_its_item_off_sale_and_creates_none() {
    let drafts = "a,archived,A,shopify,3,6 copy,draft,A,shopify,0,7";
    let table = [("item A", drafts, "off sale"), ("item A, recall", drafts, ""), ("", drafts, "")];
    for flags in ["", NIGHTLY, "--published-only"] {
        check(flags, SHOPIFY, &table);
    }
    // The rows of one draft at several locations are no repeats.
    let header = "Handle,Status,Variant SKU,Variant Price,Variant Inventory Qty,Location";
    let counted = format!("{CREATED_OFF_SALE} + set 1 at x if v0 + set 2 at y if v0");
    check("", header, &[("", "a,draft,A,5,1,x a,draft,A,5,2,y", &counted)]);
}

#[test]
fn a_skipped_product_is_reported_while_it_sells_under_an_earlier_id() {
    let reported = "reported: off sale in the office";
    let table = [
        ("item id:1", "1,variable,A,,1,1,,", reported),
        ("item id:1", "1,simple,A,,1,1,5,", reported),
        ("item 1, named Mug", "1,variable,,Mug,1,1,,", reported),
        ("item 1, named Lamp", "1,variable,,Mug,1,1,,", ""),
        ("item id:1, recall", "1,variable,A,,1,1,,", ""),
    ];
    check(NIGHTLY, WOOCOMMERCE, &table);
    check(
        &format!("{NIGHTLY} --published-only"),
        SHOPIFY,
        &[("item pan", "pan,archived,P-1,,0,5", reported)],
    );
}

#[test]
fn an_old_id_blocks_a_new_one_only_if_it_was_on_sale() {
    let row = "vase,draft,V-100,shopify,0,5";
    let blocked = r#"wrong: may have been imported as "vase""#;
    let table = [
        ("draft vase", row, CREATED_OFF_SALE),
        (
            "draft vase, adjust 2, adjust 4 at leeds",
            row,
            &format!(
                r#"{CREATED_OFF_SALE} + reported: "V-100" replaces "vase", which was never on sale. "vase" still has 6 units"#
            ),
        ),
        ("item vase", row, blocked),
        ("item vase, recall", row, blocked),
        ("draft vase, publish, recall", row, blocked),
        ("draft vase, trim", row, blocked),
        ("draft vase", "vase,draft,VASE,shopify,0,5", CREATED_OFF_SALE),
        ("item vase", "vase,draft,VASE,shopify,0,5", blocked),
        (
            "draft v-100, adjust 1",
            row,
            &format!(r#"{CREATED_OFF_SALE} + reported: "v-100" still has 1 unit"#),
        ),
        ("item v-100, recall", row, r#"wrong: but "v-100" does"#),
    ];
    check(NIGHTLY, SHOPIFY, &table);
}

#[test]
fn woocommerce_s_bare_id_is_another_id_of_a_product_with_its_name() {
    let blocked = "wrong: keep --column sku=ID";
    let created = "create, price 5, name Mug, if item v0 + note: has no units";
    let table = [
        ("item 13", "13,simple,,Mug,1,1,5,5", blocked),
        ("item 13, named Mug", "13,simple,MUG,Mug,1,1,5,5", blocked),
        ("item 13, named Cup &amp; mug", "13,simple,,Cup_&amp;_mug,1,1,5,5", blocked),
        ("item 13, named Cup & mug", "13,simple,,Cup_&amp;_mug,1,1,5,5", blocked),
        ("item 13, named Lamp", "13,simple,MUG,Mug,1,1,5,5", created),
        ("item 13", "13,simple,MUG,Mug,1,1,5,5 14,simple,13,Lamp,1,1,5,5", &format!("{created} + name Lamp")),
        ("draft 13", "13,simple,MUG,Mug,1,1,5,5", created),
    ];
    check(NIGHTLY, WOOCOMMERCE, &table);
    check("--column=stock= --partial", WOOCOMMERCE, &[("item 13", "13,simple,MUG,Mug,1,1,5,5", blocked)]);
    check(
        &format!("{NIGHTLY} --column=sku=ID"),
        WOOCOMMERCE,
        &[("item 13", "13,simple,,Mug,1,1,5,5", blocked)],
    );
    check(
        "--column=stock= --column=sku=ID",
        WOOCOMMERCE,
        &[("item 13", "13,simple,,Mug,1,1,5,5", "name Mug")],
    );
}

#[test]
fn another_letter_case_is_wrong_in_a_shop_s_export_even_without_counts() {
    let table = [
        ("item MUG", "mug,active,Mug,shopify,0,5", r#"wrong: but "MUG" does"#),
        ("item MUG, item VASE, draft vase", "mug,active,Mug,shopify,0,5", r#"wrong: but "MUG" does"#),
        (
            "item MUG, item 1a, item 1A",
            "mug,draft,Mug,shopify,0,5",
            &format!("{CREATED_OFF_SALE} + note: taken as a new id"),
        ),
    ];
    check(NIGHTLY, SHOPIFY, &table);
    check("", "sku,price", &[("item MUG", "Mug,5", &format!("{CREATED} + note: taken as a new id"))]);
}

#[test]
fn a_run_without_counts_notes_no_units_only_for_what_it_creates_or_puts_on_sale() {
    let row = "a,active,A,shopify,9,5";
    let table = [
        ("", row, &*format!("{CREATED} + note: has no units; enter its delivery")),
        ("draft A", row, "on sale + note: has no units; enter its delivery"),
        ("draft A, adjust 1", row, "on sale"),
        ("item A", row, ""),
        ("", "a,draft,A,shopify,9,5", CREATED_OFF_SALE),
    ];
    check(NIGHTLY, SHOPIFY, &table);
}

#[test]
fn the_advice_on_a_delivery_names_what_must_come_before_it() {
    let header = "Status,Variant SKU,Variant Price";
    let row = "active,A,5";
    let inventory_first = format!("{CREATED} + note: Shopify's inventory, import that file first");
    check("--partial", header, &[("item postage", row, &inventory_first)]);
    let table = [
        ("item B, adjust 1", row, &*format!("{CREATED} + note: has no units; enter its delivery")),
        ("item B, adjust 1 at berlin", row, &format!("{CREATED} + note: has no units; add its locations")),
    ];
    check("--column=stock= --partial", header, &table);
}

#[test]
fn a_large_count_is_advised_only_where_the_row_says_that_the_product_is_untracked() {
    let untracked = &*format!("{CREATED} + note: give it a large count");
    let tracked = &*format!("{CREATED} + note: enter its delivery");
    let marked = &*format!("{CREATED} + note: a large count only if its supply is unlimited");
    for flags in ["", NIGHTLY] {
        check(flags, SHOPIFY, &[("", "a,active,A,,0,5", untracked)]);
        let table = [
            ("", "1,simple,A,1,1,,5,", marked),
            ("", "1,simple,A,1,backorder,,5,", untracked),
            ("", "1,variable,P,1,1,3,, 2,variation,A,1,1,parent,5,P", tracked),
            ("", "1,variable,P,1,1,3,, 2,variation,A,1,1,,5,P", tracked),
        ];
        check(flags, "ID,Type,SKU,Published,In stock?,Stock,Regular price,Parent", &table);
        check(flags, "Handle,Status,Variant SKU,Variant Price", &[("", "a,active,A,5", tracked)]);
    }
    check(NIGHTLY, WOOCOMMERCE, &[("", "1,simple,A,,1,0,,5", tracked)]);
}

#[test]
fn ignoring_the_stock_turns_off_every_count() {
    let flags = "--stock-status --location=berlin --column=stock=";
    check(flags, "sku,price,stock,In stock?", &[("item A, adjust 3", "A,5,9,0", "")]);
    check(flags, WOOCOMMERCE, &[("item A, adjust 3", "1,simple,A,,1,0,9,5", "")]);
    check(
        "--column=stock=",
        "sku,price,location,stock",
        &[("item A", "A,5,berlin,3 A,5,leeds,4 A,,york,1", "")],
    );
}
