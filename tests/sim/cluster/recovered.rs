//! Tests of `kassa recover` with shards that were copied at different times. After the recovery, the shop
//! sells all remaining units, and the old holds are captured, released or expire. No hold may lose its units,
//! and no unit may be sold twice.

mod shipping;

use crate::adapter::{self, Commit, Message, Node, Outcome};
use crate::disk::Disk;
use crate::scenario::{Replication, Scenario};
use crate::steps::{PODS, Steps, nothing};
use crate::wall;
use crate::world::pod_id;
use futures_util::FutureExt;
use kassa_books::backup::{self, restore::Tables};
use kassa_books::recovery::{self, Plan, Repairs};
use kassa_books::{Cluster, audit::audit, pages};
use kassa_contract::ledger::{LedgerAnswer, LedgerOp};
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    LineName, Locator, Order, OrderName, OrderState, Purchase, PurchaseLine, RefundRequest, Returned, Terms,
};
use kassa_contract::request::{Answer, ItemId, Op};
use kassa_contract::v1::{ItemRow, Recount, StockAdjustment, V1Answer, V1Op};
use kassa_node::export::POSITION;
use kassa_node::log::Logged;
use kassa_protocols::ids::{DiskId, Module, Replacement, Shard};
use kassa_protocols::tables::{self, Change, State};
use kassa_protocols::time::Span;
use kassa_shop::machine::Machine;
use kassa_shop::payment::Payments;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

const SEEDS: u64 = 8;
const ITEMS: [&str; 3] = ["mug", "pen", "hat"];
const CUSTOMERS: [&str; 4] = ["ann", "bob", "cem", "dee"];
/// The stock of each item. It is small, so that a unit is often held, released and taken again.
const UNITS: u64 = 6;
/// Holds from before the recovery expire soon after it. Holds from after the recovery outlast the test.
const OLD_HOLD_SECONDS: u32 = 5;
const NEW_HOLD_SECONDS: u32 = 900;

struct Shop {
    steps: RefCell<Steps>,
    scenario: Scenario,
    rng: ChaCha8Rng,
    /// All orders that were asked for.
    names: Vec<OrderName>,
}

impl Cluster for Shop {
    fn shards(&self) -> u16 {
        self.scenario.shards
    }

    async fn ask(&self, shard: Shard, op: LedgerOp) -> kassa_books::Result<LedgerAnswer> {
        let Answer::Ledger(answer) = self.steps.borrow_mut().done(0, Op::Ledger(shard, op)) else {
            panic!("no answer of a ledger")
        };
        Ok(*answer)
    }

    async fn pause(&self) {
        self.steps.borrow_mut().run(50);
    }
}

impl Tables for Disk {
    fn disk(&self) -> Arc<dyn tables::Disk> {
        self.handle()
    }

    fn write(&self, shard: Shard, changes: Vec<Change>) -> backup::Result<()> {
        Self::write(self, shard, changes);
        Ok(())
    }
}

impl Shop {
    fn new(seed: u64) -> Self {
        let scenario = Scenario::steady(Replication::Paxos, Replication::Paxos);
        let mut steps = Steps::of(&scenario);
        for sku in ITEMS {
            let units = Recount::To(UNITS);
            let count = StockAdjustment {
                id: "first".into(),
                units,
                reason: String::new(),
                if_version: None,
                ..Default::default()
            };
            let row = ItemRow {
                sku: sku.into(),
                price: Money::whole(1),
                if_version: None,
                adjustment: Some(count),
                ..Default::default()
            };
            steps.done(0, V1Op::PutItem(row).into());
        }
        steps.run(20);
        Self { steps: steps.into(), scenario, rng: ChaCha8Rng::seed_from_u64(seed), names: Vec::new() }
    }

    fn purchase(&mut self, items: &[&str], terms: Terms) -> V1Op {
        let customer = *CUSTOMERS.choose(&mut self.rng).expect("there are customers");
        let name = OrderName { customer: customer.into(), id: self.names.len().to_string().into() };
        self.names.push(name.clone());
        let line = |sku: &&str| PurchaseLine {
            sku: (*sku).into(),
            quantity: 1,
            unit_price: None,
            stock: true,
            ..Default::default()
        };
        let lines = items.iter().map(line).collect();
        V1Op::Purchase(
            Purchase {
                name,
                lines,
                discount: Money::ZERO,
                expected_total: None,
                terms,
                ..Default::default()
            }
            .into(),
        )
    }

