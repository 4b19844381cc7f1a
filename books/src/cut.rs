//! The books as of one time. The cut at T is all entries with a time up to T, in all shards.
//!
//! No effect in a cut lacks its decision, since a sale is stamped no earlier than the charge that caused it. A charge in the cut may
//! lack its sales, which follow shortly after. The same holds for a later decision about an order, and its delivery. Sales never wait
//! for a cut.

use super::{Cluster, Error, Result, all_shards, heads, read, seek, shards_of};
use kassa_contract::ledger::{Head, LedgerOp, LedgerTime, Position, Unfinished};
use kassa_protocols::breaks;
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::ledger::{Cause, Entry};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashSet};

/// So many pauses are waited for stock to confirm the charges of a cut, or for a new cluster's clock.
const PAUSES_MAX: u32 = 1_200;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cut {
    pub time: LedgerTime,
    pub shards: BTreeMap<Shard, Closed>,
}

/// One shard in a cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closed {
    /// All entries before this position are in the cut.
    pub certain: Position,
    /// Once the cut is closed. No entry from its end on is in the cut.
    pub head: Head,
    unfinished: Unfinished,
}

/// Takes the latest time of any shard as T, and has every shard go beyond it. So the cut has every change that was answered before
/// this call. No caller supplies T, since that could drag all ledgers into the future.
///
/// # Errors
/// If a shard does not answer.
pub async fn close(cluster: &(impl Cluster + ?Sized)) -> Result<Cut> {
    let shards = all_shards(cluster);
    for _ in 0..PAUSES_MAX {
        // Each leader puts its own clock in front of this command. That also begins the ledgers that have not begun.
        let before = heads(cluster, &shards, &LedgerOp::Advance(LedgerTime(0))).await?;
        if before.iter().any(|(head, _)| head.began.0 == 0) {
            cluster.pause().await;
            continue;
        }
        let time = before.iter().map(|(head, _)| head.time).max().unwrap_or_default();
        let op = if breaks::is("cut-left-open") {
            LedgerOp::Head
        } else {
            LedgerOp::Advance(LedgerTime(time.0 + 1))
        };
        let after = heads(cluster, &shards, &op).await?;
        let closed = before.iter().zip(after).map(|((before, _), (head, unfinished))| Closed {
            certain: before.end,
            head,
            unfinished,
        });
        return Ok(Cut { time, shards: shards.into_iter().zip(closed).collect() });
    }
    Err(Error::Unavailable("a shard's leader has no cluster clock: it hears no other pod".to_owned()))
}

/// A cut whose charges stock has confirmed.
pub struct Settled {
    pub cut: Cut,
    /// For each shard a position. The sales of all charges in the cut lie before it, and so do the charges of all those sales.
    pub ends: BTreeMap<Shard, Position>,
    /// The decisions after the cut that lie before those positions.
    pub later: HashSet<Cause>,
    /// Entries before this time do not count, since some of them may be trimmed.
    pub horizon: LedgerTime,
    /// For each shard the position of its first entry that counts.
    pub starts: BTreeMap<Shard, Position>,
}

impl Settled {
    /// Closes a cut, and waits until its charges are confirmed.
    ///
    /// # Errors
    /// If a shard does not answer, or charges stay unconfirmed.
    pub async fn take(cluster: &impl Cluster) -> Result<Self> {
        Self::as_if_trimmed(cluster, LedgerTime(0)).await
    }

    /// Like [`Self::take`], as it would be after a trim of the entries `before` that time.
    ///
    /// # Errors
    /// As above.
    pub async fn as_if_trimmed(cluster: &impl Cluster, before: LedgerTime) -> Result<Self> {
        let cut = cluster.cut().await?;
        let [stock, payment] =
            [Module::Stock, Module::Payment].map(|it| shards_of(cluster, it).collect::<Vec<_>>());
        let unfinished: Vec<_> = payment.iter().map(|shard| cut.shards[shard].unfinished).collect();
        if !breaks::is("cut-unsettled") {
            wait_until_finished(cluster, &unfinished).await?;
        }
        // Stock comes first: by the time that payment is asked, it has the charge of every sale so far.
        let mut ends = BTreeMap::new();
        for shards in [&stock, &payment] {
            let found = heads(cluster, shards, &LedgerOp::Head).await?;
            ends.extend(shards.iter().copied().zip(found.iter().map(|(head, _)| head.end)));
        }
        let mut later = HashSet::new();
        for shard in payment {
            let note = |_, entry: Entry| {
                later.extend(entry.decides().filter(|_| entry.time > cut.time));
                true
            };
            read(cluster, shard, cut.shards[&shard].certain..ends[&shard], note).await?;
        }
        let horizon = cut.trimmed().max(before.min(cut.time));
        let mut starts = BTreeMap::new();
        for &shard in cut.shards.keys() {
            let (start, head) =
                if horizon.0 == 0 { Default::default() } else { seek(cluster, shard, horizon).await? };
            // A seek passes over what was trimmed since the cut.
            if head.trimmed > horizon {
                return Err(Error::Trimmed(shard));
            }
            starts.insert(shard, start);
        }
        Ok(Self { cut, ends, later, horizon, starts })
    }

    /// The time before which entries do not count, unless all do.
    #[must_use]
    pub fn trimmed(&self) -> Option<LedgerTime> {
        (self.horizon.0 > 0).then_some(self.horizon)
    }

    /// Whether an account's entry at this position does not count. A restore leaves no position of an entry that was trimmed.
    #[must_use]
    pub fn is_trimmed(&self, shard: Shard, at: Option<Position>) -> bool {
        self.horizon.0 > 0 && at < Some(self.starts[&shard])
    }

    /// Whether an entry of stock, which lies before the end of its shard, carries out a decision in the cut.
    #[must_use]
    pub fn completes(&self, entry: &Entry) -> bool {
        entry.carries_out().is_some_and(|(_, cause)| !self.later.contains(&cause))
    }
}

/// Waits until stock has acknowledged all that was `unfinished` in each payment shard.
///
/// # Errors
/// If a shard does not answer, or that takes a minute.
pub async fn wait_until_finished(cluster: &impl Cluster, unfinished: &[Unfinished]) -> Result<()> {
    let (shards, mut pauses): (Vec<_>, _) = (shards_of(cluster, Module::Payment).collect(), 0);
    loop {
        let found = heads(cluster, &shards, &LedgerOp::Head).await?;
        let waits = |(before, (_, now)): (&Unfinished, &(Head, Unfinished))| {
            let deliveries = now.deliveries.filter(|_| !breaks::is("cut-ignores-deliveries"));
            before.outlasts(Unfinished { deliveries, ..*now })
        };
        let Some(at) = unfinished.iter().zip(&found).position(waits) else { return Ok(()) };
        pauses += 1;
        if pauses > PAUSES_MAX {
            return Err(Error::Unavailable(format!(
                "stock does not confirm the checkouts of {}",
                shards[at]
            )));
        }
        cluster.pause().await;
    }
}

impl Cut {
    /// All entries from this time on are there.
    #[must_use]
    pub fn trimmed(&self) -> LedgerTime {
        self.shards.values().map(|closed| closed.head.trimmed).max().unwrap_or_default()
    }

    /// When the first of the ledgers began. The others had no change until they began.
    #[must_use]
    pub fn began(&self) -> LedgerTime {
        self.shards.values().map(|closed| closed.head.began).min().unwrap_or_default()
    }

    /// The size of all ledgers.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.shards.values().map(|closed| closed.head.bytes).sum()
    }
}
