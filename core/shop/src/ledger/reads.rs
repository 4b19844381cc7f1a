//! Answers to [`LedgerOp`]s.
//!
//! The event loop reads only pages that are in memory. A read that begins at a page on the disk becomes a [`ColdRead`],
//! which another thread carries out. That thread needs no lock and no snapshot, since a full page never changes. If a
//! trim deletes the page meanwhile, the reader asks again.

use super::accounts::{Accounts, decode_account};
use super::{Entry, Ledger, PAGE_BYTES, page_key};
use crate::context::{Listed, View};
use crate::record::{DECODES, body, key_in};
use bytes::Bytes;
use kassa_contract::ledger::{AccountId, Head, LedgerAnswer, LedgerOp, LedgerTime, Position, Unfinished};
use kassa_protocols::ids::Shard;
use kassa_protocols::tables::Disk;

/// The most pages that one read visits.
pub const PAGES_MAX: usize = 32;
/// A read ends once its entries reach this size.
pub const READ_BYTES_MAX: usize = 256 << 10;
/// A read of few entries ends sooner: at this many bytes for each entry of its limit, which is more than most entries have. So a
/// reader that divides its limit among all shards also divides the bytes.
const BYTES_PER_ENTRY: usize = 512;
/// The most accounts in one answer. Reading them blocks the event loop for a millisecond or two.
const ACCOUNTS_MAX: u16 = 512;
/// The most raw records in one answer. These are cheaper than accounts, since they are not decoded.
const RECORDS_MAX: u16 = 2_048;

pub enum Read {
    Done(LedgerAnswer),
    Cold(ColdRead),
}

impl Read {
    pub(crate) fn into_result(self) -> Result<LedgerAnswer, Box<ColdRead>> {
        match self {
            Self::Done(answer) => Ok(answer),
            Self::Cold(read) => Err(Box::new(read)),
        }
    }
}

/// A read of ledger pages from the disk, which runs on another thread so that the event loop does not wait. `head` says
/// where the ledger ended when the read was requested. Later entries are not read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColdRead {
    op: LedgerOp,
    head: Head,
}

impl ColdRead {
    /// Reads the pages from `disk`. If the shard has left this pod meanwhile, the answer has no entries, and the reader
    /// asks again.
    #[must_use]
    pub fn run(&self, shard: Shard, disk: &dyn Disk) -> LedgerAnswer {
        read_pages(&self.op, self.head, |page| disk.get(shard, &page_key(page)))
    }
}

impl Ledger {
    /// Answers a read of the ledger. `unfinished` describes the shard's transactions in progress, and is only passed on
    /// in [`LedgerAnswer::Head`]. Lists of orders and carts come back empty here, because the payment shard answers
    /// those reads from its own tables.
    pub fn read<A: Accounts>(
        &self,
        view: &mut impl View,
        accounts: &A,
        op: &LedgerOp,
        unfinished: Unfinished,
    ) -> Read {
        let (head, epoch) = (self.head, self.head.epoch);
        let key = |id: &AccountId| key_in(A::TABLE, &[id.as_bytes()]);
        Read::Done(match op {
            LedgerOp::Advance(_) | LedgerOp::Trim(_) | LedgerOp::Head => {
                LedgerAnswer::Head { head, unfinished }
            }
            LedgerOp::Account(id) | LedgerOp::OrdersOf { customer: id, .. } => LedgerAnswer::Accounts {
                epoch,
                accounts: accounts.find(view, id).into_iter().collect(),
                next: None,
            },
            LedgerOp::Orders { .. }
            | LedgerOp::OrdersAt(_)
            | LedgerOp::Index { .. }
            | LedgerOp::Sales(_)
            | LedgerOp::Voids(_)
            | LedgerOp::Days(_)
            | LedgerOp::IndexBefore { .. } => LedgerAnswer::Orders { orders: Vec::new(), next: None },
            LedgerOp::Records { table, after, limit } => list_records(view, *table, after, *limit),
            LedgerOp::Carts { .. } => LedgerAnswer::Records { records: Vec::new(), next: None },
            LedgerOp::Accounts { after, limit } => {
                let after = after.as_ref().map(key).unwrap_or_default();
                let page = view.list(&[A::TABLE], &after, ACCOUNTS_MAX.min(*limit).into());
                let id = |key: &[u8]| AccountId::from(String::from_utf8_lossy(&key[1..]));
                let listed = page.records.iter().filter_map(|(key, stored)| {
                    let mut account = accounts.account(id(key), Some(decode_account(stored)))?;
                    accounts.add_locations(view, &mut account);
                    Some(account)
                });
                LedgerAnswer::Accounts {
                    epoch,
                    accounts: listed.collect(),
                    next: page.next.map(|key| id(&key)),
                }
            }
            LedgerOp::Entries { from, .. } | LedgerOp::History { from, .. } => {
                let (first, is_open) = (head.floor.max(*from).page(), |page| page >= head.end.page());
                if !is_open(first) && view.in_memory(&page_key(first)).is_none() {
                    return Read::Cold(ColdRead { op: op.clone(), head });
                }
                read_pages(op, head, |page| {
                    if is_open(page) { Some(self.open_page()) } else { view.in_memory(&page_key(page)) }
                })
            }
            LedgerOp::Seek(_) => return Read::Cold(ColdRead { op: op.clone(), head }),
        })
    }
}

