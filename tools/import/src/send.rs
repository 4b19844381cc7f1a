//! Writes checked rows to the cluster, in several bulk requests at once.

use super::batch::{Import, Outcome};
use super::client::Client;
use super::fault::{Fault, counted};
use super::header::Kind;
use super::notes::list_locations;
use super::row::Row;
use super::{customers, items};
use kassa_client::{Target, progress};
use kassa_contract::v1::ROWS_MAX;
use kassa_terminal::exit::say;
use kassa_terminal::fail;
use std::collections::BTreeMap;
use tokio::task::JoinSet;

/// The number of concurrent requests, which is enough to keep the pods busy while each request waits for a disk sync.
const REQUESTS_IN_FLIGHT: usize = 8;

#[derive(Debug, Default)]
pub struct Tally {
    /// For items: the number that now match the file, even if an earlier run wrote them. For customers: the number that
    /// this run has created, or given a balance in a new currency.
    written: u64,
    /// How many of the `written` accounts did not exist before this run.
    new: u64,
    /// The number of customers that already existed and agree with the file.
    existing: u64,
    /// The number of items whose stock counts were not imported, because the items have changed since `kassa export`
    /// wrote the file, and the old counts would undo those changes. Their prices were imported.
    counts_left_out: u64,
    refused: u64,
    /// For each location, the number of items to which this run has added it.
    added_locations: BTreeMap<String, u64>,
    /// The number of items that got a new named location, and still have units at the unnamed one.
    with_unnamed_units: u64,
}

impl Tally {
    /// The import's final message. `bad_rows` is the number of rows that were skipped and never sent.
    pub fn summary(&self, kind: Kind, bad_rows: u64) -> String {
        let part = |count: u64, noun, fate| (count > 0).then(|| format!("{} {fate}", counted(count, noun)));
        let mut parts = vec![format!("imported {} ({} new)", counted(self.written, kind.noun()), self.new)];
        parts.extend((self.existing > 0).then(|| format!("{} existed already", self.existing)));
        parts.extend(part(self.counts_left_out, "item", "without the count"));
        parts.extend(part(self.refused, "row", "not imported"));
        parts.extend(part(bad_rows, "bad row", "skipped"));
        parts.join("; ")
    }

    /// Whether the cluster has refused no row, and no row's stock count was left out as outdated.
    pub const fn is_complete(&self) -> bool {
        self.counts_left_out + self.refused == 0
    }

    const fn rows(&self) -> u64 {
        self.written + self.existing + self.counts_left_out + self.refused
    }

    fn add(&mut self, outcome: &Outcome) {
        self.written += outcome.written as u64;
        self.new += outcome.new as u64;
        self.existing += outcome.existing as u64;
        self.counts_left_out += outcome.counts_left_out.len() as u64;
        self.refused += outcome.refused.len() as u64;
        self.with_unnamed_units += outcome.with_unnamed_units as u64;
        for location in &outcome.added_locations {
            *self.added_locations.entry(location.clone()).or_default() += 1;
        }
    }

    /// Tells the user what to check after the import.
    fn advise(&self) {
        if let Some(list) = list_locations(&self.added_locations, "item") {
            say(&format!("added the locations {list}"));
        }
        if self.with_unnamed_units > 0 {
            say(&format!(
                "the unnamed location still has units of {}; if this file has counted the same units, count the unnamed location as 0",
                counted(self.with_unnamed_units, "item")
            ));
        }
        if self.counts_left_out > 0 {
            say(
                "the counts that are left out could undo sales; if they are right, run again with --force-counts",
            );
        }
    }
}

impl Import {
    /// Sends all rows to the cluster.
    ///
    /// `groups` yields the rows of one item or customer at a time, and `count` is the number of groups. A refused row is
    /// reported to the user, and does not stop the import.
    pub async fn send(
        &self,
        targets: &[Target],
        groups: impl Iterator<Item = Result<Vec<Row>, Fault>>,
        count: u64,
    ) -> anyhow::Result<Tally> {
        let mut tally = Tally::default();
        match self.send_all(targets, groups, count, &mut tally).await {
            Ok(()) => {
                tally.advise();
                Ok(tally)
            }
            Err(error) => Err(fail::impossible(format!(
                "{error}\nthe import stopped after {} of {}; the same command finishes it and doubles nothing",
                tally.rows().min(count),
                counted(count, self.kind.noun())
            ))
            .into()),
        }
    }

    async fn send_all(
        &self,
        targets: &[Target],
        mut groups: impl Iterator<Item = Result<Vec<Row>, Fault>>,
        count: u64,
        tally: &mut Tally,
    ) -> anyhow::Result<()> {
        let mut idle: Vec<Client> =
            (0..REQUESTS_IN_FLIGHT).map(|number| Client::new(targets, number)).collect();
        let mut in_flight = JoinSet::new();
        let mut progress = progress::show("importing");
        loop {
            while let Some(mut client) = idle.pop() {
                let batch: Vec<Vec<Row>> = groups.by_ref().take(ROWS_MAX).collect::<Result<_, _>>()?;
                if batch.is_empty() {
                    break;
                }
                let import = self.clone();
                in_flight.spawn(async move {
                    let outcome = match import.kind {
                        Kind::Items => items::write(&import, &mut client, batch).await,
                        Kind::Customers => customers::open(&import, &mut client, &batch).await,
                    };
                    (client, outcome)
                });
            }
            let Some(joined) = in_flight.join_next().await else { return Ok(()) };
            let (client, outcome) = joined?;
            let outcome = outcome?;
            idle.push(client);
            outcome.refused.iter().chain(&outcome.counts_left_out).for_each(|fault| say(&fault.to_string()));
            tally.add(&outcome);
            progress(tally.rows().min(count), count);
        }
    }
}
