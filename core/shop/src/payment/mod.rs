//! Payment: users and their wallets, the payments for carts, and the orders of `/v1`.
//!
//! Applying [`Command::Charge`] decides a cart's checkout, and applying [`Command::Place`] decides a purchase. This is
//! the last-agent optimisation of two-phase commit (Gray 1978): the decision is replicated from the moment it exists.
//! The transaction stays *unfinished* until every stock shard has acknowledged its confirmation.
//!
//! A cart's payment record keeps only the newest receipt, refunded or not. Every replica derives the cart's copy of the
//! receipt from that record. A batch of test data that overwrites a user voids the user's *prepayments* (money paid for
//! a cart with `pay`, ahead of its checkout), but not the completed checkouts. A batch that overwrites a cart voids all
//! payments for the cart.
//!
//! # Layout
//! - `commands`, `queries` and `records`: what a shard logs, answers and stores.
//! - `customers`, `purchases`, `holds`, `shipments`, `refunds`, `corrections` and `debts`: the rules of `/v1`.
//! - `orders`, `order_outcome`, `lines`, `wallet` and `claims`: what those rules share.
//! - `index`: the indexes of orders, and the sums of sales.
//! - `charge`, `repeats` and `prepared`: a cart's checkout, its retries, and the votes of the blocking commit.
//! - `restore` and `import`: building a shard from a backup, or from a converted cluster.

mod charge;
mod claims;
mod commands;
mod corrections;
mod customers;
mod debts;
mod holds;
mod import;
mod index;
mod lines;
mod order_outcome;
mod orders;
mod prepared;
mod purchases;
mod queries;
mod records;
mod refunds;
mod repeats;
mod restore;
mod shipments;
mod wallet;

pub use charge::{Charge, Promise};
pub use commands::Command;
pub use holds::Expiries;
pub use import::History;
pub use index::Indexes;
pub use order_outcome::OrderOutcome;
pub use orders::OrderRecord;
pub use prepared::{Prepared, prepared_key};
pub use purchases::{ReservedPurchase, placed_before, units_to_reserve};
pub use queries::Query;
pub use records::{
    CartPayments, CartRef, KeyAnswer, KeyEntry, User, cart_of_key, cart_payments, is_overwritten,
};
pub use refunds::refunded_lines;

use super::batch::{BATCHES, BatchRecord, Load, newest_covering, store_batch};
use super::context::{Context, View};
use super::delivery::{self, Queues};
use super::ledger::{
    self, Accounts, Before, Body, Cart, CartEvent, Change, ColdRead, Ledger, Read, decode_account,
};
use super::machine::{Machine, Records, decode, from_pages, save, to_pages};
use super::receipt::{CartPayment, Receipt};
use corrections::EmptyReference;
use kassa_contract::currency::Currency;
use kassa_contract::ledger::{Account, AccountId, Balance, LedgerOp, LedgerTime};
use kassa_contract::money::Money;
use kassa_contract::orders::{Actor, Locator, Order, RefundRequest};
use kassa_contract::request::{Answer, OrderId, Refusal, UserId, batch_index};
use kassa_contract::v1::Declined;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Incarnation, OpId, ShardNo, TxnId};
use kassa_protocols::tables::State;
use prepared::Votes;
use records::{cart_key, user_key};
use refunds::TaxRule;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use wallet::Income;

const USERS: u8 = b'u';
/// The table of [`CartPayments`].
pub const CARTS: u8 = b'o';
/// The table of decided transactions that stock has yet to acknowledge.
pub const UNFINISHED: u8 = b'f';
/// The table of the charges for which payment has voted yes in the blocking two-phase commit, and awaits the decision.
const PREPARED: u8 = b'p';

