//! `torture --json` and `compare --json` have the fields that they had in the releases. Each needs a whole run, so they are
//! apart from the other tests of `tests/released`.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking, and these files are nothing else")]

#[path = "released/corrected.rs"]
mod corrected;
#[path = "released/ports.rs"]
mod ports;
#[path = "released/release.rs"]
mod release;
#[path = "released/surface/today.rs"]
mod today;

use today::Today;

#[test]
fn torture_reports_the_released_fields() {
    Today::record("torture").assert_has_fields(&["torture.json"]);
}

#[test]
fn compare_reports_the_released_fields() {
    Today::record("compare").assert_has_fields(&["compare.json"]);
}
