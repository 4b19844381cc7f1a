//! Stores a backup in a directory or an S3 bucket. Implements [`Target`] with the crate `object_store`.

use crate::s3::{self, Bucket, BytesMax};
use bytes::Bytes;
use futures_util::TryStreamExt;
use kassa_books::backup::{Content, Error, FILES, MANIFEST, MANIFEST_BYTES_MAX, Result, Target};
use kassa_runtime::failpoint;
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Failure};
use object_store::local::LocalFileSystem;
use object_store::{
    GetOptions, GetResult, GetResultPayload, ObjectStore, ObjectStoreExt, PutMode, PutResult, UpdateVersion,
};
use percent_encoding::percent_decode_str;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::{fmt, io};

const LOCK: &str = "kassa-backup.lock";

/// The location of a backup, as the user gave it.
#[derive(Debug, PartialEq, Eq)]
pub enum Location {
    Directory(PathBuf),
    Bucket { name: String, prefix: String },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Use {
    Read,
    Write,
}

pub struct Store {
    place: Location,
    backend: Backend,
    /// The manifest's ETag when it was last read or written. `None` if there was no manifest.
    version: RefCell<Option<UpdateVersion>>,
    /// Whether `If-Match` needs the ETag's quotes added or removed. Some servers refuse an ETag in the form in which they sent
    /// it.
    toggles_quotes: Cell<bool>,
}

enum Backend {
    /// A directory has no conditional write, so a lock file keeps a second writer out.
    Directory {
        files: LocalFileSystem,
        _lock: Option<File>,
    },
    Bucket(Box<Bucket>),
}

impl Location {
    /// # Errors
    /// If the text is neither a path nor a URL of a known kind. The error does not quote a URL, which may hold a password.
    pub fn parse(text: &str) -> std::result::Result<Self, Failure> {
        let wrong = |why: &str| {
            Err(fail::usage(format!("the backup's URL {why}\ngive a directory, or s3://BUCKET/PREFIX")))
        };
        let Some((scheme, rest)) = text.split_once("://") else {
            return if text.is_empty() { wrong("is empty") } else { Ok(Self::Directory(text.into())) };
        };
        let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
        match &*scheme.to_ascii_lowercase() {
            "file" if matches!(host, "" | "localhost") => {
                Ok(Self::Directory(format!("/{}", percent_decode_str(path).decode_utf8_lossy()).into()))
            }
            "file" => wrong("needs three slashes, as in file:///mnt/backups"),
            "s3" if host.contains([':', '@']) => wrong(
                "has credentials or a port: put those into AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL",
            ),
            "s3" if host.is_empty() => wrong("names no bucket"),
            "s3" => Ok(Self::Bucket { name: host.to_owned(), prefix: path.trim_matches('/').to_owned() }),
            "http" | "https" => wrong(
                "is the address of a server: a cluster's goes into --url, and that of S3 into AWS_ENDPOINT_URL",
            ),
            _ => wrong("is of an unknown kind"),
        }
    }

    /// # Errors
    /// If the directory cannot be made or is in use, or the settings for S3 are wrong.
    pub fn open(self, purpose: Use) -> std::result::Result<Store, Failure> {
        let backend = match &self {
            Self::Bucket { name, prefix } => {
                let bucket =
                    Bucket::open(name, prefix).map_err(|why| fail::usage(format!("{self}: {why}")))?;
                Backend::Bucket(Box::new(bucket))
            }
            Self::Directory(dir) => {
                let failed = |why: &dyn fmt::Display| fail::impossible(format!("{self}: {why}"));
                let lock = (purpose == Use::Write)
                    .then(|| take_directory(dir))
                    .transpose()
                    .map_err(|why| failed(&why))?;
                fs::read_dir(dir).map_err(|why| failed(&why))?;
                let files = LocalFileSystem::new_with_prefix(dir).map_err(|why| failed(&why))?;
                Backend::Directory { files: files.with_fsync(true), _lock: lock }
            }
        };
        Ok(Store { place: self, backend, version: RefCell::new(None), toggles_quotes: Cell::new(false) })
    }
}

/// Creates the directory, locks it, and deletes the partial files that a killed writer has left.
fn take_directory(dir: &Path) -> io::Result<File> {
    if dir.is_file() {
        return Err(io::Error::other("this is a file, and a backup needs a directory"));
    }
    kassa_storage::durable::create_private_dir(dir)?;
    // A network file system locks only a file that is open for writing.
    let lock = File::options().create(true).append(true).open(dir.join(LOCK))?;
    match lock.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => {
            return Err(io::Error::other("another `kassa backup` writes there: stop that one first"));
        }
        Err(TryLockError::Error(why)) => {
            say(&format!("{} cannot be locked, so let no other backup write there: {why}", dir.display()))
        }
    }
    let mut folders = vec![dir.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // `object_store` writes a file as `NAME#1` or with another number, and then renames it. So such a name is an
            // unfinished write.
            let unfinished = name.split_once('#').filter(|(_, number)| number.parse::<u32>().is_ok());
            if entry.file_type()?.is_dir() {
                folders.extend((folder != dir || name == FILES).then(|| entry.path()));
            } else if unfinished
                .is_some_and(|(name, _)| name == MANIFEST || folder != dir && name.ends_with(".kassa"))
            {
                fs::remove_file(entry.path())?;
            }
        }
    }
    Ok(lock)
}

