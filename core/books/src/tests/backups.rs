//! Runs the steps of `kassa backup --follow --keep` with a fake clock, on a backup in memory.

mod format_1;
mod latest;

use super::*;
use crate::backup::format::{History, Manifest};
use crate::backup::reader::{self, Moment};
use crate::backup::restore::{Plan, Tables, restore};
use crate::backup::retention::{Dropped, Keep, Policy};
use crate::backup::upkeep::Upkeep;
use crate::backup::writer::Writer;
use crate::backup::{self, Content, FILES, MANIFEST, Scope, Sizes, Target};
use kassa_contract::ledger::Origin;
use kassa_contract::orders::Terms;
use kassa_protocols::tables::{Change, Disk};
use kassa_shop::restore::Shape;
use std::collections::BTreeMap;
use std::sync::Mutex;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
const ORDERS_A_DAY: u64 = 6;
/// So small that each day seals the tail, and indexes nest several times within a year.
const SIZES: Sizes = Sizes { part_bytes: 4_096, page: 50, tail_files: 3, tail_bytes: 600, scans: 2 };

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
        Ok(self.names(FILES))
    }
    async fn delete(&self, name: &str) -> backup::Result<()> {
        self.0.borrow_mut().remove(name);
        Ok(())
    }
}

impl Files {
    fn names(&self, prefix: &str) -> Vec<String> {
        self.0.borrow().keys().filter(|name| name.starts_with(prefix)).cloned().collect()
    }

    fn bytes(&self, prefix: &str) -> usize {
        self.names(prefix).iter().map(|name| self.0.borrow()[name].len()).sum()
    }

    fn manifest(&self) -> Manifest {
        now(reader::manifest(self)).unwrap()
    }

    fn history(&self) -> History {
        self.manifest().histories.pop().unwrap()
    }

    fn at(&self, time: u64) -> Moment<'_, Self> {
        now(Moment::open(self, Some(LedgerTime(time)))).unwrap()
    }
}

#[derive(Default)]
struct NewDisk(Mutex<BTreeMap<Shard, BTreeMap<Bytes, Option<Bytes>>>>);

impl Disk for NewDisk {
    fn get(&self, shard: Shard, key: &[u8]) -> Option<Bytes> {
        self.0.lock().unwrap().get(&shard)?.get(key)?.clone()
    }
    fn scan(&self, shard: Shard, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)> {
        let mut shards = self.0.lock().unwrap();
        let records = shards.entry(shard).or_default().range(Bytes::copy_from_slice(prefix)..);
        let found =
            records.take_while(|(key, _)| key.starts_with(prefix)).filter(|(key, _)| Some(&key[..]) > after);
        found.filter_map(|(key, value)| Some((key.clone(), value.clone()?))).take(limit).collect()
    }
}

impl Tables for Arc<NewDisk> {
    fn disk(&self) -> Arc<dyn Disk> {
        self.clone()
    }
    fn write(&self, shard: Shard, changes: Vec<Change>) -> backup::Result<()> {
        self.0.lock().unwrap().entry(shard).or_default().extend(changes);
        Ok(())
    }
}

/// Restores and audits. Returns how many days of orders the result has, and how many days of entries.
fn restored_days(moment: &Moment<'_, Files>) -> backup::Result<(u64, u64)> {
    let plan = Plan { shape: Shape { shards: 1, keeps_carts: true }, epoch: 1, memory_bytes: 24 << 20 };
    let restored = now(restore(moment, plan, &Arc::new(NewDisk::default()), |_, _| {}))?;
    let verdict = now(audit::audit(&restored, |_, _| {}))?;
    assert!(verdict.is_clean(), "at {:?}: {verdict:?}", moment.time);
    let state = &mut restored.payment.borrow_mut()[0].state;
    let orders = (ORDERS_A_DAY..).take_while(|n| Payments::find_order(state, &orders::name(*n)).is_some());
    Ok((orders.count() as u64 / ORDERS_A_DAY, verdict.checkouts / ORDERS_A_DAY))
}

struct AtLevel(Shop, Level);

