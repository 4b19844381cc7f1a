//! Generates the requests of cluster level 3: currencies, shipping, holds that change, limits and locations.
//!
//! They use the same customers, items and orders as the older requests. Discounts, taxes and wallet parts are
//! small enough for the lowest price, so a purchase's amounts are valid or invalid whatever its prices are.

use super::Workload;
use super::v1::{PRICE_MAX, few_ids, own_id};
use crate::shop::{LOCATIONS, Record};
use crate::v1::pricing::{CURRENCIES, PRICE_COINS, coins};
use kassa_contract::currency::{Amounts, Currency};
use kassa_contract::items::{LocationId, split_account};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    LineName, Locator, Order, OrderName, OrderState, Purchase, PurchaseLine, Ref, RefundRequest, Returned,
    ShipmentRequest, Terms,
};
use kassa_contract::request::{ItemId, Op, UserId};
use kassa_contract::v1::{Declined, ItemRow, Recount, StockAdjustment, V1Op, WalletAdjustment};
use kassa_protocols::collect::CollectTree;
use rand::{Rng, RngExt};
use smol_str::{SmolStr, format_smolstr};
use std::collections::BTreeSet;

/// A request about an order chooses among this many of the orders that answers have shown last.
const ORDERS_IN_PLAY: usize = 3;
/// The largest discount, tax or wallet part. Four of them together are below the lowest price.
const SMALL_COINS_MAX: u64 = 24;
/// By how many seconds a hold is extended. The first changes nothing, and the last is too long.
const EXTENSION_SECONDS: [i64; 6] = [-1, 1, 2, 3_600, 3_600, 30 * 86_400];

#[derive(Debug)]
pub(super) struct Commerce {
    /// The currency of most purchases, with its decimals.
    usual: (Currency, u8),
    /// How many of the shop's items were given prices, and how many of its users were given money.
    listed_items: usize,
    funded_users: usize,
}

impl Workload {
    /// Lets clients use the writes of cluster level 3 from now on, if they use `/v1` already.
    pub fn open_commerce(&mut self, rng: &mut impl Rng) {
        if self.is_v1_open && self.commerce.is_none() && self.left > 0 {
            self.commerce =
                Some(Commerce { usual: one_of(&CURRENCIES, rng), listed_items: 0, funded_users: 0 });
            // This item begins without a price in the unnamed currency.
            self.errands.push_back(V1Op::PutItem(plain_row(ItemId(own_id(rng)))).into());
            for _ in 0..ORDERS_IN_PLAY {
                let op = self.change_older_hold(rng);
                self.errands.extend(op.map(Op::from));
            }
        }
    }

    /// Extends or replaces a hold from before the upgrade. No item has currencies or locations yet.
    fn change_older_hold(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let hold = self.shown_order(|order| order.state == OrderState::Held, rng)?;
        if rng.random() {
            return self.extension(hold, rng);
        }
        let (_, old) = self.shop.placed().find(|(_, it)| it.name == hold.name)?;
        let mut new = Purchase { replaces: Some(hold.name.id.clone()), ship: true, ..old.clone() };
        new.name.id = format!("after-{}", hold.name.id).into();
        new.lines[0].quantity = rng.random_range(1..4);
        Some(V1Op::Purchase(new.into()))
    }

    pub(super) fn of_commerce(&mut self, rng: &mut impl Rng) -> Option<V1Op> {
        if let Some(op) = self.prepare_account(rng) {
            return Some(op);
        }
        if self.has_debts
            && rng.random_ratio(1, 3)
            && let Some(op) = self.of_debts(rng)
        {
            return Some(op);
        }
        if self.has_corrections
            && rng.random_ratio(2, 5)
            && let Some(op) = self.of_corrections(rng)
        {
            return Some(op);
        }
        let is_held = |order: &Order| order.state == OrderState::Held;
        Some(match rng.random_range(0..100) {
            0..24 => V1Op::Purchase(self.new_purchase(None, rng)?.into()),
            24..38 => V1Op::Purchase(self.new_purchase(Some(self.shown_order(is_held, rng)?), rng)?.into()),
            38..46 => self.extension(self.shown_order(is_held, rng)?, rng)?,
            46..50 => V1Op::Capture(locate(self.shown_order(is_held, rng)?, rng), Some("ch_1".to_owned())),
            50..61 => shipment(self.shown_order(has_units_to_ship, rng)?, rng),
            61..70 => self.refund_of(self.shown_order(has_units_to_ship, rng)?, true, rng),
            70..75 => self.refund_of(self.shown_order(|it| !it.shipments.is_empty(), rng)?, false, rng),
            75..79 => self.refund_of(self.shown_order(|it| it.state == OrderState::Paid, rng)?, false, rng),
            79..90 => self.count_or_transfer(rng)?,
            90..96 => self.relisting(rng)?,
            _ => {
                let user = self.shop.users[self.made_user(rng)?].clone();
                let (currency, sign) = (self.some_currency(rng)?, one_of(&[1, 1, -1], rng));
                self.deposit(user, currency, sign, rng)
            }
        })
    }

