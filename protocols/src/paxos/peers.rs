//! A replica's peers: the other members named in its log, and the learners.

use super::Replica;
use super::kept::Kept;
use crate::ids::{Member, PodId};
use crate::time::{Span, Time};

/// A replica's view of one peer. Most fields matter only to a leader.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Peer {
    pub id: PodId,
    /// Whether the peer is a voting member, according to this replica's log.
    pub voter: bool,
    pub up: bool,
    /// How long the peer takes to answer. Zero for a near peer, whose answers the configured intervals allow for.
    pub round_trip: Span,
    /// In the current ballot: the last index that the peer has acknowledged, the last index sent to it, and the last
    /// commit index sent to it.
    pub acked: u64,
    pub sent: u64,
    pub told: u64,
    /// Bytes of entries sent since an `Accept` last updated the peer's commit index.
    pub untold_bytes: usize,
    /// While the peer's catch-up is throttled: the last index that may be sent before the next heartbeat.
    pub sent_max: Option<u64>,
    pub applied: u64,
    /// Whether the peer has reported its position since this replica became leader.
    pub has_said: bool,
    /// Whether the peer's last answer was `Quieted`, so that it expects no heartbeats.
    pub is_quiet: bool,
    /// The highest read-index round that the peer has confirmed.
    pub read: u64,
    pub sent_at: Time,
    pub heard_at: Time,
    pub progress_at: Time,
    /// How often the unacknowledged entries were sent again since the peer's last progress.
    pub resends: u8,
    /// The earliest time at which the peer may get another snapshot.
    pub snapshot_at: Time,
    pub kept: Option<Kept>,
}

impl Peer {
    /// A peer that has not reported its position yet. A leader assumes that it has the log up to `applied`.
    fn new(id: PodId, voter: bool, applied: u64, now: Time) -> Self {
        Self {
            id,
            voter,
            up: true,
            acked: applied,
            sent: applied,
            told: applied,
            sent_at: now,
            heard_at: now,
            progress_at: now,
            snapshot_at: now,
            ..Self::default()
        }
    }
}

impl Replica {
    /// The member identity of `pod`, with its latest known disk.
    #[must_use]
    pub fn member_of(&self, pod: PodId) -> Member {
        Member { pod, disk: self.config.disks.get(&pod).copied().unwrap_or_default() }
    }

    /// Tells this replica how long each peer takes to answer. It then waits that much longer for the peer.
    pub fn set_round_trips(&mut self, round_trip: impl Fn(PodId) -> Span) {
        self.peers.iter_mut().for_each(|peer| peer.round_trip = round_trip(peer.id));
    }

    pub(super) fn round_trip(&self, pod: PodId) -> Span {
        self.peers.iter().find(|peer| peer.id == pod).map(|peer| peer.round_trip).unwrap_or_default()
    }

    /// How long to wait for the answer of `pod` before a message is sent again.
    pub(super) fn retry_after(&self, pod: PodId) -> Span {
        Span(self.config.timing.retry.0 + 2 * self.round_trip(pod).0)
    }

    /// A fact about `member`: `own` for this replica, and the default for a member whose disk is lost.
    pub(super) fn of_voter<T: Default>(&self, member: Member, own: T, of_peer: impl Fn(&Peer) -> T) -> T {
        if member == self.config.me {
            return own;
        }
        self.peers.iter().find(|peer| peer.id == member.pod && peer.voter).map(of_peer).unwrap_or_default()
    }

    /// Updates the peer list from the members and learners. Call this whenever either may have changed.
    pub(super) fn follow_members(&mut self, now: Time) {
        let members = *self.log.members();
        members.iter().for_each(|member| _ = self.hears_of(member.pod, member.disk));
        let others = members.iter().map(|member| member.pod).chain(self.learners.iter().copied());
        let others: Vec<PodId> = others.filter(|pod| *pod != self.config.me.pod).collect();
        self.peers.retain(|peer| others.contains(&peer.id));
        for id in others {
            let voter = members.contains(self.member_of(id));
            match self.peers.iter_mut().find(|peer| peer.id == id) {
                Some(peer) => peer.voter = voter,
                None => self.peers.push(Peer::new(id, voter, self.log.applied(), now)),
            }
        }
        self.keep_what_is_wanted();
    }

    /// Sets the learners: pods that receive all entries, so that they can become members.
    pub fn teach(&mut self, now: Time, learners: Vec<PodId>) {
        if learners != self.learners {
            self.stir(now);
            self.learners = learners;
            self.follow_members(now);
        }
    }

    #[must_use]
    pub fn learners(&self) -> &[PodId] {
        &self.learners
    }

    /// Records that `pod` has replaced its disk; `disk` is how many it has lost so far. The old disk's promises and
    /// votes are forgotten, and the caller must deliver no more of its messages.
    pub fn replaced(&mut self, now: Time, pod: PodId, disk: u32) {
        if self.hears_of(pod, disk) {
            self.stir(now);
            self.follow_members(now);
        }
    }

    fn hears_of(&mut self, pod: PodId, disk: u32) -> bool {
        let is_new = pod != self.config.me.pod && self.member_of(pod).disk < disk;
        if is_new {
            self.config.disks.insert(pod, disk);
            // The new disk has neither the entries nor the promise of the lost one, so neither may count any more.
            self.peers.retain(|peer| peer.id != pod);
            self.forget_promise_of(pod);
        }
        is_new
    }
}
