//! Names that resolve slowly, not at all, to a new address or to several; and links that keep breaking.

use super::super::address::{Call, Purpose};
use super::super::handshake::LinkError;
use super::super::init::{Attempt, NotFormed};
use super::*;
use parking_lot::Mutex;
use std::io;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use tokio::sync::watch;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Says {
    /// Lookups wait until the name server says something else.
    Nothing,
    Fails,
    NoSuchName,
    At(SocketAddr),
    AtBoth(SocketAddr, SocketAddr),
}

/// A name whose lookups the test answers.
struct Name {
    address: Arc<Address>,
    /// Each lookup listens to the sender that is here when the lookup begins.
    says: Arc<Mutex<watch::Sender<Says>>>,
    lookups: Arc<AtomicUsize>,
}

impl Name {
    /// The name's port is closed, so the address from which a peer has dialed is of no use.
    fn new(says: Says) -> Self {
        Self::with_port(1, says)
    }

    fn with_port(port: u16, says: Says) -> Self {
        let (says, lookups) = (Arc::new(Mutex::new(watch::Sender::new(says))), Arc::<AtomicUsize>::default());
        let (server, count) = (says.clone(), lookups.clone());
        let resolver = move |_, _| {
            count.fetch_add(1, Relaxed);
            Box::pin(answer(server.lock().subscribe())) as _
        };
        Self {
            address: Address::with_resolver(format!("kassa.test:{port}"), Box::new(resolver)),
            says,
            lookups,
        }
    }

    fn say(&self, says: Says) {
        self.says.lock().send_replace(says);
    }

    /// Answers the lookup that runs. Later ones hang.
    fn answer_once(&self, says: Says) {
        std::mem::replace(&mut *self.says.lock(), watch::Sender::new(Says::Nothing)).send_replace(says);
    }

    async fn dial(&self) -> Result<SocketAddr, LinkError> {
        static DIALS: AtomicUsize = AtomicUsize::new(1);
        let hello = hello(0, 1, DIALS.fetch_add(1, Relaxed) as u64);
        let dialed =
            self.address.dial(Call { peer: PodId(1), hello: &hello, tls: None, within: PATIENCE }).await?;
        Ok(dialed.stream.peer_addr()?)
    }
}

async fn answer(mut server: watch::Receiver<Says>) -> io::Result<Vec<SocketAddr>> {
    let says = *server.wait_for(|says| *says != Says::Nothing).await.map_err(io::Error::other)?;
    match says {
        Says::At(address) => Ok(vec![address]),
        Says::AtBoth(first, second) => Ok(vec![first, second]),
        Says::NoSuchName => Err(io::Error::other("Name or service not known")),
        Says::Nothing | Says::Fails => Err(io::Error::other("Temporary failure in name resolution")),
    }
}

async fn eventually(mut holds: impl AsyncFnMut() -> bool) {
    let looks = async {
        while !holds().await {
            tokio::time::sleep(TIMING.dial_min).await;
        }
    };
    tokio::time::timeout(PATIENCE, looks).await.expect("it holds in time");
}

/// Answers each hello with `theirs`, and counts the hellos.
fn welcome_all(listener: TcpListener, theirs: Arc<Mutex<Hello>>) -> Arc<AtomicUsize> {
    let hellos = Arc::<AtomicUsize>::default();
    let count = hellos.clone();
    listener.set_nonblocking(true).unwrap();
    let listener = tokio::net::TcpListener::from_std(listener).unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok((mut stream, ..)) = crate::handshake::hear(stream, None, PATIENCE).await else { continue };
            count.fetch_add(1, Relaxed);
            let welcome = Reply::Welcome(theirs.lock().clone());
            let _ = crate::handshake::answer(&mut *stream, &welcome, PATIENCE).await;
        }
    });
    hellos
}

