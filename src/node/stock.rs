//! A stock shard on this pod: the replicated items, and at its coordinator the queue and the doubts.

use super::admission::{Admission, Verdict};
use super::config::Commit;
use super::group::{Group, Output};
use super::message::{Call, CallId, CallKind, Fate, Message, Response, Stamp};
use super::routes::Routes;
use super::trail::{Attempt, Stage};
use crate::checkout::Vote;
use crate::checkout::participant::{Cover, Participant};
use crate::modules::order::mint_id;
use crate::modules::stock::{self, Command, Stock, Txns, Units};
use kassa_contract::request::{ItemId, Op, Outcome, Refusal};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Incarnation, Module, OpId, PodId, Shard, ShardNo, TxnId};
use kassa_protocols::tables::State;
use kassa_protocols::time::{Span, Time};
use std::collections::BTreeMap;

/// How often the reservations that are held are looked over for doubts.
const DOUBT_EVERY: Span = Span::from_millis(100);
/// Transactions asked about in one message at the most.
const DOUBT_BATCH_MAX: usize = 256;

/// Who waits for the outcome of a command.
#[derive(Clone, Debug)]
pub enum Waiter {
    Requester {
        from: PodId,
        id: CallId,
        key: Option<OpId>,
    },
    /// An answer that is known, but for whether this pod still leads: told when a round has passed.
    Then {
        from: PodId,
        id: CallId,
        refusal: Refusal,
    },
    Reserve {
        from: PodId,
        txn: TxnId,
        lines: Units,
        wait: bool,
    },
    Resolve {
        from: PodId,
        txns: Txns,
        watermark: TxnId,
    },
    /// What a doubt led to; nobody is told.
    Doubt,
}

/// One stock shard.
pub struct StockShard {
    no: ShardNo,
    pub group: Group<Stock, Waiter>,
    pub(super) admission: Admission,
    /// Who waits for units, and who has them.
    pub(super) participant: Participant,
    doubts_at: Time,
    /// Whether what is set aside is locked: the blocking commit.
    exclusive: bool,
    /// The newest batch submitted unasked in this term.
    following: Incarnation,
}

impl StockShard {
    #[must_use]
    pub fn new(no: ShardNo, group: Group<Stock, Waiter>, commit: Commit) -> Self {
        let exclusive = matches!(commit, Commit::Blocking);
        let (admission, participant) = (Admission::default(), Participant::default());
        let (doubts_at, following) = (Time(0), Incarnation(0));
        Self { no, group, admission, participant, doubts_at, exclusive, following }
    }

    const fn reserve_command(&self, txn: TxnId, lines: Units, watermark: TxnId) -> Command {
        if self.exclusive {
            Command::Lock { txn, lines, watermark }
        } else {
            Command::Reserve { txn, lines, watermark }
        }
    }

    /// Items that a checkout of the blocking commit has locked here.
    #[must_use]
    pub fn locked_items(&self) -> usize {
        if self.exclusive && self.group.is_leading() { self.group.machine.held_lines() } else { 0 }
    }

    #[must_use]
    pub fn stamp(&self) -> Stamp {
        self.admission.stamp(self.group.time())
    }
    fn respond(&mut self, to: PodId, id: CallId, response: Response) {
        self.group.out.post(to, Message::Response { id, stamp: self.stamp(), response });
    }
    fn ask_again(&mut self, to: PodId, id: CallId) {
        self.respond(to, id, Response::AskAgain(self.group.leader()));
    }

