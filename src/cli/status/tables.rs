//! Formats the tables of `kassa status`: pods, modules and shards.

use super::survey::{Asked, Survey};
use super::{Holds, MODULES, Shard, holds, moves};
use comfy_table::{CellAlignment, Table, presets};
use kassa_client::http::Broken;
use kassa_client::status::NoStatus;
use kassa_contract::status::Status;
use kassa_server::operator::{builds, report};
use std::collections::BTreeMap;

fn table(header: &[&str]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(header.iter().copied());
    table
}

/// Renders the table. The columns from index `from` on hold numbers, and are aligned right.
fn numbers(mut table: Table, from: usize) -> String {
    if let Some(first) = table.column_mut(0) {
        first.set_padding((0, 1));
    }
    for column in table.column_iter_mut().skip(from) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    table.trim_fmt()
}

/// A row for each address that was asked, and then for each other pod.
pub fn pods(survey: &Survey) -> String {
    let statuses = survey.statuses();
    let mut table = table(&[
        "pod",
        "operators",
        "state",
        "build",
        "links",
        "payment",
        "stock",
        "requests",
        "unfinished",
        "sold",
    ]);
    for Asked { url, answer } in &survey.asked {
        match answer {
            Ok(status) => table.add_row(pod_row(&statuses, status, url)),
            Err(NoStatus::Denied(_)) => table.add_row(["?", url, "denies access"]),
            Err(NoStatus::Silent(Broken::TimedOut)) => table.add_row(["?", url, "late"]),
            Err(NoStatus::Silent(_) | NoStatus::Other(_)) => table.add_row(["?", url, "silent"]),
        };
    }
    table.add_rows(survey.others().map(|status| pod_row(&statuses, status, "-")));
    // Add rows for missing pods only if all addresses answered. Otherwise a pod could appear twice: by address and by number.
    if survey.asked.iter().all(|asked| asked.answer.is_ok()) {
        let rows = |pods: Vec<u8>, state: &'static str| {
            pods.into_iter().map(move |pod| [pod.to_string(), "-".to_owned(), state.to_owned()])
        };
        let (late, silent) = survey.silent().into_iter().partition(|&pod| report::is_heard(&statuses, pod));
        table.add_rows(
            rows(survey.only_heard(), "heard").chain(rows(late, "late")).chain(rows(silent, "silent")),
        );
    }
    numbers(table, 7)
}

fn pod_row(statuses: &[&Status], status: &Status, url: &str) -> Vec<String> {
    let holds = holds(status);
    let [payment, stock] = MODULES.map(|module| match holds[module] {
        Holds { shards: 0, .. } => "-".to_owned(),
        Holds { shards, leads } => format!("leads {leads} of {shards}"),
    });
    let up = status.peers.iter().filter(|peer| status.hears(peer.pod)).count();
    vec![
        status.pod.to_string(),
        url.to_owned(),
        moves::state(statuses, status).to_owned(),
        builds::name(&status.build),
        format!("{up} of {}", status.peers.len()),
        payment,
        stock,
        status.requests.to_string(),
        status.unfinished.to_string(),
        status.committed.to_string(),
    ]
}

pub fn modules(shards: &BTreeMap<(String, u16), Shard>, down: &BTreeMap<&str, usize>) -> String {
    let mut table =
        table(&["module", "led by (pod:shards)", "shards", "without leader", "replicas behind", "open"]);
    let mut modules: BTreeMap<&str, Vec<&Shard>> = down.keys().map(|&module| (module, Vec::new())).collect();
    for ((module, _), shard) in shards {
        modules.entry(module).or_default().push(shard);
    }
    for (module, shards) in modules {
        let mut led: BTreeMap<u8, usize> = BTreeMap::new();
        for leader in shards.iter().filter_map(|shard| shard.newest.leader) {
            *led.entry(leader).or_default() += 1;
        }
        let down = down.get(module).copied().unwrap_or_default();
        let without = down + shards.iter().filter(|shard| shard.newest.leader.is_none()).count();
        table.add_row([
            module.to_owned(),
            led.iter().map(|(pod, count)| format!("{pod}:{count}")).collect::<Vec<_>>().join(" "),
            (down + shards.len()).to_string(),
            without.to_string(),
            shards.iter().map(|shard| shard.behind).sum::<usize>().to_string(),
            shards.iter().map(|shard| shard.newest.open).sum::<u64>().to_string(),
        ]);
    }
    numbers(table, 2)
}

pub fn shards(shards: &BTreeMap<(String, u16), Shard>) -> String {
    let mut table =
        table(&["module", "replicas", "leader", "ballot", "shard", "committed", "replicas behind", "open"]);
    for ((module, number), shard) in shards {
        let newest = &shard.newest;
        table.add_row([
            module.clone(),
            newest.replicas.iter().map(u8::to_string).collect::<Vec<_>>().join(" "),
            newest.leader.map_or_else(|| "none".to_owned(), |leader| leader.to_string()),
            newest.ballot.clone(),
            number.to_string(),
            newest.committed.to_string(),
            shard.behind.to_string(),
            newest.open.to_string(),
        ]);
    }
    numbers(table, 4)
}

#[cfg(test)]
mod tests {
    use super::super::newest;
    use super::super::tests::{pod, shard, survey};
    use super::*;
    use expect_test::expect;
    use kassa_client::http::Broken;

    #[test]
    fn tables_read_well() {
        let all = survey(
            vec![pod(0, vec![shard(7, Some(0), false), shard(9, Some(0), true)])],
            Some(Broken::Refused),
        );
        expect![[r#"
            pod  operators  state   build        links   payment  stock         requests  unfinished  sold
            0    http://x   ready   1.2.3 (abc)  0 of 0  -        leads 2 of 2         0           0     0
            ?    http://y   silent"#]]
        .assert_eq(&pods(&all));
        expect![[r#"
            module  led by (pod:shards)  shards  without leader  replicas behind  open
            stock   0:1                       1               0                1     2"#]]
        .assert_eq(&modules(&newest(&all.statuses()), &BTreeMap::new()));
        expect![[r#"
            module  replicas  leader  ballot  shard  committed  replicas behind  open
            stock   0 1 2     0       1.2.0       0          9                1     2"#]]
        .assert_eq(&super::shards(&newest(&all.statuses())));
    }
}
