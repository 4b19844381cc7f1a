//! A payment shard: its records, the proposals that may still be applied, and whoever coordinates, the
//! deposed included.
//!
//! The shard is one log. What a leader proposes may be applied at any time, also behind the `Lead` of a
//! successor, where it has no effect, or never; what a deposed one still says may be heard at any time. Around the product's
//! machine for checkouts and its transitions of payments there is what a node does between them: a grant by
//! all is a proposal, an applied charge a confirmation.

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
/// Of the one user, in whole units of money: for every order once.
pub const FUNDS: u32 = 4;

/// Somebody who leads or led, and does not know better.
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
    /// The highest `Lead` applied.
    pub lead: Ballot,
    /// In order of ballot; only the last may have the highest `Lead`.
    pub leaders: Vec<Leader>,
    pub proposals: BTreeSet<Proposal>,
}

fn order_ref(order: u8) -> CartRef {
    let id = format!("order-{order}");
    CartRef { user: "user".into(), order: id.as_str().into(), incarnation: Incarnation(0) }
}

/// What an order wants: the first of both items, the second one that the first wants too.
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

    /// The credit, and of each order what was charged for it.
    pub fn books(&self) -> (Money, Vec<Vec<Receipt>>) {
        self.look(|payments, view| {
            let credit = payments.user(view, &"user".into()).expect("created").credit;
            let receipts = (0..ORDERS).map(|order| {
                let paid = payments.order(view, &order_ref(order)).expect("never overwritten").payments;
                paid.into_iter().filter_map(|payment| payment.receipt).collect()
            });
            (credit, receipts.collect())
        })
    }

    /// A `Lead` is applied: another coordinates. The last one does not know yet.
    pub fn take_over(&mut self) -> Vec<(u8, Message)> {
        self.lead = self.lead.max(Ballot::new(0, PodId(0))).next(PodId(0).into());
        let stock_shards = u16::try_from(SHELVES.len()).expect("few shards");
        let (coordinator, steps) = Coordinator::new(NOW, SHARD, self.lead, stock_shards, &self.unfinished());
        self.leaders.push(Leader { ballot: self.lead, coordinator });
        self.carry_out(self.leaders.len() - 1, steps)
    }

    /// One of these leaders is asked to check an order out.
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
                // A leader says its watermarks at any time.
                Step::Watermark(_) => {}
                // Its client is told, or told to come again.
                Step::Begin { .. } | Step::Refuse { .. } | Step::Paid { .. } | Step::Respond { .. } => {}
            }
        }
        sent
    }

    /// A proposal is applied: of a charge that is the decision, which its leader hears if it leads.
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

    /// The leader of that ballot, if no newer `Lead` is applied.
    fn leadership_of(&self, ballot: Ballot) -> Option<usize> {
        (ballot == self.lead).then(|| self.leaders.iter().position(|leader| leader.ballot == ballot))?
    }

    /// The clients of a leader stop waiting: it releases what they have reserved, and abandons earlier releases.
    pub fn expire(&mut self, leader: usize) -> Vec<(u8, Message)> {
        let steps = self.leaders[leader].coordinator.expire(Time(DEADLINE.0 + 1), |_| false);
        self.carry_out(leader, steps)
    }

    /// A leader gives up, which is when it hears of the next.
    pub fn leave(&mut self, leader: usize) {
        self.leaders.remove(leader);
    }

    /// What is heard by the leader that the message is for; a vote is for the one that began.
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
            // Behind a round of its own ballot, which only the newest gets.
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

    /// The watermarks that its leaders send, with everything they say and by themselves.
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

    /// All that the newest leader still waits for, sent again.
    pub fn resend(&mut self) -> Vec<(u8, Message)> {
        let Some(at) = self.leaders.len().checked_sub(1) else { return Vec::new() };
        let steps = self.leaders[at].coordinator.resend(NOW, None, true);
        self.carry_out(at, steps)
    }
}
