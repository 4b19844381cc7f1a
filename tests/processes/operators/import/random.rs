//! Random files against random shops, which must all keep the import's rules.

mod catalogue;
mod export;
mod nights;
mod staff;
mod trade;
mod warehouse;

use super::Shop;
use jiff::SignedDuration;
use kassa_testkit::is_long_run;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use serde_json::Value;
use std::collections::BTreeSet;
use trade::{Changes, Item, Place, State, Trade, find, units_at};

/// Each pair is tried in turn.
const IMPORTS: [(Format, &str); 10] = [
    (Format::Shopify, ""),
    (Format::Plain, ""),
    (Format::Export, ""),
    (Format::Shopify, " --counted-at=file --for-sale=keep"),
    (Format::Plain, " --counted-at=file --in-addition"),
    (Format::Shopify, " --for-sale=all --in-addition"),
    (Format::Plain, " --force-counts --for-sale=file"),
    (Format::Export, " --counted-at=file"),
    (Format::Shopify, " --for-sale=file"),
    (Format::Plain, " --in-addition"),
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Format {
    Plain,
    Shopify,
    /// The table `locations`, with edits.
    Export,
}

/// Whether units move between the import's lookups and its first write.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shopping {
    Quiet,
    Busy,
}

struct Case<'a> {
    trade: Trade<'a>,
    id: String,
    format: Format,
    flags: &'static str,
}

/// What an import has made of one item.
struct Outcome<'a> {
    item: &'a Item,
    /// Whether the item had had units when the import began.
    was_stocked: bool,
    /// The item right before the import's first write, and after its last.
    before: &'a Value,
    after: &'a Value,
    code: i32,
    /// All that a reader of a failure needs.
    context: String,
}

