//! The columns of Shopify and WooCommerce that say whether a product is sold, and what its quantity means.
//!
//! They are read in the exports of those shops. In any other file, only their flags turn them on.

use super::column::{Column, filled, key};
use super::header::Header;
use super::layout::Format::{self, Shopify, WooCommerce};
use super::records::Record;
use crate::options::Options;
use crate::report::{Message, Severity, quote};
use crate::row::StockStatus;

const BACKORDERS: &str = "sales beyond the stock are allowed, but kassa stops selling when no unit is left";
const GIFT_CARD: &str = "a gift card is imported as an item whose sale fills no wallet";
const MARKET_PRICE: &str = "the price of another market is not imported, unless --column price=NAME names it";

pub struct ShopColumns {
    /// The columns that say whether a product is published.
    pub statuses: Vec<Column>,
    /// WooCommerce's type of product.
    pub product_type: Option<Column>,
    /// Shopify's inventory tracker, which is empty if the quantity means nothing. `None` with `--stock-status=false`.
    pub tracker: Option<Column>,
    /// The column that is empty for a product whose stock is not tracked, whether counts are read or not.
    tracking: Option<Column>,
    /// WooCommerce's stock status, whether counts are read or not.
    stock_status: Option<Column>,
    /// `false` with `--stock-status=false`.
    heeds_stock_status: bool,
    /// WooCommerce's stock status. An export without quantities counts nothing, so its status is not read.
    pub in_stock: Option<Column>,
    /// The columns of features that kassa lacks, each with its note.
    unused: Vec<(Column, &'static str)>,
}

impl ShopColumns {
    pub fn find(header: &Header, options: &Options) -> Self {
        // Shopify has renamed its columns, and both the old and the new names are in use.
        let find = |format: Format, flag: bool, names: &[&str]| {
            header.column(names).filter(|_| header.format == format || (flag && !header.is_of_shop()))
        };
        let only_published = options.published_only;
        let status_flag = options.stock_status == Some(true);
        let heeds_stock_status = options.stock_status != Some(false);
        let of_stock = |format, names| find(format, status_flag, names).filter(|_| heeds_stock_status);
        let statuses = [
            find(Shopify, only_published, &["Status"]),
            find(Shopify, only_published, &["Published", "Published on online store"]),
            find(WooCommerce, false, &["Published"]),
        ];
        let trackers = ["Variant Inventory Tracker", "Inventory tracker"];
        let policies = ["Variant Inventory Policy", "Continue selling when out of stock"];
        let unused = [
            (find(Shopify, false, &policies), BACKORDERS),
            (find(WooCommerce, false, &["Backorders allowed?"]), BACKORDERS),
            (find(Shopify, false, &["Gift Card"]), GIFT_CARD),
        ];
        let is_market = |it: &&Column| {
            header.format == Shopify && key(&it.name).starts_with("price/") && !header.reads(it)
        };
        let markets = header.columns.iter().filter(is_market).map(|it| (Some(it.clone()), MARKET_PRICE));
        Self {
            statuses: statuses.into_iter().flatten().collect(),
            product_type: find(WooCommerce, false, &["Type"]),
            tracker: of_stock(Shopify, &trackers),
            tracking: find(Shopify, false, &trackers).or_else(|| find(WooCommerce, false, &["Stock"])),
            stock_status: find(WooCommerce, false, &["In stock?"]),
            heeds_stock_status,
            in_stock: of_stock(WooCommerce, &["In stock?"])
                .filter(|_| header.stock.is_some() || header.format != WooCommerce),
            unused: unused.into_iter().chain(markets).filter_map(|(it, note)| Some((it?, note))).collect(),
        }
    }

    /// Whether the file says which products are published.
    pub fn has_status(&self) -> bool {
        !self.statuses.is_empty() || self.product_type.is_some()
    }

