//! Searches, filters and the sales report. These cover a whole cluster, so each test starts a pod of its own.

pub mod export;

use export::{EXPORT, assert_same_as_export};
use kassa_testkit::http::{Conn, Response};
use kassa_testkit::{Plan, eventually_some, expect, kassa, scratch};
use serde_json::{Value, json};

const THREE_SHARDS: &[&str] = &["--set=cluster.shards=3"];

/// Gives the final answer. As the manual tells clients, a request is sent again after 429, 503 and 504.
fn send(port: u16, method: &str, path: &str, body: &str) -> Response {
    let request = format!(
        "{method} /v1/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    eventually_some("the request has a final answer", || {
        let mut connection = Conn::open(([127, 0, 0, 1], port).into());
        connection.send(request.as_bytes());
        let answer = connection.response(true).unwrap();
        if matches!(answer.status, 429 | 503 | 504) { Err(answer) } else { Ok(answer) }
    })
}

#[track_caller]
fn get(port: u16, path: &str) -> Value {
    let answer = send(port, "GET", path, "");
    assert_eq!(answer.status, 200, "{path}: {}", answer.body);
    serde_json::from_str(&answer.body).unwrap()
}

#[track_caller]
fn put(port: u16, path: &str, body: &Value) {
    send(port, "PUT", path, &body.to_string()).ok();
}

/// The elements of all pages. `path` has a query.
fn list(port: u16, path: &str) -> Vec<Value> {
    let (mut all, mut page) = (Vec::new(), get(port, path));
    loop {
        assert_eq!(page["truncated"], false, "{path}");
        all.append(page["data"].as_array_mut().unwrap());
        if page["has_more"] == false {
            return all;
        }
        page = get(port, &format!("{path}&cursor={}", page["cursor"].as_str().unwrap()));
    }
}

/// One field of each element of a list, sorted.
fn fields(port: u16, path: &str, field: &str) -> Vec<String> {
    let mut found: Vec<_> =
        list(port, path).iter().map(|it| it[field].as_str().unwrap().to_owned()).collect();
    found.sort();
    found
}

/// For a cluster below level 3.
pub fn assert_upgrade_is_needed(port: u16) {
    for path in ["orders", "reports/sales", "items?available_below=1", "events?type=kassa.order.paid"] {
        send(port, "GET", path, "").refused(409, "upgrade_needed");
    }
}

/// Gives a customer an order of each kind. An order's id says what becomes of it.
fn go_shopping(port: u16, customer: &str) {
    put(port, &format!("customers/{customer}"), &json!({}));
    put(
        port,
        &format!("customers/{customer}/adjustments/1"),
        &json!({"delta": "50", "currency": "EUR", "reason": "gift"}),
    );
    let order = |rest: &str| format!("customers/{customer}/orders/{rest}");
    let hold = json!({"currency": "EUR", "discount": "1", "wallet_amount": "3", "payment": "external", "ship": true,
        "hold_seconds": 86_400, "lines": [{"sku": "MUG", "quantity": 2, "discount": "2", "tax": "1.5"}]});
    for id in ["held", "released", "open", "partial", "shipped", "cancelled"] {
        put(port, &order(id), &hold);
    }
    send(port, "POST", &order("released/release"), "").ok();
    for id in ["open", "partial", "shipped", "cancelled"] {
        let capture = json!({"reference": format!("pay {customer}/{id}")});
        send(port, "POST", &order(&format!("{id}/capture")), &capture.to_string()).ok();
    }
    put(port, &order("partial/shipments/1"), &json!({"lines": [{"line": 0, "quantity": 1}]}));
    put(port, &order("shipped/shipments/1"), &json!({}));
    put(port, &order("cancelled/refunds/1"), &json!({"unshipped": true, "reason": "too late"}));
    put(port, &order("plain"), &json!({"payment": "external", "lines": [{"sku": "MUG", "quantity": 1}]}));
}

