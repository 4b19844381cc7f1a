//! The operators' port: how this pod is, and the one thing that an operator may ask of it.
//!
//! It has a thread of its own, so that it answers while the threads that serve shops have more to do than they
//! can. Shops never reach it: it listens on an address of its own, and the nginx in front does not know it.
//!
//! # Layout
//! [`routes`] has the table of paths. [`metrics`] lists what monitoring is told, [`page`] writes it, and [`process`]
//! asks the system. The connections are served as those of shops are, by [`api::serve`].

mod guard;
mod metrics;
mod page;
pub mod process;
mod routes;

pub use guard::Guard;
pub use metrics::Sources;

use crate::api::{self, Limits};
use std::io;
use std::net::TcpListener;

/// Monitoring, health checks and a few people. Beyond these only health checks are answered.
const CONNECTIONS_MAX: usize = 64;

/// Serves operators on `listener` for as long as the process lives.
///
/// # Errors
/// If the thread cannot be started.
pub fn start(listener: TcpListener, sources: Sources, guard: Guard) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let serve = async move {
        let listener = tokio::net::TcpListener::from_std(listener)?;
        let limits = Limits { connections_max: CONNECTIONS_MAX, ..Limits::default() };
        api::serve(listener, guard.around(routes::operators(sources)), limits, std::future::pending::<()>())
            .await;
        io::Result::Ok(())
    };
    let run = move || {
        if let Err(error) = runtime.block_on(serve) {
            tracing::error!(%error, "the operators' port cannot be served");
        }
    };
    std::thread::Builder::new().name("kassa-operator".to_owned()).spawn(run).map(drop)
}

#[cfg(test)]
mod tests;
