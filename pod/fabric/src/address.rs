//! Where a peer is: its name in the configuration, and the IP addresses that this pod knows for it.
//!
//! A link needs no name server while a known address works. So a dial begins at once, and a lookup runs beside it. The lookup
//! has no time limit, and later dials use its answer.

use super::handshake::{self, Dialed, LinkError};
use super::hello::{Hello, Refusal};
use super::log_throttle::LogThrottle;
use super::tls::Tls;
use kassa_net::connect_errors;
use kassa_protocols::ids::PodId;
use parking_lot::Mutex;
use std::net::{IpAddr, SocketAddr};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};
use tokio::sync::{Notify, OwnedMutexGuard};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

/// The connect time-out for one IP address. It is short, because a peer may have moved, and its old address never answers. It
/// is still longer than any round trip on earth.
const CONNECT_MAX: Duration = Duration::from_millis(500);
/// A lookup that takes longer is reported to operators. A resolver waits at least this long before it asks another server.
const SLOW_AFTER: Duration = Duration::from_secs(1);
/// While a link is up, a slow or failed lookup is repeated this often, so that its report ends once names work again.
const LOOK_UP_AGAIN_AFTER: Duration = Duration::from_secs(2);

type Answer = io::Result<Vec<SocketAddr>>;
type Resolver = dyn Fn(String, Purpose) -> Pin<Box<dyn Future<Output = Answer> + Send>> + Send + Sync;

/// Why a name is looked up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    Dial,
    /// To learn whether a pod runs at all. Its name need not exist.
    Probe,
}

/// This pod's side of a handshake with `peer`.
#[derive(Clone, Copy)]
pub(crate) struct Call<'a> {
    pub peer: PodId,
    pub hello: &'a Hello,
    pub tls: Option<&'a Tls>,
    /// The time-out of the handshake at one address.
    pub within: Duration,
}

/// The address of one peer. The meetings of a starting pod and its links share this value.
pub struct Address {
    /// `HOST:PORT`, as configured.
    name: String,
    resolver: Box<Resolver>,
    /// Held while a lookup runs. A lookup blocks a thread, and cannot be cancelled.
    lookup: Arc<tokio::sync::Mutex<()>>,
    known: Mutex<Known>,
    /// Notified when the peer has dialed this pod.
    seen: Notify,
    throttle: LogThrottle,
}

#[derive(Debug, Default)]
struct Known {
    /// Where the peer has dialed this pod from. This comes first, since DNS may take half a minute to learn a new pod's name.
    seen: Option<SocketAddr>,
    /// Where the last handshake has succeeded.
    good: Option<SocketAddr>,
    /// The name server's last answer.
    named: Vec<SocketAddr>,
    /// What is wrong with the lookups, if the latest is slow or has failed.
    lookup_problem: Option<String>,
}

impl Known {
    /// The addresses to try, in order. The addresses of the name are one attempt, in which they race each other.
    fn attempts(&self) -> Vec<Vec<SocketAddr>> {
        let remembered = [self.seen, self.good].into_iter().flatten();
        let remembered =
            remembered.map(|at| if self.named.contains(&at) { self.named.clone() } else { vec![at] });
        let mut attempts = Vec::new();
        for attempt in remembered.chain([self.named.clone()]) {
            if !attempt.is_empty() && !attempts.contains(&attempt) {
                attempts.push(attempt);
            }
        }
        attempts
    }

    /// Forgets an address at which another pod has answered. That pod takes each dial for a new link of this pod, and so drops
    /// the link that works.
    fn forget(&mut self, at: SocketAddr) {
        self.seen.take_if(|seen| *seen == at);
        self.good.take_if(|good| *good == at);
        self.named.retain(|named| *named != at);
    }
}

impl Address {
    #[must_use]
    pub fn new(name: String) -> Arc<Self> {
        Self::with_resolver(name, Box::new(|name, purpose| Box::pin(resolve(name, purpose))))
    }

    pub(crate) fn with_resolver(name: String, resolver: Box<Resolver>) -> Arc<Self> {
        let (lookup, known, seen, throttle) = Default::default();
        Arc::new(Self { name, resolver, lookup, known, seen, throttle })
    }

    /// Says what is wrong, if the latest lookup is slow or has failed.
    pub(crate) fn lookup_problem(&self) -> Option<String> {
        self.known.lock().lookup_problem.clone()
    }

    /// Records that the peer has dialed this pod from `ip`.
    pub(crate) fn note_seen(&self, ip: IpAddr) {
        let port = self.name.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
        // Convert an address such as `::ffff:10.0.0.1` to plain IPv4. A listener on `[::]` reports IPv4 peers in that form, but
        // not every system can dial it.
        self.known.lock().seen = port.map(|port| SocketAddr::new(ip.to_canonical(), port));
        self.seen.notify_waiters();
    }

