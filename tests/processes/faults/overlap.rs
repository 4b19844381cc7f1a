//! A pod whose disk takes milliseconds to sync, so that its rounds overlap the syncs.

use kassa_testkit::{Plan, ask, field, good, scratch};
use std::sync::mpsc;

const CLIENTS: usize = 8;
/// Enough answers for the pod to have noticed how slow its disk is.
const ANSWERS: usize = 500;

/// The pod is alone, so no peer can hide a loss. The fault delays each record before it is written, so a kill loses the records
/// that wait, as a power failure would.
#[test]
fn a_kill_during_a_sync_loses_nothing_that_was_answered() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &[]);
    let (mut pod, port) = (plan.start_to_be_ill(0), plan.http(0));
    pod.wait_ready();
    good(port, "POST", "/stock/batch_init/1/0/1");
    pod.make_ill("slow-disk 5");
    pod.wait_line("fault: slow-disk");
    let (report, reported) = mpsc::channel();
    for report in vec![report; CLIENTS] {
        std::thread::spawn(move || {
            while let Some((status, _)) = ask(port, "POST", "/stock/add/0/1") {
                report.send(status).unwrap();
            }
        });
    }
    let mut statuses: Vec<_> = reported.iter().take(ANSWERS).collect();
    pod.kill();
    statuses.extend(reported);
    let added = statuses.iter().filter(|status| **status == 200).count();
    assert!(added > ANSWERS / 2, "{statuses:?}");

    let restarted = plan.start(0);
    restarted.wait_ready();
    let stock: usize = field(&good(port, "GET", "/stock/find/0"), "stock").parse().unwrap();
    assert!(
        (added..=statuses.len() + CLIENTS).contains(&stock),
        "{added} units were added, and {stock} are there"
    );
}
