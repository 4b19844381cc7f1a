//! The payment shard in the checkout model: its records, its pending proposals, and its current and deposed
//! leaders.
//!
//! The shard is one log. A proposal may be applied at any time, or never. It has no effect after a
//! successor's `Lead`, the entry with which a leader takes over. A deposed leader's messages may still arrive
//! at any time.
//!
//! The coordinator and the payment state machine are the product's. This file connects them as a node does:
//! it proposes a charge when all stock shards have granted their units, and confirms when the charge is
//! applied.

use super::shelf::item;
use super::{Fate, Message, ORDERS, SHELVES};
use crate::records::{Records, on};
use kassa_contract::money::Money;
use kassa_contract::request::OrderId;
use kassa_protocols::breaks;
use kassa_protocols::ids::{Ballot, Incarnation, Module, OpId, PodId, ShardNo, TxnId};
use kassa_protocols::time::Time;
use kassa_shop::checkout::coordinator::Coordinator;
use kassa_shop::checkout::step::{Checkout, Step, Subject, Then};
use kassa_shop::machine::Machine;
use kassa_shop::order::{CheckoutLines, Line};
use kassa_shop::payment::{CartRef, Charge, Command, Outcome, Payments};
use kassa_shop::receipt::Receipt;
use std::collections::{BTreeMap, BTreeSet};

const NOW: Time = Time(0);
/// The deadline of every client. It passes only in [`Till::expire`].
const DEADLINE: Time = Time(1);
pub const SHARD: ShardNo = ShardNo(0);
/// The only user's initial credit, which is enough to pay each order once.
pub const FUNDS: u32 = 4;

/// A leader of the payment shard, which may have been deposed without knowing it.
#[derive(Clone, Hash)]
pub struct Leader {
    pub ballot: Ballot,
    pub coordinator: Coordinator<()>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Proposal {
    Charge(Charge),
    Finished { ballot: Ballot, txn: TxnId },
}

#[derive(Clone, Hash)]
pub struct Till {
    pub records: Records,
    /// The ballot of the newest leader that has taken over.
    pub lead: Ballot,
    /// The leaders that still act, sorted by ballot. All but the last are deposed.
    pub leaders: Vec<Leader>,
    pub proposals: BTreeSet<Proposal>,
}

fn order_ref(order: u8) -> CartRef {
    let id = format!("order-{order}");
    CartRef { user: "user".into(), order: id.as_str().into(), incarnation: Incarnation(0) }
}

/// The lines of an order. Order 0 has one unit of both items. Order 1 competes with it for the first item.
fn lines(order: &OrderId) -> CheckoutLines {
    let shards = if *order == order_ref(0).order { &SHELVES[..] } else { &SHELVES[..1] };
    let line = |shard: &ShardNo| Line { item: item(*shard), units: 1, price: Money::whole(1) };
    let total = Some(Money::whole(u32::try_from(shards.len()).expect("few shards")));
    let (incarnation, generation, covered, paid) = (Incarnation(0), None, Vec::new(), false);
    let lines = shards.iter().map(line).collect();
    CheckoutLines { user: "user".into(), incarnation, generation, covered, lines, total, paid }
}

impl Till {
    pub fn new() -> Self {
        let mut till = Self {
            records: Records::new(),
            lead: Ballot::ZERO,
            leaders: Vec::new(),
            proposals: BTreeSet::new(),
        };
        till.run(&Command::CreateUser { user: "user".into() });
        till.run(&Command::AddFunds { key: OpId(1), user: "user".into(), amount: Money::whole(FUNDS) });
        till
    }

    fn run(&mut self, command: &Command) -> Outcome {
        on(Module::Payment, SHARD, &mut self.records, |payments: &mut Payments, view| {
            payments.execute(command, view)
        })
    }

    /// Reads the records.
    fn look<T>(&self, look: impl FnOnce(&mut Payments, &mut kassa_protocols::tables::State) -> T) -> T {
        on(Module::Payment, SHARD, &mut self.records.clone(), look)
    }

