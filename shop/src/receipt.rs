//! The receipt: what a checkout charged. Payment keeps it with the charge, and every replica of the order
//! gets it from there.

use kassa_contract::money::Money;
use kassa_contract::request::ItemId;
use kassa_protocols::ids::{Incarnation, OpId, ShardNo, TxnId};
use serde::{Deserialize, Serialize};

/// The refunded charge that edits build on; `None` before the first.
pub type Generation = Option<TxnId>;

/// What was charged, as it was when it was charged.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Receipt {
    pub txn: TxnId,
    /// The generation that it closes.
    pub generation: Generation,
    /// In order of adding; an item that was added at two prices has a line for each.
    pub lines: Vec<ReceiptLine>,
    pub total: Money,
    /// The edits that the charge covers, sorted.
    pub covered: Vec<OpId>,
}

impl Receipt {
    /// Whether the edit is among those that it charged.
    #[must_use]
    pub fn covers(&self, edit: OpId) -> bool {
        self.covered.binary_search(&edit).is_ok()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReceiptLine {
    pub item: ItemId,
    pub incarnation: Incarnation,
    pub units: u64,
    pub price: Money,
    pub stock_shard: ShardNo,
}
