//! Keeps a delayed attempt of a request from succeeding after the client was told of a refusal.
//!
//! Refusals are not stored, so an idempotency key alone cannot prevent that. Instead, a leader counts its refusals and remembers
//! the recent ones in memory. Each call carries a [`Stamp`] with the count that the calling pod last heard.
//!
//! A call is *stale* if the leader cannot rule out that it is a copy of a refused request. That is so if the call was stamped
//! before a refusal of its key, before a refusal that the leader has forgotten, or under a different ballot. A stale call is
//! sent back, and its pod stamps it again only if the client is still connected. A call that is older than the oldest stored
//! idempotency key may have taken effect already, so its outcome is unknown.
//!
//! A proxy may send several attempts of one request, and an attempt that has timed out may arrive last. So while the leader
//! remembers a refusal, it repeats the refusal to all attempts of that request, whatever their stamps. The exception is an edit
//! of a cart. It is judged again, since another replica may have accepted it meanwhile.

use crate::io::message::{CallId, Stamp};
use kassa_contract::request::{Refusal, Request, RequestId};
use kassa_protocols::ids::{Ballot, OpId, PodId};
use kassa_protocols::time::{ShardTime, Span};
use kassa_shop::keys;
use std::collections::{HashMap, VecDeque};

/// The most idempotency keys whose refusals a leader remembers. A call that is older than a forgotten refusal may be a copy of
/// the refused request, and is sent back as stale.
const REFUSED_MAX: usize = 16_384;
/// The longest time between admitting a request and applying it, on the shard's replicated clock.
///
/// Idempotency keys expire. If an earlier attempt's key could expire within this time, the request might take effect twice, and
/// so is not admitted.
const APPLIED_WITHIN: Span = Span::from_millis(60_000);
/// The most refused requests that a leader remembers for one key.
const REPEATS_MAX: usize = 8;

#[derive(Debug, Default)]
pub struct Admission {
    ballot: Ballot,
    refusals: u64,
    refused: HashMap<OpId, Refused>,
    order: VecDeque<OpId>,
    /// The leader numbers its refusals, and this is the newest one that it has forgotten. A call that was stamped before that
    /// refusal may be a copy of the refused request, and is sent back as stale.
    forgotten: u64,
    /// Attempts admitted and not answered yet.
    pending: HashMap<OpId, ((PodId, CallId), RequestId)>,
}

#[derive(Debug)]
struct Refused {
    /// The leader's total count of refusals at the moment when it last refused this key.
    count: u64,
    refusal: Refusal,
    /// The requests that were refused under this key.
    requests: VecDeque<RequestId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Admitted,
    /// The same call is already in progress and will be answered, so this copy is ignored.
    Repeated,
    /// Another attempt with this key is in progress, so the caller must retry. Of two concurrent attempts, one could be refused
    /// and the other succeed.
    Pending,
    /// An earlier attempt of this request was refused. This attempt gets the same refusal, if this pod still leads.
    Refused(Refusal),
    Stale,
    Unknown,
}

impl Admission {
    /// Starts afresh when this pod becomes leader.
    pub fn lead(&mut self, ballot: Ballot) {
        *self = Self { ballot, ..Self::default() };
    }

    pub const fn stamp(&self, time: ShardTime) -> Stamp {
        Stamp { ballot: self.ballot, refusals: self.refusals, time }
    }

    /// Decides whether an attempt of a write may be carried out. An admitted attempt blocks other attempts with the same
    /// idempotency key until [`Self::answered`] or [`Self::refuse`] is called.
    pub fn judge(
        &mut self,
        stamp: Stamp,
        request: &Request,
        now: ShardTime,
        requester: (PodId, CallId),
    ) -> Verdict {
        let key = request.key;
        if let Some((pending, _)) = self.pending.get(&key) {
            return if *pending == requester { Verdict::Repeated } else { Verdict::Pending };
        }
        let refused = self.refused.get(&key);
        if let Some(refused) = refused.filter(|refused| refused.requests.contains(&request.id))
            && !request.op.is_edit()
        {
            return Verdict::Refused(refused.refusal.clone());
        }
        let unknown = stamp.ballot != self.ballot || stamp.refusals < self.forgotten;
        let refused = refused.is_some_and(|refused| stamp.refusals < refused.count);
        if unknown || refused {
            return Verdict::Stale;
        }
        if stamp.time < keys::kept_since(ShardTime(now.0.saturating_add(APPLIED_WITHIN.0))) {
            return Verdict::Unknown;
        }
        self.pending.insert(key, (requester, request.id));
        Verdict::Admitted
    }

    /// Attempts that are admitted and not answered yet.
    pub fn pending(&self) -> usize {
        self.pending.len()
    }

    /// Ends the pending attempt with this `key`, because it was answered or redirected.
    pub fn answered(&mut self, key: OpId) {
        self.pending.remove(&key);
    }

    /// Makes the leader send back all writes that are already on their way. Call this before loading a batch of test data. The
    /// batch voids the idempotency keys of the records that it replaces, so a delayed copy of an applied request could otherwise
    /// take effect twice.
    pub const fn fence(&mut self) {
        self.refusals += 1;
        self.forgotten = self.refusals;
    }

