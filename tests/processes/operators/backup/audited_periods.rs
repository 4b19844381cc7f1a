//! `kassa audit --from --to`, of a cluster and of its backup.

use super::*;

#[test]
fn a_period_is_audited_in_the_cluster_and_after_a_trim_in_the_backup() {
    let shop = Shop::start(1);
    let verdict = |command: &mut Command| -> Value {
        serde_json::from_str(expect(0, command.arg("--json")).lines().next().unwrap()).unwrap()
    };
    let cut = || verdict(&mut shop.operate(&["audit"]))["time"].as_str().unwrap().to_owned();
    // Each cut advances the ledger's time, so the time of a second cut is later than all entries.
    let now = || cut().max(cut());
    shop.buy("before");
    shop.hold("held", 600);
    let from = now();
    shop.send("POST customers/ann/orders/held/capture", &json!({}));
    shop.buy("within");
    let to = now();
    shop.buy("after");
    let period = ["--from", &from, "--to", &to];

    let live = verdict(shop.operate(&["audit"]).args(period));
    let shown = |it: &Value| json!([it["balanced"], it["entries"], it["checkouts"], it["from"], it["to"]]);
    assert_eq!(shown(&live), json!([true, 4, 2, from, to]));
    let text = expect(0, shop.operate(&["audit"]).args(period));
    assert!(text.contains(&format!("the books balance from {from} until {to}")), "{text}");
    let given = live["taken_as_given"].as_array().unwrap();
    assert!(given.len() == 2 && given.iter().all(|it| text.contains(it.as_str().unwrap())), "{text}");
    assert_eq!(verdict(&mut shop.operate(&["audit", "--from", &to]))["checkouts"], 1);
    assert_eq!(verdict(&mut shop.operate(&["audit", "--to", &from]))["checkouts"], 1);
    assert!(expect(2, &mut shop.operate(&["audit", "--from", &to, "--to", &from])).contains("is not before"));
    assert!(expect(3, &mut shop.operate(&["audit", "--from", "2999-01-01"])).contains("has not begun"));
    assert!(expect(3, &mut shop.operate(&["audit", "--to", "2001-01-01"])).contains("the ledger began"));

    expect(0, &mut shop.backup(&[]));
    expect(0, &mut shop.operate(&["trim", "--before", &to, "--backup", &shop.path("backup")]));
    expect(0, &mut shop.backup(&[]));
    assert!(expect(3, shop.operate(&["audit"]).args(period)).contains("audit a backup"));
    assert_eq!(shown(&verdict(shop.audit_backup().args(period))), shown(&live));
}
