//! The table of routes for shops. Each row adds a route to the server and an operation to the OpenAPI document.

use super::access::Right;
use super::answers::{
    CheckedOut, Credit, Funds, Item, ItemNamed, Loaded, Order, OrderNamed, PaymentStatus, Stock, UserNamed,
};
use super::arguments::{Args, Arguments, BatchSize, OrderIds, Quantity, Units};
use super::bulk::Checkouts;
use super::document::{Document, Operation};
use super::key::Key;
use super::problem::Code::{
    BadBody, BadQuery, InsufficientCredit, ItemNotFound, NoPrice, NotATestCluster, NotForSale, OrderFull,
    OrderNotFound, OrderPaid, OutOfStock, PaymentMismatch, PaymentNotFound, UserNotFound,
};
use super::problem::Problem;
use super::request_metrics;
use super::shop::Shop;
use super::stray_quantity;
use super::test_data;
use super::v1::{self, lists};
use axum::extract::rejection::RawPathParamsRejection;
use axum::extract::{RawPathParams, Request, State};
use axum::response::IntoResponse;
use axum::routing::{MethodFilter, on};
use axum::{Json, Router};
use hyper::HeaderMap;
use kassa_contract::request::Op::{self, *};
use kassa_contract::request::OpKind;
use std::sync::Arc;
use strum::IntoEnumIterator;
use utoipa::openapi::{HttpMethod, Object, OpenApi};

/// The routes for shops, and the document that describes them.
#[derive(Default)]
pub struct Contract {
    pub routes: Router<Arc<Shop>>,
    pub document: Document,
}

#[must_use]
pub fn contract() -> Contract {
    let mut contract = Contract::default();
    OpKind::iter().for_each(|kind| add_routes(&mut contract, kind));
    contract
}

