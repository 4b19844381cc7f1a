//! Bad values in the fields of cluster levels 3 and 4. Each problem points to its field, and nothing changes.

use super::shop::shop;
use super::v1::{
    coat, comes_to_have, customer_with, done, get, has, json_of, new_id, post, purchase, put, send_text, with,
};
use serde_json::{Value, json};

/// `word` is a part of the problem's `detail`.
#[track_caller]
fn is_refused(problem: Value, code: &str, pointer: &str, word: &str) {
    assert!(problem["detail"].as_str().is_some_and(|it| it.contains(word)), "{problem} lacks {word:?}");
    has(problem, json!({"status": 400, "code": code, "pointer": pointer}));
}

#[test]
#[rustfmt::skip]
fn purchases_alone_and_in_bulk() {
    let (sku, ann) = (coat(1_000), new_id());
    let line = |fields| json!({"lines": [with(json!({"sku": sku, "quantity": 1}), fields)]});
    let many_keys: Value = (0..17).map(|n| (n.to_string(), "")).collect();
    for (fields, code, pointer, word) in [
        (json!({"currency": "eur"}), "bad_body", "/currency", "capitals"),
        (json!({"currency": "EUX"}), "bad_body", "/currency", "ISO 4217"),
        (json!({"currency": "XAU"}), "bad_body", "/currency", "smallest coin"),
        (json!({"currency": 978}), "bad_body", "/currency", "EUR"),
        (json!({"ship": "yes"}), "bad_body", "/ship", "boolean"),
        (json!({"replaces": "1"}), "bad_body", "/replaces", "itself"),
        (json!({"payment": "wallet", "wallet_amount": "1"}), "bad_body", "/wallet_amount", "external"),
        (json!({"metadata": {"a/b": 1}}), "bad_body", "/metadata/a~1b", "string"),
        (json!({"metadata": {"a": "x".repeat(1_024)}}), "bad_body", "/metadata", "1024"),
        (json!({"metadata": many_keys}), "bad_body", "/metadata", "16"),
        (with(line(json!({"tax": "1"})), json!({"currency": null})), "bad_body", "/lines/0/tax", "currency"),
        (with(line(json!({"discount": "1"})), json!({"currency": null})), "bad_body", "/lines/0/discount", "currency"),
        (line(json!({"limit": 0})), "bad_body", "/lines/0/limit", "from 1"),
        (line(json!({"location": ""})), "bad_body", "/lines/0/location", "empty"),
        (line(json!({"location": "a", "stock": false, "unit_price": "1"})), "bad_body", "/lines/0/location", "without stock"),
        (json!({"currency": "JPY", "discount": "0.5"}), "bad_amount", "/discount", "multiple of 1"),
        (json!({"currency": "KWD", "expected_total": "1.0001"}), "bad_amount", "/expected_total", "0.001"),
        (json!({"wallet_amount": "0.001"}), "bad_amount", "/wallet_amount", "0.01"),
        (line(json!({"tax": "0.005"})), "bad_amount", "/lines/0/tax", "0.01"),
        // The customer's shard finds the rest, so in bulk only their row is refused.
        (line(json!({"unit_price": "0.333"})), "bad_amount", "/lines/0/unit_price", "0.01"),
        (line(json!({"discount": "100.01"})), "bad_amount", "/lines/0/discount", "more than"),
        (with(line(json!({"tax": "101"})), json!({"tax_included": true})), "bad_amount", "/lines/0/tax", "more than"),
        (line(json!({"tax": "999999999999900"})), "bad_amount", "/lines", "10^15"),
        (json!({"discount": "100.01"}), "bad_amount", "/discount", "more than"),
        (json!({"wallet_amount": "100.01"}), "bad_amount", "/wallet_amount", "only 100"),
    ] {
        let body = purchase(&sku, 1, fields);
        is_refused(put(&format!("customers/{ann}/orders/1"), body.clone()), code, pointer, word);
        let rows = [purchase("none", 1, json!({"customer": ann, "id": "0"})), with(body, json!({"customer": ann, "id": "1"}))];
        let answer = post("orders", json!({"orders": rows}));
        is_refused(answer.pointer("/refused/1/problem").unwrap_or(&answer).clone(), code, &format!("/orders/1{pointer}"), word);
    }
    comes_to_have(&format!("items/{sku}"), json!({"available": 1_000, "version": 3}));
    shop().get(&format!("/v1/customers/{ann}")).refused(404, "user_not_found");
}

