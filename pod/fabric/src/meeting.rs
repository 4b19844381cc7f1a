//! A *meeting* is the exchange of hellos (handshake messages) before a starting pod has links. The pod dials all peers and
//! answers their dials, until it has learned its cluster's id, or whether its disk is up to date.

use super::address::{Address, Call, Purpose};
use super::handshake::{self, Dialed, LinkError};
use super::handshake_limit::{HandshakeLimit, Permit};
use super::hello::{Hello, Refusal, Reply};
use super::log_throttle::LogThrottle;
use super::tls::Tls;
use super::{Network, Timing};
use kassa_net::connect_errors;
use kassa_protocols::ids::PodId;
use parking_lot::Mutex;
use std::mem::discriminant;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tracing::info;

/// How often [`Meeting::found`] is polled. Checking after each hello is not enough, because a starting pod may also stop
/// waiting for silent peers after a time.
const CHECK_EVERY: Duration = Duration::from_millis(50);

/// A question that a starting pod answers by collecting its peers' hellos (handshake messages): which cluster it belongs to,
/// or whether its disk is up to date.
pub trait Meeting: Send + 'static {
    type Found;

    /// How this pod introduces itself.
    fn hello(&self) -> &Hello;

    /// Whether this peer should be dialed now.
    fn asks(&self, _pod: PodId) -> bool {
        true
    }

    /// Whether a dial that begins now may show this peer's address to be [vacant](Self::vacant).
    fn probes(&self, _pod: PodId) -> bool {
        false
    }

    /// Called when no process runs at a peer's address: the host refuses the connection, or its name does not exist.
    fn vacant(&mut self, _pod: PodId) {}

    /// Learns from a peer's hello.
    ///
    /// # Errors
    /// If the peer is refused.
    fn learn(&mut self, theirs: &Hello) -> Result<(), Refusal>;

    /// Called when the exchange of hellos has shown that this pod and a peer must not be linked.
    ///
    /// Returns `true` if this pod must stop. The caller then logs nothing, since the reason is reported when the pod stops.
    fn refused(&mut self, _why: &Refusal) -> bool {
        false
    }

    /// The result, once it is known.
    fn found(&self) -> Option<Self::Found>;

    /// Tells operators what the pod still waits for.
    fn waits_for(&self) -> String;
}

/// Answers connections to `listener` and dials the peers, until the meeting has a result. Whenever a peer is heard, `report` is
/// told what the pod still waits for, and for how long it has waited.
pub async fn meet<M: Meeting>(
    listener: &TcpListener,
    meeting: M,
    Network { peers, tls, timing }: Network,
    report: impl Fn(String) + Send + Sync + 'static,
) -> M::Found {
    let shared = Arc::new(Shared {
        meeting: Mutex::new(meeting),
        waits: Mutex::new((String::new(), Instant::now())),
        throttle: LogThrottle::default(),
        done: Notify::new(),
        addresses: peers.values().cloned().collect(),
        tls,
        timing,
        report: Box::new(report),
    });
    shared.report_progress();
    let mut tasks = JoinSet::new();
    for (peer, address) in peers {
        tasks.spawn(ask(shared.clone(), peer, address));
    }
    let limit = HandshakeLimit::default();
    loop {
        if let Some(found) = shared.meeting.lock().found() {
            return found;
        }
        tokio::select! {
            () = shared.done.notified() => {}
            accepted = listener.accept() => match accepted {
                Ok((stream, from)) => {
                    if let Some(permit) = limit.enter(from.ip()) {
                        tasks.spawn(answer(shared.clone(), stream, from.ip(), permit));
                    }
                }
                // The error is temporary, such as a lack of file handles. Sleep instead of spinning.
                Err(_) => sleep(timing.dial_min).await,
            },
            Some(_) = tasks.join_next() => {}
            () = sleep(CHECK_EVERY) => {}
        }
    }
}

struct Shared<M> {
    meeting: Mutex<M>,
    /// The latest text of [`Meeting::waits_for`], and the time when that text last changed.
    waits: Mutex<(String, Instant)>,
    throttle: LogThrottle,
    done: Notify,
    addresses: Vec<Arc<Address>>,
    tls: Option<Arc<Tls>>,
    timing: Timing,
    report: Box<dyn Fn(String) + Send + Sync>,
}

impl<M: Meeting> Shared<M> {
    fn learn(&self, theirs: &Hello) -> Result<(), Refusal> {
        let learned = self.meeting.lock().learn(theirs);
        self.report_progress();
        learned
    }

    fn refused(&self, why: &Refusal) -> bool {
        let ends = self.meeting.lock().refused(why);
        self.report_progress();
        ends
    }

