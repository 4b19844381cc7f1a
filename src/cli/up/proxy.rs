//! The nginx of a local cluster: its port, the pods that it lists, and its process.
//!
//! nginx is never reloaded, since a reload closes the connections of clients. So its list of pods is fixed at the start. nginx
//! sends orders and tokens to whatever listens on a listed port, so `kassa up` [holds](HeldPort) each of these ports. A pod that
//! is not listed gets its work from the other pods.

use super::nginx::{Front, Nginx};
use super::{NGINX_BELOW, UpArgs};
use anyhow::Context;
use kassa_platform::CAN_HOLD_PORTS;
use kassa_server::config::Config;
use kassa_supervisor::children::Spec;
use kassa_supervisor::held_port::HeldPort;
use kassa_supervisor::prepared::PreparedFront;
use kassa_terminal::fail;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use tokio::sync::watch;

pub struct Proxy {
    nginx: Nginx,
    pub port: u16,
}

impl Proxy {
    /// Finds nginx, which is to listen on `reserved_port`, if there is one. A missing nginx is an error only if `--nginx` was given.
    pub fn find(args: &UpArgs, reserved_port: Option<u16>) -> anyhow::Result<Option<Self>> {
        match (Nginx::find(), args.nginx) {
            (Some(nginx), port) => {
                let usual = args.http_port.saturating_sub(NGINX_BELOW);
                Ok(Some(Self { nginx, port: reserved_port.or(port).unwrap_or(usual) }))
            }
            (None, Some(port)) => Err(fail::usage(format!(
                "--nginx {port}: there is no nginx on the PATH\n{}",
                Nginx::advice()
            ))
            .into()),
            (None, None) => Ok(None),
        }
    }

    /// Holds the ports of the pods that nginx is to list, and writes its configuration. `pods` are all possible pods, whose ports
    /// count from `first_port`. `starting` has the numbers of those that start now.
    pub fn prepare(
        &self,
        data: &Path,
        config: &Config,
        pods: &mut [Spec],
        first_port: u16,
        starting: &[u8],
    ) -> anyhow::Result<PreparedFront> {
        let mut listed = Vec::new();
        for (number, pod) in (0..).zip(pods.iter_mut()) {
            let (port, starts) = (first_port + u16::from(number), starting.contains(&number));
            let is_listed = if port == self.port {
                false
            } else if !CAN_HOLD_PORTS {
                // These pods never leave.
                usize::from(number) < config.replicas
            } else if starts {
                pod.port = Some(HeldPort::take(port).with_context(|| format!("port {port}, for a pod"))?);
                true
            } else {
                // A later pod is worth a port only if leaders are spread. Otherwise the first pods get all requests anyway.
                pod.port = (!config.gathered).then(|| HeldPort::take(port).ok()).flatten();
                pod.port.is_some()
            };
            listed.extend(is_listed.then_some(port));
        }
        let front = front(data, self.port, &listed, config.gathered);
        front.write()?;
        Ok(PreparedFront { port: self.port, spec: self.spec(&front, &pods[0].program) })
    }

    fn spec(&self, front: &Front, this: &Path) -> Spec {
        let mut arguments =
            vec!["run-with-parent".to_owned(), std::process::id().to_string(), "--".to_owned()];
        arguments.extend(self.nginx.command(front));
        Spec {
            name: "nginx".into(),
            program: this.to_owned(),
            arguments,
            changing_argument: watch::Sender::default(),
            port: None,
            log: front.error_log.clone().into(),
            config: None,
            pid_file: None,
            restart: true,
            must_start: true,
            hears: false,
        }
    }
}

/// The settings of an nginx in front of the local pods on `http_ports`, with its files under the data directory.
#[must_use]
pub fn front(data: &Path, port: u16, http_ports: &[u16], gathered: bool) -> Front {
    let local = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let pods: Vec<SocketAddr> = http_ports.iter().map(|&port| local(port)).collect();
    let front = Front::local(data.join("nginx"), local(port), &pods);
    if gathered { Front { ordered: true, absent_s: None, ..front } } else { front }
}
