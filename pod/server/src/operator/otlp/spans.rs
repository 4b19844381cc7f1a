//! Traces in the JSON encoding of OTLP.
//!
//! A request is one span. Each of its steps is a span below it, which lasts until the next step.

use kassa_api::trace::Trace;
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_128;

const KIND_INTERNAL: u8 = 1;
const KIND_SERVER: u8 = 2;
const STATUS_ERROR: u8 = 2;

/// Encodes the traces as the JSON body of an OTLP `ExportTraceServiceRequest`.
pub fn body(traces: &[Trace]) -> String {
    let spans: Vec<Value> = traces.iter().flat_map(spans).collect();
    let resource = json!({"attributes": [text("service.name", "kassa"), text("service.version", env!("CARGO_PKG_VERSION"))]});
    json!({"resourceSpans": [{"resource": resource, "scopeSpans": [{"scope": {"name": "kassa"}, "spans": spans}]}]}).to_string()
}

fn spans(Trace { request, steps, .. }: &Trace) -> Vec<Value> {
    let Some(request) = request else { return Vec::new() };
    // Without a trace id from the client, hash the request id. If nginx retries the request at other pods, all pods then export
    // the same trace id.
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
