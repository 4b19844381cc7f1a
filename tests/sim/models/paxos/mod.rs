//! A model of three of the product's Paxos replicas, with elections, crashes, moves, lost disks, and a network that
//! loses, duplicates and reorders messages.

mod chosen;
mod progress;
mod voter;

use crate::report::{self, Size};
use crate::world::{Rules, World};
use kassa_protocols::ids::{Ballot, Member, PodId};
use kassa_protocols::paxos::{Body, ReadState, Verdict, judge};
use voter::{Input, Note, Voter};

/// The limits of one search.
#[derive(Clone, Copy, Debug, Hash)]
struct Bounds {
    name: &'static str,
    /// The pods that may start an election. Pod 0 always starts the first election by itself.
    standing: &'static [u8],
    /// The most elections after the first one.
    stands: u8,
    commands: u8,
    crashes: u8,
    reads: u8,
    /// How many steps of a pod may wait for one fsync.
    ///
    /// With 0, each write is synced at once. Without crashes, that only affects when a leader counts its own
    /// vote. With 1, a sync is delayed only if the step sent a message ahead of it, since otherwise a crash
    /// would just undo the step. With more, any step's sync may be delayed.
    unsynced: u8,
    /// Whether followers learn what is chosen; if not, only candidates do.
    learning: bool,
    /// If not 0, the search starts after pod 0 has led and was cut off, with this many commands that only pod
    /// 0 has accepted.
    cut_off_with: u8,
    /// The most changes of members. Without `moving`, the first adds a fourth pod, and the second removes another pod.
    changes: u8,
    moving: Option<Moving>,
}

/// A search in which leaders change the members by the product's own rules. It starts with a leader in office.
#[derive(Clone, Copy, Debug, Hash)]
struct Moving {
    /// The zone of each pod.
    zones: &'static [u8],
    /// The pods that a plan wants. A leader may follow any of these plans at any moment.
    plans: &'static [&'static [u8]],
    leader: u8,
    /// Whether the joint membership of the first plan is chosen before the search starts.
    is_joint: bool,
    /// The pod that may lose its disk.
    fragile: Option<u8>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Books {
    stands: u8,
    commands: u8,
    crashes: u8,
    reads: u8,
    changes: u8,
    /// The highest log index that a client may have seen. A read that begins now must see at least that
    /// index.
    shown: u8,
}

impl Bounds {
    fn pods(&self) -> u8 {
        let usual = if self.changes > 0 { 4 } else { 3 };
        self.moving.map_or(usual, |moving| moving.zones.len().try_into().expect("few pods"))
    }

    /// The inputs about a lost disk. Only a pod that may lead is told of it, and the others learn of it from the log.
    fn disk_input(&self, pods: &[&Voter], at: u8) -> Option<Input> {
        let Moving { fragile: Some(fragile), leader, .. } = self.moving? else { return None };
        match (at == fragile, pods[usize::from(fragile)].lost_disk.is_some()) {
            (true, false) => Some(Input::LoseDisk),
            (false, true) if at == leader || self.standing.contains(&at) => Some(Input::HearOfDisk(fragile)),
            _ => None,
        }
    }
}

impl Rules for Bounds {
    type Pod = Voter;
    type Books = Books;

    fn pods(&self) -> Vec<Voter> {
        let pods = (0..self.pods()).map(|i| Voter::new(PodId(i), *self)).collect();
        let Some(Moving { plans, leader, is_joint, .. }) = self.moving else { return pods };
        progress::prepare(pods, *self, leader.into(), is_joint.then_some(Input::Follow(plans[0])).into_iter())
    }

    fn books(&self) -> Books {
        Books::default()
    }

    fn inputs(&self, pods: &[&Voter], books: &Books, inputs: &mut Vec<(u8, Input)>) {
        for (at, pod) in (0..).zip(pods) {
            if !pod.started {
                inputs.push((at, Input::Start));
                continue;
            }
            if pod.is_unsynced() {
                inputs.push((at, Input::Sync));
            }
            if books.crashes < self.crashes {
                inputs.push((at, Input::Crash));
            }
            if books.stands < self.stands && self.standing.contains(&at) {
                inputs.push((at, Input::Stand));
            }
            inputs.extend(self.disk_input(pods, at).map(|input| (at, input)));
            if pod.replica.ballot().pod() == pod.me {
                let higher =
                    pods.iter().map(|other| other.replica.ballot()).filter(|b| *b > pod.replica.ballot());
                inputs.extend(higher.max().map(|ballot| (at, Input::Rejected(ballot))));
            }
            if pod.leading.is_some() {
                if books.commands < self.commands {
                    inputs.push((at, Input::Propose(books.commands)));
                }
                match self.moving {
                    _ if books.changes == self.changes => {}
                    Some(moving) => inputs.extend(moving.plans.iter().map(|plan| (at, Input::Follow(plan)))),
                    None => inputs.push((at, Input::Change)),
                }
                if books.reads < self.reads {
                    inputs.push((at, Input::Read(books.shown)));
                }
            }
        }
    }

