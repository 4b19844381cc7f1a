//! The day, the month or the quarter of a report.

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use kassa_books::report::Quarter;
use kassa_books::shapes::ledger_time;
use kassa_contract::ledger::LedgerTime;
use kassa_terminal::fail::{self, Failure};
use std::ops::Range;

#[derive(Debug)]
pub struct CalendarPeriod {
    /// `day`, `month` or `quarter`.
    pub unit: &'static str,
    /// Such as `2026-03-01`, `2026-03` or `2026-Q1`.
    pub name: String,
    pub times: Range<LedgerTime>,
    pub zone: TimeZone,
}

impl CalendarPeriod {
    /// A day has 23 or 25 hours when the zone's clocks change.
    pub fn day(text: &str, zone: &str, now: Timestamp) -> Result<Self, Failure> {
        let zone = find_zone(zone)?;
        let find = || {
            let date = match text {
                "today" => now.to_zoned_datetime(zone.clone()).date(),
                "yesterday" => now.to_zoned_datetime(zone.clone()).date().yesterday()?,
                date => Date::strptime("%Y-%m-%d", date)?,
            };
            Ok(Self {
                unit: "day",
                name: date.to_string(),
                times: times(date..date.tomorrow()?, &zone)?,
                zone: zone.clone(),
            })
        };
        find().map_err(|_: jiff::Error| {
            fail::usage(format!(
                "--day {text}: no such day; give a date such as 2026-03-01, `today` or `yesterday`"
            ))
        })
    }

    pub fn month(text: &str, zone: &str) -> Result<Self, Failure> {
        let zone = find_zone(zone)?;
        let find = || {
            let first = first_of_month(text)?;
            let times = times(first..first.last_of_month().tomorrow().ok()?, &zone).ok()?;
            Some(Self { unit: "month", name: first.strftime("%Y-%m").to_string(), times, zone: zone.clone() })
        };
        find().ok_or_else(|| {
            fail::usage(format!("--month {text}: no such month; give a year and a month, such as 2026-03"))
        })
    }

    pub fn quarter(text: &str, zone: &str) -> Result<Self, Failure> {
        let zone = find_zone(zone)?;
        let find = || {
            let (year, number) = text.rsplit_once('-')?;
            let before = ["Q1", "Q2", "Q3", "Q4"].iter().position(|it| it.eq_ignore_ascii_case(number))?;
            let [first, last] = [1, 3].map(|month| first_of_month(&format!("{year}-{}", 3 * before + month)));
            let times = times(first?..last?.last_of_month().tomorrow().ok()?, &zone).ok()?;
            Some(Self { unit: "quarter", name: Quarter::of(first?).to_string(), times, zone: zone.clone() })
        };
        find().ok_or_else(|| {
            fail::usage(format!(
                "--quarter {text}: no such quarter; give a year and a quarter, such as 2026-Q1"
            ))
        })
    }
}

/// Reads a month such as `2026-03`. `26-03` would be a month of the year 26, whose report would be empty.
fn first_of_month(text: &str) -> Option<Date> {
    Date::strptime("%Y-%m-%d", format!("{text}-01")).ok().filter(|it| it.year() >= 1970)
}

fn find_zone(name: &str) -> Result<TimeZone, Failure> {
    TimeZone::get(name).map_err(|_| {
        fail::usage(format!("--zone {name}: no such time zone; give a name such as Europe/Berlin or UTC"))
    })
}

fn times(days: Range<Date>, zone: &TimeZone) -> Result<Range<LedgerTime>, jiff::Error> {
    let start = |date: Date| date.to_zoned_datetime(zone.clone()).map(|zoned| ledger_time(zoned.timestamp()));
    Ok(start(days.start)?..start(days.end)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_books::shapes::time;

    fn show(period: Result<CalendarPeriod, Failure>) -> Result<String, String> {
        let CalendarPeriod { name, times, .. } = period.map_err(|it| it.to_string())?;
        Ok(format!("{name} {} {}", time(times.start), time(times.end)))
    }

    #[test]
    fn a_day_is_of_its_zone() {
        let shown =
            |text, zone| show(CalendarPeriod::day(text, zone, "2026-03-29T23:30:00Z".parse().unwrap()));
        assert_eq!(
            shown("today", "UTC").unwrap(),
            "2026-03-29 2026-03-29T00:00:00.000Z 2026-03-30T00:00:00.000Z"
        );
        assert_eq!(
            shown("yesterday", "Europe/Berlin").unwrap(),
            "2026-03-29 2026-03-28T23:00:00.000Z 2026-03-29T22:00:00.000Z"
        );
        assert!(shown("2026-02-30", "UTC").unwrap_err().starts_with("--day 2026-02-30: no such day"));
        assert!(shown("01.03.2026", "UTC").is_err());
        assert!(shown("today", "Europe/Nowhere").unwrap_err().starts_with("--zone Europe/Nowhere"));
    }

    #[test]
    fn a_quarter_is_of_its_zone() {
        let shown = |text| show(CalendarPeriod::quarter(text, "Europe/Berlin"));
        assert_eq!(shown("2026-Q1").unwrap(), "2026-Q1 2025-12-31T23:00:00.000Z 2026-03-31T22:00:00.000Z");
        assert_eq!(shown("2026-q4").unwrap(), "2026-Q4 2026-09-30T22:00:00.000Z 2026-12-31T23:00:00.000Z");
        for text in ["2026-Q0", "2026-Q5", "26-Q1", "Q1-2026", "2026-1", "2026", "2026-03-Q1"] {
            assert!(shown(text).unwrap_err().starts_with(&format!("--quarter {text}: no such quarter")));
        }
    }

    #[test]
    fn a_month_is_of_its_zone() {
        let shown = |text| show(CalendarPeriod::month(text, "Europe/Berlin"));
        assert_eq!(shown("2026-03").unwrap(), "2026-03 2026-02-28T23:00:00.000Z 2026-03-31T22:00:00.000Z");
        assert_eq!(shown("2026-12").unwrap(), "2026-12 2026-11-30T23:00:00.000Z 2026-12-31T23:00:00.000Z");
        for text in ["2026-13", "26-03", "03-2026", "2026", "2026-03-01", "2026-03-01T10:00", "March"] {
            assert!(shown(text).unwrap_err().starts_with(&format!("--month {text}: no such month")));
        }
    }
}
