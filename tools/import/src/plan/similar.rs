//! Finds new ids and locations that probably mean existing ones. Neither could ever be removed again.
//!
//! Real shops do have ids that differ only in letter case. So such an id is wrong only if it would double units or money, and
//! even then not in a shop that tells ids apart by their case.

use super::{Planner, omitted_locations};
use crate::account::Account;
use crate::report::{Message, Severity, quote};
use crate::row::{Kind, Row};
use crate::spelling::{fold, lowercase};
use kassa_contract::money::Money;

impl Planner<'_> {
    /// Checks the id of a new account. An error is for all its rows, since any of them would create the account.
    pub(super) async fn check_new_id(&self, rows: &[&Row]) -> anyhow::Result<Vec<Message>> {
        let (catalog, id, kind) = (self.catalog().await?, &rows[0].id, self.kind());
        let for_all_rows = |severity, detail: String, text: &'static str| {
            Ok(rows.iter().map(|row| row.message(severity, text).with(&detail)).collect())
        };
        if let Some(former) = rows.iter().find_map(|row| catalog.former_ids.get(row.other_id.as_ref()?)) {
            let text = "make that id the SKU of this variant alone, or give --allow-similar-ids to create a new item, \
                        while the old one keeps its units";
            return for_all_rows(
                Severity::Wrong,
                format!("does not exist, but may have been imported as {};", quote(former)),
                text,
            );
        }
        let (existing, has_twin_in_file) = catalog.other_spellings(id);
        let differs_only_in_case = |other: &&String| lowercase(other) == lowercase(id);
        let Some(meant) = existing.iter().min_by_key(differs_only_in_case) else {
            let note = || {
                rows[0].message(Severity::Note, "is new, and stays apart from another spelling in the file")
            };
            return Ok(Vec::from_iter(has_twin_in_file.then(note)));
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
            for_all_rows(Severity::Wrong, detail, "correct the id, or give --allow-similar-ids if it is new")
        } else {
            for_all_rows(Severity::Note, detail, "it is taken as a new id")
        }
    }

    pub(super) async fn check_location(
        &self,
        row: &Row,
        rows: &[&Row],
        item: Option<&Account>,
    ) -> anyhow::Result<Option<Message>> {
        let is_new = |location: &&String| {
            row.stock.is_some() && item.is_none_or(|it| !it.locations.contains_key(*location))
        };
        let Some(location) = row.location.as_ref().filter(is_new) else { return Ok(None) };
        let omitted = || item.into_iter().flat_map(|item| omitted_locations(item, rows));
        let mut meant = omitted().find(|it| fold(it) == fold(location));
        if meant.is_none() && !self.sample.locations.contains(location) {
            meant = self.catalog().await?.similar_location(location);
        }
        // An export has all locations of an item. If one is gone and another is new, a spreadsheet may have changed the name
        // beyond recognition, as from `3-4` to a date.
        let is_exported = row.export.is_some() && self.table.header().location.is_some();
        Ok(meant.or_else(|| omitted().next().filter(|_| is_exported)).map(|meant| {
            row.message(Severity::Wrong, "correct the location, or give --allow-similar-ids if it is new")
                .with(format_args!("has no location {}, which may mean {};", quote(location), quote(meant)))
        }))
    }
}
