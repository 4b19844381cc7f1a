//! Leadership transfer. A leader hands over to the preferred leader, so that leaders stay evenly spread over the pods.
//! A slow or stopping leader hands over at once to any up-to-date member.
//!
//! The leader sends `Offer` to a preferred voter that is up to date. That voter checks that it can reach a majority,
//! and answers `Ready`. The leader then stops proposing, waits until its entries are chosen, sends `Handover`, and
//! steps down. If `Handover` is lost, an ordinary election follows. If the target stops being preferred in the
//! meantime, the leader cancels the transfer and accepts commands again.

use super::message::Message;
use super::{PROPOSALS_IN_FLIGHT_MAX, Peer, Replica, Role};
use crate::ids::{Ballot, PodId};
use crate::members::Presence;
use crate::time::{Span, Time};
use std::collections::VecDeque;

/// A peer counts as up to date if it lags by at most this many entries, beside those of its last round trip.
const LAG_MAX: u64 = PROPOSALS_IN_FLIGHT_MAX / 2;

/// The state of a leadership transfer.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) enum Handover {
    /// No preferred leader is up to date.
    #[default]
    Nobody,
    /// `to` has been up to date from `since` on, and was last offered the leadership at `offered_at`.
    Considered { to: PodId, since: Time, offered_at: Option<Time> },
    /// `to` accepted the offer at `since`. The leader proposes no more entries.
    UnderWay { to: PodId, since: Time },
}

impl Handover {
    pub const fn is_under_way(&self) -> bool {
        matches!(self, Self::UnderWay { .. })
    }
}

/// Where a leader's log has ended at its recent heartbeats. Empty while all peers are near.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Growth(VecDeque<(Time, u64)>);

impl Growth {
    /// Notes that the log ends at `last`, and forgets what no round trip up to the `longest` reaches back to.
    fn note(&mut self, now: Time, last: u64, longest: Span) {
        if longest == Span(0) {
            return self.0.clear();
        }
        self.0.push_back((now, last));
        while self.0.get(1).is_some_and(|(at, _)| now.since(*at) >= longest) {
            self.0.pop_front();
        }
    }

    /// How many entries a peer cannot have acknowledged yet, if the log now ends at `last`.
    fn in_transit(&self, now: Time, last: u64, round_trip: Span) -> u64 {
        let before = self.0.iter().rfind(|(at, _)| now.since(*at) >= round_trip);
        before.filter(|_| round_trip > Span(0)).map_or(0, |(_, then)| last - then)
    }
}

impl Replica {
    /// Advances the leadership transfer. The leader calls this at every heartbeat.
    pub(super) fn hand_over(&mut self, now: Time) {
        let timing = self.config.timing;
        let longest = self.peers.iter().map(|peer| peer.round_trip).max().unwrap_or_default();
        let Role::Leader(leader) = &mut self.role else { return };
        leader.growth.note(now, leader.last, longest);
        if let Handover::UnderWay { to, since } = leader.handover {
            let has_all = self.peers.iter().any(|peer| peer.id == to && peer.acked == leader.last);
            if leader.last == self.committed && has_all {
                let handover = Message::Handover { ballot: self.promised, committed: self.committed };
                self.out.send.push((to, handover));
                self.step_down(now);
                self.leader = None;
                self.heard(now + self.round_trip(to));
            } else if now.since(since) >= self.acknowledgement_timeout(to) {
                self.keep_leadership();
            }
            return;
        }
        let may_lead =
            |pod: &PodId| self.log.members().contains(self.member_of(*pod)) && self.keeps_up(now, *pod);
        let next = self.preferred.iter().copied().find(may_lead);
        let ballot = self.promised;
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(to) = next else {
            leader.handover = Handover::Nobody;
            return;
        };
        let (since, offered_at) = match leader.handover {
            Handover::Considered { to: before, since, offered_at } if before == to => (since, offered_at),
            Handover::Considered { .. } | Handover::Nobody | Handover::UnderWay { .. } => (now, None),
        };
        // Repeat an unanswered offer, but leave enough time for the answer.
        let due = match offered_at {
            Some(at) => now.since(at) >= if self.urgent { timing.retry } else { timing.handover },
            None => self.urgent || now.since(since) >= timing.handover,
        };
        if due {
            self.out.send_early.push((to, Message::Offer(ballot)));
        }
        let offered_at = if due { Some(now) } else { offered_at };
        leader.handover = Handover::Considered { to, since, offered_at };
    }

