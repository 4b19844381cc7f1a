//! The records of a payment shard: users, and what was paid for orders.

use super::{ORDERS, USERS};
use crate::batch::{BatchRecord, newest_covering};
use crate::keys;
use crate::machine::{Key, decode, key_in};
use crate::receipt::Receipt;
use kassa_contract::money::Money;
use kassa_contract::orders::Ref;
use kassa_contract::request::{Answer, OrderId, UserId};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Incarnation, OpId, TxnId};
use kassa_protocols::tables::State;
use kassa_protocols::time::ShardTime;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    pub incarnation: Incarnation,
    pub credit: Money,
    /// See [`kassa_contract::ledger::Balance`].
    #[serde(skip)]
    pub kept: bool,
    /// Of `/v1`. Each order names the one before.
    #[serde(skip)]
    pub newest_order: Option<Ref>,
}

impl User {
    #[must_use]
    pub const fn new(incarnation: Incarnation, credit: Money) -> Self {
        Self { incarnation, credit, kept: false, newest_order: None }
    }
}

/// The order that a payment is for: its own life of the id.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CartRef {
    pub user: UserId,
    pub order: OrderId,
    pub incarnation: Incarnation,
}

/// One payment for an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Payment {
    pub amount: Money,
    pub user_incarnation: Incarnation,
    pub refunded: bool,
    /// Of a charge; `None` for one that came through `pay` and no checkout has used.
    pub receipt: Option<Receipt>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyAnswer {
    CheckedOut(Money),
    Credit(Money),
    Removed,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyEntry {
    pub key: OpId,
    pub time: ShardTime,
    pub user_incarnation: Incarnation,
    pub answer: KeyAnswer,
}

/// Keys in an order's own record at the most. Of an order that is paid for and cancelled again and again, the
/// older ones are among the shard's keys: the record is written whole with every change.
const KEYS_MAX: usize = 8;

/// Stands for the answer to an edit, which is the order as it stands.
const EDITED: Answer = Answer::PaymentStatus(false);

/// What one user has paid for one order: the newest charge, refunded or not, or a payment that no checkout has used,
/// or both.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CartPayments {
    /// It has to come first: see [`is_overwritten`].
    pub incarnation: Incarnation,
    pub payments: SmallVec<[Payment; 1]>,
    /// The order was removed: nothing is paid for it any more.
    pub closed: bool,
    /// More of its keys are among the shard's.
    pub(super) has_more_keys: bool,
    /// Oldest first.
    pub(super) keys: SmallVec<[KeyEntry; 1]>,
}

impl CartPayments {
    /// The payment that stands: not refunded, and not voided by a batch of users.
    pub(super) fn standing(&mut self, user: Incarnation) -> Option<&mut Payment> {
        self.payments
            .iter_mut()
            .rev()
            .find(|p| !p.refunded && (p.receipt.is_some() || p.user_incarnation == user))
    }
    /// The charge that the order's open generation builds on, or that the standing charge built on.
    #[must_use]
    pub fn generation(&self) -> Option<TxnId> {
        let charges = self.payments.iter().filter_map(|p| Some((p.receipt.as_ref()?, p.refunded)));
        let (newest, refunded) = charges.max_by_key(|(receipt, _)| receipt.txn)?;
        if refunded { Some(newest.txn) } else { newest.generation }
    }
    /// The charge that stands, if the order is paid.
    #[must_use]
    pub fn charge(&self) -> Option<&Receipt> {
        self.payments.iter().rev().filter(|p| !p.refunded).find_map(|p| p.receipt.as_ref())
    }
    /// Whether an edit that came in at the shard time `stamp` may be part of that generation: not if its order was
    /// paid, or may have been, at any moment since. An earlier attempt may have been refused for that.
    #[must_use]
    pub fn may_edit(&self, generation: Option<TxnId>, stamp: ShardTime, now: ShardTime) -> bool {
        let unpaid_since =
            || self.keys.iter().all(|entry| entry.time < stamp) && stamp >= keys::kept_since(now);
        generation.is_none() || generation == self.generation() && unpaid_since()
    }
    pub(super) fn find_key(&self, now: ShardTime, key: OpId) -> Option<&KeyEntry> {
        let kept_since = keys::kept_since(now);
        self.keys.iter().find(|entry| entry.key == key && entry.time >= kept_since)
    }
    pub(super) fn remember(
        &mut self,
        view: &mut State,
        order: &CartRef,
        key: OpId,
        user_incarnation: Incarnation,
        answer: KeyAnswer,
    ) {
        let kept_since = keys::kept_since(view.time);
        // An entry of the same key is of an earlier life of the user, which nobody asks for any more.
        self.keys.retain(|entry| entry.time >= kept_since && entry.key != key);
        if self.keys.len() >= KEYS_MAX {
            let KeyEntry { key, time, user_incarnation, answer } = self.keys.remove(0);
            let (life, answer) = answer.of(order, user_incarnation);
            keys::remember_since(view, time, key, life, &answer);
            self.has_more_keys = true;
        }
        self.keys.push(KeyEntry { key, time: view.time, user_incarnation, answer });
    }

