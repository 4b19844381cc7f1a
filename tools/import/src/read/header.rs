//! Decides which column each field is read from.

use super::column::{Column, INVALID, INVALID_BYTES, find_column, key};
use super::inventory::Inventory;
use super::layout::{Candidate, Format, ROWS_SEARCHED, find_header};
use super::source::Source;
use crate::options::{Field, HandleIds, Options};
use crate::report::{FileError, list, quote};
use crate::row::Kind;
use kassa_client::csv;

/// How many of a file's column names a message lists.
const NAMES_SHOWN_MAX: usize = 12;
const NO_HANDLES: &str =
    r#"--ids-from-handles needs items with a column "Handle" or "URL handle", or WooCommerce's "ID""#;
/// That column is what shows that a file is WooCommerce's.
const NO_REGULAR_PRICE: &str = "there is no column \"Regular price\", which --ids-from-handles needs in an export of \
                                WooCommerce; export it too, in English. In any other file, leave out that flag";
const ONLY_COUNTS: &str =
    "Shopify's inventory has only counts, which --column stock= turns off; stop importing this file";

#[derive(Debug)]
pub struct Header {
    pub row: u64,
    pub separator: u8,
    pub columns: Vec<Column>,
    pub format: Format,
    pub kind: Kind,
    /// The column of ids. If `--ids-from-handles` makes all ids, this is the same column as `handle`.
    pub id: Column,
    /// Shopify's name of a product in URLs, which all its variants share, or WooCommerce's product number.
    pub handle: Option<Column>,
    /// The column of the items' prices or the customers' balances.
    pub amount: Option<Column>,
    pub currency: Option<Column>,
    pub stock: Option<Column>,
    /// The columns of counts in Shopify's inventory export. They take the place of `stock`.
    pub inventory: Option<Inventory>,
    pub location: Option<Column>,
    pub name: Option<Column>,
    pub for_sale: Option<Column>,
    pub id_check: Option<Column>,
    /// The header is exactly that of an export of release 0.2.0, which has no `id_check`. Its ids are taken verbatim.
    pub is_untouched_export: bool,
}

impl Header {
    pub fn find(source: &Source, options: &Options) -> Result<Self, FileError> {
        let (candidate, has_more_rows) = find_header(source, options)?;
        let named = |(index, name): (usize, &str)| Column { index, name: name.to_owned() };
        let columns = candidate.record.cells().enumerate().map(named).collect();
        let row = candidate.record.row;
        let chooser = Chooser { candidate, columns, has_more_rows, options };
        chooser.into_header().map_err(|why| FileError::in_row(row, why))
    }

    /// The first column that has one of these names.
    pub fn column(&self, names: &[&str]) -> Option<Column> {
        find_column(&self.columns, names)
    }

    /// The column in which an export keeps the values that `column` had.
    pub fn copy_of(&self, column: &Column) -> Option<Column> {
        let matches = |it: &&Column| csv::original_of(&it.name).is_some_and(|name| column.is_called(name));
        self.columns.iter().find(matches).cloned()
    }

    /// Whether a field is read from the column.
    pub fn reads(&self, column: &Column) -> bool {
        let Self { id, amount, currency, stock, location, name, for_sale, .. } = self;
        let further = [amount, currency, stock, location, name, for_sale];
        column == id || further.into_iter().flatten().any(|it| it == column)
    }

    pub const fn is_of_shop(&self) -> bool {
        matches!(self.format, Format::Shopify | Format::WooCommerce)
    }

    /// Whether the file is an export of Shopify's or WooCommerce's products, and not of Shopify's inventory.
    pub const fn is_of_products(&self) -> bool {
        self.is_of_shop() && self.inventory.is_none()
    }

    pub const fn has_stock_column(&self) -> bool {
        self.stock.is_some() || self.inventory.is_some()
    }

    /// Removes the leading apostrophe that an export adds so that spreadsheets do not read text as a formula or a number.
    pub fn unescape<'c>(&self, cell: &'c str) -> &'c str {
        let is_formula = |rest: &&str| rest.starts_with(['=', '+', '-', '@']);
        let is_number = |rest: &&str| rest.starts_with(|c: char| c.is_ascii_digit());
        let rest = cell.strip_prefix('\'');
        match self.format {
            Format::Plain => cell,
            Format::Kassa => csv::unescape(cell),
            Format::Shopify => rest.filter(|rest| is_formula(rest) || is_number(rest)).unwrap_or(cell),
            Format::WooCommerce => rest.filter(is_formula).unwrap_or(cell),
        }
    }
}

