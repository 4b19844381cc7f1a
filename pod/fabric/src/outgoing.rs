//! An outgoing link: dials one peer, and sends this pod's frames to it.
//!
//! The event loop encrypts a frame and writes it to the socket itself, without blocking. That saves a switch to another thread.
//! Bytes that the socket does not take at once go to a bounded queue. One task per peer drains the queue, notices when the peer
//! closes, and dials again.

use super::address::{Address, Call};
use super::faults::{LinkFault, until};
use super::flapping::Flapping;
use super::handshake::{Dialed, LinkError};
use super::hello::Hello;
use super::log_throttle::LogThrottle;
use super::stall::has_stalled;
use super::tls::Sealer;
use super::{Ended, Event, LinkNo, Shared};
use bytes::{Buf, BytesMut};
use kassa_protocols::ids::PodId;
use parking_lot::{Mutex, MutexGuard};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use tracing::info;

/// Two pods have one link in each direction. When the incoming link breaks, the outgoing link is reset too, but only if it
/// is at least this old. Otherwise two pods could keep resetting each other's new links.
const SETTLED_AFTER: Duration = Duration::from_secs(1);

/// The outgoing link to one peer, across reconnects.
#[derive(Debug)]
pub struct Outgoing {
    pub peer: PodId,
    pub address: Arc<Address>,
    backlog_bytes_max: usize,
    wire: Mutex<Wire>,
    fault: watch::Receiver<LinkFault>,
    /// Notified when bytes are added to the backlog.
    queued: Notify,
    /// Notified when the link is cut. `Wire::cut` has the reason.
    ended: Notify,
    /// Notified when the peer should be dialed at once, as when it has just dialed this pod.
    seen: Notify,
}

#[derive(Debug, Default)]
struct Wire {
    up: Option<Up>,
    backlog: BytesMut,
    cut: Option<LinkError>,
    /// Why the last dial failed.
    error: Option<String>,
    flapping: Flapping,
}

#[derive(Debug)]
struct Up {
    link: LinkNo,
    stream: Arc<TcpStream>,
    sealer: Option<Sealer>,
    /// The random id of the peer's process, which changes when the peer restarts.
    boot: u64,
    since: Instant,
}

impl Outgoing {
    pub fn new(
        peer: PodId,
        address: Arc<Address>,
        backlog_bytes_max: usize,
        fault: watch::Receiver<LinkFault>,
    ) -> Self {
        Self {
            peer,
            address,
            backlog_bytes_max,
            wire: Mutex::default(),
            fault,
            queued: Notify::new(),
            ended: Notify::new(),
            seen: Notify::new(),
        }
    }

