//! Accounts, orders, entries and events as JSON. Money is a decimal string, and every field is always there.

use jiff::Timestamp;
use kassa_contract::event::{EventKind, event_type};
use kassa_contract::ledger::{Account, AccountId, Balance, LedgerTime};
use kassa_contract::orders::{self, OrderName, OrderState, Ref};
use kassa_contract::request::UserId;
use kassa_contract::v1::Adjusted;
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::batch::Load;
use kassa_shop::ledger::{self, Body, CartEvent, Change, MoveKind, OrderEvent, Posting};
use serde::Serialize;
use utoipa::ToSchema;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// Formats a time as RFC 3339 in UTC, with milliseconds.
#[must_use]
pub fn time(time: LedgerTime) -> String {
    let stamp = i64::try_from(time.0).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    format!("{:.3}", stamp.unwrap_or(Timestamp::MAX))
}

/// Converts a timestamp to a ledger time. Times before 1970 become zero.
#[must_use]
pub fn ledger_time(stamp: Timestamp) -> LedgerTime {
    LedgerTime(u64::try_from(stamp.as_millisecond()).unwrap_or_default())
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ItemAccount)]
pub struct Item {
    pub sku: String,
    pub price: String,
    /// Units that can be sold now.
    pub available: u64,
    /// Units that checkouts in flight have set aside.
    pub reserved: u64,
    /// Units that wait for a payment.
    pub held: u64,
    /// The sum of `available`, `reserved` and `held`.
    pub on_hand: u64,
    /// How many ledger entries the item has.
    pub version: u64,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Customer {
    pub id: String,
    pub balance: String,
    /// How many ledger entries the customer has.
    pub version: u64,
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub enum ItemOrCustomer {
    Item(Item),
    Customer(Customer),
}

impl From<Account> for ItemOrCustomer {
    fn from(Account { id, chain, balance, reserved, .. }: Account) -> Self {
        let (id, version) = (id.into(), chain.version);
        match balance {
            Balance::Item { price, on_hand, held, .. } => {
                let (price, available) = (price.to_string(), on_hand - reserved - held);
                Self::Item(Item { sku: id, price, available, reserved, held, on_hand, version })
            }
            Balance::Wallet { credit, .. } => {
                Self::Customer(Customer { id, balance: credit.to_string(), version })
            }
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
pub struct AccountName {
    /// `item` or `customer`.
    pub r#type: &'static str,
    pub id: String,
}

impl AccountName {
    #[must_use]
    pub fn new(module: Module, id: &AccountId) -> Self {
        Self { r#type: if module == Module::Stock { "item" } else { "customer" }, id: id.to_string() }
    }
}

#[derive(Debug, Default, Serialize, ToSchema)]
pub struct Entry {
    /// The kind of change, such as `stock.sold` or `cart.paid`. Later releases may add kinds.
    pub kind: &'static str,
    #[schema(format = DateTime)]
    pub time: String,
    /// The item or customer that has changed. For `batch.loaded` and `history.forked` it is `null`, and so are `version`,
    /// `delta` and `balance`.
    #[schema(required)]
    pub account: Option<AccountName>,
    /// The account's version after this entry, which is one more than in the account's previous entry.
    #[schema(required)]
    pub version: Option<u64>,
    /// The change of the units on hand, or of the wallet.
    #[schema(required)]
    pub delta: Option<String>,
    /// The item's units on hand, or the money in the customer's wallet, after the change.
    #[schema(required)]
    pub balance: Option<String>,
    /// The item's units that wait for a payment, after the change. Only an item's entry has `held` and `price`.
    #[schema(required)]
    pub held: Option<u64>,
    #[schema(required)]
    pub price: Option<String>,
    /// The total of the order or cart, or the sum refunded. Only a customer's entry has an amount.
    #[schema(required)]
    pub amount: Option<String>,
    #[schema(required)]
    pub order: Option<OrderVersion>,
    /// The id of the cart that the entry is about. The routes under `/orders` call a cart an order.
    #[schema(required)]
    pub cart: Option<String>,
    /// The id of a refund.
    #[schema(required)]
    pub refund: Option<String>,
    /// The id of an adjustment.
    #[schema(required)]
    pub adjustment: Option<String>,
    /// For an adjustment or `order.refunded`, this is the reason that the client gave. For a newly opened account, it says
    /// why: `created`, `upgrade`, `batch` or `kept`. For `batch.loaded`, it says which test data was loaded: `items`,
    /// `customers` or `carts`. For `history.forked`, it is `restore` or `recovery`.
    #[schema(required)]
    pub reason: Option<String>,
}

impl Entry {
    /// Converts a ledger entry to its public form. Returns `None` for an internal entry, which only backups need.
    #[must_use]
    pub fn of(entry: &ledger::Entry) -> Option<Self> {
        let time = time(entry.time);
        match &entry.body {
            Body::Posting(posting) => Some(Self { time, ..Self::of_posting(posting) }),
            Body::Batch(batch) => {
                let reason = match batch.load {
                    Load::Items { .. } => "items",
                    Load::Users { .. } => "customers",
                    Load::Orders { .. } => "carts",
                };
                let reason = Some(reason.to_owned());
                Some(Self { kind: EventKind::BatchLoaded.into(), time, reason, ..Self::default() })
            }
            Body::Fork(fork) => {
                let reason = Some(<&str>::from(fork.reason).to_owned());
                Some(Self { kind: EventKind::HistoryForked.into(), time, reason, ..Self::default() })
            }
            Body::Cart(..) | Body::VoidedSale(..) => None,
        }
    }

    #[must_use]
    pub fn of_adjustment(Adjusted { account, time: at, version, balance, adjustment, .. }: Adjusted) -> Self {
        let posting = Posting {
            account,
            version,
            previous: None,
            balance,
            change: Change::Adjusted(adjustment),
            committed: 0,
            currency_balance: Default::default(),
        };
        Self { time: time(at), ..Self::of_posting(&posting) }
    }

    fn of_posting(Posting { account, version, balance, change, .. }: &Posting) -> Self {
        let price = if let Balance::Item { price, .. } = balance { Some(price.to_string()) } else { None };
        let mut entry = Self {
            account: Some(AccountName::new(
                if price.is_some() { Module::Stock } else { Module::Payment },
                account,
            )),
            version: Some(*version),
            delta: Some(balance.show(change.delta())),
            balance: Some(balance.show(balance.value())),
            held: price.as_ref().map(|_| balance.held()),
            price,
            ..Self::default()
        };
        let kind = match change {
            Change::Opened { reason, .. } => {
                entry.reason = Some(<&str>::from(reason).to_owned());
                if entry.price.is_some() { EventKind::ItemOpened } else { EventKind::CustomerOpened }
            }
            Change::UnitsAdded(_) | Change::UnitsTaken(_) => EventKind::StockAdjusted,
            Change::FundsAdded(_) | Change::FundsTaken(_) => EventKind::WalletAdjusted,
            Change::Sold(sale) => {
                entry.cart = sale.cart.as_ref().map(ToString::to_string);
                EventKind::StockSold
            }
            Change::Cart(event, amount, cart) => {
                (entry.amount, entry.cart) = (Some(amount.to_string()), Some(cart.id.to_string()));
                match event {
                    CartEvent::Prepaid => EventKind::CartPrepaid,
                    CartEvent::Paid | CartEvent::PaidBefore => EventKind::CartPaid,
                    CartEvent::Refunded | CartEvent::Returned => EventKind::CartCancelled,
                }
            }
            Change::Repriced => EventKind::ItemRepriced,
            Change::Adjusted(it) => {
                (entry.adjustment, entry.reason) = (Some(it.id.to_string()), Some(it.reason.clone()));
                if entry.price.is_some() { EventKind::StockAdjusted } else { EventKind::WalletAdjusted }
            }
            Change::Placed(order) => {
                (entry.order, entry.amount) =
                    (Some(OrderVersion::new(&order.name, order.version)), Some(order.total.to_string()));
                match order.state {
                    OrderState::Held => EventKind::OrderHeld,
                    OrderState::Paid => EventKind::OrderPaid,
                    OrderState::Released => EventKind::OrderReleased,
                    OrderState::Expired => EventKind::OrderExpired,
                }
            }
            Change::Decided(decision) => entry.show_decision(account, decision),
            Change::Moved { cause, .. } => entry.show_move(cause),
            _ => todo!(),
        };
        Self { kind: kind.into(), ..entry }
    }

    /// Fills in the fields of a decision about an order, and gives its kind.
    fn show_decision(&mut self, customer: &AccountId, decision: &ledger::Decision) -> EventKind {
        let name = OrderName { customer: UserId(customer.clone()), id: decision.order.clone() };
        (self.order, self.amount) =
            (Some(OrderVersion::new(&name, decision.version)), Some(decision.total.to_string()));
        match &decision.event {
            OrderEvent::Captured { .. } => EventKind::OrderPaid,
            OrderEvent::Released => EventKind::OrderReleased,
            OrderEvent::Expired => EventKind::OrderExpired,
            OrderEvent::Refunded(it) => {
                (self.amount, self.refund) = (Some(it.amount.to_string()), Some(it.id.to_string()));
                self.reason = Some(it.reason.clone());
                EventKind::OrderRefunded
            }
            _ => todo!(),
        }
    }

    /// Fills in the fields of a stock entry that carries out a decision, and returns the entry's kind.
    fn show_move(&mut self, cause: &ledger::Move) -> EventKind {
        if cause.is_recovery() {
            self.reason = Some("recovery".to_owned());
        } else {
            self.order = Some(OrderVersion::new(&cause.order, cause.version));
        }
        match &cause.kind {
            MoveKind::Sell | MoveKind::Capture => EventKind::StockSold,
            MoveKind::Hold => EventKind::StockHeld,
            MoveKind::Release => EventKind::StockReleased,
            MoveKind::Restock(refund) => {
                self.refund = Some(refund.to_string());
                EventKind::StockReturned
            }
            _ => todo!(),
        }
    }
}

/// The order that a ledger entry is about, and the order's version after the change that the entry records.
#[derive(Debug, Serialize, ToSchema)]
pub struct OrderVersion {
    r#ref: String,
    pub customer: String,
    pub id: String,
    version: u64,
}

impl OrderVersion {
    fn new(name: &OrderName, version: u64) -> Self {
        Self {
            r#ref: Ref::of(name).to_string(),
            customer: name.customer.to_string(),
            id: name.id.to_string(),
            version,
        }
    }
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PlacedOrder)]
pub struct Order {
    /// An id that identifies the order by itself, without the customer's id. It is not a secret.
    // `None` occurs only in an export, for the checkout of a cart. So the API's schema declares a plain string.
    #[schema(value_type = String)]
    pub r#ref: Option<String>,
    pub customer: String,
    pub id: String,
    /// `held`, `paid`, `released` or `expired`. Refunds leave an order `paid`.
    pub state: &'static str,
    /// The order's version, which grows by one with each change.
    pub version: u64,
    /// How the order is paid: `wallet` or `external`. It is `null` if the order's id was released before any purchase with
    /// that id arrived.
    #[schema(required)]
    pub payment: Option<&'static str>,
    /// The provider's id of the payment.
    #[schema(required)]
    pub reference: Option<String>,
    pub lines: Vec<OrderLine>,
    pub discount: String,
    /// The sum of the lines, less the discount.
    pub total: String,
    /// The sum of the refunds.
    pub refunded: String,
    pub refunds: Vec<Refund>,
    #[schema(format = DateTime)]
    pub created_at: String,
    /// When the hold expires. It is `null` unless the order is `held`.
    #[schema(required, format = DateTime)]
    pub expires_at: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct OrderLine {
    pub sku: String,
    pub quantity: u64,
    pub unit_price: String,
    pub stock: bool,
    /// How many units of this line are refunded.
    pub refunded: u64,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Refund {
    id: String,
    amount: String,
    reason: String,
    #[schema(format = DateTime)]
    time: String,
    lines: Vec<RefundedLine>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct RefundedLine {
    /// The index of the order's line, from 0.
    line: usize,
    quantity: u64,
    restock: bool,
}

impl From<orders::Order> for Order {
    fn from(order: orders::Order) -> Self {
        let (refunded, refunded_units) = (order.refunded().to_string(), order.refunded_units());
        let line = |(it, refunded): (orders::Line, u64)| OrderLine {
            sku: it.sku.0.into(),
            quantity: it.quantity,
            unit_price: it.unit_price.to_string(),
            stock: it.stock,
            refunded,
        };
        let refunded_line =
            |(line, orders::Returned { quantity, restock })| RefundedLine { line, quantity, restock };
        let refund = |it: orders::Refund| Refund {
            id: it.id.into(),
            amount: it.amount.to_string(),
            reason: it.reason,
            time: time(it.time),
            lines: it.lines.into_iter().map(refunded_line).collect(),
        };
        Self {
            r#ref: Some(Ref::of(&order.name).to_string()),
            customer: order.name.customer.0.into(),
            id: order.name.id.0.into(),
            state: order.state.into(),
            version: order.version,
            payment: order.payment.map(Into::into),
            reference: order.reference,
            lines: order.lines.into_iter().zip(refunded_units).map(line).collect(),
            discount: order.discount.to_string(),
            total: order.total.to_string(),
            refunded,
            refunds: order.refunds.into_iter().map(refund).collect(),
            created_at: time(order.created_at),
            expires_at: order.expires_at.map(time),
        }
    }
}

/// An entry as a CloudEvent.
#[derive(Debug, Serialize, ToSchema)]
pub struct Event {
    specversion: &'static str,
    /// The event's id, which is the same whenever this event is read.
    id: String,
    source: &'static str,
    /// The entry's kind with the prefix `kassa.`, such as `kassa.stock.sold`.
    r#type: String,
    /// The thing that has changed: `items/`, `customers/` or `batches/`, followed by its id. For the event that marks a
    /// restore or a recovery, the subject is `history`.
    subject: String,
    #[schema(format = DateTime)]
    time: String,
    datacontenttype: &'static str,
    /// Names the history in which the event was read. A restore or a recovery begins another history, which may use an account's
    /// versions again.
    // Pods of 0.2.0 leave this field out, so a generated client must not require it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    history: Option<String>,
    data: Entry,
}

impl Event {
    /// Converts a ledger entry to an event. Returns `None` for an internal entry, which only backups need.
    #[must_use]
    pub fn of(shard: Shard, entry: &ledger::Entry) -> Option<Self> {
        let data = Entry::of(entry)?;
        // The id of an account's event does not depend on the shard, so the id stays the same if the number of shards
        // changes.
        let (subject, unique) = if let Body::Batch(batch) = &entry.body {
            (format!("batches/{}", batch.incarnation.0), shard.to_string())
        } else if let Body::Fork(fork) = &entry.body {
            ("history".to_owned(), format!("{shard} {}", fork.epoch))
        } else {
            let account = data.account.as_ref()?;
            (format!("{}s/{}", account.r#type, account.id), format!("{} {}", data.version?, entry.time.0))
        };
        Some(Self {
            specversion: "1.0",
            id: format!("{:032x}", xxh3_128(format!("{unique} {subject}").as_bytes())),
            source: "/kassa",
            r#type: event_type(data.kind),
            subject,
            time: data.time.clone(),
            datacontenttype: "application/json",
            history: None,
            data,
        })
    }

    /// Sets `history`, by which clients tell events before and after a restore or recovery apart. The value is a hash of the
    /// cluster's id and of `fork`, the number (epoch) that the ledger got at its last restore or recovery.
    #[must_use]
    pub fn in_history(self, cluster_id: &str, fork: Option<u64>) -> Self {
        let name = xxh3_64(format!("{cluster_id} {}", fork.unwrap_or_default()).as_bytes());
        Self { history: Some(format!("{name:016x}")), ..self }
    }
}

/// One page of a list. `api/src/v1/lists.rs` describes the fields.
#[derive(Debug, Serialize)]
pub struct List<T> {
    pub data: Vec<T>,
    pub cursor: Option<String>,
    pub has_more: bool,
    pub truncated: bool,
}

impl<T> List<T> {
    pub fn new(data: impl IntoIterator<Item = T>, cursor: Option<String>) -> Self {
        Self { data: data.into_iter().collect(), has_more: cursor.is_some(), cursor, truncated: false }
    }
}
