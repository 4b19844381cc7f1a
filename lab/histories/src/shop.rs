//! What the harness knows of the shop: every entity it has been told of, and every request with its end.

use kassa_contract::money::Money;
use kassa_contract::request::{ItemId, Op, OrderId, Outcome, UserId};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::OpId;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Made items cost `1, BASE, BASE², …` times a unit, so that a total tells the units of each item.
pub const BASE: u64 = 64;
/// The items that were made one by one, at most: `BASE`^5 units still fit an amount.
pub const MADE_ITEMS_MAX: usize = 5;

#[derive(Clone, Debug)]
pub struct ItemInfo {
    pub id: ItemId,
    /// If the item `is_repriced`, this is the most that it costs.
    pub price: Money,
    /// The shop has made it under its own id. It is in no cart, since a total would not tell its units.
    pub is_repriced: bool,
}

impl ItemInfo {
    /// Whether clients put it into the orders that they fill.
    #[must_use]
    pub fn is_for_carts(&self) -> bool {
        self.id.index().is_none() && !self.is_repriced
    }
}

#[derive(Clone, Debug)]
pub struct OrderInfo {
    pub id: OrderId,
    /// By number; of a batch order as `find` told.
    pub user: usize,
    /// Units of each item that were ever asked to be added: no more can be charged.
    pub most: BTreeMap<usize, u64>,
    /// Its lines change no more.
    pub sealed: bool,
    /// All of its lines were acknowledged while nothing was broken: no pod may be without them.
    pub sure: bool,
    /// Made anew by a later batch: the id means another order now.
    pub replaced: bool,
    /// The amount that `pay` offers for it.
    pub offer: Option<Money>,
}

impl OrderInfo {
    #[must_use]
    pub fn is_of_batch(&self) -> bool {
        self.id.index().is_some()
    }
}

/// Whom a request is about, by number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Target {
    pub user: Option<usize>,
    pub item: Option<usize>,
    pub order: Option<usize>,
    /// It touches what a batch made.
    pub batch: bool,
}

/// One request from its first sending to its end, whatever number of times it was sent.
#[derive(Clone, Debug)]
pub struct Record {
    pub client: usize,
    pub op: Op,
    pub target: Target,
    pub key: usize,
    pub call_us: u64,
    pub ret_us: Option<u64>,
    pub outcome: Option<Outcome>,
    pub attempts: u32,
    /// Nothing was broken from shortly before the call up to the end.
    pub calm: bool,
    /// No pod was behind: what a read shows is not what an overwritten order was.
    pub connected: bool,
    /// The record whose effect this one repeats, by key.
    pub repeats: Option<usize>,
    /// One of the reads at the very end, when all is quiet.
    pub last: bool,
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ret = self.ret_us.map_or_else(|| "…".to_owned(), |ret| ret.to_string());
        write!(f, "[{}..{ret}] c{} {:?} → {:?}", self.call_us, self.client, self.op, self.outcome)?;
        f.write_str(if self.calm { " (calm)" } else { "" })
    }
}

/// An idempotency key.
#[derive(Clone, Debug)]
pub struct Key {
    pub id: OpId,
    /// The record that it was made for.
    pub first: usize,
    /// The record under which it took effect.
    pub done: Option<usize>,
    pub busy: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Shop {
    pub users: Vec<UserId>,
    pub items: Vec<ItemInfo>,
    pub orders: Vec<OrderInfo>,
    pub history: Vec<Record>,
    pub keys: Vec<Key>,
    /// Orders of a batch stood under its ids before this shop was: a pod that was cut off may show them.
    pub batch_before: bool,
    /// A disk is gone for good: what it alone had acknowledged, with no majority in reach, may be too.
    pub disk_lost: bool,
}

impl Shop {
    #[must_use]
    pub fn user_named(&self, id: &UserId) -> Option<usize> {
        self.users.iter().position(|user| user == id)
    }

    #[must_use]
    pub fn item_named(&self, id: &ItemId) -> Option<usize> {
        self.items.iter().position(|item| item.id == *id)
    }

    /// Whom an operation is about.
    #[must_use]
    pub fn target(&self, op: &Op) -> Target {
        if let Op::V1(op) = op {
            let (user, item) = self.accounts_of(op);
            return Target { user, item, ..Target::default() };
        }
        let is_meant = |order: &OrderInfo| Some(&order.id) == op.order() && !order.replaced;
        let order = self.orders.iter().position(is_meant);
        let user = match op {
            Op::CreateOrder(user)
            | Op::FindUser(user)
            | Op::AddFunds { user, .. }
            | Op::Pay { user, .. }
            | Op::PayOrder { user, .. }
            | Op::CancelPayment { user, .. }
            | Op::PaymentStatus { user, .. } => self.user_named(user),
            _ => order.map(|order| self.orders[order].user),
        };
        let item = match op {
            Op::FindItem(item)
            | Op::AddStock { item, .. }
            | Op::SubtractStock { item, .. }
            | Op::AddItem { item, .. }
            | Op::RemoveItem { item, .. } => self.item_named(item),
            _ => None,
        };
        let batch = op.is_load()
            || op.order().is_some_and(|order| order.index().is_some())
            || user.is_some_and(|user| self.users[user].index().is_some())
            || item.is_some_and(|item| self.items[item].id.index().is_some());
        Target { user, item, order, batch }
    }

    /// Whether `record` is not another user's payment for somebody's order.
    #[must_use]
    pub fn is_by_owner(&self, record: &Record) -> bool {
        record.target.order.is_none_or(|order| record.target.user == Some(self.orders[order].user))
    }

    /// The own user of an order, and all others that have tried to pay for it.
    #[must_use]
    pub fn payers(&self, order: usize) -> BTreeSet<usize> {
        let pays =
            |record: &&Record| record.target.order == Some(order) && matches!(record.op, Op::PayOrder { .. });
        let payers = self.history.iter().filter(pays).filter_map(|record| record.target.user);
        payers.chain([self.orders[order].user]).collect_tree()
    }

    /// The most that an order can cost.
    #[must_use]
    pub fn most_total(&self, order: usize) -> Money {
        let most = self.orders[order].most.iter();
        let costs = most.filter_map(|(&item, &units)| self.items[item].price.checked_mul(units));
        costs.fold(Money::ZERO, |sum, cost| sum.checked_add(cost).expect("a few small prices"))
    }

    #[must_use]
    pub fn most_units(&self, order: usize, item: usize) -> u64 {
        self.orders[order].most.get(&item).copied().unwrap_or(0)
    }

    /// The lines behind a total. Of a batch order they are fixed; else the prices tell them.
    #[must_use]
    pub fn lines(&self, order: usize, total: Money) -> Option<BTreeMap<usize, u64>> {
        let info = &self.orders[order];
        if info.is_of_batch() {
            return (self.most_total(order) == total).then(|| info.most.clone());
        }
        let mut made: Vec<usize> = (0..self.items.len()).collect();
        made.retain(|&item| self.items[item].is_for_carts());
        made.sort_by_key(|&item| std::cmp::Reverse(self.items[item].price));
        let mut left = total;
        let mut lines = BTreeMap::new();
        for item in made {
            while let Some(rest) = left.checked_sub(self.items[item].price) {
                let units = lines.entry(item).or_insert(0);
                *units += 1;
                if *units >= BASE {
                    return None;
                }
                left = rest;
            }
        }
        (left == Money::ZERO).then_some(lines)
    }
}
