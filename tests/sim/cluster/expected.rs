//! Computes the state that a restore to a given time must produce, and compares the restore with it.
//!
//! The computation is independent of the backup. It uses the whole feed, including events *after* that time.
//! The feed itself has already been checked against the clients' answers.

mod commerce;

use crate::finding;
use crate::formats::Formats;
use kassa_books::backup::restore::{LISTED_HOLDS_MAX, Restored};
use kassa_books::cut::Settled;
use kassa_books::{Cluster, audit::audit, export, pages};
use kassa_contract::ledger::{Account, AccountId, Balance, LedgerTime};
use kassa_contract::money::Money;
use kassa_contract::orders::{Order, OrderState};
use kassa_contract::request::{ItemId, OrderId, batch_index};
use kassa_protocols::ids::{Module, OpId, Shard, ShardNo};
use kassa_protocols::placement::shard_of;
use kassa_shop::batch::{BatchRecord, Load};
use kassa_shop::cluster;
use kassa_shop::ledger::{Body, CartEvent, Cause, Change, Entry, Opening, Posting};
use kassa_shop::machine::Machine;
use kassa_shop::order::{CartSet, CartStore, parse_cart_id};
use kassa_shop::payment::{self, CartRef};
use kassa_shop::restore::Shape;
use std::collections::{BTreeMap, HashSet};

pub type Events = Vec<(Shard, Entry)>;

/// The whole feed and all final accounts of an idle cluster.
pub struct Books {
    pub events: Events,
    pub accounts: Vec<(Module, Account)>,
}

fn failed(error: kassa_books::Error) -> String {
    format!("{error:?}")
}

fn postings<'a>(
    events: &'a Events,
    module: Module,
    id: &'a AccountId,
) -> impl Iterator<Item = (&'a Entry, &'a Posting)> {
    let own = events.iter().filter(move |(shard, _)| shard.module == module);
    own.filter_map(move |(_, entry)| Some((entry, entry.posting().filter(|it| it.account == *id)?)))
}

/// The balance that `batch` gives account `id`. `None` if the batch does not include that account.
fn loaded(batch: &BatchRecord, module: Module, id: &AccountId) -> Option<Balance> {
    let incarnation = batch_index(id).filter(|index| batch.covers(*index)).map(|_| batch.incarnation)?;
    match (module, &batch.load) {
        (Module::Stock, &Load::Items { stock, price, .. }) => {
            Some(Balance::Item { incarnation, price, on_hand: stock, held: 0, kept: false })
        }
        (Module::Payment, &Load::Users { credit, .. }) => {
            Some(Balance::Wallet { incarnation, credit, kept: false })
        }
        _ => None,
    }
}

fn cart(restored: &Restored, no: ShardNo, id: &OrderId) -> Option<CartSet> {
    let batches = restored.payment.borrow()[usize::from(no.0)].machine.order_batches().to_vec();
    CartStore { records: &mut restored.records(Shard { module: Module::Order, no }), batches: &batches }
        .load(id)
        .filter(|it| it.user().is_some())
}

/// Checks that the release of the restored cluster's level could read every record.
fn check_level(restored: &Restored) -> Result<(), String> {
    let Some(formats) = Formats::of(restored.level) else { return Ok(()) };
    for shard in kassa_books::all_shards(restored) {
        let mut records =
            restored.records(shard).scan(&[]).into_iter().map(|(key, value)| (key, Some(value)));
        if let Some(record) = records.find(|record| !formats.has_change(shard, record)) {
            return Err(format!("{shard} is at level {}, and has {record:?}", restored.level));
        }
    }
    Ok(())
}

impl Books {
    pub async fn read(cluster: &impl Cluster, events: Events) -> Result<Self, String> {
        let mut accounts = Vec::new();
        for module in [Module::Stock, Module::Payment] {
            let page = pages::list(cluster, module, None, 1_000).await.map_err(failed)?;
            let locations = page
                .data
                .iter()
                .flat_map(|it| it.listing.locations.iter().map(|at| ItemId(it.id.clone()).at(at).0));
            let locations =
                pages::find(cluster, module, &locations.collect::<Vec<_>>()).await.map_err(failed)?;
            accounts.extend(page.data.into_iter().chain(locations).map(|account| (module, account)));
        }
        Ok(Self { events, accounts })
    }

    fn until(&self, time: LedgerTime) -> impl Iterator<Item = &Entry> {
        self.events.iter().map(|(_, entry)| entry).filter(move |entry| entry.time <= time)
    }

    /// The batches that some shard had logged by then, since the ledger began.
    fn batches(&self, time: LedgerTime) -> impl Iterator<Item = &BatchRecord> {
        self.until(time)
            .filter_map(|entry| if let Body::Batch(batch) = &entry.body { Some(batch) } else { None })
    }

