//! `kassa upgrade`: raises the cluster level once every pod runs a build that supports it. A pod carries out the steps,
//! which [`kassa_server::operator::upgrade`] describes.

use anyhow::Context;
use clap::Args;
use kassa_client::Target;
use kassa_client::operate::{self, Cluster};
use kassa_contract::level::Level;
use kassa_contract::status::Status;
use kassa_server::operator::report::Report;
use kassa_server::operator::upgrade::Survey;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use std::path::Path;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa upgrade                    says whether every pod is ready, and changes nothing
  kassa upgrade --yes              raises the level while the cluster sells

First start every pod with the new build, one at a time. Until the level is raised, any pod can go back to the old
build. Afterwards none can. If the command is interrupted, repeat it.
Exit codes: 0 raised, or nothing to do; 3 a pod is not ready, not confirmed, or no cluster there.")]
pub struct UpgradeArgs {
    /// Raise the level. This cannot be undone
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    cluster: Cluster,
}

/// Raises the cluster level if `--yes` is given. Otherwise only says whether the level can be raised.
///
/// # Errors
/// If a pod is not ready, `--yes` is missing, or no cluster answers.
pub fn run(args: &UpgradeArgs) -> anyhow::Result<Exit> {
    let pods = args.cluster.pods()?;
    kassa_client::runtime()?.block_on(async {
        let reports = reports(&pods).await?;
        let survey = Survey::of(&reports);
        let present = survey.level();
        let Some(level) = survey.next() else {
            print::line(&format!("the cluster is at level {present}, the highest that its pods support"));
            return Ok(Exit::Done);
        };
        survey.check(level).map_err(|why| fail::impossible(why.to_string()))?;
        print::line(&format!(
            "The cluster is at level {present}, and every pod supports level {level}.\n\
             There is no way back: at level {level}, older builds can neither open the data nor join the cluster."
        ));
        if !args.yes {
            return Err(fail::impossible("nothing was changed\nadd --yes to raise the level").into());
        }
        operate::tell(&pods, &format!("/upgrade/{level}")).await?;
        print::line(&format!("the cluster is at level {level}"));
        Ok(Exit::Done)
    })
}

/// The reports of all pods, gathered by the pod with the newest build: an older one drops the fields that it does not know.
async fn reports(pods: &[Target]) -> anyhow::Result<Vec<Report>> {
    let mut answering: Vec<(&Target, Status)> = Vec::new();
    for pod in pods {
        answering.extend(operate::status(pod).await?.map(|status| (pod, status)));
    }
    let no_cluster = || fail::impossible("no cluster answers\nname a pod that runs with --url");
    let (pod, _) =
        answering.into_iter().max_by_key(|(_, status)| status.build.level_max).with_context(no_cluster)?;
    let reports: Option<Vec<Report>> = operate::get(pod, "/reports").await?;
    reports.filter(|reports| !reports.is_empty()).with_context(no_cluster)
}

/// A hint for `kassa up` to print, if the cluster in `data` can be upgraded to a higher level.
pub async fn hint(pods: &[Target], data: &Path) -> Option<String> {
    let level = operate::planner(pods).await.ok()??.level;
    let (highest, data) = (Level::HIGHEST, kassa_terminal::shell::path(data));
    (level < highest).then(|| {
        format!(
            "The cluster is at level {level}, and level {highest} is available: `kassa upgrade --data {data}` raises it. \
             Until then you can go back to the older kassa."
        )
    })
}