/// The result of a command or query within the pod. The node turns it into a client's [`kassa_contract::request::Outcome`],
/// or into the next step of a protocol.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Done(Answer),
    Refused(Refusal),
    Charged(Money),
    /// The cart was paid before, under this idempotency key or another.
    AlreadyPaid(Money),
    /// A `Repeat` found that the cart is not paid.
    NotPaid,
    /// Nothing has changed: the command is based on a stale copy of the cart, or the blocking two-phase commit has
    /// locked the user for another checkout.
    Aborted,
    /// A batch of test data has overwritten the cart since the sender looked it up. The sender has to look again.
    Overwritten,
    #[default]
    Acknowledged,
    /// Payment votes yes in the blocking two-phase commit: the charge is possible, and the user is locked until the
    /// decision.
    Prepared,
    /// The command has created or changed this order of `/v1`.
    Decided(Box<Order>),
    /// The order of `/v1` is unchanged, because an earlier command has already decided the matter. This command either
    /// repeats that one (`None`), or conflicts with it and is declined for the given reason.
    Unchanged(Box<Order>, Option<Declined>),
    /// The outbox has no room for this stock shard, and nothing has changed.
    QueueFull(ShardNo),
    /// The query needs a disk read, which another thread carries out.
    #[serde(skip)]
    Cold(Box<ColdRead>),
}

impl Outcome {
    /// The order's currency and total, if a purchase was paid or a hold was captured.
    #[must_use]
    pub fn sale(&self) -> Option<(Option<Currency>, Money)> {
        let Self::Decided(order) = self else { return None };
        order.is_newly_paid().then_some((order.currency, order.total))
    }
}

impl From<Read> for Outcome {
    fn from(read: Read) -> Self {
        read.into_result().map_or_else(Self::Cold, |answer| Self::Done(Answer::Ledger(Box::new(answer))))
    }
}

impl From<Refusal> for Outcome {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<Declined> for Outcome {
    fn from(why: Declined) -> Self {
        Self::Refused(why.into())
    }
}

impl From<Result<Answer, Refusal>> for Outcome {
    fn from(result: Result<Answer, Refusal>) -> Self {
        result.map_or_else(Self::Refused, Self::Done)
    }
}

/// The result of a rule that can end early. `Err` is the outcome to report then, and need not be a failure: it is
/// a refusal, or the answer to a repeat of a request that has succeeded.
type MayEndEarly<T = Outcome> = Result<T, Outcome>;

/// The state machine of a payment shard.
#[derive(Debug, Default)]
pub struct Payments {
    users: Users,
    cart_batches: Vec<BatchRecord>,
    unfinished: BTreeMap<TxnId, Vec<ShardNo>>,
    outbox: Queues,
    expiries: Expiries,
    votes: Votes,
    ledger: Ledger,
    /// `None` until the shard applies [`Command::Upgrade`].
    indexes: Option<Indexes>,
    has_orders: bool,
}

/// The batches of test users in this shard's log.
#[derive(Debug, Default)]
struct Users(Vec<BatchRecord>);

impl Accounts for Users {
    type Record = User;
    const TABLE: u8 = USERS;

    fn current(&self, id: &AccountId, own: Option<User>) -> Option<User> {
        if own.as_ref().is_some_and(|user| user.kept) {
            return own;
        }
        match (own, batch_index(id).and_then(|index| newest_covering(&self.0, index))) {
            (Some(own), Some(batch)) if own.incarnation >= batch.incarnation => Some(own),
            (_, Some(batch)) => match batch.load {
                Load::Users { credit, .. } => Some(User::new(batch.incarnation, credit)),
                Load::Items { .. } | Load::Orders { .. } => unreachable!("kept apart when logged"),
            },
            (own, None) => own,
        }
    }

    fn balance(&User { incarnation, credit, kept, .. }: &User) -> (Balance, u64) {
        (Balance::Wallet { incarnation, credit, kept }, 0)
    }

    fn extend(account: &mut Account, user: User) {
        account.balances = user.balances;
    }
}

impl Payments {
    /// The user's current state. It comes from the stored record, unless a newer batch of test data has overwritten the
    /// user.
    pub fn user(&self, view: &mut impl View, user: &UserId) -> Option<User> {
        self.users.current(&user.0, view.read(&user_key(user), |stored| decode_account(stored).0))
    }

    fn existing(&self, view: &mut impl View, id: &UserId) -> Result<User, Refusal> {
        self.user(view, id).ok_or_else(|| Refusal::UserNotFound(id.clone()))
    }

    /// Reads an existing user in order to change the record.
    fn read_existing(&self, view: &mut State, id: &UserId) -> Result<(User, Before), Refusal> {
        let (user, before) = self.users.read(view, &id.0);
        Ok((user.ok_or_else(|| Refusal::UserNotFound(id.clone()))?, before))
    }

