//! The ledger of one shard of stock or payment: every change of an account, as an immutable entry with a time and a cause.
//!
//! Rules append entries while they are applied, so all replicas have the same ledger, and it costs no further round or sync.
//! A ledger begins when its shard applies the first `Clock` command. Until then [`Ledger::append`] does nothing, and records keep
//! the format of level 1.
//!
//! Entries are packed into pages. The open page and the [`Head`] stay in memory, and are saved at checkpoints. A full
//! page becomes a record that never changes. The page size determines the positions of entries, so it is part of the
//! stored format.

mod accounts;
mod adjustments;
mod entry;
mod levels;
mod moves;
mod orders;
mod reads;
mod restore;
#[cfg(test)]
mod tests;

pub use accounts::{AccountRecord, Accounts, Before, decode_account};
pub use adjustments::{ADJUSTMENTS, account_of_adjustment, adjusted_before, find_adjustment};
pub use entry::{
    Body, Cart, CartEvent, Cause, Change, Entry, Fork, ForkReason, Opening, Posting, PostingAdded,
    PostingAdded4, Sale,
};
pub use moves::{Move, MoveKind, Moves, Pool};
pub use orders::{Decision, DecisionAdded, DecisionAdded6, OrderEvent};
pub use reads::{ColdRead, PAGES_MAX, READ_BYTES_MAX, Read, list_records};
pub use restore::import_account;

use super::record::{Key, RECORD_VERSION, body, decode, encode, key_in};
use bytes::Bytes;
use kassa_contract::ledger::{Head, LedgerTime, Position, Sales};
use kassa_contract::orders::Actor;
use kassa_protocols::encoding;
use kassa_protocols::tables::State;

/// The table of full pages, by number.
pub const PAGES: u8 = b'l';
/// The table whose only record has the ledger's head and its open page, to which new entries are appended.
pub const HEAD: u8 = b'h';
/// Ledger entries are stored in pages. A page is closed once it reaches this size, or has as many entries as a
/// [`Position`] can number within one page.
const PAGE_BYTES: usize = 4 << 10;
/// The most pages that one `Trim` deletes. The limit keeps the event loop responsive, since each page is first read to
/// check its age.
const TRIMMED_MAX: usize = 64;

#[derive(Debug, Default)]
pub struct Ledger {
    head: Head,
    /// The encoded entries of the open page, each prefixed with its length.
    open: Vec<u8>,
    /// The actor of the command that is being applied, whom new postings name. `None` between commands.
    pub(crate) actor: Option<Actor>,
}

#[must_use]
pub fn page_key(page: u64) -> Key {
    key_in(PAGES, &[&page.to_be_bytes()])
}

impl Ledger {
    /// Loads the ledger from its saved [`Self::record`]. Without that record, the ledger has not begun.
    #[must_use]
    pub fn load(state: &State) -> Self {
        state.scan(&[HEAD]).first().map(|(_, stored)| Self::decode(stored)).unwrap_or_default()
    }

    fn decode(stored: &[u8]) -> Self {
        let (head, open): (Head, Bytes) = decode(stored);
        Self { head, open: open.into(), actor: None }
    }

    /// Encodes the ledger's in-memory state for a checkpoint: its [`Head`], and the page that is still being filled.
    /// `None` if the shard keeps no ledger yet.
    #[must_use]
    pub fn record(&self) -> Option<(Bytes, Bytes)> {
        let value = || encode(&(self.head, Bytes::copy_from_slice(&self.open)));
        self.has_begun().then(|| (Bytes::from_static(&[HEAD]), value()))
    }

    /// Rewrites a stored [`Self::record`] with a new epoch, for a forced recovery (`kassa recover`) at `now`. Entries
    /// may have been lost, and the epoch tells readers that positions will be reused.
    #[must_use]
    pub fn with_new_epoch(stored: &[u8], now: LedgerTime) -> Bytes {
        let mut ledger = Self::decode(stored);
        ledger.head.epoch = now.0.max(ledger.head.epoch + 1);
        ledger.record().map(|(_, value)| value).unwrap_or_default()
    }

    #[must_use]
    pub const fn head(&self) -> &Head {
        &self.head
    }

    #[must_use]
    pub const fn has_begun(&self) -> bool {
        self.head.began.0 > 0
    }

    /// Advances the time with which new entries are stamped. That time never goes back. The ledger records nothing
    /// until the first call.
    pub fn advance(&mut self, time: LedgerTime) {
        if !self.has_begun() {
            (self.head.began, self.head.epoch) = (time, time.0);
        }
        if time.day() > self.head.time.day() {
            self.head.today = Sales::default();
        }
        self.head.time = self.head.time.max(time);
    }

    /// Appends an entry, and returns its position. Does nothing and returns `None` if the shard keeps no ledger yet,
    /// which is so until its first `Clock` command.
    pub fn append(&mut self, state: &mut State, body: Body) -> Option<Position> {
        self.append_entry(state, &Entry { time: self.head.time, body })
    }

    fn append_entry(&mut self, state: &mut State, entry: &Entry) -> Option<Position> {
        if !self.has_begun() {
            return None;
        }
        if let Body::Posting(posting) = &entry.body {
            self.head.today.add(posting.change.sales());
        }
        let (position, before) = (self.head.end, self.open.len());
        encoding::with_scratch(|encoded| {
            encoding::append(entry, encoded);
            encoding::append(&encoded.len(), &mut self.open);
            self.open.extend_from_slice(encoded);
        });
        self.head.bytes += (self.open.len() - before) as u64;
        self.head.end.0 += 1;
        if self.open.len() >= PAGE_BYTES || self.head.end.slot() == 0 {
            self.open.insert(0, RECORD_VERSION);
            state.set_cold(&page_key(position.page()), &self.open);
            self.head.end = Position::of_page(position.page() + 1);
            self.open.clear();
            self.open.shrink_to(2 * PAGE_BYTES);
        }
        Some(position)
    }

    /// Appends the entry that tells the ledger's readers that a restore or a recovery took place.
    ///
    /// Call this only after the ledger has got its new epoch, and only if the cluster is at
    /// [`Level::FORKS`](kassa_contract::level::Level::FORKS) or above.
    pub fn mark(&mut self, state: &mut State, reason: ForkReason) {
        self.append(state, Body::Fork(Fork { epoch: self.head.epoch, reason }));
    }

    /// Deletes the oldest full pages whose entries are all older than `before`, up to a limit for each call.
    pub fn trim(&mut self, state: &mut State, before: LedgerTime) {
        let before = before.min(self.head.time);
        if before <= self.head.began {
            return;
        }
        self.head.trimmed = self.head.trimmed.max(before);
        for page in (self.head.floor.page()..self.head.end.page()).take(TRIMMED_MAX) {
            let stored = state.peek(&page_key(page)).expect("a full page above the floor is stored");
            if reads::last_time(&stored) >= before {
                break;
            }
            state.install(Bytes::copy_from_slice(&page_key(page)), None);
            self.head.bytes -= body(&stored).len() as u64;
            self.head.floor = Position::of_page(page + 1);
        }
    }

    /// Encodes the open page in the same format as a stored full page.
    fn open_page(&self) -> Bytes {
        [&[RECORD_VERSION], &self.open[..]].concat().into()
    }
}
