//! Collects the status of all pods: from the addresses that the user gave, and through those from the remaining pods.
//!
//! If no pod passes on the others' status, another pod counts as alive while the asked pod receives its messages.
//! Such a pod is called *heard*.

use super::{Holds, holds};
use futures_util::future::join_all;
use kassa_client::Target;
use kassa_client::operate;
use kassa_client::status::{self, NoStatus};
use kassa_contract::status::Status;
use kassa_server::operator::findings::of_ledger_time;
use kassa_server::operator::report::{self, Report};
use kassa_terminal::fail::{self, Failure};
use serde::Serialize;
use std::collections::BTreeMap;

pub struct Survey {
    pub asked: Vec<Asked>,
    /// The reports that the asked pods fetched from all pods, sorted by pod. Empty if every pod answered directly, or if no address
    /// serves reports.
    pub reports: Vec<Report>,
    /// The warning that the ledger's time is ahead of the clocks, if it is.
    pub ledger_ahead: Option<String>,
}

/// An address that was asked for its status, with the answer.
pub struct Asked {
    pub url: String,
    pub answer: Result<Status, NoStatus>,
}

/// An element of the array that `--json` prints. There is one for each address.
#[derive(Serialize)]
pub struct Entry<'a> {
    url: &'a str,
    #[serde(flatten)]
    seen: Seen<'a>,
    /// The pods that did not answer directly. Only the first entry that has a status lists them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    others: BTreeMap<u8, Seen<'a>>,
}

/// A pod's status, or the reason why it is missing. Both are absent if the pod is known to be alive but could not be asked.
#[derive(Default, Serialize)]
struct Seen<'a> {
    /// For each module, how many shards the pod holds and leads.
    holds: BTreeMap<&'static str, Holds>,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<&'a Status>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

impl<'a> Seen<'a> {
    fn answering(status: &'a Status) -> Self {
        Self { holds: holds(status), status: Some(status), error: None }
    }

    fn failing(error: String) -> Self {
        Self { error: Some(error), ..Self::default() }
    }
}

impl Survey {
    pub async fn take(targets: &[Target]) -> Self {
        let ask = async |target: &Target| Asked { url: target.url(), answer: status::of(target).await };
        let asked = join_all(targets.iter().map(ask)).await;
        let mut survey = Self { asked, reports: Vec::new(), ledger_ahead: None };
        let lacks_pods = !report::silent(&survey.statuses()).is_empty();
        // A pod in a network partition reaches only some of the others, so every address that has answered is then asked.
        let answering = targets.iter().zip(&survey.asked).filter(|(_, asked)| asked.answer.is_ok());
        let sources = answering.take(if lacks_pods { targets.len() } else { 1 });
        let reports = join_all(sources.map(|(target, _)| operate::reports(target))).await;
        let reports = report::merge(reports.into_iter().flatten());
        survey.ledger_ahead = of_ledger_time(&reports).map(|finding| finding.what);
        if lacks_pods {
            survey.reports = reports;
        }
        survey
    }

    /// # Errors
    /// If no address returned a status. The message says "no cluster" only if no address answered at all.
    pub fn require_answer(&self) -> Result<(), Failure> {
        if self.direct().next().is_some() {
            return Ok(());
        }
        let failures = self.asked.iter().filter_map(|asked| Some((&asked.url, asked.answer.as_ref().err()?)));
        let most_telling = failures.min_by_key(|(_, why)| match why {
            NoStatus::Denied(_) => 0,
            NoStatus::Other(_) => 1,
            NoStatus::Silent(_) => 2,
        });
        Err(fail::impossible(match most_telling {
            Some((url, NoStatus::Denied(why) | NoStatus::Other(why))) => format!("{url}: {why}"),
            Some((url, NoStatus::Silent(why))) => {
                why.explain(url, "start one with `kassa up`, or name a pod with --url")
            }
            None => "no pod to ask".to_owned(),
        }))
    }

    fn direct(&self) -> impl Iterator<Item = &Status> {
        self.asked.iter().filter_map(|asked| asked.answer.as_ref().ok())
    }

    /// The pods that answered only through another pod. Leaves out pods that a scale-down has removed, even if they still run.
    pub fn others(&self) -> impl Iterator<Item = &Status> {
        let reported = || self.reports.iter().map(|report| &report.status);
        let planner = report::planner(&self.direct().chain(reported()).collect::<Vec<_>>());
        reported().filter(move |status| {
            planner.is_some_and(|planner| planner.plan.is_needed(status.pod))
                && self.direct().all(|direct| direct.pod != status.pod)
        })
    }

    /// One status for each pod that answered, even if several addresses lead to the same pod.
    pub fn statuses(&self) -> Vec<&Status> {
        let by_pod: BTreeMap<u8, &Status> =
            self.direct().chain(self.others()).map(|status| (status.pod, status)).collect();
        by_pod.into_values().collect()
    }

    /// The cluster's pods that could not be asked, but whose messages reach a pod that was asked.
    pub fn only_heard(&self) -> Vec<u8> {
        report::silent(&self.statuses()).into_iter().filter(|&pod| self.is_only_heard(pod)).collect()
    }

    /// The cluster's pods that have not answered, and are not known to be alive.
    pub fn silent(&self) -> Vec<u8> {
        report::silent(&self.statuses()).into_iter().filter(|&pod| !self.is_only_heard(pod)).collect()
    }

    fn is_only_heard(&self, pod: u8) -> bool {
        self.reports.is_empty() && self.direct().any(|status| status.hears(pod))
    }

    pub fn entries(&self) -> Vec<Entry<'_>> {
        let answering = self.others().map(|status| (status.pod, Seen::answering(status)));
        let heard = self.only_heard().into_iter().map(|pod| (pod, Seen::default()));
        let silent = self.silent().into_iter().map(|pod| (pod, Seen::failing("no answer".to_owned())));
        let mut others: BTreeMap<u8, Seen<'_>> = answering.chain(heard).chain(silent).collect();
        let entries = self.asked.iter().map(|Asked { url, answer }| match answer {
            Ok(status) => Entry { url, seen: Seen::answering(status), others: std::mem::take(&mut others) },
            Err(why) => Entry { url, seen: Seen::failing(why.to_string()), others: BTreeMap::new() },
        });
        entries.collect()
    }
}
