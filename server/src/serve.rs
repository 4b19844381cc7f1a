//! `kassa serve`: one pod, from its configuration to its end.
//!
//! In this order, so that a pod never votes from what it is not sure of: the directory is locked, the
//! identity read or drawn, the stores opened; then the cluster forms, if it has not; the logs are read back, and the
//! other pods asked whether they know more of this disk than it holds; only then do links and shards begin. Clients are answered from the start: until the loop
//! runs they are told that nothing was done, and health checks say why.

pub mod access;
mod directory;
mod links;
mod majority;
pub mod memory;
mod statefulset;
mod stop;
pub mod terms;

use crate::config::{self, Config, Environment, Setting, Settings};
use crate::faults;
use crate::loss;
use crate::operator;
use anyhow::Context;
use clap::{Args, ValueEnum};
use crossbeam_channel::Receiver;
use directory::{Pod, identity_failure};
use kassa_contract::exit::say;
use kassa_contract::fail::{self, Exit};
use kassa_contract::level::Level;
use kassa_contract::print;
use kassa_fabric::Network;
use kassa_fabric::formation::Forming;
use kassa_fabric::formed::Formed;
use kassa_fabric::hello::{Hello, Refusal};
use kassa_fabric::identity::{self, Identity};
use kassa_fabric::meeting::meet;
use kassa_fabric::roll_call::{Heard, RollCall};
use kassa_protocols::ids::PodId;
use kassa_protocols::timeline::Timelines;
use kassa_runtime::Handle;
use kassa_runtime::clock::{Clock, span};
use kassa_runtime::event_loop::Directory;
use kassa_runtime::failpoint;
use kassa_runtime::faults::Faults;
use kassa_runtime::handle::Event;
use kassa_runtime::recovered::Recovered;
use kassa_runtime::stores::OpenFiles;
use kassa_supervisor::parent;
use memory::Limits;
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use statefulset::StatefulSet;
use std::collections::BTreeMap;
use std::io::{ErrorKind, IsTerminal};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use stop::{Signals, Stop};
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tracing::{info, warn};
use tracing_subscriber::EnvFilter;

/// Events that wait for the event loop. Clients may fill half of it.
const INBOX_EVENTS_MAX: usize = 32_768;
/// Of the storage engine only what goes wrong: it tells why a write in the background failed. We report a failed merge ourselves.
const LOG_DEFAULT: &str = "info,fjall=error,lsm_tree=error,lsm_tree::compaction=off";
#[derive(Args, Debug)]
#[command(after_help = "\
Example:
  kassa serve --print-config > pod.toml      every key, its default and what it means
  kassa serve --config pod.toml --print-config      checks the file, and shows the settings in effect
  kassa serve --config pod.toml --set http=127.0.0.1:9000

Later ones win: the file, the environment (KASSA_HTTP, KASSA_TIMING_ELECTION_MS), flags.
Logs go to stderr; KASSA_LOG=info,kassa::fabric=debug chooses what. Ctrl-C or TERM stops it: others\ntake over what it leads, and it finishes what it was asked.")]
pub struct ServeArgs {
    /// The configuration file
    #[arg(long, env = "KASSA_CONFIG")]
    config: Option<PathBuf>,
    /// This pod's number
    #[arg(long)]
    pod: Option<String>,
    /// Every pod's number and fabric address: 0=HOST:PORT,1=HOST:PORT
    #[arg(long)]
    peers: Option<String>,
    /// Where shops are served
    #[arg(long)]
    http: Option<String>,
    /// Where operators are served
    #[arg(long)]
    operator: Option<String>,
    /// Where the other pods connect
    #[arg(long)]
    fabric: Option<String>,
    /// This pod's directory
    #[arg(long)]
    data: Option<String>,
    /// Any key of the configuration; may be given more than once
    #[arg(long = "set", value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// Show every key with its default, unit and meaning, and end. With --config: check the file, and show the settings in effect
    #[arg(long)]
    print_config: bool,
    /// How log lines are written
    #[arg(long, value_enum, default_value_t = LogFormat::Text)]
    log_format: LogFormat,
    /// The process whose end is this one's end
    #[arg(long, hide = true)]
    with_parent: Option<u32>,
    /// Be made ill as the lines on standard input say, for `kassa torture` and the console of `kassa up`
    #[arg(long, hide = true)]
    faults_from_stdin: bool,
}

