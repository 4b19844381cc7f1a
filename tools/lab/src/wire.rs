//! Operations as HTTP, and answers as outcomes: the contract as a client sees it.

#![expect(clippy::wildcard_enum_match_arm, reason = "the laboratory sends only some of the operations")]

mod v1;

use kassa_client::http::json_field;
use kassa_contract::money::Money;
use kassa_contract::request::{Answer, ItemId, Op, OrderId, OrderView, Outcome, Refusal, UserId};

/// Method and path of an operation.
///
/// # Panics
/// If the laboratory never sends that operation.
#[must_use]
pub fn request(op: &Op) -> (&'static str, String) {
    match op {
        Op::CreateOrder(user) => ("POST", format!("/orders/create/{user}")),
        Op::RemoveOrder(order) => ("DELETE", format!("/orders/remove/{order}")),
        Op::AddItem { order, item, units } => ("POST", format!("/orders/addItem/{order}/{item}/{units}")),
        Op::RemoveItem { order, item, units } => {
            ("DELETE", format!("/orders/removeItem/{order}/{item}/{units}"))
        }
        Op::FindOrder(order) => ("GET", format!("/orders/find/{order}")),
        Op::Checkout(order) => ("POST", format!("/orders/checkout/{order}")),
        Op::LoadOrders { n, n_items, n_users, item_price } => {
            ("POST", format!("/orders/batch_init/{n}/{n_items}/{n_users}/{item_price}"))
        }
        Op::CreateItem(price) => ("POST", format!("/stock/item/create/{price}")),
        Op::FindItem(item) => ("GET", format!("/stock/find/{item}")),
        Op::AddStock { item, units } => ("POST", format!("/stock/add/{item}/{units}")),
        Op::SubtractStock { item, units } => ("POST", format!("/stock/subtract/{item}/{units}")),
        Op::LoadItems { n, stock, price } => ("POST", format!("/stock/batch_init/{n}/{stock}/{price}")),
        Op::CreateUser => ("POST", "/payment/create_user".to_owned()),
        Op::FindUser(user) => ("GET", format!("/payment/find_user/{user}")),
        Op::AddFunds { user, amount } => ("POST", format!("/payment/add_funds/{user}/{amount}")),
        Op::Pay { user, amount } => ("POST", format!("/payment/pay/{user}/{amount}")),
        Op::PayOrder { user, order, amount } => ("POST", format!("/payment/pay/{user}/{order}/{amount}")),
        Op::CancelPayment { user, order } => ("POST", format!("/payment/cancel/{user}/{order}")),
        Op::PaymentStatus { user, order } => ("GET", format!("/payment/status/{user}/{order}")),
        Op::LoadUsers { n, credit } => ("POST", format!("/payment/batch_init/{n}/{credit}")),
        Op::Lookup(module, ids) => ("GET", v1::lookup_path(*module, ids)),
        Op::V1(op) => {
            let (method, path, _) = v1::request(op);
            (method, path)
        }
        _ => unreachable!("the laboratory does not send {op:?}"),
    }
}

/// The body of an operation's request, if it has one.
#[must_use]
pub fn body(op: &Op) -> Option<String> {
    if let Op::V1(op) = op { v1::request(op).2.map(|body| body.to_string()) } else { None }
}

