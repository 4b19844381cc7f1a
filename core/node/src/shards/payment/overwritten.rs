//! Deletes the payment records of carts that a newer batch of test data has replaced.
//!
//! No request reads these records any more. They are not overwritten either, since the new batch's cart belongs to another user
//! and so has another key. So after each batch, every replica scans its records once, one page per checkpoint, and deletes the
//! old ones.

use super::PaymentShard;
use crate::group::Replicated;
use bytes::Bytes;
use kassa_protocols::ids::Incarnation;
use kassa_protocols::tables::Change;
use kassa_shop::batch::BatchRecord;
use kassa_shop::payment;

/// The progress of the scan that deletes the payment records of replaced test carts.
#[derive(Debug, Default)]
pub struct Overwritten {
    /// The newest batch of test data for which a scan has finished.
    done: Incarnation,
    /// The scan in progress: the batches that existed when it began, and the last key that it has read.
    pass: Option<(Vec<BatchRecord>, Option<Bytes>)>,
}

impl PaymentShard {
    /// Restarts the scan for the payment records of replaced test carts, since a snapshot may bring back records that were
    /// deleted here.
    pub fn restart_overwritten(&mut self) {
        self.overwritten = Overwritten::default();
    }

    /// Scans one more page for the payment records of carts that newer test data has replaced. Returns their deletions, for the
    /// checkpoint that the caller is about to build.
    pub fn drop_overwritten(&mut self) -> Vec<Change> {
        let newest = |batches: &[BatchRecord]| batches.iter().map(|batch| batch.incarnation).max();
        let Some((batches, after)) = self.overwritten.pass.take() else {
            // The current checkpoint may still write records of replaced carts to the tables. So only prepare the scan now, and
            // read its first page at the next checkpoint.
            let batches = self.service.machine().order_batches().to_vec();
            let has_new_batch = newest(&batches) > Some(self.overwritten.done);
            if has_new_batch {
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
