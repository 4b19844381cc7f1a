//! The stock shards and payment shards on the new disks, and the limit on the memory that their records take.

use super::Plan;
use crate::backup::Result;
use crate::backup::restore::Tables;
use kassa_contract::items::stock_shard;
use kassa_contract::ledger::{Account, Head, LedgerAnswer, LedgerOp, LedgerTime, Position};
use kassa_contract::level::Level;
use kassa_contract::orders::{Order, OrderName};
use kassa_contract::request::ItemId;
use kassa_protocols::ids::Shard;
use kassa_protocols::placement::shard_of;
use kassa_protocols::tables::{Disk, State};
use kassa_shop::ledger::{self, Entry, ForkReason, Ledger};
use kassa_shop::machine::Saved;
use kassa_shop::payment::Payments;
use kassa_shop::restore::Restorable;
use kassa_shop::stock::Stock;
use std::sync::Arc;

pub struct Shards<'a> {
    pub stock: Vec<Replica<Stock>>,
    pub payment: Vec<Replica<Payments>>,
    pub plan: Plan,
    tables: &'a dyn Tables,
}

pub struct Replica<M> {
    pub shard: Shard,
    pub machine: M,
    pub state: State,
    saved: Saved,
    disk: Arc<dyn Disk>,
}

impl<'a> Shards<'a> {
    pub fn open(tables: &'a dyn Tables, plan: Plan) -> Self {
        let stock = (0..plan.shards).map(|no| Replica::open(no, tables.disk())).collect();
        let payment = (0..plan.shards).map(|no| Replica::open(no, tables.disk())).collect();
        Self { stock, payment, plan, tables }
    }

    fn heads(&self) -> impl Iterator<Item = Head> {
        self.stock.iter().map(Replica::head).chain(self.payment.iter().map(Replica::head))
    }

    /// The latest time of any ledger. Zero if no ledger has begun.
    pub fn time(&self) -> LedgerTime {
        self.heads().map(|head| head.time).max().unwrap_or_default()
    }

    /// Gives all ledgers the same new epoch, a number that invalidates the cursors from before the recovery. Also advances
    /// all ledgers to the same time, so that no repair is stamped before the decision that caused it.
    pub fn begin_epoch(&mut self) {
        let (time, Plan { level, now, .. }) = (self.time(), self.plan);
        let epoch = self.heads().map(|head| head.epoch.max(head.time.0) + 1).fold(now.0, u64::max);
        self.stock.iter_mut().for_each(|replica| replica.begin_epoch(time, epoch, level));
        self.payment.iter_mut().for_each(|replica| replica.begin_epoch(time, epoch, level));
    }

    /// The stock shard that has the item.
    pub fn stock_of(&mut self, item: &ItemId) -> (&mut Stock, &mut State) {
        let replica = &mut self.stock[usize::from(stock_shard(&item.0, self.plan.shards).0)];
        (&mut replica.machine, &mut replica.state)
    }

    pub fn find_order(&mut self, name: &OrderName) -> Option<Order> {
        let home = shard_of(name.customer.0.as_bytes(), self.plan.shards);
        Payments::find_order(&mut self.payment[usize::from(home.0)].state, name)
    }

    /// Calls `each` with every order, and the number of its payment shard.
    pub fn each_order(&mut self, mut each: impl FnMut(usize, Order)) {
        for (no, replica) in self.payment.iter_mut().enumerate() {
            let mut page = Some(None);
            while let Some(after) = page {
                let LedgerAnswer::Orders { orders, next } =
                    replica.ask(LedgerOp::Orders { after, limit: u16::MAX })
                else {
                    unreachable!("a list of orders is answered with orders")
                };
                orders.into_iter().for_each(|order| each(no, order));
                page = next.map(Some);
            }
        }
    }

    pub fn each_stock_account(&mut self, mut each: impl FnMut(Account)) {
        for replica in &mut self.stock {
            let mut page = Some(None);
            while let Some(after) = page {
                let LedgerAnswer::Accounts { accounts, next, .. } =
                    replica.ask(LedgerOp::Accounts { after, limit: u16::MAX })
                else {
                    unreachable!("a list of accounts is answered with accounts")
                };
                accounts.into_iter().for_each(&mut each);
                page = next.map(Some);
            }
        }
    }

