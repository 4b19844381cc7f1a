//! The world of one seed: pods, links, clients and faults on one line of virtual time.
//!
//! All that happens is an event in one queue, ordered by time and then by when it was put there, so a
//! seed replays to the last bit.

use crate::adapter::{ClientId, Input, Message, Outcome, Part};
use crate::clients::Clients;
use crate::conditions;
use crate::counts::Counts;
use crate::faults::{self, Fault, Kind, Weather};
use crate::ledger::Seen;
use crate::net::{Net, Pair, Sent, Ticket};
use crate::pod::{Leaves, Pod, State};
use crate::readers::Readers;
use crate::replicas::Replicas;
use crate::scenario::Scenario;
use crate::upgrade;
use crate::wall::WallClock;
use crate::wide::Traffic;
use kassa_contract::request::Scale;
use kassa_protocols::ids::PodId;
use kassa_protocols::paxos;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::rc::Rc;
use xxhash_rust::xxh3::xxh3_64;

/// The pause before a pod tries again to connect a link that is down.
const RECONNECT_US: u64 = 50_000;
/// The longest time until the kernel tells a pod that its peer's process has died.
const BROKEN_LINK_US: u64 = 1_000;
/// The time until a pod notices a peer that vanished without closing its connections.
const SILENT_LINK_US: u64 = 1_500_000;
/// How often the simulator checks whether a background write that hangs can end.
const HANGING_WRITE_US: u64 = 5_000;
/// How often the simulator checks whether the cluster can bear the loss of a zone that is due.
const LOSE_ZONE_AGAIN_US: u64 = 70_000;
/// At a distance and on thin links, the effects of a fault last longer by the time for this many round trips and bytes.
const RECOVERY_ROUND_TRIPS: u64 = 30;
const RECOVERY_BYTES: usize = 256 << 10;
/// Two heartbeats on the slowest clock.
const SILENCE_NOTICED_US: u64 = 200_000;

pub enum Event {
    /// The pod begins a round of its event loop.
    Wake {
        pod: usize,
        life: u32,
    },
    /// The pod's current round advances to its next stage.
    Stage {
        pod: usize,
        life: u32,
    },
    /// The pod's background write to its log ends.
    Written {
        pod: usize,
        life: u32,
    },
    Arrive {
        pair: Pair,
        ticket: Ticket,
    },
    /// The sender of a link learns that it is gone.
    LinkDown {
        pair: Pair,
        life: u32,
    },
    Connect {
        pair: Pair,
        life: u32,
    },
    /// A client's request reaches a pod.
    ToPod {
        pod: usize,
        client: ClientId,
    },
    /// A client's timer fires.
    Client(crate::clients::Wake),
    Fault(usize),
    FaultEnds(usize),
    Start {
        pod: usize,
    },
    /// Checks whether a pod that was told to stop at `since_us` may exit now.
    Ends {
        pod: usize,
        life: u32,
        since_us: u64,
        down_us: u64,
    },
    /// A pod with an empty disk asks its peers whether the cluster has accepted that disk.
    AsksWho {
        pod: usize,
        life: u32,
        waited_us: u64,
    },
    /// An operator asks the cluster to replace the pod's lost disk.
    Operator {
        pod: usize,
        life: u32,
    },
    /// The orchestrator starts or stops pods to match the wanted cluster size.
    FollowSize,
    Upgrade(upgrade::Step),
    BeginReaders,
    /// A ledger reader's sleep ends, or its request times out.
    Reader(ClientId),
}

