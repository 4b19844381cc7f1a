//! A pod's log: the records of its rounds, at positions 1, 2, 3 …
//!
//! The log is one file of segments. A segment is filled with zeros once, and reused when its records are *cut*, that is, no
//! longer needed. So a sync writes only the record, and no metadata of the file system. Each `sector` says which part of which
//! record it holds, so the order of the segments does not matter.
//!
//! `read` reads the log for a start, and refuses damage. `salvage` reads a damaged log for a forced recovery.

mod read;
mod salvage;
mod sector;

pub use salvage::SalvagedLog;

use crate::background::Background;
use crate::durable;
use crate::error::{CommitError, OpenError};
use crate::junk_files;
use crate::marker::{self, Marker};
use crate::report::{Report, ShardReport};
use crate::store::{self, Options};
use crate::watchdog::{self, Watched};
use bytes::Bytes;
use read::{Contents, read};
use sector::{Header, PART_BYTES, SECTOR_BYTES};
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub const FILE: &str = "records";
const SEGMENT_BYTES: usize = 256 << 10;
const PAGE_BYTES: usize = 4 << 10;

pub struct Log {
    file: File,
    /// For each segment of the file, the position of the newest record stored there. The segment can be reused once
    /// that record is no longer needed.
    segments: Vec<u64>,
    /// The file offset at which the last record ends.
    end: u64,
    /// The headers of the last record, and of the last synced record.
    last: Header,
    synced: Header,
    /// Sectors that end at `end`, and are not written yet.
    buffer: Vec<u8>,
    failed: bool,
    watched: Arc<Watched>,
    _watchdog: Background,
    _lock: File,
}

/// A log that is locked and found undamaged, but not yet open for writing. Its file may not exist yet.
pub struct InspectedLog {
    dir: PathBuf,
    options: Options,
    lock: File,
    contents: Contents,
}

impl InspectedLog {
    /// The records that [`Self::open`] will return.
    #[must_use]
    pub fn records(&self) -> &[(u64, Bytes)] {
        &self.contents.records
    }

    pub(crate) fn into_lock(self) -> File {
        self.lock
    }

    /// Opens or creates the log. Returns the records that are still needed, in order. These always include the newest record.
    pub fn open(self) -> Result<(Log, Vec<(u64, Bytes)>), OpenError> {
        let Self { dir, options, lock, contents: Contents { records, segments, end, torn } } = self;
        let [first, position] = [records.first(), records.last()].map(|it| it.map_or(0, |(at, _)| *at));
        let last = Header { position, first: first.max(1), ..Header::default() };
        let open = || {
            let path = dir.join(FILE);
            let file = OpenOptions::new().write(true).create(true).truncate(false).open(&path)?;
            erase(&file, &path, &torn)?;
            file.sync_all()?;
            lock.sync_all()?;
            let marker = Marker { journal: segments.len() as u64, commit: position };
            marker.write(&dir)?;
            let watched = Arc::new(Watched::new(dir.clone(), marker, options.stall_max));
            let _watchdog = watchdog::start(Arc::clone(&watched), options.on_fault)?;
            let (buffer, failed) = (Vec::new(), false);
            Ok(Log {
                file,
                segments,
                end,
                last,
                synced: last,
                buffer,
                failed,
                watched,
                _watchdog,
                _lock: lock,
            })
        };
        Ok((open().map_err(OpenError::io(&dir))?, records))
    }
}

/// Zeroes the sectors of an unfinished write, because new records will reuse their positions. Otherwise this could
/// happen: a crash leaves record 7 incomplete and 8 whole. The pod writes a new 7 and crashes again. The old 8 now
/// seems to follow the new 7.
fn erase(file: &File, path: &Path, torn: &[u64]) -> io::Result<()> {
    if torn.is_empty() {
        return Ok(());
    }
    let bytes = torn.len() * SECTOR_BYTES;
    tracing::warn!("{}: cut {bytes} bytes that a crash tore; nothing there was acknowledged", path.display());
    torn.iter().try_for_each(|offset| file.write_all_at(&[0; SECTOR_BYTES], *offset))
}

fn segment_of(offset: u64) -> usize {
    usize::try_from(offset / SEGMENT_BYTES as u64).expect("all segments are listed in memory")
}

/// Whether `dir` is empty, apart from the files that an interrupted creation of a log leaves.
fn is_unused(dir: &Path) -> io::Result<bool> {
    junk_files::entries(dir)?.iter().try_fold(true, |unused, entry| {
        let is_empty_log = entry.file_name() == FILE && entry.metadata()?.len() == 0;
        Ok(unused && (is_empty_log || entry.file_name() == marker::TEMPORARY))
    })
}

