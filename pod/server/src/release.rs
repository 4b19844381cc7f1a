//! Detects which release wrote a pod's directory. These checks only read, so a refused directory stays unchanged.

use kassa_fabric::identity::{Identity, IdentityError};
use kassa_node::log::Logged;
use kassa_runtime::stores::{JOURNAL, directories};
use kassa_storage::{Log, OpenError, check_format};
use std::path::{Path, PathBuf};

/// The file that marks a data directory of `kassa up`, and holds the size of its cluster.
pub const LAYOUT: &str = "cluster.toml";
/// The version of the storage format that kassa's first release (commit e732328) wrote.
const FIRST_FORMAT: u32 = 1;

/// The error for a pod's directory that another release wrote, in a format that this build cannot open.
#[derive(Debug, thiserror::Error)]
pub enum OtherRelease {
    #[error("{} holds data of release e732328, which has to be converted: {}", .0.display(), how_to_convert(.0))]
    E732328(PathBuf),
    /// A newer release, or a build that was never released. The text names the file and its version.
    #[error("{0}")]
    Unknown(String),
}

/// Checks the versions of the identity file and of each store. An empty or damaged directory passes, and is left to the code that
/// opens it, which describes damage better.
///
/// # Errors
/// If another release wrote the directory.
pub fn require_current(pod: &Path) -> Result<(), OtherRelease> {
    if let Err(IdentityError::OtherVersion(why)) = Identity::read(pod) {
        return Err(OtherRelease::Unknown(why));
    }
    match directories(pod).iter().try_for_each(|store| check_format(store)) {
        Ok(()) => Ok(()),
        Err(OpenError::OtherFormat { found: FIRST_FORMAT, .. }) => Err(OtherRelease::E732328(pod.to_owned())),
        Err(error) => Err(OtherRelease::Unknown(error.to_string())),
    }
}

/// Checks the versions of the identity file, of each store, and of the log's newest record.
///
/// # Errors
/// If another release wrote the directory.
pub fn require_current_with_log(pod: &Path) -> Result<(), OtherRelease> {
    require_current(pod)?;
    let Some((position, record)) = Log::check(&pod.join(JOURNAL)).ok().and_then(|report| report.last) else {
        return Ok(());
    };
    Logged::check_version(position, &record)
        .map_err(|error| OtherRelease::Unknown(format!("{}: {error}", pod.display())))
}

fn how_to_convert(pod: &Path) -> String {
    match pod.parent().filter(|data| data.join(LAYOUT).is_file()) {
        Some(data) => {
            let data =
                kassa_terminal::shell::path(if data.as_os_str().is_empty() { Path::new(".") } else { data });
            format!("stop all pods, and run `kassa up --data {data}` or `kassa convert {data} --into NEW`")
        }
        None => {
            let pod = kassa_terminal::shell::path(pod);
            format!("stop all pods, and run `kassa convert {pod} OTHER-PODS… --into NEW`")
        }
    }
}
