//! This pod's replicas of all shards, whichever module they belong to.
//!
//! Each module has a file or folder here, with what its leader does beyond the common [`crate::group::Service`].

pub mod carts;
mod checkpoints;
mod clock;
mod cluster;
pub mod export;
mod inspect;
pub mod locate;
mod members;
mod messages;
mod payment;
mod shard_map;
mod shard_set;
mod staging;
mod stock;

use crate::Bundles;
use crate::config::{Commit, Config};
use crate::group::{Lag, Replicated, Waiter};
use crate::io::message::Message;
use crate::io::{RoundBuffer, Routes};
use clock::Clock;
use cluster::ClusterShard;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::level::Level;
use kassa_protocols::ids::{Module, PodId, Shard, ShardNo};
use kassa_protocols::paxos::Replica;
use kassa_protocols::tables::{Disk, State};
use kassa_protocols::time::{Span, Time};
use kassa_shop::batch::Load;
use kassa_shop::cluster::{Cluster, Command};
use kassa_shop::machine::Sharded;
use kassa_shop::plan::Plan;
use payment::{BackfillPacer, ExpiryPacer, PaymentShard};
use shard_map::ShardMap;
use shard_set::ShardSet;
use std::collections::BTreeMap;
use std::sync::Arc;
use stock::StockShard;

pub struct Shards {
    config: Config,
    founding_level: Level,
    tables: Arc<dyn Disk>,
    clock: Clock,
    cluster: ClusterShard,
    stock: ShardMap<StockShard>,
    /// Each payment shard contains the cart shard of the same number.
    payment: ShardMap<PaymentShard>,
    /// The records of the snapshots that are arriving, by shard.
    staged: BTreeMap<Shard, State>,
    expiry: ExpiryPacer,
    backfill: BackfillPacer,
    /// The shards that have handled an input or a timer, and whose outputs [`Self::poll`] has yet to process.
    touched: ShardSet,
    /// When a round next visits all shards.
    ///
    /// Most rounds skip the shards that have no work. Once in each heartbeat interval those are visited too, so that they notice
    /// outside changes, such as a jump of the cluster clock.
    visit_all_at: Time,
}

impl Shards {
    /// The records of the cluster group, as this pod has applied them.
    pub const fn cluster(&self) -> &Cluster {
        self.cluster.service.machine()
    }
    /// The cluster level as far as this pod knows, which is the highest level whose formats it may use.
    pub fn level(&self) -> Level {
        let heard = if self.clock.has_ledger() { Level::LEDGER } else { Level::FIRST };
        self.founding_level.max(self.cluster().level).max(heard)
    }
    /// Whether the shards keep ledgers. The blocking commit exists only for comparison, and has none.
    pub fn keeps_ledger(&self) -> bool {
        self.config.commit == Commit::Reserve && self.level() >= Level::LEDGER
    }
    /// Records the wall clock of the pod `from`, and the newest ledger timestamp that this sender knows.
    pub fn handle_clock(&mut self, now: Time, from: PodId, wall: Option<LedgerTime>, latest: LedgerTime) {
        wall.into_iter().for_each(|wall| self.clock.note_wall(now, from, wall));
        self.clock.observe(latest);
    }
    /// Adds this pod's clock to the bundles of a round.
    pub fn tell_clock(&self, now: Time, bundles: &mut Bundles) {
        if self.keeps_ledger() {
            self.clock.tell(now, bundles);
        }
    }
    fn tick_clock(&mut self, now: Time) {
        if self.keeps_ledger() {
            // `commits_alone` lets a pod that is some shard's only member stop waiting for its peers' clocks. Computing it visits
            // all shards, so do that only while the pod is still waiting, that is, has no cluster time.
            let commits_alone = self.clock.cluster_time().is_none()
                && self.led().any(|group| group.replica().members().len() == 1);
            self.clock.tick(now, &self.cluster.service.machine().plan, commits_alone);
        }
    }
    /// The shards of stock and payment that this pod leads.
    fn led(&self) -> impl Iterator<Item = &dyn Replicated> {
        self.groups().filter(|group| group.shard() != Shard::CLUSTER && group.is_leading())
    }
    pub const fn plan(&self) -> &Plan {
        &self.cluster().plan
    }
    /// The cluster group's members, or the old ones while they change. A pod that joined later knows none until they first change.
    pub fn voters(&self) -> Vec<PodId> {
        self.cluster.service.group().replica().members().old_half().iter().map(|member| member.pod).collect()
    }
    pub const fn leads_cluster(&self) -> bool {
        self.cluster.service.is_leading()
    }
    /// Whether a command that this pod has submitted to the cluster group is not applied yet.
    pub fn is_changing_cluster(&self) -> bool {
        self.cluster.service.group().has_unapplied()
    }
    /// Submits a command, if this pod leads the cluster group. The caller submits it again later if it had no effect.
    pub fn submit_to_cluster(&mut self, command: Command) {
        self.cluster.service.submit(command, Waiter::Module(cluster::ClusterWait::Unattended));
    }

