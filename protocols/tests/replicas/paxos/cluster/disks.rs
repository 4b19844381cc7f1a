//! Crashes, starts, checkpoints, and disks that are lost and replaced.

use super::*;

impl Pod {
    /// What its disk alone makes of it.
    pub(super) fn restored(&self, now: Time) -> Replica {
        let mut replica = Replica::new(self.config.clone(), self.disk.checkpoint, now);
        self.disk.log.iter().cloned().for_each(|record| replica.recover(record));
        replica
    }
}

impl Cluster {
    /// The process ends. Of what was not synced, the first `survive` batches are on disk all the same.
    pub fn crash(&mut self, id: PodId, survive: usize) {
        let pod = self.pod(id);
        pod.replica = None;
        pod.leading = None;
        pod.tickets.clear();
        let pending = std::mem::take(&mut pod.pending);
        for batch in pending.into_iter().take(survive) {
            self.write(id, batch.persist, batch.tables);
        }
        for peer in self.ids() {
            if peer != id {
                for ends in [(id, peer), (peer, id)] {
                    self.links.get_mut(&ends).expect("a link").queue.clear();
                }
                let _ = self.step(peer, |replica, now| replica.link(now, id, false));
            }
        }
    }

    pub fn start(&mut self, id: PodId) {
        if self.waits(id) {
            return;
        }
        let (now, disks) = (self.now, self.disks.clone());
        let pod = self.pod(id);
        pod.config.disks = disks;
        let mut replica = pod.restored(now);
        pod.state.clone_from(&pod.disk.tables);
        replica.recovered(now);
        let fx = std::mem::take(&mut replica.out);
        let told = self.oracle.told.get(&id).copied().unwrap_or_default();
        assert!(replica.ballot() >= told, "{id} promised {told} and came back with {}", replica.ballot());
        self.pod(id).replica = Some(replica);
        self.absorb(id, fx, None);
        self.connect(id);
    }

    fn connect(&mut self, id: PodId) {
        for peer in self.ids() {
            if peer != id && self.is_up(peer) && self.know_each_other(id, peer) {
                let _ = self.step(id, |replica, now| replica.link(now, peer, true));
                let _ = self.step(peer, |replica, now| replica.link(now, id, true));
            }
        }
    }

    // --- Lost disks --------------------------------------------------------------------------

    /// The process ends, its disk is gone, and it waits: what the others agree on then is `replace`.
    pub fn lose_disk(&mut self, id: PodId) {
        if self.is_up(id) {
            self.crash(id, 0);
        }
        let pod = self.pod(id);
        pod.disk = Disk::default();
        pod.state.clear();
        pod.waits = true;
        self.oracle.disk_lost(id);
    }
    /// A new disk takes the place of the lost one: known to `id`, and to others once they are told.
    pub fn replace(&mut self, id: PodId) {
        let disk = self.disks.entry(id).or_default();
        *disk += 1;
        let me = Member { pod: id, disk: *disk };
        let pod = self.pod(id);
        (pod.config.me, pod.config.members, pod.waits) = (me, Members::default(), false);
    }
    /// What the others agreed on reaches `id`. From then on nothing of a lost disk does.
    pub fn tell(&mut self, id: PodId) {
        if self.is_up(id) && self.pods[&id].config.disks != self.disks {
            let disks = self.disks.clone();
            self.pod(id).config.disks.clone_from(&disks);
            let _ = self.step(id, |replica, now| {
                disks.iter().for_each(|(&pod, &disk)| replica.replaced(now, pod, disk));
            });
            self.connect(id);
        }
    }
    /// Whether each knows the disk that the other has: else they have no link.
    pub fn know_each_other(&self, one: PodId, other: PodId) -> bool {
        let told = |to: PodId, of: PodId| self.pods[&to].config.disks.get(&of).copied().unwrap_or_default();
        let known = |to: PodId, of: PodId| {
            self.pods[&to].replica.as_ref().map_or_else(|| told(to, of), |replica| replica.member_of(of).disk)
        };
        let knows = |one, other| known(one, other) == self.pods[&other].config.me.disk;
        knows(one, other) && knows(other, one)
    }
    /// Whether its disk is lost and not replaced.
    pub fn waits(&self, id: PodId) -> bool {
        self.pods[&id].waits
    }
    /// Whether some pod that is to decide does not, since its disk is lost or new, or others do.
    pub fn is_changing(&self) -> bool {
        let wanted = Members::of(self.wanted.iter().map(|pod| self.pods[pod].config.me));
        let decides = |pod: &Pod| {
            let members =
                pod.replica.as_ref().map_or_else(|| *pod.restored(self.now).members(), |it| *it.members());
            !pod.waits
                && wanted.iter().all(|member| members.contains(member))
                && members.len() == wanted.len()
                && !members.is_joint()
        };
        !self.wanted.iter().all(|pod| decides(&self.pods[pod]))
    }

    /// Writes the tables, logs anew what they do not cover, and cuts the log.
    pub fn checkpoint(&mut self, id: PodId) {
        self.sync(id);
        let now = self.now;
        if self.has_pending(id) || !self.is_up(id) {
            return;
        }
        let pod = self.pod(id);
        let replica = pod.replica.as_mut().expect("it is up");
        pod.disk.checkpoint = replica.durable();
        pod.disk.tables.clone_from(&pod.state);
        pod.disk.log = replica.records_to_relog().collect();
        replica.checkpointed(replica.applied());
        let replica = replica.clone();
        let again = pod.restored(now);
        assert_eq!(again.durable(), replica.durable());
        assert_eq!(again.members(), replica.members());
        assert!(
            again.records_to_relog().eq(replica.records_to_relog()),
            "the relogged records make an equal replica"
        );
    }
}
