//! A coordinator's transactions by id. A checkout makes about ten lookups. Nearly all ids differ only in their counters,
//! so the map compares counters instead of whole ids.

use kassa_protocols::ids::{Ballot, ShardNo, TxnId};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Hash)]
pub struct TxnMap<T> {
    shard: ShardNo,
    ballot: Ballot,
    /// The transactions that earlier leaders began.
    inherited: BTreeMap<TxnId, T>,
    /// The transactions of `ballot`, by counter.
    own: BTreeMap<u64, T>,
}

impl<T> TxnMap<T> {
    pub const fn new(shard: ShardNo, ballot: Ballot) -> Self {
        Self { shard, ballot, inherited: BTreeMap::new(), own: BTreeMap::new() }
    }

    fn is_own(&self, id: &TxnId) -> bool {
        id.ballot == self.ballot && id.shard == self.shard
    }

    pub fn len(&self) -> usize {
        self.inherited.len() + self.own.len()
    }

    pub fn get(&self, id: &TxnId) -> Option<&T> {
        if self.is_own(id) { self.own.get(&id.n) } else { self.inherited.get(id) }
    }

    pub fn get_mut(&mut self, id: &TxnId) -> Option<&mut T> {
        if self.is_own(id) { self.own.get_mut(&id.n) } else { self.inherited.get_mut(id) }
    }

    pub fn insert(&mut self, id: TxnId, txn: T) -> Option<T> {
        if self.is_own(&id) { self.own.insert(id.n, txn) } else { self.inherited.insert(id, txn) }
    }

    pub fn remove(&mut self, id: &TxnId) -> Option<T> {
        if self.is_own(id) { self.own.remove(&id.n) } else { self.inherited.remove(id) }
    }

    /// All transactions, sorted by id.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (TxnId, &mut T)> {
        let (shard, ballot) = (self.shard, self.ballot);
        let own = self.own.iter_mut().map(move |(&n, txn)| (TxnId { shard, ballot, n }, txn));
        self.inherited.iter_mut().map(|(&id, txn)| (id, txn)).chain(own)
    }

    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.inherited.values().chain(self.own.values())
    }

    pub fn into_values(self) -> impl Iterator<Item = T> {
        self.inherited.into_values().chain(self.own.into_values())
    }
}
