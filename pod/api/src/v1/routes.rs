//! The table of `/v1` routes, except for the lists. Each row adds a route to the server and an operation to the OpenAPI document.

use super::answers::{self, CustomersPut, ItemsPut, OrdersPlaced, Rows};
use super::bodies::corrections::{Failure, Tracking, Void};
use super::bodies::customers::{CustomerRows, WalletAdjustment};
use super::bodies::items::{ItemRows, NewPrice, StockAdjustment};
use super::bodies::orders::{Capture, Extension, Refund, Shipment};
use super::bodies::payments::Payment;
use super::bodies::purchases::{Purchase, Purchases};
use super::bodies::{Body, Bulk, NoFields};
use super::lists::Taken;
use super::path_ids::PathIds;
use super::pod::check_ledger;
use super::query::Query;
use super::{checks, json, large_orders};
use crate::access::Right::{self, Warehouse};
use crate::body::Received;
use crate::document::{Document, Operation};
use crate::key::Key;
use crate::level::check_level;
use crate::outcome;
use crate::problem::Code::{self, *};
use crate::problem::Problem;
use crate::shop::Shop;
use axum::Router;
use axum::extract::{RawQuery, Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, on};
use kassa_books::shapes::{Customer, Entry, Item, Order};
use kassa_contract::level::Level;
use kassa_contract::orders::Actor;
use kassa_contract::request::{ItemId, Op, RequestId, UserId};
use kassa_contract::v1::V1Op;
use std::sync::Arc;
use utoipa::openapi::HttpMethod::{self, Get, Post, Put};

pub struct Routes<'a> {
    pub router: &'a mut Router<Arc<Shop>>,
    pub document: &'a mut Document,
}

/// Makes a request's operations from its path and body. As a trait object, it lets all routes share one compiled handler.
type Parse = dyn Fn(&PathIds, &[u8]) -> Result<Parsed, Problem> + Sync;

struct Parsed {
    level: Level,
    ops: Vec<Arc<V1Op>>,
}

/// What the handler has to know about a route.
#[derive(Clone, Copy)]
struct Kind {
    right: Right,
    /// The body has rows, and the answer has a result for each.
    is_bulk: bool,
    is_purchase: bool,
}

/// How a path names an order.
#[derive(Clone, Copy)]
enum Addressed {
    ByCustomerAndId,
    ByRef,
}

