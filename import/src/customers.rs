//! Opens customers with their balances. An import never changes the wallet of a customer who exists.

use super::batch::{Import, Outcome};
use super::client::{Client, is_amount};
use super::fault::{Fault, quote};
use super::rows::Row;
use kassa_contract::text::escape;
use serde_json::json;

const PATH: &str = "/v1/customers";

pub async fn open(import: &Import, client: &mut Client, batch: &[Row]) -> anyhow::Result<Outcome> {
    let customers = client.accounts(PATH, "id", "balance", batch).await?;
    let (mut outcome, mut new) = (Outcome::default(), Vec::new());
    for row in batch {
        let Some(customer) = customers.get(&row.id) else {
            let delta = row.amount.map(|balance| balance.to_string().into());
            new.push(import.with_adjustment(json!({"id": row.id}), "delta", delta));
            continue;
        };
        match disagreement(import, client, row, &customer.amount).await? {
            Some(text) => outcome.refused.push(Fault::in_row(row.number, text)),
            None => outcome.existing += 1,
        }
    }
    let sent = new.len();
    let refusals = client.write(PATH, "id", new).await?;
    outcome.written = sent - refusals.len();
    outcome.new = outcome.written;
    outcome.refused.extend(refusals.iter().map(|refusal| import.explain(refusal, batch)));
    Ok(outcome)
}

/// Returns a message if an existing customer's balance contradicts the row. There is no contradiction if an earlier run
/// of this import gave the customer the row's balance, because the customer may have spent money since.
async fn disagreement(
    import: &Import,
    client: &mut Client,
    row: &Row,
    balance: &str,
) -> anyhow::Result<Option<String>> {
    let Some(wanted) = row.amount.filter(|wanted| !is_amount(balance, *wanted)) else { return Ok(None) };
    let found = match client.adjustment(PATH, &row.id, &import.name).await? {
        Some(opening) if is_amount(&opening, wanted) => return Ok(None),
        Some(opening) => format!("got {} under the name {}", escape(&opening), quote(&import.name)),
        None => format!("exists with a balance of {}", escape(balance)),
    };
    Ok(Some(format!(
        "customer {} {found}, not {wanted}, and is left alone; \
         change a balance with PUT /v1/customers/{{customer}}/adjustments/{{id}}",
        quote(&row.id)
    )))
}
