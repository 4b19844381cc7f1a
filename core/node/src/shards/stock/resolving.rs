//! The second phase of a checkout at a stock shard's leader: a reservation is confirmed as sold, or released.
//!
//! Payment also sends *watermarks*. A watermark is a transaction id below which all transactions are over, so that stock can
//! clean up their reservations.
//!
//! A failed checkout is answered only after its units are released, so a release is logged at once. Confirmations and watermarks
//! can usually be logged later without delaying a client. So from cluster level 3 on, the leader gathers them from all payment
//! shards, and logs them as one command in its next entry.

use super::under_way::{Resolution, Work};
use super::{Answers, StockShard, StockWait, no_watermark};
use crate::group::Waiter;
use crate::io::message::{Fate, StockAnswer};
use kassa_contract::level::Level;
use kassa_protocols::ids::TxnId;
use kassa_protocols::time::Time;
use kassa_shop::stock::{Command, Txns};

/// Gathered confirmations are submitted at once when they are this many, which bounds the size of their command.
const GATHERED_TXNS_MAX: usize = 1_024;

/// The confirmations and watermarks that wait for the shard's next log entry.
pub struct Gathered {
    pub resolutions: Vec<Resolution>,
    txns: usize,
    /// The time at which the confirmations get a log entry of their own, if the shard has logged nothing else by then.
    pub until: Time,
}

impl StockShard {
    /// Handles a coordinator's message that confirms some reservations and releases others.
    ///
    /// The message also has a watermark, the id below which all transactions are over. If both lists are empty, only that is
    /// logged.
    pub fn handle_resolve(&mut self, now: Time, level: Level, mut confirm: Resolution, mut release: Txns) {
        let Resolution { from, watermark, .. } = confirm;
        if !self.service.is_leading() {
            return self.redirect(from, watermark.shard);
        }
        self.participant.raise(watermark);
        for txn in &release {
            self.participant.remove(*txn);
        }
        let is_new_watermark = confirm.txns.is_empty()
            && release.is_empty()
            && !self.under_way.has(Work::Watermark(from, watermark));
        for txns in [&mut confirm.txns, &mut release] {
            txns.retain(|txn| !self.under_way.has(Work::Resolve(from, *txn)));
        }
        if is_new_watermark || !confirm.txns.is_empty() {
            self.confirm(now, level, confirm);
        }
        if !release.is_empty() {
            let command = Command::Release { txns: release.clone(), watermark };
            self.submit(command, StockWait::Resolve(Resolution { from, txns: release, watermark }));
        }
    }

    fn confirm(&mut self, now: Time, level: Level, resolution: Resolution) {
        // The blocking commit must not delay a confirmation, since the items stay locked until then.
        if level >= Level::CHECKOUT_BATCHES && !self.exclusive {
            self.gather(now, resolution);
        } else if resolution.txns.is_empty() {
            self.submit(Command::Watermark(resolution.watermark), StockWait::Resolve(resolution));
        } else {
            let command = Command::Confirm { txns: resolution.txns.clone(), watermark: resolution.watermark };
            self.submit(command, StockWait::Resolve(resolution));
        }
    }

    fn gather(&mut self, now: Time, resolution: Resolution) {
        self.under_way.begin_resolution(&resolution);
        let gathered = self.gathered.get_or_insert_with(|| Gathered {
            resolutions: Vec::with_capacity(self.shards.into()),
            txns: 0,
            until: now.next_beat(self.confirm_after),
        });
        gathered.txns += resolution.txns.len();
        gathered.resolutions.push(resolution);
        if gathered.txns >= GATHERED_TXNS_MAX {
            self.submit_gathered();
        }
    }

    /// Submits the gathered confirmations if this round logs an entry anyway, if a checkout or a stocktaking request waits for
    /// reservations to end, or if their time is up. Called once a round, after all other commands are submitted.
    pub fn serve_confirmations(&mut self, now: Time) {
        let Some(gathered) = &self.gathered else { return };
        let is_awaited = self.participant.waiting() > 0 || !self.counts.is_empty();
        if self.service.group().has_queued() || is_awaited || gathered.until <= now {
            self.submit_gathered();
        }
    }

    fn submit_gathered(&mut self) {
        let Some(gathered) = self.gathered.take_if(|_| self.service.is_leading()) else { return };
        let mut txns = Vec::with_capacity(gathered.txns);
        gathered.resolutions.iter().for_each(|resolution| txns.extend_from_slice(&resolution.txns));
        let watermarks = gathered.resolutions.iter().map(|resolution| resolution.watermark).collect();
        let pending = StockWait::ConfirmAll(gathered.resolutions);
        self.service.submit(Command::ConfirmAll { txns, watermarks }, Waiter::Module(pending));
    }

    pub(super) fn acknowledge(&self, resolution: Resolution, answers: &mut Answers) {
        let Resolution { from, txns, watermark } = resolution;
        answers.push(from, self.no, StockAnswer::Resolved { txns, watermark });
    }

    /// Confirms or releases the reservations that this shard has asked payment about. If this pod no longer leads, the next
    /// leader asks again.
    pub fn handle_fates(&mut self, fates: Vec<(TxnId, Fate)>) {
        for (txn, fate) in fates {
            let (txns, watermark) = ([txn].into(), no_watermark(txn));
            match fate {
                Fate::Charged | Fate::Aborted if self.under_way.has(Work::Fate(txn)) => {}
                Fate::Charged => self.submit(Command::Confirm { txns, watermark }, StockWait::Fate(txn)),
                Fate::Aborted => {
                    self.participant.remove(txn);
                    self.submit(Command::Release { txns, watermark }, StockWait::Fate(txn));
                }
                Fate::InFlight => {}
            }
        }
    }
}
