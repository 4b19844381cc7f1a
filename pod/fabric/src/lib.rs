//! Connects the pods of a cluster over TCP, with optional TLS, and checks that each peer belongs to the cluster.
//!
//! Each pod dials every other pod. Such a connection is a *link*, and carries messages only from the dialer, so each pair of pods
//! has two links. The event loop sends the messages of a round in batches, called *frames*.
//!
//! A link delivers frames in order, and at most once. A new link supersedes the old one in the same direction, and the old link's
//! queued frames are dropped. The protocols resend what they need, and never get an old link's frame after a new link's.
//!
//! The event loop gets an `Up` and a `Down` event for each outgoing link. A frame that the loop sends between those two
//! events travels on that link or is lost. It never moves to a later link.
//!
//! # Layout
//! - [`identity`] and [`formed`]: which pod a data directory is, and of which cluster.
//! - [`address`]: where a peer is dialed, and the lookups of its name.
//! - [`hello`], [`handshake`] and [`tls`]: how two pods introduce and authenticate themselves.
//! - [`meeting`]: the exchange of hellos before a pod has links. A new pod uses it for [`formation`] of the cluster, also in
//!   an attempt of [`init`]. Every starting pod uses it for the [`roll_call`], which checks that its disk is up to date.
//! - [`Links`]: the event loop's interface. `outgoing` and `incoming` are the two ends of a link, and [`frame`] is the codec.
//!   `stall` decides when a link that sends nothing is cut.
//! - `handshake_limit` bounds concurrent handshakes, `flapping` notices a link that keeps breaking, `log_throttle` drops repeated
//!   warnings, and [`faults`] injects faults.

pub mod address;
pub mod faults;
mod flapping;
pub mod formation;
pub mod formed;
pub mod frame;
pub mod handshake;
mod handshake_limit;
pub mod hello;
pub mod identity;
mod incoming;
pub mod init;
mod log_throttle;
pub mod meeting;
mod outgoing;
pub mod roll_call;
mod stall;
pub mod tls;

#[cfg(test)]
mod tests;

use address::Address;
use faults::Faults;
use handshake::LinkError;
use hello::{Hello, LEFT_OVER, Refusal};
use incoming::Incoming;
use kassa_contract::level::Level;
use kassa_contract::status::{Certificate, LinkStatus};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{DiskId, PodId, Replacement};
use kassa_protocols::timeline::Timelines;
use outgoing::Outgoing;
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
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

/// A notification from the network tasks to the event loop.
#[derive(Debug)]
pub enum Event<M> {
    /// A peer has sent a batch of messages. As long as the permit `room` exists, the batch's bytes count against the inbox's
    /// memory limit, [`Room::inbox_bytes_max`].
    Frame { from: PodId, link: LinkNo, messages: Vec<M>, room: OwnedSemaphorePermit },
    /// The outgoing link to a peer came up.
    Up { peer: PodId, link: LinkNo },
    /// The outgoing link to a peer went down; what was queued on it is lost.
    Down { peer: PodId, link: LinkNo },
    /// The handshake with a peer has shown that this pod must stop, for example because its disk was replaced or is an old
    /// copy.
    Refused(Box<Ended>),
}

/// Why this pod must stop. `known` is the evidence: a peer's record of how far each pod's disk has been written.
#[derive(Debug, PartialEq, Eq)]
pub struct Ended {
    pub why: Refusal,
    pub known: Timelines,
}

/// Identifies one connection. A pod numbers its links in the order of their handshakes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkNo(pub u64);

/// The time-outs and memory limits of links.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// The first pause before dialing again; it doubles up to `dial_max`.
    pub dial_min: Duration,
    pub dial_max: Duration,
    /// The time-out of a handshake, after which the connection is closed.
    pub handshake: Duration,
    /// A link is cut if its peer reads none of the queued bytes for this long.
    pub stall: Duration,
    pub room: Room,
}

impl Timing {
    fn backoff(&self) -> kassa_net::Backoff {
        kassa_net::Backoff::new(self.dial_min, self.dial_max)
    }
}

/// The memory limits of links.
#[derive(Clone, Copy, Debug)]
pub struct Room {
    /// The most bytes queued for a peer that reads too slowly. Above this limit the link is reset, and the protocols resend
    /// what they need. The default holds two of the largest frames, or about a second of the heaviest load.
    pub backlog_bytes_max: usize,
    /// The most bytes of received frames that wait for the event loop. At this limit, the pod stops reading from its peers.
    pub inbox_bytes_max: usize,
}

impl Room {
    /// The limits for a machine with plenty of memory.
    pub const USUAL: Self = Self { backlog_bytes_max: 32 << 20, inbox_bytes_max: 64 << 20 };
}

