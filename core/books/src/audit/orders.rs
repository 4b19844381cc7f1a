//! Rebuilds each order of one shard from its entries, and compares the result with the order's record.
//!
//! Records and entries are sorted by order, so only one order is in memory at a time.

use super::debts;
use super::decisions::{check_bounds, check_decision, check_purchase};
use super::digest::digest;
use super::lookups;
use super::pools::Pools;
use super::replacements::Replacements;
use super::sales::Sales;
use super::scope::Scope;
use super::verdict::{AT_END, Findings};
use crate::orders::rewind;
use crate::spill::Sorter;
use crate::{Cluster, Result};
use kassa_contract::ledger::{LedgerTime, Position};
use kassa_contract::orders::{Fingerprint, Order, OrderName};
use kassa_contract::request::UserId;
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::ledger::{Body, Change, Decision, Entry, Move, Moves, Posting};
use serde::{Deserialize, Serialize};

/// The last part of a sort key. An order's record comes before its entries.
const RECORD: u8 = 0;
const ENTRY: u8 = 1;

pub struct ShardOrders<'a> {
    scope: &'a Scope,
    shard: Shard,
    facts: Sorter<Fact>,
    /// For each entry of an audited period: its order, and whether the entry places that order.
    mentioned: Sorter<(OrderName, bool)>,
}

#[derive(Serialize, Deserialize)]
enum Fact {
    Record(OrderName, Record),
    /// The record of an order that was placed before the entries that the audit reads.
    OlderRecord(Box<Order>),
    Entry(Position, LedgerTime, OrderChange),
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Record {
    version: u64,
    hash: Fingerprint,
}

#[derive(Serialize, Deserialize)]
enum OrderChange {
    Placed(Box<Order>),
    Decided(OrderName, Box<Decision>),
}

impl<'a> ShardOrders<'a> {
    pub fn new(scope: &'a Scope, shard: Shard) -> Self {
        Self { scope, shard, facts: Sorter::new(&scope.scratch), mentioned: Sorter::new(&scope.scratch) }
    }

    pub fn add_record(&mut self, order: Order) {
        let fact = if order.created_at < self.scope.start() {
            Fact::OlderRecord(order.into())
        } else {
            Fact::Record(order.name.clone(), Record::of(&order))
        };
        self.facts.push((digest(fact.order()), RECORD), &fact);
    }

    pub fn add_entry(&mut self, at: Position, entry: Entry) {
        let Body::Posting(Posting { account, change, .. }) = entry.body else { return };
        let change = if let Change::Placed(order) = change {
            OrderChange::Placed(order)
        } else if let Change::Decided(decision) = change {
            OrderChange::Decided(
                OrderName { customer: UserId(account), id: decision.order.clone() },
                decision,
            )
        } else {
            return;
        };
        let places = matches!(change, OrderChange::Placed(_));
        let fact = Fact::Entry(at, entry.time, change);
        let key = digest(fact.order());
        self.facts.push((key, ENTRY), &fact);
        if !self.scope.is_full() {
            self.mentioned.push(key, &(fact.order().clone(), places));
        }
    }

    pub fn has_failed(&self) -> bool {
        self.facts.check().is_err()
    }

    /// Fetches and adds the record of each order that was placed before the audited period, and changed within it.
    pub async fn fetch_older(&mut self, cluster: &impl Cluster) -> Result<()> {
        let mentioned = std::mem::replace(&mut self.mentioned, Sorter::new(&self.scope.scratch));
        let (shard, mut last) = (self.shard, None);
        let older = mentioned.finish()?.filter(|mention| {
            let Ok((name, places)) = mention else { return true };
            let is_first = last.replace(name.clone()).as_ref() != Some(name);
            is_first && !places
        });
        lookups::each(
            older,
            async |(name, _)| lookups::order(cluster, shard, name).await,
            |_, record| record.into_iter().for_each(|record| self.add_record(record)),
        )
        .await
    }

