//! A period's money by currency, region and rate, as a tax return needs it.

use crate::taxes::{Turnover, TurnoverKind};
use kassa_contract::currency::Currency;
use kassa_contract::sales::MoneySum;
use kassa_contract::taxes::{TaxRate, TaxRegion};
use kassa_shop::ledger::Change;
use std::cmp::Reverse;
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub struct TaxTable(pub BTreeMap<TaxGroup, TaxSums>);

/// What the money in one row of the table has in common. Rates sort from the highest down, and money without a rate comes last.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TaxGroup {
    pub currency: Option<Currency>,
    pub region: Option<TaxRegion>,
    pub rate: Reverse<Option<TaxRate>>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct TaxSums {
    sales: Sum,
    refunds: Sum,
    voids: Sum,
}

#[derive(Clone, Copy, Debug, Default)]
struct Sum {
    /// The money, including `tax`.
    amount: MoneySum,
    tax: MoneySum,
}

/// A net amount and its tax, as decimals that may be negative.
#[derive(Debug)]
pub struct Taxed {
    pub net: String,
    pub tax: String,
}

impl TaxTable {
    pub(super) fn add(&mut self, change: &Change) {
        let Some(turnover) = Turnover::of(change) else { return };
        for (rate, amount, tax) in turnover.parts() {
            let group = TaxGroup {
                currency: change.currency(),
                region: turnover.region.cloned(),
                rate: Reverse(rate),
            };
            let sums = self.0.entry(group).or_default();
            let sum = match turnover.kind {
                TurnoverKind::Sale => &mut sums.sales,
                TurnoverKind::Refund => &mut sums.refunds,
                TurnoverKind::Void => &mut sums.voids,
            };
            *sum = sum.plus(Sum { amount: amount.into(), tax: tax.into() });
        }
    }
}

impl TaxSums {
    /// The sales, the refunds, the voids, and what is due, each with its name. Due are the sales and the voids, less the refunds.
    #[must_use]
    pub fn columns(&self) -> [(&'static str, Taxed); 4] {
        let (Self { sales, refunds, voids }, nothing) = (*self, Sum::default());
        [
            ("sales", sales.less(nothing)),
            ("refunds", refunds.less(nothing)),
            ("voids", voids.less(nothing)),
            ("due", sales.plus(voids).less(refunds)),
        ]
    }
}

impl Sum {
    const fn plus(self, other: Self) -> Self {
        Self { amount: self.amount.plus(other.amount), tax: self.tax.plus(other.tax) }
    }

    fn less(self, other: Self) -> Taxed {
        Taxed {
            net: self.amount.plus(other.tax).show_difference(other.amount.plus(self.tax)),
            tax: self.tax.show_difference(other.tax),
        }
    }
}
