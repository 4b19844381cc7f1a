//! Serves the back office's files and settings on the shops' port. The page gets all its data from `/v1`. Its source is in
//! `pod/console`.

use crate::config::Config;
use axum::routing::{MethodRouter, get};
use axum::{Json, Router};
use kassa_api::browsers::{HTML, file};
use kassa_api::level::check_level;
use kassa_console::{OFFICE_FILES, OFFICE_PAGE};
use kassa_contract::level::Level;
use kassa_runtime::Handle;
use serde_json::json;

/// The content security policy: nothing from other origins, no inline scripts or styles, and no framing.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

pub fn routes<S: Clone + Send + Sync + 'static>(config: &Config, handle: Handle) -> Router<S> {
    // Serve the page both with and without a final slash. Its links are relative, so at `/office/` they must lose their prefix
    // `office/`. Redirecting `/office/` to `/office` instead could loop, because an nginx with a `location /office/` redirects
    // back.
    let page = Router::new()
        .route("/office", file(HTML, POLICY, OFFICE_PAGE.into()))
        .route("/office/", file(HTML, POLICY, OFFICE_PAGE.replace("=\"office/", "=\"").into()))
        .route("/office/settings", settings(config, handle));
    OFFICE_FILES
        .into_iter()
        .fold(page, |routes, (path, kind, text)| routes.route(path, file(kind, POLICY, text.into())))
}

/// Tells the page the links to the shop's own pages, and the cluster level, which decides what the page offers.
fn settings<S: Clone + Send + Sync + 'static>(config: &Config, handle: Handle) -> MethodRouter<S> {
    let links = json!({ "order": config.order_url, "customer": config.customer_url });
    get(async move || {
        let metrics = check_level(&handle, Level::FIRST);
        metrics.map(|metrics| Json(json!({ "links": links, "level": metrics.status.level.0 })))
    })
}
