//! The event loop around [`kassa_node`]: the only part that touches storage and fabric.
//!
//! # Layout
//! [`handle`] is how tasks reach the loop, [`event_loop`] the loop, [`recovered`] what it starts with, [`persist`] its way to the disk,
//! [`stores`] what lies there; [`faults`] is what may be made ill on purpose; [`clock`] reads the time, `news` tells the log what changed, [`figures`] tells monitoring how it goes.

pub mod clock;
pub mod event_loop;
pub mod failpoint;
pub mod faults;
pub mod figures;
pub mod handle;
mod news;
pub mod persist;
mod reader;
pub mod recovered;
pub mod stores;
pub mod version;

pub use handle::Handle;
