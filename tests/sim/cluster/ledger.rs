//! Checks the ledger. While the faults last, one reader follows the feed, another audits repeatedly, and a
//! third takes backups. In the end the feed must agree with every account and with the clients' answers, and
//! a last audit must pass.

use crate::actors;
use crate::backup::{self, Bucket};
use crate::expected::Books;
use crate::finding;
use crate::periods;
use crate::readers::Port;
use crate::run::until;
use crate::scenario::Commit;
use crate::wall::{self, WrongClocks};
use crate::world::{Event, World};
use kassa_books::cut::{self, Cut};
use kassa_books::feed::{self, Part, Start};
use kassa_books::{Cluster, audit::audit, pages, shapes};
use kassa_contract::ledger::{Account, Balance, LedgerAnswer, LedgerOp, LedgerTime};
use kassa_contract::level::Level;
use kassa_contract::request::batch_index;
use kassa_histories::feed::{Mirror, told};
use kassa_histories::findings::Report;
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::batch::{BatchRecord, Load};
use kassa_shop::ledger::{Body, Entry, Posting};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

/// How often the simulator checks whether the cluster has a ledger yet.
const LOOK_US: u64 = 200_000;
/// After the faults, the ledger's readers must finish within this time.
const READ_WITHIN_US: u64 = 40_000_000;
/// The time for the checks of backups and trims, which read the whole ledger many times in a row.
const BACK_UP_WITHIN_US: u64 = 2 * READ_WITHIN_US;
/// Distance and thin links add the time for so many requests and bytes. Readers use tiny pages, one after the other.
const READ_ROUND_TRIPS: u64 = 5_000;
const READ_BYTES: usize = 10 << 20;
/// How far an entry's time may be ahead of the true time. A pod extrapolates a peer's clock reading for up to
/// ten seconds, with its own clock, which may run at twice the true rate.
const AHEAD_MS_MAX: u64 = 10_000;
/// The pause between two lists of all orders.
const SEARCH_PAUSE_US: u64 = 1_000_000;
/// The number of restores that each seed checks.
const RESTORES: u64 = 5;

/// The state that the ledger's readers share, and their results for the final checks.
#[derive(Default)]
pub struct Seen {
    is_stopping: Cell<bool>,
    /// The current cursor in each part of the feed.
    cursors: RefCell<BTreeMap<u16, String>>,
    events: RefCell<Vec<(Shard, Entry)>>,
    cuts: RefCell<Vec<Cut>>,
    bucket: Bucket,
    trimmed_bytes: Cell<u64>,
}

/// The audit's connection to the cluster. It records each ledger cut that the audit takes, for a later check.
struct Auditor(Port, Rc<Seen>);

impl Cluster for Auditor {
    fn shards(&self) -> u16 {
        self.0.shards()
    }
    async fn ask(&self, shard: Shard, op: LedgerOp) -> kassa_books::Result<LedgerAnswer> {
        self.0.ask(shard, op).await
    }
    async fn pause(&self) {
        self.0.pause().await;
    }
    async fn cut(&self) -> kassa_books::Result<Cut> {
        cut::close(&self.0).await.inspect(|cut| self.1.cuts.borrow_mut().push(cut.clone()))
    }
}

impl Auditor {
    async fn audit(&self) -> Result<(), String> {
        let verdict = audit(self, |_, _| {}).await.map_err(|error| format!("the audit fails: {error}"))?;
        if verdict.is_clean() { Ok(()) } else { Err(format!("the books do not balance: {verdict:?}")) }
    }
}

/// Reads the next page of one part of the feed. Returns whether more pages follow.
async fn follow(port: &Port, seen: &Seen, part: Part, limit: u16) -> Result<bool, String> {
    let start = seen.cursors.borrow().get(&part.i).cloned().map_or(Start::Beginning, Start::Cursor);
    let page = feed::page(port, &start, Some(part), limit)
        .await
        .map_err(|error| format!("the feed fails: {error}"))?;
    seen.cursors.borrow_mut().insert(part.i, page.cursor);
    seen.events.borrow_mut().extend(page.data);
    Ok(page.has_more)
}

impl World {
    pub fn has_ledger(&self) -> bool {
        self.scenario.commit == Commit::Reserve
            && self.pods.iter().any(|pod| pod.level() >= Some(Level::LEDGER))
    }

    fn parts(&self) -> impl Iterator<Item = Part> + use<> {
        let n = 1 + self.scenario.shards % 2;
        (0..n).map(move |i| Part { i, n })
    }

