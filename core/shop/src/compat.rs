//! Items of earlier releases that kassa itself no longer uses. Each name is re-exported from its released module.

pub use crate::batch::{BATCHES, batch_key};
pub use crate::cluster::LoggedBatch as Entry;
pub use crate::operations::CartOp as OrderOp;
pub use crate::order::{
    CARTS as ORDERS, CartSet as OrderSet, CartState as OrderState, CartStore as OrderStore,
    mint_cart_id as mint_order_id, parse_cart_id as parse_order_id,
};
pub use crate::payment::{
    CARTS as PAYMENT_ORDERS, CartPayments as OrderPayments, CartRef as OrderRef, ReservedPurchase as Place,
    cart_of_key as order_of_key, cart_payments as order_payments,
};
pub use crate::receipt::CartPayment as Payment;

use crate::checkout::coordinator::Coordinator;
use crate::context::View;
use crate::ledger::{Decision, Move, OrderEvent};
use crate::payment::{Outcome, Payments};
use kassa_contract::money::Money;
use kassa_contract::orders::{Order, UnitsByAccount};
use kassa_protocols::ids::ShardNo;

impl Payments {
    /// Use [`Self::payments_of`].
    pub fn order(&self, view: &mut impl View, order: &OrderRef) -> Result<OrderPayments, Outcome> {
        self.payments_of(view, order)
    }
}

impl Outcome {
    /// The total of the order that was just paid, if that order names no currency. Otherwise zero.
    #[must_use]
    pub fn sold(&self) -> Money {
        if let Some((None, total)) = self.sale() { total } else { Money::ZERO }
    }
}

impl<R> Coordinator<R> {
    /// Whether the stock shard has yet to acknowledge the outcome of some transaction.
    #[must_use]
    pub fn has_open(&self, stock: ShardNo) -> bool {
        self.watermark(stock) != self.upcoming()
    }
}

// These methods cover only the events of release 0.2.0, each of which has one move.
#[doc(hidden)]
impl OrderEvent {
    #[must_use]
    pub fn moves(&self, order: &Order) -> (Move, UnitsByAccount) {
        Decision::about(order, self.clone()).apply(&mut order.clone()).swap_remove(0)
    }

    pub fn apply_to(&self, order: &mut Order) {
        Decision::about(order, self.clone()).apply(order);
    }
}
