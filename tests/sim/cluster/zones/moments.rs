//! Destroys each zone, or raises the cluster's level, at every moment of a resize.
//!
//! A *moment* begins whenever a pod's plan changes, or a replica accepts or applies other members. The same run is repeated up to
//! each moment, with clients that buy and edit carts. It then gets its fault, and must pass all checks of a seed.

use super::cases::{in_zones, settled};
use crate::adapter::{Input, Waiting};
use crate::faults::{Fault, Kind};
use crate::run::{lead, until};
use crate::scenario::Scenario;
use crate::setting::{cases, talks};
use crate::upgrade::Step;
use crate::world::{World, pod_id};
use kassa_contract::level::Level;
use kassa_contract::request::{NotReplaced, Op};
use kassa_protocols::ids::DiskId;
use kassa_protocols::members::Members;
use kassa_protocols::time::Span;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use std::assert_matches;

/// When the resize begins. By then a cluster has formed, and has spread its shards over the zones.
const BEGINS_US: u64 = 2_500_000;
/// The clients stop after this time, and the resize has ended.
const ENDS_US: u64 = 5_000_000;

struct Resize {
    zones: &'static [u8],
    replicas: usize,
    from: u8,
    to: u8,
}

/// The cluster group's voters go from three to five, and back.
const GROWS: Resize = Resize { zones: &[0, 1, 2, 0, 1], replicas: 3, from: 3, to: 5 };
const SHRINKS: Resize = Resize { from: 5, to: 3, ..GROWS };
const GROWS_WITH_FIVE: Resize = Resize { zones: &[0, 1, 2, 0, 1, 0], replicas: 5, from: 5, to: 6 };
const SHRINKS_WITH_FIVE: Resize = Resize { zones: &[0, 1, 2, 0, 1, 2], replicas: 5, from: 6, to: 5 };

/// What each pod knows of the plan and of its shards' members.
type Knowledge = Vec<(u64, Vec<[Members; 2]>)>;

fn knowledge(world: &World) -> Knowledge {
    let shards = world.pods.iter().filter_map(|pod| pod.node()).map(|node| node.shards());
    let known = shards.map(|shards| {
        let replicas = shards.groups().map(|group| group.replica());
        (shards.plan().version, replicas.map(|it| [*it.members(), it.durable().members]).collect())
    });
    known.collect()
}

fn is_moving(knowledge: &Knowledge) -> bool {
    let is_changing = |[accepted, applied]: &[Members; 2]| accepted != applied || accepted.is_joint();
    knowledge.iter().flat_map(|(_, shards)| shards).any(is_changing)
}

impl Resize {
    fn begin(&self, founding_level: Level) -> World {
        let scenario = Scenario {
            copies: self.replicas,
            shards: 2,
            founding_level,
            think_us: 100_000,
            faults_end_us: ENDS_US,
            ..in_zones(self.zones, self.from.into())
        };
        let resizes = Fault { at_us: BEGINS_US, for_us: 0, kind: Kind::Scale(self.to.into()) };
        let mut world = World::with_faults(scenario, vec![resizes], ChaCha8Rng::seed_from_u64(1), talks());
        world.weather.settles_by(u64::MAX);
        until(&mut world, BEGINS_US - 1, |_| false).expect("nothing spins");
        assert_eq!(world.unspread(), [""; 0], "the cluster is safe before the resize");
        let asked_before = world.operators;
        until(&mut world, BEGINS_US, |_| false).expect("nothing spins");
        // The operator picks a pod at random, and that one may not run yet.
        while world.operators == asked_before {
            world.scale();
        }
        world
    }

    /// How many events have happened at each moment, and whether members are changing then.
    fn moments(&self, founding_level: Level) -> Vec<(u64, bool)> {
        let (mut world, mut moments) = (self.begin(founding_level), Vec::new());
        let mut before = knowledge(&world);
        while world.step(ENDS_US) {
            let now = knowledge(&world);
            if now != before {
                moments.push((world.counts.events, is_moving(&now)));
                before = now;
            }
        }
        moments
    }

    /// Runs `fault` at every moment, or without `LONG` at a few in which members change.
    fn at_each_moment(&self, founding_level: Level, fault: impl Fn(&mut World)) {
        let mut moments = self.moments(founding_level);
        let changing = moments.iter().filter(|(_, is_moving)| *is_moving).count();
        assert!(changing >= 20, "members change at only {changing} moments");
        if cases(true, false) {
            moments = moments.into_iter().filter(|it| it.1).skip(1).step_by(changing.div_ceil(2)).collect();
        }
        println!("{} moments, of which {changing} have a change of members", moments.len());
        for (events, _) in moments {
            let mut world = self.begin(founding_level);
            until(&mut world, ENDS_US, |world| world.counts.events == events).expect("nothing spins");
            fault(&mut world);
            lead(&mut world).unwrap_or_else(|wrong| panic!("after {events} events: {wrong}"));
        }
    }

