//! Stock: items, and the units that are reserved for checkouts in progress.
//!
//! A reservation is granted for all of its lines or for none. It does not lock the item: the reserved units leave
//! `available`, and other checkouts use the rest. Only in the blocking commit, a textbook two-phase commit that exists
//! for comparison, do others wait until the item has no reserved units.
//!
//! Each payment shard sends a *watermark*, which is a transaction id. Every transaction below the watermark is either
//! confirmed here already or will never be charged. So stock releases the unconfirmed reservations below the watermark,
//! and forgets the confirmed ones.
//!
//! A reservation records each item's incarnation, and has no effect on an item that a batch of test data has
//! overwritten since.
//!
//! # Layout
//! - `commands`, `queries` and `item`: what a shard logs, answers and stores.
//! - `reservations`: the open reservations and the watermarks.
//! - `adjust` and `deliveries`: the writes of `/v1`, and the moves that payment's outbox asks for.
//! - `history`: the log's commands in words, for operators.
//! - `restore` and `recovery`: changes made while no pod runs.

mod adjust;
mod commands;
mod deliveries;
mod history;
mod item;
mod queries;
mod recovery;
mod reservations;
mod restore;

pub use commands::{Command, Outcome, Prices, Purpose, Quotes, Reserved, Txns, Units};
pub use history::History;
pub use item::Item;
pub use queries::Query;
pub use reservations::Reservation;
pub use restore::Owed;

use super::batch::{BATCHES, BatchRecord, Load, newest_covering, store_batch};
use super::context::{Context, View};
use super::delivery;
use super::ledger::{self, Accounts, Before, Body, Change, ColdRead, Ledger, Move, Sale, decode_account};
use super::machine::{Key, Machine, Records, decode, from_pages, key_in, to_pages};
use super::record::txn_key;
use kassa_contract::items::{LocationId, LocationUnits, StockAccount, split_account};
use kassa_contract::ledger::{Account, AccountId, Balance, DeliveryNo, LedgerOp};
use kassa_contract::money::Money;
use kassa_contract::orders::Actor;
use kassa_contract::request::{Answer, ItemId, Refusal, batch_index};
use kassa_contract::v1::Declined;
use kassa_protocols::breaks;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Incarnation, OpId, ShardNo, TxnId};
use kassa_protocols::tables::State;
use reservations::{PURPOSES, RESERVATIONS, Reservations, WATERMARKS};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

const ITEMS: u8 = b'i';

/// The reserved units of one item.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ReservedLine {
    pub item: StockAccount,
    pub incarnation: Incarnation,
    pub units: u64,
}

/// The state machine of a stock shard.
#[derive(Debug, Default)]
pub struct Stock {
    items: Items,
    open: Reservations,
    /// For each payment shard, the number of the last delivery from its outbox that this shard has applied. A resent
    /// delivery is recognized by its number, and skipped.
    marks: BTreeMap<ShardNo, DeliveryNo>,
    ledger: Ledger,
}

/// The batches of test items in this shard's log.
#[derive(Debug, Default)]
struct Items(Vec<BatchRecord>);

impl Accounts for Items {
    type Record = Item;
    const TABLE: u8 = ITEMS;

    fn current(&self, id: &AccountId, own: Option<Item>) -> Option<Item> {
        if own.as_ref().is_some_and(|item| item.kept) {
            return own;
        }
        load(own, batch_index(id).and_then(|index| newest_covering(&self.0, index)))
    }

    fn balance(item: &Item) -> (Balance, u64) {
        let Item { incarnation, price, reserved, held, kept, .. } = *item;
        (Balance::Item { incarnation, price, on_hand: item.on_hand(), held, kept }, reserved)
    }

    fn extend(account: &mut Account, item: Item) {
        (account.committed, account.listing) =
            (item.committed, item.listing.map(|it| *it).unwrap_or_default());
    }

    fn add_locations(&self, view: &mut impl View, account: &mut Account) {
        let read = |id: &LocationId| {
            let key = item_key(&ItemId(account.id.clone()).at(id));
            let (Item { available, reserved, held, committed, .. }, chain) =
                view.read(&key, decode_account)?;
            Some(LocationUnits {
                id: id.clone(),
                version: chain.version,
                available,
                reserved,
                held,
                committed,
            })
        };
        account.locations = account.listing.locations.iter().filter_map(read).collect();
    }
}

