//! A pod's configuration: a TOML file, the environment, flags; later ones win.
//!
//! Whatever is unknown, mistyped or out of range is refused with its place: a key that is silently
//! left out is a setting that somebody believes in.

mod keys;
mod parsers;

pub use keys::Config;

use crate::api::access::has_token;
use clap::{CommandFactory, Parser};
use kassa_contract::fail::{Failure, usage};
use kassa_protocols::ids::PodId;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::fmt::Write as _;
use std::path::Path;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A value as somebody wrote it.
#[derive(Clone, Debug)]
pub struct Setting {
    /// File and line, variable, or flag.
    place: String,
    key: String,
    text: String,
}

impl Setting {
    #[must_use]
    pub fn new(place: impl Into<String>, key: &str, text: impl ToString) -> Self {
        Self { place: place.into(), key: key.to_owned(), text: text.to_string() }
    }

    #[must_use]
    pub fn key(&self) -> &str {
        &self.key
    }

    fn refused(&self, why: &str) -> Failure {
        usage(format!("{}: `{}`: {why}", self.place, self.key))
    }

    fn as_flag(&self) -> String {
        format!("--{}={}", self.key, self.text)
    }
}

/// The text of the file that `--config` names.
///
/// # Errors
/// If it cannot be read.
pub fn text(path: &Path) -> Result<String, Failure> {
    std::fs::read_to_string(path).map_err(|error| usage(format!("--config {}: {error}", path.display())))
}

/// What a file says; `path` is for messages.
///
/// # Errors
/// If it is no TOML.
pub fn in_file(path: &Path, text: &str) -> Result<Vec<Setting>, Failure> {
    let place = |at: usize| {
        let lines_before = text.bytes().take(at).filter(|byte| *byte == b'\n').count();
        format!("{}, line {}", path.display(), lines_before + 1)
    };
    let table = DeTable::parse(text).map_err(|error| {
        let at = error.span().map_or(0, |span| span.start);
        usage(format!("{}: {}", place(at), error.message().replace('\n', ", ")))
    })?;
    let mut settings = Vec::new();
    for (name, value) in table.get_ref() {
        let Some(section) = value.get_ref().as_table() else {
            settings.push(Setting::new(place(name.span().start), name.get_ref(), written(value, text)));
            continue;
        };
        settings.extend(section.iter().map(|(key, value)| {
            let path = format!("{}.{}", name.get_ref(), key.get_ref());
            Setting::new(place(key.span().start), &path, written(value, text))
        }));
    }
    Ok(settings)
}

/// A value of a file as flags have it.
fn written(value: &Spanned<DeValue<'_>>, file: &str) -> String {
    let peer = |peer: &Spanned<DeValue<'_>>| {
        let peer = peer.get_ref();
        Some(format!(
            "{}={}",
            peer.get("pod")?.get_ref().as_integer()?.as_str(),
            peer.get("fabric")?.get_ref().as_str()?
        ))
    };
    let value_of = value.get_ref();
    let peers = value_of.as_array().and_then(|peers| peers.iter().map(peer).collect::<Option<Vec<_>>>());
    let text = value_of.as_str().or_else(|| value_of.as_integer().map(|number| number.as_str()));
    peers
        .map(|peers| peers.join(","))
        .or(text.map(str::to_owned))
        .unwrap_or_else(|| file[value.span()].to_owned())
}

/// Variables that are no keys.
const NOT_KEYS: [&str; 5] = ["KASSA_CONFIG", "KASSA_TOKEN", "KASSA_LOG", "KASSA_FAILPOINT", "KASSA_URLS"];
/// Kubernetes sets variables with these in their names, for each service whose name begins with `kassa`.
const OF_SERVICES: [&str; 3] = ["_SERVICE_HOST", "_SERVICE_PORT", "_PORT_"];

/// The name of a key's environment variable.
fn variable(key: &str) -> String {
    format!("KASSA_{}", key.replace('.', "_").to_uppercase())
}

/// What the environment says, but for the keys that are not `wanted`.
///
/// # Errors
/// If one looks like a key and is none: somebody would believe in it.
pub fn in_environment(wanted: impl Fn(&str) -> bool) -> Result<Vec<Setting>, Failure> {
    let variables = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    Ok(of_variables(variables)?.into_iter().filter(|setting| wanted(&setting.key)).collect())
}

