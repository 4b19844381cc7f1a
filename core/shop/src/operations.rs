//! Routing: maps each operation of the contract to a module, a shard, and a command or query.
//!
//! [`Op`] is one flat list, because that is the released wire format. The node works only with [`Typed`].

use super::batch::Load;
use super::cluster;
use super::machine::{Machine, Sharded};
use super::order::mint_id;
use super::payment::{self, CartRef, Payments};
use super::stock::{self, Stock};
use kassa_contract::items::sku_of;
use kassa_contract::ledger::{AccountId, LedgerOp, LedgerTime};
use kassa_contract::money::Money;
use kassa_contract::orders::{Locator, Purchase};
use kassa_contract::request::{ItemId, Op, OrderId, PlainAdjustment, UserId};
use kassa_contract::v1::V1Op;
use kassa_protocols::ids::{Module, OpId, Shard, ShardNo};
use kassa_protocols::placement::{shard_of, shard_of_hash};
use std::sync::Arc;

/// An operation, by the module that carries it out.
pub enum Typed {
    Stock(ShardNo, Access<Stock>),
    Payment(ShardNo, Access<Payments>),
    /// A purchase, which the leader of the customer's payment shard coordinates.
    Purchase(ShardNo, Arc<Purchase>),
    Cluster(cluster::Command),
    CreateOrder(UserId),
    /// An operation on a cart. The cart's shard follows from its id, or from the batch of test data that created the
    /// cart.
    Order(OrderId, CartOp),
}

pub enum Access<M: Machine> {
    /// The leader logs the command.
    Write(M::Command),
    /// The leader answers, once a majority of the replicas has confirmed that it still leads (a read-index round).
    Query(M::Query),
    /// A query that a quorum of replicas may answer in place of the leader: a lookup of `/v1`, or a read of one item or
    /// user.
    Lookup(M::Query),
}

/// An operation on an existing cart.
#[derive(Clone, Debug)]
pub enum CartOp {
    Find,
    Edit(Edit),
    Remove,
    Checkout,
    /// A payment operation. The paying user's shard carries it out, once the cart is known to exist.
    OfPayer(UserId, PayerOp),
}

#[derive(Clone, Debug)]
pub enum Edit {
    /// Adds units of an item. The router first reads the item's price from stock.
    Add(ItemId, u64),
    Remove(ItemId, u64),
}

#[derive(Clone, Copy, Debug)]
pub enum PayerOp {
    Pay(Money),
    Cancel,
    Status,
}

impl Typed {
    /// Routes an operation. `key` is the request's idempotency key, and `shards` is the number of shards of each
    /// module.
    #[must_use]
    pub fn of(op: &Op, key: OpId, shards: u16) -> Self {
        use Access::{Lookup, Write};
        use {payment::Command as Users, stock::Command as Items};
        let of_item = |item: ItemId, access| Self::Stock(shard_of(item.0.as_bytes(), shards), access);
        let of_user = |user: UserId, access| Self::Payment(shard_of(user.0.as_bytes(), shards), access);
        let of_payer = |user, order, op| Self::Order(order, CartOp::OfPayer(user, op));
        let load = |load| Self::Cluster(cluster::Command::Load { key, load });
        match op.clone() {
            Op::CreateItem(price) => {
                let item = ItemId::from(mint_id(key));
                of_item(item.clone(), Write(Items::Create { key, item, price }))
            }
            Op::AddStock { item, units } => of_item(item.clone(), Write(Items::Add { key, item, units })),
            Op::SubtractStock { item, units } => {
                of_item(item.clone(), Write(Items::Subtract { key, item, units }))
            }
            Op::FindItem(item) => of_item(item.clone(), Lookup(stock::Query::Item(item))),

            Op::CreateUser => {
                let user = UserId::from(mint_id(key));
                of_user(user.clone(), Write(Users::CreateUser { user }))
            }
            Op::AddFunds { user, amount } => {
                of_user(user.clone(), Write(Users::AddFunds { key, user, amount }))
            }
            Op::Pay { user, amount } => of_user(user.clone(), Write(Users::Pay { key, user, amount })),
            Op::FindUser(user) => of_user(user.clone(), Lookup(payment::Query::User(user))),
            Op::PayOrder { user, order, amount } => of_payer(user, order, PayerOp::Pay(amount)),
            Op::CancelPayment { user, order } => of_payer(user, order, PayerOp::Cancel),
            Op::PaymentStatus { user, order } => of_payer(user, order, PayerOp::Status),

            Op::CreateOrder(user) => Self::CreateOrder(user),
            Op::AddItem { order, item, units } => Self::Order(order, CartOp::Edit(Edit::Add(item, units))),
            Op::RemoveItem { order, item, units } => {
                Self::Order(order, CartOp::Edit(Edit::Remove(item, units)))
            }
            Op::RemoveOrder(order) => Self::Order(order, CartOp::Remove),
            Op::Checkout(order) => Self::Order(order, CartOp::Checkout),
            Op::FindOrder(order) => Self::Order(order, CartOp::Find),

            Op::LoadOrders { n, n_items, n_users, item_price } => {
                load(Load::Orders { n, n_items, n_users, item_price })
            }
            Op::LoadItems { n, stock, price } => load(Load::Items { n, stock, price }),
            Op::LoadUsers { n, credit } => load(Load::Users { n, credit }),
            Op::Replace { pod, old, new } => Self::Cluster(cluster::Command::Replace { pod, old, new }),
            Op::Scale(scale) => Self::Cluster(cluster::Command::Scale { key, scale }),
            Op::Forget(pod) => Self::Cluster(cluster::Command::Forget { key, pod }),
            Op::BackedUp(time) => Self::Cluster(cluster::Command::BackedUp(time)),

            Op::Ledger(Shard { module: Module::Stock, no }, op) => {
                Self::Stock(no, of_ledger(op, stock::Query::Ledger))
            }
            Op::Ledger(Shard { no, .. }, op) => Self::Payment(no, of_ledger(op, payment::Query::Ledger)),
            Op::Lookup(module, ids) => Self::of_lookup(module, ids, shards),
            Op::V1(op) => Self::of_v1(V1Op::clone(&op), key, shards),
            Op::Attributed(attributed) => match *attributed {
                (PlainAdjustment::AddStock(item, units), actor) => {
                    of_item(item.clone(), Write(Items::AddBy { key, item, units, actor }))
                }
                (PlainAdjustment::SubtractStock(item, units), actor) => {
                    of_item(item.clone(), Write(Items::SubtractBy { key, item, units, actor }))
                }
                (PlainAdjustment::AddFunds(user, amount), actor) => {
                    of_user(user.clone(), Write(Users::AddFundsBy { key, user, amount, actor }))
                }
                (PlainAdjustment::Pay(user, amount), actor) => {
                    of_user(user.clone(), Write(Users::PayBy { key, user, amount, actor }))
                }
            },
        }
    }

