//! `kassa serve`: runs one pod until it is told to stop.
//!
//! This file opens the ports and connects the parts. `args` reads the settings, [`memory`] derives the limits, `start` brings up the
//! event loop, and `stop` ends it. Both HTTP ports answer from the beginning: until the event loop runs, clients are told that nothing
//! was done, and health checks say what the pod is waiting for.

pub mod access;
mod advice;
mod args;
mod directory;
mod formation;
mod links;
mod majority;
pub mod memory;
mod purge;
mod start;
mod statefulset;
mod stop;
pub mod terms;

pub use args::ServeArgs;
pub use start::node_config;

use crate::config::{self, Config};
use crate::{faults, loss, office, operator};
use anyhow::Context;
use args::{read_settings, settings_in_effect};
use kassa_api::hosts::Hosts;
use kassa_api::{Front, Shop, port};
use kassa_fabric::Network;
use kassa_fabric::address::Address;
use kassa_protocols::collect::CollectTree;
use kassa_runtime::Handle;
use kassa_runtime::clock::Clock;
use kassa_runtime::failpoint;
use kassa_runtime::faults::Faults;
use kassa_runtime::stores::OpenFiles;
use kassa_startup::logging;
use kassa_supervisor::parent;
use kassa_terminal::fail::{self, Exit};
use kassa_terminal::print;
use memory::Limits;
use rustix::process::Signal;
use start::Start;
use statefulset::StatefulSet;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use stop::{Signals, Stop};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tracing::{info, warn};

/// The capacity of the event loop's inbox. Requests of clients may fill half of it.
const INBOX_EVENTS_MAX: usize = 32_768;

/// Runs the pod until it gets a stop signal. `purge` makes the program's allocator give its unused memory back to the kernel.
///
/// # Errors
/// If the configuration is wrong, a port is taken, or the disk cannot be trusted.
pub fn run(args: &ServeArgs, purge: Option<fn()>) -> anyhow::Result<Exit> {
    if args.print_config {
        let text = if args.config.is_some() { settings_in_effect(args)? } else { config::print() };
        print::line(text.trim_end());
        return Ok(Exit::Done);
    }
    if let Some(parent) = args.with_parent {
        parent::die_with(parent, Signal::KILL)?;
    }
    if let Some(site) = failpoint::unknown() {
        return Err(fail::usage(format!("KASSA_FAILPOINT={site}: no such site")).into());
    }
    logging::start(args.log_format)?;
    let config = read_settings(args, |warning| warn!("{warning}"))?.config()?;
    // Each connection needs a file descriptor.
    if let Err(error) = kassa_platform::raise_open_files() {
        warn!("the limit of open files stays as it is: {error}");
    }
    if let Some(warning) = loss::warning(config.replicas) {
        warn!("{warning}");
    }
    let mut limits = memory::limits(&config)?;
    limits.api.connections_max = limits.api.connections_max.min(OpenFiles::now().connections);
    let runtime = port::runtime(io_threads()).context("the threads that serve cannot be started")?;
    let served = runtime.block_on(serve(config, limits, args, purge));
    // The remaining tasks hold nothing that needs a clean shutdown.
    runtime.shutdown_background();
    served.map(|()| Exit::Done)
}

/// The number of threads for clients and links: half the processors, from 1 to 4. The event loop has its own thread.
fn io_threads() -> usize {
    std::thread::available_parallelism().map_or(1, |processors| (processors.get() / 2).clamp(1, 4))
}

