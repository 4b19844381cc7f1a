//! Private copies of stores, for commands that only read. Opening a store writes to it, and the original may be read-only.

use crate::error::OpenError;
use crate::log::{self, Log};
use crate::marker::{self, Marker};
use crate::preflight::{self, Inventory};
use crate::store::{self, Options};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The name of each copy's directory begins with this.
pub const COPY_PREFIX: &str = "kassa-copy-";

/// A store with the contents of another, deleted when dropped. No pod can open the original meanwhile.
pub struct PrivateCopy {
    dir: TempDir,
    _lock: File,
}

/// Where a copy of a store of the pod in `pod_directory` may go, the best place first. A container may have no temporary
/// directory, and only a small `/dev/shm`.
#[must_use]
pub fn places_for_copies(pod_directory: &Path) -> Vec<PathBuf> {
    vec![std::env::temp_dir(), PathBuf::from("/dev/shm"), pod_directory.to_owned()]
}

impl PrivateCopy {
    /// Copies the store in `dir` to the first of the `places` that takes it. First checks the store as a start does, reading
    /// about `table_bytes_max` of its table files. Table files never change, so the copy only links to them.
    pub fn of_store(dir: &Path, table_bytes_max: u64, places: &[PathBuf]) -> Result<Self, OpenError> {
        Ok(Self::inspected(dir, table_bytes_max, places)?.0)
    }

    pub(crate) fn inspected(
        dir: &Path,
        table_bytes_max: u64,
        places: &[PathBuf],
    ) -> Result<(Self, Marker, Inventory), OpenError> {
        let lock = store::lock(dir)?;
        let Some(marker) = Marker::read(dir)? else { return Err(store::unmarked(dir)?) };
        let inventory = preflight::inspect(dir, marker, false, table_bytes_max, None)?;
        let files = preflight::files_of(dir)?;
        let whole = files.copied.into_iter().chain([dir.join(marker::FILE)]).map(|path| (path, u64::MAX));
        let copied: Vec<(PathBuf, u64)> = whole.chain(inventory.journals.iter().cloned()).collect();
        let copy = copy_to_first(dir, &files.linked, &copied, places)?;
        Ok((Self { dir: copy, _lock: lock }, marker, inventory))
    }

    /// The same for the log in `dir`.
    pub fn of_log(dir: &Path, places: &[PathBuf]) -> Result<Self, OpenError> {
        let lock = Log::inspect(dir, Options { must_exist: true, ..Options::default() })?.into_lock();
        let copied = [marker::FILE, log::FILE].map(|name| (dir.join(name), u64::MAX));
        Ok(Self { dir: copy_to_first(dir, &[], &copied, places)?, _lock: lock })
    }

    #[must_use]
    pub fn path(&self) -> &Path {
        self.dir.path()
    }
}

/// Of each of the `copied` files, at most the given number of bytes is taken.
fn copy_to_first(
    dir: &Path,
    linked: &[PathBuf],
    copied: &[(PathBuf, u64)],
    places: &[PathBuf],
) -> Result<TempDir, OpenError> {
    let copy_to = |place: &Path| -> io::Result<TempDir> {
        let copy = tempfile::Builder::new().prefix(COPY_PREFIX).tempdir_in(place)?;
        let target = |path: &Path| {
            let to = copy.path().join(path.strip_prefix(dir).expect("a file of the store lies in it"));
            fs::create_dir_all(to.parent().expect("it lies in the copy")).map(|()| to)
        };
        for path in linked {
            std::os::unix::fs::symlink(fs::canonicalize(path)?, target(path)?)?;
        }
        for (path, bytes) in copied {
            // `fs::copy` would keep a file read-only.
            io::copy(&mut File::open(path)?.take(*bytes), &mut File::create(target(path)?)?)?;
        }
        Ok(copy)
    };
    let mut tried = Vec::new();
    for place in places {
        match copy_to(place) {
            Ok(copy) => return Ok(copy),
            Err(error) => tried.push(format!("{}: {}", place.display(), error.kind())),
        }
    }
    Err(OpenError::NoPlaceForCopy { dir: dir.to_owned(), tried: tried.join("; ") })
}
