//! Changes the members of a payment shard, and keeps its cart shard on the same pods.

use super::PaymentShard;
use crate::group::{Lag, MoveRules, Replicated};
use crate::io::RoundBuffer;
use kassa_protocols::ids::Member;
use kassa_protocols::time::{Span, Time};

/// A new replica fetches its carts before the payment shard's records. If it has fetched no carts for this long, it stops waiting
/// for them.
const CARTS_PATIENCE: Span = Span::from_millis(2_000);
/// How far a new replica postpones its request for the payment shard's records while it waits for carts. Each call of
/// `fetch_carts_first` postpones the request again.
const ASK_AFTER: Span = Span::from_millis(50);

impl PaymentShard {
    /// Passes the payment shard's voting members and learners to the cart shard, since carts are replicated among the same pods.
    pub fn share_members(&mut self, now: Time, out: &RoundBuffer) {
        let replica = self.service.group().replica();
        self.carts.surround(now, replica.members(), replica.learners(), out);
    }

    /// Makes a new replica fetch its carts before the payment shard's records.
    ///
    /// Both contain the receipts of checkouts. If payment's records came first, each paid cart would be written twice: once to
    /// add its receipt, and again when its edits arrive.
    ///
    /// The wait for carts is limited, to avoid a deadlock. A new leader sends no carts until it has committed its first entry.
    /// That may need the vote of this replica, which can be a member without knowing it yet. But this replica cannot vote for the
    /// entry until it has payment's records.
    pub fn fetch_carts_first(&mut self, now: Time) {
        let group = self.service.group_mut();
        if group.replica().applied() > 0 || group.replica().is_member() || self.carts.replica.has_caught_up()
        {
            return;
        }
        if self.carts.replica.fetches() {
            self.carts_awaited_since = None;
        }
        let since = *self.carts_awaited_since.get_or_insert(now);
        if now.since(since) < CARTS_PATIENCE {
            group.replica_mut().ask_after(now + ASK_AFTER);
        }
    }

    /// Takes the next step towards the members that the plan wants. A pod joins only when it has all carts, and leaves only when
    /// a majority has its edits. `fetching` is how many of this pod's cart shards are fetching carts now. No pod joins
    /// unless `may_add` is set.
    pub fn change_members(&mut self, now: Time, fetching: usize, rules: &MoveRules, may_add: bool) {
        self.carts.replica.share(fetching);
        self.carts.replica.lags = matches!(self.service.group().lag(), Some(Lag::Entries(_)));
        self.fetch_carts_first(now);
        let (members, wanted) =
            (*self.service.group().replica().members(), self.service.group().holding().members());
        if !self.is_serving() || members.are(&wanted) {
            return;
        }
        let old = members.old_half();
        let missing = wanted.iter().filter(|member| !old.contains(*member));
        let ready: Vec<Member> =
            missing.filter(|member| self.carts.step(|it, _| it.has_all(now, *member))).collect();
        let next =
            self.service.group().next_members(now, rules, &|member| may_add && ready.contains(&member));
        if let Some(next) = next.filter(|next| self.carts.step(|it, _| it.is_spread(now, next))) {
            self.service.group_mut().step(&|replica| _ = replica.change(now, next));
        }
    }

    /// Whether this pod may delete its replica. The pod must no longer be a member, a majority must have its cart edits, and no
    /// leader may still need its decisions of the blocking commit.
    pub fn has_left(&self) -> bool {
        self.service.group().has_left() && self.carts.replica.is_told() && !self.may_be_inquired()
    }
}
