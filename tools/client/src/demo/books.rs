//! Compares the answers that the demo's customers got with the entries of the ledger. There is no IO here, so tests can supply
//! wrong entries.
//!
//! The entries of a paid order must record the payment of its total once, take that total from the wallet unless a card paid, and
//! take the ordered units from each item. Any other order must leave money and units as they were. In each entry, the balance
//! must also equal the account's previous balance plus the entry's change.
//!
//! Each order is checked on its own. Comparing final balances would fail if other clients bought the same items during the demo.

use kassa_contract::money::Money;
use kassa_contract::money::parse_signed;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// How many times the event feed is read to its end before an order whose ledger entries do not match its answer is reported as
/// wrong. That takes half a minute or more. The wait is needed because a stock shard records a sale only after the customer has
/// been answered, and some seconds later during a failover.
const READS_MAX: u32 = 60;

/// A purchase that a customer wants to make.
#[derive(Debug)]
pub struct Sale {
    pub customer: String,
    /// SKU, unit price and quantity.
    pub lines: Vec<(&'static str, Money, u64)>,
    pub is_by_card: bool,
}

/// The fields of a ledger entry that the check needs.
#[derive(Debug, Deserialize)]
pub struct Entry {
    kind: String,
    account: Option<Account>,
    delta: Option<String>,
    balance: Option<String>,
    amount: Option<String>,
    order: Option<OrderName>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
struct Account {
    r#type: String,
    id: String,
}

#[derive(Debug, Deserialize)]
struct OrderName {
    id: String,
}

/// The results of the check since the last call of [`Books::take_findings`].
#[derive(Debug, Default)]
pub struct Findings {
    pub checked: u32,
    /// For each order whose outcome stayed unknown, the reason.
    pub unchecked: Vec<String>,
    pub wrong: Vec<String>,
}

/// A quantity that is checked for each order: the amount paid, or the change of one account's balance.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Sum {
    Paid,
    Balance(Account),
}

/// An order that is not checked yet.
#[derive(Debug, Default)]
struct Open {
    /// For each sum, the value in the ledger minus the value that the customer's answer implies. Both money and units are
    /// counted in steps of 10^-18.
    differences: BTreeMap<Sum, i128>,
    /// How often the event feed has been read to its end since the order's request was answered. `None` until that answer.
    reads: Option<u32>,
}

#[derive(Debug, Default)]
pub struct Books {
    /// The ids of this run's orders begin with this.
    prefix: String,
    orders: u64,
    open: BTreeMap<String, Open>,
    /// Orders that were reported as unchecked or wrong. Their further entries are ignored.
    given_up: BTreeSet<String>,
    /// The latest balance of each account that an order has used.
    balances: BTreeMap<Account, i128>,
    findings: Findings,
    is_closed: bool,
    is_done: bool,
}

impl Books {
    pub fn new(prefix: String) -> Self {
        Self { prefix, ..Self::default() }
    }

    /// Starts to track a new order, and returns its id. Returns `None` once [`Self::close`] has ended the demo.
    pub fn begin(&mut self) -> Option<String> {
        if self.is_closed {
            return None;
        }
        self.orders += 1;
        let id = format!("{}{}", self.prefix, self.orders);
        self.open.insert(id.clone(), Open::default());
        Some(id)
    }

    /// Records the answer to order `id`. `told` is `Ok(Some(sale))` if the order is paid, `Ok(None)` if it never will be,
    /// and an error if the outcome is unknown.
    pub fn end(&mut self, id: &str, told: Result<Option<&Sale>, String>) {
        let Some(order) = self.open.get_mut(id) else { return };
        match told {
            Ok(paid) => {
                order.reads = Some(0);
                for (sum, expected) in paid.into_iter().flat_map(Sale::sums) {
                    *order.differences.entry(sum).or_default() -= expected;
                }
            }
            Err(why) => {
                self.open.remove(id);
                self.given_up.insert(id.to_owned());
                self.findings.unchecked.push(why);
            }
        }
    }

