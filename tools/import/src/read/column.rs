//! A column of the file, and how the names of columns are compared.

use super::records::{Record, trim};
use crate::currency::SIGNS;
use crate::report::{Message, Severity, Text, quote};
use kassa_client::csv;
use kassa_contract::money::Money;

/// What the decoder puts in the place of invalid bytes.
pub const INVALID: char = char::REPLACEMENT_CHARACTER;
pub const INVALID_BYTES: &str = "has invalid bytes; name the file's encoding, as in --encoding windows-1252 \
                                 for Excel's usual one, or save the file as UTF-8";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    pub index: usize,
    pub name: String,
}

impl Column {
    /// The record's cell in this column, trimmed.
    pub fn text<'r>(&self, record: &'r Record) -> &'r str {
        trim(record.cell(self.index))
    }

    pub fn is_filled(&self, record: &Record) -> bool {
        !self.text(record).is_empty()
    }

    /// Whether this is a column in which an export keeps the values of another.
    pub fn is_copy(&self) -> bool {
        csv::original_of(&self.name).is_some()
    }

    pub fn is_called(&self, name: &str) -> bool {
        key_chars(&self.name).eq(key_chars(name))
    }

    /// Reads a cell that says true or false. A spreadsheet may have translated the word, or turned 1 into `1.00`.
    pub fn boolean(&self, record: &Record) -> Option<bool> {
        match self.text(record).to_lowercase().as_str() {
            "1" | "true" | "yes" | "wahr" | "vrai" | "verdadero" | "vero" => Some(true),
            "0" | "false" | "no" | "falsch" | "faux" | "falso" => Some(false),
            other => {
                let number = Money::parse(&other.replace(',', ".")).ok()?.to_whole()?;
                (number <= 1).then_some(number == 1)
            }
        }
    }

    pub fn message(&self, severity: Severity, record: &Record, text: impl Into<Text>) -> Message {
        Message { column: Some(self.name.clone()), ..Message::new(severity, record.row, text) }
    }

    /// An error that begins with the cell. If the cell has invalid bytes, they are the cause instead of `why`.
    pub fn wrong(&self, record: &Record, why: impl Into<Text>) -> Message {
        let cell = record.cell(self.index).trim_matches(' ');
        let why = if cell.contains(INVALID) { INVALID_BYTES.into() } else { why.into() };
        self.message(Severity::Wrong, record, why).with(quote(cell))
    }
}

/// The column, if the file has it and the record's cell is not empty.
pub fn filled<'c>(column: &'c Option<Column>, record: &Record) -> Option<&'c Column> {
    column.as_ref().filter(|column| column.is_filled(record))
}

/// The first column that has one of these names.
pub fn find_column(columns: &[Column], names: &[&str]) -> Option<Column> {
    columns.iter().find(|column| names.iter().any(|name| column.is_called(name))).cloned()
}

/// Normalizes a column's name for comparison.
pub fn key(name: &str) -> String {
    let key: String = key_chars(name).collect();
    if key.is_empty() { trim(name).to_owned() } else { key }
}

/// A name without letter case, spaces, underscores, hyphens, brackets and currency signs.
pub fn key_chars(name: &str) -> impl Iterator<Item = char> {
    let is_ignored =
        |c: char| c.is_whitespace() || matches!(c, '_' | '-' | '(' | ')' | '[' | ']') || SIGNS.contains(&c);
    trim(name).chars().filter(move |c| !is_ignored(*c)).flat_map(char::to_lowercase)
}
