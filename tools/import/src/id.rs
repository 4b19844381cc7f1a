//! Reads the id of each row, and refuses ids that are duplicates or look damaged.

use super::column::Column;
use super::fault::{Fault, quote};
use super::handles::Handles;
use super::header::{Format, Header, PRODUCT_NUMBERS_ADVICE};
use super::notes::Note;
use super::options::{HandleIds, Options};
use super::records::{Record, trim};
use super::repeats::{RepeatFinder, Repeats};
use super::spelling;
use kassa_client::csv;
use kassa_contract::v1::check_id;

/// Spreadsheets drop an id's leading zeros. Up to this many are put back, to find the original id for an error message.
const LEADING_ZEROS_MAX: usize = 20;

pub struct IdReader<'a> {
    header: &'a Header,
    options: &'a Options,
    is_encoding_guessed: bool,
    handles: Option<&'a Handles>,
    pub repeats: RepeatFinder<'a>,
}

impl<'a> IdReader<'a> {
    pub fn new(
        header: &'a Header,
        options: &'a Options,
        is_encoding_guessed: bool,
        handles: Option<&'a Handles>,
        known_repeats: Option<&'a Repeats>,
    ) -> Self {
        Self { header, options, is_encoding_guessed, handles, repeats: RepeatFinder::new(known_repeats) }
    }

    /// Reads and checks the row's id. `scope` is the row's currency and location. Two rows may have the same id only if
    /// their scopes differ.
    pub fn read(
        &mut self,
        record: &Record,
        scope: [&str; 2],
        notes: &mut Vec<Note>,
    ) -> Result<String, Fault> {
        let Header { id: column, id_check, .. } = self.header;
        let handles =
            self.handles.filter(|it| !self.has_own_id(record) || it.has_repeated_sku(self.header, record));
        let check = id_check.as_ref().map(|column| trim(record.cell(column.index)));
        let id = match (handles, check) {
            (Some(handles), _) => {
                notes.push(Note::HandleId);
                self.make_from_handle(record, handles)?
            }
            (None, Some(check)) if !check.is_empty() => self.read_checked(record, check)?,
            (None, _) => {
                notes.extend(check.map(|_| Note::Unchecked));
                self.read_unchecked(record, notes)?
            }
        };
        self.check_unique(&id, scope, record.row).map_err(|why| match handles {
            Some(handles) => made_id_fault(record, &handles.column, &id, &why),
            None => {
                column.fault(record, &format!("{why}{}", self.advise_other_ids(HandleIds::MissingOrRepeated)))
            }
        })?;
        notes.extend((id.trim() != id).then_some(Note::Padded));
        Ok(id)
    }

    /// Whether the row has an id in the id column. Otherwise an id can only be made from Shopify's handle, the
    /// product's name in URLs.
    pub fn has_own_id(&self, record: &Record) -> bool {
        let Header { id, handle, .. } = self.header;
        let is_handle = self.options.ids_from_handles.is_some()
            && handle.as_ref().is_some_and(|handle| handle.index == id.index);
        !is_handle && !id.is_empty(record)
    }

    /// Reads an id for which `kassa export` wrote a checksum into the `id_check` column, to detect changes by a
    /// spreadsheet. Such an id needs no plausibility checks.
    fn read_checked(&self, record: &Record, check: &str) -> Result<String, Fault> {
        let cell = record.cell(self.header.id.index);
        if let Some(id) = exported_id(cell, check) {
            return Ok(id);
        }
        let mut padded = (1..=LEADING_ZEROS_MAX).map(|zeros| "0".repeat(zeros) + trim(cell));
        let why = match padded.find(|id| matches_check(id, check)) {
            Some(id) => format!(
                "does not match its id_check, which is that of {}; format the column as text and put the zeros back",
                quote(&id)
            ),
            None => "does not match its id_check, so a spreadsheet may have changed it; take the id from the export \
                     again, or empty the id_check if you have typed a new id"
                .to_owned(),
        };
        Err(self.header.id.fault(record, &why))
    }

