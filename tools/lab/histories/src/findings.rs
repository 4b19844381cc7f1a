//! The report of a check: counts of the checked requests, and the inconsistencies found.

use kassa_contract::request::Op;
use kassa_contract::v1::V1Op;
use kassa_protocols::ids::Module;
use serde::Serialize;
use std::collections::BTreeMap;

/// The result of checking one run.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Report {
    pub operations: u64,
    pub charged: u64,
    pub refused: u64,
    pub repeats: u64,
    /// The number of distinct changes made through `/v1`. Expired holds are included.
    pub effects: u64,
    pub expiries: u64,
    pub histories: u64,
    /// The number of histories for which the linearizability search gave up.
    pub undecided: u64,
    /// The number of users and items whose final balance was compared with the sum of their changes.
    pub sums: u64,
    /// How often each write and refusal from cluster level 3 on occurred. Empty if clients used none.
    pub commerce: BTreeMap<&'static str, u64>,
    #[serde(skip)]
    pub wrong: Vec<Wrong>,
}

/// The category of an inconsistency. `Told` means a wrong answer to a client, and `Held` means wrong stored
/// data. Orders count under payment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Book {
    StockTold,
    StockHeld,
    PaymentTold,
    PaymentHeld,
}

/// One inconsistency that a check found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wrong {
    pub book: Book,
    /// The first line states the inconsistency. Any further lines give the evidence.
    pub text: String,
}

impl Report {
    pub fn wrong(&mut self, book: Book, text: String) {
        self.wrong.push(Wrong { book, text });
    }

    /// Adds the counts of `other` to this report, but not its inconsistencies.
    pub fn add(&mut self, other: &Self) {
        self.operations += other.operations;
        self.charged += other.charged;
        self.refused += other.refused;
        self.repeats += other.repeats;
        self.effects += other.effects;
        self.expiries += other.expiries;
        self.histories += other.histories;
        self.undecided += other.undecided;
        self.sums += other.sums;
        for (name, count) in &other.commerce {
            *self.commerce.entry(name).or_default() += count;
        }
    }
}

/// Counts the inconsistencies in each category, with the labels that a verification prints at its end.
#[must_use]
pub fn by_book(found: impl Iterator<Item = Book> + Clone) -> [(&'static str, usize); 4] {
    let count = |book: Book| found.clone().filter(|other| *other == book).count();
    [
        ("Stock service inconsistencies in the logs", count(Book::StockTold)),
        ("Stock service inconsistencies in the database", count(Book::StockHeld)),
        ("Payment service inconsistencies in the logs", count(Book::PaymentTold)),
        ("Payment service inconsistencies in the database", count(Book::PaymentHeld)),
    ]
}

impl Book {
    /// The category of an inconsistency about `op`. `is_held` means that stored data is wrong, not just an
    /// answer.
    #[must_use]
    pub fn of(op: &Op, is_held: bool) -> Self {
        let is_stock = matches!(
            op,
            Op::CreateItem(_)
                | Op::FindItem(_)
                | Op::AddStock { .. }
                | Op::SubtractStock { .. }
                | Op::LoadItems { .. }
                | Op::Lookup(Module::Stock, _)
        ) || matches!(op, Op::V1(op) if matches!(**op, V1Op::PutItem(_) | V1Op::AdjustStock(..) | V1Op::FindStockAdjustment(..)));
        match (is_stock, is_held) {
            (true, false) => Self::StockTold,
            (true, true) => Self::StockHeld,
            (false, false) => Self::PaymentTold,
            (false, true) => Self::PaymentHeld,
        }
    }
}
