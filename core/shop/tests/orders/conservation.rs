//! Checks that no money and no unit has appeared or vanished. Each balance is worked out twice, from the orders and from the
//! ledger, and compared with the stored balance.

use crate::shop::Shop;
use kassa_contract::money::Money;
use kassa_contract::orders::{Order, OrderState, Payment, Via};
use kassa_contract::request::{ItemId, UNITS_MAX};
use kassa_shop::ledger::Change;

pub fn check(shop: &mut Shop) {
    let orders = shop.orders();
    check_money(shop, &orders);
    check_units(shop, &orders);
}

fn check_money(shop: &mut Shop, orders: &[Order]) {
    let mut expected = shop.supply.money.clone();
    for order in orders {
        let balance = expected.entry(order.currency).or_default();
        *balance = balance.wrapping_sub(spent_from_wallet(order));
    }
    let (wallet, postings) = (shop.wallet(), shop.payment.postings());
    for currency in expected.keys().copied().chain(wallet.balances.keys().copied().map(Some)).chain([None]) {
        let balance = wallet.balance(currency).to_units();
        assert_eq!(
            balance,
            expected.get(&currency).copied().unwrap_or(0),
            "the orders do not explain the wallet in {currency:?}"
        );
        let changes =
            postings.iter().map(|posting| &posting.change).filter(|change| change.currency() == currency);
        assert_eq!(
            balance,
            changes.map(Change::delta_in_currency).sum::<i128>(),
            "the ledger does not explain the wallet in {currency:?}"
        );
    }
}

/// What the order has cost the wallet, after its refunds and payments. Store credit makes that negative.
fn spent_from_wallet(order: &Order) -> i128 {
    let [mut refunded, mut tax, mut credited, mut offset, mut by_provider] = [0; 5];
    for refund in order.refunds.iter().filter(|refund| refund.voided.is_none()) {
        assert!(
            !refund.settled || order.refunded_to_wallet(refund) == Money::ZERO,
            "settled money is paid again"
        );
        refunded += refund.amount.to_units();
        tax += refund.tax.to_units();
        credited += refund.wallet_part.to_units();
        offset += refund.offset.to_units();
        if order.payment != Some(Payment::Wallet) && refund.failed.is_none() {
            by_provider +=
                refund.amount.to_units() - refund.wallet_part.to_units() - refund.offset.to_units();
        }
    }
    let [total, wallet_part] = [order.total, order.wallet_part].map(Money::to_units);
    assert!(refunded <= total && tax <= order.tax().to_units(), "more is refunded than was paid");
    let paid_via = |via| order.payments.iter().filter(|it| it.via == via).map(|it| it.amount.0).sum::<i128>();
    let by_card = if order.payment == Some(Payment::External) { total - wallet_part } else { 0 };
    assert!(by_provider <= by_card + paid_via(Via::Provider), "the provider pays back more than it took");
    match order.state {
        OrderState::Released | OrderState::Expired => 0,
        OrderState::Paid if order.payment == Some(Payment::Wallet) => {
            total - (refunded - offset) + paid_via(Via::Wallet)
        }
        OrderState::Held | OrderState::Paid => wallet_part - credited + paid_via(Via::Wallet),
    }
}

fn check_units(shop: &mut Shop, orders: &[Order]) {
    let postings = shop.stock.postings();
    for account in shop.stock_accounts() {
        let id = ItemId(account.id);
        let mut by_orders = [shop.supply.units.get(&id).copied().unwrap_or(0), 0, 0];
        for order in orders {
            for (index, line) in order.lines.iter().enumerate() {
                if line.stock && line.sku.at(&line.location) == id {
                    add(&mut by_orders, effect_of_line(order, index));
                }
            }
        }
        let mut by_ledger = [0; 3];
        for posting in postings.iter().filter(|posting| posting.account == id.0) {
            let change = &posting.change;
            add(&mut by_ledger, [change.delta(), change.held_delta(), change.committed_delta()]);
            if let Change::Moved { left: left @ 1.., .. } = *change {
                // Only a return to a full shelf may leave units out, and its entry says how many.
                assert!(
                    posting.balance.value() >= i128::from(UNITS_MAX),
                    "stock lacks units that payment has moved"
                );
                by_orders[0] -= i128::from(left);
            }
        }
        let stored: [i128; 3] =
            [account.balance.value(), account.balance.held().into(), account.committed.into()];
        assert_eq!(
            stored, by_orders,
            "the orders do not explain the units of {id}: on hand, held, committed"
        );
        assert_eq!(
            stored, by_ledger,
            "the ledger does not explain the units of {id}: on hand, held, committed"
        );
        assert!(account.reserved == 0 || shop.undecided.is_some(), "units of {id} stay reserved");
    }
}

/// How one line has changed its account's units on hand, held units and committed units.
fn effect_of_line(order: &Order, index: usize) -> [i128; 3] {
    let quantity = i128::from(order.lines[index].quantity);
    let [mut cancelled, mut returned, mut restocked] = [0; 3];
    for refund in &order.refunds {
        for (_, units) in refund.lines.iter().filter(|(line, _)| *line == index) {
            *if refund.unshipped { &mut cancelled } else { &mut returned } += i128::from(units.quantity);
            restocked += i128::from(units.restock) * i128::from(units.quantity);
        }
    }
    let standing = order.shipments.iter().filter(|shipment| shipment.voided.is_none());
    let parcels = standing.flat_map(|shipment| &shipment.lines).filter(|(line, _)| *line == index);
    let shipped = if order.ship { parcels.map(|(_, units)| i128::from(*units)).sum() } else { quantity };
    assert!(shipped + cancelled <= quantity, "a unit is both shipped and cancelled");
    assert!(returned <= shipped, "a unit is returned that never left");
    match order.state {
        OrderState::Released | OrderState::Expired => [0; 3],
        OrderState::Held => [0, quantity, 0],
        OrderState::Paid => [restocked - shipped - cancelled, 0, quantity - shipped - cancelled],
    }
}

fn add(sums: &mut [i128; 3], deltas: [i128; 3]) {
    sums.iter_mut().zip(deltas).for_each(|(sum, delta)| *sum += delta);
}
