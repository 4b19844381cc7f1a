//! WooCommerce's sale price and its dates. These columns are read in a file of any format.

use super::column::{Column, filled};
use super::header::Header;
use super::layout::Format;
use super::records::Record;
use super::values::ValueReader;
use crate::options::Options;
use crate::report::{Message, quote};
use crate::row::Kind;
use jiff::civil::{Date, DateTime, Time};
use jiff::{Timestamp, ZonedDateTime};
use kassa_client::zone::{self, UnclearZone};
use kassa_contract::currency::Currency;
use kassa_contract::money::Money;
use std::cmp::Ordering;

pub const PRICE: &str = "Sale price";
const DATES: [&str; 2] = ["Date sale price starts", "Date sale price ends"];

pub struct SaleColumns {
    pub price: Column,
    starts: Option<Column>,
    ends: Option<Column>,
    /// The columns of dates that an export of WooCommerce lacks. In any other file, a sale needs no dates.
    missing_dates: Vec<&'static str>,
    /// The time when the import began, in this machine's zone. WooCommerce writes the times of its own zone, without naming it.
    now: Result<ZonedDateTime, UnclearZone>,
}

impl SaleColumns {
    pub fn find(header: &Header) -> Option<Self> {
        let price = header.column(&[PRICE]).filter(|column| !header.reads(column))?;
        let [starts, ends] = DATES.map(|name| header.column(&[name]));
        let is_missing =
            |name: &&str| header.format == Format::WooCommerce && header.column(&[name]).is_none();
        (header.kind == Kind::Items && header.amount.is_some()).then(|| Self {
            price,
            starts,
            ends,
            missing_dates: DATES.into_iter().filter(is_missing).collect(),
            now: zone::local().map(|zone| Timestamp::now().to_zoned_datetime(zone)),
        })
    }

    /// Names the time zone, if dates are read.
    pub fn describe(&self, options: &Options) -> Option<String> {
        let reads_dates =
            (self.starts.is_some() || self.ends.is_some()) && options.sale_prices != Some(false);
        let zone = zone::name(self.now.as_ref().ok().filter(|_| reads_dates)?);
        Some(format!(
            "the dates of sales are read in the time zone {zone}; if the shop has another, set TZ to its name"
        ))
    }

    /// The price to import. As in WooCommerce, a sale runs if its price is lower, and the time is within its dates.
    pub fn choose(
        &self,
        values: &ValueReader,
        record: &Record,
        regular: Money,
        currency: Option<Currency>,
    ) -> Result<Money, Message> {
        let flag = values.options.sale_prices;
        if flag == Some(false) || !self.price.is_filled(record) {
            return Ok(regular);
        }
        let compare = |column, default| {
            filled(column, record).map(|it| self.compare_with_now(record, it, default)).transpose()
        };
        let starts = compare(&self.starts, Time::MIN);
        let ends = compare(&self.ends, Time::MAX);
        let is_over_or_to_come =
            matches!(starts, Ok(Some(Ordering::Greater))) || matches!(ends, Ok(Some(Ordering::Less)));
        if is_over_or_to_come {
            return Ok(regular);
        }
        let Some(reduced) = values.money(record, &self.price, currency)?.filter(|it| *it < regular) else {
            return Ok(regular);
        };
        starts.and(ends)?;
        if !self.missing_dates.is_empty() {
            let names = Vec::from_iter(self.missing_dates.iter().map(|name| quote(name))).join(" and ");
            let why = format!(
                "may be the price of a sale that is over or still to come, since the file lacks {names}; export or add both \
                 columns of dates, whose cells may be empty. --sale-prices=false takes the regular price"
            );
            return Err(self.price.wrong(record, why));
        }
        let why = "is the price of a sale that runs now; give --sale-prices to import that price, which stays after the \
                   sale's end, or --sale-prices=false for the regular price";
        flag.map(|_| reduced).ok_or_else(|| self.price.wrong(record, why))
    }

    /// Whether the time in the cell is before the present time, or after it. A date alone has the `default` time of day.
    fn compare_with_now(&self, record: &Record, column: &Column, default: Time) -> Result<Ordering, Message> {
        let needs_zone = |why| {
            let advice = "set TZ to the name of the shop's zone, which has the form Area/City";
            column.wrong(record, format!("needs a time zone, but {why}; {advice}"))
        };
        let now = self.now.as_ref().map_err(needs_zone)?.datetime();
        Ok(read_time(record, column, default, now)?.cmp(&now))
    }
}

/// Reads a time in WooCommerce's form, `2026-03-01 0:00:00`. In a spreadsheet's form such as `01/03/2026`, day and month
/// could be confused, so only the year is read, which is enough unless it is this year.
fn read_time(record: &Record, column: &Column, default: Time, now: DateTime) -> Result<DateTime, Message> {
    let text = column.text(record);
    let (day, time) = text.split_once([' ', 'T']).unwrap_or((text, ""));
    let parsed = ["%H:%M:%S", "%H:%M"].iter().find_map(|format| Time::strptime(format, time).ok());
    let why = "is not a time such as 2026-03-01 14:05:00; correct it, or give --sale-prices=false for the regular price";
    let found = day.parse::<Date>().ok().zip(if time.is_empty() { Some(default) } else { parsed });
    let other_year = || {
        let year =
            text.split([' ', '/', '.', '-', ',']).find(|part| part.len() == 4 && !part.contains(':'))?;
        Date::new(year.parse().ok().filter(|year| *year != now.year())?, 1, 1).ok().zip(Some(default))
    };
    let (day, time) = found.or_else(other_year).ok_or_else(|| column.wrong(record, why))?;
    Ok(day.to_datetime(time))
}
