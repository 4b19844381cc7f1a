//! Checks the indexes of orders and the sums of sales against a plain list of all orders.
//!
//! That list is rebuilt from the feed, which is itself checked against the clients' answers. `seasons` checks long histories, which a
//! seed is too short for.

mod debts;
mod seasons;

use crate::readers::Port;
use kassa_books::backup::restore::Restored;
use kassa_books::{Cluster, Error, sales, search, shards_of};
use kassa_contract::items::sku_of;
use kassa_contract::ledger::{LedgerAnswer, LedgerOp, LedgerTime};
use kassa_contract::level::Level;
use kassa_contract::orders::{Order, OrderName, OrderState, Ref};
use kassa_contract::request::UserId;
use kassa_contract::sales::{ByCurrency, DaySums, PeriodSums};
use kassa_contract::search::{Awaited, OrderFilter, OrderIndex, OrderSearch, SortKey};
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::ledger::{Change, Entry};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

const QUARTER_MS: u64 = 900_000;
const DAY_MS: u64 = 96 * QUARTER_MS;
/// How many orders a check looks for by id and by reference.
const SAMPLES: usize = 3;

/// The orders as they were at `time`, or with `None` at the end of the events.
pub fn orders_at(events: &[(Shard, Entry)], time: Option<LedgerTime>) -> Vec<Order> {
    let mut orders = BTreeMap::new();
    let until_then = events.iter().filter(|(_, entry)| time.is_none_or(|time| entry.time <= time));
    for posting in until_then.filter_map(|(_, entry)| entry.posting()) {
        if let Change::Placed(order) = &posting.change {
            orders.insert(order.name.clone(), Order::clone(order));
        } else if let Change::Decided(decision) = &posting.change {
            let name = OrderName { customer: UserId(posting.account.clone()), id: decision.order.clone() };
            decision.apply(orders.get_mut(&name).expect("an order is placed first"));
        }
    }
    orders.into_values().collect()
}

/// Lists all orders while faults happen. The list may fail or be truncated. Otherwise it must have every order that was `known`
/// before the list began, and no order twice.
pub async fn check_under_faults(port: &Port, known: Vec<Order>) -> Result<(), String> {
    let Ok(Some(found)) = list(port, &OrderSearch::default(), 40).await else { return Ok(()) };
    let names: BTreeSet<_> = found.iter().map(|order| &order.name).collect();
    match known.iter().find(|order| !names.contains(&order.name)) {
        Some(missing) => Err(format!("the list of all orders is not truncated, and lacks {missing:?}")),
        None if names.len() < found.len() => Err(format!("an order is listed twice: {found:?}")),
        None => Ok(()),
    }
}

/// Waits until the shards have indexed the orders from before the upgrade.
pub async fn await_backfill(port: &Port) {
    while search::find_orders(port, &OrderSearch::default(), None, 1).await.is_ok_and(|page| page.truncated) {
        port.pause().await;
    }
}

/// A restore builds the indexes at once from cluster level 3 on, and must not build any below that level.
pub async fn check_restored(restored: &Restored, orders: Vec<Order>) -> Result<(), String> {
    if restored.level >= Level::COMMERCE {
        return check(restored, orders, restored.level).await;
    }
    let has_indexes = restored.payment.borrow().iter().any(|shard| shard.machine.is_upgraded());
    if has_indexes { Err(format!("a restore to level {} has indexes", restored.level)) } else { Ok(()) }
}

