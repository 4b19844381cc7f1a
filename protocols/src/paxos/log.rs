//! A replica's log in memory: recent chosen entries, kept for lagging peers, and then the *tail* of entries not yet
//! chosen.

use super::history::History;
use super::message::{Body, Entry};
use crate::members::Members;
use std::collections::VecDeque;

/// The memory limit for chosen entries that no checkpoint covers yet. It lets a peer lag by a few seconds on a busy
/// shard.
pub const HISTORY_BYTES_MAX: usize = 1 << 20;
/// Chosen entries that are already in a checkpoint are kept only up to `history_bytes_max` divided by this. That is
/// enough for a new leader to serve a peer that was up to date. A leader keeps more on demand: see `kept`.
const CHECKPOINTED_PART: usize = 4;

#[derive(Clone, Debug, Hash)]
pub(super) struct Log {
    /// The index of `chosen[0]`. Earlier entries have been dropped.
    first: u64,
    chosen: History,
    checkpointed: u64,
    /// The first index that a peer still needs. No entry is dropped from there on.
    wanted_from: Option<u64>,
    history_bytes_max: usize,
    /// Accepted entries that are not yet known to be chosen, in log order.
    tail: VecDeque<Entry>,
    /// The membership at the end of the chosen prefix, and the last membership change in the tail, with its index.
    members: Members,
    change: Option<(u64, Members)>,
}

impl Log {
    pub fn new(applied: u64, members: Members, history_bytes_max: usize) -> Self {
        Self {
            first: applied + 1,
            chosen: History::default(),
            checkpointed: applied,
            wanted_from: None,
            history_bytes_max,
            tail: VecDeque::new(),
            members,
            change: None,
        }
    }

    /// The latest membership in the log, even if it is not chosen yet.
    pub const fn members(&self) -> &Members {
        match &self.change {
            Some((_, members)) => members,
            None => &self.members,
        }
    }
    /// The membership at the end of the chosen prefix.
    pub const fn settled_members(&self) -> &Members {
        &self.members
    }
    /// The index of the last membership change that is not yet known to be chosen.
    pub fn change_at(&self) -> Option<u64> {
        self.change.map(|(at, _)| at)
    }
    fn follow_changes(&mut self) {
        let change = last_change((self.applied() + 1..).zip(&self.tail));
        self.change = change;
    }

    /// The end of the chosen prefix.
    pub fn applied(&self) -> u64 {
        self.first + self.chosen.len() as u64 - 1
    }
    /// The lowest index that can still be sent to a peer.
    pub const fn first(&self) -> u64 {
        self.first
    }
    /// The index of the last entry, chosen or not.
    pub fn last(&self) -> u64 {
        self.applied() + self.tail.len() as u64
    }
    pub fn get(&self, index: u64) -> Option<Entry> {
        let offset = usize::try_from(index.checked_sub(self.first)?).ok()?;
        match offset.checked_sub(self.chosen.len()) {
            Some(behind) => self.tail.get(behind).cloned(),
            None => Some(self.chosen.get(offset)),
        }
    }
    /// Accepted entries that are not yet known to be chosen, in log order.
    pub const fn tail(&self) -> &VecDeque<Entry> {
        &self.tail
    }
    pub fn append(&mut self, entry: Entry) {
        if let Body::Members(members) = &entry.body {
            self.change = Some((self.last() + 1, **members));
        }
        self.tail.push_back(entry);
    }
    pub fn replace_tail(&mut self, entries: impl IntoIterator<Item = Entry>) {
        self.tail = entries.into_iter().collect();
        self.follow_changes();
    }
    /// About `bytes_max` bytes of chosen entries, starting at index `from`. `None` if that entry has been dropped.
    pub fn chosen_from(&self, from: u64, bytes_max: usize) -> Option<Vec<Entry>> {
        let offset = usize::try_from(from.checked_sub(self.first)?).ok()?;
        let mut bytes = 0;
        let fits = |entry: &Entry| {
            let fits = bytes < bytes_max;
            bytes += entry.weight_bytes();
            fits
        };
        Some((offset..self.chosen.len()).map(|n| self.chosen.get(n)).take_while(fits).collect())
    }

