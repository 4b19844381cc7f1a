//! Following the first advice of each error that names a flag gives the right shop.

use super::edits::edit;
use super::{FEW_SHARDS, Shop, sell};
use crate::operators::form_at;
use kassa_contract::level::Level;
use kassa_testkit::{Plan, expect, scratch};
use serde_json::{Value, json};

const SHOPIFY: &str = "Handle,Status,Variant SKU,Variant Inventory Qty,Variant Price\n";
const WOOCOMMERCE: &str = "ID,Type,SKU,Published,Stock,Regular price\n";

impl Shop {
    /// The import must fail with this advice, and must recommend no flag before it.
    #[track_caller]
    fn advises(&self, flags: &str, file: impl AsRef<[u8]>, advice: &str) {
        self.write_file(file, super::after_all_sales());
        let (code, _, said) = self.import_file(self.port(), flags);
        let before = said.lines().find_map(|line| Some(line.split_once(advice)?.0));
        let damaging = [
            "give --",
            "--force-counts",
            "--overwrite",
            "--for-sale",
            "--allow-similar-ids",
            "--in-addition",
        ];
        assert!(
            code == 1 && before.is_some_and(|text| !damaging.iter().any(|it| text.contains(it))),
            "{said}"
        );
    }

    /// The same file must be taken with the further flag.
    #[track_caller]
    fn follows(&self, flags: &str, file: impl AsRef<[u8]>, advice: &str, flag: &str) {
        self.advises(flags, file, advice);
        let (code, _, said) = self.import_file(self.port(), &format!("{flags} {flag}"));
        assert_eq!(code, 0, "{said}");
    }

    /// All items, each with its prices and its units on hand. Any other item, price or location is damage.
    fn catalogue(&self) -> Value {
        let items = self.json("items?limit=1000");
        let show = |item: &Value| {
            let text = |value: &Value| value.as_str().unwrap().to_owned();
            let mut parts = Vec::from_iter((item["has_price"] == true).then(|| text(&item["price"])));
            parts.extend(
                item["prices"]
                    .as_object()
                    .unwrap()
                    .iter()
                    .map(|(code, price)| format!("{code} {}", text(price))),
            );
            parts.push(format!("{} units", item["on_hand"]));
            parts.extend(
                item["locations"]
                    .as_object()
                    .unwrap()
                    .iter()
                    .map(|(id, it)| format!("{} at {id}", it["on_hand"])),
            );
            parts.extend((item["for_sale"] == false).then(|| "off sale".to_owned()));
            (text(&item["sku"]), parts.join(", "))
        };
        items["data"].as_array().unwrap().iter().filter(|item| item["sku"] != "CLOCK").map(show).collect()
    }
}

#[test]
fn on_reading_a_file() {
    let shop = Shop::start();
    shop.follows("a", b"sku,price\nK\xe4se,2\n", "as in --encoding windows-1252", "--encoding=windows-1252");
    let utf16 = Vec::from_iter("sku,price\nWIDE,2\n".encode_utf16().flat_map(u16::to_le_bytes));
    shop.follows("a", utf16, "give --encoding utf-16le", "--encoding=utf-16le");
    shop.follows("a", "sku,price\nPOINT,1.234\n", "give --decimal point", "--decimal=point");
    shop.follows(
        "a",
        "Article,price\nNAMED,3\n",
        "name the column with --column sku=NAME",
        "--column=sku=Article",
    );
    shop.follows(
        "a",
        "sku,stock,unit price\nNAMED,4,9\n",
        "give --column stock=\"stock\"",
        "--column=stock=stock",
    );
    shop.follows(
        "a",
        "sku,price,customer,balance\nBOTH,5,ann,6\n",
        "choose with --column sku=sku",
        "--column=sku=sku",
    );
    shop.follows("a", "SKU,Sale price,Regular price\nSALE,15,20\n", "give --sale-prices to", "--sale-prices");
    shop.advises("a", "SKU,Date sale price ends,Sale price,Regular price\nSALE,soon,15,20\n", "correct it");
    shop.accepts("a", "SKU,Date sale price ends,Sale price,Regular price\nSALE,2020-01-01,15,20\n");
    shop.advises("a", "sku,price\nSUMMED,7\nTotal,7\n", "delete the row");
    shop.accepts("a", "sku,price\nSUMMED,7\n");
    shop.advises("a", "sku,price\nGOOD,8\nBAD,x\n", "--skip-bad-rows imports the other rows");
    shop.import_file(shop.port(), "a --skip-bad-rows");
    let prices = json!({
        "Käse": "2, 0 units", "WIDE": "2, 0 units", "POINT": "1.234, 0 units", "NAMED": "3, 4 units", "BOTH": "5, 0 units",
        "SALE": "20, 0 units", "SUMMED": "7, 0 units", "GOOD": "8, 0 units",
    });
    assert_eq!(shop.catalogue(), prices);
}

