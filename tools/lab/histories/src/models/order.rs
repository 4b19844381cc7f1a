//! The model of one order of `/v1`. It uses the product's [`Order`] only as a record, and has its own rules.

mod corrections;
mod debts;
mod rates;

use crate::v1::pricing::{self, coins, in_coins, share};
use debts::{Cash, payment_key};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    Fingerprint, Line, LineName, Order, OrderName, OrderState, Payment, Purchase, Refund, RefundRequest,
    Returned, Shipment, ShipmentRequest, Terms,
};
use kassa_contract::request::ItemId;
use kassa_contract::v1::{Declined, V1Op};
use num_bigint::BigInt;
use rates::{Rules, Taken};
use std::hash::{Hash, Hasher};

// The model does not predict the texts of refusals.
const EXCEEDS_ORDER: Declined = Declined::RefundExceedsOrder(String::new());
const ALREADY_SHIPPED: Declined = Declined::AlreadyShipped(String::new());
const NOTHING_TO_SHIP: Declined = Declined::NothingToShip(String::new());
const BAD_AMOUNT: Declined = Declined::BadAmount { pointer: String::new(), why: String::new() };

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placed {
    /// The order that answers must show. A hold has no `expires_at` here if no answer has told its end.
    pub(super) order: Order,
    lines: Vec<LineState>,
    /// For each refund, its units' parts of their lines' totals.
    refund_values: Vec<Money>,
    /// For each refund, the money that has gone to the customer, and has not come back by a failure or a void.
    payouts: Vec<Cash>,
    /// The money that the shop holds for the order, once it is paid.
    held: Cash,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct LineState {
    total: Money,
    /// The units that have to be shipped or cancelled, once the order is paid.
    unshipped: u64,
    cancelled: u64,
    /// Cancelled and returned units together.
    refunded: u64,
}

/// The search hashes all orders of a customer at each step, and these two fields tell most states apart.
impl Hash for Placed {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.order.state, self.order.version).hash(hasher);
    }
}

impl Placed {
    /// An order that was released before its purchase arrived.
    pub(super) fn tombstone() -> Self {
        Self::without_refunds(
            Order { state: OrderState::Released, version: 1, ..Order::default() },
            Vec::new(),
        )
    }

    fn without_refunds(order: Order, lines: Vec<LineState>) -> Self {
        Self { held: Cash::of_sale(&order), order, lines, refund_values: Vec::new(), payouts: Vec::new() }
    }

    /// A new order. Only the unit prices and the end of a hold are taken from the answer `shown`.
    pub(super) fn new(purchase: &Purchase, shown: &Order) -> Option<Self> {
        let (state, payment, reference, due_at) = match purchase.terms.clone() {
            Terms::Wallet => (OrderState::Paid, Payment::Wallet, None, None),
            Terms::External { reference } => (OrderState::Paid, Payment::External, reference, None),
            Terms::Hold { .. } => (OrderState::Held, Payment::External, None, None),
            Terms::Invoice { reference, due_at } => (OrderState::Paid, Payment::Invoice, reference, due_at),
        };
        let prices = shown.lines.iter().map(|line| line.unit_price);
        let (totals, total) = pricing::totals(purchase, prices.clone())?;
        let lines =
            purchase.lines.iter().zip(prices).zip(&totals).map(|((asked, unit_price), &(_, tax))| Line {
                sku: asked.sku.clone(),
                quantity: asked.quantity,
                unit_price,
                stock: asked.stock,
                discount: asked.discount,
                tax,
                location: asked.location.clone(),
                limit: asked.limit,
                inherited: 0,
                tax_rate: asked.tax_rate,
            });
        let order = Order {
            state,
            version: 1,
            payment: Some(payment),
            reference,
            lines: lines.collect(),
            discount: purchase.discount,
            total,
            expires_at: shown.expires_at.filter(|_| shown.version == 1),
            request: Fingerprint::of(purchase),
            currency: purchase.currency,
            decimals: purchase.decimals,
            tax_included: purchase.tax_included,
            ship: purchase.ship,
            metadata: purchase.metadata.clone(),
            wallet_part: purchase.wallet_part,
            replaces: purchase.replaces.clone(),
            tax_region: purchase.tax_region.clone(),
            due_at,
            ..Order::default()
        };
        let lines = purchase.lines.iter().zip(totals).map(|(line, (total, _))| {
            let unshipped = if purchase.ship && line.stock { line.quantity } else { 0 };
            LineState { total, unshipped, ..LineState::default() }
        });
        Some(Self::without_refunds(order, lines.collect()))
    }

