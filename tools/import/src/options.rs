//! The flags that say how a file is to be read.

use super::number::Mark;
use super::{currency, spelling};
use clap::{Args, ValueEnum};
use encoding_rs::Encoding;
use kassa_contract::currency::Currency;
use kassa_contract::v1::check_id;

/// By default, the file decides everything.
#[derive(Args, Clone, Debug, Default)]
#[group(skip)]
pub struct Options {
    /// Take sku, price, stock, customer, balance, currency, location or name from the column NAME; may be given several times. Only this flag imports items' names
    #[arg(long = "column", value_name = "FIELD=NAME", value_parser = parse_column)]
    pub(super) columns: Vec<(Field, String)>,
    /// The currency of all prices or balances, such as EUR; '' confirms the unnamed currency, and ignores a column of currencies [default: the unnamed currency]
    #[arg(long, value_name = "CODE", value_parser = parse_currency)]
    pub(super) currency: Option<CurrencyFlag>,
    /// The location of all counts; '' confirms the unnamed location, and ignores a column of locations [default: the unnamed location]
    #[arg(long, value_name = "ID", value_parser = parse_location)]
    pub(super) location: Option<String>,
    /// The decimal mark, for numbers such as 1.234 that have two readings
    #[arg(long, value_name = "MARK")]
    pub(super) decimal: Option<Mark>,
    /// The encoding, such as windows-1251 or shift_jis [default: UTF-8, UTF-16 or Windows-1252, as the file shows]
    #[arg(long, value_name = "NAME", value_parser = parse_encoding)]
    pub(super) encoding: Option<&'static Encoding>,
    /// Take each id and location exactly as it is written, also with spaces around it, or if it looks like a mistake
    #[arg(long)]
    pub(super) verbatim_ids: bool,
    /// Create new items, customers and locations even if they seem to exist under another id
    #[arg(long)]
    pub(super) allow_similar_ids: bool,
    /// Skip and list the rows that have faults, and import the others
    #[arg(long)]
    pub(super) skip_bad_rows: bool,
    /// Set the counts of a kassa export also for items that have changed since. This undoes their sales
    #[arg(long)]
    pub(super) force_counts: bool,
    /// Make ids such as mug:Blue:XL from Shopify's handle and options
    #[arg(long, value_name = "ROWS")]
    pub(super) ids_from_handles: Option<HandleIds>,
    /// Take WooCommerce's sale price where the sale runs today
    #[arg(long)]
    pub(super) sale_prices: bool,
    /// Leave out quantities that Shopify does not track, and count as 0 what WooCommerce marks as out of stock
    #[arg(long)]
    pub(super) stock_status: bool,
    /// Skip products that Shopify's or WooCommerce's online shop does not sell, such as drafts
    #[arg(long)]
    pub(super) published_only: bool,
    /// Takes a row with a stray quote as it is read. No flag sets this, and no such row is imported.
    #[arg(skip)]
    pub(super) tolerates_stray_quotes: bool,
}

/// The value of `--currency`, which is `None` for `--currency ''`. The alias hides the inner `Option` from clap, which takes
/// `Option<Option<_>>` to mean that the flag may be given without a value.
type CurrencyFlag = Option<Currency>;

/// The rows whose ids are made from the handle and the options.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub enum HandleIds {
    /// The rows without a SKU
    Missing,
    /// The rows without a SKU, and those whose SKU belongs to several variants
    MissingOrRepeated,
    /// All rows, so that no SKU is used
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Field {
    Sku,
    Price,
    Stock,
    Customer,
    Balance,
    Currency,
    Location,
    Name,
}

impl Options {
    /// The column name that `--column` gives for a field. If the field is given several times, the last name wins.
    pub(super) fn column(&self, field: Field) -> Option<&str> {
        self.columns.iter().rfind(|(named, _)| *named == field).map(|(_, name)| name.as_str())
    }

    /// Whether `--currency ''` or `--location ''` turns the field's column off.
    pub(super) fn ignores(&self, field: Field) -> bool {
        (field == Field::Currency && self.currency == Some(None))
            || (field == Field::Location && self.location.as_deref() == Some(""))
    }

    /// Turns the column of currencies or of locations off.
    pub(super) fn ignore(&mut self, field: Field) {
        if field == Field::Currency {
            self.currency = Some(None);
        } else {
            self.location = Some(String::new());
        }
    }

    pub(super) fn named_currency(&self) -> Option<Currency> {
        self.currency.flatten()
    }

    pub(super) fn named_location(&self) -> Option<&str> {
        self.location.as_deref().filter(|location| !location.is_empty())
    }

    /// Whether a flag names a currency or a location, or the column of one.
    pub(super) fn names_scope(&self) -> bool {
        let column = self.column(Field::Currency).or(self.column(Field::Location));
        self.named_currency().is_some() || self.named_location().is_some() || column.is_some()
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
    let (field, name) = text
        .split_once('=')
        .filter(|(_, name)| !name.trim().is_empty())
        .ok_or("it looks like sku=Article")?;
    let field = Field::from_str(field.trim(), true).map_err(
        |_| "the fields are sku, price, stock, customer, balance, currency, location and name, as in sku=Article",
    )?;
    Ok((field, name.trim().to_owned()))
}

fn parse_encoding(name: &str) -> Result<&'static Encoding, &'static str> {
    Encoding::for_label_no_replacement(name.as_bytes())
        .ok_or("known encodings include utf-8, utf-16, windows-1250 to windows-1258, macintosh, shift_jis, gbk and euc-kr")
}
