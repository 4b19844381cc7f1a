//! The commands that read the books of a running cluster or of a backup.

pub mod export;
pub mod report;
mod source;
pub mod verdict;
