//! Client requests and their outcomes, independent of HTTP.

pub use crate::ids::{BATCH_MAX, ID_BYTES_MAX, ItemId, OrderId, UserId, batch_index};

use crate::ledger::{Account, AccountId, LedgerAnswer, LedgerOp, LedgerTime};
use crate::level::Level;
use crate::money::Money;
use crate::orders::{Actor, Order};
use crate::v1::{Declined, V1Answer, V1Op};
use kassa_protocols::ids::{DiskId, Module, OpId, PodId, Replacement, Shard};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use strum::{EnumDiscriminants, EnumIter};

/// The largest count of stock or units: what a JSON number carries exactly, 2^53−1.
pub const UNITS_MAX: u64 = (1 << 53) - 1;
/// The most carts in one `checkout_many` request. This many generated ids still fit in a URI.
pub const CHECKOUTS_MAX: u16 = 128;

/// One operation of the contract, in the form in which pods send it to each other. New operations go at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, EnumDiscriminants)]
#[strum_discriminants(name(OpKind), derive(EnumIter, PartialOrd, Ord))]
pub enum Op {
    CreateOrder(UserId),
    RemoveOrder(OrderId),
    AddItem {
        order: OrderId,
        item: ItemId,
        units: u64,
    },
    RemoveItem {
        order: OrderId,
        item: ItemId,
        units: u64,
    },
    FindOrder(OrderId),
    Checkout(OrderId),
    LoadOrders {
        n: u64,
        n_items: u64,
        n_users: u64,
        item_price: Money,
    },
    CreateItem(Money),
    FindItem(ItemId),
    AddStock {
        item: ItemId,
        units: u64,
    },
    SubtractStock {
        item: ItemId,
        units: u64,
    },
    LoadItems {
        n: u64,
        stock: u64,
        price: Money,
    },
    CreateUser,
    FindUser(UserId),
    AddFunds {
        user: UserId,
        amount: Money,
    },
    /// A plain debit.
    Pay {
        user: UserId,
        amount: Money,
    },
    /// Pays one order.
    PayOrder {
        user: UserId,
        order: OrderId,
        amount: Money,
    },
    /// Refunds what was paid for one order.
    CancelPayment {
        user: UserId,
        order: OrderId,
    },
    PaymentStatus {
        user: UserId,
        order: OrderId,
    },
    LoadUsers {
        n: u64,
        credit: Money,
    },
    /// Operator command: replaces a pod's lost disk with an empty one.
    Replace {
        pod: PodId,
        old: DiskId,
        new: DiskId,
    },
    /// Operator command: sets how many pods hold data.
    Scale(Scale),
    /// Operator command: declares that a pod which went down while leaving the cluster will not return.
    Forget(PodId),
    /// An operation on the ledger of a stock or payment shard.
    Ledger(Shard, LedgerOp),
    V1(Arc<V1Op>),
    /// Operator command: records that a backup covers everything up to this time.
    BackedUp(LedgerTime),
    /// An adjustment whose ledger entry names its actor. [`Self::with_actor`] makes this from the operation of the same name.
    Attributed(Box<(PlainAdjustment, Actor)>),
    /// Reads items of [`Module::Stock`] or customers of [`Module::Payment`] by their ids. The pod that takes the request splits
    /// the ids by shard, so the ids in a call between pods are all of one shard.
    Lookup(Module, Arc<[AccountId]>),
}

/// The operations outside `/v1` that adjust stock or a wallet.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum PlainAdjustment {
    AddStock(ItemId, u64),
    SubtractStock(ItemId, u64),
    AddFunds(UserId, Money),
    Pay(UserId, Money),
}

/// How many pods are to hold data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Scale {
    pub pods: u8,
    /// How many of the pods hold payment and carts, and how many hold stock. A module that is on all pods also spreads
    /// to pods added later. `None` keeps the current setting.
    pub payment: Option<u8>,
    pub stock: Option<u8>,
}

