//! Generates the requests of cluster level 4: settled refunds, voids, late tracking numbers, `if_version` and items' names.
//!
//! Each request is made from an order that some answer has shown, and other clients may have changed that order since.

use super::Workload;
use super::commerce::{has_units_to_ship, locate, one_of, plain_row, shipment};
use super::v1::few_ids;
use crate::shop::Record;
use crate::v1::{is_decision, with_version};
use kassa_contract::money::Money;
use kassa_contract::orders::{Correction, CorrectionRequest, Order, OrderState, Ref, RefundRequest};
use kassa_contract::request::{Op, UserId};
use kassa_contract::v1::{ItemRow, V1Answer, V1Op, WalletAdjustment};
use rand::seq::IteratorRandom;
use rand::{Rng, RngExt};
use smol_str::{SmolStr, format_smolstr};

/// A repeat is of one of this many of the newest refunds, shipments, payments and corrections.
const DECISIONS_IN_PLAY: usize = 4;
/// The provider's id of every dispute.
pub(super) const DISPUTE: &str = "dp_1";

impl Workload {
    /// Lets clients use the writes of cluster level 4 from now on, if they use those of level 3 already.
    pub fn open_corrections(&mut self, rng: &mut impl Rng) {
        if self.commerce.is_some() && self.left > 0 && !std::mem::replace(&mut self.has_corrections, true) {
            let of_older = [self.refund_void(rng), self.tracking(rng), self.shipment_void(has_shipment, rng)];
            self.errands.extend(of_older.into_iter().flatten().map(Op::from));
        }
    }

    pub(super) fn of_corrections(&self, rng: &mut impl Rng) -> Option<V1Op> {
        match rng.random_range(0..100) {
            0..10 => self.settlement(rng),
            10..24 => self.refund_void(rng),
            24..40 => self.shipment_void(has_shipment, rng),
            40..48 => self.shipment_void(has_return, rng),
            48..60 => self.tracking(rng),
            60..80 => self.guarded_by_version(rng),
            80..88 => self.late_copy(rng),
            88..94 => self.repeat_with_other_version(rng),
            94..98 => {
                let order = self.shown_order(|it| credited_refund(it).is_some(), rng)?;
                Some(V1Op::PutCustomer(order.name.customer.clone(), None))
            }
            _ => {
                let name = Some(one_of(&["Red mug", "Théière", ""], rng).to_owned());
                Some(V1Op::PutItem(ItemRow { name, ..plain_row(self.item_id(self.own_or_made_item(rng)?)) }))
            }
        }
    }

    /// If the answer in `record` shows a wallet that has got a refund, queues a void of that refund, and empties the wallet
    /// for that moment. By chance alone, a wallet hardly ever lacks the money for a void.
    pub(super) fn void_with_empty_wallet(&mut self, record: usize, user: &UserId, rng: &mut impl Rng) {
        let Some(V1Answer::Account(wallet)) = self.shop.history[record].v1_answer() else { return };
        let is_credited = |it: &Order| it.name.customer == *user && credited_refund(it).is_some();
        let Some(order) = self.shown_order(is_credited, rng).filter(|it| is_credited(it)) else { return };
        let balance = order.currency.map_or(wallet.balance.value(), |currency| {
            wallet.balances.get(&currency).map_or(0, |money| money.to_units())
        });
        let adjust = |id, delta| {
            let (id, reason) = (format_smolstr!("{id}-{record}"), "cash".to_owned());
            let adjustment = WalletAdjustment { id, delta, reason, currency: order.currency, actor: None };
            V1Op::AdjustWallet(user.clone(), adjustment)
        };
        let void = correct(order, credited_refund(order), wrong_refund(), rng);
        self.errands.extend([adjust("out", -balance), void, adjust("in", balance)].map(Op::from));
    }

    fn settlement(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let order = self.shown_order(|it| it.state == OrderState::Paid, rng)?;
        Some(self.settlement_of(order, rng.random_bool(0.5).then_some(DISPUTE), rng))
    }

