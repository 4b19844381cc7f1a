//! The transactional outbox of a payment shard. It carries decisions about existing orders to stock, exactly once.
//!
//! The command that decides a capture, a shipment or another move of units also queues a *delivery* for each stock shard
//! concerned. The leader sends each queue, oldest delivery first.
//!
//! For each payment shard, stock keeps a *mark*: the number of the last delivery that it has applied. Stock skips
//! deliveries up to the mark, and raises the mark in the command that applies the others. Once stock has acknowledged,
//! payment logs `Delivered`, which shortens the queue.

use super::ledger::Move;
use super::machine::{Records, from_pages, to_pages};
use kassa_contract::items::{StockAccount, stock_shard};
use kassa_contract::ledger::DeliveryNo;
use kassa_contract::orders::OrderName;
use kassa_protocols::ids::{ShardNo, TxnId};
use kassa_protocols::tables::State;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// The table in which a payment shard saves its queues, and a stock shard the numbers of its last applied deliveries.
pub const TABLE: u8 = b'd';
/// A queue of this size is full. The limit bounds the backlog for a stock shard that is down.
const QUEUE_BYTES: usize = 64 << 10;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Delivery {
    /// The deliveries of one decision share their number. They travel in one message, and stock applies them in one command.
    pub number: DeliveryNo,
    /// The transaction that reserved the order's units, if stock may not have confirmed it yet. Stock confirms the
    /// transaction before it applies the delivery.
    pub confirm: Option<TxnId>,
    pub cause: Move,
    pub lines: Vec<(StockAccount, u64)>,
}

impl Delivery {
    /// An estimate of the encoded size. All replicas must agree on when a queue is full, so the formula must never
    /// change.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let OrderName { customer, id } = &self.cause.order;
        32 + customer.0.len()
            + id.0.len()
            + self.lines.iter().map(|(item, _)| 4 + item.0.len()).sum::<usize>()
    }
}

/// Units of items, by the stock shard that has the items.
pub type ByShard = BTreeMap<ShardNo, Vec<(StockAccount, u64)>>;

#[must_use]
pub fn by_shard(units: BTreeMap<StockAccount, u64>, shards: u16) -> ByShard {
    let mut lines = ByShard::new();
    for (item, units) in units {
        lines.entry(stock_shard(&item.0, shards)).or_default().push((item, units));
    }
    lines
}

#[derive(Debug, Default)]
struct Queue {
    deliveries: VecDeque<Delivery>,
    bytes: usize,
}

/// The outbox: a queue of unacknowledged deliveries for each stock shard. The queues are kept in memory and saved at
/// checkpoints.
#[derive(Debug, Default)]
pub struct Queues(BTreeMap<ShardNo, Queue>);

impl Queues {
    #[must_use]
    pub fn load(state: &State) -> Self {
        let mut queues = Self::default();
        from_pages(TABLE, state).into_iter().for_each(|(shard, delivery)| queues.push(shard, delivery));
        queues
    }

    #[must_use]
    pub fn records(&self) -> Records {
        to_pages(TABLE, self.iter())
    }

    fn iter(&self) -> impl Iterator<Item = (ShardNo, &Delivery)> {
        self.0.iter().flat_map(|(shard, queue)| queue.deliveries.iter().map(|delivery| (*shard, delivery)))
    }

    /// Each queue that is not empty, oldest delivery first.
    pub fn each(&self) -> impl Iterator<Item = (ShardNo, &VecDeque<Delivery>)> {
        self.0.iter().map(|(shard, queue)| (*shard, &queue.deliveries))
    }

    #[must_use]
    pub fn count(&self) -> usize {
        self.0.values().map(|queue| queue.deliveries.len()).sum()
    }

    /// The size of all queues together.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.0.values().map(|queue| queue.bytes).sum()
    }

    #[must_use]
    pub fn is_full(&self, shard: ShardNo) -> bool {
        self.0.get(&shard).is_some_and(|queue| queue.bytes >= QUEUE_BYTES)
    }

    pub fn push(&mut self, shard: ShardNo, delivery: Delivery) {
        let queue = self.0.entry(shard).or_default();
        queue.bytes += delivery.bytes();
        queue.deliveries.push_back(delivery);
    }

    /// Drops the deliveries that the stock shard has applied.
    pub fn shorten(&mut self, shard: ShardNo, mark: DeliveryNo) {
        let Some(queue) = self.0.get_mut(&shard) else { return };
        while let Some(delivery) = queue.deliveries.pop_front_if(|delivery| delivery.number <= mark) {
            queue.bytes -= delivery.bytes();
        }
        if queue.deliveries.is_empty() {
            debug_assert_eq!(queue.bytes, 0, "a queue's size counts only its deliveries");
            self.0.remove(&shard);
        }
    }

    /// The newest delivery of an order in each queue that has one.
    #[must_use]
    pub fn of_order(&self, order: &OrderName) -> Vec<(ShardNo, DeliveryNo)> {
        let newest =
            |queue: &VecDeque<Delivery>| Some(queue.iter().rfind(|it| it.cause.order == *order)?.number);
        self.each().filter_map(|(shard, queue)| Some((shard, newest(queue)?))).collect()
    }

    /// The lowest and the highest delivery number in all queues.
    #[must_use]
    pub fn numbers(&self) -> Option<(DeliveryNo, DeliveryNo)> {
        let lowest = self.each().filter_map(|(_, queue)| queue.front()).map(|it| it.number).min();
        lowest.zip(self.each().filter_map(|(_, queue)| queue.back()).map(|it| it.number).max())
    }
}
