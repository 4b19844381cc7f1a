//! Which prices and names are written.

use super::{Shop, check};
use crate::row::Kind;
use crate::summary::Summary;
use kassa_client::csv::id_check;

const EUROS: &str = "item A, unpriced, price 5 EUR";

#[test]
fn a_stated_price_replaces_that_in_its_currency_and_keeps_the_others() {
    let table = [
        ("", "A,7.2500,", "create, price 7.25, if item v0"),
        ("", "A,7,EUR A,6,GBP", "create, prices 7 EUR 6 GBP, if item v0"),
        ("item A", "A,5.00,", ""),
        ("item A", "A,7,", "price 7"),
        ("item A", "A,0,", "price 0"),
        ("item A", "A,7,EUR", "prices 7 EUR, if item v1"),
        (EUROS, "A,5,EUR", ""),
        (EUROS, "A,7,EUR", "prices 7 EUR, if item v1"),
        (EUROS, "A,6,GBP", "prices 5 EUR 6 GBP, if item v1"),
        (EUROS, "A,7,EUR A,8,", "price 8, prices 7 EUR, if item v1"),
        ("item A, price 5 EUR, price 4 GBP", "A,7,", "price 7"),
    ];
    check("", "sku,price,currency", &table);
}

#[test]
fn the_advice_on_a_price_without_a_currency_lists_the_item_s_and_chooses_none() {
    let advice = "but the row names no currency; give --currency with the one that the file is for";
    let one = format!("wrong: has its price in EUR, {advice}");
    let both = format!("wrong: has its price in EUR, GBP, {advice}");
    check("", "sku,price", &[(EUROS, "A,7", &one), (&format!("{EUROS}, price 4 GBP"), "A,7", &both)]);
    check("--currency=", "sku,price", &[(EUROS, "A,7", "price 7")]);
    check("--currency=EUR", "sku,price", &[(EUROS, "A,7", "prices 7 EUR, if item v1")]);
}

#[test]
fn a_sale_price_is_taken_only_while_its_sale_runs() {
    let header = "SKU,Regular price,Sale price,Date sale price starts,Date sale price ends";
    let table = [
        ("item A", "A,9,7,,", "price 7"),
        ("item A", "A,9,7,2001-01-01,2999-01-01", "price 7"),
        ("item A", "A,9,7,,2001-01-01", "price 9"),
        ("item A", "A,9,7,2999-01-01,", "price 9"),
        ("item A", "A,9,12,,", "price 9"),
    ];
    check("--sale-prices --partial", header, &table);
    check("--sale-prices=false --partial", header, &[("item A", "A,9,7,,", "price 9")]);
}

#[test]
fn an_edit_of_an_export_replaces_only_the_exported_price() {
    let header = "sku,currency,price,id_check,exported_price";
    let row = |price: &str, exported: &str| format!("A,EUR,{price},{},{exported}", id_check("A"));
    let table = [
        (EUROS, &*row("7", "5"), "prices 7 EUR, if item v1"),
        (EUROS, &row("7", "6"), "reported: keeps a price that was changed after the export"),
        (EUROS, &row("6", "6"), "note: has another price in the shop"),
        ("item A, price 1.005 EUR", &row("1.01", "1.005"), "reported: may only have rounded"),
    ];
    check("", header, &table);
    check("--overwrite", header, &[(EUROS, &row("6", "6"), "prices 6 EUR, if item v1")]);
}

#[test]
fn a_name_replaces_another_only_with_the_flag_which_the_note_spells_out() {
    let note = r#"note: --column name="NAME" replaces all names with the file's, and makes a row with an unusable name wrong"#;
    let header = "sku,price,NAME";
    check("", header, &[("item A", "A,5,Mug", "name Mug"), ("item A, named Cup", "A,5,Mug", note)]);
    check("--column=name=NAME", header, &[("item A, named Cup", "A,5,Mug", "name Mug")]);
}

fn changes(events: &str, file: &str) -> Vec<String> {
    let mut summary = Summary::default();
    Shop::after(events)
        .plan("", file)
        .changes
        .into_iter()
        .for_each(|change| summary.add(change.into_outcome()));
    summary.changes(Kind::Items).collect()
}

#[test]
fn each_changed_price_is_named_with_the_old_one() {
    let shop = "item A, price 120 EUR, price 4 GBP, item B, item C";
    let file = "sku,price,currency\nA,0,EUR\nA,4,GBP\nA,3,USD\nB,6,\nC,5,\nD,1,\n";
    let expected = [
        r#"created: "D""#,
        r#"price of "A" in EUR: from 120 to 0"#,
        r#"price of "A" in USD: from none to 3"#,
        r#"price of "B": from 5 to 6"#,
    ];
    assert_eq!(changes(shop, file), expected);
}

#[test]
fn the_first_50_new_items_are_named() {
    for (count, end) in [(50, r#""S49", "S50""#), (53, r#""S49", "S50", and 3 more"#)] {
        let rows = String::from_iter((1..=count).map(|number| format!("S{number},1\n")));
        let lines = changes("", &format!("sku,price\n{rows}"));
        assert!(lines[0].starts_with(r#"created: "S1", "S2", "#) && lines[0].ends_with(end), "{lines:?}");
    }
}
