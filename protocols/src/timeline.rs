//! Detects a disk that was rolled back, by comparing its history with what other pods remember of it.
//!
//! Each start of a pod begins a *run* with a random id. A pod's log position only grows, and the pod announces a
//! position once it is durable. So if a peer remembers a position that the disk lacks, the disk is an old copy. If two
//! different runs follow the same run, the history has forked: a pod was restarted from a copy.

use crate::ids::{DiskId, PodId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How many starts of a pod are remembered. Histories that diverged before the oldest of them cannot be told apart.
const RUNS_MAX: usize = 32;

/// One start of a pod, with the log position at which it began.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Run {
    id: u64,
    began: u64,
}

/// The history of one disk: each start of its pod, and the log position reached.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Timeline {
    /// How many older runs have been dropped from `runs`.
    forgotten: u32,
    runs: Vec<Run>,
    /// The log position that the last run has reached.
    end: u64,
}

/// How a disk's own timeline relates to the timeline that another pod remembers for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    /// The disk has everything that the other pod remembers.
    Covers,
    /// The disk is an old copy: the other pod remembers a later state.
    Older,
    /// The disk's process is still running, but a newer process has continued from its data.
    Superseded,
    /// The histories have diverged: each has something that the other lacks.
    Forked,
}

impl Timeline {
    /// Sets the end of the last run to the log `position` found on the disk. Returns `false` if a later position was
    /// recorded.
    pub fn found(&mut self, position: u64) -> bool {
        position >= std::mem::replace(&mut self.end, position)
    }

    /// Begins a new run at the position where the last one ended.
    pub fn begin(&mut self, id: u64) {
        self.runs.push(Run { id, began: self.end });
        if self.runs.len() > RUNS_MAX {
            self.runs.remove(0);
            self.forgotten += 1;
        }
    }

    /// How many runs there were.
    fn runs(&self) -> u32 {
        self.forgotten + u32::try_from(self.runs.len()).expect("a few are kept")
    }

    #[must_use]
    pub const fn end(&self) -> u64 {
        self.end
    }

    /// A short id of the last run. It is random, so it also tells a pod's disks apart.
    #[must_use]
    #[expect(clippy::cast_possible_truncation, reason = "the lower half is as random")]
    pub fn last(&self) -> u32 {
        self.runs.last().map_or(0, |run| run.id as u32)
    }

    /// Records that `run` has reached `position`. Ignored unless `run` is the last run.
    pub fn reached(&mut self, run: u32, position: u64) {
        if run == self.last() {
            self.end = self.end.max(position);
        }
    }

    fn run(&self, number: u32) -> Option<&Run> {
        self.runs.get(usize::try_from(number.checked_sub(self.forgotten)?).ok()?)
    }

    /// Compares a disk's own timeline with the `remembered` one. `runs_on` means that the last run is still active. The
    /// disk then has every position announced in that run, even if `self` is slightly out of date.
    #[must_use]
    pub fn against(&self, runs_on: bool, remembered: &Self) -> Relation {
        let (own, theirs) = (self.runs(), remembered.runs());
        let differ = |number| {
            let ids = self.run(number).zip(remembered.run(number));
            ids.is_some_and(|(own, theirs)| own.id != theirs.id)
        };
        if (self.forgotten.max(remembered.forgotten)..own.min(theirs)).any(differ) {
            return Relation::Forked;
        }
        // Whether `longer` continues from the end of `shorter`. Assumed true if the run in question is forgotten.
        let went_on_from = |longer: &Self, shorter: &Self| {
            longer.run(shorter.runs()).is_none_or(|next| next.began >= shorter.end)
        };
        if own == theirs {
            if runs_on || self.end >= remembered.end { Relation::Covers } else { Relation::Older }
        } else if own > theirs {
            if went_on_from(self, remembered) { Relation::Covers } else { Relation::Forked }
        } else if went_on_from(remembered, self) {
            if runs_on { Relation::Superseded } else { Relation::Older }
        } else {
            Relation::Forked
        }
    }
}

