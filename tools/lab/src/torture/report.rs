//! What a run says in the end, for people and for programs.

use super::schedule::Fault;
use crate::page::number::grouped;
use anyhow::Context;
use kassa_histories as histories;
use kassa_histories::findings::{Book, by_book};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt::Write;

/// Findings that are listed.
const SHOWN_MAX: usize = 20;
const SECOND_US: u64 = 1_000_000;

/// What the clients counted.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Tally {
    pub requests: u64,
    pub slowest_ms: u64,
    /// Attempts by how they ended: `200`, `409 out_of_stock`, `connection refused`.
    pub answers: BTreeMap<String, u64>,
    /// Errors while at most one pod was ill and nginx was well: clients should see none.
    pub unexcused: Vec<String>,
    /// For each second the answers that told an outcome, and the others.
    pub told_and_failed_per_second: Vec<[u64; 2]>,
}

impl Tally {
    /// Counts one attempt.
    pub fn count(&mut self, now_us: u64, word: String, is_told: bool) {
        let second = usize::try_from(now_us / SECOND_US).unwrap_or(usize::MAX);
        let seconds = &mut self.told_and_failed_per_second;
        if seconds.len() <= second {
            seconds.resize(second + 1, [0, 0]);
        }
        seconds[second][usize::from(!is_told)] += 1;
        *self.answers.entry(word).or_default() += 1;
    }

    /// How many answers each whole second told between two moments.
    fn told(&self, from_us: u64, to_us: u64) -> impl Iterator<Item = u64> {
        let no = |second: u64| usize::try_from(second).unwrap_or(usize::MAX);
        let (from, to) = (no(from_us.div_ceil(SECOND_US)), no(to_us / SECOND_US));
        self.told_and_failed_per_second.iter().take(to).skip(from).map(|[told, _]| *told)
    }

    /// Their mean.
    #[must_use]
    pub fn rate(&self, from_us: u64, to_us: u64) -> u64 {
        let count = self.told(from_us, to_us).count() as u64;
        self.told(from_us, to_us).sum::<u64>() / count.max(1)
    }

    /// After how many seconds, from a moment on, one first told as many.
    #[must_use]
    pub fn back_after_s(&self, from_us: u64, rate: u64) -> Option<usize> {
        self.told(from_us, u64::MAX).position(|told| told >= rate)
    }
}

/// Where something was found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Book(Book),
    /// An answer that the contract does not have, or an error that no fault explains.
    Answers,
    /// A process ended by itself, or did not end.
    Processes,
    /// Something has no end, though nothing is broken.
    Progress,
    Disks,
    /// The feed ended, or the audit failed.
    Ledger,
    /// The checks themselves.
    Checks,
}

impl Part {
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Book(Book::StockTold) => "stock told",
            Self::Book(Book::StockHeld) => "stock held",
            Self::Book(Book::PaymentTold) => "payment told",
            Self::Book(Book::PaymentHeld) => "payment held",
            Self::Answers => "answers",
            Self::Processes => "processes",
            Self::Progress => "progress",
            Self::Disks => "disks",
            Self::Ledger => "ledger",
            Self::Checks => "checks",
        }
    }
}

/// Something that is wrong.
#[derive(Clone, Debug, Serialize)]
pub struct Finding {
    /// The [`Part::word`] of where it was found.
    pub part: &'static str,
    /// The book that it stands in, if it is about users, items or orders.
    pub book: Option<Book>,
    pub at_ms: u64,
    /// What was broken when it was found.
    pub during: String,
    pub what: String,
    /// The file that has all there is to see.
    pub evidence: Option<String>,
}

/// How much was checked.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Checked {
    pub scenes: u64,
    #[serde(flatten)]
    pub histories: histories::findings::Report,
    pub asked_again: u64,
    /// Of the feed. The audit runs unless there are none.
    pub events: u64,
    pub disks: u64,
}

/// How soon all was well again, in milliseconds.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Recovery {
    pub ready_after_ms: Option<u64>,
    pub answers_per_second_before: u64,
    pub answers_per_second_after: u64,
    pub throughput_back_after_s: Option<usize>,
    pub no_data_moves_after_ms: Option<u64>,
    pub requests_end_after_ms: Option<u64>,
    pub nothing_in_flight_after_ms: Option<u64>,
}

/// Everything there is to tell.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Report {
    pub good: bool,
    /// Whether the run went to its end.
    pub complete: bool,
    pub seed: u64,
    pub again: String,
    pub data: String,
    pub behind_nginx: bool,
    pub pods: u16,
    pub faults: Vec<Fault>,
    pub checked: Checked,
    #[serde(flatten)]
    pub tally: Tally,
    pub after_the_faults: Recovery,
    pub inconsistencies: BTreeMap<&'static str, usize>,
    pub findings: Vec<Finding>,
}

