//! `kassa up`: a whole cluster on this machine.
//!
//! Pods are child processes, each a `kassa serve` with a configuration of its own; nginx stands in front
//! where there is one. All files are under the data directory.

mod admission;
mod console;
mod conversion;
mod follow;
mod logs;
pub mod nginx;
mod pods;
mod ports;

#[doc(hidden)]
pub use {super::prepare_for_laboratory as prepare_new, kassa_maintenance::data::layout};

use super::{certs, token};
use anyhow::Context;
use clap::Args;
use follow::{Child, Ended, Running};
use kassa_api::access::{Grant, Right};
use kassa_client::http::{ANSWER_WAIT_MAX, Connection, Request};
use kassa_client::place::{self, DATA_DEFAULT};
use kassa_client::trial::Trial;
use kassa_client::{Target, Token, status};
use kassa_contract::exit::say;
use kassa_contract::{fail, print};
use kassa_server::config::Config;
use kassa_server::loss;
use kassa_supervisor::children::Spec;
use kassa_supervisor::prepared::{self, Prepared, PreparedFront};
use layout::{PODS_MAX, Size};
use nginx::{Front, Nginx};
use pods::Shared;
use ports::{Chosen, console_port};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};

/// nginx listens this far below the pods, unless told otherwise.
pub const NGINX_BELOW: u16 = 100;
pub const HTTP_PORT_DEFAULT: u16 = 8000;
/// How often a starting cluster is asked whether it is ready.
const POLL: Duration = Duration::from_millis(20);
/// How often it is looked how many pods are wanted.
const FOLLOW_EVERY: Duration = Duration::from_millis(500);
/// A cluster that starts slowly says after this long what it waits for.
const SAY_WHY_AFTER: Duration = Duration::from_secs(5);

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa up --pods 5 --fresh        five pods, on an emptied ./kassa-data
  kassa up --pods 5 --payment-pods 3 --data five    payment on three of them, stock on all
  kassa up --pods 1 --data one     a single pod, to try things out: if its disk is lost, all is lost

It runs until Ctrl-C and prints the URLs and a tour once it can sell. Open the console in a browser. Or, in another terminal:
  kassa status                     who leads what, and what is in flight
  kassa verify                     checks out at once and compares the books
  kassa bench                      how many checkouts it commits a second")]
pub struct UpArgs {
    #[command(flatten)]
    pub size: Size,
    /// Pod n listens on this port + n, 100 above that for operators, and 200 above it for other pods; the console is on this port + 99.
    /// Where those above are taken, free ones are found
    #[arg(long, default_value_t = HTTP_PORT_DEFAULT, value_name = "PORT")]
    pub http_port: u16,
    /// Where everything is kept; a second `up` on it continues where the first ended
    #[arg(long, default_value = DATA_DEFAULT, value_name = "DIR")]
    pub data: PathBuf,
    /// The port of the nginx in front [default: http-port − 100, if there is an nginx]
    #[arg(long, value_name = "PORT")]
    pub nginx: Option<u16>,
    /// Empty the data directory first, if kassa made it
    #[arg(long)]
    pub fresh: bool,
    /// Configuration that all pods share: [cluster], [checkout], [limits], … as in `serve`
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Encrypt the links between pods, with certificates that are made and renewed under the data directory
    #[arg(long)]
    pub tls: bool,
    /// Leave a pod that died where it lies
    #[arg(long)]
    pub no_restart: bool,
}

/// Starts the cluster and runs until a signal, or until nothing is left to run.
///
/// # Errors
/// Wrong flags, a port that is taken, a directory that is not ours, or pods that all gave up.
pub fn run(args: &UpArgs) -> anyhow::Result<()> {
    let runtime = kassa_client::runtime()?;
    runtime.block_on(run_cluster(args))
}

