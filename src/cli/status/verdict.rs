//! Summarizes the health of a cluster in sentences.

use super::Shard;
use super::survey::{Asked, Survey};
use kassa_client::http::Broken;
use kassa_client::status::NoStatus;
use kassa_contract::status::Status;
use kassa_server::operator::findings::{Kind, of_silent, of_statuses};
use std::collections::{BTreeMap, BTreeSet};

/// The cluster's problems, the worst first. Empty if the cluster is healthy.
pub fn problems(survey: &Survey, now_s: u64) -> Vec<String> {
    let mut findings = of_statuses(&survey.statuses(), now_s);
    for Asked { url, answer } in &survey.asked {
        let what = match answer {
            Ok(_) => continue,
            Err(NoStatus::Denied(why)) => format!("{url} denies access: {why}"),
            Err(NoStatus::Silent(Broken::TimedOut)) => format!("{url} did not answer in time"),
            Err(why @ (NoStatus::Silent(_) | NoStatus::Other(_))) => format!("{url} does not answer: {why}"),
        };
        findings.push(Kind::PodSilent.found(what));
    }
    findings.extend(survey.silent().into_iter().map(|pod| of_silent(&survey.reports, pod)));
    findings.sort();
    findings.into_iter().map(|finding| finding.what).collect()
}

/// The top of the output: a line that says whether all is well, and a line for each problem.
pub fn shown(survey: &Survey, shards: &BTreeMap<(String, u16), Shard>, problems: &[String]) -> String {
    if !problems.is_empty() {
        let lines: Vec<String> = problems.iter().map(|problem| format!("  {problem}")).collect();
        return format!("something is wrong:\n{}", lines.join("\n"));
    }
    let pods = |count| if count == 1 { "1 pod is".to_owned() } else { format!("{count} pods are") };
    let (ready, shards) = (pods(survey.statuses().len()), shards.len());
    match survey.only_heard().len() {
        0 => format!("all is well: {ready} ready, and each of {shards} shards has a leader"),
        heard => format!(
            "all is well as far as this address shows: {ready} ready, {} heard from, and each of {shards} shards has a \
             leader\nthe operators' port of any pod also shows whether the other pods are ready",
            pods(heard)
        ),
    }
}

/// A line that counts the locked items and users. Locks exist only if the cluster uses the blocking two-phase commit.
pub fn locks(statuses: &[&Status]) -> Option<String> {
    let locks = || statuses.iter().map(|status| &status.locks);
    let (items, users) = locks().fold((0, 0), |(i, u), locks| (i + locks.items, u + locks.users));
    let in_doubt: u64 = locks().map(|locks| locks.in_doubt).sum();
    if items + users + in_doubt == 0 {
        return None;
    }
    let waits_for: BTreeSet<String> = locks().flat_map(|l| &l.waits_for).map(u8::to_string).collect();
    let waits_for: Vec<String> = waits_for.into_iter().collect();
    let doubt = if in_doubt == 0 {
        String::new()
    } else {
        let pods = waits_for.join(", ");
        format!("; {in_doubt} in doubt, for as long as the pod that decides is away: pod {pods}")
    };
    Some(format!("locked by checkouts: {items} items, {users} users{doubt}"))
}

#[cfg(test)]
mod tests {
    use super::super::newest;
    use super::super::tests::{pod, shard, survey};
    use super::*;
    use kassa_contract::status::PeerStatus;

    fn judge(survey: &Survey) -> String {
        shown(survey, &newest(&survey.statuses()), &problems(survey, 0))
    }

    #[test]
    fn the_worst_comes_first_and_no_news_is_good_news() {
        let well = pod(0, vec![shard(9, Some(1), false)]);
        let twice = survey(vec![well.clone(), well], None);
        assert_eq!(judge(&twice), "all is well: 1 pod is ready, and each of 1 shards has a leader");
        let mut late = pod(0, vec![shard(9, None, false)]);
        late.not_ready.push("it is catching up".to_owned());
        let said = judge(&survey(vec![late], Some(Broken::Refused)));
        let lines: Vec<&str> = said.lines().collect();
        assert_eq!(lines[0], "something is wrong:");
        assert!(lines[1].contains("stock shards without a leader: 1"), "{said}");
        assert_eq!(
            lines[2..],
            ["  http://y does not answer: connection refused", "  pod 0 is not ready: it is catching up"]
        );
    }

    #[test]
    fn a_ready_pod_to_which_no_shard_can_move_is_a_problem() {
        let mut full = pod(0, vec![shard(9, Some(1), false)]);
        full.waits_for_room = Some("stock/3".to_owned());
        let said = judge(&survey(vec![full], None));
        assert!(said.contains("\n  pod 0 waits for room on its disk, to take a copy of stock/3"), "{said}");
    }

    #[test]
    fn a_pod_that_turns_clients_away_is_not_counted_as_ready() {
        let far = Status { lagging: vec![0], ..pod(0, vec![shard(9, Some(1), false)]) };
        assert!(judge(&survey(vec![far.clone()], None)).starts_with("all is well"));
        assert_eq!(
            judge(&survey(vec![Status { aside: true, ..far }], None)),
            "something is wrong:\n  pod 0: it is much slower than the other pods, and turns clients away"
        );
    }

    #[test]
    fn without_reports_the_other_pods_are_judged_by_their_links() {
        let mut asked = pod(0, vec![shard(9, Some(1), false)]);
        (asked.plan.pods, asked.peers) = (3, [1, 2].map(|pod| PeerStatus { pod, up: true }).into());
        let said = judge(&survey(vec![asked.clone()], None));
        assert!(
            said.starts_with("all is well as far as this address shows: 1 pod is ready, 2 pods are heard"),
            "{said}"
        );
        (asked.peers[0].up, asked.unheard) = (false, vec![2]);
        let said = judge(&survey(vec![asked], None));
        assert_eq!(said, "something is wrong:\n  pod 1 does not answer\n  pod 2 does not answer");
    }
}
