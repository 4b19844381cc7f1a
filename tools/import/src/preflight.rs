//! Compares a checked file with the cluster, before anything is written.
//!
//! A row that probably means something that exists, in another spelling or without its currency or location, is refused.
//! Its import would add an account, a location or a price that can never be removed, and would leave the intended one as it
//! is. Such a row stops the whole file, like any other fault: a forgotten flag also makes the rows of new items wrong.
//!
//! Real shops do have similar ids, though. So a similar new id is refused only if it would double units or money, and even
//! then not if it differs only in letter case, in a shop that tells ids apart by their case.

use super::batch::Import;
use super::catalog::{self, Catalog, FileIndex, Scopes};
use super::client::Client;
use super::fault::{Fault, Faults, counted, quote};
use super::file::{Checked, Rejection};
use super::header::{Header, Kind};
use super::items;
use super::notes::{Notes, Warning};
use super::options::{Field, Options};
use super::row::Row;
use super::source::Source;
use super::spelling::{differ_only_in_case, fold};
use kassa_client::Target;
use kassa_contract::money::Money;
use kassa_contract::text::escape;
use kassa_terminal::exit::say;
use std::collections::HashSet;

/// Returns the faults that stop the import, if any. With `--skip-bad-rows`, lists their rows and has `file` skip them instead.
pub async fn check(
    import: &Import,
    options: &Options,
    targets: &[Target],
    file: &mut Checked<'_, Source>,
) -> anyhow::Result<Option<Rejection>> {
    let mut client = Client::new(targets, 0);
    let mut preflight = Preflight::new(options, &mut client, file).await?;
    let (mut notes, mut faults, mut bad_rows) = (Notes::default(), Faults::default(), HashSet::new());
    let (mut has_good_rows, mut similar_ids) = (false, Faults::default());
    for row in file.rows()? {
        let row = row?;
        let mut missing_location = preflight.missing_location(&row);
        // An unnamed location that has merely run out is still in use, and may be filled again.
        // If an earlier run has set this count, and the units were sold or moved since, the row has no further effect.
        // Asking costs requests for each row, so stop asking once the file is rejected and no more faults are shown.
        if missing_location.is_some()
            && !faults.is_full()
            && (client.has_run_out(&row.id).await?
                || client.adjustment(items::PATH, &row.id, &import.name).await?.is_some())
        {
            missing_location = None;
        }
        let misspelt_id = preflight.misspelt_id(&mut client, &row).await?;
        let found = [
            preflight.changed_id(&row).or(misspelt_id).or_else(|| preflight.misspelt_location(&row)),
            preflight.missing_currency(&row),
            missing_location,
        ];
        if found.iter().all(Option::is_none) {
            has_good_rows = true;
            preflight.warnings(&row).for_each(|warning| notes.warn(warning, row.number));
            if let Some(warning) = preflight.similar_id(&row) {
                similar_ids.push(warning);
            }
        }
        for why in found.into_iter().flatten() {
            let fault = Fault::in_row(row.number, format!("{} {} {why}", import.kind.noun(), quote(&row.id)));
            if options.skip_bad_rows {
                say(&format!("skipped {fault}"));
                bad_rows.insert(row.number);
            } else {
                faults.push(fault);
            }
        }
    }
    if faults.count() > 0 {
        return Ok(Some(Rejection { faults, has_good_rows }));
    }
    notes.lines(options).iter().for_each(|line| say(line));
    warn_of_similar_ids(&similar_ids);
    file.skip(bad_rows);
    Ok(None)
}

fn warn_of_similar_ids(warnings: &Faults) {
    warnings.first().iter().for_each(|warning| say(&warning.to_string()));
    let unlisted = warnings.count() - warnings.first().len() as u64;
    if unlisted > 0 {
        say(&format!("and {} with a new id that exists in another spelling", counted(unlisted, "more row")));
    }
}

/// The checks of a row. Each refusal is the rest of a sentence that begins with the row's item or customer.
struct Preflight<'a> {
    options: &'a Options,
    header: Header,
    priced_rows: Vec<u64>,
    file: FileIndex,
    catalog: Catalog,
    /// Whether the shop's items have prices, and all in named currencies. The first page of items serves as a sample.
    shop_names_currencies: bool,
    /// Likewise, whether the items have named locations, and no other units.
    shop_names_locations: bool,
    /// Whether the shop has two ids that differ only in letter case. `None` until a row depends on the answer.
    shop_has_case_pair: Option<bool>,
}

