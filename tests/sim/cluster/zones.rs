//! Zones. Whole zones are cut off, killed or destroyed. After the faults, no zone may have half of a shard's members, if the
//! pods allow that. One zone is then killed for good: a pod must be able to restart, and the shop must sell.

mod cases;
mod moments;

use crate::adapter::{ClientId, Input, Outcome, Request, Status};
use crate::lost::OPERATOR;
use crate::run::until;
use crate::scenario::{REPLICAS, Scenario};
use crate::world::{World, pod_id};
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::request::{Answer, Op};
use kassa_contract::status::{PlanStatus, ShardStatus};
use kassa_protocols::ids::OpId;
use kassa_protocols::startup_quorum::StartupQuorum;
use kassa_protocols::time::Span;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha8Rng;
use std::ops::Range;

/// Without a zone, shards must have leaders and requests answers within this time. It allows for links that break
/// silently, and for slow clocks.
const PATIENCE_US: u64 = 10_000_000;
const LOOK_US: u64 = 100_000;
/// A pod that is down for this long does not return within the run.
const FOR_GOOD_US: u64 = 1 << 40;

/// Puts the pods into `count` zones. Without a `count`, half of the seeds that have more than three pods get three zones.
/// A separate random stream keeps the seed's other draws unchanged.
pub fn draw(scenario: &mut Scenario, count: Option<u8>, mut rng: ChaCha8Rng) {
    rng.set_stream(11);
    let count = count.unwrap_or_else(|| if scenario.pods > REPLICAS && rng.random_bool(0.5) { 3 } else { 0 });
    if count == 0 {
        return;
    }
    let zone = |pod| {
        if pod < count { Some(pod) } else { rng.random_ratio(7, 8).then(|| rng.random_range(0..count)) }
    };
    scenario.zones = (0..).take(scenario.pods).map(zone).collect();
    // Sorted zones put the first pods into one zone.
    if rng.random_ratio(1, 3) {
        scenario.zones.sort()
    } else {
        scenario.zones.shuffle(&mut rng)
    }
    scenario.size_changes |= scenario.formed < scenario.pods;
}

impl World {
    fn statuses(&self) -> Vec<Status> {
        self.pods.iter().filter_map(|pod| pod.status()).collect()
    }

    /// The pods of the cluster that are in the zone of `pod`, and the others.
    fn split_at_zone(&self, pod: usize) -> (Vec<usize>, Vec<usize>) {
        (0..self.pods.len())
            .filter(|&it| !self.pods[it].is_out)
            .partition(|&it| self.scenario.share_zone(pod, it))
    }

    /// Destroys the zone of `pod`. Returns `false`, and does nothing, if a shard might lose its majority.
    pub fn lose_zone(&mut self, pod: usize, down_us: u64) -> bool {
        let (inside, outside) = self.split_at_zone(pod);
        let are_well = inside.iter().chain(&outside).all(|&pod| self.is_up(pod) && self.is_whole(pod));
        if inside.is_empty() || !are_well || !self.can_lose(&inside) {
            return false;
        }
        let is_joint = |status: Status| status.shards.iter().any(|shard| shard.joint.is_some());
        self.counts.zones_lost_in_moves += u64::from(self.statuses().into_iter().any(is_joint));
        self.destroy_zone(pod, down_us);
        true
    }

    /// Destroys the disks in the zone of `pod`. Its pods start in other zones within `down_us`.
    fn destroy_zone(&mut self, pod: usize, down_us: u64) {
        let (inside, outside) = self.split_at_zone(pod);
        self.counts.lost_zones += 1;
        for pod in inside {
            let down_us = self.rng.random_range(down_us / 2..=down_us);
            self.destroy_disk(pod, down_us);
            let beside = *outside.choose(&mut self.rng).expect("a majority");
            self.scenario.zones[pod] = self.scenario.zones[beside].filter(|_| self.rng.random_ratio(3, 4));
        }
    }

