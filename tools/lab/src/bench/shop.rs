//! A shop that is loaded before the clock runs, and read back in the end.

use super::chance::Chance;
use super::load::{Load, Source};
use super::tally::Tally;
use crate::crowd::{self, Ask, Caller};
use crate::http::{ANSWER_WAIT_MAX, Target};
use anyhow::Context;
use indicatif::ProgressBar;
use kassa_client::http::json_field;
use kassa_terminal::fail;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;
use std::time::{Duration, Instant};

/// Every order is made with this many units at a price of 1.
pub const UNITS: u64 = 2;
/// More orders than clients can fill and check out in the longest load.
const LIVE_ORDERS_MAX: u64 = 1_000_000_000;
/// Loading and reading are done by so many at once: more are not faster, and may be refused.
const LOADERS: usize = 64;
/// The most accounts that one request of `/v1` looks up.
const LOOKUP_IDS_MAX: usize = 128;

/// What was on its way when the clock stopped, or when a pod died, is settled within this; books that do not agree after
/// it never will.
const SETTLE_WITHIN: Duration = Duration::from_secs(20);
/// The same where every outcome is known. A checkout that a leader left unfinished may hold units for two seconds more:
/// only then does stock ask what became of it. The client has its answer from another pod by then.
const SETTLE_KNOWN_WITHIN: Duration = Duration::from_secs(5);
const SETTLE_POLL: Duration = Duration::from_millis(250);

/// Where it is, and what is in it by the ids that the server gave: orders that can each be checked out once.
#[derive(Clone, Debug, Default)]
pub struct Shop {
    pub targets: Vec<Target>,
    pub source: Source,
    pub items: Vec<String>,
    pub users: Vec<String>,
    pub orders: Vec<String>,
    /// What every item had in stock, and every user in credit: enough for all orders.
    pub began_with: u64,
    /// Units that were added to each order afterwards.
    pub added_units: u64,
}

/// What the stores hold when all is over, against what clients were told.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub struct Books {
    pub agree: bool,
    /// Paid orders whose client got no answer that said so.
    pub paid_but_untold: u64,
    /// Units sold, and as much credit spent, since each costs 1.
    pub told: i64,
    /// Equals `told`, except for holds, which take no credit.
    pub credit_told: i64,
    pub units_gone: i64,
    pub credit_gone: i64,
}

impl fmt::Display for Books {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { agree, paid_but_untold, told, units_gone, credit_gone, .. } = self;
        if !agree {
            write!(f, "DISAGREE: {told} units told sold, {units_gone} gone, and {credit_gone} of credit")
        } else if *paid_but_untold > 0 {
            write!(f, "stock and credit agree, with {paid_but_untold} paid orders whose answer was lost")
        } else {
            f.write_str("stock and credit fell by exactly what clients were told")
        }
    }
}

impl Shop {
    /// Loads a shop in which no checkout needs to be refused.
    ///
    /// # Errors
    /// Where the cluster does not answer, or not as it should.
    pub async fn load(targets: &[Target], load: &Load) -> anyhow::Result<Self> {
        let (orders, items, users) = (load.order_count(), load.items, load.users);
        let added_units = u64::from(load.source() == Source::Changed);
        let for_sale = if load.source().is_endless() { LIVE_ORDERS_MAX } else { orders };
        let began_with = for_sale * (UNITS + added_units);
        let ids = |count: u64| (0..count).map(|id| id.to_string()).collect();
        let first = load.from_order.unwrap_or(0);
        let mut shop = Self {
            targets: targets.to_vec(),
            source: load.source(),
            items: ids(items),
            users: ids(users),
            orders: (first..first + orders).map(|id| id.to_string()).collect(),
            began_with,
            added_units,
        };
        if load.source().is_v1() {
            shop.open_accounts().await?;
            return Ok(shop);
        }
        if !load.source().is_batch() {
            shop.make(load).await?;
            return Ok(shop);
        }
        let mut paths = vec![
            format!("/stock/batch_init/{items}/{began_with}/1"),
            format!("/payment/batch_init/{users}/{began_with}"),
        ];
        if load.from_order.is_some() {
            shop.check_unsold().await?;
        } else {
            paths.push(format!("/orders/batch_init/{orders}/{items}/{users}/1"));
        }
        for path in paths {
            shop.post([path].into_iter()).await?;
        }
        if added_units > 0 {
            shop.post(
                (0..orders).map(|order| format!("/orders/addItem/{order}/{}/{added_units}", order % items)),
            )
            .await?;
        }
        Ok(shop)
    }

