//! What an import has done, or would do.

use crate::report::{ITEMS_NAMED_MAX, Message, Report, Severity, counted, list, list_first, quote};
use crate::row::Kind;
use kassa_contract::text::escape;

/// What has become of one item or customer.
#[derive(Default)]
pub struct Outcome {
    /// Whether any of its rows was imported.
    pub is_imported: bool,
    /// The account's id, if the import creates it.
    pub created: Option<String>,
    pub is_changed: bool,
    pub sale_change: Option<SaleChange>,
    pub price_changes: Vec<PriceChange>,
    /// How many of its counts an earlier run under this `--id` had set.
    pub counted_before: u64,
    pub messages: Vec<Message>,
}

/// An item that existed was put on sale, or was taken off sale.
pub struct SaleChange {
    pub sku: String,
    pub for_sale: bool,
}

/// An item that existed has got another price, or its first in this currency.
pub struct PriceChange {
    pub sku: String,
    /// `None` is the unnamed currency.
    pub currency: Option<String>,
    pub old: Option<String>,
    pub new: String,
}

impl PriceChange {
    fn line(&self) -> String {
        let currency = self.currency.as_ref().map(|code| format!(" in {}", escape(code))).unwrap_or_default();
        let old = escape(self.old.as_deref().unwrap_or("none"));
        format!("price of {}{currency}: from {old} to {}", quote(&self.sku), self.new)
    }
}

#[derive(Default)]
pub struct Summary {
    /// All accounts so far, also those that were not imported.
    pub seen: u64,
    new: u64,
    changed: u64,
    unchanged: u64,
    counted_before: u64,
    first_created: Vec<String>,
    price_lines: Vec<String>,
    sale_changes: Vec<SaleChange>,
    pub report: Report,
}

impl Summary {
    pub fn add(&mut self, outcome: Outcome) {
        self.seen += 1;
        match outcome {
            Outcome { is_imported: false, .. } => {}
            Outcome { created: Some(id), .. } => {
                self.new += 1;
                if self.first_created.len() < ITEMS_NAMED_MAX {
                    self.first_created.push(id);
                }
            }
            Outcome { is_changed: true, .. } => self.changed += 1,
            Outcome { .. } => self.unchanged += 1,
        }
        self.counted_before += outcome.counted_before;
        self.price_lines.extend(outcome.price_changes.iter().map(PriceChange::line));
        self.sale_changes.extend(outcome.sale_change);
        self.report.extend(outcome.messages);
    }

    pub const fn has_imported_any(&self) -> bool {
        self.new + self.changed + self.unchanged > 0
    }

    pub fn creates_or_puts_on_sale(&self) -> bool {
        self.new > 0 || self.sale_changes.iter().any(|change| change.for_sale)
    }

    /// Names the first items that were created, each price that was changed, and each item that went on sale or off sale.
    pub fn changes(&self, kind: Kind) -> impl Iterator<Item = String> {
        let created = (kind == Kind::Items && self.new > 0).then(|| self.created_line());
        created.into_iter().chain(self.price_lines.iter().cloned()).chain(self.sale_lines())
    }

    fn created_line(&self) -> String {
        format!("created: {}", list_first(self.first_created.iter().map(|sku| quote(sku)), self.new))
    }

    fn sale_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (for_sale, title) in [(true, "put on sale"), (false, "taken off sale")] {
            let changes = self.sale_changes.iter().filter(|change| change.for_sale == for_sale);
            let skus = list(changes.map(|change| quote(&change.sku)), usize::MAX);
            if !skus.is_empty() {
                lines.push(format!("{title}: {skus}"));
            }
        }
        lines
    }

    /// `unread` is the number of wrong rows that were never planned, and `unlisted` that of the items on sale that no row names.
    pub fn line(&self, kind: Kind, unread: u64, unlisted: u64) -> String {
        let Self { new, changed, unchanged, .. } = self;
        let accounts = counted(new + changed + unchanged, &kind.to_string());
        let further = [
            (self.counted_before, "count", "set before under this --id"),
            (self.report.rows(Severity::Reported), "row", "reported"),
            (unlisted, "item", "without a row reported"),
            (self.report.rows(Severity::Wrong) + unread, "bad row", "skipped"),
        ];
        let parts = further
            .iter()
            .filter(|(count, ..)| *count > 0)
            .map(|(count, noun, fate)| format!("; {} {fate}", counted(*count, noun)));
        format!("{accounts}: {new} new, {changed} changed, {unchanged} unchanged{}", String::from_iter(parts))
    }
}
