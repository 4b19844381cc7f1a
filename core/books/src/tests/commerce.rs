//! Tests the audit, the report and the export with an order that uses currencies, locations, a replacement and shipping.

use super::corrections::corrected_story;
use super::forged::Forged;
use super::orders::{HOLD, at, name};
use super::*;
use kassa_contract::currency::Currency;
use kassa_contract::orders::{LineName, Purchase, PurchaseLine, RefundRequest, Returned, ShipmentRequest};
use kassa_contract::v1::{ItemRow, Recount, StockAdjustment, WalletAdjustment};
use kassa_shop::ledger::Move;
use serde_json::Value;

pub const EUR: Currency = Currency(*b"EUR");

/// Ann holds 6 pens, replaces that hold by one of 5 pens, and pays. In the end 2 pens are shipped, of which 1 is returned. Another
/// is cancelled, and 2 are committed.
pub const STORY: [fn(&Shop); 10] = [
    |shop| {
        let (units, from) = (Recount::By(8), Some("".into()));
        let adjustment = Some(StockAdjustment {
            id: "t".into(),
            units,
            location: "north".into(),
            from,
            ..Default::default()
        });
        let (prices, locations) = (Some([(EUR, Money::whole(3))].into()), ["north".into()].into());
        let row = ItemRow {
            sku: "pen".into(),
            keeps_price: true,
            prices,
            locations,
            adjustment,
            ..Default::default()
        };
        shop.stock(&stock::Command::Put { key: OpId(50), row: row.into() });
    },
    |shop| {
        let delta = Money::whole(50).to_units();
        let adjustment =
            WalletAdjustment { id: "gift".into(), delta, currency: Some(EUR), ..Default::default() };
        shop.payment(&payment::Command::Adjust { user: "ann".into(), adjustment });
    },
    |shop| shop.hold_pens(1, 6, None),
    |shop| shop.hold_pens(2, 5, Some(1)),
    |shop| {
        _ = shop.payment(&payment::Command::Extend {
            order: at(2),
            until: LedgerTime(9_000),
            now: LedgerTime(0),
        })
    },
    |shop| _ = shop.capture(2),
    |shop| shop.ship_pen("first"),
    |shop| shop.refund_pen("cancelled", true),
    |shop| shop.ship_pen("second"),
    |shop| shop.refund_pen("returned", false),
];

impl Shop {
    pub(super) fn after_story() -> Self {
        let shop = Self::new();
        shop.play(&STORY);
        shop
    }

    pub(super) fn play(&self, steps: &[fn(&Self)]) {
        for step in steps {
            step(self);
            if self.payment.borrow().0.outbox().count() > 0 {
                self.deliver();
            }
        }
    }

    /// Each pen costs 3 euros, and 1 of tax. The wallet pays 14 of the total.
    fn hold_pens(&self, n: u64, pens: u32, replaces: Option<u64>) {
        let line = PurchaseLine {
            sku: "pen".into(),
            quantity: pens.into(),
            stock: true,
            tax: Money::whole(pens),
            location: "north".into(),
            ..Default::default()
        };
        let purchase = Purchase {
            name: name(n),
            lines: vec![line],
            terms: HOLD,
            currency: Some(EUR),
            decimals: 2,
            ship: true,
            wallet_part: Money::whole(14),
            replaces: replaces.map(|n| name(n).id),
            ..Default::default()
        };
        let lines = payment::units_to_reserve(&mut self.payment.borrow_mut().1, &purchase)
            .unwrap()
            .into_iter()
            .collect();
        let purpose = stock::Purpose::OrderIn(Move::first(name(n), true).into(), EUR);
        self.stock(&stock::Command::ReserveFor { txn: txn(n), lines, watermark: txn(0), purpose });
        self.payment(&payment::Command::Place(payment::ReservedPurchase {
            purchase: purchase.into(),
            txn: txn(n),
            shards: vec![ShardNo(0)],
            stock_shards: 1,
            prices: vec![Money::whole(3)],
            now: LedgerTime(1_000),
        }));
        self.confirm(txn(n));
    }

    fn ship_pen(&self, id: &str) {
        let shipment =
            ShipmentRequest { id: id.into(), lines: vec![(LineName::Index(0), 1)], ..Default::default() }
                .into();
        self.payment(&payment::Command::Ship { order: at(2), shipment });
    }

