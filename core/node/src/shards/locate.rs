//! What an operator is told of one cart, user or item: where it is, and what happened to it.
//!
//! A cart is stored as the set of its operations, which gives its history. Users and items store only their current state, so
//! their history comes from the recent log entries that a replica keeps in memory. These show commands, but not outcomes.

use super::Shards;
use crate::io::Routes;
use kassa_contract::request::{ItemId, OrderId, UserId};
use kassa_protocols::ids::Shard;
use kassa_protocols::paxos::{Body, Replica};
use kassa_shop::machine::decode;
use kassa_shop::order::{CartSet, EditKind, Operation};
use kassa_shop::{payment, stock};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The most log bytes that are decoded for one history. That work runs on the event loop, so all requests wait meanwhile.
const LOG_BYTES_MAX: usize = 128 << 10;
/// The most events in a history. The latest ones are kept.
const EVENTS_MAX: usize = 50;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Entity {
    Order(OrderId),
    User(UserId),
    Item(ItemId),
}

/// What one pod knows of an entity.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Located {
    pub shard: String,
    pub replicas: Vec<u8>,
    pub leader: Option<u8>,
    /// The index that this pod's replica has applied, if the pod has a replica.
    pub applied: Option<u64>,
    /// The entity's recent events, oldest first.
    pub history: Vec<String>,
}

impl Shards {
    /// What this pod knows of an entity that lives in `shard`.
    pub(crate) fn locate(&mut self, entity: &Entity, shard: Shard, routes: &Routes) -> Located {
        let replica = self.group(shard).map(|group| group.replica());
        let applied = replica.map(Replica::applied);
        let history = match entity {
            Entity::User(user) => {
                replica.map(|it| latest(it, |command: payment::Command| command.describe(user)))
            }
            Entity::Item(item) => {
                let mut history = stock::History::of(item);
                replica.map(|it| latest(it, |command| history.describe(command)))
            }
            Entity::Order(order) => self.payment.get_mut(shard.no).and_then(|payment| {
                Some(cart_history(&payment.carts.load(order, payment.service.machine().order_batch(order))?))
            }),
        };
        let mut history = history.unwrap_or_default();
        history.drain(..history.len().saturating_sub(EVENTS_MAX));
        let replicas = routes.replicas(shard).iter().map(|pod| pod.0).collect();
        Located {
            shard: shard.to_string(),
            replicas,
            leader: routes.leader(shard).map(|pod| pod.0),
            applied,
            history,
        }
    }
}

/// Describes the most recent commands in the replica's log, oldest first. `describe` gives the lines of one command.
fn latest<C: DeserializeOwned, L: IntoIterator<Item = String>>(
    replica: &Replica,
    describe: impl FnMut(C) -> L,
) -> Vec<String> {
    let mut bytes = 0;
    let latest = replica.history().take_while(|entry| {
        bytes += entry.weight_bytes();
        bytes <= LOG_BYTES_MAX
    });
    let commands = latest.collect::<Vec<_>>().into_iter().rev().flat_map(|entry| {
        let Body::Commands(commands) = &entry.body else { return Vec::new() };
        decode(commands)
    });
    commands.flat_map(describe).collect()
}

fn cart_history(set: &CartSet) -> Vec<String> {
    let events = set.operations().filter_map(|(_, operation)| {
        Some(match operation {
            Operation::Created { user } => (0, format!("created for user {user}")),
            Operation::Receipt(receipt) => {
                let lines = receipt
                    .lines
                    .iter()
                    .map(|line| format!("{} × {} at {}", line.units, line.item, line.price));
                (1, format!("checked out for {}: {}", receipt.total, lines.collect::<Vec<_>>().join(", ")))
            }
            Operation::Refunded { txn } if set.receipt()?.txn == txn => {
                (2, "refunded, and open again".to_owned())
            }
            Operation::Edit(edit) => match edit.change {
                EditKind::Added { position, item, units, price } => {
                    (4 + 2 * u64::from(position), format!("added {units} × {item} at {price}"))
                }
                EditKind::Removed { item, units, before } => {
                    (3 + 2 * u64::from(before), format!("took out {units} × {item}"))
                }
            },
            Operation::Closed => (u64::MAX, "removed".to_owned()),
            Operation::Refunded { .. } | Operation::Covered | Operation::Void => return None,
        })
    });
    let mut ranked: Vec<(u64, String)> = events.collect();
    ranked.sort();
    ranked.into_iter().map(|(_, event)| event).collect()
}
