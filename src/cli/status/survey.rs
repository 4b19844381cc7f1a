//! Asks the addresses that were named, and through them every other pod that the cluster needs.
//!
//! An operators' port asks the other pods over the links. The shops' port has only its own pod's status, so there the other pods
//! are judged by whether that pod hears them.

use super::{Holds, holds};
use futures_util::future::join_all;
use kassa_client::Target;
use kassa_client::operate;
use kassa_client::status::{self, NoStatus};
use kassa_contract::fail::{self, Failure};
use kassa_contract::status::Status;
use kassa_server::operator::report::{self, Report};
use serde::Serialize;
use std::collections::BTreeMap;

pub struct Survey {
    pub asked: Vec<Asked>,
    /// What the pods told each other, in order of number. Empty if no pod was missing, or if no address gives reports.
    pub reports: Vec<Report>,
}

/// An address that was named, and what it answered.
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
    /// The pods that answered at no address. The first entry with a status has them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    others: BTreeMap<u8, Seen<'a>>,
}

/// One pod, or why it says nothing. A pod that is only heard has neither a status nor an error.
#[derive(Default, Serialize)]
struct Seen<'a> {
    /// By module: how many shards it holds and leads.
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
        let mut survey = Self { asked: join_all(targets.iter().map(ask)).await, reports: Vec::new() };
        if !report::silent(&survey.statuses()).is_empty() {
            // Each of them is asked, since a pod that is cut off reaches fewer pods than another does.
            let answering = targets.iter().zip(&survey.asked).filter(|(_, asked)| asked.answer.is_ok());
            let reports = join_all(answering.map(|(target, _)| operate::reports(target))).await;
            survey.reports = report::merge(reports.into_iter().flatten());
        }
        survey
    }

    /// # Errors
    /// If no address gave a status. Only where nothing answers at all is that "no cluster".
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
                format!("no cluster at {url}: {why}\nstart one with `kassa up`, or name a pod with --url")
            }
            None => "no pod to ask".to_owned(),
        }))
    }

    fn direct(&self) -> impl Iterator<Item = &Status> {
        self.asked.iter().filter_map(|asked| asked.answer.as_ref().ok())
    }

    /// The pods that answered only through another one. A pod that has left is not among them, though it may still run.
    pub fn others(&self) -> impl Iterator<Item = &Status> {
        let reported = || self.reports.iter().map(|report| &report.status);
        let planner = report::planner(&self.direct().chain(reported()).collect::<Vec<_>>());
        reported().filter(move |status| {
            planner.is_some_and(|planner| planner.plan.is_needed(status.pod))
                && self.direct().all(|direct| direct.pod != status.pod)
        })
    }

    /// One status for each pod that answered, though several addresses may lead to it.
    pub fn statuses(&self) -> Vec<&Status> {
        let by_pod: BTreeMap<u8, &Status> =
            self.direct().chain(self.others()).map(|status| (status.pod, status)).collect();
        by_pod.into_values().collect()
    }

    /// Pods that the cluster needs and that could not be asked, but which are heard on their links.
    pub fn only_heard(&self) -> Vec<u8> {
        report::silent(&self.statuses()).into_iter().filter(|&pod| self.is_only_heard(pod)).collect()
    }

    /// Pods that the cluster needs and that give no sign of life.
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
