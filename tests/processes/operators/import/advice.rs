//! Following the first advice of each error that names a flag gives the right shop.

use super::edits::edit;
use super::{FEW_SHARDS, Shop, sell};
use crate::operators::{form_at, nginx};
use kassa_contract::level::Level;
use kassa_testkit::{Plan, exchange, expect, find_program, kassa, ports, project, read, run, scratch};
use serde_json::{Value, json};

const SHOPIFY: &str = "Handle,Status,Variant SKU,Variant Inventory Qty,Variant Price\n";
const WOOCOMMERCE: &str = "ID,Type,SKU,Published,Stock,Regular price\n";
pub(super) const SALES: &str =
    "SKU,Published,Date sale price starts,Date sale price ends,Sale price,Regular price\n";

impl Shop {
    /// The import must fail with this advice, and must recommend no flag before it.
    #[track_caller]
    pub(super) fn advises(&self, flags: &str, file: impl AsRef<[u8]>, advice: &str) {
        self.write_file(file);
        let (code, _, said) = self.import_file(self.port(), flags);
        let before = said.lines().find_map(|line| Some(line.split_once(advice)?.0));
        let damaging = [
            "give --",
            "--force-counts",
            "--overwrite",
            "--for-sale",
            "--allow-similar-ids",
            "--in-addition",
            "--counted-at",
            "--partial",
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
    pub(super) fn catalogue(&self) -> Value {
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
    shop.follows("a --partial", format!("{SALES}SALE,1,,,15,20\n"), "give --sale-prices to", "--sale-prices");
    shop.advises("a", format!("{SALES}SALE,1,,soon,15,20\n"), "correct it");
    shop.accepts("a --partial", &format!("{SALES}SALE,1,,2020-01-01,15,20\n"));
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
    shop.follows(
        "a",
        "sku,price\nA,2\n",
        "in EUR, but the row names no currency; give --currency with",
        "--currency=EUR",
    );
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
    let stocktake = format!("b --counted-at={}", shop.now());
    shop.follows(
        &stocktake,
        "sku,stock\nA,8\n",
        "at \"berlin\", but the row names no location; give --location with",
        "--location=berlin",
    );
    shop.follows(
        &format!("{stocktake} --location=berlin"),
        "sku,stock,location\nB,7,A-01\n",
        "ignore it with --column location=",
        "--column=location=",
    );
    shop.advises(&stocktake, "sku,stock,location\nC,6,Berlin\n", "correct the location");
    shop.advises(&stocktake, "sku,stock,location\nA,8,berlin\nC,6,Berlin\n", "use one spelling");
    shop.advises(&stocktake, "sku,stock,location\nC,6,Spandau\n", "write the old name in the file");
    shop.accepts(&stocktake, "sku,stock,location\nA,8,berlin\nC,6,berlin\n");
    shop.follows(&stocktake, "sku,stock,location\nD,5,berlin\n", "give --location ''", "--location=");
    let one_column = "Handle,SKU,COO,berlin\ne,E,,4\n";
    shop.follows(&stocktake, one_column, "give --column stock=NAME", "--column=stock=berlin");

    let two_columns = "Handle,SKU,COO,berlin,leeds\nf,F,,6,3\n";
    for file in [two_columns, "sku,stock,location\nF,6,berlin\nF,3,leeds\n"] {
        shop.advises(&stocktake, file, "transfer them to their locations");
    }
    shop.put("items/F", r#"{"locations": ["berlin", "leeds"]}"#);
    for (location, units) in [("berlin", 6), ("leeds", 3)] {
        let transfer = json!({"delta": units, "from": "", "location": location, "reason": "moved"});
        shop.put(&format!("items/F/adjustments/{location}"), &transfer.to_string());
    }
    shop.accepts(&format!("c --counted-at={}", shop.now()), two_columns);
    let units = json!({
        "A": "1, 0 units, 8 at berlin", "B": "1, 0 units, 7 at berlin", "C": "1, 0 units, 6 at berlin", "D": "1, 5 units",
        "E": "1, 4 units", "F": "1, 0 units, 6 at berlin, 3 at leeds",
    });
    assert_eq!(shop.catalogue(), units);
}

#[test]
fn on_ids() {
    let shop = Shop::start();
    shop.accepts("1", &format!("{WOOCOMMERCE}11,simple,CUP,1,5,10\n"));
    let woocommerce = format!("{WOOCOMMERCE}11,simple,CUP,1,5,12\n13,simple,,1,3,30\n");
    shop.advises(
        "1 --column=sku=ID",
        &woocommerce,
        "take the SKUs as ids again, with --ids-from-handles missing",
    );
    shop.follows("1", &woocommerce, "give --ids-from-handles missing", "--ids-from-handles=missing");
    shop.advises("1 --ids-from-handles=missing", woocommerce.replace(",,", ",POT,"), "make that id the SKU");
    shop.accepts("1 --ids-from-handles=missing", &woocommerce.replace(",,", ",id:13,"));

    let mode = "--ids-from-handles=missing-or-repeated --partial";
    shop.accepts(&format!("2 {mode}"), &format!("{SHOPIFY}hat,active,HAT,3,9\n"));
    let copied = format!("{SHOPIFY}hat,active,HAT,3,8\nhat-copy,draft,HAT,0,9\n");
    shop.advises(
        &format!("2 {mode}"),
        &copied,
        "give the duplicate a SKU of its own, or keep it a draft and give --ids-from-handles missing,",
    );
    shop.accepts("2 --ids-from-handles=missing --partial", &copied);
    shop.advises("2", copied.replace("draft", "active"), "give each product a SKU of its own");
    shop.accepts(&format!("2 {mode}"), &copied.replace("draft,HAT", "draft,CAP"));
    shop.advises("2", "Handle,Variant Price\nhat,7\n", "export it too");
    shop.accepts("2 --partial", "Handle,Variant SKU,Variant Price\nhat,HAT,7\n");
    shop.advises("2", "sku,price,stock\nhat,7,3\n", "correct the id");
    shop.accepts("2", "sku,price,stock\nHAT,7,3\n");
    let items = json!({"CUP": "12, 5 units", "id:13": "30, 3 units", "HAT": "7, 3 units", "CAP": "9, 0 units, off sale"});
    assert_eq!(shop.catalogue(), items);
}

#[test]
fn on_products_that_share_a_sku() {
    let shop = Shop::start();
    let english = format!("{WOOCOMMERCE}11,simple,CUP,1,5,10\n");
    shop.advises(
        "1",
        format!("{english}12,simple,CUP,1,5,10\n"),
        "keep one of the rows if they are translations",
    );
    shop.accepts("1", &english);

    shop.accepts(
        "2 --column=stock= --partial",
        &format!("{SHOPIFY}hat,active,HAT,3,8\nhat-copy,draft,HAT,0,9\n"),
    );
    let original = "Handle,SKU,COO,Leeds\nhat,HAT,,3\n";
    for mode in ["", " --ids-from-handles=missing", " --ids-from-handles=missing-or-repeated"] {
        shop.advises(
            &format!("3{mode}"),
            format!("{original}hat-copy,HAT,,0\n"),
            "delete the duplicate's rows",
        );
    }
    shop.accepts("3", original);
    assert_eq!(shop.catalogue(), json!({"CUP": "10, 5 units", "HAT": "8, 0 units, 3 at Leeds"}));
}

#[test]
fn on_ids_that_an_earlier_import_has_made() {
    let shop = Shop::start();
    let products = format!("{WOOCOMMERCE}11,simple,,1,5,10\n");
    shop.accepts("1 --column=sku=ID", &products);
    shop.advises("1 --ids-from-handles=missing", &products, "keep --column sku=ID");
    shop.accepts("1 --column=sku=ID", &products);

    shop.accepts("2 --ids-from-handles=missing --partial", &format!("{SHOPIFY}vase,draft,,4,9\n"));
    let nightly = "nightly --ids-from-handles=missing --column=stock= --partial";
    shop.advises(nightly, format!("{SHOPIFY}vase,active,V-1,4,9\n"), "count both items in the office");
    for (sku, count) in [("vase", 0), ("V-1", 4)] {
        shop.put(
            &format!("items/{sku}/adjustments/staff"),
            &json!({"count": count, "reason": "new SKU"}).to_string(),
        );
    }
    assert_eq!(shop.import_file(shop.port(), nightly).0, 0);
    assert_eq!(
        shop.catalogue(),
        json!({"11": "10, 5 units", "vase": "9, 0 units, off sale", "V-1": "9, 4 units"})
    );
}

#[test]
fn on_counts_without_a_time() {
    let shop = Shop::start();
    let shopify = |price: u8| format!("{SHOPIFY}a,active,A,5,{price}\n");
    let woocommerce =
        |price: u8| format!("ID,Type,SKU,In stock?,Stock,Regular price\n1,simple,B,0,5,{price}\n");
    shop.accepts("opening", "sku,price,stock\nA,1,5\nB,1,5\nC,1,5\n");
    shop.accepts("opening", "sku,price,stock,location\nD,1,5,Leeds\n");
    let counted = shop.now();
    ["A", "B", "C"].into_iter().for_each(|sku| sell(shop.port(), sku, sku));

    shop.follows(
        "nightly --partial",
        shopify(2),
        "give --column stock= to import no counts",
        "--column=stock=",
    );
    shop.follows(
        "nightly --partial --stock-status",
        woocommerce(2),
        "give --column stock= to",
        "--column=stock=",
    );
    shop.advises("nightly", "Handle,SKU,COO,Leeds\nd,D,,9\n", "stop importing this file");
    let advice = "give --counted-at with the time of the count, under the same --id";
    shop.follows("count", "sku,stock\nC,8\n", advice, &format!("--counted-at={counted}"));
    assert_eq!(shop.item("C"), ["1", "7"]);
    shop.advises("count", "sku,stock\nC,6\n", "import only this row under a new --id, and give --counted-at");
    shop.accepts(&format!("recount --counted-at={}", shop.now()), "sku,stock\nC,6\n");

    // The next night.
    shop.accepts("nightly --partial --column=stock=", &shopify(3));
    shop.accepts("nightly --partial --stock-status --column=stock=", &woocommerce(3));
    let items =
        json!({"A": "3, 4 units", "B": "3, 4 units", "C": "1, 6 units", "D": "1, 0 units, 5 at Leeds"});
    assert_eq!(shop.catalogue(), items);
}

#[test]
fn on_an_untracked_product() {
    let shop = Shop::start();
    let product = format!("{WOOCOMMERCE}11,simple,EBOOK,1,,10\n");
    shop.notes("opening", &product, "its stock is not tracked; give it a large count");
    shop.put("items/EBOOK/adjustments/endless", r#"{"count": 1000000, "reason": "untracked"}"#);
    sell(shop.port(), "1", "EBOOK");
    assert!(!shop.accepts("opening", &product).contains("no units"));

    shop.accepts("nightly --column=stock=", &product.replace("EBOOK,1", "EBOOK,-1"));
    let order = r#"{"lines": [{"sku": "EBOOK", "quantity": 1}], "payment": "external"}"#;
    let head = "PUT /v1/customers/buyer/orders/2 HTTP/1.1\r\nHost: localhost\r\n";
    let answer = exchange(shop.port(), head, order.as_bytes());
    assert!(answer.contains("not_for_sale"), "{answer}");
    assert_eq!(shop.catalogue(), json!({"EBOOK": "10, 999999 units, off sale"}));
}

#[test]
fn on_a_proxy_with_a_prefix() {
    let Some(program) = find_program("nginx") else { return };
    let shop = Shop::start();
    shop.write_file("sku,price,stock\nPIPE-1/2,3,5\n");
    let import_through = |location: &str| {
        let (port, dir) = (ports(), scratch());
        let location = location.replace("127.0.0.1:7900", &format!("127.0.0.1:{}", shop.port()));
        let _nginx =
            nginx::start(&program, dir.path(), port, &format!("listen 127.0.0.1:{port}; {location}"));
        let mut command = kassa();
        command.arg("import").arg(shop.dir.path().join("file.csv"));
        run(command.args(["--id=opening", &format!("--url=127.0.0.1:{port}/kassa")]))
    };
    import_through("location /kassa/ { proxy_pass http://127.0.0.1:7900/; }")
        .expect(3, "as under \"Behind a proxy\" in docs/office.md");
    let manual = read(&project("docs/office.md"));
    let section = manual.split_once("## Behind a proxy").unwrap().1;
    let recipe = section.split("```").nth(1).unwrap().trim_start_matches("nginx");
    import_through(recipe).expect(0, "1 new");
    assert_eq!(shop.catalogue(), json!({"PIPE-1/2": "3, 5 units"}));
}

#[test]
fn on_a_shortfall() {
    let shop = Shop::start();
    shop.accepts("opening --currency=EUR", "sku,price,stock\nLAMP,50,6\n");
    shop.commit("shipped", "LAMP", 1);
    shop.put("customers/buyer/orders/shipped/shipments/1", "{}");
    shop.commit("waiting", "LAMP", 3);
    let stocktake = format!("count --counted-at={}", shop.now());
    let advice = "cancel only the missing units, without restocking (\"restock\": false)";
    shop.advises("forced --force-counts", "sku,stock\nLAMP,1\n", advice);
    shop.advises(&stocktake, "sku,stock\nLAMP,1\n", advice);
    let refund = |units: u8, unshipped: bool| {
        let lines = json!([{"sku": "LAMP", "quantity": units, "restock": !unshipped}]);
        json!({"lines": lines, "unshipped": unshipped, "reason": "stocktake"}).to_string()
    };
    shop.put("customers/buyer/orders/waiting/refunds/1", &refund(2, true));
    assert_eq!(shop.json("items/LAMP")["available"], 0);

    // The lamp that comes back is not one of the missing ones.
    shop.put("customers/buyer/orders/shipped/refunds/1", &refund(1, false));
    shop.accepts(&stocktake, "sku,stock\nLAMP,1\n");
    assert_eq!(shop.catalogue(), json!({"LAMP": "EUR 50, 2 units"}));
    shop.accepts(&format!("recount --counted-at={}", shop.now()), "sku,stock\nLAMP,2\n");
    assert_eq!(shop.json("items/LAMP")["available"], 1);
}

#[test]
fn on_a_location_flag_that_no_item_has() {
    let shop = Shop::start();
    shop.accepts("opening --location=leeds", "sku,price,stock\nLAMP,50,10\nMUG,7,10\n");
    let stocktake = format!("count --counted-at={}", shop.now());
    let advice = "The shop's locations are \"leeds\"; if --location means one of them, correct the flag";
    shop.advises(&format!("{stocktake} --location=leds"), "sku,stock\nLAMP,9\n", advice);
    shop.accepts(&format!("{stocktake} --location=leeds"), "sku,stock\nLAMP,9\n");

    let york = format!("{stocktake} --location=york");
    shop.refuses(&york, "sku,stock\nLAMP,4\n", "give --in-addition once");
    shop.accepts(&format!("{york} --in-addition"), "sku,stock\nLAMP,4\n");
    shop.accepts(&york, "sku,stock\nMUG,2\n");
    let units =
        json!({"LAMP": "50, 0 units, 9 at leeds, 4 at york", "MUG": "7, 0 units, 10 at leeds, 2 at york"});
    assert_eq!(shop.catalogue(), units);
}

#[test]
fn on_names() {
    let shop = Shop::start();
    let file = |title: &str| {
        format!("Handle,Title,Status,Option1 Value,Variant SKU,Variant Price\nmug,{title},active,Red,MUG,7\n")
    };
    shop.accepts("nightly", &file("Mug"));
    shop.advises("nightly", file("Cup"), "For the same product, rename the item");
    shop.accepts("nightly --column=name=", &file("Cup"));
    assert_eq!(shop.get("items/MUG", "name"), "Mug - Red");
    shop.reports("nightly", &file("Cup"), "give --column name=\"Title\" for one run only\n");
    shop.accepts("nightly --column=name=Title", &file("Cup"));
    shop.accepts("nightly", &file("Cup"));
    assert_eq!(shop.get("items/MUG", "name"), "Cup - Red");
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
    let inventory = "Handle,SKU,COO,berlin\na,A,,7\n";
    shop.advises(&format!("3 {flag} --location=berlin"), inventory, "leave out --location");
    shop.accepts(&format!("3 {flag}"), inventory);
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
