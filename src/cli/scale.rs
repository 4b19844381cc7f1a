//! `kassa scale`: changes the number of pods that hold data.
//!
//! Any pod accepts the command. With `--wait`, the command shows the progress until all shards have moved. The moves continue if
//! the command is interrupted. A later `kassa scale` may change the number again at any time.

use super::status::stall::{self, Stall};
use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use kassa_client::Target;
use kassa_client::operate::{self, Cluster, LOOK_EVERY};
use kassa_contract::status::{PlanStatus, Status};
use kassa_server::loss;
use kassa_server::operator::report::Report;
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use std::time::{Duration, Instant};

/// How often a line of progress is printed, if there is no terminal for a progress bar.
const TELL_EVERY: Duration = Duration::from_secs(10);
/// The command warns when no pod has answered for this long. A pod's restart takes less time.
const SILENCE_MAX: Duration = Duration::from_secs(5);

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa scale 5 --wait             grows to five pods, and waits until the data has moved
  kassa scale 3                    data moves back; pods 3 and 4 go once they have none
  kassa scale 5 --payment-pods 3   payment and orders on three of five pods, stock as before

`kassa up` starts and stops the pods. The shop keeps selling. `kassa status` shows what is left to move.
If --url names a pod that leaves, --wait turns to the pods that stay. Through a tunnel it cannot: name pod 0 there.
Exit codes: 0 done, 2 wrong use, 3 refused, no cluster there, or not seen to be done in time.")]
pub struct ScaleArgs {
    /// How many pods should hold data
    #[arg(value_name = "PODS")]
    pub pods: u8,
    /// How many of the pods should hold payment and orders. If that is all pods, it includes pods added later [default: unchanged]
    #[arg(long, value_name = "PODS")]
    pub payment_pods: Option<u8>,
    /// How many of the pods should hold stock. If that is all pods, it includes pods added later [default: unchanged]
    #[arg(long, value_name = "PODS")]
    pub stock_pods: Option<u8>,
    /// Wait until all shards have moved
    #[arg(long)]
    pub wait: bool,
    /// Grow a cluster that began with one or two pods, although its shards get no further copies
    #[arg(long)]
    pub without_more_copies: bool,
    #[command(flatten)]
    cluster: Cluster,
    /// Stop waiting after this many seconds; the shards keep moving
    #[arg(long, value_name = "SECONDS", default_value_t = 3600)]
    pub seconds: u64,
}

impl ScaleArgs {
    fn command(&self) -> String {
        let modules = [("payment", self.payment_pods), ("stock", self.stock_pods)];
        let said = modules.into_iter().filter_map(|(module, pods)| Some(format!("{module}={}", pods?)));
        format!("/scale/{}?{}", self.pods, said.collect::<Vec<_>>().join("&"))
    }

    /// Returns `plan` with the numbers of pods that this command asks for. `plan` may already have those numbers.
    fn applied_to(&self, plan: PlanStatus) -> PlanStatus {
        let size = |asked: Option<u8>, now: u8| {
            asked.unwrap_or(if now < plan.pods { now.min(self.pods) } else { self.pods })
        };
        let (payment_pods, stock_pods) =
            (size(self.payment_pods, plan.payment_pods), size(self.stock_pods, plan.stock_pods));
        PlanStatus { pods: self.pods, payment_pods, stock_pods, ..plan }
    }

    /// Whether this command would spread the data over more pods than `plan` does.
    fn grows(&self, plan: &PlanStatus) -> bool {
        let new = self.applied_to(plan.clone());
        new.pods > plan.pods || new.payment_pods > plan.payment_pods || new.stock_pods > plan.stock_pods
    }

    /// Whether `plan` already has the numbers of pods that this command asks for.
    fn is_known(&self, plan: &PlanStatus) -> bool {
        plan.pods == self.pods
            && self.payment_pods.is_none_or(|pods| plan.payment_pods == pods)
            && self.stock_pods.is_none_or(|pods| plan.stock_pods == pods)
    }
}

