//! Notes about rows that are not wrong, but that the user should know about.

use super::fault::{counted, quote};
use super::options::Options;
use super::shop::Caveat;
use kassa_contract::currency::Currency;
use kassa_contract::items::LOCATIONS_MAX;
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
    #[strum(to_string = "without a price, so only the stock is set")]
    OnlyCounted,
    #[strum(to_string = "with an id_check but no balance, so no balance is changed")]
    EmptiedBalance,
    #[strum(to_string = "without a name, so no name is set")]
    Nameless,
    #[strum(to_string = "with a negative stock, which is counted as 0")]
    Oversold,
    #[strum(to_string = "with \"not stocked\", so that location is left as it is")]
    NotStocked,
    #[strum(to_string = "with units that are committed or unavailable in Shopify, which are not counted")]
    SetAside,
    #[strum(to_string = "without a currency, so the amount is in the unnamed currency")]
    UnnamedCurrency,
    #[strum(to_string = "without a location, so the count is of the unnamed location")]
    UnnamedLocation,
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

/// A value that is imported, although the user may have meant something else.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Warning {
    FractionOfCoin(Currency),
    TwoReadings(Currency),
    Barcode,
    StrayQuote,
    SimilarIds,
    UnusedCurrency,
    UnusedLocation,
    OtherPricesStay,
    OtherUnitsStay,
    SecondBalance,
}

impl Warning {
    /// Returns two parts of the user's message: the finding, and its effect or remedy.
    fn explain(self) -> (String, &'static str) {
        match self {
            Self::FractionOfCoin(currency) => (
                format!("a price that is no multiple of the smallest coin of {currency}"),
                "an order for one unit is refused, so round the price unless the item sells only in bulk",
            ),
            Self::TwoReadings(currency) => (
                format!("three digits after the point, which is unusual in {currency}"),
                "1.200 is read as 1.2, so give --decimal comma if it means 1200",
            ),
            Self::Barcode => ("a count of eight digits or more".into(), "check that the count is no barcode"),
            Self::StrayQuote => (
                "a stray quote that may have moved values into other columns".into(),
                "check the values with --dry-run --print, and double a quote within a quoted cell",
            ),
            Self::SimilarIds => (
                "a new id that another row has in another spelling".into(),
                "each spelling is imported as an id of its own",
            ),
            Self::UnusedCurrency => (
                "an amount without a currency, though the shop's items have prices in named currencies"
                    .into(),
                "orders in those currencies use only amounts that are imported with --currency",
            ),
            Self::UnusedLocation => (
                "a count without a location, though the shop's units are at named locations".into(),
                "orders from those locations get only units that are imported with --location",
            ),
            Self::OtherPricesStay => (
                "a price without a currency, for an item that has prices in named currencies".into(),
                "those prices stay as they are",
            ),
            Self::OtherUnitsStay => (
                "a count without a location, for an item that has named locations".into(),
                "the units at those locations stay as they are",
            ),
            Self::SecondBalance => (
                "a balance in a new currency, for a customer who has money in the unnamed currency".into(),
                "the customer keeps that money too",
            ),
        }
    }
}

/// The warnings about a file, with the rows that they concern. A note says how a row was read or why it was skipped. A
/// caveat names a setting of Shopify or WooCommerce that kassa lacks.
#[derive(Default)]
pub struct Notes {
    notes: BTreeMap<Note, RowList>,
    warnings: BTreeMap<Warning, RowList>,
    /// The rows that have each caveat, by the caveat and the name of the column that caused it.
    caveats: BTreeMap<(Caveat, String), RowList>,
    /// The number of counts at each named location.
    locations: BTreeMap<String, u64>,
}

impl Notes {
    pub fn add(&mut self, note: Note, row: u64) {
        self.notes.entry(note).or_default().push(row);
    }

    pub fn warn(&mut self, warning: Warning, row: u64) {
        self.warnings.entry(warning).or_default().push(row);
    }

    pub fn add_caveat(&mut self, caveat: Caveat, column: String, row: u64) {
        self.caveats.entry((caveat, column)).or_default().push(row);
    }

    /// Moves the rows that have a caveat to notes of their own.
    pub fn split_off(&mut self, caveat: Caveat) -> Self {
        let (taken, kept) =
            std::mem::take(&mut self.caveats).into_iter().partition(|((it, _), _)| *it == caveat);
        self.caveats = kept;
        Self { caveats: taken, ..Self::default() }
    }

    pub fn add_count_at(&mut self, location: &str) {
        *self.locations.entry(location.to_owned()).or_default() += 1;
    }

    /// Formats one line for each note, caveat and warning. A note's line names only its first row. The other lines list
    /// their rows, since the user may have to review each of them.
    pub fn lines(&self, options: &Options) -> Vec<String> {
        let notes = self.notes.iter().map(|(note, rows)| {
            format!("{} {note}; the first is row {}", counted(rows.count, "row"), rows.ranges[0].start())
        });
        let caveats = self.caveats.iter().map(|((caveat, column), rows)| {
            let (meaning, effect) = caveat.explain(options);
            rows.describe_column(column, meaning, effect)
        });
        let warnings = self.warnings.iter().map(|(warning, rows)| {
            let (finding, effect) = warning.explain();
            format!("{} with {finding} ({}); {effect}", counted(rows.count, "row"), rows.list())
        });
        let locations =
            list_locations(&self.locations, "row").map(|list| format!("the counts are at {list}"));
        locations.into_iter().chain(notes).chain(caveats).chain(warnings).collect()
    }
}

/// Lists locations with how many items or rows name them, so that the user notices a mistyped one. `None` if there are none.
pub fn list_locations(locations: &BTreeMap<String, u64>, noun: &str) -> Option<String> {
    let show = |(name, count): (&String, &u64)| format!("{} ({})", quote(name), counted(*count, noun));
    let mut shown: Vec<String> = locations.iter().take(LOCATIONS_MAX).map(show).collect();
    shown.extend((locations.len() > LOCATIONS_MAX).then(|| "…".to_owned()));
    (!shown.is_empty()).then(|| shown.join(", "))
}

#[derive(Default)]
pub struct RowList {
    count: u64,
    last: u64,
    ranges: Vec<RangeInclusive<u64>>,
    is_cut_short: bool,
}

impl RowList {
    /// Adds a row number. Rows must be added in ascending order, and a repeated row counts once.
    pub fn push(&mut self, row: u64) {
        if self.last == row {
            return;
        }
        self.last = row;
        self.count += 1;
        if let Some(last) = self.ranges.last_mut().filter(|last| last.end() + 1 == row) {
            *last = *last.start()..=row;
        } else if self.ranges.len() < RANGES_SHOWN_MAX {
            self.ranges.push(row..=row);
        } else {
            self.is_cut_short = true;
        }
    }

    /// Says what a column has in these rows, and what the import does with it.
    pub fn describe_column(&self, column: &str, meaning: &str, effect: &str) -> String {
        format!(
            "column {} {meaning} in {} ({}); {effect}",
            quote(column),
            counted(self.count, "row"),
            self.list()
        )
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
