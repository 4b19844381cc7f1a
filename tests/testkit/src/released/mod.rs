//! The files that were recorded of each release.

mod corrected;
mod json;
mod today;

pub use json::contains;
pub use today::{Fields, Today};

use crate::command::expect;
use crate::files::{entries, files, project, read};
use corrected::CORRECTED;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A recorded file.
pub struct Recorded {
    /// Such as `502ec2a/killed.tar.gz`.
    pub name: String,
    pub path: PathBuf,
}

/// The files of all releases whose names end so. There is at least one.
pub fn recorded(ending: &str) -> Vec<Recorded> {
    let root = project("tests/released");
    let is_commit = |path: &PathBuf| {
        path.file_name().unwrap().as_encoded_bytes().iter().all(u8::is_ascii_hexdigit) && path.is_dir()
    };
    let files = entries(&root).into_iter().filter(is_commit).flat_map(|release| files(&release));
    let named =
        files.map(|path| Recorded { name: path.strip_prefix(&root).unwrap().display().to_string(), path });
    let found: Vec<Recorded> = named.filter(|file| file.name.ends_with(ending)).collect();
    assert!(!found.is_empty(), "no release has a file that ends in {ending}");
    found
}

/// Unpacks a recorded data directory, and takes the upgrade step for its `kassa.toml`: a key of e732328 no longer exists.
pub fn unpack(archive: impl AsRef<Path>, directory: &Path) {
    expect(0, Command::new("tar").arg("-xzf").arg(archive.as_ref()).current_dir(directory));
    let config = directory.join("kassa.toml");
    std::fs::write(&config, read(&config).replace("limits.dirty_records_max = 16", "")).unwrap();
}

/// Fails if `broken` finds anything in a release's file of this name.
#[track_caller]
pub fn assert_kept(ending: &str, mut broken: impl FnMut(&str) -> Vec<String>) {
    let mut report = String::new();
    for file in recorded(ending) {
        let text = read(&file.path);
        assert!(!text.is_empty(), "{} is empty", file.name);
        let is_corrected = |what: &String| {
            CORRECTED.iter().any(|(name, beginning)| file.name.contains(name) && what.starts_with(beginning))
        };
        for what in broken(&text).iter().filter(|what| !is_corrected(what)) {
            report += &format!("\n{}: {what}", file.name);
        }
    }
    assert!(report.is_empty(), "this was released, and is gone or has changed:{report}");
}
