//! Counts that were true at an earlier time.

use super::{FEW_SHARDS, Shop, proxy_with, sell};
use jiff::{SignedDuration, Timestamp};
use kassa_testkit::http::Conn;
use kassa_testkit::{Plan, eventually, eventually_some, exchange, expect, heavy_turn, scratch};
use serde_json::{Value, json};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::SeqCst};

impl Shop {
    /// A time that is later than all entries so far, and not later than any further one.
    pub(super) fn now(&self) -> Timestamp {
        let stamp = || {
            let path = format!("items/CLOCK/adjustments/{}", Timestamp::now().as_nanosecond());
            self.put(&path, r#"{"delta": 1, "reason": "tick"}"#);
            self.get(&path, "time").parse::<Timestamp>().unwrap()
        };
        self.put("items/CLOCK", r#"{"price": "1"}"#);
        let (first, mut later) = (stamp(), None);
        eventually("the ledger's time advances", || *later.insert(stamp()) > first);
        later.unwrap()
    }
}

#[test]
fn later_sales_stay_and_a_repeat_changes_nothing() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock,location\nMUG,1,10,\nCUP,1,10,\nPOT,1,10,berlin\n");
    sell(shop.port(), "before", "MUG");
    let name = format!("count --counted-at={}", shop.now());
    shop.put("items/LATE", r#"{"price": "1"}"#);
    for sku in ["MUG", "CUP"] {
        sell(shop.port(), sku, sku);
    }
    let line = json!({"sku": "POT", "quantity": 3, "location": "berlin"});
    shop.put("customers/buyer/orders/POT", &json!({"lines": [line], "payment": "external"}).to_string());

    let file = "sku,price,stock,location\nMUG,,20,\nCUP,,10,\nPOT,,7,berlin\nLATE,,4,\nNEW,1,5,\n";
    shop.import(&name, file, 0, "5 items: 1 new, 3 changed, 1 unchanged");
    let counts = || ["MUG", "CUP", "LATE", "NEW"].map(|sku| shop.get(&format!("items/{sku}"), "on_hand"));
    assert_eq!(counts(), ["19", "9", "4", "5"]);
    eventually("the pots are sold", || shop.listing("POT")[1] == json!({"berlin": 4}));

    // Even the count that changed nothing is on record, so a delivery is no reason to report it.
    shop.put("items/CUP/adjustments/van", r#"{"delta": 6, "reason": "delivery"}"#);
    shop.import(
        &name,
        file,
        0,
        "5 items: 0 new, 0 changed, 5 unchanged; 5 counts set before under this --id",
    );
    assert_eq!(counts(), ["19", "15", "4", "5"]);
    shop.reports(&name, "sku,stock\nMUG,25\n", "has had another count under this --id");
}

#[test]
fn a_later_adjustment_leaves_the_count_out() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock\nMUG,1,10\nCUP,1,10\n");
    let name = format!("count --counted-at={}", shop.now());
    shop.put("items/MUG/adjustments/van", r#"{"delta": 6, "reason": "delivery"}"#);
    shop.reports(&name, "sku,stock\nMUG,8\nCUP,8\n", "row 2: \"MUG\" was adjusted after --counted-at");
    assert_eq!([shop.item("MUG"), shop.item("CUP")], [["1", "16"], ["1", "8"]]);
}

#[test]
fn a_shipment_that_was_voided_since_leaves_the_count_out() {
    let shop = Shop::start();
    shop.accepts("opening --currency=EUR", "sku,price,stock\nLAMP,50,10\n");
    shop.commit("1", "LAMP", 2);
    let shipment = "customers/buyer/orders/1/shipments/1";
    shop.put(shipment, "{}");
    let name = format!("count --counted-at={}", shop.now());
    let head = format!("POST /v1/{shipment}/void HTTP/1.1\r\nHost: localhost\r\n");
    exchange(shop.port(), &head, br#"{"reason": "never left"}"#);
    shop.reports(&name, "sku,stock\nLAMP,10\n", "a voided shipment");
    shop.accepts(&format!("recount --counted-at={}", shop.now()), "sku,stock\nLAMP,10\n");
    assert_eq!(shop.get("items/LAMP", "on_hand"), "10");
}

#[test]
fn a_shortfall_takes_all_available_units_even_if_one_is_sold_during_the_write() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock\nMUG,1,10\n");
    let name = format!("count --counted-at={}", shop.now());
    (0..3).for_each(|n| sell(shop.port(), &n.to_string(), "MUG"));
    let pod = shop.port();
    let (port, _) = proxy_with(pod, move || sell(pod, "last", "MUG"), |_, _| None);
    for port in [port, pod] {
        let (code, _, said) = shop.import_at(port, &name, "sku,stock\nMUG,1\n");
        assert!(code == 1 && said.contains("\"MUG\" has a shortfall of 3 units"), "{said}");
        assert_eq!(shop.item("MUG"), ["1", "0"]);
    }
}

#[test]
fn the_time_is_absolute_and_neither_in_the_future_nor_trimmed() {
    let (shop, file) = (Shop::start(), "sku,price,stock\nMUG,1,10\n");
    let [trimmed, kept] = [shop.now(), shop.now()];
    expect(0, &mut shop.plan.operate(0, &["trim", "--without-backup", "--before", &kept.to_string()]));
    for (time, cause) in [
        ("10min ago", "with its date"),
        ("2020-03-01", "time of day"),
        ("2020-03-01 +01:00", "time of day"),
        ("2020-03-01 Etc/GMT0", "time of day"),
        ("2999-01-01 18:00", "future"),
        (&trimmed.to_string(), "trimmed"),
    ] {
        let said = shop.import(&format!("count --counted-at={time}"), file, 2, "");
        assert!(said.contains(cause) && shop.lacks("MUG"), "{said}");
    }
    let name = format!("count --counted-at={kept}");
    assert!(shop.import(&name, "sku,price\nMUG,1\n", 2, "").contains("needs counts"));
    shop.accepts(&name, file);
}

#[test]
fn the_time_of_a_file_may_be_a_minute_ahead_at_most() {
    let shop = Shop::start();
    for (seconds, code) in [(3600, 2), (90, 2), (50, 0)] {
        shop.write_file_at(
            "sku,price,stock\nMUG,1,10\n",
            Timestamp::now() + SignedDuration::from_secs(seconds),
        );
        let (found, _, said) = shop.import_file(shop.port(), "count --counted-at=file");
        assert_eq!(
            (found, said.contains("is in the future"), shop.lacks("MUG")),
            (code, code == 2, code == 2)
        );
    }
}

#[test]
fn a_shop_s_export_gets_a_note_with_the_condition() {
    let shop = Shop::start();
    let name = format!("count --partial --counted-at={}", shop.now());
    let condition = "only for a physical count, or for a system that sees every shipment";
    shop.notes(&name, "Status,Variant SKU,Variant Price,Variant Inventory Qty\nactive,A,5,3\n", condition);
    shop.notes(&name, "SKU,Published,Regular price,Stock\nB,1,5,3\n", condition);
    shop.notes(&name, "Handle,SKU,COO,Leeds\na,A,,0\n", condition);
    assert!(!shop.accepts(&name, "sku,price,stock\nC,5,3\n").contains(condition));
}

const BUYERS: usize = 16;
/// Two full batches and a short one, which is ready to be written before the others.
const ITEMS: usize = 276;
/// The buyers want only every so many items.
const WANTED_EVERY: usize = 12;
const OPENING: i64 = 100_000;

/// Every second item that sells is counted as 0, so that each sale since the count is a shortfall.
fn count_of(item: usize) -> i64 {
    if item.is_multiple_of(2 * WANTED_EVERY) { 0 } else { OPENING - 7 }
}

/// Repeats a write until its answer is final.
fn write(port: u16, path: &str, body: &Value) -> u16 {
    let request = format!(
        "PUT /v1/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n\r\n{body}",
        body.to_string().len()
    );
    let mut status = 0;
    eventually("a final answer", || {
        let mut connection = Conn::open(([127, 0, 0, 1], port).into());
        connection.send(request.as_bytes());
        status = connection.response(true).unwrap().status;
        !matches!(status, 429 | 503 | 504)
    });
    status
}

/// Buys one unit. Of three orders, one is shipped, one waits for that, and one needs no shipment.
fn buy(port: u16, buyer: usize, number: usize, item: usize) -> bool {
    let path = format!("customers/c{buyer}/orders/{number}");
    let lines = json!([{"sku": format!("S{item}"), "quantity": 1}]);
    let status = write(
        port,
        &path,
        &json!({"lines": lines, "payment": "external", "ship": !number.is_multiple_of(3)}),
    );
    assert!(matches!(status, 200 | 409), "{status}");
    if status == 200 && number % 3 == 1 {
        assert_eq!(write(port, &format!("{path}/shipments/1"), &json!({})), 200);
    }
    status == 200
}

#[test]
fn an_interrupted_count_is_exact_beside_buyers_shipments_and_a_killed_pod() {
    let (_turn, dir) = (heavy_turn(), scratch());
    let plan = Plan::new(dir.path(), 3, &[FEW_SHARDS]);
    let mut pods = plan.start_all();
    let doomed = Mutex::new(pods.pop());
    let shop = Shop { _pods: pods, plan, dir };
    let rows =
        |count: fn(usize) -> i64| String::from_iter((0..ITEMS).map(|n| format!("S{n},1,{}\n", count(n))));
    shop.accepts("opening", &format!("sku,price,stock\n{}", rows(|_| OPENING)));
    let (name, file) =
        (format!("count --counted-at={}", shop.now()), format!("sku,price,stock\n{}", rows(count_of)));

    let (port, is_over) = (shop.port(), AtomicBool::new(false));
    let [sold, gone] = [const { [const { AtomicI64::new(0) }; ITEMS] }; 2];
    let import = || {
        eventually("each wanted item sells", || {
            sold.iter().step_by(WANTED_EVERY).all(|it| it.load(SeqCst) > 0)
        });
        // A pod dies as the first write arrives, and the import ends without the answer.
        let kill = move || drop(doomed.lock().unwrap().take());
        let (broken, _) = proxy_with(port, kill, |_, _| Some("HTTP/1.1 401 \r\n\r\n{}"));
        assert_eq!(shop.import_at(broken, &name, &file).0, 3);
        shop.import_at(port, &name, &file)
    };
    let (code, summary, said) = std::thread::scope(|scope| {
        for buyer in 0..BUYERS {
            let (is_over, sold, gone) = (&is_over, &sold, &gone);
            scope.spawn(move || {
                for number in (0..usize::MAX).take_while(|_| !is_over.load(SeqCst)) {
                    let item = (buyer + number) * WANTED_EVERY % ITEMS;
                    if buy(port, buyer, number, item) {
                        sold[item].fetch_add(1, SeqCst);
                        gone[item].fetch_add((number % 3 < 2).into(), SeqCst);
                    }
                }
            });
        }
        let ended = scope.spawn(import).join();
        is_over.store(true, SeqCst);
        ended.unwrap()
    });
    let short_items = (0..ITEMS).filter(|item| count_of(*item) == 0).count();
    assert!(code == 1 && summary.ends_with(&format!("; {short_items} rows reported")), "{summary}\n{said}");

    for item in 0..ITEMS {
        let reported = said.split_once(&format!("\"S{item}\" has a shortfall of "));
        let shortfall = reported.map_or(0, |(_, rest)| rest.split(' ').next().unwrap().parse().unwrap());
        let wanted = [&sold, &gone].map(|units| count_of(item) + shortfall - units[item].load(SeqCst));
        assert!(shortfall == 0 || wanted[0] == 0, "S{item} is short of {shortfall}, but has {wanted:?}");
        eventually_some(&format!("S{item} has {wanted:?} available and on hand"), || {
            let found = shop.json(&format!("items/S{item}"));
            (json!([found["available"], found["on_hand"]]) == json!(wanted)).ok_or(found)
        });
    }
}
