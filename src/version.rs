//! Which build this is.

use kassa_contract::level::{Build, Level};

#[must_use]
pub fn build() -> Build {
    Build {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: option_env!("GIT_COMMIT").filter(|commit| !commit.is_empty()).unwrap_or("unknown").to_owned(),
        level_max: Level::HIGHEST,
    }
}
