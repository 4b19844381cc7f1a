//! Splits text into rows and cells, as RFC 4180 says, with any separator and any line ends.
//!
//! The `csv` crate does not fit here. It never reports a quote that is left open, which silently swallows the following rows,
//! and it does not count empty rows, so its numbers are not those of a spreadsheet.

use super::fault::Fault;
use std::io::{BufReader, Bytes, Read};
use std::iter::Peekable;

/// The size limit of a row, which leaves room for a product description with embedded images.
const ROW_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The most cells in a row, which is the width of an Excel sheet.
const CELLS_MAX: usize = 16_384;
const OPEN_QUOTE: &str = "a cell begins with a quote that is not closed; close the quote or remove it";

#[derive(Debug)]
pub struct Record {
    /// The row's number, counted from 1.
    pub row: u64,
    pub cells: Vec<String>,
    /// How each of the cells is quoted.
    pub quoting: Vec<Quoting>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quoting {
    Unquoted,
    Quoted,
    /// Text follows the closing quote, as in `"Deluxe" mug`. Such a cell keeps its quotes.
    PartlyQuoted,
}

impl Record {
    /// The cell at `index`, or "" if the row is shorter. Spreadsheets may leave out the empty cells at the end of a
    /// row.
    pub fn cell(&self, index: usize) -> &str {
        self.cells.get(index).map_or("", String::as_str)
    }

    pub fn is_empty_from(&self, index: usize) -> bool {
        self.cells.iter().skip(index).all(|cell| trim(cell).is_empty())
    }
}

/// Removes white space, and the invisible marks that editors and exports leave around text.
pub fn trim(cell: &str) -> &str {
    cell.trim_matches(|c: char| c.is_whitespace() || matches!(c, '\0' | '\u{1a}' | '\u{200b}' | '\u{feff}'))
}

/// An iterator over a file's rows. It ends after the first fault, because the start of the next row is then unknown.
pub struct Records<'a> {
    bytes: Peekable<Bytes<BufReader<Box<dyn Read + 'a>>>>,
    separator: u8,
    row: u64,
    row_bytes: usize,
    has_failed: bool,
}

#[derive(Clone, Copy)]
enum State {
    /// The cell has had only spaces so far, so an opening quote may still follow.
    Start,
    Unquoted,
    Quoted,
    /// The closing quote has been read. The number is the length of the quoted text in bytes.
    Closed(usize),
    /// Text has followed the closing quote.
    PartlyQuoted,
}

impl<'a> Records<'a> {
    pub fn new(text: Box<dyn Read + 'a>, separator: u8) -> Self {
        Self {
            bytes: BufReader::new(text).bytes().peekable(),
            separator,
            row: 0,
            row_bytes: 0,
            has_failed: false,
        }
    }

    fn read_record(&mut self) -> Result<Record, Fault> {
        self.row += 1;
        self.row_bytes = 0;
        let mut record = Record { row: self.row, cells: Vec::new(), quoting: Vec::new() };
        while record.cells.len() < CELLS_MAX {
            let (cell, quoting, end) = self.read_cell()?;
            record.cells.push(String::from_utf8_lossy(&cell).into_owned());
            record.quoting.push(quoting);
            if end == Some(b'\r') {
                self.skip_byte(b'\n');
            }
            if end != Some(self.separator) {
                return Ok(record);
            }
        }
        Err(Fault::in_row(self.row, format!("the row has more than {CELLS_MAX} cells")))
    }

    /// Returns the cell, how it is quoted, and the byte that ended it.
    fn read_cell(&mut self) -> Result<(Vec<u8>, Quoting, Option<u8>), Fault> {
        let (mut cell, mut state) = (Vec::new(), State::Start);
        loop {
            let byte = self.read_byte()?;
            match (state, byte.filter(|byte| ![self.separator, b'\r', b'\n'].contains(byte))) {
                (State::Quoted, Some(b'"')) if !self.skip_byte(b'"') => state = State::Closed(cell.len()),
                (State::Quoted, _) => cell.push(byte.ok_or_else(|| Fault::in_row(self.row, OPEN_QUOTE))?),
                (State::Start | State::Unquoted, None) => return Ok((cell, Quoting::Unquoted, byte)),
                (State::PartlyQuoted, None) => return Ok((cell, Quoting::PartlyQuoted, byte)),
                (State::Closed(length), None) => {
                    cell.truncate(length);
                    return Ok((cell, Quoting::Quoted, byte));
                }
                (State::Start, Some(b'"')) => {
                    cell.clear();
                    state = State::Quoted;
                }
                (State::Start | State::Closed(_), Some(b' ')) => cell.push(b' '),
                (State::Start | State::Unquoted, Some(byte)) => {
                    cell.push(byte);
                    state = State::Unquoted;
                }
                // Text follows the closing quote of a cell with line breaks. Most likely this cell was never closed,
                // and that quote opens a cell in a later row.
                (State::Closed(_), Some(_)) if cell.contains(&b'\n') || cell.contains(&b'\r') => {
                    return Err(Fault::in_row(self.row, OPEN_QUOTE));
                }
                // The quotes were part of the text, as in `"Deluxe" mug`.
                (State::Closed(length), Some(byte)) => {
                    cell = [b"\"", &cell[..length], b"\"", &cell[length..], &[byte]].concat();
                    state = State::PartlyQuoted;
                }
                (State::PartlyQuoted, Some(byte)) => cell.push(byte),
            }
        }
    }

    fn read_byte(&mut self) -> Result<Option<u8>, Fault> {
        self.row_bytes += 1;
        if self.row_bytes > ROW_BYTES_MAX {
            let text = format!(
                "the row is longer than {} MiB; look for a quote that is not closed",
                ROW_BYTES_MAX >> 20
            );
            return Err(Fault::in_row(self.row, text));
        }
        Ok(self.bytes.next().transpose()?)
    }

    fn skip_byte(&mut self, wanted: u8) -> bool {
        self.bytes.next_if(|byte| byte.as_ref().is_ok_and(|byte| *byte == wanted)).is_some()
    }
}

impl Iterator for Records<'_> {
    type Item = Result<Record, Fault>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.has_failed || self.bytes.peek().is_none() {
            return None;
        }
        let record = self.read_record();
        self.has_failed = record.is_err();
        Some(record)
    }
}
