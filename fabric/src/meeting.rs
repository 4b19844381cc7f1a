//! What pods find out about each other before they have links: each dials all others, and answers whoever dials, until
//! it knows enough.

use super::crowd::Crowd;
use super::handshake::{self, Dialed, LinkError};
use super::hello::{Hello, Refusal, Reply};
use super::quiet::Quiet;
use super::tls::Tls;
use super::{Network, Timing};
use kassa_protocols::ids::PodId;
use parking_lot::Mutex;
use std::mem::discriminant;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::info;

/// What is found may depend on how long nothing else was.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// What one pod wants to know of the others, and knows so far.
pub trait Meeting: Send + 'static {
    type Found;

    /// How this pod introduces itself.
    fn hello(&self) -> &Hello;

    /// Whether the pod is worth dialing, as far as this one knows by now.
    fn asks(&self, _pod: PodId) -> bool {
        true
    }

    /// Takes what a peer said of itself; its terms have been checked.
    ///
    /// # Errors
    /// If it may not be talked to.
    fn learn(&mut self, theirs: &Hello) -> Result<(), Refusal>;

    /// A peer, which knows of it too, and this pod may not talk. Whether this pod ends because of it, and says so
    /// itself.
    fn refused(&mut self, _why: &Refusal) -> bool {
        false
    }

    /// What was to be found out, once it is known.
    fn found(&self) -> Option<Self::Found>;

    /// What the pod waits for, for people.
    fn waits_for(&self) -> String;
}

/// Answers whoever connects to `listener` and dials the others, until all is found.
/// `report` is told what is still waited for, and for how long it has been, as often as a peer is heard.
pub async fn meet<M: Meeting>(
    listener: &TcpListener,
    meeting: M,
    Network { peers, tls, timing }: Network,
    report: impl Fn(String) + Send + Sync + 'static,
) -> M::Found {
    let shared = Arc::new(Shared {
        meeting: Mutex::new(meeting),
        waits: Mutex::new((String::new(), Instant::now())),
        quiet: Quiet::default(),
        done: Notify::new(),
        tls,
        timing,
        report: Box::new(report),
    });
    shared.tell();
    let mut tasks = JoinSet::new();
    for (peer, address) in peers {
        tasks.spawn(ask(shared.clone(), peer, address));
    }
    let crowd = Crowd::default();
    loop {
        if let Some(found) = shared.meeting.lock().found() {
            return found;
        }
        tokio::select! {
            () = shared.done.notified() => {}
            accepted = listener.accept() => match accepted {
                Ok((stream, from)) => {
                    if let Some(place) = crowd.enter(from.ip()) {
                        let shared = shared.clone();
                        tasks.spawn(async move {
                            tell(shared, stream, from.ip()).await;
                            drop(place);
                        });
                    }
                }
                // Out of file handles, say: it passes, and must not keep a core busy meanwhile.
                Err(_) => sleep(timing.dial_min).await,
            },
            Some(_) = tasks.join_next() => {}
            () = sleep(LOOK_EVERY) => {}
        }
    }
}

struct Shared<M> {
    meeting: Mutex<M>,
    /// What is waited for, and since when.
    waits: Mutex<(String, Instant)>,
    quiet: Quiet,
    done: Notify,
    tls: Option<Arc<Tls>>,
    timing: Timing,
    report: Box<dyn Fn(String) + Send + Sync>,
}

impl<M: Meeting> Shared<M> {
    fn learn(&self, theirs: &Hello) -> Result<(), Refusal> {
        let learned = self.meeting.lock().learn(theirs);
        self.tell();
        learned
    }

    fn refused(&self, why: &Refusal) -> bool {
        let ends = self.meeting.lock().refused(why);
        self.tell();
        ends
    }

    fn tell(&self) {
        let meeting = self.meeting.lock();
        if meeting.found().is_some() {
            self.done.notify_one();
            return;
        }
        let waits_for = meeting.waits_for();
        drop(meeting);
        let mut waits = self.waits.lock();
        if waits.0 != waits_for {
            *waits = (waits_for.clone(), Instant::now());
        }
        let line = format!("{waits_for} (for {} s so far)", waits.1.elapsed().as_secs());
        drop(waits);
        if self.quiet.allows(&waits_for, Instant::now()) {
            info!("{line}");
        }
        (self.report)(line);
    }
}

/// Asks one peer again and again.
async fn ask<M: Meeting>(shared: Arc<Shared<M>>, peer: PodId, address: String) {
    while !shared.meeting.lock().asks(peer) {
        sleep(shared.timing.dial_max).await;
    }
    let mut wait = shared.timing.dial_min;
    loop {
        let (hello, within) = (shared.meeting.lock().hello().clone(), shared.timing.handshake);
        let dialed = timeout(within, async {
            let stream = handshake::connect(&address, None).await?;
            handshake::introduce(stream, peer, &hello, shared.tls.as_deref()).await
        });
        let error = match dialed.await.unwrap_or(Err(LinkError::Silent(within))) {
            Ok(Dialed { theirs, .. }) => match shared.learn(&theirs) {
                // Asked again: it may know more by then.
                Ok(()) => None,
                Err(refusal) => Some(LinkError::Refused(refusal, Box::default())),
            },
            // Not there yet: what is waited for says so already.
            Err(LinkError::Io(_)) => None,
            Err(error) => Some(error),
        };
        if let Some(error) = error {
            let ends = matches!(&error, LinkError::Refused(why, _) if shared.refused(why));
            if !ends {
                let line = format!("no link to {peer} at {address}: {error}");
                shared.quiet.warn(&line, &line);
            }
        }
        sleep(shared.timing.jittered(wait)).await;
        wait = (wait * 2).min(shared.timing.dial_max);
    }
}

/// Answers one that dialed.
async fn tell<M: Meeting>(shared: Arc<Shared<M>>, stream: TcpStream, from: IpAddr) {
    let within = shared.timing.handshake;
    let (mut stream, _, theirs) = match handshake::hear(stream, shared.tls.as_deref(), within).await {
        Ok(heard) => heard,
        // A probe of the port, or a peer that has heard enough of others meanwhile.
        Err(LinkError::Closed) => return,
        Err(error) => {
            let line = format!("a connection from {from} is refused: {error}");
            return shared.quiet.warn(&format!("{from} {}", error.kind()), line);
        }
    };
    let refusal = shared.learn(&theirs).err();
    // One whose disk is the wrong one knows that better once it sees this pod's hello.
    let refusal = refusal.filter(|why| !matches!(why, Refusal::OtherDisk { .. }));
    let reply = match &refusal {
        Some(why) if !why.is_mutual() => Reply::Refused(why.to_string()),
        Some(_) | None => Reply::Welcome(shared.meeting.lock().hello().clone()),
    };
    // An error is the dialer's to notice and to repeat.
    let _ = handshake::answer(&mut *stream, &reply, within).await;
    // Only now: this pod may end at once.
    if let Some(why) = refusal
        && !shared.refused(&why)
    {
        let kind = format!("{} {:?}", theirs.pod, discriminant(&why));
        shared.quiet.warn(&kind, format_args!("{} is refused: {why}", theirs.pod));
    }
}
