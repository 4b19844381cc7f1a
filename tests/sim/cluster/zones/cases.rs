//! Situations with zones that random runs rarely reach.

use crate::adapter::{Message, Outcome, Status};
use crate::conditions::Conditions;
use crate::faults::{Fault, Kind};
use crate::run::{lead, until};
use crate::scenario::{Commit, Replication, Scenario};
use crate::setting::{cases, talks};
use crate::steps::Steps;
use crate::world::{World, pod_id};
use kassa_contract::request::{NotForgotten, Op, Refusal};
use kassa_protocols::paxos;
use kassa_protocols::startup_quorum::StartupQuorum;
use kassa_shop::plan::Holding;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use std::cell::Cell;

pub(super) fn in_zones(zones: &[u8], formed: usize) -> Scenario {
    Scenario {
        pods: zones.len(),
        zones: zones.iter().copied().map(Some).collect(),
        formed,
        payment_pods: formed,
        stock_pods: formed,
        shards: 3,
        commit: Commit::Reserve,
        operations: 300,
        think_us: 200_000,
        faults_end_us: 8_000_000,
        ..Scenario::steady(Replication::Paxos, Replication::Quorum)
    }
}

/// A cluster under load that has just been told to grow from three pods to these zones.
fn growing(zones: &[u8], seed: u64) -> World {
    grow(in_zones(zones, 3), seed)
}

fn grow(scenario: Scenario, seed: u64) -> World {
    let size = pod_id(scenario.pods).0;
    let grows = Fault { at_us: 1_000_000, for_us: 0, kind: Kind::Scale(size.into()) };
    let mut world = World::with_faults(scenario, vec![grows], ChaCha8Rng::seed_from_u64(seed), talks());
    world.weather.settles_by(u64::MAX / 2);
    world.comes_to(|world| world.size.is_some());
    world.done(0, Op::Scale(size.into())).expect("the fault may have asked a pod that does not run");
    world
}

/// A cluster without zones that has just been told to grow by pod 3, which is far from the others.
fn growing_by_a_far_pod() -> World {
    let mut conditions = Conditions::at_distance(4, 0);
    (0..3).for_each(|pod| {
        (conditions.round_trips_us[pod][3], conditions.round_trips_us[3][pod]) = (300_000, 300_000)
    });
    grow(Scenario { zones: Vec::new(), conditions, ..in_zones(&[0; 4], 3) }, 0)
}

/// A cluster under load that has grown from three pods, and has spread its shards over these zones.
fn grown(zones: &[u8], seed: u64) -> World {
    let mut world = growing(zones, seed);
    let has_grown = |world: &World| world.statuses().len() == zones.len() && world.moves().is_empty();
    assert!(
        world.comes_to(|world| has_grown(world) && world.unspread().is_empty()),
        "{:?}",
        world.unspread()
    );
    world
}

/// Runs until the links to pods 1 and 2 are down. Before that, the plan may begin a move that needs those pods.
fn notice_the_silence(world: &mut World) {
    let has_link = |status: &Status| status.peers.iter().any(|it| it.up && [1, 2].contains(&it.pod));
    assert!(world.comes_to(|world| !world.statuses().iter().any(has_link)));
}

#[test]
fn all_founders_are_refilled_in_other_zones() {
    for seed in 0..cases(1, 20) {
        let mut world = grown(&[0, 0, 0, 1, 2], seed);
        // The cluster has just called its shards spread. Former members may still hold their replicas.
        world.destroy_zone(0, 100_000);
        assert!(world.passes_roll_call(3), "no pod can restart");
        let ran = lead(&mut world).unwrap_or_else(|wrong| panic!("seed {seed}: {wrong}"));
        assert_eq!(ran.counts.replaced_disks, 5, "two pods have joined, and three were refilled");
    }
}

