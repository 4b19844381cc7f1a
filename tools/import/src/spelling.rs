//! Repairs or detects the damage that programs and people do to an id's spelling. Ids are compared as bytes and accounts are
//! never deleted, so a misread id would stay for good.

use kassa_contract::money::Money;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::compose;

const TOTALS: [&str; 9] =
    ["total", "totals", "subtotal", "grand total", "sum", "summe", "gesamt", "totaal", "totale"];
const SPREADSHEET_ERRORS: [&str; 7] = ["#N/A", "#REF!", "#VALUE!", "#NAME?", "#DIV/0!", "#NUM!", "#NULL!"];

/// Undoes two changes that programs make to an id. Unwraps `="007"`, which keeps leading zeros in Excel, and joins
/// letters with the accents that macOS writes as separate characters.
pub fn restore(cell: &str) -> String {
    let cell = cell.strip_circumfix("=\"", '"').unwrap_or(cell);
    if cell.is_ascii() {
        return cell.to_owned();
    }
    let mut id = String::with_capacity(cell.len());
    for c in cell.chars() {
        let is_accent = matches!(c, '\u{300}'..='\u{36f}');
        let composed = id.chars().next_back().filter(|_| is_accent).and_then(|letter| compose(letter, c));
        if composed.is_some() {
            id.pop();
        }
        id.push(composed.unwrap_or(c));
    }
    id
}

/// Reduces an id to the form that it shares with its probable misspellings.
///
/// A number becomes its value, as in a spreadsheet. Other ids lose letter case, accents, and the difference between spaces,
/// hyphens and underscores. Such a separator is dropped between a letter and a digit, so `MUG-1` is like `mug1`, but `1-11`
/// is not like `11-1`.
pub fn fold(id: &str) -> String {
    let is_kept = |c: &char| !matches!(c, '\u{300}'..='\u{36f}' | '\u{ad}' | '\u{200b}' | '\u{feff}');
    let id = if id.is_ascii() {
        id.to_ascii_lowercase()
    } else {
        id.nfkd().filter(is_kept).flat_map(char::to_lowercase).collect()
    };
    let id = id.trim().trim_start_matches('\'');
    let unsigned = id.strip_prefix('+').unwrap_or(id);
    if unsigned.starts_with(|c: char| c.is_ascii_digit())
        && let Ok(number) = Money::parse(&unsigned.replace(',', "."))
    {
        return number.to_string();
    }
    let mut folded = String::with_capacity(id.len());
    for (index, word) in id.split([' ', '-', '_', '\u{2010}', '–', '—']).enumerate() {
        let is_boundary = (folded.ends_with(char::is_alphabetic) && word.starts_with(char::is_numeric))
            || (folded.ends_with(char::is_numeric) && word.starts_with(char::is_alphabetic));
        if index > 0 && !is_boundary && !folded.ends_with('-') {
            folded.push('-');
        }
        folded.push_str(word);
    }
    folded
}

/// Unlike [`str::to_lowercase`], maps a letter alike wherever it stands, as [`fold`] does.
pub fn lowercase(id: &str) -> String {
    if id.is_ascii() { id.to_ascii_lowercase() } else { id.chars().flat_map(char::to_lowercase).collect() }
}

/// Replaces each run of spaces and line breaks in a name by one space.
pub fn one_line(name: &str) -> String {
    restore(&name.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// A name without letter case and spaces, and with plain quotes and dashes, which a spreadsheet turns into typographic ones.
pub fn fold_name(name: &str) -> String {
    let plain = |c| match c {
        '‘' | '’' => '\'',
        '“' | '”' => '"',
        '–' | '—' => '-',
        other => other,
    };
    lowercase(&one_line(name)).chars().filter(|c| *c != ' ').map(plain).collect()
}

/// Returns a message if a valid id looks like something else, such as a row of totals or a comment.
pub fn stray_cell(id: &str) -> Option<&'static str> {
    if TOTALS.iter().any(|total| id.trim_end_matches(':').eq_ignore_ascii_case(total)) {
        Some("looks like a row of totals; delete the row")
    } else if id.starts_with("# ") || id.starts_with("```") {
        Some("looks like a comment; delete the row")
    } else if SPREADSHEET_ERRORS.contains(&id) {
        Some("is a spreadsheet's error; correct the cell")
    } else if is_rounded_number(id) {
        Some("is a long number that a spreadsheet has rounded; format the column as text and fill it again")
    } else {
        None
    }
}

/// Returns a message if a valid id has a character that a person would not see, or would type differently.
pub fn hidden_character(id: &str) -> Option<&'static str> {
    id.chars().find_map(|c| match c {
        ' ' | '\u{3000}' => None,
        '\u{ad}' | '\u{200b}' | '\u{feff}' => Some("has an invisible character; type it again"),
        '\u{300}'..='\u{36f}' | '\u{1160}'..='\u{11ff}' | '\u{3099}' | '\u{309a}' => {
            Some("has an accent or a syllable in several characters; save the file in Unicode's form NFC")
        }
        _ => c.is_whitespace().then_some("has a no-break space or another special space; type it again"),
    })
}

/// Whether the id is in scientific notation, such as `4.00638E+12`, which is how spreadsheets shorten long numbers.
fn is_rounded_number(id: &str) -> bool {
    id.split_once("E+").is_some_and(|(mantissa, exponent)| {
        mantissa.replace(',', ".").parse::<f64>().is_ok() && exponent.parse::<u8>().is_ok()
    })
}
