//! What is looked up about one account, beyond its present state.
//!
//! A lookup costs a request, so it is made only on demand: a decision that lacks a fact returns a [`Question`], and is made
//! again once that is answered.

use super::Planner;
use super::catalog::Catalog;
use crate::account::Entry;
use crate::client::Client;
use jiff::Timestamp;
use std::collections::HashMap;

/// How many of a location's newest entries are searched for the last change of its units.
const ENTRIES_SEARCHED: usize = 1000;

pub type Decided<T> = Result<T, Question>;

/// A location of `None` is the unnamed one.
pub enum Question {
    Catalog,
    Adjustment(String),
    LastChange(Option<String>),
    Past(Option<String>, Timestamp),
    WasNeverOnSale,
}

#[derive(Default)]
pub struct Facts {
    pub adjustments: HashMap<String, Option<Entry>>,
    /// For a location, the newest entry that changed its units.
    pub last_changes: HashMap<Option<String>, Option<Entry>>,
    pub pasts: HashMap<Option<String>, Past>,
    pub was_never_on_sale: Option<bool>,
}

/// What a location's statement says about a time.
#[derive(Clone, Default)]
pub struct Past {
    /// `None` if nothing has changed since.
    pub on_hand: Option<i128>,
    /// The deltas of the later adjustments, by their ids.
    pub adjustments: HashMap<Option<String>, i128>,
}

impl Facts {
    /// Answers a question about an account. The catalog is shared by all accounts, so the planner keeps it.
    pub async fn look_up(
        &mut self,
        question: Question,
        planner: &Planner<'_>,
        id: &str,
    ) -> anyhow::Result<()> {
        let Planner { client, table, catalog, .. } = planner;
        match question {
            Question::Catalog => _ = catalog.get_or_try_init(|| Catalog::fetch(client, table)).await?,
            Question::Adjustment(adjustment) => {
                let entry = client.adjustment(planner.kind(), id, &adjustment).await?;
                self.adjustments.insert(adjustment, entry);
            }
            Question::LastChange(location) => {
                let entry = last_change(client, id, location.as_deref()).await?;
                self.last_changes.insert(location, entry);
            }
            Question::Past(location, time) => {
                let past = past(client, id, location.as_deref(), time).await?;
                self.pasts.insert(location, past);
            }
            Question::WasNeverOnSale => self.was_never_on_sale = Some(was_never_on_sale(client, id).await?),
        }
        Ok(())
    }
}

async fn last_change(client: &Client, sku: &str, location: Option<&str>) -> anyhow::Result<Option<Entry>> {
    let (mut last_change, mut searched) = (None, 0);
    let statement = client.each_entry(sku, location, |entry| {
        searched += 1;
        last_change = Some(entry).filter(|entry| entry.delta != "0");
        Ok(last_change.is_none() && searched < ENTRIES_SEARCHED)
    });
    statement.await.map(|()| last_change)
}

/// Undoes the entries from `time` on. An account that was created later is left with 0.
async fn past(client: &Client, sku: &str, location: Option<&str>, time: Timestamp) -> anyhow::Result<Past> {
    let mut past = Past::default();
    let statement = client.each_entry(sku, location, |entry| {
        let is_later = entry.time.parse::<Timestamp>()? >= time;
        if is_later {
            let delta = entry.delta.parse::<i128>()?;
            past.on_hand = Some(entry.balance.parse::<i128>()? - delta);
            // An item that is opened with units has them from before the ledger, or from test data.
            if entry.kind == "stock.adjusted" || (entry.kind == "item.opened" && delta != 0) {
                past.adjustments.insert(entry.adjustment, delta);
            }
        }
        Ok(is_later)
    });
    statement.await.map(|()| past)
}

/// Whether the item was created off sale, and has stayed so. If its first entries are trimmed, it may have been recalled.
async fn was_never_on_sale(client: &Client, sku: &str) -> anyhow::Result<bool> {
    let (mut off_sale_at, mut was_never) = (None, false);
    let statement = client.each_entry(sku, None, |entry| {
        let is_created = entry.kind == "item.opened" && entry.reason.as_deref() == Some("created");
        was_never = is_created && off_sale_at.as_ref() == Some(&entry.time);
        let for_sale = entry.item.map(|it| it.for_sale);
        off_sale_at = (for_sale == Some(false)).then_some(entry.time);
        // A sale settles the question too, and spares the long statement before it.
        Ok(for_sale != Some(true) && !matches!(&*entry.kind, "stock.sold" | "stock.committed"))
    });
    statement.await.map(|()| was_never)
}
