//! Where a peer is: its name in the configuration, and the IP addresses that this pod knows for it.
//!
//! A link needs no name server while a known address works. So a dial begins at once, and a lookup runs beside it. The lookup
//! has no time limit, and later dials use its answer.
//!
//! A hello at a wrong address does harm. Another pod of this cluster takes it for a new link, and drops the one that works. A
//! young cluster takes it for proof that it is a second cluster. So the name comes first, and other addresses are soon forgotten.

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
use tokio::net::TcpStream;
use tokio::sync::OwnedMutexGuard;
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
    throttle: LogThrottle,
}

#[derive(Debug, Default)]
struct Known {
    /// The name server's last answer.
    named: Vec<SocketAddr>,
    /// Where the peer has just dialed this pod from. DNS may take half a minute to learn a new pod's name. Behind NAT, this is
    /// not the peer's address.
    seen: Option<SocketAddr>,
    /// Where the last handshake has succeeded, unless the name server has contradicted that since.
    good: Option<SocketAddr>,
    /// What is wrong with the lookups, if the latest is slow or has failed.
    lookup_problem: Option<String>,
}

impl Known {
    fn note_answer(&mut self, named: Vec<SocketAddr>) {
        self.good.take_if(|good| !named.contains(good));
        self.named = named;
    }

    /// Forgets an address at which another pod has answered.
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
        let (lookup, known, throttle) = Default::default();
        Arc::new(Self { name, resolver, lookup, known, throttle })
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
    }

    pub(crate) fn forget_seen(&self) {
        self.known.lock().seen = None;
    }

    /// Dials the name's last answer, then where the peer has just dialed from, and then the last good address, until the peer
    /// answers. Waits for a lookup only if there is neither a last answer nor a good address, and only briefly.
    ///
    /// # Errors
    /// The error at the addresses of the name, if it has any. A remembered address may belong to anybody by now.
    pub(crate) async fn dial(self: &Arc<Self>, call: Call<'_>) -> Result<Dialed, LinkError> {
        self.look_up_beside();
        if matches!(&*self.known.lock(), Known { named, good: None, .. } if named.is_empty()) {
            drop(timeout(SLOW_AFTER, self.lookup.lock()).await);
        }
        let named = self.known.lock().named.clone();
        let mut failure = match self.attempt(named.clone(), call).await {
            Err(error) if !ends_dial(&error, call) => error,
            ended => return ended,
        };
        let remembered = {
            let known = self.known.lock();
            [known.seen, known.good.filter(|good| known.seen != Some(*good))]
        };
        for at in remembered.into_iter().flatten().filter(|at| !named.contains(at)) {
            match self.attempt(vec![at], call).await {
                Err(error) if ends_dial(&error, call) => return Err(error),
                Err(error) if named.is_empty() && !is_another_pod(&error) => failure = error,
                Err(_) => {}
                Ok(dialed) => return Ok(dialed),
            }
        }
        Err(failure)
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

    /// Shakes hands at the first of `addresses` that accepts a connection. If that handshake fails, goes on with the others.
    async fn attempt(&self, mut addresses: Vec<SocketAddr>, call: Call<'_>) -> Result<Dialed, LinkError> {
        let good = self.known.lock().good;
        addresses.sort_by_key(|at| Some(*at) != good);
        let mut failure = None;
        while !addresses.is_empty() {
            let (stream, at) = match kassa_net::connect_to_any(addresses.clone(), CONNECT_MAX).await {
                Ok(connected) => connected,
                // A failed handshake outranks this error, which could make the name look vacant.
                Err(error) => return Err(failure.unwrap_or_else(|| error.into())),
            };
            match self.shake_hands(stream, at, call).await {
                // A broken connection says less than an earlier address's refusal.
                Err(error @ (LinkError::Io(_) | LinkError::Closed | LinkError::Silent(_))) => {
                    failure = failure.or(Some(error));
                }
                Err(error) if !ends_dial(&error, call) => failure = Some(error),
                ended => return ended,
            }
            addresses.retain(|other| *other != at);
        }
        Err(failure.unwrap_or(LinkError::NoAddress))
    }

    async fn shake_hands(
        &self,
        stream: TcpStream,
        at: SocketAddr,
        call: Call<'_>,
    ) -> Result<Dialed, LinkError> {
        let Call { peer, hello, tls, within } = call;
        let introduced = timeout(within, handshake::introduce(stream, peer, hello, tls)).await;
        match introduced.unwrap_or(Err(LinkError::Silent(within))) {
            // A peer that is still starting only exchanges hellos, and then closes the connection. That is no link.
            Ok(dialed) if hello.takes_part && !dialed.theirs.takes_part => Err(LinkError::Starts),
            Ok(dialed) => {
                self.known.lock().good = Some(at);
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

    /// Begins a lookup, unless one is running.
    fn look_up_beside(self: &Arc<Self>) {
        if let Ok(literal) = self.name.parse() {
            self.known.lock().note_answer(vec![literal]);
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
            self.known.lock().note_answer(answer.as_ref().cloned().unwrap_or_default());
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

/// Whether no further address is tried: the peer has answered that it is starting, or this pod must stop.
fn ends_dial(error: &LinkError, call: Call<'_>) -> bool {
    matches!(error, LinkError::Starts)
        || matches!(error, LinkError::Refused(why, _) if why.stops(call.hello.pod))
}

const fn is_another_pod(error: &LinkError) -> bool {
    matches!(error, LinkError::Refused(Refusal::WrongPod { .. } | Refusal::OtherCluster { .. }, _))
}
