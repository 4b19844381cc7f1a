//! A map from shard numbers to shards. It is an array and not a tree, since one checkout makes dozens of lookups.
//!
//! Most rounds concern few shards, so the map also tracks which shards a round must visit. At its end, a round *parks* the shards
//! that it has visited, and later rounds skip them. A shard is *active* again once its next timer is due, or once it is borrowed
//! mutably. Giving a shard work takes such a borrow, so no caller can forget to make the shard active.

use kassa_protocols::ids::ShardNo;
use kassa_protocols::time::Time;

/// The value of `parked_until` for a shard that may have changed since it was parked.
const ACTIVE: Time = Time(0);

pub struct ShardMap<T>(Vec<Option<Slot<T>>>);

struct Slot<T> {
    shard: Box<T>,
    parked_until: Time,
}

impl<T> Slot<T> {
    fn activate(&mut self) -> &mut T {
        self.parked_until = ACTIVE;
        &mut self.shard
    }
}

impl<T> ShardMap<T> {
    pub const fn new() -> Self {
        Self(Vec::new())
    }
    pub fn get(&self, no: ShardNo) -> Option<&T> {
        Some(&self.0.get(usize::from(no.0))?.as_ref()?.shard)
    }
    pub fn get_mut(&mut self, no: ShardNo) -> Option<&mut T> {
        Some(self.0.get_mut(usize::from(no.0))?.as_mut()?.activate())
    }
    /// Like [`Self::get_mut`], but does not make the round visit the shard. So the caller must not give the shard work or set one
    /// of its timers, which would be noticed late.
    pub fn get_mut_parked(&mut self, no: ShardNo) -> Option<&mut T> {
        Some(&mut self.0.get_mut(usize::from(no.0))?.as_mut()?.shard)
    }
    pub fn insert(&mut self, no: ShardNo, shard: T) {
        let at = usize::from(no.0);
        self.0.resize_with(self.0.len().max(at + 1), || None);
        self.0[at] = Some(Slot { shard: Box::new(shard), parked_until: ACTIVE });
    }
    pub fn remove(&mut self, no: ShardNo) -> Option<Box<T>> {
        Some(self.0.get_mut(usize::from(no.0))?.take()?.shard)
    }
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.0.iter().flatten().map(|slot| &*slot.shard)
    }
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut().flatten().map(Slot::activate)
    }
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (ShardNo, &mut T)> {
        (0..).zip(&mut self.0).filter_map(|(no, slot)| Some((ShardNo(no), slot.as_mut()?.activate())))
    }

    /// Applies `change` to all shards, without making the round visit them. So `change` must not give a shard work or set one of
    /// its timers, which would be noticed late.
    pub fn inform_all(&mut self, mut change: impl FnMut(&mut T)) {
        self.0.iter_mut().flatten().for_each(|slot| change(&mut slot.shard));
    }

    pub fn activate_all(&mut self) {
        self.0.iter_mut().flatten().for_each(|slot| slot.parked_until = ACTIVE);
    }

    pub fn active(&mut self, now: Time) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut().flatten().filter(move |slot| slot.parked_until <= now).map(Slot::activate)
    }

    /// Runs `finish` on each active shard, and parks the shard until the time that `finish` returns.
    pub fn park(&mut self, now: Time, mut finish: impl FnMut(&mut T) -> Time) {
        for slot in self.0.iter_mut().flatten().filter(|slot| slot.parked_until <= now) {
            slot.parked_until = finish(&mut slot.shard);
        }
    }

    /// The earliest timer of all shards. `next_wakeup` computes the timer of a shard that is not parked.
    pub fn next_wakeup(&self, next_wakeup: impl Fn(&T) -> Time) -> Time {
        let of_slot = |slot: &Slot<T>| match slot.parked_until {
            ACTIVE => next_wakeup(&slot.shard),
            until => until,
        };
        self.0.iter().flatten().map(of_slot).fold(Time::NEVER, Time::min)
    }
}
