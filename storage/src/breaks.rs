//! Deliberate breaks, which this crate's unit tests have to notice. `tests/sim/README.md` lists them.

/// Whether the environment variable `BREAK` names this one. Outside of unit tests it is always false.
pub fn is(name: &str) -> bool {
    cfg!(test) && std::env::var_os("BREAK").is_some_and(|broken| broken == name)
}
