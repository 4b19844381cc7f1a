//! Reads the answers of `/v1`. Fingerprints and most times get defaults, since the checker ignores them.

use kassa_contract::currency::{Amounts, Currency};
use kassa_contract::items::{Listing, LocationUnits};
use kassa_contract::ledger::{Account, Balance, Chain, LedgerTime};
use kassa_contract::money::{Money, SignedMoney, parse_signed};
use kassa_contract::orders::{
    Failure, Fingerprint, Line, Order, OrderName, OrderState, RecordedPayment, Refund, Returned, Shipment,
    Void,
};
use kassa_contract::request::{ItemId, Outcome, Refusal};
use kassa_contract::taxes::{RatePart, TaxRate};
use kassa_contract::v1::{Adjusted, Adjustment, Declined, V1Answer};
use kassa_protocols::ids::Incarnation;
use serde_json::Value;

/// `None` if the contract has no such answer.
pub fn outcome(status: u16, body: &str) -> Option<Outcome> {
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
        V1Answer::Account(account(body)?)
    };
    Some(Outcome::Done(answer.into()))
}

/// The accounts in the answer to a lookup. `None` if the contract has no such answer.
pub fn accounts(status: u16, body: &str) -> Option<Vec<Account>> {
    let body: Value = serde_json::from_str(body).ok()?;
    match body.get("data") {
        _ if status != 200 => {
            matches!(body["code"].as_str()?, "item_not_found" | "user_not_found").then(Vec::new)
        }
        Some(list) => each(list, account),
        None => Some(vec![account(&body)?]),
    }
}

