//! A refund without an amount pays the units' value, or is refused with `amount_needed` where kassa cannot know that value.

use super::shop::shop;
use super::v1::{
    comes_to_have, done, get, has, item, json_of, new_id, new_order, post, put, send_with, with,
};
use serde_json::{Value, json};
use std::thread;

/// The path of an order that a card has paid.
struct Sale(String);

impl Sale {
    /// Buys units for 10 each, without a currency unless `fields` name one.
    fn of(units: u64, fields: Value) -> Self {
        let (order, lines) =
            (new_order(), json!([{"sku": item(units), "quantity": units, "unit_price": "10"}]));
        done("PUT", &order, &with(json!({"lines": lines, "payment": "external"}), fields));
        Self(order)
    }

    fn discounted() -> Self {
        Self::of(2, json!({"discount": "10"}))
    }

    fn charged_back(units: u64) -> Self {
        let sale = Self::of(units, json!({"currency": "EUR"}));
        has(sale.refund("dispute", chargeback()), refunded("6"));
        sale
    }

    fn refund(&self, id: &str, body: Value) -> Value {
        put(&format!("{}/refunds/{id}", self.0), with(body, json!({"reason": "returned"})))
    }

    fn void_chargeback(&self) {
        has(post(&format!("{}/refunds/dispute/void", self.0), json!({"reason": "won"})), refunded("0"));
    }
}

fn units(quantity: u64) -> Value {
    json!({"lines": [{"line": 0, "quantity": quantity, "restock": true}]})
}

fn chargeback() -> Value {
    json!({"settled": true, "amount": "6"})
}

fn refunded(amount: &str) -> Value {
    json!({"refunded": amount})
}

#[track_caller]
fn needs_amount(answer: Value, cause: &str) {
    assert!(
        answer["detail"].as_str().is_some_and(|it| it.contains(cause) && it.contains("`amount`")),
        "{answer}"
    );
    has(answer, json!({"status": 409, "code": "amount_needed"}));
}

#[test]
fn a_part_of_a_discounted_order_without_a_currency_needs_an_amount() {
    let sale = Sale::discounted();
    let item = format!("items/{}", get(&sale.0)["lines"][0]["sku"].as_str().unwrap());
    needs_amount(sale.refund("a", units(1)), "discount");
    needs_amount(sale.refund("a", with(units(1), json!({"if_version": 1, "to": "wallet"}))), "discount");
    has(get(&sale.0), json!({"refunded": "0", "version": 1}));
    comes_to_have(&item, json!({"on_hand": 0}));

    has(sale.refund("a", with(units(1), json!({"amount": "5"}))), refunded("5"));
    has(sale.refund("b", units(1)), refunded("10"));
    has(get(&item), json!({"available": 2}));
}

#[test]
fn the_default_stays_with_a_currency_without_a_discount_and_for_all_units() {
    has(Sale::of(2, json!({"discount": "10", "currency": "EUR"})).refund("a", units(1)), refunded("5"));
    has(Sale::of(2, json!({"discount": "0"})).refund("a", units(1)), refunded("10"));
    has(Sale::discounted().refund("a", units(2)), refunded("10"));
    let twice = json!({"lines": [{"line": 0, "quantity": 1}, {"line": 0, "quantity": 1}]});
    has(Sale::discounted().refund("a", twice), refunded("10"));
    has(Sale::charged_back(2).refund("a", units(2)), refunded("20"));
}

