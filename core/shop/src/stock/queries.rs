//! The queries that a stock shard answers.

use super::{Command, Outcome, Reservation, Stock};
use crate::batch::BatchRecord;
use crate::context::View;
use crate::ledger::{Accounts, Ledger, find_adjustment};
use crate::machine::{Effect, Sharded};
use kassa_contract::items::{StockAccount, sku_of};
use kassa_contract::ledger::{AccountId, LedgerOp, LedgerTime, Unfinished};
use kassa_contract::request::{Answer, ItemId, Refusal};
use kassa_contract::v1::{AdjustmentId, Declined};
use kassa_protocols::ids::TxnId;
use std::sync::Arc;

pub enum Query {
    /// The available units and the price of an item's unnamed location.
    Item(ItemId),
    Ledger(LedgerOp),
    Adjustment(ItemId, AdjustmentId),
    /// The items with these SKUs, as `/v1` shows them: with all their units, versions and locations.
    Lookup(Arc<[AccountId]>),
}

impl Stock {
    pub(super) fn answer(&self, view: &mut impl View, query: &Query) -> Result<Outcome, Refusal> {
        Ok(match query {
            Query::Item(id) => {
                let item = self.existing(view, id)?;
                // Carts take their prices from this answer, so it must not show zero for a price that was never set.
                let price = item.price_in(None).ok_or_else(|| Declined::NoPrice(id.clone(), None))?;
                Outcome::Done(Answer::Item { item: id.clone(), stock: item.available, price })
            }
            Query::Lookup(skus) => Outcome::Done(Answer::Accounts(
                skus.iter().filter_map(|sku| self.items.find(view, sku)).collect(),
            )),
            Query::Ledger(op) => self.ledger.read(view, &self.items, op, Unfinished::default()).into(),
            Query::Adjustment(item, id) => {
                self.existing(view, item)?;
                Outcome::Done(find_adjustment(view, &item.0, id)?)
            }
        })
    }

    /// How the command may affect the available units and the settings of the accounts that a query shows.
    fn effect_on_available(&self, command: &Command, is_shown: &impl Fn(&StockAccount) -> bool) -> Effect {
        if let Command::Reserve { lines, .. }
        | Command::ReserveFor { lines, .. }
        | Command::Lock { lines, .. } = command
            && lines.iter().any(|(account, _)| is_shown(account))
        {
            return Effect::Begins;
        }
        let changes = command.item().is_some_and(is_shown)
            || matches!(command, Command::Load(_))
            || matches!(command, Command::Deliver { deliveries, .. } if deliveries.iter().flat_map(|it| &it.lines).any(|(account, _)| is_shown(account)))
            || matches!(command, Command::Release { txns, .. } if self.have_reserved(txns, is_shown))
            || command
                .watermarks()
                .iter()
                .any(|&watermark| self.open.below(watermark).any(|it| holds(it, is_shown)));
        if changes { Effect::Changes } else { Effect::Nothing }
    }

    fn effect_on_lookup(&self, command: &Command, skus: &[AccountId]) -> Effect {
        let is_shown = |account: &StockAccount| skus.iter().any(|sku| sku == sku_of(&account.0));
        // A confirmation leaves the available units alone. But it turns reserved units into held, committed or sold ones, and
        // raises the version.
        if self.have_reserved(command.confirmed(), &is_shown) {
            return Effect::Changes;
        }
        // A delivery confirms its whole transaction, also for the items that the delivery does not name.
        if let Command::Deliver { deliveries, .. } = command
            && deliveries.iter().any(|it| self.have_reserved(it.confirm.as_slice(), &is_shown))
        {
            return Effect::Changes;
        }
        self.effect_on_available(command, &is_shown)
    }

    fn have_reserved(&self, txns: &[TxnId], is_shown: &impl Fn(&StockAccount) -> bool) -> bool {
        txns.iter().filter_map(|txn| self.open.get(*txn)).any(|it| holds(it, is_shown))
    }
}

/// Whether the reservation still has units of a shown account.
fn holds(reservation: &Reservation, is_shown: &impl Fn(&StockAccount) -> bool) -> bool {
    !reservation.sold && reservation.lines.iter().any(|line| is_shown(&line.item))
}

impl Sharded for Stock {
    fn effect(&self, command: &Command, query: &Query) -> Effect {
        match query {
            Query::Item(id) => self.effect_on_available(command, &|account| account == id),
            Query::Lookup(skus) => self.effect_on_lookup(command, skus),
            Query::Ledger(_) | Query::Adjustment(..) => Effect::Changes,
        }
    }

    fn load_command(&self, batch: &BatchRecord) -> Option<Command> {
        (!self.has_batch(batch)).then(|| Command::Load(batch.clone()))
    }

    fn clock_command(time: LedgerTime) -> Command {
        Command::Clock(time)
    }

    fn trim_command(before: LedgerTime) -> Command {
        Command::Trim(before)
    }

    fn ledger(&self) -> &Ledger {
        &self.ledger
    }
}
