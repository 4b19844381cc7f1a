//! Links between pods: TCP, one frame per peer and round.
//!
//! Each pod dials every other; a dialed connection carries frames one way, so that a pair of pods has
//! two links, each with one end that decides about it. A link is FIFO and at most once. A new one
//! supersedes the old one of the same direction, and what was queued on the old one is dropped: the
//! protocols repeat what they need to, and never see a frame from before a gap behind it.
//!
//! A frame sent between the loop's `Up` and `Down` of a link travels on that link or not at all.
//!
//! # Layout
//! [`frame`] is the codec, [`hello`] who speaks under which terms, [`handshake`] the first words of a
//! connection, [`identity`] the file that makes a directory a pod. Before there are links, pods are in a [`meeting`]: for
//! [`formation`], how a cluster begins, and [`roll_call`], whether a pod may take part again.
//! `outgoing` and `incoming` the two ends of a link, [`tls`] what makes them private, `crowd` bounds who may
//! be at the handshake, [`faults`] is what may be wrong with a link on purpose, `quiet` keeps the log readable.

mod crowd;
pub mod faults;
pub mod formation;
pub mod formed;
pub mod frame;
pub mod handshake;
pub mod hello;
pub mod identity;
mod incoming;
pub mod meeting;
mod outgoing;
mod quiet;
pub mod roll_call;
pub mod tls;

#[cfg(test)]
mod tests;

use faults::Faults;
use handshake::LinkError;
use hello::{Hello, Refusal};
use incoming::Incoming;
use kassa_contract::level::Level;
use kassa_contract::status::{Certificate, LinkStatus};
use kassa_protocols::ids::{DiskId, PodId, Replacement};
use kassa_protocols::timeline::Timelines;
use outgoing::{CurrentLink, Outgoing};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tls::Tls;
use tokio::net::TcpListener;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tracing::error;

/// What the fabric tells the event loop.
#[derive(Debug)]
pub enum Event<M> {
    /// One frame, in the order sent on its link; `room` is what it takes of [`Room::inbox_bytes_max`].
    Frame { from: PodId, link: LinkNo, messages: Vec<M>, room: OwnedSemaphorePermit },
    /// The outgoing link to a peer came up.
    Up { peer: PodId, link: LinkNo },
    /// The outgoing link to a peer went down; what was queued on it is lost.
    Down { peer: PodId, link: LinkNo },
    /// This pod may not go on, as a peer's hello shows.
    Refused(Box<Ended>),
}

/// Why a pod may not go on, and what the peer knows of all disks that showed it.
#[derive(Debug, PartialEq, Eq)]
pub struct Ended {
    pub why: Refusal,
    pub known: Timelines,
}

/// Numbers the links of one pod, in the order in which they were shaken hands on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkNo(pub u64);

/// The intervals of the fabric, and what its links may hold.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// The first pause before dialing again; it doubles up to `dial_max`.
    pub dial_min: Duration,
    pub dial_max: Duration,
    /// A connection on which the handshake takes longer is cut.
    pub handshake: Duration,
    /// A link whose peer takes none of what is queued for longer is cut.
    pub stall: Duration,
    pub room: Room,
}

impl Timing {
    /// Between half of `wait` and all of it, so that pods do not dial in step.
    fn jittered(&self, wait: Duration) -> Duration {
        wait.mul_f64(rand::random_range(0.5..=1.0))
    }
}

/// What links may take of memory.
#[derive(Clone, Copy, Debug)]
pub struct Room {
    /// Bytes that may wait for a peer that reads too slowly: by default two of the largest frames, or about a second
    /// of the heaviest load. Beyond it the link is reset, and the protocols repeat what they need to.
    pub backlog_bytes_max: usize,
    /// Bytes of frames that came in and that the event loop has not taken yet. Beyond it nothing more is read.
    pub inbox_bytes_max: usize,
}

impl Room {
    /// Where memory is plenty.
    pub const USUAL: Self = Self { backlog_bytes_max: 32 << 20, inbox_bytes_max: 64 << 20 };
}

