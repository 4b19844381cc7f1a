//! `kassa verify`: the consistency test in the box.
//!
//! It loads users, items and orders through the API, too little stock and credit for all of them, checks
//! the orders out at once, some of them twice, and then compares three books: what was loaded, what
//! clients were told, and what the stores hold. "In the logs" is what clients were told; "in the
//! database" what the stores hold.

mod books;
mod progress;

use crate::crowd::{self, Ask, Caller, fields};
use crate::http::{Kept, Target};
use crate::{place, wire};
use anyhow::Context;
use books::{Books, Item, Order, User, sum};
use clap::Args;
use kassa_client::http::json_field;
use kassa_contract::money::Money;
use kassa_contract::request::{Op, Outcome, Refusal};
use kassa_histories::findings::{Wrong, by_book};
use kassa_terminal::exit::say;
use kassa_terminal::fail::Exit;
use kassa_terminal::print;
use progress::Progress;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// Disagreements that are listed one by one.
const SHOWN_MAX: usize = 20;
/// Units that a pod had set aside when it died come back once the others have agreed what became of them:
/// seconds after one of them asks. What is missing for longer is lost.
const SET_ASIDE_MAX: Duration = Duration::from_secs(15);
/// A partition ends within this time, and the replicas have compared their orders.
const SPREAD_MAX: Duration = Duration::from_secs(30);
const READ_AGAIN_AFTER: Duration = Duration::from_millis(100);
/// In whole cents, because the sales stay in the cluster's books and add to the sums of the day.
const PRICES: [&str; 5] = ["7.25", "0.1", "3", "7.29", "12.01"];
/// Among them long decimals, as a client gets from a random float.
const LONG_PRICES: [&str; 5] = ["7.25", "0.1", "3", "7.289374982374123", "12.000000000000000001"];

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa verify --url http://127.0.0.1:7900 --orders 5000

The test's sales stay in the books, so it refuses a cluster that has items or customers of a shop, unless KASSA_ALLOW_TEST_DATA=true.
All four counts must be 0, or the exit code is 1. They stay 0 if you kill the leading pod during the checkouts:
  kill -9 $(cat kassa-data/pod-0/pid)
Next: `kassa bench` measures the speed, and `kassa status` shows which pod leads.")]
pub struct VerifyArgs {
    /// Where the cluster is; may be given several times [default: the one in ./kassa-data, else port 8000]
    #[arg(long, value_name = "URL")]
    pub url: Vec<String>,
    /// Find the cluster by the data directory of its `kassa up`
    #[arg(long, value_name = "DIR", conflicts_with = "url")]
    pub data: Option<PathBuf>,
    /// How many orders are checked out
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub orders: u32,
    /// How many clients at once
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..=4096))]
    pub clients: u16,
    /// The seed of the random orders, to repeat a run
    #[arg(long)]
    pub seed: Option<u64>,
    /// Pods may be cut off from each other meanwhile, for up to 10 s
    ///
    /// Carts stay writable on such a pod. So the others may learn of an order late, a checkout may miss an item that was added,
    /// and the pod may show a paid order as open. Money and stock must still agree with each receipt.
    #[arg(long)]
    pub partitions: bool,
    /// Use prices with up to 18 digits after the point, in place of whole cents; the sums of the day then have such digits too
    #[arg(long)]
    pub long_prices: bool,
}

/// Runs the test and prints its lines.
///
/// # Errors
/// Where the cluster cannot be asked.
pub fn run(args: &VerifyArgs) -> anyhow::Result<Exit> {
    let targets = place::shop(&args.url, args.data.as_deref())?;
    let runtime = kassa_client::runtime()?;
    let report = runtime.block_on(verify_with(targets, args, Progress::visible()))?;
    for (what, count) in report.lines() {
        print::line(&format!("verify - {what}: {count}"));
    }
    print::line(&format!("verify - {}", report.checked));
    for wrong in report.wrong.iter().take(SHOWN_MAX) {
        say(&wrong.text);
    }
    Ok(if report.wrong.is_empty() { Exit::Done } else { Exit::Wrong })
}

/// What was found.
#[derive(Debug)]
pub struct Report {
    pub wrong: Vec<Wrong>,
    /// What was checked, in one line.
    pub checked: String,
}

