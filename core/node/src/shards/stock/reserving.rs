//! The first phase of a checkout at a stock shard's leader: reserves the units, queues the checkout, or refuses it.
//!
//! A refusal changes nothing, so it needs no log entry. Like a read, it only waits until a majority confirms that this pod still
//! leads (a read-index round).

use super::under_way::Work;
use super::{Answers, StockShard, StockWait, no_watermark};
use crate::group::Waiter;
use crate::io::message::{ReserveRequest, StockAnswer};
use kassa_contract::request::{ItemId, Refusal};
use kassa_protocols::ids::{PodId, TxnId};
use kassa_protocols::tables::State;
use kassa_shop::checkout::Vote;
use kassa_shop::checkout::participant::{Cover, Waiting};
use kassa_shop::stock::{Command, Outcome, Stock};
use std::collections::BTreeMap;

/// A reservation that is submitted to the log.
pub struct Reserving {
    /// The coordinator's pod.
    pub from: PodId,
    pub txn: TxnId,
    /// A copy of the request, to be queued if other checkouts turn out to have reserved the units. `None` if the checkout does
    /// not want to wait.
    to_queue: Option<Box<ReserveRequest>>,
}

impl StockShard {
    pub fn handle_reserve(&mut self, from: PodId, request: ReserveRequest, answers: &mut Answers) {
        let txn = request.txn;
        if !self.service.is_leading() {
            return self.redirect(from, txn.shard);
        }
        self.participant.raise(request.watermark);
        if self.under_way.has(Work::Reserve(from, txn)) {
            return;
        }
        if self.refusal(&request).is_some() {
            return self.refuse_after_read_index(from, request);
        }
        // Do not overtake checkouts that already wait for one of these items.
        if !self.participant.is_wanted(&request.lines) || self.service.machine().is_held(txn) {
            self.reserve(from, request);
        } else if !self.enqueue(from, request) {
            self.vote(from, txn, Vote::Busy, answers);
        }
    }

    fn refusal(&mut self, request: &ReserveRequest) -> Option<Refusal> {
        self.service
            .look(|stock, view| stock.refusal(view, request.txn, &request.lines, request.purpose.as_ref()))
    }

    fn refuse_after_read_index(&mut self, from: PodId, request: ReserveRequest) {
        let pending = StockWait::Refuse(from, Box::new(request));
        self.under_way.begin(&pending);
        self.service.read(None, Waiter::Module(pending));
    }

    /// Refuses a request for units, now that a majority has confirmed that this pod still leads.
    ///
    /// The item may have been restocked during the wait for that majority. The shard then answers `Busy`, which makes the
    /// coordinator begin a new attempt.
    ///
    /// The shard must not simply reserve the new units. Another shard may have refused the same checkout meanwhile, and the
    /// coordinator may already have had this shard release it. No second release would come, so the units would be off sale until
    /// a later clean-up.
    pub(super) fn refuse(&mut self, from: PodId, request: &ReserveRequest, answers: &mut Answers) {
        let vote = self.refusal(request).map_or(Vote::Busy, Vote::Refused);
        self.vote(from, request.txn, vote, answers);
    }

    /// Queues a checkout until its units are free. `false` if it does not want to wait, or the queue is full.
    fn enqueue(&mut self, from: PodId, request: ReserveRequest) -> bool {
        request.wait && self.participant.enqueue(request.txn, request.lines, request.purpose, from)
    }

    fn reserve(&mut self, from: PodId, request: ReserveRequest) {
        let to_queue = request.wait.then(|| Box::new(request.clone()));
        let ReserveRequest { txn, lines, watermark, purpose, .. } = request;
        let command = match purpose {
            _ if self.exclusive => Command::Lock { txn, lines, watermark },
            Some(purpose) => Command::ReserveFor { txn, lines, watermark, purpose },
            None => Command::Reserve { txn, lines, watermark },
        };
        self.submit(command, StockWait::Reserve(Reserving { from, txn, to_queue }));
    }

    pub(super) fn reserve_applied(&mut self, reserving: Reserving, outcome: Outcome, answers: &mut Answers) {
        let Reserving { from, txn, to_queue } = reserving;
        let vote = match outcome {
            Outcome::Granted(granted) => Vote::Granted(granted),
            Outcome::Priced(prices) => Vote::Priced(prices),
            Outcome::Quoted(quotes) => Vote::Quoted(quotes),
            Outcome::Refused(refusal) => Vote::Refused(refusal),
            Outcome::Fenced => Vote::Fenced,
            Outcome::Busy => {
                self.participant.still_busy(txn);
                let is_released = self.under_way.has(Work::Resolve(from, txn));
                if !is_released && to_queue.is_some_and(|request| self.enqueue(from, *request)) {
                    return;
                }
                Vote::Busy
            }
            Outcome::Done(_) | Outcome::Delivered(_) | Outcome::Acknowledged | Outcome::Cold(_) => {
                unreachable!("a reserve is granted or not")
            }
        };
        self.vote(from, txn, vote, answers);
    }

    /// Answers a request for units, and removes it from the queue of waiting checkouts.
    ///
    /// The coordinator normally sends no release for a request that was turned down. If such a request stayed queued, it could
    /// later reserve units for a checkout that has ended.
    fn vote(&mut self, to: PodId, txn: TxnId, vote: Vote, answers: &mut Answers) {
        self.participant.remove(txn);
        answers.push(to, self.no, StockAnswer::Vote { txn, vote });
    }

    /// Serves the queued checkouts whose turn has come. Called once a round, after the commands that may free units.
    pub fn serve_queue(&mut self) {
        if self.participant.waiting() == 0 || !self.service.is_leading() {
            return;
        }
        let mut taken: BTreeMap<ItemId, u64> = BTreeMap::new();
        let turns = self.service.look(|stock, view| {
            self.participant.turns(|item, units| {
                let cover = cover(stock, view, item, units, self.exclusive);
                // The reservations of this round are not applied yet. So add up the units that they ask for, and let a checkout
                // keep waiting if the earlier ones leave too few.
                let total = taken.entry(item.clone()).or_default();
                *total = total.saturating_add(units);
                let is_short =
                    *total > units && stock.item(view, item).is_none_or(|item| item.available < *total);
                if cover == Cover::Now && is_short { Cover::Later } else { cover }
            })
        });
        for waiting in turns {
            let Waiting { answer_to: from, txn, lines, purpose, .. } = waiting;
            let request = ReserveRequest { txn, lines, wait: true, watermark: no_watermark(txn), purpose };
            if self.refusal(&request).is_some() {
                self.refuse_after_read_index(from, request);
            } else {
                self.reserve(from, request);
            }
        }
    }
}

fn cover(stock: &Stock, view: &mut State, item: &ItemId, units: u64, exclusive: bool) -> Cover {
    match stock.item(view, item) {
        Some(item) if item.covers(units, exclusive) => Cover::Now,
        Some(item) if item.available + item.reserved >= units => Cover::Later,
        Some(_) | None => Cover::Never,
    }
}
