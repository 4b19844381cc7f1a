//! How the rest of the process reaches the event loop: through one bounded inbox. The loop publishes its readiness here too.
//!
//! No sender waits for room in the inbox. If the inbox is full, a client's request is rejected without effect. A peer's frame is
//! dropped and its link is reset, so that the peer resends what was lost.

use super::clock::{Clock, span};
use super::hung_disk::DiskWait;
use super::metrics::Board;
use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender, TrySendError, unbounded};
use futures_util::FutureExt;
use kassa_contract::level::Level;
use kassa_contract::request::{Outcome, Request};
use kassa_contract::status::Status;
use kassa_fabric::{Links, Network, faults::Faults, hello::Hello};
use kassa_node::{ClientId, Input, Message, Node, Reply};
use kassa_protocols::ids::{DiskId, PodId};
use kassa_protocols::time::Time;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::net::TcpListener;
use tokio::sync::oneshot;

/// A pod whose event loop has begun no round for this long is not ready. Even an idle loop has several rounds a second.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// An item in the event loop's inbox.
#[derive(Debug)]
pub enum Event {
    Ask {
        client: ClientId,
        request: Request,
        deadline: Time,
        reply: oneshot::Sender<Reply>,
    },
    /// An operator asks to replace a pod's lost disk with the empty disk that waits to join.
    Replace {
        pod: PodId,
        client: ClientId,
        deadline: Time,
        reply: oneshot::Sender<Reply>,
    },
    Fabric(kassa_fabric::Event<Message>),
    /// The pod will stop soon. It hands its leaderships to other pods, and keeps serving meanwhile.
    HandOver {
        done: oneshot::Sender<bool>,
    },
    Drain(bool),
    /// Records a cluster level on the pod's disk, so that older builds refuse to use the disk. The reply has the disk's id, and
    /// comes once the level is durable.
    Mark {
        level: Level,
        reply: oneshot::Sender<DiskId>,
    },
    /// Asks to raise the cluster to `level`. `marked` lists the disks that have recorded that level through `Mark`. The reply is
    /// the current level, and does not wait for the rise.
    Raise {
        level: Level,
        marked: BTreeMap<PodId, DiskId>,
        reply: oneshot::Sender<Level>,
    },
    Inspect(Inspection),
    /// The result of a disk read on the reader thread.
    Read(Input),
    /// Sends `body` to the pod `to`. The pods' HTTP servers for operators use this to ask each other for reports and traces.
    Mail {
        to: PodId,
        body: Bytes,
    },
    /// Ends the loop.
    Stop,
}

/// A function that inspects the node between two of its steps.
pub struct Inspection(pub(super) Box<Inspect>);
type Inspect = dyn FnOnce(&mut Node, Time) + Send + Sync;

impl fmt::Debug for Inspection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Inspection")
    }
}

/// Sends requests to the event loop from any task. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Handle {
    /// The channel is unbounded, and `offer` limits its length. A bounded channel is a ring buffer, and would in time keep its
    /// whole capacity in resident memory.
    inbox: Sender<Event>,
    capacity: usize,
    /// Clients that have disconnected. They bypass the inbox, so that none is missed when the inbox is full. The list is never
    /// longer than the number of unanswered requests.
    gone: Arc<Mutex<Vec<ClientId>>>,
    next_client: Arc<AtomicU64>,
    clock: Clock,
    readiness: Arc<Readiness>,
    board: Arc<Board>,
}

impl Handle {
    /// Creates a handle and its inbox of `capacity` events. Clients may fill only half of the inbox. The rest is kept for peers,
    /// whose links are reset if their messages find no room. Requests are rejected until the reader of the inbox calls
    /// [`Readiness::open`].
    #[must_use]
    pub fn channel(capacity: usize, clock: Clock) -> (Self, Receiver<Event>) {
        let (inbox, events) = unbounded();
        let handle = Self {
            inbox,
            capacity,
            gone: Arc::default(),
            next_client: Arc::new(AtomicU64::new(1)),
            clock,
            readiness: Arc::new(Readiness {
                reasons: Mutex::new(vec!["the pod is starting".to_owned()]),
                ..Readiness::default()
            }),
            board: Arc::default(),
        };
        (handle, events)
    }

