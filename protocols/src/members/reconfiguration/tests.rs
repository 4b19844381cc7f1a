use super::super::tests::{joint, members};
use super::*;
use crate::ids::PodId;

/// What the leader sees. Each pod that is not listed keeps up.
#[derive(Clone, Copy)]
struct Scene {
    leader: u8,
    away: &'static [u8],
    lagging: &'static [u8],
    is_urgent: bool,
    may_begin_joint: bool,
}

const SINGLY: Scene = Scene { leader: 0, away: &[], lagging: &[], is_urgent: false, may_begin_joint: false };
const JOINTLY: Scene = Scene { may_begin_joint: true, ..SINGLY };

impl Scene {
    /// Each membership on the way from `from` to `wanted`.
    fn way(self, from: Members, wanted: Members) -> Vec<String> {
        let presence = |member: Member| match member.pod.0 {
            pod if self.away.contains(&pod) => Presence::Away,
            pod if self.lagging.contains(&pod) => Presence::Lags,
            _ => Presence::KeepsUp,
        };
        let reconfiguration = Reconfiguration {
            wanted,
            leader: PodId(self.leader).into(),
            presence: &presence,
            has_caught_up: &|member| presence(member) == Presence::KeepsUp,
            is_urgent: self.is_urgent,
            may_begin_joint: self.may_begin_joint,
        };
        let next = |at: &Members| {
            reconfiguration
                .next(at)
                .inspect(|next| assert!(next.quorums_intersect(at), "{next:?} after {at:?}"))
        };
        std::iter::successors(Some(from), next).skip(1).take(9).map(|it| it.to_string()).collect()
    }

    fn between(self, from: &[u8], wanted: &[u8]) -> Vec<String> {
        self.way(members(from), members(wanted))
    }
}

const WAITS: [&str; 0] = [];

#[test]
fn singly_one_comes_before_another_goes() {
    assert_eq!(SINGLY.between(&[0, 1, 2], &[0, 1, 3]), ["p0 p1 p2 p3", "p0 p1 p3"]);
    assert_eq!(SINGLY.between(&[0, 1, 2], &[0, 1, 2]), WAITS);
    assert_eq!(
        SINGLY.between(&[0, 1, 2], &[0, 3, 4]),
        ["p0 p1 p2 p3", "p0 p2 p3", "p0 p2 p3 p4", "p0 p3 p4"]
    );
    assert_eq!(SINGLY.between(&[0, 1, 2], &[1, 2, 3]), ["p0 p1 p2 p3"], "the leader stays");
    assert_eq!(Scene { lagging: &[3], ..SINGLY }.between(&[0, 1, 2], &[0, 1, 3]), WAITS);
}

#[test]
fn singly_nobody_comes_who_would_be_needed_at_once() {
    let without_p2 = Scene { away: &[2], ..SINGLY };
    assert_eq!(without_p2.between(&[0, 1, 2], &[0, 1, 2, 3]), WAITS);
    assert_eq!(without_p2.between(&[0, 1, 2], &[0, 1, 3])[0], "p0 p1 p2 p3", "but a successor");
    assert_eq!(without_p2.between(&[0, 1, 2, 3], &[0, 3, 4])[0], "p0 p1 p3", "the absent one goes first");
    assert_eq!(without_p2.between(&[0, 1], &[0, 1, 3]), ["p0 p1 p3"]);
    assert_eq!(without_p2.between(&[0, 1, 2, 3], &[0, 1, 2, 3, 4]), ["p0 p1 p2 p3 p4"], "three of five");
    assert_eq!(Scene { lagging: &[2], ..SINGLY }.between(&[0, 1, 2], &[0, 1, 3]), WAITS);
}

#[test]
fn singly_two_absent_members_of_five_are_replaced_in_turn() {
    let (five, without_zone) = (&[0, 1, 2, 3, 4], Scene { away: &[3, 4], ..SINGLY });
    assert_eq!(without_zone.between(five, &[0, 1, 2, 3, 5])[0], "p0 p1 p2 p3 p4 p5");
    assert_eq!(without_zone.between(five, &[0, 1, 3, 4, 5]), WAITS, "both absent members are to stay");
    assert_eq!(Scene { away: &[3], lagging: &[4], ..SINGLY }.between(five, &[0, 1, 2, 4, 5]), WAITS);
}

#[test]
fn an_urgent_move_goes_on_without_an_absent_member_but_waits_for_one_that_lags() {
    for (scene, first) in [(SINGLY, "p0 p1 p5 p2"), (JOINTLY, "p0 p1 p5 → p0 p1 p2")] {
        let way = |scene: Scene| scene.between(&[0, 1, 5], &[0, 1, 2]);
        assert_eq!(way(Scene { away: &[1], ..scene }), WAITS);
        assert_eq!(way(Scene { away: &[1], is_urgent: true, ..scene }), [first, "p0 p1 p2"]);
        assert_eq!(way(Scene { lagging: &[1], is_urgent: true, ..scene }), WAITS);
    }
}

#[test]
fn a_lost_disk_goes_before_the_new_one_comes() {
    let refilled = members(&[0, 1]).with(Member { pod: PodId(2), disk: 1 });
    assert_eq!(JOINTLY.way(members(&[0, 1, 2]), refilled), ["p0 p1", "p0 p1 p2/1"]);
}

