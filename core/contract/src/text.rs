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

/// Whether a reader sees nothing for the character, or takes it for a plain space. The ranges are Unicode's default ignorable code
/// points.
#[must_use]
pub fn is_invisible(c: char) -> bool {
    c.is_whitespace() && c != ' '
        || matches!(
            u32::from(c),
            0xad | 0x34f | 0x61c | 0x115f..=0x1160 | 0x17b4..=0x17b5 | 0x180b..=0x180f | 0x200b..=0x200f | 0x202a..=0x202e
                | 0x2060..=0x206f | 0x3164 | 0xfe00..=0xfe0f | 0xfeff | 0xffa0 | 0xfff0..=0xfff8 | 0x1bca0..=0x1bca3
                | 0x1d173..=0x1d17a | 0xe0000..=0xe0fff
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
