//! Tests that a restore reaches any time, and that its memory does not grow with the shop.

use super::commerce::STORY;
use super::corrections::corrected_story;
use super::orders::HOLD;
use super::*;
use crate::backup::reader::Moment;
use crate::backup::restore::{LISTED_HOLDS_MAX, Plan, Tables, restore};
use crate::backup::writer::Writer;
use crate::backup::{Content, FILES, MANIFEST, Sizes, Target, levels};
use crate::spill::Scratch;
use kassa_contract::ledger::Origin;
use kassa_protocols::tables::{Change, Disk};
use kassa_shop::restore::Shape;
use std::collections::BTreeMap;
use std::sync::Mutex;

const ORDERS: u64 = 1_000;

#[derive(Default)]
struct Files(RefCell<BTreeMap<String, Bytes>>);

impl Target for Files {
    async fn read(&self, name: &str, _: u64) -> backup::Result<Option<Content>> {
        Ok(self.0.borrow().get(name).cloned().map(Content::Whole))
    }

    async fn write(&self, name: &str, bytes: Bytes) -> backup::Result<()> {
        self.0.borrow_mut().insert(name.to_owned(), bytes);
        Ok(())
    }

    async fn replace_manifest(&self, bytes: Bytes) -> backup::Result<()> {
        self.write(MANIFEST, bytes).await
    }

    async fn list(&self) -> backup::Result<Vec<String>> {
        Ok(self.0.borrow().keys().filter(|name| name.starts_with(FILES)).cloned().collect())
    }

    async fn delete(&self, name: &str) -> backup::Result<()> {
        self.0.borrow_mut().remove(name);
        Ok(())
    }
}

#[derive(Default)]
struct Records(Mutex<BTreeMap<Shard, BTreeMap<Bytes, Bytes>>>);

impl Disk for Records {
    fn get(&self, shard: Shard, key: &[u8]) -> Option<Bytes> {
        self.0.lock().unwrap().get(&shard)?.get(key).cloned()
    }

    fn scan(&self, shard: Shard, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)> {
        let records = self.0.lock().unwrap().get(&shard).cloned().into_iter().flatten();
        records.filter(|(key, _)| key.starts_with(prefix) && Some(&key[..]) > after).take(limit).collect()
    }
}

#[derive(Default)]
struct Output {
    records: Arc<Records>,
    largest_write: Cell<usize>,
}

impl Tables for Output {
    fn disk(&self) -> Arc<dyn Disk> {
        self.records.clone()
    }

    fn write(&self, shard: Shard, changes: Vec<Change>) -> backup::Result<()> {
        self.largest_write.update(|largest| largest.max(changes.len()));
        let mut shards = self.records.0.lock().unwrap();
        let records = shards.entry(shard).or_default();
        for (key, value) in changes {
            records.remove(&key);
            records.extend(value.map(|value| (key, value)));
        }
        Ok(())
    }

    fn scratch(&self) -> Scratch {
        Scratch::in_memory().with_buffer(4 << 10)
    }
}

/// Backs up holds, paid orders, paid carts and prepaid carts. Half of them are newer than the scan.
fn back_up() -> Files {
    let (shop, files) = (Shop::new(), Files::default());
    shop.stock(&stock::Command::Add { key: OpId(9), item: "pen".into(), units: 4 * ORDERS });
    let amount = Money::whole(100_000);
    shop.payment(&payment::Command::AddFunds { key: OpId(9), user: "ann".into(), amount });
    let origin = Origin { shards: 1, ..Origin::default() };
    let writer = now(Writer::open(&files, &origin, Sizes::of(1))).unwrap();
    for n in 1..=ORDERS {
        shop.advance(1_000 + n);
        shop.buy(2 * n, HOLD);
        if n % 2 == 0 {
            shop.capture(2 * n);
            shop.deliver();
        }
        shop.sell(2 * n + 1);
        let order =
            CartRef { user: "ann".into(), order: format!("lost{n}").into(), incarnation: Incarnation(0) };
        shop.payment(&payment::Command::PayOrder {
            key: OpId(u128::from(n) << 32),
            order,
            amount: Money::whole(1),
        });
        if n == ORDERS / 2 {
            now(writer.scan(&shop, |_, _| {})).unwrap();
        }
    }
    now(writer.run(&shop, &origin, |_, _| {})).unwrap();
    drop(writer);
    files
}

