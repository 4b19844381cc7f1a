//! Configures and starts the product's node for the simulator, and re-exports the node's types.

use crate::disk::Disk;
use crate::scenario::{NGINX_TIMEOUT_US, Replication, SHORT_HISTORY, SHORT_LOG, Scenario};
use kassa_contract::level::Level;
pub use kassa_contract::request::{Outcome, Request};
pub use kassa_contract::status::Status;
use kassa_node::config::{Config, Limits, Protocol, Timing};
pub use kassa_node::{ClientId, Commit, Held, Input, Message, Node, Part, Replace, Reply, Waiting};
use kassa_protocols::ids::{DiskId, Module, PodId, Replacement, Shard};
use kassa_protocols::time::{Span, Time};
use kassa_protocols::timeline::Timelines;
use std::collections::BTreeMap;

const CHUNKS_IN_FLIGHT_MAX: u32 = 3;
/// The thinnest link carries this in about 30 ms, as it does with a real pod's smallest window.
const IN_FLIGHT_BYTES_MIN: usize = 1 << 10;

/// When pods replace a lost disk by themselves. The simulated operator is faster about half of the time.
const REPLACE_LOST_AFTER: Span = Span::from_millis(1_000);

const fn protocol(replication: Replication) -> Protocol {
    match replication {
        Replication::Paxos => Protocol::Paxos,
        Replication::Quorum => Protocol::Quorum,
    }
}

/// A byte limit for the outbox. In scenarios with a short log, it is so small that two deliveries reach it.
const fn small_if_short(scenario: &Scenario, usual_bytes: usize) -> usize {
    if scenario.log_bytes_max == SHORT_LOG { 128 } else { usual_bytes }
}

/// The memory that a pod may take for peers that catch up: for retained entries, and for the snapshots that it sends. Both are
/// below a seed's data if pods are small. Pods with a short history retain little too, so that absent pods need snapshots.
pub fn catch_up_bytes_max(scenario: &Scenario) -> (usize, usize) {
    let Limits { retained_bytes_max, walks_bytes_max, .. } = Limits::default();
    match scenario.history_bytes_max {
        _ if scenario.conditions.are_pods_small => (64 << 10, 24 << 10),
        SHORT_HISTORY => (16 << 10, walks_bytes_max),
        _ => (retained_bytes_max, walks_bytes_max),
    }
}

/// The time-outs of a real pod. Those derived from nginx's time-out shrink if the simulated proxy gives up
/// sooner.
fn timing(scenario: &Scenario) -> Timing {
    let usual = Timing::default();
    let fitted =
        |span: Span| Span(span.0 * scenario.proxy_timeout_us.min(NGINX_TIMEOUT_US) / NGINX_TIMEOUT_US);
    Timing {
        stamp_within: fitted(usual.stamp_within),
        given_up_after: fitted(usual.given_up_after),
        quiet_after: Span(scenario.quiet_after_us),
        replace_lost_after: Some(REPLACE_LOST_AFTER),
        ..usual
    }
}

/// The disks with which the cluster forms at `level`.
pub fn first_disks(pods: usize, level: Level) -> BTreeMap<PodId, DiskId> {
    let id = |pod| PodId(u8::try_from(pod).expect("a handful of pods"));
    (0..pods).map(|pod| (id(pod), level.tag((pod as u128 + 1) << 64))).collect()
}

/// Starts a node from its disk, as `serve` does. `replaced` has the disk replacements that were known when
/// this disk joined the cluster.
pub fn start(
    pod: PodId,
    replaced: BTreeMap<PodId, Replacement>,
    scenario: &Scenario,
    disk: &Disk,
    now: Time,
) -> Node {
    let mut node = recover(pod, replaced, scenario, disk, now);
    node.take_part(now, &Timelines::default());
    node
}

/// Recovers a node from its disk, but does not let it take part yet. The caller can first check with the
/// peers that the disk is not an old copy.
pub fn recover(
    pod: PodId,
    replaced: BTreeMap<PodId, Replacement>,
    scenario: &Scenario,
    disk: &Disk,
    now: Time,
) -> Node {
    let replicas = scenario.replicas();
    let pods = (0..scenario.formed).map(|i| PodId(u8::try_from(i).expect("a handful of pods"))).collect();
    let (retained_bytes_max, walks_bytes_max) = catch_up_bytes_max(scenario);
    let config = Config {
        me: pod,
        pods,
        pods_max: u8::try_from(scenario.pods).expect("a handful of pods"),
        disks: first_disks(scenario.formed, scenario.founding_level),
        replaced,
        shards: scenario.shards,
        replicas,
        payment_pods: scenario.payment_pods,
        stock_pods: scenario.stock_pods,
        payment: protocol(scenario.payment),
        stock: protocol(scenario.stock),
        write_quorum: if scenario.write_all { replicas } else { replicas / 2 + 1 },
        commit: scenario.commit,
        gathered: scenario.gathered,
        timing: timing(scenario),
        // Small limits make rare paths common: checkpoints, log truncation, snapshots in many parts, and the
        // compaction of cart edits.
        limits: Limits {
            log_bytes_max: scenario.log_bytes_max,
            dirty_max: if scenario.log_bytes_max == SHORT_LOG { 64 } else { 4_096 },
            untold_max: if scenario.log_bytes_max == SHORT_LOG { 2 } else { Limits::default().untold_max },
            records_bytes_max: 16 * scenario.log_bytes_max,
            journal_entries_max: 50,
            orders_asked_min: 1,
            orders_logged_max: 1,
            orders_large_buckets: 4,
            history_bytes_max: scenario.history_bytes_max,
            copy_part_bytes: scenario.copy_part_bytes,
            chunks_in_flight_max: CHUNKS_IN_FLIGHT_MAX,
            retained_bytes_max,
            walks_bytes_max,
            in_flight_bytes_min: IN_FLIGHT_BYTES_MIN,
            in_flight_bytes_max: scenario.backlog_bytes_max.map_or(usize::MAX / 4, |bytes| bytes / 2),
            // With the short target, a resize soon falls behind and moves shards in parallel. With the long
            // one, it can pause between moves.
            resize_aim: Span::from_millis(if scenario.log_bytes_max == SHORT_LOG { 500 } else { 5_000 }),
            delivery_message_bytes: small_if_short(scenario, Limits::default().delivery_message_bytes),
            expiry_backlog_bytes: small_if_short(scenario, Limits::default().expiry_backlog_bytes),
            backfill_step_orders: 1,
            order_edits_max: scenario.order_edits_max,
            ..Limits::default()
        },
        seed: u64::from(pod.0) << 32 | now.0,
    };
    disk.forget_staged();
    let mut node = Node::new(config, &disk.handle(), now);
    node.set_zone(scenario.zone(pod.0.into()));
    for no in node.status().shards.iter().filter(|it| it.module == "payment").map(|it| it.shard) {
        let has = |module| disk.handle().get(Shard::new(module, no), kassa_node::META).is_some();
        assert!(has(Module::Order) || !has(Module::Payment), "{pod} has payments without their orders");
    }
    for (position, record) in disk.records() {
        node.recover(position, &record).expect("a record that was written decodes");
    }
    node.recovered(now);
    assert!(node.is_of_one_moment(), "the stores of {pod} hold less than it has told");
    node
}
