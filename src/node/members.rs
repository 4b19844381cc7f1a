//! How the pods that should hold a shard come to do so, and no others.
//!
//! The cluster group has a plan (`modules/plan`). A pod that should hold a shard and does not yet begins an empty replica, and
//! *learns*: it is sent the shard's log, and a copy of the records that the log no longer has. The leader makes it a member once it has caught
//! up, and has those go that should not hold the shard, one at a time (`kassa_protocols::members`). A pod that left keeps
//! its replica until it has heard of that, and until a majority of the members has its edits of orders. Then it says so,
//! and clears its tables. A new disk comes to its shards in the same way.

use super::config::Setup;
use super::group::Group;
use super::life::{Lacks, lacks};
use super::message::{Call, CallId, CallKind, Message, Stamp};
use super::orders::{self, OrderShard};
use super::payment::PaymentShard;
use super::pod::Node;
use super::replicated::{Copying, META, Meta, Replicated};
use super::stock::StockShard;
use crate::modules::cluster::Command;
use crate::modules::machine::{Machine, decode};
use crate::modules::plan::Holding;
use kassa_protocols::breaks;
use kassa_protocols::ids::{Member, Module, Shard};
use kassa_protocols::members::Members;
use kassa_protocols::tables::Disk;
use kassa_protocols::time::{Span, Time};
use std::sync::Arc;

/// How often it is looked whether a shard's members are those that they should be, and while any shard moves: a move is
/// a dozen steps on several pods.
const EVERY: Span = Span::from_millis(50);
const EVERY_MOVING: Span = Span::from_millis(10);
/// How long a step of the plan that came to nothing is waited for.
const PLAN_AGAIN: Span = Span::from_millis(1_000);
/// How long a move is waited for before the next one begins: a pod that is away must not hold up all.
const MOVE_ALONE: Span = Span::from_millis(4_000);
/// How long a new replica waits for orders that do not come, before it fetches payments.
const ORDERS_PATIENCE: Span = Span::from_millis(2_000);
/// So many new replicas remember the receipts that they have fetched. A move brings one at a time, and a new disk all.
const REMEMBERING_MAX: usize = 2;

impl Node {
    pub(super) fn tick_members(&mut self, now: Time) {
        if now < self.members_at {
            return;
        }
        let moves = self.cluster.group.machine.plan.is_moving(|_| true);
        self.members_at = now + if moves { EVERY_MOVING } else { EVERY };
        self.plan_ahead(now);
        self.begin_shards(now);
        self.cluster.group.change_members(now, |_| true, |_| true);
        for stock in self.stock.values_mut() {
            stock.group.change_members(now, |_| true, |_| true);
        }
        let fetching = self.payment.values().filter(|payment| payment.orders.replica.fetches()).count();
        for payment in self.payment.values_mut() {
            payment.orders.replica.share(fetching);
            payment.orders.replica.lags = matches!(lacks(&payment.group), Some(Lacks::Entries(_)));
            payment.fetch_orders_first(now);
            payment.change_members(now);
            payment.surround(now, &self.out);
        }
        let fetched = self.payment.values_mut().map(|payment| &mut payment.orders.fetched);
        fetched.filter(|fetched| fetched.is_some()).skip(REMEMBERING_MAX).for_each(|fetched| *fetched = None);
        self.report_moves(now);
        self.take_effects();
    }

    /// The leader of the cluster group moves few shards at a time, so that customers notice little.
    fn plan_ahead(&mut self, now: Time) {
        let group = &self.cluster.group;
        let plan = &group.machine.plan;
        let (version, at) = self.planned;
        let is_up = |pod| self.out.is_up(pod);
        let has_waited = now.since(at) >= if plan.is_moving(is_up) { MOVE_ALONE } else { PLAN_AGAIN };
        // The plan does not show a step that is not applied yet, and its shard would be placed twice.
        if !group.is_leading() || group.has_unapplied() || version == plan.version && !has_waited {
            return;
        }
        if self.schedule.pauses(now, self.config.limits.resize_aim) {
            return;
        }
        // What a pod that stops is given may go with its disk.
        let stays = |pod| is_up(pod) && !self.pace.stops(pod);
        let late = self.schedule.late(now, self.config.limits.resize_aim);
        let next = if has_waited {
            plan.next_move(stays)
        } else {
            plan.next_paced_move(is_up, stays, &late, self.pace.gathered)
        };
        self.planned = (plan.version, if has_waited || next.is_some() { now } else { at });
        if let Some((shard, wanted)) = next {
            self.submit_unasked(Command::Place { shard, wanted });
        }
    }

