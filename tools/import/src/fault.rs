//! The errors found in a file, each with its row and column if known.

use kassa_contract::text;
use std::{fmt, io};

/// The most faults that are shown. A wrong column makes every row wrong, and the first faults are enough to see that.
const SHOWN_MAX: usize = 50;
/// Longer cells are cut off in messages. A cell may hold a whole product description.
const QUOTED_CHARS_MAX: usize = 130;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The row's number as a spreadsheet shows it: rows count from 1, empty rows count, and a cell with line breaks is one row.
    pub row: Option<u64>,
    /// The column's name in the header.
    pub column: Option<String>,
    pub text: String,
}

impl Fault {
    pub(super) fn in_file(text: impl Into<String>) -> Self {
        Self { row: None, column: None, text: text.into() }
    }

    pub(super) fn in_row(row: u64, text: impl Into<String>) -> Self {
        Self { row: Some(row), column: None, text: text.into() }
    }

    pub(super) fn in_cell(row: u64, column: &str, text: String) -> Self {
        Self { row: Some(row), column: Some(column.to_owned()), text }
    }

    /// Appends an alternative to the advice at the end of the message.
    pub(super) fn or_advise(self, advice: &str) -> Self {
        Self { text: format!("{}, or {advice}", self.text), ..self }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.row, &self.column) {
            (Some(row), Some(column)) => write!(f, "row {row}, column {}: {}", quote(column), self.text),
            (Some(row), None) => write!(f, "row {row}: {}", self.text),
            (None, _) => f.write_str(&self.text),
        }
    }
}

impl std::error::Error for Fault {}

impl From<io::Error> for Fault {
    fn from(error: io::Error) -> Self {
        Self::in_file(format!("the file cannot be read: {error}"))
    }
}

/// Counts all faults, and keeps those of the first rows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Faults {
    first: Vec<Fault>,
    count: u64,
}

impl Faults {
    #[must_use]
    pub fn first(&self) -> &[Fault] {
        &self.first
    }

    #[must_use]
    pub const fn count(&self) -> u64 {
        self.count
    }

    /// Whether the faults of later rows are only counted.
    pub(super) fn is_full(&self) -> bool {
        self.first.len() == SHOWN_MAX
    }

    pub(super) fn push(&mut self, fault: Fault) {
        self.append(fault.into());
    }

    pub(super) fn append(&mut self, other: Self) {
        self.count += other.count;
        self.first.extend(other.first);
        self.first.sort_by_key(|fault| fault.row);
        self.first.truncate(SHOWN_MAX);
    }
}

impl From<Fault> for Faults {
    fn from(fault: Fault) -> Self {
        Self { first: vec![fault], count: 1 }
    }
}

/// Quotes, escapes and shortens text from the file, for a message of one line.
pub fn quote(cell: &str) -> String {
    match cell.char_indices().nth(QUOTED_CHARS_MAX) {
        Some((end, _)) => text::quote(&format!("{}…", &cell[..end])),
        None => text::quote(cell),
    }
}

/// Formats a count with its noun, as in "1 item" or "2 items".
pub fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
