//! The pod's metrics. The event loop publishes them periodically, and readers never wait for the loop. So monitoring still
//! answers, and shows the problem, when the loop hangs.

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

/// The node's metrics, with those of the disk, the links and the event loop.
#[derive(Clone, Debug, Default)]
pub struct PodMetrics {
    pub node: kassa_node::NodeMetrics,
    pub status: Status,
    pub origin: Origin,
    pub links: Vec<LinkStatus>,
    /// How long the fsyncs of each store took.
    pub syncs: BTreeMap<&'static str, Histogram>,
    /// The total time that the loop has spent working instead of waiting.
    pub busy: Duration,
}

/// What the event loop shares with the operators' port: the latest metrics, and messages from other pods.
#[derive(Debug, Default)]
pub struct Board {
    newest: Mutex<Option<(Instant, Arc<PodMetrics>)>>,
    /// How long the answer to a checkout takes from the event loop to the task that serves the client.
    pub answers: Mutex<Histogram>,
    mailbox: Mutex<Option<mpsc::Sender<(PodId, Bytes)>>>,
}

impl Board {
    /// Starts receiving the messages that the operators' ports of other pods send to this pod.
    pub fn open_mailbox(&self) -> mpsc::Receiver<(PodId, Bytes)> {
        let (mailbox, mail) = mpsc::channel(MAIL_MAX);
        *self.mailbox.lock() = Some(mailbox);
        mail
    }

    pub(super) fn deliver_mail(&self, from: PodId, body: Bytes) {
        if let Some(mailbox) = &*self.mailbox.lock() {
            // If the mailbox is full, the message is lost, as on a link that is down.
            let _ = mailbox.try_send((from, body));
        }
    }

    pub fn publish(&self, metrics: PodMetrics) {
        *self.newest.lock() = Some((Instant::now(), Arc::new(metrics)));
    }

    /// The latest metrics, and when they were published. `None` until the loop has started.
    #[must_use]
    pub fn newest(&self) -> Option<(Instant, Arc<PodMetrics>)> {
        self.newest.lock().clone()
    }
}
