//! A few replicas of each protocol, on a simulated network and simulated disks.

mod eventual;
mod paxos;

use kassa_protocols::ids::Member;
use kassa_protocols::members::Members;

/// Whether the members that `count` are a majority of both the old and the new members. The books do not ask the product.
fn are_quorum(members: &Members, count: impl Fn(Member) -> bool) -> bool {
    [members.old_half(), members.new_half()]
        .iter()
        .all(|half| 2 * half.iter().filter(|&it| count(it)).count() > half.len())
}
