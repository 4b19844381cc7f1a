//! The routes of `/v1` that read accounts (items and customers), an account's statement (its ledger entries), a customer's
//! orders, and the feed (the ledger entries of all shards, as events). Searches and the sales report are routed here too.

use super::answers::{Resource, refuse, respond, respond_with_list};
use super::lookups;
use super::path_ids::PathIds;
use super::pod::{Pod, check_ledger};
use super::query::{self, Query};
use super::sales_report::{self, Period, SalesReport};
use super::search;
use crate::document::Document;
use crate::level::check_level;
use crate::problem::{Code, Problem};
use crate::shop::{Cost, Shop};
use axum::Json;
use axum::extract::rejection::RawPathParamsRejection;
use axum::extract::{RawPathParams, RawQuery};
use axum::response::{IntoResponse, Response};
use futures_util::future::BoxFuture;
use kassa_books::feed::{self, Part, Start, View};
use kassa_books::pages;
use kassa_books::search::low_stock;
use kassa_books::shapes::{Customer, Entry, Event, Item, ItemOrCustomer, List, Order};
use kassa_contract::event;
use kassa_contract::ledger::{AccountId, Head};
use kassa_contract::level::Level;
use kassa_contract::request::{ItemId, Refusal, UserId};
use kassa_contract::v1::Declined;
use kassa_protocols::ids::Module::{self, Payment, Stock};
use kassa_runtime::Handle;
use std::time::Duration;
use utoipa::openapi::HttpMethod;

/// How long to wait for a shard. This outlasts a failover, and leaves time to answer before nginx tries another pod.
const SHARD_WAIT: Duration = Duration::from_millis(1_200);

#[derive(Clone, Copy, Debug)]
pub enum Read {
    Accounts(Module),
    Account(Module),
    Statement(Module),
    Orders,
    Feed,
    Search,
    SalesReport,
}

/// Each GET route: its path, the data that it reads, and its OpenAPI operation id.
pub const ROUTES: [(&str, Read, &str); 10] = [
    ("/v1/items", Read::Accounts(Stock), "list_items"),
    ("/v1/items/{sku}", Read::Account(Stock), "get_item"),
    ("/v1/items/{sku}/entries", Read::Statement(Stock), "list_item_entries"),
    ("/v1/customers", Read::Accounts(Payment), "list_customers"),
    ("/v1/customers/{customer}", Read::Account(Payment), "get_customer"),
    ("/v1/customers/{customer}/entries", Read::Statement(Payment), "list_customer_entries"),
    ("/v1/customers/{customer}/orders", Read::Orders, "list_orders"),
    ("/v1/events", Read::Feed, "list_events"),
    ("/v1/orders", Read::Search, "find_orders"),
    ("/v1/reports/sales", Read::SalesReport, "report_sales"),
];

/// A request's path parameters and query string, not yet validated.
pub type Taken = (Result<RawPathParams, RawPathParamsRejection>, RawQuery);

