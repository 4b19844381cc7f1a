//! How fast the pods answer each other, and which of them cannot keep up.
//!
//! On each *beat*, a tick of the heartbeat timer, a pod pings its peers, a few at a time in a large cluster. A peer answers after
//! the fsync of its current round, so the latency covers both link and disk. Each ping carries the sender's latest measurements,
//! so that all pods judge by the same data.
//!
//! A pod's *wait* is the lowest latency that any peer measures for it. The pod *lags* if its wait is several times the median of
//! the other pods. So no pod lags when the whole machine is busy, and a majority never lags.
//!
//! A lagging pod still votes and acknowledges. But it hands over its leaderships until it has kept up for a while, and may
//! [turn clients away](super::aside). A pod that is drained or stopping says so in its pings, and hands over too. None of this
//! affects whether a pod's messages are trusted.

use crate::io::RoundBuffer;
use crate::io::message::{Duty, Message};
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{Module, PodId};
use kassa_protocols::time::{Span, Time};
use smallvec::SmallVec;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The most peers pinged in one heartbeat interval. Without this limit, the pods of a large cluster would do little but ping. The
/// limit is doubled once when a pod switches to [`Watch::Close`].
const PINGED_MAX: usize = 8;
/// While no client waits, a pod spreads the pings to its peers over this many heartbeat intervals. Each latency is then still
/// measured again well before it expires ([`FRESH`]).
const ROUTINE_BEATS: usize = 6;
/// The interval of an idle pod's heartbeat timer. It must stay below `GAP_MIN` in `router::pauses`, or the pod would mistake its
/// own sleep for a freeze of the process.
const REST_BEAT: Span = Span::from_millis(80);
/// How often an idle pod pings each peer. This is a multiple of [`REST_BEAT`].
const REST_PING_EVERY: Span = Span::from_millis(960);
/// The most latency samples sent in one ping.
const SAMPLES_MAX: usize = 2 * PINGED_MAX;
/// A peer's latency is the median of this many answers, so that one slow fsync does not count.
pub(super) const ANSWERS: usize = 6;
/// The latencies that a peer has reported expire after this time. A peer that sends no newer ones is down or unreachable.
const FRESH: Span = Span::from_millis(1_000);
/// Reported latencies stay valid for at least this many cycles of pinging all peers. In a large cluster, that is longer than
/// [`FRESH`].
const FRESH_TURNS: u64 = 3;
/// A pod with a latency below this never counts as lagging. On a busy machine, a normal round with its fsync takes this long.
const WAIT_MIN: Span = Span::from_millis(8);
/// A pod lags if its latency is more than this many times the median of the other pods.
const LAGS_TIMES: u64 = 4;
/// A lagging pod recovers once its latency is below this many times the median of the other pods.
///
/// With a factor far below [`LAGS_TIMES`], a healthy pod might never recover. For example, a pod whose clock runs at half speed
/// measures half the true latency for all others, and so always seems twice as slow as they are.
const WELL_TIMES: u64 = 3;
/// An extra factor on [`LAGS_TIMES`] when the load is uneven by design: while shards move to new pods, and for a pod that is
/// configured to lead all shards.
const UNEVEN_TIMES: u64 = 4;
/// For how long after a shard's move [`UNEVEN_TIMES`] still applies.
const UNEVEN_FOR: Span = Span::from_millis(3_000);
/// A pod is compared with at least this many others. If two pods are slow to answer each other, either may be at fault.
const OTHERS_MIN: usize = 2;
/// How long a pod must be slow before it lags. This is longer than a brief stall of a disk or of the scheduler.
pub(super) const LAGS_AFTER: Span = Span::from_millis(500);
/// Replaces [`LAGS_AFTER`] while shards move, since receiving a shard slows a pod for a second or two.
const LAGS_AFTER_IN_MOVES: Span = Span::from_millis(3_000);
/// How long a lagging pod must keep up before it recovers, so that leaders do not move back and forth.
pub(super) const WELL_AFTER: Span = Span::from_millis(2_000);

