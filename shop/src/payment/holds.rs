//! How a hold ends. A capture, a release and the expiry share one log, and the first of them wins.

use super::orders::{self, OrderRecord};
use super::{Outcome, Payments};
use crate::context::View;
use crate::ledger::OrderEvent;
use crate::machine::{Key, decode, encode, key_in};
use bytes::Bytes;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::orders::{Locator, OrderState, Payment, Ref};
use kassa_contract::request::Refusal;
use kassa_contract::v1::Declined;
use kassa_protocols::breaks;
use kassa_protocols::ids::ShardNo;
use kassa_protocols::tables::State;
use serde::{Deserialize, Serialize};

/// The index of holds: a key for each, by the second of its expiry and its ref.
const INDEX: u8 = b'e';
/// The table of one deferred record, the [`Expiries`].
pub const EXPIRIES: u8 = b'x';
/// One command deletes so many keys of the index at the most.
const EXPIRED_MAX: usize = 256;

/// Where the index begins. A deleted key leaves a marker in the store, and a scan from the table's beginning would read them all.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Expiries {
    first: Option<(u64, Ref)>,
    /// The first hold could not expire, because the queue of this stock shard was full.
    waits_for: Option<ShardNo>,
}

fn hold_of_key(key: &[u8]) -> Option<(u64, Ref)> {
    Some((u64::from_be_bytes(*key[1..].first_chunk()?), Ref(*key.last_chunk()?)))
}

fn index_key((second, order): (u64, Ref)) -> Key {
    key_in(INDEX, &[&second.to_be_bytes(), &order.0])
}

impl Expiries {
    pub(super) fn load(state: &State) -> Self {
        state.scan(&[EXPIRIES]).first().map(|(_, stored)| decode(stored)).unwrap_or_default()
    }

    pub(super) fn record(&self) -> Option<(Bytes, Bytes)> {
        self.first.map(|_| (Bytes::from_static(&[EXPIRIES]), encode(self)))
    }

    pub(super) fn add(&mut self, view: &mut State, time: LedgerTime, order: Ref) {
        let hold = (time.0.div_ceil(1_000), order);
        view.set(index_key(hold), encode(&()));
        if self.first.is_none_or(|first| hold < first) {
            (self.first, self.waits_for) = (Some(hold), None);
        }
    }

    /// For a restore, which need not keep the key of a hold that has ended.
    pub(super) fn remove(view: &mut State, time: LedgerTime, order: Ref) {
        view.delete(index_key((time.0.div_ceil(1_000), order)));
    }

    /// The orders of all keys.
    pub(super) fn orders(view: &State) -> Vec<Ref> {
        view.scan(&[INDEX]).iter().filter_map(|(key, _)| Some(hold_of_key(key)?.1)).collect()
    }

    /// The first holds of the index: one more than a command deletes, if there are so many.
    fn list(&self, view: &State) -> Vec<(u64, Ref)> {
        let mut holds: Vec<_> = self.first.into_iter().collect();
        let mut after = self.first.map(|first| Bytes::copy_from_slice(&index_key(first)));
        while let Some(key) = after.filter(|_| holds.len() <= EXPIRED_MAX) {
            let page = view.list(&[INDEX], &key, EXPIRED_MAX + 1 - holds.len());
            holds.extend(page.records.iter().filter_map(|(key, _)| hold_of_key(key)));
            after = page.next;
        }
        holds
    }
}

impl Payments {
    pub(super) fn capture(
        &mut self,
        view: &mut State,
        order: &Locator,
        reference: Option<&String>,
    ) -> Result<Outcome, Refusal> {
        let record = orders::existing(view, order)?;
        let (order, reference) = (&record.order, reference.cloned());
        match order.state {
            OrderState::Held => {
                let units = order.units().into_values().fold(0, u64::saturating_add);
                Ok(self.end_hold(view, record, OrderEvent::Captured { reference, units }))
            }
            // Another reference reveals a second payment.
            OrderState::Paid if order.payment == Some(Payment::External) && order.reference == reference => {
                Ok(Outcome::Unchanged(Box::new(record.order), None))
            }
            state @ (OrderState::Paid | OrderState::Released | OrderState::Expired) => {
                Ok(Outcome::Unchanged(Box::new(record.order), Some(Declined::OrderIs(state))))
            }
        }
    }

    /// An unknown order gets a tombstone. This forbids: a shop gives a purchase up, and a late copy of it is paid all the same.
    pub(super) fn release(&mut self, view: &mut State, order: &Locator) -> Result<Outcome, Refusal> {
        let record = match (orders::existing(view, order), order) {
            (Err(_), Locator::Name(name)) if breaks::is("no-tombstone") => {
                return Ok(Outcome::Done(self.tombstone(name).into()));
            }
            (Err(_), Locator::Name(name)) => {
                let user = self.opened(view, &name.customer);
                return Ok(self.add_order(view, user, self.tombstone(name), None));
            }
            (found, _) => found?,
        };
        Ok(match record.order.state {
            OrderState::Held => self.end_hold(view, record, OrderEvent::Released),
            OrderState::Released => Outcome::Unchanged(Box::new(record.order), None),
            state @ (OrderState::Paid | OrderState::Expired) => {
                Outcome::Unchanged(Box::new(record.order), Some(Declined::OrderIs(state)))
            }
        })
    }

    fn end_hold(&mut self, view: &mut State, record: OrderRecord, event: OrderEvent) -> Outcome {
        let user = self.opened(view, &record.order.name.customer);
        self.decide(view, record, &user, event)
    }

    /// Deletes the keys of the index that are due, and expires those of their orders that are still held. Nothing else deletes a key.
    pub(super) fn expire(&mut self, view: &mut State, now: LedgerTime) -> Outcome {
        let mut holds = self.expiries.list(view).into_iter().peekable();
        self.expiries.waits_for = None;
        for _ in 0..EXPIRED_MAX {
            let Some(&(second, order)) = holds.peek().filter(|(second, _)| *second <= now.0 / 1_000) else {
                break;
            };
            let is_held =
                |it: &OrderRecord| it.order.state == OrderState::Held || breaks::is("ended-hold-expires");
            if let Some(record) = orders::find(view, order).filter(is_held)
                && let Outcome::QueueFull(shard) = self.end_hold(view, record, OrderEvent::Expired)
            {
                self.expiries.waits_for = Some(shard);
                break;
            }
            view.delete(index_key((second, order)));
            holds.next();
        }
        self.expiries.first = holds.next();
        Outcome::Acknowledged
    }

    /// When the first hold is due. There is no such time while that hold waits for room in a queue.
    pub(super) fn next_expiry(&self) -> Option<LedgerTime> {
        let Expiries { first, waits_for } = self.expiries;
        let (second, _) = first.filter(|_| waits_for.is_none_or(|shard| !self.outbox.is_full(shard)))?;
        Some(LedgerTime(second.saturating_mul(1_000)))
    }
}
