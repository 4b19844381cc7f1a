//! Reads and writes the files of a backup. A file is written once, and its size and checksum are verified at every read.
//!
//! A file of format 2 is a raw DEFLATE stream (RFC 1951). Its size and checksum are those of the compressed bytes.

use super::format::{File, Manifest, sha256};
use super::{Content, Error, FILES, MANIFEST, MANIFEST_BYTES_MAX, Result, Target};
use bytes::Bytes;
use miniz_oxide::{deflate, inflate};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::cell::{Cell, RefCell};

/// The fastest DEFLATE level. Records consist largely of hashes, which do not compress, so higher levels save little.
const COMPRESSION_LEVEL: u8 = 1;

/// Reads the backup's manifest. Returns `None` if the target has none.
pub async fn read_manifest(target: &impl Target) -> Result<Option<Manifest>> {
    match target.read(MANIFEST, MANIFEST_BYTES_MAX).await? {
        None => Ok(None),
        Some(Content::Whole(stored)) => Manifest::decode(&stored).map(Some),
        Some(Content::TooLong { bytes }) => Err(Error::Damaged(
            MANIFEST.to_owned(),
            format!("has {bytes} bytes, and a manifest has at most {MANIFEST_BYTES_MAX}"),
        )),
    }
}

/// Like [`read_manifest`], but a missing manifest counts as damage if other files of a backup are there.
pub async fn find_manifest(target: &impl Target) -> Result<Option<Manifest>> {
    match read_manifest(target).await? {
        None if target.list().await?.iter().any(|name| serial_of(name).is_some()) => Err(missing(MANIFEST)),
        found => Ok(found),
    }
}

pub fn missing(name: &str) -> Error {
    Error::Damaged(name.to_owned(), "is missing".to_owned())
}

/// Reads a file, and verifies its size and its checksum.
pub async fn read_checked(target: &impl Target, file: &File) -> Result<Bytes> {
    let content = target.read(&file.name, file.bytes).await?.ok_or_else(|| missing(&file.name))?;
    let size = content.size();
    let problem = match content {
        Content::Whole(stored) if size == file.bytes => {
            if sha256(&stored) == file.sha256 {
                return Ok(stored);
            }
            "was changed: its SHA-256 sum differs".to_owned()
        }
        Content::Whole(_) | Content::TooLong { .. } => {
            format!("has {size} bytes, and was written with {}", file.bytes)
        }
    };
    Err(Error::Damaged(file.name.clone(), problem))
}

/// Reads and verifies a file, and decompresses it if it is compressed.
pub async fn read_plain(target: &impl Target, file: &File) -> Result<Bytes> {
    let stored = read_checked(target, file).await?;
    if !file.is_compressed() {
        return Ok(stored);
    }
    let size = usize::try_from(file.plain_bytes()).unwrap_or_default();
    // The spare byte lets the decoder reach the stream's end without running out of room.
    let mut plain = vec![0; size + 1];
    if inflate::decompress_slice_iter_to_slice(&mut plain, [&*stored].into_iter(), false, true) != Ok(size) {
        return Err(Error::Damaged(file.name.clone(), "cannot be decompressed".to_owned()));
    }
    plain.truncate(size);
    Ok(plain.into())
}

pub async fn read<T: DeserializeOwned>(target: &impl Target, file: &File) -> Result<T> {
    let undecodable = |_| Error::Damaged(file.name.clone(), "cannot be decoded".to_owned());
    postcard::from_bytes(&read_plain(target, file).await?).map_err(undecodable)
}

/// The numbers in a file's name. They order the files by when they were begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Serial {
    /// The number of the backup process that made the file.
    pub writer: u64,
    pub count: u64,
}

/// Returns `None` if the file is not one of kassa's.
pub fn serial_of(name: &str) -> Option<Serial> {
    let stem = name.strip_prefix(FILES)?.rsplit_once('/')?.1.strip_suffix(".kassa")?;
    let (numbers, size) = stem.split_once(".z").unwrap_or((stem, "0"));
    let (writer, count) = size.parse::<u64>().ok().and(numbers.split_once('-'))?;
    Some(Serial { writer: writer.parse().ok()?, count: count.parse().ok()? })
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
        let stem = format!("{FILES}/{folder}/{:06}-{:09}", self.writer, self.count.get());
        let plain = postcard::to_vec(content).expect("the content of a file serializes");
        let name = format!("{stem}.z{}.kassa", plain.len());
        let stored = deflate::compress_to_vec(&plain, COMPRESSION_LEVEL);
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
