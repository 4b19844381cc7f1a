//! The cluster level that an entry needs.

use super::entry::{Body, Change, Entry};
use super::moves::MoveKind;
use super::orders::OrderEvent;
use kassa_contract::level::Level;
use kassa_contract::orders::Payment;
use kassa_contract::taxes::RatePart;

impl Entry {
    /// The lowest level at which a cluster writes this entry.
    #[must_use]
    pub fn level(&self) -> Level {
        match &self.body {
            Body::Posting(posting) => posting.own_level().max(of_change(&posting.change)),
            Body::Batch(_) | Body::Cart(..) | Body::VoidedSale(..) => Level::LEDGER,
            Body::Fork(_) => Level::FORKS,
        }
    }
}

fn of_change(change: &Change) -> Level {
    use Change::*;
    match change {
        Opened { .. } | Repriced | Cart(..) | Sold(_) => Level::LEDGER,
        UnitsAdded(_) | UnitsTaken(_) | FundsAdded(_) | FundsTaken(_) => Level::LEDGER,
        Adjusted(adjustment) => adjustment.own_level(),
        Placed(order) => order.level(),
        Decided(decision) => {
            let of_payment = decision.payment.map(Payment::level).unwrap_or_default();
            decision.own_level().max(of_event(&decision.event)).max(of_payment).max(of_rates(&decision.taxes))
        }
        Moved { cause, .. } => of_move(&cause.kind),
        Listed(listing) => listing.own_level().max(Level::COMMERCE),
        Transferred(_) => Level::COMMERCE,
    }
}

fn of_event(event: &OrderEvent) -> Level {
    use OrderEvent::*;
    match event {
        Captured { .. } | Released | Expired => Level::LEDGER,
        Refunded(refund) => refund.own_level().max(of_rates(&refund.taxes)),
        Extended(_) | Replaced { .. } | Shipped(_) => Level::COMMERCE,
        RefundVoided(refund) => refund.own_level().max(of_rates(&refund.taxes)).max(Level::CORRECTIONS),
        ShipmentVoided(_) | ShipmentTracked(_) => Level::CORRECTIONS,
        PaymentRecorded(_) | RefundFailed(_) => Level::DEBTS,
    }
}

fn of_rates(parts: &[RatePart]) -> Level {
    parts.iter().map(|part| part.rate.level()).max().unwrap_or_default()
}

const fn of_move(kind: &MoveKind) -> Level {
    use MoveKind::*;
    match kind {
        Sell | Hold | Capture | Release | Restock(_) => Level::LEDGER,
        Commit | CommitHeld | Inherit | Ship(_) | Cancel(_) | WriteOff(_) => Level::COMMERCE,
        Unship(_) => Level::CORRECTIONS,
    }
}
