//! Reads the ledgers of all shards together: lists and statements, the feed, cuts, and what rests on a cut.
//!
//! Nothing here has IO of its own. It asks a [`Cluster`], which is a pod for the routes under `/v1`, the operators' port for
//! commands, and virtual pods in the simulator.
//!
//! # Layout
//! [`pages`] and [`feed`] answer clients, in the [`shapes`] of the contract, and continue from a [`cursor`]. A [`cut`] is the books as of
//! one time. [`audit`], [`report`] and [`export`] read such a cut, and replay its `orders`. The audit also sums up `held` units.
//! [`trim`] drops old entries.

pub mod audit;
pub mod backup;
pub mod cursor;
pub mod cut;
pub mod export;
pub mod feed;
mod held;
mod orders;
pub mod pages;
pub mod recovery;
pub mod report;
pub mod shapes;
#[cfg(test)]
mod tests;
pub mod trim;

use bytes::Bytes;
use futures_util::future::try_join_all;
use kassa_contract::ledger::{
    Account, AccountId, Head, LedgerAnswer, LedgerOp, LedgerTime, Position, Unfinished,
};
use kassa_contract::level::Level;
use kassa_contract::orders::Order;
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::ledger::{self, Entry};
use std::ops::Range;

/// A shard gives as many entries or accounts as its own limits allow.
const ALL: u16 = u16::MAX;
/// How often a page is asked for again that a shard does not give. A shard that has just moved gives none for a moment.
const ATTEMPTS_MAX: u32 = 20;
/// A window of a ledger has as many pages as one answer holds.
const WINDOW_PAGES: u64 = ledger::PAGES_MAX as u64;
pub(crate) const WINDOWS_MAX: usize = 8;

/// The way to the leaders of a cluster's shards.
#[expect(
    async_fn_in_trait,
    reason = "each caller knows its own cluster, and whether that may change threads"
)]
pub trait Cluster {
    /// The number of shards of each module.
    fn shards(&self) -> u16;

    async fn ask(&self, shard: Shard, op: LedgerOp) -> Result<LedgerAnswer>;

    /// Waits for some tens of milliseconds.
    async fn pause(&self);

    /// Closes a cut at the present time.
    async fn cut(&self) -> Result<cut::Cut> {
        cut::close(self).await
    }

    /// The cluster's level now, for a backup to record.
    async fn level(&self) -> Result<Level> {
        Ok(Level::LEDGER)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The text says why a shard gave no answer.
    #[error("{0}")]
    Unavailable(String),
    #[error("the cursor is not one that this list has given: send it unchanged, with the same path")]
    BadCursor,
    #[error(
        "the cursor cannot be continued, because its next entries are trimmed, or because it is of another cluster or of a history \
         that a restore, a recovery or a return to copied disks has left: begin again without it"
    )]
    CursorExpired,
    #[error("the ledger of {0} was trimmed while it was read: repeat the command")]
    Trimmed(Shard),
    #[error("the ledger of {0} cannot be read at page {page}, entry {slot}", page = .1.page(), slot = .1.slot())]
    Damaged(Shard, Position),
}

pub type Result<T> = std::result::Result<T, Error>;

/// The shards of one module.
pub fn shards_of(cluster: &(impl Cluster + ?Sized), module: Module) -> impl Iterator<Item = Shard> {
    (0..cluster.shards()).map(move |no| Shard::new(module, no))
}

/// All shards that have a ledger, those of stock first.
pub fn all_shards(cluster: &(impl Cluster + ?Sized)) -> Vec<Shard> {
    shards_of(cluster, Module::Stock).chain(shards_of(cluster, Module::Payment)).collect()
}

pub(crate) fn unexpected(shard: Shard) -> Error {
    Error::Unavailable(format!("{shard} gave another kind of answer than was asked for"))
}

/// Asks these shards at once for [`LedgerOp::Head`] or [`LedgerOp::Advance`].
pub async fn heads(
    cluster: &(impl Cluster + ?Sized),
    shards: &[Shard],
    op: &LedgerOp,
) -> Result<Vec<(Head, Unfinished)>> {
    try_join_all(shards.iter().map(|&shard| head(cluster, shard, op.clone()))).await
}

async fn head(cluster: &(impl Cluster + ?Sized), shard: Shard, op: LedgerOp) -> Result<(Head, Unfinished)> {
    let LedgerAnswer::Head { head, unfinished } = cluster.ask(shard, op).await? else {
        return Err(unexpected(shard));
    };
    Ok((head, unfinished))
}

struct Accounts {
    epoch: u64,
    accounts: Vec<Account>,
    next: Option<AccountId>,
}

async fn accounts(cluster: &impl Cluster, shard: Shard, op: LedgerOp) -> Result<Accounts> {
    let LedgerAnswer::Accounts { epoch, accounts, next } = cluster.ask(shard, op).await? else {
        return Err(unexpected(shard));
    };
    Ok(Accounts { epoch, accounts, next })
}

