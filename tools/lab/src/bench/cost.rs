//! What a committed checkout costs a cluster on this machine: processor time by thread, and what its pods count.

use crate::http::Target;
use crate::page::number::{float, short};
use crate::status;
use kassa_protocols::collect::CollectTree;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{read_dir, read_to_string};
use std::path::{Path, PathBuf};

/// The kernel counts processor time in hundredths of a second.
const TICK_US: u64 = 10_000;

/// Where the cost is read.
#[derive(Debug, Default)]
pub struct Meter {
    pub operators: Vec<Target>,
    /// Of `kassa up`, which has the process ids.
    pub data: Option<PathBuf>,
}

/// All that was spent until some moment.
#[derive(Debug, Default)]
pub struct Reading {
    processes: Vec<String>,
    cpu_us: BTreeMap<String, u64>,
    /// By pod, and name in its `/status`.
    counts: BTreeMap<(u8, String), u64>,
}

/// For each committed checkout.
#[derive(Debug, Deserialize, Serialize)]
pub struct Cost {
    pub cpu_us_total: f64,
    pub cpu_us: BTreeMap<String, f64>,
    /// Over all pods.
    pub counts: BTreeMap<String, f64>,
}

impl Meter {
    pub async fn read(&self) -> Reading {
        let mut reading = Reading::default();
        let pid = |dir: &str| {
            Some(read_to_string(self.data.as_ref()?.join(dir).join("pid")).ok()?.trim().to_owned())
        };
        for target in &self.operators {
            let Ok(status) = status::of(target).await else { continue };
            let counts: BTreeMap<String, u64> =
                serde_json::from_value(serde_json::json!(status.cost)).unwrap_or_default();
            reading.counts.extend(counts.into_iter().map(|(name, count)| ((status.pod, name), count)));
            if let Some(pid) = pid(&format!("pod-{}", status.pod)) {
                reading.add(&pid, |thread| format!("pod {} {}", status.pod, kind(thread)));
            }
        }
        let master = pid("nginx");
        let all = read_dir("/proc").into_iter().flatten().flatten();
        for worker in all.filter(|it| stat(&it.path()).is_some_and(|(_, parent, _)| Some(parent) == master)) {
            reading.add(&worker.file_name().to_string_lossy(), |_| "nginx".to_owned());
        }
        reading.add("self", |_| "client".to_owned());
        reading
    }
}

fn kind(thread: &str) -> &'static str {
    match thread {
        "kassa-loop" => "event loop",
        "kassa-io" => "I/O",
        "kassa-operator" => "operator",
        _ => "storage",
    }
}

/// Name, parent and processor time of a process or thread.
fn stat(dir: &Path) -> Option<(String, String, u64)> {
    let text = read_to_string(dir.join("stat")).ok()?;
    let (name, rest) = text.split_once('(')?.1.rsplit_once(") ")?;
    let fields: Vec<&str> = rest.split(' ').collect();
    let ticks = fields.get(11..13)?.iter().filter_map(|field| field.parse::<u64>().ok()).sum::<u64>();
    Some((name.to_owned(), fields[1].to_owned(), ticks * TICK_US))
}

impl Reading {
    fn add(&mut self, pid: &str, name: impl Fn(&str) -> String) {
        self.processes.push(pid.to_owned());
        let threads = read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
        for (thread, _, us) in threads.filter_map(|thread| stat(&thread.path())) {
            *self.cpu_us.entry(name(&thread)).or_default() += us;
        }
    }

    /// `None` unless something was sold, by the same pods throughout.
    #[must_use]
    pub fn since(&self, before: &Self, sold: u64) -> Option<Cost> {
        if sold == 0 || self.counts.is_empty() || self.processes != before.processes {
            return None;
        }
        let each = |spent: u64| float(spent) / float(sold);
        let mut counts = BTreeMap::new();
        for (key @ (_, name), count) in &self.counts {
            *counts.entry(name.clone()).or_default() += each(count.checked_sub(*before.counts.get(key)?)?);
        }
        let spent = |(name, us): (&String, &u64)| {
            (name.clone(), each(us.saturating_sub(*before.cpu_us.get(name).unwrap_or(&0))))
        };
        let cpu_us: BTreeMap<String, f64> = self.cpu_us.iter().map(spent).collect_tree();
        Some(Cost { cpu_us_total: cpu_us.values().sum(), cpu_us, counts })
    }
}

impl Cost {
    #[must_use]
    pub fn line(&self) -> String {
        let count = |name: &str| short(self.counts.get(name).copied().unwrap_or(f64::NAN));
        // Processor times are unknown on a system without `/proc`.
        let cpu = if self.cpu_us.is_empty() {
            String::new()
        } else {
            format!("{} µs of CPU, ", short(self.cpu_us_total))
        };
        format!("{cpu}{} messages and {} syncs a checkout", count("messages"), count("fsyncs"))
    }
}
