//! Reads that ask a majority of the replicas: what a reader makes of their answers.

use kassa_protocols::ids::{Ballot, Member, PodId};
use kassa_protocols::members::Members;
use kassa_protocols::paxos::{ReadState, Verdict, judge};

/// Answers of the pods from 0 on, of three.
fn judged(answers: &[ReadState]) -> Verdict {
    let members = (0..).map(|pod| PodId(pod).into());
    judge(&members.zip(answers.iter().copied()).collect::<Vec<_>>())
}

fn at(round: u64, last: u64, applied: u64, needs: u64) -> ReadState {
    let members = Members::first(&[PodId(0), PodId(1), PodId(2)]);
    ReadState { members, log: (Ballot::new(round, PodId(0)), last), applied, needs }
}

#[test]
fn one_answer_is_no_majority() {
    assert_eq!(judged(&[]), Verdict::Wait);
    assert_eq!(judged(&[at(1, 5, 5, 5)]), Verdict::Wait);
    let alone = ReadState { members: Members::first(&[PodId(0)]), ..at(1, 5, 5, 5) };
    assert_eq!(judged(&[alone]), Verdict::Return(0));
}

#[test]
fn whoever_has_applied_the_last_change_may_tell() {
    // Accepted by both, and known to be chosen by neither.
    let behind = [at(1, 5, 4, 5), at(1, 5, 4, 5)];
    assert_eq!(judged(&behind), Verdict::Wait);
    let newer = [behind[0], behind[1], at(1, 6, 5, 6)];
    assert_eq!(judged(&newer), Verdict::Wait, "a newer one may change it again");
    assert_eq!(judged(&[behind[0], behind[1], at(1, 6, 6, 6)]), Verdict::Return(2));
    // What else is accepted does not matter.
    assert_eq!(judged(&[at(1, 5, 4, 4), at(1, 7, 4, 4)]), Verdict::Return(1));
}

#[test]
fn the_log_of_the_highest_ballot_counts_however_long_others_are() {
    let deposed = at(1, 9, 3, 9);
    assert_eq!(judged(&[deposed, at(2, 5, 5, 5)]), Verdict::Return(1));
    assert_eq!(judged(&[deposed, at(2, 5, 3, 5)]), Verdict::Wait);
}

#[test]
fn the_newest_log_says_whose_answers_count() {
    let one = at(1, 5, 5, 5);
    let new_disk = Member { pod: PodId(2), disk: 1 };
    assert_eq!(judge(&[(PodId(0).into(), one), (new_disk, one)]), Verdict::Wait, "its disk was replaced");
    let changed = Members::first(&[PodId(0), PodId(1)]).with(new_disk);
    let newer = ReadState { members: changed, ..at(1, 6, 6, 6) };
    assert_eq!(judge(&[(PodId(0).into(), one), (new_disk, newer)]), Verdict::Return(1));
    let others = ReadState { members: Members::first(&[PodId(3), PodId(4), PodId(5)]), ..newer };
    assert_eq!(judge(&[(PodId(0).into(), one), (PodId(3).into(), others)]), Verdict::Wait);
}
