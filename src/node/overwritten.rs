//! Payment records of orders that a batch has replaced leave the tables.
//!
//! Nobody finds them any more, but no later record takes their place either: an order of the next batch belongs to
//! another user, and so does its payment record. So after each batch every replica looks through them once, a page with
//! every checkpoint, and drops them by itself.

use super::payment::PaymentShard;
use super::replicated::Copying;
use crate::modules::batch::BatchRecord;
use crate::modules::payment;
use kassa_protocols::breaks;
use kassa_protocols::tables::Change;

impl PaymentShard {
    /// The batches of orders that are committed here.
    pub(super) fn order_batches(&self) -> Vec<BatchRecord> {
        self.group.machine.order_batches().to_vec()
    }

    /// Some more records to be dropped in the batch of a checkpoint, which is to be made up after this.
    pub(super) fn drop_overwritten(&mut self) -> Vec<Change> {
        // The pass would begin again at the end of the copy.
        if self.group.takes_parts() {
            return Vec::new();
        }
        let newest = |batches: &[BatchRecord]| batches.iter().map(|batch| batch.incarnation).max();
        let Some((batches, after)) = self.overwritten.pass.take() else {
            // This checkpoint writes the last records of what was replaced: the pass begins with the next.
            let batches = self.order_batches();
            if newest(&batches) > Some(self.overwritten.done) && !breaks::is("overwritten-kept") {
                self.overwritten.pass = Some((batches, None));
            }
            return Vec::new();
        };
        let is_void = |key: &[u8], value: &[u8]| payment::is_overwritten(&batches, key, value);
        let (gone, next) = self.group.state.drop_void(&[payment::ORDERS], after.as_deref(), is_void);
        if next.is_some() {
            self.overwritten.pass = Some((batches, next));
        } else {
            self.overwritten.done = newest(&batches).unwrap_or_default();
        }
        gone
    }
}
