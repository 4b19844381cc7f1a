//! Decides which pods are fit to lead and to serve. `pace` finds the pods that are slow, and `handover` moves leaderships away
//! from them. `readiness` says whether this pod has caught up. `rest` lets an idle pod do next to nothing. `timeouts`
//! keeps leaders in place when most disks are slow.

pub mod handover;
mod pace;
mod readiness;
mod rest;
mod timeouts;

pub use {pace::Pace, readiness::Readiness, rest::Rest, timeouts::Timeouts};
