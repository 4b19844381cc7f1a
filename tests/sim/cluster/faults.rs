//! The kinds of faults, and their schedule, which is drawn from the seed before the run.

mod zones;

use crate::net::{Delay, Pair};
use crate::pod::CrashPoint;
use crate::scenario::{Scenario, Trouble};
use crate::world::World;
use kassa_contract::request::Scale;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::ops::RangeInclusive;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The process dies. With `power`, the power fails too, so unsynced log records may be lost.
    Kill {
        pod: usize,
        power: bool,
    },
    /// The pod stops as on SIGTERM: it hands over its leaderships, finishes its requests, and exits.
    Stop {
        pod: usize,
    },
    /// The pod dies at `point` in its next round that writes to the disk.
    CrashAt {
        pod: usize,
        point: CrashPoint,
    },
    /// All pods lose power at once.
    Blackout,
    /// The process is suspended, as by SIGSTOP, and resumed later. Its clock keeps running.
    Pause {
        pod: usize,
    },
    /// One direction between two pods carries nothing; with `reset`, the link breaks as well.
    Cut {
        from: usize,
        to: usize,
        reset: bool,
    },
    /// A pod hears nobody, or is heard by nobody, or both.
    Isolate {
        pod: usize,
        hears: bool,
        heard: bool,
    },
    /// The pod is cut off, and is also paused for the first half of the fault. It resumes with queued client
    /// requests, unaware that other pods have taken over its shards.
    Adrift {
        pod: usize,
    },
    /// The link breaks, and loses its queued frames.
    Reset {
        from: usize,
        to: usize,
    },
    SlowLink {
        from: usize,
        to: usize,
        delay: Delay,
    },
    SlowDisk {
        pod: usize,
        times: u64,
    },
    /// The next persist fails: the process aborts.
    FailDisk {
        pod: usize,
    },
    /// The disk is lost with the process. The pod starts again, empty, and is refilled.
    LostDisk {
        pod: usize,
    },
    /// All disks in the pod's zone are lost, as soon as every shard can bear that. The pods start again in other zones.
    LostZone {
        pod: usize,
    },
    /// The disk is copied while the pod runs. When the fault ends the pod dies, and the copy is put in the disk's place.
    OldDisk {
        pod: usize,
    },
    /// An operator changes the number of pods that hold data. This is not a failure.
    Scale(Scale),
    /// A byte on the disk changes, and the pod dies: its next start finds out.
    Rot {
        pod: usize,
    },
}

#[derive(Clone, Copy, Debug)]
pub struct Fault {
    pub at_us: u64,
    /// How long the fault lasts. For a fault that kills a pod, this is the time until the restart.
    pub for_us: u64,
    pub kind: Kind,
}

/// How long the effects of a fault may outlast it: elections, in-doubt transactions, and broken links that
/// are noticed late. The checks treat this time as part of the fault.
pub const AFTERMATH_US: u64 = 6_000_000;
/// The extra time after a lost disk, in which the disk is noticed, replaced and refilled.
const REFILL_US: u64 = 8_000_000;
/// A new cluster has elected its leaders within this time.
pub const SETTLING_US: u64 = 3_000_000;

/// The periods, called storms, in which faults or their after-effects may disturb requests.
pub struct Weather {
    storms: Vec<Storm>,
    /// By how much each storm lasts longer, because of the seed's lasting conditions.
    slowed_us: u64,
}

struct Storm {
    from_us: u64,
    to_us: u64,
    /// Whether the fault destroyed a disk. No time after such a fault counts as calm.
    for_good: bool,
}

impl Weather {
    pub fn new(faults: &[Fault]) -> Self {
        let mut storms = vec![Storm { from_us: 0, to_us: SETTLING_US, for_good: false }];
        storms.extend(faults.iter().map(|fault| Storm {
            from_us: fault.at_us,
            to_us: fault.at_us + fault.for_us + AFTERMATH_US + refill_us(fault.kind),
            // A lost disk may have had the only copy of some cart edits, so the strict checks stay off.
            for_good: matches!(fault.kind, Kind::Rot { .. } | Kind::LostDisk { .. } | Kind::LostZone { .. }),
        }));
        Self { storms, slowed_us: 0 }
    }

    pub fn slowed_by(self, slowed_us: u64) -> Self {
        Self { slowed_us, ..self }
    }

    /// Adds a storm whose end is not known yet. [`Self::end_storm`] ends it.
    pub fn begin_storm(&mut self, from_us: u64) {
        self.storms.push(Storm { from_us, to_us: u64::MAX - self.slowed_us, for_good: false });
    }

    pub fn end_storm(&mut self, at_us: u64) {
        self.storms.last_mut().expect("a storm has begun").to_us = at_us + AFTERMATH_US;
    }

    /// Extends the start-up period, in which leaders may change without any fault, until the time `us`.
    pub fn settles_by(&mut self, us: u64) {
        self.storms[0].to_us = us;
    }

