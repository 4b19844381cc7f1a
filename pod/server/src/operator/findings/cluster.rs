//! Detects the problems that show in the pods' answers to `/status`, such as shards without a leader. `kassa status` reports only
//! these. `kassa doctor` also checks disks, links and clocks.

use super::kind::{Finding, Kind};
use crate::operator::report::{planner, shards_down};
use kassa_contract::status::{Status, WaitingStatus, waits_for_room};
use kassa_protocols::collect::CollectTree;
use std::collections::{BTreeMap, BTreeSet};

/// Operators are warned if a pod's certificate expires in fewer days than this.
const CERTIFICATE_DAYS_MIN: u64 = 14;
const DAY_S: u64 = 24 * 60 * 60;

#[must_use]
pub fn of_statuses(statuses: &[&Status], now_s: u64) -> Vec<Finding> {
    let not_ready = statuses.iter().filter(|status| !status.not_ready.is_empty());
    let not_ready =
        not_ready.map(|status| format!("pod {} is not ready: {}", status.pod, status.not_ready.join("; ")));
    let by_kind = [
        (Kind::OtherCluster, foreign(statuses)),
        (
            Kind::NoQuorum,
            statuses.iter().find_map(|status| status.why_without_quorum()).into_iter().collect(),
        ),
        (Kind::NoLeader, leaderless(statuses)),
        (Kind::DiskRefused, refused(statuses)),
        (Kind::DiskLost, waiting(statuses)),
        (Kind::PodSilent, gone(statuses)),
        (Kind::DiskFull, without_room(statuses)),
        (Kind::Certificate, certificates(statuses, now_s)),
        (Kind::Lagging, statuses.iter().filter_map(|status| aside(status)).collect()),
        (Kind::NotReady, not_ready.chain(refills(statuses)).collect()),
    ];
    by_kind.into_iter().flat_map(|(kind, seen)| seen.into_iter().map(move |what| kind.found(what))).collect()
}

/// Reports a pod that turns clients away, unless it gives another reason for not being ready.
pub(super) fn aside(status: &Status) -> Option<String> {
    (status.aside && status.not_ready.is_empty())
        .then(|| format!("pod {}: it is much slower than the other pods, and turns clients away", status.pod))
}

/// One finding for each pod whose lookups of names are slow or fail. The name of a pod that does not answer need not exist, and
/// the finding about that pod says how its lookup went.
#[must_use]
pub fn of_lookups(statuses: &[&Status]) -> Vec<Finding> {
    let runs = |pod: u8| statuses.iter().any(|status| status.pod == pod || status.hears(pod));
    let of_pod = |status: &&Status| {
        let (_, problem) = status.lookup_problems.iter().find(|(peer, _)| runs(**peer))?;
        Some(Kind::NameLookup.found(format!("pod {}: {problem}", status.pod)))
    };
    statuses.iter().filter_map(of_pod).collect()
}

/// Reports the pods of another cluster. A pod that had left its cluster is also listed as refused, with better advice, and is
/// left to [`refused`].
fn foreign(statuses: &[&Status]) -> Vec<String> {
    let is_refused = |pod: &u8| statuses.iter().flat_map(|status| &status.refused).any(|it| it.pod == *pod);
    let pods = statuses.iter().flat_map(|status| &status.foreign).copied();
    let pods: BTreeSet<u8> = pods.filter(|pod| !is_refused(pod)).collect_tree();
    pods.iter().map(|pod| format!("pod {pod} belongs to another cluster, which has other data")).collect()
}

/// Counts the shards without a leader, according to each shard's most up-to-date replica.
fn leaderless(statuses: &[&Status]) -> Vec<String> {
    let mut shards: BTreeMap<(&str, u16), (u64, bool)> = BTreeMap::new();
    for shard in statuses.iter().flat_map(|status| &status.shards) {
        let known = shards.entry((&shard.module, shard.shard)).or_default();
        *known = (shard.committed, shard.leader.is_some()).max(*known);
    }
    let mut counts: BTreeMap<&str, usize> = shards_down(statuses);
    for ((module, _), _) in shards.into_iter().filter(|(_, (_, is_led))| !is_led) {
        *counts.entry(module).or_default() += 1;
    }
    let line = |(module, count)| {
        format!("{module} shards without a leader: {count}; nobody can buy what needs them")
    };
    counts.into_iter().map(line).collect()
}

/// Reports pods to which no shard can move. A pod that is not ready for lack of room says so itself.
fn without_room(statuses: &[&Status]) -> Vec<String> {
    let line = |it: &&Status| Some(format!("pod {} {}", it.pod, waits_for_room(it.waits_for_room.as_ref()?)));
    let has_said = |status: &Status| status.not_ready.iter().any(|why| why.contains("waits for room"));
    statuses.iter().filter(|status| !has_said(status)).filter_map(line).collect()
}

