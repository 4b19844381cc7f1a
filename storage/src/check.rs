//! What a store holds, without changing it.

use crate::error::OpenError;
use crate::marker::Marker;
use crate::preflight::{self, Inventory};
use crate::report::Report;
use crate::store::{self, Options};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

/// Checks the store in `dir` as [`Store::open`](crate::Store::open) does, reads all of its table files, and counts what is in it.
///
/// Writes nothing in `dir`. fjall cannot open a database without writing to it, so it is given a
/// private one among the temporary files: links to the table files, copies of the rest.
pub fn check(dir: &Path) -> Result<Report, OpenError> {
    check_and_read(dir, 0, &[])
}

/// The same, with the values of `keys` in `shard`.
pub fn check_and_read(dir: &Path, shard: u16, keys: &[&[u8]]) -> Result<Report, OpenError> {
    let _lock = store::lock(dir)?;
    let marker = match Marker::read(dir)? {
        Some(marker) => marker,
        None => return Err(store::unmarked(dir)?),
    };
    let inventory = preflight::inspect(dir, marker, false, u64::MAX, None)?;
    let copy = Copy::of(dir, &inventory)?;
    let mut report = Report {
        journals: inventory.journals.len() as u64,
        table_files: inventory.files,
        table_file_bytes: inventory.bytes,
        torn_bytes: inventory.torn.as_ref().map_or(0, |torn| torn.bytes),
        ..Report::default()
    };
    store::count(&copy.dir, &Options::default(), marker, &inventory, (shard, keys), &mut report)?;
    Ok(report)
}

/// A private database with the contents of another; deleted when dropped.
struct Copy {
    dir: PathBuf,
}

impl Copy {
    fn of(dir: &Path, inventory: &Inventory) -> Result<Self, OpenError> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let name = format!("kassa-check-{}-{number}", std::process::id());
        let copy = Self { dir: std::env::temp_dir().join(name) };
        let files = preflight::files_of(dir)?;
        let failed = |error| OpenError::io(&copy.dir)(error);
        for (linked, path) in
            files.linked.iter().map(|path| (true, path)).chain(files.copied.iter().map(|path| (false, path)))
        {
            let to = copy.dir.join(path.strip_prefix(dir).expect("a file of the store lies in it"));
            fs::create_dir_all(to.parent().expect("it lies in the copy's directory")).map_err(failed)?;
            let from = fs::canonicalize(path).map_err(OpenError::io(path))?;
            if linked { std::os::unix::fs::symlink(from, &to) } else { fs::copy(from, &to).map(drop) }
                .map_err(failed)?;
        }
        for (path, bytes) in &inventory.journals {
            let to = copy.dir.join(path.file_name().expect("a journal has a name"));
            let from = File::open(path).map_err(OpenError::io(path))?;
            let mut to = File::create(to).map_err(failed)?;
            io::copy(&mut from.take(*bytes), &mut to).map_err(failed)?;
        }
        Ok(copy)
    }
}

impl Drop for Copy {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.dir) {
            tracing::warn!("{}: not deleted: {error}", self.dir.display());
        }
    }
}
