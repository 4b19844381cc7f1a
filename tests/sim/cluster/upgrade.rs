//! Upgrades. A cluster forms at an earlier level, its pods run the old build or the new one, and an operator
//! raises the level.
//!
//! This module stands in for `kassa upgrade` and for the pods' handshake. Both builds are really today's
//! node. Each disk is *marked* with a level, and the simulator asserts that its pod sends, receives and
//! stores only formats of that level.

use crate::adapter::{Input, Message, Status};
use crate::faults::{Fault, Kind};
use crate::formats::Formats;
use crate::run::{lead, until};
use crate::scenario::{Replication, Scenario};
use crate::world::{Event, World, pod_id};
use kassa_contract::level::Level;
use kassa_protocols::ids::{DiskId, PodId};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

/// The longest pause between two of the operator's steps. Pods come, go and lose their disks meanwhile.
const PAUSE_US_MAX: u64 = 600_000;

/// The operator's next step.
pub enum Step {
    /// Finds out whether all pods run the new build, and gives it to one that does not.
    Survey,
    /// Marks the disk of one more pod from `left` with the new level. When none is left, asks the cluster to
    /// raise its level.
    Mark { left: Vec<usize>, marked: BTreeMap<PodId, DiskId> },
}

impl World {
    /// Chooses the build of a starting pod. Until its disk is marked with the new level, the pod may get the
    /// old build.
    pub fn choose_build(&mut self, pod: usize) {
        let may_be_old = self.scenario.upgrade_from_us.is_some() && self.pods[pod].mark < Level::HIGHEST;
        if may_be_old && self.rng.random_bool(0.5) {
            let old = self.scenario.founding_level;
            (self.pods[pod].build, self.pods[pod].mark) = (old, old);
        } else {
            self.install_new_build(pod);
        }
    }

    /// Gives a pod the new build. A starting pod asks its peers for their marks, and hears at least a
    /// majority of the lowest-numbered pods. If any that it hears has the new level, the pod marks its own
    /// disk too.
    fn install_new_build(&mut self, pod: usize) {
        let is_marked = |other: &usize| self.pods[*other].mark == Level::HIGHEST;
        let stay = self.scenario.replicas();
        let is_heard = 2 * (0..stay).filter(is_marked).count() > stay
            || (0..self.pods.len()).filter(is_marked).any(|other| self.answers(pod, other));
        let it = &mut self.pods[pod];
        it.build = Level::HIGHEST;
        it.mark = if is_heard { Level::HIGHEST } else { it.mark.max(self.scenario.founding_level) };
    }

    /// Whether the handshake lets two pods link: each has a build that supports the other's mark.
    pub fn have_a_common_level(&self, one: usize, other: usize) -> bool {
        let (one, other) = (&self.pods[one], &self.pods[other]);
        one.mark <= other.build && other.mark <= one.build
    }

    pub fn upgrade(&mut self, step: Step) {
        let next = match step {
            Step::Survey => self.survey(),
            Step::Mark { mut left, mut marked } => match left.pop() {
                Some(pod) if self.is_up(pod) && self.pods[pod].build == Level::HIGHEST => {
                    self.say(|| format!("p{pod} marks its disk"));
                    self.pods[pod].mark = Level::HIGHEST;
                    marked.insert(pod_id(pod), self.pods[pod].disk_id);
                    Step::Mark { left, marked }
                }
                Some(_) => Step::Survey,
                None => {
                    self.raise(&marked);
                    Step::Survey
                }
            },
        };
        let pause_us = self.rng.random_range(0..PAUSE_US_MAX) / self.scenario.upgrade_speed();
        self.at(self.now_us + pause_us, Event::Upgrade(next));
    }

    fn survey(&mut self) -> Step {
        let running: Vec<usize> = (0..self.pods.len()).filter(|&pod| self.is_up(pod)).collect();
        if let Some(&old) = running.iter().find(|&&pod| self.pods[pod].build < Level::HIGHEST) {
            self.say(|| format!("p{old} gets the new build"));
            self.install_new_build(old);
            // A real pod would restart and shake hands again. So break the links to pods with which it no
            // longer shares a level.
            for pair in self.net.pairs() {
                if [pair.from, pair.to].contains(&old) && !self.have_a_common_level(pair.from, pair.to) {
                    self.reset(pair, 0);
                }
            }
            return Step::Survey;
        }
        let asked = self.rng.random_range(0..self.pods.len());
        let Some(status) = self.pods[asked].status().filter(|it| it.level < Level::HIGHEST) else {
            return Step::Survey;
        };
        let left: Vec<usize> = status.peers.iter().map(|peer| usize::from(peer.pod)).chain([asked]).collect();
        if left.iter().all(|pod| running.contains(pod)) {
            Step::Mark { left, marked: BTreeMap::new() }
        } else {
            Step::Survey
        }
    }

