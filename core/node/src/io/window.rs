//! Bounds the bytes of replicated data that are in flight to one peer, for all shards together.
//!
//! A link never reorders, so a vote or a heartbeat waits behind all data that was sent before it. Data is therefore held back
//! until the *window* has room, and only then becomes a message. etcd's `MaxInflightBytes` does the same for one group.
//!
//! # Markers
//! The window does not rely on the shards' acknowledgements, which a stuck shard never sends. Instead, the pod puts *markers*
//! between the data. A marker is a `Ping` whose `sent` is the number of bytes so far. Its `Pong` shows that the peer has
//! handled all of them.
//!
//! # Size
//! No fixed size suits both a thin link and a fast one with a long round trip. So the window follows the delay, as in LEDBAT
//! (RFC 6817). A full window grows while its markers are answered in time, and any window shrinks while they wait in a queue:
//! see [`delay`]. Several senders that share a thin link all see the same queue.

mod delay;

use super::message::Message;
use crate::config::Limits;
use delay::{Delay, Load};
use kassa_protocols::ids::Shard;
use kassa_protocols::time::{Span, Time};
use std::collections::{BTreeMap, VecDeque};

/// Tells the `sent` of a marker from a time.
const MARKER: u64 = 1 << 63;
/// The newest marker is repeated after this time, since the link that carries its answer may break unnoticed.
const MARK_AGAIN_AFTER: Span = Span::from_millis(500);
/// A window holds this many messages, so that the link still has data while the answer to a marker is on its way.
const MESSAGES: usize = 4;
/// New writes may fill this many windows, and at least `WRITES_TIMES_MIN` of the smallest. So a catch-up never holds them up.
const WRITES_TIMES: usize = 2;
const WRITES_TIMES_MIN: usize = 8;

/// What waits for room in a window. The most urgent kind comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Turn {
    /// Entries of the shard that are not chosen yet.
    Proposals(Shard),
    /// Chosen entries of the shard. They go before snapshots, or a shard that has arrived would fall behind the log again.
    Entries(Shard),
    /// Cart edits of the payment shard.
    Edits(Shard),
    /// The answer to the peer's request for data of the shard.
    Answer(Shard),
    /// The next chunk of the current snapshot.
    Chunk,
}

impl Turn {
    const fn queue(self) -> usize {
        match self {
            Self::Proposals(_) => 0,
            Self::Entries(_) | Self::Edits(_) => 1,
            Self::Answer(_) | Self::Chunk => 2,
        }
    }

    /// Whether the shard gets its next turn only after the peer has answered this one.
    const fn is_once_a_round_trip(self) -> bool {
        matches!(self, Self::Edits(_) | Self::Answer(_))
    }
}

#[derive(Debug)]
struct Marker {
    /// The bytes before the marker.
    position: u64,
    sent_at: Time,
    /// Whether the window limited the data in flight. Only then does a quick answer show that the link can carry more.
    was_full: bool,
}

/// The window of one outgoing link. A new link gets a new window.
#[derive(Debug)]
pub struct Window {
    bytes_min: usize,
    bytes_max: usize,
    bytes: usize,
    /// Positions on the link: after the last byte that was sent, that was followed by a marker, and that has arrived.
    sent: u64,
    marked: u64,
    arrived: u64,
    markers: VecDeque<Marker>,
    marked_at: Time,
    delay: Delay,
    /// Whether a turn of this round has used up the window, or nearly so.
    is_used_up: bool,
    /// The waiting turns, by urgency. Those of equal urgency go one after the other.
    turns: [VecDeque<Turn>; 3],
    /// The peer's newest unanswered request for each shard.
    requests: BTreeMap<Shard, Message>,
    /// For each shard, the number of the last answered request and the position after its answer, until that has arrived.
    answered: BTreeMap<Shard, (u64, u64)>,
}

/// Whether the `Ping` or `Pong` with this `sent` is a marker, or the answer to one.
pub const fn is_marker(sent: Time) -> bool {
    sent.0 & MARKER != 0
}

impl Window {
    /// Positions begin at the time `now`, so that a late answer to a marker of an earlier link hardly ever matches a new one.
    pub fn new(now: Time, limits: &Limits) -> Self {
        Self {
            bytes_min: limits.in_flight_bytes_min,
            bytes_max: limits.in_flight_bytes_max,
            bytes: limits.in_flight_bytes_min,
            sent: now.0,
            marked: now.0,
            arrived: now.0,
            markers: VecDeque::new(),
            marked_at: now,
            delay: Delay::default(),
            is_used_up: false,
            turns: Default::default(),
            requests: BTreeMap::new(),
            answered: BTreeMap::new(),
        }
    }

    /// Counts data that has become a message.
    pub const fn count(&mut self, bytes: usize) {
        self.sent += bytes as u64;
    }

    /// The position after the last byte that was sent.
    pub const fn position(&self) -> u64 {
        self.sent
    }

    pub const fn has_arrived(&self, position: u64) -> bool {
        position <= self.arrived
    }

    /// The link's round trip without any queue, as far as it is known.
    pub fn distance(&self) -> Span {
        self.delay.distance()
    }

    /// How much data a turn may send that was just taken. A turn sends at least one record or entry, however large.
    ///
    /// A turn that comes only once in a round trip gets all the room that no other turn waits for. With only its share, a single
    /// shard would never fill the window, and so the window would never grow.
    pub fn turn_bytes(&self, turn: Turn) -> usize {
        let is_alone = turn.is_once_a_round_trip() && !self.has_turns();
        if is_alone { self.share_bytes().max(self.room_below(self.bytes)) } else { self.share_bytes() }
    }

