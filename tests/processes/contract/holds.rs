//! Holds that are extended or replaced.

use super::v1::{customer_with, done, entries, get, has, hold, item, post, put, with};
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

#[test]
fn a_customer_who_holds_the_last_unit_can_change_the_basket() {
    let (ann, sku) = (customer_with("0"), item(1));
    done("PUT", &format!("{ann}/orders/1"), &hold(&sku, 1, 6_000));
    let lines = json!([{"sku": sku, "quantity": 1}, {"sku": "postage", "quantity": 1, "unit_price": "4", "stock": false}]);
    let replace = |old: &str, new: &str| {
        put(
            &format!("{ann}/orders/{new}"),
            with(hold(&sku, 1, 6_000), json!({"lines": lines, "replaces": old})),
        )
    };
    has(replace("0", "2"), json!({"status": 404, "code": "order_not_found"}));
    for _ in 0..2 {
        has(replace("1", "2"), json!({"state": "held", "total": "6.5", "replaces": "1"}));
    }
    has(get(&format!("{ann}/orders/1")), json!({"state": "released", "replaced_by": "2"}));
    has(entries(&ann, 2), json!([{"kind": "order.held"}, {"kind": "order.released", "replaced_by": "2"}]));
    let end = |how: &str| post(&format!("{ann}/orders/1/{how}"), Value::Null);
    for late in [end("capture"), end("release"), replace("1", "3")] {
        has(late, json!({"status": 409, "code": "order_replaced", "replaced_by": "2"}));
    }
    done("POST", &format!("{ann}/orders/2/capture"), &Value::Null);
    has(get(&format!("items/{sku}")), json!({"on_hand": 0, "held": 0}));
}

#[test]
fn the_end_of_a_hold_moves_only_forward_and_at_most_a_week_from_now() {
    let (ann, now) = (customer_with("0"), Timestamp::now());
    let order = format!("{ann}/orders/1");
    done("PUT", &order, &hold(&item(1), 1, 6_000));
    let after = |hours| format!("{:.3}", now + SignedDuration::from_hours(hours));
    let extend = |time: &str| post(&format!("{order}/extend"), json!({"expires_at": time}));
    for time in [after(167).as_str(), &after(167), &after(5), "0001-01-01T00:00:00+02:00"] {
        has(extend(time), json!({"version": 2, "expires_at": after(167)}));
    }
    has(entries(&ann, 1), json!([{"kind": "order.extended", "expires_at": after(167)}]));
    for time in [after(170).as_str(), "9999-12-01T00:00:00Z", "2026-03-01T09:30:00", "2026-03-01", "tomorrow"]
    {
        has(extend(time), json!({"status": 400, "pointer": "/expires_at"}));
    }
    done("POST", &format!("{order}/release"), &Value::Null);
    has(extend(&after(5)), json!({"code": "order_released"}));
}
