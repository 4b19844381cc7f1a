//! All shards of a pod, whichever module they are of.

use super::pod::Node;
use super::replicated::Replicated;
use crate::modules::batch::Load;
use kassa_protocols::ids::{Module, PodId, Shard};
use kassa_protocols::tables::State;
use kassa_protocols::time::Time;

impl Node {
    /// The replica here of a shard. Orders have none: they go with their payments.
    pub(super) fn group(&self, shard: Shard) -> Option<&dyn Replicated> {
        match shard.module {
            Module::Cluster => Some(&self.cluster.group),
            Module::Stock => self.stock.get(&shard.no).map(|stock| &stock.group as _),
            Module::Payment => self.payment.get(&shard.no).map(|payment| &payment.group as _),
            Module::Order => None,
        }
    }
    pub(super) fn group_mut(&mut self, shard: Shard) -> Option<&mut dyn Replicated> {
        match shard.module {
            Module::Cluster => Some(&mut self.cluster.group),
            Module::Stock => self.stock.get_mut(&shard.no).map(|stock| &mut stock.group as _),
            Module::Payment => self.payment.get_mut(&shard.no).map(|payment| &mut payment.group as _),
            Module::Order => None,
        }
    }

    pub(super) fn groups(&self) -> impl Iterator<Item = &dyn Replicated> {
        let stock = self.stock.values().map(|stock| &stock.group as &dyn Replicated);
        let payment = self.payment.values().map(|payment| &payment.group as &dyn Replicated);
        std::iter::once(&self.cluster.group as &dyn Replicated).chain(stock).chain(payment)
    }
    pub(super) fn groups_mut(&mut self) -> impl Iterator<Item = &mut dyn Replicated> {
        let stock = self.stock.values_mut().map(|stock| &mut stock.group as &mut dyn Replicated);
        let payment = self.payment.values_mut().map(|payment| &mut payment.group as &mut dyn Replicated);
        std::iter::once(&mut self.cluster.group as &mut dyn Replicated).chain(stock).chain(payment)
    }

    /// The records of all shards here.
    pub(super) fn states(&self) -> impl Iterator<Item = &State> {
        self.groups().map(Replicated::state).chain(self.payment.values().map(|payment| &payment.orders.state))
    }

    /// Questions and messages that are of no shard of this pod go nowhere; nothing else may.
    #[must_use]
    pub(super) fn holds(&self, shard: Shard) -> bool {
        match shard.module {
            Module::Cluster => true,
            Module::Stock => self.stock.contains_key(&shard.no),
            Module::Order | Module::Payment => self.payment.contains_key(&shard.no),
        }
    }

    /// The shards that this pod holds, but for those of orders, which go with payment.
    #[must_use]
    pub(super) fn shards(&self) -> Vec<Shard> {
        let stock = self.stock.keys().map(|no| Shard { module: Module::Stock, no });
        let payment = self.payment.keys().map(|no| Shard { module: Module::Payment, no });
        stock.chain(payment).chain([Shard::CLUSTER]).collect()
    }

    /// Takes what its shards have gathered.
    pub(super) fn take_effects(&mut self) {
        self.out.take(&mut self.cluster.group.out);
        self.stock.values_mut().for_each(|stock| self.out.take(&mut stock.group.out));
        self.payment.values_mut().for_each(|payment| payment.pass_on(&mut self.out));
    }

    pub(super) fn take_effects_of(&mut self, shard: Shard) {
        let no = &shard.no;
        match shard.module {
            Module::Cluster => self.out.take(&mut self.cluster.group.out),
            Module::Stock => {
                self.stock.get_mut(no).into_iter().for_each(|stock| self.out.take(&mut stock.group.out));
            }
            Module::Payment | Module::Order => {
                self.payment.get_mut(no).into_iter().for_each(|payment| payment.pass_on(&mut self.out));
            }
        }
    }

    /// Every shard's leader logs what the cluster group holds, unasked.
    pub(super) fn follow_batches(&mut self) {
        let loading: Vec<_> = self.cluster.group.machine.loading().cloned().collect();
        for batch in loading {
            if matches!(batch.load, Load::Items { .. }) {
                for stock in self.stock.values_mut() {
                    stock.follow(&batch);
                }
            } else {
                for payment in self.payment.values_mut() {
                    payment.follow(&batch);
                    payment.pass_on(&mut self.out);
                }
            }
        }
    }

    /// The link to a pod is up: what it coordinated may be known now.
    pub(super) fn inquire_of(&mut self, now: Time, pod: PodId) {
        for payment in self.payment.values_mut() {
            payment.inquire(now, Some(pod));
            payment.pass_on(&mut self.out);
        }
    }
}
