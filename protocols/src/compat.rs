//! Items of earlier releases that kassa itself no longer uses.

use crate::ids::Member;
use crate::members::{Members, Presence, Reconfiguration};

impl Members {
    /// The size of a quorum, unless the membership is joint. Use [`Self::is_quorum`].
    #[must_use]
    pub const fn majority(&self) -> usize {
        self.len() / 2 + 1
    }

    /// Whether the two memberships differ by at most one member, which ensures that their majorities intersect.
    #[must_use]
    pub fn overlap(&self, others: &Self) -> bool {
        let shared = self.iter().filter(|member| others.contains(*member)).count();
        self.len() + others.len() - 2 * shared <= 1
    }

    /// Adds or removes one member on the way to `wanted`. Use [`Reconfiguration`].
    #[must_use]
    pub fn towards(
        &self,
        wanted: &Self,
        me: Member,
        presence: impl Fn(Member) -> Presence,
        has_caught_up: impl Fn(Member) -> bool,
    ) -> Option<Self> {
        singly(wanted, me, &presence, &has_caught_up).step(self)
    }

    /// Adds the successor of a member that cannot wait for absent members. Use [`Reconfiguration`].
    #[must_use]
    pub fn with_successor(
        &self,
        wanted: &Self,
        me: Member,
        presence: impl Fn(Member) -> Presence,
        has_caught_up: impl Fn(Member) -> bool,
    ) -> Option<Self> {
        let urgent = Reconfiguration { is_urgent: true, ..singly(wanted, me, &presence, &has_caught_up) };
        let next = urgent.with_successor(self).filter(|_| self.plan() <= wanted.plan())?;
        Some(next.by_plan(wanted.plan()))
    }
}

const fn singly<'a>(
    wanted: &Members,
    leader: Member,
    presence: &'a dyn Fn(Member) -> Presence,
    has_caught_up: &'a dyn Fn(Member) -> bool,
) -> Reconfiguration<'a> {
    Reconfiguration {
        wanted: *wanted,
        leader,
        presence,
        has_caught_up,
        is_urgent: false,
        may_begin_joint: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::PodId;

    #[test]
    fn the_released_steps_change_one_member() {
        let [from, wanted, both] = [&[0, 1, 2][..], &[0, 1, 3], &[0, 1, 2, 3]]
            .map(|pods| Members::of(pods.iter().map(|&it| PodId(it).into())));
        assert!(from.overlap(&both) && both.overlap(&wanted) && !from.overlap(&wanted));
        let me = PodId(0).into();
        assert_eq!(from.towards(&wanted, me, |_| Presence::KeepsUp, |_| true), Some(both));
        let without_p1 = |it: Member| if it.pod == PodId(1) { Presence::Away } else { Presence::KeepsUp };
        assert_eq!(from.towards(&wanted, me, without_p1, |_| true), None);
        assert_eq!(from.with_successor(&wanted, me, without_p1, |_| true), Some(both));
        assert_eq!(from.by_plan(1).with_successor(&wanted, me, without_p1, |_| true), None);
    }
}
