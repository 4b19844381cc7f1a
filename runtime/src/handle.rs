//! How the rest of the process speaks to the event loop: one bounded inbox, and the readiness that
//! the loop publishes.
//!
//! Nobody waits to get into the inbox. A client that finds it full is shed, having done nothing; a
//! link that finds it full is reset, and its peer repeats what was lost.

use super::clock::{Clock, span};
use super::figures::Board;
use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender, TrySendError, unbounded};
use futures_util::FutureExt;
use kassa_contract::level::Level;
use kassa_contract::request::{Outcome, Request};
use kassa_node::{ClientId, Input, Message, Node, Reply};
use kassa_protocols::ids::{DiskId, PodId};
use kassa_protocols::time::Time;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::oneshot;

/// What the event loop is told.
#[derive(Debug)]
pub enum Event {
    Ask {
        client: ClientId,
        request: Request,
        deadline: Time,
        reply: oneshot::Sender<Reply>,
    },
    /// An operator has the disk of a pod replaced by that of the empty pod that waits.
    Replace {
        pod: PodId,
        client: ClientId,
        deadline: Time,
        reply: oneshot::Sender<Reply>,
    },
    Fabric(kassa_fabric::Event<Message>),
    /// The pod is to stop: it gives what it leads to others, and serves on.
    HandOver {
        done: oneshot::Sender<()>,
    },
    Drain(bool),
    /// Marks the pod's disk with a cluster level. The reply names the disk, once the mark is durable.
    Mark {
        level: Level,
        reply: oneshot::Sender<DiskId>,
    },
    /// These disks are marked with `level`. The reply is the cluster's level, as far as the pod knows.
    Raise {
        level: Level,
        marked: BTreeMap<PodId, DiskId>,
        reply: oneshot::Sender<Level>,
    },
    Inspect(Inspection),
    /// The result of a read beside the loop.
    Read(Input),
    /// For the operators' port of another pod.
    Mail {
        to: PodId,
        body: Bytes,
    },
    /// Ends the loop after the round in hand.
    Stop,
}

/// A look at the node between two of its steps.
pub struct Inspection(pub(super) Box<Inspect>);
type Inspect = dyn FnOnce(&mut Node, Time) + Send + Sync;

impl fmt::Debug for Inspection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Inspection")
    }
}

/// Asks the pod from any task. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Handle {
    /// A list, which `offer` bounds. A ring would use all of its memory in turn.
    inbox: Sender<Event>,
    capacity: usize,
    /// Clients that went away: apart from the inbox, since none of them may be missed when it is full. Never
    /// more than have asked and are not answered.
    gone: Arc<Mutex<Vec<ClientId>>>,
    next_client: Arc<AtomicU64>,
    clock: Clock,
    readiness: Arc<Readiness>,
    board: Arc<Board>,
}

impl Handle {
    /// A handle and the inbox that it fills, of `capacity` events; clients may fill half of it, so
    /// that a flood of them never costs a link. Closed until [`Readiness::open`] is called: whoever
    /// reads the inbox (the event loop, or a test that plays it) does that when it starts.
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

    /// Hands `request` over at once, before the returned future is polled: so it is finished or never
    /// begun. Dropping the future ends the wait, not what was begun. It resolves by `wait` from now
    /// on, give or take a round of the loop.
    pub fn ask(&self, request: Request, wait: Duration) -> impl Future<Output = Outcome> + use<> {
        self.ask_for_reply(request, wait).map(|reply| reply.outcome)
    }

    /// As [`Self::ask`], for a caller that shows orders and has to know whether one is stale.
    pub fn ask_for_reply(&self, request: Request, wait: Duration) -> impl Future<Output = Reply> + use<> {
        let asked = if self.readiness.aside.load(Ordering::Acquire) {
            Err(Outcome::Unavailable)
        } else if self.inbox.len() >= self.capacity.div_ceil(2) {
            Err(Outcome::Overloaded)
        } else {
            self.submit(wait, |client, deadline, reply| Event::Ask { client, request, deadline, reply })
        };
        wait_for_reply(asked)
    }

    /// Has the disk of a pod replaced; see [`Self::ask`].
    pub fn replace(&self, pod: PodId, wait: Duration) -> impl Future<Output = Outcome> + use<> {
        let asked =
            self.submit(wait, |client, deadline, reply| Event::Replace { pod, client, deadline, reply });
        wait_for_reply(asked).map(|reply| reply.outcome)
    }

    /// Hands over an event that has no answer. Whether the loop runs, and had room for it.
    pub fn tell(&self, event: Event) -> bool {
        self.readiness.open.load(Ordering::Acquire) && self.offer(event).is_ok()
    }

    /// Hands over the event that `with_reply` makes, and waits for the reply. `None` if the loop does not run or has no room.
    pub async fn exchange<R>(&self, with_reply: impl FnOnce(oneshot::Sender<R>) -> Event) -> Option<R> {
        let (reply, answer) = oneshot::channel();
        self.tell(with_reply(reply));
        answer.await.ok()
    }

