//! The manual's nightly job, while the catalogue changes at random. The job may act only on what its file states. Its exit code
//! must be 1 whenever kassa sells something else than the file does, and it must name what the file offers and kassa cannot sell.
//! Customers buy meanwhile. If staff follow the job's advice, no unit is sold twice, and no open order changes its product.

use super::catalogue::Catalogue;
use super::export::{Export, Platform};
use super::staff::Staff;
use super::warehouse::Warehouse;
use crate::operators::import::Shop;
use kassa_testkit::is_long_run;
use rand::SeedableRng;
use rand::rngs::StdRng;
use serde_json::Value;
use std::collections::BTreeMap;

const NIGHTS: usize = 28;
const JOB: &str = "nightly --currency=EUR --ids-from-handles=missing --column=stock= --sale-prices";
pub const NO_UNITS: &str = "but has no units";
pub const NO_ROW: &str = "no row names \"";
pub const IDLE: &str = "off sale, and without a row or now a parent";
pub const NEW_PARENT: &str = "has become a parent";
pub const OTHER_NAME: &str = "\" is named \"";

#[derive(Debug, PartialEq, Eq)]
pub struct Item {
    pub is_on_sale: bool,
    pub price: String,
    pub name: Option<String>,
    pub on_hand: u64,
    pub available: u64,
    /// The held and committed units.
    pub promised: u64,
    version: u64,
}

impl Item {
    pub fn of(json: &Value) -> Self {
        let number = |field: &str| json[field].as_u64().unwrap();
        Self {
            is_on_sale: json["for_sale"] == true,
            price: json["prices"]["EUR"].as_str().unwrap().to_owned(),
            name: json["name"].as_str().map(str::to_owned),
            on_hand: number("on_hand"),
            available: number("available"),
            promised: number("held") + number("committed"),
            version: number("version"),
        }
    }
}

/// One run of the job.
pub struct Run<'a> {
    pub export: &'a Export,
    before: BTreeMap<String, Item>,
    pub after: BTreeMap<String, Item>,
    code: i32,
    pub said: String,
}

impl Run<'_> {
    /// Whether a line with these words names the item.
    pub fn names(&self, sku: &str, words: &str) -> bool {
        self.said.lines().any(|line| line.contains(words) && line.contains(&format!("\"{sku}\"")))
    }

    /// Whether held or committed units follow the item in some line, before the next item of a list.
    pub fn names_open_orders(&self, sku: &str) -> bool {
        let rests = self.said.lines().filter_map(|line| Some(line.split_once(&format!("\"{sku}\""))?.1));
        let mut about_item = rests.map(|rest| rest.split_once(", \"").map_or(rest, |(own, _)| own));
        about_item.any(|text| text.contains("held unit") || text.contains("committed unit"))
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
            if statement.is_parent && old.is_on_sale && !item.is_on_sale && item.on_hand > 0 {
                let is_reported = self.code == 1 && self.names(sku, NEW_PARENT);
                assert!(is_reported, "{sku} has become a parent, and its units are not named: {context}");
            }
        }
    }

    /// Each run that is not refused names the units that no row can put on sale.
    fn check_idle_units(&self, context: &str) {
        let is_refused = self.said.contains("nothing was imported");
        for (sku, item) in &self.before {
            let is_retired = self.export.statements.get(sku).is_none_or(|statement| statement.is_parent);
            let is_idle = !item.is_on_sale && item.on_hand > 0 && is_retired;
            assert_eq!(self.names(sku, IDLE), is_idle && !is_refused, "the units of {sku}: {context}");
        }
    }

    /// An advice to rename, move or count names the units of the item's open orders.
    fn check_open_orders(&self, context: &str) {
        let messages = [OTHER_NAME, NO_ROW, IDLE, NEW_PARENT, "count it as 0"];
        for (sku, item) in &self.after {
            if messages.iter().any(|words| self.names(sku, words)) {
                assert_eq!(self.names_open_orders(sku), item.promised > 0, "the orders of {sku}: {context}");
            }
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
            let has_name = statement.name.is_none() || statement.name == item.name;
            assert!(has_name, "{sku} is on sale as {:?}: {context}", item.name);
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
    }
}

impl Shop {
    pub(super) fn items(&self) -> BTreeMap<String, Item> {
        let page = self.json("items?limit=1000");
        assert_eq!(page["has_more"], false);
        let items = page["data"].as_array().unwrap().iter();
        items.map(|json| (json["sku"].as_str().unwrap().to_owned(), Item::of(json))).collect()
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
        run.check_open_orders(&context);
        if code == 0 {
            run.check_agreement(&context);
        }
        run
    }
}

/// One night's job, and the next morning's work on its messages. Gives all that the import has said.
fn pass_night(warehouse: &mut Warehouse, export: &Export, is_complete: bool) -> String {
    let shop = warehouse.shop;
    let mut run = shop.run_job(JOB, export);
    let mut all = run.said.clone();
    warehouse.check(&all);
    // A file that lacks rows is no reason to take their items off sale.
    if !is_complete {
        return all;
    }
    if run.said.contains("may have been imported as") {
        // The product is to have its new id. The old item must be reported all the same.
        run = shop.run_job(&format!("{JOB} --allow-similar-ids"), export);
        all += &run.said;
    }
    // An item that staff put back on sale, or give units, may then be reported as out of stock.
    for _ in 0..3 {
        Staff { warehouse, run: &run }.follow_messages();
        warehouse.check(&all);
        if run.code == 0 {
            return all;
        }
        run = shop.run_job(JOB, export);
        all += &run.said;
    }
    assert_eq!(run.code, 0, "the advice does not end the reports:\n{}{all}", export.text);
    all
}

fn run_nights(platform: Platform, own_situations: &[&str]) {
    let mut said = String::new();
    for seed in 0..if is_long_run() { 60 } else { 6 } {
        println!("seed {seed}");
        let shop = Shop::start();
        let mut random = StdRng::seed_from_u64(seed);
        let mut catalogue = Catalogue::new(StdRng::from_rng(&mut random));
        let mut warehouse = Warehouse::new(&shop, StdRng::from_rng(&mut random));
        for night in 0..NIGHTS {
            let is_complete = night % 3 != 2;
            let export = Export::of(&catalogue, platform, is_complete, &mut random);
            warehouse.learn_names(&catalogue);
            said += &pass_night(&mut warehouse, &export, is_complete);
            warehouse.trade();
            catalogue.change();
        }
    }
    let situations = [
        NO_ROW,
        "may have been imported as",
        "stays off sale, since the file lacks its status",
        "is created off sale",
        "no longer published would stay on sale",
        IDLE,
        OTHER_NAME,
        "ship or cancel the old item's open orders",
        "held unit",
        "committed unit",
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
        NEW_PARENT,
    ];
    run_nights(Platform::WooCommerce, &situations);
}
