//! Error responses, as problem details (RFC 9457). Each kind of error has a stable code.

use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use hyper::StatusCode;
use hyper::header::{CONNECTION, CONTENT_TYPE, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE};
use serde::{Serialize, Serializer};
use std::borrow::Cow;
use utoipa::ToSchema;

/// The seconds after which a client should retry. A shard's failover is over by then.
const RETRY_AFTER_S: HeaderValue = HeaderValue::from_static("1");
/// The media type of every error.
pub const PROBLEM_JSON: &str = "application/problem+json";

macro_rules! codes {
    ($($name:ident = $status:ident, $word:literal, $title:literal;)*) => {
        /// Every way in which a request can fail.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Code { $($name),* }

        impl Code {
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// The HTTP status for this error.
            #[must_use]
            pub const fn status(self) -> StatusCode {
                match self { $(Self::$name => StatusCode::$status),* }
            }
            /// The `code` field of the response. Programs match this text, so it never changes.
            #[must_use]
            pub const fn word(self) -> &'static str {
                match self { $(Self::$name => $word),* }
            }
            #[must_use]
            pub const fn title(self) -> &'static str {
                match self { $(Self::$name => $title),* }
            }
        }
    };
}

codes! {
    BadRequest = BAD_REQUEST, "bad_request", "Malformed HTTP request";
    BadAmount = BAD_REQUEST, "bad_amount", "Not a valid amount, quantity or count";
    BadId = BAD_REQUEST, "bad_id", "Not a valid id";
    BadKey = BAD_REQUEST, "bad_key", "Not a valid idempotency key";
    BadQuery = BAD_REQUEST, "bad_query", "Not a valid query parameter";
    BadCursor = BAD_REQUEST, "bad_cursor", "Not a valid cursor";
    BadBody = BAD_REQUEST, "bad_body", "Not a valid body";
    BadLine = BAD_REQUEST, "bad_line", "No such line";
    Unauthorized = UNAUTHORIZED, "unauthorized", "No valid token";
    Forbidden = FORBIDDEN, "forbidden", "Not allowed";
    OrderNotFound = NOT_FOUND, "order_not_found", "No such order";
    ItemNotFound = NOT_FOUND, "item_not_found", "No such item";
    UserNotFound = NOT_FOUND, "user_not_found", "No such user";
    PaymentNotFound = NOT_FOUND, "payment_not_found", "No such payment";
    AdjustmentNotFound = NOT_FOUND, "adjustment_not_found", "No such adjustment";
    NoSuchPath = NOT_FOUND, "no_such_path", "No such path";
    MethodNotAllowed = METHOD_NOT_ALLOWED, "method_not_allowed", "Method not allowed";
    RequestTimeout = REQUEST_TIMEOUT, "request_timeout", "Request too slow";
    OutOfStock = CONFLICT, "out_of_stock", "Out of stock";
    InsufficientCredit = CONFLICT, "insufficient_credit", "Insufficient credit";
    OrderPaid = CONFLICT, "order_paid", "Order already paid";
    PaymentMismatch = CONFLICT, "payment_mismatch", "Paid with another amount";
    OrderFull = CONFLICT, "order_full", "Order full";
    IdReused = CONFLICT, "id_reused", "Id used for another request";
    VersionMismatch = CONFLICT, "version_mismatch", "Another version";
    TotalMismatch = CONFLICT, "total_mismatch", "Another total";
    OrderReleased = CONFLICT, "order_released", "Order released";
    OrderExpired = CONFLICT, "order_expired", "Order expired";
    OrderNotPaid = CONFLICT, "order_not_paid", "Order not paid";
    RefundExceedsOrder = CONFLICT, "refund_exceeds_order", "Refund exceeds order";
    CountBelowHeld = CONFLICT, "count_below_held", "Count below held units";
    ItemBusy = CONFLICT, "item_busy", "Item busy";
    PodNotFound = NOT_FOUND, "pod_not_found", "No such pod";
    TraceNotFound = NOT_FOUND, "trace_not_found", "No such trace";
    NotReplaced = CONFLICT, "not_replaced", "Disk not replaced";
    NotScaled = CONFLICT, "not_scaled", "Number of pods not changed";
    NotForgotten = CONFLICT, "not_forgotten", "Pod not given up";
    NotFormed = CONFLICT, "not_formed", "Cluster not formed";
    NotUpgraded = CONFLICT, "not_upgraded", "Cluster level not raised";
    UpgradeNeeded = CONFLICT, "upgrade_needed", "Cluster level too low";
    CursorExpired = GONE, "cursor_expired", "Cursor expired";
    BodyTooLarge = PAYLOAD_TOO_LARGE, "body_too_large", "Body too large";
    UriTooLong = URI_TOO_LONG, "uri_too_long", "URI too long";
    HeadersTooLarge = REQUEST_HEADER_FIELDS_TOO_LARGE, "headers_too_large", "Headers too large";
    Overloaded = TOO_MANY_REQUESTS, "overloaded", "Overloaded";
    Unavailable = SERVICE_UNAVAILABLE, "unavailable", "Unavailable";
    NotReady = SERVICE_UNAVAILABLE, "not_ready", "Not ready";
    NotSupported = NOT_IMPLEMENTED, "not_supported", "Not supported by this cluster";
    OutcomeUnknown = GATEWAY_TIMEOUT, "outcome_unknown", "Outcome unknown";
    LocationNotFound = NOT_FOUND, "location_not_found", "No such location";
    NoPrice = CONFLICT, "no_price", "No price in this currency";
    NotForSale = CONFLICT, "not_for_sale", "Item not for sale";
    LimitExceeded = CONFLICT, "limit_exceeded", "Customer's limit exceeded";
    OrderReplaced = CONFLICT, "order_replaced", "Order replaced";
    NothingToShip = CONFLICT, "nothing_to_ship", "Nothing to ship";
    AlreadyShipped = CONFLICT, "already_shipped", "Units already shipped";
    NotShipped = CONFLICT, "not_shipped", "Units not shipped";
    TooManyCurrencies = CONFLICT, "too_many_currencies", "Too many currencies";
    TooManyLocations = CONFLICT, "too_many_locations", "Too many locations";
    RefundNotFound = NOT_FOUND, "refund_not_found", "No such refund";
    ShipmentNotFound = NOT_FOUND, "shipment_not_found", "No such shipment";
    ShipmentVoided = CONFLICT, "shipment_voided", "Shipment voided";
    AlreadyReturned = CONFLICT, "already_returned", "Units already returned";
    AmountNeeded = CONFLICT, "amount_needed", "Refund needs an amount";
    NotATestCluster = CONFLICT, "not_a_test_cluster", "Not a test cluster";
    PaymentExceedsOrder = CONFLICT, "payment_exceeds_order", "Payment exceeds order";
    ReferenceUsed = CONFLICT, "reference_used", "Reference already recorded";
    NothingToFail = CONFLICT, "nothing_to_fail", "Nothing for the provider to pay";
    TaxesNeeded = CONFLICT, "taxes_needed", "Refund needs its amount at each rate";
}

