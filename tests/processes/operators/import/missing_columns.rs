//! What the nightly job says about an export that lacks a column, and what comes of exporting that column.

use super::Shop;
use super::advice::SALES;
use super::nightly::JOB;
use serde_json::json;

#[test]
fn an_export_without_statuses_is_refused_and_a_price_list_is_partial() {
    let shop = Shop::start();
    let whole = |status: &str| format!("Handle,Status,Variant SKU,Variant Price\nmug,{status},MUG,7\n");
    shop.accepts(JOB, &whole("active"));
    let prices = "Handle,Variant SKU,Variant Price\nmug,MUG,8\n";
    shop.advises(JOB, prices, "export or add that column");
    assert_eq!(shop.catalogue(), json!({"MUG": "EUR 7, 0 units"}));
    shop.accepts(&format!("{JOB} --partial"), prices);
    assert_eq!(shop.catalogue(), json!({"MUG": "EUR 8, 0 units"}));
    shop.accepts(JOB, &whole("archived"));
    assert_eq!(shop.catalogue(), json!({"MUG": "EUR 7, 0 units, off sale"}));
}

#[test]
fn a_new_item_without_a_status_goes_on_sale_once_the_export_calls_it_published() {
    let shop = Shop::start();
    let flags = "opening --partial";
    let file = "Type,SKU,Stock,Regular price\nsimple,MUG,5,7\nsimple,VASE,3,9\n";
    let said = shop.import(flags, file, 1, "2 items: 2 new, 0 changed, 0 unchanged; 2 rows reported");
    assert!(
        said.contains(r#"no column "Published"; export or add that column"#) && !said.contains("--for-sale"),
        "{said}"
    );
    assert_eq!(shop.catalogue(), json!({"MUG": "7, 5 units, off sale", "VASE": "9, 3 units, off sale"}));
    shop.notes(flags, file, "stays off sale, since the file lacks its status");
    shop.accepts(flags, "Type,SKU,Stock,Regular price,Published\nsimple,MUG,5,7,1\nsimple,VASE,3,9,-1\n");
    assert_eq!(shop.catalogue(), json!({"MUG": "7, 5 units", "VASE": "9, 3 units, off sale"}));
}

#[test]
fn no_sale_begins_or_ends_because_one_of_its_columns_is_missing() {
    let shop = Shop::start();
    let job = "nightly --currency=EUR --sale-prices";
    let whole = format!("{SALES}LAMP,1,,2001-01-01,69,89\nPOT,1,,,29,39\n");
    let prices = json!({"LAMP": "EUR 89, 0 units", "POT": "EUR 29, 0 units"});
    shop.accepts(job, &whole);
    let without_dates = "SKU,Published,Sale price,Regular price\nLAMP,1,69,89\nPOT,1,29,39\n";
    let without_sales = "SKU,Published,Regular price\nLAMP,1,89\nPOT,1,39\n";
    for file in [without_dates, without_sales] {
        shop.advises(job, file, "export or add");
        assert_eq!(shop.catalogue(), prices);
        shop.notes(&format!("{job}=false"), file, "\"POT\" in EUR: from 29 to 39");
        shop.accepts(job, &whole);
        assert_eq!(shop.catalogue(), prices);
    }
}

#[test]
fn the_column_stock_shows_who_has_marked_a_product_as_out_of_stock() {
    let shop = Shop::start();
    let file = "ID,SKU,Published,In stock?,Regular price\n1,JAM,1,0,4\n";
    shop.accepts(JOB, file);
    shop.put("items/JAM/adjustments/delivery", r#"{"delta": 100, "reason": "delivery"}"#);
    let said = shop.import(JOB, file, 1, "1 item: 0 new, 0 changed, 1 unchanged; 1 row reported");
    assert!(
        said.contains(r#"100 available units; export the column "Stock""#) && !said.contains("count it"),
        "{said}"
    );
    shop.accepts(&format!("{JOB} --stock-status=false"), file);
    let with_stock =
        |cell: &str| format!("ID,SKU,Published,In stock?,Stock,Regular price\n1,JAM,1,0,{cell},4\n");
    shop.accepts(JOB, &with_stock("0"));
    shop.reports(JOB, &with_stock(""), "count it as 0");
}

#[test]
fn an_export_without_skus_or_prices_is_refused_and_creates_no_twins() {
    let shop = Shop::start();
    let whole = "ID,SKU,Name,Published,Regular price\n10,TEA,Tea,1,8\n";
    shop.accepts(JOB, whole);
    shop.advises(JOB, "ID,Name,Published,Regular price\n10,Tea,1,8\n", r#"there is no column "SKU""#);
    let without_price = "ID,SKU,Name,Published\n10,TEA,Tea,1\n";
    shop.advises(JOB, without_price, r#"there is no column "Regular price""#);
    shop.advises("nightly --currency=EUR", without_price, r#"have the column "Regular price""#);
    shop.accepts(JOB, whole);
    assert_eq!(shop.catalogue(), json!({"TEA": "EUR 8, 0 units"}));
}
