//! Checking the files of one keyspace, as lsm-tree 3.1 writes them.
//!
//! The file `current` names the version file and its checksum (xxh3, 128 bits, of the whole file);
//! the version file names each table file and its checksum. lsm-tree keeps these checksums and does
//! not compare them at open. With them compared, no byte of a file that is in use can have changed,
//! and none can be missing. Files that no version names are leftovers; lsm-tree deletes them.
//!
//! In a large store, only the newest table files are verified at startup, and `scrub` verifies the rest later. A file
//! that changed after `current` is also verified at once. It may be another pod's file of the same name, which block
//! checksums would not reveal.

use super::Files;
use super::file::Window;
use super::journal::{u32_at, u64_at};
use crate::error::{Damage, OpenError};
use crate::junk_files::is_junk;
use std::cmp::Reverse;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::{Xxh3, xxh3_128};

/// What the table files of a keyspace hold.
#[derive(Debug, Default)]
pub struct Tree {
    /// The highest sequence number of a record; 0 if there is none.
    pub seqno_max: u64,
    pub files: u64,
    pub bytes: u64,
    /// Files that exist, but whose checksums have not been verified.
    pub unchecked: Vec<TableFile>,
}

#[derive(Debug)]
pub struct TableFile {
    pub path: PathBuf,
    checksum: u128,
    pub bytes: u64,
    seqno_max: u64,
    /// The inode's change time (ctime), in seconds and nanoseconds. Unlike mtime, copying cannot preserve it.
    changed_at: (i64, i64),
}

/// The size of the file `current`: a version id (u64), a checksum (u128), and the checksum's type (u8).
const CURRENT_BYTES: usize = 25;
/// A version file, which lists a keyspace's table files, counts as damaged above this size. It needs only some 33 bytes
/// for each table file.
const VERSION_BYTES_MAX: u64 = 64 * 1024 * 1024;
const TRAILER_BYTES: usize = 38;
const BLOCK_HEADER_BYTES: usize = 33;
/// How many bytes to read from the end of a table file to find its metadata: first the usual size, and then the
/// maximum. The metadata has a few hundred bytes and two keys.
const META_BYTES_USUAL: u64 = 4 * 1024;
const META_BYTES_MAX: u64 = 200 * 1024;

/// Checks the files of the keyspace in `dir`: the table file with the newest record, and more up to `bytes_max`.
pub fn check_tree(dir: &Path, bytes_max: u64) -> Result<Tree, OpenError> {
    let current_path = dir.join("current");
    let current = read_small(&current_path, CURRENT_BYTES as u64)?;
    let (Some(id), Some(checksum), Some(0), CURRENT_BYTES) =
        (u64_at(&current, 0), u128_at(&current, 8), current.get(24), current.len())
    else {
        return Err(Damage::new(&current_path, 0, "it is not what it should be").into());
    };
    let version_path = dir.join(format!("v{id}"));
    let version = match read_small(&version_path, VERSION_BYTES_MAX) {
        Ok(version) if xxh3_128(&version) == checksum => version,
        Ok(_) => {
            return Err(Damage::new(&version_path, 0, "it does not match its checksum in 'current'").into());
        }
        Err(error) => return Err(error),
    };
    let tables = tables_of(&version).ok_or_else(|| Damage::new(&version_path, 0, "it does not decode"))?;
    let mut files = tables.iter().map(|table| TableFile::of(dir, table)).collect::<Result<Vec<_>, _>>()?;
    files.sort_by_key(|file| Reverse(file.seqno_max));
    let listed = fs::metadata(&current_path).map_err(OpenError::io(&current_path))?;
    let mut tree = Tree::default();
    for file in files {
        let is_due = tree.files == 0
            || tree.bytes + file.bytes <= bytes_max
            || file.changed_at > (listed.mtime(), listed.mtime_nsec());
        tree.files += 1;
        tree.bytes += file.bytes;
        if is_due {
            file.check()?;
            tree.seqno_max = tree.seqno_max.max(file.seqno_max);
        } else {
            tree.unchecked.push(file);
        }
    }
    Ok(tree)
}

