//! Numbers as people and spreadsheets write them: `1234.5`, `1.234,50`, `1,234.50`, `1 234,5` or `1.2345E+03`.
//!
//! Each number is parsed twice: with a decimal point and with a decimal comma. Most numbers have only one valid reading.

use crate::options::Mark;
use kassa_contract::money::{Money, MoneyError};

/// Besides the point or the comma, these may separate thousands.
const GROUP_MARKS: [char; 6] = [' ', '\u{a0}', '\u{2009}', '\u{202f}', '\'', '’'];

pub enum Reading {
    /// The number has one value. It has a mark if it is valid only with that decimal mark.
    Clear(Money, Option<Mark>),
    /// The number has two values, which differ by a factor of 1,000, as with `1.234`.
    Ambiguous { point: Money, comma: Money },
}

/// Reads a number without a sign.
pub fn read(digits: &str) -> Result<Reading, MoneyError> {
    match (parse(digits, '.', ','), parse(digits, ',', '.')) {
        (Ok(point), Ok(comma)) if point == comma => Ok(Reading::Clear(point, None)),
        (Ok(point), Ok(comma)) => Ok(Reading::Ambiguous { point, comma }),
        (Ok(point), Err(_)) => Ok(Reading::Clear(point, Some(Mark::Point))),
        (Err(_), Ok(comma)) => Ok(Reading::Clear(comma, Some(Mark::Comma))),
        (Err(MoneyError::NotANumber), Err(error)) | (Err(error), Err(_)) => Err(error),
    }
}

fn parse(text: &str, decimal_mark: char, other_mark: char) -> Result<Money, MoneyError> {
    let (whole, rest) = text.split_at(text.find([decimal_mark, 'e', 'E']).unwrap_or(text.len()));
    let Some(separator) = whole.chars().find(|c| !c.is_ascii_digit()) else {
        let has_comma = decimal_mark == ',' && rest.contains(',');
        return if has_comma { Money::parse(&text.replace(',', ".")) } else { Money::parse(text) };
    };
    let mut groups = whole.split(separator);
    let is_grouped = (separator == other_mark || GROUP_MARKS.contains(&separator))
        && groups.next().is_some_and(|first| (1..=3).contains(&first.len()) && !first.starts_with('0'))
        && groups.all(|group| group.len() == 3 && group.bytes().all(|byte| byte.is_ascii_digit()))
        && !rest.contains(['e', 'E']);
    if !is_grouped {
        return Err(MoneyError::NotANumber);
    }
    Money::parse(&(whole.replace(separator, "") + &rest.replace(decimal_mark, ".")))
}

/// The decimal marks that a file shows, each by a number that is valid only with that mark.
#[derive(Clone, Copy, Default)]
pub struct Marks {
    point: bool,
    comma: bool,
}

impl Marks {
    pub fn observe(&mut self, cell: &str) {
        let digits = cell.trim_matches(|c: char| !c.is_ascii_digit() && c != '.' && c != ',');
        if digits.contains(['.', ','])
            && let Ok(Reading::Clear(_, Some(mark))) = read(digits)
        {
            *(if mark == Mark::Point { &mut self.point } else { &mut self.comma }) = true;
        }
    }

    /// The mark that the file shows, unless it shows both. `default` is for a file that shows none.
    pub const fn shown(self, default: Option<Mark>) -> Option<Mark> {
        match (self.point, self.comma) {
            (true, true) => None,
            (true, false) => Some(Mark::Point),
            (false, true) => Some(Mark::Comma),
            (false, false) => default,
        }
    }
}

/// Whether 12 to 14 digits are a UPC, an EAN or a GTIN with a right check digit.
pub fn is_barcode(digits: &str) -> bool {
    let weighted = digits.bytes().rev().zip([1, 3].into_iter().cycle());
    (12..=14).contains(&digits.len())
        && digits.bytes().all(|byte| byte.is_ascii_digit())
        && weighted.map(|(digit, weight)| u32::from(digit - b'0') * weight).sum::<u32>() % 10 == 0
}
