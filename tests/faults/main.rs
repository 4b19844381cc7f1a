//! Faults of disks and peers, shown to the program itself: what it refuses, what it says, how it ends, and
//! that the rest of the cluster sells on.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking, and these files are nothing else")]

mod access;
mod disk_full;
mod doctor;
mod held;
mod kubernetes;
mod leaders;
mod log;
mod ownerless;
mod peers;
mod pods;
mod reads;
mod replace;
mod restored;
mod rot;
mod sizes;
mod slow;
mod stop;
mod tls;
mod traces;
mod uneven;
mod versions;
#[path = "../wait/mod.rs"]
mod wait;
