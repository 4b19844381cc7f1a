//! Anti-entropy: a replica compares digests with a peer, and fetches the sets that differ. A new owner does this with a
//! majority. A replica that lacks most of the listed entities fetches all of the peer's sets, page by page.
//!
//! Under load some buckets always differ, because an edit or a receipt is on its way. Listing them costs time in
//! proportion to the store. So a replica of a large store *probes* first: it asks only which buckets differ, and asks
//! again for those. A bucket is done once it has had a digest that the peer had during the comparison. Only the rest is listed.
//! A replica that lags neither probes nor answers probes, except those of an owner: all of its buckets would differ.

use super::types::{BUCKETS, Compare, Compared, Event, Message, Record, Sets, bucket_of};
use super::{Owner, Replica};
use crate::collect::CollectTree;
use crate::ids::{Ballot, Member, PodId};
use crate::members::Members;
use crate::time::{Span, Time};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// An answer lists no further bucket once it has this many entities: about 25 KiB and a millisecond of work. The limit
/// is low because a joining pod asks in all of its shards at once.
const LISTED_ENTITIES_MAX: usize = 512;
/// A replica may request at least `ASKED_MIN` entities at a time, and a pod's replicas share a budget of
/// `ASKED_TOGETHER`. On a new disk all shards fetch at once, and larger requests would delay the answering pod's
/// heartbeats. A single moving shard gets the whole budget, which saves many round trips.
pub const ASKED_MIN: usize = 32;
const ASKED_TOGETHER: usize = 1_536;
/// An answer's size limit is this many bytes times the number of requested entities.
const ENTITY_BYTES: usize = 512;
/// The longest retry delay, as a multiple of the usual one. The delay doubles with each retry, so that a slow peer is
/// not asked faster than it can answer.
const WAITS_MAX: u64 = 4;
/// A store counts as large if at least this many buckets are non-empty. For a smaller store, listing the entities is
/// faster than probing their digests first.
pub const LARGE_BUCKETS: usize = BUCKETS as usize / 2;
/// The most *probes* in one comparison: requests that ask a peer only which buckets differ. Together they span 2.5 s,
/// which gives a lagging replica time to catch up.
const PROBES: u32 = 32;
/// How many times the pause between probes may double. Pauses stay short, because a replica that has caught up still
/// needs a few more probes.
const PAUSE_DOUBLINGS_MAX: u32 = 2;
/// The most probes in an owner's comparison. An owner does not pause between probes, because requests are waiting.
const OWNER_PROBES: u32 = 3;

/// The requester's state of a comparison in progress.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    /// The number of the latest request. Answers to older requests are ignored.
    round: u64,
    pub ballot: Option<Ballot>,
    /// How far the peer had acknowledged this replica's journal when the comparison began.
    held: u64,
    /// From the peer's first answer: the number of its latest edit, and its ballot if it was the owner.
    first: Option<(u64, Option<Ballot>)>,
    wanted: VecDeque<Bytes>,
    /// While all of the peer's sets are fetched page by page: the position after which the next page begins.
    page: Option<Place>,
    /// Whether fetching all sets from this peer was postponed, because another peer is sending them or the shard's
    /// owner may do so.
    waits: bool,
    /// Buckets that remain to be compared. They are requested whenever `wanted` is empty.
    open: Vec<u8>,
    /// How many more times to ask only for the digests of the `open` buckets, before asking for their entities.
    probes: u32,
    /// Each `(bucket, digest)` that the peer has reported in this comparison. A local bucket that has had such a digest
    /// needs nothing from the peer.
    theirs: BTreeSet<(u8, u64)>,
    /// The timeout of the latest request, and the time of its next retry.
    wait: Span,
    pub again_at: Time,
}

/// A position in a full transfer, which is ordered by bucket and then by entity.
type Place = (u8, Bytes);

impl Replica {
    fn next_round(&mut self) -> u64 {
        self.round += 1;
        self.round
    }

    /// How many times a new comparison may ask only for bucket digests, before it asks for lists of entities.
    fn probes(&self, ballot: Option<Ballot>) -> u32 {
        let filled = self.digests.current.iter().filter(|digest| **digest != 0).count();
        match ballot {
            _ if filled < self.config.large_buckets => 0,
            Some(_) => OWNER_PROBES,
            // A joining replica skips the probes. They only wait for edits in flight, but this replica lacks older
            // data, and the shard may urgently need it as a member.
            None if !self.caught_up && !self.members.contains(self.config.me) => 0,
            None => PROBES,
        }
    }