    /// Takes all of the operator's steps in one instant.
    pub fn raise_at_once(&mut self) {
        self.pods.iter_mut().for_each(|pod| (pod.build, pod.mark) = (Level::HIGHEST, Level::HIGHEST));
        let running = (0..self.pods.len()).filter(|&pod| self.is_up(pod));
        let marked = running.map(|pod| (pod_id(pod), self.pods[pod].disk_id)).collect();
        self.raise(&marked);
    }

    fn raise(&mut self, marked: &BTreeMap<PodId, DiskId>) {
        self.say(|| format!("the level is to be raised: {marked:?}"));
        // An upgrade does not wait for a pod that was scaled away and that the leader no longer counts as a
        // peer. Such a pod holds no data, so exempt it from the format checks by giving it the new level.
        let leaders: Vec<Status> =
            self.pods.iter().filter_map(|pod| pod.status()).filter(Status::leads_cluster).collect();
        let counts =
            |leader: &Status, pod| leader.pod == pod || leader.peers.iter().any(|peer| peer.pod == pod);
        for it in &mut self.pods {
            if !it.is_lost()
                && leaders.iter().any(|leader| !counts(leader, it.id.0) && it.id.0 >= leader.plan.pods)
            {
                (it.build, it.mark) = (Level::HIGHEST, Level::HIGHEST);
            }
        }
        for pod in marked.keys() {
            self.input(usize::from(pod.0), Input::Raise { level: Level::HIGHEST, marked: marked.clone() });
        }
    }

    /// Asserts that the messages that `pod` sends or receives use only formats of the level that its disk is
    /// marked with.
    pub fn assert_level(&self, pod: usize, messages: &[Message]) {
        let mark = self.pods[pod].mark;
        if let Some(formats) = Formats::of(mark)
            && let Some(message) = messages.iter().find(|message| !formats.has_message(message))
        {
            panic!(
                "the disk of p{pod} is of level {mark}, and a frame of its links is of a higher level: {message:?}"
            );
        }
    }

    /// The pods that do not know yet of the level that the operator wants.
    pub fn unraised(&self) -> Vec<String> {
        let statuses = self.pods.iter().filter_map(|pod| pod.status());
        let is_wanted = self.scenario.upgrade_from_us.is_some() && self.pods.iter().all(|pod| !pod.is_dead());
        let low = statuses.filter(|status| is_wanted && status.level < Level::HIGHEST);
        low.map(|status| format!("p{} is at level {}", status.pod, status.level)).collect()
    }
}

/// The operator has found three pods ready. Before they are marked, a fourth one joins with the old build.
#[test]
fn the_level_waits_for_an_old_pod_that_came_after_the_survey() {
    let scenario = Scenario {
        pods: 4,
        founding_level: Level::FIRST,
        faults_end_us: 6_000_000,
        ..Scenario::steady(Replication::Paxos, Replication::Quorum)
    };
    let grows = Fault { at_us: 1_000_000, for_us: 0, kind: Kind::Scale(4.into()) };
    let mut world = World::with_faults(scenario, vec![grows], ChaCha8Rng::seed_from_u64(1), false);
    let is_linked = |world: &World| {
        let status = world.pods[3].status();
        status.is_some_and(|it| it.plan.pods == 4 && it.peers.iter().all(|peer| peer.up))
    };
    while !is_linked(&world) {
        assert!(world.now_us < 4_000_000, "the fourth pod does not join");
        world.scale_again();
        let next_us = world.now_us + 100_000;
        until(&mut world, next_us, |_| false).unwrap();
    }
    world.pods[3].build = Level::FIRST;

    let marked = (0..3).map(|pod| (pod_id(pod), world.pods[pod].disk_id)).collect();
    world.pods[..3].iter_mut().for_each(|pod| pod.mark = Level::HIGHEST);
    world.raise(&marked);
    until(&mut world, 5_000_000, |_| false).unwrap();
    assert!(world.pods.iter().all(|pod| pod.status().is_some_and(|it| it.level == Level::FIRST)));

    // The operator repeats the upgrade, and finds the fourth pod.
    world.scenario.upgrade_from_us = Some(world.now_us);
    world.upgrade(Step::Survey);
    lead(&mut world).unwrap();
    assert!(world.pods.iter().all(|pod| pod.status().is_some_and(|it| it.level == Level::HIGHEST)));
}
