//! Users that a checkout of the blocking commit has locked, and who waits for them: first come, first served.
//!
//! What this leader submits never meets a lock: so an outcome that somebody waits for is never "void, it is locked".
//! The locks themselves are replicated (`modules::payment`); a leader learns of those of its predecessors when
//! it begins, and takes its own before it submits a vote. What waits is volatile, as all that a leader has
//! not submitted.

use kassa_contract::request::UserId;
use kassa_protocols::breaks;
use kassa_protocols::ids::TxnId;
use kassa_protocols::time::{Span, Time};
use kassa_shop::payment::{Charge, Command};
use std::collections::{BTreeMap, VecDeque};

/// Commands that wait at one shard at the most: past it a newcomer is sent back to be asked again. Not so a vote:
/// there are no more of those than checkouts that clients wait for.
const WAITING_MAX: usize = 16_384;
/// Nobody waits that long for an answer: what was not submitted by then is not submitted any more.
const WAIT_MAX: Span = Span::from_millis(20_000);

#[derive(Debug)]
struct Waiting<W> {
    command: Command,
    waiter: W,
    /// When it was first looked over.
    since: Option<Time>,
}

/// The locked users of one payment shard, at its leader.
#[derive(Debug)]
pub struct Locks<W> {
    held: BTreeMap<UserId, TxnId>,
    waiting: BTreeMap<UserId, VecDeque<Waiting<W>>>,
    count: usize,
}

impl<W> Default for Locks<W> {
    fn default() -> Self {
        Self { held: BTreeMap::new(), waiting: BTreeMap::new(), count: 0 }
    }
}

/// What becomes of a command.
pub enum Turn<W> {
    Now(Command, W),
    Waits,
    Full(W),
}

impl<W: Clone> Locks<W> {
    /// A new leader finds these users locked.
    pub fn lead<'a>(&mut self, locked: impl Iterator<Item = (&'a UserId, TxnId)>) {
        self.held = locked.map(|(user, txn)| (user.clone(), txn)).collect();
    }

    /// A command is to be submitted: now, with the lock if it is a vote, or when its turn comes.
    pub fn admit(&mut self, command: Command, waiter: W) -> Turn<W> {
        let Some(user) = command.user() else { return Turn::Now(command, waiter) };
        let taken = self.held.contains_key(user) && !breaks::is("user-not-locked");
        if !taken && !self.waiting.contains_key(user) {
            return self.take(command, waiter);
        }
        if self.count >= WAITING_MAX && vote_of(&command).is_none() {
            return Turn::Full(waiter);
        }
        self.count += 1;
        let waiting = Waiting { command, waiter, since: None };
        self.waiting.entry(waiting.command.user().expect("as above").clone()).or_default().push_back(waiting);
        Turn::Waits
    }

    fn take(&mut self, command: Command, waiter: W) -> Turn<W> {
        if let Command::Prepare(Charge { order, receipt, .. }) = &command {
            self.held.insert(order.user.clone(), receipt.txn);
        }
        Turn::Now(command, waiter)
    }

    /// `txn` has no lock any more. Gives its user, if it had one.
    pub fn release(&mut self, txn: TxnId) -> Option<UserId> {
        let user = self.held.iter().find(|(_, holder)| **holder == txn).map(|(user, _)| user.clone())?;
        self.held.remove(&user);
        Some(user)
    }

    /// The next that waits for the user, if nobody has locked it.
    pub fn next(&mut self, user: &UserId) -> Option<(Command, W)> {
        if self.held.contains_key(user) {
            return None;
        }
        let waiting = self.waiting.get_mut(user)?;
        let first = waiting.pop_front();
        if waiting.is_empty() {
            self.waiting.remove(user);
        }
        let Waiting { command, waiter, .. } = first?;
        self.count -= 1;
        match self.take(command, waiter) {
            Turn::Now(command, waiter) => Some((command, waiter)),
            Turn::Waits | Turn::Full(_) => unreachable!("it is its turn"),
        }
    }

    /// Commands that wait for their users.
    pub const fn waiting(&self) -> usize {
        self.count
    }

    /// Takes the vote of `txn` back, if it waits yet.
    pub fn withdraw(&mut self, txn: TxnId) -> bool {
        let before = self.count;
        self.retain(|waiting| vote_of(&waiting.command) != Some(txn));
        self.count < before
    }

    /// What has waited in vain for too long. Votes are not among them: their checkouts end them.
    pub fn expired(&mut self, now: Time) -> Vec<W> {
        let mut expired = Vec::new();
        self.retain(|waiting| {
            let since = *waiting.since.get_or_insert(now);
            let late = now.since(since) >= WAIT_MAX && vote_of(&waiting.command).is_none();
            if late {
                expired.push(waiting.waiter.clone());
            }
            !late
        });
        expired
    }

    fn retain(&mut self, mut keep: impl FnMut(&mut Waiting<W>) -> bool) {
        self.waiting.retain(|_, waiting| {
            waiting.retain_mut(&mut keep);
            !waiting.is_empty()
        });
        self.count = self.waiting.values().map(VecDeque::len).sum();
    }

    /// The leader's term is over.
    pub fn drain(&mut self) -> Vec<W> {
        self.held.clear();
        self.count = 0;
        let waiting = std::mem::take(&mut self.waiting).into_values().flatten();
        waiting.map(|waiting| waiting.waiter).collect()
    }
}

/// The transaction whose vote it is, if it is one.
fn vote_of(command: &Command) -> Option<TxnId> {
    if let Command::Prepare(Charge { receipt, .. }) = command { Some(receipt.txn) } else { None }
}