    /// A call of a pod, for a client of its own.
    pub fn asked(&mut self, from: PodId, call: Call) {
        let id = call.id;
        if !self.group.is_leading() {
            return self.ask_again(from, id);
        }
        let request = match call.kind {
            CallKind::Op(operation) => operation.request,
            CallKind::Log(batch) => {
                let waiter = Waiter::Requester { from, id, key: None };
                if self.group.machine.has_batch(&batch) {
                    return self.read(Command::Nothing, waiter);
                }
                self.admission.fence();
                return self.submit(Command::Load(batch), waiter);
            }
            CallKind::OfOrder { .. } | CallKind::Owner { .. } | CallKind::Anywhere(_) => return,
            CallKind::Cluster(_) | CallKind::OrderBatch(_) => return,
        };
        let (key, attempt) = (request.key, request.clone());
        let command = if let Op::FindItem(item) = request.op {
            let waiter = Waiter::Requester { from, id, key: None };
            return self.read(Command::Find(item), waiter);
        } else if let Op::CreateItem(price) = request.op {
            Command::Create { key, item: mint_id(key).into(), price }
        } else if let Op::AddStock { item, units } = request.op {
            Command::Add { key, item, units }
        } else if let Op::SubtractStock { item, units } = request.op {
            Command::Subtract { key, item, units }
        } else {
            return;
        };
        let time = self.group.time();
        match self.admission.judge(call.stamp, &attempt, time, (from, id)) {
            Verdict::Repeated => {}
            Verdict::Pending => self.ask_again(from, id),
            Verdict::Admitted => self.submit(command, Waiter::Requester { from, id, key: Some(key) }),
            Verdict::Refused(refusal) => self.read(Command::Nothing, Waiter::Then { from, id, refusal }),
            Verdict::Stale => self.respond(from, id, Response::Stale),
            Verdict::Unknown => self.respond(from, id, Response::Outcome(Outcome::Unknown)),
        }
    }

    fn submit(&mut self, command: Command, waiter: Waiter) {
        self.group.submit(command, waiter).unwrap_or_else(|waiter| self.elsewhere(waiter));
    }

    fn read(&mut self, command: Command, waiter: Waiter) {
        self.group.read(command, waiter).unwrap_or_else(|waiter| self.elsewhere(waiter));
    }

    /// This pod does not lead here, so that a payment shard's leader has to ask elsewhere.
    fn not_coordinator(&mut self, to: PodId, payment: ShardNo) {
        let leader = self.group.leader();
        self.group.out.post(to, Message::NotCoordinator { shard: self.no, payment, leader });
    }

    fn elsewhere(&mut self, waiter: Waiter) {
        match waiter {
            Waiter::Requester { from, id, key } => {
                if let Some(key) = key {
                    self.admission.answered(key);
                }
                self.ask_again(from, id);
            }
            Waiter::Then { from, id, .. } => self.ask_again(from, id),
            Waiter::Reserve { from, txn, .. } => self.not_coordinator(from, txn.shard),
            Waiter::Resolve { from, watermark, .. } => self.not_coordinator(from, watermark.shard),
            Waiter::Doubt => {}
        }
    }

    pub fn reserve(&mut self, from: PodId, txn: TxnId, lines: Units, wait: bool, watermark: TxnId) {
        self.group.out.mark(Attempt::of(txn).subject(), Stage::Reserving(self.no));
        if !self.group.is_leading() {
            return self.not_coordinator(from, txn.shard);
        }
        self.participant.raise(watermark);
        // Whoever waits for one of these items comes first, unless the request is hopeless anyway.
        if self.participant.is_wanted(&lines) && !self.group.machine.is_held(txn) {
            let exclusive = self.exclusive;
            let hopeless = self.group.look(|stock, view| {
                lines.iter().any(|(item, units)| cover(stock, view, item, *units, exclusive) == Cover::Never)
            });
            if !hopeless {
                if wait && self.participant.enqueue(txn, lines, from) {
                    return;
                }
                let vote = Vote::Busy;
                return self.group.out.post(from, Message::Vote { shard: self.no, txn, vote });
            }
        }
        let command = self.reserve_command(txn, lines.clone(), watermark);
        self.submit(command, Waiter::Reserve { from, txn, lines, wait });
    }

    pub fn resolve(&mut self, from: PodId, confirm: Txns, release: Txns, watermark: TxnId) {
        if !self.group.is_leading() && breaks::is("confirm-by-anyone") {
            return self.group.out.post(from, Message::Resolved { shard: self.no, txns: confirm, watermark });
        }
        if !self.group.is_leading() {
            return self.not_coordinator(from, watermark.shard);
        }
        self.participant.raise(watermark);
        for txn in &release {
            self.participant.remove(*txn);
        }
        if confirm.is_empty() && release.is_empty() {
            let waiter = Waiter::Resolve { from, txns: Txns::new(), watermark };
            self.submit(Command::Watermark(watermark), waiter);
        }
        if !confirm.is_empty() {
            let waiter = Waiter::Resolve { from, txns: confirm.clone(), watermark };
            self.submit(Command::Confirm { txns: confirm, watermark }, waiter);
        }
        if !release.is_empty() {
            let waiter = Waiter::Resolve { from, txns: release.clone(), watermark };
            self.submit(Command::Release { txns: release, watermark }, waiter);
        }
    }