#[expect(clippy::too_many_lines, reason = "it is a table, with a row for each operation")]
#[rustfmt::skip]
fn add_routes(shop: &mut Contract, kind: OpKind) {
    match kind {
        OpKind::CreateOrder => shop.post("/orders/create/{user_id}", CreateOrder)
            .gives::<OrderNamed>("Create an empty order for a user.", &[]),
        OpKind::RemoveOrder => shop.delete("/orders/remove/{order_id}", RemoveOrder)
            .gives::<OrderNamed>("Remove an order that is not paid.", &[OrderNotFound, OrderPaid]),
        OpKind::AddItem => {
            let refusals = &[OrderNotFound, ItemNotFound, OrderPaid, OrderFull, NoPrice, BadQuery, BadBody];
            let one = |(order, item)| AddItem { order, item, units: 1 };
            shop.post("/orders/addItem/{order_id}/{item_id}", one)
                .gives::<Order>("Add one unit of an item.", refusals);
            let many = |(order, item, Quantity(units))| AddItem { order, item, units };
            shop.post("/orders/addItem/{order_id}/{item_id}/{quantity}", many)
                .gives::<Order>("Add units of an item.", refusals);
        }
        OpKind::RemoveItem => {
            let refusals = &[OrderNotFound, ItemNotFound, OrderPaid, BadQuery, BadBody];
            let one = |(order, item)| RemoveItem { order, item, units: 1 };
            shop.delete("/orders/removeItem/{order_id}/{item_id}", one)
                .gives::<Order>("Take out one unit of an item.", refusals);
            let many = |(order, item, Quantity(units))| RemoveItem { order, item, units };
            shop.delete("/orders/removeItem/{order_id}/{item_id}/{quantity}", many)
                .gives::<Order>("Take out units of an item, newest first.", refusals);
        }
        OpKind::FindOrder => shop.get("/orders/find/{order_id}", FindOrder)
            .gives::<Order>("Show an order.", &[OrderNotFound]),
        OpKind::Checkout => {
            shop.post("/orders/checkout/{order_id}", Checkout).gives::<CheckedOut>(
                "Sell the items of an order and charge its user, all or nothing.",
                &[OrderNotFound, ItemNotFound, UserNotFound, OutOfStock, InsufficientCredit, PaymentMismatch, NotForSale],
            );
            shop.post_checkouts("/orders/checkout_many/{order_ids}")
                .gives::<Checkouts>("Check out up to 128 orders. Each is paid or refused by itself.", &[]);
        }
        OpKind::LoadOrders => shop.post(
            "/orders/batch_init/{n}/{n_items}/{n_users}/{item_price}",
            |(BatchSize(n), BatchSize(n_items), BatchSize(n_users), item_price)| {
                LoadOrders { n, n_items, n_users, item_price }
            },
        ).gives::<Loaded>("Replace the orders 0 to n-1 by new ones of two random units each.", &[NotATestCluster]),

        OpKind::CreateItem => shop.post("/stock/item/create/{price}", CreateItem)
            .gives::<ItemNamed>("Create an item without stock.", &[]),
        OpKind::FindItem => shop.get("/stock/find/{item_id}", FindItem)
            .gives::<Item>("Show price and stock of an item.", &[ItemNotFound, NoPrice]),
        OpKind::AddStock => shop
            .post("/stock/add/{item_id}/{amount}", |(item, Units(units))| AddStock { item, units })
            .gives::<Stock>("Add units.", &[ItemNotFound]),
        OpKind::SubtractStock => shop
            .post("/stock/subtract/{item_id}/{amount}", |(item, Units(units))| SubtractStock { item, units })
            .gives::<Stock>("Take units away.", &[ItemNotFound, OutOfStock]),
        OpKind::LoadItems => shop.post(
            "/stock/batch_init/{n}/{starting_stock}/{item_price}",
            |(BatchSize(n), Units(stock), price)| LoadItems { n, stock, price },
        ).gives::<Loaded>("Replace the items 0 to n-1 by new ones.", &[NotATestCluster]),

        OpKind::CreateUser => shop.post("/payment/create_user", |()| CreateUser)
            .gives::<UserNamed>("Create a user without credit.", &[]),
        OpKind::FindUser => shop.get("/payment/find_user/{user_id}", FindUser)
            .gives::<Credit>("Show a user's credit.", &[UserNotFound]),
        OpKind::AddFunds => shop
            .post("/payment/add_funds/{user_id}/{amount}", |(user, amount)| AddFunds { user, amount })
            .gives::<Funds>("Add credit.", &[UserNotFound]),
        OpKind::Pay => shop.post("/payment/pay/{user_id}/{amount}", |(user, amount)| Pay { user, amount })
            .gives::<Credit>("Take credit.", &[UserNotFound, InsufficientCredit]),
        OpKind::PayOrder => shop.post(
            "/payment/pay/{user_id}/{order_id}/{amount}",
            |(user, order, amount)| PayOrder { user, order, amount },
        ).gives::<Credit>(
            "Pay for an order before its checkout.",
            &[OrderNotFound, UserNotFound, InsufficientCredit, OrderPaid, PaymentMismatch],
        ),
        OpKind::CancelPayment => shop
            .post("/payment/cancel/{user_id}/{order_id}", |(user, order)| CancelPayment { user, order })
            .gives::<Credit>("Refund what a user paid for an order.", &[UserNotFound, OrderNotFound, PaymentNotFound]),
        OpKind::PaymentStatus => {
            let (path, op) = ("/payment/status/{user_id}/{order_id}", |(user, order)| Op::PaymentStatus { user, order });
            shop.get(path, op).gives::<PaymentStatus>("Whether a user has paid for an order.", &[OrderNotFound]);
            shop.post(path, op).gives::<PaymentStatus>("The same as with GET.", &[OrderNotFound]);
        }
        OpKind::LoadUsers => shop
            .post("/payment/batch_init/{n}/{starting_money}", |(BatchSize(n), credit)| LoadUsers { n, credit })
            .gives::<Loaded>("Replace the users 0 to n-1 by new ones.", &[NotATestCluster]),

        OpKind::Ledger => lists::ROUTES.into_iter().for_each(|(path, read, name)| shop.get_ledger(path, read, name)),
        OpKind::V1 => v1::Routes { router: &mut shop.routes, document: &mut shop.document }.add_all(),

        // The routes above make these operations: for a request with a token, and for a read of items or customers by id.
        OpKind::Attributed | OpKind::Lookup => {}
        // These operations have no route for shops. The operators' port serves them.
        OpKind::Replace | OpKind::Scale | OpKind::Forget | OpKind::BackedUp => {}
    }
}

/// The OpenAPI document.
#[must_use]
pub fn document() -> OpenApi {
    contract().document.finish()
}

/// Makes an operation from a path's parameters. As a trait object, it lets all routes share one compiled handler.
type Parse = dyn Fn(&RawPathParams) -> Result<Op, Problem> + Sync;

