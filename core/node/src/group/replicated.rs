//! What the pod does with every replicated shard, whichever module it belongs to.

use crate::io::window::Turn;
use crate::io::{Counts, Effects, RoundBuffer};
use bytes::Bytes;
use kassa_protocols::ids::{Ballot, Member, PodId, Shard};
use kassa_protocols::members::{Members, Presence, Reconfiguration};
use kassa_protocols::paxos::{self, Replica, Unsent};
use kassa_protocols::tables::{Change, State};
use kassa_protocols::time::Time;
use kassa_shop::plan::Holding;
use smallvec::SmallVec;

/// A replica that lacks at most this many entries counts as caught up, since one round trip brings them.
const LAG_MAX: u64 = 64;

/// The facts about the whole cluster that decide how the members of a shard may change.
pub struct MoveRules {
    /// The pods that cannot wait for absent members.
    pub leaving: Vec<PodId>,
    /// Whether the cluster's level has joint memberships.
    pub knows_joint: bool,
    /// The pods with empty disks that may be waiting for the end of another pod's refill.
    pub next_to_refill: Vec<PodId>,
}

/// This pod's replica of a Paxos shard. The trait lets the pod treat stock, payment and the cluster group alike.
pub trait Replicated: Snapshots {
    fn shard(&self) -> Shard;
    /// The pods that should hold the shard, and the pods that hold it now.
    fn holding(&self) -> &Holding;
    fn replica(&self) -> &Replica;
    /// The Paxos replica. After changing it, call [`Self::drain`] to collect its effects.
    fn replica_mut(&mut self) -> &mut Replica;
    fn state(&self) -> &State;
    fn state_mut(&mut self) -> &mut State;
    fn coverage(&self) -> Coverage;
    fn coverage_mut(&mut self) -> &mut Coverage;
    fn counts(&self) -> &Counts;
    fn out(&mut self) -> &mut Effects;
    /// The peers that need a snapshot, since the last call.
    fn take_snapshots_wanted(&mut self) -> Vec<PodId>;

    /// Records which pods should hold the shard, and which hold it now.
    fn hold(&mut self, now: Time, holding: Holding);
    /// Takes the replica's effects, and applies what is chosen.
    fn drain(&mut self);
    /// Handles a Paxos message, and returns whether the shard's module may now have work and must be polled.
    ///
    /// Most messages only add commands to the log or acknowledge them. The module has nothing to do until those commands are
    /// applied.
    fn handle(&mut self, now: Time, from: PodId, message: paxos::Message) -> bool;
    /// When [`Self::tick`] has something to do.
    fn next_wakeup(&self) -> Time;
    fn tick(&mut self, now: Time);
    /// Proposes the commands that were submitted in this round, usually as one log entry. Called at the end of the round.
    fn flush(&mut self, now: Time);

    /// Whether this pod leads and may serve.
    fn is_leading(&self) -> bool {
        self.replica().is_leading()
    }

    /// Runs a step of the replica, and takes its effects.
    fn step(&mut self, step: &dyn Fn(&mut Replica)) {
        step(self.replica_mut());
        self.drain();
    }

    /// Sends the entries that peers have yet to get. Proposals leave at once if the link has room, and all else waits its turn.
    fn send_entries(&mut self, now: Time, out: &mut RoundBuffer) {
        let unsent: SmallVec<(PodId, Unsent), 4> = self.replica().unsent().collect();
        for (peer, kind) in unsent {
            match out.window(peer) {
                Some(window) if kind == Unsent::Proposed && window.admits_proposals() => {
                    let bytes_max = window.room_for_writes();
                    self.take_turn(now, peer, bytes_max, out);
                }
                Some(window) => window.wait(entries_turn(self.shard(), kind)),
                None => {}
            }
        }
    }

    /// Sends a peer entries until they reach `bytes_max`. If more are left, they wait for another turn.
    fn take_turn(&mut self, now: Time, peer: PodId, bytes_max: usize, out: &mut RoundBuffer) {
        self.replica_mut().send_entries(now, peer, bytes_max);
        self.drain();
        out.take(self.out());
        if let Some((_, kind)) = self.replica().unsent().find(|(to, _)| *to == peer)
            && let Some(window) = out.window(peer)
        {
            window.wait(entries_turn(self.shard(), kind));
        }
    }

    /// Handles the news that the peer `from` has promised the ballot `promised`, perhaps to a candidate that has died since. If
    /// this pod leads with a lower ballot, it must be elected again with a higher one, or the peer would ignore it for ever.
    fn handle_promise(&mut self, now: Time, from: PodId, promised: Ballot) {
        let ballot = self.replica().ballot();
        if promised > ballot && self.is_leading() {
            self.step(&|replica| replica.handle(now, from, paxos::Message::Reject { ballot, promised }));
        }
    }

