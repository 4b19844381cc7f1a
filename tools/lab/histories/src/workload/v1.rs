//! Generates `/v1` requests, on the same accounts that the older routes use.
//!
//! Ids come from a small set, and recent requests are sent again. So repeats and reused ids race with the
//! original request.

use super::{Workload, some_of};
use crate::lookups::UNKNOWN_ID;
use crate::shop::{ItemInfo, Record};
use crate::v1::effects::{self, Effect};
use crate::v1::order_of;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    LineName, Locator, OrderName, Purchase, PurchaseLine, Ref, RefundRequest, Returned, Terms,
};
use kassa_contract::request::{ItemId, Op, UserId, batch_index};
use kassa_contract::v1::{ItemRow, Recount, StockAdjustment, V1Op, WalletAdjustment};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::Module;
use rand::seq::SliceRandom;
use rand::{Rng, RngExt};
use smol_str::{SmolStr, format_smolstr};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Captures, releases and refunds choose among this many of the newest purchases.
const PURCHASES_IN_PLAY: usize = 4;
/// The highest price of an item that was created through `/v1`, as a multiple of the workload's unit price.
pub(super) const PRICE_MAX: u64 = 9;
/// Durations of holds. The short ones expire while captures and releases race for them. The long one outlasts
/// a run.
const HOLD_SECONDS: [u32; 4] = [1, 1, 2, 3_600];

impl Workload {
    /// Lets clients use `/v1` from now on, if the plan allows it. Call this once the cluster has a ledger.
    pub fn open_v1(&mut self, rng: &mut impl Rng) {
        if self.plan.uses_v1 && !self.is_closing && !std::mem::replace(&mut self.is_v1_open, true) {
            let row = ItemRow { sku: ItemId(own_id(rng)), price: self.unit, ..Default::default() };
            self.errands
                .extend([V1Op::PutItem(row), V1Op::PutCustomer(UserId(own_id(rng)), None)].map(Op::from));
        }
    }

    /// Records an item or a customer that `op` created, and queues a request that gives it stock or funds.
    pub(super) fn learn_v1(&mut self, record: usize, op: &V1Op, rng: &mut impl Rng) {
        match op {
            V1Op::PutItem(ItemRow { sku, .. }) if self.shop.item_named(sku).is_none() => {
                self.shop.items.push(ItemInfo {
                    id: sku.clone(),
                    price: self.units(PRICE_MAX),
                    is_repriced: true,
                });
                self.errands.push_back(Op::AddStock { item: sku.clone(), units: self.plan.plenty });
            }
            V1Op::PutCustomer(user, _) if self.shop.user_named(user).is_none() => {
                self.shop.users.push(user.clone());
                let amount = self.some_credit(rng);
                self.errands.push_back(Op::AddFunds { user: user.clone(), amount });
            }
            V1Op::PutCustomer(user, None) if self.has_corrections && self.left > 0 => {
                return self.void_with_empty_wallet(record, user, rng);
            }
            _ => return,
        }
        self.shop.history[record].target = self.shop.target(&self.shop.history[record].op);
    }

    /// Stops the random requests, and queues a release for each hold that is not known to have ended. Returns
    /// `false` if there is no such hold.
    pub fn end_holds(&mut self) -> bool {
        self.left = 0;
        self.filling.fill(None);
        let holds = self.shop.placed().filter(|(_, it)| matches!(it.terms, Terms::Hold { .. }));
        let mut open: BTreeSet<&OrderName> = holds.map(|(_, purchase)| &purchase.name).collect_tree();
        for timed in effects::all(&self.shop) {
            if let Effect::EndHold(hold, ..) | Effect::Replace { hold, .. } = timed.effect {
                open.remove(&hold.name);
            }
        }
        self.errands =
            open.into_iter().map(|name| V1Op::Release(Locator::Name(name.clone())).into()).collect();
        !self.errands.is_empty()
    }

