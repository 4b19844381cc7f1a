//! Tests of a replica that receives a copy (a snapshot) of its shard in parts. An incomplete copy must never
//! be used.

use crate::adapter::{self, Held, Input, Message, Node, Part};
use crate::disk::Disk;
use crate::scenario::{LONG_LOG, Replication, SHORT_LOG, Scenario};
use crate::steps::{PODS, Steps};
use bytes::Bytes;
use kassa_contract::money::Money;
use kassa_contract::request::Op;
use kassa_node::{META, Meta};
use kassa_protocols::ids::{Ballot, Module, OpId, PodId, Shard, ShardNo, TxnId};
use kassa_protocols::members::Members;
use kassa_protocols::paxos::{self, Body, Entry};
use kassa_protocols::tables::Disk as _;
use kassa_protocols::time::{ShardTime, Time};
use kassa_shop::keys::Expiry;
use kassa_shop::machine::encode;
use kassa_shop::stock;
use std::collections::BTreeMap;

const SOURCE: PodId = PodId(0);
const SHARD: Shard = Shard::new(Module::Stock, 0);

/// The position and digest of a new pod's stock replica after it has received `messages`.
fn held_after(messages: Vec<Message>) -> Held {
    let scenario = Scenario { shards: 1, ..Scenario::steady(Replication::Paxos, Replication::Paxos) };
    let mut node = adapter::start(PodId(2), BTreeMap::new(), &scenario, &Disk::default(), Time(0));
    node.step(Time(1), Input::Frame { from: SOURCE, messages });
    node.held().into_iter().find(|held| held.shard == SHARD).expect("every pod holds it")
}

/// A log of two entries: a `Lead`, and these commands.
fn log_of(commands: &[stock::Command]) -> [Message; 2] {
    let ballot = Ballot { round: 1, by: SOURCE.into() };
    [(1, Body::Lead(ballot)), (2, Body::Commands(encode(commands)))].map(|(from, body)| {
        let entries = vec![Entry { time: ShardTime::default(), body }];
        let message = paxos::Message::Chosen { ballot, from, entries, applied: from };
        Message::Paxos { shard: SHARD, replica: 0, message }
    })
}

/// A copy in two parts, of position 9. It has one record, whose key is above all others.
fn copy() -> [Message; 2] {
    let members = Members::first(&[0, 1, 2].map(PodId));
    let end = paxos::Durable { applied: 9, members, ..paxos::Durable::default() };
    [(0, None), (1, Some(end.into()))].map(|(no, position)| {
        let records = vec![(Bytes::from("~"), Some(Bytes::from("new")))];
        Message::Copy(Part { shard: SHARD, copy: 1, no, records, position })
    })
}

/// A leader with a truncated log dies while it sends a copy. The next leader still has the whole log, and
/// sends that.
#[test]
fn the_beginning_of_a_log_takes_the_place_of_half_a_copy() {
    let part = || {
        let records = vec![(Bytes::from("~"), Some(Bytes::from("old")))];
        Message::Copy(Part { shard: SHARD, copy: 1, no: 0, records, position: None })
    };
    let log = || {
        let ballot = Ballot { round: 1, by: SOURCE.into() };
        let entries = vec![Entry { time: ShardTime::default(), body: Body::Lead(ballot) }];
        let message = paxos::Message::Chosen { ballot, from: 1, entries, applied: 1 };
        Message::Paxos { shard: SHARD, replica: 0, message }
    };
    let of_log = held_after(vec![log()]);
    assert_eq!(of_log.position, 1);
    assert_eq!(held_after(vec![part(), log()]), of_log);
}

fn start(disk: &Disk) -> Node {
    let steady = Scenario::steady(Replication::Paxos, Replication::Paxos);
    adapter::start(
        PodId(2),
        BTreeMap::new(),
        &Scenario { shards: 1, log_bytes_max: SHORT_LOG, ..steady },
        disk,
        Time(0),
    )
}

fn held(node: &Node) -> Held {
    node.held().into_iter().find(|held| held.shard == SHARD).expect("every pod holds it")
}

/// The first part of a copy, with enough records for a checkpoint.
fn half_a_copy() -> Message {
    let records = (0..500).map(|n| (format!("old {n}").into(), Some(Bytes::from("value")))).collect();
    Message::Copy(Part { shard: SHARD, copy: 7, no: 0, records, position: None })
}