impl Case<'_> {
    fn file(&mut self, items: &mut [Item]) -> String {
        let export = if self.format == Format::Export {
            self.trade.shop.export_csv("locations")
        } else {
            String::new()
        };
        let mut rows = Vec::new();
        for Item { sku, is_published, places, .. } in items {
            for (place, currency) in places.iter_mut().zip(["EUR", "MXN", "GBP"]) {
                let (location, mut count) =
                    (place.location, place.count.map(|it| it.to_string()).unwrap_or_default());
                if place.has_bad_row {
                    (count, place.count) = ("many".to_owned(), None);
                }
                match (self.format, export.lines().find(|row| row.starts_with(&format!("{sku},{location},"))))
                {
                    (Format::Export, None) => (place.count, place.has_bad_row) = (None, false),
                    (Format::Export, Some(row)) => {
                        let mut cells = Vec::from_iter(row.split(','));
                        place.count = place.count.filter(|_| cells[6] != count);
                        cells[6] = if count.is_empty() { cells[6] } else { &count };
                        rows.push(cells.join(","));
                    }
                    _ => rows.push(format!("{sku},{is_published},{sku},7,{currency},{count},{location}")),
                }
            }
        }
        rows.shuffle(&mut self.trade.random);
        let header = match self.format {
            Format::Plain => "note,for_sale,sku,price,currency,stock,location",
            Format::Shopify => {
                "Handle,Published,Variant SKU,Variant Price,Currency,Variant Inventory Qty,Location"
            }
            Format::Export => export.lines().next().unwrap(),
        };
        format!("{header}\n{}\n", rows.join("\n"))
    }

    /// Gives items with a past, writes their file, and lets some time pass.
    fn prepare(&mut self, size: usize) -> (Vec<Item>, String) {
        let shop = self.trade.shop;
        let create = |number| self.trade.create_item(&self.id, format!("{}-item{number}", self.id));
        let mut items = Vec::from_iter((0..size).map(create));
        self.settle(&items);
        let file = self.file(&mut items);
        let hours = if self.is_dated() { &[0][..] } else { &[-100_000, -1, 0, 1, 10_000] };
        let age = SignedDuration::from_hours(*hours.choose(&mut self.trade.random).unwrap());
        // The ledger's time advances here, so no recall below looks like a draft.
        shop.write_file_at(&file, shop.now() + age);
        for item in &mut items {
            item.places.iter_mut().for_each(|place| place.since_file = Changes::default());
            // An export has only the named locations, so fewer of the movements concern its rows.
            self.trade.move_units(item, if self.format == Format::Export { 0.65 } else { 0.45 });
            if item.state == State::Recalled {
                shop.put(&format!("items/{}", item.sku), r#"{"for_sale": false}"#);
            }
        }
        (items, file)
    }

    fn settle(&self, items: &[Item]) -> Vec<Value> {
        items.iter().map(|item| self.trade.settled(item)).collect()
    }

    fn is_dated(&self) -> bool {
        self.flags.contains("--counted-at")
    }

    /// Gives all that the import has said.
    fn run(&mut self, size: usize, shopping: Shopping) -> String {
        let shop = self.trade.shop;
        let (mut items, file) = self.prepare(size);
        let were_stocked = Vec::from_iter(items.iter().map(Item::has_had_units));
        // The shop also has the items of the cases before.
        let name = format!("{} --skip-bad-rows --partial{}", self.id, self.flags);
        let mut before = self.settle(&items);
        // A dry run is true only on a quiet cluster.
        let dry_run = (shopping == Shopping::Quiet)
            .then(|| shop.import_file(shop.port(), &format!("{name} --dry-run --print")));
        let (code, summary, said) = match shopping {
            Shopping::Quiet => shop.import_file(shop.port(), &name),
            Shopping::Busy => shop.import_file_meanwhile(&name, |write| {
                if write == 0 {
                    items.iter_mut().for_each(|item| self.trade.move_units(item, 0.55));
                    before = self.settle(&items);
                }
            }),
        };
        let look = || Vec::from_iter(items.iter().map(|item| find(shop, item)));
        let after = look();
        let context = format!("--id {name}\n{file}{said}");

        for (index, item) in items.iter().enumerate() {
            let (before, after) = (&before[index], &after[index]);
            let context = format!("{item:?}\nbefore: {before}\nafter: {after}\n{context}");
            let outcome = Outcome { item, was_stocked: were_stocked[index], before, after, code, context };
            item.places.iter().for_each(|place| self.check_count(&outcome, place));
            self.check_sale(&outcome, &said);
            if let Some((_, printed, _)) = &dry_run {
                self.check_gains(&outcome);
                check_printed_rows(&outcome, printed);
            }
        }
        if let Some((foreseen_code, _, foreseen)) = dry_run {
            let conclusion = if summary.is_empty() {
                summary
            } else {
                format!("kassa: {summary}; nothing was imported\n")
            };
            assert_eq!(
                (foreseen_code, foreseen),
                (code, said.clone() + &conclusion),
                "the dry run differs: {context}"
            );
            shop.import_file(shop.port(), &name);
            assert_eq!(look(), after, "a repeat has changed something: {context}");
        }
        said
    }

    fn check_count(&self, outcome: &Outcome, place: &Place) {
        let Outcome { code, context, .. } = outcome;
        let [before, after] = outcome.on_hand(place).map(Option::unwrap_or_default);
        let Some(count) = place.new_count() else {
            return assert_eq!(before, after, "{place:?} has changed without a count: {context}");
        };
        if self.must_leave_out(outcome, place) {
            assert_eq!(before, after, "{place:?} is counted, which may undo a movement: {context}");
            // A count that an earlier run has made needless is not reported.
            assert!(*code == 1 || place.earlier.is_some(), "{place:?} is left out in silence: {context}");
        } else {
            assert!(
                *code == 1 || after == self.meant(count, place),
                "{place:?} is wrong in silence: {context}"
            );
        }
    }

    /// The rules on which counts are not set. Without a flag, the total of an item that has had units stays as it is.
    fn must_leave_out(&self, outcome: &Outcome, place: &Place) -> bool {
        if self.flags.contains("--force-counts") {
            false
        } else if self.is_dated() {
            place.since_file.is_adjusted
        } else if self.format == Format::Export {
            place.since_file.has_moved
        } else if self.flags.contains("--in-addition") {
            place.has_had_units
        } else {
            // A write has the versions of its own location and of the unnamed one. If another location gets its first units
            // during the import, the result is that of a delivery just after the import.
            outcome.was_stocked || place.has_had_units || outcome.item.places[0].has_had_units
        }
    }

    /// The units on hand that a count asks for.
    fn meant(&self, count: i64, place: &Place) -> i64 {
        if self.is_dated() { count + place.since_file.delta } else { count }
    }

    fn check_gains(&self, outcome: &Outcome) {
        let mut is_left_out = false;
        let mut has_gained = false;
        for place in &outcome.item.places {
            let [before, after] = outcome.on_hand(place);
            has_gained |= after > before && place.count > Some(0);
            is_left_out |= place.has_bad_row && before > Some(0);
            is_left_out |= place.new_count().is_some_and(|count| after > Some(self.meant(count, place)));
        }
        let context = &outcome.context;
        assert!(
            !(is_left_out && has_gained),
            "the item has gained units beside a count that is left out: {context}"
        );
    }

    fn check_sale(&self, outcome: &Outcome, said: &str) {
        let Outcome { item, before, after, context, .. } = outcome;
        let named =
            said.lines().find_map(|line| line.strip_prefix("kassa: put on sale: ")).unwrap_or_default();
        let is_put_on_sale = before["for_sale"] == false && after["for_sale"] == true;
        let is_named = named.contains(&format!("\"{}\"", item.sku));
        assert_eq!(is_put_on_sale, is_named, "what is put on sale is named: {context}");
        let is_published =
            item.is_published || (self.format == Format::Shopify && self.flags.contains("=all"));
        let is_asked = self.flags.contains("--for-sale=file")
            || (item.state == State::Draft && self.format == Format::Shopify);
        // The new price shows that a row was imported.
        if before["for_sale"] == false && before["prices"] != after["prices"] {
            assert_eq!(
                is_put_on_sale,
                is_published && is_asked,
                "a recall has ended, or a draft stays: {context}"
            );
        }
        assert!(is_asked || !is_put_on_sale, "a recall has ended: {context}");
    }
}

