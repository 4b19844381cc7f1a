//! Tax by rate: the fields of purchases and refunds. `core/shop/tests/orders` tests the arithmetic.

use super::v1::{coat, entries, has, is_refused, new_order, post, put, with};
use serde_json::{Value, json};

fn fee(price: &str, rate: &str) -> Value {
    json!({"sku": "fee", "quantity": 1, "stock": false, "unit_price": price, "tax_rate": rate})
}

fn basket(lines: impl IntoIterator<Item = Value>, fields: Value) -> Value {
    with(json!({"lines": Value::from_iter(lines), "payment": "external", "currency": "EUR"}), fields)
}

fn part(rate: &str, amount: &str, tax: &str) -> Value {
    json!({"rate": rate, "amount": amount, "tax": tax})
}

/// A paid order of 119 at 19 % and 107 at 7 %.
fn mixed_order() -> String {
    let order = new_order();
    let fields = json!({"tax_included": true, "tax_region": "DE"});
    has(put(&order, basket([fee("107", "7"), fee("119", "19")], fields)), json!({"total": "226"}));
    order
}

fn refund(order: &str, id: &str, body: Value) -> Value {
    put(&format!("{order}/refunds/{id}"), with(body, json!({"reason": ""})))
}

#[test]
fn tax_is_computed_once_for_each_rate_and_after_the_discount() {
    let ten = |rate, total| basket(vec![fee("3.60", rate); 10], json!({"expected_total": total}));
    let order = new_order();
    has(put(&order, ten("5.5", "36")), json!({"code": "total_mismatch"}));
    for rate in ["5.5", "5.50"] {
        let taxes = [part("5.5", "37.98", "1.98")];
        has(
            put(&order, ten(rate, "37.98")),
            json!({"version": 1, "tax": "1.98", "taxes": taxes, "tax_region": null}),
        );
    }
    has(put(&order, ten("5.6", "37.98")), json!({"code": "id_reused"}));

    let fields = json!({"tax_included": true, "discount": "2.26", "tax_region": "DE"});
    let taxes = [part("19", "10.71", "1.71"), part("7", "9.63", "0.63")];
    let lines = json!([{"tax_rate": "7", "tax": "0.63"}, {"tax_rate": "19", "tax": "1.71"}]);
    has(
        put(&new_order(), basket([fee("10.70", "7"), fee("11.90", "19.0")], fields)),
        json!({"total": "20.34", "taxes": taxes, "lines": lines, "tax_region": "DE"}),
    );
}

#[test]
fn the_price_of_an_item_is_taxed_also_in_a_bulk_request() {
    let line = json!({"sku": coat(2), "quantity": 2, "tax_rate": "20"});
    let row = basket([line], json!({"customer": new_order(), "id": "1"}));
    has(post("orders", json!({"orders": [row]})), json!({"done": [{"taxes": [part("20", "240", "40")]}]}));
}

#[test]
fn a_shop_may_round_in_its_own_way() {
    let buy = |rate, tax| put(&new_order(), basket([with(fee("100", rate), json!({"tax": tax}))], json!({})));
    has(buy("19", "19.02"), json!({"total": "119.02", "taxes": [part("19", "119.02", "19.02")]}));
    has(buy("0", "0"), json!({"taxes": [part("0", "100", "0")]}));
    for (rate, tax, right) in [("19", "19.03", "is 19 "), ("19", "0", "is 19 "), ("0", "0.01", "is 0 ")] {
        is_refused(buy(rate, tax), "bad_amount", Some("/lines/0/tax"), right);
    }
}