/// Adds the files of the keyspace in `dir` that are in use.
pub fn files_of(dir: &Path, files: &mut Files) -> Result<(), OpenError> {
    let current_path = dir.join("current");
    let current = read_small(&current_path, CURRENT_BYTES as u64)?;
    let damaged = || Damage::new(&current_path, 0, "it is not what it should be");
    let version_path = dir.join(format!("v{}", u64_at(&current, 0).ok_or_else(damaged)?));
    let version = read_small(&version_path, VERSION_BYTES_MAX)?;
    for table in tables_of(&version).ok_or_else(damaged)? {
        files.linked.push(dir.join("tables").join(table.id.to_string()));
    }
    files.copied.extend([current_path, version_path]);
    Ok(())
}

struct Table {
    id: u64,
    checksum: u128,
    /// The offset to add to the sequence numbers stored in the table file, to get the records' real sequence numbers.
    seqno_offset: u64,
}

/// Decodes the list of table files in a version file, which is lsm-tree's manifest. `None` if it is malformed.
fn tables_of(version: &[u8]) -> Option<Vec<Table>> {
    let contents = contents_at(version)?;
    let sections = sections_of(version.get(contents..)?)?;
    let section = |name: &[u8]| {
        let (_, at, len) = sections.iter().find(|(found, _, _)| found == name)?;
        version.get(*at..at.checked_add(*len)?)
    };
    if u32_at(section(b"blob_files")?, 0)? != 0 {
        return None;
    }
    let mut bytes = section(b"tables")?;
    let mut tables = Vec::new();
    for _level in 0..take::<1>(&mut bytes)?[0] {
        for _run in 0..take::<1>(&mut bytes)?[0] {
            for _table in 0..u32::from_le_bytes(*take(&mut bytes)?) {
                let id = u64::from_le_bytes(*take(&mut bytes)?);
                if take(&mut bytes)? != &[0] {
                    return None;
                }
                let checksum = u128::from_le_bytes(*take(&mut bytes)?);
                let seqno_offset = u64::from_le_bytes(*take(&mut bytes)?);
                tables.push(Table { id, checksum, seqno_offset });
            }
        }
    }
    bytes.is_empty().then_some(tables)
}

impl TableFile {
    /// Reads the table file's metadata, without verifying its checksum.
    fn of(dir: &Path, table: &Table) -> Result<Self, OpenError> {
        let path = dir.join("tables").join(table.id.to_string());
        let mut window = Window::cached(&path).map_err(missing_or_io(&path))?;
        let seqno_max = seqno_max_of(&mut window).map_err(OpenError::io(&path))?;
        let seqno_max = seqno_max.ok_or_else(|| Damage::new(&path, 0, "its metadata does not decode"))?;
        let seqno_max = seqno_max.saturating_add(table.seqno_offset);
        let changed_at =
            fs::metadata(&path).map(|it| (it.ctime(), it.ctime_nsec())).map_err(OpenError::io(&path))?;
        Ok(Self { path, checksum: table.checksum, bytes: window.len, seqno_max, changed_at })
    }

    /// Reads the whole file from disk, and verifies its checksum.
    pub fn check(&self) -> Result<(), OpenError> {
        let path = &self.path;
        let mut window = Window::open(path, false).map_err(missing_or_io(path))?;
        let mut hasher = Xxh3::new();
        window.each(0, window.len, |piece| hasher.update(piece)).map_err(OpenError::io(path))?;
        if hasher.digest128() != self.checksum {
            return Err(Damage::new(path, 0, "it does not match its checksum in the version file").into());
        }
        Ok(())
    }
}