/// Sends the new size to the cluster. With `--wait`, also waits until all shards have moved.
///
/// # Errors
/// If the cluster refuses, no cluster answers, or the moves do not finish in time.
pub fn run(args: &ScaleArgs) -> anyhow::Result<Exit> {
    let mut targets = args.cluster.pods()?;
    kassa_client::runtime()?.block_on(async {
        let began = Instant::now();
        // Look for the remaining pods before scaling, since a leaving pod without data stops at once and can no longer be asked.
        let staying = if args.wait { find_staying(&targets, args.pods).await } else { Staying::Named };
        if let Staying::Found(found) = &staying {
            targets.splice(..0, found.iter().cloned());
        }
        if !args.without_more_copies {
            let report: Report = operate::read(&targets, "/report/0").await?;
            if let Some(why) =
                loss::why_not_larger(&report.settings).filter(|_| args.grows(&report.status.plan))
            {
                return Err(fail::impossible(format!("nothing was changed\n{why}")).into());
            }
        }
        operate::tell(&targets, &args.command()).await?;
        if let Ok(Some(status)) = operate::planner(&targets).await {
            status.plan.replicas().and_then(loss::warning).inspect(|warning| say(warning));
            args.applied_to(status.plan).too_wide().inspect(|warning| say(warning));
        }
        if !args.wait {
            let pods = args.pods;
            print::line(&format!("{pods} pods are to hold data: `kassa status` shows what moves for that"));
            return Ok(Exit::Done);
        }
        watch(args, &targets, &staying, began).await?;
        print::line(&format!(
            "{} pods hold the data after {:.1} s",
            args.pods,
            began.elapsed().as_secs_f64()
        ));
        Ok(Exit::Done)
    })
}

/// Whether the command can ask a pod that will still run when all data has moved.
enum Staying {
    /// The user has named a pod that stays, or an address that did not answer and may be such a pod.
    Named,
    /// The user has named only pods that leave. One of them has supplied these addresses of pods that stay.
    Found(Vec<Target>),
    /// Only pods that leave can be reached from here.
    Unreachable,
}

async fn find_staying(named: &[Target], wanted: u8) -> Staying {
    let (mut leaving, mut otherwise) = (None, Staying::Unreachable);
    for target in named {
        match operate::status(target).await {
            Ok(Some(status)) if status.pod < wanted => return Staying::Named,
            Ok(Some(status)) => leaving = Some((target, status.pod)),
            // The address may belong to a pod that stays, and is down only for a moment.
            Ok(None) | Err(_) => otherwise = Staying::Named,
        }
    }
    let Some((target, pod)) = leaving else { return otherwise };
    let reports: Vec<Report> = operate::reports(target).await;
    let address = |report: &Report| Target::parse(&report.contact.as_ref()?.address).ok();
    // If the user reaches the pod through a tunnel or proxy, the pods' own addresses may lead to other machines from here. The
    // token must not be sent to those.
    let own = reports.iter().find(|report| report.status.pod == pod).and_then(address);
    if !own.is_some_and(|own| own.shares_address(target)) {
        return otherwise;
    }
    let mut found = Vec::new();
    for report in reports.iter().filter(|report| report.status.pod < wanted) {
        if let Some(candidate) = address(report).map(|it| it.with_token(target.token()))
            && let Ok(Some(there)) = operate::get::<Report>(&candidate, "/report/0").await
            && there.contact == report.contact
        {
            found.push(candidate);
        }
    }
    if found.is_empty() { otherwise } else { Staying::Found(found) }
}

