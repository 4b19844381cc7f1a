//! What one replica says to another, driven by hand.

use crate::eventual::union::Union;
use bytes::Bytes;
use kassa_protocols::eventual::{
    ASKED_MIN, Compare, Compared, Config, Durable, JOURNAL_ENTRIES_MAX, LARGE_BUCKETS, Merged, Message,
    Replica, Timing, bucket_of,
};
use kassa_protocols::ids::{Ballot, Module, PodId, Shard};
use kassa_protocols::members::Members;
use kassa_protocols::time::{Span, Time};
use std::collections::BTreeMap;

const ME: PodId = PodId(0);
const OTHER: PodId = PodId(1);
const NOW: Time = Time(1);

fn replica() -> Replica {
    replica_with(LARGE_BUCKETS)
}

fn replica_with(large_buckets: usize) -> Replica {
    let (shard, timing) = (Shard::new(Module::Order, 0), Timing::default());
    let config = Config {
        shard,
        me: ME.into(),
        disks: BTreeMap::new(),
        timing,
        journal_entries_max: JOURNAL_ENTRIES_MAX,
        asked_min: ASKED_MIN,
        large_buckets,
        answer_bytes_max: usize::MAX,
    };
    let mut replica = Replica::new(config, Durable::default());
    replica.recovered();
    replica.surround(NOW, &Members::first(&[ME, OTHER]), &[], |_| true);
    replica
}

/// The last message to the other pod, and nothing is left to be sent.
fn said(replica: &mut Replica) -> Option<Message> {
    let last = replica.out.send.pop();
    replica.out.send.clear();
    last.filter(|(to, _)| *to == OTHER).map(|(_, message)| message)
}

/// One log says that the pod is a member, another one on which disk.
#[test]
fn a_member_whose_disk_is_heard_of_late_is_talked_to() {
    let mut sets = Union::default();
    let mut replica = replica();
    replica.replaced(NOW, OTHER, 8);
    replica.follow(Ballot { round: 1, by: OTHER.into() });
    replica.handle(NOW, OTHER, Message::Owning { asks: true }, &mut sets);
    replica.out.send.clear();
    replica.tick(NOW);
    assert!(matches!(said(&mut replica), Some(Message::Compare(_))), "it is to catch up");
}

/// Or it would never end where an answer takes longer than the owner waits before it asks again.
#[test]
fn a_comparison_goes_on_though_the_owner_asks_again() {
    let mut sets = Union::default();
    let mut replica = replica();
    replica.follow(Ballot { round: 1, by: OTHER.into() });
    let compares = [(); 2].map(|()| {
        replica.handle(NOW, OTHER, Message::Owning { asks: true }, &mut sets);
        replica.out.send.clear();
        replica.tick(NOW);
        matches!(said(&mut replica), Some(Message::Compare(_)))
    });
    assert_eq!(compares, [true, false]);
}

/// Compares, and is told by the owner of so many entities, each with a digest of 1.
fn told_of(replica: &mut Replica, sets: &mut Union, entities: u64) {
    replica.out.send.clear();
    replica.tick(NOW + Span::from_millis(60_000));
    let Some(Message::Compare(Compare { round, .. })) = said(replica) else { panic!("it compares") };
    let entities = (0..entities).map(|no| (Bytes::copy_from_slice(&no.to_be_bytes()), 1)).collect();
    let owning = Some(Ballot { round: 1, by: OTHER.into() });
    let compared = Compared { round, seq: 0, owning, entities, more: Vec::new() };
    replica.handle(NOW, OTHER, Message::Compared(compared), sets);
}

/// All peers have much the same. A new replica would else read all of it from each.
#[test]
fn only_the_owner_sends_everything() {
    const THIRD: PodId = PodId(2);
    let mut sets = Union::default();
    let mut replica = replica();
    replica.surround(NOW, &Members::first(&[ME, OTHER, THIRD]), &[], |_| true);
    let now = NOW + Span::from_millis(60_000);
    replica.out.send.clear();
    replica.tick(now);
    let owner = Some(Ballot { round: 1, by: THIRD.into() });
    for (peer, message) in std::mem::take(&mut replica.out.send) {
        let Message::Compare(Compare { round, .. }) = message else { panic!("it compares") };
        let owning = owner.filter(|_| peer == THIRD);
        let entities = (0..100_u64).map(|no| (Bytes::copy_from_slice(&no.to_be_bytes()), 1)).collect();
        let compared = Compared { round, seq: 0, owning, entities, more: Vec::new() };
        replica.handle(now, peer, Message::Compared(compared), &mut sets);
    }
    let asked = std::mem::take(&mut replica.out.send);
    let [(THIRD, Message::Page { round, .. })] = asked[..] else { panic!("{asked:?}") };
    replica.handle(now, THIRD, Message::Contents { round, sets: Vec::new() }, &mut sets);
    replica.out.send.clear();
    replica.tick(now + Span::from_millis(200));
    let asked = std::mem::take(&mut replica.out.send);
    assert!(matches!(asked[..], [(OTHER, Message::Compare(_))]), "what it has besides: {asked:?}");
}