/// How closely a pod watches its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watch {
    /// The pod is idle, and pings each peer about once a second.
    Resting,
    /// All pods are healthy, and no client waits here. On each heartbeat, pod n pings pod n + 1, and a few others in turn. So the
    /// pods form a ring, in which a pod that hangs is noticed by its predecessor.
    Routine,
    /// A client waits, or the cluster is not stable. Each heartbeat pings [`PINGED_MAX`] peers. The first one in this mode pings
    /// twice as many, since the other modes leave most peers unchecked for longer.
    Close,
}

/// One pod's view of how fast all pods are.
#[derive(Debug, Default)]
pub struct FailureDetector {
    me: PodId,
    beat: Span,
    gathered: bool,
    next_at: Time,
    /// Whether the last pings were those of [`Watch::Close`].
    was_close: bool,
    peers: BTreeMap<PodId, Peer>,
    lagging: BTreeSet<PodId>,
    /// Whether each pod, including this one, has announced that it is in full service, drained or stopping.
    duties: BTreeMap<PodId, Duty>,
    /// The peers whose last ping said that they are stopping. Unlike `duties`, this is kept when the link goes down, so that an
    /// orderly stop can be told from a crash.
    said_stopping: BTreeSet<PodId>,
    /// Whether an entry of `duties` has changed since the last heartbeat.
    new_duty: bool,
    /// The pods that have become slow, or fast again, each with the time of that change. A pod enters or leaves `lagging` only if
    /// the change lasts.
    changing: BTreeMap<PodId, Time>,
    /// Until this time, a pod must be much slower than usual to count as lagging, because moving shards load some pods more than
    /// others.
    uneven_until: Time,
    /// The pods that hold payment or stock, and not both.
    only_module: BTreeMap<PodId, Module>,
    /// The latencies that this pod's pings report.
    reported: Vec<(PodId, Span)>,
    own_wait: Option<OwnWait>,
}

/// How long the peers wait for this pod, and the median wait for the other pods.
#[derive(Clone, Copy, Debug)]
pub(super) struct OwnWait {
    pub wait: Span,
    pub others: Span,
}

#[derive(Debug, Default)]
struct Peer {
    /// When the unanswered ping was first sent.
    ///
    /// The ping is repeated at `again_at`, in case its answer was lost. Answers come over a separate connection, which may break
    /// without this pod noticing.
    asked: Option<Time>,
    /// When the latest ping was sent.
    asked_at: Time,
    again_at: Time,
    answers: VecDeque<Span>,
    /// Whether the peer's answer is overdue, here or at another pod.
    is_silent: bool,
    /// The latencies in the peer's last ping, and when that ping arrived.
    told: Option<(Time, Vec<(PodId, Span)>)>,
}

impl Peer {
    /// The peer's median latency, or the age of an overdue ping if that is greater.
    fn wait(&self, now: Time) -> Option<Span> {
        let overdue = self.asked.map(|asked| now.since(asked));
        median(self.answers.iter().copied()).max(overdue.filter(|wait| *wait > WAIT_MIN))
    }
}

impl FailureDetector {
    pub fn new(me: PodId, pods: &[PodId], beat: Span, gathered: bool, now: Time) -> Self {
        let peers = pods.iter().filter(|&&pod| pod != me).map(|&pod| (pod, Peer::default())).collect_tree();
        Self { me, beat, gathered, next_at: now, peers, uneven_until: now, ..Self::default() }
    }

    /// Whether leaders are gathered: the lowest-numbered healthy pod then leads all shards that it holds.
    pub const fn is_gathered(&self) -> bool {
        self.gathered
    }

    /// Sets the current peers. `moves` says whether shards are moving between pods.
    pub fn follow(&mut self, now: Time, peers: &[PodId], moves: bool) {
        if moves {
            self.uneven_until = now + UNEVEN_FOR;
        }
        self.peers.retain(|pod, _| peers.contains(pod));
        for &pod in peers {
            self.peers.entry(pod).or_default();
        }
    }

