//! Pods whose addresses change.

use super::super::address::Call;
use super::*;
use std::net::{IpAddr, Ipv4Addr};

/// This time is ample for making a link, and far shorter than the time-outs that would notice a dead address.
const SOON: Duration = Duration::from_secs(1);
const ELSEWHERE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pod_is_dialed_where_it_came_from_while_its_name_is_not_known() {
    let ((zero, zero_at), (one, one_at)) = (listen(), listen());
    let unknown = format!("kassa-1.invalid:{}", one_at.port());
    let mut zero = Pod::start(&None, 0, zero, unknown, 64);
    let mut one = Pod::start(&None, 1, one, zero_at, 64);
    zero.wait_link(true);
    zero.say("found");
    assert_eq!(one.next_messages(), ["found"]);
}

/// The old connection stays open and silent, as it does when the peer's machine has disappeared.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_link_to_a_pod_that_was_started_elsewhere_is_given_up_at_once() {
    let ((zero, zero_at), (one, one_at)) = (listen(), listen());
    let mut zero = Pod::start(&None, 0, zero, one_at, 64);
    let welcome = |boot| {
        let mut raw = Raw(one.accept().unwrap().0);
        raw.0.read_exact(&mut [0; HEADER_BYTES]).unwrap();
        raw.send(&Reply::Welcome(hello(1, boot, 1)));
        raw
    };
    let _silent = welcome(1);
    zero.wait_link(true);
    let began = Instant::now();
    let _dials = Raw::welcomed(zero_at, &hello(1, 2, 1));
    zero.wait_link(false);
    let _answers = welcome(2);
    zero.wait_link(true);
    assert!(began.elapsed() < SOON, "{:?}", began.elapsed());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_address_where_nobody_answers_holds_up_none_that_does() {
    let (listener, address) = listen();
    let _one = Pod::start(&None, 1, listener, "127.0.0.1:1", 64);
    // Imitate a machine that is off: fill a listener's accept queue, so that the kernel drops further connection attempts.
    let deaf = tokio::net::TcpSocket::new_v4().unwrap();
    deaf.bind((ELSEWHERE, address.port()).into()).unwrap();
    let deaf = deaf.listen(0).unwrap();
    let _queued = TcpStream::connect(deaf.local_addr().unwrap()).unwrap();
    let began = Instant::now();
    let peer = Address::new(deaf.local_addr().unwrap().to_string());
    peer.note_seen(address.ip());
    let call = Call { peer: PodId(1), hello: &hello(0, 1, 1), tls: None, within: PATIENCE };
    assert_eq!(peer.dial(call).await.unwrap().stream.peer_addr().unwrap(), address);
    assert!(began.elapsed() < SOON, "{:?}", began.elapsed());
}