    fn begin(&mut self, now: Time, pod: PodId, ballot: Option<Ballot>) {
        let round = self.next_round();
        let wait = self.config.timing.resend;
        let probes = self.probes(ballot);
        let Some(peer) = self.peers.get_mut(&pod) else { return };
        peer.comparison = Some(Comparison {
            round,
            ballot,
            held: peer.acked,
            open: (0..BUCKETS).collect(),
            probes,
            wait,
            again_at: now + wait,
            ..Comparison::default()
        });
        self.ask(pod);
    }

    /// Sends the comparison's current request. A retry keeps the same number, so an answer to any attempt counts.
    fn ask(&mut self, pod: PodId) {
        let Some(comparison) = self.peers.get(&pod).and_then(|peer| peer.comparison.as_ref()) else { return };
        let Comparison { round, ballot, .. } = *comparison;
        let message = if let Some((bucket, after)) = comparison.page.clone() {
            Message::Page { round, bucket, after, count: self.asked_max }
        } else if comparison.wanted.is_empty() {
            let buckets = self.buckets(comparison.open.iter().copied());
            Message::Compare(Compare { round, ballot, is_probe: comparison.probes > 0, buckets })
        } else {
            let entities = comparison.wanted.iter().take(self.asked_max).cloned().collect();
            Message::Want { round, entities }
        };
        self.early().push((pod, message));
    }

    /// Whether this replica is fetching entities from any peer.
    #[must_use]
    pub fn fetches(&self) -> bool {
        let fetches = |comparison: &Comparison| comparison.page.is_some() || !comparison.wanted.is_empty();
        self.peers.values().any(|peer| peer.comparison.as_ref().is_some_and(fetches))
    }

    /// Sets this replica's share of the pod's fetch budget, given how many of the pod's replicas are `fetching`.
    pub fn share(&mut self, fetching: usize) {
        let share = if self.fetches() { ASKED_TOGETHER / fetching.max(1) } else { 0 };
        self.asked_max = share.max(self.config.asked_min);
    }

    fn buckets(&self, which: impl IntoIterator<Item = u8>) -> Vec<(u8, u64)> {
        which.into_iter().map(|bucket| (bucket, self.digests.current[usize::from(bucket)])).collect()
    }

    /// During a takeover, starts to fetch the sets of `pod`, unless they are already collected or the link is down.
    pub(super) fn collect_from(&mut self, now: Time, pod: PodId) {
        let Owner::Taking(ballot) = self.owner else { return };
        if self.peers.get(&pod).is_some_and(|peer| peer.up && !peer.collected) {
            self.begin(now, pod, Some(ballot));
        }
    }

    /// Whether this owner has fetched every peer's sets at a time when that peer both held edit `seq` and had promised
    /// the owner's ballot. If not, starts comparisons with the peers that hold the edit, and the caller must try again
    /// later.
    pub fn has_gathered(&mut self, now: Time, seq: u64) -> bool {
        let Some(ballot) = self.owning() else { return false };
        let missing = self.peers.iter().filter(|(_, peer)| peer.gathered < seq);
        let missing: Vec<PodId> = missing.map(|(&pod, _)| pod).collect();
        for &pod in &missing {
            let peer = &self.peers[&pod];
            let asked = peer.comparison.as_ref().is_some_and(|comparison| comparison.ballot.is_some());
            if peer.up && peer.acked >= seq && !asked {
                self.begin(now, pod, Some(ballot));
            }
        }
        missing.is_empty()
    }

    /// Handles a peer's announcement that it owns the shard. A restarted replica compares with the owner, to obtain all
    /// acknowledged edits.
    pub(super) fn on_owning(&mut self, now: Time, from: PodId, asks: bool) {
        if asks && self.has == self.promised {
            return self.acknowledge(from);
        }
        if (asks || !self.caught_up)
            && let Some(peer) = self.peers.get_mut(&from)
        {
            // Discard a comparison from before the peer became owner. A new one starts at the next tick with the link
            // up.
            let counts = |(_, owning)| owning == Some(self.promised);
            if !peer.comparison.as_ref().is_some_and(|comparison| comparison.first.is_none_or(counts)) {
                peer.comparison = None;
                peer.compare_at = now;
            }
        }
    }

    /// Whether a majority of `members` holds all the data that this owner had at the last membership change. If so, any
    /// later owner will find that data. Members that may lack data are asked to catch up.
    ///
    /// Without this check, an edit that only p0 and p2 hold can be lost: p3 joins, p2 leaves, p0 fails, and p1 takes
    /// over with p3 as its majority.
    pub fn is_spread(&mut self, now: Time, members: &Members) -> bool {
        members.is_quorum(|member| self.has_all(now, member))
    }

