//! The `taxes` of orders, refunds and entries.

use super::Decimal;
use kassa_contract::taxes::RatePart;
use serde::Serialize;
use utoipa::ToSchema;

/// The part of an order or a refund that has one rate of tax.
#[derive(Debug, Serialize, ToSchema)]
pub struct TaxByRate {
    /// A percentage without trailing zeros, or `none` for the lines outside tax.
    rate: String,
    /// The money at this rate, including its tax.
    #[schema(value_type = String, format = "money")]
    amount: Decimal,
    #[schema(value_type = String, format = "money")]
    tax: Decimal,
}

impl TaxByRate {
    pub(super) fn list(parts: &[RatePart]) -> Vec<Self> {
        let of_part = |it: &RatePart| Self {
            rate: it.rate.to_string(),
            amount: Decimal(it.amount),
            tax: Decimal(it.tax),
        };
        parts.iter().map(of_part).collect()
    }
}
