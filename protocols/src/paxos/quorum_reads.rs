//! Reads that ask a majority of the replicas instead of the leader ("Paxos Quorum Reads", Charapko, Ailijani and
//! Demirbas 2019).
//!
//! Each replica answers from its applied state, and reports the last index in its log that may change the answer. Every
//! entry chosen before the read began is in the newest log of any majority: the longest log of the highest ballot. So
//! an answer is valid if it holds up to the index reported for that newest log. Readers never write.

use super::{Entry, Replica};
use crate::ids::{Ballot, Member};
use crate::members::Members;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// A replica's log position when it answered a read. The position need not be durable, because commits count only
/// durable votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ReadState {
    /// The latest membership in the replica's log.
    pub members: Members,
    /// The ballot in which the replica accepted its log, and the log's last index.
    pub log: (Ballot, u64),
    pub applied: u64,
    /// The last log index that may change the result of the read; at least `applied`.
    pub needs: u64,
}

impl ReadState {
    /// Whether no unapplied entry of this replica's log may change the result of the read.
    #[must_use]
    pub const fn is_settled(&self) -> bool {
        self.needs == self.applied
    }

    /// The index in the `newest` log up to which this replica's value is known to hold. Two logs of one ballot have the same
    /// entries, so a settled value holds to the end of its own log. A log of an older ballot may end in entries that were
    /// never chosen.
    fn holds_until(&self, newest: &Self) -> u64 {
        if self.is_settled() && self.log.0 == newest.log.0 { self.log.1 } else { self.applied }
    }
}

/// What a reader does with the answers it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Return the answer at this index. It reflects all entries chosen before the read began.
    Return(usize),
    /// No majority has answered yet, or no value is known to reflect the last relevant entry.
    Wait,
}

impl Replica {
    /// The position to send with the answer to a read. `last_change` is the index of the last unapplied entry that may
    /// change the result.
    #[must_use]
    pub fn read_state(&self, last_change: Option<u64>) -> ReadState {
        let applied = self.log.applied();
        let needs = last_change.unwrap_or(applied);
        ReadState { members: *self.log.members(), log: self.newest(), applied, needs }
    }

    /// The latest applied entries, newest first, as far as they are still in memory.
    pub fn history(&self) -> impl Iterator<Item = Entry> {
        (1..=self.log.applied()).rev().map_while(|index| self.log.get(index))
    }

    /// Accepted entries that are not yet applied, in log order.
    #[must_use]
    pub const fn tail(&self) -> &VecDeque<Entry> {
        self.log.tail()
    }
}

/// Decides whether a quorum read can return. `answers` must hold at most one answer from each member.
///
/// The quorum is counted among the members that the newest log names, who may differ from those that the reader
/// asked. So a replacement disk does not count until it has become a member.
#[must_use]
pub fn judge(answers: &[(Member, ReadState)]) -> Verdict {
    judge_among(answers, |_| true)
}

/// Like [`judge`], if only some answers have a value, and the others only a position. `has_value` gets an answer's index.
#[must_use]
pub fn judge_among(answers: &[(Member, ReadState)], has_value: impl Fn(usize) -> bool) -> Verdict {
    let Some((_, newest)) = answers.iter().max_by_key(|(_, state)| state.log) else { return Verdict::Wait };
    // This quorum intersects the quorum of each entry that was chosen before the read began. So the newest log has all
    // those entries.
    if !newest.members.is_quorum(|member| answers.iter().any(|(by, _)| *by == member)) {
        return Verdict::Wait;
    }
    // A value that holds up to `needs` misses no such entry that matters. It shows only applied entries, so every later
    // read sees at least as much.
    let values = answers.iter().map(|(_, state)| state).enumerate().filter(|(index, _)| has_value(*index));
    let current = values.filter(|(_, state)| state.holds_until(newest) >= newest.needs);
    current.max_by_key(|(_, state)| state.applied).map_or(Verdict::Wait, |(index, _)| Verdict::Return(index))
}
