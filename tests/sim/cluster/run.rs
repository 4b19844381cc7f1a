//! Runs one seed: applies load and faults, ends the faults, waits until the cluster is idle, and checks the
//! results.

use crate::adapter::Status;
use crate::conditions;
use crate::counts::Counts;
use crate::net::Pair;
use crate::pod::State;
use crate::scenario::Scenario;
use crate::setting::Setting;
use crate::world::World;
use crate::zones;
use kassa_histories::books;
use kassa_histories::findings::Report;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

/// After the faults, every request must end within this time. It allows for pods with slow clocks.
const ENDS_WITHIN_US: u64 = 40_000_000;
/// After the last request, all background work must finish within this time.
const RESTS_WITHIN_US: u64 = 40_000_000;
/// After the faults, a majority must have leaders and be ready within this time.
const RECOVERS_WITHIN_US: u64 = 15_000_000;
/// Under lasting conditions, each of these limits grows by the time for so many round trips, and for sending a pod's data
/// so many times.
const RECOVERY_ROUND_TRIPS: u64 = 100;
const RECOVERY_COPIES: usize = 4;
/// The limit for requests also grows by this many round trips for each request that a client has to make.
const REQUEST_ROUND_TRIPS: u64 = 8;
/// A pod may turn clients away if each peer's clock, which may run fast, makes its round trip seem longer than this.
const SEEMS_TOO_FAR_US: u64 = 350_000;
/// How often the simulator checks whether the cluster is idle.
const LOOK_US: u64 = 100_000;
/// The most events of one seed. This is far above normal, so only an endless loop reaches it.
const EVENTS_MAX: u64 = 3_000_000;

/// The statistics of a seed that passed.
#[derive(Debug, Default)]
pub struct Ran {
    pub counts: Counts,
    pub report: Report,
    /// The virtual time at which the final reads had ended.
    pub virtual_us: u64,
}

/// Runs one seed. `setting` overrides parts of the scenario that the seed draws.
///
/// # Errors
/// Describes the check that failed.
pub fn run(seed: u64, setting: &Setting, talks: bool) -> Result<Ran, String> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut scenario = Scenario::of(&mut rng);
    setting.apply(&mut scenario);
    zones::draw(&mut scenario, setting.zones, rng.clone());
    if !setting.is_ideal {
        conditions::draw(&mut scenario, rng.clone());
    }
    if talks {
        eprintln!("{scenario:#?}");
    }
    lead(&mut World::new(scenario, rng, talks))
}

/// Runs a world through its faults until it is idle, and checks the clients' answers and the ledger.
///
/// # Errors
/// Describes the check that failed.
pub fn lead(world: &mut World) -> Result<Ran, String> {
    let faults_end_us = world.scenario.faults_end_us;
    until(world, faults_end_us, |_| false)?;
    world.mend();
    if let Some(pod) = world.due_to_be_absent() {
        recover_without(world, pod)?;
    }
    until(world, world.requests_end_by_us(), |world| world.clients.all_idle())?;
    if !world.clients.all_idle() {
        return Err(format!("requests without an end:\n  {}", world.clients.stuck().join("\n  ")));
    }
    let ends_by_us = world.requests_end_by_us();
    while world.clients.workload.end_holds() {
        world.begin_clients();
        until(world, ends_by_us, |world| world.clients.all_idle())?;
        if !world.clients.all_idle() {
            return Err(format!("releases without an end:\n  {}", world.clients.stuck().join("\n  ")));
        }
    }
    world.stop_readers()?;
    let rests_by_us = world.after_us(RESTS_WITHIN_US);
    while let Some(open) = world.open() {
        world.scale_again();
        if world.now_us >= rests_by_us {
            return Err(format!("never comes to rest:\n  {}", open.join("\n  ")));
        }
        let next = world.now_us + LOOK_US;
        until(world, next, |_| false)?;
    }
    // Read everything twice, from random pods, to check that the pods agree.
    for _ in 0..2 {
        world.read_everything();
        let by_us = world.requests_end_by_us();
        until(world, by_us, |world| world.clients.all_idle())?;
        if !world.clients.all_idle() {
            return Err(format!("last reads without an end:\n  {}", world.clients.stuck().join("\n  ")));
        }
    }
    let mut report = books::check(&world.clients.workload.shop, world.counts.faults);
    if !report.wrong.is_empty() {
        let wrong: Vec<String> = report.wrong.into_iter().map(|wrong| wrong.text).collect();
        return Err(wrong.join("\n  "));
    }
    let virtual_us = world.now_us;
    world.check_ledger(&mut report)?;
    let settled = world.pods.iter().filter_map(|pod| pod.status()).map(|status| status.reads_settled);
    world.counts.reads_settled = settled.sum();
    let is_raised = |status: Status| status.level > world.scenario.founding_level;
    world.counts.is_upgraded = world.pods.iter().filter_map(|pod| pod.status()).any(is_raised);
    world.check_without_a_zone()?;
    Ok(Ran { counts: world.counts, report, virtual_us })
}