#[test]
fn on_currencies() {
    let shop = Shop::start();
    shop.accepts("a --currency=EUR", "sku,price\nA,1\nB,1\nC,1\nD,1\n");
    shop.follows("a", "sku,price\nA,2\n", "give --currency EUR", "--currency=EUR");
    shop.advises("a", "sku,price,currency\nB,3,€\n", "write the code, or name the currency of all rows");
    shop.accepts("a --currency=EUR", "sku,price,currency\nB,3,€\n");
    shop.advises("a --currency=EUR", "sku,price,currency\nC,4,£\n", "write the row's code");
    shop.advises("a --currency=EUR", "sku,price,currency\nC,4,GBP\n", "leave the flag out");
    shop.accepts("a", "sku,price,currency\nC,4,GBP\n");
    shop.advises("a", "sku,price,currency\nD,5,\n", "fill in the cell");
    shop.accepts("a", "sku,price,currency\nD,5,EUR\n");
    let prices = json!({"A": "EUR 2, 0 units", "B": "EUR 3, 0 units", "C": "EUR 1, GBP 4, 0 units", "D": "EUR 5, 0 units"});
    assert_eq!(shop.catalogue(), prices);

    shop.accepts("old", "customer,balance\nann,5\n");
    shop.follows("new", "customer,balance,currency\nann,5,EUR\n", "give --currency ''", "--currency=");
    let ann = shop.json("customers/ann");
    assert_eq!(json!([ann["balance"], ann["balances"]]), json!(["5", {}]));
}

#[test]
fn on_locations() {
    let shop = Shop::start();
    shop.accepts(
        "a",
        "sku,price,stock,location\nA,1,9,berlin\nB,1,9,berlin\nC,1,9,berlin\nD,1,9,\nE,1,9,\nF,1,9,\n",
    );
    shop.follows("b", "sku,stock\nA,8\n", "give --location \"berlin\"", "--location=berlin");
    shop.follows(
        "b --location=berlin",
        "sku,stock,location\nB,7,A-01\n",
        "ignore it with --column location=",
        "--column=location=",
    );
    shop.advises("b", "sku,stock,location\nC,6,Berlin\n", "correct the location");
    shop.advises("b", "sku,stock,location\nA,8,berlin\nC,6,Berlin\n", "use one spelling");
    shop.accepts("b", "sku,stock,location\nA,8,berlin\nC,6,berlin\n");
    shop.follows("b", "sku,stock,location\nD,5,berlin\n", "give --location ''", "--location=");
    shop.follows("b", "Handle,SKU,COO,berlin\ne,E,,4\n", "give --column stock=NAME", "--column=stock=berlin");
    let two = "sku,stock,location\nF,1,berlin\nF,2,leeds\n";
    shop.advises("b", two, "count the unnamed location as 0 first");
    shop.accepts("zero", "sku,stock\nF,0\n");
    shop.accepts("b", two);
    let units = json!({
        "A": "1, 0 units, 8 at berlin", "B": "1, 0 units, 7 at berlin", "C": "1, 0 units, 6 at berlin", "D": "1, 5 units",
        "E": "1, 4 units", "F": "1, 0 units, 1 at berlin, 2 at leeds",
    });
    assert_eq!(shop.catalogue(), units);
}

