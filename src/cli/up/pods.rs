//! Builds the configuration file and the command line of each pod of a local cluster.

use super::ports::Ports;
use anyhow::Context;
use kassa_maintenance::data::layout::Size;
use kassa_server::config::{self, Config, Environment, Setting, Settings};
use kassa_supervisor::children::{OWN_KEYS, Spec};
use kassa_terminal::exit::say;
use kassa_terminal::fail;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use tokio::sync::watch;
use toml::{Table, Value};

/// The configuration that all pods have in common, from a file and from flags.
#[derive(Debug)]
pub struct Shared {
    /// The settings that go into each pod's configuration file.
    table: Table,
    /// The number of pods that get addresses, including pods that may be added later.
    room: u16,
}

impl Shared {
    /// Reads the settings that all pods share. Also returns the whole configuration of the first pod.
    ///
    /// The environment overrides `file`, which overrides `restored`, the file of settings that a restore has left. `leaders` is
    /// the value of `cluster.leaders` if none of the three sets that key.
    ///
    /// # Errors
    /// If a file cannot be read, is invalid, or sets a key that `kassa up` sets itself.
    pub fn read(
        [restored, file]: [Option<&Path>; 2],
        size: Size,
        room: u16,
        ports: Ports,
        leaders: &str,
    ) -> anyhow::Result<(Self, Config)> {
        let mut settings = Vec::new();
        for file in [restored, file].into_iter().flatten() {
            settings.extend(config::read_file(file)?);
        }
        if let Some(key) = settings.iter().map(Setting::key).find(|key| OWN_KEYS.contains(key)) {
            return Err(fail::usage(format!(
                "--config: `{key}` is set by `kassa up` for each pod\nleave it out, or run the pods by hand with `kassa serve`"
            ))
            .into());
        }
        let mut table = Table::new();
        for setting in Settings::check(settings.clone())?.iter() {
            set(&mut table, setting.key(), setting.text());
        }
        let environment = Environment::of_process();
        environment.warnings.iter().for_each(|warning| say(warning));
        settings
            .extend(environment.settings.into_iter().filter(|setting| !OWN_KEYS.contains(&setting.key())));
        if settings.iter().all(|setting| setting.key() != "cluster.leaders") {
            settings.push(Setting::new("`kassa up`", "cluster.leaders", leaders));
            set(&mut table, "cluster.leaders", leaders);
        }
        let flags = [
            ("--payment-pods", "payment.pods", size.payment_pods),
            ("--stock-pods", "stock.pods", size.stock_pods),
        ];
        for (flag, key, pods) in flags.into_iter().filter_map(|(flag, key, pods)| Some((flag, key, pods?))) {
            settings.push(Setting::new(flag, key, pods));
            set(&mut table, key, &pods.to_string());
        }
        settings.push(Setting::new("`kassa up`", "cluster.pods", size.pods()));
        set(&mut table, "cluster.pods", &size.pods().to_string());
        // Only an argument lets a pod form a cluster, so a pod that is started by hand with its file never does.
        set(&mut table, "cluster.join_only", "true");
        let shared = Self { table, room };
        settings.extend(
            shared.own(0, Path::new(""), ports).map(|(key, text)| Setting::new("`kassa up`", key, text)),
        );
        Ok((shared, Config::read(settings)?))
    }

    /// Turns on TLS between the pods, with the files in the directory `certificates`.
    ///
    /// # Errors
    /// If the user's configuration already names certificates.
    pub fn encrypt(&mut self, certificates: &Path) -> anyhow::Result<()> {
        if self.table.contains_key("tls") {
            let why =
                "--tls makes certificates, and --config names others under [tls]\nleave one of them out";
            return Err(fail::usage(why).into());
        }
        for (key, name) in [("tls.ca", "ca.crt"), ("tls.cert", "tls.crt"), ("tls.key", "tls.key")] {
            set(&mut self.table, key, &certificates.join(name).display().to_string());
        }
        Ok(())
    }

    /// The settings that differ from pod to pod. The pod's directory is inside `data`.
    fn own(&self, pod: u16, data: &Path, ports: Ports) -> [(&'static str, String); OWN_KEYS.len()] {
        let local = |port: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, port)).to_string();
        let peer = |peer: u16| format!("{peer}={}", local(ports.fabric + peer));
        [
            ("pod", pod.to_string()),
            ("http", local(ports.http + pod)),
            ("operator", local(ports.operator + pod)),
            ("fabric", local(ports.fabric + pod)),
            ("peers", (0..self.room).map(peer).collect::<Vec<_>>().join(",")),
            ("data", data.join(format!("pod-{pod}")).display().to_string()),
        ]
    }

    /// The command line and files of each pod, including pods that may be added later.
    ///
    /// # Errors
    /// If the path of the running kassa program cannot be found.
    pub fn specs(&self, data: &Path, ports: Ports, restart: bool) -> anyhow::Result<Vec<Spec>> {
        let program = std::env::current_exe().context("cannot find the kassa binary itself")?;
        let spec = |pod: u16| {
            let mut table = self.table.clone();
            for (key, text) in self.own(pod, data, ports) {
                set(&mut table, key, &text);
            }
            let dir = data.join(format!("pod-{pod}"));
            let (config, parent) = (dir.join("kassa.toml"), std::process::id().to_string());
            let arguments = ["serve", "--config", &config.display().to_string(), "--with-parent", &parent];
            let text = format!("# Written by `kassa up`, anew at every start.\n{table}");
            Spec {
                name: format!("pod {pod}"),
                program: program.clone(),
                arguments: arguments.map(str::to_owned).into(),
                changing_argument: watch::Sender::default(),
                port: None,
                log: dir.join("log"),
                config: Some((config, text)),
                pid_file: Some(dir.join("pid")),
                restart,
                must_start: false,
                hears: false,
            }
        };
        Ok((0..self.room).map(spec).collect())
    }
}

/// Sets a key in a TOML table. A key such as `tls.ca` goes into its section.
fn set(table: &mut Table, key: &str, text: &str) {
    let (section, name) = key.split_once('.').unwrap_or(("", key));
    let mut within = table;
    if !section.is_empty() {
        let section = within.entry(section).or_insert_with(|| Value::Table(Table::new()));
        within = section.as_table_mut().expect("read as a configuration");
    }
    within.insert(name.to_owned(), config::toml_value(text));
}
