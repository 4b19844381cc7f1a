//! Turns accounts, orders and entries into the rows of a CSV file.

use kassa_books::shapes::{Entry, ItemOrCustomer, Order, OrderLine};
use kassa_client::csv::{id_check, text};
use kassa_contract::money::Money;

/// The columns that follow those of `csv::ITEMS`.
pub const ITEMS_ADDED: &[&str] = &["committed", "for_sale", "has_price"];
pub const ORDERS: &[&str] = &[
    "created_at",
    "customer",
    "id",
    "state",
    "payment",
    "reference",
    "discount",
    "total",
    "refunded",
    "line",
    "sku",
    "quantity",
    "unit_price",
    "units_refunded",
    "currency",
    "tax_included",
    "paid_at",
    "fulfilment",
    "replaces",
    "replaced_by",
    "currency_discount",
    "currency_total",
    "currency_refunded",
    "tax",
    "refunded_tax",
    "wallet_amount",
    "external_amount",
    "currency_unit_price",
    "line_discount",
    "line_tax",
    "line_total",
    "location",
    "units_shipped",
    "units_cancelled",
];
pub const ENTRIES: &[&str] = &[
    "time",
    "kind",
    "account_type",
    "account",
    "version",
    "delta",
    "balance",
    "held",
    "price",
    "amount",
    "order_customer",
    "order",
    "cart",
    "refund",
    "adjustment",
    "reason",
    "committed",
    "currency",
    "currency_delta",
    "currency_balance",
    "currency_amount",
    "wallet_amount",
    "external_amount",
    "shipment",
    "expires_at",
    "replaced_by",
];

fn or_empty(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

/// A value that is exported as one or more rows.
pub trait Rows {
    fn rows(self) -> Vec<Vec<String>>;
}

impl Rows for ItemOrCustomer {
    fn rows(self) -> Vec<Vec<String>> {
        vec![match self {
            Self::Item(it) => {
                let counts = [it.available, it.reserved, it.held, it.on_hand, it.version]
                    .map(|count| count.to_string());
                // An import of this file would take "0" for a price, and the item would be free.
                let price = if it.has_price { it.price } else { String::new() };
                let rest = [
                    id_check(&it.sku),
                    it.committed.to_string(),
                    it.for_sale.to_string(),
                    it.has_price.to_string(),
                ];
                [text(&it.sku), price].into_iter().chain(counts).chain(rest).collect()
            }
            Self::Customer(it) => vec![text(&it.id), it.balance, it.version.to_string(), id_check(&it.id)],
        }]
    }
}

/// An order has one row for each of its lines. Only the first row has the amounts of the whole order, so that these columns
/// can be added up.
impl Rows for Order {
    fn rows(self) -> Vec<Vec<String>> {
        let order = [
            self.created_at,
            text(&self.customer),
            text(&self.id),
            self.state.into(),
            or_empty(self.payment),
            or_empty(self.reference.as_deref().map(text)),
        ];
        let is_named = self.currency.is_some();
        let more_order = [
            or_empty(self.currency),
            self.tax_included.to_string(),
            or_empty(self.paid_at),
            or_empty(self.fulfilment),
            or_empty(self.replaces.as_deref().map(text)),
            or_empty(self.replaced_by.as_deref().map(text)),
        ];
        let (mut sums, mut more_sums): (Vec<_>, Vec<_>) = [self.discount, self.total, self.refunded]
            .map(|sum| by_currency(sum, is_named))
            .into_iter()
            .unzip();
        let refunded_tax: Money = self.refunds.iter().map(|refund| refund.tax.0).sum();
        more_sums.extend(
            [self.tax.0, refunded_tax, self.wallet_amount.0, self.external_amount.0]
                .map(|sum| sum.to_string()),
        );
        let mut lines: Vec<_> =
            self.lines.into_iter().enumerate().map(|(n, line)| line_cells(n, line, is_named)).collect();
        lines.resize(lines.len().max(1), Default::default());
        let mut rows = Vec::new();
        for (line, more_line) in lines {
            rows.push([&order[..], &sums, &line, &more_order, &more_sums, &more_line].concat());
            sums.iter_mut().chain(&mut more_sums).for_each(String::clear);
        }
        rows
    }
}

/// An amount's cell in the column for the unnamed currency, and its cell in the column for named ones.
fn by_currency(amount: String, is_named: bool) -> (String, String) {
    if is_named { ("0".to_owned(), amount) } else { (amount, String::new()) }
}

/// A line's cells from the column `line` on, and those from `currency_unit_price` on.
fn line_cells(index: usize, line: OrderLine, is_named: bool) -> ([String; 5], [String; 7]) {
    let (price, named_price) = by_currency(line.unit_price, is_named);
    let [discount, tax, total] = [line.discount, line.tax, line.total].map(|amount| amount.to_string());
    let [quantity, refunded, shipped, cancelled] =
        [line.quantity, line.refunded, line.shipped, line.cancelled].map(|units| units.to_string());
    let location = or_empty(line.location.as_deref().map(text));
    (
        [index.to_string(), text(&line.sku), quantity, price, refunded],
        [named_price, discount, tax, total, location, shipped, cancelled],
    )
}

impl Rows for Entry {
    fn rows(self) -> Vec<Vec<String>> {
        let (kind, id) = self.account.map(|account| (account.r#type, text(&account.id))).unzip();
        vec![vec![
            self.time,
            self.kind.into(),
            or_empty(kind),
            or_empty(id),
            or_empty(self.version),
            or_empty(self.delta),
            or_empty(self.balance),
            or_empty(self.held),
            or_empty(self.price),
            or_empty(self.amount),
            or_empty(self.order.as_ref().map(|order| text(&order.customer))),
            or_empty(self.order.as_ref().map(|order| text(&order.id))),
            or_empty(self.cart.as_deref().map(text)),
            or_empty(self.refund.as_deref().map(text)),
            or_empty(self.adjustment.as_deref().map(text)),
            or_empty(self.reason.as_deref().map(text)),
            or_empty(self.committed),
            or_empty(self.currency),
            or_empty(self.currency_delta),
            or_empty(self.currency_balance),
            or_empty(self.currency_amount),
            or_empty(self.wallet_amount),
            or_empty(self.external_amount),
            or_empty(self.shipment.as_deref().map(text)),
            or_empty(self.expires_at),
            or_empty(self.replaced_by.as_deref().map(text)),
        ]]
    }
}
