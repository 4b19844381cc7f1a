//! Tests of each lasting condition by itself, with tighter bounds than the seeds have.

use crate::adapter::Input;
use crate::conditions::{BACKLOG_BYTES_MAX, Conditions, LONG_HISTORY, ROUND_TRIP_US_MAX};
use crate::net::Pair;
use crate::run::until;
use crate::scenario::{LONG_LOG, Replication, Scenario};
use crate::setting::talks;
use crate::world::World;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

const AWAY: usize = 2;
const SECOND_US: u64 = 1_000_000;
/// The rate of a thin link, in bytes a second.
const RATE: u64 = 30_000;

fn steady() -> Scenario {
    Scenario { shards: 4, ..Scenario::steady(Replication::Paxos, Replication::Quorum) }
}

fn world(scenario: Scenario, seed: u64) -> World {
    let mut world = World::with_faults(scenario, Vec::new(), ChaCha8Rng::seed_from_u64(seed), talks());
    world.weather.settles_by(u64::MAX / 2);
    world
}

fn run(world: &mut World, span_us: u64) {
    until(world, world.now_us + span_us, |_| false).expect("nothing spins");
}

/// Runs until all pods but the absent one are ready and all shards commit, and returns how long that took.
fn recovery_us(world: &mut World, within_us: u64) -> u64 {
    let began_us = world.now_us;
    loop {
        run(world, 10_000);
        let unrecovered = world.unrecovered();
        if unrecovered.is_empty() {
            return world.now_us - began_us;
        }
        assert!(world.now_us - began_us < within_us, "no recovery within {within_us} µs: {unrecovered:#?}");
    }
}

/// The pods that lead any shard, as `pod` sees it.
fn leaders(world: &World, pod: usize) -> Vec<Option<u8>> {
    world.pods[pod].status().expect("it runs").shards.iter().map(|shard| shard.leader).collect()
}

fn at_distance(round_trip_us: u64, seed: u64) -> World {
    let conditions = Conditions::at_distance(3, round_trip_us);
    let mut world = world(Scenario { conditions, operations: 400, ..steady() }, seed);
    recovery_us(&mut world, 2 * SECOND_US + 15 * round_trip_us);
    run(&mut world, 5 * SECOND_US);
    world
}

#[test]
fn a_majority_elects_its_leaders_within_a_few_round_trips() {
    for (seed, round_trip_us) in (0..).zip([1_000, 40_000, 90_000, 200_000, ROUND_TRIP_US_MAX]) {
        let mut world = at_distance(round_trip_us, seed);
        world.absent = Some(0);
        world.kill(0, false, 0);
        recovery_us(&mut world, 300_000 + 5 * round_trip_us);
    }
}

#[test]
fn a_distant_pod_hands_over_before_it_stops() {
    let all_far = Conditions::at_distance(3, ROUND_TRIP_US_MAX);
    let mut one_far = all_far.clone();
    (one_far.round_trips_us[1][2], one_far.round_trips_us[2][1]) = (0, 0);
    for conditions in [all_far, one_far] {
        let mut world = world(Scenario { conditions, operations: 400, ..steady() }, 1);
        run(&mut world, 10 * SECOND_US);
        // Pod 1 stays as the only other pod that may lead.
        world.input(2, Input::Drain(true));
        world.input(1, Input::HandOver);
        let by_us = world.now_us + SECOND_US + 6 * ROUND_TRIP_US_MAX;
        run(&mut world, 10_000);
        until(&mut world, by_us, |world| world.pods[1].has_handed_over()).expect("nothing spins");
        assert!(world.pods[1].has_handed_over(), "{:?}", leaders(&world, 1));
    }
}

/// The pre-votes that a pod was granted before it was cut off arrive only when a leader is at work again.
#[test]
fn a_distant_pod_that_was_cut_off_deposes_no_leader() {
    let mut world = at_distance(ROUND_TRIP_US_MAX, 1);
    // Nobody hears anybody, so all pods ask for pre-votes.
    (0..3).for_each(|pod| world.isolate(pod, false, false));
    run(&mut world, 3 * SECOND_US);
    // The others grant the pre-votes of the pod that is away, but their answers are held up.
    [(AWAY, 0), (AWAY, 1)].into_iter().for_each(|(from, to)| world.heal(Pair { from, to }));
    run(&mut world, SECOND_US);
    [(0, 1), (1, 0)].into_iter().for_each(|(from, to)| world.heal(Pair { from, to }));
    run(&mut world, 10 * SECOND_US);
    let ballots = |world: &World| {
        let status = world.pods[0].status().expect("it runs");
        status.shards.into_iter().map(|shard| shard.ballot).collect::<Vec<_>>()
    };
    let before = ballots(&world);
    world.mend();
    run(&mut world, SECOND_US);
    assert_eq!(ballots(&world), before);
}