    /// The batches of test carts that this shard has logged.
    #[must_use]
    pub fn order_batches(&self) -> &[BatchRecord] {
        &self.cart_batches
    }

    /// The newest batch of test data in this shard's log that covers the cart's id.
    #[must_use]
    pub fn order_batch(&self, order: &OrderId) -> Option<&BatchRecord> {
        order.index().and_then(|index| newest_covering(&self.cart_batches, index))
    }

    /// The payments for this incarnation of the cart. Fails with `Overwritten` if the shard knows a newer incarnation.
    pub fn payments_of(&self, view: &mut impl View, order: &CartRef) -> Result<CartPayments, Outcome> {
        if self.order_batch(&order.order).is_some_and(|batch| batch.incarnation > order.incarnation) {
            return Err(Outcome::Overwritten);
        }
        let own: Option<CartPayments> = view.record(&cart_key(order));
        match own {
            Some(own) if own.incarnation > order.incarnation => Err(Outcome::Overwritten),
            Some(own) if own.incarnation == order.incarnation => Ok(own),
            Some(_) | None => Ok(CartPayments { incarnation: order.incarnation, ..CartPayments::default() }),
        }
    }

    /// The stored answer to a `pay` or `cancel` of the cart under `key`, if that request took effect.
    pub fn credited(&self, view: &mut State, order: &CartRef, key: OpId) -> Option<Answer> {
        let user = self.user(view, &order.user)?.incarnation;
        let payments = self.payments_of(view, order).ok()?;
        Self::stored_credit(view, &payments, order, key, user)
    }

    /// The decided transactions that are not finished yet, each with the stock shards that have to confirm it.
    #[must_use]
    pub const fn unfinished(&self) -> &BTreeMap<TxnId, Vec<ShardNo>> {
        &self.unfinished
    }

    #[must_use]
    pub const fn outbox(&self) -> &Queues {
        &self.outbox
    }

    /// Whether this shard has logged the batch of test data, or a newer one that overwrites all of it.
    #[must_use]
    pub fn has_batch(&self, batch: &BatchRecord) -> bool {
        self.users.0.iter().chain(&self.cart_batches).any(|known| known.stands_for(batch))
    }

    fn save_user(&mut self, view: &mut State, id: &UserId, user: &User, change: Option<Change>) {
        self.ledger.post(view, &self.users, &id.0, user, change);
    }

    /// Saves a cart's payments and its user, after `event` has moved this amount.
    fn save_cart(
        &mut self,
        view: &mut State,
        order: &CartRef,
        (before, user): (&Before, &User),
        payments: &CartPayments,
        (event, amount): (CartEvent, Money),
    ) {
        if self.ledger.has_begun() {
            let change = Change::Cart(event, amount, Cart::of(order, payments));
            self.ledger.post_after::<Users>(view, &order.user.0, before, user, Some(change));
        } else if event != CartEvent::PaidBefore {
            self.ledger.post_after::<Users>(view, &order.user.0, before, user, None);
        }
        Self::save_payments(view, order, payments);
    }

    /// Saves a cart's payments after a change that moved no money.
    fn save_cart_alone(&mut self, view: &mut State, order: &CartRef, payments: &CartPayments) {
        self.ledger.append(view, Body::Cart(order.user.clone(), Cart::of(order, payments)));
        Self::save_payments(view, order, payments);
    }

    fn save_payments(view: &mut State, order: &CartRef, payments: &CartPayments) {
        save(view, &cart_key(order), payments);
    }

    fn create(&mut self, view: &mut State, user: &UserId) -> Outcome {
        if self.user(view, user).is_none() {
            self.save_user(view, user, &User::new(Incarnation(0), Money::ZERO), None);
        }
        Outcome::Done(Answer::UserCreated(user.clone()))
    }

    fn add_funds(
        &mut self,
        cx: &mut Context,
        key: OpId,
        id: &UserId,
        amount: Money,
    ) -> Result<Answer, Refusal> {
        let user = self.existing(cx.records, id)?;
        cx.once(key, user.incarnation, |cx| {
            user.check_room(cx.records, id, (None, amount), Income::Deposit)?;
            let credit = user.credit.saturating_add(amount);
            self.save_user(cx.records, id, &User { credit, ..user }, Some(Change::FundsAdded(amount)));
            Ok(Answer::Funds { user: id.clone(), credit })
        })
    }

