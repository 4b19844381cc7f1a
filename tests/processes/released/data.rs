//! Each recorded data directory opens under `kassa up`, and gives the answers that its release gave. Then it is upgraded,
//! sells, and passes the audit.

use crate::finding::assert_upgrade_is_needed;
use crate::finding::export::{EXPORT, assert_same_as_export};
use crate::released::cluster::{Cluster, Request};
use crate::released::{purchases, readers};
use kassa_contract::money::Money;
use kassa_testkit::http::Response;
use kassa_testkit::released::{Recorded, recorded};
use kassa_testkit::{eventually_some, is_long_run, kassa, quiet_turn, read, scratch};
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Mutex;
use std::thread;

/// A cluster spends most of its start waiting, so several run at once.
const CLUSTERS_AT_ONCE: usize = 3;
/// Unless `LONG` is set, only the archives with these names are opened, of each release that has them.
const SAMPLE: [&str; 5] = ["/killed.", "/joint-killed.", "/checkpoints.", "/holds-open.", "/holds-due."];
/// These fields of an answer are for people, and may change.
pub const PROSE: [&str; 3] = ["msg", "detail", "title"];

#[test]
fn torture_takes_the_directory_of_a_released_torture_for_its_own() {
    for marker in recorded("torture/cluster.toml") {
        let data = marker.path.parent().unwrap();
        assert_eq!(kassa_maintenance::data::layout::for_test(data), data, "{}", marker.name);
    }
}

/// `ARCHIVE=502ec2a/killed` chooses the archives whose names contain that text.
#[test]
fn every_directory_opens_and_gives_its_answers() {
    let _turn = quiet_turn();
    let wanted = std::env::var("ARCHIVE").unwrap_or_default();
    let mut archives = recorded(".tar.gz");
    archives.retain(|archive| archive.name.contains(&wanted));
    if wanted.is_empty() && !is_long_run() {
        archives.retain(|archive| SAMPLE.iter().any(|name| archive.name.contains(name)));
    }
    assert!(!archives.is_empty(), "no archive has {wanted:?} in its name");

    let (queue, failed) = (Mutex::new(archives.iter()), Mutex::new(Vec::new()));
    let next = || queue.lock().unwrap().next();
    let work = || {
        while let Some(archive) = next() {
            // The name of the thread tells which archive a panic is about.
            let named = thread::Builder::new().name(archive.name.clone());
            if thread::scope(|scope| named.spawn_scoped(scope, || check(archive)).unwrap().join().is_err()) {
                failed.lock().unwrap().push(&archive.name);
            }
        }
    };
    thread::scope(|scope| (0..CLUSTERS_AT_ONCE).for_each(|_| drop(scope.spawn(work))));
    let failed = failed.into_inner().unwrap();
    assert!(failed.is_empty(), "these archives failed, each for the reason above: {failed:?}");
}

fn check(archive: &Recorded) {
    let unpacked = scratch();
    let directory = unpacked.path();
    kassa_testkit::released::unpack(&archive.path, directory);
    let [reads, repeats, books] =
        ["reads.tsv", "repeats.tsv", "books.tsv"].map(|name| rows(&directory.join(name)));
    let load = Load::read(&directory.join("load.tsv"));

    let cluster = Cluster::start(directory);
    cluster.expect(&reads, "after the start");
    let paid = cluster.paid_once_books_agree(&load, &books);
    let lost: Vec<_> = load.acknowledged.difference(&paid).collect();
    assert!(lost.is_empty(), "these checkouts were acknowledged, and are not paid: {lost:?}");

    cluster.expect(&repeats, "as a repeat");
    cluster.expect(&reads, "after the repeats");

    // Each client repeats its checkout. Whether or not the first one took effect, the order is then paid once.
    let checkout =
        |order| Request::new("POST", format!("/orders/checkout/{order}"), Some(format!("load-{order}")));
    for answer in cluster.ask_all(&load.sent.iter().map(checkout).collect::<Vec<_>>()) {
        assert_eq!(answer.status, 200, "{}", answer.body);
    }
    assert_eq!(cluster.paid_once_books_agree(&load, &books), load.sent);

    let has_purchases = directory.join("purchases").exists();
    if has_purchases {
        purchases::requests_get_their_answers(&cluster);
        purchases::outbox_drains_and_holds_end(&cluster);
        readers::saved_cursor_goes_on(&cluster);
    }
    let is_at_level_2 = archive.name.starts_with("d69fac1/");
    if has_purchases && is_at_level_2 {
        assert_upgrade_is_needed(cluster.up.port);
    }
    cluster.up.operate(&["upgrade", "--yes"]);
    if !read(&directory.join("kassa.toml")).contains("blocking") {
        cluster.sell_and_audit(*load.sent.first().unwrap());
    }
    if has_purchases {
        purchases::requests_get_their_answers(&cluster);
        readers::saved_cursor_goes_on(&cluster);
        assert_same_as_export(cluster.up.port, kassa().args(EXPORT).arg("--data").arg(&cluster.up.data));
        readers::webhooks_go_on(&cluster);
        if !is_at_level_2 {
            let is_at_level_3 = archive.name.starts_with("837e92ad/");
            purchases::old_orders_are_shipped_and_refunded(
                &cluster,
                if is_at_level_3 { "8.58" } else { "0" },
            );
        }
    }
}

/// A request, and what the release answered.
struct Row {
    request: Request,
    answer: Response,
}

fn rows(file: &Path) -> Vec<Row> {
    let row = |line: &str| {
        let [method, path, key, body, status] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("this is not a row: {line}")
        };
        Row {
            request: Request::new(method, path.to_owned(), (key != "-").then(|| key.to_owned())),
            answer: Response { status: status.parse().unwrap(), headers: Vec::new(), body: body.to_owned() },
        }
    };
    let rows: Vec<Row> = read(file).lines().map(row).collect();
    assert!(!rows.is_empty(), "{} is empty", file.display());
    rows
}

