//! The last pod of three shows orders, and says that they may be out of date.

use kassa_testkit::{Plan, eventually, field, good, scratch};
use serde_json::{Value, json};

#[test]
fn an_order_that_is_shown_without_its_owner_is_stale() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &["--set", "cluster.shards=1"]);
    let mut pods = plan.start_all();
    let get = |path: &str| -> Value { serde_json::from_str(&good(plan.http(2), "GET", path)).unwrap() };
    let schema = &get("/openapi.json")["components"]["schemas"]["Order"];
    assert_eq!(schema["properties"]["stale"]["type"], "boolean");
    assert!(!schema["required"].as_array().unwrap().contains(&json!("stale")));

    pods[0].kill();
    pods[1].kill();
    let order = field(&good(plan.http(2), "POST", "/orders/create/user"), "order_id");
    let find = format!("/orders/find/{order}");
    let mut shown =
        json!({"order_id": order, "paid": false, "items": [], "user_id": "user", "total_cost": 0});
    let from_owner = shown.clone();
    shown["stale"] = true.into();
    assert_eq!(get(&find), shown);

    let _back = plan.start(0);
    eventually("the order has an owner again", || get(&find) == from_owner);
}
