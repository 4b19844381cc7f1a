//! The accepted half of the links: what peers say to this pod.
//!
//! A later link of a pod supersedes its earlier one: frames of that are not delivered any more, not
//! even those that wait in the event loop's inbox.

use super::crowd::{Crowd, Place};
use super::faults::{Illness, until};
use super::frame::{self, FRAME_BYTES_MAX};
use super::handshake::{self, Duplex, LinkError};
use super::hello::{Hello, Refusal, Reply};
use super::outgoing::{CurrentLink, Outgoing};
use super::quiet::Quiet;
use super::{Ended, Event, LinkNo, Shared};
use bytes::BytesMut;
use kassa_protocols::ids::PodId;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::mem::discriminant;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use tracing::info;

/// Busy pods say something to each other several times as often.
const ALIVE: Duration = Duration::from_millis(300);
/// A pod that rests says something within this time.
const ALIVE_AT_REST: Duration = Duration::from_millis(1_200);
const ALIVE_POLL: Duration = Duration::from_millis(10);

/// What a reader reserves at a time: a busy round's frame in one read.
const READ_BYTES: usize = 256 << 10;

/// The peers' links to this pod.
#[derive(Debug)]
pub struct Incoming {
    peers: BTreeMap<PodId, Peer>,
    /// What was said of connections that named no pod, apart from what was said of pods: strangers
    /// must not silence that.
    strangers: Quiet,
    quiet: Quiet,
}

#[derive(Debug)]
struct Peer {
    current: Arc<CurrentLink>,
    latest: Mutex<Option<Latest>>,
    /// When its last good hello came, whether or not the answer reached it.
    greeted: Mutex<Option<Instant>>,
    outgoing: Arc<Outgoing>,
}

/// The last link that a peer was welcomed on.
#[derive(Debug)]
struct Latest {
    boot: u64,
    dial: u64,
    from: SocketAddr,
    /// When the last frame came on it, or it was made.
    heard: Instant,
    /// Dropped to end that link; closed once it has ended.
    ends: oneshot::Sender<()>,
}

impl Incoming {
    pub fn new(peers: impl Iterator<Item = (Arc<Outgoing>, Arc<CurrentLink>)>) -> Self {
        let peers = peers.map(|(outgoing, current)| {
            (outgoing.peer, Peer { current, latest: Mutex::default(), greeted: Mutex::default(), outgoing })
        });
        Self { peers: peers.collect(), strangers: Quiet::default(), quiet: Quiet::default() }
    }

    /// Accepts for ever.
    pub async fn run<M: DeserializeOwned + Send + 'static>(
        self: Arc<Self>,
        shared: Arc<Shared<M>>,
        listener: TcpListener,
    ) {
        let crowd = Crowd::default();
        loop {
            match listener.accept().await {
                Ok((stream, from)) => {
                    let Some(place) = crowd.enter(from.ip()) else {
                        self.say_of_stranger(from.ip(), "", "too many others are at the handshake");
                        continue;
                    };
                    let link = self.clone().serve(shared.clone(), stream, from, place);
                    shared.spawn(link);
                }
                // Out of file handles, say: it passes, and must not keep a core busy meanwhile.
                Err(error) => {
                    let line = format!("no connection can be accepted: {error}");
                    self.quiet.warn(&line, &line);
                    sleep(shared.timing.dial_min).await;
                }
            }
        }
    }

    /// One connection, from hello to end.
    async fn serve<M: DeserializeOwned>(
        self: Arc<Self>,
        shared: Arc<Shared<M>>,
        stream: TcpStream,
        from: SocketAddr,
        handshaking: Place,
    ) {
        let within = shared.timing.handshake;
        let (mut stream, buffer, hello) = match handshake::hear(stream, shared.tls.as_deref(), within).await {
            Ok(heard) => heard,
            // A probe of the port, or a peer that has formed its cluster with another pod meanwhile.
            Err(LinkError::Closed) => return,
            Err(error) => return self.say_of_stranger(from.ip(), &error.kind(), &error.to_string()),
        };
        if let Some(peer) = self.peers.get(&hello.pod) {
            peer.wait_for_sign_of_life(hello.boot).await;
        }
        let ours = shared.hello.lock().clone();
        let peer = match ours.check(&hello).and_then(|()| self.peer(&hello)) {
            Ok(peer) => peer,
            Err(refusal) => return self.refuse(&shared, stream, from, &hello, refusal).await,
        };
        let mut illness = shared.faults.of(hello.pod);
        if !illness.borrow().cut_in {
            *peer.greeted.lock() = Some(Instant::now());
        }
        if timeout(within, until(&mut illness, Illness::lets_talk)).await.is_err() {
            return;
        }
        let welcome = Reply::Welcome(ours);
        if !hello.takes_part {
            // It starts, learns by what it hears, and dials again. An error is its to notice.
            let _ = handshake::answer(&mut *stream, &welcome, within).await;
            return;
        }
        let superseded = {
            // Its disk may have been replaced since.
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
                    error = read(&shared, peer, hello.pod, link, stream, buffer) => error,
                    _ = ended => LinkError::Superseded,
                }
            }
            Err(error) => error,
        };
        if matches!(why, LinkError::Closed | LinkError::Io(_)) {
            peer.outgoing.other_half_broke();
        } else if !matches!(why, LinkError::Superseded) {
            let kind = format!("{} {}", hello.pod, why.kind());
            self.quiet.warn(&kind, format_args!("the link of {} to this pod is closed: {why}", hello.pod));
        }
    }

    /// The peer that says `hello`, unless another process speaks for its disk. One that died without a word is silent soon.
    fn peer(&self, hello: &Hello) -> Result<&Peer, Refusal> {
        let peer = self.peers.get(&hello.pod).ok_or(Refusal::UnknownPod { theirs: hello.pod })?;
        peer.other_process(hello.boot, ALIVE)
            .map_or(Ok(peer), |from| Err(Refusal::Twice { pod: hello.pod, from }))
    }

    /// Tells one that may not speak why.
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
        let kind = format!("{} {:?}", hello.pod, discriminant(&refusal));
        self.quiet.warn(&kind, format_args!("{} is refused: {why}", hello.pod));
        let is_new = matches!(refusal, Refusal::UnknownPod { .. }) && self.peers.contains_key(&hello.pod);
        let waits = (is_new || matches!(refusal, Refusal::OtherDisk { .. })) && hello.formed.is_none();
        if waits {
            shared.note_waiting(hello);
        }
        // To one whose disk is not the known one, the vector says so better than a refusal.
        let ours = shared.hello.lock().clone();
        let stops = refusal.stops(ours.pod);
        let reply = if waits || refusal.is_mutual() {
            Reply::Welcome(ours)
        } else {
            Reply::Refused(refusal.to_string())
        };
        // An error is the dialer's to notice and to repeat.
        let _ = handshake::answer(&mut *stream, &reply, shared.timing.handshake).await;
        if stops {
            // The event loop ends the process, now that the other one knows why.
            let ended = Ended { why: refusal, known: hello.timelines.clone() };
            shared.tell(Event::Refused(Box::new(ended))).await;
        }
    }

    /// When anything came from a pod for the last time.
    pub fn heard(&self, pod: PodId) -> Option<Instant> {
        let peer = self.peers.get(&pod)?;
        let frame = peer.latest.lock().as_ref().map(|latest| latest.heard);
        frame.max(*peer.greeted.lock())
    }

    /// Ends the link of a pod, and has nothing of it admitted any more.
    pub fn cut(&self, pod: PodId) {
        if let Some(peer) = self.peers.get(&pod) {
            peer.current.set(LinkNo(0));
            *peer.latest.lock() = None;
        }
    }

    fn say_of_stranger(&self, from: IpAddr, kind: &str, why: &str) {
        let line = format_args!("a connection from {from} is refused: {why}");
        self.strangers.warn(&format!("{from} {kind}"), line);
    }
}