#[test]
fn on_ids() {
    let shop = Shop::start();
    shop.accepts("1", &format!("{WOOCOMMERCE}11,simple,CUP,1,5,10\n"));
    let woocommerce = format!("{WOOCOMMERCE}11,simple,CUP,1,2,12\n13,simple,,1,3,30\n");
    shop.advises(
        "2 --column=sku=ID",
        &woocommerce,
        "take the SKUs as ids again, with --ids-from-handles missing",
    );
    shop.follows("2", &woocommerce, "give --ids-from-handles missing", "--ids-from-handles=missing");
    shop.advises("3 --ids-from-handles=missing", woocommerce.replace(",,", ",POT,"), "make that id the SKU");
    shop.accepts("3 --ids-from-handles=missing", &woocommerce.replace(",,", ",id:13,"));

    let mode = "--ids-from-handles=missing-or-repeated";
    shop.accepts(&format!("4 {mode}"), &format!("{SHOPIFY}hat,active,HAT,4,9\n"));
    let copied = format!("{SHOPIFY}hat,active,HAT,3,8\nhat-copy,draft,HAT,0,9\n");
    shop.advises(
        &format!("5 {mode}"),
        &copied,
        "give the duplicate a SKU of its own, or keep it a draft and give --ids-from-handles missing,",
    );
    shop.accepts("5 --ids-from-handles=missing", &copied);
    shop.advises("6", copied.replace("draft", "active"), "give each product a SKU of its own");
    shop.accepts(&format!("6 {mode}"), &copied.replace("draft,HAT", "draft,CAP"));
    shop.advises("7", "Handle,Variant Price\nhat,7\n", "export it too");
    shop.accepts("7", "Handle,Variant SKU,Variant Price\nhat,HAT,7\n");
    shop.advises("7", "sku,price,stock\nhat,7,3\n", "correct the id");
    shop.accepts("7", "sku,price,stock\nHAT,7,3\n");
    let items = json!({"CUP": "12, 2 units", "id:13": "30, 3 units", "HAT": "7, 3 units", "CAP": "9, 0 units, off sale"});
    assert_eq!(shop.catalogue(), items);
}

#[test]
fn on_recalls_and_exports() {
    let shop = Shop::start();
    let products = format!("{SHOPIFY}a,active,A,5,1.0051\nb,active,B,5,2\n");
    shop.accepts("1", &products);
    for sku in ["A", "B"] {
        shop.put(&format!("items/{sku}"), r#"{"for_sale": false}"#);
    }
    shop.advises("1", &products, "put \"A\" on sale in the office or with PUT /v1/items/{sku}");
    shop.put("items/A", r#"{"for_sale": true}"#);
    shop.accepts("1 --for-sale=keep", &products);

    let (export, counted) = (shop.export_csv("items"), shop.now());
    sell(shop.port(), "1", "A");
    shop.put("items/B", r#"{"price": "3"}"#);
    shop.advises("2", &export, "export again and edit that file");
    shop.advises("2", edit(&export, "B", "price", "4"), "export again");
    shop.accepts("2", &edit(&shop.export_csv("items"), "B", "price", "4"));
    shop.advises("2", edit(&export, "A", "price", "1.01"), "restore its decimals");
    shop.follows(
        "3",
        edit(&export, "A", "on_hand", "9"),
        "give --counted-at",
        &format!("--counted-at={counted}"),
    );
    assert_eq!(shop.catalogue(), json!({"A": "1.0051, 8 units", "B": "4, 5 units, off sale"}));
}

#[test]
fn on_the_wrong_export() {
    let shop = Shop::start();
    shop.accepts("1 --currency=EUR --location=berlin", "sku,price,stock\nA,1,9\nB,1,9\n");
    let items = shop.export_csv("items");
    shop.advises("2", edit(&items, "A", "price", "2"), "edit `kassa export prices` instead");
    shop.accepts("2", &edit(&shop.export_csv("prices"), "A", "price", "2"));
    shop.advises("2", edit(&items, "B", "on_hand", "8"), "edit `kassa export locations` instead");
    let counts = edit(&shop.export_csv("locations"), "B", "on_hand", "8");
    let flag = format!("--counted-at={}", shop.now());
    shop.follows("2", edit(&counts, "B", "version", ""), "give --counted-at", &flag);
    shop.advises("3 --location=berlin", "Handle,SKU,COO,berlin\na,A,,7\n", "leave out --location");
    assert_eq!(shop.import_file(shop.port(), "3").0, 0);
    assert_eq!(
        shop.catalogue(),
        json!({"A": "EUR 2, 0 units, 7 at berlin", "B": "EUR 1, 0 units, 8 at berlin"})
    );
}

#[test]
fn on_a_low_level() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS]);
    form_at(&plan, Level::LEDGER);
    let (shop, file) = (Shop { _pods: plan.start_all(), plan, dir }, "sku,price,currency\nA,1,EUR\n");
    shop.advises("a", file, "run `kassa upgrade`");
    expect(0, &mut shop.plan.operate(0, &["upgrade", "--yes"]));
    shop.accepts("a", file);
    assert_eq!(shop.catalogue(), json!({"A": "EUR 1, 0 units"}));
}