#[test]
fn a_cancellation_without_lines_needs_an_amount_once_the_customer_keeps_something() {
    let lines = json!([{"sku": item(9), "quantity": 2}, {"sku": "postage", "quantity": 1, "unit_price": "3", "stock": false}]);
    let sale = || Sale::of(1, json!({"lines": lines, "discount": "2", "ship": true}));
    let rest = || json!({"unshipped": true});
    let unshipped = sale();
    needs_amount(unshipped.refund("a", with(units(2), rest())), "discount");
    has(unshipped.refund("a", rest()), refunded("6"));

    let partial = sale();
    done("PUT", &format!("{}/shipments/1", partial.0), &json!({"lines": [{"line": 0, "quantity": 1}]}));
    needs_amount(partial.refund("a", rest()), "discount");
    has(partial.refund("a", with(rest(), json!({"amount": "1.5"}))), refunded("1.5"));
    has(partial.refund("b", rest()), json!({"code": "already_shipped"}));
}

#[test]
fn a_part_needs_an_amount_while_a_settled_refund_without_lines_stands() {
    let sale = Sale::charged_back(3);
    needs_amount(sale.refund("a", units(1)), "earlier refund");
    has(get(&sale.0), json!({"refunded": "6", "version": 2}));
    sale.void_chargeback();
    has(sale.refund("a", units(1)), refunded("10"));
    has(Sale::charged_back(3).refund("a", with(units(1), json!({"amount": "4"}))), refunded("10"));
}

/// Each case has the earlier refunds of three units that cost 10 each, and what the order has refunded after a default for one
/// more unit, and after one for all remaining units. `None` stands for `amount_needed`.
#[test]
fn an_order_in_doubt_has_a_default_only_for_all_remaining_units_after_refunds_that_paid_in_full() {
    let amount = |amount: &str| json!({"amount": amount});
    let unit_for = |money| with(units(1), amount(money));
    let voided = |refund| with(refund, json!({"reason": "voided"}));
    // The last two columns are for an order that is in doubt from the start.
    let cases = [
        (vec![], [Some("10"), Some("30"), None, Some("30")]),
        (vec![amount("6")], [None, Some("30"), None, Some("30")]),
        (vec![with(amount("6"), json!({"to": "wallet"}))], [None, Some("30"), None, Some("30")]),
        (vec![voided(amount("6"))], [Some("10"), Some("30"), None, Some("30")]),
        (vec![unit_for("10")], [Some("20"), Some("30"), None, Some("30")]),
        (vec![unit_for("10.01")], [None, Some("30"), None, Some("30")]),
        (vec![unit_for("9.99")], [Some("19.99"), Some("29.99"), None, None]),
        (vec![with(units(1), chargeback())], [Some("16"), Some("26"), None, None]),
        (vec![voided(unit_for("10"))], [Some("10"), Some("20"), None, None]),
        (vec![voided(unit_for("15"))], [Some("10"), Some("20"), None, None]),
        (vec![amount("6"), unit_for("10")], [None, Some("30"), None, Some("30")]),
        (vec![chargeback(), unit_for("4")], [None; 4]),
        (vec![voided(unit_for("10")), amount("10")], [None; 4]),
    ];
    let at_20 = json!([{"sku": "mug", "quantity": 3, "unit_price": "20", "stock": false}]);
    let orders = [json!({"currency": "EUR"}), json!({"lines": at_20, "discount": "30"})];
    for (earlier, expected) in cases {
        let left = 3 - earlier.iter().filter(|it| it.get("lines").is_some()).count() as u64;
        let tries = orders.iter().flat_map(|order| [(order, 1), (order, left)]);
        for ((order, count), expected) in tries.zip(expected) {
            let sale = Sale::of(3, order.clone());
            for (id, refund) in earlier.iter().enumerate() {
                has(sale.refund(&id.to_string(), refund.clone()), json!({"state": "paid"}));
                if refund["reason"] == "voided" {
                    done("POST", &format!("{}/refunds/{id}/void", sale.0), &json!({"reason": "failed"}));
                }
            }
            let (answer, case) =
                (sale.refund("a", units(count)), format!("{count} of {order} after {earlier:?}"));
            assert_eq!(answer["refunded"].as_str(), expected, "{case}");
            if expected.is_some() {
                assert_eq!(sale.refund("a", units(count)), answer, "the repeat of {case}");
            } else {
                needs_amount(answer, "these units");
                has(sale.refund("a", with(units(count), amount("1"))), json!({"state": "paid"}));
            }
        }
    }
}

