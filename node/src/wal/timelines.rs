//! Notices a disk that was rolled back to an earlier state, or copied. Each pod remembers how far all disks have come: see
//! [`kassa_protocols::timeline`].
//!
//! How far a disk has come goes with every frame that rests on it, and is remembered with the next sync here: the
//! newest log record has it. So it costs no sync, and no message of its own. Runs are few, and kept in
//! a table.

use super::log::{LogError, Logged, Written, beside};
use crate::Round;
use crate::io::Outbox;
use crate::io::message::Message;
use bytes::Bytes;
use kassa_protocols::ids::{DiskId, Module, PodId, Shard};
use kassa_protocols::tables::{Change, Disk};
use kassa_protocols::time::{Span, Time};
use kassa_protocols::timeline::{Conflict, Speaker, Timeline, Timelines};
use kassa_shop::machine::{decode, encode};
use std::collections::BTreeMap;

/// Where the runs of all disks are kept.
pub const SHARD: Shard = beside(Module::Payment);
pub const KEY: &[u8] = b"timelines";

/// Where nothing else is logged, what was heard of other disks is, after so long.
const LOGGED_WITHIN: Span = Span::from_millis(500);

#[derive(Default)]
pub(crate) struct RollbackCheck {
    me: PodId,
    known: Timelines,
    /// Whether a run began that the table does not have yet.
    news: bool,
    /// Whether the log and the tables of this pod are of one moment.
    whole: bool,
    /// The pod whose disk has two histories, if this pod belongs to either.
    forked: Option<PodId>,
    /// Since when there is something that no log record has.
    unlogged: Option<Time>,
    now: Time,
    /// What each peer was last told on its present link.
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

    /// What this pod knows of all disks, its own among them.
    pub const fn known(&self) -> &Timelines {
        &self.known
    }
    pub const fn forked(&self) -> Option<PodId> {
        self.forked
    }
    pub const fn is_of_one_moment(&self) -> bool {
        self.whole
    }
    /// Whether a round has to write the table, and to wait for it.
    pub(super) const fn has_news(&self) -> bool {
        self.news
    }

    /// Begins a new run of this pod's disk.
    pub fn begin_run(&mut self, id: u64) {
        self.own().begin(id);
        self.news = true;
    }

    /// Takes what other pods know of their disks. `disk_of` gives the disk that the cluster knows of a pod.
    pub fn learn(&mut self, theirs: &Timelines, disk_of: impl Fn(PodId) -> Option<DiskId>) {
        self.news |= self.known.learn(theirs, |pod, disk| pod != self.me && disk_of(pod) == Some(disk));
    }

    /// Compares what a running peer knows with what this pod does.
    pub fn compare(&mut self, from: PodId, theirs: &Timelines) {
        let running = |pod| Speaker { pod, takes_part: true };
        if let Some(Conflict::Forked(pod)) = self.known.conflict(running(self.me), theirs, running(from)) {
            self.forked = Some(pod);
        }
    }

    /// From a log record.
    pub(super) fn recover(&mut self, reached: Vec<(PodId, u32, u64)>) {
        for (pod, run, position) in reached {
            self.handle_synced(pod, run, position);
        }
    }

    /// The log is read: up to `last`, where it ends with this record.
    pub fn recovered(&mut self, newest: &Logged, written: Written, last: u64) {
        self.whole = self.own().found(last) && newest.goes_with(written, last);
    }

    /// How far a disk has come.
    pub fn handle_synced(&mut self, pod: PodId, run: u32, position: u64) {
        if let Some((_, timeline)) = self.known.0.get_mut(&pod) {
            timeline.reached(run, position);
            self.unlogged.get_or_insert(self.now);
        }
    }

    /// Of a disk that was replaced nothing counts any more.
    pub fn forget(&mut self, pod: PodId) {
        self.news |= self.known.0.remove(&pod).is_some();
    }

    /// Lets time pass. Whether something was heard a while ago, and nothing has been logged since.
    pub fn is_overdue(&mut self, now: Time) -> bool {
        self.now = now;
        self.unlogged.is_some_and(|since| now.since(since) >= LOGGED_WITHIN)
    }

    /// For the next log record.
    pub fn reached(&mut self) -> Vec<(PodId, u32, u64)> {
        self.unlogged = None;
        let timelines = self.known.0.iter();
        timelines.map(|(&pod, (_, timeline))| (pod, timeline.last(), timeline.end())).collect()
    }

    /// For the table, if there is something new.
    pub fn take_news(&mut self) -> Option<Change> {
        let news = std::mem::take(&mut self.news);
        news.then(|| (Bytes::from_static(KEY), Some(encode(&self.known))))
    }

    /// The first on a new link is how all disks have come to be what they are.
    pub fn link(&mut self, peer: PodId, out: &mut Outbox) {
        self.told.remove(&peer);
        out.send_after_sync(peer, Message::Timelines(Box::new(self.known.clone())));
    }

    /// Has what leaves behind the commit of this round say how far it takes this disk, and what leaves before it how far the
    /// last one did: a leader's answer rests on its own disk too.
    pub fn tell(&mut self, round: &mut Round) {
        let (run, position) = (self.own().last(), self.own().end());
        self.add(&mut round.early, run, position);
        // What only says how far others are has no sync, and is not told: two idle pods would never end.
        let synced = round.commit.as_ref().filter(|commit| commit.sync);
        let position = synced.map_or(0, |commit| commit.position).max(self.own().end());
        self.own().reached(run, position);
        self.add(&mut round.late, run, position);
    }

    fn add(&mut self, frames: &mut [(PodId, Vec<Message>)], run: u32, position: u64) {
        for (peer, messages) in frames.iter_mut().filter(|(peer, _)| *peer != self.me) {
            if self.told.insert(*peer, position) != Some(position) {
                messages.push(Message::Synced { run, position });
            }
        }
    }
}

/// What the disk of a stopped pod says: the record under [`KEY`], the newest log record with its position, and how far
/// the tables have come. And whether log and tables are of one moment.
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
