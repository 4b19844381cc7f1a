//! Which pods are fit to lead and to serve: `pace` judges all pods, and `readiness` this one. `handover` acts on both.
//! `rest` lets an idle pod do next to nothing.

pub mod handover;
mod pace;
mod readiness;
mod rest;

pub use {pace::Pace, readiness::Readiness, rest::Rest};