    /// Sets the pods that hold each module.
    pub fn follow_modules(&mut self, pods: &BTreeMap<Module, Vec<PodId>>) {
        let of = |module| pods.get(&module).map_or(&[][..], Vec::as_slice);
        let only = |module, other| {
            of(module).iter().filter(move |pod| !of(other).contains(pod)).map(move |&pod| (pod, module))
        };
        self.only_module =
            only(Module::Payment, Module::Stock).chain(only(Module::Stock, Module::Payment)).collect_tree();
    }

    /// Whether the latencies of two pods may be compared, which requires that they share a module. Otherwise busy payment pods
    /// would seem to lag behind idle stock pods, and would turn their clients away.
    fn are_comparable(&self, one: PodId, other: PodId) -> bool {
        let modules = self.only_module.get(&one).zip(self.only_module.get(&other));
        one != other && modules.is_none_or(|(ones, others)| ones == others)
    }

    pub const fn next_wakeup(&self) -> Time {
        self.next_at
    }

    /// Makes the next `tick` ping the peers, without waiting for the heartbeat timer.
    pub const fn hurry(&mut self, now: Time) {
        self.next_at = now;
    }

    /// Whether the pods' health is stable: all peers answer, no pod lags or is about to, no pod has just begun or ended a drain
    /// or a stop, and this pod is not stopping.
    pub fn is_settled(&self) -> bool {
        let all_answer = self.peers.values().all(|peer| !peer.is_silent);
        all_answer
            && self.lagging.is_empty()
            && self.changing.is_empty()
            && !self.new_duty
            && !self.is_stopping()
    }

    /// Marks a peer as silent if its answer to a ping is half a heartbeat interval later than usual. Returns the newly marked
    /// peers.
    pub fn find_silent(&mut self, now: Time) -> Vec<PodId> {
        let mut silent = Vec::new();
        for (&pod, peer) in self.peers.iter_mut().filter(|(_, peer)| !peer.is_silent) {
            let Some(asked) = peer.asked else { continue };
            let usual = median(peer.answers.iter().copied()).unwrap_or_default();
            peer.is_silent = now.since(asked) > Span(usual.0 + self.beat.0 / 2);
            silent.extend(peer.is_silent.then_some(pod));
        }
        silent
    }

    /// A peer reports that `pod` is silent. The pod counts as silent until it answers this pod's ping.
    pub fn handle_silent(&mut self, now: Time, pod: PodId) {
        if let Some(peer) = self.peers.get_mut(&pod).filter(|peer| !peer.is_silent) {
            peer.is_silent = true;
            self.next_at = now;
        }
    }

    pub fn answers(&self, pod: PodId) -> bool {
        self.peers.get(&pod).is_none_or(|peer| !peer.is_silent)
    }

    /// The pods that cannot keep up with the others.
    pub const fn lagging(&self) -> &BTreeSet<PodId> {
        &self.lagging
    }

    /// How this pod compares with the others, if it lags or is about to.
    pub(super) fn own_wait(&self) -> Option<OwnWait> {
        self.own_wait.filter(|_| self.lagging.contains(&self.me) || self.changing.contains_key(&self.me))
    }

    /// Sets whether this pod is in full service, drained or stopping. The peers are pinged at once with the change, even those
    /// that have not answered the last ping. A stop cannot be taken back.
    pub fn announce(&mut self, now: Time, duty: Duty) {
        if !self.is_stopping() {
            self.note_duty(now, self.me, duty);
        }
        for peer in self.peers.values_mut() {
            peer.again_at = now;
        }
    }

    /// Whether `pod` is in full service, drained or stopping, as it last announced.
    pub fn duty(&self, pod: PodId) -> Duty {
        self.duties.get(&pod).copied().unwrap_or_default()
    }

    pub fn is_stopping(&self) -> bool {
        self.stops(self.me)
    }

    pub fn stops(&self, pod: PodId) -> bool {
        self.duty(pod) == Duty::Stopping
    }

