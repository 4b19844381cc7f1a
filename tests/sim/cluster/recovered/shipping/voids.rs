//! Tests of `kassa recover` when stock or payment has lost the void of a shipment.

use super::*;
use Step::{Cancel, Ship, Void};
use kassa_contract::orders::{Correction, CorrectionRequest};

const HAT: (&str, &str) = ACCOUNTS[3];

/// A change of all of an order's units. Shipments and voids have the shipment's id.
#[derive(Clone, Copy, Debug)]
enum Step {
    Ship(&'static str),
    Void(&'static str),
    Cancel,
}

impl Shop {
    fn play(&self, order: &OrderName, steps: &[Step]) {
        for step in steps {
            let at = Locator::Name(order.clone());
            let request = match *step {
                Ship(id) => V1Op::Ship(at, ShipmentRequest { id: id.into(), ..Default::default() }),
                Void(id) => {
                    let correction = Correction::VoidShipment { reason: String::new() };
                    V1Op::Correct(
                        at,
                        CorrectionRequest { id: id.into(), correction, if_version: None, actor: None },
                    )
                }
                Cancel => V1Op::Refund(
                    at,
                    RefundRequest { id: "all".into(), unshipped: true, ..Default::default() },
                ),
            };
            self.send(request).expect("the step fits the order");
        }
    }

    /// A shop with a paid order for so many hats.
    fn with_hats(units: u64) -> (Self, OrderName) {
        let mut shop = Self::with_wallets(0);
        shop.open_north(None);
        let order = shop.order(line(HAT, units), PAID, None);
        (shop, order)
    }
}

#[test]
fn a_lost_shipment_and_its_lost_void_need_no_repair() {
    let (mut shop, order) = Shop::with_hats(2);
    let old = shop.copy();
    shop.play(&order, &[Ship("a"), Void("a")]);
    assert_eq!(shop.lose(Module::Payment, old), Repairs::default());
    assert_eq!(shop.check_orders()[3], (UNITS - 2, 2));
}

#[test]
fn a_lost_void_is_reported_and_can_be_repeated_with_all_that_followed() {
    for lost in
        [&[Void("a")][..], &[Void("a"), Ship("b")], &[Void("a"), Cancel], &[Void("a"), Ship("b"), Void("b")]]
    {
        let (mut shop, order) = Shop::with_hats(2);
        shop.order(line(HAT, 1), PAID, None);
        shop.play(&order, &[Ship("a")]);
        let old = shop.copy();
        shop.play(&order, lost);
        let truth = shop.check_orders();
        assert_eq!(shop.lose(Module::Payment, old).outdated, [order.clone()].into(), "{lost:?}");
        assert_eq!(shop.check_orders()[3], (UNITS - 3, 3), "{lost:?}");
        shop.play(&order, lost);
        assert_eq!(shop.check_orders(), truth, "{lost:?}");
    }
}

#[test]
fn a_lost_void_does_not_hide_a_lost_shipment_of_another_order() {
    let (mut shop, wrong) = Shop::with_hats(1);
    let right = shop.order(line(HAT, 1), PAID, None);
    shop.play(&wrong, &[Ship("a")]);
    let old = shop.copy();
    shop.play(&wrong, &[Void("a")]);
    shop.play(&right, &[Ship("a")]);
    assert_eq!(shop.lose(Module::Payment, old).outdated, [wrong, right].into());
}

#[test]
fn older_stock_takes_voided_units_back_before_it_sells_them_again() {
    let (mut shop, mut order) = Shop::with_hats(UNITS);
    // The hats go round all customers, so that one sale is in an earlier payment shard than the void before it.
    for _ in CUSTOMERS {
        shop.play(&order, &[Ship("a")]);
        let old = shop.copy();
        shop.play(&order, &[Void("a"), Ship("b"), Void("b"), Cancel]);
        order = shop.order(line(HAT, UNITS), PAID, None);
        assert_eq!(shop.lose(Module::Stock, old), Repairs::default());
        assert_eq!((shop.check_orders()[3], shop.findings()), ((0, UNITS), vec![]));
    }
}

#[test]
fn shards_of_any_moments_offer_no_voided_unit_that_an_order_has() {
    const LIFE: [Step; 5] = [Ship("a"), Void("a"), Ship("b"), Void("b"), Cancel];
    for seed in seeds() {
        println!("seed {seed}");
        let mut shop = Shop::with_wallets(seed);
        shop.open_north(None);
        let mut orders =
            [1, 2, 2].map(|units| (units, shop.order(line(HAT, units), PAID, None), LIFE.iter()));
        let mut copies = Vec::new();
        for _ in 0..6 {
            for _ in 0..4 {
                let (units, order, steps) = &mut orders[shop.rng.random_range(0..3)];
                match steps.next() {
                    Some(step) => shop.play(order, &[*step]),
                    None => (*order, *steps) = (shop.order(line(HAT, *units), PAID, None), LIFE.iter()),
                }
            }
            copies.push(shop.copy());
        }
        let repairs = shop.recover_at_random(&copies);
        let (available, ordered) = shop.check_orders()[3];
        assert!(available <= UNITS.saturating_sub(ordered), "{available} beside {ordered}: {repairs:?}");
    }
}
