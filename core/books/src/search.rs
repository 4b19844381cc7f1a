//! Finds orders in all payment shards, and items that are low on stock.
//!
//! A search for orders merges the keys of the shards' indexes, and then fetches only the orders of its page.

use super::cursor::Cursor;
use super::pages::{self, BYTES_MAX, CALLS_MAX, Page};
use super::{Cluster, Error, Result, shards_of, unexpected};
use futures_util::future::try_join_all;
use futures_util::stream::{FuturesUnordered, TryStreamExt};
use kassa_contract::items::stock_shard;
use kassa_contract::ledger::{Account, LedgerAnswer, LedgerOp};
use kassa_contract::orders::{Order, Ref};
use kassa_contract::search::{OrderSearch, SortKey};
use kassa_protocols::ids::{Module, Shard};
use std::collections::VecDeque;

/// Each shard is first asked for `2 * limit / shards` index keys, plus this many, but at most `limit + 1`. That nearly
/// always fills a page of `limit` orders without a second request.
const SPARE_KEYS: usize = 8;
/// How many orders one page looks at to find those of an item, for which there is no index.
const ORDERS_SCANNED: usize = 512;
/// How many shards are asked for their orders at a time. One answer with large orders takes about 1 MiB of memory.
const FETCHES_AT_ONCE: usize = 8;
/// The most items that one page of [`low_stock`] looks at.
const ITEMS_SCANNED_MAX: u16 = 8_192;

/// Returns one page of the matching orders. A cursor remembers its search, so `search` must then be the same or empty.
///
/// # Errors
/// If any shard does not answer, or the cursor is of another search.
pub async fn find_orders(
    cluster: &impl Cluster,
    search: &OrderSearch,
    cursor: Option<&str>,
    limit: u16,
) -> Result<Page<Order>> {
    let (search, mut after) = start(search, cursor)?;
    let limit = usize::from(limit);
    let scanned = if search.sku.is_some() { limit.max(ORDERS_SCANNED) } else { limit };
    let mut shards: Vec<_> =
        shards_of(cluster, Module::Payment).map(|it| ShardSearch::new(it, after)).collect();
    let mut merged = merge(cluster, &mut shards, &search, scanned).await?;
    let mut fetched_bytes = prefetch(cluster, &mut shards, &merged).await?;

    let (mut data, mut bytes, mut calls) = (Vec::new(), 0, 0);
    while let Some((key, no)) =
        merged.pop_front_if(|_| data.len() < limit && bytes < BYTES_MAX && calls < CALLS_MAX)
    {
        let shard = &mut shards[no];
        if shard.fetched.is_empty() {
            calls += 1;
            // Once a page's worth is fetched, further orders might not get onto the page. Fetch only the one that will.
            let count = if fetched_bytes < BYTES_MAX { scanned } else { 1 };
            fetched_bytes += shard.fetch_orders(cluster, count).await?;
        }
        let order = shard.fetched.pop_front().ok_or_else(|| unexpected(shard.shard))?;
        (after, bytes) = (key, bytes + order.bytes());
        // Check the whole filter: the index covers only one of its conditions, and the order may have changed since the
        // index was read.
        data.extend(Some(order).filter(|order| search.matches(order)));
    }
    let has_more = !merged.is_empty() || shards.iter().any(|shard| !shard.keys.is_empty());
    let cursor = if search.is_outstanding {
        Cursor::SearchOutstanding { search, after }
    } else {
        Cursor::SearchWithOptions { search, after }
    };
    let cursor = has_more.then(|| cursor.encode());
    Ok(Page { data, cursor, truncated: shards.iter().any(|shard| shard.truncated) })
}

/// The search that a page belongs to, and the key after which the page begins.
fn start(asked: &OrderSearch, cursor: Option<&str>) -> Result<(OrderSearch, SortKey)> {
    let (search, after) = match cursor.map(Cursor::decode).transpose()? {
        None if asked.oldest_first => {
            (asked.clone(), asked.filter.from.map_or(SortKey::MAX, SortKey::last_at))
        }
        None => (asked.clone(), asked.filter.to.map_or(SortKey::MIN, SortKey::last_at)),
        Some(Cursor::Search { filter, after }) => (OrderSearch { filter, ..OrderSearch::default() }, after),
        Some(Cursor::SearchWithOptions { search, after }) => (search, after),
        Some(Cursor::SearchOutstanding { search, after }) => {
            (OrderSearch { is_outstanding: true, ..search }, after)
        }
        Some(_) => return Err(Error::BadCursor),
    };
    if search == *asked || *asked == OrderSearch::default() {
        Ok((search, after))
    } else {
        Err(Error::BadCursor)
    }
}

