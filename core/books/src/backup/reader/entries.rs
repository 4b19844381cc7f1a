//! The entries that a restore needs, in the order of their times.
//!
//! A file that cannot be read leaves a gap in the ledgers. The gap is an error only if it may hold an entry that the restore uses.

use super::Moment;
use crate::backup::format::{self, File, Node};
use crate::backup::{Error, Result, Target, index, ledgers};
use bytes::{Buf, Bytes};
use kassa_contract::ledger::{LedgerTime, Position};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::ledger::Entry;
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

/// The contents of one of the backup's files with recent entries (the tail).
pub(super) struct TailFile {
    /// Each shard's entries, encoded like a file of older entries, so that one decoder reads both.
    shards: BTreeMap<Shard, Bytes>,
    /// The time of the file's newest entry.
    newest: Option<LedgerTime>,
}

/// Reads those of the backup's files with recent entries (`tail`, oldest first) that may have entries up to `time`. A
/// damaged file appears as its error.
///
/// Reading stops one file after the first file that has an entry at or after `time`. The backup run that wrote that next
/// file copied all shards at least up to that entry's time, so later files have only later entries.
pub(super) async fn read_tail(
    target: &impl Target,
    tail: &[File],
    time: LedgerTime,
) -> Result<Vec<Result<TailFile>>> {
    let (mut read, mut is_reached) = (Vec::new(), false);
    for file in tail {
        let is_last = is_reached;
        match ledgers::read_tail(target, std::slice::from_ref(file)).await {
            Ok(shards) => {
                let last_entries =
                    shards.values().filter_map(|entries| Entry::decode(&entries.last()?.1).ok());
                let newest = last_entries.map(|entry| entry.time).max();
                is_reached = newest >= Some(time);
                let as_part = |entries| postcard::to_vec(&entries).expect("entries serialize").into();
                let shards =
                    shards.into_iter().map(|(shard, entries)| (shard, as_part(entries))).collect_tree();
                read.push(Ok(TailFile { shards, newest }));
            }
            Err(error @ Error::Damaged(..)) => read.push(Err(error)),
            Err(error) => return Err(error),
        }
        if is_last {
            break;
        }
    }
    Ok(read)
}

/// Reads the shard's ledger as a restore of `moment` does. If a damaged file stops that, returns the earliest time whose restore
/// reaches the same gap.
pub(super) async fn find_gap(moment: &Moment<'_, impl Target>, shard: Shard) -> Result<Option<LedgerTime>> {
    let mut ledger = Ledger::new(moment, shard, moment.first_used(shard));
    // A restore stops reading at the first entry after its time. So it reads on only from this time on.
    let mut last_read = moment.horizon();
    let error = loop {
        match ledger.read(moment).await {
            Ok(Some((_, entry))) if entry.time <= moment.time => last_read = entry.time,
            Ok(_) => return Ok(None),
            Err(error) => break moment.explain(error).await,
        }
    };
    let Error::Damaged(name, _) = &error else { return Err(error) };
    Ok(Some(last_read.max(first_time_that_reads(moment, name))))
}

/// The earliest time for which [`read_tail`] reads the file `name`. Zero if the file is not in the tail.
fn first_time_that_reads<T>(moment: &Moment<'_, T>, name: &str) -> LedgerTime {
    let place = moment.history.tail.iter().position(|file| file.name == name).unwrap_or(0);
    // Reading stops one file after a file that reaches the time, so the file just before `name` does not count.
    let earlier = moment.tail[..place.saturating_sub(1)].iter().flatten();
    earlier.filter_map(|file| file.newest).max().map_or(LedgerTime(0), |newest| LedgerTime(newest.0 + 1))
}

/// The entries of several shards, merged by time. Within one millisecond payment's entries come first, so a decision always comes
/// before the stock entries that it caused.
pub(in crate::backup) struct Merged<'a, T> {
    moment: &'a Moment<'a, T>,
    ledgers: Vec<Ledger<'a>>,
    /// For each ledger: the time of its next entry, whether it is a stock ledger, and its index in `ledgers`.
    next: BinaryHeap<Reverse<(LedgerTime, bool, usize)>>,
}

/// A reader of one shard's remaining entries in the backup.
struct Ledger<'a> {
    shard: Shard,
    /// Entries before this position are read already, or are not wanted.
    from: Position,
    first: Option<(Position, Entry)>,
    /// The unread bytes of the current file. They are decoded one entry at a time to save memory, because a file of every
    /// shard is open at once.
    rest: Bytes,
    /// The sources that are not opened yet, with the next one last.
    pieces: Vec<Piece<'a>>,
}

