//! Describes the shards that are moving between pods after `kassa scale`.

use kassa_contract::status::{PlanStatus, Status};
use kassa_server::operator::report::planner;

/// The pod's state for the table, such as `ready`, `joining` or `leaving`.
pub fn state(statuses: &[&Status], status: &Status) -> &'static str {
    status.state(&planner(statuses).unwrap_or(status).plan)
}

/// A sentence that says how many shards still have to move. `None` if no shard has to.
pub fn left(statuses: &[&Status]) -> Option<String> {
    let PlanStatus { pods, payment_pods, stock_pods, held, left_to_move, .. } = &planner(statuses)?.plan;
    let left = left_to_move.filter(|left| *left > 0)?;
    let held: Vec<String> = held.iter().map(|(pod, held)| format!("{pod}:{held}")).collect();
    let some =
        |module, count| if count == pods { String::new() } else { format!(", {module} {count} of them") };
    let modules = some("payment", payment_pods) + &some("stock", stock_pods);
    Some(format!(
        "{pods} pods are to hold the data{modules}, and {left} shards are yet to move for that (pod:shards {})",
        held.join(" ")
    ))
}

pub fn too_wide(statuses: &[&Status]) -> Option<String> {
    planner(statuses)?.plan.too_wide()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pods_that_come_and_go_are_told_apart() {
        let held = [(0, 48), (1, 48), (2, 40), (3, 2), (4, 6)].into();
        let plan = PlanStatus { pods: 4, moving: 1, held, left_to_move: Some(30), ..PlanStatus::default() };
        let mut planner = Status { plan, ..Status::default() };
        let state = |planner: &Status, pod| state(&[planner], &Status { pod, ..Status::default() });
        assert_eq!(
            [0, 3, 4, 5].map(|pod| state(&planner, pod)),
            ["ready", "joining", "leaving", "not needed"]
        );
        let told = left(&[&planner]).expect("something moves");
        assert!(told.contains("30 shards") && told.contains("0:48 1:48 2:40 3:2 4:6"), "{told}");
        planner.plan.left_to_move = Some(0);
        assert_eq!((left(&[&planner]), state(&planner, 3)), (None, "ready"));

        let held = [(0, 28), (1, 29), (2, 29), (3, 29), (4, 29)].into();
        planner.plan = PlanStatus { pods: 3, held, left_to_move: Some(58), ..PlanStatus::default() };
        assert_eq!([0, 3].map(|pod| state(&planner, pod)), ["ready", "leaving"]);
    }
}
