//! Chooses the clients' requests. They share few users, items and orders, so that they race.
//!
//! A client first takes any *errand*, which is a queued request such as creating a user or loading a batch of
//! test data. Otherwise the client adds the next line to its own order, or picks a random request: a
//! checkout, an edit, a payment, a cancel, a removal, or a repeat with an old idempotency key.

mod commerce;
mod corrections;
mod debts;
mod learn;
mod rates;
mod v1;

use super::shop::{BASE, Key, MADE_ITEMS_MAX, Record, Shop};
use kassa_contract::money::Money;
use kassa_contract::request::{ItemId, Op, OrderId, UserId};
use kassa_contract::v1::V1Op;
use kassa_protocols::ids::OpId;
use rand::{Rng, RngExt};
use std::collections::VecDeque;

/// The most units in one `AddItem`. Multiplied by `ADDS_PER_ORDER_MAX`, it stays below [`BASE`].
const UNITS_AT_ONCE_MAX: u64 = 4;
const ADDS_PER_ORDER_MAX: u8 = 6;
/// Random requests choose among this many of the newest orders. The number is small, so that requests race.
const ORDERS_IN_PLAY: usize = 6;

/// The size of a shop and how much is asked of it.
#[derive(Clone, Copy, Debug)]
pub struct Plan {
    pub clients: usize,
    /// The number of operations in the run, without lookups and the final reads.
    pub operations: usize,
    pub users: usize,
    pub items: usize,
    /// The number of users, items or orders in each batch of test data. With 0, no batch is loaded.
    pub batch: u64,
    /// How often a new batch replaces an earlier one during the run.
    pub reloads: u32,
    /// The most units in one addition of stock. One addition of funds is at most this many times an item's
    /// price.
    pub plenty: u64,
    /// Half of the random operations are of `/v1`, once [`Workload::open_v1`] is called.
    pub uses_v1: bool,
}

/// An order that a client fills: lines still to be added, and whether others may edit it.
#[derive(Clone, Copy, Debug)]
struct Filling {
    order: usize,
    left: u8,
    edited: bool,
}

/// The test data that clients must not touch while a new batch replaces it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Frozen {
    Nothing,
    /// No request may name a batch item, because an addition that is retried after the load would count
    /// twice. Checkouts go on, so that some reservations outlive their items.
    Items,
    Everything,
}

#[derive(Debug)]
pub struct Workload {
    pub shop: Shop,
    plan: Plan,
    errands: VecDeque<Op>,
    filling: Vec<Option<Filling>>,
    /// The operations still to send. The next reload is due when this falls to `reload_after`.
    left: usize,
    reloads_left: u32,
    reload_after: usize,
    frozen: Frozen,
    /// The requests in flight that touch a batch's data. `items_in_flight` counts those that name an item.
    batch_in_flight: usize,
    items_in_flight: usize,
    unit: Money,
    /// Whether the final reads have begun.
    is_closing: bool,
    is_v1_open: bool,
    /// Set once clients may use the writes of cluster level 3.
    commerce: Option<commerce::Commerce>,
    /// Whether clients may use the writes of cluster level 4.
    has_corrections: bool,
    has_rates: bool,
    has_debts: bool,
}

impl Workload {
    pub fn new(plan: Plan, rng: &mut impl Rng) -> Self {
        let unit = ["1", "0.37", "0.000000000000000001", "7.289374982374123"][rng.random_range(0..4)];
        let mut workload = Self {
            shop: Shop::default(),
            plan,
            errands: VecDeque::new(),
            filling: vec![None; plan.clients],
            left: plan.operations,
            reloads_left: plan.reloads,
            reload_after: 0,
            frozen: Frozen::Nothing,
            batch_in_flight: 0,
            items_in_flight: 0,
            unit: Money::parse(unit).expect("a plain decimal"),
            is_closing: false,
            is_v1_open: false,
            commerce: None,
            has_corrections: false,
            has_rates: false,
            has_debts: false,
        };
        workload.plan_reload();
        let items = plan.items.min(MADE_ITEMS_MAX);
        for n in 0..plan.users.max(items) {
            let user = (n < plan.users).then_some(Op::CreateUser);
            let item = (n < items).then(|| Op::CreateItem(workload.price(n)));
            workload.errands.extend(user.into_iter().chain(item));
        }
        if plan.batch > 0 {
            let credit = workload.some_credit(rng);
            workload.errands.push_back(Op::LoadUsers { n: plan.batch, credit });
            let price = workload.batch_price();
            workload.errands.push_back(Op::LoadItems { n: plan.batch, stock: plan.plenty, price });
        }
        workload
    }

