//! A stock shard on this pod. This file takes calls and deliveries, passes outcomes on, and asks payment about reservations that
//! stay open for long.
//!
//! `reserving` sets units aside for a checkout, and `resolving` confirms or releases them.

mod reserving;
mod resolving;
mod under_way;

pub use under_way::Resolution;

use crate::config::{Commit, Config};
use crate::group::{Group, Output, Requester, Service, Waiter};
use crate::io::Routes;
use crate::io::exchange::Batches;
use crate::io::message::{Call, CallKind, Message, Operation, ReserveRequest, StockAnswer};
use kassa_contract::ledger::LedgerTime;
use kassa_protocols::ids::{Ballot, Module, PodId, Shard, ShardNo, TxnId};
use kassa_protocols::time::{Span, Time};
use kassa_shop::batch::BatchRecord;
use kassa_shop::checkout::participant::Participant;
use kassa_shop::delivery::Delivery;
use kassa_shop::operations::Typed;
use kassa_shop::stock::{Command, Outcome, Stock};
use reserving::Reserving;
use resolving::Gathered;
use std::collections::BTreeMap;
use under_way::{UnderWay, Work};

/// How often the leader looks for reservations that are held for so long that it should ask payment about them.
const DOUBT_EVERY: Span = Span::from_millis(100);
/// The most transactions whose outcomes stock asks a payment shard for in one `Doubt` message.
const DOUBT_BATCH_MAX: usize = 256;
/// How long a stocktaking request waits for the reservations of its item to end. This is shorter than nginx's time-out.
const COUNT_WAIT: Span = Span::from_millis(1_000);

/// A stocktaking request, which sets an item's units to a counted number.
pub struct Count {
    requester: Requester,
    command: Command,
    until: Time,
}

type Answers = Batches<StockAnswer>;

/// What waits for the outcome of a command, or for a read-index round.
pub enum StockWait {
    Reserve(Reserving),
    /// A request for units that will be refused once a majority confirms that this pod still leads. The `PodId` is the
    /// coordinator's pod, which gets the refusal.
    Refuse(PodId, Box<ReserveRequest>),
    Resolve(Resolution),
    ConfirmAll(Vec<Resolution>),
    /// Deliveries from a payment shard. The fields are the pod that sent them, and that shard's number.
    Deliver(PodId, ShardNo),
    Count(Box<Count>),
    /// The confirmation or release of an old reservation, after this leader has asked payment for its outcome. If the command is
    /// lost, the leader asks again.
    Fate(TxnId),
    /// Nothing waits for the outcome. The command loads a batch of test data, and is submitted again if it is withdrawn.
    Unattended,
}

pub struct StockShard {
    no: ShardNo,
    shards: u16,
    pub service: Service<Stock, StockWait>,
    /// The checkouts that wait for units, and those that have reserved some.
    participant: Participant,
    under_way: UnderWay,
    gathered: Option<Gathered>,
    /// The longest time for which the confirmations of reservations are delayed, so that many can share a log entry.
    confirm_after: Span,
    /// Stocktaking requests that wait until their items have no reservations.
    counts: Vec<Count>,
    doubts_at: Time,
    /// Whether a reservation locks its items, as in the blocking commit.
    exclusive: bool,
}

impl StockShard {
    pub fn new(no: ShardNo, group: Group<Stock, Waiter<StockWait>>, config: &Config) -> Self {
        let (service, exclusive) = (Service::new(group), config.commit == Commit::Blocking);
        Self {
            no,
            shards: config.shards,
            service,
            participant: Participant::default(),
            under_way: UnderWay::default(),
            gathered: None,
            confirm_after: config.timing.confirm_after,
            counts: Vec::new(),
            doubts_at: Time(0),
            exclusive,
        }
    }

    pub const fn participant(&self) -> &Participant {
        &self.participant
    }

    pub const fn under_way(&self) -> &UnderWay {
        &self.under_way
    }

    /// How many items are locked in this shard, if this pod leads it. Only the blocking two-phase commit locks items.
    pub fn locked_items(&self) -> usize {
        if self.exclusive && self.service.is_leading() { self.service.machine().held_lines() } else { 0 }
    }

