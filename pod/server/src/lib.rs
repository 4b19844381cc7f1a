//! One pod as a process. This crate connects the event loop, the links between pods and the shops' API, and adds the operators'
//! port. No sale runs through this crate's code, so release builds hardly optimize it.
//!
//! # Layout
//! - [`config`] reads and validates the settings.
//! - [`serve`] starts the pod, and stops it on a signal.
//! - [`operator`] serves the console, the metrics and the operators' commands, and `office` serves the back office.
//! - [`release`] recognizes a directory that another release wrote.
//! - [`loss`] warns of too few replicas, and `faults` injects faults for tests and demonstrations.

pub mod config;
mod faults;
pub mod loss;
#[cfg(test)]
mod manual;
mod office;
pub mod operator;
pub mod release;
pub mod serve;
