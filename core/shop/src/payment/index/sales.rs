//! The sums of sales and refunds, by currency and quarter of an hour. Every time zone differs from UTC by whole
//! quarters, so the sums can be added up to the days of any zone.
//!
//! The newest quarter is summed in memory. The others are stored in one binary indexed tree (Fenwick 1994) for each day
//! in UTC. Node `n` sums the `k` quarters before quarter `n`, where `k` is the value of the lowest set bit of `n`. For
//! example, node 12 sums quarters 8 to 11. So the sum of a day up to any quarter needs at most six nodes instead of 96
//! quarters.
//!
//! Records are sorted by node number first and by day second. A report needs the same node numbers for each of its
//! days, and so reads a few short ranges of keys.
//!
//! Voided refunds are summed by the time of the void, in trees of their own. So a void changes no sum of an earlier day.

use super::scan;
use crate::context::View;
use crate::machine::{decode, key_in, save};
use kassa_contract::currency::Currency;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::orders::{Order, OrderState};
use kassa_contract::sales::{REPORT_DAYS_MAX, SalesByCurrency, SalesSums};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::tables::State;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

const SALES: u8 = b'y';
const VOIDS: u8 = b'z';
const QUARTER_MS: u64 = 15 * 60 * 1_000;
const QUARTERS_A_DAY: u8 = 96;
/// Bounds the work of one query. Each tree node has a record for each day and currency.
///
/// After this many records of one node, a query leaves out the remaining days. So a report with many currencies takes
/// several queries.
const NODE_RECORDS_MAX: usize = 200;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Quarter {
    /// In UTC, counted from 1970.
    day: u64,
    /// How many quarters of the day come before this one.
    number: u8,
}

impl Quarter {
    fn of(time: LedgerTime) -> Self {
        let number = time.0 / QUARTER_MS % u64::from(QUARTERS_A_DAY);
        Self { day: time.day(), number: number.try_into().expect("a day has 96 quarters") }
    }
}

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
                store(state, VOIDS, Quarter::of(void.time), after.currency, &|sums| {
                    sums.add_refund(after, refund)
                });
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
            return store(state, SALES, quarter, currency, &add);
        }
        if quarter > self.open {
            for (currency, closed) in std::mem::take(&mut self.open_sums) {
                store(state, SALES, self.open, currency, &|sums| sums.include(&closed));
            }
            self.open = quarter;
        }
        add(self.open_sums.entry(currency).or_default());
    }

    /// The sums of each day, where a day runs from one of the `midnights` to the next.
    ///
    /// Later days are left out if there is too much to read. The first day is always included, provided that its two
    /// times are successive midnights.
    pub fn days(&self, view: &impl View, midnights: &[LedgerTime]) -> Vec<SalesByCurrency> {
        self.days_in(SALES, view, midnights)
    }

    fn days_in(&self, table: u8, view: &impl View, midnights: &[LedgerTime]) -> Vec<SalesByCurrency> {
        let days = midnights.windows(2).map(|pair| (Quarter::of(pair[0]), Quarter::of(pair[1])));
        let is_day = |(start, end): &(Quarter, Quarter)| start <= end && end.day - start.day <= 2;
        let mut days: Vec<_> = days.take_while(is_day).take(REPORT_DAYS_MAX).collect();
        let nodes = Nodes::read(view, table, &mut days);
        let sum = |(start, end): (Quarter, Quarter)| {
            let is_open = (start..end).contains(&self.open);
            let mut sums = if is_open { self.open_sums.clone() } else { SalesByCurrency::new() };
            let whole_days = (start.day..end.day).map(|day| Quarter { day, number: QUARTERS_A_DAY });
            for (currency, part) in whole_days.chain([end]).flat_map(|until| nodes.before(until)) {
                sums.entry(*currency).or_default().include(part);
            }
            for (currency, part) in nodes.before(start) {
                sums.entry(*currency).or_default().exclude(part);
            }
            sums.retain(|_, sums| *sums != SalesSums::default());
            sums
        };
        days.into_iter().map(sum).collect()
    }
}

/// Like [`SalesTree::days`], for voided refunds. Voids are rare, so each is stored at once, and no sums are in memory.
pub fn voids_by_day(view: &impl View, midnights: &[LedgerTime]) -> Vec<SalesByCurrency> {
    SalesTree::default().days_in(VOIDS, view, midnights)
}

/// Applies `add` to each stored node of the day's tree whose sum includes this quarter of an hour.
fn store(
    state: &mut State,
    table: u8,
    quarter: Quarter,
    currency: Option<Currency>,
    add: &dyn Fn(&mut SalesSums),
) {
    let parent = |node: &u8| Some(node + (1 << node.trailing_zeros())).filter(|it| *it <= QUARTERS_A_DAY);
    let code: &[u8] = currency.as_ref().map_or(&[], |currency| &currency.0);
    for node in successors(Some(quarter.number + 1), parent) {
        let key = key_in(table, &[&[node], &quarter.day.to_be_bytes(), code]);
        let mut sums: SalesSums = state.record(&key).unwrap_or_default();
        add(&mut sums);
        save(state, &key, &sums);
    }
}

/// The nodes that together sum the first `count` quarters of a day.
fn nodes_of_first(count: u8) -> impl Iterator<Item = u8> {
    successors(Some(count), |node| Some(node & node.checked_sub(1)?)).filter(|node| *node > 0)
}

type CurrencySums = (Option<Currency>, SalesSums);

/// The stored sums that a query has read, by node and day.
struct Nodes(BTreeMap<(u8, u64), Vec<CurrencySums>>);

impl Nodes {
    /// Reads the tree nodes that are needed to sum `days`. If there are too many records to read, removes days from the
    /// end of `days`.
    fn read(view: &impl View, table: u8, days: &mut Vec<(Quarter, Quarter)>) -> Self {
        let mut nodes = Self(BTreeMap::new());
        let Some(&(first_start, first_end)) = days.first() else { return nodes };
        let counts = days.iter().map(|(_, end)| end.number).chain([first_start.number, QUARTERS_A_DAY]);
        let needed: BTreeSet<u8> = counts.flat_map(nodes_of_first).collect_tree();
        for node in needed {
            let prefix = [table, node];
            let day_before = first_start.day.checked_sub(1).map(u64::to_be_bytes);
            let after = day_before.map(|day| key_in(table, &[&[node], &day, &[u8::MAX]])).unwrap_or_default();
            for (read, (key, stored)) in scan(view, &prefix, &after, (days.len() + 2).max(16)).enumerate() {
                let (day, code) = key[prefix.len()..].split_first_chunk().expect("the key has a day");
                let day = u64::from_be_bytes(*day);
                if read >= NODE_RECORDS_MAX && day > first_end.day {
                    days.retain(|(_, end)| end.day < day);
                }
                if days.last().is_none_or(|(_, end)| end.day < day) {
                    break;
                }
                nodes
                    .0
                    .entry((node, day))
                    .or_default()
                    .push((code.try_into().ok().map(Currency), decode(&stored)));
            }
        }
        nodes
    }

    /// The stored sums that together cover a day in UTC, from midnight to the start of the given quarter of an hour.
    fn before(&self, Quarter { day, number }: Quarter) -> impl Iterator<Item = &CurrencySums> {
        nodes_of_first(number).filter_map(move |node| self.0.get(&(node, day))).flatten()
    }
}
