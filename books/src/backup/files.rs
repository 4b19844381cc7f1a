//! Reads and writes the files of a backup. A file is written once, and its size and checksum are verified at every read.

use super::format::{File, Manifest, Part, sha256};
use super::{Error, FILES, MANIFEST, Result, Target};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::cell::{Cell, RefCell};

/// Reads the backup's manifest. Returns `None` if the target has none.
pub async fn read_manifest(target: &impl Target) -> Result<Option<Manifest>> {
    target.read(MANIFEST).await?.map(|stored| Manifest::decode(&stored)).transpose()
}

/// Like [`read_manifest`], but a missing manifest counts as damage if other files of a backup are there.
pub async fn find_manifest(target: &impl Target) -> Result<Option<Manifest>> {
    match read_manifest(target).await? {
        None if target.list().await?.iter().any(|name| writer_of(name).is_some()) => Err(missing(MANIFEST)),
        found => Ok(found),
    }
}

pub fn missing(name: &str) -> Error {
    Error::Damaged(name.to_owned(), "is missing".to_owned())
}

/// Reads a file, and verifies its size and its checksum.
pub async fn read_checked(target: &impl Target, file: &File) -> Result<bytes::Bytes> {
    let stored = target.read(&file.name).await?.ok_or_else(|| missing(&file.name))?;
    let problem = if stored.len() as u64 != file.bytes {
        format!("has {} bytes, and was written with {}", stored.len(), file.bytes)
    } else if sha256(&stored) != file.sha256 {
        "was changed: its SHA-256 sum differs".to_owned()
    } else {
        return Ok(stored);
    };
    Err(Error::Damaged(file.name.clone(), problem))
}

pub async fn read<T: DeserializeOwned>(target: &impl Target, file: &File) -> Result<T> {
    let undecodable = |why| Error::Damaged(file.name.clone(), format!("cannot be decoded: {why}"));
    postcard::from_bytes(&read_checked(target, file).await?).map_err(undecodable)
}

/// Reads these index files, and returns the parts (data files) that they list, in order.
pub async fn read_indexes<'a>(
    target: &impl Target,
    indexes: impl IntoIterator<Item = &'a File>,
) -> Result<Vec<Part>> {
    let mut parts = Vec::new();
    for index in indexes {
        parts.extend(read::<Vec<Part>>(target, index).await?);
    }
    Ok(parts)
}

/// Returns the number of the backup process (the writer) that made a file, whose name ends in `WRITER-COUNT.kassa`. `None`
/// if the file is not one of kassa's.
pub fn writer_of(name: &str) -> Option<u64> {
    let (writer, number) =
        name.strip_prefix(FILES)?.rsplit_once('/')?.1.strip_suffix(".kassa")?.split_once('-')?;
    number.parse::<u64>().ok().and(writer.parse().ok())
}

/// Writes new files to a backup, and remembers their names so that a failed attempt can delete them. The files become part
/// of the backup only once the manifest lists them.
pub struct NewFiles<'a, T> {
    target: &'a T,
    writer: u64,
    /// How many files this backup process has started to write. The count makes each file's name unique.
    count: &'a Cell<u64>,
    begun: RefCell<Vec<String>>,
    bytes: Cell<u64>,
}

impl<'a, T: Target> NewFiles<'a, T> {
    pub fn new(target: &'a T, writer: u64, count: &'a Cell<u64>) -> Self {
        Self { target, writer, count, begun: RefCell::default(), bytes: Cell::new(0) }
    }

    pub const fn target(&self) -> &'a T {
        self.target
    }

    pub const fn bytes(&self) -> u64 {
        self.bytes.get()
    }

    pub async fn write(&self, folder: &str, content: &impl Serialize) -> Result<File> {
        self.count.set(self.count.get() + 1);
        let name = format!("{FILES}/{folder}/{:06}-{:09}.kassa", self.writer, self.count.get());
        let stored = postcard::to_allocvec(content).expect("the content of a file serializes");
        let file = File { name, bytes: stored.len() as u64, sha256: sha256(&stored) };
        self.begun.borrow_mut().push(file.name.clone());
        self.target.write(&file.name, stored.into()).await?;
        self.bytes.set(self.bytes.get() + file.bytes);
        Ok(file)
    }

    /// Deletes the new files if `result` is an error, so that failed attempts do not fill the target. The next writer deletes any
    /// file that remains.
    pub async fn unless_failed<R>(&self, result: Result<R>) -> Result<R> {
        if result.is_err() {
            for name in self.begun.take() {
                if self.target.delete(&name).await.is_err() {
                    break;
                }
            }
        }
        result
    }
}
