//! Deleting or replacing a whole shard without reading it.
//!
//! Each key begins with its shard and a *generation*. One record names the current generation of each shard. No read finds the
//! keys of another generation, and compaction drops them. So one write of that record clears a shard, or replaces it.
//!
//! The records that are to replace a shard are first written to a *staged* generation, which only this process knows. After a
//! crash it is thus garbage like any other.
//!
//! Invariant: a shard only ever moves to a generation above all that have records of it. So garbage never becomes visible.

use crate::error::ReadError;
use crate::record::{GENERATIONS_KEY, Prefix};
use fjall::Keyspace;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{PoisonError, RwLock};

/// A staged generation is at least this far above the current one. Releases up to 0.10.0 clear a shard by taking the next
/// generation, whatever it holds. After a return to such a release, a shard would have to leave the pod this many times before
/// it met a staged generation that a crash has left behind.
const STAGED_GAP: u32 = 1 << 12;
/// The bit in which the number of a staged copy differs from its shard's.
const STAGED_BIT: u16 = 1 << 14;

/// The number under which the staged copy of `shard` is read, written and cleared. Such numbers are those from 16,384 to 49,151,
/// so a shard must have another.
#[must_use]
pub const fn staged(shard: u16) -> u16 {
    shard ^ STAGED_BIT
}

pub const fn is_staged(number: u16) -> bool {
    matches!(number / STAGED_BIT, 1 | 2)
}

#[derive(Clone, Debug, Default)]
pub struct Generations {
    /// The generation of each shard that was ever cleared or replaced. All other shards are at generation 0.
    current: BTreeMap<u16, u32>,
    /// The generations of staged copies, by the numbers of those copies.
    staged: BTreeMap<u16, u32>,
}

impl Generations {
    pub fn read(records: &Keyspace) -> Result<Self, ReadError> {
        let stored = records.get(GENERATIONS_KEY)?;
        let (prefixes, []) = stored.as_deref().unwrap_or_default().as_chunks() else {
            return Err(ReadError::Missing("the generation of a shard".into()));
        };
        let current =
            prefixes.iter().copied().map(Prefix::decode).map(|it| (it.shard, it.generation)).collect();
        Ok(Self { current, ..Self::default() })
    }

    pub fn encode(&self) -> Vec<u8> {
        self.current.keys().flat_map(|&shard| self.prefix(shard).encode()).collect()
    }

    /// The prefix of the keys of a shard, or of a staged copy. No key has the prefix of a copy that has not begun.
    pub fn prefix(&self, number: u16) -> Prefix {
        match self.staged.get(&number) {
            Some(&generation) => Prefix { shard: staged(number), generation },
            None => {
                Prefix { shard: number, generation: self.current.get(&number).copied().unwrap_or_default() }
            }
        }
    }

    /// Begins the staged copy of a shard, unless it has begun already.
    pub fn stage(&mut self, shard: u16, records: &Keyspace) -> fjall::Result<()> {
        if !self.staged.contains_key(&staged(shard)) {
            self.staged.insert(staged(shard), self.unused(shard, STAGED_GAP, records)?);
        }
        Ok(())
    }

    /// Makes a shard's staged copy the shard.
    pub fn switch(&mut self, shard: u16) {
        let generation = self.staged.remove(&staged(shard)).expect("the shard has a staged copy");
        self.current.insert(shard, generation);
    }

    /// Makes garbage of a staged copy, or of a shard together with its staged copy.
    pub fn clear(&mut self, number: u16, records: &Keyspace) -> fjall::Result<()> {
        if is_staged(number) {
            self.staged.remove(&number);
        } else {
            self.staged.remove(&staged(number));
            self.current.insert(number, self.unused(number, 1, records)?);
        }
        Ok(())
    }

    /// The first generation that is at least `gap` above the shard's current one, and above all that have records.
    fn unused(&self, shard: u16, gap: u32, records: &Keyspace) -> fjall::Result<u32> {
        let above = |generation: u32, gap| {
            generation.checked_add(gap).expect("a shard is replaced fewer than a million times")
        };
        let lowest = Prefix { shard, generation: above(self.prefix(shard).generation, gap) };
        let last = records
            .range(&lowest.encode()[..]..&(shard + 1).to_be_bytes()[..])
            .next_back()
            .map(|it| it.key())
            .transpose()?;
        Ok(last
            .and_then(|key| Prefix::of(&key))
            .map_or(lowest.generation, |highest| above(highest.generation, 1)))
    }

    /// Whether no read finds any key from the prefix `first` to the prefix `last`, which must be of one shard.
    pub fn is_garbage(&self, first: Prefix, last: Prefix) -> bool {
        [first.shard, staged(first.shard)]
            .iter()
            .all(|&number| !(first..=last).contains(&self.prefix(number)))
    }

    /// Whether no read finds this stored key.
    pub fn is_garbage_key(&self, key: &[u8]) -> bool {
        Prefix::of(key).is_some_and(|prefix| self.is_garbage(prefix, prefix))
    }
}

/// The generations as far as they are synced to disk. If compaction dropped records for an unsynced clearing, a crash could
/// bring back a half-deleted shard.
#[derive(Debug, Default)]
pub struct Durable {
    generations: RwLock<Generations>,
    changes: AtomicU64,
}

impl Durable {
    pub fn get(&self) -> Generations {
        self.generations.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// `None` until the generations have been read from the store, which fjall must open first.
    pub fn get_if_read(&self) -> Option<Generations> {
        (self.changes() > 0).then(|| self.get())
    }

    pub fn set(&self, generations: Generations) {
        *self.generations.write().unwrap_or_else(PoisonError::into_inner) = generations;
        self.changes.fetch_add(1, Ordering::Release);
    }

    /// How often the generations have been set.
    pub fn changes(&self) -> u64 {
        self.changes.load(Ordering::Acquire)
    }

    pub fn prefix(&self, shard: u16) -> Prefix {
        self.generations.read().unwrap_or_else(PoisonError::into_inner).prefix(shard)
    }
}
