//! The console's look-up of one order, cart, customer or item: what `/v1` shows of it, and where it is stored. The page puts that
//! into words.

use super::cluster::Cluster;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::routing::get;
use axum::{Json, Router};
use kassa_api::arguments::{Args, Argument};
use kassa_api::outcome;
use kassa_api::problem::{Code, Problem};
use kassa_api::v1::Pod;
use kassa_books::shapes::ItemOrCustomer;
use kassa_books::{pages, shapes};
use kassa_contract::orders::{Locator, Order, OrderName, Ref};
use kassa_contract::request::{Answer, ItemId, Op, OrderId, Outcome, Refusal, Request, UserId};
use kassa_contract::v1::{V1Answer, V1Op};
use kassa_node::Reply;
use kassa_node::locate::{Entity, Located};
use kassa_protocols::ids::{Module, OpId};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How long a lookup waits for the state of an order, customer or item. The wait is short, so that if the shard is down, the operator
/// still soon sees which pods hold that shard.
const LOOKUP_WAIT: Duration = Duration::from_secs(3);

pub type All = State<Arc<Cluster>>;

#[derive(Default, Serialize)]
struct Found {
    #[serde(flatten)]
    shape: Option<Shape>,
    /// What has no shape in `/v1`: a cart, or an account of a cluster without `/v1`. It is text, since JavaScript would round it.
    state: BTreeMap<&'static str, String>,
    problem: Option<Cow<'static, str>>,
    /// Whether the `problem` is due to an outage, after which the page asks again.
    is_outage: bool,
    located: Option<Located>,
    #[serde(skip)]
    is_absent: bool,
}

/// Each has a key of its own, so that a page of another release shows nothing of it, rather than something wrong.
#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
enum Shape {
    Order(Box<shapes::Order>),
    Item(shapes::Item),
    Customer(shapes::Customer),
}

impl From<Shape> for Found {
    fn from(shape: Shape) -> Self {
        Self { shape: Some(shape), ..Self::default() }
    }
}

impl From<Problem> for Found {
    fn from(problem: Problem) -> Self {
        let is_absent = matches!(
            problem.code,
            Code::OrderNotFound | Code::UserNotFound | Code::UpgradeNeeded | Code::NotSupported
        );
        let is_outage = problem.code.is_passing() || problem.code == Code::OutcomeUnknown;
        Self { problem: Some(problem.detail), is_outage, is_absent, ..Self::default() }
    }
}

/// The query string of an order lookup. An order id that the shop chose is unique only per customer, so the customer must be
/// given too.
#[derive(Deserialize)]
struct Owner {
    customer: Option<String>,
}

pub fn routes() -> Router<Arc<Cluster>> {
    let user = async |State(all): All, Args(id): Args<UserId>| Json(find(&all, Entity::User(id)).await);
    let item = async |State(all): All, Args(id): Args<ItemId>| Json(find(&all, Entity::Item(id)).await);
    Router::new()
        .route("/lookup/order/{order_id}", get(order))
        .route("/lookup/user/{user_id}", get(user))
        .route("/lookup/item/{item_id}", get(item))
}

/// Looks up an order or a cart. `id` is the first of these that exists: the id that the shop chose for an order of the `customer`,
/// the `ref` that kassa assigned to an order, or the id of a cart.
async fn order(
    State(all): All,
    Args(id): Args<OrderId>,
    owner: Result<Query<Owner>, QueryRejection>,
) -> Result<Json<Found>, Problem> {
    let Query(Owner { customer }) = owner.map_err(|why| Problem::new(Code::BadQuery, why.body_text()))?;
    let customer = customer.map(|customer| <UserId as Argument>::parse(&customer)).transpose();
    let customer = customer.map_err(|(code, wrong)| Problem::new(code, format!("customer {wrong}")))?;
    let name = customer.map(|customer| Locator::Name(OrderName { customer, id: id.clone() }));
    let mut first_miss = None;
    for locator in name.into_iter().chain(Ref::parse(id.as_str()).map(Locator::Ref)) {
        let found = find_placed(&all, locator).await;
        if !found.is_absent {
            return Ok(Json(found));
        }
        first_miss.get_or_insert(found);
    }
    let cart = find(&all, Entity::Order(id)).await;
    Ok(Json(first_miss.filter(|_| cart.state.is_empty()).unwrap_or(cart)))
}

async fn ask(all: &Cluster, op: Op) -> Reply {
    all.sources.handle.ask_for_reply(Request::new(op, OpId(rand::random())), LOOKUP_WAIT).await
}

