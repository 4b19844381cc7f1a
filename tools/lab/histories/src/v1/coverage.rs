//! Counts the writes and refusals of cluster levels 3, 4, 6 and 7, so that a run that never makes one of them is noticed.

mod corrections;
mod debts;

use super::effects::{Effect, Timed};
use super::{stock_adjustment, wallet_currency};
use crate::shop::{Record, Shop};
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::orders::{OrderState, Purchase, Ref};
use kassa_contract::v1::{Declined, Recount, V1Op};
use std::collections::BTreeMap;

/// Counts each kind of write and refusal, including the kinds that never happened.
pub fn count(shop: &Shop, effects: &[Timed<'_>]) -> BTreeMap<&'static str, u64> {
    let mut counts = BTreeMap::new();
    let Some(began_us) = shop.level_began_us(Level::COMMERCE) else { return counts };
    let older = shop.placed().take_while(|(record, _)| record.call_us < began_us);
    let older: Vec<Ref> = older.map(|(_, purchase)| Ref::of(&purchase.name)).collect();
    let writes = effects.iter().flat_map(|timed| {
        let of_order = purchases(timed.effect).into_iter().chain(decisions(timed, &older));
        of_order.chain(account_changes(timed))
    });
    let of_later_levels = [corrections::kinds(shop, effects), debts::kinds(shop, effects)].concat();
    for (name, is_such) in writes.chain(shop.history.iter().flat_map(refusals)).chain(of_later_levels) {
        *counts.entry(name).or_default() += u64::from(is_such);
    }
    counts
}

/// The name of each kind, and whether an effect or a refusal is of that kind.
type Kinds = Vec<(&'static str, bool)>;

fn purchases(effect: Effect<'_>) -> Kinds {
    let is = |such: fn(&Purchase) -> bool| matches!(effect, Effect::Place(purchase, _) if such(purchase));
    vec![
        ("purchase_0_decimals", is(|it| it.currency.is_some() && it.decimals == 0)),
        ("purchase_2_decimals", is(|it| it.decimals == 2)),
        ("purchase_3_decimals", is(|it| it.decimals == 3)),
        ("purchase_at_location", is(|it| it.lines.iter().any(|line| !line.location.is_empty()))),
        ("purchase_to_ship", is(|it| it.ship)),
        ("purchase_with_discount", is(|it| it.currency.is_some() && it.discount > Money::ZERO)),
        ("purchase_with_limit", is(|it| it.lines.iter().any(|line| line.limit.is_some()))),
        ("purchase_with_rates", is(|it| it.lines.iter().any(|line| line.tax_rate.is_some()))),
        ("purchase_with_tax", is(|it| it.lines.iter().any(|line| line.tax > Money::ZERO))),
        ("purchase_with_wallet_amount", is(|it| it.wallet_part > Money::ZERO)),
    ]
}

/// `older` has the orders from before the run's first request of level 3.
fn decisions(&Timed { effect, record, .. }: &Timed<'_>, older: &[Ref]) -> Kinds {
    use Effect::{EndHold, Extend, Refund, Replace, Ship};
    let changed_hold = match effect {
        Extend(hold, until) => record.order().filter(|it| it.expires_at == Some(until)).map(|_| hold),
        Replace { hold, .. } => Some(Ref::of(&hold.name)),
        _ => None,
    };
    let refund = if let Refund(asked, _) = effect { Some(asked) } else { None };
    let cancellation = refund.filter(|it| it.unshipped);
    let gives_back = matches!(effect, EndHold(it, OrderState::Expired, _) if it.wallet_part > Money::ZERO);
    vec![
        ("cancellation", cancellation.is_some()),
        ("change_of_older_hold", changed_hold.is_some_and(|hold| older.contains(&hold))),
        ("expiry_with_wallet_amount", gives_back),
        ("extension", matches!(effect, Extend(..)) && changed_hold.is_some()),
        ("refund_by_rate", matches!(effect, Refund(_, order) if order.has_rates())),
        ("refund_to_wallet", refund.is_some_and(|it| it.to_wallet)),
        ("replacement", matches!(effect, Replace { .. })),
        ("replacement_in_chain", matches!(effect, Replace { hold, .. } if hold.replaces.is_some())),
        (
            "return",
            matches!(effect, Refund(it, order) if order.ship && !it.unshipped && !it.lines.is_empty()),
        ),
        ("shipment", matches!(effect, Ship(..))),
        ("write_off", cancellation.is_some_and(|it| it.lines.iter().any(|(_, line)| !line.restock))),
    ]
}

fn account_changes(&Timed { effect, record, .. }: &Timed<'_>) -> Kinds {
    use Effect::{AdjustStock, Relist};
    let adjustment = record.v1().and_then(stock_adjustment).filter(|_| matches!(effect, AdjustStock(..)));
    let count = if let AdjustStock(Recount::To(_), entry) = effect { entry } else { None };
    vec![
        ("count_at_location", count.and(adjustment).is_some_and(|it| !it.location.is_empty())),
        ("count_with_committed", count.is_some_and(|entry| entry.committed > 0)),
        ("item_off_sale", matches!(effect, Relist(row) if row.for_sale == Some(false))),
        ("item_prices", matches!(effect, Relist(row) if row.prices.is_some())),
        ("transfer", adjustment.is_some_and(|it| it.from.is_some())),
        ("wallet_in_currency", record.v1().and_then(wallet_currency).is_some()),
    ]
}

fn refusals(record: &Record) -> Kinds {
    use Declined::*;
    let Some(why) = record.declined() else { return Vec::new() };
    let replaces = matches!(record.v1(), Some(V1Op::Purchase(it)) if it.replaces.is_some());
    vec![
        ("refused_already_shipped", matches!(why, AlreadyShipped(_))),
        ("refused_bad_amount", matches!(why, BadAmount { .. })),
        ("refused_count_below_held", matches!(why, CountBelowHeld(_))),
        ("refused_hold_too_long", matches!(why, HoldTooLong)),
        ("refused_limit_exceeded", matches!(why, LimitExceeded { .. })),
        ("refused_location_not_found", matches!(why, LocationNotFound(..))),
        ("refused_no_price", matches!(why, NoPrice(..))),
        ("refused_not_for_sale", matches!(why, NotForSale(_))),
        ("refused_not_shipped", matches!(why, NotShipped(_))),
        ("refused_nothing_to_ship", matches!(why, NothingToShip(_))),
        ("refused_order_replaced", matches!(why, OrderReplaced(_))),
        ("refused_replacement_of_ended_hold", replaces && matches!(why, OrderIs(_))),
    ]
}
