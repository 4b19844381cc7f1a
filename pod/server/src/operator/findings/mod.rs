//! Diagnoses a cluster from the reports of its pods. The console and `kassa doctor` both show these findings.

mod cluster;
pub mod config_hints;
mod kind;
pub mod zones;

pub use cluster::{of_lookups, of_statuses};
pub use kind::{Finding, Kind};

use super::report::{
    BACKUP_DAMAGED_MS, Disk, Report, Usage, VERSION, is_awaited, is_cut_off, is_heard, silent,
};
use kassa_contract::ledger::LEDGER_AHEAD_MAX_S;
use kassa_contract::status::{LinkStatus, Status};
use std::collections::{BTreeMap, BTreeSet};

const MIB: u64 = 1 << 20;
/// A disk sync that takes longer than this is reported to operators as a slow disk. Disks in data centres take 0.1 to 5 ms, and
/// spinning disks 10 to 20 ms.
const SYNC_MAX_US: u64 = 40_000;
/// A disk counts as nearly full if its free space is below this, or below a tenth of the size of the pod's data. The stores
/// keep this much for their journals and for compaction, so with less the pod may have no room for any snapshot.
const FREE_MIN_BYTES: u64 = 320 * MIB;
/// Pods may be 300 ms apart. The measured round trip also includes a sync, and the link's queue.
const ROUND_TRIP_MAX_MS: u64 = 400;
/// Operators are warned if a pod's clock differs from the median of all pods by more than this. The margin is wide because the
/// pods read their clocks for their reports up to 2 s apart.
const CLOCKS_APART_MAX_S: u64 = 5;
/// Operators are warned if a pod's limit of open files is below this, because the pod could then hold fewer than 512 connections.
const FILES_MIN: u64 = 1_024;
const USED_MAX_PERCENT: u64 = 90;

/// Returns all findings, most severe first. A healthy cluster has none.
#[must_use]
pub fn of_reports(reports: &[Report]) -> Vec<Finding> {
    let mut times: Vec<u64> = reports.iter().map(|report| report.now_s).collect();
    times.sort_unstable();
    let Some(&now_s) = times.get(times.len() / 2) else {
        return vec![Kind::NoCluster.found("no pod answers".to_owned())];
    };
    let statuses: Vec<&Status> = reports.iter().map(|report| &report.status).collect();
    let mut found = of_statuses(&statuses, now_s);
    // A slow disk has its own finding, which names the cause.
    let of_slow_disks = reports.iter().filter(|report| is_slow(&report.disk));
    let explained: Vec<String> = of_slow_disks.filter_map(|report| cluster::aside(&report.status)).collect();
    found.retain(|finding| !explained.contains(&finding.what));
    let silent = silent(&statuses);
    let missed = || silent.iter().copied().filter(|&pod| !is_awaited(&statuses, pod));
    let down: BTreeSet<u8> = missed().filter(|&pod| !is_heard(&statuses, pod)).collect();
    let all = missed().count() + statuses.iter().filter(|it| !is_awaited(&statuses, it.pod)).count();
    if !down.is_empty() && 2 * down.len() >= all && !zones::can_spare(&statuses, &down) {
        found.push(Kind::Minority.found(format!("{} of {all} pods do not answer", down.len())));
    }
    found.extend(silent.into_iter().map(|pod| of_silent(reports, pod)));
    found.extend(reports.iter().flat_map(|report| of_pod(report, now_s)));
    found.extend(of_links(reports, &statuses));
    found.extend(of_lookups(&statuses));
    found.extend(of_ledger_time(reports));
    if statuses.iter().filter_map(|status| status.backup_ms).max() == Some(BACKUP_DAMAGED_MS) {
        found.push(Kind::BackupDamaged.found("the backup is damaged".to_owned()));
    }
    found.extend(of_cluster_clock(reports));
    found.extend(of_settings(reports));
    found.extend(zones::findings(&statuses));
    found.sort();
    found
}

#[must_use]
pub fn of_ledger_time(reports: &[Report]) -> Option<Finding> {
    let seconds =
        reports.iter().map(|report| report.ledger_ahead_s).max().filter(|it| *it > LEDGER_AHEAD_MAX_S)?;
    Some(Kind::LedgerAhead.found(format!("the ledger's time is {seconds} s ahead of the clocks")))
}