impl Report {
    /// The four lines that every verification ends with.
    #[must_use]
    pub fn lines(&self) -> [(&'static str, usize); 4] {
        by_book(self.wrong.iter().map(|wrong| wrong.book))
    }
}

/// Runs the test.
///
/// # Errors
/// Where the cluster cannot be asked.
pub async fn verify(targets: Vec<Target>, args: &VerifyArgs) -> anyhow::Result<Report> {
    verify_with(targets, args, Progress::hidden()).await
}

async fn verify_with(targets: Vec<Target>, args: &VerifyArgs, progress: Progress) -> anyhow::Result<Report> {
    crowd::reach_test_cluster(&targets).await?;
    let run = crowd::run_word();
    let seed = args.seed.unwrap_or_else(|| xxhash_rust::xxh3::xxh3_64(run.as_bytes()));
    let clients = usize::from(args.clients);
    let books = make_up(args.orders as usize, seed, if args.long_prices { LONG_PRICES } else { PRICES });
    let mut shop = Shop { targets, clients, partitions: args.partitions, run, keys: 0, books, progress };
    let started = Instant::now();
    shop.load().await?;
    shop.check_out().await;
    let told_at = Instant::now();
    let Books { items, users, orders } = &shop.books;
    shop.progress.begin("reading the results", items.len() + users.len() + orders.len());
    shop.read().await?;
    while shop.may_settle(told_at.elapsed()) {
        tokio::time::sleep(READ_AGAIN_AFTER).await;
        shop.read().await?;
    }
    let Books { items, users, orders } = &shop.books;
    let refused = |is_like: fn(&Refusal) -> bool| {
        let is_it =
            |told: &Result<Outcome, String>| matches!(told, Ok(Outcome::Refused(why)) if is_like(why));
        orders.iter().filter(|order| order.told.first().is_some_and(is_it)).count()
    };
    let checked = format!(
        "checked {} items, {} users and {} orders: {} checkouts went through, {} were out of stock, {} lacked credit ({:.1} s)",
        items.len(),
        users.len(),
        orders.len(),
        orders.iter().filter(|order| order.is_told_paid()).count(),
        refused(|why| matches!(why, Refusal::OutOfStock(_))),
        refused(|why| matches!(why, Refusal::InsufficientCredit)),
        started.elapsed().as_secs_f64()
    );
    Ok(Report { wrong: shop.books.judge().wrong, checked })
}

/// A shop in which half of the items are scarce and a quarter of the users poor: there is stock for two fifths of what
/// is wanted of every second item, and for all of the rest; likewise credit for half of what every fourth user orders.
fn make_up(orders: usize, seed: u64, prices: [&str; 5]) -> Books {
    let mut random = StdRng::seed_from_u64(seed);
    let mut books = Books::default();
    for price in prices.into_iter().cycle().take((orders / 50).clamp(2, 1000)) {
        let price = Money::parse(price).expect("a price of ours");
        books.items.push(Item { price, ..Item::default() });
    }
    books.users.resize((orders / 5).clamp(4, 10_000), User::default());
    for _ in 0..orders {
        let user = random.random_range(0..books.users.len());
        let mut lines: Vec<(usize, u64)> = Vec::new();
        for _ in 0..random.random_range(1..=3) {
            let item = random.random_range(0..books.items.len());
            if lines.iter().all(|&(other, _)| other != item) {
                lines.push((item, random.random_range(1..=3)));
            }
        }
        lines.iter().for_each(|&(item, units)| books.items[item].had += units);
        let order = Order { user, lines, ..Order::default() };
        books.users[user].had = sum(books.users[user].had, books.total(&order));
        books.orders.push(order);
    }
    books.items.iter_mut().step_by(2).for_each(|item| item.had = item.had * 2 / 5);
    for user in books.users.iter_mut().step_by(4) {
        // Half of the bill in whole units of money is near enough to a half.
        let whole: u32 =
            user.had.to_string().split('.').next().unwrap_or_default().parse().unwrap_or(u32::MAX);
        user.had = Money::whole(whole / 2);
    }
    books
}

/// The shop of one run, and those who ask for it.
struct Shop {
    targets: Vec<Target>,
    clients: usize,
    partitions: bool,
    run: String,
    keys: usize,
    books: Books,
    progress: Progress,
}

impl Shop {
    fn post(&mut self, path: String) -> Ask {
        self.keys += 1;
        Ask::post(path, crowd::key(&self.run, self.keys))
    }

    async fn posts(&mut self, paths: Vec<String>) -> anyhow::Result<Vec<String>> {
        let asks = paths.into_iter().map(|path| self.post(path)).collect();
        self.all_good(asks).await
    }

    /// With partitions, it waits for orders that only another pod knows so far.
    async fn all_good(&self, asks: Vec<Ask>) -> anyhow::Result<Vec<String>> {
        let mut told =
            crowd::ask_all(&self.targets, self.clients, asks.clone(), |_| self.progress.advance()).await;
        let began = Instant::now();
        let is_late = |answer: &Kept| json_field(&answer.body, "code").as_deref() == Some("order_not_found");
        for (told, ask) in told.iter_mut().zip(&asks) {
            while self.partitions && told.as_ref().is_ok_and(is_late) && began.elapsed() < SPREAD_MAX {
                tokio::time::sleep(READ_AGAIN_AFTER).await;
                *told = Caller::new(&self.targets, 0).know(ask).await;
            }
        }
        told.into_iter().zip(&asks).map(|(told, ask)| crowd::good(ask, told)).collect()
    }

