//! Logs changes of the pod's leadership and readiness, and slow rounds. Each event gets one line.

use kassa_contract::status::{Status, WaitingStatus, waits_for_room};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::PodId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use tracing::{info, warn};

/// A round of the event loop that takes this long causes a warning, since clients notice the delay.
const LONG_ROUND: Duration = Duration::from_millis(250);
/// For this time after a warning about a long round, another round is logged only if it takes at least twice as long.
const LONG_ROUNDS_APART: Duration = Duration::from_secs(10);
/// A wait for room on the disk is logged only if the last one has ended this long before.
const WAITS_APART: Duration = Duration::from_secs(60);

/// How long the parts of a round took.
#[derive(Clone, Copy, Debug, Default)]
pub struct RoundTimes {
    pub inputs: Duration,
    pub timers: Duration,
    pub writing: Duration,
}

/// Remembers the state that was last logged, so that only changes are logged.
#[derive(Debug, Default)]
pub struct EventLog {
    me: PodId,
    leads: BTreeMap<String, BTreeSet<u16>>,
    /// The pods that have lost their disk, and whose new disk will be refilled automatically from the other pods. Each value
    /// says what blocks that refill, if anything does.
    waiting: BTreeMap<u8, Option<String>>,
    not_ready: Option<Vec<String>>,
    too_wide: Option<String>,
    /// When the pod was last seen to wait for room on its disk.
    waited_for_room: Option<Instant>,
    /// The start and the duration of the last round that caused a warning.
    long_round: Option<(Instant, Duration)>,
}

impl EventLog {
    pub fn new(me: PodId) -> Self {
        Self { me, ..Self::default() }
    }

    /// Warns of a round that kept clients waiting, and says where its time went.
    pub fn round_ended(&mut self, began: Instant, times: RoundTimes) {
        if self.should_log_round(began, times.inputs + times.timers + times.writing) {
            let [inputs_ms, timers_ms, writing_ms] =
                [times.inputs, times.timers, times.writing].map(|time| time.as_millis());
            warn!(inputs_ms, timers_ms, writing_ms, "a round of the event loop took long");
        }
    }

    fn should_log_round(&mut self, began: Instant, took: Duration) -> bool {
        let is_repeat = |(at, before)| began - at < LONG_ROUNDS_APART && took < before * 2;
        let is_due = took >= LONG_ROUND && !self.long_round.is_some_and(is_repeat);
        if is_due {
            self.long_round = Some((began, took));
        }
        is_due
    }

    /// Logs the leaderships gained and lost since the last call. Warns of empty pods that will be refilled automatically, of
    /// a cluster with more pods than shards, and of a disk without room for a snapshot.
    pub fn log_changes(&mut self, status: &Status) {
        for line in self.lines(status) {
            info!("{line}");
        }
        for line in self.warnings(status) {
            warn!("{line}");
        }
    }

    fn warnings(&mut self, status: &Status) -> Vec<String> {
        let counted = status.waiting.iter().filter(|waiting| waiting.refilled_in_s.is_some());
        let now = counted.clone().map(|waiting| (waiting.pod, waiting.held_up.clone())).collect_tree();
        let before = std::mem::replace(&mut self.waiting, now);
        let is_new = |waiting: &&WaitingStatus| before.get(&waiting.pod) != Some(&waiting.held_up);
        let was_too_wide = std::mem::replace(&mut self.too_wide, status.plan.too_wide());
        let too_wide = self.too_wide.clone().filter(|_| self.too_wide != was_too_wide);
        let no_room = self.lack_of_room(status, Instant::now());
        counted.filter(is_new).map(ToString::to_string).chain(too_wide).chain(no_room).collect()
    }

    /// A warning if the pod has begun to wait for room. On a short disk, waits and snapshots take turns, and count as one wait.
    fn lack_of_room(&mut self, status: &Status, now: Instant) -> Option<String> {
        let shard = status.waits_for_room.as_ref()?;
        let is_new = self.waited_for_room.replace(now).is_none_or(|at| now - at >= WAITS_APART);
        is_new.then(|| format!("this pod {}", waits_for_room(shard)))
    }

    fn lines(&mut self, status: &Status) -> Vec<String> {
        let mut leads: BTreeMap<String, BTreeSet<u16>> = BTreeMap::new();
        for shard in status.shards.iter().filter(|shard| shard.leader == Some(self.me.0)) {
            leads.entry(shard.module.clone()).or_default().insert(shard.shard);
        }
        let none = BTreeSet::new();
        let modules: BTreeSet<&String> = leads.keys().chain(self.leads.keys()).collect_tree();
        let mut lines = Vec::new();
        for module in modules {
            let now = leads.get(module).unwrap_or(&none);
            let before = self.leads.get(module).unwrap_or(&none);
            let gained: Vec<&u16> = now.difference(before).collect();
            let lost: Vec<&u16> = before.difference(now).collect();
            if !gained.is_empty() {
                lines.push(format!("leader gained: {module} {gained:?}"));
            }
            if !lost.is_empty() {
                lines.push(format!("leader lost: {module} {lost:?}"));
            }
        }
        self.leads = leads;
        lines
    }

