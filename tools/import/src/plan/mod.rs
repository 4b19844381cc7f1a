//! The second stage compares rows with the cluster, and gives changes or errors. It only reads.
//!
//! The whole file is planned before anything is written, since a forgotten flag also makes the rows of new items wrong. No plan
//! is kept: `apply` plans each batch again just before it writes, so that it acts on what the cluster has then.
//!
//! | module | job |
//! |---|---|
//! | `similar`, `catalog` | refuses an id or a location that exists in another spelling |
//! | `scopes` | refuses a currency or a location that would double something |
//! | `settings`, `counts`, `past_counts`, `balances` | turns the other rows into a `change` |

mod balances;
mod catalog;
mod change;
mod counts;
mod past_counts;
mod scopes;
mod settings;
mod similar;

pub use change::{Adjustment, Change, OTHER_COUNT, Writes};

use crate::account::{Account, Entry};
use crate::client::Client;
use crate::options::Options;
use crate::read::Table;
use crate::report::{Message, Severity};
use crate::row::{Kind, Origin, Row};
use catalog::Catalog;
use futures_util::{StreamExt, stream};
use jiff::Timestamp;
use kassa_contract::level::Level;
use kassa_contract::v1::ROWS_MAX;
use std::cell::Cell;
use std::collections::HashSet;
use tokio::sync::OnceCell;

/// Enough batches to keep the pods busy while each request waits for a disk sync.
const BATCHES_IN_FLIGHT: usize = 8;

/// What a plan is made for, which decides what is worth a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Only the errors and the notes are needed.
    Check,
    /// No write will show whether an earlier run has set a count.
    DryRun,
    Apply,
}

