//! What commands do to the directories of stopped pods: conversion from release e732328, refusals, and the files of others.
//!
//! The directories are those of tests/released, whose own test checks all their answers after a conversion by `kassa up`.

mod carts;
mod conversion;
mod crashes;
mod directories;
mod fixture;
mod refusals;
mod replay;
