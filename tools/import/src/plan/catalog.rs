//! The ids and locations of the cluster that a file may mean by another name.
//!
//! The cluster cannot search for a similar id, so all accounts are listed, once a file has an id or a location that is new.

use crate::account::Account;
use crate::read::Table;
use crate::report::FileError;
use crate::spelling::{fold, lowercase};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use xxhash_rust::xxh3::xxh3_64;

#[derive(Default)]
pub struct Catalog {
    /// The hashes of the folded ids that the file has in several spellings.
    file_twins: HashSet<u64>,
    /// The cluster's ids that the file has only in another spelling, by the hash of the folded id. A file that has both
    /// spellings tells them apart, and its import must be able to go on after an interruption between the two.
    similar_ids: HashMap<u64, Vec<String>>,
    /// The items whose ids are no row's id, but may be what a product of Shopify or WooCommerce had in an earlier import.
    pub former_items: HashMap<String, FormerItem>,
    /// The locations of the cluster and of the file, by their folded names.
    location_spellings: BTreeMap<String, BTreeSet<String>>,
    /// The locations that some item has.
    pub locations: BTreeSet<String>,
    /// The file's locations that no item has, and that may be new names of other locations.
    pub renamed_locations: HashMap<String, Renaming>,
    /// Whether the file or the cluster has two ids that differ only in letter case, such as `85123A` and `85123a`. Items that
    /// are off sale do not count, since a draft may have been replaced by another spelling.
    pub has_case_pair: bool,
    /// Whether one of the file's accounts exists.
    pub has_any_account: bool,
}

pub struct FormerItem {
    pub name: Option<String>,
    pub is_for_sale: bool,
    /// At all locations.
    pub on_hand: u64,
}

/// The sign of a renaming: an item that the file gives units at the new location has units at a location that the file does
/// not name.
pub struct Renaming {
    pub sku: String,
    /// Nothing tells which of these was renamed.
    pub old_locations: Vec<String>,
}

impl Catalog {
    /// For a new id: its other spellings that exist, and that the file lacks.
    pub fn other_spellings(&self, id: &str) -> &[String] {
        if self.similar_ids.is_empty() {
            return &[];
        }
        self.similar_ids.get(&hash(&fold(id))).map_or(&[], Vec::as_slice)
    }

    /// Whether the file has the id in another spelling too.
    pub fn has_twin_in_file(&self, id: &str) -> bool {
        !self.file_twins.is_empty() && self.file_twins.contains(&hash(&fold(id)))
    }

    /// For a location that no item has, another spelling that some item has, or else one that the file has.
    pub fn similar_location(&self, location: &str) -> Option<&String> {
        let spellings =
            self.location_spellings.get(&fold(location)).filter(|_| !self.locations.contains(location))?;
        spellings.iter().filter(|it| *it != location).max_by_key(|it| self.locations.contains(*it))
    }
}

/// Compares each account of the cluster with the file, of which it keeps only hashes.
pub struct CatalogBuilder<'a> {
    table: &'a Table<'a>,
    catalog: Catalog,
    /// Sorted.
    file_ids: Vec<Spellings>,
    /// The hashes of the ids that the file's products may have had before.
    other_ids: HashSet<u64>,
    /// The hash of an id, and a named location at which the file gives that item units, or counts it under `--location`. Sorted.
    stocked_in_file: Vec<(u64, &'a str)>,
    /// The hashes of the cluster's ids in lower case, without the items that are off sale.
    lowercase_ids: Vec<u64>,
}

/// The hashes of an id. In the order of these fields, similar ids sort next to each other.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Spellings {
    folded: u64,
    lowercase: u64,
    exact: u64,
}

