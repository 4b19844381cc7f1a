//! Brings replicas to the pods that should hold them. `reconciler` follows the cluster's plan, and `transfers` sends snapshots to
//! replicas that are too far behind to catch up from the log.

mod reconciler;
mod transfers;

pub use reconciler::{Reconciler, Replicas};
pub use transfers::{Receiver, Receiving, Sending};
