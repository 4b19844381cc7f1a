//! The entry point of the shops' port: applies the checks and headers that all requests share, and calls the router.

use super::access::Right;
use super::contract::{contract, document};
use super::hosts::{self, Hosts};
use super::problem::{Code, Problem};
use super::request_metrics::Rejected;
use super::server::Service;
use super::shop::Shop;
use super::trace_sampler::RequestStart;
use super::{body, browsers, health, key, outcome, request, stray_quantity};
use axum::Router;
use axum::body::{Body, HttpBody};
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use bytes::{Buf, Bytes};
use hyper::body::Incoming;
use hyper::header::{CACHE_CONTROL, CONNECTION, CONTENT_TYPE, HeaderValue};
use hyper::http::uri::Authority;
use hyper::service::Service as _;
use hyper::{Method, StatusCode};
use hyper_util::service::TowerToHyperService;
use std::sync::{Arc, LazyLock};

/// The content security policy of `/docs`: the page loads nothing from other origins, and no page may frame it.
const DOCS_POLICY: &str = "default-src 'self'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; \
                           base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The beginnings of the paths that read or change the shop's data.
const SHOP_PATHS: [&str; 4] = ["/v1/", "/orders/", "/stock/", "/payment/"];

/// The HTTP service of the shops' port: the checks that all requests share, in front of the router.
#[derive(Clone)]
pub struct Front {
    shop: Arc<Shop>,
    routers: Arc<Routers>,
}

struct Routers {
    plain: TowerToHyperService<Router>,
    /// In a cluster without tokens: the same routes behind a check of `Origin`. Only requests from web pages pay for that layer.
    origin_checked: Option<TowerToHyperService<Router>>,
    /// In a cluster without tokens: the names that are accepted in `Host`.
    hosts: Option<Hosts>,
}

impl Front {
    #[must_use]
    pub fn new(shop: Arc<Shop>) -> Self {
        Self::with_routes(shop, Hosts::default(), Router::new())
    }

    /// Like [`Self::new`], with the cluster's host names and extra routes. Those routes are not in the OpenAPI document, and
    /// must check tokens themselves.
    #[must_use]
    pub fn with_routes(shop: Arc<Shop>, hosts: Hosts, further: Router<Arc<Shop>>) -> Self {
        // The document takes far more memory than its JSON, so the pod does not keep it. The first request for the JSON builds
        // the document again.
        let routes = contract().routes;
        // Use utoipa's `to_json` to save build time. With axum's `Json`, this crate would compile the serializer of every
        // OpenAPI type again.
        let to_json = || document().to_json().expect("the document has a JSON form");
        let json = Arc::new(LazyLock::new(move || Bytes::from(to_json())));
        let openapi = get(async move || ([(CONTENT_TYPE, "application/json")], Bytes::clone(&json)));
        let docs = browsers::file(browsers::HTML, DOCS_POLICY, include_str!("docs.html").into());
        let router: Router = routes
            .merge(further)
            .merge(health::routes(shop.handle.clone()))
            .route("/openapi.json", browsers::compressed(openapi))
            .route("/docs", docs)
            .fallback(no_such_path)
            .method_not_allowed_fallback(method_not_allowed)
            .with_state(Arc::clone(&shop));
        let is_open = shop.gate.grants().is_none();
        let origin_checked = is_open
            .then(|| browsers::refuse_foreign_writes(router.clone(), Arc::clone(&shop)))
            .map(TowerToHyperService::new);
        let (plain, hosts) = (TowerToHyperService::new(router), is_open.then_some(hosts));
        Self { shop, routers: Arc::new(Routers { plain, origin_checked, hosts }) }
    }

    /// Whether a request with this `Host` may come from a web page that uses DNS rebinding. Such a page has no token, and a health
    /// check gives it no data.
    fn is_foreign(&self, host: &Authority, path: &str) -> bool {
        self.routers.hosts.as_ref().is_some_and(|hosts| !hosts.is_own_or_private(host.host()))
            && !health::PATHS.contains(&path)
    }