    /// Writes the changed records to disk and frees their memory, if the records exceed the memory limit.
    pub fn limit_memory(&mut self) -> Result<()> {
        let states = self.stock.iter().map(|it| &it.state).chain(self.payment.iter().map(|it| &it.state));
        if states.map(State::held_bytes).sum::<usize>() > self.plan.memory_bytes {
            self.write()?;
        }
        Ok(())
    }

    /// Writes all changes to disk, including the state that the state machines keep only in memory.
    pub fn finish(mut self) -> Result<()> {
        self.stock.iter_mut().for_each(Replica::save_deferred);
        self.payment.iter_mut().for_each(Replica::save_deferred);
        self.write()
    }

    fn write(&mut self) -> Result<()> {
        self.stock.iter_mut().try_for_each(|replica| replica.write(self.tables))?;
        self.payment.iter_mut().try_for_each(|replica| replica.write(self.tables))
    }
}

impl<M: Restorable> Replica<M> {
    fn open(no: u16, disk: Arc<dyn Disk>) -> Self {
        let (shard, mut machine) = (Shard::new(M::MODULE, no), M::default());
        let state = State::new(shard, None, Arc::clone(&disk));
        let saved = Saved::load(&mut machine, &state);
        Self { shard, machine, state, saved, disk }
    }

    pub fn head(&self) -> Head {
        *self.machine.ledger().head()
    }

    pub fn execute(&mut self, command: &M::Command) -> M::Outcome {
        self.machine.execute(command, &mut self.state)
    }

    pub fn ask(&mut self, op: LedgerOp) -> LedgerAnswer {
        let answer = self.machine.answer_offline(&mut self.state, op);
        answer.unwrap_or_else(|cold| cold.run(self.shard, &*self.disk))
    }

    /// A position before which all entries are older than `time`.
    pub fn seek(&mut self, time: LedgerTime) -> Position {
        let LedgerAnswer::Entries { head, next, .. } = self.ask(LedgerOp::Seek(time)) else {
            unreachable!("a seek is answered with a position")
        };
        next.unwrap_or(head.floor)
    }

    /// Reads the next entries at `from`, and advances `from` past them. `None` at the end of the ledger.
    pub fn read(&mut self, from: &mut Position) -> Result<Option<Vec<Entry>>> {
        if *from >= self.head().end {
            return Ok(None);
        }
        let op = LedgerOp::Entries { from: *from, limit: u16::MAX };
        let LedgerAnswer::Entries { entries, next, .. } = self.ask(op) else {
            unreachable!("a read is answered with entries")
        };
        let damaged = |at| crate::Error::Damaged(self.shard, at);
        *from = next.filter(|next| *next > *from).ok_or_else(|| damaged(*from))?;
        let entries = entries.iter().map(|(at, stored)| Entry::decode(stored).map_err(|_| damaged(*at)));
        Ok(Some(entries.collect::<crate::Result<_>>()?))
    }

    fn begin_epoch(&mut self, time: LedgerTime, epoch: u64, level: Level) {
        self.execute(&M::clock_command(time));
        self.save_deferred();
        let head = self.state.get(&[ledger::HEAD]).expect("the clock has begun the ledger");
        self.state.set([ledger::HEAD], Ledger::with_new_epoch(&head, LedgerTime(epoch)));
        if level >= Level::FORKS {
            let mut ledger = Ledger::load(&self.state);
            ledger.mark(&mut self.state, ForkReason::Recovery);
            ledger.record().into_iter().for_each(|(key, head)| self.state.set(key, head));
        }
        self.saved = Saved::load(&mut self.machine, &self.state);
    }

    fn save_deferred(&mut self) {
        self.saved.save(&self.machine, &mut self.state);
    }

    fn write(&mut self, tables: &dyn Tables) -> Result<()> {
        tables.write(self.shard, self.state.checkpoint())?;
        self.state = State::new(self.shard, None, Arc::clone(&self.disk));
        Ok(())
    }
}
