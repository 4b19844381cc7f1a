//! Deletes the payment records of carts that a newer batch of test data has replaced.
//!
//! No request reads these records any more. They are not overwritten either, since the new batch's cart belongs to another user
//! and so has another key. So after each batch, every replica scans its records once, one page per checkpoint, and deletes the
//! old ones.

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
    /// The newest batch for which a pass has finished.
    done: Incarnation,
    /// The scan in progress: the batches that existed when it began, and the last key that it has read.
    pass: Option<(Vec<BatchRecord>, Option<Bytes>)>,
}

impl PaymentShard {
    /// Restarts the pass, since a snapshot may bring back records that were deleted here.
    pub fn restart_overwritten(&mut self) {
        self.overwritten = Overwritten::default();
    }

    /// Scans the next page, and returns the deletions for the checkpoint that the caller is about to build.
    pub fn drop_overwritten(&mut self) -> Vec<Change> {
        // Do not scan while a snapshot may be arriving, since installing the snapshot restarts the scan.
        if self.service.group().takes_chunks() {
            return Vec::new();
        }
        let newest = |batches: &[BatchRecord]| batches.iter().map(|batch| batch.incarnation).max();
        let Some((batches, after)) = self.overwritten.pass.take() else {
            // This checkpoint may still write replaced records, so the pass begins with the next checkpoint.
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
