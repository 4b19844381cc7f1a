//! `kassa audit`, `report` and `export` on running pods.

use crate::operators::FEW_SHARDS;
use kassa_testkit::{Plan, Process, ask, eventually, exchange, field, good, kassa, printed, scratch, told};
use serde_json::{Value, json};

#[test]
fn the_books_are_audited_summed_and_exported_while_a_pod_is_dead() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 3, &[FEW_SHARDS]);
    let mut pods = plan.start_all();
    let post = |path: String| good(plan.http(0), "POST", &path);
    let user = field(&post("/payment/create_user".to_owned()), "user_id");
    let item = field(&post("/stock/item/create/2.000000000000000001".to_owned()), "item_id");
    post(format!("/payment/add_funds/{user}/10"));
    post(format!("/stock/add/{item}/5"));
    let carts = [1, 2].map(|units| {
        let cart = field(&post(format!("/orders/create/{user}")), "order_id");
        post(format!("/orders/addItem/{cart}/{item}/{units}"));
        post(format!("/orders/checkout/{cart}"));
        cart
    });
    post(format!("/payment/cancel/{user}/{}", carts[0]));
    eventually("the metrics have the sales and the ledger", || {
        let sum = |name: &str| {
            let page = |pod| good(plan.operator(pod), "GET", "/metrics");
            (0..3)
                .filter_map(|pod| {
                    page(pod).lines().find_map(|line| line.strip_prefix(name)?.parse::<f64>().ok())
                })
                .sum::<f64>()
        };
        sum("kassa_sold_total ") > 5.9 && sum("kassa_sold_total ") < 6.1 && sum("kassa_ledger_bytes ") > 0.0
    });
    pods[2].kill();
    let run = |arguments: &[&str]| {
        let (code, text) = printed(&mut plan.operate(1, arguments));
        assert_eq!(code, Some(0), "{arguments:?}: {text}");
        text
    };
    let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap();

    let audit = run(&["audit"]);
    assert!(
        audit.starts_with(
            "read 9 entries of 1 items and 1 customers, with 2 checkouts\nthe books balance as of 20"
        ),
        "{audit}"
    );
    assert_eq!(parse(&run(&["audit", "--json"]))["balanced"], true);

    let orders: Vec<Value> = run(&["export", "orders", "--format", "jsonl"]).lines().map(parse).collect();
    let shown: Vec<_> = orders.iter().map(|it| json!([it["id"], it["total"], it["refunded"]])).collect();
    let (one, two) = ("2.000000000000000001", "4.000000000000000002");
    assert_eq!(shown, [json!([carts[0], one, one]), json!([carts[1], two, "0"])]);
    let customers = run(&["export", "customers"]);
    let start = format!(
        "\u{feff}customer,balance,version,id_check,named_balances,exported_balance\r\n{user},5.999999999999999998,5,x"
    );
    assert!(customers.starts_with(&start) && customers.lines().count() == 2, "{customers}");
    assert!(run(&["export", "items"]).contains(&format!("\r\n{item},{one},2,0,0,2,")));
    assert_eq!(run(&["export", "entries"]).lines().count(), 10);

    // In this zone it is about noon, so that the test crosses no midnight.
    let hour: i32 = orders[0]["created_at"].as_str().unwrap()[11..13].parse().unwrap();
    let report = parse(&run(&["report", "--json", "--zone", &format!("Etc/GMT{:+}", hour - 12)]));
    let sums = ["sales", "sold", "units", "refunds", "refunded", "funds_added", "complete"]
        .map(|name| &report[name]);
    assert_eq!(json!(sums), json!([2, "6.000000000000000003", "3", 1, one, "10", false]));
    let past = run(&["report", "--day", "2020-01-01"]);
    assert!(past.contains(" 0 in 0 checkouts") && past.contains("incomplete: the ledger began at"), "{past}");

    let (code, said) = told(&mut plan.operate(2, &["audit"]));
    assert!(code == Some(3) && said.contains("no cluster at"), "{said}");
}

#[test]
fn a_period_has_its_tax_and_references_and_a_sum_that_overflows_says_so() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS]);
    let _pods = plan.start_all();
    let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap();
    let run = |arguments: &[&str]| printed(&mut plan.operate(0, arguments)).1;
    let write = |method: &str, path: &str, body: Value| {
        let head = format!("{method} /v1/customers/ann/orders/{path} HTTP/1.1\r\nHost: localhost\r\n");
        let answer = exchange(plan.http(0), &head, body.to_string().as_bytes());
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    };
    let lines = json!([{"sku": "fee", "stock": false, "quantity": 2, "unit_price": "100", "tax": "38"}]);
    write("PUT", "1", json!({"lines": lines, "currency": "EUR", "payment": "external", "hold_seconds": 900}));
    write("POST", "1/capture", json!({"reference": "pay-1"}));
    let exported = |from: &str| {
        let rows = run(&["export", "entries", "--format=jsonl", "--from", from]);
        let of_orders = rows.lines().map(parse).filter(|it| it["order"].is_object());
        of_orders.map(|it| json!([it["kind"], it["tax"], it["reference"]])).collect::<Value>()
    };
    // The export closes a cut, so the refund is stamped later than the sale.
    assert_eq!(exported("yesterday"), json!([["order.held", "38", null], ["order.paid", "38", "pay-1"]]));
    write("PUT", "1/refunds/1", json!({"lines": [{"line": 0, "quantity": 1}], "reason": "returned"}));
    let order = parse(&good(plan.http(0), "GET", "/v1/customers/ann/orders/1"));
    let refunded_at = order["refunds"][0]["time"].as_str().unwrap();
    assert_eq!(exported(refunded_at), json!([["order.refunded", "19", "pay-1"]]));

    let zone = format!("--zone=Etc/GMT{:+}", refunded_at[11..13].parse::<i32>().unwrap() - 12);
    let lines =
        json!([{"sku": "fee", "stock": false, "quantity": 1_000_000, "unit_price": "100000000000000"}]);
    for (id, overflows) in [("2", false), ("3", true)] {
        write("PUT", id, json!({"lines": lines, "payment": "external"}));
        let report = run(&["report", &zone]);
        assert_eq!(report.contains("incomplete: a sum has stopped counting"), overflows, "{report}");
        // The console's day is in UTC, and may have begun between the two sales.
        let today = parse(&good(plan.operator(0), "GET", "/ledger/today"));
        assert_eq!(today["exact"], today["sold"] != "170141183460469231731.687303715884105727");
    }
    eventually("the metric is infinite", || {
        good(plan.operator(0), "GET", "/metrics").contains("kassa_sold_total +Inf")
    });
}

