//! Items of earlier releases that kassa itself no longer uses.

use super::find_orders;
use crate::pages::Page;
use crate::{Cluster, Result};
use kassa_contract::orders::Order;
use kassa_contract::search::{OrderFilter, OrderSearch};

/// [`find_orders`] with only a filter, newest first.
///
/// # Errors
/// If any shard does not answer, or the cursor is of another search.
pub async fn orders(
    cluster: &impl Cluster,
    filter: &OrderFilter,
    cursor: Option<&str>,
    limit: u16,
) -> Result<Page<Order>> {
    find_orders(cluster, &OrderSearch { filter: filter.clone(), ..OrderSearch::default() }, cursor, limit)
        .await
}