/// The timelines that one pod knows for all pods' disks, including its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timelines(pub BTreeMap<PodId, (DiskId, Timeline)>);

/// Why two pods must not talk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conflict {
    /// This pod's disk is older than the other pod remembers.
    Older(PodId),
    /// This pod is a stale process: a newer process has continued from its disk.
    Superseded(PodId),
    /// The two pods know diverging histories of this pod's disk.
    Forked(PodId),
}

/// One side of a handshake. `takes_part` tells whether the pod's last run is still active.
#[derive(Clone, Copy, Debug)]
pub struct Speaker {
    pub pod: PodId,
    pub takes_part: bool,
}

impl Timelines {
    /// Finds a conflict between the timelines of pod `me` (`self`) and of pod `them` (`theirs`). Both pods get the same
    /// result.
    #[must_use]
    pub fn conflict(&self, me: Speaker, theirs: &Self, them: Speaker) -> Option<Conflict> {
        let relation = |(pod, (disk, ours)): (&PodId, &(DiskId, Timeline))| {
            let (_, theirs) = theirs.0.get(pod).filter(|(theirs, _)| theirs == disk)?;
            let relation = if *pod == them.pod {
                theirs.against(them.takes_part, ours)
            } else {
                ours.against(me.takes_part && *pod == me.pod, theirs)
            };
            match relation {
                Relation::Forked => Some(Conflict::Forked(*pod)),
                Relation::Superseded => Some(Conflict::Superseded(*pod)),
                // It is no conflict if one side merely has older knowledge of a third pod.
                Relation::Older if *pod == me.pod || *pod == them.pod => Some(Conflict::Older(*pod)),
                Relation::Older | Relation::Covers => None,
            }
        };
        // Prefer to report a conflict that one of the two pods can resolve alone.
        self.0.iter().filter_map(relation).min_by_key(|conflict| match conflict {
            Conflict::Older(_) => 0,
            Conflict::Superseded(_) => 1,
            Conflict::Forked(_) => 2,
        })
    }

