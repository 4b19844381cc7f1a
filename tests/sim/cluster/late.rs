//! Tests that a refusal stays true. An attempt that was stuck at a cut-off or paused pod must have no effect
//! after another pod has refused the same request.

use crate::adapter::{ClientId, Input, Message, Outcome};
use crate::scenario::Replication;
use crate::steps::{PODS, Steps, nothing};
use crate::world::pod_id;
use kassa_contract::money::Money;
use kassa_contract::request::{Answer, Op, Refusal, UserId};
use kassa_protocols::paxos;

/// The key of the request that is made twice.
const KEY: u128 = 7;

/// Cuts off payment's leader, and sends it 30 writes and then `op`. So `op` lies beyond the end of the next
/// leader's log. The clients give up, which the old leader learns only if `hears` is set. Returns the old
/// leader and another pod.
fn ask_cut_off_leader(steps: &mut Steps, op: &Op, hears: bool) -> (usize, usize) {
    let old = steps.payment_leader();
    steps.cut_off = Some(old);
    let mut gone: Vec<ClientId> = Vec::new();
    for _ in 0..30 {
        gone.push(steps.ask(old, Op::CreateUser));
        steps.step();
    }
    gone.push(steps.ask_as(old, op.clone(), KEY));
    steps.run(100);
    for client in gone.into_iter().filter(|_| hears) {
        steps.gone(old, client);
    }
    // nginx asks another pod after 2 s.
    steps.run(if hears { 600 } else { 1_900 });
    (old, (old + 1) % PODS)
}

/// Reconnects the old leader, and waits until it leads again.
fn come_back(steps: &mut Steps, old: usize) {
    steps.cut_off = None;
    steps.run(6_000);
    assert_eq!(steps.payment_leader(), old);
}

#[test]
fn a_refused_pay_is_not_made_later() {
    for hears in [true, false] {
        refused_pay(hears);
    }
}

fn refused_pay(hears: bool) {
    let mut steps = Steps::new(Replication::Paxos, Replication::Quorum);
    let user = steps.user(5);
    let pay = Op::Pay { user: user.clone(), amount: Money::whole(10) };
    let (old, other) = ask_cut_off_leader(&mut steps, &pay, hears);
    let again = steps.ask_as(other, pay, KEY);
    assert_eq!(steps.outcome(again), Outcome::Refused(Refusal::InsufficientCredit));
    steps.done(other, Op::AddFunds { user: user.clone(), amount: Money::whole(20) });
    come_back(&mut steps, old);
    assert_eq!(steps.credit(other, &user), Money::whole(25), "its client was told that it is refused");
}

/// A delayed attempt reaches one pod after another pod has already refused the same request.
#[test]
fn a_refused_pay_is_not_made_when_it_arrives_late() {
    let mut steps = Steps::new(Replication::Paxos, Replication::Quorum);
    let user = steps.user(5);
    let pay = Op::Pay { user: user.clone(), amount: Money::whole(10) };
    let first = steps.ask_as(1, pay.clone(), KEY);
    assert_eq!(steps.outcome(first), Outcome::Refused(Refusal::InsufficientCredit));
    steps.done(1, Op::AddFunds { user: user.clone(), amount: Money::whole(20) });
    let late = steps.ask_as(2, pay, KEY);
    assert_eq!(steps.outcome(late), Outcome::Refused(Refusal::InsufficientCredit));
    assert_eq!(steps.credit(1, &user), Money::whole(25), "its client was told that it is refused");
}

/// A payment is first sent to the paused pod `still`, and then to `other`, where it is refused. The `leader`
/// then restarts, and so forgets the refusal.
struct Refused {
    steps: Steps,
    pay: Op,
    user: UserId,
    still: usize,
    other: usize,
    leader: usize,
}

impl Refused {
    fn begin() -> Self {
        let mut steps = Steps::new(Replication::Paxos, Replication::Quorum);
        let user = steps.user(5);
        let pay = Op::Pay { user: user.clone(), amount: Money::whole(10) };
        let leader = steps.payment_leader();
        let (still, other) = ((leader + 1) % PODS, (leader + 2) % PODS);
        Self { steps, pay, user, still, other, leader }
    }

    fn refuse(&mut self) {
        let again = self.steps.ask_as(self.other, self.pay.clone(), KEY);
        assert_eq!(self.steps.outcome(again), Outcome::Refused(Refusal::InsufficientCredit));
        self.steps.done(self.other, Op::AddFunds { user: self.user.clone(), amount: Money::whole(20) });
        self.steps.restart(self.leader);
    }

    fn goes_on(&mut self) {
        while self.steps.paused[self.still] > 0 {
            self.steps.step();
        }
        self.steps.run(10);
    }

    /// Delivers the first attempt to the pod that was paused, and checks that the payment is not made.
    fn reads_it_late(mut self) {
        self.steps.ask_as(self.still, self.pay, KEY);
        self.steps.run(4_000);
        let credit = self.steps.credit(self.other, &self.user);
        assert_eq!(credit, Money::whole(25), "its client was told that it is refused");
    }
}

#[test]
fn a_refused_pay_is_not_made_by_a_pod_that_stood_still() {
    let mut refused = Refused::begin();
    refused.steps.paused[refused.still] = 3_000;
    refused.steps.run(2_000);
    refused.refuse();
    refused.goes_on();
    // A second pause, as from a stalled disk, delays the request further.
    refused.steps.paused[refused.still] = 800;
    refused.reads_it_late();
}

