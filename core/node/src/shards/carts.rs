//! A shard of carts on this pod. Each cart is a set of operations, which [`eventual`] replicates. In stored and sent names, a
//! cart is called `Order`.
//!
//! Every replica derives a cart's receipts, refunds and removal from what payment has committed, so these are neither logged nor
//! sent. A payment checkpoint is therefore always written after a checkpoint of its cart shard. A restart derives anything newer
//! from payment's log again.
//!
//! A cart in memory may have edits that are on no disk yet, and a crash could undo what a client has seen. So an answer that
//! depends on edits is built at once, and *held* until those edits are durable. They must be on a majority of the replicas, or on
//! this pod if no majority can be reached. If another pod owns the shard by then, the requester asks that pod instead.
//!
//! The answer to a successful checkout need not be held. Payment's log has the checkout's *receipt*, which lists the cart's lines
//! and the edits that led to them. If a crash loses one of those edits, the receipt still shows its effect, and the next owner
//! answers a retry of the edit as done. A refused checkout leaves no such record, so its answer is held.

use crate::config::Setup;
use crate::group::{Coverage, META, Requester};
use crate::io::message::{Message, Operation, Record};
use crate::io::window::Turn;
use crate::io::{Effects, RoundBuffer};
use bytes::Bytes;
use kassa_contract::request::{Answer, OrderId, OrderView, Outcome, Refusal, UserId};
use kassa_protocols::eventual;
use kassa_protocols::ids::{Ballot, Incarnation, Member, Module, OpId, PodId, Shard, ShardNo};
use kassa_protocols::members::Members;
use kassa_protocols::tables::{Change, State};
use kassa_protocols::time::Time;
use kassa_shop::batch::BatchRecord;
use kassa_shop::ledger::list_records;
use kassa_shop::machine::{decode, encode};
use kassa_shop::operations::Edit;
use kassa_shop::order::{self, CartSet, CartStore, CheckoutLines, FetchedReceipts, item_of, mint_cart_id};
use kassa_shop::payment::{self, CartPayments};
use kassa_shop::plan::Holding;
use kassa_shop::receipt::Generation;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A cart may exceed the usual limit on edits by this factor while a replica is unreachable.
///
/// At the usual limit, the owner compacts the cart: it replaces the edits with the resulting lines. That needs the edits of all
/// replicas, so it must wait for the unreachable one. The cart still must not grow without bound, because it is read and written
/// as a whole.
const UNFOLDED_TIMES: usize = 4;

#[derive(Serialize, Deserialize)]
pub struct Meta {
    position: u64,
    /// The replica's number, which tells it from earlier replicas of the same shard on this pod.
    replica: u32,
    durable: eventual::Durable,
}

/// The checkpoint record of a cart shard.
pub(super) fn meta(position: u64, replica: u32, durable: eventual::Durable) -> (Bytes, Bytes) {
    (Bytes::from_static(META), encode(&Meta { position, replica, durable }))
}

/// The replica number in a cart shard's [`META`] record.
pub(super) fn replica_of(stored: &[u8]) -> u32 {
    decode::<Meta>(stored).replica
}

/// An answer that is held until the edits that it depends on are durable.
pub enum HeldReply {
    Outcome(Outcome),
    /// The refusal of an edit. It also needs a read-index round, which confirms that this pod still leads.
    Judged(Refusal),
}

/// Why an edit was not taken.
pub enum NotTaken {
    Refused(Refusal),
    /// Too many edits wait for disks, or for a replica that is away.
    Overloaded,
    /// The cart has too many edits. Its owner must first fold them, that is, replace them with the resulting lines.
    Unfolded,
}

