//! The receipts that a new replica has fetched with its orders.
//!
//! The copy of the payments comes next, and each of them has a receipt for its order. Nearly all orders have theirs by then.
//! Looking them up to find that out took about a fifth of the processor time of a move.

use super::{Operation, OrderSet, receipt_id};
use kassa_protocols::eventual::{entity_seed, item_digest};
use kassa_protocols::ids::{Incarnation, TxnId};
use std::collections::BTreeSet;

/// So many take 2 MiB. The orders of any further receipts are looked up.
const RECEIPTS_MAX: usize = 100_000;

/// Their digests.
#[derive(Debug, Default)]
pub struct FetchedReceipts(BTreeSet<u64>);

impl FetchedReceipts {
    /// This record of an order has been merged.
    pub fn note(&mut self, order: &[u8], record: &[u8]) {
        if self.0.len() < RECEIPTS_MAX {
            let set = OrderSet::from_record(record);
            self.0.extend(set.receipt().map(|receipt| digest(order, set.incarnation, receipt.txn)));
        }
    }

    /// Whether the operation is one of these receipts, so that merging it would change nothing.
    #[must_use]
    pub fn has(&self, order: &[u8], life: Incarnation, operation: &Operation) -> bool {
        matches!(operation, Operation::Receipt(receipt) if self.0.contains(&digest(order, life, receipt.txn)))
    }
}

fn digest(order: &[u8], life: Incarnation, txn: TxnId) -> u64 {
    item_digest(entity_seed(order, life.0), receipt_id(txn), &[])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::modules::receipt::Receipt;
    use kassa_contract::money::Money;
    use kassa_protocols::ids::{Ballot, ShardNo};

    #[test]
    fn only_the_same_receipt_of_the_same_life_of_an_order_is_known() {
        let txn = |n| TxnId { shard: ShardNo(0), ballot: Ballot::ZERO, n };
        let receipt = |n| {
            let (lines, covered) = (Vec::new(), Vec::new());
            Operation::Receipt(Receipt { txn: txn(n), generation: None, lines, total: Money::ZERO, covered })
        };
        let mut set = OrderSet::new(Incarnation(1));
        set.merge(receipt_id(txn(7)), receipt(7));
        let mut fetched = FetchedReceipts::default();
        fetched.note(b"a", &set.to_record(0));

        assert!(fetched.has(b"a", Incarnation(1), &receipt(7)));
        assert!(!fetched.has(b"b", Incarnation(1), &receipt(7)));
        assert!(!fetched.has(b"a", Incarnation(2), &receipt(7)));
        assert!(!fetched.has(b"a", Incarnation(1), &receipt(8)));
        assert!(!fetched.has(b"a", Incarnation(1), &Operation::Refunded { txn: txn(7) }));
    }
}
