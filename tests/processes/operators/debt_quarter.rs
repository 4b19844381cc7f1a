//! A quarter of a shop that sells on invoice. The list, both reports and the exports must agree with sums that are worked out
//! here, from a table of what happened.

use super::dated_shop::Shop;
use super::form_at;
use kassa_contract::level::Level;
use kassa_contract::money::{SignedMoney, parse_signed};
use kassa_testkit::{Plan, Up, expect, good, kassa, run, scratch};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Each order has four books of 25. A row has the month, the order, what happened, and its amount or number of books. Then follow
/// the amounts that it must add to the sums that [`SUMS`] names.
const QUARTER: &str = "
    1 parts    invoice   0     sales=100 invoiced=100
    1 twice    invoice   0     sales=100 invoiced=100
    1 late     invoice   0     sales=100 invoiced=100
    1 never    invoice   0     sales=100 invoiced=100
    1 unpaid   invoice   0     sales=100 invoiced=100
    1 early    invoice   0     sales=100 invoiced=100
    1 after    invoice   20    sales=100 invoiced=80
    1 bounced  invoice   0     sales=100 invoiced=100
    1 card     external  0     sales=100 external_sales=100
    1 parts    other     40    other=40
    1 twice    other     100   other=100
    1 early    return    1     refunds=25 offset=25
    1 after    other     80    other=80
    1 bounced  other     100   other=100
    1 card     return    1     refunds=25 external_refunds=25
    2 parts    other     60    other=60
    2 twice    other     100   other=100
    2 early    other     75    other=75
    2 after    return    4     refunds=100 offset=80
    2 bounced  other     -100  other=-100
    2 late     write-off 100   refunds=100 offset=100
    2 card     fail      0     failed=25
    2 card     provider  -10   provider=-10
    3 twice    wallet    -30   wallet=-30
    3 after    other     -80   other=-80
    3 late     other     100   other=100
    3 late     void      0     voided=100 voided_offset=100
    3 never    write-off 100   refunds=100 offset=100";

/// Each sum's name above, in `/v1/reports/sales`, and in `kassa report`.
const SUMS: [[&str; 3]; 12] = [
    ["sales", "sales", "sold"],
    ["external_sales", "external_sales", "sold_external"],
    ["invoiced", "invoiced_sales", "sold_invoiced"],
    ["refunds", "refunds", "refunded"],
    ["external_refunds", "external_refunds", "refunded_external"],
    ["offset", "offset_refunds", "refunded_offset"],
    ["voided", "voided_refunds", "voided"],
    ["voided_offset", "voided_offset_refunds", "voided_offset"],
    ["failed", "failed_refunds", "refunds_failed"],
    ["provider", "provider_payments", "provider_payments"],
    ["wallet", "wallet_payments", "wallet_payments"],
    ["other", "other_payments", "other_payments"],
];
const DUE_AT: &str = "2025-02-01T00:00:00.000Z";

struct Row {
    month: u8,
    order: &'static str,
    what: &'static str,
    number: &'static str,
    sums: BTreeMap<&'static str, i128>,
}

fn rows() -> impl Iterator<Item = Row> {
    QUARTER.trim().lines().map(|line| {
        let words: Vec<_> = line.split_whitespace().collect();
        let sums =
            words[4..].iter().filter_map(|it| it.split_once('=')).map(|(name, sum)| (name, units(sum)));
        Row {
            month: words[0].parse().unwrap(),
            order: words[1],
            what: words[2],
            number: words[3],
            sums: sums.collect(),
        }
    })
}

fn units(amount: &str) -> i128 {
    parse_signed(amount).unwrap_or_else(|| panic!("{amount:?} is no amount"))
}

fn sum(month: u8, name: &str) -> i128 {
    rows().filter(|row| row.month == month).filter_map(|row| row.sums.get(name).copied()).sum()
}

/// What is outstanding at the end of a month, for each order on which anything is.
fn debts(month: u8) -> BTreeMap<String, i128> {
    let mut debts = BTreeMap::<_, i128>::new();
    for row in rows().filter(|row| row.month <= month) {
        let of = |names: &[&str]| names.iter().filter_map(|name| row.sums.get(name)).sum::<i128>();
        *debts.entry(row.order.to_owned()).or_default() +=
            of(&["invoiced", "voided_offset"]) - of(&["offset", "failed", "provider", "wallet", "other"]);
    }
    debts.retain(|_, debt| *debt != 0);
    debts
}

fn books(payment: &str) -> Value {
    let line = json!({"sku": "book", "quantity": 4, "stock": false, "unit_price": "25", "tax_rate": "7"});
    json!({"lines": [line], "currency": "EUR", "tax_included": true, "payment": payment})
}

