//! The *hello* is the handshake message in which a pod names itself, its disk and its settings. This file also has the rules
//! for accepting a peer.
//!
//! The dialer sends a [`Hello`]. The other pod answers with its own hello, or with a refusal. Any difference in settings is
//! refused, since two pods that hash keys or count votes differently would corrupt each other's data.

use super::formed::{ClusterId, Formed};
use kassa_contract::level::Level;
use kassa_protocols::collect::CollectTree;
use kassa_protocols::ids::{DiskId, PodId};
use kassa_protocols::timeline::{Conflict, Speaker, Timelines};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

/// The largest handshake frame. It has room for a [`Hello`] that describes a hundred disks and all settings.
pub const HELLO_BYTES_MAX: usize = 128 << 10;

/// The key in [`Terms`] for the cluster level that the sender's disk requires. The receiver compares it with the highest
/// level that it supports.
const LEVEL: &str = "level";
/// The key in [`Terms`] for the voters of the cluster group, as the sender knows them. Only a cluster with zones uses this
/// key, so no kassa below level 4 gets it. Pods need not agree on the value.
const VOTERS: &str = "voters";
/// Ends the value of [`LEVEL`] if the sender has left its cluster. Released pods would refuse a new key, but read only the
/// first word of that value.
const HAS_LEFT: &str = "; the pod has left its cluster";

/// What an operator should know about a pod that has left its cluster, and now runs among the pods of another.
pub(crate) const LEFT_OVER: &str = "its data directory is left over from another cluster, which the pod had left, and holds no \
     shard: empty that directory (on Kubernetes delete the volume claim and the pod), and the pod can join this cluster";

/// What an operator should do while too few pods have data. `kassa replace` cannot help then, since a refill needs a majority.
pub(crate) const MOUNT_OR_RESTORE: &str = "Mount the missing disks and restart their pods, and start any pod that is down. If most \
     disks are gone for good, see `kassa restore --help`, or without a backup `kassa recover --help`";

/// The named values on which all pods of a cluster must agree: settings, versions, and the set of pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms(BTreeMap<String, String>);

/// How a pod introduces itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    pub pod: PodId,
    pub disk: DiskId,
    /// A random id of the sending process, which changes at each restart.
    pub boot: u64,
    /// The number of this connection attempt within the sending process. The receiver compares these numbers, so that a
    /// delayed older connection cannot replace a newer one.
    pub dial: u64,
    pub terms: Terms,
    /// The id and the disks of the sender's cluster. `None` until the sender has founded or joined a cluster.
    pub formed: Option<Formed>,
    /// How far each pod's disk has been written, as far as the sender knows, including its own disk. Comparing these
    /// histories reveals a pod that runs on an old copy of its disk.
    pub timelines: Timelines,
    /// Whether the sender is running and wants a link. `false` while it is starting, and only asks whether its disk is
    /// acceptable.
    pub takes_part: bool,
}

/// The reply to a hello.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    Welcome(Hello),
    Refused(String),
}

/// Why two pods must not have a link.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("{name} is {theirs} there and {ours} here")]
    Terms { name: String, theirs: String, ours: String },
    #[error(
        "its cluster is at level {0}, and this kassa supports up to level {highest}: start this pod with a newer kassa",
        highest = Level::HIGHEST
    )]
    NewerLevel(Level),
    #[error("{theirs} is not among the pods that this one knows")]
    UnknownPod { theirs: PodId },
    #[error("it is {theirs}, expected {expected}")]
    WrongPod { theirs: PodId, expected: PodId },
    #[error("it belongs to another cluster ({theirs}; this is {ours})")]
    OtherCluster { theirs: ClusterId, ours: ClusterId },
    #[error("the disk of {pod} is {theirs}, but the cluster knows {ours}: that pod's log says what to do")]
    OtherDisk { pod: PodId, theirs: DiskId, ours: DiskId },
    #[error(
        "it has disk {theirs}, which took the place of a lost one, and this pod has not heard of that yet"
    )]
    NewerDisk { theirs: DiskId },
    #[error(
        "the disk of {pod} ({disk}) was replaced while it was away, and counts no more: empty the pod's data \
         directory and type `kassa replace --pod {}` to have it refilled from the others", .pod.0
    )]
    Replaced { pod: PodId, disk: DiskId },
    #[error(
        "the disk of {pod} is older than what the pod has acknowledged: its data directory is a copy or a snapshot of \
         an earlier moment. If the other pods sell, move the directory away (on Kubernetes delete the volume claim and the pod) \
         and type `kassa replace --pod {}` to have it refilled from the others. Otherwise keep the directory, and see \
         `kassa recover --help`", .pod.0
    )]
    Older { pod: PodId },
    #[error(
        "another process runs on the disk of {pod}, and has gone on from where this one was: this one may not take part any \
         more"
    )]
    Superseded { pod: PodId },
    #[error("another process on the disk of {pod} is connected from {from}: stop one of them")]
    Twice { pod: PodId, from: SocketAddr },
    #[error(
        "there are two histories: an older copy of the disk of {pod} was used while pods that know a newer one were \
         away. Nothing may be served from either: stop all pods, and see `kassa recover --help`"
    )]
    Forked { pod: PodId },
}