fn refusal(problem: &Value) -> Option<Refusal> {
    let detail = problem["detail"].as_str()?;
    let words = || detail.split([' ', ':']);
    let (sku, location) = (problem["item_id"].as_str().map(ItemId::from), problem["location"].as_str());
    let declined = match problem["code"].as_str()? {
        "insufficient_credit" => return Some(Refusal::InsufficientCredit),
        "out_of_stock" => Declined::OutOfStock {
            item: sku?.at(location.unwrap_or_default()),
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
        "bad_amount" => {
            Declined::BadAmount { pointer: problem["pointer"].as_str()?.into(), why: detail.into() }
        }
        "taxes_needed" => Declined::TaxesNeeded,
        "amount_needed" => kassa_histories::v1::amount_needed(),
        "bad_body" if problem["pointer"] == "/expires_at" => Declined::HoldTooLong,
        "no_price" => Declined::NoPrice(sku?, None),
        "not_for_sale" => Declined::NotForSale(sku?),
        "location_not_found" => Declined::LocationNotFound(sku?, location?.into()),
        "limit_exceeded" => {
            let mut numbers = words().filter_map(|word| word.parse().ok());
            Declined::LimitExceeded {
                sku: sku?,
                limit: numbers.next().unwrap_or(0),
                has: numbers.next().unwrap_or(0),
            }
        }
        "order_replaced" => Declined::OrderReplaced(problem["replaced_by"].as_str()?.into()),
        "nothing_to_ship" => Declined::NothingToShip(detail.to_owned()),
        "already_shipped" => Declined::AlreadyShipped(detail.to_owned()),
        "not_shipped" => Declined::NotShipped(detail.to_owned()),
        "version_mismatch" => Declined::VersionMismatch(0),
        "refund_not_found" => Declined::RefundNotFound,
        "shipment_not_found" => Declined::ShipmentNotFound,
        "shipment_voided" => Declined::ShipmentVoided,
        "already_returned" => Declined::AlreadyReturned(detail.to_owned()),
        "payment_exceeds_order" => Declined::PaymentExceedsOrder(detail.to_owned()),
        "reference_used" => Declined::ReferenceUsed(detail.to_owned()),
        "nothing_to_fail" => Declined::NothingToFail,
        _ => return None,
    };
    Some(declined.into())
}

fn money(value: &Value) -> Option<Money> {
    Money::parse(value.as_str()?).ok()
}

fn signed_money(value: &Value) -> Option<SignedMoney> {
    parse_signed(value.as_str()?).map(SignedMoney)
}

fn time(value: &Value) -> Option<LedgerTime> {
    Some(LedgerTime(value.as_str()?.parse::<jiff::Timestamp>().ok()?.as_millisecond().cast_unsigned()))
}

pub(super) const fn wallet(credit: Money) -> Balance {
    Balance::Wallet { incarnation: Incarnation(0), credit, kept: true }
}

fn amounts(object: &Value) -> Option<Amounts> {
    let pairs = object.as_object().into_iter().flatten();
    pairs.map(|(code, amount)| Currency::parse(code).zip(money(amount))).collect()
}

/// The balance of an account or an entry. A wallet has no held units, and a location has no price.
fn balance(body: &Value, on_hand: Option<u64>) -> Option<Balance> {
    let Some(held) = body["held"].as_u64() else { return money(&body["balance"]).map(wallet) };
    let price = money(&body["price"]).unwrap_or_default();
    Some(Balance::Item { incarnation: Incarnation(0), price, on_hand: on_hand?, held, kept: true })
}

fn account(body: &Value) -> Option<Account> {
    let location = |(id, it): (&String, &Value)| {
        Some(LocationUnits {
            id: id.into(),
            version: it["version"].as_u64()?,
            available: it["available"].as_u64()?,
            reserved: it["reserved"].as_u64()?,
            held: it["held"].as_u64()?,
            committed: it["committed"].as_u64()?,
        })
    };
    let locations: Vec<_> =
        body["locations"].as_object().into_iter().flatten().map(location).collect::<Option<_>>()?;
    Some(Account {
        id: body.get("sku").unwrap_or(&body["id"]).as_str()?.into(),
        chain: Chain { version: body["version"].as_u64()?, last: None },
        balance: balance(body, body["on_hand"].as_u64())?,
        reserved: body["reserved"].as_u64().unwrap_or(0),
        committed: body["committed"].as_u64().unwrap_or(0),
        listing: Listing {
            prices: amounts(&body["prices"])?,
            lacks_price: body["has_price"] == false,
            off_sale: body["for_sale"] == false,
            locations: locations.iter().map(|it| it.id.clone()).collect(),
            name: body["name"].as_str().unwrap_or_default().to_owned(),
        },
        locations,
        balances: amounts(&body["balances"])?,
    })
}

fn adjusted(body: &Value) -> Option<Adjusted> {
    let balance = balance(body, body["balance"].as_str()?.parse().ok())?;
    let currency = body["currency"].as_str().and_then(Currency::parse);
    let delta = body[if currency.is_some() { "currency_delta" } else { "delta" }].as_str()?;
    let delta =
        if matches!(balance, Balance::Item { .. }) { delta.parse().ok()? } else { parse_signed(delta)? };
    let account = body["account"]["id"].as_str()?;
    let (owner, location) = account.split_once('/').unwrap_or((account, ""));
    let (id, reason) = (body["adjustment"].as_str()?.into(), body["reason"].as_str()?.to_owned());
    Some(Adjusted {
        account: ItemId::from(owner).at(location).0,
        time: LedgerTime(0),
        version: body["version"].as_u64()?,
        balance,
        adjustment: Adjustment { id, delta, reason, request: Fingerprint::default(), currency },
        committed: body["committed"].as_u64().unwrap_or(0),
        currency_balance: money(&body["currency_balance"]).unwrap_or_default(),
        actor: body["actor"].as_str().map(Into::into),
    })
}

fn each<T>(list: &Value, parse: impl Fn(&Value) -> Option<T>) -> Option<Vec<T>> {
    list.as_array()?.iter().map(parse).collect()
}

fn line(it: &Value) -> Option<Line> {
    Some(Line {
        sku: it["sku"].as_str()?.into(),
        quantity: it["quantity"].as_u64()?,
        unit_price: money(&it["unit_price"])?,
        stock: it["stock"].as_bool()?,
        discount: money(&it["discount"]).unwrap_or_default(),
        tax: money(&it["tax"]).unwrap_or_default(),
        location: it["location"].as_str().unwrap_or_default().into(),
        limit: it["limit"].as_u64(),
        inherited: 0,
        tax_rate: it["tax_rate"].as_str().and_then(TaxRate::parse),
    })
}

fn rate_part(it: &Value) -> Option<RatePart> {
    let rate = TaxRate::parse(it["rate"].as_str()?)?;
    Some(RatePart { rate, amount: money(&it["amount"])?, tax: money(&it["tax"])? })
}

fn shipment(it: &Value) -> Option<Shipment> {
    Some(Shipment {
        id: it["id"].as_str()?.into(),
        reference: it["reference"].as_str().map(str::to_owned),
        time: LedgerTime(0),
        version: 0,
        lines: each(&it["lines"], |it| {
            Some((it["line"].as_u64()?.try_into().ok()?, it["quantity"].as_u64()?))
        })?,
        request: Fingerprint::default(),
        voided: void(it),
        tracking: None,
    })
}

fn void(of: &Value) -> Option<Void> {
    Some(Void { time: LedgerTime(0), version: 0, reason: of["voided"]["reason"].as_str()?.to_owned() })
}

fn failure(it: &Value) -> Option<Failure> {
    let refunds_before = it["refunds_before"].as_u64()?.try_into().ok()?;
    Some(Failure {
        time: LedgerTime(0),
        version: 0,
        refunds_before,
        reason: it["reason"].as_str()?.to_owned(),
    })
}

fn payment(it: &Value) -> Option<RecordedPayment> {
    Some(RecordedPayment {
        id: it["id"].as_str()?.into(),
        amount: signed_money(&it["amount"])?,
        via: it["via"].as_str()?.parse().ok()?,
        reason: it["reason"].as_str()?.to_owned(),
        reference: it["reference"].as_str().map(str::to_owned),
        time: LedgerTime(0),
        version: 0,
        refunds_before: it["refunds_before"].as_u64()?.try_into().ok()?,
        request: Fingerprint::default(),
    })
}

/// The wallet's part of an order or a refund, unless the wallet has paid the whole order.
fn wallet_part(of: &Value, order: &Value) -> Money {
    money(&of["wallet_amount"]).filter(|_| order["payment"] != "wallet").unwrap_or_default()
}

/// `None` also if the answer could make a shop pay a refund that is settled, voided, failed or offset.
fn refund(it: &Value, order: &Value) -> Option<Refund> {
    let has = |part| money(&it[part]) > Some(Money::ZERO);
    let (voided, failed, settled) = (void(it), failure(&it["failed"]), has("settled_amount"));
    let parts =
        ["wallet_amount", "external_amount", "settled_amount", "offset_amount"].map(|part| money(&it[part]));
    // The oldest releases show no parts.
    let adds_up = parts[0].is_none() || Some(parts.into_iter().flatten().sum()) == money(&it["amount"]);
    if !adds_up
        || (settled || failed.is_some()) && has("external_amount")
        || voided.is_some() && (has("amount") || has("tax"))
    {
        return None;
    }
    let [offset, failed_part] =
        [&it["offset_amount"], &it["failed"]["amount"]].map(|it| money(it).unwrap_or_default());
    let original = if voided.is_some() { &it["voided"] } else { it };
    let returned = |it: &Value| {
        let returned = Returned { quantity: it["quantity"].as_u64()?, restock: it["restock"].as_bool()? };
        Some((it["line"].as_u64()?.try_into().ok()?, returned))
    };
    Some(Refund {
        id: it["id"].as_str()?.into(),
        amount: money(&original["amount"])?,
        reason: it["reason"].as_str()?.to_owned(),
        time: LedgerTime(0),
        lines: each(&it["lines"], returned)?,
        request: Fingerprint::default(),
        tax: money(&original["tax"]).unwrap_or_default(),
        wallet_part: wallet_part(it, order),
        unshipped: it["unshipped"] == true,
        settled,
        reference: it["reference"].as_str().map(str::to_owned),
        voided,
        taxes: each(&original["taxes"], rate_part).unwrap_or_default(),
        offset: offset.saturating_sub(failed_part),
        failed,
    })
}

/// `None` also if `outstanding` does not follow from the other fields. The checker compares what follows with its model.
fn order(body: &Value) -> Option<Order> {
    let shipments =
        ["shipments", "voided_shipments"].map(|list| each(&body[list], shipment).unwrap_or_default());
    let order = Order {
        name: OrderName { customer: body["customer"].as_str()?.into(), id: body["id"].as_str()?.into() },
        state: body["state"].as_str()?.parse().ok()?,
        version: body["version"].as_u64()?,
        payment: body["payment"].as_str().and_then(|word| word.parse().ok()),
        reference: body["reference"].as_str().map(str::to_owned),
        lines: each(&body["lines"], line)?,
        discount: money(&body["discount"])?,
        total: money(&body["total"])?,
        refunds: each(&body["refunds"], |it| refund(it, body))?,
        expires_at: time(&body["expires_at"]),
        currency: body["currency"].as_str().and_then(Currency::parse),
        tax_included: body["tax_included"] == true,
        ship: body["ship"] == true,
        metadata: serde_json::from_value(body["metadata"].clone()).unwrap_or_default(),
        wallet_part: wallet_part(body, body),
        replaces: body["replaces"].as_str().map(Into::into),
        replaced_by: body["replaced_by"].as_str().map(Into::into),
        shipments: shipments.concat(),
        tax_region: body["tax_region"].as_str().map(Into::into),
        due_at: time(&body["due_at"]),
        payments: each(&body["payments"], payment).unwrap_or_default(),
        ..Order::default()
    };
    (signed_money(&body["outstanding"]).unwrap_or_default() == order.outstanding()).then_some(order)
}
