//! Corrections of an order: settled refunds, voids, late tracking numbers, and `if_version`.

use super::v1::{coat, customer_with, done, entries, get, has, post, purchase, put, with};
use serde_json::{Value, json};

/// A paid order of two coats out of five, for 200 euros that contain 20 of tax. All fields are paths.
struct Sale {
    customer: String,
    item: String,
    order: String,
}

impl Sale {
    /// The wallet pays all that it has, and a card pays the rest.
    fn with_wallet(euros: &str) -> Self {
        let (customer, sku) = (customer_with(euros), coat(5));
        let lines = json!([{"sku": sku, "quantity": 2, "tax": "20"}]);
        let terms = json!({"lines": lines, "ship": true, "tax_included": true, "wallet_amount": euros});
        let order = format!("{customer}/orders/1");
        done("PUT", &order, &purchase(&sku, 2, terms));
        Self { customer, item: format!("items/{sku}"), order }
    }

    fn by_card() -> Self {
        Self::with_wallet("0")
    }

    fn by_ref(self) -> Self {
        Self { order: format!("orders/{}", get(&self.order)["ref"].as_str().unwrap()), ..self }
    }

    fn put(&self, path: &str, body: Value) -> Value {
        put(&format!("{}/{path}", self.order), body)
    }

    fn refund(&self, id: &str, body: Value) -> Value {
        self.put(&format!("refunds/{id}"), with(body, json!({"reason": "asked for"})))
    }

    fn void(&self, path: &str) -> Value {
        self.void_at(path, None)
    }

    fn void_at(&self, path: &str, version: Option<u64>) -> Value {
        post(&format!("{}/{path}/void", self.order), json!({"reason": "mistake", "if_version": version}))
    }

    fn last_entry(&self) -> Value {
        entries(&self.customer, 1)[0].take()
    }
}

fn one_coat() -> Value {
    json!({"lines": [{"line": 0, "quantity": 1}]})
}

fn conflict(code: &str) -> Value {
    json!({"status": 409, "code": code})
}

#[test]
fn a_chargeback_leaves_nothing_to_pay_and_counts_as_given_back() {
    let sale = Sale::with_wallet("50");
    let chargeback =
        |id, amount| sale.refund(id, json!({"settled": true, "amount": amount, "reference": "dp_1"}));
    has(chargeback("a", "150.01"), conflict("refund_exceeds_order"));
    let parts = json!({"settled_amount": "100", "external_amount": "0", "wallet_amount": "0"});
    let refund = with(parts.clone(), json!({"reference": "dp_1"}));
    for _ in 0..2 {
        has(chargeback("a", "100"), json!({"version": 2, "refunded": "100", "refunds": [refund]}));
    }
    has(
        sale.last_entry(),
        with(parts, json!({"kind": "order.refund_settled", "refund_reference": "dp_1", "actor": null})),
    );
    has(sale.refund("a", json!({"amount": "100"})), conflict("id_reused"));
    has(chargeback("b", "50.01"), conflict("refund_exceeds_order"));
    let rest = json!({"settled_amount": "0", "external_amount": "50", "wallet_amount": "50"});
    has(sale.refund("b", json!({"amount": "100"})), json!({"refunds": [{"tax": "10"}, rest]}));

    // The shop wins the dispute.
    has(sale.void("refunds/a"), json!({"refunded": "100", "refunds": [{"settled_amount": "0"}, rest]}));
    has(sale.last_entry(), json!({"settled_amount": "100", "external_amount": "0", "currency_delta": "0"}));
}

#[test]
fn a_failed_refund_is_voided_and_only_its_money_can_be_refunded_again() {
    let sale = Sale::by_card().by_ref();
    let cancel = || sale.refund("a", json!({"unshipped": true}));
    has(sale.void("refunds/a"), json!({"status": 404, "code": "refund_not_found"}));
    has(cancel(), json!({"refunded": "200"}));
    let original = sale.last_entry();

    let voided = json!({"reason": "mistake", "amount": "200", "tax": "20"});
    let refund = json!({"amount": "0", "tax": "0", "external_amount": "0", "voided": voided});
    for answer in [sale.void("refunds/a"), sale.void("refunds/a"), cancel()] {
        has(answer, json!({"version": 3, "refunded": "0", "fulfilment": "cancelled", "refunds": [refund]}));
    }
    let entry = json!({"kind": "order.refund_voided", "refund": "a", "reason": "mistake", "external_amount": "200", "currency_delta": "0"});
    has(entries(&sale.customer, 2), json!([entry, original]));
    has(get(&sale.item), json!({"available": 5, "committed": 0}));

    has(sale.refund("b", json!({"amount": "200", "tax": "20", "to": "wallet"})), json!({"refunded": "200"}));
    has(get(&sale.customer), json!({"balances": {"EUR": "200"}}));
}

