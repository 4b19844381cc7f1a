//! A reader that rebuilds every account from the feed, and compares the result with what clients were told.

use super::findings::{Book, Wrong};
use super::shop::{LOCATIONS, Shop};
use super::v1::effects::{self, Effect, Timed};
use super::v1::{stock_adjustment, units_shown, wallet_currency};
use kassa_contract::items::split_account;
use kassa_contract::money::Money;
use kassa_contract::money::parse_signed;
use kassa_contract::orders::{Order, Payment, Via};
use kassa_contract::request::{Answer, Op, Outcome};
use kassa_contract::v1::{Recount, V1Answer};
use kassa_protocols::collect::CollectTree;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// The fields of an event that a mirror needs.
#[derive(Debug, Deserialize)]
pub struct Event {
    id: String,
    subject: String,
    data: Entry,
}

#[derive(Debug, Default, Deserialize)]
struct Entry {
    kind: String,
    version: Option<u64>,
    delta: Option<String>,
    balance: Option<String>,
    cart: Option<String>,
    order: Option<OrderVersion>,
    committed: Option<u64>,
    currency: Option<String>,
    currency_delta: Option<String>,
    currency_balance: Option<String>,
    external_amount: Option<String>,
    settled_amount: Option<String>,
    offset_amount: Option<String>,
    outstanding_delta: Option<String>,
}

#[derive(Debug, Deserialize)]
struct OrderVersion {
    id: String,
    version: u64,
}

/// What happened to one account. Units and money are both counted in 10^-18.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    balance: i128,
    committed: u64,
    /// A wallet's balances in named currencies.
    balances: BTreeMap<String, i128>,
    /// The number of direct adjustments of the stock or the wallet, and the sum of their deltas.
    adjusted: (u64, i128),
    carts_paid: BTreeSet<String>,
    /// How many events each order of a customer has.
    orders: BTreeMap<String, u64>,
    /// What is outstanding on each order that has a debt.
    debts: BTreeMap<String, i128>,
    provider: ProviderMoney,
}

/// The money that has gone through the provider since a customer's sales, without voided or failed refunds. All currencies are
/// added up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct ProviderMoney {
    /// What the shop's program is told to pay.
    payable: i128,
    /// What the provider has given back by itself.
    settled: i128,
    /// The sum of the payments, which is negative if the provider has taken money from the shop.
    payments: i128,
}

impl ProviderMoney {
    fn follow(&mut self, entry: &Entry) {
        let [external, settled, offset] =
            [&entry.external_amount, &entry.settled_amount, &entry.offset_amount]
                .map(|text| or_zero(text.as_deref()));
        let (payable, settled) = match entry.kind.as_str() {
            // An older program pays all that the wallet did not get, unless the entry's kind tells it otherwise.
            "order.refunded" => (external + settled + offset, 0),
            "order.credited" => (external + settled, 0),
            "order.refund_settled" => (external, settled),
            "order.refund_voided" | "order.refund_failed" => (-external, -settled),
            "order.payment_recorded" => return self.payments += external,
            _ => return,
        };
        self.payable += payable;
        self.settled += settled;
    }

    fn add(&mut self, order: &Order) {
        for refund in order.refunds.iter().filter(|it| it.voided.is_none() && it.failed.is_none()) {
            let sum = if refund.settled { &mut self.settled } else { &mut self.payable };
            *sum += refund.amount.to_units() - refund.wallet_part.to_units() - refund.offset.to_units();
        }
        self.payments +=
            order.payments.iter().filter(|it| it.via == Via::Provider).map(|it| it.amount.0).sum::<i128>();
    }
}

fn or_zero(amount: Option<&str>) -> i128 {
    amount.and_then(parse_signed).unwrap_or(0)
}

/// Accounts by the subject of their events.
pub type Summaries = BTreeMap<String, Summary>;

#[derive(Debug, Default)]
pub struct Mirror {
    accounts: BTreeMap<String, (u64, Summary)>,
    ids: HashSet<String>,
    wrong: Vec<Wrong>,
}

fn units(count: u64) -> i128 {
    Money::whole(1).to_units() * i128::from(count)
}

fn stock_subject((sku, location): (&str, &str)) -> String {
    if location.is_empty() { format!("items/{sku}") } else { format!("locations/{sku}/{location}") }
}

fn wrong(subject: &str, what: &str) -> Wrong {
    let book = if subject.starts_with("customers/") { Book::PaymentHeld } else { Book::StockHeld };
    Wrong { book, text: format!("the feed of {subject} {what}") }
}

impl Mirror {
    #[must_use]
    pub fn events(&self) -> u64 {
        self.ids.len() as u64
    }

