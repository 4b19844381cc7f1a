//! Sends kept traces to an OpenTelemetry collector: OTLP over HTTP, as JSON.
//!
//! A request is one span. Each of its steps is a span below it, which lasts until the next step.

use super::trace::Trace;
use http_body_util::Full;
use hyper::client::conn::http1::handshake;
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Request, Uri};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use std::error::Error;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tracing::{info, warn};
use xxhash_rust::xxh3::xxh3_128;

const WAIT: Duration = Duration::from_secs(5);
/// So many batches wait for a slow collector. Further ones are dropped.
const BATCHES_MAX: usize = 4;
const KIND_INTERNAL: u8 = 1;
const KIND_SERVER: u8 = 2;
const STATUS_ERROR: u8 = 2;

/// Exports what is sent to it from now on.
pub fn start(collector: Uri) -> mpsc::Sender<Vec<Trace>> {
    let (sender, mut batches) = mpsc::channel::<Vec<Trace>>(BATCHES_MAX);
    tokio::spawn(async move {
        let mut worked = true;
        while let Some(traces) = batches.recv().await {
            let sent = tokio::time::timeout(WAIT, post(&collector, body(&traces))).await;
            let sent = sent.unwrap_or_else(|late| Err(late.into()));
            match (&sent, worked) {
                (Err(error), true) => warn!("traces cannot be exported to {collector}: {error}"),
                (Ok(()), false) => info!("traces are exported again"),
                _ => {}
            }
            worked = sent.is_ok();
        }
    });
    sender
}

async fn post(collector: &Uri, body: String) -> Result<(), Box<dyn Error + Send + Sync>> {
    let host = format!("{}:{}", collector.host().unwrap_or_default(), collector.port_u16().unwrap_or(80));
    let (mut client, connection) = handshake(TokioIo::new(TcpStream::connect(&host).await?)).await?;
    tokio::spawn(connection);
    let request = Request::post(format!("{}/v1/traces", collector.path().trim_end_matches('/')));
    let request = request.header(HOST, host).header(CONTENT_TYPE, "application/json");
    let status = client.send_request(request.body(Full::<bytes::Bytes>::from(body))?).await?.status();
    if status.is_success() { Ok(()) } else { Err(format!("it answers {status}").into()) }
}

fn body(traces: &[Trace]) -> String {
    let spans: Vec<Value> = traces.iter().flat_map(spans).collect();
    let resource = json!({"attributes": [text("service.name", "kassa"), text("service.version", env!("CARGO_PKG_VERSION"))]});
    json!({"resourceSpans": [{"resource": resource, "scopeSpans": [{"scope": {"name": "kassa"}, "spans": spans}]}]}).to_string()
}

fn spans(Trace { request, steps, .. }: &Trace) -> Vec<Value> {
    let Some(request) = request else { return Vec::new() };
    // All pods that nginx asks for one request come to the same trace.
    let trace_id =
        request.parent.map_or_else(|| xxh3_128(request.id.as_bytes()).to_be_bytes(), |it| it.trace_id);
    let span = |parent: &Value,
                kind: u8,
                name: &str,
                (from_us, to_us): (u64, u64),
                attributes: Vec<Value>| {
        json!({
            "traceId": hex::encode(trace_id), "spanId": hex::encode(rand::random::<[u8; 8]>()), "parentSpanId": parent,
            "kind": kind, "name": name, "attributes": attributes,
            "startTimeUnixNano": format!("{from_us}000"), "endTimeUnixNano": format!("{to_us}000"),
        })
    };
    let attributes = vec![
        text("http.request.method", &request.method),
        text("url.path", &request.path),
        number("http.response.status_code", request.status),
        text("kassa.request_id", &request.id),
    ];
    let name =
        format!("{} {}", request.method, request.path.split('/').take(3).collect::<Vec<_>>().join("/"));
    let parent = json!(request.parent.map_or_else(String::new, |it| hex::encode(it.span_id)));
    let mut root =
        span(&parent, KIND_SERVER, &name, (request.began_us, request.began_us + request.took_us), attributes);
    if request.status >= 500 {
        root["status"] = json!({"code": STATUS_ERROR});
    }
    let below = steps.array_windows().map(|[step, next]| {
        span(
            &root["spanId"],
            KIND_INTERNAL,
            &step.what,
            (step.at_us, next.at_us),
            vec![number("kassa.pod", step.pod.into())],
        )
    });
    below.chain([root.clone()]).collect()
}

fn text(key: &str, value: &str) -> Value {
    json!({"key": key, "value": {"stringValue": value}})
}

fn number(key: &str, value: u16) -> Value {
    json!({"key": key, "value": {"intValue": value.to_string()}})
}