/// The voters are pods 0, 3 and 4. Pod 1's new zone allows five voters, but none can be added while pod 0 is lost.
#[test]
fn a_refill_does_not_wait_for_another_pod_of_the_lost_zone() {
    let mut world = grown(&[0, 0, 0, 1, 2], 0);
    world.destroy_disk(0, super::FOR_GOOD_US);
    world.destroy_disk(1, 0);
    world.scenario.zones[1] = Some(1);
    assert!(world.comes_to(|world| world.is_whole(1)), "pod 1 waits for pod 0");
    lead(&mut world).unwrap();
}

/// The voters are pods 0, 1 and 3. After the scale-down, pod 2 is to vote instead of pod 3.
#[test]
fn a_lost_zone_is_refilled_after_a_scale_down() {
    let mut world = grown(&[0, 1, 1, 2], 0);
    world.destroy_disk(1, super::FOR_GOOD_US);
    world.destroy_disk(2, 1_000_000);
    notice_the_silence(&mut world);
    world.size = Some(3.into());
    world.done(0, Op::Scale(3.into())).expect("two of three voters run");
    assert!(world.comes_to(|world| world.is_whole(2)), "pod 2 waits for pod 1");
    lead(&mut world).unwrap();
}

/// The voters are pods 0, 1 and 3. Once pod 3 is in the zone of pod 0, pod 2 is to vote instead, but cannot while pod 1 is lost.
#[test]
fn a_refill_does_not_wait_for_a_new_vote() {
    let mut world = grown(&[0, 1, 1, 2], 0);
    world.destroy_disk(1, super::FOR_GOOD_US);
    world.destroy_disk(2, 3_000_000);
    notice_the_silence(&mut world);
    world.scenario.zones[3] = Some(0);
    world.kill(3, false, 0);
    assert!(world.comes_to(|world| world.is_whole(2)), "pod 2 waits for pod 1");
}

/// Pod 3 is yet to get its vote, which takes a change of members. Pod 1 is replaced only after pod 3's refill.
#[test]
fn a_refill_does_not_wait_for_a_member_that_waits_for_it() {
    // Pod 3 is far away, so the plan gives it a shard before it has caught up with the cluster group.
    let mut world = growing_by_a_far_pod();
    let has_a_shard =
        |world: &World| world.pods[0].node().is_some_and(|it| it.shards().plan().holds(pod_id(3)));
    until(&mut world, 5_000_000, has_a_shard).expect("nothing spins");
    world.destroy_disk(1, 8_000_000);
    world.destroy_disk(3, 0);
    assert!(
        world.comes_to(|world| !world.pods[3].is_lost()) && world.pods[1].is_lost(),
        "pod 3 is replaced first"
    );
    world.comes_to(|world| !world.pods[1].is_lost());
    assert!(world.comes_to(|world| world.is_whole(1) && world.is_whole(3)), "each pod waits for the other");
}

/// A shard of pod 1 is moving to pod 3 when pod 1's disk is replaced. Pod 3 is replaced only after that refill.
#[test]
fn a_refill_does_not_wait_for_a_destination_that_waits_for_it() {
    // Pod 3 is far away, so that the move takes a while.
    let mut world = growing_by_a_far_pod();
    let is_shared = |holding: &Holding| {
        !holding.is_placed && [1, 3].iter().all(|&pod| holding.wanted.contains(&pod_id(pod)))
    };
    let is_moving = |world: &World| {
        world.pods[0].node().is_some_and(|it| it.shards().plan().shards().values().any(is_shared))
    };
    until(&mut world, 20_000_000, is_moving).expect("nothing spins");
    assert!(is_moving(&world));
    world.destroy_disk(1, 0);
    until(&mut world, 40_000_000, |world| !world.pods[1].is_lost()).expect("nothing spins");
    world.destroy_disk(3, 0);
    assert!(is_moving(&world) && !world.is_whole(1), "the move has outlasted the replacement");
    world.comes_to(|world| !world.pods[3].is_lost());
    assert!(world.comes_to(|world| world.is_whole(1) && world.is_whole(3)), "each pod waits for the other");
}