    /// Sometimes the amount is the whole total, which the provider cannot give back if the wallet has paid a part.
    pub(super) fn settlement_of(&self, order: &Order, reference: Option<&str>, rng: &mut impl Rng) -> V1Op {
        // An answer over HTTP does not show whether a refund of 0 is settled.
        let is_whole = order.total > Money::ZERO && rng.random_ratio(1, 4);
        let refund = self.some_refund(order, has_units_to_ship(order) && rng.random(), rng);
        let refund = RefundRequest {
            amount: Some(if is_whole { order.total } else { self.some_amount(order, rng) }),
            to_wallet: false,
            settled: true,
            reference: reference.map(str::to_owned),
            ..refund
        };
        V1Op::Refund(locate(order, rng), self.maybe_with_taxes(order, refund, rng))
    }

    fn refund_void(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let order = self.shown_order(|it| it.standing_refunds().next().is_some(), rng)?;
        let id = order.refunds.iter().map(|it| &it.id).choose(rng);
        Some(with_version(&correct(order, id, wrong_refund(), rng), some_version(order, rng)))
    }

    fn shipment_void(&self, is_fit: fn(&Order) -> bool, rng: &mut impl Rng) -> Option<V1Op> {
        let order = self.shown_order(is_fit, rng)?;
        let id = order.shipments.iter().map(|it| &it.id).choose(rng);
        let void = Correction::VoidShipment { reason: "wrong order".to_owned() };
        Some(with_version(&correct(order, id, void, rng), some_version(order, rng)))
    }

    fn tracking(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let order = self.shown_order(|it| !it.shipments.is_empty(), rng)?;
        let id = order.shipments.iter().map(|it| &it.id).choose(rng);
        let reference = one_of(&["parcel-1", "parcel-2"], rng).to_owned();
        Some(correct(order, id, Correction::Track { reference }, rng))
    }

    /// A shipment or a cancellation, mostly with `if_version`.
    fn guarded_by_version(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let order = self.shown_order(has_units_to_ship, rng)?;
        let op = if rng.random_ratio(3, 4) { shipment(order, rng) } else { self.refund_of(order, true, rng) };
        Some(with_version(&op, some_version(order, rng)))
    }

    /// A copy of the request for a shipment that has been voided since.
    fn late_copy(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let order = self.shown_order(|it| it.shipments.iter().any(|it| it.voided.is_some()), rng)?;
        let voided = order.shipments.iter().filter(|it| it.voided.is_some()).choose(rng)?;
        let is_original = |op: &&V1Op| matches!(op, V1Op::Ship(at, it) if it.id == voided.id && at.to_ref() == Ref::of(&order.name));
        self.shop
            .history
            .iter()
            .filter(|it| it.order().is_some())
            .filter_map(Record::v1)
            .find(is_original)
            .cloned()
    }

    /// The first request may still be in flight.
    fn repeat_with_other_version(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let unrefused = self.shop.history.iter().rev().filter(|it| it.declined().is_none());
        let first = unrefused
            .filter_map(Record::v1)
            .filter(|op| is_decision(op))
            .take(DECISIONS_IN_PLAY)
            .choose(rng)?;
        Some(with_version(first, Some(rng.random_range(1..4))))
    }
}

fn has_shipment(order: &Order) -> bool {
    order.standing_shipments().next().is_some()
}

fn has_return(order: &Order) -> bool {
    has_shipment(order) && order.refunds.iter().any(|it| !it.unshipped && !it.lines.is_empty())
}

/// The id of a refund whose void would take money from the wallet.
fn credited_refund(order: &Order) -> Option<&SmolStr> {
    order.standing_refunds().find(|it| order.refunded_to_wallet(it) > Money::ZERO).map(|it| &it.id)
}

pub(super) fn wrong_refund() -> Correction {
    Correction::VoidRefund { reason: "entered twice".to_owned() }
}

/// Without an `id`, the request guesses one.
pub(super) fn correct(
    order: &Order,
    id: Option<&SmolStr>,
    correction: Correction,
    rng: &mut impl Rng,
) -> V1Op {
    let id = id.cloned().unwrap_or_else(|| few_ids(8, rng));
    V1Op::Correct(locate(order, rng), CorrectionRequest { id, correction, if_version: None, actor: None })
}

/// No version, the version that was shown, or the one before.
pub(super) fn some_version(order: &Order, rng: &mut impl Rng) -> Option<u64> {
    one_of(&[None, None, Some(0), Some(0), Some(0), Some(1)], rng).map(|age| (order.version - age).max(1))
}
