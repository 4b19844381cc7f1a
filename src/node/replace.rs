//! Replaced disks, as one pod sees them.
//!
//! The cluster group agrees on which disks were replaced (`modules::disks`). A pod that applies that
//! forgets what the lost disk had acknowledged, and has the runtime cut the links to that disk before anything else is
//! taken in. The leaders of the pod's shards then have the lost disk go and the new one come (`members`). A round that applies a replacement checkpoints the cluster
//! group, so that nothing which rests on it leaves before it is known for good. A pod that learns so that its own
//! disk was replaced takes part in nothing any more: its votes would stand for another disk.
//!
//! A pod on a new disk begins a new replica of each of its shards. It tells all others how far it has come, so that
//! operators can see it, until the cluster group has noted that it is whole.

use super::cluster::Waiter;
use super::life::is_learning;
use super::lost::{Facts, Waiting};
use super::message::{Call, CallId, CallKind, Message, Part, Stamp};
use super::pod::Node;
use crate::modules::cluster::Command;
use bytes::Bytes;
use kassa_contract::request::{NotReplaced, Op};
use kassa_contract::status::{DiskStatus, Refill};
use kassa_protocols::ids::{DiskId, Module, PodId, Replacement, Shard};
use kassa_protocols::time::{Span, Time};
use kassa_protocols::{eventual, paxos};
use std::collections::{BTreeMap, BTreeSet};

/// How often a pod that is refilled says how far it has come.
const SAY_EVERY: Span = Span::from_millis(200);

/// What to do about a disk that is to be replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Replace {
    Ask(Op),
    /// It has been, and is being refilled.
    Done(Replacement),
}

impl Node {
    /// The disks that were replaced, as far as this pod knows.
    #[must_use]
    pub const fn replaced_disks(&self) -> &BTreeMap<PodId, Replacement> {
        &self.disks.replaced
    }

    /// Disks replaced since the last call: before anything else is taken in, frames of the old ones count no
    /// more. To be asked after every step.
    pub fn take_replaced(&mut self) -> Vec<(PodId, Replacement)> {
        std::mem::take(&mut self.disks.news)
    }

    /// Whether another disk has taken the place of this pod's: it takes part in nothing any more.
    #[must_use]
    pub fn is_replaced(&self) -> bool {
        self.disks.is_replaced()
    }

    /// What to ask for so that `waiting`, the disk of an empty pod that waits, takes the place of the disk of `pod`.
    ///
    /// # Errors
    /// If there is nothing to replace, or nothing to replace it with.
    pub fn replace(&self, pod: PodId, waiting: Option<DiskId>) -> Result<Replace, NotReplaced> {
        let old = self.disks.of(pod).ok_or(NotReplaced::UnknownPod(pod))?;
        let known = self.cluster.group.machine.disks.replaced().get(&pod);
        let waiting = waiting.filter(|waiting| *waiting != old);
        match (waiting, known) {
            (None, Some(known)) if !known.whole => Ok(Replace::Done(known.replacement)),
            (_, _) if self.out.is_up(pod) => Err(NotReplaced::IsUp(pod)),
            (None, _) => Err(NotReplaced::NobodyWaits(pod)),
            (Some(new), _) => Ok(Replace::Ask(Op::Replace { pod, old, new })),
        }
    }

    /// Takes note of what the cluster group has agreed on.
    pub(super) fn follow_disks(&mut self, now: Time) {
        let known = |pod: &PodId| self.disks.replaced.get(pod).map_or(0, |known| known.count);
        let agreed = self.cluster.group.machine.disks.replaced();
        let news: Vec<(PodId, Replacement)> = agreed
            .iter()
            .map(|(&pod, agreed)| (pod, agreed.replacement))
            .filter(|(pod, replacement)| replacement.count > known(pod))
            .collect();
        if news.is_empty() {
            return;
        }
        self.due.push(Shard::CLUSTER);
        self.disks.replaced.extend(news.iter().copied());
        self.disks.news.extend(&news);
        if self.is_replaced() {
            return;
        }
        self.pace.follow(now, &self.peers(), false);
        for &(pod, _) in &news {
            self.disks.heard.remove(&pod);
            self.timelines.forget(pod);
            self.routes.forget_hints_of(pod);
        }
        self.hold_cluster(now);
        self.take_effects();
        self.touch_all();
    }

