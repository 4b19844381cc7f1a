//! What the replicas of an old shard agree on, in cases that a recorded kill is unlikely to have caught.

use kassa_e732328::ids::{Ballot, OpId};
use kassa_e732328::log::{Record, paxos, quorum};
use kassa_e732328::modules::machine::encode;
use kassa_e732328::modules::money::Money;
use kassa_e732328::modules::payment::{Command, Payments};
use kassa_e732328::replay::{Replica, replay};
use kassa_e732328::shard::Replayed;
use kassa_e732328::tables::Records;
use kassa_e732328::time::ShardTime;

const fn ballot(round: u64) -> Ballot {
    Ballot { epoch: 1, round, pod: 0 }
}

fn replica(is_quorum: bool, records: Vec<Record>) -> Replica {
    Replica::recover(is_quorum, None, (1..).zip(records).collect()).unwrap()
}

fn replayed(replicas: &[Replica]) -> Replayed<Payments> {
    replay(Payments::default(), replicas, |_| Ok::<_, ()>(Records::new())).unwrap()
}

/// An entry that creates the one user if need be, and adds funds.
fn accepted(round: u64, index: u64, applied: u64, amount: u32) -> Record {
    let add = Command::AddFunds { key: OpId(amount.into()), user: "u".into(), amount: Money::whole(amount) };
    let body = paxos::Body::Commands(encode(&vec![Command::CreateUser { user: "u".into() }, add]));
    let entry = paxos::Entry { time: ShardTime(index), origin: ballot(round), body };
    Record::Paxos(paxos::Record::Accepted { ballot: ballot(round), index, applied, entry })
}

fn credit(logs: [Vec<Record>; 2]) -> String {
    replayed(&logs.map(|log| replica(false, log))).users().next().unwrap().1.credit.to_string()
}

#[test]
fn an_entry_that_no_disk_knows_as_chosen_counts() {
    assert_eq!(credit([vec![accepted(1, 1, 0, 1), accepted(1, 2, 1, 10)], vec![accepted(1, 1, 0, 1)]]), "11");
}

#[test]
fn each_index_has_the_entry_of_its_highest_ballot() {
    // The first replica has the higher ballot and the shorter log. Neither log as a whole is right.
    let newer = || vec![accepted(1, 1, 0, 1), accepted(2, 2, 0, 10)];
    let longer = || vec![accepted(1, 1, 0, 1), accepted(1, 2, 0, 100), accepted(1, 3, 0, 1_000)];
    assert_eq!(credit([newer(), longer()]), "1011");
    assert_eq!(credit([longer(), newer()]), "1011");
}

#[test]
fn a_log_that_lacks_an_applied_entry_is_refused() {
    let error = Replica::recover(false, None, vec![(1, accepted(1, 3, 2, 1))]).unwrap_err();
    assert_eq!(error, "entry 1 was applied and is not in the log");
}

#[test]
fn the_chain_of_the_highest_ballot_counts_and_not_the_longest() {
    let version = |(round, seq)| {
        if seq == 0 { quorum::Version::default() } else { quorum::Version { ballot: ballot(round), seq } }
    };
    let write = |prev, own, key: &'static str| {
        let records = vec![(key.into(), Some("value".into()))];
        let write = quorum::Write { version: version(own), prev: version(prev), time: ShardTime(0), records };
        Record::Quorum(quorum::Record::Splice { writes: vec![write], commit: quorum::Version::default() })
    };
    let deposed =
        || vec![write((0, 0), (1, 1), "x"), write((1, 1), (1, 2), "y"), write((1, 2), (1, 3), "y2")];
    let mut repaired = deposed();
    repaired.push(write((1, 1), (2, 2), "z"));
    let state = replayed(&[replica(true, repaired), replica(true, deposed())]);
    assert_eq!(state.records.keys().collect::<Vec<_>>(), ["x", "z"]);
}
