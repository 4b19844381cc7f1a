//! `kassa import` into a running pod.

mod advice;
mod counted_at;
mod edits;
mod missing_columns;
mod moves;
mod nightly;
mod opening_stock;
mod preflight;
mod races;
mod random;
mod scopes;
mod shops;
mod stranded_units;
mod time_zones;
mod undo;

use crate::operators::FEW_SHARDS;
use jiff::Timestamp;
use kassa_testkit::{Plan, Process, ask, exchange, field, good, kassa, output, printed, put, scratch};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

struct Shop {
    _pods: Vec<Process>,
    plan: Plan,
    dir: tempfile::TempDir,
}

impl Shop {
    fn start() -> Self {
        let dir = scratch();
        let plan = Plan::new(dir.path(), 1, &[FEW_SHARDS]);
        Self { _pods: plan.start_all(), plan, dir }
    }

    fn port(&self) -> u16 {
        self.plan.http(0)
    }

    /// The exit code, the summary, and all other messages. Flags may follow the name, as in `opening --force-counts`.
    fn import_at(&self, port: u16, name: &str, text: &str) -> (i32, String, String) {
        self.write_file(text);
        self.import_file(port, name)
    }

    fn write_file(&self, text: impl AsRef<[u8]>) {
        self.write_file_at(text, Timestamp::now());
    }

    fn write_file_at(&self, text: impl AsRef<[u8]>, time: Timestamp) {
        let mut file = std::fs::File::create(self.dir.path().join("file.csv")).unwrap();
        file.write_all(text.as_ref()).unwrap();
        file.set_modified(time.try_into().unwrap()).unwrap();
    }

