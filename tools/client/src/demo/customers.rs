//! The simulated customers of the console's demo. They use a few items and wallets with readable ids, the same in every run.
//!
//! Customers buy through `/v1`, from a wallet or by card. An item is restocked, or a wallet topped up, only after a purchase was
//! refused for lack of units or credit. So the demo keeps showing some refusals, but never leaves the shop sold out for good.

use super::books::{Books, Entry, Sale};
use crate::Target;
use crate::http::{Reply, Request};
use crate::repeat::{Policy, Repeater};
use kassa_contract::money::Money;
use rand::seq::IndexedRandom;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// SKUs and prices. By the suffix "(demo)", [`crate::test_data`] tells the demo's items and customers from those of a real shop.
const CATALOGUE: [(&str, &str); 8] = [
    ("Apron (demo)", "14.95"),
    ("Candle (demo)", "3.45"),
    ("Coffee (demo)", "8.75"),
    ("Jam (demo)", "4.15"),
    ("Notebook (demo)", "5.99"),
    ("Pencil (demo)", "0.85"),
    ("Soap (demo)", "2.49"),
    ("Umbrella (demo)", "19.95"),
];
const CUSTOMERS: u32 = 20;
const DELIVERY_UNITS: u32 = 40;
const TOP_UP: &str = "250";
/// The duration of a hold. It is far longer than an injected fault, so that holds outlast faults.
const HOLD_SECONDS: u32 = 120;
/// The largest page that the feed gives.
const PAGE_EVENTS: usize = 1_000;

/// One run, from a press of "Start customers" until they stop.
pub struct Customers {
    targets: Vec<Target>,
    books: Mutex<Books>,
}

/// A reader of the feed.
pub struct Feed {
    repeater: Repeater,
    cursor: String,
}

#[derive(Deserialize)]
struct Page {
    data: Vec<Event>,
    cursor: String,
    has_more: bool,
}

#[derive(Deserialize)]
struct Event {
    data: Entry,
}

impl Customers {
    /// Creates the items and customers that are missing. Gives `None` if the cluster has no `/v1`.
    pub async fn open(targets: &[Target]) -> Result<Option<(Self, Feed)>, String> {
        let mut repeater = Repeater::new(targets, 0, Policy::STEADY);
        let now = repeater.ask(&Request::get("/v1/events?from=now&limit=1".to_owned())).await?;
        if matches!(now.field("code").as_str(), "upgrade_needed" | "not_supported") {
            return Ok(None);
        }
        let cursor = page(&now)?.cursor;
        let items = CATALOGUE.map(|(sku, price)| delivery(sku, price, "opening"));
        put_rows(&mut repeater, "/v1/items", items.into()).await?;
        let customers = (1..=CUSTOMERS).map(|number| top_up(&customer(number), "opening"));
        put_rows(&mut repeater, "/v1/customers", customers.collect()).await?;
        let books = Books::new(format!("{:06x}-", rand::random_range(0..1_u32 << 24)));
        Ok(Some((Self { targets: targets.to_vec(), books: Mutex::new(books) }, Feed { repeater, cursor })))
    }

    pub fn books(&self) -> MutexGuard<'_, Books> {
        self.books.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes `purchases` purchases one after the other, or fewer if the demo ends. Records each outcome, for the later
    /// comparison with the ledger.
    pub async fn serve(self: Arc<Self>, purchases: u32) {
        let mut repeater = Repeater::new(&self.targets, rand::random::<u16>().into(), Policy::STEADY);
        for _ in 0..purchases {
            let Some(id) = self.books().begin() else { return };
            let sale = draw_sale();
            let is_paid = buy(&mut repeater, &id, &sale).await;
            self.books().end(&id, is_paid.map(|is_paid| is_paid.then_some(&sale)));
        }
    }

    /// Reads the new ledger entries from the event feed, and has them compared with the answers that the customers got.
    ///
    /// # Errors
    /// If the feed refuses its reader. A cluster that does not answer is no error, since the next call asks again.
    pub async fn read(&self, feed: &mut Feed) -> Result<(), String> {
        loop {
            let request = Request::get(format!("/v1/events?limit={PAGE_EVENTS}&cursor={}", feed.cursor));
            let Ok(answer) = feed.repeater.ask(&request).await else { return Ok(()) };
            let Page { data, cursor, has_more } = page(&answer)?;
            feed.cursor = cursor;
            let mut books = self.books();
            data.iter().for_each(|event| books.record(&event.data));
            books.end_page(!has_more);
            // Stop after a page that is not full, even if `has_more` is set. The flag then only means that a shard did not
            // answer or has just written, and the next call reads on.
            if data.len() < PAGE_EVENTS {
                return Ok(());
            }
        }
    }
}

