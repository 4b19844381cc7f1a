//! One pod as a process: its configuration, its start and its stop, and the operators' port.

pub mod config;
mod faults;
pub mod logging;
pub mod loss;
pub mod operator;
pub mod release;
pub mod serve;
