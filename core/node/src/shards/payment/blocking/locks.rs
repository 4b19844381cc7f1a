//! The users that checkouts of the blocking commit have locked, each with a queue of the commands that wait for the user.
//!
//! The leader holds a command back until its user is unlocked, so a submitted command never fails on a lock. The locks themselves
//! are replicated ([`kassa_shop::payment`]), and a new leader loads them. A leader counts a user as locked as soon as it submits
//! a checkout's `Prepare` command, before that command is applied. The queues exist only in the leader's memory.

use super::PaymentWait;
use crate::group::Waiter;
use kassa_contract::request::UserId;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::TxnId;
use kassa_protocols::time::{Span, Time};
use kassa_shop::payment::{Charge, Command};
use std::collections::{BTreeMap, VecDeque};

/// The most commands that wait for locks in one shard. Further commands are sent back for a retry. `Prepare` commands are exempt,
/// since each open checkout has only one.
const WAITING_MAX: usize = 16_384;
/// A command that has waited this long is dropped, since its client has timed out.
const WAIT_MAX: Span = Span::from_millis(20_000);

struct Blocked {
    command: Command,
    waiter: Waiter<PaymentWait>,
    /// When the command's time-out began. `None` until the next call of [`Locks::expired`], which sets it.
    since: Option<Time>,
}

/// The locked users of one payment shard, at its leader.
#[derive(Default)]
pub struct Locks {
    held: BTreeMap<UserId, TxnId>,
    waiting: BTreeMap<UserId, VecDeque<Blocked>>,
    count: usize,
}

/// Whether a command can be submitted now, has been queued, or finds the queue full.
pub enum Locking {
    Now(Command, Waiter<PaymentWait>),
    Waits,
    Full(Waiter<PaymentWait>),
}

impl Locks {
    /// Loads the locks that earlier leaders have taken.
    pub fn lead<'a>(&mut self, locked: impl Iterator<Item = (&'a UserId, TxnId)>) {
        self.held = locked.map(|(user, txn)| (user.clone(), txn)).collect_tree();
    }

    /// Lets a command pass if its user is not locked, and queues it otherwise. A checkout's `Prepare` command locks the user when
    /// it passes.
    pub fn admit(&mut self, command: Command, waiter: Waiter<PaymentWait>) -> Locking {
        let Some(user) = command.user() else { return Locking::Now(command, waiter) };
        let taken = self.held.contains_key(user);
        if !taken && !self.waiting.contains_key(user) {
            self.lock_if_vote(&command);
            return Locking::Now(command, waiter);
        }
        if self.count >= WAITING_MAX && vote_of(&command).is_none() {
            return Locking::Full(waiter);
        }
        self.count += 1;
        self.waiting.entry(user.clone()).or_default().push_back(Blocked { command, waiter, since: None });
        Locking::Waits
    }

    fn lock_if_vote(&mut self, command: &Command) {
        if let Command::Prepare(Charge { order, receipt, .. }) = command {
            self.held.insert(order.user.clone(), receipt.txn);
        }
    }

    /// Releases the lock of `txn`, if it has one, and returns the user.
    pub fn release(&mut self, txn: TxnId) -> Option<UserId> {
        self.held.extract_if(.., |_, holder| *holder == txn).next().map(|(user, _)| user)
    }

    /// Takes the next command that waits for the user, unless the user is locked.
    pub fn next(&mut self, user: &UserId) -> Option<(Command, Waiter<PaymentWait>)> {
        if self.held.contains_key(user) {
            return None;
        }
        let waiting = self.waiting.get_mut(user)?;
        let first = waiting.pop_front();
        if waiting.is_empty() {
            self.waiting.remove(user);
        }
        let Blocked { command, waiter, .. } = first?;
        self.count -= 1;
        self.lock_if_vote(&command);
        Some((command, waiter))
    }

    /// How many commands wait for a user's lock.
    pub const fn waiting(&self) -> usize {
        self.count
    }

    /// Removes the `Prepare` command of `txn` from the queue for its user's lock. Returns whether the command was still waiting.
    pub fn withdraw(&mut self, txn: TxnId) -> bool {
        let before = self.count;
        self.retain(|waiting| vote_of(&waiting.command) != Some(txn));
        self.count < before
    }

    /// Removes the commands that have waited too long for a lock, and returns their waiters. A `Prepare` command stays until its
    /// checkout withdraws it.
    pub fn expired(&mut self, now: Time) -> Vec<Waiter<PaymentWait>> {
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

    fn retain(&mut self, mut keep: impl FnMut(&mut Blocked) -> bool) {
        self.waiting.retain(|_, waiting| {
            waiting.retain_mut(&mut keep);
            !waiting.is_empty()
        });
        self.count = self.waiting.values().map(VecDeque::len).sum();
    }

    /// Drops all locks and queues when this pod stops leading, and returns the waiters.
    pub fn drain(&mut self) -> Vec<Waiter<PaymentWait>> {
        self.held.clear();
        self.count = 0;
        let waiting = std::mem::take(&mut self.waiting).into_values().flatten();
        waiting.map(|waiting| waiting.waiter).collect()
    }
}

/// The command's transaction, if the command is `Prepare`, which is the payment shard's vote in the two-phase commit.
fn vote_of(command: &Command) -> Option<TxnId> {
    if let Command::Prepare(Charge { receipt, .. }) = command { Some(receipt.txn) } else { None }
}
