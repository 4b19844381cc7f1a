//! Exports the net amount and the tax of each sale, refund and void, with a row for each rate.

use super::sales::{Sale, each_with_sale};
use super::{is_exported, positions};
use crate::cut::Settled;
use crate::period::Period;
use crate::taxes::{Turnover, TurnoverKind};
use crate::{Cluster, Result, shapes};
use kassa_contract::sales::MoneySum;
use kassa_protocols::ids::Shard;
use kassa_shop::ledger::Entry;
use serde::Serialize;

/// A refund's `net` and `tax` are negative, so the sums of these columns are what is due.
#[derive(Debug, Serialize)]
pub struct TaxRow<'a> {
    pub time: &'a str,
    pub customer: &'a str,
    /// The id of the order or of the cart.
    pub order: Option<&'a str>,
    /// The entry's kind, such as `order.paid`.
    pub kind: &'static str,
    pub currency: Option<&'a str>,
    pub tax_region: Option<&'a str>,
    pub rate: Option<String>,
    pub net: String,
    pub tax: String,
    /// The time of the sale. It is `None` for a cart, as `reference` is.
    pub paid_at: Option<&'a str>,
    /// The id of the refund.
    pub refund: Option<&'a str>,
    /// The order's reference.
    pub reference: Option<&'a str>,
}

/// Calls `each` with the rows of one payment shard's entries of the period.
///
/// # Errors
/// If the shard does not answer, or its ledger is damaged.
pub async fn each_tax_row(
    cluster: &impl Cluster,
    settled: &Settled,
    shard: Shard,
    period: Period,
    mut each: impl FnMut(TaxRow<'_>) -> bool,
) -> Result<()> {
    let write_rows = |entry: &Entry, sale: Option<Sale>| {
        let Some(posting) = entry.posting() else { return true };
        let Some(turnover) = Turnover::of(&posting.change) else { return true };
        let shown = shapes::Entry::of(entry).expect("every posting is public");
        let paid_at = sale.as_ref().map(|sale| shapes::time(sale.paid_at));
        let signed = |plus: MoneySum, minus: MoneySum| match turnover.kind {
            TurnoverKind::Sale | TurnoverKind::Void => plus.show_difference(minus),
            TurnoverKind::Refund => minus.show_difference(plus),
        };
        turnover.parts().all(|(rate, amount, tax)| {
            each(TaxRow {
                time: &shown.time,
                customer: &posting.account,
                order: shown.order.as_ref().map(|order| &*order.id).or(shown.cart.as_deref()),
                kind: shown.kind,
                currency: shown.currency.as_deref(),
                tax_region: shown.tax_region.as_deref(),
                rate: rate.map(|rate| rate.to_string()),
                net: signed(amount.into(), tax.into()),
                tax: signed(tax.into(), MoneySum::default()),
                paid_at: paid_at.as_deref(),
                refund: shown.refund.as_deref(),
                reference: sale.as_ref().and_then(|sale| sale.reference.as_deref()),
            })
        })
    };
    let range = positions(cluster, settled, shard, period).await?;
    each_with_sale(
        cluster,
        shard,
        range,
        |entry| is_exported(settled, entry) && Turnover::is_in(entry),
        write_rows,
    )
    .await
}