impl<'a> Preflight<'a> {
    async fn new(
        options: &'a Options,
        client: &mut Client,
        file: &mut Checked<'_, Source>,
    ) -> anyhow::Result<Self> {
        let sample = client.page(Kind::Items, None).await?.accounts;
        let items = || sample.iter().map(|(_, item)| item);
        let mut index = FileIndex::new(file.kind(), file.rows()?)?;
        file.find_alternative_ids(|row, id| index.add_alternative_id(row, id))?;
        Ok(Self {
            options,
            header: file.header().clone(),
            priced_rows: std::mem::take(&mut file.priced_rows),
            catalog: Catalog::fetch(client, file.kind(), &index).await?,
            file: index,
            shop_names_currencies: items().all(|it| it.lacks_price)
                && items().any(|it| !it.amounts.is_empty()),
            shop_names_locations: items().all(|it| it.on_hand == 0)
                && items().any(|it| !it.locations.is_empty()),
            shop_has_case_pair: None,
        })
    }

    /// Refuses a variant whose id changes because its SKU has become repeated, or is no longer repeated or missing.
    fn changed_id(&self, row: &Row) -> Option<String> {
        if self.options.allow_similar_ids || self.catalog.account(&row.id).is_some() {
            return None;
        }
        let former = quote(self.catalog.former_id(&self.file, row.number)?);
        Some(format!(
            "does not exist, but the variant may have been imported as {former}; make {former} the SKU of that variant alone, \
             or give --allow-similar-ids to create a new item, while {former} keeps its units"
        ))
    }

    /// Refuses a new id that exists in another spelling, if the file gives the new id units or money. All rows of that id are
    /// refused. Otherwise `--skip-bad-rows` would create the account, and the next run would fill it.
    async fn misspelt_id(&mut self, client: &mut Client, row: &Row) -> anyhow::Result<Option<String>> {
        if self.options.allow_similar_ids || !self.file.adds_units_or_money(&row.id) {
            return Ok(None);
        }
        let differs_in_case = |id: &&String| differ_only_in_case(id, &row.id);
        // An id that differs in more than its case comes first, since no case pair excuses it.
        let Some(meant) = self.catalog.similar_ids(&row.id).iter().min_by_key(differs_in_case) else {
            return Ok(None);
        };
        let why = format!(
            "does not exist, but {} does; correct the id, or give --allow-similar-ids if the {} is new",
            quote(meant),
            self.header.kind.noun()
        );
        let is_excused = differs_in_case(&meant) && self.has_case_pair(client).await?;
        Ok((!is_excused).then_some(why))
    }

    /// Whether the file or the shop has two ids that differ only in letter case.
    async fn has_case_pair(&mut self, client: &mut Client) -> anyhow::Result<bool> {
        if !self.file.has_case_pair && self.shop_has_case_pair.is_none() {
            self.shop_has_case_pair = Some(catalog::has_case_pair(client, self.header.kind).await?);
        }
        Ok(self.file.has_case_pair || self.shop_has_case_pair == Some(true))
    }

    /// The warning about a new id that exists in another spelling, and is not refused.
    fn similar_id(&self, row: &Row) -> Option<Fault> {
        let similar =
            self.catalog.similar_ids(&row.id).first().filter(|_| !self.options.allow_similar_ids)?;
        let (noun, id, similar) = (self.header.kind.noun(), quote(&row.id), quote(similar));
        Some(Fault::in_row(row.number, format!("{id} is taken as a new {noun}, although {similar} exists")))
    }

    fn misspelt_location(&self, row: &Row) -> Option<String> {
        if self.options.allow_similar_ids {
            return None;
        }
        let locations = self.catalog.account(&row.id).map_or(&[][..], |(item, _)| &item.locations);
        let location = row.location.as_ref().filter(|it| !locations.contains(it))?;
        let omitted = || self.file.omitted(&row.id, locations);
        // An export has all locations of an item. If one is gone and another is new, a spreadsheet may have changed the
        // name beyond recognition, as from `3-4` to a date.
        let is_exported = self.header.id_check.is_some() && self.header.scope.location.is_some();
        let meant = omitted()
            .find(|it| fold(it) == fold(location))
            .or_else(|| self.catalog.similar_location(location))
            .or_else(|| omitted().next().filter(|_| is_exported))?;
        Some(format!(
            "has no location {}, which may mean {}; correct the location, or give --allow-similar-ids if the location is new",
            quote(location),
            quote(meant)
        ))
    }

