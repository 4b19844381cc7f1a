//! An idle shard goes *quiet*: it stops its heartbeats. These tests check that it wakes in time for a
//! request, and when its leader dies or hangs.

use crate::adapter::{ClientId, Input, Outcome, Request};
use crate::net::Pair;
use crate::run::until;
use crate::scenario::{LONG_LOG, NEVER_US, QUIET_AFTER_US, Replication, Scenario};
use crate::setting::talks;
use crate::wide::Traffic;
use crate::world::World;
use kassa_contract::money::Money;
use kassa_contract::request::Op;
use kassa_protocols::ids::OpId;
use kassa_protocols::placement::shard_of;
use kassa_protocols::time::Span;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;

const BUYER: u64 = 1 << 59;
const SHARDS: u16 = 12;
const USERS: u64 = 40;
/// Within this time, all leaders have moved to their preferred pods and are idle.
const SETTLED_US: u64 = 9_000_000;
const SECOND_US: u64 = 1_000_000;
/// How often the leader of a quiet shard repeats its `Quiet` message.
const RENEW_US: u64 = 5 * SECOND_US;
/// The time allowed to replace a dead leader. It is below the election time-out, because broken links reveal
/// the death at once.
const DEAD_US: u64 = 100_000;
/// The time allowed to replace a hung leader: an election time-out, plus an election with its syncs.
const HUNG_US: u64 = 350_000;

/// A cluster that has users, and has been idle for some seconds.
fn idle(pods: usize, seed: u64) -> World {
    idle_with(pods, SHARDS, seed, QUIET_AFTER_US)
}

fn idle_with(pods: usize, shards: u16, seed: u64, quiet_after_us: u64) -> World {
    let scenario = Scenario {
        pods,
        formed: pods,
        payment_pods: pods,
        stock_pods: pods,
        quiet_after_us,
        shards,
        clients: 0,
        operations: 0,
        log_bytes_max: LONG_LOG,
        ..Scenario::steady(Replication::Paxos, Replication::Quorum)
    };
    let mut world = World::with_faults(scenario, Vec::new(), ChaCha8Rng::seed_from_u64(seed), talks());
    run(&mut world, SECOND_US);
    ask(&mut world, 0, vec![Op::LoadUsers { n: USERS, credit: Money::whole(1) }]);
    run(&mut world, SETTLED_US + seed * 137_000);
    world
}

fn run(world: &mut World, for_us: u64) {
    until(world, world.now_us + for_us, |_| false).expect("nothing spins");
}

fn send(world: &mut World, pod: usize, ops: Vec<Op>) {
    let began_us = world.now_us;
    for (number, op) in (0..).zip(ops) {
        let client = ClientId(BUYER + began_us * USERS + number);
        let deadline = world.pods[pod].clock.read(began_us) + Span::from_millis(30_000);
        let request = Request::new(op, OpId(u128::from(client.0)));
        world.input(pod, Input::Request { client, request, deadline });
    }
}

/// Sends all `ops` to `pod` at once. Returns the microseconds until the last answer, on the cluster's slowest
/// clock.
fn ask(world: &mut World, pod: usize, ops: Vec<Op>) -> u64 {
    let (began_us, count) = (world.now_us, ops.len());
    send(world, pod, ops);
    until(world, began_us + 60 * SECOND_US, |world| world.answers.len() == count).expect("nothing spins");
    let answers = std::mem::take(&mut world.answers);
    assert!(
        answers.len() == count && answers.iter().all(|it| matches!(it.1, Outcome::Done(_))),
        "{answers:?}"
    );
    let passed = world.pods.iter().map(|pod| pod.clock.read(world.now_us).since(pod.clock.read(began_us)).0);
    passed.min().expect("there are pods")
}

/// One `AddFunds` for each user, which together write to all payment shards.
fn top_ups() -> Vec<Op> {
    (0..USERS).map(|user| Op::AddFunds { user: user.to_string().into(), amount: Money::whole(1) }).collect()
}

