//! Finds new ids and locations that probably mean existing ones. Neither could ever be removed again.
//!
//! Real shops do have ids that differ only in letter case. So such an id is wrong only if it would double units or money, and
//! even then not in a shop that tells ids apart by their case.

use super::case::{Case, omitted_locations};
use super::facts::{Decided, Question};
use crate::report::{Message, Severity, quote};
use crate::row::{Kind, OtherId, Row};
use crate::spelling::{fold, lowercase};
use kassa_contract::money::Money;

impl Case<'_> {
    /// Checks the id of a new account. An error is for all its rows, since any of them would create the account.
    pub(super) fn check_new_id(&self, rows: &[&Row]) -> Decided<Vec<Message>> {
        let (catalog, id, kind) =
            (self.planner.catalog.get().ok_or(Question::Catalog)?, &rows[0].id, self.header.kind);
        let for_all_rows = |severity, detail: String, text: &str| {
            Ok(rows.iter().map(|row| row.message(severity, text.to_owned()).with(&detail)).collect())
        };
        let mut other_ids = rows.iter().filter_map(|row| row.other_id.as_ref());
        if let Some(OtherId { id, advice }) = other_ids.find(|it| catalog.former_ids.contains(&it.id)) {
            let detail = format!("does not exist, but may have been imported as {};", quote(id));
            let text = format!("{advice}. --allow-similar-ids creates a second item beside the old one");
            return for_all_rows(Severity::Wrong, detail, &text);
        }
        let (existing, has_twin_in_file) = catalog.other_spellings(id);
        let differs_only_in_case = |other: &&String| lowercase(other) == lowercase(id);
        let Some(meant) = existing.iter().min_by_key(differs_only_in_case) else {
            let text = "is new, and stays apart from another spelling in the file";
            return Ok(Vec::from_iter(has_twin_in_file.then(|| rows[0].message(Severity::Note, text))));
        };
        let adds = |row: &&Row| {
            if kind == Kind::Items { row.count() > Some(0) } else { row.money() > Some(Money::ZERO) }
        };
        let is_wrong = if differs_only_in_case(&meant) {
            rows.iter().any(adds) && !catalog.has_case_pair
        } else {
            kind == Kind::Items || rows.iter().any(adds)
        };
        let detail = format!("does not exist, but {} does;", quote(meant));
        if is_wrong {
            let text = "correct the id, or give --allow-similar-ids if it is new, which creates it for good";
            for_all_rows(Severity::Wrong, detail, text)
        } else {
            for_all_rows(Severity::Note, detail, "it is taken as a new id")
        }
    }

    pub(super) fn check_location(&self, row: &Row, rows: &[&Row]) -> Decided<Option<Message>> {
        let item = self.account;
        let is_new = |location: &&String| {
            row.stock.is_some() && item.is_none_or(|it| !it.locations.contains_key(*location))
        };
        let Some(location) = row.location.as_ref().filter(is_new) else { return Ok(None) };
        let omitted = || item.into_iter().flat_map(|item| omitted_locations(item, rows));
        let mut meant = omitted().find(|it| fold(it) == fold(location));
        if meant.is_none() && !self.planner.sample.locations.contains(location) {
            meant = self.planner.catalog.get().ok_or(Question::Catalog)?.similar_location(location);
        }
        // An export has all locations of an item. If one is gone and another is new, a spreadsheet may have changed the name
        // beyond recognition, as from `3-4` to a date.
        let is_exported = row.export.is_some() && self.header.location.is_some();
        Ok(meant.or_else(|| omitted().next().filter(|_| is_exported)).map(|meant| {
            let detail = format!("has no location {}, which may mean {};", quote(location), quote(meant));
            let text =
                "correct the location, or give --allow-similar-ids if it is new, which adds it for good";
            row.message(Severity::Wrong, text).with(detail)
        }))
    }
}
