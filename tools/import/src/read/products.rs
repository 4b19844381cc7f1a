//! What variants inherit from the row of their product, which may be anywhere in the file.
//!
//! In Shopify, that row is the first variant, and all variants have its handle. In WooCommerce it is the parent, which a
//! variation names by its SKU or as `id:7`.

use super::column::{Column, filled, key};
use super::header::Header;
use super::layout::Format;
use super::records::Record;
use super::shop::ShopColumns;
use crate::report::{Message, Severity};
use std::collections::{HashMap, HashSet};
use xxhash_rust::xxh3::xxh3_64;

#[derive(Default)]
pub struct Product {
    pub title: Box<str>,
    pub is_published: Option<bool>,
    /// WooCommerce keeps count of the parent's units, and derives the stock status of its variations from that number.
    pub is_tracked: bool,
    /// The product's row is wrong in its width, its quotes or its status.
    is_damaged: bool,
}

pub struct Products {
    /// The column in which a variant names its product.
    reference: Option<Column>,
    /// The columns by which a product is named, each with the prefix that a reference to it has.
    names: Vec<(Column, &'static str)>,
    /// Shopify's title or WooCommerce's name, unless the names come from another column.
    pub title: Option<Column>,
    /// The values of a variation's attributes in WooCommerce.
    pub attributes: Vec<Column>,
    by_name: HashMap<u64, Product>,
    /// The names by which WooCommerce's variations refer to their parents.
    parents: HashSet<u64>,
    /// Whether a product's row may be missing from `by_name`, because its name has moved into another column.
    may_lack_products: bool,
}

impl Products {
    pub fn new(header: &Header) -> Self {
        let is_woocommerce = header.format == Format::WooCommerce;
        let title = if is_woocommerce { "Name" } else { "Title" };
        let is_attribute =
            |it: &&Column| key(&it.name).starts_with("attribute") && key(&it.name).ends_with("values");
        let (reference, names) = if is_woocommerce {
            (header.column(&["Parent"]), vec![(header.column(&["SKU"]), ""), (header.column(&["ID"]), "id:")])
        } else {
            (header.handle.clone(), vec![(header.handle.clone(), "")])
        };
        Self {
            names: names.into_iter().filter_map(|(column, prefix)| Some((column?, prefix))).collect(),
            title: header.name.clone().filter(|name| name.is_called(title) && reference.is_some()),
            attributes: header.columns.iter().filter(is_attribute).cloned().collect(),
            reference,
            by_name: HashMap::new(),
            parents: HashSet::new(),
            may_lack_products: false,
        }
    }

    /// Remembers a record if it is a product's row.
    pub fn observe(&mut self, shop: &ShopColumns, record: &Record, has_right_shape: bool) {
        let (is_published, is_damaged) = match shop.is_published(record) {
            Ok(is_published) if has_right_shape => (is_published, false),
            Ok(_) | Err(_) => (None, true),
        };
        self.may_lack_products |= !has_right_shape && (shop.has_status() || self.title.is_some());
        let title = self.title.as_ref().map_or("", |column| column.text(record));
        let is_product = match filled(&self.reference, record) {
            _ if is_damaged => true,
            Some(handle) if self.names.iter().any(|(it, _)| it == handle) => {
                is_published.is_some() || !title.is_empty()
            }
            Some(parent) => {
                self.parents.insert(xxh3_64(parent.text(record).as_bytes()));
                false
            }
            None => shop.is_parent(record) || shop.product_type.is_none() || is_published == Some(false),
        };
        for name in hash_names(&self.names, record).filter(|_| is_product) {
            let is_tracked = shop.is_tracked(record) == Some(true);
            let first = || Product { title: title.into(), is_published, is_tracked, is_damaged };
            let product = self.by_name.entry(name).or_insert_with(first);
            if is_published == Some(false) || product.is_published.is_none() {
                product.is_published = is_published;
            }
        }
    }

    /// Whether a variation of WooCommerce names the record as its parent. That shows a parent in a file without types too.
    pub fn has_variations(&self, record: &Record) -> bool {
        hash_names(&self.names, record).any(|name| self.parents.contains(&name))
    }

    pub const fn has_reference_column(&self) -> bool {
        self.reference.is_some()
    }

    /// Whether the record names a product to which it belongs.
    pub fn has_reference(&self, record: &Record) -> bool {
        filled(&self.reference, record).is_some()
    }

    /// The product of a variant. `None` if the file lacks it.
    pub fn of_variant(&self, record: &Record) -> Result<Option<&Product>, Message> {
        let Some(column) = filled(&self.reference, record) else { return Ok(None) };
        let product = self.by_name.get(&xxh3_64(column.text(record).as_bytes()));
        if product.map_or(self.may_lack_products, |product| product.is_damaged) {
            let text =
                "the row of its product is wrong, so its title and status are unknown; correct that row";
            return Err(column.message(Severity::Wrong, record, text));
        }
        Ok(product)
    }
}

/// The hashes of the names by which variants may refer to the record.
fn hash_names(names: &[(Column, &'static str)], record: &Record) -> impl Iterator<Item = u64> {
    let filled = names.iter().filter(|(column, _)| column.is_filled(record));
    filled.map(|(column, prefix)| xxh3_64(format!("{prefix}{}", column.text(record)).as_bytes()))
}
