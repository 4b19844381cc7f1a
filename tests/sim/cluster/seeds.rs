//! Runs many seeds in parallel, and reports their totals and failures.

use crate::run::{Ran, run};
use crate::setting::{MATRIX, Setting, cases, settings, talks};
use kassa_histories::findings::Report;
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Mutex, Once};
use std::time::{Duration, Instant};

/// Seeds of a plain `cargo test`.
const SEEDS_DEFAULT: u64 = 20;
/// A run of at least this many seeds has to exercise every feature.
const SEEDS_FOR_COVERAGE: u64 = 60;
/// The first seed for the configurations of [`MATRIX`]. It is high, so that they do not repeat the default seeds.
const FIRST_EACH: u64 = 10_000;
/// A run stops after this many failed seeds, since more would mostly show the same bug. `FAILURES=n`
/// overrides it.
const FAILURES_MAX: u64 = 5;
/// A deliberate bug (`BREAK=name`) must be found within this many seeds.
const BREAK_SEEDS_DEFAULT: u64 = 2_000;

thread_local! {
    static PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Installs a hook that stores the panic message of a seed's thread, so that it is reported as that seed's
/// failure.
fn note_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let usual = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            if std::thread::current().name() == Some("seed") {
                PANIC.with(|note| *note.borrow_mut() = Some(info.to_string()));
            } else {
                usual(info);
            }
        }));
    });
}

fn run_caught(seed: u64, setting: &Setting, talks: bool) -> Result<Ran, String> {
    catch_unwind(AssertUnwindSafe(|| run(seed, setting, talks))).unwrap_or_else(|_| {
        let note = PANIC.with(|note| note.borrow_mut().take());
        Err(note.unwrap_or_else(|| "panicked".to_owned()))
    })
}

fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name} is a number, not {text:?}")))
}

/// A seed takes a few seconds. One that exceeds this limit is looping inside a step of a node, and only ending
/// the process can stop it. The process must also have used this much processor time since the seed began,
/// because a busy machine can starve a seed for minutes.
const SPINS_AFTER_S: u64 = 120;

/// The processor time of all threads of this process.
fn processor_time_s() -> u64 {
    rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime).tv_sec.unsigned_abs()
}

/// The seeds under way, each with the time and the [`processor_time_s`] at which it began.
#[derive(Default)]
struct Running(Mutex<std::collections::BTreeMap<u64, (Instant, u64)>>);

impl Running {
    fn begin(&self, seed: u64) -> Instant {
        let now = Instant::now();
        self.0.lock().expect("no panic under it").insert(seed, (now, processor_time_s()));
        now
    }

    fn end(&self, seed: u64) {
        self.0.lock().expect("no panic under it").remove(&seed);
    }

    /// Exits the process if a seed runs for too long. Returns when the channel `done` closes.
    fn watch(&self, setting: &Setting, done: &Receiver<()>) {
        while done.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
            let running = self.0.lock().expect("no panic under it");
            let spins = running.iter().find(|(_, (began, used_s))| {
                began.elapsed().as_secs() > SPINS_AFTER_S && processor_time_s() > used_s + SPINS_AFTER_S
            });
            if let Some((seed, _)) = spins {
                eprintln!("\nseed {seed}: spins\n  again: {}", again(*seed, setting));
                std::process::exit(101);
            }
        }
    }
}

/// Sums over all seeds.
#[derive(Default)]
struct Totals {
    seeds: u64,
    checked: Report,
    faults: u64,
    unsynced_crashes: u64,
    frames: u64,
    copies: u64,
    quieted: u64,
    reads_settled: u64,
    replaced_disks: u64,
    lost_zones: u64,
    zones_lost_in_moves: u64,
    sales_without_a_zone: u64,
    absences: u64,
    upgrades: u64,
    feed_events: u64,
    audits: u64,
    restores: u64,
    trims: u64,
    events: u64,
    /// The sum of all seeds' [traces](crate::counts::Counts::trace), which are hashes of their events and
    /// answers.
    trace: u64,
    virtual_us: u64,
    slowest: (u128, u64),
}

