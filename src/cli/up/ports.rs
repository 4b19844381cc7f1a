//! The ports of a local cluster.
//!
//! The user chooses the ports for shops. The ports for operators and for links between pods are at fixed offsets above those, and
//! move if they are taken.

use kassa_maintenance::data::layout::PODS_MAX;
use kassa_terminal::exit::say;
use kassa_terminal::fail::{self, Failure};
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::time::{Duration, Instant};

/// How far the usual ports for operators, and those for links, lie above the ports for shops.
const OPERATORS_ABOVE: u16 = 100;
const FABRIC_ABOVE: u16 = 200;
/// The step of the search for a free range of ports. A range must fit all pods and the console.
const STEP: usize = 20;
/// The most ranges of ports that are tried.
const PLACES_MAX: usize = 100;
/// How long to wait for a taken port, which may belong to a cluster that was killed a moment ago.
const PORT_WAIT: Duration = Duration::from_secs(2);
const POLL: Duration = Duration::from_millis(20);
/// The highest port of pod 0 that leaves room for all pods.
const FIRST_PORT_MAX: u16 = u16::MAX - PODS_MAX;

/// The ports of pod 0. Those of pod n are n higher.
#[derive(Clone, Copy, Debug)]
pub struct Ports {
    pub http: u16,
    pub operator: u16,
    pub fabric: u16,
}

/// The ports that the user has chosen.
#[derive(Clone, Copy, Debug)]
pub struct Chosen {
    http: u16,
    pods: u16,
    nginx: Option<u16>,
}

/// The console is just below the operators' port of the first pod.
pub const fn console_port(first_operator_port: u16) -> u16 {
    first_operator_port - 1
}

impl Chosen {
    /// # Errors
    /// If a port is out of range, or nginx and a pod would share a port.
    pub fn new(http: u16, pods: u16, nginx: Option<u16>) -> Result<Self, Failure> {
        if !(1..=FIRST_PORT_MAX).contains(&http) {
            return Err(fail::usage(format!(
                "--http-port {http}: choose one from 1 to {FIRST_PORT_MAX}, as the ports above it are used too"
            )));
        }
        let why = match nginx {
            Some(0) => "nginx cannot listen on port 0".to_owned(),
            Some(port) if (http..http + pods).contains(&port) => {
                format!("port {port} would be for nginx and for a pod")
            }
            Some(_) | None => return Ok(Self { http, pods, nginx }),
        };
        Err(fail::usage(format!("{why}\nchoose another with --nginx PORT")))
    }

    /// The ports that the cluster uses if none of them is taken.
    pub fn usual(&self) -> Ports {
        let above = |distance| self.http.saturating_add(distance).min(FIRST_PORT_MAX);
        Ports { http: self.http, operator: above(OPERATORS_ABOVE), fabric: above(FABRIC_ABOVE) }
    }

    /// Waits until the user's ports are free, and finds free ports for operators and for links.
    ///
    /// # Errors
    /// If a chosen port is taken, or no others are free.
    pub async fn complete(&self) -> Result<Ports, Failure> {
        let (until, usual) = (Instant::now() + PORT_WAIT, self.usual());
        let of_pods = (self.http..self.http + self.pods).map(|port| (port, "a pod"));
        for (port, whose) in of_pods.chain(self.nginx.map(|port| (port, "nginx"))) {
            require_free_by(until, port, whose).await?;
        }
        let mut ours: Vec<u16> = (self.http..self.http + PODS_MAX).chain(self.nginx).collect();
        let fabric = self.place("the links between pods", usual.fabric, 0, &ours, until).await?;
        ours.extend(fabric..fabric + PODS_MAX);
        let operator = self.place("operators", usual.operator, 1, &ours, until).await?;
        Ok(Ports { http: self.http, operator, fabric })
    }

    /// Finds a free range with a port for each pod, at `usual` if possible, and returns the port of pod 0. The `below` ports just
    /// before the range must be free too.
    async fn place(
        &self,
        whose: &str,
        usual: u16,
        below: u16,
        ours: &[u16],
        until: Instant,
    ) -> Result<u16, Failure> {
        let span = |first: u16, pods: u16| -> Range<u16> { first - below..first + pods };
        let mut obstacle = None;
        for port in span(usual, self.pods) {
            if ours.contains(&port) || !becomes_free(port, until).await {
                obstacle = Some(port);
                break;
            }
        }
        let Some(obstacle) = obstacle else { return Ok(usual) };
        let higher = (usual..=FIRST_PORT_MAX).step_by(STEP).skip(1);
        let lower = (OPERATORS_ABOVE..usual).rev().step_by(STEP);
        let has_room =
            |first: &u16| span(*first, PODS_MAX).all(|port| !ours.contains(&port) && is_free(port));
        let first = higher.chain(lower).take(PLACES_MAX).find(has_room).ok_or_else(|| {
            fail::impossible(format!(
                "port {obstacle}, for {whose}, is taken, and so are those near it\nchoose other ports with --http-port PORT"
            ))
        })?;
        say(&format!("port {obstacle} is taken, so the ports for {whose} begin at {first}"));
        Ok(first)
    }
}

/// Waits until the shops' port of a pod that `kassa scale` has added is free.
///
/// # Errors
/// If the port stays taken.
pub async fn require_free(port: u16) -> Result<(), Failure> {
    require_free_by(Instant::now() + PORT_WAIT, port, "a pod").await
}

async fn require_free_by(until: Instant, port: u16, whose: &str) -> Result<(), Failure> {
    if becomes_free(port, until).await {
        return Ok(());
    }
    Err(fail::impossible(format!(
        "port {port}, for {whose}, is taken\nstop what listens there, or choose other ports with --http-port PORT and --nginx PORT"
    )))
}

fn is_free(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

async fn becomes_free(port: u16, until: Instant) -> bool {
    while !is_free(port) {
        if Instant::now() >= until {
            return false;
        }
        tokio::time::sleep(POLL).await;
    }
    true
}