#[test]
fn faulty_rates_and_regions_are_named() {
    let rates = |count: u32| (0..count).map(|rate| fee("1", &rate.to_string())).chain([fee("1", "1.0")]);
    let one = |fields| basket([fee("1", "19")], fields);
    let second = |fields| basket([fee("1", "19"), with(fee("1", "19"), fields)], json!({}));
    let unrated = [with(fee("1", "0"), json!({"tax_rate": null}))];
    for (body, pointer, words) in [
        (second(json!({"tax_rate": 19})), "/lines/1/tax_rate", "in quotes"),
        (second(json!({"tax_rate": "19 %"})), "/lines/1/tax_rate", "is no rate"),
        (second(json!({"tax_rate": "100.0001"})), "/lines/1/tax_rate", "is no rate"),
        (second(json!({"tax_rate": "0.00001"})), "/lines/1/tax_rate", "four decimals"),
        (second(json!({"tax_rate": null})), "/lines/1/tax_rate", "on each line"),
        (second(json!({"tax": "0"})), "/lines/0/tax", "on all lines, or on none"),
        (one(json!({"currency": null})), "/lines/0/tax_rate", "needs a currency"),
        (basket(rates(17), json!({})), "/lines/16/tax_rate", "up to 16"),
        (one(json!({"tax_region": "x".repeat(33)})), "/tax_region", "33 bytes"),
        (one(json!({"tax_region": ""})), "/tax_region", "0 bytes"),
        (one(json!({"tax_region": "F\nR"})), "/tax_region", "control character"),
        (one(json!({"tax_region": "DE "})), "/tax_region", "white space at an end"),
        (one(json!({"tax_region": "\u{a0}DE"})), "/tax_region", "white space at an end"),
        (one(json!({"tax_region": "DE\u{a0}Nord"})), "/tax_region", "U+00A0"),
        (one(json!({"tax_region": "DE\u{200b}"})), "/tax_region", "U+200B"),
        (basket(unrated, json!({"tax_region": "FR"})), "/tax_region", "needs rates"),
    ] {
        is_refused(put(&new_order(), body), "bad_body", Some(pointer), words);
    }
    for body in [
        basket(rates(16), json!({"tax_region": "é".repeat(16)})),
        one(json!({"tax_region": "DE Nord"})),
        one(json!({"tax_region": "दिल्ली"})),
        basket([fee("1", "100"), fee("1", "0.0001")], json!({})),
    ] {
        has(put(&new_order(), body), json!({"state": "paid"}));
    }
}

#[test]
fn taxes_count_as_an_amount_and_a_void_shows_them() {
    let (order, taxes) = (mixed_order(), [part("7", "10.7", "0.7")]);
    let customer = order.trim_end_matches("/orders/1");
    let chargeback = json!({"settled": true, "taxes": [{"rate": "7", "amount": "10.70"}]});
    for body in [chargeback.clone(), with(chargeback, json!({"amount": "10.7"}))] {
        let settled = json!({"settled_amount": "10.7", "tax": "0.7", "taxes": taxes});
        has(refund(&order, "a", body), json!({"version": 2, "refunds": [settled]}));
    }
    let unit = json!({"lines": [{"line": 1, "quantity": 1}]});
    has(refund(&order, "b", unit.clone()), json!({"code": "amount_needed"}));
    let whole_unit = [part("19", "119", "19")];
    has(refund(&order, "b", with(unit, json!({"taxes": whole_unit}))), json!({"refunded": "129.7"}));
    has(
        post(&format!("{order}/refunds/a/void"), json!({"reason": "won"})),
        json!({"refunds": [{"taxes": [], "voided": {"taxes": taxes}}, {"taxes": whole_unit}]}),
    );
    let entry = |kind, taxes: &[Value]| json!({"kind": kind, "taxes": taxes, "tax_region": "DE"});
    let expected = [
        entry("order.refund_voided", &taxes),
        entry("order.refunded", &whole_unit),
        entry("order.refund_settled", &taxes),
        entry("order.paid", &[part("19", "119", "19"), part("7", "107", "7")]),
    ];
    has(entries(customer, 4), json!(expected));
}

