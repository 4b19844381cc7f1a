//! The cluster level, as one pod knows it, and the last step of raising it. `operator::upgrade` has the steps before.
//!
//! Code that proposes, sends or stores something of a level asks [`Node::level`] first. Applying a command never does,
//! since replicas learn the level at different moments.

use super::pod::Node;
use crate::modules::cluster::Command;
use kassa_contract::level::Level;
use kassa_protocols::breaks;
use kassa_protocols::ids::{DiskId, PodId};
use std::collections::BTreeMap;

impl Node {
    /// The highest level whose formats this pod may use.
    #[must_use]
    pub fn level(&self) -> Level {
        Level::of_founders(self.config.disks.values()).max(self.cluster.group.machine.level)
    }

    /// Proposes `level`, if this pod leads the cluster group and the disk of every pod is among the `marked` ones.
    ///
    /// This forbids: the operator finds p0, p1 and p2 ready. Before they are marked, p3 joins with an old build. p3 stores
    /// the new level's entry, and stops at every attempt to apply it. A pod that comes after this check cannot have an old
    /// build, since marked pods shake hands with none.
    pub(super) fn raise_level(&mut self, level: Level, marked: &BTreeMap<PodId, DiskId>) {
        let is_marked = |pod| marked.get(&pod).copied() == self.disks.of(pod);
        let are_all_marked = self.peers().into_iter().chain([self.config.me]).all(is_marked);
        if level > self.level() && (are_all_marked || breaks::is("level-ignores-newcomers")) {
            self.submit_unasked(Command::Level(level));
        }
    }
}
