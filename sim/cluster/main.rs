//! The simulator: the node's own code under virtual time, network and disk, from one seed.
//!
//! `cargo test --test sim` runs a few seeds, `SEEDS=2000` that many, `SEED=n` one of them again, exactly
//! as it was, and `TALK=1` has it say what happens. `BREAK=name` breaks the
//! code in one known way and the run passes if some seed notices; `README.md` has the list.
//!
//! # Layout
//! A [`scenario`] is drawn from the seed, but for what a [`setting`] fixes. The [`world`] is the queue of events in which [`pod`]s (a node,
//! a [`disk`], a clock), the [`net`], the [`clients`], and the [`faults`] (with [`lost`] disks and an [`upgrade`]) take turns. [`run`] leads it from
//! the first start through the faults to the rest after them. What clients ask, and the books that judge
//! what they were told, are those of [`kassa_histories`]; [`replicas`] are compared on the way.
//! [`readers`] check the [`ledger`], whose times come from [`wall`] clocks, and take a [`backup`] that has to restore what is [`expected`].
//! [`adapter`] is the only part that makes a node. [`steps`] drives pods by hand instead, also as [`scripted`].

#![allow(clippy::wildcard_enum_match_arm, reason = "tests look for a few of many messages and answers")]

mod absent;
mod adapter;
mod backup;
mod bursts;
mod clients;
mod clocks;
mod copied;
mod counts;
mod disk;
mod expected;
mod expiries;
mod faults;
mod filter;
mod folds;
mod forks;
mod formats;
mod growth;
mod held;
mod holds;
mod joined;
mod late;
mod leaving;
mod ledger;
mod long;
mod lost;
mod net;
mod outage;
mod ownerless;
mod pod;
mod promised;
mod quiet;
mod readers;
mod recovered;
mod removed;
mod replicas;
mod rerouted;
mod restored;
mod run;
mod scenario;
mod scripted;
mod seeds;
mod setting;
mod sizes;
mod sluggish;
mod steps;
mod stopped;
mod torn;
mod upgrade;
mod wall;
mod wide;
mod world;

// The product's allocator.
use kassa_allocator as _;