#[test]
fn the_sums_of_today_have_each_currency() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS]);
    let _pods = plan.start_all();
    let today = || serde_json::from_str::<Value>(&good(plan.operator(0), "GET", "/ledger/today")).unwrap();
    let write = |method: &str, path: &str, body: Value| {
        let head = format!("{method} /v1/customers/{path} HTTP/1.1\r\nHost: localhost\r\n");
        let answer = exchange(plan.http(0), &head, body.to_string().as_bytes());
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    };
    let before = today();
    assert_eq!(before["currencies"], json!([]));

    for (customer, currency, price) in [
        ("ann", Some("GBP"), "3.9"),
        ("bob", Some("EUR"), "7.25"),
        ("cy", Some("EUR"), "4"),
        ("di", None, "2"),
    ] {
        let lines = json!([{"sku": "fee", "stock": false, "quantity": 1, "unit_price": price}]);
        let order = json!({"lines": lines, "currency": currency, "payment": "external"});
        write("PUT", &format!("{customer}/orders/1"), order);
    }
    write("PUT", "bob/orders/1/refunds/1", json!({"amount": "1.5", "reason": "late"}));
    write("PUT", "bob/orders/1/refunds/2", json!({"settled": true, "amount": "5", "reason": "dispute"}));
    write("POST", "bob/orders/1/refunds/2/void", json!({"reason": "won"}));

    let after = today();
    let expected = json!({
        "time": after["time"], "sales": 4, "sold": "2", "refunds": 2, "refunded": "0", "voided": "0", "exact": true,
        "currencies": [
            {"currency": "EUR", "sold": "11.25", "refunded": "6.5", "voided": "5"},
            {"currency": "GBP", "sold": "3.9", "refunded": "0", "voided": "0"},
        ],
    });
    let [first_day, last_day] = [&before, &after].map(|sums| &sums["time"].as_str().unwrap()[..10]);
    assert!(after == expected || first_day != last_day, "{after}");
}

#[test]
#[cfg_attr(not(debug_assertions), ignore = "a release build has no deliberate breaks")]
fn the_audit_names_an_item_that_has_lost_a_unit() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS]);
    let mut command = plan.command(0);
    command.env("BREAK", "lost-unit");
    let pod = Process::start(command, plan.http(0));
    pod.wait_ready();
    for path in
        ["stock/batch_init/1/1000000/1", "payment/batch_init/50/1000000", "orders/batch_init/20000/1/50/1"]
    {
        good(plan.http(0), "POST", &format!("/{path}"));
    }
    // One checkout in a thousand loses a unit.
    let text = (0..20_000).step_by(100).find_map(|first| {
        let orders: Vec<String> = (first..first + 100).map(|order| order.to_string()).collect();
        good(plan.http(0), "POST", &format!("/orders/checkout_many/{}", orders.join(",")));
        let (code, text) = printed(&mut plan.operate(0, &["audit"]));
        assert!(matches!(code, Some(0 | 1)), "{text}");
        (code == Some(1)).then_some(text)
    });
    let text = text.expect("the audit never fails");
    assert!(
        text.starts_with("item \"0\": its entry of version")
            && text.contains("do NOT balance: 1 account is wrong"),
        "{text}"
    );
    let (code, of_period) = printed(&mut plan.operate(0, &["audit", "--from", "yesterday"]));
    assert_eq!((code, of_period.lines().next()), (Some(1), text.lines().next()));
}

#[test]
fn a_benchmark_spends_nothing_of_a_customer_of_v1() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS, "--set=allow_test_data=true"]);
    let _pods = plan.start_all();
    let rows = br#"{"rows": [{"id": "3", "adjustment": {"id": "1", "delta": "9", "reason": "gift"}}]}"#;
    exchange(plan.http(0), "POST /v1/customers HTTP/1.1\r\nHost: localhost\r\n", rows);
    let url = format!("127.0.0.1:{}", plan.http(0));
    let bench = ["bench", "--overwrite", "--items=5", "--users=5", "--url", &url];
    let (code, said) = told(kassa().args(bench).env("KASSA_ALLOW_TEST_DATA", "true"));
    assert!(code == Some(3) && said.contains("cannot replace user 3"), "{said}");
    assert_eq!(field(&good(plan.http(0), "GET", "/v1/customers/3"), "balance"), "9");
}

#[test]
fn the_blocking_commit_has_no_ledger() {
    let dir = scratch();
    let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS, "--set=checkout.commit=blocking"]);
    let _pods = plan.start_all();
    let (status, body) = ask(plan.http(0), "GET", "/v1/events").unwrap();
    assert_eq!((status, field(&body, "code").as_str()), (501, "not_supported"));
    let (code, said) = told(&mut plan.operate(0, &["audit"]));
    assert!(code == Some(3) && said.contains("has no ledger"), "{said}");
}
