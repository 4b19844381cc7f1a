//! Startup checks that verify a store's files before fjall opens them.
//!
//! fjall silently repairs damage: it truncates a journal at the first undecodable byte, deletes keyspaces without a
//! `current` file, and recreates missing files. Each repair may lose acknowledged data. So fjall opens a store only
//! after these checks:
//!
//! - journals: every batch decodes and matches its checksum, and the batches are numbered without
//!   gaps from the oldest journal to the newest (`journal` says how a torn tail is told from damage);
//! - continuity: the table files reach the batch just before the oldest journal, and hold nothing newer than the newest
//!   batch;
//! - table files: each matches the checksum in the manifest (`tree`);
//! - the marker file: the journal and the batch that it names exist.
//!
//! [`inspect`] changes nothing. Just before fjall opens the store, the journal loses its torn tail and the batches that
//! are already in table files (`shorten`). Afterwards, `store` checks that fjall has recovered the expected last batch.

mod file;
mod journal;
mod shorten;
mod tree;

pub use shorten::shorten_journal;
pub use tree::TableFile;

use crate::error::{Damage, OpenError};
use crate::failpoint;
use crate::filter::saved::Saved;
use crate::junk_files::is_junk;
use crate::marker::{Marker, journal_number};
use crate::record::{META_ID, RECORDS_ID};
use file::Window;
use journal::{Chain, TornTail, read_journal};
use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};
use tree::{Tree, check_folders, check_tree, read_small};

/// The result of inspecting a store's files.
#[derive(Debug, Default)]
pub struct Inventory {
    /// The numbers of the oldest and the newest batch in the journals; `None` if these hold none.
    pub first_commit: Option<u64>,
    pub commit: Option<u64>,
    /// The sequence number of the newest batch; 0 for none.
    pub seqno: u64,
    /// The journals, oldest first, each with the length of its intact part.
    pub journals: Vec<(PathBuf, u64)>,
    /// An incomplete write that a crash left at the end of the newest journal.
    pub torn: Option<TornTail>,
    /// How many leading bytes of the journal are already in table files. 0 if there are several journals.
    pub flushed_bytes: u64,
    pub files: u64,
    pub bytes: u64,
    /// Table files whose checksums the background scrub has yet to verify.
    pub unchecked: Vec<TableFile>,
}

/// The files of a store besides its journals.
#[derive(Debug, Default)]
pub struct Files {
    /// Immutable files, which a copy of the store can link to.
    pub linked: Vec<PathBuf>,
    pub copied: Vec<PathBuf>,
}

const VERSION: &[u8] = b"FJL\x03";

/// Verifies the store in `dir`, reading about `table_bytes_max` bytes of its table files. With `sync`, syncs the
/// journals first. Adds the journals' keys to `filter`.
pub fn inspect(
    dir: &Path,
    marker: Marker,
    sync: bool,
    table_bytes_max: u64,
    filter: Option<&mut Saved>,
) -> Result<Inventory, OpenError> {
    let version_path = dir.join("version");
    if read_small(&version_path, VERSION.len() as u64)? != VERSION {
        return Err(Damage::new(&version_path, 0, "it is not what it should be").into());
    }
    read_small(&dir.join("lock"), 0)?;
    let keyspaces = dir.join("keyspaces");
    check_folders(&keyspaces, &[META_ID, RECORDS_ID])?;
    let meta = check_tree(&keyspaces.join(META_ID.to_string()), u64::MAX)?;
    let records = check_tree(&keyspaces.join(RECORDS_ID.to_string()), table_bytes_max)?;

    let paths = journals_of(dir, marker)?;
    let count = paths.len();
    let mut journals = Vec::with_capacity(count);
    let mut chain = Chain { flushed_seqno: records.seqno_max, filter, ..Chain::default() };
    let mut torn = None;
    for (index, path) in paths.into_iter().enumerate() {
        let newest = index + 1 == count;
        let mut window = Window::open(&path, sync).map_err(OpenError::io(&path))?;
        let whole;
        (whole, torn) = read_journal(&mut window, newest, marker.commit, &mut chain)?;
        journals.push((path, whole));
    }
    if let (Some(last), Some((path, whole))) = (chain.last, journals.last())
        && last.header.commit < marker.commit
    {
        let what = format!(
            "it ends with batch {}, and batch {} was on the disk: acknowledged data is missing",
            last.header.commit, marker.commit
        );
        return Err(Damage::new(path, *whole, what).into());
    }
    check_tables_reach(dir, &chain, &records)?;
    Ok(Inventory {
        first_commit: chain.first.map(|first| first.commit),
        commit: chain.last.map(|last| last.header.commit),
        seqno: chain.last.map_or(records.seqno_max, |last| last.seqno),
        journals,
        torn,
        flushed_bytes: if count == 1 { chain.flushed_at } else { 0 },
        files: meta.files + records.files,
        bytes: meta.bytes + records.bytes,
        unchecked: records.unchecked,
    })
}