/// A function that puts an event into the event loop's inbox without blocking. Returns the event if the inbox is full.
pub type Deliver<M> = Box<dyn Fn(Event<M>) -> Result<(), Event<M>> + Send + Sync>;

const KIB: usize = 1 << 10;

/// The pause before a task retries to deliver an event to a full inbox.
const OFFER_AGAIN_AFTER: Duration = Duration::from_millis(1);

/// The state that the fabric's tasks and the event loop share.
struct Common {
    hello: Mutex<Hello>,
    tls: Option<Arc<Tls>>,
    waiting: Mutex<BTreeMap<PodId, EmptyPod>>,
    /// Pods whose disks may not be used, and why.
    refused: Mutex<BTreeMap<PodId, String>>,
    /// Configured peers that belong to another cluster.
    foreign: Mutex<BTreeMap<PodId, ForeignPod>>,
    /// Pods that have no part in the cluster any more.
    left: Mutex<BTreeSet<PodId>>,
    timing: Timing,
    faults: Arc<Faults>,
    /// The free room in the event loop's inbox, with one permit per KiB.
    inbox: Arc<Semaphore>,
    links: AtomicU64,
    dials: AtomicU64,
    tasks: Mutex<JoinSet<()>>,
}

/// [`Common`], together with the function that delivers events to the event loop.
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

/// A pod with an empty disk keeps dialing while it waits to join the cluster. After this long without a dial, the pod no
/// longer counts as waiting. A peer of another cluster is forgotten after the same time.
const WAITS_FOR: Duration = Duration::from_secs(10);

/// A pod with an empty disk, which waits to be let into the cluster.
#[derive(Debug)]
struct EmptyPod {
    disk: DiskId,
    /// The random id of the pod's process. If the id changes, the pod has restarted, and `since` is reset.
    boot: u64,
    since: Instant,
    heard: Instant,
}

/// A pod of another cluster.
#[derive(Debug)]
struct ForeignPod {
    heard: Instant,
    /// Whether the pod had left that cluster, as its last dial said.
    has_left: bool,
}

impl Common {
    /// Whether the cluster has a disk on record for `pod`, which means that the pod has joined at some time.
    fn is_known(&self, pod: PodId) -> bool {
        self.hello.lock().formed.as_ref().is_some_and(|formed| formed.disk_of(pod).is_some())
    }

    /// Whether the pod has left the cluster, and so need not be dialed.
    fn has_left(&self, pod: PodId) -> bool {
        self.left.lock().contains(&pod)
    }

    /// Records that the sender of `hello` has an empty disk, and waits to join the cluster.
    fn note_waiting(&self, hello: &Hello) {
        let mut waiting = self.waiting.lock();
        let (disk, boot, heard) = (hello.disk, hello.boot, Instant::now());
        let before = waiting
            .get(&hello.pod)
            .filter(|before| (before.disk, before.boot) == (disk, boot) && heard - before.heard < WAITS_FOR);
        let since = before.map_or(heard, |before| before.since);
        waiting.insert(hello.pod, EmptyPod { disk, boot, since, heard });
        self.foreign.lock().remove(&hello.pod);
    }

    /// Records a configured `peer` of another cluster, if that is why the peer was refused. `theirs` is the peer's hello, if
    /// the peer has dialed this pod.
    fn note_foreign(&self, peer: PodId, refusal: &Refusal, theirs: Option<&Hello>) {
        if matches!(refusal, Refusal::OtherCluster { .. }) {
            let mut foreign = self.foreign.lock();
            let had_left = foreign.get(&peer).is_some_and(|before| before.has_left);
            let has_left = theirs.map_or(had_left, |hello| hello.terms.has_left());
            foreign.insert(peer, ForeignPod { heard: Instant::now(), has_left });
        }
    }

    /// The pods of another cluster that were heard lately, and that `is_wanted` picks.
    fn foreign(&self, is_wanted: impl Fn(&ForeignPod) -> bool) -> Vec<PodId> {
        let mut foreign = self.foreign.lock();
        foreign.retain(|_, it| it.heard.elapsed() < WAITS_FOR);
        foreign.iter().filter(|(_, it)| is_wanted(it)).map(|(&pod, _)| pod).collect()
    }

    /// Removes `pod` from the waiting and the refused pods, because it has connected with the disk that the cluster expects.
    fn waits_no_more(&self, pod: PodId) {
        self.waiting.lock().remove(&pod);
        self.refused.lock().remove(&pod);
        self.foreign.lock().remove(&pod);
    }

    fn next_link(&self) -> LinkNo {
        LinkNo(self.links.fetch_add(1, Ordering::Relaxed) + 1)
    }

