//! What a pod sends and logs, and where messages go. Nothing here does IO itself.

mod bundles;
pub mod counts;
mod disk_read;
mod effects;
pub mod exchange;
pub mod message;
pub mod queue;
mod round_buffer;
mod routes;
pub mod trace;
pub mod window;

pub use trace::{Attempt, Stage, Trace};
pub use {counts::Counts, disk_read::DiskRead, effects::Effects, round_buffer::RoundBuffer, routes::Routes};
