//! What holds for every request to a port for operators: no foreign web page made it, and its token has the right.
//!
//! A browser sends requests for any page, also to addresses that only its user can reach. It names the page in `Origin`. A page
//! can avoid that if it has its own name resolve to this port (DNS rebinding). Then `Host` has that name.

use super::console::FILES;
use crate::api::access::{Gate, Right};
use crate::api::health;
use crate::api::problem::{Code, Problem};
use crate::api::server::Service;
use axum::Router;
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, HOST, HeaderValue, ORIGIN, X_CONTENT_TYPE_OPTIONS,
};
use hyper::http::uri::Authority;
use hyper::service::Service as _;
use hyper::{HeaderMap, Request};
use hyper_util::service::TowerToHyperService;
use std::net::IpAddr;
use std::sync::Arc;

/// Nothing is loaded from elsewhere, no text runs as a script, and no other page shows this one in a frame.
const POLICY: &str = "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

#[derive(Clone, Debug)]
pub struct Guard {
    gate: Gate,
    /// The names of this port, besides `localhost` and addresses.
    hosts: Arc<[String]>,
}

/// Routes behind a guard.
#[derive(Clone)]
pub struct Guarded(Guard, TowerToHyperService<Router>);

impl Guard {
    #[must_use]
    pub fn new(gate: Gate, hosts: Vec<String>) -> Self {
        Self { gate, hosts: hosts.into() }
    }

    /// Reading needs the right `read`, and every other method `operate`. So no new route can be open by mistake.
    #[must_use]
    pub fn around(self, routes: Router) -> Guarded {
        let routes = routes.method_not_allowed_fallback(async || {
            Problem::new(Code::MethodNotAllowed, "this path takes another method: see `Allow`")
        });
        Guarded(self, TowerToHyperService::new(routes))
    }

    fn check<B>(&self, request: &Request<B>, full: bool) -> Result<(), Problem> {
        let (path, headers) = (request.uri().path(), request.headers());
        let is_health = health::PATHS.contains(&path);
        if full && !is_health {
            return Err(Problem::new(
                Code::Overloaded,
                "too many connections to the operators' port: close some",
            ));
        }
        self.check_sender(headers).map_err(|why| Problem::new(Code::Forbidden, why))?;
        if FILES.iter().any(|(file, ..)| *file == path) {
            return Ok(());
        }
        // A picture on a foreign page is fetched without `Origin`.
        if headers.get("sec-fetch-site").is_some_and(|site| site == "cross-site" || site == "same-site") {
            return Err(Problem::new(
                Code::Forbidden,
                "another site has led here: type the address into the browser",
            ));
        }
        if is_health {
            return Ok(());
        }
        self.gate.check(headers, if request.method().is_safe() { Right::Read } else { Right::Operate })
    }

    fn check_sender(&self, headers: &HeaderMap) -> Result<(), &'static str> {
        let host = headers.get(HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
        let host = host.filter(|host| self.is_own(host.host())).ok_or(
            "the header `Host` does not name this port: use its IP address or `localhost`, or add the name to `api.hosts`",
        )?;
        let is_same = |origin: &HeaderValue| {
            let origin = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
            matches!(origin, Some(("http" | "https", rest)) if host == *rest)
        };
        let is_own_page = headers.get_all(ORIGIN).iter().all(is_same);
        is_own_page
            .then_some(())
            .ok_or("the header `Origin` names another site: only this port's own page may call it")
    }

    fn is_own(&self, name: &str) -> bool {
        let mut names = self.hosts.iter().map(String::as_str).chain(["localhost"]);
        name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || names.any(|own| own.eq_ignore_ascii_case(name))
    }
}

impl Service for Guarded {
    async fn answer(&self, request: Request<Incoming>, full: bool) -> Response {
        let mut response = match self.0.check(&request, full) {
            Ok(()) => self.1.call(request).await.unwrap_or_else(|never| match never {}),
            Err(problem) => problem.into_response(),
        };
        let always = [
            (CACHE_CONTROL, "no-store"),
            (CONTENT_SECURITY_POLICY, POLICY),
            (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        ];
        response.headers_mut().extend(always.map(|(name, value)| (name, HeaderValue::from_static(value))));
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn foreign_hosts_and_origins_are_refused() {
        let guard = Guard::new(Gate::OPEN, vec!["kassa.example".to_owned()]);
        let admits = |host: &str, origin: Option<&str>| {
            let headers = [(HOST, host)].into_iter().chain(origin.map(|origin| (ORIGIN, origin)));
            guard.check_sender(&headers.map(|(name, value)| (name, value.parse().unwrap())).collect()).is_ok()
        };
        for host in ["127.0.0.1:8100", "[::1]:8100", "localhost", "Kassa.example:80"] {
            assert!(admits(host, None) && admits(host, Some(&format!("https://{host}"))), "{host}");
        }
        for host in ["", "evil.example", "127.0.0.1.evil.example", "localhost.evil.example:8100"] {
            assert!(!admits(host, None) && !admits(host, Some(&format!("http://{host}"))), "{host}");
        }
        for origin in
            ["null", "", "http://evil.example", "http://localhost:3000", "http://localhost:8100.evil.example"]
        {
            assert!(!admits("localhost:8100", Some(origin)), "{origin}");
        }
    }
}
