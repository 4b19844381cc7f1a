//! Builds the records of a new cluster from a backup, as the old cluster's books were at one moment.
//!
//! 1. `redo` stores the records that the backup has copied, and replays all entries up to that moment. From cluster level 3
//!    on, a new ledger entry marks the restore.
//! 2. `completion` finishes unfinished purchases: stock moves the units for everything that payment had decided.
//! 3. A batch of test data that had reached only some shards is loaded into all of them.
//! 4. `carts` makes the scanned carts agree with their payments.
//! 5. From cluster level 3 on, `indexes` indexes the orders.
//!
//! Records go to the [`Tables`] whenever memory is full, so a restore streams. The same backup and [`Plan`] give the same bytes.

mod carts;
mod completion;
mod indexes;
mod redo;
mod shards;

pub use shards::{Replica, Tables};

use super::reader::Moment;
use super::{Error, Result, Target, levels};
use crate::Cluster;
use crate::spill::Scratch;
use kassa_contract::ledger::{LedgerAnswer, LedgerOp};
use kassa_contract::level::Level;
use kassa_contract::orders::Order;
use kassa_protocols::ids::{Incarnation, Module, Shard};
use kassa_protocols::tables::{Disk, State};
use kassa_shop::batch::{BatchRecord, Load, insert_and_prune};
use kassa_shop::cluster;
use kassa_shop::ledger::{Body, Entry, Fork, ForkReason, Ledger};
use kassa_shop::machine::Machine;
use kassa_shop::payment::{Expiries, Payments};
use kassa_shop::restore::{Restorable, Shape};
use kassa_shop::stock::Stock;
use shards::Memory;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most holds that a restore lists. It only counts the others.
pub const LISTED_HOLDS_MAX: usize = 100;

#[derive(Clone, Copy, Debug)]
pub struct Plan {
    pub shape: Shape,
    /// The epoch of the new ledgers: a number that tells them from the ledgers of other clusters. Clients' cursors contain
    /// the epoch, so it must be unique for the old cluster's cursors to be refused.
    pub epoch: u64,
    /// Records are written to disk once they take about this much memory.
    pub memory_bytes: usize,
}

/// How much a restore builds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// Only the old cluster's accounts, orders and ledgers, for reports and exports. Carts and search indexes are left out.
    ///
    /// So are the new entries that would mark the restore, or refund payments for lost carts.
    Books,
    /// All that a new cluster needs.
    Cluster,
}

/// The shards of a fully restored cluster. This type implements [`Cluster`], so that the result can be audited.
pub struct Restored {
    pub stock: RefCell<Vec<Replica<Stock>>>,
    pub payment: RefCell<Vec<Replica<Payments>>>,
    disk: Arc<dyn Disk>,
    scratch: Scratch,
    /// The Paxos ballot round in which the new cluster starts. Transaction ids contain a ballot, so this round is higher
    /// than that of any restored transaction, and no id is used twice.
    pub round: u64,
    /// The cluster level that the old cluster had at the restored time.
    pub level: Level,
    /// How many stock entries the restore made for decisions that payment had made, but stock had not yet carried out.
    pub completed: u64,
    /// How many prepayments (money paid for a cart before its checkout) were refunded, because their carts were not
    /// restored.
    pub returned: u64,
    /// The first [`LISTED_HOLDS_MAX`] orders that wait for a payment, in the order of their deadlines.
    pub holds: Vec<Order>,
    /// The number of all orders that wait for a payment.
    pub hold_count: usize,
}

/// The state that the steps of a restore share.
struct Work<'a, T> {
    moment: &'a Moment<'a, T>,
    shape: Shape,
    memory: Memory<'a>,
    /// Every batch of test data that was found in at least one shard.
    batches: BTreeMap<Incarnation, BatchRecord>,
    /// The highest Paxos ballot round in any transaction id that was read so far. The new cluster starts above it.
    round: u64,
    /// The manifest's level, or a higher one that a record or an entry needs. `kassa backup` of 0.2.0 records no levels, and
    /// the pod that a backup asks may not have heard of a new level yet.
    level: Level,
}

/// Writes the new cluster's records to `tables`. `progress` gets the bytes read and their total.
///
/// # Errors
/// If a file that is needed is damaged or too new, the target or the tables fail, or carts would have to change their shards.
pub async fn restore(
    moment: &Moment<'_, impl Target>,
    plan: Plan,
    tables: &impl Tables,
    progress: impl FnMut(u64, u64),
) -> Result<Restored> {
    restore_up_to(Extent::Cluster, moment, plan, tables, progress).await
}

