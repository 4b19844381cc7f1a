//! A shop's month in two regions, from its first sale to the tax return.

use super::dated_shop::Shop;
use super::form_at;
use kassa_contract::level::Level;
use kassa_contract::money::parse_signed;
use kassa_testkit::released::contains;
use kassa_testkit::{Plan, expect, kassa, run, scratch};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;

/// Currency, region and rate, and then the net amount and the tax of sales, of refunds, of voids and of what is due.
///
/// At DE 19, the sales are 214.20 and 119. Refunded are a coat of 107.10, 10.71 of the goodwill, and the chargeback of 119.
/// At DE 7, the sale is 96.30, and 9.63 of the goodwill is refunded. At FR 5.5, ten books cost 37.98, and the refund of one fails.
const JANUARY: &str = "
    -   -  -   6    0    0    0     0   0    6    0
    EUR -  -   50   5    10   1     0   0    40   4
    EUR DE 19  280  53.2 199  37.81 100 19   181  34.39
    EUR DE 7   90   6.3  9    0.63  0   0    81   5.67
    EUR FR 5.5 36   1.98 3.6  0.19  3.6 0.19 36   1.98";
/// The hold is captured, and the failed refund is made again.
const FEBRUARY: &str = "
    EUR DE 19  100 19 0   0    0 0 100  19
    EUR FR 5.5 0   0  3.6 0.19 0 0 -3.6 -0.19";
const COLUMNS: [&str; 11] = [
    "currency",
    "tax_region",
    "rate",
    "sales_net",
    "sales_tax",
    "refunds_net",
    "refunds_tax",
    "voids_net",
    "voids_tax",
    "due_net",
    "due_tax",
];