/// One cart shard.
pub struct CartShard {
    no: ShardNo,
    edits_max: usize,
    logged_max: usize,
    pub(super) replica: eventual::Replica,
    /// The next timer of `replica`. Almost every round asks for it, and computing it visits all peers.
    wakeup: Time,
    pub(super) state: State,
    /// The messages and log records that the pod has not taken yet.
    pub(super) out: Effects,
    held: BTreeMap<u64, Vec<(Requester, HeldReply)>>,
    /// The carts whose edits are about to be replaced with the resulting lines (a fold). The owner announces a fold by sending
    /// the whole cart to all replicas.
    ///
    /// Each value has the cart's incarnation and generation (its cycle of editing, paying and cancelling) at the time of the
    /// announcement, and the announcement's sequence number.
    announced: BTreeMap<OrderId, (Incarnation, Generation, u64)>,
    passed: Vec<(Requester, HeldReply)>,
    void: Vec<Requester>,
    /// The payment shard's voting members and learners, as last passed to `replica`. Carts are replicated among the same pods.
    surrounded: (Members, Vec<PodId>),
    pub(super) coverage: Coverage,
    /// The receipts (records of a checkout) that arrived inside carts fetched from peers. A new replica later finds the same
    /// receipts in the payment shard's records, and uses this set to avoid writing them to the carts again.
    pub(super) fetched: Option<FetchedReceipts>,
    /// Whether the shard may have fetched carts that are not on the disk yet.
    has_unlogged: bool,
    /// Whether this round must checkpoint the shard.
    pub(super) is_due: bool,
}

impl CartShard {
    pub fn new(Setup { config, tables, .. }: Setup<'_>, no: ShardNo, holding: &Holding) -> Self {
        let shard = Shard { module: Module::Order, no };
        let meta: Option<Meta> = tables.get(shard, META).map(|stored| decode(&stored));
        let replica = holding.held.get(&config.me).copied().unwrap_or_default();
        let state = State::new(shard, None, Arc::clone(tables));
        let fetched = meta.is_none().then(FetchedReceipts::default);
        let coverage = Coverage::new(replica, meta.as_ref().map(|meta| meta.position));
        let durable = meta.map(|meta| meta.durable).unwrap_or_default();
        let (edits_max, logged_max) = (config.limits.order_edits_max, config.limits.orders_logged_max);
        let (me, timing) = (Member { pod: config.me, disk: replica }, eventual::Timing::default());
        let config = eventual::Config {
            shard,
            me,
            disks: holding.held.clone(),
            timing,
            journal_entries_max: config.limits.journal_entries_max,
            asked_min: config.limits.orders_asked_min,
            large_buckets: config.limits.orders_large_buckets,
            answer_bytes_max: config.limits.copy_part_bytes,
        };
        Self {
            no,
            edits_max,
            logged_max,
            replica: eventual::Replica::new(config, durable),
            wakeup: Time::NEVER,
            state,
            out: Effects::default(),
            held: BTreeMap::new(),
            announced: BTreeMap::new(),
            passed: Vec::new(),
            void: Vec::new(),
            surrounded: Default::default(),
            coverage,
            fetched,
            has_unlogged: false,
            is_due: false,
        }
    }

    pub fn recover(&mut self, record: eventual::Record) {
        let mut store = CartStore { records: &mut self.state, batches: &[] };
        self.replica.recover(record, &mut store);
        self.wakeup = self.replica.next_wakeup();
    }

    pub(super) fn parts(&mut self) -> (&mut eventual::Replica, CartStore<'_>) {
        (&mut self.replica, CartStore { records: &mut self.state, batches: &[] })
    }