impl ServeArgs {
    /// Only `kassa up`, and the commands that start a cluster as it does, give both of these hidden flags.
    const fn is_run_by_up(&self) -> bool {
        self.with_parent.is_some() && self.faults_from_stdin
    }
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum LogFormat {
    Text,
    Json,
}

/// Serves until it is told to stop.
///
/// # Errors
/// If the configuration is wrong, a port is taken, or the disk cannot be trusted.
pub fn run(args: &ServeArgs) -> anyhow::Result<Exit> {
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
    start_log(args.log_format)?;
    let config = read_settings(args, |warning| warn!("{warning}"))?.config()?;
    raise_open_files();
    if let Some(warning) = loss::warning(config.replicas) {
        warn!("{warning}");
    }
    let mut limits = memory::limits(&config)?;
    limits.api.connections_max = limits.api.connections_max.min(OpenFiles::now().connections);
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(config.retired.io_threads.unwrap_or_else(io_threads))
        .thread_name("kassa-io")
        .enable_all()
        .build()
        .context("the threads that serve cannot be started")?;
    let served = runtime.block_on(serve(config, limits, args));
    // What is still running holds nothing that needs an orderly end.
    runtime.shutdown_background();
    served.map(|()| Exit::Done)
}

/// Threads that serve clients and links, beside the event loop's own: half as many as processors.
fn io_threads() -> usize {
    std::thread::available_parallelism().map_or(1, |processors| (processors.get() / 2).clamp(1, 4))
}

/// Checks all that needs no other file, since the configuration may be meant for another machine.
fn settings_in_effect(args: &ServeArgs) -> anyhow::Result<String> {
    let settings = read_settings(args, say)?;
    let missing = settings.missing();
    if !missing.is_empty() {
        // The file may be one that all pods share.
        say(&format!(
            "a pod also needs `{}`; until then each value is only checked by itself",
            missing.join("`, `")
        ));
        return Ok(config::print_in_effect(&settings, None));
    }
    let config = settings.config()?;
    if config.memory_mib > 0 {
        memory::limits(&config)?;
    }
    Ok(config::print_in_effect(&settings, Some(&config)))
}

fn read_settings(args: &ServeArgs, warn: impl Fn(&str)) -> anyhow::Result<Settings> {
    let mut settings = args.config.as_deref().map(config::read_file).transpose()?.unwrap_or_default();
    let environment = Environment::of_process();
    environment.warnings.iter().for_each(|warning| warn(warning));
    settings.extend(environment.settings);
    let named = [
        ("pod", &args.pod),
        ("peers", &args.peers),
        ("http", &args.http),
        ("operator", &args.operator),
        ("fabric", &args.fabric),
        ("data", &args.data),
    ];
    let named = named.into_iter().filter_map(|(key, text)| Some((key, text.as_ref()?)));
    settings.extend(named.map(|(key, text)| Setting::new(format!("--{key}"), key, text)));
    for set in &args.set {
        let (key, text) = set
            .split_once('=')
            .ok_or_else(|| fail::usage(format!("--set {set}: write it as KEY=VALUE, such as pod=0")))?;
        settings.push(Setting::new(format!("--set {key}"), key, text));
    }
    let settings = Settings::check(settings)?;
    settings.warnings().for_each(|warning| warn(warning));
    Ok(settings)
}

pub fn start_log(format: LogFormat) -> anyhow::Result<()> {
    let wanted = std::env::var("KASSA_LOG").unwrap_or_else(|_| LOG_DEFAULT.to_owned());
    let filter = EnvFilter::try_new(&wanted)
        .map_err(|error| fail::usage(format!("KASSA_LOG={wanted}: {error}; try info,kassa::fabric=debug")))?;
    let ansi = std::io::stderr().is_terminal();
    // A line that cannot be written, as on a full disk, is lost; telling of that would fail as well.
    let builder = tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_env_filter(filter)
        .with_ansi(ansi)
        .log_internal_errors(false);
    let started = match format {
        LogFormat::Text => builder.try_init(),
        LogFormat::Json => builder.json().try_init(),
    };
    started.map_err(|error| anyhow::anyhow!("the log cannot be started: {error}"))
}

/// Each client is an open file, and the usual soft limit is far below what the hard one allows.
fn raise_open_files() {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        warn!("the limit of open files stays as it is: {error}");
    }
}

