//! `kassa init`: lets the waiting founders form a new cluster, and waits until it sells.

use anyhow::Context;
use clap::Args;
use kassa_client::operate::{self, LOOK_EVERY};
use kassa_client::{Target, place};
use kassa_server::operator::init::Initialized;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use std::time::{Duration, Instant};

/// A new cluster has no data to load, so it only has to elect its leaders in this time.
const SELLS_WITHIN: Duration = Duration::from_secs(60);

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa init --url http://10.0.0.1:8100      begins an empty shop, once all founders run

Pods with empty disks wait for this command, since they cannot tell a new shop from disks that are missing. So run it by
hand, and put it into no unit or deploy script. If any pod in `peers` answers with a cluster, nothing is changed.
The founders are the first `cluster.pods` of `peers`. The token in KASSA_TOKEN needs the right `operate`.
Exit codes: 0 the new cluster sells, or a cluster exists; 3 a pod is missing, or this pod is no founder.")]
pub struct InitArgs {
    /// The operators' port of a founder
    #[arg(long, value_name = "URL")]
    url: String,
}

/// # Errors
/// If a founder is missing, the pod is no founder, or the new cluster does not sell in time.
pub fn run(args: &InitArgs) -> anyhow::Result<Exit> {
    let pods = place::operators(std::slice::from_ref(&args.url), None)?;
    kassa_client::runtime()?.block_on(async {
        let answer = operate::tell(&pods, "/init").await?;
        let Initialized { formed } = serde_json::from_str(&answer).context("/init is not understood")?;
        if formed {
            wait_until_one_sells(&pods).await?;
            print::line("a new, empty cluster has formed, and sells");
        } else {
            print::line(
                "a cluster exists already, so nothing was changed: `kassa status` shows whether it sells",
            );
        }
        Ok(Exit::Done)
    })
}

async fn wait_until_one_sells(pods: &[Target]) -> anyhow::Result<()> {
    let until = Instant::now() + SELLS_WITHIN;
    loop {
        let mut reasons = Vec::new();
        for pod in pods {
            let Err(why) = kassa_client::status::readiness(pod).await else { return Ok(()) };
            reasons.push(format!("{}: {why}", pod.url()));
        }
        if Instant::now() >= until {
            return Err(fail::impossible(format!(
                "the cluster has formed, but does not sell yet: {}\nstart any founder that is down, and see `kassa doctor`",
                reasons.join("; ")
            ))
            .into());
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}
