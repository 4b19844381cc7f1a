//! Copies the ledgers up to a cut.
//!
//! A backup run that finds few new entries writes them into one file for all shards. These files are the backup's *tail*. A
//! tail that has grown large is *sealed*: its entries move into separate files for each shard. So a run every five seconds
//! costs only two writes (a tail file and the manifest), and a restore still reads few small files.

use super::files::{self, NewFiles};
use super::format::{Copied, Entries, File, History, Node, Part, Tail, Trim};
use super::index::Tree;
use super::{Result, Sizes, Target};
use crate::cut::{Closed, Cut};
use crate::{Cluster, Stretches, all_shards, heads, seek, stored_bytes, unexpected};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use kassa_contract::ledger::{LedgerAnswer, LedgerOp, Position};
use kassa_protocols::ids::Shard;
use std::cell::Cell;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// Two shards are copied at a time, so that reading from the cluster overlaps with writing to the backup.
const SHARDS_AT_ONCE: usize = 2;
/// How many shards are read at a time for the tail. Each may take a few stretches more than the tail has room for.
const TAIL_SHARDS_AT_ONCE: usize = 8;

/// Returns the end position of each ledger at this cut, and a hash of its last entry. [`are_continued`] later uses these to
/// check that no ledger was rolled back.
pub async fn ends(cluster: &impl Cluster, cut: &Cut) -> Result<Vec<Copied>> {
    let end = async |(&shard, Closed { head, .. }): (&Shard, &Closed)| {
        let from = Position::of_page(Position(head.end.0.saturating_sub(1)).page()).max(head.floor);
        let mut copied = Copied { epoch: head.epoch, end: head.end, last: None };
        let mut last_page = Stretches::new(shard, from..head.end);
        while let Some(entries) = last_page.next(cluster).await? {
            copied.advance(head.end, &entries);
        }
        Ok(copied)
    };
    try_join_all(cut.shards.iter().map(end)).await
}

/// Whether the cluster's new entries can be appended to this history.
pub async fn is_continued(cluster: &impl Cluster, cut: &Cut, history: &History) -> Result<bool> {
    // A cluster that was restarted from old copies of its disks may again have entries that it had trimmed. If the backup
    // has dropped those entries meanwhile, appending new ones would not make the backup complete.
    let lacks_entries = !history.dropped_below.is_empty() && cut.trimmed() < history.trimmed;
    Ok(!lacks_entries && are_continued(cluster, cut, &history.ledgers).await?)
}

/// Whether each of the cluster's ledgers continues from the last entry that was copied.
///
/// Without this check, a backup would join two different histories after a forced recovery, or after the pods were restarted from
/// old copies of their disks.
pub async fn are_continued(cluster: &impl Cluster, cut: &Cut, ledgers: &[Copied]) -> Result<bool> {
    let is_continued = async |((&shard, closed), copied): ((&Shard, &Closed), &Copied)| {
        let head = closed.head;
        if head.epoch != copied.epoch || !(head.floor..=head.end).contains(&copied.end) {
            return Result::Ok(false);
        }
        let Some((from, hash)) = copied.last.filter(|(at, _)| *at >= head.floor) else { return Ok(true) };
        loop {
            let LedgerAnswer::Entries { head, entries, .. } =
                cluster.ask(shard, LedgerOp::Entries { from, limit: 1 }).await?
            else {
                return Err(unexpected(shard).into());
            };
            match entries.first() {
                _ if head.floor > from => return Ok(true),
                Some((at, stored)) => return Ok((*at, xxh3_64(stored)) == (from, hash)),
                None if head.end <= from || head.epoch != copied.epoch => return Ok(false),
                // A shard that has just moved to another pod returns no entries for a moment. Ask again.
                None => cluster.pause().await,
            }
        }
    };
    let each = try_join_all(cut.shards.iter().zip(ledgers).map(is_continued)).await?;
    Ok(each.into_iter().all(|it| it))
}

