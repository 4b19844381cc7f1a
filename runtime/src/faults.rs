//! What `kassa torture` may do to a pod while it runs: cut and slow links, a slow disk, a bent clock.
//!
//! A pod takes such orders on its standard input alone, and only if it was started with
//! `--faults-from-stdin`, so that nobody but the process that started it can give them. All is done where
//! the world would do it: below the protocols, at the socket, before an fsync, in the clock's reading.

use super::clock::Clock;
use kassa_protocols::ids::PodId;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// What is wrong with one pod on purpose; at first nothing. Clones are of the same pod.
#[derive(Clone, Debug)]
pub struct Faults {
    pub links: Arc<kassa_fabric::faults::Faults>,
    pub disk: SlowDisk,
    pub clock: Clock,
}

/// How much longer every commit that syncs takes.
#[derive(Clone, Debug, Default)]
pub struct SlowDisk(Arc<AtomicU64>);

impl SlowDisk {
    /// Waits as long as a slow disk would.
    pub fn delay(&self) {
        let millis = self.0.load(Ordering::Relaxed);
        if millis > 0 {
            std::thread::sleep(Duration::from_millis(millis));
        }
    }

    pub fn set(&self, millis: u64) {
        self.0.store(millis, Ordering::Relaxed);
    }
}

impl Faults {
    /// None, of a pod that has these `peers` and this `clock`.
    pub fn none(peers: impl IntoIterator<Item = PodId>, clock: Clock) -> Self {
        Self { links: Arc::new(kassa_fabric::faults::Faults::none(peers)), disk: SlowDisk::default(), clock }
    }
}
