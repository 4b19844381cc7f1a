//! kassa has no entity tags, so a write with a precondition is refused, and a read ignores one.

use super::shop::shop;
use super::v1::{fronts, get, has, item, json_of, new_id, send_with};
use kassa_testkit::http::{Conn, Response};
use serde_json::{Value, json};
use std::net::SocketAddr;

const HEADERS: [&str; 3] =
    ["If-Match: \"1\"", "If-None-Match: *", "If-Unmodified-Since: Sun, 01 Mar 2026 09:30:00 GMT"];

fn ask(front: SocketAddr, header: &str, method: &str, path: &str) -> Response {
    let mut conn = Conn::open(front);
    conn.send(format!("{method} {path} HTTP/1.1\r\nHost: kassa\r\n{header}\r\n\r\n").as_bytes());
    conn.response(true).unwrap()
}

#[test]
fn a_write_with_a_precondition_is_refused_and_pointed_to_if_version() {
    let (sku, user) = (item(40), shop().user("5"));
    let (path, cart) = (format!("items/{sku}"), shop().order(&user, &[(&sku, 1)]));
    let rows = json!({"rows": [{"sku": sku, "price": "3"}]});
    for (front, header) in fronts().flat_map(|front| HEADERS.map(|header| (front, header))) {
        for response in [
            send_with(front, header, "PUT", &path, &json!({"price": "3"})),
            send_with(front, header, "POST", "items", &rows),
            ask(front, header, "POST", &format!("/stock/add/{sku}/1")),
            ask(front, header, "DELETE", &format!("/orders/removeItem/{cart}/{sku}")),
        ] {
            let (detail, (name, _)) = (response.refused(400, "bad_request"), header.split_once(':').unwrap());
            assert!(detail.contains("`if_version`") && detail.contains(&name.to_lowercase()), "{detail}");
        }
    }
    has(get(&path), json!({"price": "2.5", "available": 40}));
    assert_eq!(shop().find(&cart).units(&sku), 1);
}

#[test]
fn the_sender_of_a_long_body_reads_the_refusal() {
    let body = json!({"price": " ".repeat(1_000_000)});
    for front in fronts() {
        send_with(front, HEADERS[0], "PUT", &format!("items/{}", new_id()), &body)
            .refused(400, "bad_request");
    }
}

#[test]
fn a_read_ignores_a_precondition_and_a_write_ignores_the_headers_of_caches() {
    let (path, user) = (format!("items/{}", item(1)), shop().user("5"));
    let status = format!("/payment/status/{user}/{}", shop().order(&user, &[]));
    for front in fronts() {
        for header in HEADERS {
            has(json_of(&send_with(front, header, "GET", &path, &Value::Null), 200), json!({"available": 1}));
            ask(front, header, "POST", &status).ok();
        }
        let header = "If-Modified-Since: Sun, 01 Mar 2026 09:30:00 GMT";
        has(
            json_of(&send_with(front, header, "PUT", &path, &json!({"price": "3"})), 200),
            json!({"price": "3"}),
        );
    }
}
