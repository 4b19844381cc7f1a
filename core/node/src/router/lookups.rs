//! A *lookup* reads items or customers of `/v1` by their ids. This file splits a lookup into calls to the shards of those ids, and
//! puts the answers together.
//!
//! Each shard answers for itself, so a list of ids is no snapshot. An item and all its locations are in one shard, and so in one
//! answer.

use kassa_contract::items::sku_of;
use kassa_contract::ledger::{Account, AccountId, LedgerAnswer, LedgerOp};
use kassa_contract::level::Level;
use kassa_contract::request::{Answer, Op};
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::placement::shard_of;
use std::sync::Arc;

/// A lookup that waits for the answers of its calls.
#[derive(PartialEq, Eq)]
pub struct Lookup {
    ids: Arc<[AccountId]>,
    /// The shard of each id.
    homes: Vec<Shard>,
    /// The account of each id, once its shard has shown one.
    found: Vec<Option<Account>>,
    unanswered: usize,
}

impl Lookup {
    /// Returns the lookup, and the operation of each of its calls.
    pub fn split(
        module: Module,
        ids: &Arc<[AccountId]>,
        shards: u16,
        level: Level,
    ) -> (Self, Vec<(Shard, Op)>) {
        let home = |id: &AccountId| Shard { module, no: shard_of(sku_of(id).as_bytes(), shards) };
        let homes: Vec<Shard> = ids.iter().map(home).collect();
        let mut by_shard: Vec<(Shard, &AccountId)> = homes.iter().copied().zip(ids.iter()).collect();
        by_shard.sort_by_key(|(shard, _)| shard.no);
        let calls: Vec<_> = if level >= Level::LOOKUPS {
            let call = |same: &[(Shard, &AccountId)]| {
                (same[0].0, Op::Lookup(module, same.iter().map(|&(_, id)| id.clone()).collect()))
            };
            by_shard.chunk_by(|one, next| one.0 == next.0).map(call).collect()
        } else {
            let call = |&(shard, id): &(Shard, &AccountId)| {
                (shard, Op::Ledger(shard, LedgerOp::Account(id.clone())))
            };
            by_shard.iter().map(call).collect()
        };
        (Self { ids: Arc::clone(ids), homes, found: vec![None; ids.len()], unanswered: calls.len() }, calls)
    }

    /// Takes the answer of one call to `shard`.
    pub fn add(&mut self, shard: Shard, answer: Answer) {
        debug_assert!(self.unanswered > 0, "each call is answered once");
        self.unanswered -= 1;
        for account in accounts_in(answer) {
            let is_its_place = |&at: &usize| {
                self.homes[at] == shard && self.found[at].is_none() && self.ids[at] == account.id
            };
            if let Some(at) = (0..self.ids.len()).find(is_its_place) {
                self.found[at] = Some(account);
            }
        }
    }

    /// The accounts that exist, in the order of their ids. `None` until all calls are answered.
    pub fn take_answer(&mut self) -> Option<Answer> {
        (self.unanswered == 0).then(|| Answer::Accounts(self.found.drain(..).flatten().collect()))
    }
}

fn accounts_in(answer: Answer) -> Vec<Account> {
    if let Answer::Accounts(accounts) = answer {
        accounts
    } else if let Answer::Ledger(answer) = answer
        && let LedgerAnswer::Accounts { accounts, .. } = *answer
    {
        accounts
    } else {
        unreachable!("a shard answers a lookup with accounts")
    }
}