    const fn share_bytes(&self) -> usize {
        self.bytes.div_ceil(MESSAGES)
    }

    /// How many more bytes of new writes may be sent.
    pub fn room_for_writes(&self) -> usize {
        self.room_below(self.writes_bytes_max())
    }

    fn writes_bytes_max(&self) -> usize {
        (WRITES_TIMES * self.bytes).max(WRITES_TIMES_MIN * self.bytes_min).min(self.bytes_max)
    }

    fn room_below(&self, bytes_max: usize) -> usize {
        bytes_max.saturating_sub(usize::try_from(self.sent - self.arrived).unwrap_or(usize::MAX))
    }

    /// Whether proposals may be sent without taking a turn.
    pub fn admits_proposals(&self) -> bool {
        self.turns[0].is_empty() && self.room_for_writes() > 0
    }

    /// Queues a turn, unless it is waiting already.
    pub fn wait(&mut self, turn: Turn) {
        let queue = &mut self.turns[turn.queue()];
        if !queue.contains(&turn) {
            queue.push_back(turn);
        }
    }

    pub fn has_turns(&self) -> bool {
        self.turns.iter().any(|queue| !queue.is_empty())
    }

    /// Takes the most urgent turn, if there is room for it.
    pub fn next_turn(&mut self) -> Option<Turn> {
        let (has_room_for_writes, has_room) = (self.room_for_writes() > 0, self.room_below(self.bytes) > 0);
        let [proposals, entries, others] = &mut self.turns;
        let urgent = proposals.pop_front_if(|_| has_room_for_writes);
        urgent.or_else(|| entries.pop_front_if(|_| has_room)).or_else(|| others.pop_front_if(|_| has_room))
    }

    /// Keeps the peer's request until its turn comes. `number` is the same for all repeats of a request.
    ///
    /// A repeat is dropped if the answer is still on its way. The peer has then sent the repeat before it got the answer.
    pub fn hold_request(&mut self, (shard, number): (Shard, u64), request: Message) {
        if self.answered.get(&shard).is_none_or(|(answered, _)| *answered != number) {
            self.requests.insert(shard, request);
            self.wait(Turn::Answer(shard));
        }
    }

    pub fn take_request(&mut self, shard: Shard) -> Option<Message> {
        self.requests.remove(&shard)
    }

    /// Records that the data up to here has the answer to a request.
    pub fn answered(&mut self, (shard, number): (Shard, u64)) {
        self.answered.insert(shard, (number, self.sent));
    }

    /// The `sent` of a marker that has to follow the data so far, if one is due. Each turn is followed by a marker. Writes that
    /// took no turn get one only before they would fill the window.
    pub fn mark(&mut self, now: Time, follows_turn: bool) -> Option<Time> {
        let unmarked = self.sent - self.marked;
        let is_awaited = follows_turn || self.has_turns();
        if unmarked > 0 && (is_awaited || 2 * unmarked >= self.writes_bytes_max() as u64) {
            self.marked = self.sent;
            self.is_used_up |= follows_turn && self.room_below(self.bytes) < self.share_bytes();
            self.markers.push_back(Marker { position: self.sent, sent_at: now, was_full: false });
        } else if self.markers.is_empty() || now.since(self.marked_at) < MARK_AGAIN_AFTER {
            return None;
        }
        self.marked_at = now;
        Some(Time(MARKER | self.marked))
    }

    /// Ends a round. If turns are left, or one was cut short, the window is what limits the data that is now in flight.
    pub fn end_round(&mut self) {
        if std::mem::take(&mut self.is_used_up) || self.has_turns() {
            self.markers
                .iter_mut()
                .rev()
                .take_while(|marker| !marker.was_full)
                .for_each(|it| it.was_full = true);
        }
    }

    /// Handles the answer to a marker, which confirms all earlier markers too.
    pub fn handle_answer(&mut self, now: Time, sent: Time) {
        let Some(at) = self.markers.iter().position(|marker| MARKER | marker.position == sent.0) else {
            return;
        };
        let marker = self.markers.drain(..=at).next_back().expect("it was just found");
        let arrived_bytes =
            usize::try_from(marker.position - self.arrived).unwrap_or(usize::MAX).min(self.bytes);
        self.arrived = marker.position;
        self.answered.retain(|_, (_, position)| *position > marker.position);
        self.resize(now, &marker, arrived_bytes);
    }

    /// In each round trip, the window doubles, grows by a quarter, stays, or loses what is queued. Draining the queue lets other
    /// senders on the link measure their distance.
    fn resize(&mut self, now: Time, marker: &Marker, arrived_bytes: usize) {
        let times_min = self.bytes.div_ceil(self.bytes_min);
        let bytes = match self.delay.measure(now, now.since(marker.sent_at), times_min) {
            Load::Light if marker.was_full => self.bytes + arrived_bytes,
            Load::Moderate if marker.was_full => self.bytes + arrived_bytes / 4,
            Load::Light | Load::Moderate | Load::Unclear => return,
            Load::Queued { queued, round_trip } => {
                let queued_bytes = arrived_bytes as u64 * queued.0 / round_trip.0;
                self.bytes - usize::try_from(queued_bytes).unwrap_or(arrived_bytes)
            }
        };
        self.bytes = bytes.min(self.bytes_max).max(self.bytes_min);
    }
}

#[cfg(test)]
mod tests;
