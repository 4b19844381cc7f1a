//! The indexes and sales sums of a shard's orders. The command that changes an order updates them too.
//!
//! A shard starts its indexes and sums when it applies [`Command::Upgrade`](super::Command::Upgrade). A *backfill* then
//! adds the existing orders, a few with each `Backfill` command, sorted by [`Ref`]. If an order changes before the
//! backfill reaches it, the change is ignored here, since the backfill will add the order in its latest state. So each
//! sale and each refund counts once.
//!
//! # Layout
//! - `by_time` lists all orders, and `by_text` those with an id or a reference.
//! - `open` lists the holds, the orders with units to ship, and those with money outstanding.
//! - `backwards` reads any of these lists from the oldest order on.
//! - `sales` and `debts` have the sums, which `day_trees` stores.

mod backwards;
mod by_text;
mod by_time;
mod day_trees;
mod debts;
mod open;
mod sales;

pub(super) use open::DIRECTORY;

use super::orders::{self, ORDERS, OrderRecord};
use super::{Outcome, Payments};
use crate::context::{PAGE_BYTES_MAX, View};
use crate::machine::{Records, decode, encode};
use crate::record::{RECORD_VERSION, body};
use by_text::Field;
use by_time::TimeIndex;
use bytes::Bytes;
use kassa_contract::ledger::{LedgerAnswer, LedgerTime};
use kassa_contract::orders::{Order, Ref};
use kassa_contract::sales::{DaySums, SalesByCurrency};
use kassa_contract::search::{Awaited, OrderIndex, SortKey};
use kassa_protocols::tables::State;
use open::OpenOrders;
use sales::SalesTree;
use serde::{Deserialize, Serialize};

/// The table whose only record is the [`Indexes`]. That record changes in memory, and is saved at checkpoints.
pub(super) const HEAD: u8 = b'v';
/// The most keys in one answer, since a query runs on the event loop.
const KEYS_MAX: u16 = 256;

/// The part of the indexes and sums that stays in memory.
#[derive(Debug, Serialize, Deserialize)]
pub struct Indexes {
    /// The progress of indexing the orders from before cluster level 3. `None` once all orders are indexed.
    backfill: Option<Backfill>,
    by_time: TimeIndex,
    sales: SalesTree,
    #[serde(skip)]
    open: OpenOrders,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Backfill {
    /// The backfill covers the orders that were created up to this time.
    upgraded_at: LedgerTime,
    /// The last order that the backfill has visited. Orders are visited sorted by [`Ref`].
    passed: Option<Ref>,
}

impl Backfill {
    fn will_add(&self, at: Ref, order: &Order) -> bool {
        order.created_at <= self.upgraded_at && Some(at) > self.passed
    }
}

impl Indexes {
    fn new(upgraded_at: LedgerTime, needs_backfill: bool) -> Self {
        Self {
            backfill: needs_backfill.then_some(Backfill { upgraded_at, passed: None }),
            by_time: TimeIndex::new(upgraded_at),
            sales: SalesTree::default(),
            open: OpenOrders::default(),
        }
    }

    /// Whether indexing never reads or changes this record after writing it. A restore can therefore set such records
    /// aside while it builds the indexes, and write them afterwards, sorted by key.
    #[must_use]
    pub const fn is_written_once(key: &[u8]) -> bool {
        matches!(key, [by_text::TABLE | by_time::TABLE, ..])
    }

    pub(super) fn load(state: &State) -> Option<Self> {
        let (_, head) = state.scan(&[HEAD]).pop()?;
        Some(Self { open: OpenOrders::load(state), ..decode(&head) })
    }

    pub(super) fn records(&self) -> Records {
        let mut records = self.open.records();
        records.insert(Bytes::from_static(&[HEAD]), encode(self));
        records
    }

    /// Updates the indexes and sums after an order has changed. `before` is `None` for a new order.
    pub(super) fn update(&mut self, state: &mut State, at: Ref, before: Option<&Order>, after: &Order) {
        let is_left_to_backfill = self.backfill.as_ref().is_some_and(|it| it.will_add(at, after));
        if !is_left_to_backfill {
            self.write(state, at, before, after);
        }
    }

    fn write(&mut self, state: &mut State, at: Ref, before: Option<&Order>, after: &Order) {
        let key = SortKey::new(after.created_at, at);
        if before.is_none() {
            self.by_time.add(state, key);
            by_text::add(state, Field::Id, after.name.id.as_str(), key);
        }
        // An order gets its reference with the purchase or with the capture, and keeps it.
        if let Some(reference) = &after.reference
            && before.is_none_or(|it| it.reference.is_none())
        {
            by_text::add(state, Field::Reference, reference, key);
        }
        for awaited in Awaited::ALL {
            match (before.is_some_and(|it| awaited.is_awaited_by(it)), awaited.is_awaited_by(after)) {
                (true, false) => self.open.remove(state, awaited, key),
                (false, true) => self.open.add(state, awaited, key),
                (true, true) | (false, false) => {}
            }
        }
        self.sales.update(state, before, after);
        debts::update(state, before, after);
    }

    /// Continues to index the orders from before cluster level 3. Visits the next `count` orders, or fewer if they are
    /// large.
    fn backfill(&mut self, state: &mut State, count: usize) {
        let Some(mut backfill) = self.backfill.take() else { return };
        let (after, mut bytes) = (backfill.passed.map(orders::key).unwrap_or_default(), 0);
        let mut records = scan(&*state, &[ORDERS], &after, count + 1).peekable();
        let mut step = Vec::new();
        while let Some((key, stored)) = records.next_if(|_| step.len() < count && bytes < PAGE_BYTES_MAX) {
            bytes += stored.len();
            step.push((Ref(*key.last_chunk().expect("the key has a ref")), stored));
        }
        let has_more = records.peek().is_some();
        drop(records);
        for (at, stored) in step {
            let OrderRecord { order, .. } = decode(&stored);
            if backfill.will_add(at, &order) {
                self.write(state, at, None, &order);
            }
            backfill.passed = Some(at);
        }
        self.backfill = has_more.then_some(backfill);
    }
}

impl Payments {
    /// Whether the shard has applied [`Command::Upgrade`](super::Command::Upgrade).
    #[must_use]
    pub const fn is_upgraded(&self) -> bool {
        self.indexes.is_some()
    }

