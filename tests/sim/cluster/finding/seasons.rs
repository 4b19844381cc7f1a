//! Months of orders in a few payment shards, without pods around them: enough to split pages, to fill runs, and to use every node of
//! the sums. Each shard has one replica that checkpoints and restarts at random, and one that keeps all records in memory.

use super::{QUARTER_MS, check, check_sales};
use crate::disk::Disk;
use crate::holds::payment;
use futures_util::FutureExt;
use kassa_books::Cluster;
use kassa_contract::currency::Currency;
use kassa_contract::ledger::{LedgerAnswer, LedgerOp, LedgerTime};
use kassa_contract::level::Level;
use kassa_contract::money::Money;
use kassa_contract::orders::{
    Correction, CorrectionRequest, Locator, Order, OrderName, Purchase, PurchaseLine, RefundRequest,
    ShipmentRequest, Terms, Via,
};
use kassa_protocols::ids::{Ballot, Module, Shard, ShardNo, TxnId};
use kassa_protocols::tables::State;
use kassa_shop::machine::{Machine, Saved};
use kassa_shop::payment::{Command, Outcome, Payments, ReservedPurchase};
use kassa_shop::restore::Restorable;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::cell::RefCell;
use std::collections::BTreeMap;

const SHARDS: u16 = 3;
const ORDERS: u32 = 2_000;
/// The number of orders from before the upgrade.
const OLDER: u32 = 500;

struct Replica {
    machine: Payments,
    state: State,
    saved: Saved,
    disk: Disk,
}

impl Replica {
    fn open(disk: Disk) -> Self {
        let (mut machine, state) =
            (Payments::default(), State::new(Shard::new(Module::Payment, 0), None, disk.handle()));
        Self { saved: Saved::load(&mut machine, &state), machine, state, disk }
    }

    fn restart(&mut self) {
        self.saved.save(&self.machine, &mut self.state);
        self.disk.write(Shard::new(Module::Payment, 0), self.state.checkpoint());
        *self = Self::open(self.disk.clone());
    }
}

struct Shop {
    shards: RefCell<Vec<[Replica; 2]>>,
    orders: BTreeMap<OrderName, Order>,
}

impl Cluster for Shop {
    fn shards(&self) -> u16 {
        SHARDS
    }

    async fn ask(&self, shard: Shard, op: LedgerOp) -> kassa_books::Result<LedgerAnswer> {
        let [replica, _] = &mut self.shards.borrow_mut()[usize::from(shard.no.0)];
        Ok(replica.machine.answer_offline(&mut replica.state, op).expect("no ledger page is read"))
    }

    async fn pause(&self) {}
}

impl Shop {
    /// The shard of the `n`-th order. Most orders are in the first one, so that a search has to ask that shard again.
    fn shard_of(&mut self, n: u32) -> &mut [Replica; 2] {
        &mut self.shards.get_mut()[(n as usize % 10).saturating_sub(7)]
    }

    fn run(&mut self, n: u32, command: &Command) {
        let [outcome, _] = self.shard_of(n).each_mut().map(|it| it.machine.execute(command, &mut it.state));
        if let Outcome::Decided(order) = outcome {
            self.orders.insert(order.name.clone(), *order);
        }
    }
}

fn name(n: u32) -> OrderName {
    OrderName { customer: format!("customer-{}", n % 10).into(), id: (n / 10).to_string().into() }
}

fn purchase(n: u32, now: LedgerTime, rng: &mut ChaCha8Rng) -> Command {
    let reference = Some(format!("pay-{}", n % 7));
    let purchase = Purchase {
        name: name(n),
        lines: vec![PurchaseLine { sku: "MUG".into(), quantity: 2, stock: true, ..Default::default() }],
        terms: match rng.random_range(0..6) {
            0..3 => Terms::Hold { seconds: 60 },
            3 if n > OLDER => Terms::Invoice { reference, due_at: None },
            _ => Terms::External { reference },
        },
        currency: rng.random_bool(0.8).then(|| Currency([b'X', b'X', rng.random_range(b'A'..=b'L')])),
        ship: rng.random_bool(0.7),
        ..Default::default()
    };
    Command::Place(ReservedPurchase {
        purchase: purchase.into(),
        txn: TxnId { shard: ShardNo(0), ballot: Ballot::ZERO, n: n.into() },
        shards: Vec::new(),
        stock_shards: 1,
        prices: vec![Money::whole(rng.random_range(5..1_000))],
        now,
    })
}

