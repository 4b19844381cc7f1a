//! What a run did.

/// What a run did, so that one that does nothing is noticed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub events: u64,
    pub frames: u64,
    pub faults: u64,
    pub starts: u64,
    /// Copies of shards whose last part was sent, and links reset for having too much queued.
    pub copies: u64,
    pub overflows: u64,
    /// How often a follower has gone quiet.
    pub quieted: u64,
    /// Reads that a quorum of replicas has settled, but for those of lives that ended in a crash.
    pub reads_settled: u64,
    /// Disks refused for being older than what they had told.
    pub refused_disks: u32,
    /// Pods that have left, or were not there at first.
    pub left: u32,
    /// Disks lost, and joined anew.
    pub lost_disks: u32,
    pub replaced_disks: u32,
    /// Events that were read from the feed, and audits that passed.
    pub feed_events: u64,
    pub audits: u64,
    /// Restores that found the books of their time, and what a trim has dropped.
    pub restores: u64,
    pub trimmed_bytes: u64,
    /// Whether the cluster ended at a higher level than it formed at.
    pub is_upgraded: bool,
    /// A fold of all events and their times, and of all answers: two runs of one seed have the same, also before and
    /// after a change that is to change nothing.
    pub trace: u64,
}

impl Counts {
    /// Takes an event or an answer into the trace.
    pub const fn fold(&mut self, what: u64) {
        self.trace = self.trace.rotate_left(5) ^ what;
    }
}
