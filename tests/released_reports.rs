//! `torture --json` and `compare --json` have the fields that they had in the releases. Each needs a whole run, so `.ci/long`
//! runs them, and a plain `cargo test` does not.

use kassa_testkit::released::Today;

#[test]
fn torture_reports_the_released_fields() {
    Today::record("torture").assert_has_fields(&["torture.json"]);
}

#[test]
fn compare_reports_the_released_fields() {
    Today::record("compare").assert_has_fields(&["compare.json"]);
}
