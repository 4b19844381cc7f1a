//! The JSON answers of `/v1`, for a single operation and for the rows of a bulk request.

use crate::outcome;
use crate::problem::{Problem, ProblemDetails};
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use kassa_books::shapes::{Customer, Entry, Item, ItemOrCustomer, List, Order};
use kassa_contract::request::{Answer, Refusal};
use kassa_contract::v1::{Declined, V1Answer, V1Op};
use serde::Serialize;
use utoipa::ToSchema;

/// The initial buffer size for each result in an answer. It fits the JSON of an order with a few lines.
const ROW_BYTES: usize = 1_024;
/// The initial buffer size for each element of a list. It fits the JSON of an item with a few prices.
const ELEMENT_BYTES: usize = 256;

/// Makes a JSON response. Unlike axum's `Json`, this starts with a buffer that rarely has to grow.
pub fn respond(resource: &Resource) -> Response {
    let mut body = Vec::with_capacity(ROW_BYTES);
    append_json(&mut body, resource);
    json_response(body)
}

/// Like [`respond`], for a page of a list.
pub fn respond_with_list<T: Serialize>(list: &List<T>) -> Response {
    let mut body = Vec::with_capacity((list.data.len() + 1) * ELEMENT_BYTES);
    append_json(&mut body, list);
    json_response(body)
}

fn append_json(body: &mut Vec<u8>, value: &impl Serialize) {
    serde_json::to_writer(body, value).expect("text and numbers have a JSON form");
}

fn json_response(body: Vec<u8>) -> Response {
    ([(CONTENT_TYPE, HeaderValue::from_static("application/json"))], Body::from(body)).into_response()
}

#[derive(Serialize)]
#[serde(untagged)]
pub enum Resource {
    Account(ItemOrCustomer),
    Entry(Box<Entry>),
    Order(Box<Order>),
}

/// Converts an operation's result to the resource that the client sees.
///
/// # Errors
/// If the operation was refused.
pub fn show(result: Result<Answer, Refusal>) -> Result<Resource, Problem> {
    let Answer::V1(answer) = result.map_err(refuse)? else { unreachable!("`/v1` has answers of its own") };
    Ok(match *answer {
        V1Answer::Account(account) => Resource::Account(account.into()),
        V1Answer::Adjusted(adjusted) => Resource::Entry(Entry::of_adjustment(adjusted).into()),
        V1Answer::Order(order) => Resource::Order(Order::from(order).into()),
        V1Answer::LargeOrder(_) => unreachable!("a large order is fetched before it is shown"),
    })
}

/// Converts a refusal to a problem. An unknown item is named in `item_id`, because a purchase has many items.
pub fn refuse(refusal: Refusal) -> Problem {
    let item = if let Refusal::ItemNotFound(item) = &refusal { Some(item.as_str().into()) } else { None };
    let problem = outcome::refuse(refusal);
    Problem { item: item.or(problem.item), ..problem }
}

/// Declares the OpenAPI schemas of a bulk route's answer and of a refused row in that answer. These types serve only the
/// document: the actual response is written by [`Rows`].
macro_rules! bulk_answers {
    ($($answer:ident: $done:ident, $refused:ident { $($id:ident),* };)*) => {$(
        /// The answer to a bulk request. Each row of the request is in either `done` or `refused`. Both lists keep the request's
        /// order.
        #[derive(ToSchema)]
        #[expect(dead_code, reason = "only its schema is used")]
        pub struct $answer {
            done: Vec<$done>,
            refused: Vec<$refused>,
        }

        /// A refused row of a bulk request, with the error that the row would get as a request of its own.
        #[derive(ToSchema)]
        #[expect(dead_code, reason = "only its schema is used")]
        pub struct $refused {
            $($id: String,)*
            #[schema(value_type = ProblemDetails)]
            problem: Problem,
        }
    )*};
}

bulk_answers! {
    ItemsPut: Item, RefusedItem { sku };
    CustomersPut: Customer, RefusedCustomer { id };
    OrdersPlaced: Order, RefusedPurchase { customer, id };
}

/// A refused row of any bulk route, with the ids that the row had in the request.
#[derive(Serialize)]
struct Refused {
    #[serde(skip_serializing_if = "Option::is_none")]
    sku: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    customer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    problem: Problem,
}

/// Builds the answer to a bulk request. Each successful row is serialized and freed as soon as it is added, so that the next row
/// can reuse the same memory while it is still in the processor's cache.
pub struct Rows {
    /// The answer's JSON so far: the start of the list `done`, with the successful rows.
    body: Vec<u8>,
    done: usize,
    refused: Vec<Refused>,
}

impl Rows {
    pub fn with_capacity(rows: usize) -> Self {
        let mut body = Vec::with_capacity(rows * ROW_BYTES);
        body.extend_from_slice(br#"{"done":["#);
        Self { body, done: 0, refused: Vec::new() }
    }

    pub fn add(&mut self, row: &V1Op, mut result: Result<Answer, Refusal>) {
        // The refusal has a JSON Pointer to the bad amount. The shard saw only one purchase or adjustment, so the pointer is
        // relative to that object. Prepend the object's path within the bulk request.
        if let Err(Refusal::V1(why)) = &mut result
            && let Declined::BadAmount { pointer, .. } = &mut **why
        {
            let index = self.done + self.refused.len();
            *pointer = if matches!(row, V1Op::Purchase(_)) {
                format!("/orders/{index}{pointer}")
            } else {
                format!("/rows/{index}/adjustment{pointer}")
            };
        }
        let problem = match show(result) {
            Ok(shown) => return self.add_done(&shown),
            Err(problem) => problem,
        };
        #[expect(clippy::wildcard_enum_match_arm, reason = "only these operations have a bulk route")]
        let (sku, customer, id) = match row {
            V1Op::PutItem(row) => (Some(row.sku.to_string()), None, None),
            V1Op::PutCustomer(id, _) => (None, None, Some(id.to_string())),
            V1Op::Purchase(it) => (None, Some(it.name.customer.to_string()), Some(it.name.id.to_string())),
            _ => unreachable!("{row:?} is no row"),
        };
        self.refused.push(Refused { sku, customer, id, problem });
    }

    pub fn finish(mut self) -> Response {
        self.body.extend_from_slice(br#"],"refused":"#);
        append_json(&mut self.body, &self.refused);
        self.body.push(b'}');
        json_response(self.body)
    }

    fn add_done(&mut self, resource: &Resource) {
        if self.done > 0 {
            self.body.push(b',');
        }
        append_json(&mut self.body, resource);
        self.done += 1;
    }
}