/// What an answer means.
///
/// # Errors
/// Where the contract has no such answer to that question.
pub fn outcome(op: &Op, status: u16, body: &str) -> Result<Outcome, String> {
    let strange = || format!("{} {} was answered {status}: {}", request(op).0, request(op).1, body.trim());
    if matches!(op, Op::V1(_)) && matches!(status, 200 | 400..=409) {
        return v1::outcome(status, body).ok_or_else(strange);
    } else if matches!(op, Op::Lookup(..)) && matches!(status, 200 | 404) {
        return v1::accounts(status, body)
            .map(|shown| Outcome::Done(Answer::Accounts(shown)))
            .ok_or_else(strange);
    } else if status == 200 {
        return answer(op, body).map(Outcome::Done).ok_or_else(strange);
    }
    let refusal = match (status, json_field(body, "code").unwrap_or_default().as_str()) {
        (400, "bad_amount") => Refusal::BadAmount(json_field(body, "detail").unwrap_or_default()),
        (404, "order_not_found") => Refusal::OrderNotFound(op.order().ok_or_else(strange)?.clone()),
        (404, "item_not_found") => Refusal::ItemNotFound(named(body).ok_or_else(strange)?.into()),
        (404, "user_not_found") => Refusal::UserNotFound(named(body).unwrap_or_default().into()),
        (404, "payment_not_found") => Refusal::PaymentNotFound,
        (409, "out_of_stock") => Refusal::OutOfStock(json_field(body, "item_id").ok_or_else(strange)?.into()),
        (409, "insufficient_credit") => Refusal::InsufficientCredit,
        (409, "order_paid") => Refusal::OrderPaid(op.order().ok_or_else(strange)?.clone()),
        (409, "payment_mismatch") => Refusal::PaymentMismatch,
        (409, "order_full") => Refusal::OrderFull(op.order().ok_or_else(strange)?.clone()),
        (409, "no_price" | "not_for_sale") => return v1::outcome(status, body).ok_or_else(strange),
        (429, _) => return Ok(Outcome::Overloaded),
        (503, _) => return Ok(Outcome::Unavailable),
        (504, _) => return Ok(Outcome::Unknown),
        _ => return Err(strange()),
    };
    Ok(Outcome::Refused(refusal))
}

fn answer(op: &Op, body: &str) -> Option<Answer> {
    let id = |name: &str| json_field(body, name);
    let money = |name: &str| Money::parse(&json_field(body, name)?).ok();
    let count = |name: &str| json_field(body, name)?.parse::<u64>().ok();
    Some(match op {
        Op::CreateOrder(_) => Answer::OrderCreated(id("order_id")?.into()),
        Op::RemoveOrder(_) => Answer::OrderRemoved(id("order_id")?.into()),
        Op::AddItem { .. } | Op::RemoveItem { .. } | Op::FindOrder(_) => Answer::Order(view(body)?),
        Op::Checkout(_) => {
            json_field(body, "paid").filter(|paid| *paid == "true")?;
            Answer::CheckedOut { order: id("order_id")?.into(), total_cost: money("total_cost")? }
        }
        Op::CreateItem(_) => Answer::ItemCreated(id("item_id")?.into()),
        Op::FindItem(_) => {
            Answer::Item { item: id("item_id")?.into(), stock: count("stock")?, price: money("price")? }
        }
        Op::AddStock { .. } | Op::SubtractStock { .. } => {
            Answer::Stock { item: id("item_id")?.into(), stock: count("stock")? }
        }
        Op::CreateUser => Answer::UserCreated(id("user_id")?.into()),
        Op::FindUser(_) => Answer::User { user: id("user_id")?.into(), credit: money("credit")? },
        Op::AddFunds { .. } => Answer::Funds { user: id("user_id")?.into(), credit: money("credit")? },
        Op::Pay { .. } | Op::PayOrder { .. } | Op::CancelPayment { .. } => {
            Answer::Credit { user: id("user_id")?.into(), credit: money("credit")? }
        }
        Op::PaymentStatus { .. } => Answer::PaymentStatus(json_field(body, "paid")?.parse().ok()?),
        Op::LoadOrders { n, .. } | Op::LoadItems { n, .. } | Op::LoadUsers { n, .. } => {
            json_field(body, "msg")?;
            Answer::Loaded(*n)
        }
        _ => return None,
    })
}

pub(crate) fn view(body: &str) -> Option<OrderView> {
    #[derive(serde::Deserialize)]
    struct Seen {
        order_id: OrderId,
        user_id: UserId,
        paid: bool,
        items: Vec<(ItemId, u64)>,
    }
    let Seen { order_id: order, user_id: user, paid, items } = serde_json::from_str(body).ok()?;
    let total_cost = Money::parse(&json_field(body, "total_cost")?).ok()?;
    Some(OrderView { order, user, paid, items, total_cost })
}

/// The id that a problem's detail quotes.
fn named(body: &str) -> Option<String> {
    json_field(body, "detail")?.split('"').nth(1).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_order_is_read_whether_it_is_stale_or_not() {
        for end in ["}", r#","stale":true}"#] {
            let body =
                format!(r#"{{"order_id":"7","paid":true,"items":[],"user_id":"5","total_cost":4{end}"#);
            assert_eq!(view(&body).map(|order| order.total_cost), Some(Money::whole(4)), "{body}");
        }
    }
}
