//! The checkouts of one payment shard, at its leader.
//!
//! Each attempt of a checkout is a transaction with an id of its own. It is *in flight* from before its first
//! `Reserve` until its charge is applied or, if none was proposed, until its releases are acknowledged. A charged one
//! is *unfinished* until every stock shard has acknowledged its confirmation and `Finished` is applied.
//!
//! A stock shard's watermark is the lowest transaction whose outcome that shard has not acknowledged. The shard releases
//! whatever it still holds below the watermark. So a stock shard that is down holds back no other shard's watermark.
//!
//! | phase | ends when | then |
//! |---|---|---|
//! | reserving | all stock shards have granted | charging, or releasing if a cart has changed meanwhile |
//! | | one is busy | releasing, then a new attempt that reserves in shard order and waits in each shard's queue |
//! | | one refuses | releasing, then the refusal |
//! | charging | the charge is applied | confirming, or releasing if payment refuses |
//! | releasing | all stock shards that may have reserved units have acknowledged | the client is told, or a new attempt begins |
//! | | the client's deadline has passed | the transaction is forgotten, and the watermark releases its units |
//! | confirming | all have acknowledged and `Finished` is applied | the transaction is over |
//!
//! All this state is only in memory, and is dropped when the leader's term of office (its Paxos ballot) ends.

use super::legs::{Leg, Legs, Open};
use super::step::{Checkout, Step, Subject, Then};
use super::txn_map::TxnMap;
use super::{Units, Vote};
use crate::order::{CheckoutLines, Line};
use crate::payment::{Charge, ReservedPurchase};
use crate::receipt::{Receipt, ReceiptLine};
use crate::stock::{Quotes, Reserved};
use kassa_contract::items::stock_shard;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::Money;
use kassa_contract::orders::{PurchaseLine, UnitsByAccount};
use kassa_contract::request::{ItemId, OrderId, Outcome};
use kassa_contract::v1::Declined;
use kassa_protocols::ids::{Ballot, ShardNo, TxnId};
use kassa_protocols::time::{Span, Time};
use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;

/// The time after which an unanswered message to a stock shard is sent again. A broken link or a new leader causes a
/// resend at once, so this timer only covers a leader that fails silently.
pub const RESEND_AFTER: Span = Span::from_millis(300);
/// The largest capacity at which an emptied list of steps is kept for reuse. Larger lists are rarely needed, and are
/// freed: resending many messages at once can make a very large one.
const SPARE_STEPS_MAX: usize = 32;

#[derive(Clone, Debug, Hash)]
enum Phase {
    /// Waits for the stock shards' votes. With `in_turn`, the shards are asked one after the other instead of all at
    /// once.
    Reserving {
        /// The cart's lines when the attempt began. `None` for a purchase.
        lines: Option<CheckoutLines>,
        in_turn: bool,
    },
    Charging,
    Releasing(Then),
    Confirming,
}

#[derive(Clone, Debug, Hash)]
struct Txn<R> {
    phase: Phase,
    legs: Legs,
    /// The client's request, until it is answered or handed to a new attempt. `None` if an earlier leader began the
    /// transaction.
    checkout: Option<Checkout<R>>,
    /// The time at which the client stops waiting. `None` if an earlier leader began the transaction.
    deadline: Option<Time>,
}

impl<R> Txn<R> {
    fn is_overdue(&self, now: Time) -> bool {
        self.deadline.is_some_and(|deadline| deadline < now)
    }
}

/// Runs the checkouts and purchases of one payment shard, during one leader's term of office (its Paxos ballot).
#[derive(Clone, Debug, Hash)]
pub struct Coordinator<R> {
    shard: ShardNo,
    ballot: Ballot,
    stock_shards: u16,
    next: u64,
    txns: TxnMap<Box<Txn<R>>>,
    /// The current attempt of each cart that is being checked out. A cart has one checkout at a time. Purchases are not
    /// tracked here: if two have the same id, the first in the log wins.
    carts: BTreeMap<OrderId, TxnId>,
    open: Open,
    /// An empty list, whose memory the next steps reuse.
    spare: Vec<Step<R>>,
}

