//! The simulated clients and nginx. Each client has one request in flight, at a random pod. If that pod
//! refuses the connection, dies or is too slow, the request goes to another pod with the same idempotency
//! key.
//!
//! A client may give up only if no attempt can have taken effect. Otherwise it retries until it knows the
//! outcome, so that the checks can be exact. Once the faults have ended, every request must end within a time
//! limit.

use crate::actors;
use crate::adapter::{ClientId, Input, Outcome, Request};
use crate::scenario::Scenario;
use crate::world::{Event, World};
use kassa_contract::level::Level;
use kassa_contract::request::RequestId;
use kassa_histories::workload::Workload;
use kassa_protocols::time::Span;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::HashMap;

/// How long a pod works on a request. Loading a batch gets `LOAD_DEADLINE` instead.
const DEADLINE: Span = Span::from_millis(10_000);
const LOAD_DEADLINE: Span = Span::from_millis(60_000);
/// The pause before a retry after `Overloaded`, `Unavailable` or `Unknown`.
const AGAIN_US: u64 = 100_000;
/// How long nginx takes to notice that a connection was refused or broken.
const BROKEN_US: u64 = 1_000;

/// The time between two bursts of requests.
const BURST_US: u64 = 400_000;
/// All requests of one burst are sent within this time.
const BURST_TAKES_US: u64 = 1_000;

/// The time without faults that clients need to reload a batch of orders and read the new orders.
const RELOAD_US: u64 = 2_000_000;

/// Clients that await an upgrade together send about two requests in this time.
const SLOW_US: u64 = 150_000;

/// A timer of a client.
#[derive(Clone, Copy, Debug)]
pub enum Wake {
    /// The client's think time is over, and it sends its next request.
    Next { client: usize },
    /// The client retries its current request.
    Again { client: usize, attempt: ClientId },
    /// nginx has waited long enough for this attempt.
    TimedOut { client: usize, attempt: ClientId },
}

/// The request that a client waits for.
pub struct Call {
    pub record: usize,
    attempt: ClientId,
    pod: usize,
    /// Whether some attempt may have taken effect without the client learning its outcome.
    uncertain: bool,
}

pub struct Clients {
    pub workload: Workload,
    calls: Vec<Option<Call>>,
    /// The attempts that are still waited for.
    waiting: HashMap<ClientId, usize>,
    attempts: u64,
    /// Whether the final reads have begun.
    pub closing: bool,
    idle: Vec<bool>,
}

impl Clients {
    pub fn new(scenario: &Scenario, rng: &mut ChaCha8Rng) -> Self {
        Self {
            workload: Workload::new(scenario.plan(), rng),
            calls: (0..scenario.clients).map(|_| None).collect(),
            waiting: HashMap::new(),
            attempts: 0,
            closing: false,
            idle: vec![false; scenario.clients],
        }
    }

    /// Whether nobody asks or waits for anything any more.
    pub fn all_idle(&self) -> bool {
        self.idle.iter().all(|idle| *idle)
    }

    /// Describes the unanswered requests, for a failure report.
    pub fn stuck(&self) -> Vec<String> {
        let show = |call: &Call| {
            let record = &self.workload.shop.history[call.record];
            format!("{:?}, asked at {} µs, {} attempts", record.op, record.call_us, record.attempts)
        };
        self.calls.iter().flatten().map(show).collect()
    }
}

impl World {
    pub fn begin_clients(&mut self) {
        for client in 0..self.clients.calls.len() {
            let at = self.thought_until_us();
            self.clients.idle[client] = false;
            self.at(at, Event::Client(Wake::Next { client }));
        }
    }

    /// Draws the time at which a client that just got an answer sends its next request.
    fn thought_until_us(&mut self) -> u64 {
        if self.clients.closing {
            self.now_us
        } else if self.awaits_upgrade() {
            self.now_us + self.rng.random_range(0..SLOW_US * self.scenario.clients as u64)
        } else if self.scenario.bursts {
            self.now_us.next_multiple_of(BURST_US) + self.rng.random_range(0..BURST_TAKES_US)
        } else {
            self.now_us + self.rng.random_range(0..=self.scenario.think_us)
        }
    }

