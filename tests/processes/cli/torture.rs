//! `kassa torture` as a process: a cluster that is sound bears it, and wrong use is told.

use std::path::Path;
use std::process::Output;

use kassa_testkit::{kassa, output, ports_of_up, quiet_turn};
use serde_json::Value;

fn torture(data: &Path, more: &[&str]) -> Output {
    output(
        kassa().args(["torture", "--http-port", &ports_of_up().to_string(), "--data"]).arg(data).args(more),
    )
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[test]
fn a_sound_cluster_bears_it() {
    let _turn = quiet_turn();
    let data = tempfile::tempdir().unwrap();
    let more = ["--minutes", "0.2", "--seed", "4", "--faults", "kill,stop,oneway", "--json"];
    let output = torture(data.path(), &more);
    let (told, said) = (text(&output.stdout), text(&output.stderr));
    // The seed repeats the faults but not the races, and the directory is deleted when the test ends.
    let evidence = std::fs::read_to_string(data.path().join("evidence-1.txt")).unwrap_or_default();
    assert_eq!(output.status.code(), Some(0), "{told}\n{said}\n{evidence}");
    let report: Value = serde_json::from_str(&told).unwrap();
    assert_eq!((&report["good"], &report["seed"]), (&Value::Bool(true), &Value::from(4)));
    let checked = &report["checked"];
    for what in ["operations", "charged", "refused", "repeats", "histories", "sums", "asked_again", "disks"] {
        assert!(checked[what].as_u64().unwrap() > 0, "{what}: {checked}");
    }
    assert!(!report["faults"].as_array().unwrap().is_empty());
    assert!(report["inconsistencies"].as_object().unwrap().values().all(|count| *count == 0));
    assert_eq!(report["unexcused"], serde_json::json!([]));
    assert!(report["told_and_failed_per_second"][0][0].is_u64(), "{report}");
    assert!(report["after_the_faults"]["throughput_back_after_s"].is_u64(), "{report}");
    let page = std::fs::read_to_string(data.path().join("torture.html")).unwrap();
    assert!(page.contains("<svg") && page.contains("all good"), "{page}");
}

#[test]
fn wrong_use_is_told_in_two_lines() {
    let data = tempfile::tempdir().unwrap();
    std::fs::write(data.path().join("photo.jpg"), "mine").unwrap();
    for more in [
        ["--minutes", "0"],
        ["--minutes", "soon"],
        ["--faults", "earthquake"],
        ["--pods", "2"],
        // Last: a directory that is not its own.
        ["--minutes", "1"],
    ] {
        let output = torture(data.path(), &more);
        let said = text(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{more:?}: {said}");
        assert!(said.lines().count() <= 3, "{more:?}: {said}");
    }
    assert!(data.path().join("photo.jpg").is_file());
}
