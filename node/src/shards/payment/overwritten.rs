//! Payment records of orders that a batch has replaced leave the tables.
//!
//! Nobody finds them any more, but no later record takes their place either: an order of the next batch belongs to
//! another user, and so does its payment record. So after each batch every replica looks through them once, a page with
//! every checkpoint, and drops them by itself.

use super::PaymentShard;
use crate::group::{Replicated, Snapshots};
use bytes::Bytes;
use kassa_protocols::breaks;
use kassa_protocols::ids::Incarnation;
use kassa_protocols::tables::Change;
use kassa_shop::batch::BatchRecord;
use kassa_shop::payment;

/// How far the pass through the records has come.
#[derive(Debug, Default)]
pub struct Overwritten {
    /// The newest batch that a whole pass knew.
    done: Incarnation,
    /// A pass under way: the batches that it knows, and its last key.
    pass: Option<(Vec<BatchRecord>, Option<Bytes>)>,
}

impl PaymentShard {
    /// A snapshot may bring back records that were dropped here.
    pub fn restart_overwritten(&mut self) {
        self.overwritten = Overwritten::default();
    }

    /// Some more records to be dropped in the batch of a checkpoint, which is to be made up after this.
    pub fn drop_overwritten(&mut self) -> Vec<Change> {
        // The pass would begin again at the end of the snapshot.
        if self.service.group().takes_chunks() {
            return Vec::new();
        }
        let newest = |batches: &[BatchRecord]| batches.iter().map(|batch| batch.incarnation).max();
        let Some((batches, after)) = self.overwritten.pass.take() else {
            // This checkpoint writes the last records of what was replaced: the pass begins with the next.
            let batches = self.service.machine().order_batches().to_vec();
            if newest(&batches) > Some(self.overwritten.done) && !breaks::is("overwritten-kept") {
                self.overwritten.pass = Some((batches, None));
            }
            return Vec::new();
        };
        let is_void = |key: &[u8], value: &[u8]| payment::is_overwritten(&batches, key, value);
        let (gone, next) =
            self.service.group_mut().state_mut().drop_void(&[payment::CARTS], after.as_deref(), is_void);
        if next.is_some() {
            self.overwritten.pass = Some((batches, next));
        } else {
            self.overwritten.done = newest(&batches).unwrap_or_default();
        }
        gone
    }
}
