//! The books: everything that reads the ledgers of all shards together.
//!
//! Each stock shard and payment shard keeps a *ledger*, with an *entry* for every change of an *account* (an item or a customer).
//! A *cut* is all entries of all shards up to one time. A cut gives a consistent view of a shop that keeps selling.
//!
//! This crate does no IO. It sends its requests through the trait [`Cluster`], which is implemented by a pod for the routes under
//! `/v1`, by an HTTP client for commands, and by the simulator.
//!
//! # Layout
//! - [`pages`] and [`feed`] serve lists, statements and events, and continue from a [`cursor`]. [`shapes`] has their JSON.
//! - [`search`] finds orders and low stock, and [`sales`] adds up the sales of each day.
//! - [`cut`] closes a cut, which [`audit`], [`report`] and [`export`] read. `orders` rewinds an order to an earlier version.
//! - [`backup`] copies records and ledgers, and [`backup::restore`] builds a new cluster from the copy.
//! - [`recovery`] makes stock agree with payment after most disks were lost.
//! - [`trim`] drops old entries.
//! - [`spill`] sorts more than fits in memory, and a [`period`] limits what a command reads. `stretches` reads a range of one
//!   ledger in bounded memory.

pub mod audit;
pub mod backup;
pub mod cursor;
pub mod cut;
pub mod export;
pub mod feed;
pub mod gaps;
mod orders;
pub mod pages;
pub mod period;
pub mod recovery;
pub mod report;
pub mod sales;
pub mod search;
pub mod shapes;
pub mod spill;
mod stretches;
mod taxes;
#[cfg(test)]
mod tests;
pub mod trim;

use bytes::Bytes;
use futures_util::future::try_join_all;
use kassa_contract::ledger::{Account, AccountId, Head, LedgerAnswer, LedgerOp, Position, Unfinished};
use kassa_contract::level::Level;
use kassa_contract::orders::Order;
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::ledger::Entry;
use stretches::{Stretches, read, seek};

/// The limit that asks a shard for as many entries or accounts as it will send.
const ALL: u16 = u16::MAX;
/// The most retries of a read that returns no entries. A shard that has just moved to another pod returns none for a moment.
const ATTEMPTS_MAX: u32 = 20;

/// Sends requests to the leaders of a cluster's shards.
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

    /// Takes a cut at the present time. Afterwards, no shard can add an entry at or before that time.
    async fn cut(&self) -> Result<cut::Cut> {
        cut::close(self).await
    }

    /// The cluster's level now, for a backup to record.
    async fn level(&self) -> Result<Level> {
        Ok(Level::LEDGER)
    }

    /// Where readers of this cluster put the data that does not fit in memory.
    fn scratch(&self) -> spill::Scratch {
        spill::Scratch::in_memory()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The text says why a shard gave no answer, or why a temporary file has failed.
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

/// Sends `op` ([`LedgerOp::Head`] or [`LedgerOp::Advance`]) to these shards concurrently. Returns for each shard its
/// ledger's head (where the ledger ends, and its time), and the shard's decisions that stock has not acknowledged yet.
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
    /// The size of the entries as they are stored.
    bytes: usize,
}

impl Entries {
    /// Removes the first entry, which must match `anchor`, the last entry that the client has already read. Another entry in
    /// that position means that the ledger's history has changed, and the cursor has expired.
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
    let bytes = stored_bytes(&entries);
    let decoded = entries.into_iter().map(|(at, stored)| Ok((at, decode(shard, at, &stored)?)));
    Ok(Entries { head, entries: decoded.collect::<Result<_>>()?, next, bytes })
}

fn decode(shard: Shard, at: Position, stored: &[u8]) -> Result<Entry> {
    Entry::decode(stored).map_err(|_| Error::Damaged(shard, at))
}

fn stored_bytes(entries: &[(Position, Bytes)]) -> usize {
    entries.iter().map(|(_, stored)| stored.len()).sum()
}

/// Calls `each` with every account for which the shard stores a record.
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

/// Calls `each` with every order of a shard.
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
