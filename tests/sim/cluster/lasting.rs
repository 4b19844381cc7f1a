//! Tests of each lasting condition by itself, with tighter bounds than the seeds have.

use crate::adapter::{Input, catch_up_bytes_max};
use crate::conditions::{BACKLOG_BYTES_MAX, Conditions, LONG_HISTORY, ROUND_TRIP_US_MAX};
use crate::net::Pair;
use crate::run::until;
use crate::scenario::{LONG_LOG, Replication, Scenario};
use crate::setting::talks;
use crate::world::World;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

pub const AWAY: usize = 2;
pub const SECOND_US: u64 = 1_000_000;
/// The rate of a thin link, in bytes a second.
pub const RATE: u64 = 30_000;

pub fn steady() -> Scenario {
    Scenario { shards: 4, ..Scenario::steady(Replication::Paxos, Replication::Quorum) }
}

pub fn world(scenario: Scenario, seed: u64) -> World {
    let mut world = World::with_faults(scenario, Vec::new(), ChaCha8Rng::seed_from_u64(seed), talks());
    world.weather.settles_by(u64::MAX / 2);
    world
}

pub fn run(world: &mut World, span_us: u64) {
    until(world, world.now_us + span_us, |_| false).expect("nothing spins");
}

/// Runs until all pods but the absent one are ready and all shards commit, and returns how long that took.
pub fn recovery_us(world: &mut World, within_us: u64) -> u64 {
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
        let mut world = world(Scenario { conditions, operations: 50_000, shards: 1, ..steady() }, 1);
        run(&mut world, 3 * SECOND_US);
        // The clients stay at the other pods, so entries are on their way to pod 0 all the time.
        world.pods[0].is_closed = true;
        run(&mut world, 3 * SECOND_US);
        // Pod 0 stays as the only pod that may lead.
        world.input(2, Input::HandOver);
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
pub fn after_an_absence(scenario: Scenario) -> World {
    let mut world = world(Scenario { operations: 3_000, users: 40, items: 40, ..scenario }, 7);
    run(&mut world, SECOND_US);
    world.absent = Some(AWAY);
    world.kill(AWAY, false, 0);
    until(&mut world, 100 * SECOND_US, |world| world.clients.all_idle()).expect("nothing spins");
    run(&mut world, SECOND_US);
    world.absent = None;
    world
}

/// Restarts the pods that run, which then lack the entries that they have kept for the absent one.
pub fn forget_missed_entries(mut world: World) -> World {
    world.absent = Some(AWAY);
    for pod in (0..world.pods.len()).filter(|&pod| pod != AWAY) {
        world.kill(pod, false, 0);
        world.start(pod);
    }
    run(&mut world, 5 * SECOND_US);
    (world.absent, world.counts.copies) = (None, 0);
    world
}

#[test]
fn a_small_pod_catches_up_on_more_than_its_memory_holds() {
    let conditions = Conditions { are_pods_small: true, ..Conditions::default() };
    let mut world = forget_missed_entries(after_an_absence(Scenario { conditions, ..steady() }));
    world.start(AWAY);
    recovery_us(&mut world, 5 * SECOND_US);
    assert!(world.counts.copies >= 6, "most shards need a snapshot");
}

/// Pod 0 leads all its shards, and so sends their snapshots one after the other.
#[test]
fn shards_that_need_the_returning_pod_get_their_snapshots_first() {
    const DEAD: u8 = 3;
    let four = Scenario { pods: 4, formed: 4, payment_pods: 4, stock_pods: 4, ..steady() };
    let backlog_bytes_max = Some(BACKLOG_BYTES_MAX);
    let scenario = Scenario { shards: 16, gathered: true, backlog_bytes_max, ..four };
    let mut world = forget_missed_entries(after_an_absence(scenario));
    world.absent = Some(DEAD.into());
    world.kill(DEAD.into(), false, 0);
    // Until its leader misses the dead pod, no shard is known to need the returning one.
    run(&mut world, SECOND_US);
    world.net.conditions.rates = vec![None, None, Some(2 * RATE), None];
    world.start(AWAY);
    let payment = |world: &World, pod: usize| {
        let shards = world.pods[pod].status().expect("it runs").shards.into_iter();
        shards.filter(|it| it.module == "payment" && it.replicas.contains(&0) && it.replicas.contains(&2))
    };
    let at_pod_0: Vec<_> = payment(&world, 0).collect();
    // Counts pod 0's payment shards that the returning pod still lacks, with or without the dead pod.
    let waiting = |world: &World, with_dead_pod: bool| {
        let lacking =
            payment(world, AWAY).zip(&at_pod_0).filter(|(here, there)| here.applied < there.applied);
        lacking.filter(|(here, _)| here.replicas.contains(&DEAD) == with_dead_pod).count()
    };
    let (others, by_us) = (waiting(&world, false), world.now_us + 30 * SECOND_US);
    while waiting(&world, true) > 0 {
        assert!(world.now_us < by_us, "the shards without a majority get no snapshots");
        run(&mut world, 10_000);
    }
    let still_waiting = waiting(&world, false);
    assert!(2 * still_waiting >= others.max(1), "only {still_waiting} of {others} other shards have waited");
    recovery_us(&mut world, 30 * SECOND_US);
}

/// Starts a small pod that has missed some thousand requests, behind a link of this rate. The clients go on shopping.
fn returning_under_load(scenario: Scenario, rate: u64) -> World {
    let conditions = Conditions { are_pods_small: true, ..Conditions::default() };
    let busy = Scenario { operations: 50_000, users: 40, items: 40, conditions, ..scenario };
    let mut world = world(Scenario { backlog_bytes_max: Some(BACKLOG_BYTES_MAX), ..busy }, 7);
    run(&mut world, SECOND_US);
    world.absent = Some(AWAY);
    world.kill(AWAY, false, 0);
    let away_us = 600 * world.scenario.think_us;
    run(&mut world, away_us);
    let mut world = forget_missed_entries(world);
    world.net.conditions.rates = vec![None, None, Some(rate)];
    world.start(AWAY);
    world
}

/// The snapshots of all shards take seconds, in which the clients write more than the shards keep of their logs.
#[test]
fn a_shard_that_has_arrived_stays_caught_up() {
    let mut world = returning_under_load(Scenario { think_us: 100_000, ..steady() }, 4 * RATE);
    recovery_us(&mut world, 30 * SECOND_US);
    assert!(!world.clients.all_idle(), "the shop has sold all the time");
    assert!(
        (7..=9).contains(&world.counts.copies),
        "{} snapshots for 8 shards and the cluster group",
        world.counts.copies
    );
}

/// A pod that has just started behind a link of this rate, in a busy shop. Its clients go to the other pods.
fn returning_to_a_busy_shop(rate: u64) -> World {
    let mut world = returning_under_load(Scenario { think_us: 10_000, shards: 1, ..steady() }, rate);
    world.input(AWAY, Input::Drain(true));
    world.pods[AWAY].is_closed = true;
    world
}

/// The most memory that any pod now takes for retained entries, and for snapshots.
pub fn catch_up_bytes(world: &World) -> (usize, usize) {
    let of_each = world.pods.iter().filter_map(|pod| Some(pod.node()?.catch_up_bytes()));
    of_each.fold((0, 0), |most, (retained, walks)| (most.0.max(retained), most.1.max(walks)))
}

/// Makes the link slower than the writes, and later fast again. Returns the peaks of [`catch_up_bytes`] in between. Each round
/// of each pod asserts their limits.
fn peaks_while_behind(world: &mut World) -> (usize, usize) {
    world.net.conditions.rates[AWAY] = Some(RATE / 8);
    let mut peaks = (0, 0);
    for _ in 0..200 {
        run(world, 100_000);
        let (retained, walks) = catch_up_bytes(world);
        peaks = (peaks.0.max(retained), peaks.1.max(walks));
    }
    world.net.conditions.rates.clear();
    world.pods[AWAY].is_closed = false;
    recovery_us(world, 30 * SECOND_US);
    peaks
}

#[test]
fn a_connected_pod_that_falls_behind_needs_no_snapshot() {
    let mut world = returning_to_a_busy_shop(100 * RATE);
    run(&mut world, 2 * SECOND_US);
    let copies = world.counts.copies;
    world.net.conditions.rates[AWAY] = Some(RATE);
    run(&mut world, SECOND_US);
    world.net.conditions.rates.clear();
    run(&mut world, 5 * SECOND_US);
    recovery_us(&mut world, 5 * SECOND_US);
    assert_eq!(world.counts.copies, copies);
}

#[test]
fn a_leader_keeps_a_bounded_log_for_a_pod_that_cannot_keep_up() {
    let mut world = returning_to_a_busy_shop(100 * RATE);
    run(&mut world, 2 * SECOND_US);
    let ((retained, _), (retained_max, _)) =
        (peaks_while_behind(&mut world), catch_up_bytes_max(&world.scenario));
    assert!(2 * retained > retained_max, "{retained} bytes are far from the limit");
}

#[test]
fn a_snapshot_that_cannot_keep_up_takes_bounded_memory() {
    let mut world = returning_to_a_busy_shop(2 * RATE);
    let by_us = world.now_us + 30 * SECOND_US;
    until(&mut world, by_us, |world| catch_up_bytes(world).1 > 2_000).expect("nothing spins");
    let ((_, walks), (_, walks_max)) = (peaks_while_behind(&mut world), catch_up_bytes_max(&world.scenario));
    assert!(
        (walks_max / 2..=walks_max).contains(&walks),
        "{walks} bytes are far from the limit, or above it"
    );
}

/// What a pod gets until it has caught up.
#[derive(Debug)]
struct CatchUp {
    /// All bytes. They include heartbeats and pings, which go on for as long as the catch-up takes.
    bytes: usize,
    data_bytes: usize,
    took_us: u64,
}

fn catch_up(scenario: &Scenario, rate: u64) -> CatchUp {
    let mut world =
        after_an_absence(Scenario { backlog_bytes_max: Some(BACKLOG_BYTES_MAX), ..scenario.clone() });
    world.net.conditions.rates = vec![None, None, Some(rate)];
    (world.net.sent_bytes[AWAY], world.net.data_bytes[AWAY]) = (0, 0);
    let overflows = world.counts.overflows;
    world.start(AWAY);
    let took_us = recovery_us(&mut world, 100 * SECOND_US);
    assert_eq!(world.counts.overflows, overflows, "no link is cut for its full queue");
    CatchUp { bytes: world.net.sent_bytes[AWAY], data_bytes: world.net.data_bytes[AWAY], took_us }
}

#[test]
fn a_thin_link_carries_each_byte_about_once() {
    let from_the_log = Scenario { history_bytes_max: 4 * LONG_HISTORY, log_bytes_max: LONG_LOG, ..steady() };
    for scenario in [from_the_log, steady()] {
        let (thin, fast) = (catch_up(&scenario, RATE), catch_up(&scenario, 1_000 * RATE));
        assert!(fast.bytes > BACKLOG_BYTES_MAX, "the pod has missed more than a queue holds");
        assert!(4 * thin.data_bytes < 5 * fast.data_bytes, "data is repeated: {thin:?}, {fast:?}");
        assert!(thin.bytes < 2 * fast.bytes, "{thin:?}, {fast:?}");
        assert!(thin.took_us < 2 * thin.bytes as u64 * SECOND_US / RATE, "the link is idle");
    }
}
