//! Files two quarters of a shop in three regions. The shop begins with the data of 0.12.0, in which a trimmed sale of 2024 has a
//! refund. Both tables of each report must equal sums that are worked out here, from a table of what happened.

use super::dated_shop::Shop;
use kassa_contract::money::parse_signed;
use kassa_testkit::released::recorded;
use kassa_testkit::{expect, kassa, run, scratch};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::process::Command;

/// A row has the time in UTC, the order, and what happened. A sale has its region, and a line of two units for each `RATE:PRICE`.
/// A return has the index of the line of which one unit comes back. Prices include tax, and have an exact net amount.
const HISTORY: &str = "
    2025-02-01T12:00 home     external DE      19:119 7:107 none:50
    2025-02-01T12:00 paris    external FR      20:120 5.5:211
    2025-02-01T12:00 business invoice  reverse 0:100 none:500
    2025-02-01T12:00 disputed external DE      19:238
    2025-02-01T12:00 home     return   1
    2025-02-01T12:00 disputed provider -476
    2025-03-31T21:30 last     invoice  FR      20:60
    2025-03-31T21:30 disputed return   0
    2025-03-31T22:30 first    external DE      7:53.5
    2025-03-31T22:30 last     return   0
    2025-05-01T12:00 business other    1200
    2025-05-01T12:00 business return   1
    2025-05-01T12:00 paris    return   1
    2025-05-01T12:00 first    return   0
    2025-05-01T12:00 disputed provider 476
    2025-05-01T12:00 disputed void     0";

/// The quarter of the sale, the region and the rate.
type Group = [String; 3];
/// The net amount and the tax that are due.
type Due = BTreeMap<Group, [i128; 2]>;

fn rows() -> impl Iterator<Item = Vec<&'static str>> {
    HISTORY.trim().lines().map(|line| line.split_whitespace().collect())
}

/// In Berlin, the second quarter began at 22:00 UTC.
fn quarter_of(time: &str) -> &'static str {
    if time < "2025-03-31T22:00" { "2025-Q1" } else { "2025-Q2" }
}

fn units(amount: &str) -> i128 {
    parse_signed(amount).unwrap_or_else(|| panic!("{amount:?} is no amount"))
}

fn add(due: &mut Due, group: [&str; 3], [net, tax]: [i128; 2]) {
    let sums = due.entry(group.map(str::to_owned)).or_default();
    *sums = [sums[0] + net, sums[1] + tax];
}

fn expected(quarter: &str) -> Due {
    let mut due = Due::new();
    if quarter == "2025-Q1" {
        add(&mut due, ["2024-Q4", "FR", "20"], ["-51", "-9"].map(units));
    }
    for row in rows().filter(|row| quarter_of(row[0]) == quarter) {
        let sale = rows().find(|it| it[1] == row[1]).unwrap();
        let (lines, count) = match row[2] {
            "external" | "invoice" => (&sale[4..], 2),
            "return" | "void" => {
                (&sale[4 + row[3].parse::<usize>().unwrap()..][..1], if row[2] == "void" { 1 } else { -1 })
            }
            _ => continue,
        };
        for (rate, price) in lines.iter().filter_map(|line| line.split_once(':')) {
            let permille = if rate == "none" { 0 } else { units(rate) / units("0.1") };
            let net = units(price) * 1_000 / (1_000 + permille);
            add(&mut due, [quarter_of(sale[0]), sale[3], rate], [count * net, count * (units(price) - net)]);
        }
    }
    due
}

fn purchase(order: &str, payment: &str, region: &str, lines: &[&str]) -> Value {
    let line = |(rate, price)| json!({"sku": "lamp", "quantity": 2, "stock": false, "unit_price": price, "tax_rate": rate});
    let lines = Value::from_iter(lines.iter().filter_map(|it| it.split_once(':')).map(line));
    let reference = (!order.is_empty()).then(|| format!("no-{order}"));
    json!({"lines": lines, "currency": "EUR", "payment": payment, "tax_included": true, "tax_region": region, "reference": reference})
}

fn act(shop: &Shop, row: &[&str]) {
    let (method, below, body) = match row[2] {
        "external" | "invoice" => ("PUT", String::new(), purchase(row[1], row[2], row[3], &row[4..])),
        "return" => {
            let lines = json!([{"line": row[3].parse::<u8>().unwrap(), "quantity": 1}]);
            ("PUT", "/refunds/back".to_owned(), json!({"lines": lines, "reason": ""}))
        }
        "void" => ("POST", "/refunds/back/void".to_owned(), json!({"reason": ""})),
        via => ("PUT", format!("/payments/{}", row[3]), json!({"amount": row[3], "via": via, "reason": ""})),
    };
    shop.done(method, &format!("customers/{0}/orders/{0}{below}", row[1]), body);
}

