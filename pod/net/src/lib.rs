//! The network code that pods and commands share. This crate knows nothing about shops or clusters.
//!
//! # Layout
//! | part | job |
//! |---|---|
//! | [`listen`], [`connect_to_any`] | TCP sockets that work with IPv4, IPv6 or both |
//! | [`connect_errors`] | whether a failed connection proves that nothing runs at an address |
//! | [`http`] | the settings of HTTP clients |
//! | [`Backoff`] | the pauses between attempts |
//! | [`trust`] | which certificates of TLS servers are accepted |

mod backoff;
pub mod connect_errors;
pub mod http;
mod tcp;
pub mod trust;

pub use backoff::Backoff;
pub use tcp::{connect_to_any, listen};