    /// Waits until the inbox has room for a frame of this size. If the disk stalls the loop, peers then wait instead of filling
    /// this pod's memory.
    async fn room_for(&self, bytes: usize) -> OwnedSemaphorePermit {
        let kib = bytes.div_ceil(KIB).clamp(1, self.timing.room.inbox_bytes_max / KIB);
        let kib = u32::try_from(kib).expect("a frame is bounded far below this");
        Arc::clone(&self.inbox).acquire_many_owned(kib).await.expect("it is never closed")
    }

    /// Spawns `task`, which is aborted when [`Links`] is dropped.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock();
        // Removes finished tasks. None has panicked, since a panic on any thread ends the process.
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task);
    }
}

impl<M> Shared<M> {
    /// Delivers an event that must not be lost, and retries while the inbox is full.
    async fn tell(&self, event: Event<M>) {
        let mut offered = (self.deliver)(event);
        while let Err(event) = offered {
            sleep(OFFER_AGAIN_AFTER).await;
            offered = (self.deliver)(event);
        }
    }
}

/// The event loop's interface to all links. Dropping it closes them.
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
    /// The number of the outgoing link, or `None` if the link is down as far as the event loop knows.
    up: Option<LinkNo>,
}

/// An [`Event`] that the event loop should act on, because it does not belong to a link that a newer one has replaced.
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
    /// This pod must stop.
    Refused(Box<Ended>),
}

/// The other pods, and how to talk to them.
#[derive(Clone)]
pub struct Network {
    /// The address of each other pod.
    pub peers: BTreeMap<PodId, Arc<Address>>,
    /// If set, links are encrypted, and peers must show a certificate of the cluster.
    pub tls: Option<Arc<Tls>>,
    pub timing: Timing,
}

/// Starts the links of the pod that introduces itself by `hello`, on the current tokio runtime.
///
/// # Panics
/// If `hello.formed` is `None`, which means that the pod has not founded or joined a cluster yet.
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
        foreign: Mutex::default(),
        left: Mutex::default(),
        timing,
        faults,
        inbox: Arc::new(Semaphore::new(timing.room.inbox_bytes_max / KIB)),
        links: AtomicU64::new(0),
        dials: AtomicU64::new(1),
        tasks: Mutex::default(),
    });
    let shared = Arc::new(Shared { common: common.clone(), deliver });
    let link = |(peer, address): (PodId, Arc<Address>)| {
        let fault = common.faults.of(peer);
        let outgoing = Arc::new(Outgoing::new(peer, address, timing.room.backlog_bytes_max, fault));
        common.spawn(outgoing.clone().run(shared.clone()));
        (peer, Link { outgoing, up: None })
    };
    let peers: BTreeMap<PodId, Link> = peers.into_iter().map(link).collect_tree();
    let incoming = Arc::new(Incoming::new(peers.values().map(|link| link.outgoing.clone())));
    common.spawn(incoming.clone().run(shared, listener));
    Links { common, peers, incoming, scratch: Vec::new(), sent: Sent::default() }
}