    /// Names the columns of statuses for a message: those that the file has, or else those that its shop can export.
    pub fn status_columns(&self, format: Format) -> String {
        match (&self.statuses[..], format) {
            ([], WooCommerce) => r#""Published""#.to_owned(),
            ([], _) => r#""Status" or "Published""#.to_owned(),
            (columns, _) => Vec::from_iter(columns.iter().map(|it| quote(&it.name))).join(" or "),
        }
    }

    /// What the record's own cells say. One cell can say that a product is not published, but all must say that it is. So the
    /// answer may be `None`, as it is for Shopify's later variants of a product.
    pub fn is_published(&self, record: &Record) -> Result<Option<bool>, Message> {
        // An external product links to another shop, which sells it.
        let mut is_published = self.has_type(record, "external").then_some(false);
        for column in self.statuses.iter().filter(|column| column.is_filled(record)) {
            let value = match column.text(record).trim_start_matches('\'').to_lowercase().as_str() {
                "active" | "unlisted" | "publish" | "published" => Some(true),
                "draft" | "archived" | "private" | "pending" => Some(false),
                // In WooCommerce, -1 is a draft, 0 is private, and 2 awaits review.
                other => {
                    column.boolean(record).or(other.contains(|c: char| c.is_ascii_digit()).then_some(false))
                }
            };
            let why =
                "does not say whether the product is published; write true, false, active, draft or archived";
            is_published =
                Some(value.ok_or_else(|| column.wrong(record, why))? && is_published != Some(false));
        }
        let is_complete = self.statuses.iter().all(|column| column.is_filled(record));
        Ok(is_published.filter(|is_published| !is_published || is_complete))
    }

    /// Whether the record is a product of WooCommerce that only groups others.
    pub fn is_parent(&self, record: &Record) -> bool {
        self.has_type(record, "variable") || self.has_type(record, "grouped")
    }

    /// Whether the record is a variation of WooCommerce, by its type.
    pub fn is_variation(&self, record: &Record) -> bool {
        self.has_type(record, "variation")
    }

    /// Whether the record's shop keeps count of its units. `None` if the file does not say.
    pub fn is_tracked(&self, record: &Record) -> Option<bool> {
        self.tracking.as_ref().map(|column| column.is_filled(record))
    }

    /// WooCommerce sets its mark by itself if it keeps count of the product's units, or of its parent's.
    pub fn stock_status(&self, record: &Record, is_parent_tracked: bool) -> StockStatus {
        let is_in_stock = self.stock_status.as_ref().and_then(|column| column.boolean(record));
        match (self.is_tracked(record), is_in_stock) {
            _ if is_parent_tracked => StockStatus::Unremarkable,
            (None, Some(false)) if self.heeds_stock_status => StockStatus::OutOfStockForUnknownReason,
            (Some(false), Some(false)) if self.heeds_stock_status => StockStatus::MarkedOutOfStock,
            (Some(false), Some(true)) if self.heeds_stock_status => StockStatus::MarkedInStock,
            (Some(false), Some(true) | None) => StockStatus::Untracked,
            _ => StockStatus::Unremarkable,
        }
    }

    /// The notes about features that the record uses, and kassa lacks.
    pub fn notes(&self, record: &Record) -> impl Iterator<Item = Message> {
        let is_used = |(column, note): &&(Column, &str)| match column.text(record).to_lowercase().as_str() {
            "" | "deny" => false,
            "continue" | "notify" => true,
            _ => *note == MARKET_PRICE || column.boolean(record) == Some(true),
        };
        let note = |(column, note): &(Column, &'static str)| column.message(Severity::Note, record, *note);
        self.unused.iter().filter(is_used).map(note)
    }

    fn has_type(&self, record: &Record, name: &str) -> bool {
        let start =
            filled(&self.product_type, record).and_then(|column| column.text(record).get(..name.len()));
        start.is_some_and(|start| start.eq_ignore_ascii_case(name))
    }
}
