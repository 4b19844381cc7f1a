//! Invoices, payments and failed refunds: their fields, refusals and entries. `core/shop/tests/orders` tests the arithmetic.

use super::v1::{
    coat, customer_with, entries, get, has, is_refused, new_id, new_order, post, purchase, put, send, with,
};
use serde_json::{Value, json};

/// Four books of 25.
fn books(fields: Value) -> Value {
    let line = json!({"sku": "book", "quantity": 4, "stock": false, "unit_price": "25", "tax_rate": "7"});
    with(json!({"lines": [line], "payment": "external", "currency": "EUR", "tax_included": true}), fields)
}

fn order_of(fields: Value) -> String {
    let order = new_order();
    has(put(&order, books(fields)), json!({"state": "paid"}));
    order
}

fn pay(order: &str, id: &str, amount: &str, via: &str) -> Value {
    put(&format!("{order}/payments/{id}"), json!({"amount": amount, "via": via, "reason": "why"}))
}

fn give_back(order: &str, id: &str, quantity: u64) -> Value {
    put(&format!("{order}/refunds/{id}"), json!({"lines": [{"line": 0, "quantity": quantity}], "reason": ""}))
}

#[test]
fn an_invoice_is_sold_at_once_and_stays_outstanding() {
    let customer = customer_with("30");
    let order = format!("{customer}/orders/1");
    let fields = json!({"payment": "invoice", "ship": true, "wallet_amount": "30", "reference": "2027-1"});
    let invoice = with(purchase(&coat(1), 1, fields), json!({"due_at": "2027-03-01T01:00:00+01:00"}));
    for _ in 0..2 {
        has(
            put(&order, invoice.clone()),
            json!({"state": "paid", "version": 1, "payment": "invoice", "reference": "2027-1", "fulfilment": "open",
                "due_at": "2027-03-01T00:00:00.000Z", "wallet_amount": "30", "external_amount": "0", "outstanding": "70"}),
        );
    }
    has(put(&order, with(invoice, json!({"due_at": null}))), json!({"code": "id_reused"}));
    has(
        put(&format!("{order}/shipments/1"), json!({})),
        json!({"fulfilment": "shipped", "outstanding": "70"}),
    );
    let entry = |kind, delta| json!({"kind": kind, "wallet_amount": "30", "external_amount": "0", "outstanding_delta": delta});
    has(entries(&customer, 2), json!([entry("order.shipped", "0"), entry("order.paid", "70")]));

    let row = books(json!({"payment": "invoice", "customer": new_id(), "id": "1"}));
    has(post("orders", json!({"orders": [row]})), json!({"done": [{"outstanding": "100", "due_at": null}]}));
}

#[test]
fn fields_that_do_not_fit_are_named() {
    for (fields, pointer, words) in [
        (json!({"payment": "invoice", "hold_seconds": 60}), "/hold_seconds", "replace that hold"),
        (json!({"due_at": "2027-03-01T00:00:00Z"}), "/due_at", "only an invoice"),
        (json!({"payment": "invoice", "due_at": "2027-03-01"}), "/due_at", "with its zone"),
        (json!({"payment": "invoice", "due_at": "0027-03-01T00:00:00Z"}), "/due_at", "check the year"),
    ] {
        is_refused(put(&new_order(), books(fields)), "bad_body", Some(pointer), words);
    }
    let order = order_of(json!({"payment": "invoice", "due_at": "1970-01-01T00:00:01Z"}));
    is_refused(pay(&order, "a", "-0.00", "other"), "bad_body", Some("/amount"), "moves no money");
    is_refused(pay(&order, "a", "1", "bank"), "bad_body", Some("/via"), "\"other\"");
    is_refused(pay(&order, "a", "0.001", "other"), "bad_amount", Some("/amount"), "a multiple of 0.01");
    for (id, amount, outstanding) in [("in", "0.01", "99.99"), ("out", "-0.01", "100")] {
        is_refused(pay(&order, id, amount, "provider"), "payment_exceeds_order", None, "via `other`");
        has(pay(&order, id, amount, "other"), json!({"outstanding": outstanding}));
    }

    for query in ["outstanding=1", "outstanding=nonzero&state=held"] {
        assert_eq!(send("GET", &format!("orders?{query}"), &Value::Null).status, 400, "{query}");
    }
}

