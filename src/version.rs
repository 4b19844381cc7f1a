//! The commit of this build. Only this crate is compiled with the commit, so that a new commit does not rebuild the others.

use kassa_contract::level::Build;
use kassa_runtime::version::COMMIT;

/// Tells the other crates the commit, which pods show in their status and their metrics.
pub(crate) fn register_commit() {
    if let Some(commit) = option_env!("GIT_COMMIT").filter(|commit| !commit.is_empty()) {
        COMMIT.get_or_init(|| commit);
    }
}

#[must_use]
pub fn build() -> Build {
    register_commit();
    kassa_runtime::version::build()
}