    /// Debits a wallet without reference to a cart.
    fn pay(&mut self, cx: &mut Context, key: OpId, id: &UserId, amount: Money) -> Result<Answer, Refusal> {
        let user = self.existing(cx.records, id)?;
        cx.once(key, user.incarnation, |cx| {
            let credit = user.credit.checked_sub(amount).ok_or(Refusal::InsufficientCredit)?;
            self.save_user(cx.records, id, &User { credit, ..user }, Some(Change::FundsTaken(amount)));
            Ok(Answer::Credit { user: id.clone(), credit })
        })
    }

    /// Loads the user and the cart's payments for a `pay` or a `cancel`.
    ///
    /// # Errors
    /// The outcome to report instead: the stored answer if the request is a repeat, or else why it cannot proceed.
    fn open_cart(
        &self,
        view: &mut State,
        key: OpId,
        order: &CartRef,
    ) -> MayEndEarly<(User, Before, CartPayments)> {
        let (user, before) = self.read_existing(view, &order.user)?;
        let payments = self.payments_of(view, order)?;
        if let Some(answer) = Self::stored_credit(view, &payments, order, key, user.incarnation) {
            return Err(Outcome::Done(answer));
        }
        if payments.closed {
            return Err(Refusal::OrderNotFound(order.order.clone()).into());
        }
        Ok((user, before, payments))
    }

    fn pay_order(&mut self, view: &mut State, key: OpId, order: &CartRef, amount: Money) -> MayEndEarly {
        let (mut user, before, mut payments) = self.open_cart(view, key, order)?;
        match payments.standing(user.incarnation) {
            Some(standing) if standing.amount != amount => return Err(Refusal::PaymentMismatch.into()),
            Some(_) => {}
            None => {
                user.credit = user.credit.checked_sub(amount).ok_or(Refusal::InsufficientCredit)?;
                let user_incarnation = user.incarnation;
                payments.drop_unused();
                payments.payments.push(CartPayment {
                    amount,
                    user_incarnation,
                    refunded: false,
                    receipt: None,
                });
                self.save_cart(view, order, (&before, &user), &payments, (CartEvent::Prepaid, amount));
            }
        }
        payments.remember(view, order, key, user.incarnation, KeyAnswer::Credit(user.credit));
        Self::save_payments(view, order, &payments);
        Ok(Outcome::Done(Answer::Credit { user: order.user.clone(), credit: user.credit }))
    }

    fn cancel(&mut self, view: &mut State, key: OpId, order: &CartRef) -> MayEndEarly {
        let (mut user, before, mut payments) = self.open_cart(view, key, order)?;
        let standing = payments.standing(user.incarnation).filter(|p| p.user_incarnation == user.incarnation);
        let payment = standing.ok_or(Refusal::PaymentNotFound)?;
        user.check_room(view, &order.user, (None, payment.amount), Income::Refund)?;
        let (amount, credit) = (payment.amount, user.credit.saturating_add(payment.amount));
        payment.refunded = true;
        let event = if payment.receipt.is_some() { CartEvent::Refunded } else { CartEvent::Returned };
        payments.drop_unused();
        user.credit = credit;
        payments.remember(view, order, key, user.incarnation, KeyAnswer::Credit(credit));
        self.save_cart(view, order, (&before, &user), &payments, (event, amount));
        Ok(Outcome::Done(Answer::Credit { user: order.user.clone(), credit }))
    }

    fn close(&mut self, view: &mut State, key: OpId, order: &CartRef) -> MayEndEarly {
        let mut payments = self.payments_of(view, order)?;
        let removed = Outcome::Done(Answer::OrderRemoved(order.order.clone()));
        if payments.find_key(view.time, key).is_some_and(|entry| entry.answer == KeyAnswer::Removed) {
            return Ok(removed);
        }
        if payments.closed {
            return Err(Refusal::OrderNotFound(order.order.clone()).into());
        }
        let user = self.user(view, &order.user).map_or(Incarnation(0), |user| user.incarnation);
        if payments.standing(user).is_some() {
            return Err(Refusal::OrderPaid(order.order.clone()).into());
        }
        payments.closed = true;
        payments.payments.clear();
        payments.remember(view, order, key, user, KeyAnswer::Removed);
        self.save_cart_alone(view, order, &payments);
        Ok(removed)
    }