impl Totals {
    fn add(&mut self, seed: u64, ran: &Ran, took_ms: u128) {
        self.seeds += 1;
        self.checked.add(&ran.report);
        self.faults += ran.counts.faults;
        self.unsynced_crashes += ran.counts.unsynced_crashes;
        self.frames += ran.counts.frames;
        self.copies += ran.counts.copies;
        self.quieted += ran.counts.quieted;
        self.reads_settled += ran.counts.reads_settled;
        self.replaced_disks += u64::from(ran.counts.replaced_disks);
        self.lost_zones += ran.counts.lost_zones;
        self.zones_lost_in_moves += ran.counts.zones_lost_in_moves;
        self.sales_without_a_zone += ran.counts.sales_without_a_zone;
        self.absences += ran.counts.absences;
        self.upgrades += u64::from(ran.counts.is_upgraded);
        self.feed_events += ran.counts.feed_events;
        self.audits += ran.counts.audits;
        self.restores += ran.counts.restores;
        self.trims += u64::from(ran.counts.trimmed_bytes > 0);
        self.events += ran.counts.events;
        self.trace = self.trace.wrapping_add(ran.counts.trace);
        self.virtual_us += ran.virtual_us;
        self.slowest = self.slowest.max((took_ms, seed));
    }

    fn print(&self) {
        println!(
            "{} seeds, {} s of virtual time: {} operations, {} checkouts answered, {} effects of /v1 ({} expiries), {} refusals, {} repeats, \
             {} faults, {} crashes with several rounds unsynced, {} frames, {} copies of shards, {} followers gone quiet, {} reads settled by a quorum, \
             {} disks replaced, {} zones destroyed ({} in a joint move), {} sales without a zone, {} recoveries without a pod, {} levels raised, {} events of the feed, {} audits, {} restores, {} trims, {} events with trace {:016x}; {} histories checked \
             ({} undecided), {} sums; slowest seed {} took {} ms",
            self.seeds,
            self.virtual_us / 1_000_000,
            self.checked.operations,
            self.checked.charged,
            self.checked.effects,
            self.checked.expiries,
            self.checked.refused,
            self.checked.repeats,
            self.faults,
            self.unsynced_crashes,
            self.frames,
            self.copies,
            self.quieted,
            self.reads_settled,
            self.replaced_disks,
            self.lost_zones,
            self.zones_lost_in_moves,
            self.sales_without_a_zone,
            self.absences,
            self.upgrades,
            self.feed_events,
            self.audits,
            self.restores,
            self.trims,
            self.events,
            self.trace,
            self.checked.histories,
            self.checked.undecided,
            self.checked.sums,
            self.slowest.1,
            self.slowest.0
        );
        if !self.checked.commerce.is_empty() {
            println!("from cluster level 3 on: {:?}", self.checked.commerce);
        }
    }

    /// Asserts that the seeds exercised each feature often enough, since a run that does nothing also passes.
    fn assert_enough(&self, setting: &Setting) {
        assert!(self.checked.operations > self.seeds * 100, "hardly an operation");
        assert!(self.checked.charged > self.seeds * 10, "hardly a checkout");
        assert!(self.checked.refused > self.seeds, "hardly a refusal");
        assert!(self.checked.repeats > self.seeds, "hardly a repeat");
        assert!(self.faults > self.seeds, "hardly a fault");
        assert!(self.unsynced_crashes * 20 > self.seeds, "hardly a crash with several rounds unsynced");
        if setting.has_copies() {
            assert!(self.copies * 4 > self.seeds, "hardly a copy of a shard");
            assert!(self.quieted > self.seeds * 10, "hardly a quiet shard");
        }
        if setting.reads_by_quorum() {
            assert!(self.reads_settled > self.seeds * 10, "hardly a read of a quorum");
        }
        assert!(self.checked.sums > self.seeds || !setting.has_sums(), "hardly a sum");
        if setting.has_commerce() {
            assert!(self.checked.commerce.contains_key("shipment"), "no seed reaches cluster level 3");
            for (name, count) in &self.checked.commerce {
                // Few seeds have an open hold, a shipment or a refund at the moment of an upgrade.
                let is_rare = matches!(*name, "change_of_older_hold" | "correction_across_upgrade");
                let seeds_for_one = if is_rare { 500 } else { 30 };
                assert!(*count >= self.seeds / seeds_for_one, "hardly a {name}");
            }
        }
        if setting.replaces_disks() {
            assert!(self.replaced_disks * 40 > self.seeds, "hardly a lost disk");
        }
        if setting.is_free() {
            assert!(self.lost_zones.min(self.sales_without_a_zone) >= self.seeds / 250, "hardly a lost zone");
            assert!(self.absences * 10 > self.seeds, "hardly a recovery without a pod");
        }
        if setting.has_ledger() {
            assert!(self.checked.effects > self.seeds * 10, "hardly a write of /v1");
            assert!(self.checked.expiries * 4 > self.seeds, "hardly an expiry");
            assert!(
                self.feed_events > self.seeds * 30 && self.audits > self.seeds * 2,
                "hardly an event or an audit"
            );
            assert!(self.restores > self.seeds, "hardly a restore");
        }
        assert!(self.upgrades * 10 > self.seeds, "hardly an upgrade");
        assert!(self.checked.undecided * 200 <= self.checked.histories, "too many histories undecided");
    }
}

