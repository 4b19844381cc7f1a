//! What a round makes durable: its log record, the checkpoints that are due, and what may be cut.
//!
//! Log first, tables later: a record that changes a thousand times between two checkpoints of its shard is
//! written to the tables once. Once the log is long enough, one shard is checkpointed in a round, the one that
//! needs the oldest log record; so the work is spread. Such a checkpoint is written in the background.

use super::config::Limits;
use super::log::{Logged, POSITION, STORES, Writing, beside};
use super::message::{Message, Part};
use super::orders::OrderShard;
use super::outbox::store_of;
use super::pod::Node;
use super::replicated::Held;
use super::timelines;
use super::{CLEAR, Commit, Tables};
use bytes::Bytes;
use kassa_protocols::breaks;
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::tables::Change;
use kassa_protocols::time::Time;

/// A copy may arrive faster than the tables take it. A shard with so many times `dirty_max` records in memory waits for them.
const DIRTY_TIMES_MAX: usize = 2;

impl Node {
    /// What this round writes, if it does.
    pub(super) fn commit(&mut self, now: Time) -> Option<Commit> {
        let mut due = std::mem::take(&mut self.due);
        let orders = self.payment.values().map(|payment| &payment.orders);
        due.extend(orders.filter(|orders| orders.is_due).map(OrderShard::shard));
        // What a copy has brought is not in the log, and its end is acknowledged with this round.
        let in_background = due.is_empty() && !self.timelines.news || breaks::is("copy-in-background");
        due.extend(self.due_for_room());
        let cleared = self.shards_to_clear(&due);
        // Receipts are derived from payment's log: what a payment checkpoint covers, the order shard has.
        let paid = due.iter().filter(|shard| shard.module == Module::Payment);
        let orders: Vec<Shard> = paid.map(|shard| Shard { module: Module::Order, no: shard.no }).collect();
        if !breaks::is("table-ahead-of-orders") {
            due.extend(orders);
        }
        due.sort_unstable();
        due.dedup();
        if !in_background || breaks::is("background-not-logged") {
            due.iter().for_each(|shard| self.out.forget_logs(*shard));
        }
        let position = self.log.next;
        let tables = self.checkpoints(&due, position, &cleared);
        let (logged, urgent) = self.out.take_logged();
        if logged.records.is_empty() && tables.is_empty() && !self.timelines.is_overdue(now) {
            return None;
        }
        for (shard, _) in logged.records.iter().chain(&logged.retained) {
            self.needs(*shard, position);
        }
        if !tables.is_empty() {
            self.log.tables_written(position - 1);
        }
        let (mut written, mut cut_below) = (self.log.written, self.log.covered.take());
        let record = Logged { reached: self.timelines.reached(), written, ..logged }.pack();
        self.log.keep(position, self.config.limits.log_bytes_of(&record));
        if !tables.is_empty() {
            let has_tables = |store| tables.iter().any(|(module, _)| *module == store);
            STORES
                .into_iter()
                .zip(&mut written)
                .filter(|(store, _)| has_tables(*store))
                .for_each(|(_, at)| *at = position);
            // Only once these tables are on the disk may the log lose what they cover.
            let covered = self.cut(position);
            self.log.writing = Some(Writing { position, written, covered });
            if !in_background || breaks::is("background-not-awaited") {
                self.log.tables_written(position);
            }
            if breaks::is("cut-before-tables") {
                cut_below = cut_below.max(covered);
            }
        }
        // Tables are never ahead of the log.
        let sync = urgent || !tables.is_empty();
        Some(Commit { position, record, sync, tables, in_background, cut_below })
    }

    /// The shards whose checkpoints would shorten the log or free memory. While tables are being written, the round would
    /// have to wait for those. It does so only at a limit, which slows a pod down to what its stores can take.
    fn due_for_room(&mut self) -> Vec<Shard> {
        let limits = self.config.limits;
        let held = || self.needed().map(|(.., held)| held.bytes).sum::<usize>();
        if self.log.writing.is_some()
            && self.log.bytes() <= limits.log_bytes_max
            && held() <= limits.records_bytes_max
            && self.states().all(|state| state.dirty() <= DIRTY_TIMES_MAX * limits.dirty_max)
        {
            return Vec::new();
        }
        let is_log_long = self.log.take_turn(limits.log_bytes_max, 1 + self.stock.len() + self.payment.len());
        worth_a_checkpoint(&limits, is_log_long, self.needed())
    }

    fn checkpoints(&mut self, due: &[Shard], position: u64, cleared: &[Shard]) -> Tables {
        let mut tables = Vec::new();
        for store in STORES {
            let mut changes: Vec<(Shard, Change)> = Vec::new();
            let is_here = |shard: &&Shard| store_of(shard.module) == store;
            for &shard in due.iter().filter(is_here) {
                changes.extend(self.checkpoint(shard, position).into_iter().map(|change| (shard, change)));
            }
            changes.extend(cleared.iter().filter(is_here).map(|&shard| (shard, CLEAR)));
            if store == timelines::SHARD.module {
                changes.extend(self.timelines.take_news().map(|change| (timelines::SHARD, change)));
            }
            if !changes.is_empty() {
                let newest = Bytes::copy_from_slice(&position.to_be_bytes());
                changes.push((beside(store), (Bytes::from_static(POSITION), Some(newest))));
                tables.push((store, changes));
            }
        }
        tables
    }