/// Shows the progress that the leader of the cluster group reports, until no shard is left to move.
async fn watch(
    args: &ScaleArgs,
    targets: &[Target],
    staying: &Staying,
    began: Instant,
) -> anyhow::Result<()> {
    let bar = ProgressBar::new(0).with_prefix(format!("{} pods", args.pods));
    if let Ok(style) =
        ProgressStyle::with_template("{prefix} {bar:24} {pos}/{len} moves, {elapsed}, {eta} left  {wide_msg}")
    {
        bar.set_style(style);
    }
    // A pod's status may be slightly outdated. So ignore all answers until one shows the new size.
    let mut is_heard = false;
    let mut told_at = began;
    let (mut answered_at, mut is_silent) = (Instant::now(), false);
    let mut stall = Stall::new(Instant::now());
    while began.elapsed() < Duration::from_secs(args.seconds) {
        let planner = operate::planner(targets).await?;
        if planner.is_some() {
            (answered_at, is_silent) = (Instant::now(), false);
        } else if !is_silent && answered_at.elapsed() >= SILENCE_MAX {
            if matches!(staying, Staying::Unreachable) {
                bar.abandon();
                return Err(fail::impossible(format!(
                    "the pod at {} was to leave and is gone, so it cannot tell whether all is in place; the data moves on\n\
                     repeat this command with the --url of a pod that stays, such as pod 0",
                    targets[0].url()
                ))
                .into());
            }
            is_silent = true;
            bar.suspend(|| say(&format!("no pod answers at {}; waiting for one", urls(targets))));
        }
        if let Some(why) = planner.as_ref().and_then(Status::why_without_quorum) {
            bar.abandon();
            return Err(fail::impossible(why).into());
        }
        is_heard |= planner.as_ref().is_some_and(|status| args.is_known(&status.plan));
        if let Some(status) = planner.filter(|_| is_heard)
            && let Some(left) = status.plan.left_to_move
        {
            if !args.is_known(&status.plan) {
                let pods = status.plan.pods;
                let why = format!("something else was asked for meanwhile: {pods} pods are to hold data");
                return Err(fail::impossible(why).into());
            }
            // A pod that leaves is needed until it has also lost its vote in the cluster group.
            if left == 0 && status.plan.deciding.iter().all(|&pod| pod < args.pods) {
                bar.finish_and_clear();
                return Ok(());
            }
            // More moves become known when a pod joins.
            let all = bar.length().unwrap_or_default().max(bar.position() + u64::from(left));
            bar.set_length(all);
            bar.set_position(all - u64::from(left));
            bar.set_message(progress(&status, bar.per_sec()));
            if bar.is_hidden() && told_at.elapsed() >= TELL_EVERY {
                told_at = Instant::now();
                print::line(&format!("{} of {all} moves; {}", bar.position(), bar.message()));
            }
        }
        stall.explain(&bar, targets).await;
        tokio::time::sleep(LOOK_EVERY).await;
    }
    bar.abandon();
    let what = if is_silent {
        format!("no pod answers at {}", urls(targets))
    } else {
        "not all is in place".to_owned()
    };
    let why = stall::problems(targets).await;
    let why = why.unwrap_or_else(|| "`kassa status` shows what is left to move".to_owned());
    Err(fail::impossible(format!("{what} after {} s; the data moves on\n{why}", args.seconds)).into())
}

fn urls(targets: &[Target]) -> String {
    targets.iter().map(Target::url).collect::<Vec<_>>().join(", ")
}

/// The text beside the progress bar: the missing pods or else the rate of moves, each pod's number of shards, and the current
/// moves.
fn progress(status: &Status, moves_per_second: f64) -> String {
    let is_up = |pod: u8| pod == status.pod || status.peers.iter().any(|peer| peer.pod == pod && peer.up);
    let missing: Vec<String> =
        (0..status.plan.pods).filter(|pod| !is_up(*pod)).map(|pod| format!("pod {pod}")).collect();
    let pace = if missing.is_empty() {
        format!("{moves_per_second:.1} a second")
    } else {
        format!("waiting for {}", missing.join(" and "))
    };
    let held: Vec<String> = status.plan.held.values().map(u16::to_string).collect();
    let moves: String = status.plan.moves.iter().map(|it| format!("; {it}")).collect();
    format!("{pace}; shards by pod: {}{moves}", held.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::status::{Move, PeerStatus};

    #[test]
    fn progress_names_the_pods_that_are_waited_for() {
        let plan = PlanStatus { pods: 4, held: [(0, 48), (1, 47), (2, 48)].into(), ..PlanStatus::default() };
        let peers = vec![PeerStatus { pod: 1, up: true }, PeerStatus { pod: 2, up: false }];
        let mut status = Status { plan, peers, ..Status::default() };
        assert_eq!(progress(&status, 0.0), "waiting for pod 2 and pod 3; shards by pod: 48 47 48");
        status.plan.pods = 2;
        status.plan.moves = vec![Move { shard: "stock/7".to_owned(), from: 2, to: 1 }];
        assert_eq!(progress(&status, 1.5), "1.5 a second; shards by pod: 48 47 48; stock/7 from pod 2 to 1");
    }
}
