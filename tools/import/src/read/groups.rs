//! Brings the rows of one id together, and checks that they agree.
//!
//! An id may have a row for each currency and location, anywhere in the file. Its rows cannot be sent independently: a bulk
//! request may name an id only once, and a write of an item's prices replaces all of them.

use super::id::IdReader;
use super::survey::hash_id;
use crate::report::{Message, Severity, wrong_rows};
use crate::row::{Kind, Origin, Row};
use kassa_contract::currency::CURRENCIES_MAX;
use kassa_contract::items::LOCATIONS_MAX;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The rows of one item or customer, with the messages about them.
#[derive(Debug, Default)]
pub struct Group {
    pub rows: Vec<Row>,
    pub messages: Vec<Message>,
    /// The hash of the id, if one of its rows is wrong.
    pub wrong_id: Option<u128>,
    /// The hash of the id that the records name, even if no row is left of them.
    pub named_id: Option<u128>,
    /// Whether each of the records is that of a parent, which only groups other products.
    pub is_parent: bool,
    /// The number of the record, if it may be meant for an item, but its id cannot be read.
    pub row_without_id: Option<u64>,
}

/// Keeps the rows of an id until its last record is read.
pub struct Waiting<'a> {
    /// For the hash of each id that has several records, their number.
    expected: &'a HashMap<u128, usize>,
    groups: BTreeMap<u128, (usize, Group)>,
}

impl<'a> Waiting<'a> {
    pub const fn new(expected: &'a HashMap<u128, usize>) -> Self {
        Self { expected, groups: BTreeMap::new() }
    }

    /// Takes the rows of one record, and gives the whole group if they complete it.
    pub fn add(&mut self, record: Group) -> Option<Group> {
        let id = record.named_id.filter(|_| !record.rows.is_empty());
        let Some((id, &expected)) = id.and_then(|id| Some((id, self.expected.get(&id)?))) else {
            return Some(record);
        };
        let (records, group) = self.groups.entry(id).or_default();
        *records += 1;
        if group.rows.is_empty() {
            *group = record;
        } else {
            group.is_parent &= record.is_parent;
            group.rows.extend(record.rows);
            group.messages.extend(record.messages);
        }
        (*records == expected).then(|| self.groups.remove(&id))?.map(|(_, group)| group)
    }

    /// At the end of the file, gives a group that still waits for a record that was skipped.
    pub fn pop(&mut self) -> Option<Group> {
        self.groups.pop_first().map(|(_, (_, group))| group)
    }
}

impl Group {
    /// Compares the rows, and removes those that are wrong or have nothing to import.
    pub fn settle(mut self, ids: IdReader) -> Self {
        if self.rows.len() > 1 {
            self.drop_needless_unsold_rows();
            self.skip_repeated_drafts(ids);
            self.check_repeats(ids);
            self.check_agreement();
        }
        let wrong = wrong_rows(&self.messages);
        if let Some(row) = self.rows.iter().find(|row| wrong.contains(&row.number)) {
            self.wrong_id = Some(hash_id(&row.id));
        }
        self.messages.retain(|it| it.severity == Severity::Wrong || !wrong.contains(&it.row));
        self.rows.retain(|row| {
            let is_blank = ids.header.kind == Kind::Items && row.is_blank();
            if is_blank && !wrong.contains(&row.number) {
                let text = "skipped, with nothing to import";
                self.messages.push(Message::new(Severity::Note, row.number, text));
            }
            !is_blank && !wrong.contains(&row.number)
        });
        self
    }

    /// Shops often copy a product as a draft, with its SKU, and a variation may have its parent's. The product that is sold is
    /// then the item. Among rows that are not sold, one that creates the item wins, or else the first.
    fn drop_needless_unsold_rows(&mut self) {
        let has_sold_row = self.rows.iter().any(|row| !row.is_unsold);
        let has_creating_row = self.rows.iter().any(|row| !row.is_optional);
        let first = self.rows[0].number;
        let is_needless = |row: &mut Row| {
            let yields_to_unsold_row = row.is_optional && (has_creating_row || row.number != first);
            row.is_unsold && (has_sold_row || yields_to_unsold_row)
        };
        let dropped = BTreeSet::from_iter(self.rows.extract_if(.., is_needless).map(|row| row.number));
        self.messages.retain(|message| !dropped.contains(&message.row));
        let text = "skipped, since the product is not sold, and another row has its id";
        self.messages.extend(dropped.into_iter().map(|row| Message::new(Severity::Note, row, text)));
    }

