//! The blocking two-phase commit (Gray 1978; Bernstein, Hadzilacos and Goodman 1987, chapter 7): the coordinator's decisions, and
//! the doubts of a participant that has voted yes.
//!
//! The protocol presumes abort. A coordinator syncs a commit to its own disk before it tells anyone, and reports a transaction
//! without such a record as aborted. No other pod may do that. While the coordinator is down, its participants stay in doubt and
//! keep their locks.

use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{PodId, TxnId};
use kassa_protocols::time::{Span, Time};
use std::collections::BTreeMap;

/// How long a question to a coordinator waits for its answer before it is asked again.
pub const ASK_AGAIN: Span = Span::from_millis(300);

/// How a transaction ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Decision {
    Commit,
    Abort,
}

/// The commits that this pod has decided, and that participants may still ask about. The value says whether the decision is on
/// this pod's disk yet. No other disk has it.
#[derive(Clone, Debug, Default, Hash)]
pub struct Decisions {
    made: BTreeMap<TxnId, bool>,
}

impl Decisions {
    /// Restores a decision from the log.
    pub fn recover(&mut self, txn: TxnId) {
        self.made.insert(txn, true);
    }

    /// Decides to commit. The caller logs the decision, and reveals it only after [`Self::durable`].
    pub fn make(&mut self, txn: TxnId) {
        let known = self.made.insert(txn, false);
        assert!(known.is_none(), "{txn:?} is decided once");
    }

    /// Records that the decision is on disk.
    pub fn durable(&mut self, txn: TxnId) {
        self.made.entry(txn).and_modify(|is_durable| *is_durable = true);
    }

    /// The outcome to tell a participant that asks about `txn`. The caller must check that this pod is not still deciding `txn`,
    /// since a transaction without a decision counts as aborted. `None` while the decision is being synced.
    pub fn answer(&self, txn: TxnId) -> Option<Decision> {
        match self.made.get(&txn) {
            Some(true) => Some(Decision::Commit),
            Some(false) => None,
            None => Some(Decision::Abort),
        }
    }

    /// Drops a decision that no participant will ask about any more.
    pub fn forget(&mut self, txn: TxnId) {
        self.made.remove(&txn);
    }

    /// The oldest transaction whose decision is still kept. Transaction ids sort by the ballot of their coordinator.
    pub fn first(&self) -> Option<TxnId> {
        self.made.keys().next().copied()
    }

    /// All transactions whose decisions are kept. No table stores them, so they must be written to the pod's log again before its
    /// old records are deleted.
    pub fn iter(&self) -> impl Iterator<Item = TxnId> {
        self.made.keys().copied()
    }

    pub fn len(&self) -> usize {
        self.made.len()
    }
}

/// The transactions in doubt: the payment shard has voted to commit them, but only an earlier leader, their coordinator, knows
/// the outcome.
#[derive(Clone, Debug, Default, Hash)]
pub struct Doubts {
    /// For each transaction, when its coordinator was last asked for the outcome.
    open: BTreeMap<TxnId, Option<Time>>,
}

impl Doubts {
    pub fn new(txns: impl Iterator<Item = TxnId>) -> Self {
        Self { open: txns.map(|txn| (txn, None)).collect_tree() }
    }

    /// The transactions to ask about now, by coordinator. Each question is repeated after [`ASK_AGAIN`], or at once if its
    /// coordinator is `back`, a pod that has just reconnected.
    pub fn ask(&mut self, now: Time, back: Option<PodId>) -> BTreeMap<PodId, Vec<TxnId>> {
        let mut questions: BTreeMap<PodId, Vec<TxnId>> = BTreeMap::new();
        for (txn, asked) in &mut self.open {
            let pod = txn.ballot.pod();
            if back == Some(pod) || asked.is_none_or(|asked| now.since(asked) >= ASK_AGAIN) {
                *asked = Some(now);
                questions.entry(pod).or_default().push(*txn);
            }
        }
        questions
    }

    /// Ends the doubt about `txn`, if `from` is its coordinator. Returns whether a doubt has ended.
    pub fn told(&mut self, from: PodId, txn: TxnId) -> bool {
        txn.ballot.pod() == from && self.open.remove(&txn).is_some()
    }

    /// The coordinators that are waited for.
    pub fn waited_for(&self) -> impl Iterator<Item = PodId> {
        self.open.keys().map(|txn| txn.ballot.pod())
    }
    pub fn len(&self) -> usize {
        self.open.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_protocols::ids::{Ballot, ShardNo};

    fn txn(pod: u8, n: u64) -> TxnId {
        TxnId { shard: ShardNo(0), ballot: Ballot::new(1, PodId(pod)), n }
    }

    #[test]
    fn a_decision_is_told_once_it_is_on_disk_and_an_abort_is_presumed() {
        let mut decisions = Decisions::default();
        assert_eq!(decisions.answer(txn(0, 1)), Some(Decision::Abort));
        decisions.make(txn(0, 1));
        assert_eq!(decisions.answer(txn(0, 1)), None, "it may be lost yet");
        decisions.durable(txn(0, 1));
        assert_eq!(decisions.answer(txn(0, 1)), Some(Decision::Commit));
        let mut restarted = Decisions::default();
        decisions.iter().for_each(|txn| restarted.recover(txn));
        assert_eq!(restarted.answer(txn(0, 1)), Some(Decision::Commit));
        decisions.forget(txn(0, 1));
        assert_eq!(decisions.len(), 0);
    }

    #[test]
    fn only_the_pod_that_coordinated_is_asked_and_believed() {
        let mut doubts = Doubts::new([txn(0, 1), txn(2, 1)].into_iter());
        let all = BTreeMap::from([(PodId(0), vec![txn(0, 1)]), (PodId(2), vec![txn(2, 1)])]);
        assert_eq!(doubts.ask(Time(0), None), all);
        assert!(doubts.ask(Time(0), None).is_empty(), "they were just asked");
        assert_eq!(doubts.ask(Time(0), Some(PodId(2))).keys().collect::<Vec<_>>(), [&PodId(2)], "it is back");
        assert_eq!(doubts.ask(Time(0) + ASK_AGAIN, None), all);
        assert!(!doubts.told(PodId(1), txn(0, 1)));
        assert!(doubts.told(PodId(0), txn(0, 1)));
        assert!(!doubts.told(PodId(0), txn(0, 1)), "it is no news");
        assert_eq!(doubts.waited_for().collect::<Vec<_>>(), [PodId(2)]);
    }
}
