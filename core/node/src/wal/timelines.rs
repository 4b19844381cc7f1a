//! Detects a disk that was rolled back to an earlier state, or copied. Each pod remembers the log position that every disk has
//! reached: see [`kassa_protocols::timeline`].
//!
//! A *run* is one life of a pod's process on a disk. Bundles carry the log position that the sender has synced in its run, and the
//! receiver stores that position in its next log record. So the check needs no extra sync or bundle. The list of runs changes
//! rarely, and is kept in a table.

use super::log::{LogError, Logged, Written, beside};
use crate::Bundles;
use crate::io::RoundBuffer;
use crate::io::message::Message;
use bytes::Bytes;
use kassa_protocols::ids::{DiskId, Module, PodId, Shard};
use kassa_protocols::tables::{Change, Disk};
use kassa_protocols::time::{Span, Time};
use kassa_protocols::timeline::{Conflict, Speaker, Timeline, Timelines};
use kassa_shop::machine::{decode, encode};
use std::collections::BTreeMap;

/// The shard id under which the payment store keeps the histories of all disks, at [`KEY`]. No real shard has this id.
pub const SHARD: Shard = beside(Module::Payment);
pub const KEY: &[u8] = b"timelines";

/// Peers report how far they have synced their logs, and this pod saves that with its next log record. If no record is written
/// for this long, the pod writes one just for that purpose.
const LOGGED_WITHIN: Span = Span::from_millis(500);

#[derive(Default)]
pub(crate) struct RollbackCheck {
    me: PodId,
    known: Timelines,
    /// Whether `known` has gained or lost a run (one life of a pod's process) since it was last written to the table.
    is_dirty: bool,
    /// Whether this pod's log and tables match each other. They may not if they were copied at different times.
    whole: bool,
    /// The pod whose disk was found to have two diverging histories, one known to this pod and one to a peer.
    forked: Option<PodId>,
    /// Since when a peer's reported log position has been waiting to be saved in this pod's log.
    unlogged: Option<Time>,
    now: Time,
    /// For each peer, the synced position of this pod's log that it was last told since it connected.
    told: BTreeMap<PodId, u64>,
}

impl RollbackCheck {
    pub fn new(me: PodId, own: Option<DiskId>, tables: &dyn Disk) -> Self {
        Self::stored(me, own, tables.get(SHARD, KEY))
    }

    fn stored(me: PodId, own: Option<DiskId>, stored: Option<Bytes>) -> Self {
        let mut known = stored.map(|stored| decode::<Timelines>(&stored)).unwrap_or_default();
        known.0.entry(me).or_insert_with(|| (own.unwrap_or_default(), Timeline::default()));
        Self { me, known, whole: true, ..Self::default() }
    }

    fn own(&mut self) -> &mut Timeline {
        &mut self.known.0.get_mut(&self.me).expect("it is there from the beginning").1
    }

    /// The history of each pod's disk, including this pod's, as far as this pod knows it.
    pub const fn known(&self) -> &Timelines {
        &self.known
    }
    pub const fn forked(&self) -> Option<PodId> {
        self.forked
    }
    pub const fn is_of_one_moment(&self) -> bool {
        self.whole
    }
    /// Whether the disk histories have changed, so that this round must write them to the table and wait for the write.
    pub(super) const fn is_dirty(&self) -> bool {
        self.is_dirty
    }

    /// Records in the history of this pod's disk that the process has started again. `id` identifies this start.
    pub fn begin_run(&mut self, id: u64) {
        self.own().begin(id);
        self.is_dirty = true;
    }

    /// Merges a peer's disk histories into this pod's. Skips this pod's own disk, and any disk that is not its pod's current one
    /// according to `disk_of`.
    pub fn learn(&mut self, theirs: &Timelines, disk_of: impl Fn(PodId) -> Option<DiskId>) {
        self.is_dirty |= self.known.learn(theirs, |pod, disk| pod != self.me && disk_of(pod) == Some(disk));
    }

    /// Checks a running peer's disk histories against this pod's. If they contradict each other about a disk, that disk was
    /// copied or rolled back, and its pod is recorded in `forked`.
    pub fn compare(&mut self, from: PodId, theirs: &Timelines) {
        let running = |pod| Speaker { pod, takes_part: true };
        if let Some(Conflict::Forked(pod)) = self.known.conflict(running(self.me), theirs, running(from)) {
            self.forked = Some(pod);
        }
    }

