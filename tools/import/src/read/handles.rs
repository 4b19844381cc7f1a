//! Makes ids such as `mug:Blue:XL` from Shopify's handle and a variant's option values, or `id:13` from WooCommerce's product
//! number, by which its exports also name a parent without a SKU.
//!
//! Never change how an id is made, or the next import of the same file would create its items again.

use super::column::Column;
use super::header::Header;
use super::layout::Format;
use super::records::Record;
use crate::spelling;
use kassa_contract::request::ID_BYTES_MAX;
use std::collections::{HashMap, HashSet};
use xxhash_rust::xxh3::xxh3_64;

/// The option value that Shopify writes for a product without variants.
const NO_OPTION: &str = "Default Title";

pub struct Handles {
    pub column: Column,
    option_columns: Vec<Column>,
    /// The SKUs that belong to several variants. Empty unless [`Self::find_repeated_skus`] was called.
    pub repeated_skus: HashSet<String>,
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

    /// The rows of one variant at several locations are no repeats, so a variant gets the same id from the export of products
    /// and from that of the inventory.
    pub fn find_repeated_skus(&mut self, header: &Header, records: impl Iterator<Item = Record>) {
        let mut first_variants = HashMap::new();
        for record in records {
            let sku = tidy(header, &record, &header.id);
            let variant = xxh3_64(self.make_id(header, &record).as_bytes());
            if *first_variants.entry(xxh3_64(sku.as_bytes())).or_insert(variant) != variant {
                self.repeated_skus.insert(sku);
            }
        }
    }

    /// The values of a variant's options, such as `Blue` and `XL`.
    pub fn options(&self, header: &Header, record: &Record) -> Vec<String> {
        let values = self.option_columns.iter().map(|column| tidy(header, record, column));
        values.filter(|value| !value.is_empty() && value != NO_OPTION).collect()
    }

    /// Shopify gives each variant an option value, also the only variant of a product.
    pub fn is_variant(&self, record: &Record) -> bool {
        self.option_columns.iter().any(|column| column.is_filled(record))
    }

    pub fn make_id(&self, header: &Header, record: &Record) -> String {
        self.id_with_options(header, record, &self.options(header, record))
    }

    /// If the id is too long, its end is replaced by a hash of the whole id.
    pub fn id_with_options(&self, header: &Header, record: &Record, options: &[String]) -> String {
        let prefix = if header.format == Format::WooCommerce { "id:" } else { "" };
        let mut id = prefix.to_owned() + &tidy(header, record, &self.column);
        id.extend(options.iter().flat_map(|option| [":", option]));
        if id.len() <= ID_BYTES_MAX {
            return id;
        }
        let hash = format!("~{:016x}", xxh3_64(id.as_bytes()));
        format!("{}{hash}", &id[..id.floor_char_boundary(ID_BYTES_MAX - hash.len())])
    }
}

/// A cell without the spaces, escapes and separate accents that programs add.
pub fn tidy(header: &Header, record: &Record, column: &Column) -> String {
    spelling::restore(header.unescape(column.text(record)))
}
