//! Verifies a conversion: puts the same questions to the first release's code (e732328) with the old data, and to the
//! current code with the converted data, and compares the answers.
//!
//! Amounts are compared as the text that a client gets, so that a bug in the conversion of money cannot affect both sides.

use super::translate;
use indicatif::HumanCount;
use kassa_contract::request::{Answer, OrderId};
use kassa_e732328::modules as old;
use kassa_e732328::modules::batch::{BatchRecord, Load, newest_covering};
use kassa_e732328::shard::{Orders, Replayed};
use kassa_e732328::tables::View;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Incarnation, OpId, ShardNo};
use kassa_protocols::placement::shard_of;
use kassa_protocols::tables::State;
use kassa_shop::cluster::Cluster;
use kassa_shop::keys;
use kassa_shop::machine::Machine;
use kassa_shop::order::{self, CartStore};
use kassa_shop::payment::{self, CartRef, Payments};
use kassa_shop::stock::Stock;
use kassa_terminal::fail::{self, Failure};
use std::collections::BTreeSet;
use std::fmt::{self, Debug, Display};

/// How many users, items and carts were compared and found equal.
#[derive(Debug, Default)]
pub struct Totals {
    users: u64,
    items: u64,
    orders: u64,
    paid: u64,
}

impl Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [users, items, orders, paid] = [self.users, self.items, self.orders, self.paid].map(HumanCount);
        write!(
            f,
            "Old and new agree in {users} users, {items} items and {orders} orders, of which {paid} are paid."
        )
    }
}

/// The numeric ids of one shard's users, items and carts that came from batches of test data. These have no record until
/// they change.
#[derive(Clone, Default)]
struct FromBatches {
    users: Vec<u64>,
    items: Vec<u64>,
    orders: Vec<u64>,
}

/// Compares the old state with the new. Call [`Self::cluster`] first, and then the methods for the shards.
pub struct Comparison {
    shards: u16,
    /// The batches of test carts that the old cluster group has recorded.
    order_batches: Vec<BatchRecord>,
    /// The cluster group's state, rebuilt from the converted records.
    cluster: Cluster,
    from_batches: Vec<FromBatches>,
    pub totals: Totals,
}

impl Comparison {
    pub fn new(shards: u16) -> Self {
        let from_batches = vec![FromBatches::default(); shards.into()];
        Self {
            shards,
            order_batches: Vec::new(),
            cluster: Cluster::default(),
            from_batches,
            totals: Totals::default(),
        }
    }

    /// The batches of test carts that apply to a payment shard: those in its own log, and those of the cluster group, which
    /// may not have reached the shard yet.
    pub fn order_batches(&self, old: &Replayed<old::payment::Payments>) -> Vec<BatchRecord> {
        old.batches().filter(is_of_orders).chain(self.order_batches.iter().cloned()).collect()
    }

    pub fn cluster(&mut self, old: &Replayed<old::cluster::Cluster>, new: &mut State) -> Result<(), Failure> {
        self.cluster.rebuild(new);
        let loading: Vec<_> = old.machine.loading().map(translate::batch).collect();
        same("the batches that are being loaded", "", &loading, &self.cluster.loading().cloned().collect())?;
        self.order_batches = old.batches().filter(is_of_orders).collect();
        let count = |is_kind: fn(&Load) -> bool| {
            old.batches()
                .map(|batch| batch.load)
                .filter(is_kind)
                .map(|load| load.n())
                .max()
                .unwrap_or_default()
        };
        let shards = self.shards;
        let shard = |index: u64| usize::from(shard_of(index.to_string().as_bytes(), shards).0);
        for index in 0..count(|load| matches!(load, Load::Users { .. })) {
            self.from_batches[shard(index)].users.push(index);
        }
        for index in 0..count(|load| matches!(load, Load::Items { .. })) {
            self.from_batches[shard(index)].items.push(index);
        }
        for index in 0..count(|load| matches!(load, Load::Orders { .. })) {
            // A cart is stored in its user's shard, so find the user to whom the batch of test data gave this cart.
            if let Some((user, _)) =
                newest_covering(&self.order_batches, index).and_then(|it| it.order(index))
            {
                self.from_batches[shard(user)].orders.push(index);
            }
        }
        same_keys(old, new)
    }