/// Creates the missing folders of the file `name` in `dir`. `object_store` would let every user enter them.
fn create_folders(dir: &Path, name: &str) -> io::Result<()> {
    let folders = name.match_indices('/').map(|(end, _)| dir.join(&name[..end]));
    folders.filter(|it| !it.exists()).try_for_each(|it| kassa_storage::durable::create_private_dir(&it))
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory(dir) => dir.display().fmt(f),
            Self::Bucket { name, prefix } => write!(f, "s3://{name}/{prefix}"),
        }
    }
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.place.fmt(f)
    }
}

impl Store {
    /// Turns an error into a message for the user. If the backup is the cause, the message begins with the backup's location.
    pub fn failure(&self, error: &Error) -> Failure {
        fail::impossible(match error {
            Error::Cluster(_) | Error::Output(_) | Error::NeedsScan => error.to_string(),
            Error::Unavailable(_) | Error::Damaged(..) | Error::NoSuchTime { .. } | Error::Refused(_) => {
                format!("{self}: {error}")
            }
        })
    }

    /// Fails if the manifest has disappeared. An unmounted volume leaves an empty directory, in which writes would still succeed.
    fn check_mounted(&self) -> Result<()> {
        match &self.place {
            Location::Directory(dir) if !dir.join(MANIFEST).exists() => {
                Err(Error::Damaged(MANIFEST.to_owned(), "is missing".to_owned()))
            }
            Location::Directory(_) | Location::Bucket { .. } => Ok(()),
        }
    }

    fn objects(&self) -> &dyn ObjectStore {
        match &self.backend {
            Backend::Directory { files, .. } => files,
            Backend::Bucket(bucket) => &*bucket.objects,
        }
    }

    /// Opens a file, or returns `None` if there is no such file. A file with more than `bytes_max` bytes is not downloaded.
    async fn get(&self, name: &str, bytes_max: u64) -> Result<Option<GetResult>> {
        let mut options = GetOptions::default();
        options.extensions.insert(BytesMax(bytes_max));
        match self.objects().get_opts(&name.into(), options).await {
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            found => found.map(Some).map_err(|error| self.unavailable(&error)),
        }
    }

    /// Reads a file that [`Self::get`] has opened, unless it has more than `bytes_max` bytes.
    async fn content(&self, found: GetResult, bytes_max: u64) -> Result<Content> {
        let bytes = found.meta.size;
        if bytes > bytes_max {
            return Ok(Content::TooLong { bytes });
        }
        if let GetResultPayload::File(file, _) = found.payload {
            let unreadable =
                |error| Error::Unavailable(format!("{} cannot be read: {error}", found.meta.location));
            return read_file(file, bytes).await.map(Content::Whole).map_err(unreadable);
        }
        found.bytes().await.map(Content::Whole).map_err(|error| self.unavailable(&error))
    }

    async fn put(&self, name: &str, bytes: Bytes) -> Result<PutResult> {
        let written = match &self.backend {
            Backend::Directory { files, .. } => files.put(&name.into(), bytes.into()).await,
            Backend::Bucket(bucket) => bucket.put(name, bytes, PutMode::Overwrite).await,
        };
        written.map_err(|error| self.unavailable(&error))
    }

    async fn put_manifest(&self, bytes: Bytes) -> Result<PutResult> {
        // Check even before a conditional write, because some servers, such as Garage, ignore the condition and report success.
        self.check_unchanged().await?;
        match &self.backend {
            Backend::Directory { .. } => self.put(MANIFEST, bytes).await,
            Backend::Bucket(bucket) => self.replace_in_bucket(bucket, bytes).await,
        }
    }

