//! Random files against random shops, which must all keep the import's rules.

use super::Shop;
use kassa_testkit::{eventually, good, is_long_run};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const LOCATIONS: [&str; 3] = ["", "north hall", "south/2"];
const CURRENCIES: [&str; 16] = [
    "EUR", "GBP", "USD", "CHF", "SEK", "NOK", "DKK", "PLN", "CZK", "HUF", "RON", "CAD", "AUD", "NZD", "SGD",
    "HKD",
];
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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    OnSale,
    Recalled,
    Draft,
    Unknown,
}

#[derive(Debug)]
struct Item {
    sku: String,
    state: State,
    is_published: bool,
    places: Vec<Place>,
}

/// A location of an item, with its row in the file.
#[derive(Debug, Default)]
struct Place {
    location: &'static str,
    exists: bool,
    /// `None` if the file has no count, or does not edit it.
    count: Option<i64>,
    has_bad_row: bool,
    /// The count that an earlier run under the same `--id` has set.
    earlier: Option<i64>,
    available: i64,
    committed: i64,
    /// The units that have left since the file was written.
    gone: i64,
}

struct Case<'a> {
    shop: &'a Shop,
    random: StdRng,
    id: String,
    format: Format,
    flags: &'static str,
}

impl Case<'_> {
    fn stock_item(&mut self, number: usize) -> Item {
        let (shop, random) = (self.shop, &mut self.random);
        let sku = format!("{}-item{number}", self.id);
        let states = [State::OnSale, State::OnSale, State::Recalled, State::Draft, State::Unknown];
        let state = *states.choose(random).unwrap();
        let place = |location: &'static str| Place {
            location,
            exists: state != State::Unknown && (location.is_empty() || random.random_bool(0.6)),
            count: random.random_bool(0.75).then(|| random.random_range(-3..12).max(0)),
            has_bad_row: random.random_bool(0.05),
            ..Place::default()
        };
        let mut places = Vec::from(LOCATIONS.map(place));
        if state != State::Unknown {
            let named = places.iter().filter(|it| it.exists && !it.location.is_empty());
            let locations =
                named.map(|it| it.location.to_owned()).chain((0..64).map(|n| format!("shop {n}")));
            let used = places.iter().filter(|it| it.exists).count() - 1;
            let locations = Vec::from_iter(locations.take(if random.random_bool(0.1) { 64 } else { used }));
            let currencies = CURRENCIES.iter().take(if random.random_bool(0.2) { 16 } else { 1 });
            let prices = Value::from_iter(currencies.map(|code| (*code, "5")));
            let body = json!({"prices": prices, "locations": locations, "for_sale": state != State::Draft});
            shop.put(&format!("items/{sku}"), &body.to_string());
        }
        for (index, place) in places.iter_mut().filter(|it| it.exists).enumerate() {
            place.available = random.random_range(0..10);
            let mut id = format!("delivery{index}");
            if let Some(count) = place.count.filter(|_| random.random_bool(0.15)) {
                place.available = if random.random_bool(0.5) { count } else { place.available };
                place.earlier = Some(place.available);
                id = [&self.id, place.location].join("@").trim_end_matches('@').to_owned();
            }
            let count = json!({"count": place.available, "location": place.location, "reason": "import"});
            shop.put(
                &format!("items/{sku}/adjustments/{}", kassa_testkit::http::encode(&id)),
                &count.to_string(),
            );
            if state != State::Draft && place.available > 0 && random.random_bool(0.4) {
                let (units, is_paid) =
                    (random.random_range(1..=place.available.min(4)), random.random_bool(0.6));
                let order = shop.hold(&format!("{sku}-{index}"), &sku, place.location, units, true);
                if is_paid {
                    good(shop.port(), "POST", &format!("/v1/{order}/capture"));
                }
                (place.available, place.committed) =
                    (place.available - units, if is_paid { units } else { 0 });
            }
        }
        Item { sku, state, is_published: random.random_bool(0.8), places }
    }

    fn file(&mut self, items: &mut [Item]) -> String {
        let export =
            if self.format == Format::Export { self.shop.export_csv("locations") } else { String::new() };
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
        rows.shuffle(&mut self.random);
        let header = match self.format {
            Format::Plain => "note,for_sale,sku,price,currency,stock,location",
            Format::Shopify => {
                "Handle,Published,Variant SKU,Variant Price,Currency,Variant Inventory Qty,Location"
            }
            Format::Export => export.lines().next().unwrap(),
        };
        format!("{header}\n{}\n", rows.join("\n"))
    }

    /// What happens between the writing of the file and its import. The ledger's time has advanced, so no recall looks like a draft.
    fn trade(&mut self, Item { sku, state, places, .. }: &mut Item) {
        for (index, place) in places.iter_mut().filter(|it| it.exists).enumerate() {
            if place.committed > 0 && self.random.random_bool(0.3) {
                self.shop.put(&format!("customers/buyer/orders/{sku}-{index}/shipments/1"), "{}");
                place.gone = place.committed;
            } else if *state != State::Draft && place.available > 0 && self.random.random_bool(0.3) {
                place.gone = self.random.random_range(1..=place.available);
                let order =
                    self.shop.hold(&format!("{sku}-{index}-late"), sku, place.location, place.gone, false);
                good(self.shop.port(), "POST", &format!("/v1/{order}/capture"));
            }
        }
        if *state == State::Recalled {
            self.shop.put(&format!("items/{sku}"), r#"{"for_sale": false}"#);
        }
    }

    /// Gives all that the import has said.
    fn run(&mut self, size: usize) -> String {
        let shop = self.shop;
        let mut items = Vec::from_iter((0..size).map(|number| self.stock_item(number)));
        // A hold is answered while its units are still `reserved`, and the dry run is true only on a quiet cluster.
        for item in &items {
            eventually("the units are held", || !has_reserved_units(&find(shop, item)));
        }
        let (file, written) = (self.file(&mut items), shop.now());
        shop.write_file(&file, written);
        items.iter_mut().for_each(|item| self.trade(item));
        let look = || Vec::from_iter(items.iter().map(|item| find(shop, item)));
        let (name, before) = (format!("{} --skip-bad-rows{}", self.id, self.flags), look());
        let (foreseen_code, printed, foreseen) =
            shop.import_file(shop.port(), &format!("{name} --dry-run --print"));
        let (code, summary, said) = shop.import_file(shop.port(), &name);
        let (after, context) = (look(), format!("--id {name}\n{file}{said}"));

        let conclusion =
            if summary.is_empty() { summary } else { format!("kassa: {summary}; nothing was imported\n") };
        assert_eq!(
            (foreseen_code, foreseen),
            (code, said.clone() + &conclusion),
            "the dry run differs: {context}"
        );
        let named =
            said.lines().find_map(|line| line.strip_prefix("kassa: put on sale: ")).unwrap_or_default();
        for ((item, before), after) in items.iter().zip(&before).zip(&after) {
            let context = format!("{item:?}\nbefore: {before}\nafter: {after}\n{context}");
            let rows = printed.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
            for row in rows.filter(|row| row["sku"] == item.sku && !row["stock"].is_null()) {
                let units = on_hand(after, row["location"].as_str().unwrap_or_default()).unwrap_or_default();
                assert_eq!(
                    *row.get("resulting_stock").unwrap_or(&row["stock"]),
                    units,
                    "{row} is untrue: {context}"
                );
            }
            self.check_units(item, [before, after], code, &context);
            self.check_sale(item, [before, after], named.contains(&format!("\"{}\"", item.sku)), &context);
        }
        shop.import_file(shop.port(), &name);
        assert_eq!(look(), after, "a repeat has changed something: {context}");
        said
    }

    fn check_units(&self, item: &Item, states: [&Value; 2], code: i32, context: &str) {
        let is_dated = self.flags.contains("--counted-at");
        let (mut is_left_out, mut has_gained) = (false, false);
        for place in &item.places {
            let [before, after] = states.map(|state| on_hand(state, place.location));
            has_gained |= after > before && place.count > Some(0);
            let [before, after] = [before, after].map(Option::unwrap_or_default);
            is_left_out |= place.has_bad_row && before > 0;
            let Some(count) = place.count.filter(|count| place.earlier != Some(*count)) else {
                assert_eq!(before, after, "{place:?} has changed without a count: {context}");
                continue;
            };
            let meant = if is_dated { count - place.gone } else { count };
            is_left_out |= after > meant;
            assert!(code == 1 || after == meant, "{place:?} is left out in silence: {context}");
            if place.gone > 0 && !is_dated && !self.flags.contains("--force-counts") {
                assert!(
                    after <= before && (code == 1 || count == before),
                    "{place:?} undoes a sale: {context}"
                );
            }
        }
        assert!(
            !(is_left_out && has_gained),
            "the item has gained units beside a count that is left out: {context}"
        );
    }

    fn check_sale(&self, item: &Item, [before, after]: [&Value; 2], is_named: bool, context: &str) {
        let is_put_on_sale = before["for_sale"] == false && after["for_sale"] == true;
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

/// `null` if the item does not exist.
fn find(shop: &Shop, item: &Item) -> Value {
    shop.json(&format!("items?id={}", item.sku))["data"][0].clone()
}

fn has_reserved_units(item: &Value) -> bool {
    let named = LOCATIONS.iter().map(|location| &item["locations"][location]);
    named.chain([item]).any(|units| units["reserved"].as_u64() > Some(0))
}

/// `None` if the item or the location does not exist.
fn on_hand(item: &Value, location: &str) -> Option<i64> {
    (if location.is_empty() { item } else { &item["locations"][location] })["on_hand"].as_i64()
}

#[test]
fn random_files_keep_the_rules_in_random_shops() {
    let (shop, mut said) = (Shop::start(), String::new());
    for (seed, (format, flags)) in (0..if is_long_run() { 200 } else { 20 }).zip(IMPORTS.into_iter().cycle())
    {
        // Among many items some row is always reported, so only small files put the exit code to the test.
        let size = if seed / 10 % 2 == 0 { 24 } else { 1 };
        let (random, id) = (StdRng::seed_from_u64(seed), format!("seed{seed}"));
        said += &Case { shop: &shop, random, id, format, flags }.run(size);
    }
    let situations = [
        "held or committed",
        "at most 64 locations",
        "has 16 currencies",
        "is not raised",
        "shortfall",
        "is not a number",
        "written, so its count is left out",
        "may be too high",
        "has changed since the export",
        "another count under",
        "as after a recall",
        "put on sale:",
    ];
    let missed = BTreeSet::from_iter(situations.into_iter().filter(|words| !said.contains(words)));
    assert!(missed.is_empty(), "no file has met {missed:?}");
}
