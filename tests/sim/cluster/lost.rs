//! Lost disks. A pod restarts with an empty disk, and waits. The other pods refill it when an operator says
//! so, or after a time-out.
//!
//! This module stands in for the fabric and for `kassa replace`: it checks disk ids when pods connect, lets
//! an empty pod poll its peers, and sends the operator's request.

use crate::adapter::{ClientId, Input, Replace, Request, Waiting, first_disks};
use crate::pod::State;
use crate::world::{Event, World, pod_id};
use kassa_protocols::ids::{DiskId, OpId, PodId};
use kassa_protocols::time::Span;
use rand::RngExt;

/// The longest time from an empty pod's start until the operator runs `kassa replace`.
const NOTICED_US: u64 = 2_000_000;
/// The operator repeats the command at this interval until the disk is replaced.
const AGAIN_US: u64 = 700_000;
/// How long the operator's command waits for an answer.
const PATIENCE: Span = Span::from_millis(5_000);
/// How often an empty pod asks its peers whether the cluster has accepted its new disk.
const ASKS_EVERY_US: u64 = 50_000;
/// The operator's requests are numbered from here on: no client's number is as high.
pub const OPERATOR: u64 = 1 << 60;
/// New disks are numbered from here on.
const NEW_DISKS: u128 = 1_000;

impl World {
    /// Kills a pod and erases its disk. The pod restarts after `down_us`.
    pub fn lose_disk(&mut self, pod: usize, down_us: u64) {
        let lost = (0..self.pods.len()).filter(|&other| other != pod && !self.is_whole(other)).count();
        // Skip the fault unless a majority of each shard's replicas would keep its data.
        let too_many = lost > 0 && 2 * (lost + 1) >= self.scenario.replicas();
        if too_many || self.pods[pod].state == State::Dead || self.pods[pod].is_lost() {
            return;
        }
        self.destroy_disk(pod, down_us);
    }

    /// Like [`Self::lose_disk`], whatever the other pods have lost.
    pub fn destroy_disk(&mut self, pod: usize, down_us: u64) {
        self.say(|| format!("p{pod} loses its disk"));
        self.kill(pod, true, down_us);
        self.counts.lost_disks += 1;
        self.clients.workload.shop.disk_lost = true;
        let disk = DiskId(NEW_DISKS + u128::from(self.counts.lost_disks));
        self.pods[pod].lose_disk(disk);
    }

    /// Whether the pod needs no refill: it is outside the cluster, has its original disk intact, or has a new
    /// disk that some pod reports as refilled.
    pub fn is_whole(&self, pod: usize) -> bool {
        let it = &self.pods[pod];
        if it.is_out {
            return true;
        }
        if it.is_lost() || it.state == State::Dead {
            return false;
        }
        it.joined.is_empty()
            || self.pods.iter().filter_map(|pod| pod.status()).any(|status| {
                let known = status.disks.iter().find(|disk| usize::from(disk.pod) == pod);
                known.is_some_and(|known| known.whole && known.disk == it.disk_id.to_string())
            })
    }

    /// Schedules the events for a pod that started empty: its first poll of the peers, and the operator's
    /// command.
    pub fn waits(&mut self, pod: usize) {
        let life = self.pods[pod].life;
        self.at(self.now_us, Event::AsksWho { pod, life, waited_us: 0 });
        let noticed = self.rng.random_range(0..NOTICED_US);
        self.at(self.now_us + noticed, Event::Operator { pod, life });
    }

    /// An operator asks some pod, now and then two at once, to replace the disk of `pod`.
    pub fn operator(&mut self, pod: usize, life: u32) {
        let it = &self.pods[pod];
        if it.state != State::Waiting || it.life != life {
            return;
        }
        let (waiting, times) = (it.disk_id, if self.rng.random_ratio(1, 5) { 2 } else { 1 });
        for _ in 0..times {
            let asked = self.rng.random_range(0..self.pods.len());
            let Some(replace) = self.pods[asked].replace(pod_id(pod), waiting) else { continue };
            self.say(|| format!("p{asked} is told to replace the disk of p{pod}: {replace:?}"));
            if let Ok(Replace::Ask(op)) = replace {
                self.operators += 1;
                let client = ClientId(OPERATOR + self.operators);
                let deadline = self.pods[asked].clock.read(self.now_us) + PATIENCE;
                let request = Request::new(op, OpId(u128::from(client.0)));
                self.input(asked, Input::Request { client, request, deadline });
            }
        }
        self.at(self.now_us + AGAIN_US, Event::Operator { pod, life });
    }

    /// An empty pod polls its peers. If one has accepted its new disk, the pod joins. Otherwise the peers
    /// learn how long it has waited, so that they can replace the disk without an operator.
    pub fn asks_who(&mut self, pod: usize, life: u32, waited_us: u64) {
        let it = &self.pods[pod];
        if it.state != State::Waiting || it.life != life {
            return;
        }
        let (me, disk) = (pod_id(pod), it.disk_id);
        let told = (0..self.pods.len()).filter(|&other| self.answers(pod, other)).find_map(|other| {
            let replaced = self.pods[other].replaced_disks();
            replaced.get(&me).is_some_and(|known| known.disk == disk).then_some(replaced)
        });
        match told {
            Some(replaced) => {
                self.say(|| format!("p{pod} joins with a new disk: {replaced:?}"));
                self.counts.replaced_disks += 1;
                self.pods[pod].join(replaced);
                self.start(pod);
            }
            None => {
                let waiting = Waiting { disk, waited: Span(waited_us) };
                for other in
                    (0..self.pods.len()).filter(|&other| self.answers(pod, other)).collect::<Vec<_>>()
                {
                    self.input(other, Input::Waiting([(me, waiting)].into()));
                }
                let waited_us = waited_us + ASKS_EVERY_US;
                self.at(self.now_us + ASKS_EVERY_US, Event::AsksWho { pod, life, waited_us });
            }
        }
    }

    pub fn answers(&self, pod: usize, other: usize) -> bool {
        let paused = self.pods[other].paused_until_us > self.now_us;
        pod != other && self.is_up(other) && !paused && self.net.is_open(pod, other)
    }

    /// Whether two pods know each other's disks.
    pub fn know_each_other(&self, one: usize, other: usize) -> bool {
        let knows = |one: usize, other: usize| {
            let replaced = self.pods[one].replaced_disks();
            let id: PodId = pod_id(other);
            let known = replaced.get(&id).map(|known| known.disk);
            known
                .or_else(|| first_disks(self.scenario.formed, self.scenario.founding_level).get(&id).copied())
                == Some(self.pods[other].disk_id)
        };
        knows(one, other) && knows(other, one)
    }
}