/// Adds each ledger's new entries to the backup, up to its position in `ends`. Returns the old files whose entries were
/// rewritten into new files, and which can be deleted once the new manifest is written.
pub async fn extend(
    cluster: &impl Cluster,
    files: &NewFiles<'_, impl Target>,
    (history, ends): (&mut History, &[(Shard, Position)]),
    sizes: Sizes,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<Vec<File>> {
    let room = sizes.tail_bytes.saturating_sub(history.tail.iter().map(File::plain_bytes).sum());
    let Some(mut new) = read_few(cluster, &history.ledgers, ends, room).await? else {
        return seal(cluster, files, (history, ends), sizes, progress).await;
    };
    for ((copied, (_, end)), (_, entries)) in history.ledgers.iter_mut().zip(ends).zip(&new) {
        copied.advance(*end, entries);
    }
    new.retain(|(_, entries)| !entries.is_empty());
    let mut replaced = Vec::new();
    if !new.is_empty() {
        if history.tail.len() >= sizes.tail_files {
            let new_bytes = new.iter().map(|(_, entries)| stored_bytes(entries) as u64).sum();
            let merged = files_to_merge(&history.tail, new_bytes, sizes);
            replaced = history.tail.split_off(history.tail.len() - merged);
            new = read_tail(files.target(), &replaced).await?.into_iter().chain(new).collect();
        }
        history.tail.push(files.write("tail", &new).await?);
    }
    Ok(replaced)
}

/// Chooses how many of the newest files in `tail` (the backup's files with recent entries) to merge with the new entries
/// into one file. Merging keeps the number of files small.
///
/// A file of at least `tail_bytes / tail_files` is never merged. A smaller file is merged only into a file of at least twice
/// its size, so an entry is rewritten a logarithmic number of times.
fn files_to_merge(tail: &[File], new_bytes: u64, sizes: Sizes) -> usize {
    let large_bytes = sizes.tail_bytes / sizes.tail_files.max(1) as u64;
    let (mut total, mut largest, mut merged) = (new_bytes, 0, 0);
    for (count, bytes) in
        (1..).zip(tail.iter().rev().map(File::plain_bytes).take_while(|it| *it < large_bytes))
    {
        (total, largest) = (total + bytes, bytes.max(largest));
        if total >= 2 * largest {
            merged = count;
        }
    }
    merged
}

/// Records the cut's time in the history, and how far the cluster was trimmed then.
pub async fn note_cut(cluster: &impl Cluster, cut: &Cut, history: &mut History) -> Result<()> {
    let trimmed = cut.trimmed();
    if history.last_trim != trimmed {
        let earlier: Vec<Trim> = history.trims().filter(|trim| trim.time < trimmed).collect();
        let of_scans =
            history.scans.iter().filter_map(|scan| earlier.iter().rfind(|trim| trim.time <= scan.from));
        history.earlier_trims = of_scans.cloned().collect();
        history.earlier_trims.dedup();
        history.trimmed_below.clear();
    }
    if trimmed > history.trimmed && history.trimmed_below.is_empty() {
        history.trimmed_below = trimmed_below(cluster, cut).await?;
    }
    (history.until, history.last_trim) = (cut.time, trimmed);
    Ok(())
}

/// For each ledger, the position of the first entry that the cluster has not trimmed at this cut. Empty if a trim is under way.
async fn trimmed_below(cluster: &impl Cluster, cut: &Cut) -> Result<Vec<Position>> {
    let (shards, trimmed) = (all_shards(cluster), cut.trimmed());
    let found = try_join_all(shards.iter().map(|&shard| seek(cluster, shard, trimmed))).await?;
    // If another trim came after the cut, the positions found belong to that trim, and are too high.
    if heads(cluster, &shards, &LedgerOp::Head).await?.iter().any(|(head, _)| head.trimmed > trimmed) {
        return Ok(Vec::new());
    }
    Ok(found.into_iter().map(|found| found.0).collect())
}

/// The entries of each shard in these files.
pub async fn read_tail(target: &impl Target, tail: &[File]) -> Result<BTreeMap<Shard, Entries>> {
    let mut all = BTreeMap::<Shard, Entries>::new();
    for file in tail {
        for (shard, entries) in files::read::<Tail>(target, file).await? {
            all.entry(shard).or_default().extend(entries);
        }
    }
    Ok(all)
}

impl Copied {
    fn advance(&mut self, end: Position, entries: &Entries) {
        self.end = end;
        self.last = entries.last().map(|(at, stored)| (*at, xxh3_64(stored))).or(self.last);
    }
}

/// The new entries of all shards, or `None` if they take more than `room` bytes.
async fn read_few(
    cluster: &impl Cluster,
    ledgers: &[Copied],
    ends: &[(Shard, Position)],
    room: u64,
) -> Result<Option<Tail>> {
    let taken = Cell::new(0);
    let read = async |(copied, &(shard, end)): (&Copied, &(Shard, Position))| {
        let (mut stretches, mut entries) = (Stretches::new(shard, copied.end..end), Entries::new());
        while taken.get() <= room
            && let Some(more) = stretches.next(cluster).await?
        {
            taken.set(taken.get() + stored_bytes(&more) as u64);
            entries.extend(more);
        }
        Result::Ok((shard, entries))
    };
    let new =
        stream::iter(ledgers.iter().zip(ends)).map(read).buffered(TAIL_SHARDS_AT_ONCE).try_collect().await?;
    Ok((taken.get() <= room).then_some(new))
}

async fn seal(
    cluster: &impl Cluster,
    files: &NewFiles<'_, impl Target>,
    (history, ends): (&mut History, &[(Shard, Position)]),
    sizes: Sizes,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<Vec<File>> {
    let mut tail = read_tail(files.target(), &history.tail).await?;
    let copy = |(copied, &(shard, end)): (_, &(Shard, Position))| {
        seal_shard(cluster, files, shard, (copied, end), tail.remove(&shard).unwrap_or_default(), sizes)
    };
    let mut copies =
        stream::iter(history.ledgers.iter_mut().zip(ends)).map(copy).buffer_unordered(SHARDS_AT_ONCE);
    let (mut nodes, mut done) = (Vec::new(), 0);
    while let Some(parts) = copies.next().await {
        nodes.extend(parts?);
        done += 1;
        progress(done, ends.len() as u64);
    }
    history.sealed.push(files.write("ledgers", &nodes).await?);
    Ok(std::mem::take(&mut history.tail))
}

/// Writes one shard's ledger entries into files of that shard alone, and returns the files. First come `entries`, which the
/// backup has so far kept in files for all shards, and then the cluster's new entries up to `end`.
async fn seal_shard(
    cluster: &impl Cluster,
    files: &NewFiles<'_, impl Target>,
    shard: Shard,
    (copied, end): (&mut Copied, Position),
    mut entries: Entries,
    sizes: Sizes,
) -> Result<Vec<Node>> {
    let (mut tree, mut stretches) =
        (Tree::new("ledgers", shard, sizes), Stretches::new(shard, copied.end..end));
    while stretches.position() < end || !entries.is_empty() {
        entries.extend(stretches.next(cluster).await?.unwrap_or_default());
        if stretches.position() >= end || stored_bytes(&entries) >= sizes.part_bytes {
            copied.advance(stretches.position(), &entries);
            if let Some(&(last, _)) = entries.last() {
                let file = files.write(&tree.folder, &entries).await?;
                tree.push(files, Node::of_data(Part { shard, last: Some(last), file })).await?;
            }
            entries.clear();
        }
    }
    Ok(tree.nodes)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates runs that add the given numbers of bytes. Returns the bytes written, and the most files that the tail had.
    fn cost(runs: impl Iterator<Item = u64>) -> (u64, usize) {
        let (sizes, mut tail) = (Sizes::of(24), Vec::<File>::new());
        let (mut written, mut files_max) = (0, 0);
        for new in runs {
            let merged = if tail.len() >= sizes.tail_files { files_to_merge(&tail, new, sizes) } else { 0 };
            let bytes = new + tail.drain(tail.len() - merged..).map(|file| file.bytes).sum::<u64>();
            tail.push(File { name: String::new(), bytes, sha256: String::new() });
            (written, files_max) = (written + bytes, files_max.max(tail.len()));
        }
        (written, files_max)
    }

    #[test]
    fn a_large_file_of_the_tail_is_not_written_again() {
        let (written, _) = cost([300, 9 << 20, 9 << 20].into_iter().chain([300; 100]));
        assert!(written - (18 << 20) < 100_000, "{written}");
    }

    #[test]
    fn a_tail_that_fills_has_few_files_and_each_entry_is_written_a_few_times() {
        let steady: fn(u64) -> u64 = |_| 300;
        let uneven = |run| 100 + run * 7_919 % 5_000;
        let bursts = |run| if run % 32 == 31 { 800_000 } else { 300 };
        for (runs, bytes_of) in [(80_000, steady), (9_000, uneven), (950, bursts)] {
            let (written, files) = cost((0..runs).map(bytes_of));
            let added: u64 = (0..runs).map(bytes_of).sum();
            assert!(written < 8 * added && files < 128, "{runs} runs: {written} for {added}, {files} files");
        }
    }
}