    /// The units of `sku` that count towards the customer's limit.
    pub(super) fn limited_units(&self, sku: &ItemId) -> u64 {
        let lines = self.order.lines.iter().zip(&self.lines).filter(|(line, _)| line.sku == *sku);
        let counts = matches!(self.order.state, OrderState::Held | OrderState::Paid)
            && lines.clone().any(|(line, _)| line.limit.is_some());
        if counts { lines.map(|(line, state)| line.quantity - state.cancelled).sum() } else { 0 }
    }

    /// The refusal of a request that needs an open hold. `None` if the order is one.
    pub(super) fn why_not_held(&self) -> Option<Declined> {
        let ended = (self.order.state != OrderState::Held).then_some(Declined::OrderIs(self.order.state));
        self.order.replaced_by.clone().map(Declined::OrderReplaced).or(ended)
    }

    /// A copy with the next version. `None` unless the order is in `state`.
    pub(super) fn next_if(&self, state: OrderState) -> Option<Self> {
        let mut next = (self.order.state == state).then(|| self.clone())?;
        next.order.version += 1;
        Some(next)
    }

    /// The order after a new refund, shipment, payment or correction, and the change of the wallet. `None` if `op` would be refused,
    /// or would be a repeat.
    pub(super) fn decided(&self, op: &V1Op, shown: &Order) -> Option<(Self, i128)> {
        match op {
            V1Op::Ship(_, asked) => Some((self.shipped(asked).ok()?, 0)),
            V1Op::Refund(_, asked) => {
                let shown = shown.refunds.iter().find(|it| it.id == asked.id);
                let under = |rules| self.refunded(asked, shown.map(|it| it.tax), rules).ok();
                let taxes_of = |refund: Option<&Refund>| refund.map(|it| it.taxes.clone());
                under(Rules::Level7)
                    .filter(|(after, _)| taxes_of(after.order.refunds.last()) == taxes_of(shown))
                    .or_else(|| under(Rules::Level6))
            }
            V1Op::Correct(_, asked) => self.corrected(asked).ok()?,
            V1Op::RecordPayment(_, asked) => self.paid(asked).ok(),
            _ => None,
        }
    }

    fn check_version(&self, if_version: Option<u64>) -> Result<(), Declined> {
        let version = self.order.version;
        if if_version.is_none_or(|it| it == version) {
            Ok(())
        } else {
            Err(Declined::VersionMismatch(version))
        }
    }

    /// Adds up a part of each refund that is not voided.
    fn sum_of_refunds(&self, part: fn(&Refund) -> Money) -> Money {
        self.order.refunds.iter().filter(|it| it.voided.is_none()).map(part).sum()
    }

    /// The order after a new shipment.
    fn shipped(&self, asked: &ShipmentRequest) -> Result<Self, Declined> {
        if self.order.shipments.iter().any(|it| it.id == asked.id) {
            return Err(Declined::IdReused);
        }
        self.check_version(asked.if_version)?;
        let mut after = self.next_if(OrderState::Paid).ok_or(Declined::NotPaid(self.order.state))?;
        let mut lines: Vec<_> =
            asked.lines.iter().map(|(name, units)| (self.index_of(name), *units)).collect();
        if lines.is_empty() {
            lines
                .extend(self.lines.iter().map(|it| it.unshipped).enumerate().filter(|(_, units)| *units > 0));
        }
        if lines.is_empty() {
            return Err(NOTHING_TO_SHIP);
        }
        for &(index, units) in &lines {
            let line = &mut after.lines[index];
            line.unshipped = line.unshipped.checked_sub(units).ok_or(NOTHING_TO_SHIP)?;
        }
        let (id, reference, request) = (asked.id.clone(), asked.reference.clone(), shipment_key(asked));
        after.order.shipments.push(Shipment { id, reference, lines, request, ..Shipment::default() });
        Ok(after)
    }