impl Place {
    /// The file's count, unless an earlier run has set it.
    fn new_count(&self) -> Option<i64> {
        self.count.filter(|count| self.earlier != Some(*count))
    }
}

impl Outcome<'_> {
    /// Before and after the import. `None` if the item or the location does not exist.
    fn on_hand(&self, place: &Place) -> [Option<i64>; 2] {
        [self.before, self.after].map(|item| units_at(item, place.location)["on_hand"].as_i64())
    }
}

fn check_printed_rows(Outcome { item, after, context, .. }: &Outcome, printed: &str) {
    let rows = printed.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    for row in rows.filter(|row| row["sku"] == item.sku && !row["stock"].is_null()) {
        let units = units_at(after, row["location"].as_str().unwrap_or_default());
        let foreseen = row.get("resulting_stock").unwrap_or(&row["stock"]);
        assert_eq!(*foreseen, units["on_hand"].as_i64().unwrap_or_default(), "{row} is untrue: {context}");
    }
}

/// Runs the cases, whose messages must show that each of the `situations` has come up.
fn run_cases(shopping: Shopping, situations: &[&str]) {
    let shop = Shop::start();
    let mut said = String::new();
    for (seed, (format, flags)) in (0..if is_long_run() { 200 } else { 20 }).zip(IMPORTS.into_iter().cycle())
    {
        // Among many items some row is always reported, so only small files put the exit code to the test.
        let size = if seed / 10 % 2 == 0 { 24 } else { 1 };
        let trade = Trade { shop: &shop, random: StdRng::seed_from_u64(seed) };
        said += &Case { trade, id: format!("seed{seed}"), format, flags }.run(size, shopping);
    }
    let missed = BTreeSet::from_iter(situations.iter().filter(|words| !said.contains(**words)));
    assert!(missed.is_empty(), "no file has met {missed:?}:\n{said}");
}

#[test]
fn random_files_keep_the_rules_in_quiet_shops() {
    let situations = [
        "held or committed",
        "at most 64 locations",
        "has 16 currencies",
        "is not raised",
        "shortfall",
        "is not a number",
        "has had units in kassa",
        "was adjusted after --counted-at",
        "has changed since the export",
        "another count under",
        "as after a recall",
        "put on sale:",
    ];
    run_cases(Shopping::Quiet, &situations);
}

#[test]
fn random_files_undo_no_movement_that_happens_during_the_import() {
    run_cases(
        Shopping::Busy,
        &["has had units in kassa", "was adjusted after --counted-at", "has changed since"],
    );
}
