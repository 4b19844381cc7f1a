//! Finds a *stray quote*: one that the file's writer did not double within a quoted cell, and that has moved values into other columns.
//!
//! | written | read as | name |
//! |---|---|---|
//! | `"Pan 12"","7.25"` or `"Pan 12\"","7.25"` | one cell, so later values move to the left | a *join* |
//! | `"Pan 12" wide, black"` | two cells, so later values move to the right | a *split* |
//!
//! Most quotes that are not doubled do neither, as in `"12" pan"`, and such rows are read rightly.

use super::fault::Fault;
use super::handles::Handles;
use super::header::{Format, Header};
use super::inventory::Inventory;
use super::name::NameReader;
use super::options::Options;
use super::records::{Quoting, Record, trim};
use super::shop::{Caveat, CaveatFinder, SaleColumns};
use std::cmp::Reverse;

#[derive(Clone, Copy)]
pub struct StrayQuote {
    /// The index of the cell that has the quote.
    pub index: usize,
    /// Whether the row is wrong. Otherwise the row may be right, and gets only a warning.
    pub is_wrong: bool,
}

impl StrayQuote {
    /// Looks for a join or a split at or before the column `last_read`, and prefers one that makes the row wrong.
    pub fn find(record: &Record, header: &Header, last_read: Option<usize>) -> Option<Self> {
        let (cells, width) = (record.cells.len(), header.columns.len());
        let join = |index| Self::join(record, header, index);
        let joins = (0..cells).filter_map(join);
        // A join can hide the extra cell of a split.
        let may_be_split = cells > width || joins.clone().next().is_some();
        let ends = (0..cells).filter(|&index| may_be_split && join(index).is_none());
        let splits = ends.filter_map(|end| Self::split(record, end, width));
        let strays = joins.chain(splits).filter(|stray| Some(stray.index) <= last_read);
        strays.min_by_key(|stray| (Reverse(stray.is_wrong), stray.index))
    }

    /// The join in the cell at `index`, if that cell has swallowed a separator after a quote, and has ended at the next opening quote.
    fn join(record: &Record, header: &Header, index: usize) -> Option<Self> {
        if record.quoting[index] != Quoting::PartlyQuoted {
            return None;
        }
        let is_separator =
            |text: &str| text.trim_start_matches(' ').starts_with(char::from(header.separator));
        let (quotes_before, _) =
            record.cell(index).split('"').enumerate().filter(|(_, text)| is_separator(text)).last()?;
        // A join and a split cancel, so a row of the header's width may have all its values in place. And a separator after the
        // opening quote may be text, as in `", black" pan`.
        Some(Self { index, is_wrong: record.cells.len() != header.columns.len() && quotes_before > 1 })
    }

    /// The split whose last piece is the cell at `end`, if that cell ends in the closing quote of an earlier cell.
    fn split(record: &Record, end: usize, width: usize) -> Option<Self> {
        let cell = trim(record.cell(end));
        // `="007"` keeps an id's zeros in Excel.
        if record.quoting[end] == Quoting::Quoted || !cell.ends_with('"') || cell.starts_with("=\"") {
            return None;
        }
        let index = record.quoting[..end].iter().rposition(|quoting| *quoting != Quoting::Unquoted)?;
        // Pieces that are quoted otherwise also fit a right row that ends in a separator, such as `"PAN-1";Pan 12";7,25;`.
        let is_clear =
            (record.quoting[index], record.quoting[end]) == (Quoting::PartlyQuoted, Quoting::Unquoted);
        Some(Self { index, is_wrong: is_clear && record.cells.len() > width })
    }

    pub fn fault(self, record: &Record, header: &Header) -> Fault {
        let why = r#"has a stray quote, which may have moved values into other columns; double a quote within a quoted cell, as in "12"" pan""#;
        header.columns[self.index].fault(record, why)
    }
}

/// The indexes of the last columns that decide something under the given flags. A stray quote in a later column does no harm.
pub struct LastColumns {
    /// The last column that decides a value or a skip.
    pub read: Option<usize>,
    /// The last column that decides whether a product is skipped as a parent or a draft, or that its variants inherit.
    pub of_product: Option<usize>,
}

impl LastColumns {
    pub fn new(header: &Header, options: &Options) -> Self {
        let Header { id, amount, stock, scope, id_check, has_price, .. } = header;
        let (caveats, sale) = (CaveatFinder::new(header), SaleColumns::find(header));
        let (names, handles) = (NameReader::new(header, false), Handles::new(header));
        let mut columns = vec![id];
        columns.extend(
            [amount, stock, &scope.currency, &scope.location, id_check, has_price].into_iter().flatten(),
        );
        columns.extend(header.version.iter().filter(|_| stock.is_some() && !options.force_counts));
        columns.extend(header.inventory.iter().flat_map(Inventory::columns));
        columns.extend(names.iter().flat_map(NameReader::columns));
        columns
            .extend(handles.iter().filter(|_| options.ids_from_handles.is_some()).flat_map(Handles::columns));
        columns.extend(sale.iter().filter(|_| options.sale_prices).flat_map(SaleColumns::columns));
        if options.stock_status {
            columns.extend(caveats.columns(Caveat::Untracked).chain(caveats.columns(Caveat::OutOfStock)));
        }
        let product_type = header.product_type.filter(|_| header.format == Format::WooCommerce);
        let mut of_product =
            product_type.max(header.handle.as_ref().and(header.name.as_ref()).map(|it| it.index));
        if options.published_only && caveats.columns(Caveat::Unpublished).next().is_some() {
            let of_drafts =
                caveats.columns(Caveat::Unpublished).chain(caveats.product_names.iter().flatten());
            of_product = of_product.max(of_drafts.map(|it| it.index).max());
            columns.extend(&caveats.parent);
        }
        Self { read: of_product.max(columns.iter().map(|it| it.index).max()), of_product }
    }
}
