//! Refuses an edit of a cart that has its `quantity` in the query or the body.
//!
//! The routes for carts take their arguments from the path, and ignore queries and bodies. `addItem` and `removeItem` also work
//! without a quantity, so such a request would get 200 for the wrong number of units.

use super::body::Received;
use super::problem::{Code, Problem};
use axum::extract::{RawPathParams, Request};
use serde_json::Value;
use std::sync::Arc;

const NAME: &str = "quantity";
const ADVICE: &str = "send the quantity as the last part of the path, as in /orders/addItem/ORDER/ITEM/3";

/// Whether `path` is that of an edit of a cart.
pub fn is_edit(path: &str) -> bool {
    path.starts_with("/orders/addItem/") || path.starts_with("/orders/removeItem/")
}

/// Checks an edit of a cart, whose path has the parameters `path`.
///
/// # Errors
/// If the query or the body has a quantity, unless the path has the same one.
pub fn check(request: &Request, path: &RawPathParams) -> Result<(), Problem> {
    let is_stray = |quantity: &str| !path.iter().any(|parameter| parameter == (NAME, quantity));
    let is_in_form =
        |form: &[u8]| form_urlencoded::parse(form).any(|(name, it)| name == NAME && is_stray(&it));
    if request.uri().query().is_some_and(|query| is_in_form(query.as_bytes())) {
        return Err(Problem::new(
            Code::BadQuery,
            format!("this route does not read `{NAME}` in the query: {ADVICE}"),
        ));
    }
    let Some(body) = request.extensions().get::<Arc<Received>>() else { return Ok(()) };
    // `Content-Type` says little: curl, for one, calls every body a form.
    let body = String::from_utf8_lossy(&body.bytes);
    let is_in_body = match serde_json::from_str::<Value>(body.trim_start_matches('\u{feff}')) {
        Ok(json) => !json[NAME].is_null() && is_stray(json[NAME].to_string().trim_matches('"')),
        Err(_) => match body.split_once("form-data; name=\"quantity\"") {
            Some((_, part)) => is_stray(part.split_whitespace().next().unwrap_or_default()),
            None => is_in_form(body.as_bytes()),
        },
    };
    if is_in_body {
        return Err(Problem::at(
            Code::BadBody,
            format!("/{NAME}"),
            format!("this route reads no body: {ADVICE}"),
        ));
    }
    Ok(())
}
