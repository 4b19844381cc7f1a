//! Checks everything that the clients of a run were told.
//!
//! First each answer is checked by itself ([`super::answers`]). Then the history of each user and item, which
//! is all requests that touched it, is checked for linearizability. Last, the final balances are compared
//! with the sums of what came in and went out.

use super::answers::{self, edits};
use super::findings::{Book, Report};
use super::linear::{self, Entry, State, Verdict};
use super::models::{self, Item, Seen, User};
use super::shop::{LOCATIONS, Record, Shop};
use super::sums;
use super::v1::effects::{self, Effect, Timed};
use super::v1::{coverage, units_at};
use kassa_contract::items::split_account;
use kassa_contract::ledger::AccountId;
use kassa_contract::level::Level;
use kassa_contract::orders::OrderState;
use kassa_contract::request::{Answer, ItemId, Op, Outcome, Refusal};
use kassa_contract::v1::{Declined, V1Op};
use kassa_protocols::ids::Module;

/// How long a duplicate attempt of a sale may keep units reserved after the sale was answered. Without
/// faults, such a reservation is resolved within two seconds.
const DOUBT_US: u64 = 3_000_000;

/// Checks a run that has come to rest and was read back. `faults` bounds how often a leader can have been
/// deposed.
#[must_use]
pub fn check(shop: &Shop, faults: u64) -> Report {
    let mut report = check_answers(shop, faults);
    sums::check(shop, &mut report);
    report
}

fn check_answers(shop: &Shop, faults: u64) -> Report {
    let mut report = Report::default();
    for record in &shop.history {
        report.operations += 1;
        report.repeats += u64::from(record.repeats.is_some());
        report.charged += u64::from(matches!(record.outcome, Some(Outcome::Done(Answer::CheckedOut { .. }))));
        report.refused += u64::from(matches!(record.outcome, Some(Outcome::Refused(_))));
        if let Err(why) = answers::check(shop, record) {
            report.wrong(Book::of(&record.op, false), format!("{why}: {record}"));
        }
    }
    // The final reads happen when the cluster is idle, so equal reads must get equal answers from all pods.
    let reads: Vec<&Record> =
        shop.history.iter().filter(|record| record.last && record.op.is_read()).collect();
    for (no, read) in reads.iter().enumerate() {
        let differs = |other: &&&Record| other.op == read.op && other.outcome != read.outcome;
        if let Some(other) = reads[..no].iter().find(differs) {
            let text = format!("two last reads differ:\n    {other}\n    {read}");
            report.wrong(Book::of(&read.op, true), text);
        }
    }
    let effects = effects::all(shop);
    report.commerce = coverage::count(shop, &effects);
    report.effects = effects.len() as u64;
    report.expiries =
        effects.iter().filter(|it| matches!(it.effect, Effect::EndHold(_, OrderState::Expired, _))).count()
            as u64;
    for (user, id) in shop.users.iter().enumerate() {
        let touches = |_: usize, record: &Record| match record.op {
            Op::LoadUsers { .. } => id.index().map(|_| (0, 0)),
            _ => (record.target.user == Some(user)).then_some((0, 0)),
        };
        let own = effects.iter().filter(|it| it.record.target.user == Some(user));
        let own = own.filter(|it| !matches!(it.effect, Effect::Replace { .. })).map(|it| (it, 0));
        judge::<User>(
            &mut report,
            Book::PaymentTold,
            &format!("user {id}"),
            &history(shop, &id.0, None, "", touches, own),
        );
    }
    let has_locations = shop.level_began_us(Level::COMMERCE).is_some();
    for (item, id) in shop.items.iter().map(|item| &item.id).enumerate() {
        for location in
            LOCATIONS.into_iter().filter(|it| it.is_empty() || has_locations && id.index().is_none())
        {
            let what =
                if location.is_empty() { format!("item {id}") } else { format!("item {id} at {location}") };
            judge::<Item>(
                &mut report,
                Book::StockTold,
                &what,
                &stock_history(shop, item, location, &effects, faults),
            );
        }
    }
    report
}

