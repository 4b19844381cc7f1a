//! Keeps chosen entries beyond the usual history, for peers that will fetch them.
//!
//! A leader keeps all that a connected peer lacks, as long as that peer can catch up from the log. It does the same for an absent
//! member, so that a short outage needs no snapshot. So does a follower for a while, since an outage often changes the leader
//! twice. Any replica keeps what follows a snapshot that it has sent. Otherwise a peer would need snapshot after snapshot in a
//! busy shard.
//!
//! A replica sets no limit on these entries. The caller watches [`Replica::retained_bytes`] of all its replicas together. If they
//! take too much, it calls [`Replica::release_least_useful`].

use super::{Replica, Role};
use crate::ids::PodId;
use crate::time::{Span, Time};

/// A follower keeps entries for a peer for this long after it has last sent that peer anything, or has lost its link. By then
/// the peer has turned to the leader, and the preferred leader has taken over from the winner of an election.
const FOLLOWER_KEEPS_FOR: Span = Span::from_millis(10_000);

/// The entries that are kept for one peer.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Kept {
    /// The first log index to keep.
    from: u64,
    reason: Reason,
}

#[derive(Clone, Copy, Debug, Hash)]
enum Reason {
    /// The peer is getting these entries, or the snapshot that they follow.
    Fetching,
    /// The peer has got a snapshot or entries at this time, and may ask for more.
    Served(Time),
    /// The peer is a member that has not reported its position since this time, when its link went down or this replica
    /// became leader.
    Absent(Time),
}

impl Replica {
    /// Records that a snapshot for `peer` was taken at the current applied index. Later entries are kept for that peer.
    pub fn snapshot_taken(&mut self, peer: PodId) {
        self.keep(peer, Some(Kept { from: self.log.applied() + 1, reason: Reason::Fetching }));
    }

    /// Records that `peer` has received its whole snapshot. It may get another one after an election timeout.
    pub fn snapshot_sent(&mut self, now: Time, peer: PodId) {
        let again = now + self.config.timing.election_timeout;
        if let Some(peer) = self.peers.iter_mut().find(|p| p.id == peer) {
            peer.snapshot_at = again;
            peer.kept.iter_mut().for_each(|kept| kept.reason = Reason::Served(now));
        }
    }

    /// Records that the snapshot transfer to `peer` was aborted, and stops keeping entries for that peer.
    pub fn snapshot_given_up(&mut self, now: Time, peer: PodId) {
        self.snapshot_sent(now, peer);
        self.keep(peer, None);
    }

    /// The memory of the entries that are kept only for peers.
    #[must_use]
    pub fn retained_bytes(&self) -> usize {
        self.log.retained_bytes()
    }

