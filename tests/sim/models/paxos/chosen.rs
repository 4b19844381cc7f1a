//! What is chosen, judged only by the pods' disks.

use super::voter::{Voter, first_members};
use kassa_protocols::ids::{Ballot, Member};
use kassa_protocols::members::Members;
use kassa_protocols::paxos::{Body, Entry, Record};
use std::collections::BTreeMap;

/// For each index and ballot, the entry and the members that have accepted it.
type Votes<'a> = BTreeMap<(u64, Ballot), (&'a Entry, Vec<Member>)>;
type Chosen<'a> = BTreeMap<u64, (Ballot, &'a Entry)>;

/// For each index, the first ballot in which a quorum accepted an entry, and that entry.
///
/// # Errors
/// If two different entries are chosen at one index.
pub fn on_disks<'a>(pods: &[&'a Voter]) -> Result<Chosen<'a>, String> {
    let (votes, mut chosen) = (votes(pods)?, Chosen::new());
    for (&(index, ballot), (entry, by)) in &votes {
        let has_majority = |half: &Members| 2 * half.iter().filter(|it| by.contains(it)).count() > half.len();
        let decides =
            |members: &Members| has_majority(&members.old_half()) && has_majority(&members.new_half());
        if deciding(index, ballot, &votes, &chosen).iter().any(decides) {
            let (_, value) = chosen.entry(index).or_insert((ballot, entry));
            if value != entry {
                return Err(format!("two values chosen at index {index}: {value:?}, {entry:?}"));
            }
        }
    }
    Ok(chosen)
}

fn votes<'a>(pods: &[&'a Voter]) -> Result<Votes<'a>, String> {
    let mut votes = Votes::new();
    let lost = pods.iter().filter_map(|pod| Some((pod.me.into(), pod.lost_disk.as_ref()?)));
    for (member, disk) in pods.iter().map(|pod| (pod.replica.member(), &pod.disk)).chain(lost) {
        let mut own: BTreeMap<(u64, Ballot), &Entry> = BTreeMap::new();
        for record in disk {
            match record {
                Record::Adopted { ballot, applied, entries } => {
                    own.extend((applied + 1..).zip(entries).map(|(index, entry)| ((index, *ballot), entry)));
                }
                Record::Accepted { ballot, index, entry, .. } => {
                    own.insert((*index, *ballot), entry);
                }
                Record::Promised(_) | Record::Chosen { .. } | Record::Installed(_) => {}
            }
        }
        for (vote, entry) in own {
            let (value, by) = votes.entry(vote).or_insert((entry, Vec::new()));
            if *value != entry {
                return Err(format!("two values at index {} in ballot {}", vote.0, vote.1));
            }
            by.push(member);
        }
    }
    Ok(votes)
}

/// The memberships that may choose `index` in `ballot`: the last one of that ballot's log up to the index, and all later
/// ones, since a leader counts votes by its newest members. The log begins with what is `chosen`.
fn deciding(index: u64, ballot: Ballot, votes: &Votes, chosen: &Chosen) -> Vec<Members> {
    let own = votes.iter().filter(|((_, of), _)| *of == ballot).map(|(&(at, _), &(entry, _))| (at, entry));
    let log: BTreeMap<u64, &Entry> =
        chosen.range(..index).map(|(&at, &(_, entry))| (at, entry)).chain(own).collect();
    let members = |(_, entry): (&u64, &&Entry)| {
        if let Body::Members(members) = &entry.body { Some(**members) } else { None }
    };
    let current = log.range(..=index).rev().find_map(members).unwrap_or_else(first_members);
    log.range(index + 1..).filter_map(members).chain([current]).collect()
}