/// Reports pods that died during a scale-down, before their data had moved.
fn gone(statuses: &[&Status]) -> Vec<String> {
    let Some(Status { plan, peers, .. }) = planner(statuses) else { return Vec::new() };
    let has_data = |pod| plan.held.get(&pod).is_some_and(|held| *held > 0);
    let gone = peers.iter().filter(|peer| !peer.up && peer.pod >= plan.pods && has_data(peer.pod));
    let advice = "start it again, or give it up with `kassa forget --pod";
    gone.map(|peer| format!("pod {0} was to leave, and died before that: {advice} {0}`", peer.pod)).collect()
}

/// Reports certificates that have expired, expire soon, or could not be reloaded.
fn certificates(statuses: &[&Status], now_s: u64) -> Vec<String> {
    let mut lines = Vec::new();
    for status in statuses {
        let Some(certificate) = &status.certificate else { continue };
        let days = certificate.expires_at_s.saturating_sub(now_s) / DAY_S;
        if certificate.expires_at_s <= now_s {
            lines.push(format!("pod {}: its certificate has expired; other pods refuse it", status.pod));
        } else if days < CERTIFICATE_DAYS_MIN {
            lines.push(format!("pod {}: its certificate expires in {days} days", status.pod));
        }
        let problem = certificate.problem.iter();
        lines.extend(problem.map(|why| format!("pod {}: new certificates are not used: {why}", status.pod)));
    }
    lines
}

/// Reports pods whose new disks are being refilled from other pods, with the highest progress that any pod has seen.
fn refills(statuses: &[&Status]) -> Vec<String> {
    let mut refills: BTreeMap<(u8, u32), (u16, u16)> = BTreeMap::new();
    let mut whole: BTreeMap<(u8, u32), bool> = BTreeMap::new();
    for disk in statuses.iter().flat_map(|status| &status.disks) {
        let shards = disk.refill.map_or((0, 0), |refill| refill.shards());
        let most = refills.entry((disk.pod, disk.replaced)).or_default();
        *most = shards.max(*most);
        *whole.entry((disk.pod, disk.replaced)).or_default() |= disk.whole;
    }
    let refilled = refills.iter().filter(|(disk, _)| !whole[disk]);
    let line = |(&(pod, _), (whole, all)): (&(u8, u32), &(u16, u16))| {
        format!("pod {pod} is being refilled: {whole} of {all} shards are whole")
    };
    refilled.map(line).collect()
}

/// Reports pods that the others do not let into the cluster because of their disk, for example one that has lost writes.
fn refused(statuses: &[&Status]) -> Vec<String> {
    let refused = statuses.iter().flat_map(|status| &status.refused);
    let refused: BTreeMap<u8, &str> =
        refused.map(|refused| (refused.pod, refused.why.as_str())).collect_tree();
    refused.iter().map(|(pod, why)| format!("pod {pod} is refused: {why}")).collect()
}

/// Reports pods that have an empty disk, and wait for the others to refill it. If several statuses list a pod, prefers one that
/// says when the refill will start.
fn waiting(statuses: &[&Status]) -> Vec<String> {
    let mut waiting: BTreeMap<u8, &WaitingStatus> = BTreeMap::new();
    for told in statuses.iter().flat_map(|status| &status.waiting) {
        let known = waiting.entry(told.pod).or_insert(told);
        if told.refilled_in_s.is_some() {
            *known = told;
        }
    }
    waiting.values().map(ToString::to_string).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::status::{Certificate, PeerStatus, PlanStatus};
    use std::assert_matches;

    #[test]
    fn of_a_pod_that_waits_the_one_that_counts_is_believed() {
        let statuses = [None, Some(48), None].map(|refilled_in_s| {
            let waiting = vec![WaitingStatus { pod: 2, waited_s: 12, refilled_in_s, held_up: None }];
            Status { waiting, ..Status::default() }
        });
        assert!(waiting(&statuses.each_ref())[0].contains("refilled in 48 s"));
    }

    #[test]
    fn a_pod_that_died_while_it_left_is_named() {
        let plan = PlanStatus { pods: 4, held: [(3, 2), (4, 6)].into(), ..PlanStatus::default() };
        let peers = [3, 4, 5].map(|pod| PeerStatus { pod, up: false }).into();
        let gone = gone(&[&Status { plan, peers, ..Status::default() }]);
        assert_matches!(&gone[..], [one] if one.starts_with("pod 4 was to leave, and died"));
    }

    #[test]
    fn certificates_that_need_somebody_are_shown() {
        let day = |day: u64| Certificate { expires_at_s: day * DAY_S, problem: None };
        let unread = Certificate { problem: Some("tls.key: gone".into()), ..day(100) };
        let of = |certificate| certificates(&[&Status { certificate, ..Status::default() }], 50 * DAY_S);
        assert_eq!(of(None).len() + of(Some(day(64))).len(), 0);
        assert_eq!(of(Some(day(63))), ["pod 0: its certificate expires in 13 days"]);
        assert_eq!(of(Some(day(50))), ["pod 0: its certificate has expired; other pods refuse it"]);
        assert_eq!(of(Some(unread)), ["pod 0: new certificates are not used: tls.key: gone"]);
    }
}
