//! Whether a change of size is late.
//!
//! Customers notice the least if one shard moves at a time. So more move only while the change is behind its schedule, which
//! spreads its moves evenly over the time that it should take.

use super::Plan;
use kassa_protocols::ids::Module;
use kassa_protocols::time::{Span, Time};
use std::collections::BTreeMap;

/// Every pod keeps this in memory, so that the next leader of the cluster group goes on at the same pace.
#[derive(Debug, Default)]
pub struct Schedule {
    changes: BTreeMap<Module, Change>,
}

/// The moves of one module.
#[derive(Clone, Copy, Debug)]
struct Change {
    began: Time,
    all: u64,
    left: u64,
}

impl Schedule {
    /// Takes note of a new version of the plan.
    pub fn follow(&mut self, now: Time, plan: &Plan) {
        let changes = plan.surplus().into_iter().map(|(module, left)| {
            let (left, before) = (left as u64, self.changes.get(&module));
            let (began, all) = before.map_or((now, left), |it| (it.began, it.all.max(left)));
            (module, Change { began, all, left })
        });
        self.changes = changes.collect();
    }

    /// The modules that have more moves left than they should by now, if a change takes `aim`.
    #[must_use]
    pub fn late(&self, now: Time, aim: Span) -> Vec<Module> {
        let is_late = |it: &Change| it.left * aim.0 > it.all * aim.0.saturating_sub(now.since(it.began).0);
        self.changes.iter().filter(|(_, change)| is_late(change)).map(|(&module, _)| module).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::modules::plan::Holding;
    use kassa_protocols::ids::{PodId, Shard};
    use kassa_protocols::tables::State;
    use std::sync::Arc;

    #[test]
    fn a_change_is_late_while_it_has_made_fewer_moves_than_its_time_asks_for() {
        let pods = |count| (0..count).map(PodId).collect::<Vec<_>>();
        let mut view = State::new(Shard::CLUSTER, None, Arc::new(()));
        let (mut plan, mut schedule) = (Plan::default(), Schedule::default());
        let shards = (0..24).map(|no| (Shard::new(Module::Payment, no), Holding::first(pods(3))));
        plan.begin(&pods(6), shards.collect());
        let mut is_late = |seconds: u64, plan: &Plan| {
            let now = Time::default() + Span::from_millis(1_000 * seconds);
            schedule.follow(now, plan);
            schedule.late(now, Span::from_millis(36_000)) == [Module::Payment]
        };
        let advance = |plan: &mut Plan, moves| {
            for _ in 0..moves {
                let (shard, wanted) = plan.next_move(|_| true).unwrap();
                plan.shards.insert(shard, Holding::first(wanted));
            }
        };
        // Its 36 moves have a second each.
        assert!(!is_late(100, &plan));
        advance(&mut plan, 10);
        assert!(!is_late(110, &plan));
        assert!(is_late(111, &plan));
        advance(&mut plan, 2);
        assert!(!is_late(112, &plan));
        assert!(is_late(500, &plan));
        advance(&mut plan, 24);
        assert!(!is_late(500, &plan), "it has ended");

        plan.scale(&mut view, 3).unwrap();
        assert!(!is_late(600, &plan), "the next change has a schedule of its own");
        assert!(is_late(601, &plan));
    }
}
