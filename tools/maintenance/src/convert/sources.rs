//! Checks that the directories to convert belong to one cluster, and reads that cluster's settings.

use crate::data::{LAYOUT, stopped};
use kassa_e732328::Error;
use kassa_e732328::cluster::{Part, Settings, Source, Stopped};
use kassa_e732328::ids as old;
use kassa_fabric::formed::Formed;
use kassa_fabric::identity::Identity;
use kassa_protocols::collect::CollectTree;
use kassa_server::config::Config;
use kassa_server::release::{self, OtherRelease};
use kassa_terminal::fail::{self, Failure};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::{Path, PathBuf};

/// The input of a conversion: the directories of a stopped cluster of the first release (e732328), locked and found
/// undamaged.
pub struct Sources {
    stopped: Stopped,
    /// The settings of the converted cluster.
    pub config: Config,
    /// Whether the pods lie in a data directory of `kassa up`.
    pub are_of_up: bool,
    /// The text of the file `converted` in each new pod directory: the id of each source disk, and its number of commits. A
    /// repeated conversion compares this text to see that its work is already done.
    pub note: String,
}

/// A directory that has been part of a cluster.
struct Member<'a> {
    dir: &'a Path,
    identity: Identity,
    formed: Formed,
}

impl Sources {
    /// Reads all files of the pods in `dirs`, and writes nothing.
    ///
    /// # Errors
    /// If the pods do not belong to one cluster of e732328, are in use or damaged, or lack a majority of some shard's replicas.
    pub fn inspect(dirs: &[PathBuf]) -> anyhow::Result<Self> {
        let members = members(dirs)?;
        let Some(first) = members.first() else {
            let why = "none of the pods has ever been part of a cluster, so there is nothing to convert\n\
                       start on empty directories, as `kassa up --fresh` does";
            return Err(fail::usage(why).into());
        };
        let settings = settings(first)?;
        let formed = Formed::new(first.formed.disks.clone());
        let config = stopped::config(first.dir, first.identity.pod, &first.identity.fixed, &formed)?;
        let source = |member: &Member<'_>| Source {
            pod: old::PodId(member.identity.pod.0),
            dir: member.dir.to_owned(),
            replaced: member
                .formed
                .replaced
                .iter()
                .map(|(pod, new)| (old::PodId(pod.0), new.count))
                .collect_tree(),
        };
        let stopped = Stopped::inspect(settings, members.iter().map(source).collect()).map_err(failure)?;
        let mut note = format!("Converted from cluster {} of release e732328.\n", first.formed.cluster);
        for (member, (_, commits)) in members.iter().zip(stopped.commits()) {
            let _ = writeln!(
                note,
                "pod {}, disk {}, {commits} commits",
                member.identity.pod.0, member.identity.disk
            );
        }
        let are_of_up = first.dir.parent().is_some_and(|data| data.join(LAYOUT).is_file());
        Ok(Self { stopped, config, are_of_up, note })
    }

    /// Calls `take` with each shard's final state. Working copies go into the directory `copies`.
    pub fn read(&self, copies: &Path, take: impl FnMut(Part) -> anyhow::Result<()>) -> anyhow::Result<()> {
        self.stopped.read(copies, take).map_err(|error| match error.downcast::<Error>() {
            Ok(error) => failure(error).into(),
            Err(error) => error,
        })
    }
}

/// The directories that hold data, in order of pod.
fn members(dirs: &[PathBuf]) -> Result<Vec<Member<'_>>, Failure> {
    let mut members: Vec<Member<'_>> = Vec::new();
    for dir in dirs {
        let shown = dir.display();
        let is_old = match release::require_current(dir) {
            Ok(()) => false,
            Err(OtherRelease::E732328(_)) => true,
            Err(other @ OtherRelease::Unknown(_)) => return Err(fail::impossible(other.to_string())),
        };
        let identity = Identity::read(dir).map_err(|error| unreadable(dir, &error.to_string()))?;
        let identity = identity.ok_or_else(|| unreadable(dir, &format!("{shown} has no file `identity`")))?;
        // A pod that has not joined yet is waiting to replace a lost disk, and has no data.
        let Some(formed) = identity.formed.clone() else { continue };
        if !is_old {
            return Err(fail::usage(format!(
                "{shown} holds no data of release e732328, and needs no conversion"
            )));
        }
        for other in &members {
            let (a, pod) = (other.dir.display(), identity.pod);
            if other.formed.cluster != formed.cluster {
                return Err(fail::usage(format!("{a} and {shown} are of different clusters")));
            }
            if other.identity.pod == pod {
                return Err(fail::usage(format!("{a} and {shown} are both of {pod}\nname the newer one")));
            }
        }
        members.push(Member { dir, identity, formed });
    }
    members.sort_by_key(|member| member.identity.pod);
    Ok(members)
}

fn settings(member: &Member<'_>) -> Result<Settings, Failure> {
    let fixed: BTreeMap<&str, &str> = member.identity.fixed.iter().collect_tree();
    let number = |name: &str| {
        let lacking =
            || unreadable(member.dir, &format!("the identity in {} lacks `{name}`", member.dir.display()));
        fixed.get(name).and_then(|text| text.parse::<u16>().ok()).ok_or_else(lacking)
    };
    Ok(Settings {
        pods: member.formed.disks.keys().map(|pod| old::PodId(pod.0)).collect(),
        shards: number("cluster.shards")?,
        replicas: number("cluster.replicas")?.into(),
        payment_pods: number("payment.pods")?.into(),
        stock_pods: number("stock.pods")?.into(),
        payment_is_quorum: fixed.get("payment.protocol") == Some(&"quorum"),
        stock_is_quorum: fixed.get("stock.protocol") == Some(&"quorum"),
    })
}

fn unreadable(dir: &Path, why: &str) -> Failure {
    fail::impossible(format!(
        "{why}\nleave {} out, or move it away: a majority of the pods is enough",
        dir.display()
    ))
}

fn failure(error: Error) -> Failure {
    match &error {
        Error::Unreadable { pod_directory, why } => unreadable(pod_directory, why),
        Error::NoMajority { .. } | Error::NoCoordinator { .. } => fail::impossible(format!(
            "{error}\nthe directories of more pods are needed, or acknowledged data might be lost"
        )),
        Error::InUse(_) | Error::Copy { .. } => fail::impossible(error.to_string()),
    }
}
