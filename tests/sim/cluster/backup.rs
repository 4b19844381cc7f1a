//! Takes backups while faults happen. Writes to the backup's storage sometimes fail, and the writer sometimes
//! dies. In the end the backup is restored to random times, and some seeds trim the ledger.
//!
//! Some seeds drop old scans during the faults, and every trim is followed by retention. The format follows the
//! cluster level, so a seed with an upgrade has both formats.

use crate::expected::{Books, Events};
use crate::readers::Port;
use bytes::Bytes;
use futures_util::future::join;
use kassa_books::backup::reader::{self, Moment};
use kassa_books::backup::restore::{Plan, Tables, restore};
use kassa_books::backup::retention::Keep;
use kassa_books::backup::upkeep::Upkeep;
use kassa_books::backup::writer::Writer;
use kassa_books::backup::{Content, Error, FILES, MANIFEST, Result, Scope, Sizes, Target};
use kassa_books::cut::Settled;
use kassa_books::feed::{self, Start};
use kassa_books::{Cluster, audit::audit, export, trim};
use kassa_contract::ledger::{LedgerTime, Origin};
use kassa_protocols::ids::{Module, Shard};
use kassa_protocols::tables::{Change, Disk};
use kassa_shop::restore::Shape;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fault {
    /// One write fails, before it has taken effect or after.
    Fails { takes_effect: bool },
    /// Nothing more is written or deleted, until the next writer starts.
    Dies,
}

#[derive(Default)]
pub struct Bucket {
    files: RefCell<BTreeMap<String, Bytes>>,
    /// The next fault, and how many writes or deletions succeed before it.
    fault: Cell<Option<(u32, Fault)>>,
    /// A copy of all files after each run of the backup writer, including failed runs.
    past: RefCell<Vec<BTreeMap<String, Bytes>>>,
    has_run: Cell<bool>,
    /// The names of the files that were read.
    read: RefCell<BTreeSet<String>>,
}

impl Bucket {
    /// Plans a random fault within the next `changes` writes and deletions.
    fn plan_fault(&self, changes: u32, rng: &mut ChaCha8Rng) {
        let faults = [Fault::Fails { takes_effect: false }, Fault::Fails { takes_effect: true }, Fault::Dies];
        self.fault.set(Some((rng.random_range(0..changes), faults[rng.random_range(0..faults.len())])));
    }

    fn change(&self, name: &str, bytes: Option<Bytes>) -> Result<()> {
        let fault = self.fault.get().filter(|(left, _)| *left == 0).map(|(_, fault)| fault);
        self.fault.update(|it| {
            it.filter(|_| !matches!(fault, Some(Fault::Fails { .. })))
                .map(|(left, it)| (left.saturating_sub(1), it))
        });
        if matches!(fault, None | Some(Fault::Fails { takes_effect: true })) {
            let mut files = self.files.borrow_mut();
            files.remove(name);
            files.extend(bytes.map(|bytes| (name.to_owned(), bytes)));
        }
        fault.map_or(Ok(()), |_| Err(Error::Unavailable("the target fails".to_owned())))
    }
}

impl Target for Bucket {
    async fn read(&self, name: &str, _: u64) -> Result<Option<Content>> {
        self.read.borrow_mut().insert(name.to_owned());
        Ok(self.files.borrow().get(name).cloned().map(Content::Whole))
    }
    async fn write(&self, name: &str, bytes: Bytes) -> Result<()> {
        assert!(!self.files.borrow().contains_key(name), "{name} is written twice");
        self.change(name, Some(bytes))
    }
    async fn replace_manifest(&self, bytes: Bytes) -> Result<()> {
        self.change(MANIFEST, Some(bytes))
    }
    async fn list(&self) -> Result<Vec<String>> {
        Ok(self.files.borrow().keys().filter(|name| name.starts_with(FILES)).cloned().collect())
    }
    async fn sizes(&self) -> Result<BTreeMap<String, u64>> {
        let files = self.files.borrow();
        Ok(files
            .iter()
            .filter(|it| it.0 != MANIFEST)
            .map(|(name, it)| (name.clone(), it.len() as u64))
            .collect())
    }
    async fn delete(&self, name: &str) -> Result<()> {
        self.change(name, None)
    }
}

#[derive(Default)]
struct Records(Mutex<BTreeMap<(Shard, Bytes), Bytes>>);