    /// A payment shard's leader has told what became of doubtful transactions.
    pub fn fates(&mut self, fates: Vec<(TxnId, Fate)>) {
        for (txn, fate) in fates {
            let lowest = TxnId { ballot: kassa_protocols::ids::Ballot::ZERO, n: 0, ..txn };
            let command = match fate {
                Fate::Charged => Command::Confirm { txns: [txn].into(), watermark: lowest },
                Fate::Aborted => Command::Release { txns: [txn].into(), watermark: lowest },
                Fate::InFlight => continue,
            };
            if fate == Fate::Aborted {
                self.participant.remove(txn);
            }
            // If this pod coordinates no longer, the doubt is the next one's.
            let _ = self.group.submit(command, Waiter::Doubt);
        }
    }

    /// Logs a batch that the cluster group holds, if this shard has not.
    pub fn follow(&mut self, batch: &crate::modules::batch::BatchRecord) {
        if self.group.is_leading()
            && !self.group.machine.has_batch(batch)
            && self.following < batch.incarnation
        {
            self.following = batch.incarnation;
            self.admission.fence();
            let _ = self.group.submit(Command::Load(batch.clone()), Waiter::Doubt);
        }
    }

    /// Tries those whose turn it is. Called once a round, after the commands that may free units.
    pub fn turns(&mut self) {
        if self.participant.waiting() == 0 || !self.group.is_leading() {
            return;
        }
        let (participant, exclusive) = (&mut self.participant, self.exclusive);
        let mut taken: BTreeMap<ItemId, u64> = BTreeMap::new();
        let turns = self.group.look(|stock, view| {
            participant.turns(|item, units| {
                let cover = cover(stock, view, item, units, exclusive);
                // Two turns of one round share what is there.
                let before = taken.entry(item.clone()).or_default();
                *before += units;
                if cover == Cover::Now && *before > units && !has(stock, view, item, *before) {
                    Cover::Later
                } else {
                    cover
                }
            })
        });
        for waiting in turns {
            let watermark = TxnId { ballot: kassa_protocols::ids::Ballot::ZERO, n: 0, ..waiting.txn };
            let command = self.reserve_command(waiting.txn, waiting.lines.clone(), watermark);
            let waiter = Waiter::Reserve {
                from: waiting.answer_to,
                txn: waiting.txn,
                lines: waiting.lines,
                wait: true,
            };
            let _ = self.group.submit(command, waiter);
        }
    }

    /// Asks about reservations that have been held for long.
    pub fn tick(&mut self, now: Time, routes: &Routes) {
        if now < self.doubts_at || !self.group.is_leading() {
            return;
        }
        self.doubts_at = now + DOUBT_EVERY;
        let participant = &self.participant;
        let held: Vec<(TxnId, bool)> = self
            .group
            .machine
            .held()
            .map(|(txn, mut items)| (txn, items.any(|item| participant.wants(item))))
            .collect();
        let doubts = self.participant.doubts(now, held.into_iter());
        let mut by_shard: BTreeMap<ShardNo, Vec<TxnId>> = BTreeMap::new();
        for txn in doubts {
            by_shard.entry(txn.shard).or_default().push(txn);
        }
        let batches =
            by_shard.iter().flat_map(|(no, txns)| txns.chunks(DOUBT_BATCH_MAX).map(|txns| (*no, txns)));
        for (payment, txns) in batches {
            let shard = Shard { module: Module::Payment, no: payment };
            let asked_by = routes.me();
            let txns = txns.to_vec();
            let message = Message::Doubt { payment, stock: self.no, txns, asked_by };
            // A pod that the shard has left would drop the question.
            match routes.leader(shard).filter(|leader| routes.replicas(shard).contains(leader)) {
                Some(leader) => self.group.out.post_again(leader, message),
                None => {
                    for replica in routes.replicas(shard) {
                        self.group.out.post(replica, message.clone());
                    }
                }
            }
        }
    }

