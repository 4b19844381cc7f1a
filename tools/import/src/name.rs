//! Reads the names of items, from the column that `--column name=…` gives.

use super::column::{Column, key};
use super::fault::{Fault, quote};
use super::handles::Handles;
use super::header::Header;
use super::records::{Record, trim};
use super::spelling;
use kassa_client::csv;
use kassa_contract::v1::TEXT_BYTES_MAX;
use std::collections::HashMap;

/// Rows must be passed in file order, since Shopify has a product's title only in the row of its first variant.
pub struct NameReader<'a> {
    header: &'a Header,
    column: &'a Column,
    is_encoding_guessed: bool,
    /// Set if the column is Shopify's title, which names a product and not a variant.
    handles: Option<Handles>,
    titles_by_handle: HashMap<String, String>,
}

impl<'a> NameReader<'a> {
    /// `None` unless a flag names the column.
    pub fn new(header: &'a Header, is_encoding_guessed: bool) -> Option<Self> {
        let column = header.name.as_ref()?;
        let handles = Handles::new(header).filter(|_| key(&column.name) == "title");
        Some(Self { header, column, is_encoding_guessed, handles, titles_by_handle: HashMap::new() })
    }

    pub fn columns(&self) -> impl Iterator<Item = &Column> {
        self.handles.iter().flat_map(Handles::columns).chain([self.column])
    }

    /// The name of the row's item, on one line. `None` if the row gives no name.
    pub fn read(&mut self, record: &Record) -> Result<Option<String>, Fault> {
        let cell = trim(record.cell(self.column.index));
        let cell = if self.header.is_export() { csv::unescape(cell) } else { self.header.unescape(cell) };
        let name = one_line(&self.name_variant(record, spelling::restore(cell)));
        let why = if self.is_encoding_guessed && !spelling::is_western(&name) {
            spelling::MAY_BE_MISREAD.to_owned()
        } else if name.contains(char::is_control) {
            "has a control character; type it again".to_owned()
        } else if name.len() > TEXT_BYTES_MAX {
            format!("has {} bytes; shorten it to {TEXT_BYTES_MAX}", name.len())
        } else {
            return Ok(Some(name).filter(|name| !name.is_empty()));
        };
        Err(Fault::in_cell(record.row, &self.column.name, format!("the name {} {why}", quote(&name))))
    }

    /// Joins the title of a product of Shopify and the options of its variant, as in `Mug - Blue / XL`. Any other cell is
    /// returned as it is.
    fn name_variant(&mut self, record: &Record, cell: String) -> String {
        let Some(handles) = self.handles.as_ref().filter(|it| !it.column.is_empty(record)) else {
            return cell;
        };
        let handle = spelling::restore(trim(record.cell(handles.column.index)));
        let title = self.titles_by_handle.entry(handle).or_default();
        if !cell.is_empty() {
            *title = cell;
        }
        let options = handles.options(self.header, record);
        if title.is_empty() || options.is_empty() {
            title.clone()
        } else {
            format!("{title} - {}", options.join(" / "))
        }
    }
}

/// Replaces each run of spaces and line breaks by one space.
pub fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