    /// Whether `member` holds all the data that this owner had at the last membership change. If not, asks the member
    /// to catch up.
    pub fn has_all(&mut self, now: Time, member: Member) -> bool {
        let Some(ballot) = self.owning() else { return false };
        if member == self.config.me {
            return true;
        }
        if !self.is_current(member) {
            return false;
        }
        let changed_at = self.changed_at;
        let resend = self.config.timing.resend;
        let Some(peer) = self.peers.get_mut(&member.pod) else { return false };
        let has_all = peer.has >= ballot && peer.acked >= changed_at;
        if !has_all && peer.up && peer.asked_at.is_none_or(|at| now.since(at) >= resend) {
            peer.asked_at = Some(now);
            self.out.send.push((member.pod, Message::Owning { asks: true }));
        }
        has_all
    }

    pub(super) fn tick_comparison(&mut self, now: Time, pod: PodId) {
        let wait_max = Span(self.config.timing.resend.0 * WAITS_MAX);
        let Some(peer) = self.peers.get_mut(&pod) else { return };
        match &mut peer.comparison {
            Some(comparison) if self.lags && comparison.probes > 0 && comparison.ballot.is_none() => {
                comparison.again_at = now + self.config.timing.collect;
            }
            Some(comparison) if now >= comparison.again_at => {
                comparison.wait = wait_max.min(Span(comparison.wait.0 * 2));
                comparison.again_at = now + comparison.wait;
                self.ask(pod);
            }
            Some(_) => {}
            None if now >= peer.compare_at => self.begin(now, pod, None),
            None => {}
        }
    }

    /// Begins a comparison with a peer whose journal no longer has the edits up to `seq`. Those edits are still in the
    /// peer's sets.
    pub(super) fn on_behind(&mut self, now: Time, from: PodId, seq: u64) {
        let Some(peer) = self.peers.get(&from) else { return };
        if !peer.up || peer.received >= seq {
            return;
        }
        if peer.comparison.is_none() {
            self.begin(now, from, None);
        }
        // Ask for the peer's entities at once, instead of waiting for the digests to match. The peer can no longer
        // resend the missing edits, and its new edits may need this member's acknowledgement.
        if self.members.contains(self.config.me)
            && let Some(comparison) = self.peers.get_mut(&from).and_then(|peer| peer.comparison.as_mut())
        {
            comparison.probes = 0;
        }
    }

    /// Tells the requester which buckets differ and, unless it only probes, lists their entities. The answer waits for
    /// the fsync, so a new owner relies only on a promise that survives a crash.
    pub(super) fn on_compare(
        &mut self,
        from: PodId,
        Compare { round, ballot, is_probe, buckets }: Compare,
        sets: &mut dyn Sets,
    ) {
        if ballot.is_some_and(|ballot| ballot != self.promised) {
            // The requester asks as owner, so this replica must have promised exactly its ballot. With a lower promise,
            // this replica could still acknowledge an older owner's edit. With a higher one, the requester was
            // replaced.
            self.out.send.push((from, Message::NotUnder { round, promised: self.promised }));
            return;
        }
        if self.lags && is_probe && ballot.is_none() {
            return;
        }
        let mut entities = Vec::new();
        let mut more = Vec::new();
        for (bucket, theirs) in buckets {
            let own = self.digests.current.get(usize::from(bucket));
            let Some(&own) = own.filter(|own| **own != theirs) else { continue };
            if is_probe || entities.len() >= LISTED_ENTITIES_MAX {
                more.push((bucket, own));
            } else {
                entities.extend(sets.list(bucket));
            }
        }
        let seq = self.seq;
        let owning = self.owning();
        self.out.send.push((from, Message::Compared(Compared { round, seq, owning, entities, more })));
    }

