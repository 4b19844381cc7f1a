//! What a replica has accepted and not applied, for reads that ask a majority ([`super::reads`]), and for
//! answers about an order that are given without its owner ([`super::requests`]).

use crate::modules::machine::{Effect, Readable, decode};
use kassa_protocols::ids::Ballot;
use kassa_protocols::paxos::{Body, Replica};
use serde::de::DeserializeOwned;
use std::collections::VecDeque;

/// The commands that a replica has accepted and not applied, decoded once for all reads.
#[derive(Debug)]
pub(super) struct Tail<C> {
    /// At one index there is one entry in the log of a ballot.
    pub(super) accepted: Ballot,
    pub(super) first: u64,
    pub(super) entries: VecDeque<Vec<C>>,
}

impl<C: DeserializeOwned> Tail<C> {
    pub const fn new() -> Self {
        Self { accepted: Ballot::ZERO, first: 0, entries: VecDeque::new() }
    }

    pub(super) fn follow(&mut self, replica: &Replica) {
        let (accepted, _) = replica.newest();
        let applied = (replica.applied() + 1).saturating_sub(self.first);
        let applied = usize::try_from(applied).unwrap_or(usize::MAX).min(self.entries.len());
        self.entries.drain(..applied);
        self.first = replica.applied() + 1;
        if accepted != self.accepted || self.entries.len() > replica.tail().len() {
            self.accepted = accepted;
            self.entries.clear();
        }
        for entry in replica.tail().iter().skip(self.entries.len()) {
            self.entries.push_back(match &entry.body {
                Body::Lead(_) | Body::Members(_) => Vec::new(),
                Body::Commands(commands) => decode(commands),
            });
        }
    }

    /// The last entry that may change what is read.
    pub(super) fn last_change<M: Readable<Command = C>>(&self, machine: &M, read: &C) -> Option<u64> {
        let (mut last, mut begun) = (None, false);
        for (index, commands) in (self.first..).zip(&self.entries) {
            for command in commands {
                match machine.effect(command, read) {
                    Effect::Nothing => {}
                    Effect::Changes => last = Some(index),
                    Effect::Begins => begun = true,
                }
            }
            if begun {
                last = Some(index);
            }
        }
        last
    }
}