/// The key of an item's record.
#[must_use]
pub fn item_key(item: &StockAccount) -> Key {
    key_in(ITEMS, &[item.0.as_bytes()])
}

/// Returns an item's current state, given its stored record (`own`) and the newest `batch` of test data that includes
/// its id. A batch that is newer than the record resets the item, unless `/v1` has used the item (`kept`).
#[must_use]
pub fn load(own: Option<Item>, batch: Option<&BatchRecord>) -> Option<Item> {
    match (own, batch) {
        (Some(own), Some(batch)) if own.kept || own.incarnation >= batch.incarnation => Some(own),
        (_, Some(batch)) => match batch.load {
            Load::Items { stock, price, .. } => Some(Item::new(batch.incarnation, price, stock)),
            Load::Orders { .. } | Load::Users { .. } => {
                unreachable!("a stock shard logs batches of items only")
            }
        },
        (own, None) => own,
    }
}

impl Stock {
    /// The item's current state. It comes from the stored record, unless a newer batch of test data has overwritten the
    /// item.
    pub fn item(&self, view: &mut impl View, item: &ItemId) -> Option<Item> {
        self.items.current(&item.0, view.read(&item_key(item), |stored| decode_account(stored).0))
    }

    /// Finds an item, but never one of its locations. Locations are stored like items, under ids of a special form. The
    /// routes outside `/v1` accept any text as an id, and could otherwise reach them.
    fn existing(&self, view: &mut impl View, id: &ItemId) -> Result<Item, Refusal> {
        self.item(view, id).filter(|_| id.parent().is_none()).ok_or_else(|| Refusal::ItemNotFound(id.clone()))
    }

    /// The refusal for an account that does not exist, which is an item or one of its named locations.
    fn unknown_account(&self, view: &mut impl View, id: &StockAccount) -> Refusal {
        let (sku, location) = split_account(&id.0);
        let unknown_item = self.existing(view, &sku.into()).err();
        unknown_item.unwrap_or_else(|| Declined::LocationNotFound(sku.into(), location.into()).into())
    }

    fn check_for_sale(&self, view: &mut impl View, id: &StockAccount, account: &Item) -> Result<(), Refusal> {
        match id.parent() {
            Some(sku) if !self.existing(view, &sku)?.is_for_sale() => Err(Declined::NotForSale(sku).into()),
            None if !account.is_for_sale() => Err(Declined::NotForSale(id.clone()).into()),
            Some(_) | None => Ok(()),
        }
    }

    /// Whether this shard has logged the batch of test data, or a newer one that overwrites all of it.
    #[must_use]
    pub fn has_batch(&self, batch: &BatchRecord) -> bool {
        self.items.0.iter().any(|known| known.stands_for(batch))
    }

    /// The unconfirmed reservations in the order of their ids, each with its items.
    pub fn held(&self) -> impl Iterator<Item = (TxnId, impl Iterator<Item = &ItemId>)> {
        self.open
            .iter()
            .filter(|(_, reservation)| !reservation.sold)
            .map(|(txn, reservation)| (*txn, reservation.lines.iter().map(|line| &line.item)))
    }

    /// The number of remembered reservations, confirmed or not.
    #[must_use]
    pub fn open(&self) -> usize {
        self.open.len()
    }

    /// The number of lines in all unconfirmed reservations.
    #[must_use]
    pub fn held_lines(&self) -> usize {
        self.held().map(|(_, items)| items.count()).sum()
    }

    #[must_use]
    pub fn is_held(&self, txn: TxnId) -> bool {
        self.open.get(txn).is_some_and(|reservation| !reservation.sold)
    }

    fn save(&mut self, view: &mut State, id: &StockAccount, item: &Item, change: Option<Change>) {
        let (_, before) = self.items.read(view, &id.0);
        self.save_after(view, id, &before, item, change);
    }

    fn save_after(
        &mut self,
        view: &mut State,
        id: &StockAccount,
        before: &Before,
        item: &Item,
        change: Option<Change>,
    ) {
        assert!(item.on_hand() <= item::ON_HAND_MAX, "the bound of stock holds");
        self.ledger.post_after::<Items>(view, &id.0, before, item, change);
    }