#[test]
fn a_leader_with_an_older_plan_changes_nothing() {
    let (before, after) = (members(&[0, 1, 2]), members(&[0, 1, 3]).by_plan(2));
    assert_eq!(JOINTLY.way(after, before.by_plan(1)), WAITS);
    assert_eq!(JOINTLY.way(before.joint_with(&after).by_plan(2), before.by_plan(1)), WAITS);
    assert_eq!(JOINTLY.way(before, before.by_plan(3)), ["p0 p1 p2"], "a move was taken back");
}

#[test]
fn a_move_takes_two_entries_whatever_changes() {
    assert_eq!(JOINTLY.between(&[0, 1, 2], &[0, 1, 3]), ["p0 p1 p2 → p0 p1 p3", "p0 p1 p3"]);
    assert_eq!(JOINTLY.between(&[0, 1, 2], &[0, 3, 4]), ["p0 p1 p2 → p0 p3 p4", "p0 p3 p4"]);
    assert_eq!(
        JOINTLY.between(&[0, 1, 2], &[0, 1, 2, 3, 4]),
        ["p0 p1 p2 → p0 p1 p2 p3 p4", "p0 p1 p2 p3 p4"]
    );
    assert_eq!(JOINTLY.between(&[0, 1, 2, 3, 4], &[0, 1, 2]), ["p0 p1 p2 p3 p4 → p0 p1 p2", "p0 p1 p2"]);
    assert_eq!(JOINTLY.between(&[0, 1, 2, 3, 4], &[0, 5, 6, 7, 8]).len(), 4, "nine members are too many");
}

#[test]
fn even_numbers_and_single_members_move_singly() {
    assert_eq!(JOINTLY.between(&[0, 1], &[0, 2]), ["p0 p1 p2", "p0 p2"]);
    assert_eq!(JOINTLY.between(&[0], &[1]), ["p0 p1"]);
    assert_eq!(JOINTLY.between(&[0, 1, 2, 3], &[0, 1, 3]), ["p0 p1 p3"], "a move that began singly");
}

#[test]
fn an_old_member_stays_in_place_of_a_new_one_that_is_away() {
    let without_p1 = Scene { away: &[1], ..JOINTLY };
    assert_eq!(without_p1.between(&[0, 3, 4], &[0, 1, 2]), ["p0 p3 p4 → p0 p3 p2", "p0 p3 p2"]);
    assert_eq!(without_p1.between(&[0, 2, 3, 4, 5], &[0, 1, 2])[1], "p0 p2 p3");
    assert_eq!(without_p1.between(&[0, 3, 4], &[0, 1, 2, 3, 4]), WAITS, "four voters may depend on a zone");
    assert_eq!(Scene { lagging: &[1], ..JOINTLY }.between(&[0, 3, 4], &[0, 1, 2]), WAITS);
}

#[test]
fn a_joint_membership_is_followed_by_one_of_its_halves() {
    let moving = joint(&[0, 1, 2], &[0, 1, 3]);
    let new_disk = |pod| Member { pod: PodId(pod), disk: 1 };
    let without_p3 = Scene { away: &[3], ..SINGLY };
    assert_eq!(
        SINGLY.way(moving, members(&[0, 1, 3])),
        ["p0 p1 p3"],
        "even before the leader knows the level"
    );
    assert_eq!(without_p3.way(moving, members(&[0, 1, 3])), WAITS);
    assert_eq!(without_p3.way(moving, members(&[0, 1, 2])), ["p0 p1 p2"]);
    assert_eq!(JOINTLY.way(moving, members(&[0, 2, 3]))[..2], ["p0 p1 p2", "p0 p1 p2 → p0 p2 p3"]);
    assert_eq!(JOINTLY.way(moving, members(&[0, 1]).with(new_disk(3)))[0], "p0 p1 p2");
    assert_eq!(JOINTLY.way(moving, members(&[0, 3]).with(new_disk(1))), ["p0 p1 p3", "p0 p3", "p0 p3 p1/1"]);
}

#[test]
fn a_leader_outside_the_right_half_hands_over_if_it_can() {
    let moving = joint(&[0, 1, 2], &[0, 1, 3]);
    assert_eq!(Scene { leader: 2, ..JOINTLY }.way(moving, members(&[0, 1, 3])), WAITS);
    assert_eq!(Scene { leader: 3, ..JOINTLY }.way(moving, members(&[0, 1, 2])), WAITS);
    assert_eq!(
        Scene { leader: 3, ..JOINTLY }.way(moving, members(&[1, 2, 3]))[0],
        "p0 p1 p3",
        "it is to stay"
    );
    let refilled = members(&[0, 3]).with(Member { pod: PodId(1), disk: 1 });
    assert_eq!(Scene { leader: 2, ..JOINTLY }.way(moving, refilled)[..2], ["p0 p1 p2", "p0 p2"]);
    let stranded = Scene { leader: 3, away: &[0, 4, 5], ..JOINTLY };
    assert_eq!(stranded.way(moving, members(&[0, 4, 5])), ["p0 p1 p3"]);
}