/// One source of a shard's entries: a file of older entries or an index of such files (`Sealed`), or the shard's share of a
/// file of recent entries (`Tail`).
enum Piece<'a> {
    Sealed(Cow<'a, Node>),
    Tail(&'a Bytes),
    /// A damaged file that may have held or listed entries of any shard.
    Lost(&'a Error),
}

impl<'a, T: Target> Merged<'a, T> {
    /// Opens a reader of these shards' entries, from each shard's given position up to the time that is restored.
    pub async fn open(moment: &'a Moment<'a, T>, shards: Vec<(Shard, Position)>) -> Result<Self> {
        let mut merged = Self { moment, ledgers: Vec::new(), next: BinaryHeap::new() };
        for (shard, from) in shards {
            merged.ledgers.push(Ledger::new(moment, shard, from));
            merged.advance(merged.ledgers.len() - 1).await?;
        }
        Ok(merged)
    }

    pub async fn next(&mut self) -> Result<Option<(Shard, Position, Entry)>> {
        let Some(Reverse((.., place))) = self.next.pop() else { return Ok(None) };
        let first = self.ledgers[place].first.take();
        self.advance(place).await?;
        Ok(first.map(|(at, entry)| (self.ledgers[place].shard, at, entry)))
    }

    async fn advance(&mut self, place: usize) -> Result<()> {
        let (moment, ledger) = (self.moment, &mut self.ledgers[place]);
        let next = match ledger.read(moment).await {
            Ok(next) => next,
            Err(error) => return Err(Box::pin(moment.explain(error)).await),
        };
        if let Some((at, entry)) = next.filter(|(_, entry)| entry.time <= moment.time) {
            self.next.push(Reverse((entry.time, ledger.shard.module == Module::Stock, place)));
            ledger.first = Some((at, entry));
        }
        Ok(())
    }
}

impl<'a> Ledger<'a> {
    fn new<T>(moment: &'a Moment<'a, T>, shard: Shard, from: Position) -> Self {
        let mut pieces = Vec::new();
        for node in &moment.sealed {
            match node {
                Ok(node) if node.part.shard != shard => {}
                Ok(node) => pieces.push(Piece::Sealed(Cow::Borrowed(node))),
                Err(error) => pieces.push(Piece::Lost(error)),
            }
        }
        pieces.extend(moment.tail.iter().filter_map(|file| match file {
            Ok(file) => file.shards.get(&shard).map(Piece::Tail),
            Err(error) => Some(Piece::Lost(error)),
        }));
        pieces.reverse();
        Self { shard, from: from.max(moment.history.floor(shard)), first: None, rest: Bytes::new(), pieces }
    }

    /// Returns the next entry at or after `from`.
    async fn read(&mut self, moment: &Moment<'_, impl Target>) -> Result<Option<(Position, Entry)>> {
        // The error of a damaged file that was skipped on the way to the next entry.
        let mut gap = None;
        loop {
            let (shard, from) = (self.shard, self.from);
            let damaged = |_| crate::Error::Damaged(shard, from);
            if !self.rest.is_empty() {
                let ((at, stored), rest): ((Position, &[u8]), _) =
                    postcard::take_from_bytes(&self.rest).map_err(damaged)?;
                let entry = (at >= from).then(|| Entry::decode(stored)).transpose().map_err(damaged)?;
                self.rest.advance(self.rest.len() - rest.len());
                let gap = gap.take().filter(|_| at > from);
                let Some(entry) = entry else { continue };
                // Decide whether a damaged file just before this entry (`gap`) matters. The restore needs no entry that the
                // cluster had trimmed and that is older than the backup's copy of the records. If this entry is that old, so
                // were all entries of the damaged file.
                let is_unused = entry.time < moment.horizon() && at <= moment.noted(shard);
                self.from = Position(at.0 + 1);
                return gap.filter(|_| !is_unused).map_or(Ok(Some((at, entry))), Err);
            }
            // Free the finished file before the next one is read.
            self.rest = Bytes::new();
            let part = match self.pieces.pop() {
                Some(Piece::Sealed(node)) if node.part.last < Some(from) => {
                    gap = None;
                    continue;
                }
                Some(Piece::Sealed(node)) if node.is_index() => {
                    match Box::pin(index::read(moment.target, &node.part.file)).await {
                        Ok(nodes) => {
                            self.pieces
                                .extend(nodes.into_iter().rev().map(|it| Piece::Sealed(Cow::Owned(it))));
                            continue;
                        }
                        Err(error) => Err(error),
                    }
                }
                // Box the large future of a file read, which is rare. Unboxed, it would enlarge this function's own future,
                // which is created for every entry.
                Some(Piece::Sealed(node)) => Box::pin(moment.read(&node.part.file)).await,
                Some(Piece::Tail(part)) => Ok(part.clone()),
                Some(Piece::Lost(error)) => Err(error.clone()),
                None => {
                    let last = moment.history.ledgers[format::place(shard, moment.shards())].last;
                    return gap.filter(|_| last.is_some_and(|(at, _)| at >= from)).map_or(Ok(None), Err);
                }
            };
            match part {
                Ok(part) => {
                    let (_count, entries): (usize, _) = postcard::take_from_bytes(&part).map_err(damaged)?;
                    self.rest = part.slice_ref(entries);
                }
                Err(error @ Error::Damaged(..)) => gap = Some(error),
                Err(error) => return Err(error),
            }
        }
    }
}
