//! Lookups of items that race with writes, in windows that are too short for most seeds to hit.

use crate::adapter::{ClientId, Message, Outcome};
use crate::holds::{UNITS, hold, scenario};
use crate::scenario::{Replication, Scenario};
use crate::steps::{self, Steps};
use kassa_contract::ledger::Account;
use kassa_contract::level::Level;
use kassa_contract::orders::OrderName;
use kassa_contract::request::{Answer, ItemId, Op};
use kassa_contract::v1::{ItemRow, Recount, StockAdjustment, V1Op};
use kassa_node::CallKind;
use kassa_protocols::ids::Module;
use kassa_protocols::paxos::{self, Body};
use kassa_shop::machine::decode;
use kassa_shop::stock::Command;
use std::cell::Cell;
use std::ops::Range;
use std::rc::Rc;

/// Payment is on the first three pods, and stock on the others. So every message between the two can be lost.
const PODS: usize = 6;
const STOCK_PODS: Range<usize> = 3..PODS;

fn coat() -> ItemId {
    "coat".into()
}

/// A cluster with one stock shard that is read by quorum. Also returns that shard's leader, and a follower.
fn shop() -> (Steps, usize, usize) {
    let mut steps = Steps::of(&Scenario {
        shards: 1,
        payment_pods: 3,
        stock_pods: 3,
        stock: Replication::Quorum,
        ..scenario(PODS)
    });
    steps.put_item(&coat());
    let row =
        ItemRow { sku: coat(), keeps_price: true, locations: ["north".into()].into(), ..Default::default() };
    steps.done(0, V1Op::PutItem(row).into());
    steps.run(200);
    let status = steps.nodes[STOCK_PODS.start].status();
    let stock = status.shards.iter().find(|shard| shard.module == "stock").expect("a stock shard");
    let leader = usize::from(stock.leader.expect("somebody leads"));
    (steps, leader, STOCK_PODS.into_iter().find(|&pod| pod != leader).expect("the shard has followers"))
}

fn adjust(id: &str, delta: i64, location: &str, from: Option<&str>) -> Op {
    let (id, units, location, from) = (id.into(), Recount::By(delta), location.into(), from.map(Into::into));
    V1Op::AdjustStock(coat(), StockAdjustment { id, units, location, from, ..Default::default() }).into()
}

impl Steps {
    fn begin_lookup(&mut self, pod: usize) -> ClientId {
        self.ask(pod, Op::Lookup(Module::Stock, [coat().0].into()))
    }

    fn item_of(&mut self, lookup: ClientId) -> Account {
        match self.outcome(lookup) {
            Outcome::Done(Answer::Accounts(mut shown)) => shown.pop().expect("the item exists"),
            other => panic!("{other:?}"),
        }
    }

    fn look_up(&mut self, pod: usize) -> Account {
        let lookup = self.begin_lookup(pod);
        self.item_of(lookup)
    }

    /// The followers accept the next stock command that `is_last`, and never hear that it is chosen. The leader's answers to
    /// quorum reads are lost too, unless `leader_answers`.
    fn keep_followers_behind(&mut self, leader: usize, leader_answers: bool, is_last: fn(&Command) -> bool) {
        let has_last: [Cell<bool>; PODS] = Default::default();
        let proposes_last = move |message: &paxos::Message| {
            matches!(message, paxos::Message::Accept { entry: paxos::Entry { body: Body::Commands(commands), .. }, .. }
                if decode::<Vec<Command>>(commands).iter().any(is_last))
        };
        self.loses = Box::new(move |from, to, message| match message {
            _ if from != leader || to == leader => false,
            Message::Paxos { message: paxos::Message::Read { .. }, .. } => false,
            Message::Paxos { shard, message, .. } if shard.module == Module::Stock => {
                has_last[to].replace(has_last[to].get() || proposes_last(message))
            }
            message => {
                matches!(message, Message::ReadAnswer { .. } | Message::Position { .. }) && !leader_answers
            }
        });
    }
}

#[test]
fn two_followers_show_no_older_version_than_the_leader_has_shown() {
    let (mut steps, leader, follower) = shop();
    // All replicas apply the reservation before its confirmation arrives.
    steps.loses =
        Box::new(|_, _, message| steps::has_resolve(message) || matches!(message, Message::Fate { .. }));
    steps.done(0, hold(&OrderName { customer: "ann".into(), id: "1".into() }, &[coat()], 60));
    steps.run(200);
    steps.keep_followers_behind(leader, false, |it| {
        matches!(it, Command::Confirm { .. } | Command::ConfirmAll { .. })
    });
    let confirmed = (0..2_000).map(|_| steps.look_up(leader)).find(|item| item.balance.held() == 1);
    assert_eq!(Some(steps.look_up(follower)), confirmed);
}

