//! Escapes untrusted text, such as ids, file names and server responses, so that it cannot control a terminal or forge
//! log lines.
//!
//! A control character is written like `\u001b`. That is JSON's own notation, so an escaped JSON document keeps its
//! value.

use std::borrow::Cow;

/// Escapes every control character, so that `text` cannot end the line that quotes it.
#[must_use]
pub fn escape(text: &str) -> Cow<'_, str> {
    escape_where(text, is_control)
}

/// Escapes control characters other than line feeds and tabs. All output of commands passes through this.
#[must_use]
pub fn escape_lines(text: &str) -> Cow<'_, str> {
    escape_where(text, |c| is_control(c) && !matches!(c, '\n' | '\t'))
}

/// Puts `text` in quotes for a message, as a JSON string, so that it cannot pass for a part of the sentence.
#[must_use]
pub fn quote(text: &str) -> String {
    format!("\"{}\"", escape(&text.replace('\\', r"\\").replace('"', r#"\""#)))
}

/// Escapes sentences like [`escape_lines`], and keeps quoted Hebrew or Arabic text from rearranging them.
///
/// Right-to-left text draws the numbers and quotations after it into its own direction, up to the next left-to-right letter
/// (Unicode Standard Annex 9). So `"א": 3, "ב": 5` would show its parts in reverse. A left-to-right mark ends that effect.
/// The mark follows the first space after the closing quote, so that nobody copies it with the quoted text.
pub(crate) fn escape_prose(text: &str) -> String {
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

/// The C0 and C1 controls, Unicode's line and paragraph separators, and the characters that reorder the text around them.
fn is_control(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn escape_where(text: &str, is_escaped: impl Fn(char) -> bool) -> Cow<'_, str> {
    if !text.contains(&is_escaped) {
        return text.into();
    }
    let written = |c| if is_escaped(c) { format!("\\u{:04x}", u32::from(c)) } else { c.to_string() };
    text.chars().map(written).collect::<String>().into()
}
