//! Tests of a replica that cannot reach an order's owner, the leader of its payment shard. If a charge may be
//! under way, the replica answers "unavailable". Otherwise it answers, and marks the answer as stale.

use crate::adapter::{Message, Outcome};
use crate::scenario::{Commit, Replication, Scenario};
use crate::steps::{self, PODS, Steps};
use kassa_contract::request::{Answer, ItemId, Op, OrderId};
use kassa_protocols::paxos;

struct Shop {
    steps: Steps,
    item: ItemId,
    /// Two orders with two units of the item each. All replicas have both orders.
    orders: [OrderId; 2],
    owner: usize,
    survivor: usize,
}

impl Shop {
    fn new(commit: Commit) -> Self {
        let steady = Scenario::steady(Replication::Paxos, Replication::Paxos);
        let mut steps = Steps::of(&Scenario { shards: 1, commit, order_edits_max: 100, ..steady });
        let (user, item) = (steps.user(10), steps.item(1, 10));
        let orders = [(); 2].map(|()| steps.order(&user));
        for order in &orders {
            steps.done(0, Op::AddItem { order: order.clone(), item: item.clone(), units: 2 });
        }
        steps.run(100);
        let owner = steps.payment_leader();
        Self { steps, item, orders, owner, survivor: (owner + 1) % PODS }
    }

    fn others(&self) -> [usize; 2] {
        [1, 2].map(|n| (self.survivor + n) % PODS)
    }

    fn kill_others(&mut self) {
        self.others().into_iter().for_each(|pod| self.steps.kill(pod));
    }

    fn find(&self, order: usize) -> Op {
        Op::FindOrder(self.orders[order].clone())
    }

    fn remove(&self, order: usize) -> Op {
        Op::RemoveItem { order: self.orders[order].clone(), item: self.item.clone(), units: 1 }
    }

    /// Sends `op` to the surviving pod. Returns whether the order is paid, its units, and whether the answer
    /// is stale.
    fn shown(&mut self, op: Op) -> Result<(bool, u64, bool), Outcome> {
        let client = self.steps.ask(self.survivor, op);
        match self.steps.outcome(client) {
            Outcome::Done(Answer::Order(view)) => {
                Ok((view.paid, view.items[0].1, self.steps.stale.contains(&client)))
            }
            other => Err(other),
        }
    }
}

/// No replica of the carts can repair the survivor's, so only the snapshot can tell it of the checkout.
#[test]
fn a_replica_shows_a_checkout_that_it_has_got_by_a_snapshot() {
    let mut shop = Shop::new(Commit::Reserve);
    shop.steps.kill(shop.survivor);
    shop.steps.done(shop.owner, Op::Checkout(shop.orders[0].clone()));
    // So many entries push the checkout out of the log.
    (0..400).for_each(|_| _ = shop.steps.done(shop.owner, Op::CreateUser));
    shop.steps.loses = Box::new(steps::orders);
    shop.steps.restart(shop.survivor);
    shop.steps.run(3_000);
    shop.kill_others();
    assert_eq!(shop.shown(shop.find(0)), Ok((true, 2, true)));
}

#[test]
fn a_replica_that_has_accepted_a_charge_says_nothing_of_the_order() {
    for commit in [Commit::Reserve, Commit::Blocking] {
        let mut shop = Shop::new(commit);
        // Drop heartbeats, so that followers learn as late as possible that the charge is chosen.
        shop.steps.loses = Box::new(|_, _, message| {
            matches!(message, Message::Paxos { message: paxos::Message::Heartbeat { .. }, .. })
        });
        shop.steps.done(shop.owner, Op::Checkout(shop.orders[0].clone()));
        shop.kill_others();
        shop.steps.loses = Box::new(steps::nothing);
        let add = Op::AddItem { order: shop.orders[0].clone(), item: shop.item.clone(), units: 1 };
        for op in [shop.find(0), shop.remove(0), add] {
            assert_eq!(shop.shown(op.clone()), Err(Outcome::Unavailable), "{commit:?}: {op:?}");
        }
        assert_eq!(shop.shown(shop.remove(1)), Ok((false, 1, true)), "another order of the same user");

        shop.others().into_iter().for_each(|pod| shop.steps.restart(pod));
        shop.steps.run(3_000);
        assert_eq!(shop.shown(shop.find(0)), Ok((true, 2, false)));
    }
}

#[test]
fn an_answer_without_the_owner_is_stale() {
    let mut shop = Shop::new(Commit::Reserve);
    assert_eq!(shop.shown(shop.find(0)), Ok((false, 2, false)));
    shop.steps.done(shop.owner, Op::Checkout(shop.orders[0].clone()));
    shop.steps.run(1_000);
    shop.kill_others();
    assert_eq!(shop.shown(shop.find(0)), Ok((true, 2, true)));
    assert_eq!(shop.shown(shop.find(1)), Ok((false, 2, true)));
    assert_eq!(shop.shown(shop.remove(1)), Ok((false, 1, true)));
}

#[test]
fn an_owner_that_is_cut_off_marks_its_answers_as_stale() {
    // The owner loses its links before it takes the edit, or while it replicates the edit.
    for rounds_before in [0, 1] {
        let mut shop = Shop::new(Commit::Reserve);
        let (owner, removal) = (shop.owner, shop.remove(0));
        let steps = &mut shop.steps;
        if rounds_before == 0 {
            steps.link(owner, false);
        }
        let client = steps.ask(owner, removal);
        steps.run(rounds_before);
        steps.link(owner, false);
        let Outcome::Done(Answer::Order(view)) = steps.outcome(client) else { panic!("carts stay writable") };
        assert_eq!((view.items[0].1, steps.stale.contains(&client)), (1, true));
    }
}

/// The outcome must not be "unavailable", which would promise that nothing has changed.
#[test]
fn an_edit_that_was_taken_and_not_answered_has_an_unknown_outcome() {
    let mut shop = Shop::new(Commit::Reserve);
    shop.kill_others();
    shop.steps.stalled = vec![shop.survivor];
    assert_eq!(shop.shown(shop.remove(0)), Err(Outcome::Unknown));
}
