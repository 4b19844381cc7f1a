//! The manual's nightly job, while the catalogue changes at random. The job may act only on what its file states. Its exit code
//! must be 1 whenever kassa sells something else than the file does, and it must name what the file offers and kassa cannot sell.

use super::catalogue::Catalogue;
use super::export::{Export, Platform};
use crate::operators::import::Shop;
use kassa_testkit::http::encode;
use kassa_testkit::is_long_run;
use rand::SeedableRng;
use rand::rngs::StdRng;
use serde_json::json;
use std::collections::BTreeMap;

const NIGHTS: usize = 28;
const JOB: &str = "nightly --currency=EUR --ids-from-handles=missing --column=stock= --sale-prices";
const NO_UNITS: &str = "but has no units";

#[derive(Debug, PartialEq, Eq)]
struct Item {
    is_on_sale: bool,
    price: String,
    name: Option<String>,
    available: u64,
    version: u64,
}

/// One run of the job.
struct Run<'a> {
    export: &'a Export,
    before: BTreeMap<String, Item>,
    after: BTreeMap<String, Item>,
    code: i32,
    said: String,
}

impl Run<'_> {
    /// Whether a line with these words names the item.
    fn names(&self, sku: &str, words: &str) -> bool {
        self.said.lines().any(|line| line.contains(words) && line.contains(&format!("\"{sku}\"")))
    }

    /// These rules hold whatever the exit code is.
    fn check_changes(&self, context: &str) {
        for (sku, item) in &self.after {
            let old = self.before.get(sku);
            let Some(statement) = self.export.statements.get(sku) else {
                assert_eq!(old, Some(item), "{sku} has changed without a row: {context}");
                continue;
            };
            if old.is_none_or(|old| old.price != item.price) {
                let price = statement.price.map(|price| price.to_string());
                assert_eq!(price.as_ref(), Some(&item.price), "{sku} gets a wrong price: {context}");
            }
            if item.is_on_sale && old.is_none_or(|old| !old.is_on_sale) {
                assert_eq!(
                    statement.is_published,
                    Some(true),
                    "{sku} goes on sale without a stated status: {context}"
                );
                assert!(
                    item.available > 0 || self.names(sku, NO_UNITS),
                    "{sku} has no units and no note: {context}"
                );
            }
            let Some(old) = old else {
                let is_reported = self.code == 1 && self.said.contains("is created off sale");
                assert!(
                    statement.is_published.is_some() || is_reported,
                    "{sku} lacks a status in silence: {context}"
                );
                continue;
            };
            let change = format!("price of \"{sku}\" in EUR: from {} to {}\n", old.price, item.price);
            assert_eq!(self.said.contains(&change), old.price != item.price, "{change} in {context}");
            if statement.is_parent && old.is_on_sale && !item.is_on_sale && item.available > 0 {
                let is_reported = self.code == 1 && self.names(sku, "has become a parent");
                assert!(is_reported, "{sku} has become a parent, and its units are not named: {context}");
            }
        }
    }

    /// A run that puts an item without units on sale names the units that may belong to it.
    fn check_idle_units(&self, context: &str) {
        let was_off_sale = |sku| self.before.get(sku).is_none_or(|old: &Item| !old.is_on_sale);
        let needs_note =
            self.after.iter().any(|(sku, item)| item.is_on_sale && item.available == 0 && was_off_sale(sku));
        for (sku, item) in &self.after {
            let is_idle = !item.is_on_sale && item.available > 0 && !self.export.statements.contains_key(sku);
            let is_named = self.names(sku, "off sale, and without a row");
            assert_eq!(is_named, needs_note && is_idle, "the units of {sku}: {context}");
        }
    }

    /// After exit code 0, kassa sells only what the file does, and all of that.
    fn check_agreement(&self, context: &str) {
        let statements = &self.export.statements;
        assert!(self.export.has_statuses(), "the file has no statuses: {context}");
        for (sku, item) in self.after.iter().filter(|(_, item)| item.is_on_sale) {
            let statement =
                statements.get(sku).unwrap_or_else(|| panic!("{sku} is on sale without a row: {context}"));
            let has_price = statement.price.is_none_or(|price| price.to_string() == item.price);
            assert!(has_price, "{sku} is on sale for {}: {context}", item.price);
            assert_ne!(
                statement.is_published,
                Some(false),
                "{sku} is on sale, but is unpublished: {context}"
            );
            assert!(
                !statement.is_marked_out_of_stock || item.available == 0,
                "{sku} is out of stock: {context}"
            );
        }
        for (sku, _) in
            statements.iter().filter(|(_, it)| it.price.is_some() && it.is_published == Some(true))
        {
            let is_on_sale = self.after.get(sku).is_some_and(|item| item.is_on_sale);
            assert!(is_on_sale, "{sku} is published, but is not on sale: {context}");
        }
        let names = |(sku, item): (&String, &Item)| item.name.clone().zip(statements.get(sku)?.name.clone());
        let renamings = Vec::from_iter(self.after.iter().filter_map(names).filter(|(old, new)| old != new));
        for (old, new) in &renamings {
            let is_swapped = renamings.contains(&(new.clone(), old.clone()));
            assert!(!is_swapped, "{old} and {new} have swapped their SKUs: {context}");
        }
    }
}

