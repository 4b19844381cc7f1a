//! Drops the beginning of a journal before fjall opens it.
//!
//! fjall begins a new journal only at 64 MB. At a start it decodes all of it, and looks up a name for each record, though table
//! files hold nearly all of them. That takes up to two seconds for a store.

use super::Inventory;
use crate::error::OpenError;
use crate::record::RECORDS_ID;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::Path;

/// fjall reads fewer bytes faster than they can be dropped.
const DROPPED_BYTES_MIN: u64 = 4 << 20;
/// fjall ignores this file, and a later start writes over it.
const TEMPORARY: &str = "journal.new";

/// Replaces the journal by its end, atomically. The newest batch that table files hold stays, so the next preflight can
/// see that they reach it.
pub fn shorten_journal(dir: &Path, inventory: &Inventory) -> Result<(), OpenError> {
    let ([(journal, whole)], from @ DROPPED_BYTES_MIN..) = (&inventory.journals[..], inventory.flushed_bytes)
    else {
        return Ok(());
    };
    // The process may have died before the newest manifest was on the disk, or the removal of an older journal.
    let keyspace = dir.join("keyspaces").join(RECORDS_ID.to_string());
    sync_directory(&keyspace).and_then(|()| sync_directory(dir)).map_err(OpenError::io(dir))?;
    let temporary = dir.join(TEMPORARY);
    if let Err(error) = copy(journal, from..*whole, &temporary) {
        // The disk may be full. The long journal is as good.
        tracing::warn!("{} stays as long as it is: {error}", journal.display());
        let _ = fs::remove_file(&temporary);
        return Ok(());
    }
    fs::rename(&temporary, journal).and_then(|()| sync_directory(dir)).map_err(OpenError::io(journal))
}

fn copy(from: &Path, part: Range<u64>, to: &Path) -> io::Result<()> {
    let (mut from, mut to) = (File::open(from)?, File::create(to)?);
    from.seek(SeekFrom::Start(part.start))?;
    io::copy(&mut from.take(part.end - part.start), &mut to)?;
    to.sync_all()
}

fn sync_directory(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}
