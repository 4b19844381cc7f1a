//! Tests of the entries that leaders keep for an absent pod.

use crate::adapter::catch_up_bytes_max;
use crate::lasting::{AWAY, SECOND_US, after_an_absence, catch_up_bytes, recovery_us, run, steady};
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
