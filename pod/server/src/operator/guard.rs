//! Checks every request to an operators' port: the request must not come from a foreign web page, and its token must have the
//! needed right.
//!
//! Any web page can make a browser send requests to this port, even on a private network. The browser names that page in
//! `Origin`, so a foreign `Origin` is refused. An unknown `Host` is refused too, against DNS rebinding: see [`hosts`].
//!
//! A proxy puts the pod's address into `Host`, so the console's own `Origin` no longer matches. The console's requests then
//! pass with either of two headers, which no foreign page can send:
//! - `Sec-Fetch-Site: same-origin`. Browsers send it only over HTTPS or to loopback names, where rebinding does not work.
//! - The header [`CONSOLE`], if the host name in `Origin` is one that this port accepts. A browser sends a custom header to
//!   another origin only after a CORS preflight, which is refused here. Checking the name prevents DNS rebinding to the proxy.

use super::console::FILES;
use axum::Router;
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, HOST, HeaderValue, ORIGIN, WWW_AUTHENTICATE,
    X_CONTENT_TYPE_OPTIONS,
};
use hyper::http::uri::Authority;
use hyper::service::Service as _;
use hyper::{HeaderMap, Request};
use hyper_util::service::TowerToHyperService;
use kassa_api::access::{Gate, Right};
use kassa_api::health;
use kassa_api::hosts::{self, Hosts};
use kassa_api::problem::{Code, Problem};
use kassa_api::server::Service;

/// The content security policy: no resources from other origins, no injected scripts, and no framing. The hash allows the one
/// inline script in `pod/console/index.html`.
const POLICY: &str = "default-src 'self'; script-src 'self' 'sha256-Q5De8BLy6hUOvPODmLjwe3RI7u0Kcni+5F8Zc5gJ+kI='; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
/// The header that the console sends with each request. A foreign web page cannot make a browser send a custom header to this
/// port, so the header identifies the console's requests behind a proxy.
const CONSOLE: &str = "kassa-console";
const FETCH_SITE: &str = "sec-fetch-site";
/// The `WWW-Authenticate` header for a token that lacks a right (RFC 6750, section 3.1).
const LACKS_RIGHT: &str = r#"Bearer realm="kassa", error="insufficient_scope""#;

#[derive(Clone, Debug)]
pub struct Guard {
    gate: Gate,
    hosts: Hosts,
}

/// An HTTP service that passes a request to the router only if the [`Guard`] accepts the request's origin and token.
#[derive(Clone)]
pub struct Guarded(Guard, TowerToHyperService<Router>);

impl Guard {
    #[must_use]
    pub fn new(gate: Gate, hosts: Vec<String>) -> Self {
        Self { gate, hosts: Hosts::new(hosts) }
    }

    /// Puts all `routes` behind this guard. Safe methods such as GET need the right `read`, and all others need `operate`. The
    /// right depends on the method, so a new route cannot be left unprotected by mistake.
    #[must_use]
    pub fn around(self, routes: Router) -> Guarded {
        let routes = routes.method_not_allowed_fallback(async || {
            Problem::new(Code::MethodNotAllowed, "this path takes another method: see `Allow`")
        });
        Guarded(self, TowerToHyperService::new(routes))
    }

    pub(super) fn check<B>(&self, request: &Request<B>, full: bool) -> Result<(), Problem> {
        self.needed_right(request, full)?.map_or(Ok(()), |right| self.gate.check(request.headers(), right))
    }

    /// Checks where the request comes from, and returns the right that its token must have, or `None` if no token is needed.
    /// `full` means that the port has too many connections, so only health checks pass.
    fn needed_right<B>(&self, request: &Request<B>, full: bool) -> Result<Option<Right>, Problem> {
        let (path, headers) = (request.uri().path(), request.headers());
        let is_health = health::PATHS.contains(&path);
        if full && !is_health {
            return Err(Problem::new(
                Code::Overloaded,
                "too many connections to the operators' port: close some",
            ));
        }
        let forbidden = |why| Problem::new(Code::Forbidden, why);
        // The console's static files need only a valid `Host`. They hold no data, and the page must load in order to show why
        // its other requests are refused.
        if FILES.iter().any(|(file, ..)| *file == path) {
            return self.check_host(headers).map(|_| None).map_err(forbidden);
        }
        self.check_sender(headers).map_err(forbidden)?;
        // Check `Sec-Fetch-Site` too, because some requests of a foreign page have no `Origin`, such as those for images.
        if headers.get(FETCH_SITE).is_some_and(|site| site == "cross-site" || site == "same-site") {
            return Err(Problem::new(
                Code::Forbidden,
                "another site has led here: type the address into the browser",
            ));
        }
        Ok((!is_health).then(|| if request.method().is_safe() { Right::Read } else { Right::Operate }))
    }

