//! Incoming links: accepts connections from peers, and delivers their frames to the event loop.
//!
//! A peer's new link supersedes its old one. The old link's frames are then dropped, even those that already wait in the event
//! loop's inbox.

use super::faults::{LinkFault, until};
use super::frame::{self, FRAME_BYTES_MAX};
use super::handshake::{self, Duplex, LinkError};
use super::handshake_limit::{HandshakeLimit, Permit};
use super::hello::{Hello, LEFT_OVER, Refusal, Reply};
use super::log_throttle::LogThrottle;
use super::outgoing::Outgoing;
use super::{Common, Ended, Event, LinkNo, Shared};
use bytes::BytesMut;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::PodId;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::mem::discriminant;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use tracing::info;

/// A peer that was heard within this time counts as alive. Busy pods send several frames in this time.
const ALIVE: Duration = Duration::from_millis(300);
/// A peer that was silent for this long counts as dead, because even an idle pod sends messages more often.
const ALIVE_AT_REST: Duration = Duration::from_millis(1_200);
const ALIVE_POLL: Duration = Duration::from_millis(10);

/// The buffer space for one read. A larger frame takes several reads.
const READ_BYTES: usize = 256 << 10;

/// The peers' links to this pod.
#[derive(Debug)]
pub struct Incoming {
    peers: BTreeMap<PodId, Peer>,
    /// Throttles warnings about unidentified connections separately, so that they cannot crowd out warnings about pods.
    strangers: LogThrottle,
    throttle: LogThrottle,
}

#[derive(Debug)]
struct Peer {
    /// The number of the peer's newest link to this pod. The event loop drops each frame that came on another link.
    current: AtomicU64,
    latest: Mutex<Option<Latest>>,
    /// When the peer's last valid hello arrived, whether or not the reply reached the peer.
    greeted: Mutex<Option<Instant>>,
    outgoing: Arc<Outgoing>,
}

/// The most recent incoming link that was accepted from a peer.
#[derive(Debug)]
struct Latest {
    boot: u64,
    dial: u64,
    from: SocketAddr,
    /// When the link was made, or its last frame arrived.
    heard: Instant,
    /// Dropping this sender ends the link. The sender is closed once the link has ended.
    ends: oneshot::Sender<()>,
}

impl Incoming {
    pub fn new(peers: impl Iterator<Item = Arc<Outgoing>>) -> Self {
        let peers = peers.map(|outgoing| {
            let (current, latest, greeted) = Default::default();
            (outgoing.peer, Peer { current, latest, greeted, outgoing })
        });
        Self {
            peers: peers.collect_tree(),
            strangers: LogThrottle::default(),
            throttle: LogThrottle::default(),
        }
    }