fn of_cluster_clock(reports: &[Report]) -> Option<Finding> {
    let lacking = reports.iter().filter(|report| report.lacks_agreed_time);
    let pods: Vec<String> = lacking.map(|report| report.status.pod.to_string()).collect();
    let who = match pods.as_slice() {
        [] => return None,
        [pod] => format!("pod {pod} hears"),
        [_, _, ..] => format!("pods {} hear", pods.join(", ")),
    };
    Some(Kind::ClocksDisagree.found(format!("{who} no majority of clocks that agree")))
}

fn link(from: &Report, to: u8) -> Option<&LinkStatus> {
    from.links.iter().find(|link| link.pod == to)
}

/// Says so if a link keeps breaking.
fn breaking(from: &Report, to: u8) -> Option<String> {
    let why = link(from, to)?.keeps_breaking.as_ref()?;
    Some(format!("the link from pod {} to pod {to} keeps breaking ({why})", from.status.pod))
}

/// The finding for a pod that does not answer, with the reason if another pod knows it.
#[must_use]
pub fn of_silent(reports: &[Report], pod: u8) -> Finding {
    let links = || reports.iter().filter_map(|report| link(report, pod));
    if let Some(why) = links().find_map(|link| link.failure.as_ref()) {
        return Kind::DiskFailed.found(format!("pod {pod} has stopped itself: {why}"));
    }
    let statuses: Vec<&Status> = reports.iter().map(|report| &report.status).collect();
    let why =
        links().find_map(|link| link.error.as_ref()).map_or_else(String::new, |why| format!(" at {why}"));
    if is_awaited(&statuses, pod) {
        Kind::PodAwaited.found(format!("pod {pod} is new, and does not answer yet{why}"))
    } else if let Some(breaks) = reports.iter().find_map(|report| breaking(report, pod)) {
        Kind::LinkBreaks.found(format!("pod {pod} does not answer, and {breaks}"))
    } else if is_heard(&statuses, pod) {
        Kind::PodLate.found(format!("pod {pod} runs, but did not answer in time"))
    } else {
        Kind::PodSilent.found(format!("pod {pod} does not answer{why}"))
    }
}

fn of_pod(report: &Report, now_s: u64) -> Vec<Finding> {
    let pod = format!("pod {}", report.status.pod);
    let mut found = of_machine(&pod, &report.disk, report.files);
    let mut add = |kind: Kind, what: String| found.push(kind.found(format!("{pod}: {what}")));
    if is_nearly_used(report.memory) {
        add(
            Kind::Memory,
            format!("it uses {} of {} MiB of memory", report.memory.used / MIB, report.memory.limit / MIB),
        );
    }
    if let Some(ms) = report.clock_jump_ms {
        add(Kind::Clock, format!("its clock has jumped by {ms} ms"));
    }
    if report.now_s.abs_diff(now_s) > CLOCKS_APART_MAX_S {
        add(Kind::Clock, format!("its clock differs from the others by {} s", report.now_s.abs_diff(now_s)));
    }
    if report.file_allows_forming {
        add(Kind::JoinOnly, "its configuration file has `join_only = false`".to_owned());
    }
    if let Some(why) = &report.token_problem {
        add(Kind::Tokens, format!("tokens cannot be read: {why}"));
    }
    found
}

/// Checks a disk and the use of file descriptors. `who` names the pod or machine in the messages.
#[must_use]
pub fn of_machine(who: &str, disk: &Disk, files: Usage) -> Vec<Finding> {
    let mut found = Vec::new();
    let mut add = |kind: Kind, what: String| found.push(kind.found(format!("{who}: {what}")));
    if let Some(free) = disk.free_bytes.filter(|free| *free < FREE_MIN_BYTES.max(disk.data_bytes / 10)) {
        let how = if free < MIB { "full" } else { "nearly full" };
        add(Kind::DiskFull, format!("its disk is {how}, {} MiB are free", free / MIB));
    } else if let Some(error) = &disk.error {
        add(Kind::DiskFailed, format!("its disk cannot be written: {error}"));
    }
    if let Some(us) = disk.sync_us.filter(|_| is_slow(disk)) {
        add(Kind::DiskSlow, format!("its disk is slow, a sync takes {} ms", us / 1_000));
    }
    if is_nearly_used(files) || files.limit < FILES_MIN {
        add(Kind::Files, format!("only {} files may be open, and {} are", files.limit, files.used));
    }
    found
}

