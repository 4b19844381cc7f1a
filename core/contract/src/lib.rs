//! kassa's external contract: requests and answers, exact money, and a pod's status.
//!
//! The laboratory (`kassa-lab`) judges answers by these types, and imports none of the shop's rules. It does reach
//! `kassa-books` and `kassa-shop` through `kassa-client`, which reads the ledgers.

pub mod currency;
pub mod debts;
pub mod event;
pub mod extensible;
mod ids;
pub mod items;
pub mod ledger;
pub mod level;
pub mod money;
pub mod orders;
pub mod pricing;
pub mod request;
pub mod sales;
pub mod search;
pub mod status;
pub mod taxes;
pub mod text;
mod time;
pub mod v1;
pub mod zone;