/// Five voters are wanted, but pod 4 is down. Pod 3 must not get its vote alone, or two of four voters would be in one zone.
#[test]
fn a_refill_adds_no_fourth_voter_while_the_fifth_is_down() {
    // Only in some seeds does pod 3 catch up while the others still list it as waiting.
    (0..12).for_each(adds_no_fourth_voter);
}

fn adds_no_fourth_voter(seed: u64) {
    let mut world = growing(&[0, 1, 2, 0, 1], seed);
    let wants_five = |world: &World| {
        world
            .pods
            .iter()
            .filter_map(|pod| pod.node())
            .any(|it| it.shards().plan().cluster_voters().len() == 5)
    };
    until(&mut world, 5_000_000, wants_five).expect("nothing spins");
    world.kill(4, true, 12_000_000);
    world.destroy_disk(3, 0);
    let has_four = |world: &World| {
        let mut shards = world.statuses().into_iter().flat_map(|it| it.shards);
        shards.any(|it| it.module == "cluster" && it.replicas.len() == 4)
    };
    assert!(!world.comes_to(has_four), "seed {seed}");
    assert!(!world.pods[3].is_lost(), "the refill has begun");
    lead(&mut world).unwrap();
}

/// Runs until the cluster group's leader, which must be one of `pods`, has no move left. `look` sees every round.
fn settle(steps: &mut Steps, pods: &[usize], mut look: impl FnMut(&[Status])) {
    let is_settled = (0..20_000).any(|_| {
        steps.step();
        let statuses: Vec<Status> = pods.iter().map(|&pod| steps.nodes[pod].status()).collect();
        look(&statuses);
        let has_voters = |it: &Status| it.plan.deciding.iter().all(|&pod| pod < it.plan.pods);
        statuses.iter().any(|it| it.plan.left_to_move == Some(0) && has_voters(it))
    });
    assert!(is_settled, "the moves do not end");
}

pub(super) fn settled(scenario: &Scenario) -> Steps {
    let mut steps = Steps::of(scenario);
    settle(&mut steps, &[0], |_| {});
    steps
}

#[test]
fn a_move_has_four_members_for_a_few_round_trips() {
    let mut steps = settled(&Scenario { shards: 6, ..in_zones(&[0, 1, 2, 0, 1, 2], 6) });
    steps.run(2_000);
    // Most offers of leadership are lost, so that a new replica is ready before a leaving leader has handed over.
    let offers = Cell::new(0);
    steps.loses = Box::new(move |_, _, message| {
        matches!(message, Message::Paxos { message: paxos::Message::Offer(_), .. })
            && offers.replace(offers.get() + 1) % 3 < 2
    });
    steps.done(0, Op::Scale(3.into()));
    let (mut rounds, mut longest) = (0, 0);
    settle(&mut steps, &[0, 1, 2, 3, 4, 5], |statuses| {
        let mut shards = statuses.iter().flat_map(|it| &it.shards);
        rounds = if shards.any(|it| it.replicas.len() == 4) { rounds + 1 } else { 0 };
        longest = longest.max(rounds);
    });
    assert!((1..=8).contains(&longest), "four members for {longest} rounds");
}

#[test]
fn a_lost_zone_with_two_of_five_members_can_be_forgotten() {
    let mut steps = settled(&Scenario { copies: 5, ..in_zones(&[0, 0, 0, 0, 1, 2, 2], 7) });
    let has_both = |replicas: &[u8]| replicas.contains(&5) && replicas.contains(&6);
    assert!(steps.nodes[5].status().shards.iter().all(|it| has_both(&it.replicas)));
    steps.kill(5);
    steps.kill(6);
    steps.done(0, Op::Scale(5.into()));
    settle(&mut steps, &[0], |_| {});
    for pod in [5, 6] {
        steps.done(0, Op::Forget(pod_id(pod)));
    }
}

