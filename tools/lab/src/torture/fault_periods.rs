//! When something was broken, or might still be.

use super::schedule::{Fault, Kind};
use std::cell::RefCell;
use std::collections::BTreeSet;

/// How long the effects of a fault linger once all pods are ready again: elections, questions in doubt, a
/// link that was slow to notice. Nothing counts as calm until then.
const AFTERMATH_US: u64 = 4_000_000;
/// A request may be under way for so long: its failure may be due to what was ill when it began.
const REQUEST_US: u64 = 12_000_000;

#[derive(Clone, Debug)]
struct Storm {
    from_us: u64,
    /// From then on nothing was broken and every pod was ready; the end of time while it lasts.
    to_us: u64,
    /// The pods that something was wrong with. Until all are ready, one may still be refilled, and has no vote.
    ill: BTreeSet<u16>,
    /// More than one pod may have been ill, or nginx was.
    severe: bool,
}

/// What was broken so far, by the time of the run in microseconds.
#[derive(Debug)]
pub struct FaultPeriods {
    storms: RefCell<Vec<Storm>>,
    faults: Vec<Fault>,
}

impl FaultPeriods {
    /// Of a cluster that has just become ready, with faults to come.
    #[must_use]
    pub fn new(faults: Vec<Fault>) -> Self {
        Self {
            storms: RefCell::new(vec![Storm { from_us: 0, to_us: 0, ill: BTreeSet::new(), severe: true }]),
            faults,
        }
    }

    /// Something is wrong with these pods from now on.
    pub fn breaks(&self, now_us: u64, severe: bool, ill: &[u16]) {
        let mut storms = self.storms.borrow_mut();
        if storms.last().is_none_or(|storm| storm.to_us != u64::MAX) {
            storms.push(Storm { from_us: now_us, to_us: u64::MAX, ill: BTreeSet::new(), severe });
        }
        if let Some(storm) = storms.last_mut() {
            storm.ill.extend(ill);
            storm.severe |= severe || storm.ill.len() > 1;
        }
    }

    /// Nothing is broken any more, and all pods are ready.
    pub fn clears(&self, now_us: u64) {
        if let Some(storm) = self.storms.borrow_mut().last_mut() {
            storm.to_us = storm.to_us.min(now_us);
        }
    }

    #[must_use]
    pub fn is_broken(&self) -> bool {
        self.storms.borrow().last().is_some_and(|storm| storm.to_us == u64::MAX)
    }

    fn none(&self, from_us: u64, to_us: u64, lingers_us: u64, is_such: impl Fn(&Storm) -> bool) -> bool {
        let is_over =
            |storm: &Storm| to_us < storm.from_us || from_us > storm.to_us.saturating_add(lingers_us);
        self.storms.borrow().iter().all(|storm| is_over(storm) || !is_such(storm))
    }

    /// Whether nothing was broken between the two moments, nor lingered of what was.
    #[must_use]
    pub fn is_calm(&self, from_us: u64, to_us: u64) -> bool {
        self.none(from_us, to_us, AFTERMATH_US, |_| true)
    }

    /// Whether it is calm now and no fault is due within `ahead_us`.
    #[must_use]
    pub fn stays_calm(&self, now_us: u64, ahead_us: u64) -> bool {
        let comes =
            |fault: &Fault| fault.breaks() && (now_us..=now_us + ahead_us).contains(&(fault.from_ms * 1_000));
        !self.faults.iter().any(comes) && self.is_calm(now_us, now_us)
    }

    /// Whether an error of these times may be due to a majority that was ill, or to nginx.
    #[must_use]
    pub fn is_severe(&self, from_us: u64, to_us: u64) -> bool {
        !self.none(from_us, to_us, REQUEST_US, |storm| storm.severe)
    }

    /// Whether a disk was lost by then: what a pod that was cut off had acknowledged alone may be lost with it.
    #[must_use]
    pub fn has_lost_disk(&self, now_us: u64) -> bool {
        let loses = |fault: &&Fault| matches!(fault.kind, Kind::LostDisk | Kind::Rollback);
        self.faults.iter().filter(loses).any(|fault| fault.from_ms * 1_000 <= now_us)
    }

    /// How many storms there were: no shard can have lost its leader more often than some multiple of it.
    #[must_use]
    pub fn storms(&self) -> u64 {
        self.storms.borrow().len() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_US: u64 = 1_000_000;

    #[test]
    fn it_is_calm_only_well_after_a_storm() {
        let fault_periods = FaultPeriods::new(vec![Fault { from_ms: 20_000, ..Fault::kill(vec![0]) }]);
        assert!(!fault_periods.is_calm(SECOND_US, 2 * SECOND_US), "it has just formed");
        assert!(fault_periods.is_calm(5 * SECOND_US, 6 * SECOND_US));
        assert!(fault_periods.stays_calm(6 * SECOND_US, 10 * SECOND_US));
        assert!(!fault_periods.stays_calm(16 * SECOND_US, 10 * SECOND_US));
        fault_periods.breaks(20 * SECOND_US, false, &[0]);
        assert!(fault_periods.is_broken() && !fault_periods.is_calm(19 * SECOND_US, 21 * SECOND_US));
        fault_periods.clears(22 * SECOND_US);
        fault_periods.clears(30 * SECOND_US);
        assert!(!fault_periods.is_broken() && !fault_periods.is_calm(24 * SECOND_US, 25 * SECOND_US));
        assert!(fault_periods.is_calm(27 * SECOND_US, 28 * SECOND_US));
        assert!(fault_periods.is_calm(10 * SECOND_US, 19 * SECOND_US));
    }

    #[test]
    fn errors_are_excused_where_a_majority_may_have_been_ill() {
        let fault_periods = FaultPeriods::new(Vec::new());
        fault_periods.breaks(20 * SECOND_US, false, &[2]);
        fault_periods.breaks(20 * SECOND_US, false, &[2]);
        assert!(!fault_periods.is_severe(20 * SECOND_US, 21 * SECOND_US));
        fault_periods.breaks(21 * SECOND_US, true, &[2]);
        assert!(fault_periods.is_severe(20 * SECOND_US, 21 * SECOND_US));
        fault_periods.clears(22 * SECOND_US);
        assert!(fault_periods.is_severe(30 * SECOND_US, 31 * SECOND_US));
        assert!(!fault_periods.is_severe(35 * SECOND_US, 36 * SECOND_US));
        fault_periods.breaks(40 * SECOND_US, false, &[2]);
        fault_periods.breaks(50 * SECOND_US, false, &[0]);
        assert!(fault_periods.is_severe(51 * SECOND_US, 52 * SECOND_US), "pod 2 was not ready yet");
    }
}
