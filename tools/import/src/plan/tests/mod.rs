//! Tables of the plan's decisions. They need no process: `shop` plays an item's past, and answers the lookups.

mod accounts;
mod balances;
mod counts;
mod names;
mod open_orders;
mod prices;
mod products;
mod shop;
mod statuses;
mod unlisted;

pub use shop::Shop;

use super::Change;
use crate::report::{Message, Severity};
use crate::write::{Adjustment, Amount, Settings, adjustment_id};

/// A case: the shop's past in the words of [`Shop::after`], the file's rows with a space between them, and the plan.
///
/// The plan has its parts in order, with " + " between them. A write must be given in full. A message is given by its severity
/// and by some of its words.
type Table<'a> = [(&'a str, &'a str, &'a str)];

#[track_caller]
fn check(flags: &str, header: &str, table: &Table) {
    let mut failures = String::new();
    for (events, rows, expected) in table {
        let file = format!("{header}\n{}\n", rows.replace(' ', "\n").replace('_', " "));
        let plan = Shop::after(events).plan(flags, &file);
        let unlisted = plan.unlisted.lines().iter().map(|line| format!("reported: {line}"));
        let found = Vec::from_iter(plan.changes.iter().flat_map(describe).chain(unlisted));
        if !fits(&found, expected) {
            failures +=
                &format!("after {events:?}, with {rows:?}\nexpected: {expected:?}\nfound: {found:#?}\n");
        }
    }
    assert!(failures.is_empty(), "with {flags:?}\n{failures}");
}

/// Whether these parts are the expected ones, which are written as in a [`Table`].
pub fn fits(found: &[String], expected: &str) -> bool {
    let expected = Vec::from_iter(expected.split(" + ").filter(|part| !part.is_empty()));
    let fits = |(found, expected): (&String, &&str)| match expected.split_once(": ") {
        Some((severity, words)) => found.starts_with(severity) && found.contains(words),
        None => found == expected,
    };
    found.len() == expected.len() && found.iter().zip(&expected).all(fits)
}

fn describe(Change { before, writes, .. }: &Change) -> Vec<String> {
    let is_created = before.is_none() && writes.settings.is_some();
    let mut account = Vec::from_iter(is_created.then(|| "create".to_owned()));
    account.extend(writes.settings.iter().flat_map(describe_settings));
    account.extend(writes.if_version.map(|version| format!("if item v{version}")));
    let mut parts = Vec::from_iter((!account.is_empty()).then(|| account.join(", ")));
    parts.extend(writes.steps.iter().map(|step| describe_adjustment(&step.adjustment)));
    parts.extend(writes.counted_before.iter().map(|_| "done".to_owned()));
    let reports = writes.steps.iter().filter_map(|step| step.report.as_ref()).chain(&writes.settings_report);
    let messages = reports.chain(&writes.messages);
    parts.extend(messages.map(describe_message));
    parts
}

pub fn describe_settings(Settings { price, prices, name, for_sale }: &Settings) -> Vec<String> {
    let prices = prices
        .as_ref()
        .map(|prices| String::from_iter(prices.iter().map(|(code, price)| format!(" {price} {code}"))));
    let parts = [
        price.as_ref().map(|price| format!("price {price}")),
        prices.map(|prices| format!("prices{prices}")),
        name.as_ref().map(|name| format!("name {name}")),
        for_sale.map(|for_sale| if for_sale { "on sale" } else { "off sale" }.to_owned()),
    ];
    parts.into_iter().flatten().collect()
}

/// The id is shown only if it is not the usual one for the location or the currency.
pub fn describe_adjustment(adjustment: &Adjustment) -> String {
    let Adjustment { id, reason, amount, location, currency, if_version } = adjustment;
    assert_eq!(*reason, "import");
    let usual_id = adjustment_id(shop::NAME, location.as_deref().or(currency.as_deref()));
    let parts = [
        Some(match amount {
            Amount::Count(count) => format!("set {count}"),
            Amount::Delta(delta) => format!("add {delta}"),
            Amount::Money(money) => format!("pay {money}"),
        }),
        currency.clone(),
        location.as_ref().map(|location| format!("at {location}")),
        (*id != usual_id).then(|| format!("as {id}")),
        if_version.map(|version| format!("if v{version}")),
    ];
    Vec::from_iter(parts.into_iter().flatten()).join(" ")
}

pub fn describe_message(message: &Message) -> String {
    let severity = match message.severity {
        Severity::Note => "note",
        Severity::Reported => "reported",
        Severity::Wrong => "wrong",
    };
    format!("{severity}: {}{}", message.detail, message.text)
}