    /// Whether nothing was broken between the two moments.
    pub fn calm(&self, from_us: u64, to_us: u64) -> bool {
        let over = |storm: &Storm| !storm.for_good && from_us > storm.to_us + self.slowed_us;
        self.storms.iter().all(|storm| to_us < storm.from_us || over(storm))
    }

    /// Whether all pods that still live heard each other between the two moments: none is behind.
    pub fn connected(&self, from_us: u64, to_us: u64) -> bool {
        self.storms.iter().all(|storm| to_us < storm.from_us || from_us > storm.to_us + self.slowed_us)
    }
}

const fn refill_us(kind: Kind) -> u64 {
    if matches!(kind, Kind::LostDisk { .. } | Kind::LostZone { .. }) { REFILL_US } else { 0 }
}

pub fn schedule(scenario: &Scenario, rng: &mut ChaCha8Rng) -> Vec<Fault> {
    let count = match scenario.trouble {
        Trouble::None => 0,
        Trouble::Some => rng.random_range(1..5),
        Trouble::Much => rng.random_range(5..20),
    };
    let mut rotten = false;
    let mut faults: Vec<Fault> = (0..count)
        .map(|_| {
            let at_us = rng.random_range(100_000..scenario.faults_end_us);
            let longest = (scenario.faults_end_us - at_us).clamp(20_000, 4_000_000);
            let kind = kind(scenario, &mut rotten, rng);
            Fault { at_us, for_us: rng.random_range(10_000..=longest), kind }
        })
        .collect();
    if !rotten && !faults.is_empty() && scenario.may_lose_disks() {
        faults.extend(lost_disks(scenario, rng.clone()));
    }
    if !rotten {
        faults.extend(sizes(scenario, rng.clone()));
    }
    faults.extend(zones::schedule(scenario, &faults, rng.clone()));
    let stalls = stalls(scenario, &faults, rng.clone());
    faults.extend(stalls);
    faults.sort_by_key(|fault| fault.at_us);
    faults
}

/// Schedules changes of the cluster's size, in half of the seeds that have more pods than replicas. A
/// separate random stream keeps the seed's other draws unchanged.
fn sizes(scenario: &Scenario, mut rng: ChaCha8Rng) -> Vec<Fault> {
    rng.set_stream(3);
    let sizes = scenario.replicas()..=scenario.pods;
    if sizes.start() == sizes.end() || rng.random_bool(0.5) && !scenario.size_changes {
        return Vec::new();
    }
    (0..rng.random_range(1..5))
        .map(|_| Fault {
            at_us: rng.random_range(100_000..scenario.faults_end_us),
            for_us: 0,
            kind: Kind::Scale(scale(&mut rng, &sizes)),
        })
        .collect()
}

/// Draws a cluster size. Sometimes also draws how many of those pods hold payment, or stock.
fn scale(rng: &mut ChaCha8Rng, sizes: &RangeInclusive<usize>) -> Scale {
    let pods = rng.random_range(sizes.clone());
    let mut some = || rng.random_ratio(1, 3).then(|| rng.random_range(*sizes.start()..=pods));
    let few = |pods| u8::try_from(pods).expect("a handful of pods");
    Scale { payment: some().map(few), stock: some().map(few), pods: few(pods) }
}

/// Slows all disks down before half of the blackouts. Recent writes are then on no disk when the power fails,
/// which exposes any acknowledgement sent before its sync. Uses a separate random stream.
fn stalls(scenario: &Scenario, faults: &[Fault], mut rng: ChaCha8Rng) -> Vec<Fault> {
    rng.set_stream(2);
    let mut stalls = Vec::new();
    for blackout in faults.iter().filter(|fault| fault.kind == Kind::Blackout) {
        if rng.random_bool(0.5) {
            let for_us = rng.random_range(20_000..400_000).min(blackout.at_us);
            let times = rng.random_range(20..400);
            stalls.extend((0..scenario.pods).map(|pod| Fault {
                at_us: blackout.at_us - for_us,
                for_us,
                kind: Kind::SlowDisk { pod, times },
            }));
        }
    }
    // Where rounds overlap syncs, a disk also stalls before its pod is killed, so that several rounds are unsynced by then.
    for fault in faults.iter().filter(|_| scenario.overlaps_syncs) {
        if let Kind::Kill { pod, .. } = fault.kind {
            let for_us = rng.random_range(20_000..400_000).min(fault.at_us);
            stalls.push(Fault {
                at_us: fault.at_us - for_us,
                for_us,
                kind: Kind::SlowDisk { pod, times: 400 },
            });
        }
    }
    stalls
}

