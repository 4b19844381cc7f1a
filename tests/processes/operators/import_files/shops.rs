//! The columns of Shopify and WooCommerce that change what a price or a count means.

use super::{dry_run, read_with, refuses, shown};
use expect_test::expect;
use jiff::{SignedDuration, Timestamp, tz::TimeZone};

const WOOCOMMERCE: &str = "\
ID,Type,SKU,Published,In stock?,Stock,Backorders allowed?,Regular price,Parent
1,simple,live,1,1,4,notify,20,
2,simple,gone,1.0,0.0,3,0,20,
3,simple,endless,1,1,,0,20,
4,simple,draft,'-1,1,4,0,20,
5,variation,early,1,1,4,0,20,id:6
6,variable,,0,1,,0,,
7,variation,late,1,1,4,0,20,id:6
8,external,elsewhere,1,1,4,0,20,
";

#[test]
fn woocommerce_needs_no_flag_for_drafts_and_its_stock_status() {
    expect![[r#"
        {"sku":"live","price":"20","stock":4,"for_sale":true}
        {"sku":"gone","price":"20","stock":0,"for_sale":true}
        {"sku":"endless","price":"20","stock":null,"for_sale":true}
        {"sku":"draft","price":"20","stock":4,"for_sale":false}
        {"sku":"early","price":"20","stock":4,"for_sale":false}
        {"sku":"late","price":"20","stock":4,"for_sale":false}
        {"sku":"elsewhere","price":"20","stock":4,"for_sale":false}
        kassa: reading items of a WooCommerce export: sku from "SKU", price from "Regular price", stock from "Stock"
        kassa: row 2, column "Backorders allowed?": sales beyond the stock are allowed, but kassa stops selling when no unit is left
        kassa: row 3: the count is 0, since the product is out of stock; --stock-status=false takes the number
        kassa: 4 rows (5-6, 8-9): the product is not published, so it is imported as not for sale
        kassa: row 7: skipped, as a parent product; an existing item is taken off sale
        kassa: the file has 7 items and no fault; nothing was imported
        exit 0
    "#]].assert_eq(&dry_run("", WOOCOMMERCE));
    let numbers = read_with("--stock-status=false --for-sale all", WOOCOMMERCE);
    assert!(numbers.contains("gone|20|3\n") && !numbers.contains("off sale"), "{numbers}");
    assert_eq!(read_with("--stock-status", WOOCOMMERCE), shown(WOOCOMMERCE));
    assert_eq!(shown(WOOCOMMERCE.replace("'-1", "(1)")), shown(WOOCOMMERCE));
}

#[test]
fn shopify_needs_no_flag_for_drafts_and_untracked_quantities() {
    let rows = "\
mug,TRUE,active,MUG,shopify,4,continue,9,12,FALSE
tea,TRUE,draft,TEA-S,shopify,4,deny,3,,FALSE
tea,,,TEA-L,shopify,4,deny,5,,
pot,FALSCH,active,POT,shopify,4,deny,20,,FALSE
old,TRUE,archived,OLD,shopify,4,deny,20,,FALSE
card,TRUE,active,CARD,,3,deny,25,,TRUE
";
    let old = "Handle,Published,Status,Variant SKU,Variant Inventory Tracker,Variant Inventory Qty,\
        Variant Inventory Policy,Variant Price,Variant Compare At Price,Gift Card";
    let new = "URL handle,Published on online store,Status,SKU,Inventory tracker,Inventory quantity,\
        Continue selling when out of stock,Price,Compare-at price,Gift card";
    let [old, new] = [old, new].map(|header| format!("{header}\n{rows}"));
    expect![[r#"
        {"sku":"MUG","price":"9","stock":4,"for_sale":true}
        {"sku":"TEA-S","price":"3","stock":4,"for_sale":false}
        {"sku":"TEA-L","price":"5","stock":4,"for_sale":false}
        {"sku":"POT","price":"20","stock":4,"for_sale":false}
        {"sku":"OLD","price":"20","stock":4,"for_sale":false}
        {"sku":"CARD","price":"25","stock":null,"for_sale":true}
        kassa: reading items of a Shopify export: sku from "Variant SKU", price from "Variant Price", stock from "Variant Inventory Qty"
        kassa: row 2, column "Variant Inventory Policy": sales beyond the stock are allowed, but kassa stops selling when no unit is left
        kassa: 4 rows (3-6): the product is not published, so it is imported as not for sale
        kassa: row 7: the quantity is left out, since Shopify does not track it; --stock-status=false takes it
        kassa: row 7, column "Gift Card": a gift card is imported as an item whose sale fills no wallet
        kassa: the file has 6 items and no fault; nothing was imported
        exit 0
    "#]].assert_eq(&dry_run("", &old));
    assert_eq!(shown(&new), shown(&old));
    assert!(read_with("--stock-status=false", &new).ends_with("CARD|25|3\n"));
}

#[test]
fn a_row_of_totals_is_no_product_without_a_sku() {
    let (flag, file) = ("--partial --ids-from-handles missing", "ID,SKU,Regular price\n13,,20\n");
    assert_eq!(read_with(flag, file), "id:13|20|\n");
    refuses(flag, format!("{file}Total,,20\n"), "looks like a row of totals");
}

#[test]
fn a_published_row_wins_over_a_draft_with_its_id() {
    let (header, draft, live) =
        ("Handle,Status,Variant SKU,Variant Price", "a,draft,MUG,x", "b,active,MUG,7");
    for rows in [[draft, live], [live, draft]] {
        for flags in ["", "--published-only"] {
            assert_eq!(read_with(flags, format!("{header}\n{}\n", rows.join("\n"))), "MUG|7|\n");
        }
    }
}

#[test]
fn a_repeated_id_is_wrong_only_if_several_of_its_products_are_sold() {
    let file = |first: &str, second: &str| {
        format!("Handle,Status,Variant SKU,Variant Price\na,{first},MUG,7\nb,{second},MUG,8\n")
    };
    assert_eq!(shown(file("archived", "draft")), "MUG|| off sale\n");
    refuses("--for-sale all", file("archived", "draft"), "is also in row 3");
    refuses("", file("active", "active"), "is also in row 3");
}

#[test]
fn an_export_of_products_needs_one_column_of_statuses_unless_it_is_partial() {
    for (header, missing, statuses) in [
        ("Variant SKU,Variant Price,Type", r#""Status" or "Published""#, &["Status", "Published"][..]),
        ("SKU,Price,URL handle", r#""Status" or "Published""#, &["Status", "Published on online store"]),
        ("SKU,Regular price,Type", r#""Published""#, &["Published"]),
    ] {
        let file = format!("{header}\nA,7,simple\n");
        for flags in ["", "--for-sale all", "--published-only", "--skip-bad-rows"] {
            refuses(flags, &file, &format!("row 1: there is no column {missing}, so a product"));
        }
        assert_eq!(read_with("--partial", &file), "A|7|\n");
        for status in statuses {
            assert_eq!(shown(format!("{header},{status}\nA,7,simple,true\n")), "A|7|\n");
        }
    }
    assert_eq!(shown("Handle,SKU,Location,Available\na,A,x,3\n"), "A||3 at x\n");
}

#[test]
fn a_lower_sale_price_of_woocommerce_needs_both_columns_of_dates() {
    let (starts, ends) = ("Date sale price starts", "Date sale price ends");
    let file = |column: &str, cells: &str| {
        format!("SKU,Published,Regular price,Sale price,{column}\nA,1,20,{cells}\n")
    };
    for flags in ["", "--sale-prices"] {
        refuses(flags, file(starts, "15,"), &format!("since the file lacks \"{ends}\"; export or add"));
        refuses(
            flags,
            file(ends, "15,2999-01-01"),
            &format!("since the file lacks \"{starts}\"; export or add"),
        );
        refuses(flags, file("Note", "15,"), &format!("lacks \"{starts}\" and \"{ends}\""));
        for regular in
            [file(ends, "15,2001-01-01"), file(starts, "15,2999-01-01"), file(ends, "25,"), file(ends, ",")]
        {
            assert_eq!(read_with(flags, regular), "A|20|\n");
        }
    }
    assert_eq!(read_with("--sale-prices=false", file("Note", "15,")), "A|20|\n");
    assert_eq!(read_with("--sale-prices", file(&format!("{starts},{ends}"), "15,,")), "A|15|\n");
}

#[test]
fn sale_prices_needs_woocommerce_s_column_if_prices_are_read() {
    let file = "SKU,Published,Regular price,Stock\nA,1,20,3\n";
    refuses(
        "--sale-prices --partial",
        file,
        r#"row 1: there is no column "Sale price", so each running sale would end"#,
    );
    assert_eq!([shown(file), read_with("--sale-prices=false", file)], ["A|20|3\n"; 2]);
    assert_eq!(read_with("--sale-prices --column price=", file), "A||3\n");
}

#[test]
fn published_only_ignores_the_faults_of_a_draft() {
    let file = "Handle,Status,Variant SKU,Variant Price\na,draft,,5\nb,draft,CUP,soon\nc,active,MUG,7\n";
    assert_eq!(shown(file).lines().filter(|line| line.starts_with("row ")).count(), 2);
    assert_eq!(read_with("--published-only", file), "CUP|| off sale\nMUG|7|\n");
}

#[test]
fn a_sale_that_runs_now_needs_a_flag() {
    let file = |starts: &str, ends: &str, price: &str| {
        format!(
            "SKU,Published,Date sale price starts,Date sale price ends,Sale price,Regular price\nA,1,{starts},{ends},{price},20\n"
        )
    };
    let [before, after] = [-2, 2].map(|hours| {
        let time = Timestamp::now() + SignedDuration::from_hours(hours);
        time.to_zoned_datetime(TimeZone::try_system().unwrap_or(TimeZone::UTC)).strftime("%F %T").to_string()
    });
    for running in
        [file("", "", "15"), file(&before, &after, "15"), file("2001-01-01 0:00:00", "2999-01-01", "15")]
    {
        refuses("", &running, "give --sale-prices to import that price");
        assert_eq!(read_with("--sale-prices", &running), "A|15|\n");
        assert_eq!(read_with("--sale-prices=false", &running), "A|20|\n");
    }
    for other in [file("", &before, "15"), file(&after, "", "15"), file("", "", "25"), file("", "", "")] {
        assert_eq!([shown(&other), read_with("--sale-prices", &other)], ["A|20|\n"; 2]);
    }
    assert_eq!(
        [shown(file("01/02/2999", "", "15")), shown(file("", "31 Jan 2020 23:59", "15"))],
        ["A|20|\n"; 2]
    );
    refuses(
        "--sale-prices",
        file(&format!("01/02/{}", jiff::ZonedDateTime::now().year()), "", "15"),
        "is not a time such as",
    );
}

#[test]
fn a_flag_that_would_do_nothing_is_an_error() {
    let french = "UGS,Publié,En stock ?,Tarif promo,Tarif\nA,0,0,15,20\n";
    for flag in ["--published-only", "--sale-prices", "--stock-status"] {
        refuses(&format!("--column sku=UGS --column price=Tarif {flag}"), french, "must be in English");
        assert_eq!(read_with(flag, "Status,Variant SKU,Variant Price\nactive,A,20\n"), "A|20|\n");
    }
    let own = "sku,price,Status,In stock?,Sale price\nA,20,active,0,15\nB,20,draft,1,\n";
    assert_eq!(read_with("--published-only --sale-prices --stock-status", own), "A|15|0\nB|| off sale\n");
    refuses("--overwrite", "sku,price\nA,1\n", "needs a file that `kassa export` wrote");
}

#[test]
fn a_woocommerce_export_without_quantities_counts_nothing() {
    assert_eq!(shown("ID,Type,SKU,Published,In stock?,Regular price\n1,simple,VASE,1,0,11\n"), "VASE|11|\n");
    assert!(read_with("--column stock=", WOOCOMMERCE).contains("gone|20|\n"));
}
