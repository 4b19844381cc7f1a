//! The largest orders, items, wallets and amounts.

use super::v1::{
    coat, comes_to_have, customer_with, done, get, has, item, new_id, new_order, post, purchase, put, with,
};
use serde_json::{Value, json};

const UNITS_MAX: u64 = (1 << 53) - 1;

#[test]
fn the_largest_order_is_replaced_shipped_and_refunded() {
    let (skus, location): (Vec<_>, _) =
        ((0..2_048).map(|_| format!("{:x<128}", new_id())).collect(), "l".repeat(128));
    let adjustment = json!({"id": "a", "delta": 3, "location": location, "reason": ""});
    let row =
        |sku| json!({"sku": sku, "prices": {"EUR": "1"}, "locations": [location], "adjustment": adjustment});
    for part in skus.chunks(128) {
        has(post("items", json!({"rows": part.iter().map(row).collect::<Value>()})), json!({"refused": []}));
    }
    let metadata: Value = (0..16).map(|n| (format!("{n:032}"), "v".repeat(32))).collect();
    let basket = |quantity: u64, fields| {
        let line =
            |sku| json!({"sku": sku, "quantity": quantity, "location": location, "tax": "0.19", "limit": 3});
        let lines: Value = skus.iter().map(line).collect();
        with(
            json!({"lines": lines, "payment": "external", "currency": "EUR", "ship": true, "metadata": metadata}),
            fields,
        )
    };
    let orders = format!("customers/{:x<128}/orders", new_id());
    done("PUT", &format!("{orders}/1"), &basket(3, json!({"hold_seconds": 6_000})));
    assert_eq!(
        done("PUT", &format!("{orders}/2"), &basket(2, json!({"replaces": "1", "discount": "0.12"})))["total"],
        "4485"
    );
    let lines: Value = skus.iter().map(|sku| json!({"sku": sku, "quantity": 1})).collect();
    done("PUT", &format!("{orders}/2/shipments/a"), &json!({"lines": lines}));
    done("PUT", &format!("{orders}/2/refunds/a"), &json!({"unshipped": true, "reason": ""}));
    assert_eq!(
        done("PUT", &format!("{orders}/2/refunds/b"), &json!({"lines": lines, "reason": ""}))["refunded"],
        "4485"
    );
    comes_to_have(
        &format!("items/{}", skus[2_047]),
        json!({"locations": {location: {"available": 2, "on_hand": 2}}}),
    );
}

#[test]
fn items_with_the_most_locations_are_listed_once_and_fill_their_pages() {
    let skus = [(); 128].map(|()| new_id());
    // With ids of this length, the body has nearly 1 MiB.
    let locations = |count: u32| (0..count).map(|n| format!("{n:0120}")).collect::<Value>();
    let rows: Value = skus.iter().map(|sku| json!({"sku": sku, "locations": locations(64)})).collect();
    assert_eq!(done("POST", "items", &json!({"rows": rows}))["refused"], json!([]));
    let first = format!("items/{}", skus[0]);
    has(put(&first, json!({"locations": locations(65)})), json!({"pointer": "/locations"}));
    has(put(&first, json!({"locations": ["more"]})), json!({"status": 409, "code": "too_many_locations"}));

    let (mut listed, mut page) = (Vec::new(), get("items"));
    while let Some(cursor) = page["cursor"].as_str().map(str::to_owned) {
        assert_eq!(page["data"].as_array().unwrap().len(), 100);
        listed.append(page["data"].as_array_mut().unwrap());
        page = get(&format!("items?cursor={cursor}"));
    }
    listed.append(page["data"].as_array_mut().unwrap());
    listed.retain(|it| it["sku"].as_str().is_some_and(|id| skus.iter().any(|sku| id.starts_with(sku))));
    assert_eq!(listed.len(), skus.len());
    assert!(listed.iter().all(|it| it["locations"].as_object().unwrap().len() == 64));
}

#[test]
fn an_item_and_a_wallet_take_sixteen_currencies() {
    let codes = "EUR GBP USD JPY KWD CLF CHF SEK NOK DKK PLN CZK HUF CAD AUD NZD INR".split(' ');
    let (path, ann) = (format!("items/{}", new_id()), customer_with("1"));
    let prices =
        |count| json!({"prices": codes.clone().take(count).map(|code| (code, "1")).collect::<Value>()});
    has(put(&path, prices(16)), prices(16));
    has(put(&path, prices(17)), json!({"pointer": "/prices"}));
    let deposit = |code: &str| {
        put(&format!("{ann}/adjustments/{code}"), json!({"delta": "1", "currency": code, "reason": ""}))
    };
    codes.take(16).for_each(|code| has(deposit(code), json!({"currency": code})));
    has(deposit("INR"), json!({"status": 409, "code": "too_many_currencies"}));
}

#[test]
fn the_largest_total_of_the_most_units_is_refunded_exactly() {
    let (order, sku, most) = (new_order(), item(UNITS_MAX), "999999999999999.9999");
    // CLF has four decimals, which is the most.
    let buy = |price: &str| {
        let line =
            json!({"sku": sku, "quantity": UNITS_MAX, "unit_price": price, "tax": most, "limit": UNITS_MAX});
        put(
            &order,
            json!({"lines": [line], "payment": "external", "currency": "CLF", "discount": "900719925474099.1"}),
        )
    };
    has(buy(most), json!({"code": "bad_amount", "pointer": "/lines"}));
    comes_to_have(&format!("items/{sku}"), json!({"reserved": 0}));
    has(buy("0.1"), json!({"total": most}));
    let refund = |units: u64| {
        put(
            &format!("{order}/refunds/{units}"),
            json!({"lines": [{"line": 0, "quantity": units}], "reason": ""}),
        )
    };
    has(refund(1), json!({"refunded": "0.111"}));
    has(refund(UNITS_MAX - 1), json!({"refunded": most}));
}

#[test]
fn an_order_with_the_most_shipments_still_ships_its_rest() {
    let order = new_order();
    done("PUT", &order, &purchase(&coat(70), 70, json!({"ship": true})));
    let ship =
        |id: u32| put(&format!("{order}/shipments/{id}"), json!({"lines": [{"line": 0, "quantity": 1}]}));
    (0..64).for_each(|id| has(ship(id), json!({"fulfilment": "partial"})));
    has(ship(64), json!({"code": "order_full"}));
    has(put(&format!("{order}/shipments/rest"), Value::Null), json!({"lines": [{"shipped": 70}]}));
}