    fn count(&self, books: &mut Books, _pod: u8, input: Input) {
        match input {
            Input::Stand => books.stands += 1,
            Input::Propose(_) => books.commands += 1,
            Input::Read(_) => books.reads += 1,
            Input::Crash => books.crashes += 1,
            Input::Change | Input::Follow(_) => books.changes += 1,
            Input::Start | Input::Rejected(_) | Input::Sync | Input::LoseDisk | Input::HearOfDisk(_) => {}
        }
    }

    fn note(&self, books: &mut Books, _pod: u8, note: &Note) -> Result<(), String> {
        match note {
            Note::Shown(index) => books.shown = books.shown.max(*index),
            Note::Said(_) => {}
        }
        Ok(())
    }

    fn check(&self, pods: &[&Voter], books: &Books) -> Result<(), String> {
        let chosen = chosen::on_disks(pods)?;
        read_by_quorums(pods, books.shown)?;
        for pod in pods {
            let mut lead = Ballot::ZERO;
            for (index, entry) in (1..).zip(&pod.applied) {
                match &entry.body {
                    Body::Lead(ballot) => lead = *ballot,
                    Body::Members(_) => {}
                    Body::Commands(commands) => {
                        let proposed_in = (u64::from(commands[1]), commands[2]);
                        if proposed_in != (lead.round, lead.pod().0) {
                            return Err(format!(
                                "{}: {entry:?} takes effect behind the Lead of {lead}",
                                pod.me
                            ));
                        }
                    }
                }
                if !chosen.get(&index).is_some_and(|(_, value)| *value == entry) {
                    return Err(format!("{} applied what is not chosen: {index} {entry:?}", pod.me));
                }
            }
            let Some(ballot) = pod.leading else { continue };
            if let Some((index, (by, _))) = chosen.iter().find(|(index, (by, _))| {
                *by < ballot && pod.applied.len() < usize::try_from(**index).expect("a short log")
            }) {
                return Err(format!("{} leads {ballot} without {index}, chosen in {by}", pod.me));
            }
        }
        progress::check(pods, self)
    }
}

/// Checks quorum reads: whichever pods answer, a read that returns must include the `shown` entries that
/// clients may have seen. Every entry is assumed to affect the read.
fn read_by_quorums(pods: &[&Voter], shown: u8) -> Result<(), String> {
    let state = |pod: &&Voter| (pod.replica.member(), pod.replica.read_state(Some(pod.replica.newest().1)));
    let states: Vec<(Member, ReadState)> = pods.iter().map(state).collect();
    for answering in 0..1_u8 << pods.len() {
        let answers: Vec<(Member, ReadState)> = (0..)
            .zip(&states)
            .filter(|(pod, _)| answering >> pod & 1 == 1)
            .map(|(_, state)| *state)
            .collect();
        if let Verdict::Return(answer) = judge(&answers)
            && answers[answer].1.applied < u64::from(shown)
        {
            return Err(format!(
                "{answers:?} are read as {} entries, and {shown} were seen",
                answers[answer].1.applied
            ));
        }
    }
    Ok(())
}

/// The first pod leads, and nobody deposes it.
const ALONE: Bounds = Bounds {
    name: "one leader",
    standing: &[0],
    stands: 0,
    commands: 1,
    crashes: 0,
    reads: 0,
    unsynced: 0,
    learning: true,
    cut_off_with: 0,
    changes: 0,
    moving: None,
};
/// Two would-be leaders, of which one takes over from the other.
const TAKEOVER: Bounds =
    Bounds { name: "takeover", standing: &[0, 1], stands: 1, commands: 1, learning: false, ..ALONE };
/// A member comes, and another one goes.
const CHANGE: Bounds = Bounds { name: "members change", commands: 0, changes: 2, learning: false, ..ALONE };

/// Pod 3 takes the place of pod 1, which is in the same zone.
const MOVING: Moving =
    Moving { zones: &[0, 1, 2, 1], plans: &[&[0, 2, 3]], leader: 0, is_joint: false, fragile: None };
