//! Who leads: not a pod that is drained; and, where leaders gather, the lowest pod that is well.

use kassa_contract::status::Status;
use kassa_testkit::{Plan, Process, eventually, good, heavy_turn, scratch, told};

#[test]
fn a_drained_pod_leads_nothing_until_it_is_told_otherwise() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[]);
    let _pods = plan.start_all();
    let leads = || {
        let status: Status = serde_json::from_str(&good(plan.operator(1), "GET", "/status")).unwrap();
        (status.drained, status.shards.iter().any(|shard| shard.leader == Some(1)))
    };
    eventually("it leads", || leads() == (false, true));
    assert_eq!(told(&mut plan.operate(0, &["drain", "--pod", "1"])).0, Some(0));
    eventually("it leads nothing", || leads() == (true, false));
    good(plan.http(1), "POST", "/payment/create_user");
    assert_eq!(told(&mut plan.operate(2, &["drain", "--pod", "1", "--undo"])).0, Some(0));
    eventually("it leads again", || leads() == (false, true));
    assert_eq!(told(&mut plan.operate(0, &["drain", "--pod", "7"])).0, Some(2));
}

#[test]
fn leaders_gather_on_the_lowest_pod_that_is_well() {
    let _turn = heavy_turn();
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &["--set=cluster.leaders=gathered"]);
    let mut pods = [0, 1, 2].map(|pod| plan.start_to_be_ill(pod));
    pods.iter().for_each(Process::wait_ready);
    let gather_on = |pod: u8| {
        eventually(&format!("pod {pod} leads all"), || {
            // A slow disk shows only when something is written.
            good(plan.http(2), "POST", "/payment/create_user");
            let status: Status = serde_json::from_str(&good(plan.operator(2), "GET", "/status")).unwrap();
            status.shards.iter().all(|shard| shard.leader == Some(pod))
        });
    };
    gather_on(0);
    pods[0].kill();
    gather_on(1);
    pods[0] = plan.start_to_be_ill(0);
    gather_on(0);
    pods[0].make_ill("slow-disk 150");
    gather_on(1);
}
