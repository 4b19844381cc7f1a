//! The log: a round of commands, from the leader's call to its answer, through three replicas wired in memory, where a
//! majority accepts each entry, and where all have to. No disk, no codec, no link: what is left is the cost of the steps.
//!
//! A batch is so many entries in flight at once, up to the most that a leader may have. (A node packs a round's
//! commands of a shard into one entry, into which replicas do not look: that costs what one entry does, however
//! many they are.) Applying them is the node's.

use bytes::Bytes;
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use kassa_protocols::ids::{Member, Module, PodId, Shard};
use kassa_protocols::members::Members;
use kassa_protocols::paxos::{self, Replica};
use kassa_protocols::time::{Span, Time};
use std::collections::{BTreeMap, VecDeque};
use std::hint::black_box;
use std::time::Duration;

/// Entries of a round.
const BATCHES: [usize; 4] = [1, 16, 64, 256];
const COMMAND_BYTES: usize = 100;
const PODS: [PodId; 3] = [PodId(0), PodId(1), PodId(2)];
/// Virtual time between two rounds: so short that heartbeats are as rare as they are under load.
const ROUND: Span = Span(200);
/// Every so many rounds the replicas are told that a checkpoint is done, as they are in a node.
const CHECKPOINT_EVERY: u64 = 1_000;

/// Three replicas of a shard; messages arrive in the order in which they were sent, to oneself too.
struct Trio {
    now: Time,
    rounds: u64,
    replicas: Vec<Replica>,
    links: VecDeque<(PodId, PodId, paxos::Message)>,
    /// Of the leader, since the round began.
    events: Vec<paxos::Event>,
}

impl Trio {
    /// Starts them; the first stands for leader at once.
    fn start(write_quorum: usize) -> Self {
        let now = Time(1_000_000);
        let config = |me| paxos::Config {
            history_bytes_max: paxos::HISTORY_BYTES_MAX,
            shard: Shard::new(Module::Payment, 7),
            me: Member::from(me),
            members: Members::first(&PODS),
            disks: BTreeMap::new(),
            write_quorum,
            timing: paxos::Timing::default(),
        };
        let make = |me| Replica::new(config(me), paxos::Durable::default(), now);
        let mut trio = Self {
            now,
            rounds: 0,
            replicas: PODS.map(make).into(),
            links: VecDeque::new(),
            events: Vec::new(),
        };
        for me in PODS {
            trio.step(me, Replica::recovered);
        }
        trio.settle();
        assert!(trio.replicas[0].is_leading(), "the preferred one leads");
        trio
    }

    fn step<T>(&mut self, me: PodId, step: impl FnOnce(&mut Replica, Time) -> T) -> T {
        let replica = &mut self.replicas[usize::from(me.0)];
        let result = step(replica, self.now);
        replica.send_all_entries(self.now);
        let fx = &mut replica.out;
        // In memory everything is durable at once.
        black_box(&fx.persist);
        fx.persist.clear();
        let sent = fx.send_early.drain(..).chain(fx.send.drain(..));
        self.links.extend(sent.map(|(to, message)| (me, to, message)));
        if me == PODS[0] {
            self.events.append(&mut fx.events);
        } else {
            black_box(&fx.events);
            fx.events.clear();
        }
        result
    }

    fn settle(&mut self) {
        while let Some((from, to, message)) = self.links.pop_front() {
            self.step(to, |replica, now| replica.handle(now, from, message));
        }
    }

    /// Lets a round's time pass, with the heartbeats and checkpoints that fall into it.
    fn begin_round(&mut self) {
        self.now = self.now + ROUND;
        self.rounds += 1;
        for me in PODS {
            if self.replicas[usize::from(me.0)].next_wakeup() <= self.now {
                self.step(me, Replica::tick);
            }
        }
        self.settle();
        if self.rounds.is_multiple_of(CHECKPOINT_EVERY) {
            self.replicas.iter_mut().for_each(|replica| replica.checkpointed(replica.applied()));
        }
        self.events.clear();
    }
}

/// So many entries are chosen, and the leader has them to apply: the moment at which it may answer.
fn round(trio: &mut Trio, entries: u64, commands: &Bytes) {
    trio.begin_round();
    let mut last = 0;
    for n in 0..entries {
        if n > 0 && n % paxos::PROPOSALS_IN_FLIGHT_MAX == 0 {
            trio.settle();
        }
        let commands = commands.clone();
        let propose = |replica: &mut paxos::Replica, now| replica.propose(now, commands);
        last = trio.step(PODS[0], propose).expect("it leads, and its window is open");
    }
    trio.settle();
    let chosen = |event: &paxos::Event| matches!(event, paxos::Event::Chosen { index, .. } if *index == last);
    assert!(trio.events.iter().any(chosen), "three that hear each other choose it");
}

fn rounds(criterion: &mut Criterion) {
    for (name, write_quorum) in [("majority", 2), ("all", PODS.len())] {
        let mut group = criterion.benchmark_group(format!("protocols/paxos/{name}"));
        for batch in BATCHES {
            let mut trio = Trio::start(write_quorum);
            let commands = Bytes::from(vec![0xa5; COMMAND_BYTES]);
            group.throughput(Throughput::Elements(batch as u64));
            group.bench_function(BenchmarkId::from_parameter(batch), |bencher| {
                bencher.iter(|| round(&mut trio, batch as u64, &commands));
            });
        }
        group.finish();
    }
}

criterion_group! {
    name = benches;
    config = Criterion::default()
        .sample_size(20)
        .warm_up_time(Duration::from_millis(300))
        .measurement_time(Duration::from_secs(1));
    targets = rounds
}
criterion_main!(benches);