impl Code {
    /// Whether the error is temporary, so that a retry may soon succeed. The answer to such an error carries `Retry-After`.
    #[must_use]
    pub const fn is_passing(self) -> bool {
        matches!(self, Self::Overloaded | Self::Unavailable | Self::NotReady)
    }
}

/// One failure: its code, and a text for the person who reads it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub code: Code,
    pub detail: Cow<'static, str>,
    /// The SKU of the item that the problem is about.
    pub item: Option<Box<str>>,
    /// For an item that is out of stock: the units that are held for unpaid orders, and may come back.
    pub held: Option<u64>,
    /// For an invalid body: a JSON Pointer to the invalid value.
    pub pointer: Option<Box<str>>,
    /// The named location of `item` that the problem is about.
    pub location: Option<Box<str>>,
    /// If the problem is about a hold that a later order has replaced: the id of that later order.
    pub replaced_by: Option<Box<str>>,
}

/// The body of every error.
#[derive(Serialize, ToSchema)]
pub struct ProblemDetails<'a> {
    r#type: String,
    title: &'a str,
    status: u16,
    /// A message for people, which says what is wrong and what to do.
    detail: &'a str,
    /// The kind of error, for programs to match. A code never changes.
    code: &'a str,
    /// The id of the item that is out of stock, not for sale or above its limit, or that lacks a price or a location. Under `/v1`,
    /// an `item_not_found` error also names its item here.
    #[serde(skip_serializing_if = "Option::is_none")]
    item_id: Option<&'a str>,
    /// With `out_of_stock` under `/v1`: how many units of the item are held for unpaid orders, and may go back on sale.
    #[serde(skip_serializing_if = "Option::is_none")]
    held: Option<u64>,
    /// A JSON Pointer to the invalid value in the request's body. Every `bad_body` error has this field, and a `bad_amount`
    /// error may have it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pointer: Option<&'a str>,
    /// The item's named location that is out of stock, or was not found.
    #[serde(skip_serializing_if = "Option::is_none")]
    location: Option<&'a str>,
    /// With `order_replaced`: the id of the customer's order that has taken the hold over.
    #[serde(skip_serializing_if = "Option::is_none")]
    replaced_by: Option<&'a str>,
}