/// Takes an event without waiting, or gives it back if there is no room.
pub type Deliver<M> = Box<dyn Fn(Event<M>) -> Result<(), Event<M>> + Send + Sync>;

const KIB: usize = 1 << 10;

/// How long a task waits before it offers an event again that the loop had no room for.
const OFFER_AGAIN_AFTER: Duration = Duration::from_millis(1);

/// What the fabric's tasks and the event loop share.
struct Common {
    hello: Mutex<Hello>,
    tls: Option<Arc<Tls>>,
    waiting: Mutex<BTreeMap<PodId, Waiting>>,
    /// Pods whose disks may not be used, and why.
    refused: Mutex<BTreeMap<PodId, String>>,
    /// Pods that have no part in the cluster any more.
    left: Mutex<BTreeSet<PodId>>,
    timing: Timing,
    faults: Arc<Faults>,
    /// One permit a KiB.
    inbox: Arc<Semaphore>,
    links: AtomicU64,
    dials: AtomicU64,
    tasks: Mutex<JoinSet<()>>,
}

/// The same, and the tasks' way to the event loop.
struct Shared<M> {
    common: Arc<Common>,
    deliver: Deliver<M>,
}

impl<M> Deref for Shared<M> {
    type Target = Common;

    fn deref(&self) -> &Common {
        &self.common
    }
}

/// An empty pod that was not heard for so long waits no more: it asks again at least as often as links are dialed.
const WAITS_FOR: Duration = Duration::from_secs(10);

/// An empty pod that waits until its disk takes the place of the known one.
#[derive(Debug)]
struct Waiting {
    disk: DiskId,
    /// Of its process: one that starts again begins to wait anew.
    boot: u64,
    since: Instant,
    heard: Instant,
}

impl Common {
    /// Whether the pod is one of the cluster.
    fn is_known(&self, pod: PodId) -> bool {
        self.hello.lock().formed.as_ref().is_some_and(|formed| formed.disk_of(pod).is_some())
    }

    /// Whether the pod is one that others need not reach.
    fn has_left(&self, pod: PodId) -> bool {
        self.left.lock().contains(&pod)
    }

    /// An empty pod has introduced itself.
    fn note_waiting(&self, hello: &Hello) {
        let mut waiting = self.waiting.lock();
        let (disk, boot, heard) = (hello.disk, hello.boot, Instant::now());
        let before = waiting
            .get(&hello.pod)
            .filter(|before| (before.disk, before.boot) == (disk, boot) && heard - before.heard < WAITS_FOR);
        let since = before.map_or(heard, |before| before.since);
        waiting.insert(hello.pod, Waiting { disk, boot, since, heard });
    }

    /// A pod has come with the disk that the cluster knows.
    fn waits_no_more(&self, pod: PodId) {
        self.waiting.lock().remove(&pod);
        self.refused.lock().remove(&pod);
    }

    fn next_link(&self) -> LinkNo {
        LinkNo(self.links.fetch_add(1, Ordering::Relaxed) + 1)
    }

    /// Waits for room in the inbox for a frame of so many bytes: a loop whose disk stalls has peers wait, instead of
    /// memory fill up.
    async fn room_for(&self, bytes: usize) -> OwnedSemaphorePermit {
        let kib = bytes.div_ceil(KIB).clamp(1, self.timing.room.inbox_bytes_max / KIB);
        let kib = u32::try_from(kib).expect("a frame is bounded far below this");
        Arc::clone(&self.inbox).acquire_many_owned(kib).await.expect("it is never closed")
    }

    /// Runs `task` until it ends or the fabric does.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock();
        // Forgets those that have ended. None has panicked: that ends the process, whichever thread it is.
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task);
    }
}

impl<M> Shared<M> {
    /// Delivers what must not be lost, however busy the loop is.
    async fn tell(&self, event: Event<M>) {
        let mut offered = (self.deliver)(event);
        while let Err(event) = offered {
            sleep(OFFER_AGAIN_AFTER).await;
            offered = (self.deliver)(event);
        }
    }
}