#[test]
fn orders_are_found_and_summed_before_and_after_a_restore() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, THREE_SHARDS);
    let (pods, port) = (plan.start_all(), plan.http(0));
    assert_eq!(
        get(port, "orders"),
        json!({"data": [], "cursor": null, "has_more": false, "truncated": false})
    );
    assert_eq!(get(port, "reports/sales"), json!({"data": [], "truncated": false}));
    put(port, "items/MUG", &json!({"price": "7.25", "prices": {"EUR": "10"}}));
    put(port, "items/MUG/adjustments/1", &json!({"delta": 100, "reason": "delivery"}));
    // The backup scans Ann's orders, and has the others only as entries.
    let backup = dir.path().join("backup");
    for customers in [&["ann"][..], &["bob", "cy"]] {
        customers.iter().for_each(|customer| go_shopping(port, customer));
        expect(0, plan.operate(0, &["backup"]).arg(&backup));
    }
    assert_eq!(fields(port, "orders?id=partial&fulfilment=open&limit=1", "customer"), ["ann", "bob", "cy"]);
    assert_eq!(fields(port, "orders?reference=pay+bob/open", "id"), ["open"]);
    assert!(list(port, "orders?id=shipped&state=held").is_empty());
    assert_same_as_export(port, &mut plan.operate(0, EXPORT));

    let cursor = get(port, "orders?state=held&limit=1")["cursor"].as_str().unwrap().to_owned();
    assert_eq!(get(port, &format!("orders?cursor={cursor}"))["data"].as_array().unwrap().len(), 2);
    send(port, "GET", &format!("orders?id=held&cursor={cursor}"), "").refused(400, "bad_cursor");

    let middle = list(port, "orders?limit=100")[10]["created_at"].as_str().unwrap().to_owned();
    for filter in ["id=plain", "fulfilment=open&sku=MUG", &format!("from={middle}"), &format!("to={middle}")]
    {
        let mut oldest_first = list(port, &format!("orders?{filter}&order=oldest&limit=2"));
        oldest_first.reverse();
        assert_eq!(oldest_first, list(port, &format!("orders?{filter}")), "{filter}");
    }
    send(port, "GET", &format!("orders?state=held&order=oldest&cursor={cursor}"), "")
        .refused(400, "bad_cursor");

    let (before, restored) = (list(port, "orders?limit=5"), dir.path().join("restored"));
    drop(pods);
    expect(0, kassa().arg("restore").arg(&backup).args(["--shards", "2", "--into"]).arg(&restored));
    let plan = Plan::new(&restored, 1, &["--set=cluster.shards=2"]);
    let (_pods, port) = (plan.start_all(), plan.http(0));
    assert_eq!(list(port, "orders?limit=5"), before);
    send(port, "POST", "customers/ann/orders/held/capture", "{}").ok();
    go_shopping(port, "di");
    assert_same_as_export(port, &mut plan.operate(0, EXPORT));
}

#[test]
fn items_and_events_are_filtered() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, THREE_SHARDS);
    let (_pods, port) = (plan.start_all(), plan.http(0));
    for (sku, unnamed, north) in
        [("none", 0, 0), ("few", 2, 2), ("enough", 2, 3), ("elsewhere", 0, 9), ("sold", 6, 0)]
    {
        put(port, &format!("items/{sku}"), &json!({"price": "1", "locations": ["north"]}));
        put(port, &format!("items/{sku}/adjustments/1"), &json!({"count": unnamed, "reason": "count"}));
        put(
            port,
            &format!("items/{sku}/adjustments/2"),
            &json!({"count": north, "location": "north", "reason": "count"}),
        );
    }
    let purchase = json!({"payment": "external", "ship": true, "lines": [{"sku": "sold", "quantity": 2}]});
    put(port, "customers/ann/orders/1", &purchase);
    assert_eq!(fields(port, "items?available_below=5&limit=1", "sku"), ["few", "none", "sold"]);
    assert!(list(port, "items?available_below=0").is_empty());

    let mut wanted = fields(port, "events?limit=1000", "type");
    wanted.retain(|name| name == "kassa.order.paid" || name == "kassa.stock.adjusted");
    assert_eq!(wanted.len(), 11);
    assert_eq!(fields(port, "events?type=kassa.order.*&type=stock.adjusted&limit=3", "type"), wanted);
}

#[test]
fn a_bad_parameter_is_named() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, THREE_SHARDS);
    let (_pods, port) = (plan.start_all(), plan.http(0));
    let long_reference = format!("orders?reference={}", "x".repeat(257));
    // The last parameter is the bad one.
    for path in [
        "orders?customer=ann",
        "orders?id=",
        "orders?id=%00",
        "orders?id=1&id=2",
        &long_reference,
        "orders?state=paid",
        "orders?fulfilment=partial",
        "orders?state=held&fulfilment=open",
        "orders?from=2026-03-01",
        "orders?from=2026-03-02T00:00:00Z&to=2026-03-01T00:00:00Z",
        "orders?limit=0",
        "items?available_below=-1",
        "items?available_below=1&id=a",
        "customers?available_below=1",
        "events?type=kassa.order.payed",
        "events?type=",
        "reports/sales?zone=Mars",
        "reports/sales?to=2026-02-30",
        "reports/sales?to=2026-03-01T00:00:00",
        "reports/sales?to=9999-12-31",
        "reports/sales?to=2026-03-01&from=2026-03-02",
        "reports/sales?to=2026-10-01&from=2026-07-01",
    ] {
        let name = path.rsplit(['?', '&', '=']).nth(1).unwrap();
        let detail = send(port, "GET", path, "").refused(400, "bad_query");
        assert!(detail.starts_with(&format!("the parameter `{name}` ")), "{path}: {detail}");
    }
    for days in ["from=2026-07-01&to=2026-09-30", "from=1969-12-01&to=1970-01-31", "to=0001-01-01"] {
        assert_eq!(get(port, &format!("reports/sales?{days}"))["data"], json!([]));
    }
}