    /// If none of the products with one id is published, it does not matter which of them is the item.
    fn skip_repeated_drafts(&mut self, ids: IdReader) {
        let are_drafts = ids.header.is_of_products() && self.rows.iter().all(|row| row.is_unsold);
        if !are_drafts || repeats(&self.rows).is_empty() {
            return;
        }
        let text = "skipped, since several products have its id, and none is published; an existing item is taken off sale";
        self.messages = self.rows.iter().map(|row| Message::new(Severity::Note, row.number, text)).collect();
        let Row { number, id, other_ids, .. } = self.rows.swap_remove(0);
        self.rows = vec![Row { other_ids, ..Row::unsold(number, id) }];
    }

    fn check_repeats(&mut self, ids: IdReader) {
        for (row, other) in repeats(&self.rows) {
            let message = row.message(Severity::Wrong, ids.advice_on_repeat());
            self.messages.push(message.with(format_args!("is also in row {other};")));
        }
    }

    fn check_agreement(&mut self) {
        let rows = &self.rows;
        let asks_for_name = |row: &Row| row.name.as_ref().is_some_and(|name| name.origin != Origin::Offered);
        let names = conflicts(rows, |row| Some(((), &row.name.as_ref()?.value)));
        let has_two_offers = !names.is_empty() && !rows.iter().any(asks_for_name);
        let disagreements = [
            ("price in this currency", conflicts(rows, |row| Some((row.currency, row.money()?)))),
            ("count at this location", conflicts(rows, |row| Some((&row.location, row.count()?)))),
            ("for_sale", conflicts(rows, |row| Some(((), row.for_sale.as_ref()?.value)))),
            ("name", if has_two_offers { Vec::new() } else { names }),
        ];
        let repeated = wrong_rows(&self.messages);
        for (what, conflicts) in disagreements {
            for (row, other) in conflicts.into_iter().filter(|(row, _)| !repeated.contains(&row.number)) {
                let message =
                    row.message(Severity::Wrong, format!("has another {what}; correct one of the two"));
                self.messages.push(message.with(format_args!("in row {other}")));
            }
        }
        let currencies =
            BTreeSet::from_iter(rows.iter().filter_map(|row| row.money().and(row.currency))).len();
        let locations = BTreeSet::from_iter(rows.iter().filter_map(|row| row.counted_location())).len();
        for (count, max, what) in
            [(currencies, CURRENCIES_MAX, "currencies"), (locations, LOCATIONS_MAX, "locations")]
        {
            if count > max {
                let text = format!("has more than {max} {what}, which is the most that kassa keeps");
                self.messages.extend(rows.iter().map(|row| row.message(Severity::Wrong, text.clone())));
            }
        }
        for row in self.rows.iter_mut().filter(|_| has_two_offers) {
            row.name = None;
            self.messages
                .push(row.message(Severity::Note, "gets no name, since its rows have different ones"));
        }
    }
}

/// The rows that have the currency and the location of another row, each with that row's number.
fn repeats(rows: &[Row]) -> Vec<(&Row, u64)> {
    conflicts(rows, |row| Some(((row.currency, &row.location), row.number)))
}

/// The rows that give different values for one key, each with the number of a row that it contradicts. Nothing tells which of
/// them is right, so all are returned.
fn conflicts<'r, K: Ord, V: Ord>(
    rows: &'r [Row],
    entry: impl Fn(&'r Row) -> Option<(K, V)>,
) -> Vec<(&'r Row, u64)> {
    let mut entries = Vec::from_iter(rows.iter().filter_map(|row| Some((entry(row)?, row))));
    entries.sort_by(|a, b| a.0.cmp(&b.0));
    let mut found = Vec::new();
    for same_key in entries.chunk_by(|a, b| a.0.0 == b.0.0) {
        let ends = [&same_key[0], &same_key[same_key.len() - 1]];
        for ((_, value), row) in same_key {
            found.extend(ends.iter().find(|other| other.0.1 != *value).map(|other| (*row, other.1.number)));
        }
    }
    found
}