/// What the event loop holds of the fabric. Dropping it ends all links.
pub struct Links {
    common: Arc<Common>,
    peers: BTreeMap<PodId, Link>,
    incoming: Arc<Incoming>,
    /// Holds one encoded frame at a time.
    scratch: Vec<u8>,
    sent: Sent,
}

struct Link {
    outgoing: Arc<Outgoing>,
    current: Arc<CurrentLink>,
    /// The outgoing link, from when the loop heard of it until it hears of its end.
    up: Option<LinkNo>,
}

/// What is left of an event for the node.
#[derive(Debug, PartialEq, Eq)]
pub enum Admitted<M> {
    Frame {
        from: PodId,
        messages: Vec<M>,
    },
    Link {
        peer: PodId,
        up: bool,
    },
    /// This pod takes part in nothing any more.
    Refused(Box<Ended>),
}

/// The other pods, and how to talk to them.
#[derive(Clone)]
pub struct Network {
    /// Their addresses.
    pub peers: BTreeMap<PodId, String>,
    /// Has links encrypted, and for pods of the cluster alone.
    pub tls: Option<Arc<Tls>>,
    pub timing: Timing,
}

/// Starts the links of the pod that introduces itself by `hello`, on the current tokio runtime.
///
/// # Panics
/// If `hello` names no formed cluster.
pub fn start<M>(
    listener: TcpListener,
    hello: Hello,
    Network { peers, tls, timing }: Network,
    faults: Arc<Faults>,
    deliver: Deliver<M>,
) -> Links
where
    M: DeserializeOwned + Send + 'static,
{
    assert!(hello.formed.is_some(), "only a formed pod has links");
    let common = Arc::new(Common {
        hello: Mutex::new(hello),
        tls,
        waiting: Mutex::default(),
        refused: Mutex::default(),
        left: Mutex::default(),
        timing,
        faults,
        inbox: Arc::new(Semaphore::new(timing.room.inbox_bytes_max / KIB)),
        links: AtomicU64::new(0),
        dials: AtomicU64::new(1),
        tasks: Mutex::default(),
    });
    let shared = Arc::new(Shared { common: common.clone(), deliver });
    let link = |(peer, address): (PodId, String)| {
        let illness = common.faults.of(peer);
        let outgoing = Arc::new(Outgoing::new(peer, address, timing.room.backlog_bytes_max, illness));
        common.spawn(outgoing.clone().run(shared.clone()));
        (peer, Link { outgoing, current: Arc::default(), up: None })
    };
    let peers: BTreeMap<PodId, Link> = peers.into_iter().map(link).collect();
    let halves = peers.values().map(|link| (link.outgoing.clone(), link.current.clone()));
    let incoming = Arc::new(Incoming::new(halves));
    common.spawn(incoming.clone().run(shared, listener));
    Links { common, peers, incoming, scratch: Vec::new(), sent: Sent::default() }
}

/// What was sent on links that were up, since the pod started.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sent {
    pub frames: u64,
    pub messages: u64,
    pub bytes: u64,
}

impl Links {
    #[must_use]
    pub const fn sent(&self) -> Sent {
        self.sent
    }

    /// What there is to say of this pod's certificate, if links have such.
    #[must_use]
    pub fn certificate(&self) -> Option<Certificate> {
        self.common.tls.as_ref().map(|tls| tls.status())
    }

    /// What the fabric knows of the links with `peer`.
    #[must_use]
    pub fn status(&self, peer: PodId) -> LinkStatus {
        LinkStatus {
            pod: peer.0,
            heard_ms_ago: self.incoming.heard(peer).and_then(|at| at.elapsed().as_millis().try_into().ok()),
            error: self.peers.get(&peer).and_then(|link| link.outgoing.error()),
            ..LinkStatus::default()
        }
    }