    /// Checks and answers a request. `full` means that the port was at its connection limit when this connection arrived. All
    /// requests except health checks then get 429.
    pub async fn answer<B>(&self, mut request: hyper::Request<B>, full: bool) -> Response
    where
        B: HttpBody<Data: Buf, Error: std::error::Error> + Unpin,
    {
        // A pod keeps a limited number of traces. Only authorized requests are traced, so that callers without a token cannot
        // push out the traces of customers. Every token that may write has the right `warehouse`.
        let is_known = self.shop.gate.check(request.headers(), Right::Warehouse).is_ok();
        let begun = is_known.then(|| RequestStart::new(request.method(), request.uri(), request.headers()));
        let id = key::identify(request.headers_mut());
        let key = key::of_headers(request.headers());
        if !request.headers().contains_key(key::HEADER) {
            request.headers_mut().insert(key::HEADER, key.clone());
        }
        let (mut head, body) = request.into_parts();
        let (mut checked, foreign_host) = match request::check(&head) {
            Ok(host) => (Ok(()), host.filter(|host| self.is_foreign(host, head.uri.path()))),
            Err(problem) => (Err(problem), None),
        };
        if !body.is_end_stream() && checked.is_ok() {
            // Request bodies share a fixed budget of memory. Only authorized requests may use the budget, and only for a body
            // that is needed. All other bodies are read and discarded.
            let is_needed = head.uri.path().starts_with("/v1/") || stray_quantity::is_edit(head.uri.path());
            let budget = (is_known && is_needed).then_some(&self.shop.bodies);
            // Boxing keeps the future of `answer` small, and so cheap to move. Requests without a body do not pay for the box.
            let received = Box::pin(body::receive(&head, body, budget)).await;
            checked = received.map(|received| _ = head.extensions.insert(Arc::new(received)));
        }
        // Refuse only after the body, since many clients read no answer while they still send.
        if let Some(host) = foreign_host {
            checked = Err(Problem::new(Code::Forbidden, hosts::refusal(host.host())));
        }
        if full && checked.is_ok() && !health::PATHS.contains(&head.uri.path()) {
            self.shop.request_metrics().rejected(Rejected::Connections);
            checked = Err(outcome::overloaded());
        }
        let is_for_shop = || SHOP_PATHS.iter().any(|prefix| head.uri.path().starts_with(prefix));
        if self.shop.handle.is_closed_to_shops() && checked.is_ok() && is_for_shop() {
            self.shop.request_metrics().rejected(Rejected::Unavailable);
            checked = Err(outcome::cluster_stopped());
        }
        let mut response = match checked {
            Ok(()) => {
                let router = match &self.routers.origin_checked {
                    Some(router) if browsers::may_be_foreign(&head.headers) => router,
                    Some(_) | None => &self.routers.plain,
                };
                let request = hyper::Request::from_parts(head, Body::empty());
                router.call(request).await.unwrap_or_else(|never| match never {})
            }
            Err(problem) => self.shop.refuse(problem),
        };
        if let Some(begun) = begun {
            self.shop.trace_sampler().answered(begun, &id, response.status());
        }
        response.headers_mut().insert(key::HEADER, key);
        response.headers_mut().insert(key::ID_HEADER, id);
        // Without this header, caches such as Varnish keep an answer for minutes. Only the files for browsers set their own.
        response.headers_mut().entry(CACHE_CONTROL).or_insert(const { HeaderValue::from_static("no-store") });
        if self.shop.handle.is_stopping() {
            // Close the connection now, so that the client does not send its next request just as the pod exits.
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}

impl Service for Front {
    async fn answer(&self, request: hyper::Request<Incoming>, full: bool) -> Response {
        Self::answer(self, request, full).await
    }
}

async fn no_such_path(State(shop): State<Arc<Shop>>) -> Response {
    shop.refuse(unknown_path())
}

fn unknown_path() -> Problem {
    Problem::new(Code::NoSuchPath, "this path does not exist: /docs lists all paths")
}

/// Answers a request whose path exists, but not with this method. axum's router adds the `Allow` header afterwards.
async fn method_not_allowed(State(shop): State<Arc<Shop>>, method: Method) -> Response {
    if method == Method::OPTIONS {
        return StatusCode::NO_CONTENT.into_response();
    }
    let detail = "this path takes other methods: the header `Allow` lists them";
    shop.refuse(Problem::new(Code::MethodNotAllowed, detail))
}
