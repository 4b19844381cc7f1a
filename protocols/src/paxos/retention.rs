//! Keeps chosen entries beyond the usual history, for peers that are still fetching them.
//!
//! A leader keeps all that a connected peer lacks, as long as that peer can catch up from the log. Any replica keeps what
//! follows a snapshot that it has sent. Otherwise a peer would need snapshot after snapshot in a busy shard.
//!
//! A replica sets no limit on these entries. The caller watches [`Replica::retained_bytes`] of all its replicas together, and
//! calls [`Replica::release_retained`] if they take too much.

use super::{Replica, Role};
use crate::ids::PodId;
use crate::time::Time;

impl Replica {
    /// Records that a snapshot for `peer` was taken at the current applied index. Later entries are kept for that peer.
    pub fn snapshot_taken(&mut self, peer: PodId) {
        self.keep_from(peer, Some(self.log.applied() + 1));
    }

    /// Records that `peer` has received its whole snapshot. It may get another one after an election timeout.
    pub fn snapshot_sent(&mut self, now: Time, peer: PodId) {
        let again = now + self.config.timing.election_timeout;
        if let Some(peer) = self.peers.iter_mut().find(|p| p.id == peer) {
            peer.snapshot_at = again;
        }
    }

    /// Records that the snapshot transfer to `peer` was aborted, and stops keeping entries for that peer.
    pub fn snapshot_given_up(&mut self, now: Time, peer: PodId) {
        self.snapshot_sent(now, peer);
        self.keep_from(peer, None);
    }

    /// The memory of the entries that are kept only for peers.
    #[must_use]
    pub fn retained_bytes(&self) -> usize {
        self.log.retained_bytes()
    }

    /// Drops the entries that are kept only for peers. Those peers will need a snapshot.
    pub fn release_retained(&mut self) {
        self.peers.iter_mut().for_each(|peer| peer.wants_from = None);
        self.keep_what_is_wanted();
    }

    /// Records that peer `i` has the log up to `index`. The later entries are kept for it, if they are still here.
    pub(super) fn keep_entries_after(&mut self, i: usize, index: u64) {
        let peer = &mut self.peers[i];
        if peer.up && index + 1 >= self.log.first() && peer.wants_from < Some(index + 1) {
            peer.wants_from = Some(index + 1);
            self.keep_what_is_wanted();
        }
    }

    /// Records that a peer has asked for the entries `from` an index on, and was sent those before `next`. A follower keeps
    /// nothing for a peer that now has everything, since only a leader hears of that peer's further progress.
    pub(super) fn answered_catch_up(&mut self, peer: PodId, from: u64, next: u64) {
        let is_fetching = self.peers.iter().any(|it| it.id == peer && it.wants_from.is_some());
        if is_fetching {
            let is_done = next > self.log.applied() && !matches!(self.role, Role::Leader(_));
            self.keep_from(peer, (!is_done).then_some(from));
        }
    }

    fn keep_from(&mut self, peer: PodId, index: Option<u64>) {
        if let Some(peer) = self.peers.iter_mut().find(|it| it.id == peer) {
            peer.wants_from = index;
        }
        self.keep_what_is_wanted();
    }

    pub(super) fn keep_what_is_wanted(&mut self) {
        let wanted = self.peers.iter().filter_map(|peer| peer.wants_from).min();
        self.log.want_from(wanted);
    }
}
