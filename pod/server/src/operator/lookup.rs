//! The console's look-up of one order, user or item: its state as a shop would read it, where it is stored, and its history.
//!
//! Amounts and counts are text here, since JavaScript would round them.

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
use kassa_contract::orders::{Locator, Order, OrderName, Ref, Refund, Shipment};
use kassa_contract::request::{Answer, ItemId, Op, OrderId, Outcome, Refusal, Request, UserId};
use kassa_contract::v1::{V1Answer, V1Op};
use kassa_node::Reply;
use kassa_node::locate::{Entity, Located};
use kassa_protocols::ids::{Module, OpId};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::iter::once;
use std::sync::Arc;
use std::time::Duration;

/// How long a lookup waits for the state of an order, user or item. The wait is short, so that if the shard is down, the operator
/// still soon sees which pods hold that shard.
const LOOKUP_WAIT: Duration = Duration::from_secs(3);

pub type All = State<Arc<Cluster>>;

#[derive(Serialize)]
struct Found {
    state: Value,
    /// An item's counts at each location. Its `state` has their sums.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    locations: Vec<Value>,
    problem: Option<Cow<'static, str>>,
    located: Option<Located>,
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

/// Looks up an order or a cart. With `?customer=`, `id` is the id that the shop chose for a `/v1` order. Otherwise `id` is the
/// `ref` that kassa assigned to such an order, or the id of a cart.
async fn order(
    State(all): All,
    Args(id): Args<OrderId>,
    owner: Result<Query<Owner>, QueryRejection>,
) -> Result<Json<Found>, Problem> {
    let Query(Owner { customer }) = owner.map_err(|why| Problem::new(Code::BadQuery, why.body_text()))?;
    let locator = match customer {
        Some(customer) => {
            let customer = <UserId as Argument>::parse(&customer)
                .map_err(|(code, wrong)| Problem::new(code, format!("customer {wrong}")))?;
            Some(Locator::Name(OrderName { customer, id: id.clone() }))
        }
        None => Ref::parse(id.as_str()).map(Locator::Ref),
    };
    Ok(Json(match locator {
        Some(locator) => find_placed(&all, locator).await,
        None => find(&all, Entity::Order(id)).await,
    }))
}

async fn ask(all: &Cluster, op: Op) -> Reply {
    all.sources.handle.ask_for_reply(Request::new(op, OpId(rand::random())), LOOKUP_WAIT).await
}

/// Looks up a cart, a user or an item.
async fn find(all: &Cluster, entity: Entity) -> Found {
    let op = match entity.clone() {
        Entity::Order(id) => Op::FindOrder(id),
        Entity::User(id) => Op::FindUser(id),
        Entity::Item(id) => Op::FindItem(id),
    };
    let Reply { outcome: read, is_stale } = ask(all, op).await;
    // A `V1` refusal also means that the item exists. `FindItem` serves the routes that predate `/v1` and know no currencies, so
    // it refuses an item whose prices all name a currency.
    let exists = matches!(read, Outcome::Done(_) | Outcome::Refused(Refusal::V1(_)));
    let account = if exists { account(all, &entity).await } else { Ok(None) };
    let mut locations = Vec::new();
    let (state, problem) = if let Err(problem) = account {
        (json!({}), Some(problem.detail))
    } else if let Ok(Some(ItemOrCustomer::Item(item))) = account {
        locations = units(&item).map(|(id, at)| with_counts(json!({"location": id}), &[at])).collect();
        (item_state(&item), None)
    } else if let Ok(Some(ItemOrCustomer::Customer(it))) = account
        && !it.balances.is_empty()
    {
        (json!({"credit": it.balance, "balances": amounts(&it.balances)}), None)
    } else if let Outcome::Done(Answer::Order(it)) = read {
        let items: Vec<String> = it.items.iter().map(|(item, units)| format!("{units} × {item}")).collect();
        let paid = if it.paid { "yes" } else { "no" };
        (
            json!({"user": it.user, "paid": paid, "items": items.join(", "), "total": it.total_cost.to_string()}),
            is_stale.then(|| "the order's owner did not answer: this copy may be out of date".into()),
        )
    } else if let Outcome::Done(Answer::User { credit, .. }) = read {
        (json!({"credit": credit.to_string()}), None)
    } else if let Outcome::Done(Answer::Item { stock, price, .. }) = read {
        (json!({"available": stock.to_string(), "price": price.to_string()}), None)
    } else if let Outcome::Refused(Refusal::OrderNotFound(id)) = read {
        let why = format!("there is no order \"{id}\": if that is your shop's own id, name its customer too");
        (json!({}), Some(why.into()))
    } else {
        (json!({}), outcome::tell(read).err().map(|problem| problem.detail))
    };
    Found { state, locations, problem, located: all.locate(entity).await }
}

/// Reads the account of a user or an item, which has what the routes before `/v1` cannot show, such as holds, currencies and
/// locations. A cluster without a ledger has no accounts.
async fn account(all: &Cluster, entity: &Entity) -> Result<Option<ItemOrCustomer>, Problem> {
    let (module, id) = match entity {
        Entity::Item(ItemId(id)) => (Module::Stock, id),
        Entity::User(UserId(id)) => (Module::Payment, id),
        Entity::Order(_) => return Ok(None),
    };
    let Ok(pod) = Pod::new(&all.sources.handle, LOOKUP_WAIT) else { return Ok(None) };
    Ok(pages::find(&pod, module, std::slice::from_ref(id)).await?.pop().map(Into::into))
}

fn amounts(by_currency: &BTreeMap<String, String>) -> String {
    by_currency.iter().map(|(currency, amount)| format!("{amount} {currency}")).collect::<Vec<_>>().join(", ")
}

/// The names of the counts, as in `/v1`.
const COUNTS: [&str; 5] = ["available", "reserved", "held", "committed", "on_hand"];
type Counts = [u64; COUNTS.len()];

/// The counts of each location, first those of the unnamed one, whose id is empty.
fn units(item: &shapes::Item) -> impl Iterator<Item = (&str, Counts)> {
    let named = item.locations.iter();
    once(("", [item.available, item.reserved, item.held, item.committed, item.on_hand])).chain(
        named.map(|(id, at)| (id.as_str(), [at.available, at.reserved, at.held, at.committed, at.on_hand])),
    )
}

/// Adds to `object` each count's sum over `locations`.
fn with_counts(mut object: Value, locations: &[Counts]) -> Value {
    for (at, name) in COUNTS.into_iter().enumerate() {
        object[name] = locations.iter().map(|counts| u128::from(counts[at])).sum::<u128>().to_string().into();
    }
    object
}

fn item_state(item: &shapes::Item) -> Value {
    let state = json!({
        "price": if item.has_price { item.price.as_str() } else { "" },
        "prices": amounts(&item.prices),
        "for sale": if item.for_sale { "yes" } else { "no" },
    });
    with_counts(state, &units(item).map(|(_, counts)| counts).collect::<Vec<_>>())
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
    let located = located.map(|it| Located { history: read.as_ref().map(history).unwrap_or_default(), ..it });
    let (state, problem) = match read {
        Ok(order) => (state(order), None),
        Err(problem) => (json!({}), Some(problem.detail)),
    };
    Found { state, locations: Vec::new(), problem, located }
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
    Err(outcome::tell(read).err().filter(|_| is_refused).unwrap_or_else(silent))
}

fn state(order: Order) -> Value {
    let order = shapes::Order::from(order);
    let line = |it: &shapes::OrderLine| format!("{} × {} at {}", it.quantity, it.sku, it.unit_price);
    let mut state = json!({
        "customer": order.customer,
        "id": order.id,
        "ref": order.r#ref,
        "state": order.state,
        "payment": order.payment.unwrap_or_default(),
        "reference": order.reference.unwrap_or_default(),
        "items": order.lines.iter().map(line).collect::<Vec<_>>().join(", "),
        "discount": order.discount,
        "total": order.total,
        "refunded": order.refunded,
    });
    let optional = [
        ("expires", order.expires_at),
        ("tax", order.currency.as_ref().map(|_| order.tax.to_string())),
        ("currency", order.currency),
        ("fulfilment", order.fulfilment.map(str::to_owned)),
        ("replaces", order.replaces),
        ("replaced by", order.replaced_by),
    ];
    for (name, value) in optional.into_iter().filter(|(_, value)| value.is_some()) {
        state[name] = value.into();
    }
    state
}

/// Lists the order's creation, capture, shipments, refunds and corrections, oldest first.
///
/// The release or expiry of a hold is left out, because only the ledger records its time. The same goes for a capture that was
/// made before the cluster reached level 3.
fn history(order: &Order) -> Vec<String> {
    let mut events = vec![(order.created_at, "created".to_owned())];
    events.extend(order.captured_at.map(|time| (time, "captured".to_owned())));
    for Shipment { id, time, tracking, voided, .. } in &order.shipments {
        events.push((*time, format!("shipment {id}")));
        events
            .extend(tracking.iter().map(|it| (it.time, format!("shipment {id} tracked: {}", it.reference))));
        events.extend(voided.iter().map(|it| (it.time, format!("shipment {id} voided: {}", it.reason))));
    }
    for Refund { id, time, amount, reason, settled, voided, .. } in &order.refunds {
        let kind = if *settled { "settled refund" } else { "refund" };
        events.push((*time, format!("{kind} {id} of {amount}: {reason}")));
        events.extend(voided.iter().map(|it| (it.time, format!("{kind} {id} voided: {}", it.reason))));
    }
    events.sort_by_key(|(time, _)| *time);
    events.into_iter().map(|(time, what)| format!("{}: {what}", shapes::time(time))).collect()
}
