//! Money that has moved for an order after its sale. [`crate::debts`] has the arithmetic and the bounds.

use super::{Actor, Fingerprint};
use crate::money::SignedMoney;
use crate::time::LedgerTime;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

/// The most payments of an order. Beyond them, it takes only a payment that leaves nothing outstanding.
pub const PAYMENTS_MAX: usize = 64;

/// The caller's id of a payment, unique in its order.
pub type PaymentId = SmolStr;

/// The way that a payment's money has taken.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, strum::IntoStaticStr, strum::EnumString,
)]
#[strum(serialize_all = "lowercase")]
pub enum Via {
    /// The provider that took the order's money, as in a chargeback.
    Provider,
    /// The customer's wallet. kassa moves this money itself.
    Wallet,
    /// A bank transfer, or cash.
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PaymentRequest {
    pub id: PaymentId,
    /// Positive if the money came to the shop, and negative if it went to the customer.
    pub amount: SignedMoney,
    pub via: Via,
    pub reason: String,
    /// The provider's or the bank's id of the payment.
    pub reference: Option<String>,
    /// Refuses a new payment unless the order has this version.
    pub if_version: Option<u64>,
    pub actor: Option<Actor>,
}

impl PaymentRequest {
    /// The hash by which a repeated request is recognized. A repeat may have another `if_version` and another actor.
    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&Self { if_version: None, actor: None, ..self.clone() })
    }
}

/// A [`PaymentRequest`] that has taken effect.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RecordedPayment {
    pub id: PaymentId,
    pub amount: SignedMoney,
    pub via: Via,
    pub reason: String,
    pub reference: Option<String>,
    pub time: LedgerTime,
    /// The order's version after the payment.
    pub version: u64,
    /// How many refunds the order had before the payment, voided ones included.
    pub refunds_before: usize,
    pub request: Fingerprint,
}

impl RecordedPayment {
    /// The amount if the money went this way, and otherwise zero.
    #[must_use]
    pub fn amount_via(&self, via: Via) -> SignedMoney {
        if self.via == via { self.amount } else { SignedMoney::ZERO }
    }
}
