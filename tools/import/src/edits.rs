//! Names the edits in an export of kassa that the import does not use, so that none is dropped silently.
//!
//! An export has more columns than the import reads. Their cells are compared with the cluster's items, so an unedited export
//! gets no warning. Nothing here changes what is imported.

use super::client::Client;
use super::column::{Column, key};
use super::file::Checked;
use super::header::{Header, Kind, advise_on_names};
use super::id::exported_id;
use super::name::one_line;
use super::notes::RowList;
use super::number::{Mark, Notation, Unit};
use super::options::Options;
use super::records::{Record, trim};
use super::shop::read_boolean;
use super::source::Source;
use super::spelling::restore;
use kassa_client::{Target, csv};
use kassa_contract::v1::{ROWS_MAX, check_id};
use serde_json::Value;
use std::collections::BTreeMap;

/// The columns that add up to `on_hand`. An item's JSON has fields of the same names.
const UNIT_STATES: [&str; 4] = ["available", "reserved", "held", "committed"];
/// How many of the first [`UNIT_STATES`] belong to no order.
const UNSOLD_STATES: usize = 2;
/// The columns of an export of items that follow those of [`csv::ITEMS`].
const LATER_ITEM_COLUMNS: &[&str] = &["committed", "for_sale", "has_price", "name"];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Edit {
    Name,
    EmptiedName,
    ForSale,
    HasPrice,
    /// One of [`UNIT_STATES`] differs from the item at the row's version.
    Units,
    /// The [`UNIT_STATES`] do not add up to `on_hand`, and the cluster cannot tell which of them was edited.
    UnitSum,
    AddedColumn,
}

impl Edit {
    /// Returns two parts of the user's message: what the column has, and how to make the edit take effect.
    fn explain(self, column: &Column) -> (&'static str, String) {
        const DIFFERS: &str = "differs from the cluster";
        let (meaning, remedy) = match self {
            Self::Name => return (DIFFERS, format!("it is not imported, but {}", advise_on_names(column))),
            Self::EmptiedName => ("is empty for an item that has a name", "no import removes a name"),
            Self::ForSale => (DIFFERS, "it is not imported, so set for_sale with PUT /v1/items/{sku}"),
            Self::HasPrice => (DIFFERS, "it is not imported, and no import removes a price"),
            Self::Units => (DIFFERS, "it is not imported, so put the count into on_hand"),
            Self::UnitSum => (
                "is not the sum of available, reserved, held and committed",
                "of these columns, only on_hand is imported",
            ),
            Self::AddedColumn => (
                "is no column of an export, and has a value",
                "it is not imported, unless --column FIELD=NAME names it",
            ),
        };
        (meaning, remedy.to_owned())
    }
}

/// Returns a line for each column that has unused edits. Call it before the import changes the items.
pub async fn find_unused(
    options: &Options,
    targets: &[Target],
    file: &mut Checked<'_, Source>,
) -> anyhow::Result<Vec<String>> {
    let header = file.header().clone();
    let columns = UnreadColumns::new(&header, options);
    if !header.is_export() || (columns.added.is_empty() && !columns.describe_items()) {
        return Ok(Vec::new());
    }
    let (mut client, mut records) = (Client::new(targets, 0), file.records()?);
    let mut rows_by_edit: BTreeMap<(usize, Edit), RowList> = BTreeMap::new();
    loop {
        let batch: Vec<Record> = records.by_ref().take(ROWS_MAX).collect::<Result<_, _>>()?;
        if batch.is_empty() {
            break;
        }
        let skus: Vec<Option<String>> = batch.iter().map(|record| columns.sku(record)).collect();
        let items =
            client.look_up(Kind::Items, &Vec::from_iter(skus.iter().filter_map(Option::as_deref))).await?;
        for (record, sku) in batch.iter().zip(&skus) {
            let mut edits = columns.added_values(record);
            if let Some(sku) = sku {
                let item = items.iter().find(|item| item["sku"] == *sku).unwrap_or(&Value::Null);
                edits.extend(columns.compare(record, item));
            }
            for (column, edit) in edits {
                rows_by_edit.entry((column.index, edit)).or_default().push(record.row);
            }
        }
    }
    let describe = |(&(index, edit), rows): (&(usize, Edit), &RowList)| {
        let column = &header.columns[index];
        let (meaning, remedy) = edit.explain(column);
        rows.describe_column(&column.name, meaning, &remedy)
    };
    Ok(rows_by_edit.iter().map(describe).collect())
}

