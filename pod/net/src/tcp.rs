//! TCP sockets that work with IPv4, IPv6 or both.

use crate::connect_errors;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use rustix::net::sockopt::set_ipv6_v6only;
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::timeout;
use tracing::info;

/// How many connections the kernel queues until they are accepted. The value is the most that Linux allows by default, because a
/// client that finds the queue full tries again only after a second.
const BACKLOG: u32 = 4_096;
/// How long a connection attempt runs before the next address is tried in parallel. This is the minimum that RFC 8305
/// recommends.
const ATTEMPT_DELAY: Duration = Duration::from_millis(100);

/// Listens on `address`. `[::]` means all addresses of the machine, IPv4 as well as IPv6, whatever the system's default is. On a
/// machine without IPv6, `[::]` means all IPv4 addresses.
///
/// # Errors
/// If the address is in use, or does not belong to this machine.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    listen_with(address, if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() })
}

/// Implements [`listen`]. `socket` is the result of creating an IPv4 or IPv6 socket to match `address`. Tests pass an error here
/// to imitate a machine without IPv6.
fn listen_with(address: SocketAddr, socket: io::Result<TcpSocket>) -> io::Result<TcpListener> {
    if !(address.is_ipv6() && address.ip().is_unspecified()) {
        return bind(socket?, address);
    }
    let dual_stack = socket.and_then(|socket| {
        set_ipv6_v6only(&socket, false)?;
        bind(socket, address)
    });
    match dual_stack {
        // Kernels and sandboxes report missing IPv6 with many different errors, so fall back to IPv4 unless the port is taken. If
        // missing IPv6 was not the cause, the IPv4 attempt fails too, and returns its error.
        Err(error) if error.kind() != ErrorKind::AddrInUse => {
            let listener = bind(TcpSocket::new_v4()?, (Ipv4Addr::UNSPECIFIED, address.port()).into())?;
            info!("{address} takes only IPv4, since IPv6 is not available here: {error}");
            Ok(listener)
        }
        bound => bound,
    }
}

fn bind(socket: TcpSocket, address: SocketAddr) -> io::Result<TcpListener> {
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Connects to the address that accepts first, using Happy Eyeballs (RFC 8305). The attempts overlap and alternate between IPv6
/// and IPv4, so an address that does not answer costs little time. `within` is the time-out for each address.
///
/// Also returns the address, since a socket no longer tells it once the connection is reset.
///
/// # Errors
/// If no address accepts in time. The error is from the attempt that leaves the most doubt whether a server runs.
pub async fn connect_to_any(
    addresses: Vec<SocketAddr>,
    within: Duration,
) -> io::Result<(TcpStream, SocketAddr)> {
    let attempt = async |address: SocketAddr| {
        let connected = timeout(within, TcpStream::connect(address)).await;
        let stream =
            connected.unwrap_or_else(|_| Err(io::Error::new(ErrorKind::TimedOut, "nobody is there")));
        stream.map(|stream| (stream, address))
    };
    let mut untried = alternate_families(addresses).into_iter();
    let mut attempts = FuturesUnordered::new();
    let mut error = io::Error::new(ErrorKind::NotFound, "its name has no address");
    loop {
        attempts.extend(untried.next().map(attempt));
        match timeout(ATTEMPT_DELAY, attempts.next()).await {
            Ok(Some(Ok(connected))) => return Ok(connected),
            Ok(Some(Err(failed))) => error = std::cmp::max_by_key(error, failed, connect_errors::doubt),
            Ok(None) => return Err(error),
            Err(_still_pending) => {}
        }
    }
}

/// Reorders the addresses so that IPv6 and IPv4 take turns. The first address stays first, and the addresses of each IP version
/// keep their order.
fn alternate_families(addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let mut counts = [0_usize; 2];
    let mut ranked = Vec::new();
    for address in addresses {
        let count = &mut counts[usize::from(address.is_ipv6())];
        *count += 1;
        ranked.push((*count, address));
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, address)| address).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::io::Errno;

    fn address(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    async fn takes_ipv4(listener: &TcpListener) -> bool {
        TcpStream::connect((Ipv4Addr::LOCALHOST, listener.local_addr().unwrap().port())).await.is_ok()
    }

    #[tokio::test]
    async fn the_wildcard_takes_ipv4_where_sockets_begin_as_ipv6_only() {
        let socket = TcpSocket::new_v6().inspect(|socket| set_ipv6_v6only(socket, true).unwrap());
        let listener = listen_with(address("[::]:0"), socket).unwrap();
        assert!(takes_ipv4(&listener).await);
        let taken = listen(listener.local_addr().unwrap()).unwrap_err();
        assert_eq!(taken.kind(), ErrorKind::AddrInUse);
    }

    #[tokio::test]
    async fn without_ipv6_only_the_wildcard_falls_back_to_ipv4() {
        let no_ipv6 = || Err(Errno::AFNOSUPPORT.into());
        assert!(takes_ipv4(&listen_with(address("[::]:0"), no_ipv6()).unwrap()).await);
        assert!(listen_with(address("[::1]:0"), no_ipv6()).is_err(), "loopback must not become public");
    }

    #[tokio::test]
    async fn addresses_that_hang_or_refuse_do_not_keep_a_later_one_from_being_tried() {
        let socket = || {
            let socket = TcpSocket::new_v4().unwrap();
            socket.bind(address("127.0.0.1:0")).unwrap();
            socket
        };
        let (hanging, refusing, good) = (socket().listen(0).unwrap(), socket(), socket().listen(8).unwrap());
        let addresses = [hanging.local_addr(), refusing.local_addr(), good.local_addr()].map(Result::unwrap);
        // Fill the accept queue of `hanging` with one connection. The kernel then ignores further attempts to connect, like a
        // machine that is off.
        let _queued = TcpStream::connect(addresses[0]).await.unwrap();
        let (stream, at) = connect_to_any(addresses.into(), Duration::MAX).await.unwrap();
        assert_eq!([stream.peer_addr().unwrap(), at], [addresses[2]; 2]);
        let error = connect_to_any(vec![addresses[1]], Duration::MAX).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ConnectionRefused);
        let error = connect_to_any(addresses[..2].into(), ATTEMPT_DELAY / 2).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::TimedOut, "a later refusal does not speak for a silent address");
    }

    #[test]
    fn families_take_turns() {
        let [a, b, c, x, y] = ["[::1]:1", "[::1]:2", "[::1]:3", "127.0.0.1:1", "127.0.0.1:2"].map(address);
        assert_eq!(alternate_families(vec![a, b, c, x, y]), [a, x, b, y, c]);
    }
}
