//! Tests that the export of a period has the rows of the whole export, and reads little else.

use super::corrections::corrected_story;
use super::forged::Forged;
use super::*;
use crate::export::{each_account, each_entry_in, each_order, each_shipped_order, to_the_end};
use crate::period::Period;
use crate::spill::{Scratch, WithScratch};
use serde_json::Value;

const STOCK: Shard = Shard { module: Module::Stock, no: ShardNo(0) };
const PAYMENT: Shard = Shard { module: Module::Payment, no: ShardNo(0) };
/// The time after the last step of [`Shop::over_time`].
const END: u64 = 1_200;

fn cancel(shop: &Shop, n: u64) {
    let order = CartRef { user: "ann".into(), order: format!("c{n}").into(), incarnation: Incarnation(0) };
    shop.payment(&payment::Command::Cancel { key: OpId(200 + u128::from(n)), order });
}

/// The story, and around it two checkouts of carts, of which one is cancelled.
fn steps() -> Vec<fn(&Shop)> {
    let checkouts: fn(&Shop) = |shop| {
        shop.stock(&stock::Command::Add { key: OpId(60), item: "pen".into(), units: 4 });
        shop.sell(7);
        shop.sell(8);
    };
    let cancellation: fn(&Shop) = |shop| cancel(shop, 7);
    [&[checkouts], &corrected_story()[..], &[cancellation]].concat()
}

impl Shop {
    /// Plays a step every 10 ms, and then adds `other_entries` entries that concern no order.
    fn over_time(steps: &[fn(&Self)], other_entries: u128) -> Self {
        let shop = Self::new();
        for (n, step) in (1..).zip(steps) {
            shop.advance(1_000 + 10 * n);
            shop.play(&[*step]);
        }
        shop.advance(END);
        for n in 0..other_entries {
            let (key, user, amount) = (OpId(1_000 + n), "ann".into(), Money::whole(1));
            shop.payment(&payment::Command::AddFunds { key, user, amount });
        }
        shop
    }
}

/// The orders, the shipments and the stock entries of a period.
fn rows(cluster: &impl Cluster, settled: &Settled, times: Range<u64>) -> [Vec<Value>; 3] {
    let cluster = &WithScratch(cluster, Scratch::in_memory().with_buffer(200));
    let period = Period { from: Some(LedgerTime(times.start)), to: Some(LedgerTime(times.end)) };
    let [mut orders, mut shipments, mut entries] = [const { Vec::new() }; 3];
    // A record that was rewound to the cut lacks the deadline of its hold.
    let order = |it| orders.push(json!(shapes::Order { expires_at: None, ..it }));
    let shipped = |order: shapes::Order| {
        shipments.extend(order.shipments.iter().map(|it| json!([order.id, it])));
        shipments.extend(order.voided_shipments.iter().map(|it| json!([order.id, it])));
    };
    let entry = |it| entries.push(json!(shapes::Entry::of(&it)));
    now(each_order(cluster, settled, PAYMENT, period, to_the_end(order))).unwrap();
    now(each_shipped_order(cluster, settled, PAYMENT, period, to_the_end(shipped))).unwrap();
    now(each_entry_in(cluster, settled, STOCK, period, to_the_end(entry))).unwrap();
    [orders, shipments, entries]
}

#[test]
fn periods_add_up_to_the_whole_wherever_the_trim_is_and_whatever_follows_the_cut() {
    let steps = steps();
    // With other entries after the period, the export looks records up.
    for (cut, other_entries) in (0..=steps.len()).flat_map(|cut| [(cut, 0), (cut, 300)]) {
        let shop = Shop::over_time(&steps[..cut], other_entries);
        let cuts = [0, 1_055, 1_095, 1_135]
            .map(|trim| now(Settled::as_if_trimmed(&shop, LedgerTime(trim))).unwrap());
        let wholes = cuts.each_ref().map(|settled| rows(&shop, settled, 0..u64::MAX));
        shop.play(&steps[cut..]);
        for (settled, whole) in cuts.iter().zip(wholes) {
            let mut joined = [const { Vec::new() }; 3];
            for from in (1_000..=END).step_by(10) {
                joined
                    .iter_mut()
                    .zip(rows(&shop, settled, from..from + 10))
                    .for_each(|(all, part)| all.extend(part));
            }
            assert_eq!(joined, whole, "cut {cut}, {other_entries} other entries, {:?}", settled.horizon);
        }
    }
}

#[test]
fn an_old_period_takes_no_more_requests_in_a_longer_ledger() {
    let [short, long] = [4_000, 20_000].map(|other_entries| {
        let requests = Cell::new(0);
        let count = |_: &mut LedgerAnswer| requests.set(requests.get() + 1);
        let shop = Forged(Shop::over_time(&steps(), other_entries), &count);
        let [orders, shipments, _] = rows(&shop, &now(Settled::take(&shop)).unwrap(), 1_010..1_090);
        let refunded: Value = orders.iter().map(|it| json!([it["id"], it["refunded"]])).collect();
        assert_eq!(
            (refunded, shipments.len()),
            (json!([["c7", "6"], ["c8", "0"], ["o1", "0"], ["o2", "20"]]), 1)
        );
        requests.get()
    });
    assert_eq!(short, long);
}

#[test]
fn a_cancellation_is_found_although_the_carts_record_is_gone() {
    let shop = Shop::over_time(&steps(), 300);
    let settled = now(Settled::take(&shop)).unwrap();
    let before = rows(&shop, &settled, 1_010..1_020);
    let forget =
        |state: &mut State| state.scan(&[payment::CARTS]).into_iter().for_each(|(key, _)| state.delete(key));
    shop.payment.borrow_mut().offline(forget);
    assert_eq!(rows(&shop, &settled, 1_010..1_020), before);
}

#[test]
fn closing_balances_are_those_that_an_export_gave_at_the_time() {
    let accounts = |shop: &Shop, before| {
        let (settled, mut all) = (now(Settled::take(shop)).unwrap(), Vec::new());
        let cluster = WithScratch(shop, Scratch::in_memory().with_buffer(0));
        for shard in [STOCK, PAYMENT] {
            now(each_account(&cluster, &settled, shard, before, to_the_end(|it| all.push(json!(it)))))
                .unwrap();
        }
        all
    };
    let (steps, today) = (steps(), Shop::over_time(&steps(), 3));
    for done in 0..=steps.len() {
        let before = Some(LedgerTime(1_010 + 10 * done as u64));
        assert_eq!(
            accounts(&today, before),
            accounts(&Shop::over_time(&steps[..done], 0), None),
            "{done} steps"
        );
    }
}
