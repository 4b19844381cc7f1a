//! Finds the items of variants whose options are linked to metafields in Shopify.
//!
//! The export of products has the *handle* of such an option's value, as in `light-blue` or `3-5`. The inventory has its *label*,
//! as in `Light blue` or `3.5`, and does not say which options are linked. So the two files make different ids for one variant.
//!
//! A label need not give its own handle: if `orange` is taken, a further "Orange" gets `orange-1`, and the first may be called
//! "Rust" by now. So an item with such a numbered handle, which no variant of the file accounts for, leaves the label in doubt.

use super::handles::Handles;
use super::records::Record;
use super::source::Source;
use super::survey::{self, Survey};
use crate::report::FileError;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use unicode_normalization::UnicodeNormalization;
use xxhash_rust::xxh3::xxh3_64;

/// The most options that a product of Shopify has.
const OPTIONS_MAX: usize = 3;

/// Compares the ids that the inventory's variants may have with the cluster's items.
pub struct Labels {
    /// For the hash of each id that a variant has or may have: whether several variants do. Wrong rows count too.
    claims: HashMap<u64, bool>,
    /// The hashes of the claimed ids that exist.
    existing: HashSet<u64>,
    /// For the hash of a claimed id: the unclaimed items whose ids differ from it only by numbered handles.
    numbered: HashMap<u64, BTreeSet<String>>,
}

/// What the inventory's ids mean. Any other id means itself.
#[derive(Default)]
pub struct Links {
    /// For an id that does not exist: the item that it means.
    pub items: BTreeMap<String, String>,
    /// For an id whose item is in doubt: the items that it could mean.
    pub doubts: BTreeMap<String, Vec<String>>,
}

impl Labels {
    /// `None` if no id of the file can have a label.
    pub fn find(source: &Source, file: &Survey) -> Result<Option<Self>, FileError> {
        let Some(handles) = inventory_handles(file) else { return Ok(None) };
        let mut pairs = Vec::new();
        let mut has_labels = false;
        for record in survey::records(source, &file.header, file.options) {
            let record = record?;
            has_labels |= id_with_labels(file, handles, &record).is_some();
            let variant = hash(&handles.make_id(&file.header, &record));
            let ids = candidate_ids(file, handles, &record).into_iter().chain(file.ids().read(&record).ok());
            pairs.extend(ids.map(|id| hash(&id)).chain([variant]).map(|id| (id, variant)));
        }
        pairs.sort_unstable();
        pairs.dedup();
        let claims = pairs.chunk_by(|a, b| a.0 == b.0).map(|variants| (variants[0].0, variants.len() > 1));
        Ok(has_labels.then(|| Self {
            claims: claims.collect(),
            existing: HashSet::new(),
            numbered: HashMap::new(),
        }))
    }

    /// Takes each item of the cluster.
    pub fn add_item(&mut self, sku: &str) {
        if self.claims.contains_key(&hash(sku)) {
            self.existing.insert(hash(sku));
            return;
        }
        let Some((product, options)) = sku.split_once(':') else { return };
        let options = Vec::from_iter(options.splitn(OPTIONS_MAX, ':').map(str::to_owned));
        for options in respellings(&options, without_number) {
            let id = hash(&format!("{product}:{}", options.join(":")));
            if self.claims.contains_key(&id) {
                self.numbered.entry(id).or_default().insert(sku.to_owned());
            }
        }
    }

    pub fn links(&self, source: &Source, file: &Survey) -> Result<Links, FileError> {
        let mut links = Links::default();
        let Some(handles) = inventory_handles(file) else { return Ok(links) };
        let exists = |id: &String| self.existing.contains(&hash(id));
        for record in survey::records(source, &file.header, file.options) {
            let record = record?;
            let Some(id) = id_with_labels(file, handles, &record) else { continue };
            let mut items =
                if exists(&id) { vec![id.clone()] } else { candidate_ids(file, handles, &record) };
            items.retain(exists);
            let numbered = items.iter().filter_map(|item| self.numbered.get(&hash(item))).flatten();
            items.extend(Vec::from_iter(numbered.cloned()));
            match &items[..] {
                [] => {}
                [item] if *item == id => {}
                [item] if self.claims.get(&hash(item)) == Some(&false) => {
                    _ = links.items.insert(id, item.clone())
                }
                _ => _ = links.doubts.insert(id, items),
            }
        }
        Ok(links)
    }
}

/// `None` unless the file is Shopify's inventory, and ids may be made from handles.
fn inventory_handles<'a>(file: &'a Survey) -> Option<&'a Handles> {
    file.ids().handles.filter(|_| file.header.inventory.is_some())
}

/// The record's id, if it is made from a handle and options.
fn id_with_labels(file: &Survey, handles: &Handles, record: &Record) -> Option<String> {
    let has_labels =
        file.ids().needs_handle(handles, record) && !handles.options(&file.header, record).is_empty();
    file.ids().read(record).ok().filter(|_| has_labels)
}

/// The ids that the record's variant has in the export of products if some of its options are linked.
fn candidate_ids(file: &Survey, handles: &Handles, record: &Record) -> Vec<String> {
    let other_handle = |label: &str| Some(handle_of(label)).filter(|it| !it.is_empty() && it != label);
    let spellings = respellings(&handles.options(&file.header, record), other_handle);
    spellings.iter().map(|options| handles.id_with_options(&file.header, record, options)).collect()
}

/// Each way to replace one or more of the options by their other spellings. Three options give seven at most.
fn respellings(options: &[String], respell: impl Fn(&str) -> Option<String>) -> Vec<Vec<String>> {
    let mut spellings = vec![options.to_vec()];
    for (index, option) in options.iter().enumerate() {
        let Some(other) = respell(option) else { continue };
        for mut options in spellings.clone() {
            options[index].clone_from(&other);
            spellings.push(options);
        }
    }
    spellings.split_off(1)
}

/// For a handle such as `orange-1`: the handle that was taken, so that Shopify has added the number.
fn without_number(option: &str) -> Option<String> {
    let (taken, number) = option.rsplit_once('-')?;
    (number.parse::<u32>().is_ok() && handle_of(option) == option).then(|| taken.to_owned())
}

/// Makes a handle as Shopify does: in lower case, without quotes, brackets and the accents of Latin letters, and with one hyphen
/// for each run of other signs.
fn handle_of(label: &str) -> String {
    let mut text = String::new();
    for c in label.to_lowercase().nfd() {
        match c {
            '\'' | '’' | '"' | '(' | ')' | '[' | ']' => {}
            '\u{300}'..='\u{36f}' if text.ends_with(|letter: char| letter.is_ascii()) => {}
            'ß' => text.push_str("ss"),
            'æ' => text.push_str("ae"),
            'œ' => text.push_str("oe"),
            'ø' => text.push('o'),
            'ł' => text.push('l'),
            'đ' => text.push('d'),
            _ => text.push(c),
        }
    }
    let text = String::from_iter(text.nfc());
    let words = text.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty());
    Vec::from_iter(words).join("-")
}

fn hash(id: &str) -> u64 {
    xxh3_64(id.as_bytes())
}
