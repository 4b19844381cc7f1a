//! One simulated pod: a node with its disk, inbox and clock, and a small version of the runtime's event loop.
//!
//! A round has three stages. First the node handles its inbox. A little later the replies and the *early*
//! frames leave, which need not wait for the disk. Once the round's commit is written, the *late* frames
//! leave. A pod can be paused or killed at each stage.
//!
//! If the scenario overlaps syncs and the node allows it, a round ends without waiting for its commit. The commit is
//! then written in the background, and the node releases the late frames afterwards.

use crate::adapter::{self, ClientId, Commit, Held, Input, Message, Node, Outcome, Replace, Status};
use crate::disk::Disk;
use crate::formats::Formats;
use crate::scenario::Scenario;
use crate::wall::WallClock;
use crate::writer::Writer;
use kassa_contract::level::Level;
use kassa_contract::request::NotReplaced;
use kassa_node::DiskRead;
use kassa_protocols::ids::{DiskId, PodId, Replacement};
use kassa_protocols::time::Time;
use kassa_protocols::timeline::{Conflict, Speaker, Timelines};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, VecDeque};

/// The CPU time of a round, and of each input in it, in microseconds.
const ROUND_US: u64 = 20;
const INPUT_US: u64 = 5;
/// A background write to the tables finishes within this many rounds.
const TABLES_ROUNDS: u64 = 32;
/// How often the loop reads the wall clock.
const WALL_US: u64 = 100_000;
/// The most inputs that may wait at a pod. More mean that the pod is stuck, and fail the run.
const INBOX_MAX: usize = 100_000;

/// A pod's monotonic clock, with a random origin and rate. A `per_mille` of 1,000 is the true rate.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    started_us: u64,
    shows_us: u64,
    per_mille: u64,
}

impl Clock {
    fn start(now_us: u64, rng: &mut ChaCha8Rng) -> Self {
        let per_mille =
            if rng.random_ratio(1, 4) { rng.random_range(500..2_000) } else { rng.random_range(990..1_010) };
        Self { started_us: now_us, shows_us: rng.random_range(0..1_000_000_000), per_mille }
    }

    pub const fn read(&self, now_us: u64) -> Time {
        Time(self.shows_us + (now_us - self.started_us) * self.per_mille / 1_000)
    }

    /// How long a true span seems by this clock.
    pub const fn measure_us(&self, span_us: u64) -> u64 {
        span_us * self.per_mille / 1_000
    }

    /// The virtual time at which this clock reaches `time`, or `now_us` if it already has.
    fn when(&self, time: Time, now_us: u64) -> u64 {
        let Some(ahead) = time.0.checked_sub(self.shows_us) else { return now_us };
        let at = ahead.saturating_mul(1_000).div_ceil(self.per_mille);
        self.started_us.saturating_add(at).max(now_us)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    Up,
    Down,
    /// The pod found its disk corrupt, and never starts again.
    Dead,
    /// The pod has an empty disk, and runs no node until the cluster accepts that disk.
    Waiting,
}

/// When a pod crashes, relative to the write of a round's commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashPoint {
    /// Nothing is written yet. Only the frames and replies that do not wait for the disk have left.
    Before,
    /// A random prefix of the unwritten commits is written. A background write first hangs until the pod waits for it.
    Amid,
    /// The commit is written, but the frames that waited for it have not left.
    After,
}

enum Stage {
    Computed,
    Persisting,
}

struct Round {
    stage: Stage,
    early: Vec<(PodId, Vec<Message>)>,
    commit: Option<Commit>,
    replies: Vec<(ClientId, Outcome)>,
}

pub struct Pod {
    pub id: PodId,
    pub state: State,
    pub disk: Disk,
    pub writer: Writer,
    pub disk_id: DiskId,
    /// The highest cluster level that the pod's binary supports. `mark` is the level recorded on its disk.
    pub build: Level,
    pub mark: Level,
    /// The disk replacements that were known when this disk joined the cluster. Empty for a founding disk.
    pub joined: BTreeMap<PodId, Replacement>,
    lost: bool,
    /// Whether the pod is outside the cluster, because it has not joined yet or has left.
    pub is_out: bool,
    /// An earlier copy of the disk. `restored` is set when that copy has replaced the disk.
    pub backup: Option<Disk>,
    pub restored: bool,
    pub clock: Clock,
    pub wall: WallClock,
    wall_due_us: u64,
    /// The number of starts. Events carry this number, so that those from before a restart are ignored.
    pub life: u32,
    pub paused_until_us: u64,
    pub crash_at: Option<CrashPoint>,
    pub fail_persist: bool,
    /// Whether the pod is shutting down, and refuses new clients.
    pub is_closed: bool,
    /// The factor by which disk writes are slowed. Normally 1.
    pub slow: u64,
    /// When the next round begins, if the pod is between rounds.
    pub wake_at_us: Option<u64>,
    /// When the next stage of the current round is due.
    pub stage_at_us: Option<u64>,
    /// Rounds since the first start.
    pub rounds: u64,
    /// The real CPU time spent in rounds. It is measured only if a test sets `Some`, because measuring costs
    /// a quarter of a seed's time.
    pub cpu: Option<std::time::Duration>,
    catch_up_bytes_max: (usize, usize),
    node: Option<Node>,
    inbox: VecDeque<Input>,
    /// Frames that the pod sent to itself. The next round handles them first, in order.
    own: VecDeque<Input>,
    round: Option<Round>,
    /// Disk reads that the node has requested. They run at the start of the next round.
    reads: Vec<DiskRead>,
}

