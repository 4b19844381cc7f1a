//! The load: a closed loop, in which each client sends, waits for the answer and sends again, or an open one, in
//! which requests are due at moments that do not depend on any answer.
//!
//! All clients share one thread, so what they count needs no lock, and the load generator takes no more of the
//! machine than it must.
//!
//! In the open loop, latency is counted from when a request was *due*. If it was sent later, because every
//! connection that is allowed was waiting for an answer, that wait is part of it, as it is for a customer: this is
//! how a stall of the server shows in the percentiles in proportion to how many it would have kept waiting (G. Tene,
//! "How not to measure latency", 2013, calls the lack of it coordinated omission).

use super::chance::Chance;
use super::client::{Client, Run};
use super::load::Load;
use super::merge::Merger;
use super::open_loop;
use super::shop::Shop;
use super::tally::Tally;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Semaphore;
use tokio::task::{JoinSet, LocalSet};
use tokio::time::{MissedTickBehavior, timeout_at};

/// How often the caller may look.
const WATCH_EVERY: Duration = Duration::from_millis(100);
/// Requests of an open loop that were due and never sent are counted under this code, among the errors.
pub const NEVER_SENT: &str = "never_sent";

/// Runs the load and returns what was counted; `watch` is called ten times a second meanwhile.
///
/// # Errors
/// Where the system gives no timer.
pub async fn run(shop: &Rc<Shop>, load: &Load, mut watch: impl FnMut(&Tally)) -> anyhow::Result<Tally> {
    let tasks = LocalSet::new();
    let run = Rc::new(Run {
        shop: Rc::clone(shop),
        load: load.clone(),
        chance: RefCell::new(Chance::new(load)?),
        next_order: Cell::new(0),
        merger: load.merge.map(|orders| Merger::start(&tasks, shop, load.clients(), orders.into())),
        tally: RefCell::new(Tally::new(load)?),
        is_over: Cell::new(false),
    });
    let until = run.tally.borrow().until;
    let requests = async {
        match load.rate {
            None => closed(&run, until).await,
            Some(rate) => open(&run, rate, until).await?,
        }
        anyhow::Ok(())
    };
    let watched = async {
        tokio::pin!(requests);
        let mut term = load.ends_on_term.then(|| signal(SignalKind::terminate())).transpose()?;
        let mut ticks = tokio::time::interval(WATCH_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                done = &mut requests => return done,
                _ = ticks.tick() => {
                    let mut tally = run.tally.borrow_mut();
                    tally.turn(Instant::now());
                    watch(&tally);
                }
                _ = async { term.as_mut()?.recv().await }, if load.ends_on_term => run.is_over.set(true),
            }
        }
    };
    tasks.run_until(watched).await?;
    let run = Rc::into_inner(run).expect("all clients have ended");
    let mut tally = run.tally.into_inner();
    tally.close(Instant::now());
    Ok(tally)
}

async fn closed(run: &Rc<Run>, until: Instant) {
    let mut clients = JoinSet::new();
    for target in run.shop.targets.iter().cycle().take(run.load.clients()) {
        let (run, mut client) = (Rc::clone(run), Client::new(target));
        clients.spawn_local(async move {
            while let now = Instant::now()
                && now < until
                && !run.is_over.get()
            {
                client.act(&run, now).await;
            }
        });
    }
    while clients.join_next().await.is_some() {}
}

/// Sends what is due as soon as fewer are on their way than may be.
async fn open(run: &Rc<Run>, rate: f64, until: Instant) -> anyhow::Result<()> {
    let mut arrivals = open_loop::arrivals(rate, Instant::now(), until)?;
    let mut clients = JoinSet::new();
    let room = Arc::new(Semaphore::new(run.load.clients()));
    // There are no more connections than are needed, and every target has its turn.
    let mut targets = run.shop.targets.iter().cycle();
    let first = run.shop.targets.iter().map(Client::new);
    let free = Rc::new(RefCell::new(first.collect::<VecDeque<_>>()));
    // Whatever was due before this moment has waited for a connection.
    let mut full_until = Instant::now();
    while let Some(due) = arrivals.recv().await
        && !run.is_over.get()
    {
        let is_full = room.available_permits() == 0;
        // Time that is over still gives a place that is free.
        let place = timeout_at(until.into(), Arc::clone(&room).acquire_owned()).await;
        let now = Instant::now();
        if is_full {
            full_until = now;
        }
        run.tally.borrow_mut().offer(due, place.is_ok().then_some(now), due < full_until);
        let Ok(place) = place else {
            *run.tally.borrow_mut().errors.entry(NEVER_SENT.to_owned()).or_default() += 1;
            continue;
        };
        let client = free.borrow_mut().pop_front().or_else(|| targets.next().map(Client::new));
        let (run, free) = (Rc::clone(run), Rc::clone(&free));
        clients.spawn_local(async move {
            if let Some(mut client) = client {
                client.act(&run, due).await;
                free.borrow_mut().push_back(client);
            }
            drop(place);
        });
        while clients.try_join_next().is_some() {}
    }
    while clients.join_next().await.is_some() {}
    Ok(())
}
