//! All pods return to copies of their disks, so the ledgers use positions again. A cursor from before the copies goes on without a gap.
//! A cursor of the abandoned history is refused, however far the new history has grown.

use crate::disk::Disk;
use crate::scenario::{Replication, Scenario};
use crate::steps::{PODS, Steps};
use futures_util::FutureExt;
use kassa_books::feed::{self, Start};
use kassa_books::{Cluster, Error, pages};
use kassa_contract::ledger::{LedgerAnswer, LedgerOp};
use kassa_contract::request::{Answer, ItemId, Op};
use kassa_protocols::ids::{Module, Shard};
use kassa_shop::ledger::Entry;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::cell::RefCell;

const SHARDS: u16 = 2;

struct Shop {
    steps: RefCell<Steps>,
    items: Vec<ItemId>,
}

impl Cluster for Shop {
    fn shards(&self) -> u16 {
        SHARDS
    }

    async fn ask(&self, shard: Shard, op: LedgerOp) -> kassa_books::Result<LedgerAnswer> {
        let Answer::Ledger(answer) = self.steps.borrow_mut().done(0, Op::Ledger(shard, op)) else {
            panic!("{shard} gives no answer of its ledger")
        };
        Ok(*answer)
    }

    async fn pause(&self) {
        self.steps.borrow_mut().run(50);
    }
}

fn wait<T>(reader: impl Future<Output = T>) -> T {
    reader.now_or_never().expect("asking runs the pods until they answer")
}

impl Shop {
    fn new() -> Self {
        let scenario = Scenario::steady(Replication::Paxos, Replication::Quorum);
        let mut steps = Steps::of(&Scenario { shards: SHARDS, ..scenario });
        let items = (0..3).map(|_| steps.item(1, 1)).collect();
        Self { steps: steps.into(), items }
    }

    /// Adds `count` ledger entries. The changes are the same before and after a rollback, so only their times
    /// differ.
    fn deliver(&self, count: usize) {
        for item in self.items.iter().cycle().take(count) {
            self.steps.borrow_mut().done(0, Op::AddStock { item: item.clone(), units: 1 });
        }
    }

    fn copy_disks(&self) -> Vec<Disk> {
        self.steps.borrow_mut().run(100);
        self.steps.borrow().disks.iter().map(Disk::copy).collect()
    }

    fn return_to(&self, copies: Vec<Disk>) {
        let mut steps = self.steps.borrow_mut();
        (0..PODS).for_each(|pod| steps.kill(pod));
        steps.run(10);
        steps.disks = copies;
        (0..PODS).for_each(|pod| steps.restart(pod));
        steps.run(1_000);
    }

    /// Follows the feed to its end. Gives the entries, and the last cursor.
    fn follow(&self, mut start: Start, limit: u16) -> kassa_books::Result<(Vec<Entry>, Start)> {
        let mut entries = Vec::new();
        loop {
            let page = wait(feed::page(self, &start, None, limit))?;
            entries.extend(page.data.into_iter().map(|(_, entry)| entry));
            start = Start::Cursor(page.cursor);
            if !page.has_more {
                return Ok((entries, start));
            }
        }
    }

    /// The cursor after the newest entry of the first item, or why `cursor` is refused.
    fn statement(&self, cursor: Option<&str>) -> kassa_books::Result<Option<String>> {
        let page = wait(pages::statement(self, Module::Stock, &self.items[0].0, cursor, 1, Some))?;
        Ok(page.expect("the item exists").cursor)
    }
}

#[test]
fn cursors_of_an_abandoned_history_stay_refused() {
    for seed in 0..4 {
        let (shop, mut rng) = (Shop::new(), ChaCha8Rng::seed_from_u64(seed));
        // A page has some 50 entries, so the copies and the cursors fall on different pages, in memory and on the disk.
        shop.deliver(rng.random_range(0..150));
        let (copies, limit) = (shop.copy_disks(), rng.random_range(1..40));
        let (_, common) = shop.follow(Start::Beginning, limit).expect("a first read");
        let common_statement = shop.statement(None).expect("a first read");

        let lost = rng.random_range(1..150);
        shop.deliver(lost);
        let abandoned =
            [common.clone(), Start::Now].map(|start| shop.follow(start, limit).expect("no fork yet").1);
        let abandoned_statement = shop.statement(None).expect("a first read");
        shop.return_to(copies);

        let mut made = 0;
        for more in [0, lost - 1, 1, 1, 100] {
            shop.deliver(more);
            made += more;
            for cursor in &abandoned {
                let read = shop.follow(cursor.clone(), limit).map(|(entries, _)| entries.len());
                assert_eq!(
                    read,
                    Err(Error::CursorExpired),
                    "seed {seed}: {lost} entries were lost, and {made} made"
                );
            }
            assert_eq!(
                shop.statement(abandoned_statement.as_deref()),
                Err(Error::CursorExpired),
                "seed {seed}"
            );
        }
        assert_eq!(shop.follow(common, limit).map(|(entries, _)| entries.len()), Ok(made), "seed {seed}");
        assert!(shop.statement(common_statement.as_deref()).is_ok(), "seed {seed}");
    }
}
