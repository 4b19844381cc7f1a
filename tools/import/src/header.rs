//! Finds the header, and from it the separator, the program that wrote the file, and the columns.

use super::column::{Column, find_column, key};
use super::encoding::Decoder;
use super::fault::{Fault, quote};
use super::inventory::Inventory;
use super::options::{Field, HandleIds, Options};
use super::records::{Record, Records, trim};
use kassa_client::csv;
use kassa_terminal::shell;
use std::io::{Read, Seek};

const SEPARATORS: [u8; 4] = *b",;\t|";
/// How many rows are searched for the header, since titles and notes may come before it.
const ROWS_SEARCHED: usize = 100;
/// How many of a file's column names a message lists.
const NAMES_SHOWN_MAX: usize = 12;
/// Shopify's old and new name for the column that the variants of a product share.
const HANDLE: &[&str] = &["Handle", "URL handle"];
/// Advice for a WooCommerce export that lacks SKUs.
pub const PRODUCT_NUMBERS_ADVICE: &str = "take the products' numbers as ids with --column sku=ID";
/// Another name for the column of stock.
///
/// It is recognized only if the file or a flag also gives a location. Release 0.2.0 ignored a column of this name, and files
/// without locations must keep their meaning.
pub const COUNT: &str = "count";
/// The columns that `kassa export` writes, except the last one, `id_check`. Exports of release 0.2.0 lack that column.
const EXPORTED_ITEMS: &[&str] = csv::ITEMS.split_at(csv::ITEMS.len() - 1).0;
const EXPORTED_CUSTOMERS: &[&str] = csv::CUSTOMERS.split_at(csv::CUSTOMERS.len() - 1).0;

/// Whether a file lists items or customers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Items,
    Customers,
}

impl Kind {
    pub(super) const fn noun(self) -> &'static str {
        match self {
            Self::Items => "item",
            Self::Customers => "customer",
        }
    }

    /// The fields of a row, in this order: the id, the amount of money and, for items, the stock.
    const fn fields(self) -> &'static [Field] {
        match self {
            Self::Items => &[Field::Sku, Field::Price, Field::Stock],
            Self::Customers => &[Field::Customer, Field::Balance],
        }
    }

    fn has(self, field: Field) -> bool {
        self.fields().contains(&field)
            || field == Field::Currency
            || matches!((self, field), (Self::Items, Field::Location | Field::Name))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Plain,
    Kassa,
    Shopify,
    WooCommerce,
}

struct Layout {
    format: Format,
    kind: Kind,
    /// The column names by which this layout is recognized. A header must have all of them.
    marks: &'static [&'static str],
    /// The column name for each field, in the order of [`Kind::fields`].
    names: &'static [&'static str],
}

/// The known sets of column names, for plain tables and for the exports of kassa, Shopify and WooCommerce. The layout
/// that matches the most columns is used, and the earlier one wins a tie.
const LAYOUTS: [Layout; 13] = {
    use Format::{Kassa, Plain, Shopify, WooCommerce};
    use Kind::{Customers, Items};
    [
        Layout { format: Kassa, kind: Items, marks: EXPORTED_ITEMS, names: &["sku", "price", "on_hand"] },
        Layout { format: Kassa, kind: Customers, marks: EXPORTED_CUSTOMERS, names: &["customer", "balance"] },
        Layout { format: Kassa, kind: Items, marks: csv::PRICES, names: &["sku", "price", "on_hand"] },
        Layout { format: Kassa, kind: Items, marks: csv::LOCATIONS, names: &["sku", "price", "on_hand"] },
        Layout { format: Kassa, kind: Customers, marks: csv::BALANCES, names: &["customer", "balance"] },
        Layout {
            format: Shopify,
            kind: Items,
            marks: &["Variant SKU"],
            names: &["Variant SKU", "Variant Price", "Variant Inventory Qty"],
        },
        Layout {
            format: Shopify,
            kind: Items,
            marks: &["URL handle"],
            names: &["SKU", "Price", "Inventory quantity"],
        },
        Layout {
            format: WooCommerce,
            kind: Items,
            marks: &["Regular price"],
            names: &["SKU", "Regular price", "Stock"],
        },
        Layout { format: Plain, kind: Items, marks: &[], names: &["sku", "price", "stock"] },
        Layout { format: Plain, kind: Items, marks: &["on_hand"], names: &["sku", "price", "on_hand"] },
        Layout { format: Plain, kind: Customers, marks: &[], names: &["customer", "balance"] },
        // A Shopify file may have no column of SKUs, so also recognize it by its columns for the price and the handle
        // (the product's name in URLs).
        Layout {
            format: Shopify,
            kind: Items,
            marks: &["Handle", "Variant Price"],
            names: &["Variant SKU", "Variant Price", "Variant Inventory Qty"],
        },
        Layout { format: Plain, kind: Items, marks: &[COUNT], names: &["sku", "price", COUNT] },
    ]
};

