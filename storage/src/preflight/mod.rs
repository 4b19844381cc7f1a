//! Reading a store's files from the disk before fjall opens them.
//!
//! fjall repairs what it finds: it cuts journals at the first thing that does not decode, deletes
//! keyspaces without a `current` file, makes missing files anew. Each of that may be the silent end
//! of acknowledged data. So everything is read here first, and fjall opens only what is whole:
//!
//! - journals: every batch decodes and matches its checksum, and the batches are numbered without
//!   gaps from the oldest journal to the newest (`journal` says how a torn tail is told from damage);
//! - what came before the oldest journal is in the table files: the oldest batch's header names the
//!   sequence numbers that they must reach, and none may be beyond the newest batch;
//! - what is in the table files: each matches its checksum, from `current` down (`tree`);
//! - the newest journal that the marker names is there, and so is the batch.
//!
//! After fjall has opened, `store` compares the newest batch. [`inspect`] changes nothing. Just before fjall opens the store, a torn
//! tail is cut, and so are the batches that table files hold (`shorten`).

mod file;
mod journal;
mod shorten;
mod tree;

pub use shorten::shorten_journal;
pub use tree::TableFile;

use crate::error::{Damage, OpenError};
use crate::failpoint;
use crate::filter::saved::Saved;
use crate::litter::is_litter;
use crate::marker::{Marker, journal_number};
use crate::record::{META_ID, RECORDS_ID};
use file::Window;
use journal::{Chain, TornTail, read_journal};
use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};
use tree::{Tree, check_folders, check_tree, read_small};

/// What the files hold.
#[derive(Debug, Default)]
pub struct Inventory {
    /// The numbers of the oldest and the newest batch in the journals; `None` if these hold none.
    pub first_commit: Option<u64>,
    pub commit: Option<u64>,
    /// The sequence number of the newest batch; 0 for none.
    pub seqno: u64,
    /// Journals from the oldest to the newest, with the length of what is whole in each.
    pub journals: Vec<(PathBuf, u64)>,
    /// What a crash left at the end of the newest journal.
    pub torn: Option<TornTail>,
    /// How many bytes at the beginning of the only journal are not needed any more.
    pub flushed_bytes: u64,
    pub files: u64,
    pub bytes: u64,
    /// Table files that are left to `scrub`.
    pub unchecked: Vec<TableFile>,
}

/// The files of a store besides its journals.
#[derive(Debug, Default)]
pub struct Files {
    /// Those that never change.
    pub linked: Vec<PathBuf>,
    pub copied: Vec<PathBuf>,
}

const VERSION: &[u8] = b"FJL\x03";

/// Reads the files of the store in `dir`, of its tables about `table_bytes_max`. With `sync`, syncs the journals first.
/// The keys in the journals go into `filter`.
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

/// fjall takes every `*.jnl` for a journal, and fails on `._0.jnl`. Such a file is not ours to delete, so it gets another name.
pub fn rename_false_journals(dir: &Path) -> Result<(), OpenError> {
    for entry in fs::read_dir(dir).map_err(OpenError::io(dir))? {
        let entry = entry.map_err(OpenError::io(dir))?;
        let path = entry.path();
        if is_litter(&entry.file_name()) && path.extension().is_some_and(|it| it == "jnl") {
            fs::rename(&path, path.with_extension("jnl-attributes")).map_err(OpenError::io(&path))?;
        }
    }
    Ok(())
}

/// Cuts off what a crash tore at the end of the newest journal.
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
