//! What the shards show to operators and tests.

use super::{PaymentShard, Shards, StockShard};
use crate::Held;
use crate::group::{META, Replicated};
use crate::io::{Counts, Routes};
use kassa_contract::status::{Cost, Locks, ShardStatus, Status};
use kassa_protocols::ids::Module;
use kassa_protocols::members::Members;
use kassa_protocols::time::{Span, Time};
use kassa_shop::checkout::coordinator::Coordinator;
use kassa_shop::machine::Sharded;
use kassa_shop::{keys, payment};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

impl Shards {
    /// The part of a pod's status that its shards know.
    pub fn status(&self, routes: &Routes) -> Status {
        let coordinators = || self.payment.values().filter_map(PaymentShard::coordinator);
        Status {
            shards: self.groups().map(|group| self.shard_status(group, routes)).collect(),
            checkouts: coordinators().map(|c| c.active() as u64).sum(),
            unfinished: coordinators().map(|c| c.len() as u64).sum(),
            committed: self.counts().checkouts.committed,
            locks: self.locks().0,
            cost: Cost {
                record_reads: self.states().map(|state| state.reads).sum(),
                record_writes: self.states().map(|state| state.writes).sum(),
                ..Cost::default()
            },
            ..Status::default()
        }
    }

    fn shard_status(&self, group: &dyn Replicated, routes: &Routes) -> ShardStatus {
        let (shard, replica) = (group.shard(), group.replica());
        let payments = self.payment.get(shard.no).map(|payment| payment.service.machine());
        let open = match shard.module {
            Module::Stock => self.stock.get(shard.no).map(|stock| stock.service.machine().open()),
            Module::Payment => {
                payments.map(|it| it.unfinished().len() + it.prepared().len() + it.outbox().count())
            }
            Module::Cluster | Module::Order => None,
        };
        let (members, pods) = (replica.members(), |of: &Members| of.iter().map(|it| it.pod.0).collect());
        ShardStatus {
            module: shard.module.to_string(),
            shard: shard.no.0,
            replicas: pods(members),
            joint: members.is_joint().then(|| (pods(&members.old_half()), pods(&members.new_half()))),
            leader: replica.leader().map(|pod| pod.0),
            behind: routes.leader(shard).is_some() && self.lag(shard).is_some(),
            ballot: replica.ballot().to_string(),
            applied: replica.applied(),
            committed: replica.committed(),
            open: open.filter(|_| replica.is_leading()).unwrap_or_default() as u64,
        }
    }

    /// The locks of the blocking commit, and how many commands wait for them.
    fn locks(&self) -> (Locks, usize) {
        let mut locks =
            Locks { items: self.stock().map(|it| it.locked_items() as u64).sum(), ..Locks::default() };
        let waiting = self.payment.values().map(|payment| payment.count_locks(&mut locks)).sum();
        locks.waits_for.sort_unstable();
        locks.waits_for.dedup();
        (locks, waiting)
    }

    pub fn stock(&self) -> impl Iterator<Item = &StockShard> {
        self.stock.values()
    }

    /// The size of the ledgers of all replicas here.
    pub fn ledger_bytes(&self) -> u64 {
        let stock = self.stock.values().map(|it| it.service.machine().ledger());
        let payment = self.payment.values().map(|it| it.service.machine().ledger());
        stock.chain(payment).map(|ledger| ledger.head().bytes).sum()
    }

    /// How far the timestamps of new ledger entries are ahead of the pods' wall clocks. Timestamps never fall, so they stay ahead
    /// after most clocks are set back.
    pub fn ledger_lead(&self, now: Time) -> Span {
        let ahead_ms =
            self.clock.cluster_time().map(|it| self.clock.stamp(now).0.saturating_sub(it.latest(now).0));
        Span(ahead_ms.unwrap_or_default().saturating_mul(1_000))
    }

    /// Whether this pod leads shards although it knows of no majority of pods whose wall clocks agree.
    pub fn lacks_agreed_time(&self) -> bool {
        self.clock.cluster_time().is_some_and(|time| !time.is_agreed) && self.led().next().is_some()
    }

    /// The sum of the counters of all shards.
    pub fn counts(&self) -> Counts {
        let mut sum = Counts::default();
        self.groups().for_each(|group| sum.add(group.counts()));
        sum
    }

    /// The name and size of each collection in which the shards keep work that waits for other pods.
    pub fn backlog(&self) -> Vec<(&'static str, usize)> {
        let stock = |size: fn(&StockShard) -> usize| self.stock.values().map(size).sum::<usize>();
        let payment = |size: fn(&PaymentShard) -> usize| self.payment.values().map(size).sum::<usize>();
        let (locks, waiting_for_locks) = self.locks();
        vec![
            ("admitted calls", stock(|it| it.service.admitted()) + payment(|it| it.service.admitted())),
            ("commands of the cluster group", self.cluster.service.group().waiting()),
            ("commands of stock", stock(|it| it.service.group().waiting())),
            ("work that stock has under way", stock(|it| it.under_way().count())),
            ("commands of payment", payment(|it| it.service.group().waiting())),
            ("accepted entries", self.groups().map(|group| group.replica().tail().len()).sum()),
            ("reservations", stock(|it| it.service.machine().open())),
            ("reservations that are watched for doubts", stock(|it| it.participant().held().0)),
            ("checkouts that wait for units", stock(|it| it.participant().waiting())),
            ("transactions", payment(|it| it.coordinator().map_or(0, Coordinator::len))),
            ("orders in checkout", payment(|it| it.coordinator().map_or(0, Coordinator::active))),
            ("unfinished charges", payment(|it| it.service.machine().unfinished().len())),
            ("deliveries", payment(|it| it.service.machine().outbox().count())),
            ("answers that wait for stock", payment(PaymentShard::held_answers)),
            ("votes", payment(|it| it.service.machine().prepared().len())),
            ("decisions", usize::try_from(locks.decisions).unwrap_or(usize::MAX)),
            ("commands that wait for locks", waiting_for_locks),
            ("folds", payment(PaymentShard::folds)),
            ("edits that are not durable", payment(|it| it.carts.replica.positions().1)),
            ("answers about orders", payment(|it| it.carts.held_answers())),
        ]
    }

    /// The digest of each replica on this pod, for comparison with other pods.
    pub fn held(&self) -> Vec<Held> {
        let stock = self.stock.values().map(|stock| held(stock.service.group(), |_, _| false));
        let payment = self.payment.values().map(|PaymentShard { service, .. }| {
            held(service.group(), |key, value| {
                payment::is_overwritten(service.machine().order_batches(), key, value)
            })
        });
        stock.chain(payment).chain([held(self.cluster.service.group(), |_, _| false)]).collect()
    }
}

fn held(group: &dyn Replicated, is_void: impl Fn(&[u8], &[u8]) -> bool) -> Held {
    let (position, mut digest) = (group.replica().applied(), 0_u64);
    for (key, value) in group.records() {
        // Skip the records that may differ between replicas: the checkpoint record, idempotency keys, and overwritten test data.
        // Each replica deletes the last two at its own pace.
        if key != META && key.first() != Some(&keys::TABLE) && !is_void(&key, &value) {
            digest = digest.wrapping_add(xxh3_64_with_seed(&value, xxh3_64(&key)));
        }
    }
    Held { shard: group.shard(), position, digest }
}
