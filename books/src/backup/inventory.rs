//! Compares the files that a manifest names with those that the target has, by their names and sizes.
//!
//! A comparison needs only one listing, so a writer can afford it often. Damage is not recorded in the backup. Each comparison
//! finds the damage again, and a history is intact again once its files are put back.

use super::files;
use super::format::{File, History, Manifest};
use super::{Error, Result, Target};
use kassa_contract::ledger::LedgerTime;
use kassa_protocols::collect::CollectTree;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// A history with a file that is missing or not as it was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The history's index in the manifest.
    pub history: usize,
    pub times: RangeInclusive<LedgerTime>,
    /// What is wrong with the history's first damaged file.
    pub problem: Error,
}

#[derive(Default)]
pub(super) struct Comparison {
    pub damage: Vec<Damage>,
    /// The files that belong to no history.
    pub unnamed: BTreeSet<String>,
    /// How many files the target has listed.
    pub files: usize,
}

/// The state that is kept between two comparisons of the manifest with the target's files.
#[derive(Default)]
pub(super) struct Inventory {
    /// The parts of each index, by the index's name. An index never changes, so it is read once.
    indexes: RefCell<BTreeMap<String, Vec<File>>>,
    /// Files whose checksums are verified even if their sizes are right.
    suspects: RefCell<BTreeSet<String>>,
}

impl Inventory {
    pub fn suspect(&self, name: &str) {
        self.suspects.borrow_mut().insert(name.to_owned());
    }

    pub async fn compare(&self, target: &impl Target, manifest: &Manifest) -> Result<Comparison> {
        let sizes = target.sizes().await?;
        let (mut damage, mut unnamed) = (Vec::new(), sizes.keys().cloned().collect_tree::<BTreeSet<_>>());
        for (place, history) in manifest.histories.iter().enumerate() {
            let (mut named, mut problem) = (history.tail.clone(), None);
            for index in history.indexes() {
                named.push(index.clone());
                match self.parts(target, index).await {
                    Ok(parts) => named.extend(parts),
                    Err(error @ Error::Damaged(..)) => {
                        // The damaged index cannot say which files it lists. So protect all files of the same writer from
                        // deletion.
                        unnamed.retain(|name| files::writer_of(name) != files::writer_of(&index.name));
                        problem.get_or_insert(error);
                    }
                    Err(error) => return Err(error),
                }
            }
            for file in &named {
                unnamed.remove(&file.name);
                if problem.is_none() {
                    problem = self.problem_of(target, file, sizes.get(&file.name)).await?;
                }
            }
            damage.extend(problem.map(|problem| Damage { history: place, times: history.times(), problem }));
        }
        let in_use: BTreeSet<&String> =
            manifest.histories.iter().flat_map(History::indexes).map(|index| &index.name).collect_tree();
        self.indexes.borrow_mut().retain(|name, _| in_use.contains(name));
        Ok(Comparison { damage, unnamed, files: sizes.len() })
    }

    async fn parts(&self, target: &impl Target, index: &File) -> Result<Vec<File>> {
        if let Some(parts) = self.indexes.borrow().get(&index.name) {
            return Ok(parts.clone());
        }
        let parts = files::read_indexes(target, [index]).await?;
        let parts: Vec<File> = parts.into_iter().map(|part| part.file).collect();
        self.indexes.borrow_mut().insert(index.name.clone(), parts.clone());
        Ok(parts)
    }

    /// Returns the damage of one file, if any. A file that is suspect, unlisted or listed with the wrong size is read to
    /// make sure, because the listings of some servers lag behind their writes.
    async fn problem_of(
        &self,
        target: &impl Target,
        file: &File,
        listed_bytes: Option<&u64>,
    ) -> Result<Option<Error>> {
        if listed_bytes == Some(&file.bytes) && !self.suspects.borrow().contains(&file.name) {
            return Ok(None);
        }
        match files::read_checked(target, file).await {
            Ok(_) => {
                self.suspects.borrow_mut().remove(&file.name);
                Ok(None)
            }
            Err(error @ Error::Damaged(..)) => Ok(Some(error)),
            Err(error) => Err(error),
        }
    }
}