    fn random_request(&mut self, restocks: bool) -> V1Op {
        let recent = &self.names[self.names.len().saturating_sub(8)..];
        let order = recent.choose(&mut self.rng).cloned().map(Locator::Name);
        let count = self.rng.random_range(1..=2);
        let items: Vec<&str> = ITEMS.sample(&mut self.rng, count).copied().collect();
        match (self.rng.random_range(0..12), order) {
            (0..=3, Some(order)) => V1Op::Release(order),
            (4, Some(order)) => V1Op::Capture(order, None),
            (5, Some(order)) if restocks => {
                let lines = vec![(LineName::Index(0), Returned { quantity: 1, restock: true })];
                V1Op::Refund(
                    order,
                    RefundRequest {
                        id: "1".into(),
                        lines,
                        amount: None,
                        reason: String::new(),
                        ..Default::default()
                    },
                )
            }
            (6, _) => self.purchase(&items, Terms::External { reference: None }),
            _ => self.purchase(&items, Terms::Hold { seconds: OLD_HOLD_SECONDS }),
        }
    }

    /// Sells for a while. Gives copies of a pod's disk, each made while requests were under way.
    fn sell_and_copy(&mut self, request: impl Fn(&mut Self) -> V1Op) -> Vec<Disk> {
        let copy = |_| {
            self.steps.get_mut().run(40);
            for _ in 0..5 {
                let request = request(self);
                self.steps.get_mut().ask(0, request.into());
            }
            self.steps.get_mut().run(self.rng.random_range(3..12));
            self.steps.get_mut().disks[0].copy()
        };
        (0..10).map(copy).collect()
    }

    /// Puts all units on hold, copies a disk, and releases the holds. Returns the copy.
    fn copy_while_all_is_held(&mut self) -> Disk {
        let holds = self.buy_all(&Terms::Hold { seconds: OLD_HOLD_SECONDS });
        let copy = self.steps.get_mut().disks[0].copy();
        for order in holds {
            self.send(V1Op::Release(Locator::Name(order.name))).expect("the hold is open");
        }
        copy
    }

    /// Does what `kassa recover` does, taking each shard from `copies[source(shard)]`, and starts new pods.
    /// Returns the repairs, and the numbers of confirmations and deliveries that were pending in the payment
    /// shards.
    fn recover(&mut self, copies: &[Disk], source: impl Fn(Shard) -> usize) -> (Repairs, [usize; 2]) {
        let now = self.steps.get_mut().now;
        let stopped = |disk: &Disk| {
            let mut node = adapter::recover(pod_id(0), BTreeMap::new(), &self.scenario, disk, now);
            node.force(now);
            node
        };
        let left: Vec<Node> = copies.iter().map(stopped).collect();
        let new_disk = |pod| (pod_id(pod), Replacement { disk: DiskId(1_000 + pod as u128), count: 1 });
        let (replaced, disk) = ((0..PODS).map(new_disk).collect(), Disk::default());
        let mut unfinished = [0, 0];
        for (shard, pods) in left[0].shards().placement() {
            let module = if shard.module == Module::Order { Module::Payment } else { shard.module };
            for page in left[source(Shard { module, ..shard })].shards().export_pages(shard, &pods, &replaced)
            {
                disk.write(shard, page.into_iter().map(|(key, value)| (key, Some(value))).collect());
            }
            if shard.module == Module::Payment {
                let mut payments = Payments::default();
                payments.rebuild(&State::new(shard, None, disk.handle()));
                unfinished[0] += payments.unfinished().len();
                unfinished[1] += payments.outbox().count();
            }
        }
        let memory_bytes = if self.rng.random_bool(0.5) { 0 } else { usize::MAX };
        let (shards, level) = (self.scenario.shards, left[0].level());
        let plan = Plan { shards, level, now: wall::time_at(now.0), memory_bytes };
        let repairs = recovery::settle(&disk, plan).expect("the disk is good");
        disk.apply(&Commit {
            position: POSITION,
            record: Logged::default().pack(),
            sync: true,
            tables: Vec::new(),
            in_background: false,
            cut_below: None,
        });
        let disks = (0..PODS).map(|_| disk.copy()).collect();
        self.steps = Steps::on(&self.scenario, disks, &replaced, now).into();
        (repairs, unfinished)
    }

    /// Sends a request, and returns the order in its answer. `None` if the request is refused.
    fn send(&self, request: V1Op) -> Option<Order> {
        let mut steps = self.steps.borrow_mut();
        let client = steps.ask(0, request.into());
        match steps.outcome(client) {
            Outcome::Done(Answer::V1(answer)) => {
                let V1Answer::Order(order) = *answer else { panic!("{answer:?}") };
                Some(order)
            }
            Outcome::Refused(_) => None,
            other => panic!("{other:?}"),
        }
    }

    fn orders(&self, state: OrderState) -> Vec<Order> {
        let find = |name: &OrderName| self.send(V1Op::FindOrder(Locator::Name(name.clone())));
        self.names.iter().filter_map(find).filter(|order| order.state == state).collect()
    }

