//! Starts, watches and stops child processes.

pub mod children;
pub mod fault;
pub mod files;
pub mod parent;
pub mod prepared;
pub mod stop;
