//! What a pod says, and with which exit code it ends, when it cannot use its directory.
//!
//! Following the advice must lose nothing. So a failed system call is never called damage, and a refill is advised only
//! where other pods can give one.

use crate::config::Config;
use kassa_fabric::identity::IdentityError;
use kassa_storage::{OpenError, lacks_room};
use kassa_terminal::fail::{self, Failure};
use std::fmt::Display;
use std::io::{self, ErrorKind};
use std::path::Path;

/// The failure for data that is damaged, incomplete or out of date. `what` says what was found.
pub fn damaged(config: &Config, what: impl Display) -> Failure {
    let advice = match config.replicas {
        1 => "Keep this directory: it has the only copy of its shards, so no pod can refill it. Restore a backup, or see \
              `kassa recover --help` if only the log is damaged"
            .to_owned(),
        2 => "Keep all directories: with two replicas, no majority is left that could refill this pod. Stop all pods, and see \
              `kassa recover --help`"
            .to_owned(),
        _ => format!(
            "Keep this directory, since it may have the last copy of some data. If the other pods sell, move it away, start \
             this pod, and run `kassa replace --pod {}`. Otherwise restore a backup, or see `kassa recover --help`",
            config.pod.0
        ),
    };
    fail::refused(format!("{what}. {advice}"))
}

pub fn of_store(config: &Config, error: &OpenError) -> Failure {
    match error.system_error() {
        Some(cause) => failed_call(error, cause),
        None if error.is_damage() => damaged(config, error),
        None => fail::refused(error.to_string()),
    }
}

pub fn of_identity(config: &Config, error: IdentityError) -> Failure {
    match error {
        IdentityError::Configuration(why) => fail::usage(why),
        IdentityError::Io { path, source } => of_io(&path, &source),
        IdentityError::OtherVersion(why) => fail::refused(why),
        IdentityError::Refused(why) => damaged(config, why),
    }
}

pub fn of_io(path: &Path, error: &io::Error) -> Failure {
    failed_call(format!("{}: {error}: mend the disk or its permissions", path.display()), error)
}

/// A disk that is full or has failed may work at the next start, so its exit code allows a restart. A wrong path or
/// permission stays wrong.
fn failed_call(what: impl Display, cause: &io::Error) -> Failure {
    let is_lasting = matches!(
        cause.kind(),
        ErrorKind::PermissionDenied
            | ErrorKind::NotFound
            | ErrorKind::NotADirectory
            | ErrorKind::IsADirectory
    );
    let advice = if lacks_room(cause) {
        ""
    } else if is_lasting {
        ". This is no sign of damaged data: check the path, its mount and its owner, and start this pod again"
    } else {
        ". This is no sign of damaged data. If the file system has shut down or become read-only, mount it anew. Then start \
         this pod again"
    };
    fail::disk(format!("{what}{advice}"), !is_lasting)
}