    /// The expected balance at `time`, with all decisions until then carried out. `last` is the account's
    /// final state. `Err` if the balance is unknown, because a later batch overwrote it before the ledger
    /// recorded it.
    fn balance(&self, module: Module, last: &Account, time: LedgerTime) -> Result<Option<Balance>, ()> {
        let (id, own) = (&last.id, || postings(&self.events, module, &last.id));
        let is_later = |it: Balance| {
            let has = |time| self.batches(time).any(|batch| batch.incarnation == it.incarnation());
            has(LedgerTime(u64::MAX)) && !has(time)
        };
        let recorded = match (own().take_while(|(entry, _)| entry.time <= time).last(), own().next()) {
            (Some((_, newest)), _) => Some(newest.balance),
            (None, Some((_, Posting { change: Change::Opened { reason: Opening::Created, .. }, .. }))) => {
                None
            }
            (None, first) => {
                let opening = first.map_or(last.balance, |(_, it)| it.balance).with_kept(false);
                Some(Some(opening).filter(|it| !is_later(*it)).ok_or(())?)
            }
        };
        let by_batch = self
            .batches(time)
            .filter_map(|batch| loaded(batch, module, id))
            .filter(|_| !recorded.is_some_and(Balance::is_kept));
        let Some(mut balance) = by_batch.chain(recorded).max_by_key(|it| it.incarnation()) else {
            return Ok(None);
        };
        if module == Module::Payment {
            return Ok(Some(balance));
        }
        // Add the changes that payment had decided by `time` and stock had not yet applied. For `/v1` orders,
        // stock's later entries have them all. For checkouts, use the receipts, because a later batch may
        // have voided the sale.
        let decided: HashSet<Cause> = self.until(time).filter_map(Entry::decides).collect();
        for (entry, Posting { change, .. }) in own().filter(|(entry, _)| entry.time > time) {
            if entry
                .carries_out()
                .is_some_and(|(_, cause)| matches!(cause, Cause::Order(..)) && decided.contains(&cause))
            {
                balance = balance.changed_by(change.delta(), change.held_delta());
            }
        }
        let sold: HashSet<_> = own()
            .filter(|(entry, _)| entry.time <= time)
            .filter_map(|(entry, _)| Some(entry.sale()?.1.txn))
            .collect();
        for receipt in self
            .until(time)
            .filter_map(|entry| entry.posting()?.change.decision())
            .filter(|it| !sold.contains(&it.txn))
        {
            for line in receipt.lines.iter().filter(|line| line.item.0 == *id) {
                balance = balance.changed_by(
                    if line.incarnation == balance.incarnation() { -i128::from(line.units) } else { 0 },
                    0,
                );
            }
        }
        Ok(Some(balance))
    }

    /// Checks a restore to `time` against these books. The backup may lack entries from before `trimmed`.
    pub async fn compare(
        &self,
        restored: &Restored,
        time: LedgerTime,
        trimmed: LedgerTime,
        shape: Shape,
    ) -> Result<(), String> {
        let verdict = audit(restored, |_, _| {}).await.map_err(failed)?;
        if !verdict.is_clean() {
            return Err(format!("the books do not balance: {verdict:?}"));
        }
        let (settled, mut entries) = (Settled::take(restored).await.map_err(failed)?, Events::new());
        for shard in kassa_books::all_shards(restored) {
            export::each_entry(restored, &settled, shard, |entry| entries.push((shard, entry)))
                .await
                .map_err(failed)?;
        }
        crate::periods::audit_one(restored, &entries).await?;
        let orders = self.orders(time);
        for (module, last @ Account { id, .. }) in &self.accounts {
            let same =
                |(entry, it): (&Entry, &Posting)| (entry.time, Posting { previous: None, ..it.clone() });
            let before = postings(&self.events, *module, id)
                .filter(|(it, _)| (trimmed..=time).contains(&it.time))
                .map(same);
            let (before, mut found): (Vec<_>, Vec<_>) =
                (before.collect(), postings(&entries, *module, id).map(same).collect());
            let added = found.split_off(before.len().min(found.len()));
            if found != before {
                return Err(format!("the entries of {id} are {found:?}, and were {before:?}"));
            }
            let mut returned = 0;
            for (_, Posting { change, .. }) in added.iter().filter(|_| *module == Module::Payment) {
                let is_gone = |id: &OrderId| {
                    !shape.keeps_carts
                        || parse_cart_id(id.as_str()).is_some_and(|no| cart(restored, no, id).is_none())
                };
                match change {
                    Change::Opened { .. } => {}
                    Change::Cart(CartEvent::Returned, amount, it) if is_gone(&it.id) => {
                        returned += amount.to_units()
                    }
                    other => return Err(format!("the restore has added {other:?} to {id}")),
                }
            }
            let account =
                pages::find(restored, *module, std::slice::from_ref(id)).await.map_err(failed)?.pop();
            if let Ok(expected) = self.balance(*module, last, time) {
                let expected = expected.map(|it| (it.changed_by(returned, 0), 0));
                if account.as_ref().map(|it| (it.balance, it.reserved)) != expected {
                    return Err(format!("{id} is {account:?}, and should be {expected:?}"));
                }
            }
            account.map_or(Ok(()), |account| {
                self.compare_account(restored, (*module, &account), &orders, time)
            })?;
            if *module == Module::Payment {
                Self::compare_orders(restored, id, &orders).await?;
            }
        }
        check_level(restored)?;
        commerce::compare_claims(restored, &orders)?;
        let holds = orders.iter().filter(|order| order.state == OrderState::Held).count();
        if (restored.hold_count, restored.holds.len()) != (holds, holds.min(LISTED_HOLDS_MAX)) {
            return Err(format!("{holds} orders are held, and the index has {:?}", restored.holds));
        }
        finding::check_restored(restored, finding::orders_at(&self.events, Some(time))).await?;
        self.compare_carts(restored, time, shape)?;
        self.compare_counters(restored, time)
    }

