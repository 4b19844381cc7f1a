//! Words and messages.

use crate::ids::{Ballot, Member, OpId};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// One operation of a set. What its body means is nothing to its replication.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    pub id: OpId,
    pub body: Bytes,
}

/// What merging did to an entity's set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Merged {
    pub changed: bool,
    /// The entity's digest before and after; 0 for an empty set.
    pub before: u64,
    pub after: u64,
}

/// The sets of one shard, as their keeper holds them. Merging must be commutative, associative and
/// idempotent, and a digest independent of the order of merging.
pub trait Sets {
    fn merge(&mut self, entity: &[u8], items: &[Item]) -> Merged;
    /// Merges another replica's set, as [`Sets::whole`] gave it there.
    fn merge_whole(&mut self, entity: &[u8], set: &Bytes) -> Merged;
    /// All items of the entity: merged into a set, they make it no less than this one.
    fn items(&mut self, entity: &[u8]) -> Vec<Item>;
    /// The entity's set as one value, which costs the least to send and to take in; nothing for an empty set.
    fn whole(&mut self, entity: &[u8]) -> Option<Bytes>;
    /// The entities of a bucket (see [`bucket_of`]) and their digests, in order of entity.
    fn list(&mut self, bucket: u8) -> Vec<(Bytes, u64)>;
    /// The next entities with their whole sets, of this bucket behind `after` and of later ones, in order of bucket and
    /// entity; at most `count`, and about `bytes_max`. Nothing if there are none.
    fn page(&mut self, bucket: u8, after: &[u8], count: usize, bytes_max: usize) -> Vec<(Bytes, Bytes)>;
}

/// Buckets of entities by which replicas compare their sets.
pub const BUCKETS: u8 = 64;

const BUCKET_SEED: u64 = 0x6275_636b;

/// The bucket that an entity is in.
#[must_use]
pub fn bucket_of(entity: &[u8]) -> u8 {
    let bucket = xxh3_64_with_seed(entity, BUCKET_SEED) % u64::from(BUCKETS);
    u8::try_from(bucket).expect("there are fewer than 256 buckets")
}

/// What the digests of an entity's items start from. `life` keeps sets apart that replace each other.
#[must_use]
pub fn entity_seed(entity: &[u8], life: u64) -> u64 {
    xxh3_64_with_seed(entity, life)
}

/// One item's part in its entity's digest, which is the wrapping sum over all items.
#[must_use]
pub fn item_digest(entity_seed: u64, id: OpId, body: &[u8]) -> u64 {
    xxh3_64_with_seed(body, xxh3_64_with_seed(&id.0.to_be_bytes(), entity_seed))
}

/// What replicas say to each other.
///
/// | message | from → to | says |
/// |---|---|---|
/// | Update | journal's owner → peer | whoever holds my journal up to `prev` now holds it up to `seq` |
/// | Ack | peer → journal's owner | I hold your journal up to `seq`, on disk, and all that the owner under `has` held |
/// | Behind | journal's owner → peer | my journal no longer has what you lack of it: compare |
/// | Stored | to itself | the edits up to here, and so many merges of others', are on disk |
/// | Compare | any → any | my digests of these buckets; which differ from yours? |
/// | Compared | answer | the entities of those that do, and which buckets are left; under which ballot I own |
/// | NotUnder | answer | I have not promised that ballot, or a newer one |
/// | Owning | owner → all | I serve: if you have just started, or I ask for it, compare with me |
/// | Want | any → any | send me these entities |
/// | Page | any → any | send me the next entities behind this one, so many at the most |
/// | Contents | answer | the whole sets of the first ones asked for |
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    Update { seq: u64, prev: u64, sets: Vec<(Bytes, Vec<Item>)> },
    Ack { seq: u64, under: Ballot, has: Ballot },
    Behind { seq: u64 },
    Stored { seq: u64, merged: u64 },
    Compare(Compare),
    Compared(Compared),
    NotUnder { round: u64, promised: Ballot },
    Owning { asks: bool },
    Want { round: u64, entities: Vec<Bytes> },
    Page { round: u64, bucket: u8, after: Bytes, count: usize },
    Contents { round: u64, sets: Vec<(Bytes, Bytes)> },
}

/// The requester's digests of some buckets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compare {
    pub round: u64,
    /// Of an owner: the peer answers only if this is its newest promise.
    pub ballot: Option<Ballot>,
    /// The peer only gives its digests of the buckets that differ, and lists none.
    pub is_probe: bool,
    pub buckets: Vec<(u8, u64)>,
}

/// What a peer has in the buckets that differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compared {
    pub round: u64,
    pub seq: u64,
    pub owning: Option<Ballot>,
    pub entities: Vec<(Bytes, u64)>,
    /// The buckets that are not listed, with the peer's digests.
    pub more: Vec<(u8, u64)>,
}

/// What goes to the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// This replica began to run for the so-many-th time.
    Started { start: u64 },
    /// An edit taken here, with its place in the journal.
    Edited { seq: u64, entity: Bytes, items: Vec<Item> },
    /// What a peer's journal has up to `seq`, from where it was held before.
    Taken { from: Member, seq: u64, sets: Vec<(Bytes, Vec<Item>)> },
    /// Items that came out of the order of their journal.
    Merged { entity: Bytes, items: Vec<Item> },
    /// A peer's whole set, which came by comparison.
    Whole { entity: Bytes, set: Bytes },
    /// After a comparison: the peer's journal up to here is held.
    Compared { from: Member, seq: u64 },
}

/// For the layer above.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The edit may be answered: a majority has it on disk, each under no newer ballot than its owner's;
    /// or no majority can be reached, and this pod has it on disk.
    Durable { seq: u64 },
    /// The edit was taken by an owner that has been replaced: it is here, and will spread, but must
    /// not be answered as an owner's. To be asked of the new owner, under the same id.
    Fenced { seq: u64 },
    /// What was read when this ticket was given is durable.
    Passed { ticket: u64 },
    /// The owner that read has been replaced: the new one is to be asked.
    Void { ticket: u64 },
    /// The union of a majority is here, each at or after its promise: the owner may serve.
    Owning { ballot: Ballot },
    /// A comparison has ended. From now on this replica, and perhaps the peer, counts on the sets that it has fetched.
    Compared,
}

/// What a checkpoint of the sets stores with them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Durable {
    pub start: u64,
    pub seq: u64,
    /// Entries up to this one are no longer in the journal.
    pub journal_floor: u64,
    pub journal: Vec<(u64, Bytes)>,
    pub cursors: Vec<Cursor>,
    pub digests: Vec<u64>,
}

/// Where this replica stands with a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    pub peer: Member,
    /// Up to where this replica holds the peer's journal.
    pub received: u64,
    /// Up to where the peer has acknowledged this replica's journal.
    pub acked: u64,
}
