//! Checks that stock has carried out each of payment's decisions exactly once.

use super::{LATE_MS_MAX, Verdict};
use crate::cut::Settled;
use crate::orders::Replayed;
use kassa_contract::ledger::AccountId;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Module, TxnId};
use kassa_shop::ledger::{Change, Entry, Move, Pool, Posting, Sale};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

/// Matches payment's checkouts with stock's sales, without keeping them in memory. For each item, a sale adds its hash to a sum,
/// and a checkout subtracts the hash of the sale that it expects. The sum ends at zero if they all match.
#[derive(Default)]
pub struct Sales {
    /// For each item, the sum of the hashes and the sum of the units.
    open: HashMap<AccountId, (u64, i64)>,
    /// Sales whose stock entry has no cart id. They stay out of the sums, because their checkouts may be older than the
    /// ledger.
    unnamed: HashSet<(TxnId, AccountId, u64)>,
    /// The hashes of the stock entries from the first minute after the time up to which the ledger is trimmed. They stay out
    /// of the sums in `open`, because the payment entries that would cancel them out may have been deleted.
    late: HashSet<(AccountId, u64)>,
    /// Whether the current entry belongs in `late`.
    is_late: bool,
}

impl Sales {
    pub fn note(&mut self, entry: &Entry, settled: &Settled, verdict: &mut Verdict) {
        let is_in_cut = entry.time <= settled.cut.time;
        self.is_late = settled.horizon.0 > 0 && entry.time.0 < settled.horizon.0 + LATE_MS_MAX;
        if let Some((item, _)) = entry.carries_out().filter(|(_, cause)| settled.later.contains(cause)) {
            if is_in_cut {
                verdict.blame(Module::Stock, item, || {
                    "an entry is stamped before the decision that caused it".to_owned()
                });
            }
        } else if let Some((item, Sale { txn, units, cart })) = entry.sale() {
            if let Some(cart) = cart {
                self.count(item, (txn, units, cart), *units, 1);
            } else if !self.unnamed.insert((*txn, item.clone(), *units)) {
                verdict.blame(Module::Stock, item, || format!("checkout {txn} is confirmed twice"));
            }
        } else if let Some(Posting { account, change: Change::Moved { cause, units, left }, .. }) =
            entry.posting()
        {
            // `left` counts the units that payment asked for and stock did not move. For a sale or a shipment, those must
            // show as a mismatch. Other moves count as complete: a restock may stop at the item's maximum, and held and committed
            // units are checked separately.
            let excused =
                if cause.kind.is_sale() || cause.kind.route().1 == Pool::Outside { 0 } else { *left };
            if !cause.is_recovery() {
                self.count_move(account, cause, units + excused, 1);
            }
        } else if let Some(change @ Change::Cart(_, _, cart)) = entry.posting().map(|posting| &posting.change)
            && let Some(receipt) = change.decision().filter(|_| is_in_cut)
        {
            verdict.checkouts += 1;
            let mut units: BTreeMap<&AccountId, u64> = BTreeMap::new();
            receipt.lines.iter().for_each(|line| *units.entry(&line.item.0).or_default() += line.units);
            for (item, units) in units {
                if self.unnamed.is_empty() || !self.unnamed.contains(&(receipt.txn, item.clone(), units)) {
                    self.count(item, (receipt.txn, units, &cart.id), units, -1);
                }
            }
        }
    }

    /// Records the stock entries that a decision in the cut must have caused.
    pub fn expect(&mut self, Replayed { order, moves, .. }: &Replayed, verdict: &mut Verdict) {
        verdict.checkouts += u64::from(order.is_newly_paid());
        for (cause, units) in moves {
            units.iter().for_each(|(item, units)| self.count_move(&item.0, cause, *units, -1));
        }
    }

    fn count_move(&mut self, item: &AccountId, cause: &Move, units: u64, sign: i64) {
        self.count(item, (cause, units), if cause.kind.is_sale() { units } else { 0 }, sign);
    }

    fn count(&mut self, item: &AccountId, sale: impl Hash, sold: u64, sign: i64) {
        let fingerprint = BuildHasherDefault::<DefaultHasher>::new().hash_one(sale);
        let is_set_apart = if sign > 0 {
            self.is_late && self.late.insert((item.clone(), fingerprint))
        } else {
            !self.late.is_empty() && self.late.remove(&(item.clone(), fingerprint))
        };
        if is_set_apart {
            return;
        }
        let (prints, units) = self.open.entry(item.clone()).or_default();
        *prints = prints.wrapping_add(fingerprint.wrapping_mul(sign.cast_unsigned()));
        *units = units.wrapping_add(sold.cast_signed().wrapping_mul(sign));
    }

    pub fn finish(self, verdict: &mut Verdict) {
        for (item, (_, units)) in
            self.open.into_iter().filter(|(_, open)| *open != (0, 0)).collect_tree::<BTreeMap<_, _>>()
        {
            verdict.blame(Module::Stock, &item, || match units {
                0 => "its entries are of other checkouts or orders than payment has decided".to_owned(),
                1.. => format!("{units} more units were sold than were paid for"),
                _ => format!("{} units were paid for and not sold", units.unsigned_abs()),
            });
        }
    }
}
