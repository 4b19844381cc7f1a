//! The dialed half of a pair of links: what this pod says to one peer.
//!
//! The event loop writes to the socket itself, without waiting: a frame costs no hand-over to another
//! thread. What the socket does not take at once is queued, in bytes and within a bound; a task per
//! peer drains the queue, watches for the peer's end, and dials again. With TLS the loop encrypts, too.

use super::faults::{Illness, until};
use super::handshake::{self, Dialed, LinkError};
use super::hello::Hello;
use super::quiet::Quiet;
use super::tls::Sealer;
use super::{Ended, Event, LinkNo, Shared};
use bytes::{Buf, BytesMut};
use kassa_protocols::ids::PodId;
use parking_lot::{Mutex, MutexGuard};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use tracing::info;

/// A link that has lived for this long is not part of a quarrel over who resets whose: its peer's
/// link to this pod having broken is news.
const SETTLED_AFTER: Duration = Duration::from_secs(1);

/// One peer, as this pod dials it.
#[derive(Debug)]
pub struct Outgoing {
    pub peer: PodId,
    address: String,
    backlog_bytes_max: usize,
    wire: Mutex<Wire>,
    illness: watch::Receiver<Illness>,
    /// Something is queued.
    queued: Notify,
    /// The link is to end; `Wire::cut` says why.
    ended: Notify,
    /// The peer has just dialed this pod, so it lives: dial now.
    seen: Notify,
}

#[derive(Debug)]
struct Wire {
    up: Option<Up>,
    /// Where the peer was when it last dialed this pod, until it is dialed there.
    seen_at: Option<IpAddr>,
    backlog: BytesMut,
    cut: Option<LinkError>,
    /// Why the last dial failed.
    error: Option<String>,
}

#[derive(Debug)]
struct Up {
    link: LinkNo,
    stream: Arc<TcpStream>,
    sealer: Option<Sealer>,
    /// The process at the other end.
    boot: u64,
    since: Instant,
}

impl Outgoing {
    pub fn new(
        peer: PodId,
        address: String,
        backlog_bytes_max: usize,
        illness: watch::Receiver<Illness>,
    ) -> Self {
        let wire = Wire { up: None, seen_at: None, backlog: BytesMut::new(), cut: None, error: None };
        Self {
            peer,
            address,
            backlog_bytes_max,
            wire: Mutex::new(wire),
            illness,
            queued: Notify::new(),
            ended: Notify::new(),
            seen: Notify::new(),
        }
    }

    /// Sends one `frame` on `link`, without waiting; if that link is no more it is lost.
    pub fn send(&self, link: LinkNo, frame: &[u8]) {
        let mut bytes = frame;
        let mut guard = self.wire.lock();
        let wire = &mut *guard;
        let Some(up) = wire.up.as_mut().filter(|up| up.link == link) else { return };
        if let Some(sealer) = &mut up.sealer {
            match sealer.seal(bytes) {
                Ok(sealed) => bytes = sealed,
                Err(error) => return self.cut(guard, error.into()),
            }
        }
        if wire.backlog.is_empty() && !self.illness.borrow().holds_back() {
            match write_some(&up.stream, &mut bytes) {
                Ok(()) if bytes.is_empty() => return,
                Ok(()) => {}
                Err(error) => return self.cut(guard, error),
            }
        }
        if wire.backlog.len() + bytes.len() > self.backlog_bytes_max {
            return self.cut(guard, LinkError::Overflow(self.backlog_bytes_max));
        }
        wire.backlog.extend_from_slice(bytes);
        drop(guard);
        self.queued.notify_one();
    }

    /// Ends the link, if there is one, and drops what is queued on it.
    pub fn reset(&self, why: LinkError) {
        self.cut(self.wire.lock(), why);
    }

    /// The peer's own link to this pod broke, so the peer is most likely gone.
    pub fn other_half_broke(&self) {
        let wire = self.wire.lock();
        if wire.up.as_ref().is_some_and(|up| up.since.elapsed() >= SETTLED_AFTER) {
            self.cut(wire, LinkError::OtherHalfBroke);
        }
    }

