//! The event loop. Each round waits for inputs, reads the clock, steps the node, and then persists, sends and replies.
//!
//! The loop has its own thread. It waits for its inbox, for timers and for the disk, but never for the network. Everything that
//! arrives during one round forms the next round, so more load makes rounds larger instead of queues longer. If the disk takes
//! milliseconds to sync, or a round has logged much, the loop goes on with further rounds during the sync.

mod effects;
mod inputs;
mod publish;
mod second_cluster;

use super::clock::{Clock, span, wall};
use super::event_log::{EventLog, RoundTimes};
use super::faults::SlowDisk;
use super::handle::{Event, Handle};
use super::persist::{Woken, Writer};
use super::reader::Reader;
use super::recovered::Recovered;
use super::split_brain::Probation;
use crate::failpoint::hit;
use crossbeam_channel::Receiver;
use effects::{Replies, deliver_replies};
use kassa_contract::level::Level;
use kassa_fabric::identity::{self, Identity};
use kassa_fabric::{Links, hello as refusal};
use kassa_node::{ClientId, Input, Message, Node, Reply, Waiting};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::PodId;
use kassa_protocols::time::{Span, Time};
use kassa_protocols::timeline::Timelines;
use kassa_terminal::exit;
use rustc_hash::FxHashMap;
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, oneshot};
use tracing::info;

/// The most inputs in one round. The inputs of a round share one fsync. Processing this many already takes far longer than the
/// fsync, so a larger round would only add latency.
const INPUTS_MAX: usize = 4_096;
/// After a round without inputs, the loop sleeps at least this long, even if the node's next timer is due. Otherwise the loop
/// could spin.
const SLEEP_MIN: Span = Span(200);
/// How long the loop pauses between two rounds while another thread syncs the log to a slow disk.
///
/// The pause lets requests collect into a batch, as they do when the loop waits for a sync itself. Otherwise nearly every request
/// would get its own round, log entries and network writes.
const COLLECT_FOR: Duration = Duration::from_micros(500);

/// A function that returns how often this process has allocated memory. It is set only in builds whose allocator counts
/// allocations.
pub static ALLOCATIONS: OnceLock<fn() -> u64> = OnceLock::new();

/// The pod's data directory, apart from the stores in it.
pub struct Directory {
    pub path: PathBuf,
    pub identity: Identity,
    /// The delay that tests add to each sync.
    pub disk: SlowDisk,
    /// The directory's lock, held until the stores are closed.
    pub lock: File,
}

impl Recovered {
    /// Starts the event loop on a thread of its own. The loop reads `inbox`, which `handle` fills. Call this inside a tokio
    /// runtime, since a task there passes the replies to the clients.
    ///
    /// # Errors
    /// If a thread cannot be started, or the file `probation` cannot be read.
    pub fn start(
        self,
        handle: Handle,
        inbox: Receiver<Event>,
        links: Links,
        Directory { path, identity, disk, lock }: Directory,
    ) -> io::Result<JoinHandle<()>> {
        let (replies, batches) = mpsc::unbounded_channel();
        tokio::spawn(deliver_replies(batches, handle.board().clone()));

        let event_loop = EventLoop {
            node: self.node,
            me: self.me,
            reader: Reader::start(Arc::clone(&self.stores.tables), handle.clone())?,
            writer: Writer::start(self.stores, disk)?,
            links,
            probation: Probation::read(&path)?,
            path,
            identity,
            clock: handle.clock(),
            handle,
            inbox,
            clients: FxHashMap::default(),
            replies,
            own_frames: VecDeque::new(),
            event_log: EventLog::new(self.me),
            published_at: None,
            rounds: 0,
            leaving: None,
            busy: Duration::ZERO,
            failures: BTreeMap::new(),
        };
        std::thread::Builder::new().name("kassa-loop".to_owned()).spawn(move || {
            event_loop.run();
            drop(lock);
        })
    }
}