    /// Decides from a peer's digests what to fetch: nothing yet, the entities that differ, or all sets.
    pub(super) fn on_compared(
        &mut self,
        now: Time,
        from: PodId,
        Compared { round, seq, owning, entities, more }: Compared,
        sets: &mut dyn Sets,
    ) {
        let asked_max = self.asked_max;
        let wait_max = Span(self.config.timing.resend.0 * WAITS_MAX);
        let next_round = self.next_round();
        // Is a full transfer in progress from a peer that still responds?
        let sends_all = |comparison: &Comparison| comparison.page.is_some() && comparison.wait < wait_max;
        let is_sent_all = self.peers.values().any(|peer| peer.comparison.as_ref().is_some_and(sends_all));
        let comparison = self.peers.get_mut(&from).and_then(|peer| peer.comparison.as_mut());
        let Some(comparison) = comparison.filter(|comparison| comparison.round == round) else { return };
        comparison.first.get_or_insert((seq, owning));
        comparison.open = more.iter().map(|(bucket, _)| *bucket).collect();
        if comparison.probes > 0 && entities.is_empty() && !more.is_empty() {
            comparison.theirs.extend(more);
            let reached = self.digests.reached(&comparison.theirs);
            comparison.open.retain(|bucket| !reached.contains(bucket));
            if !comparison.open.is_empty() {
                return self.probe_again(now, from);
            }
        }
        comparison.probes = 0;
        let listed = entities.len();
        let first = entities.first().map(|(entity, _)| bucket_of(entity));
        comparison.wanted = differing(entities, sets);
        if comparison.wanted.len() > asked_max.max(listed / 2) {
            comparison.wanted.clear();
            // Prefer a full transfer from the owner. Other peers may lack the newest edits, whose buckets would then
            // have to be compared again.
            let is_first = owning.is_some() || comparison.waits;
            if comparison.ballot.is_none() && (is_sent_all || !is_first) {
                comparison.open = (0..BUCKETS).collect();
                comparison.waits = true;
                comparison.again_at = now + wait_max;
                // Ignore late answers to this request: they may report buckets as equal that have since diverged.
                comparison.round = next_round;
                return;
            }
            comparison.page = first.map(|bucket| (bucket, Bytes::new()));
        }
        self.go_on(now, from);
    }

    /// Schedules another probe of the buckets that have differed in every probe so far.
    fn probe_again(&mut self, now: Time, pod: PodId) {
        let round = self.next_round();
        let Some(comparison) = self.peers.get_mut(&pod).and_then(|peer| peer.comparison.as_mut()) else {
            return;
        };
        debug_assert!((1..=PROBES).contains(&comparison.probes), "the comparison has a probe left");
        let doublings = (PROBES - comparison.probes).min(PAUSE_DOUBLINGS_MAX);
        let pause = Span(self.config.timing.collect.0 << doublings);
        comparison.probes -= 1;
        if comparison.ballot.is_some() {
            self.go_on(now, pod);
        } else {
            // Start at half the timeout, because `tick_comparison` doubles it when it sends the probe.
            comparison.wait = Span(self.config.timing.resend.0 / 2);
            comparison.round = round;
            comparison.again_at = now + pause;
        }
    }

    /// The comparison with peer `from`, provided that `round` is the number of its latest request.
    fn comparison(&mut self, from: PodId, round: u64) -> Option<&mut Comparison> {
        self.peers.get_mut(&from)?.comparison.as_mut().filter(|comparison| comparison.round == round)
    }

    /// Repeats an owner's request later. A peer with a lower promise will soon hear of the owner's ballot. A peer with
    /// a higher promise will never accept that ballot, and is asked less often.
    pub(super) fn on_not_under(&mut self, now: Time, from: PodId, round: u64, theirs: Ballot) {
        let timing = self.config.timing;
        if let Some(comparison) = self.comparison(from, round) {
            let soon = comparison.ballot.is_some_and(|ballot| theirs < ballot);
            comparison.wait = if soon { timing.collect } else { timing.resend };
            comparison.again_at = now + comparison.wait;
        }
    }

    fn answer_bytes_max(&self, asked: usize) -> usize {
        self.config.answer_bytes_max.min(asked * ENTITY_BYTES)
    }

    pub(super) fn on_want(&mut self, from: PodId, round: u64, entities: Vec<Bytes>, sets: &mut dyn Sets) {
        let bytes_max = self.answer_bytes_max(entities.len());
        let mut bytes = 0;
        let mut contents = Vec::new();
        for entity in entities {
            if bytes >= bytes_max {
                break;
            }
            let set = sets.whole(&entity).unwrap_or_default();
            bytes += entity.len() + set.len();
            contents.push((entity, set));
        }
        self.early().push((from, Message::Contents { round, sets: contents }));
    }

    pub(super) fn on_page(
        &mut self,
        from: PodId,
        round: u64,
        (bucket, after): Place,
        count: usize,
        sets: &mut dyn Sets,
    ) {
        let count = count.clamp(1, ASKED_TOGETHER);
        let contents = sets.page(bucket, &after, count, self.answer_bytes_max(count));
        self.early().push((from, Message::Contents { round, sets: contents }));
    }

