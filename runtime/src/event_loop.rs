//! The event loop. Each round waits for inputs, reads the clock, steps the node, and then persists, sends and replies.
//!
//! The loop has its own thread. It waits for its inbox, for timers and for the disk, but never for the network. Everything that
//! arrives during one round's fsync forms the next round, so more load makes rounds larger instead of queues longer.

use super::clock::{Clock, span, wall};
use super::event_log::{EventLog, RoundTimes};
use super::faults::SlowDisk;
use super::handle::{Event, Handle, Inspection};
use super::metrics::{Board, PodMetrics};
use super::persist::Writer;
use super::reader::Reader;
use super::recovered::Recovered;
use crate::failpoint::{self, hit};
use crate::version;
use crossbeam_channel::{Receiver, Select};
use kassa_contract::exit;
use kassa_contract::ledger::Origin;
use kassa_contract::level::Level;
use kassa_contract::request::{Answer, Outcome, Refusal, Request};
use kassa_contract::status::{Cost, LinkStatus, RefusedStatus, Status};
use kassa_fabric::identity::{self, Identity};
use kassa_fabric::{Admitted, Links, hello as refusal};
use kassa_node::{ClientId, Input, Message, Node, Replace, Reply, Round, Waiting};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{OpId, PodId};
use kassa_protocols::time::{Span, Time};
use kassa_protocols::timeline::Timelines;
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

/// The most inputs in one round. A round of this size already costs far more than its fsync, so more would only add latency.
const INPUTS_MAX: usize = 4_096;
/// How often the loop publishes the pod's readiness and metrics.
const PUBLISH_EVERY: Span = Span::from_millis(50);
/// How often an idle pod publishes its readiness and metrics. This needs no timer of its own, since the heartbeat timer wakes the
/// loop far more often.
const PUBLISH_AT_REST_EVERY: Span = Span::from_millis(450);
/// After a round without inputs, the loop sleeps at least this long, even if the node's next timer is due. Otherwise the loop
/// could spin.
const SLEEP_MIN: Span = Span(200);
/// A peer whose disk fails reports the reason and exits. This pod's status shows the reason for at least this long. By then the
/// failed process is gone, so a peer that answers must have restarted.
const FAILURE_KEPT_MIN: Duration = Duration::from_secs(3);

/// Says how often this process has allocated memory. The program sets it if its allocator counts.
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
    /// If a thread cannot be started.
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

type Replies = Vec<(oneshot::Sender<Reply>, Reply)>;