    /// The process `boot` of the peer has dialed this pod from `at`.
    pub fn peer_was_seen(&self, at: IpAddr, boot: u64) {
        let mut wire = self.wire.lock();
        wire.seen_at = Some(at);
        if wire.up.as_ref().is_some_and(|up| up.boot != boot) {
            // Where its former process was, there may be nobody left who could say that it has ended.
            self.cut(wire, LinkError::Restarted);
        }
        self.seen.notify_one();
    }

    /// Why there is no link.
    pub fn error(&self) -> Option<String> {
        self.wire.lock().error.clone()
    }

    /// The peer has a part in the cluster again.
    pub fn is_wanted(&self) {
        self.seen.notify_one();
    }

    fn cut(&self, mut wire: MutexGuard<'_, Wire>, why: LinkError) {
        if wire.up.take().is_some() {
            wire.backlog = BytesMut::new();
            wire.cut = Some(why);
            drop(wire);
            self.ended.notify_one();
        }
    }

    /// Dials, keeps the link while it lasts, and dials again, for ever.
    pub async fn run<M>(self: Arc<Self>, shared: Arc<Shared<M>>) {
        let timing = shared.timing;
        let quiet = Quiet::default();
        let mut wait = timing.dial_min;
        loop {
            if !shared.is_known(self.peer) {
                // It has not come yet. When it has, it dials first.
                self.seen.notified().await;
                continue;
            }
            if shared.has_left(self.peer) {
                self.seen.notified().await;
            }
            let hello =
                Hello { dial: shared.dials.fetch_add(1, Ordering::Relaxed), ..shared.hello.lock().clone() };
            let dialed = self.dial(&hello, &shared).await;
            let dialed = dialed.and_then(|dialed| {
                // A peer that has just started answers, and closes: it learns from this pod's hello.
                if dialed.theirs.takes_part { Ok(dialed) } else { Err(LinkError::Starts) }
            });
            if let Err(LinkError::Refused(why, known)) = &dialed
                && why.stops(hello.pod)
            {
                // The event loop ends the process.
                let ended = Ended { why: why.clone(), known: (**known).clone() };
                return shared.tell(Event::Refused(Box::new(ended))).await;
            }
            match dialed {
                Ok(dialed) => {
                    let began = Instant::now();
                    info!(peer = %self.peer, "link up");
                    let why = self.keep(&shared, dialed).await;
                    info!(peer = %self.peer, "link down: {why}");
                    quiet.forget();
                    if began.elapsed() >= SETTLED_AFTER {
                        wait = timing.dial_min;
                    }
                }
                Err(error) => {
                    let line = format!("no link to {} at {}: {error}", self.peer, self.address);
                    quiet.warn(&line, &line);
                    self.wire.lock().error = Some(format!("{}: {error}", self.address));
                }
            }
            tokio::select! {
                () = sleep(timing.jittered(wait)) => {}
                () = self.seen.notified() => {}
            }
            wait = (wait * 2).min(timing.dial_max);
        }
    }

    async fn dial<M>(&self, hello: &Hello, shared: &Shared<M>) -> Result<Dialed, LinkError> {
        let within = shared.timing.handshake;
        if timeout(within, until(&mut self.illness.clone(), Illness::lets_talk)).await.is_err() {
            return Err(LinkError::Silent(within));
        }
        let talk = async {
            let stream = loop {
                let seen = self.wire.lock().seen_at.take();
                tokio::select! {
                    connected = handshake::connect(&self.address, seen) => break connected?,
                    // It has moved, and was sought where it is no more.
                    () = self.seen.notified() => {}
                }
            };
            handshake::introduce(stream, self.peer, hello, shared.tls.as_deref()).await
        };
        timeout(within, talk).await.unwrap_or(Err(LinkError::Silent(within)))
    }