    /// Accepts connections for ever.
    pub async fn run<M: DeserializeOwned + Send + 'static>(
        self: Arc<Self>,
        shared: Arc<Shared<M>>,
        listener: TcpListener,
    ) {
        let limit = HandshakeLimit::default();
        loop {
            match listener.accept().await {
                Ok((stream, from)) => {
                    let Some(permit) = limit.enter(from.ip()) else {
                        self.warn_of_stranger(from.ip(), "", "too many others are at the handshake");
                        continue;
                    };
                    let link = self.clone().serve(shared.clone(), stream, from, permit);
                    shared.spawn(link);
                }
                // The error is temporary, such as a lack of file handles. Sleep instead of spinning.
                Err(error) => {
                    let line = format!("no connection can be accepted: {error}");
                    self.throttle.warn(&line, &line);
                    sleep(shared.timing.dial_min).await;
                }
            }
        }
    }

    /// Serves one connection, from its handshake until it closes.
    async fn serve<M: DeserializeOwned>(
        self: Arc<Self>,
        shared: Arc<Shared<M>>,
        stream: TcpStream,
        from: SocketAddr,
        handshaking: Permit,
    ) {
        let within = shared.timing.handshake;
        let (mut stream, buffer, hello) = match handshake::hear(stream, shared.tls.as_deref(), within).await {
            Ok(heard) => heard,
            // An early close needs no warning. The dialer was probing the port, or was a starting peer that no longer needs
            // an answer.
            Err(LinkError::Closed) => return,
            Err(error) => return self.warn_of_stranger(from.ip(), &error.kind(), &error.to_string()),
        };
        if let Some(peer) = self.peers.get(&hello.pod) {
            peer.wait_for_sign_of_life(hello.boot).await;
        }
        let ours = shared.hello.lock().clone();
        let peer = match ours.check(&hello).and_then(|()| self.peer(&hello)) {
            Ok(peer) => peer,
            Err(refusal) => return self.refuse(&shared, stream, from, &hello, refusal).await,
        };
        let mut fault = shared.faults.of(hello.pod);
        if !fault.borrow().cut_in {
            *peer.greeted.lock() = Some(Instant::now());
        }
        if timeout(within, until(&mut fault, LinkFault::lets_talk)).await.is_err() {
            return;
        }
        let welcome = Reply::Welcome(ours);
        if !hello.takes_part {
            // The peer is still starting, and only needs this pod's hello. A failed reply is ignored, since the peer dials
            // again.
            let _ = handshake::answer(&mut *stream, &welcome, within).await;
            return;
        }
        let superseded = {
            // Check the peer's hello again, because the cluster may have replaced the peer's disk during the handshake.
            // Holding the lock keeps that from happening before the link is registered.
            let ours = shared.hello.lock();
            if ours.check(&hello).is_ok() { peer.supersede(&hello, from, &shared) } else { None }
        };
        let Some((link, ended)) = superseded else { return };
        shared.waits_no_more(hello.pod);
        peer.outgoing.peer_was_seen(from.ip(), hello.boot);
        let why = match handshake::answer(&mut *stream, &welcome, within).await {
            Ok(()) => {
                drop(handshaking);
                tokio::select! {
                    // The end of a superseded link does not mean that the peer is gone.
                    biased;
                    _ = ended => LinkError::Superseded,
                    Err(error) = read(&shared, peer, link, stream, buffer) => error,
                }
            }
            Err(error) => error,
        };
        if matches!(why, LinkError::Closed | LinkError::Io(_)) {
            peer.outgoing.other_half_broke();
        } else if !matches!(why, LinkError::Superseded) {
            let kind = format!("{} {}", hello.pod, why.kind());
            self.throttle.warn(&kind, format_args!("the link of {} to this pod is closed: {why}", hello.pod));
        }
    }

    /// Finds the sender of `hello`. Refuses the sender while another process is connected as the same pod, which happens
    /// if someone starts a second process on a copy of the pod's disk.
    fn peer(&self, hello: &Hello) -> Result<&Peer, Refusal> {
        let peer = self.peers.get(&hello.pod).ok_or(Refusal::UnknownPod { theirs: hello.pod })?;
        peer.other_process(hello.boot, ALIVE)
            .map_or(Ok(peer), |from| Err(Refusal::Twice { pod: hello.pod, from }))
    }

    /// Logs a refusal, and tells the peer the reason.
    async fn refuse<M>(
        &self,
        shared: &Shared<M>,
        mut stream: Box<dyn Duplex>,
        from: SocketAddr,
        hello: &Hello,
        refusal: Refusal,
    ) {
        let mut why = refusal.to_string();
        if matches!(refusal, Refusal::Older { .. } | Refusal::Twice { .. } | Refusal::Forked { .. }) {
            if let Some(original) = self.peers.get(&hello.pod).and_then(Peer::address) {
                why =
                    format!("{why} (it came from {from}, while the pod itself is connected from {original})");
            }
            shared.refused.lock().insert(hello.pod, why.clone());
        }
        if matches!(refusal, Refusal::OtherCluster { .. }) && hello.terms.has_left() {
            why = LEFT_OVER.to_owned();
        }
        let kind = format!("{} {:?}", hello.pod, discriminant(&refusal));
        self.throttle.warn(&kind, format_args!("{} is refused: {why}", hello.pod));
        let is_configured = self.peers.contains_key(&hello.pod);
        if is_configured {
            shared.note_foreign(hello.pod, &refusal, Some(hello));
        }
        let is_new = matches!(refusal, Refusal::UnknownPod { .. }) && is_configured;
        let waits = (is_new || matches!(refusal, Refusal::OtherDisk { .. })) && hello.formed.is_none();
        if waits {
            shared.note_waiting(hello);
        }
        // If the problem is about a disk, reply with this pod's hello instead of an error text. The hello lists all disks of
        // the cluster, so the peer can work out whether it has to wait or stop.
        let ours = shared.hello.lock().clone();
        let stops = refusal.stops(ours.pod);
        let reply = if waits || refusal.is_mutual() {
            Reply::Welcome(ours)
        } else {
            Reply::Refused(refusal.to_string())
        };
        // If the reply is lost, the dialer notices and tries again.
        let _ = handshake::answer(&mut *stream, &reply, shared.timing.handshake).await;
        if stops {
            // The peer's hello has shown that this pod must stop. Tell the event loop only now, so that the process does not
            // end before the reply is sent.
            let ended = Ended { why: refusal, known: hello.timelines.clone() };
            shared.tell(Event::Refused(Box::new(ended))).await;
        }
    }

    /// Whether `link` is the pod's current incoming link.
    pub fn is_current(&self, pod: PodId, link: LinkNo) -> bool {
        self.peers.get(&pod).is_some_and(|peer| peer.current.load(Ordering::Acquire) == link.0)
    }

    /// When the last frame or hello of a pod arrived.
    pub fn heard(&self, pod: PodId) -> Option<Instant> {
        let peer = self.peers.get(&pod)?;
        let frame = peer.latest.lock().as_ref().map(|latest| latest.heard);
        frame.max(*peer.greeted.lock())
    }

    /// Closes the link from `pod` to this pod. The event loop will drop that link's frames that still wait in its inbox.
    pub fn cut(&self, pod: PodId) {
        if let Some(peer) = self.peers.get(&pod) {
            peer.current.store(0, Ordering::Release);
            *peer.latest.lock() = None;
        }
    }

    fn warn_of_stranger(&self, from: IpAddr, kind: &str, why: &str) {
        let line = format_args!("a connection from {from} is refused: {why}");
        self.strangers.warn(&format!("{from} {kind}"), line);
    }
}