    /// Says which shards have the members that they should have, and of which the others have all that this pod had and should
    /// not hold.
    fn report_moves(&mut self, now: Time) {
        let Some(leader) = self.routes.leader(Shard::CLUSTER) else { return };
        let (version, at) = self.reported;
        if version == self.followed && now.since(at) < EVERY {
            return;
        }
        let is_new = |group: &&dyn Replicated| !group.holding().is_placed && group.replica().is_leading();
        let placed = self.groups().filter(is_new).filter_map(|group| {
            let (shard, members) = (group.shard(), group.replica().durable().members);
            group.holding().members().are(&members).then_some(Command::Placed { shard, members })
        });
        let stock = self.stock.values().filter(|stock| stock.group.has_left());
        let stock = stock.map(|stock| &stock.group as &dyn Replicated);
        let payment = self.payment.values().filter(|payment| payment.has_left());
        let left = stock.chain(payment.map(|payment| &payment.group as &dyn Replicated)).map(|group| {
            let (shard, member) = (group.shard(), group.replica().member());
            Command::Left { shard, member, plan: group.holding().plan }
        });
        let commands: Vec<Command> = placed.chain(left).collect();
        if !commands.is_empty() {
            self.reported = (self.followed, now);
        }
        for command in commands {
            let (id, stamp, kind) = (CallId(0), Stamp::default(), CallKind::Cluster(command));
            let call = Call { id, shard: Shard::CLUSTER, stamp, remaining_ms: 0, trace: 0, kind };
            self.out.post(leader, Message::Call(Box::new(call)));
        }
    }

    /// The number of the replica that this pod is to have, if it is to have one.
    fn own_replica(&self, holding: &Holding) -> Option<u32> {
        self.disks.own_replica(&self.cluster.group.machine.disks, holding)
    }

    /// Begins with the shards that the tables have for this pod, before the log is read.
    pub(super) fn begin_with_plan(&mut self, now: Time) {
        let holdings: Vec<(Shard, Holding)> =
            self.cluster.group.machine.plan.shards().iter().map(|(&shard, it)| (shard, it.clone())).collect();
        for (shard, holding) in holdings {
            self.routes.hold(shard, &holding);
            let mine = self.own_replica(&holding);
            let orders = Shard { module: Module::Order, no: shard.no };
            let foreign = |shard| has_other(&self.tables, shard, mine);
            let stale: Vec<Shard> =
                if shard.module == Module::Payment { vec![orders, shard] } else { vec![shard] };
            let stale: Vec<Shard> = stale.into_iter().filter(|shard| foreign(*shard)).collect();
            if stale.is_empty() && mine.is_some() {
                self.begin_shard(now, shard, holding);
            }
            self.clearing.extend(stale);
        }
    }

    /// Makes this pod's replica of a shard.
    fn begin_shard(&mut self, now: Time, shard: Shard, holding: Holding) {
        let (config, no) = (&self.config, shard.no);
        let formed = if breaks::is("log-begins-today") {
            holding.members()
        } else {
            self.cluster.group.machine.plan.formed(shard)
        };
        let setup = Setup { config, tables: &self.tables, now };
        match shard.module {
            Module::Stock => {
                let group = Group::new(setup, shard, config.stock, holding, formed);
                self.stock.insert(no, StockShard::new(no, group, config.commit));
            }
            Module::Payment => {
                let orders = OrderShard::new(setup, no, &holding);
                let group = Group::new(setup, shard, config.payment, holding, formed);
                self.payment.insert(no, PaymentShard::new(no, group, orders, config));
            }
            Module::Order | Module::Cluster => unreachable!("the plan has none"),
        }
    }