impl Cluster for AtLevel {
    fn shards(&self) -> u16 {
        1
    }
    async fn ask(&self, shard: Shard, op: LedgerOp) -> Result<LedgerAnswer> {
        self.0.ask(shard, op).await
    }
    async fn pause(&self) {}
    async fn level(&self) -> Result<Level> {
        Ok(self.1)
    }
}

fn origin() -> Origin {
    Origin { shards: 1, ..Origin::default() }
}

fn keep(days: u64, drops_trimmed: bool) -> Keep {
    Keep { period_ms: days * DAY_MS, drops_trimmed }
}

struct Follower<'a> {
    shop: AtLevel,
    writer: Writer<'a, Files>,
    upkeep: Upkeep,
    day: u64,
    scans: Vec<Scope>,
}

impl<'a> Follower<'a> {
    fn start(files: &'a Files, level: Level, keep: Option<Keep>) -> Self {
        let shop = AtLevel(Shop::new(), level);
        shop.0.stock(&stock::Command::Add { key: OpId(9), item: "pen".into(), units: 1_000_000 });
        let writer = now(Writer::open(files, &origin(), SIZES)).unwrap();
        let upkeep = Upkeep::new(&writer, keep.map(Policy::from));
        let mut follower = Self { shop, writer, upkeep, day: 0, scans: Vec::new() };
        follower.scan(Scope::All);
        follower
    }

    fn run(&self) -> Manifest {
        now(self.writer.run(&self.shop, &origin(), |_, _| {})).unwrap()
    }

    fn scan(&mut self, scope: Scope) {
        now(self.writer.scan_only(&self.shop, scope, |_, _| {})).unwrap();
        self.scans.push(scope);
        self.run();
    }

    fn clean_up(&self, upkeep: &Upkeep, local_time: u64) -> Option<Dropped> {
        now(upkeep.prepare(&self.writer, &self.run(), LedgerTime(local_time))).unwrap();
        let dropped = now(upkeep.drop_expired(&self.writer)).unwrap();
        now(self.writer.delete_unlisted()).unwrap();
        dropped
    }

    fn keep_once(&self, keep: Keep, local_time: u64) -> Option<Dropped> {
        self.clean_up(&Upkeep::new(&self.writer, Some(keep.into())), local_time)
    }

    /// Sells at the start of each day, and follows four times a day. Each week, trims all but `untrimmed_days`.
    fn pass(&mut self, days: u64, untrimmed_days: u64) {
        for _ in 0..days {
            self.day += 1;
            self.shop.0.advance(self.day * DAY_MS);
            for n in 0..ORDERS_A_DAY {
                self.shop.0.buy(self.day * ORDERS_A_DAY + n, Terms::External { reference: None });
            }
            for quarter in 0..4 {
                self.shop.0.advance(self.day * DAY_MS + quarter * DAY_MS / 4);
                let history = self.run().histories.pop().unwrap();
                if let Some(scope) = now(self.upkeep.due_scan(&self.writer, &history)).unwrap() {
                    self.scan(scope);
                }
            }
            if self.day.is_multiple_of(7) && self.day > untrimmed_days {
                now(trim::trim(&self.shop, LedgerTime((self.day - untrimmed_days) * DAY_MS), |_, _| {}))
                    .unwrap();
            }
            self.clean_up(&self.upkeep, u64::MAX);
        }
    }
}

