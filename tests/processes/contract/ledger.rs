//! The ledger under `/v1`: what the old routes did shows in accounts, statements and the feed.

use super::shop::shop;
use kassa_testkit::eventually_some;
use kassa_testkit::http::encode;
use serde_json::{Value, json};

#[track_caller]
fn get(path: &str) -> Value {
    let response = shop().get(path);
    assert_eq!(response.status, 200, "{response:?}");
    serde_json::from_str(&response.body).unwrap()
}

/// The elements of all pages, and the last cursor. `first` is the parameters of the first page alone.
fn follow(path: &str, first: &str, limit: usize) -> (Vec<Value>, Value) {
    let (mut all, mut start) = (Vec::new(), first.to_owned());
    loop {
        let page = get(&format!("{path}?limit={limit}&{start}"));
        let data = page["data"].as_array().unwrap();
        assert!(data.len() <= limit && page["truncated"] == false, "{page}");
        all.extend(data.iter().cloned());
        if page["has_more"] == false {
            return (all, page["cursor"].clone());
        }
        start = format!("cursor={}", page["cursor"].as_str().unwrap());
    }
}

fn lines(entries: &[Value]) -> Vec<String> {
    let line = |it: &Value| {
        ["version", "kind", "delta", "balance"].map(|name| it[name].to_string().replace('"', "")).join(" ")
    };
    entries.iter().map(line).collect()
}

/// A user with 10 buys 2 of 5 units for 1.25 each, and cancels. Gives the user, the item and the cart, once stock has the sale.
fn sell_and_refund() -> (String, String, String) {
    let shop = shop();
    let (user, item) = (shop.user("10"), shop.item("1.25", 5));
    let cart = shop.order(&user, &[(&item, 2)]);
    shop.checkout(&cart).ok();
    shop.post(&format!("/payment/cancel/{user}/{cart}")).ok();
    let sold = json!({
        "sku": item, "price": "1.25", "available": 3, "reserved": 0, "held": 0, "on_hand": 3, "version": 3,
        "committed": 0, "prices": {}, "has_price": true, "for_sale": true, "locations": {}, "name": null,
    });
    eventually_some("the sale is confirmed", || {
        Some(get(&format!("/v1/items/{item}"))).filter(|found| *found == sold).ok_or("it is not")
    });
    (user, item, cart)
}