/// Passes each round's replies to their clients. This runs as a tokio task, so that the event loop wakes another thread only once
/// per round, and not once per client.
async fn deliver_replies(mut batches: mpsc::UnboundedReceiver<(Instant, Replies)>, board: Arc<Board>) {
    while let Some((known, batch)) = batches.recv().await {
        let is_checkout =
            |(_, reply): &&(_, Reply)| matches!(reply.outcome, Outcome::Done(Answer::CheckedOut { .. }));
        for _ in batch.iter().filter(is_checkout) {
            board.answers.lock().record(span(known.elapsed()));
        }
        for (client, reply) in batch {
            // An error means that the client went away.
            let _ = client.send(reply);
        }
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
    clock: Clock,
    handle: Handle,
    inbox: Receiver<Event>,
    clients: FxHashMap<ClientId, oneshot::Sender<Reply>>,
    /// Carries replies to `deliver_replies`. The channel can be unbounded, since the node limits the number of open requests.
    replies: mpsc::UnboundedSender<(Instant, Replies)>,
    /// The frames that the node sent to itself in the last round.
    own_frames: VecDeque<Vec<Message>>,
    event_log: EventLog,
    published_at: Option<Time>,
    rounds: u64,
    /// Notified once this pod has handed over all shards that it leads.
    leaving: Option<oneshot::Sender<()>>,
    busy: Duration,
    /// When and why other pods have stopped themselves.
    failures: BTreeMap<PodId, (Instant, String)>,
}

impl EventLoop {
    fn run(mut self) {
        self.handle.readiness().stand_aside(self.node.refuses_clients(self.clock.now()));
        self.handle.readiness().open();
        let mut events = Vec::new();
        let mut idle = false;
        loop {
            self.wait(&mut events, idle);
            let began = Instant::now();
            // Read the clock after draining the inbox. Inputs that arrived while the process was paused must not get a time from
            // before the pause.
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
            let round = self.node.flush(now);
            self.follow_disks();
            let stepped = began.elapsed();
            self.carry_out(round);
            if let Some(done) = self.leaving.take_if(|_| self.node.has_handed_over()) {
                // An error means that the caller has stopped waiting.
                let _ = done.send(());
            }
            self.handle.readiness().stand_aside(self.node.refuses_clients(now));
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
        self.reader.close();
        self.writer.close();
    }

    /// Waits for an event or a timer, and then takes up to [`INPUTS_MAX`] events from the inbox.
    fn wait(&self, events: &mut Vec<Event>, idle: bool) {
        if self.own_frames.is_empty() {
            let publish_at = if self.node.is_resting() { Time::NEVER } else { self.publish_at() };
            let mut until = self.node.next_wakeup().min(publish_at);
            if idle {
                until = until.max(self.clock.now() + SLEEP_MIN);
            }
            // Use `Select`, because `recv_deadline` yields the processor before it sleeps. On a busy machine, a thread that
            // yields loses its time slice, and a new event cannot wake it early.
            let mut select = Select::new();
            select.recv(&self.inbox);
            if let Ok(ready) = select.select_deadline(self.clock.instant(until)) {
                // An error means that all senders are gone.
                events.push(ready.recv(&self.inbox).unwrap_or(Event::Stop));
            }
        }
        events.extend(self.inbox.try_iter().take(INPUTS_MAX - events.len()));
    }

    /// Steps the node through a round's inputs; `false` if the loop is to end.
    fn handle_events(&mut self, now: Time, events: impl Iterator<Item = Event>) -> bool {
        // Disconnects come first, so that no call is retried for a client that has gone.
        for client in self.handle.take_gone() {
            if self.clients.remove(&client).is_some() {
                self.node.step(now, Input::Gone { client });
            }
        }
        while let Some(messages) = self.own_frames.pop_front() {
            self.step(now, Input::Frame { from: self.me, messages });
        }
        for event in events {
            let input = match event {
                Event::Ask { client, request, deadline, reply } => {
                    // The client disconnected while its request was queued.
                    if reply.is_closed() {
                        continue;
                    }
                    self.clients.insert(client, reply);
                    Input::Request { client, request, deadline }
                }
                Event::Fabric(event) => match self.admit(event) {
                    Some(input) => input,
                    None => continue,
                },
                Event::Replace { pod, client, deadline, reply } => {
                    let waiting = self.links.waiting().get(&pod).map(|(disk, _)| *disk);
                    match self.node.replace(pod, waiting) {
                        Ok(Replace::Ask(op)) => {
                            self.clients.insert(client, reply);
                            // Any idempotency key will do: the command names the old and the new disk, so a repeat has no further
                            // effect.
                            let request = Request::new(op, OpId(u128::from(client.0)));
                            Input::Request { client, request, deadline }
                        }
                        Ok(Replace::Done(replacement)) => {
                            let _ = reply.send(Outcome::Done(Answer::Replaced(replacement)).into());
                            continue;
                        }
                        Err(why) => {
                            let _ = reply.send(Outcome::Refused(Refusal::NotReplaced(why)).into());
                            continue;
                        }
                    }
                }
                Event::HandOver { done } => {
                    self.leaving = Some(done);
                    Input::HandOver
                }
                Event::Read(input) => input,
                Event::Drain(drained) => Input::Drain(drained),
                Event::Mark { level, reply } => {
                    self.mark(level);
                    let _ = reply.send(self.identity.disk);
                    continue;
                }
                Event::Raise { level, marked, reply } => {
                    hit_if(self.node.level() >= level, "upgrade.raised");
                    let _ = reply.send(self.node.level());
                    Input::Raise { level, marked }
                }
                Event::Inspect(Inspection(inspect)) => {
                    inspect(&mut self.node, now);
                    continue;
                }
                Event::Mail { to, body } => {
                    self.links.send(to, &[Message::Operator(body)]);
                    continue;
                }
                Event::Stop => return false,
            };
            self.step(now, input);
        }
        true
    }

    /// Turns an event of the links into an input, unless the event does not concern the node.
    fn admit(&mut self, event: kassa_fabric::Event<Message>) -> Option<Input> {
        match self.links.admit(event)? {
            Admitted::Frame { from, messages } => {
                match &messages[..] {
                    [Message::Operator(body)] => self.handle.board().deliver_mail(from, body.clone()),
                    [Message::Failed(why)] => drop(self.failures.insert(from, (Instant::now(), why.clone()))),
                    _ => return Some(Input::Frame { from, messages }),
                }
                None
            }
            Admitted::Link { peer, up } => {
                if up {
                    hit("link.up");
                } else {
                    // Tell the links how far each pod is known to have synced its log. If the peer reconnects, the handshake uses
                    // that to check that its disk has lost nothing that it acknowledged.
                    self.links.remember(self.node.timelines().clone());
                }
                Some(Input::Link { peer, up })
            }
            // The cluster has refused this pod. Stop at once, or peers could mistake its messages for those of the pod's valid
            // disk.
            Admitted::Refused(ended) => self.end(&ended.why, ended.known),
        }
    }

    fn step(&mut self, now: Time, input: Input) {
        self.node.step(now, input);
        self.follow_disks();
    }

    /// Cuts the links to replaced disks. Ends the process if this pod's own disk was replaced, or if pods know contradicting
    /// histories of some disk, as after it was copied or rolled back.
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

    /// Marks the disk with `level`. Builds that do not support the level can then neither use the disk nor connect to this pod.
    fn mark(&mut self, level: Level) {
        if level <= self.identity.level {
            return;
        }
        if let Err(error) = self.identity.mark(&self.path, level) {
            self.fail(&error.to_string());
        }
        self.links.mark(level);
        info!(%level, "the disk is marked with a new cluster level: older builds cannot use it any more");
    }

    /// Ends the process, because the cluster has refused this pod. If the reason is a copied or rolled-back disk (`Forked`), the
    /// peers are first sent the `known` disk histories, so that they see the contradiction and stop too.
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

    /// **Persist before send**: the only place where a round's messages and replies leave the pod.
    ///
    /// The `early` messages and the replies leave before the round's disk write, since they do not depend on it. The `late`
    /// messages leave only once that write is durable.
    fn carry_out(&mut self, round: Round) {
        let Round { early, commit, late, replies, reads } = round;
        reads.into_iter().for_each(|read| self.reader.read(read));
        let (leaves_early, leaves_late) = (self.leaves(&early), self.leaves(&late));
        hit_if(leaves_early, "early.before");
        self.send(early, "early.between");
        hit_if(leaves_early, "early.after");
        let answers = !replies.is_empty();
        hit_if(answers, "replies.before");
        self.reply(replies);
        hit_if(answers, "replies.after");
        let copied =
            failpoint::ENABLED && late.iter().flat_map(|(_, messages)| messages).any(acknowledges_chunk);
        hit_if(copied, "copy.before-switch");
        if let Some(commit) = commit
            && let Err(error) = self.writer.persist(commit)
        {
            self.fail(&error.to_string());
        }
        hit_if(copied, "copy.after-switch");
        hit_if(leaves_late, "late.before");
        self.send(late, "late.between");
        hit_if(leaves_late, "late.after");
    }

    /// The node's status, completed with what only the runtime knows: costs, certificate, refused peers and build.
    fn status(&self) -> Status {
        let (sent, status) = (self.links.sent(), self.node.status());
        let cost = Cost {
            frames: sent.frames,
            messages: sent.messages,
            sent_bytes: sent.bytes,
            rounds: self.rounds,
            record_reads: status.cost.record_reads,
            record_writes: status.cost.record_writes,
            allocations: ALLOCATIONS.get().map(|count| count()),
            ..self.writer.cost()
        };
        let certificate = self.links.certificate();
        let refused = self.links.refused().into_iter().map(|(pod, why)| RefusedStatus { pod: pod.0, why });
        let (build, disk_level) = (version::build(), self.identity.level);
        Status { cost, certificate, refused: refused.collect(), build, disk_level, ..status }
    }

    /// Whether sending these frames passes a failpoint, at which a test can crash the process. That needs a build with
    /// failpoints, and a frame for another pod.
    fn leaves(&self, frames: &[(PodId, Vec<Message>)]) -> bool {
        failpoint::ENABLED && frames.iter().any(|(to, _)| *to != self.me)
    }

    fn send(&mut self, frames: Vec<(PodId, Vec<Message>)>, between: &str) {
        let mut sent = false;
        for (to, messages) in frames {
            if to == self.me {
                self.own_frames.push_back(messages);
            } else {
                hit_if(sent, between);
                self.links.send(to, &messages);
                sent = true;
            }
        }
    }

    fn reply(&mut self, replies: Vec<(ClientId, Reply)>) {
        let with_sender = |(client, reply)| Some((self.clients.remove(&client)?, reply));
        let batch: Replies = replies.into_iter().filter_map(with_sender).collect();
        if !batch.is_empty() {
            // An error means that the runtime is shutting down, and its clients with it.
            let _ = self.replies.send((Instant::now(), batch));
        }
    }

    fn publish_at(&self) -> Time {
        let every = if self.node.is_resting() { PUBLISH_AT_REST_EVERY } else { PUBLISH_EVERY };
        self.published_at.map_or(Time(0), |at| at + every)
    }

    /// Publishes the pod's readiness and metrics, and brings the links and the disk's level up to date.
    fn publish(&mut self, now: Time) {
        self.published_at = Some(now);
        self.links.remember(self.node.timelines().clone());
        self.links.expect(&self.node.peers());
        // Record the cluster level on this disk, if it is not there yet. `kassa upgrade` normally does that, but skips pods that
        // have left the cluster and still run.
        self.mark(self.node.level());
        let status = self.status();
        self.event_log.log_changes(&status);
        if self.event_log.readiness_changed(&status) {
            self.handle.readiness().publish(status.not_ready.clone());
        }
        let (node, syncs) = (self.node.figures(now), self.writer.syncs.clone());
        // Forget an old failure once the peer answers pings again, since the peer has then restarted with a working disk.
        self.failures
            .retain(|peer, (at, _)| at.elapsed() < FAILURE_KEPT_MIN || !node.round_trips.contains_key(peer));
        let link = |peer| LinkStatus {
            round_trip_ms: node.round_trips.get(&peer).map(|wait| wait.as_millis()),
            failure: self.failures.get(&peer).map(|(_, why)| why.clone()),
            ..self.links.status(peer)
        };
        let links: Vec<LinkStatus> = self.node.peers().into_iter().map(link).collect();
        let unheard = links.iter().filter(|link| link.is_heard() == Some(false)).map(|link| link.pod);
        let status = Status { unheard: unheard.collect(), ..status };
        let Identity { formed, fixed, .. } = &self.identity;
        let origin = Origin {
            cluster: formed.as_ref().map(|formed| formed.cluster.to_string()).unwrap_or_default(),
            shards: node.shards,
            settings: fixed.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect_tree(),
        };
        let metrics = PodMetrics { node, status, origin, links, syncs, busy: self.busy };
        self.handle.board().publish(metrics);
    }
}

fn hit_if(holds: bool, site: &str) {
    if holds {
        hit(site);
    }
}

/// Whether the message acknowledges a chunk of a snapshot. The round that acknowledges the last chunk installs the snapshot.
const fn acknowledges_chunk(message: &Message) -> bool {
    matches!(message, Message::Copied { next: Some(_), .. })
}
