//! How a leader brings a shard's members to those that the plan wants.
//!
//! A move takes two log entries: a joint membership, and then its new half. Whatever failure both the old and the new
//! members would survive, the shard survives at every moment between them.
//!
//! Other changes add or remove one member at a time (Ongaro 2014, §4.1): refills, moves of an even number of replicas,
//! and moves in a cluster whose pods may not know joint memberships.

use super::{MEMBERS_MAX, Members};
use crate::ids::Member;

/// A member's replication status, as the leader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// The member has nearly all of the leader's log.
    KeepsUp,
    /// The member is alive, but is far behind or has not reported its position yet.
    Lags,
    /// The member has been silent for an election timeout.
    Away,
}

/// What a leader knows when it chooses the next membership.
pub struct Reconfiguration<'a> {
    pub wanted: Members,
    pub leader: Member,
    pub presence: &'a dyn Fn(Member) -> Presence,
    /// Whether a new replica has all the shard's data, including the newest membership.
    pub has_caught_up: &'a dyn Fn(Member) -> bool,
    /// Whether the change cannot wait for absent members to return.
    pub is_urgent: bool,
    pub may_begin_joint: bool,
}

/// The state of a move whose joint membership is in the log.
enum Move {
    /// A new member is absent or still catches up, so the old members keep their votes.
    Joining,
    /// All new members have caught up.
    Joined,
    /// The plan no longer wants a member that joins, or again wants one that leaves.
    TakenBack,
    /// A member has lost its disk before all new members have caught up.
    DiskLost,
}

