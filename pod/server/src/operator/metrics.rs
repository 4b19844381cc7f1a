//! `/metrics`: this pod's metrics in Prometheus' text format.
//!
//! Names follow Prometheus' conventions: the prefix `kassa_`, base units, and `_total` for counters. Labels come from short fixed
//! lists, never from client input.

use super::page::{Page, label};
use super::process;
use kassa_api::Shop;
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::status::ShardStatus;
use kassa_contract::zone::{Zone, ZoneStatus};
use kassa_node::counts::{Checkouts, Histogram};
use kassa_protocols::collect::CollectTree;
use kassa_runtime::Handle;
use kassa_runtime::metrics::PodMetrics;
use kassa_runtime::version;
use kassa_terminal::log_queue::{self, LogQueue};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, prometheus_text};
use prometheus_client::registry::Registry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

pub use prometheus_text::CONTENT_TYPE;

/// The parts of the pod that metrics and reports are read from.
#[derive(Clone, Debug)]
pub struct Sources {
    pub(super) handle: Handle,
    pub(super) shop: Arc<Shop>,
    /// The pod's directory.
    pub(super) data: Arc<Path>,
    /// The name of the Kubernetes StatefulSet whose size decides the number of pods, if any.
    pub(super) statefulset: Option<String>,
    started: SystemTime,
}

impl Collector for Sources {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> std::fmt::Result {
        let page = &mut Page(encoder);
        let build = version::build();
        let labels = [label("version", build.version), label("commit", build.commit)].concat();
        page.values("kassa_build_info", "The version that runs, and its commit", [(labels, 1_u32)]);
        let level_max = u32::from(build.level_max.0);
        page.value("kassa_build_level_max", "The highest cluster level that this build supports", level_max);
        let ready = u32::from(self.handle.ready().is_ok());
        page.value(
            "kassa_ready",
            "1 if this pod is ready for requests. Otherwise 0, and /readyz gives the reason",
            ready,
        );
        page.value(
            "kassa_dropped_log_lines_total",
            "Lines of the pod's log that were dropped, because standard error was blocked or could not be written",
            log_queue::get().map_or(0, LogQueue::dropped_lines),
        );
        self.shops(page);
        // These metrics exist only once the event loop runs.
        if let Some((published, figures)) = self.handle.board().newest() {
            let level = u32::from(figures.status.level.0);
            page.value("kassa_cluster_level", "The cluster's level, which `kassa upgrade` raises", level);
            checkouts(page, &figures, *self.handle.board().answers.lock());
            shards(page, &figures);
            zones(page, &figures.status.zones);
            let foreign = figures.status.foreign.len();
            page.value("kassa_foreign_peers", "Configured peers that belong to another cluster", foreign);
            self.work(page, &figures, published.elapsed());
        }
        self.disk(page);
        self.process(page);
        Ok(())
    }
}

impl Sources {
    #[must_use]
    pub fn new(handle: Handle, shop: Arc<Shop>, data: &Path, statefulset: Option<String>) -> Self {
        Self { handle, shop, data: data.into(), statefulset, started: SystemTime::now() }
    }

    /// Renders all metrics. This reads the file system, and so blocks if the disk hangs.
    #[must_use]
    pub fn text(&self) -> String {
        let mut registry = Registry::default();
        registry.register_collector(Box::new(self.clone()));
        let mut text = String::with_capacity(32 * 1024);
        prometheus_text::encode(&mut text, &registry).expect("a String takes all");
        text
    }

    fn shops(&self, page: &mut Page<'_>) {
        let counts = self.shop.request_metrics().read();
        let of = |(route, code), count| ([label("route", route), label("code", code)].concat(), count);
        page.values(
            "kassa_http_requests_total",
            "Requests from shops, by route and status",
            counts.requests.into_iter().map(|(asked, count)| of(asked, count)),
        );
        page.histograms(
            "kassa_http_request_duration_seconds",
            "Time from receiving a request's headers to answering it",
            counts.durations.into_iter().map(|(route, took)| (label("route", route), took)),
        );
        page.values(
            "kassa_http_requests_rejected_total",
            "Requests that were rejected because the pod was overloaded or unavailable",
            counts.rejected.map(|(why, count)| (label("reason", why), count)),
        );
        page.value(
            "kassa_http_requests_in_progress",
            "Requests from shops that are queued or being served",
            self.shop.occupancy().0,
        );
    }