#[test]
fn over_a_year_the_ledger_levels_off_and_every_time_of_the_period_restores() {
    // The cluster keeps fewer days than the backup, and then more.
    for (untrimmed_days, restore_every) in [(10, 1), (45, 15)] {
        let files = Files::default();
        let mut follower = Follower::start(&files, Level::COMMERCE, Some(keep(30, true)));
        let mut quarters = [[0; 4]; 4];
        for most in &mut quarters {
            for _ in 0..92 {
                follower.pass(1, untrimmed_days);
                let history = files.history();
                let oldest = history.until.0.saturating_sub(30 * DAY_MS).max(DAY_MS);
                assert!(history.times().contains(&LedgerTime(oldest)), "day {}", follower.day);
                if follower.day.is_multiple_of(23) && follower.day < 150 {
                    assert_eq!(restored_days(&files.at(oldest)).unwrap().0, oldest / DAY_MS);
                }
                let ledger_bytes = files.bytes("files/ledgers") + files.bytes("files/tail");
                let sizes = [
                    files.names("files/ledgers").len(),
                    ledger_bytes,
                    files.bytes(MANIFEST),
                    files.bytes("files/scans"),
                ];
                *most = std::array::from_fn(|kind| most[kind].max(sizes[kind]));
            }
        }
        let [_, second, _, last] = quarters;
        assert!((0..3).all(|kind| last[kind] < second[kind] * 5 / 4) && last[3] > second[3], "{quarters:?}");
        assert_eq!(now(reader::verify(&files, |_, _| {})), Ok(Vec::new()));

        // The shop changes once a day, so a restore of each day finds all its states in the period.
        let until = files.history().until.0;
        for days_ago in (0..=30).step_by(restore_every) {
            let (orders, entries) = restored_days(&files.at(until - days_ago * DAY_MS)).unwrap();
            assert_eq!(orders, follower.day - days_ago);
            assert!(entries + days_ago > untrimmed_days, "the restore has the entries that the cluster has");
        }
    }
}

#[test]
fn without_keep_the_manifest_stays_small_and_full_scans_become_rare() {
    let files = Files::default();
    let mut follower = Follower::start(&files, Level::COMMERCE, None);
    follower.pass(200, 10);
    follower.scans.clear();
    follower.pass(200, 10);
    let full = follower.scans.iter().filter(|scope| **scope == Scope::All).count();
    assert!((1..6).contains(&full) && follower.scans.len() >= 160, "{full} of {}", follower.scans.len());
    let history = files.history();
    assert!(files.bytes(MANIFEST) < 3_000 && history.sealed[0].plain_bytes() < 4_000, "{history:?}");
    assert!(history.until.0 - files.at(history.until.0).carts_as_of().0 <= DAY_MS);
    assert_eq!(restored_days(&files.at(300 * DAY_MS)), Ok((300, 300)));
}

#[test]
fn frequent_scans_of_carts_leave_one_for_each_recent_day() {
    let files = Files::default();
    let mut follower = Follower::start(&files, Level::COMMERCE, None);
    for hour in (24..4 * 24).step_by(4) {
        follower.shop.0.advance(hour * DAY_MS / 24);
        follower.scan(Scope::Carts);
    }
    let hours: Vec<_> = files.history().cart_scans.iter().map(|scan| scan.from.0 * 24 / DAY_MS).collect();
    assert_eq!(hours, [48, 72, 88, 92]);
}

#[test]
fn retention_does_what_its_preview_says_and_a_running_restore_learns_of_it() {
    let files = Files::default();
    let mut follower = Follower::start(&files, Level::COMMERCE, None);
    follower.pass(60, 3);
    assert_eq!(follower.keep_once(keep(1, true), 0).unwrap().files, 0, "the cluster's clock may be ahead");

    let (old, latest, before) = (files.at(20 * DAY_MS), files.at(60 * DAY_MS), Files(files.0.clone()));
    let preview =
        now(Policy::from(keep(1, true)).preview(&files, &follower.shop, &origin(), LedgerTime(u64::MAX)))
            .unwrap();
    assert!(preview.files > 50 && files.0 == before.0);
    follower.keep_once(keep(1, true), u64::MAX);
    let freed =
        [before.names(FILES).len() - files.names(FILES).len(), before.bytes(FILES) - files.bytes(FILES)];
    assert_eq!(freed.map(|it| it as u64), [preview.files, preview.bytes]);
    assert_eq!(restored_days(&latest), Ok((60, 8)));
    assert!(restored_days(&old).unwrap_err().to_string().contains("has dropped old files"));
}