impl From<u8> for Scale {
    fn from(pods: u8) -> Self {
        Self { pods, payment: None, stock: None }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RequestId(pub u64);

/// A client's request: the operation, and the ids that let it take effect only once.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Request {
    pub op: Op,
    /// A hash of the idempotency key, method and path. Reads ignore it.
    pub key: OpId,
    /// Stays the same when a proxy retries the request at another pod. A retry by the client gets a new id.
    pub id: RequestId,
}

impl Request {
    /// A request whose id is derived from `key`.
    #[must_use]
    #[expect(clippy::cast_possible_truncation, reason = "half of a random key is as good an id")]
    pub const fn new(op: Op, key: OpId) -> Self {
        Self { op, key, id: RequestId(key.0 as u64) }
    }
}

/// A cart as `find` shows it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct OrderView {
    pub order: OrderId,
    pub user: UserId,
    pub paid: bool,
    /// Each item with its quantity, in the order in which the items were first added.
    pub items: Vec<(ItemId, u64)>,
    pub total_cost: Money,
}

/// The result of a successful request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Answer {
    OrderCreated(OrderId),
    OrderRemoved(OrderId),
    Order(OrderView),
    CheckedOut {
        order: OrderId,
        total_cost: Money,
    },
    ItemCreated(ItemId),
    Item {
        item: ItemId,
        stock: u64,
        price: Money,
    },
    Stock {
        item: ItemId,
        stock: u64,
    },
    UserCreated(UserId),
    User {
        user: UserId,
        credit: Money,
    },
    /// The user's credit after `add_funds`.
    Funds {
        user: UserId,
        credit: Money,
    },
    /// The user's credit after `pay` or `cancel`.
    Credit {
        user: UserId,
        credit: Money,
    },
    PaymentStatus(bool),
    Loaded(u64),
    Replaced(Replacement),
    Scaled(u8),
    /// The number of shards whose replica on the forgotten pod was abandoned.
    Forgotten(u16),
    Ledger(Box<LedgerAnswer>),
    V1(Box<V1Answer>),
    BackupNoted,
    /// The accounts that a lookup has found, in the order of its ids.
    Accounts(Vec<Account>),
}

/// Why a request was refused and changed nothing. A refusal is a normal outcome, and not an error.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Refusal {
    /// An invalid amount, with a human-readable reason.
    BadAmount(String),
    OrderNotFound(OrderId),
    ItemNotFound(ItemId),
    UserNotFound(UserId),
    PaymentNotFound,
    OutOfStock(ItemId),
    InsufficientCredit,
    OrderPaid(OrderId),
    PaymentMismatch,
    NotReplaced(NotReplaced),
    NotScaled(NotScaled),
    NotForgotten(NotForgotten),
    /// The cart already has the maximum number of different items.
    OrderFull(OrderId),
    V1(Box<Declined>),
}

/// Why a disk is not replaced.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum NotReplaced {
    #[error("{0} is not among the pods of this cluster")]
    UnknownPod(PodId),
    #[error("{0} is up with the disk that the cluster knows: there is nothing to replace")]
    IsUp(PodId),
    #[error(
        "no pod with an empty directory waits as {0}, as far as this pod sees: start it with an empty data \
         directory, and type this again once its log says that it waits"
    )]
    NobodyWaits(PodId),
    #[error("{0} was given another disk meanwhile: look at `kassa status`, and type this again if need be")]
    Raced(PodId),
    #[error(
        "{pod} shares shards with {}, which {} being refilled: a majority of each has to be whole; type this \
         again when `kassa status` says that it is", names(.refilled), if .refilled.len() == 1 { "is" } else { "are" }
    )]
    TooMany { pod: PodId, refilled: Vec<PodId> },
    #[error(
        "{0} holds shards of which the other replicas are no majority without it: they cannot be refilled"
    )]
    TooFew(PodId),
    // The pod that an operator asks finds these two by itself, so neither travels between pods.
    #[error(
        "a new disk for {pod} would not help: without the lost disks, {shards} of its shards can never get a leader \
         again. Give a pod its disk back, restore a backup, or see `kassa recover --help`"
    )]
    NoQuorum { pod: PodId, shards: usize },
    #[error(
        "the shards of {0} may need its old disk, since too few of their replicas answer: start the pods that are down"
    )]
    Unconfirmed(PodId),
}

