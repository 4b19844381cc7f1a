//! Makes ids such as `mug:Blue:XL` from Shopify's handle (the product's name in URLs) and a variant's option values.
//!
//! Never change how an id is made, or the next import of the same file would create its items again.

use super::column::Column;
use super::header::Header;
use super::records::{Record, Records, trim};
use super::spelling;
use kassa_contract::request::ID_BYTES_MAX;
use std::collections::{HashMap, HashSet};
use xxhash_rust::xxh3::xxh3_64;

/// The option value that Shopify writes for a product without variants.
const NO_OPTION: &str = "Default Title";

pub struct Handles {
    pub column: Column,
    option_columns: Vec<Column>,
    /// The SKUs that belong to several variants. Empty unless [`Self::find_repeated_skus`] was called.
    repeated_skus: HashSet<String>,
}

impl Handles {
    /// `None` if the file has no column of handles.
    pub fn new(header: &Header) -> Option<Self> {
        let option_names = ["Option1 Value", "Option2 Value", "Option3 Value"];
        Some(Self {
            column: header.handle.clone()?,
            option_columns: option_names.iter().filter_map(|name| header.column(&[name])).collect(),
            repeated_skus: HashSet::new(),
        })
    }

    pub fn columns(&self) -> impl Iterator<Item = &Column> {
        self.option_columns.iter().chain([&self.column])
    }

    /// Reads the whole file to find the SKUs of several variants. The rows of one variant at several locations are no
    /// repeats, so a variant gets the same id from the export of products and from that of the inventory.
    pub fn find_repeated_skus(&mut self, header: &Header, records: Records) {
        let mut first_variants = HashMap::new();
        // The check of the file reports a record that cannot be read.
        for record in records.map_while(Result::ok).filter(|record| record.row > header.row) {
            let sku = text(header, &record, &header.id);
            let variant = xxh3_64(self.make_id(header, &record).as_bytes());
            if *first_variants.entry(xxh3_64(sku.as_bytes())).or_insert(variant) != variant {
                self.repeated_skus.insert(sku);
            }
        }
    }

    pub fn has_repeated_sku(&self, header: &Header, record: &Record) -> bool {
        self.repeated_skus.contains(&text(header, record, &header.id))
    }

    /// A variant with a SKU has two possible ids: the SKU, and the id from its handle. Returns the one that this file does not
    /// use, but that an earlier file may have used.
    pub fn alternative_id(&self, header: &Header, record: &Record) -> Option<String> {
        let sku = text(header, record, &header.id);
        if sku.is_empty() || header.id.index == self.column.index {
            return None;
        }
        Some(if self.repeated_skus.contains(&sku) { sku } else { self.make_id(header, record) })
    }

    /// The values of a variant's options, such as `Blue` and `XL`.
    pub fn options(&self, header: &Header, record: &Record) -> Vec<String> {
        let values = self.option_columns.iter().map(|column| text(header, record, column));
        values.filter(|value| !value.is_empty() && value != NO_OPTION).collect()
    }

    /// If the id is too long, its end is replaced by a hash of the whole id.
    pub fn make_id(&self, header: &Header, record: &Record) -> String {
        let handle = text(header, record, &self.column);
        let id = std::iter::once(handle).chain(self.options(header, record)).collect::<Vec<_>>().join(":");
        if id.len() <= ID_BYTES_MAX {
            return id;
        }
        let hash = format!("~{:016x}", xxh3_64(id.as_bytes()));
        let end = (0..=ID_BYTES_MAX - hash.len()).rfind(|&end| id.is_char_boundary(end)).unwrap_or_default();
        format!("{}{hash}", &id[..end])
    }
}

fn text(header: &Header, record: &Record, column: &Column) -> String {
    spelling::restore(header.unescape(trim(record.cell(column.index))))
}