    /// How far this pod has come, if its disk took the place of a lost one.
    pub(super) fn refill(&self) -> Option<Refill> {
        if !self.disks.has_joined() {
            return None;
        }
        // They count even if they move to another pod instead.
        let degraded: BTreeSet<Shard> = self.cluster.group.machine.plan.degraded_by(self.config.me).collect();
        let is_whole = |shard: &Shard| {
            !degraded.contains(shard)
                && self.group(*shard).is_some_and(|group| {
                    let replica = group.replica();
                    // An entry that makes it a member may never be chosen.
                    let is_certain =
                        !replica.is_member() || replica.durable().members.contains(replica.member());
                    is_certain && !is_learning(group) && replica.lacks().is_some()
                })
        };
        let shards: BTreeSet<Shard> = self.shards().into_iter().chain(degraded.iter().copied()).collect();
        let count = |module| {
            let of_module = shards.iter().filter(|shard| shard.module == module);
            of_module.fold((0, 0), |(whole, all), shard| (whole + u16::from(is_whole(shard)), all + 1))
        };
        Some(Refill {
            order: count(Module::Payment),
            stock: count(Module::Stock),
            payment: count(Module::Payment),
            cluster: count(Module::Cluster),
            records: self.disks.records,
            bytes: self.disks.bytes,
        })
    }

    /// Counts what a message brings to a pod that is being refilled.
    pub(super) fn count_refill(&mut self, message: &Message) {
        if !self.is_refilled() {
            return;
        }
        let change = |(key, value): &(Bytes, Option<Bytes>)| key.len() + value.as_ref().map_or(0, Bytes::len);
        let sets = |sets: &[(Bytes, Vec<eventual::Item>)]| {
            let items = sets.iter().flat_map(|(_, items)| items);
            items.fold((0, 0), |(records, bytes), item| (records + 1, bytes + item.body.len()))
        };
        let (records, bytes) = match message {
            Message::Copy(Part { records, .. }) => (records.len(), records.iter().map(change).sum()),
            Message::Paxos { message: paxos::Message::Chosen { entries, .. }, .. } => {
                (entries.len(), entries.iter().map(paxos::Entry::weight_bytes).sum())
            }
            Message::Paxos { message: paxos::Message::Accept { entry, .. }, .. } => (1, entry.weight_bytes()),
            Message::Order { message: eventual::Message::Contents { sets, .. }, .. } => {
                (sets.len(), sets.iter().map(|(entity, set)| entity.len() + set.len()).sum())
            }
            Message::Order { message: eventual::Message::Update { sets: contents, .. }, .. } => {
                sets(contents)
            }
            Message::Paxos { .. }
            | Message::Order { .. }
            | Message::Call(_)
            | Message::Response { .. }
            | Message::Reserve { .. }
            | Message::Vote { .. }
            | Message::Resolve { .. }
            | Message::Resolved { .. }
            | Message::NotCoordinator { .. }
            | Message::Doubt { .. }
            | Message::Fate { .. }
            | Message::Relay { .. }
            | Message::Copied { .. }
            | Message::Read { .. }
            | Message::ReadAnswer { .. }
            | Message::Ping { .. }
            | Message::Operator(_)
            | Message::Failed(_)
            | Message::Pong(_)
            | Message::Refilling(_)
            | Message::Timelines(_)
            | Message::Synced { .. }
            | Message::Decided(_)
            | Message::Inquire { .. }
            | Message::Leads(_)
            | Message::Outcomes { .. } => return,
        };
        self.disks.records += records as u64;
        self.disks.bytes += bytes as u64;
    }

    /// Whether the cluster group has yet to note that this pod is whole.
    pub(super) fn is_refilled(&self) -> bool {
        let me = self.cluster.group.machine.disks.replaced().get(&self.config.me);
        self.disks.has_joined() && me.is_none_or(|disk| !disk.whole)
    }

    pub(super) fn refill_wakeup(&self) -> Time {
        if self.is_refilled() { self.disks.say_at } else { Time(u64::MAX) }
    }