async fn run_cluster(args: &UpArgs) -> anyhow::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt()).context("cannot listen for signals")?;
    let mut terminate = signal(SignalKind::terminate()).context("cannot listen for signals")?;
    let mut hang_up = signal(SignalKind::hangup()).context("cannot listen for signals")?;

    let (mut cluster, config, token) = prepare(args, PODS_MAX, "gathered").await?;
    let (replicas, token) = (config.replicas, token.as_ref());
    let all_pods: Vec<Spec> =
        cluster.pods.iter().chain(&cluster.later).cloned().map(Spec::with_faults).collect();
    let shop = cluster.front.as_ref().map_or_else(|| cluster.http_ports.clone(), |front| vec![front.port]);
    let trial = Trial::new(all_pods.len(), targets(&shop, token));
    let mut running = Running::new(trial.pods.clone());
    console::start(cluster.operator_ports[0], &config, token.cloned(), trial).await?;
    let children = all_pods.iter().chain(cluster.front.iter().map(|front| &front.spec));
    logs::bound(children.map(|spec| spec.log.clone()).collect())?;
    let here = pods_here(&all_pods, cluster.pods.len(), replicas);
    listen(&mut cluster, here.iter().copied());
    for number in here {
        running.start(Child::Pod(number), all_pods[usize::from(number)].clone());
    }
    // While a pod waits, for another disk say, operators have to find the others.
    write_place(&cluster);
    if let Some(front) = &cluster.front {
        running.start(Child::Nginx, front.spec.clone());
    }

    let mut gave_up = None;
    let mut welcomed = false;
    let mut start = Start { began: Instant::now(), said_why: false };
    let mut look = tokio::time::interval(FOLLOW_EVERY);
    while gave_up.is_none() {
        tokio::select! {
            () = welcome(&cluster, replicas, token, &mut start), if !welcomed => welcomed = true,
            _ = interrupt.recv() => break,
            _ = terminate.recv() => break,
            _ = hang_up.recv() => break,
            _ = look.tick() => {
                let operators = targets(&cluster.operator_ports, token);
                if let Some(plan) = status::plan(&operators).await
                    // A pod that was leaving may be wanted again, without a start.
                    && (running.follow(&plan, &all_pods) || operators.len() < usize::from(plan.pods))
                {
                    listen(&mut cluster, 0..plan.pods);
                    write_place(&cluster);
                }
            }
            Some(ended) = running.next() => gave_up = given_up(ended, running.pods(), &cluster)?,
        }
    }
    if gave_up.is_none() {
        say("stopping");
    }
    place::remove(&cluster.data);
    // Nobody listens any more only if all children have ended.
    running.stop_all();
    while let Some(ended) = running.next().await {
        ended.status?;
    }
    gave_up.map_or(Ok(()), |why| Err(fail::impossible(why).into()))
}

fn targets(ports: &[u16], token: Option<&Token>) -> Vec<Target> {
    ports.iter().map(|&port| Target::local(port).with_token(token)).collect()
}

/// The pods that the cluster has: as many as it begins `with`, or those that have a directory, since `kassa scale` may have
/// changed them. As many as there are copies of a shard never leave: one of them without a directory has lost it.
fn pods_here(all: &[Spec], with: usize, replicas: usize) -> Vec<u8> {
    let has_directory = |spec: &Spec| spec.log.parent().is_some_and(kassa_maintenance::data::is_used);
    let is_new = !all.iter().any(has_directory);
    let is_here = |number: usize, spec| {
        if is_new { number < with } else { number < replicas || has_directory(spec) }
    };
    (0..)
        .zip(all)
        .filter(|(number, spec)| is_here(usize::from(*number), spec))
        .map(|(number, _)| number)
        .collect()
}

/// These are the pods that clients and operators find. Pod 0 is always the first.
fn listen(cluster: &mut Prepared, pods: impl Iterator<Item = u8>) {
    let (http, operator) = (cluster.http_ports[0], cluster.operator_ports[0]);
    (cluster.http_ports, cluster.operator_ports) =
        pods.map(u16::from).map(|pod| (http + pod, operator + pod)).unzip();
}

/// Why the cluster cannot go on without a child that has ended for good, if it cannot.
fn given_up(
    Ended { which, status }: Ended,
    pods_left: usize,
    cluster: &Prepared,
) -> anyhow::Result<Option<String>> {
    if status?.is_none() {
        return Ok(None);
    }
    if let (Child::Nginx, Some(front)) = (which, &cluster.front) {
        let log = &front.spec.log;
        return Ok(Some(format!(
            "nginx does not start: {}\nall that it said is in {}; an empty PATH leaves nginx out",
            last_line(log),
            log.display()
        )));
    }
    let log = cluster.pods[0].log.display();
    let none = format!("no pod is left running\nthe reason is at the end of {log}");
    Ok((pods_left == 0).then_some(none))
}

fn last_line(log: &Path) -> String {
    let text = std::fs::read_to_string(log).unwrap_or_default();
    text.lines().next_back().unwrap_or("it said nothing").to_owned()
}

