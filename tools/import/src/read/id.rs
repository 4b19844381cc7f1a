//! Reads the ids of accounts and locations, and refuses those that look damaged.

use super::column::{INVALID, INVALID_BYTES, filled};
use super::handles::{Handles, tidy};
use super::header::Header;
use super::layout::Format;
use super::records::{Record, trim};
use crate::options::{HandleIds, Options};
use crate::report::{Message, Severity, quote};
use crate::spelling;
use kassa_client::csv;
use kassa_contract::v1::check_id;

/// Spreadsheets drop an id's leading zeros. Up to this many are put back, to find the original id for an error message.
const LEADING_ZEROS_MAX: usize = 20;

#[derive(Clone, Copy)]
pub struct IdReader<'a> {
    pub header: &'a Header,
    pub options: &'a Options,
    /// `None` without `--ids-from-handles`.
    pub handles: Option<&'a Handles>,
}

impl IdReader<'_> {
    pub fn read(&self, record: &Record) -> Result<String, Message> {
        let header = self.header;
        let column = &self.header.id;
        if let Some(handles) = self.handles.filter(|it| self.needs_handle(it, record)) {
            return self.make_from_handle(record, handles);
        } else if let Some(check) = filled(&header.id_check, record) {
            return self.read_checked(record, check.text(record));
        }
        let is_verbatim = self.options.verbatim_ids || header.is_untouched_export;
        let id = self.text(record.cell(column.index), is_verbatim);
        if id.is_empty() {
            let other_way = if self.has_handles() { "give --ids-from-handles missing, or " } else { "" };
            let text = format!("the {} has no id; {other_way}fill it in", header.kind);
            return Err(column.message(Severity::Wrong, record, text));
        }
        self.check(&id, is_verbatim).map(|()| id).map_err(|why| column.wrong(record, why))
    }

    /// Whether the row has an id in the column of ids, and that column is not the handle.
    pub fn has_own_id(&self, record: &Record) -> bool {
        self.header.id.is_filled(record) && self.handles.is_none_or(|it| it.column != self.header.id)
    }

    pub fn text(&self, cell: &str, is_verbatim: bool) -> String {
        if is_verbatim {
            self.header.unescape(cell).to_owned()
        } else {
            spelling::restore(self.header.unescape(trim(cell)))
        }
    }

    /// Refuses an id that is invalid or looks like a mistake. The error is the rest of a sentence that begins with the id.
    pub fn check(&self, id: &str, is_verbatim: bool) -> Result<(), String> {
        if id.contains(INVALID) {
            return Err(INVALID_BYTES.to_owned());
        }
        check_id(id)?;
        let repeats_header = (id == self.header.id.name).then_some("repeats the header; delete the row");
        let hidden = if is_verbatim { None } else { spelling::hidden_character(id) };
        match spelling::stray_cell(id).or(repeats_header).or(hidden).filter(|_| !self.options.verbatim_ids) {
            Some(why) => Err(format!("{why}, or give --verbatim-ids if the id is right")),
            None => Ok(()),
        }
    }

    /// Shopify allows a repeated SKU, and makes one whenever a product is duplicated. In WooCommerce, the translations of a
    /// product share its SKU and its stock.
    pub fn advice_on_repeat(&self) -> &'static str {
        let can_make_ids =
            self.has_handles() && matches!(self.options.ids_from_handles, None | Some(HandleIds::Missing));
        if !can_make_ids {
            "keep one of the rows"
        } else if self.header.inventory.is_some() {
            // The inventory does not say which products are drafts, which the import of the products has skipped.
            "delete the duplicate's rows, or give it a SKU of its own. --ids-from-handles missing-or-repeated is right only \
             if the products were imported with it"
        } else if self.header.format == Format::WooCommerce {
            "keep one of the rows if they are translations of one product, or else give each product a SKU of its own. \
             --ids-from-handles missing-or-repeated makes an item of each row, and gives each the row's units"
        } else {
            "give each product a SKU of its own, or give --ids-from-handles missing-or-repeated if that SKU is no item yet"
        }
    }

    fn has_handles(&self) -> bool {
        self.header.is_of_shop() && self.header.handle.as_ref().is_some_and(|it| *it != self.header.id)
    }

    /// Whether the record's id is made from its handle.
    pub fn needs_handle(&self, handles: &Handles, record: &Record) -> bool {
        !self.has_own_id(record)
            || handles.repeated_skus.contains(&tidy(self.header, record, &self.header.id))
    }

    /// Reads an id for which `kassa export` wrote a checksum. Such an id needs no other checks.
    fn read_checked(&self, record: &Record, check: &str) -> Result<String, Message> {
        let column = &self.header.id;
        let cell = record.cell(self.header.id.index);
        let matches = |id: &String| csv::id_check(id).eq_ignore_ascii_case(check) && check_id(id).is_ok();
        // Some spreadsheets remove the export's apostrophe, and others keep it.
        let readings = [csv::unescape(cell), cell, csv::unescape(trim(cell)), trim(cell)];
        let restored = std::iter::once_with(|| spelling::restore(readings[2]));
        if let Some(id) = readings.into_iter().map(str::to_owned).chain(restored).find(matches) {
            return Ok(id);
        }
        Err(match (1..=LEADING_ZEROS_MAX).map(|zeros| "0".repeat(zeros) + trim(cell)).find(matches) {
            Some(id) => column
                .wrong(record, "format the column as text and put the zeros back")
                .with(format_args!("does not match its id_check, which is that of {};", quote(&id))),
            None => column.wrong(
                record,
                "does not match its id_check, so a spreadsheet may have changed it; take the id from the export again, \
                 or empty the id_check if you have typed a new id",
            ),
        })
    }

    fn make_from_handle(&self, record: &Record, handles: &Handles) -> Result<String, Message> {
        let wrong = |text: String| handles.column.message(Severity::Wrong, record, text);
        if !handles.column.is_filled(record) {
            return Err(wrong("the item has no handle to make its id from; fill it in".to_owned()));
        }
        if self.header.format == Format::WooCommerce {
            // Behind `id:`, a cell such as "Total" would pass for a product's number.
            let number = tidy(self.header, record, &handles.column);
            self.check(&number, self.options.verbatim_ids)
                .map_err(|why| handles.column.wrong(record, why))?;
        }
        let id = handles.make_id(self.header, record);
        // The end of a long id is only a hash, which would hide invalid bytes.
        let invalid = handles.options(self.header, record).into_iter().find(|it| it.contains(INVALID));
        match self.check(invalid.as_ref().unwrap_or(&id), self.options.verbatim_ids) {
            Ok(()) => Ok(id),
            Err(why) => Err(wrong(why).with(format_args!("the id {}", quote(&id)))),
        }
    }
}