/// Counts the traffic that this pod has sent since it started. Messages to a peer whose link was down are not counted.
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

    /// The status of this pod's certificate, if links use TLS.
    #[must_use]
    pub fn certificate(&self) -> Option<Certificate> {
        self.common.tls.as_ref().map(|tls| tls.status())
    }

    /// Reports when `peer` was last heard, why the last dial to it failed, and whether its link keeps breaking.
    #[must_use]
    pub fn status(&self, peer: PodId) -> LinkStatus {
        LinkStatus {
            pod: peer.0,
            heard_ms_ago: self.incoming.heard(peer).and_then(|at| at.elapsed().as_millis().try_into().ok()),
            error: self.peers.get(&peer).and_then(|link| link.outgoing.error()),
            keeps_breaking: self.peers.get(&peer).and_then(|link| link.outgoing.keeps_breaking()),
            ..LinkStatus::default()
        }
    }

    /// Says what is wrong, if the latest lookup of the name of `peer` is slow or has failed.
    #[must_use]
    pub fn lookup_problem(&self, peer: PodId) -> Option<String> {
        self.peers.get(&peer)?.outgoing.address.lookup_problem()
    }

    /// Updates the state of the links from an event. Returns `None` if the event belongs to a superseded link.
    pub fn admit<M>(&mut self, event: Event<M>) -> Option<Admitted<M>> {
        match event {
            Event::Frame { from, link, messages, room: _ } => {
                self.incoming.is_current(from, link).then_some(Admitted::Frame { from, messages })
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

    /// Records that `pod` has a new disk, and cuts the links to and from that pod. Frames that the pod sent while it ran on the
    /// old disk are dropped if they still wait in the event loop's inbox.
    pub fn replaced(&mut self, pod: PodId, replacement: Replacement) {
        let mut hello = self.common.hello.lock();
        if let Some(formed) = &mut hello.formed {
            formed.replaced.insert(pod, replacement);
        }
        // Cut the link while holding the `hello` lock. New links are accepted under that lock too, so a process on the old disk
        // cannot reconnect between the update and the cut.
        self.incoming.cut(pod);
        drop(hello);
        if let Some(link) = self.peers.get(&pod) {
            link.outgoing.reset(LinkError::Replaced);
        }
    }

    /// The pods with empty disks that wait to join the cluster, each with its disk id and how long it has waited without a
    /// break.
    #[must_use]
    pub fn waiting(&self) -> BTreeMap<PodId, (DiskId, Duration)> {
        let mut waiting = self.common.waiting.lock();
        waiting.retain(|_, it| it.heard.elapsed() < WAITS_FOR);
        waiting.iter().map(|(&pod, it)| (pod, (it.disk, it.since.elapsed()))).collect_tree()
    }

    /// The pods whose disks were refused, with the reasons. A pod stays listed until it connects with an acceptable disk. A
    /// pod whose disk is left over from another cluster is listed only while it runs.
    #[must_use]
    pub fn refused(&self) -> BTreeMap<PodId, String> {
        let mut refused = self.common.refused.lock().clone();
        refused
            .extend(self.common.foreign(|it| it.has_left).into_iter().map(|pod| (pod, LEFT_OVER.to_owned())));
        refused
    }

    /// The configured peers that belong to another cluster.
    #[must_use]
    pub fn foreign(&self) -> Vec<PodId> {
        self.common.foreign(|_| true)
    }

    /// The [foreign](Self::foreign) peers that have not left their own cluster, and so may hold a shop's data.
    #[must_use]
    pub fn foreign_members(&self) -> Vec<PodId> {
        self.common.foreign(|it| !it.has_left)
    }

    /// Whether `pod` has ever joined this pod's cluster.
    #[must_use]
    pub fn is_known(&self, pod: PodId) -> bool {
        self.common.is_known(pod)
    }

    /// Sets the pods that belong to the cluster now. Any other pod is dialed only after it has dialed this pod.
    pub fn expect(&self, pods: &[PodId]) {
        let mut left = self.common.left.lock();
        for (pod, link) in &self.peers {
            if !pods.contains(pod) {
                left.insert(*pod);
            } else if left.remove(pod) {
                link.outgoing.dial_now();
            }
        }
    }

    /// Records the pods whose disks this pod refused while it was starting, with the reasons.
    pub fn refuse(&self, pods: BTreeMap<PodId, String>) {
        self.common.refused.lock().extend(pods);
    }

    /// Updates the record of how far each pod's disk has been written. This pod sends the record in each handshake, so that
    /// a pod on an old copy of its disk is detected.
    pub fn remember(&self, timelines: Timelines) {
        self.common.hello.lock().timelines = timelines;
    }

    /// Announces in future hellos that this pod's disk needs a build that supports cluster level `level`. Existing links
    /// stay up.
    pub fn mark(&self, level: Level) {
        let terms = &mut self.common.hello.lock().terms;
        let has_left = terms.has_left();
        *terms = std::mem::take(terms).at(level).having_left(has_left);
    }

    /// Says in future hellos whether this pod has left its cluster, so that another cluster need not stop for this pod.
    pub fn say_left(&self, has_left: bool) {
        let terms = &mut self.common.hello.lock().terms;
        *terms = std::mem::take(terms).having_left(has_left);
    }

    /// Names the cluster group's voters in future hellos, for the roll calls of starting peers.
    pub fn name_voters(&self, voters: &[PodId]) {
        let terms = &mut self.common.hello.lock().terms;
        *terms = std::mem::take(terms).with_voters(voters);
    }

    /// Sends `messages` to `peer` in order, without waiting. They travel in one frame, or in several if they take more than
    /// [`frame::BATCH_BYTES_MAX`]. They are lost if the link is down.
    pub fn send<M: Serialize>(&mut self, peer: PodId, messages: &[M]) {
        let Some(Link { outgoing, up: Some(link), .. }) = self.peers.get(&peer) else { return };
        let mut unsent = messages;
        loop {
            self.scratch.clear();
            let rest = match frame::encode_batch(unsent, &mut self.scratch) {
                Ok(rest) => rest,
                Err(error) => {
                    error!(%peer, "one message is too large to send: {error}");
                    return outgoing.reset(LinkError::Frame(error));
                }
            };
            self.sent.frames += 1;
            self.sent.messages += (unsent.len() - rest.len()) as u64;
            self.sent.bytes += self.scratch.len() as u64;
            outgoing.send(*link, &self.scratch);
            if rest.is_empty() {
                return;
            }
            unsent = rest;
        }
    }
}

impl Drop for Links {
    fn drop(&mut self) {
        self.common.tasks.lock().abort_all();
    }
}
