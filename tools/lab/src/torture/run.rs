//! One run: the faults at their times, the load through all of it, and what must hold when the last fault is over:
//! all is well again soon, whatever was known is still so, every pod says the same, and every disk is whole.

use super::cluster::Cluster;
use super::disk::{REFILLED_WITHIN, kassa};
use super::fault_periods::FaultPeriods;
use super::ledger::{self, Follower};
use super::load::{Known, Load};
use super::report::{Finding, Part, Report};
use super::schedule::{Fault, Kind, MORE_PODS, lines, schedule};
use super::{TortureArgs, timeline};
use crate::http::Target;
use crate::{crowd, status, wire};
use anyhow::Context;
use clap::ValueEnum;
use indicatif::{ProgressBar, ProgressStyle};
use kassa_contract::level::Level;
use kassa_contract::request::Outcome;
use kassa_histories::findings::Book;
use kassa_protocols::collect::CollectTree;
use kassa_supervisor::prepared::{Prepare, Wanted};
use kassa_terminal::exit::say;
use kassa_terminal::{fail, print};
use std::cell::Cell;
use std::rc::Rc;
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinHandle;

/// A cluster on one machine starts within that.
const START_WITHIN: Duration = Duration::from_secs(30);
/// How often the bar moves, and it is looked at what was found.
const TICK: Duration = Duration::from_millis(100);
/// The rate that is shown meanwhile is of so long.
const SHOWN_US: u64 = 3_000_000;
/// Findings that are kept in files of their own.
const EVIDENCE_MAX: usize = 10;
/// After the last fault every pod is ready within that, every request ends, throughput is back, and then,
/// once the load has stopped, nothing is in flight any more.
const PROGRESS_WITHIN: Duration = Duration::from_secs(10);
/// Pods that are not wanted any more have given away their data within that.
const SETTLED_WITHIN: Duration = Duration::from_secs(60);
/// Throughput counts as back at this share of what it was before the first fault: what has not recovered answers
/// next to nothing, and the machine may have become busy with other things meanwhile.
const BACK: (u64, u64) = (1, 10);
/// What was finished only has to be read back: some of it within any so long, however slow the machine.
const READ_STALLS_AFTER: Duration = Duration::from_secs(20);
/// Asked again at the end, of every pod: this many of what is known.
const KNOWN_MAX: usize = 10_000;
/// Clients at once that ask again.
const CLIENTS: usize = 16;
/// Keys are kept for ten minutes; those that are about to expire are left alone.
const KEY_AGE_US_MAX: u64 = 8 * 60 * 1_000_000;
/// Of the histories, at most one in so many may be too tangled to be decided.
const UNDECIDED: u64 = 50;

struct Run<'a> {
    args: &'a TortureArgs,
    cluster: Rc<Cluster>,
    load: Rc<Load>,
    follower: Rc<Follower>,
    following: JoinHandle<Result<bool, String>>,
    faults: Vec<Fault>,
    bar: ProgressBar,
    interrupted: Rc<Cell<bool>>,
    report: Report,
}