    pub fn finish(self, sales: &mut Sales, pools: &mut Pools, findings: &mut Findings) -> Result<()> {
        let Self { scope, shard, facts, .. } = self;
        let (mut replacements, mut order) = (Replacements::new(&scope.scratch), Tracked::default());
        for fact in facts.finish()? {
            let fact = fact?;
            if *fact.order() != order.name {
                order.finish(findings);
                order = Tracked { name: fact.order().clone(), ..Tracked::default() };
            }
            match fact {
                Fact::Record(_, record) => order.record = Some(record),
                Fact::OlderRecord(record) => (order.older, order.is_older) = (Some(record), true),
                Fact::Entry(at, time, change) => {
                    let (before, moves) = match order.replay(at, change, &mut replacements) {
                        Ok(replayed) => replayed,
                        Err(problem) => {
                            order.blame(at, &problem, findings);
                            continue;
                        }
                    };
                    let is_recorded = order.compare_record(at, findings);
                    let after = order.rebuilt();
                    // An entry that was written before the record was read has to be in the record.
                    if !is_recorded && (scope.is_full() || order.is_older) && at < scope.settled.ends[&shard]
                    {
                        order.blame(
                            at,
                            &format!("its record lacks the entry of version {}", after.version),
                            findings,
                        );
                    }
                    if time <= scope.settled.cut.time {
                        sales.add_decision(time, after, &moves);
                    } else if is_recorded {
                        pools.undo(before.as_ref(), after);
                    }
                }
            }
        }
        order.finish(findings);
        replacements.finish(findings)
    }
}

impl Fact {
    fn order(&self) -> &OrderName {
        match self {
            Self::Record(name, _) | Self::Entry(.., OrderChange::Decided(name, _)) => name,
            Self::OlderRecord(order) | Self::Entry(.., OrderChange::Placed(order)) => &order.name,
        }
    }
}

impl Record {
    fn of(order: &Order) -> Self {
        Self { version: order.version, hash: Fingerprint::of(order) }
    }
}

/// The order that is being rebuilt from its entries.
#[derive(Default)]
struct Tracked {
    name: OrderName,
    /// The record is kept until the audit reaches the entry with the same version, and compares the two.
    record: Option<Record>,
    /// The order was placed before the entries that the audit reads.
    is_older: bool,
    /// If `is_older` is set, the order's whole record. The replay of the first entry starts from this record.
    older: Option<Box<Order>>,
    rebuilt: Option<Box<Order>>,
}

impl Tracked {
    /// Applies an entry. Returns the order as it was before, and the moves that stock has to make. The error says how the
    /// entry contradicts the order.
    fn replay(
        &mut self,
        at: Position,
        change: OrderChange,
        replacements: &mut Replacements,
    ) -> std::result::Result<(Option<Order>, Moves), String> {
        let older = self.older.take().inspect(|older| self.record = Some(Record::of(older)));
        match change {
            OrderChange::Placed(_) if self.rebuilt.is_some() => Err("it is placed twice".to_owned()),
            OrderChange::Placed(order) => {
                let order = self.rebuilt.insert(order);
                replacements.add_purchase(at, order);
                check_purchase(order)?;
                Ok((None, Move::of_placed(order).into()))
            }
            OrderChange::Decided(_, decision) => {
                if let Some(older) = older {
                    rewind(self.rebuilt.insert(older), decision.version.saturating_sub(1));
                }
                let order = self.rebuilt.as_deref_mut().ok_or("it was never placed")?;
                let before = order.clone();
                let moves = decision.apply(order);
                check_decision(&before, &decision)?;
                check_bounds(order)?;
                debts::check_event(&before, &decision.event)?;
                replacements.add_decision(at, order, &decision)?;
                Ok((Some(before), moves))
            }
        }
    }

    fn rebuilt(&self) -> &Order {
        self.rebuilt.as_ref().expect("an entry was replayed")
    }

    /// Compares the record with the rebuilt order, if their versions are equal. Returns whether the record includes the
    /// entry that was replayed last.
    fn compare_record(&mut self, at: Position, findings: &mut Findings) -> bool {
        let version = self.rebuilt().version;
        let is_recorded = self.record.is_some_and(|record| record.version >= version);
        if let Some(record) = self.record.take_if(|record| record.version == version)
            && record.hash != Fingerprint::of(self.rebuilt())
        {
            self.blame(at, &format!("its record differs from its entries up to version {version}"), findings);
        }
        is_recorded
    }

    fn finish(self, findings: &mut Findings) {
        if let Some(Record { version, .. }) = self.record.filter(|_| !self.is_older) {
            self.blame(AT_END, &format!("its record has version {version}, and no entry has"), findings);
        }
    }

    fn blame(&self, at: Position, problem: &str, findings: &mut Findings) {
        findings.blame(
            Module::Payment,
            &self.name.customer.0,
            at,
            format!("order {}: {problem}", self.name.id),
        );
    }
}
