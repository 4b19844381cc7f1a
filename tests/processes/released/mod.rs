//! What the releases stored and offered to programs still works in this build. tests/released/README.md tells how it was recorded.

mod closed_day;
mod cluster;
mod data;
mod level_3;
mod purchases;
mod readers;
mod surface;
