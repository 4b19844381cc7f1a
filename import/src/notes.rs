//! Notes about rows that are not wrong, but that the user should know about.

use super::fault::{counted, quote};
use super::options::Options;
use super::shop::Caveat;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The most ranges of row numbers that one message lists. The total in the message still counts all rows.
const RANGES_SHOWN_MAX: usize = 50;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
pub enum Note {
    #[strum(to_string = "with only an image, skipped")]
    Image,
    #[strum(to_string = "with a parent product, skipped")]
    Parent,
    #[strum(to_string = "without a price, skipped")]
    Unpriced,
    #[strum(to_string = "with neither a price nor a stock, skipped")]
    Blank,
    #[strum(to_string = "without a stock, so only the price is set")]
    Uncounted,
    #[strum(to_string = "with a negative stock, which is counted as 0")]
    Oversold,
    #[strum(to_string = "with an id that is made from the handle and the options")]
    HandleId,
    #[strum(to_string = "without an id_check, so the id is taken as it is written")]
    Unchecked,
    #[strum(to_string = "with an id_check but no version, so the count also undoes sales since the export")]
    Unversioned,
    #[strum(to_string = "with spaces around the id, which are kept")]
    Padded,
    #[strum(to_string = "with an id that was read as Windows-1252 (--encoding names another)")]
    Windows1252,
}

/// The warnings about a file, with the rows that they concern. A note says how a row was read or why it was skipped. A
/// caveat names a setting of Shopify or WooCommerce that kassa lacks.
#[derive(Default)]
pub struct Notes {
    notes: BTreeMap<Note, RowList>,
    /// The rows that have each caveat, by the caveat and the name of the column that caused it.
    caveats: BTreeMap<(Caveat, String), RowList>,
}

impl Notes {
    pub fn add(&mut self, note: Note, row: u64) {
        self.notes.entry(note).or_default().push(row);
    }

    pub fn add_caveat(&mut self, caveat: Caveat, column: String, row: u64) {
        self.caveats.entry((caveat, column)).or_default().push(row);
    }

    /// Formats one line for each note and each caveat. A note's line names only its first row. A caveat's line lists
    /// its rows, since the user may have to review each of them.
    pub fn lines(&self, options: &Options) -> Vec<String> {
        let notes = self.notes.iter().map(|(note, rows)| {
            format!("{} {note}; the first is row {}", counted(rows.count, "row"), rows.ranges[0].start())
        });
        let caveats = self.caveats.iter().map(|((caveat, column), rows)| {
            let (meaning, effect) = caveat.explain(options);
            format!(
                "column {} {meaning} in {} ({}); {effect}",
                quote(column),
                counted(rows.count, "row"),
                rows.list()
            )
        });
        notes.chain(caveats).collect()
    }
}

#[derive(Default)]
struct RowList {
    count: u64,
    ranges: Vec<RangeInclusive<u64>>,
    is_cut_short: bool,
}

impl RowList {
    /// Adds a row number. Rows must be added in ascending order.
    fn push(&mut self, row: u64) {
        self.count += 1;
        if let Some(last) = self.ranges.last_mut().filter(|last| last.end() + 1 == row) {
            *last = *last.start()..=row;
        } else if self.ranges.len() < RANGES_SHOWN_MAX {
            self.ranges.push(row..=row);
        } else {
            self.is_cut_short = true;
        }
    }

    /// Formats the row numbers, as in "row 2" or "rows 2, 5-7".
    fn list(&self) -> String {
        let show = |range: &RangeInclusive<u64>| match (range.start(), range.end()) {
            (first, last) if first == last => first.to_string(),
            (first, last) => format!("{first}-{last}"),
        };
        let mut ranges: Vec<String> = self.ranges.iter().map(show).collect();
        ranges.extend(self.is_cut_short.then(|| "…".to_owned()));
        format!("{} {}", if self.count == 1 { "row" } else { "rows" }, ranges.join(", "))
    }
}