fn decision(n: u32, rng: &mut ChaCha8Rng) -> Command {
    let (order, id) = (Locator::Name(name(n)), rng.random::<u8>().to_string().into());
    match rng.random_range(0..4) {
        0 => Command::Capture { order, reference: Some(format!("pay-{}", n % 7)) },
        1 => Command::Release(order),
        2 => Command::Ship { order, shipment: ShipmentRequest { id, ..Default::default() }.into() },
        _ => Command::Refund {
            order,
            refund: RefundRequest { id, amount: Some(Money::whole(1)), ..Default::default() }.into(),
        },
    }
}

/// Voids the order's first refund, or else its first shipment.
fn void(order: &Order) -> Option<Command> {
    let of_refund =
        order.refunds.first().map(|it| (&it.id, Correction::VoidRefund { reason: String::new() }));
    let of_shipment =
        order.shipments.first().map(|it| (&it.id, Correction::VoidShipment { reason: String::new() }));
    of_refund.or(of_shipment).map(|(id, correction)| correct(order, id, correction))
}

fn correct(order: &Order, id: &str, correction: Correction) -> Command {
    let request = CorrectionRequest { id: id.into(), correction, if_version: None, actor: None };
    Command::Correct { order: Locator::Name(order.name.clone()), request: request.into() }
}

/// Fails the order's last refund, pays all that is outstanding, or records a payment that opens a debt.
fn change_debt(order: &Order, rng: &mut ChaCha8Rng) -> Command {
    if let Some(refund) = order
        .refunds
        .last()
        .filter(|it| it.failed.is_none() && it.voided.is_none() && it.offset == Money::ZERO)
    {
        return correct(order, &refund.id, Correction::FailRefund { reason: String::new() });
    }
    let via = [Via::Provider, Via::Wallet, Via::Other][rng.random_range(0..3)];
    let mut asked = payment(&order.payments.len().to_string(), -2, via);
    if order.outstanding().0 != 0 {
        asked.amount = order.outstanding();
    }
    Command::RecordPayment { order: Locator::Name(order.name.clone()), payment: asked.into() }
}

#[test]
fn months_of_orders_are_found_and_summed_in_every_zone() {
    let (mut rng, mut now) = (ChaCha8Rng::seed_from_u64(1), crate::wall::time_at(0));
    let shards = (0..SHARDS).map(|_| [(); 2].map(|()| Replica::open(Disk::default()))).collect();
    let mut shop = Shop { shards: RefCell::new(shards), orders: BTreeMap::new() };
    for n in 0..ORDERS {
        // The clock stands still for a while, also during the upgrade.
        if (n + 50) % OLDER > 100 && rng.random_bool(0.5) {
            now.0 += rng.random_range(0..25 * QUARTER_MS);
        }
        let earlier = rng.random_range(0..=n);
        for (n, command) in [(n, purchase(n, now, &mut rng)), (earlier, decision(earlier, &mut rng))] {
            shop.run(n, &Command::Clock(now));
            shop.run(n, &command);
        }
        if n >= OLDER {
            shop.run(n, &Command::Backfill(3));
            let corrected = rng.random_range(0..=n);
            if let Some(command) = void(&shop.orders[&name(corrected)]) {
                shop.run(corrected, &command);
            }
            for changed in [(); 2].map(|()| rng.random_range(0..=n)) {
                shop.run(changed, &Command::Clock(now));
                shop.run(changed, &change_debt(&shop.orders[&name(changed)], &mut rng));
            }
        }
        if rng.random_bool(0.02) {
            let [restarting, steady] = shop.shard_of(n);
            restarting.restart();
            assert_eq!(restarting.machine.deferred(), steady.machine.deferred());
        }
    }
    // Empty whole pages in the middle of the index of holds, and at both of its ends.
    (0..ORDERS)
        .filter(|n| n / 400 % 2 == 0)
        .for_each(|n| shop.run(n, &Command::Release(Locator::Name(name(n)))));

    let orders: Vec<Order> = shop.orders.values().cloned().collect();
    assert_eq!(orders.len(), ORDERS as usize);
    let refunds = || orders.iter().flat_map(|order| &order.refunds);
    assert!(orders.iter().map(Order::correction_count).sum::<usize>() > 100, "hardly a correction");
    assert!(
        refunds().filter(|it| it.failed.is_some() && it.voided.is_some()).count() > 10,
        "hardly a void of a failed refund"
    );
    assert!(orders.iter().filter(|order| order.payments.len() > 1).count() > 100, "hardly a second payment");
    for zone_quarters in (1..96).step_by(3) {
        check_sales(&shop, &orders, Level::HIGHEST, zone_quarters).now_or_never().unwrap().unwrap();
    }
    check(&shop, orders, Level::HIGHEST).now_or_never().unwrap().unwrap();
    for replicas in shop.shards.get_mut() {
        replicas.iter_mut().for_each(Replica::restart);
        assert!(replicas[0].state.scan(&[]) == replicas[1].state.scan(&[]), "the replicas differ");
    }
}
