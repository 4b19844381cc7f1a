//! Fits a pod's limits to the memory that it may use.
//!
//! Everything that grows with load has a limit. With plenty of memory, the defaults apply. In a small container the limits shrink
//! until the pod fits even when all of them are reached at once. Such a pod rejects clients earlier, instead of being killed for
//! lack of memory.
//!
//! No limit covers the freed memory that the allocator keeps. [`super::purge`] gives that memory back to the kernel.

use crate::config::Config;
use crate::operator::process;
use kassa_terminal::fail::{self, Failure};
use tracing::info;

const KIB: u64 = 1 << 10;
pub(super) const MIB: u64 = 1 << 20;

/// The share of memory reserved for kernel buffers and for the allocator, which returns memory late and in whole pages.
const SPARE_PERCENT: u64 = 10;
/// The memory of the program itself, its threads, and idle shards.
const PROCESS_BYTES: u64 = 24 * MIB;
/// The memory of one store: its block cache, memtables that wait to be written, and a compaction.
const STORE_BYTES: u64 = 26 * MIB;
const STORES: u64 = kassa_node::log::STORES.len() as u64;
/// The memory of a connection that is reading the largest allowed HTTP headers, including its task and the kernel's buffers.
const CONNECTION_BYTES: u64 = 64 * KIB;
/// The memory of a request, including its state in the node. The value allows for a checkout, which holds several copies of its
/// list of items.
const REQUEST_BYTES: u64 = 8 * KIB;
/// The memory of a page of a list, a statement, a search or the feed: its rows, and the shards' answers that are under way.
const PAGE_BYTES: u64 = 4 * MIB;
/// The memory of one cart edit that a shard keeps in order to send it later to an unreachable replica.
const JOURNAL_ENTRY_BYTES: u64 = 100;
/// The memory of one watermark. A stock shard keeps one for each payment shard: the transaction id below which that payment shard
/// can charge nothing more.
const WATERMARK_BYTES: u64 = 200;
/// The factor by which messages and bodies grow when they are decoded.
const DECODED_TIMES: u64 = 4;

/// The limits of the API, the node and the links.
#[derive(Clone, Debug)]
pub struct Limits {
    pub api: kassa_api::Limits,
    pub node: kassa_node::config::Limits,
    pub links: kassa_fabric::Room,
}

/// The dimensions of the cluster that affect this pod's memory.
#[derive(Clone, Copy, Debug)]
pub struct Size {
    pub peers: u64,
    /// The number of shards of each module that this pod holds.
    pub shards: u64,
    /// The number of shards of each module in the whole cluster.
    pub all_shards: u64,
}

/// A limit that can be lowered to save memory, such as the number of connections. `each` is the memory in bytes for one unit of
/// the limit. `least` is the lowest limit with which a pod still works.
struct Part<'a> {
    limit: &'a mut usize,
    each: u64,
    least: u64,
}

impl Part<'_> {
    /// Caps the limit at a multiple of its minimum, `least`. `permille` is the multiple in thousandths, so 2,000 means twice
    /// the minimum. Returns the capped limit, and the bytes in use when that limit is reached.
    fn at(&self, permille: u64) -> (u64, u64) {
        let usual = *self.limit as u64;
        let limit = usual.min(self.least.saturating_mul(permille) / 1_000);
        (limit, limit.saturating_mul(self.each))
    }
}

/// The configured limits, lowered if memory requires it.
///
/// # Errors
/// If there is too little memory for a pod.
pub fn limits(config: &Config) -> Result<Limits, Failure> {
    let mut limits = Limits::configured(config);
    let (allowed, by) = allowed_bytes(config);
    let pods = config.pods as u64;
    let shards = (u64::from(config.shards) * config.replicas as u64).div_ceil(pods);
    let size = Size { peers: pods - 1, shards, all_shards: config.shards.into() };
    let lowered = limits.fit(size, allowed).map_err(|least| {
        fail::usage(format!(
            "this pod may use {} MiB of memory, as {by} says, and needs {}: allow it more, lower \
             `limits.log_bytes_max`, or form the cluster with fewer `cluster.shards`",
            allowed / MIB,
            least.div_ceil(MIB)
        ))
    })?;
    if lowered {
        info!(
            memory_mib = allowed / MIB,
            connections = limits.api.connections_max,
            requests = limits.node.requests_max,
            "limits are lowered to what memory allows"
        );
    }
    Ok(limits)
}

/// The memory that the pod may use, and the source of that limit for messages.
pub(super) fn allowed_bytes(config: &Config) -> (u64, &'static str) {
    match config.memory_mib {
        0 => (process::memory_limit_bytes().unwrap_or(u64::MAX), "its machine or container"),
        mib => (mib * MIB, "`limits.memory_mb`"),
    }
}

impl Limits {
    /// The limits before they are fitted to memory.
    pub fn configured(config: &Config) -> Self {
        let node = kassa_node::config::Limits { log_bytes_max: config.log_bytes_max, ..Default::default() };
        Self { api: kassa_api::Limits::default(), node, links: kassa_fabric::Room::USUAL }
    }

