//! The arguments of `kassa serve`, and how they combine with the configuration file and the environment.

use super::memory;
use crate::config::{self, Environment, Setting, Settings};
use clap::Args;
use kassa_startup::logging::LogFormat;
use kassa_terminal::exit::say;
use kassa_terminal::{fail, password};
use std::path::PathBuf;

#[derive(Args, Debug)]
#[command(after_help = "\
Example:
  kassa serve --print-config > pod.toml      every key, its default and what it means
  kassa serve --config pod.toml --print-config      checks the file, and shows the settings in effect
  kassa serve --config pod.toml --set http=127.0.0.1:9000

Later ones win: the file, the environment (KASSA_HTTP, KASSA_TIMING_ELECTION_MS), flags.
Logs go to stderr; KASSA_LOG=info,kassa_fabric=debug chooses what. Ctrl-C or TERM stops it: others\ntake over what it leads, and it finishes what it was asked.")]
pub struct ServeArgs {
    /// The configuration file
    #[arg(long, env = "KASSA_CONFIG", hide_env_values = true)]
    pub(super) config: Option<PathBuf>,
    /// This pod's number
    #[arg(long)]
    pod: Option<String>,
    /// Every pod's number and fabric address: 0=HOST:PORT,1=HOST:PORT
    #[arg(long)]
    peers: Option<String>,
    /// The address to listen on for shops
    #[arg(long)]
    http: Option<String>,
    /// The address to listen on for operators
    #[arg(long)]
    operator: Option<String>,
    /// The address to listen on for the other pods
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
    pub(super) print_config: bool,
    /// How log lines are written
    #[arg(long, value_enum, default_value_t = LogFormat::Text)]
    pub(super) log_format: LogFormat,
    /// Exit when the process with this id exits
    #[arg(long, hide = true)]
    pub(super) with_parent: Option<u32>,
    /// Inject the faults given on standard input, for `kassa torture` and the console of `kassa up`
    #[arg(long, hide = true)]
    pub(super) faults_from_stdin: bool,
}

/// Validates and formats the settings. Files that the settings name are not opened, since the configuration may be meant for
/// another machine.
pub(super) fn settings_in_effect(args: &ServeArgs) -> anyhow::Result<String> {
    let settings = read_settings(args, say)?;
    let missing = settings.missing();
    if !missing.is_empty() {
        // Missing keys are not an error here, because all pods may share this file and get the rest from flags.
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

pub(super) fn read_settings(args: &ServeArgs, warn: impl Fn(&str)) -> anyhow::Result<Settings> {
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
        // No key has a colon, so such an `=` is that of a URL.
        let (key, text) = set.split_once('=').filter(|(key, _)| !key.contains(':')).ok_or_else(|| {
            fail::usage(format!(
                "--set {}: write it as KEY=VALUE, such as pod=0",
                password::hide_in_value(set)
            ))
        })?;
        settings.push(Setting::new(format!("--set {key}"), key, text));
    }
    Ok(Settings::check(settings)?)
}