/// Checks each kind of search, and the sales of all days, in an idle cluster that has this level and exactly these orders.
pub async fn check(cluster: &impl Cluster, mut orders: Vec<Order>, level: Level) -> Result<(), String> {
    orders.sort_by_cached_key(|order| (Reverse(order.created_at), Ref::of(&order.name)));
    let all = OrderFilter::default;
    let expect = async |filter: OrderFilter, is_wanted: &dyn Fn(&Order) -> bool| {
        let search = OrderSearch { filter, ..OrderSearch::default() };
        check_search(cluster, &search, orders.iter().filter(|order| is_wanted(order)).collect()).await
    };
    expect(all(), &|_| true).await?;
    let held =
        expect(OrderFilter { awaits: Some(Awaited::Payment), ..all() }, &|it| it.state == OrderState::Held)
            .await?;
    check_size(cluster, Awaited::Payment, held).await?;
    let has_units = |order: &Order| !order.committed_units().is_empty();
    let unshipped = expect(OrderFilter { awaits: Some(Awaited::Shipment), ..all() }, &has_units).await?;
    check_size(cluster, Awaited::Shipment, unshipped).await?;

    let [to, from] = [1, 2].map(|thirds| orders.get(thirds * orders.len() / 3).map(|it| it.created_at));
    let is_between = |order: &Order| (from..to).contains(&Some(order.created_at));
    expect(OrderFilter { from, to, ..all() }, &is_between).await?;
    expect(OrderFilter { from, to, awaits: Some(Awaited::Shipment), ..all() }, &|it| {
        is_between(it) && has_units(it)
    })
    .await?;
    for id in sample(orders.iter().map(|order| &order.name.id).collect()) {
        expect(OrderFilter { id: Some(id.clone()), ..all() }, &|it| it.name.id == *id).await?;
    }
    for reference in sample(orders.iter().map(|order| &order.reference).filter(|it| it.is_some()).collect()) {
        expect(OrderFilter { reference: reference.clone(), ..all() }, &|it| it.reference == *reference)
            .await?;
    }
    if level >= Level::CORRECTIONS {
        check_oldest_first(cluster, &orders).await?;
    }
    if level >= Level::DEBTS {
        check_outstanding(cluster, &orders).await?;
    }
    check_sales(cluster, &orders, level, 0).await?;
    check_sales(cluster, &orders, level, orders.len() as u64 % 96).await
}

/// Returns the number of orders found.
async fn check_search(
    cluster: &impl Cluster,
    search: &OrderSearch,
    wanted: Vec<&Order>,
) -> Result<usize, String> {
    let limit = u16::try_from(wanted.len() / 3 + 1).expect("a test has few orders");
    let found = list(cluster, search, limit).await.map_err(failed)?.ok_or("a search is truncated")?;
    let wrong = (0..found.len().max(wanted.len())).find(|&n| found.get(n) != wanted.get(n).copied());
    wrong.map_or(Ok(wanted.len()), |n| {
        Err(format!("{search:?} finds {:?} in place of {:?}", found.get(n), wanted.get(n)))
    })
}

/// Checks the list of all orders from its other end, and a packer's list of the parcels with one item.
async fn check_oldest_first(cluster: &impl Cluster, newest_first: &[Order]) -> Result<(), String> {
    let (mut search, orders) =
        (OrderSearch { oldest_first: true, ..OrderSearch::default() }, newest_first.iter().rev());
    check_search(cluster, &search, orders.clone().collect()).await?;
    let Some(line) = newest_first.iter().find_map(|order| order.lines.first()) else { return Ok(()) };
    let has_item = |order: &&Order| order.committed_units().keys().any(|it| sku_of(&it.0) == line.sku.0);
    (search.filter.awaits, search.sku) = (Some(Awaited::Shipment), Some(line.sku.clone()));
    check_search(cluster, &search, orders.filter(has_item).collect()).await.map(drop)
}

/// Checks the list of debts from both of its ends, and together with a condition that has an index of its own.
async fn check_outstanding(cluster: &impl Cluster, newest_first: &[Order]) -> Result<(), String> {
    let mut search = OrderSearch { is_outstanding: true, ..OrderSearch::default() };
    let owing = newest_first.iter().filter(|order| debts::has_debt(order));
    let count = check_search(cluster, &search, owing.clone().collect()).await?;
    check_size(cluster, Awaited::Money, count).await?;
    search.oldest_first = true;
    check_search(cluster, &search, owing.clone().rev().collect()).await?;
    search.filter.awaits = Some(Awaited::Shipment);
    let to_ship = owing.rev().filter(|order| !order.committed_units().is_empty());
    check_search(cluster, &search, to_ship.collect()).await.map(drop)
}