/// The fields of an answer, each as its text, so that no amount is rounded.
fn fields(body: &str) -> BTreeMap<&str, &str> {
    let fields: BTreeMap<&str, &RawValue> =
        serde_json::from_str(body).unwrap_or_else(|error| panic!("{error}: {body}"));
    fields.into_iter().map(|(name, value)| (name, value.get())).collect()
}

/// Whether today's answer says all that the released one said. It may say more.
fn says_the_same(released: &Response, today: &Response) -> bool {
    let found = fields(&today.body);
    let is_kept =
        |(name, value): (&str, &str)| found.get(name).is_some_and(|it| *it == value || PROSE.contains(&name));
    today.status == released.status && fields(&released.body).into_iter().all(is_kept)
}

/// The orders that were being checked out when the cluster ended.
struct Load {
    sent: BTreeSet<u32>,
    acknowledged: BTreeSet<u32>,
}

impl Load {
    fn read(file: &Path) -> Self {
        let text = read(file);
        let rows = text.lines().map(|line| line.split_once('\t').unwrap());
        let order = |(order, _): (&str, &str)| order.parse().unwrap();
        let acknowledged: BTreeSet<u32> =
            rows.clone().filter(|(_, status)| *status == "200").map(order).collect();
        assert!(!acknowledged.is_empty(), "no checkout was acknowledged");
        Self { sent: rows.map(order).collect(), acknowledged }
    }
}

#[derive(Deserialize)]
struct Order {
    paid: bool,
    user_id: String,
    items: Vec<(String, u64)>,
    total_cost: Box<RawValue>,
}

/// The credit of each user and the units of each item, by id.
#[derive(Debug, Default, PartialEq)]
struct Books {
    credit: BTreeMap<String, Money>,
    stock: BTreeMap<String, u64>,
}

impl Books {
    fn of<'a>(answers: impl IntoIterator<Item = &'a Response>) -> Self {
        let mut books = Self::default();
        for answer in answers {
            assert_eq!(answer.status, 200, "{}", answer.body);
            let fields = fields(&answer.body);
            let id = |name| fields[name].trim_matches('"').to_owned();
            if let Some(credit) = fields.get("credit") {
                books.credit.insert(id("user_id"), Money::parse(credit).unwrap());
            } else {
                books.stock.insert(id("item_id"), fields["stock"].parse().unwrap());
            }
        }
        books
    }

    /// Gives back what a paid order took.
    fn undo(&mut self, order: &Order) {
        let credit = self.credit.get_mut(&order.user_id).unwrap();
        *credit = credit.checked_add(Money::parse(order.total_cost.get()).unwrap()).unwrap();
        for (item, units) in &order.items {
            *self.stock.get_mut(item).unwrap() += units;
        }
    }
}

impl Cluster<'_> {
    /// Cancels a paid order and buys it again. Its user's statement must lead from the old balance to the same again.
    fn sell_and_audit(&self, order: u32) {
        let Order { user_id: user, items, .. } = self.ask("GET", format!("/orders/find/{order}"));
        let before: Value = self.ask("GET", format!("/v1/customers/{user}"));
        for (item, units) in items {
            self.ask::<Value>("POST", format!("/stock/add/{item}/{units}"));
        }
        self.ask::<Value>("POST", format!("/payment/cancel/{user}/{order}"));
        self.ask::<Value>("POST", format!("/orders/checkout/{order}"));
        let statement: Value = self.ask("GET", format!("/v1/customers/{user}/entries"));
        let entries = statement["data"].as_array().unwrap();
        assert!(entries[..2].iter().map(|it| &it["kind"]).eq(["cart.paid", "cart.cancelled"]), "{statement}");
        assert_eq!([&entries[0]["balance"], &entries[2]["balance"]], [&before["balance"]; 2]);
        assert_eq!(entries.last().unwrap()["kind"], "customer.opened");
        self.up.operate(&["audit"]);
    }

    fn ask_again(&self, rows: &[Row]) -> Vec<Response> {
        self.ask_all(&rows.iter().map(|row| row.request.clone()).collect::<Vec<_>>())
    }

    fn expect(&self, rows: &[Row], when: &str) {
        for (Row { request, answer }, today) in rows.iter().zip(self.ask_again(rows)) {
            assert!(
                says_the_same(answer, &today),
                "{request:?} {when}:\nreleased {answer:?}\ntoday    {today:?}"
            );
        }
    }

    /// The orders of the load that are paid. Waits until these explain all credit and units that are gone since `before`
    /// the load: a cluster that was killed first has to settle the checkouts that were in flight.
    fn paid_once_books_agree(&self, load: &Load, before: &[Row]) -> BTreeSet<u32> {
        let expected = Books::of(before.iter().map(|row| &row.answer));
        let find = |order| Request::new("GET", format!("/orders/find/{order}"), None);
        let finds: Vec<Request> = load.sent.iter().map(find).collect();
        eventually_some("the books agree", || {
            let mut books = Books::of(&self.ask_again(before));
            let mut paid = BTreeSet::new();
            for (number, answer) in load.sent.iter().zip(self.ask_all(&finds)) {
                let order: Order =
                    serde_json::from_str(&answer.body).unwrap_or_else(|_| panic!("{answer:?}"));
                if order.paid {
                    books.undo(&order);
                    paid.insert(*number);
                }
            }
            if books == expected { Ok(paid) } else { Err(format!("{books:?} instead of {expected:?}")) }
        })
    }
}
