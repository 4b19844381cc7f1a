//! The conditions that last to the end of a seed: distance, jitter, thin links, small pods, and a pod that stays away.
//!
//! Faults end before the simulator asks for progress. These conditions do not, so the cluster has to recover under them.

use crate::faults::{Fault, Kind};
use crate::net::Pair;
use crate::scenario::{NGINX_TIMEOUT_US, Scenario};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The longest round trip that kassa supports.
pub const ROUND_TRIP_US_MAX: u64 = 300_000;
/// The most by which a round trip varies.
pub const JITTER_US_MAX: u64 = 200_000;
/// A varying delay keeps each value for this long. A link never reorders, so with a new value for each frame, a busy link would
/// always have its longest delay.
const JITTER_LASTS_US: u64 = 100_000;
/// With chunks and answers of this size, the window alone limits the catch-up of a single shard.
pub const LARGE_PART_BYTES: usize = 256 << 10;
/// The limit of a thin link's queue. A real pod's is about a hundred times as large, and so is its data.
pub const BACKLOG_BYTES_MAX: usize = 96 << 10;
/// With this much history, a returning pod gets the entries that it has missed instead of snapshots.
pub const LONG_HISTORY: usize = 256 << 10;
/// A seed's clients should be done after about this time. At a distance, they therefore make fewer requests.
const SHOPS_FOR_US: u64 = 15_000_000;
/// The round trips of an average request.
const REQUEST_ROUND_TRIPS: u64 = 3;
const OPERATIONS_MIN: usize = 100;

#[derive(Clone, Debug, Default)]
pub struct Conditions {
    /// For each pod, the longest round trip to each other pod. It adds to the scenario's delay. Empty if all pods are near.
    pub round_trips_us: Vec<Vec<u64>>,
    /// Each of these round trips is shorter by a varying amount, up to this.
    pub jitter_us: u64,
    /// The round trips begin at this time. Until then, all pods are near.
    pub distant_from_us: u64,
    /// For each pod, the bytes a second that it can receive from all peers together. Empty if there is no limit.
    pub rates: Vec<Option<u64>>,
    /// Whether links split a round's messages into frames at random.
    pub splits_rounds: bool,
    /// Whether pods have the memory limits of the smallest pod, scaled to the seed's data.
    pub are_pods_small: bool,
    /// The pod that dies when the faults end, and stays away until the others have recovered without it.
    pub absent: Option<usize>,
}

impl Conditions {
    /// Puts all pods at the same distance from each other.
    pub fn at_distance(pods: usize, round_trip_us: u64) -> Self {
        Self { round_trips_us: by_pair(pods, |_, _| round_trip_us), ..Self::default() }
    }

    /// Puts one of three pods at a distance from the other two.
    pub fn with_far_pod(far: usize, round_trip_us: u64) -> Self {
        Self { round_trips_us: one_far(3, far, round_trip_us), ..Self::default() }
    }

    pub fn round_trip_us(&self, pair: Pair) -> u64 {
        self.round_trips_us.get(pair.from).map_or(0, |round_trips_us| round_trips_us[pair.to])
    }

    /// The delay of a frame that leaves at `now_us`.
    pub fn one_way_us(&self, pair: Pair, now_us: u64) -> u64 {
        if now_us < self.distant_from_us {
            return 0;
        }
        let longest_us = self.round_trip_us(pair);
        let drawn = xxh3_64_with_seed(&(now_us / JITTER_LASTS_US).to_le_bytes(), longest_us);
        (longest_us - drawn % (self.jitter_us.min(longest_us) + 1)) / 2
    }

    pub fn longest_round_trip_us(&self) -> u64 {
        self.round_trips_us.iter().flatten().copied().max().unwrap_or(0)
    }

    /// The time for so many round trips, and for sending so many bytes, on the worst link.
    pub fn time_us(&self, round_trips: u64, bytes: usize) -> u64 {
        let rate = self.rates.iter().flatten().min();
        round_trips * self.longest_round_trip_us() + rate.map_or(0, |rate| bytes as u64 * 1_000_000 / rate)
    }
}