    fn has_level(&self, level: Level) -> bool {
        self.pods.iter().any(|pod| pod.level() >= Some(level))
    }

    /// Whether clients slow down, to keep many of their requests for the writes that an upgrade will allow.
    fn awaits_upgrade(&self) -> bool {
        // From level 3 on, more requests go first, so that there are shipments and refunds to correct.
        let share = if self.scenario.founding_level >= Level::COMMERCE { 2 } else { 4 };
        self.scenario.uses_commerce
            && self.now_us < self.scenario.faults_end_us
            && self.clients.workload.shop.history.len() > self.scenario.operations / share
            && !self.has_level(Level::HIGHEST)
    }

    /// Starts the final reads, in which the clients read back all users, items and orders.
    pub fn read_everything(&mut self) {
        self.clients.closing = true;
        self.clients.workload.read_everything();
        self.begin_clients();
    }

    pub fn client_wakes(&mut self, wake: Wake) {
        match wake {
            Wake::Next { client } => self.ask(client),
            Wake::Again { client, attempt } => {
                if self.clients.calls[client].as_ref().is_some_and(|call| call.attempt == attempt) {
                    self.attempt(client);
                }
            }
            Wake::TimedOut { client, attempt } => {
                if self.clients.waiting.remove(&attempt).is_none() {
                    return;
                }
                let Some(call) = &mut self.clients.calls[client] else { return };
                assert_eq!(call.attempt, attempt, "a client waits for its latest attempt only");
                call.uncertain = true;
                // The first pod is not told of the time-out, and may still work on the request. See "A
                // refusal stays true" in docs/internals/requests.md.
                self.attempt(client);
            }
        }
    }

    fn ask(&mut self, client: usize) {
        let quiet = self.weather.connected(self.now_us, self.now_us + RELOAD_US);
        if self.has_ledger() {
            self.clients.workload.open_v1(&mut self.rng);
        }
        if self.scenario.uses_commerce && self.has_level(Level::COMMERCE) {
            self.clients.workload.open_commerce(&mut self.rng);
        }
        if self.has_level(Level::CORRECTIONS) {
            self.clients.workload.open_corrections(&mut self.rng);
        }
        if self.has_level(Level::TAX_RATES) {
            self.clients.workload.open_rates();
        }
        if self.has_level(Level::DEBTS) {
            self.clients.workload.open_debts();
        }
        let next = self.clients.workload.next(client, quiet, self.now_us, &mut self.rng);
        let Some(record) = next else {
            self.clients.idle[client] = true;
            return;
        };
        // `ClientId(0)` and pod 0 are placeholders, which `self.attempt` overwrites.
        let call = Call { record, attempt: ClientId(0), pod: 0, uncertain: false };
        self.clients.calls[client] = Some(call);
        self.attempt(client);
    }

    fn client_delay_us(&mut self) -> u64 {
        self.rng.random_range(50..300)
    }

    /// Sends a client's request to some pod, not to the one that it was sent to last.
    fn attempt(&mut self, client: usize) {
        self.clients.attempts += 1;
        let attempt = ClientId(self.clients.attempts);
        let pods = self.pods.len();
        let burst = usize::try_from(self.now_us / BURST_US).expect("a short run");
        let draw = if self.scenario.bursts { burst % pods } else { self.rng.random_range(0..pods) };
        let another = self.rng.random_range(1..pods.max(2));
        let call = self.clients.calls[client].as_mut().expect("a client that sends has a request");
        let record = &mut self.clients.workload.shop.history[call.record];
        record.attempts += 1;
        call.pod = if record.attempts == 1 { draw } else { (call.pod + another) % pods };
        call.attempt = attempt;
        let pod = call.pod;
        // Loading a batch may take longer than nginx's usual time-out.
        let patience_us =
            if record.op.is_load() { LOAD_DEADLINE.0 + 1_000_000 } else { self.scenario.proxy_timeout_us };
        self.clients.waiting.insert(attempt, client);
        let at = self.now_us + self.client_delay_us();
        self.at(at, Event::ToPod { pod, client: attempt });
        self.at(self.now_us + patience_us, Event::Client(Wake::TimedOut { client, attempt }));
    }