/// Builds the history of one location of an item.
fn stock_history<'a>(
    shop: &'a Shop,
    item: usize,
    location: &'a str,
    effects: &'a [Timed<'a>],
    faults: u64,
) -> Vec<Entry<Seen<'a>>> {
    let account = shop.items[item].id.at(location);
    let touches = |no: usize, record: &Record| {
        let units = match record.v1() {
            Some(op) => v1_units(shop, record, op, &account)?,
            None if location.is_empty() => units(shop, record, item)?,
            None => return None,
        };
        let is_exact = record.last || is_sale(record);
        Some((units, if is_exact { 0 } else { slack(shop, item, location, no, faults) }))
    };
    let own = effects.iter().filter_map(|it| Some((it, models::item::moved_at(shop, it, item, location)?)));
    let mut history = history(shop, &shop.items[item].id.0, Some(item), location, touches, own);
    for entry in history.iter_mut().filter(|entry| may_be_of_a_pay(shop, entry.op.record)) {
        entry.ret = None;
    }
    history
}

/// Whether a request reserves units.
fn is_sale(record: &Record) -> bool {
    matches!(record.op, Op::Checkout(_)) || matches!(record.v1(), Some(V1Op::Purchase(_)))
}

/// Builds the history of one user or item, sorted by call time.
///
/// The history has the account's `effects` of `/v1`, and each request that succeeded or was refused and that
/// concerns the account. For such a request, `touches` returns its units and its slack: the most units that
/// other requests' reservations may have hidden from it.
fn history<'a>(
    shop: &'a Shop,
    id: &AccountId,
    item: Option<usize>,
    location: &'a str,
    touches: impl Fn(usize, &Record) -> Option<(u64, u64)>,
    effects: impl Iterator<Item = (&'a Timed<'a>, u64)>,
) -> Vec<Entry<Seen<'a>>> {
    let mut history = Vec::new();
    for (no, record) in shop.history.iter().enumerate().filter(|(_, record)| record.repeats.is_none()) {
        let is_look = match &record.outcome {
            Some(Outcome::Done(_)) => {
                record.op.is_read()
                    || edits(&record.op)
                    || matches!(record.op, Op::CreateOrder(_) | Op::V1(_))
            }
            Some(Outcome::Refused(_)) => true,
            _ => continue,
        };
        let looked_up = record.looked_up(if item.is_some() { Module::Stock } else { Module::Payment }, id);
        let Some((units, slack)) = looked_up.map(|_| (0, 0)).or_else(|| touches(no, record)) else {
            continue;
        };
        let op = Seen { shop, record, effect: None, looked_up, item, location, units, slack };
        history.push(Entry { call: record.call_us, ret: record.ret_us, is_look, op });
    }
    for (&Timed { effect, record, call_us, ret_us }, units) in effects {
        let op =
            Seen { shop, record, effect: Some(effect), looked_up: None, item, location, units, slack: 0 };
        history.push(Entry { call: call_us, ret: ret_us, is_look: false, op });
        if matches!(effect, Effect::Place(..)) && units > 0 {
            // The item must have been for sale. That is a look of its own, since stock may tell the price later
            // than it reserves, when the reservation is asked for again.
            history.push(Entry {
                call: call_us,
                ret: ret_us,
                is_look: true,
                op: Seen { effect: None, ..op },
            });
        }
    }
    history.sort_by_key(|entry| entry.call);
    history
}

fn judge<'a, S>(report: &mut Report, book: Book, what: &str, history: &[Entry<Seen<'a>>])
where
    S: State<Seen<'a>> + Default,
{
    report.histories += 1;
    match linear::check(&S::default(), history) {
        Verdict::Linearizable => {}
        Verdict::Undecided => report.undecided += 1,
        Verdict::Wrong => {
            let mut text = format!("{what} is not linearizable: no order explains these answers");
            for entry in linear::smallest(&S::default(), history) {
                let what = if entry.op.effect.is_some() { "the effect of " } else { "" };
                text.push_str(&format!("\n    {what}{}", entry.op.record));
            }
            report.wrong(book, text);
        }
    }
}