    /// The payment shard, if `shard` is one and this pod holds it.
    pub fn payment_of(&mut self, shard: Shard) -> Option<&mut PaymentShard> {
        self.payment.get_mut(shard.no).filter(|_| shard.module == Module::Payment)
    }
    fn stock_of(&mut self, shard: Shard) -> Option<&mut StockShard> {
        self.stock.get_mut(shard.no).filter(|_| shard.module == Module::Stock)
    }

    /// This pod's Paxos group of a shard. `None` if the shard is not here, or is a cart shard, which does not use Paxos.
    pub fn group(&self, shard: Shard) -> Option<&dyn Replicated> {
        Some(match shard.module {
            Module::Cluster => self.cluster.service.group(),
            Module::Stock => self.stock.get(shard.no)?.service.group(),
            Module::Payment => self.payment.get(shard.no)?.service.group(),
            Module::Order => return None,
        })
    }
    pub fn group_mut(&mut self, shard: Shard) -> Option<&mut dyn Replicated> {
        Some(match shard.module {
            Module::Cluster => self.cluster.service.group_mut(),
            Module::Stock => self.stock.get_mut(shard.no)?.service.group_mut(),
            Module::Payment => self.payment.get_mut(shard.no)?.service.group_mut(),
            Module::Order => return None,
        })
    }

    pub fn groups(&self) -> impl Iterator<Item = &dyn Replicated> {
        let stock = self.stock.values().map(|stock| stock.service.group() as &dyn Replicated);
        let payment = self.payment.values().map(|payment| payment.service.group() as _);
        std::iter::once(self.cluster.service.group() as _).chain(stock).chain(payment)
    }
    pub fn groups_mut(&mut self) -> impl Iterator<Item = &mut dyn Replicated> {
        let stock = self.stock.values_mut().map(|stock| stock.service.group_mut() as &mut dyn Replicated);
        let payment = self.payment.values_mut().map(|payment| payment.service.group_mut() as _);
        std::iter::once(self.cluster.service.group_mut() as _).chain(stock).chain(payment)
    }

    /// The stock and payment shards that have a replica on this pod, followed by the cluster group.
    pub fn list(&self) -> Vec<Shard> {
        self.groups().skip(1).map(Replicated::shard).chain([Shard::CLUSTER]).collect()
    }

    /// The records of all shards here.
    pub fn states(&self) -> impl Iterator<Item = &State> {
        self.groups().map(Replicated::state).chain(self.payment.values().map(|payment| &payment.carts.state))
    }

    /// What this pod's replica still lacks. `None` if it has caught up.
    pub fn lag(&self, shard: Shard) -> Option<Lag> {
        // While a shard moves to this pod, the new replica does not count as lagging as long as the old pod still has its
        // replica.
        let is_missed = |it: &&dyn Replicated| !it.is_learning() || it.holding().spare().next().is_none();
        let carts = self.carts_of(shard).filter(|carts| !carts.has_caught_up());
        self.group(shard).filter(is_missed)?.lag().or(carts.map(|_| Lag::Carts))
    }

    /// Whether `shard` is a payment shard whose carts this pod is still catching up on.
    pub fn lacks_orders(&self, shard: Shard) -> bool {
        self.carts_of(shard).is_some_and(|carts| !carts.has_caught_up() || carts.fetches())
    }

    fn carts_of(&self, shard: Shard) -> Option<&kassa_protocols::eventual::Replica> {
        self.payment.get(shard.no).filter(|_| shard.module == Module::Payment).map(|it| &it.carts.replica)
    }

    pub fn link(&mut self, now: Time, peer: PodId, up: bool, out: &mut RoundBuffer) {
        self.groups_mut().for_each(|group| group.step(&|replica| replica.link(now, peer, up)));
        for payment in self.payment.values_mut() {
            payment.carts_under_ballot().step(|replica, _| replica.link(now, peer, up));
        }
        self.take_effects(out);
        self.touch_all();
    }

