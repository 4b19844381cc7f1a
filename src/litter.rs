//! Files that others leave in a directory, such as `lost+found`. Whatever lists a directory passes over them.

pub use kassa_storage::litter::entries;
