//! Summarizes the builds that the pods run, and the cluster's level. Builds differ during every rolling upgrade, so a
//! difference is shown as a hint and not as a problem.

use super::report::silent;
use kassa_contract::level::{Build, Level};
use kassa_contract::status::Status;
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Debug, Serialize)]
pub struct Builds {
    /// The cluster's level, or `None` if no pod answers.
    pub level: Option<Level>,
    pub hints: Vec<String>,
}

/// A build's version and commit.
#[must_use]
pub fn name(build: &Build) -> String {
    format!("{} ({})", build.version, build.commit)
}

impl Builds {
    #[must_use]
    pub fn of(statuses: &[&Status]) -> Self {
        let level = statuses.iter().map(|status| status.level).max();
        let mut by_build: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for status in statuses {
            by_build.entry(name(&status.build)).or_default().push(format!("pod {}", status.pod));
        }
        let mut hints = Vec::new();
        if by_build.len() > 1 {
            let each: Vec<String> =
                by_build.iter().map(|(build, pods)| format!("{build} on {}", pods.join(", "))).collect();
            hints.push(format!("the pods run different builds: {}", each.join("; ")));
        }
        // Suggest an upgrade only if all pods answer, because a silent pod may run an older build.
        let supported = statuses
            .iter()
            .map(|status| status.build.level_max)
            .min()
            .filter(|_| silent(statuses).is_empty());
        if let Some(next) = supported.filter(|_| supported > level) {
            hints.push(format!("every pod supports cluster level {next}: `kassa upgrade` raises the level"));
        }
        Self { level, hints }
    }

    /// The lines to print in a terminal: first the cluster's level, and then each hint.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let level = self.level.map(|level| format!("the cluster is at level {level}"));
        level.into_iter().chain(self.hints.iter().map(|hint| format!("hint: {hint}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upgrade_is_suggested_only_when_every_pod_supports_it() {
        let new = Build { version: "0.5.0".to_owned(), commit: "abc".to_owned(), level_max: Level(5) };
        let mut pods = [0, 1, 2].map(|pod| Status { pod, build: new.clone(), ..Status::default() });
        pods[0].plan.pods = 3;
        pods[0].level = Level(4);
        let hints = |pods: &[Status]| Builds::of(&pods.iter().collect::<Vec<_>>()).hints;
        assert_eq!(hints(&pods), ["every pod supports cluster level 5: `kassa upgrade` raises the level"]);
        assert_eq!(hints(&pods[..2]), [""; 0], "pod 2 is silent");

        let mut mixed = pods.clone();
        mixed[1].build = Build { version: "0.4.0".to_owned(), commit: "def".to_owned(), level_max: Level(4) };
        let differ = "the pods run different builds: 0.4.0 (def) on pod 1; 0.5.0 (abc) on pod 0, pod 2";
        assert_eq!(hints(&mixed), [differ]);

        pods[1].level = Level(5);
        assert_eq!(Builds::of(&pods.each_ref()).lines().collect::<Vec<_>>(), ["the cluster is at level 5"]);
    }
}