    /// Replaces a cart's edits with the resulting lines, which `receipt` has. Aborts if the cart was charged,
    /// compacted, removed or overwritten since those lines were read.
    fn fold(&mut self, view: &mut State, order: &CartRef, receipt: &Receipt) -> Outcome {
        let Ok(mut payments) = self.payments_of(view, order) else { return Outcome::Aborted };
        if payments.closed || payments.charge().is_some() || payments.generation() != receipt.generation {
            return Outcome::Aborted;
        }
        payments.supersede(view);
        let (user_incarnation, receipt) = (Incarnation(0), Some(receipt.clone()));
        payments.payments.push(CartPayment {
            amount: Money::ZERO,
            user_incarnation,
            refunded: true,
            receipt,
        });
        self.save_cart_alone(view, order, &payments);
        Outcome::Acknowledged
    }

    fn load(&mut self, view: &mut State, batch: &BatchRecord) -> Outcome {
        if !self.has_batch(batch) {
            store_batch(view, self.batches_like(batch), batch);
            self.ledger.append(view, Body::Batch(batch.clone()));
        }
        Outcome::Acknowledged
    }

    fn batches_like(&mut self, batch: &BatchRecord) -> &mut Vec<BatchRecord> {
        match batch.load {
            Load::Users { .. } => &mut self.users.0,
            Load::Orders { .. } => &mut self.cart_batches,
            Load::Items { .. } => unreachable!("a payment shard is sent batches of users and orders only"),
        }
    }

    /// Runs a rule whose ledger entries name `actor`.
    fn acting_as<T>(&mut self, actor: Option<&Actor>, rule: impl FnOnce(&mut Self) -> T) -> T {
        self.ledger.actor = actor.cloned();
        let result = rule(self);
        self.ledger.actor = None;
        result
    }

    fn refund_as(
        &mut self,
        view: &mut State,
        order: &Locator,
        asked: &RefundRequest,
        rule: TaxRule,
    ) -> MayEndEarly {
        self.acting_as(asked.actor.as_ref(), |it| it.refund(view, order, asked, rule))
    }

