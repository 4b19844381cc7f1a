//! Keeps a recall or an adjustment of a mistyped SKU from creating an item.
//!
//! No item is ever deleted, so a row whose item the read has found is sent as it is.

use super::{Attempt, Decision, declined};
use crate::problem::Problem;
use kassa_contract::currency::Amounts;
use kassa_contract::request::{Answer, Op, Refusal, Request};
use kassa_contract::v1::{Declined, ItemRow, V1Op};
use kassa_protocols::ids::Module;
use std::collections::HashSet;

/// No item has this version, so a shard refuses a row that asks for it.
const NO_VERSION: u64 = u64::MAX;

/// Whether the row is meant for an item that exists: it recalls or adjusts, and has nothing that describes a new item.
pub(super) fn needs_item(row: &ItemRow) -> bool {
    (row.for_sale.is_some() || row.adjustment.is_some())
        && row.keeps_price
        && row.prices.as_ref().is_none_or(Amounts::is_empty)
        && row.name.as_ref().is_none_or(String::is_empty)
        && row.locations.is_empty()
        && row.if_version != Some(0)
}

pub(super) async fn send(attempt: &Attempt<'_>, requests: &[Request]) -> Result<Vec<Decision>, Problem> {
    let skus = requests.iter().filter_map(row_to_check).map(|row| row.sku.0.clone()).collect();
    let Ok(Answer::Accounts(found)) = attempt.read(Op::Lookup(Module::Stock, skus)).await? else {
        unreachable!("a lookup is answered with accounts")
    };
    let found: HashSet<_> = found.into_iter().map(|item| item.id).collect();
    let is_unknown = |row: &ItemRow| !found.contains(&row.sku.0);

    let checked = |request: &Request| match row_to_check(request).filter(|row| is_unknown(row)) {
        Some(row) => {
            let op = V1Op::PutItem(ItemRow { if_version: Some(NO_VERSION), ..row.clone() }).into();
            Request { op, ..*request }
        }
        None => request.clone(),
    };
    let mut decisions = attempt.write(requests.iter().map(checked).collect()).await?;
    for (request, decision) in requests.iter().zip(&mut decisions) {
        // A row without a version of its own gets a mismatch only if this attempt or an earlier one has found no item.
        if let (Some(row), Some(Declined::VersionMismatch(_))) = (row_to_check(request), declined(decision))
            && (is_unknown(row) || !has_version(row))
        {
            *decision = Err(Refusal::ItemNotFound(row.sku.clone()));
        }
    }
    Ok(decisions)
}

fn row_to_check(request: &Request) -> Option<&ItemRow> {
    let Op::V1(op) = &request.op else { return None };
    let V1Op::PutItem(row) = &**op else { return None };
    needs_item(row).then_some(row)
}

fn has_version(row: &ItemRow) -> bool {
    row.if_version.is_some() || row.adjustment.as_ref().is_some_and(|it| it.if_version.is_some())
}
