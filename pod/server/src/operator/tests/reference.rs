//! Generates the table of metrics in `docs/reference.md` from the text of `/metrics`.

use super::*;
use kassa_contract::currency::Currency;
use kassa_contract::level::Level;
use kassa_contract::status::{Certificate, ShardStatus};
use kassa_protocols::ids::Module;
use std::collections::{BTreeMap, BTreeSet};

const HEADER: &str = "| metric | type | labels | meaning |\n|---|---|---|---|\n";

/// Every pod reports all values of these labels, so the page can list the values.
const FIXED_LABELS: [&str; 4] = ["outcome", "queue", "reason", "stage"];

/// The metrics of a pod that has a sample for every optional metric and every label.
fn all_metrics() -> String {
    let (handle, _events) = Handle::channel(8, Clock::start());
    let shop = Arc::new(Shop::new(handle.clone(), &Limits::default(), Gate::OPEN));
    drop(shop.request_metrics().begin("/v1/items"));
    let mut metrics = PodMetrics { syncs: [("stock", Histogram::default())].into(), ..PodMetrics::default() };
    metrics.node.may_keep_ledger = true;
    metrics.node.counts.sold_by_currency.entry(Currency(*b"EUR")).or_default();
    metrics.node.lag.insert(Module::Stock, 0);
    metrics.status.level = Level::LEDGER;
    metrics.status.zones.pods.insert(0, "north".parse().unwrap());
    metrics.status.certificate = Some(Certificate::default());
    metrics.status.shards.push(ShardStatus {
        module: "stock".to_owned(),
        shard: 0,
        replicas: Vec::new(),
        joint: None,
        leader: None,
        behind: false,
        ballot: String::new(),
        applied: 0,
        committed: 0,
        open: 0,
    });
    handle.board().publish(metrics);
    let data = tempfile::tempdir().unwrap();
    Sources::new(handle, shop, data.path(), None).text()
}

/// The table row for one metric. `family` is the metric's text after `# HELP `.
fn row(family: &str) -> String {
    let mut lines = family.lines();
    let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
    let (_, kind) = lines.next().unwrap().rsplit_once(' ').unwrap();
    assert!(
        lines.clone().next().is_some(),
        "give {name} a sample in `all_metrics`, so that its labels are known"
    );
    let mut labels: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for pair in lines.filter_map(|sample| sample.split(['{', '}']).nth(1)).flat_map(|pairs| pairs.split(','))
    {
        let (label, value) = pair.split_once('=').unwrap();
        labels.entry(label).or_default().insert(value.replace('"', "`"));
    }
    // Leave out `le`, the label that every histogram has for its buckets.
    labels.remove("le");
    let labels = labels.into_iter().map(|(label, values)| {
        if FIXED_LABELS.contains(&label) {
            format!("`{label}` ({})", Vec::from_iter(values).join(", "))
        } else {
            format!("`{label}`")
        }
    });
    format!("| `{name}` | {kind} | {} | {help} |\n", labels.collect::<Vec<_>>().join(", "))
}

#[test]
fn the_manual_lists_every_metric() {
    let rows: String = all_metrics().split("# HELP ").skip(1).map(row).collect();
    crate::manual::assert_table(HEADER, &rows);
}
