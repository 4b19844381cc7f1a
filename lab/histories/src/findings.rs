//! What was checked, and what was found wrong.

use kassa_contract::request::Op;
use kassa_contract::v1::V1Op;
use serde::Serialize;

/// What was checked of a shop, and what was found wrong with it.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Report {
    pub operations: u64,
    pub charged: u64,
    pub refused: u64,
    pub repeats: u64,
    /// What the writes of `/v1` have done, and the holds among that which expired.
    pub effects: u64,
    pub expiries: u64,
    pub histories: u64,
    /// Histories too tangled to decide.
    pub undecided: u64,
    /// Users and items of which the plain sums were compared.
    pub sums: u64,
    #[serde(skip)]
    pub wrong: Vec<Wrong>,
}

/// Which book disagrees: what clients were told of stock and of payment (orders are paid, and so count there),
/// or what the stores hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Book {
    StockTold,
    StockHeld,
    PaymentTold,
    PaymentHeld,
}

/// Something that cannot be true.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wrong {
    pub book: Book,
    /// The first line says what; more of them show from what.
    pub text: String,
}

impl Report {
    pub fn wrong(&mut self, book: Book, text: String) {
        self.wrong.push(Wrong { book, text });
    }

    /// Counts what another one has checked.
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
    }
}

/// How many findings there are in each book, as every verification ends with them.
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
    /// Where the answer to a request stands, and what a read of it shows in the end.
    #[must_use]
    pub fn of(op: &Op, is_held: bool) -> Self {
        let is_stock = matches!(
            op,
            Op::CreateItem(_)
                | Op::FindItem(_)
                | Op::AddStock { .. }
                | Op::SubtractStock { .. }
                | Op::LoadItems { .. }
        ) || matches!(op, Op::V1(op) if matches!(**op, V1Op::PutItem(_) | V1Op::AdjustStock(..) | V1Op::FindStockAdjustment(..)));
        match (is_stock, is_held) {
            (true, false) => Self::StockTold,
            (true, true) => Self::StockHeld,
            (false, false) => Self::PaymentTold,
            (false, true) => Self::PaymentHeld,
        }
    }
}
