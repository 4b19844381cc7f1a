//! The voting members of a shard, and membership changes.
//!
//! Membership is stored in the log, in entries that list all members. A replica uses the last such entry as soon as it
//! accepts it, even before the entry is chosen. Each change adds or removes one member, so any majority before a change
//! intersects any majority after it (Ongaro 2014, §4.1). A leader proposes a change only once its own `Lead` entry and
//! the previous change are chosen.
//!
//! A candidate or a reader therefore needs answers from a majority of the members named by the newest log that it sees.
//!
//! The desired membership comes from a placement *plan*, and a leader may not know the latest plan. So a membership
//! records its plan's number, and a leader with an older plan changes nothing. Otherwise this could happen: leader p1
//! adds p3 and removes p6, and p6 is told to delete its replica. Then p5 leads with the old plan, removes p3, and adds
//! p6 just as p6 deletes its data.

use crate::breaks;
use crate::ids::{Member, PodId};
use serde::{Deserialize, Serialize};

/// The most copies of a shard that can be configured.
pub const REPLICAS_MAX: usize = 7;
/// One more than the most replicas, because a new member joins before an old one leaves.
pub const MEMBERS_MAX: usize = REPLICAS_MAX + 1;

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

/// The voting members of a shard. If there is no leader, they stand for election in this order.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "(u32, Vec<Member>)", into = "(u32, Vec<Member>)")]
pub struct Members {
    count: usize,
    all: [Member; MEMBERS_MAX],
    /// The number of the placement plan that this membership follows. Later plans have higher numbers.
    plan: u32,
}

impl Members {
    /// # Panics
    /// If there are more than [`MEMBERS_MAX`] members.
    #[must_use]
    pub fn of(members: impl IntoIterator<Item = Member>) -> Self {
        let members: Vec<Member> = members.into_iter().collect();
        Self::try_from((0, members)).expect("a shard has few members")
    }
    /// The same members, with the plan number set to `plan`.
    #[must_use]
    pub const fn by_plan(self, plan: u32) -> Self {
        Self { plan, ..self }
    }

    /// The members on these pods' first disks.
    #[must_use]
    pub fn first(pods: &[PodId]) -> Self {
        Self::of(pods.iter().map(|&pod| pod.into()))
    }

