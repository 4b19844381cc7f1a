//! `kassa forget`: a pod that was to leave, and died before it had told others all that it had, does not come back.
//!
//! Its shards are on other pods by then. The cluster keeps its place all the same, since the pod may have edits of carts that
//! no other has.

use anyhow::Context;
use clap::Args;
use kassa_client::operate::{self, Cluster};
use kassa_contract::fail::{self, Exit};
use kassa_contract::print;
use kassa_contract::request::NotForgotten;
use kassa_contract::status::Status;
use kassa_protocols::ids::PodId;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa forget --pod 4             says what would be lost, and changes nothing
  kassa forget --pod 4 --yes       gives it up

For a pod that was to leave (`kassa scale`) and is gone for good. If it can be started again, start it: it gives
others what it has, and ends by itself. A pod that is to stay is refilled by `kassa replace`.
Exit codes: 0 done, or nothing to do; 3 refused, not confirmed, or no cluster there.")]
pub struct ForgetArgs {
    /// The pod that does not come back
    #[arg(long, value_name = "N")]
    pod: u8,
    /// Give it up, whatever only it has
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    cluster: Cluster,
}

/// Says what would be lost, or gives it up.
///
/// # Errors
/// Where it is refused or not confirmed, or where there is no cluster.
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

/// Why `--yes` would be refused, or else what it would lose. `None` if the pod has no place in the cluster.
///
/// `planner` is the status of the pod that would decide, so both judge by the same plan and links.
fn preview(planner: &Status, pod: u8) -> Option<String> {
    let shards = planner.plan.held.get(&pod).copied().filter(|held| *held > 0)?;
    if pod < planner.plan.pods {
        return Some(NotForgotten::IsWanted(PodId(pod)).to_string());
    }
    if pod == planner.pod || planner.peers.iter().any(|peer| peer.pod == pod && peer.up) {
        return Some(NotForgotten::IsUp(PodId(pod)).to_string());
    }
    let next = match planner.plan.left_to_move {
        Some(0) => "repeat this command with --yes to give it up",
        Some(_) => {
            "it can be given up once its shards are whole on other pods: `kassa status` shows what is left to move"
        }
        None => "it cannot be given up while the cluster group has no leader: look at `kassa status`",
    };
    Some(format!(
        "pod {pod} has copies of {shards} shards. Lost would be the changes to carts that it took while no other pod \
         heard it; payments and stock are safe on the others\n{next}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::status::PlanStatus;

    #[test]
    fn only_a_pod_with_a_place_has_anything_to_lose_and_only_after_its_moves() {
        let plan = PlanStatus { pods: 3, held: [(0, 24), (3, 0), (4, 7)].into(), ..PlanStatus::default() };
        let mut planner = Status { plan, ..Status::default() };
        assert_eq!((preview(&planner, 3), preview(&planner, 9)), (None, None));
        for left_to_move in [None, Some(2), Some(0)] {
            planner.plan.left_to_move = left_to_move;
            let said = preview(&planner, 4).expect("it has a place");
            assert!(said.starts_with("pod 4 has copies of 7 shards."), "{said}");
            assert_eq!(said.contains("--yes"), left_to_move == Some(0), "{said}");
        }
    }
}
