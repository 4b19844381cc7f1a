//! Splits a period's table of tax by the quarter of each sale. The EU's one-stop shop takes a refund of an earlier quarter's sale
//! as a correction of that quarter.

use super::TaxTable;
use crate::export::Sale;
use crate::shapes::timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use kassa_shop::ledger::Change;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

/// A quarter of a year, such as `2027-Q1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Quarter {
    year: i16,
    /// From 1 to 4.
    number: i8,
}

impl Quarter {
    #[must_use]
    pub fn of(date: Date) -> Self {
        Self { year: date.year(), number: (date.month() + 2) / 3 }
    }
}

impl fmt::Display for Quarter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-Q{}", self.year, self.number)
    }
}

/// A table for each quarter, from the newest back. Carts have no time of sale, and come last.
#[derive(Debug, Default)]
pub struct TaxesByQuarter(pub BTreeMap<Reverse<Option<Quarter>>, TaxTable>);

impl TaxesByQuarter {
    pub(super) fn add(&mut self, change: &Change, sale: Option<Sale>, zone: &TimeZone) {
        let quarter = sale.map(|sale| Quarter::of(zone.to_datetime(timestamp(sale.paid_at)).date()));
        self.0.entry(Reverse(quarter)).or_default().add(change);
    }
}
