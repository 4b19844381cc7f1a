//! Rows as CSV that a spreadsheet opens correctly.

use kassa_books::shapes::{Entry, ItemOrCustomer, Order};
use xxhash_rust::xxh3::xxh3_64;

/// Without a byte order mark, Excel reads UTF-8 as the machine's own code page.
pub const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The column of [`id_check`].
pub const ID_CHECK: &str = "id_check";
pub const ITEMS: &[&str] = &["sku", "price", "available", "reserved", "held", "on_hand", "version", ID_CHECK];
pub const CUSTOMERS: &[&str] = &["customer", "balance", "version", ID_CHECK];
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

/// A cell with a client's text. A spreadsheet would run one that looks like a formula, so that gets an apostrophe in front. So does
/// text that begins with an apostrophe, which lets a reader remove exactly one.
fn text(value: &str) -> String {
    format!("{}{value}", if needs_mark(value) { "'" } else { "" })
}

/// The client's text in a cell that [`text`] has written.
pub fn unescape(cell: &str) -> &str {
    cell.strip_prefix('\'').filter(|value| needs_mark(value)).unwrap_or(cell)
}

/// A checksum by which `kassa import` notices that a spreadsheet has changed an id, such as `0042` to `42`. The letter in front keeps
/// a spreadsheet from taking the checksum itself for a number. Old exports are imported again, so this function must never change.
pub fn id_check(id: &str) -> String {
    format!("x{:08x}", xxh3_64(id.as_bytes()) >> 32)
}

fn needs_mark(value: &str) -> bool {
    value.trim_start().starts_with(['=', '+', '-', '@', '\''])
}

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

/// A row for each line. Only the first has the discount, the total and the sum refunded, so that these columns can be added up.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_that_looks_like_a_formula_stays_text() {
        let cells = ["=1+1", " @SUM(A1)", "\u{a0}-2", "+49", "'quoted", "a=b", "007"].map(text);
        assert_eq!(cells, ["'=1+1", "' @SUM(A1)", "'\u{a0}-2", "'+49", "''quoted", "a=b", "007"]);
    }
}
