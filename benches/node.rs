//! A whole checkout through three nodes in memory: routing, reservation, charge, receipt, confirmation, and
//! the packing of every log record, on all three replicas; for each way of replication and of
//! committing. No frame is encoded and no disk waits: what is
//! left is the CPU time that the pure code takes on all pods together.
//!
//! `node/purchases` does the same for purchases of `/v1`, with a ledger and with encoded frames. `counts.py` counts its work.

use bytes::Bytes;
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::orders::{OrderName, Purchase, PurchaseLine};
use kassa_contract::request::{Answer, BATCH_MAX, ItemId, Op, OrderId, Outcome, Request, UserId};
use kassa_contract::v1::V1Op;
use kassa_node::config::{self, Config, Limits, Protocol, Timing};
use kassa_node::{ClientId, Commit, Input, Message, Node};
use kassa_protocols::ids::{OpId, PodId, Shard};
use kassa_protocols::tables;
use kassa_protocols::time::{Span, Time};
use std::assert_matches;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::{Arc, RwLock};
use std::time::Duration;

/// Checkouts that are under way together: more of them share rounds, entries and writes.
const TOGETHER: [u64; 4] = [1, 16, 64, 256];
/// Name, payment, stock, replicas that must accept a write on read/write quorums.
const WAYS: [(&str, Protocol, Protocol, usize); 4] = [
    ("paxos-quorum", Protocol::Paxos, Protocol::Quorum, 2),
    ("paxos-write-all", Protocol::Paxos, Protocol::Quorum, 3),
    ("paxos-paxos", Protocol::Paxos, Protocol::Paxos, 2),
    ("quorum-quorum", Protocol::Quorum, Protocol::Quorum, 2),
];
const COMMITS: [(&str, config::Commit); 2] =
    [("reserve", config::Commit::Reserve), ("blocking", config::Commit::Blocking)];
/// The purchases of one iteration, and how many of them are under way together.
const PURCHASES: u64 = 6_400;
const PURCHASES_TOGETHER: u64 = 64;
/// Long enough for stock to hear of the last purchases, and for all replicas to apply them.
const SETTLING: Span = Span::from_millis(250);
/// The wall clock at virtual time zero.
const WALL_MS: u64 = 1_800_000_000_000;
const PODS: [PodId; 3] = [PodId(0), PodId(1), PodId(2)];
const ITEMS: u64 = 1_000;
const USERS: u64 = 1_000;
/// More than all orders of a batch ask for of one item or one user.
const PLENTY: u32 = 100_000_000;
/// Virtual time between two looks at a pod's inbox: that of a round and its fsync.
const ROUND: Span = Span(200);
const DEADLINE: Span = Span::from_millis(30_000);
/// A request that is not answered after so many rounds never will be.
const ROUNDS_MAX: u32 = 100_000;

/// The tables alone: nothing here restarts, so nobody reads the log.
#[derive(Clone, Default)]
struct Disk(Arc<RwLock<BTreeMap<Shard, BTreeMap<Bytes, Bytes>>>>);

impl Disk {
    fn apply(&self, commit: Commit) {
        let mut tables = self.0.write().expect("no panic under it");
        for (shard, (key, value)) in commit.tables.into_iter().flat_map(|(_, changes)| changes) {
            let table = tables.entry(shard).or_default();
            match value {
                Some(value) => table.insert(key, value),
                None => table.remove(&key),
            };
        }
    }
}

impl tables::Disk for Disk {
    fn get(&self, shard: Shard, key: &[u8]) -> Option<Bytes> {
        self.0.read().expect("no panic under it").get(&shard)?.get(key).cloned()
    }

    fn scan(&self, shard: Shard, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)> {
        let start = match after {
            Some(after) if after >= prefix => Bound::Excluded(after),
            Some(_) | None => Bound::Included(prefix),
        };
        let tables = self.0.read().expect("no panic under it");
        let Some(table) = tables.get(&shard) else { return Vec::new() };
        let records = table.range::<[u8], _>((start, Bound::Unbounded));
        let records = records.take_while(|(key, _)| key.starts_with(prefix)).take(limit);
        records.map(|(key, value)| (key.clone(), value.clone())).collect()
    }
}

struct Pod {
    node: Node,
    disk: Disk,
    /// Bundles to itself: the first inputs of its next round.
    own: VecDeque<Input>,
    inbox: VecDeque<Input>,
}

struct Cluster {
    now: Time,
    pods: Vec<Pod>,
    asked: u64,
    next_order: u64,
    answers: Vec<Outcome>,
    encodes_frames: bool,
    frame: Vec<u8>,
}