    fn work(&self, page: &mut Page<'_>, figures: &PodMetrics, silence: Duration) {
        let queues = [
            ("turn", self.shop.occupancy().1 as u64),
            ("event_loop", self.handle.queued() as u64),
            ("units", figures.node.waiting),
        ];
        page.values(
            "kassa_queue_length",
            "Requests waiting for their turn, events waiting for the event loop, and checkouts waiting for units",
            queues.map(|(queue, length)| (label("queue", queue), length)),
        );
        page.value(
            "kassa_event_loop_busy_seconds_total",
            "Time that the event loop spent working. A rate of 1 means that the loop is saturated",
            figures.busy.as_secs_f64(),
        );
        page.value(
            "kassa_event_loop_silence_seconds",
            "Time since the event loop last updated its metrics. A growing value usually means a hanging disk",
            silence.as_secs_f64(),
        );
        page.histograms(
            "kassa_sync_duration_seconds",
            "Writes that were forced to the disk",
            figures.syncs.iter().map(|(store, took)| (label("store", store), *took)),
        );
        page.value(
            "kassa_log_bytes",
            "Size of the write-ahead log that no checkpoint covers yet",
            figures.node.log_bytes,
        );
        page.value("kassa_peer_sent_bytes_total", "Bytes sent to other pods", figures.status.cost.sent_bytes);
    }

    fn disk(&self, page: &mut Page<'_>) {
        page.values(
            "kassa_store_bytes",
            "Disk space of each store, with its journals and tables",
            process::store_bytes(&self.data).into_iter().map(|(store, bytes)| (label("store", store), bytes)),
        );
        if let Some((free, size)) = process::disk_bytes(&self.data) {
            page.value("kassa_disk_free_bytes", "Free space on the disk that holds the data", free);
            page.value("kassa_disk_size_bytes", "Size of the disk that holds the data", size);
        }
    }

    /// Adds the metrics of the process, under Prometheus' standard names.
    fn process(&self, page: &mut Page<'_>) {
        let started = self.started.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64();
        let (open, most) = process::open_files();
        page.value("process_cpu_seconds_total", "Processor time used", process::cpu_seconds());
        if let resident @ 1.. = process::resident_bytes() {
            page.value("process_resident_memory_bytes", "Resident memory", resident);
        }
        if let Some(limit) = process::memory_limit_bytes() {
            let help = "Memory that this process may take before it is killed";
            page.value("kassa_memory_limit_bytes", help, limit);
        }
        page.value("process_open_fds", "Open file descriptors", open);
        page.value("process_max_fds", "Most file descriptors that may be open", most);
        page.value("process_start_time_seconds", "When the process started, in seconds since 1970", started);
    }
}

fn checkouts(page: &mut Page<'_>, figures: &PodMetrics, answers: Histogram) {
    let (node, counts) = (&figures.node, &figures.node.counts);
    let Checkouts { committed, out_of_stock, insufficient_credit, refused, given_up } = counts.checkouts;
    let outcomes = [
        ("committed", committed),
        ("out_of_stock", out_of_stock),
        ("insufficient_credit", insufficient_credit),
        ("refused", refused),
        ("given_up", given_up),
    ];
    page.values(
        "kassa_checkouts_total",
        "Checkouts that this pod coordinated, by how they ended",
        outcomes.map(|(outcome, count)| (label("outcome", outcome), count)),
    );
    page.value(
        "kassa_sold_total",
        "Money taken in the checkouts that this pod has committed, rounded",
        rounded(&counts.sold),
    );
    if !counts.sold_by_currency.is_empty() {
        page.values(
            "kassa_sold_by_currency_total",
            "Money taken in each named currency, rounded. `kassa_sold_total` has only the unnamed currency",
            counts
                .sold_by_currency
                .iter()
                .map(|(currency, sold)| (label("currency", currency), rounded(sold))),
        );
    }
    page.value(
        "kassa_ledger_bytes",
        "Size of the ledger entries of all replicas on this pod",
        node.ledger_bytes,
    );
    if node.may_keep_ledger && figures.status.level >= Level::LEDGER {
        let reached = Duration::from_millis(figures.status.backup_ms.unwrap_or_default()).as_secs_f64();
        page.value(
            "kassa_backup_timestamp_seconds",
            "The latest time that the backup covers, or 0 if the backup is missing or damaged",
            reached,
        );
    }
    page.value(
        "kassa_ledger_time_ahead_seconds",
        "How far the time of new ledger entries is ahead of the cluster's clock",
        Duration::from_micros(node.ledger_lead.0).as_secs_f64(),
    );
    let stages = [("reserve", counts.reserve), ("charge", counts.charge), ("answer", answers)];
    page.histograms(
        "kassa_checkout_stage_duration_seconds",
        "Time that checkouts take to reserve units, to charge, and to pass the answer on",
        stages.map(|(stage, took)| (label("stage", stage), took)),
    );
    page.value(
        "kassa_reservations",
        "Open reservations in the stock shards that this pod leads",
        node.reservations,
    );
    page.value(
        "kassa_oldest_reservation_age_seconds",
        "Age of the oldest open reservation in the stock shards that this pod leads",
        Duration::from_micros(node.oldest_reservation.0).as_secs_f64(),
    );
}

