//! The environment variable `CONFIG` fixes some parameters of every scenario. The seed draws the rest.
//!
//! An example is `CONFIG=payment=quorum,stock=write-all,pods=5,payment-pods=3`, in which each part is
//! optional. `CONFIG=all` runs the seeds in each configuration of [`MATRIX`] in turn.

use crate::scenario::{Commit, REPLICAS, Replication, Scenario};
use std::fmt;

/// The tested configurations. They cover each kind of replication and commit, modules on only some of the
/// pods, and clusters too small to survive the loss of a pod.
pub const MATRIX: [&str; 24] = [
    "payment=paxos,stock=quorum",
    "payment=paxos,stock=paxos",
    "payment=paxos,stock=write-all",
    "payment=quorum,stock=quorum",
    "payment=quorum,stock=paxos",
    "payment=quorum,stock=write-all",
    "pods=5,payment-pods=3,stock-pods=5",
    "pods=5,payment-pods=3,stock-pods=3",
    "pods=5,formed=3",
    "pods=5",
    "pods=2",
    "pods=1",
    "commit=blocking,payment=paxos,stock=quorum",
    "commit=blocking,payment=paxos,stock=paxos",
    "commit=blocking,payment=paxos,stock=write-all",
    "commit=blocking,payment=quorum,stock=quorum",
    "commit=blocking,payment=quorum,stock=paxos",
    "commit=blocking,payment=quorum,stock=write-all",
    "commit=blocking,pods=5,payment-pods=3,stock-pods=3",
    "commit=blocking,pods=1",
    "leaders=gathered",
    "leaders=gathered,pods=5,formed=3",
    "zones=3,pods=6",
    "zones=3,pods=7,formed=3",
];

/// The value of `CONFIG` that selects every configuration of [`MATRIX`].
const ALL: &str = "all";

/// The settings that `CONFIG` selects. Without it, there is one setting that fixes nothing.
pub fn settings() -> Vec<Setting> {
    assert!(std::env::var_os("COMMIT").is_none(), "COMMIT is a part of CONFIG: CONFIG=commit=blocking");
    match std::env::var("CONFIG").as_deref() {
        Ok(ALL) => MATRIX.iter().map(|text| Setting::parse(text)).collect(),
        Ok(one) => vec![Setting::parse(one)],
        Err(_) => vec![Setting::default()],
    }
}

/// The commit protocol that `CONFIG` selects, for tests that fix the rest of their scenario themselves.
pub fn commit() -> Commit {
    settings()[0].commit.unwrap_or(Commit::Reserve)
}

#[derive(Clone, Debug, Default)]
pub struct Setting {
    text: String,
    payment: Option<Replication>,
    stock: Option<Replication>,
    write_all: Option<bool>,
    commit: Option<Commit>,
    gathered: bool,
    size_changes: bool,
    /// Whether the seeds draw no lasting conditions.
    pub is_ideal: bool,
    commerce: Option<bool>,
    pods: Option<usize>,
    formed: Option<usize>,
    pub zones: Option<u8>,
    payment_pods: Option<usize>,
    stock_pods: Option<usize>,
}

impl Setting {
    /// Parses a value of `CONFIG`.
    ///
    /// # Panics
    /// If a part is unknown or malformed, since the run would otherwise test the wrong configuration.
    pub fn parse(text: &str) -> Self {
        let mut setting = Self { text: text.to_owned(), ..Self::default() };
        for part in text.split(',').filter(|part| !part.is_empty()) {
            let (name, value) =
                part.split_once('=').unwrap_or_else(|| panic!("CONFIG: {part:?} is no name=value"));
            let number =
                || value.parse().unwrap_or_else(|_| panic!("CONFIG: {value:?} is no number of pods"));
            match (name, value) {
                ("payment", "paxos") => setting.payment = Some(Replication::Paxos),
                ("payment", "quorum") => setting.payment = Some(Replication::Quorum),
                ("stock", "paxos") => setting.stock = Some(Replication::Paxos),
                ("stock", "quorum") => {
                    (setting.stock, setting.write_all) = (Some(Replication::Quorum), Some(false))
                }
                ("stock", "write-all") => {
                    (setting.stock, setting.write_all) = (Some(Replication::Quorum), Some(true))
                }
                ("commit", "reserve") => setting.commit = Some(Commit::Reserve),
                ("commit", "blocking") => setting.commit = Some(Commit::Blocking),
                ("leaders", "gathered") => setting.gathered = true,
                ("conditions", "ideal") => setting.is_ideal = true,
                ("size", "changes") => setting.size_changes = true,
                ("commerce", "on" | "off") => setting.commerce = Some(value == "on"),
                ("pods", _) => setting.pods = Some(number()),
                ("zones", _) => setting.zones = Some(value.parse().expect("CONFIG: a number of zones")),
                ("formed", _) => setting.formed = Some(number()),
                ("payment-pods", _) => setting.payment_pods = Some(number()),
                ("stock-pods", _) => setting.stock_pods = Some(number()),
                _ => panic!("CONFIG: {part:?} is not known"),
            }
        }
        setting
    }