/// Draws the conditions of a seed, and fits the scenario to them. A separate random stream keeps the seed's other draws
/// unchanged.
pub fn draw(scenario: &mut Scenario, mut rng: ChaCha8Rng) {
    rng.set_stream(11);
    let pods = scenario.pods;
    let conditions = Conditions {
        round_trips_us: round_trips_us(pods, &mut rng),
        rates: rates(pods, &mut rng),
        splits_rounds: rng.random_bool(0.5),
        are_pods_small: rng.random_bool(0.5),
        absent: absent(pods, &mut rng),
        jitter_us: if rng.random_bool(0.5) { rng.random_range(0..=JITTER_US_MAX) } else { 0 },
        distant_from_us: if rng.random_ratio(1, 3) { rng.random_range(0..scenario.faults_end_us) } else { 0 },
    };
    if scenario.shards == 1 && conditions.rates.is_empty() && rng.random_bool(0.5) {
        scenario.copy_part_bytes = LARGE_PART_BYTES;
    }
    if !conditions.rates.is_empty() {
        scenario.backlog_bytes_max = Some(BACKLOG_BYTES_MAX);
        if rng.random_bool(0.5) {
            scenario.history_bytes_max = LONG_HISTORY;
        }
    }
    let request_us = conditions.time_us(REQUEST_ROUND_TRIPS, 0);
    if let Some(each) = SHOPS_FOR_US.checked_div(request_us) {
        let fitting = usize::try_from(each).expect("a short run") * scenario.clients;
        scenario.operations = scenario.operations.min(fitting.max(OPERATIONS_MIN));
    }
    if conditions.time_us(1, 1) > 0 {
        // Elsewhere the proxy may be less patient than nginx. Here, no request would fit into such a time-out.
        scenario.proxy_timeout_us = scenario.proxy_timeout_us.max(NGINX_TIMEOUT_US);
    }
    scenario.conditions = conditions;
}

/// In half of the seeds, a pod stays away.
fn absent(pods: usize, rng: &mut ChaCha8Rng) -> Option<usize> {
    let pod = rng.random_range(0..pods);
    rng.random_bool(0.5).then_some(pod)
}

/// In half of the seeds, all pods are near. Otherwise all are far apart, or one is far from the rest, or each pair differs.
fn round_trips_us(pods: usize, rng: &mut ChaCha8Rng) -> Vec<Vec<u64>> {
    let longest =
        if rng.random_ratio(1, 4) { ROUND_TRIP_US_MAX } else { rng.random_range(0..ROUND_TRIP_US_MAX) };
    let far = rng.random_range(0..pods);
    match rng.random_range(0..6) {
        0 => by_pair(pods, |_, _| longest),
        1 => one_far(pods, far, longest),
        2 => by_pair(pods, |_, _| rng.random_range(0..=longest)),
        _ => Vec::new(),
    }
}

fn one_far(pods: usize, far: usize, round_trip_us: u64) -> Vec<Vec<u64>> {
    by_pair(pods, |one, other| if far == one || far == other { round_trip_us } else { 0 })
}

/// A symmetric table, for which `value` is asked once for each pair of pods.
fn by_pair(pods: usize, mut value: impl FnMut(usize, usize) -> u64) -> Vec<Vec<u64>> {
    let below: Vec<Vec<u64>> =
        (0..pods).map(|one| (0..one).map(|other| value(one, other)).collect()).collect();
    let of = |one: usize, other: usize| below[one.max(other)].get(one.min(other)).copied().unwrap_or(0);
    (0..pods).map(|one| (0..pods).map(|other| of(one, other)).collect()).collect()
}

/// In a third of the seeds, one pod or each pod is behind a thin link. The thinnest carries a few times what the pods'
/// heartbeats need.
fn rates(pods: usize, rng: &mut ChaCha8Rng) -> Vec<Option<u64>> {
    let rate = pods as u64 * rng.random_range(10_000..60_000);
    let thin = rng.random_range(0..pods);
    match rng.random_range(0..6) {
        0 => (0..pods).map(|pod| (pod == thin).then_some(rate)).collect(),
        1 => vec![Some(rate); pods],
        _ => Vec::new(),
    }
}

/// Whether each shard keeps its write quorum without any one pod, once these faults have ended.
pub fn bears_an_absence(scenario: &Scenario, faults: &[Fault]) -> bool {
    let changes_members = |fault: &Fault| {
        matches!(
            fault.kind,
            Kind::Rot { .. } | Kind::LostDisk { .. } | Kind::LostZone { .. } | Kind::Scale(_)
        )
    };
    scenario.bears_a_loss() && !faults.iter().any(changes_members)
}