/// Runs for 10 s. Returns the frames sent per pod and second, and the kinds of their messages.
fn traffic(world: &mut World) -> (u64, Vec<String>) {
    world.traffic = Some(Traffic::default());
    run(world, 10 * SECOND_US);
    let traffic = world.traffic.take().expect("it was measured");
    (traffic.frames / 10 / world.pods.len() as u64, traffic.kinds.into_keys().collect())
}

#[test]
fn idle_shards_have_no_heartbeats_before_and_after_work() {
    for pods in [3, 9] {
        let (awake, _) = traffic(&mut idle_with(pods, SHARDS, 1, NEVER_US));
        let mut world = idle(pods, 1);
        for _ in 0..2 {
            let (frames, kinds) = traffic(&mut world);
            assert!(!kinds.iter().any(|kind| kind.ends_with("Heartbeat")), "{pods} pods: {kinds:?}");
            assert!(frames * 8 < awake, "{pods} pods send {frames} frames, and {awake} with heartbeats");
            assert!(ask(&mut world, 1, top_ups()) < 30_000, "a quiet shard answers as fast as any");
            run(&mut world, 2 * SECOND_US);
        }
    }
}

/// Each pod sells about 12 carts a second, which keeps nearly all shards awake.
#[test]
fn twelve_pods_send_few_frames_under_a_light_load() {
    const FRAMES_MAX: u64 = 750;
    let (mut world, n, price) = (idle_with(12, 24, 1, QUIET_AFTER_US), 288, Money::whole(1));
    ask(&mut world, 0, vec![Op::LoadItems { n, stock: 1_000, price }]);
    ask(&mut world, 0, vec![Op::LoadUsers { n, credit: Money::whole(1_000) }]);
    ask(&mut world, 0, vec![Op::LoadOrders { n, n_items: n, n_users: n, item_price: price }]);
    run(&mut world, 2 * SECOND_US);
    for (cart, pod) in (0..n).zip((0..12).cycle()) {
        if cart == n / 2 {
            world.traffic = Some(Traffic::default());
        }
        send(&mut world, pod, vec![Op::Checkout(cart.to_string().into())]);
        let until_us = world.now_us + 2 * SECOND_US / n;
        while world.step(until_us) {}
    }
    let Traffic { frames, kinds, .. } = world.traffic.take().expect("it was measured");
    run(&mut world, SECOND_US);
    assert_eq!(world.answers.iter().filter(|it| matches!(it.1, Outcome::Done(_))).count() as u64, n);
    println!("a pod sends {} frames a second", frames / 12);
    assert!(frames / 12 <= FRAMES_MAX, "{kinds:?}");
}

/// For each pod, lets `end` kill or hang that pod in an idle cluster. Writes to all payment shards through
/// the next pod must then finish within `limit_us`.
fn assert_replaced_within(limit_us: u64, end: impl Fn(&mut World, usize)) {
    for pods in [3, 7] {
        for gone in 0..pods {
            let mut world = idle(pods, gone as u64);
            end(&mut world, gone);
            let took_us = ask(&mut world, (gone + 1) % pods, top_ups());
            assert!(took_us < limit_us, "without pod {gone} of {pods}, a request took {took_us} µs");
        }
    }
}

#[test]
fn the_dead_leader_of_a_quiet_shard_is_replaced_at_once() {
    assert_replaced_within(DEAD_US, |world, pod| world.kill(pod, false, 100 * SECOND_US));
}

#[test]
fn the_hung_leader_of_a_quiet_shard_costs_one_time_out() {
    assert_replaced_within(HUNG_US, |world, pod| world.pods[pod].paused_until_us = 100 * SECOND_US);
}

/// Twelve pods are more than a pod pings on an ordinary beat.
#[test]
fn a_waiting_client_makes_a_pod_ping_all_its_peers() {
    let mut world = idle(12, 1);
    world.pods[1..].iter_mut().for_each(|pod| pod.paused_until_us = 100 * SECOND_US);
    world.traffic = Some(Traffic::default());
    send(&mut world, 0, top_ups());
    let until_us = world.now_us + 10_000;
    while world.step(until_us) {}
    let (pings, _) = world.traffic.expect("it was measured").kinds["Ping"];
    assert_eq!(pings, 11);
}