impl Cluster {
    /// Three pods that lead all of their shards, and a loaded shop in which no checkout is refused.
    fn start(config: impl Fn(PodId) -> Config) -> Self {
        let now = Time(1_000_000);
        let mut cluster = Self {
            now,
            pods: PODS.map(|me| Pod::start(config(me), now)).into(),
            asked: 0,
            next_order: 0,
            answers: Vec::new(),
            encodes_frames: false,
            frame: Vec::new(),
        };
        for me in PODS {
            for peer in PODS.into_iter().filter(|peer| *peer != me) {
                cluster.pod(me).inbox.push_back(Input::Link { peer, up: true });
            }
        }
        cluster.run_until(|cluster| cluster.pods.iter().all(|pod| pod.node.status().not_ready.is_empty()));
        let price = Money::whole(1);
        for op in [
            Op::LoadItems { n: ITEMS, stock: u64::from(PLENTY), price },
            Op::LoadUsers { n: USERS, credit: Money::whole(PLENTY) },
            Op::LoadOrders { n: BATCH_MAX, n_items: ITEMS, n_users: USERS, item_price: price },
        ] {
            cluster.ask(op);
            cluster.run_until(|cluster| !cluster.answers.is_empty());
            let answers = std::mem::take(&mut cluster.answers);
            assert_matches!(answers[..], [Outcome::Done(Answer::Loaded(_))]);
        }
        cluster
    }

    fn pod(&mut self, pod: PodId) -> &mut Pod {
        &mut self.pods[usize::from(pod.0)]
    }

    /// Asks one pod after the other, as nginx does.
    fn ask(&mut self, op: Op) {
        let client = ClientId(self.asked);
        // Keys are hashes: spread them as those are.
        let key = OpId(u128::from(self.asked + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835));
        let deadline = self.now + DEADLINE;
        let to = PODS[usize::try_from(self.asked % 3).expect("less than three")];
        self.asked += 1;
        self.pod(to).inbox.push_back(Input::Request { client, request: Request::new(op, key), deadline });
    }

    /// Checks out the next so many orders, all at once, until each is answered.
    fn check_out(&mut self, together: u64) {
        assert!(self.next_order + together <= BATCH_MAX, "the orders ran out: a repeat is no checkout");
        for _ in 0..together {
            let order = OrderId::from(self.next_order.to_string());
            self.next_order += 1;
            self.ask(Op::Checkout(order));
        }
        self.run_until(|cluster| cluster.answers.len() as u64 == together);
        for answer in self.answers.drain(..) {
            assert_matches!(answer, Outcome::Done(Answer::CheckedOut { .. }));
        }
    }

    /// Makes [`PURCHASES`] purchases of two lines each. `counts.py` finds this function by its symbol, so it must not be inlined.
    #[inline(never)]
    fn make_purchases(&mut self) {
        for _ in 0..PURCHASES / PURCHASES_TOGETHER {
            for _ in 0..PURCHASES_TOGETHER {
                self.ask(purchase(self.asked));
            }
            self.run_until(|cluster| cluster.answers.len() as u64 == PURCHASES_TOGETHER);
            for answer in self.answers.drain(..) {
                assert_matches!(answer, Outcome::Done(Answer::V1(_)));
            }
        }
        self.settle();
    }

    /// Does the work that follows the answers, so that postponed work counts too.
    #[inline(never)]
    fn settle(&mut self) {
        let end = self.now + SETTLING;
        self.run_until(|cluster| cluster.now >= end);
    }

    fn run_until(&mut self, done: impl Fn(&Self) -> bool) {
        for _ in 0..ROUNDS_MAX {
            if done(self) {
                return;
            }
            self.now = self.now + ROUND;
            for me in PODS {
                self.round(me);
            }
        }
        panic!("nothing comes of it");
    }

    fn round(&mut self, me: PodId) {
        let now = self.now;
        let pod = &mut self.pods[usize::from(me.0)];
        if pod.own.is_empty() && pod.inbox.is_empty() && pod.node.next_wakeup() > now {
            return;
        }
        pod.node.step(now, Input::WallClock(LedgerTime(WALL_MS + now.0 / 1_000)));
        while let Some(input) = pod.own.pop_front().or_else(|| pod.inbox.pop_front()) {
            pod.node.step(now, input);
        }
        pod.node.tick(now);
        let round = pod.node.flush(now);
        if let Some(commit) = round.commit {
            pod.node.step(now, Input::Written(commit.position));
            pod.disk.apply(commit);
        }
        self.answers.extend(round.replies.into_iter().map(|(_, reply)| reply.outcome));
        for (to, messages) in round.early.into_iter().chain(round.late) {
            self.deliver(me, to, messages);
        }
    }

