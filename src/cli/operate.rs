//! What operators tell a running cluster: any pod that lives takes it.

use anyhow::Context;
use clap::Args;
use kassa_contract::fail;
use kassa_contract::status::Status;
use kassa_lab::http::{Broken, Connection, Kept, Target, field};
use kassa_lab::place;
use kassa_server::operator::report::Report;
use serde::de::DeserializeOwned;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// A pod that does not say how it is for this long is passed over.
const STATUS_WAIT: Duration = Duration::from_secs(2);
/// A pod may have to ask the others, up to three times.
const GET_WAIT: Duration = Duration::from_secs(5);
/// A command may take as long as any request: the cluster has to agree on it.
const COMMAND_WAIT: Duration = Duration::from_secs(15);
/// How often, and for how long, a cluster that cannot decide just now is asked again.
const AGAIN_AFTER: Duration = Duration::from_millis(300);
const DECIDES_WITHIN: Duration = Duration::from_secs(30);
/// How often it is looked how far something has come.
pub const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Which cluster is meant.
#[derive(Args, Clone, Debug)]
pub struct Cluster {
    /// The operators' port of a pod; may be given several times. A name with several addresses is that of several pods
    /// [default: all of ./kassa-data, else port 8100]
    #[arg(long, value_name = "URL")]
    url: Vec<String>,
    /// Or the data directory of its `kassa up`
    #[arg(long, value_name = "DIR", conflicts_with = "url")]
    data: Option<PathBuf>,
}

impl Cluster {
    /// The operators' port of each pod that is known.
    ///
    /// # Errors
    /// A URL that is none, or no cluster in the data directory.
    pub fn pods(&self) -> anyhow::Result<Vec<Target>> {
        place::operators(&self.url, self.data.as_deref())
    }

    /// Where its pods have their directories, if it runs on this machine.
    pub fn data(&self) -> Option<&Path> {
        self.url.is_empty().then(|| self.data.as_deref().unwrap_or(Path::new(place::DATA_DEFAULT)))
    }
}

/// Has the first pod that can do it carry out a command; gives its answer.
///
/// # Errors
/// If it is refused, or there is no cluster that can decide.
pub async fn tell(pods: &[Target], command: &str) -> anyhow::Result<String> {
    let until = Instant::now() + DECIDES_WITHIN;
    loop {
        let mut failures = Vec::new();
        for pod in pods {
            match ask(pod, &pod.request("POST", command, None), COMMAND_WAIT).await {
                Ok(kept) if kept.status == 200 => return Ok(kept.body),
                Ok(kept) if kept.status == 404 && field(&kept.body, "code") == Some("pod_not_found") => {
                    return Err(fail::usage(kept.detail()).into());
                }
                // Another pod may see more.
                answer => failures.push((pod.url(), answer)),
            }
        }
        // The answer counts that tells the most. That one pod is down says nothing while another answers.
        let weight = |(_, answer): &(String, Result<Kept, Broken>)| {
            answer.as_ref().ok().map(|kept| (kept.status == 409, may_yet_decide(kept), kept.is_denied()))
        };
        let (url, answer) = failures.into_iter().max_by_key(weight).context("no pod to ask")?;
        match answer {
            Ok(kept) if kept.status == 409 => return Err(fail::impossible(kept.detail()).into()),
            Ok(kept) if may_yet_decide(&kept) && Instant::now() < until => {}
            Ok(kept) => return Err(fail::impossible(format!("{url}: {}", kept.detail())).into()),
            Err(broken) => {
                let why = format!("no cluster at {url}: {broken}\nname a pod that lives with --url");
                return Err(fail::impossible(why).into());
            }
        }
        tokio::time::sleep(AGAIN_AFTER).await;
    }
}

/// Whether the cluster may still carry out the command, or has done so already.
const fn may_yet_decide(answer: &Kept) -> bool {
    matches!(answer.status, 429 | 503 | 504)
}

/// What a pod has at `path`; `None` if it does not answer.
///
/// # Errors
/// If it answers with anything else.
pub async fn get<T: DeserializeOwned>(pod: &Target, path: &str) -> anyhow::Result<Option<T>> {
    let Ok(answer) = pod.get(path, GET_WAIT).await else { return Ok(None) };
    if answer.status != 200 {
        return Err(fail::impossible(format!("{}: {}", pod.url(), answer.detail())).into());
    }
    serde_json::from_str(&answer.body).with_context(|| format!("{}{path} is not understood", pod.url()))
}

/// What a pod says of itself, if it answers.
///
/// # Errors
/// If it refuses the token.
pub async fn status(pod: &Target) -> anyhow::Result<Option<Status>> {
    let Ok(answer) = pod.get("/status", STATUS_WAIT).await else { return Ok(None) };
    if answer.is_denied() {
        return Err(fail::impossible(format!("{}: {}", pod.url(), answer.detail())).into());
    }
    Ok(serde_json::from_str(&answer.body).ok())
}

/// The status of the pod that leads the cluster group, and so has the newest plan. If it is not among `pods`, one of them asks it.
/// While nobody leads, it is that of any pod.
///
/// # Errors
/// If a pod refuses the token.
pub async fn planner(pods: &[Target]) -> anyhow::Result<Option<Status>> {
    let mut follower = None;
    for pod in pods {
        match status(pod).await? {
            Some(status) if status.leads_cluster() => return Ok(Some(status)),
            Some(status) => follower = Some((pod, status)),
            None => {}
        }
    }
    let Some((pod, own)) = follower else { return Ok(None) };
    Ok(reports(pod).await.into_iter().map(|report| report.status).find(Status::leads_cluster).or(Some(own)))
}

/// The reports of all pods that `pod` reaches, its own among them. None if it gives none, as the shops' port does not.
pub async fn reports(pod: &Target) -> Vec<Report> {
    get(pod, "/reports").await.ok().flatten().unwrap_or_default()
}

async fn ask(pod: &Target, request: &[u8], wait: Duration) -> Result<Kept, Broken> {
    let answer = tokio::time::timeout(wait, async { Connection::new(pod).ask(request).await }).await;
    answer.unwrap_or(Err(Broken::TimedOut))
}
