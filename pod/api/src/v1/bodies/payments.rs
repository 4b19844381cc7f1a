//! The body of a payment.

use super::Body;
use crate::problem::Problem;
use crate::v1::fields::{Count, Note, PaidVia, SignedAmount, bad_body};
use kassa_contract::money::SignedMoney;
use kassa_contract::orders::{PaymentId, PaymentRequest};
use serde::Deserialize;
use utoipa::ToSchema;

/// Money that has moved for a paid order. It is subtracted from the order's `outstanding`, and changes no sale, tax or stock. To
/// correct a payment, record the opposite one.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewPayment, examples(json!({"amount": "7.25", "via": "other", "reason": "bank transfer"})))]
pub struct Payment {
    /// Positive if the money came to the shop, and negative if it went to the customer.
    #[schema(value_type = String, format = "money", pattern = r"^-?[0-9]{1,15}(\.[0-9]{1,18})?$")]
    amount: SignedAmount,
    #[schema(inline)]
    via: PaidVia,
    #[schema(inline)]
    reason: Note,
    /// The provider's or the bank's id of the payment.
    #[schema(value_type = Option<String>, max_length = 256)]
    reference: Option<Note>,
    /// The request is refused unless the order's current `version` equals this number. A repeat ignores this field.
    #[schema(value_type = Option<u64>, maximum = 9_007_199_254_740_991_u64)]
    if_version: Option<Count>,
}

impl Body for Payment {
    fn needs_level_7(&self) -> bool {
        true
    }
}

impl Payment {
    pub fn check(self, id: PaymentId) -> Result<PaymentRequest, Problem> {
        let amount = SignedMoney(self.amount.0);
        if amount == SignedMoney::ZERO {
            return Err(bad_body(
                "/amount",
                "a payment of 0 moves no money: send what came, or what went with a minus",
            ));
        }
        Ok(PaymentRequest {
            id,
            amount,
            via: self.via.0,
            reason: self.reason.0,
            reference: self.reference.map(|it| it.0),
            if_version: self.if_version.map(|it| it.0),
            actor: None,
        })
    }
}
