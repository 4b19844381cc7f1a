//! The HTTP requests of an import, to the cluster's `/v1` API.

use crate::account::Account;
use crate::entry::StockEntry;
use crate::row::Kind;
use crate::write::Write;
use anyhow::{Context, anyhow, bail};
use jiff::Timestamp;
use kassa_client::Target;
use kassa_client::http::{Reply, Request};
use kassa_client::repeat::{self, Policy, REPEAT_FOR, Repeater};
use kassa_contract::level::Level;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::time::Duration;

/// The pause before a repeat doubles, so that an import yields to customers when the cluster is overloaded.
const POLICY: Policy = Policy {
    repeats_status: |status| matches!(status, 429 | 502..=504),
    pause_min: Duration::from_millis(20),
    pause_max: Duration::from_secs(1),
};
/// The longest URI to send. Pods and nginx accept 8 KiB, but nginx also counts the rest of the request line.
const URI_BYTES_MAX: usize = 8000;
/// The most elements that a pod lists on one page.
const PAGE_MAX: usize = 1000;
/// The first page of a statement, which nearly always has the entry that is looked for.
const FIRST_ENTRIES: usize = 10;
/// One request reads the feed of at most 512 shards, and a cluster may have 2,048.
const FEED_PARTS: usize = 4;
const DECODED: &str = "a proxy does not pass %2F in a path on as it is, so ids with a slash cannot be looked up; make the \
                       proxy pass $request_uri on, as under \"Behind a proxy\" in docs/office.md, or give --url without that proxy";
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// Opens a connection for each request that is in flight at the same time.
pub struct Client {
    targets: Vec<Target>,
    idle: RefCell<Vec<Repeater>>,
    /// No other run has this prefix in its idempotency keys.
    key_prefix: String,
    requests: Cell<usize>,
}

/// Why the cluster has refused a row.
#[derive(Debug, Deserialize)]
pub struct Refusal {
    pub code: Code,
    pub detail: String,
}

/// The refusals that an import tells apart.
#[derive(Debug, PartialEq, Eq, Deserialize, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Code {
    VersionMismatch,
    IdReused,
    CountBelowHeld,
    TooManyLocations,
    TooManyCurrencies,
    OutOfStock,
    ItemBusy,
    #[serde(untagged)]
    #[strum(transparent)]
    Other(String),
}

#[derive(Deserialize)]
pub struct Page<T> {
    pub data: Vec<T>,
    /// `None` on the last page.
    pub cursor: Option<String>,
    truncated: bool,
}

#[derive(Deserialize)]
struct Written {
    done: Vec<DoneRow>,
    refused: Vec<RefusedRow>,
}

#[derive(Deserialize)]
struct DoneRow {
    #[serde(alias = "sku")]
    id: String,
}

#[derive(Deserialize)]
struct RefusedRow {
    #[serde(alias = "sku")]
    id: String,
    problem: Refusal,
}

impl Client {
    pub fn new(targets: Vec<Target>) -> Self {
        let key_prefix = format!("import-{}", repeat::run_id());
        Self { targets, idle: RefCell::default(), key_prefix, requests: Cell::new(0) }
    }