    /// The order after a new refund, and the money that the wallet gets.
    ///
    /// A client cannot tell at which cluster level its refund was decided. So the default tax is that of level 3 if the answer
    /// has shown exactly that tax, and that of level 4 otherwise.
    fn refunded(
        &self,
        asked: &RefundRequest,
        shown_tax: Option<Money>,
        rules: Rules,
    ) -> Result<(Self, i128), Declined> {
        let order = &self.order;
        if order.refunds.iter().any(|it| it.id == asked.id) {
            return Err(Declined::IdReused);
        }
        self.check_version(asked.if_version)?;
        let mut after = self.next_if(OrderState::Paid).ok_or(Declined::NotPaid(order.state))?;
        let lines = self.refunded_lines(asked);
        if asked.unshipped && (!order.ship || lines.is_empty()) {
            return Err(ALREADY_SHIPPED);
        }
        let mut taken = Vec::new();
        for &line in &lines {
            let (value, tax) = after.take_back(line.0, line.1.quantity, asked.unshipped)?;
            taken.push(Taken { line, value, tax });
        }
        let value = taken.iter().map(|it| it.value).sum();
        let has_rates = order.lines.iter().any(|line| line.tax_rate.is_some());
        let taxes = if has_rates { self.parts_by_rate(asked, &taken, rules)? } else { Vec::new() };
        let (amount, mut tax) = if has_rates {
            (taxes.iter().map(|it| it.amount).sum(), taxes.iter().map(|it| it.tax).sum())
        } else if asked.taxes.is_empty() {
            self.amount_and_tax(asked, value, taken.iter().map(|it| it.tax).sum())?
        } else {
            return Err(BAD_AMOUNT);
        };
        if !has_rates && asked.tax.is_none() && order.currency.is_some() && shown_tax != Some(tax) {
            let rated_lines = if asked.amount.is_some() { &lines[..] } else { &[] };
            tax = self.tax_at_level_4(rated_lines, amount, tax).ok_or(BAD_AMOUNT)?;
        }
        let payout = self.payout(asked, amount)?;
        let [credit, offset] = [payout.wallet, amount.to_units() - payout.sum()]
            .map(|units| Money::from_units(units).expect("no part of a refund is negative"));
        after.pay_out(payout);
        after.refund_values.push(value);
        after.order.refunds.push(Refund {
            id: asked.id.clone(),
            amount,
            reason: asked.reason.clone(),
            time: LedgerTime(0),
            lines,
            request: refund_key(asked),
            tax,
            wallet_part: if order.payment == Some(Payment::Wallet) { Money::ZERO } else { credit },
            unshipped: asked.unshipped,
            settled: asked.settled,
            reference: asked.reference.clone(),
            voided: None,
            taxes,
            offset,
            failed: None,
        });
        Ok((after, payout.wallet))
    }

    fn index_of(&self, name: &LineName) -> usize {
        let is_named = |(line, index): (&Line, u64)| match name {
            LineName::Index(named) => *named == index,
            LineName::Sku(sku) => *sku == line.sku,
        };
        self.order.lines.iter().zip(0..).position(is_named).expect("clients name only lines that exist")
    }

    fn refunded_lines(&self, asked: &RefundRequest) -> Vec<(usize, Returned)> {
        let lines = &self.order.lines;
        if asked.unshipped && asked.lines.is_empty() {
            let rest = lines.iter().zip(&self.lines).map(|(line, state)| {
                let is_unused_fee = !line.stock && self.order.shipments.iter().all(|it| it.voided.is_some());
                let quantity = if is_unused_fee { line.quantity - state.refunded } else { state.unshipped };
                Returned { quantity, restock: line.stock }
            });
            return rest.enumerate().filter(|(_, it)| it.quantity > 0).collect();
        }
        let named = asked.lines.iter().map(|(name, it)| (self.index_of(name), *it));
        named
            .map(|(index, it)| (index, Returned { restock: it.restock && lines[index].stock, ..it }))
            .collect()
    }

