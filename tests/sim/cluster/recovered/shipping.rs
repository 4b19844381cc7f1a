//! Tests of `kassa recover` with committed units, locations, replaced holds and wallet parts.

mod debts;
mod voids;

use super::*;
use kassa_contract::ledger::{Account, LedgerTime};
use kassa_contract::orders::ShipmentRequest;
use kassa_contract::v1::WalletAdjustment;

const NORTH: &str = "north";
/// Each customer's money. Every purchase takes 1 from the wallet.
const CREDIT: u32 = 100;
const HOLD: Terms = Terms::Hold { seconds: NEW_HOLD_SECONDS };
const PAID: Terms = Terms::External { reference: None };
const ACCOUNTS: [(&str, &str); 4] = [("mug", ""), ("mug", NORTH), ("pen", ""), ("hat", "")];

fn seeds() -> std::ops::Range<u64> {
    0..crate::setting::cases(SEEDS, 500)
}

fn line((sku, location): (&str, &str), quantity: u64) -> PurchaseLine {
    PurchaseLine { sku: sku.into(), location: location.into(), quantity, stock: true, ..Default::default() }
}

fn ship_all(order: OrderName) -> V1Op {
    V1Op::Ship(Locator::Name(order), ShipmentRequest { id: "all".into(), ..Default::default() })
}

/// An account's units in some orders.
#[derive(Default)]
struct Units {
    held: u64,
    committed: u64,
    gone: u64,
}

impl Units {
    fn of(orders: &[Order], (sku, location): (&str, &str)) -> Self {
        let mut sum = Self::default();
        for order in orders {
            let Some(at) = order.lines.iter().position(|it| it.sku.0 == sku && it.location == location)
            else {
                continue;
            };
            *match (order.state, order.ship) {
                (OrderState::Held, _) => &mut sum.held,
                (_, true) => &mut sum.committed,
                (_, false) => &mut sum.gone,
            } += order.lines[at].quantity;
            let shipped = order
                .standing_shipments()
                .flat_map(|it| &it.lines)
                .map(|&(line, units)| (line, units, false));
            let cancelled = order
                .refunds
                .iter()
                .flat_map(|it| &it.lines)
                .map(|(line, it)| (*line, it.quantity, it.restock));
            for (_, units, restock) in shipped.chain(cancelled).filter(|(line, ..)| *line == at) {
                sum.committed -= units;
                sum.gone += if restock { 0 } else { units };
            }
        }
        sum
    }
}

impl Shop {
    fn with_wallets(seed: u64) -> Self {
        let mut shop = Self::new(seed);
        let gift = WalletAdjustment {
            id: "gift".into(),
            delta: Money::whole(CREDIT).to_units(),
            ..Default::default()
        };
        for customer in CUSTOMERS {
            shop.steps.get_mut().done(0, V1Op::PutCustomer(customer.into(), Some(gift.clone())).into());
        }
        shop
    }

    /// Gives mugs the location `NORTH`, with as many units as each item has. They are new, or come `from` another location.
    fn open_north(&mut self, from: Option<&str>) {
        let (units, from) = (Recount::By(UNITS.cast_signed()), from.map(Into::into));
        let adjustment = Some(StockAdjustment {
            id: NORTH.into(),
            units,
            location: NORTH.into(),
            from,
            ..Default::default()
        });
        let locations = [NORTH.into()].into();
        let row =
            ItemRow { sku: "mug".into(), keeps_price: true, locations, adjustment, ..Default::default() };
        self.steps.get_mut().done(0, V1Op::PutItem(row).into());
    }

    fn basket(&mut self, lines: Vec<PurchaseLine>, terms: Terms, replaced: Option<OrderName>) -> Purchase {
        let (customer, replaces) = replaced.map(|name| (name.customer, name.id)).unzip();
        let customer = customer.unwrap_or_else(|| CUSTOMERS[self.names.len() % CUSTOMERS.len()].into());
        let name = OrderName { customer, id: self.names.len().to_string().into() };
        self.names.push(name.clone());
        Purchase {
            name,
            lines,
            terms,
            replaces,
            ship: true,
            wallet_part: Money::whole(1),
            ..Default::default()
        }
    }

    fn order(&mut self, line: PurchaseLine, terms: Terms, replaced: Option<OrderName>) -> OrderName {
        let purchase = self.basket(vec![line], terms, replaced);
        self.send(V1Op::Purchase(purchase.into())).expect("there are units").name
    }