    pub fn unfinished(&self) -> BTreeMap<TxnId, Vec<ShardNo>> {
        self.look(|payments: &mut Payments, _| payments.unfinished().clone())
    }

    /// The user's credit, and the receipts of each order.
    pub fn books(&self) -> (Money, Vec<Vec<Receipt>>) {
        self.look(|payments, view| {
            let credit = payments.user(view, &"user".into()).expect("created").credit;
            let receipts = (0..ORDERS).map(|order| {
                let paid = payments.payments_of(view, &order_ref(order)).expect("never overwritten").payments;
                paid.into_iter().filter_map(|payment| payment.receipt).collect()
            });
            (credit, receipts.collect())
        })
    }

    /// Lets a new leader take over, and returns its first messages. The old leader does not know yet.
    pub fn take_over(&mut self) -> Vec<(u8, Message)> {
        self.lead = self.lead.max(Ballot::new(0, PodId(0))).next(PodId(0).into());
        let stock_shards = u16::try_from(SHELVES.len()).expect("few shards");
        let (coordinator, steps) = Coordinator::new(NOW, SHARD, self.lead, stock_shards, &self.unfinished());
        self.leaders.push(Leader { ballot: self.lead, coordinator });
        self.carry_out(self.leaders.len() - 1, steps)
    }

    /// Asks the leader with index `leader` to check out `order`.
    pub fn checkout(&mut self, leader: usize, order: u8) -> Vec<(u8, Message)> {
        let coordinator = &mut self.leaders[leader].coordinator;
        let order = order_ref(order);
        if coordinator.is_active(&order.order) {
            return Vec::new();
        }
        let (lines, key) = (lines(&order.order), OpId(100));
        let checkout =
            Checkout { subject: Subject::Cart(order), key, requester: (), deadline: DEADLINE, since: NOW };
        let steps = coordinator.begin(NOW, checkout, lines, false);
        self.carry_out(leader, steps)
    }

    fn carry_out(&mut self, at: usize, steps: impl IntoIterator<Item = Step<()>>) -> Vec<(u8, Message)> {
        let mut sent = Vec::new();
        for step in steps {
            let leader = &mut self.leaders[at];
            let watermark = |shard| leader.coordinator.watermark(shard);
            let to = |shard: ShardNo| u8::try_from(shard.0 + 1).expect("few shards");
            match step {
                Step::Reserve { shard, txn, units, wait: _ } => {
                    sent.push((
                        to(shard),
                        Message::Reserve { txn, units: units[0].1, watermark: watermark(shard) },
                    ));
                }
                Step::Release { shard, txn } => {
                    sent.push((to(shard), Message::Release { txn, watermark: watermark(shard) }));
                }
                Step::Confirm { shard, txn } => {
                    sent.push((to(shard), Message::Confirm { txn, watermark: watermark(shard) }));
                }
                Step::Granted { txn, order } => {
                    let steps = leader.coordinator.charge(NOW, txn, Some(lines(&order)));
                    sent.extend(self.carry_out(at, steps));
                }
                Step::Charge { charge, .. } => {
                    self.proposals.insert(Proposal::Charge(charge));
                }
                Step::Place { .. } => panic!("only carts are checked out"),
                Step::Finished(txn) => {
                    self.proposals.insert(Proposal::Finished { ballot: leader.ballot, txn });
                }
                // Nothing is sent here, because `says` lets stock hear the current watermarks at any time.
                Step::Watermark(_) => {}
                // These steps answer or retry a client's request, and the model has no clients.
                Step::Begin { .. } | Step::Refuse { .. } | Step::Paid { .. } | Step::Respond { .. } => {}
            }
        }
        sent
    }

