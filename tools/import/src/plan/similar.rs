//! Finds new ids and locations that probably mean existing ones. Neither could ever be removed again.
//!
//! Real shops do have ids that differ only in letter case. So such an id is wrong only if it would take the place of an item, or
//! double money, and even then not in a shop that tells ids apart by their case.

use super::case::{Case, omitted_locations};
use super::catalog::{Catalog, FormerItem, Renaming};
use super::facts::Decided;
use crate::advice::{BY_ADJUSTMENT, BY_HAND};
use crate::report::{Message, Severity, counted, list_locations, quote};
use crate::row::{Kind, OtherId, Row};
use crate::spelling::{fold, lowercase};
use kassa_contract::money::Money;
use std::collections::BTreeMap;

impl Case<'_> {
    /// Checks the id of a new account. An error is for all its rows, since any of them would create the account.
    pub(super) fn check_new_id(&self, rows: &[&Row]) -> Decided<Vec<Message>> {
        let catalog = self.catalog()?;
        let mut drafts = BTreeMap::new();
        for (other, former) in former_items(catalog, rows) {
            // A draft blocks no new id, since nothing can be sold twice.
            if !self.is_draft(&other.id, former.is_for_sale)? {
                let detail = format!("does not exist, but may have been imported as {};", quote(&other.id));
                let text =
                    format!("{}. --allow-similar-ids creates a second item beside the old one", other.advice);
                return Ok(for_all_rows(rows, Severity::Wrong, &detail, &text));
            }
            drafts.insert(&other.id, former);
        }
        let mut spellings = Vec::new();
        for id in catalog.other_spellings(self.id) {
            match catalog.former_items.get(id) {
                Some(former) if self.is_draft(id, former.is_for_sale)? => _ = drafts.insert(id, former),
                _ => spellings.push(id),
            }
        }
        let mut messages = self.check_spelling(rows, &spellings)?;
        if !messages.iter().any(|message| message.severity == Severity::Wrong) {
            let stocked = drafts.into_iter().filter(|(_, draft)| draft.on_hand > 0);
            messages.extend(stocked.map(|(id, draft)| self.report_units_of_draft(rows[0], id, draft)));
        }
        Ok(messages)
    }

    /// The text names both items, so that each gets a line of its own. A draft has no orders.
    fn report_units_of_draft(&self, row: &Row, draft_id: &str, draft: &FormerItem) -> Message {
        let [new, old] = [self.id, draft_id].map(quote);
        let text = format!(
            "{new} replaces {old}, which was never on sale. {old} still has {}; if these belong to {new}, count both \
             items {BY_ADJUSTMENT}",
            counted(draft.on_hand, "unit")
        );
        Message::new(Severity::Reported, row.number, text)
    }

    /// For an id without an item, whose rows are skipped since the other shop does not sell the product: reports the items that
    /// still sell it under an earlier id.
    pub(super) fn check_skipped_product(&self, rows: &[Row]) -> Decided<Vec<Message>> {
        let is_concerned = |row: &&Row| row.is_optional && row.is_unsold && !row.other_ids.is_empty();
        let skipped = Vec::from_iter(rows.iter().filter(is_concerned));
        let Some(first) = skipped.first().filter(|_| !self.options().allow_similar_ids) else {
            return Ok(Vec::new());
        };
        let selling = former_items(self.catalog()?, &skipped).filter(|(_, item)| item.is_for_sale);
        let report = |(other, _): (&OtherId, _)| {
            let text = format!(
                "is not sold in the file, but may have been imported as {old}, which is still for sale; if that is the \
                 same product, take {old} off sale {BY_HAND}",
                old = quote(&other.id)
            );
            first.message(Severity::Reported, text)
        };
        Ok(selling.map(report).collect())
    }

    fn check_spelling(&self, rows: &[&Row], spellings: &[&String]) -> Decided<Vec<Message>> {
        let catalog = self.catalog()?;
        let differs_only_in_case = |other: &&String| lowercase(other) == lowercase(self.id);
        let Some(meant) = spellings.iter().copied().min_by_key(differs_only_in_case) else {
            let text = "is new, and stays apart from another spelling in the file";
            let note = catalog.has_twin_in_file(self.id).then(|| rows[0].message(Severity::Note, text));
            return Ok(Vec::from_iter(note));
        };
        let kind = self.header().kind;
        let does_harm = match kind {
            // In a shop's export, the old item would stay on sale with the units, and would get no further price or recall.
            Kind::Items => self.header().is_of_shop() || rows.iter().any(|row| row.count() > Some(0)),
            Kind::Customers => rows.iter().any(|row| row.money() > Some(Money::ZERO)),
        };
        let is_wrong = if differs_only_in_case(&meant) {
            does_harm && !catalog.has_case_pair
        } else {
            does_harm || kind == Kind::Items
        };
        let detail = format!("does not exist, but {} does;", quote(meant));
        Ok(if is_wrong {
            let text = "correct the id, or give --allow-similar-ids if it is new, which creates it for good";
            for_all_rows(rows, Severity::Wrong, &detail, text)
        } else {
            for_all_rows(rows, Severity::Note, &detail, "it is taken as a new id")
        })
    }

    /// Checks the spelling of a location that the row would add.
    pub(super) fn check_location(&self, row: &Row, rows: &[&Row]) -> Decided<Option<Message>> {
        let Some(location) = row.counted_location().filter(|_| self.units(row).is_none()) else {
            return Ok(None);
        };
        let omitted = || self.account.into_iter().flat_map(|item| omitted_locations(item, rows));
        let mut meant = omitted().find(|it| fold(it) == fold(location));
        if meant.is_none() && !self.run.sample.locations.contains(location) {
            meant = self.catalog()?.similar_location(location);
        }
        // An export has all locations of an item. If one is gone and another is new, a spreadsheet may have changed the name
        // beyond recognition, as from `3-4` to a date.
        let is_exported = row.export.is_some() && self.header().location.is_some();
        let meant = if meant.is_none() && is_exported { omitted().collect() } else { Vec::from_iter(meant) };
        Ok((!meant.is_empty()).then(|| {
            let one_of = if meant.len() > 1 { "one of " } else { "" };
            let meant = list_locations(meant);
            let detail = format!("has no location {}, which may mean {one_of}{meant};", quote(location));
            let text =
                "correct the location, or give --allow-similar-ids if it is new, which adds it for good";
            row.message(Severity::Wrong, text).with(detail)
        }))
    }

    /// Refuses each row at a location that may be another name of an existing one, since the units would exist under both names.
    pub(super) fn check_renamed_location(&self, row: &Row) -> Decided<Option<Message>> {
        let is_checked = row.stock.is_some() && !self.options().in_addition;
        let Some(location) = row.location.as_ref().filter(|_| is_checked) else { return Ok(None) };
        if self.units(row).is_some() || self.run.sample.locations.contains(location) {
            return Ok(None);
        }
        let catalog = self.catalog()?;
        Ok(catalog.renamed_locations.get(location).map(|Renaming { sku, old_locations }| {
            let [new, sku] = [location, sku].map(|it| quote(it));
            let old = list_locations(old_locations);
            let advice = if self.options().named_location().is_some() {
                let all = list_locations(&catalog.locations);
                format!(". The shop's locations are {all}; if --location means one of them, correct the flag")
            } else {
                format!(", which the file does not name; if {new} is a new name of such a location, write the old name in the file")
            };
            let text = format!(
                "no item has the location {new}, and {sku} has units at {old}{advice}. If {new} is a further location, give \
                 --in-addition once, which adds it for good, and puts its units on sale beside the others"
            );
            Message::new(Severity::Wrong, row.number, text)
        }))
    }
}

/// The items that exist under another id of the rows' product.
fn former_items<'a>(
    catalog: &'a Catalog,
    rows: &'a [&Row],
) -> impl Iterator<Item = (&'a OtherId, &'a FormerItem)> {
    rows.iter().flat_map(|row| &row.other_ids).filter_map(|other| {
        let item = catalog.former_items.get(&other.id)?;
        other.fits_name(item.name.as_deref()).then_some((other, item))
    })
}

fn for_all_rows(rows: &[&Row], severity: Severity, detail: &str, text: &str) -> Vec<Message> {
    rows.iter().map(|row| row.message(severity, text.to_owned()).with(detail)).collect()
}
