//! What happens between a check's read and its write. No event loop runs: each test gives the outcomes in turn.

use crate::testing::Pod;
use axum::body::{Body, to_bytes};
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::orders::{Line, LineName, Order, OrderState, Refund, RefundRequest, Returned};
use kassa_contract::pricing::bad_amount;
use kassa_contract::request::{Answer, Op, Outcome, Request};
use kassa_contract::v1::{Declined, V1Answer, V1Op};
use kassa_runtime::handle::Event;
use kassa_runtime::metrics::PodMetrics;
use serde_json::{Value, json};
use std::time::Duration;

/// What the pod has sent to the event loop, and has answered.
struct Run {
    requests: Vec<Request>,
    /// The time-out of the last request.
    wait_ms: u64,
    /// The problem's code, or "done".
    code: String,
}

/// Sends a PUT. Its operations get the `outcomes` in turn, each after `delay`.
async fn run(level: Level, path: &str, body: Value, delay: Duration, outcomes: Vec<Outcome>) -> Run {
    let pod = Pod::start();
    let mut metrics = PodMetrics::default();
    (metrics.node.shards, metrics.node.may_keep_ledger, metrics.status.level) = (1, true, level);
    pod.handle.board().publish(metrics);
    let request = hyper::Request::put(path).header("host", "x").body(Body::from(body.to_string())).unwrap();
    let (mut requests, mut wait_ms, mut outcomes) = (Vec::new(), 0, outcomes.into_iter());
    let event_loop = async {
        loop {
            if let Ok(Event::Ask { request, deadline, reply, .. }) = pod.events.try_recv() {
                let outcome = outcomes.next().unwrap_or_else(|| panic!("one too many: {request:?}"));
                requests.push(request);
                wait_ms = deadline.since(pod.handle.clock().now()).as_millis();
                tokio::time::advance(delay).await;
                reply.send(outcome.into()).unwrap();
            }
            tokio::task::yield_now().await;
        }
    };
    let response = tokio::select! { response = pod.front.answer(request, false) => response, never = event_loop => never };
    assert_eq!(outcomes.len(), 0, "outcomes are left after {requests:?}");
    let body: Value =
        serde_json::from_slice(&to_bytes(response.into_body(), usize::MAX).await.unwrap()).unwrap();
    Run { requests, wait_ms, code: body["code"].as_str().unwrap_or("done").to_owned() }
}

/// Refunds one of the two units of [`order`].
async fn refund(level: Level, if_version: Option<u64>, outcomes: Vec<Outcome>) -> Run {
    let body = json!({"lines": [{"line": 0, "quantity": 1}], "reason": "", "if_version": if_version});
    run(level, "/v1/customers/ann/orders/1/refunds/mine", body, Duration::ZERO, outcomes).await
}

impl Run {
    fn refunds(&self) -> Vec<(&Request, &RefundRequest)> {
        let refunds = self.requests.iter().filter_map(|request| {
            let Op::V1(op) = &request.op else { return None };
            if let V1Op::Refund(_, refund) = &**op { Some((request, refund)) } else { None }
        });
        refunds.collect()
    }

    fn versions(&self) -> Vec<Option<u64>> {
        self.refunds().iter().map(|(_, refund)| refund.if_version).collect()
    }
}

fn order(discount: u32, refunds: &[Refund]) -> Outcome {
    let order = Order {
        state: OrderState::Paid,
        version: 1 + refunds.len() as u64,
        lines: vec![Line { quantity: 2, unit_price: Money::whole(10), ..Line::default() }],
        discount: Money::whole(discount),
        total: Money::whole(20 - discount),
        refunds: refunds.to_vec(),
        ..Order::default()
    };
    Outcome::Done(V1Answer::Order(order).into())
}

/// The refund of the other unit.
fn other() -> Refund {
    let lines = vec![(0, Returned { quantity: 1, restock: false })];
    Refund { id: "other".into(), amount: Money::whole(10), lines, ..Refund::default() }
}

fn chargeback() -> Refund {
    Refund { id: "dispute".into(), amount: Money::whole(3), settled: true, ..Refund::default() }
}

/// The record of the request that [`refund`] sends.
fn mine() -> Refund {
    let lines = vec![(LineName::Index(0), Returned { quantity: 1, restock: false })];
    let request = RefundRequest { id: "mine".into(), lines, ..RefundRequest::default() }.fingerprint();
    Refund { id: "mine".into(), request, ..Refund::default() }
}