    /// Ends the pending attempt with this `key`, and remembers that it was refused.
    pub fn refuse(&mut self, key: OpId, refusal: &Refusal) {
        self.refusals += 1;
        let refused = self.refused.entry(key).or_insert_with(|| {
            self.order.push_back(key);
            Refused { count: 0, refusal: refusal.clone(), requests: VecDeque::new() }
        });
        (refused.count, refused.refusal) = (self.refusals, refusal.clone());
        refused.requests.extend(self.pending.remove(&key).map(|(_, request)| request));
        if refused.requests.len() > REPEATS_MAX {
            refused.requests.pop_front();
        }
        if self.order.len() > REFUSED_MAX
            && let Some(oldest) = self.order.pop_front()
            && let Some(refused) = self.refused.remove(&oldest)
        {
            self.forgotten = self.forgotten.max(refused.count);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_contract::request::Op;
    use kassa_protocols::ids::PodId;

    const REQUESTER: (PodId, CallId) = (PodId(1), CallId(1));
    const REFUSAL: Refusal = Refusal::InsufficientCredit;

    fn request(key: u128, id: u64) -> Request {
        Request { op: Op::CreateUser, key: OpId(key), id: RequestId(id) }
    }

    fn judge(admission: &mut Admission, stamp: Stamp, request: &Request, now: ShardTime) -> Verdict {
        let verdict = admission.judge(stamp, request, now, REQUESTER);
        admission.answered(request.key);
        verdict
    }

    #[test]
    fn two_attempts_are_never_under_way_at_once() {
        let mut admission = Admission::default();
        admission.lead(Ballot::new(1, PodId(0)));
        let (stamp, time, request) = (admission.stamp(ShardTime(0)), ShardTime(0), request(1, 1));
        assert_eq!(admission.judge(stamp, &request, time, REQUESTER), Verdict::Admitted);
        assert_eq!(admission.judge(stamp, &request, time, REQUESTER), Verdict::Repeated);
        assert_eq!(admission.judge(stamp, &request, time, (PodId(2), CallId(1))), Verdict::Pending);
        admission.answered(OpId(1));
        assert_eq!(admission.judge(stamp, &request, time, (PodId(2), CallId(1))), Verdict::Admitted);
    }

    #[test]
    fn what_was_stamped_before_its_refusal_goes_back() {
        let mut admission = Admission::default();
        let ballot = Ballot::new(1, PodId(0));
        admission.lead(ballot);
        let time = ShardTime(0);
        let before = admission.stamp(time);
        assert_eq!(admission.judge(before, &request(1, 1), time, REQUESTER), Verdict::Admitted);
        admission.refuse(OpId(1), &REFUSAL);
        assert_eq!(judge(&mut admission, before, &request(1, 2), time), Verdict::Stale);
        assert_eq!(judge(&mut admission, before, &request(2, 3), time), Verdict::Admitted);
        let after = admission.stamp(time);
        assert_eq!(judge(&mut admission, after, &request(1, 1), time), Verdict::Refused(REFUSAL));
        assert_eq!(admission.judge(after, &request(1, 2), time, REQUESTER), Verdict::Admitted);
        admission.refuse(OpId(1), &REFUSAL);
        let after = admission.stamp(time);
        for repeated in [1, 2] {
            let request = request(1, repeated);
            assert_eq!(judge(&mut admission, after, &request, time), Verdict::Refused(REFUSAL));
        }
    }

    #[test]
    fn another_ballot_or_a_forgotten_past_goes_back() {
        let mut admission = Admission::default();
        admission.lead(Ballot::new(2, PodId(0)));
        let time = ShardTime(0);
        let old = Stamp { ballot: Ballot::new(1, PodId(1)), ..admission.stamp(time) };
        assert_eq!(judge(&mut admission, old, &request(1, 1), time), Verdict::Stale);
        let before = admission.stamp(time);
        for key in 0..=REFUSED_MAX as u128 {
            admission.refuse(OpId(key), &REFUSAL);
        }
        assert_eq!(
            judge(&mut admission, before, &request(u128::MAX, 1), time),
            Verdict::Stale,
            "it may have been forgotten"
        );
    }

    #[test]
    fn what_was_stamped_before_a_batch_goes_back() {
        let mut admission = Admission::default();
        admission.lead(Ballot::new(1, PodId(0)));
        let (stamp, time) = (admission.stamp(ShardTime(0)), ShardTime(0));
        admission.fence();
        assert_eq!(judge(&mut admission, stamp, &request(1, 1), time), Verdict::Stale);
    }

    #[test]
    fn what_is_older_than_the_kept_keys_has_an_unknown_outcome() {
        let mut admission = Admission::default();
        admission.lead(Ballot::new(1, PodId(0)));
        let stamp = admission.stamp(ShardTime(0));
        let (before, later) = (ShardTime(2 * keys::KEPT.0 - 1), ShardTime(3 * keys::KEPT.0));
        assert_eq!(
            judge(&mut admission, stamp, &request(1, 1), before),
            Verdict::Unknown,
            "it is applied later"
        );
        assert_eq!(judge(&mut admission, stamp, &request(1, 1), later), Verdict::Unknown);
    }
}
