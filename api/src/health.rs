//! The health checks, which both ports serve.

use super::problem::{Code, Problem};
use axum::routing::get;
use axum::{Json, Router};
use kassa_runtime::Handle;
use serde_json::json;

/// These paths are answered even on connections beyond a port's limit.
pub const PATHS: [&str; 2] = ["/healthz", "/readyz"];

/// `/healthz` always succeeds, and shows that the process is alive. `/readyz` says whether the pod can serve shops, and if not,
/// why.
pub fn routes<S: Clone + Send + Sync + 'static>(handle: Handle) -> Router<S> {
    let ready = async move || match handle.ready() {
        Ok(()) => Ok(Json(json!({"status": "ready"}))),
        Err(reasons) => Err(Problem::new(Code::NotReady, reasons.join("; "))),
    };
    Router::new().route(PATHS[0], get(async || Json(json!({"status": "alive"})))).route(PATHS[1], get(ready))
}