impl Peer {
    /// Where another process than `boot` is connected from, if it was heard `within` that time.
    fn other_process(&self, boot: u64, within: Duration) -> Option<SocketAddr> {
        let latest = self.latest.lock();
        let other = latest.as_ref().filter(|latest| latest.boot != boot && !latest.ends.is_closed())?;
        (other.heard.elapsed() < within).then_some(other.from)
    }

    /// Another process than `boot` that has been silent for a moment may be dead, or may rest. Waits until that is clear.
    async fn wait_for_sign_of_life(&self, boot: u64) {
        while self.other_process(boot, ALIVE).is_none() && self.other_process(boot, ALIVE_AT_REST).is_some() {
            sleep(ALIVE_POLL).await;
        }
    }

    /// Where it is connected from, while it is.
    fn address(&self) -> Option<SocketAddr> {
        let latest = self.latest.lock();
        latest.as_ref().filter(|latest| !latest.ends.is_closed()).map(|latest| latest.from)
    }

    /// Makes the connection that `hello` came on the one that counts, unless a later one does.
    fn supersede<M>(
        &self,
        hello: &Hello,
        from: SocketAddr,
        shared: &Shared<M>,
    ) -> Option<(LinkNo, oneshot::Receiver<()>)> {
        let mut latest = self.latest.lock();
        if latest.as_ref().is_some_and(|last| last.boot == hello.boot && last.dial >= hello.dial) {
            info!(peer = %hello.pod, "a connection that was dialed before the present one is closed");
            return None;
        }
        let link = shared.next_link();
        let (ends, ended) = oneshot::channel();
        self.current.set(link);
        let heard = Instant::now();
        *latest = Some(Latest { boot: hello.boot, dial: hello.dial, from, heard, ends });
        Some((link, ended))
    }
}

/// Delivers frames until there are no more; says why.
async fn read<M: DeserializeOwned>(
    shared: &Shared<M>,
    peer: &Peer,
    from: PodId,
    link: LinkNo,
    mut stream: Box<dyn Duplex>,
    mut buffer: BytesMut,
) -> LinkError {
    let mut illness = shared.faults.of(from);
    loop {
        loop {
            let payload = match frame::split(&mut buffer, FRAME_BYTES_MAX) {
                Ok(Some(payload)) => payload,
                Ok(None) => break,
                Err(error) => return error.into(),
            };
            let messages = match frame::decode(&payload) {
                Ok(messages) => messages,
                Err(error) => return error.into(),
            };
            if let Some(latest) = &mut *peer.latest.lock() {
                latest.heard = Instant::now();
            }
            let room = shared.room_for(payload.len()).await;
            if (shared.deliver)(Event::Frame { from, link, messages, room }).is_err() {
                return LinkError::InboxFull;
            }
        }
        buffer.reserve(READ_BYTES);
        match stream.read_buf(&mut buffer).await {
            Ok(0) => return LinkError::Closed,
            Ok(_) => until(&mut illness, |illness| !illness.cut_in).await,
            Err(error) => return error.into(),
        }
    }
}