    pub fn handle_call(&mut self, now: Time, requester: Requester, call: Call) {
        if !self.service.is_leading() {
            self.service.ask_again(requester);
        } else if let CallKind::Log(batch) = &call.kind {
            self.service.log_batch(requester, batch);
        } else if let CallKind::Op(Operation { request, .. }) = &call.kind
            && let Typed::Stock(_, access) = Typed::of(&request.op, request.key, self.shards)
            && let Some(requester) = self.service.admit_with_ledger(requester, call.stamp, request)
            && let Some((command, waiter)) = self.service.accept(requester, access)
        {
            if command.is_count() {
                self.submit_count(Count { requester, command, until: now + COUNT_WAIT });
            } else {
                self.service.submit(command, waiter);
            }
        }
    }

    fn submit_count(&mut self, count: Count) {
        if self.service.is_leading() {
            self.submit(count.command.clone(), StockWait::Count(Box::new(count)));
        } else {
            self.service.ask_again(count.requester);
        }
    }

    /// Resubmits the waiting stocktaking requests whose items no longer have reservations. A request whose wait has run out is
    /// submitted one last time, and its client gets whatever outcome results.
    pub fn serve_counts(&mut self, now: Time) {
        if self.counts.is_empty() {
            return;
        }
        for count in std::mem::take(&mut self.counts) {
            let item = count
                .command
                .counted()
                .and_then(|item| self.service.look(|stock, view| stock.item(view, &item)));
            if count.until <= now {
                self.service.submit(count.command, Waiter::Requester(count.requester));
            } else if item.is_none_or(|item| item.reserved == 0) {
                self.submit_count(count);
            } else {
                self.counts.push(count);
            }
        }
    }

    /// Submits a command, and records it as in progress. Does nothing unless this pod leads.
    fn submit(&mut self, command: Command, pending: StockWait) {
        if self.service.is_leading() {
            self.under_way.begin(&pending);
            self.service.submit(command, Waiter::Module(pending));
        }
    }

    /// Tells the coordinator on pod `to` that this pod does not lead the shard.
    fn redirect(&mut self, to: PodId, payment: ShardNo) {
        let message = Message::NotCoordinator { shard: self.no, payment, leader: self.service.leader() };
        self.service.out().send_or_relay(to, message);
    }

    /// Logs those of the `deliveries` that are not applied yet.
    ///
    /// If earlier deliveries from the same payment shard are still being logged, the new ones are dropped. Payment sends them
    /// again once the earlier ones are acknowledged.
    pub fn handle_deliver(&mut self, from: PodId, payment: ShardNo, mut deliveries: Vec<Delivery>) {
        if !self.service.is_leading() {
            return self.redirect(from, payment);
        }
        let mark = self.service.machine().mark(payment);
        deliveries.retain(|it| it.number > mark);
        if deliveries.is_empty() {
            self.service.out().send_or_relay(from, Message::Delivered { shard: self.no, payment, mark });
        } else if !self.under_way.has(Work::Deliver(from, payment)) {
            self.submit(Command::Deliver { payment, deliveries }, StockWait::Deliver(from, payment));
        }
    }

    pub fn follow_batch(&mut self, batch: &BatchRecord) {
        self.service.follow_batch(batch, StockWait::Unattended);
    }

    /// Asks the payment shards about reservations that have been held for long. `time` is the cluster clock's time.
    pub fn tick(&mut self, now: Time, time: Option<LedgerTime>, routes: &Routes) {
        self.service.tick(now, time, true);
        if now < self.doubts_at || !self.service.is_leading() {
            return;
        }
        self.doubts_at = now + DOUBT_EVERY;
        let held = self.service.machine().held();
        let held: Vec<_> =
            held.map(|(txn, mut items)| (txn, items.any(|item| self.participant.wants(item)))).collect();
        let mut by_shard: BTreeMap<ShardNo, Vec<TxnId>> = BTreeMap::new();
        for txn in self.participant.doubts(now, held.into_iter()) {
            by_shard.entry(txn.shard).or_default().push(txn);
        }
        let batches =
            by_shard.iter().flat_map(|(no, txns)| txns.chunks(DOUBT_BATCH_MAX).map(|txns| (*no, txns)));
        for (payment, txns) in batches {
            let shard = Shard { module: Module::Payment, no: payment };
            let message =
                Message::Doubt { payment, stock: self.no, txns: txns.to_vec(), asked_by: routes.me() };
            let (replicas, out) = (routes.replicas(shard), self.service.out());
            // If the known leader no longer holds the shard, it would drop the question. Ask all replicas then, as when no leader
            // is known.
            match routes.leader(shard).filter(|leader| replicas.contains(leader)) {
                Some(leader) => out.resend(leader, message),
                None => replicas.into_iter().for_each(|replica| out.send_or_relay(replica, message.clone())),
            }
        }
    }

