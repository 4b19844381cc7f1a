//! Stops a pod gracefully on TERM or INT. A second signal skips to the last step.
//!
//! 1. On Kubernetes, a pod that a scale-down removes keeps serving until its data has moved (`statefulset`).
//! 2. The pod hands over the shards that it leads, and keeps serving while load balancers learn that it is no longer ready.
//! 3. The pod keeps serving while a shard would lose its majority without it (`majority`), for `stop_hold_s` at most.
//! 4. The pod finishes the requests in progress, and exits with 0.

use super::majority::{self, Stopped};
use super::statefulset::StatefulSet;
use crate::operator::Cluster;
use anyhow::Context;
use kassa_runtime::Handle;
use kassa_terminal::fail::Exit;
use rustix::process::Signal;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

/// Once a stopping pod no longer has to wait for other pods, the process exits within this time, even if something hangs.
const STOP_MAX: Duration = Duration::from_millis(4_800);
/// The longest wait for other pods to take over the shards that this pod leads. It is enough for a round trip of 300 ms, and near
/// pods give up sooner. If the wait times out, the other pods elect new leaders once this pod is gone.
const HAND_OVER_MAX: Duration = Duration::from_secs(3);
/// How often a stopping pod checks whether a shard would still lose its majority of replicas without this pod.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Counts the stop signals that the process has received.
pub struct Signals(watch::Receiver<u32>);

impl Signals {
    /// Listens for TERM and INT. After a second signal, the process exits within [`STOP_MAX`].
    ///
    /// # Errors
    /// If a signal cannot be listened for.
    pub fn listen() -> anyhow::Result<Self> {
        let mut term = signal(SignalKind::terminate()).context("TERM cannot be listened for")?;
        let mut int = signal(SignalKind::interrupt()).context("INT cannot be listened for")?;
        // By default XFSZ kills the process silently when a file exceeds its size limit. With a handler, the write fails with a
        // useful error instead. The handler stays installed after its stream is dropped.
        let too_large = SignalKind::from_raw(Signal::XFSZ.as_raw());
        let _ = signal(too_large).context("XFSZ cannot be listened for")?;
        let (told, signals) = watch::channel(0);
        tokio::spawn(async move {
            for nth in [1, 2] {
                tokio::select! {
                    _ = term.recv() => {}
                    _ = int.recv() => {}
                }
                info!("{}", if nth == 1 { "stopping" } else { "stopping without delay" });
                told.send_replace(nth);
            }
            end_within(STOP_MAX);
            // Keep the sender alive, because `Signals::told` would mistake a closed channel for another signal.
            std::future::pending::<()>().await;
        });
        Ok(Self(signals))
    }

    /// Waits until the process has received `times` stop signals.
    pub async fn told(&self, times: u32) {
        // An error means that the runtime is ending.
        let _ = self.0.clone().wait_for(|told| *told >= times).await;
    }
}

/// Forces the process to exit after `most`.
fn end_within(most: Duration) {
    // A separate thread works even if the tokio runtime hangs.
    std::thread::spawn(move || {
        std::thread::sleep(most);
        // Every acknowledged write is on disk, so an abrupt exit is safe.
        warn!("stopping took too long; ending at once");
        kassa_terminal::log_queue::flush();
        std::process::exit(i32::from(Exit::Done.code()));
    });
}

/// The handles and settings for stopping a pod gracefully.
pub struct Stop<'a> {
    pub handle: &'a Handle,
    pub cluster: &'a Cluster,
    pub statefulset: Option<&'a StatefulSet>,
    /// How long to keep serving, so that load balancers learn of the stop (the key `stop_delay_s`).
    pub delay: Duration,
    /// The longest time to keep serving while a shard's majority depends on this pod (the key `stop_hold_s`).
    pub hold_max: Duration,
}

impl Stop<'_> {
    /// Waits until the pod may close its ports. From then on, a timer ends the process within [`STOP_MAX`].
    pub async fn leave(&self, signals: &Signals) {
        tokio::select! {
            free_since = self.wait_until_free() => end_within(STOP_MAX.saturating_sub(free_since.elapsed())),
            () = signals.told(2) => {}
        }
    }

    /// Waits for the pod's data to move if a scale-down removes the pod, hands over the shards that it leads, and waits until
    /// no majority depends on it. Returns the moment at which the pod became free to stop.
    async fn wait_until_free(&self) -> Instant {
        let has_left = self.move_data_away().await;
        let delay_ends = Instant::now() + self.delay;
        tokio::join!(self.hand_over(), sleep(self.delay));
        if has_left {
            return delay_ends;
        }
        let was_held = self.hold().await;
        // Check for a scale-down again, because the Kubernetes API server may have been unreachable the first time.
        self.move_data_away().await;
        if was_held || self.statefulset.is_some() { Instant::now() } else { delay_ends }
    }

    async fn move_data_away(&self) -> bool {
        match self.statefulset {
            Some(statefulset) => statefulset.move_data_away(self.handle).await,
            None => false,
        }
    }

    async fn hand_over(&self) {
        if timeout(HAND_OVER_MAX, self.handle.hand_over()).await != Ok(true) {
            warn!("not everything that this pod leads could be handed over");
        }
    }

    /// Delays the stop, for at most `hold_max`, while a shard would lose its majority of replicas without this pod. Returns
    /// whether the pod had to wait.
    async fn hold(&self) -> bool {
        if self.hold_max.is_zero() {
            return false;
        }
        let (began, hold_max_s) = (Instant::now(), self.hold_max.as_secs());
        let stopped = if self.statefulset.is_some() { Stopped::ComesBack } else { Stopped::OnPurpose };
        let (mut seen, mut said) = (None, None);
        while !self.statefulset.is_some_and(StatefulSet::is_paused)
            && let Some(why) = majority::depends_on_this_pod(self.handle, self.cluster, stopped).await
        {
            if began.elapsed() >= self.hold_max {
                warn!("this pod stops after {hold_max_s} s (`stop_hold_s`), though {why}");
                return true;
            }
            // Log a reason for waiting only when two checks in a row give it. Pods that are stopped together learn of each
            // other's stop with a delay, so the first reason may be outdated.
            if seen.as_ref() == Some(&why) && said != seen {
                warn!(
                    "this pod serves on for {hold_max_s} s at most, or until a second signal, because {why}"
                );
                said.clone_from(&seen);
            }
            seen = Some(why);
            sleep(LOOK_EVERY).await;
        }
        if said.is_some() {
            info!("no majority depends on this pod any longer");
        }
        seen.is_some()
    }
}
