//! The three modules: entities, commands and pure transitions, nothing else.
//!
//! A module does not know how it is replicated or who asks, and has no clock. [`operations`] says which module carries out which
//! operation of the contract, and [`machine`] what the engine needs of a module.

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
