//! What the user is told about a file and its rows.

use kassa_contract::currency::CURRENCIES_MAX;
use kassa_contract::items::LOCATIONS_MAX;
use kassa_contract::text;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::{fmt, io};

/// Longer cells are cut off in messages. A cell may hold a whole product description.
const QUOTED_CHARS_MAX: usize = 130;
/// The most lines of a short listing, and the most ranges of rows in each of them.
const SHORT_LISTING: (usize, usize) = (50, 10);
/// How many items a message names. It gives the number of any further ones.
pub const ITEMS_NAMED_MAX: usize = 50;

/// A fault of the whole file. It ends the import, whatever the flags are.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct FileError(pub String);

impl FileError {
    pub fn in_row(row: u64, text: impl fmt::Display) -> Self {
        Self(format!("row {row}: {text}"))
    }
}

impl From<io::Error> for FileError {
    fn from(error: io::Error) -> Self {
        Self(format!("the file cannot be read: {error}"))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// kassa errs towards selling less, or has no use for a value. The exit code stays 0.
    Note,
    /// The row, or one of its values, is left out. The rest of the file is imported.
    Reported,
    /// Nothing is imported, unless `--skip-bad-rows` is given.
    Wrong,
}

/// The part of a message that all rows with the same cause share. It names the way on.
pub type Text = Cow<'static, str>;

/// A message about one row. It reads as `detail` followed by `text`.
#[derive(Clone, Debug)]
pub struct Message {
    pub severity: Severity,
    /// The row's number as a spreadsheet shows it: from 1, with empty rows, and with a cell's line breaks as one row.
    pub row: u64,
    pub column: Option<String>,
    /// What is particular to this row, such as its cell.
    pub detail: String,
    pub text: Text,
    /// The detail is an item, and the line of this kind names each such item instead of only the first.
    pub names_each: bool,
    /// A way on that is too long to repeat. It gets one line, after all messages of this severity.
    pub advice: Option<String>,
}

impl Message {
    pub fn new(severity: Severity, row: u64, text: impl Into<Text>) -> Self {
        let text = text.into();
        Self { severity, row, column: None, detail: String::new(), text, names_each: false, advice: None }
    }

    /// Reports a count or a balance, with its id and any named location.
    pub fn reported_at(row: u64, id: &str, location: Option<&str>, text: impl Into<Text>) -> Self {
        Self::new(Severity::Reported, row, text).with(id_at(id, location))
    }

    /// Adds to the particular part of the message.
    pub fn with(self, detail: impl fmt::Display) -> Self {
        Self { detail: format!("{}{detail} ", self.detail), ..self }
    }
}

/// Collects messages. Those of one kind share a line, which has the first message and the rows of all.
#[derive(Debug, Default)]
pub struct Report {
    kinds: BTreeMap<(Severity, Option<String>, Text), Occurrences>,
    advice: BTreeSet<(Severity, String)>,
}

#[derive(Debug, Default)]
struct Occurrences {
    /// The details that the line shows, by their rows, which are the lowest.
    details: BTreeMap<u64, String>,
    names_each: bool,
    rows: Vec<u64>,
}

impl Extend<Message> for Report {
    fn extend<T: IntoIterator<Item = Message>>(&mut self, messages: T) {
        for Message { severity, row, column, detail, text, names_each, advice } in messages {
            self.advice.extend(advice.map(|advice| (severity, advice)));
            let kind = self.kinds.entry((severity, column, text)).or_default();
            kind.rows.push(row);
            kind.names_each = names_each;
            kind.details.entry(row).or_insert(detail);
            if kind.details.len() > if names_each { ITEMS_NAMED_MAX } else { 1 } {
                kind.details.pop_last();
            }
        }
    }
}

impl Occurrences {
    /// The rows, and the words that precede the shared text.
    fn place_and_detail(&self, ranges_max: usize) -> (String, String) {
        let (row, detail) = self.details.first_key_value().expect("a kind has a message");
        let rows = distinct(&self.rows);
        let all_rows = format!("{} rows ({})", rows.len(), ranges(&rows, ranges_max));
        if rows.len() == 1 {
            (format!("row {row}"), detail.clone())
        } else if self.names_each {
            let items = self.details.values().map(|item| item.trim_end().to_owned());
            (all_rows, format!("each of {} ", list_first(items, rows.len() as u64)))
        } else if detail.is_empty() {
            (all_rows, String::new())
        } else {
            (format!("{all_rows}, such as row {row}"), detail.clone())
        }
    }
}

impl Report {
    /// The number of rows that have a message of this severity.
    pub fn rows(&self, severity: Severity) -> u64 {
        let kinds = self.kinds.iter().filter(|(kind, _)| kind.0 == severity);
        distinct(kinds.flat_map(|(_, it)| &it.rows)).len() as u64
    }