    /// Gives the next item prices and a stocked location, or the next customer money in the usual currency.
    fn prepare_account(&mut self, rng: &mut impl Rng) -> Option<V1Op> {
        let commerce = self.commerce.as_mut()?;
        while let Some(item) = self.shop.items.get(commerce.listed_items) {
            commerce.listed_items += 1;
            if item.id.index().is_none() {
                let adjustment = Some(self.supply(LOCATIONS[1]));
                let prices = Some(some_prices(rng));
                return Some(V1Op::PutItem(ItemRow { prices, adjustment, ..plain_row(item.id.clone()) }));
            }
        }
        while let Some(user) = self.shop.users.get(commerce.funded_users) {
            commerce.funded_users += 1;
            if user.index().is_none() {
                let usual = commerce.usual;
                return Some(self.deposit(user.clone(), usual, 1, rng));
            }
        }
        None
    }

    /// Sometimes queues a request that removes the cause of a refusal, so that the shop keeps selling.
    pub(super) fn remedy(&mut self, record: usize, rng: &mut impl Rng) {
        if self.commerce.is_none() || self.left == 0 || rng.random_bool(0.5) {
            return;
        }
        let op = match self.shop.history[record].declined() {
            Some(Declined::NotForSale(sku)) => {
                V1Op::PutItem(ItemRow { for_sale: Some(true), ..plain_row(sku.clone()) })
            }
            Some(Declined::NoPrice(sku, Some(_))) => {
                V1Op::PutItem(ItemRow { prices: Some(some_prices(rng)), ..plain_row(sku.clone()) })
            }
            Some(Declined::OutOfStock { item, .. }) => {
                let (sku, location) = split_account(&item.0);
                V1Op::AdjustStock(sku.into(), self.supply(location))
            }
            _ => return,
        };
        self.errands.push_back(op.into());
    }

    /// The final reads of all balances and locations. They are PUTs that change no amount, because an operation
    /// that only reads an account must name its shard, which clients do not know.
    pub(super) fn account_reads(&self) -> Vec<Op> {
        let users = self.shop.users.iter().filter(|user| user.index().is_none());
        let items = self.shop.items.iter().filter(|item| item.id.index().is_none());
        let of_users = users.map(|user| V1Op::PutCustomer(user.clone(), None));
        let of_items = items.map(|item| V1Op::PutItem(plain_row(item.id.clone())));
        of_users.chain(of_items).filter(|_| self.commerce.is_some()).map(Op::from).collect()
    }

    fn new_id(&self) -> SmolStr {
        format_smolstr!("new-{}", self.shop.history.len())
    }

    fn some_currency(&self, rng: &mut impl Rng) -> Option<(Currency, u8)> {
        Some(if rng.random_ratio(3, 4) { self.commerce.as_ref()?.usual } else { one_of(&CURRENCIES, rng) })
    }

    /// Picks an order that satisfied `is_fit` in its newest answer, or sometimes any recent order.
    pub(super) fn shown_order(&self, is_fit: impl Fn(&Order) -> bool, rng: &mut impl Rng) -> Option<&Order> {
        let mut shown =
            self.shop.history.iter().rev().filter_map(Record::order).filter(|it| !it.lines.is_empty());
        if rng.random_ratio(1, 6) {
            return shown.nth(rng.random_range(0..2 * ORDERS_IN_PLAY));
        }
        let mut outdated = BTreeSet::new();
        let fitting = shown.filter(|&order| {
            outdated.extend(&order.replaces);
            outdated.insert(&order.name.id) && is_fit(order)
        });
        fitting.take(rng.random_range(1..=ORDERS_IN_PLAY)).last()
    }

