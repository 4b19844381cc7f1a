//! The operations of `/v1` as HTTP. An answer gets back what its JSON has, and defaults for times and fingerprints.

use kassa_contract::ledger::{Account, Balance, Chain, LedgerTime};
use kassa_contract::money::Money;
use kassa_contract::orders::{
    Fingerprint, Line, LineName, Locator, Order, OrderName, OrderState, Purchase, Refund, Returned, Terms,
};
use kassa_contract::request::{Outcome, Refusal};
use kassa_contract::v1::{
    Adjusted, Adjustment, Declined, Recount, StockAdjustment, V1Answer, V1Op, WalletAdjustment,
};
use kassa_protocols::ids::Incarnation;
use serde_json::{Value, json};

/// Method, path and body. The laboratory's ids need no escaping.
pub(super) fn request(op: &V1Op) -> (&'static str, String, Option<Value>) {
    let with_id = |id: &str, mut body: Value| {
        body["id"] = id.into();
        body
    };
    let (method, path, body) = match op {
        V1Op::PutItem(row) => match &row.adjustment {
            None => ("PUT", format!("items/{}", row.sku), json!({"price": row.price.to_string()})),
            Some(it) => {
                let row = json!({"sku": row.sku, "price": row.price.to_string(), "adjustment": with_id(&it.id, of_stock(it))});
                ("POST", "items".to_owned(), json!({"rows": [row]}))
            }
        },
        V1Op::AdjustStock(sku, it) => ("PUT", format!("items/{sku}/adjustments/{}", it.id), of_stock(it)),
        V1Op::FindStockAdjustment(sku, id) => ("GET", format!("items/{sku}/adjustments/{id}"), Value::Null),
        V1Op::PutCustomer(id, None) => ("PUT", format!("customers/{id}"), Value::Null),
        V1Op::PutCustomer(id, Some(it)) => (
            "POST",
            "customers".to_owned(),
            json!({"rows": [{"id": id, "adjustment": with_id(&it.id, of_wallet(it))}]}),
        ),
        V1Op::AdjustWallet(user, it) => {
            ("PUT", format!("customers/{user}/adjustments/{}", it.id), of_wallet(it))
        }
        V1Op::FindWalletAdjustment(user, id) => {
            ("GET", format!("customers/{user}/adjustments/{id}"), Value::Null)
        }
        V1Op::Purchase(it) => ("PUT", path(&Locator::Name(it.name.clone())), of_purchase(it)),
        V1Op::FindOrder(order) => ("GET", path(order), Value::Null),
        V1Op::Capture(order, reference) => {
            ("POST", format!("{}/capture", path(order)), json!({"reference": reference}))
        }
        V1Op::Release(order) => ("POST", format!("{}/release", path(order)), Value::Null),
        V1Op::Refund(order, it) => {
            let line = |(name, Returned { quantity, restock }): &(LineName, Returned)| match name {
                LineName::Index(line) => json!({"line": line, "quantity": quantity, "restock": restock}),
                LineName::Sku(sku) => json!({"sku": sku, "quantity": quantity, "restock": restock}),
            };
            let lines = (!it.lines.is_empty()).then(|| it.lines.iter().map(line).collect::<Value>());
            let body =
                json!({"lines": lines, "amount": it.amount.map(|it| it.to_string()), "reason": it.reason});
            ("PUT", format!("{}/refunds/{}", path(order), it.id), body)
        }
        _ => todo!(),
    };
    (method, format!("/v1/{path}"), Some(body).filter(|body| !body.is_null()))
}

fn path(order: &Locator) -> String {
    match order {
        Locator::Name(OrderName { customer, id }) => format!("customers/{customer}/orders/{id}"),
        Locator::Ref(known) => format!("orders/{known}"),
    }
}

fn of_stock(it: &StockAdjustment) -> Value {
    match it.units {
        Recount::By(delta) => json!({"delta": delta, "reason": it.reason}),
        Recount::To(count) => json!({"count": count, "reason": it.reason}),
    }
}

fn of_wallet(it: &WalletAdjustment) -> Value {
    json!({"delta": wallet(Money::ZERO).show(it.delta), "reason": it.reason})
}

fn of_purchase(it: &Purchase) -> Value {
    let lines = it.lines.iter().map(|line| {
        let unit_price = line.unit_price.map(|it| it.to_string());
        json!({"sku": line.sku, "quantity": line.quantity, "unit_price": unit_price, "stock": line.stock})
    });
    let mut body = match &it.terms {
        Terms::Wallet => json!({"payment": "wallet"}),
        Terms::External { reference } => json!({"payment": "external", "reference": reference}),
        Terms::Hold { seconds } => json!({"payment": "external", "hold_seconds": seconds}),
    };
    body["lines"] = lines.collect();
    body["discount"] = it.discount.to_string().into();
    body
}