    /// Returns whether the reasons for not being ready have changed since the last call. Logs when the pod becomes ready or
    /// unready.
    pub fn readiness_changed(&mut self, status: &Status) -> bool {
        if self.not_ready.as_ref() == Some(&status.not_ready) {
            return false;
        }
        let was_ready = self.not_ready.as_ref().is_some_and(Vec::is_empty);
        if status.not_ready.is_empty() {
            info!("ready");
        } else if was_ready {
            let count = status.not_ready.len();
            info!("not ready: {} ({count} reasons in all)", status.not_ready[0]);
        }
        self.not_ready = Some(status.not_ready.clone());
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::status::{PlanStatus, ShardStatus};

    fn status(leaders: &[(&str, u16, u8)]) -> Status {
        let shard = |&(module, shard, leader): &(&str, u16, u8)| ShardStatus {
            module: module.to_owned(),
            shard,
            replicas: vec![0, 1, 2],
            joint: None,
            leader: Some(leader),
            behind: false,
            ballot: String::new(),
            applied: 0,
            committed: 0,
            open: 0,
        };
        Status { shards: leaders.iter().map(shard).collect(), ..Status::default() }
    }

    #[test]
    fn leadership_is_told_once_a_change() {
        let mut log = EventLog::new(PodId(1));
        let first = status(&[("stock", 1, 1), ("stock", 2, 0), ("stock", 3, 1), ("payment", 1, 1)]);
        assert_eq!(log.lines(&first), ["leader gained: payment [1]", "leader gained: stock [1, 3]"]);
        assert!(log.lines(&first).is_empty());
        let second = status(&[("stock", 1, 0), ("stock", 2, 1), ("stock", 3, 1)]);
        assert_eq!(
            log.lines(&second),
            ["leader lost: payment [1]", "leader gained: stock [2]", "leader lost: stock [1]"]
        );
    }

    #[test]
    fn a_pod_that_will_be_refilled_is_warned_of_once_and_when_that_changes() {
        let mut log = EventLog::new(PodId(1));
        let status = |refilled_in_s, held_up: Option<&str>| {
            let held_up = held_up.map(str::to_owned);
            let waiting = vec![WaitingStatus { pod: 2, waited_s: 3, refilled_in_s, held_up }];
            Status { waiting, ..Status::default() }
        };
        assert!(
            log.warnings(&status(None, None)).is_empty(),
            "another pod leads, or nobody is refilled unasked"
        );
        let lines = log.warnings(&status(Some(57), None));
        assert!(lines.len() == 1 && lines[0].contains("refilled in 57 s"), "{lines:?}");
        assert!(log.warnings(&status(Some(56), None)).is_empty());
        assert_eq!(log.warnings(&status(Some(55), Some("pod 0 is refilled first"))).len(), 1);
        assert!(log.warnings(&status(Some(55), Some("pod 0 is refilled first"))).is_empty());
        assert!(log.warnings(&Status::default()).is_empty());
        assert_eq!(log.warnings(&status(Some(60), None)).len(), 1);
    }

    #[test]
    fn more_pods_than_shards_are_warned_of_once() {
        let mut log = EventLog::new(PodId(1));
        let mut warnings = |pods, shards| {
            let plan =
                PlanStatus { pods, payment_pods: pods, stock_pods: pods, shards, ..PlanStatus::default() };
            log.warnings(&Status { plan, ..Status::default() })
        };
        assert_eq!([(24, 24), (3, 1), (30, 0)].map(|(pods, shards)| warnings(pods, shards).len()), [0; 3]);
        let warning = warnings(25, 24).concat();
        assert!(
            warning.starts_with("25 pods are more than the 24 shards")
                && warning.contains("restore --shards")
        );
        assert!(warnings(25, 24).is_empty());
    }

    #[test]
    fn readiness_is_published_when_it_changes() {
        let mut log = EventLog::new(PodId(1));
        let waiting = Status { not_ready: vec!["no leader".to_owned()], ..Status::default() };
        assert!(log.readiness_changed(&waiting));
        assert!(!log.readiness_changed(&waiting));
        assert!(log.readiness_changed(&Status::default()));
        assert!(log.readiness_changed(&waiting));
    }

    #[test]
    fn long_rounds_are_logged_without_filling_the_log() {
        let (mut log, start) = (EventLog::new(PodId(0)), Instant::now());
        for (at_s, took_ms, is_logged) in [
            (0, 249, false),
            (1, 300, true),
            (2, 599, false),
            (3, 600, true),
            (12, 300, false),
            (13, 300, true),
        ] {
            let (began, took) = (start + Duration::from_secs(at_s), Duration::from_millis(took_ms));
            assert_eq!(log.should_log_round(began, took), is_logged, "at {at_s} s");
        }
    }

    #[test]
    fn a_wait_for_room_is_logged_once_although_snapshots_interrupt_it() {
        let (mut log, began) = (EventLog::new(PodId(0)), Instant::now());
        for (seconds, waits, is_logged) in
            [(0, false, false), (1, true, true), (2, false, false), (50, true, false), (200, true, true)]
        {
            let status = Status { waits_for_room: waits.then(|| "stock/1".to_owned()), ..Status::default() };
            let line = log.lack_of_room(&status, began + Duration::from_secs(seconds));
            assert_eq!(line.is_some_and(|it| it.contains("waits for room")), is_logged, "after {seconds} s");
        }
    }
}
