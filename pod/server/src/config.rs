//! A pod's configuration. Flags override the environment, which overrides the TOML file.
//!
//! An unknown key or an invalid value is an error that names its source, because an operator would otherwise rely on a setting
//! that has no effect. An unknown `KASSA_` variable gets only a warning, since it may be meant for another program.

mod keys;
pub mod parsers;
mod pattern;
mod print;

pub use kassa_startup::{Setting, in_file, read_file, toml_value};
pub use keys::Config;
pub use print::{print, print_in_effect};

use clap::{CommandFactory, Parser};
use kassa_api::access::has_token;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::PodId;
use kassa_terminal::fail::{Failure, usage};
use kassa_terminal::password;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;

/// Environment variables that kassa reads but that are not configuration keys.
const NOT_KEYS: [&str; 5] = ["KASSA_CONFIG", "KASSA_TOKEN", "KASSA_LOG", "KASSA_FAILPOINT", "KASSA_URLS"];
/// Beginnings of the names of variables that the clients, their fixtures, the example shops and kassa-stripe read.
const OF_CLIENTS: [&str; 4] = ["KASSA_BIN", "KASSA_URL", "KASSA_TRUST_ANSWERS", "KASSA_STRIPE_"];
/// Parts of the names of variables that Kubernetes sets for each service, such as `KASSA_SERVICE_HOST`. Such variables cause no
/// warning about an unknown key.
const OF_SERVICES: [&str; 3] = ["_SERVICE_HOST", "_SERVICE_PORT", "_PORT_"];
/// The Kubernetes manifests pass `cluster.zone` in this variable, which `KASSA_CLUSTER_ZONE` overrides. So an overlay can set
/// the zone without touching the base's variables.
const ZONE_LABEL: &str = "POD_TOPOLOGY_ZONE";

/// The name of a key's environment variable.
fn variable(key: &str) -> String {
    format!("KASSA_{}", key.replace('.', "_").to_uppercase())
}

/// The settings from environment variables.
#[derive(Debug, Default)]
pub struct Environment {
    pub settings: Vec<Setting>,
    /// One warning for each `KASSA_` variable that matches no key.
    pub warnings: Vec<String>,
}

impl Environment {
    #[must_use]
    pub fn of_process() -> Self {
        Self::of(
            std::env::vars_os()
                .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?))),
        )
    }

    fn of(variables: impl Iterator<Item = (String, String)>) -> Self {
        let command = Config::command();
        let keys = command.get_arguments().filter_map(|key| key.get_long());
        let keys: BTreeMap<String, &str> = keys.map(|key| (variable(key), key)).collect_tree();
        let is_of_service =
            |name: &str| name.ends_with("_PORT") || OF_SERVICES.iter().any(|part| name.contains(part));
        let is_of_client = |name: &str| OF_CLIENTS.iter().any(|beginning| name.starts_with(beginning));
        let mut environment = Self::default();
        for (name, text) in variables {
            if name == ZONE_LABEL && !text.is_empty() {
                environment.settings.insert(0, Setting::new(ZONE_LABEL, "cluster.zone", &text));
            }
            let Some(rest) = name.strip_prefix("KASSA_") else { continue };
            if let Some(key) = keys.get(&name) {
                environment.settings.push(Setting::new(name, key, text));
            } else if !is_of_service(&name) && !is_of_client(&name) && !NOT_KEYS.contains(&&*name) {
                let key = nearest_key(rest);
                environment.warnings.push(format!(
                    "{} is ignored: no key has this name; the nearest is `{key}` ({})",
                    name.escape_debug(),
                    variable(&key)
                ));
            }
        }
        environment
    }
}

/// Finds the key most similar to `name`, to suggest it in a message. The parts after the last dot are compared too, to catch a
/// key in the wrong section.
fn nearest_key(name: &str) -> String {
    let last_part = |name: &str| name.rsplit('.').next().unwrap_or_default().to_lowercase();
    let whole = |name: &str| name.replace('.', "_").to_lowercase();
    let likeness = |key: &str| {
        let by_whole = strsim::normalized_damerau_levenshtein(&whole(name), &whole(key));
        let by_last_part = strsim::normalized_damerau_levenshtein(&last_part(name), &last_part(key));
        // A correct name in the wrong section is the likeliest mistake, so that match gets a bonus.
        let is_misplaced = last_part(name) == last_part(key);
        (by_whole + by_last_part).max(2.0 * by_whole) + f64::from(is_misplaced)
    };
    let command = Config::command();
    let keys = command.get_arguments().filter_map(|key| key.get_long());
    keys.max_by(|one, other| likeness(one).total_cmp(&likeness(other))).unwrap_or_default().to_owned()
}

/// The last setting of each key. Each value is valid by itself, but the combination is not yet checked.
#[derive(Debug, Default)]
pub struct Settings {
    by_key: BTreeMap<String, Setting>,
}

