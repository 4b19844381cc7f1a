//! The blocking two-phase commit at a payment shard's leader, where it differs from the reserving one.
//!
//! | | reserving | blocking |
//! |---|---|---|
//! | at stock | units are set aside | units are set aside, and their items locked |
//! | at payment | `Charge`, whose outcome is the decision | `Prepare`, a vote that locks the user; then `Commit` |
//! | the decision | is in the payment shard's log | is on the coordinator's disk, forced before anybody hears of it |
//! | a new leader | aborts what is not charged | asks the old one's pod about each vote, for as long as it takes |
//! | confirmations | are sent later, in batches | are sent at once, since other checkouts wait for the locks |
//!
//! Everything up to the decision, and after the charge, is the same code (`checkout`). A cluster with the reserving commit has no
//! [`Blocking`]. The rules of the three logged commands are in `core/shop/src/payment/prepared.rs`.

mod decisions;
mod locks;

pub use decisions::Decision;

use super::{PaymentShard, PaymentWait};
use crate::group::{Replicated, Requester, Waiter};
use crate::io::message::{Message, Record};
use decisions::{Decisions, Doubts};
use kassa_contract::request::OrderId;
use kassa_contract::status;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Member, PodId, TxnId};
use kassa_protocols::time::Time;
use kassa_shop::checkout::coordinator::Coordinator;
use kassa_shop::checkout::step::Then;
use kassa_shop::payment::{self, Command, Prepared, prepared_key};
use locks::{Locking, Locks};
use std::collections::BTreeMap;

/// The state that a payment shard needs only for the blocking commit.
#[derive(Default)]
pub struct Blocking {
    /// This pod together with its disk. A new disk knows none of an earlier disk's decisions.
    me: Member,
    /// The commits that this pod has decided as coordinator, in this ballot or an earlier one.
    decisions: Decisions,
    /// The prepared transactions of earlier leaders, whose outcomes this leader has to ask for.
    doubts: Doubts,
    /// The cart of each transaction in doubt.
    carts: BTreeMap<OrderId, TxnId>,
    locks: Locks,
}

impl Blocking {
    pub fn new(me: Member) -> Self {
        Self { me, ..Self::default() }
    }

    /// Takes over the transactions that earlier leaders prepared, with their locks. Each is in doubt until its coordinator
    /// reports the outcome.
    pub fn lead(&mut self, prepared: &BTreeMap<TxnId, Prepared>, coordinator: &mut Coordinator<Requester>) {
        prepared.iter().for_each(|(txn, vote)| coordinator.inherit(*txn, &vote.shards));
        self.locks.lead(prepared.iter().map(|(txn, vote)| (&vote.user, *txn)));
        self.doubts = Doubts::new(prepared.keys().copied());
        self.carts = prepared.iter().map(|(txn, vote)| (vote.order.clone(), *txn)).collect_tree();
    }

    /// Drops the `Prepare` command of `txn`, if it still waits for its user's lock. Returns whether it did.
    pub fn withdraw_vote(&mut self, txn: TxnId) -> bool {
        self.locks.withdraw(txn)
    }
}

impl PaymentShard {
    /// Submits a command once its user is not locked.
    pub(super) fn submit_when_unlocked(&mut self, command: Command, waiter: Waiter<PaymentWait>) {
        let blocking = self.blocking.as_mut().filter(|_| self.service.is_leading());
        let turn = match blocking {
            Some(blocking) => blocking.locks.admit(command, waiter),
            None => Locking::Full(waiter),
        };
        let abandoned = match turn {
            Locking::Now(command, waiter) => self.service.submit(command, waiter),
            Locking::Waits => None,
            Locking::Full(waiter) => self.service.abandon(waiter),
        };
        abandoned.into_iter().for_each(|pending| self.abandon(pending));
    }