    /// A request arrives at a pod.
    pub fn client_input(&mut self, pod: usize, client: ClientId) {
        let Some(&who) = self.clients.waiting.get(&client) else { return };
        if !self.is_up(pod) || self.pods[pod].is_closed {
            self.broken(who, client, false);
            return;
        }
        let call = self.clients.calls[who].as_ref().expect("whoever is waited for has a request");
        let shop = &self.clients.workload.shop;
        let record = &shop.history[call.record];
        // The API refuses a request of `/v1` while its pod does not know that the cluster has the level for it.
        if record.v1().is_some() && self.pods[pod].level() < Some(record.op.level()) {
            return self.reply(pod, client, Outcome::Unavailable);
        }
        let (id, key) =
            (RequestId(u64::try_from(call.record).expect("a short run")), shop.keys[record.key].id);
        let mut op = record.op.clone();
        if self.scenario.uses_commerce {
            op = op.with_actor(&actors::of_attempt(call.record, record));
        }
        let request = Request { op, key: record.v1().map_or(key, |op| op.key(key)), id };
        self.say(|| format!("c{who} asks p{pod} as {client:?}: {:?} {}", record.op, request.key));
        let wait = if record.op.is_load() { LOAD_DEADLINE } else { DEADLINE };
        let deadline = self.pods[pod].clock.read(self.now_us) + wait;
        self.input(pod, Input::Request { client, request, deadline });
    }

    /// The connection of an attempt was refused, or broke after the request was sent.
    fn broken(&mut self, client: usize, attempt: ClientId, sent: bool) {
        self.clients.waiting.remove(&attempt);
        let Some(call) = &mut self.clients.calls[client] else { return };
        call.uncertain |= sent;
        let at = self.now_us + BROKEN_US;
        self.at(at, Event::Client(Wake::Again { client, attempt }));
    }

    /// All connections to a pod that died break.
    pub fn pod_died(&mut self, pod: usize) {
        for client in 0..self.clients.calls.len() {
            let Some(call) = &self.clients.calls[client] else { continue };
            let attempt = call.attempt;
            if call.pod == pod && self.clients.waiting.contains_key(&attempt) {
                self.broken(client, attempt, true);
            }
        }
    }

    pub fn reply(&mut self, pod: usize, attempt: ClientId, outcome: Outcome) {
        self.say(|| format!("p{pod} tells {attempt:?}: {outcome:?}"));
        let Some(client) = self.clients.waiting.remove(&attempt) else {
            self.answers.push((attempt, outcome));
            return;
        };
        let once = {
            let Some(call) = &mut self.clients.calls[client] else { return };
            assert_eq!(call.pod, pod, "an answer from a pod that was not asked");
            call.uncertain |= outcome == Outcome::Unknown;
            !call.uncertain
        };
        match outcome {
            Outcome::Done(_) | Outcome::Refused(_) => self.end(client, outcome),
            Outcome::Overloaded | Outcome::Unavailable
                if once && !self.clients.closing && self.rng.random_bool(0.5) =>
            {
                self.end(client, outcome);
            }
            Outcome::Overloaded | Outcome::Unavailable | Outcome::Unknown => {
                self.at(self.now_us + AGAIN_US, Event::Client(Wake::Again { client, attempt }));
            }
        }
    }

    fn end(&mut self, client: usize, outcome: Outcome) {
        let Some(call) = self.clients.calls[client].take() else { return };
        let workload = &mut self.clients.workload;
        let record = &mut workload.shop.history[call.record];
        record.calm = self.weather.calm(record.call_us, self.now_us);
        record.connected = self.weather.connected(record.call_us, self.now_us);
        workload.ended(call.record, outcome, self.now_us, &mut self.rng);
        let at = self.thought_until_us();
        self.at(at, Event::Client(Wake::Next { client }));
    }
}
