//! Tests of one pod that is far from the other two, over a link without a rate limit. Its round trip may vary, or change for good.

use crate::adapter::{ClientId, Input, Message, Outcome, Request};
use crate::conditions::{Conditions, JITTER_US_MAX, LARGE_PART_BYTES, LONG_HISTORY, ROUND_TRIP_US_MAX};
use crate::lasting::{AWAY as FAR, SECOND_US, after_an_absence, recovery_us, run, steady, world};
use crate::scenario::{LONG_LOG, Scenario};
use crate::steps::Steps;
use crate::world::World;
use kassa_contract::request::{Op, UserId};
use kassa_node::message::Response;
use kassa_protocols::ids::{Module, OpId};
use kassa_protocols::paxos;
use kassa_protocols::time::Time;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;

/// A scenario whose pods catch up from the log, and whose links count their bytes.
fn roomy() -> Scenario {
    Scenario {
        history_bytes_max: 16 * LONG_HISTORY,
        log_bytes_max: LONG_LOG,
        copy_part_bytes: LARGE_PART_BYTES,
        backlog_bytes_max: Some(32 << 20),
        ..steady()
    }
}

/// A shop that has sold for a while, with the far pod at this round trip.
fn selling(round_trip_us: u64, scenario: Scenario, seed: u64) -> World {
    let conditions =
        Conditions { distant_from_us: SECOND_US, ..Conditions::with_far_pod(FAR, round_trip_us) };
    let mut world = world(Scenario { conditions, operations: 50_000, ..scenario }, seed);
    world.pods[FAR].is_closed = true;
    run(&mut world, 6 * SECOND_US);
    world
}

#[test]
fn a_pod_keeps_up_when_its_round_trip_changes_and_begins_to_vary() {
    for (shortest_us, longest_us) in [(40_000, 170_000), (70_000, 270_000)] {
        let busy = Scenario { gathered: true, think_us: 2_000, users: 40, items: 40, ..roomy() };
        let mut world = selling(10_000, busy, 1);
        let jitter_us = longest_us - shortest_us;
        world.net.conditions = Conditions { jitter_us, ..Conditions::with_far_pod(FAR, longest_us) };
        world.net.data_bytes.fill(0);
        run(&mut world, 15 * SECOND_US);
        let (near, far) = (world.net.data_bytes[1], world.net.data_bytes[FAR]);
        assert!(near > 1 << 20, "the shop has written only {near} bytes");
        assert!(10 * far > 9 * near, "from {shortest_us} µs on, the far pod got {far} of {near} bytes");
    }
}

/// Starts the far pod, and returns how long it takes to catch up.
fn catch_up_us(mut world: World, jitter_us: u64) -> u64 {
    world.net.conditions = Conditions { jitter_us, ..Conditions::with_far_pod(FAR, ROUND_TRIP_US_MAX) };
    world.start(FAR);
    recovery_us(&mut world, 200 * SECOND_US)
}

#[test]
fn a_varying_round_trip_slows_a_catch_up_by_half_at_most() {
    let [steady_us, varying_us] =
        [0, JITTER_US_MAX].map(|jitter_us| catch_up_us(after_an_absence(roomy()), jitter_us));
    assert!(2 * varying_us <= 3 * steady_us, "{varying_us} µs instead of {steady_us}");
}

/// Carts are fetched one request after the other, and no stream of entries widens the window for them.
#[test]
fn a_single_shard_catches_up_within_a_few_dozen_round_trips() {
    const CARTS: u64 = 2_000;
    let mut world = world(Scenario { shards: 1, operations: 0, ..roomy() }, 1);
    run(&mut world, 3 * SECOND_US);
    world.absent = Some(FAR);
    world.kill(FAR, false, 0);
    run(&mut world, SECOND_US);
    for cart in 0..CARTS {
        let client = ClientId(1 << 40 | cart);
        let request = Request::new(Op::CreateOrder(UserId::of_index(cart)), OpId(client.0.into()));
        world.input(0, Input::Request { client, request, deadline: Time::NEVER });
        run(&mut world, 1_000);
    }
    run(&mut world, SECOND_US);
    let created = world.answers.iter().filter(|(_, outcome)| matches!(outcome, Outcome::Done(_)));
    assert_eq!(created.count() as u64, CARTS);
    world.absent = None;
    let round_trips = catch_up_us(world, 0) / ROUND_TRIP_US_MAX;
    assert!(round_trips <= 24, "{round_trips} round trips");
}

