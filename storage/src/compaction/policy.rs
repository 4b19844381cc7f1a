//! The compaction policy: decides which levels to merge.
//!
//! A level is merged with all levels above it once their total size reaches a certain ratio to its own. So a record is
//! written 3 times in a store of 1 GiB and 9 times in one of 100 GiB, and a lookup reads 3 to 5 runs.

pub const LEVELS: usize = 7;
pub const LAST: usize = LEVELS - 1;
/// The typical output size of a merge of level 0.
const RUN_BYTES: u64 = 40 << 20;
/// The size at which fjall ends a table file and starts the next.
pub const FILE_BYTES: u64 = 64_000_000;
/// A level is merged with the levels above it once its size is at most this fraction of theirs; large stores use a
/// higher fraction. So four equally large levels are merged (1/3), but three are not (1/2). Overwritten records take at
/// most `1 / RATIO_MIN` times the size of the last level.
const RATIO_MIN: f64 = 0.4;
/// A merge of whole levels may claim `1 / ROOM_PARTS` of the room for merges. It takes long, and the stores grow meanwhile.
pub const ROOM_PARTS: u64 = 2;
/// Two levels make way for level 1 only if they are at most this many times as large.
const NEIGHBOURS_TIMES_MAX: u64 = 4;

#[derive(Clone, Copy, Debug, Default)]
pub struct Level {
    pub bytes: u64,
    pub runs: usize,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Shape {
    pub levels: [Level; LEVELS],
    /// How many bytes a merge may write. Its input stays on the disk until it ends.
    pub room: u64,
}

impl Shape {
    /// The deepest level in `2..end` that is due for a merge which fits on the disk. The runs from level 1 down to it should
    /// move there.
    pub fn destination(&self, end: usize) -> Option<usize> {
        // A purge needs an empty level, and a short disk may lack the room to empty one.
        let start = if self.fits() || self.levels[2].runs > 0 { 2 } else { 3 };
        (start..end).rfind(|&level| self.levels[1].runs > 0 && self.is_due(level) && self.fits_down_to(level))
    }

    /// Whether the disk has room to merge all runs.
    pub fn fits(&self) -> bool {
        self.bytes_above(LEVELS) <= self.room
    }

    /// Whether to merge levels in pieces, because a full merge would not fit on the disk. This keeps the upper levels small
    /// enough to merge.
    pub fn needs_pieces(&self) -> bool {
        !self.fits() && (self.is_due(LAST) || self.bytes_above(LAST) > self.room)
    }

    /// The two filled levels, with none between them, that are smallest together. `None` if their merge would cost much more
    /// than the merges of level 0, each of which rewrites level 1.
    pub fn smallest_neighbours(&self) -> Option<(usize, usize)> {
        let filled: Vec<usize> = (1..LEVELS).filter(|&level| self.levels[level].runs > 0).collect();
        let bytes = |pair: &&[usize; 2]| pair.iter().map(|&level| self.levels[level].bytes).sum::<u64>();
        let pair @ &[upper, lower] = filled.array_windows().min_by_key(bytes)?;
        (bytes(&pair) <= NEIGHBOURS_TIMES_MAX * self.levels[1].bytes).then_some((upper, lower))
    }

    /// Whether the disk has room to make one run of the levels from 1 to `level`. A single run only moves.
    fn fits_down_to(&self, level: usize) -> bool {
        let runs: usize = self.levels[1..=level].iter().map(|level| level.runs).sum();
        runs <= 1 || self.bytes_above(level + 1) <= self.room
    }

    fn is_due(&self, level: usize) -> bool {
        // A level is due once it is at most `ratio` times as large as all levels above it. A larger store has to fit into the
        // same number of levels, so `ratio` is chosen such that (1 + ratio)^LEVELS is at least `runs`.
        let runs = (self.bytes_above(LEVELS) / RUN_BYTES) as f64;
        let ratio = RATIO_MIN.max(runs.powf(1.0 / LEVELS as f64) - 1.0);
        self.levels[level].bytes as f64 <= ratio * self.bytes_above(level) as f64
    }

    fn bytes_above(&self, level: usize) -> u64 {
        self.levels[1..level].iter().map(|level| level.bytes).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    /// Simulates writing `total` bytes to a disk of `disk` bytes, with at most `live` bytes of live data, and describes
    /// the cost.
    fn grow(total: u64, live: u64, disk: u64) -> String {
        let (mut shape, mut written, mut runs, mut peak) = (Shape::default(), 0, 0, 0);
        let mut write = |shape: &Shape, bytes: u64| {
            written += bytes;
            peak = peak.max(shape.bytes_above(LEVELS) + bytes);
        };
        for _ in 0..total / RUN_BYTES {
            shape.levels[1] = Level { bytes: shape.levels[1].bytes + RUN_BYTES, runs: 1 };
            write(&shape, shape.levels[1].bytes);
            loop {
                let room = disk - shape.bytes_above(LEVELS);
                shape.room = room / ROOM_PARTS;
                let [.., above, last] = shape.levels.map(|level| level.bytes);
                let piece = (above + last) / (above / FILE_BYTES).max(1);
                if !shape.needs_pieces() || above == 0 || piece > room {
                    break;
                }
                write(&shape, piece);
                let file = FILE_BYTES.min(above);
                shape.levels[LAST - 1].bytes -= file;
                shape.levels[LAST].bytes = live.min(last + file);
                if above == file {
                    shape.levels[LAST - 1].runs = 0;
                    shape.levels[2..LAST].rotate_right(1);
                }
            }
            if let Some(level) = shape.destination(LEVELS) {
                let bytes = live.min(shape.bytes_above(level + 1));
                write(&shape, if bytes > shape.levels[1].bytes { bytes } else { 0 });
                shape.levels[..level].fill(Level::default());
                shape.levels[level] = Level { bytes, runs: 1 };
            }
            runs += shape.levels.iter().map(|level| level.runs).sum::<usize>();
        }
        assert!(peak <= disk);
        let (writes, runs) = (written as f64 / total as f64, runs as f64 / (total / RUN_BYTES) as f64);
        format!("written {writes:.1} times, {runs:.1} runs, at most {:.1} GiB", peak as f64 / GIB as f64)
    }

    #[test]
    fn the_cost_grows_slowly_with_the_store() {
        let [small, medium, large] = [1, 10, 100].map(|size| grow(size * GIB, u64::MAX, u64::MAX));
        assert_eq!(small, "written 2.8 times, 3.0 runs, at most 1.4 GiB");
        assert_eq!(medium, "written 5.2 times, 3.9 runs, at most 12.0 GiB");
        assert_eq!(large, "written 9.2 times, 4.4 runs, at most 144.3 GiB");
    }

    #[test]
    fn the_disk_is_bounded_by_the_live_data() {
        assert_eq!(grow(1_000 * GIB, GIB, u64::MAX), "written 3.8 times, 3.6 runs, at most 3.3 GiB");
    }

    #[test]
    fn a_store_can_fill_most_of_its_disk() {
        assert_eq!(grow(45 * GIB, u64::MAX, 50 * GIB), "written 12.6 times, 4.2 runs, at most 47.2 GiB");
        assert_eq!(grow(1_000 * GIB, 30 * GIB, 50 * GIB), "written 14.6 times, 4.3 runs, at most 43.3 GiB");
    }
}
