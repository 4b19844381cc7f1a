//! Merges a few files of one level into the next level. Such a *piece* needs little free space, however large the levels are.
//!
//! fjall accepts no strategy of ours, and its only strategy that picks single files is the leveled one. That strategy takes the
//! level that exceeds its target size the most. It moves the files that overlap nothing in the next level. If there are none, it
//! merges the smallest series of files of the next level whose keys enclose a file of this level.

use super::merge::Outcome;
use super::policy::{FILE_BYTES, LAST};
use super::room::Claim;
use super::tree::Tree;
use fjall::AbstractTree;
use lsm_tree::compaction::Leveled;
use lsm_tree::{KeyRange, Table};

/// fjall tries the series with the fewest files first. It gives up at the first series that is larger than this many files of
/// the size that it writes.
const SERIES_FILES_MAX: u64 = 50;

impl Tree {
    /// The size of the files that [`Self::merge_piece`] would merge now. `None` if fjall can take no piece of this level.
    pub fn piece_bytes(&self, level: usize) -> Option<u64> {
        self.piece_bytes_with(level, FILE_BYTES)
    }

    /// Merges one piece of `level` into the next level. No other merge may run meanwhile, because fjall counts the levels from
    /// the first one with files, and another merge may empty that one.
    pub fn merge_piece(&self, level: usize, claim: Claim) -> fjall::Result<Outcome> {
        assert!(self.piece_bytes(level).is_some(), "fjall would merge other files");
        self.run_in_steps(self.piece_strategy(level, FILE_BYTES), None, Some(claim))
    }

    /// The size of the piece that [`Self::piece_strategy`] picks with the same arguments.
    pub(super) fn piece_bytes_with(&self, level: usize, file_bytes: u64) -> Option<u64> {
        // The target size of the first level with files is fixed, so fjall cannot be made to pick that level.
        self.first_filled(1).filter(|&first| first < level && level < LAST)?;
        let version = self.records.tree.current_version();
        let only_run = |level| version.level(level).filter(|it| it.run_count() == 1)?.first_run();
        let (upper, lower) = (only_run(level)?, only_run(level + 1)?);
        let is_tried = |series: &[Table]| bytes_of(series) <= SERIES_FILES_MAX * file_bytes;
        let files_max = (1..=lower.len()).take_while(|&files| lower.windows(files).all(is_tried)).count();
        upper.iter().filter_map(|file| piece_bytes(&file.metadata.key_range, upper, lower, files_max)).min()
    }

    /// The strategy that merges one piece of `level`, and writes files of `file_bytes`.
    pub(super) fn piece_strategy(&self, level: usize, file_bytes: u64) -> Leveled {
        let first = self.first_filled(1).expect("a level above has files");
        // Each ratio is the target size of a level divided by that of the level above. These make the target of `level` zero,
        // and the others enormous.
        let ratios = [vec![1e3; level - first - 1], vec![1e-24, 1e30]].concat();
        Leveled::default()
            .with_l0_threshold(u8::MAX)
            .with_table_target_size(file_bytes)
            .with_level_ratio_policy(ratios)
    }
}

/// The size of the smallest piece that includes the file of the `upper` run with these `keys`, and at most `files_max` files of
/// the `lower` run.
fn piece_bytes(keys: &KeyRange, upper: &[Table], lower: &[Table], files_max: usize) -> Option<u64> {
    let range = |file: &Table| file.metadata.key_range.clone();
    if !lower.iter().any(|file| range(file).overlaps_with_key_range(keys)) {
        return Some(0);
    }
    let first = lower.partition_point(|file| range(file).min() <= keys.min()).checked_sub(1)?;
    let last = lower.partition_point(|file| range(file).max() < keys.max());
    let enclosing = lower.get(first..=last).filter(|series| series.len() <= files_max)?;
    let keys = KeyRange::aggregate(enclosing.iter().map(|file| &file.metadata.key_range));
    let enclosed = upper.iter().filter(|file| keys.contains_range(&file.metadata.key_range));
    Some(bytes_of(enclosing.iter().chain(enclosed)))
}

fn bytes_of<'a>(files: impl IntoIterator<Item = &'a Table>) -> u64 {
    files.into_iter().map(|file| file.metadata.file_size).sum()
}
