//! Prepares sentences that quote users' text for a terminal.

use kassa_contract::text::escape_lines;

/// Escapes sentences like [`escape_lines`], and keeps quoted Hebrew or Arabic text from rearranging them.
///
/// Right-to-left text draws the numbers and quotations after it into its own direction, up to the next left-to-right letter
/// (Unicode Standard Annex 9). So `"א": 3, "ב": 5` would show its parts in reverse. A left-to-right mark ends that effect.
/// The mark follows the first space after the closing quote, so that nobody copies it with the quoted text.
pub fn escape_prose(text: &str) -> String {
    const LEFT_TO_RIGHT_MARK: char = '\u{200e}';
    let (mut prose, mut follows_right_to_left, mut follows_quote) = (String::new(), false, false);
    let mut is_escaped = false;
    for c in escape_lines(text).chars() {
        prose.push(c);
        match c {
            '"' if !is_escaped => follows_quote = true,
            ' ' if follows_right_to_left && follows_quote => {
                prose.push(LEFT_TO_RIGHT_MARK);
                follows_right_to_left = false;
            }
            '\n' | 'a'..='z' | 'A'..='Z' => follows_right_to_left = false,
            _ if is_right_to_left(c) => (follows_right_to_left, follows_quote) = (true, false),
            _ => {}
        }
        is_escaped = c == '\\' && !is_escaped;
    }
    prose
}

/// The blocks that Unicode sets aside for right-to-left scripts.
fn is_right_to_left(c: char) -> bool {
    matches!(
        c,
        '\u{590}'..='\u{8ff}'
            | '\u{fb1d}'..='\u{fdff}'
            | '\u{fe70}'..='\u{fefc}'
            | '\u{10800}'..='\u{10fff}'
            | '\u{1e800}'..='\u{1efff}'
    )
}
