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

/// Describes a damaged history (one unbroken range of time in the backup): one of its files is missing or has changed.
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
    /// The files that are in the backup's storage, but that the manifest does not refer to.
    pub unnamed: BTreeSet<String>,
    /// How many files the target has listed.
    pub files: usize,
}

/// The state that is kept between two comparisons of the manifest with the target's files.
#[derive(Default)]
pub(super) struct Inventory {
    /// The data files that each index file lists, by the index file's name. An index file never changes, so it is read once.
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
                        // A damaged index file cannot say which data files it lists, and files that stay in `unnamed` may be
                        // deleted. So take out all files that were written by the same backup process as the index.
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

    /// Returns the damage of one file, if any. A file passes unread if the storage's listing shows the right size, and the
    /// file is not in `suspects`. Any other file is read before it is called damaged, because the listings of some servers
    /// lag behind their writes.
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
