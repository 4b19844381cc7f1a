//! Writes the items whose rows have names, currencies or locations.
//!
//! The first write for an item has its name, its prices, its locations, and the stock count of one location. A bulk request takes only one
//! adjustment for each SKU, so each further count follows in a later request.
//!
//! A write of `prices` replaces the item's prices in all named currencies. To keep those that the file lacks, the import reads
//! the item, merges the file's prices in, and writes the result with the item's version as `if_version`. If the item has changed
//! in between, the write is refused, and the import reads and writes again.

use super::{PATH, left_out, unknown};
use crate::batch::{Import, Outcome};
use crate::client::{Account, Client};
use crate::fault::{Fault, quote};
use crate::row::Row;
use serde_json::{Value, json};

/// The most attempts at an item's first write. An attempt fails if the item's version has changed since it was read. That is
/// common, because each sale from the unnamed (default) location raises the version.
const ATTEMPTS_MAX: usize = 20;

/// The rows of one SKU.
struct Listing<'r> {
    rows: &'r [Row],
    /// The rows whose stock counts are still to be sent, one for each location. The last element is sent next. The unnamed
    /// location goes first, because its count may need a check of the item's version, which only the first write has.
    counts: Vec<&'r Row>,
    /// Whether no count was refused or left out.
    is_complete: bool,
}

pub async fn write(
    import: &Import,
    client: &mut Client,
    batch: &[Vec<Row>],
    outcome: &mut Outcome,
) -> anyhow::Result<()> {
    let mut pending: Vec<Listing> = batch.iter().map(|rows| Listing::new(rows)).collect();
    let mut listed = Vec::new();
    for _ in 0..ATTEMPTS_MAX {
        listed.extend(write_first(import, client, &mut pending, outcome).await?);
    }
    for Listing { rows, .. } in pending {
        let text = format!(
            "item {} is unchanged, since it was sold or changed during each of {ATTEMPTS_MAX} attempts; run the same command again",
            quote(&rows[0].id)
        );
        outcome.refused.push(Fault::in_row(rows[0].number, text));
    }
    while listed.iter().any(|listing| !listing.counts.is_empty()) {
        write_next_counts(import, client, &mut listed, outcome).await?;
    }
    outcome.written += listed.iter().filter(|listing| listing.is_complete).count();
    Ok(())
}

/// Tries the first write of each pending item, and returns the items that are written. Items to try again stay in `pending`.
async fn write_first<'r>(
    import: &Import,
    client: &mut Client,
    pending: &mut Vec<Listing<'r>>,
    outcome: &mut Outcome,
) -> anyhow::Result<Vec<Listing<'r>>> {
    let skus: Vec<&str> = pending.iter().map(Listing::sku).collect();
    let items = client.accounts(import.kind, &skus).await?;
    let (mut sent, mut bodies, mut listed) = (Vec::new(), Vec::new(), Vec::new());
    for mut listing in std::mem::take(pending) {
        let item = items.get(listing.sku());
        if item.is_none() && listing.rows.iter().all(|row| row.amount.is_none()) {
            outcome.refused.push(unknown(&listing.rows[0]));
            continue;
        }
        if let Some((row, item)) = listing.first_count().zip(item)
            && row.version.is_some_and(|version| version != item.version)
            && client.adjustment(PATH, &row.id, &import.name).await?.is_none()
        {
            outcome.counts_left_out.push(left_out(row));
            listing.counts.pop();
            listing.is_complete = false;
        }
        bodies.push(listing.first_body(import, item));
        sent.push((listing, item));
    }
    let refusals = client.write(PATH, "sku", bodies).await?;
    for (mut listing, item) in sent {
        match refusals.iter().find(|refusal| refusal.id == listing.sku()) {
            Some(refusal) if refusal.code == "version_mismatch" => pending.push(listing),
            // Only this count is refused, so try again without the count.
            Some(refusal) if refusal.is_of_count() && listing.first_count().is_some() => {
                outcome.refused.extend(listing.counts.pop().map(|row| import.explain_count(refusal, row)));
                pending.push(Listing { is_complete: false, ..listing });
            }
            Some(refusal) => outcome.refused.push(import.explain(refusal, listing.rows)),
            None => {
                listing.record_additions(item, outcome);
                if listing.first_count().is_some() {
                    listing.counts.pop();
                }
                listed.push(listing);
            }
        }
    }
    Ok(listed)
}