    /// Tries each known address until a handshake succeeds. Waits for a lookup only if no address is known, and only briefly.
    ///
    /// # Errors
    /// The error at the addresses of the name, if it has any. A remembered address may belong to anybody by now.
    pub(crate) async fn dial(self: &Arc<Self>, call: Call<'_>) -> Result<Dialed, LinkError> {
        self.look_up_beside();
        if self.known.lock().attempts().is_empty() {
            self.unless_seen(timeout(SLOW_AFTER, self.lookup.lock())).await;
        }
        let (attempts, named) = {
            let known = self.known.lock();
            (known.attempts(), known.named.clone())
        };
        let mut failure = None;
        for addresses in attempts {
            let is_named = addresses == named;
            match self.attempt(addresses, call).await {
                Ok(dialed) => return Ok(dialed),
                Err(LinkError::Refused(why, known)) if why.stops(call.hello.pod) => {
                    return Err(LinkError::Refused(why, known));
                }
                Err(LinkError::Seen) => return Err(LinkError::Seen),
                Err(error) if is_named => failure = Some(error),
                Err(error) if is_another_pod(&error) => {}
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        Err(failure.unwrap_or(LinkError::NoAddress))
    }

    /// Dials only what a lookup answers that begins now, however long that takes.
    ///
    /// # Errors
    /// The error of the lookup, or else that of the dial.
    pub(crate) async fn dial_by_name(
        self: &Arc<Self>,
        call: Call<'_>,
        purpose: Purpose,
    ) -> Result<Dialed, LinkError> {
        let addresses = match self.name.parse() {
            Ok(literal) => vec![literal],
            Err(_) => {
                let turn = self.lookup.clone().lock_owned().await;
                self.spawn_lookup(turn, purpose).await.map_err(io::Error::other)??
            }
        };
        self.attempt(addresses, call).await
    }

    /// Repeats the lookup while it is slow or fails. Never returns.
    pub(crate) async fn recheck(self: &Arc<Self>) -> ! {
        loop {
            drop(self.lookup.lock().await);
            if self.lookup_problem().is_none() {
                std::future::pending::<()>().await;
            }
            sleep(LOOK_UP_AGAIN_AFTER).await;
            self.look_up_beside();
        }
    }

    /// Shakes hands at the first of `addresses` that accepts a connection.
    async fn attempt(&self, addresses: Vec<SocketAddr>, call: Call<'_>) -> Result<Dialed, LinkError> {
        let Call { peer, hello, tls, within } = call;
        let connected = self.unless_seen(kassa_net::connect_to_any(addresses, CONNECT_MAX)).await;
        let stream = connected.ok_or(LinkError::Seen)??;
        let at = stream.peer_addr()?;
        let introduced = timeout(within, handshake::introduce(stream, peer, hello, tls)).await;
        match introduced.unwrap_or(Err(LinkError::Silent(within))) {
            // A peer that is still starting only exchanges hellos, and then closes the connection. That is no link.
            Ok(dialed) if hello.takes_part && !dialed.theirs.takes_part => Err(LinkError::Starts),
            Ok(dialed) => {
                let mut known = self.known.lock();
                (known.seen, known.good) = (None, Some(at));
                Ok(dialed)
            }
            Err(error) => {
                if is_another_pod(&error) {
                    self.known.lock().forget(at);
                }
                Err(error)
            }
        }
    }

    /// Gives `wait` up if the peer dials this pod meanwhile, since the peer may have a new address.
    async fn unless_seen<T>(&self, wait: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            done = wait => Some(done),
            () = self.seen.notified() => None,
        }
    }

    /// Begins a lookup, unless one is running.
    fn look_up_beside(self: &Arc<Self>) {
        if let Ok(literal) = self.name.parse() {
            self.known.lock().named = vec![literal];
        } else if let Ok(turn) = self.lookup.clone().try_lock_owned() {
            self.spawn_lookup(turn, Purpose::Dial);
        }
    }

    /// The lookup has a task of its own, so that it keeps its `turn` and records its answer after its caller has given up.
    fn spawn_lookup(self: &Arc<Self>, turn: OwnedMutexGuard<()>, purpose: Purpose) -> JoinHandle<Answer> {
        let this = self.clone();
        tokio::spawn(async move {
            let answer = this.look_up(purpose).await;
            drop(turn);
            answer
        })
    }

    async fn look_up(&self, purpose: Purpose) -> Answer {
        let mut lookup = pin!((self.resolver)(self.name.clone(), purpose));
        let (answer, is_slow) = match timeout(SLOW_AFTER, &mut lookup).await {
            Ok(answer) => (answer, false),
            Err(_) => {
                self.report(format_args!("is slow: it takes over {} s", SLOW_AFTER.as_secs()));
                (lookup.await, true)
            }
        };
        let is_unknown = answer.as_ref().is_err_and(connect_errors::is_unknown_name);
        // A name server that fails says nothing about the name, so its last answer stays.
        if answer.is_ok() || is_unknown {
            self.known.lock().named = answer.as_ref().cloned().unwrap_or_default();
        }
        match &answer {
            Err(error) if !(is_unknown && purpose == Purpose::Probe) => {
                self.report(format_args!("has failed: {}", connect_errors::lookup_cause(error)));
            }
            Ok(_) | Err(_) if is_slow => {}
            Ok(_) | Err(_) => self.known.lock().lookup_problem = None,
        }
        answer
    }

    fn report(&self, what: fmt::Arguments<'_>) {
        let problem = format!("the lookup of the name {} {what}", self.name);
        self.throttle.warn(&problem, &problem);
        self.known.lock().lookup_problem = Some(problem);
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Address")
            .field("name", &self.name)
            .field("known", &self.known)
            .finish_non_exhaustive()
    }
}

async fn resolve(name: String, purpose: Purpose) -> Answer {
    let name = match purpose {
        Purpose::Dial => name,
        Purpose::Probe => connect_errors::absolute(&name).await?,
    };
    Ok(tokio::net::lookup_host(name).await?.collect())
}

const fn is_another_pod(error: &LinkError) -> bool {
    matches!(error, LinkError::Refused(Refusal::WrongPod { .. } | Refusal::OtherCluster { .. }, _))
}