    /// Submits `request` at once, before the returned future is polled. Dropping the future ends the wait, but does not undo the
    /// request. The future resolves within `wait`, give or take a round of the loop.
    pub fn ask(&self, request: Request, wait: Duration) -> impl Future<Output = Outcome> + use<> {
        self.ask_for_reply(request, wait).map(|reply| reply.outcome)
    }

    /// Like [`Self::ask`], but also says whether a cart in the answer may be stale.
    pub fn ask_for_reply(&self, request: Request, wait: Duration) -> impl Future<Output = Reply> + use<> {
        let asked = if self.readiness.refuses_clients().is_some() {
            Err(Outcome::Unavailable)
        } else if self.inbox.len() >= self.capacity.div_ceil(2) {
            Err(Outcome::Overloaded)
        } else {
            self.submit(wait, |client, deadline, reply| Event::Ask { client, request, deadline, reply })
        };
        wait_for_reply(asked)
    }

    /// Asks to replace a pod's lost disk. The future behaves like that of [`Self::ask`].
    pub fn replace(&self, pod: PodId, wait: Duration) -> impl Future<Output = Outcome> + use<> {
        let asked =
            self.submit(wait, |client, deadline, reply| Event::Replace { pod, client, deadline, reply });
        wait_for_reply(asked).map(|reply| reply.outcome)
    }

    /// Submits an event without waiting for an answer. Returns `false` if the loop is not running or the inbox is full.
    pub fn tell(&self, event: Event) -> bool {
        self.readiness.open.load(Ordering::Acquire) && self.offer(event).is_ok()
    }

    /// Sends an event to the loop, and waits for the reply. `with_reply` builds the event around the reply channel. Returns
    /// `None` if the loop is not running or its inbox is full.
    pub async fn exchange<R>(&self, with_reply: impl FnOnce(oneshot::Sender<R>) -> Event) -> Option<R> {
        let (reply, answer) = oneshot::channel();
        self.tell(with_reply(reply));
        answer.await.ok()
    }