    /// Turns a logged command into its rule, its actor, and the version of the rule, such as a [`TaxRule`]. No rule knows
    /// which variant was logged.
    fn run(&mut self, cx: &mut Context, command: &Command) -> MayEndEarly {
        if self.votes.forbid(command) {
            return Err(Outcome::Aborted);
        }
        let view = &mut *cx.records;
        Ok(match command {
            Command::CreateUser { user } => self.create(view, user),
            Command::AddFunds { key, user, amount } => self.add_funds(cx, *key, user, *amount).into(),
            Command::AddFundsBy { key, user, amount, actor } => {
                self.acting_as(Some(actor), |it| it.add_funds(cx, *key, user, *amount)).into()
            }
            Command::Pay { key, user, amount } => self.pay(cx, *key, user, *amount).into(),
            Command::PayBy { key, user, amount, actor } => {
                self.acting_as(Some(actor), |it| it.pay(cx, *key, user, *amount)).into()
            }
            Command::PayOrder { key, order, amount } => self.pay_order(view, *key, order, *amount)?,
            Command::Cancel { key, order } => self.cancel(view, *key, order)?,
            Command::Charge(charge) => self.charge(view, charge)?,
            Command::Repeat { key, order } => self.repeat(view, *key, order)?,
            Command::Close { key, order } => self.close(view, *key, order)?,
            Command::Finished(txns) => {
                for txn in txns {
                    self.unfinished.remove(txn);
                }
                Outcome::Acknowledged
            }
            Command::Load(batch) => self.load(view, batch),
            Command::Find(user) => self.query(view, &Query::User(user.clone())),
            Command::Status(order) => self.query(view, &Query::Status(order.clone())),
            Command::Nothing => Outcome::Acknowledged,
            Command::Prepare(charge) => self.prepare(view, charge)?,
            Command::Commit(txn) => self.commit(view, *txn),
            Command::Abort(txn) => self.abort(view, *txn),
            Command::Fold { order, receipt } => self.fold(view, order, receipt),
            Command::Clock(time) => {
                self.ledger.advance(*time);
                self.query(view, &Query::Ledger(LedgerOp::Head))
            }
            Command::Trim(before) => {
                self.ledger.trim(view, *before);
                self.query(view, &Query::Ledger(LedgerOp::Head))
            }
            Command::Put { user, adjustment } => {
                let actor = adjustment.as_ref().and_then(|it| it.actor.as_ref());
                self.acting_as(actor, |it| it.put(view, user, adjustment.as_ref())).into()
            }
            Command::Adjust { user, adjustment } => {
                self.acting_as(adjustment.actor.as_ref(), |it| it.adjust(view, user, adjustment)).into()
            }
            Command::Place(place) => self.place(view, place)?,
            Command::Capture { order, reference } => self.capture(view, order, reference.as_ref())?,
            Command::Release(order) => self.release(view, order)?,
            Command::Refund { order, refund } => self.refund_as(view, order, refund, TaxRule::ByOrder)?,
            Command::RefundTaxedByLines { order, refund } => {
                self.refund_as(view, order, refund, TaxRule::ByLines)?
            }
            Command::RefundTaxedByRate { order, refund } => {
                self.refund_as(view, order, refund, TaxRule::FollowsRate)?
            }
            Command::Ship { order, shipment } => {
                self.acting_as(shipment.actor.as_ref(), |it| it.ship(view, order, shipment))?
            }
            Command::Correct { order, request } | Command::Track { order, request } => {
                let is_track = matches!(command, Command::Track { .. });
                let empty = if is_track { EmptyReference::Replaced } else { EmptyReference::Final };
                self.acting_as(request.actor.as_ref(), |it| it.correct(view, order, request, empty))?
            }
            Command::RecordPayment { order, payment } => {
                self.acting_as(payment.actor.as_ref(), |it| it.record_payment(view, order, payment))?
            }
            Command::Extend { order, until, now } => self.extend(view, order, *until, *now)?,
            Command::Upgrade => self.upgrade(view, None),
            Command::Backfill(count) => self.upgrade(view, Some(*count)),
            Command::Expire(now) => self.expire(view, *now),
            Command::Delivered { shard, mark } => {
                self.outbox.shorten(*shard, *mark);
                Outcome::Acknowledged
            }
        })
    }
}

impl Machine for Payments {
    type Command = Command;
    type Query = Query;
    type Outcome = Outcome;
    const DEFERRED: &[u8] =
        &[UNFINISHED, delivery::TABLE, holds::EXPIRIES, ledger::HEAD, index::HEAD, index::DIRECTORY];
    /// The node copies receipts from this table into the carts.
    const WATCHED: Option<u8> = Some(CARTS);

    fn apply(&mut self, cx: &mut Context, command: &Command) -> Outcome {
        debug_assert!(self.ledger.actor.is_none(), "an actor ends with its command");
        self.run(cx, command).unwrap_or_else(|early| early)
    }

    fn next_deadline(&self, now: LedgerTime) -> Option<(LedgerTime, Command)> {
        Some((self.next_expiry()?, Command::Expire(now)))
    }

    fn query(&self, view: &mut impl View, query: &Query) -> Outcome {
        self.answer(view, query).unwrap_or_else(|early| early)
    }

    fn cold_read(outcome: &Outcome) -> Option<&ColdRead> {
        if let Outcome::Cold(read) = outcome { Some(read) } else { None }
    }

    fn rebuild(&mut self, view: &State) {
        self.ledger = Ledger::load(view);
        let batches = view.scan(&[BATCHES]).into_iter().map(|(_, stored)| decode::<BatchRecord>(&stored));
        (self.users.0, self.cart_batches) =
            batches.partition(|batch| matches!(batch.load, Load::Users { .. }));
        self.unfinished = from_pages(UNFINISHED, view).into_iter().collect_tree();
        (self.outbox, self.expiries) = (Queues::load(view), Expiries::load(view));
        self.votes.rebuild(view);
        self.indexes = Indexes::load(view);
        self.has_orders = index::scan(view, &[orders::ORDERS], &[], 1).next().is_some();
    }

    fn deferred(&self) -> Records {
        let pages = to_pages(UNFINISHED, &self.unfinished).into_iter().chain(self.outbox.records());
        let indexes = self.indexes.iter().flat_map(Indexes::records);
        pages.chain(indexes).chain(self.expiries.record()).chain(self.ledger.record()).collect_tree()
    }
}

#[cfg(test)]
mod tests;