fn of_variables(variables: impl Iterator<Item = (String, String)>) -> Result<Vec<Setting>, Failure> {
    let command = Config::command();
    let keys = command.get_arguments().filter_map(|key| key.get_long());
    let keys: BTreeMap<String, &str> = keys.map(|key| (variable(key), key)).collect();
    let is_of_service =
        |name: &str| name.ends_with("_PORT") || OF_SERVICES.iter().any(|part| name.contains(part));
    let mut settings = Vec::new();
    for (name, text) in variables.filter(|(name, _)| name.starts_with("KASSA_")) {
        match keys.get(&name) {
            Some(key) => settings.push(Setting::new(name, key, text)),
            None if is_of_service(&name) || NOT_KEYS.contains(&&*name) => {}
            None => {
                return Err(usage(format!(
                    "{name}: no key has this name; `kassa serve --print-config` shows all of them"
                )));
            }
        }
    }
    Ok(settings)
}

impl Config {
    /// The configuration that `settings` make; later ones win.
    ///
    /// # Errors
    /// The first thing that is wrong, with its place.
    pub fn read(settings: impl IntoIterator<Item = Setting>) -> Result<Self, Failure> {
        let command = Self::command();
        let mut found = BTreeMap::new();
        for setting in settings {
            if !command.get_arguments().any(|key| key.get_long() == Some(&setting.key)) {
                let (place, key) = (setting.place, setting.key);
                let advice = "`kassa serve --print-config` shows all of them";
                return Err(usage(format!("{place}: `{key}` is no key; {advice}")));
            }
            if has_token(&setting.text) {
                let why = "this is a token, and no setting takes one: `api.tokens` names the directory of their hashes, \
                           and commands take theirs from KASSA_TOKEN";
                return Err(setting.refused(why));
            }
            if let Some(why) = wrong(&setting) {
                return Err(setting.refused(&format!("{:?} {why}", setting.text)));
            }
            found.insert(setting.key.clone(), setting);
        }
        let mut needed =
            command.get_arguments().filter(|key| key.is_required_set()).filter_map(|key| key.get_long());
        if let Some(key) = needed.find(|key| !found.contains_key(*key)) {
            let variable = variable(key);
            return Err(usage(format!("`{key}`: it must be set: in the file, by {variable}, or by --set")));
        }
        let mut config =
            Self::try_parse_from(found.values().map(Setting::as_flag)).expect("each was read by itself");
        config.check(&found)?;
        Ok(config)
    }

    /// The pods that form the cluster.
    #[must_use]
    pub fn first_pods(&self) -> BTreeSet<PodId> {
        self.peers.keys().copied().take(self.pods).collect()
    }

    /// The names that the operators' port answers to.
    #[must_use]
    pub fn hosts(&self) -> Vec<String> {
        let of_peers = self.peers.values().filter_map(|address| Some(address.rsplit_once(':')?.0));
        let further = self.hosts.iter().flat_map(|names| names.split(',')).map(str::trim);
        of_peers.chain(further).map(str::to_owned).collect()
    }

    /// Gives numbers to what depends on the number of pods, and refuses what does not go together.
    fn check(&mut self, found: &BTreeMap<String, Setting>) -> Result<(), Failure> {
        let refuse = |key: &str, why: String| {
            let by_default = Setting::new("by default", key, "");
            Err(found.get(key).unwrap_or(&by_default).refused(&why))
        };
        let known = self.peers.len();
        if self.pods == usize::MAX {
            self.pods = known;
        }
        let pods = self.pods;
        if !(1..=known).contains(&pods) {
            return refuse("cluster.pods", format!("{pods} of {known} pods that `peers` has"));
        }
        if !self.peers.contains_key(&self.pod) {
            return refuse("peers", format!("this pod ({}) must be among them", self.pod.0));
        }
        if !found.contains_key("cluster.replicas") {
            self.replicas = self.replicas.min(pods);
        }
        let replicas = self.replicas;
        if replicas > pods {
            let why = format!("{replicas} replicas need as many pods, and `peers` has {pods}");
            return refuse("cluster.replicas", why);
        }
        self.write_quorum = match self.write_quorum {
            _ if !found.contains_key("stock.write_quorum") => replicas / 2 + 1,
            usize::MAX => replicas,
            number => number,
        };
        if !(replicas / 2 + 1..=replicas).contains(&self.write_quorum) {
            let asked = self.write_quorum;
            let why =
                format!("{asked} of {replicas} replicas: it must be more than half of them, and at most all");
            return refuse("stock.write_quorum", why);
        }
        for (key, holders) in [("payment.pods", &mut self.payment_pods), ("stock.pods", &mut self.stock_pods)]
        {
            if *holders == usize::MAX {
                *holders = pods;
            }
            if !(replicas..=pods).contains(holders) {
                let why = format!(
                    "{holders} of {pods} pods: at least {replicas} must hold the module, as many as `cluster.replicas`, \
                     and at most all"
                );
                return refuse(key, why);
            }
        }
        self.check_access(refuse)
    }

