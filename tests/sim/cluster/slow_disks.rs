//! Disks begin to take half a second for each sync, while 20 purchases a second arrive through a proxy. Leaders must stay unless
//! a faster majority can take over.

use crate::adapter::{ClientId, Input, Outcome};
use crate::holds::{hold, scenario};
use crate::scenario::{NGINX_TIMEOUT_US, Scenario};
use crate::steps::Steps;
use kassa_contract::orders::OrderName;
use kassa_contract::request::ItemId;
use kassa_protocols::time::{Span, Time};
use std::collections::BTreeMap;

const SYNC: Span = Span::from_millis(500);
const STEP_MS: u64 = 10;
const PURCHASE_EVERY_MS: u64 = 50;
/// Five of nginx's time-outs fit into the time that it gives a request.
const ATTEMPTS_MAX: usize = 5;
/// An election time-out, and a few steps for the election.
const FAILOVER_MS: u64 = 450;

struct Attempt {
    purchase: usize,
    number: usize,
    client: ClientId,
    times_out_at: Time,
}

struct Shop {
    steps: Steps,
    items: [ItemId; 2],
    /// How long a sync of a slow pod takes.
    sync: Span,
    /// For each slow pod that is syncing: when the sync ends, and how many commits it covers.
    syncs: BTreeMap<usize, (Time, usize)>,
    attempts: Vec<Attempt>,
    purchases: usize,
    failed: usize,
    /// The most attempts that a purchase has needed.
    attempts_max: usize,
}

impl Shop {
    fn new(scenario: &Scenario) -> Self {
        let mut steps = Steps::of(scenario);
        steps.round = Span::from_millis(STEP_MS);
        let items = ["mug", "tea"].map(|sku| sku.to_owned().into());
        items.iter().for_each(|item| steps.put_item(item));
        let (syncs, attempts) = Default::default();
        let mut shop =
            Self { steps, items, sync: SYNC, syncs, attempts, purchases: 0, failed: 0, attempts_max: 0 };
        shop.sell(500);
        shop
    }

    fn sell(&mut self, ms: u64) {
        for _ in 0..ms / PURCHASE_EVERY_MS {
            self.purchases += 1;
            self.attempt(self.purchases, 1);
            (0..PURCHASE_EVERY_MS / STEP_MS).for_each(|_| self.step());
        }
    }

    fn await_answers(&mut self) {
        while !self.attempts.is_empty() {
            self.step();
        }
    }

    /// Sells for `ms`, and checks that no purchase fails and no election takes place.
    fn sell_undisturbed(&mut self, ms: u64) {
        let (ballots, failed) = (self.ballots(), self.failed);
        self.sell(ms);
        self.await_answers();
        assert_eq!(self.ballots(), ballots, "leaders have changed");
        assert_eq!(self.failed, failed, "purchases have failed");
    }

    fn attempt(&mut self, purchase: usize, number: usize) {
        let name = OrderName { customer: purchase.to_string().into(), id: purchase.to_string().into() };
        let pod = (purchase + number) % self.steps.nodes.len();
        let client = self.steps.ask_as(pod, hold(&name, &self.items, 900), purchase as u128);
        let times_out_at = self.steps.now + Span(NGINX_TIMEOUT_US);
        self.attempts.push(Attempt { purchase, number, client, times_out_at });
        self.attempts_max = self.attempts_max.max(number);
    }

    fn step(&mut self) {
        self.steps.step();
        let now = self.steps.now;
        for (pod, (_, commits)) in self.syncs.extract_if(.., |_, (ends_at, _)| *ends_at <= now) {
            self.steps.sync(pod, commits);
        }
        for (&pod, commits) in self.steps.unsynced.iter().filter(|(_, commits)| !commits.is_empty()) {
            self.syncs.entry(pod).or_insert((now + self.sync, commits.len()));
        }
        for attempt in std::mem::take(&mut self.attempts) {
            match self.steps.replies.remove(&attempt.client) {
                Some(Outcome::Done(_)) => {}
                None if now < attempt.times_out_at => self.attempts.push(attempt),
                _ if attempt.number < ATTEMPTS_MAX => self.attempt(attempt.purchase, attempt.number + 1),
                _ => self.failed += 1,
            }
        }
    }

    fn ballots(&self) -> Vec<String> {
        self.steps.nodes.iter().flat_map(|node| node.status().shards).map(|shard| shard.ballot).collect()
    }

    /// Whether the last pod knows a leader other than pod 0 for each shard.
    fn is_first_pod_replaced(&self) -> bool {
        let last = self.steps.nodes.last().expect("a cluster has pods");
        last.status().shards.iter().all(|shard| shard.leader > Some(0))
    }
}

#[test]
fn leaders_stay_when_all_disks_turn_slow() {
    for (pods, gathered) in [(3, false), (3, true), (5, false)] {
        let mut shop = Shop::new(&Scenario { gathered, ..scenario(pods) });
        shop.steps.hold_syncs(&Vec::from_iter(0..pods));
        shop.sell_undisturbed(6_000);
        assert!(shop.attempts_max <= 2, "a purchase needed {} attempts", shop.attempts_max);
    }
}

#[test]
fn checkpoints_on_slow_disks_fail_no_purchase() {
    let mut shop = Shop::new(&Scenario { shards: 8, log_bytes_max: 128 << 10, ..scenario(3) });
    shop.steps.hold_syncs(&[0, 1, 2]);
    shop.sell_undisturbed(20_000);
}

#[test]
fn a_fast_leader_waits_for_a_slow_majority() {
    let mut shop = Shop::new(&Scenario { gathered: true, ..scenario(3) });
    shop.steps.hold_syncs(&[1, 2]);
    // The first slow sync looks like a partition to the leader, and costs an election.
    shop.sell(6_000);
    shop.await_answers();
    shop.sell_undisturbed(25_000);
}

#[test]
fn leaders_return_to_their_pod_only_once_disks_are_fast() {
    let mut shop = Shop::new(&Scenario { gathered: true, ..scenario(3) });
    shop.steps.nodes[0].step(shop.steps.now, Input::Drain(true));
    shop.sell(500);
    shop.steps.hold_syncs(&[1, 2]);
    shop.sell(2_000);
    shop.steps.nodes[0].step(shop.steps.now, Input::Drain(false));
    shop.sell_undisturbed(4_000);
    assert!(shop.is_first_pod_replaced());
    shop.sync = Span(0);
    shop.sell(3_000);
    assert_eq!(shop.steps.payment_leader(), 0);
}

#[test]
fn slow_pods_replace_a_leader_that_hangs() {
    let mut shop = Shop::new(&Scenario { gathered: true, ..scenario(3) });
    shop.steps.hold_syncs(&[0, 1, 2]);
    shop.sell(2_000);
    shop.steps.paused[0] = u32::MAX;
    shop.sell(7_000);
    assert!(shop.is_first_pod_replaced());
    shop.await_answers();
    shop.sell_undisturbed(3_000);
}

#[test]
fn a_fast_majority_replaces_a_slow_leader_within_the_usual_time() {
    for (pods, slow) in [(3, &[0][..]), (5, &[0, 3])] {
        let mut shop = Shop::new(&Scenario { gathered: true, copies: pods, ..scenario(pods) });
        assert!(!shop.is_first_pod_replaced());
        shop.steps.hold_syncs(slow);
        shop.sell(FAILOVER_MS);
        assert!(shop.is_first_pod_replaced());
        shop.sell(3_000);
        shop.sell_undisturbed(2_000);
        assert!(shop.is_first_pod_replaced());
    }
}