#[test]
fn a_recorded_refund_keeps_its_answers_after_a_chargeback() {
    let sale = Sale::of(3, json!({}));
    has(sale.refund("a", units(1)), refunded("10"));
    has(sale.refund("dispute", chargeback()), refunded("16"));
    for if_version in [None, Some(1), Some(9)] {
        has(sale.refund("a", with(units(1), json!({"if_version": if_version}))), refunded("16"));
    }
    has(sale.refund("dispute", units(1)), json!({"code": "id_reused"}));
    needs_amount(sale.refund("b", units(1)), "earlier refund");
}

#[test]
fn a_refund_that_no_amount_would_help_gets_its_own_refusal() {
    let sale = Sale::discounted();
    for (body, code) in [
        (units(3), "refund_exceeds_order"),
        (json!({"lines": [{"line": 1, "quantity": 1}]}), "bad_line"),
        (with(units(1), json!({"unshipped": true})), "already_shipped"),
        (with(units(1), json!({"if_version": 2})), "version_mismatch"),
        (with(units(2), json!({"if_version": 2})), "version_mismatch"),
    ] {
        has(sale.refund("a", body), json!({"code": code}));
    }
    let held = Sale::of(2, json!({"discount": "10", "hold_seconds": 6_000}));
    has(held.refund("a", units(1)), json!({"code": "order_not_paid"}));
    has(Sale(new_order()).refund("a", units(1)), json!({"code": "order_not_found"}));
}

#[test]
fn an_order_too_large_for_a_shards_answer_is_checked_too() {
    let lines = vec![json!({"sku": "fee", "quantity": 1, "unit_price": "10", "stock": false}); 400];
    needs_amount(Sale::of(1, json!({"lines": lines, "discount": "1"})).refund("a", units(1)), "discount");
    has(Sale::of(1, json!({"lines": lines})).refund("a", units(1)), refunded("10"));
}

#[test]
fn a_late_attempt_of_a_refused_refund_is_refused_too() {
    let (sale, header) = (Sale::charged_back(2), format!("Kassa-Request-Id: {}", new_id()));
    let (path, body) = (format!("{}/refunds/a", sale.0), with(units(1), json!({"reason": "returned"})));
    let attempt = |pod: usize| json_of(&send_with(shop().pods[pod], &header, "PUT", &path, &body), 409);
    needs_amount(attempt(0), "earlier refund");
    sale.void_chargeback();
    // An nginx gives each request an id of its own.
    if shop().pods.len() > 1 {
        needs_amount(attempt(1), "earlier refund");
    }
    has(sale.refund("a", units(1)), refunded("10"));
}

#[test]
fn racing_refunds_take_effect_once_each() {
    let sale = &Sale::of(9, json!({}));
    thread::scope(|scope| {
        for id in ["a", "b", "c", "d"].repeat(2) {
            scope.spawn(move || has(sale.refund(id, units(1)), json!({"state": "paid"})));
        }
    });
    has(get(&sale.0), json!({"refunded": "40", "version": 5}));
}

#[test]
fn no_default_refund_is_recorded_after_a_chargeback_that_races_it() {
    for _ in 0..20 {
        let sale = Sale::of(2, json!({}));
        let (answer, _) = thread::scope(|scope| {
            let other = scope.spawn(|| has(sale.refund("dispute", chargeback()), json!({"state": "paid"})));
            (sale.refund("a", units(1)), other.join().unwrap())
        });
        if answer["state"] == "paid" {
            has(get(&sale.0), json!({"refunds": [{"id": "a"}, {"id": "dispute"}]}));
        } else {
            needs_amount(answer, "earlier refund");
            has(get(&sale.0), refunded("6"));
        }
    }
}
