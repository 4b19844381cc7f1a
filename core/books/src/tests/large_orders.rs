//! Readers of a ledger whose orders have the most lines. Their memory is bounded by bytes, and they still miss nothing.

use super::orders::name;
use super::*;
use crate::pages::BYTES_MAX;
use kassa_contract::orders::{LINES_MAX, Purchase, PurchaseLine, Terms};
use kassa_shop::ledger::{Change, READ_BYTES_MAX};

const PAYMENT: Shard = Shard::new(Module::Payment, 0);
/// No entry of these tests is larger.
const ENTRY_BYTES: usize = 100 << 10;

/// A shop that counts the bytes of the entries in its answers.
struct Metered(Shop, Cell<usize>);

impl Cluster for Metered {
    fn shards(&self) -> u16 {
        1
    }
    async fn ask(&self, shard: Shard, op: LedgerOp) -> Result<LedgerAnswer> {
        let answer = self.0.ask(shard, op).await?;
        if let LedgerAnswer::Entries { entries, .. } = &answer {
            self.1.update(|bytes| bytes + stored_bytes(entries));
        }
        Ok(answer)
    }
    async fn pause(&self) {}
}

impl Metered {
    /// Places an order for each of these numbers of lines. Order `n` is placed at 2,000 + `n` ms.
    fn with_orders(lines: impl IntoIterator<Item = usize>) -> Self {
        let (shop, sku, unit_price) = (Shop::new(), "x".repeat(20).as_str().into(), Some(Money::whole(1)));
        let line = PurchaseLine { sku, quantity: 1, unit_price, stock: false, ..Default::default() };
        for (n, count) in (0..).zip(lines) {
            shop.advance(2_000 + n);
            let (lines, terms) = (vec![line.clone(); count], Terms::External { reference: None });
            shop.payment(&payment::Command::Place(payment::ReservedPurchase {
                purchase: Purchase { name: name(n), lines, terms, ..Default::default() }.into(),
                txn: txn(n),
                shards: Vec::new(),
                stock_shards: 1,
                prices: vec![Money::whole(1); count],
                now: LedgerTime(2_000 + n),
            }));
        }
        Self(shop, Cell::new(0))
    }
}

fn order_times(entries: impl IntoIterator<Item = Entry>) -> impl Iterator<Item = u64> {
    let is_order = |entry: &Entry| entry.posting().is_some_and(|it| matches!(it.change, Change::Placed(_)));
    entries.into_iter().filter(is_order).map(|entry| entry.time.0 - 2_000)
}

#[test]
fn pages_of_large_orders_are_short_and_those_of_small_orders_are_full() {
    for (lines, is_short) in [(LINES_MAX, true), (3, false)] {
        let (shop, ann) = (Metered::with_orders([lines; 60]), "ann".into());
        let (mut cursor, mut seen) = (None, Vec::new());
        loop {
            let page = now(pages::statement(&shop, Module::Payment, &ann, cursor.as_deref(), 1_000, Some));
            let page = page.unwrap().unwrap();
            assert!(shop.1.take() < BYTES_MAX + READ_BYTES_MAX + 2 * ENTRY_BYTES);
            assert!(cursor.is_some() || page.cursor.is_some() == is_short);
            seen.extend(order_times(page.data));
            cursor = page.cursor;
            if cursor.is_none() {
                break;
            }
        }
        assert_eq!(seen, Vec::from_iter((0..60).rev()));

        let (mut start, mut seen) = (Start::Time(LedgerTime(2_007)), Vec::new());
        loop {
            let page = now(feed::page(&shop, &start, None, 1_000)).unwrap();
            assert!(!seen.is_empty() || page.has_more == is_short);
            assert!(!page.data.is_empty());
            seen.extend(order_times(page.data.into_iter().map(|(_, entry)| entry)));
            start = Start::Cursor(page.cursor);
            if !page.has_more {
                break;
            }
        }
        assert_eq!(seen, Vec::from_iter(7..60));
    }
}

#[test]
fn a_page_of_orders_ends_with_the_order_that_fills_it() {
    let (shop, ann) = (Metered::with_orders([LINES_MAX; 20]), "ann".into());
    let (mut cursor, mut seen) = (None, Vec::new());
    while seen.is_empty() || cursor.is_some() {
        let page = now(pages::orders(&shop, &ann, cursor.as_deref(), 1_000)).unwrap().unwrap();
        assert!(page.data.iter().skip(1).map(Order::bytes).sum::<usize>() < BYTES_MAX);
        seen.extend(page.data.into_iter().map(|order| order.name));
        cursor = page.cursor;
    }
    assert!(seen.into_iter().eq((0..20).rev().map(name)));
}

#[test]
fn a_read_of_few_entries_gets_few_bytes() {
    let shop = Metered::with_orders([LINES_MAX; 8]);
    now(entries(&shop, PAYMENT, LedgerOp::Entries { from: Position(0), limit: 21 })).unwrap();
    assert!(shop.1.take() < ENTRY_BYTES);
}

#[test]
fn stretches_stay_small_and_skip_nothing_where_large_orders_follow_small_ones() {
    let counts = [vec![40; 600], vec![LINES_MAX; 70], vec![40; 600]].concat();
    let shop = Metered::with_orders(counts.clone());
    let head = now(head(&shop, PAYMENT, LedgerOp::Head)).unwrap().0;
    let (mut stretches, mut seen) = (Stretches::new(PAYMENT, Position(0)..head.end), Vec::new());
    while let Some(found) = now(stretches.next(&shop)).unwrap() {
        assert!(stored_bytes(&found) < BYTES_MAX);
        seen.extend(order_times(found.iter().map(|(_, stored)| Entry::decode(stored).unwrap())));
    }
    assert_eq!(seen, Vec::from_iter(0..counts.len() as u64));
    assert!((shop.1.take() as u64) < head.bytes * 3 / 2, "little is read twice");
}