    /// The other pods that are stopping, or have stopped in good order and are not back.
    pub fn told_to_stop(&self, out: &RoundBuffer) -> BTreeSet<PodId> {
        self.said_stopping.iter().copied().filter(|&pod| self.stops(pod) || !out.is_up(pod)).collect_tree()
    }

    fn note_duty(&mut self, now: Time, pod: PodId, duty: Duty) {
        if self.duties.insert(pod, duty).unwrap_or_default() != duty {
            self.new_duty = true;
            self.next_at = now;
        }
    }

    /// Ranks a pod as a leader: 0 is healthy, and higher values are worse.
    pub fn unfitness(&self, pod: PodId) -> u8 {
        match self.duty(pod) {
            Duty::Full => u8::from(self.lagging.contains(&pod)),
            Duty::Drained => 2,
            Duty::Stopping => 3,
        }
    }

    /// The recent median latency of each peer.
    pub fn round_trips(&self) -> impl Iterator<Item = (PodId, Span)> {
        self.peers.iter().filter_map(|(&pod, peer)| Some((pod, median(peer.answers.iter().copied())?)))
    }

    /// The longest recent latency of each connected peer.
    pub fn slowest_answers(&self) -> impl Iterator<Item = (PodId, Span)> {
        self.peers.iter().filter_map(|(&pod, peer)| Some((pod, *peer.answers.iter().max()?)))
    }

    /// The longest recent latency of each connected peer that two answers in a row have had. A single stall does not raise it.
    pub fn lasting_delays(&self) -> impl Iterator<Item = (PodId, Span)> {
        self.peers.iter().filter_map(|(&pod, peer)| {
            let pairs = peer.answers.iter().zip(peer.answers.iter().skip(1));
            Some((pod, *pairs.map(|(first, second)| first.min(second)).max()?))
        })
    }

    /// The `replicas` that are fitter to lead than this pod. There are none while this pod is healthy.
    pub fn successors<'a>(&'a self, replicas: &'a [PodId]) -> impl Iterator<Item = PodId> + 'a {
        let own = self.unfitness(self.me);
        replicas.iter().copied().filter(move |&pod| self.unfitness(pod) < own)
    }

    /// The preferred leaders among `replicas`, the best first. This pod may be one of them.
    pub fn preferred(&self, replicas: &[PodId]) -> Vec<PodId> {
        if !self.gathered {
            return replicas.iter().copied().min_by_key(|&pod| self.unfitness(pod)).into_iter().collect();
        }
        // List all pods that rank at least as well as this one, since the best may be down.
        let rank = |pod: &PodId| (self.unfitness(*pod), *pod);
        let mut better: Vec<PodId> =
            replicas.iter().copied().filter(|pod| rank(pod) <= rank(&self.me)).collect();
        better.sort_by_key(rank);
        better
    }

    pub fn link(&mut self, now: Time, peer: PodId) {
        if let Some(peer) = self.peers.get_mut(&peer) {
            *peer = Peer::default();
        }
        // The link went down or came up, so the peer may have restarted. Assume that it is in full service. If it is still
        // drained or stopping, its next ping says so.
        self.note_duty(now, peer, Duty::Full);
    }

    pub fn handle_ping(&mut self, now: Time, from: PodId, waits: Vec<(PodId, Span)>, duty: Duty) {
        if let Some(peer) = self.peers.get_mut(&from) {
            peer.told = Some((now, waits));
            self.note_duty(now, from, duty);
            if duty == Duty::Stopping {
                self.said_stopping.insert(from);
            } else {
                self.said_stopping.remove(&from);
            }
        }
    }

    pub fn handle_pong(&mut self, now: Time, from: PodId, asked: Time) {
        if let Some(peer) = self.peers.get_mut(&from)
            && peer.asked.take_if(|at| *at == asked).is_some()
        {
            if peer.answers.len() == ANSWERS {
                peer.answers.pop_front();
            }
            peer.answers.push_back(now.since(asked));
            peer.is_silent = false;
        }
    }

