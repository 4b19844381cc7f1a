//! Sets up the links between pods: their timing, their TLS, and how a starting pod says which peers it waits for.

use crate::config::Config;
use kassa_fabric::tls::{Files, Tls};
use kassa_fabric::{Room, Timing};
use kassa_runtime::Handle;
use kassa_terminal::fail::{self, Failure};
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

/// Loads the certificates of `[tls]`, if configured, and starts a task that reloads them.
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

/// Returns a callback that makes `/readyz` show what the starting pod is waiting for.
pub fn report(handle: &Handle) -> impl Fn(String) + Send + Sync + 'static {
    let handle = handle.clone();
    move |waits_for| handle.readiness().publish(vec![waits_for])
}