    async fn compare_orders(restored: &Restored, customer: &AccountId, all: &[Order]) -> Result<(), String> {
        let expected: Vec<Order> =
            all.iter().rev().filter(|order| order.name.customer.0 == *customer).cloned().collect();
        let found = pages::orders(restored, customer, None, 1_000)
            .await
            .map_err(failed)?
            .map(|page| page.data)
            .unwrap_or_default();
        if found != expected {
            return Err(format!("the orders of {customer} are {found:?}, and were {expected:?}"));
        }
        Ok(())
    }

    /// Checks that a restored cart is paid exactly if it was paid at `time`, and that no prepayment has lost
    /// its cart.
    fn compare_carts(&self, restored: &Restored, time: LedgerTime, shape: Shape) -> Result<(), String> {
        let mut carts = BTreeMap::new();
        for posting in self.until(time).filter_map(Entry::posting).filter(|_| shape.keeps_carts) {
            if let Change::Cart(
                event @ (CartEvent::Paid | CartEvent::PaidBefore | CartEvent::Refunded),
                _,
                it,
            ) = &posting.change
            {
                carts.insert(
                    (shard_of(posting.account.as_bytes(), shape.shards), &it.id),
                    (it.incarnation, *event != CartEvent::Refunded),
                );
            }
        }
        for ((no, id), (life, is_paid)) in carts {
            let is_replaced = self.batches(time).any(|it| {
                matches!(it.load, Load::Orders { .. })
                    && it.incarnation > life
                    && id.index().is_some_and(|index| it.covers(index))
            });
            let found = cart(restored, no, id);
            if !is_replaced && found.as_ref().map(|it| it.standing().is_some()) != Some(is_paid) {
                return Err(format!("cart {id} is {found:?}, and whether it was paid is {is_paid}"));
            }
        }
        for shard in kassa_books::shards_of(restored, Module::Payment) {
            for (key, stored) in restored.records(shard).scan(&[payment::CARTS]) {
                let (user, id) = payment::cart_of_key(&key).expect("the key names a cart");
                let paid_for = CartRef {
                    user,
                    order: id.clone(),
                    incarnation: payment::cart_payments(&stored).incarnation,
                };
                let is_prepaid = restored.payment.borrow()[usize::from(shard.no.0)]
                    .machine
                    .is_prepaid(&mut restored.records(shard), &paid_for);
                let is_gone =
                    || parse_cart_id(id.as_str()).is_some_and(|no| cart(restored, no, &id).is_none());
                if !shape.keeps_carts || is_prepaid && is_gone() {
                    return Err(format!("cart {id} is gone, and its payments are not"));
                }
            }
        }
        Ok(())
    }

    /// Checks that the restored cluster numbers its next batches and transactions above all old ones.
    fn compare_counters(&self, restored: &Restored, time: LedgerTime) -> Result<(), String> {
        let (mut group, mut state) = (cluster::Cluster::default(), restored.records(Shard::CLUSTER));
        group.rebuild(&state);
        let load = cluster::Command::Load { key: OpId(0), load: Load::Users { n: 1, credit: Money::ZERO } };
        let cluster::Outcome::Logged(next) = group.execute(&load, &mut state) else {
            return Err("no batch is taken".to_owned());
        };
        if let Some(old) = self.batches(time).find(|old| old.incarnation >= next.incarnation) {
            return Err(format!("the next batch is {next:?}, which counts as older than {old:?}"));
        }
        let newest = restored
            .payment
            .borrow()
            .iter()
            .flat_map(|it| it.state.scan(&[payment::CARTS]))
            .filter_map(|(_, stored)| {
                payment::cart_payments(&stored)
                    .payments
                    .iter()
                    .filter_map(|it| Some(it.receipt.as_ref()?.txn.ballot.round))
                    .max()
            })
            .max();
        if newest >= Some(restored.round) {
            return Err(format!("ballots begin with round {}, and a receipt has {newest:?}", restored.round));
        }
        Ok(())
    }
}
