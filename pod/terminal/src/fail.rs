//! How a command ends: exit codes, and errors of one or two lines.

use std::process::ExitCode;

/// Stable exit codes that scripts can rely on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// The command succeeded.
    Done,
    /// The command ran, and found a problem.
    Wrong,
    /// The arguments or the configuration are invalid.
    Usage,
    /// The command could not do its work, for example because a port is taken or the cluster is unreachable.
    Impossible,
    /// A pod's disk is refused: damaged, replaced, or older than what it has acknowledged.
    Refused,
    /// A broken invariant or a failed persist: the process stopped itself.
    Broken,
}

impl Exit {
    #[must_use]
    pub const fn code(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Wrong => 1,
            Self::Usage => 2,
            Self::Impossible => 3,
            Self::Refused => crate::exit::REFUSED,
            Self::Broken => crate::exit::BROKEN,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit.code())
    }
}

/// An error that knows its exit code; any other error is [`Exit::Impossible`].
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    pub exit: Exit,
    message: String,
}

/// An error in the arguments or the configuration. The message should name the flag or file, and the fix.
#[must_use]
pub fn usage(message: impl Into<String>) -> Failure {
    Failure { exit: Exit::Usage, message: message.into() }
}

/// An error that kept the command from doing its work, such as an unreachable cluster.
#[must_use]
pub fn impossible(message: impl Into<String>) -> Failure {
    Failure { exit: Exit::Impossible, message: message.into() }
}

/// An error saying that a pod's disk must not be used.
#[must_use]
pub fn refused(message: impl Into<String>) -> Failure {
    Failure { exit: Exit::Refused, message: message.into() }
}

/// A disk error. A full disk gives [`Exit::Broken`], after which `kassa up` restarts the pod. Any other error gives
/// [`Exit::Refused`], which is final.
#[must_use]
pub fn disk(message: impl Into<String>, lacks_room: bool) -> Failure {
    let exit = if lacks_room { Exit::Broken } else { Exit::Refused };
    Failure { exit, message: message.into() }
}

/// The exit code for `error`.
#[must_use]
pub fn exit_of(error: &anyhow::Error) -> Exit {
    error.downcast_ref::<Failure>().map_or(Exit::Impossible, |failure| failure.exit)
}