    /// Takes the feed's next event.
    pub fn apply(&mut self, Event { id, subject, data }: Event) {
        if !self.ids.insert(id) {
            return self.wrong.push(wrong(&subject, &format!("repeats an event: {data:?}")));
        }
        let Some(version) = data.version else { return };
        let [delta, balance] =
            [&data.delta, &data.balance].map(|text| text.as_deref().and_then(parse_signed));
        let (before, account) = self.accounts.entry(subject.clone()).or_default();
        if version != *before + 1 || delta.is_none() || balance != delta.map(|delta| account.balance + delta)
        {
            self.wrong.push(wrong(&subject, &format!("does not continue version {before}: {data:?}")));
        }
        (*before, account.balance) = (version, balance.unwrap_or_default());
        account.committed = data.committed.unwrap_or(0);
        if data.currency.is_some() && account.follow_currency(&data).is_none() {
            self.wrong.push(wrong(&subject, &format!("does not continue a currency's balance: {data:?}")));
        }
        account.provider.follow(&data);
        if let Some(order) = &data.order {
            account.add_debt(&order.id, or_zero(data.outstanding_delta.as_deref()));
        }
        if data.kind.ends_with(".adjusted") {
            account.adjust(delta.unwrap_or_default());
        }
        account.carts_paid.extend(data.cart.filter(|_| data.kind == "cart.paid"));
        if let Some(OrderVersion { id, version }) = data.order.filter(|_| data.kind.starts_with("order."))
            && account.orders.insert(id.clone(), version).unwrap_or(0) + 1 != version
        {
            self.wrong.push(wrong(&subject, &format!("does not continue order {id} with version {version}")));
        }
    }

    /// Returns all errors of a feed that was read to its end, including its differences from `told`. If
    /// `is_whole` is false, the ledger began after the first requests, so only balances are compared.
    #[must_use]
    pub fn compare(&self, told: &Summaries, is_whole: bool) -> Vec<Wrong> {
        let differs = |(subject, told): (&String, &Summary)| {
            let fed = self.accounts.get(subject).map(|(_, summary)| summary);
            let agrees = if is_whole {
                fed == Some(told)
            } else {
                fed.is_none_or(|fed| fed.amounts() == told.amounts())
            };
            (!agrees).then(|| {
                wrong(subject, &format!("is not what clients were told\n  feed: {fed:?}\n  told: {told:?}"))
            })
        };
        self.wrong.iter().cloned().chain(told.iter().filter_map(differs)).collect()
    }
}

impl Summary {
    const fn amounts(&self) -> (i128, u64, [&BTreeMap<String, i128>; 2], ProviderMoney) {
        (self.balance, self.committed, [&self.balances, &self.debts], self.provider)
    }

    fn add_debt(&mut self, order: &str, delta: i128) {
        let outstanding = self.debts.remove(order).unwrap_or(0) + delta;
        if outstanding != 0 {
            self.debts.insert(order.to_owned(), outstanding);
        }
    }

    /// Applies an entry in a named currency. `None` if its balance does not follow from its delta.
    fn follow_currency(&mut self, entry: &Entry) -> Option<()> {
        let (currency, delta) = (entry.currency.as_ref()?, parse_signed(entry.currency_delta.as_ref()?)?);
        let balance = self.balances.get(currency).unwrap_or(&0) + delta;
        if delta != 0 {
            self.balances.insert(currency.clone(), balance);
        }
        (parse_signed(entry.currency_balance.as_ref()?)? == balance).then_some(())
    }

    const fn adjust(&mut self, delta: i128) {
        self.adjusted = (self.adjusted.0 + 1, self.adjusted.1 + delta);
    }
}

/// Summarizes each account from the answers that clients got, including the final reads. Accounts that a
/// batch of test data made are left out, because the next batch resets them.
#[must_use]
pub fn told(shop: &Shop) -> Summaries {
    let mut accounts = Summaries::new();
    for record in &shop.history {
        let Some(Outcome::Done(answer)) = &record.outcome else { continue };
        let user = record.target.user.map(|user| &shop.users[user]).filter(|user| user.index().is_none());
        let item = record.target.item.map(|item| &shop.items[item].id).filter(|item| item.index().is_none());
        let subject = match (&record.op, user, item) {
            (Op::FindItem(_) | Op::AddStock { .. } | Op::SubtractStock { .. }, _, Some(item)) => {
                format!("items/{item}")
            }
            (_, Some(user), _) => format!("customers/{user}"),
            _ => continue,
        };
        let account = accounts.entry(subject).or_default();
        match (&record.op, answer) {
            (_, Answer::Item { stock, .. }) if record.last => account.balance = units(*stock),
            (_, Answer::User { credit, .. }) if record.last => account.balance = credit.to_units(),
            (_, Answer::V1(answer)) if record.last => {
                if let V1Answer::Order(order) = &**answer {
                    account.orders.insert(order.name.id.to_string(), order.version);
                }
            }
            (_, Answer::CheckedOut { order, .. }) => _ = account.carts_paid.insert(order.to_string()),
            _ if record.repeats.is_some() => {}
            (Op::AddStock { units: count, .. }, _) => account.adjust(units(*count)),
            (Op::SubtractStock { units: count, .. }, _) => account.adjust(-units(*count)),
            (Op::AddFunds { amount, .. }, _) => account.adjust(amount.to_units()),
            (Op::Pay { amount, .. }, _) => account.adjust(-amount.to_units()),
            _ => {}
        }
    }
    add_final_accounts(shop, &mut accounts);
    add_adjustments(shop, &mut accounts);
    accounts
}

