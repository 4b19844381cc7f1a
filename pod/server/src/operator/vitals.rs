//! Takes the measurements for a pod's [`Report`]: sales per second, clock jumps, and the state of the disk.

use super::metrics::Sources;
use super::process;
use super::report::{Contact, Disk, HISTORY_S, Report, Sales, Usage};
use kassa_api::trace_sampler::is_failure;
use kassa_contract::status::Status;
use kassa_protocols::collect::CollectTree;
use kassa_runtime::clock::{span, wall_us};
use kassa_runtime::faults::SlowDisk;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use xxhash_rust::xxh3::xxh3_64;

const SECOND_US: u64 = 1_000_000;
/// If the wall clock and the monotonic clock drift this far apart within a second, one of them has jumped.
const JUMP_MIN_US: u64 = 500_000;
/// The shortest interval between disk probes. A probe times the sync of a small file, and starts only when somebody asks for this
/// pod's report.
const PROBE_EVERY: Duration = Duration::from_millis(900);
/// A report gives the fastest disk sync that was measured within this window, because a single slow sync does not prove a slow
/// disk.
const PROBE_COUNTS_FOR: Duration = Duration::from_secs(4);

pub struct Vitals {
    sources: Sources,
    contact: Contact,
    settings: BTreeMap<String, String>,
    file_allows_forming: bool,
    slow_disk: SlowDisk,
    sales: Mutex<BTreeMap<u64, Sales>>,
    /// The time of the latest clock jump, and its size in microseconds.
    jump: Mutex<Option<(Instant, u64)>>,
    probes: Arc<Mutex<Probes>>,
}

#[derive(Default)]
struct Probes {
    /// When the running probe started, if one is running.
    running: Option<Instant>,
    /// Recent results, each with the time at which its probe ended.
    done: VecDeque<(Instant, Disk)>,
}

impl Vitals {
    /// `address` is the `HOST:PORT` at which others reach this pod's operators' port.
    #[must_use]
    pub fn new(
        sources: Sources,
        address: String,
        settings: BTreeMap<String, String>,
        file_allows_forming: bool,
        slow_disk: SlowDisk,
    ) -> Self {
        Self {
            sources,
            contact: Contact { address, process: rand::random() },
            settings,
            file_allows_forming,
            slow_disk,
            sales: Mutex::default(),
            jump: Mutex::default(),
            probes: Arc::default(),
        }
    }

    /// After each full second, records that second's sales and checks for a clock jump. Runs for ever.
    pub async fn follow(&self) {
        let clock = self.sources.handle.clock();
        // Returns the offset between the wall clock and the monotonic clock, and the uncertainty of that offset. The thread may
        // be preempted between two readings. So the monotonic clock is read before and after the wall clock, and the gap is the
        // uncertainty.
        let offset = || {
            let (before, wall, after) = (clock.now(), wall_us(), clock.now());
            (wall.wrapping_sub(before.0), after.since(before).0)
        };
        let (mut counted, mut counted_at, mut known) = (Sales::default(), 0, offset());
        loop {
            tokio::time::sleep(Duration::from_micros(SECOND_US - wall_us() % SECOND_US)).await;
            let now = offset();
            let jump = now.0.abs_diff(known.0);
            if jump >= JUMP_MIN_US + now.1 + known.1 {
                *self.jump.lock() = Some((Instant::now(), jump));
            }
            known = now;
            let (total, second) = (self.total(), wall_us() / SECOND_US);
            if second == counted_at {
                // The timer has fired before the wall clock's second was full.
                continue;
            }
            let mut sales = self.sales.lock();
            sales.retain(|at, _| at.abs_diff(second) < HISTORY_S);
            // After a start, a pause or a jump of the clock, the difference is not that of one second.
            if second == counted_at + 1 {
                sales.insert(second, total.since(&counted));
            }
            (counted, counted_at) = (total, second);
        }
    }

    /// All checkouts and purchases since the start, and the pods that may coordinate them now.
    fn total(&self) -> Sales {
        let figures = self.sources.handle.board().newest();
        let coordinators =
            figures.as_ref().map(|(_, figures)| coordinators(&figures.status)).unwrap_or_default();
        let it = figures.map(|(_, figures)| figures.node.counts.checkouts).unwrap_or_default();
        let http = self.sources.shop.request_metrics().read();
        let failed =
            http.sales.iter().filter(|(status, _)| is_failure(**status)).map(|(_, count)| count).sum();
        let took = http.sale_durations;
        let outcomes = [it.committed, it.out_of_stock, it.insufficient_credit, it.refused, failed];
        Sales { outcomes, took, coordinators }
    }

