//! Tables of the cluster's answers to a job's writes, and of what follows each.

use super::job::{ATTEMPTS_MAX, Job, Next};
use crate::client::{Code, Refusal};
use crate::plan::tests::{Shop, describe_adjustment, describe_message, describe_settings, fits};
use crate::row::Kind;
use kassa_contract::level::Level;

/// One write: what has happened in the shop when it is answered, the answer's code or "ok", and what follows.
///
/// That is the next write, or else "end" and the job's messages. They are written as in the tables of the plan.
type Turn<'a> = (&'a str, &'a str, &'a str);

/// The import of one item.
struct Import<'a> {
    shop: Shop,
    flags: &'a str,
    file: &'a str,
    job: Job,
    /// How many entries the last plan has read since the time of the count.
    entries_read: usize,
}

impl<'a> Import<'a> {
    #[track_caller]
    fn start(past: &str, flags: &'a str, file: &'a str, first_write: &str) -> Self {
        let shop = Shop::after(past);
        let mut plan = shop.plan(flags, file);
        let job = Job::new(plan.changes.remove(0));
        let mut import = Self { shop, flags, file, job, entries_read: plan.entries_read };
        import.expect(first_write);
        import
    }

    #[track_caller]
    fn check(&mut self, turns: &[Turn]) {
        for (events, code, follows) in turns {
            self.answer(events, code);
            self.expect(follows);
        }
    }

    fn answer(&mut self, events: &str, code: &str) {
        self.shop.play(events);
        let next = if code == "ok" {
            self.job.succeed()
        } else {
            let code: Code = serde_json::from_value(code.into()).unwrap();
            self.job.fail(&Refusal { code, detail: "the cluster's reason".to_owned() })
        };
        if next == Next::PlanAgain {
            let mut plan = self.shop.plan_again(self.flags, self.file, self.job.take_periods());
            self.entries_read = plan.entries_read;
            self.job.follow(plan.changes.remove(0));
        }
    }

    #[track_caller]
    fn expect(&mut self, expected: &str) {
        let found = if self.job.has_writes() { self.next_write() } else { self.end() };
        assert!(fits(&found, expected), "expected: {expected:?}\nfound: {found:#?}");
    }

    fn next_write(&self) -> Vec<String> {
        let write = self.job.next_write(Kind::Items, Level::CORRECTIONS);
        let mut parts = describe_settings(&write.settings);
        parts.extend(write.locations.map(|locations| format!("locations {}", locations.join(" "))));
        parts.extend(write.if_version.map(|version| format!("if item v{version}")));
        parts.extend(write.adjustment.map(describe_adjustment));
        vec![parts.join(", ")]
    }

    fn end(&mut self) -> Vec<String> {
        let outcome = std::mem::take(&mut self.job).finish();
        let prices = outcome.price_changes.iter().map(|change| format!("repriced to {}", change.new));
        ["end".to_owned()]
            .into_iter()
            .chain(prices)
            .chain(outcome.messages.iter().map(describe_message))
            .collect()
    }
}

const COUNTED: &str = "item A, adjust 10, COUNT";
const SEVEN: &str = "sku,stock\nA,7\n";

#[test]
fn each_refusal_of_a_difference_is_followed_by_a_new_write_or_a_report() {
    let table: [Turn; 10] = [
        ("own -3", "ok", "end"),
        ("sell 1", "version_mismatch", "add -3 if v3"),
        ("adjust -3", "version_mismatch", "end + reported: was adjusted after --counted-at"),
        ("void 1", "version_mismatch", "end + reported: a voided shipment"),
        ("commit 3, write-off 3", "version_mismatch", "end + reported: cancelled without restocking"),
        ("sell 9", "version_mismatch", "add -1 if v3"),
        ("own -3", "id_reused", "end"),
        ("", "out_of_stock", "add -1 if v2"),
        ("", "item_busy", "end + reported: was being sold just then; run the same command again"),
        ("", "unheard_of", "end + reported: is refused (unheard_of): the cluster's reason"),
    ];
    for turn in table {
        Import::start(COUNTED, "", SEVEN, "add -3 if v2").check(&[turn]);
    }
}

#[test]
fn a_difference_carries_a_version_until_it_is_given_up_and_each_try_reads_only_the_new_entries() {
    let mut import = Import::start("item A, adjust 10, COUNT, idle 1000", "", SEVEN, "add -3 if v1002");
    assert_eq!(import.entries_read, 1001);
    for attempt in 1..ATTEMPTS_MAX {
        import.check(&[("idle 2", "version_mismatch", &format!("add -3 if v{}", 1002 + 2 * attempt))]);
        assert_eq!(import.entries_read, 2);
    }
    import.check(&[("idle 2", "version_mismatch", "end + reported: run the same command again")]);
}

