//! The locations of an item: transfers, sales, statements and events.

use super::shop::shop;
use super::v1::{comes_to_have, done, entries, get, has, hold, item, new_order, put};
use kassa_testkit::http::encode;
use serde_json::{Value, json};

const NORTH: &str = "north/1 ä";

/// A new item with two of five units at the location `north/1 ä`.
fn item_in_two_places() -> String {
    let sku = item(5);
    done("PUT", &format!("items/{sku}"), &json!({"locations": [NORTH]}));
    has(transfer(&sku, "a", 2, "", NORTH), json!({"delta": "2", "balance": "2"}));
    sku
}

fn transfer(sku: &str, id: &str, units: u64, from: &str, to: &str) -> Value {
    put(
        &format!("items/{sku}/adjustments/{id}"),
        json!({"delta": units, "from": from, "location": to, "reason": "van"}),
    )
}

#[test]
fn a_transfer_to_a_mistyped_location_loses_nothing() {
    let sku = item_in_two_places();
    for (from, to) in [("", "nroth"), ("nroth", NORTH)] {
        has(
            transfer(&sku, "b", 3, from, to),
            json!({"status": 404, "code": "location_not_found", "item_id": sku, "location": "nroth"}),
        );
    }
    has(
        transfer(&sku, "b", 3, NORTH, ""),
        json!({"code": "out_of_stock", "item_id": sku, "location": NORTH}),
    );
    has(transfer(&sku, "a", 2, NORTH, ""), json!({"code": "id_reused"}));
    assert_eq!(transfer(&sku, "a", 2, "", NORTH), get(&format!("items/{sku}/adjustments/a")));
    has(
        get(&format!("items/{sku}")),
        json!({"on_hand": 3, "locations": {NORTH: {"on_hand": 2, "version": 2}}}),
    );
    has(
        entries(&format!("items/{sku}"), 1),
        json!([{"kind": "stock.adjusted", "adjustment": "a", "delta": "-2"}]),
    );
}

#[test]
fn a_line_is_taken_from_its_location_and_restocked_there() {
    let (order, sku) = (new_order(), item_in_two_places());
    let buy = |quantity: u64, at: &str| {
        put(
            &order,
            json!({"lines": [{"sku": sku, "quantity": quantity, "location": at}], "payment": "external"}),
        )
    };
    has(buy(1, "nroth"), json!({"code": "location_not_found", "item_id": sku}));
    has(buy(3, NORTH), json!({"code": "out_of_stock", "item_id": sku, "location": NORTH}));
    has(buy(2, NORTH), json!({"total": "5", "lines": [{"sku": sku, "location": NORTH}]}));
    done(
        "PUT",
        &format!("{order}/refunds/a"),
        &json!({"lines": [{"sku": sku, "quantity": 1, "restock": true}], "reason": ""}),
    );
    comes_to_have(
        &format!("items/{sku}"),
        json!({"available": 3, "locations": {NORTH: {"available": 1, "on_hand": 1}}}),
    );
}

#[test]
fn a_location_is_never_shown_as_its_item() {
    let mut page = get("events?from=now");
    let sku = item_in_two_places();
    let id = format!("{sku}/north%2F1%20%C3%A4");
    let entry =
        |version: u64| json!({"account": {"type": "location", "id": id}, "version": version, "price": null});
    let statement = format!("items/{sku}/entries?location={}&limit=1", encode(NORTH));
    has(get(&statement), json!({"data": [entry(2)]}));
    has(
        get(&format!("{statement}&cursor={}", get(&statement)["cursor"].as_str().unwrap())),
        json!({"data": [entry(1)]}),
    );
    shop().get(&format!("/v1/items/{sku}/entries?location=nroth")).refused(404, "location_not_found");
    shop().get("/v1/items/none/entries?location=nroth").refused(404, "item_not_found");

    let mut events = Vec::new();
    loop {
        page = get(&format!("events?limit=1000&cursor={}", page["cursor"].as_str().unwrap()));
        events.append(page["data"].as_array_mut().unwrap());
        if page["has_more"] == false {
            break;
        }
    }
    let versions = |subject: String| -> Value {
        events.iter().filter(|it| it["subject"] == subject).map(|it| it["data"]["version"].clone()).collect()
    };
    assert_eq!(versions(format!("items/{sku}")), json!([1, 2, 3, 4]));
    assert_eq!(versions(format!("locations/{id}")), json!([1, 2]));
}

#[test]
fn no_route_takes_the_account_of_a_location_for_an_item() {
    let account = format!("{}\u{1f}{NORTH}", item_in_two_places());
    let (id, cart) = (encode(&account), shop().order(&shop().user("9"), &[]));
    for (method, path) in [
        ("GET", format!("/stock/find/{id}")),
        ("POST", format!("/stock/add/{id}/1")),
        ("POST", format!("/stock/subtract/{id}/1")),
        ("POST", format!("/orders/addItem/{cart}/{id}")),
        ("GET", format!("/v1/items/{id}")),
        ("PUT", format!("/v1/items/{id}")),
    ] {
        shop().call(method, &path).refused(400, "bad_id");
    }
    shop().get(&format!("/v1/items?id={id}")).refused(400, "bad_query");
    has(put(&new_order(), hold(&account, 1, 60)), json!({"pointer": "/lines/0/sku"}));
}
