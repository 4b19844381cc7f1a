//! Reads that ask a majority of the replicas instead of the leader ("Paxos Quorum Reads", Charapko, Ailijani and
//! Demirbas 2019).
//!
//! Each replica answers with what it has applied, and says up to where its log may change that. Whatever was chosen
//! before the read began is in the newest log of any majority: the one of the highest ballot, and of these the
//! longest. So the read has to see the last entry of that log that may change what it asks for, and any replica that
//! has applied as much may tell it. Readers never write.

use super::{Entry, Replica};
use crate::breaks;
use crate::ids::{Ballot, Member};
use crate::members::Members;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Where a replica stood when it answered. Nothing of it has to be on its disk: a leader counts only what is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ReadState {
    /// Who decides as its log has it.
    pub members: Members,
    /// The ballot that its log was accepted in, and the log's last index.
    pub log: (Ballot, u64),
    pub applied: u64,
    /// The last index of its log that may change what is read; at least `applied`.
    pub needs: u64,
}

/// What a reader does with the answers it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// This answer shows all that was chosen before the read began.
    Return(usize),
    /// Further answers are needed, or the last change is not applied where it was asked.
    Wait,
}

impl Replica {
    /// For an answer; `last_change` gives the last of the entries behind the applied ones that may change what is read.
    #[must_use]
    pub fn read_state(&self, last_change: Option<u64>) -> ReadState {
        let applied = self.log.applied();
        let needs = last_change.filter(|_| !breaks::is("read-ignores-tail")).unwrap_or(applied);
        ReadState { members: *self.log.members(), log: self.newest(), applied, needs }
    }

    /// The latest applied entries, newest first, as far as they are still in memory.
    pub fn history(&self) -> impl Iterator<Item = Entry> {
        (1..=self.log.applied()).rev().map_while(|index| self.log.get(index))
    }

    /// What is accepted behind the applied entries, in order.
    #[must_use]
    pub const fn tail(&self) -> &VecDeque<Entry> {
        self.log.tail()
    }
}

/// Judges the answers that have come in, one a member at most.
///
/// The newest log says whose answers make a majority: it may be one of other members than the reader asked. So a disk
/// that took the place of a lost one answers for nothing before it is a member itself.
#[must_use]
pub fn judge(answers: &[(Member, ReadState)]) -> Verdict {
    if breaks::is("read-from-one") && !answers.is_empty() {
        return Verdict::Return(0);
    }
    let Some((_, newest)) = answers.iter().max_by_key(|(_, state)| state.log) else { return Verdict::Wait };
    let counts = |member| newest.members.contains(member) || breaks::is("anybody-answers");
    if answers.iter().filter(|(member, _)| counts(*member)).count() < newest.members.majority() {
        return Verdict::Wait;
    }
    let ahead = answers.iter().enumerate().max_by_key(|(_, (_, state))| state.applied);
    let ahead = ahead.filter(|(_, (_, state))| state.applied >= newest.needs);
    ahead.map_or(Verdict::Wait, |(answer, _)| Verdict::Return(answer))
}
