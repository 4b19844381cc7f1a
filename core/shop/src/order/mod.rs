//! Carts. The routes under `/orders` call a cart an order, which gives this module and its store their name. The orders
//! of `/v1` are in [`crate::payment`].
//!
//! Any replica can edit a cart, even during a partition, since an edit sells nothing. Adding an item only needs the
//! item's price from stock.
//!
//! A cart is a *set of operations* (a state-based CRDT after Shapiro et al., 2011). Replicas merge their sets by union,
//! and the cart's contents are computed from the set. An operation's id is a hash of the idempotency key, the method
//! and the path, so a repeated operation counts once. If two replicas have accepted the same edit on different copies
//! of the cart, `rank` in `set.rs` picks one version.
//!
//! # Generations
//! Each edit belongs to a *generation*, which is named after the last refunded charge, if any. A receipt closes its
//! generation. The receipt has the charged lines and lists the edits behind them, and the generation's other edits have
//! no effect. After a refund, the next generation starts from the receipt's lines.
//!
//! A cart that is edited but never checked out would grow without limit. So the cart's owner, the leader of its payment
//! shard, *folds* a generation that reaches [`EDITS_MAX`] edits: payment commits a receipt that charges nothing and
//! counts as refunded. This receipt has to cover every acknowledged edit, so the owner first collects the edits from
//! all replicas.
//!
//! # The normal form
//! A cart's receipts are ordered by transaction id, and the newest one supersedes all earlier generations. So
//! [`CartSet`] keeps only the newest receipt and the edits of later generations. A merge takes the union and then drops
//! everything else. Merging remains commutative, associative and idempotent, and a cart's record does not grow with its
//! history. Replicas need not agree on when to drop an edit: if a stale replica sends the edit again, the merge drops
//! it again.
//!
//! A client may retry an edit that an older receipt covered. Payment recognizes such an edit, because it stores the
//! edit's id among its idempotency keys.
//!
//! # Batches
//! The user and the two items that a batch of test data gives a cart are never stored. [`CartStore`] computes them when
//! it loads the cart. Receipts need no ids for those two additions, since no client can retry them.
//!
//! # Layout
//! - `set`: the set of operations, its merge and its record.
//! - `fold`: computes a cart's contents from the set.
//! - `commands`: turns requests into operations, whose ids come from `ids`.
//! - `store`: the carts of one shard, and their interface to replication.
//! - `fetched`: the receipts that a new replica need not merge again.

mod commands;
mod fetched;
mod fold;
mod ids;
mod set;
mod store;
#[cfg(test)]
mod tests;

pub use commands::{EDITS_MAX, ITEMS_MAX, add_item, create, remove_item, view};
pub use fetched::FetchedReceipts;
pub use fold::{CartState, CheckoutLines, Chunk, checkout_lines, fold};
pub use ids::{CLOSE_ID, line_id, mint_cart_id, mint_id, parse_cart_id, receipt_id, refund_id};
pub use set::{CartSet, Line};
pub use store::{CARTS, CartStore, decode_body, derived, item_of, record_key};

use super::receipt::{Generation, Receipt, ReceiptLine};
use kassa_contract::money::Money;
use kassa_contract::request::{ItemId, UserId};
use kassa_protocols::ids::TxnId;
use serde::{Deserialize, Serialize};

/// One operation on a cart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Operation {
    Created {
        user: UserId,
    },
    Edit(Edit),
    /// The cart was charged. Every replica derives this operation from the payment shard's state.
    Receipt(Receipt),
    /// The charge `txn` was refunded.
    Refunded {
        txn: TxnId,
    },
    /// The cart was removed.
    Closed,
    /// `Covered` and `Void` have no effect. They remain because older logs contain them.
    Covered,
    Void,
}

/// An addition of units to a cart, or a removal. An edit counts only in its `generation`, the cycle of editing, paying
/// and cancelling in which it was made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edit {
    pub generation: Generation,
    pub change: EditKind,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EditKind {
    Added {
        /// The addition's sequence number in the cart: one more than the highest that the accepting replica had seen.
        /// Two replicas may pick the same number, and the edits' ids then decide the order.
        position: u32,
        item: ItemId,
        units: u64,
        /// The price of one unit at the time of the addition.
        price: Money,
    },
    Removed {
        item: ItemId,
        units: u64,
        /// The units are taken from additions below this position, newest first. A removal does not list the ids of
        /// those additions, because another replica may have accepted the same removals in a different order, and so
        /// have chosen other additions.
        before: u32,
    },
}