pub struct World {
    pub now_us: u64,
    pub rng: ChaCha8Rng,
    pub scenario: Scenario,
    pub pods: Vec<Pod>,
    pub net: Net,
    pub clients: Clients,
    pub readers: Readers,
    pub seen: Rc<Seen>,
    pub weather: Weather,
    pub counts: Counts,
    pub replicas: Replicas,
    /// The number of requests that operators have made.
    pub operators: u64,
    /// How many pods are to hold data, if an operator has said so.
    pub size: Option<Scale>,
    /// Answers that no simulated client waits for, such as those to requests that a test sent directly.
    pub answers: Vec<(ClientId, Outcome)>,
    /// The traffic between pods. Measured only after a test sets `Some`.
    pub traffic: Option<Traffic>,
    /// The pod that does not start, although the faults have ended.
    pub absent: Option<usize>,
    faults: Vec<Fault>,
    /// The pending events, ordered by time and then by insertion.
    queue: BTreeMap<(u64, u64), Event>,
    seq: u64,
    mended: bool,
    talks: bool,
}

impl World {
    pub fn new(scenario: Scenario, mut rng: ChaCha8Rng, talks: bool) -> Self {
        let faults = faults::schedule(&scenario, &mut rng);
        Self::with_faults(scenario, faults, rng, talks)
    }

    /// A world with the given faults instead of random ones. `faults` must be sorted by time.
    pub fn with_faults(scenario: Scenario, faults: Vec<Fault>, mut rng: ChaCha8Rng, talks: bool) -> Self {
        let pods =
            (0..scenario.pods).map(|n| Pod::new(pod_id(n), scenario.founding_level, &mut rng)).collect();
        let mut apart = rng.clone();
        apart.set_stream(7);
        let mut world = Self {
            now_us: 0,
            pods,
            net: Net::new(
                scenario.pods,
                scenario.delay,
                scenario.backlog_bytes_max,
                scenario.conditions.clone(),
            ),
            clients: Clients::new(&scenario, &mut rng),
            readers: Readers::new(apart),
            seen: Rc::default(),
            weather: Weather::new(&faults)
                .slowed_by(scenario.conditions.time_us(RECOVERY_ROUND_TRIPS, RECOVERY_BYTES)),
            counts: Counts::default(),
            replicas: Replicas::default(),
            operators: 0,
            size: None,
            answers: Vec::new(),
            traffic: None,
            absent: None,
            queue: BTreeMap::new(),
            seq: 0,
            mended: false,
            talks,
            rng,
            scenario,
            faults,
        };
        for pod in 0..world.pods.len() {
            world.pods[pod].wall = WallClock::draw(pod, world.scenario.wrong_clocks, &mut world.readers.rng);
            let at = world.rng.random_range(0..200_000);
            if pod < world.scenario.formed {
                world.at(at, Event::Start { pod });
            } else {
                world.leaves(pod);
            }
        }
        for index in 0..world.faults.len() {
            world.at(world.faults[index].at_us, Event::Fault(index));
        }
        if let Some(at_us) = world.scenario.upgrade_from_us {
            world.at(at_us, Event::Upgrade(upgrade::Step::Survey));
        }
        if world.scenario.has_readers {
            world.at(0, Event::BeginReaders);
        }
        world.begin_clients();
        world
    }

    pub fn at(&mut self, at_us: u64, event: Event) {
        self.seq += 1;
        self.queue.insert((at_us.max(self.now_us), self.seq), event);
    }

    /// Prints a line with the virtual time, if the run prints its events (`TALK=1`).
    pub fn say(&self, what: impl FnOnce() -> String) {
        if self.talks {
            eprintln!("{:>11} {}", self.now_us, what());
        }
    }

