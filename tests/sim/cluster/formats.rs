//! Tells whether a build of an earlier cluster level understands a frame or a commit.
//!
//! A later level adds variants to enums, fields to [extensible](mod@kassa_contract::extensible) structs, tables, and versions
//! of an account's record. The [`variants`] of each level come from the schema that its release has left in `tests/released`.
//! Nothing here asks the product which level a value needs.

#[cfg(test)]
mod tests;
mod variants;

use crate::adapter::{Commit, Message};
use kassa_contract::ledger::Head;
use kassa_contract::level::Level;
use kassa_node::log::{Logged, Record, beside};
use kassa_node::message::{StockAnswer, StockRequest};
use kassa_node::{Part, store_of};
use kassa_protocols::ids::{Module, Shard, ShardNo, TxnId};
use kassa_protocols::paxos::{self, Body, Entry};
use kassa_protocols::tables::Change;
use kassa_shop::delivery::{self, Delivery};
use kassa_shop::ledger::{self, HEAD, PAGES};
use kassa_shop::machine::decode;
use kassa_shop::{cluster, payment, stock};
use serde::{Deserialize, Serialize};
use std::sync::LazyLock;
use variants::Variants;

/// What the release of one cluster level can read.
pub struct Formats {
    level: u8,
    variants: Variants,
    /// The tables of a module. Each table is named by the first byte of its keys.
    tables: fn(Module) -> &'static [u8],
}

static RELEASED: LazyLock<[Formats; 6]> = LazyLock::new(|| {
    [
        Formats {
            level: 1,
            variants: Variants::of_schema(include_str!("../../released/502ec2a/formats/schema.txt")),
            tables: |module| match module {
                Module::Cluster => b"!bdghkns",
                Module::Payment => b"!bfkopu",
                Module::Stock => b"!bikrw",
                Module::Order => b"!o",
            },
        },
        Formats {
            level: 2,
            variants: Variants::of_schema(include_str!("../../released/d69fac1/formats/schema.txt")),
            tables: |module| match module {
                Module::Cluster => b"!bdghklnst",
                Module::Payment => b"!abdefhklopsux",
                Module::Stock => b"!abcdhiklrw",
                Module::Order => b"!o",
            },
        },
        Formats {
            level: 3,
            variants: Variants::of_schema(include_str!("../../released/837e92ad/formats/schema.txt")),
            tables: |module| match module {
                Module::Cluster => b"!bdghklnst",
                Module::Payment => b"!abdefhjklmnopqstuvwxy",
                Module::Stock => b"!abcdhiklrw",
                Module::Order => b"!o",
            },
        },
        Formats {
            level: 4,
            variants: Variants::of_schema(include_str!("../../released/72d63d33/formats/schema.txt")),
            tables: tables_of_levels_4_to_6,
        },
        Formats {
            level: 5,
            variants: Variants::of_schema(include_str!("../../released/8176fcc0/formats/schema.txt")),
            tables: tables_of_levels_4_to_6,
        },
        Formats {
            level: 6,
            variants: Variants::of_schema(include_str!("../../released/887cdcaa/formats/schema.txt")),
            tables: tables_of_levels_4_to_6,
        },
    ]
});

const fn tables_of_levels_4_to_6(module: Module) -> &'static [u8] {
    match module {
        Module::Cluster => b"!bdghklnstz",
        Module::Payment => b"!abdefhjklmnopqstuvwxyz",
        Module::Stock => b"!abcdhiklrw",
        Module::Order => b"!o",
    }
}