#[test]
fn a_void_takes_store_credit_back_once_unless_the_credit_is_spent() {
    let sale = Sale::by_card();
    let adjust = |delta: &str| {
        let body = json!({"delta": delta, "currency": "EUR", "reason": ""});
        done("PUT", &format!("{}/adjustments/{delta}", sale.customer), &body);
    };
    let refunded = sale.refund("a", json!({"amount": "30", "to": "wallet"}));
    adjust("-1");
    has(sale.void("refunds/a"), conflict("insufficient_credit"));
    assert_eq!(get(&sale.order), refunded);
    adjust("41");
    for _ in 0..2 {
        has(sale.void("refunds/a"), json!({"refunds": [{"wallet_amount": "0"}]}));
        has(
            sale.last_entry(),
            json!({"wallet_amount": "30", "currency_delta": "-30", "currency_balance": "40"}),
        );
    }
}

#[test]
fn a_shipment_of_the_wrong_order_is_voided_and_its_late_copy_is_refused() {
    let sale = Sale::by_card();
    let ship = |id| sale.put(&format!("shipments/{id}"), json!({"reference": "box"}));
    has(sale.void("shipments/a"), json!({"status": 404, "code": "shipment_not_found"}));
    let shipped = ship("a");
    let voided = with(shipped["shipments"][0].clone(), json!({"voided": {"reason": "mistake"}}));
    for _ in 0..2 {
        let order = json!({"version": 3, "fulfilment": "open", "paid_at": shipped["created_at"], "lines": [{"shipped": 0}]});
        has(sale.void("shipments/a"), with(order, json!({"shipments": [], "voided_shipments": [voided]})));
        has(get(&sale.item), json!({"on_hand": 5, "committed": 2, "available": 3}));
    }
    has(sale.last_entry(), json!({"kind": "order.shipment_voided", "shipment": "a", "reason": "mistake"}));
    has(entries(&sale.item, 1), json!([{"kind": "stock.unshipped", "shipment": "a", "delta": "2"}]));
    has(ship("a"), conflict("shipment_voided"));

    has(ship("b"), json!({"fulfilment": "shipped"}));
    has(sale.refund("a", one_coat()), json!({"refunded": "100"}));
    has(sale.void("shipments/b"), conflict("already_returned"));
    has(get(&sale.item), json!({"on_hand": 3, "committed": 0}));
}

#[test]
fn an_empty_reference_counts_as_none() {
    let sale = Sale::by_card();
    let ship = || sale.put("shipments/a", json!({"reference": ""}));
    let track = |number| sale.put("shipments/a/reference", json!({"reference": number}));
    has(ship(), json!({"shipments": [{"reference": ""}]}));
    for answer in [track("1Z9"), track("1Z9"), ship()] {
        has(answer, json!({"version": 3, "shipments": [{"reference": "1Z9"}]}));
    }
    has(track("1Z8"), conflict("id_reused"));
}

#[test]
fn a_tracking_number_is_added_once() {
    let sale = Sale::by_card().by_ref();
    let ship = || sale.put("shipments/a", Value::Null);
    let track = |number| sale.put("shipments/a/reference", json!({"reference": number}));
    has(track("1Z9"), json!({"status": 404, "code": "shipment_not_found"}));
    has(ship(), json!({"shipments": [{"reference": null}]}));
    for answer in [track("1Z9"), track("1Z9"), ship()] {
        has(answer, json!({"version": 3, "shipments": [{"reference": "1Z9"}]}));
    }
    has(track("1Z8"), conflict("id_reused"));
    has(
        sale.last_entry(),
        json!({"kind": "order.shipment_tracked", "shipment": "a", "shipment_reference": "1Z9"}),
    );
    has(sale.void("shipments/a"), json!({"voided_shipments": [{"reference": "1Z9"}]}));
}

#[test]
fn a_write_from_an_old_page_is_refused_but_a_repeat_is_not() {
    let sale = Sale::by_card();
    let writes: [&dyn Fn(u64) -> Value; 4] = [
        &|version| sale.refund("a", with(one_coat(), json!({"unshipped": true, "if_version": version}))),
        &|version| sale.put("shipments/a", json!({"if_version": version})),
        &|version| sale.void_at("shipments/a", Some(version)),
        &|version| sale.void_at("refunds/a", Some(version)),
    ];
    for (version, write) in (1..).zip(writes) {
        has(write(version - 1), conflict("version_mismatch"));
        for sent in [version, version, 99] {
            has(write(sent), json!({"version": version + 1}));
        }
    }
}

#[test]
fn voids_make_no_room_in_an_order() {
    let sale = Sale::by_card();
    for id in 0..64 {
        sale.refund(&id.to_string(), json!({"amount": "1"}));
        sale.put(&format!("shipments/{id}"), Value::Null);
        has(sale.void(&format!("shipments/{id}")), json!({"fulfilment": "open"}));
    }
    has(sale.void("refunds/0"), json!({"refunded": "63"}));
    has(sale.refund("last", json!({"amount": "1"})), conflict("order_full"));
    has(sale.put("shipments/last", one_coat()), conflict("order_full"));
    has(sale.put("shipments/last", Value::Null), json!({"fulfilment": "shipped"}));
    has(sale.void("shipments/last"), conflict("order_full"));
}