    /// Handles the next event; false if there is none up to `until_us`.
    pub fn step(&mut self, until_us: u64) -> bool {
        let next = self.queue.first_entry().filter(|next| next.key().0 <= until_us);
        let Some(((at_us, seq), event)) = next.map(|next| next.remove_entry()) else {
            self.now_us = self.now_us.max(until_us);
            return false;
        };
        self.now_us = at_us;
        self.counts.events += 1;
        self.counts.fold(at_us.wrapping_mul(31).wrapping_add(seq));
        match event {
            Event::Wake { pod, life } => self.wake(pod, life),
            Event::Stage { pod, life } => self.stage(pod, life),
            Event::Written { pod, life } => self.written(pod, life),
            Event::Arrive { pair, ticket } => {
                if let Some(messages) = self.net.arrive(pair, ticket) {
                    self.assert_level(pair.to, &messages);
                    self.input(pair.to, Input::Frame { from: pod_id(pair.from), messages });
                }
            }
            Event::LinkDown { pair, life } => self.link_down(pair, life),
            Event::Connect { pair, life } => self.connect(pair, life),
            Event::ToPod { pod, client } => self.client_input(pod, client),
            Event::Client(wake) => self.client_wakes(wake),
            Event::Fault(index) => self.fault(index),
            Event::FaultEnds(index) => self.fault_ends(index),
            Event::Start { pod } => self.start(pod),
            Event::AsksWho { pod, life, waited_us } => self.asks_who(pod, life, waited_us),
            Event::Ends { pod, life, since_us, down_us } => self.ends(pod, life, since_us, down_us),
            Event::Operator { pod, life } => self.operator(pod, life),
            Event::FollowSize => self.follow_size(),
            Event::Upgrade(step) => self.upgrade(step),
            Event::BeginReaders => self.begin_readers(),
            Event::Reader(call) => self.wake_reader(call, None),
        }
        self.compare_replicas();
        true
    }

    /// Whether `pod` runs a node. A paused pod counts as up.
    pub fn is_up(&self, pod: usize) -> bool {
        self.pods[pod].state == State::Up
    }

    pub fn start(&mut self, pod: usize) {
        if self.pods[pod].state != State::Down || self.pods[pod].is_out || self.absent == Some(pod) {
            return;
        }
        let others = self.others(pod);
        if self.pods[pod].restored && others.len() + 1 < self.pods.iter().filter(|pod| !pod.is_out).count() {
            self.at(self.now_us + RECONNECT_US, Event::Start { pod });
            return;
        }
        self.choose_build(pod);
        self.pods[pod].start(self.now_us, &self.scenario, &others, &mut self.rng);
        if self.pods[pod].restored {
            self.refused(pod);
            return;
        }
        let state = self.pods[pod].state;
        self.say(|| format!("p{pod} starts: {state:?}"));
        if state == State::Waiting {
            self.waits(pod);
        }
        if state != State::Up {
            return;
        }
        self.counts.starts += 1;
        let life = self.pods[pod].life;
        for other in (0..self.pods.len()).filter(|&other| other != pod) {
            let at = self.now_us + self.rng.random_range(0..2_000);
            self.at(at, Event::Connect { pair: Pair { from: pod, to: other }, life });
        }
        self.wake_by(pod, self.now_us);
    }

    pub fn input(&mut self, pod: usize, input: Input) {
        if self.is_up(pod) {
            self.pods[pod].push(input);
            self.wake_by(pod, self.now_us);
        }
    }

    fn wake_by(&mut self, pod: usize, at_us: u64) {
        let it = &mut self.pods[pod];
        if !it.is_busy() && it.wake_at_us.is_none_or(|planned| planned > at_us) {
            it.wake_at_us = Some(at_us);
            let life = it.life;
            self.at(at_us, Event::Wake { pod, life });
        }
    }

    fn wake(&mut self, pod: usize, life: u32) {
        let it = &mut self.pods[pod];
        if it.state != State::Up || it.life != life || it.wake_at_us != Some(self.now_us) {
            return;
        }
        if it.paused_until_us > self.now_us {
            it.wake_at_us = Some(it.paused_until_us);
            let at = it.paused_until_us;
            self.at(at, Event::Wake { pod, life });
            return;
        }
        let at = it.begin_round(self.now_us);
        self.stage_at(pod, at);
    }

    fn stage_at(&mut self, pod: usize, at_us: u64) {
        let it = &mut self.pods[pod];
        it.stage_at_us = Some(at_us);
        let life = it.life;
        self.at(at_us, Event::Stage { pod, life });
    }

    fn stage(&mut self, pod: usize, life: u32) {
        let it = &mut self.pods[pod];
        if it.state != State::Up || it.life != life || it.stage_at_us != Some(self.now_us) {
            return;
        }
        if it.paused_until_us > self.now_us {
            let at = it.paused_until_us;
            self.stage_at(pod, at);
            return;
        }
        it.stage_at_us = None;
        let leaves = it.next_stage(self.now_us, &self.scenario, &mut self.rng);
        self.carry_out(pod, leaves);
    }

