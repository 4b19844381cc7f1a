//! Records the cluster level over time, so that a restored cluster gets the level that the old cluster had at that time.
//!
//! The manifest has an `Origin`, with the id and the settings of the cluster that is backed up. The levels are stored as
//! extra keys among those settings. That is safe with kassa 0.2.0, which keeps all keys when it rewrites the manifest, and
//! takes only keys with a dot for configuration. A cluster at level 2 adds no key.

use kassa_contract::ledger::{LedgerTime, Origin};
use kassa_contract::level::Level;

/// The key in `Origin::settings` for the cluster's level. In a manifest, it holds the level at the backup's beginning.
const LEVEL: &str = "level";
/// The prefix of a key that ends in a time in milliseconds. The value is the level from that time on.
const LEVEL_FROM: &str = "level_from_";

/// Adds the cluster's level to `origin`, the id and settings that a cluster reports to a backup. Level 2 is the default, and
/// is left out.
#[must_use]
pub fn with_level(mut origin: Origin, level: Level) -> Origin {
    origin.settings.extend((level > Level::LEDGER).then(|| (LEVEL.to_owned(), level.to_string())));
    origin
}

#[must_use]
pub fn level_at(origin: &Origin, time: LedgerTime) -> Level {
    changes(origin).filter(|(from, _)| *from <= time).max().map_or(Level::LEDGER, |(_, level)| level)
}

/// The highest level that the cluster has had. The level can fall when old copies of the disks are put back.
pub(super) fn highest(origin: &Origin) -> Level {
    changes(origin).map(|(_, level)| level).max().unwrap_or(Level::LEDGER)
}

fn changes(origin: &Origin) -> impl Iterator<Item = (LedgerTime, Level)> {
    origin.settings.iter().filter_map(|(key, level)| {
        let from = if key == LEVEL { 0 } else { key.strip_prefix(LEVEL_FROM)?.parse().ok()? };
        Some((LedgerTime(from), Level(level.parse().ok()?)))
    })
}

/// Records that the cluster is now at `level`, if that is a change. `until` is the time that the previous backup run
/// reached.
///
/// The level changed at an unknown time between the two runs, so it is recorded from the earlier run on. Otherwise a restore to a
/// time in between could hold entries of the higher level, and an older release would wrongly accept the restored data.
pub(super) fn record(origin: &mut Origin, until: LedgerTime, level: Level) {
    if level != level_at(origin, LedgerTime(u64::MAX)) {
        origin.settings.insert(format!("{LEVEL_FROM}{}", until.0 + 1), level.to_string());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_time_has_its_level() {
        let mut origin = with_level(Origin::default(), Level(2));
        record(&mut origin, LedgerTime(50), Level(2));
        assert_eq!(origin, Origin::default(), "level 2 leaves the manifest as 0.2.0 writes it");
        record(&mut origin, LedgerTime(98), Level(3));
        record(&mut origin, LedgerTime(200), Level(3));
        record(&mut origin, LedgerTime(999), Level(4));
        assert_eq!([98, 99, 999, 1_000].map(|time| level_at(&origin, LedgerTime(time)).0), [2, 3, 3, 4]);
        assert_eq!(level_at(&with_level(Origin::default(), Level(3)), LedgerTime(1)), Level(3));
    }
}