#[test]
fn a_hung_leader_among_twelve_pods_costs_one_time_out() {
    for hung in [7, 11] {
        let mut world = idle(12, hung as u64);
        world.pods[hung].paused_until_us = 100 * SECOND_US;
        let took_us = ask(&mut world, (hung + 1) % 12, top_ups());
        println!("without pod {hung}, a request took {took_us} µs");
        assert!(took_us < HUNG_US);
    }
}

/// A single request goes to a pod without a replica of its shard. The followers stay quiet until that pod
/// alerts them.
#[test]
fn a_pod_without_a_replica_has_a_hung_leader_replaced() {
    for user in 0..4 {
        let mut world = idle(7, user);
        let no = shard_of(user.to_string().as_bytes(), SHARDS).0;
        let mut shards = world.pods.iter().flat_map(|pod| pod.status().expect("it runs").shards);
        let shard = shards.find(|it| it.module == "payment" && it.shard == no).expect("some pod has it");
        let asked = (0..).find(|pod| !shard.replicas.contains(pod)).expect("there are more pods");
        world.pods[usize::from(shard.leader.expect("it is led"))].paused_until_us = 100 * SECOND_US;
        let top_up = Op::AddFunds { user: user.to_string().into(), amount: Money::whole(1) };
        let took_us = ask(&mut world, asked.into(), vec![top_up]);
        assert!(took_us < HUNG_US, "the request of user {user} took {took_us} µs");
    }
}

#[test]
fn a_hung_leader_is_replaced_though_nobody_asks() {
    let mut world = idle(3, 1);
    world.pods[0].paused_until_us = 100 * SECOND_US;
    run(&mut world, 3 * SECOND_US);
    let shards = world.pods[1].status().expect("it runs").shards;
    assert!(shards.iter().all(|shard| matches!(shard.leader, Some(1 | 2))), "{shards:?}");
}

/// A follower wakes because its link to the other follower breaks. It must not mistake the quiet leader for a
/// dead one.
#[test]
fn a_follower_that_wakes_keeps_its_leader() {
    let mut world = idle(3, 1);
    let led_by_0 = |world: &World| -> BTreeSet<_> {
        let shards = world.pods[1].status().expect("it runs").shards.into_iter();
        shards.filter(|shard| shard.leader == Some(0)).map(|shard| (shard.module, shard.shard)).collect()
    };
    let (before, until_us) = (led_by_0(&world), world.now_us + 2 * SECOND_US);
    // Pod 1 stays awake for as long as the link is down.
    world.net.cut(Pair { from: 1, to: 2 });
    world.reset(Pair { from: 1, to: 2 }, 0);
    assert!(!before.is_empty(), "pod 0 leads its share");
    while world.step(until_us) {
        // A count would not do, since pod 0 also takes over shards of pod 2.
        assert!(led_by_0(&world).is_superset(&before), "pod 1 has given up a leader that is well");
    }
}

/// The leader may go quiet before it looks for a successor. Its followers hear of the stop, and wake it.
#[test]
fn a_pod_that_is_told_to_stop_while_it_renews_the_quiet_hands_over() {
    let mut world = idle(3, 1);
    let beats = |world: &World| world.pods[0].clock.read(world.now_us).0 / RENEW_US;
    let asks_for_quiet = |world: &World| {
        world.traffic.as_ref().is_some_and(|it| it.kinds.keys().any(|kind| kind.ends_with("Quiet")))
    };
    let (before, until_us) = (beats(&world), world.now_us + 60 * SECOND_US);
    while beats(&world) == before || !asks_for_quiet(&world) {
        if beats(&world) == before {
            world.traffic = Some(Traffic::default());
        }
        assert!(world.step(until_us), "the quiet is never renewed");
    }
    world.input(0, Input::HandOver);
    run(&mut world, SECOND_US / 2);
    let shards = world.pods[1].status().expect("it runs").shards;
    assert!(shards.iter().all(|shard| matches!(shard.leader, Some(1 | 2))), "{shards:?}");
}
