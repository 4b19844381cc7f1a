//! Finds out whether the shards of a lost disk can do without that disk.
//!
//! The plan cannot tell, because a moving shard has other members than the plan names. So this pod asks the shard's replicas,
//! and judges by the members that the newest log names, as an election would. Otherwise this could happen: a shard has four
//! members, and two of them lose their disks. The plan counts two of three replicas, both disks are given up, and the refill
//! waits for ever for a leader.
//!
//! The question is a quorum read of any key of the shard. Every release answers that with its members and its log position.

use crate::io::RoundBuffer;
use crate::io::message::{CallId, Message, Shown};
use crate::shards::Shards;
use kassa_contract::request::{ItemId, NotReplaced, Op, UserId};
use kassa_protocols::ids::{Member, Module, PodId, Shard};
use kassa_protocols::paxos::ReadState;
use kassa_protocols::placement::shard_of;
use kassa_protocols::time::{Span, Time};
use kassa_shop::plan::{Holding, Plan};
use std::collections::{BTreeMap, BTreeSet};

const ASK_EVERY: Span = Span::from_millis(500);
/// A replica whose last answer is older than this counts as silent.
const ANSWER_KEPT: Span = Span::from_millis(2_000);
/// Twice the longest election time-out, which slow disks can cause.
const ELECTS_WITHIN: Span = Span::from_millis(10_000);
/// The ids of questions begin here, above those of the router's calls. An id names the shard that was asked.
const FIRST_ID: u64 = 1 << 63;

/// Whether a shard can get a leader without the lost disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Survives,
    /// That depends on a replica that has not answered.
    Unknown,
    NoQuorum,
}

pub struct Survey {
    /// The number of shards in each module.
    shards: u16,
    /// The pods that wait with an empty disk, and whose known disk is not connected.
    empty: BTreeSet<PodId>,
    asked: BTreeMap<Shard, Answers>,
    /// The cluster group cannot be asked, and need not be: without a quorum, it logs no replacement. But an operator needs to know
    /// if waiting is in vain. That is so once the group has been stuck for longer than a pod with a newer log needs to get elected.
    cluster_group_stuck_since: Option<Time>,
    has_lost_cluster_group: bool,
}

#[derive(Default)]
struct Answers {
    ask_at: Time,
    /// The shard's plan when it was asked. Older answers may name members that have left since.
    holding: Holding,
    /// Each replica's last answer, and when it came.
    by: BTreeMap<Member, (Time, ReadState)>,
}

fn id_of(shard: Shard) -> CallId {
    CallId(FIRST_ID + 2 * u64::from(shard.no.0) + u64::from(shard.module == Module::Stock))
}

/// A read of some key of `shard`.
fn question(shard: Shard, shards: u16) -> Op {
    let is_here = |item: &ItemId| shard_of(item.as_str().as_bytes(), shards) == shard.no;
    let key = (0..u64::MAX).map(ItemId::of_index).find(is_here).expect("each shard has keys");
    if shard.module == Module::Stock { Op::FindItem(key) } else { Op::FindUser(UserId(key.0)) }
}

/// The shards that have, or have lost, a replica on `pod`.
fn shards_of(pod: PodId, plan: &Plan) -> BTreeSet<Shard> {
    let held = plan.shards().iter().filter(|(_, holding)| holding.held.contains_key(&pod));
    held.map(|(&shard, _)| shard).chain(plan.degraded_by(pod)).collect()
}

impl Survey {
    pub const fn new(shards: u16) -> Self {
        Self {
            shards,
            empty: BTreeSet::new(),
            asked: BTreeMap::new(),
            cluster_group_stuck_since: None,
            has_lost_cluster_group: false,
        }
    }

    pub const fn empty(&self) -> &BTreeSet<PodId> {
        &self.empty
    }

    pub const fn has_asked(id: CallId) -> bool {
        id.0 >= FIRST_ID
    }

