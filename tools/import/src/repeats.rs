//! Finds rows that repeat or contradict each other, and brings the rows of one id together.
//!
//! An id may have a row for each currency and location. Its rows must then agree on the name, on the price in each currency, and on the count
//! at each location. Only hashes stay in memory.

use super::fault::{Fault, quote};
use super::row::Row;
use kassa_contract::currency::CURRENCIES_MAX;
use kassa_contract::items::LOCATIONS_MAX;
use std::collections::HashMap;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// A 128-bit hash. It is a byte array, because the alignment of a `u128` would add padding to each map entry.
type Key = [u8; 16];

/// Hashes the parts, joined by NUL. No part contains a control character, so different lists never join to the same text.
fn key(parts: &[&str]) -> Key {
    xxh3_128(parts.join("\0").as_bytes()).to_le_bytes()
}

/// The conflicts that one pass over the file has found. Maps the hash of an id, with its currency or location, to the first row
/// that repeats or contradicts an earlier row.
#[derive(Default)]
pub struct Repeats(HashMap<Key, u64>);

/// Finds rows that repeat or contradict each other.
///
/// The first pass over a file notices a conflict only at the later of two rows. Further passes get those conflicts as `known`,
/// and refuse the earlier row too, since nothing tells which row is right.
#[derive(Default)]
pub struct RepeatFinder<'a> {
    first_rows: HashMap<Key, u64>,
    /// For each id's amount in a currency, and its count at a location: the first row that gave a value, and the hash of that
    /// value.
    values: HashMap<Key, (u64, u64)>,
    /// How many named currencies, and how many named locations, each id has.
    names: HashMap<Key, usize>,
    pub found: Repeats,
    known: Option<&'a Repeats>,
}

impl<'a> RepeatFinder<'a> {
    pub fn new(known: Option<&'a Repeats>) -> Self {
        Self { known, ..Self::default() }
    }

    /// Records `row`, and returns the number of another row with the same `parts`, if any. The parts are the id, currency and
    /// location.
    pub fn duplicate(&mut self, parts: &[&str], row: u64) -> Option<u64> {
        let key = key(parts);
        let first = *self.first_rows.entry(key).or_insert(row);
        self.conflict(key, row, (first != row).then_some(first))
    }

    /// Refuses a row that contradicts another row of its id, or gives the id too many currencies or locations.
    pub fn check_agreement(&mut self, row: &Row) -> Result<(), Fault> {
        let (currency, location) = (row.currency.map(|it| it.to_string()), row.location.clone());
        let values = [
            (
                "price in this currency",
                row.amount.map(|it| it.to_string()),
                currency,
                "currencies",
                CURRENCIES_MAX,
            ),
            (
                "count at this location",
                row.stock.map(|it| it.to_string()),
                location,
                "locations",
                LOCATIONS_MAX,
            ),
            ("name", row.name.clone(), None, "names", 1),
        ];
        let mut why = None;
        for (what, value, name, plural, names_max) in values {
            let Some(value) = value.map(|it| xxh3_64(it.as_bytes())) else { continue };
            let value_key = key(&[&row.id, plural, name.as_deref().unwrap_or_default()]);
            if name.is_some() && !self.values.contains_key(&value_key) {
                let names = self.names.entry(key(&[&row.id, plural])).or_default();
                *names += 1;
                if *names > names_max {
                    why = Some(format!(
                        "has more than {names_max} {plural}, which is the most that kassa keeps"
                    ));
                    continue;
                }
            }
            let (first, first_value) = *self.values.entry(value_key).or_insert((row.number, value));
            if let Some(other) = self.conflict(value_key, row.number, (first_value != value).then_some(first))
            {
                why = Some(format!("has another {what} in row {other}; correct one of the two"));
            }
        }
        why.map_or(Ok(()), |why| Err(Fault::in_row(row.number, format!("{} {why}", quote(&row.id)))))
    }

    /// Records the conflict of `row` with an `earlier` row, if there is one. Returns a row with which `row` conflicts.
    fn conflict(&mut self, key: Key, row: u64, earlier: Option<u64>) -> Option<u64> {
        if earlier.is_some() {
            self.found.0.entry(key).or_insert(row);
        }
        earlier.or_else(|| self.known?.0.get(&key).copied())
    }
}

/// How many rows each id has. An id that was not added has one row.
#[derive(Default)]
pub struct GroupSizes(HashMap<Key, usize>);

impl GroupSizes {
    /// Counts a row, and returns whether it is the first of its id.
    pub fn add(&mut self, row: &Row) -> bool {
        let size = self.0.entry(key(&[&row.id])).or_default();
        *size += 1;
        *size == 1
    }

    /// Yields the rows of each id together, as soon as the id's last row is read.
    ///
    /// An id's rows cannot be sent independently: a bulk request may name an id only once, and two concurrent requests for one
    /// item would each try to replace all of its prices.
    pub fn group(
        self,
        rows: impl Iterator<Item = Result<Row, Fault>>,
    ) -> impl Iterator<Item = Result<Vec<Row>, Fault>> {
        let mut incomplete: HashMap<Key, Vec<Row>> = HashMap::new();
        let mut add = move |row: Row| {
            let key = key(&[&row.id]);
            let Some(&size) = self.0.get(&key) else { return Some(vec![row]) };
            let group = incomplete.entry(key).or_insert_with(|| Vec::with_capacity(size));
            group.push(row);
            if group.len() == size { incomplete.remove(&key) } else { None }
        };
        rows.filter_map(move |row| row.map(&mut add).transpose())
    }
}