    pub(super) fn of_v1(&self, rng: &mut impl Rng) -> Option<V1Op> {
        Some(match rng.random_range(0..100) {
            0..30 => V1Op::Purchase(Arc::new(self.purchase(rng)?)),
            30..42 => V1Op::Capture(self.in_play(rng)?.0, rng.random_bool(0.8).then(|| "ch_1".to_owned())),
            42..50 => V1Op::Release(self.in_play(rng)?.0),
            50..66 => self.refund(rng)?,
            66..70 => V1Op::FindOrder(self.in_play(rng)?.0),
            70..82 => self.about_stock(rng)?,
            82..88 => self.about_wallet(rng)?,
            _ => {
                let recent =
                    self.shop.history.iter().rev().filter_map(Record::v1).filter(|op| !is_opening(op));
                recent.clone().nth(rng.random_range(0..8))?.clone()
            }
        })
    }

    /// A lookup of one to four items or customers, of which one may be unknown. A batch of test data may overwrite its accounts
    /// at any time, so those are left out.
    pub(super) fn lookup(&self, rng: &mut impl Rng) -> Op {
        let (module, known): (_, Vec<_>) = if rng.random_ratio(3, 4) {
            (Module::Stock, self.shop.items.iter().map(|item| &item.id.0).collect())
        } else {
            (Module::Payment, self.shop.users.iter().map(|user| &user.0).collect())
        };
        let mut ids: Vec<_> = known.into_iter().filter(|id| batch_index(id).is_none()).cloned().collect();
        ids.push(UNKNOWN_ID.into());
        ids.shuffle(rng);
        ids.truncate(rng.random_range(1..=4));
        Op::Lookup(module, ids.into())
    }

    pub(super) fn units(&self, times: u64) -> Money {
        self.unit.checked_mul(times).expect("a small amount")
    }

    fn purchase(&self, rng: &mut impl Rng) -> Option<Purchase> {
        let new = OrderName {
            customer: self.shop.users[self.made_user(rng)?].clone(),
            id: format!("order-{}", self.shop.history.len()).into(),
        };
        let name =
            self.in_play(rng).filter(|_| rng.random_ratio(1, 12)).map_or(new, |(_, it)| it.name.clone());
        let mut lines = Vec::new();
        for _ in 0..rng.random_range(1..4) {
            let sku = self.item_id(self.own_or_made_item(rng)?);
            let unit_price = rng.random_ratio(1, 4).then(|| self.units(3));
            lines.push(PurchaseLine {
                sku,
                quantity: rng.random_range(1..4),
                unit_price,
                stock: true,
                ..Default::default()
            });
        }
        if rng.random_ratio(1, 5) {
            lines.push(PurchaseLine {
                sku: "postage".into(),
                quantity: 1,
                unit_price: Some(self.unit),
                stock: false,
                ..Default::default()
            });
        }
        let terms = match rng.random_range(0..10) {
            0..3 => Terms::Wallet,
            3..5 => Terms::External { reference: Some("ch_1".to_owned()) },
            _ => Terms::Hold { seconds: HOLD_SECONDS[rng.random_range(0..HOLD_SECONDS.len())] },
        };
        Some(Purchase {
            name,
            lines,
            discount: self.units(rng.random_range(0..2)),
            terms,
            ..Default::default()
        })
    }

    pub(super) fn own_or_made_item(&self, rng: &mut impl Rng) -> Option<usize> {
        some_of(rng, self.shop.items.len(), |item| self.shop.items[item].id.index().is_none())
    }

    /// Picks one of the newest purchases, even one in flight or refused. The locator is randomly its name or
    /// its ref.
    fn in_play(&self, rng: &mut impl Rng) -> Option<(Locator, &Purchase)> {
        let asked = self.shop.history.iter().rev().filter_map(Record::v1);
        let mut purchases =
            asked.filter_map(|op| if let V1Op::Purchase(it) = op { Some(&**it) } else { None });
        let purchase = purchases.nth(rng.random_range(0..PURCHASES_IN_PLAY))?;
        let name = purchase.name.clone();
        Some((
            if rng.random_ratio(1, 4) { Locator::Ref(Ref::of(&name)) } else { Locator::Name(name) },
            purchase,
        ))
    }

