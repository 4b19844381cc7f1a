//! Some wall clocks are wrong while pods are down. Sales go on, no hold expires early, and no ledger follows a clock into the future.

use crate::holds::{hold, scenario};
use crate::scenario::Scenario;
use crate::steps::Steps;
use crate::wall;
use crate::world::pod_id;
use kassa_contract::orders::{OrderName, OrderState};
use kassa_contract::request::{ItemId, Op};
use kassa_protocols::ids::PodId;
use kassa_protocols::placement::{place, shard_of};
use kassa_protocols::time::Span;

const HOUR_MS: i64 = 3_600_000;
/// After this time, the other pods ignore the last clock reading of a pod that is down.
const FORGOTTEN_MS: u64 = 11_000;

/// A cluster with one item and one customer, and all leaders on pod 0. The lowest-numbered pods hold a
/// majority of the replicas of both the item and the customer.
struct Shop {
    steps: Steps,
    item: ItemId,
    customer: String,
    orders: u32,
}

impl Shop {
    fn new(scenario: &Scenario) -> Self {
        let pods: Vec<PodId> = (0..scenario.formed).map(pod_id).collect();
        let first_pods = &pods[..=scenario.replicas() / 2];
        let suits = |holders: &Vec<PodId>| first_pods.iter().all(|pod| holders.contains(pod));
        let placed =
            |shards| Some((shards, place(&pods, shards, scenario.replicas()).iter().position(suits)?));
        let (shards, no) = (1..100).find_map(placed).expect("some shard is on the first pods");
        let is_there = |id: &String| usize::from(shard_of(id.as_bytes(), shards).0) == no;
        let id = (0..).map(|n| format!("id-{n}")).find(is_there).expect("some id is placed there");
        let mut steps = Steps::of(&Scenario { shards, gathered: true, ..scenario.clone() });
        steps.round = Span::from_millis(10);
        let item = id.clone().into();
        steps.put_item(&item);
        Self { steps, item, customer: id, orders: 0 }
    }

    /// Places a hold, and checks that its entry is not stamped in the future.
    fn hold(&mut self, seconds: u32) -> OrderName {
        self.orders += 1;
        let name = OrderName { customer: self.customer.clone().into(), id: self.orders.to_string().into() };
        self.steps.done(0, hold(&name, std::slice::from_ref(&self.item), seconds));
        let stamped = self.steps.find_order(&name).created_at;
        assert!(stamped <= wall::time_at(self.steps.now.0), "an entry is stamped in the future");
        name
    }

    /// The order's state after 3 more seconds, which is enough for a due hold to expire.
    fn state(&mut self, name: &OrderName) -> OrderState {
        self.steps.run(3_000);
        self.steps.find_order(name).state
    }

    fn warns(&self) -> bool {
        self.steps.nodes[0].figures(self.steps.now).lacks_agreed_time
    }

    /// The `wrong` clocks jump while the `dead` pods are down. Later the pods are back, and the clocks are set right.
    fn survives(&mut self, dead: &[usize], wrong: &[usize], ahead_ms: i64) {
        let before = self.hold(900);
        dead.iter().for_each(|&pod| self.steps.kill(pod));
        self.steps.run(FORGOTTEN_MS);
        wrong.iter().for_each(|&pod| self.steps.clocks_ahead_ms[pod] = ahead_ms);
        self.steps.run(2_000);
        let (meanwhile, short) = (self.hold(900), self.hold(1));
        assert!(self.warns());
        assert_eq!(self.state(&before), OrderState::Held, "a hold has expired by a wrong clock");

        dead.iter().for_each(|&pod| self.steps.restart(pod));
        self.steps.clocks_ahead_ms.fill(0);
        assert_eq!(self.state(&meanwhile), OrderState::Held, "a hold has counted from a wrong clock");
        assert!(!self.warns());
        // A hold that was placed while a clock was ahead expires later by that offset, so advance all clocks
        // by it.
        self.steps.clocks_ahead_ms.fill(ahead_ms.max(0));
        assert_eq!(self.state(&short), OrderState::Expired);
    }
}

#[test]
fn one_clock_of_three_is_wrong_while_a_pod_is_down() {
    for (wrong, ahead_ms) in [(0, -HOUR_MS), (2, -HOUR_MS), (0, HOUR_MS), (2, HOUR_MS)] {
        Shop::new(&scenario(3)).survives(&[1], &[wrong], ahead_ms);
    }
}

#[test]
fn one_clock_of_two_is_wrong() {
    for ahead_ms in [-HOUR_MS, HOUR_MS] {
        Shop::new(&scenario(2)).survives(&[], &[1], ahead_ms);
    }
}

#[test]
fn two_pods_of_five_commit_and_have_the_same_wrong_time() {
    for ahead_ms in [-HOUR_MS, HOUR_MS] {
        Shop::new(&scenario(5)).survives(&[2, 3, 4], &[0, 1], ahead_ms);
    }
}

#[test]
fn holds_are_on_time_if_the_wrong_clock_was_outvoted_before() {
    for ahead_ms in [-HOUR_MS, HOUR_MS] {
        let mut shop = Shop::new(&scenario(3));
        shop.steps.clocks_ahead_ms[0] = ahead_ms;
        shop.steps.run(2_000);
        shop.steps.kill(1);
        shop.steps.run(FORGOTTEN_MS);
        let name = shop.hold(4);
        assert_eq!([shop.state(&name), shop.state(&name)], [OrderState::Held, OrderState::Expired]);
    }
}

#[test]
fn holds_are_on_time_after_a_start_without_a_zone_of_half_the_pods() {
    let mut shop = Shop::new(&Scenario { zones: [0, 1, 2, 2].map(Some).into(), ..scenario(4) });
    shop.steps.run(5_000);
    (0..4).for_each(|pod| shop.steps.kill(pod));
    shop.steps.now = shop.steps.now + Span::from_millis(8 * HOUR_MS.unsigned_abs());
    (0..2).for_each(|pod| shop.steps.restart(pod));
    shop.steps.run(3_000);
    let name = shop.hold(4);
    assert_eq!([shop.state(&name), shop.state(&name)], [OrderState::Held, OrderState::Expired]);
    assert!(!shop.warns());
}

#[test]
fn a_pod_that_commits_alone_sells_after_a_start_without_its_peer() {
    let mut shop = Shop::new(&Scenario { copies: 1, ..scenario(2) });
    let before = shop.hold(900);
    shop.steps.kill(1);
    shop.steps.clocks_ahead_ms[0] = HOUR_MS;
    shop.steps.restart(0);
    shop.steps.run(3_000);
    shop.hold(900);
    assert!(shop.warns());
    assert_eq!(shop.state(&before), OrderState::Held);
}

#[test]
fn one_pod_sells_while_it_waits_for_the_pods_that_are_to_join() {
    let mut shop = Shop::new(&Scenario { pods: 3, copies: 1, ..scenario(1) });
    shop.steps.done(0, Op::Scale(3.into()));
    shop.steps.run(1_000);
    shop.steps.restart(0);
    let name = shop.hold(1);
    assert_eq!(shop.state(&name), OrderState::Expired);
}