    /// Restores, from a replayed log record, how far each pod was known to have synced its own log.
    pub(super) fn recover(&mut self, reached: Vec<(PodId, u32, u64)>) {
        for (pod, run, position) in reached {
            self.handle_synced(pod, run, position);
        }
    }

    /// Checks after a replay that the log, the tables and the disk's recorded history are from the same moment. `newest` is the
    /// last log record, `last` is its position, and `written` has the stores' checkpoint positions.
    pub fn recovered(&mut self, newest: &Logged, written: Written, last: u64) {
        self.whole = self.own().found(last) && newest.goes_with(written, last);
    }

    /// Records that `pod` has synced its log up to `position`, in the life of its process that has the number `run`.
    pub fn handle_synced(&mut self, pod: PodId, run: u32, position: u64) {
        if let Some((_, timeline)) = self.known.0.get_mut(&pod) {
            timeline.reached(run, position);
            self.unlogged.get_or_insert(self.now);
        }
    }

    /// Forgets the history of a disk that was replaced.
    pub fn forget(&mut self, pod: PodId) {
        self.is_dirty |= self.known.0.remove(&pod).is_some();
    }

    /// Records the current time. Returns whether the round must write a log record, because the log position that a peer has
    /// reported has waited too long to be saved.
    pub fn is_overdue(&mut self, now: Time) -> bool {
        self.now = now;
        self.unlogged.is_some_and(|since| now.since(since) >= LOGGED_WITHIN)
    }

    /// For each pod, the number of its process's latest run and the log position that it has synced. The caller saves these in
    /// the next log record.
    pub fn reached(&mut self) -> Vec<(PodId, u32, u64)> {
        self.unlogged = None;
        let timelines = self.known.0.iter();
        timelines.map(|(&pod, (_, timeline))| (pod, timeline.last(), timeline.end())).collect()
    }

    /// The table write that saves the histories of all disks. `None` if no history has gained or lost a run since the last call.
    pub fn take_change(&mut self) -> Option<Change> {
        let is_dirty = std::mem::take(&mut self.is_dirty);
        is_dirty.then(|| (Bytes::from_static(KEY), Some(encode(&self.known))))
    }

    /// Sends the histories of all disks on a new link.
    pub fn link(&mut self, peer: PodId, out: &mut RoundBuffer) {
        self.told.remove(&peer);
        out.send_after_sync(peer, Message::Timelines(Box::new(self.known.clone())));
    }

    /// Records that this pod has synced its log up to `synced`. Adds that position to each bundle whose receiver has not been told
    /// yet.
    ///
    /// The receiver saves the position in its own log. A log record that has nothing else is not synced, and so causes no
    /// announcement in return. Otherwise two idle pods would announce and log each other's positions for ever.
    ///
    /// A link may break between two frames of a bundle, so the position goes before the messages that depend on it. The receiver
    /// ignores the position of a run that it does not know, so it is repeated after `Timelines`.
    pub fn tell(&mut self, synced: u64, bundles: &mut Bundles) {
        let own = self.own();
        let (run, position) = (own.last(), own.end().max(synced));
        own.reached(run, position);
        for (peer, messages) in bundles.iter_mut().filter(|(peer, _)| *peer != self.me) {
            let synced = Message::Synced { run, position };
            let timelines = messages.iter().rposition(|message| matches!(message, Message::Timelines(_)));
            timelines.into_iter().for_each(|at| messages.insert(at + 1, synced.clone()));
            if self.told.insert(*peer, position) != Some(position) && timelines != Some(0) {
                messages.insert(0, synced);
            }
        }
    }
}

/// Reads the disk histories of a stopped pod, and says whether its log and tables match. `stored` is the record under [`KEY`],
/// `newest` is the last log record with its position, and `written` has the stores' checkpoint positions.
///
/// # Errors
/// If the log record is of another version, or does not decode.
pub fn of_disk(
    pod: PodId,
    disk: DiskId,
    stored: Option<Bytes>,
    newest: Option<(u64, Bytes)>,
    written: Written,
) -> Result<(Timelines, bool), LogError> {
    let mut disks = RollbackCheck::stored(pod, Some(disk), stored);
    let (position, mut logged) = match newest {
        Some((position, record)) => (position, Logged::unpack(position, &record)?),
        None => Default::default(),
    };
    disks.recover(std::mem::take(&mut logged.reached));
    disks.recovered(&logged, written, position);
    Ok((disks.known, disks.whole))
}
