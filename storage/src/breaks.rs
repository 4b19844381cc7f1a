//! Deliberate breaks: named bugs that can be switched on, to prove that tests detect them.
//! `tests/sim/cluster/README.md` lists them.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

static NAME: LazyLock<Option<String>> = LazyLock::new(|| std::env::var("BREAK").ok());
static MET: AtomicBool = AtomicBool::new(false);

/// Whether the environment variable `BREAK` activates the break called `name`. Always false in a release build.
#[allow(dead_code, reason = "only the copy of the tree that has the breaks calls this")]
pub(crate) fn is(name: &str) -> bool {
    let broken = cfg!(debug_assertions) && NAME.as_deref() == Some(name);
    if broken {
        MET.store(true, Relaxed);
    }
    broken
}

/// Whether execution ever reached the break that `BREAK` names.
pub fn met() -> bool {
    MET.load(Relaxed)
}