    /// Takes note of an event, and gives what the node is to hear of it: nothing if the link that it
    /// came on does not count any more.
    pub fn admit<M>(&mut self, event: Event<M>) -> Option<Admitted<M>> {
        match event {
            Event::Frame { from, link, messages, room: _ } => {
                let counts = self.peers.get(&from).is_some_and(|peer| peer.current.is(link));
                counts.then_some(Admitted::Frame { from, messages })
            }
            Event::Up { peer, link } => {
                self.peers.get_mut(&peer)?.up = Some(link);
                Some(Admitted::Link { peer, up: true })
            }
            Event::Down { peer, link } => {
                let known = self.peers.get_mut(&peer)?;
                known.up.take_if(|up| *up == link)?;
                Some(Admitted::Link { peer, up: false })
            }
            Event::Refused(ended) => Some(Admitted::Refused(ended)),
        }
    }

    /// The cluster knows a first disk of `pod`, or another one, from now on: its links are cut, and of the old disk not even what
    /// waits in the inbox is admitted.
    pub fn replaced(&mut self, pod: PodId, replacement: Replacement) {
        let mut hello = self.common.hello.lock();
        if let Some(formed) = &mut hello.formed {
            formed.replaced.insert(pod, replacement);
        }
        // Under the same lock as what lets a link in.
        self.incoming.cut(pod);
        drop(hello);
        if let Some(link) = self.peers.get(&pod) {
            link.outgoing.reset(LinkError::Replaced);
        }
    }

    /// The empty pods that wait to be let in, with their disks, and for how long each was heard without a break.
    #[must_use]
    pub fn waiting(&self) -> BTreeMap<PodId, (DiskId, Duration)> {
        let mut waiting = self.common.waiting.lock();
        waiting.retain(|_, it| it.heard.elapsed() < WAITS_FOR);
        waiting.iter().map(|(&pod, it)| (pod, (it.disk, it.since.elapsed()))).collect()
    }

    /// The pods that were refused for good, and why, until they come with another disk.
    #[must_use]
    pub fn refused(&self) -> BTreeMap<PodId, String> {
        self.common.refused.lock().clone()
    }

    /// The pods that take part just now. Others are dialed only when they have dialed this one.
    pub fn expect(&self, pods: &[PodId]) {
        let mut left = self.common.left.lock();
        for (pod, link) in &self.peers {
            if !pods.contains(pod) {
                left.insert(*pod);
            } else if left.remove(pod) {
                link.outgoing.is_wanted();
            }
        }
    }

    /// Pods that were refused before there were links.
    pub fn refuse(&self, pods: BTreeMap<PodId, String>) {
        self.common.refused.lock().extend(pods);
    }

    /// What this pod knows of all disks by now, for the next hello.
    pub fn remember(&self, timelines: Timelines) {
        self.common.hello.lock().timelines = timelines;
    }

    /// This pod's disk is marked with `level`, which its next hellos say. Links that are up stay.
    pub fn mark(&self, level: Level) {
        let terms = &mut self.common.hello.lock().terms;
        *terms = std::mem::take(terms).at(level);
    }

    /// Sends `messages` to `peer` as one frame, in order, without waiting; they are lost if the link
    /// is down. What does not fit one frame goes in several.
    pub fn send<M: Serialize>(&mut self, peer: PodId, messages: &[M]) {
        let Some(Link { outgoing, up: Some(link), .. }) = self.peers.get(&peer) else { return };
        self.scratch.clear();
        match frame::encode(&messages, &mut self.scratch) {
            Ok(()) => {
                self.sent.frames += 1;
                self.sent.messages += messages.len() as u64;
                self.sent.bytes += self.scratch.len() as u64;
                outgoing.send(*link, &self.scratch);
            }
            Err(_) if messages.len() > 1 => {
                let (first, second) = messages.split_at(messages.len() / 2);
                self.send(peer, first);
                self.send(peer, second);
            }
            Err(error) => {
                error!(%peer, "one message is too large to send: {error}");
                outgoing.reset(LinkError::Frame(error));
            }
        }
    }
}

impl Drop for Links {
    fn drop(&mut self) {
        self.common.tasks.lock().abort_all();
    }
}
