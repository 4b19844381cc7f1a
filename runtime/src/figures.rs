//! What monitoring is told: published by the event loop now and then, and read without asking it, so that a loop
//! that hangs is seen to.

use bytes::Bytes;
use kassa_contract::ledger::Origin;
use kassa_contract::status::{LinkStatus, Status};
use kassa_node::counts::Histogram;
use kassa_protocols::ids::PodId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

const MAIL_MAX: usize = 256;

/// The node's figures, and what it costs to run it.
#[derive(Clone, Debug, Default)]
pub struct Figures {
    pub node: kassa_node::Figures,
    pub status: Status,
    pub origin: Origin,
    pub links: Vec<LinkStatus>,
    /// How long the fsyncs of each store took.
    pub syncs: BTreeMap<&'static str, Histogram>,
    /// For how long the loop was at work, and not waiting for something to do.
    pub busy: Duration,
}

/// Where they are published.
#[derive(Debug, Default)]
pub struct Board {
    newest: Mutex<Option<(Instant, Arc<Figures>)>>,
    /// Of checkouts: how long an answer that the loop knows takes to reach the task of its client.
    pub answers: Mutex<Histogram>,
    mailbox: Mutex<Option<mpsc::Sender<(PodId, Bytes)>>>,
}

impl Board {
    /// What the operators' ports of other pods send to this one's, from now on.
    pub fn open_mailbox(&self) -> mpsc::Receiver<(PodId, Bytes)> {
        let (mailbox, mail) = mpsc::channel(MAIL_MAX);
        *self.mailbox.lock() = Some(mailbox);
        mail
    }

    pub(super) fn deliver_mail(&self, from: PodId, body: Bytes) {
        if let Some(mailbox) = &*self.mailbox.lock() {
            // Without room it is lost, as on a link that is down.
            let _ = mailbox.try_send((from, body));
        }
    }

    pub fn publish(&self, figures: Figures) {
        *self.newest.lock() = Some((Instant::now(), Arc::new(figures)));
    }

    /// The newest, and when they were; none before the loop has begun.
    #[must_use]
    pub fn newest(&self) -> Option<(Instant, Arc<Figures>)> {
        self.newest.lock().clone()
    }
}