impl Settings {
    /// Checks `settings` one by one; later ones win.
    ///
    /// # Errors
    /// The first invalid setting, with its source.
    pub fn check(settings: impl IntoIterator<Item = Setting>) -> Result<Self, Failure> {
        let command = Config::command();
        let mut checked = Self::default();
        for setting in settings {
            if command.get_arguments().all(|key| key.get_long() != Some(setting.key())) {
                let (place, key, nearest) =
                    (setting.place(), setting.key().escape_debug(), nearest_key(setting.key()));
                let advice = "`kassa serve --print-config` shows all of them";
                return Err(usage(format!(
                    "{place}: `{key}` is no key; the nearest is `{nearest}`, and {advice}"
                )));
            }
            if has_token(setting.text()) {
                let why = "this is a token, and no setting takes one: `api.tokens` names the directory of their hashes, \
                           and commands take theirs from KASSA_TOKEN";
                return Err(setting.refused(why));
            }
            if let Some(why) = wrong(&setting) {
                return Err(setting.refused(&format!("{:?} {why}", password::hide_in_value(setting.text()))));
            }
            // `--print-config` and a pod's status show valid settings as they are. The office's links may have an `@` in their
            // paths, and their parser has refused a password.
            if !setting.key().starts_with("office.")
                && password::hide_in_text(setting.text()) != setting.text()
            {
                return Err(
                    setting.refused("this has a URL with a user or a password, and no setting takes one")
                );
            }
            checked.by_key.insert(setting.key().to_owned(), setting);
        }
        Ok(checked)
    }

    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Setting> {
        self.by_key.get(key)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Setting> {
        self.by_key.values()
    }

    /// The keys that have no default, and are not set.
    #[must_use]
    pub fn missing(&self) -> Vec<String> {
        let command = Config::command();
        let needed =
            command.get_arguments().filter(|key| key.is_required_set()).filter_map(|key| key.get_long());
        needed.filter(|key| self.get(key).is_none()).map(str::to_owned).collect()
    }

    /// Combines the settings and the defaults into a configuration.
    ///
    /// # Errors
    /// If a required key is missing, or settings contradict each other.
    pub fn config(&self) -> Result<Config, Failure> {
        if let Some(key) = self.missing().first() {
            let variable = variable(key);
            return Err(usage(format!("`{key}`: it must be set: in the file, by {variable}, or by --set")));
        }
        let mut config = Config::try_parse_from(self.iter().map(as_flag)).expect("each was read by itself");
        config.is_operator_set = self.get("operator").is_some();
        config.file_allows_forming =
            !config.join_only && self.get("cluster.join_only").is_some_and(Setting::is_from_file);
        config.check(&self.by_key)?;
        Ok(config)
    }
}

impl Config {
    /// Builds the configuration from `settings`. A later setting overrides an earlier one.
    ///
    /// # Errors
    /// The first invalid setting, with its source.
    pub fn read(settings: impl IntoIterator<Item = Setting>) -> Result<Self, Failure> {
        Settings::check(settings)?.config()
    }

    /// The pods that form the cluster at its first start: the first `cluster.pods` of those in `peers`. The others may join
    /// later.
    #[must_use]
    pub fn first_pods(&self) -> BTreeSet<PodId> {
        self.peers.keys().copied().take(self.pods).collect_tree()
    }

    /// Every current or possible future pod, with the address at which other pods connect to it.
    pub fn addresses(&self) -> impl Iterator<Item = (PodId, &String)> {
        self.peers.iter().chain(&self.further_peers).map(|(&pod, address)| (pod, address))
    }

    /// Whether all pods run on this machine, or in this container.
    pub(crate) fn are_peers_on_loopback(&self) -> bool {
        let is_loopback = |at: std::net::SocketAddr| at.ip().is_loopback();
        self.peers.values().all(|address| address.parse().is_ok_and(is_loopback))
    }

    /// The host names that the HTTP ports accept in the `Host` header: those of all pods, and those in `api.hosts`.
    #[must_use]
    pub fn hosts(&self) -> Vec<String> {
        let of_peers = self.addresses().filter_map(|(_, address)| Some(address.rsplit_once(':')?.0));
        let further = self.hosts.iter().flat_map(|names| names.split(',')).map(str::trim);
        of_peers.chain(further).map(str::to_owned).collect()
    }

    /// Resolves the values that depend on the number of pods, and rejects settings that contradict each other.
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
        if let Some(statefulset) = &self.statefulset {
            self.further_peers = pattern::further_peers(statefulset, &self.peers);
        }
        if !self.addresses().any(|(pod, _)| pod == self.pod) {
            return refuse("peers", format!("this pod ({}) must be among them", self.pod.0));
        }
        if pods > 1 && self.fabric.port() == 0 {
            return refuse(
                "fabric",
                "with port 0 the other pods cannot find this one: use its port in `peers`".to_owned(),
            );
        }
        if !found.contains_key("cluster.replicas") {
            self.replicas = self.replicas.min(pods);
        }
        let replicas = self.replicas;
        if replicas > pods {
            let source = if pods < known { "`cluster.pods` is" } else { "`peers` has" };
            let why = format!("{replicas} replicas need as many pods, and {source} {pods}");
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

    /// Checks that each port that other machines can reach is protected: links between pods by TLS, and HTTP by tokens unless
    /// `api.open` is set.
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

fn as_flag(setting: &Setting) -> String {
    format!("--{}={}", setting.key(), setting.text())
}

/// Validates one value, regardless of other keys. Returns the error message, if any.
fn wrong(setting: &Setting) -> Option<String> {
    let error = Config::try_parse_from([as_flag(setting)]).err()?;
    // Only this one key was parsed, so clap fails even for a valid value, because required keys are missing. `source()` tells the
    // two cases apart: it is `None` for missing keys, and has the value parser's message for an invalid value.
    error.source().map(ToString::to_string)
}

#[cfg(test)]
mod tests;
