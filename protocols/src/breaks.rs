//! Deliberate breaks: named bugs that can be switched on, to prove that the simulator detects them.
//!
//! The breaks are in `tests/sim/breaks/replacements.toml`, from where a script puts them into a copy of the tree.
//!
//! In a release build every break compiles to `if false`. In other builds, the environment variable `BREAK` names the
//! one break that is active in this process.

#[cfg(debug_assertions)]
mod switch {
    use std::sync::OnceLock;
    use std::sync::atomic::{AtomicBool, Ordering};

    static NAME: OnceLock<Option<String>> = OnceLock::new();
    static MET: AtomicBool = AtomicBool::new(false);

    /// Whether the break called `name` is active in this process.
    pub fn is(name: &str) -> bool {
        let broken = NAME.get_or_init(|| std::env::var("BREAK").ok()).as_deref() == Some(name);
        if broken {
            MET.store(true, Ordering::Relaxed);
        }
        broken
    }

    /// Whether execution ever reached the active break. If not, its name is probably misspelled.
    pub fn met() -> bool {
        MET.load(Ordering::Relaxed)
    }
}

#[cfg(debug_assertions)]
pub use switch::{is, met};

/// Whether the named break is active. Always false in a release build.
#[cfg(not(debug_assertions))]
#[must_use]
pub const fn is(_name: &str) -> bool {
    false
}

/// Whether execution ever reached an active break. Always false in a release build.
#[cfg(not(debug_assertions))]
#[must_use]
pub const fn met() -> bool {
    false
}
