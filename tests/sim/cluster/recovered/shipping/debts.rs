//! Tests of `kassa recover` with invoices, payments and failed refunds.

use super::*;
use kassa_contract::orders::{Correction, CorrectionRequest, Via};

const INVOICE: Terms = Terms::Invoice { reference: None, due_at: None };

impl Shop {
    /// A shop with an invoice and an order by card. Each has a total of 3, of which the wallet has paid 1.
    fn with_two_orders() -> (Self, [OrderName; 2]) {
        let mut shop = Self::with_wallets(0);
        let orders = [INVOICE, PAID].map(|terms| shop.order(line(ACCOUNTS[0], 3), terms, None));
        (shop, orders)
    }

    /// Cancels a unit of each order. The invoice is then overpaid, and the card's refund fails.
    fn run_up_debts(&self, orders: &[OrderName; 2]) {
        let [invoice, by_card] = orders.clone().map(Locator::Name);
        let lines = vec![(LineName::Index(0), Returned { quantity: 1, restock: true })];
        let cancel = RefundRequest { id: "one".into(), lines, unshipped: true, ..Default::default() };
        let correction = Correction::FailRefund { reason: String::new() };
        let failure = CorrectionRequest { id: cancel.id.clone(), correction, if_version: None, actor: None };
        for request in [
            V1Op::Refund(invoice.clone(), cancel.clone()),
            V1Op::RecordPayment(invoice.clone(), crate::holds::payment("credit", 1, Via::Wallet)),
            V1Op::RecordPayment(invoice, crate::holds::payment("transfer", 2, Via::Other)),
            V1Op::Refund(by_card.clone(), cancel),
            V1Op::Correct(by_card, failure),
        ] {
            self.send(request).expect("the request fits its order");
        }
    }

    /// Asserts that the audit, the indexes and the sums agree with the orders. Returns what is outstanding on each.
    fn check_debts(&self) -> Vec<String> {
        assert_eq!(self.check_held_units(), [""; 0]);
        self.orders(OrderState::Paid).iter().map(|order| order.outstanding().to_string()).collect()
    }
}

#[test]
fn older_stock_leaves_the_debts_as_they_are() {
    let (mut shop, orders) = Shop::with_two_orders();
    let old = shop.copy();
    shop.run_up_debts(&orders);
    let before = shop.orders(OrderState::Paid);
    assert_eq!(shop.lose(Module::Stock, old), Repairs::default());
    assert_eq!(shop.check_debts(), ["-2", "-1"]);
    shop.run_up_debts(&orders);
    assert_eq!(shop.orders(OrderState::Paid), before, "each request is a repeat");
}