    /// The item's units on hand, and those of them that are held.
    fn units(&self, item: &str) -> (u64, u64) {
        let found = at_once(pages::find(self, Module::Stock, &[item.into()])).expect("stock answers");
        (u64::try_from(found[0].balance.value()).expect("a few"), found[0].balance.held())
    }

    /// Asserts that each item's held units equal those of its open holds, and that the indexes are right.
    /// Returns the audit's other findings.
    fn check_held_units(&self) -> Vec<String> {
        let verdict = at_once(audit(self, |_, _| {})).expect("the shards answer");
        let states = [OrderState::Held, OrderState::Paid, OrderState::Released, OrderState::Expired];
        at_once(crate::finding::check(self, states.map(|state| self.orders(state)).concat(), Level::HIGHEST))
            .expect("the indexes are right");
        let holds = self.orders(OrderState::Held);
        for item in ITEMS {
            assert_eq!(
                self.units(item).1,
                sum(&holds, item),
                "the held units of {item} are not those of its holds"
            );
        }
        let findings: Vec<String> = verdict.wrong.into_values().collect();
        assert!(!findings.iter().any(|it| it.contains("its open holds")), "{findings:?}");
        findings
    }

    /// New holds take all available units. Then the old holds end in all three ways, and what they free is sold.
    fn sell_out(&mut self) {
        let old_holds = self.orders(OrderState::Held);
        let new_holds = self.buy_all(&Terms::Hold { seconds: NEW_HOLD_SECONDS });
        for order in old_holds.into_iter().map(|order| Locator::Name(order.name)) {
            match self.rng.random_range(0..3) {
                0 => drop(self.send(V1Op::Capture(order, None))),
                1 => drop(self.send(V1Op::Release(order))),
                _ => {}
            }
        }
        let steps = self.steps.get_mut();
        let round = std::mem::replace(&mut steps.round, Span::from_millis(10));
        steps.run(1_000 * u64::from(OLD_HOLD_SECONDS));
        steps.round = round;
        self.buy_all(&Terms::External { reference: None });
        for order in new_holds {
            self.send(V1Op::Capture(Locator::Name(order.name), None)).expect("a new hold is captured");
        }
    }

    fn buy_all(&mut self, terms: &Terms) -> Vec<Order> {
        let mut bought = Vec::new();
        for item in ITEMS {
            bought.extend(std::iter::from_fn(|| {
                let purchase = self.purchase(&[item], terms.clone());
                self.send(purchase)
            }));
        }
        bought
    }
}

fn at_once<T>(future: impl Future<Output = T>) -> T {
    future.now_or_never().expect("these pods are driven by hand")
}

/// The units of `item` in these orders, minus those that refunds restocked.
fn sum(orders: &[Order], item: &str) -> u64 {
    let item = ItemId::from(item);
    let of = |units: BTreeMap<ItemId, u64>| units.get(&item).copied().unwrap_or_default();
    let kept =
        |it: &Order| of(it.units()) - it.refunds.iter().map(|refund| of(it.restocked(refund))).sum::<u64>();
    orders.iter().map(kept).sum()
}

#[test]
fn stock_of_an_earlier_moment_catches_up_and_the_books_balance() {
    let (mut completed, mut unfinished) = (0, [0, 0]);
    for seed in 0..SEEDS {
        let mut shop = Shop::new(seed);
        let copies = shop.sell_and_copy(|shop| shop.random_request(true));
        let last = copies.len() - 1;
        let of_stock = [shop.rng.random_range(0..last), last - 1];
        let source = |shard: Shard| {
            if shard.module == Module::Stock { of_stock[usize::from(shard.no.0)] } else { last }
        };
        let (repairs, open) = shop.recover(&copies, source);
        completed += repairs.completed;
        unfinished = [unfinished[0] + open[0], unfinished[1] + open[1]];
        assert_eq!(repairs, Repairs { completed: repairs.completed, ..Repairs::default() }, "seed {seed}");
        assert_eq!(shop.check_held_units(), [""; 0], "seed {seed}");

        shop.sell_out();
        assert_eq!(shop.check_held_units(), [""; 0], "seed {seed}");
        let paid = shop.orders(OrderState::Paid);
        assert_eq!(
            ITEMS.map(|item| (sum(&paid, item), shop.units(item))),
            [(UNITS, (0, 0)); 3],
            "seed {seed}"
        );
    }
    assert!(
        completed > 0 && !unfinished.contains(&0),
        "too little has happened: {completed}, {unfinished:?}"
    );
}