/// Adds the final balances in named currencies, the units at each location, the provider's money, the debts, and the
/// committed units.
fn add_final_accounts(shop: &Shop, accounts: &mut Summaries) {
    let mut orders = BTreeMap::new();
    for record in shop.history.iter().filter(|record| record.last) {
        match record.v1_answer() {
            Some(V1Answer::Order(order)) => _ = orders.insert(&order.name, order),
            Some(V1Answer::Account(item)) if record.target.item.is_some() => {
                for shown in LOCATIONS.iter().filter_map(|location| units_shown(item, location)) {
                    accounts.entry(stock_subject((&item.id, &shown.id))).or_default().balance =
                        units(shown.available);
                }
            }
            Some(V1Answer::Account(wallet)) => {
                let balances =
                    wallet.balances.iter().map(|(code, money)| (code.to_string(), money.to_units()));
                accounts.entry(format!("customers/{}", wallet.id)).or_default().balances =
                    balances.collect_tree();
            }
            _ => {}
        }
    }
    for order in orders.values().filter(|order| order.payment.is_some()) {
        let account = accounts.entry(format!("customers/{}", order.name.customer)).or_default();
        account.add_debt(order.name.id.as_str(), order.outstanding().0);
        if order.payment == Some(Payment::External) {
            account.provider.add(order);
        }
    }
    for (id, committed) in orders.values().flat_map(|order| order.committed_units()) {
        let account = accounts.entry(stock_subject(split_account(&id.0))).or_default();
        account.committed += committed;
        account.balance += units(committed);
    }
}

fn add_adjustments(shop: &Shop, accounts: &mut Summaries) {
    let mut adjust = |subject, delta| accounts.entry(subject).or_default().adjust(delta);
    for Timed { effect, record, .. } in effects::all(shop) {
        let delta = match effect {
            Effect::AdjustWallet(..) if record.v1().and_then(wallet_currency).is_some() => 0,
            Effect::AdjustWallet(delta, _) => delta,
            Effect::AdjustStock(Recount::By(delta), _) => units(1) * i128::from(delta),
            Effect::AdjustStock(_, Some(entry)) => units(1) * entry.adjustment.delta,
            _ => continue,
        };
        if let Some((item, asked)) = record.target.item.zip(record.v1().and_then(stock_adjustment)) {
            let sku = shop.items[item].id.as_str();
            adjust(stock_subject((sku, &asked.location)), delta);
            if let Some(source) = &asked.from {
                adjust(stock_subject((sku, source)), -delta);
            }
        } else if let Some(user) = record.target.user {
            adjust(format!("customers/{}", shop.users[user]), delta);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the errors in a feed of one item's adjustments, given that clients added 5 units and took 2.
    fn judge(events: &[(u64, &str, &str)]) -> Vec<String> {
        let mut mirror = Mirror::default();
        for &(version, delta, balance) in events {
            let (kind, delta, balance) =
                ("stock.adjusted".to_owned(), Some(delta.to_owned()), Some(balance.to_owned()));
            let data = Entry { kind, version: Some(version), delta, balance, ..Entry::default() };
            mirror.apply(Event { id: version.to_string(), subject: "items/a".to_owned(), data });
        }
        let told = Summary { balance: units(3), adjusted: (2, units(3)), ..Summary::default() };
        let wrong = mirror.compare(&[("items/a".to_owned(), told)].into(), true);
        wrong.iter().map(|it| it.text.split([':', '\n']).next().unwrap().to_owned()).collect()
    }

    #[test]
    fn a_gap_a_duplicate_and_a_missing_end_are_found() {
        let (added, taken) = ((1, "5", "5"), (2, "-2", "3"));
        let untold = "the feed of items/a is not what clients were told";
        assert_eq!(judge(&[added, taken]), [""; 0]);
        assert_eq!(judge(&[added]), [untold]);
        assert_eq!(judge(&[taken]), ["the feed of items/a does not continue version 0", untold]);
        assert_eq!(judge(&[added, added, taken]), ["the feed of items/a repeats an event"]);
    }
}