impl Routes<'_> {
    #[rustfmt::skip]
    pub fn add_all(&mut self) {
        let (item, customer) = (|it: &PathIds| ItemId(it.account()), |it: &PathIds| UserId(it.account()));
        self.write(Put, "/v1/items/{sku}", "put_item", |it, body: NewPrice| body.check(it.account()).map(V1Op::PutItem))
            .gives::<Item>("Create an item, or set its name, its prices, its locations and whether it is for sale.",
                &[ItemNotFound, VersionMismatch, TooManyLocations]);
        self.bulk::<ItemRows>("/v1/items", "put_items")
            .gives::<ItemsPut>("Create or change up to 128 items. Each is done or refused by itself.", &[]);
        let path = "/v1/items/{sku}/adjustments/{id}";
        self.write_as(Warehouse, Put, path, "adjust_stock",
                move |it, body: StockAdjustment| Ok(V1Op::AdjustStock(item(it), body.check(it.last(), "")?)))
            .gives::<Entry>("Add, take, count or transfer units.",
                &[ItemNotFound, LocationNotFound, OutOfStock, IdReused, VersionMismatch, CountBelowHeld, ItemBusy]);
        self.read(path, "get_stock_adjustment", move |it| V1Op::FindStockAdjustment(item(it), it.last()))
            .gives::<Entry>("Show an adjustment of stock.", &[ItemNotFound, AdjustmentNotFound]);

        self.write(Put, "/v1/customers/{customer}", "put_customer",
                move |it, NoFields {}| Ok(V1Op::PutCustomer(customer(it), None)))
            .gives::<Customer>("Open a customer, unless there is one with this id.", &[]);
        self.bulk::<CustomerRows>("/v1/customers", "put_customers")
            .gives::<CustomersPut>("Open or adjust up to 128 customers. Each is done or refused by itself.", &[]);
        let path = "/v1/customers/{customer}/adjustments/{id}";
        self.write(Put, path, "adjust_wallet",
                move |it, body: WalletAdjustment| Ok(V1Op::AdjustWallet(customer(it), body.check(it.last(), "")?)))
            .gives::<Entry>("Add money to a wallet, or take some.",
                &[UserNotFound, InsufficientCredit, IdReused, TooManyCurrencies]);
        self.read(path, "get_wallet_adjustment", move |it| V1Op::FindWalletAdjustment(customer(it), it.last()))
            .gives::<Entry>("Show an adjustment of a wallet.", &[UserNotFound, AdjustmentNotFound]);

        self.write(Put, "/v1/customers/{customer}/orders/{id}", "place_order",
                |it, body: Purchase| body.into_op(it.order_name(), ""))
            .gives::<Order>(
                "Make a purchase. A repeat shows the order as it is now.",
                &[ItemNotFound, UserNotFound, OutOfStock, InsufficientCredit, IdReused, TotalMismatch, OrderReleased,
                    LocationNotFound, NoPrice, NotForSale, LimitExceeded, OrderNotFound, OrderPaid, OrderExpired, OrderReplaced],
            );
        self.bulk::<Purchases>("/v1/orders", "place_orders")
            .gives::<OrdersPlaced>("Make up to 128 purchases. Each is done or refused by itself.", &[]);
        self.add_order(Addressed::ByCustomerAndId);
        self.add_order(Addressed::ByRef);
    }

    /// Adds the routes that act on one order.
    #[rustfmt::skip]
    fn add_order(&mut self, addressed: Addressed) {
        macro_rules! path {
            ($below:literal) => { match addressed {
                Addressed::ByCustomerAndId => concat!("/v1/customers/{customer}/orders/{id}", $below),
                Addressed::ByRef => concat!("/v1/orders/{ref}", $below),
            } };
        }
        let by = match addressed { Addressed::ByCustomerAndId => "", Addressed::ByRef => "_by_ref" };
        self.read(path!(""), &format!("get_order{by}"), |it| V1Op::FindOrder(it.order()))
            .gives::<Order>("Show an order.", &[OrderNotFound]);
        self.write(Post, path!("/capture"), &format!("capture_order{by}"),
                |it, body: Capture| Ok(V1Op::Capture(it.order(), body.reference.map(|it| it.0))))
            .gives::<Order>("Sell the units of a hold. Call this once the payment is authorized, and only then take the money at the provider.",
                &[OrderNotFound, OrderPaid, OrderReleased, OrderExpired, OrderReplaced]);
        self.write(Post, path!("/release"), &format!("release_order{by}"), |it, NoFields {}| Ok(V1Op::Release(it.order())))
            .gives::<Order>("End a hold, and make sure that the order is never paid.",
                &[OrderNotFound, OrderPaid, OrderExpired, OrderReplaced]);
        self.write(Put, path!("/refunds/{refund}"), &format!("refund_order{by}"),
                |it, body: Refund| Ok(V1Op::Refund(it.order(), body.check(it.last())?)))
            .gives::<Order>(
                "Refund lines or an amount, or cancel units that have not been shipped. What the customer owes is offset first.",
                &[BadLine, OrderNotFound, OrderNotPaid, IdReused, RefundExceedsOrder, OrderFull, AlreadyShipped, NotShipped, TooManyCurrencies, VersionMismatch,
                    AmountNeeded, TaxesNeeded, ReferenceUsed],
            );
        self.write(Post, path!("/extend"), &format!("extend_order{by}"),
                |it, body: Extension| Ok(V1Op::Extend(it.order(), body.expires_at.0)))
            .gives::<Order>("Move the end of a hold to a later time.",
                &[OrderNotFound, OrderPaid, OrderReleased, OrderExpired, OrderReplaced]);
        self.write_as(Warehouse, Put, path!("/shipments/{shipment}"), &format!("ship_order{by}"),
                |it, body: Shipment| Ok(V1Op::Ship(it.order(), body.check(it.last())?)))
            .gives::<Order>("Ship committed units.",
                &[BadLine, OrderNotFound, OrderNotPaid, IdReused, NothingToShip, OrderFull, VersionMismatch, ShipmentVoided]);
        self.write(Post, path!("/refunds/{refund}/void"), &format!("void_refund{by}"),
                |it, body: Void| Ok(V1Op::Correct(it.order(), body.of_refund(it.last()))))
            .gives::<Order>(
                "Take back the money of a refund that was entered by mistake, or of a write-off whose money has come. This recalls nothing from the provider.",
                &[OrderNotFound, RefundNotFound, InsufficientCredit, VersionMismatch],
            );
        self.write(Post, path!("/refunds/{refund}/fail"), &format!("fail_refund{by}"),
                |it, body: Failure| Ok(V1Op::Correct(it.order(), body.of_refund(it.last()))))
            .gives::<Order>(
                "Record that the provider has not paid a refund's `external_amount`, and never will. The shop then owes that money.",
                &[OrderNotFound, OrderNotPaid, RefundNotFound, NothingToFail, VersionMismatch],
            );
        self.write(Put, path!("/payments/{payment}"), &format!("record_payment{by}"),
                |it, body: Payment| Ok(V1Op::RecordPayment(it.order(), body.check(it.last())?)))
            .gives::<Order>(
                "Record money that has moved for an order, such as the transfer for an invoice, or a chargeback.",
                &[OrderNotFound, OrderNotPaid, IdReused, VersionMismatch, PaymentExceedsOrder, ReferenceUsed, OrderFull, InsufficientCredit,
                    TooManyCurrencies],
            );
        self.write_as(Warehouse, Post, path!("/shipments/{shipment}/void"), &format!("void_shipment{by}"),
                |it, body: Void| Ok(V1Op::Correct(it.order(), body.of_shipment(it.last()))))
            .gives::<Order>("Take back a shipment whose parcel never left.",
                &[OrderNotFound, ShipmentNotFound, AlreadyReturned, OrderFull, VersionMismatch]);
        self.write_as(Warehouse, Put, path!("/shipments/{shipment}/reference"), &format!("track_shipment{by}"),
                |it, body: Tracking| Ok(V1Op::Correct(it.order(), body.check(it.last())?)))
            .gives::<Order>("Give a tracking number to a shipment that has none.",
                &[OrderNotFound, ShipmentNotFound, ShipmentVoided, IdReused]);
    }

    fn read(
        &mut self,
        path: &'static str,
        name: &str,
        op: impl Fn(&PathIds) -> V1Op + Sync + 'static,
    ) -> Operation<'_> {
        self.add(
            Get,
            path,
            name,
            Kind { right: Right::View, is_bulk: false, is_purchase: false },
            Box::new(move |ids, _| Ok(Parsed { level: Level::LEDGER, ops: vec![op(ids).into()] })),
        )
    }

    fn write<B: Body>(
        &mut self,
        method: HttpMethod,
        path: &'static str,
        name: &str,
        op: impl Fn(&PathIds, B) -> Result<V1Op, Problem> + Sync + 'static,
    ) -> Operation<'_> {
        self.write_as(Right::Shop, method, path, name, op)
    }

    fn write_as<B: Body>(
        &mut self,
        right: Right,
        method: HttpMethod,
        path: &'static str,
        name: &str,
        op: impl Fn(&PathIds, B) -> Result<V1Op, Problem> + Sync + 'static,
    ) -> Operation<'_> {
        let parse = move |ids: &PathIds, body: &[u8]| {
            let body: B = json::parse(body)?;
            Ok(Parsed { level: body.level(), ops: vec![op(ids, body)?.into()] })
        };
        let kind = Kind { right, is_bulk: false, is_purchase: B::IS_PURCHASE };
        self.add(method, path, name, kind, Box::new(parse)).takes::<B>(!B::MAY_BE_EMPTY)
    }

    fn bulk<B: Bulk>(&mut self, path: &'static str, name: &str) -> Operation<'_> {
        let parse = |_: &PathIds, body: &[u8]| {
            let body: B = json::parse(body)?;
            Ok(Parsed { level: body.level(), ops: body.into_ops()? })
        };
        let kind = Kind { right: Right::Shop, is_bulk: true, is_purchase: B::IS_PURCHASE };
        self.add(Post, path, name, kind, Box::new(parse)).takes::<B>(true)
    }

    fn add(
        &mut self,
        method: HttpMethod,
        path: &'static str,
        name: &str,
        Kind { right, is_bulk, is_purchase }: Kind,
        parse: Box<Parse>,
    ) -> Operation<'_> {
        let filter = if method == Get {
            MethodFilter::GET
        } else if method == Put {
            MethodFilter::PUT
        } else {
            MethodFilter::POST
        };
        // Leak the parser to give the handler a `'static` reference. That costs no memory, because no route's `parse` closure
        // captures any data, so each has size zero.
        let parse: &Parse = Box::leak(parse);
        let answer = async move |State(shop): State<Arc<Shop>>,
                                 key: Result<Key, Problem>,
                                 taken: Taken,
                                 request: Request| {
            let timer = if is_purchase {
                shop.request_metrics().begin_purchase(path)
            } else {
                shop.request_metrics().begin(path)
            };
            let actor = if is_purchase {
                shop.gate.check(request.headers(), right).map(|()| None)
            } else {
                shop.gate.identify(request.headers(), right)
            };
            let body = request.into_parts().0.extensions.remove::<Arc<Received>>().unwrap_or_default();
            let answer = async { serve(&shop, (actor?, key?), taken, &body.bytes, parse, is_bulk).await }
                .await
                .into_response();
            timer.answered(answer.status());
            answer
        };
        *self.router = std::mem::take(self.router).route(path, on(filter, answer));
        let always: &[Code] = &[BadQuery, UpgradeNeeded, NotSupported];
        self.document.operation(method, path, PathIds::schemas(path)).named(name).may_refuse(always)
    }
}