#[derive(Clone, Debug)]
pub struct Header {
    pub row: u64,
    pub separator: u8,
    pub columns: Vec<Column>,
    pub format: Format,
    pub kind: Kind,
    /// The column of ids. If `--ids-from-handles` makes all ids, this is the same column as `handle`.
    pub id: Column,
    /// The column of the items' prices or the customers' balances.
    pub amount: Option<Column>,
    pub stock: Option<Column>,
    /// The column of the items' names. Only a flag selects it, since older releases ignored a column `name`.
    pub name: Option<Column>,
    /// The columns of counts in Shopify's inventory export. They take the place of `stock`.
    pub inventory: Option<Inventory>,
    pub scope: ScopeColumns,
    /// The index of WooCommerce's "Type" column, which marks the parent products that only group others.
    pub product_type: Option<usize>,
    /// The column of Shopify's handle, a product's unique name that all its variants share.
    pub handle: Option<Column>,
    pub id_check: Option<Column>,
    /// The column with the version that each item had when `kassa export` wrote the file.
    pub version: Option<Column>,
    /// The column in which `kassa export` says whether an item has a price in the unnamed currency.
    pub has_price: Option<Column>,
    /// Whether the header is exactly as `kassa export` of release 0.2.0 wrote it. If so, ids are taken verbatim,
    /// including any spaces around them.
    pub is_untouched_export: bool,
    /// The file has columns that are not read.
    has_others: bool,
}

/// The columns that give a row's currency and location.
#[derive(Clone, Debug, Default)]
pub struct ScopeColumns {
    pub currency: Option<Column>,
    pub location: Option<Column>,
}

impl Header {
    /// Finds the header: tries each separator on the first rows, and picks the row with the most known column names.
    pub fn find(source: &mut (impl Read + Seek), decoder: Decoder, options: &Options) -> Result<Self, Fault> {
        let mut best: Option<Candidate> = None;
        for separator in SEPARATORS {
            let records = Records::new(decoder.decode(source)?, separator).take(ROWS_SEARCHED);
            // Ignore faults here, because the separator may be wrong. A real fault is found again when the rows are read.
            for record in records.map_while(Result::ok).filter(|record| !record.is_empty_from(0)) {
                let candidate = Candidate::new(record, separator, options);
                if best.as_ref().is_none_or(|best| candidate.rank() > best.rank()) {
                    best = Some(candidate);
                }
            }
        }
        best.ok_or_else(|| Fault::in_file("the file is empty, or begins with a quote that is not closed"))?
            .into_header()
    }

    /// The first column that has one of these names.
    pub fn column(&self, names: &[&str]) -> Option<Column> {
        find_column(&self.columns, names)
    }

    /// Whether `kassa export` wrote the file, even if some of its columns were deleted since.
    pub fn is_export(&self) -> bool {
        self.format == Format::Kassa || self.id_check.is_some()
    }

    /// The items' column `name`, unless a flag selects a column of names.
    pub fn unread_name(&self) -> Option<Column> {
        let is_unread = self.kind == Kind::Items && self.name.is_none();
        self.unread_columns().find(|column| is_unread && key(&column.name) == "name")
    }

    /// Whether an id may have several rows, for its currencies or its locations.
    pub const fn groups_rows(&self) -> bool {
        self.scope.currency.is_some() || self.scope.location.is_some() || self.inventory.is_some()
    }

    /// The columns from which no field is taken.
    pub fn unread_columns(&self) -> impl Iterator<Item = Column> {
        let read =
            [Some(&self.id), self.amount.as_ref(), self.stock.as_ref()].map(|it| it.map(|it| it.index));
        self.columns.iter().filter(move |column| !read.contains(&Some(column.index))).cloned()
    }

