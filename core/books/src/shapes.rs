//! Accounts, orders, entries and events as JSON. Money is a decimal string, and every field is always there.

mod accounts;
mod entries;
mod events;
mod orders;
mod taxes;

pub use accounts::{AccountName, Customer, Item, ItemOrCustomer, Listing, Location};
pub use entries::{Entry, OrderVersion};
pub use events::Event;
pub use orders::{
    Order, OrderLine, OrderPayment, Refund, RefundFailure, RefundVoid, RefundedLine, Shipment, ShipmentVoid,
    ShippedLine, VoidedShipment,
};
pub use taxes::TaxByRate;

use jiff::Timestamp;
use jiff::fmt::temporal::DateTimePrinter;
use kassa_contract::ledger::LedgerTime;
use kassa_contract::money::{Money, SignedMoney};
use serde::{Serialize, Serializer};
use std::fmt;
use utoipa::openapi::{ObjectBuilder, RefOr, Schema, SchemaFormat, Type};

/// Formats a time as RFC 3339 in UTC, with milliseconds.
#[must_use]
pub fn time(time: LedgerTime) -> String {
    DateTimePrinter::new().precision(Some(3)).timestamp_to_string(&timestamp(time))
}

pub(crate) fn timestamp(time: LedgerTime) -> Timestamp {
    i64::try_from(time.0).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok()).unwrap_or(Timestamp::MAX)
}

/// Converts a timestamp to a ledger time. Times before 1970 become zero.
#[must_use]
pub fn ledger_time(stamp: Timestamp) -> LedgerTime {
    LedgerTime(u64::try_from(stamp.as_millisecond()).unwrap_or_default())
}

/// An amount that is serialized as a decimal string, without allocating that string.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Decimal(pub Money);

/// The schema of an amount in the OpenAPI document. Its format is `money`, so that a generator of clients can tell amounts from
/// other strings.
#[must_use]
pub fn money_schema() -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::String).format(Some(SchemaFormat::Custom("money".to_owned())))
}

impl utoipa::PartialSchema for Decimal {
    fn schema() -> RefOr<Schema> {
        money_schema().into()
    }
}

impl utoipa::ToSchema for Decimal {}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Serialize for Decimal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // Most amounts of a plain order are zero.
        if self.0 == Money::ZERO { serializer.serialize_str("0") } else { serializer.collect_str(self) }
    }
}

/// Like [`Decimal`], for an amount that may be negative.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SignedDecimal(pub SignedMoney);

impl Serialize for SignedDecimal {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.0 < SignedMoney::ZERO {
            serializer.collect_str(&self.0)
        } else {
            Decimal(self.0.abs()).serialize(serializer)
        }
    }
}

/// One page of a list. `pod/api/src/v1/lists.rs` describes the fields.
#[derive(Debug, Serialize)]
pub struct List<T> {
    pub data: Vec<T>,
    pub cursor: Option<String>,
    pub has_more: bool,
    pub truncated: bool,
}

impl<T> List<T> {
    pub fn new(data: impl IntoIterator<Item = T>, cursor: Option<String>) -> Self {
        Self { data: data.into_iter().collect(), has_more: cursor.is_some(), cursor, truncated: false }
    }
}
