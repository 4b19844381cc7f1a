//! Extends the checks to the `/v1` routes.
//!
//! A `/v1` write takes effect once, however often it is repeated, and its answer may show later changes. So a
//! history has one entry for each of the [`effects`], and a separate read-only entry for each answer. The
//! [models](super::models) check both against the state of one account.

pub mod answers;
pub(crate) mod coverage;
pub mod effects;
pub(crate) mod pricing;

use super::shop::{Record, Shop};
use kassa_contract::currency::Currency;
use kassa_contract::items::{LocationUnits, split_account};
use kassa_contract::ledger::Account;
use kassa_contract::level::Level;
use kassa_contract::orders::{
    Correction, CorrectionRequest, Fingerprint, Locator, Order, PaymentRequest, Purchase, Ref, RefundRequest,
    ShipmentRequest,
};
use kassa_contract::request::{Answer, ItemId, Op, Outcome, Refusal};
use kassa_contract::v1::{Declined, ItemRow, Recount, StockAdjustment, V1Answer, V1Op};

/// An item's SKU and one of its locations.
pub(crate) type Place<'a> = (&'a str, &'a str);

impl Record {
    #[must_use]
    pub fn v1(&self) -> Option<&V1Op> {
        if let Op::V1(op) = &self.op { Some(op) } else { None }
    }

    pub(super) fn v1_answer(&self) -> Option<&V1Answer> {
        if let Some(Outcome::Done(Answer::V1(answer))) = &self.outcome { Some(answer) } else { None }
    }

    /// The order that the answer shows.
    pub(super) fn order(&self) -> Option<&Order> {
        if let V1Answer::Order(order) = self.v1_answer()? { Some(order) } else { None }
    }

    /// Whether the request may have changed something. A shipment or a tracking number may have taken effect although it
    /// was refused: the shipment was then voided between two attempts of the request.
    fn may_have_effect(&self) -> bool {
        self.v1_answer().is_some() || self.declined() == Some(&Declined::ShipmentVoided)
    }

    pub(super) fn declined(&self) -> Option<&Declined> {
        if let Some(Outcome::Refused(Refusal::V1(why))) = &self.outcome { Some(why) } else { None }
    }
}

/// The order that an operation is about.
#[must_use]
pub fn order_of(op: &V1Op) -> Option<Ref> {
    match op {
        V1Op::Purchase(purchase) => Some(Ref::of(&purchase.name)),
        _ => locator(op).map(Locator::to_ref),
    }
}

const fn locator(op: &V1Op) -> Option<&Locator> {
    match op {
        V1Op::FindOrder(order) | V1Op::Capture(order, _) | V1Op::Release(order) => Some(order),
        V1Op::Refund(order, _) | V1Op::Ship(order, _) | V1Op::Extend(order, _) => Some(order),
        V1Op::Correct(order, _) | V1Op::RecordPayment(order, _) => Some(order),
        _ => None,
    }
}

/// Whether `op` is a refund, a shipment, a payment or a correction.
pub(crate) const fn is_decision(op: &V1Op) -> bool {
    matches!(op, V1Op::Refund(..) | V1Op::Ship(..) | V1Op::RecordPayment(..) | V1Op::Correct(..))
}

/// A copy of `op` with this `if_version`, if `op` can name an order's version.
pub(crate) fn with_version(op: &V1Op, if_version: Option<u64>) -> V1Op {
    match op.clone() {
        V1Op::Refund(at, it) => V1Op::Refund(at, RefundRequest { if_version, ..it }),
        V1Op::Ship(at, it) => V1Op::Ship(at, ShipmentRequest { if_version, ..it }),
        V1Op::RecordPayment(at, it) => V1Op::RecordPayment(at, PaymentRequest { if_version, ..it }),
        V1Op::Correct(at, it) if !is_tracking(&it) => {
            V1Op::Correct(at, CorrectionRequest { if_version, ..it })
        }
        other => other,
    }
}

pub(crate) const fn is_tracking(asked: &CorrectionRequest) -> bool {
    matches!(asked.correction, Correction::Track { .. })
}

pub(crate) const fn is_void(asked: &CorrectionRequest) -> bool {
    matches!(asked.correction, Correction::VoidRefund { .. } | Correction::VoidShipment { .. })
}

pub(crate) const fn is_failure(asked: &CorrectionRequest) -> bool {
    matches!(asked.correction, Correction::FailRefund { .. })
}

/// What a [decision](is_decision) has in common with its repeats. A repeat may name the order in another way, and
/// may have another `if_version`.
pub(crate) fn identity(op: &V1Op) -> Fingerprint {
    let mut op = with_version(op, None);
    if let V1Op::Refund(at, _) | V1Op::Ship(at, _) | V1Op::RecordPayment(at, _) | V1Op::Correct(at, _) =
        &mut op
    {
        *at = Locator::Ref(at.to_ref());
    }
    Fingerprint::of(&op)
}

pub(crate) const fn stock_adjustment(op: &V1Op) -> Option<&StockAdjustment> {
    match op {
        V1Op::AdjustStock(_, adjustment) => Some(adjustment),
        V1Op::PutItem(row) => row.adjustment.as_ref(),
        _ => None,
    }
}

/// The named currency in which `op` adjusts a wallet.
pub(crate) const fn wallet_currency(op: &V1Op) -> Option<Currency> {
    if let V1Op::AdjustWallet(_, it) | V1Op::PutCustomer(_, Some(it)) = op { it.currency } else { None }
}