    /// On each heartbeat, pings peers and decides which pods lag. Returns whether any pod has become more or less fit to lead.
    pub fn tick(&mut self, now: Time, watch: Watch, out: &mut RoundBuffer) -> bool {
        if now < self.next_at {
            return false;
        }
        let rests = watch == Watch::Resting;
        self.next_at = now.next_beat(if rests { REST_BEAT } else { self.beat });
        let is_due = |peer: &Peer| !rests || now >= peer.asked_at.next_beat(REST_PING_EVERY);
        if rests && !self.peers.iter().any(|(pod, peer)| is_due(peer) && out.is_up(*pod)) {
            return false;
        }
        let waits: Vec<(PodId, Span)> =
            self.peers.iter().filter_map(|(&pod, peer)| Some((pod, peer.wait(now)?))).collect();
        self.ask(now, watch, &waits, is_due, out);
        let changed = self.judge(now, waits);
        std::mem::take(&mut self.new_duty) || changed
    }

    /// Pings the peers whose turn it is. A stopping pod pings all of them at once.
    fn ask(
        &mut self,
        now: Time,
        watch: Watch,
        waits: &[(PodId, Span)],
        is_due: impl Fn(&Peer) -> bool,
        out: &mut RoundBuffer,
    ) {
        let mut by_age: Vec<_> = waits
            .iter()
            .map(|&(pod, wait)| (std::cmp::Reverse(self.peers[&pod].asked_at), pod, wait))
            .collect();
        by_age.sort_unstable();
        self.reported = by_age.iter().take(SAMPLES_MAX).map(|&(_, pod, wait)| (pod, wait)).collect();
        let duty = self.duty(self.me);
        let was_close = std::mem::replace(&mut self.was_close, watch == Watch::Close);
        let pinged_max = match watch {
            _ if self.is_stopping() => usize::MAX,
            Watch::Routine => PINGED_MAX.min(1 + self.peers.len().saturating_sub(1).div_ceil(ROUTINE_BEATS)),
            Watch::Close if !was_close => 2 * PINGED_MAX,
            Watch::Resting | Watch::Close => PINGED_MAX,
        };
        let next_in_ring = self.peers.keys().copied().min_by_key(|&pod| (pod < self.me, pod));
        let owes = |peer: &Peer| peer.asked.is_some() && peer.again_at > now;
        let mut due: Vec<(&PodId, &mut Peer)> = self
            .peers
            .iter_mut()
            .filter(|(pod, peer)| is_due(peer) && !owes(peer) && out.is_up(**pod))
            .collect();
        due.sort_by_key(|(pod, peer)| (Some(**pod) != next_in_ring, peer.asked_at));
        for (&pod, peer) in due.into_iter().take(pinged_max) {
            let sent = *peer.asked.get_or_insert(now);
            (peer.asked_at, peer.again_at) = (now, now + FRESH);
            out.send_before_sync(pod, Message::Ping { sent, waits: self.reported.clone(), duty });
        }
    }

    /// A ping beside those of the heartbeat timer. Its answer is not measured here.
    pub fn ping(&self, sent: Time) -> Message {
        Message::Ping { sent, waits: self.reported.clone(), duty: self.duty(self.me) }
    }

    /// For how long a peer's measurements are valid.
    fn fresh(&self) -> Span {
        let turns = self.peers.len().div_ceil(PINGED_MAX) as u64;
        FRESH.max(Span(FRESH_TURNS * turns * self.beat.0))
    }