    /// Whether the indexes and sums cover all orders of the shard.
    #[must_use]
    pub fn is_indexed(&self) -> bool {
        self.indexes.as_ref().map_or(!self.has_orders, |indexes| indexes.backfill.is_none())
    }

    /// Begins the indexes, unless the shard has them already. Then indexes up to `backfill` older orders.
    pub(super) fn upgrade(&mut self, state: &mut State, backfill: Option<u16>) -> Outcome {
        let upgraded_at = self.ledger.head().time;
        let indexes = self.indexes.get_or_insert_with(|| Indexes::new(upgraded_at, self.has_orders));
        if let Some(count) = backfill {
            indexes.backfill(state, count.into());
        }
        Outcome::Acknowledged
    }

    /// Indexes one order of a restored shard, which then needs no `Backfill` commands. The caller must pass each order
    /// once, oldest first.
    pub fn index_restored(&mut self, state: &mut State, at: Ref, order: &Order) {
        let indexes = self.indexes.get_or_insert_with(|| Indexes::new(LedgerTime::default(), false));
        indexes.write(state, at, None, order);
    }

    pub(super) fn read_index(
        &self,
        view: &mut impl View,
        index: &OrderIndex,
        after: SortKey,
        limit: u16,
    ) -> LedgerAnswer {
        self.page_of_keys(limit, |count| self.keys_after(view, index, after, count))
    }

    pub(super) fn read_index_backwards(
        &self,
        view: &mut impl View,
        index: &OrderIndex,
        before: SortKey,
        limit: u16,
    ) -> LedgerAnswer {
        let forwards = |after, count| self.keys_after(view, index, after, count);
        self.page_of_keys(limit, |count| backwards::list(forwards, before, count))
    }

    fn keys_after(
        &self,
        view: &mut impl View,
        index: &OrderIndex,
        after: SortKey,
        count: usize,
    ) -> Vec<SortKey> {
        let Some(indexes) = &self.indexes else { return Vec::new() };
        match index {
            OrderIndex::All => indexes.by_time.list(view, after, count),
            OrderIndex::Open(awaited) => indexes.open.list(view, *awaited, after, count),
            OrderIndex::Id(id) => by_text::list(view, Field::Id, id.as_str(), after, count),
            OrderIndex::Reference(it) => by_text::list(view, Field::Reference, it, after, count),
        }
    }

    fn page_of_keys(&self, limit: u16, list: impl FnOnce(usize) -> Vec<SortKey>) -> LedgerAnswer {
        let limit = usize::from(limit.clamp(1, KEYS_MAX));
        let mut keys = list(limit + 1);
        let has_more = keys.len() > limit;
        keys.truncate(limit);
        LedgerAnswer::Index { keys, has_more, truncated: !self.is_indexed() }
    }

    pub(super) fn read_voids(&self, view: &impl View, midnights: &[LedgerTime]) -> LedgerAnswer {
        LedgerAnswer::Sales { days: sales::voids_by_day(view, midnights), truncated: !self.is_indexed() }
    }

    pub(super) fn read_sales(&self, view: &impl View, midnights: &[LedgerTime]) -> LedgerAnswer {
        LedgerAnswer::Sales { days: self.sales_by_day(view, midnights), truncated: !self.is_indexed() }
    }

    pub(super) fn read_days(&self, view: &impl View, midnights: &[LedgerTime]) -> LedgerAnswer {
        let (sales, voids) = (self.sales_by_day(view, midnights), sales::voids_by_day(view, midnights));
        let days = DaySums::join(sales, voids, debts::by_day(view, midnights));
        LedgerAnswer::Days { days, truncated: !self.is_indexed() }
    }

    fn sales_by_day(&self, view: &impl View, midnights: &[LedgerTime]) -> Vec<SalesByCurrency> {
        let empty = SalesTree::default();
        self.indexes.as_ref().map_or(&empty, |indexes| &indexes.sales).days(view, midnights)
    }
}

/// Iterates over all records under `prefix` with keys above `after`, reading `page_records` at a time.
///
/// The result is the same on all replicas, so commands may depend on it. That is not true of a single page from
/// [`View::list`], whose end depends on what the replica has in memory.
pub(super) fn scan(
    view: &impl View,
    prefix: &[u8],
    after: &[u8],
    page_records: usize,
) -> impl Iterator<Item = (Bytes, Bytes)> {
    let mut next = Some(Bytes::copy_from_slice(after));
    let pages = std::iter::from_fn(move || {
        let page = view.list(prefix, &next.take()?, page_records);
        next = page.next;
        Some(page.records)
    });
    pages.flatten()
}

/// Encodes keys as a version byte and their plain bytes, which is much faster than postcard's encoding of arrays.
fn pack(keys: &[[u8; 32]]) -> Vec<u8> {
    [&[RECORD_VERSION], keys.as_flattened()].concat()
}

fn unpack(stored: &[u8]) -> &[[u8; 32]] {
    body(stored).as_chunks().0
}

/// The sort key with which a record's key ends.
fn sort_key_in(key: &[u8]) -> SortKey {
    SortKey(*key.last_chunk().expect("the key ends with a sort key"))
}