    pub fn iter(&self) -> impl Iterator<Item = Member> + '_ {
        self.all[..self.count].iter().copied()
    }
    #[must_use]
    pub const fn len(&self) -> usize {
        self.count
    }
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }
    #[must_use]
    pub const fn majority(&self) -> usize {
        self.count / 2 + 1
    }
    #[must_use]
    pub fn contains(&self, member: Member) -> bool {
        self.iter().any(|known| known == member)
    }
    /// Whether `others` has the same plan number and the same members, in any order.
    #[must_use]
    pub fn are(&self, others: &Self) -> bool {
        self.plan == others.plan && self.have_same(others)
    }
    fn have_same(&self, others: &Self) -> bool {
        self.count == others.count && self.iter().all(|member| others.contains(member))
    }
    /// Whether the pod is a member with any of its disks.
    #[must_use]
    pub fn has_pod(&self, pod: PodId) -> bool {
        self.iter().any(|known| known.pod == pod)
    }

    #[must_use]
    pub fn with(&self, member: Member) -> Self {
        Self::of(self.iter().chain([member])).by_plan(self.plan)
    }
    #[must_use]
    pub fn without(&self, member: Member) -> Self {
        Self::of(self.iter().filter(|known| *known != member)).by_plan(self.plan)
    }

    /// Whether the two memberships differ by at most one member, which ensures that their majorities intersect.
    #[must_use]
    pub fn overlap(&self, others: &Self) -> bool {
        let shared = self.iter().filter(|member| others.contains(*member)).count();
        self.count + others.count - 2 * shared <= 1 || breaks::is("two-at-once")
    }

    /// The next membership on the way to `wanted`. `None` if `wanted` is reached, or if no change is safe yet. `me` is
    /// the leader, which never removes itself.
    ///
    /// A member whose disk is lost is removed first, since it can never vote again. Otherwise a new member joins before
    /// an old one leaves, so that the shard can still survive a failure.
    ///
    /// While a member is unreachable, no member is added whose vote would be needed at once. Otherwise this could
    /// happen: p0 and p1 add p3 while p2 is down, p3 stops before it hears of that, and two of four members are no
    /// majority.
    ///
    /// The exception is the replacement of the unreachable member, since a dead pod could otherwise never be removed.
    /// Even then the replacement joins first. Otherwise this could happen: p2 is briefly cut off, p0 removes it, and p1
    /// loses its disk. If a member merely lags, the leader waits for it.
    #[must_use]
    pub fn towards(
        &self,
        wanted: &Self,
        me: Member,
        presence: impl Fn(Member) -> Presence,
        has_caught_up: impl Fn(Member) -> bool,
    ) -> Option<Self> {
        if wanted.plan < self.plan && !breaks::is("old-plan-counts") {
            return None;
        }
        let next = if self.have_same(wanted) {
            // Record the newer plan number, so that a leader with an older plan cannot change the members.
            (self.plan < wanted.plan).then_some(*self)
        } else {
            self.one_nearer(wanted, me, presence, has_caught_up)
        };
        next.map(|next| next.by_plan(wanted.plan))
    }

    /// Adds the successor of a running member that cannot wait for absent members to return, where [`Self::towards`]
    /// would wait. The successor's vote is needed at once, as that of the leaving member is now.
    #[must_use]
    pub fn with_successor(
        &self,
        wanted: &Self,
        me: Member,
        presence: impl Fn(Member) -> Presence,
        has_caught_up: impl Fn(Member) -> bool,
    ) -> Option<Self> {
        let successor = wanted.iter().find(|&member| !self.has_pod(member.pod) && has_caught_up(member))?;
        let count =
            |is: Presence| self.iter().filter(|&member| member != me && presence(member) == is).count();
        let is_steady = 1 + count(Presence::KeepsUp) >= self.majority() && count(Presence::Lags) == 0;
        (is_steady && self.count == wanted.count && self.plan <= wanted.plan)
            .then(|| self.with(successor).by_plan(wanted.plan))
    }

    fn one_nearer(
        &self,
        wanted: &Self,
        me: Member,
        presence: impl Fn(Member) -> Presence,
        has_caught_up: impl Fn(Member) -> bool,
    ) -> Option<Self> {
        let is_lost = |member: &Member| wanted.iter().any(|it| it.pod == member.pod && it.disk > member.disk);
        if let Some(lost) = self.iter().find(is_lost) {
            return (lost != me).then(|| self.without(lost));
        }
        if self.count > wanted.count {
            let leaving = self.iter().filter(|member| !wanted.contains(*member) && *member != me);
            return Some(self.without(leaving.min_by_key(|member| presence(*member) == Presence::KeepsUp)?));
        }
        let mut missing = wanted.iter().filter(|member| !self.contains(*member));
        let next = self.with(missing.find(|member| has_caught_up(*member))?);
        if breaks::is("two-at-once") && wanted.contains(me) {
            return Some(*wanted);
        }
        let keeps_up = |member: &Member| *member == me || presence(*member) == Presence::KeepsUp;
        let there = self.iter().filter(keeps_up).count();
        if there == self.count || there >= next.majority() || breaks::is("needed-at-once") {
            return Some(next);
        }
        let other = self.iter().find(|member| !keeps_up(member) && !wanted.contains(*member))?;
        // With five members, a lost zone takes two at once. They are replaced one after the other.
        let away = self.iter().filter(|member| *member != me && presence(*member) == Presence::Away).count();
        let are_all_away = there + away == self.count && there >= self.majority();
        if there + 1 < self.count && !are_all_away {
            return None;
        }
        match presence(other) {
            Presence::Away if breaks::is("absent-goes-first") => Some(self.without(other)),
            Presence::Away => Some(next),
            Presence::Lags | Presence::KeepsUp => {
                breaks::is("laggard-goes-first").then(|| self.without(other))
            }
        }
    }
}