    /// A purchase under a new id. If it replaces a hold, it keeps most of the hold's items in new quantities.
    fn new_purchase(&self, replaced: Option<&Order>, rng: &mut impl Rng) -> Option<Purchase> {
        let customer =
            replaced.map_or(&self.shop.users[self.made_user(rng)?], |it| &it.name.customer).clone();
        let (currency, decimals) = self.some_currency(rng).filter(|_| rng.random_ratio(3, 4)).unzip();
        let kept = replaced.iter().flat_map(|it| &it.lines).filter(|it| it.stock && rng.random_ratio(3, 4));
        let mut places: Vec<_> = kept.map(|line| (line.sku.clone(), line.location.clone())).collect();
        while places.is_empty() || places.len() < 3 && rng.random_ratio(1, 3) {
            places.push((self.item_id(self.own_or_made_item(rng)?), some_location(rng)));
        }
        let price = decimals.map_or(self.unit, |decimals| coins(rng.random_range(PRICE_COINS), decimals));
        let line = |(sku, location)| PurchaseLine {
            sku,
            quantity: rng.random_range(1..4),
            unit_price: rng.random_ratio(1, 4).then_some(price),
            stock: true,
            discount: small_amount(decimals, rng),
            tax: small_amount(decimals, rng),
            location,
            limit: rng.random_ratio(1, 3).then(|| rng.random_range(3..9)),
            tax_rate: None,
        };
        let mut lines: Vec<_> = places.into_iter().map(line).collect();
        if rng.random_ratio(1, 4) {
            let (sku, tax) = ("postage".into(), small_amount(decimals, rng));
            lines.push(PurchaseLine {
                sku,
                quantity: 1,
                unit_price: Some(price),
                tax,
                ..PurchaseLine::default()
            });
        }
        let terms = match rng.random_range(0..10) {
            0..2 => Terms::Wallet,
            2..4 => Terms::External { reference: Some("ch_1".to_owned()) },
            _ => Terms::Hold { seconds: one_of(&[1, 1, 2, 3_600], rng) },
        };
        let wallet_part = match decimals {
            _ if terms == Terms::Wallet => Money::ZERO,
            Some(_) => small_amount(decimals, rng),
            None => self.units(rng.random_range(0..2)),
        };
        let half_a_coin = decimals.filter(|_| rng.random_ratio(1, 40)).map(|decimals| coins(5, decimals + 1));
        let purchase = Purchase {
            name: OrderName { customer, id: self.new_id().as_str().into() },
            lines,
            discount: half_a_coin.unwrap_or_else(|| small_amount(decimals, rng)),
            expected_total: None,
            terms,
            currency,
            decimals: decimals.unwrap_or(0),
            tax_included: currency.is_some() && rng.random(),
            ship: rng.random_ratio(3, 4),
            metadata: rng
                .random_ratio(1, 5)
                .then(|| ("channel".to_owned(), "web".to_owned()))
                .into_iter()
                .collect_tree(),
            wallet_part,
            replaces: replaced.map(|hold| hold.name.id.clone()),
            ..Purchase::default()
        };
        Some(self.maybe_invoiced(self.maybe_with_rates(purchase, rng), rng))
    }

    /// Clients have no clock, so the new end counts from the last end that an answer has shown.
    fn extension(&self, order: &Order, rng: &mut impl Rng) -> Option<V1Op> {
        let shown = self.shop.history.iter().rev().filter_map(Record::order);
        let end = shown.filter(|it| it.name == order.name).find_map(|it| it.expires_at)?;
        let until = end.0.saturating_add_signed(1_000 * one_of(&EXTENSION_SECONDS, rng));
        Some(V1Op::Extend(locate(order, rng), LedgerTime(until)))
    }

    pub(super) fn refund_of(&self, order: &Order, unshipped: bool, rng: &mut impl Rng) -> V1Op {
        let (at, refund) = (locate(order, rng), self.some_refund(order, unshipped, rng));
        V1Op::Refund(at, self.maybe_with_taxes(order, refund, rng))
    }

    pub(super) fn some_amount(&self, order: &Order, rng: &mut impl Rng) -> Money {
        decimals_of(order).map_or(self.unit, |decimals| coins(rng.random_range(1..200), decimals))
    }

    pub(super) fn some_refund(&self, order: &Order, unshipped: bool, rng: &mut impl Rng) -> RefundRequest {
        let lines = some_lines(order, rng).into_iter();
        let lines: Vec<_> = lines
            .map(|(name, quantity)| (name, Returned { quantity, restock: rng.random_ratio(2, 3) }))
            .collect();
        let decimals = decimals_of(order);
        let has_amount = lines.is_empty() && !unshipped || rng.random_ratio(1, 6);
        RefundRequest {
            id: few_ids(12, rng),
            lines,
            amount: has_amount.then(|| self.some_amount(order, rng)),
            reason: "unwanted".to_owned(),
            tax: decimals.filter(|_| has_amount && rng.random()).map(|_| small_amount(decimals, rng)),
            unshipped,
            to_wallet: rng.random_ratio(1, 4),
            ..RefundRequest::default()
        }
    }

    fn supply(&self, location: &str) -> StockAdjustment {
        let (units, reason) = (Recount::By(self.plan.plenty.cast_signed()), "warehouse".to_owned());
        StockAdjustment { id: self.new_id(), units, reason, location: location.into(), ..Default::default() }
    }