/// Why a request to change the number of pods was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum NotScaled {
    #[error("{pods} pods are too few: each shard has {replicas} copies, each on a pod of its own")]
    TooFew { pods: u8, replicas: u8 },
    #[error("{pods} pods are too many: this cluster is configured with addresses for {known} (`peers`)")]
    TooMany { pods: u8, known: u8 },
    #[error("payment or stock cannot be on {some} pods: {pods} pods are to hold data")]
    MoreThanAll { some: u8, pods: u8 },
}

/// Why a request to forget a pod was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum NotForgotten {
    #[error(
        "{0} is to hold data: `kassa replace` refills it if its disk is lost, and with fewer pods (`kassa scale`) it leaves"
    )]
    IsWanted(PodId),
    #[error("{0} is up: it gives others what it has, and ends by itself")]
    IsUp(PodId),
    #[error(
        "{shards} shards of {pod} are not whole on other pods yet: type this again when `kassa status` says \
         that nothing is left to move"
    )]
    IsNeeded { pod: PodId, shards: usize },
}

fn names(pods: &[PodId]) -> String {
    pods.iter().map(PodId::to_string).collect::<Vec<_>>().join(" and ")
}

/// How a request ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Outcome {
    Done(Answer),
    Refused(Refusal),
    /// Rejected at once because of overload. The request had no effect.
    Overloaded,
    /// No majority was reachable before the deadline. The request was never forwarded, and had no effect.
    Unavailable,
    /// The request was forwarded but timed out, so it may have taken effect. Retry with the same key to find out.
    Unknown,
}

impl Op {
    /// The order that an operation names, if any.
    #[must_use]
    pub const fn order(&self) -> Option<&OrderId> {
        if let Self::RemoveOrder(order)
        | Self::AddItem { order, .. }
        | Self::RemoveItem { order, .. }
        | Self::FindOrder(order)
        | Self::Checkout(order)
        | Self::PayOrder { order, .. }
        | Self::CancelPayment { order, .. }
        | Self::PaymentStatus { order, .. } = self
        {
            Some(order)
        } else {
            None
        }
    }

    /// The lowest cluster level at which all pods understand the operation.
    #[must_use]
    pub fn level(&self) -> Level {
        use Op::*;
        match self {
            CreateOrder(_) | RemoveOrder(_) | AddItem { .. } | RemoveItem { .. } => Level::FIRST,
            FindOrder(_) | Checkout(_) => Level::FIRST,
            CreateItem(_) | FindItem(_) | AddStock { .. } | SubtractStock { .. } => Level::FIRST,
            CreateUser | FindUser(_) | AddFunds { .. } | Pay { .. } => Level::FIRST,
            PayOrder { .. } | CancelPayment { .. } | PaymentStatus { .. } => Level::FIRST,
            LoadOrders { .. } | LoadItems { .. } | LoadUsers { .. } => Level::FIRST,
            Replace { .. } | Scale(_) | Forget(_) => Level::FIRST,
            BackedUp(_) => Level::LEDGER,
            Ledger(_, op) => op.level(),
            V1(op) => op.level(),
            Attributed(_) => Level::CORRECTIONS,
            Lookup(..) => Level::LOOKUPS,
        }
    }