impl Refusal {
    /// Whether this refusal forces the pod `me` to stop.
    #[must_use]
    pub fn stops(&self, me: PodId) -> bool {
        let (Self::Replaced { pod, .. } | Self::Older { pod } | Self::Superseded { pod }) = self else {
            return matches!(self, Self::Forked { .. });
        };
        *pod == me
    }

    /// Whether the peer can work out this refusal by itself from this pod's hello. If so, this pod replies with its hello
    /// instead of the refusal's text.
    #[must_use]
    pub const fn is_mutual(&self) -> bool {
        matches!(
            self,
            Self::Replaced { .. }
                | Self::Older { .. }
                | Self::Superseded { .. }
                | Self::Forked { .. }
                | Self::OtherCluster { .. }
        )
    }

    /// Whether the refusal is about the pod's disk, and not only its process, so that a restart on the same disk cannot
    /// help.
    #[must_use]
    pub const fn is_of_the_disk(&self) -> bool {
        matches!(self, Self::Replaced { .. } | Self::Older { .. } | Self::Forked { .. })
    }
}

impl Terms {
    #[must_use]
    pub fn new(terms: Vec<(String, String)>) -> Self {
        Self(terms.into_iter().collect_tree())
    }

    /// Iterates over the names and values, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Adds the cluster level that this pod's disk requires.
    #[must_use]
    pub fn at(mut self, level: Level) -> Self {
        self.0.insert(LEVEL.to_owned(), level.to_string());
        self
    }

    /// The cluster level that the sender's disk requires. Releases up to 0.12.0 leave out level 1. A value that cannot be parsed
    /// is assumed to come from a much newer release, and counts as the highest possible level.
    #[must_use]
    pub fn level(&self) -> Level {
        let number = |value: &String| value.split(' ').next()?.parse().ok();
        self.0.get(LEVEL).map_or(Level::FIRST, |value| Level(number(value).unwrap_or(u8::MAX)))
    }

    /// Says whether this pod has left its cluster, and holds none of the shop's data. Call this after [`Self::at`].
    #[must_use]
    pub fn having_left(mut self, has_left: bool) -> Self {
        if let Some(value) = self.0.get_mut(LEVEL) {
            // The level ends at the first space.
            value.truncate(value.find(' ').unwrap_or(value.len()));
            if has_left {
                value.extend([" ", HAS_LEFT]);
            }
        }
        self
    }

    /// Whether the sender has left its cluster.
    pub(crate) fn has_left(&self) -> bool {
        self.0.get(LEVEL).is_some_and(|value| value.ends_with(HAS_LEFT))
    }

    /// Names the voters of the cluster group, or none.
    #[must_use]
    pub fn with_voters(mut self, voters: &[PodId]) -> Self {
        let numbers: Vec<String> = voters.iter().map(|pod| pod.0.to_string()).collect();
        if numbers.is_empty() {
            self.0.remove(VOTERS);
        } else {
            self.0.insert(VOTERS.to_owned(), numbers.join(" "));
        }
        self
    }

    /// The voters that the sender names. A value that cannot be parsed names none.
    pub(crate) fn voters(&self) -> BTreeSet<PodId> {
        let parse = |value: &String| value.split(' ').map(|number| number.parse().ok().map(PodId)).collect();
        self.0.get(VOTERS).and_then(parse).unwrap_or_default()
    }