    /// Starts the readers, as soon as there is a ledger.
    pub fn begin_readers(&mut self) {
        if self.seen.is_stopping.get() {
            return;
        } else if !self.has_ledger() {
            return self.at(self.now_us + LOOK_US, Event::BeginReaders);
        }
        for part in self.parts() {
            let (port, seen) = (self.port(false), Rc::clone(&self.seen));
            let (limit, pause_us) =
                (self.readers.rng.random_range(1..60), self.readers.rng.random_range(50_000..1_000_000));
            self.spawn(async move {
                while !seen.is_stopping.get() {
                    follow(&port, &seen, part, limit).await?;
                    port.sleep(pause_us).await;
                }
                Ok(())
            });
        }
        let (auditor, pause_us) =
            (Auditor(self.port(true), Rc::clone(&self.seen)), self.readers.rng.random_range(0..3_000_000));
        self.spawn(async move {
            while !auditor.1.is_stopping.get() {
                auditor.audit().await?;
                auditor.0.sleep(pause_us).await;
            }
            Ok(())
        });
        let (port, seen, rng) =
            (self.port(true), Rc::clone(&self.seen), ChaCha8Rng::from_rng(&mut self.readers.rng));
        self.spawn(async move { backup::keep(&port, &seen.bucket, rng, &seen.is_stopping).await });
        let (port, seen) = (self.port(false), Rc::clone(&self.seen));
        self.spawn(async move {
            while !seen.is_stopping.get() {
                let known = finding::orders_at(&seen.events.borrow(), None);
                finding::check_under_faults(&port, known).await?;
                port.sleep(SEARCH_PAUSE_US).await;
            }
            Ok(())
        });
    }

    /// Lets the readers finish what they have begun.
    pub fn stop_readers(&mut self) -> Result<(), String> {
        self.seen.is_stopping.set(true);
        self.await_readers(READ_WITHIN_US)
    }

    fn await_readers(&mut self, near_within_us: u64) -> Result<(), String> {
        let within_us = near_within_us + self.scenario.conditions.time_us(READ_ROUND_TRIPS, READ_BYTES);
        until(self, self.now_us + within_us, |world| world.readers.are_done())?;
        if !self.readers.are_done() {
            let seconds = within_us / 1_000_000;
            self.readers.wrong.push(format!("a reader of the ledger has not finished within {seconds} s"));
        }
        if self.readers.wrong.is_empty() { Ok(()) } else { Err(self.readers.wrong.join("\n  ")) }
    }

    /// Checks the ledger of a cluster that is at rest, and adds to the counts in `report`.
    pub fn check_ledger(&mut self, report: &mut Report) -> Result<(), String> {
        if !self.has_ledger() {
            return Ok(());
        }
        // Lift the limit on link queues, which some tests set below the size of one ledger read.
        self.net.backlog_bytes_max = None;
        let (auditor, parts) = (Auditor(self.port(true), Rc::clone(&self.seen)), self.parts());
        let level = self.pods.iter().filter_map(|pod| pod.level()).fold(Level::LEDGER, Level::max);
        self.spawn(async move {
            let Auditor(port, seen) = &auditor;
            for part in parts {
                while follow(port, seen, part, 200).await? {}
            }
            auditor.audit().await?;
            check_accounts(port, seen).await?;
            if level >= Level::COMMERCE {
                let orders = finding::orders_at(&seen.events.borrow(), None);
                finding::await_backfill(port).await;
                finding::check(port, orders, level).await?;
            }
            check_cuts(port, seen).await
        });
        self.stop_readers()?;

        let (port, events) = (self.port(true), self.seen.events.borrow().clone());
        self.spawn(async move { periods::audit_one(&port, &events).await });
        self.stop_readers()?;

        let (events, mut mirror) = (self.seen.events.take(), Mirror::default());
        for (shard, entry) in &events {
            let event =
                serde_json::to_value(shapes::Event::of(*shard, entry, "", None)).expect("an event is JSON");
            mirror.apply(serde_json::from_value(event).expect("the feed has only events"));
        }
        (self.counts.feed_events, self.counts.audits) =
            (mirror.events(), self.seen.cuts.borrow().len() as u64);
        let is_whole = self.scenario.founding_level >= Level::LEDGER;
        if let Some(wrong) = mirror.compare(&told(&self.clients.workload.shop), is_whole).into_iter().next() {
            return Err(wrong.text);
        }
        if self.scenario.uses_commerce {
            let shop = &self.clients.workload.shop;
            actors::check(shop, &events, self.scenario.founding_level < Level::CORRECTIONS)?;
            report.commerce.extend(actors::count(shop, &events));
        }
        let has_true_time = self.scenario.wrong_clocks == WrongClocks::None
            || self.scenario.wrong_clocks == WrongClocks::One && self.scenario.pods > 1;
        if has_true_time {
            wall::check_expiries(&self.clients.workload.shop)?;
        }
        check_times(&events, has_true_time.then(|| wall::time_at(self.now_us)))?;
        if self.scenario.has_readers { self.check_backup(events) } else { Ok(()) }
    }