pub struct Planner<'a> {
    pub table: &'a Table<'a>,
    pub client: &'a Client,
    pub level: Level,
    pub purpose: Cell<Purpose>,
    options: &'a Options,
    /// The import's name. It is empty in a dry run without `--id`.
    name: &'a str,
    counted_at: Option<Timestamp>,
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
        let items = client.list(Kind::Items, ROWS_MAX, None).await?.data;
        let locations = HashSet::from_iter(items.iter().flat_map(|item| item.locations.keys().cloned()));
        let sample = Sample {
            has_only_named_prices: items.iter().all(|it| it.has_price == Some(false))
                && items.iter().any(|it| !it.amounts.is_empty()),
            has_only_named_units: items.iter().all(|it| it.on_hand == 0) && !locations.is_empty(),
            locations,
        };
        let mut planner = Self {
            table,
            client,
            level: client.level().await?,
            purpose: Cell::new(Purpose::Check),
            options: table.options(),
            name,
            counted_at,
            sample,
            catalog: OnceCell::new(),
            has_ignored_locations: false,
        };
        if !table.locations.is_empty() {
            let has_named_units = |row: &Row| row.location.is_some() && row.count() > Some(0);
            let counted = table.rows_by_id().filter(|rows| rows.iter().flatten().any(has_named_units));
            for rows in counted.take(ROWS_MAX).flatten() {
                planner.has_ignored_locations =
                    planner.has_ignored_locations || planner.has_unnamed_run(&rows[0].id).await?;
            }
        }
        Ok(planner)
    }

    /// Plans the whole file in batches, and hands each batch's changes to `work`. `take` gets the results in the file's order.
    pub async fn each_batch<T>(
        &self,
        work: impl AsyncFn(Vec<Change>) -> anyhow::Result<T>,
        mut take: impl FnMut(T),
    ) -> anyhow::Result<()> {
        let mut accounts = self.table.rows_by_id();
        let next_batch =
            || Some(Vec::from_iter(accounts.by_ref().take(ROWS_MAX))).filter(|it| !it.is_empty());
        let plan_and_work = |batch: Vec<_>| async {
            let batch = batch.into_iter().collect::<Result<_, _>>()?;
            work(self.plan_batch(batch, self.expects_only_new_accounts()).await?).await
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
    fn expects_only_new_accounts(&self) -> bool {
        self.catalog.get().is_some_and(|it| !it.has_any_account)
            && (self.purpose.get() != Purpose::Apply || self.kind() == Kind::Items)
    }

    /// Plans up to 128 accounts, each with all its rows.
    pub async fn plan(&self, batch: Vec<Vec<Row>>) -> anyhow::Result<Vec<Change>> {
        self.plan_batch(batch, false).await
    }

    async fn plan_batch(&self, batch: Vec<Vec<Row>>, are_all_new: bool) -> anyhow::Result<Vec<Change>> {
        let ids = batch.iter().filter(|_| !are_all_new).map(|rows| rows[0].id.as_str());
        let (mut accounts, mut changes) = (self.client.accounts(self.kind(), ids).await?, Vec::new());
        for rows in batch {
            let (before, mut writes) = (accounts.remove(&rows[0].id), Writes::default());
            self.plan_account(&rows, before.as_ref(), &mut writes).await?;
            changes.push(Change { rows, before, writes });
        }
        Ok(changes)
    }

    pub const fn kind(&self) -> Kind {
        self.table.header().kind
    }

    async fn plan_account(
        &self,
        rows: &[Row],
        account: Option<&Account>,
        writes: &mut Writes,
    ) -> anyhow::Result<()> {
        let mut rows = Vec::from_iter(rows.iter().filter(|row| account.is_some() || !row.is_optional));
        rows.retain(|row| self.check_level(row).map_err(|message| writes.messages.push(message)).is_ok());
        self.check_rows(&rows, account, &mut writes.messages).await?;
        rows.retain(|row| {
            !writes.messages.iter().any(|it| it.row == row.number && it.severity == Severity::Wrong)
        });
        let Some(first) = rows.first() else { return Ok(()) };
        if account.is_none() {
            if !self.can_create(&rows) {
                let text = "does not exist, and a new item needs a price; correct the SKU, or import its price first";
                writes.say(Severity::Reported, first, text);
                return Ok(());
            }
            writes.settings.get_or_insert_default();
        }
        writes.has_rows = true;
        if self.kind() == Kind::Customers {
            return self.plan_balances(&rows, account, writes).await;
        }
        self.plan_settings(&rows, account, writes);
        self.plan_counts(&rows, account, writes).await?;
        if account.is_none() {
            // The plan does not hold if somebody creates the item meanwhile.
            writes.if_version = Some(0);
        }
        if self.table.header().is_of_shop() && is_for_sale_without_units(&rows, account, writes) {
            let text = "is for sale, but has no units; count it, or sell it in a line with \"stock\": false";
            writes.say(Severity::Note, first, text);
        }
        Ok(())
    }

    async fn check_rows(
        &self,
        rows: &[&Row],
        account: Option<&Account>,
        messages: &mut Vec<Message>,
    ) -> anyhow::Result<()> {
        if rows.is_empty() {
            return Ok(());
        }
        let checks_spelling = !self.options.allow_similar_ids;
        if account.is_none() && checks_spelling {
            messages.extend(self.check_new_id(rows).await?);
        }
        for row in rows {
            if checks_spelling {
                messages.extend(self.check_location(row, rows, account).await?);
            }
            messages.extend(self.check_currency(row, rows, account).await?);
            messages.extend(self.check_unnamed_count(row, rows, account).await?);
            messages.extend(self.check_named_count(row, rows, account).await?);
        }
        Ok(())
    }

    /// Refuses or skips a row that needs a higher level than the cluster has.
    fn check_level(&self, row: &Row) -> Result<(), Message> {
        let is_too_low = self.level < Level::COMMERCE;
        let asks_for_name =
            row.name.as_ref().is_some_and(|it| matches!(it.origin, Origin::Stated | Origin::Edited(_)));
        let (severity, text) = if is_too_low && row.is_draft {
            (
                Severity::Note,
                "is skipped, since an item that is not for sale needs cluster level 3; run `kassa upgrade`",
            )
        } else if is_too_low
            && (row.money().and(row.currency).is_some() || (row.stock.is_some() && row.location.is_some()))
        {
            (
                Severity::Wrong,
                "needs cluster level 3; run `kassa upgrade`, or give --currency '' and --location ''",
            )
        } else if is_too_low && row.for_sale.as_ref().is_some_and(|it| !it.value) {
            (Severity::Wrong, "needs cluster level 3 to be off sale; run `kassa upgrade`")
        } else if self.level < Level::CORRECTIONS && asks_for_name {
            (Severity::Wrong, "needs cluster level 4 for its name; run `kassa upgrade`")
        } else {
            return Ok(());
        };
        Err(row.message(severity, text))
    }

    /// Without a price, an unknown SKU is more probably mistyped, unless an export vouches for it.
    fn can_create(&self, rows: &[&Row]) -> bool {
        let is_vouched =
            |row: &Row| self.level >= Level::COMMERCE && row.export.is_some_and(|it| it.is_checked);
        self.kind() == Kind::Customers || rows.iter().any(|row| row.amount.is_some() || is_vouched(row))
    }

    async fn catalog(&self) -> anyhow::Result<&Catalog> {
        self.catalog.get_or_try_init(|| Catalog::fetch(self.client, self.table)).await
    }

    /// An adjustment that an earlier run of this import has made.
    async fn own_adjustment(&self, account: &str, id: &str) -> anyhow::Result<Option<Entry>> {
        if self.name.is_empty() { Ok(None) } else { self.client.adjustment(self.kind(), account, id).await }
    }
}

/// The item's named locations that none of its rows counts.
fn omitted_locations<'i>(item: &'i Account, rows: &[&Row]) -> impl Iterator<Item = &'i String> {
    item.locations.keys().filter(|location| !rows.iter().any(|row| row.counts(Some(location))))
}

fn is_for_sale_without_units(rows: &[&Row], item: Option<&Account>, writes: &Writes) -> bool {
    let set = writes.settings.as_ref().and_then(|settings| settings.get("for_sale")?.as_bool());
    let keeps_units = |item: &Account| {
        (item.on_hand > 0 && !rows.iter().any(|row| row.counts(None)))
            || omitted_locations(item, rows).any(|location| item.locations[location].on_hand > 0)
    };
    set.or(item.and_then(|item| item.for_sale)) != Some(false)
        && !rows.iter().any(|row| row.count() > Some(0))
        && !item.is_some_and(keeps_units)
}
