//! Without tokens, the shops' port refuses the `Host` of a web page that uses DNS rebinding, also behind nginx.

use super::kept_shop::balance;
use kassa_testkit::{Up, exchange, kassa, printed, put, run, scratch};

const REFUSED: [&str; 8] = [
    "site.example:7900",
    "site.example.",
    "example.",
    "127.0.0.1.site.example",
    "localhost.site.example",
    "shop.svc.example",
    "site.notlocal",
    "a.shop.example",
];
const ACCEPTED: [&str; 17] = [
    "127.0.0.1:7900",
    "[::1]:7900",
    "localhost",
    "nginx:8080",
    // The upstreams of nginx, whose names its older configurations send.
    "pods",
    "bulk",
    "first_pods",
    "shop.localhost",
    "Till.LOCAL:80",
    "host.docker.internal",
    "nginx.kassa.svc",
    "nginx.kassa.svc.cluster.local.",
    "Shop.example:443",
    "shop.example.:443",
    "localhost.",
    "rooted.example",
    "rooted.example.",
];

fn status(port: u16, path: &str, host: &str, more: &str) -> String {
    exchange(port, &format!("GET {path} HTTP/1.1\r\nHost: {host}\r\n{more}"), b"")[9..12].to_owned()
}

#[test]
fn without_tokens_only_own_and_private_names_reach_the_shop() {
    let dir = scratch();
    let data = dir.path().join("data");
    let mut command = Up::command(&data, &["--pods=1"]);
    command.env("KASSA_CLUSTER_SHARDS", "2").env("KASSA_API_HOSTS", "shop.example,rooted.example.");
    let up = Up::start_with(command, &data);
    put(up.shop, "customers/anna", "{}");
    for port in [up.port, up.shop] {
        for host in REFUSED {
            for path in ["/v1/customers", "/payment/find_user/anna", "/office"] {
                assert_eq!(status(port, path, host, ""), "403", "{host} {path} on {port}");
            }
            assert_eq!(
                ["/healthz", "/readyz"].map(|path| status(port, path, host, "")),
                ["200"; 2],
                "{host}"
            );
        }
        for host in ACCEPTED {
            assert_eq!(status(port, "/v1/customers", host, ""), "200", "{host} on {port}");
        }
        let without_host = exchange(port, "GET /v1/customers HTTP/1.0\r\n", b"");
        assert_eq!(&without_host[9..12], "200", "{without_host}");

        let head = "PUT /v1/customers/anna/adjustments/1 HTTP/1.1\r\nHost: site.example\r\nKassa-Page: 1\r\n";
        let body = format!(r#"{{"delta":"1000","reason":""}}{}"#, " ".repeat(900_000));
        let answer = exchange(port, head, body.as_bytes());
        assert!(answer.contains(r#"add \"site.example\" to `api.hosts`"#), "{answer}");
    }
    assert_eq!(balance(up.port, "anna"), "0");
}

#[test]
fn an_entry_that_can_match_no_host_is_an_error() {
    let dir = scratch();
    let file = dir.path().join("kassa.toml");
    let with = |hosts: &str| {
        std::fs::write(&file, format!("api.hosts = {hosts:?}")).unwrap();
        run(kassa().args(["serve", "--print-config", "--config"]).arg(&file))
    };
    with(".ts.net").expect(2, r#"matches no host, ".ts.net": list each name in full"#);
    assert_eq!(with("shop.ts.net").code, Some(0));
}

#[test]
fn with_tokens_every_name_reaches_the_shop() {
    let dir = scratch();
    let (data, tokens) = (dir.path().join("data"), dir.path().join("tokens"));
    let (_, token) = printed(kassa().args(["token", "new", "--right=view", "--dir"]).arg(&tokens));
    let mut command = Up::command(&data, &["--pods=1"]);
    command.env("KASSA_CLUSTER_SHARDS", "2").env("KASSA_API_TOKENS", &tokens);
    let up = Up::start_with(command, &data);
    let bearer = format!("Authorization: Bearer {}\r\n", token.trim());
    for port in [up.port, up.shop] {
        assert_eq!(status(port, "/v1/customers", REFUSED[0], &bearer), "200");
        assert_eq!(status(port, "/v1/customers", REFUSED[0], ""), "401");
    }
}
