//! The console's look-up of one order, user or item: its state as a shop would read it, where it is stored, and its history.
//!
//! Amounts are text here, since JavaScript would round them.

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
use std::sync::Arc;
use std::time::Duration;

/// How long a lookup waits for the state of an order, user or item. The wait is short, so that if the shard is down, the operator
/// still soon sees which pods hold that shard.
const LOOKUP_WAIT: Duration = Duration::from_secs(3);

pub type All = State<Arc<Cluster>>;

#[derive(Serialize)]
struct Found {
    state: Value,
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
    let (state, problem) = if exists && let Some(account) = extended_account(all, &entity).await {
        (account_state(account), None)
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
        (json!({"stock": stock.to_string(), "price": price.to_string()}), None)
    } else if let Outcome::Refused(Refusal::OrderNotFound(id)) = read {
        let why = format!("there is no order \"{id}\": if that is your shop's own id, name its customer too");
        (json!({}), Some(why.into()))
    } else {
        (json!({}), outcome::tell(read).err().map(|problem| problem.detail))
    };
    Found { state, problem, located: all.locate(entity).await }
}

/// Reads the account of a user or an item. Returns it only if it has data that the routes before `/v1` cannot show, such as
/// currencies or locations.
async fn extended_account(all: &Cluster, entity: &Entity) -> Option<ItemOrCustomer> {
    let (module, id) = match entity {
        Entity::Item(ItemId(id)) => (Module::Stock, id),
        Entity::User(UserId(id)) => (Module::Payment, id),
        Entity::Order(_) => return None,
    };
    let pod = Pod::new(&all.sources.handle, LOOKUP_WAIT).ok()?;
    let account = pages::find(&pod, module, std::slice::from_ref(id)).await.ok()?.pop()?;
    account.is_extended().then(|| account.into())
}

fn account_state(account: ItemOrCustomer) -> Value {
    let list = |amounts: BTreeMap<String, String>| {
        amounts.iter().map(|(currency, amount)| format!("{amount} {currency}")).collect::<Vec<_>>().join(", ")
    };
    match account {
        ItemOrCustomer::Customer(it) => json!({"credit": it.balance, "balances": list(it.balances)}),
        ItemOrCustomer::Item(it) => {
            let locations: Vec<_> =
                it.locations.iter().map(|(id, at)| format!("{} at {id}", at.available)).collect();
            json!({
                "stock": it.available.to_string(),
                "committed": it.committed.to_string(),
                "locations": locations.join(", "),
                "price": if it.has_price { it.price } else { String::new() },
                "prices": list(it.prices),
                "for sale": if it.for_sale { "yes" } else { "no" },
            })
        }
    }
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
    match read {
        Ok(order) => Found { state: state(order), problem: None, located },
        Err(problem) => Found { state: json!({}), problem: Some(problem.detail), located },
    }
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