struct EventLoop {
    node: Node,
    me: PodId,
    reader: Reader,
    writer: Writer,
    links: Links,
    path: PathBuf,
    identity: Identity,
    probation: Probation,
    clock: Clock,
    handle: Handle,
    inbox: Receiver<Event>,
    clients: FxHashMap<ClientId, oneshot::Sender<Reply>>,
    /// Carries replies to `deliver_replies`. The channel can be unbounded, since the node limits the number of open requests.
    replies: mpsc::UnboundedSender<(Instant, Replies)>,
    /// The batches of messages that the node has sent to itself. The next round delivers them.
    own_frames: VecDeque<Vec<Message>>,
    event_log: EventLog,
    published_at: Option<Time>,
    rounds: u64,
    /// Told whether this pod has handed over all shards that it leads: as soon as it has, and at the latest at the given time.
    leaving: Option<(Time, oneshot::Sender<bool>)>,
    busy: Duration,
    /// The peers that have exited after a disk failure, each with the time and the text of its report.
    failures: BTreeMap<PodId, (Instant, String)>,
}

impl EventLoop {
    fn run(mut self) {
        self.close_to_shops_if_stopped();
        self.stand_aside(self.clock.now());
        self.handle.readiness().open();
        let mut events = Vec::new();
        let mut idle = false;
        loop {
            self.wait(&mut events, idle);
            let began = Instant::now();
            self.handle.readiness().note_active(began);
            // Read the clock only after taking the inputs from the inbox. In the other order, the process could be paused between
            // the two steps, and inputs that arrived during the pause would get a time from before their arrival.
            let now = self.clock.now();
            idle = self.own_frames.is_empty() && events.is_empty();
            if !self.handle_events(now, events.drain(..)) {
                break;
            }
            let inputs = began.elapsed();
            let publishes = now >= self.publish_at();
            if publishes {
                let waiting = self.links.waiting().into_iter();
                let waiting =
                    waiting.map(|(pod, (disk, waited))| (pod, Waiting { disk, waited: span(waited) }));
                self.step(now, Input::Waiting(waiting.collect_tree()));
                self.step(now, Input::WallClock(wall()));
            }
            match self.writer.poll() {
                Ok(Some(position)) => self.step(now, Input::Written(position)),
                Ok(None) => {}
                Err(error) => self.fail(&error.to_string()),
            }
            self.node.tick(now);
            let round = self.node.end_round(now);
            self.follow_disks();
            let stepped = began.elapsed();
            self.carry_out(now, round);
            if let Some((_, done)) = self.leaving.take_if(|(by, _)| now >= *by || self.node.has_handed_over())
            {
                // An error means that the caller has stopped waiting.
                let _ = done.send(self.node.has_handed_over());
            }
            self.stand_aside(now);
            if publishes {
                self.publish(now);
            }
            self.rounds += 1;
            let took = began.elapsed();
            self.busy += took;
            let times = RoundTimes { inputs, timers: stepped - inputs, writing: took - stepped };
            self.event_log.round_ended(began, times);
        }
        self.handle.readiness().close("this pod is stopping");
        // Dropping the queued requests tells their clients that the outcome is unknown.
        self.inbox.try_iter().for_each(drop);
        self.write(None, true);
        self.send_released();
        self.reader.close();
        self.writer.close();
    }

    /// Sets whether this pod turns clients away.
    fn stand_aside(&self, now: Time) {
        self.handle.readiness().stand_aside(self.node.refuses_clients(now));
    }

    /// Waits for an event, a timer, or a message from the node to itself. Then takes up to [`INPUTS_MAX`] events from the inbox.
    fn wait(&mut self, events: &mut Vec<Event>, idle: bool) {
        let is_ready = !self.inbox.is_empty() && !self.writer.is_logging();
        if self.own_frames.is_empty() && !is_ready {
            let publish_at = if self.node.is_resting() { Time::NEVER } else { self.publish_at() };
            let mut until = self.node.next_wakeup().min(publish_at);
            if idle {
                until = until.max(self.clock.now() + SLEEP_MIN);
            }
            events.extend(self.sleep(self.clock.instant(until)));
        }
        events.extend(self.inbox.try_iter().take(INPUTS_MAX - events.len()));
    }