    pub fn stock(
        &mut self,
        no: ShardNo,
        old: &mut Replayed<old::stock::Stock>,
        new: &mut State,
    ) -> Result<(), Failure> {
        let mut stock = Stock::default();
        stock.rebuild(new);
        for id in ids(old.items().map(|(id, _)| id), &self.from_batches[usize::from(no.0)].items) {
            let was = old.machine.item(&mut View(&mut old.records), &id);
            let is = stock.item(new, &id.as_str().into());
            self.totals.items += u64::from(is.is_some());
            // Expect 0 reserved units. Reservations are not converted, so nothing would ever release such units.
            let was = was.map(|item| (item.incarnation.0, item.price.to_string(), item.available, 0));
            let is =
                is.map(|item| (item.incarnation.0, item.price.to_string(), item.available, item.reserved));
            same("item ", id, &was, &is)?;
        }
        same_keys(old, new)
    }

    /// Compares a payment shard, and returns its new state machine for [`Self::orders`].
    pub fn payment(
        &mut self,
        no: ShardNo,
        old: &mut Replayed<old::payment::Payments>,
        new: &mut State,
    ) -> Result<Payments, Failure> {
        let mut payments = Payments::default();
        payments.rebuild(new);
        for id in ids(old.users().map(|(id, _)| id), &self.from_batches[usize::from(no.0)].users) {
            let was = old.machine.user(&mut View(&mut old.records), &id);
            let is = payments.user(new, &id.as_str().into());
            self.totals.users += u64::from(is.is_some());
            let was = was.map(|user| (user.incarnation.0, user.credit.to_string()));
            same("user ", id, &was, &is.map(|user| (user.incarnation.0, user.credit.to_string())))?;
        }
        let paid = old.payments().map(|(user, order, it)| old::payment::OrderRef {
            user,
            order,
            incarnation: it.incarnation,
        });
        for order in paid.collect::<Vec<_>>() {
            same_payment(&order, old, &mut payments, new)?;
        }
        same_keys(old, new)?;
        Ok(payments)
    }

    pub fn orders(
        &mut self,
        no: ShardNo,
        (old, old_batches): (&mut Orders, &[BatchRecord]),
        (new, payments): (&mut State, &Payments),
    ) -> Result<(), Failure> {
        for old_id in ids(old.ids(), &self.from_batches[usize::from(no.0)].orders) {
            let id = OrderId::from(old_id.as_str());
            let batches =
                [payments.order_batch(&id), id.index().and_then(|index| self.cluster.order_batch(index))];
            let batches: Vec<_> = batches.into_iter().flatten().cloned().collect();
            let (was, is) =
                (old.load(old_batches, &old_id), CartStore { records: new, batches: &batches }.load(&id));

            let lines = was.as_ref().and_then(|set| old::order::checkout_lines(set, &old_id).ok());
            let old_cart = lines.as_ref().map(|it| {
                let lines =
                    it.lines.iter().map(|line| (line.item.as_str(), line.units, line.price.to_string()));
                let (total, generation) =
                    (it.total.map(|total| total.to_string()), it.generation.map(|txn| txn.n));
                (it.user.as_str(), it.paid, lines.collect::<Vec<_>>(), total, generation)
            });
            let lines = is.as_ref().and_then(|set| order::checkout_lines(set, &id).ok());
            let new_cart = lines.as_ref().map(|it| {
                let lines =
                    it.lines.iter().map(|line| (line.item.as_str(), line.units, line.price.to_string()));
                let (total, generation) =
                    (it.total.map(|total| total.to_string()), it.generation.map(|txn| txn.n));
                (it.user.as_str(), it.paid, lines.collect::<Vec<_>>(), total, generation)
            });
            same("order ", &id, &old_cart, &new_cart)?;

            let (Some(was), Some(is), Some(lines)) = (was, is, lines) else { continue };
            same("the keys of order ", &id, &true, &was.edits().all(|(edit, _)| is.knows(OpId(edit.0))))?;
            // Count a cart only in its user's shard. If a later batch gave the cart's id to another user, a stale record may
            // remain in the former user's shard.
            if shard_of(lines.user.as_str().as_bytes(), self.shards) == no {
                self.totals.orders += 1;
                self.totals.paid += u64::from(lines.paid);
            }
        }
        Ok(())
    }
}

