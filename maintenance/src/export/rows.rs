//! Turns accounts, orders and entries into the rows of a CSV file.

use kassa_books::shapes::{Entry, ItemOrCustomer, Order};
use kassa_client::csv::{id_check, text};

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
                [text(&it.sku), it.price].into_iter().chain(counts).chain([id_check(&it.sku)]).collect()
            }
            Self::Customer(it) => vec![text(&it.id), it.balance, it.version.to_string(), id_check(&it.id)],
        }]
    }
}

/// An order has one row for each of its lines. Only the first row has the discount, the total and the sum refunded, so that
/// these columns can be added up.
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
        let mut sums = [self.discount, self.total, self.refunded];
        let lines = self.lines.into_iter().enumerate().map(|(n, it)| {
            [n.to_string(), text(&it.sku), it.quantity.to_string(), it.unit_price, it.refunded.to_string()]
        });
        let mut lines: Vec<_> = lines.collect();
        lines.resize(lines.len().max(1), Default::default());
        lines
            .into_iter()
            .map(|line| order.clone().into_iter().chain(std::mem::take(&mut sums)).chain(line).collect())
            .collect()
    }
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
        ]]
    }
}