impl Peer {
    /// Detects a second process that runs as the same pod. `boot` is the random id of the process that is dialing. Returns
    /// the address of a different process that is still connected as this peer, and was heard `within` this time.
    fn other_process(&self, boot: u64, within: Duration) -> Option<SocketAddr> {
        let latest = self.latest.lock();
        let other = latest.as_ref().filter(|latest| latest.boot != boot && !latest.ends.is_closed())?;
        (other.heard.elapsed() < within).then_some(other.from)
    }

    /// Called when a process with the id `boot` dials. If an earlier process of the same pod is still connected but silent,
    /// waits until that process either sends something or counts as dead.
    async fn wait_for_sign_of_life(&self, boot: u64) {
        while self.other_process(boot, ALIVE).is_none() && self.other_process(boot, ALIVE_AT_REST).is_some() {
            sleep(ALIVE_POLL).await;
        }
    }

    /// The peer's address, while the peer is connected.
    fn address(&self) -> Option<SocketAddr> {
        let latest = self.latest.lock();
        latest.as_ref().filter(|latest| !latest.ends.is_closed()).map(|latest| latest.from)
    }

    /// Makes the connection that sent `hello` the peer's current link, and ends the previous link. Does nothing and returns
    /// `None` if a newer connection from the same process has already been accepted.
    fn supersede(
        &self,
        hello: &Hello,
        from: SocketAddr,
        shared: &Common,
    ) -> Option<(LinkNo, oneshot::Receiver<()>)> {
        let mut latest = self.latest.lock();
        if latest.as_ref().is_some_and(|last| last.boot == hello.boot && last.dial >= hello.dial) {
            info!(peer = %hello.pod, "a connection that was dialed before the present one is closed");
            return None;
        }
        let link = shared.next_link();
        let (ends, ended) = oneshot::channel();
        self.current.store(link.0, Ordering::Release);
        let heard = Instant::now();
        *latest = Some(Latest { boot: hello.boot, dial: hello.dial, from, heard, ends });
        Some((link, ended))
    }
}

/// Delivers frames until the link ends, and returns the reason.
async fn read<M: DeserializeOwned>(
    shared: &Shared<M>,
    peer: &Peer,
    link: LinkNo,
    mut stream: Box<dyn Duplex>,
    mut buffer: BytesMut,
) -> Result<!, LinkError> {
    let from = peer.outgoing.peer;
    let mut fault = shared.faults.of(from);
    loop {
        while let Some(payload) = frame::split(&mut buffer, FRAME_BYTES_MAX)? {
            let messages = frame::decode(&payload)?;
            if let Some(latest) = &mut *peer.latest.lock() {
                latest.heard = Instant::now();
            }
            let room = shared.room_for(payload.len()).await;
            let frame = Event::Frame { from, link, messages, room };
            (shared.deliver)(frame).map_err(|_| LinkError::InboxFull)?;
        }
        buffer.reserve(READ_BYTES);
        if stream.read_buf(&mut buffer).await? == 0 {
            return Err(LinkError::Closed);
        }
        until(&mut fault, |fault| !fault.cut_in).await;
    }
}