    /// Checks that a peer's settings (`theirs`) equal these, and that this build supports the peer's cluster level.
    ///
    /// # Errors
    /// Names the first term that differs.
    pub fn check(&self, theirs: &Self) -> Result<(), Refusal> {
        if theirs.level() > Level::HIGHEST {
            return Err(Refusal::NewerLevel(theirs.level()));
        }
        let value = |terms: &Self, name: &str| {
            terms.0.get(name).map_or_else(|| "unknown".to_owned(), |value| shortened(value))
        };
        let differs =
            |name: &&String| *name != LEVEL && *name != VOTERS && self.0.get(*name) != theirs.0.get(*name);
        match self.0.keys().chain(theirs.0.keys()).find(differs) {
            Some(name) => Err(Refusal::Terms {
                name: shortened(name),
                theirs: value(theirs, name),
                ours: value(self, name),
            }),
            None => Ok(()),
        }
    }
}

impl Hello {
    /// Checks that the sender of `theirs` is another pod of the same cluster, with the same settings, and with the disk that
    /// the cluster knows. `self` is this pod's hello.
    ///
    /// A peer with the right disk passes even if it does not know the cluster's id yet. Such a peer is still starting, so
    /// the caller must not send it frames.
    ///
    /// # Errors
    /// The first thing that differs.
    pub fn check(&self, theirs: &Self) -> Result<(), Refusal> {
        if let (Some(ours), Some(other)) = (&self.formed, &theirs.formed)
            && other.cluster != ours.cluster
        {
            return Err(Refusal::OtherCluster { theirs: other.cluster, ours: ours.cluster });
        }
        self.terms.check(&theirs.terms)?;
        let Some(ours) = &self.formed else {
            return if theirs.pod == self.pod {
                Err(Refusal::UnknownPod { theirs: theirs.pod })
            } else {
                Ok(())
            };
        };
        if theirs.pod == self.pod {
            return Err(Refusal::UnknownPod { theirs: theirs.pod });
        }
        let known = ours.disk_of(theirs.pod).ok_or(Refusal::UnknownPod { theirs: theirs.pod })?;
        let times = |of: &Formed, pod: PodId| of.times_replaced(pod);
        if let Some(other) = &theirs.formed {
            // Each pod counts how often each pod's disk has been replaced. Where the two hellos disagree, the higher count
            // is the more recent.
            if times(other, self.pod) > times(ours, self.pod) {
                return Err(Refusal::Replaced { pod: self.pod, disk: self.disk });
            }
            if times(other, theirs.pod) < times(ours, theirs.pod) {
                return Err(Refusal::Replaced { pod: theirs.pod, disk: theirs.disk });
            }
            if times(other, theirs.pod) > times(ours, theirs.pod) {
                return Err(Refusal::NewerDisk { theirs: theirs.disk });
            }
        }
        if known != theirs.disk {
            return Err(Refusal::OtherDisk { pod: theirs.pod, theirs: theirs.disk, ours: known });
        }
        let speaker = |hello: &Self| Speaker { pod: hello.pod, takes_part: hello.takes_part };
        match self.timelines.conflict(speaker(self), &theirs.timelines, speaker(theirs)) {
            Some(Conflict::Older(pod)) => Err(Refusal::Older { pod }),
            Some(Conflict::Superseded(pod)) => Err(Refusal::Superseded { pod }),
            Some(Conflict::Forked(pod)) => Err(Refusal::Forked { pod }),
            None => Ok(()),
        }
    }
}

