//! Tests that each pod's share of the work for a checkout does not grow with the number of pods.

use crate::adapter::{ClientId, Input, Message, Outcome, Request};
use crate::faults::Fault;
use crate::scenario::{Replication, Scenario};
use crate::setting::cases;
use crate::world::World;
use kassa_contract::money::Money;
use kassa_contract::request::Op;
use kassa_protocols::ids::OpId;
use kassa_protocols::time::Span;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::assert_matches;
use std::collections::BTreeMap;
use std::time::Duration;

/// This test's client ids start here, far above those of the simulated clients.
const BUYER: u64 = 1 << 59;
const PATIENCE: Span = Span::from_millis(30_000);
/// The shards of each module per pod, which is enough to spread the load evenly.
const SHARDS_EACH: u16 = 4;
const BUYERS_EACH: usize = 8;
/// By this time, all leaders have moved to their preferred pods.
const QUIET_US: u64 = 9_000_000;
const SPAN_US: u64 = 100_000;
/// The factor by which a pod's cost in a large cluster may exceed its cost in a small one.
const MORE_MAX: f64 = 1.25;

/// The traffic between pods. `kinds` has the count and the bytes of each kind of message.
#[derive(Debug, Default)]
pub struct Traffic {
    pub frames: u64,
    pub bytes: u64,
    pub kinds: BTreeMap<String, (u64, u64)>,
}

impl Traffic {
    pub fn note(&mut self, messages: &[Message]) {
        self.frames += 1;
        for message in messages {
            let bytes = postcard::to_vec(message).expect("messages encode").len() as u64;
            self.bytes += bytes;
            let kind = match message {
                Message::Paxos { shard, message, .. } => format!("{:?} {}", shard.module, variant(message)),
                Message::Order { message, .. } => format!("Order {}", variant(message)),
                _ => variant(message),
            };
            let entry = self.kinds.entry(kind).or_default();
            *entry = (entry.0 + 1, entry.1 + bytes);
        }
    }
}

fn variant(message: &impl std::fmt::Debug) -> String {
    format!("{message:?}").chars().take_while(|c| c.is_alphanumeric()).collect()
}

/// A cluster to which the test sends requests, each to a random pod.
struct Shop {
    world: World,
    asked: u64,
}

impl Shop {
    fn ask(&mut self, op: Op) -> u64 {
        self.asked += 1;
        let client = ClientId(BUYER + self.asked);
        let pod = self.world.rng.random_range(0..self.world.pods.len());
        let deadline = self.world.pods[pod].clock.read(self.world.now_us) + PATIENCE;
        let request = Request::new(op, OpId(u128::from(client.0)));
        self.world.input(pod, Input::Request { client, request, deadline });
        self.asked
    }

    fn done(&mut self, op: Op) {
        self.ask(op);
        while self.world.answers.is_empty() {
            let until = self.world.now_us + 1_000_000;
            self.world.step(until);
        }
        let answers = std::mem::take(&mut self.world.answers);
        assert_matches!(answers[..], [(_, Outcome::Done(_))]);
    }
}

/// The measured costs of a cluster of one size, per checkout and while idle.
#[derive(Debug)]
struct Cost {
    pods: f64,
    /// Frames per checkout, summed over all pods. `bytes` and `cpu_us` are per checkout too.
    frames: f64,
    bytes: f64,
    cpu_us: f64,
    /// Frames per pod and second in an idle cluster with a dead pod, whose other pods send heartbeats and all the pings that they
    /// may. `rest_frames` is the same without a dead pod, where idle shards send no heartbeats.
    idle_frames: f64,
    idle_bytes: f64,
    rest_frames: f64,
}

/// Returns an idle cluster, and its traffic during one second.
fn idle(pods: usize, dead: Option<usize>) -> (World, Traffic) {
    let scenario = Scenario {
        pods,
        formed: pods,
        payment_pods: pods,
        stock_pods: pods,
        shards: SHARDS_EACH * u16::try_from(pods).expect("few"),
        clients: 0,
        operations: 0,
        log_bytes_max: 4 << 20,
        ..Scenario::steady(Replication::Paxos, Replication::Paxos)
    };
    let rng = ChaCha8Rng::seed_from_u64(1);
    let mut world = World::with_faults(scenario, Vec::<Fault>::new(), rng, false);
    if let Some(pod) = dead {
        while world.step(QUIET_US / 2) {}
        world.absent = dead;
        world.kill(pod, false, 0);
    }
    while world.step(QUIET_US) {}
    world.traffic = Some(Traffic::default());
    while world.step(QUIET_US + 1_000_000) {}
    let traffic = world.traffic.take().expect("it was measured");
    (world, traffic)
}