    fn deliver(&mut self, from: PodId, to: PodId, mut messages: Vec<Message>) {
        if self.encodes_frames && from != to {
            messages.iter().for_each(count_sent);
            // A link reuses its buffer too.
            self.frame.clear();
            kassa_protocols::encoding::append(&messages, &mut self.frame);
            messages = postcard::from_bytes(&self.frame).expect("a frame decodes");
        }
        let pod = self.pod(to);
        let queue = if from == to { &mut pod.own } else { &mut pod.inbox };
        queue.push_back(Input::Frame { from, messages });
    }
}

impl Pod {
    fn start(config: Config, now: Time) -> Self {
        let disk = Disk::default();
        let tables: Arc<dyn tables::Disk> = Arc::new(disk.clone());
        let mut node = Node::new(config, &tables, now);
        node.recovered(now);
        Self { node, disk, own: VecDeque::new(), inbox: VecDeque::new() }
    }
}

/// `counts.py` counts the calls of this function.
#[inline(never)]
fn count_sent(message: &Message) {
    std::hint::black_box((message, "sent"));
}

fn config(me: PodId) -> Config {
    Config {
        me,
        pods: PODS.to_vec(),
        pods_max: 3,
        disks: BTreeMap::new(),
        replaced: BTreeMap::new(),
        shards: 24,
        replicas: 3,
        payment_pods: 3,
        stock_pods: 3,
        payment: Protocol::Paxos,
        stock: Protocol::Quorum,
        write_quorum: 2,
        commit: config::Commit::Reserve,
        gathered: false,
        timing: Timing::default(),
        limits: Limits::default(),
        seed: u64::from(me.0),
    }
}

fn purchase(number: u64) -> Op {
    let line = |item| PurchaseLine {
        sku: ItemId::of_index(item % ITEMS),
        quantity: 1,
        stock: true,
        ..PurchaseLine::default()
    };
    let name = OrderName { customer: UserId::of_index(number % USERS), id: OrderId::of_index(number) };
    V1Op::Purchase(
        Purchase { name, lines: vec![line(number), line(7 * number + 1)], ..Purchase::default() }.into(),
    )
    .into()
}

/// With `LEADERS=gathered`, one pod leads all shards.
fn cluster_with_ledger() -> Cluster {
    let disks = PODS.map(|pod| (pod, Level::HIGHEST.tag(u128::from(pod.0) << 64)));
    let gathered = std::env::var("LEADERS").is_ok_and(|leaders| leaders == "gathered");
    let mut cluster = Cluster::start(|me| Config { disks: disks.into(), gathered, ..config(me) });
    if gathered {
        // A cluster forms with spread leaders, which hand over after a while.
        cluster.settle();
        cluster.run_until(|it| it.pods[0].node.status().shards.iter().all(|shard| shard.leader == Some(0)));
    }
    assert!(
        cluster.pods.iter().all(|pod| pod.node.level() == Level::HIGHEST),
        "the newest formats are in use"
    );
    Cluster { encodes_frames: true, ..cluster }
}

fn purchases(criterion: &mut Criterion) {
    let (mut group, mut cluster) = (criterion.benchmark_group("node"), cluster_with_ledger());
    group.throughput(Throughput::Elements(PURCHASES));
    group.bench_function("purchases", |bencher| bencher.iter(|| cluster.make_purchases()));
}

fn checkouts(criterion: &mut Criterion) {
    for (by, commit) in COMMITS {
        ways(criterion, by, commit);
    }
}

fn ways(criterion: &mut Criterion, by: &str, commit: config::Commit) {
    for (name, payment, stock, write_quorum) in WAYS {
        let config = |me| Config { payment, stock, write_quorum, commit, ..config(me) };
        let mut group = criterion.benchmark_group(format!("node/{by}/{name}"));
        for together in TOGETHER {
            // A benchmark that is filtered out starts no cluster.
            let mut cluster = None;
            group.throughput(Throughput::Elements(together));
            group.bench_function(BenchmarkId::from_parameter(together), |bencher| {
                let cluster = cluster.get_or_insert_with(|| Cluster::start(config));
                bencher.iter(|| cluster.check_out(together));
            });
        }
        group.finish();
    }
}

criterion_group! {
    name = benches;
    config = Criterion::default()
        .sample_size(10)
        .warm_up_time(Duration::from_millis(300))
        .measurement_time(Duration::from_secs(1));
    targets = purchases, checkouts
}
criterion_main!(benches);