/// A cluster that is ready to be started, the configuration of its first pod, and the token for requests to the cluster.
///
/// Up to `room` pods may come to it later.
async fn prepare(
    args: &UpArgs,
    room: u16,
    leaders: &str,
) -> anyhow::Result<(Prepared, Config, Option<Token>)> {
    conversion::resume(&args.data)?;
    // What can be refused is refused before anything is written.
    let size = if args.fresh { args.size } else { args.size.of_cluster_in(&args.data)? };
    let nginx = find_nginx(args)?;
    let chosen = Chosen::new(args.http_port, size.pods(), nginx.as_ref().map(|(_, port)| *port))?;
    let restored =
        Some(args.data.join(kassa_maintenance::data::RESTORED)).filter(|file| !args.fresh && file.exists());
    let files = [restored.as_deref(), args.config.as_deref()];
    let (mut shared, config) = Shared::read(files, size, room.max(size.pods()), chosen.usual(), leaders)?;
    let (data, lock) = layout::take(&args.data)?;
    let ports = chosen.complete().await?;
    let certificates = data.join("tls");
    if args.tls {
        shared.encrypt(&certificates)?;
    }
    if !args.fresh {
        admission::admit(&data, &config).await?;
    }
    let mut token = Token::from_env()?;
    if let Some(dir) = &config.tokens {
        // `kassa up` makes a token for its own requests. Only the token's hash is stored, so the file is harmless if it stays
        // behind after the exit.
        let (own, grant) = Grant::new(vec![Right::Load, Right::Operate]);
        token::store(dir, &format!("kassa-up-{}", args.http_port), &grant).map_err(|error| {
            fail::usage(format!(
                "[api] tokens: {error:#}\n`kassa up` adds a token of its own to that directory"
            ))
        })?;
        token = Some(Token::new(&own)?);
    }
    layout::begin(&data, args.fresh, size)?;

    if args.tls {
        certs::ensure(&certificates)?;
    }
    let mut pods = shared.specs(&data, ports, !args.no_restart)?;
    let later = pods.split_off(usize::from(size.pods()));
    let http_ports: Vec<u16> = (args.http_port..args.http_port + size.pods()).collect();
    let operator_ports = (ports.operator..ports.operator + size.pods()).collect();
    let front = match nginx {
        Some((nginx, port)) => {
            // A reload would close the connections of clients. So nginx knows all pods, and passes over those that do not run yet.
            let all = (args.http_port..).take(pods.len() + later.len());
            let all: Vec<u16> = all.filter(|pod| *pod != port).collect();
            let front = Front { ordered: config.gathered, ..front(&data, port, &all) };
            front.write()?;
            Some(PreparedFront { port, spec: front_spec(&nginx, &front, &pods[0].program) })
        }
        None => {
            let advice = Nginx::advice();
            say(&format!(
                "no nginx on the PATH, so none stands in front; any pod answers any request\n       {advice}"
            ));
            None
        }
    };
    Ok((Prepared { data, http_ports, operator_ports, pods, later, front, lock }, config, token))
}

/// Prepares a new cluster for a command that measures or breaks it. A pod that dies is not restarted, and the leaders are spread over
/// all pods, as on several machines.
pub(super) async fn prepare_with_token(
    wanted: prepared::Wanted,
) -> anyhow::Result<(Prepared, Option<Token>)> {
    let prepared::Wanted { pods, room, http_port, nginx, data, config, tls } = wanted;
    let size = Size { pods: Some(pods), ..Size::default() };
    let args = UpArgs { size, http_port, data, nginx, fresh: true, config, tls, no_restart: true };
    let (cluster, _, token) = prepare(&args, room, "spread").await?;
    Ok((cluster, token))
}

/// The nginx to use and its port. That there is none matters only if it was asked for.
fn find_nginx(args: &UpArgs) -> anyhow::Result<Option<(Nginx, u16)>> {
    match (Nginx::find(), args.nginx) {
        (Some(nginx), port) => {
            Ok(Some((nginx, port.unwrap_or_else(|| args.http_port.saturating_sub(NGINX_BELOW)))))
        }
        (None, Some(port)) => {
            Err(fail::usage(format!("--nginx {port}: there is no nginx on the PATH\n{}", Nginx::advice()))
                .into())
        }
        (None, None) => Ok(None),
    }
}

/// The nginx before pods of this machine, with its files under the data directory.
#[must_use]
pub fn front(data: &Path, port: u16, http_ports: &[u16]) -> Front {
    let local = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let pods: Vec<SocketAddr> = http_ports.iter().map(|&port| local(port)).collect();
    Front { ordered: true, ..Front::local(data.join("nginx"), local(port), &pods) }
}