    /// Builds the pod's report, with the sales of the last `seconds`. Returns `None` before the event loop runs.
    pub fn report(&self, seconds: u64) -> Option<Report> {
        let (_, figures) = self.sources.handle.board().newest()?;
        let (grants, now_s) = (self.sources.shop.gate.grants(), wall_us() / SECOND_US);
        let tokens = grants.as_ref().map_or_else(
            || "not set".to_owned(),
            |it| {
                format!(
                    "{} tokens with checksum {:04x}",
                    it.by_name.len(),
                    xxh3_64(format!("{:?}", it.by_name).as_bytes()) >> 48
                )
            },
        );
        let (used, limit) = process::open_files();
        let jump = self.jump.lock().filter(|(at, _)| at.elapsed().as_secs() < HISTORY_S);
        Some(Report {
            status: self.sources.handle.current(&figures.status),
            links: figures.links.clone(),
            lag: figures.node.lag.values().copied().max().unwrap_or_default(),
            settings: self
                .settings
                .clone()
                .into_iter()
                .chain([("api.tokens".to_owned(), tokens)])
                .collect_tree(),
            token_problem: grants.and_then(|grants| grants.problem),
            disk: self.disk(),
            memory: Usage {
                used: process::resident_bytes(),
                limit: process::memory_limit_bytes().unwrap_or(u64::MAX),
            },
            files: Usage { used, limit },
            now_s,
            clock_jump_ms: jump.map(|(_, us)| us / 1_000),
            ledger_ahead_s: figures.node.ledger_lead.as_millis() / 1_000,
            lacks_agreed_time: figures.node.lacks_agreed_time,
            is_blocking: !figures.node.may_keep_ledger,
            sales: self
                .sales
                .lock()
                .range(now_s.saturating_sub(seconds)..)
                .map(|(&at, it)| (at, it.clone()))
                .collect_tree(),
            contact: Some(self.contact.clone()),
            file_allows_forming: self.file_allows_forming,
        })
    }

    /// Returns the results of recent probes. Starts the next probe without waiting for it, since the disk may hang.
    fn disk(&self) -> Disk {
        let mut probes = self.probes.lock();
        probes.done.retain(|(at, _)| at.elapsed() < PROBE_COUNTS_FOR);
        let fastest = probes.done.iter().filter_map(|(_, disk)| disk.sync_us).min();
        let sync_us = fastest.or(probes.running.map(|began| span(began.elapsed()).0));
        if probes.running.is_none() && probes.done.back().is_none_or(|(at, _)| at.elapsed() >= PROBE_EVERY) {
            probes.running = Some(Instant::now());
            let (probes, data, slow) =
                (self.probes.clone(), self.sources.data.clone(), self.slow_disk.clone());
            tokio::task::spawn_blocking(move || {
                let disk = probe(&data, &slow);
                let mut probes = probes.lock();
                probes.running = None;
                probes.done.push_back((Instant::now(), disk));
            });
        }
        Disk { sync_us, ..probes.done.back().map(|(_, disk)| disk.clone()).unwrap_or_default() }
    }
}

/// The leaders of the payment shards. If this pod knows no leader of a shard, it may be cut off from one: any replica may lead.
fn coordinators(status: &Status) -> BTreeSet<u8> {
    let payment = status.shards.iter().filter(|shard| shard.module == "payment");
    payment
        .flat_map(|shard| shard.leader.as_ref().map_or(&shard.replicas[..], std::slice::from_ref))
        .copied()
        .collect_tree()
}

/// Times the sync of a temporary file in `dir`, and measures the used and free space.
#[must_use]
pub fn probe(dir: &Path, slow: &SlowDisk) -> Disk {
    let synced = tempfile::tempfile_in(dir).and_then(|mut file| {
        file.write_all(&[1; 4_096])?;
        let began = Instant::now();
        slow.delay();
        file.sync_data()?;
        Ok(span(began.elapsed()).0)
    });
    Disk {
        data_bytes: process::store_bytes(dir).iter().map(|(_, bytes)| bytes).sum(),
        free_bytes: process::disk_bytes(dir).map(|(free, _)| free),
        error: synced.as_ref().err().map(ToString::to_string),
        sync_us: synced.ok(),
    }
}
