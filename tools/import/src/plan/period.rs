//! What has happened at one location of an item since the time of a count.
//!
//! The location's statement is read backwards to that time. It may have millions of sales, so only the entries that correct the
//! units are kept. If the count's write is refused for its version, the next plan reads only the entries that have come since.

use crate::entry::StockEntry;
use jiff::Timestamp;
use std::collections::{BTreeMap, HashMap};

/// The periods of an item, by location. `None` is the unnamed location.
pub type Periods = HashMap<Option<String>, Period>;

#[derive(Default)]
pub struct Period {
    /// The location's version after the newest entry that was read. `None` if the statement is empty.
    pub version: Option<u64>,
    /// The units on hand at the period's start. A location that was created later had 0. `None` if the statement is empty.
    pub on_hand_at_start: Option<i128>,
    /// The version after the newest entry that may have made units available, as the release of a hold does.
    pub version_of_freed_units: Option<u64>,
    /// The entries that correct the units, by their versions.
    corrections: BTreeMap<u64, StockEntry>,
    /// The entries up to this version were read for an earlier plan.
    version_read_before: Option<u64>,
}

impl Period {
    /// Prepares for reading the statement again, from its newest entry.
    pub fn resumed(self) -> Self {
        Self { version_read_before: self.version, ..self }
    }

    /// Takes the next older entry. Returns whether a further one is needed.
    pub fn push(&mut self, entry: StockEntry, start: Timestamp) -> bool {
        let is_unread = |version: u64| Some(version) > self.version_read_before;
        if !is_unread(entry.version) {
            return false;
        }
        let needs_more = is_unread(entry.version.saturating_sub(1));
        self.version = self.version.max(Some(entry.version));
        if entry.may_free_units() {
            self.version_of_freed_units = self.version_of_freed_units.max(Some(entry.version));
        }
        if entry.time < start {
            self.on_hand_at_start = Some(entry.balance.into());
            return false;
        }
        if self.version_read_before.is_none() {
            self.on_hand_at_start = Some(entry.on_hand_before());
        }
        if entry.is_correction() {
            self.corrections.insert(entry.version, entry);
        }
        needs_more
    }

    /// Oldest first.
    pub fn corrections(&self) -> impl Iterator<Item = &StockEntry> {
        self.corrections.values()
    }
}
