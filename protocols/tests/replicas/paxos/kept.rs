//! The entries that a replica keeps for its peers, and when it lets go of them.

use crate::paxos::cluster::Cluster;
use bytes::Bytes;
use kassa_protocols::ids::PodId;
use kassa_protocols::paxos::{HISTORY_BYTES_MAX, Replica, Timing};
use kassa_protocols::time::Span;

const LEADER: PodId = PodId(1);
const FOLLOWER: PodId = PodId(2);
const ABSENT: PodId = PodId(3);

fn running() -> Cluster {
    let mut cluster = Cluster::new(3, 0, false, Timing::default());
    cluster.ids().into_iter().for_each(|pod| cluster.start(pod));
    cluster.run(Span::from_millis(500));
    cluster
}

/// Has the leader choose twice as much as a history holds.
fn outgrow_history(cluster: &mut Cluster) {
    let leader = cluster.leaders()[0];
    for _ in 0..8 {
        cluster.propose(leader, Bytes::from(vec![b'x'; HISTORY_BYTES_MAX / 4])).expect("it leads");
        cluster.run(Span::from_millis(60));
    }
}

fn retained_bytes(cluster: &mut Cluster, pod: PodId) -> usize {
    cluster.pod(pod).replica.as_ref().map_or(0, Replica::retained_bytes)
}

fn after_an_outage() -> Cluster {
    let mut cluster = running();
    cluster.crash(ABSENT, 0);
    outgrow_history(&mut cluster);
    cluster.run(Span::from_millis(10_000));
    assert!(retained_bytes(&mut cluster, LEADER) >= HISTORY_BYTES_MAX);
    assert_eq!(retained_bytes(&mut cluster, FOLLOWER), 0);
    cluster
}

#[test]
fn the_entries_for_an_absent_member_go_once_it_has_them() {
    let mut cluster = after_an_outage();
    cluster.start(ABSENT);
    cluster.run(Span::from_millis(500));
    assert!(cluster.agrees() && !cluster.trace.iter().any(|line| line.contains("installs a snapshot")));
    assert_eq!(retained_bytes(&mut cluster, LEADER), 0);
}

#[test]
fn the_entries_for_an_absent_member_go_once_it_is_removed() {
    let mut cluster = after_an_outage();
    cluster.want(vec![LEADER, FOLLOWER], &[]);
    cluster.run(Span::from_millis(5_000));
    assert_eq!(retained_bytes(&mut cluster, LEADER), 0);
}

#[test]
fn the_entries_for_an_absent_member_go_once_it_has_a_new_disk() {
    let mut cluster = after_an_outage();
    cluster.lose_disk(ABSENT);
    cluster.replace(ABSENT);
    cluster.tell(LEADER);
    assert_eq!(retained_bytes(&mut cluster, LEADER), 0);
}

#[test]
fn a_leader_that_has_let_go_keeps_nothing_until_the_member_reports() {
    let mut cluster = after_an_outage();
    cluster.step(LEADER, |leader, _| Replica::release_least_useful([leader].into_iter()));
    // The link comes up, and breaks before the member says anything.
    for up in [true, false] {
        cluster.step(LEADER, |leader, now| leader.link(now, ABSENT, up));
    }
    outgrow_history(&mut cluster);
    assert_eq!(retained_bytes(&mut cluster, LEADER), 0);

    cluster.start(ABSENT);
    cluster.run(Span::from_millis(1_000));
    cluster.crash(ABSENT, 0);
    outgrow_history(&mut cluster);
    assert!(retained_bytes(&mut cluster, LEADER) >= HISTORY_BYTES_MAX);
}

/// Three shards share a budget. The one that retains the most is the last to give way.
#[test]
fn entries_for_absent_members_go_before_those_that_a_connected_peer_fetches() {
    let mut fetched = running();
    fetched.step(FOLLOWER, |follower, _| follower.snapshot_taken(ABSENT));
    (0..3).for_each(|_| outgrow_history(&mut fetched));
    let mut led = after_an_outage();
    outgrow_history(&mut led);
    let mut followed = running();
    followed.crash(ABSENT, 0);
    outgrow_history(&mut followed);

    let mut replicas = [(&mut fetched, FOLLOWER), (&mut led, LEADER), (&mut followed, FOLLOWER)]
        .map(|(cluster, pod)| cluster.pod(pod).replica.take().expect("it runs"));
    let [most, middle, least] = replicas.each_ref().map(Replica::retained_bytes);
    assert!(most > middle && middle > least && least > 0);
    for left in [[most, middle, 0], [most, 0, 0], [0, 0, 0]] {
        Replica::release_least_useful(replicas.iter_mut());
        assert_eq!(replicas.each_ref().map(Replica::retained_bytes), left);
    }
}

#[test]
fn a_follower_lets_go_of_what_follows_its_snapshot_if_the_peer_turns_to_the_leader() {
    let mut cluster = running();
    cluster.step(FOLLOWER, |follower, now| {
        follower.snapshot_taken(ABSENT);
        follower.snapshot_sent(now, ABSENT);
    });
    outgrow_history(&mut cluster);
    assert!(retained_bytes(&mut cluster, FOLLOWER) >= HISTORY_BYTES_MAX);
    cluster.run(Span::from_millis(10_000));
    assert_eq!(retained_bytes(&mut cluster, FOLLOWER), 0);
}

/// The member has been away for so long that no follower keeps anything for it.
#[test]
fn a_new_leader_keeps_what_it_has_for_a_member_that_it_has_not_heard() {
    let mut cluster = after_an_outage();
    cluster.step(LEADER, |leader, _| leader.prefer(vec![FOLLOWER], true));
    cluster.step(FOLLOWER, |follower, _| follower.prefer(vec![FOLLOWER], true));
    cluster.run(Span::from_millis(500));
    outgrow_history(&mut cluster);
    assert_eq!(cluster.leaders(), [FOLLOWER]);
    assert!(retained_bytes(&mut cluster, FOLLOWER) >= HISTORY_BYTES_MAX);
    assert_eq!(retained_bytes(&mut cluster, LEADER), 0);
}
