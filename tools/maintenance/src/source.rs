//! Opens the books of a running cluster or of a backup, so that reports and exports read both alike.

use crate::backup::temporary::TemporaryCopy;
use crate::gaps::{Gaps, Past};
use crate::target::Location;
use jiff::tz::TimeZone;
use kassa_books::cut::Cut;
use kassa_books::report::{Report, Voids, report};
use kassa_books::spill::Scratch;
use kassa_books::{Cluster, Result, all_shards, heads, shards_of};
use kassa_client::books::{Remote, failure, temporary_scratch};
use kassa_client::{operate, progress};
use kassa_contract::ledger::{LedgerAnswer, LedgerOp, LedgerTime};
use kassa_contract::level::Level;
use kassa_protocols::ids::{Module, Shard};
use kassa_runtime::clock;
use kassa_terminal::exit::say;
use std::ops::Range;

pub enum Source<'a> {
    Cluster(&'a operate::Cluster),
    /// A backup as of the time `at`, by default its latest.
    Backup {
        place: Location,
        at: Option<LedgerTime>,
    },
}

impl Source<'_> {
    /// Sums the entries within `times`, and the voids among them. With `quarters_in`, the tax is also split by the quarter of
    /// each sale.
    ///
    /// # Errors
    /// If the source cannot be read.
    pub fn report(
        self,
        times: Range<LedgerTime>,
        quarters_in: Option<&TimeZone>,
    ) -> anyhow::Result<(Report, Voids, Gaps)> {
        kassa_client::runtime()?.block_on(async {
            let books = self.open(times.start).await?;
            let (report, voids) = report(&books, times.clone(), quarters_in, progress::show("summing"))
                .await
                .map_err(failure)?;
            if report.trimmed > times.start {
                say(books.where_trimmed_entries_are());
            }
            let shards = Vec::from_iter(shards_of(&books, Module::Payment));
            let gaps = books.gaps(&shards, times, report.as_of).await.map_err(failure)?;
            Ok((report, voids, gaps))
        })
    }

    /// Opens the books. The caller needs no entries before `from`, so a backup may leave those out as if they were trimmed.
    pub(crate) async fn open(self, from: LedgerTime) -> anyhow::Result<Books> {
        Ok(match self {
            Self::Cluster(cluster) => Books::Live(Remote::connect(cluster).await?),
            Self::Backup { place, at } => {
                Books::Backup(TemporaryCopy::of_books(place, at, from).await?.into())
            }
        })
    }
}

pub(crate) enum Books {
    Live(Remote),
    Backup(Box<TemporaryCopy>),
}

impl Books {
    /// Examines the period `times` of these shards, whose ledgers have reached the time `as_of`.
    pub(crate) async fn gaps(
        &self,
        shards: &[Shard],
        times: Range<LedgerTime>,
        as_of: LedgerTime,
    ) -> Result<Gaps> {
        let (ahead_ms, has_ever_forked) = match self {
            Self::Live(remote) => {
                let heads = heads(self, &all_shards(self)[..1], &LedgerOp::Head).await?;
                (remote.ledger_ahead_s().await?.saturating_mul(1_000), heads[0].0.fork().is_some())
            }
            Self::Backup(copy) => (as_of.0.saturating_sub(clock::wall().0), copy.has_forked),
        };
        Gaps::find(self, shards, times, Past { as_of, ahead_ms, has_ever_forked }).await
    }

    /// Advice for a user who has asked for trimmed entries.
    pub const fn where_trimmed_entries_are(&self) -> &'static str {
        match self {
            Self::Live(_) => {
                "to read trimmed entries, give this command a backup's directory or URL in place of the cluster"
            }
            Self::Backup(_) => {
                "this range of the backup lacks the trimmed entries, because it began after the trim or --keep has dropped them: \
                 read an earlier range with --at, or an older backup"
            }
        }
    }
}

impl Cluster for Books {
    fn shards(&self) -> u16 {
        match self {
            Self::Live(remote) => remote.shards(),
            Self::Backup(copy) => copy.restored.shards(),
        }
    }

    async fn ask(&self, shard: Shard, op: LedgerOp) -> Result<LedgerAnswer> {
        match self {
            Self::Live(remote) => remote.ask(shard, op).await,
            Self::Backup(copy) => copy.restored.ask(shard, op).await,
        }
    }

    async fn pause(&self) {
        if let Self::Live(remote) = self {
            remote.pause().await;
        }
    }

    async fn cut(&self) -> Result<Cut> {
        match self {
            Self::Live(remote) => remote.cut().await,
            Self::Backup(copy) => copy.restored.cut().await,
        }
    }

    async fn level(&self) -> Result<Level> {
        match self {
            Self::Live(remote) => remote.level().await,
            Self::Backup(copy) => Ok(copy.restored.level),
        }
    }

    fn scratch(&self) -> Scratch {
        temporary_scratch()
    }
}
