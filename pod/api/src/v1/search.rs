//! `GET /v1/orders`, which finds the orders of all customers.

use super::pod::Pod;
use super::query::{self, Query};
use crate::arguments::Argument;
use crate::problem::Problem;
use jiff::Timestamp;
use kassa_books::search;
use kassa_books::shapes::{List, Order, ledger_time};
use kassa_contract::ledger::LedgerTime;
use kassa_contract::level::Level;
use kassa_contract::request::ItemId;
use kassa_contract::search::{Awaited, OrderSearch};
use kassa_contract::v1::{TEXT_BYTES_MAX, check_id};
use utoipa::openapi::schema::{KnownFormat, ObjectBuilder, Schema, SchemaFormat, Type};

pub const PARAMETERS: &[&str] = &[
    "limit",
    "cursor",
    "id",
    "reference",
    "state",
    "fulfilment",
    "from",
    "to",
    "sku",
    "order",
    "outstanding",
];

pub async fn answer(pod: &Pod, wanted: &OrderSearch, paging: &Query) -> Result<List<Order>, Problem> {
    let page = search::find_orders(pod, wanted, paging.cursor.as_deref(), paging.limit).await?;
    Ok(List { truncated: page.truncated, ..List::new(page.data.into_iter().map(Order::from), page.cursor) })
}

/// Also returns the cluster level that the parameters need. As with the fields of a body, `order` counts even with its default value.
pub fn parse(text: &str) -> Result<(OrderSearch, Query, Level), Problem> {
    let (mut wanted, mut paging) = (OrderSearch::default(), Query::first_page());
    let names = query::for_each(text, PARAMETERS, &[], &mut |name, value| match name {
        "limit" | "cursor" => paging.take(name, value),
        _ => add_condition(&mut wanted, name, value),
    })?;
    let filter = &wanted.filter;
    if filter.to.is_some() && filter.to < filter.from {
        return Err(query::bad("to", "is before `from`: swap the two"));
    } else if wanted.sku.is_some() && filter.awaits.is_none() {
        return Err(query::bad("sku", "finds only open orders: add `state=held` or `fulfilment=open`"));
    } else if wanted.is_outstanding && filter.awaits == Some(Awaited::Payment) {
        return Err(query::bad(
            "outstanding",
            "finds only paid orders, and no holds: send either this or `state`",
        ));
    }
    let level = if names.iter().any(|name| name == "order") { Level::CORRECTIONS } else { Level::COMMERCE };
    let level = level.max(wanted.level());
    Ok((wanted, paging, level))
}

fn add_condition(wanted: &mut OrderSearch, name: &str, value: &str) -> Result<(), String> {
    let filter = &mut wanted.filter;
    match (name, value) {
        (_, "") => return Err("is empty: send a value, or leave the parameter out".to_owned()),
        ("id", _) => filter.id = Some(check_id(value).map(|()| value.into())?),
        ("reference", _) if value.len() > TEXT_BYTES_MAX => {
            return Err(format!("is over {TEXT_BYTES_MAX} bytes long, and no order's reference is"));
        }
        ("reference", _) => filter.reference = Some(value.to_owned()),
        ("state", "held") | ("fulfilment", "open") if filter.awaits.is_some() => {
            return Err(
                "asks for holds with units to ship, and there are none: send either `state` or `fulfilment`"
                    .to_owned(),
            );
        }
        ("state", "held") => filter.awaits = Some(Awaited::Payment),
        ("state", _) => return Err("is not `held`, the only state by which orders can be found".to_owned()),
        ("fulfilment", "open") => filter.awaits = Some(Awaited::Shipment),
        ("fulfilment", _) => {
            return Err("is not `open`, which finds the orders with units to ship, partly shipped ones too"
                .to_owned());
        }
        ("outstanding", "nonzero") => wanted.is_outstanding = true,
        ("outstanding", _) => {
            return Err(
                "is not `nonzero`, which finds the orders on which the customer or the shop owes money"
                    .to_owned(),
            );
        }
        ("sku", _) => wanted.sku = Some(check_id(value).map(|()| value.into())?),
        ("order", "newest" | "oldest") => wanted.oldest_first = value == "oldest",
        ("order", _) => return Err("is neither `newest` nor `oldest`".to_owned()),
        ("from", _) => filter.from = Some(parse_time(value)?),
        _ => filter.to = Some(parse_time(value)?),
    }
    Ok(())
}

/// Parses a time that bounds a search, and rounds it up to a whole millisecond. An order's `created_at` is in whole
/// milliseconds, so an order is before the rounded time exactly if it is before the given time.
fn parse_time(text: &str) -> Result<LedgerTime, &'static str> {
    let wrong = "is not a time such as 2026-03-01T09:30:00Z; in a zone, write `+` as %2B";
    let time: Timestamp = text.parse().map_err(|_| wrong)?;
    Ok(LedgerTime(ledger_time(time).0 + u64::from(time.subsec_nanosecond() % 1_000_000 > 0)))
}

/// A parameter's description and schema for the OpenAPI document.
pub fn describe(name: &str) -> (&'static str, Schema) {
    let text = || ObjectBuilder::new().schema_type(Type::String);
    let time = || text().format(Some(SchemaFormat::KnownFormat(KnownFormat::DateTime))).into();
    match name {
        "id" => ("Only orders with this id, of any customer.", <ItemId as Argument>::schema().into()),
        "reference" => (
            "Only orders with this payment reference.",
            text().min_length(Some(1)).max_length(Some(TEXT_BYTES_MAX)).into(),
        ),
        "state" => {
            ("Only open holds. It cannot go with `fulfilment`.", text().enum_values(Some(["held"])).into())
        }
        "fulfilment" => (
            "Only orders with units to ship, partly shipped ones too.",
            text().enum_values(Some(["open"])).into(),
        ),
        "outstanding" => (
            "Only orders on which the customer or the shop owes money. It cannot go with `state`.",
            text().enum_values(Some(["nonzero"])).into(),
        ),
        "from" => ("Only orders that were created at or after this time.", time()),
        "to" => ("Only orders that were created before this time.", time()),
        "sku" => (
            "Only orders that hold units of this item, or have some left to ship. It needs `state` or `fulfilment`.",
            <ItemId as Argument>::schema().into(),
        ),
        "order" => (
            "Which orders come first. The default is `newest`.",
            text().enum_values(Some(["newest", "oldest"])).into(),
        ),
        _ => query::describe(name),
    }
}