    pub fn next_wakeup(&self) -> Time {
        let has_reservations = self.service.is_leading() && self.service.machine().open() > 0;
        let counts = self.counts.iter().map(|count| count.until).fold(self.service.next_wakeup(), Time::min);
        let gathered = self.gathered.as_ref().map_or(Time::NEVER, |gathered| gathered.until);
        counts.min(gathered).min(if has_reservations { self.doubts_at } else { Time::NEVER })
    }

    pub fn poll(&mut self, answers: &mut Answers) {
        while let Some(output) = self.service.poll() {
            if let Output::Outcome(pending, _) | Output::Abandoned(pending) | Output::Withdrawn(pending) =
                &output
            {
                self.under_way.end(pending);
            }
            match output {
                Output::Outcome(pending, outcome) => self.finish(pending, outcome, answers),
                Output::Abandoned(pending) | Output::Withdrawn(pending @ StockWait::Count(_)) => {
                    self.abandon(pending)
                }
                Output::Leading(_) => self.participant = Participant::default(),
                Output::Deposed => {
                    for waiting in self.participant.drain() {
                        self.redirect(waiting.answer_to, waiting.txn.shard);
                    }
                    if let Some(gathered) = self.gathered.take() {
                        let pending = StockWait::ConfirmAll(gathered.resolutions);
                        self.under_way.end(&pending);
                        self.abandon(pending);
                    }
                    self.counts.drain(..).for_each(|count| self.service.ask_again(count.requester));
                }
                // The leader has been unable to propose for a while. Drop all queued commands, since coordinators repeat their
                // messages after a time-out. They are not notified, or they would all retry at once.
                Output::Stalled => self.service.withdraw(|_| true),
                Output::Withdrawn(StockWait::Reserve(it)) => self.participant.still_busy(it.txn),
                Output::Withdrawn(StockWait::Unattended) => self.service.forget_followed_batch(),
                Output::Withdrawn(StockWait::Resolve(_) | StockWait::ConfirmAll(_) | StockWait::Fate(_))
                | Output::Withdrawn(StockWait::Deliver(..) | StockWait::Refuse(..)) => {}
            }
        }
    }

    /// Gives up on a command or read whose outcome this pod will not learn. Tells the coordinator or requester
    /// that waits for the outcome to send its request again.
    fn abandon(&mut self, pending: StockWait) {
        match pending {
            StockWait::Reserve(it) => self.redirect(it.from, it.txn.shard),
            StockWait::Refuse(from, request) => self.redirect(from, request.txn.shard),
            StockWait::Resolve(it) => self.redirect(it.from, it.watermark.shard),
            StockWait::ConfirmAll(all) => {
                all.iter().for_each(|it| self.redirect(it.from, it.watermark.shard))
            }
            StockWait::Deliver(from, payment) => self.redirect(from, payment),
            StockWait::Count(count) => self.service.ask_again(count.requester),
            StockWait::Fate(_) | StockWait::Unattended => {}
        }
    }

    fn finish(&mut self, pending: StockWait, outcome: Outcome, answers: &mut Answers) {
        match pending {
            StockWait::Reserve(reserving) => self.reserve_applied(reserving, outcome, answers),
            StockWait::Refuse(from, request) => self.refuse(from, &request, answers),
            StockWait::Resolve(resolution) => self.acknowledge(resolution, answers),
            StockWait::ConfirmAll(all) => all.into_iter().for_each(|it| self.acknowledge(it, answers)),
            StockWait::Deliver(from, payment) => {
                let Outcome::Delivered(mark) = outcome else {
                    unreachable!("stock never refuses a delivery")
                };
                self.service.out().send_or_relay(from, Message::Delivered { shard: self.no, payment, mark });
            }
            StockWait::Count(count) if outcome.is_item_busy() => self.counts.push(*count),
            StockWait::Count(count) => self.service.respond(count.requester, outcome.into()),
            StockWait::Fate(_) | StockWait::Unattended => {}
        }
    }
}

/// A watermark that has no effect: the lowest possible transaction id in the payment shard of `txn`.
///
/// Commands about reservations carry a watermark, and stock ends all reservations with lower ids. The leader uses this one when
/// it has no new watermark from payment to pass on.
const fn no_watermark(txn: TxnId) -> TxnId {
    TxnId { ballot: Ballot::ZERO, n: 0, ..txn }
}
