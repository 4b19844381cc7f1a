//! Reports and exports of a period, and of a backup.

use super::bucket::Bucket;
use super::*;
use kassa_testkit::Ended;

const TABLES: [&str; 5] = ["orders", "entries", "shipments", "items", "customers"];

#[track_caller]
fn succeed(mut command: Command) -> Ended {
    let ended = run(&mut command);
    assert_eq!(ended.code, Some(0), "{command:?}: {}", ended.said);
    ended
}

/// The sorted rows of a CSV export, without its header.
fn rows(exports: &[Ended]) -> Vec<&str> {
    let mut rows: Vec<_> = exports.iter().flat_map(|it| it.printed.lines().skip(1)).collect();
    rows.sort_unstable();
    rows
}

impl Shop {
    /// A time after all entries so far, and before all later ones.
    fn boundary(&self) -> String {
        // The first audit waits until stock has all sales. Each audit moves the ledgers' time on.
        let audit = || field(&succeed(self.operate(&["audit", "--json"])).printed, "time");
        audit();
        audit();
        audit()
    }

    fn read_backup(&self, arguments: &[&str]) -> Command {
        let mut command = kassa();
        command.args(arguments).arg(self.path("backup")).env("TMPDIR", self.dir.path());
        command
    }

    /// Sells in one period, and changes those sales in the next. Returns the time between the periods.
    fn sell_in_two_periods(&self) -> String {
        let parcel = json!({"lines": [{"sku": "MUG", "quantity": 2}], "payment": "wallet", "ship": true});
        let (one, cart) = (json!({"lines": [{"line": 0, "quantity": 1}]}), self.cart());
        self.send("PUT customers/ann/orders/parcel", &parcel);
        self.send("PUT customers/ann/orders/parcel/shipments/1", &one);
        self.post(&format!("/orders/checkout/{cart}"));
        self.hold("held", 3_600);
        let boundary = self.boundary();
        self.send("PUT customers/ann/orders/parcel/shipments/2", &one);
        self.post(&format!("/payment/cancel/ann/{cart}"));
        self.post(&format!("/orders/checkout/{cart}"));
        self.send("POST customers/ann/orders/held/capture", &json!({}));
        self.send("PUT items/MUG", &json!({"price": "2"}));
        // These fill a page of the ledger.
        (0..60).for_each(|n| self.buy(&n.to_string()));
        boundary
    }
}

#[test]
fn exports_of_adjoining_periods_add_up_to_the_whole() {
    let shop = Shop::start(1);
    let (between, end) = (shop.sell_in_two_periods(), shop.boundary());
    let command = |arguments: &[&str]| shop.operate(&[&["export"], arguments].concat());
    let export = |arguments: &[&str]| succeed(command(arguments));
    for table in ["orders", "entries", "shipments"] {
        let parts = [export(&[table, "--to", &between]), export(&[table, "--from", &between, "--to", &end])];
        assert!(
            parts.iter().all(|it| it.printed.lines().count() > 1 && !it.said.contains("incomplete")),
            "{table}"
        );
        assert_eq!(rows(&parts), rows(&[export(&[table])]));
    }
    assert!(export(&["customers", "--to", &between]).printed.contains("\nann,997,"));
    assert!(export(&["items", "--to", &between]).printed.contains("\nMUG,1,995,0,2,998,"));
    assert!(export(&["orders", "--to", "2999-01-01"]).said.contains("incomplete: the period had not ended"));
    assert!(expect(2, &mut command(&["items", "--from", &between])).contains("give only --to"));
    assert!(expect(3, &mut command(&["items", "--to", "2020-01-01"])).contains("the ledger began at"));
    expect(2, &mut command(&["orders", "--at", &between]));
}

