//! Sorts a round's messages into bundles, one for each receiver.

use super::message::{Ack, Message};
use kassa_protocols::ids::PodId;

/// The initial capacity of a list of acknowledgements. A leader gets about one for each shard that it leads, and by default each
/// of three pods leads 16 shards.
const ACKS_EXPECTED: usize = 16;

/// One bundle for each receiving pod, sorted by pod. A new bundle has the capacity `MESSAGES_EXPECTED`, so
/// that it rarely has to grow.
#[derive(Debug, Default)]
pub struct BundleBuffer<const MESSAGES_EXPECTED: usize>(Vec<(PodId, Vec<Message>)>);

impl<const MESSAGES_EXPECTED: usize> BundleBuffer<MESSAGES_EXPECTED> {
    /// The messages for the pod `to`.
    pub fn to(&mut self, to: PodId) -> &mut Vec<Message> {
        let at = self.0.binary_search_by_key(&to, |(pod, _)| *pod).unwrap_or_else(|at| {
            self.0.insert(at, (to, Vec::with_capacity(MESSAGES_EXPECTED)));
            at
        });
        &mut self.0[at].1
    }

    /// Appends a Paxos acknowledgement to the bundle for `to`. Consecutive acknowledgements are merged into one message.
    ///
    /// They are never merged across another message, since Paxos expects a replica's messages in the order sent.
    pub fn push_ack(&mut self, to: PodId, ack: Ack) {
        let messages = self.to(to);
        if let Some(Message::Acks(acks)) = messages.last_mut() {
            acks.push(ack);
        } else if let Some(last) = messages.last_mut()
            && let Some(first) = Ack::of(last)
        {
            let mut acks = Vec::with_capacity(ACKS_EXPECTED);
            acks.extend([first, ack]);
            *last = Message::Acks(acks);
        } else {
            messages.push(Message::Paxos { shard: ack.shard, replica: ack.replica, message: ack.to_paxos() });
        }
    }

    pub fn take(&mut self) -> Vec<(PodId, Vec<Message>)> {
        std::mem::take(&mut self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kassa_protocols::ids::{Ballot, Module, Shard};
    use kassa_protocols::time::Time;

    #[test]
    fn consecutive_acknowledgements_share_a_message() {
        let shard = |no| Shard::new(Module::Stock, no);
        let ack = |no| Ack { shard: shard(no), replica: 4, ballot: Ballot::ZERO, accepted: 9, unapplied: 2 };
        let alone = |no| Message::Paxos { shard: shard(no), replica: 4, message: ack(no).to_paxos() };
        let mut bundles = BundleBuffer::<1>::default();
        for (to, no) in [(2, 0), (1, 1), (2, 2), (2, 3)] {
            bundles.push_ack(PodId(to), ack(no));
        }
        bundles.to(PodId(2)).push(Message::Pong(Time(0)));
        bundles.push_ack(PodId(2), ack(4));
        let to_2 = vec![Message::Acks(vec![ack(0), ack(2), ack(3)]), Message::Pong(Time(0)), alone(4)];
        assert_eq!(bundles.take(), [(PodId(1), vec![alone(1)]), (PodId(2), to_2)]);
    }
}
