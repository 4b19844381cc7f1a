//! A model of the outbox, through which payment's decisions reach stock. It runs the product's payment shard
//! (the "till"), its courier and two stock shards (the "shelves"), starting with two placed holds.
//!
//! Each order holds all units of its own items. So an item's counts show which of that order's decisions
//! stock has applied.

use crate::records::{Records, on};
use crate::report::{self, Size};
use crate::world::{Out, Pod, Rules, World, digest};
use kassa_contract::ledger::{DeliveryNo, LedgerTime};
use kassa_contract::money::Money;
use kassa_contract::orders::{
    LineName, Locator, Order, OrderName, OrderState, Purchase, PurchaseLine, RefundRequest, Returned, Terms,
};
use kassa_contract::request::{Answer, ItemId};
use kassa_contract::v1::V1Answer;
use kassa_protocols::ids::{Ballot, Module, OpId, PodId, ShardNo, TxnId};
use kassa_protocols::placement::shard_of;
use kassa_protocols::tables::State;
use kassa_protocols::time::Time;
use kassa_shop::checkout::courier::Courier;
use kassa_shop::delivery::Delivery;
use kassa_shop::ledger::Move;
use kassa_shop::machine::Machine;
use kassa_shop::payment::{self, Payments, Query, ReservedPurchase};
use kassa_shop::stock::{self, Purpose, Stock};
use std::collections::BTreeSet;
use std::convert::Infallible;

const SHARDS: u16 = 2;
/// The stock shards on which each order has a line.
const ORDERS: [&[u16]; 2] = [&[0], &[0, 1]];
const UNITS: u64 = 2;

fn name(order: usize) -> OrderName {
    OrderName { customer: "ann".into(), id: order.to_string().into() }
}

fn txn(order: usize) -> TxnId {
    TxnId { shard: ShardNo(0), ballot: Ballot::new(1, PodId(0)), n: order as u64 }
}

