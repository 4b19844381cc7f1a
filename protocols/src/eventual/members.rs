//! Membership of the replicated sets: voting members, learners, and how far a majority has acknowledged the journal.

use super::{Peer, Replica};
use crate::collect::CollectTree;
use crate::ids::{Member, PodId};
use crate::members::Members;
use crate::time::{Span, Time};
use std::collections::BTreeSet;

impl Replica {
    /// Sets the voting members and the learners. `is_up` tells whether the link to a pod is up.
    pub fn surround(
        &mut self,
        now: Time,
        members: &Members,
        learners: &[PodId],
        is_up: impl Fn(PodId) -> bool,
    ) {
        if *members != self.members {
            self.members = *members;
            self.changed_at = self.seq;
        }
        let others = members.iter().map(|member| member.pod).chain(learners.iter().copied());
        let others: BTreeSet<PodId> = others.filter(|pod| *pod != self.config.me.pod).collect_tree();
        self.peers.retain(|pod, _| others.contains(pod));
        for pod in others {
            if !self.peers.contains_key(&pod) {
                self.peers.insert(pod, self.stranger(now, pod));
                if is_up(pod) {
                    self.link(now, pod, true);
                }
            }
        }
        self.settle();
    }

    /// The initial state for a peer, with the journal positions recovered from disk, if any.
    pub(super) fn stranger(&self, now: Time, pod: PodId) -> Peer {
        let member = self.member_of(pod);
        let cursor = self.cursors.iter().find(|cursor| cursor.peer == member);
        let (received, acked) = cursor.map_or((0, 0), |cursor| (cursor.received, cursor.acked));
        let apart =
            Span(self.config.timing.compare.0 / 256 * u64::from(pod.0.wrapping_add(self.config.me.pod.0)));
        let compare_at = now + self.config.timing.compare + apart;
        Peer { received, acked, sent: acked, progress_at: now, compare_at, ..Peer::default() }
    }

    /// This replica's identity: its pod and disk.
    #[must_use]
    pub const fn member(&self) -> Member {
        self.config.me
    }
    /// Whether a majority of the members, without counting this replica, has acknowledged all local edits.
    #[must_use]
    pub fn is_told(&self) -> bool {
        let has_all = |member| self.peer(member).is_some_and(|peer| peer.acked >= self.seq);
        self.members.is_empty() || self.members.is_quorum(has_all)
    }

    /// The peer that is `member`. `None` for this replica, and for a member whose disk is lost.
    pub(super) fn peer(&self, member: Member) -> Option<&Peer> {
        self.peers.get(&member.pod).filter(|_| self.is_current(member))
    }

    /// The member identity of `pod`, with its latest known disk.
    #[must_use]
    pub fn member_of(&self, pod: PodId) -> Member {
        Member { pod, disk: self.config.disks.get(&pod).copied().unwrap_or_default() }
    }
    /// Whether `member` refers to the latest known disk of its pod.
    pub(super) fn is_current(&self, member: Member) -> bool {
        self.member_of(member.pod) == member
    }

    /// Records that `pod` has replaced its disk; `disk` is how many it has lost so far. The old disk's acknowledgements
    /// are forgotten, and the caller must deliver no more of its messages. The link state is kept, because the link may
    /// already lead to the new disk.
    pub fn replaced(&mut self, now: Time, pod: PodId, disk: u32) {
        if self.member_of(pod).disk < disk {
            self.config.disks.insert(pod, disk);
            let stranger = self.stranger(now, pod);
            if let Some(peer) = self.peers.get_mut(&pod) {
                *peer = Peer { up: peer.up, ..stranger };
                self.collect_from(now, pod);
            }
        }
    }

    /// Whether links to a majority, this pod included, are up.
    #[must_use]
    pub fn reaches_majority(&self) -> bool {
        self.members.is_quorum(|member| member == self.config.me || self.peer(member).is_some_and(|it| it.up))
    }

    /// The highest local edit that a majority has on disk, assuming that this replica has stored all its edits.
    /// `u64::MAX` if no majority is reachable, because an edit is then acknowledged once this replica has stored it.
    pub(super) fn held_by_majority(&self) -> u64 {
        if !self.reaches_majority() {
            return u64::MAX;
        }
        let acked = |member| self.peer(member).map_or(0, |peer| peer.acked);
        self.members.reached(0, 0, |member| if member == self.config.me { u64::MAX } else { acked(member) })
    }
}
