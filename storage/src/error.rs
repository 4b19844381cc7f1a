//! The errors of each boundary: opening, reading, committing. Each text is one line that says what is wrong, and with which
//! file. It names a remedy only if that fits every cluster: whether damage can be refilled is for the caller to say.

use std::io;
use std::path::{Path, PathBuf};

/// Why a store was not opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error("{} is in use by another process: stop that one first", dir.display())]
    Locked { dir: PathBuf },
    #[error(
        "{} has format {found}, and this kassa knows {known}: start the pod with the kassa that wrote it{}",
        dir.display(), if found > known { ", a newer release" } else { "" }
    )]
    OtherFormat { dir: PathBuf, found: u32, known: u32 },
    #[error("{} is not a store, and not empty: give another directory", dir.display())]
    Foreign { dir: PathBuf },
    #[error("{} is no file of kassa, and keeps its store from opening: move it away", path.display())]
    Stray { path: PathBuf },
    #[error("{} is read from a copy, and no place takes one ({tried}): name a directory in TMPDIR", dir.display())]
    NoPlaceForCopy { dir: PathBuf, tried: String },
    #[error("{} holds no store", dir.display())]
    Missing { dir: PathBuf },
    #[error("{0}")]
    Damaged(#[from] Damage),
    #[error("{}: {source}: mend the disk or its permissions", path.display())]
    Io { path: PathBuf, source: io::Error },
    #[error("{}: the database does not open: {}{}", dir.display(), cause(source), remedy(source))]
    Database { dir: PathBuf, source: fjall::Error },
    #[error("{}: {}", dir.display(), unread(source))]
    Read { dir: PathBuf, source: ReadError },
}

impl OpenError {
    /// Whether opening failed for lack of disk space. Unlike damage, this is temporary and loses no data.
    #[must_use]
    pub fn lacks_room(&self) -> bool {
        self.system_error().is_some_and(lacks_room)
    }

    /// The error of the operating system, if a call failed. Such an error says nothing about the data.
    #[must_use]
    pub fn system_error(&self) -> Option<&io::Error> {
        match self {
            Self::Io { source, .. } => Some(source),
            Self::Database { source, .. } | Self::Read { source: ReadError::Database(source), .. } => {
                system_error(source)
            }
            Self::Locked { .. }
            | Self::OtherFormat { .. }
            | Self::Foreign { .. }
            | Self::Stray { .. }
            | Self::NoPlaceForCopy { .. }
            | Self::Missing { .. }
            | Self::Damaged(_)
            | Self::Read { .. } => None,
        }
    }

    /// Whether the store's files are corrupt or missing.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged(_) | Self::Missing { .. } | Self::Database { .. } | Self::Read { .. })
            && self.system_error().is_none()
    }

    pub(crate) fn io(path: &Path) -> impl FnOnce(io::Error) -> Self + '_ {
        |source| Self::Io { path: path.to_owned(), source }
    }
}

/// Corruption that was found in a file.
#[derive(Debug, thiserror::Error)]
#[error("{}, at byte {offset}: {what}", file.display())]
pub struct Damage {
    pub file: PathBuf,
    /// Bytes from the start of the file; 0 where the file as a whole is meant.
    pub offset: u64,
    pub what: String,
}

impl Damage {
    pub(crate) fn new(file: &Path, offset: u64, what: impl Into<String>) -> Self {
        Self { file: file.to_owned(), offset, what: what.into() }
    }
}

/// Why something could not be read. The pod must stop: it may not go on from guessed state.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("the database cannot be read: {}: start this pod again, which checks its files", cause(.0))]
    Database(#[from] fjall::Error),
    #[error("acknowledged data is missing: {0}")]
    Missing(String),
    #[error("a key that is in the store was taken for missing: start the pod again, and report this")]
    Forgotten,
}

/// Why a batch may not be durable. **Abort the process at once**: the crate's documentation explains why.
#[derive(Debug, thiserror::Error)]
pub enum CommitError {
    #[error(
        "{}: the disk failed or is full: {}: stopping; mend the disk, then start this pod again",
        dir.display(), cause(source)
    )]
    Database { dir: PathBuf, source: fjall::Error },
    #[error("log position {got} does not follow {last}")]
    Position { last: u64, got: u64 },
    #[error("an earlier commit failed")]
    Failed,
}

/// Whether a write failed for want of room: a full disk, a quota, or a limit on the size of files.
#[must_use]
pub fn lacks_room(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge
    )
}

fn io_of(error: &fjall::Error) -> Option<&io::Error> {
    if let fjall::Error::Io(error) | fjall::Error::Storage(fjall::LsmError::Io(error)) = error {
        Some(error)
    } else {
        None
    }
}

/// fjall also reports missing files and undecodable bytes as IO errors. Those are damage.
fn system_error(error: &fjall::Error) -> Option<&io::Error> {
    let is_of_system = |error: &&io::Error| error.raw_os_error().is_some() || lacks_room(error);
    io_of(error).filter(is_of_system).filter(|error| error.kind() != io::ErrorKind::NotFound)
}

/// Describes a read that failed while a store was opened, when another start would not help.
fn unread(error: &ReadError) -> String {
    match error {
        ReadError::Database(error) => {
            format!("the database cannot be read: {}{}", cause(error), remedy(error))
        }
        ReadError::Missing(_) | ReadError::Forgotten => error.to_string(),
    }
}

/// A readable description of a fjall error. fjall's own `Display` prints debug notation.
fn cause(error: &fjall::Error) -> String {
    if matches!(error, fjall::Error::Poisoned) {
        return "an earlier write in the background failed".to_owned();
    }
    io_of(error).map_or_else(|| error.to_string(), io::Error::to_string)
}

fn remedy(error: &fjall::Error) -> &'static str {
    if system_error(error).is_some() { ": mend the disk or its permissions" } else { "" }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::io::Errno;

    #[test]
    fn a_failed_call_inside_the_database_is_no_damage() {
        let errors = |source: fn() -> io::Error| {
            let dir = PathBuf::from("stock");
            [
                OpenError::Database { dir: dir.clone(), source: source().into() },
                OpenError::Read { dir, source: ReadError::Database(source().into()) },
            ]
        };
        for error in errors(|| Errno::IO.into()) {
            assert!(!error.is_damage() && error.to_string().contains("mend the disk"), "{error}");
        }
        let damaged = [errors(|| Errno::NOENT.into()), errors(|| io::ErrorKind::UnexpectedEof.into())];
        for error in damaged.iter().flatten() {
            assert!(error.is_damage() && !error.to_string().contains("mend the disk"), "{error}");
        }
    }
}
