//! What both ports tell health checks.

use super::problem::{Code, Problem};
use axum::routing::get;
use axum::{Json, Router};
use kassa_runtime::Handle;
use serde_json::json;

/// They are answered even on connections beyond the limit of a port.
pub const PATHS: [&str; 2] = ["/healthz", "/readyz"];

/// `/healthz`: the process lives, which is true whenever it can be said. `/readyz`: the pod can answer shops, or why not.
pub fn routes<S: Clone + Send + Sync + 'static>(handle: Handle) -> Router<S> {
    let ready = async move || match handle.ready() {
        Ok(()) => Ok(Json(json!({"status": "ready"}))),
        Err(reasons) => Err(Problem::new(Code::NotReady, reasons.join("; "))),
    };
    Router::new().route(PATHS[0], get(async || Json(json!({"status": "alive"})))).route(PATHS[1], get(ready))
}
