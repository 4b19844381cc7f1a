//! Tests of the entries that leaders keep for an absent pod.

use crate::adapter::{Input, catch_up_bytes_max};
use crate::conditions::{BACKLOG_BYTES_MAX, Conditions};
use crate::lasting::{
    AWAY, RATE, SECOND_US, after_an_absence, catch_up_bytes, recovery_us, run, steady, world,
};
use crate::scenario::{SHORT_HISTORY, Scenario};

/// Pods with the usual budget for retained entries, whose history is hardly longer than a short one.
fn with_large_budget() -> Scenario {
    Scenario { history_bytes_max: 8 * SHORT_HISTORY, ..steady() }
}

/// The absent pod has led some shards, and has followed in the others.
#[test]
fn a_short_outage_needs_no_snapshot() {
    let mut world = after_an_absence(with_large_budget());
    assert!(catch_up_bytes(&world).0 > 8 * world.scenario.history_bytes_max, "the histories are outgrown");
    world.start(AWAY);
    recovery_us(&mut world, 5 * SECOND_US);
    assert_eq!(world.counts.copies, 0);
    run(&mut world, SECOND_US);
    assert_eq!(catch_up_bytes(&world).0, 0, "the entries go once the pod has them");
}

#[test]
fn an_outage_beyond_the_budget_needs_snapshots() {
    let mut world = after_an_absence(steady());
    assert!(catch_up_bytes(&world).0 <= catch_up_bytes_max(&world.scenario).0);
    world.start(AWAY);
    recovery_us(&mut world, 5 * SECOND_US);
    assert!(world.counts.copies >= 6, "most shards have let go");
}

/// Pod 0 leads all its shards. It keeps entries for a dead pod until its budget is full, and then also for a slow one.
#[test]
fn a_connected_pod_comes_before_an_absent_one() {
    const SLOW: usize = 1;
    const DEAD: usize = 4;
    let conditions = Conditions { are_pods_small: true, ..Conditions::default() };
    let five = Scenario { pods: 5, formed: 5, payment_pods: 5, stock_pods: 5, gathered: true, ..steady() };
    let busy = Scenario { operations: 50_000, think_us: 10_000, users: 40, items: 40, conditions, ..five };
    let mut world = world(Scenario { backlog_bytes_max: Some(BACKLOG_BYTES_MAX), ..busy }, 7);
    run(&mut world, SECOND_US);
    world.input(SLOW, Input::Drain(true));
    world.pods[SLOW].is_closed = true;
    run(&mut world, 3 * SECOND_US);
    let (copies, bytes_max) = (world.counts.copies, catch_up_bytes_max(&world.scenario).0);
    world.absent = Some(DEAD);
    world.kill(DEAD, false, 0);
    while catch_up_bytes(&world).0 < bytes_max * 9 / 10 {
        assert!(!world.clients.all_idle(), "the budget never fills up");
        run(&mut world, 10_000);
    }
    world.net.conditions.rates = vec![None, Some(RATE / 4), None, None, None];
    run(&mut world, SECOND_US / 2);
    world.net.conditions.rates.clear();
    run(&mut world, 3 * SECOND_US);
    assert_eq!(world.counts.copies, copies);
}