impl Report {
    /// The four lines that every verification ends with.
    #[must_use]
    pub fn books(&self) -> [(&'static str, usize); 4] {
        by_book(self.findings.iter().filter_map(|finding| finding.book))
    }

    #[must_use]
    pub fn verdict(&self) -> String {
        match self.findings.len() {
            0 if self.complete => "all good: nothing lost, nothing untrue, all well again".to_owned(),
            0 => "interrupted, with nothing found".to_owned(),
            count => format!("{count} WRONG"),
        }
    }

    #[must_use]
    pub fn text(&self) -> String {
        let mut text = self.checked();
        for (what, count) in self.books() {
            let _ = writeln!(text, "torture - {what}: {count}");
        }
        for Finding { at_ms, during, what, evidence, .. } in self.findings.iter().take(SHOWN_MAX) {
            let _ = writeln!(text, "\nWRONG after {} s, {during}:\n  {what}", at_ms / 1_000);
            if let Some(file) = evidence {
                let _ = writeln!(text, "  evidence: {file}");
            }
        }
        let Self { data, again, .. } = self;
        let verdict = self.verdict();
        text + &format!("\ntorture - {verdict}\n  timeline: {data}/torture.html\n  again:    {again}")
    }

    /// What was checked, and how much of it.
    fn checked(&self) -> String {
        let count = |word: &dyn std::fmt::Display, count: u64| format!("{word} × {}", grouped(count));
        let mut kinds: BTreeMap<_, u64> = BTreeMap::new();
        self.faults.iter().for_each(|fault| *kinds.entry(fault.kind).or_default() += 1);
        let kinds: Vec<String> = kinds.iter().map(|(kind, times)| count(kind, *times)).collect();
        let answers = self.tally.answers.iter().map(|(word, times)| count(word, *times));
        let Checked { scenes, histories, asked_again, events, disks } = &self.checked;
        let mut text = format!(
            "faults:    {}\nrequests:  {} judged in {scenes} scenes: {} charged, {} effects of /v1, {} refused, {} repeated under old keys; the slowest took {} ms\nanswers:   {}\nhistories: {} of users and items are linearizable, to the last unit and the last place; {} undecided\n",
            kinds.join(", "),
            grouped(histories.operations),
            grouped(histories.charged),
            grouped(histories.effects),
            grouped(histories.refused),
            grouped(histories.repeats),
            self.tally.slowest_ms,
            answers.collect::<Vec<_>>().join(", "),
            grouped(histories.histories),
            histories.undecided,
        );
        if self.behind_nginx {
            let errors = self.tally.unexcused.len();
            let _ = writeln!(text, "errors that clients saw while at most one pod was ill: {errors}");
            for error in self.tally.unexcused.iter().take(SHOWN_MAX) {
                let _ = writeln!(text, "  {error}");
            }
        }
        let after = &self.after_the_faults;
        if let (Some(ready), Some(back)) = (after.ready_after_ms, after.throughput_back_after_s) {
            let (before, now) = (after.answers_per_second_before, after.answers_per_second_after);
            let _ = writeln!(
                text,
                "after the last fault all pods were ready in {ready} ms, and clients served in {back} s ({now} answers a second, {before} before the faults)"
            );
        }
        if self.complete && *events > 0 {
            let _ = writeln!(
                text,
                "ledger:    {} events of the feed were compared with the answers, and the books audited",
                grouped(*events)
            );
        }
        if self.complete {
            let asked = grouped(*asked_again);
            let _ = writeln!(
                text,
                "at the end {asked} answers were as before, on all pods, and {disks} disks whole"
            );
        }
        text + "\n"
    }

    /// # Errors
    /// None in practice: all of it has a JSON form.
    pub fn json(&self) -> anyhow::Result<String> {
        serde_json::to_string_pretty(self).context("cannot write the report as JSON")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_of_whole_seconds() {
        let mut tally = Tally::default();
        for ms in (0..4_000).step_by(10).filter(|ms| !(1_000..2_000).contains(ms)) {
            tally.count(ms * 1_000, "200".to_owned(), true);
        }
        assert_eq!(tally.rate(0, SECOND_US), 100);
        assert_eq!(tally.rate(SECOND_US, 2 * SECOND_US), 0);
        assert_eq!(tally.rate(0, 2 * SECOND_US), 50);
        assert_eq!(tally.back_after_s(SECOND_US, 90), Some(1));
        assert_eq!(tally.back_after_s(SECOND_US, 200), None);
        assert_eq!(tally.answers["200"], 300);
    }
}
