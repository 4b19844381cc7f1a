//! Writes the prices and the counts of items.
//!
//! The count in a row of `kassa export` was true at the row's version. At a later version it would undo the sales in between. So
//! the write carries the version as `if_version`, and the item's shard compares and counts in one step. The condition is on the
//! row and not on its adjustment, where it would be part of the adjustment's identity: a rerun with `--force-counts`, or of an
//! import that 0.2.0 began, would then be refused with `id_reused`.

use super::batch::{Import, Outcome};
use super::client::{Account, Client, Refusal};
use super::fault::{Fault, quote};
use super::rows::Row;
use serde_json::{Value, json};

const PATH: &str = "/v1/items";

pub async fn write(import: &Import, client: &mut Client, batch: &[Row]) -> anyhow::Result<Outcome> {
    let items = client.accounts(PATH, "sku", "price", batch).await?;
    let (mut outcome, mut sent, mut bodies) = (Outcome::default(), Vec::new(), Vec::new());
    for row in batch {
        match guarded_body(import, row, items.get(&row.id)) {
            Some(body) => {
                sent.push(row);
                bodies.push(body);
            }
            None => outcome.refused.push(Fault::in_row(
                row.number,
                format!(
                    "item {} does not exist, and a new item needs a price; correct the SKU, or add a column of prices",
                    quote(&row.id)
                ),
            )),
        }
    }
    let refusals = client.write(PATH, "sku", bodies).await?;
    let mut changed = Vec::new();
    for row in sent {
        match refusals.iter().find(|refusal| refusal.id == row.id) {
            Some(refusal) if refusal.code == "version_mismatch" => changed.push(row),
            Some(refusal) => outcome.refused.push(import.explain(refusal, batch)),
            None => {
                outcome.written += 1;
                outcome.new += usize::from(!items.contains_key(&row.id));
            }
        }
    }
    let (stale, refusals) = write_changed(import, client, &changed).await?;
    outcome.written += changed.len() - stale.len() - refusals.len();
    outcome.refused.extend(refusals.iter().map(|refusal| import.explain(refusal, batch)));
    outcome.counts_left_out = stale.into_iter().map(left_out).collect();
    Ok(outcome)
}

/// The request body for a row's first attempt, guarded by `if_version`. `None` for a new item without a price.
fn guarded_body(import: &Import, row: &Row, item: Option<&Account>) -> Option<Value> {
    let (price, if_version) = match (row.amount, item) {
        (Some(price), Some(_)) => (price.to_string(), row.version),
        // The row's version is that of another cluster. The item must still be new when it is counted.
        (Some(price), None) => (price.to_string(), row.version.map(|_| 0)),
        // The route needs a price, so send the current one. The version keeps that price from overwriting a newer one.
        (None, Some(item)) => (item.amount.clone(), row.version.or(Some(item.version))),
        (None, None) => return None,
    };
    let body = json!({"sku": row.id, "price": price, "if_version": if_version});
    Some(import.with_adjustment(body, "count", row.stock.map(Value::from)))
}

/// Writes rows whose items had another version than expected. Returns the rows whose counts are left out, and the refusals of others.
async fn write_changed<'r>(
    import: &Import,
    client: &mut Client,
    rows: &[&'r Row],
) -> anyhow::Result<(Vec<&'r Row>, Vec<Refusal>)> {
    let (mut stale, mut refusals, mut bodies) = (Vec::new(), Vec::new(), Vec::new());
    for &row in rows {
        // A count that this import has made before is sent again. That has no effect, but shows whether the count is the same.
        let is_stale =
            row.version.is_some() && client.adjustment(PATH, &row.id, &import.name).await?.is_none();
        stale.extend(is_stale.then_some(row));
        match (row.amount, row.stock.filter(|_| !is_stale).map(Value::from)) {
            (Some(price), count) => {
                let body = json!({"sku": row.id, "price": price.to_string()});
                bodies.push(import.with_adjustment(body, "count", count));
            }
            (None, Some(count)) => {
                let body = Import::adjustment("count", count);
                refusals.extend(client.adjust(PATH, &row.id, &import.name, &body).await?);
            }
            (None, None) => {}
        }
    }
    refusals.extend(client.write(PATH, "sku", bodies).await?);
    stale.retain(|row| refusals.iter().all(|refusal| refusal.id != row.id));
    Ok((stale, refusals))
}

fn left_out(row: &Row) -> Fault {
    let price = if row.amount.is_some() { "; the price is set" } else { "" };
    let text = format!(
        "the count of item {} is left out, since the item has changed after the export{price}",
        quote(&row.id)
    );
    Fault::in_row(row.number, text)
}