    /// Runs a step of the replica, and takes its effects.
    pub fn step<R>(&mut self, step: impl FnOnce(&mut eventual::Replica, &mut CartStore<'_>) -> R) -> R {
        let result = step(&mut self.replica, &mut CartStore { records: &mut self.state, batches: &[] });
        self.drain();
        result
    }

    /// Tells the replica which pods hold the shard now, and with which replica numbers.
    pub fn follow_holding(&mut self, now: Time, holding: &Holding) {
        holding.held.iter().for_each(|(&pod, &replica)| self.replica.replaced(now, pod, replica));
        self.wakeup = self.replica.next_wakeup();
    }

    pub fn next_wakeup(&self) -> Time {
        debug_assert_eq!(self.wakeup, self.replica.next_wakeup(), "each step updates the timer");
        self.wakeup
    }

    pub fn is_owned(&self, ballot: Ballot) -> bool {
        self.replica.owning() == Some(ballot)
    }

    /// The sequence number of the newest edit that this replica has taken from a client, as opposed to copied from a peer.
    pub fn newest_edit(&self) -> u64 {
        self.replica.positions().0
    }

    /// Gives the carts the same members and learners as their payment shard. Call this before any other work of a step.
    pub fn surround(&mut self, now: Time, members: &Members, learners: &[PodId], out: &RoundBuffer) {
        if self.surrounded.0 != *members || self.surrounded.1 != learners {
            self.surrounded = (*members, learners.to_vec());
            self.step(|replica, _| replica.surround(now, members, learners, |pod| out.is_up(pod)));
        }
    }

    /// Lets the edits that peers have yet to get wait for their turn on each link. New edits join them while a link is full.
    pub fn queue_edits(&mut self, out: &mut RoundBuffer) {
        self.replica.hold_back(|peer| out.windows().get(&peer).is_some_and(|it| it.room_for_writes() == 0));
        self.wakeup = self.replica.next_wakeup();
        for peer in self.replica.unsent() {
            out.window(peer)
                .into_iter()
                .for_each(|it| it.wait(Turn::Edits(Shard { module: Module::Payment, no: self.no })));
        }
    }

    pub fn load(&mut self, id: &OrderId, batch: Option<&BatchRecord>) -> Option<CartSet> {
        let batches = batch.map_or(&[][..], std::slice::from_ref);
        CartStore { records: &mut self.state, batches }.load(id)
    }

    /// The user whom a cart belongs to, even if the cart is removed. `None` if this replica does not know the cart.
    pub fn owner(&mut self, id: &OrderId, batch: Option<&BatchRecord>) -> Option<UserId> {
        self.load(id, batch)?.user().cloned()
    }

    pub fn view(&mut self, id: &OrderId, batch: Option<&BatchRecord>) -> Option<OrderView> {
        order::view(&self.load(id, batch)?, id).ok()
    }

    /// One page of the carts, as they are stored.
    pub fn scan(&self, after: &[u8], limit: u16) -> Answer {
        Answer::Ledger(list_records(&self.state, order::CARTS, after, limit).into())
    }

    /// The lines that a checkout has to charge. `None` if the cart is unknown or removed.
    pub fn checkout_lines(&mut self, id: &OrderId, batch: Option<&BatchRecord>) -> Option<CheckoutLines> {
        order::checkout_lines(&self.load(id, batch)?, id).ok()
    }

    /// Creates a cart. A retry with the same idempotency key finds the existing cart.
    ///
    /// # Errors
    /// `NotTaken::Overloaded`, if too many edits are waiting to be replicated.
    pub fn create(
        &mut self,
        now: Time,
        requester: Requester,
        key: OpId,
        user: &UserId,
    ) -> Result<(), NotTaken> {
        let id = mint_cart_id(self.no, user, key);
        let operation = order::create(self.load(&id, None).as_ref(), user);
        let operation = operation.map(|operation| item_of(Incarnation(0), key, &operation));
        let answer = Answer::OrderCreated(id.clone());
        self.take(now, requester, answer, &id, operation)
    }

    /// Adds units to a cart, or removes some. `known` means that payment's records show this edit as made already.
    ///
    /// # Errors
    /// If the cart's state forbids the edit, too many edits are waiting, or the cart must be folded first.
    pub fn edit(
        &mut self,
        now: Time,
        requester: Requester,
        batch: Option<&BatchRecord>,
        (Operation { request, price, .. }, edit): (&Operation, &Edit),
        known: bool,
    ) -> Result<(), NotTaken> {
        let (id, key) = (request.op.order().expect("an edit names its order"), request.key);
        let set =
            self.load(id, batch).ok_or_else(|| NotTaken::Refused(Refusal::OrderNotFound(id.clone())))?;
        let edits = set.edits().count();
        if !known && !set.knows(key) && edits >= self.edits_max {
            if !self.is_owned(self.replica.promised()) || self.may_fold(now, id, &set) {
                return Err(NotTaken::Unfolded);
            }
            if edits >= UNFOLDED_TIMES * self.edits_max {
                return Err(NotTaken::Overloaded);
            }
        }
        let edited = match (edit, price) {
            _ if known => order::view(&set, id).map(|view| (None, view)),
            (Edit::Add(item, units), Some(price)) => order::add_item(&set, id, key, item, *units, *price),
            (Edit::Remove(item, units), _) => order::remove_item(&set, id, key, item, *units),
            (Edit::Add(..), None) => return Ok(()),
        };
        let (operation, view) = edited.map_err(NotTaken::Refused)?;
        let operation = operation.map(|operation| item_of(set.incarnation, key, &operation));
        self.take(now, requester, Answer::Order(view), id, operation)
    }

    /// Whether a cart's edits can now be replaced with the resulting lines (a fold). That requires that this pod has all of the
    /// edits, and that no other replica will accept more.
    ///
    /// An edit that reached the owner after the fold would be lost, although a replica that was cut off may have acknowledged it.
    /// So the owner first sends the whole cart to all replicas. They then see that the cart is at its limit, and accept no more
    /// edits by themselves. Then the owner collects the edits that they accepted before.
    fn may_fold(&mut self, now: Time, id: &OrderId, set: &CartSet) -> bool {
        let life = (set.incarnation, set.generation());
        let announced = self.announced.get(id).filter(|(incarnation, of, _)| (*incarnation, *of) == life);
        let announced = announced.map(|(.., seq)| *seq);
        let may = if let Some(seq) = announced {
            self.replica.has_gathered(now, seq)
        } else {
            let entity = Bytes::copy_from_slice(id.0.as_bytes());
            let (replica, mut store) = self.parts();
            if let Some(seq) = replica.refresh(now, entity, &mut store) {
                // Keep the map small. If a cart's entry is dropped, its next edit just sends the cart to the replicas again.
                if self.announced.len() >= self.edits_max.max(4) {
                    self.announced.clear();
                }
                self.announced.insert(id.clone(), (life.0, life.1, seq));
            }
            false
        };
        self.drain();
        may
    }

    /// Forgets that the cart was waiting for a fold, now that its edits have been replaced with the resulting lines.
    pub fn folded(&mut self, id: &OrderId) {
        self.announced.remove(id);
    }

    /// Stores a change to a cart, and holds the answer back until the change is durable. `operation` is `None` for a retry whose
    /// change is stored already. The cart is then replicated again, since the first attempt may not have reached a majority.
    fn take(
        &mut self,
        now: Time,
        requester: Requester,
        answer: Answer,
        id: &OrderId,
        operation: Option<eventual::Item>,
    ) -> Result<(), NotTaken> {
        let entity = Bytes::copy_from_slice(id.0.as_bytes());
        let (replica, mut store) = self.parts();
        let seq = match operation {
            Some(item) => replica.edit(now, entity, vec![item], &mut store),
            None => replica.refresh(now, entity, &mut store),
        };
        seq.ok_or(NotTaken::Overloaded)?;
        self.hold(requester, HeldReply::Outcome(Outcome::Done(answer)));
        Ok(())
    }

    /// Holds an answer back until all edits so far are durable, since the answer may depend on them.
    pub fn hold(&mut self, requester: Requester, answer: HeldReply) {
        let ticket = self.replica.barrier();
        self.held.entry(ticket).or_default().push((requester, answer));
        self.drain();
    }

    /// Passes the payment records that have changed in `payments` on to their carts.
    pub fn derive_receipts(&mut self, payments: &mut State) {
        for key in payments.take_changed() {
            let Some(record) = payments.read(&key, payment::cart_payments) else { continue };
            let Some((_, order)) = payment::cart_of_key(&key) else { continue };
            self.receipts(&order, &record);
        }
    }

    /// Copies the cart's checkouts, refunds and removal from the payment shard's records into the cart.
    fn receipts(&mut self, id: &OrderId, payments: &CartPayments) {
        let entity = id.0.as_bytes();
        let is_fetched = |life, operation: &order::Operation| {
            let order::Operation::Receipt(receipt) = operation else { return false };
            self.fetched.as_ref().is_some_and(|fetched| fetched.has(entity, life, receipt.txn))
        };
        let mut operations =
            order::derived(payments).filter(|(life, _, operation)| !is_fetched(*life, operation)).peekable();
        if operations.peek().is_none() {
            return;
        }
        let mut store = CartStore { records: &mut self.state, batches: &[] };
        self.replica.derived(entity, store.merge_operations(entity, &mut operations));
    }

    /// How many answers are held back until the cart edits that they show are durable.
    pub fn held_answers(&self) -> usize {
        self.held.values().map(Vec::len).sum()
    }

    /// Takes the held answers whose edits have become durable, and which may now be sent.
    pub fn take_passed(&mut self) -> Vec<(Requester, HeldReply)> {
        std::mem::take(&mut self.passed)
    }
    /// Requesters whose held answers are void, because this pod is no longer the owner. They must ask the next owner.
    pub fn take_void(&mut self) -> Vec<Requester> {
        std::mem::take(&mut self.void)
    }

    /// Keeps carts out of the pod's log when many are fetched from a peer at once. They reach the disk with a later checkpoint
    /// instead.
    ///
    /// This round must write that checkpoint if something relies on the carts being durable. That is so when this replica
    /// finishes catching up with a peer, when it tells a peer that it has stored the carts, and whenever it is their owner.
    ///
    /// The owner cannot wait, because it may charge a fetched cart. If a restart then lost the cart, the owner could not refund
    /// the charge.
    fn skip_log(&mut self, fx: &mut eventual::Effects) {
        if fx.persist.len() > self.logged_max {
            let all = fx.persist.len();
            fx.persist.retain(|record| !matches!(record, eventual::Record::Whole { .. }));
            self.has_unlogged |= fx.persist.len() < all;
        }
        if !self.has_unlogged {
            return;
        }
        let ends = fx.events.contains(&eventual::Event::Compared);
        let shows = fx.send.iter().any(|(_, message)| matches!(message, eventual::Message::Stored { .. }));
        let sells = self.replica.owning().is_some();
        if ends || sells || shows {
            (self.has_unlogged, self.is_due) = (false, true);
        }
    }

    fn drain(&mut self) {
        self.wakeup = self.replica.next_wakeup();
        let (shard, no, mut fx) = (self.shard(), self.no, std::mem::take(&mut self.replica.out));
        let replica = self.replica.member().disk;
        if let Some(fetched) = &mut self.fetched {
            for record in &fx.persist {
                if let eventual::Record::Whole { entity, set } = record {
                    fetched.note(entity, set);
                }
            }
        }
        self.skip_log(&mut fx);
        for record in fx.persist {
            self.out.log(shard, Record::Order(record));
        }
        let message = |pod, message| {
            let to = self.replica.member_of(pod).disk;
            Message::Order { shard: no, replica, to, message }
        };
        for (to, told) in fx.send_early {
            self.out.send_before_sync(to, message(to, told));
        }
        for (to, told) in fx.send {
            self.out.send_after_sync(to, message(to, told));
        }
        for event in fx.events {
            match event {
                eventual::Event::Passed { ticket } => {
                    self.passed.extend(self.held.remove(&ticket).into_iter().flatten());
                }
                eventual::Event::Void { ticket } => {
                    let held = self.held.remove(&ticket).into_iter().flatten();
                    self.void.extend(held.map(|(requester, _)| requester));
                }
                // These events need no action. Even when an edit becomes durable, its answer waits for the `Passed` event above,
                // which never comes earlier.
                eventual::Event::Durable { .. } | eventual::Event::Fenced { .. } => {}
                eventual::Event::Owning { .. } | eventual::Event::Compared => {}
            }
        }
    }

    pub const fn shard(&self) -> Shard {
        Shard { module: Module::Order, no: self.no }
    }

    /// Returns the table writes that checkpoint the current carts. `position` is that of this round's record in the pod's log.
    pub fn checkpoint(&mut self, position: u64) -> Vec<Change> {
        let mut changes = self.state.checkpoint();
        let (key, record) = meta(position, self.replica.member().disk, self.replica.durable());
        // `changes` has no spare capacity, so `push` alone would double its allocation for one more element.
        changes.reserve_exact(1);
        changes.push((key, Some(record)));
        (self.coverage, self.is_due) = (Coverage::at(position), false);
        changes
    }
}
