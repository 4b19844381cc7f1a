//! Tracks the refill of a pod whose disk was replaced. The pod begins a new replica of each of its shards. It reports its
//! progress to all pods, for operators to see, until the cluster group records that the pod is *whole*, that is, has all of its
//! data again.

use super::DiskRegistry;
use crate::io::message::Message;
use crate::io::{RoundBuffer, Routes};
use crate::shards::Shards;
use kassa_contract::status::{DiskStatus, Refill};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Module, PodId, Replacement, Shard};
use kassa_protocols::time::{Span, Time};
use kassa_shop::cluster::Command;
use std::collections::{BTreeMap, BTreeSet};

/// How often a pod that is being refilled reports its progress.
const REPORT_EVERY: Span = Span::from_millis(200);

#[derive(Default)]
pub struct Refills {
    me: PodId,
    /// The replacement by which this pod's disk joined the cluster. `None` if the cluster formed with this disk.
    own: Option<Replacement>,
    /// How many records, log entries and cart edits this pod has received during its refill. `bytes` is their total size.
    records: u64,
    bytes: u64,
    report_at: Time,
    /// The last reports of other pods.
    others: BTreeMap<PodId, Refill>,
}

impl Refills {
    pub fn new(disks: &DiskRegistry, now: Time) -> Self {
        Self { me: disks.me, own: disks.joined_as, report_at: now, ..Self::default() }
    }

    /// Whether this pod has a replacement disk, and the cluster group has not yet recorded that its refill is complete.
    pub fn is_refilling(&self, shards: &Shards) -> bool {
        self.own.is_some() && shards.cluster().disks.replaced().get(&self.me).is_none_or(|disk| !disk.whole)
    }

    /// The progress of this pod's refill, if its disk has replaced a lost one.
    pub fn progress(&self, shards: &Shards) -> Option<Refill> {
        self.own?;
        // The shards that lost a replica with the old disk count as incomplete, even if another pod gets the new replica.
        let degraded: BTreeSet<Shard> = shards.plan().degraded_by(self.me).collect_tree();
        let is_whole = |shard: &Shard| {
            shards.group(*shard).filter(|_| !degraded.contains(shard)).is_some_and(|group| {
                let replica = group.replica();
                // Count a membership only once it is applied, since an entry that is merely accepted may never be chosen.
                let is_certain = !replica.is_member() || replica.durable().members.contains(replica.member());
                // A cluster group with enough other members does not miss this pod, and may be unable to add it while one of them
                // is lost too.
                let members = replica.durable().members;
                let has_others = !members.has_pod(self.me) && members.len() >= group.holding().wanted.len();
                let can_join_later = *shard == Shard::CLUSTER && has_others;
                is_certain && (!group.is_learning() || can_join_later) && replica.lacks().is_some()
            })
        };
        let all: BTreeSet<Shard> = shards.list().into_iter().chain(degraded.iter().copied()).collect_tree();
        let count = |module| {
            let of_module = all.iter().filter(|shard| shard.module == module);
            of_module.fold((0, 0), |(whole, all), shard| (whole + u16::from(is_whole(shard)), all + 1))
        };
        let [stock, payment, cluster] = [Module::Stock, Module::Payment, Module::Cluster].map(count);
        Some(Refill { order: payment, stock, payment, cluster, records: self.records, bytes: self.bytes })
    }

    /// Adds the records and bytes in a message to the progress of this pod's refill.
    pub fn count(&mut self, message: &Message, shards: &Shards) {
        if self.is_refilling(shards) {
            let (records, bytes) = message.data();
            self.records += records as u64;
            self.bytes += bytes as u64;
        }
    }

    /// Stores another pod's progress. `None` resets it, when that pod gets a new disk.
    pub fn note(&mut self, pod: PodId, refill: Option<Refill>) {
        self.others.remove(&pod);
        self.others.extend(refill.map(|refill| (pod, refill)));
    }

    pub fn next_wakeup(&self, shards: &Shards) -> Time {
        if self.is_refilling(shards) { self.report_at } else { Time::NEVER }
    }

    /// Reports the refill's progress to all peers. Once the refill is complete, tells the cluster group so.
    pub fn tick(
        &mut self,
        now: Time,
        shards: &Shards,
        disks: &DiskRegistry,
        routes: &Routes,
        out: &mut RoundBuffer,
    ) {
        if self.next_wakeup(shards) > now {
            return;
        }
        self.report_at = now + REPORT_EVERY;
        let Some((own, refill)) = self.own.zip(self.progress(shards)) else { return };
        for pod in disks.peers(shards.plan(), out) {
            if out.is_up(pod) {
                out.send_before_sync(pod, Message::Refilling(Box::new(refill)));
            }
        }
        // Report completion only after this pod has applied the cluster group's entry that accepts its new disk. Before that
        // entry, the pod does not know which shards it is to hold.
        let is_applied =
            shards.cluster().disks.replaced().get(&self.me).is_some_and(|it| it.replacement == own);
        if let Some(leader) = routes.leader(Shard::CLUSTER).filter(|_| refill.is_whole() && is_applied) {
            out.send_after_sync(leader, Message::report(Command::Whole { pod: self.me, disk: own.disk }));
        }
    }

    /// The replaced disks. A pod that has left is not shown, since it has nothing to be refilled with.
    pub fn status(&self, disks: &DiskRegistry, shards: &Shards) -> Vec<DiskStatus> {
        let (agreed, plan) = (shards.cluster().disks.replaced(), shards.plan());
        let status = |(&pod, known): (&PodId, &Replacement)| DiskStatus {
            pod: pod.0,
            disk: known.disk.to_string(),
            replaced: known.count,
            whole: agreed.get(&pod).is_some_and(|disk| disk.replacement == *known && disk.whole),
            refill: if pod == self.me { self.progress(shards) } else { self.others.get(&pod).copied() },
        };
        let staying = disks.replaced.iter().filter(|(pod, _)| plan.is_wanted(**pod) || plan.holds(**pod));
        staying.map(status).collect()
    }
}
