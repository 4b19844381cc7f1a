//! Checks the head of every request against the rules of HTTP and the size limits.

use super::problem::{Code, Problem};
use super::{HEADERS_BYTES_MAX, HEADERS_MAX, URI_BYTES_MAX};
use hyper::header::{HOST, IF_MATCH, IF_NONE_MATCH, IF_UNMODIFIED_SINCE};
use hyper::http::request::Parts;
use hyper::http::uri::Authority;
use hyper::{HeaderMap, Uri, Version};

/// Headers that a proxy adds, drops or replaces. They do not count towards [`HEADERS_MAX`], so the limit is the same behind a
/// proxy.
const PROXY_HEADERS: [&str; 4] = ["host", "connection", "kassa-request-id", "idempotency-key"];

/// Validates a request's head, which is its request line and headers. Returns its `Host`, which HTTP/1.0 may leave out.
///
/// # Errors
/// If the head is too large, has an invalid `Host` or path, or makes a write conditional.
pub fn check(head: &Parts) -> Result<Option<Authority>, Problem> {
    check_sizes(&head.uri, &head.headers)?;
    let host = check_host(head.version, &head.headers)?;
    check_path(head.uri.path())?;
    check_preconditions(head)?;
    Ok(host)
}

/// Refuses a write with a precondition (RFC 9110, section 13.1). kassa has no entity tags and no dates to compare, and the
/// client would take its unguarded write for a guarded one.
fn check_preconditions(head: &Parts) -> Result<(), Problem> {
    let is_write = || !head.method.is_safe() && !head.uri.path().starts_with("/payment/status/");
    match head.headers.keys().find(|name| [IF_MATCH, IF_NONE_MATCH, IF_UNMODIFIED_SINCE].contains(name)) {
        Some(name) if is_write() => Err(Problem::new(
            Code::BadRequest,
            format!(
                "kassa cannot check the header `{name}`: leave it out. To guard a write under /v1, send the item's or the \
                 order's `version` as `if_version` in the body, or 0 for an item that must be new"
            ),
        )),
        Some(_) | None => Ok(()),
    }
}

/// Requires one valid `Host` header (RFC 9112, section 3.2).
fn check_host(version: Version, headers: &HeaderMap) -> Result<Option<Authority>, Problem> {
    let wrong = |detail| Err(Problem::new(Code::BadRequest, detail));
    let mut hosts = headers.get_all(HOST).iter();
    match (hosts.next(), hosts.next()) {
        (None, _) if version < Version::HTTP_11 => Ok(None),
        (None, _) => wrong("the header `Host` is missing: HTTP/1.1 needs one"),
        (Some(_), Some(_)) => wrong("there are several headers `Host`: send one"),
        (Some(host), None) => match Authority::try_from(host.as_bytes()) {
            Ok(host) => Ok(Some(host)),
            Err(_) => wrong("the header `Host` is not a name or address with an optional port"),
        },
    }
}

fn check_sizes(uri: &Uri, headers: &HeaderMap) -> Result<(), Problem> {
    let uri_bytes = uri.path().len() + uri.query().map_or(0, |query| query.len() + 1);
    if uri_bytes > URI_BYTES_MAX {
        return Err(uri_too_long());
    }
    let header_bytes: usize = headers.iter().map(|(name, value)| name.as_str().len() + value.len() + 4).sum();
    let is_counted = |name: &&hyper::header::HeaderName| !PROXY_HEADERS.contains(&name.as_str());
    if header_bytes > HEADERS_BYTES_MAX
        || headers.len() > HEADERS_MAX
            && headers.iter().map(|(name, _)| name).filter(is_counted).count() > HEADERS_MAX
    {
        return Err(headers_too_large());
    }
    Ok(())
}

#[must_use]
pub fn uri_too_long() -> Problem {
    Problem::new(Code::UriTooLong, "the URI is over 8 KiB: send a shorter one")
}

#[must_use]
pub fn headers_too_large() -> Problem {
    Problem::new(Code::HeadersTooLarge, "the headers are over 16 KiB or more than 128 lines: send fewer")
}

/// Rejects the paths that proxies reject, so that a request has the same outcome with and without a proxy.
fn check_path(path: &str) -> Result<(), Problem> {
    if !path.starts_with('/') {
        return Err(Problem::new(
            Code::BadRequest,
            "the request names no path: it has to begin with a slash",
        ));
    }
    if !path.contains(['%', '.']) {
        return Ok(());
    }
    let mut depth = 0_u32;
    for segment in path.split('/') {
        let is_encoded = |rest: &str| {
            matches!(rest.as_bytes(), [high, low, ..] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit())
                && !rest.starts_with("00")
        };
        if !segment.split('%').skip(1).all(is_encoded) {
            let detail =
                "a `%` in the path is not followed by two hex digits, or they are 00: encode it as %25";
            return Err(Problem::new(Code::BadId, detail));
        }
        let up = match &*segment.to_ascii_lowercase().replace("%2e", ".") {
            "" | "." => continue,
            up => up == "..",
        };
        let Some(next) = (if up { depth.checked_sub(1) } else { depth.checked_add(1) }) else {
            return Err(Problem::new(
                Code::BadId,
                "the path leads out of its root: leave out the first `..`",
            ));
        };
        depth = next;
    }
    Ok(())
}