    /// Tells all replicas how long each peer takes to answer.
    pub fn set_round_trips(&mut self, round_trip: impl Fn(PodId) -> Span) {
        self.groups_mut().for_each(|group| group.replica_mut().set_round_trips(&round_trip));
        for payment in self.payment.values_mut() {
            payment.carts.step(|replica, _| replica.set_round_trips(&round_trip));
        }
    }

    /// Keeps the log entries that are retained for peers within their limit.
    fn limit_retained(&mut self) {
        while self.retained_bytes() > self.config.limits.retained_bytes_max {
            let replicas = self.groups_mut().map(|group| group.replica_mut());
            Replica::release_least_useful(replicas);
        }
    }

    pub fn retained_bytes(&self) -> usize {
        self.groups().map(|group| group.replica().retained_bytes()).sum()
    }

    pub fn are_quiet(&self) -> bool {
        self.groups().all(|group| group.replica().is_quiet())
    }

    /// Sets whether idle shards may stop their heartbeats. If not, those that have stopped them start again.
    pub fn allow_quiet(&mut self, now: Time, is_allowed: bool, out: &mut RoundBuffer) {
        for group in self.groups_mut() {
            group.step(&|replica| replica.allow_quiet(now, is_allowed));
            out.take(group.out());
        }
    }

    /// Asks a pod that has just reconnected for the outcomes of the open transactions that it coordinated. Only the blocking
    /// two-phase commit needs this.
    pub fn inquire_of(&mut self, now: Time, pod: PodId, out: &mut RoundBuffer) {
        for payment in self.payment.values_mut() {
            payment.inquire(now, Some(pod));
            payment.pass_on(out);
        }
    }

    /// Makes all coordinators resend their unanswered messages to a stock shard, whose leader has changed or reconnected.
    pub fn stock_leader_changed(&mut self, now: Time, stock: ShardNo, out: &mut RoundBuffer) {
        for (no, payment) in self.payment.iter_mut() {
            payment.stock_leader_changed(now, stock);
            payment.pass_on(out);
            self.touched.insert(Shard { module: Module::Payment, no });
        }
    }

    /// If this pod leads the shard, announces that to the `peers` that may have no replica. They see no elections, and might
    /// otherwise keep calling a dead leader.
    pub fn announce(&self, shard: Shard, peers: &[PodId], out: &mut RoundBuffer) {
        let Some(group) = self.group(shard).filter(|_| shard != Shard::CLUSTER) else { return };
        if group.replica().leader() != Some(self.config.me) {
            return;
        }
        let is_member = |pod| group.replica().members().iter().any(|member| member.pod == pod);
        let stays = |pod| is_member(pod) && group.holding().wanted.contains(&pod);
        for &peer in peers.iter().filter(|peer| !stays(**peer)) {
            out.send_or_relay(peer, Message::Leads(shard));
        }
    }

    /// Collects a shard's effects after it has handled an input, and marks the shard to be polled.
    pub fn touch(&mut self, shard: Shard, out: &mut RoundBuffer) {
        self.touched.insert(shard);
        self.take_effects_of(shard, out);
    }

    /// Marks all shards to be polled.
    pub fn touch_all(&mut self) {
        self.touched.extend(self.list());
    }

    pub fn is_touched(&self) -> bool {
        !self.touched.is_empty()
    }

    pub fn take_effects(&mut self, out: &mut RoundBuffer) {
        out.take(self.cluster.service.out());
        self.stock.values_mut().for_each(|stock| out.take(stock.service.out()));
        self.payment.values_mut().for_each(|payment| payment.pass_on(out));
    }

    pub fn take_effects_of(&mut self, shard: Shard, out: &mut RoundBuffer) {
        if let Some(payment) = self.payment_of(shard) {
            payment.pass_on(out);
        } else if let Some(group) = self.group_mut(shard) {
            out.take(group.out());
        }
    }