    /// What `look` finds in the node. Customers wait while it runs.
    pub async fn inspect<R: Send + 'static>(
        &self,
        look: impl FnOnce(&mut Node, Time) -> R + Send + Sync + 'static,
    ) -> Option<R> {
        self.exchange(|reply| {
            Event::Inspect(Inspection(Box::new(|node, now| drop(reply.send(look(node, now))))))
        })
        .await
    }

    /// Threads that call this at once may each add one event too many.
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
    ) -> Result<Asked, Outcome> {
        if !self.readiness.open.load(Ordering::Acquire) {
            return Err(Outcome::Unavailable);
        }
        let client = ClientId(self.next_client.fetch_add(1, Ordering::Relaxed));
        let (reply, answer) = oneshot::channel();
        match self.offer(event(client, self.clock.now() + span(wait), reply)) {
            Ok(()) => Ok(Asked { client: Some(client), answer, gone: self.gone.clone() }),
            Err(TrySendError::Full(_)) => Err(Outcome::Overloaded),
            Err(TrySendError::Disconnected(_)) => Err(Outcome::Unavailable),
        }
    }

    /// Whether clients should be sent to this pod; else why not, for people.
    ///
    /// # Errors
    /// The reasons, at least one.
    pub fn ready(&self) -> Result<(), Vec<String>> {
        if self.is_stopping() {
            return Err(vec!["this pod is stopping".to_owned()]);
        }
        let reasons = self.readiness.reasons.lock().clone();
        if reasons.is_empty() { Ok(()) } else { Err(reasons) }
    }

    /// Where the loop publishes its figures.
    #[must_use]
    pub const fn board(&self) -> &Arc<Board> {
        &self.board
    }

    /// Events that wait for the loop.
    #[must_use]
    pub fn queued(&self) -> usize {
        self.inbox.len()
    }

    /// Puts an event of the fabric into the inbox, without waiting.
    ///
    /// # Errors
    /// Gives the event back if there is no room. Once the loop has ended it takes all, for nobody.
    pub fn deliver(&self, event: kassa_fabric::Event<Message>) -> Result<(), kassa_fabric::Event<Message>> {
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

    /// The pod is to stop: from now on it is not ready, and gives what it leads to others, while it serves on.
    /// Resolves once it leads nothing that another could lead.
    pub async fn hand_over(&self) {
        self.readiness.stop();
        let (done, handed_over) = oneshot::channel();
        // An error of either means that there is no loop any more, and so nothing to hand over.
        let _ = self.inbox.send(Event::HandOver { done });
        let _ = handed_over.await;
    }

    /// Whether the pod is to stop.
    #[must_use]
    pub fn is_stopping(&self) -> bool {
        self.readiness.stopping.load(Ordering::Acquire)
    }

    /// Asks the loop to end, also if the inbox is full.
    pub fn stop(&self) {
        // An error means that there is no loop any more: what was asked for.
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
struct Asked {
    /// Until it is answered.
    client: Option<ClientId>,
    answer: oneshot::Receiver<Reply>,
    gone: Arc<Mutex<Vec<ClientId>>>,
}

async fn wait_for_reply(asked: Result<Asked, Outcome>) -> Reply {
    match asked {
        Ok(mut asked) => {
            // A loop that ended with the request in hand may have sent it on.
            let reply = (&mut asked.answer).await.unwrap_or_else(|_| Outcome::Unknown.into());
            asked.client = None;
            reply
        }
        Err(outcome) => outcome.into(),
    }
}

impl Drop for Asked {
    fn drop(&mut self) {
        self.gone.lock().extend(self.client);
    }
}

/// What the pod says of itself to health checks: readable at any time, however busy the loop is.
#[derive(Debug, Default)]
pub struct Readiness {
    open: AtomicBool,
    aside: AtomicBool,
    stopping: AtomicBool,
    reasons: Mutex<Vec<String>>,
}

impl Readiness {
    /// From now on somebody reads the inbox.
    pub fn open(&self) {
        self.open.store(true, Ordering::Release);
    }

    /// From now on nobody does: clients are told that nothing was done.
    pub fn close(&self, reason: &str) {
        self.open.store(false, Ordering::Release);
        self.publish(vec![reason.to_owned()]);
    }

    /// From now on no clients should be sent here; those that come are served all the same.
    pub fn stop(&self) {
        self.stopping.store(true, Ordering::Release);
    }

    /// Why no clients should be sent here; nothing if they should.
    pub fn publish(&self, reasons: Vec<String>) {
        *self.reasons.lock() = reasons;
    }

    /// Whether clients are put off to other pods, which are faster by far.
    pub fn stand_aside(&self, aside: bool) {
        self.aside.store(aside, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::request::{Answer, Op};
    use kassa_protocols::ids::OpId;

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
    async fn a_dropped_wait_is_told() {
        // However full the inbox is.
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
        assert!(matches!(events.try_iter().nth(2), Some(Event::Stop)));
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
