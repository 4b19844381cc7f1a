//! The columns of Shopify and WooCommerce that change what a row's price or count means.
//!
//! A row gives an item one price and one count, and kassa sells an item only while it has units. If a row says more than
//! that, such as a sale price, the row gets a [`Caveat`]. A caveat is always reported to the user. It changes the
//! imported values only if the matching flag, such as `--sale-prices`, is given.

use super::column::{Column, key};
use super::fault::Fault;
use super::header::{Format, Header, Kind};
use super::options::Options;
use super::records::{Record, trim};
use jiff::civil::Date;
use kassa_contract::money::Money;
use std::collections::HashSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Caveat {
    /// The row has a sale price. With `--sale-prices`, that is the row's price.
    Sale,
    /// The row's sale price is not lower, or does not apply today. This is checked only with `--sale-prices`.
    SaleNotRunning,
    MarketPrice,
    GiftCard,
    Unpublished,
    Untracked,
    OutOfStock,
    InStockWithoutCount,
    Backorders,
    NotForSale,
}

impl Caveat {
    /// Returns two parts of the user's message: the meaning of the column, and how the import handles it.
    pub const fn explain(self, options: &Options) -> (&'static str, &'static str) {
        const fn by_flag(is_given: bool, with: &'static str, without: &'static str) -> &'static str {
            if is_given { with } else { without }
        }
        match self {
            Self::Sale => (
                "has a sale price",
                by_flag(
                    options.sale_prices,
                    "the sale price is imported, and stays until you set another price",
                    "the regular price is imported, unless you give --sale-prices",
                ),
            ),
            Self::SaleNotRunning => (
                "has a sale price that is not lower or does not apply today",
                "the regular price is imported",
            ),
            Self::MarketPrice => (
                "has the price of another market",
                "that price is not imported, unless --column price=NAME names it",
            ),
            Self::GiftCard => ("marks a gift card", "it is imported as an item whose sale fills no wallet"),
            Self::Unpublished => (
                "marks a product that the online shop does not sell",
                by_flag(
                    options.published_only,
                    "the product is skipped",
                    "the product is imported for sale, unless you give --published-only",
                ),
            ),
            Self::Untracked => (
                "says that the shop does not track the quantity",
                by_flag(
                    options.stock_status,
                    "the quantity is left out, so a new item has no units",
                    "the quantity is imported as a count, unless you give --stock-status",
                ),
            ),
            Self::OutOfStock => (
                "marks a product as out of stock without a count of 0",
                by_flag(
                    options.stock_status,
                    "the product is counted as 0",
                    "the mark is ignored, unless you give --stock-status",
                ),
            ),
            Self::InStockWithoutCount => {
                ("marks a product as in stock without a count of its own", "a new item has no units to sell")
            }
            Self::Backorders => ("allows sales beyond the stock", "kassa stops selling when no unit is left"),
            Self::NotForSale => {
                ("marks an item that is not for sale", "the mark is not imported, so a new item is for sale")
            }
        }
    }
}

/// A rule that recognizes, by one column, the rows with a caveat: a setting of Shopify or WooCommerce that kassa lacks,
/// and that the user is warned about.
struct Rule {
    format: Format,
    /// The names that the column may have. Shopify has renamed its columns, and both old and new names are in use.
    names: &'static [&'static str],
    caveat: Caveat,
    /// Whether a cell, trimmed and in lower case, calls for the caveat.
    matches: fn(&str) -> bool,
}

const RULES: [Rule; 11] = {
    use Caveat::{Backorders, GiftCard, InStockWithoutCount, OutOfStock, Unpublished, Untracked};
    use Format::{Shopify, WooCommerce};
    const fn rule(
        format: Format,
        names: &'static [&'static str],
        caveat: Caveat,
        matches: fn(&str) -> bool,
    ) -> Rule {
        Rule { format, names, caveat, matches }
    }
    [
        rule(Shopify, &["Status"], Unpublished, |cell| matches!(cell, "draft" | "archived")),
        rule(Shopify, &["Published", "Published on online store"], Unpublished, is_no),
        rule(Shopify, &["Gift Card"], GiftCard, is_yes),
        rule(Shopify, &["Variant Inventory Tracker", "Inventory tracker"], Untracked, str::is_empty),
        rule(
            Shopify,
            &["Variant Inventory Policy", "Continue selling when out of stock"],
            Backorders,
            |cell| cell == "continue" || is_yes(cell),
        ),
        // 0 is a private product, -1 a draft, and 2 a product that awaits review.
        rule(WooCommerce, &["Published"], Unpublished, |cell| !cell.is_empty() && !is_yes(cell)),
        // An external product links to another shop, which sells it.
        rule(WooCommerce, &["Type"], Unpublished, |cell| cell.starts_with("external")),
        rule(WooCommerce, &["In stock?"], OutOfStock, is_no),
        rule(WooCommerce, &["In stock?"], InStockWithoutCount, |cell| cell == "backorder" || is_yes(cell)),
        rule(WooCommerce, &["Backorders allowed?"], Backorders, |cell| cell == "notify" || is_yes(cell)),
        rule(Format::Kassa, &["for_sale"], Caveat::NotForSale, is_no),
    ]
};

/// Reads a cell that says true or false. `None` if it says neither.
pub fn read_boolean(cell: &str) -> Option<bool> {
    let cell = trim(cell).to_lowercase();
    if is_yes(&cell) { Some(true) } else { is_no(&cell).then_some(false) }
}

