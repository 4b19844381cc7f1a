//! Drives a backup's [`Writer`], and reports the backup's state to the user and to the cluster.

use super::keep;
use crate::target::Store;
use indicatif::HumanBytes;
use kassa_books::backup::format::{History, Manifest};
use kassa_books::backup::inventory::Damage;
use kassa_books::backup::retention::{Dropped, Policy};
use kassa_books::backup::upkeep::Upkeep;
use kassa_books::backup::writer::Writer;
use kassa_books::backup::{Error, Result, Scope, Sizes};
use kassa_books::shapes;
use kassa_client::books::Remote;
use kassa_client::progress;
use kassa_contract::ledger::LedgerTime;
use kassa_server::operator::report::BACKUP_DAMAGED_MS;
use kassa_terminal::exit::say;
use kassa_terminal::print;
use std::cell::{Cell, RefCell};

pub struct Keeper<'a> {
    pub store: &'a Store,
    pub writer: Writer<'a, Store>,
    pub upkeep: Upkeep,
    policy: Option<Policy>,
    /// The end time of each history (range of restorable time) whose damage was already reported to the user.
    reported: RefCell<Vec<LedgerTime>>,
    has_ended_a_range: Cell<bool>,
    has_scanned: Cell<bool>,
}

impl<'a> Keeper<'a> {
    /// # Errors
    /// If the target fails, or its manifest is damaged or belongs to another cluster.
    pub async fn open(store: &'a Store, remote: &Remote, policy: Option<Policy>) -> Result<Self> {
        let writer = Writer::open(store, &remote.origin, Sizes::of(remote.origin.shards)).await?;
        let upkeep = Upkeep::new(&writer, policy);
        Ok(Self {
            store,
            writer,
            upkeep,
            policy,
            reported: RefCell::default(),
            has_ended_a_range: Cell::new(false),
            has_scanned: Cell::new(false),
        })
    }

    /// Whether the newest history was found damaged, so that this command had to begin a new range of restorable times.
    pub const fn has_ended_a_range(&self) -> bool {
        self.has_ended_a_range.get()
    }

    /// Whether one of the updates so far has copied all records, which include the carts.
    pub const fn has_scanned(&self) -> bool {
        self.has_scanned.get()
    }

    /// Copies the carts, whose edits are in no ledger, and adds them to the backup by one more update. No other scan may be
    /// under way.
    pub async fn copy_carts(&self, remote: &Remote) -> Result<Manifest> {
        self.writer.scan_only(remote, Scope::Carts, progress::show("copying the carts")).await?;
        let ran = self.writer.run(remote, &remote.origin, progress::show("copying the ledger")).await;
        self.report_damage(remote).await;
        Ok(announce(remote, ran?).await)
    }

    /// Updates the backup once, and then checks that no file is lost. If a file of the newest range of restorable time is
    /// damaged, a second update copies all records again, and begins a new range.
    pub async fn run_and_compare(&self, remote: &Remote, mut wants_scan: bool) -> Result<Manifest> {
        let mut is_second_run = false;
        loop {
            let manifest = self.copy(remote, std::mem::take(&mut wants_scan)).await?;
            self.compare_files(remote).await?;
            match self.writer.newest_damage() {
                None => return Ok(announce(remote, manifest).await),
                Some(damage) if is_second_run => return Err(damage.problem),
                Some(_) => is_second_run = true,
            }
        }
    }

    /// Updates the backup once. Checks for lost files only if the update adds a full copy of the records, or if damage is
    /// already known.
    pub async fn run(&self, remote: &Remote) -> Result<Manifest> {
        if self.writer.has_scan() || self.writer.newest_damage().is_some() {
            return self.run_and_compare(remote, false).await;
        }
        match self.writer.run(remote, &remote.origin, progress::show("copying the ledger")).await {
            Err(Error::NeedsScan) => self.run_and_compare(remote, true).await,
            manifest => Ok(announce(remote, manifest?).await),
        }
    }

