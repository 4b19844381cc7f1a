//! Finds the items of variants whose options are linked to metafields in Shopify.
//!
//! The export of products has the *handle* of such an option's value, as in `light-blue` or `3-5`. The inventory has its *label*,
//! as in `Light blue` or `3.5`, and does not say which options are linked. So the two files make different ids for one variant.

use super::handles::Handles;
use super::records::Record;
use super::source::Source;
use super::survey::{self, Survey};
use crate::report::FileError;
use std::collections::HashSet;
use unicode_normalization::UnicodeNormalization;
use xxhash_rust::xxh3::xxh3_64;

/// A variant of the inventory whose id is made from its handle, and whose options may be labels.
pub struct Variant {
    pub id: String,
    candidates: Vec<Candidate>,
}

/// The id that a variant has in the export of products if some of its options are linked.
struct Candidate {
    id: String,
    /// Another variant in the file has this id, or has it among its candidates.
    is_shared: bool,
}

impl Variant {
    pub fn candidate_ids(&self) -> impl Iterator<Item = &str> {
        self.candidates.iter().map(|candidate| candidate.id.as_str())
    }

    /// The item that the variant means if its own id does not exist. `None` if there is none, or if there is any doubt.
    pub fn linked_item(&self, exists: impl Fn(&str) -> bool) -> Option<&str> {
        let mut existing = self.candidates.iter().filter(|candidate| exists(&candidate.id));
        match (existing.next(), existing.next()) {
            (Some(only), None) if !only.is_shared => Some(&only.id),
            _ => None,
        }
    }
}

/// Yields each such variant once. Files other than Shopify's inventory have none.
pub fn variants<'a>(
    source: &'a Source,
    file: &'a Survey,
) -> impl Iterator<Item = Result<Variant, FileError>> {
    let handles = file.ids().handles.filter(|_| file.header.inventory.is_some());
    let records = || survey::records(source, &file.header, file.options);
    handles.into_iter().flat_map(move |handles| {
        let shared = shared_ids(file, handles, records().map_while(Result::ok));
        let mut seen = HashSet::new();
        let mut read = move |record: Record| {
            let id = file.ids().read(&record).ok().filter(|_| file.ids().needs_handle(handles, &record))?;
            let candidate = |id: String| Candidate { is_shared: shared.contains(&hash(&id)), id };
            let candidates = Vec::from_iter(candidate_ids(file, handles, &record).into_iter().map(candidate));
            (!candidates.is_empty() && seen.insert(hash(&id))).then_some(Variant { id, candidates })
        };
        records().filter_map(move |record| record.map(&mut read).transpose())
    })
}

/// The hashes of the ids that several variants have, or have among their candidates. Wrong rows count too.
fn shared_ids(file: &Survey, handles: &Handles, records: impl Iterator<Item = Record>) -> HashSet<u64> {
    let mut claims = Vec::new();
    for record in records {
        let variant = hash(&handles.make_id(&file.header, &record));
        let ids = candidate_ids(file, handles, &record).into_iter().chain(file.ids().read(&record).ok());
        claims.extend(ids.map(|id| hash(&id)).chain([variant]).map(|id| (id, variant)));
    }
    claims.sort_unstable();
    claims.dedup();
    claims.windows(2).filter(|pair| pair[0].0 == pair[1].0).map(|pair| pair[0].0).collect()
}

/// An id for each way to replace one or more of the record's labels by their handles. Three options give seven at most.
fn candidate_ids(file: &Survey, handles: &Handles, record: &Record) -> Vec<String> {
    let labels = handles.options(&file.header, record);
    let mut spellings = vec![labels.clone()];
    for (index, label) in labels.iter().enumerate() {
        let handle = handle_of(label);
        if handle.is_empty() || handle == *label {
            continue;
        }
        for mut options in spellings.clone() {
            options[index].clone_from(&handle);
            spellings.push(options);
        }
    }
    spellings[1..].iter().map(|options| handles.id_with_options(&file.header, record, options)).collect()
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