async fn serve(config: Config, limits: Limits, args: &ServeArgs) -> anyhow::Result<()> {
    let others = config.addresses().filter(|(peer, _)| *peer != config.pod);
    let peers: BTreeMap<PodId, String> = others.map(|(peer, address)| (peer, address.clone())).collect();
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
    let moved_routes = operator::moved::routes(handle.clone(), &gate, config.hosts(), args.is_run_by_up());
    let shop = Arc::new(kassa_api::Shop::new(handle.clone(), &limits.api, gate));
    let setup = operator::Setup {
        pod: config.pod,
        peer_address: config
            .addresses()
            .find(|(pod, _)| *pod == config.pod)
            .expect("it was checked")
            .1
            .clone(),
        hosts: config.hosts(),
        settings: terms::advised(&config),
        collector: config.otlp.clone(),
        slow_disk: faults.disk.clone(),
    };
    let cluster = operator::start(
        listener,
        operator::Sources::new(handle.clone(), shop.clone(), &config.data, config.statefulset.clone()),
        setup,
    )
    .context("the operators' port cannot be served")?;
    let (close, closed) = oneshot::channel::<()>();
    let clients = tokio::spawn(kassa_api::serve(
        http,
        kassa_api::Front::with_routes(shop, moved_routes),
        limits.api.clone(),
        closed,
    ));
    let start = Start { config, limits, handle: handle.clone(), inbox, fabric, network, faults };
    let running = tokio::select! {
        running = start.run() => Some(running?),
        () = signals.told(1) => None,
    };
    if let Some(event_loop) = running {
        let following = statefulset.clone().map(|it| tokio::spawn(it.follow(handle.clone())));
        signals.told(1).await;
        let statefulset = statefulset.as_ref();
        Stop { handle: &handle, cluster: &cluster, statefulset, delay, hold_max }.leave(&signals).await;
        following.inspect(|it| it.abort());
        // The loop serves on until the requests in flight have been answered.
        drop(close);
        let _ = clients.await;
        let ended = tokio::task::spawn_blocking(move || {
            handle.stop();
            event_loop.join()
        });
        // An error is a panic, which has ended the process.
        let _ = ended.await;
    }
    info!("stopped");
    Ok(())
}

/// What a pod starts with.
struct Start {
    config: Config,
    limits: Limits,
    handle: Handle,
    inbox: Receiver<Event>,
    fabric: TcpListener,
    network: Network,
    faults: Faults,
}

impl Start {
    /// Everything up to the running loop. See the module's top for the order.
    async fn run(self) -> anyhow::Result<JoinHandle<()>> {
        let config = self.config.clone();
        let mut pod = tokio::task::spawn_blocking(move || Pod::open(&config))
            .await
            .context("the pod's directory could not be opened")??;
        failpoint::hit("start.opened");
        let config = &self.config;
        let hello = Hello {
            pod: config.pod,
            disk: pod.identity.disk,
            boot: rand::random(),
            dial: 0,
            terms: terms::of(config).at(pod.identity.level),
            formed: pod.identity.formed.clone(),
            timelines: Timelines::default(),
            takes_part: false,
        };
        info!(
            pod = config.pod.0, http = %config.http, operator = %config.operator, fabric = %config.fabric, data = %config.data.display(),
            disk = %hello.disk, "start"
        );
        let formed = match hello.formed.clone() {
            Some(formed) => formed,
            None => self.form(&hello, &mut pod.identity).await?,
        };
        let founding_level = Level::of_founders(formed.disks.values());
        pod.identity.mark(&config.data, founding_level).map_err(identity_failure)?;
        let (node_config, clock) = (node_config(config, &formed, self.limits.node), self.handle.clock());
        let mut recovered =
            tokio::task::spawn_blocking(move || Recovered::read(node_config, pod.stores, &clock))
                .await
                .context("the pod's logs could not be read back")?
                .map_err(|error| fail::refused(error.to_string()))?;
        failpoint::hit("start.recovered");
        let (replaced, is_replaced) = recovered.replaced();
        if is_replaced {
            let why = Refusal::Replaced { pod: hello.pod, disk: hello.disk };
            return Err(fail::refused(why.to_string()).into());
        }
        let hello = Hello {
            terms: hello.terms.at(pod.identity.level),
            formed: Some(Formed { replaced, ..formed }),
            timelines: recovered.timelines(),
            ..hello
        };
        let heard = self.call_the_roll(&hello, &recovered.peers()).await?;
        // Before any link: a pod that joins a raised cluster stores that level's formats from the first frame on.
        pod.identity.mark(&config.data, heard.level).map_err(identity_failure)?;
        let timelines = recovered.take_part(self.handle.clock().now(), &heard.timelines);
        let terms = hello.terms.at(pod.identity.level);
        let hello = Hello { terms, formed: heard.formed, timelines, takes_part: true, ..hello };

        let Self { config, handle, inbox, fabric, network, faults, .. } = self;
        let inlet = handle.clone();
        let deliver = Box::new(move |event| inlet.deliver(event));
        let links = kassa_fabric::start(fabric, hello, network, faults.links, deliver);
        links.refuse(heard.refused);
        let directory =
            Directory { path: config.data, identity: pod.identity, disk: faults.disk, lock: pod.lock };
        recovered.start(handle, inbox, links, directory).context("the event loop cannot be started")
    }

