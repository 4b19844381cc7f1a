//! What a payment shard logs.

use super::charge::Charge;
use super::orders::Place;
use super::records::CartRef;
use crate::batch::BatchRecord;
use crate::receipt::Receipt;
use kassa_contract::ledger::{DeliveryNo, LedgerTime};
use kassa_contract::money::Money;
use kassa_contract::orders::{Locator, RefundRequest};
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
    /// The decision of a checkout.
    Charge(Charge),
    /// A checkout of an order that seems paid: stores its key with the answer if it is.
    Repeat {
        key: OpId,
        order: CartRef,
    },
    /// The order is removed.
    Close {
        key: OpId,
        order: CartRef,
    },
    Finished(Vec<TxnId>),
    Load(BatchRecord),
    /// Never logged, like the next two. They keep their places, since the variants after them are released.
    Find(UserId),
    Status(CartRef),
    Nothing,
    /// The blocking commit's question whether a `Charge` would be made: a yes is a promise, and a lock.
    Prepare(Charge),
    /// And its outcome.
    Commit(TxnId),
    Abort(TxnId),
    /// Puts an order's lines in the place of the edits that made them, as a checkout does that is cancelled at once.
    /// Nothing is charged.
    Fold {
        order: CartRef,
        receipt: Box<Receipt>,
    },
    /// Advances the ledger's time. From level 2 on, like the variants after it.
    Clock(LedgerTime),
    Put {
        user: UserId,
        adjustment: Option<WalletAdjustment>,
    },
    Adjust {
        user: UserId,
        adjustment: WalletAdjustment,
    },
    /// The decision of a purchase.
    Place(Place),
    Capture {
        order: Locator,
        reference: Option<String>,
    },
    Release(Locator),
    Refund {
        order: Locator,
        refund: Box<RefundRequest>,
    },
    /// Ends the holds that are due at this time of the leader's cluster clock.
    Expire(LedgerTime),
    /// The stock shard has applied the deliveries up to `mark`.
    Delivered {
        shard: ShardNo,
        mark: DeliveryNo,
    },
    /// Deletes some of the ledger's pages from before this time.
    Trim(LedgerTime),
}

impl Command {
    /// The user that the command changes. The command waits while the blocking commit has locked that user, and a quorum
    /// read of the user waits for the command.
    #[must_use]
    pub fn user(&self) -> Option<&UserId> {
        match self {
            Self::AddFunds { user, .. } | Self::Pay { user, .. } => Some(user),
            Self::Put { user, .. } | Self::Adjust { user, .. } => Some(user),
            Self::Place(place) => Some(&place.purchase.name.customer),
            // These name an order, which [`Self::order`] gives, or change no wallet.
            Self::Capture { .. }
            | Self::Release(_)
            | Self::Refund { .. }
            | Self::Expire(_)
            | Self::Delivered { .. } => None,
            Self::PayOrder { order, .. }
            | Self::Cancel { order, .. }
            | Self::Close { order, .. }
            | Self::Charge(Charge { order, .. })
            | Self::Fold { order, .. }
            | Self::Prepare(Charge { order, .. }) => Some(&order.user),
            // A user that is there is not created, and a repeat of what is paid changes its keys alone.
            Self::CreateUser { .. } | Self::Repeat { .. } => None,
            Self::Commit(_) | Self::Abort(_) | Self::Finished(_) | Self::Clock(_) | Self::Trim(_) => None,
            Self::Load(_) | Self::Find { .. } | Self::Status { .. } | Self::Nothing => None,
        }
    }

    /// The order of `/v1` about which the command makes a later decision.
    #[must_use]
    pub const fn order(&self) -> Option<&Locator> {
        if let Self::Capture { order, .. } | Self::Release(order) | Self::Refund { order, .. } = self {
            Some(order)
        } else {
            None
        }
    }

    /// What the command means for one user's money, for operators.
    #[must_use]
    pub fn describe(self, id: &UserId) -> Option<String> {
        Some(match self {
            Self::CreateUser { user } => return (user == *id).then(|| "create".to_owned()),
            _ if self.user() != Some(id) && !self.order().is_some_and(|order| order.may_be_of(id)) => {
                return None;
            }
            Self::AddFunds { amount, .. } => format!("add {amount}"),
            Self::Pay { amount, .. } => format!("pay {amount}"),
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
            Self::Refund { order, refund } => format!("refund {} of order {}", refund.id, order.to_ref()),
            Self::Expire(_) | Self::Delivered { .. } | Self::Trim(_) => return None,
            Self::Repeat { .. } | Self::Close { .. } | Self::Fold { .. } | Self::Load(_) => return None,
            Self::Commit(_) | Self::Abort(_) | Self::Finished(_) | Self::Clock(_) => return None,
            Self::Find(_) | Self::Status(_) | Self::Nothing => return None,
        })
    }
}