    /// A request that is likely to succeed, since it fits an order that an earlier answer has shown.
    fn fitting_request(&mut self) -> V1Op {
        let mut open = BTreeMap::new();
        for reply in self.steps.get_mut().replies.values() {
            if let Outcome::Done(Answer::V1(answer)) = reply
                && let V1Answer::Order(order) = &**answer
            {
                open.insert(order.name.id.clone(), order.clone());
                order.replaces.iter().for_each(|old| _ = open.remove(old));
            }
        }
        let open: Vec<_> = open
            .into_values()
            .filter(|it| it.state == OrderState::Held || !it.committed_units().is_empty())
            .collect();
        let order = open.choose(&mut self.rng).filter(|_| self.rng.random_bool(0.7));
        if let Some(order) = order {
            let (at, id) = (Locator::Name(order.name.clone()), self.rng.random::<u32>().to_string().into());
            let index = LineName::Index(self.rng.random_range(0..2));
            match (order.expires_at, self.rng.random_range(0..8)) {
                (None, 0..=1) => {
                    return V1Op::Ship(
                        at,
                        ShipmentRequest { id, lines: vec![(index, 1)], ..Default::default() },
                    );
                }
                (None, n) => {
                    let lines =
                        Vec::from_iter((n < 5).then_some((index, Returned { quantity: 1, restock: n > 2 })));
                    return V1Op::Refund(
                        at,
                        RefundRequest { id, lines, unshipped: true, ..Default::default() },
                    );
                }
                (Some(_), 0) => return V1Op::Release(at),
                (Some(_), 1) => return V1Op::Capture(at, None),
                (Some(end), 2) => return V1Op::Extend(at, LedgerTime(end.0 + 1_000)),
                (Some(_), _) => {}
            }
        }
        let lines =
            ACCOUNTS.sample(&mut self.rng, 2).map(|it| line(*it, self.rng.random_range(1..=2))).collect();
        let terms = if self.rng.random_bool(0.75) { HOLD } else { PAID };
        let purchase = self.basket(lines, terms, order.map(|it| it.name.clone()));
        V1Op::Purchase(Purchase { ship: self.rng.random_bool(0.85), ..purchase }.into())
    }

    fn account(&self, module: Module, id: &str) -> Account {
        at_once(pages::find(self, module, &[id.into()])).expect("the shard answers").remove(0)
    }

    fn findings(&self) -> Vec<String> {
        at_once(audit(self, |_, _| {})).expect("the shards answer").wrong.into_values().collect()
    }

    /// Asserts that the held units, the committed units and the wallets agree with the orders. Returns each account's available
    /// units, and the units that its orders have.
    fn check_orders(&self) -> [(u64, u64); 4] {
        let orders = [OrderState::Held, OrderState::Paid].map(|state| self.orders(state)).concat();
        for customer in CUSTOMERS {
            let own = || orders.iter().filter(|order| order.name.customer.0 == customer);
            let spent: Money = own().map(|order| order.wallet_part).sum();
            let refunded: Money =
                own().flat_map(|order| &order.refunds).map(|refund| refund.wallet_part).sum();
            let expected = Money::whole(CREDIT).saturating_add(refunded).saturating_sub(spent);
            assert_eq!(
                self.account(Module::Payment, customer).balance.value(),
                expected.to_units(),
                "{customer}"
            );
        }
        ACCOUNTS.map(|account @ (sku, location)| {
            let found = self.account(Module::Stock, &ItemId::from(sku).at(location).0);
            let Units { held, committed, gone } = Units::of(&orders, account);
            assert_eq!((found.balance.held(), found.committed), (held, committed), "{account:?}");
            let on_hand = u64::try_from(found.balance.value()).expect("a few");
            (on_hand - held - committed, held + committed + gone)
        })
    }

    /// Recovers each shard from any of the copies.
    fn recover_at_random(&mut self, copies: &[Disk]) -> Repairs {
        let shards = kassa_books::all_shards(self).into_iter().chain([Shard::CLUSTER]);
        let sources: BTreeMap<_, _> = shards.map(|it| (it, self.rng.random_range(0..copies.len()))).collect();
        self.recover(copies, |shard| sources[&shard]).0
    }

    /// Recovers with the `old` copy of one module, and with the present state of the other.
    fn lose(&mut self, module: Module, old: Disk) -> Repairs {
        let copies = [old, self.copy()];
        Repairs { completed: 0, ..self.recover(&copies, |shard| usize::from(shard.module != module)).0 }
    }
}

#[test]
fn older_stock_catches_up_with_shipments_and_replacements() {
    let (mut inherited, mut shipments) = (0, 0);
    for seed in seeds() {
        println!("seed {seed}");
        let mut shop = Shop::with_wallets(seed);
        shop.open_north(None);
        let copies = shop.sell_and_copy(Shop::fitting_request);
        let last = copies.len() - 1;
        let of_stock = [(); 2].map(|()| shop.rng.random_range(0..last));
        let source = |shard: Shard| {
            if shard.module == Module::Stock { of_stock[usize::from(shard.no.0)] } else { last }
        };
        let (repairs, _) = shop.recover(&copies, source);
        assert_eq!(repairs, Repairs { completed: repairs.completed, ..Repairs::default() });
        assert_eq!(shop.findings(), [""; 0]);
        assert_eq!(shop.check_orders().map(|(available, ordered)| available + ordered), [UNITS; 4]);
        for order in shop.orders(OrderState::Paid) {
            inherited += order.inherited_units().len();
            shipments += order.shipments.len();
        }
    }
    assert!(inherited > 0 && shipments > 0, "too little has happened: {inherited}, {shipments}");
}