    /// Sends one `frame` on `link` without blocking. The frame is lost if that link has ended.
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
        if wire.backlog.is_empty() && !self.fault.borrow().holds_back() {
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

    /// Called when the incoming link from the same peer has broken. The peer is most likely gone, so this outgoing link is
    /// cut too, unless it is very new.
    pub fn other_half_broke(&self) {
        self.address.forget_seen();
        let wire = self.wire.lock();
        if wire.up.as_ref().is_some_and(|up| up.since.elapsed() >= SETTLED_AFTER) {
            self.cut(wire, LinkError::OtherHalfBroke);
        }
    }

    /// Called when the peer has dialed this pod from `at`. Wakes the task that dials back. `boot` is the id of the peer's
    /// process.
    pub fn peer_was_seen(&self, at: IpAddr, boot: u64) {
        let wire = self.wire.lock();
        if wire.up.as_ref().is_none_or(|up| up.boot != boot) {
            self.address.note_seen(at);
            // If there is a link, it leads to the peer's old process. Cut that link now, because the old host may be gone, and
            // would then never close the connection.
            self.cut(wire, LinkError::Restarted);
        }
        self.seen.notify_one();
    }

    /// The error of the last failed dial, with any problem of the lookups. `None` if a dial has succeeded since.
    pub fn error(&self) -> Option<String> {
        let error = self.wire.lock().error.clone()?;
        let lookup = self.address.lookup_problem().map(|problem| format!(", and {problem}"));
        Some(error + &lookup.unwrap_or_default())
    }

    /// Why the link last broke, if it keeps breaking.
    pub fn keeps_breaking(&self) -> Option<String> {
        self.wire.lock().flapping.keeps_breaking(Instant::now())
    }

    /// Wakes the dialing task at once, for a peer that has rejoined the cluster.
    pub fn dial_now(&self) {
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
        let throttle = LogThrottle::default();
        let mut backoff = timing.backoff();
        loop {
            if !shared.is_known(self.peer) {
                // The peer has not joined the cluster yet, so do not dial it. It will dial this pod once it has joined, which
                // ends this wait.
                self.seen.notified().await;
                continue;
            }
            if shared.has_left(self.peer) {
                self.seen.notified().await;
            }
            let hello =
                Hello { dial: shared.dials.fetch_add(1, Ordering::Relaxed), ..shared.hello.lock().clone() };
            let dialed = self.dial(&hello, &shared).await;
            if let Err(LinkError::Refused(why, known)) = &dialed {
                shared.note_foreign(self.peer, why, None);
                if why.stops(hello.pod) {
                    // The peer's reply shows that this pod must stop. Tell the event loop, which ends the process.
                    let ended = Ended { why: why.clone(), known: (**known).clone() };
                    return shared.tell(Event::Refused(Box::new(ended))).await;
                }
            }
            match dialed {
                Ok(dialed) => {
                    let began = Instant::now();
                    info!(peer = %self.peer, "link up");
                    let why = self.keep(&shared, dialed).await;
                    info!(peer = %self.peer, "link down: {why}");
                    self.wire.lock().flapping.note_down(Instant::now(), &why);
                    throttle.forget();
                    if began.elapsed() >= SETTLED_AFTER {
                        backoff.reset();
                    }
                }
                Err(error) => {
                    let line = format!("no link to {} at {}: {error}", self.peer, self.address);
                    throttle.warn(&line, &line);
                    let mut wire = self.wire.lock();
                    wire.error = Some(format!("{}: {error}", self.address));
                    wire.flapping.note_failed_dial();
                }
            }
            tokio::select! {
                () = sleep(backoff.next_pause()) => {}
                () = self.seen.notified() => {}
            }
        }
    }

    async fn dial<M>(&self, hello: &Hello, shared: &Shared<M>) -> Result<Dialed, LinkError> {
        let within = shared.timing.handshake;
        if timeout(within, until(&mut self.fault.clone(), LinkFault::lets_talk)).await.is_err() {
            return Err(LinkError::Silent(within));
        }
        self.address.dial(Call { peer: self.peer, hello, tls: shared.tls.as_deref(), within }).await
    }

    /// Runs one link until it ends, and returns the reason.
    async fn keep<M>(&self, shared: &Shared<M>, dialed: Dialed) -> LinkError {
        let Dialed { stream, sealer, theirs } = dialed;
        let stall = shared.timing.stall;
        if let Err(error) = kassa_platform::set_tcp_user_timeout(&stream, stall) {
            return LinkError::Io(error);
        }
        let stream = Arc::new(stream);
        let link = shared.next_link();
        {
            let mut wire = self.wire.lock();
            let (stream, boot, since) = (stream.clone(), theirs.boot, Instant::now());
            wire.up = Some(Up { link, stream, sealer, boot, since });
            (wire.cut, wire.error) = (None, None);
            wire.flapping.note_up(boot);
            self.address.forget_seen();
        }
        // Check again that the peer has the right disk. When the cluster replaces a peer's disk, this pod cuts the link in
        // `wire.up`. If that happened just after the handshake, this link was not in `wire.up` yet, and so was not cut.
        if shared.hello.lock().check(&theirs).is_err() {
            self.reset(LinkError::Replaced);
        }
        shared.tell(Event::Up { peer: self.peer, link }).await;
        let why = tokio::select! {
            error = peer_ends(&stream) => error,
            error = self.drain(&stream, stall) => error,
            () = self.wait_for_cut() => LinkError::Closed,
            never = self.address.recheck() => never,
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

    /// Waits until the current link is cut. The loop checks the state again, because a wake-up may be left over from an
    /// earlier link.
    async fn wait_for_cut(&self) {
        while self.wire.lock().up.is_some() {
            self.ended.notified().await;
        }
    }

    /// Writes what is queued as the socket takes it. Ends only with an error.
    async fn drain(&self, stream: &TcpStream, stall: Duration) -> LinkError {
        let mut fault = self.fault.clone();
        loop {
            if self.wire.lock().backlog.is_empty() {
                self.queued.notified().await;
                continue;
            }
            let delay = fault.borrow().delay;
            let mut due = usize::MAX;
            if !delay.is_zero() {
                due = self.wire.lock().backlog.len();
                sleep(delay).await;
            }
            if timeout(stall, until(&mut fault, |fault| !fault.cut_out)).await.is_err() {
                return LinkError::Stalled(stall);
            }
            let takes_bytes = || {
                let mut wire = self.wire.lock();
                let written = rustix::io::write(stream, &wire.backlog[..due.min(wire.backlog.len())]);
                wire.backlog.advance(written.unwrap_or(0));
                due -= written.unwrap_or(0);
                written.is_ok()
            };
            if has_stalled(stall, stream.writable(), takes_bytes).await {
                return LinkError::Stalled(stall);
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
                // Frees the memory that a burst has taken.
                wire.backlog = BytesMut::new();
            }
        }
    }
}

/// Writes as much as the socket takes without blocking, and advances `bytes` past that part.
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

/// Resolves when the peer closes or breaks the connection. Any data is an error too, since a link carries frames only one way.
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
