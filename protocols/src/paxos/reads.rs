//! Read-index rounds (Ongaro 2014, §6.4). The leader serves a read from its applied state, once a majority has
//! confirmed its ballot *after* the read arrived. No clock is involved.
//!
//! A leader applies entries in the same step in which it commits them. So a read waits only for the confirmations, and
//! never for entries to be applied.

use super::message::{Event, Message};
use super::{Replica, Role};
use crate::ids::{Ballot, PodId};
use crate::time::Time;
use std::collections::VecDeque;

/// The most read rounds in flight. Further reads wait, and share the next round. The limit is reached only if peers
/// hang.
const ROUNDS_IN_FLIGHT_MAX: usize = 64;

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Reads {
    /// The first and the last ticket number of the reads that wait for the next round of leadership confirmations.
    waiting: Option<(u64, u64)>,
    in_flight: VecDeque<Round>,
    last_round: u64,
    asked_at: Time,
}

#[derive(Clone, Debug, Hash)]
struct Round {
    no: u64,
    first: u64,
    last: u64,
}

impl Reads {
    /// Whether a round could begin right now.
    pub fn are_due(&self) -> bool {
        self.waiting.is_some() && self.in_flight.len() < ROUNDS_IN_FLIGHT_MAX
    }
    /// Whether no read is pending.
    pub fn is_empty(&self) -> bool {
        self.waiting.is_none() && self.in_flight.is_empty()
    }
    /// The newest round in flight. Confirming it also confirms all earlier rounds.
    pub fn unanswered(&self) -> Option<u64> {
        self.in_flight.back().map(|round| round.no)
    }
}

impl Replica {
    /// Asks for a read-index round. The ticket comes back as [`Event::Passed`], unless this replica is
    /// deposed first. `None` if it does not lead, or its `Lead` is not applied yet.
    ///
    /// The round begins with the next `tick`, which is due at once: all barriers until then share it.
    pub fn barrier(&mut self) -> Option<u64> {
        let Role::Leader(leader) = &mut self.role else { return None };
        if !leader.serving {
            return None;
        }
        self.tickets += 1;
        let ticket = self.tickets;
        let first = leader.reads.waiting.map_or(ticket, |(first, _)| first);
        leader.reads.waiting = Some((first, ticket));
        self.wake_soon();
        Some(ticket)
    }

    /// Begins a round for the waiting reads, or repeats the newest round if it is unanswered.
    ///
    /// A read never joins a round that has begun. A voter may have confirmed that round and then promised a higher
    /// ballot, whose leader has committed a write before the read arrived.
    pub(super) fn begin_reads(&mut self, now: Time) {
        let Role::Leader(leader) = &mut self.role else { return };
        let reads = &mut leader.reads;
        let again = !reads.in_flight.is_empty() && now.since(reads.asked_at) >= self.config.timing.retry;
        if reads.are_due()
            && let Some((first, last)) = reads.waiting.take()
        {
            reads.last_round += 1;
            reads.in_flight.push_back(Round { no: reads.last_round, first, last });
        } else if !again {
            return;
        }
        reads.asked_at = now;
        let message = Message::Read { ballot: self.promised, round: reads.last_round };
        for peer in self.peers.iter().filter(|peer| peer.voter) {
            self.out.send_early.push((peer.id, message.clone()));
        }
        self.stir(now);
        self.pass_reads();
    }

    /// Counts a confirmation. It also counts for all earlier rounds, since it was given after they began.
    pub(super) fn on_read_ok(&mut self, now: Time, from: PodId, ballot: Ballot, round: u64) {
        if !matches!(self.role, Role::Leader(_)) || ballot != self.promised {
            return;
        }
        let Some(peer) = self.peers.iter_mut().find(|peer| peer.id == from) else { return };
        peer.heard_at = now;
        peer.read = peer.read.max(round);
        self.pass_reads();
    }

    /// Invariant: a ticket passes only when a quorum has confirmed the ballot in a round that began after the ticket was
    /// given out. The leader itself counts, since it would have stepped down after a higher promise.
    fn pass_reads(&mut self) {
        debug_assert_eq!(
            self.log.applied(),
            self.committed,
            "a leader has applied all that it has committed"
        );
        let round_of = |member| self.of_voter(member, u64::MAX, |peer| peer.read);
        let confirmed = self.log.members().reached(0, 0, round_of);
        let Role::Leader(leader) = &mut self.role else { return };
        while let Some(round) = leader.reads.in_flight.pop_front_if(|round| round.no <= confirmed) {
            self.out.events.extend((round.first..=round.last).map(|ticket| Event::Passed { ticket }));
        }
    }
}