    fn judge(&mut self, now: Time, mine: Vec<(PodId, Span)>) -> bool {
        let waits = self.waits(now, mine);
        let busiest = waits.keys().copied().min_by_key(|&pod| self.unfitness(pod)).filter(|_| self.gathered);
        let moves = now < self.uneven_until;
        let lags_after = if moves { LAGS_AFTER_IN_MOVES } else { LAGS_AFTER };
        let mut changed = false;
        let mut sorted: Vec<_> = waits.iter().map(|(&pod, &wait)| (wait, pod)).collect();
        sorted.sort_unstable();
        for pod in self.peers.keys().copied().chain([self.me]) {
            let mut others =
                sorted.iter().filter(|(_, other)| self.are_comparable(pod, *other)).map(|(wait, _)| *wait);
            let count = others.clone().count();
            // The median latency of the comparable pods.
            let others = if count < OTHERS_MIN { None } else { others.nth(count / 2) };
            let is_uneven = moves || busiest == Some(pod);
            let lags_times = if is_uneven { UNEVEN_TIMES * LAGS_TIMES } else { LAGS_TIMES };
            let lags = self.lagging.contains(&pod);
            let (contrary, after) = match (waits.get(&pod), others) {
                (Some(wait), Some(others)) if lags => (*wait < recovers_below(others), WELL_AFTER),
                (Some(wait), Some(others)) => (wait.0 > (lags_times * others.0).max(WAIT_MIN.0), lags_after),
                // A pod that cannot be compared with others does not count as lagging, since it may be the only one left.
                (None, _) | (_, None) => (lags, Span(0)),
            };
            if !contrary {
                self.changing.remove(&pod);
            } else if now.since(*self.changing.entry(pod).or_insert(now)) >= after {
                self.changing.remove(&pod);
                changed = true;
                if !self.lagging.remove(&pod) {
                    self.lagging.insert(pod);
                }
            }
            if pod == self.me {
                self.own_wait = waits.get(&pod).zip(others).map(|(&wait, others)| OwnWait { wait, others });
            }
        }
        changed
    }

    /// The latencies that peers have reported recently, each with the pod that was measured.
    fn told(&self, now: Time) -> impl Iterator<Item = (PodId, Span)> {
        let fresh = self.fresh();
        let told = self.peers.values().filter_map(|peer| peer.told.as_ref());
        told.filter(move |(at, _)| now.since(*at) < fresh).flat_map(|(_, waits)| waits.iter().copied())
    }

    /// The pods that at least one peer is connected to, according to the peers' recent pings.
    pub fn linked_to_others(&self, now: Time) -> impl Iterator<Item = PodId> {
        self.told(now).map(|(pod, _)| pod)
    }

    /// For each pod, the lowest latency that any other pod measures.
    fn waits(&self, now: Time, mine: Vec<(PodId, Span)>) -> BTreeMap<PodId, Span> {
        let mut shortest: BTreeMap<PodId, Span> = BTreeMap::new();
        for (pod, wait) in self.told(now).chain(mine) {
            let known = shortest.entry(pod).or_insert(wait);
            *known = wait.min(*known);
        }
        // Peers may still report the latency of a pod that is down. Leave that pod out of the comparison.
        let fresh = self.fresh();
        let gone = |pod: &PodId| {
            let told = self.peers.get(pod).and_then(|peer| peer.told.as_ref());
            told.is_none_or(|(at, _)| now.since(*at) >= fresh)
        };
        shortest.retain(|pod, _| *pod == self.me || !gone(pod));
        shortest
    }
}

/// The wait below which a lagging pod keeps up, given the median wait of the other pods.
pub(super) fn recovers_below(others: Span) -> Span {
    Span(WELL_TIMES * others.0).max(WAIT_MIN)
}

