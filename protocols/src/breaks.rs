//! Deliberate breaks: places where the code does one thing wrong if it is told to by name, so that the
//! simulator can show that it would notice.
//!
//! In a release build every site is `if false`, and nothing of it is left in the binary. In others the
//! environment variable `BREAK` names the one that is broken in this process.

#[cfg(debug_assertions)]
mod switch {
    use std::sync::OnceLock;
    use std::sync::atomic::{AtomicBool, Ordering};

    static NAME: OnceLock<Option<String>> = OnceLock::new();
    static MET: AtomicBool = AtomicBool::new(false);

    /// Whether this process is broken at the site of that name.
    pub fn is(name: &str) -> bool {
        let broken = NAME.get_or_init(|| std::env::var("BREAK").ok()).as_deref() == Some(name);
        if broken {
            MET.store(true, Ordering::Relaxed);
        }
        broken
    }

    /// Whether the site that is broken was ever passed: if not, its name is a typing error.
    pub fn met() -> bool {
        MET.load(Ordering::Relaxed)
    }
}

#[cfg(debug_assertions)]
pub use switch::{is, met};

/// Whether this process is broken at the site of that name: never, in a release build.
#[cfg(not(debug_assertions))]
#[must_use]
pub const fn is(_name: &str) -> bool {
    false
}

/// Whether the site that is broken was ever passed: a release build has none.
#[cfg(not(debug_assertions))]
#[must_use]
pub const fn met() -> bool {
    false
}
