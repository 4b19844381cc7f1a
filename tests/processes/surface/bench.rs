//! `kassa bench` as programs of the first release call it.

use crate::surface::shop::{SMALL, credit, done};
use kassa_testkit::{Plan, kassa, run, scratch};
use serde_json::{Value, json};

/// What `kassa bench --rate 50 --json` printed in the first release.
const FIRST_REPORT: &str = include_str!("../../surface/e732328-bench.json");

/// Every field of `old` is in `new`, with a value of the same kind.
fn assert_has_all(old: &Value, new: &Value, path: &str) {
    assert_eq!(std::mem::discriminant(old), std::mem::discriminant(new), "{path}: {old} and {new}");
    for (name, value) in old.as_object().into_iter().flatten() {
        assert_has_all(value, &new[name], &format!("{path}.{name}"));
    }
}

#[test]
fn old_flags_work_and_old_fields_are_printed() {
    let dir = scratch();
    let pods = Plan::new(dir.path(), 1, &SMALL).start_all();
    let port = pods[0].http;
    let bench = |more: &[&str]| {
        let mut command = kassa();
        command.current_dir(dir.path()).args(["bench", "--json", "--url", &format!("127.0.0.1:{port}")]);
        let ended = run(command
            .args(["--seconds=1", "--clients=2", "--items=10", "--users=10", "--count=100"])
            .args(more));
        // Exit code 1 is for a machine so busy that it sold nothing in that second.
        assert!(matches!(ended.code, Some(0 | 1)), "{ended:?}");
        let report: Value = serde_json::from_str(&ended.printed).unwrap();
        assert_eq!(report["books"]["agree"], true);
        (report, ended.said)
    };

    std::fs::write(dir.path().join("old.json"), FIRST_REPORT).unwrap();
    let (new, _) =
        bench(&["--rate=50.5", "--mix=checkout=1, edit=0", "--compare=old.json", "--report=page.html"]);
    let mut old: Value = serde_json::from_str(FIRST_REPORT).unwrap();
    // The second release made a list of it.
    old.as_object_mut().unwrap().remove("samples");
    assert_has_all(&old, &new, "");
    for name in ["clients", "items", "users", "mix", "mode", "orders", "skew", "warm_up_seconds"] {
        assert_eq!(new[name], old[name], "{name}");
    }
    assert_eq!((&new["open_loop"]["rate_per_second"], &new["load"]["rate"]), (&json!(50.5), &json!(50.5)));
    assert_eq!(new["books"]["credit_told"], new["books"]["credit_gone"]);
    let comparison = &new["comparison"];
    assert_has_all(&json!({"slower": false, "faster": false}), comparison, "comparison");
    assert!(comparison["differing"].as_array().unwrap().contains(&json!("rate 50 → 50.5")), "{comparison}");
    let measure = comparison["measures"][0].as_object().unwrap();
    assert!(measure["before"].as_f64() > Some(0.0), "{comparison}");
    assert!(measure.contains_key("change") && measure.contains_key("margin"), "{comparison}");

    done(port, "POST /payment/add_funds/0/0.5");
    let before = credit(port, "0");
    let (second, said) = bench(&["--rate=50", "--hot", "--noop"]);
    assert!(
        said.contains("going on as with `--orders http`") && said.contains("--noop is retired"),
        "{said}"
    );
    assert_eq!(credit(port, "0"), before, "nothing was replaced");
    assert_eq!(
        [&second["orders"], &second["skew"], &second["load"]["rate"]],
        [&json!("http"), &json!("one"), &json!(50)]
    );
    assert_has_all(
        &json!({"behind_nginx": true, "requests_per_second": 1.0, "ratio": 0.1}),
        &second["noop"],
        "noop",
    );
    assert!(second["noop"]["requests_per_second"].as_f64() > Some(0.0), "{second}");
    assert!(!run(kassa().args(["bench", "--help"])).printed.contains("noop"));
}
