//! A request is explained by its id, and its trace reaches a collector.

use axum::Json;
use axum::routing::post;
use kassa_api::trace::Trace;
use kassa_testkit::{Plan, Process, eventually, eventually_some, good, printed, scratch, send, told};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::mpsc;

const TRACE_ID: &str = "0af7651916cd43dd8448eb211c80319c";
const SPAN_ID: &str = "b7ad6b7169203331";

/// Gives the id of the request.
fn check_out(port: u16, order: usize, headers: &str) -> String {
    let (status, head, _) = send(port, &format!("POST /orders/checkout/{order}"), headers).unwrap();
    assert_eq!(status, 200);
    head.lines().find_map(|line| line.strip_prefix("kassa-request-id: ")).unwrap().to_owned()
}

#[test]
fn a_checkout_is_traced_over_all_pods_and_a_slow_one_is_kept_and_exported() {
    let (runtime, (export, exported)) = (tokio::runtime::Runtime::new().unwrap(), mpsc::channel());
    let collector = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let setting = format!("--set=trace.otlp=http://{}", collector.local_addr().unwrap());
    let take = post(async move |Json(body): Json<Value>| drop(export.send(body)));
    runtime.spawn(axum::serve(collector, axum::Router::new().route("/v1/traces", take)).into_future());

    let dir = scratch();
    // The slow disks below are to delay a request, and not to depose its leaders.
    let plan = Plan::new(dir.path(), 3, &[&setting, "--set=timing.election_ms=1000"]);
    let mut pods = [0, 1, 2].map(|pod| plan.start_to_be_ill(pod));
    pods.iter().for_each(Process::wait_ready);
    for batch in
        ["stock/batch_init/50/1000/1", "payment/batch_init/50/1000", "orders/batch_init/9000/50/50/1"]
    {
        good(plan.http(0), "POST", &format!("/{batch}"));
    }
    let trace =
        |id: &str| serde_json::from_str::<Trace>(&printed(&mut plan.operate(2, &["trace", "--json", id])).1);

    let mut orders = 2..;
    let steps = eventually_some("a checkout needs all pods", || {
        let steps = trace(&check_out(plan.http(0), orders.next().unwrap(), "")).unwrap().steps;
        if steps.iter().map(|step| step.pod).collect::<BTreeSet<_>>().len() == 3 {
            Ok(steps)
        } else {
            Err(steps)
        }
    });
    let mut rest = steps.iter();
    for stage in [
        "takes the request",
        "calls the leader",
        "asked to reserve",
        "has reserved",
        "proposes",
        "decides",
        "has the response",
    ] {
        assert!(rest.any(|step| step.what.contains(stage)), "{stage} is missing or out of order: {steps:#?}");
    }

    let id = check_out(plan.http(1), 0, &format!("traceparent: 00-{TRACE_ID}-{SPAN_ID}-01\r\n"));
    let spans = eventually_some("it is exported", || {
        let body = exported.try_iter().find(|body| body.to_string().contains(TRACE_ID)).ok_or("not yet")?;
        body["resourceSpans"][0]["scopeSpans"][0]["spans"].as_array().cloned().ok_or("no spans")
    });
    let root = spans.iter().find(|span| span["parentSpanId"] == SPAN_ID).unwrap();
    assert!(root["traceId"] == TRACE_ID && root["name"] == "POST /orders/checkout", "{root}");
    assert!(
        spans
            .iter()
            .any(|span| span["parentSpanId"] == root["spanId"] && span["name"] == "proposes the charge")
    );
    assert_eq!(trace(TRACE_ID).unwrap().id, id);

    pods.iter_mut().for_each(|pod| pod.make_ill("slow-disk 130"));
    pods.iter().for_each(|pod| pod.wait_line("fault: slow-disk"));
    let id = check_out(plan.http(0), 1, "");
    eventually("it is listed", || printed(&mut plan.operate(1, &["trace"])).1.contains(&id));
    let (_, shown) = printed(&mut plan.operate(1, &["trace", &id]));
    assert!(
        shown.starts_with("POST /orders/checkout/1: 200 after") && shown.contains("proposes the charge"),
        "{shown}"
    );
    assert!(
        matches!(told(&mut plan.operate(0, &["trace", "a b"])), (Some(3), said) if said.contains("no pod remembers"))
    );
}