    /// Takes note of who should hold which shard.
    pub(super) fn follow_plan(&mut self, now: Time) {
        let plan = &self.cluster.group.machine.plan;
        if plan.version == self.followed || self.is_replaced() {
            return;
        }
        self.followed = plan.version;
        self.schedule.follow(now, plan);
        let holdings: Vec<(Shard, Holding)> =
            plan.shards().iter().map(|(&shard, it)| (shard, it.clone())).collect();
        for (shard, holding) in holdings {
            self.routes.hold(shard, &holding);
            let mine = self.own_replica(&holding);
            let here = self.group(shard).map(|group| group.replica().member().disk);
            if here.is_some() && here != mine {
                self.drop_shard(now, shard);
            }
            if here != mine {
                // A restart has to know which shards are here before it reads the log.
                if !breaks::is("plan-not-written") {
                    self.due.push(Shard::CLUSTER);
                }
                continue;
            }
            if shard.module == Module::Payment
                && let Some(payment) = self.payment.get_mut(&shard.no)
            {
                payment.orders.follow(payment.group.ballot());
                holding.held.iter().for_each(|(&pod, &of)| payment.orders.replica.replaced(now, pod, of));
            }
            if let Some(group) = self.group_mut(shard) {
                group.hold(now, holding);
            }
        }
        let moves = self.cluster.group.machine.plan.is_moving(|pod| self.out.is_up(pod));
        self.pace.follow(now, &self.peers(), moves);
        self.hold_cluster(now);
        self.begin_shards(now);
        self.prefer_leaders();
        self.touch_all();
    }

    /// Takes note of who decides in the cluster group, and who follows it.
    pub(super) fn hold_cluster(&mut self, now: Time) {
        let holding = self.disks.cluster_holding(&self.cluster.group.machine.plan);
        self.cluster.group.hold(now, holding);
    }

    /// This pod holds the shard no more, or is to hold it anew.
    fn drop_shard(&mut self, now: Time, shard: Shard) {
        let counts = match shard.module {
            Module::Stock => self.stock.remove(&shard.no).map(|it| it.group.out.counts),
            Module::Payment | Module::Order => self.payment.remove(&shard.no).map(|it| it.group.out.counts),
            Module::Cluster => None,
        };
        // The pod's counters never fall, and the cluster group always stays.
        self.cluster.group.out.counts.add(&counts.unwrap_or_default());
        self.out.forget_logs(shard);
        self.copies.arriving.remove(&shard);
        self.behind.remove(&shard);
        self.routes.leave(now, shard);
        self.clearing.insert(shard);
        if shard.module == Module::Payment {
            let orders = Shard { module: Module::Order, no: shard.no };
            self.out.forget_logs(orders);
            self.clearing.insert(orders);
        }
    }

    /// Begins the replicas that should be here and are not, once nothing is left of earlier ones.
    pub(super) fn begin_shards(&mut self, now: Time) {
        let holdings = self.cluster.group.machine.plan.shards().iter();
        let missing = holdings.filter(|(shard, holding)| {
            let orders = Shard { module: Module::Order, no: shard.no };
            let is_clear = !self.clearing.contains(shard)
                && (shard.module != Module::Payment || !self.clearing.contains(&orders));
            is_clear && self.group(**shard).is_none() && self.own_replica(holding).is_some()
        });
        let missing: Vec<(Shard, Holding)> =
            missing.map(|(&shard, holding)| (shard, holding.clone())).collect();
        for (shard, holding) in missing {
            self.begin_shard(now, shard, holding);
            if let Some(payment) = self.payment.get_mut(&shard.no).filter(|_| shard.module == Module::Payment)
            {
                payment.orders.recovered();
                payment.fetch_orders_first(now);
            }
            if let Some(group) = self.group_mut(shard) {
                group.recovered(now);
            }
            self.take_effects_of(shard);
            // So that a restart takes nothing in the log for this one's that is of an earlier one.
            self.due.push(shard);
        }
    }
}