    /// The operation in a form that all pods understand at this cluster level, if there is one.
    ///
    /// An actor is dropped where the level has none, since the client did not ask for it. A lookup needs only a ledger, since
    /// the pod that splits the lookup gives each part a form of the cluster's level.
    #[must_use]
    pub fn at_level(self, level: Level) -> Option<Self> {
        if self.level() <= level || matches!(self, Self::Lookup(..)) && level >= Level::LEDGER {
            return Some(self);
        }
        let anonymous = if let Self::V1(op) = self {
            Self::from(op.with_actor(None)?)
        } else if let Self::Attributed(attributed) = self {
            Self::from(attributed.0)
        } else {
            return None;
        };
        (anonymous.level() <= level).then_some(anonymous)
    }

    /// Makes the operation's ledger entries name `actor`. An operation that records no actor stays as it is.
    #[must_use]
    #[expect(clippy::wildcard_enum_match_arm, reason = "few operations record an actor")]
    pub fn with_actor(self, actor: &Actor) -> Self {
        let adjustment = match self {
            Self::AddStock { item, units } => PlainAdjustment::AddStock(item, units),
            Self::SubtractStock { item, units } => PlainAdjustment::SubtractStock(item, units),
            Self::AddFunds { user, amount } => PlainAdjustment::AddFunds(user, amount),
            Self::Pay { user, amount } => PlainAdjustment::Pay(user, amount),
            Self::V1(op) => return op.with_actor(Some(actor.clone())).map_or(Self::V1(op), Self::from),
            other => return other,
        };
        Self::Attributed(Box::new((adjustment, actor.clone())))
    }

    /// Whether the operation is read-only.
    #[must_use]
    pub fn is_read(&self) -> bool {
        use Op::*;
        match self {
            FindOrder(_) | FindItem(_) | FindUser(_) | PaymentStatus { .. } | Lookup(..) => true,
            CreateOrder(_) | RemoveOrder(_) | AddItem { .. } | RemoveItem { .. } | Checkout(_) => false,
            CreateItem(_) | AddStock { .. } | SubtractStock { .. } => false,
            CreateUser | AddFunds { .. } | Pay { .. } | PayOrder { .. } | CancelPayment { .. } => false,
            LoadOrders { .. } | LoadItems { .. } | LoadUsers { .. } => false,
            Replace { .. } | Scale(_) | Forget(_) | BackedUp(_) | Attributed(_) => false,
            Ledger(_, op) => !matches!(op, LedgerOp::Advance(_) | LedgerOp::Trim(_)),
            V1(op) => op.is_read(),
        }
    }
    /// Whether the operation changes a cart's lines.
    #[must_use]
    pub const fn is_edit(&self) -> bool {
        matches!(self, Self::AddItem { .. } | Self::RemoveItem { .. })
    }
    /// Whether the operation loads a batch of test data, and so gets a longer deadline.
    #[must_use]
    pub const fn is_load(&self) -> bool {
        matches!(self, Self::LoadOrders { .. } | Self::LoadItems { .. } | Self::LoadUsers { .. })
    }
}

impl From<PlainAdjustment> for Op {
    fn from(adjustment: PlainAdjustment) -> Self {
        match adjustment {
            PlainAdjustment::AddStock(item, units) => Self::AddStock { item, units },
            PlainAdjustment::SubtractStock(item, units) => Self::SubtractStock { item, units },
            PlainAdjustment::AddFunds(user, amount) => Self::AddFunds { user, amount },
            PlainAdjustment::Pay(user, amount) => Self::Pay { user, amount },
        }
    }
}

impl From<V1Op> for Op {
    fn from(op: V1Op) -> Self {
        Self::V1(Arc::new(op))
    }
}

impl From<V1Answer> for Answer {
    fn from(answer: V1Answer) -> Self {
        Self::V1(Box::new(answer))
    }
}

impl From<Order> for Answer {
    fn from(order: Order) -> Self {
        V1Answer::from(order).into()
    }
}

impl From<Declined> for Refusal {
    fn from(why: Declined) -> Self {
        Self::V1(Box::new(why))
    }
}