#[test]
fn two_followers_show_an_adjustment_of_a_location() {
    let (mut steps, leader, follower) = shop();
    steps.keep_followers_behind(leader, false, |it| matches!(it, Command::Adjust { .. }));
    steps.done(leader, adjust("delivery", 3, "north", None));
    assert_eq!(steps.look_up(follower).locations[0].available, 3);
}

#[test]
fn an_item_shows_both_sides_of_a_transfer() {
    let (mut steps, leader, follower) = shop();
    steps.keep_followers_behind(leader, true, |it| matches!(it, Command::Adjust { .. }));
    steps.done(leader, adjust("transfer", 3, "north", Some("")));
    let item = steps.look_up(follower);
    assert_eq!((item.balance.value(), item.locations[0].available), (i128::from(UNITS) - 3, 3));
}

#[test]
fn a_lookup_takes_no_answer_to_a_question_from_before_its_arrival() {
    let (mut steps, leader, follower) = shop();
    let early = steps.begin_lookup(follower);
    steps.step();
    // The other replicas answer the early lookup, and their answers are delayed until the late one has arrived.
    steps.cut_off = Some(follower);
    steps.done(leader, adjust("delivery", 3, "north", None));
    let late = steps.begin_lookup(follower);
    steps.step();
    steps.cut_off = None;
    assert_eq!(steps.item_of(early).locations[0].available, 0);
    assert_eq!(steps.item_of(late).locations[0].available, 3);
}

#[test]
fn a_deposed_leader_does_not_vouch_for_its_value_with_entries_that_were_never_chosen() {
    let (mut steps, deposed, follower) = shop();
    steps.put_item(&"hat".into());
    steps.run(200);
    steps.loses = Box::new(move |from, to, message| {
        let is_of_a_write = matches!(message, Message::Paxos { .. } | Message::Acks(_) | Message::Call(_));
        from != to && [from, to].contains(&deposed) && is_of_a_write
    });
    // The log of the old ballot becomes the longest, with entries that leave the item alone.
    for n in 0..8 {
        let (id, units) = (format!("hats-{n}").as_str().into(), Recount::By(1));
        let adjustment = StockAdjustment { id, units, ..Default::default() };
        let client = steps.ask(deposed, V1Op::AdjustStock("hat".into(), adjustment).into());
        steps.run(2);
        steps.gone(deposed, client);
    }
    steps.done(follower, adjust("delivery", 3, "north", None));
    assert_eq!(steps.look_up(deposed).locations[0].available, 3);
}

#[test]
fn a_replica_that_has_missed_a_write_does_not_show_its_own_value() {
    let (mut steps, leader, follower) = shop();
    steps.loses = Box::new(move |_, to, message| to == follower && matches!(message, Message::Paxos { .. }));
    steps.done(leader, adjust("delivery", 3, "north", None));
    assert_eq!(steps.look_up(follower).locations[0].available, 3);
}

#[test]
fn an_idle_item_is_shown_without_a_leader() {
    let (mut steps, leader, follower) = shop();
    // No election can succeed either.
    steps.loses = Box::new(|_, _, message| matches!(message, Message::Paxos { .. }));
    steps.paused[leader] = u32::MAX;
    assert_eq!(steps.look_up(follower).balance.value(), i128::from(UNITS));
}

/// Looks up 40 items and an unknown id at a pod without shards, and counts the calls that reach the leaders of four shards.
fn calls_for_a_list(founding_level: Level) -> usize {
    let scenario =
        Scenario { shards: 4, copies: 1, payment_pods: 1, stock_pods: 1, founding_level, ..scenario(3) };
    let mut steps = Steps::of(&Scenario { stock: Replication::Paxos, ..scenario });
    let skus: Vec<ItemId> = (0..40).map(|n| format!("item-{n}").as_str().into()).collect();
    skus.iter().for_each(|sku| steps.put_item(sku));
    let calls = Rc::new(Cell::new(0));
    let counted = Rc::clone(&calls);
    steps.loses = Box::new(move |_, _, message| {
        counted.update(|n| {
            n + usize::from(matches!(message, Message::Call(call) if matches!(call.kind, CallKind::Op(_))))
        });
        false
    });
    let ids = ["unknown".into()].into_iter().chain(skus.iter().map(|sku| sku.0.clone())).collect();
    let Answer::Accounts(shown) = steps.done(0, Op::Lookup(Module::Stock, ids)) else {
        panic!("no accounts")
    };
    assert!(shown.iter().map(|item| &item.id).eq(skus.iter().map(|sku| &sku.0)), "{shown:?}");
    calls.get()
}

#[test]
fn the_ids_of_a_shard_share_a_call_from_level_5_on() {
    assert_eq!([Level::CORRECTIONS, Level::LOOKUPS].map(calls_for_a_list), [41, 4]);
}