/// Kills a pod, and starts it again only when the others have recovered: each shard is led, and each of them is ready.
fn recover_without(world: &mut World, pod: usize) -> Result<(), String> {
    world.weather.begin_storm(world.now_us);
    world.absent = Some(pod);
    world.kill(pod, true, 0);
    let by_us = world.after_us(RECOVERS_WITHIN_US);
    while let unrecovered @ [_, ..] = &world.unrecovered()[..] {
        if world.now_us >= by_us {
            return Err(format!("no recovery without p{pod}:\n  {}", unrecovered.join("\n  ")));
        }
        until(world, world.now_us + LOOK_US, |_| false)?;
    }
    world.counts.absences += 1;
    world.absent = None;
    world.start(pod);
    world.weather.end_storm(world.now_us);
    Ok(())
}

/// Steps the world until the time `until_us`, or until `holds` returns true.
pub fn until(world: &mut World, until_us: u64, holds: impl Fn(&World) -> bool) -> Result<(), String> {
    while !holds(world) && world.step(until_us) {
        if world.counts.events > EVENTS_MAX {
            return Err(format!("more than {EVENTS_MAX} events: something spins"));
        }
    }
    Ok(())
}

impl World {
    /// The time after `span_us`, plus what the lasting conditions may add to a recovery.
    fn after_us(&self, span_us: u64) -> u64 {
        let bytes = self.pods.iter().map(|pod| pod.disk.bytes()).max().unwrap_or(0);
        self.now_us
            + span_us
            + self.scenario.conditions.time_us(RECOVERY_ROUND_TRIPS, RECOVERY_COPIES * bytes)
    }

    fn requests_end_by_us(&self) -> u64 {
        let each = self.scenario.operations.div_ceil(self.scenario.clients.max(1)) as u64;
        self.after_us(ENDS_WITHIN_US) + self.scenario.conditions.time_us(each * REQUEST_ROUND_TRIPS, 0)
    }

    /// Describes the pods that turn clients away, although no fault is left.
    fn refusing(&self) -> Vec<String> {
        let seems_near = |pod: usize| {
            let mut peers = (0..self.pods.len()).filter(|&peer| peer != pod && self.is_up(peer));
            peers.any(|peer| {
                let round_trip_us = self.net.conditions.round_trip_us(Pair { from: peer, to: pod });
                self.pods[peer].clock.measure_us(round_trip_us) <= SEEMS_TOO_FAR_US
            })
        };
        let refusing = (0..self.pods.len()).filter(|&pod| self.pods[pod].refuses_clients(self.now_us));
        refusing.filter(|&pod| seems_near(pod)).map(|pod| format!("p{pod} turns clients away")).collect()
    }

    /// Describes the pods that do not serve, and the replicas without a leader that has committed in its term. The absent pod
    /// is left out.
    pub fn unrecovered(&self) -> Vec<String> {
        let mut unrecovered = self.refusing();
        let statuses: Vec<Option<Status>> = self.pods.iter().map(|pod| pod.status()).collect();
        for (pod, status) in statuses.iter().enumerate() {
            let Some(status) = status else {
                let is_missed = self.absent != Some(pod) && !self.pods[pod].is_out;
                unrecovered.extend(is_missed.then(|| format!("p{pod} is down")));
                continue;
            };
            unrecovered.extend(status.not_ready.iter().map(|why| format!("p{pod} is not ready: {why}")));
            for shard in &status.shards {
                // A leader counts as behind until it has applied an entry of its own.
                let is_led = shard.leader.is_some_and(|leader| statuses[usize::from(leader)].is_some());
                if !is_led || shard.behind {
                    unrecovered.push(format!("p{pod} {}/{} does not commit", shard.module, shard.shard));
                }
            }
        }
        unrecovered
    }

    /// Describes all unfinished work in the cluster. `None` if the cluster is idle.
    fn open(&self) -> Option<Vec<String>> {
        let mut open = self.moves();
        open.extend(self.unraised());
        open.extend(self.unspread());
        open.extend(self.refusing());
        for pod in &self.pods {
            let id = pod.id;
            match pod.state {
                State::Waiting => open.push(format!("{id} waits to be replaced")),
                // A pod that is down may have unfinished work on its disk, unless it is outside the cluster.
                State::Down if pod.is_out => {}
                State::Down => open.push(format!("{id} is down")),
                State::Up | State::Dead => {}
            }
            let Some(status) = pod.status() else { continue };
            for disk in status.disks.iter().filter(|disk| !disk.whole) {
                open.push(format!("p{} is not whole, says {id}", disk.pod));
            }
            open.extend(status.not_ready.iter().map(|why| format!("{id} is not ready: {why}")));
            for shard in status.shards.iter().filter(|shard| shard.leader.is_none()) {
                open.push(format!("{id} {}/{} has no leader", shard.module, shard.shard));
            }
            for shard in status.shards.iter().filter(|shard| shard.open > 0) {
                open.push(format!("{id} {}/{} has {} open", shard.module, shard.shard, shard.open));
            }
            for (what, count) in [
                ("requests", status.requests),
                ("checkouts", status.checkouts),
                ("unfinished", status.unfinished),
            ] {
                if count > 0 {
                    open.push(format!("{id} has {count} {what}"));
                }
            }
        }
        (!open.is_empty()).then_some(open)
    }
}
