//! The seam to the node: everything that the simulator knows of it by name.

use crate::disk::Disk;
use crate::scenario::{NGINX_TIMEOUT_US, Replication, SHORT_LOG, Scenario};
use kassa_contract::level::Level;
pub use kassa_contract::request::{Outcome, Request};
pub use kassa_contract::status::Status;
use kassa_node::config::{Config, Limits, Protocol, Timing};
pub use kassa_node::{ClientId, Commit, Held, Input, Message, Node, Part, Replace, Reply, Waiting};
use kassa_protocols::ids::{DiskId, Module, PodId, Replacement, Shard};
use kassa_protocols::time::{Span, Time};
use kassa_protocols::timeline::Timelines;
use std::collections::BTreeMap;

/// Of a copy a few records go in a part, and a few parts at a time.
const COPY_PART_BYTES: usize = 512;
const COPY_WINDOW: u32 = 3;

/// Sooner than half of the operators notice a lost disk.
const REPLACE_LOST_AFTER: Span = Span::from_millis(1_000);

const fn protocol(replication: Replication) -> Protocol {
    match replication {
        Replication::Paxos => Protocol::Paxos,
        Replication::Quorum => Protocol::Quorum,
    }
}

/// Where the log is short, a limit of the outbox is reached by two deliveries.
const fn small_if_short(scenario: &Scenario, usual_bytes: usize) -> usize {
    if scenario.log_bytes_max == SHORT_LOG { 128 } else { usual_bytes }
}

/// The times of a real pod. Those that rest on nginx's time-out are shorter where the simulated proxy gives up sooner.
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

/// A node on what its disk holds, as `serve` starts one. `replaced`: what was when its own disk joined.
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

/// The same, before others were asked whether they know more of its disk.
pub fn recover(
    pod: PodId,
    replaced: BTreeMap<PodId, Replacement>,
    scenario: &Scenario,
    disk: &Disk,
    now: Time,
) -> Node {
    let replicas = scenario.replicas();
    let pods = (0..scenario.formed).map(|i| PodId(u8::try_from(i).expect("a handful of pods"))).collect();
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
        // Small enough that checkpoints and cuts happen all the time, copies come in many parts, and orders are folded.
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
            copy_part_bytes: COPY_PART_BYTES,
            copy_window: COPY_WINDOW,
            // Some changes of size are late soon, so that moves run side by side. The others have time to pause.
            resize_aim: Span::from_millis(if scenario.log_bytes_max == SHORT_LOG { 500 } else { 5_000 }),
            delivery_message_bytes: small_if_short(scenario, Limits::default().delivery_message_bytes),
            expiry_backlog_bytes: small_if_short(scenario, Limits::default().expiry_backlog_bytes),
            order_edits_max: scenario.order_edits_max,
            ..Limits::default()
        },
        seed: u64::from(pod.0) << 32 | now.0,
    };
    let mut node = Node::new(config, &disk.handle(), now);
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