    /// Keeps one link until it ends; says why it did.
    async fn keep<M>(&self, shared: &Shared<M>, dialed: Dialed) -> LinkError {
        let Dialed { stream, sealer, theirs } = dialed;
        let stall = shared.timing.stall;
        if let Err(error) = rustix::net::sockopt::set_tcp_user_timeout(&stream, millis(stall)) {
            return LinkError::Io(error.into());
        }
        let stream = Arc::new(stream);
        let link = shared.next_link();
        {
            let mut wire = self.wire.lock();
            let (stream, boot, since) = (stream.clone(), theirs.boot, Instant::now());
            wire.up = Some(Up { link, stream, sealer, boot, since });
            (wire.cut, wire.error) = (None, None);
        }
        // Its disk may have been replaced since it said which it is, just before this link could be cut.
        if shared.hello.lock().check(&theirs).is_err() {
            self.reset(LinkError::Replaced);
        }
        shared.tell(Event::Up { peer: self.peer, link }).await;
        let why = tokio::select! {
            error = peer_ends(&stream) => error,
            error = self.drain(&stream, stall) => error,
            () = self.cut_is_wanted() => LinkError::Closed,
        };
        let cut = {
            let mut wire = self.wire.lock();
            wire.up = None;
            wire.backlog = BytesMut::new();
            wire.cut.take()
        };
        drop(stream);
        shared.tell(Event::Down { peer: self.peer, link }).await;
        cut.unwrap_or(why)
    }

    /// Resolves once the link was cut; a notice left over from an earlier link does not count.
    async fn cut_is_wanted(&self) {
        loop {
            if self.wire.lock().up.is_none() {
                return;
            }
            self.ended.notified().await;
        }
    }

    /// Writes what is queued as the socket takes it. Ends only with an error.
    async fn drain(&self, stream: &TcpStream, stall: Duration) -> LinkError {
        let mut illness = self.illness.clone();
        loop {
            if self.wire.lock().backlog.is_empty() {
                self.queued.notified().await;
                continue;
            }
            let delay = illness.borrow().delay;
            let mut due = usize::MAX;
            if !delay.is_zero() {
                due = self.wire.lock().backlog.len();
                sleep(delay).await;
            }
            if timeout(stall, until(&mut illness, |illness| !illness.cut_out)).await.is_err() {
                return LinkError::Stalled(stall);
            }
            match timeout(stall, stream.writable()).await {
                Err(_) => return LinkError::Stalled(stall),
                Ok(Err(error)) => return error.into(),
                Ok(Ok(())) => {}
            }
            let mut wire = self.wire.lock();
            let mut rest = &wire.backlog[..due.min(wire.backlog.len())];
            let offered = rest.len();
            if let Err(error) = write_some(stream, &mut rest) {
                return error;
            }
            let written = offered - rest.len();
            wire.backlog.advance(written);
            if wire.backlog.is_empty() {
                // Gives back what a burst had it grow to.
                wire.backlog = BytesMut::new();
            }
        }
    }
}

/// Writes as much of `bytes` as the socket takes now, and cuts it off.
fn write_some(stream: &TcpStream, bytes: &mut &[u8]) -> Result<(), LinkError> {
    while !bytes.is_empty() {
        match stream.try_write(bytes) {
            Ok(0) => return Err(LinkError::Closed),
            Ok(written) => *bytes = &bytes[written..],
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// Resolves when the peer closes or breaks the connection: on a dialed one it has nothing to say.
async fn peer_ends(stream: &TcpStream) -> LinkError {
    let mut byte = [0];
    loop {
        if let Err(error) = stream.readable().await {
            return error.into();
        }
        match stream.try_read(&mut byte) {
            Ok(0) => return LinkError::Closed,
            Ok(_) => return LinkError::Frame(super::frame::FrameError::NoFrame),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            Err(error) => return error.into(),
        }
    }
}

fn millis(duration: Duration) -> u32 {
    u32::try_from(duration.as_millis()).unwrap_or(u32::MAX)
}

/// Which link of a peer to this pod counts, read by the event loop for each frame.
#[derive(Debug, Default)]
pub struct CurrentLink(AtomicU64);

impl CurrentLink {
    pub fn set(&self, link: LinkNo) {
        self.0.store(link.0, Ordering::Release);
    }
    pub fn is(&self, link: LinkNo) -> bool {
        self.0.load(Ordering::Acquire) == link.0
    }
}
