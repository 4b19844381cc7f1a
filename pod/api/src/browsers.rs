//! Serves pages to browsers, and refuses the writes of other sites' pages.
//!
//! Any web page can make a browser send a POST to the shops' port, even on a private network. A browser adds no token by itself,
//! so only a cluster without tokens has to check where a write comes from. Such a cluster accepts a write with an `Origin` if:
//! - the browser says `Sec-Fetch-Site: same-origin`, which browsers do only over HTTPS or to loopback names;
//! - that header is missing, and `Origin` matches `Host`, which most proxies replace; or
//! - the request has the header `Kassa-Page`, as those of the office and of `/docs` do. A browser sends a custom header to another
//!   origin only after a CORS preflight, which kassa never approves.
//!
//! A page whose own name resolves to the port has no foreign `Origin`. The check of [`hosts`](super::hosts) stops that page.

use super::problem::{Code, Problem};
use super::shop::Shop;
use axum::Router;
use axum::routing::{MethodRouter, get};
use bytes::Bytes;
use hyper::HeaderMap;
use hyper::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderValue, ORIGIN, X_CONTENT_TYPE_OPTIONS,
};
use std::sync::Arc;
use tower_http::CompressionLevel;
use tower_http::compression::CompressionLayer;
use tower_http::csrf::{CsrfLayer, ProtectionError};
use tower_http::set_header::SetResponseHeaderLayer;

/// The media type of a page.
pub const HTML: &str = "text/html; charset=utf-8";
const OWN_PAGE: &str = "kassa-page";
const FOREIGN_ORIGIN: &str = "the header `Origin` names another site, and this cluster has no tokens: send the request from a \
    program, or add the header `Kassa-Page: 1` if the page is your own and behind a proxy";

/// Serves a page or one of its files, compressed and under the content security `policy`.
pub fn file<S: Clone + Send + Sync + 'static>(
    media_type: &'static str,
    policy: &'static str,
    content: Bytes,
) -> MethodRouter<S> {
    let headers =
        [(CONTENT_SECURITY_POLICY, policy), (X_CONTENT_TYPE_OPTIONS, "nosniff"), (CACHE_CONTROL, "no-cache")];
    let route = compressed(get(([(CONTENT_TYPE, media_type)], content)));
    headers.into_iter().fold(route, |route, (name, value)| {
        route.route_layer(SetResponseHeaderLayer::overriding(name, HeaderValue::from_static(value)))
    })
}

/// Compresses the route's answers for clients that accept gzip.
pub fn compressed<S: Clone + Send + Sync + 'static>(route: MethodRouter<S>) -> MethodRouter<S> {
    // Use the fastest level, because the same threads serve sales.
    route.route_layer(CompressionLayer::new().quality(CompressionLevel::Fastest))
}

/// Whether the request comes from a web page that may belong to another site.
pub(crate) fn may_be_foreign(headers: &HeaderMap) -> bool {
    headers.contains_key(ORIGIN) && !headers.contains_key(OWN_PAGE)
}

pub(crate) fn refuse_foreign_writes(routes: Router, shop: Arc<Shop>) -> Router {
    let refuse = move |_: ProtectionError| shop.refuse(Problem::new(Code::Forbidden, FOREIGN_ORIGIN));
    routes.layer(CsrfLayer::new().with_rejection_response(refuse))
}

#[cfg(test)]
mod tests {
    use crate::testing::Pod;
    use axum::body::Body;
    use hyper::Request;
    use kassa_contract::request::{Answer, Outcome};

    #[tokio::test]
    async fn without_tokens_only_programs_and_own_pages_write() {
        let pod = Pod::start();
        let (own, other) = (("origin", "http://shop.internal:8000"), ("origin", "http://other.test"));
        for (headers, is_accepted) in [
            (vec![], true),
            (vec![own], true),
            (vec![other, ("sec-fetch-site", "same-origin")], true),
            (vec![other, ("kassa-page", "1")], true),
            (vec![other], false),
            (vec![other, ("sec-fetch-site", "cross-site")], false),
            (vec![other, ("sec-fetch-site", "same-site")], false),
            (vec![("origin", "http://shop.internal:3000")], false),
            (vec![("origin", "null")], false),
        ] {
            let request = Request::post("/stock/add/mug/1").header("host", "shop.internal:8000");
            let request = headers.iter().fold(request, |request, &(name, value)| request.header(name, value));
            let outcome = Outcome::Done(Answer::PaymentStatus(true));
            let told = pod.send(request.body(Body::empty()).unwrap(), outcome).await;
            assert_eq!(told.op.is_some(), is_accepted, "{headers:?}");
            assert!(is_accepted || told.code() == "forbidden", "{told:?}");
        }
    }
}