/// Builds a route's parser, which reads the path's parameters and passes them to `op`. The parser is leaked to get a `'static`
/// reference. That costs no memory, because no `op` captures any data, so the closure has size zero.
fn parser<A: Arguments>(op: impl Fn(A) -> Op + Sync + 'static) -> &'static Parse {
    Box::leak(Box::new(move |path: &RawPathParams| A::parse(&mut path.iter()).map(&op)))
}

impl Contract {
    fn get<A: Arguments>(
        &mut self,
        path: &'static str,
        op: impl Fn(A) -> Op + Sync + 'static,
    ) -> Operation<'_> {
        self.on(MethodFilter::GET, HttpMethod::Get, path, parser(op), A::schemas())
    }

    fn post<A: Arguments>(
        &mut self,
        path: &'static str,
        op: impl Fn(A) -> Op + Sync + 'static,
    ) -> Operation<'_> {
        self.on(MethodFilter::POST, HttpMethod::Post, path, parser(op), A::schemas())
    }

    fn delete<A: Arguments>(
        &mut self,
        path: &'static str,
        op: impl Fn(A) -> Op + Sync + 'static,
    ) -> Operation<'_> {
        self.on(MethodFilter::DELETE, HttpMethod::Delete, path, parser(op), A::schemas())
    }

    fn get_ledger(&mut self, path: &'static str, read: lists::Read, name: &str) {
        let answer = async move |State(shop): State<Arc<Shop>>,
                                 headers: HeaderMap,
                                 key: Result<Key, Problem>,
                                 taken: lists::Taken| {
            let timer = shop.request_metrics().begin(path);
            let answer = match shop.gate.check(&headers, Right::View).and(key) {
                Ok(_) => {
                    shop.read(read.cost(&taken), || read.answer(&shop.handle, taken)).await.into_response()
                }
                Err(problem) => problem.into_response(),
            };
            timer.answered(answer.status());
            answer
        };
        self.routes = std::mem::take(&mut self.routes).route(path, on(MethodFilter::GET, answer));
        read.describe(&mut self.document, path, name);
    }

    fn post_checkouts(&mut self, path: &'static str) -> Operation<'_> {
        let answer = async |State(shop): State<Arc<Shop>>,
                            args: Result<Args<OrderIds>, Problem>,
                            headers: HeaderMap| {
            let args = shop.gate.check(&headers, Right::Shop).and(args);
            let (keys, orders) = args
                .and_then(|Args(OrderIds(orders))| Ok((Key::of_checkouts(&headers, &orders)?, orders)))
                .inspect_err(|problem| {
                    shop.request_metrics().begin(request_metrics::CHECKOUT).answered(problem.code.status())
                })?;
            shop.check_out(&orders, keys).await.map(Json)
        };
        self.routes = std::mem::take(&mut self.routes).route(path, on(MethodFilter::POST, answer));
        self.document.operation(HttpMethod::Post, path, OrderIds::schemas())
    }

    fn on(
        &mut self,
        filter: MethodFilter,
        method: HttpMethod,
        path: &'static str,
        parse: &'static Parse,
        schemas: Vec<Object>,
    ) -> Operation<'_> {
        let route = request_metrics::route(path);
        let right = if route.ends_with("/batch_init") { Right::Load } else { Right::Shop };
        let is_edit = stray_quantity::is_edit(path);
        let answer = async move |State(shop): State<Arc<Shop>>,
                                 key: Result<Key, Problem>,
                                 args: Result<RawPathParams, RawPathParamsRejection>,
                                 request: Request| {
            let timer = shop.request_metrics().begin(route);
            let caller = shop.gate.identify(request.headers(), right).and_then(|actor| Ok((actor, key?)));
            let op = args.map_err(Problem::from).and_then(|args| {
                if is_edit {
                    stray_quantity::check(&request, &args)?;
                }
                parse(&args)
            });
            drop(request);
            let op = match op {
                // The box keeps this future small for all other operations.
                Ok(op) if op.is_load() && caller.is_ok() => {
                    Box::pin(test_data::check_batch(&shop)).await.map(|()| op)
                }
                op => op,
            };
            let answer = match (caller, op) {
                (Ok((actor, key)), Ok(op)) => {
                    shop.ask(actor.iter().fold(op, Op::with_actor), key).await.into_response()
                }
                (Err(problem), _) | (_, Err(problem)) => problem.into_response(),
            };
            timer.answered(answer.status());
            answer
        };
        self.routes = std::mem::take(&mut self.routes).route(path, on(filter, answer));
        self.document.operation(method, path, schemas)
    }
}

#[cfg(test)]
mod tests;
