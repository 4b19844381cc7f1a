//! Tests a link that carries less than the pod sends.

use super::{Pod, TIMING, listen};
use crate::Timing;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

const STALL: Duration = Duration::from_secs(1);

/// Relays one connection to `target`, and returns the relay's address. For `slow_for`, it carries 640 KiB a second.
fn slow_relay(target: SocketAddr, slow_for: Duration) -> SocketAddr {
    let (listener, address) = listen();
    thread::spawn(move || {
        let (near, far) = (listener.accept()?.0, TcpStream::connect(target)?);
        let (began, mut chunk) = (Instant::now(), vec![0; 32 << 10]);
        thread::scope(|scope| {
            scope.spawn(|| io::copy(&mut &far, &mut &near));
            while began.elapsed() < slow_for {
                let read = (&near).read(&mut chunk)?;
                (&far).write_all(&chunk[..read])?;
                thread::sleep(Duration::from_millis(50));
            }
            io::copy(&mut &near, &mut &far)
        })
    });
    address
}

/// At the relay's rate, the socket does not become writable within `STALL`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_that_still_takes_bytes_is_not_cut() {
    let ((zero, zero_at), (one, one_at)) = (listen(), listen());
    let mut one = Pod::start(&None, 1, one, zero_at, 64);
    let impatient = Timing { stall: STALL, ..TIMING };
    let mut zero = Pod::start_with(&None, impatient, 0, zero, slow_relay(one_at, 3 * STALL), 64);
    zero.wait_link(true);
    let large = "x".repeat(8 << 20);
    zero.say(&large);
    assert!(one.next_messages() == [large]);
}
