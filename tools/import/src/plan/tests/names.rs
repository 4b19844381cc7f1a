//! What comes of another name in an export of products.

use super::check;

const SHOPIFY: &str = "Handle,Title,Status,Variant SKU,Variant Price";
const NIGHTLY: &str = "--column=stock=";
const CUP: &str = "a,Cup,active,A,5";
const OTHER_NAME: &str = r#"reported: "A" is named "Mug" in kassa, but "Cup" in the file"#;

#[test]
fn an_item_with_another_name_is_reported_and_gets_the_rest_of_its_row() {
    let units = "reported: and has 4 available units plus 2 held and 3 committed units";
    let table = [
        ("item A, named Mug", CUP, OTHER_NAME),
        ("item A, named Mug, adjust 9, hold 2, commit 3", CUP, units),
        ("item A, named Mug", "a,Cup,draft,A,6", &format!("price 6, off sale + {OTHER_NAME}")),
    ];
    check(NIGHTLY, SHOPIFY, &table);
    check(NIGHTLY, "SKU,Name,Published,Regular price", &[("item A, named Mug", "A,Cup,1,5", OTHER_NAME)]);
    check("--partial", "Title,Variant SKU,Variant Price", &[("item A, named Mug", "Cup,A,5", OTHER_NAME)]);
}

#[test]
fn long_names_are_printed_whole() {
    let start = "x".repeat(200);
    let names = format!(r#"reported: is named "{start}S" in kassa, but "{start}M" in the file"#);
    check(
        NIGHTLY,
        SHOPIFY,
        &[(&format!("item A, named {start}S"), &format!("a,{start}M,active,A,5"), &names)],
    );
}

#[test]
fn an_item_takes_the_name_if_it_has_none_or_is_a_draft_without_units() {
    let draft = "a,Cup,draft,A,5";
    let table = [
        ("item A, adjust 9", CUP, "name Cup"),
        ("draft A, named Mug", draft, "name Cup"),
        ("draft A, named Mug", CUP, "name Cup, on sale + note: has no units"),
        ("draft A, named Mug, adjust 1 at berlin", draft, OTHER_NAME),
        ("item A, named Mug, recall", draft, OTHER_NAME),
        ("draft A, named Mug, trim", draft, OTHER_NAME),
    ];
    check(NIGHTLY, SHOPIFY, &table);
}

#[test]
fn case_spacing_typography_and_names_that_cannot_be_used_are_not_reported() {
    let item = "item A, named Café 100g, adjust 9";
    let too_long = format!("a,{},active,A,5", "x".repeat(257));
    let rows = ["a,CAFÉ_100G,active,A,5", "a,Cafe\u{301}__100_g,active,A,5", "a,,active,A,5", &too_long];
    check(NIGHTLY, SHOPIFY, &rows.map(|row| (item, row, "")));
    check(NIGHTLY, SHOPIFY, &[("item A, named Ann's \"Mug\" - S", "a,Ann’s_“Mug”_–_S,active,A,5", "")]);
    check(NIGHTLY, SHOPIFY, &[(item, "a,Café_10g,active,A,5", "reported: is named")]);
}

#[test]
fn the_flag_renames_and_reports_the_items_with_units() {
    let renamed = r#"name Cup + reported: "A" is renamed from "Mug" to "Cup", and has 0 available units plus 1 committed"#;
    let table = [
        ("item A, named Mug, adjust 1, commit 1", CUP, renamed),
        ("item A, named Mug", CUP, "name Cup"),
        ("item A, named CUP, adjust 1", CUP, "name Cup"),
        ("item A, adjust 1", CUP, "name Cup"),
    ];
    check(&format!("{NIGHTLY} --column=name=Title"), SHOPIFY, &table);
}

#[test]
fn the_check_can_be_turned_off_and_other_files_get_only_a_note() {
    let table =
        [("item A, named Mug", CUP, ""), ("", "a,Cup,draft,A,5", "create, price 5, off sale, if item v0")];
    check(&format!("{NIGHTLY} --column=name="), SHOPIFY, &table);
    check("", "sku,price,name", &[("item A, named Mug", "A,5,Cup", "note: keeps its other name")]);
}
