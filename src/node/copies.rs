//! What a pod sends of copies of its shards, and what it holds of those that arrive: see [`super::copying`].

use super::message::Part;
use super::replicated::Replicated;
use bytes::Bytes;
use kassa_protocols::breaks;
use kassa_protocols::ids::{PodId, Shard};
use kassa_protocols::paxos::Durable;
use kassa_protocols::tables::{Change, Difference};
use kassa_protocols::time::Time;
use std::collections::{BTreeMap, VecDeque};

/// What is expected of a copy that was under way on a link that broke.
pub(super) const NO_MORE: u32 = u32::MAX;

/// What a pod sends of copies, and what it holds of those that arrive.
#[derive(Debug, Default)]
pub(super) struct Copies {
    /// The last number given to a copy; those of an earlier life were others.
    pub(super) number: u64,
    pub(super) sending: BTreeMap<PodId, Sending>,
    pub(super) arriving: BTreeMap<Shard, Arriving>,
    /// A shard whose copy was given up since it takes more memory than there may be of copies.
    pub too_large: Option<Shard>,
}

/// What a peer is sent. The queue holds each shard of this pod once at the most.
#[derive(Debug, Default)]
pub(super) struct Sending {
    pub(super) current: Option<Current>,
    pub(super) queue: VecDeque<Shard>,
}

/// The copy that is under way to a peer.
#[derive(Debug)]
pub(super) struct Current {
    pub(super) shard: Shard,
    pub(super) copy: u64,
    pub(super) sent: u32,
    pub(super) acknowledged: u32,
    pub(super) heard_at: Time,
    /// What is left to send of the end, once all pages were read.
    pub(super) end: Option<(VecDeque<Change>, Durable)>,
    pub(super) ended: bool,
}

/// The parts of a copy that have arrived. Those of one that is taken in `at_once` are in the shard.
#[derive(Debug)]
pub(super) struct Arriving {
    pub(super) from: PodId,
    pub(super) copy: u64,
    pub(super) next: u32,
    pub(super) at_once: bool,
    /// How far the replica here had applied its log when the copy began, and how the copy differs from that.
    applied: u64,
    pub(super) difference: Difference,
}

impl Copies {
    pub const fn new(number: u64) -> Self {
        Self { number, sending: BTreeMap::new(), arriving: BTreeMap::new(), too_large: None }
    }

    /// Takes a part, and gives the records that are to be taken in `at_once`, if that is possible now. `Err` if what came
    /// before it is not here, or if the replica has gone on since.
    pub(super) fn take(
        &mut self,
        from: PodId,
        Part { shard, copy, no, records, .. }: Part,
        group: &dyn Replicated,
        bytes_max: usize,
    ) -> Result<Option<Vec<Change>>, ()> {
        let (at_once, applied) = (group.takes_parts(), group.replica().applied());
        if no == 0 {
            // Whatever was here of an older copy is dropped.
            let difference = Difference::default();
            self.arriving.insert(shard, Arriving { from, copy, next: 0, at_once, applied, difference });
        }
        let expected = |a: &&mut Arriving| (a.from, a.copy, a.next) == (from, copy, no);
        let Some(arriving) = self.arriving.get_mut(&shard).filter(expected) else { return Err(()) };
        if arriving.applied != applied && !breaks::is("difference-outdated") {
            self.arriving.remove(&shard);
            return Err(());
        }
        arriving.next += 1;
        if arriving.at_once {
            return Ok(Some(records));
        }
        arriving.difference.add(group.state(), records);
        if self.arriving.values().map(|arriving| arriving.difference.bytes()).sum::<usize>() > bytes_max {
            self.arriving.remove(&shard);
            self.too_large = Some(shard);
            return Err(());
        }
        Ok(None)
    }

    pub(super) fn current(&mut self, peer: PodId) -> Option<&mut Current> {
        self.sending.get_mut(&peer)?.current.as_mut()
    }
}

pub(super) fn bytes_of(records: &[Change]) -> usize {
    records.iter().map(|(key, value)| key.len() + value.as_ref().map_or(0, Bytes::len)).sum()
}