impl Problem {
    #[must_use]
    pub fn new(code: Code, detail: impl Into<Cow<'static, str>>) -> Self {
        Self {
            code,
            detail: detail.into(),
            item: None,
            held: None,
            pointer: None,
            location: None,
            replaced_by: None,
        }
    }

    /// A problem with the value at `pointer` in the request's body.
    pub(crate) fn at(code: Code, pointer: String, what: impl std::fmt::Display) -> Self {
        let detail = format!("{}: {what}", if pointer.is_empty() { "the body" } else { &pointer });
        Self { pointer: Some(pointer.into()), ..Self::new(code, detail) }
    }

    #[must_use]
    pub fn body(&self) -> Bytes {
        serde_json::to_vec(self).expect("text and numbers have a JSON form").into()
    }
}

impl Serialize for Problem {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let details = ProblemDetails {
            r#type: format!("urn:kassa:problem:{}", self.code.word()),
            title: self.code.title(),
            status: self.code.status().as_u16(),
            detail: &self.detail,
            code: self.code.word(),
            item_id: self.item.as_deref(),
            held: self.held,
            pointer: self.pointer.as_deref(),
            location: self.location.as_deref(),
            replaced_by: self.replaced_by.as_deref(),
        };
        details.serialize(serializer)
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let mut response = (self.code.status(), self.body()).into_response();
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(PROBLEM_JSON));
        if self.code.is_passing() {
            headers.insert(RETRY_AFTER, RETRY_AFTER_S);
        }
        if self.code == Code::Unauthorized {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"kassa\""));
        }
        if matches!(self.code, Code::BadRequest | Code::BodyTooLarge | Code::RequestTimeout) {
            // Close the connection: part of the body may be unread, so the start of the next request cannot be found.
            headers.insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    #[test]
    fn a_body_has_the_members_of_the_standard_and_a_code() {
        let mut problem = Problem::new(Code::OutOfStock, "\"blue\tshoe\" is sold out");
        problem.item = Some("blue\tshoe".into());
        expect![[r#"{"type":"urn:kassa:problem:out_of_stock","title":"Out of stock","status":409,"detail":"\"blue\tshoe\" is sold out","code":"out_of_stock","item_id":"blue\tshoe"}"#]]
            .assert_eq(std::str::from_utf8(&problem.body()).unwrap());
    }
}
