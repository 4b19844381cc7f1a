//! Checks the peers' liveness once for all shards. Idle shards can then go *quiet*, that is, stop their own heartbeats.
//!
//! A pod's shards may be quiet while the cluster is *calm*: every pod answers its pings, and no shard moves. A pod *rests* once
//! all its shards are quiet and no client asks. It then pings its peers once a second instead of on every beat, and most of its
//! rounds do not look at any shard.
//!
//! A request ends the rest of the pod that takes it. That pod pings all others at once, and tells them of any pod that does not
//! answer. So a leader that has hung unnoticed costs the first request one election time-out, as it does in a busy cluster.

use super::failure_detector::{FailureDetector, Watch};
use crate::Input;
use crate::io::RoundBuffer;
use crate::io::message::Message;
use crate::io::window::Window;
use crate::shards::Shards;
use kassa_protocols::ids::PodId;
use kassa_protocols::time::{Span, Time};

/// An idle pod runs the timers of its shards at least this often.
const SLEEP_MAX: Span = Span::from_millis(1_000);

pub struct Quiescence {
    /// How long the pod must have had no clients before it rests, that is, slows its pings and skips its shards in most rounds.
    quiet_after: Span,
    /// When a client last waited here.
    asked_at: Time,
    /// Whether, at the last heartbeat, all peers answered their pings, no shard was moving, and the pods' health was stable.
    is_calm: bool,
    is_resting: bool,
    /// Rounds skip the shards until this time. It is set only while the pod rests, and any input that may concern a shard clears
    /// it.
    asleep_until: Option<Time>,
}

impl Quiescence {
    pub const fn new(quiet_after: Span, now: Time) -> Self {
        Self { quiet_after, asked_at: now, is_calm: false, is_resting: false, asleep_until: None }
    }

    pub const fn is_resting(&self) -> bool {
        self.is_resting
    }

    /// How often the pod must ping its peers.
    ///
    /// A pod with waiting clients pings most often, since a client may be waiting for a leader that hangs. The other pods would
    /// notice that late: an idle shard has no heartbeats, and an idle pod pings rarely.
    pub fn watch(&self, has_clients: bool) -> Watch {
        if self.is_resting {
            Watch::Resting
        } else if self.is_calm && !has_clients {
            Watch::Routine
        } else {
            Watch::Close
        }
    }

    pub const fn asleep_until(&self) -> Option<Time> {
        self.asleep_until
    }

    /// Whether a round at this time has nothing to do but pings.
    pub fn is_asleep(&self, now: Time) -> bool {
        self.asleep_until.is_some_and(|until| now < until)
    }

    /// Lets a resting pod skip its shards until `next_wakeup`, when their next timer is due. Called at the end of a round.
    pub fn fall_asleep(
        &mut self,
        now: Time,
        shards: &Shards,
        out: &RoundBuffer,
        next_wakeup: impl FnOnce() -> Time,
    ) {
        let may_sleep =
            self.is_resting && shards.are_quiet() && !out.windows().values().any(Window::has_turns);
        self.asleep_until = may_sleep.then(|| next_wakeup().min(now + SLEEP_MAX));
    }

    /// Makes the pod run its shards again, unless the input is routine for an idle pod, such as a ping or a clock reading.
    pub fn note_input(&mut self, now: Time, input: &Input, detector: &mut FailureDetector) {
        let is_ping =
            |message| matches!(message, &(Message::Ping { .. } | Message::Pong(_) | Message::Clock { .. }));
        match input {
            Input::WallClock(_) => return,
            Input::Waiting(pods) if pods.is_empty() => return,
            Input::Frame { messages, .. } if messages.iter().all(is_ping) => return,
            Input::Request { .. } => self.note_client(now, detector),
            Input::Link { .. } | Input::HandOver | Input::Drain(_) => self.end(now, detector),
            Input::Waiting(_) | Input::Frame { .. } | Input::Gone { .. } => {}
            Input::Raise { .. } | Input::Written(_) | Input::Read { .. } => {}
        }
        self.asleep_until = None;
    }

    /// Records that a client is waiting, which ends the pod's rest.
    pub const fn note_client(&mut self, now: Time, detector: &mut FailureDetector) {
        self.asked_at = now;
        self.end(now, detector);
    }

    /// Takes the pod out of its idle mode. The peers are pinged at once, since an idle pod pings rarely and may not have noticed
    /// that a peer hangs.
    const fn end(&mut self, now: Time, detector: &mut FailureDetector) {
        self.asleep_until = None;
        if std::mem::replace(&mut self.is_resting, false) {
            detector.hurry(now);
        }
    }

    /// Decides whether idle shards may stop their heartbeats, and whether the whole pod goes into its idle mode. Called on each
    /// tick of the heartbeat timer, before the peers are pinged.
    pub fn judge(
        &mut self,
        now: Time,
        detector: &mut FailureDetector,
        shards: &mut Shards,
        out: &mut RoundBuffer,
        peers: impl FnOnce(&Shards, &RoundBuffer) -> Vec<PodId>,
    ) {
        let silent = detector.find_silent(now);
        if self.is_asleep(now) && detector.is_settled() {
            return;
        }
        let peers = peers(shards, out);
        for silent in silent {
            for &peer in peers.iter().filter(|peer| **peer != silent) {
                out.send_before_sync(peer, Message::Silent(silent));
            }
        }
        let answers = |&pod: &PodId| out.is_up(pod) && detector.answers(pod);
        let is_calm = peers.iter().all(answers) && !shards.plan().is_moving(|pod| out.is_up(pod));
        shards.allow_quiet(now, is_calm, out);
        self.asleep_until = None;
        self.is_calm = is_calm && detector.is_settled();
        self.is_resting = self.is_calm && now.since(self.asked_at) >= self.quiet_after && shards.are_quiet();
    }
}
