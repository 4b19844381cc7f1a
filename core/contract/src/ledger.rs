//! Requests to one shard's ledger, and their answers. `docs/internals/ledger.md` explains the ledger.

pub use crate::time::LedgerTime;

use crate::currency::Amounts;
use crate::extensible;
use crate::items::{Listing, LocationUnits};
use crate::level::Level;
use crate::money::{Money, SignedMoney};
use crate::orders::{Order, Ref};
use crate::sales::{ByCurrency, DaySums, SalesByCurrency};
use crate::search::{Awaited, OrderIndex, SortKey};
use bytes::Bytes;
use kassa_protocols::ids::{Incarnation, TxnId};
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;
use std::collections::BTreeMap;

/// A ledger counts as ahead of the clocks if it stamps new entries further in the future than this. That happens after the clocks
/// were ahead and have been corrected, because a ledger's time never goes back.
pub const LEDGER_AHEAD_MAX_S: u64 = 60;

/// The id of an item or of a customer. The shard's module says which.
pub type AccountId = SmolStr;

/// Where an entry is in its shard's ledger: a page, and a slot in it. All replicas agree on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Position(pub u64);

impl Position {
    pub const SLOTS: u64 = 256;

    #[must_use]
    pub const fn of_page(page: u64) -> Self {
        Self(page * Self::SLOTS)
    }
    #[must_use]
    pub const fn page(self) -> u64 {
        self.0 / Self::SLOTS
    }
    #[must_use]
    pub const fn slot(self) -> u64 {
        self.0 % Self::SLOTS
    }
}

/// The sequence number of a *delivery*, which is an instruction from a payment shard to a stock shard. It is the ledger
/// position of the decision behind it. A forced recovery reuses positions, so the epoch comes first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DeliveryNo {
    pub epoch: u64,
    pub position: Position,
}

/// The id ranges of a payment shard's charges and deliveries that stock has not yet acknowledged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Unfinished {
    pub charges: Option<(TxnId, TxnId)>,
    pub deliveries: Option<(DeliveryNo, DeliveryNo)>,
}