#[test]
fn a_backup_gives_the_exports_and_the_report_from_before_a_trim() {
    let (shop, bucket) = (Shop::start(1), Bucket::start(None));
    succeed(shop.backup(&[]));
    let between = shop.sell_in_two_periods();
    // A restore would give this money back, since the scan lacks the cart.
    shop.post(&format!("/payment/pay/ann/{}/1", shop.cart()));
    let end = shop.boundary();
    let read_all = |command: &dyn Fn(&[&str]) -> Command| {
        let mut all = Vec::from(TABLES.map(|table| succeed(command(&["export", table]))));
        all.push(succeed(command(&["export", "entries", "--from", &between])));
        all.push(succeed(command(&["export", "items", "--to", &between])));
        all.push(succeed(command(&["report", "--day", &between[..10]])));
        assert!(all.iter().all(|it| !it.all().contains("trimmed")));
        let lines = all.iter().flat_map(|it| it.printed.lines());
        lines.filter(|line| !line.contains("had not ended")).map(str::to_owned).collect::<Vec<_>>()
    };
    let before = read_all(&|arguments| shop.operate(arguments));
    succeed(shop.backup(&[]));
    succeed(s3::at(&bucket, shop.operate(&["backup", "s3://shop/a"])));
    succeed(shop.operate(&["trim", "--before", &end, "--backup", &shop.path("backup")]));
    for flags in [&[][..], &["--full"]] {
        succeed(shop.backup(flags));
        assert_eq!(read_all(&|arguments| shop.read_backup(arguments)), before, "{flags:?}");
    }
    let mut from_bucket = s3::at(&bucket, kassa());
    from_bucket.args(["export", "entries", "s3://shop/a"]).env("TMPDIR", shop.dir.path());
    assert_eq!(succeed(from_bucket).printed, succeed(shop.read_backup(&["export", "entries"])).printed);
    assert!(
        succeed(shop.read_backup(&["export", "orders", "--at", &between])).printed.contains(",held,held,")
    );

    for (code, arguments) in [
        (1, &["export", "orders", "--from", &between][..]),
        (1, &["export", "entries", "--from", &between]),
        (0, &["export", "entries"]),
        (1, &["report", "--day", &between[..10]]),
        (3, &["export", "items", "--to", &between]),
    ] {
        let told = expect(code, &mut shop.operate(arguments));
        assert!(
            told.contains(&format!("trimmed up to {end}")) && told.contains("a backup's directory"),
            "{told}"
        );
    }
    for (table, from) in [("orders", &end), ("entries", &end), ("shipments", &between)] {
        assert!(!succeed(shop.operate(&["export", table, "--from", from])).said.contains("trimmed"));
    }

    // No restore needs the trimmed entries any more, but an export must not go on without them.
    let of_entries = files(Path::new(&shop.path("backup/files/tail")));
    assert!(!of_entries.is_empty());
    for file in of_entries {
        fs::rename(&file, shop.path("away")).unwrap();
        let ended = run(&mut shop.read_backup(&["export", "entries"]));
        assert_eq!((ended.code, &*ended.printed), (Some(3), ""));
        assert!(ended.said.contains(file.file_name().unwrap().to_str().unwrap()), "{}", ended.said);
        fs::rename(shop.path("away"), file).unwrap();
    }
    assert!(files(shop.dir.path()).iter().all(|file| !file.to_str().unwrap().contains("kassa-books-")));
}

#[test]
fn an_export_names_the_range_of_a_backup_that_it_does_not_read() {
    let shop = Shop::start(1);
    shop.buy("early");
    let first = last_time(&expect(0, &mut shop.backup(&[])));
    shop.sell_in_two_periods();
    succeed(shop.operate(&["trim", "--before", &shop.boundary(), "--without-backup"]));
    succeed(shop.backup(&[]));
    let newest = succeed(shop.read_backup(&["export", "entries"]));
    assert!(
        newest.said.contains("incomplete") && newest.said.contains(&format!("--at {first}")),
        "{}",
        newest.said
    );
    let earlier = succeed(shop.read_backup(&["export", "entries", "--at", &first]));
    assert_eq!([newest, earlier].map(|it| it.printed.contains(",early,")), [false, true]);
}