    /// Lets the next shard in `touched` handle its outputs, and returns that shard. The returned shard may no longer be on this
    /// pod.
    pub fn poll(&mut self, now: Time, routes: &Routes, out: &mut RoundBuffer) -> Option<Shard> {
        let shard = self.touched.pop_first()?;
        if shard == Shard::CLUSTER {
            self.cluster.poll();
        } else if let Some(payment) = self.payment_of(shard) {
            payment.share_members(now, out);
            payment.poll(now, routes, out.stock_requests());
            let time = payment.service.machine().ledger().head().time;
            self.clock.observe(time);
        } else if let Some(stock) = self.stock_of(shard) {
            stock.poll(out.stock_answers());
            let time = stock.service.machine().ledger().head().time;
            self.clock.observe(time);
        }
        self.take_effects_of(shard, out);
        Some(shard)
    }

    /// Runs the timers that are due.
    pub fn tick(&mut self, now: Time, routes: &Routes, out: &mut RoundBuffer) {
        if now >= self.visit_all_at {
            self.visit_all_at = now.next_beat(self.config.timing.heartbeat);
            self.stock.activate_all();
            self.payment.activate_all();
            self.limit_retained();
        }
        self.tick_clock(now);
        let (cluster_time, level) = (self.clock.cluster_time(), self.level());
        let reached = cluster_time.map(|time| time.earliest(now));
        self.touched.extend(tick_group(self.cluster.service.group_mut(), now));
        self.cluster.service.tick(now, reached, true);
        out.take(self.cluster.service.out());
        for stock in self.stock.active(now) {
            self.touched.extend(tick_group(stock.service.group_mut(), now));
            stock.tick(now, reached, routes);
            out.take(stock.service.out());
        }
        self.payment.inform_all(|payment| (payment.cluster_time, payment.level) = (cluster_time, level));
        self.expiry.tick(now, reached, &mut self.payment);
        for payment in self.payment.active(now) {
            self.touched.extend(tick_group(payment.service.group_mut(), now));
            let are_carts_due = payment.carts.next_wakeup() <= now;
            if are_carts_due {
                payment.carts.step(|replica, _| replica.tick(now));
            }
            if are_carts_due || payment.next_checkout_wakeup() <= now {
                self.touched.insert(payment.service.group().shard());
            }
            payment.tick_checkouts(now);
            payment.pass_on(out);
        }
        self.backfill.tick(now, &mut self.payment);
        for batch in self.cluster.service.machine().loading() {
            if matches!(batch.load, Load::Items { .. }) {
                self.stock.values_mut().for_each(|stock| stock.follow_batch(batch));
            } else {
                self.payment.values_mut().for_each(|payment| payment.follow_batch(batch));
            }
        }
    }

    pub fn next_wakeup(&self) -> Time {
        let cluster = self.cluster.service.next_wakeup().min(self.cluster.service.group().next_wakeup());
        let shards = self.stock.next_wakeup(stock_wakeup).min(self.payment.next_wakeup(payment_wakeup));
        cluster.min(shards).min(self.backfill.next_wakeup())
    }

    /// Ends a round: each leader proposes what was submitted, and sends its entries.
    pub fn flush(&mut self, now: Time, out: &mut RoundBuffer) {
        let time = if self.keeps_ledger() { self.clock.stamp(now) } else { LedgerTime(0) };
        self.stock.park(now, |stock| {
            stock.serve_queue();
            stock.serve_counts(now);
            stock.serve_confirmations(now);
            stock.service.flush(now, time);
            let group = stock.service.group_mut();
            out.take(group.out());
            group.send_entries(now, out);
            self.touched.extend(group.has_output().then(|| group.shard()));
            stock_wakeup(stock)
        });
        self.payment.park(now, |payment| {
            payment.service.flush(now, time);
            let group = payment.service.group();
            self.touched.extend(group.has_output().then(|| group.shard()));
            payment.pass_on(out);
            payment.service.group_mut().send_entries(now, out);
            payment.carts.queue_edits(out);
            payment_wakeup(payment)
        });
        self.cluster.service.group_mut().flush(now);
        self.touch(Shard::CLUSTER, out);
        self.cluster.service.group_mut().send_entries(now, out);
    }
}

/// Runs the group's timers, and returns its shard if any timer was due.
fn tick_group(group: &mut impl Replicated, now: Time) -> Option<Shard> {
    (group.next_wakeup() <= now).then(|| {
        group.tick(now);
        group.shard()
    })
}

fn stock_wakeup(stock: &StockShard) -> Time {
    stock.service.group().next_wakeup().min(stock.next_wakeup())
}

fn payment_wakeup(payment: &PaymentShard) -> Time {
    let replicas = payment.service.group().next_wakeup().min(payment.carts.next_wakeup());
    replicas.min(payment.next_checkout_wakeup())
}