    /// Drops the payments that no checkout has used, where none of them counts any more.
    pub(super) fn drop_unused(&mut self) {
        self.payments.retain(|payment| payment.receipt.is_some());
    }

    /// Makes room for a new receipt. It says all there is to know of the earlier ones, but for the edits that they
    /// cover: the shard's keys remember those, so that none is made twice.
    pub(super) fn supersede(&mut self, view: &mut State) {
        if breaks::is("receipts-kept") {
            return;
        }
        for edit in self.payments.iter().filter_map(|p| p.receipt.as_ref()).flat_map(|r| &r.covered) {
            keys::remember(view, *edit, self.incarnation, &EDITED);
            self.has_more_keys = true;
        }
        self.payments.retain(|payment| payment.receipt.is_none());
    }

    /// Has the shard's keys remember an edit that no receipt here covers.
    pub(super) fn remember_edit(&mut self, view: &mut State, edit: OpId) {
        keys::remember(view, edit, self.incarnation, &EDITED);
        self.has_more_keys = true;
    }
}

impl KeyAnswer {
    /// The answer itself, and the life of order and user that it is of. Batches are numbered, so that the newer
    /// one of two lives tells both; a checkout stands whatever becomes of the user.
    fn of(self, order: &CartRef, user_incarnation: Incarnation) -> (Incarnation, Answer) {
        match self {
            Self::CheckedOut(total_cost) => {
                (order.incarnation, Answer::CheckedOut { order: order.order.clone(), total_cost })
            }
            Self::Credit(credit) => {
                (order.incarnation.max(user_incarnation), Answer::Credit { user: order.user.clone(), credit })
            }
            Self::Removed => (order.incarnation, Answer::OrderRemoved(order.order.clone())),
        }
    }
}

pub(super) fn user_key(user: &UserId) -> Key {
    key_in(USERS, &[user.0.as_bytes()])
}

pub(super) fn order_key(order: &CartRef) -> Key {
    let length = u8::try_from(order.user.0.len()).expect("an id has at most 128 bytes");
    key_in(ORDERS, &[&[length], order.user.0.as_bytes(), order.order.0.as_bytes()])
}

/// The user and order that a key of the [`ORDERS`] table names.
#[must_use]
pub fn order_of_key(key: &[u8]) -> Option<(UserId, OrderId)> {
    let (&length, rest) = key.strip_prefix(&[ORDERS])?.split_first()?;
    let (user, order) = rest.split_at_checked(usize::from(length))?;
    Some((std::str::from_utf8(user).ok()?.into(), std::str::from_utf8(order).ok()?.into()))
}

/// What a value of the [`ORDERS`] table says.
#[must_use]
pub fn order_payments(stored: &[u8]) -> CartPayments {
    decode(stored)
}

/// Whether a record of the [`ORDERS`] table is of an order that one of these batches has replaced.
#[must_use]
pub fn is_overwritten(batches: &[BatchRecord], key: &[u8], stored: &[u8]) -> bool {
    let index = order_of_key(key).and_then(|(_, order)| order.index());
    let newest = index.and_then(|index| newest_covering(batches, index));
    // The record begins with its order's life, and the rest takes long to decode.
    newest.is_some_and(|batch| decode::<Incarnation>(stored) < batch.incarnation)
}
