//! A member that returns far behind, where catching up is paced.

use crate::paxos::cluster::Cluster;
use bytes::Bytes;
use kassa_protocols::ids::PodId;
use kassa_protocols::paxos::{Replica, Timing};
use kassa_protocols::time::Span;

const LEADER: PodId = PodId(1);
const FOLLOWER: PodId = PodId(2);
const RETURNING: PodId = PodId(3);
const MISSED: u64 = 2_000;

fn propose(cluster: &mut Cluster, entries: u64, pause: Span) {
    for _ in 0..entries {
        cluster.propose(LEADER, Bytes::from_static(b"command")).expect("it leads");
        cluster.run(pause);
    }
}

fn applied(cluster: &mut Cluster, pod: PodId) -> u64 {
    cluster.pod(pod).replica.as_ref().map_or(0, Replica::applied)
}

/// A cluster in which a member has just returned, and 100 entries were chosen since.
fn catching_up(missed: u64) -> Cluster {
    let mut cluster = Cluster::new(3, 0, false, Timing { paces_catch_up: true, ..Timing::default() });
    cluster.ids().into_iter().for_each(|pod| cluster.start(pod));
    cluster.run(Span::from_millis(500));
    cluster.crash(RETURNING, 0);
    propose(&mut cluster, missed, Span::from_millis(1));
    cluster.start(RETURNING);
    propose(&mut cluster, 100, Span::from_millis(5));
    cluster
}

#[test]
fn a_member_catches_up_three_times_as_fast_as_the_log_grows() {
    let mut cluster = catching_up(MISSED);
    let before = applied(&mut cluster, RETURNING);
    propose(&mut cluster, 100, Span::from_millis(5));
    assert_eq!(applied(&mut cluster, RETURNING) - before, 300);
    propose(&mut cluster, MISSED / 2, Span::from_millis(5));
    assert!(applied(&mut cluster, LEADER) - applied(&mut cluster, RETURNING) <= 1);
}

#[test]
fn a_member_that_is_needed_catches_up_at_once() {
    let mut cluster = catching_up(MISSED);
    let before = applied(&mut cluster, LEADER);
    cluster.crash(FOLLOWER, 0);
    propose(&mut cluster, 22, Span::from_millis(5));
    assert_eq!(applied(&mut cluster, LEADER), before + 22, "within two heartbeats");
}

#[test]
fn a_large_backlog_ends_under_light_load() {
    let mut cluster = catching_up(5 * MISSED);
    propose(&mut cluster, 400, Span::from_millis(40));
    assert!(applied(&mut cluster, LEADER) - applied(&mut cluster, RETURNING) <= 1, "within 16 s");
}

/// Its own requests for entries are not answered, so the leader has to send them again.
#[test]
fn a_paced_member_gets_what_was_lost_on_its_way() {
    let mut cluster = catching_up(MISSED);
    cluster.cut(LEADER, RETURNING, true);
    propose(&mut cluster, 20, Span::from_millis(5));
    cluster.cut(LEADER, RETURNING, false);
    propose(&mut cluster, MISSED / 2 + 200, Span::from_millis(5));
    assert!(applied(&mut cluster, LEADER) - applied(&mut cluster, RETURNING) <= 1);
}

#[test]
fn a_paced_member_helps_to_elect_the_next_leader() {
    let mut cluster = catching_up(MISSED);
    cluster.crash(LEADER, 0);
    cluster.run(Span::from_millis(100));
    assert_eq!(cluster.leaders(), [FOLLOWER]);
    assert!(cluster.agrees());
}
