//! What a stock shard is told, and what it answers.

use super::ReservedLine;
use crate::batch::BatchRecord;
use crate::delivery::Delivery;
use crate::ledger::{ColdRead, Move, Read};
use kassa_contract::ledger::{DeliveryNo, LedgerTime};
use kassa_contract::money::Money;
use kassa_contract::request::{Answer, ItemId, OrderId, Refusal};
use kassa_contract::v1::{ItemRow, Recount, StockAdjustment};
use kassa_protocols::ids::{OpId, ShardNo, TxnId};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// Items of one stock shard, and how many units of each. Like the two lists below it usually has one element, which takes
/// no allocation.
pub type Units = SmallVec<[(ItemId, u64); 1]>;
/// What a stock shard has set aside for a transaction.
pub type Reserved = SmallVec<[ReservedLine; 1]>;
/// The prices of those items, in their order.
pub type Prices = SmallVec<[Money; 1]>;
/// Transactions of one payment shard in one stock shard.
pub type Txns = SmallVec<[TxnId; 1]>;

/// What units are reserved for. The entries of their sale name it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Purpose {
    Cart(OrderId),
    /// A purchase of `/v1`.
    Order(Box<Move>),
}

/// A command to one stock shard. Every message of a payment shard carries its watermark.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    Create {
        key: OpId,
        item: ItemId,
        price: Money,
    },
    Add {
        key: OpId,
        item: ItemId,
        units: u64,
    },
    Subtract {
        key: OpId,
        item: ItemId,
        units: u64,
    },
    Load(BatchRecord),
    Reserve {
        txn: TxnId,
        lines: Units,
        watermark: TxnId,
    },
    Confirm {
        txns: Txns,
        watermark: TxnId,
    },
    Release {
        txns: Txns,
        watermark: TxnId,
    },
    Watermark(TxnId),
    /// Never logged, like the next one. Both keep their places, since the variants after them are released.
    Find(ItemId),
    Nothing,
    /// A `Reserve` of the blocking commit: what it sets aside is locked.
    Lock {
        txn: TxnId,
        lines: Units,
        watermark: TxnId,
    },
    /// Advances the ledger's time. From level 2 on, like the variants after it.
    Clock(LedgerTime),
    /// A `Reserve` that names its cart or order.
    ReserveFor {
        txn: TxnId,
        lines: Units,
        watermark: TxnId,
        purpose: Purpose,
    },
    Put {
        key: OpId,
        row: Box<ItemRow>,
    },
    Adjust {
        item: ItemId,
        adjustment: Box<StockAdjustment>,
    },
    /// From the outbox of this payment shard, oldest first.
    Deliver {
        payment: ShardNo,
        deliveries: Vec<Delivery>,
    },
    /// Deletes some of the ledger's pages from before this time.
    Trim(LedgerTime),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Done(Answer),
    Refused(Refusal),
    /// All lines are set aside.
    Granted(Reserved),
    /// Cannot be covered now, but may once units come back.
    Busy,
    /// Below its payment shard's watermark: its coordinator is deposed.
    Fenced,
    #[default]
    Acknowledged,
    /// `Granted`, for a purchase.
    Priced(Prices),
    /// All deliveries of the payment shard up to this one are applied.
    Delivered(DeliveryNo),
    /// The rest of the query is for another thread.
    #[serde(skip)]
    Cold(Box<ColdRead>),
}

impl From<Read> for Outcome {
    fn from(read: Read) -> Self {
        match read {
            Read::Done(answer) => Self::Done(Answer::Ledger(Box::new(answer))),
            Read::Cold(read) => Self::Cold(Box::new(read)),
        }
    }
}

impl From<Result<Answer, Refusal>> for Outcome {
    fn from(result: Result<Answer, Refusal>) -> Self {
        result.map_or_else(Self::Refused, Self::Done)
    }
}

impl Command {
    /// The watermark that the command brings.
    pub(super) const fn watermark(&self) -> Option<TxnId> {
        if let Self::Reserve { watermark, .. }
        | Self::Confirm { watermark, .. }
        | Self::Release { watermark, .. }
        | Self::Watermark(watermark)
        | Self::ReserveFor { watermark, .. }
        | Self::Lock { watermark, .. } = self
        {
            return Some(*watermark);
        }
        None
    }

    /// The item that a client's write changes. A quorum read of that item waits for the command.
    pub fn item(&self) -> Option<&ItemId> {
        match self {
            Self::Create { item, .. } | Self::Add { item, .. } | Self::Subtract { item, .. } => Some(item),
            Self::Adjust { item, .. } => Some(item),
            Self::Put { row, .. } => Some(&row.sku),
            Self::Reserve { .. } | Self::Lock { .. } | Self::Confirm { .. } | Self::Release { .. } => None,
            Self::Watermark(_) | Self::Load(_) | Self::Find(_) | Self::Nothing => None,
            Self::Clock(_) | Self::ReserveFor { .. } | Self::Deliver { .. } | Self::Trim(_) => None,
        }
    }

    /// Whether the command sets an item's units on hand.
    #[must_use]
    pub fn is_count(&self) -> bool {
        let is_count = |it: &StockAdjustment| matches!(it.units, Recount::To(_));
        matches!(self, Self::Adjust { adjustment, .. } if is_count(adjustment))
            || matches!(self, Self::Put { row, .. } if row.adjustment.as_ref().is_some_and(is_count))
    }

    /// What the command means for one item, for operators. `reserved` has the item's reservations that have not ended so far.
    pub fn describe(self, id: &ItemId, reserved: &mut Vec<(TxnId, u64)>) -> Option<String> {
        let mut end = |txns: &[TxnId]| {
            let ended = reserved.extract_if(.., |(txn, _)| txns.contains(txn));
            ended.map(|(_, units)| units).reduce(u64::saturating_add)
        };
        Some(match self {
            _ if self.item().is_some_and(|item| item != id) => return None,
            Self::Create { price, .. } => format!("create at {price}"),
            Self::Add { units, .. } => format!("add {units}"),
            Self::Subtract { units, .. } => format!("subtract {units}"),
            Self::Put { row, .. } => format!("set the price to {}", row.price),
            Self::Adjust { adjustment, .. } => format!("adjustment {}", adjustment.id),
            Self::Deliver { deliveries, .. } => {
                let own = deliveries.iter().filter(|it| it.lines.iter().any(|(item, _)| item == id));
                let orders =
                    own.map(|it| it.cause.order.id.to_string()).reduce(|all, next| all + ", " + &next);
                format!("move the units of order {}", orders?)
            }
            Self::Confirm { txns, .. } => format!("sell {} reserved", end(&txns)?),
            Self::Release { txns, .. } => format!("release {} reserved", end(&txns)?),
            Self::Reserve { txn, lines, .. }
            | Self::ReserveFor { txn, lines, .. }
            | Self::Lock { txn, lines, .. } => {
                let &(_, units) = lines.iter().find(|(item, _)| item == id)?;
                // A coordinator may ask twice.
                end(&[txn]);
                reserved.push((txn, units));
                format!("reserve {units} for checkout {txn}")
            }
            Self::Watermark(_) | Self::Load(_) | Self::Find(_) | Self::Nothing => return None,
            Self::Clock(_) | Self::Trim(_) => return None,
        })
    }
}