    /// Runs a rule whose ledger entries name `actor`.
    fn acting_as(
        &mut self,
        actor: Option<Actor>,
        rule: impl FnOnce(&mut Self) -> Result<Answer, Refusal>,
    ) -> Outcome {
        self.ledger.actor = actor;
        let result = rule(self);
        self.ledger.actor = None;
        result.into()
    }

    fn create(&mut self, view: &mut State, item: &ItemId, price: Money) -> Outcome {
        if self.item(view, item).is_none() {
            self.save(view, item, &Item::new(Incarnation(0), price, 0), None);
        }
        Outcome::Done(Answer::ItemCreated(item.clone()))
    }

    fn add(&mut self, cx: &mut Context, key: OpId, id: &ItemId, units: u64) -> Result<Answer, Refusal> {
        let item = self.existing(cx.records, id)?;
        cx.once(key, item.incarnation, |cx| {
            item.check_room(units.into())?;
            let available = item.available + units;
            self.save(cx.records, id, &Item { available, ..item }, Some(Change::UnitsAdded(units)));
            Ok(Answer::Stock { item: id.clone(), stock: available })
        })
    }

    fn subtract(&mut self, cx: &mut Context, key: OpId, id: &ItemId, units: u64) -> Result<Answer, Refusal> {
        let item = self.existing(cx.records, id)?;
        cx.once(key, item.incarnation, |cx| {
            let available =
                item.available.checked_sub(units).ok_or_else(|| Refusal::OutOfStock(id.clone()))?;
            self.save(cx.records, id, &Item { available, ..item }, Some(Change::UnitsTaken(units)));
            Ok(Answer::Stock { item: id.clone(), stock: available })
        })
    }

    fn load(&mut self, view: &mut State, batch: &BatchRecord) -> Outcome {
        if !self.has_batch(batch) {
            store_batch(view, &mut self.items.0, batch);
            self.ledger.append(view, Body::Batch(batch.clone()));
        }
        Outcome::Acknowledged
    }

    /// Why a reservation of these lines would be refused now, if it would be. A repeat of a granted reservation is never refused.
    pub fn refusal(
        &self,
        view: &mut State,
        txn: TxnId,
        lines: &[(StockAccount, u64)],
        purpose: Option<&Purpose>,
    ) -> Option<Refusal> {
        let is_order = purpose.is_some_and(Purpose::is_order);
        let refusal = lines.iter().find_map(|(id, units)| self.check_line(view, id, *units, is_order).err());
        refusal.filter(|_| self.open.get(txn).is_none())
    }

    /// Finds the account of a line, and checks that it could supply the units if all other reservations were released.
    fn check_line(
        &self,
        view: &mut State,
        id: &StockAccount,
        units: u64,
        is_order: bool,
    ) -> Result<(Item, Before), Refusal> {
        let (Some(item), before) = self.items.read(view, &id.0) else {
            return Err(self.unknown_account(view, id));
        };
        // A purchase asks for zero units if it takes them all over from a hold that it replaces, and needs only the
        // price. That is allowed even if the item is no longer for sale.
        if units > 0 {
            self.check_for_sale(view, id, &item)?;
        }
        if item.available + item.reserved < units {
            let with_held = || Declined::OutOfStock { item: id.clone(), held: item.held }.into();
            return Err(if is_order { with_held() } else { Refusal::OutOfStock(id.clone()) });
        }
        Ok((item, before))
    }

    fn reserve(
        &mut self,
        view: &mut State,
        txn: TxnId,
        lines: &[(StockAccount, u64)],
        exclusive: bool,
        purpose: Option<&Purpose>,
    ) -> Result<Outcome, Refusal> {
        let is_order = purpose.is_some_and(Purpose::is_order);
        if let Some(reservation) = self.open.get(txn) {
            return Ok(self.grant(view, &reservation.lines, &[], purpose));
        }
        if self.open.is_fenced(txn) {
            return Ok(Outcome::Fenced);
        }
        let mut items = SmallVec::<(Item, Before), 2>::new();
        let mut busy = false;
        for (id, units) in lines {
            let (item, before) = self.check_line(view, id, *units, is_order)?;
            busy |= !item.covers(*units, exclusive);
            items.push((item, before));
        }
        if busy {
            return Ok(Outcome::Busy);
        }
        let mut reserved = Reserved::with_capacity(lines.len());
        for ((id, units), (item, before)) in lines.iter().zip(&mut items) {
            item.available -= units;
            item.reserved += units;
            item.kept |= is_order;
            // Tests can switch on this deliberate bug. It loses a unit in one transaction of a thousand, chosen by
            // hash so that all replicas agree.
            let hits = || xxh3_64(&txn_key(RESERVATIONS, txn)).is_multiple_of(1_000);
            if breaks::is("lost-unit") && item.available > 0 && hits() {
                item.available -= 1;
            }
            self.save_after(view, id, before, item, None);
            reserved.push(ReservedLine { item: id.clone(), incarnation: item.incarnation, units: *units });
        }
        let granted = self.grant(view, &reserved, &items, purpose);
        self.open.insert(txn, Reservation { sold: false, lines: reserved, purpose: purpose.cloned() });
        Ok(granted)
    }