/// The units that a request of `/v1` asked of `account`. `None` if its answer says nothing about that account.
fn v1_units(shop: &Shop, record: &Record, op: &V1Op, account: &ItemId) -> Option<u64> {
    let (refused, place) = (models::item::refused(record, account), split_account(&account.0));
    match op {
        V1Op::PutItem(row) if record.v1_answer().is_some() => (row.sku.as_str() == place.0).then_some(0),
        V1Op::Purchase(purchase) => refused.map(|_| shop.units_to_reserve(purchase, place)),
        _ => refused,
    }
}

/// The units of `item` that an older route moved or asked for. `None` if the request does not touch that item.
fn units(shop: &Shop, record: &Record, item: usize) -> Option<u64> {
    let id = &shop.items[item].id;
    let most = record.target.order.map_or(0, |order| shop.most_units(order, item));
    match (&record.op, record.outcome.as_ref()?) {
        (Op::Checkout(_), Outcome::Refused(Refusal::V1(why))) => {
            (**why == Declined::NotForSale(id.clone())).then_some(most)
        }
        (Op::LoadItems { stock, .. }, Outcome::Done(_)) => id.index().map(|_| *stock),
        (Op::Checkout(_), Outcome::Done(Answer::CheckedOut { total_cost, .. })) => {
            shop.lines(record.target.order?, *total_cost)?.get(&item).copied()
        }
        (Op::Checkout(_), Outcome::Refused(Refusal::OutOfStock(short))) => (short == id).then_some(most),
        (Op::CancelPayment { .. }, Outcome::Done(_)) if most > 0 && shop.is_by_owner(record) => Some(most),
        (Op::AddStock { units, .. } | Op::SubtractStock { units, .. }, _) => {
            (record.target.item == Some(item)).then_some(*units)
        }
        (Op::FindItem(_), _) => (record.target.item == Some(item)).then_some(0),
        _ => None,
    }
}

/// Whether `record` is a cancel that may have refunded a `PayOrder` instead of a checkout. Such a cancel need
/// not have undone a sale, and a concurrent checkout may still be charged after it.
fn may_be_of_a_pay(shop: &Shop, record: &Record) -> bool {
    let is_before = |other: &Record| other.call_us <= record.ret_us.unwrap_or(u64::MAX);
    let pays = |other: &Record| other.target == record.target && matches!(other.op, Op::PayOrder { .. });
    matches!(record.op, Op::CancelPayment { .. })
        && shop.history.iter().any(|other| pays(other) && is_before(other))
}

/// The most units of `item` that may have been reserved, and later released, while request `no` was in
/// flight. That request may see the stock lower by this much.
fn slack(shop: &Shop, item: usize, location: &str, no: usize, faults: u64) -> u64 {
    let (from, to) = (shop.history[no].call_us, shop.history[no].ret_us.unwrap_or(u64::MAX));
    let held = |record: &Record| {
        let ret = record.ret_us.unwrap_or(u64::MAX);
        // Without faults, a refused sale releases its units before the answer. With faults, each attempt and
        // each deposed leader may leave a reservation behind for an unknown time.
        let (end, times) = match (record.calm, &record.outcome) {
            (true, Some(Outcome::Refused(_))) => (ret, 1),
            (true, _) => (ret.saturating_add(DOUBT_US), 1),
            (false, _) => (u64::MAX, 1 + u64::from(record.attempts) + faults),
        };
        let units = match record.v1() {
            Some(V1Op::Purchase(purchase)) => units_at(purchase, (shop.items[item].id.as_str(), location)),
            _ if !location.is_empty() => 0,
            _ => record.target.order.map_or(0, |order| shop.most_units(order, item)),
        };
        if record.call_us <= to && end >= from { units * times } else { 0 }
    };
    shop.history.iter().filter(|record| is_sale(record)).map(held).sum()
}

#[cfg(test)]
mod tests;