    fn report_progress(&self) {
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
        if self.throttle.allows(&waits_for, Instant::now()) {
            info!("{line}");
        }
        let lookup = self.addresses.iter().find_map(|address| address.lookup_problem());
        (self.report)(line + &lookup.map(|problem| format!("; {problem}")).unwrap_or_default());
    }
}

/// Dials one peer and exchanges hellos with it, again and again. [`meet`] aborts this task once the pod has heard enough.
async fn ask<M: Meeting>(shared: Arc<Shared<M>>, peer: PodId, address: Arc<Address>) {
    let mut backoff = shared.timing.backoff();
    loop {
        while !shared.meeting.lock().asks(peer) {
            sleep(shared.timing.dial_max).await;
        }
        let probes = shared.meeting.lock().probes(peer);
        let error = match dial(&shared, peer, &address, probes).await {
            Ok(Dialed { theirs, .. }) => match shared.learn(&theirs) {
                // There is nothing to report. The loop still dials again, since the peer may learn more about the cluster.
                Ok(()) => None,
                Err(refusal) => Some(LinkError::Refused(refusal, Box::default())),
            },
            // The name may be misspelled. A probe asks for names that need not exist.
            Err(LinkError::Io(error)) if connect_errors::is_unknown_name(&error) && !probes => {
                Some(LinkError::Io(error))
            }
            // The peer is not up yet. That needs no warning, since this pod already logs which peers it waits for.
            Err(LinkError::Io(_) | LinkError::NoAddress) => None,
            Err(error) => Some(error),
        };
        if let Some(error) = error {
            let ends = matches!(&error, LinkError::Refused(why, _) if shared.refused(why));
            if !ends {
                let line = format!("no link to {peer} at {address}: {error}");
                shared.throttle.warn(&line, &line);
            }
        }
        if address.lookup_problem().is_some() {
            shared.report_progress();
        }
        sleep(backoff.next_pause()).await;
    }
}

/// Exchanges hellos with a peer once. If the meeting `probes` the address, tells the meeting when the address proves vacant.
async fn dial<M: Meeting>(
    shared: &Shared<M>,
    peer: PodId,
    address: &Arc<Address>,
    probes: bool,
) -> Result<Dialed, LinkError> {
    let hello = shared.meeting.lock().hello().clone();
    let call = Call { peer, hello: &hello, tls: shared.tls.as_deref(), within: shared.timing.handshake };
    if hello.formed.is_some() {
        return address.dial(call).await;
    }
    // A pod without a cluster dials no remembered address. The pod that it looks for may have moved. And founders that heard
    // each other without DNS would believe a broken name server that knows no name at all.
    let dialed = address.dial_by_name(call, if probes { Purpose::Probe } else { Purpose::Dial }).await;
    if probes && matches!(&dialed, Err(LinkError::Io(error)) if connect_errors::proves_no_listener(error)) {
        shared.meeting.lock().vacant(peer);
        shared.report_progress();
    }
    dialed
}

/// Answers the hello of a peer that has dialed this pod.
async fn answer<M: Meeting>(shared: Arc<Shared<M>>, stream: TcpStream, from: IpAddr, _permit: Permit) {
    let within = shared.timing.handshake;
    let (mut stream, _, theirs) = match handshake::hear(stream, shared.tls.as_deref(), within).await {
        Ok(heard) => heard,
        // An early close needs no warning. The dialer was probing the port, or was a starting peer that no longer needs an
        // answer.
        Err(LinkError::Closed) => return,
        Err(error) => {
            let line = format!("a connection from {from} is refused: {error}");
            return shared.throttle.warn(&format!("{from} {}", error.kind()), line);
        }
    };
    let refusal = shared.learn(&theirs).err();
    // If a disk is not the one that the cluster has on record, still reply with this pod's hello instead of an error text.
    // The peer can then compare the disk ids itself.
    let refusal = refusal.filter(|why| !matches!(why, Refusal::OtherDisk { .. }));
    let reply = match &refusal {
        Some(why) if !why.is_mutual() => Reply::Refused(why.to_string()),
        Some(_) | None => Reply::Welcome(shared.meeting.lock().hello().clone()),
    };
    // If the reply is lost, the dialer notices and tries again.
    let _ = handshake::answer(&mut *stream, &reply, within).await;
    // Record the refusal only after replying. Some refusals make this process exit at once, and the peer would then get no
    // reply.
    if let Some(why) = refusal
        && !shared.refused(&why)
    {
        let kind = format!("{} {:?}", theirs.pod, discriminant(&why));
        shared.throttle.warn(&kind, format_args!("{} is refused: {why}", theirs.pod));
    }
}
