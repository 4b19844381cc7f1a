//! The rules of the shop: carts, orders, wallets, stock, the ledger and the checkout.
//!
//! The shop has three *modules*, each split into shards. A module has no IO and no clock, and does not know how it is
//! replicated. The node passes it commands from a shard's log, and every replica computes the same records and answers.
//!
//! # The modules
//! - [`payment`]: wallets, the payments for carts, and the orders of `/v1` with their holds and refunds.
//! - [`stock`]: items, their prices, and reserved units.
//! - [`order`]: carts. Replicas merge their edits without a shared log.
//!
//! # Between the modules
//! - [`operations`] maps each request to a module, a shard, and a command or query.
//! - [`checkout`] commits a sale across payment and stock. A [`receipt`] records what a cart was charged.
//! - [`delivery`] is the outbox, which carries captures, releases and refunds from payment to stock.
//! - [`ledger`] records every change of a wallet or an item, and [`restore`] rebuilds a shard from a backup.
//!
//! # Shared parts
//! - [`machine`] and [`context`] are the interface between a module and the node.
//! - [`keys`] stores idempotency keys, so that a repeated request takes effect once.
//! - [`batch`] creates many items, users or carts with one record.
//!
//! # The cluster group
//! One more state machine, [`cluster`], orders the batches of test data and keeps the placement of shards ([`plan`])
//! and the replaced [`disks`].

pub mod batch;
pub mod checkout;
pub mod cluster;
pub mod context;
pub mod delivery;
pub mod disks;
pub mod keys;
pub mod ledger;
pub mod machine;
pub mod operations;
pub mod order;
pub mod payment;
pub mod plan;
pub mod receipt;
mod record;
pub mod restore;
pub mod stock;