    /// Applies a proposal, and tells its leader the result. The proposal of a deposed leader has no effect.
    pub fn apply(&mut self, proposal: &Proposal) -> Vec<(u8, Message)> {
        if !self.proposals.remove(proposal) {
            return Vec::new();
        }
        let ballot = match proposal {
            Proposal::Charge(charge) => charge.receipt.txn.ballot,
            Proposal::Finished { ballot, .. } => *ballot,
        };
        if ballot < self.lead && !breaks::is("old-tail-kept") {
            return Vec::new();
        }
        match proposal {
            Proposal::Charge(charge) => {
                let txn = charge.receipt.txn;
                let outcome = self.run(&Command::Charge(charge.clone()));
                let Some(at) = self.leadership_of(ballot) else { return Vec::new() };
                let coordinator = &mut self.leaders[at].coordinator;
                let steps = if matches!(outcome, Outcome::Charged(_)) {
                    coordinator.take_charged(txn);
                    coordinator.charged(NOW, txn)
                } else {
                    coordinator.release(NOW, txn, Then::Again)
                };
                self.carry_out(at, steps)
            }
            Proposal::Finished { txn, .. } => {
                self.run(&Command::Finished(vec![*txn]));
                if let Some(at) = self.leadership_of(ballot) {
                    self.leaders[at].coordinator.finished(*txn);
                }
                Vec::new()
            }
        }
    }

    /// The index of the leader with this ballot. `None` if a newer leader has taken over.
    fn leadership_of(&self, ballot: Ballot) -> Option<usize> {
        (ballot == self.lead).then(|| self.leaders.iter().position(|leader| leader.ballot == ballot))?
    }

    /// Lets the deadlines of a leader's clients pass. The leader releases their reservations, and stops
    /// waiting for earlier releases.
    pub fn expire(&mut self, leader: usize) -> Vec<(u8, Message)> {
        let steps = self.leaders[leader].coordinator.expire(Time(DEADLINE.0 + 1), |_| false);
        self.carry_out(leader, steps)
    }

    /// Removes a leader that has learned of its successor.
    pub fn leave(&mut self, leader: usize) {
        self.leaders.remove(leader);
    }

    /// Passes a stock shard's message to all leaders. A vote affects only the leader that began its
    /// transaction.
    pub fn deliver(&mut self, message: &Message) -> Vec<(u8, Message)> {
        let mut sent = Vec::new();
        for at in 0..self.leaders.len() {
            let coordinator = &mut self.leaders[at].coordinator;
            let steps = match message {
                Message::Vote { shard, txn, vote } => coordinator.voted(NOW, *shard, *txn, vote.clone()),
                Message::Resolved { shard, txn } => {
                    coordinator.acknowledged(NOW, *shard, *txn).into_iter().collect()
                }
                _ => Vec::new(),
            };
            sent.extend(self.carry_out(at, steps));
        }
        if let Message::Doubt { shard, txn } = message {
            // A leader must confirm its ballot with a quorum before it answers, and only the newest leader
            // can.
            let leader = self.leaders.last().filter(|leader| leader.ballot == self.lead);
            if let Some(fate) = leader.and_then(|leader| self.fate(leader, *txn)) {
                let to = u8::try_from(shard.0 + 1).expect("few shards");
                sent.push((to, Message::Fate { txn: *txn, fate }));
            }
        }
        sent
    }

    fn fate(&self, leader: &Leader, txn: TxnId) -> Option<Fate> {
        if txn.ballot > leader.ballot || leader.coordinator.in_flight(txn) {
            None
        } else if self.unfinished().contains_key(&txn) {
            Some(Fate::Charged)
        } else {
            Some(Fate::Aborted)
        }
    }

    /// Each leader's current watermark for each of these stock shards. A leader may send these at any time.
    pub fn says(&self, shards: &[ShardNo]) -> Vec<(u8, Message)> {
        let of = |leader: &Leader| {
            let coordinator = leader.coordinator.clone();
            let said = move |shard: &ShardNo| {
                let to = u8::try_from(shard.0 + 1).expect("few shards");
                (to, Message::Watermark(coordinator.watermark(*shard)))
            };
            shards.iter().map(said).collect::<Vec<_>>()
        };
        self.leaders.iter().flat_map(of).collect()
    }

    /// Resends every message for which the newest leader still awaits a reply.
    pub fn resend(&mut self) -> Vec<(u8, Message)> {
        let Some(at) = self.leaders.len().checked_sub(1) else { return Vec::new() };
        let steps = self.leaders[at].coordinator.resend(NOW, None, true);
        self.carry_out(at, steps)
    }
}