/// Runs the torture to its end.
///
/// # Errors
/// Where the cluster cannot be started, or not be looked at in the end.
pub async fn run(args: &TortureArgs, prepare: Prepare) -> anyhow::Result<Report> {
    let interrupted = Rc::new(Cell::new(false));
    for kind in [SignalKind::interrupt(), SignalKind::terminate()] {
        let mut signal = signal(kind).context("cannot listen for signals")?;
        let interrupted = Rc::clone(&interrupted);
        tokio::task::spawn_local(async move { interrupted.set(signal.recv().await.is_some()) });
    }
    let TortureArgs { pods, http_port, nginx, data, config, tls, .. } = args.clone();
    let scales = args.faults.is_empty() || args.faults.contains(&Kind::Scale);
    let room = if scales { pods + MORE_PODS } else { pods };
    let prepared = prepare(Wanted { pods, room, http_port, nginx, data, config, tls }).await?;
    let cluster = Rc::new(Cluster::start(prepared));
    cluster.ready(START_WITHIN).await.map_err(fail::impossible)?;

    // Short enough to be typed.
    let drawn = || xxhash_rust::xxh3::xxh3_64(crowd::run_word().as_bytes()) % 1_000_000;
    let seed = args.seed.unwrap_or_else(drawn);
    let mut kinds =
        if args.faults.is_empty() { Kind::value_variants().to_vec() } else { args.faults.clone() };
    kinds.retain(|&kind| kind != Kind::Nginx || cluster.has_nginx());
    let length_ms = millis(Duration::from_secs_f64(args.minutes * 60.0));
    let faults = schedule(seed, &kinds, length_ms, pods);
    let bar = if args.json { ProgressBar::hidden() } else { ProgressBar::new(length_ms / 1_000) };
    if let Ok(style) = ProgressStyle::with_template("{pos:>4}/{len} s {bar:20} {wide_msg}") {
        bar.set_style(style);
    }
    let report = Report {
        seed,
        again: args.again(seed),
        data: cluster.data.display().to_string(),
        behind_nginx: cluster.has_nginx(),
        pods,
        ..Report::default()
    };
    if !args.json {
        let how = if report.behind_nginx { "behind nginx" } else { "without an nginx: that fault is off" };
        print::line(&format!(
            "torture - seed {seed}: {pods} pods {how}, {} clients, {} faults in {} min, data in {}\n{}",
            args.clients,
            faults.len(),
            args.minutes,
            report.data,
            lines(&faults)
        ));
    }
    let (fronts, clients) = (cluster.fronts.clone(), usize::from(args.clients));
    let fault_periods = FaultPeriods::new(faults.clone());
    let load = Rc::new(Load::new(seed, fronts, cluster.pods.clone(), clients, fault_periods));
    tokio::task::spawn_local(Rc::clone(&load).run());
    tokio::task::spawn_local(watch(Rc::clone(&cluster), Rc::clone(&load)));
    tokio::task::spawn_local(follow_level(cluster.operators[0].clone(), Rc::clone(&load)));
    if scales {
        tokio::task::spawn_local(Rc::clone(&cluster).follow_size());
    }
    let follower = Rc::new(Follower::default());
    let (reader, fronts, shared) = (Rc::clone(&follower), cluster.fronts.clone(), Rc::clone(&load));
    let following = tokio::task::spawn_local(async move { reader.follow(&fronts, &shared.has_ledger).await });
    let mut run = Run { args, cluster, load, follower, following, faults, bar, interrupted, report };
    run.lead(length_ms).await;
    run.finish().await
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Lets clients use the writes of each cluster level, once the cluster has that level.
async fn follow_level(operators: Target, load: Rc<Load>) {
    while load.level.get() < Level::HIGHEST {
        if let Ok(status) = status::of(&operators).await {
            load.level.set(status.level);
        }
        tokio::time::sleep(TICK).await;
    }
}

/// Says that it is clear again once no fault is active and every pod is ready.
async fn watch(cluster: Rc<Cluster>, load: Rc<Load>) {
    loop {
        let is_over = load.fault_periods.is_broken() && cluster.is_well();
        if is_over && cluster.ready(TICK).await.is_ok() && cluster.is_well() {
            load.fault_periods.clears(load.now_us());
        }
        tokio::time::sleep(TICK).await;
    }
}

impl Run<'_> {
    /// Breaks and mends as the schedule says, until its end or the first finding.
    async fn lead(&mut self, length_ms: u64) {
        let moments =
            |fault: &Fault| [(fault.from_ms, true, fault.clone()), (fault.to_ms, false, fault.clone())];
        let mut moments: Vec<(u64, bool, Fault)> = self.faults.iter().flat_map(moments).collect();
        moments.sort_by_key(|(at_ms, begins, _)| (*at_ms, *begins));
        for (at_ms, begins, fault) in moments {
            if !self.until(at_ms).await {
                return;
            }
            if begins {
                if fault.breaks() {
                    let severe = fault.majority || fault.kind == Kind::Nginx;
                    self.load.fault_periods.breaks(self.load.now_us(), severe, &fault.ill);
                }
                self.cluster.begin(&fault).await;
            } else {
                self.cluster.end(&fault).await;
            }
        }
        self.until(length_ms).await;
    }

    /// Lets the load go on until that moment; false if the run has to end before.
    async fn until(&mut self, at_ms: u64) -> bool {
        loop {
            let now_ms = self.load.now_us() / 1_000;
            if self.is_over() {
                return false;
            }
            if now_ms >= at_ms {
                return true;
            }
            self.bar.set_position(now_ms / 1_000);
            let (now_us, histories) = (self.load.now_us(), self.load.checked.borrow().histories);
            let rate = self.load.tally.borrow().rate(now_us.saturating_sub(SHOWN_US), now_us);
            let (shown, wrong) = (self.cluster.shown(), self.report.findings.len());
            self.bar.set_message(format!("{shown} · {rate}/s · {histories} histories right, {wrong} wrong"));
            tokio::time::sleep(TICK.min(Duration::from_millis(at_ms - now_ms))).await;
        }
    }

    /// Takes in what was found meanwhile. Whether the run ends here: interrupted, or with something found.
    fn is_over(&mut self) -> bool {
        let ends: Vec<String> = self.cluster.ends.borrow_mut().drain(..).collect();
        for what in ends {
            self.load.fault_periods.breaks(self.load.now_us(), true, &[]);
            self.found(Part::Processes, &what);
        }
        let found = self.load.found.take();
        found.iter().for_each(|(book, text)| self.found(book.map_or(Part::Answers, Part::Book), text));
        self.interrupted.get() || !(self.report.findings.is_empty() || self.args.keep_going)
    }

    fn found(&mut self, part: Part, text: &str) {
        let at_ms = self.load.now_us() / 1_000;
        let what = text.lines().next().unwrap_or_default().to_owned();
        if !self.args.json {
            self.bar.suspend(|| say(&format!("found after {} s: {what}", at_ms / 1_000)));
        }
        let during = self.cluster.shown();
        let number = self.report.findings.len() + 1;
        let file = self.cluster.data.join(format!("evidence-{number}.txt"));
        let evidence = (number <= EVIDENCE_MAX).then(|| {
            let begun = self.faults.partition_point(|fault| fault.from_ms <= at_ms);
            let Report { again, data, .. } = &self.report;
            let text = format!(
                "{text}\n\nFound after {at_ms} ms ({during}). Again: {again}\nWhat the pods said is in {data}/pod-N/log.\n\nWhat was broken when:\n{}\n",
                lines(&self.faults[..begun])
            );
            if let Err(error) = std::fs::write(&file, text) {
                say(&format!("cannot write {}: {error}", file.display()));
            }
            file.display().to_string()
        });
        let book = if let Part::Book(book) = part { Some(book) } else { None };
        self.report.findings.push(Finding { part: part.word(), book, at_ms, during, what, evidence });
    }

    async fn finish(mut self) -> anyhow::Result<Report> {
        let healed_us = self.load.now_us();
        if !self.is_over()
            && let Err(why) = self.settle(healed_us).await
        {
            self.found(Part::Progress, &why);
        }
        if !self.is_over() {
            self.check_ledger().await;
            self.ask_again().await;
        }
        self.following.abort();
        self.load.stops.set(true);
        self.report.tally = self.load.tally.take();
        let stopped = self.cluster.stop().await;
        if !self.is_over() {
            self.note(Part::Processes, stopped);
            self.bar.set_message("looking at the disks");
            self.note(
                Part::Disks,
                kassa(&["check", &self.report.data.clone()]).await.map_err(|error| format!("{error:#}")),
            );
            self.report.checked.disks = u64::from(self.args.pods);
            let (undecided, histories) = {
                let checked = self.load.checked.borrow();
                (checked.undecided, checked.histories)
            };
            if undecided * UNDECIDED > histories {
                self.found(
                    Part::Checks,
                    &format!("{undecided} of {histories} histories are too tangled to be decided"),
                );
            }
            let errors = std::mem::take(&mut self.report.tally.unexcused);
            if !errors.is_empty() {
                let (count, all) = (errors.len(), errors.join("\n  "));
                let what = "errors while at most one pod was ill and nginx was well";
                self.found(Part::Answers, &format!("clients saw {count} {what}:\n  {all}"));
            }
            self.report.tally.unexcused = errors;
            self.report.complete = true;
        }
        self.bar.finish_and_clear();
        let mut report = self.report;
        report.faults = self.faults;
        report.faults.retain(|fault| fault.from_ms * 1_000 < healed_us);
        (report.checked.scenes, report.checked.histories) =
            (self.load.scenes.get(), self.load.checked.take());
        report.good = report.complete && report.findings.is_empty();
        report.inconsistencies = report.books().into_iter().collect_tree();
        let page = self.cluster.data.join("torture.html");
        std::fs::write(&page, timeline::page(&report))
            .with_context(|| format!("cannot write {}", page.display()))?;
        Ok(report)
    }

    fn note(&mut self, part: Part, done: Result<(), String>) {
        if let Err(why) = done {
            self.found(part, &why);
        }
    }

    /// Everybody ready, throughput back, every request ended, every scene read back, nothing in flight.
    async fn settle(&mut self, healed_us: u64) -> Result<(), String> {
        self.bar.set_message("the faults are over; all must be well soon");
        // The last fault may have been a lost disk.
        let within = if self.cluster.refilling.get() { REFILLED_WITHIN } else { PROGRESS_WITHIN };
        let began = Instant::now();
        let ready = self.cluster.ready(within).await;
        ready.map_err(|why| format!("{} s after the last fault {why}", within.as_secs()))?;
        self.report.after_the_faults.ready_after_ms = Some(millis(began.elapsed()));
        if !self.until(healed_us / 1_000 + millis(PROGRESS_WITHIN)).await {
            return Ok(());
        }
        let after = &mut self.report.after_the_faults;
        let first_us = self.faults.first().map_or(healed_us, |fault| fault.from_ms * 1_000);
        {
            let tally = self.load.tally.borrow();
            // The first second is taken up with the first users and items.
            after.answers_per_second_before = tally.rate(1_000_000, first_us);
            after.answers_per_second_after = tally.rate(healed_us, self.load.now_us());
            let wanted = after.answers_per_second_before * BACK.0 / BACK.1;
            after.throughput_back_after_s = tally.back_after_s(healed_us, wanted);
        }
        if after.throughput_back_after_s.is_none() {
            let (now, before) = (after.answers_per_second_after, after.answers_per_second_before);
            return Err(format!("{now} answers a second after the faults, {before} before them"));
        }

        self.bar.set_message("waiting until no data moves");
        let settled = self.cluster.settled(SETTLED_WITHIN).await;
        let after = &mut self.report.after_the_faults;
        after.no_data_moves_after_ms = Some(settled?);

        self.load.stops.set(true);
        let (stops, clients) = (Instant::now(), u32::from(self.args.clients));
        if tokio::time::timeout(PROGRESS_WITHIN, self.load.clients.acquire_many(clients)).await.is_err() {
            let stuck = usize::from(self.args.clients) - self.load.clients.available_permits();
            return Err(format!(
                "{stuck} requests have no end {} s after they were the last",
                PROGRESS_WITHIN.as_secs()
            ));
        }
        after.requests_end_after_ms = Some(millis(stops.elapsed()));
        self.load.add_readers();
        let (mut open, mut last_read) = (self.load.open_scenes.get(), Instant::now());
        while open > 0 && !self.is_over() {
            self.bar.set_message(format!("{open} scenes are still to be read back and judged"));
            tokio::time::sleep(TICK).await;
            if open != self.load.open_scenes.get() {
                (open, last_read) = (self.load.open_scenes.get(), Instant::now());
            } else if last_read.elapsed() > READ_STALLS_AFTER {
                let seconds = READ_STALLS_AFTER.as_secs();
                return Err(format!("none of {open} scenes could be read back for {seconds} s"));
            }
        }
        let quiet = Instant::now();
        loop {
            let open = in_flight(&self.cluster.operators).await;
            if open.is_empty() {
                self.report.after_the_faults.nothing_in_flight_after_ms = Some(millis(quiet.elapsed()));
                return Ok(());
            }
            if quiet.elapsed() > PROGRESS_WITHIN {
                return Err(format!("never comes to rest: {}", open.join(", ")));
            }
            tokio::time::sleep(TICK).await;
        }
    }

    async fn check_ledger(&mut self) {
        self.bar.set_message("reading the feed to its end, and auditing the books");
        self.follower.is_closing.set(true);
        match tokio::time::timeout(SETTLED_WITHIN, &mut self.following).await {
            Ok(Ok(Ok(true))) => {}
            Ok(Ok(Ok(false))) => return,
            Ok(Ok(Err(why))) => return self.found(Part::Ledger, &why),
            Ok(Err(_)) | Err(_) => return self.found(Part::Progress, "the feed cannot be read to its end"),
        }
        let mirror = self.follower.mirror.take();
        self.report.checked.events = mirror.events();
        for wrong in mirror.compare(&self.load.told.take(), true) {
            self.found(Part::Book(wrong.book), &wrong.text);
        }
        self.note(Part::Ledger, ledger::audit(&self.cluster.operators[0].clone()).await);
    }

    /// Asks everything again that is known, of every pod.
    async fn ask_again(&mut self) {
        let now_us = self.load.now_us();
        let mut known = self.load.known.take();
        known.retain(|known| known.op.is_read() || now_us < known.told_us + KEY_AGE_US_MAX);
        // Users and items first: they are what sums are made of.
        let (mut picked, orders): (Vec<Known>, Vec<Known>) =
            known.into_iter().partition(|known| known.op.order().is_none());
        picked = thin(picked, KNOWN_MAX);
        picked.extend(thin(orders, KNOWN_MAX - picked.len()));
        self.bar.set_message(format!("asking {} things again", picked.len()));
        for pod in self.cluster.pods.clone() {
            let asks = picked.iter().map(|known| known.ask.clone()).collect();
            let told = crowd::ask_all(std::slice::from_ref(&pod), CLIENTS, asks, |_| {}).await;
            for (Known { op, ask, answer, told_us }, told) in picked.iter().zip(told) {
                self.report.checked.asked_again += 1;
                let now = told.and_then(|now| wire::outcome(op, now.status, &now.body));
                if now != Ok(Outcome::Done(answer.clone())) {
                    let (url, key) = (pod.url(), &ask.key);
                    let text = format!(
                        "{url} says otherwise than before of {op:?}\n  key {key:?}, at {told_us} µs: {answer:?}\n  now: {now:?}"
                    );
                    self.found(Part::Book(Book::of(op, true)), &text);
                }
            }
        }
    }
}

/// At most so many, spread over all.
fn thin(all: Vec<Known>, most: usize) -> Vec<Known> {
    let step = all.len().div_ceil(most.max(1)).max(1);
    all.into_iter().step_by(step).take(most).collect()
}

/// What is still open on some pod.
async fn in_flight(operators: &[Target]) -> Vec<String> {
    let mut open = Vec::new();
    for target in operators {
        let url = target.url();
        let status = match status::of(target).await {
            Ok(status) => status,
            Err(why) => {
                open.push(format!("{url} does not tell its status: {why}"));
                continue;
            }
        };
        let shards: u64 = status.shards.iter().map(|shard| shard.open).sum();
        let (requests, checkouts, unfinished) = (status.requests, status.checkouts, status.unfinished);
        if requests + checkouts + unfinished + shards > 0 {
            open.push(format!(
                "{url} has {requests} requests, {checkouts} checkouts, {unfinished} unfinished charges, and {shards} open in shards"
            ));
        }
        open.extend(status.not_ready);
    }
    open
}