#[test]
fn a_refused_pay_is_not_made_by_a_pod_that_stood_still_twice() {
    let mut refused = Refused::begin();
    refused.steps.paused[refused.still] = 1_100;
    refused.goes_on();
    refused.steps.paused[refused.still] = 1_100;
    refused.steps.run(890);
    refused.refuse();
    refused.reads_it_late();
}

#[test]
fn a_refused_pay_is_not_made_by_a_pod_that_stood_still_from_its_start() {
    let mut refused = Refused::begin();
    refused.steps.restart(refused.still);
    refused.steps.paused[refused.still] = 3_000;
    refused.steps.run(2_000);
    refused.refuse();
    refused.goes_on();
    refused.reads_it_late();
}

/// A candidate takes a payment while the old leader still has its majority, and wins only after that leader has refused the retry.
#[test]
fn a_refused_pay_is_not_made_by_a_pod_that_was_only_a_candidate() {
    let mut refused = Refused::begin();
    let Refused { ref mut steps, still, other, leader, .. } = refused;
    steps.done(still, Op::AddFunds { user: refused.user.clone(), amount: Money::whole(1) });
    steps.done(still, Op::Pay { user: refused.user.clone(), amount: Money::whole(1) });
    let ballot = |steps: &Steps| {
        let shards = steps.nodes[still].status().shards;
        shards.into_iter().find(|shard| shard.module == "payment").expect("a payment shard").ballot
    };
    // Both followers lose the leader for a moment, and only one of them stands.
    let before = ballot(steps);
    steps.loses = Box::new(move |from, to, message| {
        from != to && (from == leader || is_prepare(message) || from == other && is_pre_vote(message))
    });
    for (pod, up) in [(still, false), (other, false), (still, true), (other, true)] {
        steps.nodes[pod].step(steps.now, Input::Link { peer: pod_id(leader), up });
    }
    while ballot(steps) == before {
        steps.step();
    }
    // Of all that the candidate sends, only its next `Prepare` will arrive, and late.
    steps.loses = Box::new(move |from, to, message| {
        from != to && (from == still || to == still) && !is_prepare(message)
    });
    steps.cut_off = Some(still);
    steps.ask_as(still, refused.pay.clone(), KEY);
    steps.run(220);
    steps.paused[still] = 2_500;
    steps.run(2_000);
    let again = steps.ask_as(other, refused.pay.clone(), KEY);
    assert_eq!(steps.outcome(again), Outcome::Refused(Refusal::InsufficientCredit));
    steps.done(other, Op::AddFunds { user: refused.user.clone(), amount: Money::whole(20) });
    let candidacy = ballot(steps);
    (steps.cut_off, steps.loses) = (None, Box::new(nothing));
    steps.paused[still] = 5;
    steps.run(100);
    assert_eq!((steps.payment_leader(), ballot(steps)), (still, candidacy), "the candidate has won");
    steps.run(2_000);
    assert_eq!(
        steps.credit(other, &refused.user),
        Money::whole(25),
        "its client was told that it is refused"
    );
}

fn is_prepare(message: &Message) -> bool {
    matches!(message, Message::Paxos { message: paxos::Message::Prepare { .. }, .. })
}

fn is_pre_vote(message: &Message) -> bool {
    matches!(message, Message::Paxos { message: paxos::Message::PreVote { .. }, .. })
}

/// A request to remove an item waits at a cut-off pod, while the order's owner refuses its retry. Then the
/// item is added, and the waiting request must not remove it.
#[test]
fn a_refused_removal_is_not_taken_by_another_replica() {
    let mut steps = Steps::new(Replication::Paxos, Replication::Quorum);
    let user = steps.user(50);
    let (item, order) = (steps.item(10, 3), steps.order(&user));
    let owner = steps.payment_leader();
    let (alone, other) = ((owner + 1) % PODS, (owner + 2) % PODS);
    steps.cut_off = Some(alone);
    // Drop the cut-off pod's calls. Otherwise the owner's answer would end the request before the pod retries
    // it on its own replica.
    steps.loses = Box::new(move |from, to, message| {
        from == alone && to != alone && matches!(message, Message::Call(_) | Message::Relay { .. })
    });
    let remove = Op::RemoveItem { order: order.clone(), item: item.clone(), units: 1 };
    steps.ask_as(alone, remove.clone(), KEY);
    steps.run(2_000);
    let again = steps.ask_as(other, remove, KEY);
    assert!(matches!(steps.outcome(again), Outcome::Refused(_)), "there is no such item");
    steps.done(other, Op::AddItem { order: order.clone(), item: item.clone(), units: 1 });
    steps.run(4_000);
    steps.cut_off = None;
    steps.run(5_000);
    let Answer::Order(view) = steps.done(other, Op::FindOrder(order)) else { panic!("no order") };
    assert_eq!(view.items, [(item, 1)]);
}

#[test]
fn a_refused_cancel_does_not_undo_a_later_checkout() {
    let mut steps = Steps::new(Replication::Paxos, Replication::Quorum);
    let user = steps.user(50);
    let (item, order) = (steps.item(10, 3), steps.order(&user));
    steps.done(0, Op::AddItem { order: order.clone(), item, units: 1 });
    let cancel = Op::CancelPayment { user: user.clone(), order: order.clone() };
    let (old, other) = ask_cut_off_leader(&mut steps, &cancel, true);
    let again = steps.ask_as(other, cancel, KEY);
    assert_eq!(steps.outcome(again), Outcome::Refused(Refusal::PaymentNotFound));
    steps.done(other, Op::Checkout(order.clone()));
    come_back(&mut steps, old);
    assert_eq!(steps.credit(other, &user), Money::whole(40));
    let Answer::Order(view) = steps.done(other, Op::FindOrder(order)) else { panic!("no order") };
    assert!(view.paid);
}
