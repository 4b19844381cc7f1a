//! What must be true, whatever the replicas believe: books kept from what reached disks and links.

use kassa_protocols::ids::{Ballot, Member, PodId};
use kassa_protocols::members::Members;
use kassa_protocols::paxos::{Body, Entry, Message, Record};
use std::collections::{BTreeMap, BTreeSet};

pub struct Oracle {
    first: Members,
    /// Who has this on disk: one value per (index, ballot).
    votes: BTreeMap<(u64, Ballot), (Entry, BTreeSet<Member>)>,
    /// Changes of members that somebody has accepted, by index and ballot.
    changes: BTreeMap<u64, BTreeMap<Ballot, Members>>,
    /// What a majority has accepted in one ballot.
    pub chosen: BTreeMap<u64, Entry>,
    /// The highest ballot that each pod has told anybody it promised.
    pub told: BTreeMap<PodId, Ballot>,
    /// The highest index applied anywhere.
    pub newest: u64,
}

impl Oracle {
    pub fn new(first: Members) -> Self {
        Self {
            first,
            votes: BTreeMap::new(),
            changes: BTreeMap::new(),
            chosen: BTreeMap::new(),
            told: BTreeMap::new(),
            newest: 0,
        }
    }

    /// A record reached the disk of a pod.
    pub fn persisted(&mut self, pod: Member, record: &Record) {
        match record {
            Record::Adopted { ballot, applied, entries } => {
                (applied + 1..)
                    .zip(entries)
                    .for_each(|(index, entry)| self.voted(pod, *ballot, index, entry));
            }
            Record::Accepted { ballot, index, entry, .. } => self.voted(pod, *ballot, *index, entry),
            Record::Promised(_) | Record::Chosen { .. } | Record::Installed(_) => {}
        }
    }

    fn voted(&mut self, pod: Member, ballot: Ballot, index: u64, entry: &Entry) {
        let (value, by) = self.votes.entry((index, ballot)).or_insert((entry.clone(), BTreeSet::new()));
        assert_eq!(value, entry, "two values at index {index} in ballot {ballot}");
        by.insert(pod);
        if let Body::Members(members) = &entry.body {
            self.changed(ballot, index, **members);
        }
        self.count(ballot, index);
    }

    /// Somebody's log has other members from this index on: a leader's before it is on any disk.
    pub fn changed(&mut self, ballot: Ballot, index: u64, members: Members) {
        if self.changes.entry(index).or_default().insert(ballot, members).is_some() {
            return;
        }
        // What a majority of these has accepted before is chosen as well.
        let open = self.votes.keys().filter(|(at, of)| *of == ballot && !self.chosen.contains_key(at));
        for (at, _) in open.copied().collect::<Vec<_>>() {
            self.count(ballot, at);
        }
    }

    fn count(&mut self, ballot: Ballot, index: u64) {
        let (entry, by) = &self.votes[&(index, ballot)];
        if self.members(ballot, index).iter().any(|members| crate::are_quorum(members, |it| by.contains(&it)))
        {
            let chosen = self.chosen.entry(index).or_insert_with(|| entry.clone());
            assert_eq!(chosen, entry, "two values chosen at index {index}");
        }
    }

    /// Who may decide about this index in the log of this ballot: those that the log named last before it, and
    /// whom it named later.
    fn members(&self, ballot: Ballot, index: u64) -> Vec<Members> {
        let later = self.changes.range(index + 1..).filter_map(|(_, changes)| changes.get(&ballot)).copied();
        let is_chosen = |at: &u64, members: &Members| {
            self.chosen.get(at).is_some_and(|entry| entry.body == Body::Members(Box::new(*members)))
        };
        let before = self.changes.range(..=index).rev().find_map(|(at, changes)| {
            let untold = !self.votes.contains_key(&(*at, ballot));
            let chosen = || changes.values().find(|members| untold && is_chosen(at, members));
            changes.get(&ballot).or_else(chosen).copied()
        });
        later.chain([before.unwrap_or(self.first)]).collect()
    }

    /// The disk of `pod` is gone, and what it held of votes with it.
    pub fn disk_lost(&mut self, pod: PodId) {
        self.told.remove(&pod);
    }

    /// A message of `pod` left it for another pod.
    pub fn sent(&mut self, pod: PodId, message: &Message) {
        let told = self.told.entry(pod).or_default();
        match message {
            Message::Promise { ballot, .. }
            | Message::Accepted { ballot, .. }
            | Message::Quieted { ballot, .. } => {
                assert!(*ballot >= *told, "{pod} promised {told} and then {message:?}");
                *told = *ballot;
            }
            Message::PreVote { .. }
            | Message::PreVoted(_)
            | Message::Prepare { .. }
            | Message::Reject { .. }
            | Message::Accept { .. }
            | Message::Missing { .. }
            | Message::Heartbeat { .. }
            | Message::Quiet { .. }
            | Message::Read { .. }
            | Message::ReadOk { .. }
            | Message::CatchUp { .. }
            | Message::Compacted(_)
            | Message::Chosen { .. }
            | Message::Offer(_)
            | Message::Ready(_)
            | Message::Handover { .. } => {}
        }
    }

    /// `pod` reports `entry` as chosen.
    pub fn applied(&mut self, pod: PodId, index: u64, entry: &Entry) {
        let chosen = self.chosen.get(&index).unwrap_or_else(|| panic!("{pod} applied {index}: not chosen"));
        assert_eq!(chosen, entry, "{pod} at {index}");
        self.newest = self.newest.max(index);
    }
}