    /// The zone's pods return empty and are refilled. Until then, the shop must sell without them.
    fn survives(&self, zone: u8) {
        let pod = self.zones.iter().position(|it| *it == zone).expect("a zone has pods");
        self.at_each_moment(Level::HIGHEST, |world| {
            let (inside, outside) = world.split_at_zone(pod);
            world.destroy_zone(pod, 4_000_000);
            assert!(
                world.buy(outside[0]).is_some(),
                "no sale without {inside:?}: {:?}",
                world.answers.last()
            );
        });
    }
}

macro_rules! destroys {
    ($($name:ident: $resize:ident, $zone:literal;)*) => {$(
        #[test]
        fn $name() {
            $resize.survives($zone);
        }
    )*};
}

destroys! {
    growth_without_the_first_zone: GROWS, 0;
    growth_without_the_second_zone: GROWS, 1;
    growth_without_the_third_zone: GROWS, 2;
    shrinking_without_the_first_zone: SHRINKS, 0;
    shrinking_without_the_second_zone: SHRINKS, 1;
    shrinking_without_the_third_zone: SHRINKS, 2;
    five_replicas_grow_without_the_first_zone: GROWS_WITH_FIVE, 0;
    five_replicas_grow_without_the_second_zone: GROWS_WITH_FIVE, 1;
    five_replicas_grow_without_the_third_zone: GROWS_WITH_FIVE, 2;
    five_replicas_shrink_without_the_first_zone: SHRINKS_WITH_FIVE, 0;
    five_replicas_shrink_without_the_second_zone: SHRINKS_WITH_FIVE, 1;
    five_replicas_shrink_without_the_third_zone: SHRINKS_WITH_FIVE, 2;
}

/// A move that has begun at level 4 ends in single steps, and the next one is joint.
#[test]
fn the_level_rises_in_the_middle_of_a_move() {
    for resize in [GROWS, SHRINKS_WITH_FIVE] {
        resize.at_each_moment(Level::ZONES, |world| {
            world.scenario.upgrade_from_us = Some(world.now_us);
            world.raise_at_once();
            world.upgrade(Step::Survey);
        });
    }
}

/// At level 4, a zone that is destroyed with two of four members stops the shard. Its disks must then not be given up.
#[test]
fn a_disk_is_not_replaced_if_its_shard_would_never_get_a_leader() {
    let mut steps =
        settled(&Scenario { shards: 2, founding_level: Level::ZONES, ..in_zones(&[0, 1, 2, 0], 4) });
    steps.done(1, Op::Scale(3.into()));
    let has_four = |status: crate::adapter::Status| status.shards.iter().any(|it| it.replicas.len() == 4);
    assert!((0..10_000).any(|_| (steps.step(), has_four(steps.nodes[1].status())).1), "no shard moves");
    steps.loses = Box::new(|from, _, _| from == 0 || from == 3);
    [0, 3].into_iter().for_each(|pod| steps.kill(pod));
    steps.run(3_000);

    let empty = |pod: u8| Waiting { disk: DiskId(100 + u128::from(pod)), waited: Span::from_millis(5_000) };
    let mut replace_beside = |pods: &[u8]| {
        for _ in 0..2 {
            let waiting = pods.iter().map(|&pod| (pod_id(pod.into()), empty(pod))).collect();
            steps.nodes[1].step(steps.now, Input::Waiting(waiting));
            steps.run(10);
        }
        (steps.nodes[1].replace(pod_id(0), Some(empty(0).disk)), steps.nodes[1].status())
    };
    let (replaced, status) = replace_beside(&[0]);
    assert_eq!(replaced, Err(NotReplaced::Unconfirmed(pod_id(0))), "pod 3 may return with its disk");
    assert_eq!(status.without_quorum, [""; 0]);
    let (replaced, status) = replace_beside(&[0, 3]);
    assert_matches!(replaced, Err(NotReplaced::NoQuorum { shards: 1.., .. }));
    assert!(status.why_without_quorum().is_some());
    assert!(status.waiting.iter().all(|it| it.to_string().contains("kassa recover")), "{:?}", status.waiting);
}