struct Entries {
    head: Head,
    entries: Vec<(Position, Entry)>,
    next: Option<Position>,
}

impl Entries {
    /// Checks and removes the first entry of an answer that was asked for from the anchor on.
    fn take_anchor(&mut self, shard: Shard, anchor: cursor::Anchor) -> Result<()> {
        match self.entries.first() {
            Some((at, entry)) if anchor.matches(*at, entry) => {
                self.entries.remove(0);
                Ok(())
            }
            None if self.next == Some(anchor.at) && anchor.at < self.head.end => {
                Err(Error::Unavailable(format!("{shard} has just moved to another pod: try again soon")))
            }
            Some(_) | None => Err(Error::CursorExpired),
        }
    }
}

async fn entries(cluster: &impl Cluster, shard: Shard, op: LedgerOp) -> Result<Entries> {
    let LedgerAnswer::Entries { head, entries, next } = cluster.ask(shard, op).await? else {
        return Err(unexpected(shard));
    };
    let decode =
        |(at, stored): (_, Bytes)| Ok((at, Entry::decode(&stored).map_err(|_| Error::Damaged(shard, at))?));
    Ok(Entries { head, entries: entries.into_iter().map(decode).collect::<Result<_>>()?, next })
}

/// Gives `each` all accounts of a shard that have a record.
async fn scan(cluster: &impl Cluster, shard: Shard, mut each: impl FnMut(Account)) -> Result<()> {
    let mut after = None;
    loop {
        let page = accounts(cluster, shard, LedgerOp::Accounts { after, limit: ALL }).await?;
        page.accounts.into_iter().for_each(&mut each);
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// Gives `each` all orders of a shard.
async fn scan_orders(cluster: &impl Cluster, shard: Shard, mut each: impl FnMut(Order)) -> Result<()> {
    let mut after = None;
    loop {
        let LedgerAnswer::Orders { orders, next } =
            cluster.ask(shard, LedgerOp::Orders { after, limit: ALL }).await?
        else {
            return Err(unexpected(shard));
        };
        orders.into_iter().for_each(&mut each);
        after = next;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// Gives `each` the entries of a shard in `range`, for as long as it says `true`. Gives the position at which that ended.
///
/// A busy leader takes long to answer, so several windows are asked for at once. The first come alone, since `each` may end early.
async fn read(
    cluster: &impl Cluster,
    shard: Shard,
    range: Range<Position>,
    mut each: impl FnMut(Position, Entry) -> bool,
) -> Result<Position> {
    let (mut from, mut at_once) = (range.start, 1);
    while from < range.end {
        for (at, stored) in read_windows(cluster, shard, &mut from, range.end, at_once).await? {
            if !each(at, Entry::decode(&stored).map_err(|_| Error::Damaged(shard, at))?) {
                return Ok(at);
            }
        }
        at_once = WINDOWS_MAX.min(2 * at_once);
    }
    Ok(from)
}

/// The entries of the next `count` windows before `end`, as they are stored. Moves `from` beyond them.
pub(crate) async fn read_windows(
    cluster: &impl Cluster,
    shard: Shard,
    from: &mut Position,
    end: Position,
    count: usize,
) -> Result<Vec<(Position, Bytes)>> {
    let mut windows = Vec::new();
    while *from < end && windows.len() < count {
        let until = Position::of_page(from.page() + WINDOW_PAGES).min(end);
        windows.push(read_window(cluster, shard, std::mem::replace(from, until)..until));
    }
    Ok(try_join_all(windows).await?.into_iter().flatten().collect())
}

async fn read_window(
    cluster: &impl Cluster,
    shard: Shard,
    window: Range<Position>,
) -> Result<Vec<(Position, Bytes)>> {
    let (mut found, mut from, mut attempts) = (Vec::new(), window.start, 0);
    while from < window.end {
        let LedgerAnswer::Entries { head, entries, next } =
            cluster.ask(shard, LedgerOp::Entries { from, limit: ALL }).await?
        else {
            return Err(unexpected(shard));
        };
        if head.floor > from {
            return Err(Error::Trimmed(shard));
        }
        found.extend(entries.into_iter().filter(|(at, _)| *at < window.end));
        match next.filter(|next| *next > from) {
            Some(next) => (from, attempts) = (next, 0),
            None if attempts == ATTEMPTS_MAX => return Err(Error::Damaged(shard, from)),
            None => {
                attempts += 1;
                cluster.pause().await;
            }
        }
    }
    Ok(found)
}

/// The position of a shard's first entry that is not older than `time`, or the ledger's end. With the ledger's head.
pub(crate) async fn seek(cluster: &impl Cluster, shard: Shard, time: LedgerTime) -> Result<(Position, Head)> {
    let Entries { head, next, .. } = entries(cluster, shard, LedgerOp::Seek(time)).await?;
    Ok((read(cluster, shard, next.unwrap_or_default()..head.end, |_, entry| entry.time < time).await?, head))
}
