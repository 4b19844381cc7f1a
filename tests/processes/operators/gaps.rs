//! A report or an export says so if its period may lack sales: after a jump of the clock, and after a restore.

use super::dated_shop::Shop;
use kassa_testkit::{expect, kassa, run, scratch};
use serde_json::{Value, json};

fn sell(shop: &Shop, id: &str) {
    let line = json!({"sku": "fee", "quantity": 1, "stock": false, "unit_price": "1"});
    // Each of the two shards has one of these customers.
    for customer in ["ann", "bob", "eve", "max"] {
        shop.done(
            "PUT",
            &format!("customers/{customer}/orders/{id}"),
            json!({"lines": [line], "payment": "external"}),
        );
    }
}

/// The report's `complete` and `forked`. The export of the same month must say the same.
fn marks(source: &str, month: &str) -> (bool, bool) {
    let ended = run(kassa().args(["report", "--json", "--month", month, "--zone=UTC", source]));
    ended.expect(0, month);
    let report: Value = serde_json::from_str(&ended.printed).unwrap();
    let [from, until] = ["from", "until"].map(|key| report[key].as_str().unwrap());
    let said = expect(0, kassa().args(["export", "taxes", "--from", from, "--to", until, source]));
    let marks = (!said.contains("incomplete"), said.contains("the history forked"));
    assert_eq!((&report["complete"], &report["forked"]), (&marks.0.into(), &marks.1.into()), "{said}");
    marks
}

#[test]
fn a_period_is_incomplete_while_its_sales_may_have_a_later_time() {
    let dir = scratch();
    let Some(shop) = Shop::with_clock(dir.path()) else { return };
    let cluster = format!("--url=127.0.0.1:{}", shop.plan.operator(0));
    let backup = dir.path().join("backup").display().to_string();
    shop.at("2024-12-20 12:00:00", || sell(&shop, "first"));
    shop.at("2025-02-10 12:00:00", || sell(&shop, "before"));
    shop.at("2125-02-11 12:00:00", || sell(&shop, "ahead"));
    shop.at("2025-03-05 12:00:00", || {
        sell(&shop, "after");
        kassa_testkit::eventually("status warns", || {
            expect(0, kassa().args(["status", &cluster])).contains("ahead of the clocks")
        });
        expect(0, kassa().args(["backup", &backup, &cluster]));
        for source in [&cluster, &backup] {
            assert_eq!(
                ["2025-01", "2025-02", "2025-03"].map(|month| marks(source, month).0),
                [true, false, false]
            );
        }
    });
    shop.at("2125-02-12 12:00:00", || assert_eq!(marks(&cluster, "2025-03"), (true, false)));
}

#[test]
fn the_months_that_a_restore_has_touched_say_that_the_history_forked() {
    let dir = scratch();
    let Some(shop) = Shop::with_clock(dir.path()) else { return };
    let cluster = format!("--url=127.0.0.1:{}", shop.plan.operator(0));
    let [before, after] = ["before", "after"].map(|name| dir.path().join(name).display().to_string());
    shop.at("2024-12-20 12:00:00", || sell(&shop, "first"));
    shop.at("2025-02-10 12:00:00", || {
        sell(&shop, "saved");
        expect(0, kassa().args(["backup", &before, &cluster]));
    });
    assert_eq!(marks(&before, "2025-01"), (true, false));

    let restored = dir.path().join("restored");
    expect(0, kassa().args(["restore", &before, "--pods=1", "--into"]).arg(&restored));
    let Some(shop) = Shop::with_clock(&restored) else { return };
    let cluster = format!("--url=127.0.0.1:{}", shop.plan.operator(0));
    shop.at("2025-04-10 12:00:00", || sell(&shop, "again"));
    shop.at("2025-06-02 12:00:00", || {
        expect(0, kassa().args(["backup", &after, &cluster]));
        for source in [&cluster, &after] {
            let months = ["2025-01", "2025-02", "2025-03", "2025-04", "2025-05"];
            assert_eq!(
                months.map(|month| marks(source, month)),
                [false, true, true, true, false].map(|it| (true, it))
            );
        }
    });
}