    /// A batch leaves alone the accounts that `/v1` has used. Their money is real, and the books would disagree.
    ///
    /// # Errors
    /// If an item or a user is not as the batch makes it.
    pub async fn check_replaced(&self) -> anyhow::Result<()> {
        for (what, path, ids, name) in [
            ("item", "/stock/find", &self.items, "stock"),
            ("user", "/payment/find_user", &self.users, "credit"),
        ] {
            let (asks, loaded) =
                (ids.iter().map(|id| Ask::get(format!("{path}/{id}"))), self.began_with.to_string());
            let found = self.ask(asks.collect()).await?;
            if let Some((id, _)) =
                ids.iter().zip(&found).find(|(_, body)| json_field(body, name).as_deref() != Some(&loaded))
            {
                let why = format!(
                    "--overwrite cannot replace {what} {id}: /v1 has used that id, or somebody else uses it now"
                );
                return Err(fail::impossible(format!(
                    "{why}\nuse --orders http, which makes ids of its own"
                ))
                .into());
            }
        }
        Ok(())
    }

    /// Checks the first order and the last. A checkout of a paid order succeeds and takes nothing, so the books would disagree.
    async fn check_unsold(&self) -> anyhow::Result<()> {
        let target = &self.targets[0];
        for order in self.orders.first().into_iter().chain(self.orders.last()) {
            let answer = target.get(&format!("/orders/find/{order}"), ANSWER_WAIT_MAX).await;
            let answer = answer.with_context(|| target.url())?;
            let why = match answer.status {
                200 if json_field(&answer.body, "paid").as_deref() == Some("true") => {
                    "is paid; name a later one"
                }
                200 => continue,
                404 => "does not exist; first load more orders, with a larger --count and no --from-order",
                _ => anyhow::bail!("order {order} cannot be read: {}", answer.detail()),
            };
            return Err(fail::usage(format!("--from-order: order {order} {why}")).into());
        }
        Ok(())
    }

    /// Makes everything one by one, and takes the ids that it gets.
    async fn make(&mut self, load: &Load) -> anyhow::Result<()> {
        let mut chance = Chance::new(load)?;
        let paths = self.items.iter().map(|_| "/stock/item/create/1".to_owned());
        self.items = self.create(paths, "item_id").await?;
        let stock = self.items.iter().map(|item| format!("/stock/add/{item}/{}", self.began_with));
        self.post(stock).await?;
        self.users = self.create_users(self.users.len()).await?;
        let paths = self.orders.iter().map(|_| format!("/orders/create/{}", chance.any(&self.users)));
        self.orders = self.create(paths, "order_id").await?;
        for _ in 0..UNITS {
            let line = |order| format!("/orders/addItem/{order}/{}/1", chance.item(&self.items));
            self.post(self.orders.iter().map(line)).await?;
        }
        Ok(())
    }

    /// Makes users who can pay, and gives their ids.
    ///
    /// # Errors
    /// Where the cluster does not answer, or not as it should.
    pub async fn create_users(&self, count: usize) -> anyhow::Result<Vec<String>> {
        let users =
            self.create(vec!["/payment/create_user".to_owned(); count].into_iter(), "user_id").await?;
        let funds = users.iter().map(|user| format!("/payment/add_funds/{user}/{}", self.began_with));
        self.post(funds).await?;
        Ok(users)
    }

    /// Posts all of it, and gives the ids in the answers.
    ///
    /// # Errors
    /// As above.
    pub async fn create(
        &self,
        paths: impl Iterator<Item = String>,
        name: &str,
    ) -> anyhow::Result<Vec<String>> {
        crowd::fields(&self.post(paths).await?, name)
    }

    /// # Errors
    /// As above.
    pub async fn post(&self, paths: impl Iterator<Item = String>) -> anyhow::Result<Vec<String>> {
        let run = crowd::run_word();
        let asks = paths.enumerate().map(|(number, path)| Ask::post(path, crowd::key(&run, number)));
        self.ask(asks.collect()).await
    }

    pub(super) async fn ask(&self, asks: Vec<Ask>) -> anyhow::Result<Vec<String>> {
        // Shown on a terminal only.
        let bar = ProgressBar::new(u64::try_from(asks.len())?);
        let progress = |done| bar.set_position(u64::try_from(done).unwrap_or(u64::MAX));
        let bodies = crowd::all_good(&self.targets, LOADERS, asks, progress).await;
        bar.finish_and_clear();
        bodies
    }

