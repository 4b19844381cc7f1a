//! Decides about the rows of one account. Each decision is a pure function of the rows and of what was looked up.

use super::catalog::Catalog;
use super::change::Writes;
use super::facts::{Decided, Facts, Question};
use super::run::Run;
use super::statement::{Reach, Statement};
use crate::account::{Account, Units};
use crate::entry::{StockEntry, WalletEntry};
use crate::options::Options;
use crate::read::Header;
use crate::report::{Message, Severity, quote, wrong_rows};
use crate::row::{Kind, Origin, Row};
use kassa_contract::level::Level;

pub struct Case<'a> {
    pub run: &'a Run<'a>,
    /// `None` until a decision has asked for it.
    pub catalog: Option<&'a Catalog>,
    pub id: &'a str,
    /// `None` for a new item or customer.
    pub account: Option<&'a Account>,
    pub facts: &'a Facts,
    /// Only the wrong rows and the notes are needed, so the lookups for counts can be spared.
    pub only_checks: bool,
}

impl Case<'_> {
    pub fn decide(&self, rows: &[Row]) -> Decided<Writes> {
        let mut writes = Writes::default();
        if let Some(items) = self.run.table.doubtful_items(self.id) {
            writes.messages.extend(rows.iter().map(|row| doubtful_label(row, items)));
            return Ok(writes);
        }
        let is_new = self.account.is_none();
        if is_new {
            writes.messages = self.check_skipped_product(rows)?;
        }
        let mut rows = Vec::from_iter(rows.iter().filter(|row| !(is_new && row.is_optional)));
        rows.retain(|row| self.check_level(row).map_err(|message| writes.messages.push(message)).is_ok());
        self.check_rows(&rows, &mut writes.messages)?;
        let wrong = wrong_rows(&writes.messages);
        rows.retain(|row| !wrong.contains(&row.number));
        let Some(first) = rows.first() else { return Ok(writes) };
        if is_new && !self.can_create(&rows) {
            writes.messages.push(self.unknown_sku(first));
            return Ok(writes);
        }
        writes.has_rows = true;
        writes.settings = is_new.then(Default::default);
        if self.header().kind == Kind::Customers {
            self.plan_balances(&rows, &mut writes)?;
            return Ok(writes);
        }
        self.plan_settings(&rows, &mut writes)?;
        self.plan_counts(&rows, &mut writes)?;
        if is_new {
            // The plan does not hold if somebody creates the item meanwhile.
            writes.if_version = Some(0);
        }
        self.note_no_units(&rows, &mut writes);
        let reports = [self.report_out_of_stock(&rows, &writes), self.report_new_parent(&rows, &writes)];
        writes.messages.extend(reports.into_iter().flatten());
        Ok(writes)
    }

    fn check_rows(&self, rows: &[&Row], messages: &mut Vec<Message>) -> Decided<()> {
        let checks_spelling = !self.options().allow_similar_ids;
        if self.account.is_none() && checks_spelling && !rows.is_empty() {
            messages.extend(self.check_new_id(rows)?);
        }
        for row in rows {
            let misspelt = if checks_spelling { self.check_location(row, rows)? } else { None };
            match misspelt {
                Some(message) => messages.push(message),
                None => messages.extend(self.check_renamed_location(row)?),
            }
            messages.extend(self.check_currency(row, rows)?);
            messages.extend(self.check_unnamed_count(row, rows)?);
            messages.extend(self.check_named_count(row, rows)?);
        }
        Ok(())
    }

    /// Refuses or skips a row that needs a higher level than the cluster has.
    fn check_level(&self, row: &Row) -> Result<(), Message> {
        let is_too_low = self.run.level < Level::COMMERCE;
        let asks_for_name =
            row.name.as_ref().is_some_and(|it| matches!(it.origin, Origin::Stated | Origin::Edited(_)));
        let has_currency = row.money().and(row.currency).is_some();
        let has_location = row.counted_location().is_some();
        let text = if is_too_low && row.is_unsold {
            // An item that exists stays on sale.
            let severity = if self.account.is_some() { Severity::Reported } else { Severity::Note };
            let text =
                "is skipped, since an item that is not for sale needs cluster level 3; run `kassa upgrade`";
            return Err(row.message(severity, text));
        } else if is_too_low && row.for_sale.is_none() && self.gap_of_new_item(row).is_some() {
            "has no status in the file, and needs cluster level 3 to be off sale; export its status, or run `kassa upgrade`"
        } else if is_too_low && (has_currency || has_location) {
            "needs cluster level 3; run `kassa upgrade`, or give --currency '' and --location ''"
        } else if is_too_low && row.for_sale.as_ref().is_some_and(|it| !it.value) {
            "needs cluster level 3 to be off sale; run `kassa upgrade`"
        } else if self.run.level < Level::CORRECTIONS && asks_for_name {
            "needs cluster level 4 for its name; run `kassa upgrade`"
        } else {
            return Ok(());
        };
        Err(row.message(Severity::Wrong, text))
    }

    /// Without a price, an unknown SKU is more probably mistyped, unless an export vouches for it.
    fn can_create(&self, rows: &[&Row]) -> bool {
        let is_vouched =
            |row: &Row| self.run.level >= Level::COMMERCE && row.export.is_some_and(|it| it.is_checked);
        self.header().kind == Kind::Customers
            || rows.iter().any(|row| row.amount.is_some() || is_vouched(row))
    }

    fn unknown_sku(&self, row: &Row) -> Message {
        // Shopify's inventory does not say which products are drafts.
        if self.options().published_only && self.header().inventory.is_some() {
            row.message(Severity::Note, "does not exist, and is skipped as an unpublished product")
        } else {
            let text =
                "does not exist, and a new item needs a price; correct the SKU, or import its price first";
            row.message(Severity::Reported, text)
        }
    }

    pub const fn options(&self) -> &Options {
        self.run.table.options()
    }

    pub const fn header(&self) -> &Header {
        self.run.table.header()
    }

    pub fn catalog(&self) -> Decided<&Catalog> {
        self.catalog.ok_or(Question::Catalog)
    }

    pub fn will_be_on_sale(&self, writes: &Writes) -> bool {
        let planned = writes.settings.as_ref().and_then(|settings| settings.for_sale);
        planned.or(self.account.and_then(|item| item.for_sale)) != Some(false)
    }

    /// Whether the item has units at a location that none of these rows counts.
    pub fn has_uncounted_units(&self, rows: &[&Row]) -> bool {
        let mut locations = self.account.into_iter().flat_map(Account::all_locations);
        locations.any(|(location, units)| units.on_hand > 0 && !rows.iter().any(|row| row.counts(location)))
    }

    /// `None` for a new item or location.
    pub fn units(&self, row: &Row) -> Option<Units> {
        self.account?.units_at(row.location.as_deref())
    }

    /// An adjustment of the item that an earlier run of this import has made.
    pub fn own_stock_adjustment(&self, id: &str) -> Decided<Option<&StockEntry>> {
        if self.run.name.is_empty() { Ok(None) } else { self.facts.stock_adjustment(id) }
    }

    /// An adjustment of the wallet that an earlier run of this import has made.
    pub fn own_wallet_adjustment(&self, id: &str) -> Decided<Option<&WalletEntry>> {
        if self.run.name.is_empty() { Ok(None) } else { self.facts.wallet_adjustment(id) }
    }

    /// A location's statement, back to the last change of its units that is not this import's count.
    pub fn recent_changes(&self, location: Option<&str>) -> Decided<&Statement> {
        let own_count = self.run.id_of_count(location);
        self.facts.statement(self.id, location, Reach::OtherChange { own_count })
    }

    /// Like [`Self::was_never_on_sale`], but spares the lookup for an item that is for sale now.
    pub fn is_draft(&self, sku: &str, is_for_sale: bool) -> Decided<bool> {
        Ok(!is_for_sale && self.was_never_on_sale(sku)?)
    }

    /// Whether the item with this SKU was created off sale, and has stayed so.
    pub fn was_never_on_sale(&self, sku: &str) -> Decided<bool> {
        Ok(self.facts.statement(sku, None, Reach::OnSale)?.was_never_on_sale())
    }
}

/// Reports a row of Shopify's inventory whose item is in doubt. The text names the items, so that each variant gets a line of
/// its own.
fn doubtful_label(row: &Row, items: &[String]) -> Message {
    let text = format!(
        "{} gets no count, since its options do not tell whether it is {}; write the id of its item into its cell \"SKU\", \
         and import the file again under the same --id",
        quote(&row.id),
        Vec::from_iter(items.iter().map(|item| quote(item))).join(" or ")
    );
    Message::new(Severity::Reported, row.number, text)
}

/// The item's named locations that none of its rows counts.
pub fn omitted_locations<'i>(item: &'i Account, rows: &[&Row]) -> impl Iterator<Item = &'i String> {
    item.locations.keys().filter(|location| !rows.iter().any(|row| row.counts(Some(location))))
}
