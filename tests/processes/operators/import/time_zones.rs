//! What the variable `TZ` means for the dates of sales, and for the times that commands get.

use super::Shop;
use super::advice::SALES;
use jiff::tz::TimeZone;
use kassa_testkit::{Ended, kassa, run, scratch};

/// Values of `TZ` that leave a local time unclear, each with the words that say why.
const UNCLEAR: [(&str, &str); 6] = [
    ("Asia/Tokio", "TZ is \"Asia/Tokio\", which is no known time zone"),
    ("PST", "which is no known time zone"),
    ("UTC+2", "TZ is \"UTC+2\", whose offset programs read in opposite directions"),
    ("GMT-9", "opposite directions"),
    ("utc+00:30", "opposite directions"),
    ("UTC10", "opposite directions"),
];

impl Shop {
    fn import_in_zone(&self, zone: &str, flag: &str) -> Ended {
        let mut command = kassa();
        command.env("TZ", zone).arg("import").arg(self.dir.path().join("file.csv"));
        run(command.args(["--id=zoned", flag, &format!("--url=127.0.0.1:{}", self.port())]))
    }
}

#[test]
fn the_dates_of_a_sale_are_read_in_the_zone_that_the_run_names() {
    let shop = Shop::start();
    // This time has passed in Tokyo, and is still to come in UTC.
    let end = (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(4)).strftime("%F %T");
    shop.write_file(format!("{SALES}LAMP,1,,{end},30,50\n"));
    for (zone, name, price) in
        [("UTC", "UTC", "30"), ("Asia/Tokyo", "Asia/Tokyo", "50"), ("JST-9", "UTC+09:00", "50")]
    {
        shop.import_in_zone(zone, "--sale-prices")
            .expect(0, &format!("in the time zone {name}; if the shop has another, set TZ"));
        assert_eq!(shop.get("items/LAMP", "price"), price);
    }
    for (zone, why) in UNCLEAR {
        shop.import_in_zone(zone, "--sale-prices")
            .expect(1, &format!("{why}; set TZ to the name of the shop's zone"));
    }
    assert_eq!(shop.get("items/LAMP", "price"), "50");
    shop.import_in_zone("Asia/Tokio", "--sale-prices=false").expect(0, "1 unchanged");
    shop.write_file(format!("{SALES}LAMP,1,,,30,50\n"));
    shop.import_in_zone("Asia/Tokio", "--sale-prices").expect(0, "from 50 to 30");
}

#[test]
fn a_count_at_a_local_time_needs_a_clear_zone() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock\nCUP,5,10\n");
    shop.write_file("sku,stock\nCUP,7\n");
    let time = shop.now().to_zoned_datetime(TimeZone::get("America/Lima").unwrap());
    let flag = format!("--counted-at={}", time.strftime("%F %T%.f"));
    for (zone, why) in UNCLEAR {
        let ended = shop.import_in_zone(zone, &flag);
        ended.expect(2, why);
        ended.expect(
            2,
            "TZ to the name of your zone, which has the form Area/City, or write that name after the time",
        );
        assert!(!ended.said.contains("Europe/"), "{}", ended.said);
    }
    assert_eq!(shop.item("CUP"), ["5", "10"]);
    shop.import_in_zone("America/Lima", &flag).expect(0, "1 changed");
    shop.import_in_zone("PST", &format!("{flag} America/Lima")).expect(0, "1 count set before");
    assert_eq!(shop.item("CUP"), ["5", "7"]);
}

/// A restore says how it reads its time before it finds that there is no backup.
#[test]
fn a_restore_reads_its_time_in_each_clear_zone_and_refuses_the_others() {
    let dir = scratch();
    let restore = |zone: &str, time: &str| {
        run(kassa().current_dir(dir.path()).env("TZ", zone).args([
            "restore",
            "none",
            "--into=new",
            "--at",
            time,
        ]))
    };
    for (zone, why) in UNCLEAR {
        restore(zone, "2026-03-01 12:00").expect(2, why);
        assert!(restore(zone, "10min ago").said.contains("--at is read as"), "{zone}");
    }
    for (zone, hour) in [
        ("", 12),
        ("UTC0", 12),
        ("GMT+0", 12),
        ("GMT0BST,M3.5.0/1,M10.5.0", 12),
        ("Etc/GMT-2", 10),
        ("JST-9", 3),
    ] {
        let said = restore(zone, "2026-03-01 12:00").said;
        assert!(said.contains(&format!("which is 2026-03-01T{hour:02}:00:00")), "{zone}: {said}");
    }
}
