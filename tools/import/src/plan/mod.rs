//! The second stage compares rows with the cluster, and gives changes or errors. It only reads.
//!
//! The whole file is planned before anything is written, since a forgotten flag also makes the rows of new items wrong. No plan
//! is kept: `apply` plans each batch again just before it writes, so that it acts on what the cluster has then. A plan foresees
//! each refusal of a quiet cluster, so that a dry run says what the run will do.
//!
//! | module | job |
//! |---|---|
//! | this one | asks the cluster; no other module here sends a request |
//! | `run`, `catalog`, `facts`, `statement`, `period` | hold what is known of the run, of all accounts, and of one account |
//! | `case` | decides about one account, with the modules below |
//! | `similar` | refuses an id or a location that exists under another name |
//! | `scopes` | refuses a currency or a location that would double something |
//! | `settings`, `names`, `balances` | turn prices, names, `for_sale` and balances into a `change` |
//! | `counts` | does so for counts, with `opening_counts` and `past_counts` |
//! | `no_status` | creates an item off sale if the file does not say whether its product is published |
//! | `no_units` | notes a product that is for sale, but has nothing to sell |
//! | `new_parents` | reports units that may belong to a variation |
//! | `out_of_stock`, `unlisted` | report an item that kassa sells, while the file calls it out of stock, or lacks it |

mod balances;
mod case;
mod catalog;
mod change;
mod counts;
mod facts;
mod names;
mod new_parents;
mod no_status;
mod no_units;
mod opening_counts;
mod out_of_stock;
mod past_counts;
mod period;
mod run;
mod scopes;
mod settings;
mod similar;
mod statement;
#[cfg(test)]
pub mod tests;
mod unlisted;

pub use change::{Change, Step, Writes};
pub use period::Periods;

use crate::account::Account;
use crate::client::Client;
use crate::entry::StockEntry;
use crate::read::Table;
use crate::row::{Kind, Row};
use case::Case;
use catalog::{Catalog, CatalogBuilder};
use facts::{Facts, Question};
use futures_util::{StreamExt, TryStreamExt, stream};
use jiff::Timestamp;
use kassa_contract::v1::ROWS_MAX;
use run::{Run, Sample};
use serde::de::IgnoredAny;
use statement::Statement;
use tokio::sync::OnceCell;
use unlisted::Unlisted;

/// Enough batches to keep the pods busy while each request waits for a disk sync.
const BATCHES_IN_FLIGHT: usize = 8;
/// How many accounts of a batch are looked up at once. Pods answer reads that arrive together at less cost.
const LOOKUPS_IN_FLIGHT: usize = 8;

/// What a plan is made for, which decides what is worth a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Only the wrong rows and the notes are needed.
    Check,
    /// The writes are sent next. If one is refused, its account is planned again.
    Write,
    /// Nothing may be assumed: for a dry run, or for an account's second plan.
    Predict,
}

pub struct Planner<'a> {
    pub client: &'a Client,
    pub run: Run<'a>,
    catalog: OnceCell<Catalog>,
}

impl<'a> Planner<'a> {
    pub async fn new(
        table: &'a Table<'a>,
        client: &'a Client,
        name: &'a str,
        counted_at: Option<Timestamp>,
    ) -> anyhow::Result<Self> {
        let first_items = client.page::<Account>("/v1/items?", ROWS_MAX, None).await?.data;
        let level = client.level().await?;
        let kind = table.header().kind;
        let has_adjustments = table.has_counts() || kind == Kind::Customers;
        // Ids are also looked up between the writes, when it is too late to find that a proxy decodes slashes.
        if has_adjustments && (table.has_slash || name.contains('/')) {
            client.adjustment::<IgnoredAny>(kind, "a/b", "c").await?;
        }
        let has_ignored_locations = has_ignored_locations(table, client, name).await?;
        let sample = Sample::of(&first_items);
        let run = Run { table, name, counted_at, level, sample, has_ignored_locations };
        Ok(Self { client, run, catalog: OnceCell::new() })
    }

    pub const fn kind(&self) -> Kind {
        self.run.table.header().kind
    }

    /// Plans the whole file in batches, and hands each batch's changes to `work`. `take` gets the results in the file's order.
    pub async fn each_batch<T>(
        &self,
        purpose: Purpose,
        work: impl AsyncFn(Vec<Change>) -> anyhow::Result<T>,
        mut take: impl FnMut(T),
    ) -> anyhow::Result<()> {
        let accounts = self.run.table.rows_by_id().map(|rows| Ok((rows?, Periods::new())));
        let plan_and_work = async |batch: anyhow::Result<_>| work(self.plan(batch?, purpose).await?).await;
        let mut results = stream::iter(batches(accounts)).map(plan_and_work).buffered(BATCHES_IN_FLIGHT);
        while let Some(result) = results.next().await {
            take(result?);
        }
        Ok(())
    }

    /// The items that a whole catalogue lacks, or names only as parents.
    pub async fn unlisted_items(&self) -> anyhow::Result<Unlisted> {
        let table = self.run.table;
        let mut unlisted = Unlisted::default();
        if table.is_whole_catalogue() {
            self.client.each_account(Kind::Items, |item| unlisted.check(&item, table)).await?;
        }
        Ok(unlisted)
    }