    pub fn apply(&self, scenario: &mut Scenario) {
        scenario.payment = self.payment.unwrap_or(scenario.payment);
        scenario.stock = self.stock.unwrap_or(scenario.stock);
        scenario.write_all = self.write_all.unwrap_or(scenario.write_all);
        scenario.commit = self.commit.unwrap_or(scenario.commit);
        scenario.gathered |= self.gathered;
        scenario.size_changes = self.size_changes;
        scenario.uses_commerce = self.commerce.unwrap_or(scenario.uses_commerce) && self.has_ledger();
        scenario.uses_v1 |= scenario.uses_commerce;
        scenario.fit_to_commerce();
        if let Some(pods) = self.pods {
            (scenario.pods, scenario.formed) = (pods, self.formed.unwrap_or(pods));
            (scenario.payment_pods, scenario.stock_pods) = (scenario.formed, scenario.formed);
            scenario.copies = scenario.copies.min(scenario.formed);
        }
        scenario.payment_pods = self.payment_pods.unwrap_or(scenario.payment_pods);
        scenario.stock_pods = self.stock_pods.unwrap_or(scenario.stock_pods);
        if self.payment_pods.or(self.stock_pods).is_some() {
            scenario.copies = REPLICAS;
        }
        let bounds = scenario.replicas()..=scenario.formed;
        assert!(bounds.contains(&scenario.payment_pods), "CONFIG: payment-pods of {bounds:?}");
        assert!(bounds.contains(&scenario.stock_pods), "CONFIG: stock-pods of {bounds:?}");
    }

    /// Whether this setting fixes nothing, so that the seed draws every parameter.
    pub fn is_free(&self) -> bool {
        self.text.is_empty()
    }

    /// Whether runs with this setting are expected to have reads that a quorum of replicas answers.
    pub fn reads_by_quorum(&self) -> bool {
        self.stock != Some(Replication::Paxos)
    }
    pub fn has_copies(&self) -> bool {
        // If each write waits for all replicas and no disk is lost, a replica rarely lags enough to need a
        // snapshot.
        let waits_for_all = self.write_all == Some(true) && self.commit == Some(Commit::Blocking);
        self.pods.is_none_or(|pods| pods >= REPLICAS) && !waits_for_all
    }
    pub fn has_ledger(&self) -> bool {
        self.commit != Some(Commit::Blocking)
    }
    pub fn has_commerce(&self) -> bool {
        self.has_ledger() && self.commerce != Some(false)
    }
    /// Whether some seeds use only the older routes. Only such seeds have their plain sums checked.
    pub fn has_sums(&self) -> bool {
        self.commerce != Some(true)
    }
    pub fn replaces_disks(&self) -> bool {
        self.pods.is_none_or(|pods| pods >= REPLICAS) && self.commit != Some(Commit::Blocking)
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_free() { f.write_str("") } else { write!(f, "CONFIG={} ", self.text) }
    }
}

/// Whether `TALK` is set, which makes a run print its events.
pub fn talks() -> bool {
    std::env::var_os("TALK").is_some()
}

/// Chooses how much a test tries: `few` in a plain `cargo test`, and `all` with `LONG` set, as in `.ci/long`.
pub fn cases<T>(few: T, all: T) -> T {
    if std::env::var_os("LONG").is_some() { all } else { few }
}