    /// Refuses an item's first price in the unnamed currency, unless the file also has all of the item's named prices.
    /// Customers need no such check, since no import changes their balance in the unnamed currency.
    fn missing_currency(&self, row: &Row) -> Option<String> {
        let (item, _) = self.catalog.account(&row.id).filter(|_| self.header.kind == Kind::Items)?;
        // An export of another cluster may rightly bring the unnamed price after the named ones.
        let is_exported = self.priced_rows.binary_search(&row.number).is_ok();
        if !self.lacks_currency(row) || item.has_unnamed_amount || is_exported {
            return None;
        }
        let code = escape(self.file.omitted(&row.id, &item.currencies).next()?);
        // With `--currency`, the unnamed prices in an export's other rows would replace named ones.
        let remedy = if self.priced_rows.is_empty() {
            format!("give --currency {code}")
        } else {
            "edit `kassa export prices` instead".to_owned()
        };
        let advice = advise(Field::Currency, &remedy, self.header.scope.currency.is_some());
        Some(format!("has its price in {code}, but the row names no currency; {advice}"))
    }

    /// Refuses to fill an item's empty unnamed location, unless the file also counts all of the item's named locations.
    fn missing_location(&self, row: &Row) -> Option<String> {
        let (item, version) = self.catalog.account(&row.id)?;
        let is_left_out = row.version.is_some_and(|exported| exported != version);
        if !self.lacks_location(row) || row.stock == Some(0) || item.has_unnamed_units || is_left_out {
            return None;
        }
        let location = quote(self.file.omitted(&row.id, &item.locations).next()?);
        // With `--location`, the zeros in an export's other rows would empty that location.
        let remedy = if self.header.id_check.is_none() {
            format!("give --location {location}")
        } else {
            "edit `kassa export locations` instead".to_owned()
        };
        let advice = advise(Field::Location, &remedy, self.header.scope.location.is_some());
        Some(format!("is stocked at {location}, but the row names no location; {advice}"))
    }

    /// The warnings about a row that is not refused.
    fn warnings(&self, row: &Row) -> impl Iterator<Item = Warning> {
        let (none, account) = (Scopes::default(), self.catalog.account(&row.id));
        let (is_new, scopes) = (account.is_none(), account.map_or(&none, |(scopes, _)| scopes));
        let omits = |scopes| self.file.omitted(&row.id, scopes).next().is_some();
        let (is_item, has_money) = (self.header.kind == Kind::Items, row.amount > Some(Money::ZERO));
        let amount = if !self.lacks_currency(row) {
            let adds_currency = row.currency.is_some_and(|it| !scopes.currencies.contains(&it.to_string()));
            (!is_item && has_money && adds_currency && scopes.has_unnamed_amount)
                .then_some(Warning::SecondBalance)
        } else if self.header.is_export() && self.catalog.has_amount(row) {
            None
        } else if scopes.currencies.is_empty() {
            (has_money && self.shop_names_currencies).then_some(Warning::UnusedCurrency)
        } else {
            (is_item && omits(&scopes.currencies)).then_some(Warning::OtherPricesStay)
        };
        // An export of items has a count of 0 for each item whose units are at named locations.
        let is_exported_zero = row.stock == Some(0) && self.header.id_check.is_some();
        let is_unedited = self.header.is_export() && self.catalog.has_count(row);
        let count = if !self.lacks_location(row) || is_exported_zero || is_unedited {
            None
        } else if scopes.locations.is_empty() {
            (row.stock > Some(0) && self.shop_names_locations).then_some(Warning::UnusedLocation)
        } else {
            omits(&scopes.locations).then_some(Warning::OtherUnitsStay)
        };
        let is_similar =
            is_new && !self.options.allow_similar_ids && self.file.has_several_spellings(&row.id);
        [is_similar.then_some(Warning::SimilarIds), amount, count].into_iter().flatten()
    }

    /// Whether the row's amount is in the unnamed currency only by default.
    fn lacks_currency(&self, row: &Row) -> bool {
        row.amount.is_some() && row.currency.is_none() && !self.options.ignores(Field::Currency)
    }

    /// Whether the row's count is at the unnamed location only by default.
    fn lacks_location(&self, row: &Row) -> bool {
        row.stock.is_some() && row.location.is_none() && !self.options.ignores(Field::Location)
    }
}

/// Says how to name the currency or location, and how to confirm the unnamed one. The confirming flag also ignores the
/// field's column, so in a file with that column it would change the other rows.
fn advise(field: Field, remedy: &str, has_column: bool) -> String {
    let (named, unnamed) =
        if has_column { ("fill in the cell", "import only such rows with ") } else { (remedy, "") };
    format!("{named}, or {unnamed}--{field} '' if you mean the unnamed {field}")
}
