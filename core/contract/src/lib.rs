//! kassa's external contract: requests and answers, exact money, a pod's status, and the output and exit codes of
//! commands.
//!
//! The laboratory (`kassa-lab`) judges answers by these types, and imports none of the shop's rules. It does reach
//! `kassa-books` and `kassa-shop` through `kassa-client`, which reads the ledgers.

pub mod currency;
pub mod event;
pub mod exit;
pub mod extensible;
pub mod fail;
mod ids;
pub mod items;
pub mod ledger;
pub mod level;
pub mod money;
pub mod orders;
pub mod pricing;
pub mod print;
pub mod request;
pub mod sales;
pub mod search;
pub mod shell;
pub mod status;
pub mod text;
mod time;
pub mod v1;
pub mod zone;