    fn written(&mut self, pod: usize, life: u32) {
        let it = &mut self.pods[pod];
        if it.state != State::Up || it.life != life || it.writer.ends_at_us != Some(self.now_us) {
            return;
        }
        // A write that is to fail hangs first, so that the pod dies with as many unsynced rounds as its node allows.
        if it.paused_until_us > self.now_us || it.fails_to_write() {
            let at = self.now_us + HANGING_WRITE_US;
            it.writer.ends_at_us = Some(at);
            return self.at(at, Event::Written { pod, life });
        }
        let leaves = it.end_write(self.now_us, &self.scenario);
        self.carry_out(pod, leaves);
    }

    fn carry_out(&mut self, pod: usize, Leaves { frames, replies, next_stage_us, crashes }: Leaves) {
        for (to, messages) in frames {
            self.send(pod, usize::from(to.0), messages);
        }
        for (client, outcome) in replies {
            if Readers::has_called(client) {
                self.wake_reader(client, Some(outcome));
            } else {
                self.counts.fold(xxh3_64(format!("{client:?} {outcome:?}").as_bytes()));
                self.reply(pod, client, outcome);
            }
        }
        if crashes {
            self.kill(pod, true, 1_000_000);
        } else if let Some(at) = next_stage_us {
            self.stage_at(pod, at);
        }
        if !self.pods[pod].is_busy() && self.is_up(pod) {
            if let Some(at) = self.pods[pod].begin_write(self.now_us, &self.scenario, &mut self.rng) {
                self.at(at, Event::Written { pod, life: self.pods[pod].life });
            }
            let at = if self.pods[pod].has_input() {
                self.now_us
            } else {
                self.pods[pod].next_wakeup_us(self.now_us)
            };
            self.wake_by(pod, at);
        }
    }

    fn send(&mut self, from: usize, to: usize, mut messages: Vec<Message>) {
        self.counts.frames += 1;
        self.assert_level(from, &messages);
        assert_synced_first(&messages);
        let last_part = |message: &&Message| matches!(message, Message::Copy(Part { position: Some(_), .. }));
        self.counts.copies += messages.iter().filter(last_part).count() as u64;
        let copy = |message: &Message| {
            matches!(message, Message::Copy(Part { position: Some(_), .. }) | Message::Copied { .. })
        };
        self.replicas.copied |= messages.iter().any(copy);
        let quieted =
            |it: &&Message| matches!(it, Message::Paxos { message: paxos::Message::Quieted { .. }, .. });
        self.counts.quieted += messages.iter().filter(quieted).count() as u64;
        if self.talks {
            self.say(|| format!("p{from} → p{to} {messages:?}"));
        }
        if from == to {
            self.pods[from].push_own(messages);
            return;
        }
        if let Some(traffic) = &mut self.traffic {
            traffic.note(&messages);
        }
        let pair = Pair { from, to };
        while self.scenario.conditions.splits_rounds && messages.len() > 1 && self.rng.random_ratio(1, 4) {
            let rest = messages.split_off(self.rng.random_range(1..messages.len()));
            self.send_frame(pair, std::mem::replace(&mut messages, rest));
        }
        self.send_frame(pair, messages);
    }

    fn send_frame(&mut self, pair: Pair, messages: Vec<Message>) {
        match self.net.send(self.now_us, &mut self.rng, pair, messages) {
            Sent::Due(at, ticket) => self.at(at, Event::Arrive { pair, ticket }),
            Sent::Held | Sent::Lost => {}
            Sent::Full => {
                self.counts.overflows += 1;
                self.reset(pair, 0);
            }
        }
    }

    /// Breaks a link; its sender learns of it `after_us` later.
    pub fn reset(&mut self, pair: Pair, after_us: u64) {
        if self.net.reset(pair) {
            let life = self.pods[pair.from].life;
            self.at(self.now_us + after_us, Event::LinkDown { pair, life });
        }
    }

