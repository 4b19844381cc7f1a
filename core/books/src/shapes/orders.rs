//! Orders, with their lines, refunds, shipments and payments.

use super::{Decimal, SignedDecimal, TaxByRate, time};
use kassa_contract::money::Money;
use kassa_contract::orders::{self, Progress, Ref};
use serde::Serialize;
use std::collections::BTreeMap;
use utoipa::ToSchema;

#[derive(Debug, Default, Serialize, ToSchema)]
#[schema(as = PlacedOrder)]
pub struct Order {
    /// An id that identifies the order by itself, without the customer's id. It is not a secret.
    // `None` occurs only in an export, for the checkout of a cart. So the API's schema declares a plain string.
    #[schema(value_type = String)]
    pub r#ref: Option<String>,
    pub customer: String,
    pub id: String,
    /// `held`, `paid`, `released` or `expired`. An invoice is `paid` at once, and refunds, shipments and payments leave an order `paid`.
    pub state: &'static str,
    /// The order's version, which grows by one with each change.
    pub version: u64,
    /// How the order is paid: `wallet`, `external` or `invoice`. It is `null` if the order's id was released before any purchase with
    /// that id arrived.
    #[schema(required)]
    pub payment: Option<&'static str>,
    /// The provider's id of the payment, or the shop's id of the invoice.
    #[schema(required)]
    pub reference: Option<String>,
    pub lines: Vec<OrderLine>,
    #[schema(format = "money")]
    pub discount: String,
    /// The sum of the lines, less all discounts, plus the tax unless `tax_included`.
    #[schema(format = "money")]
    pub total: String,
    /// The sum of the refunds that are not voided.
    #[schema(format = "money")]
    pub refunded: String,
    pub refunds: Vec<Refund>,
    #[schema(format = DateTime)]
    pub created_at: String,
    /// When the hold expires. It is `null` unless the order is `held`.
    #[schema(required, format = DateTime)]
    pub expires_at: Option<String>,
    /// When the order was paid. It is `null` until then, and for a hold that was captured below cluster level 3.
    #[schema(format = DateTime)]
    pub paid_at: Option<String>,
    /// The currency of all amounts of the order, or `null` for the unnamed currency.
    pub currency: Option<String>,
    /// The sum of the lines' taxes.
    #[schema(value_type = String, format = "money")]
    pub tax: Decimal,
    pub tax_included: bool,
    /// The part of the total that the wallet pays.
    #[schema(value_type = String, format = "money")]
    pub wallet_amount: Decimal,
    /// The part of the total that the provider takes.
    #[schema(value_type = String, format = "money")]
    pub external_amount: Decimal,
    /// Whether paid units stay on hand until they are shipped.
    pub ship: bool,
    /// `open`, `partial`, `shipped` or `cancelled`. It is `null` without `ship`, and until the order is paid.
    pub fulfilment: Option<&'static str>,
    pub shipments: Vec<Shipment>,
    /// The id of the hold that this order has taken over.
    pub replaces: Option<String>,
    /// The id of the order that has taken this hold over.
    pub replaced_by: Option<String>,
    pub metadata: BTreeMap<String, String>,
    /// The shipments whose parcels never left. They are not in `shipments`.
    pub voided_shipments: Vec<VoidedShipment>,
    /// The total and the tax at each rate, from the highest rate down. It is empty for an order without rates.
    pub taxes: Vec<TaxByRate>,
    /// The shop's label by which reports group the tax.
    pub tax_region: Option<String>,
    /// The total, less the refunds, less the money that the shop holds for the order. Above 0 the customer owes it, and below 0
    /// the shop does.
    #[schema(value_type = String, format = "money")]
    pub outstanding: SignedDecimal,
    /// When the invoice has to be paid.
    #[schema(format = DateTime)]
    pub due_at: Option<String>,
    /// The money that has moved since the sale, apart from refunds, oldest first.
    pub payments: Vec<OrderPayment>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct OrderPayment {
    pub id: String,
    /// Positive if the money came to the shop, and negative if it went to the customer.
    #[schema(format = "money")]
    pub amount: String,
    /// `provider`, `wallet` or `other`.
    pub via: &'static str,
    pub reason: String,
    /// The provider's or the bank's id of the payment.
    #[schema(required)]
    pub reference: Option<String>,
    #[schema(format = DateTime)]
    pub time: String,
    /// How many of the order's `refunds` came before the payment.
    pub refunds_before: usize,
}

#[derive(Debug, Default, Serialize, ToSchema)]
pub struct OrderLine {
    pub sku: String,
    pub quantity: u64,
    #[schema(format = "money")]
    pub unit_price: String,
    pub stock: bool,
    /// How many units of this line are refunded, including cancelled units.
    pub refunded: u64,
    /// The line's own discount, without its share of the order's.
    #[schema(value_type = String, format = "money")]
    pub discount: Decimal,
    #[schema(value_type = String, format = "money")]
    pub tax: Decimal,
    /// What the line costs, after its share of the order's discount. An order without a currency does not divide its
    /// discount among its lines, so their totals can add up to more than the order's total.
    #[schema(value_type = String, format = "money")]
    pub total: Decimal,
    /// Where the units were taken, or `null` for the unnamed location.
    pub location: Option<String>,
    pub limit: Option<u64>,
    /// How many units have left in shipments.
    pub shipped: u64,
    /// How many units were refunded with `unshipped`.
    pub cancelled: u64,
    /// The rate of tax, as a percentage, or `none` for a line outside tax.
    pub tax_rate: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Refund {
    pub id: String,
    #[schema(format = "money")]
    pub amount: String,
    pub reason: String,
    #[schema(format = DateTime)]
    pub time: String,
    pub lines: Vec<RefundedLine>,
    /// The tax that `amount` contains.
    #[schema(value_type = String, format = "money")]
    pub tax: Decimal,
    /// The part of `amount` that went to the wallet.
    #[schema(value_type = String, format = "money")]
    pub wallet_amount: Decimal,
    /// The part of `amount` that the shop has to pay back through the provider.
    #[schema(value_type = String, format = "money")]
    pub external_amount: Decimal,
    /// Whether the refund has cancelled units before they were shipped.
    pub unshipped: bool,
    /// The part of `amount` that the provider had already given back, as for a chargeback. Do not pay it again.
    #[schema(value_type = String, format = "money")]
    pub settled_amount: Decimal,
    /// The provider's id of a settled refund or of its dispute.
    pub reference: Option<String>,
    pub voided: Option<RefundVoid>,
    /// The parts of `amount` and `tax` at each rate that has a part, from the highest rate down. It is empty for an order
    /// without rates, and after a void.
    pub taxes: Vec<TaxByRate>,
    /// The part of `amount` that only lowers the order's `outstanding`. It includes what the provider has failed to pay.
    #[schema(value_type = String, format = "money")]
    pub offset_amount: Decimal,
    pub failed: Option<RefundFailure>,
}

/// The provider will never pay its part of the refund. That part has moved from `external_amount` to `offset_amount`.
#[derive(Debug, Serialize, ToSchema)]
pub struct RefundFailure {
    #[schema(format = DateTime)]
    pub time: String,
    pub reason: String,
    /// The refund's former `external_amount`.
    #[schema(format = "money")]
    pub amount: String,
    /// How many of the order's `refunds` came before the failure, this one included.
    pub refunds_before: usize,
}

/// The void of a refund. The refund itself then shows amounts of 0, and its units stay refunded.
#[derive(Debug, Serialize, ToSchema)]
pub struct RefundVoid {
    #[schema(format = DateTime)]
    pub time: String,
    pub reason: String,
    /// The refund's former amount, which can be refunded again.
    #[schema(format = "money")]
    pub amount: String,
    /// The tax that `amount` contains.
    #[schema(format = "money")]
    pub tax: String,
    /// The refund's former `taxes`.
    pub taxes: Vec<TaxByRate>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct RefundedLine {
    /// The index of the order's line, from 0.
    line: usize,
    quantity: u64,
    restock: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Shipment {
    pub id: String,
    #[schema(required)]
    pub reference: Option<String>,
    #[schema(format = DateTime)]
    pub time: String,
    pub lines: Vec<ShippedLine>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct VoidedShipment {
    pub id: String,
    #[schema(required)]
    pub reference: Option<String>,
    #[schema(format = DateTime)]
    pub time: String,
    pub lines: Vec<ShippedLine>,
    pub voided: ShipmentVoid,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ShipmentVoid {
    #[schema(format = DateTime)]
    pub time: String,
    pub reason: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ShippedLine {
    /// The index of the order's line, from 0.
    pub line: usize,
    pub quantity: u64,
}

impl From<orders::Order> for Order {
    fn from(order: orders::Order) -> Self {
        let totals = order.line_totals();
        let taxes = TaxByRate::list(&order.taxes_of(&totals));
        let lines = order.lines.iter().zip(totals).zip(order.progress());
        let (created_at, parts) = (time(order.created_at), order.parts());
        Self {
            r#ref: Some(Ref::of(&order.name).to_string()),
            state: order.state.into(),
            version: order.version,
            payment: order.payment.map(Into::into),
            lines: lines.map(|((line, total), progress)| OrderLine::new(line, total, progress)).collect(),
            discount: order.discount.to_string(),
            total: order.total.to_string(),
            refunded: order.refunded().to_string(),
            refunds: order.refunds.iter().map(|refund| Refund::new(&order, refund)).collect(),
            // Most orders are paid at once, and copying a time is cheaper than formatting it.
            paid_at: order
                .paid_at()
                .map(|at| if at == order.created_at { created_at.clone() } else { time(at) }),
            created_at,
            expires_at: order.expires_at.map(time),
            currency: order.currency.map(|currency| currency.to_string()),
            tax: Decimal(order.tax()),
            tax_included: order.tax_included,
            wallet_amount: Decimal(parts.wallet),
            external_amount: Decimal(parts.external),
            outstanding: SignedDecimal(order.outstanding()),
            due_at: order.due_at.map(time),
            ship: order.ship,
            fulfilment: order.fulfilment().map(Into::into),
            voided_shipments: order.shipments.iter().filter_map(VoidedShipment::new).collect(),
            payments: order.payments.into_iter().map(OrderPayment::from).collect(),
            shipments: order
                .shipments
                .into_iter()
                .filter(|it| it.voided.is_none())
                .map(Shipment::from)
                .collect(),
            customer: order.name.customer.0.into(),
            id: order.name.id.0.into(),
            reference: order.reference,
            replaces: order.replaces.map(|id| id.0.into()),
            replaced_by: order.replaced_by.map(|id| id.0.into()),
            metadata: order.metadata,
            taxes,
            tax_region: order.tax_region.map(Into::into),
        }
    }
}

impl OrderLine {
    fn new(
        line: &orders::Line,
        total: Money,
        Progress { shipped, cancelled, refunded, .. }: Progress,
    ) -> Self {
        Self {
            sku: line.sku.as_str().to_owned(),
            quantity: line.quantity,
            unit_price: line.unit_price.to_string(),
            stock: line.stock,
            refunded,
            discount: Decimal(line.discount),
            tax: Decimal(line.tax),
            total: Decimal(total),
            location: (!line.location.is_empty()).then(|| line.location.to_string()),
            limit: line.limit,
            shipped,
            cancelled,
            tax_rate: line.tax_rate.map(|rate| rate.to_string()),
        }
    }
}

impl Refund {
    fn new(order: &orders::Order, refund: &orders::Refund) -> Self {
        let line = |(line, orders::Returned { quantity, restock })| RefundedLine { line, quantity, restock };
        let unless_voided = |amount| Decimal(if refund.voided.is_some() { Money::ZERO } else { amount });
        let parts = refund.parts(order.payment);
        Self {
            id: refund.id.to_string(),
            amount: unless_voided(refund.amount).to_string(),
            reason: refund.reason.clone(),
            time: time(refund.time),
            lines: refund.lines.iter().copied().map(line).collect(),
            tax: unless_voided(refund.tax),
            wallet_amount: unless_voided(parts.wallet),
            external_amount: unless_voided(parts.external),
            unshipped: refund.unshipped,
            settled_amount: unless_voided(parts.settled),
            reference: refund.reference.clone(),
            voided: refund.voided.as_ref().map(|void| RefundVoid {
                time: time(void.time),
                reason: void.reason.clone(),
                amount: refund.amount.to_string(),
                tax: refund.tax.to_string(),
                taxes: TaxByRate::list(&refund.taxes),
            }),
            taxes: TaxByRate::list(if refund.voided.is_some() { &[] } else { &refund.taxes }),
            offset_amount: unless_voided(parts.unpaid),
            failed: refund.failed.as_ref().map(|failure| RefundFailure {
                time: time(failure.time),
                reason: failure.reason.clone(),
                amount: refund.parts_as_made(order.payment).external.to_string(),
                refunds_before: failure.refunds_before,
            }),
        }
    }
}

impl From<orders::RecordedPayment> for OrderPayment {
    fn from(payment: orders::RecordedPayment) -> Self {
        Self {
            id: payment.id.into(),
            amount: payment.amount.to_string(),
            via: payment.via.into(),
            reason: payment.reason,
            reference: payment.reference,
            time: time(payment.time),
            refunds_before: payment.refunds_before,
        }
    }
}

impl From<orders::Shipment> for Shipment {
    fn from(shipment: orders::Shipment) -> Self {
        let reference = shipment.current_reference().cloned();
        let lines =
            shipment.lines.into_iter().map(|(line, quantity)| ShippedLine { line, quantity }).collect();
        Self { id: shipment.id.into(), reference, time: time(shipment.time), lines }
    }
}

impl VoidedShipment {
    /// `None` unless the shipment is voided.
    fn new(shipment: &orders::Shipment) -> Option<Self> {
        let void = shipment.voided.as_ref()?;
        let voided = ShipmentVoid { time: time(void.time), reason: void.reason.clone() };
        let Shipment { id, reference, time, lines } = shipment.clone().into();
        Some(Self { id, reference, time, lines, voided })
    }
}