    fn price(&self, n: usize) -> Money {
        let times = BASE.pow(u32::try_from(n).expect("a few items"));
        self.unit.checked_mul(times).expect("a small price")
    }

    fn batch_price(&self) -> Money {
        self.unit.checked_mul(7).expect("a small price")
    }

    /// A random amount of credit, small enough that users sometimes run out.
    fn some_credit(&self, rng: &mut impl Rng) -> Money {
        let item = rng.random_range(0..MADE_ITEMS_MAX);
        self.price(item).checked_mul(rng.random_range(1..=self.plan.plenty)).expect("a small amount")
    }

    fn plan_reload(&mut self) {
        self.reload_after = self.left.saturating_sub(self.left / (self.reloads_left as usize + 1));
    }

    /// Chooses the next request of `client`, and returns its index in the history. `None` when the workload
    /// is done. A batch of orders is reloaded only if `quiet` says that no fault is active.
    pub fn next(&mut self, client: usize, quiet: bool, now_us: u64, rng: &mut impl Rng) -> Option<usize> {
        let (op, old_key) = self.pick(client, quiet, rng)?;
        self.left = self.left.saturating_sub(usize::from(!matches!(op, Op::Lookup(..))));
        let target = self.shop.target(&op);
        self.batch_in_flight += usize::from(target.batch);
        self.items_in_flight += usize::from(target.batch && target.item.is_some());
        let no = self.shop.history.len();
        let keys = &mut self.shop.keys;
        let key = old_key.unwrap_or_else(|| {
            keys.push(Key { id: OpId(rng.random()), first: no, done: None, busy: false });
            keys.len() - 1
        });
        keys[key].busy = true;
        self.shop.history.push(Record {
            client,
            op,
            target,
            key,
            call_us: now_us,
            ret_us: None,
            outcome: None,
            attempts: 0,
            calm: false,
            connected: false,
            repeats: keys[key].done,
            last: self.is_closing,
        });
        Some(no)
    }

    /// Chooses an operation. For a repeat, also returns the index of the idempotency key to reuse.
    fn pick(&mut self, client: usize, quiet: bool, rng: &mut impl Rng) -> Option<(Op, Option<usize>)> {
        if self.errands.front().is_some_and(|first| self.is_idle() || !first.is_load()) {
            return self.errands.pop_front().map(|op| (op, None));
        }
        if let Some(op) = self.fill(client, rng) {
            return Some((op, None));
        }
        if self.left == 0 {
            return None;
        }
        let is_due = self.reloads_left > 0 && self.left <= self.reload_after;
        if is_due && self.frozen == Frozen::Nothing && self.batch_is_there() {
            self.reload(quiet, rng);
        }
        if self.is_v1_open && rng.random_ratio(1, 5) {
            return Some((self.lookup(rng), None));
        }
        // Early in a run there may be nothing to pick. The client then asks about an id that does not exist.
        let picked = (0..20).find_map(|_| self.at_random(rng));
        Some(picked.unwrap_or_else(|| (about_nothing(rng), None)))
    }

    /// Whether a batch may be loaded now, because no request in flight touches the frozen data.
    const fn is_idle(&self) -> bool {
        match self.frozen {
            Frozen::Nothing => true,
            Frozen::Items => self.items_in_flight == 0,
            Frozen::Everything => self.batch_in_flight == 0,
        }
    }

    fn batch_is_there(&self) -> bool {
        let there = self.shop.orders.iter().filter(|order| order.is_of_batch() && !order.replaced);
        there.count() as u64 == self.plan.batch
    }

    fn reload(&mut self, quiet: bool, rng: &mut impl Rng) {
        self.reloads_left -= 1;
        self.plan_reload();
        self.frozen = Frozen::Everything;
        let n = self.plan.batch;
        let op = match rng.random_range(0..if quiet { 4 } else { 2 }) {
            0 => Op::LoadUsers { n, credit: self.some_credit(rng) },
            1 => {
                self.frozen = Frozen::Items;
                Op::LoadItems { n, stock: rng.random_range(0..self.plan.plenty), price: self.batch_price() }
            }
            _ => self.load_orders(),
        };
        self.errands.push_back(op);
    }

    fn load_orders(&self) -> Op {
        let n = self.plan.batch;
        Op::LoadOrders { n, n_items: n, n_users: n, item_price: self.batch_price() }
    }

