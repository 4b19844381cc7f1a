//! The commands in a payment shard's log.

use super::charge::Charge;
use super::purchases::ReservedPurchase;
use super::records::CartRef;
use crate::batch::BatchRecord;
use crate::receipt::Receipt;
use kassa_contract::ledger::{DeliveryNo, LedgerTime};
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    Actor, Correction, CorrectionRequest, Locator, PaymentRequest, RefundRequest, ShipmentRequest,
};
use kassa_contract::request::UserId;
use kassa_contract::v1::WalletAdjustment;
use kassa_protocols::ids::{OpId, ShardNo, TxnId};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    CreateUser {
        user: UserId,
    },
    AddFunds {
        key: OpId,
        user: UserId,
        amount: Money,
    },
    Pay {
        key: OpId,
        user: UserId,
        amount: Money,
    },
    PayOrder {
        key: OpId,
        order: CartRef,
        amount: Money,
    },
    Cancel {
        key: OpId,
        order: CartRef,
    },
    /// Charges a user for a cart whose units are reserved. Applying this command decides the checkout.
    Charge(Charge),
    /// A checkout of a cart that seems to be paid already. If the cart is paid, the answer is stored under the
    /// idempotency key, so that a retry gets the same answer even after a refund.
    Repeat {
        key: OpId,
        order: CartRef,
    },
    /// Removes the cart.
    Close {
        key: OpId,
        order: CartRef,
    },
    Finished(Vec<TxnId>),
    Load(BatchRecord),
    /// `Find`, `Status` and `Nothing` are never logged. Removing them would change the encoding of the later variants.
    Find(UserId),
    Status(CartRef),
    Nothing,
    /// Phase one of the blocking two-phase commit: checks a charge, and votes on it. After a yes vote, no other request
    /// may change the user until `Commit` or `Abort`.
    Prepare(Charge),
    /// Phase two of the blocking commit: makes the prepared charge.
    Commit(TxnId),
    Abort(TxnId),
    /// Compacts a cart by replacing its edits with the resulting lines. This works like a checkout that is cancelled at
    /// once, but charges nothing.
    Fold {
        order: CartRef,
        receipt: Box<Receipt>,
    },
    /// Advances the time with which new ledger entries are stamped. This variant and all below it are logged only from
    /// cluster level 2 on.
    Clock(LedgerTime),
    Put {
        user: UserId,
        adjustment: Option<WalletAdjustment>,
    },
    Adjust {
        user: UserId,
        adjustment: WalletAdjustment,
    },
    /// Creates an order of `/v1` whose units are reserved. Applying this command decides the purchase.
    Place(ReservedPurchase),
    Capture {
        order: Locator,
        reference: Option<String>,
    },
    Release(Locator),
    Refund {
        order: Locator,
        refund: Box<RefundRequest>,
    },
    /// Expires the holds that are due at this time, which the leader has read from its cluster clock.
    Expire(LedgerTime),
    /// Removes from the outbox the deliveries that the stock shard has applied: those numbered up to `mark`.
    Delivered {
        shard: ShardNo,
        mark: DeliveryNo,
    },
    /// Deletes some of the ledger's pages from before this time.
    Trim(LedgerTime),
    /// Tells the shard that the cluster has reached level 3. This variant and all below it are logged only from that
    /// level on.
    ///
    /// After this command, even older commands such as `Capture` may write records in the formats of level 3.
    Upgrade,
    Ship {
        order: Locator,
        shipment: Box<ShipmentRequest>,
    },
    /// Moves the end of a hold. The leader sets `now` from its cluster clock.
    Extend {
        order: Locator,
        until: LedgerTime,
        now: LedgerTime,
    },
    /// Does what `Upgrade` does, and then adds orders from before the upgrade to the search indexes. The value is the
    /// most orders to add.
    Backfill(u16),
    /// Takes the place of `Refund` from cluster level 4 on. The two differ only in the tax of a request that names none.
    RefundTaxedByLines {
        order: Locator,
        refund: Box<RefundRequest>,
    },
    /// Corrects a refund or a shipment. This variant and all below it are logged only from cluster level 4 on.
    Correct {
        order: Locator,
        request: Box<CorrectionRequest>,
    },
    /// `AddFunds` with an actor.
    AddFundsBy {
        key: OpId,
        user: UserId,
        amount: Money,
        actor: Actor,
    },
    /// `Pay` with an actor.
    PayBy {
        key: OpId,
        user: UserId,
        amount: Money,
        actor: Actor,
    },
    /// Takes the place of `Correct` for a tracking number from cluster level 5 on. The two differ only for a shipment whose
    /// reference is empty, which `Correct` refuses.
    Track {
        order: Locator,
        request: Box<CorrectionRequest>,
    },
    /// This variant and all below it are logged only from cluster level 7 on.
    RecordPayment {
        order: Locator,
        payment: Box<PaymentRequest>,
    },
    /// Takes the place of `RefundTaxedByLines`. The two differ only for an order with rates.
    RefundTaxedByRate {
        order: Locator,
        refund: Box<RefundRequest>,
    },
}