    /// Runs `look` on the event loop, and returns its result. Keep `look` short, since all requests wait meanwhile.
    pub async fn inspect<R: Send + 'static>(
        &self,
        look: impl FnOnce(&mut Node, Time) -> R + Send + Sync + 'static,
    ) -> Option<R> {
        self.exchange(|reply| {
            Event::Inspect(Inspection(Box::new(|node, now| drop(reply.send(look(node, now))))))
        })
        .await
    }

    /// Adds an event unless the inbox is full. Concurrent callers may each exceed the capacity by one event.
    #[expect(clippy::result_large_err, reason = "a link gets its event back")]
    fn offer(&self, event: Event) -> Result<(), TrySendError<Event>> {
        if self.inbox.len() < self.capacity {
            self.inbox.try_send(event)
        } else {
            Err(TrySendError::Full(event))
        }
    }

    fn submit(
        &self,
        wait: Duration,
        event: impl FnOnce(ClientId, Time, oneshot::Sender<Reply>) -> Event,
    ) -> Result<ReplyReceiver, Outcome> {
        if !self.readiness.open.load(Ordering::Acquire) {
            return Err(Outcome::Unavailable);
        }
        let client = ClientId(self.next_client.fetch_add(1, Ordering::Relaxed));
        let (reply, answer) = oneshot::channel();
        match self.offer(event(client, self.clock.now() + span(wait), reply)) {
            Ok(()) => Ok(ReplyReceiver { client: Some(client), answer, gone: self.gone.clone() }),
            Err(TrySendError::Full(_)) => Err(Outcome::Overloaded),
            Err(TrySendError::Disconnected(_)) => Err(Outcome::Unavailable),
        }
    }

    /// Checks whether clients should be sent to this pod.
    ///
    /// A pod that turns clients away is not ready, since a load balancer may not retry at another pod. That cannot take all pods
    /// out: a slow disk or pod counts as such only beside a faster one.
    ///
    /// # Errors
    /// The reasons why the pod is not ready, as text for operators.
    pub fn ready(&self) -> Result<(), Vec<String>> {
        if self.is_stopping() {
            return Err(vec!["this pod is stopping".to_owned()]);
        }
        let reasons = self.readiness.reasons.lock().clone();
        if !reasons.is_empty() {
            return Err(reasons);
        }
        self.readiness.refuses_clients().map_or(Ok(()), |why| Err(vec![why.to_owned()]))
    }

    /// Brings a status that the loop has published up to date. A loop whose disk hangs cannot publish that it turns clients away.
    #[must_use]
    pub fn current(&self, published: &Status) -> Status {
        Status { aside: published.aside || self.readiness.refuses_clients().is_some(), ..published.clone() }
    }

    /// Where the loop publishes its metrics.
    #[must_use]
    pub const fn board(&self) -> &Arc<Board> {
        &self.board
    }

    /// How many events wait in the event loop's inbox.
    #[must_use]
    pub fn queued(&self) -> usize {
        self.inbox.len()
    }

    /// Starts the pod's links, which deliver to this inbox: see [`kassa_fabric::start`].
    ///
    /// This wrapper exists for speed. The code of the links is generic over the message type, so it is compiled in the crate that
    /// calls `start`. This crate is built with more optimization than the crate `server`, which would otherwise make that call.
    #[inline(never)]
    pub fn start_links(&self, port: TcpListener, hello: Hello, peers: Network, faults: Arc<Faults>) -> Links {
        let handle = self.clone();
        kassa_fabric::start(port, hello, peers, faults, Box::new(move |event| handle.deliver(event)))
    }

    /// Puts an event of the fabric into the inbox, without waiting.
    ///
    /// # Errors
    /// Returns the event if the inbox is full. Once the loop has ended, events are accepted and dropped.
    pub fn deliver(&self, event: kassa_fabric::Event<Message>) -> Result<(), kassa_fabric::Event<Message>> {
        if let kassa_fabric::Event::Frame { from, messages, .. } = &event
            && messages.iter().rev().any(|message| matches!(message, Message::Synced { .. }))
            && let Some(wait) = &mut *self.readiness.disk_wait.lock()
        {
            wait.note_peer_sync(Instant::now(), *from);
        }
        match self.offer(Event::Fabric(event)) {
            Err(TrySendError::Full(Event::Fabric(event))) => Err(event),
            Ok(()) | Err(TrySendError::Full(_) | TrySendError::Disconnected(_)) => Ok(()),
        }
    }

    /// The clients that went away since the last call.
    #[must_use]
    pub fn take_gone(&self) -> Vec<ClientId> {
        std::mem::take(&mut *self.gone.lock())
    }

    /// Begins an orderly stop: the pod reports that it is not ready, and hands over its leaderships while it keeps serving.
    /// Resolves once the pod leads no shard that another pod could lead, or with `false` once that has taken too long.
    pub async fn hand_over(&self) -> bool {
        self.readiness.stop();
        let (done, handed_over) = oneshot::channel();
        // If either call fails, the loop has ended, and there is nothing to hand over.
        let _ = self.inbox.send(Event::HandOver { done });
        handed_over.await.unwrap_or(true)
    }

    /// Whether the pod has begun an orderly stop.
    #[must_use]
    pub fn is_stopping(&self) -> bool {
        self.readiness.stopping.load(Ordering::Acquire)
    }

    /// Whether the pod's cluster has stopped, because it has failed its [probation](crate::split_brain). The shops' port then
    /// refuses requests. Operators are still served.
    #[must_use]
    pub fn is_closed_to_shops(&self) -> bool {
        self.readiness.closed_to_shops.load(Ordering::Acquire)
    }

    /// Asks the loop to end, also if the inbox is full.
    pub fn stop(&self) {
        // An error means that the loop has ended already.
        let _ = self.inbox.send(Event::Stop);
    }

    #[must_use]
    pub fn clock(&self) -> Clock {
        self.clock.clone()
    }

    #[must_use]
    pub fn readiness(&self) -> &Readiness {
        &self.readiness
    }
}