    pub async fn compare_files(&self, remote: &Remote) -> Result<()> {
        self.writer.compare_files().await?;
        self.report_damage(remote).await;
        Ok(())
    }

    /// Calls [`Upkeep::drop_expired`], and reports the damage that it finds.
    pub async fn drop_expired(&self, remote: &Remote) -> Result<Option<Dropped>> {
        let dropped = self.upkeep.drop_expired(&self.writer).await?;
        self.report_damage(remote).await;
        Ok(dropped)
    }

    pub fn report_dropped(&self, dropped: &Dropped) {
        if let Some(policy) = self.policy {
            print::line(&format!("--keep has dropped {}", keep::describe(dropped, policy)));
        }
    }

    /// Copies the new ledger entries. First makes a scan (a full copy of all records) if `wants_scan` is set, or if the
    /// backup cannot be continued without one.
    async fn copy(&self, remote: &Remote, wants_scan: bool) -> Result<Manifest> {
        let run = || self.writer.run(remote, &remote.origin, progress::show("copying the ledger"));
        let scan_and_run = async || {
            self.report_damage(remote).await;
            self.writer.scan(remote, progress::show("scanning")).await?;
            self.has_scanned.set(true);
            run().await
        };
        let scans_first = wants_scan || self.writer.newest_damage().is_some();
        let ran = if scans_first { scan_and_run().await } else { run().await };
        match ran {
            Err(Error::NeedsScan) => scan_and_run().await,
            done => done,
        }
    }

    async fn report_damage(&self, remote: &Remote) {
        let (damage, newest) = (self.writer.damage(), self.writer.newest_damage());
        let reported = self.reported.replace(damage.iter().map(|it| *it.times.end()).collect());
        for Damage { history, times, problem } in
            damage.iter().filter(|it| !reported.contains(it.times.end()))
        {
            let (from, until) = (shapes::time(*times.start()), shapes::time(*times.end()));
            let next = if newest.as_ref().is_some_and(|newest| newest.history == *history) {
                "a new range of times begins. If an expiry rule or a clean-up job deletes old files there, turn it off"
            } else {
                "a later range of times has taken its place"
            };
            say(&format!(
                "{}: the range from {from} to {until} is damaged: {problem}\n\
                 its other files stay, and `kassa audit` names all that are damaged\n{next}",
                self.store
            ));
        }
        if newest.is_some() {
            self.has_ended_a_range.set(true);
            withdraw(remote).await;
        }
    }

    /// Tells the user how much was written, and which times the undamaged histories can restore.
    pub fn summary(&self, manifest: &Manifest) -> String {
        let trimmed = manifest.histories.last().map(|history| history.trimmed).filter(|time| time.0 > 0);
        let lacks = trimmed.map(|time| {
            format!(
                "\nits last range of times lacks the entries before {}, which the cluster had trimmed",
                shapes::time(time)
            )
        });
        format!(
            "wrote {} to {}\nit can be restored to any time {}{}",
            HumanBytes(self.writer.written()),
            self.store,
            keep::whole_times(manifest, &self.writer.damage()),
            lacks.unwrap_or_default()
        )
    }
}

/// Says how old the newest carts in the backup are.
pub fn age_of_carts(history: &History) -> String {
    let scanned = history.scans.iter().chain(&history.cart_scans).map(|scan| scan.from).max();
    format!("its unpaid carts are as of {}", shapes::time(scanned.unwrap_or_default()))
}

/// Tells the cluster how far its backup has come.
async fn announce(remote: &Remote, manifest: Manifest) -> Manifest {
    if let Some(history) = manifest.histories.last()
        && let Err(error) = remote.note_backup(history.until).await
    {
        say(&format!("the backup is written, but the cluster does not know that: {error}"));
    }
    manifest
}

/// Tells the cluster that its backup is damaged, so that `kassa doctor` and the monitoring alert for backups report it.
pub async fn withdraw(remote: &Remote) {
    if let Err(error) = remote.note_backup(LedgerTime(BACKUP_DAMAGED_MS)).await {
        say(&format!("the backup is damaged, but the cluster does not know that: {error}"));
    }
}
