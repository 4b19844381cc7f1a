//! Makes the allocator give freed memory back to the kernel while memory is scarce.
//!
//! A pod with enough memory does not purge, because it would pay a page fault for each page that it needs again.

use super::memory::{MIB, allowed_bytes};
use crate::config::Config;
use crate::operator::process;
use kassa_runtime::metrics::Board;
use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};

/// Memory is scarce while the pod uses more than this part of its share. The rest leaves room for sudden bursts.
const SCARCE_PERCENT: u64 = 60;
/// The pause between two purges while they free memory.
const PAUSE_MS_MIN: u64 = 10;
/// The longest pause between two checks of the pod's memory.
const PAUSE_MS_MAX: u64 = 1_000;
/// The fastest growth that the pod expects. It checks its memory again before such growth would make memory scarce.
const GROWTH_BYTES_PER_MS: u64 = MIB;
/// A smaller change of the pod's memory counts as none, since even an idle pod touches a few pages.
const CHANGE_BYTES_MIN: u64 = MIB / 4;

/// Starts a thread that calls `purge` while memory is scarce. `board` tells how many pods the cluster has.
///
/// # Errors
/// If the thread cannot be started.
pub fn start(config: &Config, board: Arc<Board>, purge: fn()) -> io::Result<()> {
    let share = Share::of(config, allowed_bytes(config).0);
    let watch = move || {
        let mut pacing = Pacing::default();
        loop {
            let pods = board.newest().map_or(0, |(_, metrics)| metrics.status.plan.pods);
            thread::sleep(pacing.check(share.bytes(pods), process::resident_bytes, purge));
        }
    };
    thread::Builder::new().name("kassa-memory".to_owned()).spawn(watch).map(drop)
}

/// The memory that a pod can count on.
#[derive(Clone, Copy, Debug)]
enum Share {
    Own {
        bytes: u64,
    },
    /// All pods run in one machine or container, as under `kassa up`, and `bytes` is its limit.
    Common {
        bytes: u64,
        founders: u64,
    },
}

impl Share {
    fn of(config: &Config, bytes: u64) -> Self {
        if config.memory_mib == 0 && config.are_peers_on_loopback() {
            Self::Common { bytes, founders: config.pods as u64 }
        } else {
            Self::Own { bytes }
        }
    }

    /// `pods` is the size of the cluster, or 0 while the pod starts.
    fn bytes(self, pods: u8) -> u64 {
        match self {
            Self::Own { bytes } => bytes,
            Self::Common { bytes, founders } => bytes / founders.max(pods.into()),
        }
    }
}

/// Decides when to purge, and when to check again.
#[derive(Debug, Default)]
struct Pacing {
    pause_ms: u64,
    /// The pod's memory at the end of the last check.
    left_bytes: u64,
}

impl Pacing {
    /// Calls `purge` if memory is scarce, and returns the pause until the next check.
    fn check(
        &mut self,
        share_bytes: u64,
        resident_bytes: impl Fn() -> u64,
        purge: impl FnOnce(),
    ) -> Duration {
        let (scarce_from, before) = (share_bytes / 100 * SCARCE_PERCENT, resident_bytes());
        let (after, pause_ms) = if before < scarce_from {
            (before, (scarce_from - before) / GROWTH_BYTES_PER_MS)
        } else {
            purge();
            let after = resident_bytes();
            // A pod that grows will soon have memory to free. One that rests must still notice a burst before it fills the share.
            let is_resting = before.saturating_sub(after.min(self.left_bytes)) < CHANGE_BYTES_MIN;
            let burst_ms = (share_bytes - scarce_from) / GROWTH_BYTES_PER_MS;
            (after, if is_resting { burst_ms.min(2 * self.pause_ms) } else { PAUSE_MS_MIN })
        };
        *self = Self { pause_ms: pause_ms.clamp(PAUSE_MS_MIN, PAUSE_MS_MAX), left_bytes: after };
        Duration::from_millis(self.pause_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Setting;
    use std::cell::Cell;

    /// Whether the check purges, and its pause in ms. A purge would leave `live_mib`.
    fn check(pacing: &mut Pacing, share_bytes: u64, resident_mib: u64, live_mib: u64) -> (bool, u128) {
        let purged = Cell::new(false);
        let resident_bytes = || MIB * if purged.get() { live_mib } else { resident_mib };
        let pause = pacing.check(share_bytes, resident_bytes, || purged.set(true));
        (purged.get(), pause.as_millis())
    }

    #[test]
    fn a_pod_purges_only_near_its_limit_and_checks_more_often_as_it_gets_there() {
        let first = |resident_mib, share_bytes| check(&mut Pacing::default(), share_bytes, resident_mib, 40);
        assert_eq!(first(200, u64::MAX), (false, 1_000));
        assert_eq!(first(50, 256 * MIB), (false, 103));
        assert_eq!(first(153, 256 * MIB), (false, 10));
        assert_eq!(first(154, 256 * MIB), (true, 10));
        assert_eq!(first(300, 256 * MIB), (true, 10));
    }

    #[test]
    fn purges_back_off_until_one_frees_memory_or_the_pod_grows() {
        let mut pacing = Pacing::default();
        let mut pause_ms = |resident_mib, live_mib| check(&mut pacing, 256 * MIB, resident_mib, live_mib).1;
        assert_eq!([(); 6].map(|()| pause_ms(200, 200)), [10, 20, 40, 80, 102, 102]);
        assert_eq!([pause_ms(200, 190), pause_ms(190, 190), pause_ms(190, 190)], [10, 20, 40]);
        assert_eq!(pause_ms(191, 191), 10);
    }

    #[test]
    fn pods_in_one_container_divide_its_memory() {
        let shares = |peer: &str, memory_mb: &str| {
            let peers = format!("0=127.0.0.1:1,1=127.0.0.1:2,2={peer}:3");
            let settings = [("pod", "0"), ("data", "x"), ("peers", &peers), ("limits.memory_mb", memory_mb)];
            let config = Config::read(settings.map(|(key, text)| Setting::new("a test", key, text)));
            let share = Share::of(&config.unwrap(), 900);
            [0, 3, 5].map(|pods| share.bytes(pods))
        };
        assert_eq!(shares("127.0.0.1", "0"), [300, 300, 180]);
        assert_eq!(shares("127.0.0.1", "900"), [900; 3], "`limits.memory_mb` is for one pod");
        assert_eq!(shares("kassa-2", "0"), [900; 3]);
    }
}
