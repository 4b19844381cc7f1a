//! Compares searches and the sales report with a full export of an idle cluster.

use super::{get, list};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use kassa_contract::money::Money;
use kassa_testkit::http::encode;
use kassa_testkit::{eventually, expect};
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Command;

/// Its days begin at 18:15 in UTC.
const ZONE: &str = "Asia/Kathmandu";
/// The columns of the report, each with the field of an order or a refund that it sums.
const OF_ORDERS: [(&str, &str); 5] = [
    ("sales", "total"),
    ("discounts", "discount"),
    ("tax", "tax"),
    ("wallet_sales", "wallet_amount"),
    ("external_sales", "external_amount"),
];
const OF_REFUNDS: [(&str, &str); 4] = [
    ("refunds", "amount"),
    ("refunded_tax", "tax"),
    ("wallet_refunds", "wallet_amount"),
    ("external_refunds", "external_amount"),
];
const OF_VOIDS: [&str; 4] =
    ["voided_refunds", "voided_tax", "voided_wallet_refunds", "voided_external_refunds"];

pub const EXPORT: &[&str] = &["export", "orders", "--format", "jsonl"];

/// `port` is a pod's port for shops, and `export` runs [`EXPORT`] on its cluster.
pub fn assert_same_as_export(port: u16, export: &mut Command) {
    eventually("the older orders are indexed", || get(port, "orders?limit=1")["truncated"] == false);
    let text = expect(0, export);
    let rows = text
        .lines()
        .filter(|line| line.starts_with('{'))
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    // The checkouts of carts have no ref.
    let mut orders: Vec<Value> = rows.filter(|order| !order["ref"].is_null()).collect();
    orders.sort_by_key(|order| order["ref"].to_string());
    let finds = |query: &str, is_wanted: &dyn Fn(&Value) -> bool| {
        let mut found = list(port, &format!("orders?limit={}&{query}", orders.len() / 3 + 1));
        assert!(found.iter().rev().map(|order| order["created_at"].as_str()).is_sorted(), "{query}");
        found.sort_by_key(|order| order["ref"].to_string());
        assert_eq!(
            found,
            orders.iter().filter(|order| is_wanted(order)).cloned().collect::<Vec<_>>(),
            "{query}"
        );
    };
    finds("", &|_| true);
    finds("state=held", &|order| order["state"] == "held");
    finds("fulfilment=open", &|order| order["fulfilment"] == "open" || order["fulfilment"] == "partial");
    for field in ["id", "reference"] {
        for value in orders.iter().filter_map(|order| order[field].as_str()).take(4) {
            finds(&format!("{field}={}", encode(value)), &|order| order[field] == value);
        }
    }
    let time = orders[0]["created_at"].as_str().unwrap();
    finds(&format!("from={time}"), &|order| order["created_at"].as_str() >= Some(time));
    finds(&format!("to={time}"), &|order| order["created_at"].as_str() < Some(time));

    for (day, mut wanted) in sums_by_day(&orders) {
        let mut found = Sums::default();
        for row in
            get(port, &format!("reports/sales?from={day}&to={day}&zone={ZONE}"))["data"].as_array().unwrap()
        {
            assert_eq!(row["day"], day);
            let columns = OF_ORDERS.iter().chain(&OF_REFUNDS).map(|(column, _)| *column).chain(["orders"]);
            columns.for_each(|column| found.add(row, column, &row[column]));
            // An export shows a voided refund with amounts of 0. The callers void a refund on its own day.
            for ((column, _), voided) in OF_REFUNDS.iter().zip(OF_VOIDS) {
                wanted.add(row, column, &row[voided]);
            }
        }
        assert_eq!(found, wanted, "{day}");
    }
}

/// The sums of one day that are not zero, by currency and column.
#[derive(Debug, Default, PartialEq)]
struct Sums(BTreeMap<(String, &'static str), i128>);

impl Sums {
    fn add(&mut self, of: &Value, column: &'static str, amount: &Value) {
        let units = Money::parse(amount.to_string().trim_matches('"')).unwrap().to_units();
        if units > 0 {
            *self.0.entry((of["currency"].to_string(), column)).or_default() += units;
        }
    }
}

fn sums_by_day(orders: &[Value]) -> BTreeMap<String, Sums> {
    let day = |time: &Value| {
        let time: Timestamp = time.as_str()?.parse().unwrap();
        Some(time.to_zoned_datetime(TimeZone::get(ZONE).unwrap()).date().to_string())
    };
    let mut days = BTreeMap::<String, Sums>::new();
    for order in orders.iter().filter(|order| order["state"] == "paid") {
        let sums = days.entry(day(&order["paid_at"]).or(day(&order["created_at"])).unwrap()).or_default();
        sums.add(order, "orders", &1.into());
        OF_ORDERS.iter().for_each(|(column, field)| sums.add(order, column, &order[field]));
        order["lines"]
            .as_array()
            .unwrap()
            .iter()
            .for_each(|line| sums.add(order, "discounts", &line["discount"]));
        for refund in order["refunds"].as_array().unwrap() {
            let sums = days.entry(day(&refund["time"]).unwrap()).or_default();
            OF_REFUNDS.iter().for_each(|(column, field)| sums.add(order, column, &refund[field]));
            sums.add(order, "external_refunds", &refund["settled_amount"]);
        }
    }
    assert!(!days.is_empty(), "no order is paid");
    days
}
