//! Tests of a pod whose disk has no room for a snapshot.

use crate::conditions::BACKLOG_BYTES_MAX;
use crate::faults::{Fault, Kind};
use crate::lasting::{
    AWAY, SECOND_US, after_an_absence, forget_missed_entries, recovery_us, run, steady, world,
};
use crate::run::until;
use crate::scenario::Scenario;
use crate::setting::talks;
use crate::world::World;
use kassa_contract::status::Status;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

fn status(world: &World, pod: usize) -> Status {
    world.pods[pod].status().expect("it runs")
}

fn says_that_it_waits(status: &Status) -> bool {
    status.not_ready.iter().any(|it| it.contains("waits for room on its disk"))
}

#[test]
fn a_pod_without_room_for_a_snapshot_waits_quietly_and_says_so() {
    // The network counts bytes only if its queues have a limit.
    let mut world = after_an_absence(Scenario { backlog_bytes_max: Some(BACKLOG_BYTES_MAX), ..steady() });
    world.pods[AWAY].disk.set_room(Some(100));
    world.start(AWAY);
    run(&mut world, 5 * SECOND_US);
    let before = world.net.data_bytes[AWAY];
    assert!(before > 0, "snapshots have begun");
    run(&mut world, 20 * SECOND_US);
    assert!(says_that_it_waits(&status(&world, AWAY)), "{:?}", status(&world, AWAY).not_ready);
    assert_eq!(world.pods[AWAY].disk.staged_bytes(), 0, "what did not fit is deleted");
    assert_eq!(world.net.data_bytes[AWAY], before, "its peers keep sending snapshots");

    run(&mut world, 45 * SECOND_US);
    assert!(world.net.data_bytes[AWAY] > before, "it tries again after a minute");
    world.pods[AWAY].disk.set_room(None);
    recovery_us(&mut world, 5 * SECOND_US);
    assert_eq!(status(&world, AWAY).waits_for_room, None);
}

/// A merge takes all room from the pod that has been away, just after its first snapshot has begun.
fn with_a_merge_during_a_snapshot() -> World {
    let mut world = after_an_absence(Scenario { backlog_bytes_max: Some(BACKLOG_BYTES_MAX), ..steady() });
    world = forget_missed_entries(world);
    world.start(AWAY);
    let by_us = world.now_us + 5 * SECOND_US;
    until(&mut world, by_us, |world| world.pods[AWAY].disk.staged_bytes() > 0).expect("nothing spins");
    world.pods[AWAY].disk.set_room(Some(0));
    world.pods[AWAY].disk.set_merging(true);
    run(&mut world, SECOND_US);
    let staged_bytes = world.pods[AWAY].disk.staged_bytes();
    run(&mut world, 5 * SECOND_US);
    assert!(staged_bytes > 0, "the snapshot is dropped");
    assert_eq!(world.pods[AWAY].disk.staged_bytes(), staged_bytes, "chunks are taken without room");
    world
}

#[test]
fn a_snapshot_goes_on_after_a_merge_has_given_its_room_back() {
    let mut world = with_a_merge_during_a_snapshot();
    world.pods[AWAY].disk.set_room(None);
    world.pods[AWAY].disk.set_merging(false);
    recovery_us(&mut world, 5 * SECOND_US);
}

#[test]
fn a_snapshot_is_dropped_if_the_merge_brings_no_room_or_takes_long() {
    for (is_merging, within_us) in [(false, SECOND_US), (true, 3 * SECOND_US)] {
        let mut world = with_a_merge_during_a_snapshot();
        world.pods[AWAY].disk.set_merging(is_merging);
        run(&mut world, within_us);
        assert!(says_that_it_waits(&status(&world, AWAY)), "{:?}", status(&world, AWAY).not_ready);
        assert_eq!(world.pods[AWAY].disk.staged_bytes(), 0, "what did not fit is deleted");
    }
}

#[test]
fn a_voter_that_needs_a_snapshot_for_a_few_entries_is_never_ready() {
    let mut world = world(Scenario { operations: 80, history_bytes_max: 0, ..steady() }, 7);
    run(&mut world, SECOND_US / 10);
    world.absent = Some(AWAY);
    world.kill(AWAY, false, 0);
    until(&mut world, 100 * SECOND_US, |world| world.clients.all_idle()).expect("nothing spins");
    let mut world = forget_missed_entries(world);
    world.pods[AWAY].disk.set_room(Some(0));
    world.start(AWAY);
    let by_us = world.now_us + 5 * SECOND_US;
    until(&mut world, by_us, |world| status(world, AWAY).not_ready.is_empty()).expect("nothing spins");
    let status = status(&world, AWAY);
    let lacks = status.shards.iter().map(|shard| shard.committed - shard.applied).max();
    assert!((Some(1)..=Some(64)).contains(&lacks), "it lacks {lacks:?} entries");
    assert!(says_that_it_waits(&status), "{:?}", status.not_ready);

    world.pods[AWAY].disk.set_room(None);
    recovery_us(&mut world, 5 * SECOND_US);
}

/// Otherwise a scale-down onto full disks would take all pods that stay away from their clients.
#[test]
fn a_pod_to_which_no_shard_can_move_stays_ready_and_says_so() {
    let four = Scenario { pods: 4, formed: 4, payment_pods: 4, stock_pods: 4, operations: 3_000, ..steady() };
    let shrinks = Fault { at_us: 3 * SECOND_US, for_us: 0, kind: Kind::Scale(3.into()) };
    let mut world = World::with_faults(four, vec![shrinks], ChaCha8Rng::seed_from_u64(7), talks());
    world.weather.settles_by(u64::MAX / 2);
    recovery_us(&mut world, 2 * SECOND_US);
    world.pods.iter().for_each(|pod| pod.disk.set_room(Some(0)));
    for _ in 0..150 {
        run(&mut world, SECOND_US / 10);
        (0..3).for_each(|pod| assert_eq!(status(&world, pod).not_ready, [""; 0]));
    }
    assert!((0..3).any(|pod| status(&world, pod).waits_for_room.is_some()));

    world.pods.iter().for_each(|pod| pod.disk.set_room(None));
    run(&mut world, SECOND_US);
    assert!((0..3).all(|pod| status(&world, pod).waits_for_room.is_none()));
}