impl<'a> CatalogBuilder<'a> {
    pub fn new(table: &'a Table<'a>) -> Result<Self, FileError> {
        let mut file_ids = Vec::new();
        let mut other_ids = HashSet::new();
        let mut stocked_in_file = Vec::new();
        let has_location_flag = table.options().named_location().is_some();
        for rows in table.rows_by_id() {
            let rows = rows?;
            let id = Spellings::of(&rows[0].id);
            for row in &rows {
                other_ids.extend(row.other_ids.iter().map(|other| hash(&other.id)));
                // A sheet for one location that counts 0 under a mistyped name would leave the missing units on sale.
                let location = row.counted_location().filter(|_| has_location_flag || row.count() > Some(0));
                if let Some((location, _)) = location.and_then(|it| table.locations.get_key_value(it)) {
                    stocked_in_file.push((id.exact, location.as_str()));
                }
            }
            file_ids.push(id);
        }
        file_ids.sort_unstable();
        stocked_in_file.sort_unstable();
        let catalog = Catalog::default();
        Ok(Self { table, catalog, file_ids, other_ids, stocked_in_file, lowercase_ids: Vec::new() })
    }

    pub fn add(&mut self, account: Account) {
        let id = Spellings::of(&account.id);
        let is_for_sale = account.is_for_sale();
        self.lowercase_ids.extend(is_for_sale.then_some(id.lowercase));
        let alike = with_key(&self.file_ids, id.folded, |it| it.folded);
        if alike.binary_search(&id).is_ok() {
            self.catalog.has_any_account = true;
            self.look_for_renaming(&account, id.exact);
        } else {
            if !alike.is_empty() {
                self.catalog.similar_ids.entry(id.folded).or_default().push(account.id.clone());
            }
            let is_respelt_product = !alike.is_empty() && self.table.header().is_of_shop();
            let may_be_former = is_respelt_product || self.other_ids.contains(&id.exact);
            if may_be_former && !self.table.has_wrong_row(&account.id) {
                let former =
                    FormerItem { name: account.name.clone(), is_for_sale, on_hand: account.total().on_hand };
                self.catalog.former_items.insert(account.id, former);
            }
        }
        self.catalog.locations.extend(account.locations.into_keys());
    }

    fn look_for_renaming(&mut self, item: &Account, id_hash: u64) {
        let stocked = item.locations.iter().filter(|(_, units)| units.on_hand > 0).map(|(name, _)| name);
        let old_locations = Vec::from_iter(stocked.filter(|name| !self.table.names_location(name)).cloned());
        if old_locations.is_empty() {
            return;
        }
        for (_, location) in with_key(&self.stocked_in_file, id_hash, |(id, _)| *id) {
            let renaming = || Renaming { sku: item.id.clone(), old_locations: old_locations.clone() };
            self.catalog.renamed_locations.entry((*location).to_owned()).or_insert_with(renaming);
        }
    }

    pub fn finish(mut self) -> Catalog {
        let mut catalog = self.catalog;
        let twins = self.file_ids.windows(2).filter(|pair| pair[0].folded == pair[1].folded);
        catalog.file_twins.extend(twins.map(|pair| pair[0].folded));
        self.lowercase_ids.sort_unstable();
        catalog.has_case_pair = self.lowercase_ids.windows(2).any(|pair| pair[0] == pair[1])
            || self.file_ids.windows(2).any(|pair| pair[0].lowercase == pair[1].lowercase);
        for location in self.table.locations.keys().chain(&catalog.locations) {
            catalog.location_spellings.entry(fold(location)).or_default().insert(location.clone());
        }
        catalog.renamed_locations.retain(|location, _| !catalog.locations.contains(location));
        catalog
    }
}

impl Spellings {
    fn of(id: &str) -> Self {
        Self { folded: hash(&fold(id)), lowercase: hash(&lowercase(id)), exact: hash(id) }
    }
}

/// The elements that have this key, in a list that is sorted by `key_of`.
fn with_key<T>(sorted: &[T], key: u64, key_of: impl Fn(&T) -> u64) -> &[T] {
    let rest = &sorted[sorted.partition_point(|it| key_of(it) < key)..];
    &rest[..rest.partition_point(|it| key_of(it) == key)]
}

fn hash(text: &str) -> u64 {
    xxh3_64(text.as_bytes())
}