    /// Whether the cluster promises to survive the loss of `pods`: they must be a minority of each shard's members, before and
    /// after any move that is planned or under way.
    fn can_lose(&self, pods: &[usize]) -> bool {
        let nodes = || self.pods.iter().filter_map(|pod| pod.node());
        let mut sets: Vec<Vec<u8>> = Vec::new();
        for shard in self.statuses().into_iter().flat_map(|it| it.shards).filter(|it| !it.replicas.is_empty())
        {
            sets.extend(shard.joint.map_or_else(|| vec![shard.replicas], |(old, new)| vec![old, new]));
        }
        for plan in nodes().map(|node| node.shards().plan()) {
            let wanted = plan.shards().values().map(|it| it.wanted.clone()).chain([plan.cluster_voters()]);
            sets.extend(wanted.map(|wanted| wanted.iter().map(|pod| pod.0).collect()));
        }
        if nodes().any(|node| node.level() < Level::JOINT_MOVES) || sets.iter().any(|set| set.len() % 2 == 0)
        {
            return self.can_lose_in_single_steps(pods);
        }
        sets.iter().all(|set| 2 * set.iter().filter(|&&pod| pods.contains(&pod.into())).count() < set.len())
    }

    /// Whether `pods` are a minority of each shard, in the view of every replica. A replica that is on its way counts,
    /// because its leader may be making it a member at this moment.
    fn can_lose_in_single_steps(&self, pods: &[usize]) -> bool {
        let statuses = self.statuses();
        let is_minority = |shard: &ShardStatus| {
            let is_same = |it: &ShardStatus| {
                it.module != "cluster" && (&it.module, it.shard) == (&shard.module, shard.shard)
            };
            let holds = |it: &&Status| shard.replicas.contains(&it.pod) || it.shards.iter().any(is_same);
            let lost = statuses.iter().filter(|it| pods.contains(&usize::from(it.pod))).filter(holds);
            2 * lost.count() < shard.replicas.len()
        };
        statuses.iter().flat_map(|it| &it.shards).filter(|shard| !shard.replicas.is_empty()).all(is_minority)
    }

    /// Whether each module has enough pods in enough zones to do without any one zone.
    fn can_spread(&self, plan: &PlanStatus) -> bool {
        let replicas = self.scenario.replicas();
        let suffice = |pods: Range<u8>| {
            let before = |pod: u8| {
                (pods.start..pod).filter(move |&it| self.scenario.share_zone(it.into(), pod.into()))
            };
            pods.clone().filter(|&pod| 2 * (before(pod).count() + 1) < replicas).count() >= replicas
        };
        suffice(0..plan.payment_pods) && suffice(plan.pods - plan.stock_pods..plan.pods)
    }

    /// Describes what the cluster has yet to do about its zones.
    pub fn unspread(&self) -> Vec<String> {
        let mut open = Vec::new();
        if self.scenario.zones.is_empty() {
            return open;
        }
        for Status { pod, plan, zones, shards, .. } in self.statuses() {
            if (0..plan.pods).any(|it| zones.pods.get(&it) != self.scenario.zone(it.into()).as_ref()) {
                open.push(format!("p{pod} knows the zones {:?}", zones.pods));
            }
            open.extend(
                plan.left_to_move.filter(|left| *left > 0).map(|left| format!("{left} moves are left")),
            );
            if !self.can_spread(&plan) {
                continue;
            }
            open.extend(zones.critical.iter().map(|zone| format!("p{pod} calls {zone} critical")));
            for ShardStatus { module, shard, replicas, .. } in shards {
                let in_zone = replicas.iter().filter(|&&it| self.scenario.share_zone(it.into(), pod.into()));
                if replicas.contains(&pod) && 2 * in_zone.count() >= replicas.len() {
                    open.push(format!("{module}/{shard} of {replicas:?} depends on the zone of p{pod}"));
                }
            }
        }
        open
    }

