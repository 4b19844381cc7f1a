//! The most currencies, money, units and shipments.

use super::v1::{coat, comes_to_have, customer_with, done, has, item, new_id, new_order, purchase, put};
use serde_json::{Value, json};

const UNITS_MAX: u64 = (1 << 53) - 1;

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
