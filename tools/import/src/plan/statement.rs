//! The newest entries of an item's location, and what they show about its past.
//!
//! A statement is read backwards, and only as far as a decision needs it.

use crate::entry::{EntryKind, StockEntry};

/// How many entries are searched for a change of the units.
pub const ENTRIES_SEARCHED: usize = 1000;

/// How far back a statement is read.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Reach {
    /// To the last change of the units that is not the count with this adjustment id.
    OtherChange { own_count: String },
    /// To the last sign that the item was on sale.
    OnSale,
}

/// Whether a location or an item has had units, apart from an import's own counts. The order is that of rising certainty that
/// it has, so an item's history is the greatest of its locations'.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum History {
    NeverHadUnits,
    /// The statement is trimmed, is too long to search, or is younger than the account.
    Unknown,
    HadUnits,
}

pub struct Statement {
    reach: Reach,
    /// Newest first.
    entries: Vec<StockEntry>,
}

impl Statement {
    pub const fn new(reach: Reach) -> Self {
        Self { reach, entries: Vec::new() }
    }

    /// Takes the next older entry. Returns whether a further one is needed.
    pub fn push(&mut self, entry: StockEntry) -> bool {
        let needs_more = match &self.reach {
            Reach::OtherChange { own_count } => {
                !is_other_change(&entry, own_count) && self.entries.len() + 1 < ENTRIES_SEARCHED
            }
            // A sale settles the question too, and spares the long statement before it.
            Reach::OnSale => entry.for_sale() != Some(true) && entry.kind != EntryKind::Sold,
        };
        self.entries.push(entry);
        needs_more
    }

    pub fn reaches_creation(&self) -> bool {
        self.entries.last().is_some_and(StockEntry::is_creation)
    }

    /// Searches only the entries that were read.
    pub fn find_adjustment(&self, id: &str) -> Option<&StockEntry> {
        self.entries.iter().find(|entry| entry.is_made_by(id))
    }

    /// Needs [`Reach::OtherChange`].
    pub fn history(&self, own_count: &str) -> History {
        if self.entries.iter().any(|entry| is_other_change(entry, own_count)) {
            History::HadUnits
        } else if self.reaches_creation() {
            History::NeverHadUnits
        } else {
            History::Unknown
        }
    }

    /// The newest entry that changed the units. Needs [`Reach::OtherChange`].
    pub fn last_change(&self) -> Option<&StockEntry> {
        self.entries.iter().find(|entry| entry.delta != 0)
    }

    /// Whether the item was created off sale, and has stayed so. If its first entries are trimmed, it may have been recalled.
    /// Needs [`Reach::OnSale`].
    pub fn was_never_on_sale(&self) -> bool {
        let [.., second, first] = &self.entries[..] else { return false };
        first.is_creation() && second.for_sale() == Some(false) && second.time == first.time
    }
}

fn is_other_change(entry: &StockEntry, own_count: &str) -> bool {
    entry.delta != 0 && !entry.is_made_by(own_count)
}
