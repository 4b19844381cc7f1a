//! kassa: the order, stock and payment back end of a web shop.
//!
//! # Layout
//! A request walks one way: [`api`] → [`runtime`] → [`node`] → [`modules`] and the protocols crate →
//! effects → storage → [`fabric`] or reply. No part calls back up. `ARCHITECTURE.md` tells the rest.

pub mod api;
pub mod backup;
pub mod books;
pub mod checkout;
pub mod cli;
pub mod fabric;
pub mod failpoint;
mod litter;
pub mod modules;
pub mod net;
pub mod node;
pub mod operator;
pub mod recovery;
pub mod runtime;
mod trust;
pub mod version;
