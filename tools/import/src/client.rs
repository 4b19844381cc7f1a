//! The HTTP requests of an import, sent over one connection to the cluster's `/v1` API.

use super::header::Kind;
use anyhow::{Context, anyhow, bail};
use kassa_client::Target;
use kassa_client::http::{Reply, Request};
use kassa_client::repeat::{self, Policy, REPEAT_FOR, Repeater};
use kassa_contract::money::Money;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

/// The pause before a repeat doubles, so that an import yields to customers when the cluster is overloaded.
const POLICY: Policy = Policy {
    repeats_status: |status| matches!(status, 429 | 502..=504),
    pause_min: Duration::from_millis(20),
    pause_max: Duration::from_secs(1),
};
/// The longest URI to send. Pods and nginx accept 8 KiB, but nginx also counts the rest of the request line.
const URI_BYTES_MAX: usize = 8000;
/// The most accounts that a pod lists on one page.
const PAGE_MAX: usize = 1000;
/// The sizes of the pages in which an item's newest entries are searched. The first page nearly always has the answer.
const ENTRY_PAGES: [usize; 3] = [10, 90, 900];
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

pub struct Client {
    repeater: Repeater,
    /// No other client or run has this prefix in its idempotency keys.
    key_prefix: String,
    writes: u64,
}

/// A row that the cluster has refused, with the reason.
pub struct Refusal {
    pub id: String,
    pub code: String,
    pub detail: String,
}

impl Refusal {
    fn new(id: String, problem: &Value) -> anyhow::Result<Self> {
        Ok(Self { id, code: text(&problem["code"])?, detail: text(&problem["detail"])? })
    }

    /// Whether the refusal concerns only the row's stock count, so that the rest of the row can be sent again without the count.
    pub fn is_of_count(&self) -> bool {
        matches!(self.code.as_str(), "id_reused" | "item_busy" | "count_below_held")
    }
}

/// An item or a customer, as the cluster has it.
pub struct Account {
    /// An item's price, or a customer's balance, in the unnamed currency, which applies when a request names no currency.
    pub amount: String,
    /// The prices or balances in named currencies, by their codes.
    pub amounts: BTreeMap<String, String>,
    /// Whether the item has no price in the unnamed currency. `amount` is then 0, and sending that as the price would make the
    /// item free.
    pub lacks_price: bool,
    /// The item's units at the unnamed location.
    pub on_hand: u64,
    pub locations: Vec<String>,
    pub version: u64,
}

impl Account {
    fn with_id(kind: Kind, found: &Value) -> anyhow::Result<(String, Self)> {
        let (id_field, amount_field) = match kind {
            Kind::Items => ("sku", "price"),
            Kind::Customers => ("id", "balance"),
        };
        Ok((text(&found[id_field])?, Self::new(found, amount_field)?))
    }

    /// Reads an account from the cluster's JSON. The fields for currencies and locations are optional, because a pod of release
    /// 0.2.0 does not send them.
    fn new(found: &Value, amount_field: &str) -> anyhow::Result<Self> {
        let entries = |field: &str| found[field].as_object().into_iter().flatten();
        let amounts = entries("prices").chain(entries("balances"));
        Ok(Self {
            amount: text(&found[amount_field])?,
            amounts: amounts
                .map(|(code, amount)| Ok((code.clone(), text(amount)?)))
                .collect::<anyhow::Result<_>>()?,
            lacks_price: found["has_price"] == false,
            on_hand: found["on_hand"].as_u64().unwrap_or_default(),
            locations: entries("locations").map(|(id, _)| id.clone()).collect(),
            version: found["version"].as_u64().context(NOT_KASSA)?,
        })
    }
}

pub struct Page {
    /// Each account with its id.
    pub accounts: Vec<(String, Account)>,
    /// `None` on the last page.
    pub cursor: Option<String>,
}

impl Client {
    pub fn new(targets: &[Target], number: usize) -> Self {
        let key_prefix = format!("import-{}-{number}", repeat::run_id());
        Self { repeater: Repeater::new(targets, number, POLICY), key_prefix, writes: 0 }
    }