    /// Builds the answer to a successful reservation. A purchase of `/v1` gets the items' prices. A cart's
    /// checkout gets the items' incarnations, because a batch of test data may overwrite an item before the sale is
    /// confirmed. That cannot happen to an item that `/v1` has used.
    ///
    /// `read` has the lines' accounts if the caller has read them, and is empty otherwise.
    fn grant(
        &self,
        view: &mut State,
        lines: &[ReservedLine],
        read: &[(Item, Before)],
        purpose: Option<&Purpose>,
    ) -> Outcome {
        let currency = match purpose {
            Some(Purpose::Cart(_)) | None => return Outcome::Granted(lines.into()),
            Some(Purpose::Order(_)) => None,
            Some(Purpose::OrderIn(_, currency)) => Some(*currency),
        };
        let mut price = |index: usize| match (lines[index].item.parent(), read.get(index)) {
            (None, Some((item, _))) => item.price_in(currency),
            (sku, _) => self.item(view, sku.as_ref().unwrap_or(&lines[index].item))?.price_in(currency),
        };
        match (0..lines.len()).map(&mut price).collect() {
            Some(prices) => Outcome::Priced(prices),
            None => Outcome::Quoted((0..lines.len()).map(price).collect()),
        }
    }

    /// Takes a reservation's units out of `reserved`. With `confirmed`, the units are sold, held or committed.
    /// Otherwise they are available again.
    fn resolve(
        &mut self,
        view: &mut State,
        lines: &[ReservedLine],
        confirmed: Option<(TxnId, Option<&Purpose>)>,
    ) {
        for &ReservedLine { item: ref id, incarnation, units } in lines {
            let change = confirmed.map(|(txn, purpose)| match purpose {
                Some(Purpose::Order(cause) | Purpose::OrderIn(cause, _)) => {
                    Change::Moved { cause: Move::clone(cause), units, left: 0 }
                }
                Some(Purpose::Cart(cart)) => Change::Sold(Sale { txn, units, cart: Some(cart.clone()) }),
                None => Change::Sold(Sale { txn, units, cart: None }),
            });
            let is_same_incarnation = |item: &Item| item.incarnation == incarnation;
            let (item, before) = self.items.read(view, &id.0);
            let Some(mut item) = item.filter(is_same_incarnation) else {
                if let Some(Change::Sold(sale)) = change {
                    self.ledger.append(view, Body::VoidedSale(id.clone(), sale));
                }
                continue;
            };
            item.reserved =
                item.reserved.checked_sub(units).expect("a held reservation's units are reserved");
            match &change {
                None => item.available += units,
                Some(Change::Moved { units: 0, .. }) => continue,
                Some(Change::Moved { cause, .. }) => {
                    item.available += units;
                    item.shift(units, cause.kind.route());
                }
                Some(_) => {}
            }
            self.save_after(view, id, &before, &item, change);
        }
    }

    fn confirm(&mut self, view: &mut State, txns: &[TxnId]) {
        for txn in txns {
            let Some(reservation) = self.open.get_mut(*txn) else { continue };
            if !reservation.sold {
                reservation.sold = true;
                let (lines, purpose) = (reservation.lines.clone(), reservation.purpose.take());
                self.resolve(view, &lines, Some((*txn, purpose.as_ref())));
            }
        }
    }

    fn release(&mut self, view: &mut State, txn: TxnId) {
        let Some(reservation) = self.open.get(txn) else { return };
        if reservation.sold {
            return;
        }
        let reservation = self.open.remove(txn).expect("just found");
        self.resolve(view, &reservation.lines, None);
    }

