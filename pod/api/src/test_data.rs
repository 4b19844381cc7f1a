//! Keeps `batch_init` out of a shop that numbers its items or customers.
//!
//! A batch gives stock or money to every id from 0 up, including those that the shop will use later. The check reads before the
//! batch is logged, so it is no replicated rule, and it misses an account that is created in between.

use super::problem::{Code, Problem};
use super::shop::Shop;
use super::v1::Pod;
use super::{REQUEST_WAIT, outcome};
use kassa_books::Cluster;
use kassa_contract::ledger::{Account, AccountId, LedgerAnswer, LedgerOp};
use kassa_contract::request::batch_index;
use kassa_protocols::ids::{Incarnation, Module, Shard};
use kassa_runtime::Handle;
use kassa_shop::batch::BATCHES;

const MODULES: [(Module, &str); 2] = [(Module::Stock, "item"), (Module::Payment, "customer")];
/// A shard lists its accounts in the order of their ids, and the digits come right after this character.
const BEFORE_DIGITS: &str = "/";
/// The character that comes right after the digits.
const AFTER_DIGITS: &str = ":";

/// Checks that the cluster may get a batch.
///
/// # Errors
/// If no batch exists yet and an account has an id that a batch could cover, or if a shard does not answer.
pub async fn check_batch(shop: &Shop) -> Result<(), Problem> {
    if shop.allows_test_data {
        return Ok(());
    }
    shop.readers.serve(|| look_for_shop(&shop.handle)).await.ok_or_else(outcome::overloaded)?
}

async fn look_for_shop(handle: &Handle) -> Result<(), Problem> {
    let pod = match Pod::new(handle, REQUEST_WAIT) {
        // Without `/v1`, only batches make numbered accounts.
        Err(Problem { code: Code::NotSupported | Code::UpgradeNeeded, .. }) => return Ok(()),
        pod => pod?,
    };
    if has_batch(&pod).await? {
        return Ok(());
    }
    for (module, kind) in MODULES {
        if let Some(Account { id, .. }) = numbered_account(&pod, module).await? {
            let detail = format!(
                "this cluster has the {kind} {id}, so it may be a real shop, whose later items or customers would start with test \
                 stock or money: start a new test cluster with `kassa up --temporary --free-ports`, or give the pods \
                 KASSA_ALLOW_TEST_DATA=true"
            );
            return Err(Problem::new(Code::NotATestCluster, detail));
        }
    }
    Ok(())
}

/// Every shard of a module stores all of the module's batches, so the first shard can answer.
async fn has_batch(pod: &Pod) -> Result<bool, Problem> {
    for (module, _) in MODULES {
        let op = LedgerOp::Records { table: BATCHES, after: bytes::Bytes::new(), limit: 1 };
        let answer = pod.ask(Shard::new(module, 0), op).await?;
        if matches!(answer, LedgerAnswer::Records { records, .. } if !records.is_empty()) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Looks for an account whose id a batch could cover. Skips the accounts of a batch that another request has loaded meanwhile.
///
/// Reads all ids that begin with a digit, since any number of barcodes or generated ids may sort before such an account.
async fn numbered_account(pod: &Pod, module: Module) -> Result<Option<Account>, Problem> {
    let is_numbered =
        |it: &Account| batch_index(&it.id).is_some() && it.balance.incarnation() == Incarnation(0);
    for shard in 0..pod.shards() {
        let mut after = Some(AccountId::from(BEFORE_DIGITS));
        while after.as_deref().is_some_and(|id| id < AFTER_DIGITS) {
            let op = LedgerOp::Accounts { after, limit: u16::MAX };
            let LedgerAnswer::Accounts { accounts, next, .. } =
                pod.ask(Shard::new(module, shard), op).await?
            else {
                unreachable!("accounts were asked for")
            };
            if let Some(account) = accounts.into_iter().find(is_numbered) {
                return Ok(Some(account));
            }
            after = next;
        }
    }
    Ok(None)
}