fn is_slow(disk: &Disk) -> bool {
    disk.sync_us > Some(SYNC_MAX_US)
}

const fn is_nearly_used(Usage { used, limit }: Usage) -> bool {
    used.saturating_mul(100) > limit.saturating_mul(USED_MAX_PERCENT)
}

/// Checks the links between the pods that answer. A pod that is cut off gets one finding, and not one for each link.
fn of_links(reports: &[Report], statuses: &[&Status]) -> Vec<Finding> {
    // If only one pod answers, the others may as well be down.
    let (cut_off, linked): (Vec<_>, Vec<_>) =
        reports.iter().partition(|report| reports.len() > 1 && is_cut_off(statuses, report));
    let of_cut_off = cut_off.into_iter().map(|Report { status, links, .. }| {
        let why = links.iter().find(|link| link.error.is_some()).map(why_down).unwrap_or_default();
        Kind::PodCutOff.found(format!("pod {} is cut off from all other pods{why}", status.pod))
    });
    let pairs =
        linked.iter().enumerate().flat_map(|(at, one)| linked[..at].iter().map(move |other| (other, one)));
    of_cut_off.chain(pairs.filter_map(|(one, other)| of_pair(one, other))).collect()
}

fn why_down(link: &LinkStatus) -> String {
    link.error.as_ref().map_or_else(String::new, |why| format!(" ({why})"))
}

/// Checks the link between two pods that both answer.
fn of_pair(one: &Report, other: &Report) -> Option<Finding> {
    let (a, b) = (one.status.pod, other.status.pod);
    let (at_a, at_b) = (link(one, b)?, link(other, a)?);
    // Whether the sender's messages reach the receiver. A receiver that has just started cannot tell yet. That direction then
    // counts as working, unless the sender reports an error.
    let arrives =
        |sender: &LinkStatus, receiver: &LinkStatus| receiver.is_heard().unwrap_or(sender.error.is_none());
    let one_way = |from, to, link| {
        Kind::LinkOneWay.found(format!(
            "nothing from pod {from} reaches pod {to}, though the other way works{}",
            why_down(link)
        ))
    };
    match (arrives(at_a, at_b), arrives(at_b, at_a)) {
        (false, false) => {
            Some(Kind::LinkCut.found(format!("pods {a} and {b} do not reach each other{}", why_down(at_a))))
        }
        (false, true) => Some(one_way(a, b, at_a)),
        (true, false) => Some(one_way(b, a, at_b)),
        (true, true) if let Some(breaks) = breaking(one, b).or_else(|| breaking(other, a)) => {
            Some(Kind::LinkBreaks.found(breaks))
        }
        (true, true) => {
            // A slow disk also delays a pod's replies, and so lengthens the measured round trip. Blame the network only if both
            // pods' disks are fast.
            let is_network =
                |ms: &u64| *ms > ROUND_TRIP_MAX_MS && !is_slow(&one.disk) && !is_slow(&other.disk);
            let ms = at_a.round_trip_ms.min(at_b.round_trip_ms).filter(is_network)?;
            Some(
                Kind::LinkSlow
                    .found(format!("the link between pods {a} and {b} is slow, a round trip takes {ms} ms")),
            )
        }
    }
}

