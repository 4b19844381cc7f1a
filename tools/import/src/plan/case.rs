//! Decides about the rows of one account. Each decision is a pure function of the rows and of what was looked up.

use super::change::Writes;
use super::facts::{Decided, Facts, Question};
use super::{Planner, Purpose};
use crate::account::{Account, Entry, Units};
use crate::options::Options;
use crate::read::Header;
use crate::report::{Message, Severity, wrong_rows};
use crate::row::{Kind, Origin, Row};
use kassa_contract::level::Level;

pub struct Case<'a> {
    pub planner: &'a Planner<'a>,
    pub options: &'a Options,
    pub header: &'a Header,
    pub purpose: Purpose,
    /// `None` for a new item or customer.
    pub account: Option<&'a Account>,
    pub facts: &'a Facts,
}

impl Case<'_> {
    pub fn decide(&self, rows: &[Row]) -> Decided<Writes> {
        let writes = self.decide_once(rows)?;
        // A count that would wait for another, or be sent ahead of it, must not be one that an earlier run has set.
        let has_guard = writes.steps.len() > 1 && writes.steps[0].item_version.is_some();
        if self.purpose == Purpose::Write && (writes.has_surplus || has_guard) {
            return Self { purpose: Purpose::Predict, ..*self }.decide_once(rows);
        }
        Ok(writes)
    }

    fn decide_once(&self, rows: &[Row]) -> Decided<Writes> {
        let (Self { options, header, account, .. }, mut writes) = (self, Writes::default());
        let mut rows = Vec::from_iter(rows.iter().filter(|row| account.is_some() || !row.is_optional));
        rows.retain(|row| self.check_level(row).map_err(|message| writes.messages.push(message)).is_ok());
        self.check_rows(&rows, &mut writes.messages)?;
        let wrong = wrong_rows(&writes.messages);
        rows.retain(|row| !wrong.contains(&row.number));
        let Some(first) = rows.first() else { return Ok(writes) };
        if account.is_none() && !self.can_create(&rows) {
            // Shopify's inventory does not say which products are drafts.
            if options.published_only && header.inventory.is_some() {
                writes.say(Severity::Note, first, "does not exist, and is skipped as an unpublished product");
            } else {
                let text = "does not exist, and a new item needs a price; correct the SKU, or import its price first";
                writes.say(Severity::Reported, first, text);
            }
            return Ok(writes);
        }
        writes.has_rows = true;
        writes.settings = account.is_none().then(Default::default);
        if header.kind == Kind::Customers {
            return self.plan_balances(&rows, &mut writes).map(|()| writes);
        }
        self.plan_settings(&rows, &mut writes)?;
        self.plan_counts(&rows, &mut writes)?;
        if account.is_none() {
            // The plan does not hold if somebody creates the item meanwhile.
            writes.if_version = Some(0);
        }
        if header.is_of_shop() && self.is_for_sale_without_units(&rows, &writes) {
            let text = "is for sale, but has no units; count it, or sell it in a line with \"stock\": false";
            writes.say(Severity::Note, first, text);
        }
        Ok(writes)
    }

    fn check_rows(&self, rows: &[&Row], messages: &mut Vec<Message>) -> Decided<()> {
        let checks_spelling = !self.options.allow_similar_ids;
        if self.account.is_none() && checks_spelling && !rows.is_empty() {
            messages.extend(self.check_new_id(rows)?);
        }
        for row in rows {
            if checks_spelling {
                messages.extend(self.check_location(row, rows)?);
            }
            messages.extend(self.check_currency(row, rows)?);
            messages.extend(self.check_unnamed_count(row, rows)?);
            messages.extend(self.check_named_count(row, rows)?);
        }
        Ok(())
    }

    /// Refuses or skips a row that needs a higher level than the cluster has.
    fn check_level(&self, row: &Row) -> Result<(), Message> {
        let is_too_low = self.planner.level < Level::COMMERCE;
        let asks_for_name =
            row.name.as_ref().is_some_and(|it| matches!(it.origin, Origin::Stated | Origin::Edited(_)));
        let has_scope =
            row.money().and(row.currency).is_some() || (row.stock.is_some() && row.location.is_some());
        let text = if is_too_low && row.is_draft {
            let text =
                "is skipped, since an item that is not for sale needs cluster level 3; run `kassa upgrade`";
            return Err(row.message(Severity::Note, text));
        } else if is_too_low && has_scope {
            "needs cluster level 3; run `kassa upgrade`, or give --currency '' and --location ''"
        } else if is_too_low && row.for_sale.as_ref().is_some_and(|it| !it.value) {
            "needs cluster level 3 to be off sale; run `kassa upgrade`"
        } else if self.planner.level < Level::CORRECTIONS && asks_for_name {
            "needs cluster level 4 for its name; run `kassa upgrade`"
        } else {
            return Ok(());
        };
        Err(row.message(Severity::Wrong, text))
    }

    /// Without a price, an unknown SKU is more probably mistyped, unless an export vouches for it.
    fn can_create(&self, rows: &[&Row]) -> bool {
        let is_vouched =
            |row: &Row| self.planner.level >= Level::COMMERCE && row.export.is_some_and(|it| it.is_checked);
        self.header.kind == Kind::Customers || rows.iter().any(|row| row.amount.is_some() || is_vouched(row))
    }

    fn is_for_sale_without_units(&self, rows: &[&Row], writes: &Writes) -> bool {
        let set = writes.settings.as_ref().and_then(|settings| settings.for_sale);
        set.or(self.account.and_then(|item| item.for_sale)) != Some(false)
            && !rows.iter().any(|row| row.count() > Some(0))
            && !self.has_uncounted_units(rows)
    }

    /// Whether the item has units at a location that none of these rows counts.
    pub fn has_uncounted_units(&self, rows: &[&Row]) -> bool {
        self.account.is_some_and(|item| {
            (item.on_hand > 0 && !rows.iter().any(|row| row.counts(None)))
                || omitted_locations(item, rows).any(|location| item.locations[location].on_hand > 0)
        })
    }

    /// `None` for a new item or location.
    pub fn units(&self, row: &Row) -> Option<Units> {
        self.account?.units_at(row.location.as_deref())
    }

    pub fn adjustment(&self, id: &str) -> Decided<Option<&Entry>> {
        self.facts.adjustments.get(id).map(Option::as_ref).ok_or_else(|| Question::Adjustment(id.to_owned()))
    }

    /// An adjustment that an earlier run of this import has made.
    pub fn own_adjustment(&self, id: &str) -> Decided<Option<&Entry>> {
        if self.planner.name.is_empty() { Ok(None) } else { self.adjustment(id) }
    }
}

/// The item's named locations that none of its rows counts.
pub fn omitted_locations<'i>(item: &'i Account, rows: &[&Row]) -> impl Iterator<Item = &'i String> {
    item.locations.keys().filter(|location| !rows.iter().any(|row| row.counts(Some(location))))
}