    /// Adopts the timelines in `theirs` that are newer. Returns whether a new run was learned.
    pub fn learn(&mut self, theirs: &Self, is_known: impl Fn(PodId, DiskId) -> bool) -> bool {
        let mut news = false;
        for (&pod, (disk, timeline)) in theirs.0.iter().filter(|(pod, (disk, _))| is_known(**pod, *disk)) {
            let known = self.0.get(&pod).filter(|(known, _)| known == disk);
            if known.is_none_or(|(_, known)| known.against(false, timeline) == Relation::Older) {
                news |= known.is_none_or(|(_, known)| known.last() != timeline.last());
                self.0.insert(pod, (*disk, timeline.clone()));
            }
        }
        news
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a timeline from `(run id, end position)` pairs.
    fn lived(runs: &[(u64, u64)]) -> Timeline {
        let mut timeline = Timeline::default();
        for &(id, end) in runs {
            timeline.begin(id);
            timeline.reached(timeline.last(), end);
        }
        timeline
    }

    #[test]
    fn a_disk_has_all_that_it_told_unless_it_is_an_earlier_copy() {
        let remembered = lived(&[(7, 10), (8, 20)]);
        assert_eq!(remembered.against(false, &remembered), Relation::Covers);
        assert_eq!(lived(&[(7, 10), (8, 25)]).against(false, &remembered), Relation::Covers);
        assert_eq!(lived(&[(7, 10), (8, 25), (9, 30)]).against(false, &remembered), Relation::Covers);
        assert_eq!(remembered.against(true, &lived(&[(7, 10), (8, 99)])), Relation::Covers);
        assert_eq!(
            lived(&[(7, 10), (8, 19)]).against(false, &remembered),
            Relation::Older,
            "a copy of a running pod"
        );
        assert_eq!(lived(&[(7, 10)]).against(false, &remembered), Relation::Older, "a copy of a stopped pod");
        assert_eq!(lived(&[(7, 9)]).against(false, &remembered), Relation::Older);
        assert_eq!(Timeline::default().against(false, &remembered), Relation::Older);
        assert_eq!(remembered.against(true, &lived(&[(7, 10), (8, 20), (9, 30)])), Relation::Superseded);
    }

    #[test]
    fn a_copy_that_lived_on_has_another_history() {
        let remembered = lived(&[(7, 10), (8, 20)]);
        for copy in [lived(&[(7, 10), (9, 11)]), lived(&[(7, 9), (9, 11), (10, 12)]), lived(&[(6, 1)])] {
            assert_eq!(copy.against(false, &remembered), Relation::Forked);
            assert_eq!(remembered.against(false, &copy), Relation::Forked);
        }
        // The third run started from a copy that was taken in the middle of the second run.
        let copy = lived(&[(7, 10), (8, 15), (9, 30)]);
        assert_eq!(copy.against(false, &remembered), Relation::Forked);
        assert_eq!(remembered.against(true, &copy), Relation::Forked);
    }

    #[test]
    fn what_is_long_ago_is_forgotten() {
        let runs: Vec<(u64, u64)> = (0..100).map(|run| (run, 10 * run)).collect();
        let all = lived(&runs);
        assert_eq!((all.runs(), all.runs.len()), (100, RUNS_MAX));
        assert_eq!(all.against(false, &lived(&runs[..3])), Relation::Covers);
        assert_eq!(lived(&runs[..3]).against(false, &all), Relation::Older);
        assert_eq!(lived(&runs[..80]).against(false, &all), Relation::Older);
    }

    const P: [PodId; 3] = [PodId(0), PodId(1), PodId(2)];

    fn knows(of: [Option<Timeline>; 3]) -> Timelines {
        let known = P.into_iter().zip(of).filter_map(|(pod, timeline)| Some((pod, (DiskId(9), timeline?))));
        Timelines(known.collect())
    }

    /// Returns the conflict, and checks that both sides agree on it. Pod 2 is starting, and the others are running.
    fn conflict(one: (PodId, &Timelines), other: (PodId, &Timelines)) -> Option<Conflict> {
        let speaker = |pod| Speaker { pod, takes_part: pod != P[2] };
        let conflict = one.1.conflict(speaker(one.0), other.1, speaker(other.0));
        assert_eq!(other.1.conflict(speaker(other.0), one.1, speaker(one.0)), conflict);
        conflict
    }

    #[test]
    fn who_may_not_talk_is_told_by_what_both_know() {
        let (well, old) = (lived(&[(1, 10), (2, 20)]), lived(&[(1, 10)]));
        let mut newest = knows([Some(well.clone()), None, Some(well.clone())]);
        let copy = knows([None, None, Some(old.clone())]);
        assert_eq!(conflict((P[0], &newest), (P[2], &copy)), Some(Conflict::Older(P[2])));
        // Pod 1 missed pod 2's second run, and then worked with pod 2's old copy.
        let lived_on = lived(&[(1, 10), (3, 15)]);
        let misled = knows([None, Some(well.clone()), Some(lived_on)]);
        assert_eq!(conflict((P[0], &newest), (P[1], &misled)), Some(Conflict::Forked(P[2])));
        // Pod 1 missed pod 2's second run, but never met the copy.
        let mut away = knows([None, Some(well.clone()), Some(old)]);
        assert_eq!(conflict((P[0], &newest), (P[1], &away)), None);
        let is_known = |_, disk| disk == DiskId(9);
        assert!(away.learn(&newest, is_known) && !away.learn(&newest, is_known));
        assert_eq!(conflict((P[1], &away), (P[2], &copy)), Some(Conflict::Older(P[2])));
        assert!(!newest.learn(&copy, is_known) && newest.learn(&away, is_known));
        // Another disk of the same pod has another history.
        let mut replaced = copy.clone();
        replaced.0.get_mut(&P[2]).unwrap().0 = DiskId(10);
        assert_eq!(conflict((P[0], &newest), (P[2], &replaced)), None);
        assert!(!newest.learn(&replaced, is_known));
    }
}