fn of_settings(reports: &[Report]) -> Vec<Finding> {
    let mut keys: BTreeMap<&str, BTreeMap<&str, BTreeSet<u8>>> = BTreeMap::new();
    for report in reports {
        // Skip the version, because different versions are normal during an upgrade.
        for (key, value) in report.settings.iter().filter(|(key, _)| *key != VERSION) {
            keys.entry(key).or_default().entry(value).or_default().insert(report.status.pod);
        }
    }
    let told = |(value, pods): (&str, BTreeSet<u8>)| {
        let names: Vec<String> = pods.iter().map(u8::to_string).collect();
        format!("{value} on {} {}", if pods.len() == 1 { "pod" } else { "pods" }, names.join(", "))
    };
    let differing = keys.into_iter().filter(|(_, values)| values.len() > 1).map(|(key, values)| {
        let values: Vec<String> = values.into_iter().map(told).collect();
        Kind::Configuration.found(format!("the configuration differs: `{key}` is {}", values.join(", but ")))
    });
    differing.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;
    use kassa_contract::status::{PeerStatus, PlanStatus};

    fn healthy() -> Vec<Report> {
        let link =
            |pod| LinkStatus { pod, heard_ms_ago: Some(5), round_trip_ms: Some(1), ..LinkStatus::default() };
        let report = |pod| Report {
            status: Status {
                pod,
                plan: PlanStatus { pods: 3, ..PlanStatus::default() },
                ..Status::default()
            },
            links: (0..3).map(link).collect(),
            settings: [(VERSION.to_owned(), pod.to_string()), ("stop_delay_s".to_owned(), "1".to_owned())]
                .into(),
            files: Usage { used: 50, limit: 4_096 },
            ..Report::default()
        };
        (0..3).map(report).collect()
    }

    fn slow_link(pods: &mut [Report]) {
        (pods[0].links[1].round_trip_ms, pods[1].links[0].round_trip_ms) = (Some(600), Some(500));
    }

    #[test]
    fn half_of_the_pods_may_be_down_if_the_cluster_can_spare_their_zone() {
        let worst = |zones: [&str; 4], critical: &[&str]| {
            let mut pods = healthy();
            let status = &mut pods[0].status;
            status.plan.pods = 4;
            status.zones.pods.extend((0..).zip(zones.map(|zone| zone.parse().unwrap())));
            status.zones.critical.extend(critical.iter().map(|zone| zone.parse().unwrap()));
            of_reports(&pods[..2])[0].kind
        };
        assert_eq!(worst(["a", "b", "c", "c"], &[]), Kind::PodSilent);
        assert_eq!(worst(["a", "b", "c", "c"], &["c"]), Kind::Minority);
        assert_eq!(worst(["a", "b", "c", "a"], &[]), Kind::Minority);
    }

    #[test]
    fn pods_that_are_heard_are_late_and_not_down() {
        let mut pods = healthy();
        pods[0].status.peers = [1, 2].map(|pod| PeerStatus { pod, up: true }).into();
        let kinds = |pods: &[Report]| of_reports(&pods[..1]).iter().map(|it| it.kind).collect::<Vec<_>>();
        assert_eq!(kinds(&pods), [Kind::PodLate, Kind::PodLate]);
        pods[0].status.unheard = vec![2];
        assert_eq!(kinds(&pods), [Kind::PodSilent, Kind::PodLate]);
    }

    #[test]
    fn a_link_that_keeps_breaking_is_blamed_on_the_network() {
        let mut pods = healthy();
        pods[0].status.peers = [1, 2].map(|pod| PeerStatus { pod, up: true }).into();
        pods[1].links[2].keeps_breaking = Some("timed out".to_owned());
        let found = |pods: &[Report]| {
            let [Finding { kind, what, .. }] = of_reports(pods).try_into().unwrap();
            (kind, what)
        };
        let breaks = "the link from pod 1 to pod 2 keeps breaking (timed out)";
        assert_eq!(found(&pods), (Kind::LinkBreaks, breaks.to_owned()));
        assert_eq!(found(&pods[..2]), (Kind::LinkBreaks, format!("pod 2 does not answer, and {breaks}")));
    }

    #[test]
    fn a_lookup_is_a_finding_only_while_its_pod_runs() {
        let mut pods = healthy();
        pods[0].status.lookup_problems = [(2, "the lookup has failed".to_owned())].into();
        assert_eq!(of_reports(&pods), [Kind::NameLookup.found("pod 0: the lookup has failed".to_owned())]);
        assert_eq!(of_reports(&pods[..2]), [Kind::PodSilent.found("pod 2 does not answer".to_owned())]);
    }

    #[test]
    fn pods_that_have_not_joined_yet_are_not_down() {
        let mut pods = healthy();
        let held = [(0, 48), (1, 48), (2, 48), (3, 0)].into();
        pods[0].status.plan = PlanStatus { pods: 6, held, ..PlanStatus::default() };
        let kinds = |pods: &[Report]| of_reports(pods).iter().map(|it| it.kind).collect::<Vec<_>>();
        assert_eq!(kinds(&pods), [Kind::PodAwaited; 3]);
        assert_eq!(kinds(&pods[..2])[..2], [Kind::PodSilent, Kind::PodAwaited]);
        assert_eq!(of_reports(&pods[..1])[0].what, "2 of 3 pods do not answer");
    }

    #[test]
    fn a_pod_that_is_only_far_away_gives_no_finding() {
        let mut pods = healthy();
        for pod in &mut pods {
            pod.status.lagging = vec![2];
            pod.links[2].round_trip_ms = Some(320);
        }
        pods[2].links.iter_mut().for_each(|link| link.round_trip_ms = Some(320));
        assert_eq!(of_reports(&pods), []);
    }

    #[test]
    fn a_disk_without_room_for_a_snapshot_is_nearly_full() {
        let mut pods = healthy();
        pods[1].disk.free_bytes = Some(320 * MIB);
        assert_eq!(of_reports(&pods), []);
        pods[1].disk.free_bytes = Some(319 * MIB);
        assert_eq!(of_reports(&pods)[0].what, "pod 1: its disk is nearly full, 319 MiB are free");
    }

    #[test]
    fn each_fault_gives_one_finding() {
        assert_eq!(of_reports(&healthy()), []);
        assert_eq!(of_reports(&healthy()[..1])[0].what, "2 of 3 pods do not answer");
        let faults: [fn(&mut Vec<Report>); 20] = [
            Vec::clear,
            |pods| drop(pods.pop()),
            |pods| pods[1].links[2].failure = pods.pop().map(|_| "no room".to_owned()),
            |pods| pods[1].disk.free_bytes = Some(100 * MIB),
            |pods| pods[1].disk.error = Some("read-only".to_owned()),
            |pods| pods[0].links[2].heard_ms_ago = Some(9_000),
            |pods| {
                (pods[0].links[2].heard_ms_ago, pods[2].links[0].heard_ms_ago) = (Some(9_000), Some(9_000))
            },
            |pods| {
                pods[0].links[2].heard_ms_ago = Some(3_600);
                pods[2].links.iter_mut().for_each(|link| link.heard_ms_ago = Some(3_400));
            },
            |pods| slow_link(pods),
            |pods| {
                slow_link(pods);
                (pods[1].disk.sync_us, pods[1].status.aside) = (Some(200_000), true);
            },
            |pods| pods[1].status.aside = true,
            |pods| drop(pods[2].settings.insert("stop_delay_s".to_owned(), "2".to_owned())),
            |pods| pods[1].file_allows_forming = true,
            |pods| pods[2].token_problem = Some("a.token".to_owned()),
            |pods| pods[0].files.used = 4_000,
            |pods| pods[0].memory = Usage { used: 250 * MIB, limit: 256 * MIB },
            |pods| pods[0].clock_jump_ms = Some(700),
            |pods| pods[0].now_s = 60,
            |pods| (pods[0].lacks_agreed_time, pods[2].lacks_agreed_time) = (true, true),
            |pods| pods[0].ledger_ahead_s = 3_600,
        ];
        let lines = faults.map(|fault| {
            let mut pods = healthy();
            fault(&mut pods);
            let [Finding { kind, what, .. }] = of_reports(&pods).try_into().unwrap();
            format!("{kind:?}: {what}")
        });
        expect![[r#"
            NoCluster: no pod answers
            PodSilent: pod 2 does not answer
            DiskFailed: pod 2 has stopped itself: no room
            DiskFull: pod 1: its disk is nearly full, 100 MiB are free
            DiskFailed: pod 1: its disk cannot be written: read-only
            LinkOneWay: nothing from pod 2 reaches pod 0, though the other way works
            LinkCut: pods 0 and 2 do not reach each other
            PodCutOff: pod 2 is cut off from all other pods
            LinkSlow: the link between pods 0 and 1 is slow, a round trip takes 500 ms
            DiskSlow: pod 1: its disk is slow, a sync takes 200 ms
            Lagging: pod 1: it is much slower than the other pods, and turns clients away
            Configuration: the configuration differs: `stop_delay_s` is 1 on pods 0, 1, but 2 on pod 2
            JoinOnly: pod 1: its configuration file has `join_only = false`
            Tokens: pod 2: tokens cannot be read: a.token
            Files: pod 0: only 4096 files may be open, and 4000 are
            Memory: pod 0: it uses 250 of 256 MiB of memory
            Clock: pod 0: its clock has jumped by 700 ms
            Clock: pod 0: its clock differs from the others by 60 s
            ClocksDisagree: pods 0, 2 hear no majority of clocks that agree
            LedgerAhead: the ledger's time is 3600 s ahead of the clocks"#]]
        .assert_eq(&lines.join("\n"));
    }
}
