//! Quick checks of the repository's own files, for which no cluster runs: sources, manifests, formats and the corpus of the fuzzer.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod breaks;
mod deploy;
mod formats;
mod hostile;
mod links;
mod tidy;