impl Read {
    const fn parameters(self) -> &'static [&'static str] {
        match self {
            Self::Accounts(Stock) => &["limit", "cursor", "id", "available_below"],
            Self::Accounts(_) => &["limit", "cursor", "id"],
            Self::Account(_) => &[],
            Self::Statement(Stock) => &["limit", "cursor", "location"],
            Self::Statement(_) | Self::Orders => &["limit", "cursor"],
            Self::Feed => &["limit", "cursor", "from", "part", "type"],
            Self::Search => search::PARAMETERS,
            Self::SalesReport => sales_report::PARAMETERS,
        }
    }

    pub(crate) fn cost(self, (_, RawQuery(query)): &Taken) -> Cost {
        let parameters = form_urlencoded::parse(query.as_deref().unwrap_or_default().as_bytes());
        let count = |wanted: &str| parameters.filter(|(name, _)| name == wanted).count();
        match self {
            Self::Account(_) => Cost::Lookup { ids: 1 },
            Self::Accounts(_) => match count("id") {
                0 if count("available_below") > 0 => Cost::Search,
                0 => Cost::Page,
                ids => Cost::Lookup { ids },
            },
            Self::Statement(_) | Self::Orders | Self::Feed => Cost::Page,
            Self::Search | Self::SalesReport => Cost::Search,
        }
    }

    /// Answers this read, for the shops' port or the operators' port. The future is boxed so that its code is compiled once, in
    /// this crate. A plain `async fn` would be compiled again in each crate that calls it.
    ///
    /// # Errors
    /// If the request is wrong, the account is unknown, or the cluster cannot answer.
    pub fn answer(self, handle: &Handle, taken: Taken) -> BoxFuture<'_, Result<Response, Problem>> {
        Box::pin(self.read(handle, taken))
    }

    /// Like [`Self::answer`], for the operators' port. It does not queue behind the shops' reads, and shares only their memory.
    ///
    /// # Errors
    /// If the read fails, or the pod has no memory for another page.
    pub async fn answer_for_operator(self, shop: &Shop, taken: Taken) -> Result<Response, Problem> {
        match self.cost(&taken) {
            Cost::Lookup { .. } => self.answer(&shop.handle, taken).await,
            Cost::Page | Cost::Search => shop.within_page_budget(self.answer(&shop.handle, taken)).await,
        }
    }

    async fn read(self, handle: &Handle, (path, RawQuery(query)): Taken) -> Result<Response, Problem> {
        let ids = PathIds::parse(path)?;
        let text = query.unwrap_or_default();
        let pod_at =
            |level| Pod::new(handle, SHARD_WAIT).and_then(|pod| check_level(handle, level).map(|_| pod));
        let prepare = || {
            let query = Query::parse(&text, self.parameters())?;
            pod_at(query.level()).map(|pod| (query, pod))
        };
        Ok(match self {
            Self::Search => {
                let (wanted, paging, level) = search::parse(&text)?;
                respond_with_list(&search::answer(&pod_at(level)?, &wanted, &paging).await?)
            }
            Self::SalesReport => {
                let period = Period::parse(&text, jiff::Timestamp::now())?;
                let pod = Pod::new(handle, SHARD_WAIT)?;
                let level = check_level(handle, Level::COMMERCE)?.status.level;
                Json(SalesReport::of(&pod, period, level).await?).into_response()
            }
            Self::Accounts(module) => {
                let (query, pod) = prepare()?;
                let (accounts, cursor) = if query.ids.is_empty() {
                    let (cursor, limit) = (query.cursor.as_deref(), query.limit);
                    let page = match query.available_below {
                        Some(below) => low_stock(&pod, below, cursor, limit).await?,
                        None => pages::list(&pod, module, cursor, limit).await?,
                    };
                    (page.data, page.cursor)
                } else {
                    (lookups::find(handle, module, query.ids.into(), SHARD_WAIT).await?, None)
                };
                respond_with_list(&List::new(accounts.into_iter().map(ItemOrCustomer::from), cursor))
            }
            Self::Account(module) => {
                Query::parse(&text, self.parameters())?;
                let id = ids.account();
                let found = lookups::find(handle, module, [id.clone()].into(), SHARD_WAIT).await?.pop();
                respond(&Resource::Account(found.ok_or_else(|| not_found(module, &id))?.into()))
            }
            Self::Statement(module) => {
                let (query, pod) = prepare()?;
                let id = match &query.location {
                    Some(location) => location_account(handle, &pod, ids.account(), location).await?,
                    None => ids.account(),
                };
                let (cursor, show) = (query.cursor.as_deref(), |entry| Entry::of(&entry));
                let page = pages::statement(&pod, module, &id, cursor, query.limit, show).await?;
                let page = page.ok_or_else(|| not_found(module, &id))?;
                let list = List::new(page.data, page.cursor);
                respond_with_list(&List { truncated: page.truncated, ..list })
            }
            Self::Orders => {
                let (query, pod) = prepare()?;
                let id = ids.account();
                let page = pages::orders(&pod, &id, query.cursor.as_deref(), query.limit)
                    .await?
                    .ok_or_else(|| not_found(Payment, &id))?;
                respond_with_list(&List::new(page.data.into_iter().map(Order::from), page.cursor))
            }
            Self::Feed => {
                let (query, pod) = prepare()?;
                respond_with_list(&events(&pod, &check_ledger(handle)?.origin.cluster, query).await?)
            }
        })
    }

    /// Adds the route to the OpenAPI document.
    pub fn describe(self, document: &mut Document, path: &str, name: &str) {
        let operation = document.operation(HttpMethod::Get, path, PathIds::schemas(path)).named(name);
        let describe = match self {
            Self::Search => search::describe,
            Self::SalesReport => sales_report::describe,
            Self::Accounts(_) | Self::Account(_) | Self::Statement(_) | Self::Orders | Self::Feed => {
                query::describe
            }
        };
        let operation = operation.with_query(self.parameters().iter().map(|name| (*name, describe(name))));
        let always = [Code::BadQuery, Code::UpgradeNeeded, Code::NotSupported];
        let codes = |more: &[Code]| [&always, more].concat();
        let statement = |code| codes(&[code, Code::BadCursor, Code::CursorExpired]);
        match self {
            Self::Accounts(Stock) => operation.gives::<Items>("List items.", &codes(&[Code::BadCursor])),
            Self::Accounts(_) => operation.gives::<Customers>("List customers.", &codes(&[Code::BadCursor])),
            Self::Account(Stock) => operation.gives::<Item>("Show an item.", &codes(&[Code::ItemNotFound])),
            Self::Account(_) => {
                operation.gives::<Customer>("Show a customer.", &codes(&[Code::UserNotFound]))
            }
            Self::Statement(Stock) => operation
                .may_refuse(&[Code::LocationNotFound])
                .gives::<Entries>("List an item's entries, newest first.", &statement(Code::ItemNotFound)),
            Self::Statement(_) => operation
                .gives::<Entries>("List a customer's entries, newest first.", &statement(Code::UserNotFound)),
            Self::Orders => operation
                .gives::<Orders>("List a customer's orders, newest first.", &statement(Code::UserNotFound)),
            Self::Search => operation.gives::<Orders>(
                "Find orders of all customers, by default newest first.",
                &codes(&[Code::BadCursor]),
            ),
            Self::SalesReport => {
                operation.gives::<SalesReport>("Sum sales and refunds by day and currency.", &always)
            }
            Self::Feed => operation.gives::<Events>(
                "Follow every change of all accounts.",
                &codes(&[Code::BadCursor, Code::CursorExpired]),
            ),
        }
    }
}

