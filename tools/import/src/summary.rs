//! What an import has done, or would do.

use crate::report::{Message, Report, Severity, counted};
use crate::row::Kind;

/// What has become of one item or customer.
#[derive(Default)]
pub struct Outcome {
    /// Whether any of its rows was imported.
    pub is_imported: bool,
    pub is_new: bool,
    pub is_changed: bool,
    /// The SKU, if the item existed and was off sale.
    pub put_on_sale: Option<String>,
    /// How many of its counts an earlier run under this `--id` had set.
    pub counted_before: u64,
    pub messages: Vec<Message>,
}

#[derive(Default)]
pub struct Summary {
    /// All accounts so far, also those that were not imported.
    pub seen: u64,
    new: u64,
    changed: u64,
    unchanged: u64,
    counted_before: u64,
    pub put_on_sale: Vec<String>,
    pub report: Report,
}

impl Summary {
    pub fn add(&mut self, outcome: Outcome) {
        self.seen += 1;
        match outcome {
            Outcome { is_imported: false, .. } => {}
            Outcome { is_new: true, .. } => self.new += 1,
            Outcome { is_changed: true, .. } => self.changed += 1,
            Outcome { .. } => self.unchanged += 1,
        }
        self.counted_before += outcome.counted_before;
        self.put_on_sale.extend(outcome.put_on_sale);
        self.report.extend(outcome.messages);
    }

    pub const fn has_imported_any(&self) -> bool {
        self.new + self.changed + self.unchanged > 0
    }

    /// `unread` is the number of wrong rows that were never planned.
    pub fn line(&self, kind: Kind, unread: u64) -> String {
        let Self { new, changed, unchanged, .. } = self;
        let accounts = counted(new + changed + unchanged, &kind.to_string());
        let further = [
            (self.counted_before, "count", "set before under this --id"),
            (self.report.rows(Severity::Reported), "row", "reported"),
            (self.report.rows(Severity::Wrong) + unread, "bad row", "skipped"),
        ];
        let parts = further
            .iter()
            .filter(|it| it.0 > 0)
            .map(|(count, noun, fate)| format!("; {} {fate}", counted(*count, noun)));
        format!("{accounts}: {new} new, {changed} changed, {unchanged} unchanged{}", String::from_iter(parts))
    }
}
