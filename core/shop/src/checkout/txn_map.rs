//! A coordinator's transactions by id. A checkout makes about ten lookups. Nearly all ids differ only in their counters,
//! and the counters are mostly consecutive. So the map can usually compute where a transaction is.

use kassa_protocols::ids::{Ballot, ShardNo, TxnId};
use std::collections::{BTreeMap, VecDeque};

/// An empty map keeps room for this many transactions.
const ROOM_KEPT: usize = 16;

#[derive(Clone, Debug, Hash)]
pub struct TxnMap<T> {
    shard: ShardNo,
    ballot: Ballot,
    /// The transactions that earlier leaders began.
    inherited: BTreeMap<TxnId, T>,
    /// The transactions of `ballot`, sorted by counter.
    own: VecDeque<(u64, T)>,
}

impl<T> TxnMap<T> {
    pub const fn new(shard: ShardNo, ballot: Ballot) -> Self {
        Self { shard, ballot, inherited: BTreeMap::new(), own: VecDeque::new() }
    }

    fn is_own(&self, id: &TxnId) -> bool {
        id.ballot == self.ballot && id.shard == self.shard
    }

    /// The index of counter `n` in `own`, or else the index at which to insert it.
    fn find(&self, n: u64) -> Result<usize, usize> {
        let Some(newer) = self.own.back().and_then(|(newest, _)| newest.checked_sub(n)) else {
            return Err(self.own.len());
        };
        // Count back from the newest transaction, as if the counters had no gaps. That guess is right unless a
        // transaction after `n` has ended and left a gap.
        let guess = (self.own.len() - 1).saturating_sub(usize::try_from(newer).unwrap_or(usize::MAX));
        if self.own[guess].0 == n { Ok(guess) } else { self.own.binary_search_by_key(&n, |(n, _)| *n) }
    }

    pub fn len(&self) -> usize {
        self.inherited.len() + self.own.len()
    }

    pub fn get(&self, id: &TxnId) -> Option<&T> {
        if self.is_own(id) { Some(&self.own[self.find(id.n).ok()?].1) } else { self.inherited.get(id) }
    }

    pub fn get_mut(&mut self, id: &TxnId) -> Option<&mut T> {
        if !self.is_own(id) {
            return self.inherited.get_mut(id);
        }
        let at = self.find(id.n).ok()?;
        Some(&mut self.own[at].1)
    }

    pub fn insert(&mut self, id: TxnId, txn: T) {
        if !self.is_own(&id) {
            self.inherited.insert(id, txn);
            return;
        }
        match self.find(id.n) {
            Ok(at) => self.own[at].1 = txn,
            Err(at) => self.own.insert(at, (id.n, txn)),
        }
    }

    pub fn remove(&mut self, id: &TxnId) -> Option<T> {
        if !self.is_own(id) {
            return self.inherited.remove(id);
        }
        let at = self.find(id.n).ok()?;
        let (_, txn) = self.own.remove(at)?;
        if self.own.is_empty() {
            self.own.shrink_to(ROOM_KEPT);
        }
        Some(txn)
    }

    /// All transactions, sorted by id.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (TxnId, &mut T)> {
        let shard = self.shard;
        let ballot = self.ballot;
        let own = self.own.iter_mut().map(move |(n, txn)| (TxnId { shard, ballot, n: *n }, txn));
        self.inherited.iter_mut().map(|(&id, txn)| (id, txn)).chain(own)
    }

    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.inherited.values().chain(self.own.iter().map(|(_, txn)| txn))
    }

    pub fn into_values(self) -> impl Iterator<Item = T> {
        self.inherited.into_values().chain(self.own.into_iter().map(|(_, txn)| txn))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn the_map_behaves_like_a_tree(steps: Vec<(u64, Option<u8>)>) {
            let id = |n| TxnId { shard: ShardNo(0), ballot: Ballot::ZERO, n };
            let (mut map, mut tree) = (TxnMap::new(ShardNo(0), Ballot::ZERO), BTreeMap::new());
            for (n, value) in steps {
                let txn = id(n % 8);
                if let Some(value) = value {
                    map.insert(txn, value);
                    tree.insert(txn, value);
                } else {
                    assert_eq!(map.remove(&txn), tree.remove(&txn));
                }
                assert!((0..9).all(|n| map.get(&id(n)) == tree.get(&id(n))));
                assert!(map.values().eq(tree.values()));
            }
        }
    }
}