    /// Waits until the pods know each other's disks, and writes them down.
    async fn form(&self, hello: &Hello, identity: &mut Identity) -> anyhow::Result<Formed> {
        let config = &self.config;
        let forming = Forming::new(hello.clone(), config.first_pods(), replace_lost_after(config))
            .sparing(config.further_peers.keys().copied().collect());
        let formed = meet(&self.fabric, forming, self.network.clone(), report(&self.handle)).await;
        identity.formed = Some(formed.clone());
        identity.persist(&config.data).map_err(identity_failure)?;
        failpoint::hit("start.formed");
        info!(cluster = %formed.cluster, "{}", formed.news(config.pod));
        Ok(formed)
    }

    /// Asks the others whether they know more of this disk than it holds.
    async fn call_the_roll(&self, hello: &Hello, peers: &[PodId]) -> anyhow::Result<Heard> {
        let formed = hello.formed.as_ref();
        let mut network = self.network.clone();
        network.peers.retain(|&pod, _| formed.is_some_and(|formed| formed.disk_of(pod).is_some()));
        let others = network.peers.keys().copied().filter(|pod| peers.contains(pod));
        let roll_call = RollCall::new(hello.clone(), others, self.config.replicas);
        let heard = meet(&self.fabric, roll_call, network, report(&self.handle)).await;
        Ok(heard.map_err(|why| {
            identity::refuse(&self.config.data, &why.to_string());
            fail::refused(why.to_string())
        })?)
    }
}

/// Tells health checks what a pod waits for.
fn report(handle: &Handle) -> impl Fn(String) + Send + Sync + 'static {
    let handle = handle.clone();
    move |waits_for| handle.readiness().publish(vec![waits_for])
}

fn listen(key: &str, address: SocketAddr) -> anyhow::Result<TcpListener> {
    kassa_net::listen(address).map_err(|error| cannot_listen(key, address, &error))
}

/// The first release had no operators' port, so its configurations for several pods on one machine name none.
fn listen_to_operators(config: &Config) -> anyhow::Result<Option<std::net::TcpListener>> {
    match kassa_net::listen(config.operator).and_then(TcpListener::into_std) {
        Ok(listener) => Ok(Some(listener)),
        Err(error) if error.kind() == ErrorKind::AddrInUse && !config.is_operator_set => {
            warn!(
                "`operator` is not set, and its default {} is taken: this pod runs without an operators' port, and so without \
                 console and metrics. Give each pod an `operator` of its own",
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

pub fn node_config(
    config: &Config,
    formed: &Formed,
    limits: kassa_node::config::Limits,
) -> kassa_node::Config {
    let protocol = |name: &str| name.parse().expect("read as one of them");
    kassa_node::Config {
        me: config.pod,
        pods: formed.disks.keys().copied().collect(),
        pods_max: config.addresses().map(|(pod, _)| pod.0 + 1).max().unwrap_or_default(),
        disks: formed.disks.clone(),
        replaced: formed.replaced.clone(),
        shards: config.shards,
        replicas: config.replicas,
        payment_pods: config.payment_pods,
        stock_pods: config.stock_pods,
        payment: protocol(&config.payment_protocol),
        stock: protocol(&config.stock_protocol),
        write_quorum: config.write_quorum,
        commit: config.commit.parse().expect("read as one of them"),
        gathered: config.gathered,
        timing: kassa_node::config::Timing {
            election: span(config.election),
            replace_lost_after: replace_lost_after(config).map(span),
            ..kassa_node::config::Timing::default()
        },
        limits,
        seed: rand::random(),
    }
}

/// How long an empty pod waits until the others refill it unasked.
fn replace_lost_after(config: &Config) -> Option<Duration> {
    Some(config.replace_lost_after).filter(|wait| !wait.is_zero())
}

#[cfg(test)]
mod tests {
    use super::*;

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
