//! Zones: groups of pods that fail together, such as a data centre, a rack or a machine.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The longest name of a zone. The value of a Kubernetes label has the same limit.
const CHARACTERS_MAX: usize = 63;

/// The name of a zone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Zone(String);

/// Why a text is not the name of a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadZone {
    #[error("a zone's name has 1 to {CHARACTERS_MAX} characters, not {0}")]
    Length(usize),
    /// Such a character is easily overlooked, and would make one zone count as two.
    #[error("a zone's name has no white space or control characters, but this one has {0:?}")]
    Character(char),
}

impl Zone {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Zone {
    type Err = BadZone;

    fn from_str(name: &str) -> Result<Self, BadZone> {
        let length = name.chars().count();
        if !(1..=CHARACTERS_MAX).contains(&length) {
            return Err(BadZone::Length(length));
        }
        match name.chars().find(|it| it.is_whitespace() || it.is_control()) {
            Some(character) => Err(BadZone::Character(character)),
            None => Ok(Self(name.to_owned())),
        }
    }
}

impl fmt::Display for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// What a pod knows of the cluster's zones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneStatus {
    /// The zone in this pod's configuration.
    pub own: Option<Zone>,
    /// The zones that the cluster group has recorded for the current pods. A pod without a zone is not listed.
    pub pods: BTreeMap<u8, Zone>,
    /// The zones without which a shard or the cluster group would have no majority, even if all other pods ran.
    pub critical: Vec<Zone>,
    /// Whether the cluster has zones, and enough pods in enough of them that moves will leave no zone critical.
    pub can_spread: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_1_to_63_visible_characters() {
        let error = |name: &str| name.parse::<Zone>().err();
        assert_eq!([error("a"), error("eu-west-1a"), error(&"ü".repeat(63))], [None; 3]);
        assert_eq!(error(""), Some(BadZone::Length(0)));
        assert_eq!(error(&"a".repeat(64)), Some(BadZone::Length(64)));
        assert_eq!(error("a "), Some(BadZone::Character(' ')));
        assert_eq!(error("a\u{1b}"), Some(BadZone::Character('\u{1b}')));
    }
}
