//! The ledger routes of the operators' port. The console uses the same `/v1` reads as shops. Commands such as `kassa audit` and
//! `kassa backup` take a cut (the state of all ledgers at one time) and query single shards, in the binary format postcard. The
//! routes for these commands are POSTs, and so need the right `operate`.

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use kassa_api::problem::{Code, Problem};
use kassa_api::v1::{Pod, check_ledger, encode_answer, lists};
use kassa_api::{REQUEST_WAIT, Shop};
use kassa_books::backup::levels;
use kassa_books::sales::by_day;
use kassa_books::{Cluster, all_shards, report, shapes};
use kassa_contract::ledger::{LedgerOp, LedgerTime, Sales};
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::request::{Op, Outcome, Request};
use kassa_contract::sales::{ByCurrency, DaySums};
use kassa_protocols::ids::{OpId, Shard};
use kassa_runtime::{Handle, clock};
use serde::Serialize;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// How long `/ledger/today` waits for a shard's sales of the day. The wait is short, because the console polls this route often,
/// and should show at once that a shard does not answer.
const TODAY_WAIT: Duration = Duration::from_secs(2);
const DAY_MS: u64 = 86_400_000;

pub fn routes(shop: &Arc<Shop>) -> Router<Handle> {
    let mut router = Router::new();
    for (path, read, _) in lists::ROUTES {
        let shop = shop.clone();
        let answer = async move |taken| read.answer_for_operator(&shop, taken).await;
        router = router.route(path, get(answer));
    }
    router
        .route("/ledger/today", get(today))
        .route("/ledger/cut", post(cut))
        .route("/ledger/origin", post(origin))
        .route("/ledger/ask/{question}", post(ask))
        .route("/ledger/backed-up/{milliseconds}", post(note_backup))
}

/// The sums of today in UTC. The counts cover all currencies. The amounts are of money that names no currency, and
/// `currencies` has the other amounts.
async fn today(State(handle): State<Handle>) -> Result<Response, Problem> {
    let pod = Pod::new(&handle, TODAY_WAIT)?;
    let now = clock::wall();
    let level = check_ledger(&handle)?.status.level;
    let midnights = [now.day(), now.day() + 1].map(|day| LedgerTime(day * DAY_MS));
    let Sales { sales, sold, refunds, refunded } = report::today(&pod, now).await?;
    let by_currency = if level >= Level::COMMERCE {
        by_day(&pod, &midnights, level).await?.days.remove(0)
    } else {
        ByCurrency::new()
    };
    let voided = by_currency.get(&None).map(|sums| sums.voided.refunds).unwrap_or_default();
    // A sum stops counting at the largest amount.
    let exact = sold.max(refunded) < Money::MAX;
    let sums = json!({
        "time": shapes::time(now), "sales": sales, "sold": sold.to_string(), "refunds": refunds, "refunded": refunded.to_string(),
        "voided": voided.to_string(), "exact": exact, "currencies": named_currencies(&by_currency),
    });
    Ok(Json(sums).into_response())
}

/// The amounts of each named currency that had a sale, a refund, a void or a payment.
fn named_currencies(by_currency: &ByCurrency<DaySums>) -> Vec<Value> {
    let amounts = by_currency.iter().filter_map(|(currency, DaySums { sales, voided, .. })| {
        Some(json!({
            "currency": (*currency)?.to_string(), "sold": sales.sales.to_string(), "refunded": sales.refunds.to_string(),
            "voided": voided.refunds.to_string(),
        }))
    });
    amounts.collect()
}

async fn cut(State(handle): State<Handle>) -> Result<Vec<u8>, Problem> {
    Ok(encode(&Pod::new(&handle, REQUEST_WAIT)?.cut().await?))
}

async fn origin(State(handle): State<Handle>) -> Result<Vec<u8>, Problem> {
    let figures = check_ledger(&handle)?;
    // The answer tells a backup the cluster's level, but this pod may not have learned of an upgrade yet. An upgrade records the
    // new level on every pod's disk first, so take the disk's level if that is higher.
    let level = figures.status.level.max(figures.status.disk_level);
    Ok(encode(&levels::with_level(figures.origin.clone(), level)))
}

async fn note_backup(
    State(handle): State<Handle>,
    Path(milliseconds): Path<String>,
) -> Result<Vec<u8>, Problem> {
    check_ledger(&handle)?;
    let no_time = |_| Problem::new(Code::BadQuery, "the time is no number of milliseconds");
    // `kassa backup` sends the ledger time up to which the backup is complete. Cap that time at the wall clock: after a clock
    // jump, ledger time can be in the future, which would make an old backup look recent.
    let time = LedgerTime(milliseconds.parse().map_err(no_time)?).min(clock::wall());
    match handle.ask(Request::new(Op::BackedUp(time), OpId(rand::random())), REQUEST_WAIT).await {
        Outcome::Done(_) => Ok(Vec::new()),
        Outcome::Refused(_) | Outcome::Overloaded | Outcome::Unavailable | Outcome::Unknown => {
            Err(Problem::new(Code::Unavailable, "the cluster group did not answer in time: try again soon"))
        }
    }
}

/// Runs one operation on a shard's ledger.
///
/// `question` is the shard and a [`LedgerOp`], encoded with postcard and then in hexadecimal. The operation `Advance`, which
/// moves a ledger's time forward, is not allowed through this route.
async fn ask(State(handle): State<Handle>, Path(question): Path<String>) -> Result<Vec<u8>, Problem> {
    let pod = Pod::new(&handle, REQUEST_WAIT)?;
    let question =
        hex::decode(question).ok().and_then(|bytes| postcard::from_bytes::<(Shard, LedgerOp)>(&bytes).ok());
    let is_allowed = |(shard, op): &(Shard, LedgerOp)| {
        all_shards(&pod).contains(shard) && !matches!(op, LedgerOp::Advance(_))
    };
    let wrong = || {
        Problem::new(
            Code::BadQuery,
            "this is no question for a shard's ledger: use a kassa of the cluster's release",
        )
    };
    let (shard, op) = question.filter(is_allowed).ok_or_else(wrong)?;
    Ok(encode_answer(pod.ask(shard, op).await?))
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).expect("cuts and origins serialize")
}
