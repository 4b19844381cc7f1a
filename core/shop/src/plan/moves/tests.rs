//! Tests that change the number of pods, and simulate the resulting moves of shards.

use super::*;
use kassa_contract::request::{NotScaled, Scale};
use kassa_protocols::ids::Member;
use kassa_protocols::placement::place;
use kassa_protocols::tables::State;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

fn pods(pods: impl IntoIterator<Item = u8>) -> Vec<PodId> {
    pods.into_iter().map(PodId).collect()
}

/// Ends the move of a shard.
fn finish(plan: &mut Plan, view: &mut State, shard: Shard) {
    let holding = plan.shards()[&shard].clone();
    plan.placed(view, shard, &holding.members());
    for pod in holding.spare() {
        plan.left(view, shard, Member { pod, disk: holding.held[&pod] }, holding.plan);
    }
}

/// Scales the plan, and carries out all resulting moves. Returns the number of replicas that moved to another pod.
fn settle(plan: &mut Plan, view: &mut State, to: impl Into<Scale>) -> usize {
    plan.scale(view, to).expect("enough for three copies");
    let mut moved = 0;
    while let Some((shard, wanted)) = plan.next_move(|_| true) {
        moved += wanted.iter().filter(|pod| !plan.shards()[&shard].wanted.contains(pod)).count();
        plan.place(view, shard, wanted);
        finish(plan, view, shard);
        assert!(moved < 1_000, "it goes round");
    }
    moved
}

/// Whether the module's replicas and leaders are spread evenly over the pods `here`, and no other pod has a replica.
fn is_even(plan: &Plan, module: Module, here: &[PodId]) -> bool {
    let moving = BTreeMap::new();
    let of_module = Loads::new(plan, &moving, module, here);
    let spread = |of: &dyn Fn(PodId) -> usize| {
        let counts = here.iter().map(|&pod| of(pod));
        counts.clone().max().unwrap() - counts.min().unwrap()
    };
    let mut others = plan.known().filter(|pod| !here.contains(pod));
    spread(&|pod| of_module.held(pod)) <= 1
        && spread(&|pod| of_module.led(pod)) <= 1
        && others.all(|pod| of_module.held(pod) == 0)
}

/// A plan with 24 payment shards on the first `holders` of `members` pods.
fn payment_on(holders: u8, members: u8) -> (Plan, State) {
    let mut plan = Plan::default();
    let first = place(&pods(0..holders), 24, 3).into_iter().map(Holding::first);
    plan.begin(&pods(0..members), (0..).map(|no| Shard::new(Module::Payment, no)).zip(first).collect());
    (plan, State::new(Shard::CLUSTER, None, Arc::new(())))
}

#[test]
fn few_replicas_move_and_all_pods_have_as_many() {
    let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
    let mut plan = Plan::default();
    let first = place(&pods(0..3), 24, 3).into_iter().map(Holding::first);
    let shards: BTreeMap<_, _> = (0..).map(|no| Shard::new(Module::Payment, no)).zip(first).collect();
    plan.begin(&pods(0..6), shards.clone());
    let mut moved = Vec::new();
    for to in [5, 3, 4, 5, 6, 3] {
        moved.push(settle(&mut plan, &mut view, to));
        assert!(is_even(&plan, Module::Payment, &pods(0..to)), "{to} pods");
    }
    assert_eq!(moved, [28, 28, 18, 14, 12, 36]);
    let mut again = Plan::default();
    again.begin(&pods(0..6), shards);
    again.rebuild(&view);
    assert_eq!((again.shards, again.size.replicas), (plan.shards, plan.size.replicas));
}

#[test]
fn pods_leave_one_after_the_other() {
    let (mut plan, mut view) = payment_on(6, 6);
    plan.scale(&mut view, 3).expect("enough for three copies");
    let mut left = Vec::new();
    while let Some((shard, wanted)) = plan.next_move(|_| true) {
        plan.place(&mut view, shard, wanted);
        left.extend(plan.shards()[&shard].spare());
        finish(&mut plan, &mut view, shard);
    }
    left.dedup();
    assert_eq!(left, pods([5, 4, 3]));
}

#[test]
fn each_module_can_be_on_some_of_the_pods() {
    let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
    let mut plan = Plan::default();
    let sets = place(&pods(0..5), 24, 3);
    let of = |module| (0..).map(move |no| Shard::new(module, no));
    let first = || sets.iter().cloned().map(Holding::first);
    let shards = of(Module::Payment).zip(first()).chain(of(Module::Stock).zip(first()));
    plan.begin(&pods(0..6), shards.collect());
    let on = |pods, payment, stock| Scale { pods, payment, stock };
    for (to, payment, stock) in [
        (on(5, Some(3), None), 0..3, 0..5),
        (on(6, None, Some(4)), 0..3, 2..6),
        (on(6, Some(6), None), 0..6, 2..6),
        (on(5, None, Some(5)), 0..5, 0..5),
        (on(6, None, None), 0..6, 0..6),
    ] {
        settle(&mut plan, &mut view, to);
        assert!(is_even(&plan, Module::Payment, &pods(payment)), "payment, {to:?}");
        assert!(is_even(&plan, Module::Stock, &pods(stock)), "stock, {to:?}");
    }
    let refused = |plan: &mut Plan, view: &mut State, to| plan.scale(view, to).expect_err("impossible");
    let few = refused(&mut plan, &mut view, on(5, Some(2), None));
    assert_eq!(few, NotScaled::TooFew { pods: 2, replicas: 3 });
    let many = refused(&mut plan, &mut view, on(5, None, Some(6)));
    assert_eq!(many, NotScaled::MoreThanAll { some: 6, pods: 5 });
}