    fn check_host(&self, headers: &HeaderMap) -> Result<Authority, String> {
        let host = headers.get(HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
        let name = host.as_ref().map_or("", Authority::host).to_owned();
        host.filter(|_| self.hosts.is_own(&name)).ok_or_else(|| hosts::refusal(&name))
    }

    fn check_sender(&self, headers: &HeaderMap) -> Result<(), String> {
        let host = self.check_host(headers)?;
        if headers.get(FETCH_SITE).is_some_and(|site| site == "same-origin") {
            return Ok(());
        }
        for origin in headers.get_all(ORIGIN) {
            match authority_of(origin) {
                Some(page) if page == host => {}
                Some(page) if headers.contains_key(CONSOLE) => {
                    let name = page.host();
                    if !self.hosts.is_own(name) {
                        return Err(format!(
                            "this page is at \"{name}\", which the pod does not know: if that is your proxy, add the name to \
                             `api.hosts`"
                        ));
                    }
                }
                Some(_) | None => {
                    return Err(
                        "the header `Origin` names another site: only this port's own page may call it"
                            .to_owned(),
                    );
                }
            }
        }
        Ok(())
    }
}

fn authority_of(origin: &HeaderValue) -> Option<Authority> {
    let origin = origin.to_str().ok()?;
    origin.strip_prefix("http://").or_else(|| origin.strip_prefix("https://"))?.parse().ok()
}

impl Service for Guarded {
    async fn answer(&self, request: Request<Incoming>, full: bool) -> Response {
        let mut response = match self.0.check(&request, full) {
            Ok(()) => self.1.call(request).await.unwrap_or_else(|never| match never {}),
            // The request passed every check, except that its token lacks a right. The header tells the console that another
            // token would help.
            Err(problem)
                if problem.code == Code::Forbidden && self.0.needed_right(&request, full).is_ok() =>
            {
                ([(WWW_AUTHENTICATE, LACKS_RIGHT)], problem).into_response()
            }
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
        for host in [
            "127.0.0.1:8100",
            "[::1]:8100",
            "localhost",
            "localhost.",
            "Kassa.example:80",
            "kassa.example.:80",
        ] {
            assert!(admits(host, None) && admits(host, Some(&format!("https://{host}"))), "{host}");
        }
        for host in [
            "",
            ".",
            "kassa.example..",
            "evil.example",
            "127.0.0.1.evil.example",
            "localhost.evil.example:8100",
        ] {
            assert!(!admits(host, None) && !admits(host, Some(&format!("http://{host}"))), "{host}");
        }
        for origin in
            ["null", "", "http://evil.example", "http://localhost:3000", "http://localhost:8100.evil.example"]
        {
            assert!(!admits("localhost:8100", Some(origin)), "{origin}");
        }
    }

    #[test]
    fn behind_a_proxy_only_the_console_itself_is_admitted() {
        let guard = Guard::new(Gate::OPEN, vec!["kassa.example".to_owned()]);
        let admits = |path: &str, origin: &str, (name, value): (&str, &str)| {
            let request = Request::post(path).header(HOST, "127.0.0.1:8100").header(ORIGIN, origin);
            guard.check(&request.header(name, value).body(()).unwrap(), false).is_ok()
        };
        let (console, no_proof) = ((CONSOLE, "1"), ("accept", "*/*"));
        assert!(admits("/scale/5", "https://ops.example", (FETCH_SITE, "same-origin")));
        assert!(admits("/scale/5", "http://kassa.example:8080", console));
        assert!(admits("/scale/5", "http://[fd00::7]:8080", console));
        assert!(admits("/console.js", "http://ops.example", no_proof));

        assert!(!admits("/scale/5", "http://kassa.example:8080", no_proof), "another page of the same host");
        assert!(!admits("/scale/5", "http://evil.example", console), "rebinding at the proxy");
        assert!(!admits("/scale/5", "null", console));
        assert!(!admits("/scale/5", "https://ops.example", (FETCH_SITE, "same-site")));
        let preflight = ("access-control-request-headers", CONSOLE);
        assert!(!admits("/scale/5", "http://kassa.example:8080", preflight));
    }
}