    /// Posts up to 128 rows. Returns for each id whether its row was done.
    pub async fn write(
        &self,
        kind: Kind,
        rows: &[Write<'_>],
    ) -> anyhow::Result<HashMap<String, Result<(), Refusal>>> {
        let key = format!("{}-{}", self.key_prefix, self.requests.get());
        let body = Some(serde_json::to_string(&HashMap::from([("rows", rows)]))?);
        let written: Written =
            parse(&self.ask(Request { body, ..Request::post(format!("/v1/{kind}s"), key) }).await?)?;
        let refused = written.refused.into_iter().map(|row| (row.id, Err(row.problem)));
        Ok(written.done.into_iter().map(|row| (row.id, Ok(()))).chain(refused).collect())
    }

    /// Looks up 128 ids at most. Returns the accounts that exist, by id.
    pub async fn accounts(
        &self,
        kind: Kind,
        ids: impl Iterator<Item = &str>,
    ) -> anyhow::Result<HashMap<String, Account>> {
        let mut queries: Vec<String> = Vec::new();
        for parameter in ids.map(|id| format!("id={}", encode(id))) {
            match queries.last_mut() {
                Some(last) if last.len() + parameter.len() < URI_BYTES_MAX => last.extend(["&", &parameter]),
                _ => queries.push(format!("/v1/{kind}s?{parameter}")),
            }
        }
        let mut accounts = HashMap::new();
        for query in queries {
            let page: Page<Account> = parse(&self.ask(Request::get(query)).await?)?;
            accounts.extend(page.data.into_iter().map(|account| (account.id.clone(), account)));
        }
        Ok(accounts)
    }

    /// The entry of an account's adjustment. `None` if there is no such adjustment.
    pub async fn adjustment<Entry: DeserializeOwned>(
        &self,
        kind: Kind,
        account: &str,
        id: &str,
    ) -> anyhow::Result<Option<Entry>> {
        let path = format!("/v1/{kind}s/{}/adjustments/{}", encode(account), encode(id));
        let answer = self.ask(Request::get(path)).await?;
        if is_not_found(&answer) { Ok(None) } else { parse(&answer).map(Some) }
    }

    /// Calls `each` with the entries of an item's location, newest first, until it returns `false`.
    pub async fn each_entry(
        &self,
        sku: &str,
        location: Option<&str>,
        mut each: impl FnMut(StockEntry) -> bool,
    ) -> anyhow::Result<()> {
        let location = location.map(|it| format!("location={}&", encode(it))).unwrap_or_default();
        let path = format!("/v1/items/{}/entries?{location}", encode(sku));
        let mut limit = FIRST_ENTRIES;
        let mut cursor = None;
        loop {
            let page = self.page(&path, limit, cursor.as_deref()).await?;
            for entry in page.data {
                if !each(entry) {
                    return Ok(());
                }
            }
            limit = PAGE_MAX.min(10 * limit);
            cursor = page.cursor;
            if cursor.is_none() {
                return Ok(());
            }
        }
    }

    /// Lists all items, or all customers.
    pub async fn each_account(&self, kind: Kind, mut each: impl FnMut(Account)) -> anyhow::Result<()> {
        let list = format!("/v1/{kind}s?");
        let mut cursor = None;
        loop {
            let page = self.page::<Account>(&list, PAGE_MAX, cursor.as_deref()).await?;
            page.data.into_iter().for_each(&mut each);
            cursor = page.cursor;
            if cursor.is_none() {
                return Ok(());
            }
        }
    }

    /// Whether entries from this time on were trimmed from the ledger.
    pub async fn is_trimmed(&self, time: Timestamp) -> anyhow::Result<bool> {
        for part in 0..FEED_PARTS {
            let path = format!("/v1/events?from={time}&part={part}/{FEED_PARTS}&");
            if self.page::<IgnoredAny>(&path, 1, None).await?.truncated {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The cluster's level, as far as it matters to an import. The shops' port tells it only by refusing newer queries.
    pub async fn level(&self) -> anyhow::Result<Level> {
        for (level, query) in
            [(Level::CORRECTIONS, "orders?order=oldest"), (Level::COMMERCE, "items?available_below=1")]
        {
            let answer = self.ask(Request::get(format!("/v1/{query}&limit=1"))).await?;
            if answer.status != 409 {
                return parse(&answer).map(|IgnoredAny| level);
            }
        }
        Ok(Level::LEDGER)
    }

    /// A page of a list. `cursor` comes from the page before, and `path` ends in `?` or `&`.
    pub async fn page<T: DeserializeOwned>(
        &self,
        path: &str,
        limit: usize,
        cursor: Option<&str>,
    ) -> anyhow::Result<Page<T>> {
        let cursor = cursor.map(|it| format!("&cursor={}", encode(it))).unwrap_or_default();
        parse(&self.ask(Request::get(format!("{path}limit={limit}{cursor}"))).await?)
    }

    /// Repeats the same request, with the same idempotency key, until an answer is final.
    async fn ask(&self, request: Request) -> anyhow::Result<Reply> {
        let number = self.requests.replace(self.requests.get() + 1);
        let mut repeater =
            self.idle.borrow_mut().pop().unwrap_or_else(|| Repeater::new(&self.targets, number, POLICY));
        let answer = repeater.ask(&request).await;
        self.idle.borrow_mut().push(repeater);
        let wait = REPEAT_FOR.as_secs();
        let answer = answer.map_err(|why| anyhow!("the cluster has taken no request for {wait} s: {why}"))?;
        let has_slash = request.path.split('?').take(1).any(|path| path.contains("%2F"));
        if has_slash && answer.status == 404 && !is_not_found(&answer) {
            bail!(DECODED);
        }
        Ok(answer)
    }
}

pub const NOT_KASSA: &str = "the answer is not that of a kassa cluster; check --url";

/// Whether a pod lacks an account or an adjustment. Any other 404 is about the path.
fn is_not_found(answer: &Reply) -> bool {
    answer.status == 404 && answer.field("code").ends_with("_not_found")
}

fn encode(text: &str) -> PercentEncode<'_> {
    utf8_percent_encode(text, ESCAPED)
}

fn parse<T: DeserializeOwned>(answer: &Reply) -> anyhow::Result<T> {
    if answer.status != 200 {
        bail!("the cluster answered {}: {}", answer.status, answer.detail());
    }
    serde_json::from_str(&answer.body).ok().context(NOT_KASSA)
}
