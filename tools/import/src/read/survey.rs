//! The first pass over a file, which finds what a single row cannot show. Later passes can then judge each row at once.

use super::column::{Column, filled};
use super::export::ExportColumns;
use super::handles::Handles;
use super::header::Header;
use super::id::IdReader;
use super::inventory::Inventory;
use super::number::Marks;
use super::products::Products;
use super::records::{Record, Records};
use super::sale::SaleColumns;
use super::scope::ScopeReader;
use super::shape::{HeaderFinder, Shape};
use super::shop::ShopColumns;
use super::source::Source;
use crate::options::{Field, HandleIds, Options};
use crate::report::FileError;
use std::collections::HashMap;
use xxhash_rust::xxh3::xxh3_128;

/// All that is known of a file before its rows are read.
pub struct Survey<'a> {
    pub options: &'a Options,
    pub header: Header,
    pub shape: Shape,
    pub shop: ShopColumns,
    pub sale: Option<SaleColumns>,
    pub export: ExportColumns,
    pub handles: Option<Handles>,
    /// The SKUs of Shopify or WooCommerce, if a flag takes the ids from another column.
    pub unused_skus: Option<Column>,
    /// WooCommerce's names, whether they are imported or not.
    pub product_names: Option<Column>,
    /// For a file that has a column of counts for each location: these columns, each with its location.
    pub location_columns: Vec<(Column, String)>,
    pub products: Products,
    pub marks: Marks,
    pub marks_of_copies: Marks,
    /// For the hash of each id that has several records, their number.
    pub repeated_ids: HashMap<u128, usize>,
}

impl<'a> Survey<'a> {
    pub fn new(source: &Source, header: Header, options: &'a Options) -> Result<Self, FileError> {
        // `Self::walk` reports a record that cannot be read.
        let readable = || records(source, &header, options).map_while(Result::ok);
        let mut handles = Handles::new(&header);
        let replaces_repeats = options.ids_from_handles == Some(HandleIds::MissingOrRepeated);
        if let Some(handles) = handles.as_mut().filter(|_| replaces_repeats) {
            handles.find_repeated_skus(&header, readable());
        }
        let ids = IdReader { header: &header, options, handles: None };
        let skus = header.column(&["Variant SKU", "SKU"]);
        let mut survey = Self {
            options,
            shape: Shape::new(&header, readable()),
            shop: ShopColumns::find(&header, options),
            sale: SaleColumns::find(&header),
            export: ExportColumns::find(&header, options),
            handles,
            unused_skus: skus.filter(|it| header.is_of_shop() && *it != header.id),
            product_names: header.column(&["Name"]),
            location_columns: ScopeReader::new(ids).location_columns()?,
            products: Products::new(&header),
            marks: Marks::default(),
            marks_of_copies: Marks::default(),
            repeated_ids: HashMap::new(),
            header,
        };
        survey.walk(source)?;
        survey.look_for_new_counts(source);
        Ok(survey)
    }

    /// Whether any count is read. `--column stock=` also turns off those that come from a stock status.
    pub fn has_counts(&self) -> bool {
        let has_source = self.header.has_stock_column() || self.shop.in_stock.is_some();
        has_source && !self.options.ignores(Field::Stock)
    }

    pub fn ids(&self) -> IdReader<'_> {
        let handles = self.options.ids_from_handles.and(self.handles.as_ref());
        IdReader { header: &self.header, options: self.options, handles }
    }

    /// Staff who fill in "On hand (new)" leave it empty for what they have not counted. Shopify's own number has not seen kassa's
    /// shipments, so it must not take the place of such a cell. As opening stock, it can undo nothing.
    fn look_for_new_counts(&mut self, source: &Source) {
        let mut records = records(source, &self.header, self.options).map_while(Result::ok);
        if let Some(Inventory::States(states)) = &mut self.header.inventory
            && self.options.recounts()
        {
            states.has_only_new_counts = records.any(|record| filled(&states.on_hand_new, &record).is_some());
        }
    }

    fn walk(&mut self, source: &Source) -> Result<(), FileError> {
        let header = &self.header;
        let mut numbers = Vec::from_iter(header.amount.iter().chain(&header.stock));
        numbers.extend(header.inventory.iter().flat_map(Inventory::columns));
        numbers.extend(self.sale.iter().map(|it| &it.price));
        let copies = Vec::from_iter(numbers.iter().filter_map(|column| header.copy_of(column)));
        let headers = HeaderFinder::new(header, self.options);
        let mut ids = Vec::new();
        for record in records(source, header, self.options) {
            let record = record?;
            let has_right_shape = self.shape.check(&record).is_ok();
            self.products.observe(&self.shop, &record, has_right_shape);
            if has_right_shape {
                numbers.iter().for_each(|column| self.marks.observe(column.text(&record)));
                copies.iter().for_each(|column| self.marks_of_copies.observe(column.text(&record)));
                ids.extend(self.ids().read(&record).ok().map(|id| hash_id(&id)));
            }
            headers.check(record)?;
        }
        ids.sort_unstable();
        let repeated = ids.chunk_by(u128::eq).filter(|equal| equal.len() > 1);
        self.repeated_ids = repeated.map(|equal| (equal[0], equal.len())).collect();
        Ok(())
    }
}

/// The records below the header, without empty ones.
pub fn records<'s>(
    source: &'s Source,
    header: &Header,
    options: &Options,
) -> impl Iterator<Item = Result<Record, FileError>> + use<'s> {
    let header_row = header.row;
    let all = Records::new(source.text(options.encoding), header.separator);
    all.filter(move |it| !it.as_ref().is_ok_and(|it| it.row <= header_row || it.is_empty())).map(|it| Ok(it?))
}

pub fn hash_id(id: &str) -> u128 {
    xxh3_128(id.as_bytes())
}