/// The columns of an export that the import takes no value from.
struct UnreadColumns<'a> {
    header: &'a Header,
    decimal: Option<Mark>,
    name: Option<Column>,
    for_sale: Option<Column>,
    /// In the order of [`UNIT_STATES`]. All are `None` if a flag takes the counts from another column than `on_hand`.
    unit_states: [Option<Column>; 4],
    /// The columns that the user has added.
    added: Vec<Column>,
}

impl<'a> UnreadColumns<'a> {
    fn new(header: &'a Header, options: &Options) -> Self {
        let exported = match header.kind {
            Kind::Items => [csv::ITEMS, csv::PRICES, csv::LOCATIONS, LATER_ITEM_COLUMNS].concat(),
            Kind::Customers => [csv::CUSTOMERS, csv::BALANCES].concat(),
        };
        let is_added = |column: &Column| {
            let read = [&header.name, &header.scope.currency, &header.scope.location];
            let name = key(&column.name);
            // A sale price and its dates have a warning and a flag of their own.
            let is_of_sale = header.kind == Kind::Items && name.contains("saleprice");
            !is_of_sale
                && read.into_iter().flatten().all(|it| it.index != column.index)
                && exported.iter().all(|it| key(it) != name)
        };
        let of_items = |name| header.column(&[name]).filter(|_| header.kind == Kind::Items);
        let counts_on_hand = header.stock.as_ref().is_none_or(|column| key(&column.name) == key("on_hand"));
        Self {
            header,
            decimal: options.decimal,
            name: header.unread_name(),
            for_sale: of_items("for_sale"),
            unit_states: UNIT_STATES.map(|name| of_items(name).filter(|_| counts_on_hand)),
            added: header.unread_columns().filter(is_added).collect(),
        }
    }

    /// Whether there are columns to compare with the cluster's items.
    fn describe_items(&self) -> bool {
        let mut columns =
            [&self.name, &self.for_sale, &self.header.has_price].into_iter().chain(&self.unit_states);
        self.header.kind == Kind::Items && columns.any(Option::is_some)
    }

    /// The item to compare a record with. `None` if there is nothing to compare, or `--skip-bad-rows` skips the record for its id.
    fn sku(&self, record: &Record) -> Option<String> {
        let cell = self.describe_items().then(|| record.cell(self.header.id.index))?;
        match filled(self.header.id_check.as_ref(), record) {
            Some((_, check)) => exported_id(cell, check),
            None if self.header.is_untouched_export => Some(self.header.unescape(cell).to_owned()),
            None => Some(restore(self.header.unescape(trim(cell)))),
        }
        .filter(|sku| check_id(sku).is_ok())
    }

    fn added_values(&self, record: &Record) -> Vec<(&Column, Edit)> {
        self.added.iter().filter(|it| !it.is_empty(record)).map(|it| (it, Edit::AddedColumn)).collect()
    }

    /// Finds a record's unused edits. `item` is the item's JSON, which is null for a new item.
    fn compare(&self, record: &Record, item: &Value) -> Vec<(&Column, Edit)> {
        let mut edits = self.compare_units(record, item);
        edits.extend(self.compare_name(record, item));
        if let Some((column, cell)) = filled(self.for_sale.as_ref(), record)
            && read_boolean(cell) != Some(item["for_sale"] != false)
        {
            edits.push((column, Edit::ForSale));
        }
        if let Some((column, cell)) = filled(self.header.has_price.as_ref(), record) {
            let has_price = !item.is_null() && item["has_price"] != false;
            let gets_price = has_price || filled(self.header.amount.as_ref(), record).is_some();
            if read_boolean(cell).is_none_or(|wanted| wanted != has_price && wanted != gets_price) {
                edits.push((column, Edit::HasPrice));
            }
        }
        edits
    }

