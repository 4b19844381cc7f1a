//! What commands do to the directories of stopped pods: conversion from release e732328, refusals, and the files of others.
//!
//! The directories are those of tests/released, whose own test checks all their answers after a conversion by `kassa up`.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod carts;
mod conversion;
mod crashes;
mod directories;
mod fixture;
#[path = "../released/ports.rs"]
mod ports;
mod refusals;
mod replay;
#[path = "../wait/mod.rs"]
mod wait;