#[test]
fn shards_of_any_moments_sell_no_unit_twice() {
    let (mut uncovered, mut corrected) = (0, 0);
    for seed in 0..SEEDS {
        let mut shop = Shop::new(seed);
        // Do not restock: if payment's copy lacked the refund, the unit would seem to be sold twice.
        let copies =
            [vec![shop.copy_while_all_is_held()], shop.sell_and_copy(|shop| shop.random_request(false))]
                .concat();
        let shards = kassa_books::all_shards(&shop).into_iter().chain([Shard::CLUSTER]);
        let sources: BTreeMap<_, _> = shards.map(|it| (it, shop.rng.random_range(0..copies.len()))).collect();
        // Every third seed takes payment from the first copy, whose holds claim units that stock has since
        // sold.
        let is_first = |shard: Shard| shard.module == Module::Payment && seed.is_multiple_of(3);
        let source = |shard| if is_first(shard) { 0 } else { sources[&shard] };
        let (repairs, _) = shop.recover(&copies, source);
        (uncovered, corrected) = (uncovered + repairs.uncovered.len(), corrected + repairs.held.len());
        assert!(repairs.oversold.is_empty(), "seed {seed}: {repairs:?}");
        shop.check_held_units();
        for hold in repairs.uncovered {
            let captured = shop.send(V1Op::Capture(Locator::Name(hold.order), None));
            assert_eq!(captured, None, "seed {seed}: a hold without units is captured");
        }

        shop.sell_out();
        shop.check_held_units();
        let paid = shop.orders(OrderState::Paid);
        for item in ITEMS {
            assert!(sum(&paid, item) <= UNITS, "seed {seed}: a unit of {item} is sold twice");
            assert_eq!(shop.units(item), (0, 0), "seed {seed}: units of {item} cannot be sold");
        }
    }
    assert!(uncovered > 0 && corrected > 0, "too little has happened: {uncovered}, {corrected}");
}

impl Shop {
    /// Lets `seconds` pass, in long rounds that are cheaper to simulate.
    fn wait(&mut self, seconds: u64) {
        let steps = self.steps.get_mut();
        let round = std::mem::replace(&mut steps.round, Span::from_millis(20));
        steps.run(1_000 * seconds);
        steps.round = round;
    }

    fn copy(&mut self) -> Disk {
        self.steps.get_mut().run(200);
        self.steps.get_mut().disks[0].copy()
    }
}

#[test]
fn a_copy_of_stock_from_just_after_an_outage_gets_the_decisions_of_the_outage() {
    let mut shop = Shop::new(0);
    let hold = shop.purchase(&ITEMS, Terms::Hold { seconds: NEW_HOLD_SECONDS });
    let order = Locator::Name(shop.send(hold).expect("there are units").name);
    shop.wait(1);
    shop.steps.get_mut().loses =
        Box::new(|_, _, message| matches!(message, Message::Deliver { .. } | Message::Relay { .. }));
    shop.steps.get_mut().ask(0, V1Op::Capture(order, None).into());
    shop.wait(70);
    // Taking a cut advances the time of all ledgers, including that of the stock shard that still lacks the
    // capture.
    at_once(shop.cut()).expect("the shards answer");
    let behind = shop.copy();
    assert!(ITEMS.iter().any(|item| shop.units(item) == (UNITS, 1)), "no delivery was lost");
    shop.steps.get_mut().loses = Box::new(nothing);
    shop.wait(4);
    let copies = [behind, shop.copy()];

    let (_, unfinished) = shop.recover(&copies, |shard| usize::from(shard.module != Module::Stock));
    assert_eq!(unfinished, [0, 0], "only payment's ledger has the capture");
    assert_eq!(ITEMS.map(|item| shop.units(item)), [(UNITS - 1, 0); 3]);
    assert_eq!(shop.check_held_units(), [""; 0]);
}

#[test]
fn a_hold_that_stock_has_released_long_ago_is_not_released_again() {
    let mut shop = Shop::new(0);
    let before_releases = shop.copy_while_all_is_held();
    shop.buy_all(&Terms::External { reference: None });
    for _ in 0..65 {
        shop.steps.get_mut().done(0, Op::AddStock { item: "mug".into(), units: 1 });
        shop.steps.get_mut().done(0, Op::SubtractStock { item: "mug".into(), units: 1 });
        shop.wait(1);
    }
    let version = |shop: &Shop| {
        at_once(pages::find(shop, Module::Stock, &["mug".into()])).expect("stock answers")[0].chain.version
    };
    let (before, copies) = (version(&shop), [before_releases, shop.copy()]);

    let (repairs, _) = shop.recover(&copies, |shard| usize::from(shard.module == Module::Stock));
    assert!(repairs.uncovered.iter().any(|hold| hold.item == "mug".into()), "{repairs:?}");
    assert_eq!(version(&shop), before, "the item has new entries");
}
