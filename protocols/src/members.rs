//! Who decides about a shard, and how that changes.
//!
//! The members are part of the log: an entry names all of them. A replica goes by the last such entry that it has,
//! from the moment that it accepts it, whether it is chosen or not. One member comes or goes at a time, so that any
//! majority from before a change has a member in common with any from after it (Ongaro 2014, §4.1). A leader proposes a
//! change only once its own `Lead` and the change before are chosen.
//!
//! So a candidate or a reader counts answers by the newest log among them: if it is the log of
//! other members, theirs are needed.
//!
//! Who should decide is planned elsewhere, and a leader may not have heard of the newest plan. So members name the plan that they
//! follow, and a leader whose plan is older changes nothing. This forbids: p1 leads, adds p3 and removes p6, as planned, and
//! p6 is told to delete its replica. Then p5 leads, has heard of neither, removes p3 and adds p6, which deletes its replica.

use crate::breaks;
use crate::ids::{Member, PodId};
use serde::{Deserialize, Serialize};

/// The most copies of a shard that can be configured.
pub const REPLICAS_MAX: usize = 7;
/// All replicas, and one that comes before another goes.
pub const MEMBERS_MAX: usize = REPLICAS_MAX + 1;

/// How a leader sees a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// It has nearly all that the leader has.
    KeepsUp,
    /// It is there, and lacks more, or has not said yet how far it is.
    Lags,
    /// It has been silent for an election time-out.
    Away,
}

/// Those who decide about a shard. Without a leader they stand for election one after the other, in this order.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "(u32, Vec<Member>)", into = "(u32, Vec<Member>)")]
pub struct Members {
    count: usize,
    all: [Member; MEMBERS_MAX],
    /// Which plan they follow: the shard's plans are counted.
    plan: u32,
}

impl Members {
    /// # Panics
    /// If they are too many.
    #[must_use]
    pub fn of(members: impl IntoIterator<Item = Member>) -> Self {
        let members: Vec<Member> = members.into_iter().collect();
        Self::try_from((0, members)).expect("a shard has few members")
    }
    /// The same members, by this plan.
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
    /// Whether these are the `others` in whatever order, by the same plan.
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

    /// Whether any majority of these has a member in common with any majority of the `others`.
    #[must_use]
    pub fn overlap(&self, others: &Self) -> bool {
        let shared = self.iter().filter(|member| others.contains(*member)).count();
        self.count + others.count - 2 * shared <= 1 || breaks::is("two-at-once")
    }

    /// The next change on the way to the members that are `wanted`; none if they are reached, or one of them is yet to
    /// catch up. `me` leads, and cannot go before another does.
    ///
    /// A lost disk goes first, since it can only be in the way. Of those that are there the new one comes first: with
    /// fewer than are wanted the next failure would stop the shard.
    ///
    /// While a member is away, nobody comes whose vote would be needed at once. This forbids: p0 and p1 add p3 while p2 is
    /// lost, p3 is told to stop before it has heard of that, and two of four can decide nothing any more.
    ///
    /// The exception is the successor of the member that is away, or a pod that is gone for good could never leave. The
    /// successor comes first, also then. This forbids: p2 is cut off for a moment, p0 removes it, and p1 loses its disk.
    /// A member that only lags is waited for.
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
            // So that no leader with an older plan changes them any more.
            (self.plan < wanted.plan).then_some(*self)
        } else {
            self.one_nearer(wanted, me, presence, has_caught_up)
        };
        next.map(|next| next.by_plan(wanted.plan))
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
        let other = self.iter().find(|member| !keeps_up(member))?;
        if there + 1 < self.count || wanted.contains(other) {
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

    /// All changes on the way, with the first pod in the lead.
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
