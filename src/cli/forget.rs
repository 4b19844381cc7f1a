//! `kassa forget`: removes a pod that died for good while a scale-down was taking it out of the cluster.
//!
//! The pod's shards move to other pods without this command. But the cluster keeps waiting for the pod, which may have edits of
//! carts that no other pod has.

use anyhow::Context;
use clap::Args;
use kassa_client::operate::{self, Cluster};
use kassa_contract::request::NotForgotten;
use kassa_contract::status::Status;
use kassa_protocols::ids::PodId;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;

const KEEP_DISK: &str = "start the pod again if possible, and keep its disk";
const UNTIL_MOVED: &str =
    "it can be given up once its shards are whole on other pods: `kassa status` shows what is left to move";

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa forget --pod 4             says what would be lost, and changes nothing
  kassa forget --pod 4 --yes       removes the pod

Use this for a pod that `kassa scale` was removing, and that is gone for good. If the pod can be started again, start it
instead: it hands its data over, and stops by itself. For a pod that should stay in the cluster, use `kassa replace`.
Exit codes: 0 done, or nothing to do; 3 refused, not confirmed, or no cluster there.")]
pub struct ForgetArgs {
    /// The number of the pod that is gone for good
    #[arg(long, value_name = "N")]
    pod: u8,
    /// Remove the pod, and lose any edits of carts that only this pod has
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    cluster: Cluster,
}

/// Removes the pod if `--yes` is given. Otherwise only says what the removal would lose.
///
/// # Errors
/// If the cluster refuses, `--yes` is missing, or no cluster answers.
pub fn run(args: &ForgetArgs) -> anyhow::Result<Exit> {
    let (pod, pods) = (args.pod, args.cluster.pods()?);
    kassa_client::runtime()?.block_on(async {
        if !args.yes {
            let known = operate::planner(&pods).await?;
            let known =
                known.context(fail::impossible("no cluster answers\nname a pod that lives with --url"))?;
            return match preview(&known, pod) {
                Some(preview) => Err(fail::impossible(preview).into()),
                None => {
                    print::line(&format!(
                        "pod {pod} has no place in the cluster: there is nothing to give up"
                    ));
                    Ok(Exit::Done)
                }
            };
        }
        operate::tell(&pods, &format!("/forget/{pod}")).await?;
        print::line(&format!("pod {pod} is given up: the cluster does not wait for it any more"));
        Ok(Exit::Done)
    })
}

/// Explains why the removal would be refused, or else what it would lose. Returns `None` if it would change nothing.
///
/// `planner` is the status of the pod that would decide on the removal, so the preview uses the same facts as that decision.
fn preview(planner: &Status, pod: u8) -> Option<String> {
    let shards = planner.plan.held.get(&pod).copied().unwrap_or_default();
    let is_up = pod == planner.pod || planner.peers.iter().any(|peer| peer.pod == pod && peer.up);
    let have_shards_moved = pod >= planner.plan.pods && planner.plan.left_to_move == Some(0);
    if shards > 0 && planner.plan.replicas() == Some(1) && !is_up && !have_shards_moved {
        return Some(format!(
            "pod {pod} has copies of {shards} shards. This cluster keeps one copy of each, so no other pod has those that have \
             not moved\n{KEEP_DISK}. If the pod is gone for good, see \"More pods, or fewer\" in docs/operating.md"
        ));
    }
    if pod < planner.plan.pods {
        return Some(NotForgotten::IsWanted(PodId(pod)).to_string());
    }
    if is_up {
        return Some(NotForgotten::IsUp(PodId(pod)).to_string());
    }
    // With zones, the pod may be one of only three voters.
    if planner.plan.deciding.contains(&pod) && planner.zones.pods.keys().any(|&it| it < planner.plan.pods) {
        return Some(format!("pod {pod} still votes in the cluster group\n{KEEP_DISK}\n{UNTIL_MOVED}"));
    }
    if shards == 0 {
        return None;
    }
    let next = match planner.plan.left_to_move {
        Some(0) => {
            return Some(format!(
                "pod {pod} has copies of {shards} shards. Lost would be the changes to carts that it took while no other pod \
                 heard it; payments and stock are safe on the others\nrepeat this command with --yes to give it up"
            ));
        }
        Some(_) => UNTIL_MOVED,
        None => "it cannot be given up while the cluster group has no leader: look at `kassa status`",
    };
    Some(format!(
        "pod {pod} has copies of {shards} shards. Other pods may lack some of them\n{KEEP_DISK}\n{next}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::status::{PeerStatus, PlanStatus};

    #[test]
    fn only_a_pod_with_a_place_has_anything_to_lose_and_only_after_its_moves() {
        let plan = PlanStatus { pods: 3, held: [(0, 24), (3, 0), (4, 7)].into(), ..PlanStatus::default() };
        let mut planner = Status { plan, ..Status::default() };
        assert_eq!((preview(&planner, 3), preview(&planner, 9)), (None, None));
        for left_to_move in [None, Some(2), Some(0)] {
            planner.plan.left_to_move = left_to_move;
            let said = preview(&planner, 4).expect("it has a place");
            assert!(said.starts_with("pod 4 has copies of 7 shards."), "{said}");
            for claim in ["--yes", "safe on the others", "carts"] {
                assert_eq!(said.contains(claim), left_to_move == Some(0), "{said}");
            }
            assert_eq!(said.contains("keep its disk"), left_to_move != Some(0), "{said}");
        }
    }

    #[test]
    fn a_pod_without_shards_is_refused_while_it_is_wanted_runs_or_votes() {
        let plan =
            PlanStatus { pods: 4, held: [(0, 24)].into(), deciding: vec![0, 1, 5], ..PlanStatus::default() };
        let mut planner = Status { plan, peers: vec![PeerStatus { pod: 4, up: true }], ..Status::default() };
        assert_eq!(preview(&planner, 5), None, "without zones, the vote is no obstacle");
        planner.zones.pods.insert(0, "a".parse().unwrap());
        for (pod, why) in [(3, "is to hold data"), (4, "is up"), (5, "still votes")] {
            assert!(preview(&planner, pod).is_some_and(|said| said.contains(why)), "pod {pod}");
        }
        assert_eq!(preview(&planner, 6), None);
    }

    #[test]
    fn a_silent_pod_is_said_to_have_the_only_copy_until_its_shards_have_moved() {
        // The modules have two shards each, and pod 1 has two of those four.
        for (pods, held_by_pod_0, left_to_move, expected) in [
            (2, 2, 0, "keep its disk. If the pod is gone for good, see"),
            (1, 4, 2, "one copy of each"),
            (1, 4, 0, "safe on the others"),
            (1, 6, 2, "may lack some"),
        ] {
            let (held, left_to_move) = ([(0, held_by_pod_0), (1, 2)].into(), Some(left_to_move));
            let plan = PlanStatus { pods, shards: 2, held, left_to_move, ..PlanStatus::default() };
            let said = preview(&Status { plan, ..Status::default() }, 1).expect("it has a place");
            assert!(said.contains(expected) && !said.contains("restore"), "{said}");
        }
    }
}
