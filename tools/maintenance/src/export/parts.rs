//! The tables that list parts of a record, such as an item's locations. Their JSON has the fields of their CSV, without
//! those that serve only an import.

use super::output::{Csv, Rows};
use kassa_books::shapes::{ItemOrCustomer, Order};
use kassa_client::csv::{self, id_check};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};
use std::io;

pub const SHIPMENTS: &[&str] = &[
    "time",
    "customer",
    "order",
    "shipment",
    "reference",
    "line",
    "sku",
    "location",
    "quantity",
    "voided_quantity",
];

/// The name and the value of each column of one row.
pub struct Part(Vec<(&'static str, Value)>);

impl Part {
    /// `cells` has a value for each column but the copies, which come last.
    fn new(columns: &[&'static str], cells: &Value) -> Self {
        let cell = |at, name| {
            let original = csv::original_of(name).and_then(|name| columns.iter().position(|it| *it == name));
            cells[original.unwrap_or(at)].clone()
        };
        Self(columns.iter().enumerate().map(|(at, name)| (*name, cell(at, name))).collect())
    }
}

impl Serialize for Part {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let is_shown = |name: &str| name != csv::ID_CHECK && csv::original_of(name).is_none();
        serializer
            .collect_map(self.0.iter().filter(|(name, _)| is_shown(name)).map(|(name, cell)| (name, cell)))
    }
}

impl Rows for Part {
    fn write_rows(&self, csv: &mut Csv) -> io::Result<()> {
        for (_, cell) in &self.0 {
            match cell.as_str() {
                Some(text) => csv.text(text),
                None => csv.value(cell.as_u64()),
            };
        }
        csv.end_row()
    }
}

/// An item's prices, or a customer's balances, in the named currencies.
pub fn amounts(account: &ItemOrCustomer) -> Vec<Part> {
    let (columns, id, amounts) = match account {
        ItemOrCustomer::Item(item) => (csv::PRICES, &item.sku, &item.prices),
        ItemOrCustomer::Customer(customer) => (csv::BALANCES, &customer.id, &customer.balances),
    };
    amounts
        .iter()
        .map(|(currency, amount)| Part::new(columns, &json!([id, currency, amount, id_check(id)])))
        .collect()
}

pub fn locations(account: &ItemOrCustomer) -> Vec<Part> {
    let ItemOrCustomer::Item(item) = account else { return Vec::new() };
    let (sku, check) = (&item.sku, id_check(&item.sku));
    let rows = item.locations.iter().map(|(id, it)| {
        json!([sku, id, it.available, it.reserved, it.held, it.committed, it.on_hand, it.version, check])
    });
    rows.map(|cells| Part::new(csv::LOCATIONS, &cells)).collect()
}

/// One row for each line of each shipment, and one more at the time of its void. A void's units have their own column, so that
/// a reader who knows nothing of voids does not count them as shipped again.
pub fn shipments(Order { customer, id, lines, shipments, voided_shipments, .. }: &Order) -> Vec<Part> {
    let made = shipments.iter().map(|it| (&it.time, &it.id, &it.reference, &it.lines, false));
    let voids = voided_shipments.iter().map(|it| (&it.voided.time, &it.id, &it.reference, &it.lines, true));
    let mut rows = Vec::new();
    for (time, shipment, reference, shipped_lines, is_void) in made.chain(voids) {
        for it in shipped_lines {
            let (sku, location) = lines.get(it.line).map(|line| (&line.sku, &line.location)).unzip();
            let (shipped, voided) = if is_void { (0, it.quantity) } else { (it.quantity, 0) };
            let cells =
                json!([time, customer, id, shipment, reference, it.line, sku, location, shipped, voided]);
            rows.push(Part::new(SHIPMENTS, &cells));
        }
    }
    rows
}
