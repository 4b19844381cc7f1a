//! What a new user does with the README, in its order: the console's demo, the tour, `kassa verify`, the tutorial of docs/shop.md,
//! and the examples of docs/debts.md and docs/tax.md.

use crate::surface::shop::done;
use crate::surface::up::start;
use kassa_testkit::{
    Up, eventually_some, expect, field, find_program, heavy_turn, kassa, ports_of_up, program, run, scratch,
};
use serde_json::Value;
use std::process::Command;

const README: &str = include_str!("../../../README.md");
const TUTORIAL: &str = include_str!("../../../docs/shop.md");
const DEBTS: &str = include_str!("../../../docs/debts.md");
const TAX: &str = include_str!("../../../docs/tax.md");

fn json(port: u16, request: &str) -> Value {
    serde_json::from_str(&done(port, request)).unwrap()
}

/// The state of the demo, as the console's page gets it.
pub fn trial(console: u16) -> Value {
    let events = done(console, "GET /events?once");
    let last = events.lines().filter_map(|line| line.strip_prefix("data: ")).next_back().unwrap();
    serde_json::from_str::<Value>(last).unwrap()["trial"].take()
}

/// Lets the customers buy until so many orders are checked.
pub fn demo(console: u16, orders: u64) {
    done(console, "POST /try/customers/start");
    let trial = eventually_some("the customers' books are checked", || {
        let trial = trial(console);
        if trial["checked"].as_u64() >= Some(orders) { Ok(trial) } else { Err(trial) }
    });
    done(console, "POST /try/customers/stop");
    assert_eq!([&trial["wrong"], &trial["unchecked"]], [0, 0], "{trial}");
}

/// The code blocks of a page, each with its language.
fn blocks(page: &str) -> Vec<(&str, &str)> {
    page.split("```").skip(1).step_by(2).map(|block| block.split_once('\n').unwrap()).collect()
}

/// Pastes commands into a shell, and gives all that they print.
fn paste(up: &Up, commands: &str) -> String {
    let programs = program().parent().unwrap().display().to_string();
    let script = format!("exec 2>&1\n{}", commands.replace(":7900", &format!(":{}", up.shop)));
    let mut bash = Command::new("bash");
    bash.current_dir(up.data.parent().unwrap())
        .env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap()));
    let ended = run(bash.args(["-ec", &script]));
    assert_eq!(ended.code, Some(0), "{}", ended.printed);
    ended.printed
}

fn follow_the_tour(up: &Up) {
    let (_, tour) = blocks(README).into_iter().find(|(_, block)| block.contains("MUG-1")).unwrap();
    let answers = paste(up, tour);
    let refunded = answers.lines().nth(5).unwrap();
    assert_eq!([field(refunded, "total"), field(refunded, "refunded")], ["14.5", "7.25"]);
}

/// Pastes a page's commands, whose answers must be as printed.
fn follow(up: &Up, page: &str) {
    let blocks = blocks(page);
    let steps = blocks.windows(2).filter(|pair| pair[0].0 == "sh");
    let (commands, expected): (String, String) = steps.map(|pair| (pair[0].1, pair[1].1)).unzip();
    let without_times = |text: &str| {
        text.lines().map(|line| line.split("expires_at").next().unwrap().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(without_times(&paste(up, &commands)), without_times(&expected));
}

/// The tutorial's answers are compared up to the sums of the day. Its last section needs a restart, and is left out.
fn follow_the_tutorial(up: &Up) {
    let (selling, rest) = TUTORIAL.split_once("## Close the day").unwrap();
    follow(up, selling);
    follow(up, DEBTS);
    follow(up, TAX.split_once("## The tax return").unwrap().0);
    let closing = paste(up, blocks(rest)[0].1);
    assert!(closing.contains("the books balance"), "{closing}");
}

#[test]
fn the_demo_and_verify_leave_a_shop_in_which_the_tour_and_the_tutorial_work() {
    let port = ports_of_up();
    let dir = scratch();
    let up = start(dir.path(), "cluster.shards = 2", port - 100, &["--pods=1"]);
    let console = port + 99;
    let customer = "Customer%201%20(demo)";
    // More than 1,000 events, so that the tutorial's orders are not on the first page of the feed.
    demo(console, 100);
    demo(console, 300);
    let items = json(up.shop, "GET /v1/items");
    let skus: Vec<&str> =
        items["data"].as_array().unwrap().iter().map(|it| it["sku"].as_str().unwrap()).collect();
    assert!(skus.len() == 8 && skus.contains(&"Coffee (demo)"), "{skus:?}");

    expect(0, kassa().current_dir(&dir).args(["verify", "--orders", "250"]));
    let sold = field(&done(console, "GET /ledger/today"), "sold");
    assert!(sold.split_once('.').is_none_or(|(_, cents)| cents.len() <= 2), "{sold}");

    let orders = json(up.shop, &format!("GET /v1/customers/{customer}/orders"));
    let order = &orders["data"][0];
    let [id, reference] = [&order["id"], &order["ref"]].map(|it| it.as_str().unwrap());
    for name in [reference, &format!("{id}?customer={customer}")] {
        let found = json(console, &format!("GET /lookup/order/{name}"));
        assert_eq!(
            [&found["order"]["id"], &found["order"]["total"]],
            [&order["id"], &order["total"]],
            "{found}"
        );
    }

    if find_program("curl").and(find_program("jq")).is_some() {
        follow_the_tour(&up);
        follow_the_tutorial(&up);
    }
    up.stop();
}

#[test]
fn with_tokens_the_printed_tour_works() {
    let Some(_curl) = find_program("curl") else { return };
    let dir = scratch();
    std::fs::create_dir(dir.path().join("my tokens")).unwrap();
    let config = "cluster.shards = 2\napi.tokens = \"my tokens\"";
    let up = start(dir.path(), config, ports_of_up() - 100, &["--pods=1"]);
    let lines = up.process.lines().into_iter().skip_while(|line| !line.starts_with("A tour")).skip(1);
    let tour: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let answers = paste(&up, &(tour.join("\n") + "\nkassa report\nkassa audit"));
    assert!(answers.contains(r#""total":"14.5","refunded":"7.25""#), "{answers}");
    up.stop();
}

#[test]
fn the_readme_kills_the_leader_of_a_cluster_of_its_own() {
    let _turn = heavy_turn();
    let dir = scratch();
    let up = Up::start(&dir.path().join("kassa-demo"), &[]);
    let (_, demo) = blocks(README).into_iter().find(|(_, block)| block.contains("kill -9")).unwrap();
    assert!(demo.contains("kassa-demo/pod-0/pid") && demo.contains(":8401"), "{demo}");
    let printed = paste(&up, &demo.replace(":8401", &format!(":{}", up.port + 1)));
    assert!(printed.contains("the books balance"), "{printed}");
    up.process.wait_line("pod 0 ended (signal 9)");
    self::demo(up.port + 99, 10);
    let (_, check) = blocks(README).into_iter().find(|(_, block)| block.contains("kassa verify")).unwrap();
    paste(&up, check.lines().next().unwrap());
    up.stop();
}

#[test]
fn the_demo_also_runs_on_a_cluster_without_v1() {
    let port = ports_of_up();
    let dir = scratch();
    let up =
        start(dir.path(), "cluster.shards = 2\ncheckout.commit = \"blocking\"", port - 100, &["--pods=1"]);
    demo(port + 99, 10);
    up.stop();
}