    /// The first lines, each with its first rows.
    pub fn short_listing(&self, severity: Severity) -> Vec<String> {
        let (lines_max, ranges_max) = SHORT_LISTING;
        let mut lines = self.lines(severity, ranges_max);
        let unlisted = lines.len().saturating_sub(lines_max) as u64;
        lines.truncate(lines_max);
        lines.extend((unlisted > 0).then(|| format!("and {}", counted(unlisted, "other message"))));
        lines
    }

    /// All lines with all their rows, for rows that an import has left out.
    pub fn full_listing(&self, severity: Severity) -> Vec<String> {
        self.lines(severity, usize::MAX)
    }

    fn lines(&self, severity: Severity, ranges_max: usize) -> Vec<String> {
        let mut kinds = Vec::from_iter(self.kinds.iter().filter(|(kind, _)| kind.0 == severity));
        // A short listing must not cut off the lines that name each item.
        kinds.sort_by_key(|(_, it)| (!it.names_each, it.details.keys().next().copied()));
        let mut lines = Vec::new();
        for ((_, column, text), occurrences) in kinds {
            let (place, detail) = occurrences.place_and_detail(ranges_max);
            let column = column.as_ref().map(|name| format!(", column {}", quote(name))).unwrap_or_default();
            lines.push(format!("{place}{column}: {detail}{text}"));
        }
        let advice = self.advice.iter().filter(|(of, _)| *of == severity);
        lines.extend(advice.map(|(_, advice)| advice.clone()));
        lines
    }
}

pub fn wrong_rows(messages: &[Message]) -> BTreeSet<u64> {
    messages.iter().filter(|it| it.severity == Severity::Wrong).map(|it| it.row).collect()
}

fn distinct<'a>(rows: impl IntoIterator<Item = &'a u64>) -> Vec<u64> {
    let mut rows = Vec::from_iter(rows.into_iter().copied());
    rows.sort_unstable();
    rows.dedup();
    rows
}

/// Formats ascending numbers of rows, as in "row 2" or "rows 2, 5-7". Only the first ranges are shown.
pub fn rows_in_short(rows: &[u64]) -> String {
    let (_, ranges_max) = SHORT_LISTING;
    format!("{} {}", if rows.len() == 1 { "row" } else { "rows" }, ranges(rows, ranges_max))
}

/// Formats ascending numbers, as in "2, 5-7".
fn ranges(rows: &[u64], ranges_max: usize) -> String {
    let show = |range: &[u64]| match range {
        [first, .., last] => format!("{first}-{last}"),
        _ => range[0].to_string(),
    };
    list(rows.chunk_by(|a, b| a + 1 == *b).map(show), ranges_max)
}

/// Joins the first texts with commas.
pub fn list(mut texts: impl Iterator<Item = String>, shown_max: usize) -> String {
    let mut shown = Vec::from_iter(texts.by_ref().take(shown_max));
    shown.extend(texts.next().map(|_| "…".to_owned()));
    shown.join(", ")
}

/// Joins the first of `total` texts, and says how many are left out.
pub fn list_first(first: impl ExactSizeIterator<Item = String>, total: u64) -> String {
    match (total - first.len() as u64, list(first, usize::MAX)) {
        (0, texts) => texts,
        (more, texts) => format!("{texts}, and {more} more"),
    }
}

/// Quotes and joins locations, of which an item has no more than are shown.
pub fn list_locations<'a>(locations: impl IntoIterator<Item = &'a String>) -> String {
    list(locations.into_iter().map(|location| quote(location)), LOCATIONS_MAX)
}

/// Joins the codes of an account's currencies.
pub fn list_currencies<'a>(codes: impl IntoIterator<Item = &'a String>) -> String {
    list(codes.into_iter().map(|code| text::escape(code).to_string()), CURRENCIES_MAX)
}

/// Quotes, escapes and shortens text from the file, for a message of one line.
pub fn quote(cell: &str) -> String {
    match cell.char_indices().nth(QUOTED_CHARS_MAX) {
        Some((end, _)) => text::quote(&format!("{}…", &cell[..end])),
        None => text::quote(cell),
    }
}

/// Quotes an id, with its location if that has a name.
pub fn id_at(id: &str, location: Option<&str>) -> String {
    let place = location.map(|it| format!(" at {}", quote(it))).unwrap_or_default();
    quote(id) + &place
}

/// Formats a count with its noun, as in "1 item" or "2 items".
pub fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
