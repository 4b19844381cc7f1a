//! WooCommerce's sale price and its dates. These columns are read in a file of any format.

use super::column::{Column, filled};
use super::header::Header;
use super::records::Record;
use super::values::ValueReader;
use crate::options::Options;
use crate::report::{Message, quote};
use crate::row::Kind;
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use kassa_contract::currency::Currency;
use kassa_contract::money::Money;

pub struct SaleColumns {
    pub price: Column,
    starts: Option<Column>,
    ends: Option<Column>,
    /// The time when the import began, in this machine's zone. WooCommerce writes the times of its own zone, without naming it.
    now: ZonedDateTime,
    /// The value of `TZ`, if that is no time zone.
    unknown_zone: Option<String>,
}

impl SaleColumns {
    pub fn find(header: &Header) -> Option<Self> {
        let price = header.column(&["Sale price"]).filter(|column| !header.reads(column))?;
        let zone = TimeZone::try_system();
        (header.kind == Kind::Items && header.amount.is_some()).then(|| Self {
            price,
            starts: header.column(&["Date sale price starts"]),
            ends: header.column(&["Date sale price ends"]),
            unknown_zone: std::env::var("TZ").ok().filter(|_| zone.is_err()),
            now: Timestamp::now().to_zoned_datetime(zone.unwrap_or(TimeZone::UTC)),
        })
    }

    /// Names the time zone, if dates are read.
    pub fn describe(&self, options: &Options) -> Option<String> {
        let has_dates = self.starts.is_some() || self.ends.is_some();
        if !has_dates || options.sale_prices == Some(false) || self.unknown_zone.is_some() {
            return None;
        }
        let offset = || format!("UTC{}", self.now.strftime("%:z"));
        let zone = self.now.time_zone().iana_name().map_or_else(offset, str::to_owned);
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
        if let Some((zone, date)) =
            self.unknown_zone.as_ref().zip(filled(&self.starts, record).or(filled(&self.ends, record)))
        {
            let why = format!(
                "needs a time zone, but TZ is {}, which is none; set TZ to the name of the shop's zone",
                quote(zone)
            );
            return Err(date.wrong(record, why));
        }
        let now = self.now.datetime();
        let time = |column, default| {
            filled(column, record).map(|it| read_time(record, it, default, now)).transpose()
        };
        let starts = time(&self.starts, Time::MIN);
        let ends = time(&self.ends, Time::MAX);
        let is_over_or_to_come = starts.as_ref().is_ok_and(|it| it.is_some_and(|it| now < it))
            || ends.as_ref().is_ok_and(|it| it.is_some_and(|it| it < now));
        if is_over_or_to_come {
            return Ok(regular);
        }
        let Some(reduced) = values.money(record, &self.price, currency)?.filter(|it| *it < regular) else {
            return Ok(regular);
        };
        starts.and(ends)?;
        let why = "is the price of a sale that runs now; give --sale-prices to import that price, which stays after the \
                   sale's end, or --sale-prices=false for the regular price";
        flag.map(|_| reduced).ok_or_else(|| self.price.wrong(record, why))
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
