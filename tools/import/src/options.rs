//! The flags that say what a file means.

use crate::{currency, spelling};
use clap::{Args, ValueEnum};
use encoding_rs::Encoding;
use kassa_contract::currency::Currency;
use kassa_contract::v1::check_id;

/// By default, the file decides everything.
#[derive(Args, Clone, Debug, Default)]
#[group(skip)]
pub struct Options {
    /// When the counts were true, such as "2026-03-01 18:00", or `file` for the time when the file was written. Later sales and shipments then stay. Only for a physical count, or for a system that sees every shipment, return and write-off
    #[arg(long, value_name = "TIME")]
    pub counted_at: Option<String>,
    /// Take sku, price, stock, customer, balance, currency, location, name or for_sale from the column NAME; may be given several times. FIELD= ignores the field's column. With name=NAME, the file's names replace those in the shop. With name=, no name is compared, and new items get none
    #[arg(long = "column", value_name = "FIELD=NAME", value_parser = parse_column)]
    pub(crate) columns: Vec<(Field, String)>,
    /// The currency of all prices or balances, such as EUR; '' confirms the unnamed currency, and ignores a column of currencies [default: the unnamed currency]
    #[arg(long, value_name = "CODE", value_parser = parse_currency)]
    pub(crate) currency: Option<CurrencyFlag>,
    /// The location of all counts; '' confirms the unnamed location, and ignores a column of locations [default: the unnamed location]
    #[arg(long, value_name = "ID", value_parser = parse_location)]
    pub(crate) location: Option<String>,
    /// The decimal mark, for numbers such as 1.234 that have two readings
    #[arg(long, value_name = "MARK")]
    pub(crate) decimal: Option<Mark>,
    /// The encoding, such as Windows-1252, windows-1251 or shift_jis [default: UTF-8, or UTF-16 with a byte order mark]
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    pub(crate) encoding: Option<&'static Encoding>,
    /// Take each id and location exactly as it is written, also with spaces around it, or if it looks like a mistake
    #[arg(long)]
    pub(crate) verbatim_ids: bool,
    /// Create new items, customers and locations even if they seem to exist under another id
    #[arg(long)]
    pub(crate) allow_similar_ids: bool,
    /// Confirm that units at a location that never had any, or money in a new currency, come in addition to those that exist
    #[arg(long)]
    pub(crate) in_addition: bool,
    /// Skip and list the wrong rows, and import the others
    #[arg(long)]
    pub(crate) skip_bad_rows: bool,
    /// Set all counts, also of items that have had units. This undoes each sale, delivery and other change that the file has not seen
    #[arg(long)]
    pub(crate) force_counts: bool,
    /// Set all prices, names and for_sale of a kassa export, also those that are unedited or have changed since. This ends recalls
    #[arg(long)]
    pub(crate) overwrite: bool,
    /// What is for sale, if the file sells an item that is off sale in kassa [default: the row is reported]
    #[arg(long, value_name = "WHICH")]
    pub(crate) for_sale: Option<ForSale>,
    /// Make ids such as mug:Blue:XL from Shopify's handle and options, or id:13 from WooCommerce's product number
    #[arg(long, value_name = "ROWS")]
    pub(crate) ids_from_handles: Option<HandleIds>,
    /// Take WooCommerce's sale price where the sale runs now; =false takes the regular price
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) sale_prices: Option<bool>,
    /// Leave out quantities that Shopify does not track, and count as 0 what WooCommerce marks as out of stock; =false takes the numbers [default: true]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) stock_status: Option<bool>,
    /// Create no items for products that Shopify's or WooCommerce's online shop does not sell, such as drafts
    #[arg(long)]
    pub(crate) published_only: bool,
    /// Say that Shopify's or WooCommerce's export has only a part of what the shop sells. Otherwise the file needs a column of statuses, and each item that is on sale, and that no row names, is reported
    #[arg(long)]
    pub(crate) partial: bool,
}

/// The value of `--currency`, which is `None` for `--currency ''`. The alias hides the inner `Option` from clap, which takes
/// `Option<Option<_>>` to mean that the flag may be given without a value.
type CurrencyFlag = Option<Currency>;

/// A decimal mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Mark {
    Point,
    Comma,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ForSale {
    /// The file is right: its published products are put on sale, which ends their recalls
    File,
    /// An item that was taken off sale in kassa stays so, and is not reported
    Keep,
    /// Drafts count as published, as in a shop with a till
    All,
}

/// The rows whose ids are made from the handle and the options.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum HandleIds {
    /// The rows without a SKU
    Missing,
    /// The rows without a SKU, and those whose SKU belongs to several variants
    MissingOrRepeated,
    /// All rows, so that no SKU is used
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, strum::Display)]
#[strum(serialize_all = "snake_case")]
#[value(rename_all = "snake_case")]
pub enum Field {
    Sku,
    Price,
    Stock,
    Customer,
    Balance,
    Currency,
    Location,
    Name,
    ForSale,
}

impl Options {
    /// The column name that `--column` gives for a field. If the field is given several times, the last name wins.
    pub(crate) fn column(&self, field: Field) -> Option<&str> {
        self.column_flag(field).filter(|name| !name.is_empty())
    }

    fn column_flag(&self, field: Field) -> Option<&str> {
        self.columns.iter().rfind(|(named, _)| *named == field).map(|(_, name)| name.as_str())
    }

    /// Whether a flag turns the field's column off.
    pub(crate) fn ignores(&self, field: Field) -> bool {
        self.column_flag(field) == Some("") || self.means_unnamed(field)
    }

    /// Whether `--currency ''` or `--location ''` is given.
    pub(crate) fn means_unnamed(&self, field: Field) -> bool {
        (field == Field::Currency && self.currency == Some(None))
            || (field == Field::Location && self.location.as_deref() == Some(""))
    }

    /// Whether a flag lets counts change the units of items that have had some.
    pub(crate) const fn recounts(&self) -> bool {
        self.counted_at.is_some() || self.force_counts
    }

    pub(crate) fn named_currency(&self) -> Option<Currency> {
        self.currency.flatten()
    }

    pub(crate) fn named_location(&self) -> Option<&str> {
        self.location.as_deref().filter(|location| !location.is_empty())
    }
}

fn parse_currency(code: &str) -> Result<CurrencyFlag, String> {
    (!code.is_empty()).then(|| currency::parse(code.trim())).transpose().map_err(|why| format!("it {why}"))
}

fn parse_location(text: &str) -> Result<String, String> {
    let location = spelling::restore(text.trim());
    if !text.is_empty() {
        check_id(&location).map_err(|why| format!("it {why}"))?;
    }
    Ok(location)
}

fn parse_column(text: &str) -> Result<(Field, String), &'static str> {
    let (field, name) = text.split_once('=').ok_or("it looks like sku=Article")?;
    let field = Field::from_str(field.trim(), true).map_err(
        |_| "the fields are sku, price, stock, customer, balance, currency, location, name and for_sale, as in sku=Article",
    )?;
    if name.trim().is_empty() && matches!(field, Field::Sku | Field::Customer) {
        return Err("the column of ids cannot be ignored; name it, as in sku=Article");
    }
    Ok((field, name.trim().to_owned()))
}

fn parse_encoding(name: &str) -> Result<&'static Encoding, &'static str> {
    Encoding::for_label_no_replacement(name.as_bytes())
        .ok_or("known encodings include utf-8, utf-16, windows-1250 to windows-1258, macintosh, shift_jis, gbk and euc-kr")
}
