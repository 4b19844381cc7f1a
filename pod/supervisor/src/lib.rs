//! Starts, watches and stops child processes.
//!
//! `kassa up` and test commands such as `kassa torture` run each pod, and nginx, as a child process. This crate restarts a child
//! that dies, and makes sure that no child outlives its parent.
//!
//! # Layout
//! | module | job |
//! |---|---|
//! | [`children`] | starts, restarts and signals a child |
//! | [`parent`] | ends a child when its parent ends |
//! | [`held_port`] | keeps other programs from the port of a child that does not run |
//! | [`fault`] | the faults that a parent can inject into a pod |
//! | [`prepared`] | describes a cluster that is ready to start |
//! | [`stop`] | handles TERM and INT in this process |
//! | [`files`] | replaces a small file in one step |

pub mod children;
pub mod fault;
pub mod files;
pub mod held_port;
pub mod parent;
pub mod prepared;
pub mod stop;