impl Disk for Records {
    fn get(&self, shard: Shard, key: &[u8]) -> Option<Bytes> {
        self.0.lock().expect("no panic under it").get(&(shard, Bytes::copy_from_slice(key))).cloned()
    }
    fn scan(&self, shard: Shard, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<(Bytes, Bytes)> {
        let all = self.0.lock().expect("no panic under it");
        let found = all
            .range((shard, Bytes::copy_from_slice(prefix))..)
            .take_while(|((of, key), _)| *of == shard && key.starts_with(prefix));
        found
            .filter(|((_, key), _)| Some(&key[..]) > after)
            .map(|((_, key), value)| (key.clone(), value.clone()))
            .take(limit)
            .collect()
    }
}

#[derive(Default)]
struct NewDisks(Arc<Records>);

impl Tables for NewDisks {
    fn disk(&self) -> Arc<dyn Disk> {
        self.0.clone()
    }
    fn write(&self, shard: Shard, changes: Vec<Change>) -> Result<()> {
        let mut all = self.0.0.lock().expect("no panic under it");
        for (key, value) in changes {
            all.remove(&(shard, key.clone()));
            all.extend(value.map(|value| ((shard, key), value)));
        }
        Ok(())
    }
}

fn origin(port: &Port) -> Origin {
    Origin { shards: port.shards(), ..Origin::default() }
}

/// Random size limits, small enough that one seed writes every kind of backup file.
fn sizes(rng: &mut ChaCha8Rng) -> Sizes {
    Sizes {
        part_bytes: rng.random_range(100..4_000),
        page: rng.random_range(4..60),
        tail_files: rng.random_range(1..4),
        tail_bytes: rng.random_range(0..8_000),
        scans: 1,
    }
}

/// Runs the backup writer once, and then retention if `keep` is given. A `scan` runs concurrently with both,
/// for the next run to use.
async fn run(
    writer: &Writer<'_, Bucket>,
    port: &Port,
    bucket: &Bucket,
    scan: Option<Scope>,
    keep: Option<Keep>,
) -> Result<()> {
    let (origin, quiet) = (origin(port), |_, _| {});
    let scan =
        async { if let Some(scope) = scan { writer.scan_only(port, scope, quiet).await } else { Ok(()) } };
    let run_and_drop = async {
        let upkeep = Upkeep::new(writer, keep.map(Into::into));
        let manifest = writer.run(port, &origin, quiet).await?;
        upkeep.prepare(writer, &manifest, LedgerTime(u64::MAX)).await?;
        if let Some((keep, dropped)) = keep.zip(upkeep.drop_expired(writer).await?) {
            let (before, after) = (manifest.histories[0].times(), dropped.after.histories[0].times());
            let needed = LedgerTime(before.end().0.saturating_sub(keep.period_ms)).max(*before.start());
            if !after.contains(&needed) {
                return Err(Error::Refused(format!("{keep:?} leaves only {after:?} of {before:?}")));
            }
        }
        writer.delete_unlisted().await.map(|()| manifest)
    };
    let manifest = match join(run_and_drop, scan).await {
        (Err(Error::NeedsScan), _) => {
            writer.scan(port, quiet).await?;
            writer.run(port, &origin, quiet).await?
        }
        (ran, scanned) => scanned.and(ran)?,
    };
    assert_eq!(manifest.histories.len(), 1, "nothing in a seed ends a history");
    bucket.has_run.set(true);
    Ok(())
}

pub async fn keep(
    port: &Port,
    bucket: &Bucket,
    mut rng: ChaCha8Rng,
    is_stopping: &Cell<bool>,
) -> std::result::Result<(), String> {
    let pause_us = rng.random_range(100_000..4_000_000);
    let keep =
        rng.random_bool(0.25).then(|| Keep { period_ms: rng.random_range(0..8_000), drops_trimmed: false });
    while !is_stopping.get() {
        port.sleep(rng.random_range(0..pause_us)).await;
        bucket.fault.set(None);
        let writer = Writer::open(bucket, &origin(port), sizes(&mut rng))
            .await
            .map_err(|it| format!("the backup does not open: {it}"))?;
        bucket.plan_fault(60, &mut rng);
        while !is_stopping.get() && bucket.fault.get() != Some((0, Fault::Dies)) {
            let scan = [Scope::All, Scope::All, Scope::Carts].get(rng.random_range(0..10)).copied();
            let ran = run(&writer, port, bucket, scan, keep).await;
            bucket.past.borrow_mut().extend(bucket.has_run.get().then(|| bucket.files.borrow().clone()));
            match ran {
                Ok(()) | Err(Error::Unavailable(_)) => port.sleep(rng.random_range(0..pause_us)).await,
                Err(error) => return Err(format!("the backup fails: {error}")),
            }
        }
    }
    Ok(())
}

/// Brings the backup up to date, and checks `count` restores against `books`. The cluster must be idle, and
/// `books` must have its whole feed.
pub async fn check(
    port: &Port,
    bucket: &Bucket,
    books: &Books,
    rng: &mut ChaCha8Rng,
    count: u64,
) -> std::result::Result<(), String> {
    let failed = |error: Error| format!("the backup fails: {error}");
    bucket.fault.set(None);
    let writer = Writer::open(bucket, &origin(port), sizes(rng)).await.map_err(failed)?;
    run(&writer, port, bucket, None, None).await.map_err(failed)?;
    bucket.read.take();
    if let Some(problem) = reader::verify(bucket, |_, _| {}).await.map_err(failed)?.pop() {
        return Err(failed(problem));
    }
    let history = reader::manifest(bucket).await.map_err(failed)?.histories.remove(0);
    let unnamed = bucket.files.borrow().len() - bucket.read.borrow().len();
    if unnamed > 0 {
        return Err(format!("the backup has {unnamed} files that nothing names"));
    }

    // Restore to the times of entries and scans, when some of payment's decisions have not yet reached stock.
    let of_entries: Vec<_> = books
        .events
        .iter()
        .map(|(_, entry)| entry.time)
        .filter(|time| history.times().contains(time))
        .collect();
    let of_scans: Vec<_> = history.scans.iter().map(|scan| scan.from.max(*history.times().start())).collect();
    // Also restore from earlier states of the backup, as if the cluster had been lost then.
    let mut earlier = || Bucket {
        files: bucket.past.borrow().choose(rng).unwrap_or(&bucket.files.borrow()).clone().into(),
        ..Bucket::default()
    };
    let (one, other, last) = (earlier(), earlier(), Vec::new());
    let restores =
        [(bucket, &of_entries), (&one, &last), (&other, &last), (bucket, &of_scans), (bucket, &of_entries)];
    for (bucket, times) in restores.into_iter().take(count.try_into().expect("a few")) {
        let at = times.choose(rng).copied();
        let shards =
            if rng.random_bool(0.3) { rng.random_range(1..=2 * port.shards()) } else { port.shards() };
        let shape = Shape { shards, keeps_carts: shards == port.shards() && rng.random_bool(0.9) };
        let plan = Plan { shape, epoch: 1, memory_bytes: if rng.random_bool(0.3) { 0 } else { usize::MAX } };
        let moment = Moment::open(bucket, at).await.map_err(failed)?;
        let restored = restore(&moment, plan, &NewDisks::default(), |_, _| {}).await.map_err(failed)?;
        let compared = books.compare(&restored, moment.time, moment.horizon(), shape).await;
        compared.map_err(|wrong| format!("restored to {:?} with {shape:?}: {wrong}", moment.time))?;
    }
    let at = of_entries.choose(rng).copied().filter(|_| rng.random_bool(0.5));
    check_with_a_lost_file(bucket, books, at, rng).await
}

/// Deletes one ledger file from a copy of the backup. A restore must then report that file, or be correct
/// without it. The latest time that the backup still offers must be restored correctly.
async fn check_with_a_lost_file(
    bucket: &Bucket,
    books: &Books,
    at: Option<LedgerTime>,
    rng: &mut ChaCha8Rng,
) -> std::result::Result<(), String> {
    let mut files = bucket.files.borrow().clone();
    let of_ledgers: Vec<_> =
        files.keys().filter(|name| *name != MANIFEST && !name.contains("/scans/")).collect();
    let Some(lost) = of_ledgers.choose(rng).map(|name| name.to_string()) else { return Ok(()) };
    files.remove(&lost);
    let (bucket, failed) =
        (Bucket { files: files.into(), ..Bucket::default() }, |why| format!("without {lost}: {why}"));
    let comparison = match restore_and_compare(&bucket, books, at).await {
        Err(Error::Damaged(name, _)) if name == lost => {
            let limit = at.unwrap_or(LedgerTime(u64::MAX));
            let latest = reader::latest_restorable(&bucket, limit, true, |_, _| {}).await;
            let Some(latest) = latest.map_err(|error| failed(error.to_string()))? else { return Ok(()) };
            restore_and_compare(&bucket, books, Some(latest)).await
        }
        comparison => comparison,
    };
    comparison.map_err(|error| failed(error.to_string()))?.map_err(failed)
}

/// Restores the time `at`. The inner result says whether the restored books are right.
async fn restore_and_compare(
    bucket: &Bucket,
    books: &Books,
    at: Option<LedgerTime>,
) -> Result<std::result::Result<(), String>> {
    let moment = Moment::open(bucket, at).await?;
    let shape = Shape { shards: moment.shards(), keeps_carts: true };
    let plan = Plan { shape, epoch: 1, memory_bytes: usize::MAX };
    let restored = restore(&moment, plan, &NewDisks::default(), |_, _| {}).await?;
    Ok(books.compare(&restored, moment.time, moment.horizon(), shape).await)
}

/// All accounts, and the orders of `/v1`.
async fn exported(port: &Port) -> kassa_books::Result<Value> {
    let (settled, mut all) = (Settled::take(port).await?, Vec::new());
    for shard in kassa_books::all_shards(port) {
        all.push(json!(export::accounts(port, &settled, shard).await?));
        if shard.module == Module::Payment {
            let orders = export::orders(port, &settled, shard).await?;
            all.push(json!(
                orders.into_iter().filter_map(|it| Some((it.r#ref.clone()?, it))).collect::<BTreeMap<_, _>>()
            ));
        }
    }
    Ok(all.into())
}

async fn feed_from(port: &Port, mut start: Start) -> kassa_books::Result<Events> {
    let mut events = Vec::new();
    loop {
        let page = feed::page(port, &start, None, 200).await?;
        events.extend(page.data);
        if !page.has_more {
            return Ok(events);
        }
        start = Start::Cursor(page.cursor);
    }
}

/// Trims an idle cluster's ledger to the time of a random entry, mostly a late one, and checks the result.
/// Returns the number of bytes dropped.
pub async fn check_trim(
    port: &Port,
    bucket: &Bucket,
    books: &Books,
    rng: &mut ChaCha8Rng,
    has_true_time: bool,
) -> std::result::Result<u64, String> {
    let failed = |error: kassa_books::Error| format!("after a trim: {error}");
    let Some(before) = books.events.sample(rng, 3).map(|(_, entry)| entry.time).max() else { return Ok(0) };
    let harm = trim::harm(port, before, |_, _| {}).await.map_err(failed)?;
    if !harm.is_clean() {
        // With wrong clocks, a refusal is allowed: a clock may have jumped between a decision and its entries
        // at stock.
        return if has_true_time { Err(format!("a trim to {before:?} is refused: {harm:?}")) } else { Ok(0) };
    }
    let early = feed::page(port, &Start::Beginning, None, 1).await.map_err(failed)?;
    let whole = exported(port).await.map_err(failed)?;
    let bytes = trim::trim(port, before, |_, _| {}).await.map_err(failed)?;

    let verdict = audit(port, |_, _| {}).await.map_err(failed)?;
    let kept = feed_from(port, Start::Beginning).await.map_err(failed)?;
    let from_cursor =
        feed_from(port, Start::Cursor(early.cursor)).await.map(|events| early.data.len() + events.len());
    if let Some(lost) = books.events.iter().find(|it| it.1.time >= before && !kept.contains(it)) {
        return Err(format!("a trim to {before:?} has dropped {lost:?}"));
    } else if !verdict.is_clean() {
        return Err(format!("the books do not balance after a trim to {before:?}: {verdict:?}"));
    } else if exported(port).await.map_err(failed)? != whole {
        return Err(format!("a trim to {before:?} has changed the export"));
    } else if from_cursor != Ok(books.events.len()) && from_cursor != Err(kassa_books::Error::CursorExpired) {
        return Err(format!(
            "an old cursor gives {from_cursor:?} of {} events after a trim",
            books.events.len()
        ));
    }
    check(port, bucket, books, rng, 1).await?;
    check_retention(port, bucket, books, rng).await?;
    check(port, &Bucket::default(), books, rng, 1).await.map(|()| bytes)
}

/// Drops what a random period does not need from the backup of a trimmed cluster, perhaps with a fault, and
/// checks a restore.
async fn check_retention(
    port: &Port,
    bucket: &Bucket,
    books: &Books,
    rng: &mut ChaCha8Rng,
) -> std::result::Result<(), String> {
    let dropped = async {
        let history = reader::manifest(bucket).await?.histories.remove(0);
        let period_ms = rng.random_range(0..=history.until.0.saturating_sub(history.last_trim.0) * 5 / 4);
        let keep = Keep { period_ms, drops_trimmed: true };
        let writer = Writer::open(bucket, &origin(port), sizes(rng)).await?;
        bucket.plan_fault(20, rng);
        run(&writer, port, bucket, None, Some(keep)).await
    };
    match dropped.await {
        Ok(()) | Err(Error::Unavailable(_)) => {
            check(port, bucket, books, rng, 1).await.map_err(|wrong| format!("after retention: {wrong}"))
        }
        Err(error) => Err(format!("retention fails: {error}")),
    }
}
