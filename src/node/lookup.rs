//! What an operator is told of one order, user or item: where it is, and what happened to it.
//!
//! An order is the set of its operations, so it has its own history. Users and items have only a state. Their history is what
//! the end of the shard's log, which a replica keeps in memory, says of them. The log has commands, not their outcomes.

use super::group::Group;
use super::pod::Node;
use crate::modules::machine::{Machine, decode};
use crate::modules::order::{EditKind, Operation, OrderSet};
use crate::modules::{payment, stock};
use kassa_contract::request::{ItemId, OrderId, UserId};
use kassa_protocols::ids::TxnId;
use kassa_protocols::paxos::Body;
use serde::{Deserialize, Serialize};

/// So much of the log is decoded, while customers wait.
const LOG_BYTES_MAX: usize = 128 << 10;
/// So many of the latest events are told.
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
    /// How far the replica on this pod is, if there is one.
    pub applied: Option<u64>,
    /// Oldest first.
    pub history: Vec<String>,
}

impl Node {
    /// `None` of an id that no order can have.
    pub fn locate(&mut self, entity: &Entity) -> Option<Located> {
        let shard = self.with_map(|_, map| match entity {
            Entity::Order(order) => Some(map.order(order)?.ok()?.0),
            Entity::User(user) => Some(map.user(user.as_str())),
            Entity::Item(item) => Some(map.item(item.as_str())),
        })?;
        let history = match entity {
            Entity::Order(order) => self.payment.get_mut(&shard.no).and_then(|payment| {
                Some(of_order(&payment.orders.load(order, payment.group.machine.order_batch(order))?))
            }),
            Entity::User(user) => {
                self.payment.get(&shard.no).map(|it| it.group.latest(|command| of_user(user, command)))
            }
            Entity::Item(item) => {
                let mut reserved = Vec::new();
                self.stock
                    .get(&shard.no)
                    .map(|it| it.group.latest(|command| of_item(item, &mut reserved, command)))
            }
        };
        let mut history = history.unwrap_or_default();
        history.drain(..history.len().saturating_sub(EVENTS_MAX));
        Some(Located {
            shard: shard.to_string(),
            replicas: self.routes.replicas(shard).iter().map(|pod| pod.0).collect(),
            leader: self.routes.leader(shard).map(|pod| pod.0),
            applied: self.group(shard).map(|group| group.replica().applied()),
            history,
        })
    }
}

impl<M: Machine, T> Group<M, T> {
    /// What `tell` says of the latest commands.
    fn latest(&self, tell: impl FnMut(M::Command) -> Option<String>) -> Vec<String> {
        let mut bytes = 0;
        let latest = self.replica.history().take_while(|entry| {
            bytes += entry.weight_bytes();
            bytes <= LOG_BYTES_MAX
        });
        let commands = latest.collect::<Vec<_>>().into_iter().rev().flat_map(|entry| {
            let Body::Commands(commands) = &entry.body else { return Vec::new() };
            decode(commands)
        });
        commands.filter_map(tell).collect()
    }
}

fn of_order(set: &OrderSet) -> Vec<String> {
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

#[expect(clippy::wildcard_enum_match_arm, reason = "the others move no money")]
fn of_user(id: &UserId, command: payment::Command) -> Option<String> {
    use payment::Command::{AddFunds, Cancel, Charge, CreateUser, Pay, PayOrder, Prepare};
    Some(match command {
        CreateUser { user } if user == *id => "create".to_owned(),
        AddFunds { user, amount, .. } if user == *id => format!("add {amount}"),
        Pay { user, amount, .. } if user == *id => format!("pay {amount}"),
        PayOrder { order, amount, .. } if order.user == *id => {
            format!("pay {amount} for order {}", order.order)
        }
        Cancel { order, .. } if order.user == *id => format!("refund order {}", order.order),
        Charge(it) | Prepare(it) if it.order.user == *id => {
            format!("charge {} for order {}", it.receipt.total, it.order.order)
        }
        _ => return None,
    })
}

/// `reserved` has the item's reservations that have not ended so far.
#[expect(clippy::wildcard_enum_match_arm, reason = "the others name no item")]
fn of_item(id: &ItemId, reserved: &mut Vec<(TxnId, u64)>, command: stock::Command) -> Option<String> {
    use stock::Command::{Add, Confirm, Create, Lock, Release, Reserve, Subtract};
    let mut end = |txns: &[TxnId]| {
        reserved
            .extract_if(.., |(txn, _)| txns.contains(txn))
            .map(|(_, units)| units)
            .reduce(u64::saturating_add)
    };
    Some(match command {
        Create { item, price, .. } if item == *id => format!("create at {price}"),
        Add { item, units, .. } if item == *id => format!("add {units}"),
        Subtract { item, units, .. } if item == *id => format!("subtract {units}"),
        Confirm { txns, .. } => format!("sell {} reserved", end(&txns)?),
        Release { txns, .. } => format!("release {} reserved", end(&txns)?),
        Reserve { txn, lines, .. } | Lock { txn, lines, .. } => {
            let &(_, units) = lines.iter().find(|(item, _)| item == id)?;
            // A coordinator may ask twice.
            end(&[txn]);
            reserved.push((txn, units));
            format!("reserve {units} for checkout {txn}")
        }
        _ => return None,
    })
}