#[test]
fn a_replica_that_fetches_alone_asks_for_more_at_a_time() {
    let mut sets = Union::default();
    let mut replica = replica();
    told_of(&mut replica, &mut sets, 2_000);
    let asked = [1, 1, 4, 1_000].map(|fetching| {
        let Some(Message::Page { round, count, .. }) = said(&mut replica) else { panic!("it asks") };
        let next = (Bytes::from_static(b"next"), Bytes::new());
        replica.share(fetching);
        replica.handle(NOW, OTHER, Message::Contents { round, sets: vec![next] }, &mut sets);
        count
    });
    assert_eq!(asked, [32, 1_536, 1_536, 384]);
}

/// The older answer would have it begin behind a bucket that has changed since, and claim the newer edit.
#[test]
fn a_replica_that_waits_for_the_owner_ignores_an_overtaken_answer() {
    let mut sets = Union::default();
    let mut replica = replica();
    replica.tick(NOW + Span::from_millis(60_000));
    let Some(Message::Compare(Compare { round, .. })) = said(&mut replica) else { panic!("it compares") };
    for seq in [2, 1] {
        let entities = (0..100_u64).map(|no| (Bytes::copy_from_slice(&no.to_be_bytes()), 1)).collect();
        let compared = Compared { round, seq, owning: None, entities, more: Vec::new() };
        replica.handle(NOW, OTHER, Message::Compared(compared), &mut sets);
        assert_eq!(said(&mut replica), None);
    }
}

/// Else both sides would list their whole stores when the probes run out.
#[test]
fn probes_wait_while_a_replica_lags() {
    let mut sets = Union::default();
    let mut replica = replica_with(0);
    let mut now = NOW + Span::from_millis(60_000);
    replica.tick(now);
    let Some(Message::Compare(probe)) = said(&mut replica) else { panic!("it compares") };
    for lags in [true, false] {
        replica.lags = lags;
        now = now + Span::from_millis(1_000);
        replica.tick(now);
        assert_eq!(matches!(said(&mut replica), Some(Message::Compare(_))), !lags, "it probes");
        replica.handle(now, OTHER, Message::Compare(probe.clone()), &mut sets);
        assert_eq!(matches!(said(&mut replica), Some(Message::Compared(_))), !lags, "it answers");
    }
}

/// A bucket gets one receipt after the other, and its digest counts them. Gives the probe that ends the comparison.
fn probes_needed(own: impl Fn(u64) -> u64, theirs: impl Fn(u64) -> u64) -> Option<u64> {
    let mut sets = Union::default();
    let mut replica = replica_with(0);
    let (bucket, owning) = (bucket_of(b"order"), Some(Ballot { round: 1, by: OTHER.into() }));
    (1..=10).find(|&probe| {
        for before in replica.digests()[usize::from(bucket)]..own(probe) {
            replica.derived(b"order", Merged { changed: true, before, after: before + 1 });
        }
        let now = NOW + Span::from_millis(60_000 * probe);
        replica.tick(now);
        let Some(Message::Compare(Compare { round, .. })) = said(&mut replica) else { panic!("it probes") };
        let more = vec![(bucket, theirs(probe))];
        let compared = Compared { round, seq: 0, owning, entities: Vec::new(), more };
        replica.handle(now, OTHER, Message::Compared(compared), &mut sets);
        replica.has_caught_up()
    })
}

#[test]
fn probes_end_though_two_replicas_are_never_equal_at_one_moment() {
    let (slower, faster) = (|probe| 10 * probe, |probe| 10 * probe + 25);
    assert_eq!(probes_needed(faster, slower), Some(1));
    assert_eq!(probes_needed(slower, faster), Some(4), "it has passed the first answer");
    assert_eq!(probes_needed(slower, |_| 1_000), None, "it lacks something");
}
