//! The bodies that change an existing order: captures, extensions, refunds and shipments.

use super::Body;
use crate::problem::Problem;
use crate::v1::containers::List;
use crate::v1::fields::{Amount, Count, Id, Note, Quantity, Rate, Time, ToWallet, bad_body};
use kassa_contract::ledger::AccountId;
use kassa_contract::orders::{
    LineName, REFUNDED_LINES_MAX, RefundRequest, Returned, SHIPPED_LINES_MAX, ShipmentRequest,
};
use kassa_contract::request::ItemId;
use kassa_contract::taxes::{AskedPart, RATES_MAX, TaxRate};
use serde::Deserialize;
use utoipa::ToSchema;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Capture {
    /// The payment provider's id of the payment. A repeated capture must send the same id.
    #[schema(value_type = Option<String>, max_length = 256)]
    pub reference: Option<Note>,
}

impl Body for Capture {
    const MAY_BE_EMPTY: bool = true;
}

/// The new end of a hold, at most a week from now. A time before the hold's present end changes nothing.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Extension {
    #[schema(inline)]
    pub expires_at: Time,
}

impl Body for Extension {
    fn needs_level_3(&self) -> bool {
        true
    }
}

/// A refund of all or part of an order. Send at least one of `lines`, `amount`, `taxes` and `unshipped`.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewRefund, examples(json!({"lines": [{"line": 0, "quantity": 1, "restock": true}], "reason": "broken"})))]
pub struct Refund {
    #[schema(value_type = Option<Vec<RefundLine>>, min_items = 1, max_items = 4096)]
    lines: Option<List<RefundLine, REFUNDED_LINES_MAX>>,
    /// The money to refund. The default is the units' part of their lines' totals, and at most the unrefunded part of the order's
    /// total. An order is in doubt if it has a discount and no currency, or a standing refund above the value of its lines, which
    /// is 0 without lines. Such an order has a default only for all remaining units, and only if every earlier refund with lines
    /// stands and has paid at least their value. Otherwise the answer is `amount_needed`.
    #[schema(inline)]
    amount: Option<Amount>,
    #[schema(inline)]
    reason: Note,
    /// The tax that `amount` contains. Allowed only with `amount`. By default, the amount has the tax rate of the refunded
    /// lines. Without lines, and below cluster level 4, the amount has the tax rate of the rest of the order. An order
    /// with several rates takes `taxes` instead.
    #[schema(inline)]
    tax: Option<Amount>,
    /// For an order with rates: the money to refund at each rate. This counts as an `amount`, and an `amount` beside it must be
    /// its sum. By default, the money goes to the rates of the refunded units, or else to all rates. If the order is in
    /// doubt and the units have several rates, an `amount` needs this field, unless it is 0, their value, or all that is left.
    #[schema(value_type = Option<Vec<RefundTax>>, min_items = 1, max_items = 16)]
    taxes: Option<List<RefundTax, RATES_MAX>>,
    /// Cancels units that have not been shipped. Without `lines`, all such units are cancelled, and if nothing has been shipped,
    /// also the lines without stock.
    unshipped: Option<bool>,
    /// What the customer owes is always offset first. `wallet` makes all the rest store credit. By default the provider pays
    /// back first, and the wallet gets only what it has paid.
    #[schema(value_type = Option<String>, pattern = "^wallet$")]
    to: Option<ToWallet>,
    /// Records a refund that the provider has already paid, if you know what the money was for. Otherwise record a payment.
    /// It needs `amount` or `taxes`, and cannot go with `to`.
    settled: Option<bool>,
    /// With `settled`: the provider's id of the refund or of the dispute.
    #[schema(value_type = Option<String>, max_length = 256)]
    reference: Option<Note>,
    /// The request is refused unless the order's current `version` equals this number. A repeat ignores this field.
    #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    if_version: Option<Count>,
}

/// Units to refund from one line of the order. Name that line by either `line` or `sku`.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RefundLine {
    /// The index of the order's line, from 0.
    #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    line: Option<Count>,
    /// The SKU of the line to refund. The order must have exactly one line with this SKU.
    #[schema(inline)]
    sku: Option<Id>,
    #[schema(inline)]
    quantity: Quantity,
    /// Whether the units are for sale again. By default only `unshipped` units are.
    restock: Option<bool>,
}

/// The money to refund at one of the order's rates.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RefundTax {
    #[schema(inline)]
    rate: Rate,
    #[schema(inline)]
    amount: Amount,
    /// The tax that `amount` contains. By default kassa computes it, and it may differ from that only by rounding.
    #[schema(inline)]
    tax: Option<Amount>,
}

impl Body for Refund {
    fn needs_level_3(&self) -> bool {
        self.tax.is_some() || self.unshipped.is_some() || self.to.is_some()
    }

    fn needs_level_4(&self) -> bool {
        self.settled.is_some() || self.reference.is_some() || self.if_version.is_some()
    }

    fn needs_level_6(&self) -> bool {
        self.taxes.is_some()
    }

