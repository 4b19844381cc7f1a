//! Describes for operators what the commands of a stock shard's log ask of one item, at all its locations.

use super::{Command, Purpose};
use crate::delivery::Delivery;
use crate::ledger::MoveKind;
use kassa_contract::items::{StockAccount, split_account};
use kassa_contract::request::ItemId;
use kassa_protocols::ids::TxnId;

/// Reads commands in the order of the log.
#[derive(Debug)]
pub struct History<'a> {
    item: &'a ItemId,
    /// The item's reservations that have not ended. A confirmation names only its transaction, so only the reservation says
    /// whether the units are then sold, held or committed.
    open: Vec<Reserved>,
}

#[derive(Debug)]
struct Reserved {
    txn: TxnId,
    kind: MoveKind,
    /// Such as "2 at berlin for order 1001".
    what: String,
}

impl<'a> History<'a> {
    #[must_use]
    pub const fn of(item: &'a ItemId) -> Self {
        Self { item, open: Vec::new() }
    }

    /// Returns no line for a command that leaves the item alone, and several for one that serves several orders.
    pub fn describe(&mut self, command: Command) -> Vec<String> {
        let line = match command {
            _ if command.item().is_some_and(|item| item != self.item) => None,
            Command::Create { price, .. } => Some(format!("create at {price}")),
            Command::Add { units, .. } | Command::AddBy { units, .. } => Some(format!("add {units}")),
            Command::Subtract { units, .. } | Command::SubtractBy { units, .. } => {
                Some(format!("subtract {units}"))
            }
            Command::Put { row, .. } if row.keeps_price => Some("change the item".to_owned()),
            Command::Put { row, .. } => Some(format!("set the price to {}", row.price)),
            Command::Adjust { adjustment, .. } => {
                Some(format!("adjustment {}{}", adjustment.id, at(&adjustment.location)))
            }
            Command::Reserve { txn, lines, .. } | Command::Lock { txn, lines, .. } => {
                self.reserve(txn, &lines, None)
            }
            Command::ReserveFor { txn, lines, purpose, .. } => self.reserve(txn, &lines, Some(purpose)),
            Command::Confirm { .. } | Command::ConfirmAll { .. } => return self.confirm(command.confirmed()),
            Command::Release { txns, .. } => {
                return self.end(&txns).map(|it| format!("give up the reservation of {}", it.what)).collect();
            }
            Command::Deliver { deliveries, .. } => {
                return deliveries.iter().flat_map(|delivery| self.deliver(delivery)).collect();
            }
            Command::Watermark(_) | Command::Load(_) | Command::Find(_) | Command::Nothing => None,
            Command::Clock(_) | Command::Trim(_) => None,
        };
        line.into_iter().collect()
    }

    fn reserve(
        &mut self,
        txn: TxnId,
        lines: &[(StockAccount, u64)],
        purpose: Option<Purpose>,
    ) -> Option<String> {
        let units = self.units(lines)?;
        let (kind, what) = match purpose {
            Some(Purpose::Order(cause) | Purpose::OrderIn(cause, _)) => {
                (cause.kind, format!("{units} for order {}", cause.order.id))
            }
            Some(Purpose::Cart(_)) | None => (MoveKind::Sell, format!("{units} for checkout {txn}")),
        };
        let line = format!("reserve {what}");
        // A coordinator may repeat a `Reserve`, which must count only once.
        self.open.retain(|it| it.txn != txn);
        self.open.push(Reserved { txn, kind, what });
        Some(line)
    }

    fn end(&mut self, txns: &[TxnId]) -> impl Iterator<Item = Reserved> {
        self.open.extract_if(.., |it| txns.contains(&it.txn))
    }

    fn confirm(&mut self, txns: &[TxnId]) -> Vec<String> {
        self.end(txns).map(|it| format!("{} {}", verb(&it.kind), it.what)).collect()
    }

    fn deliver(&mut self, Delivery { confirm, cause, lines, .. }: &Delivery) -> Vec<String> {
        let mut told = self.confirm(confirm.as_slice());
        let line = |units| format!("{} {units} for order {}", verb(&cause.kind), cause.order.id);
        told.extend(self.units(lines).map(line));
        told
    }

    /// The item's units among `lines`, such as "1 and 2 at berlin".
    fn units(&self, lines: &[(StockAccount, u64)]) -> Option<String> {
        let own = lines.iter().filter_map(|(account, units)| {
            let (sku, location) = split_account(account.as_str());
            (sku == self.item.as_str()).then(|| format!("{units}{}", at(location)))
        });
        own.reduce(|all, next| format!("{all} and {next}"))
    }
}

fn at(location: &str) -> String {
    if location.is_empty() { String::new() } else { format!(" at {location}") }
}

const fn verb(kind: &MoveKind) -> &'static str {
    match kind {
        MoveKind::Sell | MoveKind::Capture => "sell",
        MoveKind::Hold => "hold",
        MoveKind::Inherit => "keep holding",
        MoveKind::Release => "release",
        MoveKind::Commit | MoveKind::CommitHeld => "commit",
        MoveKind::Ship(_) => "ship",
        MoveKind::Unship(_) => "void the shipment of",
        MoveKind::Cancel(_) => "cancel",
        MoveKind::WriteOff(_) => "write off",
        MoveKind::Restock(_) => "restock",
    }
}
