//! How a pod's configuration has it speak to the others.

use crate::config::Config;
use kassa_contract::fail::{self, Failure};
use kassa_fabric::tls::{Files, Tls};
use kassa_fabric::{Room, Timing};
use std::sync::Arc;
use std::time::Duration;

pub fn timing(config: &Config, room: Room) -> Timing {
    Timing {
        dial_min: Duration::from_millis(20),
        dial_max: config.dial_max,
        handshake: config.handshake,
        stall: Duration::from_secs(2),
        room,
    }
}

/// The certificates of `[tls]`, if there is such a section; they are read again from now on.
pub fn tls(config: &Config) -> Result<Option<Arc<Tls>>, Failure> {
    let (Some(ca), Some(cert), Some(key)) = (&config.tls_ca, &config.tls_cert, &config.tls_key) else {
        return Ok(None);
    };
    let files = Files { ca: ca.clone(), cert: cert.clone(), key: key.clone() };
    let tls = Tls::open(files).map_err(|error| {
        fail::usage(format!("[tls] {error}\n`kassa certs --help` tells how to make certificates"))
    })?;
    let tls = Arc::new(tls);
    tokio::spawn(tls.clone().follow());
    Ok(Some(tls))
}