fn front_spec(nginx: &Nginx, front: &Front, this: &Path) -> Spec {
    let mut arguments = vec!["run-with-parent".to_owned(), std::process::id().to_string(), "--".to_owned()];
    arguments.extend(nginx.command(front));
    Spec {
        name: "nginx".into(),
        program: this.to_owned(),
        arguments,
        log: front.error_log.clone().into(),
        config: None,
        pid_file: None,
        restart: true,
        must_start: true,
        hears: false,
    }
}

/// A cluster that is not ready yet. The wait for it is interrupted whenever pods may have to come or go.
struct Start {
    began: Instant,
    said_why: bool,
}

/// Waits until every pod answers, through nginx too, and says where and how to go on.
async fn welcome(cluster: &Prepared, replicas: usize, token: Option<&Token>, start: &mut Start) {
    let nginx = cluster.front.as_ref().map(|front| front.port);
    for port in cluster.http_ports.iter().copied().chain(nginx) {
        let target = Target::local(port).with_token(token);
        let mut connection = Connection::new(&target);
        loop {
            let why = match connection.ask(&Request::new("GET", "/readyz"), ANSWER_WAIT_MAX).await {
                Ok(answer) if answer.status == 200 => break,
                Ok(answer) => answer.body,
                Err(broken) => broken.to_string(),
            };
            if !start.said_why && start.began.elapsed() > SAY_WHY_AFTER {
                start.said_why = true;
                say(&format!("{} is not ready yet: {}", target.url(), why.trim()));
            }
            tokio::time::sleep(POLL).await;
        }
    }
    let asked = targets(&cluster.operator_ports, token);
    let upgrade_hint = super::upgrade::hint(&asked, &cluster.data).await;
    let (shop, pods, operators) = write_place(cluster);
    print::line(&format!(
        "kassa is ready after {:.1} s: {} {}, data in {}",
        start.began.elapsed().as_secs_f64(),
        pods.len(),
        if pods.len() == 1 { "pod" } else { "pods" },
        cluster.data.display()
    ));
    if let Some(warning) = loss::warning(replicas) {
        print::line(warning);
    }
    if let Some(hint) = upgrade_hint {
        print::line(&hint);
    }
    let console = Target::local(console_port(cluster.operator_ports[0])).url();
    print::line(&format!("  console    {console}   open it in a browser: kill a pod, and see sales go on"));
    print::line(&format!("  office     {shop}/office   for the shop's staff: orders, refunds and stock"));
    if nginx.is_some() {
        print::line(&format!("  nginx      {shop}"));
    }
    let (pods, operators) = (pods.join("  "), operators.join("  "));
    print::line(&format!("  pods       {pods}\n  operators  {operators}\n"));
    print::line("A tour (an item, a hold, its capture, a shipment, a refund, the statement):");
    print::line(&TOUR.replace("URL", &shop));
    print::line(
        "\nNext: `kassa audit`, `kassa status`, `kassa verify`, `kassa bench`. Ctrl-C stops everything.",
    );
}

/// Writes down where the cluster is: for shops, and each pod for shops and for operators.
fn write_place(cluster: &Prepared) -> (String, Vec<String>, Vec<String>) {
    let urls = |ports: &[u16]| ports.iter().map(|&port| Target::local(port).url()).collect::<Vec<_>>();
    let (pods, operators) = (urls(&cluster.http_ports), urls(&cluster.operator_ports));
    let front = cluster.front.as_ref().map(|front| Target::local(front.port).url());
    let shop = front.unwrap_or_else(|| pods[0].clone());
    if let Err(error) = place::write(&cluster.data, &shop, &operators) {
        say(&format!("{error:#}"));
    }
    (shop, pods, operators)
}

/// Lines to paste into a shell. The README has the same.
const TOUR: &str = r#"  curl -sw '\n' -X PUT URL/v1/items/MUG-1 -d '{"prices":{"EUR":"7.25"}}'
  curl -sw '\n' -X PUT URL/v1/items/MUG-1/adjustments/delivery-1 -d '{"delta":10,"reason":"delivery"}'
  O=URL/v1/customers/c-1/orders/1001
  curl -sw '\n' -X PUT $O -d '{"lines":[{"sku":"MUG-1","quantity":2}],"currency":"EUR","ship":true,"payment":"external","hold_seconds":900}'
  curl -sw '\n' -X POST $O/capture -d '{"reference":"card-payment-1"}'
  curl -sw '\n' -X PUT $O/shipments/1 -d '{"reference":"parcel-1"}'
  curl -sw '\n' -X PUT $O/refunds/1 -d '{"lines":[{"sku":"MUG-1","quantity":1,"restock":true}],"reason":"returned"}'
  curl -sw '\n' URL/v1/items/MUG-1/entries"#;