fn draw_sale() -> Sale {
    let items = CATALOGUE.sample(&mut rand::rng(), rand::random_range(1..=3));
    let line = |(sku, price)| (sku, Money::parse(price).expect("a price"), rand::random_range(1..=2));
    Sale {
        customer: customer(rand::random_range(1..=CUSTOMERS)),
        lines: items.copied().map(line).collect(),
        is_by_card: rand::random_ratio(1, 3),
    }
}

/// Places one order and finishes it. Gives whether the order is paid.
async fn buy(repeater: &mut Repeater, id: &str, sale: &Sale) -> Result<bool, String> {
    let order = format!("/v1/customers/{}/orders/{id}", sale.customer.replace(' ', "%20"));
    let line = |(sku, price, quantity): &(&str, Money, u64)| json!({"sku": sku, "quantity": quantity, "unit_price": price.to_string()});
    let body = json!({
        "lines": sale.lines.iter().map(line).collect::<Value>(),
        "payment": if sale.is_by_card { "external" } else { "wallet" },
        "hold_seconds": sale.is_by_card.then_some(HOLD_SECONDS),
    });
    let placed = send(repeater, "PUT", order.clone(), &body).await?;
    let last = match state_or_code(&placed).as_str() {
        "held" => {
            send(repeater, "POST", format!("{order}/capture"), &json!({"reference": format!("card-{id}")}))
                .await?
        }
        "out_of_stock" | "insufficient_credit" => {
            // Release the order's id to make the refusal final. Otherwise a copy of the request that a failover has delayed
            // could still place the order.
            let released = send(repeater, "POST", format!("{order}/release"), &json!({})).await?;
            // Add the stock or credit that was lacking. An error is ignored, since the next refused purchase tries again.
            let _ = replenish(repeater, id, sale, &placed.field("item_id")).await;
            released
        }
        _ => placed,
    };
    match state_or_code(&last).as_str() {
        "paid" | "order_paid" => Ok(true),
        "released" | "expired" | "order_expired" => Ok(false),
        _ => Err(format!("order {id}: {}", last.detail())),
    }
}

/// Adds stock to the item `sold_out`. If no item has sold out, the purchase lacked credit, so tops up the customer's wallet.
async fn replenish(repeater: &mut Repeater, id: &str, sale: &Sale, sold_out: &str) -> Result<(), String> {
    match CATALOGUE.into_iter().find(|(sku, _)| *sku == sold_out) {
        Some((sku, price)) => put_rows(repeater, "/v1/items", vec![delivery(sku, price, id)]).await,
        None => put_rows(repeater, "/v1/customers", vec![top_up(&sale.customer, id)]).await,
    }
}

fn customer(number: u32) -> String {
    format!("Customer {number} (demo)")
}

fn delivery(sku: &str, price: &str, id: &str) -> Value {
    json!({"sku": sku, "price": price, "adjustment": {"id": id, "delta": DELIVERY_UNITS, "reason": "delivery"}})
}

fn top_up(customer: &str, id: &str) -> Value {
    json!({"id": customer, "adjustment": {"id": id, "delta": TOP_UP, "reason": "top-up"}})
}

async fn put_rows(repeater: &mut Repeater, path: &str, rows: Vec<Value>) -> Result<(), String> {
    let answer = send(repeater, "POST", path.to_owned(), &json!({"rows": rows})).await?;
    let body: Value = serde_json::from_str(&answer.body).unwrap_or_default();
    match body["refused"][0]["problem"]["detail"].as_str() {
        Some(why) => Err(format!("POST {path} refused a row: {why}")),
        None if answer.status == 200 => Ok(()),
        None => Err(format!("POST {path} failed: {}", answer.detail())),
    }
}

/// Sends a request until its outcome is known. No idempotency key is needed, since every request of the demo has an id in
/// its path or body.
async fn send(
    repeater: &mut Repeater,
    method: &'static str,
    path: String,
    body: &Value,
) -> Result<Reply, String> {
    repeater.ask(&Request { method, path, key: None, body: Some(body.to_string()) }).await
}

/// The order's state, or the code of the refusal.
fn state_or_code(answer: &Reply) -> String {
    answer.field(if answer.status == 200 { "state" } else { "code" })
}

fn page(answer: &Reply) -> Result<Page, String> {
    let why = |error| if answer.status == 200 { format!("{error}") } else { answer.detail() };
    serde_json::from_str(&answer.body).map_err(|error| format!("the feed cannot be read: {}", why(error)))
}
