//! A long cart is folded, and no edit of it is lost or counts twice: not even one that a pod took alone.

use crate::adapter::Outcome;
use crate::scenario::{Replication, Scenario};
use crate::steps::{PODS, Steps};
use kassa_contract::request::{Answer, Op};

/// The key of what is asked of the pod that is away.
const KEY: u128 = 7;

/// `again`: the owner is asked the same, under the same key.
fn an_edit_of_a_pod_that_is_away_counts_once(payment: Replication, again: bool) {
    let scenario = Scenario { shards: 1, ..Scenario::steady(payment, Replication::Quorum) };
    let (mut steps, edits_max) = (Steps::of(&scenario), scenario.order_edits_max);
    let (user, item) = (steps.user(0), steps.item(1, 0));
    let order = steps.order(&user);
    let add = |units| Op::AddItem { order: order.clone(), item: item.clone(), units };
    steps.done(0, add(5));

    // The answer needed a majority; the pod that goes away is to know the order too.
    steps.run(100);
    let owner = steps.payment_leader();
    let away = (owner + 1) % PODS;
    steps.link(away, false);
    let removal = Op::RemoveItem { order: order.clone(), item: item.clone(), units: 1 };
    let asked = steps.ask_as(away, removal.clone(), KEY);
    let taken = steps.outcome(asked);
    assert!(matches!(taken, Outcome::Done(_)), "carts are always writable: {taken:?}");
    if again {
        let asked = steps.ask_as(owner, removal, KEY);
        assert!(matches!(steps.outcome(asked), Outcome::Done(_)));
    }
    let mut units = 5 - 1;
    for _ in 0..2 * edits_max {
        steps.done(owner, add(1));
        units += 1;
    }

    steps.link(away, true);
    steps.run(1_000);
    // More than are taken of an order that is not folded.
    for _ in 0..10 * edits_max {
        steps.done(owner, add(1));
        units += 1;
    }
    for pod in 0..PODS {
        let Answer::Order(view) = steps.done(pod, Op::FindOrder(order.clone())) else { panic!("no order") };
        assert_eq!(view.items, [(item.clone(), units)], "an edit that was acknowledged counts once");
    }
}

#[test]
fn an_edit_that_only_a_pod_has_that_is_away_is_not_lost() {
    an_edit_of_a_pod_that_is_away_counts_once(Replication::Paxos, false);
    an_edit_of_a_pod_that_is_away_counts_once(Replication::Quorum, false);
}

#[test]
fn an_edit_that_two_pods_took_counts_once() {
    an_edit_of_a_pod_that_is_away_counts_once(Replication::Paxos, true);
    an_edit_of_a_pod_that_is_away_counts_once(Replication::Quorum, true);
}

#[test]
fn while_a_replica_is_away_an_order_has_a_limit_of_edits() {
    let mut steps = Steps::new(Replication::Paxos, Replication::Quorum);
    let (user, item) = (steps.user(0), steps.item(1, 0));
    let order = steps.order(&user);
    let owner = steps.payment_leader();
    let add = |steps: &mut Steps| {
        let asked = steps.ask(owner, Op::AddItem { order: order.clone(), item: item.clone(), units: 1 });
        steps.outcome(asked)
    };
    let away = (owner + 1) % PODS;
    steps.link(away, false);
    let taken = (0..100).take_while(|_| matches!(add(&mut steps), Outcome::Done(_))).count();
    assert!(taken < 100, "an order is read and written whole, so it must not grow for ever");
    assert_eq!(add(&mut steps), Outcome::Overloaded);

    steps.link(away, true);
    steps.run(1_000);
    // The next edit finds the replica back, and those behind it find the order folded.
    add(&mut steps);
    steps.run(1_000);
    for _ in 0..100 {
        assert!(matches!(add(&mut steps), Outcome::Done(_)));
    }
}
