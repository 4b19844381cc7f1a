//! The public items of release 837e92ad that have moved to another crate, each with its released path and type. This file has no
//! test to run: it does not compile if such a path is lost, or if a type changes.
//!
//! cargo-semver-checks cannot follow a re-export into another crate, and reports these items as missing.
//! `tests/upgrade/rust_api.py` accepts such a report only for a path that this file imports, on a line of its own.

#![expect(dead_code, reason = "compiling is the check")]

use kassa_contract::fail::Failure;
use kassa_server::config::Setting;
use kassa_server::config::in_file;
use kassa_server::config::parsers::address;
use kassa_server::config::parsers::millis;
use kassa_server::config::parsers::number;
use kassa_server::config::parsers::path;
use kassa_server::config::parsers::seconds;
use kassa_server::config::read_file;
use kassa_server::config::toml_value;
use kassa_server::logging;
use kassa_server::logging::LogFormat;
use kassa_server::logging::start;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

fn settings() -> impl Clone + Debug + Send + Sync {
    let _: fn(&Path) -> Result<Vec<Setting>, Failure> = read_file;
    let _: fn(&Path, &str) -> Result<Vec<Setting>, Failure> = in_file;
    let _: fn(&str) -> toml::Value = toml_value;
    let _: fn(&Setting) -> &str = Setting::key;
    let _: fn(&Setting) -> &str = Setting::text;
    let _: fn(&Setting, &str) -> Failure = Setting::refused;
    Setting::new("a flag", "pod", 0)
}

fn parsers() {
    fn parses<T, E>(_: impl Fn(&str) -> Result<T, E> + Clone) {}
    parses::<u8, String>(number(0..=u64::MAX));
    parses::<Duration, String>(seconds(0..=u64::MAX));
    parses::<Duration, String>(millis(0..=u64::MAX));
    parses::<SocketAddr, &'static str>(address);
    parses::<PathBuf, &'static str>(path);
}

fn log(format: logging::LogFormat) -> impl Copy + Debug + Send + Sync + clap::ValueEnum {
    let _: fn(LogFormat) -> anyhow::Result<()> = start;
    match format {
        LogFormat::Text | LogFormat::Json => format,
    }
}
