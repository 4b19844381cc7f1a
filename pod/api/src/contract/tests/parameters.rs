//! The OpenAPI document and the handlers agree on the parameters and fields of every operation.
//!
//! When a `/v1` handler refuses an unknown parameter or field, its error lists the names that it accepts. These tests compare
//! that list with the document.

use super::document;
use crate::testing::{Pod, Told};
use axum::body::Body;
use hyper::Request;
use kassa_contract::request::{Answer, Outcome};
use serde_json::{Value, json};
use std::collections::BTreeSet;

struct Operation {
    method: String,
    template: String,
    described: Value,
}

fn operations(document: &Value) -> Vec<Operation> {
    let paths = document["paths"].as_object().unwrap().iter();
    let of_path = paths.flat_map(|(template, methods)| {
        methods.as_object().unwrap().iter().map(move |(method, described)| Operation {
            method: method.to_uppercase(),
            template: template.clone(),
            described: described.clone(),
        })
    });
    of_path.collect()
}

fn json_document() -> Value {
    serde_json::to_value(document()).unwrap()
}

fn name(parameter: &Value) -> &str {
    parameter["name"].as_str().unwrap()
}

fn example(parameter: &Value) -> String {
    let (schema, now) = (&parameter["schema"], jiff::Timestamp::now());
    let fixed = match name(parameter) {
        _ if schema["format"] == "date" => return now.strftime("%F").to_string(),
        _ if schema["format"] == "date-time" => return now.to_string(),
        "type" => "kassa.order.*",
        "zone" => "Europe/Berlin",
        "ref" => "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
        "from" => "start",
        "part" => "0/2",
        _ => schema["enum"][0].as_str().unwrap_or("7"),
    };
    fixed.to_owned()
}

impl Operation {
    fn parameters(&self, place: &str) -> Vec<&Value> {
        self.described["parameters"].as_array().unwrap().iter().filter(|it| it["in"] == place).collect()
    }

    async fn send(&self, query: &str, body: &str) -> Told {
        let fill = |path: String, it| path.replace(&format!("{{{}}}", name(it)), &example(it));
        let path = self.parameters("path").into_iter().fold(self.template.clone(), fill);
        let request =
            Request::builder().method(&*self.method).uri(format!("{path}?{query}")).header("host", "x");
        let request = request.body(Body::from(body.to_owned())).unwrap();
        Pod::start().send(request, Outcome::Done(Answer::PaymentStatus(true))).await
    }
}

/// Extracts the names that an error response lists: the words in backticks in its `detail`, behind one of the phrases in `after`.
fn named_after(told: &Told, after: &[&str]) -> BTreeSet<String> {
    let problem: Value = serde_json::from_str(&told.body).unwrap();
    let detail = problem["detail"].as_str().unwrap();
    let (_, list) = after.iter().find_map(|it| detail.split_once(it)).unwrap_or_else(|| panic!("{detail}"));
    list.split('`').skip(1).step_by(2).map(str::to_owned).collect()
}

#[test]
fn each_operation_has_the_parameters_of_its_path_and_the_headers_that_all_take() {
    for operation in operations(&json_document()) {
        let names = |place| operation.parameters(place).into_iter().map(name).collect::<Vec<_>>();
        let in_path: Vec<&str> = operation.template.split(['{', '}']).skip(1).step_by(2).collect();
        assert_eq!(names("path"), in_path);
        assert_eq!(names("header"), ["Idempotency-Key", "traceparent"], "{}", operation.template);
    }
}

/// Each query parameter must be accepted together with the defaults of the others, because a generated client always sends
/// those defaults.
#[tokio::test]
async fn each_query_parameter_is_documented_and_goes_with_the_defaults_of_the_others() {
    for operation in operations(&json_document()) {
        let (path, parameters) = (&operation.template, operation.parameters("query"));
        if !path.starts_with("/v1/") {
            assert!(parameters.is_empty(), "{path} ignores its query");
            continue;
        }
        let taken = named_after(&operation.send("unknown=1", "").await, &["this route takes"]);
        assert_eq!(taken, parameters.iter().map(|it| name(it).to_owned()).collect(), "{path}");
        for given in &parameters {
            let others = parameters.iter().filter(|it| *it != given && !it["schema"]["default"].is_null());
            let defaults = others.map(|it| format!("&{}={}", name(it), it["schema"]["default"]));
            let needed = if name(given) == "sku" { "&state=held" } else { "" };
            let query = format!("{}={}{needed}{}", name(given), example(given), defaults.collect::<String>());
            // `unavailable` proves that the query was accepted. This test runs no event loop, so every valid `/v1` request gets
            // that error.
            assert_eq!(operation.send(&query, "").await.code(), "unavailable", "{path}?{query}");
        }
    }
}

/// Returns a test case for each object in `schema`, including nested objects. A case is a request body with an unknown field in
/// that object, and the names of the object's documented fields.
fn objects(document: &Value, schema: &Value) -> Vec<(Value, BTreeSet<String>)> {
    if let Some(pointer) = schema["$ref"].as_str() {
        return objects(document, document.pointer(&pointer[1..]).unwrap());
    }
    let wrapped = |inner: &Value, wrap: &dyn Fn(Value) -> Value| {
        objects(document, inner).into_iter().map(|(body, fields)| (wrap(body), fields)).collect::<Vec<_>>()
    };
    let choices = ["oneOf", "anyOf"].into_iter().filter_map(|key| schema[key].as_array()).flatten();
    let mut found: Vec<_> = choices.flat_map(|choice| objects(document, choice)).collect();
    if let Some(items) = schema.get("items") {
        found.extend(wrapped(items, &|body| json!([body])));
    }
    if schema["type"] == "object" {
        let fields = schema["properties"].as_object().cloned().unwrap_or_default();
        found.push((json!({"unknown": 1}), fields.keys().cloned().collect()));
        for (field, inner) in &fields {
            found.extend(wrapped(inner, &|body| json!({field: body})));
        }
    }
    found
}

#[tokio::test]
async fn each_object_of_a_body_has_the_documented_fields() {
    let (document, mut nested) = (json_document(), 0);
    for operation in operations(&document) {
        let schema = &operation.described["requestBody"]["content"]["application/json"]["schema"];
        let reads_body = operation.template.starts_with("/v1/") && operation.method != "GET";
        let objects = objects(&document, schema);
        assert_eq!(!objects.is_empty(), reads_body, "{}", operation.template);
        for (body, documented) in objects {
            let told = operation.send("", &body.to_string()).await;
            let taken = named_after(&told, &["expected", "there are no fields"]);
            assert_eq!(taken, documented, "{} with {body}", operation.template);
            nested += usize::from(body.get("unknown").is_none());
        }
    }
    assert!(nested >= 9, "only {nested} nested objects were compared");
}
