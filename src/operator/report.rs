//! What a pod tells the console and `kassa doctor` of itself.

use crate::node::counts::Histogram;
use kassa_contract::status::{LinkStatus, Status};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Charts go back so many seconds.
pub const HISTORY_S: u64 = 15 * 60;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Report {
    pub status: Status,
    pub links: Vec<LinkStatus>,
    /// Entries that the replica lacks which is furthest behind.
    pub lag: u64,
    /// What should be the same on all pods.
    pub settings: BTreeMap<String, String>,
    pub token_problem: Option<String>,
    pub disk: Disk,
    pub memory: Usage,
    pub files: Usage,
    /// The time on its machine, since 1970.
    pub now_s: u64,
    /// By how much a clock jumped of late, if one did.
    pub clock_jump_ms: Option<u64>,
    pub sales: BTreeMap<u64, Sales>,
    /// Pods of 0.1.0 do not tell it.
    #[serde(default)]
    pub contact: Option<Contact>,
}

/// Where a pod's port for operators is, so that a command can turn to it when the pod that it was given leaves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contact {
    /// `HOST:PORT`, in the pods' own network.
    pub address: String,
    /// Drawn at each start. In another network the same address may be that of another cluster's pod.
    pub process: u32,
}

/// So much of a limit is used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    pub used: u64,
    pub limit: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Disk {
    /// What the pod's stores take.
    pub data_bytes: u64,
    pub free_bytes: Option<u64>,
    /// How long the sync of a small file takes.
    pub sync_us: Option<u64>,
    pub error: Option<String>,
}

/// The checkouts of one second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sales {
    /// Sold, out of stock, too little credit, and refused for another reason, as their coordinators count them. Then
    /// answers of 429 and 5xx, of which nginx may have repeated some at another pod.
    pub outcomes: [u64; 5],
    pub took: Histogram,
}

/// The pod that knows the most of the plan: the one that leads the cluster group, if it answers.
pub fn planner<'a>(statuses: &[&'a Status]) -> Option<&'a Status> {
    statuses.iter().find(|status| status.leads_cluster()).or(statuses.first()).copied()
}

/// The pods that the cluster needs, and that have not answered.
#[must_use]
pub fn silent(statuses: &[&Status]) -> BTreeSet<u8> {
    let Some(Status { peers, plan, .. }) = planner(statuses) else { return BTreeSet::new() };
    let known = peers.iter().map(|peer| peer.pod).chain(0..plan.pods).filter(|&pod| plan.is_needed(pod));
    known.filter(|&pod| statuses.iter().all(|status| status.pod != pod)).collect()
}
