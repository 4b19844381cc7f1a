//! The second stage compares rows with the cluster, and gives changes or errors. It only reads.
//!
//! The whole file is planned before anything is written, since a forgotten flag also makes the rows of new items wrong. No plan
//! is kept: `apply` plans each batch again just before it writes, so that it acts on what the cluster has then. A plan foresees
//! each refusal of a quiet cluster, so that a dry run says what the run will do.
//!
//! | module | job |
//! |---|---|
//! | this one, `facts`, `catalog`, `sales` | looks up what the decisions need |
//! | `case` | decides about one account, with the modules below |
//! | `similar` | refuses an id or a location that exists in another spelling |
//! | `scopes` | refuses a currency or a location that would double something |
//! | `settings`, `counts`, `past_counts`, `balances` | turns the other rows into a `change` |

mod balances;
mod case;
mod catalog;
mod change;
mod counts;
mod facts;
mod past_counts;
mod sales;
mod scopes;
mod settings;
mod similar;

pub use change::{Change, Step, Writes};
pub use settings::{BY_HAND, OVERWRITE};

use crate::account::Account;
use crate::client::Client;
use crate::read::Table;
use crate::row::{Kind, Row};
use case::Case;
use catalog::Catalog;
use facts::Facts;
use futures_util::{StreamExt, stream};
use jiff::Timestamp;
use kassa_contract::level::Level;
use kassa_contract::v1::ROWS_MAX;
use sales::Sales;
use std::collections::HashSet;
use tokio::sync::OnceCell;

/// Enough batches to keep the pods busy while each request waits for a disk sync.
const BATCHES_IN_FLIGHT: usize = 8;

/// What a plan is made for, which decides what is worth a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Only the wrong rows and the notes are needed.
    Check,
    /// The answer to a write will show whether an earlier run has set its count.
    Write,
    /// The whole outcome is needed: for a dry run, or after a write was refused.
    Predict,
}

pub struct Planner<'a> {
    pub client: &'a Client,
    pub table: &'a Table<'a>,
    pub level: Level,
    /// The import's name. It is empty in a dry run without `--id`.
    name: &'a str,
    counted_at: Option<Timestamp>,
    /// What was sold since the file was written. Empty if the counts are protected in another way.
    sales: Sales,
    sample: Sample,
    catalog: OnceCell<Catalog>,
    /// Whether a run under this name has counted the file's first items without their locations.
    has_ignored_locations: bool,
}

/// What the first items of the cluster's list say about the shop.
struct Sample {
    has_only_named_prices: bool,
    has_only_named_units: bool,
    locations: HashSet<String>,
}

impl<'a> Planner<'a> {
    pub async fn new(
        table: &'a Table<'a>,
        client: &'a Client,
        name: &'a str,
        counted_at: Option<Timestamp>,
    ) -> anyhow::Result<Self> {
        let items = client.page::<Account>("/v1/items?", ROWS_MAX, None).await?.data;
        let locations = HashSet::from_iter(items.iter().flat_map(|item| item.locations.keys().cloned()));
        let sample = Sample {
            has_only_named_prices: items.iter().all(|it| it.has_price == Some(false))
                && items.iter().any(|it| !it.amounts.is_empty()),
            has_only_named_units: items.iter().all(|it| it.on_hand == 0) && !locations.is_empty(),
            locations,
        };
        let (header, level) = (table.header(), client.level().await?);
        let has_adjustments = header.has_counts() || header.kind == Kind::Customers;
        if has_adjustments && (table.has_slash || name.contains('/')) {
            // Adjustments are also looked up between the writes, when it is too late to find that a proxy decodes slashes.
            client.adjustment(header.kind, "a/b", "c").await?;
        }
        let (mut has_ignored_locations, catalog) = (false, OnceCell::new());
        if !table.locations.is_empty() && !name.is_empty() {
            let has_named_units = |row: &Row| row.location.is_some() && row.count() > Some(0);
            let counted = table.rows_by_id().filter(|rows| rows.iter().flatten().any(has_named_units));
            for rows in counted.take(ROWS_MAX).flatten() {
                let unnamed = client.adjustment(Kind::Items, &rows[0].id, name).await?;
                has_ignored_locations |= unnamed.is_some_and(|it| it.balance != "0");
            }
        }
        // A purchase is answered about 50 ms before the feed and its items' counts show it.
        tokio::time::sleep(std::time::Duration::from_millis(if header.has_counts() { 200 } else { 0 })).await;
        let sales = match table.time_of_plain_counts().filter(|_| counted_at.is_none()) {
            Some(time) => Sales::since(client, time, level).await?,
            None => Sales::default(),
        };
        Ok(Self { client, table, level, name, counted_at, sales, sample, catalog, has_ignored_locations })
    }

    pub const fn kind(&self) -> Kind {
        self.table.header().kind
    }

    /// Plans the whole file in batches, and hands each batch's changes to `work`. `take` gets the results in the file's order.
    pub async fn each_batch<T>(
        &self,
        purpose: Purpose,
        work: impl AsyncFn(Vec<Change>) -> anyhow::Result<T>,
        mut take: impl FnMut(T),
    ) -> anyhow::Result<()> {
        let mut accounts = self.table.rows_by_id();
        let next_batch =
            || Some(Vec::from_iter(accounts.by_ref().take(ROWS_MAX))).filter(|it| !it.is_empty());
        let plan_and_work = |batch: Vec<_>| async {
            let batch = batch.into_iter().collect::<Result<_, _>>()?;
            work(self.plan(batch, purpose).await?).await
        };
        let mut results =
            stream::iter(std::iter::from_fn(next_batch)).map(plan_and_work).buffered(BATCHES_IN_FLIGHT);
        while let Some(result) = results.next().await {
            take(result?);
        }
        Ok(())
    }

    /// Whether a batch's first plan can spare its lookup. An item that is created meanwhile fails the write's check of the
    /// version, but a customer has no such check.
    fn expects_only_new_accounts(&self, purpose: Purpose) -> bool {
        self.catalog.get().is_some_and(|it| !it.has_any_account)
            && (purpose == Purpose::Check || (purpose == Purpose::Write && self.kind() == Kind::Items))
    }

    /// Plans up to 128 accounts, each with all its rows.
    pub async fn plan(&self, batch: Vec<Vec<Row>>, purpose: Purpose) -> anyhow::Result<Vec<Change>> {
        let are_all_new = self.expects_only_new_accounts(purpose);
        let ids = batch.iter().filter(|_| !are_all_new).map(|rows| rows[0].id.as_str());
        let (mut accounts, mut changes) = (self.client.accounts(self.kind(), ids).await?, Vec::new());
        let (options, header) = (self.table.options(), self.table.header());
        for rows in batch {
            let (before, mut facts) = (accounts.remove(&rows[0].id), Facts::default());
            let writes = loop {
                let case =
                    Case { planner: self, options, header, purpose, account: before.as_ref(), facts: &facts };
                match case.decide(&rows) {
                    Ok(writes) => break writes,
                    Err(question) => facts.look_up(question, self, &rows[0].id).await?,
                }
            };
            changes.push(Change { rows, before, writes });
        }
        Ok(changes)
    }
}