    /// Asks, from time to time, the shards of the `empty` pods, and those that still lack a replica after a replacement.
    pub fn ask(&mut self, now: Time, empty: BTreeSet<PodId>, shards: &Shards, out: &mut RoundBuffer) {
        let plan = shards.plan();
        let degraded = plan.known().flat_map(|pod| plan.degraded_by(pod));
        for shard in empty.iter().flat_map(|&pod| shards_of(pod, plan)).chain(degraded) {
            let (answers, holding) = (self.asked.entry(shard).or_default(), &plan.shards()[&shard]);
            if answers.holding != *holding {
                *answers = Answers { holding: holding.clone(), ..Answers::default() };
            }
            if now >= answers.ask_at {
                answers.ask_at = now + ASK_EVERY;
                let read = Message::Read { shard, id: id_of(shard), op: question(shard, self.shards) };
                holding.held.keys().for_each(|&pod| out.send_or_relay(pod, read.clone()));
            }
        }
        let is_stuck = is_cluster_group_stuck(shards, &empty, out);
        self.cluster_group_stuck_since = is_stuck.then(|| self.cluster_group_stuck_since.unwrap_or(now));
        self.has_lost_cluster_group =
            self.cluster_group_stuck_since.is_some_and(|since| now.since(since) >= ELECTS_WITHIN);
        self.empty = empty;
        self.asked.retain(|_, answers| {
            answers.by.retain(|_, (at, _)| now.since(*at) < ANSWER_KEPT);
            now.since(answers.ask_at) < ANSWER_KEPT
        });
    }

    pub fn record(&mut self, now: Time, id: CallId, shown: &Shown) {
        if let Some((_, answers)) = self.asked.iter_mut().find(|(shard, _)| id_of(**shard) == id) {
            answers.by.insert(shown.by, (now, shown.state));
        }
    }

    /// Checks that each shard of `pod` has a quorum without the disk of that pod.
    pub fn judge(&self, pod: PodId, shards: &Shards) -> Result<(), NotReplaced> {
        let is_empty = |other| other == pod || self.empty.contains(&other);
        let of_pod = shards_of(pod, shards.plan()).into_iter().chain([Shard::CLUSTER]);
        let verdicts: Vec<Verdict> = of_pod.map(|shard| self.verdict(shard, shards, &is_empty)).collect();
        match verdicts.iter().filter(|verdict| **verdict == Verdict::NoQuorum).count() {
            0 if verdicts.contains(&Verdict::Unknown) => Err(NotReplaced::Unconfirmed(pod)),
            0 => Ok(()),
            shards => Err(NotReplaced::NoQuorum { pod, shards }),
        }
    }

    /// The names of the shards that can never get a leader without the lost disks.
    pub fn without_quorum(&self, shards: &Shards) -> Vec<String> {
        let asked = self.asked.keys().copied().chain([Shard::CLUSTER]);
        let is_empty = |pod| self.empty.contains(&pod);
        let lost = asked.filter(|&shard| self.verdict(shard, shards, &is_empty) == Verdict::NoQuorum);
        lost.map(|shard| shard.to_string()).collect()
    }

    fn verdict(&self, shard: Shard, shards: &Shards, is_empty: &dyn Fn(PodId) -> bool) -> Verdict {
        let Some(holding) = shards.plan().shards().get(&shard) else {
            return if self.has_lost_cluster_group { Verdict::NoQuorum } else { Verdict::Survives };
        };
        let answers =
            self.asked.get(&shard).filter(|it| it.holding == *holding).into_iter().flat_map(|it| &it.by);
        verdict(holding, &answers.map(|(&by, &(_, state))| (by, state)).collect::<Vec<_>>(), is_empty)
    }
}

fn is_lost(member: Member, holding: &Holding, is_empty: &dyn Fn(PodId) -> bool) -> bool {
    is_empty(member.pod) || holding.held.get(&member.pod).is_none_or(|&disk| disk > member.disk)
}

