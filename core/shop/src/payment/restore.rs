//! Restores a payment shard from a backup. The restore carries out all decisions at stock before the cluster starts, so
//! the shard has no unfinished transactions and an empty outbox.

use super::holds::Expiries;
use super::orders::{self, OrderRecord};
use super::records::{CartPayments, CartRef, User, cart_key, cart_of_key};
use super::{CARTS, Outcome, Payments, USERS, Users, index};
use crate::batch::{BATCHES, BatchRecord, store_batch};
use crate::ledger::{
    ADJUSTMENTS, Cart, Change, ColdRead, Entry, Ledger, OrderEvent, Posting, account_of_adjustment,
    decode_account, import_account,
};
use crate::machine::{decode, save};
use crate::restore::{Restorable, Shape};
use bytes::Bytes;
use kassa_contract::ledger::{Balance, LedgerAnswer, LedgerOp};
use kassa_contract::level::Level;
use kassa_contract::orders::{Locator, Order, OrderName, OrderState, Ref};
use kassa_contract::request::UserId;
use kassa_contract::v1::Adjusted;
use kassa_protocols::ids::{Ballot, Module, OpId, ShardNo, TxnId};
use kassa_protocols::placement::{shard_of, shard_of_hash};
use kassa_protocols::tables::State;

/// The placeholder transaction id of every restored order. No leader ever has the Paxos ballot zero, so the id cannot
/// be mistaken for that of a transaction in progress.
const FINISHED: TxnId = TxnId { shard: ShardNo(0), ballot: Ballot::ZERO, n: 0 };
/// The most orders that are read at a time.
const PAGE_ORDERS: usize = 4_096;

impl CartPayments {
    /// Whether the cart has a prepayment: money that was paid with `pay`, and that no checkout has used. Unlike
    /// [`Payments::is_prepaid`], this also counts a prepayment that is void because a batch of test data has
    /// overwritten its user.
    #[must_use]
    pub fn has_prepayment(&self) -> bool {
        self.payments.iter().any(|payment| !payment.refunded && payment.receipt.is_none())
    }
}

impl Payments {
    /// The order as it is now.
    pub fn find_order(state: &mut State, name: &OrderName) -> Option<Order> {
        state.peek(&orders::key(Ref::of(name))).map(|stored| decode::<OrderRecord>(&stored).order)
    }

    /// Lets an open hold expire before it is due, for a forced recovery (`kassa recover`).
    ///
    /// # Panics
    /// If the order is not held, or the outbox is full.
    pub fn expire_offline(&mut self, state: &mut State, name: &OrderName) {
        let record = orders::find(state, Ref::of(name)).filter(|it| it.order.state == OrderState::Held);
        let outcome = self.decide(state, &record.expect("the order is held"), OrderEvent::Expired);
        assert!(matches!(outcome, Outcome::Decided(..)), "the outbox has room");
    }

    /// The orders of a restored shard that are held.
    pub fn holds(state: &mut State) -> Vec<Order> {
        Self::first_holds(state, usize::MAX)
    }

    /// The `count` held orders of a restored shard that expire first.
    pub fn first_holds(state: &mut State, count: usize) -> Vec<Order> {
        let first: Vec<Ref> = Expiries::orders(state).take(count).collect();
        first.into_iter().filter_map(|order| Some(orders::find(state, order)?.order)).collect()
    }

    /// Each order's ref and encoded [`OrderRecord`], read one page at a time.
    pub fn stored_orders(state: &State) -> impl Iterator<Item = (Ref, Bytes)> {
        let records = index::scan(state, &[orders::ORDERS], &[], PAGE_ORDERS);
        records.map(|(key, stored)| (Ref(*key.last_chunk().expect("the key has a ref")), stored))
    }

    /// Whether money was paid for the cart in advance with `pay`, and still counts: no checkout has used it, and no
    /// batch of test data has overwritten the user since.
    pub fn is_prepaid(&self, state: &mut State, cart: &CartRef) -> bool {
        let found = self.user(state, &cart.user).zip(self.payments_of(state, cart).ok());
        found.is_some_and(|(user, mut record)| {
            record.standing(user.incarnation).is_some_and(|it| it.receipt.is_none())
        })
    }

    /// Refunds the money that was paid in advance for a cart that no longer exists, as a client's `cancel` would.
    /// Returns whether anything was refunded.
    pub fn return_prepayment(&mut self, state: &mut State, cart: &CartRef) -> bool {
        self.is_prepaid(state, cart)
            && matches!(self.cancel(state, OpId(0), cart), Ok(Outcome::Done(_)) | Err(Outcome::Done(_)))
    }

    pub fn forget_cart(state: &mut State, cart: &CartRef) {
        state.delete(cart_key(cart));
    }

    fn import_order_record(&mut self, state: &mut State, order: Order, previous: Option<Ref>, shape: Shape) {
        let at = Ref::of(&order.name);
        let reserved = order.payment.map(|_| (FINISHED, shape.shards));
        self.save_order(state, at, None, &OrderRecord { order, reserved, previous });
    }

