//! The load: clients that ask, write down, and ask again until they know.
//!
//! They play one scene after the other, each a small shop of its own for a few of them and a few seconds, so that the
//! history of each of its users and items stays short enough to be judged while the run goes on. A scene that
//! its clients have left is read back in calm, from every pod, and judged by the books that the simulator is judged by.
//!
//! A client gives up only where the contract lets it: an answer that says "nothing was done" to a request
//! that was sent once. Everything else is asked again under its key until its outcome is known.

use super::fault_periods::FaultPeriods;
use super::report::Tally;
use crate::crowd::{Ask, Caller};
use crate::http::{Broken, Kept, Target};
use crate::wire;
use kassa_client::http::json_field;
use kassa_contract::level::Level;
use kassa_contract::request::{Answer, Op, Outcome};
use kassa_histories::answers::edits;
use kassa_histories::books;
use kassa_histories::feed::{self, Summaries};
use kassa_histories::findings::{Book, Report};
use kassa_histories::shop::{Record, Shop};
use kassa_histories::workload::{Plan, Workload};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

/// Operations of one scene, its last reads not counted: what the search for a linearization takes easily.
const OPERATIONS: std::ops::Range<usize> = 120..260;
/// Entities of a batch.
const BATCH: std::ops::Range<u64> = 3..10;
/// A batch is loaded, and its orders found, within that long: only while no fault is due.
const LOADS_WITHIN_US: u64 = 2_000_000;
/// Between two requests of a client: pods, nginx and the checks share the machine.
const THINK_MS_MAX: u64 = 16;
/// The same in calm that does not suffice for reading back so many scenes.
const THINK_BEHIND_MS_MAX: u64 = 120;
const UNREAD_MANY: usize = 100;
/// Between two attempts at one request.
const AGAIN_MS: std::ops::Range<u64> = 20..120;
/// One attempt; nginx and the pods say 504 earlier, unless they are stopped.
const ATTEMPT_WAIT: Duration = Duration::from_secs(13);
const LOAD_WAIT: Duration = Duration::from_secs(62);
/// Scenes are read back so many at a time: beside the clients, and after them.
const READERS: usize = 4;
const READERS_AFTERWARDS: usize = 64;
/// Looks whether it is calm enough.
const CALM_POLL: Duration = Duration::from_millis(50);
/// Answers under old keys that are kept of each scene, to be asked for again at the very end.
const KEYS_KEPT: usize = 2;
/// A shard may change its leader so many times in one storm, and each time a reservation of the one before
/// may be held until it is resolved: it bounds what reservations can hide from a reader in a storm.
const LEADERS_A_STORM: u64 = 50;

/// What can be asked again later, with the answer that must come then.
#[derive(Clone, Debug)]
pub struct Known {
    pub op: Op,
    pub ask: Ask,
    pub answer: Answer,
    pub told_us: u64,
}

struct Scene {
    workload: Workload,
    rng: StdRng,
}

/// What all clients share.
pub struct Load {
    seed: u64,
    /// nginx, or each pod where there is none.
    fronts: Vec<Target>,
    pods: Vec<Target>,
    began: Instant,
    pub fault_periods: FaultPeriods,
    /// No new requests are begun.
    pub stops: Cell<bool>,
    /// The cluster has answered with a page of its feed, so it serves `/v1`.
    pub has_ledger: Cell<bool>,
    /// The cluster level whose writes clients may use.
    pub level: Cell<Level>,
    /// Clients and readers that are free.
    pub clients: Semaphore,
    readers: Semaphore,
    /// One scene at a time has the ids of batches, until it has been read back.
    has_batch: Cell<bool>,
    /// Scenes that have not been judged yet.
    pub open_scenes: Cell<usize>,
    /// And those that have.
    pub scenes: Cell<u64>,
    pub tally: RefCell<Tally>,
    pub checked: RefCell<Report>,
    pub known: RefCell<Vec<Known>>,
    /// What the feed has to say of the users and items of the judged scenes.
    pub told: RefCell<Summaries>,
    /// What cannot be true, with the book that it stands in; answers that no contract knows are in none.
    pub found: RefCell<Vec<(Option<Book>, String)>>,
}