/// A client that waits for its answer.
struct ReplyReceiver {
    /// The client to report as disconnected if this value is dropped. `None` once the client has its answer.
    client: Option<ClientId>,
    answer: oneshot::Receiver<Reply>,
    gone: Arc<Mutex<Vec<ClientId>>>,
}

async fn wait_for_reply(asked: Result<ReplyReceiver, Outcome>) -> Reply {
    match asked {
        Ok(mut asked) => {
            // An error means that the event loop ended without replying. It may have forwarded the request before, so the outcome
            // is unknown.
            let reply = (&mut asked.answer).await.unwrap_or_else(|_| Outcome::Unknown.into());
            asked.client = None;
            reply
        }
        Err(outcome) => outcome.into(),
    }
}

impl Drop for ReplyReceiver {
    fn drop(&mut self) {
        self.gone.lock().extend(self.client);
    }
}

/// The pod's answer to health checks. It can be read at any time, however busy the loop is.
#[derive(Debug, Default)]
pub struct Readiness {
    open: AtomicBool,
    aside: AtomicBool,
    stopping: AtomicBool,
    closed_to_shops: AtomicBool,
    reasons: Mutex<Vec<String>>,
    disk_wait: Mutex<Option<DiskWait>>,
    /// When the event loop last began a round, or ended a wait for the disk.
    active_at: Mutex<Option<Instant>>,
}

impl Readiness {
    /// Starts accepting requests. The event loop calls this when it begins to run.
    pub fn open(&self) {
        self.open.store(true, Ordering::Release);
    }

    /// Stops accepting requests. Later clients are told that the pod is unavailable.
    pub fn close(&self, reason: &str) {
        self.open.store(false, Ordering::Release);
        self.publish(vec![reason.to_owned()]);
    }

    /// Turns shops away until the process ends: see [`Handle::is_closed_to_shops`].
    pub fn close_to_shops(&self, reason: String) {
        self.closed_to_shops.store(true, Ordering::Release);
        self.publish(vec![reason]);
    }

    /// Makes health checks fail from now on. Requests that still arrive are served.
    pub fn stop(&self) {
        self.stopping.store(true, Ordering::Release);
    }

    /// Sets the reasons why the pod is not ready. An empty list means that it is ready.
    pub fn publish(&self, reasons: Vec<String>) {
        *self.reasons.lock() = reasons;
    }

    /// Sets whether this pod rejects all requests of clients. A pod does so while it lags far behind the others, so that nginx
    /// retries the requests at a faster pod.
    pub fn stand_aside(&self, aside: bool) {
        self.aside.store(aside, Ordering::Release);
    }

    /// Records that the event loop runs.
    pub(crate) fn note_active(&self, now: Instant) {
        *self.active_at.lock() = Some(now);
    }

    /// Runs `write`, which blocks the event loop. Clients are turned away while that write hangs.
    pub(crate) fn wait_for_disk<T>(&self, write: impl FnOnce() -> T) -> T {
        *self.disk_wait.lock() = Some(DiskWait::new(Instant::now()));
        let written = write();
        self.note_active(Instant::now());
        *self.disk_wait.lock() = None;
        written
    }

    /// Why this pod turns clients away, if it does.
    fn refuses_clients(&self) -> Option<&'static str> {
        if self.aside.load(Ordering::Acquire) {
            return Some("this pod is much slower than the others, and turns clients away");
        }
        if let Some(wait) = &*self.disk_wait.lock() {
            return wait
                .hangs(Instant::now())
                .then_some("this pod's disk hangs while the disks of other pods work");
        }
        let is_silent = self.active_at.lock().is_some_and(|at| at.elapsed() >= SILENCE_MAX);
        is_silent.then_some("this pod's event loop hangs")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::request::{Answer, Op};
    use kassa_protocols::ids::OpId;
    use std::assert_matches;

