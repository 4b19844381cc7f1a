//! Whether a pod may take part, by what it and others remember of its disk: see [`kassa_protocols::timeline`].

use super::pod::Node;
use kassa_protocols::breaks;
use kassa_protocols::ids::PodId;
use kassa_protocols::time::Time;
use kassa_protocols::timeline::{Conflict, Speaker, Timelines};

impl Node {
    /// What this pod knows of all disks, its own among them.
    #[must_use]
    pub const fn timelines(&self) -> &Timelines {
        &self.timelines.known
    }

    /// All other pods: those that are needed, and those that are here for as long as they are, to hear that they are not.
    #[must_use]
    pub fn peers(&self) -> Vec<PodId> {
        let plan = &self.cluster.group.machine.plan;
        let is_here = |pod: &PodId| plan.is_wanted(*pod) || plan.holds(*pod) || self.out.is_up(*pod);
        self.disks.pods(plan).into_iter().filter(|pod| *pod != self.config.me && is_here(pod)).collect()
    }

    /// The pod whose disk has two histories, if this one belongs to either: it must not go on.
    #[must_use]
    pub const fn forked(&self) -> Option<PodId> {
        self.timelines.forked
    }

    /// Whether the stores of this pod are of one moment: not if they were copied one by one while it ran.
    #[must_use]
    pub const fn is_of_one_moment(&self) -> bool {
        self.timelines.whole
    }

    /// The others have nothing against this disk, and know that of others: a new run begins. To be called once, before
    /// the first round.
    pub fn take_part(&mut self, now: Time, heard: &Timelines) {
        // A pod may be stopped before its first round.
        if !breaks::is("standstill-before-first-round") {
            self.ingress.standstill.runs(now);
        }
        self.started = now;
        self.learn_timelines(heard);
        let id = self.config.seed;
        self.timelines.own().begin(id);
        self.timelines.news = true;
    }

    pub(super) fn heard_timelines(&mut self, from: PodId, theirs: &Timelines) {
        let takes_part = |pod| Speaker { pod, takes_part: true };
        let conflict = self.timelines.known.conflict(takes_part(self.config.me), theirs, takes_part(from));
        if let Some(Conflict::Forked(pod)) = conflict {
            self.timelines.forked = Some(pod);
        }
        self.learn_timelines(theirs);
    }

    fn learn_timelines(&mut self, theirs: &Timelines) {
        let me = self.config.me;
        let is_known = |pod, disk| pod != me && self.disks.of(pod) == Some(disk);
        self.timelines.news |= self.timelines.known.learn(theirs, is_known);
    }
}
