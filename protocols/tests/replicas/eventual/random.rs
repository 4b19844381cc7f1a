//! Random faults: messages lost, doubled and delayed, links cut one way, pods crashed with what was not
//! on disk lost, owners replaced. The world checks its books at every step; at the end all must agree.

use crate::eventual::world::World;
use kassa_protocols::ids::PodId;
use kassa_protocols::time::Span;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const SEEDS: u64 = 100;
/// With `LONG` set, as in `.ci/long`.
const SEEDS_LONG: u64 = 300;
const STEPS: usize = 1_500;

fn other(rng: &mut impl Rng, pods: &[PodId], than: PodId) -> PodId {
    let others: Vec<PodId> = pods.iter().copied().filter(|&pod| pod != than).collect();
    *others.choose(rng).expect("there are others")
}

/// Some that run vote for one of them.
fn elect(world: &mut World, rng: &mut impl Rng, pods: &[PodId]) {
    let mut voters: Vec<PodId> = pods.iter().copied().filter(|&pod| world.runs(pod)).collect();
    if voters.is_empty() {
        return;
    }
    voters.shuffle(rng);
    voters.truncate(rng.random_range(1..=voters.len()));
    let owner = voters[0];
    world.elect(owner, &voters);
    if rng.random() {
        world.depose(other(rng, pods, owner));
    }
}

/// Others are to decide, as many as before; but not while a disk is lost.
fn want_others(world: &mut World, rng: &mut impl Rng, pods: &[PodId], members: u8) {
    if !pods.iter().any(|&pod| world.waits(pod)) {
        world.wanted = pods.to_vec();
        world.wanted.shuffle(rng);
        world.wanted.truncate(usize::from(members));
    }
}

fn play(seed: u64) {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let (n, members) = *[(3, 3), (4, 3), (5, 3), (5, 5)].choose(rng).expect("not empty");
    let mut world = World::new(n, members);
    world.settle();
    (world.auto_sync, world.moves_jointly) = (false, seed % 4 < 3);
    let pods = world.ids();
    let mut next = 1;
    for _ in 0..STEPS {
        let one = *pods.choose(rng).expect("not empty");
        let two = other(rng, &pods, one);
        match rng.random_range(0..1_000) {
            0..110 => {
                // Now and then an edit comes twice, at two pods, with another body.
                let n = if rng.random_ratio(1, 8) { rng.random_range(1..=next) } else { next };
                next = next.max(n + 1);
                let body = if rng.random() { "x" } else { "y" };
                let entity = format!("e{}", n % 12);
                // Mostly at those who think they own.
                let owners: Vec<PodId> = pods.iter().copied().filter(|&pod| world.owns(pod)).collect();
                let at = if rng.random() { owners.choose(rng).copied().unwrap_or(one) } else { one };
                world.edit(at, &entity, n, body);
            }
            110..620 => {
                for _ in 0..rng.random_range(1..30) {
                    world.deliver(one, two);
                }
            }
            620..880 => world.sync(one),
            880..884 => world.lose(one, two),
            884..892 => match rng.random() {
                true => world.double(one, two),
                false => world.delay(one, two),
            },
            892..897 => world.link(one, two, false),
            897..915 => world.link(one, two, true),
            915..918 => world.crash(one),
            918..928 => world.start(one),
            928..930 => {
                // A disk, and the next one only once that is made good.
                if world.waits(one) {
                    world.replace(one);
                } else if world.is_settled() && rng.random_ratio(1, 2) {
                    world.lose_disk(one);
                }
                world.tell(two);
            }
            930..934 => want_others(&mut world, rng, &pods, members),
            934..940 => world.checkpoint(one),
            940..950 => {
                elect(&mut world, rng, &pods);
            }
            953..970 => {
                // Mostly at those who think they own.
                let owners: Vec<PodId> = pods.iter().copied().filter(|&pod| world.owns(pod)).collect();
                let at = if rng.random() { owners.choose(rng).copied().unwrap_or(one) } else { one };
                world.read(at);
            }
            950..953 => {
                let ballot = world.promised(two);
                world.promise(one, ballot);
            }
            970..985 => {
                world.change(one);
                world.hear(two, one);
            }
            _ => {
                world.now = world.now + Span::from_millis(rng.random_range(0..700));
                world.tick(one);
            }
        }
    }
    heal(&mut world, &pods);
    let first = world.sets(pods[0]).clone();
    assert!(!first.0.is_empty(), "something was edited");
    for &pod in &pods {
        assert_eq!(*world.sets(pod), first, "seed {seed}: {pod} and {} differ", pods[0]);
        assert_eq!(world.replica(pod).positions().1, 0, "seed {seed}: {pod} still waits");
        assert!(world.replica(pod).durable().journal.is_empty(), "seed {seed}: {pod} keeps its journal");
    }
}

/// Ends all faults, and lets an owner serve.
fn heal(world: &mut World, pods: &[PodId]) {
    world.auto_sync = true;
    for &pod in pods {
        if world.waits(pod) {
            world.replace(pod);
        }
    }
    for &pod in pods {
        world.tell(pod);
        world.start(pod);
        world.sync(pod);
    }
    for &one in pods {
        for &two in pods {
            if one != two {
                world.link(one, two, true);
            }
        }
    }
    for &pod in pods {
        world.depose(pod);
    }
    // A leader that all elect makes the wanted pods members, and the first of them is the owner then.
    let owner = pods.iter().find(|pod| {
        world.elect(**pod, pods);
        world.run(Span::from_millis(2_000));
        world.owns(**pod)
    });
    let owner = *owner.expect("a member can own");
    for _ in 0..20 {
        world.change(owner);
        pods.iter().for_each(|&pod| world.hear(pod, owner));
        world.run(Span::from_millis(1_000));
    }
    let first = world.wanted[0];
    world.depose(owner);
    world.elect(first, pods);
    for _ in 0..20 {
        world.run(Span::from_millis(1_000));
        world.change(first);
        pods.iter().for_each(|&pod| world.hear(pod, first));
    }
    world.run(Span::from_millis(20_000));
    assert!(world.is_settled(), "those decide that are to");
    assert_eq!(world.replica(first).owning(), Some(world.promised(first)), "the last owner serves");
}

#[test]
fn replicas_agree_once_faults_end() {
    let seeds = match std::env::var("SEED") {
        Ok(seed) => seed.parse().map(|seed| seed..seed + 1).expect("SEED is a number"),
        Err(_) if std::env::var_os("LONG").is_some() => 0..SEEDS_LONG,
        Err(_) => 0..SEEDS,
    };
    for seed in seeds {
        let played = std::panic::catch_unwind(|| play(seed));
        assert!(played.is_ok(), "SEED={seed} replays the failure above");
    }
}