    fn refund_pen(&self, id: &str, unshipped: bool) {
        let lines = vec![(LineName::Index(0), Returned { quantity: 1, restock: true })];
        let refund = RefundRequest { id: id.into(), lines, unshipped, ..Default::default() }.into();
        self.payment(&payment::Command::Refund { order: at(2), refund });
    }

    /// Leaves out the deadlines of holds, which a trim can make unknown.
    fn export(&self, settled: &Settled) -> Result<Value> {
        let [stock, payment] = [Module::Stock, Module::Payment].map(|module| Shard::new(module, 0));
        let mut orders = now(export::orders(self, settled, payment))?;
        orders.sort_by_key(|order| order.id.clone());
        orders.iter_mut().for_each(|order| order.expires_at = None);
        let accounts = |shard| now(export::accounts(self, settled, shard));
        Ok(json!([accounts(stock)?, accounts(payment)?, orders]))
    }
}

#[test]
fn a_cut_is_audited_and_exported_alike_wherever_the_trim_is_and_whatever_follows() {
    check_every_trim_and_cut(&corrected_story(), true);
}

/// `changes_listing` says whether the story's first step changes an item's listing.
pub fn check_every_trim_and_cut(story: &[fn(&Shop)], changes_listing: bool) {
    for (trim, cut) in (0..=story.len()).flat_map(|cut| (0..=cut).map(move |trim| (trim, cut))) {
        let shop = Shop::new();
        shop.play(&story[..trim]);
        shop.advance(100_000);
        shop.play(&story[trim..cut]);
        let whole = now(Settled::take(&shop)).unwrap();
        let trimmed = now(Settled::as_if_trimmed(&shop, LedgerTime(2_000))).unwrap();
        let expected = shop.export(&whole).unwrap();
        shop.play(&story[cut..]);
        for settled in [whole, trimmed] {
            // Only a trimmed entry could tell the listing from before the first step.
            let is_listing_lost = changes_listing && cut == 0 && settled.trimmed().is_some();
            let expected = (!is_listing_lost).then_some(&expected);
            assert_eq!(shop.export(&settled).ok().as_ref(), expected, "trim {trim}, cut {cut}");
            let verdict = now(audit::audit_cut(&shop, settled, &mut |_, _| {})).unwrap();
            assert!(verdict.is_clean(), "trim {trim}, cut {cut}: {verdict:?}");
        }
    }
}

#[test]
fn a_scan_that_sees_one_side_of_a_replacement_raises_no_alarm() {
    for stale in [name(1), name(2)] {
        let (shop, mut before) = (Shop::new(), Vec::new());
        shop.play(&STORY[..3]);
        now(scan_orders(&shop, Shard::new(Module::Payment, 0), |order| before.push(order))).unwrap();
        let settled = now(Settled::take(&shop)).unwrap();
        shop.play(&STORY[3..]);
        let mix = |answer: &mut LedgerAnswer| {
            if let LedgerAnswer::Orders { orders, .. } = answer {
                orders.retain(|order| order.name != stale);
                orders.extend(before.iter().filter(|order| order.name == stale).cloned());
            }
        };
        let verdict = now(audit::audit_cut(&Forged(shop, &mix), settled, &mut |_, _| {})).unwrap();
        assert!(verdict.is_clean(), "{stale:?}: {verdict:?}");
    }
}

#[test]
fn a_report_keeps_currencies_apart_and_a_shipment_is_no_sale() {
    let shop = Shop::after_story();
    shop.sell(3);
    let (report, _) =
        now(report::report(&shop, LedgerTime(0)..LedgerTime(u64::MAX), None, |_, _| {})).unwrap();
    let amounts = |it: &report::Sums| {
        [
            it.sales.sold,
            it.external.sold,
            it.tax,
            it.sales.refunded,
            it.external.refunded,
            it.refunded_tax,
            it.funds_added,
        ]
    };
    assert_eq!(amounts(&report.currencies[&EUR]), [20, 6, 5, 8, 6, 2, 50].map(Money::whole));
    assert_eq!(amounts(&report.unnamed()), [6, 0, 0, 0, 0, 0, 100].map(Money::whole));
    assert_eq!((report.sales.sales, report.units, report.shipments, report.units_shipped), (2, 7, 2, 2));
    assert_eq!(now(audit::audit(&shop, |_, _| {})).unwrap().checkouts, 2);
}