async fn serve(
    shop: &Shop,
    (actor, Key(key, id)): (Option<Actor>, Key),
    (path, RawQuery(query)): Taken,
    body: &[u8],
    parse: &Parse,
    is_bulk: bool,
) -> Result<Response, Problem> {
    Query::parse(query.as_deref().unwrap_or_default(), &[])?;
    let Parsed { level, ops } = parse(&PathIds::parse(path)?, body)?;
    check_ledger(&shop.handle)?;
    if level > Level::LEDGER {
        check_level(&shop.handle, level)?;
    }
    // A bulk request has one operation per row. Each gets its own id for tracing: the hashed request id plus the row's index.
    // Looking up the request id therefore finds only the trace of the first row.
    let request = |n: u64, op: Arc<V1Op>| kassa_contract::request::Request {
        key: op.key(key),
        op: if let Some(actor) = &actor { Op::V1(op).with_actor(actor) } else { Op::V1(op) },
        id: RequestId(id.0.wrapping_add(n)),
    };
    let requests = (0..).zip(&ops).map(|(n, op)| request(n, Arc::clone(op))).collect();
    let mut results = if ops.iter().any(|op| checks::applies_to(op)) {
        // Boxing keeps this future small for all other requests.
        Box::pin(checks::ask_all(shop, requests)).await?
    } else {
        shop.ask_all(requests).await?
    };
    for answer in results.iter_mut().flatten() {
        large_orders::fetch(shop, answer)
            .await
            .map_err(|problem| if ops[0].is_read() { problem } else { outcome::unknown() })?;
    }
    if !is_bulk {
        return Ok(answers::respond(&answers::show(results.pop().expect("a request has a result"))?));
    }
    let mut rows = Rows::with_capacity(ops.len());
    ops.iter().zip(results).for_each(|(op, result)| rows.add(op, result));
    Ok(rows.finish())
}