    /// Takes the first entry of the tail into the chosen prefix.
    pub fn choose_accepted(&mut self) -> Option<Entry> {
        let entry = self.tail.pop_front()?;
        self.push(&entry);
        Some(entry)
    }
    /// Appends an entry that a peer reports as chosen. If the tail has a different entry at that index, a higher ballot
    /// has won, and the whole tail is dropped.
    pub fn choose(&mut self, entry: Entry) {
        if self.tail.pop_front().is_some_and(|accepted| accepted != entry) {
            self.tail.clear();
            self.change = None;
        }
        self.push(&entry);
    }
    fn push(&mut self, entry: &Entry) {
        if let Body::Members(members) = &entry.body {
            self.members = **members;
        }
        self.chosen.push(entry);
        let applied = self.applied();
        debug_assert!(self.change_at().is_none_or(|at| at <= self.last()), "a pending change is in the log");
        self.change.take_if(|(at, _)| *at <= applied);
        self.trim();
    }
    pub fn checkpointed(&mut self, index: u64) {
        self.checkpointed = self.checkpointed.max(index.min(self.applied()));
        self.trim();
    }
    /// Keeps the entries from `index` on for a peer. `None` releases them.
    pub fn want_from(&mut self, index: Option<u64>) {
        if self.wanted_from != index {
            self.wanted_from = index;
            self.trim();
        }
    }
    /// By how much the entries that are kept for peers exceed the usual history.
    pub fn retained_bytes(&self) -> usize {
        let covered = self.first <= self.checkpointed;
        let bytes_max =
            if covered { self.history_bytes_max / CHECKPOINTED_PART } else { self.history_bytes_max };
        self.chosen.weight_bytes().saturating_sub(bytes_max)
    }
    fn trim(&mut self) {
        while self.retained_bytes() > 0 && self.wanted_from.is_none_or(|wanted| wanted > self.first) {
            self.chosen.drop_oldest();
            self.first += 1;
        }
    }
    /// Replaces the log up to `applied` with a snapshot. Later accepted entries are kept, because they may have been
    /// chosen.
    pub fn install(&mut self, applied: u64, members: Members) {
        debug_assert!(applied > self.applied(), "a snapshot moves the chosen prefix forward");
        let covered = usize::try_from(applied - self.applied()).unwrap_or(usize::MAX);
        self.tail.drain(..covered.min(self.tail.len()));
        self.first = applied + 1;
        self.chosen = History::default();
        self.checkpointed = applied;
        self.members = members;
        self.follow_changes();
    }
}

/// The last change of members among these entries, with its index.
pub(super) fn last_change<'a>(entries: impl Iterator<Item = (u64, &'a Entry)>) -> Option<(u64, Members)> {
    let changes = entries.filter_map(|(index, entry)| match &entry.body {
        Body::Members(members) => Some((index, **members)),
        Body::Lead(_) | Body::Commands(_) => None,
    });
    changes.last()
}

#[cfg(test)]
mod tests {
    use super::super::message::Body;
    use super::*;
    use crate::time::ShardTime;
    use bytes::Bytes;

    #[test]
    fn what_a_peer_with_a_snapshot_will_ask_for_is_kept() {
        let entry = || {
            let body = Body::Commands(Bytes::from_static(&[0; 904]));
            Entry { time: ShardTime::default(), body }
        };
        let mut log = Log::new(0, Members::default(), 4_000);
        let choose = |log: &mut Log, count: u64| {
            for _ in 0..count {
                log.choose(entry());
                log.checkpointed(log.applied());
            }
        };
        choose(&mut log, 10);
        assert_eq!((log.first(), log.applied()), (10, 10));
        log.want_from(Some(11));
        choose(&mut log, 20);
        assert_eq!(log.chosen_from(11, usize::MAX).map(|entries| entries.len()), Some(20));
        choose(&mut log, 100);
        assert_eq!(log.first(), 11);
        assert!(log.retained_bytes() > 100 * 904, "the caller sees how much is kept");
        log.want_from(Some(105));
        choose(&mut log, 1);
        assert_eq!(log.first(), 105, "what lies before it goes");
        log.want_from(None);
        assert_eq!((log.first(), log.retained_bytes()), (131, 0));
    }
}