/// More members than a shard may have.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("a shard has at most {MEMBERS_MAX} members, not {0}")]
pub struct TooMany(usize);

impl TryFrom<(u32, Vec<Member>)> for Members {
    type Error = TooMany;

    fn try_from((plan, members): (u32, Vec<Member>)) -> Result<Self, TooMany> {
        let mut all = [Member::default(); MEMBERS_MAX];
        all.get_mut(..members.len()).ok_or(TooMany(members.len()))?.copy_from_slice(&members);
        Ok(Self { count: members.len(), all, plan })
    }
}

impl From<Members> for (u32, Vec<Member>) {
    fn from(members: Members) -> Self {
        (members.plan, members.iter().collect())
    }
}

impl std::fmt::Debug for Members {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.iter().map(|member| member.to_string())).finish()
    }
}

impl std::fmt::Display for Members {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        for (at, member) in self.iter().enumerate() {
            write!(f, "{}{member}", if at == 0 { "" } else { " " })?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(pods: &[u8]) -> Members {
        Members::of(pods.iter().map(|&pod| PodId(pod).into()))
    }

    /// Each membership on the way from `from` to `wanted`, with the first pod as leader.
    fn way(from: Members, wanted: Members) -> Vec<String> {
        let me = from.iter().next().expect("somebody leads");
        let mut at = from;
        let mut way = Vec::new();
        while let Some(next) = at.towards(&wanted, me, |_| Presence::KeepsUp, |_| true) {
            assert!(next.overlap(&at), "{next:?} after {at:?}");
            at = next;
            way.push(at.to_string());
        }
        way
    }

    #[test]
    fn one_comes_before_another_goes() {
        assert_eq!(way(members(&[0, 1, 2]), members(&[0, 1, 3])), ["p0 p1 p2 p3", "p0 p1 p3"]);
        assert_eq!(way(members(&[0, 1, 2]), members(&[0, 1, 2])), [""; 0]);
        let others = way(members(&[0, 1, 2]), members(&[0, 3, 4]));
        assert_eq!(others, ["p0 p1 p2 p3", "p0 p2 p3", "p0 p2 p3 p4", "p0 p3 p4"]);
        assert_eq!(way(members(&[0, 1, 2]), members(&[1, 2, 3])), ["p0 p1 p2 p3"], "the leader stays");
        let (wanted, me) = (members(&[0, 1, 3]), PodId(0).into());
        let waits = members(&[0, 1, 2]).towards(&wanted, me, |_| Presence::KeepsUp, |_| false);
        assert_eq!(waits, None);
    }

    #[test]
    fn nobody_comes_who_would_be_needed_at_once() {
        let next_if = |from: &[u8], wanted: &[u8], pod: u8, is: Presence| {
            let presence = |member: Member| if member.pod == PodId(pod) { is } else { Presence::KeepsUp };
            members(from).towards(&members(wanted), PodId(0).into(), presence, |_| true)
        };
        let next = |from: &[u8], wanted: &[u8], pod| next_if(from, wanted, pod, Presence::Away);
        assert_eq!(next(&[0, 1, 2], &[0, 1, 2, 3], 2), None);
        assert_eq!(next(&[0, 1, 2], &[0, 1, 3], 2), Some(members(&[0, 1, 2, 3])), "but a successor");
        assert_eq!(
            next(&[0, 1, 2, 3], &[0, 3, 4], 2),
            Some(members(&[0, 1, 3])),
            "the absent one goes first"
        );
        assert_eq!(
            next_if(&[0, 1, 2], &[0, 1, 3], 2, Presence::Lags),
            None,
            "it is needed until another has come"
        );
        assert_eq!(next(&[0, 1], &[0, 1, 3], 2), Some(members(&[0, 1, 3])));
        assert_eq!(
            next(&[0, 1, 2, 3], &[0, 1, 2, 3, 4], 2),
            Some(members(&[0, 1, 2, 3, 4])),
            "three of five"
        );
    }

