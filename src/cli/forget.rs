//! `kassa forget`: a pod that was to leave, and died before it had told others all that it had, does not come back.
//!
//! Its shards are on other pods by then. The cluster keeps its place all the same, since the pod may have edits of carts that
//! no other has.

use super::operate::{self, Cluster};
use anyhow::Context;
use clap::Args;
use kassa_contract::fail::{self, Exit};
use kassa_contract::print;
use kassa_contract::status::Status;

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
    super::runtime()?.block_on(async {
        if !args.yes {
            let known = operate::planner(&pods).await?;
            let known =
                known.context(fail::impossible("no cluster answers\nname a pod that lives with --url"))?;
            return match would_lose(&known, pod) {
                Some(loss) => Err(fail::impossible(loss).into()),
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

/// What only the pod may have, if it has a place in the cluster.
fn would_lose(known: &Status, pod: u8) -> Option<String> {
    let shards = known.plan.held.get(&pod).copied().filter(|held| *held > 0)?;
    Some(format!(
        "pod {pod} has copies of {shards} shards. Lost would be the changes to carts that it took while no other pod \
         heard it; payments and stock are safe on the others\ntype `kassa forget --pod {pod} --yes` to give it up"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::status::PlanStatus;

    #[test]
    fn only_a_pod_with_a_place_has_anything_to_lose() {
        let plan = PlanStatus { pods: 3, held: [(0, 24), (3, 0), (4, 7)].into(), ..PlanStatus::default() };
        let known = Status { plan, ..Status::default() };
        assert!(would_lose(&known, 4).expect("it has a place").starts_with("pod 4 has copies of 7 shards."));
        assert_eq!((would_lose(&known, 3), would_lose(&known, 9)), (None, None));
    }
}