    /// Posts rows in one bulk request, and returns the refused ones. All others have succeeded. `id_field` is the JSON
    /// field that has a row's id.
    pub async fn write(
        &mut self,
        path: &str,
        id_field: &str,
        rows: Vec<Value>,
    ) -> anyhow::Result<Vec<Refusal>> {
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        self.writes += 1;
        let key = format!("{}-{}", self.key_prefix, self.writes);
        let request = Request {
            body: Some(json!({ "rows": rows }).to_string()),
            ..Request::post(path.to_owned(), key)
        };
        let answer = parse(&self.ask(&request).await?)?;
        let (done, refused) = (list(&answer["done"])?, list(&answer["refused"])?);
        if done.len() + refused.len() != rows.len() {
            bail!("the cluster answered for {} of {} rows", done.len() + refused.len(), rows.len());
        }
        refused.iter().map(|row| Refusal::new(text(&row[id_field])?, &row["problem"])).collect()
    }

    /// Looks up at most 128 ids. Returns the accounts that exist, by id.
    pub async fn accounts(&mut self, kind: Kind, ids: &[&str]) -> anyhow::Result<HashMap<String, Account>> {
        self.look_up(kind, ids).await?.iter().map(|found| Account::with_id(kind, found)).collect()
    }

    /// Looks up at most 128 ids. Returns the JSON of the accounts that exist.
    pub async fn look_up(&mut self, kind: Kind, ids: &[&str]) -> anyhow::Result<Vec<Value>> {
        let path = path_of(kind);
        let mut queries: Vec<String> = Vec::new();
        for id in ids {
            let parameter = format!("id={}", utf8_percent_encode(id, ESCAPED));
            match queries.last_mut() {
                Some(query) if query.len() + parameter.len() < URI_BYTES_MAX => {
                    query.extend(["&", &parameter])
                }
                _ => queries.push(format!("{path}?{parameter}")),
            }
        }
        let mut accounts = Vec::new();
        for query in queries {
            let mut answer = parse(&self.ask(&Request::get(query)).await?)?;
            accounts.append(answer.get_mut("data").and_then(Value::as_array_mut).context(NOT_KASSA)?);
        }
        Ok(accounts)
    }

    /// Fetches a page of the list of all items or customers. `cursor` comes from the page before.
    pub async fn page(&mut self, kind: Kind, cursor: Option<&str>) -> anyhow::Result<Page> {
        let query = page_query(path_of(kind), PAGE_MAX, cursor);
        let answer = parse(&self.ask(&Request::get(query)).await?)?;
        let account = |found: &Value| Account::with_id(kind, found);
        Ok(Page {
            accounts: list(&answer["data"])?.iter().map(account).collect::<anyhow::Result<_>>()?,
            cursor: answer["cursor"].as_str().map(str::to_owned),
        })
    }

    /// Whether the cluster has reached level 3, which currencies and locations need.
    ///
    /// The shops' port does not report the cluster level, so this sends a query with `available_below`, which needs level 3 too.
    /// A cluster at a lower level answers 409, and a pod of release 0.2.0 answers 400.
    pub async fn has_level_3(&mut self) -> anyhow::Result<bool> {
        let answer = self.ask(&Request::get("/v1/items?available_below=1&limit=1".to_owned())).await?;
        if matches!(answer.status, 400 | 409) { Ok(false) } else { parse(&answer).map(|_| true) }
    }

    /// Fetches the amount by which the adjustment `id` changed an item's stock or a customer's balance. `None` if there
    /// is no such adjustment.
    pub async fn adjustment(
        &mut self,
        path: &str,
        account: &str,
        id: &str,
    ) -> anyhow::Result<Option<String>> {
        let answer = self.ask(&Request::get(adjustment_path(path, account, id))).await?;
        if answer.status == 404 {
            return Ok(None);
        }
        let entry = parse(&answer)?;
        text(&entry[if entry["currency"].is_null() { "delta" } else { "currency_delta" }]).map(Some)
    }

