//! Requests and assertions for the tests of `/v1`. Paths are written without `/v1/`.

use super::shop::shop;
use kassa_testkit::eventually_some;
use kassa_testkit::http::{Conn, Response};
use kassa_testkit::released::contains;
use rand::RngExt;
use serde_json::{Value, json};
use std::net::SocketAddr;

pub fn send_over(conn: Conn, method: &str, path: &str, body: &str) -> Response {
    exchange(conn, "", method, path, body)
}

/// Sends one attempt with a further header.
pub fn send_with(front: SocketAddr, header: &str, method: &str, path: &str, body: &Value) -> Response {
    exchange(Conn::open(front), &format!("{header}\r\n"), method, path, &text_of(body))
}

fn text_of(body: &Value) -> String {
    if body.is_null() { String::new() } else { body.to_string() }
}

fn exchange(mut conn: Conn, headers: &str, method: &str, path: &str, body: &str) -> Response {
    let length = body.len();
    let head =
        format!("{method} /v1/{path} HTTP/1.1\r\nHost: kassa\r\n{headers}Content-Length: {length}\r\n\r\n");
    conn.send(&[head.as_bytes(), body.as_bytes()].concat());
    let response = conn.response(true).unwrap();
    response.check(None, true);
    response
}

pub fn send(method: &str, path: &str, body: &Value) -> Response {
    send_text(method, path, &text_of(body))
}

/// A long request may outlast the attempts of nginx on a busy machine. It is then repeated, as a shop does.
pub fn send_text(method: &str, path: &str, body: &str) -> Response {
    let mut attempts = (0..8).map(|_| send_over(shop().conn(), method, path, body));
    attempts.find(|response| !matches!(response.status, 429 | 503 | 504)).expect("an attempt is answered")
}

#[track_caller]
pub fn json_of(response: &Response, status: u16) -> Value {
    assert_eq!(response.status, status, "{response:?}");
    serde_json::from_str(&response.body).unwrap()
}

#[track_caller]
pub fn done(method: &str, path: &str, body: &Value) -> Value {
    json_of(&send(method, path, body), 200)
}

#[track_caller]
pub fn get(path: &str) -> Value {
    done("GET", path, &Value::Null)
}

pub fn new_id() -> String {
    format!("own-{:x}", rand::rng().random::<u64>())
}

/// A new item for 2.5.
pub fn item(units: u64) -> String {
    let sku = new_id();
    done("PUT", &format!("items/{sku}"), &json!({"price": "2.50"}));
    done("PUT", &format!("items/{sku}/adjustments/first"), &json!({"count": units, "reason": "opening"}));
    sku
}

pub fn new_order() -> String {
    format!("customers/{}/orders/1", new_id())
}

pub fn hold(sku: &str, quantity: u64, seconds: u32) -> Value {
    json!({"lines": [{"sku": sku, "quantity": quantity}], "payment": "external", "hold_seconds": seconds})
}

/// Each pod, and nginx.
pub fn fronts() -> impl Iterator<Item = SocketAddr> {
    shop().pods[..1].iter().copied().chain(shop().proxy)
}

/// The answer to a PUT, whether that is a success or a problem.
pub fn put(path: &str, body: Value) -> Value {
    serde_json::from_str(&send("PUT", path, &body).body).unwrap()
}

/// The answer to a POST, whether that is a success or a problem.
pub fn post(path: &str, body: Value) -> Value {
    serde_json::from_str(&send("POST", path, &body).body).unwrap()
}

/// The object with further or other fields.
pub fn with(mut object: Value, fields: Value) -> Value {
    object.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    object
}

/// Asserts that the answer has these fields. It may have others too.
#[track_caller]
pub fn has(answer: Value, fields: Value) {
    assert!(contains(&answer, &fields), "{answer} lacks {fields}");
}

/// Asserts a refusal whose `detail` has these words.
#[track_caller]
pub fn is_refused(answer: Value, code: &str, pointer: Option<&str>, words: &str) {
    assert!(answer["detail"].as_str().is_some_and(|detail| detail.contains(words)), "{answer}");
    assert_eq!((answer["code"].as_str(), answer["pointer"].as_str()), (Some(code), pointer));
}

/// Waits until a GET shows these fields. Stock confirms a purchase only after the purchase's answer.
#[track_caller]
pub fn comes_to_have(path: &str, fields: Value) {
    eventually_some(&format!("{path} has {fields}"), || {
        let found = get(path);
        if contains(&found, &fields) { Ok(()) } else { Err(found.to_string()) }
    });
}

/// An account's newest entries, newest first.
pub fn entries(account: &str, limit: u16) -> Value {
    get(&format!("{account}/entries?limit={limit}"))["data"].take()
}

/// The path of a new customer who has so many euros.
pub fn customer_with(euros: &str) -> String {
    let customer = format!("customers/{}", new_id());
    done("PUT", &customer, &Value::Null);
    done(
        "PUT",
        &format!("{customer}/adjustments/gift"),
        &json!({"delta": euros, "currency": "EUR", "reason": "gift"}),
    );
    customer
}

/// A new item for 100 euros or 85 pounds, without a price in the unnamed currency.
pub fn coat(units: u64) -> String {
    let sku = new_id();
    done("PUT", &format!("items/{sku}"), &json!({"prices": {"EUR": "100", "GBP": "85"}}));
    done("PUT", &format!("items/{sku}/adjustments/first"), &json!({"count": units, "reason": "opening"}));
    sku
}

/// A purchase in euros that a card has paid, unless `fields` say otherwise.
pub fn purchase(sku: &str, quantity: u64, fields: Value) -> Value {
    with(
        json!({"lines": [{"sku": sku, "quantity": quantity}], "payment": "external", "currency": "EUR"}),
        fields,
    )
}