impl<R> Coordinator<R> {
    /// Creates the coordinator of a new leader, which has applied the first log entry of its `ballot`. The returned
    /// steps confirm to stock the charges that earlier leaders made, and that stock may not have heard of.
    ///
    /// In the reserving commit, no other transaction of an earlier leader can be charged any more. All their ids are
    /// below this leader's, so its watermarks release their units.
    #[must_use]
    pub fn new(
        now: Time,
        shard: ShardNo,
        ballot: Ballot,
        stock_shards: u16,
        unfinished: &BTreeMap<TxnId, Vec<ShardNo>>,
    ) -> (Self, Vec<Step<R>>) {
        let mut this = Self {
            shard,
            ballot,
            stock_shards,
            next: 1,
            txns: TxnMap::new(shard, ballot),
            carts: BTreeMap::new(),
            open: Open::new(stock_shards),
            spare: Vec::new(),
        };
        let mut steps = Vec::new();
        for (&txn, shards) in unfinished {
            this.adopt(txn, shards, Phase::Confirming, Some(now));
            steps.extend(shards.iter().map(|&shard| Step::Confirm { shard, txn }));
        }
        (this, steps)
    }

    /// Takes over a transaction of the blocking two-phase commit whose decision only an earlier coordinator knows.
    /// Until [`Self::charged`] or [`Self::release`] is called, the watermarks sent to `shards` do not pass the
    /// transaction, so that stock keeps its units reserved.
    pub fn inherit(&mut self, txn: TxnId, shards: &[ShardNo]) {
        self.adopt(txn, shards, Phase::Charging, None);
    }

    fn adopt(&mut self, txn: TxnId, shards: &[ShardNo], phase: Phase, sent: Option<Time>) {
        assert!(txn.ballot < self.ballot, "a leader's ballot is above all that came before it");
        let mut legs = Legs::default();
        for &shard in shards {
            self.open.insert(shard, txn);
            let leg = legs.add(shard);
            leg.sent = sent;
            leg.touched = true;
        }
        self.txns.insert(txn, Box::new(Txn { phase, legs, checkout: None, deadline: None }));
    }