/// Whether the tables have something of a shard that is not of this replica.
fn has_other(tables: &Arc<dyn Disk>, shard: Shard, replica: Option<u32>) -> bool {
    let known = tables.get(shard, META).map(|stored| match shard.module {
        Module::Order => orders::replica_of(&stored),
        Module::Payment | Module::Stock | Module::Cluster => decode::<Meta>(&stored).replica,
    });
    match known {
        Some(known) => replica != Some(known),
        None => !tables.scan(shard, &[], None, 1).is_empty(),
    }
}

impl<M: Machine, T> Group<M, T> {
    /// Takes the next step, if this pod leads: `is_ready` says so of one that should come, `may` of all who decide then.
    fn change_members(
        &mut self,
        now: Time,
        is_ready: impl Fn(Member) -> bool,
        may: impl FnOnce(&Members) -> bool,
    ) {
        if !self.is_leading() {
            return;
        }
        let keeps_up = |member: Member| self.replica.keeps_up(now, member.pod) || breaks::is("joins-behind");
        let has_caught_up =
            |member| keeps_up(member) && (is_ready(member) || breaks::is("joins-without-orders"));
        let me = self.replica.member();
        let presence = |member: Member| self.replica.presence(now, member.pod);
        let next = self.replica.members().towards(&self.holding.members(), me, presence, has_caught_up);
        if let Some(next) = next.filter(may) {
            self.replica.change(now, next);
            self.drain();
        }
    }

    /// Whether this pod should not hold the shard, and has heard that it is no member any more.
    fn has_left(&self) -> bool {
        let me = self.replica.member();
        let has_gone = !self.replica.durable().members.contains(me) && !self.replica.is_member();
        !self.holding.wanted.contains(&me.pod) && has_gone
    }
}

impl PaymentShard {
    /// A new replica fetches orders with the receipts in them. If the payments came first, it would write each order twice.
    ///
    /// It does not wait for ever. This forbids: p3 becomes a member of a short log before it has any of it, and the leader
    /// loses its disk. The next leader needs p3 to choose its `Lead`, and owns no orders until then.
    fn fetch_orders_first(&mut self, now: Time) {
        let is_new = self.group.takes_parts() && !self.group.replica.is_member();
        if !is_new || self.orders.replica.has_caught_up() {
            return;
        }
        if self.orders.replica.fetches() {
            self.orders_awaited_since = None;
        }
        let since = *self.orders_awaited_since.get_or_insert(now);
        if now.since(since) < ORDERS_PATIENCE || breaks::is("orders-awaited-for-ever") {
            self.group.replica.ask_after(now + EVERY);
        }
    }

    /// The orders go along: who comes has all of them, and who goes leaves none behind that a majority lacks.
    fn change_members(&mut self, now: Time) {
        let (members, wanted) = (*self.group.replica.members(), self.group.holding.members());
        if !self.is_serving() || members.are(&wanted) {
            return;
        }
        let missing = wanted.iter().filter(|member| !members.contains(*member));
        let ready: Vec<Member> = missing.filter(|member| self.orders.has_all(now, *member)).collect();
        let orders = &mut self.orders;
        let is_ready = |member| ready.contains(&member);
        self.group.change_members(now, is_ready, |next| orders.is_spread(now, next));
    }

    /// Whether this pod may clear the shard: the members have its edits, and nobody will ask for its decisions.
    fn has_left(&self) -> bool {
        let me = self.group.replica.member();
        let decides = !self.blocking.decisions.is_empty()
            || self.group.machine.prepared().keys().any(|txn| txn.ballot.by == me);
        let is_told = self.orders.replica.is_told() || breaks::is("leaves-with-edits");
        self.group.has_left() && is_told && (!decides || breaks::is("leaves-with-decisions"))
    }
}