/// The output of one stage of a round, which the world carries out.
#[derive(Default)]
pub struct Leaves {
    pub frames: Vec<(PodId, Vec<Message>)>,
    pub replies: Vec<(ClientId, Outcome)>,
    /// When the next stage is due.
    pub next_stage_us: Option<u64>,
    /// The pod dies here.
    pub crashes: bool,
}

impl Pod {
    pub fn new(id: PodId, founding_level: Level, rng: &mut ChaCha8Rng) -> Self {
        Self {
            id,
            state: State::Down,
            disk: Disk::default(),
            writer: Writer::default(),
            disk_id: adapter::first_disks(usize::from(id.0) + 1, founding_level)[&id],
            build: Level::HIGHEST,
            mark: Level::FIRST,
            joined: BTreeMap::new(),
            lost: false,
            is_out: false,
            backup: None,
            restored: false,
            clock: Clock::start(0, rng),
            wall: WallClock::default(),
            wall_due_us: 0,
            life: 0,
            paused_until_us: 0,
            crash_at: None,
            fail_persist: false,
            is_closed: false,
            slow: 1,
            wake_at_us: None,
            stage_at_us: None,
            rounds: 0,
            cpu: None,
            catch_up_bytes_max: (0, 0),
            node: None,
            inbox: VecDeque::new(),
            own: VecDeque::new(),
            round: None,
            reads: Vec::new(),
        }
    }

    /// Starts the process from its disk. No node runs if the disk is corrupt or empty, or if the timelines of
    /// the `others` show that it is an old copy.
    pub fn start(
        &mut self,
        now_us: u64,
        scenario: &Scenario,
        others: &[(PodId, Timelines)],
        rng: &mut ChaCha8Rng,
    ) {
        assert_eq!(self.state, State::Down, "only a pod that is down starts");
        if !self.disk.is_whole() {
            self.state = State::Dead;
            return;
        }
        self.disk.sync();
        self.clock = Clock::start(now_us, rng);
        self.life += 1;
        self.catch_up_bytes_max = adapter::catch_up_bytes_max(scenario);
        if self.lost {
            self.state = State::Waiting;
            return;
        }
        let (joined, now) = (self.joined.clone(), self.clock.read(now_us));
        // Convert the proxy's time-out to this pod's clock, which may run fast or slow.
        let proxy_timeout_us = self.clock.measure_us(scenario.proxy_timeout_us);
        let scenario = &Scenario { proxy_timeout_us, ..scenario.clone() };
        let mut node = adapter::recover(self.id, joined, scenario, &self.disk, now);
        let (known, me) = (node.timelines(), Speaker { pod: self.id, takes_part: false });
        let conflict = others.iter().find_map(|(other, theirs)| {
            known.conflict(me, theirs, Speaker { pod: *other, takes_part: true })
        });
        if let Some(conflict) = conflict {
            assert!(self.restored, "{} is refused with a good disk: {conflict:?}", self.id);
            assert_eq!(conflict, Conflict::Older(self.id));
            return;
        }
        let heard = Timelines::default();
        node.take_part(self.clock.read(now_us), &heard);
        self.restored = false;
        self.state = State::Up;
        self.node = Some(node);
    }

    /// Replaces the pod's disk with an empty one that has the id `new`.
    pub fn lose_disk(&mut self, new: DiskId) {
        self.disk = Disk::default();
        (self.backup, self.restored) = (None, false);
        self.joined.clear();
        self.mark = Level::FIRST;
        (self.disk_id, self.lost) = (new, true);
    }

    /// Whether its disk is lost and not replaced.
    pub const fn is_lost(&self) -> bool {
        self.lost
    }

    pub fn is_dead(&self) -> bool {
        self.state == State::Dead
    }