impl Reconfiguration<'_> {
    /// The membership that should follow `members`. `None` if those are the wanted ones, or if no change is safe yet.
    /// The leader never removes itself.
    #[must_use]
    pub fn next(&self, members: &Members) -> Option<Members> {
        let next = self.step(members)?;
        self.check_change(members, &next);
        // Keep an unwanted member while the wanted ones lack a quorum, as they may after the loss of a zone.
        next.is_quorum(|member| self.is_present(member)).then_some(next)
    }

    /// Asserts the rules that every change must keep, however it was chosen.
    fn check_change(&self, members: &Members, next: &Members) {
        debug_assert!(next.quorums_intersect(members), "quorums before and after intersect");
        debug_assert!(
            next.contains(self.leader) || !members.contains(self.leader),
            "the leader stays a member"
        );
        debug_assert!(next.plan >= members.plan, "members never return to an older plan");
        debug_assert!(
            !members.is_joint() || next.have_same(&members.old_half()) || next.have_same(&members.new_half()),
            "a joint membership is followed by one of its halves"
        );
    }

    pub(crate) fn step(&self, members: &Members) -> Option<Members> {
        // An older plan could bring back a member that has been told to delete its replica.
        if self.wanted.plan < members.plan {
            return None;
        }
        let next = if members.is_joint() {
            self.end_joint(members)
        } else if members.have_same(&self.wanted) {
            // Record the newer plan number, so that a leader with an older plan cannot change the members.
            (members.plan < self.wanted.plan).then_some(*members)
        } else if let Some(lost) = members.iter().find(|&member| self.is_lost(member)) {
            // A lost disk goes first, since it can never vote again.
            (lost != self.leader).then(|| members.without(lost))
        } else if self.moves_jointly(members) {
            self.begin_joint(members)
        } else {
            self.one_nearer(members).or_else(|| self.with_successor(members))
        };
        next.map(|next| next.by_plan(self.wanted.plan))
    }

    fn moves_jointly(&self, members: &Members) -> bool {
        // A quorum of an even number would gain nothing, and one member has no quorum but itself.
        self.may_begin_joint && [members, &self.wanted].iter().all(|it| it.len() >= 3 && it.len() % 2 == 1)
    }

    /// The joint membership that begins a move.
    ///
    /// Unless the move is urgent, no new member joins whose vote would have to make up for an absent member that stays.
    /// Otherwise this could happen: p1 is down, p0 and p2 begin to replace p2 by p3, and p3 stops before it hears of that.
    fn begin_joint(&self, members: &Members) -> Option<Members> {
        let joint = members.joint_with(&self.nearest(members)?);
        let is_present = |member| members.contains(member) && self.is_present(member);
        let is_safe = self.staying(members).all(is_present) || joint.is_quorum(is_present);
        let may_begin = is_safe || self.is_urgent && !self.any_lags(members);
        (joint.is_joint() && may_begin).then_some(joint)
    }

    /// The wanted members, or the nearest set that is possible now: in place of a new member that is away, an old one
    /// stays. `None` while a new member is catching up.
    fn nearest(&self, members: &Members) -> Option<Members> {
        let (mut ready, awaited): (Vec<Member>, Vec<Member>) =
            self.missing(members).partition(|&member| (self.has_caught_up)(member));
        if awaited.into_iter().any(|member| (self.presence)(member) != Presence::Away) {
            return None;
        }
        ready.truncate(MEMBERS_MAX - members.len());
        let mut leaving: Vec<Member> = self.leaving(members).collect();
        leaving.sort_by_key(|&member| (member != self.leader, !self.is_present(member)));
        let is_complete = self.staying(members).count() + ready.len() == self.wanted.len();
        let count = if is_complete { self.wanted.len() } else { self.wanted.len().min(members.len()) };
        Some(Members::of(self.staying(members).chain(ready).chain(leaving).take(count)))
    }

    /// The half of `joint` that follows it, if the move can end now.
    ///
    /// ```text
    ///                                   Joining
    ///                                   ┌─────┐
    ///                                   ▼     │
    /// ┌─────────────┐  begin_joint   ┌────────┴────┐    Joined     ┌─────────────┐
    /// │ old members │ ─────────────▶ │    joint    │ ────────────▶ │ new members │
    /// └─────────────┘                └──────┬──────┘               └─────────────┘
    ///        ▲                              │
    ///        └──── TakenBack, DiskLost ─────┘
    /// ```
    ///
    /// Either half is safe, because each joint quorum contains a majority of that half. Nothing else may follow, not even the
    /// removal of a lost disk. Otherwise this could happen: p0, p1 and p2 are becoming p0, p1 and p3. The plan changes, p2
    /// removes p0 and commits with p3, while p0 and p1 elect a second leader.
    fn end_joint(&self, joint: &Members) -> Option<Members> {
        let (old, new) = (joint.old_half(), joint.new_half());
        match self.state_of_move(joint) {
            Move::Joining => None,
            Move::Joined => self.half_with_leader(joint, new, old),
            Move::TakenBack => self.half_with_leader(joint, old, new),
            // Only a membership that is not joint can drop the lost disk, and the old members need not wait for anybody.
            Move::DiskLost => self.half_with_leader(joint, old, new),
        }
    }

    fn state_of_move(&self, joint: &Members) -> Move {
        let (old, new) = (joint.old_half(), joint.new_half());
        let joining = || new.iter().filter(|&member| !old.contains(member));
        let adds_unwanted = joining().any(|member| !self.wanted.contains(member));
        let removes_wanted = self.staying(&old).any(|member| !new.contains(member));
        if adds_unwanted || removes_wanted {
            Move::TakenBack
        } else if joining().all(|member| member == self.leader || (self.has_caught_up)(member)) {
            Move::Joined
        } else if self.has_lost_disk(joint) {
            Move::DiskLost
        } else {
            Move::Joining
        }
    }

    /// The `preferred` half of `joint`, if the leader is in it. A leader cannot remove itself. So it otherwise leaves the
    /// choice to its successor, or takes the `fallback` half if no handover will come.
    fn half_with_leader(&self, joint: &Members, preferred: Members, fallback: Members) -> Option<Members> {
        if preferred.contains(self.leader) {
            return Some(preferred);
        }
        // A handover waits for the leader's entries to be chosen, and a large write quorum may need the lost disk for that.
        let will_hand_over = !self.wanted.contains(self.leader)
            && !self.has_lost_disk(joint)
            && self.staying(joint).any(|member| self.is_present(member));
        (!will_hand_over).then_some(fallback)
    }

    /// Adds or removes one member, which is safe because majorities of two sets that differ by one member intersect. A
    /// new member joins before an old one leaves, so that the shard can still survive a failure.
    ///
    /// While a member is unreachable, no member is added whose vote would be needed at once. Otherwise this could
    /// happen: p0 and p1 add p3 while p2 is down, p3 stops before it hears of that, and two of four members are no
    /// majority.
    ///
    /// The exception is the replacement of the unreachable member, since a dead pod could otherwise never be removed.
    /// Even then the replacement joins first. Otherwise this could happen: p2 is briefly cut off, p0 removes it, and p1
    /// loses its disk. If a member merely lags, the leader waits for it.
    fn one_nearer(&self, members: &Members) -> Option<Members> {
        if members.len() > self.wanted.len() {
            let leaving = self.leaving(members).filter(|&member| member != self.leader);
            return Some(members.without(leaving.min_by_key(|&member| self.is_present(member))?));
        }
        let next = members.with(self.missing(members).find(|&member| (self.has_caught_up)(member))?);
        let is_present = |member| members.contains(member) && self.is_present(member);
        if members.iter().all(is_present) || next.is_quorum(is_present) {
            return Some(next);
        }
        let absent = self.leaving(members).find(|&member| !is_present(member))?;
        if self.any_lags(members) {
            return None;
        }
        // With five members, a lost zone takes two at once. They are replaced one after the other.
        let is_only_absentee = members.iter().all(|member| member == absent || is_present(member));
        (is_only_absentee || members.is_quorum(is_present)).then_some(next)
    }

    /// Adds a member in an urgent change. Its vote is needed at once, as that of each present member is now.
    pub(crate) fn with_successor(&self, members: &Members) -> Option<Members> {
        let successor = self.missing(members).find(|&member| (self.has_caught_up)(member))?;
        let is_steady = members.is_quorum(|member| self.is_present(member)) && !self.any_lags(members);
        (self.is_urgent && is_steady && members.len() <= self.wanted.len()).then(|| members.with(successor))
    }

    fn staying(&self, members: &Members) -> impl Iterator<Item = Member> {
        members.iter().filter(|&member| self.wanted.contains(member))
    }
    fn leaving(&self, members: &Members) -> impl Iterator<Item = Member> {
        members.iter().filter(|&member| !self.wanted.contains(member))
    }
    fn missing(&self, members: &Members) -> impl Iterator<Item = Member> {
        self.wanted.iter().filter(|member| !members.has_pod(member.pod))
    }
    /// Whether the plan wants a newer disk of the member's pod.
    fn is_lost(&self, member: Member) -> bool {
        self.wanted.iter().any(|it| it.pod == member.pod && it.disk > member.disk)
    }
    fn has_lost_disk(&self, members: &Members) -> bool {
        members.iter().any(|member| self.is_lost(member))
    }
    fn is_present(&self, member: Member) -> bool {
        member == self.leader || (self.presence)(member) == Presence::KeepsUp
    }
    fn any_lags(&self, members: &Members) -> bool {
        members.iter().any(|member| member != self.leader && (self.presence)(member) == Presence::Lags)
    }
}

#[cfg(test)]
mod tests;
