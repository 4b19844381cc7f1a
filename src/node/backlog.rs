//! The sizes of the collections in which work waits for other pods. None may grow with the length of an outage.

use super::payment::PaymentShard;
use super::pod::Node;
use super::stock::StockShard;
use crate::checkout::coordinator::Coordinator;

impl Node {
    /// How many elements each collection has, by name, in all shards of this pod together.
    #[must_use]
    pub fn backlog(&self) -> Vec<(&'static str, usize)> {
        let stock = |size: fn(&StockShard) -> usize| self.stock.values().map(size).sum::<usize>();
        let payment = |size: fn(&PaymentShard) -> usize| self.payment.values().map(size).sum::<usize>();
        vec![
            ("requests of clients", self.ingress.len()),
            ("calls", self.ingress.asked.len()),
            ("admitted calls", stock(|it| it.admission.pending()) + payment(|it| it.admission.pending())),
            ("commands of the cluster group", self.cluster.group.waiting()),
            ("commands of stock", stock(|it| it.group.waiting())),
            ("commands of payment", payment(|it| it.group.waiting())),
            ("accepted entries", self.groups().map(|group| group.replica().tail().len()).sum()),
            ("reservations", stock(|it| it.group.machine.open())),
            ("reservations that are watched for doubts", stock(|it| it.participant.held().0)),
            ("checkouts that wait for units", stock(|it| it.participant.waiting())),
            ("transactions", payment(|it| it.coordinator.as_ref().map_or(0, Coordinator::len))),
            ("orders in checkout", payment(|it| it.coordinator.as_ref().map_or(0, Coordinator::active))),
            ("unfinished charges", payment(|it| it.group.machine.unfinished().len())),
            ("votes", payment(|it| it.group.machine.prepared().len())),
            ("decisions", payment(|it| it.blocking.decisions.len())),
            ("commands that wait for locks", payment(|it| it.blocking.locks.waiting())),
            ("folds", payment(|it| it.folding.len())),
            ("edits that are not durable", payment(|it| it.orders.replica.positions().1)),
            ("answers about orders", payment(|it| it.orders.held_answers())),
        ]
    }
}