/// Checks the sums of every day on which an order has changed, in a zone whose days begin so many quarters of an hour before
/// those of UTC. A void, a failure and a payment count on their own days, and change no sum of sales or refunds.
async fn check_sales(
    cluster: &impl Cluster,
    orders: &[Order],
    level: Level,
    zone_quarters: u64,
) -> Result<(), String> {
    let mut days = Days { offset_ms: zone_quarters * QUARTER_MS, sums: BTreeMap::new() };
    for order in orders.iter().filter(|order| order.state == OrderState::Paid) {
        days.at(order.captured_at.unwrap_or(order.created_at), order).sales.add_sale(order);
        for refund in &order.refunds {
            days.at(refund.time, order).sales.add_refund(order, refund);
            if let Some(void) = &refund.voided {
                days.at(void.time, order).voided.add_refund(order, refund);
            }
        }
        for (time, sums) in debts::sums_by_time(order) {
            days.at(time, order).debts.include(&sums);
        }
    }
    days.compare(cluster, level).await
}

/// The sums that a report should have for each day of one time zone.
struct Days {
    offset_ms: u64,
    sums: BTreeMap<u64, ByCurrency<DaySums>>,
}

impl Days {
    fn at(&mut self, time: LedgerTime, order: &Order) -> &mut DaySums {
        self.sums.entry((time.0 + self.offset_ms) / DAY_MS).or_default().entry(order.currency).or_default()
    }

    async fn compare(self, cluster: &impl Cluster, level: Level) -> Result<(), String> {
        let Self { offset_ms, sums: mut wanted } = self;
        // Wrong clocks may have put the orders decades apart, so each report begins at the next day that is left.
        while let Some(&first) = wanted.keys().next() {
            let last = wanted.range(first..first + 92).next_back().map_or(first, |(day, _)| *day);
            let midnights: Vec<_> =
                (first..=last + 1).map(|day| LedgerTime((day * DAY_MS).saturating_sub(offset_ms))).collect();
            let report = sales::by_day(cluster, &midnights, level).await.map_err(failed)?;
            for (day, found) in (first..).zip(report.days) {
                let mut sums = wanted.remove(&day).unwrap_or_default();
                sums.retain(|_, sums| *sums != Default::default());
                if found != sums || report.truncated {
                    return Err(format!(
                        "the sums of day {day} at +{offset_ms} ms are {found:?}, and should be {sums:?}"
                    ));
                }
            }
        }
        Ok(())
    }
}

/// Counts the keys of an index of open orders. A search would hide those of closed orders, and only become slow.
async fn check_size(cluster: &impl Cluster, awaited: Awaited, wanted: usize) -> Result<(), String> {
    let mut size = 0;
    for shard in shards_of(cluster, Module::Payment) {
        let mut next = Some(SortKey::MIN);
        while let Some(after) = next {
            let answer = cluster
                .ask(shard, LedgerOp::Index { index: OrderIndex::Open(awaited), after, limit: u16::MAX })
                .await;
            let Ok(LedgerAnswer::Index { keys, has_more, .. }) = answer else {
                return Err(format!("{answer:?}"));
            };
            (size, next) = (size + keys.len(), keys.last().copied().filter(|_| has_more));
        }
    }
    if size == wanted {
        Ok(())
    } else {
        Err(format!("{wanted} orders await their {awaited:?}, and the index has {size}"))
    }
}

/// The orders of all pages. `None` if a page is truncated.
async fn list(cluster: &impl Cluster, search: &OrderSearch, limit: u16) -> Result<Option<Vec<Order>>, Error> {
    let (mut orders, mut cursor) = (Vec::new(), None);
    loop {
        let page = search::find_orders(cluster, search, cursor.as_deref(), limit).await?;
        orders.extend(page.data);
        cursor = page.cursor;
        if page.truncated || cursor.is_none() {
            return Ok((!page.truncated).then_some(orders));
        }
    }
}

fn sample<T>(all: Vec<T>) -> impl Iterator<Item = T> {
    let step = all.len() / SAMPLES + 1;
    all.into_iter().step_by(step)
}

fn failed(error: Error) -> String {
    format!("a search fails: {error}")
}