    /// The shards that have left this pod, and whose records this round deletes. No round waits for tables only to do that.
    ///
    /// The plan on the disk has to say first that they have left. This forbids: the orders of a shard are cleared, and the pod
    /// dies before it writes the plan. Its next start takes the payments without their orders for a whole replica.
    fn shards_to_clear(&mut self, due: &[Shard]) -> Vec<Shard> {
        let writes_plan = due.contains(&Shard::CLUSTER) && !breaks::is("cleared-before-plan");
        if writes_plan || due.is_empty() && self.log.writing.is_some() {
            return Vec::new();
        }
        self.clearing.retain(|&shard| !self.tables.scan(shard, &[], None, 1).is_empty());
        self.clearing.iter().copied().collect()
    }

    /// All shards with the oldest log position that each needs, and its records in memory.
    fn needed(&self) -> impl Iterator<Item = (Shard, Option<u64>, Held)> {
        let orders = self.payment.values().map(|payment| &payment.orders);
        let orders = orders.map(|orders| (orders.shard(), orders.oldest_needed, orders.held()));
        let groups = self.groups().map(|g| (g.shard(), g.oldest_needed(), Held::of(g.state())));
        orders.chain(groups)
    }

    fn needs(&mut self, shard: Shard, position: u64) {
        if let Some(group) = self.group_mut(shard) {
            group.needs(position);
        } else if let Some(payment) = self.payment.get_mut(&shard.no) {
            payment.orders.oldest_needed.get_or_insert(position);
        }
    }

    /// What every shard has covered, but for the record of this very round.
    fn cut(&mut self, position: u64) -> Option<u64> {
        let needed = self.needed().filter_map(|(_, needed, _)| needed).min();
        self.log.cut(needed.map_or(position, |needed| needed.min(position)))
    }

    fn checkpoint(&mut self, shard: Shard, position: u64) -> Vec<Change> {
        let mut changes = Vec::new();
        if let Some(payment) = self.payment.get_mut(&shard.no) {
            if shard.module == Module::Order {
                return payment.orders.checkpoint(position);
            }
            if shard.module == Module::Payment {
                payment.retain_decisions();
                changes = payment.drop_overwritten();
            }
        }
        changes.extend(self.group_mut(shard).map(|group| group.checkpoint(position)).unwrap_or_default());
        self.take_effects_of(shard);
        changes
    }

    /// The shard that a message is about on this pod.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others are about none")]
    pub(super) const fn touched_by(message: &Message) -> Option<Shard> {
        let (module, no) = match message {
            Message::Paxos { shard, .. }
            | Message::Copy(Part { shard, .. })
            | Message::Copied { shard, .. } => return Some(*shard),
            Message::Call(call) => return Some(call.shard),
            Message::Reserve { shard, .. }
            | Message::Resolve { shard, .. }
            | Message::Fate { stock: shard, .. } => (Module::Stock, *shard),
            Message::Vote { txn, .. } | Message::Decided(txn) | Message::Resolved { watermark: txn, .. } => {
                (Module::Payment, txn.shard)
            }
            Message::Order { shard: payment, .. }
            | Message::Doubt { payment, .. }
            | Message::Inquire { payment, .. }
            | Message::Outcomes { payment, .. } => (Module::Payment, *payment),
            _ => return None,
        };
        Some(Shard { module, no })
    }
}

/// The shards whose checkpoints are due: those with too many records in memory, the one with the most bytes
/// if all together have too many, and the one that needs the oldest log record if the log is too long.
fn worth_a_checkpoint(
    limits: &Limits,
    is_log_long: bool,
    shards: impl Iterator<Item = (Shard, Option<u64>, Held)>,
) -> Vec<Shard> {
    let mut due = Vec::new();
    let (mut bytes, mut largest, mut oldest) = (0, None, None);
    for (shard, needed, held) in shards {
        if held.records > limits.dirty_max {
            due.push(shard);
        }
        bytes += held.bytes;
        largest = largest.max(Some((held.bytes, shard)));
        if is_log_long {
            oldest = oldest.into_iter().chain(needed.zip(Some(shard))).min();
        }
    }
    due.extend(largest.filter(|_| bytes > limits.records_bytes_max).map(|(_, shard)| shard));
    due.extend(oldest.map(|(_, shard)| shard));
    due
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_protocols::ids::ShardNo;

    #[test]
    fn what_is_checkpointed_is_what_takes_the_most() {
        let limits = Limits { dirty_max: 10, records_bytes_max: 1_000, ..Limits::default() };
        let due = |is_log_long, shards: [(Option<u64>, usize, usize); 3]| {
            let shards = (0..).map(ShardNo).zip(shards).map(|(no, (needed, records, bytes))| {
                (Shard { module: Module::Stock, no }, needed, Held { records, bytes })
            });
            let due = worth_a_checkpoint(&limits, is_log_long, shards);
            due.into_iter().map(|shard| shard.no.0).collect::<Vec<_>>()
        };
        assert_eq!(due(false, [(Some(7), 10, 300), (Some(5), 1, 400), (None, 1, 300)]), [0; 0]);
        assert_eq!(due(false, [(Some(7), 11, 300), (Some(5), 1, 300), (None, 12, 300)]), [0, 2], "too many");
        assert_eq!(due(false, [(Some(7), 1, 300), (Some(5), 1, 300), (None, 1, 500)]), [2], "few large ones");
        assert_eq!(due(true, [(Some(7), 1, 300), (Some(5), 1, 300), (None, 1, 300)]), [1], "a long log");
    }
}
