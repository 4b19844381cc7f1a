//! Reads the log's file, and tells a torn end from damage.
//!
//! A crash may leave out any sectors of the records that were not synced. Then the log ends before the first record
//! that is not whole. The log is *damaged* if:
//!
//! - a sector fails its checksum, since no crash leaves half a sector;
//! - a record that is still needed is incomplete, although the marker or a later record says that it was synced;
//! - the file is shorter than the marker says.

use super::sector::{Header, SECTOR_BYTES, Sector};
use super::{FILE, SEGMENT_BYTES};
use crate::error::{Damage, OpenError};
use crate::marker::Marker;
use bytes::Bytes;
use kassa_platform::{disable_read_ahead, evict_from_cache};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::Path;

/// The contents of an undamaged log.
#[derive(Default)]
pub struct Contents {
    pub records: Vec<(u64, Bytes)>,
    /// For each segment, the position of the newest record with a sector there, or 0.
    pub segments: Vec<u64>,
    /// The file offset at which the last record ends.
    pub end: u64,
    /// The offsets of the sectors that an unfinished write has left after the last record.
    pub torn: Vec<u64>,
}

/// The sectors of one record that were found in the file.
#[derive(Default)]
pub struct Found {
    pub header: Header,
    /// Each sector's number within the record, its offset in the file, and its bytes, in the record's order.
    parts: Vec<(u32, u64, Vec<u8>)>,
}

impl Found {
    pub fn bytes(&self) -> Bytes {
        self.parts.iter().map(|(.., bytes)| &bytes[..]).collect::<Vec<_>>().concat().into()
    }

    pub fn is_whole(&self) -> bool {
        self.parts.iter().map(|(.., bytes)| bytes.len()).sum::<usize>() == self.header.length as usize
    }
}

pub fn read(dir: &Path, marker: Marker) -> Result<Contents, OpenError> {
    let path = dir.join(FILE);
    // `marker.journal` is the number of segments that the marker file records. Later segments need not be read, because
    // a segment is recorded there before it gets any record.
    let mut found = read_sectors(&path, marker.journal, Err)?;
    let mut contents = Contents { segments: (0..marker.journal).map(|_| 0).collect(), ..Contents::default() };
    let synced = found.values().map(|record| record.header.synced).fold(marker.commit, u64::max);
    let mut last = synced;
    while found.get(&(last + 1)).is_some_and(Found::is_whole) {
        last += 1;
    }
    let first = found.get(&last).map_or(last, |record| record.header.first);
    for position in first.max(1)..=last {
        let missing = || Damage::new(&path, 0, format!("record {position} was synced, and is missing"));
        let record = found.remove(&position).filter(Found::is_whole).ok_or_else(missing)?;
        for &(_, offset, _) in &record.parts {
            contents.segments[super::segment_of(offset)] = position;
            contents.end = offset + SECTOR_BYTES as u64;
        }
        contents.records.push((position, record.bytes()));
    }
    let torn = found.range(last + 1..).flat_map(|(_, record)| &record.parts);
    contents.torn = torn.map(|(_, offset, _)| *offset).collect();
    Ok(contents)
}

/// Reads the file's first `segments`, and groups their sectors by the position of their record. A sector that fails its
/// checksum is skipped, unless `on_damage` returns an error.
pub fn read_sectors(
    path: &Path,
    segments: u64,
    mut on_damage: impl FnMut(Damage) -> Result<(), Damage>,
) -> Result<BTreeMap<u64, Found>, OpenError> {
    let failed = |offset, error: std::io::Error| {
        if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof) {
            Damage::new(path, offset, "it is missing from here on").into()
        } else {
            OpenError::io(path)(error)
        }
    };
    let mut file = File::open(path).map_err(|error| failed(0, error))?;
    // Sync the file and evict it from the page cache, so that the reads below see the disk. After a failed sync, the
    // cache may hold data that never reached the disk.
    let synced = match file.sync_data() {
        // A read-only file system has nothing to write, and may not support a sync.
        Err(error) if matches!(error.kind(), ErrorKind::ReadOnlyFilesystem | ErrorKind::InvalidInput) => {
            Ok(())
        }
        synced => synced,
    };
    let uncached = synced.and_then(|()| evict_from_cache(&file));
    uncached.map_err(OpenError::io(path))?;
    // Reading ahead would cache the file in large pages, which slow each later sync down. A failure is harmless.
    let _ = disable_read_ahead(&file);
    let (mut found, mut segment) = (BTreeMap::<u64, Found>::new(), vec![0; SEGMENT_BYTES]);
    for start in (0..segments).map(|no| no * SEGMENT_BYTES as u64) {
        file.read_exact(&mut segment).map_err(|error| failed(start, error))?;
        for (offset, sector) in (start..).step_by(SECTOR_BYTES).zip(segment.chunks(SECTOR_BYTES)) {
            match Sector::decode(offset, sector) {
                Sector::Empty => {}
                Sector::Damaged => on_damage(Damage::new(path, offset, "a sector fails its checksum"))?,
                Sector::Part { header, part, bytes } => {
                    let record = found.entry(header.position).or_default();
                    record.header = header;
                    record.parts.push((part, offset, bytes.to_vec()));
                }
            }
        }
    }
    found.values_mut().for_each(|record| record.parts.sort_unstable());
    Ok(found)
}
