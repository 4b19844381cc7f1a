//! Faults of whole zones: a zone is cut off, killed or destroyed.

use super::{Fault, Kind};
use crate::scenario::{Scenario, Trouble};
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

/// Schedules faults of whole zones. Half of them closely follow the start, a change of size or the start of an upgrade.
pub fn schedule(scenario: &Scenario, others: &[Fault], mut rng: ChaCha8Rng) -> Vec<Fault> {
    if scenario.zones.is_empty() || scenario.trouble == Trouble::None {
        return Vec::new();
    }
    rng.set_stream(12);
    let resizes = others.iter().filter(|it| matches!(it.kind, Kind::Scale(_))).map(|it| it.at_us);
    let changes: Vec<u64> = resizes.chain(scenario.upgrade_from_us).chain([300_000]).collect();
    let mut faults = Vec::new();
    for _ in 0..rng.random_range(1..4) {
        let soon_us = changes.choose(&mut rng).expect("the start") + rng.random_range(0..1_000_000);
        let at_us =
            if rng.random_bool(0.5) { soon_us } else { rng.random_range(100_000..scenario.faults_end_us) };
        let (pod, for_us) = (rng.random_range(0..scenario.pods), rng.random_range(10_000..2_000_000));
        let (inside, outside): (Vec<_>, Vec<_>) =
            (0..scenario.pods).partition(|&it| scenario.share_zone(pod, it));
        let kinds: Vec<Kind> = match rng.random_range(0..3) {
            0 if scenario.may_lose_disks() => vec![Kind::LostZone { pod }],
            1 => inside.iter().map(|&pod| Kind::Kill { pod, power: true }).collect(),
            _ => {
                let reset = rng.random_bool(0.5);
                let pairs = inside
                    .iter()
                    .flat_map(|&one| outside.iter().flat_map(move |&other| [(one, other), (other, one)]));
                pairs.map(|(from, to)| Kind::Cut { from, to, reset }).collect()
            }
        };
        faults.extend(kinds.into_iter().map(|kind| Fault { at_us, for_us, kind }));
    }
    faults
}
