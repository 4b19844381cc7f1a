//! Only the process that starts a pod can make it ill, and only on loopback.

use kassa_testkit::{Plan, Process};

/// A pod that waits for two others that never come.
fn pod(directory: &std::path::Path, http: &str) -> Process {
    Plan::new(directory, 3, &[&format!("--set=http={http}")]).start_to_be_ill(0)
}

#[test]
fn a_pod_obeys_the_lines_it_is_given_and_ends_at_one_that_is_none() {
    let directory = tempfile::tempdir().unwrap();
    let mut pod = pod(directory.path(), "127.0.0.1:0");

    for order in ["cut-out 1", "slow-disk 5", "heal"] {
        pod.make_ill(order);
        pod.wait_line(&format!("fault: {order}"));
    }
    pod.make_ill("cut-out 7");
    pod.wait_line("`cut-out 7`: there is no such peer");
    assert_eq!(pod.wait().0, Some(2));
}

#[test]
fn a_pod_that_others_can_reach_cannot_be_made_ill() {
    let directory = tempfile::tempdir().unwrap();
    let (code, lines) = pod(directory.path(), "0.0.0.0:0").wait();
    assert_eq!(code, Some(2));
    let said = lines.join("\n");
    assert!(said.contains("loopback") && said.lines().count() <= 2, "{said}");
}