    /// The version of the stored manifest, if it has exactly these bytes.
    async fn version_with(&self, bytes: &Bytes) -> Result<Option<UpdateVersion>> {
        let size = bytes.len() as u64;
        let Some(found) = self.get(MANIFEST, size).await? else { return Ok(None) };
        let version = version_of(&found);
        let content = self.content(found, size).await?;
        Ok((content == Content::Whole(bytes.clone())).then_some(version))
    }

    /// Fails if the manifest is not the one that this store last read or wrote.
    async fn check_unchanged(&self) -> Result<()> {
        // Use GET, because the answer to a HEAD has no body that could explain an error.
        let found = self.get(MANIFEST, MANIFEST_BYTES_MAX).await?.and_then(|found| found.meta.e_tag);
        if found == self.version.borrow().as_ref().and_then(|it| it.e_tag.clone()) {
            return Ok(());
        }
        // The error is temporary. The next read of the manifest shows whether another writer has taken over.
        Err(Error::Unavailable(format!(
            "{MANIFEST} has changed meanwhile: another `kassa backup` may write there"
        )))
    }

    /// Replaces the manifest by a conditional write. If the write is refused although the manifest is unchanged, retries
    /// with the ETag's quotes added or removed: Ceph and DigitalOcean Spaces refuse the quotes, and R2 requires them.
    async fn replace_in_bucket(&self, bucket: &Bucket, bytes: Bytes) -> Result<PutResult> {
        use object_store::Error::{AlreadyExists, NotImplemented, Precondition};
        let version = self.version.borrow().clone();
        let put = |toggles: bool| {
            let version = version.clone().map(|it| if toggles { toggle_quotes(it) } else { it });
            bucket.put(MANIFEST, bytes.clone(), version.map_or(PutMode::Create, PutMode::Update))
        };
        let refusal = match put(self.toggles_quotes.get()).await {
            // The user has set AWS_CONDITIONAL_PUT=disabled.
            Err(NotImplemented { .. }) => return self.put(MANIFEST, bytes.clone()).await,
            Err(refusal @ (Precondition { .. } | AlreadyExists { .. })) => refusal,
            written => return written.map_err(|error| self.unavailable(&error)),
        };
        self.check_unchanged().await?;
        match put(!self.toggles_quotes.get()).await {
            Ok(written) => {
                self.toggles_quotes.update(|toggles| toggles ^ version.is_some());
                Ok(written)
            }
            Err(error) if matches!(s3::errors::status(&error), Some(304 | 400 | 409 | 412 | 501)) => {
                self.check_unchanged().await?;
                Err(Error::Unavailable(format!(
                    "the server refuses to write {MANIFEST}, though nobody has changed it: {}\n{}",
                    s3::errors::what_failed(&refusal),
                    s3::errors::WITHOUT_CONDITIONS
                )))
            }
            Err(error) => Err(self.unavailable(&error)),
        }
    }

    fn unavailable(&self, error: &object_store::Error) -> Error {
        Error::Unavailable(match self.place {
            Location::Directory(_) => error.to_string(),
            Location::Bucket { .. } => s3::errors::describe(error),
        })
    }
}

fn version_of(found: &GetResult) -> UpdateVersion {
    UpdateVersion { e_tag: found.meta.e_tag.clone(), version: found.meta.version.clone() }
}

fn toggle_quotes(version: UpdateVersion) -> UpdateVersion {
    let toggle = |tag: String| if tag.contains('"') { tag.replace('"', "") } else { format!("\"{tag}\"") };
    UpdateVersion { e_tag: version.e_tag.map(toggle), ..version }
}

/// Reads at most `bytes` bytes of a file, on a blocking thread. If the buffer cannot be allocated, this returns an error.
/// `object_store` would end the process instead.
async fn read_file(file: File, bytes: u64) -> io::Result<Bytes> {
    let mut buffer = Vec::new();
    buffer.try_reserve_exact(bytes.try_into().unwrap_or(usize::MAX))?;
    let read = tokio::task::spawn_blocking(move || file.take(bytes).read_to_end(&mut buffer).map(|_| buffer));
    Ok(read.await??.into())
}

impl Target for Store {
    async fn read(&self, name: &str, bytes_max: u64) -> Result<Option<Content>> {
        let found = self.get(name, bytes_max).await?;
        if name == MANIFEST {
            self.version.replace(found.as_ref().map(version_of));
        }
        let Some(found) = found else { return Ok(None) };
        self.content(found, bytes_max).await.map(Some)
    }

