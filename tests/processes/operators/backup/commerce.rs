//! A shop with currencies, locations and shipments is restored to another number of shards, and exported.

use super::*;
use kassa_testkit::printed;

const READS: [&str; 4] = ["items/COAT", "items/MUG", "customers/ann", "customers/ann/orders"];

impl Shop {
    fn hold_coats(&self, id: &str, coats: u32, replaces: Option<&str>) {
        let line = json!({"sku": "COAT", "location": "=north", "quantity": coats, "tax": "12", "limit": 5});
        let mut purchase = json!({
            "currency": "EUR", "lines": [line], "payment": "external", "hold_seconds": 9_000, "ship": true, "wallet_amount": "10",
        });
        replaces.into_iter().for_each(|hold| purchase["replaces"] = hold.into());
        self.send(&format!("PUT customers/ann/orders/{id}"), &purchase);
    }

    fn output(&self, arguments: &[&str]) -> String {
        let (code, text) = printed(&mut self.operate(arguments));
        assert_eq!(code, Some(0), "{arguments:?}: {text}");
        text
    }

    /// A CSV export with its rows sorted, and without the times.
    fn table(&self, name: &str) -> String {
        let timeless = |row: &str| {
            Vec::from_iter(row.split(',').map(|cell| if cell.ends_with('Z') { "TIME" } else { cell }))
                .join(",")
                + "\n"
        };
        let mut rows: Vec<String> =
            self.output(&["export", name]).trim_start_matches('\u{feff}').lines().map(timeless).collect();
        rows[1..].sort();
        rows.concat()
    }
}

