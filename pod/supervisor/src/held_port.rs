//! Keeps other programs from a child's port while the child does not listen there.
//!
//! The parent binds a socket to the port, and never listens, so connections are refused. Linux lets a server listen on that port
//! only while the parent's socket has `SO_REUSEADDR`. The parent sets that option when it starts the child, and clears it as soon
//! as the child listens. macOS has no such rule: see [`kassa_platform::CAN_HOLD_PORTS`].

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpSocket, TcpStream};

/// How often a starting child is checked for whether it listens.
const POLL: Duration = Duration::from_millis(10);

/// A port of loopback, which is held until the last clone is dropped.
#[derive(Clone, Debug)]
pub struct HeldPort {
    address: SocketAddr,
    socket: Arc<TcpSocket>,
}

impl HeldPort {
    /// # Errors
    /// If another program listens on the port, or holds it.
    pub fn take(port: u16) -> io::Result<Self> {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        // Only `listen` notices another holder for certain.
        drop(TcpListener::bind(address)?);
        let socket = TcpSocket::new_v4()?;
        // Without the option, the closed connections of an earlier run would be in the way.
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        let held = Self { address, socket: Arc::new(socket) };
        held.set_open(false);
        Ok(held)
    }

    /// Opens the port for a child that is about to start, until some program listens there.
    pub(crate) fn lend(&self) {
        self.set_open(true);
        let port = self.clone();
        tokio::spawn(async move {
            while port.socket.reuseaddr().unwrap_or(false) {
                if port.has_listener().await {
                    return port.set_open(false);
                }
                tokio::time::sleep(POLL).await;
            }
        });
    }

    /// Closes the port after its child has ended.
    ///
    /// # Errors
    /// If another program came before the child, in the moment in which the port was open.
    pub(crate) async fn reclaim(&self) -> anyhow::Result<()> {
        self.set_open(false);
        let port = self.address.port();
        anyhow::ensure!(
            !self.has_listener().await,
            "another program has taken port {port}, and must get no request that is meant for a pod\n\
             stop that program, or choose other ports with --http-port PORT"
        );
        Ok(())
    }

    pub(crate) fn set_open(&self, is_open: bool) {
        self.socket.set_reuseaddr(is_open).expect("every socket has this option");
    }

    async fn has_listener(&self) -> bool {
        TcpStream::connect(self.address).await.is_ok()
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_port_is_open_to_one_listener_for_each_start() {
        let address = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap().local_addr().unwrap();
        let port = HeldPort::take(address.port()).unwrap();
        assert!(TcpListener::bind(address).is_err() && HeldPort::take(address.port()).is_err());

        port.lend();
        port.reclaim().await.expect("the child has ended before it listened");
        assert!(TcpListener::bind(address).is_err());

        port.lend();
        let child = TcpListener::bind(address).unwrap();
        while port.socket.reuseaddr().unwrap() {
            tokio::task::yield_now().await;
        }
        drop(child);
        assert!(TcpListener::bind(address).is_err(), "a stopping child closes its listener before it ends");

        port.lend();
        let _other = TcpListener::bind(address).unwrap();
        assert!(port.reclaim().await.is_err());
    }
}
