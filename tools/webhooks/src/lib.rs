//! `kassa webhooks`: reads the feed (`GET /v1/events`, which lists every change to money and stock), and posts each event to a
//! receiver, signed as Standard Webhooks 1.0.0 says.
//!
//! The feed is split by shard into [`PARTS`] parts, which are delivered concurrently. All events of an item or a customer are
//! in one part, and a part sends one event at a time, so those events arrive in order. A part saves its cursor only after the
//! receiver has accepted all earlier events, so each event is delivered at least once.
//!
//! One rule deviates from the specification: an event is retried until the receiver accepts it, even after a 410 Gone.
//!
//! # Layout
//! | file | job |
//! |---|---|
//! | `config`, `filter` | the configuration file, and the types of events that it selects |
//! | `part` | the loop of one part: read, deliver, save |
//! | `feed`, `receiver` | one request to each end |
//! | `client`, `signature` | HTTP and TLS; secrets |
//! | `cursors` | the state directory |
//! | `metrics` | the port for Prometheus |

mod client;
mod config;
mod cursors;
mod feed;
mod filter;
mod metrics;
mod part;
mod receiver;
mod signature;

use clap::Args;
use config::Config;
use cursors::Cursors;
use futures_util::future::try_join_all;
use kassa_startup::logging::{self, LogFormat};
use kassa_supervisor::stop::Stop;
use kassa_terminal::fail::Exit;
use metrics::Metrics;
use part::Part;
use std::path::PathBuf;
use std::time::Duration;
use tracing::{info, warn};

/// The shards are divided into this many groups, called parts, whose events are delivered concurrently. The number must never
/// change, since each saved cursor is valid only for the shards of its part.
const PARTS: usize = 8;
/// How long deliveries may go on after TERM. Container runtimes kill a process ten seconds or more after that signal.
const STOP_GRACE: Duration = Duration::from_secs(5);
/// How long the exit waits for tokio's blocking tasks, which look up host names and save cursors. A lookup may hang, so the wait
/// is limited. Interrupting a save is safe, because the file is replaced atomically.
const EXIT_WAIT: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
#[command(after_help = "\
Example:
  echo \"whsec_$(openssl rand -base64 32)\" > webhooks.secret
  kassa webhooks --config webhooks.toml

with this webhooks.toml:
  state = \"webhooks-state\"
  [feed]
  url = \"http://127.0.0.1:7900\"
  from = \"2026-03-01T09:30:00Z\"   # the time of the first start
  [receiver]
  url = \"http://127.0.0.1:9000/hooks\"
  secret_file = \"webhooks.secret\"

The token for the feed is in KASSA_TOKEN. Ctrl-C or TERM stops the command, and the next run continues where it stopped.
docs/reference.md has all keys.")]
pub struct WebhooksArgs {
    /// The configuration file
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// How log lines are written
    #[arg(long, value_enum, default_value_t = LogFormat::Text)]
    log_format: LogFormat,
}

/// Delivers events until TERM or INT.
///
/// # Errors
/// If the configuration is wrong, the state directory is in use or cannot be written, or the feed refuses a cursor.
pub fn run(args: &WebhooksArgs) -> anyhow::Result<Exit> {
    let config = Config::read(&args.config)?;
    logging::start(args.log_format)?;
    let cursors = Cursors::open(&config.state, config.from.as_ref())?;
    let runtime = kassa_client::runtime()?;
    let result = runtime.block_on(deliver_until_stopped(&config, &cursors));
    runtime.shutdown_timeout(EXIT_WAIT);
    result.map(|()| Exit::Done)
}

async fn deliver_until_stopped(config: &Config, cursors: &Cursors) -> anyhow::Result<()> {
    let (stop, metrics) = (Stop::listen()?, Metrics::new());
    if let Some(address) = config.metrics {
        metrics.serve(address)?;
    }
    let mut parts: Vec<Part<'_>> =
        (0..PARTS).map(|index| Part::new(index, config, cursors, metrics.part(index), &stop)).collect();
    let deliver = async {
        try_join_all(parts.iter_mut().map(Part::fix_start)).await?;
        if !stop.is_requested() {
            info!("delivering the events of {} to {}", config.feed, config.receiver);
        }
        try_join_all(parts.iter_mut().map(Part::run)).await
    };
    tokio::select! {
        ended = deliver => drop(ended?),
        () = stop.deadline_after(STOP_GRACE) => warn!("some pages are unfinished, and the next run sends their events again"),
    }
    info!("stopped");
    Ok(())
}