    /// Sleeps until the node has something to do, and returns the event that ended the sleep, if any.
    ///
    /// Whenever a background sync of the log finishes meanwhile, sends the messages that were held back for that sync.
    fn sleep(&mut self, timer: Instant) -> Option<Event> {
        if self.writer.is_logging() {
            let pause = if self.writer.has_slow_syncs() { COLLECT_FOR } else { Duration::ZERO };
            self.sleep_once(false, timer.min(Instant::now() + pause));
        }
        while self.own_frames.is_empty() {
            match self.sleep_once(true, timer) {
                Woken::Log => {}
                Woken::Deadline => break,
                Woken::Inbox(event) => return Some(event.unwrap_or(Event::Stop)),
            }
        }
        None
    }

    fn sleep_once(&mut self, watches_inbox: bool, deadline: Instant) -> Woken<Event> {
        let was_logging = self.writer.is_logging();
        let woken = self.writer.sleep(watches_inbox.then_some(&self.inbox), deadline);
        let woken = woken.unwrap_or_else(|error| self.fail(&error.to_string()));
        if was_logging {
            let began = Instant::now();
            self.send_released();
            self.busy += began.elapsed();
        }
        woken
    }

    fn step(&mut self, now: Time, input: Input) {
        self.node.step(now, input);
        self.follow_disks();
    }

    /// Cuts the links to pods whose disks the cluster has replaced.
    ///
    /// Ends the process if this pod's own disk was replaced. Also ends it if pods disagree about what was written to some disk,
    /// as happens after that disk was copied or rolled back.
    fn follow_disks(&mut self) {
        for (pod, replacement) in self.node.take_replaced() {
            if pod == self.me {
                exit::refused("another disk has taken the place of this pod's, which counts no more");
            }
            info!(%pod, disk = %replacement.disk, "its disk was replaced");
            self.links.replaced(pod, replacement);
        }
        if let Some(pod) = self.node.forked() {
            self.end(&refusal::Refusal::Forked { pod }, self.node.timelines().clone());
        }
    }

    /// Records the cluster level `level` in the identity file and in future handshakes. Builds that do not support the level can
    /// then neither use the disk nor connect to this pod.
    fn mark(&mut self, level: Level) {
        if level <= self.identity.level {
            return;
        }
        if let Err(error) = self.handle.readiness().wait_for_disk(|| self.identity.mark(&self.path, level)) {
            self.fail(&error.to_string());
        }
        self.links.mark(level);
        info!(%level, "the disk is marked with a new cluster level: older builds cannot use it any more");
    }

    /// Ends the process, because the cluster has refused this pod.
    ///
    /// `known` records how far each pod's disk has been written. `Forked` means that pods have contradicting records, because a
    /// disk was copied or rolled back. In that case the peers are first sent `known`, so that they see the contradiction and stop
    /// too.
    fn end(&mut self, why: &refusal::Refusal, known: Timelines) -> ! {
        if matches!(why, refusal::Refusal::Forked { .. }) {
            let known = [Message::Timelines(Box::new(known))];
            for peer in self.node.peers() {
                self.links.send(peer, &known);
            }
        }
        let text = why.to_string();
        if why.is_of_the_disk() {
            identity::refuse(&self.path, &text);
        }
        exit::refused(&text)
    }

    /// Ends the process after a disk failure. The peers are told the reason, since this pod's log file may be on the failed disk.
    fn fail(&mut self, why: &str) -> ! {
        for peer in self.node.peers() {
            self.links.send(peer, &[Message::Failed(why.to_owned())]);
        }
        exit::fail_stop(why)
    }
}

fn hit_if(holds: bool, site: &str) {
    if holds {
        hit(site);
    }
}