    /// Restores the backup, and trims the ledger in one seed of four.
    fn check_backup(&mut self, events: Vec<(Shard, Entry)>) -> Result<(), String> {
        let (port, seen, mut rng) =
            (self.port(true), Rc::clone(&self.seen), ChaCha8Rng::from_rng(&mut self.readers.rng));
        let has_true_time = self.scenario.wrong_clocks == WrongClocks::None;
        self.spawn(async move {
            let books = Books::read(&port, events).await?;
            backup::check(&port, &seen.bucket, &books, &mut rng, RESTORES).await?;
            if rng.random_bool(0.25) {
                seen.trimmed_bytes
                    .set(backup::check_trim(&port, &seen.bucket, &books, &mut rng, has_true_time).await?);
            }
            Ok(())
        });
        self.await_readers(BACK_UP_WITHIN_US)?;
        (self.counts.restores, self.counts.trimmed_bytes) = (RESTORES, self.seen.trimmed_bytes.get());
        Ok(())
    }
}

/// Checks that each account matches its last event, unless a later batch has replaced the account. Also
/// checks that its statement lists the same entries as the feed.
async fn check_accounts(port: &Port, seen: &Seen) -> Result<(), String> {
    let events = seen.events.borrow().clone();
    for module in [Module::Stock, Module::Payment] {
        let entries = || events.iter().filter(|(shard, _)| shard.module == module).map(|(_, entry)| entry);
        let mut cursor = None;
        loop {
            let page =
                pages::list(port, module, cursor.as_deref(), 7).await.map_err(|error| error.to_string())?;
            for account in &page.data {
                let own: Vec<&Entry> =
                    entries().filter(|it| it.posting().is_some_and(|it| it.account == account.id)).collect();
                let batches = entries()
                    .filter_map(|it| if let Body::Batch(batch) = &it.body { Some(batch) } else { None });
                check_account(account, own.last().and_then(|it| it.posting()), batches)?;
                let statement = pages::statement(port, module, &account.id, None, 1_000, Some)
                    .await
                    .map_err(|error| error.to_string())?;
                if !statement.is_some_and(|statement| statement.data.iter().rev().eq(own)) {
                    return Err(format!("the statement of {} differs from its events", account.id));
                }
            }
            cursor = page.cursor;
            if cursor.is_none() {
                break;
            }
        }
    }
    Ok(())
}

fn check_account<'a>(
    account: &Account,
    last: Option<&Posting>,
    batches: impl Iterator<Item = &'a BatchRecord>,
) -> Result<(), String> {
    let covers = |n: u64| batch_index(&account.id).is_some_and(|index| index < n);
    let loaded = batches.filter_map(|&BatchRecord { incarnation, ref load, .. }| match *load {
        Load::Items { n, stock, price } if covers(n) => {
            Some(Balance::Item { incarnation, price, on_hand: stock, held: 0, kept: false })
        }
        Load::Users { n, credit } if covers(n) => Some(Balance::Wallet { incarnation, credit, kept: false }),
        _ => None,
    });
    let rebuilt = loaded.chain(last.map(|it| it.balance)).max_by_key(|balance| balance.incarnation());
    let is_right = last.map_or(account.chain.version == 0, |it| {
        it.version == account.chain.version && rebuilt == Some(account.balance)
    });
    if is_right {
        Ok(())
    } else {
        Err(format!("the feed rebuilds {rebuilt:?} from {last:?}, and the account is {account:?}"))
    }
}

/// Checks that no shard added an entry stamped at or before a cut's time after that cut was closed.
async fn check_cuts(port: &Port, seen: &Seen) -> Result<(), String> {
    let cuts = seen.cuts.borrow().clone();
    for (time, (shard, closed)) in cuts.iter().flat_map(|cut| cut.shards.iter().map(|it| (cut.time, it))) {
        let answer = port.ask(*shard, LedgerOp::Entries { from: closed.head.end, limit: 1 }).await;
        let Ok(LedgerAnswer::Entries { entries, .. }) = answer else { return Err(format!("{answer:?}")) };
        if let Some(entry) =
            entries.iter().filter_map(|(_, stored)| Entry::decode(stored).ok()).find(|it| it.time <= time)
        {
            return Err(format!("{shard} has added an entry to the closed cut at {time:?}: {entry:?}"));
        }
    }
    Ok(())
}

/// Checks that no sale is stamped before its checkout, and no entry far after the true time `now`. `now` is
/// `None` if most clocks are wrong.
fn check_times(events: &[(Shard, Entry)], now: Option<LedgerTime>) -> Result<(), String> {
    let decision = |(_, entry): &(Shard, Entry)| Some((entry.posting()?.change.decision()?.txn, entry.time));
    let decided: BTreeMap<_, _> = events.iter().filter_map(decision).collect();
    for (_, entry) in events {
        if entry
            .sale()
            .and_then(|(_, sale)| decided.get(&sale.txn))
            .is_some_and(|decided| entry.time < *decided)
        {
            return Err(format!("a sale is stamped before its checkout: {entry:?}"));
        } else if now.is_some_and(|now| entry.time.0 > now.0 + AHEAD_MS_MAX) {
            return Err(format!("an entry is stamped in the future: {entry:?}"));
        }
    }
    Ok(())
}
