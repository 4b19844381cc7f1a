//! Crashes, starts, and disks that are lost and replaced.

use super::*;

impl World {
    pub fn crash(&mut self, pod: PodId) {
        let state = self.pods.get_mut(&pod).expect("a pod of the world");
        state.replica = None;
        state.unsynced.clear();
        state.held.clear();
        state.reads.clear();
        let stored = state.stored;
        state.edits.retain(|seq, _| *seq <= stored);
        for other in self.ids() {
            self.up.remove(&(pod, other));
            self.links.remove(&(pod, other));
            self.link(other, pod, false);
        }
    }

    /// The disk is gone with the process; the pod waits for a new one to be agreed on.
    pub fn lose_disk(&mut self, pod: PodId) {
        self.crash(pod);
        let state = self.pods.get_mut(&pod).expect("a pod of the world");
        state.on_lost_disks.append(&mut state.on_disk);
        state.checkpoint = Default::default();
        state.sets = Union::default();
        state.log.clear();
        state.edits.clear();
        (state.stored, state.promised, state.waits) = (0, Ballot::ZERO, true);
        state.members = (Ballot::ZERO, 0, Members::default());
        self.note(|| format!("{pod} has lost its disk"));
    }

    /// A new disk takes the place of a lost one, and its pod starts. The others have yet to be told.
    pub fn replace(&mut self, pod: PodId) {
        let state = self.pods.get_mut(&pod).expect("a pod of the world");
        (state.disk, state.waits) = (state.disk + 1, false);
        self.tell(pod);
        self.start(pod);
    }

    /// The pod learns which disks were replaced.
    pub fn tell(&mut self, pod: PodId) {
        let disks: BTreeMap<PodId, u32> = self.pods.iter().map(|(&id, pod)| (id, pod.disk)).collect();
        let state = self.pods.get_mut(&pod).expect("a pod of the world");
        if state.waits || state.told == disks {
            return;
        }
        let known = std::mem::replace(&mut state.told, disks.clone());
        for (other, disk) in disks {
            if known.get(&other).copied().unwrap_or_default() < disk {
                self.link(pod, other, false);
                self.step(pod, |replica, now, _| {
                    replica.replaced(now, other, disk);
                    None
                });
                self.link(pod, other, true);
                self.link(other, pod, true);
            }
        }
        self.surround(pod);
    }

    pub fn waits(&self, pod: PodId) -> bool {
        self.pods[&pod].waits
    }
    /// Whether those decide that are to, with the disks that they have, and all know it.
    pub fn is_settled(&self) -> bool {
        let wanted = Members::of(self.wanted.iter().map(|&pod| self.member(pod)));
        let knows = |pod: &PodId| {
            let members = self.members(*pod);
            !self.waits(*pod) && members.are(&wanted)
        };
        self.wanted.iter().all(knows)
    }

    pub fn start(&mut self, pod: PodId) {
        if self.runs(pod) || self.waits(pod) {
            return;
        }
        let replicas = self.ids();
        let config = Config {
            shard: Shard::new(Module::Order, 0),
            me: self.member(pod),
            disks: self.pods[&pod].told.clone(),
            timing: Timing::default(),
            journal_entries_max: kassa_protocols::eventual::JOURNAL_ENTRIES_MAX,
            asked_min: 1,
            large_buckets: 8,
            answer_bytes_max: 1_024,
        };
        let state = self.pods.get_mut(&pod).expect("a pod of the world");
        let (durable, sets) = state.checkpoint.clone();
        state.sets = sets;
        let mut replica = Replica::new(config, durable);
        for record in state.log.clone() {
            replica.recover(record, &mut state.sets);
        }
        state.replica = Some(replica);
        self.step(pod, |replica, _, _| {
            replica.recovered();
            None
        });
        self.surround(pod);
        for other in replicas.into_iter().filter(|&other| other != pod) {
            self.link(pod, other, true);
            self.link(other, pod, true);
        }
    }
}
