//! Starts and stops pods as the cluster's wanted size asks for, as a StatefulSet does.
//!
//! A pod that is no longer wanted goes on until others have all that it had. Then it is stopped, and its directory is
//! removed: when it is wanted again, it comes as new.

use kassa_contract::exit::say;
use kassa_contract::status::PlanStatus;
use kassa_supervisor::children::{self, Remote, Spec};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::ExitStatus;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// How a child ended for good.
pub struct Ended {
    pub which: Child,
    /// Its last status; none if it was told to stop.
    pub status: anyhow::Result<Option<ExitStatus>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Child {
    Pod(u8),
    Nginx,
}

/// The children that run, and how each is told to stop.
#[derive(Default)]
pub struct Running {
    children: JoinSet<Ended>,
    /// Of the pods, by number.
    remotes: Vec<Remote>,
    stops: BTreeMap<Child, watch::Sender<bool>>,
    /// Directories of pods that were told to stop, since they are not needed.
    leaves: BTreeMap<Child, PathBuf>,
    /// Those that ended by themselves and are not to be started again.
    given_up: BTreeSet<Child>,
}

impl Running {
    pub fn new(remotes: Vec<Remote>) -> Self {
        Self { remotes, ..Self::default() }
    }

    pub fn start(&mut self, which: Child, spec: Spec) {
        let (stop, stopped) = watch::channel(false);
        self.stops.insert(which, stop);
        let remote = match which {
            Child::Pod(pod) => self.remotes[usize::from(pod)].clone(),
            Child::Nginx => Remote::default(),
        };
        self.children
            .spawn(async move { Ended { which, status: children::keep(spec, remote, stopped).await } });
    }

    /// Waits for the next child that ends for good; nothing if none is left.
    pub async fn next(&mut self) -> Option<Ended> {
        let ended = self.children.join_next().await?.expect("a task that keeps a child does not panic");
        self.stops.remove(&ended.which);
        if !matches!(ended.status, Ok(None)) {
            self.given_up.insert(ended.which);
        }
        Some(ended)
    }

    /// How many pods run, or are started again when they end.
    pub fn pods(&self) -> usize {
        self.stops.keys().filter(|which| **which != Child::Nginx).count()
    }

    pub fn stop_all(&self) {
        for stop in self.stops.values() {
            stop.send_replace(true);
        }
    }

    /// Starts the pods that are missing, and stops those that are not needed any more. Whether there were any.
    pub fn follow(&mut self, plan: &PlanStatus, pods: &[Spec]) -> bool {
        let mut changed = false;
        for (number, spec) in (0..).zip(pods) {
            let which = Child::Pod(number);
            let runs = self.stops.contains_key(&which);
            // It may have been wanted again while it ended. A pod that is gone gets nothing new.
            if !runs && let Some(dir) = self.leaves.remove(&which) {
                changed = true;
                if !plan.is_needed(number)
                    && let Err(error) = kassa_maintenance::data::remove_pod(&dir)
                {
                    say(&format!("{} cannot be removed: {error}", dir.display()));
                }
            }
            if !runs && number < plan.pods && !self.given_up.contains(&which) {
                changed = true;
                say(&format!("{} is started: {} pods are wanted", spec.name, plan.pods));
                self.start(which, spec.clone());
            } else if runs && !plan.is_needed(number) && !self.leaves.contains_key(&which) {
                changed = true;
                say(&format!("{} has left: {} pods are wanted", spec.name, plan.pods));
                self.leaves.extend(spec.log.parent().map(|dir| (which, dir.to_owned())));
                if let Some(stop) = self.stops.get(&which) {
                    stop.send_replace(true);
                }
            }
        }
        changed
    }
}