#[test]
fn a_gift_card_is_outside_tax_and_the_advice_on_its_discount_works() {
    let (order, goods, card) = (new_order(), fee("100", "0"), fee("500", "none"));
    let too_much = basket([card.clone(), goods.clone()], json!({"discount": "110"}));
    is_refused(put(&order, too_much), "bad_amount", Some("/discount"), "that line's own `discount`");
    has(
        put(&order, basket([with(card, json!({"discount": "10"})), goods], json!({"discount": "100"}))),
        json!({"total": "490", "lines": [{"tax_rate": "none"}, {}], "taxes": [part("0", "0", "0"), part("none", "490", "0")]}),
    );
    let by_rate = json!({"taxes": [{"rate": "none", "amount": "90"}]});
    has(refund(&order, "a", by_rate), json!({"refunds": [{"taxes": [part("none", "90", "0")]}]}));
}

#[test]
fn a_return_at_several_rates_after_goodwill_asks_for_taxes() {
    let order = new_order();
    let two = |rate| with(fee("100", rate), json!({"quantity": 2}));
    put(&order, basket([two("9"), two("21")], json!({"tax_included": true})));
    refund(&order, "goodwill", json!({"taxes": [{"rate": "21", "amount": "50"}]}));
    let units =
        |fields| with(json!({"lines": [{"line": 0, "quantity": 1}, {"line": 1, "quantity": 1}]}), fields);
    is_refused(refund(&order, "r", units(json!({}))), "amount_needed", None, "send `taxes`");
    is_refused(refund(&order, "r", units(json!({"amount": "150"}))), "taxes_needed", None, "send `taxes`");
    let uncovered = json!({"taxes": [{"rate": "21", "amount": "50"}, {"rate": "9", "amount": "100"}]});
    has(
        refund(&order, "r", units(uncovered)),
        json!({"refunds": [{}, {"taxes": [part("21", "50", "8.67"), part("9", "100", "8.25")]}]}),
    );
}

#[test]
fn taxes_that_do_not_fit_are_refused() {
    let order = mixed_order();
    let taxes = |parts: &[Value]| json!({"taxes": parts});
    let one = [part("7", "1", "0.07")];
    for (body, code, pointer, words) in [
        (json!({"amount": "1", "tax": "0"}), "bad_amount", Some("/tax"), "`taxes`"),
        (json!({"taxes": one, "tax": "0"}), "bad_body", Some("/tax"), "`taxes`"),
        (json!({"taxes": one, "amount": "2"}), "bad_amount", Some("/amount"), "add up to 1,"),
        (taxes(&[part("20", "1", "0")]), "bad_amount", Some("/taxes/0/rate"), "it has 19 %, 7 %"),
        (taxes(&[part("7", "1", "0"), part("7.0", "1", "0")]), "bad_amount", Some("/taxes/1/rate"), "twice"),
        (taxes(&[part("7", "0.001", "0")]), "bad_amount", Some("/taxes/0/amount"), "a multiple of 0.01"),
        (taxes(&[part("7", "107.01", "7")]), "refund_exceeds_order", None, "only 107 is left"),
        (taxes(&[part("7", "105", "4.99")]), "refund_exceeds_order", None, "from 5 to 7"),
        (taxes(&[part("7", "105", "7.01")]), "refund_exceeds_order", None, "from 5 to 7"),
        (
            taxes(&[part("19", "1", "0.16"), part("7", "105", "5")]),
            "bad_amount",
            Some("/taxes/1/tax"),
            "is 6.86, and not 5",
        ),
    ] {
        is_refused(refund(&order, "a", body), code, pointer, words);
    }
    has(refund(&order, "a", taxes(&[part("7", "105", "6.86")])), json!({"version": 2, "refunded": "105"}));

    let unrated = new_order();
    has(
        put(&unrated, basket([with(fee("1", "0"), json!({"tax_rate": null}))], json!({}))),
        json!({"taxes": []}),
    );
    is_refused(refund(&unrated, "a", taxes(&one)), "bad_amount", Some("/taxes"), "has no rates");
}
