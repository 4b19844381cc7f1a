//! The commands that read the books of a running cluster, over the operators' port of any pod that answers.

pub mod export;
pub mod report;
pub mod verdict;