    /// Imports the file that was written last.
    fn import_file(&self, port: u16, name: &str) -> (i32, String, String) {
        let file = self.dir.path().join("file.csv");
        let mut words = name.split(" --");
        let mut command = kassa();
        command.arg("import").arg(file).args([
            "--id",
            words.next().unwrap(),
            "--url",
            &format!("127.0.0.1:{port}"),
        ]);
        let output = output(command.args(words.map(|flag| format!("--{flag}"))));
        let [summary, said] = [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
        // Whether progress is shown depends on the machine's load.
        let said = said.split_inclusive('\n').filter(|line| !line.ends_with(" %\n")).collect();
        (output.status.code().unwrap(), summary.trim_end().to_owned(), said)
    }

    /// Like [`Self::import_file`], but each of the import's writes waits for `before_write`, which gets its number from 0.
    fn import_file_meanwhile(
        &self,
        name: &str,
        mut before_write: impl FnMut(usize),
    ) -> (i32, String, String) {
        let (arrive, arrivals) = mpsc::channel();
        let pause = move || {
            let (go_on, wait) = mpsc::channel::<()>();
            let _ = arrive.send(go_on);
            // This returns once `go_on` is dropped.
            let _ = wait.recv();
        };
        let (port, _) = proxy_with(self.port(), pause, |_, _| None);
        std::thread::scope(move |scope| {
            let import = scope.spawn(move || self.import_file(port, name));
            let mut number = 0;
            while !import.is_finished() {
                if let Ok(_go_on) = arrivals.recv_timeout(Duration::from_millis(5)) {
                    before_write(number);
                    number += 1;
                }
            }
            import.join().unwrap()
        })
    }

    /// Gives the messages of an import that must end with this code and summary.
    #[track_caller]
    fn import(&self, name: &str, text: &str, code: i32, summary: &str) -> String {
        let ended = self.import_at(self.port(), name, text);
        assert_eq!((ended.0, ended.1.as_str()), (code, summary), "{}", ended.2);
        ended.2
    }

    /// Gives the messages of an import that must succeed.
    #[track_caller]
    fn accepts(&self, name: &str, text: &str) -> String {
        let (code, _, said) = self.import_at(self.port(), name, text);
        assert_eq!(code, 0, "{said}");
        said
    }

    #[track_caller]
    fn notes(&self, name: &str, text: &str, note: &str) {
        let said = self.accepts(name, text);
        assert!(said.contains(note), "{said}");
    }

    /// The import must report a row, and go on with the rest.
    #[track_caller]
    fn reports(&self, name: &str, text: &str, message: &str) {
        let (code, summary, said) = self.import_at(self.port(), name, text);
        assert!(code == 1 && summary.ends_with(" reported") && said.contains(message), "{summary}\n{said}");
    }

    #[track_caller]
    fn refuses(&self, name: &str, text: &str, message: &str) {
        let said = self.import(name, text, 1, "");
        assert!(said.contains(message) && said.contains("nothing was imported"), "{said}");
    }

    fn lacks(&self, sku: &str) -> bool {
        ask(self.port(), "GET", &format!("/v1/items/{sku}")).unwrap().0 == 404
    }

    fn get(&self, account: &str, name: &str) -> String {
        field(&good(self.port(), "GET", &format!("/v1/{account}")), name)
    }

    fn put(&self, path: &str, body: &str) {
        put(self.port(), path, body);
    }

    /// Holds units for a payment in euros, and gives the order's path.
    fn hold(&self, order: &str, sku: &str, location: &str, quantity: i64, ship: bool) -> String {
        let path = format!("customers/buyer/orders/{order}");
        let location = Some(location).filter(|it| !it.is_empty());
        let lines = json!([{"sku": sku, "quantity": quantity, "location": location}]);
        let body = json!({"lines": lines, "currency": "EUR", "payment": "external", "hold_seconds": 900, "ship": ship});
        self.put(&path, &body.to_string());
        path
    }

    fn commit(&self, order: &str, sku: &str, quantity: i64) {
        good(self.port(), "POST", &format!("/v1/{}/capture", self.hold(order, sku, "", quantity, true)));
    }

    /// An item's price and its units on hand.
    fn item(&self, sku: &str) -> [String; 2] {
        ["price", "on_hand"].map(|name| self.get(&format!("items/{sku}"), name))
    }

    fn export_csv(&self, what: &str) -> String {
        printed(&mut self.plan.operate(0, &["export", what])).1
    }

    /// The records of `kassa export`, in order, without their versions.
    fn export(&self, what: &str) -> Vec<Value> {
        let (_, text) = printed(&mut self.plan.operate(0, &["export", what, "--format", "jsonl"]));
        let mut records: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        records.iter_mut().for_each(|record| drop(record["version"].take()));
        records.sort_by_key(Value::to_string);
        records
    }
}

/// Sells one unit, and waits until the unit has left the stock: the answer to a capture waits for that.
fn sell(port: u16, order: &str, sku: &str) {
    let path = format!("customers/buyer/orders/{order}");
    let lines = format!(r#"[{{"sku": "{sku}", "quantity": 1}}]"#);
    put(port, &path, &format!(r#"{{"lines": {lines}, "payment": "external", "hold_seconds": 900}}"#));
    good(port, "POST", &format!("/v1/{path}/capture"));
}

#[test]
fn an_item_without_a_name_gets_one_and_only_the_flag_replaces_it() {
    let shop = Shop::start();
    let names = || ["MUG", "CUP"].map(|sku| shop.get(&format!("items/{sku}"), "name"));
    shop.accepts("opening", "sku,price,stock,name\nMUG,7,10,Mug\nCUP,3,5,\n");
    sell(shop.port(), "1", "MUG");
    shop.notes("opening", "sku,price,stock,name\nMUG,7,10,Beaker\nCUP,3,5,Cup\n", "keeps its other name");
    assert_eq!(names(), ["Mug", "Cup"]);
    shop.reports(
        "names --column=name=name",
        "sku,name\nMUG,Red mug\nCUP,\nPOT,Pot\n",
        "\"POT\" does not exist",
    );
    assert_eq!(names(), ["Red mug", "Cup"]);
    assert_eq!(shop.item("MUG"), ["7", "9"]);
}

#[test]
fn a_dry_run_with_a_cluster_shows_what_would_be_replaced() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock\nMUG,7,10\nCUP,3,5\n");
    let before = shop.export("entries");
    let file = "sku,price,stock\nMUG,8,9\nCUP,3,5\nPOT,1,1\n";
    let (code, printed, said) = shop.import_at(shop.port(), "spring --dry-run --print --force-counts", file);
    expect_test::expect![[r#"
        {"sku":"MUG","price":"8","stock":9,"replaces":{"price":"7","stock":10}}
        {"sku":"CUP","price":"3","stock":5,"replaces":{}}
        {"sku":"POT","price":"1","stock":1,"new":true}
    "#]]
    .assert_eq(&(printed + "\n"));
    assert!(
        code == 0 && said.contains("3 items: 1 new, 1 changed, 1 unchanged; nothing was imported"),
        "{said}"
    );
    let repeat =
        "1 item: 0 new, 0 changed, 1 unchanged; 1 count set before under this --id; nothing was imported";
    shop.import("opening --dry-run", "sku,price,stock\nMUG,7,10\n", 0, repeat);
    shop.refuses("spring --dry-run", "sku,price,stock\nmug,7,10\n", "but \"MUG\" does");
    assert_eq!(shop.export("entries"), before);
}

#[test]
fn a_rerun_with_one_corrected_row_leaves_the_other_rows_alone() {
    let shop = Shop::start();
    shop.import("opening", "sku,price,stock\nMUG,7.25,10\nCUP,3,5\nPOT,x,1\n", 1, "");
    assert!(shop.lacks("MUG"));
    let file = "sku,price,stock\nMUG,7.25,10\nCUP,3,5\n";
    shop.import("opening", file, 0, "2 items: 2 new, 0 changed, 0 unchanged");
    shop.put("items/MUG/adjustments/broken", r#"{"delta": -2, "reason": "dropped"}"#);
    shop.import(
        "opening",
        file,
        0,
        "2 items: 0 new, 0 changed, 2 unchanged; 2 counts set before under this --id",
    );

    let summary = "3 items: 1 new, 1 changed, 1 unchanged; 2 counts set before under this --id";
    shop.import("opening", "sku,price,stock\nMUG,7.25,10\nCUP,3.5,5\nPOT,9,1\n", 0, summary);
    assert_eq!(["MUG", "CUP", "POT"].map(|sku| shop.item(sku)), [["7.25", "8"], ["3.5", "5"], ["9", "1"]]);

    let recount = "sku,price,stock\nMUG,7.25,10\nCUP,4,6\n";
    shop.reports("opening", recount, "row 3: \"CUP\" has had another count under this --id");
    assert_eq!(shop.item("CUP"), ["4", "5"]);
    let recount = format!("recount --counted-at={}", shop.now());
    shop.import(&recount, "sku,price,stock\nCUP,4,6\n", 0, "1 item: 0 new, 1 changed, 0 unchanged");
    assert_eq!(shop.item("CUP"), ["4", "6"]);
}

#[test]
fn a_balance_opens_only_new_customers() {
    let shop = Shop::start();
    let (name, file) = ("old shop/1", "customer,balance\nann+a/b %,10.50\nbob,0\ncy,\n");
    shop.accepts(name, file);
    let ann = "customers/ann%2Ba%2Fb%20%25";
    let line = r#"{"sku": "POST", "quantity": 1, "unit_price": "4", "stock": false}"#;
    shop.put(&format!("{ann}/orders/1"), &format!(r#"{{"lines": [{line}], "payment": "wallet"}}"#));
    shop.put("customers/bob/adjustments/gift", r#"{"delta": "2", "reason": "gift"}"#);
    shop.import(name, file, 0, "3 customers: 0 new, 0 changed, 3 unchanged");

    let file = "customer,balance\nann+a/b %,11\ncy,5\ndee,1\n";
    shop.reports(name, file, "2 rows (2-3), such as row 2: \"ann+a/b %\" got 10.5 under this --id, not 11");
    shop.reports(name, "customer,balance\ncy,5\n", "\"cy\" exists with a balance of 0, not 5");
    shop.accepts("another", "customer,balance\ndee,1\n");
    let balances = [ann, "customers/bob", "customers/cy", "customers/dee"].map(|it| shop.get(it, "balance"));
    assert_eq!(balances, ["6.5", "2", "0", "1"]);
}

#[test]
fn an_export_of_one_cluster_fills_another() {
    let (first, second) = (Shop::start(), Shop::start());
    let odd = ["=1+1", "'quoted", "007", "\"a,\"\"b\"", "чай"].map(str::to_owned);
    // The ids of one request are far too long for one URI.
    let ids: Vec<String> = (0..130).map(|n| format!("{}{n}", "é".repeat(62))).chain(odd).collect();
    for (what, header, values) in
        [("items", "sku,price,stock", "0.125,3"), ("customers", "customer,balance", "1234.567")]
    {
        let rows: String = ids.iter().map(|id| format!("{id},{values}\n")).collect();
        let summary = format!("135 {what}: 135 new, 0 changed, 0 unchanged");
        first.import("a", &format!("{header}\n{rows}"), 0, &summary);
        second.import("b", &first.export_csv(what), 0, &summary);
        let copied = second.export(what);
        assert_eq!((copied.len(), copied), (135, first.export(what)));
    }
}

#[test]
fn text_stays_in_its_cell_where_semicolons_and_tabs_separate_too() {
    let shop = Shop::start();
    let file = "sku,price,stock,location\n\"a;=1\",5,3,\"b\"\";=2\"\n";
    shop.accepts("c;=3 --currency=EUR", file);
    for (id, reason) in ["d\t=4", "\0=5", "e\n=6"].iter().enumerate() {
        let body = json!({"delta": 1, "reason": reason});
        shop.put(&format!("items/a%3B%3D1/adjustments/{id}"), &body.to_string());
    }
    let entries = shop.export_csv("entries");
    for cell in ["\"a;=1\"", "\"c;=3@b\"\";=2\"", "\"d\t=4\"", "'\0=5", "\"e\n=6\""] {
        assert!(entries.contains(&format!(",{cell},")), "{cell:?} in {entries:?}");
    }
    for table in ["items", "prices", "locations"] {
        let (before, file) = (shop.export(table), shop.export_csv(table));
        assert!(file.contains("\n\"a;=1\","), "{file}");
        shop.accepts(&format!("{table} --force-counts"), &file);
        assert_eq!(shop.export(table), before);
    }
}

#[test]
fn a_file_may_have_only_prices_or_only_counts() {
    let shop = Shop::start();
    shop.accepts("opening", "sku,price,stock\nLAMP,5,3\nMUG,2,8\n");
    shop.accepts("prices", "sku,price\nLAMP,6\n");
    assert_eq!(shop.item("LAMP"), ["6", "3"]);

    shop.reports(
        "stocktake --force-counts",
        "sku,stock\nLAMP,7\nMUG,\nLMAP,1\n",
        "row 4: \"LMAP\" does not exist",
    );
    assert!(shop.lacks("LMAP"));
    assert_eq!([shop.item("LAMP"), shop.item("MUG")], [["6", "7"], ["2", "8"]]);

    sell(shop.port(), "1", "LAMP");
    let summary =
        "1 item: 0 new, 0 changed, 1 unchanged; 1 count set before under this --id; 1 bad row skipped";
    let said = shop.import("stocktake --skip-bad-rows", "sku,stock\nLAMP,7\nMUG,some\n", 1, summary);
    assert!(said.contains("skipped row 3, column \"stock\""), "{said}");
    shop.reports("old", "sku,on_hand,version\nLAMP,3,2\n", "has changed since the export");
    assert_eq!([shop.item("LAMP"), shop.item("MUG")], [["6", "6"], ["2", "8"]]);
}

#[test]
fn a_change_between_the_lookup_and_the_write_is_not_undone() {
    let shop = Shop::start();
    let pod = shop.port();
    shop.accepts("opening", "sku,price,stock\nLAMP,5,3\n");
    let file = shop.export_csv("items").replace("LAMP,5,3,0,0,3,", "LAMP,6,3,0,0,9,");
    let (port, _) = proxy_with(pod, move || sell(pod, "1", "LAMP"), |_, _| None);
    let (code, _, said) = shop.import_at(port, "prices", &file);
    assert!(code == 1 && said.contains("is left out"), "{said}");
    assert_eq!(shop.item("LAMP"), ["6", "2"]);

    let (port, _) = proxy_with(pod, move || put(pod, "items/LAMP", r#"{"price": "8"}"#), |_, _| None);
    let (code, _, said) = shop.import_at(port, "stocktake --force-counts", "sku,stock\nLAMP,7\n");
    assert_eq!((code, shop.item("LAMP")), (0, ["8", "7"].map(str::to_owned)), "{said}");
}

#[test]
fn an_item_that_is_created_during_the_import_keeps_its_other_prices_and_its_name() {
    let shop = Shop::start();
    let pod = shop.port();
    let create = move || put(pod, "items/MUG", r#"{"prices": {"GBP": "8"}, "name": "Red mug"}"#);
    let once = std::sync::Once::new();
    let (port, _) = proxy_with(pod, move || once.call_once(create), |_, _| None);
    let (code, summary, said) = shop.import_at(port, "a --currency=EUR", "sku,price,name\nMUG,9,Mug\n");
    assert_eq!((code, summary.as_str()), (0, "1 item: 0 new, 1 changed, 0 unchanged"), "{said}");
    assert_eq!(shop.listing("MUG")[0], json!({"EUR": "9", "GBP": "8"}));
    assert_eq!(shop.get("items/MUG", "name"), "Red mug");
}

#[test]
fn an_export_of_customers_neither_doubles_nor_refills_a_wallet() {
    let shop = Shop::start();
    shop.accepts("opening", "customer,balance\n0042,20.5\n");
    let file = shop.export_csv("customers");
    let said = shop.import("again", &file.replace("\n0042,", "\n42,"), 1, "");
    assert!(said.contains("\"42\" does not match its id_check, which is that of \"0042\""), "{said}");

    shop.put("customers/0042/adjustments/spent", r#"{"delta": "-20", "reason": "payout"}"#);
    shop.refuses("again --force-counts", &file, "No import changes a balance");
    shop.reports("again --overwrite", &file, "exists with a balance of 0.5");
    let customers = shop.export("customers");
    assert!(customers.len() == 1 && customers[0]["balance"] == "0.5", "{customers:?}");
}

#[test]
fn a_proxy_that_decodes_slashes_stops_the_import_before_any_write() {
    let shop = Shop::start();
    let decode = |line: &str| match line.split_once('?') {
        Some((path, query)) => format!("{}?{query}", path.replace("%2F", "/")),
        None => line.replace("%2F", "/"),
    };
    let (port, posts) = rewriting_proxy(shop.port(), decode, || {}, |_, _| None);
    let files = [
        ("a", "PIPE-1/2,3,5,"),
        ("a --dry-run", "PIPE-1/2,3,5,"),
        ("a/b", "PIPE,3,5,"),
        ("a", "PIPE,3,5,x/y"),
    ];
    for (name, row) in files {
        let (code, _, said) = shop.import_at(port, name, &format!("sku,price,stock,location\n{row}\n"));
        assert!(code == 3 && said.contains("%2F") && posts.lock().unwrap().is_empty(), "{said}");
    }
    for file in ["sku,price,stock\nPIPE,3,5\n", "sku,price\nPIPE-1/2,3\n"] {
        assert_eq!(shop.import_at(port, "a", file).0, 0);
    }
}

/// The idempotency keys under which each body was posted.
type Posts = Arc<Mutex<BTreeMap<Vec<u8>, Vec<String>>>>;

/// Stands before a pod, and lets it do each request. `spoil` may replace the answer to a POST. It is told how many different
/// bodies have arrived, and how often this one has.
fn proxy(pod: u16, spoil: fn(usize, usize) -> Option<&'static str>) -> (u16, Posts) {
    proxy_with(pod, || {}, spoil)
}

/// Also calls `before_post` before it passes a POST on.
fn proxy_with(
    pod: u16,
    before_post: impl Fn() + Send + 'static,
    spoil: fn(usize, usize) -> Option<&'static str>,
) -> (u16, Posts) {
    rewriting_proxy(pod, str::to_owned, before_post, spoil)
}

/// Also changes each request's first line by `rewrite`.
fn rewriting_proxy(
    pod: u16,
    rewrite: fn(&str) -> String,
    before_post: impl Fn() + Send + 'static,
    spoil: fn(usize, usize) -> Option<&'static str>,
) -> (u16, Posts) {
    let (listener, posts) = (TcpListener::bind("127.0.0.1:0").unwrap(), Posts::default());
    let ends = (listener.local_addr().unwrap().port(), posts.clone());
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = BufReader::new(stream.unwrap());
            let mut lines: Vec<String> =
                stream.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
            let header = |name| lines.iter().find_map(|line| line.strip_prefix(name)).map(str::to_owned);
            let (length, key) = (header("Content-Length: "), header("Idempotency-Key: "));
            let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
            if lines.is_empty() || stream.read_exact(&mut body).is_err() {
                continue;
            }
            lines[0] = rewrite(&lines[0]);
            if lines[0].starts_with("POST") {
                before_post();
            }
            lines.retain(|line| !line.starts_with("Content-Length"));
            let answer = exchange(pod, &(lines.join("\r\n") + "\r\n"), &body);
            let spoilt = key.and_then(|key| {
                let mut posts = posts.lock().unwrap();
                posts.entry(body.clone()).or_default().push(key);
                spoil(posts.len(), posts[&body].len())
            });
            // The command may have ended.
            let _ = stream.get_mut().write_all(spoilt.unwrap_or(&answer).as_bytes());
        }
    });
    ends
}

fn customers(count: usize) -> String {
    (0..count).fold("customer,balance\n".to_owned(), |file, n| file + &format!("c{n},5\n"))
}

#[test]
fn a_request_without_a_final_answer_is_repeated_under_its_key() {
    let shop = Shop::start();
    let (port, posts) = proxy(shop.port(), |_, attempt| {
        [
            "",
            "HTTP/1.1 502 \r\n\r\n",
            "HTTP/1.1 504 \r\n\r\n",
            "HTTP/1.1 429 \r\n\r\n",
            "HTTP/1.1 503 \r\n\r\n",
        ]
        .get(attempt - 1)
        .copied()
    });
    let (code, summary, said) = shop.import_at(port, "a", &customers(130));
    assert_eq!((code, summary.as_str()), (0, "130 customers: 130 new, 0 changed, 0 unchanged"), "{said}");
    let keys: Vec<Vec<String>> = posts.lock().unwrap().values().cloned().collect();
    assert!(keys.len() == 2 && keys[0][0] != keys[1][0], "{keys:?}");
    assert!(keys.iter().all(|keys| keys.len() >= 6 && keys.iter().all(|key| *key == keys[0])), "{keys:?}");
    assert!(shop.export("customers").iter().all(|customer| customer["balance"] == "5"));
}

#[test]
fn the_same_command_finishes_an_import_that_was_interrupted() {
    let shop = Shop::start();
    let (port, _) = proxy(shop.port(), |bodies, _| {
        (bodies > 1).then_some("HTTP/1.1 401 \r\n\r\n{\"detail\": \"revoked\"}")
    });
    // More rows than are ever in flight, so that some are not sent.
    let file = customers(1300);
    let (code, _, said) = shop.import_at(port, "a", &file);
    assert!(
        code == 3 && said.contains("KASSA_TOKEN") && said.contains("the same command finishes"),
        "{said}"
    );
    let (code, summary, said) = shop.import_at(shop.port(), "a", &file);
    assert!(
        code == 0 && !summary.contains(": 0 new") && !summary.ends_with(" 0 unchanged"),
        "{summary} {said}"
    );
    let customers = shop.export("customers");
    assert!(customers.len() == 1300 && customers.iter().all(|customer| customer["balance"] == "5"));
}