const JOINT: Moving = Moving { is_joint: true, ..MOVING };
const TAKEN_BACK: Moving = Moving { plans: &[&[0, 2, 3], &[0, 1, 2]], ..JOINT };
/// The leaving pod leads, and a later plan removes pod 0 instead.
const REPLANNED: Moving =
    Moving { zones: &[0, 1, 2, 3], plans: &[&[0, 2, 3], &[1, 2, 3]], leader: 1, ..JOINT };
const FIVE_VOTERS: Moving = Moving { zones: &[0, 1, 2, 1, 2], plans: &[&[0, 1, 2, 3, 4]], ..MOVING };
const THREE_VOTERS: Moving = Moving { plans: &[&[0, 1, 2, 3, 4], &[0, 1, 2]], is_joint: true, ..FIVE_VOTERS };

/// A search with so many changes of members, in which one of the pods `standing` may start an election.
const fn moves(name: &'static str, moving: Moving, changes: u8, standing: &'static [u8]) -> Bounds {
    Bounds { name, moving: Some(moving), changes, standing, stands: 1, ..CHANGE }
}

const SMALL: &[Bounds] = &[
    ALONE,
    TAKEOVER,
    Bounds { name: "own vote", commands: 0, crashes: 1, unsynced: 2, ..ALONE },
    Bounds { name: "crash", commands: 0, crashes: 1, unsynced: 1, ..TAKEOVER },
    Bounds { name: "reads", commands: 0, reads: 1, ..TAKEOVER },
    Bounds { name: "learning", commands: 0, learning: true, ..TAKEOVER },
    CHANGE,
    Bounds { name: "change, command", commands: 1, ..CHANGE },
    Bounds { name: "change, crash", crashes: 1, unsynced: 1, ..CHANGE },
    // The next leader's first entry replaces the first cut-off command. The second command lies beyond the
    // new log's end.
    Bounds { name: "cut off", commands: 0, stands: 2, cut_off_with: 2, ..TAKEOVER },
    Bounds { commands: 1, ..moves("move", MOVING, 2, &[]) },
    moves("joint, takeover", JOINT, 1, &[1]),
    moves("taken back", TAKEN_BACK, 3, &[]),
    moves("five voters", FIVE_VOTERS, 2, &[]),
    moves("three voters", THREE_VOTERS, 1, &[]),
    moves("stayer lost", Moving { fragile: Some(2), ..JOINT }, 3, &[]),
    moves("joiner lost", Moving { fragile: Some(3), ..JOINT }, 3, &[]),
];

/// Larger searches, which `MODEL_BOUNDS=full` adds.
const FULL: &[Bounds] = &[
    Bounds { name: "two commands", commands: 2, ..ALONE },
    Bounds { name: "takeover, two", commands: 2, ..TAKEOVER },
    Bounds { name: "three ballots", commands: 0, stands: 2, ..TAKEOVER },
    Bounds { name: "three, command", stands: 2, ..TAKEOVER },
    Bounds { name: "crash, command", crashes: 1, unsynced: 1, ..TAKEOVER },
    Bounds { name: "crash, unsynced", commands: 0, crashes: 1, unsynced: 2, ..TAKEOVER },
    Bounds { name: "comes, takeover", commands: 0, changes: 1, ..TAKEOVER },
    Bounds { name: "two crashes", commands: 0, crashes: 2, unsynced: 1, ..TAKEOVER },
    Bounds { name: "reads, command", reads: 1, ..TAKEOVER },
    Bounds { name: "reads, crash", commands: 0, reads: 1, crashes: 1, unsynced: 1, ..TAKEOVER },
    Bounds { name: "reads, ballots", commands: 0, reads: 1, stands: 2, ..TAKEOVER },
    moves("move, takeover", MOVING, 1, &[1]),
    moves("back, takeover", TAKEN_BACK, 1, &[1, 3]),
    moves("joint, any", JOINT, 1, &[1, 2, 3]),
    moves("replanned", REPLANNED, 1, &[0]),
    moves("voters, twice", THREE_VOTERS, 3, &[]),
    Bounds { commands: 1, ..moves("joint, command", JOINT, 1, &[1]) },
    Bounds { reads: 1, ..moves("joint, reads", JOINT, 1, &[1]) },
    Bounds { crashes: 1, unsynced: 1, ..moves("joint, crash", JOINT, 1, &[1]) },
    moves("leader lost", Moving { fragile: Some(0), ..JOINT }, 1, &[2]),
    moves("lost, takeover", Moving { fragile: Some(2), ..JOINT }, 2, &[1]),
];

#[test]
fn paxos() {
    for bounds in report::of_size(SMALL, FULL, |bounds| bounds.name) {
        let mut world = World::new(*bounds);
        report::search("paxos", bounds.name, &mut world, Size::of);
    }
}
