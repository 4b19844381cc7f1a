//! Stores sums by currency and quarter of an hour. Every time zone differs from UTC by whole quarters, so the sums can be added
//! up to the days of any zone.
//!
//! Each day in UTC has one binary indexed tree (Fenwick 1994). Node `n` sums the `k` quarters before quarter `n`, where `k` is
//! the value of the lowest set bit of `n`. For example, node 12 sums quarters 8 to 11. So the sum of a day up to any quarter needs
//! at most six nodes instead of 96 quarters.
//!
//! Records are sorted by node number first and by day second. A report needs the same node numbers for each of its
//! days, and so reads a few short ranges of keys.

use super::scan;
use crate::context::View;
use crate::machine::{decode, key_in, save};
use kassa_contract::currency::Currency;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::sales::{ByCurrency, PeriodSums, REPORT_DAYS_MAX};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::tables::State;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

const QUARTER_MS: u64 = 15 * 60 * 1_000;
const QUARTERS_A_DAY: u8 = 96;
/// Bounds the work of one query. Each tree node has a record for each day and currency.
///
/// After this many records of one node, a query leaves out the remaining days. So a report with many currencies takes
/// several queries.
const NODE_RECORDS_MAX: usize = 200;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Quarter {
    /// In UTC, counted from 1970.
    day: u64,
    /// How many quarters of the day come before this one.
    number: u8,
}

impl Quarter {
    pub fn of(time: LedgerTime) -> Self {
        let number = time.0 / QUARTER_MS % u64::from(QUARTERS_A_DAY);
        Self { day: time.day(), number: number.try_into().expect("a day has 96 quarters") }
    }
}

/// The sums of each day in `table`, where a day runs from one of the `midnights` to the next. `unstored` has a quarter whose
/// sums are not in the table yet.
///
/// Later days are left out if there is too much to read. The first day is always included, provided that its two
/// times are successive midnights.
pub fn read<S: PeriodSums + DeserializeOwned>(
    view: &impl View,
    table: u8,
    midnights: &[LedgerTime],
    unstored: Option<(Quarter, &ByCurrency<S>)>,
) -> Vec<ByCurrency<S>> {
    let days = midnights.windows(2).map(|pair| (Quarter::of(pair[0]), Quarter::of(pair[1])));
    let is_day = |(start, end): &(Quarter, Quarter)| start <= end && end.day - start.day <= 2;
    let mut days: Vec<_> = days.take_while(is_day).take(REPORT_DAYS_MAX).collect();
    let nodes = Nodes::read(view, table, &mut days);
    let sum = |(start, end): (Quarter, Quarter)| {
        let unstored = unstored.filter(|(quarter, _)| (start..end).contains(quarter));
        let mut sums = unstored.map(|(_, sums)| sums.clone()).unwrap_or_default();
        let whole_days = (start.day..end.day).map(|day| Quarter { day, number: QUARTERS_A_DAY });
        for (currency, part) in whole_days.chain([end]).flat_map(|until| nodes.before(until)) {
            sums.entry(*currency).or_default().include(part);
        }
        for (currency, part) in nodes.before(start) {
            sums.entry(*currency).or_default().exclude(part);
        }
        sums.retain(|_, sums| *sums != S::default());
        sums
    };
    days.into_iter().map(sum).collect()
}

/// Adds `more` to each stored node of the day's tree whose sum includes this quarter of an hour.
pub fn store<S: PeriodSums + Serialize + DeserializeOwned>(
    state: &mut State,
    table: u8,
    quarter: Quarter,
    currency: Option<Currency>,
    more: &S,
) {
    let parent = |node: &u8| Some(node + (1 << node.trailing_zeros())).filter(|it| *it <= QUARTERS_A_DAY);
    let code: &[u8] = currency.as_ref().map_or(&[], |currency| &currency.0);
    for node in successors(Some(quarter.number + 1), parent) {
        let key = key_in(table, &[&[node], &quarter.day.to_be_bytes(), code]);
        let mut sums: S = state.record(&key).unwrap_or_default();
        sums.include(more);
        save(state, &key, &sums);
    }
}

/// The nodes that together sum the first `count` quarters of a day.
fn nodes_of_first(count: u8) -> impl Iterator<Item = u8> {
    successors(Some(count), |node| Some(node & node.checked_sub(1)?)).filter(|node| *node > 0)
}

type CurrencySums<S> = (Option<Currency>, S);

/// The stored sums that a query has read, by node and day.
struct Nodes<S>(BTreeMap<(u8, u64), Vec<CurrencySums<S>>>);

impl<S: DeserializeOwned> Nodes<S> {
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
    fn before(&self, Quarter { day, number }: Quarter) -> impl Iterator<Item = &CurrencySums<S>> {
        nodes_of_first(number).filter_map(move |node| self.0.get(&(node, day))).flatten()
    }
}
