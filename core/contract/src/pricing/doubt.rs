//! When kassa cannot tell what a refund of some units is worth, because earlier money may have been for them.

use crate::money::Money;
use crate::orders::Order;

impl Order {
    /// Whether a discount is not spread over the lines, or money has gone back that may have been for any units.
    #[must_use]
    pub fn is_in_doubt(&self) -> bool {
        self.has_unshared_discount() || self.has_excess_refund()
    }

    #[must_use]
    pub fn has_unshared_discount(&self) -> bool {
        self.currency.is_none() && self.discount > Money::ZERO
    }

    /// Whether a standing refund has paid more than the value of its lines, which is zero if it has none.
    #[must_use]
    pub fn has_excess_refund(&self) -> bool {
        self.valued_refunds().any(|(refund, value)| refund.voided.is_none() && refund.amount > value)
    }

    /// Whether a refund with lines is voided, or has paid less than their value.
    #[must_use]
    pub fn has_short_refund(&self) -> bool {
        self.valued_refunds().any(|(refund, value)| {
            !refund.lines.is_empty() && (refund.voided.is_some() || refund.amount < value)
        })
    }
}
