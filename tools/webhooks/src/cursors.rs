//! The state directory. It holds a lock, and one file that records how far each part of the feed has been delivered.
//!
//! The file is written at the first start, and is only ever replaced whole. So a crash leaves an old or a new version, and a
//! missing file means a first run, or that the directory was lost.

use super::PARTS;
use anyhow::Context;
use kassa_storage::durable;
use kassa_terminal::fail;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tracing::info;

const FILE: &str = "cursors.json";
const NEW_FILE: &str = "cursors.json.new";
const LOCK_FILE: &str = "lock";

/// The position at which reading continues in one part of the feed, sent as the query parameter `from` or `cursor`. Positions
/// are saved on disk, so later releases must be able to read this format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Position {
    From(String),
    Cursor(String),
}

impl Position {
    pub fn now() -> Self {
        Self::From("now".to_owned())
    }
}

#[derive(Clone)]
pub struct Cursors {
    directory: PathBuf,
    positions: Arc<Mutex<[Position; PARTS]>>,
    _lock: Arc<File>,
}

impl Cursors {
    /// Locks the directory until the process ends, and loads the saved positions. If none are saved, all parts of the feed
    /// begin at `start`.
    pub fn open(directory: &Path, start: Option<&Position>) -> anyhow::Result<Self> {
        let shown = directory.display();
        let unusable = || format!("the state directory {shown} cannot be used");
        let lock =
            durable::create_private_dir(directory).and_then(|()| File::create(directory.join(LOCK_FILE)));
        let lock = lock.with_context(unusable)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let what = format!(
                    "another `kassa webhooks` uses {shown}: stop it, or give this one its own `state`"
                );
                return Err(fail::impossible(what).into());
            }
            Err(TryLockError::Error(error)) => return Err(error).with_context(unusable),
        }
        let positions = match (fs::read(directory.join(FILE)), start) {
            (Ok(bytes), _) => serde_json::from_slice(&bytes).map_err(|error| {
                fail::impossible(format!("{shown}/{FILE} is damaged: {error}\n{}", how_to_reset(directory)))
            })?,
            (Err(error), Some(start)) if error.kind() == ErrorKind::NotFound => {
                info!("{shown} has no cursors yet, so delivery begins at `feed.from`");
                let positions = std::array::from_fn(|_| start.clone());
                write(directory, &positions).with_context(unusable)?;
                positions
            }
            (Err(error), _) => return Err(error).with_context(unusable),
        };
        Ok(Self {
            directory: directory.to_owned(),
            positions: Arc::new(Mutex::new(positions)),
            _lock: lock.into(),
        })
    }

    pub fn get(&self, part: usize) -> Position {
        self.positions.lock()[part].clone()
    }

    /// Saves the position of one part of the feed, and waits until it is synced to the disk.
    pub async fn save(&self, part: usize, position: Position) -> anyhow::Result<()> {
        let cursors = self.clone();
        let saved = tokio::task::spawn_blocking(move || {
            let mut positions = cursors.positions.lock();
            positions[part] = position;
            write(&cursors.directory, &positions)
        });
        saved.await?.with_context(|| format!("the cursors cannot be saved in {}", self.directory.display()))
    }
}

/// Whether the directory has no saved cursors. If it cannot be read, [`Cursors::open`] names the cause.
pub fn are_missing(directory: &Path) -> bool {
    matches!(directory.join(FILE).try_exists(), Ok(false))
}

/// Tells an operator how to start over when the saved cursors are damaged or refused.
pub fn how_to_reset(directory: &Path) -> String {
    format!(
        "if `feed.url` is right, set `feed.from` to a time before the last event that the receiver has, and delete {} or \
         name a new directory in `state`; the receiver may then get events again",
        directory.join(FILE).display()
    )
}

fn write(directory: &Path, positions: &[Position; PARTS]) -> io::Result<()> {
    let json = serde_json::to_vec(positions)?;
    durable::replace(&directory.join(FILE), &directory.join(NEW_FILE), &json, durable::DEFAULT_MODE)
}
