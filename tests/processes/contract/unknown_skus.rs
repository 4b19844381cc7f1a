//! Which writes create an item, and which need one that exists.

use super::shop::shop;
use super::v1::{coat, done, entries, get, has, item, new_id, post, put, send, send_with, with};
use serde_json::{Value, json};

fn not_found(sku: &str) -> Value {
    json!({"status": 404, "code": "item_not_found", "item_id": sku})
}

fn delivery() -> Value {
    json!({"adjustment": {"id": "delivery", "delta": 5, "reason": "delivery"}})
}

fn recall() -> Value {
    json!({"for_sale": false})
}

fn rows(rows: &[(&str, Value)]) -> Value {
    let rows: Value = rows.iter().map(|(sku, fields)| with(json!({"sku": sku}), fields.clone())).collect();
    post("items", json!({"rows": rows}))
}

#[test]
fn a_recall_or_an_adjustment_of_an_unknown_sku_creates_nothing() {
    let sku = new_id();
    let empty = json!({"prices": {}, "name": "", "locations": []});
    for body in
        [recall(), json!({"for_sale": true}), with(recall(), empty), with(recall(), json!({"if_version": 3}))]
    {
        has(put(&format!("items/{sku}"), body.clone()), not_found(&sku));
        for row in [body.clone(), with(body, delivery()), delivery()] {
            has(
                rows(&[(&sku, row)]),
                json!({"done": [], "refused": [{"sku": sku, "problem": not_found(&sku)}]}),
            );
        }
    }
    send("GET", &format!("items/{sku}"), &Value::Null).refused(404, "item_not_found");
}

#[test]
fn a_price_a_name_a_location_or_version_0_creates_the_item() {
    let creating =
        json!({"price": "0", "prices": {"EUR": "1"}, "name": "Toy", "locations": ["leeds"], "if_version": 0});
    for (name, value) in creating.as_object().unwrap() {
        let field = json!({name: value});
        has(put(&format!("items/{}", new_id()), with(recall(), field.clone())), recall());
        let row = [(&*new_id(), with(delivery(), field))];
        for _ in 0..2 {
            has(rows(&row), json!({"done": [{"available": 5}], "refused": []}));
        }
    }
}

#[test]
fn a_row_with_only_an_adjustment_changes_only_the_stock_and_does_so_once() {
    let (mug, coat) = (item(1), coat(2));
    let expected = json!([
        {"sku": mug, "available": 6, "price": "2.5", "has_price": true},
        {"sku": coat, "available": 7, "prices": {"EUR": "100"}, "has_price": false},
    ]);
    for _ in 0..2 {
        has(rows(&[(&mug, delivery()), (&coat, delivery())]), json!({"done": expected, "refused": []}));
    }
    let newest = json!([{"adjustment": "delivery"}, {"adjustment": "first"}]);
    has(entries(&format!("items/{coat}"), 2), newest);
}

#[test]
fn each_row_beside_an_unknown_sku_gets_its_own_answer() {
    let (known, stale, typo, new) = (item(1), item(1), new_id(), new_id());
    let answer = rows(&[
        (&typo, recall()),
        (&known, recall()),
        (&stale, with(delivery(), json!({"if_version": 1}))),
        (&new, json!({"price": "1"})),
    ]);
    let refused =
        json!([{"problem": not_found(&typo)}, {"sku": stale, "problem": {"code": "version_mismatch"}}]);
    has(answer, json!({"done": [{"sku": known, "for_sale": false}, {"sku": new}], "refused": refused}));
}

#[test]
fn a_recall_is_repeated_under_its_key_without_undoing_a_later_change() {
    let (path, header) = (format!("items/{}", item(1)), format!("Idempotency-Key: {}", new_id()));
    let attempt = || send_with(shop().pods[0], &header, "PUT", &path, &recall());
    let first = attempt();
    done("PUT", &path, &json!({"for_sale": true}));
    assert_eq!((first.status, attempt().body), (200, first.body));
    has(get(&path), json!({"for_sale": true}));
}

#[test]
fn a_late_attempt_of_a_refused_recall_spares_an_item_that_was_created_since() {
    let (path, header) = (format!("items/{}", new_id()), format!("Kassa-Request-Id: {}", new_id()));
    let attempt = |pod: usize| send_with(shop().pods[pod], &header, "PUT", &path, &recall());
    attempt(0).refused(404, "item_not_found");
    done("PUT", &path, &json!({"price": "1"}));
    // An nginx gives each request an id of its own.
    if shop().pods.len() > 1 {
        attempt(1).refused(404, "item_not_found");
    }
    has(get(&path), json!({"for_sale": true}));
    has(put(&path, recall()), recall());
}