/// For how many of a hundred looks in five seconds the far pod turns clients away.
fn refusals(world: &mut World) -> usize {
    let refuses = |_: &_| {
        run(world, 50_000);
        let refuses = world.pods[FAR].refuses_clients(world.now_us);
        assert_eq!(world.pods[FAR].status().expect("it runs").aside, refuses, "the status tells otherwise");
        refuses
    };
    (0..100).filter(refuses).count()
}

fn calm() -> Scenario {
    Scenario { think_us: 50_000, ..steady() }
}

#[test]
fn a_pod_that_is_only_far_away_serves_and_leads_nothing() {
    for round_trip_us in [25_000, 100_000, ROUND_TRIP_US_MAX] {
        let mut world = selling(round_trip_us, calm(), 1);
        assert_eq!(refusals(&mut world), 0, "at {round_trip_us} µs");
        let status = world.pods[FAR].status().expect("it runs");
        assert_eq!(status.lagging, [status.pod]);
        assert!(status.shards.iter().all(|shard| shard.leader != Some(status.pod)));
    }
}

#[test]
fn a_far_pod_turns_clients_away_while_its_disk_is_slow() {
    let mut world = selling(100_000, calm(), 1);
    world.pods[FAR].slow = 100;
    run(&mut world, 2 * SECOND_US);
    assert_eq!(refusals(&mut world), 100);
    world.pods[FAR].slow = 1;
    run(&mut world, 3 * SECOND_US);
    assert_eq!(refusals(&mut world), 0);
}

#[test]
fn a_short_pause_turns_no_clients_away_from_a_far_pod() {
    let mut world = selling(100_000, calm(), 1);
    world.pods[FAR].paused_until_us = world.now_us + 200_000;
    assert_eq!(refusals(&mut world), 0);
}

#[test]
fn a_pod_that_is_too_far_away_turns_clients_away() {
    assert_eq!(refusals(&mut selling(3 * ROUND_TRIP_US_MAX, calm(), 1)), 100);
}

#[test]
fn no_far_candidate_gives_up_when_the_near_leader_hangs() {
    // The distance is there from the start, so that the far pod has no backlog.
    let conditions = Conditions::with_far_pod(FAR, ROUND_TRIP_US_MAX);
    let mut world = world(Scenario { conditions, gathered: true, operations: 50_000, ..calm() }, 1);
    world.pods[FAR].is_closed = true;
    run(&mut world, 6 * SECOND_US);
    let shards = |world: &World| world.pods[1].status().expect("it runs").shards;
    let (began_us, mut ballots) = (world.now_us, BTreeSet::new());
    world.pods[0].paused_until_us = u64::MAX / 2;
    while shards(&world).iter().any(|shard| shard.behind || shard.leader <= Some(0)) {
        assert!(world.now_us - began_us < 8 * ROUND_TRIP_US_MAX, "no leaders");
        run(&mut world, 10_000);
        ballots.extend(shards(&world).into_iter().map(|shard| (shard.module, shard.shard, shard.ballot)));
    }
    // Both pods may stand at once, but neither has to stand twice.
    let candidate = |ballot: &str| ballot.split_once('.').expect("a round and a member").1.to_owned();
    let candidacies = ballots.iter().map(|(module, no, ballot)| (module, no, candidate(ballot)));
    assert_eq!(BTreeSet::from_iter(candidacies).len(), ballots.len(), "{ballots:?}");
}