/// Compares whether the cart is paid, what a cancel would refund, and the answer to a repeat of each request.
fn same_payment(
    old_order: &old::payment::OrderRef,
    old: &mut Replayed<old::payment::Payments>,
    payments: &mut Payments,
    new: &mut State,
) -> Result<(), Failure> {
    let id = &old_order.order;
    let (user, incarnation) = (old_order.user.as_str().into(), Incarnation(old_order.incarnation.0));
    let order = CartRef { user, order: id.as_str().into(), incarnation };
    let status = old.execute(&old::payment::Command::Status { order: old_order.clone() });
    let was_paid = status == old::payment::Outcome::Done(old::request::Answer::PaymentStatus { paid: true });
    let status = payments.query(new, &payment::Query::Status(order.clone()));
    same(
        "the status of order ",
        id,
        &was_paid,
        &(status == payment::Outcome::Done(Answer::PaymentStatus(true))),
    )?;

    let view = &mut View(&mut old.records);
    let (was, is) = (old.machine.order(view, old_order).ok(), payments.payments_of(new, &order).ok());
    same("the removal of order ", id, &was.as_ref().map(|it| it.closed), &is.as_ref().map(|it| it.closed))?;
    let (Some(was), Some(is)) = (was, is) else { return Ok(()) };
    if was_paid {
        let old_amount = was.payments.last().map(|paid| paid.amount.to_string());
        same(
            "the payment for order ",
            id,
            &old_amount,
            &is.payments.last().map(|paid| paid.amount.to_string()),
        )?;
    }
    for entry in was.keys.iter().filter(|entry| entry.time >= old::keys::kept_since(old.time)) {
        let key = OpId(entry.key.0);
        let credited = old.machine.credited(view, old_order, entry.key).as_ref().map(translate::answer);
        same("a key of order ", id, &credited, &payments.credited(new, &order, key))?;
        if let old::payment::KeyAnswer::CheckedOut(_) = entry.answer {
            same("a checkout's key of order ", id, &true, &payments.is_repeat(new, &order, key))?;
        }
    }
    Ok(())
}

fn same_keys<M: old::machine::Machine>(old: &Replayed<M>, new: &mut State) -> Result<(), Failure> {
    let mut newest = std::collections::BTreeMap::new();
    // Keep the newest record of each idempotency key (`keys` yields the oldest first). A key has two records if it was used
    // again after a batch of test data had replaced its user or item.
    newest.extend(old.keys().map(|key| (key.id, key)));
    newest.into_values().try_for_each(|key| {
        let (id, life) = (OpId(key.id.0), Incarnation(key.incarnation.0));
        same("the answer under key ", id, &Some(translate::answer(&key.answer)), &keys::find(new, id, life))
    })
}

fn ids<Id: Ord + From<String>>(stored: impl Iterator<Item = Id>, from_batches: &[u64]) -> BTreeSet<Id> {
    stored.chain(from_batches.iter().map(|index| index.to_string().into())).collect_tree()
}

const fn is_of_orders(batch: &BatchRecord) -> bool {
    matches!(batch.load, Load::Orders { .. })
}

fn same<T: PartialEq + Debug>(what: &str, id: impl Display, was: &T, is: &T) -> Result<(), Failure> {
    if was == is {
        return Ok(());
    }
    Err(fail::impossible(format!(
        "{what}{id} would change from {was:?} to {is:?}, so nothing is converted\nthe old data is as it was: go on with \
         release e732328, and report this"
    )))
}