/// Lists up to `limit` records of `table` whose keys follow `after`, without decoding them.
#[must_use]
pub fn list_records(view: &impl View, table: u8, after: &[u8], limit: u16) -> LedgerAnswer {
    let Listed { records, next } = view.list(&[table], after, RECORDS_MAX.min(limit).into());
    LedgerAnswer::Records { records, next }
}

/// Reads ledger entries until a limit is reached, or until `load` returns no page. A trim may have deleted the oldest
/// entries. A forward read then starts no earlier than the first remaining entry, and an account's history, which is
/// read backwards, stops there.
fn read_pages(op: &LedgerOp, head: Head, mut load: impl FnMut(u64) -> Option<Bytes>) -> LedgerAnswer {
    let (from, limit, is_forward) = match *op {
        LedgerOp::Entries { from, limit } => (from.max(head.floor), limit, true),
        LedgerOp::History { from, limit } => (from, limit, false),
        LedgerOp::Seek(time) => (seek(time, head, &mut load), 0, true),
        LedgerOp::Advance(_)
        | LedgerOp::Head
        | LedgerOp::Account(_)
        | LedgerOp::Accounts { .. }
        | LedgerOp::Orders { .. }
        | LedgerOp::OrdersOf { .. }
        | LedgerOp::Records { .. }
        | LedgerOp::Carts { .. }
        | LedgerOp::Index { .. }
        | LedgerOp::OrdersAt(_)
        | LedgerOp::Sales(_)
        | LedgerOp::Voids(_)
        | LedgerOp::IndexBefore { .. }
        | LedgerOp::Days(_)
        | LedgerOp::Trim(_) => {
            unreachable!("{op:?} reads no pages")
        }
    };
    let kept = |at: Option<Position>| at.filter(|at| *at >= head.floor);
    // A read from the start of a page always gets to that page's last entry, which the feed relies on to find its anchor.
    let bytes_max = (usize::from(limit) * BYTES_PER_ENTRY).clamp(PAGE_BYTES, READ_BYTES_MAX);
    let (mut entries, mut next, mut bytes) = (Vec::new(), kept(Some(from)), 0);
    let (mut page, mut slots, mut pages) = (None, Vec::new(), 0);
    while let Some(at) = next.filter(|at| *at < head.end && entries.len() < limit.into() && bytes < bytes_max)
    {
        if page != Some(at.page()) {
            pages += 1;
            let Some(stored) = (pages <= PAGES_MAX).then(|| load(at.page())).flatten() else { break };
            (page, slots) = (Some(at.page()), split(&stored));
        }
        let Some(entry) = slots.get(usize::try_from(at.slot()).expect("a slot is small")) else {
            next = is_forward.then(|| Position::of_page(at.page() + 1));
            continue;
        };
        let previous = || Entry::decode(entry).expect(DECODES).posting()?.previous;
        next = if is_forward { Some(Position(at.0 + 1)) } else { kept(previous()) };
        bytes += entry.len();
        entries.push((at, entry.clone()));
    }
    LedgerAnswer::Entries { head, entries, next }
}

/// Finds the start of the last page whose first entry is older than `time`, by binary search. A page that `load` lacks
/// counts as newer.
fn seek(time: LedgerTime, head: Head, load: &mut impl FnMut(u64) -> Option<Bytes>) -> Position {
    let (mut older, mut newer) = (head.floor.page(), head.end.page());
    while newer - older > 1 {
        let middle = older.midpoint(newer);
        let first = load(middle).map(|page| Entry::decode(&split(&page)[0]).expect(DECODES).time);
        if first.is_some_and(|first| first < time) { older = middle } else { newer = middle }
    }
    Position::of_page(older)
}

/// The time of a full page's newest entry.
pub(super) fn last_time(page: &Bytes) -> LedgerTime {
    Entry::decode(split(page).last().expect("a full page has an entry")).expect(DECODES).time
}

/// The entries of a stored page.
fn split(page: &Bytes) -> Vec<Bytes> {
    let (mut entries, mut rest) = (Vec::new(), body(page));
    while !rest.is_empty() {
        let entry: &[u8];
        (entry, rest) = postcard::take_from_bytes(rest).expect(DECODES);
        entries.push(page.slice_ref(entry));
    }
    entries
}