    /// Records that the cluster has accepted the pod's new disk, so that the next start runs a node.
    pub fn join(&mut self, replaced: BTreeMap<PodId, Replacement>) {
        (self.joined, self.lost, self.state) = (replaced, false, State::Down);
    }

    /// Asks this pod's node how to replace the disk of `pod` with the `waiting` one. `None` if no node runs.
    pub fn replace(&self, pod: PodId, waiting: DiskId) -> Option<Result<Replace, NotReplaced>> {
        self.node.as_ref().map(|node| node.replace(pod, Some(waiting)))
    }

    pub fn timelines(&self) -> Option<Timelines> {
        self.node.as_ref().map(|node| node.timelines().clone())
    }

    pub fn replaced_disks(&self) -> BTreeMap<PodId, Replacement> {
        self.node.as_ref().map(|node| node.replaced_disks().clone()).unwrap_or_default()
    }

    /// Kills the process, and interrupts its disk writes. With `power`, unsynced log records may be lost too.
    pub fn crash(&mut self, power: bool, rng: &mut ChaCha8Rng) {
        self.state = State::Down;
        self.node = None;
        self.inbox.clear();
        self.own.clear();
        self.reads.clear();
        self.wall_due_us = 0;
        self.wake_at_us = None;
        self.stage_at_us = None;
        self.paused_until_us = 0;
        self.crash_at = None;
        self.fail_persist = false;
        self.is_closed = false;
        self.round = None;
        std::mem::take(&mut self.writer).crash(&self.disk, rng);
        self.disk.interrupt_tables(rng);
        if power {
            self.disk.crash(rng);
        }
    }

    pub fn push(&mut self, input: Input) {
        assert!(self.inbox.len() < INBOX_MAX, "{} does not drain its inbox", self.id);
        self.inbox.push_back(input);
    }

    pub const fn is_busy(&self) -> bool {
        self.round.is_some()
    }

    pub fn has_input(&self) -> bool {
        !(self.inbox.is_empty() && self.own.is_empty() && self.reads.is_empty())
    }

    pub const fn node(&self) -> Option<&Node> {
        self.node.as_ref()
    }

    pub fn status(&self) -> Option<Status> {
        self.node.as_ref().map(Node::status)
    }

    pub fn refuses_clients(&self, now_us: u64) -> bool {
        self.node.as_ref().is_some_and(|node| node.refuses_clients(self.clock.read(now_us)))
    }

    pub fn named_voters(&self) -> Vec<PodId> {
        self.node.as_ref().map(Node::named_voters).unwrap_or_default()
    }

    pub fn level(&self) -> Option<Level> {
        self.node.as_ref().map(Node::level)
    }

    pub fn has_handed_over(&self) -> bool {
        self.node.as_ref().is_some_and(Node::has_handed_over)
    }

    /// The virtual time of the node's next timer.
    pub fn next_wakeup_us(&self, now_us: u64) -> u64 {
        let node = self.node.as_ref().expect("only a running pod is asked");
        self.clock.when(node.next_wakeup(), now_us)
    }

    /// Begins a round by passing all waiting inputs to the node. Returns when the round's next stage is due.
    pub fn begin_round(&mut self, now_us: u64) -> u64 {
        let node = self.node.as_mut().expect("only a running pod has rounds");
        self.wake_at_us = None;
        self.rounds += 1;
        let now = self.clock.read(now_us);
        let began = self.cpu.map(|_| cpu_time());
        let mut busy_us = ROUND_US;
        if now_us >= self.wall_due_us {
            self.wall_due_us = now_us + WALL_US;
            node.step(now, Input::WallClock(self.wall.read(now_us)));
        }
        self.inbox.extend(self.reads.drain(..).map(|read| read.run(&self.disk)));
        while let Some(input) = self.own.pop_front().or_else(|| self.inbox.pop_front()) {
            busy_us += INPUT_US;
            node.step(now, input);
            for (pod, _) in node.take_replaced() {
                // Drop the queued frames from a pod whose disk was just replaced, as the real fabric does.
                self.inbox.retain(|input| !matches!(input, Input::Frame { from, .. } if *from == pod));
            }
        }
        if self.rounds.is_multiple_of(TABLES_ROUNDS)
            && let Some(position) = self.disk.finish_tables()
        {
            node.step(now, Input::Written(position));
        }
        node.tick(now);
        // A pod enforces these limits when its timers are due, so it may exceed them by what it has done since.
        let ((retained, walks), (retained_max, walks_max)) = (node.catch_up_bytes(), self.catch_up_bytes_max);
        assert!(retained <= 2 * retained_max, "{} keeps {retained} bytes of entries for its peers", self.id);
        assert!(walks <= 2 * walks_max, "{} takes {walks} bytes for the snapshots that it sends", self.id);
        let round = node.end_round(now);
        let is_allowed = Formats::of(self.mark)
            .zip(round.commit.as_ref())
            .is_none_or(|(formats, commit)| formats.has_commit(commit));
        assert!(
            is_allowed,
            "{} stores more than level {} on its disk: {:?}",
            self.id, self.mark, round.commit
        );
        self.cpu = self.cpu.zip(began).map(|(cpu, began)| cpu + (cpu_time() - began));
        self.reads = round.reads;
        self.round = Some(Round {
            stage: Stage::Computed,
            early: round.early,
            commit: round.commit,
            replies: round.replies.into_iter().map(|(client, reply)| (client, reply.outcome)).collect(),
        });
        now_us + busy_us
    }