/// A stall delays an answer to a ping. At this distance, each answer is remembered for two seconds.
#[test]
fn a_stall_each_second_does_not_keep_all_leaders_on_one_pod() {
    let sell_with_stalls = |world: &mut World| {
        for _ in 0..8 {
            let until_us = world.now_us + 250_000;
            world.pods.iter_mut().for_each(|pod| pod.paused_until_us = until_us);
            run(world, SECOND_US);
        }
        let shards = world.pods[0].status().expect("it runs").shards;
        BTreeSet::from_iter(shards.iter().filter_map(|shard| shard.leader))
    };
    let conditions = Conditions::at_distance(3, ROUND_TRIP_US_MAX);
    let mut world = world(Scenario { conditions, operations: 50_000, ..calm() }, 1);
    run(&mut world, 5 * SECOND_US);
    (1..3).for_each(|pod| world.input(pod, Input::Drain(true)));
    assert_eq!(sell_with_stalls(&mut world), [0].into());
    (1..3).for_each(|pod| world.input(pod, Input::Drain(false)));
    assert_eq!(sell_with_stalls(&mut world), [0, 1, 2].into());
}

/// Counts the messages for which `is_counted` holds from now on, and loses none.
fn count(
    steps: &mut Steps,
    is_counted: impl Fn(usize, usize, &Message) -> bool + 'static,
) -> Rc<Cell<usize>> {
    let count = Rc::new(Cell::new(0));
    let counted = count.clone();
    steps.loses = Box::new(move |from, to, message| {
        counted.update(|count| count + usize::from(is_counted(from, to, message)));
        false
    });
    count
}

/// At a distance, a call that is sent back costs a round trip, and is then too old for a new stamp.
#[test]
fn a_new_leader_sends_no_waiting_call_back() {
    let mut steps = Steps::of(&Scenario { shards: 1, gathered: true, ..steady() });
    let add = Op::AddStock { item: steps.item(1, 1), units: 1 };
    (1..3).for_each(|pod| drop(steps.done(pod, add.clone())));
    let sent_back = count(&mut steps, |from, to, message| {
        from != to && matches!(message, Message::Response { response: Response::Stale, .. })
    });
    steps.paused[0] = u32::MAX;
    let clients = [1, 2].map(|pod| steps.ask(pod, add.clone()));
    steps.run(1_000);
    assert!(clients.iter().all(|client| matches!(steps.replies.get(client), Some(Outcome::Done(_)))));
    assert_eq!(sent_back.get(), 0);
}

/// The answer to a ping waits out the pause, so the paused pod measures a round trip of that length.
#[test]
fn a_pause_does_not_delay_the_next_request_for_entries() {
    let mut steps = Steps::of(&Scenario { shards: 1, gathered: true, ..steady() });
    let add = Op::AddStock { item: steps.item(1, 1), units: 1 };
    let pings =
        count(&mut steps, |from, to, it| (from, to) == (FAR, 0) && matches!(it, Message::Ping { .. }));
    while pings.get() == 0 {
        steps.step();
    }
    steps.paused[FAR] = 5_000;
    steps.run(10);
    steps.loses = Box::new(|_, to, _| to == FAR);
    steps.done(0, add);
    while steps.paused[FAR] > 0 {
        steps.step();
    }
    steps.run(60);
    // Heartbeats tell the pod that it is behind, but no entries reach it.
    let requests = Rc::new(Cell::new(0));
    steps.loses = Box::new({
        let requests = requests.clone();
        move |_, to, it| {
            let Message::Paxos { shard, message, .. } = it else { return false };
            let is_request = matches!(message, paxos::Message::CatchUp { .. });
            requests.set(requests.get() + u32::from(is_request && shard.module == Module::Stock));
            is_request || to == FAR && !matches!(message, paxos::Message::Heartbeat { .. })
        }
    });
    steps.run(2_000);
    assert!(requests.get() >= 2, "it has asked {} times", requests.get());
}