    /// Plans up to 128 accounts, each with all its rows, and with the periods that its last plan has read.
    pub async fn plan(
        &self,
        batch: Vec<(Vec<Row>, Periods)>,
        purpose: Purpose,
    ) -> anyhow::Result<Vec<Change>> {
        let are_all_new = self.expects_only_new_accounts(purpose);
        let ids = batch.iter().filter(|_| !are_all_new).map(|(rows, _)| rows[0].id.as_str());
        let mut accounts = self.client.accounts(self.kind(), ids).await?;
        let plan_account = |(rows, earlier): (Vec<Row>, Periods)| {
            let before = accounts.remove(&rows[0].id);
            self.plan_account(rows, before, earlier, purpose)
        };
        stream::iter(batch).map(plan_account).buffered(LOOKUPS_IN_FLIGHT).try_collect().await
    }

    /// Whether a batch's first plan can spare its lookup. An item that is created meanwhile fails the write's check of the
    /// version, but a customer has no such check.
    fn expects_only_new_accounts(&self, purpose: Purpose) -> bool {
        let may_assume = match purpose {
            Purpose::Check => true,
            Purpose::Write => self.kind() == Kind::Items,
            Purpose::Predict => false,
        };
        may_assume && self.catalog.get().is_some_and(|catalog| !catalog.has_any_account)
    }

    async fn plan_account(
        &self,
        rows: Vec<Row>,
        before: Option<Account>,
        mut earlier: Periods,
        purpose: Purpose,
    ) -> anyhow::Result<Change> {
        let mut facts = Facts::default();
        loop {
            let case = Case {
                run: &self.run,
                catalog: self.catalog.get(),
                id: &rows[0].id,
                account: before.as_ref(),
                facts: &facts,
                only_checks: purpose == Purpose::Check,
            };
            match case.decide(&rows) {
                Ok(writes) => return Ok(Change { rows, before, writes, periods: facts.periods }),
                // Most accounts have no question, so the large state of a request is allocated only here.
                Err(question) => {
                    Box::pin(self.look_up(question, &rows[0].id, &mut facts, &mut earlier)).await?
                }
            }
        }
    }

    /// Answers a question about the account with this id. The catalog is shared by all accounts, so the planner keeps it.
    async fn look_up(
        &self,
        question: Question,
        id: &str,
        facts: &mut Facts,
        earlier: &mut Periods,
    ) -> anyhow::Result<()> {
        match question {
            Question::Catalog => {
                self.catalog.get_or_try_init(|| self.fetch_catalog()).await?;
            }
            Question::StockAdjustment(adjustment) => {
                let entry = self.client.adjustment(Kind::Items, id, &adjustment).await?;
                facts.stock_adjustments.insert(adjustment, entry);
            }
            Question::WalletAdjustment(adjustment) => {
                let entry = self.client.adjustment(Kind::Customers, id, &adjustment).await?;
                facts.wallet_adjustments.insert(adjustment, entry);
            }
            Question::Statement(key) => {
                let mut statement = Statement::new(key.reach.clone());
                self.client.each_entry(&key.sku, key.location.as_deref(), |it| statement.push(it)).await?;
                facts.statements.insert(key, statement);
            }
            Question::Period(location, start) => {
                let mut period = earlier.remove(&location).unwrap_or_default().resumed();
                self.client.each_entry(id, location.as_deref(), |it| period.push(it, start)).await?;
                facts.periods.insert(location, period);
            }
            Question::Units(location) => {
                let item = self.client.accounts(Kind::Items, [id].into_iter()).await?.remove(id);
                let units = item.and_then(|item| item.units_at(location.as_deref()));
                facts.newer_units.insert(location, units.unwrap_or_default());
            }
        }
        Ok(())
    }

    async fn fetch_catalog(&self) -> anyhow::Result<Catalog> {
        let mut builder = CatalogBuilder::new(self.run.table)?;
        self.client.each_account(self.kind(), |account| builder.add(account)).await?;
        Ok(builder.finish())
    }
}

/// Finds the items that Shopify's inventory means where its options are linked to metafields.
pub async fn link_labels(table: &mut Table<'_>, client: &Client) -> anyhow::Result<()> {
    if let Some(mut labels) = table.labels()? {
        client.each_account(Kind::Items, |item| labels.add_item(&item.id)).await?;
        table.link(&labels)?;
    }
    Ok(())
}

/// Groups the elements into batches that fit into one request.
fn batches<T>(
    mut elements: impl Iterator<Item = anyhow::Result<T>>,
) -> impl Iterator<Item = anyhow::Result<Vec<T>>> {
    std::iter::from_fn(move || {
        let batch: anyhow::Result<Vec<T>> = elements.by_ref().take(ROWS_MAX).collect();
        batch.map(|batch| Some(batch).filter(|it| !it.is_empty())).transpose()
    })
}

/// Whether a run under this name has counted the file's first items without their locations.
async fn has_ignored_locations(table: &Table<'_>, client: &Client, name: &str) -> anyhow::Result<bool> {
    if table.locations.is_empty() || name.is_empty() {
        return Ok(false);
    }
    let has_named_units = |row: &Row| row.location.is_some() && row.count() > Some(0);
    let counted = table.rows_by_id().flatten().filter(|rows| rows.iter().any(has_named_units));
    for rows in counted.take(ROWS_MAX) {
        let unnamed: Option<StockEntry> = client.adjustment(Kind::Items, &rows[0].id, name).await?;
        if unnamed.is_some_and(|entry| entry.balance > 0) {
            return Ok(true);
        }
    }
    Ok(false)
}