#[test]
fn the_report_and_the_export_of_a_month_agree_also_from_a_backup() {
    let dir = scratch();
    let Some(shop) = Shop::with_clock(dir.path()) else { return };
    let cluster = format!("--url=127.0.0.1:{}", shop.plan.operator(0));
    shop.at("2024-12-20 12:00:00", || shop.open());
    // In Berlin, it is half an hour after midnight.
    shop.at("2024-12-31 23:30:00", || shop.sell());
    shop.at("2025-01-31 22:30:00", || {
        shop.refund();
        assert_eq!(report(&cluster, "2025-01")["complete"], false);
    });
    shop.at("2025-01-31 23:30:00", || {
        check_month(&cluster, "2025-01", JANUARY);
        shop.done("POST", "customers/bob/orders/held/capture", json!({}));
        let again = json!({"taxes": [{"rate": "5.5", "amount": "3.79", "tax": "0.19"}], "reason": "again"});
        shop.done("PUT", "customers/eve/orders/books/refunds/again", again);
    });
    let backup = dir.path().join("backup").display().to_string();
    shop.at("2025-03-02 12:00:00", || {
        expect(0, kassa().args(["backup", &backup, &cluster]));
        check_months(&cluster);
        let text = expect(0, kassa().args(["report", "--month=2025-02", "--zone=Europe/Berlin", &cluster]));
        expect_test::expect![[r#"
            tax by rate
              currency  region  rate  sales net  tax  refunds net   tax  voids net  tax  due net    tax
              EUR       DE        19        100   19            0     0          0    0      100     19
              EUR       FR       5.5          0    0          3.6  0.19          0    0     -3.6  -0.19
        "#]]
        .assert_eq(&text[text.find("tax by rate").unwrap()..]);
    });
    check_months(&backup);
    check_restored(dir.path(), &backup);
}

/// A restored cluster has the same months, and its orders still have their rates.
fn check_restored(dir: &Path, backup: &str) {
    let data = dir.join("restored");
    expect(0, kassa().args(["restore", backup, "--into"]).arg(&data));
    let up =
        kassa_testkit::Up::start(&data, &["--config", &data.join("restored.toml").display().to_string()]);
    check_months(&format!("--data={}", data.display()));
    let order = kassa_testkit::good(up.port, "GET", "/v1/customers/eve/orders/books");
    let taxes = json!([{"rate": "5.5", "amount": "3.79", "tax": "0.19"}]);
    let expected = json!({"tax_region": "FR", "refunds": [{"voided": {"taxes": taxes}}, {"taxes": taxes}]});
    assert!(contains(&serde_json::from_str(&order).unwrap(), &expected), "{order}");
}

#[test]
fn rates_need_level_6_and_a_month_needs_a_zone() {
    let dir = scratch();
    let shop = Shop::new(Plan::new(dir.path(), 1, &["--set=cluster.shards=2"]));
    form_at(&shop.plan, Level::LOOKUPS);
    let _pods = shop.plan.start_all();
    let line = json!({"sku": "fee", "quantity": 1, "stock": false, "unit_price": "100", "tax_rate": "19"});
    let purchase = json!({"lines": [line], "payment": "external", "currency": "EUR"});
    let row =
        json!({"lines": [line], "payment": "external", "currency": "EUR", "customer": "ann", "id": "2"});
    let refund = json!({"taxes": [{"rate": "19", "amount": "1"}], "reason": ""});
    let requests = [
        ("PUT", "customers/ann/orders/1", purchase),
        ("POST", "orders", json!({"orders": [row]})),
        ("PUT", "customers/ann/orders/1/refunds/1", refund),
    ];
    for (method, path, body) in requests.clone() {
        assert_eq!(shop.send(method, &format!("/v1/{path}"), &body)["code"], "upgrade_needed");
    }
    expect(0, &mut shop.plan.operate(0, &["upgrade", "--yes"]));
    requests.into_iter().for_each(|(method, path, body)| shop.done(method, path, body));

    run(&mut shop.plan.operate(0, &["report", "--month=2025-01"])).expect(2, "--zone Europe/Berlin");
    run(&mut shop.plan.operate(0, &["report", "--month=2025-01", "--zone=UTC", "--day=today"]))
        .expect(2, "--day");
}

impl Shop {
    fn open(&self) {
        let row = |sku, price, euros| {
            let adjustment = json!({"id": "first", "count": 99, "reason": ""});
            json!({"sku": sku, "price": price, "prices": {"EUR": euros}, "adjustment": adjustment})
        };
        let rows = [row("COAT", "100", "119"), row("TEA", "6", "107"), row("BOOK", "3", "3.60")];
        self.done("POST", "items", json!({"rows": rows}));
        let gift = json!({"id": "gift", "delta": "6", "reason": ""});
        self.done("POST", "customers", json!({"rows": [{"id": "ann", "adjustment": gift}]}));
    }

    fn buy(&self, order: &str, lines: Value, mut fields: Value) {
        (fields["lines"], fields["payment"], fields["currency"]) = (lines, "external".into(), "EUR".into());
        self.done("PUT", &format!("customers/{order}"), fields);
    }

    fn sell(&self) {
        let (coats, tea) = (line("COAT", 2, "19"), line("TEA", 1, "7"));
        let german = json!({"tax_region": "DE", "tax_included": true, "discount": "34.50"});
        self.buy("ann/orders/mixed", json!([coats, tea]), german);
        self.buy(
            "bob/orders/disputed",
            json!([line("COAT", 1, "19")]),
            json!({"tax_region": "DE", "tax_included": true}),
        );
        self.buy("eve/orders/books", vec![line("BOOK", 1, "5.5"); 10].into(), json!({"tax_region": "FR"}));
        self.buy(
            "eve/orders/unrated",
            json!([{"sku": "BOOK", "quantity": 1, "unit_price": "50", "tax": "5"}]),
            json!({}),
        );
        let cart = self.send("POST", "/orders/create/ann", &Value::Null)["order_id"].take();
        for path in [
            format!("addItem/{}/TEA", cart.as_str().unwrap()),
            format!("checkout/{}", cart.as_str().unwrap()),
        ] {
            assert_eq!(self.send("POST", &format!("/orders/{path}"), &Value::Null)["code"], Value::Null);
        }
    }

    fn refund(&self) {
        let unit = json!({"lines": [{"line": 0, "quantity": 1}], "reason": "returned"});
        let why = json!({"reason": "reversed"});
        for (method, path, body) in [
            ("PUT", "ann/orders/mixed/refunds/coat", unit.clone()),
            (
                "PUT",
                "ann/orders/mixed/refunds/sorry",
                json!({"amount": "20.34", "to": "wallet", "reason": "late"}),
            ),
            (
                "PUT",
                "bob/orders/disputed/refunds/bank",
                json!({"amount": "119", "settled": true, "reason": "fraud"}),
            ),
            ("POST", "bob/orders/disputed/refunds/bank/void", why.clone()),
            ("PUT", "eve/orders/books/refunds/failed", unit),
            ("POST", "eve/orders/books/refunds/failed/void", why),
            ("PUT", "eve/orders/unrated/refunds/part", json!({"amount": "11", "reason": "worn"})),
        ] {
            self.done(method, &format!("customers/{path}"), body);
        }
        let hold = json!({"tax_region": "DE", "tax_included": true, "hold_seconds": 86_400});
        self.buy("bob/orders/held", json!([line("COAT", 1, "19")]), hold);
    }
}

fn line(sku: &str, quantity: u64, rate: &str) -> Value {
    json!({"sku": sku, "quantity": quantity, "tax_rate": rate})
}

/// `source` is the argument that names a cluster or a backup.
fn report(source: &str, month: &str) -> Value {
    let ended = run(kassa().args(["report", "--json", "--month", month, "--zone=Europe/Berlin", source]));
    ended.expect(0, month);
    serde_json::from_str(&ended.printed).unwrap()
}

fn check_months(source: &str) {
    assert_eq!(report(source, "2024-12")["taxes"], json!([]));
    check_month(source, "2025-01", JANUARY);
    check_month(source, "2025-02", FEBRUARY);
    expect(0, kassa().args(["audit", source]));
}

fn check_month(source: &str, month: &str, table: &str) {
    let row = |line: &str| -> Value {
        COLUMNS.into_iter().zip(line.split_whitespace().map(|cell| (cell != "-").then_some(cell))).collect()
    };
    let (report, rows) = (report(source, month), Vec::from_iter(table.trim().lines().map(row)));
    assert_eq!((&report["taxes"], &report["complete"]), (&json!(rows), &json!(true)));

    let units = |cell: &Value| parse_signed(cell.as_str().unwrap()).unwrap();
    let in_euros = |column: &str| -> i128 {
        rows.iter().filter(|row| row["currency"] == "EUR").map(|row| units(&row[column])).sum()
    };
    for (kind, amount, tax) in
        [("sales", "sold", "tax"), ("refunds", "refunded", "refunded_tax"), ("voids", "voided", "voided_tax")]
    {
        let [net, summed_tax] = ["net", "tax"].map(|part| in_euros(&format!("{kind}_{part}")));
        assert_eq!(
            [net + summed_tax, summed_tax],
            [amount, tax].map(|it| units(&report["currencies"]["EUR"][it]))
        );
    }
    let due = |row: &Value| {
        let group =
            ["currency", "tax_region", "rate"].map(|it| row[it].as_str().unwrap_or_default().to_owned());
        (group, [units(&row["due_net"]), units(&row["due_tax"])])
    };
    assert_eq!(exported_sums(source, month), rows.iter().map(due).collect());
}

/// Adds up `net` and `tax` by currency, region and rate, as a spreadsheet would.
fn exported_sums(source: &str, month: &str) -> BTreeMap<[String; 3], [i128; 2]> {
    let first: jiff::civil::Date = format!("{month}-01").parse().unwrap();
    let [from, to] =
        [first, first.last_of_month().tomorrow().unwrap()].map(|day| format!("{day} Europe/Berlin"));
    let ended = run(kassa().args(["export", "taxes", "--from", &from, "--to", &to, source]));
    ended.expect(0, "time,customer,order,kind,currency,tax_region,rate,net,tax,paid_at,refund,reference\r\n");
    let mut sums = BTreeMap::<_, [i128; 2]>::new();
    for row in csv::Reader::from_reader(ended.printed.as_bytes()).records().map(Result::unwrap) {
        let [net, tax] = [7, 8].map(|at| parse_signed(&row[at]).unwrap());
        let is_refund = !["order.paid", "cart.paid", "order.refund_voided"].contains(&&row[3]);
        assert!(!row[1].is_empty() && !row[2].is_empty() && (net < 0) == is_refund, "{row:?}");
        let sum = sums.entry([4, 5, 6].map(|at| row[at].to_owned())).or_default();
        *sum = [sum[0] + net, sum[1] + tax];
    }
    sums
}