/// The files that a store in `dir` consists of, besides its journals.
pub fn files_of(dir: &Path) -> Result<Files, OpenError> {
    let mut files = Files { linked: Vec::new(), copied: vec![dir.join("version"), dir.join("lock")] };
    for id in [META_ID, RECORDS_ID] {
        tree::files_of(&dir.join("keyspaces").join(id.to_string()), &mut files)?;
    }
    Ok(files)
}

/// The journals in order. fjall deletes the oldest and appends at the other end, so their numbers
/// have no gap.
fn journals_of(dir: &Path, marker: Marker) -> Result<Vec<PathBuf>, OpenError> {
    let mut numbers = Vec::new();
    for entry in fs::read_dir(dir).map_err(OpenError::io(dir))? {
        let name = entry.map_err(OpenError::io(dir))?.file_name();
        if let Some(number) = name.to_str().and_then(journal_number) {
            numbers.push(number);
        }
    }
    numbers.sort_unstable();
    let path = |number: u64| dir.join(format!("{number}.jnl"));
    let missing = |number| Damage::new(&path(number), 0, "it is missing");
    if numbers.last().is_none_or(|&newest| newest < marker.journal) {
        return Err(missing(marker.journal).into());
    }
    for pair in numbers.windows(2) {
        if pair[0] + 1 != pair[1] {
            return Err(missing(pair[0] + 1).into());
        }
    }
    Ok(numbers.into_iter().map(path).collect())
}

/// Whether journals and table files fit together without a gap.
fn check_tables_reach(dir: &Path, chain: &Chain<'_>, records: &Tree) -> Result<(), OpenError> {
    let missing =
        |what: String| Err(Damage::new(dir, 0, format!("acknowledged data is missing: {what}")).into());
    let (Some(first), Some(last)) = (chain.first, chain.last) else {
        return Ok(());
    };
    if first.commit > 1 && records.seqno_max < first.previous_seqno {
        return missing(format!(
            "the journals begin with batch {}, and no file has the one before",
            first.commit
        ));
    }
    if records.seqno_max > last.seqno {
        return missing(format!(
            "the journals end with batch {}, and table files are newer",
            last.header.commit
        ));
    }
    Ok(())
}

/// Renames macOS attribute files such as `._0.jnl`, which fjall would mistake for journals and fail on. They are not
/// ours to delete.
pub fn rename_false_journals(dir: &Path) -> Result<(), OpenError> {
    for entry in fs::read_dir(dir).map_err(OpenError::io(dir))? {
        let entry = entry.map_err(OpenError::io(dir))?;
        let path = entry.path();
        if is_junk(&entry.file_name()) && path.extension().is_some_and(|it| it == "jnl") {
            fs::rename(&path, path.with_extension("jnl-attributes")).map_err(OpenError::io(&path))?;
        }
    }
    Ok(())
}

/// Truncates an incomplete write at the end of the newest journal.
pub fn cut_torn_tail(inventory: &Inventory) -> Result<(), OpenError> {
    let (Some(torn), Some(&(ref path, whole))) = (&inventory.torn, inventory.journals.last()) else {
        return Ok(());
    };
    tracing::warn!(
        "{}: cut {} bytes at byte {} that a crash tore; nothing there was acknowledged",
        path.display(),
        torn.bytes,
        whole
    );
    failpoint::hit("tail.before-cut");
    let file = OpenOptions::new().write(true).open(path).map_err(OpenError::io(path))?;
    file.set_len(whole).and_then(|()| file.sync_all()).map_err(OpenError::io(path))?;
    failpoint::hit("tail.after-cut");
    Ok(())
}
