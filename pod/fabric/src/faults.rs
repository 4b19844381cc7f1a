//! Injects faults into links, below the protocols: a link can be cut or delayed.
//!
//! Data on a cut link waits, as it does when a network drops packets. If the cut outlasts the link's time-out for stalled
//! writes, the link is reset. Otherwise the link continues where it was. No new link to a peer can be made while either
//! direction is cut.

use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::PodId;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::watch;

/// The faults of the links to and from one peer. The default has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkFault {
    /// Nothing from this pod reaches the peer.
    pub cut_out: bool,
    /// Nothing from the peer is heard.
    pub cut_in: bool,
    /// Sent data is delayed by between one and two times this duration.
    pub delay: Duration,
}

impl LinkFault {
    /// Whether an injected fault cuts or delays outgoing data, which must then be queued instead of written at once.
    #[must_use]
    pub const fn holds_back(&self) -> bool {
        self.cut_out || !self.delay.is_zero()
    }

    /// Whether both directions work.
    #[must_use]
    pub const fn lets_talk(&self) -> bool {
        !self.cut_out && !self.cut_in
    }
}

/// The current faults of all of a pod's links.
#[derive(Debug)]
pub struct Faults(BTreeMap<PodId, watch::Sender<LinkFault>>);

impl Faults {
    /// Creates the state for the links with `peers`, without any faults.
    pub fn none(peers: impl IntoIterator<Item = PodId>) -> Self {
        Self(peers.into_iter().map(|peer| (peer, watch::Sender::default())).collect_tree())
    }

    /// Changes the faults of the links with `peer`. Returns `false` if there is no such peer.
    pub fn change(&self, peer: PodId, change: impl FnOnce(&mut LinkFault)) -> bool {
        self.0.get(&peer).map(|fault| fault.send_modify(change)).is_some()
    }

    pub fn heal(&self) {
        for fault in self.0.values() {
            fault.send_replace(LinkFault::default());
        }
    }

    /// Watches the faults of the links with `peer`.
    pub(super) fn of(&self, peer: PodId) -> watch::Receiver<LinkFault> {
        self.0.get(&peer).expect("each link belongs to a configured peer").subscribe()
    }
}

/// Waits until the link's faults satisfy `wanted`.
pub(super) async fn until(fault: &mut watch::Receiver<LinkFault>, wanted: impl Fn(&LinkFault) -> bool) {
    if fault.wait_for(|fault| wanted(fault)).await.is_err() {
        // The sender is gone, so the pod's links are shutting down. Wait until this task is aborted.
        std::future::pending::<()>().await;
    }
}