    /// Refuses ports that strangers could use.
    fn check_access(&self, refuse: impl Fn(&str, String) -> Result<(), Failure>) -> Result<(), Failure> {
        let tls = [("tls.ca", &self.tls_ca), ("tls.cert", &self.tls_cert), ("tls.key", &self.tls_key)];
        let (set, missing): (Vec<_>, Vec<_>) = tls.into_iter().partition(|(_, file)| file.is_some());
        if let ([(set, _), ..], [(missing, _), ..]) = (&set[..], &missing[..]) {
            return refuse(set, format!("`{missing}` must be set too: TLS needs `ca`, `cert` and `key`"));
        }
        if !self.fabric.ip().is_loopback() && set.is_empty() {
            let why = format!(
                "{} is not on loopback, so links between pods need TLS: make certificates with `kassa certs ensure \
                 DIR`, and name them in [tls] as `ca`, `cert` and `key`",
                self.fabric
            );
            return refuse("fabric", why);
        }
        if self.open && self.tokens.is_some() {
            return refuse("api.open", "`api.tokens` is set too: leave one of them out".to_owned());
        }
        for (key, address) in [("http", self.http), ("operator", self.operator)] {
            if !address.ip().is_loopback() && !self.open && self.tokens.is_none() {
                let why = format!(
                    "{address} is not on loopback, so requests need tokens: make them with `kassa token new`, and name their \
                     directory in [api] as `tokens`. Or set [api] `open = true`, and everyone may call everything"
                );
                return refuse(key, why);
            }
        }
        Ok(())
    }
}

/// What is wrong with a value by itself.
fn wrong(setting: &Setting) -> Option<String> {
    let error = Config::try_parse_from([setting.as_flag()]).err()?;
    // Without a source it is of the keys that are not there.
    error.source().map(ToString::to_string)
}

/// What `--print-config` says: every key with its default and meaning, as a file to start from.
#[must_use]
pub fn print() -> String {
    let mut text = "# Every key of a pod's configuration, with its default. Any can also be set in the\n\
                    # environment (KASSA_CLUSTER_SHARDS) or by a flag (--set cluster.shards=24).\n"
        .to_owned();
    let (command, mut section) = (Config::command(), "");
    for key in command.get_arguments().filter(|key| !key.is_hide_set()) {
        let path = key.get_long().unwrap_or_default();
        let (of, name) = path.split_once('.').unwrap_or(("", path));
        if of != section {
            section = of;
            let _ = write!(text, "\n[{of}]\n");
        }
        // Whatever a value may not be says what it may be.
        let allowed = wrong(&Setting::new("", path, "?")).unwrap_or_default().replace("is not ", "");
        let _ = writeln!(text, "# {}", key.get_help().map(ToString::to_string).unwrap_or_default());
        let _ = writeln!(text, "# {allowed}");
        let default = key.get_default_values().first().map(|default| default.to_string_lossy());
        let _ = match default {
            Some(number) if number.parse::<u64>().is_ok() || number.parse::<bool>().is_ok() => {
                writeln!(text, "{name} = {number}")
            }
            Some(value) => writeln!(text, "{name} = {value:?}"),
            None if key.is_required_set() => writeln!(text, "# {name} =   (must be set)"),
            None => writeln!(text, "# {name} ="),
        };
    }
    text
}

#[cfg(test)]
mod tests;