fn measure(pods: usize) -> Cost {
    let ((_, idle), (world, rest)) = (idle(pods, Some(pods - 1)), idle(pods, None));
    let mut shop = Shop { world, asked: 0 };
    let n = 100 * pods as u64;
    shop.done(Op::LoadItems { n, stock: 1_000_000, price: Money::whole(1) });
    shop.done(Op::LoadUsers { n, credit: Money::whole(1_000_000) });
    shop.done(Op::LoadOrders { n: 10 * n, n_items: n, n_users: n, item_price: Money::whole(1) });
    let mut order = 0;
    let mut next = |shop: &mut Shop| {
        order += 1;
        shop.ask(Op::Checkout(order.to_string().into()));
    };
    (0..BUYERS_EACH * pods).for_each(|_| next(&mut shop));
    let mut run = |shop: &mut Shop, for_us: u64| {
        let end = shop.world.now_us + for_us;
        let mut sold = 0u64;
        while shop.world.step(end) {
            for (_, outcome) in std::mem::take(&mut shop.world.answers) {
                assert_matches!(outcome, Outcome::Done(_));
                sold += 1;
                next(shop);
            }
        }
        sold
    };
    run(&mut shop, SPAN_US / 2);
    shop.world.traffic = Some(Traffic::default());
    shop.world.pods.iter_mut().for_each(|pod| pod.cpu = Some(Duration::ZERO));
    let sold = run(&mut shop, SPAN_US) as f64;
    let cpu: Duration = shop.world.pods.iter().filter_map(|pod| pod.cpu).sum();
    let traffic = shop.world.traffic.take().expect("it was measured");
    let cost = Cost {
        pods: pods as f64,
        frames: traffic.frames as f64 / sold,
        bytes: traffic.bytes as f64 / sold,
        cpu_us: cpu.as_secs_f64() * 1e6 / sold,
        idle_frames: idle.frames as f64 / pods as f64,
        idle_bytes: idle.bytes as f64 / pods as f64,
        rest_frames: rest.frames as f64 / pods as f64,
    };
    println!("{cost:.1?}");
    for (what, per, kinds) in [("idle", pods as f64, idle.kinds), ("checkout", sold, traffic.kinds)] {
        for (kind, (count, bytes)) in kinds {
            println!("  {what:8} {kind:30} {:8.2} {:8.1} bytes", count as f64 / per, bytes as f64 / per);
        }
    }
    cost
}

/// Compares clusters of 3, 16 and 32 pods. `PODS=100` sets the size of the largest.
#[test]
fn a_pod_has_no_more_to_do_for_a_checkout_where_there_are_many() {
    let pods = std::env::var("PODS").map_or(cases(20, 32), |pods| pods.parse().expect("PODS is a number"));
    let [few, some, many] = [3, 16, pods].map(measure);
    for wide in [&some, &many] {
        let share = |cost: &Cost, all: f64| all / cost.pods;
        assert!(share(wide, wide.frames) <= MORE_MAX * share(&few, few.frames), "{wide:?} {few:?}");
        assert!(share(wide, wide.bytes) <= MORE_MAX * share(&few, few.bytes), "{wide:?} {few:?}");
        assert!(share(wide, wide.cpu_us) <= MORE_MAX * share(&few, few.cpu_us), "{wide:?} {few:?}");
    }
    assert!(many.idle_frames <= MORE_MAX * some.idle_frames, "{many:?} {some:?}");
    assert!(many.idle_bytes <= MORE_MAX * some.idle_bytes, "{many:?} {some:?}");
    // An idle pod still pings all others now and then, so this cost grows with the cluster.
    assert!(many.rest_frames <= 3.0 * many.pods, "{many:?}");
}
