//! What `bench` says in the end, to people and to programs.

use super::comparison::{Measure, Verdict, measures};
use super::cost::Cost;
use super::engine::NEVER_SENT;
use super::hgrm;
use super::load::Load;
use super::shop::{Books, Shop};
use super::tally::{Offered, Sample, Tally};
use crate::http::Target;
use crate::machine::Machine;
use crate::page::number::{float, short};
use crate::page::table::Table;
use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::{self, Write};
use std::time::Duration;

/// Rows of the distribution for each halving of the distance to 100 %, as HdrHistogram's Java library prints by default.
const TICKS_PER_HALF: u32 = 5;
/// A rate counts as reached if at most one request in so many was never sent.
const UNSENT_ONE_IN: u64 = 100;

/// Units are in the names. `latency_ms` is of committed checkouts, as samples and distribution are; where the load has
/// none, those are of edits and reads.
#[derive(Debug, Deserialize, Serialize)]
pub struct Report {
    /// What was typed.
    pub command: String,
    pub urls: Vec<String>,
    pub load: Load,
    /// How long it was counted: less than was asked for where it ended early.
    pub seconds: f64,
    pub committed: u64,
    pub committed_per_second: f64,
    pub others_per_second: f64,
    pub latency_ms: Latency,
    pub others_latency_ms: Latency,
    pub errors: BTreeMap<String, u64>,
    pub errors_total: u64,
    pub errors_in_warm_up: u64,
    pub longest_silence_ms: f64,
    /// Of all requests, those that failed included.
    pub longest_request_ms: f64,
    pub orders_ran_out: bool,
    pub books: Books,
    pub cost: Option<Cost>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub open_loop: Option<OpenLoop>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub comparison: Option<Comparison>,
    pub machine: Machine,
    pub samples: Vec<Sample>,
    pub distribution: Vec<Quantile>,
    /// The same for HdrHistogram's plotters.
    #[serde(skip)]
    pub hgrm: String,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub struct Latency {
    pub p50: f64,
    pub p90: f64,
    pub p99: f64,
    pub p99_9: f64,
    pub max: f64,
}

/// So many were answered within that time.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub struct Quantile {
    pub quantile: f64,
    pub count: u64,
    pub ms: f64,
}

/// Whether the rate that was asked for was offered.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct OpenLoop {
    pub rate_per_second: f64,
    pub rate_reached: bool,
    #[serde(flatten)]
    pub offered: Offered,
}

/// This run beside an earlier one.
#[derive(Debug, Serialize)]
pub struct Comparison {
    pub with: String,
    /// Settings in which the runs differ.
    pub differing: Vec<String>,
    pub measures: [Measure; 3],
    /// Whether any of the measures says so.
    pub slower: bool,
    pub faster: bool,
}

impl Latency {
    fn of(latency_us: &Histogram<u64>) -> Self {
        let ms = |quantile| float(latency_us.value_at_quantile(quantile)) / 1_000.0;
        Self { p50: ms(0.5), p90: ms(0.9), p99: ms(0.99), p99_9: ms(0.999), max: ms(1.0) }
    }
}

impl fmt::Display for Latency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { p50, p90, p99, p99_9, max } = self;
        write!(f, "p50 {p50:.1}  p90 {p90:.1}  p99 {p99:.1}  p99.9 {p99_9:.1}  max {max:.1}")
    }
}

impl Report {
    #[must_use]
    pub fn new(shop: &Shop, load: &Load, tally: Tally, books: Books) -> Self {
        let seconds = (tally.until - tally.from).as_secs_f64();
        let per_second = |count: u64| float(count) / seconds.max(f64::EPSILON);
        let ms = |time: Duration| time.as_secs_f64() * 1_000.0;
        let sampled = if load.has_checkouts() { &tally.latency_us } else { &tally.others_latency_us };
        let mut count = 0;
        let steps = sampled.iter_quantiles(TICKS_PER_HALF).map(|step| {
            count += step.count_since_last_iteration();
            let ms = float(step.value_iterated_to()) / 1_000.0;
            Quantile { quantile: step.quantile_iterated_to(), count, ms }
        });
        Self {
            command: kassa_terminal::shell::line(std::env::args_os()),
            urls: shop.targets.iter().map(Target::url).collect(),
            load: load.explicit(),
            seconds,
            committed: tally.committed,
            committed_per_second: per_second(tally.committed),
            others_per_second: per_second(tally.others),
            latency_ms: Latency::of(&tally.latency_us),
            others_latency_ms: Latency::of(&tally.others_latency_us),
            errors_total: tally.errors.values().sum(),
            errors_in_warm_up: tally.errors_before,
            longest_silence_ms: ms(tally.silence),
            longest_request_ms: ms(tally.longest),
            orders_ran_out: tally.ran_out,
            books,
            cost: None,
            open_loop: load.rate.map(|rate_per_second| OpenLoop {
                rate_per_second,
                rate_reached: tally.offered.never_sent * UNSENT_ONE_IN <= tally.offered.due,
                offered: tally.offered,
            }),
            comparison: None,
            machine: Machine::this(),
            distribution: steps.collect(),
            hgrm: hgrm::text(sampled),
            errors: tally.errors,
            samples: tally.samples,
        }
    }