impl Formats {
    /// The formats of `level`. `None` for the highest level, which understands everything.
    pub fn of(level: Level) -> Option<&'static Self> {
        (level < Level::HIGHEST).then(|| &RELEASED[usize::from(level.0) - 1])
    }

    pub fn has_message(&self, message: &Message) -> bool {
        match message {
            Message::Paxos { shard, message, .. } => match message {
                paxos::Message::Accept { entry, .. } => self.has_entry(*shard, entry),
                paxos::Message::Promise { tail: entries, .. } | paxos::Message::Chosen { entries, .. } => {
                    entries.iter().all(|entry| self.has_entry(*shard, entry))
                }
                paxos::Message::Quiet { .. } | paxos::Message::Quieted { .. } => true,
                message => self.variants.suffice_for(message),
            },
            // Every build that can be a peer understands these envelopes, whatever the cluster's level.
            Message::Acks(_) | Message::Silent(_) => true,
            Message::StockRequests(requests) => requests.iter().all(|(_, request)| match request {
                StockRequest::Reserve(reserve) => {
                    reserve.purpose.as_ref().is_none_or(|it| self.level > 1 && self.has(it))
                }
                StockRequest::Resolve { .. } => true,
            }),
            Message::StockAnswers(answers) => answers.iter().all(|(_, answer)| match answer {
                StockAnswer::Vote { vote, .. } => self.has(vote),
                StockAnswer::Resolved { .. } => true,
            }),
            Message::Relay { message, .. } => self.has_message(message),
            Message::Copy(Part { shard, records, .. }) => {
                records.iter().all(|change| self.has_change(*shard, change))
            }
            message => self.has(message),
        }
    }

    pub fn has_commit(&self, commit: &Commit) -> bool {
        let logged =
            Logged::unpack(commit.position, &commit.record).expect("a record that was written decodes");
        let mut changes = commit.tables.iter().flat_map(|(_, changes)| changes);
        logged.records.iter().chain(&logged.relogged).all(|(shard, record)| self.has_record(*shard, record))
            && changes.all(|(shard, change)| self.has_change(*shard, change))
    }

    pub fn has_change(&self, shard: Shard, (key, value): &Change) -> bool {
        let has_table = |table: &u8| {
            (self.tables)(shard.module).contains(table)
                && value.as_ref().is_none_or(|value| self.has_stored(shard.module, *table, value))
        };
        shard == beside(store_of(shard.module)) || key.first().is_none_or(has_table)
    }

    fn has(&self, value: &impl Serialize) -> bool {
        let bytes = postcard::to_vec(value).expect("what is sent or stored has an encoding");
        self.variants.suffice_for(value) && self.has_fields(&bytes)
    }

    /// Whether no struct in `bytes` has fields of a later level. Such a struct begins with an escape, which is a length of 1
    /// and some zeros, and a tag such as `lv4`.
    fn has_fields(&self, bytes: &[u8]) -> bool {
        let is_later = |level| (b'1' + self.level..=b'0' + Level::HIGHEST.0).contains(&level);
        let is_tag = |at: usize| matches!(bytes[at..], [0, b'l', b'v', level, ..] if is_later(level));
        !(0..bytes.len()).any(|at| is_tag(at) && bytes[..at].iter().rfind(|byte| **byte != 0) == Some(&1))
    }

    fn has_record(&self, shard: Shard, record: &Record) -> bool {
        match record {
            Record::Paxos(paxos::Record::Accepted { entry, .. } | paxos::Record::Chosen { entry, .. }) => {
                self.has_entry(shard, entry)
            }
            Record::Paxos(paxos::Record::Adopted { entries, .. }) => {
                entries.iter().all(|entry| self.has_entry(shard, entry))
            }
            record => self.has(record),
        }
    }

    fn has_entry(&self, shard: Shard, entry: &Entry) -> bool {
        let commands = match &entry.body {
            Body::Commands(commands) => commands,
            Body::Members(members) => return self.level >= 5 || !members.is_joint(),
            Body::Lead(_) => return true,
        };
        let has_variants = match shard.module {
            Module::Cluster => self.variants.suffice_for(&decode::<Vec<cluster::Command>>(commands)),
            Module::Payment => self.variants.suffice_for(&decode::<Vec<payment::Command>>(commands)),
            Module::Stock => self.variants.suffice_for(&decode::<Vec<stock::Command>>(commands)),
            Module::Order => unreachable!("orders have no log of entries"),
        };
        has_variants && self.has_fields(commands)
    }

    fn has_stored(&self, module: Module, table: u8, stored: &[u8]) -> bool {
        use Module::{Payment, Stock};
        let Some((version, body)) = stored.split_first() else { return true };
        let has_entry = |stored| {
            self.variants
                .suffice_for(&ledger::Entry::decode(stored).expect("an entry that was written decodes"))
        };
        let has_variants = match (module, table) {
            // Each of the first three levels has added one version of an account's record.
            (Payment, b'u') | (Stock, b'i') => *version <= self.level.min(3),
            (Payment | Stock, PAGES) => elements(body).all(has_entry),
            (Payment | Stock, HEAD) => {
                elements::<(Head, _)>(body).all(|(_, open)| elements(open).all(has_entry))
            }
            (Payment, delivery::TABLE) => {
                elements::<(ShardNo, Delivery)>(body).all(|it| self.variants.suffice_for(&it))
            }
            (Stock, b'c') => {
                elements::<(TxnId, stock::Purpose)>(body).all(|it| self.variants.suffice_for(&it))
            }
            _ => true,
        };
        has_variants && self.has_fields(stored)
    }
}

/// Decodes the values that follow each other in a page.
fn elements<'a, T: Deserialize<'a>>(mut page: &'a [u8]) -> impl Iterator<Item = T> {
    std::iter::from_fn(move || {
        page.first()?;
        let (element, rest) = postcard::take_from_bytes(page).expect("a page that was written decodes");
        page = rest;
        Some(element)
    })
}
