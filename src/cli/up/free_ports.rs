//! Finds and reserves the ports of a cluster, for `kassa up --free-ports`.
//!
//! The ports form one block. A listener on the block's first port keeps other clusters out of the block, and ends with this
//! process. A pod that restarts has to find its ports free, so the search begins at ports that outgoing connections do not get by
//! default. Where the system allows it, each port is also held by a socket that does not listen. A pod can still listen on such a
//! port, but the kernel never gives the port to an outgoing connection.

use super::ports::Ports;
use kassa_maintenance::data::layout::PODS_MAX;
use kassa_platform::{CAN_HOLD_PORTS, FREE_PORT_MAX};
use kassa_terminal::fail::{self, Failure};
use std::io;
use std::net::{Ipv4Addr, TcpListener};
use tokio::net::TcpSocket;

/// A block has, in this order: the lock, nginx, the console, and the pods' ports for operators, for shops and for links.
const BLOCK_PORTS: u16 = 3 + 3 * PODS_MAX;
/// Servers usually have their fixed ports below this one.
const PORT_MIN: u16 = 32_768;

/// A block of ports, reserved until this value is dropped.
pub struct FreePorts {
    pub nginx: u16,
    pub ports: Ports,
    _lock: TcpListener,
    _held: Vec<TcpSocket>,
}

impl FreePorts {
    /// Takes the highest free block.
    pub fn reserve() -> Result<Self, Failure> {
        for first in (PORT_MIN..=FREE_PORT_MAX - BLOCK_PORTS).rev().step_by(BLOCK_PORTS.into()) {
            match Self::reserve_from(first) {
                Ok(reserved) => return Ok(reserved),
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
                Err(error) => {
                    return Err(fail::impossible(format!("--free-ports: cannot reserve ports: {error}")));
                }
            }
        }
        Err(fail::impossible(format!(
            "--free-ports: no {BLOCK_PORTS} ports in a row are free above {PORT_MIN}\nchoose ports with --http-port PORT"
        )))
    }

    fn reserve_from(first: u16) -> io::Result<Self> {
        let lock = TcpListener::bind((Ipv4Addr::LOCALHOST, first))?;
        let bound = (first + 1..first + BLOCK_PORTS).map(bind).collect::<io::Result<_>>()?;
        let held = if CAN_HOLD_PORTS { bound } else { Vec::new() };
        let operator = first + 3;
        let ports = Ports { operator, http: operator + PODS_MAX, fabric: operator + 2 * PODS_MAX };
        Ok(Self { nginx: first + 1, ports, _lock: lock, _held: held })
    }
}

fn bind(port: u16) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, port).into())?;
    Ok(socket)
}
