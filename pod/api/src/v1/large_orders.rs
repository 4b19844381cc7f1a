//! For a large order, a shard's answer holds only the ids of the customer and the order.

use super::pod::Pod;
use crate::problem::Problem;
use crate::shop::Shop;
use crate::{REQUEST_WAIT, outcome};
use kassa_books::pages;
use kassa_contract::request::Answer;
use kassa_contract::v1::V1Answer;

/// Replaces such an answer by the full order. The fetch waits for the concurrency limit of ledger reads, so that many fetches
/// cannot flood the links between pods.
pub async fn fetch(shop: &Shop, answer: &mut Answer) -> Result<(), Problem> {
    if let Answer::V1(answer) = answer
        && let V1Answer::LargeOrder(name) = &**answer
    {
        let pod = Pod::new(&shop.handle, REQUEST_WAIT)?;
        let order =
            shop.readers.serve(|| pages::order(&pod, name)).await.ok_or_else(outcome::overloaded)??;
        **answer = V1Answer::Order(order);
    }
    Ok(())
}