    /// Applies a ledger entry to its order, unless the restored record already has that version of the order or a later
    /// one.
    fn replay_order(&mut self, state: &mut State, Posting { account, change, .. }: &Posting, shape: Shape) {
        if let Change::Placed(order) = change {
            // Each order links to its customer's previous order. A backup copies customers before orders. So if the
            // copy lacks this order, the customer's record is older than the order too, and its `newest_order` is the
            // right link.
            if orders::find(state, Ref::of(&order.name)).is_none() {
                let previous = self.user(state, &order.name.customer).and_then(|user| user.newest_order);
                self.import_order_record(state, Order::clone(order), previous, shape);
            }
        } else if let Change::Decided(decision) = change {
            let at = Ref::of(&OrderName { customer: UserId(account.clone()), id: decision.order.clone() });
            let Some(mut record) = orders::find(state, at).filter(|it| it.order.version < decision.version)
            else {
                return;
            };
            if let Some(time) = record.order.expires_at {
                Expiries::remove(state, time, at);
            }
            let before = record.order.clone();
            decision.apply(&mut record.order);
            self.save_order(state, at, Some(&before), &record);
        }
    }
}

/// Saves a cart's payments without their idempotency keys. If the restore leaves out carts, the record is kept only if
/// it has money that was paid in advance of a checkout, since that money has to be refunded.
fn import_cart(
    state: &mut State,
    user: UserId,
    Cart { id, incarnation, closed, payments }: Cart,
    shape: Shape,
) {
    let key = cart_key(&CartRef { user, order: id, incarnation });
    let record = CartPayments { incarnation, payments, closed, ..CartPayments::default() };
    if shape.keeps_carts || record.has_prepayment() {
        save(state, &key, &record);
    } else if state.peek(&key).is_some() {
        state.delete(key);
    }
}

impl Restorable for Payments {
    const MODULE: Module = Module::Payment;
    const SCANNED: &[u8] = &[BATCHES, USERS, orders::ORDERS, ADJUSTMENTS, CARTS];

    fn with_ledger(ledger: Ledger) -> Self {
        Self { ledger, ..Self::default() }
    }

    fn home(key: &[u8], shards: u16) -> ShardNo {
        match key[0] {
            USERS => shard_of(&key[1..], shards),
            ADJUSTMENTS => shard_of(account_of_adjustment(key), shards),
            CARTS => shard_of(cart_of_key(key).expect("the key names a cart").0.0.as_bytes(), shards),
            _ => {
                let order = Locator::Ref(Ref(*key.last_chunk().expect("the key has a ref")));
                shard_of_hash(order.customer_hash(), shards)
            }
        }
    }

    fn level_of(key: &[u8], stored: &[u8]) -> Level {
        match key[0] {
            USERS if !decode_account::<User>(stored).0.balances.is_empty() => Level::COMMERCE,
            ADJUSTMENTS => {
                let adjusted: Adjusted = decode(stored);
                adjusted.own_level().max(adjusted.adjustment.own_level())
            }
            orders::ORDERS => decode::<OrderRecord>(stored).order.level(),
            _ => Level::LEDGER,
        }
    }

    fn import(&mut self, state: &mut State, key: Bytes, stored: Bytes, shape: Shape) -> u64 {
        match key[0] {
            USERS => import_account(state, &key, &stored, |user: User| user),
            ADJUSTMENTS => state.install(key, Some(stored)),
            CARTS => {
                let (user, order) = cart_of_key(&key).expect("the key names a cart");
                let record: CartPayments = decode(&stored);
                let cart = Cart::of(
                    &CartRef { user: user.clone(), order, incarnation: record.incarnation },
                    &record,
                );
                let round = cart.receipt().map_or(0, |receipt| receipt.txn.ballot.round);
                import_cart(state, user, cart, shape);
                return round;
            }
            _ => {
                let OrderRecord { order, previous, .. } = decode(&stored);
                self.import_order_record(state, order, previous, shape);
            }
        }
        0
    }

    fn import_batch(&mut self, state: &mut State, batch: &BatchRecord) {
        if !self.has_batch(batch) {
            store_batch(state, self.batches_like(batch), batch);
        }
    }

    fn replay(&mut self, state: &mut State, entry: Entry, is_scanned: bool, shape: Shape) {
        if !is_scanned {
            if let Some((user, cart)) = entry.cart() {
                import_cart(state, UserId(user.clone()), cart.clone(), shape);
            } else if let Some(posting) = entry.posting() {
                self.replay_order(state, posting, shape);
            }
        }
        self.ledger.replay::<Users>(state, entry, |before, posting| {
            let Balance::Wallet { incarnation, credit, kept } = posting.balance else {
                unreachable!("the accounts of payment are wallets")
            };
            let placed =
                if let Change::Placed(order) = &posting.change { Some(Ref::of(&order.name)) } else { None };
            let (previous, balances) =
                before.map(|user| (user.newest_order, user.balances)).unwrap_or_default();
            let mut user = User { incarnation, credit, kept, newest_order: placed.or(previous), balances };
            if let currency @ Some(_) = posting.change.currency() {
                user.set_balance(currency, posting.currency_balance);
            }
            user
        });
    }

    fn answer_offline(&mut self, state: &mut State, op: LedgerOp) -> Result<LedgerAnswer, Box<ColdRead>> {
        if let LedgerOp::Advance(time) = op {
            self.ledger.advance(time);
        }
        self.read_ledger(state, &op).into_result()
    }
}