    /// Kills a zone of an idle cluster that should survive this. Then restarts another pod, and buys from that pod.
    pub fn check_without_a_zone(&mut self) -> Result<(), String> {
        if self.scenario.zones.is_empty() || !self.scenario.bears_a_loss() {
            return Ok(());
        }
        let plan = self.statuses().swap_remove(0).plan;
        if !self.can_spread(&plan) {
            return Ok(());
        }
        let pod = self.rng.random_range(0..plan.pods);
        let (inside, mut outside) = self.split_at_zone(pod.into());
        outside.retain(|&pod| pod < plan.pods.into());
        inside.iter().for_each(|&pod| self.kill(pod, true, FOR_GOOD_US));
        if let Some(pod) = outside.iter().find(|&&pod| !self.passes_roll_call(pod)) {
            return Err(format!("p{pod} could not start without {inside:?}"));
        }
        let restarted = *outside.choose(&mut self.rng).expect("a majority");
        self.kill(restarted, false, 0);
        let is_led = |it: &ShardStatus| it.leader.is_some_and(|pod| !inside.contains(&pod.into()));
        let is_ready = |it: Status| it.not_ready.is_empty() && it.shards.iter().all(is_led);
        if !self.comes_to(|world| outside.iter().all(|&pod| world.pods[pod].status().is_some_and(is_ready))) {
            return Err(format!("the pods do not get ready without {inside:?}"));
        }
        self.counts.sales_without_a_zone += 1;
        self.buy(restarted).ok_or_else(|| format!("no sale without {inside:?}: {:?}", self.answers.last()))
    }

    /// Whether the product's roll call would let `pod` start, with the pods that answer now.
    fn passes_roll_call(&self, pod: usize) -> bool {
        let voters = |of: usize| self.pods[of].named_voters().into_iter().collect();
        let others = (0..self.pods.len()).filter(|&other| other != pod);
        let peers = others.clone().map(pod_id).collect();
        let mut quorum = StartupQuorum::new(pod_id(pod), voters(pod), peers, self.scenario.replicas());
        for other in others.filter(|&other| self.answers(pod, other)) {
            quorum.hear(pod_id(other), voters(other), true);
        }
        quorum.has_majority()
    }

    /// Runs until `holds` is true, and returns whether that happens in time.
    fn comes_to(&mut self, holds: impl Fn(&Self) -> bool) -> bool {
        (0..PATIENCE_US / LOOK_US)
            .any(|_| until(self, self.now_us + LOOK_US, |_| false).is_ok() && holds(self))
    }

    fn buy(&mut self, pod: usize) -> Option<()> {
        let price = Money::whole(1);
        let Answer::UserCreated(user) = self.done(pod, Op::CreateUser)? else { return None };
        let Answer::ItemCreated(item) = self.done(pod, Op::CreateItem(price))? else { return None };
        let Answer::OrderCreated(order) = self.done(pod, Op::CreateOrder(user.clone()))? else { return None };
        self.done(pod, Op::AddFunds { user, amount: price })?;
        self.done(pod, Op::AddStock { item: item.clone(), units: 1 })?;
        self.done(pod, Op::AddItem { order: order.clone(), item, units: 1 })?;
        self.done(pod, Op::Checkout(order)).map(drop)
    }

    /// Asks `pod`, and repeats the request like a client until it is done.
    fn done(&mut self, pod: usize, op: Op) -> Option<Answer> {
        let request = Request::new(op, OpId(u128::from(OPERATOR + self.operators + 1)));
        let end_us = self.now_us + PATIENCE_US;
        while self.now_us < end_us {
            self.operators += 1;
            let client = ClientId(OPERATOR + self.operators);
            let deadline = self.pods[pod].clock.read(self.now_us) + Span(PATIENCE_US);
            self.input(pod, Input::Request { client, request: request.clone(), deadline });
            let outcome =
                |world: &Self| world.answers.iter().find(|it| it.0 == client).map(|it| it.1.clone());
            until(self, end_us, |world| outcome(world).is_some()).ok()?;
            match outcome(self)? {
                Outcome::Done(answer) => return Some(answer),
                Outcome::Refused(_) => break,
                Outcome::Overloaded | Outcome::Unavailable | Outcome::Unknown => {}
            }
        }
        None
    }
}