fn verdict(holding: &Holding, answers: &[(Member, ReadState)], is_empty: &dyn Fn(PodId) -> bool) -> Verdict {
    let answers = || answers.iter().filter(|(by, _)| !is_lost(*by, holding, is_empty));
    // A new replica knows no members until they first change.
    let named = answers().filter(|(_, state)| !state.members.is_empty());
    let Some((_, newest)) = named.max_by_key(|(_, state)| state.log) else {
        let is_any_left = holding.held.keys().any(|&pod| !is_empty(pod));
        return if is_any_left { Verdict::Unknown } else { Verdict::NoQuorum };
    };
    // A candidate with this log wins, unless it hears of a newer one.
    let could_win = |own: &ReadState| {
        own.members.is_quorum(|member| answers().any(|(by, state)| *by == member && state.log <= own.log))
    };
    if could_win(newest) {
        return Verdict::Survives;
    }
    // A silent replica may have a newer log with other members, and a newer plan may have replicas that were not asked.
    let is_silent = |&pod: &PodId| !is_empty(pod) && answers().all(|(by, _)| by.pod != pod);
    let is_open = holding.held.keys().any(is_silent)
        || newest.members.plan() > holding.plan
        || answers().any(|(_, state)| could_win(state));
    if is_open { Verdict::Unknown } else { Verdict::NoQuorum }
}

/// Whether the cluster group lacks a leader and a quorum, as this pod's replica sees it, although all remaining pods are connected.
fn is_cluster_group_stuck(shards: &Shards, empty: &BTreeSet<PodId>, out: &RoundBuffer) -> bool {
    let Some(group) = shards.group(Shard::CLUSTER).filter(|_| !empty.is_empty()) else { return false };
    let (replica, members) = (group.replica(), group.replica().members());
    let is_left = |member| !is_lost(member, group.holding(), &|pod| empty.contains(&pod));
    let is_here = |pod| empty.contains(&pod) || out.is_up(pod);
    let lacks_quorum = !members.is_empty() && !members.is_quorum(is_left);
    replica.leader().is_none() && lacks_quorum && shards.plan().pods().into_iter().all(is_here)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_protocols::ids::Ballot;
    use kassa_protocols::members::Members;

    fn members(pods: &[u8]) -> Members {
        Members::of(pods.iter().map(|&pod| PodId(pod).into()))
    }

    /// A shard moves from pod 0 to pod 3. `logs` has the members and the length of each log that was shown.
    fn judged(empty: &[u8], logs: &[(u8, Members, u64)]) -> Verdict {
        let holding = Holding::first((0..4).map(PodId).collect());
        let answer = |&(pod, members, last): &(u8, Members, u64)| {
            (PodId(pod).into(), ReadState { members, log: (Ballot::ZERO, last), applied: 0, needs: 0 })
        };
        verdict(&holding, &logs.iter().map(answer).collect::<Vec<_>>(), &|pod| empty.contains(&pod.0))
    }

    #[test]
    fn the_newest_log_decides_and_silence_decides_nothing() {
        let (old, four, new) = (members(&[0, 1, 2]), members(&[0, 1, 2, 3]), members(&[1, 2, 3]));
        let joint = old.joint_with(&new);
        assert_eq!(judged(&[0, 3], &[(1, old, 5), (2, old, 5)]), Verdict::Survives);
        assert_eq!(judged(&[0, 3], &[(1, joint, 6), (2, old, 5)]), Verdict::Survives);
        assert_eq!(judged(&[0, 3], &[(1, four, 6), (2, old, 5)]), Verdict::NoQuorum);
        assert_eq!(judged(&[0, 3], &[(1, four, 6)]), Verdict::Unknown, "pod 2 may have the removal");
        assert_eq!(judged(&[0, 3], &[(1, four, 6), (2, new, 7)]), Verdict::Survives);
        assert_eq!(judged(&[1], &[(0, joint, 6), (2, joint, 6)]), Verdict::Unknown, "pod 3 is needed");
        assert_eq!(judged(&[1, 3], &[(0, joint, 6), (2, joint, 6)]), Verdict::NoQuorum);
        assert_eq!(judged(&[1, 3], &[(0, new.by_plan(1), 7), (2, old, 5)]), Verdict::Unknown, "an old plan");
        assert_eq!(judged(&[0], &[]), Verdict::Unknown);
        assert_eq!(judged(&[1], &[(0, old, 1), (2, old, 1), (3, members(&[]), 1)]), Verdict::Survives);
    }
}