    fn parts(&mut self, size: Size) -> [Part<'_>; 12] {
        let Self { api, node, links } = self;
        let Size { peers, shards, .. } = size;
        let part = |limit, each, least| Part { limit, each, least };
        [
            part(&mut api.connections_max, CONNECTION_BYTES, 384),
            part(&mut node.requests_max, REQUEST_BYTES, 512),
            part(&mut node.records_bytes_max, 1, 8 * MIB),
            // `history_bytes_max` limits the log entries that each shard keeps for lagging replicas. The pod has `2 * shards`
            // logs, for payment and stock. Only entries from before the last checkpoint count here, since `log_bytes_max` covers
            // the newer ones. A shard lets those older entries fill only a quarter of `history_bytes_max`, hence the 4.
            part(&mut node.history_bytes_max, (2 * shards).div_ceil(4), MIB),
            part(&mut node.journal_entries_max, shards * JOURNAL_ENTRY_BYTES, 1_024),
            part(&mut node.retained_bytes_max, 1, 12 * MIB),
            part(&mut node.walks_bytes_max, 1, 4 * MIB),
            part(&mut links.inbox_bytes_max, DECODED_TIMES, 2 * MIB),
            // Each peer has a send queue, which must hold the burst that all shards send when a link comes up. As much again is
            // set aside for the peer's read buffer. This limit does not bound that buffer, which holds one frame and one read.
            part(&mut links.backlog_bytes_max, 2 * peers, 6 * MIB),
            part(&mut api.bodies_bytes_max, DECODED_TIMES, kassa_api::V1_BODY_BYTES_MAX),
            // Two pages, so that one that waits for a shard does not keep all other readers out.
            part(&mut api.pages_max, PAGE_BYTES, 2),
            part(&mut api.requests_in_flight_max, 0, 512),
        ]
    }

    /// The bytes that the pod uses if all limits are reached at once. Each limit is first capped at `permille` thousandths of
    /// its minimum: 1,000 means the minimum, and `u64::MAX` means no cap.
    fn takes(&mut self, size: Size, permille: u64) -> u64 {
        // `log_bytes_max` counts as memory, because log entries also stay in memory until the next checkpoint.
        let fixed = PROCESS_BYTES
            + (kassa_node::trace::BYTES_MAX + self.node.log_bytes_max) as u64
            + STORES * STORE_BYTES;
        let watermarks = size.shards * size.all_shards * WATERMARK_BYTES;
        self.parts(size).iter().fold(fixed + watermarks, |sum, part| sum.saturating_add(part.at(permille).1))
    }

    /// Lowers the limits until the pod fits into `allowed` bytes. All limits are capped at the same multiple of their minimums,
    /// and a binary search finds the largest multiple that fits. Returns whether any limit was lowered.
    ///
    /// # Errors
    /// If even the minimum limits do not fit. The error is the number of bytes that the pod needs.
    pub fn fit(&mut self, size: Size, allowed: u64) -> Result<bool, u64> {
        let room = allowed / 100 * (100 - SPARE_PERCENT);
        if self.takes(size, u64::MAX) <= room {
            return Ok(false);
        }
        let least = self.takes(size, 1_000);
        if least > room {
            return Err(least.div_ceil(100 - SPARE_PERCENT) * 100);
        }
        let (mut fits, mut too_much) = (1_000, 1 << 40);
        while too_much - fits > 1 {
            let permille = u64::midpoint(fits, too_much);
            if self.takes(size, permille) <= room { fits = permille } else { too_much = permille }
        }
        for part in self.parts(size) {
            *part.limit = usize::try_from(part.at(fits).0).expect("no more than it was");
        }
        // The other half of a link's queue is for the largest message, and for the messages that no window counts.
        self.node.in_flight_bytes_max = self.links.backlog_bytes_max / 2;
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const THREE: Size = Size { peers: 2, shards: 24, all_shards: 24 };

    fn usual() -> Limits {
        Limits {
            api: kassa_api::Limits::default(),
            node: kassa_node::config::Limits::default(),
            links: kassa_fabric::Room::USUAL,
        }
    }

    #[test]
    fn with_plenty_nothing_changes_and_with_less_all_fits() {
        let mut limits = usual();
        assert_eq!(limits.fit(THREE, 8 << 30), Ok(false));
        assert_eq!(format!("{limits:?}"), format!("{:?}", usual()));
        let sizes = [
            THREE,
            Size { peers: 0, shards: 1, all_shards: 1 },
            Size { peers: 4, shards: 15, all_shards: 24 },
            Size { peers: 63, shards: 48, all_shards: 1_024 },
        ];
        for size in sizes {
            let least = usual().fit(size, MIB).unwrap_err();
            assert!(usual().fit(size, least - MIB).is_err());
            let mut connections = 0;
            for allowed in (least..4 << 30).step_by(50_000_000) {
                let mut limits = usual();
                limits.fit(size, allowed).unwrap();
                assert!(limits.takes(size, u64::MAX) <= allowed / 100 * 90, "{allowed}: {limits:?}");
                assert!(limits.api.connections_max >= connections, "more memory never serves fewer");
                connections = limits.api.connections_max;
            }
        }
    }

    #[test]
    fn a_quarter_of_a_gigabyte_serves_a_shop() {
        let mut limits = usual();
        assert_eq!(limits.fit(THREE, 256 * MIB), Ok(true));
        assert!(limits.api.connections_max >= 390, "{limits:?}");
        assert!(limits.node.requests_max >= 530, "{limits:?}");
        assert_eq!(limits.api.pages_max, 2);
        assert!(usual().fit(THREE, 200 * MIB).is_err());
    }
}