#[test]
fn a_renaming_is_reported_although_the_next_plan_finds_the_new_name() {
    let past = "item A, named Mug, adjust 5 at a, adjust 5 at b, COUNT";
    let file = "Title,Variant SKU,Variant Price,Location,Variant Inventory Qty\nCup,A,5,a,4\nCup,A,5,b,4\n";
    Import::start(past, "--partial --column=name=Title", file, "name Cup, add -1 at a if v2").check(&[
        ("named Cup, own -1 at a", "ok", "add -1 at b if v2"),
        ("sell 1 at b", "version_mismatch", "add -1 at b if v3"),
        ("own -1 at b", "ok", r#"end + reported: is renamed from "Mug" to "Cup""#),
    ]);
}

#[test]
fn a_later_try_remembers_what_an_earlier_one_has_read() {
    Import::start("item A, adjust 10, COUNT, sell 6", "", "sku,stock\nA,1\n", "add -4 if v3").check(&[
        ("", "out_of_stock", "add -2 if v3"),
        ("own -2", "ok", "add -2 as own@#1 if v4"),
        ("sell 1", "version_mismatch", "add -1 as own@#1 if v5"),
        ("own-step -1", "ok", "end + reported: shortfall of 6 units"),
    ]);
}

#[test]
fn a_halved_delta_stays_halved_until_it_is_written() {
    Import::start("item A, adjust 100, COUNT", "", "sku,stock\nA,0\n", "add -100 if v2").check(&[
        ("", "out_of_stock", "add -50 if v2"),
        ("sell 1", "version_mismatch", "add -50 if v3"),
        ("own -50", "ok", "add -49 as own@#1 if v4"),
        ("", "out_of_stock", "add -24 as own@#1 if v4"),
        ("sell 40", "version_mismatch", "add -9 as own@#1 if v5"),
        ("own-step -9", "ok", "end + reported: shortfall of 41 units"),
    ]);
}

#[test]
fn a_refusal_that_a_new_plan_foresees_gets_that_plan_s_report() {
    let held = "end + reported: has 8 units held or committed";
    Import::start("item A, adjust 10", "--force-counts", SEVEN, "set 7").check(&[(
        "commit 8",
        "count_below_held",
        held,
    )]);

    let locations = String::from_iter((0..64).map(|number| format!("idle 0 at shop-{number}, ")));
    let full = "end + reported: at most 64 locations";
    Import::start("item A", "--force-counts --location=x", SEVEN, "locations x, set 7 at x if v0")
        .check(&[(&locations, "too_many_locations", full)]);

    let codes = "GBP USD CHF SEK NOK DKK PLN CZK HUF RON CAD AUD NZD SGD HKD MXN";
    let prices = String::from_iter(codes.split(' ').map(|code| format!("price 5 {code}, ")));
    Import::start("item A", "--currency=EUR", "sku,price\nA,7\n", "prices 7 EUR, if item v1").check(&[(
        &prices,
        "too_many_currencies",
        "end + reported: has 16 currencies",
    )]);
}

#[test]
fn a_count_that_is_given_up_stops_those_that_raise() {
    let file = "sku,stock,location\nA,0,\nA,10,leeds\n";
    let reports = "end + reported: was being sold just then + reported: is not raised";
    Import::start(COUNTED, "", file, "add -10 if v2").check(&[("", "item_busy", reports)]);
    Import::start(COUNTED, "", file, "add -10 if v2").check(&[
        ("own -10", "ok", "locations leeds, add 10 at leeds if v0"),
        ("own 10 at leeds", "ok", "end"),
    ]);
}

#[test]
fn a_recall_goes_alone_after_one_mismatch_and_the_price_follows() {
    let file = "sku,price,for_sale\nA,7,false\n";
    Import::start("item A, adjust 9", "--currency=EUR", file, "prices 7 EUR, off sale, if item v2").check(&[
        ("sell 1", "version_mismatch", "off sale"),
        ("recall", "ok", "prices 7 EUR, if item v4"),
        ("price 7 EUR", "ok", "end + repriced to 7"),
    ]);
}

#[test]
fn a_price_that_is_given_up_is_not_named_as_changed_and_the_count_goes_on() {
    let file = "sku,price,stock\nA,7,3\n";
    let mut import =
        Import::start("item A", "--currency=EUR --force-counts", file, "prices 7 EUR, if item v1, set 3");
    (1..ATTEMPTS_MAX).for_each(|_| import.answer("idle 1", "version_mismatch"));
    import.check(&[
        ("idle 1", "version_mismatch", "set 3"),
        ("own 3", "ok", "end + reported: its price or name stays"),
    ]);
}

#[test]
fn an_item_that_somebody_creates_meanwhile_is_planned_as_an_existing_one() {
    let file = "sku,price,stock\nA,7,3\n";
    let first = "price 7, if item v0, set 3 if v0";
    Import::start("", "", file, first).check(&[
        ("item A, adjust 2", "version_mismatch", "price 7"),
        ("price 7", "ok", "end + repriced to 7 + reported: has had units"),
    ]);
    Import::start("", "", file, first).check(&[("", "unheard_of", "price 7, if item v0")]);
}