    /// Releases the lock of `txn`, and submits the commands that waited for its user.
    pub(super) fn unlock(&mut self, txn: TxnId) {
        let Some(user) = self.blocking.as_mut().and_then(|it| it.locks.release(txn)) else { return };
        while let Some((command, waiter)) = self.blocking.as_mut().and_then(|it| it.locks.next(&user)) {
            self.service.submit(command, waiter).into_iter().for_each(|pending| self.abandon(pending));
        }
    }

    fn abandon_all(&mut self, waiters: Vec<Waiter<PaymentWait>>) {
        for waiter in waiters {
            self.service.abandon(waiter).into_iter().for_each(|pending| self.abandon(pending));
        }
    }

    /// Forgets the locks and the transactions of earlier leaders, when this pod loses leadership. The pod keeps its own commit
    /// decisions, since the next leader may ask for them.
    pub(super) fn drop_locks(&mut self) {
        let Some(blocking) = &mut self.blocking else { return };
        (blocking.doubts, blocking.carts) = Default::default();
        let waiters = blocking.locks.drain();
        self.abandon_all(waiters);
    }

    /// Whether an earlier leader has prepared a checkout of the cart, and has not told this leader the outcome yet.
    pub(super) fn is_in_doubt(&self, order: &OrderId) -> bool {
        self.blocking.as_ref().is_some_and(|blocking| blocking.carts.contains_key(order))
    }

    /// Decides to commit, after all participants have voted yes. The decision is revealed only once it is on this pod's disk.
    pub(super) fn voted_yes(&mut self, txn: TxnId) {
        let (Some(blocking), group) = (&mut self.blocking, self.service.group_mut()) else { return };
        blocking.decisions.make(txn);
        let shard = group.shard();
        group.out().log(shard, Record::Decided(txn));
        group.out().send_after_sync(blocking.me.pod, Message::Decided(txn));
    }

    /// Carries out a decision to commit, now that the decision is on this pod's disk.
    pub(super) fn handle_decided(&mut self, now: Time, txn: TxnId) {
        self.blocking.iter_mut().for_each(|blocking| blocking.decisions.durable(txn));
        // If this pod has lost leadership, do nothing. The new leader will send `Inquire`.
        if self.coordinator.as_ref().is_some_and(|coordinator| coordinator.in_flight(txn)) {
            self.conclude(now, txn, Decision::Commit);
        }
    }

    /// Submits the decision to the payment shard's log. A commit is also sent to the stock shards at once.
    fn conclude(&mut self, now: Time, txn: TxnId, decision: Decision) {
        if decision == Decision::Abort {
            return self.submit(Command::Abort(txn), PaymentWait::Concluded(txn, decision));
        }
        self.coordinate(now, |c| c.charged(now, txn));
        self.submit(Command::Commit(txn), PaymentWait::Concluded(txn, decision));
    }

    /// Finishes a transaction whose decision the payment shard has applied. This pod can forget the decision, since every later
    /// leader finds it in the log.
    pub(super) fn concluded(
        &mut self,
        now: Time,
        txn: TxnId,
        decision: Decision,
        outcome: &payment::Outcome,
    ) {
        self.blocking.iter_mut().for_each(|blocking| blocking.decisions.forget(txn));
        self.unlock(txn);
        if decision == Decision::Abort {
            self.coordinate(now, |c| c.release(now, txn, Then::Again));
        }
        if let payment::Outcome::Charged(total) = outcome {
            self.cart_charged(now, txn, *total);
        }
        self.blocking.iter_mut().for_each(|blocking| blocking.carts.retain(|_, of| *of != txn));
    }

    /// Answers a later leader that asks for the outcomes of transactions that this pod coordinated. The answer leaves out those
    /// that this pod is still deciding, and those from before its disk was replaced, whose decisions are lost.
    pub(super) fn handle_inquire(&mut self, from: PodId, txns: &[TxnId]) {
        let Some(blocking) = &self.blocking else { return };
        let is_deciding =
            |txn: TxnId| self.coordinator().is_some_and(|c| c.ballot() == txn.ballot && c.in_flight(txn));
        let is_own = |txn: TxnId| txn.ballot.by == blocking.me;
        let known = txns.iter().filter(|txn| !is_deciding(**txn) && is_own(**txn));
        let told: Vec<_> = known
            .filter_map(|&txn| Some((txn, blocking.decisions.answer(txn)? == Decision::Commit)))
            .collect();
        if !told.is_empty() {
            self.service.out().send_or_relay(from, Message::Outcomes { payment: self.no, told });
        }
    }

