//! A cluster of release 0.2.0 refuses the fields of level 3 until its upgrade. Afterwards they work on its old holds too.

use crate::released::cluster::{Cluster, Request};
use crate::released::purchases;
use jiff::{SignedDuration, Timestamp};
use kassa_testkit::released::{contains, recorded};
use kassa_testkit::{quiet_turn, read, scratch};
use serde_json::{Value, json};

#[test]
fn new_fields_wait_for_the_upgrade_and_then_work_on_old_holds() {
    let (_turn, unpacked) = (quiet_turn(), scratch());
    let archive = recorded("d69fac1/holds-open.tar.gz").remove(0);
    kassa_testkit::released::unpack(&archive.path, unpacked.path());
    let cluster = Cluster::start(unpacked.path());
    let holds: Value = serde_json::from_str(&read(&unpacked.path().join("purchases/holds.json"))).unwrap();
    let mut open = holds["orders"].as_array().unwrap().iter().filter(|order| order["state"] == "held");
    let [captured, replaced] =
        [(); 2].map(|()| format!("orders/{}", open.next().unwrap()["ref"].as_str().unwrap()));
    // The archive's holds end in a century, and cannot end later. This hold is stored in the same format.
    let hold = json!({"lines": [{"sku": holds["sku"], "quantity": 1}], "payment": "external", "hold_seconds": 6_000});
    let held = cluster.gives("PUT", "customers/new/orders/1", hold, json!({"state": "held"}));
    new_fields_need_an_upgrade(&cluster);
    default_refunds_are_checked(&cluster);

    cluster.up.operate(&["upgrade", "--yes"]);
    purchases::requests_get_their_answers(&cluster);
    let end: Timestamp = held["expires_at"].as_str().unwrap().parse().unwrap();
    let later = json!({"expires_at": format!("{:.3}", end + SignedDuration::from_hours(1))});
    cluster.gives("POST", "customers/new/orders/1/extend", later.clone(), later.clone());
    cluster.gives("POST", &format!("{captured}/extend"), later, json!({"state": "held"}));
    let paid = cluster.gives("POST", &format!("{captured}/capture"), json!({}), json!({"state": "paid"}));
    assert!(paid["paid_at"].is_string(), "{paid}");

    let old: Value = cluster.ask("GET", format!("/v1/{replaced}"));
    let new = format!("customers/{}/orders/larger", old["customer"].as_str().unwrap());
    let basket = json!({"lines": [{"sku": holds["sku"], "quantity": 2}], "payment": "external", "ship": true, "replaces": old["id"]});
    cluster.gives("PUT", &new, basket, json!({"fulfilment": "open"}));
    cluster.gives("POST", &format!("{replaced}/capture"), json!({}), json!({"code": "order_replaced"}));
    cluster.gives("PUT", &format!("{new}/shipments/all"), json!({}), json!({"fulfilment": "shipped"}));
    cluster.up.operate(&["audit"]);
}

/// Sends each new field by itself, and with its default value if it has one.
#[rustfmt::skip]
fn new_fields_need_an_upgrade(cluster: &Cluster) {
    let is_refused = |method, path: &str, body| cluster.gives(method, path, body, json!({"status": 409, "code": "upgrade_needed"}));
    let purchase = json!({"lines": [{"sku": "MUG", "quantity": 1}], "payment": "external"});
    let row = json!({"customer": "ann", "id": "new", "lines": purchase["lines"], "payment": "external"});
    let of_purchase = json!({"currency": "EUR", "tax_included": false, "ship": false, "metadata": {}, "wallet_amount": "0", "replaces": "a"});
    let of_item = json!({"prices": {}, "for_sale": true, "locations": []});
    let stock_rows = json!({"rows": [{"sku": "MUG", "price": "1", "adjustment": {"id": "new", "delta": 1, "reason": ""}}]});
    for (method, path, body, pointer, fields) in [
        ("PUT", "customers/ann/orders/new", &purchase, "", &of_purchase),
        ("PUT", "customers/ann/orders/new", &purchase, "/lines/0", &json!({"location": "a", "limit": 1})),
        ("POST", "orders", &json!({"orders": [row]}), "/orders/0", &of_purchase),
        ("POST", "orders", &json!({"orders": [row]}), "/orders/0/lines/0", &json!({"limit": 1})),
        ("PUT", "items/MUG", &json!({"price": "1"}), "", &of_item),
        ("POST", "items", &stock_rows, "/rows/0", &of_item),
        ("POST", "items", &stock_rows, "/rows/0/adjustment", &json!({"location": ""})),
        ("PUT", "items/MUG/adjustments/new", &json!({"delta": 1, "reason": ""}), "", &json!({"location": "", "from": "a"})),
        ("PUT", "customers/ann/adjustments/new", &json!({"delta": "1", "reason": ""}), "", &json!({"currency": "EUR"})),
        ("POST", "customers", &json!({"rows": [{"id": "ann", "adjustment": {"id": "new", "delta": "1", "reason": ""}}]}),
            "/rows/0/adjustment", &json!({"currency": "EUR"})),
        ("PUT", "customers/ann/orders/card/refunds/new", &json!({"amount": "1", "reason": ""}),
            "", &json!({"tax": "0", "unshipped": false, "to": "wallet"})),
    ] {
        for (name, value) in fields.as_object().unwrap() {
            let mut body = body.clone();
            body.pointer_mut(pointer).unwrap()[name] = value.clone();
            is_refused(method, path, body);
        }
    }
    is_refused("POST", "items", json!({"rows": [{"sku": "MUG", "adjustment": stock_rows["rows"][0]["adjustment"]}]}));
    is_refused("PUT", "customers/ann/orders/card/shipments/new", json!({}));
    is_refused("POST", "customers/new/orders/1/extend", json!({"expires_at": "2026-03-01T09:30:00Z"}));
    is_refused("GET", "items/MUG/entries?location=a", json!({}));
}

/// The release has refunded one of three discounted mugs at its full price. At its level, an order takes no `if_version`.
fn default_refunds_are_checked(cluster: &Cluster) {
    let mugs = |quantity| json!({"lines": [{"line": 0, "quantity": quantity, "restock": true}], "reason": "returned"});
    cluster.gives("PUT", "customers/ann/orders/wallet/refunds/1", mugs(1), json!({"refunded": "7.25"}));
    cluster.gives("PUT", "customers/ann/orders/wallet/refunds/2", mugs(1), json!({"code": "amount_needed"}));
    cluster.gives(
        "PUT",
        "customers/ann/orders/wallet/refunds/2",
        mugs(3),
        json!({"code": "refund_exceeds_order"}),
    );
    let lines = json!([{"sku": "fee", "quantity": 2, "unit_price": "10", "stock": false}]);
    let purchase = json!({"lines": lines, "discount": "10", "payment": "external"});
    cluster.gives("PUT", "customers/new/orders/fees", purchase, json!({"total": "10"}));
    cluster.gives("PUT", "customers/new/orders/fees/refunds/1", mugs(2), json!({"refunded": "10"}));
}

impl Cluster<'_> {
    /// Asserts that the answer to a request under `/v1` has these fields, and returns the answer.
    #[track_caller]
    pub fn gives(&self, method: &str, path: &str, body: Value, fields: Value) -> Value {
        let request = Request::with_body(method, format!("/v1/{path}"), &body.to_string());
        let answer = serde_json::from_str(&self.ask_all(&[request])[0].body).unwrap();
        assert!(contains(&answer, &fields), "{method} {path} {body}: {answer} lacks {fields}");
        answer
    }
}
