//! What a stock shard is told, and what it answers.

use super::ReservedLine;
use crate::modules::batch::BatchRecord;
use kassa_contract::money::Money;
use kassa_contract::request::{Answer, ItemId, Refusal};
use kassa_protocols::ids::{OpId, TxnId};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// Items of one stock shard, and how many units of each. Like the two lists below it usually has one element, which takes
/// no allocation.
pub type Units = SmallVec<[(ItemId, u64); 1]>;
/// What a stock shard has set aside for a transaction.
pub type Reserved = SmallVec<[ReservedLine; 1]>;
/// Transactions of one payment shard in one stock shard.
pub type Txns = SmallVec<[TxnId; 1]>;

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
    /// A read.
    Find(ItemId),
    /// Changes and tells nothing: what waits for it knows that its leader still leads.
    Nothing,
    /// A `Reserve` of the blocking commit: what it sets aside is locked.
    Lock {
        txn: TxnId,
        lines: Units,
        watermark: TxnId,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Done(Answer),
    Refused(Refusal),
    /// All lines are set aside.
    Granted(Reserved),
    /// Cannot be covered now, but may once units come back.
    Busy,
    /// Below its payment shard's watermark: its coordinator is deposed.
    Fenced,
    Acknowledged,
}

impl Command {
    /// The watermark that it brings.
    pub(super) const fn watermark(&self) -> Option<TxnId> {
        match self {
            Self::Reserve { watermark, .. }
            | Self::Confirm { watermark, .. }
            | Self::Release { watermark, .. }
            | Self::Watermark(watermark)
            | Self::Lock { watermark, .. } => Some(*watermark),
            Self::Create { .. } | Self::Add { .. } | Self::Subtract { .. } => None,
            Self::Load(_) | Self::Find { .. } | Self::Nothing => None,
        }
    }
}
