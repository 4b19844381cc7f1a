//! The laboratory: measures kassa, breaks it on purpose, and judges what it answered.
//!
//! It knows the product by its command line, by HTTP, by its files and by the contract, and by nothing else.
//!
//! # Layout
//! [`bench`] measures, [`verify`] compares the books, [`torture`] breaks a cluster of its own, and [`compare`] measures
//! some of its own. A [`trial`] is what a visitor of the console does to one. The command line tells them how a cluster is [`prepared`]; its processes are [`children`]. They ask
//! with the lean client of [`http`], many at a time as a [`crowd`]; [`wire`] is the contract as HTTP. What was answered
//! is judged by the [`histories`], also for the simulator. Reports are drawn with [`page`].

pub mod bench;
pub mod compare;
pub mod crowd;
pub mod http;
pub mod machine;
pub mod page;
pub mod place;
pub mod status;
pub mod torture;
pub mod trial;
pub mod verify;
pub mod wire;

// The paths of release 0.2.0.
#[doc(hidden)]
pub use {
    kassa_histories as histories,
    kassa_supervisor::{children, fault, prepared},
};
