//! The checks of a `/v1` answer that do not depend on the state of its account.

use super::pricing::{PRICE_COINS, coins, totals};
use super::{is_of_stock, order_of, refused};
use crate::shop::{LOCATIONS, Record, Shop};
use kassa_contract::items::split_account;
use kassa_contract::ledger::Balance;
use kassa_contract::money::Money;
use kassa_contract::orders::{Correction, Fingerprint, Order, Purchase, Ref};
use kassa_contract::request::{Outcome, Refusal};
use kassa_contract::v1::{Declined, V1Answer, V1Op};

/// Checks a request that was answered or refused.
///
/// # Errors
/// Returns the reason why the outcome cannot be right.
pub fn check(shop: &Shop, record: &Record, op: &V1Op) -> Result<(), &'static str> {
    let fits = match (op, record.v1_answer()) {
        (V1Op::PutItem(row), Some(V1Answer::Account(it))) => {
            it.id == row.sku.0
                && matches!(it.balance, Balance::Item { price, .. } if row.keeps_price || price == row.price)
        }
        (V1Op::PutCustomer(user, _), Some(V1Answer::Account(it))) => it.id == user.0,
        (V1Op::Purchase(purchase), Some(V1Answer::Order(order))) => is_made_of(shop, purchase, order),
        (_, Some(V1Answer::Order(order))) => {
            order_of(op) == Some(Ref::of(&order.name)) && shows_effect(op, order)
        }
        (_, Some(V1Answer::Adjusted(it))) => adjustment(op).is_some_and(|((account, id), _)| {
            account == split_account(&it.account).0 && *id == it.adjustment.id
        }),
        (_, Some(V1Answer::Account(_) | V1Answer::LargeOrder(_))) => false,
        // The linearizability check judges whether these refusals were justified.
        (_, None) if record.declined().is_some_and(is_of_stock) => {
            let mut accounts = shop.items.iter().flat_map(|it| LOCATIONS.map(|location| it.id.at(location)));
            accounts.any(|account| refused(record, &account).is_some())
        }
        (_, None) => {
            matches!(record.outcome, Some(Outcome::Refused(Refusal::V1(_) | Refusal::InsufficientCredit)))
        }
    };
    if fits { check_adjustment(shop, record, op) } else { Err("the answer does not fit the question") }
}

fn shows_effect(op: &V1Op, order: &Order) -> bool {
    match op {
        V1Op::Extend(_, until) => order.expires_at >= Some(*until),
        V1Op::Ship(_, asked) => order.shipments.iter().any(|it| it.id == asked.id),
        V1Op::Refund(_, asked) => order.refunds.iter().any(|it| it.id == asked.id),
        V1Op::RecordPayment(_, asked) => order.payments.iter().any(|it| it.id == asked.id),
        V1Op::Correct(_, asked) => {
            let refund = order.refunds.iter().find(|it| it.id == asked.id);
            let shipment = order.shipments.iter().find(|it| it.id == asked.id);
            match &asked.correction {
                Correction::VoidRefund { .. } => refund.is_some_and(|it| it.voided.is_some()),
                Correction::FailRefund { .. } => refund.is_some_and(|it| it.failed.is_some()),
                Correction::VoidShipment { .. } => shipment.is_some_and(|it| it.voided.is_some()),
                Correction::Track { reference } => {
                    shipment.is_some_and(|it| it.current_reference() == Some(reference))
                }
            }
        }
        _ => true,
    }
}

fn is_made_of(shop: &Shop, purchase: &Purchase, order: &Order) -> bool {
    let has_lines = purchase.lines.len() == order.lines.len()
        && purchase.lines.iter().zip(&order.lines).all(|(asked, line)| {
            let item =
                shop.item_named(&asked.sku).map(|no| &shop.items[no]).filter(|_| purchase.currency.is_none());
            let price = asked.unit_price.or(item.filter(|it| !it.is_repriced).map(|it| it.price));
            (&asked.sku, asked.quantity, asked.stock) == (&line.sku, line.quantity, line.stock)
                && price.is_none_or(|price| price == line.unit_price)
        });
    has_lines
        && order.name == purchase.name
        && totals(purchase, order.lines.iter().map(|it| it.unit_price))
            .is_some_and(|(_, it)| it == order.total)
}

type Name<'a> = (&'a smol_str::SmolStr, &'a smol_str::SmolStr);

/// The account and id of the adjustment that `op` names and, if `op` is a write, the fingerprint of its body.
fn adjustment(op: &V1Op) -> Option<(Name<'_>, Option<Fingerprint>)> {
    Some(match op {
        V1Op::AdjustStock(item, it) => ((&item.0, &it.id), Some(Fingerprint::of(it))),
        V1Op::PutItem(row) => {
            row.adjustment.as_ref().map(|it| ((&row.sku.0, &it.id), Some(Fingerprint::of(it))))?
        }
        V1Op::AdjustWallet(user, it) | V1Op::PutCustomer(user, Some(it)) => {
            ((&user.0, &it.id), Some(Fingerprint::of(it)))
        }
        V1Op::FindStockAdjustment(item, id) => ((&item.0, id), None),
        V1Op::FindWalletAdjustment(user, id) => ((&user.0, id), None),
        _ => return None,
    })
}

/// Checks that an adjustment's id stays bound to the first adjustment that was made with it.
fn check_adjustment(shop: &Shop, record: &Record, op: &V1Op) -> Result<(), &'static str> {
    let Some((name, body)) = adjustment(op) else { return Ok(()) };
    let made: Vec<(&Record, Fingerprint)> = (shop.history.iter().filter(|other| other.v1_answer().is_some()))
        .filter_map(|other| {
            adjustment(other.v1()?).filter(|(it, _)| *it == name)?.1.map(|body| (other, body))
        })
        .collect();
    let may_be_there = made.iter().any(|(other, _)| Some(other.call_us) <= record.ret_us);
    let has_other_body = made.iter().any(|(_, other)| body.is_some_and(|body| body != *other));
    let (is_true, otherwise) = match (record.v1_answer(), record.declined()) {
        (Some(told), _) => {
            let is_entry = |answer: &V1Answer| matches!(answer, V1Answer::Adjusted(_));
            let mut entries =
                made.iter().filter_map(|(other, _)| other.v1_answer()).filter(|it| is_entry(it));
            let is_same = !is_entry(told) || entries.all(|entry| entry == told);
            (
                may_be_there && !has_other_body && is_same,
                "two adjustments have one id, or nobody made this one",
            )
        }
        (None, Some(Declined::IdReused)) => {
            (may_be_there && has_other_body, "an id that is free or fits is refused")
        }
        (None, _) => {
            (made.iter().all(|(other, _)| other.ret_us >= Some(record.call_us)), "an adjustment is forgotten")
        }
    };
    if is_true { Ok(()) } else { Err(otherwise) }
}

impl Shop {
    /// The most that a purchase can cost. `None` if one of its amounts is not allowed.
    pub(crate) fn most_cost(&self, purchase: &Purchase) -> Option<Money> {
        let named = purchase.currency.map(|_| coins(*PRICE_COINS.end(), purchase.decimals));
        let prices = purchase.lines.iter().map(|line| {
            let unnamed = self.item_named(&line.sku).map(|no| self.items[no].price);
            line.unit_price.or(named).or(unnamed).unwrap_or_default()
        });
        totals(purchase, prices).map(|(_, total)| total)
    }
}