/// Looks up a cart, a customer or an item.
async fn find(all: &Cluster, entity: Entity) -> Found {
    let found = match read_account(all, &entity).await {
        Ok(Some(ItemOrCustomer::Item(item))) => Shape::Item(item).into(),
        Ok(Some(ItemOrCustomer::Customer(customer))) => Shape::Customer(customer).into(),
        Ok(None) => read_state(all, entity.clone()).await,
        Err(problem) => problem.into(),
    };
    Found { located: all.locate(entity).await, ..found }
}

/// `None` for a cart, for an unknown id, and in a cluster without a ledger.
async fn read_account(all: &Cluster, entity: &Entity) -> Result<Option<ItemOrCustomer>, Problem> {
    let (module, id) = match entity {
        Entity::Item(ItemId(id)) => (Module::Stock, id),
        Entity::User(UserId(id)) => (Module::Payment, id),
        Entity::Order(_) => return Ok(None),
    };
    let Ok(pod) = Pod::new(&all.sources.handle, LOOKUP_WAIT) else { return Ok(None) };
    Ok(pages::find(&pod, module, std::slice::from_ref(id)).await?.pop().map(Into::into))
}

/// Reads what the routes before `/v1` show.
async fn read_state(all: &Cluster, entity: Entity) -> Found {
    let op = match entity {
        Entity::Order(id) => Op::FindOrder(id),
        Entity::User(id) => Op::FindUser(id),
        Entity::Item(id) => Op::FindItem(id),
    };
    let Reply { outcome: read, is_stale } = ask(all, op).await;
    let (state, problem) = if let Outcome::Done(Answer::Order(it)) = read {
        let items: Vec<String> = it.items.iter().map(|(item, units)| format!("{units} × {item}")).collect();
        let state = [
            ("user", it.user.to_string()),
            ("paid", if it.paid { "yes" } else { "no" }.to_owned()),
            ("items", items.join(", ")),
            ("total", it.total_cost.to_string()),
        ];
        (
            state.into(),
            is_stale.then(|| "the cart's owner did not answer: this copy may be out of date".into()),
        )
    } else if let Outcome::Done(Answer::User { credit, .. }) = read {
        ([("credit", credit.to_string())].into(), None)
    } else if let Outcome::Done(Answer::Item { stock, price, .. }) = read {
        ([("available", stock.to_string()), ("price", price.to_string())].into(), None)
    } else if let Outcome::Refused(Refusal::OrderNotFound(id)) = read {
        let why = format!("there is no order \"{id}\": if that is your shop's own id, name its customer too");
        (BTreeMap::new(), Some(why.into()))
    } else if let Outcome::Refused(Refusal::UserNotFound(id)) = read {
        (BTreeMap::new(), Some(format!("there is no customer \"{id}\"").into()))
    } else {
        return outcome::tell(read, &all.sources.handle).err().map(Found::from).unwrap_or_default();
    };
    Found { state, problem, is_outage: is_stale, ..Found::default() }
}

/// Looks up an order of `/v1`, which is stored with its customer.
async fn find_placed(all: &Cluster, locator: Locator) -> Found {
    let read = read_placed(all, locator.clone()).await;
    let customer = match (&read, locator) {
        (Ok(order), _) => Some(order.name.customer.clone()),
        (Err(_), Locator::Name(name)) => Some(name.customer),
        (Err(_), Locator::Ref(_)) => None,
    };
    let located = match customer {
        Some(customer) => all.locate(Entity::User(customer)).await,
        None => None,
    };
    let found = read.map_or_else(Found::from, |order| Shape::Order(Box::new(order.into())).into());
    // The shard's log has the history of the customer, and not of this order.
    Found { located: located.map(|it| Located { history: Vec::new(), ..it }), ..found }
}

async fn read_placed(all: &Cluster, locator: Locator) -> Result<Order, Problem> {
    // `Pod::new` fails if the cluster level is too low for `/v1`. Call it first, so that older pods are not sent an operation
    // that they do not know.
    let pod = Pod::new(&all.sources.handle, LOOKUP_WAIT)?;
    let read = ask(all, Op::V1(V1Op::FindOrder(locator).into())).await.outcome;
    if let Outcome::Done(Answer::V1(answer)) = &read {
        match &**answer {
            V1Answer::Order(order) => return Ok(order.clone()),
            V1Answer::LargeOrder(name) => return Ok(pages::order(&pod, name).await?),
            V1Answer::Account(_) | V1Answer::Adjusted(_) => unreachable!("the answer is an order"),
        }
    }
    let silent =
        || Problem::new(Code::Unavailable, "the order's shard did not answer in time: try again soon");
    let is_refused = matches!(read, Outcome::Refused(_));
    Err(outcome::tell(read, &all.sources.handle).err().filter(|_| is_refused).unwrap_or_else(silent))
}
