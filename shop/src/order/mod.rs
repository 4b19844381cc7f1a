//! Orders: carts that any replica can edit, also in a partition, since nothing is sold here. Adding an item first needs its
//! price from stock.
//!
//! An order is a *set of operations* (a state-based CRDT after Shapiro et al., 2011): replicas merge by
//! union, what a reader sees is a pure fold of the set. An operation's id is the hash of idempotency key,
//! method and path, so that a repeated or twice-delivered one counts once by construction. Two owners may have
//! taken one edit, each on its own cart: the merge law chooses one of both (`rank` in `set.rs`).
//!
//! # Generations
//! An edit names its *generation*: the refunded charge it builds on, or none. A receipt closes its
//! generation: it carries the lines that were charged and lists the edits that it covers; the other edits
//! of the generation have no effect. After the refund, the next generation starts from its lines.
//!
//! A cart that is edited for long and never checked out would grow without limit. So its owner *folds* the edits of a
//! generation once there are [`EDITS_MAX`] of them: payment commits a receipt that charges nothing and is refunded
//! from the start, and the next generation starts from its lines. Unlike a checkout's, this receipt has to cover every
//! edit that was acknowledged, so the owner gathers them from all replicas before.
//!
//! # The normal form
//! Receipts of an order come in the order of their transaction ids, so the newest one says all there is to know of
//! the generations up to its own. [`CartSet`] keeps the newest receipt and the edits of generations that it does not
//! close. Merging is the union followed by dropping the rest. That is a closure, so merging stays commutative,
//! associative and idempotent, and an order's record does not grow with its history. No replica waits until all
//! others hold a receipt: the merge law drops whatever a replica without it still sends.
//!
//! A client may repeat an edit that an older receipt covers. Payment remembers the ids of those edits with its
//! idempotency keys, and forgets them with those.
//!
//! # Batches
//! What a batch says of an order is never stored: it is put in when an order is loaded ([`CartStore`]).
//! Its two additions need no ids in a receipt, since no client's key can repeat them.
//!
//! # Layout
//! `set` (the lattice and its record), `fold` (what it says), `commands` (edits), `ids`, `store` (sets in a
//! shard's records, as the replication of sets wants them), `fetched` (receipts that a new replica need not merge again).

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
pub use ids::{CLOSE_ID, line_id, mint_id, mint_order_id, parse_order_id, receipt_id, refund_id};
pub use set::{CartSet, Line};
pub use store::{CartStore, ORDERS, decode_body, derived, item_of};

// The names of release 0.2.0.
#[doc(hidden)]
pub use {CartSet as OrderSet, CartState as OrderState, CartStore as OrderStore};

use super::receipt::{Generation, Receipt, ReceiptLine};
use kassa_contract::money::Money;
use kassa_contract::request::{ItemId, UserId};
use kassa_protocols::ids::TxnId;
use serde::{Deserialize, Serialize};

/// One operation on an order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Operation {
    Created {
        user: UserId,
    },
    Edit(Edit),
    /// The order was charged. Derived from the payment shard's state on every replica.
    Receipt(Receipt),
    /// That charge was refunded.
    Refunded {
        txn: TxnId,
    },
    /// The order was removed.
    Closed,
    /// Ids alone, of edits of closed generations. Older versions logged them; they say nothing any more.
    Covered,
    Void,
}

/// A change of the lines of one generation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edit {
    pub generation: Generation,
    pub change: EditKind,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EditKind {
    Added {
        /// One more than the highest that its maker saw: with the operation's id, the order of adding.
        position: u32,
        item: ItemId,
        units: u64,
        /// Of one unit, as read when it was added.
        price: Money,
    },
    Removed {
        item: ItemId,
        units: u64,
        /// Of additions at lower positions, newest first. It does not name them: another owner may have taken the same
        /// removals in another order.
        before: u32,
    },
}