    /// Processes the next ledger entry of the feed. Checks that the entry's balance is the account's previous balance plus the
    /// entry's change, and adds the entry's amounts to the sums of its order.
    pub fn record(&mut self, entry: &Entry) {
        let number = |text: &Option<String>| text.as_deref().and_then(parse_signed).unwrap_or_default();
        let Some(account) = &entry.account else { return };
        let (delta, balance) = (number(&entry.delta), number(&entry.balance));
        let order = entry.order.as_ref().map(|order| &order.id).filter(|id| id.starts_with(&self.prefix));
        if order.is_some() || self.balances.contains_key(account) {
            let before = self.balances.insert(account.clone(), balance);
            if let Some(before) = before.filter(|before| before.checked_add(delta) != Some(balance)) {
                let ([before, delta, balance], id) = ([before, delta, balance].map(show), &account.id);
                self.findings
                    .wrong
                    .push(format!("{id} had {before} and changed by {delta}, but has {balance}"));
            }
        }
        // Skip refunds and their voids. The demo makes none, so they come from another client.
        let is_refund = matches!(
            entry.kind.as_str(),
            "order.refunded" | "order.credited" | "order.refund_voided" | "stock.returned"
        );
        let Some(id) = order.filter(|id| !is_refund && !self.given_up.contains(*id)) else { return };
        let paid = if entry.kind == "order.paid" { number(&entry.amount) } else { 0 };
        match self.open.get_mut(id) {
            Some(order) => {
                *order.differences.entry(Sum::Paid).or_default() += paid;
                *order.differences.entry(Sum::Balance(account.clone())).or_default() += delta;
            }
            None if paid == 0 && delta == 0 => {}
            None => {
                let kind = &entry.kind;
                self.findings
                    .wrong
                    .push(format!("order {id} has one more {kind} than its customer was told"));
            }
        }
    }

    /// Compares each answered order with its ledger entries so far. Call this after each page of the feed, and not only at
    /// the feed's end, which is never reached while a shard is down. An early check misses nothing: [`Self::record`] reports
    /// any entry that comes after its order was checked.
    pub fn end_page(&mut self, is_end_of_feed: bool) {
        self.is_done = is_end_of_feed && self.is_closed && self.open.is_empty();
        self.open.retain(|id, order| {
            let Some(reads) = &mut order.reads else { return true };
            *reads += u32::from(is_end_of_feed);
            match order.differences.iter().find(|(_, difference)| **difference != 0) {
                None => self.findings.checked += 1,
                Some(_) if *reads < READS_MAX => return true,
                Some((sum, difference)) => {
                    let what = match sum {
                        Sum::Paid => "the sum paid",
                        Sum::Balance(account) => &account.id,
                    };
                    let by = show(*difference);
                    self.findings.wrong.push(format!("order {id}: the ledger is off by {by} for {what}"));
                    self.given_up.insert(id.clone());
                }
            }
            false
        });
    }

    pub fn take_findings(&mut self) -> Findings {
        std::mem::take(&mut self.findings)
    }

    /// Makes [`Self::begin`] refuse further orders.
    pub const fn close(&mut self) {
        self.is_closed = true;
    }