    /// Cancels or takes back units of one line. Returns their parts of the line's total and tax.
    fn take_back(&mut self, index: usize, units: u64, cancels: bool) -> Result<(Money, Money), Declined> {
        let (line, state) = (&self.order.lines[index], &mut self.lines[index]);
        let range = (state.refunded, state.refunded + units);
        state.refunded += units;
        state.cancelled += if cancels { units } else { 0 };
        if state.refunded > line.quantity {
            return Err(EXCEEDS_ORDER);
        } else if cancels && line.stock {
            state.unshipped = state.unshipped.checked_sub(units).ok_or(ALREADY_SHIPPED)?;
        } else if state.refunded + state.unshipped > line.quantity {
            return Err(Declined::NotShipped(String::new()));
        }
        if self.order.currency.is_none() {
            return Ok((line.unit_price.checked_mul(units).ok_or(BAD_AMOUNT)?, Money::ZERO));
        }
        let decimals = self.order.decimals;
        let part = |whole| Some(coins(share(in_coins(whole, decimals)?, range, line.quantity), decimals));
        part(state.total).zip(part(line.tax)).ok_or(BAD_AMOUNT)
    }

    /// The money and the tax that are not refunded.
    fn left(&self) -> (Money, Money) {
        let Order { lines, total, .. } = &self.order;
        let all_tax: Money = lines.iter().map(|line| line.tax).sum();
        let left = total.saturating_sub(self.sum_of_refunds(|it| it.amount));
        (left, all_tax.saturating_sub(self.sum_of_refunds(|it| it.tax)))
    }

    /// The default tax in `amount`. The tax begins at the rate of `lines`, or as `tax_at_level_3` if they are worth nothing.
    fn tax_at_level_4(
        &self,
        lines: &[(usize, Returned)],
        amount: Money,
        tax_at_level_3: Money,
    ) -> Option<Money> {
        let count = |amount| in_coins(amount, self.order.decimals);
        let (left, tax_left) = self.left();
        let (amount, left, tax_left) = (count(amount)?, count(left)?, count(tax_left)?);
        let tax = self.tax_at_ratio_of(lines, amount).or(count(tax_at_level_3))?;
        let kept = tax_left.saturating_sub(tax).min(left - amount);
        Some(coins(amount.min(tax_left - kept), self.order.decimals))
    }

    /// The tax in so many coins, at the ratio of tax to value of these units. `None` if the units are worth nothing.
    fn tax_at_ratio_of(&self, lines: &[(usize, Returned)], amount: u64) -> Option<u64> {
        let count = |amount| in_coins(amount, self.order.decimals);
        let parts: u64 = self.order.lines.iter().map(|line| line.quantity).product();
        let (mut tax, mut value) = (0, 0);
        for (index, returned) in lines {
            let line = &self.order.lines[*index];
            let weight = parts / line.quantity * returned.quantity;
            tax += weight * count(line.tax)?;
            value += weight * count(self.lines[*index].total)?;
        }
        (amount * tax).checked_div(value)
    }

    /// The amount, and the tax at cluster level 3, of a refund whose units are worth `value`, including `tax`.
    fn amount_and_tax(
        &self,
        asked: &RefundRequest,
        value: Money,
        tax: Money,
    ) -> Result<(Money, Money), Declined> {
        let (Order { currency, decimals, .. }, (left, tax_left)) = (&self.order, self.left());
        let Some(amount) = asked.amount else { return Ok((value.min(left), tax.min(tax_left))) };
        let mut tax = Money::ZERO;
        if currency.is_some() {
            let count = |amount| in_coins(amount, *decimals).ok_or(BAD_AMOUNT);
            tax = coins(share(count(tax_left)?, (0, count(amount)?), count(left)?), *decimals).min(amount);
        }
        let tax = asked.tax.unwrap_or(tax);
        if amount > left || tax > amount.min(tax_left) { Err(EXCEEDS_ORDER) } else { Ok((amount, tax)) }
    }

    pub(super) fn is_shown_by(&self, shown: &Order) -> bool {
        self.order.version == shown.version
            && shown.expires_at.is_some() == (shown.state == OrderState::Held)
            && self.order.expires_at.is_none_or(|end| shown.expires_at == Some(end))
            && comparable(&self.order) == comparable(shown)
            && self.outstanding() == shown.outstanding().0
    }

