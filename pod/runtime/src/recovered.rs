//! Reads a pod's log back into its node, before the event loop starts.

use super::clock::Clock;
use super::split_brain;
use super::stores::Stores;
use kassa_contract::zone::Zone;
use kassa_node::Node;
use kassa_protocols::ids::{PodId, Replacement};
use kassa_protocols::tables::Disk;
use kassa_protocols::time::Time;
use kassa_protocols::timeline::Timelines;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Why a pod's logs could not be read back.
#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    #[error("{0}")]
    Log(String),
    #[error(
        "the pod's stores are of different moments, as if they had been copied while it ran: put all of them back from \
         one moment, if you can"
    )]
    Mixed,
}

/// A node that has read back what its stores hold.
pub struct Recovered {
    pub(super) node: Node,
    pub(super) me: PodId,
    pub(super) stores: Stores,
}

impl Recovered {
    /// Makes the node of `config` from what `stores` hold.
    ///
    /// # Errors
    /// If a log cannot be read or does not decode. The pod must not vote then.
    pub fn read(config: kassa_node::Config, mut stores: Stores, clock: &Clock) -> Result<Self, RecoverError> {
        let me = config.me;
        let tables: Arc<dyn Disk> = stores.tables.clone();
        let mut node = Node::new(config, &tables, clock.now());
        // Check first that log and tables match. If they were copied at different times, the log may lack records that the replay
        // needs.
        if let Some((position, newest)) = stores.records.last() {
            let is_whole = node.goes_with(*position, newest);
            if !is_whole.map_err(|error| RecoverError::Log(error.to_string()))? {
                return Err(RecoverError::Mixed);
            }
        }
        for (position, record) in std::mem::take(&mut stores.records) {
            node.recover(position, &record).map_err(|error| RecoverError::Log(error.to_string()))?;
        }
        node.recovered(clock.now());
        if !node.is_of_one_moment() {
            return Err(RecoverError::Mixed);
        }
        Ok(Self { node, me, stores })
    }

    /// The disk replacements that this pod knows of, and whether its own disk has been replaced.
    #[must_use]
    pub fn replaced(&self) -> (BTreeMap<PodId, Replacement>, bool) {
        (self.node.replaced_disks().clone(), self.node.is_replaced())
    }

    /// Returns the node without starting an event loop, for commands that only read a stopped pod's data.
    #[must_use]
    pub fn into_node(self) -> Node {
        self.node
    }

    /// The history of each pod's disk, as recorded on this pod: how far that pod wrote its log between one restart and the next.
    /// Pods compare these histories to detect a disk that was copied or rolled back.
    #[must_use]
    pub fn timelines(&self) -> Timelines {
        self.node.timelines().clone()
    }

    /// The other pods of the cluster, according to the data on this pod's disk.
    #[must_use]
    pub fn peers(&self) -> Vec<PodId> {
        self.node.peers()
    }

    /// The voters that this pod names in its roll call, according to the data on its disk.
    #[must_use]
    pub fn named_voters(&self) -> Vec<PodId> {
        self.node.named_voters()
    }

    /// Whether this pod has left its cluster, according to the data on its disk.
    #[must_use]
    pub fn has_left(&self) -> bool {
        split_brain::has_left(&self.node.status())
    }

    /// Sets the zone in which this pod runs.
    pub fn set_zone(&mut self, zone: Option<Zone>) {
        self.node.set_zone(zone);
    }

    /// Adds this start to the history of this pod's disk, merges the histories `heard` from the peers, and returns the result.
    ///
    /// Pods compare these histories to detect a disk that was rolled back. Call this once the peers have accepted this disk.
    pub fn take_part(&mut self, now: Time, heard: &Timelines) -> Timelines {
        self.node.take_part(now, heard);
        self.node.timelines().clone()
    }
}