/// Adds the metrics of leaders, replicas and peers.
fn shards(page: &mut Page<'_>, figures: &PodMetrics) {
    let (node, status) = (&figures.node, &figures.status);
    // Counts this pod's shards that satisfy a predicate, by module.
    let of = |is: fn(&ShardStatus, u8) -> bool| {
        let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
        for shard in &status.shards {
            *counts.entry(&shard.module).or_default() += u64::from(is(shard, status.pod));
        }
        counts.into_iter().map(|(module, count)| (label("module", module), count))
    };
    page.values(
        "kassa_shards",
        "Shards of the whole cluster: each needs one leader",
        [("cluster", 1), ("payment", u32::from(node.shards)), ("stock", u32::from(node.shards))]
            .map(|(module, shards)| (label("module", module), shards)),
    );
    page.values("kassa_shards_led", "Shards that this pod leads", of(|shard, pod| shard.leader == Some(pod)));
    page.values(
        "kassa_shards_without_leader",
        "Shards on this pod that have no known leader, and so cannot sell",
        of(|shard, _| shard.leader.is_none()),
    );
    page.values(
        "kassa_elections_total",
        "How often this pod became the leader of a shard",
        node.counts.elections().map(|(module, count)| (label("module", module), count)),
    );
    page.values(
        "kassa_replicas_behind",
        "Replicas here that have not caught up with their leaders",
        of(|shard, _| shard.behind),
    );
    page.values(
        "kassa_replica_lag_entries",
        "Log entries that this pod's slowest replica lacks",
        node.lag.iter().map(|(module, entries)| (label("module", module), *entries)),
    );
    let up = status.peers.iter().filter(|peer| peer.up).count();
    page.value("kassa_pods_wanted", "The desired number of pods", u32::from(status.plan.pods));
    page.value("kassa_peers", "Other pods of the cluster", status.peers.len());
    page.value("kassa_peers_connected", "Other pods to which there is a link", up);
    page.value(
        "kassa_lost_volumes",
        "Pods that wait with an empty volume until the others refill them",
        status.waiting.len(),
    );
    if let Some(certificate) = &status.certificate {
        page.value(
            "kassa_certificate_expiry_timestamp_seconds",
            "When this pod's certificate or an intermediate CA expires, in seconds since 1970",
            certificate.expires_at_s,
        );
        page.value(
            "kassa_certificate_files_rejected",
            "1 if new certificate files cannot be used. The log gives the reason",
            u32::from(certificate.problem.is_some()),
        );
    }
}

fn zones(page: &mut Page<'_>, status: &ZoneStatus) {
    let zones: BTreeSet<&Zone> = status.pods.values().collect_tree();
    if !zones.is_empty() {
        page.values(
            "kassa_zone_critical",
            "1 if the loss of this zone would stop sales",
            zones.into_iter().map(|zone| (label("zone", zone), u32::from(status.critical.contains(zone)))),
        );
    }
}

/// A sum that has stopped counting at the largest amount is shown as infinite.
fn rounded(sum: &Money) -> f64 {
    if *sum == Money::MAX { f64::INFINITY } else { sum.to_string().parse().unwrap_or_default() }
}