async fn serve(config: Config, limits: Limits, args: &ServeArgs, purge: Option<fn()>) -> anyhow::Result<()> {
    let mut peers: BTreeMap<_, _> =
        config.addresses().map(|(pod, address)| (pod, Address::new(address.clone()))).collect_tree();
    let peer_address = peers.remove(&config.pod).map(|address| address.to_string());
    let faults = Faults::none(peers.keys().copied(), Clock::start());
    if args.faults_from_stdin {
        faults::obey_stdin(faults.clone(), &config)?;
    }
    let network = Network { peers, tls: links::tls(&config)?, timing: links::timing(&config, limits.links) };
    let (delay, hold_max) = (config.stop_delay, config.stop_hold);
    let statefulset = StatefulSet::configured(&config)?;
    let gate = access::gate(&config)?;
    let signals = Signals::listen()?;
    let http = listen("http", config.http)?;
    let fabric = listen("fabric", config.fabric)?;
    let listener = listen_to_operators(&config)?;
    let (handle, inbox) = Handle::channel(INBOX_EVENTS_MAX, faults.clock.clone());
    if let Some(purge) = purge {
        purge::start(&config, handle.board().clone(), purge)
            .context("the thread that frees memory cannot be started")?;
    }
    let shop =
        Arc::new(Shop::new(handle.clone(), &limits.api, gate).allowing_test_data(config.allow_test_data));
    let (init, inits) = mpsc::channel(1);
    let setup = operator::Setup {
        pod: config.pod,
        peer_address: peer_address.expect("the configuration lists this pod among the peers"),
        hosts: config.hosts(),
        settings: terms::advised(&config),
        file_allows_forming: config.file_allows_forming,
        collector: config.otlp.clone(),
        slow_disk: faults.disk.clone(),
        init,
    };
    let sources =
        operator::Sources::new(handle.clone(), shop.clone(), &config.data, config.statefulset.clone());
    let cluster =
        operator::start(listener, sources, setup).context("the operators' port cannot be served")?;
    let (close, closed) = oneshot::channel::<()>();
    let front = Front::with_routes(shop, Hosts::new(config.hosts()), office::routes(&config, handle.clone()));
    let clients = port::spawn_shops(http, front, limits.api.clone(), closed);
    let start = Start { config, limits, handle: handle.clone(), inbox, fabric, network, faults };
    let running = tokio::select! {
        running = start.run(inits) => Some(running?),
        () = signals.told(1) => None,
    };
    if let Some(event_loop) = running {
        let following = statefulset.clone().map(|it| tokio::spawn(it.follow(handle.clone())));
        signals.told(1).await;
        let statefulset = statefulset.as_ref();
        Stop { handle: &handle, cluster: &cluster, statefulset, delay, hold_max }.leave(&signals).await;
        following.inspect(|it| it.abort());
        // Stop the HTTP server and wait for it before stopping the event loop, which the requests in progress still need.
        drop(close);
        let _ = clients.await;
        let ended = tokio::task::spawn_blocking(move || {
            handle.stop();
            event_loop.join()
        });
        // This fails only on a panic, which ends the process anyway.
        let _ = ended.await;
    }
    info!("stopped");
    Ok(())
}

fn listen(key: &str, address: SocketAddr) -> anyhow::Result<TcpListener> {
    kassa_net::listen(address).map_err(|error| cannot_listen(key, address, &error))
}

/// Opens the operators' port. If the key `operator` is not set and the default port is taken, the pod warns and runs without this
/// port. So several pods on one machine need not name an operators' port each.
fn listen_to_operators(config: &Config) -> anyhow::Result<Option<std::net::TcpListener>> {
    match kassa_net::listen(config.operator).and_then(TcpListener::into_std) {
        Ok(listener) => Ok(Some(listener)),
        Err(error) if error.kind() == ErrorKind::AddrInUse && !config.is_operator_set => {
            warn!(
                "`operator` is not set, and its default {} is taken: this pod runs without an operators' port, and so without \
                 console, metrics and `kassa init`. Give each pod an `operator` of its own",
                config.operator
            );
            Ok(None)
        }
        Err(error) => Err(cannot_listen("operator", config.operator, &error)),
    }
}

fn cannot_listen(key: &str, address: SocketAddr, error: &std::io::Error) -> anyhow::Error {
    fail::impossible(format!("`{key}` {address}: {error}")).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Setting;
    use kassa_fabric::formed::Formed;

    pub fn config(flags: &[(&str, &str)]) -> Config {
        let least = [("pod", "0"), ("data", "/tmp/x"), ("peers", "0=h:1,1=h:2,2=h:3")];
        Config::read(least.iter().chain(flags).map(|(key, text)| Setting::new("a flag", key, text))).unwrap()
    }

    #[test]
    fn the_defaults_are_those_of_the_parts() {
        let config = config(&[]);
        let limits = Limits::configured(&config);
        assert_eq!(format!("{:?}", limits.node), format!("{:?}", kassa_node::config::Limits::default()));
        assert_eq!(limits.api, kassa_api::Limits::default());
        let timing = links::timing(&config, limits.links);
        assert!(timing.dial_min < timing.dial_max);
        let node = node_config(&config, &Formed::new([].into()), limits.node);
        assert_eq!(format!("{:?}", node.timing), format!("{:?}", kassa_node::config::Timing::default()));
    }
}