/// Sends one more count of each item that has one left.
async fn write_next_counts(
    import: &Import,
    client: &mut Client,
    listed: &mut [Listing<'_>],
    outcome: &mut Outcome,
) -> anyhow::Result<()> {
    // The route refuses a row that has only an adjustment. So also send `locations`, which has no effect, because the item
    // already has this location.
    let body = |row: &&Row| import.with_adjustment(json!({"sku": row.id, "locations": [row.location]}), row);
    let bodies = listed.iter().filter_map(|listing| listing.counts.last()).map(body).collect();
    let refusals = client.write(PATH, "sku", bodies).await?;
    for listing in listed {
        if let Some(row) = listing.counts.pop()
            && let Some(refusal) = refusals.iter().find(|refusal| refusal.id == row.id)
        {
            outcome.refused.push(import.explain_count(refusal, row));
            listing.is_complete = false;
        }
    }
    Ok(())
}

impl<'r> Listing<'r> {
    fn new(rows: &'r [Row]) -> Self {
        let mut counts: Vec<&Row> = rows.iter().filter(|row| row.stock.is_some()).collect();
        counts.sort_by_key(|row| &row.location);
        counts.dedup_by_key(|row| &row.location);
        counts.reverse();
        Self { rows, counts, is_complete: true }
    }

    fn sku(&self) -> &'r str {
        &self.rows[0].id
    }

    /// The stock count to send together with the item's prices. `None` once a count has been refused or left out, so that another
    /// bad count cannot block the prices again.
    fn first_count(&self) -> Option<&'r Row> {
        self.counts.last().copied().filter(|_| self.is_complete)
    }

    fn locations(&self) -> Vec<&'r String> {
        self.counts.iter().rev().filter_map(|row| row.location.as_ref()).collect()
    }

    /// Builds the item's first write, with its prices, its locations and one stock count. `item` is the item as the cluster has
    /// it.
    fn first_body(&self, import: &Import, item: Option<&Account>) -> Value {
        let before = item.map(|item| item.amounts.clone()).unwrap_or_default();
        let (mut body, mut prices) = (json!({"sku": self.sku()}), before.clone());
        for row in self.rows {
            match (row.amount, row.currency) {
                (Some(price), Some(currency)) => _ = prices.insert(currency.to_string(), price.to_string()),
                (Some(price), None) => body["price"] = json!(price.to_string()),
                (None, _) => {}
            }
        }
        let locations = self.locations();
        if !locations.is_empty() {
            body["locations"] = json!(locations);
        }
        if let Some(name) = self.rows.iter().find_map(|row| row.name.as_ref()) {
            body["name"] = json!(name);
        }
        // Send `prices` if they have changed. Also send them if the row would set nothing else, since the route refuses such a
        // row.
        let sends_prices =
            prices != before || ["price", "locations", "name"].iter().all(|field| body.get(field).is_none());
        if sends_prices {
            body["prices"] = json!(prices);
        }
        let count = self.first_count();
        if sends_prices || count.is_some_and(|row| row.version.is_some()) {
            body["if_version"] = json!(item.map_or(0, |item| item.version));
        }
        match count {
            Some(row) => import.with_adjustment(body, row),
            None => body,
        }
    }

    /// Records in `outcome` whether a successful write has created the item, and which locations it has added. `before` is the
    /// item before that write.
    fn record_additions(&self, before: Option<&Account>, outcome: &mut Outcome) {
        let mut added = self.locations();
        added.retain(|location| before.is_none_or(|item| !item.locations.contains(location)));
        let keeps_unnamed_units = before.is_some_and(|item| item.on_hand > 0)
            && self.counts.iter().all(|row| row.location.is_some());
        outcome.new += usize::from(before.is_none());
        outcome.with_unnamed_units += usize::from(keeps_unnamed_units && !added.is_empty());
        outcome.added_locations.extend(added.into_iter().cloned());
    }
}