/// Whether a cell means true. A spreadsheet may have translated the word, or turned 1 into `1.00`.
fn is_yes(cell: &str) -> bool {
    matches!(cell, "true" | "yes" | "wahr" | "vrai" | "verdadero" | "vero") || whole_number(cell) == Some(1)
}

fn is_no(cell: &str) -> bool {
    matches!(cell, "false" | "no" | "falsch" | "faux" | "falso") || whole_number(cell) == Some(0)
}

fn whole_number(cell: &str) -> Option<u64> {
    Money::parse(&cell.replace(',', ".")).ok()?.to_whole()
}

/// Finds each row's caveats: the settings of Shopify or WooCommerce that kassa lacks, such as a product being a draft.
/// Rows must be passed in file order, since a product's variants inherit caveats from the product's row.
pub struct CaveatFinder {
    watched: Vec<Watched>,
    /// The columns that identify a product: Shopify's handle (the product's name in URLs), or WooCommerce's SKU and ID.
    /// A variant's `parent` cell refers to one of them.
    pub product_names: [Option<Column>; 2],
    /// The column that names the product of a variant.
    pub parent: Option<Column>,
}

struct Watched {
    column: Column,
    caveat: Caveat,
    matches: fn(&str) -> bool,
    /// The products that have the caveat. An export marks only a product's first row, and the mark applies to all its variants.
    products: HashSet<String>,
}

impl CaveatFinder {
    pub fn new(header: &Header) -> Self {
        let watch = |column, caveat, matches| Watched { column, caveat, matches, products: HashSet::new() };
        let rules = RULES.iter().filter(|rule| rule.format == header.format);
        let mut watched: Vec<Watched> = rules
            .filter_map(|rule| Some(watch(header.column(rule.names)?, rule.caveat, rule.matches)))
            .collect();
        if header.format == Format::Shopify {
            let markets = header.unread_columns().filter(|column| key(&column.name).starts_with("price/"));
            watched.extend(markets.map(|column| watch(column, Caveat::MarketPrice, |cell| !cell.is_empty())));
        }
        let (product_names, parent) = match header.format {
            Format::WooCommerce => {
                ([header.column(&["SKU"]), header.column(&["ID"])], header.column(&["Parent"]))
            }
            Format::Shopify | Format::Plain | Format::Kassa => {
                ([header.handle.clone(), None], header.handle.clone())
            }
        };
        Self { watched, product_names, parent }
    }

    /// The columns that give a row this caveat.
    pub fn columns(&self, caveat: Caveat) -> impl Iterator<Item = &Column> {
        self.watched.iter().filter(move |it| it.caveat == caveat).map(|it| &it.column)
    }

    /// The caveats of a row, each with the name of its column.
    pub fn find(&mut self, record: &Record) -> Vec<(Caveat, String)> {
        let text = |column: &Option<Column>| {
            column.as_ref().map(|column| trim(record.cell(column.index))).filter(|cell| !cell.is_empty())
        };
        let [name, number] = self.product_names.each_ref().map(text);
        let parent = text(&self.parent);
        let mut found = Vec::new();
        for Watched { column, caveat, matches, products } in &mut self.watched {
            let is_marked = matches(&trim(record.cell(column.index)).to_lowercase());
            if is_marked && matches!(caveat, Caveat::Unpublished | Caveat::GiftCard) {
                products.extend(name.map(str::to_owned));
                products.extend(number.map(|number| format!("id:{number}")));
            }
            if is_marked || parent.is_some_and(|parent| products.contains(parent)) {
                found.push((*caveat, column.name.clone()));
            }
        }
        found
    }
}

/// WooCommerce's columns for a sale price and its dates. They are recognized in files of any format.
pub struct SaleColumns {
    pub price: Column,
    starts: Option<Column>,
    ends: Option<Column>,
}

impl SaleColumns {
    pub fn find(header: &Header) -> Option<Self> {
        let price = header.unread_columns().find(|column| key(&column.name) == key("Sale price"))?;
        (header.kind == Kind::Items && header.amount.is_some()).then(|| Self {
            price,
            starts: header.column(&["Date sale price starts"]),
            ends: header.column(&["Date sale price ends"]),
        })
    }

    pub fn columns(&self) -> impl Iterator<Item = &Column> {
        self.starts.iter().chain(&self.ends).chain([&self.price])
    }

    /// Whether the row's sale price applies `today`. The sale's first and last days are included.
    pub fn is_running(&self, record: &Record, today: Date) -> Result<bool, Fault> {
        let day =
            |column: &Option<Column>| column.as_ref().map_or(Ok(None), |column| read_day(record, column));
        let (first, last) = (day(&self.starts)?, day(&self.ends)?);
        Ok(first.is_none_or(|first| first <= today) && last.is_none_or(|last| today <= last))
    }
}

/// Reads a date in WooCommerce's form, `2026-03-01 0:00:00`. Forms such as `01/03/2026` are refused, since day and
/// month could be confused.
fn read_day(record: &Record, column: &Column) -> Result<Option<Date>, Fault> {
    let day = trim(record.cell(column.index)).split([' ', 'T']).next().filter(|day| !day.is_empty());
    day.map(str::parse).transpose().map_err(|_| column.fault(record, "is not a date such as 2026-03-01"))
}
