//! What is looked up about one account, beyond its present state.
//!
//! A lookup costs a request, so it is made only on demand: a decision that lacks a fact returns a [`Question`], and is made
//! again once that is answered.

use super::period::{Period, Periods};
use super::statement::{Reach, Statement};
use crate::account::Units;
use crate::entry::{StockEntry, WalletEntry};
use jiff::Timestamp;
use std::collections::HashMap;

pub type Decided<T> = Result<T, Question>;

#[derive(Debug)]
pub enum Question {
    Catalog,
    /// The item's adjustment with this id.
    StockAdjustment(String),
    /// The customer's adjustment with this id.
    WalletAdjustment(String),
    Statement(StatementKey),
    /// What has happened at a location of the item since this time.
    Period(Option<String>, Timestamp),
    /// The units at a location of the item, which have changed since the item was looked up.
    Units(Option<String>),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct StatementKey {
    pub sku: String,
    /// `None` is the unnamed location, whose statement also has the item's settings.
    pub location: Option<String>,
    pub reach: Reach,
}

/// The answers so far. An adjustment that is `None` does not exist.
#[derive(Default)]
pub struct Facts {
    pub stock_adjustments: HashMap<String, Option<StockEntry>>,
    pub wallet_adjustments: HashMap<String, Option<WalletEntry>>,
    pub statements: HashMap<StatementKey, Statement>,
    pub periods: Periods,
    pub newer_units: HashMap<Option<String>, Units>,
}

impl Facts {
    pub fn stock_adjustment(&self, id: &str) -> Decided<Option<&StockEntry>> {
        let known = self.stock_adjustments.get(id).map(Option::as_ref);
        known.ok_or_else(|| Question::StockAdjustment(id.to_owned()))
    }

    pub fn wallet_adjustment(&self, id: &str) -> Decided<Option<&WalletEntry>> {
        let known = self.wallet_adjustments.get(id).map(Option::as_ref);
        known.ok_or_else(|| Question::WalletAdjustment(id.to_owned()))
    }

    pub fn statement(&self, sku: &str, location: Option<&str>, reach: Reach) -> Decided<&Statement> {
        let key = StatementKey { sku: sku.to_owned(), location: location.map(str::to_owned), reach };
        self.statements.get(&key).ok_or(Question::Statement(key))
    }

    pub fn period(&self, location: &Option<String>, start: Timestamp) -> Decided<&Period> {
        self.periods.get(location).ok_or_else(|| Question::Period(location.clone(), start))
    }

    pub fn newer_units(&self, location: &Option<String>) -> Decided<Units> {
        self.newer_units.get(location).copied().ok_or_else(|| Question::Units(location.clone()))
    }
}