    /// Something was measured, and the books agree.
    #[must_use]
    pub fn is_good(&self) -> bool {
        self.books.agree && self.per_second() > 0.0
    }

    /// Whether anything is slower than in the run that it was compared with.
    #[must_use]
    pub fn is_slower(&self) -> bool {
        self.comparison.as_ref().is_some_and(|comparison| comparison.slower)
    }

    /// Checkouts; where there are none, edits and reads.
    #[must_use]
    pub fn per_second(&self) -> f64 {
        if self.load.has_checkouts() { self.committed_per_second } else { self.others_per_second }
    }

    /// Of the same.
    #[must_use]
    pub fn latency(&self) -> Latency {
        if self.load.has_checkouts() { self.latency_ms } else { self.others_latency_ms }
    }

    /// Sets an earlier run beside this one.
    pub fn compare(&mut self, with: String, before: &Self) {
        let settings = |report: &Self| {
            let all = [serde_json::to_value(report.load.explicit()), serde_json::to_value(&report.machine)];
            all.into_iter()
                .flatten()
                .filter_map(|part| part.as_object().cloned())
                .flatten()
                .collect::<Vec<_>>()
        };
        let both = settings(before).into_iter().zip(settings(self)).filter(|(one, other)| one != other);
        let differing = both.map(|((name, one), (_, other))| format!("{name} {one} → {other}")).collect();
        let measures = measures(&before.samples, &self.samples);
        let [slower, faster] = [Verdict::Slower, Verdict::Faster]
            .map(|verdict| measures.iter().any(|measure| measure.verdict == verdict));
        self.comparison = Some(Comparison { with, differing, measures, slower, faster });
    }

    /// How it was loaded, in one line.
    #[must_use]
    pub fn title(&self) -> String {
        let clients = self.load.clients();
        let who = match self.load.rate {
            Some(rate) => {
                format!("{rate} requests a second, at most {clients} on their way")
            }
            None => format!("{clients} clients"),
        };
        let merged = self.load.merge.map_or_else(String::new, |n| format!(", up to {n} checkouts a request"));
        format!("{who}{merged}, for {:.1} s on {}", self.seconds, self.urls.join(" "))
    }

    #[must_use]
    pub fn text(&self) -> String {
        let mut text = format!("bench - {}\n{}", self.title(), self.results().text());
        if let Some(comparison) = &self.comparison {
            let _ = write!(text, "\n{}", comparison.results().text());
            for difference in &comparison.differing {
                let _ = writeln!(text, " differs: {difference}");
            }
        }
        text.trim_end().to_owned()
    }

    /// The results, each with its name.
    #[must_use]
    pub fn results(&self) -> Table {
        let mut table = Table::default();
        let mut row = |name: &str, value: String| table.rows.push(vec![name.to_owned(), value]);
        if self.load.has_checkouts() {
            let (count, rate) = (self.committed, self.committed_per_second);
            row("committed checkouts", format!("{count}  ({rate:.0} a second)"));
            row("latency in ms", self.latency_ms.to_string());
        }
        if self.others_per_second > 0.0 {
            row("edits and reads", format!("{:.0} a second", self.others_per_second));
            row("latency in ms", self.others_latency_ms.to_string());
        }
        let errors = self.errors.iter().map(|(code, count)| format!("{code} {count}")).collect::<Vec<_>>();
        row("errors", if errors.is_empty() { "none".to_owned() } else { errors.join(", ") });
        if let Some(cost) = &self.cost {
            row("cost", cost.line());
        }
        row("longest silence", format!("{:.0} ms", self.longest_silence_ms));
        row("books", self.books.to_string());
        if self.orders_ran_out {
            row(
                "note",
                "the orders ran out before the time did: ask for more with --count, or use --orders live"
                    .to_owned(),
            );
        }
        if self.errors.contains_key(NEVER_SENT) {
            let why = "all connections waited for answers until the end: latencies are too low";
            row(NEVER_SENT, why.to_owned());
        }
        table
    }
}

impl Comparison {
    /// What is known of both runs.
    #[must_use]
    pub fn results(&self) -> Table {
        let mut table = Table::new(&["compared with an earlier run", "before", "now", ""]);
        for measure in &self.measures {
            let (before, after) = (short(measure.before), short(measure.after));
            table.rows.push(vec![measure.name.to_owned(), before, after, measure.to_string()]);
        }
        table
    }
}