#[test]
fn a_changed_scan_replaces_nothing_and_its_history_goes_only_when_it_has_expired() {
    let files = Files::default();
    let mut follower = Follower::start(&files, Level::COMMERCE, None);
    follower.pass(70, 3);
    follower.scan(Scope::All);
    let newest = files.names("files/scans/stock").pop().unwrap();
    files.0.borrow_mut().entry(newest).and_modify(|stored| *stored = vec![0; stored.len()].into());
    follower.pass(2, 3);
    let before = files.names(FILES);
    assert!(
        follower.keep_once(keep(1, true), u64::MAX).is_none() && follower.writer.newest_damage().is_some()
    );

    follower.scan(Scope::All);
    follower.pass(3, 3);
    // The damaged history is still in the period, and then has the only copy of trimmed entries.
    for keep in [keep(4, true), keep(1, false)] {
        follower.keep_once(keep, u64::MAX);
        assert!(before.iter().all(|name| files.0.borrow().contains_key(name)), "{keep:?}");
    }
    follower.keep_once(keep(1, true), u64::MAX);
    assert!(before.iter().all(|name| !files.0.borrow().contains_key(name)));
    assert!(files.manifest().histories.len() == 1 && follower.writer.damage().is_empty());
    assert_eq!(restored_days(&files.at(75 * DAY_MS)).unwrap().0, 75);
}

#[test]
fn a_scan_whose_lost_file_is_back_is_verified_again() {
    let files = Files::default();
    let mut follower = Follower::start(&files, Level::COMMERCE, None);
    follower.pass(5, 100);
    follower.scan(Scope::All);
    let name = files.names("files/scans/stock").pop().unwrap();
    follower.shop.0.advance(8 * DAY_MS);
    follower.run();
    let upkeep = Upkeep::new(&follower.writer, Some(keep(2, false).into()));
    let stored = files.0.borrow_mut().remove(&name).unwrap();
    now(upkeep.prepare(&follower.writer, &files.manifest(), LedgerTime(8 * DAY_MS))).unwrap();
    files.0.borrow_mut().insert(name, stored);
    assert!(now(upkeep.drop_expired(&follower.writer)).unwrap().is_none());
    follower.shop.0.advance(9 * DAY_MS);
    assert!(follower.clean_up(&upkeep, u64::MAX).unwrap().files > 0);
}

#[test]
fn a_history_stays_if_the_newer_copy_of_its_entries_has_changed() {
    let files = Files::default();
    let mut follower = Follower::start(&files, Level::COMMERCE, None);
    follower.pass(3, 100);
    now(files.delete(&files.names("files/scans/stock")[0])).unwrap();
    now(follower.writer.compare_files()).unwrap();
    follower.scan(Scope::All);
    follower.pass(5, 1);
    let newest = files.names("files/ledgers/stock").pop().unwrap();
    files.0.borrow_mut().entry(newest).and_modify(|stored| *stored = vec![0; stored.len()].into());
    assert!(follower.keep_once(keep(1, false), u64::MAX).is_none());
    assert_eq!(files.manifest().histories.len(), 2);
}

#[test]
fn histories_that_the_cluster_did_not_continue_stay_whole_until_they_are_given_up() {
    let files = Files::default();
    let mut lost = Follower::start(&files, Level::COMMERCE, None);
    lost.pass(2, 1);
    now(files.delete(&files.names("files/scans/stock")[0])).unwrap();
    now(lost.writer.compare_files()).unwrap();
    lost.scan(Scope::All);
    lost.pass(6, 1);
    lost.scan(Scope::All);
    assert_eq!(files.manifest().abandoned().count(), 0, "damage alone abandons no history");
    let before = files.names(FILES);

    // The cluster returns to its state before the first order.
    let mut follower = Follower::start(&files, Level::COMMERCE, None);
    follower.day = 20;
    follower.pass(1, 100);
    for keep in [keep(1, false), keep(1, true)] {
        assert_eq!(follower.keep_once(keep, u64::MAX).unwrap().after.abandoned().count(), 2);
        assert!(before.iter().all(|name| files.0.borrow().contains_key(name)), "{keep:?}");
    }
    for (days, histories) in [(30, 3), (1, 1)] {
        let policy = Policy { keep: keep(days, true), drops_abandoned: true };
        let upkeep = Upkeep::new(&follower.writer, Some(policy));
        assert_eq!(follower.clean_up(&upkeep, u64::MAX).unwrap().after.histories.len(), histories);
    }
}
