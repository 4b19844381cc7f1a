//! Actors and items' names survive a restore, and a void is no sale for the console or the metrics.

use super::*;
use kassa_testkit::printed;

#[test]
fn a_backup_keeps_who_did_what_and_a_void_is_no_sale() {
    let (dir, started) = (scratch(), jiff::Timestamp::now().to_string());
    let tokens = dir.path().join("tokens");
    let (_, token) = printed(
        kassa().args("token new --right shop --right operate --name packer-2 --dir".split(' ')).arg(&tokens),
    );
    let plan = Plan::new(
        dir.path(),
        1,
        &["--set=cluster.shards=2", &format!("--set=api.tokens={}", tokens.display())],
    );
    let shop = Shop { pods: plan.start_all(), plan, dir };
    let bearer = format!("Authorization: Bearer {}\r\n", token.trim());
    let write = |method: &str, path: &str, body: Value| {
        let head = format!("{method} /v1/{path} HTTP/1.1\r\nHost: localhost\r\n{bearer}");
        let answer = exchange(shop.plan.http(0), &head, body.to_string().as_bytes());
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    };
    let back_up = || expect(0, shop.backup(&[]).env("KASSA_TOKEN", token.trim()));
    let read = |path: &str| {
        let answer = exchange(
            shop.plan.operator(0),
            &format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n{bearer}"),
            b"",
        );
        answer.split_once("\r\n\r\n").unwrap().1.to_owned()
    };

    write("PUT", "items/MUG", json!({"price": "7", "name": "=Mug; red"}));
    write("PUT", "items/MUG/adjustments/a", json!({"delta": 9, "reason": "delivery"}));
    back_up();
    write("PUT", "items/PEN", json!({"price": "1", "name": "Pen"}));
    write(
        "PUT",
        "customers/ann/orders/1",
        json!({"lines": [{"sku": "MUG", "quantity": 1}], "payment": "external", "ship": true}),
    );
    write("PUT", "customers/ann/orders/1/shipments/s", json!({}));
    write("POST", "customers/ann/orders/1/shipments/s/void", json!({"reason": "still here"}));
    write(
        "PUT",
        "customers/ann/orders/1/refunds/r",
        json!({"settled": true, "amount": "5", "reason": "dispute"}),
    );
    write("POST", "customers/ann/orders/1/refunds/r/void", json!({"reason": "won"}));
    back_up();

    let today: Value = serde_json::from_str(&read("/ledger/today")).unwrap();
    let has_passed_midnight = !today["time"].as_str().unwrap().starts_with(&started[..10]);
    assert!(
        contains(&today, &json!({"sold": "7", "refunded": "5", "voided": "5"})) || has_passed_midnight,
        "{today}"
    );
    eventually("the metrics have one sale", || read("/metrics").contains("\nkassa_sold_total 7.0\n"));

    let export = |table| {
        printed(kassa().args(["export", table, &shop.path("backup")]).env("TMPDIR", shop.dir.path())).1
    };
    let (items, entries) = (export("items"), export("entries"));
    assert!(items.contains(",\"'=Mug; red\"\r\n") && items.contains(",Pen\r\n"), "{items}");
    for kind in ["item.changed", "stock.adjusted", "order.shipment_voided", "order.refund_settled"] {
        assert!(
            entries.lines().any(|row| row.contains(kind) && row.contains(",packer-2,")),
            "{kind}: {entries}"
        );
    }
}
