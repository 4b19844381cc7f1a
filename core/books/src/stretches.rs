//! Reads a range of one shard's ledger, in bounded memory.
//!
//! A ledger is stored in pages, and a *stretch* is as many pages as one answer can hold. A busy leader is slow to answer, so
//! several stretches are requested at once. But a page that ends with a large order is a hundred times the usual size. So a stretch
//! also ends at a number of bytes, and such a ledger is read one stretch at a time.

use super::{ALL, ATTEMPTS_MAX, Cluster, Entries, Error, Result, decode, entries, stored_bytes, unexpected};
use bytes::Bytes;
use futures_util::future::try_join_all;
use kassa_contract::ledger::{Head, LedgerAnswer, LedgerOp, LedgerTime, Position};
use kassa_protocols::ids::Shard;
use kassa_shop::ledger::{self, Entry, READ_BYTES_MAX};
use std::ops::Range;

pub(crate) const STRETCH_PAGES: u64 = ledger::PAGES_MAX as u64;
/// The most stretches that are requested at once.
const STRETCHES_MAX: usize = 8;
/// How many entries a seek asks for at a time. A usual page has fewer. The limit keeps the answers small, since all shards
/// may be searched at once.
const SEEK_ENTRIES: u16 = 128;

type Stored = Vec<(Position, Bytes)>;

pub(crate) struct Stretches {
    shard: Shard,
    unread: Range<Position>,
    /// How many stretches are requested next. The number starts at one, because the caller may stop early, and doubles while
    /// the stretches fit into their bytes.
    at_once: usize,
}

impl Stretches {
    pub const fn new(shard: Shard, range: Range<Position>) -> Self {
        Self { shard, unread: range, at_once: 1 }
    }

    /// Where reading goes on.
    pub const fn position(&self) -> Position {
        self.unread.start
    }

    /// The next entries, as they are stored. `None` at the end of the range.
    pub async fn next(&mut self, cluster: &impl Cluster) -> Result<Option<Stored>> {
        if self.unread.is_empty() {
            return Ok(None);
        }
        let (mut from, mut reads) = (self.unread.start, Vec::new());
        while from < self.unread.end && reads.len() < self.at_once {
            let until = Position::of_page(from.page() + STRETCH_PAGES).min(self.unread.end);
            reads.push(read_stretch(cluster, self.shard, std::mem::replace(&mut from, until)..until));
        }
        self.at_once = STRETCHES_MAX.min(2 * self.at_once);
        let mut found = Vec::new();
        for (entries, rest) in try_join_all(reads).await? {
            found.extend(entries);
            self.unread.start = rest.start.min(rest.end);
            if !rest.is_empty() {
                // The later stretches do not continue these entries, and are read again.
                self.at_once = 1;
                break;
            }
        }
        Ok(Some(found))
    }
}

/// Reads a stretch to its end, or until its entries reach [`READ_BYTES_MAX`]. Also returns the part that is left unread.
async fn read_stretch(
    cluster: &impl Cluster,
    shard: Shard,
    mut stretch: Range<Position>,
) -> Result<(Stored, Range<Position>)> {
    let mut found = Vec::new();
    while !stretch.is_empty() && stored_bytes(&found) < READ_BYTES_MAX {
        let (entries, next) = read_once(cluster, shard, stretch.start, ALL).await?;
        found.extend(entries.into_iter().filter(|(at, _)| *at < stretch.end));
        stretch.start = next;
    }
    Ok((found, stretch))
}

/// Returns one answer's entries, and the position after them. `from` must be before the ledger's end.
async fn read_once(
    cluster: &impl Cluster,
    shard: Shard,
    from: Position,
    limit: u16,
) -> Result<(Stored, Position)> {
    for _ in 0..=ATTEMPTS_MAX {
        let LedgerAnswer::Entries { head, entries, next } =
            cluster.ask(shard, LedgerOp::Entries { from, limit }).await?
        else {
            return Err(unexpected(shard));
        };
        if head.floor > from {
            return Err(Error::Trimmed(shard));
        } else if let Some(next) = next.filter(|next| *next > from) {
            return Ok((entries, next));
        }
        cluster.pause().await;
    }
    Err(Error::Damaged(shard, from))
}

/// Calls `each` with the entries of a shard in `range`, until `each` returns `false`. Returns the position where reading stopped.
pub(crate) async fn read(
    cluster: &impl Cluster,
    shard: Shard,
    range: Range<Position>,
    mut each: impl FnMut(Position, Entry) -> bool,
) -> Result<Position> {
    let mut stretches = Stretches::new(shard, range);
    while let Some(entries) = stretches.next(cluster).await? {
        for (at, stored) in entries {
            if !each(at, decode(shard, at, &stored)?) {
                return Ok(at);
            }
        }
    }
    Ok(stretches.position())
}

/// Returns the position of a shard's first entry at or after `time`, or else the ledger's end. Also returns the ledger's head.
pub(crate) async fn seek(cluster: &impl Cluster, shard: Shard, time: LedgerTime) -> Result<(Position, Head)> {
    let Entries { head, next, .. } = entries(cluster, shard, LedgerOp::Seek(time)).await?;
    let mut from = next.unwrap_or_default();
    while from < head.end {
        let (entries, next) = read_once(cluster, shard, from, SEEK_ENTRIES).await?;
        for (at, stored) in entries {
            if decode(shard, at, &stored)?.time >= time {
                return Ok((at.min(head.end), head));
            }
        }
        from = next;
    }
    Ok((head.end, head))
}