fn item(order: usize, shard: u16) -> ItemId {
    let mut ids = (0..).map(|n| format!("item-{order}-{n}"));
    ids.find(|id| shard_of(id.as_bytes(), SHARDS).0 == shard).expect("some id is placed there").into()
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Message {
    Confirm(TxnId),
    Deliver(Vec<Delivery>),
    Delivered(DeliveryNo),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Input {
    Capture(usize),
    Release(usize),
    /// Refunds and restocks one unit of each line of this order. Every refund has the same id, so a second
    /// one is a repeat.
    Refund(usize),
    /// Both holds are due.
    Expire,
    /// The leader sends the deliveries that are due. Resends need no input, because the network may deliver a
    /// message twice.
    Send,
    /// A proposed `Delivered` command is applied, which drops the acknowledged deliveries from the outbox.
    Shorten(ShardNo, DeliveryNo),
    /// A new leader takes over, and knows only the records. The old leader's pending proposals are dropped.
    Lead,
}

#[derive(Clone, Hash)]
struct Till {
    records: Records,
    /// Holds back each client's answer until stock has the decision. An answer here is an order's index and
    /// version.
    courier: Courier<(usize, u64)>,
    proposed: BTreeSet<(ShardNo, DeliveryNo)>,
    /// The highest version of each order that a client was told.
    answered: [u64; ORDERS.len()],
}

impl Till {
    fn new(message_bytes: usize) -> Self {
        let mut till = Self {
            records: Records::new(),
            courier: Courier::new(message_bytes),
            proposed: BTreeSet::new(),
            answered: [0; ORDERS.len()],
        };
        till.run(&payment::Command::Clock(LedgerTime(1)));
        for (order, shards) in ORDERS.into_iter().enumerate() {
            let line = |&shard| PurchaseLine {
                sku: item(order, shard),
                quantity: UNITS,
                unit_price: None,
                stock: true,
                ..Default::default()
            };
            let (lines, terms) = (shards.iter().map(line).collect(), Terms::Hold { seconds: 1 });
            till.run(&payment::Command::Place(ReservedPurchase {
                purchase: Purchase {
                    name: name(order),
                    lines,
                    discount: Money::ZERO,
                    expected_total: None,
                    terms,
                    ..Default::default()
                }
                .into(),
                txn: txn(order),
                shards: shards.iter().copied().map(ShardNo).collect(),
                stock_shards: SHARDS,
                prices: vec![Money::whole(1); shards.len()],
                now: LedgerTime(0),
            }));
        }
        till
    }

    fn look<T>(&self, look: impl FnOnce(&mut Payments, &mut State) -> T) -> T {
        on(Module::Payment, ShardNo(0), &mut self.records.clone(), look)
    }

    fn run(&mut self, command: &payment::Command) -> payment::Outcome {
        on(Module::Payment, ShardNo(0), &mut self.records, |it: &mut Payments, state| {
            it.execute(command, state)
        })
    }

    fn order(&self, order: usize) -> Order {
        let outcome = self.look(|it, state| it.query(state, &Query::Order(Locator::Name(name(order)))));
        let payment::Outcome::Done(Answer::V1(answer)) = outcome else { panic!("{outcome:?}") };
        let V1Answer::Order(order) = *answer else { panic!("{answer:?}") };
        order
    }

    /// Applies a client's command, and gives its answer to the courier.
    fn decide(&mut self, order: usize, command: &payment::Command) {
        let (payment::Outcome::Decided(it) | payment::Outcome::Unchanged(it, _)) = self.run(command) else {
            return;
        };
        let mut courier = self.courier.clone();
        let answer = self
            .look(|payments, _| courier.hold(payments.outbox(), &it.name, (order, it.version), Time::NEVER));
        self.courier = courier;
        self.answer(answer);
    }

    fn answer(&mut self, answers: impl IntoIterator<Item = (usize, u64)>) {
        for (order, version) in answers {
            self.answered[order] = self.answered[order].max(version);
        }
    }

    fn send(&mut self) -> Vec<(u8, Message)> {
        let mut courier = self.courier.clone();
        let due = self.look(|payments, _| courier.take_due(Time(0), payments.outbox()));
        self.courier = courier;
        due.into_iter()
            .map(|(shard, deliveries, _)| (pod_of(shard.0), Message::Deliver(deliveries)))
            .collect()
    }

    fn acknowledged(&mut self, shard: ShardNo, mark: DeliveryNo) {
        if let Some(answers) = self.courier.acknowledged(shard, mark) {
            self.answer(answers);
            self.proposed.insert((shard, mark));
        }
    }

    fn shorten(&mut self, shard: ShardNo, mark: DeliveryNo) {
        self.proposed.remove(&(shard, mark));
        self.run(&payment::Command::Delivered { shard, mark });
    }

    /// The coordinator confirms each purchase again and again.
    fn confirms() -> impl Iterator<Item = (u8, Message)> {
        let to_each = |(order, shards): (usize, &'static [u16])| {
            shards.iter().map(move |&it| (pod_of(it), Message::Confirm(txn(order))))
        };
        ORDERS.into_iter().enumerate().flat_map(to_each)
    }
}

/// The pod of a stock shard. Stock's pods start at 1, because the payment shard is pod 0.
fn pod_of(shard: u16) -> u8 {
    u8::try_from(shard + 1).expect("there are two shards")
}

#[derive(Clone, Hash)]
struct Shelf(u16, Records);

impl Shelf {
    /// The units of both orders are reserved, and not confirmed yet.
    fn new(shard: u16) -> Self {
        let mut shelf = Self(shard, Records::new());
        shelf.run(&stock::Command::Clock(LedgerTime(1)));
        for order in shelf.orders() {
            let (item, key) = (item(order, shard), 2 * order as u128);
            shelf.run(&stock::Command::Create { key: OpId(key), item: item.clone(), price: Money::whole(1) });
            shelf.run(&stock::Command::Add { key: OpId(key + 1), item: item.clone(), units: UNITS });
            let (lines, purpose) =
                ([(item, UNITS)].into(), Purpose::Order(Move::first(name(order), true).into()));
            shelf.run(&stock::Command::ReserveFor { txn: txn(order), lines, watermark: txn(0), purpose });
        }
        shelf
    }

    fn orders(&self) -> impl Iterator<Item = usize> + use<> {
        let shard = self.0;
        (0..ORDERS.len()).filter(move |&order| ORDERS[order].contains(&shard))
    }

    fn run(&mut self, command: &stock::Command) -> stock::Outcome {
        on(Module::Stock, ShardNo(self.0), &mut self.1, |it: &mut Stock, state| it.execute(command, state))
    }

    fn deliver(&mut self, message: &Message) -> Option<DeliveryNo> {
        let outcome = self.run(&match message {
            Message::Confirm(it) => stock::Command::Confirm { txns: [*it].into(), watermark: txn(0) },
            Message::Deliver(it) => stock::Command::Deliver { payment: ShardNo(0), deliveries: it.clone() },
            Message::Delivered(_) => return None,
        });
        if let stock::Outcome::Delivered(mark) = outcome { Some(mark) } else { None }
    }

    /// Derives from the item's counts which version of order `no` this shard has applied. It is 0 before the
    /// order's `Confirm`.
    fn version(&self, no: usize, order: &Order) -> Result<u64, String> {
        let find = |stock: &mut Stock, state: &mut State| stock.item(state, &item(no, self.0));
        let it = on(Module::Stock, ShardNo(self.0), &mut self.1.clone(), find).expect("it was created");
        match ((it.available, it.reserved, it.held), order.state, order.refunds.len()) {
            ((0, UNITS, 0), ..) => Ok(0),
            ((0, 0, UNITS), ..) => Ok(1),
            ((0, 0, 0), OrderState::Paid, _)
            | ((UNITS, 0, 0), OrderState::Released | OrderState::Expired, 0) => Ok(2),
            ((1, 0, 0), OrderState::Paid, 1) => Ok(3),
            (units, state, refunds) => Err(format!(
                "stock has moved what was not decided: {units:?} are available, reserved and held for an order that is {state:?}, with {refunds} refunds"
            )),
        }
    }
}

#[derive(Clone, Hash)]
enum Part {
    Till(Till),
    Shelf(Shelf),
}

impl Pod for Part {
    type Message = Message;
    type Input = Input;
    type Note = Infallible;

    fn deliver(&mut self, from: u8, message: &Message, out: &mut Out<Self>) {
        match (self, message) {
            (Self::Till(till), Message::Delivered(mark)) => {
                till.acknowledged(ShardNo(u16::from(from) - 1), *mark)
            }
            (Self::Till(_), _) => {}
            (Self::Shelf(shelf), _) => {
                out.send.extend(shelf.deliver(message).map(|mark| (0, Message::Delivered(mark))))
            }
        }
    }

    fn input(&mut self, input: Input, out: &mut Out<Self>) {
        let (Self::Till(till), at) = (self, |order| Locator::Name(name(order))) else { return };
        match input {
            Input::Capture(order) => {
                till.decide(order, &payment::Command::Capture { order: at(order), reference: None })
            }
            Input::Release(order) => till.decide(order, &payment::Command::Release(at(order))),
            Input::Refund(order) => {
                let returned = |line| (LineName::Index(line), Returned { quantity: 1, restock: true });
                let lines = (0..ORDERS[order].len() as u64).map(returned).collect();
                let refund = RefundRequest {
                    id: "r".into(),
                    lines,
                    amount: None,
                    reason: String::new(),
                    ..Default::default()
                }
                .into();
                till.decide(order, &payment::Command::Refund { order: at(order), refund });
            }
            Input::Expire => _ = till.run(&payment::Command::Expire(LedgerTime(1_000))),
            Input::Send => out.send.extend(till.send()),
            Input::Shorten(shard, mark) => till.shorten(shard, mark),
            Input::Lead => {
                till.courier.reset();
                till.proposed.clear();
            }
        }
    }

    fn says(&self) -> Vec<(u8, Message)> {
        if matches!(self, Self::Till(_)) { Till::confirms().collect() } else { Vec::new() }
    }

    fn is_over(&self, _from: u8, _sender: &Self, _message: &Message) -> bool {
        false
    }
}

#[derive(Clone, Copy, Debug)]
struct Bounds {
    name: &'static str,
    /// The client requests and expiries that may happen. At most `decisions` of them happen in one execution.
    asked: &'static [Input],
    decisions: u8,
    takeovers: u8,
    /// The size limit of a message. With 1, each message has one delivery. With [`WHOLE`], it has the shard's
    /// whole queue.
    message_bytes: usize,
}

/// The decisions and the takeovers so far.
type Books = (u8, u8);

impl Rules for Bounds {
    type Pod = Part;
    type Books = Books;

    fn pods(&self) -> Vec<Part> {
        std::iter::once(Part::Till(Till::new(self.message_bytes)))
            .chain((0..SHARDS).map(Shelf::new).map(Part::Shelf))
            .collect()
    }

    fn books(&self) -> Books {
        (0, 0)
    }

    fn inputs(&self, pods: &[&Part], &(decisions, takeovers): &Books, inputs: &mut Vec<(u8, Input)>) {
        let Part::Till(till) = pods[0] else { return };
        let asked = self.asked.iter().copied().filter(|_| decisions < self.decisions);
        let shortened = till.proposed.iter().map(|&(shard, mark)| Input::Shorten(shard, mark));
        let lead = (takeovers < self.takeovers).then_some(Input::Lead);
        inputs.extend(asked.chain(shortened).chain(lead).chain([Input::Send]).map(|input| (0, input)));
    }

    fn count(&self, (decisions, takeovers): &mut Books, _pod: u8, input: Input) {
        *decisions += u8::from(self.asked.contains(&input));
        *takeovers += u8::from(input == Input::Lead);
    }

    fn note(&self, _books: &mut Books, _pod: u8, note: &Infallible) -> Result<(), String> {
        match *note {}
    }

    fn check(&self, pods: &[&Part], _books: &Books) -> Result<(), String> {
        let Part::Till(till) = pods[0] else { unreachable!("the till comes first") };
        let shelf = |part: &&Part| if let Part::Shelf(shelf) = *part { Some(shelf.clone()) } else { None };
        let shelves: Vec<Shelf> = pods.iter().filter_map(shelf).collect();
        let orders: Vec<Order> = (0..ORDERS.len()).map(|order| till.order(order)).collect();
        if let Some(order) = behind(&shelves, &orders, |order| till.answered[order])? {
            return Err(format!(
                "a client is told of a decision about order {order} that stock does not have"
            ));
        }
        comes_to_rest(till.clone(), shelves, &orders)
    }
}

/// Finds an order of which some stock shard has not yet applied `version(order)`.
fn behind(
    shelves: &[Shelf],
    orders: &[Order],
    version: impl Fn(usize) -> u64,
) -> Result<Option<usize>, String> {
    for (shelf, order) in shelves.iter().flat_map(|shelf| shelf.orders().map(move |order| (shelf, order))) {
        if shelf.version(order, &orders[order])? < version(order) {
            return Ok(Some(order));
        }
    }
    Ok(None)
}

/// Checks liveness: if the messages in flight are lost and no more faults happen, stock gets every decision,
/// and no delivery or answer is left waiting.
fn comes_to_rest(mut till: Till, mut shelves: Vec<Shelf>, orders: &[Order]) -> Result<(), String> {
    (0..SHARDS).for_each(|shard| till.courier.resend(ShardNo(shard)));
    let mut before = None;
    while before.replace(digest(&(&till, &shelves))) != before {
        for (to, message) in till.send().into_iter().chain(Till::confirms()) {
            let shelf = &mut shelves[usize::from(to) - 1];
            shelf.deliver(&message).into_iter().for_each(|mark| till.acknowledged(ShardNo(shelf.0), mark));
        }
        till.proposed.clone().into_iter().for_each(|(shard, mark)| till.shorten(shard, mark));
    }
    if let Some(order) = behind(&shelves, orders, |order| orders[order].version)? {
        return Err(format!("at rest stock lacks a decision about order {order}"));
    }
    let (queued, waiting) = (till.look(|it, _| it.outbox().count()), till.courier.held());
    if queued + waiting > 0 {
        return Err(format!("at rest {queued} deliveries are queued, and {waiting} answers wait"));
    }
    Ok(())
}

const WHOLE: usize = usize::MAX;
const RACE: &[Input] = &[Input::Capture(1), Input::Release(1), Input::Expire, Input::Refund(1)];
const QUEUE: &[Input] = &[Input::Capture(0), Input::Refund(0), Input::Release(1)];

const SMALL: &[Bounds] = &[
    Bounds { name: "race", asked: RACE, decisions: 2, takeovers: 0, message_bytes: WHOLE },
    Bounds { name: "queue", asked: QUEUE, decisions: 2, takeovers: 1, message_bytes: WHOLE },
];

/// Larger searches, which `MODEL_BOUNDS=full` adds.
const FULL: &[Bounds] = &[
    Bounds { name: "queue in parts", asked: QUEUE, decisions: 2, takeovers: 1, message_bytes: 1 },
    Bounds { name: "race, takeover", asked: RACE, decisions: 3, takeovers: 1, message_bytes: WHOLE },
];

#[test]
fn outbox() {
    for bounds in report::of_size(SMALL, FULL, |bounds| bounds.name) {
        report::search("outbox", bounds.name, &mut World::new(*bounds), Size::of);
    }
}
