//! The reservations of a stock shard, and the watermarks that end them. A watermark is a transaction id by which a
//! payment shard says that all its older transactions have ended.

use super::{Purpose, Reserved};
use crate::machine::{Records, from_pages, to_pages};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{ShardNo, TxnId};
use kassa_protocols::tables::State;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::fmt;

pub const RESERVATIONS: u8 = b'r';
pub const WATERMARKS: u8 = b'w';
/// The table that says which cart or order each reservation is for. The table is separate, because the stored format of
/// a reservation was released without such a field and must not change.
pub const PURPOSES: u8 = b'c';

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    /// Whether payment has confirmed the reservation. A confirmed reservation is still remembered, so that a late
    /// duplicate of its `Reserve` takes no units. It is dropped once payment's watermark declares the transaction
    /// ended.
    pub sold: bool,
    pub lines: Reserved,
    /// The cart or order that the `Reserve` named, if any. Cleared when the reservation is confirmed.
    #[serde(skip)]
    pub purpose: Option<Purpose>,
}

#[derive(Default)]
pub struct Reservations {
    /// A queue for each payment shard, indexed by shard number.
    queues: Vec<Queue>,
    /// The number of reservations in all queues. The node asks for it in every round.
    len: usize,
}

#[derive(Default)]
struct Queue {
    watermark: Option<TxnId>,
    /// Sorted by transaction id. Nearly all reservations are added at the back and removed at the front.
    open: VecDeque<(TxnId, Reservation)>,
}

impl Queue {
    fn find(&self, txn: TxnId) -> Result<usize, usize> {
        if self.open.back().is_none_or(|(last, _)| *last < txn) {
            return Err(self.open.len());
        }
        self.open.binary_search_by_key(&txn, |(id, _)| *id)
    }

    /// Frees the buffer of an empty queue. There are many queues: one for each pair of a payment shard and a stock
    /// shard.
    fn shrink(&mut self) {
        if self.open.is_empty() {
            self.open = VecDeque::new();
        }
    }
}

impl Reservations {
    pub fn read(view: &State) -> Self {
        let mut all = Self::default();
        for (txn, reservation) in from_pages(RESERVATIONS, view) {
            all.insert(txn, reservation);
        }
        for (txn, purpose) in from_pages(PURPOSES, view) {
            all.get_mut(txn).expect("a purpose is saved with its reservation").purpose = Some(purpose);
        }
        for watermark in from_pages::<TxnId>(WATERMARKS, view) {
            all.queue_or_new(watermark.shard).watermark = Some(watermark);
        }
        all
    }

    /// Encodes the reservations and the watermarks as records for a checkpoint. [`Self::read`] loads them again.
    pub fn records(&self) -> Records {
        debug_assert_eq!(self.len, self.iter().count(), "`len` counts the reservations of all queues");
        let purposes =
            to_pages(PURPOSES, self.iter().filter_map(|(txn, it)| Some((txn, it.purpose.as_ref()?))));
        [to_pages(RESERVATIONS, self.iter()), to_pages(WATERMARKS, self.watermarks()), purposes]
            .into_iter()
            .flatten()
            .collect_tree()
    }

    fn queue(&self, shard: ShardNo) -> Option<&Queue> {
        self.queues.get(usize::from(shard.0))
    }

    fn queue_mut(&mut self, shard: ShardNo) -> Option<&mut Queue> {
        self.queues.get_mut(usize::from(shard.0))
    }

    fn queue_or_new(&mut self, shard: ShardNo) -> &mut Queue {
        let at = usize::from(shard.0);
        if self.queues.len() <= at {
            self.queues.resize_with(at + 1, Queue::default);
        }
        &mut self.queues[at]
    }

    fn watermarks(&self) -> impl Iterator<Item = TxnId> {
        self.queues.iter().filter_map(|queue| queue.watermark)
    }

    /// All reservations, sorted by transaction id.
    pub fn iter(&self) -> impl Iterator<Item = &(TxnId, Reservation)> {
        self.queues.iter().flat_map(|queue| &queue.open)
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn get(&self, txn: TxnId) -> Option<&Reservation> {
        let queue = self.queue(txn.shard)?;
        Some(&queue.open[queue.find(txn).ok()?].1)
    }

    pub fn get_mut(&mut self, txn: TxnId) -> Option<&mut Reservation> {
        let queue = self.queue_mut(txn.shard)?;
        let at = queue.find(txn).ok()?;
        Some(&mut queue.open[at].1)
    }

    pub fn insert(&mut self, txn: TxnId, reservation: Reservation) {
        let queue = self.queue_or_new(txn.shard);
        let at = queue.find(txn).expect_err("a transaction reserves once");
        queue.open.insert(at, (txn, reservation));
        self.len += 1;
    }

    pub fn remove(&mut self, txn: TxnId) -> Option<Reservation> {
        let queue = self.queue_mut(txn.shard)?;
        let (_, reservation) = queue.open.remove(queue.find(txn).ok()?)?;
        queue.shrink();
        self.len -= 1;
        Some(reservation)
    }

    /// Whether the transaction may no longer reserve units, because its payment shard has declared it ended by sending
    /// a higher transaction id as its watermark.
    pub fn is_fenced(&self, txn: TxnId) -> bool {
        self.queue(txn.shard).is_some_and(|queue| Some(txn) < queue.watermark)
    }

    /// The reservations of the watermark's payment shard whose transaction ids are below `watermark`.
    pub fn below(&self, watermark: TxnId) -> impl Iterator<Item = &Reservation> {
        let open = self.queue(watermark.shard).into_iter().flat_map(|queue| &queue.open);
        open.take_while(move |(txn, _)| *txn < watermark).map(|(_, reservation)| reservation)
    }

    /// Removes the oldest reservation below `watermark`. The stored watermark is raised only if there is such a
    /// reservation.
    pub fn pop_below(&mut self, watermark: TxnId) -> Option<Reservation> {
        let queue = self.queue_mut(watermark.shard)?;
        let (_, reservation) = queue.open.pop_front_if(|(txn, _)| *txn < watermark)?;
        queue.watermark = queue.watermark.max(Some(watermark));
        queue.shrink();
        self.len -= 1;
        Some(reservation)
    }
}

/// Leaves out empty queues, so that the same reservations and watermarks always print the same text.
impl fmt::Debug for Reservations {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).entries(self.watermarks()).finish()
    }
}