    #[must_use]
    pub fn next_wakeup(&self) -> Time {
        if self.group.is_leading() && self.group.machine.open() > 0 { self.doubts_at } else { Time(u64::MAX) }
    }

    /// Passes on what the group has to say. Gives the copies that peers need.
    pub fn poll(&mut self) -> Vec<PodId> {
        let mut copies = Vec::new();
        while let Some(output) = self.group.poll() {
            match output {
                Output::Outcome(waiter, outcome) => self.outcome(waiter, outcome),
                Output::Leading(ballot) => {
                    self.group.out.counts.elected(Module::Stock);
                    self.admission.lead(ballot);
                    self.participant = Participant::default();
                    self.following = Incarnation(0);
                }
                Output::Deposed(waiters) => {
                    for waiter in waiters {
                        self.elsewhere(waiter);
                    }
                    for waiting in self.participant.drain() {
                        let (payment, leader) = (waiting.txn.shard, self.group.leader());
                        let message = Message::NotCoordinator { shard: self.no, payment, leader };
                        self.group.out.post(waiting.answer_to, message);
                    }
                }
                Output::Stalled => self.shed_queue(),
                Output::Copy(peer) => copies.push(peer),
            }
        }
        copies
    }

    /// Drops all commands that a stalled log has not proposed. Coordinators repeat theirs after a while. They are not told,
    /// since they would repeat everything at once.
    fn shed_queue(&mut self) {
        for waiter in self.group.withdraw(|_| true) {
            match waiter {
                Waiter::Requester { .. } | Waiter::Then { .. } => self.elsewhere(waiter),
                Waiter::Reserve { txn, .. } => self.participant.still_busy(txn),
                Waiter::Resolve { .. } => {}
                // The doubt is raised again. If the command was a batch, `follow` submits it again.
                Waiter::Doubt => self.following = Incarnation(0),
            }
        }
    }

    fn outcome(&mut self, waiter: Waiter, outcome: stock::Outcome) {
        match waiter {
            Waiter::Requester { from, id, key } => {
                if let (Some(key), stock::Outcome::Refused(refusal)) = (key, &outcome) {
                    self.admission.refuse(key, refusal);
                } else if let Some(key) = key {
                    self.admission.answered(key);
                }
                let response = match outcome {
                    stock::Outcome::Done(answer) => Response::Outcome(Outcome::Done(answer)),
                    stock::Outcome::Refused(refusal) => Response::Outcome(Outcome::Refused(refusal)),
                    stock::Outcome::Acknowledged => Response::Done,
                    stock::Outcome::Granted(_) | stock::Outcome::Busy | stock::Outcome::Fenced => {
                        unreachable!("only reserves are granted, busy or fenced")
                    }
                };
                self.respond(from, id, response);
            }
            Waiter::Then { from, id, refusal } => {
                self.respond(from, id, Response::Outcome(Outcome::Refused(refusal)));
            }
            Waiter::Reserve { from, txn, lines, wait } => {
                let vote = match outcome {
                    stock::Outcome::Granted(granted) => Vote::Granted(granted),
                    stock::Outcome::Refused(refusal) => Vote::Refused(refusal),
                    stock::Outcome::Fenced => Vote::Fenced,
                    stock::Outcome::Busy if breaks::is("busy-is-out-of-stock") => {
                        Vote::Refused(Refusal::OutOfStock(lines[0].0.clone()))
                    }
                    stock::Outcome::Busy => {
                        self.participant.still_busy(txn);
                        if wait && self.participant.enqueue(txn, lines, from) {
                            return;
                        }
                        Vote::Busy
                    }
                    stock::Outcome::Done(_) | stock::Outcome::Acknowledged => {
                        unreachable!("a reserve is granted or not")
                    }
                };
                self.participant.remove(txn);
                self.group.out.post(from, Message::Vote { shard: self.no, txn, vote });
            }
            Waiter::Resolve { from, txns, watermark } => {
                self.group.out.post(from, Message::Resolved { shard: self.no, txns, watermark });
            }
            Waiter::Doubt => {}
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

fn has(stock: &Stock, view: &mut State, item: &ItemId, units: u64) -> bool {
    stock.item(view, item).is_some_and(|item| item.available >= units)
}
