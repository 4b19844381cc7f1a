//! A stock shard on this pod. Its leader takes part in checkouts: it reserves units, queues checkouts that have to wait for units,
//! and asks about reservations that are held for long.

mod under_way;

use crate::config::{Commit, Config};
use crate::group::{Group, Output, Requester, Service, Waiter};
use crate::io::message::{Call, CallKind, Fate, Message, Operation};
use crate::io::{Attempt, Routes, Stage};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::request::{ItemId, Refusal};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Ballot, Module, PodId, Shard, ShardNo, TxnId};
use kassa_protocols::tables::State;
use kassa_protocols::time::{Span, Time};
use kassa_shop::batch::BatchRecord;
use kassa_shop::checkout::Vote;
use kassa_shop::checkout::participant::{Cover, Participant, Waiting};
use kassa_shop::delivery::Delivery;
use kassa_shop::operations::Typed;
use kassa_shop::stock::{Command, Outcome, Purpose, Stock, Txns, Units};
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

/// A checkout's request for units. `from` is the pod of its coordinator.
pub struct Wanted {
    from: PodId,
    txn: TxnId,
    lines: Units,
    purpose: Option<Purpose>,
    /// Whether the checkout queues if the units are not free.
    wait: bool,
}

/// What waits for the outcome of a command.
pub enum StockWait {
    Reserve(Wanted),
    Resolve {
        from: PodId,
        txns: Txns,
        watermark: TxnId,
    },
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