#[test]
fn a_module_that_is_late_moves_one_shard_for_every_three_pods_and_another_only_one() {
    for (to, at_once) in [(4, 1), (5, 1), (6, 2), (9, 3)] {
        let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut plan = Plan::default();
        let of = |module| (0..24).map(move |no| (Shard::new(module, no), Holding::first(pods(0..3))));
        plan.begin(&pods(0..to), of(Module::Payment).chain(of(Module::Stock)).collect());
        let mut receivers = BTreeSet::new();
        while let Some((shard, wanted)) = plan.next_paced_move(|_| true, |_| true, &[Module::Stock], false) {
            let receiver = *wanted.iter().max().unwrap();
            assert!(receivers.insert((shard.module, receiver)), "a pod is sent one shard at a time");
            plan.place(&mut view, shard, wanted);
        }
        let of_stock = receivers.iter().filter(|(module, _)| *module == Module::Stock).count();
        assert_eq!((of_stock, receivers.len()), (at_once, at_once + 1), "{to} pods");
    }
}

#[test]
fn moves_side_by_side_move_no_more_replicas() {
    let (mut plan, mut view) = payment_on(3, 9);
    let mut counts = Vec::new();
    for to in [6, 3, 9, 8, 3] {
        plan.scale(&mut view, to).expect("enough for three copies");
        let (before, mut moving) = (plan.size.replicas, VecDeque::new());
        loop {
            if let Some((shard, wanted)) = plan.next_paced_move(|_| true, |_| true, &[Module::Payment], false)
            {
                plan.place(&mut view, shard, wanted);
                moving.push_back(shard);
            } else if let Some(shard) = moving.pop_front() {
                finish(&mut plan, &mut view, shard);
            } else {
                break;
            }
        }
        assert!(is_even(&plan, Module::Payment, &pods(0..to)), "{to} pods");
        counts.push(plan.size.replicas - before);
    }
    assert_eq!(counts, [36, 36, 48, 8, 45]);
}

#[test]
fn leaders_are_spread_where_groups_of_pods_share_no_shard() {
    let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
    let mut plan = Plan::default();
    // Pods 0, 1, 3 and 4 lead one shard each, and pod 5 leads three.
    let first = [[0, 1, 2], [1, 0, 2], [2, 0, 1], [2, 0, 1], [3, 4, 5], [4, 3, 5]];
    let holdings = first.into_iter().chain([[5, 3, 4]; 3]).map(|wanted| Holding::first(pods(wanted)));
    plan.begin(&pods(0..6), (0..).map(|no| Shard::new(Module::Payment, no)).zip(holdings).collect());
    assert_eq!(settle(&mut plan, &mut view, 6), 0, "no data moves");
    assert!(is_even(&plan, Module::Payment, &pods(0..6)));
}

#[test]
fn no_move_begins_beside_one_that_is_stuck() {
    let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
    let mut plan = Plan::default();
    let payment = |no| Shard::new(Module::Payment, no);
    plan.begin(&pods(0..7), (0..24).map(|no| (payment(no), Holding::first(pods(0..3)))).collect());
    plan.place(&mut view, payment(0), pods([0, 1, 6]));
    assert!(plan.next_paced_move(|_| true, |_| true, &[Module::Payment], false).is_some());
    plan.scale(&mut view, 6).expect("enough for three copies");
    assert_eq!(plan.next_paced_move(|_| true, |_| true, &[Module::Payment], false), None);
    assert_eq!(plan.next_move(|_| true), Some((payment(0), pods(0..3))));
}

#[test]
fn a_move_to_a_pod_that_never_came_is_taken_back() {
    let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
    let mut plan = Plan::default();
    let shard = Shard::new(Module::Payment, 0);
    plan.begin(&pods(0..4), [(shard, Holding::first(pods(0..3)))].into());
    plan.place(&mut view, shard, pods([0, 1, 3]));
    let is_up = |pod: PodId| pod.0 < 3;
    assert_eq!(plan.next_move(is_up), None, "it may yet come");
    plan.scale(&mut view, 3).expect("enough for three copies");
    assert_eq!(plan.left_to_move(is_up), 1);
    assert_eq!(plan.next_move(is_up), Some((shard, pods(0..3))));
    plan.place(&mut view, shard, pods(0..3));
    assert_eq!(plan.next_move(is_up), None);
    let members = plan.shards()[&shard].members();
    plan.placed(&mut view, shard, &members);
    assert!(!plan.is_moving(is_up));
    assert_eq!(plan.forget(&mut view, PodId(3)), Ok(1));
}