    fn compare_name(&self, record: &Record, item: &Value) -> Option<(&Column, Edit)> {
        let column = self.name.as_ref()?;
        let (cell, name) = (trim(record.cell(column.index)), trim(item["name"].as_str().unwrap_or_default()));
        // A spreadsheet may keep the export's apostrophe, or remove it.
        let unescaped = trim(csv::unescape(cell));
        let is_unedited = cell == name || unescaped == name || one_line(&restore(unescaped)) == name;
        (!is_unedited).then_some((column, if cell.is_empty() { Edit::EmptiedName } else { Edit::Name }))
    }

    /// Sales change the units, so the cluster shows an edit only while the item or its location has the row's version.
    fn compare_units(&self, record: &Record, item: &Value) -> Vec<(&Column, Edit)> {
        let stock = match filled(self.header.scope.location.as_ref(), record) {
            Some((_, location)) => &item["locations"][restore(csv::unescape(location))],
            None => item,
        };
        let version = self.read_count(self.header.version.as_ref(), record);
        if version.is_none() || version != stock["version"].as_u64().map(u128::from) {
            return Vec::from_iter(self.check_sum(record, stock.is_null()));
        }
        let stored = UNIT_STATES.map(|state| stock[state].as_u64().map_or(0, u128::from));
        let wanted: [Option<u128>; 4] = std::array::from_fn(|state| {
            let column = self.unit_states[state].as_ref().filter(|column| !column.is_empty(record));
            if column.is_some() { self.read_count(column, record) } else { Some(stored[state]) }
        });
        // A checkout moves units between `available` and `reserved` without raising the version. And an edit of these two does
        // take effect if `on_hand` is edited to match.
        let on_hand = self.read_count(self.header.stock.as_ref(), record);
        let unsold_units_agree = sum(&wanted[..UNSOLD_STATES]) == Some(stored[..UNSOLD_STATES].iter().sum())
            || (on_hand.is_some() && on_hand == sum(&wanted));
        let states = if unsold_units_agree { UNSOLD_STATES } else { 0 }..UNIT_STATES.len();
        let edited = states.filter(|&state| wanted[state] != Some(stored[state]));
        edited.filter_map(|state| Some((self.unit_states[state].as_ref()?, Edit::Units))).collect()
    }

    /// Checks a row's units against its own `on_hand`. A row that the user has added need not have all cells.
    fn check_sum(&self, record: &Record, is_new: bool) -> Option<(&Column, Edit)> {
        let on_hand = self.header.stock.as_ref()?;
        let columns: Vec<&Column> = self.unit_states.iter().map(Option::as_ref).collect::<Option<_>>()?;
        let filled_columns = columns.into_iter().filter(|column| !column.is_empty(record));
        let units: Vec<Option<u128>> = filled_columns.map(|it| self.read_count(Some(it), record)).collect();
        let is_telling =
            if is_new { sum(&units) != Some(0) } else { !units.is_empty() && !on_hand.is_empty(record) };
        (is_telling && sum(&units) != self.read_count(Some(on_hand), record))
            .then_some((on_hand, Edit::UnitSum))
    }

    /// Reads a whole number as a spreadsheet may have formatted it. `None` if there is no such number.
    fn read_count(&self, column: Option<&Column>, record: &Record) -> Option<u128> {
        let (_, cell) = filled(column, record)?;
        let number = Notation::new(self.decimal, true).read(cell, Unit::Pieces).ok()?;
        number.magnitude.to_whole().filter(|_| !number.is_negative).map(u128::from)
    }
}

fn sum(counts: &[Option<u128>]) -> Option<u128> {
    counts.iter().copied().sum()
}

/// A column with its cell, if the file has the column and the cell is not empty.
fn filled<'c, 'r>(column: Option<&'c Column>, record: &'r Record) -> Option<(&'c Column, &'r str)> {
    column.map(|column| (column, trim(record.cell(column.index)))).filter(|(_, cell)| !cell.is_empty())
}
