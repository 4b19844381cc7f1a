//! The manual's nightly job, while the catalogue changes at random. The job may act only on what its file states, and its exit
//! code must be 1 whenever kassa sells something else than the file does.

use super::catalogue::{Catalogue, Export, Platform};
use crate::operators::import::Shop;
use kassa_testkit::http::encode;
use kassa_testkit::is_long_run;
use rand::SeedableRng;
use rand::rngs::StdRng;
use std::collections::BTreeMap;

const NIGHTS: usize = 28;
const JOB: &str = "nightly --currency=EUR --ids-from-handles=missing --column=stock= --sale-prices";

#[derive(Debug, PartialEq, Eq)]
struct Item {
    is_on_sale: bool,
    price: String,
}

impl Shop {
    fn items(&self) -> BTreeMap<String, Item> {
        let page = self.json("items?limit=1000");
        assert_eq!(page["has_more"], false);
        let items = page["data"].as_array().unwrap().iter().map(|item| {
            let price = item["prices"]["EUR"].as_str().unwrap().to_owned();
            (item["sku"].as_str().unwrap().to_owned(), Item { is_on_sale: item["for_sale"] == true, price })
        });
        items.collect()
    }

    /// Runs the job, and checks the rules. Gives its exit code and its messages.
    fn run_job(&self, flags: &str, export: &Export) -> (i32, String) {
        let before = self.items();
        let (code, _, said) = self.import_at(self.port(), flags, &export.text);
        let context = format!("--id {flags}\n{}{said}exit {code}", export.text);
        assert!(code <= 1, "{context}");
        for (sku, item) in self.items() {
            let statement = export.statements.get(&sku);
            let is_published = statement.and_then(|it| it.is_published);
            if code == 0 && item.is_on_sale {
                let statement =
                    statement.unwrap_or_else(|| panic!("{sku} is on sale without a row: {context}"));
                let has_price = statement.price.is_none_or(|price| price.to_string() == item.price);
                assert!(has_price, "{sku} is on sale for {}: {context}", item.price);
                assert_ne!(is_published, Some(false), "{sku} is on sale, but is unpublished: {context}");
            }
            let Some(old) = before.get(&sku) else { continue };
            assert!(statement.is_some() || *old == item, "{sku} has changed without a row: {context}");
            if item.is_on_sale && !old.is_on_sale {
                assert_eq!(is_published, Some(true), "{sku} goes on sale without a stated status: {context}");
            }
            let change = format!("price of \"{sku}\" in EUR: from {} to {}\n", old.price, item.price);
            assert_eq!(said.contains(&change), old.price != item.price, "{change} in {context}");
        }
        (code, said)
    }

    /// Staff put on sale, or take off sale, the items that the job has reported. They look at nothing else.
    fn follow_reports(&self, said: &str) {
        for (words, for_sale) in [("no row names \"", false), ("if that is over, put \"", true)] {
            for rest in said.split(words).skip(1) {
                let (sku, _) = rest.split_once('"').unwrap();
                self.put(&format!("items/{}", encode(sku)), &format!(r#"{{"for_sale": {for_sale}}}"#));
            }
        }
    }

    /// One night's job, and the next morning's work on its reports. Gives all that the import has said.
    fn pass_night(&self, export: &Export, is_complete: bool) -> String {
        let (mut code, mut said) = self.run_job(JOB, export);
        let mut all = said.clone();
        if is_complete && said.contains("may have been imported as") {
            // The product is to have its new id. The old item must be reported all the same.
            (code, said) = self.run_job(&format!("{JOB} --allow-similar-ids"), export);
            all += &said;
        }
        // A file that lacks rows is no reason to take their items off sale.
        if is_complete && code == 1 {
            self.follow_reports(&said);
            let (code, said) = self.run_job(JOB, export);
            assert_eq!(code, 0, "the advice does not end the reports:\n{}{all}{said}", export.text);
        }
        all
    }
}

fn run_nights(platform: Platform) {
    let mut said = String::new();
    for seed in 0..if is_long_run() { 60 } else { 6 } {
        println!("seed {seed}");
        let shop = Shop::start();
        let mut catalogue = Catalogue::new(platform, StdRng::seed_from_u64(seed));
        for night in 0..NIGHTS {
            let is_complete = night % 3 != 2;
            said += &shop.pass_night(&catalogue.export(is_complete), is_complete);
            catalogue.change();
        }
    }
    let situations = [
        "no row names",
        "may have been imported as",
        "lacks its status",
        "put on sale:",
        "taken off sale:",
        "price of",
    ];
    let missed = Vec::from_iter(situations.iter().filter(|words| !said.contains(**words)));
    assert!(missed.is_empty(), "no night has met {missed:?}");
}

#[test]
fn kassa_sells_what_shopify_s_export_states_or_the_job_says_so() {
    run_nights(Platform::Shopify);
}

#[test]
fn kassa_sells_what_woocommerce_s_export_states_or_the_job_says_so() {
    run_nights(Platform::WooCommerce);
}