    /// The first id selects the shard, since the router has split the ids by shard.
    fn of_lookup(module: Module, ids: Arc<[AccountId]>, shards: u16) -> Self {
        let no = shard_of(ids.first().map_or("", |id| sku_of(id)).as_bytes(), shards);
        if module == Module::Stock {
            Self::Stock(no, Access::Lookup(stock::Query::Lookup(ids)))
        } else {
            Self::Payment(no, Access::Lookup(payment::Query::Lookup(ids)))
        }
    }

    fn of_v1(op: V1Op, key: OpId, shards: u16) -> Self {
        use Access::{Query, Write};
        use {payment::Command as Users, stock::Command as Items};
        let home = |id: &str| shard_of(id.as_bytes(), shards);
        let of_order = |order: &Locator| shard_of_hash(order.customer_hash(), shards);
        match op {
            V1Op::PutItem(row) => Self::Stock(home(&row.sku.0), Write(Items::Put { key, row: row.into() })),
            V1Op::AdjustStock(item, it) => {
                Self::Stock(home(&item.0), Write(Items::Adjust { item, adjustment: it.into() }))
            }
            V1Op::FindStockAdjustment(item, id) => {
                Self::Stock(home(&item.0), Query(stock::Query::Adjustment(item, id)))
            }
            V1Op::PutCustomer(user, adjustment) => {
                Self::Payment(home(&user.0), Write(Users::Put { user, adjustment }))
            }
            V1Op::AdjustWallet(user, adjustment) => {
                Self::Payment(home(&user.0), Write(Users::Adjust { user, adjustment }))
            }
            V1Op::FindWalletAdjustment(user, id) => {
                Self::Payment(home(&user.0), Query(payment::Query::Adjustment(user, id)))
            }
            V1Op::Purchase(purchase) => Self::Purchase(home(&purchase.name.customer.0), purchase),
            V1Op::FindOrder(order) => Self::Payment(of_order(&order), Query(payment::Query::Order(order))),
            V1Op::Capture(order, reference) => {
                Self::Payment(of_order(&order), Write(Users::Capture { order, reference }))
            }
            V1Op::Ship(order, it) => {
                Self::Payment(of_order(&order), Write(Users::Ship { order, shipment: it.into() }))
            }
            V1Op::Extend(order, until) => Self::Payment(
                of_order(&order),
                Write(Users::Extend { order, until, now: LedgerTime::UNSTAMPED }),
            ),
            V1Op::Correct(order, it) => {
                Self::Payment(of_order(&order), Write(Users::Correct { order, request: it.into() }))
            }
            V1Op::RecordPayment(order, it) => {
                Self::Payment(of_order(&order), Write(Users::RecordPayment { order, payment: it.into() }))
            }
            V1Op::Release(order) => Self::Payment(of_order(&order), Write(Users::Release(order))),
            V1Op::Refund(order, it) => {
                Self::Payment(of_order(&order), Write(Users::Refund { order, refund: it.into() }))
            }
        }
    }

    /// The read of the item's price, if this operation adds an item to a cart.
    #[must_use]
    pub fn price_query(&self) -> Option<Op> {
        let Self::Order(_, CartOp::Edit(Edit::Add(item, _))) = self else { return None };
        Some(Op::FindItem(item.clone()))
    }
}

fn of_ledger<M: Sharded>(op: LedgerOp, query: fn(LedgerOp) -> M::Query) -> Access<M> {
    if let LedgerOp::Advance(time) = op {
        Access::Write(M::clock_command(time))
    } else if let LedgerOp::Trim(before) = op {
        Access::Write(M::trim_command(before))
    } else {
        Access::Query(query(op))
    }
}

impl PayerOp {
    #[must_use]
    pub const fn access(self, key: OpId, order: CartRef) -> Access<Payments> {
        match self {
            Self::Pay(amount) => Access::Write(payment::Command::PayOrder { key, order, amount }),
            Self::Cancel => Access::Write(payment::Command::Cancel { key, order }),
            Self::Status => Access::Query(payment::Query::Status(order)),
        }
    }
}
