//! Read barriers: the answer to a read waits until the edits that it shows are durable.
//!
//! A set is read from memory, and may contain edits that are on no disk yet. If the read were answered at once, a crash
//! could undo what a client has seen. So the reader waits for every local edit so far, including those from before a
//! restart. These edits must be on the disks of a majority, none of which has promised a newer ballot than the reading
//! owner's. If no majority is reachable, the local disk is enough.
//!
//! Edits merged from peers need only be on the local disk. The replica that made them is responsible for replicating
//! them.

use super::Replica;
use super::types::{Event, Message};
use crate::ids::Ballot;

/// A pending read. Reads that saw the same state share one barrier.
#[derive(Debug)]
pub(super) struct Barrier {
    ticket: u64,
    /// The state that was read: the number of the latest local edit, and the count of merges from peers.
    seq: u64,
    merged: u64,
    /// The ballot under which this replica owned the shard at the read; `None` if it was not the owner.
    ballot: Option<Ballot>,
}

impl Replica {
    /// Returns a ticket for a read of the current state. `Event::Passed` reports the ticket once that state is durable.
    /// `Event::Void` reports it if this owner is replaced first, and the read must then be retried at the new owner.
    pub fn barrier(&mut self) -> u64 {
        let seq = self.seq;
        let merged = self.merged;
        let ballot = self.owning();
        if merged > self.merged_asked {
            self.merged_asked = merged;
            self.out.send.push((self.config.me.pod, Message::Stored { seq, merged }));
        }
        let last = self.barriers.back();
        debug_assert!(last.is_none_or(|last| last.seq <= seq), "pending reads are in order");
        let ticket = match last.filter(|last| (last.seq, last.merged, last.ballot) == (seq, merged, ballot)) {
            Some(last) => last.ticket,
            None => {
                self.tickets += 1;
                self.barriers.push_back(Barrier { ticket: self.tickets, seq, merged, ballot });
                self.tickets
            }
        };
        self.settle_barriers();
        ticket
    }

    /// Resolves pending barriers in order, up to the first one that must still wait.
    pub(super) fn settle_barriers(&mut self) {
        let held = self.held_by_majority();
        // A higher promise anywhere means that another owner may have acknowledged edits that this replica lacks.
        let newest = self.peers.values().map(|peer| peer.under).max().unwrap_or_default().max(self.promised);
        while let Some(&Barrier { ticket, seq, merged, ballot }) = self.barriers.front() {
            if ballot.is_some_and(|ballot| ballot < newest) {
                self.out.events.push(Event::Void { ticket });
            } else if seq <= self.stored.min(held) && merged <= self.merged_stored {
                self.out.events.push(Event::Passed { ticket });
            } else {
                return;
            }
            self.barriers.pop_front();
        }
    }

    /// Cancels the reads that this replica began as the shard's owner. They must be retried at the new owner.
    pub(super) fn void_barriers(&mut self) {
        self.barriers.retain(|barrier| {
            if barrier.ballot.is_some() {
                self.out.events.push(Event::Void { ticket: barrier.ticket });
            }
            barrier.ballot.is_none()
        });
    }
}