#[test]
fn a_restore_with_little_memory_writes_the_same_records_in_small_batches() {
    let files = back_up();
    let mut moment = now(Moment::open(&files, None)).unwrap();
    // The test shop reports level 2, at which no orders would be indexed.
    moment.manifest.origin = levels::with_level(Origin { shards: 1, ..Origin::default() }, Level::COMMERCE);
    let [small, large] = [8 << 10, usize::MAX].map(|memory_bytes| {
        let plan = Plan { shape: Shape { shards: 1, keeps_carts: true }, epoch: 1, memory_bytes };
        let output = Output::default();
        let restored = now(restore(&moment, plan, &output, |_, _| {})).unwrap();
        assert_eq!(findings(&restored), [""; 0]);
        assert_eq!((restored.returned, restored.hold_count as u64), (ORDERS, ORDERS / 2));
        assert_eq!(restored.holds.len(), LISTED_HOLDS_MAX);
        let payment = &restored.payment.borrow()[0];
        assert!(payment.machine.is_indexed());
        assert_eq!(payment.state.held(), 0, "the audit leaves no records in memory");
        output
    });
    assert!(small.largest_write.get() <= 150, "{} records were in memory", small.largest_write.get());
    assert!(*small.records.0.lock().unwrap() == *large.records.0.lock().unwrap());
}

/// The orders and the accounts, once stock has carried out all decisions.
fn books(cluster: &impl Cluster) -> serde_json::Value {
    let settled = now(Settled::take(cluster)).unwrap();
    let [stock, payment] = [Module::Stock, Module::Payment].map(|module| Shard::new(module, 0));
    let accounts = [stock, payment].map(|shard| now(export::accounts(cluster, &settled, shard)).unwrap());
    json!([accounts, now(export::orders(cluster, &settled, payment)).unwrap()])
}

#[test]
fn each_correction_is_restored_even_if_stock_had_not_heard_of_it() {
    let (shop, files, origin) =
        (Shop::after_story(), Files::default(), Origin { shards: 1, ..Origin::default() });
    let writer = now(Writer::open(&files, &origin, Sizes::of(1))).unwrap();
    now(writer.scan(&shop, |_, _| {})).unwrap();
    let mut expected = Vec::new();
    for (time, correct) in (2_000..).step_by(100).zip(&corrected_story()[STORY.len()..]) {
        shop.advance(time);
        correct(&shop);
        shop.advance(time + 50);
        shop.play(&[|_| {}]);
        expected.push((LedgerTime(time), books(&shop)));
    }
    now(writer.run(&shop, &origin, |_, _| {})).unwrap();

    let plan = Plan { shape: Shape { shards: 1, keeps_carts: true }, epoch: 1, memory_bytes: usize::MAX };
    let mut completed = 0;
    for (time, expected) in expected {
        let moment = now(Moment::open(&files, Some(time))).unwrap();
        let restored = now(restore(&moment, plan, &Output::default(), |_, _| {})).unwrap();
        // The manifest names no level, so the restore has to tell it from the entries.
        assert_eq!(
            (restored.level, findings(&restored), books(&restored)),
            (Level::CORRECTIONS, vec![], expected)
        );
        completed += restored.completed;
    }
    assert_eq!(completed, 1, "the shipment's void was in the outbox");

    let mut too_new = now(Moment::open(&files, None)).unwrap();
    too_new.manifest.origin = levels::with_level(origin, Level(200));
    let refusal = now(restore(&too_new, plan, &Output::default(), |_, _| {})).err().unwrap().to_string();
    assert!(refusal.starts_with("the backup has data of cluster level 200"), "{refusal}");
}