#[test]
fn a_scale_down_onto_a_lost_zone_can_be_taken_back() {
    let mut steps = settled(&in_zones(&[0, 0, 1, 1, 2], 5));
    steps.kill(0);
    steps.kill(1);
    steps.run(1_000);
    steps.done(2, Op::Scale(3.into()));
    steps.run(1_000);
    steps.done(2, Op::Scale(5.into()));
}

/// Scales down to `size` while the pods `lost` are down, until the status of pod 1 shows `has_ended`. Then kills the leaving pods.
fn shrinks_without(zones: &[u8], lost: &[usize], size: u8, has_ended: impl Fn(Status) -> bool) {
    let mut steps = settled(&Scenario { shards: 4, ..in_zones(zones, zones.len()) });
    lost.iter().for_each(|&pod| steps.kill(pod));
    steps.run(1_000);
    steps.done(1, Op::Scale(size.into()));
    let ends = (0..300).any(|_| {
        steps.run(100);
        has_ended(steps.nodes[1].status())
    });
    assert!(ends, "the scale-down waits for {lost:?}");
    (size.into()..zones.len()).for_each(|pod| steps.kill(pod));
    steps.run(1_000);
    steps.done(1, Op::Scale(size.into()));
    steps.done(1, Op::CreateUser);
}

#[test]
fn a_scale_down_ends_while_a_zone_is_down() {
    shrinks_without(&[0, 1, 2, 0, 1, 2], &[0, 3], 5, |it| !it.plan.is_needed(5));
}

#[test]
fn two_leaving_voters_of_three_are_replaced_while_the_third_is_down() {
    shrinks_without(&[0, 0, 0, 1, 2], &[0], 3, |Status { plan, .. }| {
        plan.deciding.iter().all(|&pod| pod < 3) && plan.moving == 0 && plan.held[&1] + plan.held[&2] == 16
    });
}

/// The voters are pods 0, 3 and 4. Payment is on the first three pods, and stock on the last three.
#[test]
fn a_voter_without_shards_is_needed_until_it_is_replaced() {
    let mut steps =
        settled(&Scenario { payment_pods: 3, stock_pods: 3, ..in_zones(&[0, 0, 0, 1, 2, 0, 0], 7) });
    steps.run(1_000);
    [1, 2, 3].into_iter().for_each(|pod| steps.kill(pod));
    steps.run(1_000);
    steps.done(0, Op::Scale(3.into()));
    let plan = steps.nodes[0].status().plan;
    assert!(plan.held[&3] == 0 && plan.is_needed(3), "{plan:?}");
    let client = steps.ask(0, Op::Forget(pod_id(3)));
    let why = NotForgotten::IsNeeded { pod: pod_id(3), shards: 1 };
    assert_eq!(steps.outcome(client), Outcome::Refused(Refusal::NotForgotten(why)));
}

/// Two disks of the same age cannot tell whether the cluster has gone on without them.
#[test]
fn starting_voters_vouch_for_each_other_only_outside_the_zone_of_the_first_pods() {
    let start_alone = |zones: &[u8], pods: &[usize]| {
        let mut steps = settled(&in_zones(zones, 5));
        steps.run(1_000);
        let voters = |pod: usize| steps.nodes[pod].named_voters().into_iter().collect();
        pods.iter().any(|&me| {
            let peers = (0..5).filter(|&pod| pod != me).map(pod_id).collect();
            let mut quorum = StartupQuorum::new(pod_id(me), voters(me), peers, 3);
            pods.iter().for_each(|&pod| quorum.hear(pod_id(pod), voters(pod), false));
            quorum.has_majority()
        })
    };
    assert!(start_alone(&[0, 0, 0, 1, 2], &[3, 4]));
    assert!(!start_alone(&[0, 0, 0, 1, 2], &[0, 3]));
    assert!(!start_alone(&[0, 1, 2, 0, 1], &[0, 3, 4]));
}