    #[expect(clippy::wildcard_enum_match_arm, reason = "the other messages are for other parts of the pod")]
    pub fn handle_message(&mut self, from: PodId, message: Message) {
        match message {
            Message::Reserve { txn, lines, wait, watermark, .. } => {
                self.handle_reserve(Wanted { from, txn, lines, purpose: None, wait }, watermark);
            }
            Message::ReserveFor { txn, lines, wait, watermark, purpose, .. } => {
                self.handle_reserve(Wanted { from, txn, lines, purpose: Some(purpose), wait }, watermark);
            }
            Message::Resolve { confirm, release, watermark, .. } => {
                self.handle_resolve(from, confirm, release, watermark)
            }
            Message::Deliver { payment, deliveries, .. } => self.handle_deliver(from, payment, deliveries),
            Message::Fate { fates, .. } => self.handle_fates(fates),
            _ => {}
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

    fn vote(&mut self, to: PodId, txn: TxnId, vote: Vote) {
        self.service.out().send_or_relay(to, Message::Vote { shard: self.no, txn, vote });
    }

    fn handle_reserve(&mut self, wanted: Wanted, watermark: TxnId) {
        let Wanted { from, txn, .. } = wanted;
        self.service.out().mark(Attempt::of(txn).subject(), Stage::Reserving(self.no));
        if !self.service.is_leading() {
            return self.redirect(from, txn.shard);
        }
        self.participant.raise(watermark);
        if self.under_way.has(Work::Reserve(from, txn)) {
            return;
        }
        // Do not overtake checkouts that already wait for one of these items. The exception is a checkout that wants more units
        // than exist, which goes ahead to be refused.
        if self.participant.is_wanted(&wanted.lines) && !self.service.machine().is_held(txn) {
            let is_hopeless = self.service.look(|stock, view| {
                let mut covers =
                    wanted.lines.iter().map(|(item, units)| cover(stock, view, item, *units, self.exclusive));
                covers.any(|cover| cover == Cover::Never)
            });
            if !is_hopeless {
                if !self.enqueue(wanted) {
                    self.vote(from, txn, Vote::Busy);
                }
                return;
            }
        }
        self.reserve(wanted, watermark);
    }

    /// Queues a checkout until its units are free. `false` if it does not want to wait, or the queue is full.
    fn enqueue(&mut self, Wanted { from, txn, lines, purpose, wait }: Wanted) -> bool {
        wait && self.participant.enqueue(txn, lines, purpose, from)
    }

    fn reserve(&mut self, wanted: Wanted, watermark: TxnId) {
        let (txn, lines) = (wanted.txn, wanted.lines.clone());
        let command = match wanted.purpose.clone() {
            _ if self.exclusive => Command::Lock { txn, lines, watermark },
            Some(purpose) => Command::ReserveFor { txn, lines, watermark, purpose },
            None => Command::Reserve { txn, lines, watermark },
        };
        self.submit(command, StockWait::Reserve(wanted));
    }

    fn handle_resolve(&mut self, from: PodId, mut confirm: Txns, mut release: Txns, watermark: TxnId) {
        if !self.service.is_leading() && breaks::is("confirm-by-anyone") {
            return self.finish(StockWait::Resolve { from, txns: confirm, watermark }, Outcome::Acknowledged);
        }
        if !self.service.is_leading() {
            return self.redirect(from, watermark.shard);
        }
        self.participant.raise(watermark);
        for txn in &release {
            self.participant.remove(*txn);
        }
        let pending = |txns: &Txns| StockWait::Resolve { from, txns: txns.clone(), watermark };
        if confirm.is_empty() && release.is_empty() && !self.under_way.has(Work::Watermark(from, watermark)) {
            self.submit(Command::Watermark(watermark), pending(&confirm));
        }
        for txns in [&mut confirm, &mut release] {
            txns.retain(|txn| !self.under_way.has(Work::Resolve(from, *txn)));
        }
        if !confirm.is_empty() {
            self.submit(Command::Confirm { txns: confirm.clone(), watermark }, pending(&confirm));
        }
        if !release.is_empty() {
            self.submit(Command::Release { txns: release.clone(), watermark }, pending(&release));
        }
    }

    /// Logs the deliveries that are not applied yet. If earlier deliveries from that payment shard are still in progress, the
    /// message is dropped. Payment sends the rest again once the earlier ones are acknowledged.
    fn handle_deliver(&mut self, from: PodId, payment: ShardNo, mut deliveries: Vec<Delivery>) {
        if !self.service.is_leading() {
            return self.redirect(from, payment);
        }
        let mark = self.service.machine().mark(payment);
        deliveries
            .retain(|it| it.number > mark || breaks::is("copies-logged") || breaks::is("delivery-repeated"));
        if deliveries.is_empty() {
            self.finish(StockWait::Deliver(from, payment), Outcome::Delivered(mark));
        } else if !self.under_way.has(Work::Deliver(from, payment)) {
            self.submit(Command::Deliver { payment, deliveries }, StockWait::Deliver(from, payment));
        }
    }

    /// Confirms or releases the reservations that this shard has asked payment about. If this pod no longer leads, the next
    /// leader asks again.
    fn handle_fates(&mut self, fates: Vec<(TxnId, Fate)>) {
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

    pub fn follow_batch(&mut self, batch: &BatchRecord) {
        self.service.follow_batch(batch, StockWait::Unattended);
    }

    /// Reserves for the queued checkouts whose turn has come. Called once a round, after the commands that may free units.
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
            self.reserve(Wanted { from, txn, lines, purpose, wait: true }, no_watermark(txn));
        }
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
        counts.min(if has_reservations { self.doubts_at } else { Time::NEVER })
    }

    pub fn poll(&mut self) {
        while let Some(output) = self.service.poll() {
            if let Output::Outcome(pending, _) | Output::Abandoned(pending) | Output::Withdrawn(pending) =
                &output
            {
                self.under_way.end(pending);
            }
            match output {
                Output::Outcome(pending, outcome) => self.finish(pending, outcome),
                Output::Abandoned(StockWait::Reserve(Wanted { from, txn, .. })) => {
                    self.redirect(from, txn.shard)
                }
                Output::Abandoned(StockWait::Resolve { from, watermark, .. }) => {
                    self.redirect(from, watermark.shard)
                }
                Output::Abandoned(StockWait::Deliver(from, payment)) => self.redirect(from, payment),
                Output::Abandoned(StockWait::Count(count)) | Output::Withdrawn(StockWait::Count(count)) => {
                    self.service.ask_again(count.requester)
                }
                Output::Leading(_) => self.participant = Participant::default(),
                Output::Deposed => {
                    for waiting in self.participant.drain() {
                        self.redirect(waiting.answer_to, waiting.txn.shard);
                    }
                    self.counts.drain(..).for_each(|count| self.service.ask_again(count.requester));
                }
                // The leader has been unable to propose for a while. Drop all queued commands, since coordinators repeat their
                // messages after a time-out. They are not notified, or they would all retry at once.
                Output::Stalled => self.service.withdraw(|_| true),
                Output::Withdrawn(StockWait::Reserve(Wanted { txn, .. })) => self.participant.still_busy(txn),
                Output::Withdrawn(StockWait::Unattended) => self.service.forget_followed_batch(),
                Output::Withdrawn(
                    StockWait::Resolve { .. } | StockWait::Deliver(..) | StockWait::Fate(_),
                )
                | Output::Abandoned(StockWait::Fate(_) | StockWait::Unattended) => {}
            }
        }
    }

    fn finish(&mut self, pending: StockWait, outcome: Outcome) {
        match pending {
            StockWait::Reserve(wanted) => {
                let Wanted { from, txn, .. } = wanted;
                let vote = match outcome {
                    Outcome::Granted(granted) => Vote::Granted(granted),
                    Outcome::Priced(prices) => Vote::Priced(prices),
                    Outcome::Quoted(quotes) => Vote::Quoted(quotes),
                    Outcome::Refused(refusal) => Vote::Refused(refusal),
                    Outcome::Fenced => Vote::Fenced,
                    Outcome::Busy if breaks::is("busy-is-out-of-stock") => {
                        Vote::Refused(Refusal::OutOfStock(wanted.lines[0].0.clone()))
                    }
                    Outcome::Busy => {
                        self.participant.still_busy(txn);
                        if self.enqueue(wanted) {
                            return;
                        }
                        Vote::Busy
                    }
                    Outcome::Done(_) | Outcome::Delivered(_) | Outcome::Acknowledged | Outcome::Cold(_) => {
                        unreachable!("a reserve is granted or not")
                    }
                };
                self.participant.remove(txn);
                self.vote(from, txn, vote);
            }
            StockWait::Resolve { from, txns, watermark } => {
                self.service.out().send_or_relay(from, Message::Resolved { shard: self.no, txns, watermark });
            }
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

/// A watermark tells stock that no transaction with a lower id can be charged any more. This returns the lowest id of the payment
/// shard of `txn`, for commands that must not change the watermark.
const fn no_watermark(txn: TxnId) -> TxnId {
    TxnId { ballot: Ballot::ZERO, n: 0, ..txn }
}

fn cover(stock: &Stock, view: &mut State, item: &ItemId, units: u64, exclusive: bool) -> Cover {
    match stock.item(view, item) {
        Some(item) if item.covers(units, exclusive) => Cover::Now,
        Some(item) if item.available + item.reserved >= units => Cover::Later,
        Some(_) | None => Cover::Never,
    }
}