impl Load {
    #[must_use]
    pub fn new(
        seed: u64,
        fronts: Vec<Target>,
        pods: Vec<Target>,
        clients: usize,
        fault_periods: FaultPeriods,
    ) -> Self {
        Self {
            seed,
            fronts,
            pods,
            began: Instant::now(),
            fault_periods,
            stops: Cell::new(false),
            has_ledger: Cell::new(false),
            level: Cell::default(),
            clients: Semaphore::new(clients),
            readers: Semaphore::new(READERS),
            has_batch: Cell::new(false),
            open_scenes: Cell::new(0),
            scenes: Cell::new(0),
            tally: RefCell::default(),
            checked: RefCell::default(),
            known: RefCell::default(),
            told: RefCell::default(),
            found: RefCell::default(),
        }
    }

    #[must_use]
    pub fn now_us(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    fn is_calm(&self) -> bool {
        self.fault_periods.is_calm(self.now_us(), self.now_us())
    }

    /// Whether a batch can be loaded before the next fault.
    fn is_quiet(&self) -> bool {
        self.fault_periods.stays_calm(self.now_us(), LOADS_WITHIN_US)
    }

    /// Begins a new scene whenever a client is free, until the load stops.
    pub async fn run(self: Rc<Self>) {
        for no in 0.. {
            drop(self.clients.acquire().await);
            if self.stops.get() {
                return;
            }
            self.open_scenes.update(|open| open + 1);
            tokio::task::spawn_local(Rc::clone(&self).play(no));
            // Those of the new scene are the next to be free.
            tokio::task::yield_now().await;
        }
    }

    /// The clients have ended, so more scenes can be read back at a time.
    pub fn add_readers(&self) {
        self.readers.add_permits(READERS_AFTERWARDS - READERS);
    }

    /// One scene from the first request to the verdict.
    async fn play(self: Rc<Self>, no: u64) {
        let may_load = self.is_quiet() && !self.has_batch.replace(true);
        let scene = RefCell::new(Scene::draw(self.seed, no, may_load));
        if self.has_ledger.get() {
            let Scene { workload, rng } = &mut *scene.borrow_mut();
            workload.open_v1(rng);
            if self.level.get() >= Level::COMMERCE && rng.random_ratio(3, 4) {
                workload.open_commerce(rng);
            }
            if self.level.get() >= Level::CORRECTIONS {
                workload.open_corrections(rng);
            }
            if self.level.get() >= Level::TAX_RATES {
                workload.open_rates();
            }
            if self.level.get() >= Level::DEBTS {
                workload.open_debts();
            }
        }
        let client = |slot| self.client(&scene, slot);
        tokio::join!(client(0), client(1), client(2), client(3));
        self.read_back(&scene).await;
        if may_load {
            self.has_batch.set(false);
        }
        let mut shop = scene.into_inner().workload.shop;
        shop.disk_lost = self.fault_periods.has_lost_disk(self.now_us());
        let faults = self.fault_periods.storms() * LEADERS_A_STORM;
        let judged = tokio::task::spawn_blocking(move || (books::check(&shop, faults), shop)).await;
        let (report, shop) = judged.expect("the books can judge any shop");
        self.checked.borrow_mut().add(&report);
        self.told.borrow_mut().extend(feed::told(&shop));
        self.scenes.update(|scenes| scenes + 1);
        for wrong in report.wrong {
            let requests: Vec<String> = shop.history.iter().map(|record| line(&shop, record)).collect();
            let text = format!(
                "{}\n\nEvery request of scene {no}: [asked..told] in microseconds of the run, client, what, answer\n{}",
                wrong.text,
                requests.join("\n")
            );
            self.found.borrow_mut().push((Some(wrong.book), text));
        }
        self.open_scenes.update(|open| open - 1);
    }

    async fn client(&self, scene: &RefCell<Scene>, slot: usize) {
        let _is_busy = self.clients.acquire().await;
        let mut caller = Caller::new(&self.fronts, slot);
        while !self.stops.get() {
            let next = scene.borrow_mut().next(slot, self.is_quiet(), self.now_us());
            let Some(record) = next else { return };
            self.ask(&mut caller, scene, record).await;
            let is_behind = self.open_scenes.get() > UNREAD_MANY && self.is_calm();
            let most = if is_behind { THINK_BEHIND_MS_MAX } else { THINK_MS_MAX };
            let thinks_ms = rand::rng().random_range(0..=most);
            tokio::time::sleep(Duration::from_millis(thinks_ms)).await;
        }
    }

    /// Ends the holds. Then reads everything twice, each time from other pods, and again what was read while something was broken.
    async fn read_back(&self, scene: &RefCell<Scene>) {
        let _is_busy = self.readers.acquire().await;
        let mut caller = Caller::new(&self.fronts, 0);
        while scene.borrow_mut().workload.end_holds() {
            let next = || scene.borrow_mut().next(0, false, self.now_us());
            while let Some(record) = next() {
                self.ask(&mut caller, scene, record).await;
            }
        }
        let mut caller = Caller::new(&self.pods, 0);
        for is_first in [true, false] {
            scene.borrow_mut().workload.read_everything();
            loop {
                while !self.is_calm() {
                    tokio::time::sleep(CALM_POLL).await;
                }
                let next = scene.borrow_mut().next(0, false, self.now_us());
                let Some(record) = next else { break };
                caller.turn();
                self.ask(&mut caller, scene, record).await;
                let Scene { workload, .. } = &mut *scene.borrow_mut();
                if !workload.shop.history[record].last {
                    workload.again(record);
                } else if is_first {
                    self.known.borrow_mut().extend(known(&workload.shop, record));
                }
            }
            caller.turn();
        }
        let shop = &scene.borrow().workload.shop;
        let is_kept = |&no: &usize| {
            let Record { op, repeats, .. } = &shop.history[no];
            // A repeat of `/v1` may show its order or its account as it is now.
            repeats.is_none() && !(op.is_read() || op.is_load() || edits(op) || matches!(op, Op::V1(_)))
        };
        let kept = (0..shop.history.len()).rev().filter(is_kept).filter_map(|no| known(shop, no));
        self.known.borrow_mut().extend(kept.take(KEYS_KEPT));
    }

    /// Sends a request until its end is known.
    async fn ask(&self, caller: &mut Caller, scene: &RefCell<Scene>, no: usize) {
        let Record { op, call_us, last: is_last, .. } = scene.borrow().workload.shop.history[no].clone();
        let ask = ask(&scene.borrow().workload.shop, no);
        let patience = if op.is_load() { LOAD_WAIT } else { ATTEMPT_WAIT };
        let (mut is_uncertain, mut attempts) = (false, 0);
        let outcome = loop {
            attempts += 1;
            let heard = caller.ask(&ask, patience).await;
            let outcome = self.understand(&op, &ask, heard, (!is_last).then_some(call_us));
            is_uncertain |= outcome == Outcome::Unknown;
            match outcome {
                Outcome::Done(_) | Outcome::Refused(_) => break outcome,
                Outcome::Overloaded | Outcome::Unavailable
                    if !is_last && !is_uncertain && rand::rng().random_bool(0.5) =>
                {
                    break outcome;
                }
                Outcome::Overloaded | Outcome::Unavailable | Outcome::Unknown => {}
            }
            caller.turn();
            let again_ms = rand::rng().random_range(AGAIN_MS);
            tokio::time::sleep(Duration::from_millis(again_ms)).await;
        };
        let now_us = self.now_us();
        {
            let mut tally = self.tally.borrow_mut();
            tally.requests += 1;
            tally.slowest_ms = tally.slowest_ms.max((now_us - call_us) / 1_000);
        }
        let Scene { workload, rng } = &mut *scene.borrow_mut();
        let record = &mut workload.shop.history[no];
        record.attempts = attempts;
        record.calm = self.fault_periods.is_calm(call_us, now_us);
        record.connected = record.calm;
        // What is read while somebody is ill may be what a pod that was cut off still shows.
        record.last &= record.calm;
        workload.ended(no, outcome, now_us, rng);
    }

    /// What one attempt means. Those of clients count: since when they ask is `counts_from_us`. Whoever asks a pod
    /// itself, and no nginx, has to bear that it sheds.
    fn understand(
        &self,
        op: &Op,
        ask: &Ask,
        heard: Result<Kept, Broken>,
        counts_from_us: Option<u64>,
    ) -> Outcome {
        let (word, outcome) = match heard {
            Ok(Kept { status, body }) => {
                let code = json_field(&body, "code").filter(|_| status != 200).unwrap_or_default();
                let outcome = wire::outcome(op, status, &body).unwrap_or_else(|strange| {
                    self.found.borrow_mut().push((None, strange));
                    Outcome::Unknown
                });
                (format!("{status} {code}").trim_end().to_owned(), outcome)
            }
            // Nothing was sent, and so nothing done.
            Err(Broken::Refused) => (Broken::Refused.to_string(), Outcome::Unavailable),
            Err(broken) => (broken.to_string(), Outcome::Unknown),
        };
        if let Some(from_us) = counts_from_us {
            let now_us = self.now_us();
            let is_told = matches!(outcome, Outcome::Done(_) | Outcome::Refused(_));
            let mut tally = self.tally.borrow_mut();
            if !is_told && self.fronts != self.pods && !self.fault_periods.is_severe(from_us, now_us) {
                let (seconds, Ask { method, path, key, .. }) = (now_us / 1_000_000, ask);
                tally
                    .unexcused
                    .push(format!("at {seconds} s: {method} {path} was answered {word}, key {key:?}"));
            }
            tally.count(now_us, word, is_told);
        }
        outcome
    }
}

impl Scene {
    /// The scene of that number; with entities of a batch only if nobody else has them.
    fn draw(seed: u64, no: u64, may_load: bool) -> Self {
        let mut rng = StdRng::seed_from_u64(seed ^ no.wrapping_mul(0x9E37_79B9_7F4A_7C15));
        // Now and then everybody wants the same one.
        let is_hot = rng.random_ratio(1, 4);
        let plan = Plan {
            clients: 4,
            operations: rng.random_range(OPERATIONS),
            users: rng.random_range(1..5),
            items: if is_hot { 1 } else { rng.random_range(2..6) },
            batch: if may_load { rng.random_range(BATCH) } else { 0 },
            reloads: if may_load { rng.random_range(0..3) } else { 0 },
            plenty: rng.random_range(3..40),
            uses_v1: rng.random_ratio(2, 3),
        };
        let mut workload = Workload::new(plan, &mut rng);
        workload.shop.batch_before = may_load;
        Self { workload, rng }
    }

