//! Decides which pods are fit to lead and to serve. `failure_detector` finds the pods that are slow, and `handover` moves leaderships away
//! from them. `aside` says whether such a pod turns clients away, and `readiness` whether this pod has caught up. `quiescence` lets an
//! idle pod do next to nothing. `timeouts` keeps leaders in place when most disks are slow.

mod aside;
mod failure_detector;
pub mod handover;
mod quiescence;
mod readiness;
mod timeouts;

pub use {
    failure_detector::FailureDetector, quiescence::Quiescence, readiness::Readiness, timeouts::Timeouts,
};