    /// A random refund of a recent purchase. It returns units only of line 0, which exists even if another
    /// purchase has taken the order's id.
    fn refund(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let (order, _) = self.in_play(rng)?;
        let returned = Returned { quantity: rng.random_range(1..3), restock: rng.random_ratio(3, 4) };
        let lines = Vec::from_iter(rng.random_ratio(3, 4).then_some((LineName::Index(0), returned)));
        let amount = (lines.is_empty() || rng.random_ratio(1, 4)).then(|| self.price(rng.random_range(0..3)));
        Some(V1Op::Refund(
            order,
            RefundRequest {
                id: few_ids(3, rng),
                lines,
                amount,
                reason: "returned".to_owned(),
                ..Default::default()
            },
        ))
    }

    fn about_stock(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let ItemInfo { id: sku, price, is_repriced } = self.shop.items[self.own_or_made_item(rng)?].clone();
        let plenty = self.plan.plenty;
        let units = Recount::By(rng.random_range(0..=plenty).cast_signed() - (plenty / 3).cast_signed());
        let it =
            StockAdjustment { id: few_ids(12, rng), units, reason: "found".to_owned(), ..Default::default() };
        Some(match rng.random_range(0..10) {
            0..3 => V1Op::AdjustStock(sku, it),
            3..6 => V1Op::AdjustStock(
                sku,
                StockAdjustment { units: Recount::To(rng.random_range(0..=plenty)), ..it },
            ),
            6 => V1Op::FindStockAdjustment(sku, it.id),
            _ => {
                let price = if is_repriced { self.units(rng.random_range(1..=PRICE_MAX)) } else { price };
                V1Op::PutItem(ItemRow {
                    sku,
                    price,
                    adjustment: rng.random_bool(0.5).then_some(it),
                    ..Default::default()
                })
            }
        })
    }

    fn about_wallet(&self, rng: &mut impl Rng) -> Option<V1Op> {
        let user = self.shop.users[self.made_user(rng)?].clone();
        let delta = self.some_credit(rng).to_units() * if rng.random_ratio(1, 3) { -1 } else { 1 };
        let it = WalletAdjustment {
            id: few_ids(8, rng),
            delta,
            reason: "goodwill".to_owned(),
            ..Default::default()
        };
        Some(match rng.random_range(0..6) {
            0..3 => V1Op::AdjustWallet(user, it),
            3 => V1Op::FindWalletAdjustment(user, it.id),
            _ => V1Op::PutCustomer(user, rng.random_bool(0.5).then_some(it)),
        })
    }

    /// One final read for each `/v1` order that any request has named.
    pub(super) fn order_reads(&self) -> impl Iterator<Item = Op> + use<> {
        let orders: BTreeSet<Ref> =
            self.shop.history.iter().filter_map(Record::v1).filter_map(order_of).collect_tree();
        orders.into_iter().map(|order| V1Op::FindOrder(Locator::Ref(order)).into())
    }
}

/// Whether `op` may be the request that creates its account. Such a request is never repeated: a repeat that
/// is sent before the account is known would be missing from the account's history.
const fn is_opening(op: &V1Op) -> bool {
    matches!(op, V1Op::PutItem(ItemRow { adjustment: None, .. }) | V1Op::PutCustomer(_, None))
}

/// A random id, so that workloads that share a cluster do not collide.
pub(super) fn own_id(rng: &mut impl Rng) -> SmolStr {
    format_smolstr!("own-{:016x}", rng.random::<u64>())
}

pub(super) fn few_ids(count: u8, rng: &mut impl Rng) -> SmolStr {
    format_smolstr!("id-{}", rng.random_range(0..count))
}