    /// Merges fetched sets. A union never drops an item, so a set that is outdated by now cannot undo a newer edit.
    pub(super) fn on_contents(
        &mut self,
        now: Time,
        from: PodId,
        round: u64,
        contents: Vec<(Bytes, Bytes)>,
        sets: &mut dyn Sets,
    ) {
        let Some(comparison) = self.comparison(from, round) else { return };
        if let Some(place) = &mut comparison.page {
            if let Some((last, _)) = contents.last() {
                *place = (bucket_of(last), last.clone());
            } else {
                // The full transfer is complete, so no bucket remains to be compared.
                comparison.page = None;
                comparison.open.clear();
            }
        }
        for (entity, _) in &contents {
            if comparison.wanted.front() == Some(entity) {
                comparison.wanted.pop_front();
            }
        }
        for (entity, set) in contents {
            if self.merge_whole(&entity, &set, sets) {
                self.merged += 1;
                self.out.persist.push(Record::Whole { entity, set });
            }
        }
        self.go_on(now, from);
    }

    /// Requests the next entities or buckets. If none remain, the peer's sets are fully merged, and the comparison
    /// ends.
    fn go_on(&mut self, now: Time, from: PodId) {
        let round = self.next_round();
        let timing = self.config.timing;
        let Some(peer) = self.peers.get_mut(&from) else { return };
        let Some(comparison) = &mut peer.comparison else { return };
        if comparison.page.is_some() || !comparison.wanted.is_empty() || !comparison.open.is_empty() {
            comparison.round = round;
            comparison.wait = timing.resend;
            comparison.again_at = now + timing.resend;
            self.ask(from);
            return;
        }
        let Comparison { ballot, first, held, .. } = *comparison;
        peer.comparison = None;
        peer.compare_at = now + timing.compare;
        self.out.events.push(Event::Compared);
        // Sets only grow, so this replica now has all that the peer had at its first answer. The peer's later edits may
        // be missing from buckets that were compared early, so only that first position counts.
        let mut has_advanced = false;
        if let Some((seq, _)) = first
            && self.advance(from, seq)
        {
            self.out.persist.push(Record::Compared { from: self.member_of(from), seq });
            has_advanced = true;
        }
        if let Some((_, Some(owning))) = first {
            self.caught_up = true;
            has_advanced |= owning > self.has;
            self.has = self.has.max(owning);
        }
        self.end_waits(now);
        if has_advanced {
            self.acknowledge(from);
        }
        if ballot.is_some() && ballot == self.owning() {
            self.peers.get_mut(&from).expect("it has just answered").gathered = held;
        }
        if let Owner::Taking(taking) = self.owner
            && ballot == Some(taking)
        {
            self.peers.get_mut(&from).expect("it has just answered").collected = true;
            self.settle_takeover();
        }
    }

    /// Resumes the comparisons that were postponed so as not to fetch all sets from several peers at once.
    fn end_waits(&mut self, now: Time) {
        let probes = self.probes(None);
        for waiting in
            self.peers.values_mut().filter_map(|peer| peer.comparison.as_mut()).filter(|it| it.waits)
        {
            waiting.again_at = waiting.again_at.min(now + self.config.timing.collect);
            // A joining replica begins without probes (requests for digests only), since all its buckets differ. Now
            // that it has data, probes may spare the peer from listing its entities.
            if waiting.page.is_none() && waiting.open.len() == usize::from(BUCKETS) && waiting.probes == 0 {
                waiting.probes = probes;
            }
        }
    }

    /// Completes a takeover once this replica has the sets of a quorum that has promised its ballot.
    ///
    /// That quorum intersects each quorum that has stored an earlier owner's edit, and its members' later
    /// acknowledgements fence any such owner.
    pub(super) fn settle_takeover(&mut self) {
        let Owner::Taking(ballot) = self.owner else { return };
        let is_collected =
            |member| member == self.config.me || self.peer(member).is_some_and(|it| it.collected);
        if self.members.is_quorum(is_collected) && self.promised == ballot {
            self.owner = Owner::Owning(ballot);
            self.caught_up = true;
            self.has = ballot;
            self.changed_at = self.seq;
            self.out.events.push(Event::Owning { ballot });
            self.out.send.extend(self.peers.keys().map(|&pod| (pod, Message::Owning { asks: false })));
        }
    }
}

/// The listed entities whose local digest differs. Scanning their buckets is far cheaper than looking up each entity.
fn differing(listed: Vec<(Bytes, u64)>, sets: &mut dyn Sets) -> VecDeque<Bytes> {
    let buckets: BTreeSet<u8> = listed.iter().map(|(entity, _)| bucket_of(entity)).collect_tree();
    let own: BTreeMap<Bytes, u64> = buckets.into_iter().flat_map(|bucket| sets.list(bucket)).collect_tree();
    let differs = |(entity, theirs): &(Bytes, u64)| own.get(entity).copied().unwrap_or_default() != *theirs;
    listed.into_iter().filter(differs).map(|(entity, _)| entity).collect()
}
