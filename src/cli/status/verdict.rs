//! Whether a cluster is well, in words.

use super::{Seen, Shard};
use crate::operator::findings::{Kind, of_statuses};
use std::collections::{BTreeMap, BTreeSet};

/// What somebody should look at, the worst first; nothing if all is well.
pub fn problems(seen: &[Seen], now_s: u64) -> Vec<String> {
    let mut findings =
        of_statuses(&seen.iter().filter_map(|pod| pod.status.as_ref()).collect::<Vec<_>>(), now_s);
    let silent =
        seen.iter().filter_map(|pod| Some(format!("{} does not answer: {}", pod.url, pod.error.as_ref()?)));
    findings.extend(silent.map(|what| Kind::PodSilent.found(what)));
    findings.sort();
    findings.into_iter().map(|finding| finding.what).collect()
}

/// The first line, and one for each problem.
pub fn shown(seen: &[Seen], shards: &BTreeMap<(String, u16), Shard>, problems: &[String]) -> String {
    if problems.is_empty() {
        let pods = if let [_] = seen { "1 pod is".to_owned() } else { format!("{} pods are", seen.len()) };
        return format!("all is well: {pods} ready, and each of {} shards has a leader", shards.len());
    }
    let lines: Vec<String> = problems.iter().map(|problem| format!("  {problem}")).collect();
    format!("something is wrong:\n{}", lines.join("\n"))
}

/// What the blocking commit has locked, if anything.
pub fn locks(seen: &[Seen]) -> Option<String> {
    let locks = || seen.iter().filter_map(|pod| pod.status.as_ref()).map(|status| &status.locks);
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
    use super::super::tests::{seen, shard};
    use super::*;

    #[test]
    fn the_worst_comes_first_and_no_news_is_good_news() {
        let judge = |pods: &[Seen]| {
            let shards = newest(pods);
            let problems = problems(pods, 0);
            shown(pods, &shards, &problems)
        };
        let well = [seen(vec![shard(9, Some(1), false)])];
        assert_eq!(judge(&well), "all is well: 1 pod is ready, and each of 1 shards has a leader");
        let mut late = seen(vec![shard(9, None, false)]);
        late.status.as_mut().unwrap().not_ready.push("it is catching up".to_owned());
        let gone = Seen {
            url: "http://y".into(),
            status: None,
            error: Some("refused".into()),
            holds: BTreeMap::new(),
        };
        let said = judge(&[gone, late]);
        let lines: Vec<&str> = said.lines().collect();
        assert_eq!(lines[0], "something is wrong:");
        assert!(lines[1].contains("stock shards without a leader: 1"), "{said}");
        assert_eq!(
            lines[2..],
            ["  http://y does not answer: refused", "  pod 0 is not ready: it is catching up"]
        );
    }
}