/// Schedules up to three lost disks in one seed of six. A separate random stream keeps the seed's other draws
/// unchanged.
fn lost_disks(scenario: &Scenario, mut rng: ChaCha8Rng) -> Vec<Fault> {
    rng.set_stream(1);
    if !rng.random_ratio(1, 6) {
        return Vec::new();
    }
    (0..rng.random_range(1..4))
        .map(|_| Fault {
            at_us: rng.random_range(100_000..scenario.faults_end_us),
            for_us: rng.random_range(10_000..1_500_000),
            kind: Kind::LostDisk { pod: rng.random_range(0..scenario.pods) },
        })
        .collect()
}

fn kind(scenario: &Scenario, rotten: &mut bool, rng: &mut ChaCha8Rng) -> Kind {
    let pod = rng.random_range(0..scenario.pods);
    let other = (pod + rng.random_range(1..scenario.pods.max(2))) % scenario.pods;
    match rng.random_range(0..100) {
        0..12 => Kind::Kill { pod, power: rng.random_bool(0.6) },
        12..18 => Kind::Stop { pod },
        18..36 => {
            let points = [CrashPoint::Before, CrashPoint::Amid, CrashPoint::After];
            Kind::CrashAt { pod, point: points[rng.random_range(0..3)] }
        }
        36..40 => Kind::Blackout,
        40..46 => Kind::Pause { pod },
        46..54 => Kind::Adrift { pod },
        54..64 => Kind::Cut { from: pod, to: other, reset: rng.random_bool(0.5) },
        64..74 => {
            let (hears, heard) = [(false, false), (true, false), (false, true)][rng.random_range(0..3)];
            Kind::Isolate { pod, hears, heard }
        }
        74..82 => Kind::Reset { from: pod, to: other },
        82..88 => {
            let delay = Delay { base_us: rng.random_range(1_000..100_000), jitter_us: 50_000 };
            Kind::SlowLink { from: pod, to: other, delay }
        }
        88..93 => Kind::SlowDisk { pod, times: rng.random_range(10..200) },
        93..97 => Kind::FailDisk { pod },
        _ if !*rotten && scenario.bears_a_loss() && scenario.zones.is_empty() => {
            // Only one disk may rot, because its pod never returns. A second could cost a shard its majority.
            *rotten = true;
            Kind::Rot { pod }
        }
        _ => Kind::FailDisk { pod },
    }
}

impl World {
    /// Cuts a pod off from all others, one way or both.
    pub fn isolate(&mut self, pod: usize, hears: bool, heard: bool) {
        for other in (0..self.pods.len()).filter(|&other| other != pod) {
            if !hears {
                self.net.cut(Pair { from: other, to: pod });
            }
            if !heard {
                self.net.cut(Pair { from: pod, to: other });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Commit;
    use rand::SeedableRng;

    #[test]
    fn every_kind_comes_up_and_at_most_one_disk_rots() {
        let mut kinds = std::collections::BTreeSet::new();
        let mut lost = 0;
        for seed in 0..300 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let scenario = Scenario { commit: Commit::Reserve, ..Scenario::of(&mut rng) };
            let faults = schedule(&scenario, &mut rng);
            let is_none = faults.iter().all(|fault| matches!(fault.kind, Kind::Scale(_)));
            assert_eq!(is_none, scenario.trouble == Trouble::None);
            let rotten = faults.iter().filter(|fault| matches!(fault.kind, Kind::Rot { .. })).count();
            let lose = faults.iter().filter(|fault| matches!(fault.kind, Kind::LostDisk { .. })).count();
            assert!(rotten <= 1 && (rotten == 0 || lose == 0));
            lost += usize::from(lose > 0);
            assert!(faults.iter().all(|fault| fault.at_us < scenario.faults_end_us));
            for fault in &faults {
                kinds.insert(format!("{:?}", fault.kind).split([' ', '{']).next().unwrap().to_owned());
            }
        }
        assert_eq!(kinds.len(), 15, "{kinds:?}");
        assert!((20..80).contains(&lost), "{lost} seeds of 300 lose disks");
    }

    #[test]
    fn it_is_calm_only_well_after_a_fault() {
        let kind = Kind::Pause { pod: 0 };
        let weather = Weather::new(&[Fault { at_us: 10_000_000, for_us: 1_000_000, kind }]);
        assert!(!weather.calm(1, 2));
        assert!(weather.calm(4_000_000, 5_000_000));
        assert!(!weather.calm(4_000_000, 10_000_001));
        assert!(!weather.calm(12_000_000, 13_000_000));
        assert!(weather.calm(18_000_000, 19_000_000));
    }

    #[test]
    fn a_lost_disk_ends_the_calm_for_good_and_not_the_connection() {
        let kind = Kind::Rot { pod: 0 };
        let weather = Weather::new(&[Fault { at_us: 10_000_000, for_us: 1_000_000, kind }]);
        assert!(!weather.calm(30_000_000, 31_000_000));
        assert!(!weather.connected(16_000_000, 16_000_001));
        assert!(weather.connected(30_000_000, 31_000_000));
    }
}
