//! A pod and the nginx in front of it give the same answer to the same bytes.
//!
//! But to a request that stops in the middle: after 15 s nginx ends that connection without a word, where a pod says 408. And
//! nginx gives up after two attempts at each pod, so that without a majority its 503 comes after 4 s, not 10.

use super::shop::shop;
use kassa_testkit::http::{Conn, Response};
use std::net::SocketAddr;

/// Requests that the two answer differently, and why that stays.
const DIFFERENT: [&str; 2] = [
    // nginx refuses this method before it looks at the path, so its `Allow` lists what any path takes.
    "TRACE /orders/find/none HTTP/1.1\r\nHost: x\r\n\r\n",
    // This header is nginx's own: a client cannot set it.
    "POST /payment/create_user HTTP/1.1\r\nHost: x\r\nKassa-Request-Id: mine\r\n\r\n",
];

/// What has to be equal. A key that was made is another each time, and `Allow` is of no meaning to other statuses.
fn told(response: &Response, sent: &str) -> (u16, Option<String>, Vec<Option<String>>) {
    let header = |name| response.header(name).map(str::to_owned);
    let key = header("idempotency-key").filter(|key| sent.contains(key.as_str()));
    let code = (response.status >= 400 && !response.body.is_empty()).then(|| response.code());
    let allow = header("allow").filter(|_| matches!(response.status, 204 | 405));
    (response.status, code, vec![allow, header("retry-after"), key])
}

fn ask(address: SocketAddr, request: &[u8]) -> Response {
    let mut conn = Conn::open(address);
    conn.send(request);
    // nginx may cut a long answer short for a client that has closed its sending side: see docs/internals/limits.md.
    if Some(address) != shop().proxy || !request.starts_with(b"GET /openapi.json") {
        conn.end();
    }
    let has_body = !request.starts_with(b"HEAD") && !request.starts_with(b"OPTIONS");
    let start = String::from_utf8_lossy(&request[..request.len().min(100)]);
    conn.response(has_body).unwrap_or_else(|error| panic!("{start:?} at {address}: {error}"))
}

#[test]
fn no_cache_may_keep_an_answer_about_the_shop() {
    let shop = shop();
    let item = shop.item("1", 3);
    let paths = [
        &format!("/v1/items/{item}"),
        &format!("/stock/find/{item}"),
        "/v1/items/none",
        "/v1/events",
        "/readyz",
    ];
    for address in shop.pods.iter().copied().chain(shop.proxy) {
        for path in paths {
            let response = Conn::open(address).request("GET", path, None);
            assert_eq!(response.header("cache-control"), Some("no-store"), "{path} at {address}");
        }
        let page = ask(address, b"HEAD /docs HTTP/1.1\r\nHost: x\r\n\r\n");
        assert_eq!(page.header("cache-control"), Some("no-cache"), "a browser may keep a page");
    }
}

#[test]
#[expect(clippy::too_many_lines, reason = "a line for each case")]
fn a_pod_and_nginx_give_the_same_answer() {
    let shop = shop();
    // With `KASSA_URLS` there is no pair to compare. Otherwise the start of the shop has reported a missing nginx.
    let Some(proxy) = shop.proxy else { return };
    let (user, item) = (shop.user("5"), shop.item("1", 1));
    let order = shop.order(&user, &[(&item, 2)]);
    let with = |head: &str, headers: &str| format!("{head} HTTP/1.1\r\nHost: kassa\r\n{headers}\r\n");
    let short = |count: usize| (0..count).map(|n| format!("x-{n}: 1\r\n")).collect::<String>();
    let post = "POST /payment/create_user";
    let find = format!("GET /stock/find/{item}");
    let long = |bytes: usize| "x".repeat(bytes);
    let mut requests = vec![
        with(post, "Idempotency-Key:\r\n"),
        with(post, "Idempotency-Key: a b\r\n"),
        with(post, "Idempotency-Key: a\r\nIdempotency-Key: b\r\n"),
        with(post, &format!("Idempotency-Key: {}\r\n", long(256))),
        with(post, "Idempotency-Key: the-same\r\n"),
        with(&format!("POST /orders/checkout/{order}"), "Idempotency-Key: short\r\n"),
        with(&find, &short(101)),
        with(&find, &short(128)),
        with(&find, &short(129)),
        with(&find, &format!("x: {}\r\n", long(20_000))),
        with(&format!("GET /stock/find/{}", long(9_000)), ""),
        with(post, &format!("Content-Length: 70000\r\n\r\n{}", long(70_000))),
        with(post, "Content-Length: 2\r\n\r\n{}").trim_end().to_owned(),
        with(post, "Transfer-Encoding: chunked\r\n\r\nnonsense\r\n"),
        with(post, "Content-Length: x\r\n"),
        format!("{find} HTTP/1.1\r\n\r\n"),
        format!("{find} HTTP/1.0\r\n\r\n"),
        format!("{find} HTTP/9.9\r\nHost: x\r\n\r\n"),
        "nonsense\r\n\r\n".to_owned(),
    ];
    requests.extend(DIFFERENT.map(str::to_owned));
    for host in
        ["Host:", "Host: a b", "Host: a/b", "Host: a\r\nHost: a", "Host: a\r\nHost: b", "Host: [::1]:80"]
    {
        requests.push(format!("{find} HTTP/1.1\r\n{host}\r\n\r\n"));
    }
    for path in [
        "/",
        "*",
        "//",
        "//stock/find/none",
        "/stock//find/none",
        "/stock/find//",
        "/stock/./find/none",
        "/stock/x/../find/none",
        "/stock/find/..",
        "/stock/find/%2e%2e",
        "/stock/find/%2E",
        "/../stock/find/none",
        "/%2e%2e/stock/find/none",
        "/stock/find/...",
        "/stock/find/a.b",
        "/stock/find/%zz",
        "/stock/find/%00",
        "/stock/find/%FF",
        "/stock/find/%41%2F?a=%zz",
        "/stock/find/none#part",
        "/stock/find/none?a=1&b=/../..",
        "/stock%2Ffind/none",
        "/healthz",
        "/readyz",
        "/openapi.json",
        "/.kassa/body",
        "http://other/stock/find/none",
    ] {
        for method in ["GET", "HEAD", "OPTIONS", "POST", "DELETE", "PATCH", "BREW"] {
            requests.push(with(&format!("{method} {path}"), ""));
        }
    }
    let mut wrong = Vec::new();
    for request in &requests {
        let answers = [shop.pods[0], proxy].map(|address| told(&ask(address, request.as_bytes()), request));
        let may_differ = DIFFERENT.contains(&request.as_str());
        if (answers[0] == answers[1]) == may_differ {
            let shown: String = request.chars().take(100).collect();
            wrong.push(format!("{shown:?}\n  pod   {:?}\n  nginx {:?}", answers[0], answers[1]));
        }
    }
    // What a client sends that takes this port for one with TLS.
    let hello = [22, 3, 1, 0, 200, 1, 0, 0, 196, 3, 3, 13, 10, 13, 10];
    let answers = [shop.pods[0], proxy].map(|address| told(&ask(address, &hello), ""));
    assert_eq!(answers[0], answers[1], "a TLS hello");
    assert!(wrong.is_empty(), "{} of {} differ:\n{}", wrong.len(), requests.len(), wrong.join("\n"));
}
