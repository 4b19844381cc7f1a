//! Starts the log of a process, filtered by `KASSA_LOG`.
//!
//! A filter selects lines by their target, which is the path of the module that logs. A crate's name may be written as a
//! path too: `kassa::fabric=debug` means `kassa_fabric=debug`.

use anyhow::Context;
use clap::ValueEnum;
use kassa_terminal::log_queue::{self, LogQueue};
use kassa_terminal::{fail, password};
use std::io::{self, IsTerminal, Write};
use tracing::warn;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

/// The default filter. From the storage engine (`fjall`, `lsm_tree`) only errors pass, since they explain why a background
/// write failed. The engine's compaction log is off, because kassa reports a failed compaction itself.
const LOG_DEFAULT: &str = "info,fjall=error,lsm_tree=error,lsm_tree::compaction=off";

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum LogFormat {
    Text,
    Json,
}

/// Sends the log to standard error, through a queue. Call [`log_queue::flush`] before the process exits.
///
/// # Errors
/// If `KASSA_LOG` is malformed, or no thread can be started.
pub fn start(format: LogFormat) -> anyhow::Result<()> {
    let wanted = std::env::var("KASSA_LOG").unwrap_or_else(|_| LOG_DEFAULT.to_owned());
    let filter = parse(&wanted)
        .map_err(|error| fail::usage(format!("KASSA_LOG={wanted}: {error}; try info,kassa_fabric=debug")))?;
    // Silence the HTTP client: its log lines may quote a URL, and the URL of a webhook may hold secrets.
    let filter =
        filter.add_directive("reqwest=off".parse()?).add_directive("hyper_util::client=off".parse()?);
    let ansi = io::stderr().is_terminal();
    let queue = log_queue::start(|lines| {
        warn!(lines, "lines of the log were dropped, since they could not be written")
    })
    .context("the log's thread cannot be started")?;
    // The subscriber would write its own errors past the queue.
    let builder = tracing_subscriber::fmt()
        .with_writer(move || WithoutPasswords(queue))
        .with_env_filter(filter)
        .with_ansi(ansi)
        .log_internal_errors(false);
    let started = match format {
        LogFormat::Text => builder.try_init(),
        LogFormat::Json => builder.json().try_init(),
    };
    started.map_err(|error| anyhow::anyhow!("the log cannot be started: {error}"))
}

/// The log's queue, with the passwords of URLs hidden. The subscriber writes each line with one call, so no URL is split.
struct WithoutPasswords(&'static LogQueue);

impl Write for WithoutPasswords {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.0.push(password::hide_in_text(&String::from_utf8_lossy(line)));
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn parse(filter: &str) -> Result<EnvFilter, ParseError> {
    EnvFilter::try_new(filter.replace("kassa::", "kassa_"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crate_may_be_written_as_a_path() {
        let [path, name] =
            ["info,kassa::fabric=debug", "info,kassa_fabric=debug"].map(|it| parse(it).unwrap());
        assert_eq!(path.to_string(), name.to_string());
    }
}
