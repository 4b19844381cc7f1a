//! Reads the log's file, and tells a torn end from damage.
//!
//! A crash may leave out any sectors of the records that were not synced. Then the log ends before the first record
//! that is not whole. The log is *damaged* if:
//!
//! - a sector fails its checksum, since no crash leaves half a sector;
//! - a record is not whole that the marker or a later record knows as synced, and that was not cut;
//! - the file is shorter than the marker says.

use super::sector::{Header, SECTOR_BYTES, Sector};
use super::{FILE, SEGMENT_BYTES};
use crate::error::{Damage, OpenError};
use crate::marker::Marker;
use bytes::Bytes;
use rustix::fs::{Advice, fadvise};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::Path;

/// What a log holds that is not damaged.
#[derive(Default)]
pub struct Contents {
    pub records: Vec<(u64, Bytes)>,
    /// For each segment the newest of these records that it has a part of, or 0.
    pub segments: Vec<u64>,
    /// Where the last record ends.
    pub end: u64,
    /// Where sectors lie of records behind the last.
    pub torn: Vec<u64>,
}

/// The sectors that were found of one record: part, offset and bytes.
#[derive(Default)]
struct Found {
    header: Header,
    parts: Vec<(u32, u64, Vec<u8>)>,
}

impl Found {
    fn is_whole(&self) -> bool {
        self.parts.iter().map(|(.., bytes)| bytes.len()).sum::<usize>() == self.header.length as usize
    }
}

pub fn read(dir: &Path, marker: Marker) -> Result<Contents, OpenError> {
    let path = dir.join(FILE);
    let mut found = read_sectors(&path, marker.journal)?;
    let mut contents = Contents { segments: (0..marker.journal).map(|_| 0).collect(), ..Contents::default() };
    let synced = found.values().map(|record| record.header.synced).fold(marker.commit, u64::max);
    let mut last = synced;
    while found.get(&(last + 1)).is_some_and(Found::is_whole) {
        last += 1;
    }
    let first = found.get(&last).map_or(last, |record| record.header.first);
    for position in first.max(1)..=last {
        let missing = || Damage::new(&path, 0, format!("record {position} was synced, and is missing"));
        let mut parts = found.remove(&position).filter(Found::is_whole).ok_or_else(missing)?.parts;
        parts.sort_unstable();
        let mut record = Vec::new();
        for (_, offset, bytes) in parts {
            record.extend(bytes);
            contents.segments[super::segment_of(offset)] = position;
            contents.end = offset + SECTOR_BYTES as u64;
        }
        contents.records.push((position, record.into()));
    }
    let torn = found.range(last + 1..).flat_map(|(_, record)| &record.parts);
    contents.torn = torn.map(|(_, offset, _)| *offset).collect();
    Ok(contents)
}

/// Nothing is written to a segment before the marker counts it. So what follows these is not read.
fn read_sectors(path: &Path, segments: u64) -> Result<BTreeMap<u64, Found>, OpenError> {
    let failed = |offset, error: std::io::Error| {
        if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof) {
            Damage::new(path, offset, "it is missing from here on").into()
        } else {
            OpenError::io(path)(error)
        }
    };
    let mut file = File::open(path).map_err(|error| failed(0, error))?;
    // After a failed sync the page cache may hold what never reached the disk.
    let synced = match file.sync_data() {
        // A read-only file system has nothing to write, and may not know the call.
        Err(error) if matches!(error.kind(), ErrorKind::ReadOnlyFilesystem | ErrorKind::InvalidInput) => {
            Ok(())
        }
        synced => synced,
    };
    let uncached = synced.and_then(|()| Ok(fadvise(&file, 0, None, Advice::DontNeed)?));
    uncached.map_err(OpenError::io(path))?;
    // Reading ahead would cache the file in large pages, which make each later sync more work. It is only advice.
    let _ = fadvise(&file, 0, None, Advice::Random);
    let (mut found, mut segment) = (BTreeMap::<u64, Found>::new(), vec![0; SEGMENT_BYTES]);
    for start in (0..segments).map(|no| no * SEGMENT_BYTES as u64) {
        file.read_exact(&mut segment).map_err(|error| failed(start, error))?;
        for (offset, sector) in (start..).step_by(SECTOR_BYTES).zip(segment.chunks(SECTOR_BYTES)) {
            match Sector::decode(offset, sector) {
                Sector::Empty => {}
                Sector::Damaged => {
                    return Err(Damage::new(path, offset, "a sector fails its checksum").into());
                }
                Sector::Part { header, part, bytes } => {
                    let record = found.entry(header.position).or_default();
                    record.header = header;
                    record.parts.push((part, offset, bytes.to_vec()));
                }
            }
        }
    }
    Ok(found)
}