/// Makes a peer's text safe for a log line: truncates it, and replaces control characters.
#[must_use]
pub fn shortened(text: &str) -> String {
    const CHARS_MAX: usize = 200;
    text.chars().take(CHARS_MAX).map(|c| if c.is_control() { '.' } else { c }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;
    use kassa_protocols::ids::Replacement;
    use std::assert_matches;

    fn hello(pod: u8, disk: u128, formed: &[(u8, u128)]) -> Hello {
        let disks = formed.iter().map(|&(pod, disk)| (PodId(pod), DiskId(disk))).collect();
        Hello {
            pod: PodId(pod),
            disk: DiskId(disk),
            boot: 1,
            dial: 1,
            terms: Terms::new(vec![("cluster.shards".into(), "24".into())]),
            formed: (!formed.is_empty()).then(|| Formed::new(disks)),
            timelines: Timelines::default(),
            takes_part: true,
        }
    }

    fn refusal(theirs: &Hello) -> String {
        let ours = hello(0, 10, &[(0, 10), (1, 11)]);
        ours.check(theirs).map_or_else(|refusal| refusal.to_string(), |()| "welcome".to_owned())
    }

    #[test]
    fn a_peer_of_the_same_cluster_is_welcome() {
        assert_eq!(refusal(&hello(1, 11, &[(0, 10), (1, 11)])), "welcome");
        assert_eq!(refusal(&hello(1, 11, &[])), "welcome");
    }

    #[test]
    fn a_disk_that_was_replaced_is_refused_and_told() {
        let replacement = |count, disk| Replacement { disk: DiskId(disk), count };
        let mut ours = hello(0, 10, &[(0, 10), (1, 11)]);
        let first = hello(1, 11, &[(0, 10), (1, 11)]);
        let mut second = hello(1, 12, &[(0, 10), (1, 11)]);
        second.formed.as_mut().unwrap().replaced.insert(PodId(1), replacement(1, 12));
        assert_eq!(ours.check(&second), Err(Refusal::NewerDisk { theirs: DiskId(12) }));
        ours.formed.as_mut().unwrap().replaced.insert(PodId(1), replacement(1, 12));
        assert_eq!(ours.check(&second), Ok(()));
        let refusal = ours.check(&first).unwrap_err();
        assert_eq!(refusal, Refusal::Replaced { pod: PodId(1), disk: DiskId(11) });
        // The replaced pod reaches the same refusal from its peer's hello.
        assert_eq!(first.check(&ours), Err(refusal.clone()));
        expect!["the disk of p1 (0000000000000000000000000000000b) was replaced while it was away, and counts no more: empty the pod's data directory and type `kassa replace --pod 1` to have it refilled from the others"]
            .assert_eq(&refusal.to_string());
        // An empty pod is refused with `OtherDisk` instead, and so waits until the cluster accepts its disk.
        assert_matches!(ours.check(&hello(1, 13, &[])), Err(Refusal::OtherDisk { .. }));
    }

    #[test]
    fn only_a_level_above_the_highest_is_refused() {
        let at = |level| {
            let hello = hello(1, 11, &[(0, 10), (1, 11)]);
            Hello { terms: hello.terms.clone().at(level), ..hello }
        };
        assert_eq!(hello(1, 11, &[]).terms.level(), Level::FIRST, "a missing level is the first");
        assert_eq!(refusal(&at(Level::FIRST)), "welcome");
        assert_eq!(at(Level::HIGHEST).terms.level(), Level::HIGHEST);
        assert_eq!(refusal(&at(Level::HIGHEST)), "welcome");
        expect!["its cluster is at level 200, and this kassa supports up to level 7: start this pod with a newer kassa"]
            .assert_eq(&refusal(&at(Level(200))));
    }

    #[test]
    fn a_pod_says_that_it_has_left_without_a_new_term() {
        let member = hello(1, 11, &[(0, 10), (1, 11)]).terms.at(Level::HIGHEST);
        let left = member.clone().having_left(true).having_left(true);
        assert!(left.has_left() && !member.has_left());
        assert!(left.0.keys().eq(member.0.keys()));
        assert_eq!((left.level(), member.check(&left)), (Level::HIGHEST, Ok(())));
        assert_eq!(left.having_left(false), member);
        assert!(Terms::default().at(Level::FIRST).having_left(true).has_left());
    }

    #[test]
    fn whatever_differs_is_named() {
        expect!["it belongs to another cluster (cf3c0c79b6571b4c6dcfe6db91073e14; this is d7580d332d6ce38f73a25bff968e58c2)"]
            .assert_eq(&refusal(&hello(1, 11, &[(0, 99), (1, 11)])));
        expect!["the disk of p1 is 0000000000000000000000000000000c, but the cluster knows 0000000000000000000000000000000b: that pod's log says what to do"]
            .assert_eq(&refusal(&hello(1, 12, &[])));
        expect!["p2 is not among the pods that this one knows"].assert_eq(&refusal(&hello(2, 11, &[])));
        expect!["p0 is not among the pods that this one knows"].assert_eq(&refusal(&hello(0, 10, &[])));
        let mut other = hello(1, 11, &[]);
        other.terms = Terms::new(vec![("cluster.shards".into(), "48\u{1b}".into())]);
        expect!["cluster.shards is 48. there and 24 here"].assert_eq(&refusal(&other));
        other.terms =
            Terms::new(vec![("cluster.shards".into(), "24".into()), ("stock.colour".into(), "red".into())]);
        expect!["stock.colour is red there and unknown here"].assert_eq(&refusal(&other));
    }
}
