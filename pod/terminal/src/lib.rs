//! What a pod or a command prints, and the code with which it exits.
//!
//! # Layout
//! | module | job |
//! |---|---|
//! | [`mod@print`] | writes to stdout |
//! | [`exit`] | writes to stderr, and stops a pod at once |
//! | [`log_queue`] | keeps a process from waiting for its log |
//! | [`fail`] | the exit codes, and errors that carry one |
//! | [`password`] | keeps the passwords of URLs out of messages |
//! | [`shell`] | quotes the commands that a message tells users to paste |

pub mod exit;
pub mod fail;
pub mod log_queue;
pub mod password;
pub mod print;
mod prose;
pub mod shell;