struct Found {
    seed: u64,
    what: String,
}

fn run_seeds(setting: &Setting, first: u64, count: u64, failures_max: u64) -> (Totals, Vec<Found>) {
    note_panics();
    let next = AtomicU64::new(first);
    let shared = Mutex::new((Totals::default(), Vec::new()));
    let running = Running::default();
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        let (working, done) = channel();
        scope.spawn(|| running.watch(setting, &{ done }));
        for _ in 0..threads {
            let working = working.clone();
            let work = || {
                let _working = working;
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= first + count
                        || shared.lock().expect("no panic under it").1.len() as u64 >= failures_max
                    {
                        return;
                    }
                    let began = running.begin(seed);
                    let ran = run_caught(seed, setting, false);
                    running.end(seed);
                    let mut shared = shared.lock().expect("no panic under it");
                    match ran {
                        Ok(ran) => shared.0.add(seed, &ran, began.elapsed().as_millis()),
                        Err(what) => {
                            eprintln!("seed {seed} fails");
                            shared.1.push(Found { seed, what });
                        }
                    }
                }
            };
            std::thread::Builder::new().name("seed".into()).spawn_scoped(scope, work).expect("a thread");
        }
    });
    let (totals, mut found) = shared.into_inner().expect("no panic under it");
    found.sort_by_key(|found| found.seed);
    (totals, found)
}

fn again(seed: u64, setting: &Setting) -> String {
    format!("{setting}SEED={seed} TALK=1 cargo test --test sim seeds_hold")
}

fn complain(found: &[Found], setting: &Setting) -> ! {
    for Found { seed, what } in found {
        println!("\nseed {seed}: {what}\n  again: {}", again(*seed, setting));
    }
    panic!("{} of the seeds failed, the first is {}", found.len(), found[0].seed);
}

/// Runs seeds until one fails because of the deliberate bug `name`.
fn find_break(name: &str, setting: &Setting, first: u64) {
    let (totals, found) = run_seeds(setting, first, number("SEEDS").unwrap_or(BREAK_SEEDS_DEFAULT), 1);
    let is_met = kassa_protocols::breaks::met() || kassa_storage::breaks::met();
    assert!(is_met, "there is no break called {name}, or no seed ever comes to it");
    let Some(Found { seed, what }) = found.first() else {
        panic!("{name} was not noticed in {} seeds", totals.seeds);
    };
    println!("{name}: noticed after {} seeds, by seed {seed}: {what}", totals.seeds + 1);
}

fn hold(setting: &Setting, first: u64, count: u64) {
    let failures = number("FAILURES").unwrap_or(FAILURES_MAX);
    let (totals, found) = run_seeds(setting, first, count, failures);
    print!("{setting}");
    totals.print();
    if !found.is_empty() {
        complain(&found, setting);
    }
    if totals.seeds >= SEEDS_FOR_COVERAGE {
        totals.assert_enough(setting);
    }
}

#[test]
fn seeds_hold() {
    let settings = settings();
    if let Some(seed) = number("SEED") {
        note_panics();
        for setting in settings {
            let thread = std::thread::Builder::new().name("seed".into());
            let caught = {
                let setting = setting.clone();
                move || run_caught(seed, &setting, talks())
            };
            match thread.spawn(caught).expect("a thread").join().expect("caught") {
                Ok(ran) => println!("{setting}seed {seed} holds: {ran:?}"),
                Err(what) => complain(&[Found { seed, what }], &setting),
            }
        }
        return;
    }
    let first = number("FIRST").unwrap_or(0);
    if let Ok(name) = std::env::var("BREAK") {
        find_break(&name, &settings[0], first);
        return;
    }
    for setting in &settings {
        hold(setting, first, number("SEEDS").unwrap_or(SEEDS_DEFAULT));
    }
}

#[test]
fn seeds_hold_in_every_configuration() {
    for (text, first) in MATRIX.iter().zip((FIRST_EACH..).step_by(100)) {
        hold(&Setting::parse(text), first, cases(1, 3));
    }
}

#[test]
fn a_seed_replays_to_the_last_event() {
    for seed in [3, 14] {
        let again = || run(seed, &Setting::default(), false).expect("a seed that holds").counts;
        assert_eq!(again(), again());
    }
}