    /// Advances the current round by one stage.
    pub fn next_stage(&mut self, now_us: u64, scenario: &Scenario, rng: &mut ChaCha8Rng) -> Leaves {
        let round = self.round.as_mut().expect("a stage belongs to a round");
        match round.stage {
            Stage::Computed => {
                round.stage = Stage::Persisting;
                let mut frames = std::mem::take(&mut round.early);
                let replies = std::mem::take(&mut round.replies);
                if round.commit.is_some() && self.crash_at == Some(CrashPoint::Before) {
                    return Leaves { frames, replies, next_stage_us: None, crashes: true };
                }
                self.writer.push(round.commit.take());
                let node = self.node.as_ref().expect("only a running pod has rounds");
                if scenario.overlaps_syncs && !node.must_wait_for_disk(self.clock.read(now_us)) {
                    self.round = None;
                    frames.extend(self.release(now_us));
                    return Leaves { frames, replies, ..Leaves::default() };
                }
                let begins_us = self.writer.ends_at_us.take().unwrap_or(now_us);
                let ends_us = begins_us + self.slow * self.writer.cover_all(scenario, rng);
                Leaves { frames, replies, next_stage_us: Some(ends_us), crashes: false }
            }
            Stage::Persisting => {
                self.round = None;
                self.end_write(now_us, scenario)
            }
        }
    }

    /// Begins a background write if commits wait for one, and returns when it ends.
    pub fn begin_write(&mut self, now_us: u64, scenario: &Scenario, rng: &mut ChaCha8Rng) -> Option<u64> {
        if self.is_busy() || self.writer.is_idle() || self.writer.ends_at_us.is_some() {
            return None;
        }
        self.writer.ends_at_us = Some(now_us + self.slow * self.writer.cover_all(scenario, rng));
        self.writer.ends_at_us
    }

    /// Whether the pod is to die in the middle of a write.
    pub fn fails_to_write(&self) -> bool {
        self.fail_persist || self.crash_at == Some(CrashPoint::Amid)
    }

    /// Ends the current write, and returns the frames that waited for it.
    pub fn end_write(&mut self, now_us: u64, scenario: &Scenario) -> Leaves {
        let writes = !self.writer.is_idle();
        // Where rounds overlap syncs, the pod lives until several rounds are unsynced. The other seeds cover a single round.
        let is_due = if scenario.overlaps_syncs { self.writer.unsynced_rounds() > 1 } else { writes };
        if is_due && self.fails_to_write() {
            return Leaves { crashes: true, ..Leaves::default() };
        }
        self.writer.finish(&self.disk);
        if writes && self.crash_at == Some(CrashPoint::After) {
            return Leaves { crashes: true, ..Leaves::default() };
        }
        // In the middle of a round, the loop sends nothing. The end of the round releases the frames.
        Leaves { frames: if self.is_busy() { Vec::new() } else { self.release(now_us) }, ..Leaves::default() }
    }

    fn release(&mut self, now_us: u64) -> Vec<(PodId, Vec<Message>)> {
        let node = self.node.as_mut().expect("only a running pod writes");
        node.release(self.clock.read(now_us), self.writer.written)
    }

    /// The position and digest of each of the pod's replicas. Empty if the pod is down or in the middle of a
    /// round.
    pub fn held(&self) -> Vec<Held> {
        match &self.node {
            Some(node) if self.round.is_none() => node.held(),
            _ => Vec::new(),
        }
    }

    pub fn push_own(&mut self, messages: Vec<Message>) {
        self.own.push_back(Input::Frame { from: self.id, messages });
    }
}

/// The processor time of this thread.
fn cpu_time() -> std::time::Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    std::time::Duration::new(
        u64::try_from(time.tv_sec).expect("not negative"),
        u32::try_from(time.tv_nsec).expect("below a second"),
    )
}