#[test]
fn both_tables_of_two_quarters_are_as_worked_out_also_from_a_backup() {
    let dir = scratch();
    let Some(shop) = Shop::with_clock(dir.path()) else { return };
    expect(
        0,
        Command::new("tar").arg("-xf").arg(&recorded("tax-quarter.tgz")[0].path).current_dir(dir.path()),
    );
    let cluster = format!("--url=127.0.0.1:{}", shop.plan.operator(0));
    shop.at("2025-01-20 12:00:00", || {
        expect(0, kassa().args(["upgrade", "--yes", &cluster]));
        let padded = purchase("", "external", "FR ", &["20:120"]);
        shop.done("PUT", "customers/old/orders/padded", padded.clone());
        assert_eq!(shop.send("PUT", "/v1/customers/old/orders/new", &padded)["pointer"], "/tax_region");
    });
    for rows in Vec::from_iter(rows()).chunk_by(|a, b| a[0] == b[0]) {
        shop.at(&format!("{}:00", rows[0][0].replace('T', " ")), || {
            rows.iter().for_each(|row| act(&shop, row))
        });
    }
    let backup = dir.path().join("backup").display().to_string();
    shop.at("2025-07-02 12:00:00", || {
        expect(0, kassa().args(["backup", &backup, &cluster]));
        check_quarters(&cluster);
        let text = expect(0, kassa().args(["report", "--quarter=2025-Q2", "--zone=Europe/Berlin", &cluster]));
        expect_test::expect![[r#"
            tax by rate
              currency  region   rate  sales net  tax  refunds net  tax  voids net  tax  due net  tax
              EUR       DE         19          0    0            0    0        200   38      200   38
              EUR       DE          7        100    7           50  3.5          0    0       50  3.5
              EUR       FR         20          0    0           50   10          0    0      -50  -10
              EUR       FR        5.5          0    0          200   11          0    0     -200  -11
              EUR       reverse  none          0    0          500    0          0    0     -500    0
            tax by the quarter of the sale
              sold in  currency  region   rate  sales net  tax  refunds net  tax  voids net  tax  due net  tax
              2025-Q2  EUR       DE          7        100    7           50  3.5          0    0       50  3.5
              2025-Q1  EUR       DE         19          0    0            0    0        200   38      200   38
              2025-Q1  EUR       FR         20          0    0           50   10          0    0      -50  -10
              2025-Q1  EUR       FR        5.5          0    0          200   11          0    0     -200  -11
              2025-Q1  EUR       reverse  none          0    0          500    0          0    0     -500    0
        "#]]
        .assert_eq(&text[text.find("tax by rate").unwrap()..]);
        run(kassa().args(["report", "--quarter=2025-Q2", &cluster])).expect(2, "--quarter needs --zone");
    });
    check_quarters(&backup);
}

/// `source` is the argument that names a cluster or a backup.
fn check_quarters(source: &str) {
    expect(0, kassa().args(["audit", source]));
    for (quarter, from, to) in
        [("2025-Q1", "2025-01-01", "2025-04-01"), ("2025-Q2", "2025-04-01", "2025-07-01")]
    {
        let ended =
            run(kassa().args(["report", "--json", "--quarter", quarter, "--zone=Europe/Berlin", source]));
        ended.expect(0, "\"complete\":true");
        let (report, expected) = (serde_json::from_str::<Value>(&ended.printed).unwrap(), expected(quarter));
        assert_eq!(due_in(&report["taxes_by_quarter"]), expected, "{quarter}");
        let mut by_rate = Due::new();
        expected.iter().for_each(|([_, region, rate], sums)| add(&mut by_rate, ["", region, rate], *sums));
        assert_eq!(due_in(&report["taxes"]), by_rate, "{quarter}");
        assert_eq!(exported(source, from, to), expected, "{quarter}");
    }
}

fn due_in(table: &Value) -> Due {
    let mut due = Due::new();
    for row in table.as_array().unwrap() {
        let cell = |key: &str| row[key].as_str().unwrap_or_default();
        add(
            &mut due,
            ["sale_quarter", "tax_region", "rate"].map(cell),
            ["due_net", "due_tax"].map(cell).map(units),
        );
    }
    due
}

/// Adds up the export's rows, as a spreadsheet would.
fn exported(source: &str, from: &str, to: &str) -> Due {
    let [from, to] = [from, to].map(|day| format!("{day} Europe/Berlin"));
    let ended = run(kassa().args(["export", "taxes", "--from", &from, "--to", &to, source]));
    ended.expect(0, "paid_at,refund,reference");
    let mut due = Due::new();
    for row in csv::Reader::from_reader(ended.printed.as_bytes()).deserialize::<BTreeMap<String, String>>() {
        let row = row.unwrap();
        assert_eq!(row["reference"], format!("no-{}", row["order"]));
        assert_eq!(row["refund"].is_empty(), row["kind"] == "order.paid");
        let quarter =
            if row["paid_at"].starts_with("2024-11-15") { "2024-Q4" } else { quarter_of(&row["paid_at"]) };
        add(
            &mut due,
            [quarter, &row["tax_region"], &row["rate"]],
            [&row["net"], &row["tax"]].map(|it| units(it)),
        );
    }
    due
}
