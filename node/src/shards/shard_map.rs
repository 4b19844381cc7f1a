//! A map from shard numbers to values. It is an array and not a tree, since one checkout makes dozens of lookups.

use kassa_protocols::ids::ShardNo;

pub struct ShardMap<T>(Vec<Option<Box<T>>>);

impl<T> ShardMap<T> {
    pub const fn new() -> Self {
        Self(Vec::new())
    }
    pub fn get(&self, no: ShardNo) -> Option<&T> {
        self.0.get(usize::from(no.0))?.as_deref()
    }
    pub fn get_mut(&mut self, no: ShardNo) -> Option<&mut T> {
        self.0.get_mut(usize::from(no.0))?.as_deref_mut()
    }
    pub fn insert(&mut self, no: ShardNo, value: T) {
        let at = usize::from(no.0);
        self.0.resize_with(self.0.len().max(at + 1), || None);
        self.0[at] = Some(Box::new(value));
    }
    pub fn remove(&mut self, no: ShardNo) -> Option<Box<T>> {
        self.0.get_mut(usize::from(no.0))?.take()
    }
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.0.iter().filter_map(Option::as_deref)
    }
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut().filter_map(Option::as_deref_mut)
    }
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (ShardNo, &mut T)> {
        (0..).zip(&mut self.0).filter_map(|(no, value)| Some((ShardNo(no), value.as_deref_mut()?)))
    }
}
