//! A new leader's log that reaches a replica in two ways: from the leader itself, and as chosen entries from a peer.

use bytes::Bytes;
use kassa_protocols::ids::{Ballot, Module, PodId, Shard};
use kassa_protocols::members::Members;
use kassa_protocols::paxos::{Body, Config, Durable, Entry, Message, Prefix, Replica, Timing};
use kassa_protocols::time::{ShardTime, Time};
use std::collections::BTreeMap;

fn config(me: PodId) -> Config {
    Config {
        shard: Shard::new(Module::Payment, 0),
        me: me.into(),
        members: Members::first(&[PodId(0), PodId(1), PodId(2)]),
        disks: BTreeMap::new(),
        write_quorum: 2,
        timing: Timing::default(),
        history_bytes_max: 1 << 20,
    }
}

#[test]
fn a_replica_that_learnt_the_rest_from_a_peer_acknowledges_what_follows() {
    let (now, leader, peer) = (Time(1), PodId(1), PodId(0));
    let ballot = Ballot::new(1, leader);
    let entry = |body| Entry { time: ShardTime(0), body };
    let command = || entry(Body::Commands(Bytes::from_static(b"a")));
    let accept = |index, committed| Message::Accept { ballot, lead: 2, index, committed, entry: command() };
    let mut replica = Replica::new(config(PodId(2)), Durable::default(), now);
    replica.recovered(now);
    replica.handle(now, leader, accept(1, 0));
    let entries = vec![command(), entry(Body::Lead(ballot))];
    replica.handle(now, peer, Message::Chosen { ballot, from: 1, entries, applied: 2 });
    replica.handle(now, leader, accept(3, 2));
    let answer = Message::Accepted { ballot, accepted: 3, applied: 2 };
    assert!(replica.out.send.contains(&(leader, answer)), "{:?}", replica.out.send);
}

#[test]
fn a_replica_that_reaches_the_checkpoint_of_a_peer_asks_once_for_what_follows() {
    let (now, peer) = (Time(1), PodId(1));
    let ballot = Ballot::new(1, peer);
    let entry = Entry { time: ShardTime(0), body: Body::Lead(ballot) };
    let mut replica = Replica::new(config(PodId(2)), Durable::default(), now);
    replica.recovered(now);
    replica.handle(now, peer, Message::Accept { ballot, lead: 1, index: 1, committed: 0, entry });
    for now in [now, Time(60_000_000)] {
        replica.handle(now, peer, Message::Compacted(Prefix { lead: ballot, applied: 1 }));
    }
    assert_eq!(replica.out.send_early[..], [(peer, Message::CatchUp { ballot, from: 2 })]);
}