    /// Removes the leading apostrophe that an export adds so that spreadsheets do not read text as a formula or a
    /// number.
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

    /// Tells the user which column each field is read from, so that the user notices if a column was missed.
    pub fn describe(&self, options: &Options) -> String {
        let origin = match self.format {
            Format::Plain => "",
            Format::Kassa => " of a kassa export",
            Format::Shopify if self.inventory.is_some() => " of a Shopify inventory export",
            Format::Shopify => " of a Shopify export",
            Format::WooCommerce => " of a WooCommerce export",
        };
        let columns = [Some(&self.id), self.amount.as_ref(), self.stock.as_ref()];
        let from = |field: Field, column: &Column| format!("{field} from {}", quote(&column.name));
        let describe = |(&field, column)| match (column, &self.inventory, field) {
            (_, Some(Inventory::States(states)), Field::Stock) => {
                let names: Vec<String> = states.counts().map(|column| quote(&column.name)).collect();
                format!("stock from {}", names.join(" or else "))
            }
            (_, Some(Inventory::Locations(_)), Field::Stock) => {
                "stock from a column for each location".to_owned()
            }
            (Some(column), ..) => from(field, column),
            (None, None, _) if self.has_others => {
                format!("no {field} (name its column with --column {field}=NAME)")
            }
            (None, ..) => format!("no {field}"),
        };
        let mut fields: Vec<String> = self.kind.fields().iter().zip(columns).map(describe).collect();
        let currency =
            options.named_currency().filter(|_| self.amount.is_some()).map(|it| format!("in {it}"));
        fields.extend(currency.or_else(|| Some(from(Field::Currency, self.scope.currency.as_ref()?))));
        fields.extend(self.scope.location.as_ref().map(|column| from(Field::Location, column)));
        fields.extend(self.name.as_ref().map(|column| from(Field::Name, column)));
        // The names of an export are compared with the cluster, so that an unedited export gets no such hint.
        let unread_name = self.unread_name().filter(|_| self.format == Format::Plain && !self.is_export());
        fields.extend(unread_name.map(|column| format!("no name ({})", advise_on_names(&column))));
        format!("reading {}s{origin}: {}", self.kind.noun(), fields.join(", "))
    }
}

pub fn advise_on_names(column: &Column) -> String {
    format!("--column name={} imports the names", shell::word(&column.name))
}

/// A row that may be the header.
struct Candidate<'a> {
    record: Record,
    separator: u8,
    keys: Vec<String>,
    options: &'a Options,
    layout: &'static Layout,
}

impl<'a> Candidate<'a> {
    fn new(record: Record, separator: u8, options: &'a Options) -> Self {
        let keys = record.cells.iter().map(|cell| key(cell)).collect();
        let plain = LAYOUTS.iter().find(|layout| layout.marks.is_empty()).expect("a plain layout");
        let mut candidate = Self { record, separator, keys, options, layout: plain };
        let fitting = LAYOUTS.iter().rev().filter(|layout| candidate.fits(layout));
        candidate.layout = fitting.max_by_key(|layout| candidate.known_columns(layout)).unwrap_or(plain);
        candidate
    }

    /// How likely this row is to be the header: first by its number of known column names, then by its number of filled
    /// cells. So if no row has a known name, the error message shows the fullest row.
    fn rank(&self) -> (usize, usize) {
        (self.known_columns(self.layout), self.keys.iter().filter(|key| !key.is_empty()).count())
    }

    fn fits(&self, layout: &Layout) -> bool {
        let has = |name: &str| !self.indexes(name).is_empty();
        let has_location = || {
            self.options.named_location().or(self.options.column(Field::Location)).is_some()
                || (has("location") && !self.options.ignores(Field::Location))
        };
        self.options.columns.iter().all(|(field, _)| layout.kind.has(*field))
            && (!layout.marks.contains(&COUNT) || has_location())
            && layout.marks.iter().all(|name| has(name))
            // A user's own table may have both "Regular price" and "price". Such a table is not from WooCommerce.
            && !(layout.format == Format::WooCommerce && has("price"))
    }

    /// Each field, with the name that its column must have.
    fn wanted(&self, layout: &Layout) -> Vec<(Field, &'a str)> {
        let named = |(&field, &name)| (field, self.options.column(field).unwrap_or(name));
        layout.kind.fields().iter().zip(layout.names).map(named).collect()
    }