    /// The next request for the order that `client` is filling: an added line or, at the end, the checkout.
    fn fill(&mut self, client: usize, rng: &mut impl Rng) -> Option<Op> {
        let Filling { order, left, edited } = self.filling[client].take()?;
        if left == 0 {
            self.shop.orders[order].sealed |= !edited;
            return Some(Op::Checkout(self.order_id(order)));
        }
        // Sometimes the client abandons its half-filled order. Other clients may still check it out.
        if rng.random_ratio(1, 20) {
            return None;
        }
        self.filling[client] = Some(Filling { order, left: left - 1, edited });
        self.add_line(order, rng)
    }

    fn add_line(&mut self, order: usize, rng: &mut impl Rng) -> Option<Op> {
        let item = self.made_item(rng)?;
        let units = rng.random_range(1..=UNITS_AT_ONCE_MAX);
        let most = self.shop.orders[order].most.entry(item).or_insert(0);
        if *most + units >= BASE {
            return None;
        }
        *most += units;
        Some(Op::AddItem { order: self.order_id(order), item: self.item_id(item), units })
    }

    fn at_random(&mut self, rng: &mut impl Rng) -> Option<(Op, Option<usize>)> {
        if self.commerce.is_some() && rng.random_bool(0.6) {
            return Some((self.of_commerce(rng)?.into(), None));
        }
        if self.is_v1_open && rng.random_bool(0.5) {
            return Some((self.of_v1(rng)?.into(), None));
        }
        let op = match rng.random_range(0..100) {
            0..16 => Op::CreateOrder(self.shop.users[self.made_user(rng)?].clone()),
            16..40 => Op::Checkout(self.order_id(self.order(rng)?)),
            40..50 => self.edit(rng)?,
            50..57 => {
                let (user, order) = self.payment(rng)?;
                Op::CancelPayment { user, order }
            }
            57..62 => self.pay_order(rng)?,
            62..65 => Op::RemoveOrder(self.order_id(self.order(rng)?)),
            65..68 => Op::FindOrder(self.order_id(self.order(rng)?)),
            68..70 => {
                let (user, order) = self.payment(rng)?;
                Op::PaymentStatus { user, order }
            }
            70..80 => self.about_user(rng)?,
            80..91 => self.about_item(rng)?,
            91..93 => about_nothing(rng),
            _ => return self.repeat(rng),
        };
        Some((op, None))
    }

    fn order_id(&self, order: usize) -> OrderId {
        self.shop.orders[order].id.clone()
    }

    fn item_id(&self, item: usize) -> ItemId {
        self.shop.items[item].id.clone()
    }

    fn made_user(&self, rng: &mut impl Rng) -> Option<usize> {
        some_of(rng, self.shop.users.len(), |user| self.shop.users[user].index().is_none())
    }

    fn made_item(&self, rng: &mut impl Rng) -> Option<usize> {
        some_of(rng, self.shop.items.len(), |item| self.shop.items[item].is_for_carts())
    }

    fn order(&self, rng: &mut impl Rng) -> Option<usize> {
        let orders = &self.shop.orders;
        let is_free = |order: usize| !(orders[order].is_of_batch() && self.frozen == Frozen::Everything);
        let is_live = |order: usize| !orders[order].replaced && is_free(order);
        let nth = rng.random_range(0..ORDERS_IN_PLAY);
        if rng.random_ratio(1, 3) {
            some_of(rng, orders.len(), |order| orders[order].is_of_batch() && is_live(order))
        } else {
            (0..orders.len()).rev().filter(|&order| is_live(order)).nth(nth)
        }
    }

    /// Who pays for an order: mostly its own user, now and then another.
    fn payer(&self, order: usize, rng: &mut impl Rng) -> UserId {
        let info = &self.shop.orders[order];
        let is_own = info.is_of_batch() || rng.random_ratio(3, 4);
        let other = if is_own { None } else { self.made_user(rng) };
        self.shop.users[other.unwrap_or(info.user)].clone()
    }

    fn payment(&self, rng: &mut impl Rng) -> Option<(UserId, OrderId)> {
        let order = self.order(rng)?;
        Some((self.payer(order, rng), self.order_id(order)))
    }

    fn edit(&mut self, rng: &mut impl Rng) -> Option<Op> {
        let order = self.order(rng).filter(|&order| !self.shop.orders[order].sealed)?;
        if rng.random_bool(0.6) {
            return self.add_line(order, rng);
        }
        let item = self.item_id(self.made_item(rng)?);
        Some(Op::RemoveItem { order: self.order_id(order), item, units: rng.random_range(1..=2) })
    }

