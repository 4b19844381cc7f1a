//! Sets up the check of access tokens from the pod's configuration.

use crate::config::Config;
use kassa_api::access::Gate;
use kassa_terminal::fail::{self, Failure};

/// Builds the gate that checks tokens on the shops' port and the operators' port, and starts a task that reloads the token files.
pub fn gate(config: &Config) -> Result<Gate, Failure> {
    let Some(dir) = &config.tokens else { return Ok(Gate::OPEN) };
    let gate = Gate::locked(dir).map_err(|why| {
        fail::usage(format!("[api] tokens: {why}\n`kassa token --help` tells how to make tokens"))
    })?;
    tokio::spawn(gate.clone().follow());
    Ok(gate)
}