    /// Whether `pod` responds and has nearly all of this leader's log. Otherwise, making it leader or member would
    /// stall the shard.
    #[must_use]
    pub fn keeps_up(&self, now: Time, pod: PodId) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        let keeps_up = |peer: &Peer| {
            let lag_max = LAG_MAX + leader.growth.in_transit(now, leader.last, peer.round_trip);
            peer.up
                && peer.has_said
                && self.silence(now, peer) < Span(2 * self.config.timing.heartbeat.0 + peer.round_trip.0)
                && peer.acked + lag_max >= leader.last
                && peer.applied + self.config.timing.untold_max + lag_max >= self.committed
        };
        leader.serving && self.peers.iter().any(|peer| peer.id == pod && keeps_up(peer))
    }

    /// Whether `pod` has acknowledged the newest membership to this leader, which shows that the pod outlived that entry.
    #[must_use]
    pub fn knows_members(&self, pod: PodId) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        self.peers.iter().any(|peer| peer.id == pod && peer.acked >= leader.members_at)
    }

    /// Whether `pod` is up to date, lagging or unreachable, as this leader sees it.
    #[must_use]
    pub fn presence(&self, now: Time, pod: PodId) -> Presence {
        let timeout = self.acknowledgement_timeout(pod);
        let is_silent = |peer: &Peer| peer.id == pod && self.silence(now, peer) >= timeout;
        if self.keeps_up(now, pod) {
            Presence::KeepsUp
        } else if self.peers.iter().any(is_silent) {
            Presence::Away
        } else {
            Presence::Lags
        }
    }

    /// How long `pod` may take to acknowledge an entry, if it works.
    fn acknowledgement_timeout(&self, pod: PodId) -> Span {
        Span(self.config.timing.election_timeout.0 + self.round_trip(pod).0)
            .max(self.election_timeout.wait_min)
    }

    fn keep_leadership(&mut self) {
        if let Role::Leader(leader) = &mut self.role {
            leader.handover = Handover::Nobody;
        }
    }

    /// Cancels a leadership transfer whose target is no longer preferred.
    pub(super) fn keep_leadership_from_others(&mut self) {
        let Role::Leader(leader) = &mut self.role else { return };
        let to = match leader.handover {
            Handover::Nobody => return,
            Handover::Considered { to, .. } | Handover::UnderWay { to, .. } => to,
        };
        if !self.preferred.contains(&to) {
            leader.handover = Handover::Nobody;
        }
    }

    /// Handles an offer of leadership by checking that a majority is reachable. Any answer to the poll counts, even a
    /// refusal.
    pub(super) fn on_offer(&mut self, now: Time, from: PodId, ballot: Ballot) {
        if self.is_member() && self.follow(now, from, ballot) {
            self.reached = Some(vec![self.config.me.pod]);
            self.poll();
        }
    }

    pub(super) fn count_reached(&mut self, from: PodId) {
        let Some(reached) = &mut self.reached else { return };
        if !reached.contains(&from) {
            reached.push(from);
        }
        if self.log.members().is_quorum(|member| reached.contains(&member.pod)) {
            self.reached = None;
            let ballot = self.promised;
            if let Some(leader) = self.leader {
                self.out.send_early.push((leader, Message::Ready(ballot)));
            }
        }
    }

    /// Stops proposing, so that the successor can get the whole log. The leader still has its ballot, and goes on if
    /// the successor does not catch up in time.
    pub(super) fn on_ready(&mut self, now: Time, from: PodId, ballot: Ballot) {
        let preferred = self.preferred.contains(&from) && ballot == self.promised;
        if let Role::Leader(leader) = &mut self.role
            && preferred
            && leader.serving
            && !leader.handover.is_under_way()
        {
            leader.handover = Handover::UnderWay { to: from, since: now };
            leader.heartbeat_at = now;
        }
    }

    /// Stands for election at the leader's request. Only the pre-vote is skipped, which the other voters would refuse,
    /// since they have just heard the leader. Phase 1 runs as usual, so a handover is as safe as any election.
    pub(super) fn on_handover(&mut self, now: Time, from: PodId, ballot: Ballot, committed: u64) {
        if !self.follow(now, from, ballot) {
            return;
        }
        self.learn(now, from, ballot, committed);
        if self.is_member() {
            self.stand(now);
        }
    }
}