/// Declares a named OpenAPI schema for each kind of [`List`]. With one generic type, utoipa would give all lists the same name,
/// and leave their element types unnamed.
macro_rules! lists {
    ($($name:ident: $element:ident),*) => {$(
        #[derive(utoipa::ToSchema)]
        #[expect(dead_code, reason = "only its schema is used")]
        struct $name {
            data: Vec<$element>,
            /// Send this value as the query parameter `cursor` to get the next page. The value is `null` on the last page of a
            /// list. `/v1/events` has no last page, and always gives a cursor.
            #[schema(required)]
            cursor: Option<String>,
            /// Whether to ask for another page. A page may be short or empty, and still not be the last.
            has_more: bool,
            /// Whether older entries are missing from the list, because they were trimmed (deleted) from the ledger. For
            /// `/v1/orders`: whether orders from before cluster level 3 are missing, because they are still being indexed.
            truncated: bool,
        }
    )*};
}
lists!(Items: Item, Customers: Customer, Entries: Entry, Orders: Order, Events: Event);

async fn events(pod: &Pod, cluster_id: &str, query: Query) -> Result<List<Event>, Problem> {
    let shards = query.part.unwrap_or(Part::WHOLE).shards(pod).len();
    if query.cursor.is_none() && shards > feed::SHARDS_MAX {
        let what =
            format!("must select at most {} shards, and selects {shards}: send a larger n", feed::SHARDS_MAX);
        return Err(query::bad("part", &what));
    }
    let start = query.cursor.map(Start::Cursor).or(query.from).unwrap_or(Start::Beginning);
    let is_filtered = !query.types.is_empty();
    let event = |shard, head: &Head, entry| {
        let event = Event::of(shard, &entry, cluster_id, head.fork())?;
        let is_wanted =
            !is_filtered || query.types.iter().any(|pattern| event::matches(pattern, &event.r#type));
        is_wanted.then_some(event)
    };
    let page =
        feed::page_in(pod, &start, query.part, query.limit, &View { event: &event, is_filtered }).await?;
    Ok(List { has_more: page.has_more, truncated: page.truncated, ..List::new(page.data, Some(page.cursor)) })
}

/// Returns the id of the account that holds the units of `sku` at `location`. Fails if the item or the location does not exist.
async fn location_account(
    handle: &Handle,
    pod: &Pod,
    sku: AccountId,
    location: &str,
) -> Result<AccountId, Problem> {
    check_level(handle, Level::COMMERCE)?;
    let item = pages::find(pod, Stock, std::slice::from_ref(&sku))
        .await?
        .pop()
        .ok_or_else(|| not_found(Stock, &sku))?;
    if !item.listing.locations.contains(location) {
        return Err(refuse(Declined::LocationNotFound(ItemId(sku), location.into()).into()));
    }
    Ok(ItemId(sku).at(location).0)
}

fn not_found(module: Module, id: &AccountId) -> Problem {
    refuse(if module == Stock {
        Refusal::ItemNotFound(ItemId(id.clone()))
    } else {
        Refusal::UserNotFound(UserId(id.clone()))
    })
}