    fn known_columns(&self, layout: &Layout) -> usize {
        self.wanted(layout).iter().filter(|(_, name)| !self.indexes(name).is_empty()).count()
    }

    fn indexes(&self, name: &str) -> Vec<usize> {
        let wanted = key(name);
        (0..self.keys.len()).filter(|&index| self.keys[index] == wanted).collect()
    }

    fn into_header(self) -> Result<Header, Fault> {
        let Layout { format, kind, marks, .. } = *self.layout;
        if self.options.columns.iter().any(|(field, _)| !kind.has(*field)) {
            return Err(Fault::in_file(
                "--column names fields of both items and customers, but a file has one kind",
            ));
        }
        let has = |name: &&str| !self.indexes(name).is_empty();
        let has_both =
            ["sku", "customer", "balance"].iter().all(has) && ["price", "stock", "on_hand"].iter().any(has);
        if has_both && self.options.columns.iter().all(|(field, _)| *field == Field::Currency) {
            let advice = "choose with --column sku=sku or --column customer=customer";
            return Err(self.fault(format!("the header fits items and customers; {advice}")));
        }
        let name = |(index, cell): (usize, &String)| Column { index, name: trim(cell).to_owned() };
        let columns: Vec<Column> = self.record.cells.iter().enumerate().map(name).collect();
        let handle = find_column(&columns, HANDLE).filter(|_| kind == Kind::Items);
        let (id, amount, stock) = self.field_columns(handle.as_ref())?;
        let has_only_counts = kind == Kind::Items && amount.is_none();
        let inventory =
            if has_only_counts { self.counts_without_prices(&columns, stock.as_ref())? } else { None };
        let format = if inventory.is_some() { Format::Shopify } else { format };
        let scope = self.scope_columns(amount.as_ref(), stock.is_some() || inventory.is_some())?;
        let name =
            self.options.column(Field::Name).map_or(Ok(None), |name| self.column(Field::Name, name))?;
        let further_columns = [&scope.currency, &scope.location, &name].into_iter().flatten().count();
        // `kassa export` writes the columns `id_check` and `version`. Look for them whatever format was detected, since an
        // edited export may no longer be recognized as one. But in a user's own table, "ID check" or "version" may mean
        // something else. So there `id_check` may differ only in letter case, and `version` counts only beside
        // `id_check` or `on_hand`.
        let id_check = find_column(&columns, &[csv::ID_CHECK])
            .filter(|column| format == Format::Kassa || column.name.eq_ignore_ascii_case(csv::ID_CHECK));
        let version = find_column(&columns, &["version"]).filter(|_| id_check.is_some() || has(&"on_hand"));
        let has_price = find_column(&columns, &["has_price"]).filter(|_| id_check.is_some());
        Ok(Header {
            row: self.record.row,
            separator: self.separator,
            columns,
            format,
            kind,
            id,
            amount,
            stock,
            name,
            inventory,
            scope,
            product_type: self.indexes("Type").first().copied(),
            handle,
            id_check,
            version,
            has_price,
            is_untouched_export: format == Format::Kassa
                && self.separator == b','
                && !marks.contains(&csv::ID_CHECK)
                && self.record.cells == marks,
            has_others: self.rank().1 > self.rank().0 + further_columns,
        })
    }

    /// Finds the columns of the id, of the price or balance, and of the stock count.
    fn field_columns(
        &self,
        handle: Option<&Column>,
    ) -> Result<(Column, Option<Column>, Option<Column>), Fault> {
        let wanted = self.wanted(self.layout);
        let missing = |at: usize| self.missing(wanted[at].0, wanted[at].1);
        let column = |at: usize| wanted.get(at).map_or(Ok(None), |&(field, name)| self.column(field, name));
        let id = match (self.options.ids_from_handles, handle, column(0)?) {
            (Some(_), None, _) => {
                return Err(
                    self.fault("--ids-from-handles needs items with a column \"Handle\" or \"URL handle\"")
                );
            }
            (Some(HandleIds::All), Some(handle), _) | (Some(_), Some(handle), None) => handle.clone(),
            (_, _, Some(id)) => id,
            (None, Some(_), None) => return Err(missing(0).or_advise("give --ids-from-handles all")),
            (None, None, None)
                if self.layout.format == Format::WooCommerce && !self.indexes("ID").is_empty() =>
            {
                return Err(missing(0).or_advise(PRODUCT_NUMBERS_ADVICE));
            }
            (None, None, None) => return Err(missing(0)),
        };
        Ok((id, column(1)?, column(2)?))
    }