#[test]
#[rustfmt::skip]
fn items_adjustments_refunds_and_shipments() {
    let (sku, ann) = (coat(5), customer_with("0"));
    let (item, order) = (format!("items/{sku}"), format!("{ann}/orders/1"));
    done("PUT", &order, &purchase(&sku, 1, json!({"ship": true})));
    let [stock, wallet] = [&item, &ann].map(|account| format!("{account}/adjustments/a"));
    let [refund, shipment] = ["refunds", "shipments"].map(|list| format!("{order}/{list}/a"));
    for (path, body, code, pointer, word) in [
        (&item, r#"{"prices":{"EUR":"1","EUR":"2"}}"#, "bad_body", "/prices", "twice"),
        (&item, r#"{"prices":{"Euro":"1"}}"#, "bad_body", "/prices/Euro", "ISO 4217"),
        (&item, r#"{"prices":{"EUR":1}}"#, "bad_body", "/prices/EUR", "quotes"),
        (&item, r#"{"locations":["a","a"]}"#, "bad_body", "/locations", "twice"),
        (&item, r#"{"locations":["a",""]}"#, "bad_body", "/locations/1", "empty"),
        (&item, r#"{"locations":"a"}"#, "bad_body", "/locations", "list"),
        (&item, r#"{"if_version":1}"#, "bad_body", "/price", "`prices`"),
        (&stock, r#"{"count":1,"from":"a","reason":""}"#, "bad_body", "/count", "`delta`"),
        (&stock, r#"{"delta":0,"from":"a","reason":""}"#, "bad_body", "/delta", "1 or more"),
        (&stock, r#"{"delta":1,"from":"","reason":""}"#, "bad_body", "/from", "different"),
        (&wallet, r#"{"delta":"-0.001","currency":"EUR","reason":""}"#, "bad_amount", "/delta", "0.01"),
        (&order, r#"{"metadata":{"a":"1","a":"2"}}"#, "bad_body", "/metadata", "twice"),
        (&refund, r#"{"unshipped":true,"tax":"1","reason":""}"#, "bad_body", "/tax", "`amount`"),
        (&refund, r#"{"unshipped":false,"reason":""}"#, "bad_body", "", "`lines`"),
        (&refund, r#"{"amount":"1","to":"card","reason":""}"#, "bad_body", "/to", "wallet"),
        (&refund, r#"{"amount":"0.001","reason":""}"#, "bad_amount", "/amount", "0.01"),
        (&shipment, r#"{"lines":[]}"#, "bad_body", "/lines", "empty"),
        (&shipment, r#"{"lines":[{"quantity":1}]}"#, "bad_body", "/lines/0", "`sku`"),
    ] {
        is_refused(json_of(&send_text("PUT", path, body), 400), code, pointer, word);
    }
    let row = json!({"id": "a", "adjustment": {"id": "a", "delta": "0.5", "currency": "JPY", "reason": ""}});
    is_refused(post("customers", json!({"rows": [row]})), "bad_amount", "/rows/0/adjustment/delta", "JPY");
    is_refused(post("items", json!({"rows": [{"sku": sku}]})), "bad_body", "/rows/0/price", "missing");
    comes_to_have(&item, json!({"version": 4}));
    has(get(&ann), json!({"version": 3}));
}

#[test]
#[rustfmt::skip]
fn corrections_and_names() {
    let (sku, order) = (coat(5), format!("{}/orders/1", customer_with("0")));
    done("PUT", &order, &purchase(&sku, 1, json!({"ship": true})));
    done("PUT", &format!("{order}/shipments/a"), &Value::Null);
    let before = done("PUT", &format!("{order}/refunds/a"), &json!({"amount": "1", "reason": ""}));
    let too_long = "é".repeat(129);
    for (path, body, pointer, word) in [
        ("refunds/b", json!({"settled": true, "reason": ""}), "/amount", "settled"),
        ("refunds/b", json!({"settled": true, "unshipped": true, "reason": ""}), "/amount", "settled"),
        ("refunds/b", json!({"settled": true, "amount": "1", "to": "wallet", "reason": ""}), "/to", "settled"),
        ("refunds/b", json!({"settled": "yes", "amount": "1", "reason": ""}), "/settled", "boolean"),
        ("refunds/b", json!({"settled": true, "amount": "1", "reference": too_long, "reason": ""}), "/reference", "256"),
        ("refunds/b", json!({"amount": "1", "reference": "dp_1", "reason": ""}), "/reference", "settled"),
        ("refunds/b", json!({"amount": "1", "actor": "owner", "reason": ""}), "/actor", "unknown"),
        ("refunds/a/void", json!({}), "/reason", "missing"),
        ("refunds/a/void", json!({"amount": "1", "reason": ""}), "/amount", "unknown"),
        ("shipments/b", json!({"if_version": "3"}), "/if_version", "without quotes"),
        ("shipments/a/void", json!({"reason": too_long}), "/reason", "256"),
        ("shipments/a/void", json!({"if_version": -1, "reason": ""}), "/if_version", "from 0"),
        ("shipments/a/reference", json!({}), "/reference", "missing"),
        ("shipments/a/reference", json!({"reference": " "}), "/reference", "empty"),
        ("shipments/a/reference", json!({"reference": 19}), "/reference", "quotes"),
    ] {
        let send = if path.ends_with("/void") { post } else { put };
        is_refused(send(&format!("{order}/{path}"), body), "bad_body", pointer, word);
    }
    assert_eq!(get(&order), before);
    is_refused(post("items", json!({"rows": [{"sku": sku, "name": too_long}]})), "bad_body", "/rows/0/name", "256");
    has(get(&format!("items/{sku}")), json!({"name": null}));
    for query in ["order=first", "sku=MUG", "state=held&sku=", "state=held&sku=a%00"] {
        shop().get(&format!("/v1/orders?{query}")).refused(400, "bad_query");
    }
}
