//! Traces reach an OpenTelemetry collector that has trouble of its own.

use crate::operators::FEW_SHARDS;
use axum::http::StatusCode;
use axum::routing::post;
use kassa_testkit::{PATIENCE, Plan, scratch, send};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};

const PARTIAL: &str = r#"{"partialSuccess":{"rejectedSpans":"2","errorMessage":"too old"}}"#;
/// What the collector answers, in this order.
const ANSWERS: [(u16, &str); 5] =
    [(503, ""), (429, ""), (200, PARTIAL), (400, r#"{"message":"bad span"}"#), (200, "{}")];

#[test]
fn a_batch_is_sent_again_only_where_the_specification_says_so() {
    let (runtime, (export, exported)) = (tokio::runtime::Runtime::new().unwrap(), mpsc::channel());
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let setting = format!("--set=trace.otlp=http://{}/v1/traces", listener.local_addr().unwrap());
    let answered = Arc::<AtomicUsize>::default();
    let take = post(async move |body: String| {
        let (status, answer) = ANSWERS[answered.fetch_add(1, Ordering::Relaxed)];
        export.send(body).unwrap();
        (StatusCode::from_u16(status).unwrap(), answer)
    });
    runtime.spawn(axum::serve(listener, axum::Router::new().route("/v1/traces", take)).into_future());

    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS, &setting]);
    let pods = plan.start_all();
    let next = || exported.recv_timeout(PATIENCE).unwrap();
    let trace = |digit: &str| {
        let id = digit.repeat(32);
        send(
            plan.http(0),
            "POST /payment/create_user",
            &format!("traceparent: 00-{id}-b7ad6b7169203331-01\r\n"),
        );
        let body = next();
        assert!(body.contains(&id), "an earlier batch was sent again: {body}");
        body
    };
    let first = trace("1");
    assert_eq!([next(), next()], [first.clone(), first]);
    pods[0].wait_line("the collector has rejected 2 spans, and says: too old");
    trace("2");
    pods[0].wait_line("traces are dropped: the collector answers 400 Bad Request bad span");
    trace("3");
    pods[0].wait_line("traces are exported again");
}