fn act(shop: &Shop, Row { month, order, what, number, .. }: Row) {
    let (method, below, body) = match what {
        "invoice" | "external" => {
            let mut purchase = books(what);
            (purchase["reference"], purchase["wallet_amount"]) =
                (format!("no-{order}").into(), number.into());
            purchase["due_at"] = json!((what == "invoice").then_some(DUE_AT));
            ("PUT", String::new(), purchase)
        }
        "return" => {
            let lines = json!([{"line": 0, "quantity": number.parse::<u8>().unwrap()}]);
            ("PUT", "/refunds/r".to_owned(), json!({"lines": lines, "reason": what}))
        }
        "write-off" => ("PUT", "/refunds/r".to_owned(), json!({"amount": number, "reason": what})),
        "fail" | "void" => ("POST", format!("/refunds/r/{what}"), json!({"reason": what})),
        via => ("PUT", format!("/payments/{month}"), json!({"amount": number, "via": via, "reason": "=1+1"})),
    };
    shop.done(method, &format!("customers/{order}/orders/{order}{below}"), body);
}

#[test]
fn the_list_the_reports_and_the_exports_of_a_quarter_agree_also_from_a_backup() {
    let dir = scratch();
    let Some(shop) = Shop::with_clock(dir.path()) else { return };
    let cluster = format!("--url=127.0.0.1:{}", shop.plan.operator(0));
    shop.at("2024-12-20 12:00:00", || {
        let gift = json!({"id": "gift", "delta": "20", "currency": "EUR", "reason": ""});
        shop.done("POST", "customers", json!({"rows": [{"id": "after", "adjustment": gift}]}));
    });
    for month in 1..=3 {
        shop.at(&format!("2025-0{month}-15 12:00:00"), || {
            rows().filter(|row| row.month == month).for_each(|row| act(&shop, row));
            assert_eq!(listed(shop.plan.http(0)), debts(month));
        });
    }
    let backup = dir.path().join("backup").display().to_string();
    shop.at("2025-04-02 12:00:00", || {
        expect(0, kassa().args(["backup", &backup, &cluster]));
        check_route(shop.plan.http(0));
        check_books(&cluster);
        let text = expect(0, kassa().args(["report", "--month=2025-02", "--zone=UTC", &cluster]));
        expect_test::expect![[r#"
            in EUR
              sold                  0 in 0 checkouts
                external            0 in 0
              refunded              200 in 2 refunds
                external            0 in 0
              wallets topped up     0
              wallets adjusted down 0
              tax in sales          0
              tax in refunds        13.08
              sold on invoice       0
              refunds offset        180
              offsets voided        0
              refunds failed        25
              paid via provider     -10
              paid via wallet       0
              paid via other        135
        "#]]
        .assert_eq(&text[text.find("in EUR").unwrap()..text.find("without a currency").unwrap()]);
    });
    check_books(&backup);

    let data = dir.path().join("restored");
    expect(0, kassa().args(["restore", &backup, "--into"]).arg(&data));
    let up = Up::start(&data, &["--config", &data.join("restored.toml").display().to_string()]);
    assert_eq!(listed(up.port), debts(3));
    check_route(up.port);
}

fn get(port: u16, path: &str) -> Value {
    serde_json::from_str(&good(port, "GET", path)).unwrap()
}

/// Pages through the orders with money outstanding. Only the first request names the conditions.
fn listed(port: u16) -> BTreeMap<String, i128> {
    let (mut found, mut query) = (Vec::new(), "outstanding=nonzero&order=oldest".to_owned());
    loop {
        let page = get(port, &format!("/v1/orders?limit=2&{query}"));
        found.extend(page["data"].as_array().unwrap().clone());
        let Some(cursor) = page["cursor"].as_str() else { break };
        query = format!("cursor={cursor}");
    }
    assert!(found.is_sorted_by_key(|order| order["created_at"].as_str()));
    let debt = |order: &Value| {
        (order["id"].as_str().unwrap().to_owned(), units(order["outstanding"].as_str().unwrap()))
    };
    found.iter().map(debt).collect()
}

fn check_route(port: u16) {
    let report = get(port, "/v1/reports/sales?from=2025-01-01&to=2025-03-31");
    let days = report["data"].as_array().unwrap();
    assert_eq!(days.len(), 3);
    for (month, day) in (1..).zip(days) {
        let of = |key: &str| units(day[key].as_str().unwrap());
        SUMS.iter()
            .for_each(|[name, key, _]| assert_eq!(of(key), sum(month, name), "{key} of month {month}"));
        assert_eq!(of("sales"), of("wallet_sales") + of("external_sales") + of("invoiced_sales"));
        for refunds in ["", "voided_"] {
            let parts = ["wallet", "external", "offset"].map(|part| of(&format!("{refunds}{part}_refunds")));
            assert_eq!(of(&format!("{refunds}refunds")), parts.iter().sum::<i128>());
        }
    }
}

/// `source` is the argument that names a cluster or a backup.
fn check_books(source: &str) {
    expect(0, kassa().args(["audit", source]));
    let entries = export(source, "entries");
    for month in 1..=3 {
        let ended =
            run(kassa().args(["report", "--json", &format!("--month=2025-0{month}"), "--zone=UTC", source]));
        ended.expect(0, "\"complete\":true");
        let report = serde_json::from_str::<Value>(&ended.printed).unwrap()["currencies"]["EUR"].take();
        for [name, _, key] in SUMS {
            assert_eq!(units(report[key].as_str().unwrap()), sum(month, name), "{key} of month {month}");
        }
        check_entries(&entries, month);
    }
    let orders = export(source, "orders");
    assert!(orders.iter().all(|it| it["due_at"] == if it["payment"] == "invoice" { DUE_AT } else { "" }));
    let exported = orders.iter().map(|it| (it["id"].clone(), units(&it["outstanding"])));
    assert_eq!(exported.filter(|(_, debt)| *debt != 0).collect::<BTreeMap<_, _>>(), debts(3));
}

/// Sums the entries as "Book a period" says.
fn check_entries(entries: &[BTreeMap<String, String>], month: u8) {
    let (mut owed, mut by_provider, mut by_bank) = (BTreeMap::<_, i128>::new(), 0, 0);
    for entry in
        entries.iter().filter(|it| !it["order"].is_empty() && it["time"] < format!("2025-0{}", month + 1))
    {
        assert_eq!(entry["reference"], format!("no-{}", entry["order"]));
        *owed.entry(entry["order"].clone()).or_default() += units(&entry["outstanding_delta"]);
        if entry["time"].starts_with(&format!("2025-0{month}")) {
            let sign = match &*entry["kind"] {
                "order.paid" | "order.payment_recorded" | "order.refund_failed" | "order.refund_voided" => 1,
                "order.refunded" | "order.credited" | "order.refund_settled" => -1,
                _ => 0,
            };
            by_provider += sign * (units(&entry["external_amount"]) + units(&entry["settled_amount"]));
            by_bank += if entry["via"] == "other" { units(&entry["currency_amount"]) } else { 0 };
        }
        assert!(entry["via"].is_empty() || entry["reason"] == "'=1+1", "a reason stays text");
    }
    owed.retain(|_, debt| *debt != 0);
    assert_eq!(owed, debts(month));
    let statement = ["75", "15", "0"][usize::from(month) - 1];
    assert_eq!((SignedMoney(by_provider).to_string(), by_bank), (statement.to_owned(), sum(month, "other")));
}

fn export(source: &str, table: &str) -> Vec<BTreeMap<String, String>> {
    let ended = run(kassa().args(["export", table, source]));
    ended.expect(0, "outstanding");
    csv::Reader::from_reader(ended.printed.as_bytes()).deserialize().map(Result::unwrap).collect()
}

#[test]
fn debts_and_lines_outside_tax_need_level_7() {
    let dir = scratch();
    let shop = Shop::new(Plan::new(dir.path(), 1, &["--set=cluster.shards=2"]));
    form_at(&shop.plan, Level::TAX_RATES);
    let _pods = shop.plan.start_all();
    shop.done("PUT", "customers/ann/orders/card", books("external"));
    shop.done("PUT", "customers/ann/orders/card/refunds/r", json!({"amount": "5", "reason": ""}));
    let mut row = books("invoice");
    (row["customer"], row["id"]) = ("ann".into(), "row".into());
    let mut gift = books("external");
    gift["lines"][0]["tax_rate"] = "none".into();
    let requests = [
        ("PUT", "customers/ann/orders/1", books("invoice")),
        ("POST", "orders", json!({"orders": [row]})),
        (
            "PUT",
            "customers/ann/orders/card/payments/1",
            json!({"amount": "-1", "via": "provider", "reason": ""}),
        ),
        ("POST", "customers/ann/orders/card/refunds/r/fail", json!({"reason": ""})),
        ("PUT", "customers/ann/orders/gift", gift),
        ("GET", "orders?outstanding=nonzero", Value::Null),
    ];
    for (method, path, body) in &requests {
        assert_eq!(shop.send(method, &format!("/v1/{path}"), body)["code"], "upgrade_needed", "{path}");
    }
    let today = || get(shop.plan.http(0), "/v1/reports/sales")["data"][0]["refunds"].take();
    assert_eq!(today(), "5");
    expect(0, &mut shop.plan.operate(0, &["upgrade", "--yes"]));
    requests.into_iter().for_each(|(method, path, body)| shop.done(method, path, body));
    assert_eq!(listed(shop.plan.http(0))["card"], units("-4"));
}