    /// Whether the last order is checked, and the feed has been read to its end since.
    pub const fn is_done(&self) -> bool {
        self.is_done
    }
}

impl Sale {
    /// The sums that the order's ledger entries must reach if the order is paid.
    fn sums(&self) -> Vec<(Sum, i128)> {
        let balance = |kind: &str, id: &str| Sum::Balance(Account { r#type: kind.into(), id: id.into() });
        let times = |amount: Money, quantity: u64| amount.to_units() * i128::from(quantity);
        let total: i128 = self.lines.iter().map(|&(_, price, quantity)| times(price, quantity)).sum();
        let wallet = (balance("customer", &self.customer), if self.is_by_card { 0 } else { -total });
        let units = self
            .lines
            .iter()
            .map(|&(sku, _, quantity)| (balance("item", sku), -times(Money::whole(1), quantity)));
        units.chain([(Sum::Paid, total), wallet]).collect()
    }
}

fn show(number: i128) -> String {
    let size = Money::from_units(number.saturating_abs()).unwrap_or_default();
    format!("{}{size}", if number < 0 { "-" } else { "" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// A ledger entry as its kind, order id, delta and balance. Stock entries belong to the item `jam`, and all others to
    /// the customer `c`.
    type Row = (&'static str, &'static str, &'static str, &'static str);

    const PAID: Row = ("order.paid", "run-1", "-8.3", "1.7");
    const SOLD: Row = ("stock.sold", "run-1", "-2", "8");

    fn record(books: &mut Books, rows: &[Row]) {
        for (kind, order, delta, balance) in rows {
            let (r#type, id) = if kind.starts_with("stock") { ("item", "jam") } else { ("customer", "c") };
            let entry = json!({
                "kind": kind, "account": {"type": r#type, "id": id}, "order": {"id": order},
                "delta": delta, "balance": balance, "amount": "8.3",
            });
            books.record(&serde_json::from_value(entry).unwrap());
        }
    }

    /// Checks one order for two jars of jam at 4.15, paid from the wallet, against the ledger entries `rows`. The `late`
    /// entries arrive after that check. Returns the disagreements found.
    fn check(is_paid: bool, rows: &[Row], late: &[Row]) -> Vec<String> {
        let mut books = Books::new("run-".into());
        let lines = vec![("jam", Money::parse("4.15").unwrap(), 2)];
        let (id, sale) = (books.begin().unwrap(), Sale { customer: "c".into(), lines, is_by_card: false });
        books.close();
        assert_eq!(books.begin(), None);
        books.end(&id, Ok(is_paid.then_some(&sale)));
        if is_paid {
            // Imitate a shard that is down, so that the feed never reaches its end. The missing entries must not be
            // reported, however long that lasts.
            (0..2 * READS_MAX).for_each(|_| books.end_page(false));
        }
        record(&mut books, rows);
        (0..READS_MAX).for_each(|_| books.end_page(true));
        record(&mut books, late);
        books.end_page(true);
        assert!(books.is_done());
        let findings = books.take_findings();
        assert!(findings.checked == 1 || !findings.wrong.is_empty());
        findings.wrong
    }

    #[test]
    fn true_books_agree_whatever_others_buy() {
        let others = [
            ("stock.sold", "other", "-3", "5"),
            ("stock.returned", "run-1", "1", "6"),
            ("order.credited", "run-1", "1", "2.7"),
        ];
        assert_eq!(check(true, &[PAID, SOLD], &others), [""; 0]);
        assert_eq!(check(false, &[("order.released", "run-1", "0", "10")], &[]), [""; 0]);
    }

    #[test]
    fn every_kind_of_fault_is_seen() {
        assert_eq!(check(true, &[], &[]), ["order run-1: the ledger is off by -8.3 for the sum paid"]);
        assert_eq!(check(true, &[PAID], &[]), ["order run-1: the ledger is off by 2 for jam"]);
        let cheap = ("order.paid", "run-1", "-8.29", "1.71");
        assert_eq!(check(true, &[cheap, SOLD], &[]), ["order run-1: the ledger is off by 0.01 for c"]);
        assert_eq!(
            check(false, &[PAID, SOLD], &[]),
            ["order run-1: the ledger is off by 8.3 for the sum paid"]
        );
        assert_eq!(
            check(true, &[PAID, SOLD], &[("stock.sold", "run-1", "-2", "6")]),
            ["order run-1 has one more stock.sold than its customer was told"]
        );
        assert_eq!(
            check(true, &[PAID, SOLD], &[("stock.sold", "other", "-1", "6")]),
            ["jam had 8 and changed by -1, but has 6"]
        );
    }
}