impl Unfinished {
    /// Whether any of these charges or deliveries may still be unfinished in `later`, a newer report of the same shard.
    #[must_use]
    pub fn outlasts(self, later: Self) -> bool {
        fn meet<T: Ord>(earlier: Option<(T, T)>, later: Option<(T, T)>) -> bool {
            earlier.zip(later).is_some_and(|((_, highest), (lowest, _))| lowest <= highest)
        }
        meet(self.charges, later.charges) || meet(self.deliveries, later.deliveries)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum LedgerOp {
    /// Advances the ledger's clock, so that no new entry gets an earlier time. Answered with the [`Head`].
    Advance(LedgerTime),
    Head,
    Account(AccountId),
    /// The accounts that have a record, in the order of their ids.
    Accounts {
        after: Option<AccountId>,
        limit: u16,
    },
    /// Entries in the order in which they were written.
    Entries {
        from: Position,
        limit: u16,
    },
    /// The entry at `from`, and the earlier ones of its account, newest first.
    History {
        from: Position,
        limit: u16,
    },
    /// Finds where to start reading for this time. The answer has no entries. Its `next` is the start of a page, and
    /// all entries before that page are older.
    Seek(LedgerTime),
    /// All orders of a payment shard, in the order of their refs.
    Orders {
        after: Option<Ref>,
        limit: u16,
    },
    /// A customer's orders, newest first, starting at `from` if it is given. An unknown customer gets the same answer
    /// as for `Account`.
    OrdersOf {
        customer: AccountId,
        from: Option<Ref>,
        limit: u16,
    },
    /// The records of one table with keys above `after`, as they are stored.
    Records {
        table: u8,
        after: Bytes,
        limit: u16,
    },
    /// The stored carts with keys above `after`, read from the payment shard's leader.
    Carts {
        after: Bytes,
        limit: u16,
    },
    /// Deletes some of the oldest pages whose entries all precede this time. Answered with the [`Head`].
    Trim(LedgerTime),
    /// The keys above `after` in one of a payment shard's indexes. This variant and all below it need cluster level 3.
    Index {
        index: OrderIndex,
        after: SortKey,
        limit: u16,
    },
    /// Reads the listed orders one after another, until the answer is full.
    OrdersAt(Vec<Ref>),
    /// Reads each day's sums of sales, until the answer is full. The list has the midnights at which the days begin and
    /// end.
    Sales(Vec<LedgerTime>),
    /// Like `Sales`, but sums only refunds that were voided, each on the day of its void. This variant and all below it need
    /// cluster level 4.
    Voids(Vec<LedgerTime>),
    /// Like `Index`, but reads the keys below `before` in descending order, which is oldest first.
    IndexBefore {
        index: OrderIndex,
        before: SortKey,
        limit: u16,
    },
    /// Like `Sales` and `Voids` together, with the sums of debts, and all as of one moment. Needs cluster level 7.
    Days(Vec<LedgerTime>),
}

impl LedgerOp {
    /// The lowest cluster level at which all pods understand the operation.
    pub(crate) const fn level(&self) -> Level {
        use LedgerOp::*;
        match self {
            Days(_)
            | Index { index: OrderIndex::Open(Awaited::Money), .. }
            | IndexBefore { index: OrderIndex::Open(Awaited::Money), .. } => Level::DEBTS,
            Advance(_) | Trim(_) | Head | Entries { .. } | History { .. } | Seek(_) => Level::LEDGER,
            Account(_) | Accounts { .. } | Orders { .. } | OrdersOf { .. } => Level::LEDGER,
            Records { .. } | Carts { .. } => Level::LEDGER,
            Index { .. } | OrdersAt(_) | Sales(_) => Level::COMMERCE,
            Voids(_) | IndexBefore { .. } => Level::CORRECTIONS,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum LedgerAnswer {
    Head {
        head: Head,
        unfinished: Unfinished,
    },
    Accounts {
        epoch: u64,
        accounts: Vec<Account>,
        next: Option<AccountId>,
    },
    /// The entries are encoded as they are stored. `next` is `None` at the end of a history.
    Entries {
        head: Head,
        entries: Vec<(Position, Bytes)>,
        next: Option<Position>,
    },
    Orders {
        orders: Vec<Order>,
        next: Option<Ref>,
    },
    /// Keys and values. `next` is the key after which more may follow.
    Records {
        records: Vec<(Bytes, Bytes)>,
        next: Option<Bytes>,
    },
    /// Here and below, `truncated` says that the shard has yet to index some orders from before cluster level 3.
    Index {
        keys: Vec<SortKey>,
        has_more: bool,
        truncated: bool,
    },
    Sales {
        days: Vec<SalesByCurrency>,
        truncated: bool,
    },
    Days {
        days: Vec<ByCurrency<DaySums>>,
        truncated: bool,
    },
}

/// The cluster to which a ledger belongs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The cluster's id, in hexadecimal.
    pub cluster: String,
    /// The number of shards of each module.
    pub shards: u16,
    /// The settings that cannot change, by their keys.
    pub settings: BTreeMap<String, String>,
}

/// A summary of a shard's ledger: its extent, clock and epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Head {
    /// When the ledger began. Zero if it has not begun yet.
    pub began: LedgerTime,
    /// Tells this history from others in which the same positions hold other entries: those of another cluster, and those from
    /// before a forced recovery.
    pub epoch: u64,
    /// The time that the next entry gets, unless the clock advances first.
    pub time: LedgerTime,
    /// The position of the next entry.
    pub end: Position,
    /// The size of the entries that are kept.
    pub bytes: u64,
    /// The sales and refunds on the day that contains `time`.
    pub today: Sales,
    /// The position of the first entry that is kept.
    pub floor: Position,
    /// Entries before this time may be gone. It is zero in a ledger that was never trimmed.
    pub trimmed: LedgerTime,
}

impl Head {
    /// The epoch that the last restore or forced recovery gave to all ledgers of the cluster. `None` if there was neither.
    #[must_use]
    pub fn fork(&self) -> Option<u64> {
        (self.epoch != self.began.0).then_some(self.epoch)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Sales {
    pub sales: u64,
    pub sold: Money,
    pub refunds: u64,
    pub refunded: Money,
}

impl Sales {
    pub const fn add(&mut self, other: Self) {
        self.sales += other.sales;
        self.refunds += other.refunds;
        self.sold = self.sold.saturating_add(other.sold);
        self.refunded = self.refunded.saturating_add(other.refunded);
    }
}

extensible! {
    #[derive(Clone, PartialEq, Eq, Hash)]
    pub struct Account {
        pub id: AccountId,
        pub chain: Chain,
        /// The balance that clients see. It differs from the last ledger entry if `batch_init` has since overwritten
        /// the account.
        pub balance: Balance,
        /// Units of an item that checkouts in flight have set aside.
        pub reserved: u64,
    }
    struct AccountAdded {
        /// Units of an item that are paid for, and have not been shipped. They count as on hand.
        pub committed: u64,
        pub listing: Listing,
        /// An item's units at each of its named locations.
        pub locations: Vec<LocationUnits>,
        /// A customer's money in the named currencies.
        pub balances: Amounts,
    }
}

impl Account {
    /// An account without committed units, locations, named currencies or anything else that cluster level 3 added.
    #[must_use]
    pub fn new(id: AccountId, chain: Chain, balance: Balance, reserved: u64) -> Self {
        let (committed, listing, locations, balances) = Default::default();
        Self { id, chain, balance, reserved, committed, listing, locations, balances }
    }

    /// The lowest cluster level at which all pods can read the account.
    #[must_use]
    pub fn level(&self) -> Level {
        self.own_level().max(self.listing.own_level())
    }
}

/// The head of an account's ledger entries, which form a linked list from newest to oldest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Chain {
    /// How many entries the account has had.
    pub version: u64,
    pub last: Option<Position>,
}

/// An item's stock or a customer's credit. `kept` is set once `/v1` has used the account, and protects it from being
/// overwritten by `batch_init`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Balance {
    /// `on_hand` includes units that are set aside for a checkout, wait for a payment (`held`), or wait to be shipped.
    Item {
        incarnation: Incarnation,
        price: Money,
        on_hand: u64,
        held: u64,
        kept: bool,
    },
    Wallet {
        incarnation: Incarnation,
        credit: Money,
        kept: bool,
    },
}

impl Balance {
    #[must_use]
    pub const fn incarnation(self) -> Incarnation {
        let (Self::Item { incarnation, .. } | Self::Wallet { incarnation, .. }) = self;
        incarnation
    }

    #[must_use]
    pub const fn is_kept(self) -> bool {
        let (Self::Item { kept, .. } | Self::Wallet { kept, .. }) = self;
        kept
    }

    #[must_use]
    pub const fn with_kept(mut self, is_kept: bool) -> Self {
        let (Self::Item { kept, .. } | Self::Wallet { kept, .. }) = &mut self;
        *kept = is_kept;
        self
    }

    /// The same account without units or credit.
    #[must_use]
    pub const fn emptied(mut self) -> Self {
        match &mut self {
            Self::Item { on_hand, held, .. } => (*on_hand, *held) = (0, 0),
            Self::Wallet { credit, .. } => *credit = Money::ZERO,
        }
        self
    }

    /// The balance after adding `delta` to its [`Self::value`] and `held_delta` to its held units. Neither falls below
    /// zero.
    #[must_use]
    pub fn changed_by(mut self, delta: i128, held_delta: i128) -> Self {
        let add = |units: u64, delta| u64::try_from(i128::from(units) + delta).unwrap_or_default();
        match &mut self {
            Self::Item { on_hand, held, .. } => {
                (*on_hand, *held) = (add(*on_hand, delta), add(*held, held_delta))
            }
            Self::Wallet { credit, .. } => {
                *credit = Money::from_units(credit.to_units().saturating_add(delta)).unwrap_or_default();
            }
        }
        self
    }

    /// Units that wait for a payment.
    #[must_use]
    pub const fn held(self) -> u64 {
        if let Self::Item { held, .. } = self { held } else { 0 }
    }

    /// An item's units on hand, or a wallet's credit in units of 10^-18.
    #[must_use]
    pub const fn value(self) -> i128 {
        match self {
            Self::Item { on_hand, .. } => on_hand as i128,
            Self::Wallet { credit, .. } => credit.to_units(),
        }
    }

    /// Formats `value`, which may be negative, as money for a wallet or as a count for an item.
    #[must_use]
    pub fn show(self, value: i128) -> String {
        match self {
            Self::Wallet { .. } => SignedMoney(value).to_string(),
            Self::Item { .. } => value.to_string(),
        }
    }
}