/// Merges the shards' index keys, and returns the first `limit`, each with its shard's number. A shard with further keys
/// keeps at least one in `keys`, which tells the caller that another page follows.
async fn merge(
    cluster: &impl Cluster,
    shards: &mut [ShardSearch],
    search: &OrderSearch,
    limit: usize,
) -> Result<VecDeque<(SortKey, usize)>> {
    let share = (2 * limit / shards.len() + SPARE_KEYS).min(limit + 1);
    let reads: Vec<_> = shards.iter_mut().map(|shard| shard.read_keys(cluster, search, share)).collect();
    try_join_all(reads).await?;
    let mut merged = VecDeque::new();
    while merged.len() < limit {
        let fronts = shards.iter().enumerate().filter_map(|(no, shard)| Some((*shard.keys.front()?, no)));
        let first = if search.oldest_first { fronts.max() } else { fronts.min() };
        let Some((key, no)) = first else { break };
        merged.push_back((key, no));
        let shard = &mut shards[no];
        shard.keys.pop_front();
        shard.unfetched.push(key.order());
        if shard.keys.is_empty() {
            shard.read_keys(cluster, search, limit + 1 - merged.len()).await?;
        }
    }
    Ok(merged)
}

/// Fetches the shards' first orders concurrently, beginning with the shards that come first in `merged`. Asks no further shard
/// once the orders would fill a page. Returns their size.
async fn prefetch(
    cluster: &impl Cluster,
    shards: &mut [ShardSearch],
    merged: &VecDeque<(SortKey, usize)>,
) -> Result<usize> {
    let mut unasked: Vec<_> = shards.iter_mut().map(Some).collect();
    let (mut fetches, mut bytes) = (FuturesUnordered::new(), 0);
    for (_, no) in merged {
        let Some(shard) = unasked[*no].take() else { continue };
        if fetches.len() == FETCHES_AT_ONCE {
            bytes += fetches.try_next().await?.unwrap_or_default();
        }
        if bytes >= BYTES_MAX {
            break;
        }
        fetches.push(shard.fetch_orders(cluster, merged.len()));
    }
    while let Some(more) = fetches.try_next().await? {
        bytes += more;
    }
    Ok(bytes)
}

/// One shard's part in a search. An order passes from `keys` through `unfetched` to `fetched`.
struct ShardSearch {
    shard: Shard,
    /// The key after which the shard's index goes on. `None` if the index has no further match.
    next: Option<SortKey>,
    keys: VecDeque<SortKey>,
    unfetched: Vec<Ref>,
    fetched: VecDeque<Order>,
    truncated: bool,
}

impl ShardSearch {
    fn new(shard: Shard, after: SortKey) -> Self {
        let (keys, unfetched, fetched) = Default::default();
        Self { shard, next: Some(after), keys, unfetched, fetched, truncated: false }
    }

    async fn read_keys(&mut self, cluster: &impl Cluster, search: &OrderSearch, count: usize) -> Result<()> {
        let Some(after) = self.next else { return Ok(()) };
        let OrderSearch { filter, oldest_first, .. } = search;
        let (index, limit) = (search.index(), count.try_into().unwrap_or(u16::MAX));
        let op = if *oldest_first {
            LedgerOp::IndexBefore { index, before: after, limit }
        } else {
            LedgerOp::Index { index, after, limit }
        };
        let LedgerAnswer::Index { keys, has_more, truncated } = cluster.ask(self.shard, op).await? else {
            return Err(unexpected(self.shard));
        };
        let is_in_range = |key: &SortKey| {
            Some(key.created_at()) >= filter.from && filter.to.is_none_or(|to| key.created_at() < to)
        };
        self.next = keys.last().copied().filter(|last| has_more && is_in_range(last));
        self.keys.extend(keys.into_iter().take_while(is_in_range));
        self.truncated |= truncated;
        Ok(())
    }

    /// Fetches up to `count` orders, and returns their size.
    async fn fetch_orders(&mut self, cluster: &impl Cluster, count: usize) -> Result<usize> {
        let op = LedgerOp::OrdersAt(self.unfetched.iter().take(count).copied().collect());
        let LedgerAnswer::Orders { orders, .. } = cluster.ask(self.shard, op).await? else {
            return Err(unexpected(self.shard));
        };
        self.unfetched.drain(..orders.len());
        let bytes = orders.iter().map(Order::bytes).sum();
        self.fetched.extend(orders);
        Ok(bytes)
    }
}

/// Like [`pages::list`], for the items that have fewer than `below` available units at all their locations together.
///
/// # Errors
/// If a shard does not answer, or the cursor is of another list.
pub async fn low_stock(
    cluster: &impl Cluster,
    below: u64,
    cursor: Option<&str>,
    limit: u16,
) -> Result<Page<Account>> {
    let mut page = pages::list(cluster, Module::Stock, cursor, ITEMS_SCANNED_MAX).await?;
    page.data.retain(|item| available(item) < i128::from(below));
    if page.data.len() > usize::from(limit) {
        page.data.truncate(limit.into());
        page.cursor = page.data.last().map(|last| {
            let shard = Shard { module: Module::Stock, no: stock_shard(&last.id, cluster.shards()) };
            Cursor::Accounts { shard, after: Some(last.id.clone()) }.encode()
        });
    }
    Ok(page)
}

fn available(item: &Account) -> i128 {
    let taken: i128 = [item.reserved, item.balance.held(), item.committed].into_iter().map(i128::from).sum();
    let elsewhere: i128 = item.locations.iter().map(|location| i128::from(location.available)).sum();
    item.balance.value() - taken + elsewhere
}
