//! Writes the prices and the counts of items. Items with a name, or a named currency or location, are passed on to `listings`.
//!
//! A row of `kassa export` has an item's count and version. If the item has changed since, setting that count would
//! undo the sales in between. So the write carries the version as `if_version`, and the item's shard checks the version
//! and sets the count in one step.
//!
//! In the request, `if_version` is a field of the item's row, and not of the stock adjustment within that row. The
//! cluster refuses a repeated adjustment with `id_reused` unless it is identical to the first, and two runs of an
//! import may differ in `if_version`: a run with `--force-counts` does not send the exported version, and neither did
//! release 0.2.0.

mod listings;

use super::batch::{Import, Outcome};
use super::client::{Account, Client, Refusal, path_of};
use super::fault::{Fault, quote};
use super::header::Kind;
use super::row::Row;
use serde_json::{Value, json};

pub const PATH: &str = path_of(Kind::Items);

pub async fn write(import: &Import, client: &mut Client, batch: Vec<Vec<Row>>) -> anyhow::Result<Outcome> {
    let is_plain =
        |rows: &Vec<Row>| matches!(rows[..], [Row { currency: None, location: None, name: None, .. }]);
    let (plain, others): (Vec<_>, Vec<_>) = batch.into_iter().partition(is_plain);
    let plain: Vec<Row> = plain.into_iter().flatten().collect();
    let mut outcome = write_plain(import, client, &plain).await?;
    listings::write(import, client, &others, &mut outcome).await?;
    Ok(outcome)
}

async fn write_plain(import: &Import, client: &mut Client, batch: &[Row]) -> anyhow::Result<Outcome> {
    let skus: Vec<&str> = batch.iter().map(|row| row.id.as_str()).collect();
    let items = client.accounts(import.kind, &skus).await?;
    let (mut outcome, mut sent, mut bodies) = (Outcome::default(), Vec::new(), Vec::new());
    for row in batch {
        match guarded_body(import, row, items.get(&row.id)) {
            Some(body) => {
                sent.push(row);
                bodies.push(body);
            }
            None => outcome.refused.push(unknown(row)),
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

/// The request body for the first attempt to write a row. Its `if_version`, if set, makes the write fail if the item
/// has changed. `item` is the item as the cluster has it. Returns `None` for a new item without a price.
fn guarded_body(import: &Import, row: &Row, item: Option<&Account>) -> Option<Value> {
    let (price, if_version) = match (row.amount, item) {
        (Some(price), Some(_)) => (price.to_string(), row.version),
        // The item does not exist here, so any version in the row comes from another cluster. Require version 0
        // instead, so that the write fails if somebody creates the item meanwhile.
        (Some(price), None) => (price.to_string(), row.version.map(|_| 0)),
        // The row has no price, but the route needs one, so send the item's current price. `if_version` makes the write
        // fail if somebody changes the price meanwhile.
        (None, Some(item)) => (item.amount.clone(), row.version.or(Some(item.version))),
        (None, None) => return None,
    };
    let mut body = json!({"sku": row.id, "if_version": if_version});
    match item.filter(|item| item.lacks_price && row.amount.is_none()) {
        Some(item) => body["prices"] = json!(item.amounts),
        None => body["price"] = json!(price),
    }
    Some(import.with_adjustment(body, row))
}

/// Retries the rows that were refused because their items have changed (`version_mismatch`). A stock count from
/// `kassa export` is then left out, since it would undo the changes. Returns the rows whose counts were left out, and
/// the refusals of the retry.
async fn write_changed<'r>(
    import: &Import,
    client: &mut Client,
    rows: &[&'r Row],
) -> anyhow::Result<(Vec<&'r Row>, Vec<Refusal>)> {
    let (mut stale, mut refusals, mut bodies) = (Vec::new(), Vec::new(), Vec::new());
    for &row in rows {
        // A row with a version comes from `kassa export`, and its item has changed since, so its stock count is out of
        // date. The exception is a count that an earlier run of this import has already set. Send that count again: the
        // cluster changes nothing, but refuses a count that differs from the first.
        let is_stale =
            row.version.is_some() && client.adjustment(PATH, &row.id, &import.name).await?.is_none();
        stale.extend(is_stale.then_some(row));
        match (row.amount, import.adjustment(row).filter(|_| !is_stale)) {
            (Some(price), count) => {
                let body = json!({"sku": row.id, "price": price.to_string()});
                bodies.push(if count.is_some() { import.with_adjustment(body, row) } else { body });
            }
            (None, Some(count)) => {
                refusals.extend(client.adjust(PATH, &row.id, &import.name, &count).await?);
            }
            (None, None) => {}
        }
    }
    refusals.extend(client.write(PATH, "sku", bodies).await?);
    stale.retain(|row| refusals.iter().all(|refusal| refusal.id != row.id));
    Ok((stale, refusals))
}

fn unknown(row: &Row) -> Fault {
    let text = format!(
        "item {} does not exist, and a new item needs a price; correct the SKU, or import its price first",
        quote(&row.id)
    );
    Fault::in_row(row.number, text)
}

fn left_out(row: &Row) -> Fault {
    let price = if row.amount.is_some() { "; the price is set" } else { "" };
    let text = format!(
        "the count of item {} is left out, since the item has changed after the export{price}",
        quote(&row.id)
    );
    Fault::in_row(row.number, text)
}
