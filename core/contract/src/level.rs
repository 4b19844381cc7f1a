//! Cluster levels: which formats the pods of a cluster may send and store.
//!
//! Each level adds formats to the one before, and a build reads all levels up to its highest. Until an operator raises the
//! level, a new build writes only what the older one understands, so that the two run side by side and any pod can go back.
//! This is Kafka's `metadata.version` (KIP-778), with a mark on each disk as in CockroachDB.

use kassa_protocols::ids::DiskId;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Marks a disk id whose last byte is a level. An id of random bits has this tag only once in 2^40 times.
const TAG: [u8; 5] = *b"kassa";
/// Where the tag begins among the id's 16 bytes. The bytes before it are random.
const TAG_AT: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Level(pub u8);

impl Level {
    /// The level of every build that knows nothing of levels.
    pub const FIRST: Self = Self(1);
    /// The first level at which shards keep a ledger.
    pub const LEDGER: Self = Self(2);
    /// The first level at which the confirmations of many checkouts share commands.
    pub const CHECKOUT_BATCHES: Self = Self(3);
    /// The first level at which a restore or a forced recovery leaves an entry in each ledger.
    pub const FORKS: Self = Self(3);
    /// The first level with currencies, tax, shipping, holds that change, limits and locations.
    pub const COMMERCE: Self = Self(3);
    /// The first level at which a refund's default tax follows the refunded lines.
    pub const TAX_BY_LINES: Self = Self(4);
    /// The first level with settled refunds, voids, actors, the names of items, and lists of orders from the oldest on.
    pub const CORRECTIONS: Self = Self(4);
    /// The first level at which the cluster group records the pods' zones.
    pub const ZONES: Self = Self(4);
    /// The first level at which a lookup of items or customers makes one call for each shard, and may be a quorum read.
    pub const LOOKUPS: Self = Self(5);
    /// The first level at which a shipment with an empty reference takes a tracking number.
    pub const EMPTY_REFERENCES: Self = Self(5);
    /// The first level at which a shard moves through a joint membership.
    pub const JOINT_MOVES: Self = Self(5);
    /// The first level at which a pod tells its peers that their cluster has formed beside an older one.
    pub const SECOND_CLUSTERS: Self = Self(5);
    /// The first level at which an order's lines have rates of tax.
    pub const TAX_RATES: Self = Self(6);
    /// The first level with invoices, payments and failed refunds, by which an order has money outstanding.
    pub const DEBTS: Self = Self(7);
    /// The first level with lines outside tax, and at which a refund's tax has to follow its rate.
    pub const TAX_RETURNS: Self = Self(7);
    /// The highest level that this build supports.
    pub const HIGHEST: Self = Self(7);

    /// Makes a random disk id that ends in this level, which is the highest that the pod's build supports.
    #[must_use]
    pub fn tag(self, random: u128) -> DiskId {
        let mut bytes = random.to_be_bytes();
        let [tag @ .., level] = &mut bytes[TAG_AT..] else { unreachable!("an id is longer than its tag") };
        tag.copy_from_slice(&TAG);
        *level = self.0;
        DiskId(u128::from_be_bytes(bytes))
    }

    /// The level at which a cluster of these disks has formed: the highest that all of its first pods supported.
    ///
    /// Like the cluster's id, the level is a function of the disk ids, so all pods agree on it without a vote. The
    /// handshake between pods cannot carry the level as a field, since a pod of level 1 refuses any new field.
    #[must_use]
    pub fn of_founders<'a>(disks: impl IntoIterator<Item = &'a DiskId>) -> Self {
        let of_disk = |disk: &DiskId| match disk.0.to_be_bytes()[TAG_AT..].split_last() {
            Some((&level, tag)) if tag == TAG => Self(level).max(Self::FIRST),
            Some(_) | None => Self::FIRST,
        };
        disks.into_iter().map(of_disk).min().unwrap_or_default()
    }
}

impl Default for Level {
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The program that a pod runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Build {
    pub version: String,
    /// The abbreviated commit that the program was built from, or `unknown`.
    pub commit: String,
    /// The highest cluster level that the program supports.
    pub level_max: Level,
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (commit {}, highest cluster level {})", self.version, self.commit, self.level_max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_forms_at_the_level_of_its_oldest_build() {
        let (old, new, newer) =
            (DiskId(u128::MAX / 7), Level(2).tag(u128::MAX / 11), Level(3).tag(u128::MAX));
        assert_eq!(Level::of_founders(&[new, newer]), Level(2));
        assert_eq!(Level::of_founders(&[newer]), Level(3));
        assert_eq!(Level::of_founders(&[new, old, newer]), Level::FIRST);
    }

    #[test]
    fn the_tag_keeps_its_place() {
        assert_eq!(Level(2).tag(u128::MAX).to_string(), "ffffffffffffffffffff6b6173736102");
    }
}
