//! The names of release 0.2.0. Each is re-exported from its released module.

pub use crate::bulk as many;
pub use crate::concurrency_limit::{self as door, ConcurrencyLimit as Door};
pub use crate::request_metrics::{self as tally, RequestMetrics as Tally, RequestTimer as Asked};
pub use crate::trace_sampler::{self as noted, SampledRequest as Noted, TraceSampler as Notes};