#[test]
fn a_statement_explains_the_balance_page_by_page() {
    let (user, item, cart) = sell_and_refund();
    shop().post(&format!("/payment/pay/{user}/11")).refused(409, "insufficient_credit");
    assert_eq!(
        get(&format!("/v1/customers/{user}")),
        json!({"id": user, "balance": "10", "version": 4, "balances": {}})
    );
    let (wallet, cursor) = follow(&format!("/v1/customers/{user}/entries"), "", 3);
    assert_eq!(
        lines(&wallet),
        [
            "4 cart.cancelled 2.5 10",
            "3 cart.paid -2.5 7.5",
            "2 wallet.adjusted 10 10",
            "1 customer.opened 0 0"
        ]
    );
    assert_eq!(
        (&wallet[1]["amount"], &wallet[1]["cart"], cursor),
        (&json!("2.5"), &json!(cart), Value::Null)
    );

    let (stock, _) = follow(&format!("/v1/items/{item}/entries"), "", 1);
    assert_eq!(lines(&stock), ["3 stock.sold -2 3", "2 stock.adjusted 5 5", "1 item.opened 0 0"]);
    let sold = json!({
        "kind": "stock.sold", "time": stock[0]["time"], "account": {"type": "item", "id": item}, "version": 3, "delta": "-2", "balance": "3",
        "held": 0, "price": "1.25", "amount": null, "order": null, "cart": cart, "refund": null, "adjustment": null, "reason": null,
        "committed": 0, "currency": null, "currency_delta": null, "currency_balance": null, "currency_amount": null,
        "wallet_amount": null, "external_amount": null, "shipment": null, "expires_at": null, "replaced_by": null, "item": null,
        "actor": null, "settled_amount": null, "refund_reference": null, "shipment_reference": null,
        "taxes": null, "tax_region": null,
        "offset_amount": null, "outstanding_delta": null, "payment": null, "payment_reference": null, "via": null,
    });
    assert_eq!(stock[0], sold);
    let time = |entry: &Value| entry["time"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap();
    assert!(time(&wallet[1]) <= time(&stock[0]), "a sale is stamped no earlier than its checkout");
    assert!(time(&stock[0]).duration_until(jiff::Timestamp::now()).as_secs().abs() < 600);
}

#[test]
fn the_feed_has_each_entry_once_from_a_cursor_from_a_time_and_in_parts() {
    let cursor = get("/v1/events?from=now")["cursor"].as_str().unwrap().to_owned();
    let (user, _, _) = sell_and_refund();
    let (statement, _) = follow(&format!("/v1/customers/{user}/entries"), "", 100);
    let own = |first: &str| {
        let (events, cursor) = follow("/v1/events", first, 1_000);
        assert!(cursor.is_string(), "the feed always gives a cursor");
        events.into_iter().filter(|it| it["subject"] == format!("customers/{user}")).collect::<Vec<_>>()
    };
    let events = own(&format!("cursor={cursor}"));
    assert!(events.iter().map(|it| &it["data"]).eq(statement.iter().rev()), "{events:?}");
    let paid = json!({
        "specversion": "1.0", "id": events[2]["id"], "source": "/kassa", "type": "kassa.cart.paid", "subject": format!("customers/{user}"),
        "time": statement[1]["time"], "datacontenttype": "application/json", "data": statement[1],
        "history": events[0]["history"].as_str().unwrap(),
    });
    assert_eq!(events[2], paid);
    let from = format!("from={}", events[0]["time"].as_str().unwrap());
    assert_eq!(own(&from), events);
    assert_eq!((0..3).flat_map(|i| own(&format!("{from}&part={i}/3"))).collect::<Vec<_>>(), events);
}

#[test]
fn a_list_shows_each_account_once() {
    let shop = shop();
    let items: Vec<String> = (0..30).map(|_| shop.item("1", 0)).collect();
    let (listed, _) = follow("/v1/items", "", 200);
    for item in &items {
        assert_eq!(listed.iter().filter(|it| it["sku"] == **item).count(), 1);
    }
    let chosen = get(&format!("/v1/items?id={}&id=unknown&id={}", items[1], items[0]));
    assert!(
        chosen["data"].as_array().unwrap().iter().map(|it| &it["sku"]).eq([&items[1], &items[0]]),
        "{chosen}"
    );
}

#[test]
fn a_bad_request_is_told_what_is_wrong() {
    let shop = shop();
    for (query, name) in [
        ("limit=1001", "`limit`"),
        ("from=yesterday", "`from`"),
        ("part=3/3", "`part`"),
        ("limt=5", "`limt`"),
    ] {
        let detail = shop.get(&format!("/v1/events?{query}")).refused(400, "bad_query");
        assert!(detail.contains(name), "{detail}");
    }
    assert_eq!(get(&format!("/v1/items?{}", ["id=none"; 128].join("&")))["data"], json!([]));
    shop.get(&format!("/v1/items?{}", ["id=none"; 129].join("&"))).refused(400, "bad_query");
    let (user, other) = (shop.user("1"), shop.user("1"));
    let cursor = get(&format!("/v1/customers/{user}/entries?limit=1"))["cursor"].as_str().unwrap().to_owned();
    for path in [&format!("/v1/customers/{other}/entries"), "/v1/customers", "/v1/events"] {
        shop.get(&format!("{path}?cursor={cursor}")).refused(400, "bad_cursor");
    }
    shop.get(&format!("/v1/customers/{user}/entries?cursor={}", &cursor[1..])).refused(400, "bad_cursor");
    shop.get(&format!("/v1/items/{}/entries", encode("no/such <item>"))).refused(404, "item_not_found");
    shop.get("/v1/customers/nobody").refused(404, "user_not_found");
    shop.get("/v1/items/%FF").refused(400, "bad_id");
}