fn refused(why: Declined) -> Outcome {
    Outcome::Refused(why.into())
}

fn mismatch() -> Outcome {
    refused(Declined::VersionMismatch(2))
}

#[tokio::test(start_paused = true)]
async fn a_refund_is_checked_again_under_the_same_key_if_the_order_has_changed() {
    let outcomes = vec![order(0, &[]), mismatch(), order(0, &[other()]), order(0, &[other(), mine()])];
    let run = refund(Level::HIGHEST, None, outcomes).await;
    assert_eq!((run.versions(), &*run.code), (vec![Some(1), Some(2)], "done"));
    let [(first, _), (second, _)] = run.refunds()[..] else { unreachable!() };
    assert_eq!(first.key, second.key);
    assert_ne!(first.id, second.id, "the leader would repeat the mismatch");
    let of_low_level = refund(Level::COMMERCE, None, vec![order(0, &[]), order(0, &[mine()])]).await;
    assert_eq!(of_low_level.refunds()[0].0.key, first.key, "the key is that of the client's request");
}

#[tokio::test(start_paused = true)]
async fn a_chargeback_between_the_read_and_the_write_is_noticed() {
    let refusal = Outcome::Refused(bad_amount("/reference", ""));
    let run =
        refund(Level::HIGHEST, None, vec![order(0, &[]), mismatch(), order(0, &[chargeback()]), refusal])
            .await;
    assert_eq!(run.code, "amount_needed");
    assert!(run.refunds()[1].1.reference.is_some());
}

#[tokio::test(start_paused = true)]
async fn an_order_that_is_placed_after_the_read_is_checked_too() {
    let outcomes = vec![refused(Declined::OrderNotFound), mismatch(), order(0, &[]), order(0, &[mine()])];
    assert_eq!(refund(Level::HIGHEST, None, outcomes).await.versions(), [Some(0), Some(1)]);
}

#[tokio::test(start_paused = true)]
async fn the_clients_own_version_is_tried_once_and_only_if_it_was_checked() {
    for (own, sent) in [(1, 1), (2, 0)] {
        let run = refund(Level::HIGHEST, Some(own), vec![order(0, &[]), mismatch()]).await;
        assert_eq!((run.versions(), &*run.code), (vec![Some(sent)], "version_mismatch"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_is_recorded_after_the_read_makes_the_request_a_repeat() {
    let recorded = || order(10, &[mine()]);
    let outcomes = vec![order(10, &[]), refused(Declined::IdReused), recorded(), recorded()];
    let run = refund(Level::HIGHEST, None, outcomes).await;
    assert_eq!((&*run.code, run.refunds()[1].1.fingerprint()), ("done", mine().request));
}

#[tokio::test(start_paused = true)]
async fn a_repeat_outlasts_the_mismatch_that_the_leader_remembers_of_an_earlier_attempt() {
    let recorded = || order(0, &[other(), mine()]);
    let run = refund(Level::HIGHEST, None, vec![recorded(), mismatch(), recorded(), recorded()]).await;
    assert_eq!(run.code, "done");
}

#[tokio::test(start_paused = true)]
async fn below_level_4_the_read_alone_decides() {
    let run = refund(Level::COMMERCE, None, vec![order(0, &[]), order(0, &[mine()])]).await;
    assert_eq!((run.versions(), &*run.code), (vec![None], "done"));
    assert_eq!(refund(Level::COMMERCE, None, vec![order(10, &[])]).await.code, "amount_needed");
}

#[tokio::test(start_paused = true)]
async fn a_slow_read_leaves_its_write_only_the_time_until_the_proxy_gives_up() {
    let recall = |read_ms, outcomes| {
        run(
            Level::HIGHEST,
            "/v1/items/a",
            json!({"for_sale": false}),
            Duration::from_millis(read_ms),
            outcomes,
        )
    };
    let none = || Outcome::Done(Answer::Accounts(Vec::new()));
    let (quick, slow) =
        (recall(500, vec![none(), mismatch()]).await, recall(1_000, vec![none(), mismatch()]).await);
    assert_eq!((&*quick.code, &*slow.code), ("item_not_found", "item_not_found"));
    assert!(quick.wait_ms > 1_900 && slow.wait_ms <= 900, "{} and {}", quick.wait_ms, slow.wait_ms);
    assert_eq!(recall(1_400, vec![none()]).await.code, "unavailable");
}
