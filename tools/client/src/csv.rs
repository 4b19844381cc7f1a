//! The columns and cells of CSV files that `kassa export` writes and `kassa import` reads.
//!
//! These functions run for every record, so they must be fast, but release builds do not optimize this crate. With `#[inline]`,
//! they are compiled as part of the calling crate, with that crate's optimization.

use xxhash_rust::xxh3::xxh3_64;

/// Without a byte order mark, Excel reads UTF-8 as the machine's own code page.
pub const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The name of the column that holds the checksum of a row's id.
pub const ID_CHECK: &str = "id_check";
/// A column whose name begins with this is a *copy* of another. Users edit only the other, so an import can tell their edits.
const COPY_PREFIX: &str = "exported_";
/// The columns that show the amounts in named currencies and at named locations. No import reads them.
pub const NAMED_AMOUNTS: &[&str] =
    &["named_prices", "available_at_locations", "on_hand_at_locations", "named_balances"];
#[rustfmt::skip]
pub const ITEMS: &[&str] = &[
    "sku", "price", "available", "reserved", "held", "on_hand", "version", ID_CHECK, "committed", "for_sale", "has_price", "name",
    "named_prices", "available_at_locations", "on_hand_at_locations",
    "exported_price", "exported_available", "exported_reserved", "exported_held", "exported_on_hand", "exported_committed",
    "exported_for_sale", "exported_has_price", "exported_name",
];
pub const CUSTOMERS: &[&str] =
    &["customer", "balance", "version", ID_CHECK, "named_balances", "exported_balance"];
pub const PRICES: &[&str] = &["sku", "currency", "price", ID_CHECK, "exported_price"];
pub const BALANCES: &[&str] = &["customer", "currency", "balance", ID_CHECK, "exported_balance"];
#[rustfmt::skip]
pub const LOCATIONS: &[&str] = &[
    "sku", "location", "available", "reserved", "held", "committed", "on_hand", "version", ID_CHECK,
    "exported_available", "exported_reserved", "exported_held", "exported_committed", "exported_on_hand",
];

/// The column of which `column` is a copy, if an export has such a copy.
#[inline]
pub fn original_of(column: &str) -> Option<&str> {
    column.strip_prefix(COPY_PREFIX).filter(|_| ITEMS.contains(&column) || CUSTOMERS.contains(&column))
}

/// Escapes user-supplied text for a cell. Text that looks like a formula gets a leading apostrophe, so that a spreadsheet
/// does not run it. So does text that already begins with an apostrophe, which keeps the escaping reversible.
#[inline]
pub fn text(value: &str) -> String {
    format!("{}{value}", if needs_mark(value) { "'" } else { "" })
}

/// Removes the apostrophe that [`text`] may have put in front of a cell.
#[inline]
pub fn unescape(cell: &str) -> &str {
    cell.strip_prefix('\'').filter(|value| needs_mark(value)).unwrap_or(cell)
}

/// A checksum by which `kassa import` notices that a spreadsheet has changed an id, such as `0042` to `42`.
///
/// The leading `x` keeps a spreadsheet from taking the checksum itself for a number. Never change this function: users may import
/// files that an older release exported, and their checksums must still match.
#[inline]
pub fn id_check(id: &str) -> String {
    format!("x{:08x}", xxh3_64(id.as_bytes()) >> 32)
}

#[inline]
fn needs_mark(value: &str) -> bool {
    // LibreOffice drops NUL characters before it looks for a formula.
    value.trim_start_matches(|c: char| c.is_whitespace() || c == '\0').starts_with(['=', '+', '-', '@', '\''])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_that_looks_like_a_formula_stays_text() {
        let cells = ["=1+1", " @SUM(A1)", "\u{a0}-2", "+49", "'quoted", "a=b", "007"].map(text);
        assert_eq!(cells, ["'=1+1", "' @SUM(A1)", "'\u{a0}-2", "'+49", "''quoted", "a=b", "007"]);
    }
}