/// Whether the refusal names an item whose state is its cause. That item's model judges the refusal.
pub(crate) const fn is_of_stock(why: &Declined) -> bool {
    use Declined::{LocationNotFound, NoPrice, NotForSale, OutOfStock};
    matches!(why, OutOfStock { .. } | NotForSale(_) | NoPrice(..) | LocationNotFound(..))
}

/// The units that a purchase needs at one location of an item.
pub(crate) fn units_at(purchase: &Purchase, place: Place<'_>) -> u64 {
    let lines = purchase.lines.iter().filter(|it| it.stock && (it.sku.as_str(), &*it.location) == place);
    lines.map(|line| line.quantity).sum()
}

/// The units that an item shows at `location`, which may be the unnamed one.
pub(crate) fn units_shown(item: &Account, location: &str) -> Option<LocationUnits> {
    if !location.is_empty() {
        return item.locations.iter().find(|it| it.id == location).cloned();
    }
    let (reserved, held, committed) = (item.reserved, item.balance.held(), item.committed);
    let available = u64::try_from(item.balance.value()).ok()?.checked_sub(reserved + held + committed)?;
    Some(LocationUnits {
        id: location.into(),
        version: item.chain.version,
        available,
        reserved,
        held,
        committed,
    })
}

impl Shop {
    /// The [decision](is_decision) in `first`, and its repeats that were sent while `first` was in flight. Any of them
    /// may be the one that took effect.
    pub(crate) fn with_repeats<'a>(&'a self, first: &'a Record) -> impl Iterator<Item = &'a V1Op> {
        let is_concurrent = |it: &&Record| first.call_us <= it.call_us && Some(it.call_us) <= first.ret_us;
        let others = self.history.iter().filter(is_concurrent).filter(|it| it.may_have_effect());
        let is_repeat = |op: &&V1Op| is_decision(op) && first.v1().map(identity) == Some(identity(op));
        first.v1().into_iter().chain(others.filter_map(Record::v1).filter(is_repeat))
    }

    /// When clients sent their first request that needs this cluster level. A lookup works at every level.
    pub(crate) fn level_began_us(&self, level: Level) -> Option<u64> {
        let needs_level =
            |record: &&Record| record.op.level() >= level && !matches!(record.op, Op::Lookup(..));
        self.history.iter().find(needs_level).map(|record| record.call_us)
    }

    /// The units that a purchase needs at `place`, beyond those of the hold that it replaces.
    pub(crate) fn units_to_reserve(&self, purchase: &Purchase, place: Place<'_>) -> u64 {
        let hold = purchase.replaced().and_then(|name| self.placed().find(|(_, it)| it.name == name));
        units_at(purchase, place).saturating_sub(hold.map_or(0, |(_, hold)| units_at(hold, place)))
    }

    /// The customer and the item that an operation is about.
    pub(super) fn accounts_of(&self, op: &V1Op) -> (Option<usize>, Option<usize>) {
        match op {
            V1Op::PutItem(row) => (None, self.item_named(&row.sku)),
            V1Op::AdjustStock(item, _) | V1Op::FindStockAdjustment(item, _) => (None, self.item_named(item)),
            V1Op::PutCustomer(user, _)
            | V1Op::AdjustWallet(user, _)
            | V1Op::FindWalletAdjustment(user, _) => (self.user_named(user), None),
            V1Op::Purchase(purchase) => (self.user_named(&purchase.name.customer), None),
            _ => {
                (locator(op).and_then(|order| self.users.iter().position(|user| order.may_be_of(user))), None)
            }
        }
    }

    /// All successful purchase requests, in the order of their calls.
    pub(super) fn placed(&self) -> impl Iterator<Item = (&Record, &Purchase)> {
        self.history.iter().filter_map(|record| match (record.v1()?, record.v1_answer()?) {
            (V1Op::Purchase(purchase), _) => Some((record, &**purchase)),
            _ => None,
        })
    }
}

/// The units that a request asked for, if the state of the account `id` is why it was refused.
#[must_use]
pub fn refused(record: &Record, id: &ItemId) -> Option<u64> {
    let (op, why, place) = (record.v1()?, record.declined()?, split_account(&id.0));
    let is_blamed = match why {
        Declined::OutOfStock { item, .. } => item == id,
        Declined::LocationNotFound(sku, location) => (sku.as_str(), location.as_str()) == place,
        Declined::NotForSale(sku) | Declined::NoPrice(sku, _) => sku.as_str() == place.0,
        Declined::IdReused => false,
        _ => stock_adjustment(op).is_some_and(|it| it.location == place.1),
    };
    let asked = match op {
        _ if !is_blamed => return None,
        V1Op::Purchase(purchase) => return Some(units_at(purchase, place)).filter(|units| *units > 0),
        V1Op::AdjustStock(sku, _) | V1Op::PutItem(ItemRow { sku, .. }) if sku.as_str() == place.0 => {
            stock_adjustment(op)?
        }
        _ => return None,
    };
    match asked.units {
        Recount::By(delta) if asked.from.as_deref() == Some(place.1) => Some(delta.unsigned_abs()),
        _ if asked.location != place.1 => None,
        Recount::By(delta) => Some(delta.min(0).unsigned_abs()),
        Recount::To(count) => Some(count),
    }
}

/// Stands for the API's `amount_needed`, which no shard gives.
#[must_use]
pub fn amount_needed() -> Declined {
    Declined::BadAmount { pointer: "/amount".into(), why: "amount_needed".into() }
}
