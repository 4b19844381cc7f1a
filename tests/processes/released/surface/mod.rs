//! What programs saw of a release, they see of this build: routes, commands, flags, keys, metrics and fields. More is fine.

mod command_line;
mod openapi;

use kassa_testkit::released::{Fields, Today, assert_kept};
use kassa_testkit::{heavy_turn, read};
use std::collections::BTreeSet;

/// What `tests/record/surface.sh` keeps of a running cluster. `tests/released_reports.rs` has the slower commands.
const DOCUMENTS: [&str; 18] = [
    "audit.json",
    "bench.json",
    "bench-compare.json",
    "bench-rate.json",
    "doctor.json",
    "export-customers.json",
    "export-entries.json",
    "export-items.json",
    "export-orders.json",
    "get-lookup.json",
    "get-status.json",
    "get-today.json",
    "replace.json",
    "report.json",
    "status.json",
    "status-down.json",
    "trace.json",
    "trace-list.json",
];

#[test]
fn a_cluster_shows_the_released_fields_and_metrics() {
    let _turn = heavy_turn();
    let today = Today::record("cluster");
    today.assert_has_fields(&DOCUMENTS);
    let found = metrics(&read(&today.file("metrics.txt")));
    assert_kept("surface/metrics.txt", |text| metrics(text).difference(&found).cloned().collect());
    let columns = read(&today.file("export-columns.txt"));
    assert_kept("surface/export-columns.txt", |text| {
        text.lines().filter(|header| !keeps_columns(&columns, header)).map(str::to_owned).collect()
    });
}

/// Whether one of today's headers of CSV begins with all columns of the released one.
fn keeps_columns(today: &str, released: &str) -> bool {
    today.lines().any(|header| format!("{header},").starts_with(&format!("{released},")))
}

/// The type of each metric, each of its series' names, and each label with its values.
fn metrics(page: &str) -> BTreeSet<String> {
    let mut facts = BTreeSet::new();
    for line in page.lines() {
        if let Some(typed) = line.strip_prefix("# TYPE ") {
            facts.insert(typed.to_owned());
        } else if let Some((series, _)) = line.rsplit_once(' ').filter(|_| !line.starts_with('#')) {
            let (name, labels) = series.split_once('{').unwrap_or((series, ""));
            facts.insert(name.to_owned());
            for label in labels.split("\",").filter(|label| !label.is_empty()) {
                let (label, value) = label.trim_end_matches("\"}").split_once("=\"").unwrap();
                facts.insert(format!("{name} {label}"));
                // The values of the others depend on the build, and on the requests of the run.
                if !["version", "commit", "route", "code"].contains(&label) {
                    facts.insert(format!("{name} {label}={value}"));
                }
            }
        }
    }
    facts
}

#[test]
fn fields_may_come_and_may_not_go_or_change() {
    let released = Fields::of(r#"{"a": 1, "b": 1.5, "c": [{"d": "x"}], "e": {"7": true}, "f": null}"#);
    for (today, broken) in [
        (r#"{"a": 2, "b": 2, "c": [{"d": "y", "new": 1}], "e": {"8": false}, "f": "x", "new": 1}"#, &[][..]),
        (r#"{"a": 2, "b": 2.5, "c": [], "e": {}, "f": null}"#, &[]),
        (r#"{"a": 2.5, "b": "2", "c": [{}], "e": {"8": 1}}"#, &[".a", ".b", ".c[].d", ".e[]", ".f"]),
        (r#"{"a": 2, "b": 2.5, "c": {}, "f": null}"#, &[".c", ".e"]),
    ] {
        let lacking = Fields::of(today).lacks(&released);
        assert_eq!(
            lacking.iter().map(|line| line.split(':').next().unwrap()).collect::<Vec<_>>(),
            broken,
            "{today}"
        );
    }
}