    /// For a file of items that has no prices, checks that the file has stock counts or names instead. Returns the columns of the
    /// counts if the file is Shopify's inventory export.
    fn counts_without_prices(
        &self,
        columns: &[Column],
        stock: Option<&Column>,
    ) -> Result<Option<Inventory>, Fault> {
        let is_chosen = self.options.column(Field::Stock).is_some();
        let inventory = Inventory::find(columns, stock.filter(|_| is_chosen))
            .filter(|_| self.layout.format == Format::Plain);
        let missing_price = || self.missing(Field::Price, self.wanted(self.layout)[1].1);
        let may_have_prices = self.keys.iter().any(|key| key.contains("price") && key != "hasprice");
        match (inventory, stock) {
            (Some(Inventory::Locations(_)), _) if self.options.location.is_some() => Err(self.fault(
                "the file has a column for each location; leave out --location, or choose a column with --column stock=NAME",
            )),
            (Some(inventory), _) => Ok(Some(inventory)),
            (None, None) if self.options.column(Field::Name).is_some() && !may_have_prices => Ok(None),
            (None, None) => Err(match find_column(columns, &["name"]).filter(|_| !may_have_prices) {
                Some(column) => missing_price()
                    .or_advise(&format!("give --column name={} to import only the names", shell::word(&column.name))),
                None => missing_price(),
            }),
            // If a column has a name like "unit price", the user probably wants prices too, so do not silently import only the
            // counts.
            (None, Some(stock)) if !is_chosen && may_have_prices => {
                let flag = format!("--column stock={}", quote(&stock.name));
                Err(missing_price().or_advise(&format!("give {flag} to import only the counts")))
            }
            (None, Some(_)) => Ok(None),
        }
    }

    /// The columns of the currency and the location.
    fn scope_columns(&self, amount: Option<&Column>, has_counts: bool) -> Result<ScopeColumns, Fault> {
        let options = self.options;
        if !has_counts && options.named_location().or(options.column(Field::Location)).is_some() {
            return Err(self.fault("a location is given, but the file has no column with the stock of items"));
        }
        let find = |field: Field, is_needed: bool| {
            let name = options.column(field).map_or(field.to_string(), str::to_owned);
            if is_needed && !options.ignores(field) { self.column(field, &name) } else { Ok(None) }
        };
        Ok(ScopeColumns {
            currency: find(Field::Currency, amount.is_some())?,
            location: find(Field::Location, has_counts)?,
        })
    }

    /// Finds the column called `name`. Fails if there are several, or if there is none although `--column` named it.
    fn column(&self, field: Field, name: &str) -> Result<Option<Column>, Fault> {
        match self.indexes(name)[..] {
            [index] => Ok(Some(Column { index, name: trim(self.record.cell(index)).to_owned() })),
            [] if self.options.column(field).is_none() => Ok(None),
            [] => Err(self.missing(field, name)),
            _ => Err(self
                .fault(format!("several columns are called {}; rename all but the right one", quote(name)))),
        }
    }

    fn missing(&self, field: Field, name: &str) -> Fault {
        if trim(self.record.cell(0)).starts_with("{\"") {
            return self
                .fault("the file looks like JSON, but an import reads CSV; export it with --format csv");
        }
        let cells = self.record.cells.iter().map(|cell| trim(cell)).filter(|cell| !cell.is_empty());
        let mut names: Vec<String> = cells.take(NAMES_SHOWN_MAX + 1).map(quote).collect();
        if let Some(last) = names.get_mut(NAMES_SHOWN_MAX) {
            "…".clone_into(last);
        }
        let advice = if self.known_columns(self.layout) == 0 && self.options.columns.is_empty() {
            "a header has sku and price, or customer; add one, or name the columns as in --column sku=NAME"
                .to_owned()
        } else {
            format!("name the right one with --column {field}=NAME")
        };
        self.fault(format!("there is no column {} among {}; {advice}", quote(name), names.join(", ")))
    }

    fn fault(&self, text: impl Into<String>) -> Fault {
        Fault::in_row(self.record.row, text)
    }
}
