//! The leader's stream of entries to each peer: what is sent next, and what is sent again.
//!
//! No step sends entries by itself, because all shards of a pod share one link to each peer. After its steps, the caller
//! looks at [`Replica::unsent`], and calls [`Replica::send_entries`] while that link has room.
//!
//! Links deliver in order, and lose messages only when they break. So time alone is no reason to send an entry again: it
//! may still be queued. The leader resends after a new link, after a gap, or if the peer keeps answering without it.

use super::message::Message;
use super::{Peer, Replica, Role};
use crate::ids::{Ballot, PodId};
use crate::time::{Span, Time};

/// A peer gets the new commit index at the latest after `history_bytes_max / UNTOLD_PART` bytes of entries. Replicas
/// keep twice as much after a checkpoint, so the peer can still fetch those entries if the leader dies.
const UNTOLD_PART: usize = 8;
/// The wait before a resend doubles with each one that brings no progress, up to this many times.
const RESEND_DOUBLINGS_MAX: u8 = 4;
/// A member counts as far behind if it lacks more chosen entries than this.
const PACED_FROM: u64 = 128;
/// The leader throttles the catch-up of a member that is far behind. In each heartbeat interval, the member may receive
/// `CATCH_UP_TIMES` entries for each newly chosen one, and at least `CATCH_UP_MIN`.
const CATCH_UP_TIMES: u64 = 3;
const CATCH_UP_MIN: u64 = 16;
/// A throttled member may always receive `1 / CATCH_UP_PART` of its backlog per heartbeat, so that a large backlog also
/// drains under light load.
const CATCH_UP_PART: u64 = 100;

/// The kind of the next entry that a peer has to get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unsent {
    /// The entry is not chosen yet, so clients may be waiting for this peer.
    Proposed,
    /// The peer is catching up.
    Chosen,
}

impl Peer {
    /// Whether this peer is so far behind that the leader throttles its catch-up.
    pub(super) fn is_paced(&self, committed: u64) -> bool {
        self.sent_max.is_some() && self.sent + PACED_FROM < committed
    }
}

impl Replica {
    /// The peers for which this leader has entries to send.
    pub fn unsent(&self) -> impl Iterator<Item = (PodId, Unsent)> {
        self.peers.iter().filter_map(|peer| Some((peer.id, self.unsent_to(peer)?)))
    }

    #[inline]
    fn unsent_to(&self, peer: &Peer) -> Option<Unsent> {
        let Role::Leader(leader) = &self.role else { return None };
        let next = peer.sent + 1;
        // If the entry is no longer in memory, the peer will ask to catch up, and get a snapshot.
        let is_in_log = (self.log.first()..=leader.last).contains(&next);
        let is_throttled = peer.is_paced(self.committed) && peer.sent_max < Some(next);
        let kind = if next > self.committed { Unsent::Proposed } else { Unsent::Chosen };
        (peer.up && is_in_log && !is_throttled).then_some(kind)
    }

    /// Sends a peer its next entries, until they reach `bytes_max`.
    pub fn send_entries(&mut self, now: Time, to: PodId, bytes_max: usize) {
        let Role::Leader(leader) = &self.role else { return };
        let Some(i) = self.peers.iter().position(|peer| peer.id == to) else { return };
        let (ballot, lead) = (self.promised, leader.lead_at);
        let mut bytes = 0;
        while bytes < bytes_max && self.unsent_to(&self.peers[i]).is_some() {
            let peer = &mut self.peers[i];
            debug_assert!(peer.acked <= peer.sent, "sending resumes after the acknowledged entries");
            let index = peer.sent + 1;
            let entry = self.log.get(index).expect("an unsent entry is in the log");
            bytes += entry.weight_bytes();
            // A peer accepts none of the entries up to `lead` until it has them all, so it cannot show progress before.
            if peer.sent == peer.acked || index <= lead {
                peer.progress_at = now;
            }
            peer.sent = index;
            peer.sent_at = now;
            // Do not let the peer's commit index lag too far. If this leader dies, the peer must fetch the entries
            // after that index from another replica's bounded history.
            peer.untold_bytes += entry.weight_bytes();
            if peer.told + self.config.timing.untold_max <= self.committed
                || peer.untold_bytes > self.config.history_bytes_max / UNTOLD_PART
            {
                peer.told = self.committed;
                peer.untold_bytes = 0;
            }
            self.out
                .send_early
                .push((to, Message::Accept { ballot, lead, index, committed: peer.told, entry }));
        }
    }

    /// Sends all peers all their entries, for a caller whose links are never full.
    pub fn send_all_entries(&mut self, now: Time) {
        for i in 0..self.peers.len() {
            self.send_entries(now, self.peers[i].id, usize::MAX);
        }
    }

    /// Whether the stream will bring a peer that follows `ballot` the entry at `index`, or has sent it already.
    pub(super) fn streams(&self, to: PodId, ballot: Ballot, index: u64) -> bool {
        let leads = matches!(self.role, Role::Leader(_)) && ballot == self.promised;
        leads
            && self
                .peers
                .iter()
                .any(|peer| peer.id == to && (self.log.first()..=index).contains(&(peer.acked + 1)))
    }

    /// Records the progress that peer `i` has reported. If the peer has long reported none, its entries are sent again.
    pub(super) fn peer_holds(&mut self, now: Time, i: usize, accepted: u64, applied: u64) {
        let retry = self.retry_after(self.peers[i].id);
        let peer = &mut self.peers[i];
        peer.applied = peer.applied.max(applied);
        peer.has_said = true;
        peer.is_quiet = false;
        if accepted > peer.acked {
            peer.acked = accepted;
            peer.sent = peer.sent.max(accepted);
            peer.progress_at = now;
            peer.resends = 0;
        } else if peer.sent > peer.acked && now.since(peer.progress_at) > Span(retry.0 << peer.resends) {
            peer.sent = peer.acked;
            peer.resends = RESEND_DOUBLINGS_MAX.min(peer.resends + 1);
        }
        self.keep_entries_after(now, i, accepted);
    }

    /// Handles a peer's report of a gap, by resending the entries after `accepted`.
    pub(super) fn on_missing(&mut self, now: Time, from: PodId, ballot: Ballot, accepted: u64) {
        let Role::Leader(leader) = &self.role else { return };
        if ballot != self.promised {
            return;
        }
        let Some(i) = self.peers.iter().position(|peer| peer.id == from) else { return };
        let peer = &mut self.peers[i];
        peer.heard_at = now;
        // `acked` may decrease here, because a new leader starts by assuming that each peer has the chosen prefix.
        peer.acked = accepted.min(leader.last);
        peer.sent = peer.acked;
        self.keep_entries_after(now, i, accepted);
    }

    /// Sets how many entries lagging members may receive until the next heartbeat. There is no limit if nothing was
    /// chosen since the last heartbeat: the shard is then idle, or is waiting for that member.
    pub(super) fn pace_catch_up(&mut self) {
        let Role::Leader(leader) = &mut self.role else { return };
        if !self.config.timing.paces_catch_up {
            return;
        }
        let chosen = self.committed - std::mem::replace(&mut leader.paced_from, self.committed);
        for peer in &mut self.peers {
            let part = self.committed.saturating_sub(peer.sent) / CATCH_UP_PART;
            let allowed = (CATCH_UP_TIMES * chosen).max(CATCH_UP_MIN).max(part);
            // Do not throttle a member before it has the `Lead` entry, because it can apply nothing until then.
            let may_wait = peer.voter && peer.acked >= leader.lead_at && chosen > 0;
            peer.sent_max = may_wait.then_some(peer.sent + allowed);
        }
    }
}