fn create() -> stock::Command {
    stock::Command::Create { key: OpId(1), item: "item".into(), price: Money::ZERO }
}

/// One round of a pod. Gives its answers to parts of copies.
fn round(node: &mut Node, disk: &Disk, messages: Vec<Message>) -> Vec<Option<u32>> {
    node.step(Time(1), Input::Frame { from: SOURCE, messages });
    node.tick(Time(1));
    let round = node.flush(Time(1));
    round.commit.iter().for_each(|commit| disk.apply(commit));
    disk.finish_tables().into_iter().for_each(|position| node.step(Time(1), Input::Written(position)));
    let answer = |message| if let Message::Copied { next, .. } = message { Some(next) } else { None };
    round.late.into_iter().flat_map(|(_, messages)| messages).filter_map(answer).collect()
}

/// The sender begins another copy or sends its whole log, and repeats that until the replica has accepted it.
#[test]
fn nothing_is_left_of_an_abandoned_copy() {
    for messages in [copy(), log_of(&[])].map(Vec::from) {
        let disk = Disk::default();
        let mut node = start(&disk);
        round(&mut node, &disk, vec![half_a_copy()]);
        assert!(disk.staged_bytes() > 0, "the half is on the disk");
        for _ in 0..3 {
            round(&mut node, &disk, messages.clone());
        }
        assert_eq!(held(&node), held_after(messages));
        assert_eq!(disk.staged_bytes(), 0);
    }
}

/// The replica has applied log entries since the copy began, and has deleted the copy's first part.
#[test]
fn a_copy_whose_beginning_was_deleted_has_no_end() {
    let disk = Disk::default();
    let mut node = start(&disk);
    round(&mut node, &disk, vec![half_a_copy()]);
    round(&mut node, &disk, log_of(&[]).into());
    let [_, Message::Copy(end)] = copy() else { panic!("a copy has parts") };
    assert_eq!(round(&mut node, &disk, vec![Message::Copy(Part { copy: 7, ..end })]), [None]);
    assert_eq!(held(&node), held_after(log_of(&[]).into()));
}

/// A link can lose a part if it breaks, and only its sender notices.
#[test]
fn a_copy_that_lacks_a_part_is_given_up() {
    let (disk, [first, Message::Copy(end)]) = (Disk::default(), copy()) else { panic!("a copy has parts") };
    let mut node = start(&disk);
    assert_eq!(round(&mut node, &disk, vec![first, Message::Copy(Part { no: 2, ..end })]), [Some(1), None]);
    assert_eq!(held(&node).position, 0);
}

/// The old records may be the second copy of a chosen entry, so they count until the whole copy replaces them.
#[test]
fn a_crash_leaves_the_old_records_or_the_whole_copy() {
    let (disk, [_, Message::Copy(end)]) = (Disk::default(), copy()) else { panic!("a copy has parts") };
    let mut node = start(&disk);
    round(&mut node, &disk, log_of(&[create()]).into());
    let old = held(&node);
    round(&mut node, &disk, vec![half_a_copy()]);
    assert!(disk.staged_bytes() > 0, "the half is on the disk");
    assert_eq!((held(&node), held(&start(&disk.copy()))), (old, old));

    node.step(Time(1), Input::Frame { from: SOURCE, messages: vec![Message::Copy(Part { copy: 7, ..end })] });
    let commit = node.flush(Time(1)).commit.expect("the switch is written");
    let after_crash = |steps| {
        let crashed = disk.copy();
        crashed.apply_partly(&commit, steps);
        held(&start(&crashed))
    };
    let mut states: Vec<Held> = (0..=Disk::steps(&commit)).map(after_crash).collect();
    states.dedup();
    disk.apply(&commit);
    assert_eq!(states, [old, held(&node)]);
    assert_eq!((held(&node).position, disk.scan(SHARD, b"old", None, 999).len()), (9, 500));
}