    fn read_unchecked(&self, record: &Record, notes: &mut Vec<Note>) -> Result<String, Fault> {
        let (header, column) = (self.header, &self.header.id);
        let cell = record.cell(column.index);
        let is_verbatim = self.options.verbatim_ids || header.is_untouched_export;
        let id = if is_verbatim {
            header.unescape(cell).to_owned()
        } else {
            spelling::restore(header.unescape(trim(cell)))
        };
        if id.is_empty() {
            let advice = self.advise_other_ids(HandleIds::Missing);
            let text = format!("the {} has no id; fill it in, or delete the row{advice}", header.kind.noun());
            return Err(Fault::in_cell(record.row, &column.name, text));
        }
        self.check_plausible(&id, column, is_verbatim).map_err(|why| column.fault(record, &why))?;
        notes.extend((self.is_encoding_guessed && !id.is_ascii()).then_some(Note::Windows1252));
        Ok(id)
    }

    fn make_from_handle(&self, record: &Record, handles: &Handles) -> Result<String, Fault> {
        let handle = &handles.column;
        if handle.is_empty(record) {
            let text = "the item has no handle to make its id from; fill it in, or delete the row";
            return Err(Fault::in_cell(record.row, &handle.name, text.to_owned()));
        }
        let id = handles.make_id(self.header, record);
        self.check_plausible(&id, handle, self.options.verbatim_ids)
            .map_err(|why| made_id_fault(record, handle, &id, &why))?;
        Ok(id)
    }

    /// Refuses an id that is invalid or looks like a mistake. The error is the rest of a sentence that the caller
    /// begins with the quoted id.
    pub fn check_plausible(&self, id: &str, column: &Column, is_verbatim: bool) -> Result<(), String> {
        if self.is_encoding_guessed && !spelling::is_western(id) {
            return Err(spelling::MAY_BE_MISREAD.to_owned());
        }
        check_id(id)?;
        let repeats_header = (id == column.name).then_some("repeats the header; delete the row");
        let hidden = if is_verbatim { None } else { spelling::hidden_character(id) };
        let suspicion = spelling::stray_cell(id).or(repeats_header).or(hidden);
        match suspicion.filter(|_| !self.options.verbatim_ids) {
            Some(why) => Err(format!("{why}, or give --verbatim-ids if the id is right")),
            None => Ok(()),
        }
    }

    fn check_unique(&mut self, id: &str, [currency, location]: [&str; 2], row: u64) -> Result<(), String> {
        let Some(other) = self.repeats.duplicate(&[id, currency, location], row) else { return Ok(()) };
        Err(format!("is also in row {other}; keep one of the rows"))
    }

    /// Suggests another source of ids, since Shopify and WooCommerce allow missing and duplicate SKUs. Empty for other
    /// files, and if the user has followed the advice already.
    fn advise_other_ids(&self, rows: HandleIds) -> String {
        let Header { format, handle, id, .. } = self.header;
        if *format == Format::Shopify && handle.is_some() && self.options.ids_from_handles != Some(rows) {
            format!(", or make ids from handle and options with --ids-from-handles {rows}")
        } else if *format == Format::WooCommerce
            && self.header.column(&["ID"]).is_some_and(|numbers| numbers.index != id.index)
        {
            format!(", or {PRODUCT_NUMBERS_ADVICE}")
        } else {
            String::new()
        }
    }
}

/// Tries the cell with and without escapes and spaces, and returns the form that matches the row's `id_check`.
pub fn exported_id(cell: &str, check: &str) -> Option<String> {
    // `kassa export` puts an apostrophe before an id that a spreadsheet would misread. Some spreadsheets remove the
    // apostrophe and others keep it, so try both forms.
    let readings = [csv::unescape(cell), cell, csv::unescape(trim(cell)), trim(cell)];
    let restored = std::iter::once_with(|| spelling::restore(readings[2]));
    readings.into_iter().map(str::to_owned).chain(restored).find(|id| matches_check(id, check))
}

fn matches_check(id: &str, check: &str) -> bool {
    csv::id_check(id).eq_ignore_ascii_case(check) && check_id(id).is_ok()
}

fn made_id_fault(record: &Record, handle: &Column, id: &str, why: &str) -> Fault {
    Fault::in_cell(record.row, &handle.name, format!("the id {} {why}", quote(id)))
}
