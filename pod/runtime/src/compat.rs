//! The names of earlier releases. Each is re-exported from its released module.

pub use crate::metrics::{self as figures, PodMetrics as Figures};