    fn needs_level_7(&self) -> bool {
        self.taxes.iter().flat_map(|it| &it.0).any(|part| part.rate.0 == TaxRate::NONE)
    }
}

impl Refund {
    pub fn check(self, id: AccountId) -> Result<RefundRequest, Problem> {
        let (unshipped, settled) = (self.unshipped.unwrap_or_default(), self.settled.unwrap_or_default());
        let part =
            |it: RefundTax| AskedPart { rate: it.rate.0, amount: it.amount.0, tax: it.tax.map(|it| it.0) };
        let taxes: Vec<_> = self.taxes.into_iter().flat_map(|it| it.0).map(part).collect();
        let sum_of_taxes = (!taxes.is_empty()).then(|| taxes.iter().map(|it| it.amount).sum());
        let amount = self.amount.map(|it| it.0).or(sum_of_taxes);
        if settled && amount.is_none() {
            return Err(bad_body(
                "/amount",
                "a settled refund has no default: send what the provider gave back",
            ));
        } else if settled && self.to.is_some() {
            return Err(bad_body("/to", "the provider has already paid a settled refund: leave this out"));
        } else if !settled && self.reference.is_some() {
            return Err(bad_body("/reference", "only a refund with `\"settled\": true` takes a reference"));
        } else if self.tax.is_some() && !taxes.is_empty() {
            return Err(bad_body(
                "/tax",
                "each part of `taxes` has its own tax: send it there, and leave this out",
            ));
        } else if self.tax.is_some() && amount.is_none() {
            return Err(bad_body("/tax", "it is a part of `amount`: send that too, or leave this out"));
        } else if self.lines.is_none() && amount.is_none() && !unshipped {
            return Err(bad_body("", "it has neither `lines` nor `amount`: send one of them, or both"));
        }
        let line = |(index, it): (usize, RefundLine)| {
            let units = Returned { quantity: it.quantity.0, restock: it.restock.unwrap_or(unshipped) };
            line_name(index, it.line, it.sku).map(|name| (name, units))
        };
        let lines =
            self.lines.into_iter().flat_map(|it| it.0).enumerate().map(line).collect::<Result<_, _>>()?;
        Ok(RefundRequest {
            id,
            lines,
            amount,
            reason: self.reason.0,
            tax: self.tax.map(|it| it.0),
            unshipped,
            to_wallet: self.to.is_some_and(|it| it.0),
            settled,
            reference: self.reference.map(|it| it.0),
            if_version: self.if_version.map(|it| it.0),
            actor: None,
            taxes,
        })
    }
}

/// Committed units that leave the warehouse.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewShipment, examples(json!({"lines": [{"line": 0, "quantity": 1}], "reference": "parcel-1"})))]
pub struct Shipment {
    /// The default is all units that are left to ship.
    #[schema(value_type = Option<Vec<ShipmentLine>>, min_items = 1, max_items = 4096)]
    lines: Option<List<ShipmentLine, SHIPPED_LINES_MAX>>,
    /// The carrier's tracking number, for example.
    #[schema(value_type = Option<String>, max_length = 256)]
    reference: Option<Note>,
    /// The request is refused unless the order's current `version` equals this number. A repeat ignores this field.
    #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    if_version: Option<Count>,
}

/// Units to ship from one line of the order. Name that line by either `line` or `sku`.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ShipmentLine {
    /// The index of the order's line, from 0.
    #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    line: Option<Count>,
    /// The SKU of the line to ship. The order must have exactly one line with this SKU.
    #[schema(inline)]
    sku: Option<Id>,
    #[schema(inline)]
    quantity: Quantity,
}

impl Body for Shipment {
    const MAY_BE_EMPTY: bool = true;

    fn needs_level_3(&self) -> bool {
        true
    }

    fn needs_level_4(&self) -> bool {
        self.if_version.is_some()
    }
}

impl Shipment {
    pub fn check(self, id: AccountId) -> Result<ShipmentRequest, Problem> {
        let line = |(index, it): (usize, ShipmentLine)| {
            line_name(index, it.line, it.sku).map(|name| (name, it.quantity.0))
        };
        let lines =
            self.lines.into_iter().flat_map(|it| it.0).enumerate().map(line).collect::<Result<_, _>>()?;
        Ok(ShipmentRequest {
            id,
            lines,
            reference: self.reference.map(|it| it.0),
            if_version: self.if_version.map(|it| it.0),
            actor: None,
        })
    }
}

/// Reads which line of the order is to be refunded or shipped. The client must send exactly one of `line` and `sku`. `index` is
/// the position in the request's `lines`, for the error message.
fn line_name(index: usize, line: Option<Count>, sku: Option<Id>) -> Result<LineName, Problem> {
    match (line, sku) {
        (Some(Count(line)), None) => Ok(LineName::Index(line)),
        (None, Some(Id(sku))) => Ok(LineName::Sku(ItemId(sku))),
        (None, None) | (Some(_), Some(_)) => {
            Err(bad_body(format!("/lines/{index}"), "send either `line` or `sku`"))
        }
    }
}
