//! The operators' port: the console, the metrics, and the routes behind the operators' commands.
//!
//! The port has its own thread, so it answers even while the threads that serve shops are overloaded. It also has its own
//! address, to which nginx does not forward.
//!
//! # Layout
//! A request passes the `guard` and reaches the table of `routes`. Two routes have [`moved`] here from the shops' port, and are
//! still served there too.
//!
//! - `metrics` lists the metrics, [`page`] formats them, and [`process`] reads those of the operating system.
//! - Each pod makes a [`report`] from its [`vitals`]. The [`console`] shows an `overview` of all reports, and [`findings`]
//!   diagnoses them.
//! - `cluster` gathers reports, lookups and traces from the `peers`. `otlp` exports traces.
//! - `lookup` shows one order, user or item.
//! - `ledger` serves the console and the commands that read the books.
//! - [`builds`] says which builds the pods run, and [`upgrade`] raises the cluster level.
//! - [`init`] lets a new cluster form.

pub mod builds;
mod cluster;
pub mod console;
pub mod findings;
mod guard;
pub mod init;
mod ledger;
mod lookup;
mod metrics;
mod otlp;
mod overview;
pub mod page;
mod peers;
pub mod process;
pub mod report;
mod routes;
mod sizes;
pub mod upgrade;
pub mod vitals;

pub use cluster::Cluster;
pub use guard::Guard;
pub use metrics::Sources;

use kassa_protocols::ids::PodId;
use kassa_runtime::faults::SlowDisk;
use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use tokio::sync::mpsc;
use vitals::Vitals;

/// The connection limit of the operators' port, which is enough for monitoring and a few people. On further connections, only
/// health checks are answered.
const CONNECTIONS_MAX: usize = 64;

/// The settings that the operators' port needs.
pub struct Setup {
    pub pod: PodId,
    /// Where the other pods connect to this one: `HOST:PORT`.
    pub peer_address: String,
    /// The names that the port accepts in the `Host` header.
    pub hosts: Vec<String>,
    /// This pod's values of the settings that should be equal on all pods. `kassa doctor` compares them between pods.
    pub settings: BTreeMap<String, String>,
    /// Whether this pod has `cluster.join_only = false` from its configuration file.
    pub file_allows_forming: bool,
    /// The URL of the OpenTelemetry collector that receives traces, if any.
    pub collector: Option<hyper::Uri>,
    pub slow_disk: SlowDisk,
    /// Takes the calls of `kassa init`.
    pub init: mpsc::Sender<init::Call>,
}

/// Starts a thread that serves operators on `listener` for as long as the process lives. The thread also answers other pods that
/// ask for this pod's report or traces, and so runs even without a listener. Returns the handle with which this pod asks the
/// others.
///
/// # Errors
/// If the thread cannot be started.
pub fn start(listener: Option<TcpListener>, sources: Sources, setup: Setup) -> io::Result<Arc<Cluster>> {
    listener.iter().try_for_each(|listener| listener.set_nonblocking(true))?;
    let listening = listener.as_ref().map(TcpListener::local_addr).transpose()?;
    let address = listening.map(|listening| reachable_at(listening, &setup.peer_address)).unwrap_or_default();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let guard = Guard::new(sources.shop.gate.clone(), setup.hosts);
    let vitals =
        Vitals::new(sources.clone(), address, setup.settings, setup.file_allows_forming, setup.slow_disk);
    let cluster = Arc::new(Cluster::new(setup.pod, sources, vitals));
    let shared = cluster.clone();
    let serve = async move {
        tokio::spawn(cluster.clone().run(setup.collector));
        if let Some(listener) = listener {
            let listener = tokio::net::TcpListener::from_std(listener)?;
            kassa_api::port::spawn(
                listener,
                guard.around(routes::operators(cluster, setup.init)),
                CONNECTIONS_MAX,
            );
        }
        std::future::pending::<io::Result<()>>().await
    };
    let run = move || {
        if let Err(error) = runtime.block_on(serve) {
            tracing::error!(%error, "the operators' port cannot be served");
        }
    };
    std::thread::Builder::new().name("kassa-operator".to_owned()).spawn(run).map(|_| shared)
}

/// The address at which others reach this port. A wildcard address is replaced by the host name that the other pods use.
fn reachable_at(listening: SocketAddr, peer_address: &str) -> String {
    match peer_address.rsplit_once(':') {
        Some((host, _)) if listening.ip().is_unspecified() => format!("{host}:{}", listening.port()),
        Some(_) | None => listening.to_string(),
    }
}

#[cfg(test)]
mod tests;