    /// Reads stock and credit until they agree with what was told, or never will.
    ///
    /// # Errors
    /// Where they cannot be read.
    pub async fn read_back(&self, tally: &Tally) -> anyhow::Result<Books> {
        let began = Instant::now();
        let patience = if tally.open.is_empty() { SETTLE_KNOWN_WITHIN } else { SETTLE_WITHIN };
        loop {
            let paid_but_untold = u64::try_from(self.paid_among(&tally.open).await?)?;
            let sold = tally.committed + tally.committed_outside + paid_but_untold;
            let told = i64::try_from(sold * (UNITS + self.added_units))?;
            let credit_told = if self.source == Source::Holds { 0 } else { told };
            let (items, users) = if self.source.is_v1() {
                (("/v1/items", "on_hand"), ("/v1/customers", "balance"))
            } else {
                (("/stock/find", "stock"), ("/payment/find_user", "credit"))
            };
            let units_gone = self.gone(&self.items, items).await?;
            let credit_gone = self.gone(&self.users, users).await?;
            let agree = told == units_gone && credit_told == credit_gone;
            if agree || began.elapsed() > patience {
                return Ok(Books { agree, paid_but_untold, told, credit_told, units_gone, credit_gone });
            }
            tokio::time::sleep(SETTLE_POLL).await;
        }
    }

    async fn paid_among(&self, orders: &[String]) -> anyhow::Result<usize> {
        if self.source.is_v1() {
            return self.count_paid(orders).await;
        }
        let found =
            self.ask(orders.iter().map(|order| Ask::get(format!("/orders/find/{order}"))).collect()).await?;
        Ok(found.iter().filter(|body| json_field(body, "paid").as_deref() == Some("true")).count())
    }

    /// By how much they have less than they began with, in all. Each is read under `path`, in the field `name`.
    async fn gone(&self, ids: &[String], (path, name): (&str, &str)) -> anyhow::Result<i64> {
        let mut sum = 0;
        for body in self.ask(ids.iter().map(|id| Ask::get(format!("{path}/{id}"))).collect()).await? {
            let now = json_field(&body, name).and_then(|text| text.parse::<i64>().ok());
            let now = now.with_context(|| format!("no whole {name} in the answer {body}"))?;
            sum += i64::try_from(self.began_with)? - now;
        }
        Ok(sum)
    }
}

/// What a batch would replace, if anything: an `order`, `item` or `user` that may be worth something. Looks only at the id 0.
///
/// # Errors
/// If the shop does not answer.
pub async fn replaced_by_batch(target: &Target) -> anyhow::Result<Option<&'static str>> {
    let mut caller = Caller::new(std::slice::from_ref(target), 0);
    for (what, path) in
        [("order", "/orders/find/0"), ("item", "/stock/find/0"), ("user", "/payment/find_user/0")]
    {
        let ask = Ask::get(path.to_owned());
        let told = caller.know(&ask).await;
        let is_absent = told.as_ref().is_ok_and(|answer| answer.status != 200);
        if !is_absent {
            return crowd::good(&ask, told).map(|_| Some(what));
        }
    }
    Ok(None)
}

/// An existing item or customer among those that the batch of `load` would cover, such as `item 101`.
///
/// # Errors
/// If the shop does not answer.
pub(super) async fn account_in_batch(target: &Target, load: &Load) -> anyhow::Result<Option<String>> {
    let mut caller = Caller::new(std::slice::from_ref(target), 0);
    for (what, id_field, count) in [("item", "sku", load.items), ("customer", "id", load.users)] {
        for first in (0..count).step_by(LOOKUP_IDS_MAX) {
            let ids: Vec<String> = (first..count).take(LOOKUP_IDS_MAX).map(|id| format!("id={id}")).collect();
            let ask = Ask::get(format!("/v1/{what}s?{}", ids.join("&")));
            let told = caller.know(&ask).await;
            // The cluster has no `/v1`: its release or its level is too old, or it keeps no ledger. Only a batch can then have
            // made such ids, and a batch begins with 0.
            if told.as_ref().is_ok_and(|answer| matches!(answer.status, 404 | 409 | 501)) {
                return Ok(None);
            }
            let page: Value = serde_json::from_str(&crowd::good(&ask, told)?)?;
            if let Some(id) = page["data"][0][id_field].as_str() {
                return Ok(Some(format!("{what} {id}")));
            }
        }
    }
    Ok(None)
}