    /// Makes one of `replicas` drop entries that it keeps only for peers, which will then need a snapshot.
    ///
    /// The entries for absent members go first, since a connected peer is sure to fetch its own. Of those, a follower's go first.
    /// Among equals, the replica that retains the most gives way. It keeps nothing for an absent member until that reports again.
    pub fn release_least_useful<'a>(replicas: impl Iterator<Item = &'a mut Self>) {
        let first = replicas
            .max_by_key(|it| (it.retains_for_absent().then(|| !it.is_leading()), it.retained_bytes()));
        match first {
            Some(replica) if replica.retains_for_absent() => replica.release_where(Kept::is_for_absent),
            Some(replica) => replica.release_retained(),
            None => {}
        }
    }

    fn retains_for_absent(&self) -> bool {
        self.retained_bytes() > 0 && self.peers.iter().any(|peer| peer.kept.is_some_and(Kept::is_for_absent))
    }

    /// Drops all entries that are kept only for peers.
    pub(super) fn release_retained(&mut self) {
        self.release_where(|_| true);
    }

    /// Makes a new leader keep its whole history for each member, since it does not know yet what they lack.
    pub(super) fn keep_for_all_members(&mut self, now: Time) {
        let all = Kept { from: self.log.first(), reason: Reason::Absent(now) };
        self.peers.iter_mut().filter(|peer| peer.voter).for_each(|peer| _ = peer.kept.get_or_insert(all));
        self.keep_what_is_wanted();
    }

    /// Called when the link to peer `i` has gone down or come up.
    pub(super) fn keep_by_link(&mut self, now: Time, i: usize) {
        let (leads, first) = (matches!(self.role, Role::Leader(_)), self.log.first());
        let (peer, reason) = (&mut self.peers[i], Reason::Absent(now));
        peer.kept = match (leads, peer.up) {
            (true, true) => peer.kept,
            // A leader that has let go of the entries begins again only after a report.
            (true, false) => peer.kept.map(|kept| Kept { reason, ..kept }),
            (false, true) => None,
            (false, false) => Some(Kept { from: first, reason }),
        };
        self.keep_what_is_wanted();
    }

    /// Drops the entries that are kept for connected peers, which will ask the next leader.
    pub(super) fn release_for_connected(&mut self) {
        self.peers.iter_mut().filter(|peer| peer.up).for_each(|peer| peer.kept = None);
        self.keep_what_is_wanted();
    }

    /// Records that peer `i` has the log up to `index`. The later entries are kept for it, if they are still here.
    pub(super) fn keep_entries_after(&mut self, now: Time, i: usize, index: u64) {
        let peer = &mut self.peers[i];
        let is_in_log = index + 1 >= self.log.first();
        let reason = if peer.up { Reason::Fetching } else { Reason::Absent(now) };
        match peer.kept {
            // The report replaces a guess. If the entries that the member lacks are gone, the later ones are of no use.
            Some(kept) if kept.is_for_absent() => {
                peer.kept = is_in_log.then_some(Kept { from: index + 1, reason })
            }
            Some(kept) if kept.from > index => return,
            Some(_) | None if is_in_log => peer.kept = Some(Kept { from: index + 1, reason }),
            Some(_) | None => return,
        }
        self.keep_what_is_wanted();
    }

    /// Records that a peer has asked for the entries `from` an index on, and was sent those before `next`. A follower keeps
    /// nothing for a peer that now has everything, since only a leader hears of that peer's further progress.
    pub(super) fn answered_catch_up(&mut self, now: Time, peer: PodId, from: u64, next: u64) {
        let is_fetching = self.peers.iter().any(|it| it.id == peer && it.kept.is_some());
        if is_fetching {
            let is_done = next > self.log.applied() && !matches!(self.role, Role::Leader(_));
            self.keep(peer, (!is_done).then_some(Kept { from, reason: Reason::Served(now) }));
        }
    }

    /// Makes a follower drop the entries that it has kept for long enough.
    pub(super) fn release_expired(&mut self, now: Time) {
        let is_expired = |kept: Kept| match kept.reason {
            Reason::Served(at) | Reason::Absent(at) => now.since(at) >= FOLLOWER_KEEPS_FOR,
            Reason::Fetching => false,
        };
        if self.retained_bytes() > 0 {
            self.release_where(is_expired);
        }
    }

    fn release_where(&mut self, is_over: impl Fn(Kept) -> bool) {
        self.peers.iter_mut().for_each(|peer| _ = peer.kept.take_if(|kept| is_over(*kept)));
        self.keep_what_is_wanted();
    }

    fn keep(&mut self, peer: PodId, kept: Option<Kept>) {
        if let Some(peer) = self.peers.iter_mut().find(|it| it.id == peer) {
            peer.kept = kept;
        }
        self.keep_what_is_wanted();
    }

    pub(super) fn keep_what_is_wanted(&mut self) {
        // The shard does not depend on an absent learner, whose pod may have left.
        let wanted =
            self.peers.iter().filter_map(|peer| peer.kept.filter(|it| peer.voter || !it.is_for_absent()));
        self.log.want_from(wanted.map(|kept| kept.from).min());
    }
}

impl Kept {
    const fn is_for_absent(self) -> bool {
        matches!(self.reason, Reason::Absent(_))
    }
}
