//! The sums of sales and refunds. The newest quarter of an hour is summed in memory, and the others are in [`day_trees`].
//!
//! Voided refunds are summed by the time of the void, in trees of their own. So a void changes no sum of an earlier day.

use super::day_trees::{self, Quarter, store};
use crate::context::View;
use kassa_contract::currency::Currency;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::orders::{Order, OrderState};
use kassa_contract::sales::{SalesByCurrency, SalesSums};
use kassa_protocols::tables::State;
use serde::{Deserialize, Serialize};

const SALES: u8 = b'y';
const VOIDS: u8 = b'z';

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct SalesTree {
    /// The newest quarter with a sale or a refund. Its sums are not in the stored nodes yet.
    open: Quarter,
    open_sums: SalesByCurrency,
}

impl SalesTree {
    /// Adds to the sums what has happened to an order between `before` and `after`: its payment, and any new refunds and voids.
    pub fn update(&mut self, state: &mut State, before: Option<&Order>, after: &Order) {
        if after.state == OrderState::Paid && before.is_none_or(|before| before.state != OrderState::Paid) {
            let time = after.paid_at().unwrap_or(after.created_at);
            self.count(state, time, after.currency, |sums| sums.add_sale(after));
        }
        let counted = before.map_or(0, |it| it.refunds.len());
        for refund in after.refunds.iter().skip(counted) {
            self.count(state, refund.time, after.currency, |sums| sums.add_refund(after, refund));
        }
        for (index, refund) in after.refunds.iter().enumerate() {
            let Some(void) = &refund.voided else { continue };
            if before.and_then(|it| it.refunds.get(index)).is_none_or(|it| it.voided.is_none()) {
                let mut sums = SalesSums::default();
                sums.add_refund(after, refund);
                store(state, VOIDS, Quarter::of(void.time), after.currency, &sums);
            }
        }
    }

    fn count(
        &mut self,
        state: &mut State,
        time: LedgerTime,
        currency: Option<Currency>,
        add: impl Fn(&mut SalesSums),
    ) {
        let quarter = Quarter::of(time);
        if quarter < self.open {
            let mut sums = SalesSums::default();
            add(&mut sums);
            return store(state, SALES, quarter, currency, &sums);
        }
        if quarter > self.open {
            for (currency, closed) in std::mem::take(&mut self.open_sums) {
                store(state, SALES, self.open, currency, &closed);
            }
            self.open = quarter;
        }
        add(self.open_sums.entry(currency).or_default());
    }

    /// The sums of the days between these midnights, as far as [`day_trees::read`] reaches.
    pub fn days(&self, view: &impl View, midnights: &[LedgerTime]) -> Vec<SalesByCurrency> {
        day_trees::read(view, SALES, midnights, Some((self.open, &self.open_sums)))
    }
}

/// Like [`SalesTree::days`], for voided refunds. Voids are rare, so each is stored at once, and no sums are in memory.
pub fn voids_by_day(view: &impl View, midnights: &[LedgerTime]) -> Vec<SalesByCurrency> {
    day_trees::read(view, VOIDS, midnights, None)
}
