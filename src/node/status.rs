//! What a pod knows of itself, for people and health checks.

use super::Held;
use super::message::Duty;
use super::pod::Node;
use super::replicated::{META, Replicated};
use crate::modules::{keys, payment};
use kassa_contract::status::{Cost, Locks, PeerStatus, PlanStatus, ShardStatus, Status};
use kassa_protocols::ids::PodId;
use std::collections::BTreeSet;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

impl Node {
    /// What this pod knows of itself.
    #[must_use]
    pub fn status(&self) -> Status {
        let mut shards = vec![self.shard_status(&self.cluster.group, 0)];
        for stock in self.stock.values() {
            let open = if stock.group.is_leading() { stock.group.machine.open() } else { 0 };
            shards.push(self.shard_status(&stock.group, open as u64));
        }
        for payment in self.payment.values() {
            let payments = &payment.group.machine;
            let open = payments.unfinished().len() + payments.prepared().len();
            let open = if payment.group.is_leading() { open } else { 0 };
            shards.push(self.shard_status(&payment.group, open as u64));
        }
        let coordinators = || self.payment.values().filter_map(|payment| payment.coordinator.as_ref());
        let peers = self.peers().into_iter();
        let plan = &self.cluster.group.machine.plan;
        let left_to_move =
            self.cluster.group.is_leading().then(|| plan.left_to_move(|pod| self.out.is_up(pod)));
        let members = self.cluster.group.replica.durable().members;
        let deciding = members.iter().map(|member| member.pod.0).collect();
        Status {
            pod: self.config.me.0,
            aside: self.pace.lagging().contains(&self.config.me),
            lagging: self.pace.lagging().iter().map(|pod| pod.0).collect(),
            drained: self.pace.duty(self.config.me) == Duty::Drained,
            not_ready: self.not_ready(),
            peers: peers.map(|pod| PeerStatus { pod: pod.0, up: self.out.is_up(pod) }).collect(),
            unheard: Vec::new(),
            shards,
            requests: self.ingress.len() as u64,
            checkouts: coordinators().map(|c| c.active() as u64).sum(),
            unfinished: coordinators().map(|c| c.len() as u64).sum(),
            committed: self.counts().checkouts.committed,
            locks: self.locks(),
            reads_settled: self.reads_settled,
            cost: Cost {
                record_reads: self.states().map(|state| state.reads).sum(),
                record_writes: self.states().map(|state| state.writes).sum(),
                ..Cost::default()
            },
            disks: self.disk_status(),
            waiting: self.lost.waiting.clone(),
            plan: PlanStatus { left_to_move, deciding, ..plan.status() },
            level: self.level(),
            ..Status::default()
        }
    }
}

impl Node {
    fn shard_status(&self, group: &dyn Replicated, open: u64) -> ShardStatus {
        let replica = group.replica();
        ShardStatus {
            module: group.shard().module.to_string(),
            shard: group.shard().no.0,
            replicas: replica.members().iter().map(|member| member.pod.0).collect(),
            leader: replica.leader().map(|pod| pod.0),
            behind: self.is_behind(group.shard()),
            ballot: replica.ballot().to_string(),
            applied: replica.applied(),
            committed: replica.committed(),
            open,
        }
    }

    fn locks(&self) -> Locks {
        let led = self.payment.values().filter(|payment| payment.group.is_leading());
        let waits_for: BTreeSet<PodId> = led.clone().flat_map(|p| p.blocking.doubts.waited_for()).collect();
        Locks {
            items: self.stock.values().map(|stock| stock.locked_items() as u64).sum(),
            users: led.clone().map(|payment| payment.group.machine.prepared().len() as u64).sum(),
            in_doubt: led.map(|payment| payment.blocking.doubts.len() as u64).sum(),
            waits_for: waits_for.into_iter().map(|pod| pod.0).collect(),
            decisions: self.payment.values().map(|payment| payment.blocking.decisions.len() as u64).sum(),
        }
    }

    /// What this pod holds of the shards that have positions, to be compared with other pods. Between two
    /// rounds only: in the middle of one the disk may not have what memory has let go.
    #[must_use]
    pub fn held(&self) -> Vec<Held> {
        let stock = self.stock.values().map(|stock| held(&stock.group, |_, _| false));
        let payment = self.payment.values().map(|payment| {
            let batches = payment.order_batches();
            held(&payment.group, |key, value| payment::is_overwritten(&batches, key, value))
        });
        stock.chain(payment).chain([held(&self.cluster.group, |_, _| false)]).collect()
    }
}

fn held(group: &dyn Replicated, is_void: impl Fn(&[u8], &[u8]) -> bool) -> Held {
    let (position, mut digest) = (group.replica().applied(), 0_u64);
    // Before the first entry there is at most the beginning of a copy.
    let records = if position == 0 { Vec::new() } else { group.records() };
    for (key, value) in records {
        // Each replica drops expired keys and void records when it likes; its own place in the log is not a record.
        if key != META && key.first() != Some(&keys::TABLE) && !is_void(&key, &value) {
            digest = digest.wrapping_add(xxh3_64_with_seed(&value, xxh3_64(&key)));
        }
    }
    Held { shard: group.shard(), position, digest }
}
