//! Readers of the ledger are told when the cluster has gone back to an earlier state.

use super::{Shop, last_time};
use kassa_contract::level::Level;
use kassa_fabric::identity::Identity;
use kassa_testkit::{Plan, ask, eventually, expect, good, scratch};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

impl Shop {
    /// One pod with one item, before `kassa upgrade`.
    pub(super) fn start_at_level_2() -> Self {
        let dir = scratch();
        let plan = Plan::new(dir.path(), 1, &["--set=cluster.shards=2"]);
        // 0.2.0 would have drawn this disk's id.
        let (pod, disk) = (Default::default(), Level::LEDGER.tag(1 << 100));
        fs::create_dir_all(plan.data(0)).unwrap();
        let identity = Identity { pod, disk, fixed: Default::default(), formed: None, level: Level::FIRST };
        identity.persist(&plan.data(0)).unwrap();
        Self { pods: plan.start_all(), plan, dir }.filled()
    }

    fn events(&self) -> Vec<Value> {
        self.get("events?from=start&limit=1000")["data"].as_array().unwrap().clone()
    }

    /// The level that the cluster has, and the one that the disk is marked with.
    fn levels(&self) -> [u64; 2] {
        let status: Value = serde_json::from_str(&good(self.plan.operator(0), "GET", "/status")).unwrap();
        ["level", "disk_level"].map(|name| status[name].as_u64().unwrap())
    }
}

/// The values that one field has in the events of this type.
fn values(events: &[Value], r#type: &str, field: &str) -> BTreeSet<String> {
    let of_type = events.iter().filter(|event| event["type"].as_str().unwrap().starts_with(r#type));
    of_type.map(|event| event.pointer(field).unwrap().as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_restored_cluster_names_another_history_and_marks_the_fork() {
    let mut shop = Shop::start(1);
    shop.buy("kept");
    let restored_time = last_time(&expect(0, &mut shop.backup(&[])));
    shop.buy("lost");
    let before = shop.events();
    expect(0, &mut shop.restore("restored", &[]));
    shop.switch("restored", 1, 2);
    shop.buy("new");
    let after = shop.events();

    let [old, new] = [&before, &after].map(|events| values(events, "kassa.", "/history"));
    assert!(old.len() == 1 && new.len() == 1 && old != new, "{old:?} {new:?}");
    let sale = |events: &[Value], id: &str| {
        let is_sale = |it: &&Value| it["type"] == "kassa.order.paid" && it["data"]["order"]["id"] == id;
        events.iter().find(is_sale).unwrap().clone()
    };
    assert_eq!(sale(&before, "kept")["id"], sale(&after, "kept")["id"]);
    // The manual's rules tell the new sale from the lost one, although both have one version.
    let (lost, new) = (sale(&before, "lost"), sale(&after, "new"));
    assert_eq!((&lost["data"]["version"], &lost["source"]), (&new["data"]["version"], &new["source"]));
    assert!(lost["id"] != new["id"] && lost["time"].as_str() < new["time"].as_str(), "{lost} {new}");

    let forks = |events: &[Value], field| values(events, "kassa.history.forked", field);
    assert_eq!(forks(&before, "/id").len(), 0);
    assert_eq!(forks(&after, "/id").len(), 4, "each of the four ledgers has its own event");
    assert_eq!(forks(&after, "/time"), [restored_time].into());
    assert_eq!(forks(&after, "/data/reason"), ["restore".to_owned()].into());

    // A second restore keeps the events of the first.
    fs::remove_dir_all(shop.path("backup")).unwrap();
    expect(0, &mut shop.backup(&[]));
    expect(0, &mut shop.restore("again", &[]));
    shop.switch("again", 1, 2);
    let both = forks(&shop.events(), "/id");
    assert!(both.len() == 8 && both.is_superset(&forks(&after, "/id")), "{both:?}");
}

#[test]
fn a_restore_keeps_the_level_of_its_moment() {
    let mut shop = Shop::start_at_level_2();
    let before_upgrade = last_time(&expect(0, &mut shop.backup(&[])));
    expect(0, &mut shop.operate(&["upgrade", "--yes"]));
    expect(0, &mut shop.backup(&[]));
    expect(0, &mut shop.restore("early", &["--at", &before_upgrade]));
    expect(0, &mut shop.restore("late", &[]));
    for (name, level, forks) in [("early", Level::LEDGER, 0), ("late", Level::HIGHEST, 4)] {
        shop.switch(name, 1, 2);
        assert_eq!(shop.levels(), [u64::from(level.0); 2], "{name}");
        assert_eq!(values(&shop.events(), "kassa.history.forked", "/id").len(), forks, "{name}");
    }
}

#[test]
fn cursors_from_before_a_return_to_copied_disks_stay_refused() {
    let mut shop = Shop::start(1);
    shop.buy("kept");
    shop.pods.drain(..).for_each(|pod| assert_eq!(pod.terminate().0, Some(0)));
    fs::create_dir(shop.path("copy")).unwrap();
    expect(0, Command::new("cp").arg("-a").arg(shop.plan.data(0)).arg(shop.path("copy")));
    shop.pods = shop.plan.start_all();
    (0..3).for_each(|n| shop.buy(&format!("lost-{n}")));
    let lists =
        [("events", "from=now"), ("customers/ann/entries", "limit=1"), ("customers/ann/orders", "limit=1")];
    let next_pages = lists.map(|(list, query)| {
        format!("/v1/{list}?cursor={}", shop.get(&format!("{list}?{query}"))["cursor"].as_str().unwrap())
    });

    shop.switch("copy", 1, 2);
    for n in 0..6 {
        for path in &next_pages {
            let (status, body) = ask(shop.plan.http(0), "GET", path).unwrap();
            assert_eq!(status, 410, "after {n} new sales, {path} gives {body}");
        }
        shop.buy(&format!("new-{n}"));
        eventually("stock has the sale", || shop.get("items/MUG")["on_hand"] == 998 - n);
    }
}
