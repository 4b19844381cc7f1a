//! A file that is older than a sale does not undo it.

use super::{Shop, sell};
use jiff::{SignedDuration, Timestamp};
use kassa_testkit::{expect, kassa, spawn};
use std::io::Write;
use std::process::Stdio;

const COUNTS: &str = "sku,stock\nHIGH,5\nSAME,4\nLOW,2\nIDLE,9\n";

impl Shop {
    /// Each item had 5 units when the file was written. All but `IDLE` have sold one since.
    fn with_sales_after_the_file() -> Self {
        let shop = Self::start();
        shop.accepts("opening", "sku,price,stock\nHIGH,1,5\nSAME,1,5\nLOW,1,5\nIDLE,1,6\n");
        sell(shop.port(), "earlier", "IDLE");
        shop.write_file(COUNTS, shop.now());
        for sku in ["HIGH", "SAME", "LOW"] {
            sell(shop.port(), sku, sku);
        }
        shop
    }

    fn counts(&self) -> [String; 4] {
        ["HIGH", "SAME", "LOW", "IDLE"].map(|sku| self.get(&format!("items/{sku}"), "on_hand"))
    }
}

#[test]
fn a_count_that_is_older_than_a_sale_may_lower_and_the_advice_makes_it_exact() {
    let shop = Shop::with_sales_after_the_file();
    let (code, summary, said) = shop.import_file(shop.port(), "count");
    assert!(code == 1 && summary.ends_with("2 rows reported"), "{summary}\n{said}");
    for words in ["row 2: \"HIGH\" was sold", "left out; give --counted-at file", "row 4: \"LOW\" was sold"] {
        assert!(said.contains(words), "{said}");
    }
    assert_eq!(shop.counts(), ["4", "4", "2", "9"]);
    let (code, _, said) = shop.import_file(shop.port(), "count --counted-at=file");
    assert_eq!((code, shop.counts()), (0, ["4", "3", "1", "9"].map(str::to_owned)), "{said}");
}

/// Unlike a capture, a paid purchase is answered while its units are still `reserved`.
#[test]
fn a_purchase_that_was_answered_just_before_the_import_counts() {
    let shop = Shop::start();
    for (number, flag) in ["", " --dry-run"].repeat(3).into_iter().enumerate() {
        let sku = format!("LAMP-{number}");
        shop.accepts("opening", &format!("sku,price,stock\n{sku},1,5\n"));
        shop.write_file(format!("sku,stock\n{sku},5\n"), shop.now());
        let order = format!(r#"{{"lines": [{{"sku": "{sku}", "quantity": 5}}], "payment": "external"}}"#);
        shop.put(&format!("customers/buyer/orders/{number}"), &order);
        let (code, _, said) = shop.import_file(shop.port(), &format!("count{flag}"));
        assert!(code == 1 && said.contains("was sold"), "{said}");
        assert_eq!(shop.get(&format!("items/{sku}"), "available"), "0");
    }
}

#[test]
fn a_count_that_lowers_does_not_raise_after_further_sales() {
    let shop = Shop::with_sales_after_the_file();
    let (pod, once) = (shop.port(), std::sync::Once::new());
    let buy = move || once.call_once(|| (0..3).for_each(|n| sell(pod, &n.to_string(), "LOW")));
    assert_eq!(shop.import_file(super::proxy_with(pod, buy, |_, _| None).0, "count").0, 1);
    assert_eq!(shop.counts()[2], "1");
}

#[test]
fn a_flag_a_pipe_and_a_time_in_the_future_take_the_counts_as_they_are() {
    let shop = Shop::with_sales_after_the_file();
    assert_eq!(shop.import_file(shop.port(), "forced --force-counts").0, 0);
    assert_eq!(shop.counts(), ["5", "4", "2", "9"]);
    assert_eq!(shop.import_file(shop.port(), "forced").0, 0);

    for (name, flag) in [("future", ""), ("dated", " --counted-at=file")] {
        sell(shop.port(), name, "HIGH");
        shop.write_file(COUNTS, Timestamp::now() + SignedDuration::from_hours(1));
        assert_eq!((shop.import_file(shop.port(), &format!("{name}{flag}")).0, &*shop.counts()[0]), (0, "5"));
    }
    for (flags, code, units) in [(&["--counted-at=file"][..], 2, "4"), (&[], 0, "5")] {
        sell(shop.port(), "pipe", "HIGH");
        let url = format!("127.0.0.1:{}", shop.port());
        let mut import = spawn(
            kassa()
                .args(["import", "/dev/stdin", "--id=pipe", "--url", &url])
                .args(flags)
                .stdin(Stdio::piped()),
        );
        import.stdin.take().unwrap().write_all(COUNTS.as_bytes()).unwrap();
        assert_eq!(
            (import.wait_with_output().unwrap().status.code(), &*shop.counts()[0]),
            (Some(code), units)
        );
    }
}

#[test]
fn trimmed_history_gives_a_note() {
    let shop = Shop::with_sales_after_the_file();
    expect(0, &mut shop.plan.operate(0, &["trim", "--without-backup", "--before", &shop.now().to_string()]));
    assert!(shop.import_file(shop.port(), "old").2.contains("trimmed history"));
    assert!(!shop.accepts("fresh", COUNTS).contains("trimmed"));
}