    /// Whether a pod may refuse this refund, because its default amount could pay too much. The simulator has no such check.
    pub(super) fn needs_amount(&self, asked: &RefundRequest) -> bool {
        let Order { currency, discount, total, refunds, lines, .. } = &self.order;
        let unshared_discount = if currency.is_none() { *discount } else { Money::ZERO };
        let times = |a: Money, b: Money| BigInt::from(a.to_units()) * b.to_units();
        let (mut is_in_doubt, mut is_short) = (unshared_discount > Money::ZERO, false);
        for (refund, &value) in refunds.iter().zip(&self.refund_values) {
            let stands = refund.voided.is_none();
            let pays_less =
                times(refund.amount, total.saturating_add(unshared_discount)) < times(value, *total);
            is_in_doubt |= stands && refund.amount > value;
            is_short |= !refund.lines.is_empty() && (!stands || pays_less);
        }
        let refunded: u64 = self.lines.iter().map(|it| it.refunded).sum();
        let asked_units: u64 = self.refunded_lines(asked).iter().map(|(_, it)| it.quantity).sum();
        let leaves_units = refunded + asked_units < lines.iter().map(|it| it.quantity).sum();
        asked.amount.is_none() && is_in_doubt && (leaves_units || is_short)
    }

    /// The refusal that cluster level 7 may give in place of [`Self::refusal`], for a refund whose tax does not follow its rates.
    pub(super) fn refusal_of_tax(&self, asked: &RefundRequest) -> Option<Declined> {
        let refusal = self.refunded(asked, None, Rules::Level7).err();
        refusal.filter(|it| matches!(it, Declined::TaxesNeeded | Declined::BadAmount { .. }))
    }

    /// Why this order refuses an operation, if it does.
    pub(super) fn refusal(&self, op: &V1Op) -> Option<Declined> {
        let order = &self.order;
        let is_paid_outside = order.state == OrderState::Paid && order.payment == Some(Payment::External);
        match op {
            V1Op::Purchase(_) if order.payment.is_none() => self.why_not_held(),
            V1Op::Purchase(it) => (order.request != Fingerprint::of(&**it)).then_some(Declined::IdReused),
            V1Op::Capture(_, reference) if is_paid_outside && order.reference == *reference => None,
            V1Op::Release(_) if order.state == OrderState::Released && order.replaced_by.is_none() => None,
            V1Op::Capture(..) | V1Op::Release(_) | V1Op::Extend(..) => self.why_not_held(),
            V1Op::Refund(_, asked) if order.refunds.iter().all(|it| it.request != refund_key(asked)) => {
                self.refunded(asked, None, Rules::Level6).err()
            }
            V1Op::Ship(_, asked) => match order.shipments.iter().find(|it| it.request == shipment_key(asked))
            {
                Some(first) => first.voided.is_some().then_some(Declined::ShipmentVoided),
                None => self.shipped(asked).err(),
            },
            V1Op::Correct(_, asked) => self.corrected(asked).err(),
            V1Op::RecordPayment(_, asked)
                if order.payments.iter().all(|it| it.request != payment_key(asked)) =>
            {
                self.paid(asked).err()
            }
            _ => None,
        }
    }
}

fn refund_key(asked: &RefundRequest) -> Fingerprint {
    Fingerprint::of(&RefundRequest { if_version: None, ..asked.clone() })
}

fn shipment_key(asked: &ShipmentRequest) -> Fingerprint {
    Fingerprint::of(&ShipmentRequest { if_version: None, ..asked.clone() })
}

/// The order without its name and its times, and without the fields that HTTP does not show.
fn comparable(order: &Order) -> Order {
    let (mut order, time, request) = (order.clone(), LedgerTime(0), Fingerprint::default());
    order.lines.iter_mut().for_each(|line| line.inherited = 0);
    for refund in &mut order.refunds {
        (refund.time, refund.request) = (time, request);
        if let Some(void) = &mut refund.voided {
            (void.time, void.version) = (time, 0);
            (refund.wallet_part, refund.offset, refund.settled) = (Money::ZERO, Money::ZERO, false);
        }
        refund.failed.iter_mut().for_each(|failure| (failure.time, failure.version) = (time, 0));
    }
    for payment in &mut order.payments {
        (payment.time, payment.request, payment.version) = (time, request, 0);
    }
    for shipment in &mut order.shipments {
        (shipment.time, shipment.request, shipment.version) = (time, request, 0);
        shipment.reference = shipment.tracking.take().map(|it| it.reference).or(shipment.reference.take());
        shipment.voided.iter_mut().for_each(|void| (void.time, void.version) = (time, 0));
    }
    order.shipments.sort_by_key(|it| it.voided.is_some());
    let name = OrderName::default();
    Order { name, request, decimals: 0, created_at: time, expires_at: None, captured_at: None, ..order }
}