impl Log {
    /// Locks and reads the log, without changing it.
    pub fn inspect(dir: &Path, options: Options) -> Result<InspectedLog, OpenError> {
        if !options.must_exist {
            durable::create_private_dir(dir).map_err(OpenError::io(dir))?;
        }
        let lock = store::lock(dir)?;
        let contents = match Marker::read(dir)? {
            Some(marker) => read(dir, marker)?,
            None if !options.must_exist && is_unused(dir).map_err(OpenError::io(dir))? => Contents::default(),
            None => return Err(store::unmarked(dir)?),
        };
        Ok(InspectedLog { dir: dir.to_owned(), options, lock, contents })
    }

    /// Checks the log as a start does, and counts its records and bytes.
    pub fn check(dir: &Path) -> Result<Report, OpenError> {
        let options = Options { must_exist: true, ..Options::default() };
        let Contents { mut records, torn, .. } = Self::inspect(dir, options)?.contents;
        let bytes = records.iter().map(|(_, record)| record.len() as u64).sum();
        Ok(Report {
            shards: [(0, ShardReport { records: records.len() as u64, bytes })].into(),
            journals: 1,
            torn_bytes: (torn.len() * SECTOR_BYTES) as u64,
            last: records.pop(),
            ..Report::default()
        })
    }

    /// Appends a record. With `sync`, this record and all earlier ones are durable on return. Records below `cut_below`
    /// are not needed any more. On an error the caller **aborts the process at once**.
    ///
    /// # Panics
    /// If the record is empty, or has 4 GiB or more.
    pub fn append(
        &mut self,
        position: u64,
        record: &[u8],
        cut_below: Option<u64>,
        sync: bool,
    ) -> Result<(), CommitError> {
        if self.failed {
            return Err(CommitError::Failed);
        }
        if position != self.last.position + 1 {
            return Err(CommitError::Position { last: self.last.position, got: position });
        }
        assert!(!record.is_empty(), "a record has a sector");
        let (synced, length) = (self.synced.position, record.len().try_into().expect("less than 4 GiB"));
        // Keep all unsynced records, whatever `cut_below` says: a restart finds the end of the log by reading all
        // records after `synced`.
        let first = self.last.first.max(cut_below.unwrap_or(0).min(synced + 1));
        self.last = Header { position, first, synced, length };
        self.failed = true;
        let watched = Arc::clone(&self.watched);
        let written = watched.watch(|| self.write(record, sync));
        written
            .map_err(|error| CommitError::Database { dir: watched.dir().to_owned(), source: error.into() })?;
        self.failed = false;
        Ok(())
    }

    fn write(&mut self, record: &[u8], sync: bool) -> io::Result<()> {
        for (part, bytes) in (0..).zip(record.chunks(PART_BYTES)) {
            if self.end.is_multiple_of(SEGMENT_BYTES as u64) {
                self.write_buffer()?;
                self.end = (self.free_segment()? * SEGMENT_BYTES) as u64;
            }
            self.segments[segment_of(self.end)] = self.last.position;
            self.last.encode(self.end, part, bytes, &mut self.buffer);
            self.end += SECTOR_BYTES as u64;
        }
        self.write_buffer()?;
        if sync { self.sync() } else { Ok(()) }
    }

    fn write_buffer(&mut self) -> io::Result<()> {
        self.file.write_all_at(&self.buffer, self.end - self.buffer.len() as u64)?;
        self.buffer.clear();
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.file.sync_data()?;
        self.synced = self.last;
        Ok(())
    }

    /// Returns a segment whose records are no longer needed, or appends a new one. The last synced header decides what
    /// is needed, since a crash may lose the later headers.
    fn free_segment(&mut self) -> io::Result<usize> {
        if let Some(free) = self.segments.iter().position(|newest| *newest < self.synced.first) {
            return Ok(free);
        }
        let new = self.segments.len();
        // Write the zeros page by page. After one big write, the kernel may cache the segment as one large page, and
        // each later sync of a small record would be slower, since it has to process that whole page.
        for offset in (new * SEGMENT_BYTES..(new + 1) * SEGMENT_BYTES).step_by(PAGE_BYTES) {
            self.file.write_all_at(&[0; PAGE_BYTES], offset as u64)?;
        }
        self.file.sync_data()?;
        self.segments.push(0);
        self.write_marker()?;
        Ok(new)
    }

    fn write_marker(&self) -> io::Result<()> {
        Marker { journal: self.segments.len() as u64, commit: self.synced.position }.write(self.watched.dir())
    }
}

impl Drop for Log {
    /// Syncs the log, and records its end in the marker. Does nothing after a failed write, which must not be retried.
    fn drop(&mut self) {
        if !self.failed
            && let Err(error) = self.sync().and_then(|()| self.write_marker())
        {
            tracing::error!("what was logged last may not be on the disk: {error}");
        }
    }
}
