//! The names of earlier releases. Each is re-exported from the crate's root.

pub use super::inspect::NodeMetrics as Figures;
pub use crate::shards::locate as lookup;