    fn link_down(&mut self, pair: Pair, life: u32) {
        if self.is_up(pair.from) && self.pods[pair.from].life == life {
            self.input(pair.from, Input::Link { peer: pod_id(pair.to), up: false });
            self.at(self.now_us + RECONNECT_US, Event::Connect { pair, life });
        }
    }

    fn connect(&mut self, pair: Pair, life: u32) {
        if !self.is_up(pair.from) || self.pods[pair.from].life != life || self.net.is_up(pair) {
            return;
        }
        let answers = self.is_up(pair.to) && self.pods[pair.to].paused_until_us <= self.now_us;
        let agree =
            || self.know_each_other(pair.from, pair.to) && self.have_a_common_level(pair.from, pair.to);
        if answers && agree() && self.net.connect(pair) {
            self.assert_no_conflict(pair);
            self.input(pair.from, Input::Link { peer: pod_id(pair.to), up: true });
        } else {
            self.at(self.now_us + RECONNECT_US, Event::Connect { pair, life });
        }
    }

    pub fn kill(&mut self, pod: usize, power: bool, down_us: u64) {
        if !self.is_up(pod) {
            return;
        }
        self.say(|| format!("p{pod} dies (power {power})"));
        self.counts.unsynced_crashes += u64::from(self.pods[pod].writer.unsynced_rounds() > 1);
        self.pods[pod].crash(power, &mut self.rng);
        // A machine that loses power may not close its connections, so its peers notice only after a
        // time-out.
        let silent = power && self.rng.random_bool(0.3);
        for other in (0..self.pods.len()).filter(|&other| other != pod) {
            let after = if silent { SILENT_LINK_US } else { self.rng.random_range(0..BROKEN_LINK_US) };
            self.reset(Pair { from: other, to: pod }, after);
            self.net.reset(Pair { from: pod, to: other });
        }
        self.pod_died(pod);
        self.at(self.now_us + down_us, Event::Start { pod });
    }

    fn fault(&mut self, index: usize) {
        if self.mended {
            return;
        }
        let Fault { kind, for_us, .. } = self.faults[index];
        self.say(|| format!("fault for {for_us} µs: {kind:?}"));
        self.counts.faults += 1;
        let until = self.now_us + for_us;
        match kind {
            Kind::Kill { pod, power } => self.kill(pod, power, for_us),
            Kind::Stop { pod } => self.stop(pod, for_us),
            Kind::LostDisk { pod } => self.lose_disk(pod, for_us),
            Kind::LostZone { pod } => {
                // A resize changes the voters, and a leader needs a moment to notice that a zone has fallen silent.
                let is_near = |it: &&Fault| it.at_us.abs_diff(self.now_us) < SILENCE_NOTICED_US;
                let resizes = self.faults.iter().filter(is_near).any(|it| matches!(it.kind, Kind::Scale(_)));
                if resizes || !self.lose_zone(pod, for_us) {
                    self.counts.faults -= 1;
                    return self.at(self.now_us + LOSE_ZONE_AGAIN_US, Event::Fault(index));
                }
            }
            Kind::Rot { pod } => {
                self.pods[pod].disk.rot();
                self.clients.workload.shop.disk_lost = true;
                self.kill(pod, true, for_us);
            }
            Kind::Blackout => {
                for pod in 0..self.pods.len() {
                    let more = self.rng.random_range(0..500_000);
                    self.kill(pod, true, for_us + more);
                }
            }
            Kind::CrashAt { pod, point } => self.pods[pod].crash_at = Some(point),
            Kind::FailDisk { pod } => self.pods[pod].fail_persist = true,
            Kind::Pause { pod } => self.pods[pod].paused_until_us = until,
            Kind::SlowDisk { pod, times } => self.pods[pod].slow = times,
            Kind::SlowLink { from, to, delay } => self.net.set_delay(Pair { from, to }, delay),
            Kind::Cut { from, to, reset } => {
                self.net.cut(Pair { from, to });
                if reset {
                    self.reset(Pair { from, to }, SILENT_LINK_US);
                }
            }
            Kind::Isolate { pod, hears, heard } => self.isolate(pod, hears, heard),
            Kind::Adrift { pod } => {
                self.isolate(pod, false, false);
                self.pods[pod].paused_until_us = self.now_us + for_us / 2;
            }
            Kind::Reset { from, to } => self.reset(Pair { from, to }, 0),
            Kind::OldDisk { pod } => self.back_up(pod),
            Kind::Scale(scale) => {
                if self.size.replace(scale).is_none() {
                    self.at(self.now_us, Event::FollowSize);
                }
                self.scale();
            }
        }
        self.at(until, Event::FaultEnds(index));
    }