    fn pay_order(&mut self, rng: &mut impl Rng) -> Option<Op> {
        let order = self.order(rng)?;
        let total = self.shop.most_total(order);
        let amount = *self.shop.orders[order].offer.get_or_insert_with(|| {
            if rng.random_ratio(3, 4) { total } else { total.checked_add(self.unit).expect("small") }
        });
        Some(Op::PayOrder { user: self.payer(order, rng), order: self.order_id(order), amount })
    }

    fn about_user(&self, rng: &mut impl Rng) -> Option<Op> {
        let users = &self.shop.users;
        let is_free = |user: usize| self.frozen != Frozen::Everything || users[user].index().is_none();
        let user = users[some_of(rng, users.len(), is_free)?].clone();
        Some(match rng.random_range(0..4) {
            0 | 1 => Op::FindUser(user),
            2 => Op::AddFunds { user, amount: self.some_credit(rng) },
            _ => Op::Pay { user, amount: self.price(rng.random_range(0..3)) },
        })
    }

    fn about_item(&self, rng: &mut impl Rng) -> Option<Op> {
        let items = &self.shop.items;
        let is_free = |item: usize| self.frozen == Frozen::Nothing || items[item].id.index().is_none();
        let item = self.item_id(some_of(rng, items.len(), is_free)?);
        let plenty = self.plan.plenty;
        Some(match rng.random_range(0..4) {
            0 | 1 => Op::FindItem(item),
            2 => Op::AddStock { item, units: rng.random_range(0..=plenty) },
            _ => Op::SubtractStock { item, units: rng.random_range(0..=plenty.div_ceil(3)) },
        })
    }

    /// Picks an earlier write to send again with its idempotency key. Writes to a batch's data are excluded,
    /// because a reload may have erased their keys.
    fn repeat(&self, rng: &mut impl Rng) -> Option<(Op, Option<usize>)> {
        let Shop { keys, history, .. } = &self.shop;
        let is_fit = |key: usize| {
            let first = &history[keys[key].first];
            // All `/v1` writes but `PutItem` are deduplicated by an id in the request, and not by the key.
            let has_own_id = first.v1().is_some_and(|op| !matches!(op, V1Op::PutItem(_)));
            !(keys[key].busy || has_own_id || first.op.is_read() || first.op.is_load() || first.target.batch)
        };
        let key = some_of(rng, keys.len(), is_fit)?;
        Some((history[keys[key].first].op.clone(), Some(key)))
    }

    /// Queues one final read of every user, item, order and payment.
    pub fn read_everything(&mut self) {
        (self.left, self.is_closing) = (0, true);
        // Clients stop filling their orders, so that only reads follow.
        self.filling.fill(None);
        let Shop { users, items, orders, .. } = &self.shop;
        let found_users = users.iter().map(|user| Op::FindUser(user.clone()));
        let found_items = items.iter().map(|item| Op::FindItem(item.id.clone()));
        self.errands =
            found_users.chain(found_items).chain(self.order_reads()).chain(self.account_reads()).collect();
        for (no, order) in orders.iter().enumerate().filter(|(_, order)| !order.replaced) {
            self.errands.push_back(Op::FindOrder(order.id.clone()));
            for payer in self.shop.payers(no) {
                let (user, order) = (users[payer].clone(), order.id.clone());
                self.errands.push_back(Op::PaymentStatus { user, order });
            }
        }
    }

    /// Queues the read in `record` again, ahead of all other requests.
    pub fn again(&mut self, record: usize) {
        self.errands.push_front(self.shop.history[record].op.clone());
    }
}

fn some_of(rng: &mut impl Rng, count: usize, is_fit: impl Fn(usize) -> bool) -> Option<usize> {
    let fitting: Vec<usize> = (0..count).filter(|&no| is_fit(no)).collect();
    (!fitting.is_empty()).then(|| fitting[rng.random_range(0..fitting.len())])
}

/// A request about something that does not exist.
fn about_nothing(rng: &mut impl Rng) -> Op {
    match rng.random_range(0..6) {
        0 => Op::FindOrder("no-such-order".into()),
        1 => Op::Checkout("no-such-order".into()),
        2 => Op::FindUser("nobody".into()),
        3 => Op::AddFunds { user: "nobody".into(), amount: Money::whole(1) },
        4 => Op::FindItem("nothing".into()),
        _ => Op::SubtractStock { item: "nothing".into(), units: 0 },
    }
}
