//! A summary of the items or customers in the cluster that a file names, exactly or in another spelling.
//!
//! The cluster cannot search for a similar id. So if the file has an id or a location that is new, all accounts are listed.
//! Memory grows with the file and with the number of different locations, and not with the cluster's accounts.
//! Only [`has_case_pair`] keeps a hash of each account.

use super::client::{Account, Client};
use super::fault::Fault;
use super::header::Kind;
use super::row::Row;
use super::spelling::{CasePairFinder, fold};
use kassa_contract::money::Money;
use kassa_contract::v1::ROWS_MAX;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::rc::Rc;
use xxhash_rust::xxh3::xxh3_64;

/// The ids of a file with up to this many rows are looked up first, which spares the listing if nothing is new.
const LOOKUPS_MAX: usize = 10_000;

/// The currencies and locations that an account has. Most accounts of a shop share the same few values.
#[derive(Default, PartialEq, Eq, Hash)]
pub struct Scopes {
    /// Whether the item has a price, or the customer has money, in the unnamed currency.
    pub has_unnamed_amount: bool,
    pub has_unnamed_units: bool,
    pub currencies: Vec<String>,
    pub locations: Vec<String>,
}

/// The names that a file uses. Ids are kept as hashes.
#[derive(Default)]
pub struct FileIndex {
    /// For each id, whether one of its rows has a count or a balance above 0.
    ids: HashMap<u64, bool>,
    /// Whether two of the ids differ only in letter case.
    pub has_case_pair: bool,
    /// For each folded id, whether the file has several spellings of it.
    folded_ids: HashMap<u64, bool>,
    /// Each pair of an id and one of its named currencies or locations.
    scopes: HashSet<u64>,
    locations: BTreeSet<String>,
    /// The ids that the file's variants may have had in an earlier import.
    alternative_ids: HashSet<u64>,
    alternative_id_by_row: HashMap<u64, u64>,
    /// `None` if the file has more than [`LOOKUPS_MAX`] rows.
    rows: Option<Vec<Row>>,
}

impl FileIndex {
    pub fn new(kind: Kind, rows: impl Iterator<Item = Result<Row, Fault>>) -> Result<Self, Fault> {
        let mut index = Self { rows: Some(Vec::new()), ..Self::default() };
        let mut case_pairs = CasePairFinder::default();
        for row in rows {
            let row = row?;
            if !index.ids.contains_key(&hash(&row.id)) {
                index.has_case_pair = index.has_case_pair || case_pairs.completes_pair(&row.id);
                index
                    .folded_ids
                    .entry(hash(&fold(&row.id)))
                    .and_modify(|several| *several = true)
                    .or_default();
            }
            *index.ids.entry(hash(&row.id)).or_default() |= match kind {
                Kind::Items => row.stock > Some(0),
                Kind::Customers => row.amount > Some(Money::ZERO),
            };
            index.scopes.extend(row.currency.map(|it| hash_scope(&row.id, &it.to_string())));
            index.scopes.extend(row.location.as_ref().map(|it| hash_scope(&row.id, it)));
            index.locations.extend(row.location.clone());
            match &mut index.rows {
                Some(rows) if rows.len() < LOOKUPS_MAX => rows.push(row),
                _ => index.rows = None,
            }
        }
        Ok(index)
    }

    pub fn add_alternative_id(&mut self, row: u64, id: &str) {
        self.alternative_ids.insert(hash(id));
        self.alternative_id_by_row.insert(row, hash(id));
    }

    /// Those of an account's currencies or locations for which the file has no row.
    pub fn omitted<'s>(&self, id: &str, scopes: &'s [String]) -> impl Iterator<Item = &'s String> {
        scopes.iter().filter(move |scope| !self.scopes.contains(&hash_scope(id, scope)))
    }

    /// Whether one of the id's rows has a count or a balance above 0.
    pub fn adds_units_or_money(&self, id: &str) -> bool {
        self.ids.get(&hash(id)) == Some(&true)
    }

    pub fn has_several_spellings(&self, id: &str) -> bool {
        self.ids.len() > self.folded_ids.len() && self.folded_ids.get(&hash(&fold(id))) == Some(&true)
    }
}

struct AccountSummary {
    scopes: Rc<Scopes>,
    version: u64,
    /// The hash of the price or balance in the unnamed currency.
    amount_hash: u64,
    on_hand: u64,
}

#[derive(Default)]
pub struct Catalog {
    /// The accounts that the file names, by the hashes of their ids.
    accounts: HashMap<u64, AccountSummary>,
    shared_scopes: HashSet<Rc<Scopes>>,
    /// The ids that the file has only in another spelling, by the hash of the folded id. A file that has both spellings
    /// tells them apart, and its import must be able to go on after an interruption between the two.
    similar_ids: HashMap<u64, Vec<String>>,
    /// The file's alternative ids that exist and are no row's id, by their hashes.
    former_ids: HashMap<u64, String>,
    locations: HashSet<String>,
    /// The locations of the cluster and of the file, by their folded names.
    location_spellings: BTreeMap<String, BTreeSet<String>>,
}