    async fn write(&self, name: &str, bytes: Bytes) -> Result<()> {
        self.check_mounted()?;
        if let Location::Directory(dir) = &self.place {
            create_folders(dir, name).map_err(|error| Error::Unavailable(format!("{name}: {error}")))?;
        }
        self.put(name, bytes).await?;
        self.check_mounted()?;
        failpoint::hit("backup.file-written");
        Ok(())
    }

    async fn replace_manifest(&self, bytes: Bytes) -> Result<()> {
        // These bytes have the writer's own number, so nobody else has written them.
        self.claim_manifest(bytes).await.map(drop)
    }

    async fn claim_manifest(&self, bytes: Bytes) -> Result<bool> {
        if bytes.len() as u64 > MANIFEST_BYTES_MAX {
            return Err(Error::Refused(format!(
                "{MANIFEST} would grow beyond the {MANIFEST_BYTES_MAX} bytes that a restore reads: back up to a new place"
            )));
        }
        failpoint::hit("backup.before-manifest");
        let written = self.put_manifest(bytes.clone()).await;
        let is_confirmed = written.is_ok();
        let version = match (written, &self.backend) {
            (Ok(written), _) => written.into(),
            // The server may have stored the manifest, and its answer was lost.
            (Err(error), Backend::Bucket(_)) => self.version_with(&bytes).await?.ok_or(error)?,
            // After a failed fsync, a file can be read although it is not durable.
            (Err(error), Backend::Directory { .. }) => return Err(error),
        };
        self.version.replace(Some(version));
        failpoint::hit("backup.after-manifest");
        Ok(is_confirmed)
    }

    async fn list(&self) -> Result<Vec<String>> {
        Ok(self.sizes().await?.into_keys().collect())
    }

    async fn sizes(&self) -> Result<BTreeMap<String, u64>> {
        let sizes = self.objects().list(Some(&FILES.into())).map_ok(|it| (it.location.to_string(), it.size));
        sizes.try_collect().await.map_err(|error| self.unavailable(&error))
    }

    async fn delete(&self, name: &str) -> Result<()> {
        match self.objects().delete(&name.into()).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => {}
            Err(error) => return Err(self.unavailable(&error)),
        }
        failpoint::hit("backup.file-deleted");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[tokio::test]
    async fn a_file_that_is_longer_than_allowed_is_not_read() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("file"), "12345").unwrap();
        let store = Location::Directory(dir.path().into()).open(Use::Read).unwrap();
        assert_eq!(store.read("file", 4).await, Ok(Some(Content::TooLong { bytes: 5 })));
        assert_eq!(store.read("file", 5).await, Ok(Some(Content::Whole("12345".into()))));
    }

    #[tokio::test]
    async fn no_manifest_is_written_that_would_not_be_read() {
        let dir = tempfile::tempdir().unwrap();
        let store = Location::Directory(dir.path().into()).open(Use::Write).unwrap();
        let too_long = Bytes::from(vec![b' '; usize::try_from(MANIFEST_BYTES_MAX).unwrap() + 1]);
        let longest = too_long.slice(1..);
        store.replace_manifest(longest.clone()).await.unwrap();
        assert_matches!(store.replace_manifest(too_long).await, Err(Error::Refused(_)));
        assert!(store.read(MANIFEST, MANIFEST_BYTES_MAX).await == Ok(Some(Content::Whole(longest))));
    }

    #[test]
    fn a_place_is_a_path_or_a_url_and_no_error_quotes_a_password() {
        let bucket = |prefix: &str| Location::Bucket { name: "shop".to_owned(), prefix: prefix.to_owned() };
        for (text, place) in [
            ("backups/a b", Location::Directory("backups/a b".into())),
            ("file:///mnt/a%20b", Location::Directory("/mnt/a b".into())),
            ("s3://shop", bucket("")),
            ("S3://shop/kassa/daily/", bucket("kassa/daily")),
        ] {
            assert_eq!(Location::parse(text).unwrap(), place);
        }
        for text in [
            "",
            "s3://",
            "s3://key:hidden@shop/a",
            "s3://key:hid/den@shop",
            "https://key:hidden@host",
            "gs://shop",
            "file://mnt",
        ] {
            let error = Location::parse(text).unwrap_err().to_string();
            assert!(error.starts_with("the backup's URL") && !error.contains("hid"), "{error}");
        }
    }
}