    #[test]
    fn two_absent_members_of_five_are_replaced_in_turn() {
        let next = |wanted: &[u8], fifth: Presence| {
            let presence = |member: Member| match member.pod.0 {
                3 => Presence::Away,
                4 => fifth,
                _ => Presence::KeepsUp,
            };
            members(&[0, 1, 2, 3, 4]).towards(&members(wanted), PodId(0).into(), presence, |_| true)
        };
        assert_eq!(next(&[0, 1, 2, 3, 5], Presence::Away), Some(members(&[0, 1, 2, 3, 4, 5])));
        assert_eq!(next(&[0, 1, 3, 4, 5], Presence::Away), None, "both absent members are to stay");
        assert_eq!(next(&[0, 1, 2, 4, 5], Presence::Lags), None, "a member that lags is waited for");
    }

    #[test]
    fn a_successor_joins_without_an_absent_member_but_waits_for_one_that_lags() {
        let next = |from: Members, second: Presence| {
            let presence = |member: Member| if member.pod == PodId(1) { second } else { Presence::KeepsUp };
            from.with_successor(&members(&[0, 1, 2]), PodId(0).into(), presence, |_| true)
        };
        assert_eq!(next(members(&[0, 1, 5]), Presence::Away), Some(members(&[0, 1, 5, 2])));
        assert_eq!(next(members(&[0, 1, 5]), Presence::Lags), None);
        assert_eq!(next(members(&[0, 1, 5]).by_plan(1), Presence::Away), None, "the plan is outdated");
        assert_eq!(next(members(&[0, 1, 4, 5]), Presence::Away), None, "a member has to leave first");
    }

    #[test]
    fn the_order_makes_no_others() {
        assert!(members(&[2, 0, 1]).are(&members(&[0, 1, 2])));
        assert!(!members(&[0, 1]).are(&members(&[0, 1, 2])));
        assert!(!members(&[0, 1, 3]).are(&members(&[0, 1, 2])));
    }

    #[test]
    fn a_lost_disk_goes_before_the_new_one_comes() {
        let new = Member { pod: PodId(2), disk: 1 };
        assert_eq!(way(members(&[0, 1, 2]), members(&[0, 1]).with(new)), ["p0 p1", "p0 p1 p2/1"]);
    }

    #[test]
    fn a_leader_with_an_older_plan_changes_nothing() {
        let next = |from: Members, wanted: Members| {
            from.towards(&wanted, PodId(0).into(), |_| Presence::KeepsUp, |_| true)
        };
        let (before, after) = (members(&[0, 1, 2]), members(&[0, 1, 3]).by_plan(2));
        assert_eq!(next(after, before.by_plan(1)), None);
        assert_eq!(next(after, after), None);
        assert_eq!(next(before, after), Some(members(&[0, 1, 2, 3]).by_plan(2)));
        assert_eq!(next(before, before.by_plan(3)), Some(before.by_plan(3)), "a move was taken back");
    }

    #[test]
    fn majorities_before_and_after_a_change_overlap() {
        assert!(members(&[0, 1, 2]).overlap(&members(&[0, 1])));
        assert!(members(&[0, 1, 2]).overlap(&members(&[0, 1, 2, 3])));
        assert!(!members(&[0, 1, 2]).overlap(&members(&[0, 1, 3])));
        assert!(!members(&[0]).overlap(&members(&[0, 1, 2])));
    }
}