    /// Whether an item's empty unnamed location lost its last units by a sale or an adjustment, and not by a transfer.
    /// False if the item's newest entries show no units at that location.
    pub async fn has_run_out(&mut self, sku: &str) -> anyhow::Result<bool> {
        let Some(entry) = self.last_stock_change(sku).await? else { return Ok(false) };
        let Some(id) = entry["adjustment"].as_str() else { return Ok(true) };
        // An entry does not say whether it is part of a transfer. But a transfer's id leads to the receiving location's
        // entry, which has the opposite delta.
        let delta = self.adjustment(path_of(Kind::Items), sku, id).await?;
        Ok(delta.is_some_and(|delta| entry["delta"] == delta))
    }

    /// The newest entry within [`ENTRY_PAGES`] that changed the units on hand at an item's unnamed location.
    async fn last_stock_change(&mut self, sku: &str) -> anyhow::Result<Option<Value>> {
        let path = format!("{}/{}/entries", path_of(Kind::Items), utf8_percent_encode(sku, ESCAPED));
        let mut page = Value::Null;
        for limit in ENTRY_PAGES {
            let query = page_query(&path, limit, page["cursor"].as_str());
            page = parse(&self.ask(&Request::get(query)).await?)?;
            let change = list(&page["data"])?.iter().find(|entry| entry["delta"] != "0");
            if change.is_some() || page["has_more"] != true {
                return Ok(change.cloned());
            }
        }
        Ok(None)
    }

    /// Sends one adjustment. Returns the refusal, or `None` on success.
    pub async fn adjust(
        &mut self,
        path: &str,
        account: &str,
        id: &str,
        body: &Value,
    ) -> anyhow::Result<Option<Refusal>> {
        let path = adjustment_path(path, account, id);
        let answer =
            self.ask(&Request { method: "PUT", path, key: None, body: Some(body.to_string()) }).await?;
        if !matches!(answer.status, 400 | 404 | 409) {
            return parse(&answer).map(|_| None);
        }
        let problem = serde_json::from_str(&answer.body).ok().context(NOT_KASSA)?;
        Refusal::new(account.to_owned(), &problem).map(Some)
    }

    /// Repeats the same request, with the same idempotency key, until an answer is final.
    async fn ask(&mut self, request: &Request) -> anyhow::Result<Reply> {
        let answer = self.repeater.ask(request).await;
        answer
            .map_err(|why| anyhow!("the cluster has taken no request for {} s: {why}", REPEAT_FOR.as_secs()))
    }
}

pub const fn path_of(kind: Kind) -> &'static str {
    match kind {
        Kind::Items => "/v1/items",
        Kind::Customers => "/v1/customers",
    }
}

fn page_query(path: &str, limit: usize, cursor: Option<&str>) -> String {
    let cursor = cursor.map(|it| format!("&cursor={}", utf8_percent_encode(it, ESCAPED))).unwrap_or_default();
    format!("{path}?limit={limit}{cursor}")
}

fn adjustment_path(path: &str, account: &str, id: &str) -> String {
    let [account, id] = [account, id].map(|it| utf8_percent_encode(it, ESCAPED));
    format!("{path}/{account}/adjustments/{id}")
}

/// Whether an amount in the cluster's answer equals `amount`. The two are compared as text, because a balance may have
/// more digits than [`Money::parse`] accepts.
pub fn is_amount(answered: &str, amount: Money) -> bool {
    answered == amount.to_string()
}

const NOT_KASSA: &str = "the answer is not that of a kassa cluster; check --url";

fn parse(answer: &Reply) -> anyhow::Result<Value> {
    if answer.status != 200 {
        bail!("the cluster answered {}: {}", answer.status, answer.detail());
    }
    serde_json::from_str(&answer.body).ok().context(NOT_KASSA)
}

fn list(value: &Value) -> anyhow::Result<&Vec<Value>> {
    value.as_array().context(NOT_KASSA)
}

fn text(value: &Value) -> anyhow::Result<String> {
    value.as_str().map(str::to_owned).context(NOT_KASSA)
}
