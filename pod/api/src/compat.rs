//! The names of earlier releases. Each module or type is re-exported from its released module.

pub use crate::bulk as many;
pub use crate::concurrency_limit::{self as door, ConcurrencyLimit as Door};
pub use crate::request_metrics::{self as tally, RequestMetrics as Tally, RequestTimer as Asked};
pub use crate::trace_sampler::{self as noted, SampledRequest as Noted, TraceSampler as Notes};

use crate::Shop;

impl Shop {
    /// Use [`Self::request_metrics`].
    #[must_use]
    pub const fn tally(&self) -> &Tally {
        self.request_metrics()
    }

    /// Use [`Self::occupancy`].
    #[must_use]
    pub fn crowd(&self) -> (usize, usize) {
        self.occupancy()
    }
}

impl Door {
    /// Use [`Self::occupancy`].
    #[must_use]
    pub fn crowd(&self) -> (usize, usize) {
        self.occupancy()
    }
}
