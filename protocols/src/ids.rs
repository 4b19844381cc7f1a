//! Identifiers, as distinct types that cannot be mixed up.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::cmp::Ordering;
use std::fmt;

/// One process of the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PodId(pub u8);

/// The kind of data in a shard: one of the three shop modules, or the cluster's own metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Module {
    Order,
    Stock,
    Payment,
    Cluster,
}

/// The number of a shard within its module.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ShardNo(pub u16);

/// A fixed slice of one module's key space.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Shard {
    pub module: Module,
    pub no: ShardNo,
}

/// A voter's identity: a pod together with one of its disks. A pod that loses its disk forgets its promises, so it
/// returns as a different member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Member {
    pub pod: PodId,
    /// How many disks the pod had lost before this one.
    pub disk: u32,
}

/// Identifies one leader's term of office in a shard. Ballots are totally ordered, and the higher one wins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Ballot {
    pub round: u64,
    /// The member that leads in this ballot.
    pub by: Member,
}

/// The permanent id of a pod's disk, drawn at random when the data directory is first used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DiskId(pub u128);

/// A disk that has replaced a pod's lost disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Replacement {
    pub disk: DiskId,
    /// 1 for the pod's first replacement disk, 2 for the second, and so on.
    pub count: u32,
}

/// A checkout attempt: unique, and ordered within its payment shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TxnId {
    pub shard: ShardNo,
    pub ballot: Ballot,
    pub n: u64,
}

/// Distinguishes successive records with the same id: 0 if a normal request created the record, or else the number of
/// the test-data batch that wrote it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Incarnation(pub u64);

/// Hash of (idempotency key, method, path): what makes a repeated request the same request.
///
/// Serialized as 16 bytes: a hash is uniform, and as a varint would take 19.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OpId(pub u128);

impl DiskId {
    /// Stands for "no disk yet". No real disk has this id.
    pub const NONE: Self = Self(0);
}

impl Shard {
    #[must_use]
    pub const fn new(module: Module, no: u16) -> Self {
        Self { module, no: ShardNo(no) }
    }
    /// The one group that holds the cluster map and the batch records.
    pub const CLUSTER: Self = Self::new(Module::Cluster, 0);

    /// Staged copies have the numbers from this one up to twice as much. No real shard has so high a number.
    const STAGED: u16 = 1 << 14;

    /// The name of this shard's *staged copy*: the place on a pod's disk where a snapshot is written while it arrives. Such a name
    /// is never stored or sent.
    #[must_use]
    pub const fn staged(self) -> Self {
        Self::new(self.module, self.no.0 | Self::STAGED)
    }
    #[must_use]
    pub const fn is_staged(self) -> bool {
        self.no.0 / Self::STAGED == 1
    }
    /// The shard whose staged copy this is. Any other shard is returned as it is.
    #[must_use]
    pub const fn unstaged(self) -> Self {
        if self.is_staged() { Self::new(self.module, self.no.0 - Self::STAGED) } else { self }
    }
}

impl From<PodId> for Member {
    /// The member on the pod's first disk.
    fn from(pod: PodId) -> Self {
        Self { pod, disk: 0 }
    }
}

impl Ballot {
    /// Below every ballot that is ever used.
    pub const ZERO: Self = Self { round: 0, by: Member { pod: PodId(0), disk: 0 } };

    #[must_use]
    pub fn new(round: u64, by: impl Into<Member>) -> Self {
        Self { round, by: by.into() }
    }
    #[must_use]
    pub const fn pod(self) -> PodId {
        self.by.pod
    }
    /// The ballot of `member` in the next round, which is above `self`.
    #[must_use]
    pub const fn next(self, member: Member) -> Self {
        Self { round: self.round + 1, by: member }
    }
}

/// Orders by shard, ballot and number. Nearly all ids that are compared differ only in the number, and a test for equality
/// is cheaper than one for order.
impl Ord for TxnId {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        if self.shard == other.shard && self.ballot == other.ballot {
            self.n.cmp(&other.n)
        } else {
            (self.shard, &self.ballot).cmp(&(other.shard, &other.ballot))
        }
    }
}

impl PartialOrd for TxnId {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Serialize for OpId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.to_be_bytes().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for OpId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        <[u8; 16]>::deserialize(deserializer).map(|bytes| Self(u128::from_be_bytes(bytes)))
    }
}

impl fmt::Display for PodId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "p{}", self.0)
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.disk {
            0 => self.pod.fmt(f),
            disk => write!(f, "{}/{disk}", self.pod),
        }
    }
}

impl fmt::Display for DiskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl Module {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Order => "order",
            Self::Stock => "stock",
            Self::Payment => "payment",
            Self::Cluster => "cluster",
        }
    }
}

impl fmt::Display for Module {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.module, self.no.0)
    }
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.round, self.by)
    }
}

impl fmt::Display for TxnId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "t{}:{}:{}", self.shard.0, self.ballot, self.n)
    }
}

impl fmt::Display for OpId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}
