//! The names of earlier releases. Each is re-exported from its released module.

pub use crate::faults::LinkFault as Illness;