    /// Ends one payment shard's reservations whose transaction ids are below `watermark`. By sending the watermark,
    /// payment has promised never to charge the unconfirmed ones, so their units are released.
    fn raise_watermark(&mut self, view: &mut State, watermark: TxnId) -> Outcome {
        while let Some(reservation) = self.open.pop_below(watermark) {
            if !reservation.sold {
                self.resolve(view, &reservation.lines, None);
            }
        }
        Outcome::Acknowledged
    }
}

impl Machine for Stock {
    type Command = Command;
    type Query = Query;
    type Outcome = Outcome;
    const DEFERRED: &[u8] = &[RESERVATIONS, WATERMARKS, PURPOSES, delivery::TABLE, ledger::HEAD];

    fn apply(&mut self, cx: &mut Context, command: &Command) -> Outcome {
        match command {
            Command::Create { key: _, item, price } => self.create(cx.records, item, *price),
            Command::Add { key, item, units } => self.add(cx, *key, item, *units).into(),
            Command::Subtract { key, item, units } => self.subtract(cx, *key, item, *units).into(),
            Command::AddBy { key, item, units, actor } => {
                self.acting_as(Some(actor.clone()), |stock| stock.add(cx, *key, item, *units))
            }
            Command::SubtractBy { key, item, units, actor } => {
                self.acting_as(Some(actor.clone()), |stock| stock.subtract(cx, *key, item, *units))
            }
            Command::Load(batch) => self.load(cx.records, batch),
            Command::Reserve { txn, lines, watermark } | Command::Lock { txn, lines, watermark } => {
                self.raise_watermark(cx.records, *watermark);
                self.reserve(cx.records, *txn, lines, matches!(command, Command::Lock { .. }), None)
                    .unwrap_or_else(Outcome::Refused)
            }
            Command::ReserveFor { txn, lines, watermark, purpose } => {
                self.raise_watermark(cx.records, *watermark);
                self.reserve(cx.records, *txn, lines, false, Some(purpose)).unwrap_or_else(Outcome::Refused)
            }
            Command::Put { key, row } => self.acting_as(row.actor.clone(), |stock| stock.put(cx, *key, row)),
            Command::Adjust { item, adjustment } => {
                self.acting_as(adjustment.actor.clone(), |stock| stock.adjust(cx.records, item, adjustment))
            }
            Command::Deliver { payment, deliveries } => self.deliver(cx.records, *payment, deliveries),
            Command::Clock(time) => {
                self.ledger.advance(*time);
                self.query(cx.records, &Query::Ledger(LedgerOp::Head))
            }
            Command::Trim(before) => {
                self.ledger.trim(cx.records, *before);
                self.query(cx.records, &Query::Ledger(LedgerOp::Head))
            }
            Command::Confirm { txns, watermark } => {
                self.confirm(cx.records, txns);
                self.raise_watermark(cx.records, *watermark)
            }
            Command::ConfirmAll { txns, watermarks } => {
                self.confirm(cx.records, txns);
                for watermark in watermarks {
                    self.raise_watermark(cx.records, *watermark);
                }
                Outcome::Acknowledged
            }
            Command::Release { txns, watermark } => {
                txns.iter().for_each(|txn| self.release(cx.records, *txn));
                self.raise_watermark(cx.records, *watermark)
            }
            Command::Watermark(watermark) => self.raise_watermark(cx.records, *watermark),
            Command::Find(item) => self.query(cx.records, &Query::Item(item.clone())),
            Command::Nothing => Outcome::Acknowledged,
        }
    }

    fn query(&self, view: &mut impl View, query: &Query) -> Outcome {
        self.answer(view, query).unwrap_or_else(Outcome::Refused)
    }

    fn cold_read(outcome: &Outcome) -> Option<&ColdRead> {
        if let Outcome::Cold(read) = outcome { Some(read) } else { None }
    }

    fn rebuild(&mut self, view: &State) {
        self.ledger = Ledger::load(view);
        self.items.0 = view.scan(&[BATCHES]).into_iter().map(|(_, stored)| decode(&stored)).collect();
        self.open = Reservations::read(view);
        self.marks = from_pages(delivery::TABLE, view).into_iter().collect_tree();
    }

    fn deferred(&self) -> Records {
        self.open
            .records()
            .into_iter()
            .chain(to_pages(delivery::TABLE, &self.marks))
            .chain(self.ledger.record())
            .collect_tree()
    }
}

#[cfg(test)]
mod tests;
