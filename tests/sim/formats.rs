//! Tells whether a build of level 1 understands a frame or a commit.
//!
//! Formats only grow at their ends. So a value is of level 1 if its variant's number is below the number of variants
//! that the enum had then, and a record is if its table existed then. `tests/released` pins what those variants contain.

use crate::adapter::{Commit, Message};
use kassa::modules::machine::decode;
use kassa::modules::{cluster, payment, stock};
use kassa::node::log::{Logged, Record, beside};
use kassa::node::{CallKind, Part, store_of};
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::paxos::{self, Body, Entry};
use kassa_protocols::tables::Change;
use serde::Serialize;

/// How many variants these enums have at level 1.
const MESSAGES: u8 = 27;
const PAXOS_MESSAGES: u8 = 17;
const CALLS: u8 = 7;
const OPERATIONS: u8 = 23;
const LOG_RECORDS: u8 = 3;
const CLUSTER_COMMANDS: u8 = 10;
const PAYMENT_COMMANDS: u8 = 17;
const STOCK_COMMANDS: u8 = 11;

/// The first bytes of the keys that a module has at level 1.
const fn tables(module: Module) -> &'static [u8] {
    match module {
        Module::Cluster => b"!bdghkns",
        Module::Payment => b"!bfkopu",
        Module::Stock => b"!bikrw",
        Module::Order => b"!o",
    }
}

/// Whether `value` is one of the first `count` variants of its enum. An encoding begins with that number.
fn is_among_first(count: u8, value: &impl Serialize) -> bool {
    postcard::to_allocvec(value).expect("what is sent or stored has an encoding")[0] < count
}

pub fn is_level_1(message: &Message) -> bool {
    match message {
        Message::Paxos { shard, message, .. } => match message {
            paxos::Message::Accept { entry, .. } => entry_is_level_1(*shard, entry),
            paxos::Message::Promise { tail: entries, .. } | paxos::Message::Chosen { entries, .. } => {
                entries.iter().all(|entry| entry_is_level_1(*shard, entry))
            }
            message => is_among_first(PAXOS_MESSAGES, message),
        },
        Message::Call(call) => match &call.kind {
            CallKind::Op(operation) | CallKind::Anywhere(operation) => {
                is_among_first(OPERATIONS, &operation.request.op)
            }
            CallKind::Cluster(command) => is_among_first(CLUSTER_COMMANDS, command),
            kind => is_among_first(CALLS, kind),
        },
        Message::Relay { message, .. } => is_level_1(message),
        Message::Copy(Part { shard, records, .. }) => {
            records.iter().all(|change| change_is_level_1(*shard, change))
        }
        message => is_among_first(MESSAGES, message),
    }
}

pub fn commit_is_level_1(commit: &Commit) -> bool {
    let logged = Logged::unpack(commit.position, &commit.record).expect("a record that was written decodes");
    let mut changes = commit.tables.iter().flat_map(|(_, changes)| changes);
    logged.records.iter().chain(&logged.retained).all(|(shard, record)| record_is_level_1(*shard, record))
        && changes.all(|(shard, change)| change_is_level_1(*shard, change))
}

fn record_is_level_1(shard: Shard, record: &Record) -> bool {
    match record {
        Record::Paxos(paxos::Record::Accepted { entry, .. } | paxos::Record::Chosen { entry, .. }) => {
            entry_is_level_1(shard, entry)
        }
        Record::Paxos(paxos::Record::Adopted { entries, .. }) => {
            entries.iter().all(|entry| entry_is_level_1(shard, entry))
        }
        record => is_among_first(LOG_RECORDS, record),
    }
}

fn entry_is_level_1(shard: Shard, entry: &Entry) -> bool {
    fn all<C: Serialize>(count: u8, commands: &[C]) -> bool {
        commands.iter().all(|command| is_among_first(count, command))
    }
    let Body::Commands(commands) = &entry.body else { return true };
    match shard.module {
        Module::Cluster => all(CLUSTER_COMMANDS, &decode::<Vec<cluster::Command>>(commands)),
        Module::Payment => all(PAYMENT_COMMANDS, &decode::<Vec<payment::Command>>(commands)),
        Module::Stock => all(STOCK_COMMANDS, &decode::<Vec<stock::Command>>(commands)),
        Module::Order => unreachable!("orders have no log of entries"),
    }
}

fn change_is_level_1(shard: Shard, (key, _): &Change) -> bool {
    shard == beside(store_of(shard.module))
        || key.first().is_none_or(|table| tables(shard.module).contains(table))
}