impl Catalog {
    pub async fn fetch(client: &mut Client, kind: Kind, file: &FileIndex) -> anyhow::Result<Self> {
        let mut catalog = Self::default();
        file.locations.iter().for_each(|location| catalog.add_spelling(location));
        if let Some(rows) = &file.rows
            && catalog.look_up(client, kind, file, rows).await?
        {
            return Ok(catalog);
        }
        let mut cursor = None;
        loop {
            let page = client.page(kind, cursor.as_deref()).await?;
            page.accounts.into_iter().for_each(|(id, account)| catalog.add(kind, file, id, account));
            cursor = page.cursor;
            if cursor.is_none() {
                return Ok(catalog);
            }
        }
    }

    /// The scopes and the version of an account, if the account exists.
    pub fn account(&self, id: &str) -> Option<(&Scopes, u64)> {
        self.accounts.get(&hash(id)).map(|account| (&*account.scopes, account.version))
    }

    /// Whether the row's account has the row's amount in the unnamed currency.
    pub fn has_amount(&self, row: &Row) -> bool {
        self.accounts.get(&hash(&row.id)).zip(row.amount).is_some_and(|(account, amount)| {
            account.scopes.has_unnamed_amount && account.amount_hash == hash(&amount.to_string())
        })
    }

    /// Whether the row's item has the row's count at the unnamed location.
    pub fn has_count(&self, row: &Row) -> bool {
        self.accounts.get(&hash(&row.id)).is_some_and(|item| row.stock == Some(item.on_hand))
    }

    /// For an id that is new, its other spellings that exist and that the file lacks.
    pub fn similar_ids(&self, id: &str) -> &[String] {
        if self.similar_ids.is_empty() || self.account(id).is_some() {
            return &[];
        }
        self.similar_ids.get(&hash(&fold(id))).map_or(&[], Vec::as_slice)
    }

    /// The alternative id of a row's variant, if an item has that id.
    pub fn former_id(&self, file: &FileIndex, row: u64) -> Option<&String> {
        self.former_ids.get(file.alternative_id_by_row.get(&row)?)
    }

    /// For a location that no item has, another spelling that some item has, or else one that the file has.
    pub fn similar_location(&self, location: &str) -> Option<&String> {
        if self.locations.contains(location) {
            return None;
        }
        let others = self.location_spellings.get(&fold(location))?.iter().filter(|it| *it != location);
        others.max_by_key(|it| self.locations.contains(*it))
    }

    /// Returns whether all ids and locations of the rows were found.
    async fn look_up(
        &mut self,
        client: &mut Client,
        kind: Kind,
        file: &FileIndex,
        rows: &[Row],
    ) -> anyhow::Result<bool> {
        let ids = Vec::from_iter(BTreeSet::from_iter(rows.iter().map(|row| row.id.as_str())));
        for batch in ids.chunks(ROWS_MAX) {
            let mut accounts = client.accounts(kind, batch).await?;
            for &id in batch {
                let Some((id, account)) = accounts.remove_entry(id) else { return Ok(false) };
                self.add(kind, file, id, account);
            }
        }
        Ok(file.locations.iter().all(|location| self.locations.contains(location)))
    }

    fn add_spelling(&mut self, location: &str) {
        self.location_spellings.entry(fold(location)).or_default().insert(location.to_owned());
    }

    fn add(&mut self, kind: Kind, file: &FileIndex, id: String, account: Account) {
        for location in &account.locations {
            if self.locations.insert(location.clone()) {
                self.add_spelling(location);
            }
        }
        if !file.ids.contains_key(&hash(&id)) {
            if file.alternative_ids.contains(&hash(&id)) {
                self.former_ids.insert(hash(&id), id.clone());
            }
            let folded = hash(&fold(&id));
            if file.folded_ids.contains_key(&folded) {
                self.similar_ids.entry(folded).or_default().push(id);
            }
            return;
        }
        let scopes = Scopes {
            has_unnamed_amount: match kind {
                Kind::Items => !account.lacks_price,
                Kind::Customers => account.amount != "0",
            },
            has_unnamed_units: account.on_hand > 0,
            currencies: account.amounts.into_keys().collect(),
            locations: account.locations,
        };
        let scopes = self.shared_scopes.get(&scopes).cloned().unwrap_or_else(|| {
            let scopes = Rc::new(scopes);
            self.shared_scopes.insert(scopes.clone());
            scopes
        });
        let Account { version, amount, on_hand, .. } = account;
        self.accounts
            .insert(hash(&id), AccountSummary { scopes, version, amount_hash: hash(&amount), on_hand });
    }
}

/// Whether two of the cluster's items, or two of its customers, have ids that differ only in letter case.
pub async fn has_case_pair(client: &mut Client, kind: Kind) -> anyhow::Result<bool> {
    let (mut case_pairs, mut cursor) = (CasePairFinder::default(), None);
    loop {
        let page = client.page(kind, cursor.as_deref()).await?;
        if page.accounts.iter().any(|(id, _)| case_pairs.completes_pair(id)) {
            return Ok(true);
        }
        cursor = page.cursor;
        if cursor.is_none() {
            return Ok(false);
        }
    }
}

fn hash(text: &str) -> u64 {
    xxh3_64(text.as_bytes())
}

fn hash_scope(id: &str, scope: &str) -> u64 {
    hash(&format!("{id}\0{scope}"))
}
