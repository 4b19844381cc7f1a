//! Corrects the orders of a day that release 0.3.0 has closed. That day's reports and exports stay the same, also in a
//! restored cluster.

use crate::released::cluster::Cluster;
use jiff::Timestamp;
use kassa_testkit::released::{contains, recorded};
use kassa_testkit::{expect, kassa, printed, quiet_turn, read, scratch};
use serde_json::{Value, json};
use std::fs;

/// The archive was recorded on this day.
const CLOSED: Day = Day { date: "2026-01-01", zone: "UTC" };

#[derive(Clone, Copy)]
struct Day<'a> {
    date: &'a str,
    zone: &'a str,
}

/// What a bookkeeper reads about one day.
#[derive(Debug, PartialEq)]
struct Books {
    report: Value,
    sales: Value,
    entries: Vec<String>,
    shipments: Vec<String>,
}

#[test]
fn corrections_count_on_their_own_day_also_after_a_restore() {
    let (_turn, old, new) = (quiet_turn(), scratch(), scratch());
    let archive = recorded("837e92ad/holds-due.tar.gz").remove(0);
    kassa_testkit::released::unpack(&archive.path, old.path());
    let cluster = Cluster::start(old.path());
    let backup_format = || {
        cluster.output(&["backup", "backup"]);
        serde_json::from_str::<Value>(&read(&old.path().join("backup/kassa-backup.json"))).unwrap()["format"]
            .take()
    };
    assert_eq!(backup_format(), 2, "0.3.0 reads the backup until the upgrade");
    let closed = cluster.books(CLOSED);
    assert_eq!((closed.shipments.len(), &closed.report["currencies"]["EUR"]["refunded"]), (2, &json!("219")));

    cluster.up.operate(&["upgrade", "--yes"]);
    // In this zone it is about noon, so that the test crosses no midnight.
    let now = Timestamp::now();
    let zone = format!("Etc/GMT{:+}", now.as_second() / 3_600 % 24 - 12);
    let today = Day { date: &now.to_string()[..10], zone: &zone };
    correct(&cluster);
    assert_eq!(cluster.books(CLOSED), closed);
    let corrections = cluster.books(today);
    check_sums(&corrections);
    check_rows(&cluster, &corrections, today);

    assert_eq!(backup_format(), 3);
    drop(cluster);
    expect(
        0,
        kassa().arg("restore").arg(old.path().join("backup")).arg("--into").arg(new.path().join("data")),
    );
    fs::copy(old.path().join("kassa.toml"), new.path().join("kassa.toml")).unwrap();
    let restored = Cluster::start(new.path());
    // That day had the last entries of some shards, so later ones could be lost.
    let mut closed = closed;
    closed.report["forked"] = true.into();
    assert_eq!(restored.books(CLOSED), closed);
    correct(&restored);
    let repeated = restored.books(today);
    check_sums(&repeated);
    check_rows(&restored, &repeated, today);
}

fn correct(cluster: &Cluster) {
    for (method, path, body) in [
        ("POST", "taxed/refunds/book/void", json!({"reason": "=failed"})),
        ("POST", "taxed/refunds/amount/void", json!({"reason": "wrong order"})),
        ("PUT", "unrefunded/refunds/dispute", json!({"settled": true, "amount": "219", "reason": "fraud"})),
        ("POST", "parcels/shipments/1/void", json!({"reason": "still here"})),
        ("PUT", "limited/shipments/all/reference", json!({"reference": "+49;1"})),
    ] {
        cluster.gives(method, &format!("customers/eve/orders/{path}"), body, json!({"state": "paid"}));
    }
}

fn check_sums(Books { report, sales, .. }: &Books) {
    let euros =
        json!({"refunded_external": "219", "voided": "109", "voided_external": "99", "voided_tax": "9.44"});
    let sums = json!({
        "sales": 0, "refunds": 1, "shipments": 0, "voided_refunds": 2, "voided": "0", "voided_shipments": 1, "units_unshipped": "2",
        "currencies": {"EUR": euros},
    });
    assert!(contains(report, &sums), "{report}");
    let euros = json!({
        "orders": 0, "external_refunds": "219", "voided_refunds": "109", "voided_external_refunds": "99", "voided_tax": "9.44",
    });
    assert!(contains(sales, &json!({"data": [euros]})), "{sales}");
}

fn check_rows(cluster: &Cluster, Books { entries, shipments, .. }: &Books, Day { date, zone }: Day) {
    let rows = entries.iter().chain(shipments).filter(|row| row.contains(",eve,"));
    let mut timeless: Vec<_> = rows.map(|row| row.split_once(',').unwrap().1).collect();
    timeless.sort_unstable();
    expect_test::expect![[r#"
        eve,parcels,1,parcel-1,0,COAT,001,0,2
        order.refund_settled,customer,eve,23,0,0,,,0,eve,unrefunded,,dispute,,fraud,,EUR,0,470,219,0,0,,,,19,pay_unrefunded,219,,,0,0,,,
        order.refund_voided,customer,eve,21,0,0,,,0,eve,taxed,,book,,'=failed,,EUR,0,480,99,0,99,,,,8.58,pay_taxed,0,,,0,0,,,
        order.refund_voided,customer,eve,22,0,0,,,0,eve,taxed,,amount,,wrong order,,EUR,-10,470,10,10,0,,,,0.86,pay_taxed,0,,,0,0,,,
        order.shipment_tracked,customer,eve,25,0,0,,,0,eve,limited,,,,,,JPY,0,54799,35201,35201,0,all,,,3201,,0,,"'+49;1",0,0,,,
        order.shipment_voided,customer,eve,24,0,0,,,0,eve,parcels,,,,still here,,KWD,0,0,165.62,0,165.62,1,,,7.001,,0,,,0,0,,,
        stock.unshipped,location,COAT/001,9,2,17,0,,,eve,parcels,,,,,3,,,,,,,1,,,,,,,,,,,,"#]].assert_eq(&timeless.join("\n"));
    let text = cluster.output(&["report", "--day", date, "--zone", zone]);
    for row in ["shipments voided      2 units in 1 shipments", "refunds voided        109 in 2 refunds"] {
        assert!(text.contains(row), "{text}");
    }
}

impl Cluster<'_> {
    fn output(&self, arguments: &[&str]) -> String {
        let (code, text) =
            printed(kassa().args(arguments).args(["--data", "data"]).current_dir(self.directory));
        // A trim has taken the first entries of the closed day. Shipments are never trimmed.
        let is_trimmed =
            arguments.iter().any(|it| it.starts_with(CLOSED.date)) && !arguments.contains(&"shipments");
        assert_eq!(code, Some(is_trimmed.into()), "{arguments:?}: {text}");
        text
    }

    fn books(&self, Day { date, zone }: Day) -> Books {
        let mut report: Value =
            serde_json::from_str(&self.output(&["report", "--json", "--day", date, "--zone", zone])).unwrap();
        report["as_of"].take();
        let [from, to] = ["from", "until"].map(|end| report[end].as_str().unwrap());
        let [entries, shipments] = ["entries", "shipments"].map(|table| {
            self.output(&["export", table, "--from", from, "--to", to])
                .lines()
                .skip(1)
                .map(str::to_owned)
                .collect()
        });
        let sales = self
            .ask("GET", format!("/v1/reports/sales?from={date}&to={date}&zone={}", zone.replace('+', "%2B")));
        Books { report, sales, entries, shipments }
    }
}