/// Like [`restore`], but builds no more than `extent`.
///
/// # Errors
/// As for [`restore`].
pub async fn restore_up_to(
    extent: Extent,
    moment: &Moment<'_, impl Target>,
    plan: Plan,
    tables: &impl Tables,
    mut progress: impl FnMut(u64, u64),
) -> Result<Restored> {
    let mut report = || {
        let (read, all) = moment.progress();
        progress(read, all);
    };
    let memory = Memory::new(tables, plan.memory_bytes, &mut report);
    let level = levels::level_at(&moment.manifest.origin, moment.time);
    if level > Level::HIGHEST {
        return Err(Error::Refused(format!(
            "the backup has data of cluster level {level}, and this kassa reads up to level {}: use the cluster's release",
            Level::HIGHEST
        )));
    }
    let mut work = Work { moment, shape: plan.shape, memory, batches: BTreeMap::new(), round: 0, level };
    carts::check_scan(moment, plan.shape)?;
    let ledger = || Ledger::restored(moment.history.began, moment.horizon(), plan.epoch);
    let mut payment = work.redo::<Payments>(ledger).await?;
    let mut stock = work.redo::<Stock>(ledger).await?;

    let is_cluster = extent == Extent::Cluster;
    if is_cluster && work.level >= Level::FORKS {
        let body = Body::Fork(Fork { epoch: plan.epoch, reason: ForkReason::Restore });
        let fork = Entry { time: moment.time, body };
        payment.iter_mut().for_each(|it| it.machine.replay(&mut it.state, fork.clone(), true, plan.shape));
        stock.iter_mut().for_each(|it| it.machine.replay(&mut it.state, fork.clone(), true, plan.shape));
    }
    let completed = work.complete(&mut payment, &mut stock).await?;
    work.load_batches(&mut payment, &mut stock)?;
    stock.iter_mut().try_for_each(|replica| work.memory.finish(replica))?;
    let returned = if is_cluster { work.restore_carts(&mut payment).await? } else { 0 };
    if is_cluster && work.level >= Level::COMMERCE {
        payment.iter_mut().try_for_each(|replica| work.index_orders(replica))?;
    }

    let (mut holds, mut hold_count) = (Vec::new(), 0);
    for replica in &mut payment {
        hold_count += Expiries::orders(&replica.state).count();
        holds.extend(Payments::first_holds(&mut replica.state, LISTED_HOLDS_MAX));
        holds.sort_by_key(|order| order.expires_at);
        holds.truncate(LISTED_HOLDS_MAX);
        work.memory.finish(replica)?;
    }
    let (stock, payment) = (RefCell::new(stock), RefCell::new(payment));
    Ok(Restored {
        stock,
        payment,
        disk: tables.disk(),
        scratch: tables.scratch(),
        round: work.round + 1,
        level: work.level,
        completed,
        returned,
        holds,
        hold_count,
    })
}

impl<T: Target> Work<'_, T> {
    /// Loads each batch of test data into all shards of its module. Also advances the cluster group's batch counter past
    /// these batches, since shards would ignore a new batch with a lower number.
    fn load_batches(
        &mut self,
        payment: &mut [Replica<Payments>],
        stock: &mut [Replica<Stock>],
    ) -> Result<()> {
        let (mut items, mut users, mut carts) = (Vec::new(), Vec::new(), Vec::new());
        for batch in self.batches.values().cloned() {
            match batch.load {
                Load::Items { .. } => insert_and_prune(&mut items, batch),
                Load::Users { .. } => insert_and_prune(&mut users, batch),
                Load::Orders { .. } if self.shape.keeps_carts => insert_and_prune(&mut carts, batch),
                Load::Orders { .. } => continue,
            };
        }
        items.iter().for_each(|batch| stock.iter_mut().for_each(|replica| replica.load(batch)));
        users
            .iter()
            .chain(&carts)
            .for_each(|batch| payment.iter_mut().for_each(|replica| replica.load(batch)));

        let (mut group, mut state) = (cluster::Cluster::default(), self.memory.state(Shard::CLUSTER));
        [items, users, carts].concat().into_iter().for_each(|batch| group.import(&mut state, batch, true));
        let last = self.batches.keys().next_back();
        cluster::Cluster::count_from(&mut state, last.copied().unwrap_or_default());
        // The ids of a cluster's first disks encode the cluster level at which it starts. A restore always makes ids for
        // level 2 (`Level::LEDGER`), so a higher level has to be recorded in the cluster group.
        if self.level > Level::LEDGER {
            group.execute(&cluster::Command::Level(self.level), &mut state);
        }
        self.memory.write(Shard::CLUSTER, &mut state)
    }
}

impl Restored {
    /// The records of any shard, as they were written.
    #[must_use]
    pub fn records(&self, shard: Shard) -> State {
        State::new(shard, None, Arc::clone(&self.disk))
    }
}

impl Cluster for Restored {
    fn shards(&self) -> u16 {
        u16::try_from(self.stock.borrow().len()).expect("a shard's number has 16 bits")
    }

    async fn ask(&self, shard: Shard, op: LedgerOp) -> crate::Result<LedgerAnswer> {
        fn ask<M: Restorable>(restored: &Restored, replica: &mut Replica<M>, op: LedgerOp) -> LedgerAnswer {
            let answer = replica.machine.answer_offline(&mut replica.state, op);
            // Replace the state to empty its cache of records. An audit reads every record, and would otherwise fill the
            // memory.
            if replica.state.dirty() == 0 {
                replica.state = restored.records(replica.shard);
            }
            answer.unwrap_or_else(|cold| cold.run(replica.shard, &*restored.disk))
        }
        let no = usize::from(shard.no.0);
        Ok(if shard.module == Module::Stock {
            ask(self, &mut self.stock.borrow_mut()[no], op)
        } else {
            ask(self, &mut self.payment.borrow_mut()[no], op)
        })
    }

    async fn pause(&self) {}

    fn scratch(&self) -> Scratch {
        self.scratch.clone()
    }
}