    fn next(&mut self, client: usize, quiet: bool, now_us: u64) -> Option<usize> {
        self.workload.next(client, quiet, now_us, &mut self.rng)
    }
}

/// The request of a record, under its key.
fn ask(shop: &Shop, record: usize) -> Ask {
    let record = &shop.history[record];
    let (method, path) = wire::request(&record.op);
    Ask {
        method,
        path,
        key: Some(format!("{:032x}", shop.keys[record.key].id.0)),
        body: wire::body(&record.op),
    }
}

fn line(shop: &Shop, record: &Record) -> String {
    let last = if record.last { " (last read)" } else { "" };
    format!("  {record} key {:032x}{last}", shop.keys[record.key].id.0)
}

/// What a record was answered, if that must still be so at the end of the run. What a batch made is left out, for
/// another scene has it by then.
fn known(shop: &Shop, no: usize) -> Option<Known> {
    let record = &shop.history[no];
    let Some(Outcome::Done(answer)) = &record.outcome else { return None };
    let (op, answer, told_us) = (record.op.clone(), answer.clone(), record.ret_us?);
    (!record.target.batch).then(|| Known { op, ask: ask(shop, no), answer, told_us })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scene_is_the_same_again_and_has_a_batch_only_if_it_may() {
        for (no, may_load) in (0..20).zip([true, false].into_iter().cycle()) {
            let draw = || format!("{:?}", Scene::draw(5, no, may_load).workload);
            assert_eq!(draw(), draw());
            assert_eq!(draw().contains("LoadItems"), may_load);
        }
    }
}
