//! A pod's figures for monitoring, as of one moment.

use super::counts::Counts;
use super::pod::Node;
use kassa_protocols::ids::{Module, PodId};
use kassa_protocols::time::{Span, Time};
use std::collections::{BTreeMap, BTreeSet};

/// What only monitoring asks for; `Status` has the rest.
#[derive(Clone, Debug, Default)]
pub struct Figures {
    pub counts: Counts,
    /// Shards of each module, held here or not.
    pub shards: u16,
    /// Units that are set aside by checkouts, in shards that this pod leads: how many checkouts, and since when the
    /// oldest has done so, as far as this pod has led them.
    pub reservations: u64,
    pub oldest_reservation: Span,
    /// Checkouts that wait for units that others have set aside.
    pub waiting: u64,
    /// By module: how many entries the replica here that is furthest behind lacks, as far as it has heard.
    pub lag: BTreeMap<Module, u64>,
    /// How long the log is that no checkpoint covers yet.
    pub log_bytes: u64,
    /// How long each other pod takes to answer.
    pub round_trips: BTreeMap<PodId, Span>,
    /// The other pods that are stopping, or have stopped in good order and are not back.
    pub told_to_stop: BTreeSet<PodId>,
}

impl Node {
    #[must_use]
    pub fn figures(&self, now: Time) -> Figures {
        let (mut reservations, mut waiting, mut oldest) = (0, 0, now);
        for stock in self.stock.values() {
            let participant = &stock.participant;
            let (held, since) = participant.held();
            reservations += held as u64;
            oldest = oldest.min(since.unwrap_or(now));
            waiting += participant.waiting() as u64;
        }
        Figures {
            counts: self.counts(),
            shards: self.config.shards,
            reservations,
            oldest_reservation: now.since(oldest),
            waiting,
            lag: self.lag(),
            round_trips: self.pace.round_trips().collect(),
            told_to_stop: self.told_to_stop(),
            log_bytes: self.log.bytes() as u64,
        }
    }

    /// What all shards have counted.
    pub(super) fn counts(&self) -> Counts {
        let stock = self.stock.values().map(|stock| &stock.group.out);
        let payment = self.payment.values().map(|payment| &payment.group.out);
        let mut sum = Counts::default();
        for out in stock.chain(payment).chain([&self.cluster.group.out]) {
            sum.add(&out.counts);
        }
        sum
    }

    fn lag(&self) -> BTreeMap<Module, u64> {
        let mut lag = BTreeMap::new();
        for group in self.groups() {
            let most: &mut u64 = lag.entry(group.shard().module).or_default();
            *most = group.replica().lacks().unwrap_or_default().max(*most);
        }
        lag
    }
}
