//! The statistics of one run.

/// Counts the activity of a run, so that tests notice a run that exercises nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub events: u64,
    pub frames: u64,
    pub faults: u64,
    pub starts: u64,
    /// Crashes of a pod that had two or more rounds waiting for a sync.
    pub unsynced_crashes: u64,
    /// Snapshots whose last part was sent. `overflows` counts the links that were reset because their queue
    /// was full.
    pub copies: u64,
    pub overflows: u64,
    /// How often a follower of an idle shard agreed to do without heartbeats.
    pub quieted: u64,
    /// Reads that a quorum of replicas answered, counted since each pod's last start.
    pub reads_settled: u64,
    /// Disks that were refused at a start because peers recognized them as old copies.
    pub refused_disks: u32,
    /// Pods that have left, or were not there at first.
    pub left: u32,
    /// Disks that were lost. `replaced_disks` counts the new disks that joined.
    pub lost_disks: u32,
    pub replaced_disks: u32,
    /// Zones whose disks were all destroyed, and how many of them while a membership was joint.
    pub lost_zones: u64,
    pub zones_lost_in_moves: u64,
    /// Recoveries of a majority while a pod stayed away.
    pub absences: u64,
    /// Runs that ended with a sale while a zone was down.
    pub sales_without_a_zone: u64,
    /// Events that were read from the feed, and audits that passed.
    pub feed_events: u64,
    pub audits: u64,
    /// Restores of the backup that gave the expected accounts and orders.
    pub restores: u64,
    pub trimmed_bytes: u64,
    /// Whether the cluster ended at a higher level than it formed at.
    pub is_upgraded: bool,
    /// A hash of the times of all events, and of all answers to clients. Two runs of one seed have the same
    /// trace, and a refactoring must not change it.
    pub trace: u64,
}

impl Counts {
    /// Mixes an event or an answer into the trace.
    pub const fn fold(&mut self, what: u64) {
        self.trace = self.trace.rotate_left(5) ^ what;
    }
}