    /// Says how far this pod has come, and in the end that it is whole.
    pub(super) fn tick_refill(&mut self, now: Time) {
        if self.refill_wakeup() > now {
            return;
        }
        self.disks.say_at = now + SAY_EVERY;
        let Some(refill) = self.refill() else { return };
        for pod in self.peers() {
            if self.out.is_up(pod) {
                self.out.send_early(pod, Message::Refilling(Box::new(refill)));
            }
        }
        // Before that it has not heard of the shards that it is to hold.
        let is_known = |known: &Replacement| {
            let agreed = self.cluster.group.machine.disks.replaced().get(&self.config.me);
            agreed.is_some_and(|disk| disk.replacement == *known)
        };
        if refill.is_whole()
            && let Some(known) = self.disks.at_join.get(&self.config.me).filter(|known| is_known(known))
            && let Some(leader) = self.routes.leader(Shard::CLUSTER)
        {
            let kind = CallKind::Cluster(Command::Whole { pod: self.config.me, disk: known.disk });
            let (id, stamp) = (CallId(0), Stamp::default());
            let call = Call { id, shard: Shard::CLUSTER, stamp, remaining_ms: 0, trace: 0, kind };
            // Only once this pod's disk says so too.
            self.out.send(leader, Message::Call(Box::new(call)));
        }
    }

    /// A pod says how far it has come.
    pub(super) fn heard_refill(&mut self, from: PodId, refill: Refill) {
        self.disks.heard.insert(from, refill);
    }

    pub(super) fn disk_status(&self) -> Vec<DiskStatus> {
        let agreed = self.cluster.group.machine.disks.replaced();
        let status = |(&pod, known): (&PodId, &Replacement)| {
            let own = if pod == self.config.me { self.refill() } else { None };
            DiskStatus {
                pod: pod.0,
                disk: known.disk.to_string(),
                replaced: known.count,
                whole: agreed.get(&pod).is_some_and(|disk| disk.replacement == *known && disk.whole),
                refill: own.or_else(|| self.disks.heard.get(&pod).copied()),
            }
        };
        // A pod that has left has nothing to be refilled with.
        let plan = &self.cluster.group.machine.plan;
        let stays = |(pod, _): &(&PodId, &Replacement)| plan.is_wanted(**pod) || plan.holds(**pod);
        self.disks.replaced.iter().filter(stays).map(status).collect()
    }
}

impl Node {
    /// Takes note of the empty pods that wait, and has one refilled if it is time.
    pub(super) fn heard_waiting(&mut self, now: Time, mut waiting: BTreeMap<PodId, Waiting>) {
        // One that was just let in is heard of for a while yet.
        waiting.retain(|&pod, it| self.disks.of(pod) != Some(it.disk));
        let plan = &self.cluster.group.machine.plan;
        // Whoever has nothing to lose need not wait.
        let is_new = |pod| plan.is_wanted(pod) && !plan.holds(pod) && !self.out.is_up(pod);
        let new = waiting.iter().find(|(pod, _)| is_new(**pod)).map(|(&pod, it)| (pod, it.disk));
        waiting.retain(|&pod, _| plan.holds(pod));
        let pods = plan.pods().into_iter().filter(|&pod| self.out.is_up(pod));
        let facts = Facts {
            leads: self.cluster.group.is_leading(),
            connected: pods.chain(self.pace.linked_to_others(now)).collect(),
            disks: &self.cluster.group.machine.disks,
            plan: &self.cluster.group.machine.plan,
            after: self.config.timing.replace_lost_after,
        };
        if let Some((pod, disk)) = self.lost.judge(now, &waiting, &facts).or(new) {
            self.let_in(pod, disk);
        }
    }

    /// Has an empty pod's disk be the one that the cluster knows, if this pod leads the cluster group.
    fn let_in(&mut self, pod: PodId, new: DiskId) {
        let old = self.disks.of(pod).unwrap_or(DiskId::NONE);
        self.submit_unasked(Command::Replace { pod, old, new });
    }

    /// Has the cluster group decide, if this pod leads it. The pod ignores the answer, and submits the command again later
    /// if it had no effect.
    pub(super) fn submit_unasked(&mut self, command: Command) {
        let requester = Waiter::Requester { from: self.config.me, id: CallId(0), key: None };
        let _ = self.cluster.group.submit(command, requester);
    }
}