impl Shop {
    fn items(&self) -> BTreeMap<String, Item> {
        let page = self.json("items?limit=1000");
        assert_eq!(page["has_more"], false);
        let items = page["data"].as_array().unwrap().iter().map(|json| {
            let item = Item {
                is_on_sale: json["for_sale"] == true,
                price: json["prices"]["EUR"].as_str().unwrap().to_owned(),
                name: json["name"].as_str().map(str::to_owned),
                available: json["available"].as_u64().unwrap(),
                version: json["version"].as_u64().unwrap(),
            };
            (json["sku"].as_str().unwrap().to_owned(), item)
        });
        items.collect()
    }

    /// Runs the job, and checks the rules.
    fn run_job<'a>(&self, flags: &str, export: &'a Export) -> Run<'a> {
        let before = self.items();
        let (code, _, said) = self.import_at(self.port(), flags, &export.text);
        let context = format!("--id {flags}\n{}{said}exit {code}", export.text);
        assert!(code <= 1, "{context}");
        let run = Run { export, before, after: self.items(), code, said };
        run.check_changes(&context);
        run.check_idle_units(&context);
        if code == 0 {
            run.check_agreement(&context);
        }
        run
    }

    /// Staff do what the job has asked for, and look at nothing else. Some of the deliveries never come.
    fn follow_messages(&self, run: &Run) {
        for (sku, item) in &run.after {
            let path = format!("items/{}", encode(sku));
            let count = |count: u64| {
                let body = json!({"count": count, "reason": "staff"});
                self.put(&format!("{path}/adjustments/{}", item.version), &body.to_string());
            };
            for (words, for_sale) in [("no row names", false), ("if that is over, put", true)] {
                if run.said.contains(&format!("{words} \"{sku}\"")) {
                    self.put(&path, &json!({"for_sale": for_sale}).to_string());
                }
            }
            if run.names(sku, "have each other's names") {
                self.put(&path, &json!({"name": run.export.statements[sku].name}).to_string());
            }
            if run.names(sku, "count it as 0") {
                count(0);
            } else if run.names(sku, NO_UNITS) && !item.price.ends_with(['1', '2']) {
                count(5);
            }
        }
    }

    /// One night's job, and the next morning's work on its messages. Gives all that the import has said.
    fn pass_night(&self, export: &Export, is_complete: bool) -> String {
        let mut run = self.run_job(JOB, export);
        let mut all = run.said.clone();
        // A file that lacks rows is no reason to take their items off sale.
        if !is_complete {
            return all;
        }
        if run.said.contains("may have been imported as") {
            // The product is to have its new id. The old item must be reported all the same.
            run = self.run_job(&format!("{JOB} --allow-similar-ids"), export);
            all += &run.said;
        }
        // An item that staff put back on sale, or give units, may then be reported as out of stock.
        for _ in 0..3 {
            self.follow_messages(&run);
            if run.code == 1 {
                run = self.run_job(JOB, export);
                all += &run.said;
            } else {
                return all;
            }
        }
        assert_eq!(run.code, 0, "the advice does not end the reports:\n{}{all}", export.text);
        all
    }
}

fn run_nights(platform: Platform, own_situations: &[&str]) {
    let mut said = String::new();
    for seed in 0..if is_long_run() { 60 } else { 6 } {
        println!("seed {seed}");
        let shop = Shop::start();
        let mut random = StdRng::seed_from_u64(seed);
        let mut catalogue = Catalogue::new(StdRng::from_rng(&mut random));
        for night in 0..NIGHTS {
            let is_complete = night % 3 != 2;
            said +=
                &shop.pass_night(&Export::of(&catalogue, platform, is_complete, &mut random), is_complete);
            catalogue.change();
        }
    }
    let situations = [
        "no row names",
        "may have been imported as",
        "stays off sale, since the file lacks its status",
        "is created off sale",
        "no longer published would stay on sale",
        "off sale, and without a row",
        "have each other's names",
        "put on sale:",
        "taken off sale:",
        "price of",
    ];
    let missed =
        Vec::from_iter(situations.iter().chain(own_situations).filter(|words| !said.contains(**words)));
    assert!(missed.is_empty(), "no night has met {missed:?}");
}

#[test]
fn kassa_sells_what_shopify_s_export_states_or_the_job_says_so() {
    run_nights(Platform::Shopify, &[]);
}

#[test]
fn kassa_sells_what_woocommerce_s_export_states_or_the_job_says_so() {
    let situations = [
        "each running sale would end",
        "over or still to come",
        "export the column \"Stock\"",
        "count it as 0",
        "is marked as in stock",
        "has become a parent",
    ];
    run_nights(Platform::WooCommerce, &situations);
}