impl Command {
    /// The form of this command that a leader logs at this cluster level. A request with newer fields shows that the
    /// cluster has their level, even if the leader has not heard of it yet.
    #[must_use]
    #[expect(clippy::wildcard_enum_match_arm, reason = "few commands have a later form")]
    pub fn at_level(self, level: Level) -> Self {
        match self {
            Self::Refund { order, refund } if level.max(refund.level()) >= Level::TAX_RETURNS => {
                Self::RefundTaxedByRate { order, refund }
            }
            Self::Refund { order, refund } if level.max(refund.level()) >= Level::TAX_BY_LINES => {
                Self::RefundTaxedByLines { order, refund }
            }
            Self::Correct { order, request }
                if level >= Level::EMPTY_REFERENCES
                    && matches!(request.correction, Correction::Track { .. }) =>
            {
                Self::Track { order, request }
            }
            other => other,
        }
    }

    /// The user that the command changes.
    ///
    /// This has two uses. While the blocking two-phase commit has locked that user, the command has to wait. And if a
    /// majority of the replicas answers a read of that user instead of the leader, the read has to wait for the
    /// command.
    #[must_use]
    pub fn user(&self) -> Option<&UserId> {
        match self {
            Self::AddFunds { user, .. } | Self::Pay { user, .. } => Some(user),
            Self::AddFundsBy { user, .. } | Self::PayBy { user, .. } => Some(user),
            Self::Put { user, .. } | Self::Adjust { user, .. } => Some(user),
            Self::Place(place) => Some(&place.purchase.name.customer),
            // These commands have no user id to return. Those that change a wallet look the user up in their order.
            Self::Ship { .. }
            | Self::Extend { .. }
            | Self::Upgrade
            | Self::Backfill(_)
            | Self::Capture { .. }
            | Self::Release(_)
            | Self::Refund { .. }
            | Self::RefundTaxedByLines { .. }
            | Self::RefundTaxedByRate { .. }
            | Self::Correct { .. }
            | Self::Track { .. }
            | Self::RecordPayment { .. }
            | Self::Expire(_)
            | Self::Delivered { .. } => None,
            Self::PayOrder { order, .. }
            | Self::Cancel { order, .. }
            | Self::Close { order, .. }
            | Self::Charge(Charge { order, .. })
            | Self::Fold { order, .. }
            | Self::Prepare(Charge { order, .. }) => Some(&order.user),
            // `CreateUser` leaves an existing user alone, and `Repeat` only stores an idempotency key.
            Self::CreateUser { .. } | Self::Repeat { .. } => None,
            Self::Commit(_) | Self::Abort(_) | Self::Finished(_) | Self::Clock(_) | Self::Trim(_) => None,
            Self::Load(_) | Self::Find { .. } | Self::Status { .. } | Self::Nothing => None,
        }
    }

    /// The order of `/v1` that the command changes.
    #[must_use]
    pub const fn order(&self) -> Option<&Locator> {
        if let Self::Capture { order, .. }
        | Self::Release(order)
        | Self::Refund { order, .. }
        | Self::RefundTaxedByLines { order, .. }
        | Self::RefundTaxedByRate { order, .. }
        | Self::Ship { order, .. }
        | Self::Correct { order, .. }
        | Self::Track { order, .. }
        | Self::RecordPayment { order, .. }
        | Self::Extend { order, .. } = self
        {
            Some(order)
        } else {
            None
        }
    }

    /// Describes for operators how the command affects this user. `None` if it does not.
    #[must_use]
    pub fn describe(self, id: &UserId) -> Option<String> {
        Some(match self {
            Self::CreateUser { user } => return (user == *id).then(|| "create".to_owned()),
            _ if self.user() != Some(id) && !self.order().is_some_and(|order| order.may_be_of(id)) => {
                return None;
            }
            Self::AddFunds { amount, .. } | Self::AddFundsBy { amount, .. } => format!("add {amount}"),
            Self::Pay { amount, .. } | Self::PayBy { amount, .. } => format!("pay {amount}"),
            Self::PayOrder { order, amount, .. } => format!("pay {amount} for order {}", order.order),
            Self::Cancel { order, .. } => format!("refund order {}", order.order),
            Self::Charge(it) | Self::Prepare(it) => {
                format!("charge {} for order {}", it.receipt.total, it.order.order)
            }
            Self::Put { .. } => "open".to_owned(),
            Self::Adjust { adjustment, .. } => format!("adjustment {}", adjustment.id),
            Self::Place(place) => format!("place order {}", place.purchase.name.id),
            Self::Capture { order, .. } => format!("capture order {}", order.to_ref()),
            Self::Release(order) => format!("release order {}", order.to_ref()),
            Self::Refund { order, refund }
            | Self::RefundTaxedByLines { order, refund }
            | Self::RefundTaxedByRate { order, refund } => {
                format!("refund {} of order {}", refund.id, order.to_ref())
            }
            Self::Ship { order, shipment } => format!("shipment {} of order {}", shipment.id, order.to_ref()),
            Self::Correct { order, request } | Self::Track { order, request } => {
                format!("correct {} of order {}", request.id, order.to_ref())
            }
            Self::RecordPayment { order, payment } => {
                format!("payment {} of order {}", payment.id, order.to_ref())
            }
            Self::Extend { order, .. } => format!("extend order {}", order.to_ref()),
            Self::Expire(_) | Self::Delivered { .. } | Self::Trim(_) => return None,
            Self::Upgrade | Self::Backfill(_) => return None,
            Self::Repeat { .. } | Self::Close { .. } | Self::Fold { .. } | Self::Load(_) => return None,
            Self::Commit(_) | Self::Abort(_) | Self::Finished(_) | Self::Clock(_) => return None,
            Self::Find(_) | Self::Status(_) | Self::Nothing => return None,
        })
    }
}
