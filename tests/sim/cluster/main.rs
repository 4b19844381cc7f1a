//! The simulator runs a whole cluster in one thread, injects faults, and checks that kassa keeps its
//! promises.
//!
//! The nodes are the product's own code. Time, the network, the disks and the clients are simulated, and
//! every random choice comes from one seed, so a failure replays exactly. In a run, clients first shop while
//! faults happen. Then the faults end, and all open work must finish. Last, the clients read everything back,
//! and [`kassa_histories`] checks all answers that they got.
//!
//! `cargo test --test sim` runs a few seeds. `SEEDS=2000` runs that many, `SEED=n` replays one, and `TALK=1`
//! prints its events. In the copy of the tree that has the breaks, `BREAK=name` turns on a deliberate bug, and the
//! test passes if some seed finds it.
//! `README.md` lists these bugs.
//!
//! # Layout
//! - [`run`] takes one seed through the three phases, and is the place to start reading. [`seeds`] runs many.
//! - A [`scenario`] has the parameters that a seed draws, among them the [`conditions`] that last. A [`setting`] can fix
//!   some of them.
//! - The [`world`] is the event queue. It drives the [`pod`]s, the [`net`] and the [`clients`].
//! - A pod has a node that [`adapter`] builds, a [`disk`] with its [`writer`], and a [`wall`] clock.
//! - [`faults`] schedules the failures. An operator replaces [`lost`] disks, changes [`sizes`], and runs an
//!   [`upgrade`]. Pods may be in [`zones`].
//! - [`replicas`] compares the copies of each shard during the run.
//! - [`readers`] check the [`ledger`], and take a [`backup`] that must restore the [`expected`] state.
//! - [`finding`] checks the indexes of orders and the sums of sales, and [`actors`] whom the entries name.
//! - [`steps`] runs pods in lockstep under a test's control, without randomness. [`scripted`] uses it for
//!   golden scripts.
//!
//! Most other modules each test one situation that random runs rarely reach.

#![allow(clippy::wildcard_enum_match_arm, reason = "tests look for a few of many messages and answers")]

mod absent;
mod actors;
mod adapter;
mod backup;
mod batched;
mod bursts;
mod clients;
mod clocks;
mod conditions;
mod copied;
mod counts;
mod debts;
mod disk;
mod distant;
mod expected;
mod expiries;
mod faults;
mod filter;
mod finding;
mod folds;
mod forks;
mod formats;
mod growth;
mod held;
mod holds;
mod joined;
mod lasting;
mod late;
mod leaving;
mod ledger;
mod long;
mod lookups;
mod lost;
mod net;
mod outage;
mod ownerless;
mod periods;
mod pod;
mod promised;
mod quiet;
mod races;
mod readers;
mod recovered;
mod removed;
mod replicas;
mod rerouted;
mod restored;
mod retained;
mod room;
mod run;
mod scenario;
mod scripted;
mod seeds;
mod setting;
mod sizes;
mod slow_disks;
mod sluggish;
mod sold_out;
mod steps;
mod stopped;
mod torn;
mod unsynced;
mod upgrade;
mod wall;
mod wide;
mod world;
mod writer;
mod zones;

// The product's allocator.
use kassa_allocator as _;