#[test]
fn a_pod_that_is_gone_for_good_while_its_shards_move_holds_up_nothing() {
    let payment = |no| Shard::new(Module::Payment, no);
    let is_up = |pod: PodId| pod.0 < 4;
    let next = |disk_lost: bool| {
        let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut plan = Plan::default();
        let shards = (0..6).map(|no| (payment(no), Holding::first(pods([0, 1, 4])))).collect();
        plan.begin(&pods(0..5), shards);
        if disk_lost {
            plan.lost(&mut view, PodId(4));
        } else {
            plan.place(&mut view, payment(0), pods([0, 3, 4]));
        }
        plan.scale(&mut view, 4).expect("enough for three copies");
        assert!(plan.left_to_move(is_up) > 0);
        plan.next_move(is_up)
    };
    assert_eq!(next(true), Some((payment(0), pods([0, 1, 2]))), "nobody refills its new disk");
    assert_eq!(next(false), Some((payment(0), pods([0, 3, 1]))), "p3 may not come while p4 is away");
}

#[test]
fn a_refill_does_not_wait_for_the_destination_of_an_earlier_move() {
    let shard = Shard::new(Module::Payment, 0);
    let redirected = |is_moving: bool, down: u8| {
        let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
        let mut plan = Plan::default();
        plan.begin(&pods(0..4), [(shard, Holding::first(pods(0..3)))].into());
        if is_moving {
            plan.place(&mut view, shard, pods([3, 1, 2]));
        }
        plan.lost(&mut view, PodId(1));
        plan.stuck_move(|pod| pod != PodId(down)).map(|(_, wanted)| wanted)
    };
    assert_eq!(redirected(true, 3), Some(pods(0..3)), "p3 may wait with an empty disk for the refill of p1");
    assert_eq!(redirected(true, 2), None, "a member that is down stays");
    assert_eq!(redirected(true, 1), None, "so does the pod that is refilled");
    assert_eq!(redirected(false, 2), None);
}

#[test]
fn a_refilled_destination_keeps_its_shard_while_an_earlier_destination_is_down() {
    let shard = Shard::new(Module::Payment, 0);
    let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
    let mut plan = Plan::default();
    plan.begin(&pods(0..5), [(shard, Holding::first(pods(0..3)))].into());
    plan.place(&mut view, shard, pods([3, 1, 2]));
    let members = plan.shards()[&shard].members();
    plan.placed(&mut view, shard, &members);
    plan.left(&mut view, shard, Member { pod: PodId(0), disk: 0 }, 1);
    plan.place(&mut view, shard, pods([3, 4, 2]));
    plan.lost(&mut view, PodId(4));
    assert_eq!(plan.stuck_move(|_| true), None);

    let is_up = |pod| pod != PodId(3);
    let (_, wanted) = plan.stuck_move(is_up).expect("p3 is taken for the destination");
    assert_eq!(wanted, pods([1, 4, 2]), "p1 and p2 have the data, and are a majority");
    plan.place(&mut view, shard, wanted);
    assert_eq!(plan.stuck_move(is_up), None, "the move is redirected only once");
}

#[test]
fn a_pod_that_dies_while_it_leaves_holds_up_nothing() {
    let (mut plan, mut view) = payment_on(4, 4);
    plan.scale(&mut view, 3).expect("enough for three copies");
    let is_up = |pod: PodId| pod.0 < 3;
    while let Some((shard, wanted)) = plan.next_move(is_up) {
        plan.place(&mut view, shard, wanted);
        let members = plan.shards()[&shard].members();
        plan.placed(&mut view, shard, &members);
    }
    assert!(plan.shards().values().all(|it| !it.wanted.contains(&PodId(3)) && it.is_placed));
    assert_eq!((plan.is_moving(is_up), plan.left_to_move(is_up)), (false, 0));
    assert_eq!(plan.forget(&mut view, PodId(3)), Ok(18));
}

#[test]
fn the_pod_where_leaders_gather_gets_its_shards_first_if_it_is_to_hold_all() {
    let takers = |to, gathered| {
        let (mut plan, mut view) = payment_on(6, 6);
        plan.scale(&mut view, to).expect("enough for three copies");
        let mut takers: Vec<PodId> = Vec::new();
        while let Some((shard, wanted)) = plan.next_paced_move(|_| true, |_| true, &[], gathered) {
            takers.extend(wanted.iter().filter(|pod| !plan.shards()[&shard].wanted.contains(pod)));
            plan.place(&mut view, shard, wanted);
            finish(&mut plan, &mut view, shard);
        }
        assert!(is_even(&plan, Module::Payment, &pods(0..to)));
        takers
    };
    assert_eq!(takers(3, true)[..12], [PodId(0); 12]);
    assert_ne!(takers(3, false)[..12], [PodId(0); 12]);
    assert_eq!(takers(3, true).len(), 36);
    assert_eq!(takers(4, true), takers(4, false));
}