/// Reads `seqno#max` from the metadata of a table file.
fn seqno_max_of(window: &mut Window) -> std::io::Result<Option<u64>> {
    for tail_bytes in [META_BYTES_USUAL, META_BYTES_MAX] {
        let tail_at = window.len.saturating_sub(tail_bytes);
        let mut tail = Vec::new();
        window.each(tail_at, window.len, |piece| tail.extend_from_slice(piece))?;
        let found = seqno_max_in(&tail, usize::try_from(tail_at).expect("table files are far below 4 GiB"));
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}

fn seqno_max_in(tail: &[u8], tail_at: usize) -> Option<u64> {
    let contents = contents_at(tail)?.checked_sub(tail_at)?;
    let sections = sections_of(tail.get(contents..)?)?;
    let (_, at, len) = sections.iter().find(|(name, _, _)| name == b"meta")?;
    let at = at.checked_sub(tail_at)?;
    let mut block = tail.get(at.checked_add(BLOCK_HEADER_BYTES)?..at.checked_add(*len)?)?;
    // Entries with full keys, up to a terminator: value type, seqno, key and value with their lengths.
    while *take::<1>(&mut block)? != [255] {
        varint(&mut block)?;
        let key = prefixed(&mut block)?;
        let value = prefixed(&mut block)?;
        if key == b"seqno#max" {
            return u64_at(value, 0);
        }
    }
    None
}

/// Where the table of contents begins, by the trailer at the end of `bytes`.
fn contents_at(bytes: &[u8]) -> Option<usize> {
    let trailer = bytes.get(bytes.len().checked_sub(TRAILER_BYTES)?..)?;
    let magic = trailer.starts_with(b"SFA!\x01\x00");
    usize::try_from(u64_at(trailer, 22)?).ok().filter(|_| magic)
}

/// Names, positions and lengths of the sections in a table of contents.
fn sections_of(mut bytes: &[u8]) -> Option<Vec<(Vec<u8>, usize, usize)>> {
    if take(&mut bytes)? != b"TOC!" {
        return None;
    }
    let mut sections = Vec::new();
    for _ in 0..u32::from_le_bytes(*take(&mut bytes)?) {
        let at = u64::from_le_bytes(*take(&mut bytes)?);
        let len = u64::from_le_bytes(*take(&mut bytes)?);
        let name_bytes = usize::from(u16::from_le_bytes(*take(&mut bytes)?));
        let (name, rest) = bytes.split_at_checked(name_bytes)?;
        bytes = rest;
        sections.push((name.to_vec(), usize::try_from(at).ok()?, usize::try_from(len).ok()?));
    }
    Some(sections)
}

fn take<'a, const N: usize>(bytes: &mut &'a [u8]) -> Option<&'a [u8; N]> {
    let (head, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(head)
}

fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let [byte] = *take(bytes)?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

fn prefixed<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = usize::try_from(varint(bytes)?).ok()?;
    let (head, rest) = bytes.split_at_checked(len)?;
    *bytes = rest;
    Some(head)
}

fn u128_at(bytes: &[u8], at: usize) -> Option<u128> {
    Some(u128::from_le_bytes(*bytes.get(at..)?.first_chunk()?))
}

/// Reads a whole file from disk. A file that is missing or longer than `bytes_max` is reported as damage.
pub fn read_small(path: &Path, bytes_max: u64) -> Result<Vec<u8>, OpenError> {
    let mut window = Window::open(path, false).map_err(missing_or_io(path))?;
    if window.len > bytes_max {
        return Err(Damage::new(path, bytes_max, "it is longer than it can be").into());
    }
    let mut content = Vec::new();
    let len = window.len;
    window.each(0, len, |piece| content.extend_from_slice(piece)).map_err(OpenError::io(path))?;
    Ok(content)
}

fn missing_or_io(path: &Path) -> impl FnOnce(std::io::Error) -> OpenError + '_ {
    |error| {
        if error.kind() == std::io::ErrorKind::NotFound {
            Damage::new(path, 0, "it is missing").into()
        } else {
            OpenError::io(path)(error)
        }
    }
}

/// Checks that the folder holds only the expected keyspaces and table files. fjall panics on a folder with a
/// non-numeric name, and deletes unknown keyspaces. Among table files it tolerates only macOS metadata files.
pub fn check_folders(keyspaces: &Path, ids: &[u64]) -> Result<(), OpenError> {
    for entry in fs::read_dir(keyspaces).map_err(missing_or_io(keyspaces))? {
        let entry = entry.map_err(OpenError::io(keyspaces))?;
        let name = entry.file_name();
        if ids.iter().any(|id| name == *id.to_string()) {
            check_table_names(&entry.path().join("tables"))?;
        } else if !is_junk(&name) {
            return Err(Damage::new(&entry.path(), 0, "it does not belong here").into());
        } else if entry.path().is_dir() {
            return Err(OpenError::Stray { path: entry.path() });
        }
    }
    Ok(())
}

fn check_table_names(tables: &Path) -> Result<(), OpenError> {
    // Listing errors can be ignored here, because `check_tree` reports missing table files.
    for entry in fs::read_dir(tables).into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.parse::<u64>().is_err() && name != ".DS_Store" && !name.starts_with("._") {
            return Err(OpenError::Stray { path: entry.path() });
        }
    }
    Ok(())
}