#[test]
fn open_orders_in_euros_survive_a_restore_to_more_shards() {
    let mut shop = Shop::start(1);
    shop.buy("plain");
    shop.send("PUT items/COAT", &json!({"prices": {"EUR": "20"}, "locations": ["=north", "south"]}));
    shop.send(
        "PUT items/COAT/adjustments/a",
        &json!({"delta": 9, "location": "south", "reason": "delivery"}),
    );
    shop.send(
        "PUT customers/ann/adjustments/a",
        &json!({"delta": "50", "currency": "EUR", "reason": "gift"}),
    );
    let transfer = json!({"delta": 7, "from": "south", "location": "=north", "reason": "transfer"});
    shop.send("PUT items/COAT/adjustments/b", &transfer);
    shop.hold_coats("old", 2, None);
    // The scan has the changes so far, and only the ledger has the rest.
    expect(0, &mut shop.backup(&[]));
    shop.hold_coats("new", 4, Some("old"));
    shop.send("POST customers/ann/orders/new/capture", &json!({}));
    let one = json!([{"line": 0, "quantity": 1}]);
    shop.send("PUT customers/ann/orders/new/shipments/s", &json!({"lines": one, "reference": "@post"}));
    shop.send(
        "PUT customers/ann/orders/new/refunds/r",
        &json!({"lines": one, "unshipped": true, "reason": "late"}),
    );
    shop.hold_coats("open", 1, None);
    shop.send("PUT items/MUG", &json!({"for_sale": false}));
    // An audit waits until stock has confirmed the last hold, so that the versions are final.
    shop.output(&["audit"]);
    let before = (shop.export(), READS.map(|path| shop.get(path)));
    expect(0, &mut shop.backup(&[]));
    let shows = |path, text| good(shop.plan.operator(0), "GET", path).contains(text);
    eventually("the metrics have the sale", || {
        shows("/metrics", "kassa_sold_by_currency_total{currency=\"EUR\"} 92")
    });
    let north = r#""=north":{"available":3,"reserved":0,"held":1,"committed":2,"#;
    assert!(shows("/lookup/item/COAT", north) && shows("/lookup/user/ann", r#""EUR":"30""#));

    let told = expect(0, &mut shop.restore("new", &["--shards", "5", "--without-carts"]));
    assert!(told.contains("order \"open\" of \"ann\": 32 EUR, until"), "{told}");
    shop.switch("new", 1, 5);
    shop.send("PUT items/COAT/adjustments/b", &transfer);
    assert_eq!((shop.export(), READS.map(|path| shop.get(path))), before);
    check_exports(&shop);

    shop.send("PUT customers/ann/orders/new/shipments/rest", &json!({}));
    shop.send("POST customers/ann/orders/open/release", &json!({}));
    assert_eq!(shop.get("customers/ann")["balances"], json!({"EUR": "40"}));
    assert!(shop.output(&["audit"]).contains("with 2 checkouts\nthe books balance"));
    check_report(&shop);
    check_import(shop);
}

/// An empty cluster takes the exports, with each amount in its currency and each count at its location.
fn check_import(mut shop: Shop) {
    let tables = ["items", "prices", "locations", "customers", "balances"];
    for name in tables {
        fs::write(shop.path(&format!("{name}.csv")), shop.output(&["export", name])).unwrap();
    }
    let state = |shop: &Shop| {
        let (coat, ann) = (shop.get("items/COAT"), shop.get("customers/ann"));
        json!([
            coat["has_price"],
            coat["prices"],
            coat["locations"]["=north"]["on_hand"],
            ann["balance"],
            ann["balances"]
        ])
    };
    let before = state(&shop);
    shop.switch("empty", 1, 1);
    let url = format!("http://127.0.0.1:{}", shop.plan.http(0));
    for name in tables {
        let (file, flags) = (shop.path(&format!("{name}.csv")), ["--overwrite", "--force-counts"]);
        expect(0, kassa().args(["import", &file, "--id", name, "--url", &url]).args(flags));
    }
    assert_eq!(state(&shop), before);
}

fn check_exports(shop: &Shop) {
    let tables =
        ["items", "prices", "locations", "balances", "shipments", "orders"].map(|name| shop.table(name));
    expect_test::expect![[r#"
        sku,price,available,reserved,held,on_hand,version,id_check,committed,for_sale,has_price,name,named_prices,available_at_locations,on_hand_at_locations,exported_price,exported_available,exported_reserved,exported_held,exported_on_hand,exported_committed,exported_for_sale,exported_has_price,exported_name
        COAT,,0,0,0,0,2,x6435414c,0,true,false,,EUR 20,5,8,,0,0,0,0,0,true,false,
        MUG,1,999,0,0,999,4,x96d8bcba,0,false,true,,,0,0,1,999,0,0,999,0,false,true,

        sku,currency,price,id_check,exported_price
        COAT,EUR,20,x6435414c,20

        sku,location,available,reserved,held,committed,on_hand,version,id_check,exported_available,exported_reserved,exported_held,exported_committed,exported_on_hand
        COAT,'=north,3,0,1,2,6,9,x6435414c,3,0,1,2,6
        COAT,south,2,0,0,0,2,3,x6435414c,2,0,0,0,2

        customer,currency,balance,id_check,exported_balance
        ann,EUR,30,x482c8948,30

        time,customer,order,shipment,reference,line,sku,location,quantity,voided_quantity
        TIME,ann,new,s,'@post,0,COAT,'=north,1,0

        created_at,customer,id,state,payment,reference,discount,total,refunded,line,sku,quantity,unit_price,units_refunded,currency,tax_included,paid_at,fulfilment,replaces,replaced_by,currency_discount,currency_total,currency_refunded,tax,refunded_tax,wallet_amount,external_amount,currency_unit_price,line_discount,line_tax,line_total,location,units_shipped,units_cancelled,outstanding,due_at
        TIME,ann,new,paid,external,,0,0,0,0,COAT,4,0,1,EUR,false,TIME,partial,old,,0,92,23,12,3,10,82,20,0,12,92,'=north,1,1,0,
        TIME,ann,old,released,external,,0,0,0,0,COAT,2,0,0,EUR,false,,,,new,0,52,0,12,0,10,42,20,0,12,52,'=north,0,0,0,
        TIME,ann,open,held,external,,0,0,0,0,COAT,1,0,0,EUR,false,,,,,0,32,0,12,0,10,22,20,0,12,32,'=north,0,0,0,
        TIME,ann,plain,paid,wallet,,0,1,0,0,MUG,1,1,0,,false,TIME,,,,,,,0,0,1,0,,0,0,1,,0,0,0,
    "#]].assert_eq(&tables.join("\n"));
    let entries = shop.table("entries");
    let is_shown =
        |row: &&str| ["time,", "shipped,", "order.refunded,"].iter().any(|part| row.contains(part));
    expect_test::expect![[r#"
        time,kind,account_type,account,version,delta,balance,held,price,amount,order_customer,order,cart,refund,adjustment,reason,committed,currency,currency_delta,currency_balance,currency_amount,wallet_amount,external_amount,shipment,expires_at,replaced_by,tax,reference,settled_amount,actor,shipment_reference,offset_amount,outstanding_delta,payment,via,payment_reference
        TIME,order.refunded,customer,ann,10,0,999,,,0,ann,new,,r,,late,,EUR,0,40,23,0,23,,,,3,,0,,,0,0,,,
        TIME,order.shipped,customer,ann,9,0,999,,,0,ann,new,,,,,,EUR,0,40,92,10,82,s,,,12,,0,,,0,0,,,
        TIME,stock.shipped,location,COAT/%3Dnorth,7,-1,6,0,,,ann,new,,,,,3,,,,,,,s,,,,,,,,,,,,"#]].assert_eq(&Vec::from_iter(entries.lines().filter(is_shown)).join("\n"));
}

fn check_report(shop: &Shop) {
    // In this zone it is about noon, so that the test crosses no midnight.
    let hour: i32 =
        shop.get("customers/ann/orders/new")["created_at"].as_str().unwrap()[11..13].parse().unwrap();
    let zone = format!("--zone=Etc/GMT{:+}", hour - 12);
    let report: Value = serde_json::from_str(&shop.output(&["report", "--json", &zone])).unwrap();
    assert_eq!([&report["sold"], &report["currencies"]["EUR"]["sold"]], ["1", "92"]);
    let text = shop.output(&["report", &zone]);
    let rows = text.lines().skip(1).take_while(|row| !row.starts_with("incomplete"));
    expect_test::expect![[r#"
          sold                  5 units in 2 checkouts
          shipped               3 units in 2 shipments
        in EUR
          sold                  92 in 1 checkouts
            external            82 in 1
          refunded              23 in 1 refunds
            external            23 in 1
          wallets topped up     50
          wallets adjusted down 0
          tax in sales          12
          tax in refunds        3
        without a currency
          sold                  1 in 1 checkouts
            external            0 in 0
          refunded              0 in 0 refunds
            external            0 in 0
          wallets topped up     1000
          wallets adjusted down 0
          prepaid for carts     0
          prepayments returned  0
        tax by rate
          currency  region  rate  sales net  tax  refunds net  tax  voids net  tax  due net  tax
          -         -          -          1    0            0    0          0    0        1    0
          EUR       -          -         80   12           20    3          0    0       60    9"#]]
    .assert_eq(&Vec::from_iter(rows).join("\n"));
}
