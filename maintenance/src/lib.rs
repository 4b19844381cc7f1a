//! Works on a shop's data outside of a running pod.

pub mod certificates;
pub mod convert;
pub mod data;
mod s3;
pub mod target;
