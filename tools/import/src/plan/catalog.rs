//! The ids and locations of the cluster that a file may mean by another spelling.
//!
//! The cluster cannot search for a similar id, so all accounts are listed, once a file has an id or a location that is new.

use crate::account::Account;
use crate::client::{Client, PAGE_MAX};
use crate::read::Table;
use crate::spelling::{fold, lowercase};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use xxhash_rust::xxh3::xxh3_64;

/// The hashes of an id: folded, in lower case, and as it is. In this order, similar ids sort next to each other.
type Spellings = [u64; 3];

#[derive(Default)]
pub struct Catalog {
    /// The hashes of the folded ids that the file has in several spellings.
    file_twins: HashSet<u64>,
    /// The cluster's ids that the file has only in another spelling, by the hash of the folded id. A file that has both
    /// spellings tells them apart, and its import must be able to go on after an interruption between the two.
    similar_ids: HashMap<u64, Vec<String>>,
    /// The ids that the file's variants had in an earlier import, and that are no row's id.
    pub former_ids: HashSet<String>,
    /// The locations of the cluster and of the file, by their folded names.
    location_spellings: BTreeMap<String, BTreeSet<String>>,
    locations: HashSet<String>,
    /// Whether the file or the cluster has two ids that differ only in letter case, such as `85123A` and `85123a`.
    pub has_case_pair: bool,
    /// Whether one of the file's accounts exists.
    pub has_any_account: bool,
}

impl Catalog {
    pub async fn fetch(client: &Client, table: &Table<'_>) -> anyhow::Result<Self> {
        let (mut catalog, mut file_ids, mut other_ids) = (Self::default(), Vec::new(), HashSet::new());
        for rows in table.rows_by_id() {
            let rows = rows?;
            file_ids.push(spellings(&rows[0].id));
            other_ids.extend(rows.iter().filter_map(|row| row.other_id.as_ref().map(|it| hash(&it.id))));
        }
        file_ids.sort_unstable();
        let twins = file_ids.windows(2).filter(|pair| pair[0][0] == pair[1][0]);
        catalog.file_twins.extend(twins.map(|pair| pair[0][0]));
        let (list, mut lowercase_ids, mut cursor) =
            (format!("/v1/{}s?", table.header().kind), Vec::new(), None);
        loop {
            let page = client.page::<Account>(&list, PAGE_MAX, cursor.as_deref()).await?;
            for account in page.data {
                let spelt = spellings(&account.id);
                lowercase_ids.push(spelt[1]);
                catalog.locations.extend(account.locations.into_keys());
                let in_file = alike(&file_ids, spelt[0]);
                if in_file.binary_search(&spelt).is_ok() {
                    catalog.has_any_account = true;
                    continue;
                } else if !in_file.is_empty() {
                    catalog.similar_ids.entry(spelt[0]).or_default().push(account.id.clone());
                }
                catalog.former_ids.extend(other_ids.contains(&spelt[2]).then_some(account.id));
            }
            cursor = page.cursor;
            if cursor.is_none() {
                break;
            }
        }
        lowercase_ids.sort_unstable();
        catalog.has_case_pair = lowercase_ids.windows(2).any(|pair| pair[0] == pair[1])
            || file_ids.windows(2).any(|pair| pair[0][1] == pair[1][1]);
        for location in table.locations.keys().chain(&catalog.locations) {
            catalog.location_spellings.entry(fold(location)).or_default().insert(location.clone());
        }
        Ok(catalog)
    }

    /// For a new id: its other spellings that exist and that the file lacks, and whether the file has another spelling.
    pub fn other_spellings(&self, id: &str) -> (&[String], bool) {
        if self.similar_ids.is_empty() && self.file_twins.is_empty() {
            return (&[], false);
        }
        let folded = hash(&fold(id));
        (self.similar_ids.get(&folded).map_or(&[], Vec::as_slice), self.file_twins.contains(&folded))
    }

    /// For a location that no item has, another spelling that some item has, or else one that the file has.
    pub fn similar_location(&self, location: &str) -> Option<&String> {
        let spellings =
            self.location_spellings.get(&fold(location)).filter(|_| !self.locations.contains(location))?;
        spellings.iter().filter(|it| *it != location).max_by_key(|it| self.locations.contains(*it))
    }
}

/// Those of the sorted ids that fold alike.
fn alike(ids: &[Spellings], folded: u64) -> &[Spellings] {
    let rest = &ids[ids.partition_point(|id| id[0] < folded)..];
    &rest[..rest.iter().take_while(|id| id[0] == folded).count()]
}

fn spellings(id: &str) -> Spellings {
    [hash(&fold(id)), hash(&lowercase(id)), hash(id)]
}

fn hash(text: &str) -> u64 {
    xxh3_64(text.as_bytes())
}