    /// The next set of voting members, one step closer to the set that the plan wants. `None` unless this pod leads and a change
    /// is possible.
    ///
    /// A pod is added only if it has caught up and passes `is_ready`.
    fn next_members(
        &self,
        now: Time,
        rules: &MoveRules,
        is_ready: &dyn Fn(Member) -> bool,
    ) -> Option<Members> {
        let replica = Some(self.replica()).filter(|replica| replica.is_leading())?;
        let (members, wanted) = (replica.members(), self.holding().members());
        let has_log = |pod| replica.keeps_up(now, pod) && replica.knows_members(pod);
        // A pod that answers from a new disk does not make its lost disk present.
        let is_lost = |member: Member| member.disk < replica.member_of(member.pod).disk;
        let presence =
            |member| if is_lost(member) { Presence::Away } else { replica.presence(now, member.pod) };
        // A shard's size changes only in a refill. The cluster group's voters change all at once, unless a refill would then wait
        // for a new voter that in turn waits for the refill.
        let is_awaited =
            |member: Member| !members.contains(member) && rules.next_to_refill.contains(&member.pod);
        let may_resize = self.shard() == Shard::CLUSTER && !wanted.iter().any(is_awaited);
        // A member that waits with an empty disk cannot return before the refill ends, and the refill may need this change.
        let has_waiting_member = rules.next_to_refill.iter().any(|&pod| members.has_pod(pod));
        let reconfiguration = Reconfiguration {
            wanted,
            leader: replica.member(),
            presence: &presence,
            has_caught_up: &|member| has_log(member.pod) && is_ready(member),
            is_urgent: has_waiting_member
                || rules.leaving.iter().any(|&pod| members.has_pod(pod) && !wanted.has_pod(pod)),
            may_begin_joint: rules.knows_joint && (members.len() == wanted.len() || may_resize),
        };
        reconfiguration.next(members)
    }

    /// Whether this pod leads a shard that it is to leave, and a member that stays could take over now.
    fn is_about_to_hand_over(&self, now: Time) -> bool {
        let (replica, wanted) = (self.replica(), &self.holding().wanted);
        let can_lead =
            |&pod: &PodId| replica.members().contains(replica.member_of(pod)) && replica.keeps_up(now, pod);
        !wanted.contains(&replica.member().pod) && wanted.iter().any(can_lead)
    }

    /// Whether this pod leads, and has yet to remove a member.
    fn has_extra_member(&self) -> bool {
        self.is_leading() && self.replica().members().len() > self.holding().wanted.len()
    }

    /// Whether this pod is meant to become a voting member of the shard, and is not one yet.
    fn is_learning(&self) -> bool {
        !self.replica().is_member() && self.holding().wanted.contains(&self.replica().member().pod)
    }

    /// Whether this pod should not hold the shard, and has heard that it is no member any more.
    fn has_left(&self) -> bool {
        let (replica, me) = (self.replica(), self.replica().member());
        !self.holding().wanted.contains(&me.pod)
            && !replica.durable().members.contains(me)
            && !replica.is_member()
    }

    /// What the replica still lacks. `None` if it has caught up.
    fn lag(&self) -> Option<Lag> {
        match self.replica().lacks() {
            // A future voter of the cluster group may wait for another one that is down, and serves clients meanwhile.
            _ if self.is_learning() && self.shard() != Shard::CLUSTER => Some(Lag::Records),
            None => Some(Lag::Unknown),
            Some(entries) => (entries > LAG_MAX).then_some(Lag::Entries(entries)),
        }
    }
}

const fn entries_turn(shard: Shard, kind: Unsent) -> Turn {
    match kind {
        Unsent::Proposed => Turn::Proposals(shard),
        Unsent::Chosen => Turn::Entries(shard),
    }
}

/// Operations on all of a group's records at once, for checkpoints and snapshots.
pub trait Snapshots {
    /// Writes the deferred state to the shard's records. That is the state which commands change only in memory, such as open
    /// transactions.
    fn save_deferred(&mut self);

    /// All records in key order, including those that [`Self::save_deferred`] has yet to write.
    fn records(&self) -> Vec<(Bytes, Bytes)>;

    /// Installs the complete snapshot in `staged` if it is ahead of this replica, and returns whether it was. The caller must
    /// then checkpoint the shard in this round, which switches the disk to the staged copy and its log position together.
    fn install(&mut self, now: Time, staged: State, position: paxos::Durable) -> bool;

    /// Returns the table writes that checkpoint the shard's current state. `position` is that of this round's record in the pod's
    /// log.
    fn checkpoint(&mut self, position: u64) -> Vec<Change>;
}

/// What a replica has to get before it has caught up.
#[derive(Debug, thiserror::Error)]
pub enum Lag {
    #[error("has not heard from its leader")]
    Unknown,
    #[error("lacks {0} entries")]
    Entries(u64),
    #[error("is being refilled")]
    Records,
    #[error("has not compared its orders with their owner's")]
    Carts,
}

/// How much of the pod's log a shard's checkpoint covers.
#[derive(Clone, Copy, Debug)]
pub struct Coverage {
    /// The log position of the checkpoint.
    pub covered: u64,
    /// The shard's oldest log record that the checkpoint does not cover.
    pub oldest_needed: Option<u64>,
}

impl Coverage {
    /// The value of `covered` for a replica that was added after the cluster formed, and has no checkpoint yet. A starting pod
    /// skips the shard's log records then, since they may belong to an earlier replica of the shard on this pod.
    pub const NONE: u64 = u64::MAX;

    pub fn new(replica: u32, checkpoint: Option<u64>) -> Self {
        Self::at(checkpoint.unwrap_or(if replica > 0 { Self::NONE } else { 0 }))
    }

    pub const fn at(covered: u64) -> Self {
        Self { covered, oldest_needed: None }
    }

    /// Notes that the shard has a log record at `position`, which must be kept until the shard's next checkpoint.
    pub fn need(&mut self, position: u64) {
        self.oldest_needed.get_or_insert(position);
    }
}
