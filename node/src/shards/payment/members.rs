//! Orders go along with their payments when a payment shard changes its members.

use super::PaymentShard;
use crate::group::{Lag, Replicated, Snapshots};
use crate::io::Outbox;
use kassa_protocols::breaks;
use kassa_protocols::ids::Member;
use kassa_protocols::time::{Span, Time};

/// How long a new replica waits for orders that do not come, before it fetches payments.
const ORDERS_PATIENCE: Span = Span::from_millis(2_000);
/// For so long it puts off asking for payments. The pod looks at its members at least as often.
const ASK_AFTER: Span = Span::from_millis(50);

impl PaymentShard {
    /// Tells the order shard who the members and learners of the payments are. It replicates among the same pods.
    pub fn share_members(&mut self, now: Time, out: &Outbox) {
        let replica = self.service.group().replica();
        self.orders.surround(now, replica.members(), replica.learners(), out);
    }

    /// A new replica fetches orders with the receipts in them. If the payments came first, it would write each order twice.
    ///
    /// The replica does not wait for ever. This forbids: p3 becomes a member of a short log before it has any of it, and the leader
    /// loses its disk. The next leader needs p3 to choose its `Lead`, and owns no orders until then.
    pub fn fetch_orders_first(&mut self, now: Time) {
        let group = self.service.group_mut();
        if !group.takes_chunks() || group.replica().is_member() || self.orders.replica.has_caught_up() {
            return;
        }
        if self.orders.replica.fetches() {
            self.orders_awaited_since = None;
        }
        let since = *self.orders_awaited_since.get_or_insert(now);
        if now.since(since) < ORDERS_PATIENCE || breaks::is("orders-awaited-for-ever") {
            group.replica_mut().ask_after(now + ASK_AFTER);
        }
    }

    /// Takes the next step towards the plan. A newcomer has all orders, and a member that goes takes none away that a majority
    /// lacks. `fetching` is how many of the pod's order shards fetch orders now.
    pub fn change_members(&mut self, now: Time, fetching: usize) {
        self.orders.replica.share(fetching);
        self.orders.replica.lags = matches!(self.service.group().lag(), Some(Lag::Entries(_)));
        self.fetch_orders_first(now);
        let (members, wanted) =
            (*self.service.group().replica().members(), self.service.group().holding().members());
        if !self.is_serving() || members.are(&wanted) {
            return;
        }
        let missing = wanted.iter().filter(|member| !members.contains(*member));
        let ready: Vec<Member> =
            missing.filter(|member| self.orders.step(|it, _| it.has_all(now, *member))).collect();
        let next = self.service.group().next_members(now, &|member| ready.contains(&member));
        if let Some(next) = next.filter(|next| self.orders.step(|it, _| it.is_spread(now, next))) {
            self.service.group_mut().step(&|replica| _ = replica.change(now, next));
        }
    }

    /// Whether this pod may clear the shard: the members have its edits, and no leader will ask for its decisions.
    pub fn has_left(&self) -> bool {
        let is_told = self.orders.replica.is_told() || breaks::is("leaves-with-edits");
        self.service.group().has_left()
            && is_told
            && (!self.may_be_inquired() || breaks::is("leaves-with-decisions"))
    }
}
