//! Creates and removes this pod's replicas, and changes the members of the shards that it leads. `placement` decides when.

use super::carts::{self, CartShard};
use super::cluster::ClusterShard;
use super::{BackfillPacer, Clock, ExpiryPacer, PaymentShard, ShardMap, Shards, StockShard};
use crate::config::{Config, Protocol, Setup};
use crate::group::{Group, META, Meta, MoveRules, Replicated, Service};
use crate::io::{RoundBuffer, Routes};
use kassa_contract::level::Level;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::members::Members;
use kassa_protocols::tables::State;
use kassa_protocols::time::Time;
use kassa_shop::cluster::Cluster;
use kassa_shop::machine::{Machine, decode};
use kassa_shop::plan::{Holding, Plan};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most new replicas on a pod that remember which receipts (records of a checkout) they have fetched.
///
/// A new replica gets each receipt twice: inside the cart, and in payment's records. Remembering the first copy saves writing the
/// second, but takes memory, which adds up when a pod refills all of its shards at once.
const REMEMBERING_MAX: usize = 2;

impl Shards {
    /// Loads only the cluster group, from its checkpoint. `holding` computes from a plan which pods hold that group.
    pub fn new(setup: Setup<'_>, routes: &Routes, holding: impl FnOnce(&Plan) -> Holding) -> Self {
        let Config { pods, payment_pods, stock_pods, .. } = setup.config;
        let mut machine = Cluster::default();
        machine.plan.begin(&Vec::from_iter(BTreeSet::from_iter(pods.iter().copied())), routes.holdings());
        machine.plan.spread(*payment_pods, *stock_pods);
        // Note the group's original members now, before `rebuild` replaces the initial plan with the stored one. A replica that
        // replays the log from its first entry must begin with those members.
        let formed = Members::first(&machine.plan.cluster_voters());
        machine.rebuild(&State::new(Shard::CLUSTER, None, Arc::clone(setup.tables)));
        let group =
            Group::new(setup, Shard::CLUSTER, Protocol::Paxos, holding(&machine.plan), formed, machine);
        Self {
            config: setup.config.clone(),
            founding_level: Level::of_founders(setup.config.disks.values()),
            tables: Arc::clone(setup.tables),
            clock: Clock::new(setup.config.me),
            cluster: ClusterShard { service: Service::new(group) },
            stock: ShardMap::new(),
            payment: ShardMap::new(),
            staged: BTreeMap::new(),
            expiry: ExpiryPacer::new(setup.config.limits.expiry_backlog_bytes),
            backfill: BackfillPacer::new(setup.config.limits.backfill_step_orders),
            touched: super::ShardSet::default(),
            visit_all_at: setup.now,
        }
    }

    /// Whether the tables have leftovers from an earlier replica of the shard. `replica` is the number of the replica that this
    /// pod should have now. If it is `None`, any record is a leftover.
    pub fn has_foreign_records(&self, shard: Shard, replica: Option<u32>) -> bool {
        match self.tables.get(shard, META) {
            Some(meta) if shard.module == Module::Order => replica != Some(carts::replica_of(&meta)),
            Some(meta) => replica != Some(decode::<Meta>(&meta).replica),
            None => !self.tables.scan(shard, &[], None, 1).is_empty(),
        }
    }

    /// Makes this pod's replica of a shard, from its checkpoint if it has one.
    pub fn open(&mut self, now: Time, shard: Shard, holding: Holding) {
        let (config, no) = (&self.config, shard.no);
        let formed = self.plan().formed(shard);
        let setup = Setup { config, tables: &self.tables, now };
        if shard.module == Module::Stock {
            let group = Group::new(setup, shard, config.stock, holding, formed, Default::default());
            self.stock.insert(no, StockShard::new(no, group, config));
        } else {
            let carts = CartShard::new(setup, no, &holding);
            let group = Group::new(setup, shard, config.payment, holding, formed, Default::default());
            self.payment.insert(no, PaymentShard::new(no, group, carts, config));
        }
    }

    /// Makes a new replica on a running pod. The pod's log has nothing for it.
    pub fn begin(&mut self, now: Time, shard: Shard, holding: Holding, out: &mut RoundBuffer) {
        self.open(now, shard, holding);
        if let Some(payment) = self.payment_of(shard) {
            payment.carts.step(|replica, _| replica.recovered());
            payment.fetch_carts_first(now);
        }
        self.group_mut(shard).into_iter().for_each(|group| group.step(&|replica| replica.recovered(now)));
        self.take_effects_of(shard, out);
    }

    /// Drops this pod's replica of a shard.
    pub fn remove(&mut self, shard: Shard) {
        // The pod's metrics are sums over its replicas, and must never fall. So add this replica's counters to those of the
        // cluster group, which is never removed.
        let counts = self.group(shard).map(|group| group.counts().clone()).unwrap_or_default();
        self.cluster.service.out().counts.add(&counts);
        if shard.module == Module::Stock {
            self.stock.remove(shard.no);
        } else {
            self.payment.remove(shard.no);
        }
    }

    /// Records which pods should hold the shard, and which hold it now.
    pub fn hold(&mut self, now: Time, shard: Shard, holding: Holding) {
        if let Some(carts) = self.payment_of(shard).map(PaymentShard::carts_under_ballot) {
            carts.follow_holding(now, &holding);
        }
        if let Some(group) = self.group_mut(shard) {
            group.hold(now, holding);
        }
    }

    /// In each shard that this pod leads, takes the next step towards the members that the plan wants. The pods in `empty`
    /// wait with an empty disk.
    pub fn change_members(&mut self, now: Time, empty: &BTreeSet<PodId>, out: &RoundBuffer) {
        // From a join until the removal that follows, a shard has the most to lose from a failure. A leader cannot remove itself, so
        // it leaves the join to its successor.
        let has_zones = self.plan().has_zones();
        let may_add = |group: &dyn Replicated| !(has_zones && group.is_about_to_hand_over(now));
        let is_refilling = self.cluster().disks.replaced().values().any(|disk| !disk.whole);
        let rules = MoveRules {
            leaving: self.plan().known().filter(|&pod| self.plan().cannot_wait(pod)).collect(),
            knows_joint: self.level() >= Level::JOINT_MOVES,
            // A pod that has just been admitted may still be listed as waiting.
            next_to_refill: empty.iter().copied().filter(|&pod| is_refilling && !out.is_up(pod)).collect(),
        };
        for group in self.groups_mut().filter(|group| group.shard().module != Module::Payment) {
            if let Some(next) = group.next_members(now, &rules, &|_| may_add(group)) {
                group.step(&|replica| _ = replica.change(now, next));
            }
        }
        let fetching = self.payment.values().filter(|payment| payment.carts.replica.fetches()).count();
        for payment in self.payment.values_mut() {
            payment.change_members(now, fetching, &rules, may_add(payment.service.group()));
            payment.share_members(now, out);
        }
        let fetched = self.payment.values_mut().map(|payment| &mut payment.carts.fetched);
        fetched.filter(|fetched| fetched.is_some()).skip(REMEMBERING_MAX).for_each(|fetched| *fetched = None);
    }

    /// The replicas that this pod may delete: their shards have moved to other pods, which need nothing more from this one.
    pub fn left(&self) -> impl Iterator<Item = &dyn Replicated> {
        self.groups().filter(|group| match group.shard().module {
            Module::Stock => group.has_left(),
            Module::Payment => self.payment.get(group.shard().no).is_some_and(PaymentShard::has_left),
            Module::Cluster | Module::Order => false,
        })
    }
}
