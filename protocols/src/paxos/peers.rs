//! Whom a replica talks to: the members, as its log has them, and those that learn.

use super::Replica;
use crate::breaks;
use crate::ids::{Member, PodId};
use crate::time::Time;

/// What a replica knows of another; all but the link's state is of use to a leader only.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Peer {
    pub id: PodId,
    /// Whether it is a member, as this replica's log has it.
    pub voter: bool,
    pub up: bool,
    /// In the current ballot: accepted there, or known there to be chosen; sent there; and the commit index it was told.
    pub acked: u64,
    pub sent: u64,
    pub told: u64,
    /// Sent since a proposal last told it a higher commit index.
    pub untold_bytes: usize,
    /// While it is far behind, it is sent no entry after this one until the next heartbeat.
    pub sent_max: Option<u64>,
    pub applied: u64,
    /// Whether it has said how far it is, since this replica leads.
    pub has_said: bool,
    /// Whether its last word was that it expects no heartbeats.
    pub is_quiet: bool,
    /// The highest read-index round it confirmed.
    pub read: u64,
    pub sent_at: Time,
    pub heard_at: Time,
    pub progress_at: Time,
    /// Not before this is another snapshot wanted for it.
    pub snapshot_at: Time,
    /// It was given a snapshot and has not caught up since: the log is kept for it from here on.
    pub wants_from: Option<u64>,
}

impl Peer {
    /// A pod that is not heard yet. A leader takes it to have what is chosen, until it says what it has.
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
    /// The pod with the disk that it has now.
    #[must_use]
    pub fn member_of(&self, pod: PodId) -> Member {
        if breaks::is("any-disk-votes")
            && let Some(member) = self.log.members().iter().find(|member| member.pod == pod)
        {
            return member;
        }
        Member { pod, disk: self.config.disks.get(&pod).copied().unwrap_or_default() }
    }

    /// Takes note of whom to talk to: after each step in which the log may have changed.
    pub(super) fn follow_members(&mut self, now: Time) {
        let members = *self.log.members();
        if !breaks::is("plan-names-disks") {
            members.iter().for_each(|member| _ = self.hears_of(member.pod, member.disk));
        }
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
    }

    /// These are sent all entries, so that they can become members.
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

    /// The pod lost its disk, and this is how many it has lost by now. Of what the lost one had said nothing counts, and
    /// nothing of it may be handed to this replica any more.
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
            self.peers.retain(|peer| peer.id != pod);
            self.forget_promise_of(pod);
        }
        is_new
    }
}