    fn request() -> Request {
        Request::new(Op::CreateUser, OpId(1))
    }

    const WAIT: Duration = Duration::from_secs(1);

    #[tokio::test]
    async fn a_closed_pod_answers_at_once() {
        let (handle, events) = Handle::channel(8, Clock::start());
        assert_eq!(handle.ask(request(), WAIT).await, Outcome::Unavailable);
        assert!(handle.ready().is_err());
        assert!(events.is_empty());
    }

    #[tokio::test]
    async fn an_answer_reaches_its_client() {
        let (handle, events) = Handle::channel(8, Clock::start());
        handle.readiness().open();
        handle.readiness().publish(Vec::new());
        let asked = handle.ask(request(), WAIT);
        let Ok(Event::Ask { reply, deadline, .. }) = events.try_recv() else { panic!("handed over eagerly") };
        assert!(deadline <= handle.clock().now() + span(WAIT));
        let outcome = Outcome::Done(Answer::PaymentStatus(true));
        reply.send(outcome.clone().into()).unwrap();
        assert_eq!(asked.await, outcome);
        assert!(events.is_empty(), "an answered client is not gone");
        assert_eq!(handle.ready(), Ok(()));
    }

    #[tokio::test]
    async fn a_silent_loop_turns_clients_away_unless_it_waits_for_its_disk() {
        let (handle, events) = Handle::channel(8, Clock::start());
        let readiness = handle.readiness();
        readiness.open();
        readiness.publish(Vec::new());
        readiness.note_active(Instant::now() - SILENCE_MAX);
        assert_eq!(handle.ready(), Err(vec!["this pod's event loop hangs".to_owned()]));
        assert_eq!(handle.ask(request(), WAIT).await, Outcome::Unavailable);
        assert!(events.is_empty());
        readiness.wait_for_disk(|| assert_eq!(handle.ready(), Ok(())));
        assert_eq!(handle.ready(), Ok(()), "the wait for the disk was no silence");
        readiness.note_active(Instant::now() - SILENCE_MAX / 2);
        assert_eq!(handle.ready(), Ok(()));
    }

    #[tokio::test]
    async fn a_dropped_wait_is_told() {
        // The disconnect is recorded even if the inbox is full.
        let (handle, events) = Handle::channel(2, Clock::start());
        handle.readiness().open();
        let asked = handle.ask(request(), WAIT);
        assert_eq!(handle.ask(request(), WAIT).await, Outcome::Overloaded);
        assert!(handle.take_gone().is_empty());
        drop(asked);
        let Ok(Event::Ask { client, .. }) = events.try_recv() else { panic!("asked first") };
        assert_eq!(handle.take_gone(), [client]);
        assert!(handle.take_gone().is_empty());
    }

    #[test]
    fn a_full_inbox_takes_only_a_stop() {
        let (handle, events) = Handle::channel(2, Clock::start());
        handle.readiness().open();
        assert_eq!([(); 3].map(|()| handle.tell(Event::Drain(true))), [true, true, false]);
        handle.stop();
        assert_matches!(events.try_iter().nth(2), Some(Event::Stop));
    }

    #[tokio::test]
    async fn clients_fill_half_of_the_inbox_and_are_shed() {
        let (handle, events) = Handle::channel(4, Clock::start());
        handle.readiness().open();
        let waiting = [handle.ask(request(), WAIT), handle.ask(request(), WAIT)];
        assert_eq!(handle.ask(request(), WAIT).await, Outcome::Overloaded);
        assert_eq!(events.len(), 2);
        events.try_iter().for_each(drop);
        for asked in waiting {
            assert_eq!(asked.await, Outcome::Unknown);
        }
    }
}