    /// Whether the books disagree in a way that passes by itself.
    fn may_settle(&self, waited: Duration) -> bool {
        let is_stale = self.books.orders.iter().any(|order| order.is_told_paid() && !order.is_paid);
        self.partitions && is_stale && waited < SPREAD_MAX
            || self.books.judge().is_set_aside && waited < SET_ASIDE_MAX
    }

    async fn load(&mut self) -> anyhow::Result<()> {
        let Books { items, users, orders } = &self.books;
        let lines: usize = orders.iter().map(|order| order.lines.len()).sum();
        // An item or a user takes two requests: one creates it, and one adds its stock or credit.
        self.progress.begin("loading test data", 2 * (items.len() + users.len()) + orders.len() + lines);
        let paths =
            self.books.items.iter().map(|item| format!("/stock/item/create/{}", item.price)).collect();
        let ids = fields(&self.posts(paths).await?, "item_id")?;
        self.books.items.iter_mut().zip(ids).for_each(|(item, id)| item.id = id);
        let paths = vec!["/payment/create_user".to_owned(); self.books.users.len()];
        let ids = fields(&self.posts(paths).await?, "user_id")?;
        self.books.users.iter_mut().zip(ids).for_each(|(user, id)| user.id = id);
        let Books { items, users, orders } = &self.books;
        let stock = items.iter().map(|item| format!("/stock/add/{}/{}", item.id, item.had));
        let funds = users.iter().map(|user| format!("/payment/add_funds/{}/{}", user.id, user.had));
        let made = orders.iter().map(|order| format!("/orders/create/{}", users[order.user].id)).collect();
        let paths = stock.chain(funds).collect();
        self.posts(paths).await?;
        let ids = fields(&self.posts(made).await?, "order_id")?;
        self.books.orders.iter_mut().zip(ids).for_each(|(order, id)| order.id = id);
        let mut paths = Vec::new();
        for order in &self.books.orders {
            for &(item, units) in &order.lines {
                paths.push(format!("/orders/addItem/{}/{}/{units}", order.id, self.books.items[item].id));
            }
        }
        self.posts(paths).await?;
        Ok(())
    }

    /// Every order at once, one in ten of them by two clients.
    async fn check_out(&mut self) {
        let twice = |no: usize| if no.is_multiple_of(10) { 2 } else { 1 };
        let whose: Vec<usize> =
            (0..self.books.orders.len()).flat_map(|no| std::iter::repeat_n(no, twice(no))).collect();
        let paths: Vec<String> =
            whose.iter().map(|&no| format!("/orders/checkout/{}", self.books.orders[no].id)).collect();
        let asks = paths.into_iter().map(|path| self.post(path)).collect();
        self.progress.begin("checking out", whose.len());
        let told = crowd::ask_all(&self.targets, self.clients, asks, |_| self.progress.advance()).await;
        for (told, no) in told.into_iter().zip(whose) {
            let order = &mut self.books.orders[no];
            let op = Op::Checkout(order.id.as_str().into());
            order.told.push(told.and_then(|answer| wire::outcome(&op, answer.status, &answer.body)));
        }
    }

    async fn read(&mut self) -> anyhow::Result<()> {
        let Books { items, users, orders } = &self.books;
        let asks = items.iter().map(|item| Ask::get(format!("/stock/find/{}", item.id)));
        let asks = asks.chain(users.iter().map(|user| Ask::get(format!("/payment/find_user/{}", user.id))));
        let asks = asks.chain(orders.iter().map(|order| Ask::get(format!("/orders/find/{}", order.id))));
        let bodies = self.all_good(asks.collect()).await?;
        let Books { items, users, orders } = &mut self.books;
        let (stock, rest) = bodies.split_at(items.len());
        let (credit, views) = rest.split_at(users.len());
        for (item, stock) in items.iter_mut().zip(fields(stock, "stock")?) {
            item.has = stock.parse()?;
        }
        for (user, credit) in users.iter_mut().zip(fields(credit, "credit")?) {
            user.has = Money::parse(&credit)?;
        }
        for (order, body) in orders.iter_mut().zip(views) {
            order.is_paid = json_field(body, "paid").with_context(|| format!("no paid: {body}"))? == "true";
            if self.partitions && order.is_paid {
                let charged = wire::view(body).with_context(|| format!("no order: {body}"))?.items;
                order.lines.retain(|&(item, _)| charged.iter().any(|(id, _)| id.as_str() == items[item].id));
            }
        }
        Ok(())
    }
}