    #[must_use]
    pub const fn ballot(&self) -> Ballot {
        self.ballot
    }
    /// The number of transactions that the coordinator tracks, including decided ones that are still being confirmed or
    /// released.
    #[must_use]
    pub fn len(&self) -> usize {
        self.txns.len()
    }
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.txns.len() == 0
    }
    /// The number of checkouts whose clients still wait.
    #[must_use]
    pub fn active(&self) -> usize {
        self.txns.values().filter(|txn| txn.checkout.is_some()).count()
    }
    #[must_use]
    pub fn is_active(&self, order: &OrderId) -> bool {
        self.carts.contains_key(order)
    }
    /// The cart or purchase of `txn`, while its client waits.
    #[must_use]
    pub fn subject_of(&self, txn: TxnId) -> Option<&Subject> {
        Some(&self.txns.get(&txn)?.checkout.as_ref()?.subject)
    }
    /// Whether the cart's charge is proposed, and its client has not been answered yet.
    #[must_use]
    pub fn is_charging(&self, order: &OrderId) -> bool {
        let txn = self.carts.get(order).and_then(|txn| self.txns.get(txn));
        txn.is_some_and(|txn| matches!(txn.phase, Phase::Charging | Phase::Confirming))
    }
    /// Whether `txn` has begun here, and is neither decided nor being released.
    #[must_use]
    pub fn in_flight(&self, txn: TxnId) -> bool {
        self.txns.get(&txn).is_some_and(|txn| match txn.phase {
            Phase::Reserving { .. } | Phase::Charging => true,
            Phase::Releasing(_) | Phase::Confirming => false,
        })
    }
    /// Whether `txn` is decided, and its stock shards are being told.
    #[must_use]
    pub fn is_confirming(&self, txn: TxnId) -> bool {
        self.txns.get(&txn).is_some_and(|txn| matches!(txn.phase, Phase::Confirming))
    }
    /// Whether the client of `txn` has stopped waiting.
    #[must_use]
    pub fn is_overdue(&self, now: Time, txn: TxnId) -> bool {
        self.txns.get(&txn).is_some_and(|txn| txn.is_overdue(now))
    }
    /// The watermark for a stock shard: the transaction id below which that shard may drop its reservations. Each
    /// transaction below the watermark is either confirmed at that shard or will never be charged.
    #[must_use]
    pub fn watermark(&self, stock: ShardNo) -> TxnId {
        self.open.lowest(stock).unwrap_or_else(|| self.upcoming())
    }

    /// The id that the next transaction gets.
    #[must_use]
    pub const fn upcoming(&self) -> TxnId {
        TxnId { shard: self.shard, ballot: self.ballot, n: self.next }
    }

    /// Allocates the next transaction id. Ids only rise, so no watermark that was sent has passed the new one, and a late
    /// message about an earlier attempt is never taken for one about this attempt.
    pub fn next_txn(&mut self) -> TxnId {
        let txn = self.upcoming();
        self.next += 1;
        txn
    }

    /// Takes back a list of steps that the caller has carried out. The next list reuses its memory.
    pub fn recycle(&mut self, mut steps: Vec<Step<R>>) {
        if (1..=SPARE_STEPS_MAX).contains(&steps.capacity()) {
            steps.clear();
            self.spare = steps;
        }
    }

    fn one_step(&mut self, step: Step<R>) -> Vec<Step<R>> {
        self.spare.push(step);
        take(&mut self.spare)
    }

    /// Begins an attempt to check out a cart with its current lines.
    pub fn begin(
        &mut self,
        now: Time,
        checkout: Checkout<R>,
        lines: CheckoutLines,
        in_turn: bool,
    ) -> Vec<Step<R>> {
        let units = lines.units();
        self.begin_with(now, checkout, units, Phase::Reserving { lines: Some(lines), in_turn })
    }

    /// Begins an attempt of a purchase.
    pub fn begin_purchase(&mut self, now: Time, checkout: Checkout<R>, in_turn: bool) -> Vec<Step<R>> {
        let Subject::Purchase(purchase) = &checkout.subject else {
            unreachable!("a cart begins with its lines")
        };
        let units = purchase.units();
        self.begin_purchase_of(now, checkout, units, in_turn)
    }

    /// Begins an attempt of a purchase, and reserves only `units`. A purchase that replaces a hold gets its remaining
    /// units from that hold.
    pub fn begin_purchase_of(
        &mut self,
        now: Time,
        checkout: Checkout<R>,
        units: UnitsByAccount,
        in_turn: bool,
    ) -> Vec<Step<R>> {
        self.begin_with(now, checkout, units, Phase::Reserving { lines: None, in_turn })
    }

    /// Begins a transaction that reserves `units`, which must be sorted by item.
    fn begin_with(
        &mut self,
        now: Time,
        checkout: Checkout<R>,
        units: impl IntoIterator<Item = (ItemId, u64)>,
        phase: Phase,
    ) -> Vec<Step<R>> {
        let id = self.next_txn();
        debug_assert!(self.txns.get(&id).is_none(), "each attempt has an id of its own");
        let in_turn = matches!(phase, Phase::Reserving { in_turn: true, .. });
        self.carts.extend(checkout.subject.cart().map(|cart| (cart.order.clone(), id)));
        let deadline = Some(checkout.deadline);
        let mut txn = Box::new(Txn { phase, legs: Legs::default(), checkout: Some(checkout), deadline });
        for (item, units) in units {
            txn.legs.add(stock_shard(&item.0, self.stock_shards)).units.push((item, units));
        }
        let mut steps = take(&mut self.spare);
        for (i, leg) in txn.legs.iter_mut().enumerate() {
            debug_assert!(leg.units.is_sorted_by(|a, b| a.0 < b.0), "a leg has each item once, in order");
            // From before the first `Reserve`, the shard's watermark must not pass this transaction.
            self.open.insert(leg.shard, id);
            if !in_turn || i == 0 {
                steps.push(reserve(now, id, leg, in_turn));
            }
        }
        let needs_no_stock = txn.legs.is_empty();
        self.txns.insert(id, txn);
        if needs_no_stock {
            steps.extend(self.all_granted(now, id));
        }
        steps
    }

    /// The next step once every stock shard has reserved its units. A cart may have changed meanwhile, so it is read
    /// again before it is charged. A purchase cannot change, so it is placed at once.
    fn all_granted(&mut self, now: Time, id: TxnId) -> Vec<Step<R>> {
        let Some(txn) = self.txns.get_mut(&id) else { return Vec::new() };
        debug_assert!(txn.legs.iter().all(|leg| leg.granted.is_some()), "a sale waits for all its units");
        let Some(checkout) = &mut txn.checkout else { return Vec::new() };
        let purchase = match &checkout.subject {
            Subject::Cart(cart) => {
                let order = cart.order.clone();
                return self.one_step(Step::Granted { txn: id, order });
            }
            Subject::Purchase(purchase) => Arc::clone(purchase),
        };
        let reserved_in = now.since(std::mem::replace(&mut checkout.since, now));
        let stock_shards = self.stock_shards;
        let price = |line: &PurchaseLine| {
            let of_item =
                || txn.legs.at(stock_shard(&line.sku.0, stock_shards))?.price(&line.sku.at(&line.location));
            line.unit_price
                .or_else(of_item)
                .ok_or_else(|| Declined::NoPrice(line.sku.clone(), purchase.currency))
        };
        let prices = match purchase.lines.iter().map(price).collect::<Result<_, _>>() {
            Ok(prices) => prices,
            Err(no_price) => return self.release(now, id, Then::Refuse(no_price.into())),
        };
        let shards = txn.legs.iter().map(|leg| leg.shard).collect();
        txn.phase = Phase::Charging;
        let place =
            ReservedPurchase { purchase, txn: id, shards, stock_shards, prices, now: LedgerTime::UNSTAMPED };
        self.one_step(Step::Place { place, reserved_in })
    }

    /// Handles a stock shard's answer to a `Reserve`. The answer is ignored if the transaction is no longer reserving.
    pub fn voted(&mut self, now: Time, shard: ShardNo, id: TxnId, vote: Vote) -> Vec<Step<R>> {
        let Some(txn) = self.txns.get_mut(&id) else { return Vec::new() };
        let Phase::Reserving { in_turn, .. } = txn.phase else { return Vec::new() };
        let Some(leg) = txn.legs.at(shard) else { return Vec::new() };
        leg.sent = None;
        // If the `Reserve` was sent only once and turned down, the shard has reserved nothing and needs no release:
        // links never duplicate a message. If the `Reserve` was resent, the shard may grant the other copy.
        if matches!(vote, Vote::Busy | Vote::Refused(_)) {
            leg.touched = leg.is_resent;
        }
        let (granted, prices) = match vote {
            Vote::Granted(granted) => (granted, Quotes::new()),
            Vote::Priced(prices) => (Reserved::new(), prices.into_iter().map(Some).collect()),
            Vote::Quoted(quotes) => (Reserved::new(), quotes),
            Vote::Busy => return self.release(now, id, Then::AgainInTurn),
            Vote::Refused(refusal) => return self.release(now, id, Then::Refuse(refusal)),
            // The stock shard has heard from a newer leader. This pod will soon learn of that leader too, and then
            // drops all its transactions.
            Vote::Fenced => return Vec::new(),
        };
        // Ignore a duplicate grant. The first one has already triggered the next step.
        if leg.granted.is_some() {
            return Vec::new();
        }
        leg.granted = Some(granted);
        leg.prices = prices;
        if txn.legs.iter().all(|leg| leg.granted.is_some()) {
            return self.all_granted(now, id);
        }
        // All coordinators that wait take the shards in the same order, so they cannot deadlock.
        let next = txn.legs.iter_mut().find(|leg| in_turn && !leg.touched);
        next.map_or_else(Vec::new, |leg| vec![reserve(now, id, leg, true)])
    }

    /// Charges a cart whose units are all reserved. `lines` are freshly read. If they have changed, the checkout
    /// releases its units and starts again.
    ///
    /// Reading the cart again ensures that the customer pays for exactly the reserved units, and that the charge covers
    /// every edit that the owner has acknowledged.
    pub fn charge(&mut self, now: Time, id: TxnId, lines: Option<CheckoutLines>) -> Vec<Step<R>> {
        let Some(txn) = self.txns.get_mut(&id) else { return Vec::new() };
        let Phase::Reserving { lines: Some(before), .. } = &txn.phase else { return Vec::new() };
        let Some(checkout) = &mut txn.checkout else { return Vec::new() };
        let Some(lines) = lines.filter(|lines| lines == before) else {
            return self.release(now, id, Then::Again);
        };
        txn.phase = Phase::Charging;
        let reserved_in = now.since(std::mem::replace(&mut checkout.since, now));
        let line = |line: Line| {
            let stock_shard = stock_shard(&line.item.0, self.stock_shards);
            let granted = txn.legs.at(stock_shard).and_then(|leg| leg.granted(&line.item));
            let incarnation = granted.expect("all lines are granted").incarnation;
            ReceiptLine { item: line.item, incarnation, units: line.units, price: line.price, stock_shard }
        };
        let receipt = Box::new(Receipt {
            txn: id,
            generation: lines.generation,
            lines: lines.lines.into_iter().map(line).collect(),
            covered: lines.covered,
            total: lines.total.unwrap_or(Money::MAX),
        });
        let order = checkout.subject.cart().expect("only a cart is read again").clone();
        let charge = Charge { key: checkout.key, order, receipt, total: lines.total };
        self.one_step(Step::Charge { charge, reserved_in })
    }

    /// Aborts a transaction and releases its reservations. Call this only if no charge was proposed, or if the charge
    /// was refused. Otherwise the charge could still be chosen, even under a later leader, and the customer would have
    /// paid for units that are on sale again.
    pub fn release(&mut self, now: Time, id: TxnId, then: Then) -> Vec<Step<R>> {
        let Some(txn) = self.txns.get_mut(&id) else { return Vec::new() };
        match txn.phase {
            Phase::Reserving { .. } | Phase::Charging => {}
            Phase::Releasing(_) => return Vec::new(),
            Phase::Confirming => unreachable!("a charged transaction is never given back"),
        }
        txn.phase = Phase::Releasing(then);
        let mut steps = take(&mut self.spare);
        for leg in txn.legs.iter_mut() {
            if leg.touched {
                leg.sent = Some(now);
                steps.push(Step::Release { shard: leg.shard, txn: id });
            } else {
                self.open.remove(leg.shard, id);
            }
        }
        txn.legs.retain(|leg| leg.touched);
        steps.extend(self.released(now, id));
        steps
    }

    /// Ends an aborted transaction once all stock shards have acknowledged its release, and returns the next step for
    /// its client.
    ///
    /// Only now is it true that the attempt has changed nothing. So neither a refusal nor a new attempt comes earlier.
    fn released(&mut self, now: Time, id: TxnId) -> Option<Step<R>> {
        self.txns.get(&id).filter(|txn| txn.legs.is_empty())?;
        let checkout = self.take_checkout(id);
        let phase = self.txns.remove(&id)?.phase;
        let Phase::Releasing(then) = phase else { unreachable!("only what is being released ends here") };
        let mut checkout = checkout?;
        Some(match then {
            Then::Again => {
                checkout.since = now;
                Step::Begin { checkout, in_turn: false }
            }
            Then::AgainInTurn => Step::Begin { checkout, in_turn: true },
            Then::Refuse(refusal) => Step::Refuse { checkout, refusal },
            Then::Paid(total) => Step::Paid { checkout, total },
            Then::Respond(outcome) => Step::Respond { checkout, outcome },
        })
    }

    /// Handles a stock shard's acknowledgement of a release or a confirmation. From now on, that shard's watermark (the
    /// id below which it may drop reservations) may pass the transaction. The watermarks of the other shards wait for
    /// their own acknowledgements.
    ///
    /// A shard releases all unconfirmed reservations below its watermark. So if every watermark passed now, a shard
    /// whose confirmation was lost would put sold units on sale again. The acknowledging shard is safe: it ignores a
    /// repeated confirmation, and refuses a late `Reserve` below its watermark.
    pub fn acknowledged(&mut self, now: Time, shard: ShardNo, id: TxnId) -> Option<Step<R>> {
        let txn = self.txns.get_mut(&id)?;
        match txn.phase {
            Phase::Releasing(_) => {
                txn.legs.retain(|leg| leg.shard != shard);
                self.open.remove(shard, id);
                self.released(now, id)
            }
            Phase::Confirming => {
                txn.legs.at(shard)?.sent.take()?;
                self.open.remove(shard, id);
                debug_assert!(
                    txn.legs.iter().all(|leg| leg.sent.is_none() || self.open.protects(leg.shard, id)),
                    "a watermark passes a charge only after that shard has confirmed it"
                );
                let is_confirmed = txn.legs.iter().all(|leg| leg.sent.is_none());
                // After `Finished`, a new leader would not confirm this charge, and its watermark would free the units.
                is_confirmed.then_some(Step::Finished(id))
            }
            Phase::Reserving { .. } | Phase::Charging => None,
        }
    }

    /// Confirms the reservations at every stock shard, once the charge of `id` is applied.
    ///
    /// The client need not wait for that. The charge is in the log, so any later leader confirms it too, and no
    /// watermark frees the units meanwhile.
    pub fn charged(&mut self, now: Time, id: TxnId) -> Vec<Step<R>> {
        let Some(txn) = self.txns.get_mut(&id) else { return Vec::new() };
        if matches!(txn.phase, Phase::Confirming) {
            return Vec::new();
        }
        assert!(matches!(txn.phase, Phase::Charging), "only what was decided is charged");
        debug_assert!(
            txn.legs.iter().all(|leg| self.open.protects(leg.shard, id)),
            "no watermark has freed the units of a charge"
        );
        txn.phase = Phase::Confirming;
        let confirm = |leg: &mut Leg| {
            leg.units = Units::new();
            leg.granted = None;
            leg.prices = Quotes::new();
            leg.sent = Some(now);
            Step::Confirm { shard: leg.shard, txn: id }
        };
        self.spare.extend(txn.legs.iter_mut().map(confirm));
        take(&mut self.spare)
    }

    /// Takes the request of a charged transaction, so that its client can be answered.
    pub fn take_charged(&mut self, id: TxnId) -> Option<Checkout<R>> {
        if !self.txns.get(&id)?.legs.is_empty() {
            return self.take_checkout(id);
        }
        let checkout = self.take_checkout(id);
        self.txns.remove(&id);
        checkout
    }

    fn take_checkout(&mut self, id: TxnId) -> Option<Checkout<R>> {
        let checkout = &mut self.txns.get_mut(&id)?.checkout;
        if let Some(cart) = checkout.as_ref()?.subject.cart() {
            self.carts.remove(&cart.order);
        }
        checkout.take()
    }

    /// Forgets a transaction once its `Finished` command is applied. No later leader will confirm the charge again.
    pub fn finished(&mut self, id: TxnId) {
        self.forget(id);
    }

    fn forget(&mut self, id: TxnId) -> Option<Box<Txn<R>>> {
        let txn = self.txns.remove(&id)?;
        txn.legs.iter().for_each(|leg| self.open.remove(leg.shard, id));
        Some(txn)
    }

    /// Stops waiting for stock to acknowledge the release of an aborted transaction. The units are freed later, when
    /// each stock shard learns from its watermark that the transaction has ended.
    ///
    /// The client gets `Unknown` instead of a refusal. A refusal says that nothing was done, but the client could still
    /// read the item and find units missing that are reserved for its own checkout.
    fn abandon(&mut self, id: TxnId) -> Vec<Step<R>> {
        let checkout = self.take_checkout(id);
        let Some(txn) = self.forget(id) else { return Vec::new() };
        debug_assert!(
            matches!(txn.phase, Phase::Releasing(_)),
            "a watermark frees only the units of an aborted transaction"
        );
        let watermarks = txn.legs.iter().map(|leg| Step::Watermark(leg.shard));
        watermarks
            .chain(checkout.map(|checkout| Step::Respond { checkout, outcome: Outcome::Unknown }))
            .collect()
    }

    /// Resends the unanswered messages to the stock shard `to`, or to every shard if `to` is `None`. Only messages
    /// older than [`RESEND_AFTER`] are resent, unless `all` is set, as after a change of leader or a reconnect.
    ///
    /// Stock keeps one reservation for each transaction. So a repeated `Reserve` takes no more units, and a repeated
    /// confirmation sells no more.
    pub fn resend(&mut self, now: Time, to: Option<ShardNo>, all: bool) -> Vec<Step<R>> {
        let mut steps = Vec::new();
        for (id, txn) in self.txns.iter_mut() {
            for leg in txn.legs.iter_mut() {
                let shard = leg.shard;
                let due = leg.sent.is_some_and(|sent| all || now.since(sent) >= RESEND_AFTER);
                if !due || to.is_some_and(|to| to != shard) {
                    continue;
                }
                steps.push(match txn.phase {
                    // Resend even a request that waits in the stock shard's queue, since a new stock leader may not
                    // have it. A leader that has the request keeps its place in the queue.
                    Phase::Reserving { in_turn, .. } => reserve(now, id, leg, in_turn),
                    Phase::Releasing(_) => Step::Release { shard, txn: id },
                    Phase::Confirming => Step::Confirm { shard, txn: id },
                    Phase::Charging => continue,
                });
                leg.sent = Some(now);
            }
        }
        steps
    }

    /// Aborts the transactions whose clients' deadlines have passed. A proposed charge may still be applied, so a
    /// charging transaction is aborted only if `withdraw` can take the charge back. A release that is still
    /// unacknowledged at the next call is abandoned.
    pub fn expire(&mut self, now: Time, mut withdraw: impl FnMut(TxnId) -> bool) -> Vec<Step<R>> {
        let mut expired = Vec::new();
        let mut abandoned = Vec::new();
        for (id, txn) in self.txns.iter_mut().filter(|(_, txn)| txn.is_overdue(now)) {
            match txn.phase {
                Phase::Reserving { .. } => expired.push(id),
                Phase::Charging if withdraw(id) => expired.push(id),
                Phase::Releasing(_) => abandoned.push(id),
                Phase::Charging | Phase::Confirming => {}
            }
        }
        let mut steps: Vec<_> = abandoned.into_iter().flat_map(|id| self.abandon(id)).collect();
        steps.extend(
            expired.into_iter().flat_map(|id| self.release(now, id, Then::Respond(Outcome::Unknown))),
        );
        steps
    }

    /// Ends the coordinator when the pod loses leadership. Returns the waiting clients, who have to ask the next
    /// leader.
    pub fn into_requesters(self) -> impl Iterator<Item = R> {
        self.txns.into_values().filter_map(|txn| Some(txn.checkout?.requester))
    }
}

fn reserve<R>(now: Time, txn: TxnId, leg: &mut Leg, wait: bool) -> Step<R> {
    leg.is_resent = leg.touched;
    leg.sent = Some(now);
    leg.touched = true;
    Step::Reserve { shard: leg.shard, txn, units: leg.units.clone(), wait }
}