/// A cluster whose clients have shopped while a pod was away, and are done.
fn after_an_absence(scenario: Scenario) -> World {
    let mut world = world(Scenario { operations: 3_000, users: 40, items: 40, ..scenario }, 7);
    run(&mut world, SECOND_US);
    world.absent = Some(AWAY);
    world.kill(AWAY, false, 0);
    until(&mut world, 100 * SECOND_US, |world| world.clients.all_idle()).expect("nothing spins");
    run(&mut world, SECOND_US);
    world.absent = None;
    world
}

#[test]
fn a_small_pod_catches_up_on_more_than_its_memory_holds() {
    let conditions = Conditions { are_pods_small: true, ..Conditions::default() };
    let mut world = after_an_absence(Scenario { conditions, ..steady() });
    world.start(AWAY);
    recovery_us(&mut world, 5 * SECOND_US);
    assert!(world.counts.copies >= 6, "most shards need a snapshot");
}

#[test]
fn a_pod_without_room_for_a_snapshot_waits_and_says_so() {
    let mut world = after_an_absence(steady());
    world.pods[AWAY].disk.set_room(Some(100));
    world.start(AWAY);
    run(&mut world, 5 * SECOND_US);
    let before = world.net.sent_bytes[AWAY];
    run(&mut world, 5 * SECOND_US);
    let why = world.pods[AWAY].status().expect("it runs").not_ready;
    assert!(why.iter().any(|it| it.contains("waits for room on its disk")), "{why:?}");
    assert_eq!(world.pods[AWAY].disk.staged_bytes(), 0, "what did not fit is deleted");
    assert!(world.net.sent_bytes[AWAY] - before < 200_000, "its peers keep sending snapshots");

    world.pods[AWAY].disk.set_room(None);
    recovery_us(&mut world, 10 * SECOND_US);
}

/// The snapshots of all shards take seconds, in which the clients write more than the shards keep of their logs.
#[test]
fn a_shard_that_has_arrived_stays_caught_up() {
    let conditions = Conditions { are_pods_small: true, ..Conditions::default() };
    let busy = Scenario { operations: 20_000, users: 40, items: 40, think_us: 100_000, ..steady() };
    let mut world = world(Scenario { conditions, backlog_bytes_max: Some(BACKLOG_BYTES_MAX), ..busy }, 7);
    run(&mut world, SECOND_US);
    world.absent = Some(AWAY);
    world.kill(AWAY, false, 0);
    run(&mut world, 60 * SECOND_US);
    world.net.conditions.rates = vec![None, None, Some(4 * RATE)];
    world.absent = None;
    world.start(AWAY);
    let took_us = recovery_us(&mut world, 30 * SECOND_US);
    println!("{} snapshots in {took_us} µs", world.counts.copies);
    assert!(!world.clients.all_idle(), "the shop has sold all the time");
    assert!((6..=8).contains(&world.counts.copies), "no shard gets a second snapshot");
}

/// The bytes that a pod gets until it has caught up over a link of this rate, and the time that it takes.
fn catch_up(scenario: &Scenario, rate: u64) -> (usize, u64) {
    let mut world =
        after_an_absence(Scenario { backlog_bytes_max: Some(BACKLOG_BYTES_MAX), ..scenario.clone() });
    world.net.conditions.rates = vec![None, None, Some(rate)];
    let (before, overflows) = (world.net.sent_bytes[AWAY], world.counts.overflows);
    world.start(AWAY);
    let took_us = recovery_us(&mut world, 100 * SECOND_US);
    assert_eq!(world.counts.overflows, overflows, "no link is cut for its full queue");
    (world.net.sent_bytes[AWAY] - before, took_us)
}

#[test]
fn a_thin_link_carries_each_byte_about_once() {
    let from_the_log = Scenario { history_bytes_max: 4 * LONG_HISTORY, log_bytes_max: LONG_LOG, ..steady() };
    for scenario in [from_the_log, steady()] {
        let (sent_bytes, took_us) = catch_up(&scenario, RATE);
        let (needed_bytes, _) = catch_up(&scenario, 1_000 * RATE);
        println!("{sent_bytes} bytes in {took_us} µs, where a fast link carries {needed_bytes}");
        assert!(needed_bytes > BACKLOG_BYTES_MAX, "the pod has missed more than a queue holds");
        assert!(2 * sent_bytes < 3 * needed_bytes, "{sent_bytes} bytes for {needed_bytes}");
        assert!(took_us < 2 * sent_bytes as u64 * SECOND_US / RATE, "the link is idle");
    }
}
