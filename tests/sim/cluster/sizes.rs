//! Resizing. An operator changes the number of pods, and after the faults all shards must be spread evenly
//! over them.

use crate::adapter::{ClientId, Input, Request, Status};
use crate::lost::OPERATOR;
use crate::pod::State;
use crate::world::{Event, World, pod_id};
use kassa_contract::request::{Op, Scale};
use kassa_contract::status::PlanStatus;
use kassa_protocols::ids::{DiskId, OpId};
use kassa_protocols::time::Span;
use rand::RngExt;
use std::collections::BTreeMap;

/// How long the operator's command waits for an answer.
const PATIENCE: Span = Span::from_millis(5_000);

/// How often the simulated orchestrator compares the running pods with the wanted number.
const LOOK_US: u64 = 200_000;
/// The disks of joining pods get ids from this number upwards.
const COMING: u128 = 1 << 40;

/// Whether the pod's plan of which pods hold which shard is up to date. A pod that just started may have an
/// old one.
fn knows_plan(status: &Status) -> bool {
    let mut cluster = status.shards.iter().filter(|shard| shard.module == "cluster");
    cluster.any(|shard| shard.leader.is_some() && shard.applied == shard.committed)
}

impl World {
    /// Marks the pod as outside the cluster, and gives it an empty disk for when it joins.
    pub fn leaves(&mut self, pod: usize) {
        self.counts.left += 1;
        self.pods[pod].lose_disk(DiskId(COMING + u128::from(self.counts.left)));
        self.pods[pod].is_out = true;
    }

    /// Acts like a Kubernetes `StatefulSet`: starts the wanted pods, and stops a surplus pod once it holds no
    /// shard.
    pub fn follow_size(&mut self) {
        self.at(self.now_us + LOOK_US, Event::FollowSize);
        let Some(Scale { pods: size, .. }) = self.size else { return };
        for pod in 0..self.pods.len() {
            let (it, number) = (&self.pods[pod], pod_id(pod).0);
            if number < size {
                if it.is_out {
                    self.say(|| format!("p{pod} comes"));
                    self.pods[pod].is_out = false;
                    self.start(pod);
                }
            } else if it.state == State::Waiting && !self.is_needed(number) {
                // An empty pod leaves only if the cluster does not need it. Otherwise it stays to be
                // refilled, because other pods may be waiting for its replicas.
                self.pods[pod].crash(false, &mut self.rng);
                self.leaves(pod);
            } else if let Some(status) = it.status().filter(|it| knows_plan(it) && !it.plan.is_needed(number))
            {
                self.say(|| format!("p{pod} has left: {:?}", status.plan));
                self.kill(pod, false, 0);
                self.leaves(pod);
            }
        }
    }

    /// Whether some running pod's plan still needs `pod`. Also true if no pod has an up-to-date plan.
    fn is_needed(&self, pod: u8) -> bool {
        let statuses: Vec<Status> = self.pods.iter().filter_map(|it| it.status()).collect();
        !statuses.iter().any(knows_plan) || statuses.iter().any(|status| status.plan.is_needed(pod))
    }

    /// An operator asks some pod for the size that is wanted.
    pub fn scale(&mut self) {
        let Some(scale) = self.size else { return };
        let asked = self.rng.random_range(0..self.pods.len());
        if !self.is_up(asked) {
            return;
        }
        self.say(|| format!("p{asked} is told how many pods are to hold data: {scale:?}"));
        self.operators += 1;
        let client = ClientId(OPERATOR + self.operators);
        let deadline = self.pods[asked].clock.read(self.now_us) + PATIENCE;
        let request = Request::new(Op::Scale(scale), OpId(u128::from(client.0)));
        self.input(asked, Input::Request { client, request, deadline });
    }

    /// Repeats the operator's request unless all running pods show the wanted size, since the request may
    /// have been lost.
    pub fn scale_again(&mut self) {
        if !self.pods.iter().filter_map(|pod| pod.status()).all(|status| self.is_as_asked(&status.plan)) {
            self.scale();
        }
    }

    fn is_as_asked(&self, plan: &PlanStatus) -> bool {
        self.size.is_none_or(|Scale { pods, payment, stock }| {
            plan.pods == pods
                && payment.is_none_or(|pods| pods == plan.payment_pods)
                && stock.is_none_or(|pods| pods == plan.stock_pods)
        })
    }

    /// Describes each way in which the shards' placement still differs from the wanted one.
    pub fn moves(&self) -> Vec<String> {
        let statuses: Vec<Status> = self.pods.iter().filter_map(|pod| pod.status()).collect();
        let mut open = Vec::new();
        for status in &statuses {
            let (id, plan) = (status.pod, &status.plan);
            if !self.is_as_asked(plan) {
                open.push(format!("p{id} knows of another size: {plan:?}"));
            }
            if plan.moving > 0 {
                open.push(format!("p{id} says that {} shards are moving", plan.moving));
            }
            let mut held: BTreeMap<&str, u16> = BTreeMap::new();
            for shard in status.shards.iter().filter(|shard| shard.module != "cluster") {
                *held.entry(&shard.module).or_default() += 1;
                if id >= plan.pods {
                    let (of, leader) = (&shard.replicas, shard.leader);
                    open.push(format!(
                        "p{id} still has {}/{} of {of:?}, led by {leader:?}",
                        shard.module, shard.shard
                    ));
                }
            }
        }
        let Some(PlanStatus { pods, payment_pods, stock_pods, .. }) = statuses.first().map(|it| &it.plan)
        else {
            return open;
        };
        for (module, here) in [("payment", 0..*payment_pods), ("stock", pods - stock_pods..*pods)] {
            let count = |status: &Status| status.shards.iter().filter(|it| it.module == module).count();
            // Zones of different sizes have different loads.
            let mut by_zone: BTreeMap<_, Vec<usize>> = BTreeMap::new();
            for status in statuses.iter().filter(|status| here.contains(&status.pod)) {
                by_zone.entry(&status.zones.own).or_default().push(count(status));
            }
            for held in by_zone.values() {
                if held.iter().max().copied() > held.iter().min().map(|least| least + 1) {
                    open.push(format!("{module} shards are spread as {held:?}"));
                }
            }
            let others = statuses.iter().filter(|status| !here.contains(&status.pod) && count(status) > 0);
            open.extend(others.map(|status| format!("p{} still has {module}", status.pod)));
        }
        open
    }
}