/// Chooses the columns. Each error is a message about the header's row.
struct Chooser<'a> {
    candidate: Candidate,
    columns: Vec<Column>,
    has_more_rows: bool,
    options: &'a Options,
}

impl Chooser<'_> {
    fn into_header(self) -> Result<Header, String> {
        let layout = self.candidate.layout;
        let options = self.options;
        self.check_kind()?;
        let is_items = layout.kind == Kind::Items;
        let handles: &[_] =
            if layout.format == Format::WooCommerce { &["ID"] } else { &["Handle", "URL handle"] };
        let handle = self.find(handles).filter(|_| is_items);
        let id = self.id(handle.as_ref())?;
        let mut values = layout.wanted(options).skip(1).map(|(field, name)| self.column(field, name));
        let amount = values.next().unwrap_or(Ok(None))?;
        let stock = values.next().unwrap_or(Ok(None))?;
        let chosen_stock = stock.as_ref().filter(|_| options.column(Field::Stock).is_some());
        let inventory = Inventory::find(&self.columns, chosen_stock)
            .filter(|_| is_items && amount.is_none() && layout.format == Format::Plain);
        let is_inventory = inventory.is_some();
        let inventory = inventory.filter(|_| !options.ignores(Field::Stock));
        // In a user's own table, "ID check" may mean something else.
        let id_check = self.columns.iter().find(|it| it.name.eq_ignore_ascii_case(csv::ID_CHECK)).cloned();
        let format = if inventory.is_some() {
            Format::Shopify
        } else if id_check.is_some() || self.columns.iter().any(Column::is_copy) {
            Format::Kassa
        } else {
            layout.format
        };
        // Even if the counts are ignored, the locations tell an item's rows apart.
        let has_locations =
            stock.is_some() || inventory.is_some() || (is_items && options.ignores(Field::Stock));
        let header = Header {
            row: self.candidate.record.row,
            separator: self.candidate.separator,
            currency: self.further_column(Field::Currency, amount.is_some())?,
            location: self.further_column(Field::Location, has_locations)?,
            for_sale: self.further_column(Field::ForSale, is_items)?,
            name: match options.column(Field::Name) {
                Some(name) => self.column(Field::Name, name)?,
                None => self
                    .find(&[if format == Format::Shopify { "Title" } else { "name" }])
                    .filter(|_| is_items && !options.ignores(Field::Name)),
            },
            id_check: id_check.or_else(|| self.find(&[csv::ID_CHECK]).filter(|_| format == Format::Kassa)),
            is_untouched_export: layout.format == Format::Kassa
                && self.candidate.separator == b','
                && !layout.marks.contains(&csv::ID_CHECK)
                && self.candidate.record.cells().eq(layout.marks.iter().copied()),
            columns: self.columns.clone(),
            format,
            kind: layout.kind,
            id,
            handle,
            amount,
            stock,
            inventory,
        };
        self.check_values(&header, is_inventory).map(|()| header)
    }

    fn check_kind(&self) -> Result<(), &'static str> {
        let chosen = &self.options.columns;
        let has = |name: &&str| self.find(&[name]).is_some();
        let has_both =
            ["sku", "customer", "balance"].iter().all(has) && ["price", "stock", "on_hand"].iter().any(has);
        if chosen.iter().any(|(field, _)| !self.candidate.layout.has(*field)) {
            Err("--column names fields of both items and customers, but a file has one kind")
        } else if has_both && chosen.iter().all(|(field, _)| *field == Field::Currency) {
            Err(
                "the header fits items and customers; choose with --column sku=sku or --column customer=customer",
            )
        } else {
            Ok(())
        }
    }

    fn id(&self, handle: Option<&Column>) -> Result<Column, String> {
        let (field, name) = self.candidate.layout.wanted(self.options).next().expect("a layout has an id");
        let is_of_products = matches!(self.candidate.layout.format, Format::Shopify | Format::WooCommerce);
        let lacks_only_price = self.find(&["ID"]).is_some() && self.find(&["Regular price"]).is_none();
        let by_handles = "export it too, or give --ids-from-handles all if no product has a SKU, or ";
        match (self.options.ids_from_handles, handle, self.column(field, name)?) {
            (Some(_), None, _) if lacks_only_price => Err(NO_REGULAR_PRICE.into()),
            (Some(_), None, _) => Err(NO_HANDLES.into()),
            (Some(HandleIds::All), Some(handle), _) => Ok(handle.clone()),
            (_, _, Some(id)) => Ok(id),
            // In an export of products, each product with a SKU would get a second item.
            (Some(_), Some(handle), None) if !is_of_products => Ok(handle.clone()),
            (_, Some(_), None) => Err(self.missing(field, name, by_handles)),
            (None, None, None) => Err(self.missing(field, name, "")),
        }
    }

    /// Checks that a file of items has something to import, and that its prices are not overlooked.
    fn check_values(&self, header: &Header, is_inventory: bool) -> Result<(), String> {
        if header.kind == Kind::Customers || header.amount.is_some() || header.inventory.is_some() {
            return Ok(());
        }
        let price = self.candidate.layout.names[1];
        let Header { stock, for_sale, name, .. } = header;
        let fields = [(Field::Stock, stock), (Field::ForSale, for_sale), (Field::Name, name)];
        let first = fields.into_iter().find_map(|(field, column)| Some((field, column.as_ref()?)));
        if is_inventory && first.is_none() {
            return Err(ONLY_COUNTS.into());
        }
        if self.options.ignores(Field::Price) {
            return first.map(drop).ok_or("without its prices, the file has nothing to import".into());
        }
        let Some((field, column)) = first else { return Err(self.missing(Field::Price, price, "")) };
        let is_price =
            |key: &String| key.contains("price") && (header.format != Format::Kassa || !is_exported(key));
        // With a column such as "unit price", the user probably wants prices too. So does one whose only known column beside
        // the ids is "name", as in a German export.
        let has_only_names =
            field == Field::Name && header.format != Format::Kassa && self.candidate.keys.len() > 2;
        if self.options.column(field).is_none()
            && (has_only_names || self.candidate.keys.iter().any(is_price))
        {
            let other_way = format!("give --column {field}={} to import no prices, or ", quote(&column.name));
            return Err(self.missing(Field::Price, price, &other_way));
        }
        Ok(())
    }

    fn find(&self, names: &[&str]) -> Option<Column> {
        find_column(&self.columns, names)
    }

    /// The column of a field that is in no layout.
    fn further_column(&self, field: Field, is_of_use: bool) -> Result<Option<Column>, String> {
        let name = self.options.column(field).map_or(field.to_string(), str::to_owned);
        if is_of_use { self.column(field, &name) } else { Ok(None) }
    }

    /// Finds the column called `name`. Fails if there are several, or if there is none although `--column` named it.
    fn column(&self, field: Field, name: &str) -> Result<Option<Column>, String> {
        let mut found = self.columns.iter().filter(|column| key(&column.name) == key(name));
        match (found.next(), found.next()) {
            _ if self.options.ignores(field) => Ok(None),
            (None, _) if self.options.column(field).is_some() => Err(self.missing(field, name, "")),
            (column, None) => Ok(column.cloned()),
            (_, Some(_)) => {
                Err(format!("several columns are called {}; rename all but the right one", quote(name)))
            }
        }
    }

    fn missing(&self, field: Field, name: &str, other_way: &str) -> String {
        let names = || self.columns.iter().map(|column| &column.name).filter(|name| !name.is_empty());
        if names().any(|name| name.contains('\0')) {
            return "the file looks like UTF-16 without a byte order mark; give --encoding utf-16le or utf-16be".into();
        }
        let name = quote(name);
        let found = list(names().map(|name| quote(name)), NAMES_SHOWN_MAX);
        let cause = if self.candidate.known_columns == 0 && self.has_more_rows {
            format!(
                "the header must be in the first {ROWS_SEARCHED} rows, but none has {name}, and this one has {found}"
            )
        } else {
            format!("there is no column {name} among {found}")
        };
        if names().any(|name| name.contains(INVALID)) {
            return format!("{cause}; the row {INVALID_BYTES}");
        }
        let advice = format!("{other_way}name the column with --column {field}=NAME");
        if self.candidate.layout.format != Format::Plain || self.candidate.layout.kind == Kind::Customers {
            return format!("{cause}; {advice}");
        }
        // Named columns would not do for a translated export, whose drafts and sale prices would be overlooked.
        let for_customers =
            if field == Field::Sku { ", or --column customer=NAME for customers" } else { "" };
        let with_price = if field == Field::Price { r#", and have the column "Regular price""# } else { "" };
        format!(
            "{cause}. An export of WooCommerce must be in English{with_price}; in any other file, {advice}{for_customers}"
        )
    }
}

/// Whether `kassa export` writes a column with this key.
pub fn is_exported(column_key: &str) -> bool {
    [csv::ITEMS, csv::CUSTOMERS, csv::PRICES, csv::LOCATIONS]
        .concat()
        .iter()
        .any(|name| key(name) == column_key)
}