/// The median. Of two middle values, this takes the greater.
pub(super) fn median(spans: impl Iterator<Item = Span>) -> Option<Span> {
    let mut spans: SmallVec<Span, 16> = spans.collect();
    spans.sort_unstable();
    spans.get(spans.len() / 2).copied()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Limits;
    use crate::io::window::Window;

    const BEAT: Span = Span::from_millis(50);
    const FAST: Span = Span::from_millis(1);
    const SLOW: Span = Span::from_millis(100);

    /// Runs pod 0 of a cluster of `pods` pods for `span`. `wait(o, x)` is the latency that pod `o` measures for pod `x`.
    fn beats(
        detector: &mut FailureDetector,
        pods: u8,
        now: &mut Time,
        span: Span,
        wait: impl Fn(u8, u8) -> Option<Span>,
    ) {
        let end = *now + span;
        while *now < end {
            for x in 1..pods {
                let peer = detector.peers.get_mut(&PodId(x)).unwrap();
                peer.answers.clear();
                peer.answers.extend(wait(0, x));
                let waits = (0..pods).filter(|&o| o != x);
                let waits = waits.filter_map(|o| Some((PodId(o), wait(x, o)?))).collect();
                if wait(0, x).is_some() {
                    peer.told = Some((*now, waits));
                }
            }
            let mine =
                detector.peers.iter().filter_map(|(&pod, peer)| Some((pod, peer.wait(*now)?))).collect();
            detector.judge(*now, mine);
            *now = *now + BEAT;
        }
    }

    fn lagging(detector: &FailureDetector) -> Vec<u8> {
        detector.lagging().iter().map(|pod| pod.0).collect()
    }

    fn of(pods: u8) -> (FailureDetector, Time) {
        let pods: Vec<PodId> = (0..pods).map(PodId).collect();
        (FailureDetector::new(PodId(0), &pods, BEAT, false, Time(1)), Time(1))
    }

    #[test]
    fn one_slow_pod_lags_wherever_it_is_seen_from_until_it_has_kept_up_for_long() {
        for slow in 0..3 {
            let (mut detector, mut now) = of(3);
            let ill = move |o: u8, x: u8| Some(if o == slow || x == slow { SLOW } else { FAST });
            beats(&mut detector, 3, &mut now, Span::from_millis(450), ill);
            assert_eq!(lagging(&detector), [0; 0], "not after a stall");
            beats(&mut detector, 3, &mut now, Span::from_millis(500), ill);
            assert_eq!(lagging(&detector), [slow]);
            beats(&mut detector, 3, &mut now, Span::from_millis(1_500), |_, _| Some(FAST));
            assert_eq!(lagging(&detector), [slow]);
            beats(&mut detector, 3, &mut now, Span::from_millis(1_000), |_, _| Some(FAST));
            assert_eq!(lagging(&detector), [0; 0]);
        }
    }

    #[test]
    fn while_shards_move_a_pod_lags_only_if_it_is_slow_for_longer_than_one_move() {
        let (mut detector, mut now) = of(3);
        let mut after_a_move = |slow: u8| {
            detector.follow(now, &[PodId(1), PodId(2)], true);
            let wait = move |o: u8, x: u8| Some(if o == slow || x == slow { SLOW } else { FAST });
            beats(&mut detector, 3, &mut now, Span::from_millis(2_000), wait);
            lagging(&detector)
        };
        for receiver in 0..3 {
            assert_eq!(after_a_move(receiver), [0; 0]);
        }
        assert_eq!(after_a_move(2), [2]);
    }

    #[test]
    fn a_majority_never_lags() {
        let (mut detector, mut now) = of(3);
        beats(&mut detector, 3, &mut now, Span::from_millis(5_000), |_, _| Some(SLOW));
        assert_eq!(lagging(&detector), [0; 0]);
        beats(&mut detector, 3, &mut now, Span::from_millis(5_000), |_, x| {
            Some(if x == 0 { FAST } else { SLOW })
        });
        assert_eq!(lagging(&detector), [0; 0], "two slow ones of three");
        let (mut detector, mut now) = of(5);
        beats(&mut detector, 5, &mut now, Span::from_millis(5_000), |_, x| {
            Some(if x < 2 { SLOW } else { FAST })
        });
        assert_eq!(lagging(&detector), [0, 1], "two of five");
    }

    #[test]
    fn a_pod_is_compared_only_with_those_that_share_a_module() {
        let modules = [(Module::Payment, [0, 1, 2]), (Module::Stock, [3, 4, 5])];
        let modules = modules.map(|(module, pods)| (module, pods.map(PodId).to_vec())).into();
        for (slow, lags) in [(0..3, &[][..]), (1..2, &[1])] {
            let (mut detector, mut now) = of(6);
            detector.follow_modules(&modules);
            let wait = |_, x| Some(if slow.contains(&x) { SLOW } else { FAST });
            beats(&mut detector, 6, &mut now, Span::from_millis(5_000), wait);
            assert_eq!(lagging(&detector), lags);
        }
    }

    #[test]
    fn one_slow_link_is_no_laggard() {
        let (mut detector, mut now) = of(3);
        let ill = |o: u8, x: u8| Some(if o + x == 1 { SLOW } else { FAST });
        beats(&mut detector, 3, &mut now, Span::from_millis(5_000), ill);
        assert_eq!(lagging(&detector), [0; 0]);
    }

    #[test]
    fn a_pod_that_is_to_stop_gives_away_what_it_leads_to_those_that_are_not() {
        let (mut detector, now) = of(3);
        let successors = |detector: &FailureDetector| -> Vec<u8> {
            detector.successors(&[PodId(0), PodId(1), PodId(2)]).map(|pod| pod.0).collect()
        };
        assert_eq!(successors(&detector), [0; 0]);
        detector.announce(now, Duty::Stopping);
        assert_eq!(successors(&detector), [1, 2]);
        detector.handle_ping(now, PodId(1), Vec::new(), Duty::Stopping);
        assert_eq!(successors(&detector), [2]);
        detector.handle_ping(now, PodId(2), Vec::new(), Duty::Stopping);
        assert_eq!(successors(&detector), [0; 0], "where all stop there is nobody to wait for");
        detector.link(now, PodId(1));
        assert_eq!(successors(&detector), [1], "it is back");
    }

    #[test]
    fn a_question_whose_answer_was_lost_is_asked_again() {
        let (mut detector, mut now) = of(2);
        let mut out = RoundBuffer::new(PodId(0));
        out.link(PodId(1), Some(Window::new(now, &Limits::default())));
        let mut asks = |detector: &mut FailureDetector, now: Time| {
            detector.tick(now, Watch::Close, &mut out);
            let messages = out.drain().early.into_iter().flat_map(|(_, messages)| messages);
            let sent = messages.map(|message| {
                let Message::Ping { sent, .. } = message else { panic!("{message:?}") };
                sent
            });
            sent.collect::<Vec<_>>()
        };
        assert_eq!(asks(&mut detector, now), [now]);
        let first = now;
        let mut again = Vec::new();
        while now < first + Span::from_millis(1_900) {
            now = now + BEAT;
            again.extend(asks(&mut detector, now));
        }
        assert_eq!(again, [first], "once, and as the same question: how long it has waited counts");
        detector.handle_pong(now, PodId(1), first);
        assert_eq!(asks(&mut detector, now + BEAT).len(), 1);
    }

    #[test]
    fn routine_pings_reach_the_next_pod_on_each_beat_and_the_others_in_turn() {
        let (mut detector, mut now) = of(12);
        let mut out = RoundBuffer::new(PodId(0));
        (1..12).for_each(|pod| out.link(PodId(pod), Some(Window::new(now, &Limits::default()))));
        let pinged = [(); 6].map(|()| {
            now = now + BEAT;
            detector.tick(now, Watch::Routine, &mut out);
            let pinged: Vec<u8> = out.drain().early.iter().map(|(pod, _)| pod.0).collect();
            pinged.iter().for_each(|&pod| detector.handle_pong(now, PodId(pod), now));
            pinged
        });
        assert_eq!(pinged, [[1, 2, 3], [1, 4, 5], [1, 6, 7], [1, 8, 9], [1, 10, 11], [1, 2, 3]]);
    }

    #[test]
    fn where_nobody_is_left_to_compare_with_nobody_lags() {
        let (mut detector, mut now) = of(3);
        let ill = |o: u8, x: u8| Some(if o == 0 || x == 0 { SLOW } else { FAST });
        beats(&mut detector, 3, &mut now, Span::from_millis(1_000), ill);
        assert_eq!(lagging(&detector), [0]);
        let alone = |o: u8, x: u8| (o != 2 && x != 2).then_some(SLOW);
        beats(&mut detector, 3, &mut now, Span::from_millis(2_000), alone);
        assert_eq!(lagging(&detector), [0; 0]);
    }
}