/// Up to 0.10.0, a replica that had applied nothing wrote a copy straight into its records. Those of half a copy are of
/// different moments, and may contradict each other.
#[test]
fn half_a_copy_from_an_earlier_release_is_never_read() {
    let disk = Disk::default();
    let meta =
        Meta { position: 0, replica: 0, durable: paxos::Durable::default(), expiry: Expiry::default() };
    let no_reservation = ("r".into(), Some("?".into()));
    disk.write(SHARD, vec![(Bytes::from_static(META), Some(encode(&meta))), no_reservation]);
    let mut node = start(&disk);
    round(&mut node, &disk, log_of(&[create()]).into());
    assert_eq!(held(&node), held_after(log_of(&[create()]).into()));
    assert_eq!(held(&start(&disk)), held(&node));
}

/// A reservation becomes a record only at a checkpoint, which may come while a copy arrives.
#[test]
fn a_checkpoint_during_a_copy_leaves_no_old_reservation() {
    let steady = Scenario::steady(Replication::Paxos, Replication::Paxos);
    let (scenario, disk) = (Scenario { shards: 1, log_bytes_max: SHORT_LOG, ..steady }, Disk::default());
    let mut node = adapter::start(PodId(2), BTreeMap::new(), &scenario, &disk, Time(0));
    // 100 items are enough to trigger a checkpoint.
    let create = |n| stock::Command::Create { key: OpId(n), item: n.to_string().into(), price: Money::ZERO };
    let mut commands: Vec<_> = (0..100).map(create).collect();
    let txn = TxnId { shard: ShardNo(0), ballot: Ballot::ZERO, n: 1 };
    commands.push(stock::Command::Add { key: OpId(100), item: "0".into(), units: 1 });
    commands.push(stock::Command::Reserve { txn, lines: [("0".into(), 1)].into(), watermark: txn });
    let ([lead, reserve], [first, end]) = (log_of(&commands), copy());
    node.step(Time(1), Input::Frame { from: SOURCE, messages: vec![lead, reserve, first] });
    disk.apply(&node.flush(Time(1)).commit.expect("the shard is checkpointed"));
    assert_eq!(disk.scan(SHARD, b"r", None, 9).len(), 1, "the checkpoint has the reservation");
    node.step(Time(2), Input::Frame { from: SOURCE, messages: vec![end] });
    assert!(node.held().contains(&held_after(copy().into())), "the replica differs from the copy");
}

/// Writing a copy must not block the receiver's rounds, because the receiver may serve clients of other
/// shards.
#[test]
fn parts_are_written_in_the_background_until_the_tables_fall_behind() {
    let steady = Scenario::steady(Replication::Paxos, Replication::Paxos);
    let scenario = Scenario { shards: 1, log_bytes_max: LONG_LOG, ..steady };
    let mut node = adapter::start(PodId(2), BTreeMap::new(), &scenario, &Disk::default(), Time(0));
    drop(node.flush(Time(0)));
    // Two parts are enough to trigger a checkpoint. The node is never told that a checkpoint has finished.
    let in_background = [0, 1, 2, 3, 4, 5].map(|no| {
        let record = |n: u32| (Bytes::from(format!("~{no} {n}")), Some(Bytes::new()));
        let records = (0..2_100).map(record).collect();
        let part = Message::Copy(Part { shard: SHARD, copy: 1, no, records, position: None });
        node.step(Time(1), Input::Frame { from: SOURCE, messages: vec![part] });
        let commit = node.flush(Time(1)).commit.filter(|commit| !commit.tables.is_empty());
        commit.map(|commit| commit.in_background)
    });
    assert_eq!(in_background, [None, Some(true), None, None, None, Some(true)]);
}

/// All pods restart when the leader has checkpointed an entry that the others have only accepted. They must
/// become ready without a copy, which would take many seconds for a large shard.
#[test]
fn a_cluster_that_starts_waits_for_no_copy() {
    let steady = Scenario::steady(Replication::Paxos, Replication::Paxos);
    let mut steps = Steps::of(&Scenario { shards: 1, log_bytes_max: SHORT_LOG, ..steady });
    let leader = steps.payment_leader();
    // 100 users are enough to trigger a checkpoint.
    let clients = [(); 100].map(|()| steps.ask(leader, Op::CreateUser));
    steps.outcome(clients[99]);
    steps.loses = Box::new(|_, _, message| matches!(message, Message::Copy(Part { position: Some(_), .. })));
    (0..PODS).for_each(|pod| steps.restart(pod));
    steps.run(1_000);
    for node in &steps.nodes {
        assert_eq!(node.status().not_ready, [""; 0]);
    }
    steps.user(5);
}