    fn count_or_transfer(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let (sku, location) = (self.item_id(self.own_or_made_item(rng)?), some_location(rng));
        let target = one_of(&LOCATIONS, rng);
        let adjustment = if target != location && rng.random_ratio(2, 3) {
            StockAdjustment {
                units: Recount::By(rng.random_range(1..6)),
                from: Some(location),
                ..self.supply(target)
            }
        } else {
            StockAdjustment {
                units: Recount::To(rng.random_range(0..=2 * self.plan.plenty)),
                ..self.supply(&location)
            }
        };
        Some(V1Op::AdjustStock(sku, adjustment))
    }

    fn relisting(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let item = &self.shop.items[self.own_or_made_item(rng)?];
        let price = (item.is_repriced && rng.random()).then(|| self.units(rng.random_range(1..=PRICE_MAX)));
        let mut prices = some_prices(rng);
        prices.retain(|_, _| rng.random_ratio(3, 4));
        Some(V1Op::PutItem(ItemRow {
            price: price.unwrap_or_default(),
            keeps_price: price.is_none(),
            prices: rng.random_bool(0.5).then_some(prices),
            for_sale: one_of(&[None, None, Some(true), Some(false)], rng),
            locations: [one_of(&LOCATIONS[1..], rng).into()].into(),
            ..plain_row(item.id.clone())
        }))
    }

    fn deposit(
        &self,
        user: UserId,
        (currency, decimals): (Currency, u8),
        sign: i128,
        rng: &mut impl Rng,
    ) -> V1Op {
        let delta = sign * coins(rng.random_range(1..3_000), decimals).to_units();
        let it = WalletAdjustment {
            id: self.new_id(),
            delta,
            reason: "gift card".to_owned(),
            currency: Some(currency),
            actor: None,
        };
        if rng.random() { V1Op::AdjustWallet(user, it) } else { V1Op::PutCustomer(user, Some(it)) }
    }
}

pub(super) fn one_of<T: Copy>(all: &[T], rng: &mut impl Rng) -> T {
    all[rng.random_range(0..all.len())]
}

/// A row that only makes sure that the item has the first named location.
pub(super) fn plain_row(sku: ItemId) -> ItemRow {
    ItemRow { sku, keeps_price: true, locations: [LOCATIONS[1].into()].into(), ..ItemRow::default() }
}

/// The last location is chosen rarely, since many items lack it.
fn some_location(rng: &mut impl Rng) -> LocationId {
    one_of(if rng.random_ratio(1, 6) { &LOCATIONS[..] } else { &LOCATIONS[..2] }, rng).into()
}

fn some_prices(rng: &mut impl Rng) -> Amounts {
    CURRENCIES.map(|(currency, decimals)| (currency, coins(rng.random_range(PRICE_COINS), decimals))).into()
}

/// An answer over HTTP does not tell the decimals.
pub(super) fn decimals_of(order: &Order) -> Option<u8> {
    CURRENCIES.iter().find(|(it, _)| Some(*it) == order.currency).map(|(_, it)| *it)
}

/// A few coins, or zero. The amount is always zero in the unnamed currency, which has no `decimals`.
pub(super) fn small_amount(decimals: Option<u8>, rng: &mut impl Rng) -> Money {
    decimals
        .filter(|_| rng.random())
        .map_or(Money::ZERO, |it| coins(rng.random_range(1..=SMALL_COINS_MAX), it))
}

pub(super) fn locate(order: &Order, rng: &mut impl Rng) -> Locator {
    if rng.random_ratio(1, 4) {
        Locator::Ref(Ref::of(&order.name))
    } else {
        Locator::Name(order.name.clone())
    }
}

pub(super) fn has_units_to_ship(order: &Order) -> bool {
    !order.committed_units().is_empty()
}

/// Up to two of the order's lines, each with a few units. The same line may be named twice.
fn some_lines(order: &Order, rng: &mut impl Rng) -> Vec<(LineName, u64)> {
    let count = one_of(&[0, 1, 1, 2], rng);
    let line = |_| {
        let index = rng.random_range(0..order.lines.len());
        let sku = &order.lines[index].sku;
        let is_unique = order.lines.iter().filter(|line| line.sku == *sku).count() == 1;
        let name = if is_unique && rng.random() {
            LineName::Sku(sku.clone())
        } else {
            LineName::Index(index as u64)
        };
        (name, one_of(&[1, 1, 2], rng))
    };
    (0..count).map(line).collect()
}

pub(super) fn shipment(order: &Order, rng: &mut impl Rng) -> V1Op {
    let reference = rng.random_bool(0.5).then(|| "parcel-1".to_owned());
    V1Op::Ship(
        locate(order, rng),
        ShipmentRequest {
            id: few_ids(8, rng),
            lines: some_lines(order, rng),
            reference,
            ..Default::default()
        },
    )
}