fn run_pod(theirs: Hello) -> SocketAddr {
    let (listener, address) = listen();
    welcome_all(listener, Arc::new(theirs.into()));
    address
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_returns_without_a_name_server_and_the_lookups_are_reported_until_they_work() {
    for (says, problem) in [
        (Says::Nothing, "is slow: it takes over 1 s"),
        (Says::Fails, "has failed: Temporary failure in name resolution"),
    ] {
        let ((zero, zero_at), (one, one_at)) = (listen(), listen());
        let name = Name::new(Says::At(one_at));
        let mut zero = Pod::start_at(&None, TIMING, 0, zero, name.address.clone(), 64);
        let mut one = Pod::start(&None, 1, one, zero_at, 64);
        zero.wait_link(true);
        name.say(says);
        zero.links.peers[&PodId(1)].outgoing.reset(LinkError::Closed);
        zero.wait_link(false);
        zero.wait_link(true);
        zero.say("back");
        assert_eq!(one.next_messages(), ["back"]);
        let problem = Some(format!("the lookup of the name kassa.test:1 {problem}"));
        eventually(async || zero.links.lookup_problem(PodId(1)) == problem).await;
        name.say(Says::At(one_at));
        eventually(async || zero.links.lookup_problem(PodId(1)).is_none()).await;
    }
}

#[tokio::test]
async fn one_lookup_runs_at_a_time_and_its_late_answer_is_used() {
    let (name, one_at) = (Name::new(Says::Nothing), run_pod(hello(1, 1, 0)));
    for _ in 0..2 {
        assert_matches!(name.dial().await, Err(LinkError::NoAddress));
    }
    assert_eq!(name.lookups.load(Relaxed), 1);
    name.answer_once(Says::At(one_at));
    assert_eq!(name.dial().await.unwrap(), one_at);
}

/// A pod of the same cluster would take each dial for a new link, and drop the link that works.
#[tokio::test]
async fn an_address_that_another_pod_has_got_is_dialed_once_and_the_peer_is_found_by_its_name() {
    let other_cluster = Formed::new([(PodId(0), DiskId(90)), (PodId(1), DiskId(11))].into());
    for successor in [hello(2, 1, 0), Hello { formed: Some(other_cluster), ..hello(1, 1, 0) }] {
        let ((listener, old), theirs) = (listen(), Arc::new(Mutex::new(hello(1, 1, 0))));
        let (name, hellos) = (Name::new(Says::At(old)), welcome_all(listener, theirs.clone()));
        assert_eq!(name.dial().await.unwrap(), old);
        *theirs.lock() = successor;
        name.say(Says::Fails);
        for _ in 0..3 {
            name.dial().await.unwrap_err();
        }
        assert_eq!(hellos.load(Relaxed), 2);
        let new = run_pod(hello(1, 2, 0));
        name.say(Says::At(new));
        eventually(async || name.dial().await.ok() == Some(new)).await;
    }
}

#[tokio::test]
async fn a_pod_on_a_replaced_disk_at_the_old_address_does_not_hide_the_new_one() {
    let ((listener, old), theirs) = (listen(), Arc::new(Mutex::new(hello(1, 1, 0))));
    welcome_all(listener, theirs.clone());
    let name = Name::new(Says::At(old));
    assert_eq!(name.dial().await.unwrap(), old);
    theirs.lock().disk = DiskId(99);
    let new = run_pod(hello(1, 2, 0));
    name.say(Says::At(new));
    eventually(async || name.dial().await.ok() == Some(new)).await;
}

/// Accepts connections, and closes them at once. Returns its address, and the count of connections.
fn run_broken_forwarder() -> (SocketAddr, Arc<AtomicUsize>) {
    let ((listener, address), connections) = (listen(), Arc::<AtomicUsize>::default());
    let count = connections.clone();
    listener.set_nonblocking(true).unwrap();
    let listener = tokio::net::TcpListener::from_std(listener).unwrap();
    tokio::spawn(async move {
        while let Ok(_closed) = listener.accept().await {
            count.fetch_add(1, Relaxed);
        }
    });
    (address, connections)
}

#[tokio::test]
async fn a_failed_handshake_leads_to_the_next_address_which_then_comes_first() {
    let ((broken, connections), one_at) = (run_broken_forwarder(), run_pod(hello(1, 1, 0)));
    let name = Name::new(Says::AtBoth(broken, one_at));
    for _ in 0..2 {
        assert_eq!(name.dial().await.unwrap(), one_at);
    }
    assert_eq!(connections.load(Relaxed), 1);

    let name = Name::new(Says::AtBoth(broken, one_at));
    let call = Call { peer: PodId(1), hello: &hello(0, 1, 1), tls: None, within: PATIENCE };
    name.address.dial_by_name(call, Purpose::Dial).await.unwrap();
}

#[tokio::test]
async fn a_refusal_is_reported_rather_than_a_broken_connection() {
    let (broken, refusing) =
        (run_broken_forwarder().0, run_pod(Hello { disk: DiskId(99), ..hello(1, 1, 0) }));
    for says in [Says::AtBoth(broken, refusing), Says::AtBoth(refusing, broken)] {
        assert_matches!(Name::new(says).dial().await, Err(LinkError::Refused(..)), "{says:?}");
    }
}

/// Behind NAT, a peer's connections come from an address that leads to another pod.
#[tokio::test]
async fn where_the_peer_has_dialed_from_is_tried_only_if_it_does_not_answer_at_its_name() {
    let ((listener, one_at), theirs) = (listen(), Arc::new(Mutex::new(hello(1, 1, 0))));
    welcome_all(listener, theirs.clone());
    let (other, connections) = run_broken_forwarder();
    let name = Name::with_port(other.port(), Says::At(one_at));
    name.address.note_seen(other.ip());
    assert_eq!(name.dial().await.unwrap(), one_at);
    theirs.lock().takes_part = false;
    assert_matches!(name.dial().await, Err(LinkError::Starts));
    assert_eq!(connections.load(Relaxed), 0);
    theirs.lock().disk = DiskId(99);
    assert_matches!(name.dial().await, Err(LinkError::Refused(..)));
    assert_eq!(connections.load(Relaxed), 1);
}

#[tokio::test]
async fn the_last_good_address_is_kept_until_the_name_server_contradicts_it() {
    let ((listener, one_at), theirs) = (listen(), Arc::new(Mutex::new(hello(1, 1, 0))));
    welcome_all(listener, theirs.clone());
    let closed = "127.0.0.1:1".parse().unwrap();
    for (says, is_kept, problem) in [
        (Says::Fails, true, Some("Temporary failure in name resolution")),
        (Says::NoSuchName, false, Some("Name or service not known")),
        (Says::At(closed), false, None),
    ] {
        let name = Name::with_port(one_at.port(), Says::Fails);
        name.address.note_seen(one_at.ip());
        assert_eq!(name.dial().await.unwrap(), one_at);
        name.address.forget_seen();
        name.say(says);
        // This dial's lookup brings the answer. A link would make the address good again.
        theirs.lock().takes_part = false;
        assert_matches!(name.dial().await, Err(LinkError::Starts));
        theirs.lock().takes_part = true;
        assert_eq!(name.dial().await.is_ok(), is_kept, "{says:?}");
        let problem = problem.map(|it| format!("the lookup of the name {} has failed: {it}", name.address));
        assert_eq!(name.address.lookup_problem(), problem);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn where_the_peer_has_dialed_from_is_tried_until_that_connection_closes() {
    let ((zero, zero_at), (other, connections)) = (listen(), run_broken_forwarder());
    let name = Name::with_port(other.port(), Says::NoSuchName);
    let zero = Pod::start_at(&None, TIMING, 0, zero, name.address.clone(), 64);
    let dials = Raw::welcomed(zero_at, &hello(1, 1, 1));
    eventually(async || connections.load(Relaxed) > 2).await;
    drop(dials);
    let outgoing = &zero.links.peers[&PodId(1)].outgoing;
    eventually(async || outgoing.error().is_some_and(|error| error.contains("no address of it is known")))
        .await;
}

/// The peer's own connection stays open and silent, as it does when the peer's machine has disappeared.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn where_the_peer_has_dialed_from_is_not_remembered_beyond_a_link() {
    for peer_dials_first in [true, false] {
        let ((zero, zero_at), (one, one_at)) = (listen(), listen());
        let (other, connections) = run_broken_forwarder();
        let name = Name::with_port(other.port(), Says::At(one_at));
        let timing = Timing { handshake: PATIENCE, ..TIMING };
        let mut zero = Pod::start_at(&None, timing, 0, zero, name.address.clone(), 64);
        let dial = || Raw::welcomed(zero_at, &hello(1, 1, 1));
        let mut answers = Raw(one.accept().unwrap().0);
        let early = peer_dials_first.then(dial);
        answers.send(&Reply::Welcome(hello(1, 1, 1)));
        zero.wait_link(true);
        let _dials = early.unwrap_or_else(dial);
        drop((one, answers));
        eventually(async || zero.links.peers[&PodId(1)].outgoing.error().is_some()).await;
        assert_eq!(connections.load(Relaxed), 0, "{peer_dials_first}");
    }
}

/// Pod 0 is the only founder. Pod 1 may belong to an older cluster.
async fn init(one: &Name, within: Duration) -> Result<Formed, NotFormed> {
    let founder = Hello { formed: None, takes_part: false, ..hello(0, 1, 0) };
    let forming = Forming::new(founder, [PodId(0)].into(), 1, None);
    let attempt = Attempt::new(forming, [PodId(1)].into_iter(), Instant::now() + within);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let network = Network { peers: [(PodId(1), one.address.clone())].into(), tls: None, timing: TIMING };
    meet(&listener, attempt, network, |_| {}).await
}

#[tokio::test]
async fn only_a_lookup_of_the_same_call_proves_that_a_pod_is_stopped() {
    let closed = "127.0.0.1:1".parse().unwrap();
    let briefly = TIMING.handshake * 2;
    let name = Name::new(Says::At(closed));
    name.dial().await.unwrap_err();
    for says in [Says::AtBoth(run_broken_forwarder().0, closed), Says::Fails, Says::Nothing] {
        name.say(says);
        assert_matches!(init(&name, briefly).await, Err(NotFormed::Missing(_)), "{says:?}");
    }

    // The lookup of the last call still runs, and is answered during this call. The next lookup hangs.
    let lookups = name.lookups.load(Relaxed);
    let answers_late = async {
        tokio::task::yield_now().await;
        name.answer_once(Says::NoSuchName);
    };
    assert_matches!(tokio::join!(init(&name, briefly), answers_late).0, Err(NotFormed::Missing(_)));
    assert_eq!(name.lookups.load(Relaxed), lookups + 1);

    for says in [Says::NoSuchName, Says::At(closed)] {
        name.say(says);
        assert_matches!(init(&name, PATIENCE).await, Ok(_), "{says:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_whose_connections_keep_ending_is_reported() {
    let (zero, _) = listen();
    let zero = Pod::start(&None, 0, zero, run_pod(hello(1, 1, 0)), 1 << 16);
    eventually(async || zero.links.status(PodId(1)).keeps_breaking.is_some()).await;
}