#[test]
fn a_dispute_a_return_and_a_refund_in_the_dashboard_pay_the_customer_once() {
    let order = order_of(json!({}));
    let by_ref = format!("orders/{}", get(&order)["ref"].as_str().unwrap());
    let dispute = json!({"amount": "-75", "via": "provider", "reason": "chargeback", "reference": "dp_1"});
    for if_version in [1, 9] {
        has(
            put(
                &format!("{by_ref}/payments/dispute"),
                with(dispute.clone(), json!({"if_version": if_version})),
            ),
            json!({"version": 2, "outstanding": "75", "refunded": "0", "payments": [with(dispute.clone(), json!({"refunds_before": 0}))]}),
        );
    }
    let settled = json!({"amount": "1", "settled": true, "reference": "dp_1", "reason": ""});
    is_refused(
        put(&format!("{order}/refunds/twice"), settled),
        "reference_used",
        None,
        "payment \"dispute\"",
    );
    has(
        give_back(&order, "two", 2),
        json!({"outstanding": "25", "refunds": [{"amount": "50", "tax": "3.27", "external_amount": "0", "offset_amount": "50"}]}),
    );
    is_refused(pay(&order, "won", "90", "provider"), "payment_exceeds_order", None, "have taken only 75");
    has(pay(&order, "won", "75", "provider"), json!({"outstanding": "-50"}));
    has(
        pay(&order, "dashboard", "-50", "provider"),
        json!({"outstanding": "0", "payments": [{}, {"refunds_before": 1}, {}]}),
    );

    let payment = |id, amount, delta| {
        json!({"kind": "order.payment_recorded", "payment": id, "via": "provider", "amount": "0", "currency_amount": amount,
            "external_amount": amount, "currency_delta": "0", "outstanding_delta": delta, "taxes": null})
    };
    let credit = json!({"kind": "order.credited", "external_amount": "0", "offset_amount": "50", "outstanding_delta": "-50"});
    let first =
        with(payment("dispute", "-75", "75"), json!({"payment_reference": "dp_1", "reason": "chargeback"}));
    has(
        entries(order.trim_end_matches("/orders/1"), 4),
        json!([payment("dashboard", "-50", "50"), payment("won", "75", "-75"), credit, first]),
    );
}

#[test]
fn a_failed_refund_stands_and_is_owed() {
    let customer = customer_with("60");
    let order = format!("{customer}/orders/1");
    put(&order, books(json!({"wallet_amount": "60"})));
    give_back(&order, "two", 2);
    give_back(&order, "third", 1);
    let fail =
        |id: &str, body| post(&format!("{order}/refunds/{id}/fail"), with(json!({"reason": "closed"}), body));
    has(fail("third", json!({})), json!({"code": "nothing_to_fail"}));
    has(fail("unknown", json!({})), json!({"code": "refund_not_found"}));
    has(fail("two", json!({"if_version": 2})), json!({"code": "version_mismatch"}));
    let failed = json!({"amount": "50", "wallet_amount": "10", "external_amount": "0", "offset_amount": "40",
        "failed": {"amount": "40", "reason": "closed", "refunds_before": 2}});
    for _ in 0..2 {
        has(
            fail("two", json!({"if_version": 3})),
            json!({"version": 4, "refunded": "75", "outstanding": "-40", "refunds": [failed, {"failed": null}]}),
        );
    }
    has(pay(&order, "credit", "-40", "wallet"), json!({"outstanding": "0"}));
    let credit =
        json!({"via": "wallet", "wallet_amount": "-40", "currency_delta": "40", "currency_balance": "75"});
    let failure = json!({"kind": "order.refund_failed", "refund": "two", "external_amount": "40", "outstanding_delta": "-40"});
    has(entries(&customer, 2), json!([credit, failure]));
}

#[test]
fn a_return_after_goodwill_is_credited_although_nothing_was_paid() {
    let order = order_of(json!({"payment": "invoice"}));
    has(
        put(&format!("{order}/refunds/sorry"), json!({"amount": "5", "reason": ""})),
        json!({"outstanding": "95"}),
    );
    is_refused(give_back(&order, "two", 2), "amount_needed", None, "that earlier refunds have not covered");
    let uncovered = json!({"lines": [{"line": 0, "quantity": 2}], "amount": "45", "reason": ""});
    has(put(&format!("{order}/refunds/two"), uncovered), json!({"outstanding": "50"}));
}

#[test]
fn a_full_order_names_the_payment_that_settles_it() {
    let order = order_of(json!({"payment": "invoice"}));
    (0..64).for_each(|id| has(pay(&order, &id.to_string(), "1", "other"), json!({"version": id + 2})));
    is_refused(pay(&order, "rest", "1", "other"), "order_full", None, "once 36 has been paid in all");
    has(pay(&order, "rest", "36", "other"), json!({"outstanding": "0"}));
}