#[test]
fn shards_of_any_moments_offer_no_unit_that_an_order_has() {
    for seed in seeds() {
        println!("seed {seed}");
        let mut shop = Shop::with_wallets(seed);
        shop.open_north(None);
        let copies = shop.sell_and_copy(Shop::fitting_request);
        let repairs = shop.recover_at_random(&copies);
        assert!(repairs.oversold.is_empty(), "{repairs:?}");
        for ((available, ordered), (sku, location)) in shop.check_orders().into_iter().zip(ACCOUNTS) {
            let reported = repairs.unshippable.get(&ItemId::from(sku).at(location)).copied();
            assert!(available + ordered <= UNITS + reported.unwrap_or(0), "{sku} {location}: {repairs:?}");
            assert!(available == 0 || reported.is_none(), "{sku} {location}: {repairs:?}");
        }
    }
}

#[test]
fn a_copy_with_half_of_a_replacement_gets_the_other_half() {
    let mut shop = Shop::with_wallets(0);
    shop.open_north(None);
    // The items are in different shards, so that a delivery has to travel between pods.
    let hold = shop.basket(ACCOUNTS.map(|it| line(it, 2)).into(), HOLD, None);
    let hold = shop.send(V1Op::Purchase(hold.into())).expect("there are units").name;
    let purchase = shop.basket(ACCOUNTS.map(|it| line(it, 3)).into(), PAID, Some(hold));
    let steps = shop.steps.get_mut();
    steps.run(200);
    steps.loses = Box::new(|_, _, message| matches!(message, Message::Deliver { .. }));
    steps.ask(0, V1Op::Purchase(purchase.into()).into());
    let old = shop.copy();
    let units = ITEMS.map(|sku| shop.account(Module::Stock, sku)).map(|it| (it.balance.held(), it.committed));
    assert!(units.contains(&(2, 1)), "no item has moved only its reserved unit: {units:?}");
    shop.steps.get_mut().loses = Box::new(nothing);
    shop.wait(4);
    assert_eq!(shop.lose(Module::Stock, old), Repairs::default());
    assert_eq!((shop.check_orders(), shop.findings()), ([(3, 3); 4], vec![]));
}

#[test]
fn units_that_were_sold_at_a_lost_location_are_not_offered_where_they_came_from() {
    let (mut shop, north) = (Shop::with_wallets(0), ItemId::from("mug").at(NORTH));
    let old = shop.copy();
    shop.open_north(Some(""));
    let shipped = shop.order(line(("mug", NORTH), 1), PAID, None);
    shop.send(ship_all(shipped)).expect("the order is open");
    shop.order(line(("mug", NORTH), 2), PAID, None);
    let order = shop.order(line(("mug", NORTH), 1), HOLD, None);
    let hold =
        recovery::Uncovered { order, item: north.clone(), wallet_part: Money::whole(1), currency: None };
    let expected = Repairs {
        oversold: [(north.clone(), 1)].into(),
        unshippable: [(north.clone(), 2)].into(),
        withdrawn: [("mug".into(), 3)].into(),
        uncovered: vec![hold],
        reopened: [north].into(),
        ..Repairs::default()
    };
    assert_eq!(shop.lose(Module::Stock, old), expected);
    assert_eq!(shop.check_orders()[..2], [(UNITS - 3, 0), (0, 3)]);
}

#[test]
fn the_units_of_a_lost_order_stay_off_sale_and_a_lost_shipment_can_be_repeated() {
    let mut shop = Shop::with_wallets(0);
    shop.open_north(None);
    let hats = shop.order(line(("hat", ""), UNITS), PAID, None);
    let old = shop.copy();
    shop.send(ship_all(hats.clone())).expect("the order is open");
    shop.order(line(("pen", ""), 2), PAID, None);
    let expected = Repairs {
        committed: [("hat".into(), (0, UNITS)), ("pen".into(), (2, 0))].into(),
        unshippable: [("hat".into(), UNITS)].into(),
        outdated: [hats.clone()].into(),
        ..Repairs::default()
    };
    assert_eq!(shop.lose(Module::Payment, old), expected);
    shop.send(ship_all(hats)).expect("the order is open again");
    assert_eq!(shop.check_orders()[2..], [(UNITS - 2, 0), (0, UNITS)]);
}

#[test]
fn a_lost_payment_does_not_hide_a_lost_shipment_of_as_many_units() {
    let mut shop = Shop::with_wallets(0);
    shop.open_north(None);
    let shipped = shop.order(line(("hat", ""), 1), PAID, None);
    let old = shop.copy();
    shop.send(ship_all(shipped.clone())).expect("the order is open");
    shop.order(line(("hat", ""), 1), PAID, None);
    let expected = Repairs {
        committed: [("hat".into(), (1, 1))].into(),
        outdated: [shipped].into(),
        ..Repairs::default()
    };
    assert_eq!(shop.lose(Module::Payment, old), expected);
    assert_eq!(shop.check_orders()[3], (UNITS - 3, 1));
}