    /// The answer to `Inquire`: for each transaction, whether it was committed.
    pub(super) fn handle_outcomes(&mut self, now: Time, from: PodId, told: Vec<(TxnId, bool)>) {
        for (txn, committed) in told {
            if self.blocking.as_mut().is_some_and(|blocking| blocking.doubts.told(from, txn)) {
                self.conclude(now, txn, if committed { Decision::Commit } else { Decision::Abort });
            }
        }
    }

    /// Asks earlier leaders for the outcomes of the transactions that they prepared and left open. The pod `back` is asked at
    /// once, since its link has just come up.
    pub fn inquire(&mut self, now: Time, back: Option<PodId>) {
        let Some(blocking) = &mut self.blocking else { return };
        for (pod, txns) in blocking.doubts.ask(now, back) {
            self.service.out().resend(pod, Message::Inquire { payment: self.no, txns });
        }
    }

    /// Gives up commands that have waited too long for a lock, and repeats inquiries.
    pub(super) fn tick_blocking(&mut self, now: Time) {
        let Some(blocking) = &mut self.blocking else { return };
        let expired = blocking.locks.expired(now);
        self.abandon_all(expired);
        self.inquire(now, None);
    }

    /// Forgets this pod's commit decisions for transactions that have ended, once the shard has a newer leader. No leader will
    /// ask for them again.
    pub(super) fn forget_settled_decisions(&mut self) {
        let (Some(blocking), group) = (&mut self.blocking, self.service.group_mut()) else { return };
        // Once a newer leader's first entry is applied, no `Prepare` command of an older ballot can still be applied. `Prepare`
        // leaves a record until its transaction ends. So an older transaction without that record has ended.
        while let Some(txn) = blocking.decisions.first().filter(|txn| txn.ballot < group.replica().lead())
            && group.state_mut().get(&prepared_key(txn)).is_none()
        {
            blocking.decisions.forget(txn);
        }
    }

    /// Whether another pod may still ask this pod how a checkout has ended. In the blocking commit, only the pod that
    /// coordinated a checkout knows its decision.
    pub(super) fn may_be_inquired(&self) -> bool {
        let coordinated = |me| self.service.machine().prepared().keys().any(|txn| txn.ballot.by == me);
        self.blocking.as_ref().is_some_and(|it| it.decisions.len() > 0 || coordinated(it.me))
    }

    /// Restores a decision from the pod's log at a start.
    pub fn recover_decision(&mut self, txn: TxnId) {
        self.blocking.iter_mut().for_each(|blocking| blocking.decisions.recover(txn));
    }

    /// Writes this pod's commit decisions to its log again. A checkpoint does not store them, but lets the old log records be
    /// deleted.
    pub fn retain_decisions(&mut self) {
        let shard = self.service.group().shard();
        for txn in self.blocking.iter().flat_map(|blocking| blocking.decisions.iter()) {
            self.service.out().relog(shard, Record::Decided(txn));
        }
    }

    /// Adds this shard's locks and doubts to `sum`. Returns how many commands wait for locks.
    pub fn count_locks(&self, sum: &mut status::Locks) -> usize {
        let Some(blocking) = &self.blocking else { return 0 };
        sum.decisions += blocking.decisions.len() as u64;
        if self.service.is_leading() {
            sum.users += self.service.machine().prepared().len() as u64;
            sum.in_doubt += blocking.doubts.len() as u64;
            sum.waits_for.extend(blocking.doubts.waited_for().map(|pod| pod.0));
        }
        blocking.locks.waiting()
    }
}