/// `None` if the contract has no such answer.
pub(super) fn outcome(status: u16, body: &str) -> Option<Outcome> {
    let body: Value = serde_json::from_str(body).ok()?;
    if let Some(problem) = body.pointer("/refused/0/problem").or((status != 200).then_some(&body)) {
        return refusal(problem).map(Outcome::Refused);
    }
    let body = body.pointer("/done/0").unwrap_or(&body);
    let answer = if body.get("kind").is_some() {
        V1Answer::Adjusted(adjusted(body)?)
    } else if body.get("state").is_some() {
        V1Answer::Order(order(body)?)
    } else {
        let id = body.get("sku").unwrap_or(&body["id"]).as_str()?.into();
        let balance = balance(body, body["on_hand"].as_u64())?;
        let chain = Chain { version: body["version"].as_u64()?, last: None };
        V1Answer::Account(Account {
            id,
            chain,
            balance,
            reserved: body["reserved"].as_u64().unwrap_or(0),
            committed: 0,
            listing: Default::default(),
            locations: Vec::new(),
            balances: Default::default(),
        })
    };
    Some(Outcome::Done(answer.into()))
}

fn refusal(problem: &Value) -> Option<Refusal> {
    let detail = problem["detail"].as_str()?;
    let words = || detail.split([' ', ':']);
    let declined = match problem["code"].as_str()? {
        "insufficient_credit" => return Some(Refusal::InsufficientCredit),
        "out_of_stock" => Declined::OutOfStock {
            item: problem["item_id"].as_str()?.into(),
            held: problem["held"].as_u64()?,
        },
        "order_not_found" => Declined::OrderNotFound,
        "adjustment_not_found" => Declined::AdjustmentNotFound,
        "id_reused" => Declined::IdReused,
        "order_paid" => Declined::OrderIs(OrderState::Paid),
        "order_released" => Declined::OrderIs(OrderState::Released),
        "order_expired" => Declined::OrderIs(OrderState::Expired),
        "order_not_paid" => Declined::NotPaid(words().find_map(|word| word.parse().ok())?),
        "refund_exceeds_order" => Declined::RefundExceedsOrder(detail.to_owned()),
        "count_below_held" => Declined::CountBelowHeld(words().find_map(|word| word.parse().ok())?),
        "item_busy" => Declined::ItemBusy,
        _ => return None,
    };
    Some(declined.into())
}

fn money(value: &Value) -> Option<Money> {
    Money::parse(value.as_str()?).ok()
}

const fn wallet(credit: Money) -> Balance {
    Balance::Wallet { incarnation: Incarnation(0), credit, kept: true }
}

/// Of an account or an entry. Only an item has a price.
fn balance(body: &Value, on_hand: Option<u64>) -> Option<Balance> {
    let Some(price) = money(&body["price"]) else { return money(&body["balance"]).map(wallet) };
    Some(Balance::Item {
        incarnation: Incarnation(0),
        price,
        on_hand: on_hand?,
        held: body["held"].as_u64()?,
        kept: true,
    })
}

fn adjusted(body: &Value) -> Option<Adjusted> {
    let balance = balance(body, body["balance"].as_str()?.parse().ok())?;
    let delta = body["delta"].as_str()?;
    let delta = if matches!(balance, Balance::Item { .. }) {
        delta.parse().ok()?
    } else {
        kassa_contract::money::parse_signed(delta)?
    };
    let (id, reason) = (body["adjustment"].as_str()?.into(), body["reason"].as_str()?.to_owned());
    Some(Adjusted {
        account: body["account"]["id"].as_str()?.into(),
        time: LedgerTime(0),
        version: body["version"].as_u64()?,
        balance,
        adjustment: Adjustment { id, delta, reason, request: Fingerprint::default(), currency: None },
        committed: 0,
        currency_balance: Default::default(),
    })
}

fn each<T>(list: &Value, parse: impl Fn(&Value) -> Option<T>) -> Option<Vec<T>> {
    list.as_array()?.iter().map(parse).collect()
}

fn order(body: &Value) -> Option<Order> {
    let line = |it: &Value| {
        let (sku, quantity) = (it["sku"].as_str()?.into(), it["quantity"].as_u64()?);
        Some(Line {
            sku,
            quantity,
            unit_price: money(&it["unit_price"])?,
            stock: it["stock"].as_bool()?,
            ..Default::default()
        })
    };
    let returned = |it: &Value| {
        let returned = Returned { quantity: it["quantity"].as_u64()?, restock: it["restock"].as_bool()? };
        Some((it["line"].as_u64()?.try_into().ok()?, returned))
    };
    let refund = |it: &Value| {
        Some(Refund {
            id: it["id"].as_str()?.into(),
            amount: money(&it["amount"])?,
            reason: it["reason"].as_str()?.to_owned(),
            time: LedgerTime(0),
            lines: each(&it["lines"], returned)?,
            request: Fingerprint::default(),
            ..Default::default()
        })
    };
    Some(Order {
        name: OrderName { customer: body["customer"].as_str()?.into(), id: body["id"].as_str()?.into() },
        state: body["state"].as_str()?.parse().ok()?,
        version: body["version"].as_u64()?,
        payment: body["payment"].as_str().and_then(|word| word.parse().ok()),
        reference: body["reference"].as_str().map(str::to_owned),
        lines: each(&body["lines"], line)?,
        discount: money(&body["discount"])?,
        total: money(&body["total"])?,
        refunds: each(&body["refunds"], refund)?,
        created_at: LedgerTime(0),
        expires_at: None,
        request: Fingerprint::default(),
        ..Default::default()
    })
}
