//! Looks up items and customers by id, as a product page does.

use super::pod::check_ledger;
use crate::problem::{Code, Problem};
use kassa_contract::ledger::{Account, AccountId};
use kassa_contract::request::{Answer, Op, Outcome, Request};
use kassa_protocols::ids::{Module, OpId};
use kassa_runtime::Handle;
use std::sync::Arc;
use std::time::Duration;

/// Returns the accounts that exist, in the order of `ids`.
///
/// # Errors
/// If the cluster has no ledger, or a shard does not answer within `wait`.
pub async fn find(
    handle: &Handle,
    module: Module,
    ids: Arc<[AccountId]>,
    wait: Duration,
) -> Result<Vec<Account>, Problem> {
    check_ledger(handle)?;
    let request = Request::new(Op::Lookup(module, ids), OpId(rand::random()));
    let Outcome::Done(Answer::Accounts(accounts)) = handle.ask(request, wait).await else {
        return Err(Problem::new(
            Code::Unavailable,
            format!("a shard of {module} did not answer in time: try again soon"),
        ));
    };
    Ok(accounts)
}