    fn fault_ends(&mut self, index: usize) {
        match self.faults[index].kind {
            Kind::Cut { from, to, .. } => self.heal(Pair { from, to }),
            Kind::Isolate { pod, .. } | Kind::Adrift { pod } => {
                for pair in self.net.pairs().filter(|pair| pair.from == pod || pair.to == pod) {
                    self.heal(pair);
                }
            }
            Kind::SlowLink { from, to, .. } => self.net.set_delay(Pair { from, to }, self.scenario.delay),
            Kind::SlowDisk { pod, .. } => self.pods[pod].slow = 1,
            Kind::CrashAt { pod, .. } => self.pods[pod].crash_at = None,
            Kind::FailDisk { pod } => self.pods[pod].fail_persist = false,
            Kind::OldDisk { pod } => self.restore(pod),
            Kind::Kill { .. }
            | Kind::Stop { .. }
            | Kind::Blackout
            | Kind::Pause { .. }
            | Kind::Reset { .. }
            | Kind::LostDisk { .. }
            | Kind::LostZone { .. }
            | Kind::Scale(_)
            | Kind::Rot { .. } => {}
        }
    }

    pub fn heal(&mut self, pair: Pair) {
        let (dues, ticket) = self.net.heal(self.now_us, &mut self.rng, pair);
        for at in dues {
            self.at(at, Event::Arrive { pair, ticket });
        }
    }

    /// The pod that is to stay away for a while after the faults, if the cluster can bear that.
    pub fn due_to_be_absent(&self) -> Option<usize> {
        let bears_it = conditions::bears_an_absence(&self.scenario, &self.faults);
        self.scenario.conditions.absent.filter(|&pod| bears_it && !self.pods[pod].is_out)
    }

    /// Ends all faults: heals the links, resumes paused pods, and starts the pods that are down.
    pub fn mend(&mut self) {
        self.say(|| "all faults end".to_owned());
        self.mended = true;
        for pair in self.net.pairs() {
            self.heal(pair);
            self.net.set_delay(pair, self.scenario.delay);
        }
        for pod in 0..self.pods.len() {
            let it = &mut self.pods[pod];
            it.slow = 1;
            it.crash_at = None;
            it.fail_persist = false;
            it.paused_until_us = it.paused_until_us.min(self.now_us);
            if it.state == State::Up {
                // A paused pod's next event was postponed to the end of the pause, so schedule it for now.
                if it.is_busy() {
                    self.stage_at(pod, self.now_us);
                } else {
                    self.wake_by(pod, self.now_us);
                }
            }
            self.at(self.now_us, Event::Start { pod });
        }
    }
}

pub fn pod_id(n: usize) -> PodId {
    PodId(u8::try_from(n).expect("a handful of pods"))
}

/// A link may break between any two messages. So a new synced position must precede the acknowledgements that depend on it.
fn assert_synced_first(bundle: &[Message]) {
    let is_late = |pair: &[Message]| match pair {
        [Message::Clock { .. } | Message::Timelines(_), _] => false,
        pair => matches!(pair, [_, Message::Synced { .. }]),
    };
    assert!(!bundle.windows(2).any(is_late), "a position follows what depends on it: {bundle:?}");
}
